/* SPDX-License-Identifier: Apache-2.0 */
/* test_raft_revisions.c: the raft actors of a partitioned cluster. The leader of a group gets a revision for a write
 * before it appends it, and answers a read with the last index of its log and the present revision. The leader of group
 * 0 gives out the revisions. */
#include "raft_harness.h"

#define GROUP 3

static struct bytes wrapped(const struct command *command)
{
    uint8_t inner[64];
    command_encode(command, inner);
    const struct command at = {.op = COMMAND_AT, .inner = view_of(inner, command_size(command))};
    struct bytes out = {.size = command_size(&at)};
    out.data = mem_alloc(out.size);
    command_encode(&at, out.data);
    return out;
}

static struct bytes wrapped_put(void)
{
    return wrapped(&(struct command){.op = COMMAND_PUT, .key = view_of("k", 1), .value = view_of("v", 1)});
}

/* The command moves. */
static void propose_command(struct raft_harness *h, uint64_t number, struct bytes command)
{
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->request_id = REQUEST_ID(0, number);
    m->deadline_us = h->now_us + 60 * HARNESS_SECOND;
    m->command = command;
    ACTOR_SEND(h->actor, m);
}

static void propose(struct raft_harness *h, uint64_t number)
{
    propose_command(h, number, wrapped_put());
}

static void forward_from(struct raft_harness *h, uint64_t node, uint64_t term, uint64_t number, uint64_t sequencer_term)
{
    struct bytes put = wrapped_put();
    const struct entry e = {
        .index = 1, .type = ENTRY_COMMAND, .origin = 22, .request_id = REQUEST_ID(0, number), .data = bytes_view(&put)};
    struct entries *block = entries_create(1, put.size);
    entries_add(block, &e);
    bytes_free(&put);
    raft_harness_receive(h, (struct raft_message){.type = RAFT_FORWARD,
                                                  .from = HARNESS_ID(node),
                                                  .term = term,
                                                  .sequencer_term = sequencer_term,
                                                  .entries = block});
}

static void read_keys(struct raft_harness *h, uint64_t number)
{
    struct read_request *m = MSG_NEW(struct read_request, RAFT_READ, release_read_request);
    const struct query query = {.key = view_of("k", 1)};
    m->request_id = REQUEST_ID(0, number);
    m->deadline_us = h->now_us + 60 * HARNESS_SECOND;
    m->query = query_create(&query);
    ACTOR_SEND(h->actor, m);
}

static uint64_t term_of(const struct raft_harness *h)
{
    struct raft_status status;
    raft_status(h->raft->core, &status);
    return status.current_term;
}

/* The newest message about revisions that this node has sent; its type must be this one. */
static struct raft_message sent(const struct raft_harness *h, enum raft_message_type type)
{
    CU_ASSERT_FATAL(h->revision_count > 0);
    const struct raft_message *m = &h->revisions[h->revision_count - 1];
    CU_ASSERT_EQUAL_FATAL(m->type, type);
    return *m;
}

/* The sequencer answers the newest question of this group's leader. */
static void answer(struct raft_harness *h, int64_t revision)
{
    struct raft_message reply = sent(h, RAFT_SEQUENCE);
    reply.type = RAFT_SEQUENCE_REPLY;
    reply.from = HARNESS_ID(2);
    reply.revision = (uint64_t)revision;
    raft_harness_receive(h, reply);
    raft_harness_round(h);
}

/* ---- the leader of a group ------------------------------------------------------------------------- */

static void a_write_gets_a_revision_before_it_is_appended(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, GROUP, 3, 3);
    raft_harness_await_lead(&h);
    propose(&h, 1);
    propose(&h, 2);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.command_count, 0);
    const struct raft_message question = sent(&h, RAFT_SEQUENCE);
    CU_ASSERT_EQUAL(question.group, GROUP);
    CU_ASSERT_EQUAL(question.group_term, term_of(&h));
    CU_ASSERT_EQUAL(question.writes, 2);
    propose(&h, 3); /* too late for the question */
    raft_harness_round(&h);
    answer(&h, 40);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 2);
    CU_ASSERT_EQUAL(h.commands[0].request_id, REQUEST_ID(0, 1));
    CU_ASSERT_EQUAL(h.commands[0].content.revision, 41);
    CU_ASSERT_EQUAL(h.commands[1].content.revision, 42);
    CU_ASSERT_EQUAL(sent(&h, RAFT_SEQUENCE).writes, 1);
    answer(&h, 50);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 3);
    CU_ASSERT_EQUAL(h.commands[2].content.revision, 51);
    raft_harness_destroy(&h);
}

static void a_rejected_prepare_blocks_no_write(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, GROUP, 3, 3);
    raft_harness_await_lead(&h);
    uint64_t late_us = h.now_us + h.raft->config.raft.heartbeat_ms * UINT64_C(1000);
    propose_command(&h, 1, wrapped(&(struct command){.op = COMMAND_PREPARE, .second = view_of("p", 1)}));
    propose(&h, 2);
    raft_harness_round(&h);
    answer(&h, 40);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 1);
    CU_ASSERT_EQUAL(h.raft->revisions.blocked.count, 1);

    struct raft_status status;
    raft_status(h.raft->core, &status);
    struct raft_applied *applied = MSG_NEW(struct raft_applied, RAFT_APPLIED, NULL);
    applied->index = status.commit_index;
    applied->has_rejected_prepare = true;
    ACTOR_SEND(h.actor, applied);
    raft_harness_round(&h);
    answer(&h, 41);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 2);
    CU_ASSERT_EQUAL(h.commands[1].request_id, REQUEST_ID(0, 2));
    CU_ASSERT(h.now_us < late_us);
    raft_harness_destroy(&h);
}

static bool tells(struct raft_harness *h, enum batcher_kind kind)
{
    raft_harness_run(h, 2 * HARNESS_STEP);
    struct msg *m = harness_find(h->raft->to.batcher, kind);
    bool found = m != NULL;
    msg_free_base(&m);
    return found;
}

/* A turn waits for the leader's disk, but not for its followers. Reads need no turn. */
static void a_write_waits_for_its_turn(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, GROUP, 3, 3);
    raft_harness_await_lead(&h);
    h.raft->to.batcher = harness_receiver();
    h.raft->config.raft.pace_ms = 4;
    h.others[0].silent = h.others[1].silent = h.disk_waits = true;
    propose(&h, 1);
    CU_ASSERT(tells(&h, BATCHER_TURN_WANTED) && h.revision_count == 0);
    propose(&h, 2);
    CU_ASSERT_FALSE(tells(&h, BATCHER_TURN_WANTED));
    raft_harness_receive(&h, (struct raft_message){.type = RAFT_SEQUENCE_REPLY, .read_id = QUESTION_TURN});
    CU_ASSERT_FALSE(tells(&h, BATCHER_TURN_DONE));
    CU_ASSERT_EQUAL(sent(&h, RAFT_SEQUENCE).writes, 2);
    propose(&h, 3);
    CU_ASSERT_FALSE(tells(&h, BATCHER_TURN_WANTED)); /* the sequencer may never answer */
    answer(&h, 40);
    CU_ASSERT_FALSE(tells(&h, BATCHER_TURN_DONE));
    struct raft_durable *durable = MSG_NEW(struct raft_durable, RAFT_DURABLE, NULL);
    durable->sequence = h.persisted;
    ACTOR_SEND(h.actor, durable);
    CU_ASSERT_TRUE(tells(&h, BATCHER_TURN_DONE));
    read_keys(&h, 4);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(sent(&h, RAFT_SEQUENCE).writes, 1);
    actor_destroy(h.raft->to.batcher);
    raft_harness_destroy(&h);
}

static void a_replica_that_ends_refuses_its_reads(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, GROUP, 3, 3);
    read_keys(&h, 1);
    raft_harness_round(&h);
    struct msg *ends = MSG_NEW(struct msg, RAFT_ENDS, NULL);
    actor_send_base(h.actor, &ends);
    read_keys(&h, 2);
    raft_harness_run(&h, HARNESS_STEP);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_LEADER_CHANGED);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), ERR_LEADER_CHANGED);
    raft_harness_destroy(&h);
}

/* The state machine of the leader proposes the end of a lease. It deletes keys, so it needs a revision, too. */
static void the_end_of_a_lease_gets_a_revision(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, 0, 3, 3);
    raft_harness_await_lead(&h);
    const struct command expire = {.op = COMMAND_LEASE_EXPIRE, .lease_id = 5, .deadline_us = 6};
    propose_as_leader(h.actor, 0, &expire);
    raft_harness_run(&h, 2 * HARNESS_STEP);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 2);
    CU_ASSERT_EQUAL(h.commands[1].content.op, COMMAND_AT);
    CU_ASSERT_EQUAL(h.commands[1].content.revision, 1);
    raft_harness_destroy(&h);
}

/* The question may get lost, so it is repeated. The second answer to it gives nothing. */
static void a_question_is_repeated(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, GROUP, 3, 3);
    raft_harness_await_lead(&h);
    propose(&h, 1);
    raft_harness_round(&h);
    size_t once = h.revision_count;
    const struct raft_message first = sent(&h, RAFT_SEQUENCE);
    raft_harness_run(&h, 100 * HARNESS_MS);
    CU_ASSERT(h.revision_count > once);
    CU_ASSERT_EQUAL(sent(&h, RAFT_SEQUENCE).read_id, first.read_id);
    answer(&h, 9);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.command_count, 1);
    propose(&h, 2);
    answer(&h, 17);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.command_count, 1);
    raft_harness_destroy(&h);
}

/* A leader that is replaced while commands wait gives them back: only the leader of their term may append them, so that
 * a barrier can tell their clients that nothing happened. */
static void a_replaced_leader_gives_back_what_waits(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, GROUP, 3, 3);
    raft_harness_await_lead(&h);
    uint64_t term = term_of(&h);
    propose(&h, 1);
    forward_from(&h, 2, term, 5, 0);
    raft_harness_round(&h);
    raft_harness_led_by(&h, 2, term + 1, 1, NULL, 1, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_LEADER_CHANGED);
    CU_ASSERT_EQUAL_FATAL(h.forward_count, 1);
    CU_ASSERT_EQUAL(h.forwards[0].type, RAFT_FORWARD_REFUSED);
    CU_ASSERT_EQUAL(h.forwards[0].refusal, ERR_NOT_LEADER);
    CU_ASSERT_EQUAL(h.forwards[0].term, term);
    answer(&h, 9); /* too late */
    raft_harness_run(&h, 50 * HARNESS_MS);
    CU_ASSERT_EQUAL(h.command_count, 0);
    raft_harness_destroy(&h);
}

/* Other groups have had later revisions. So a read is told the last index of the log, not the last committed one: a
 * write below its revision is on its way. */
static void trap_4_a_read_waits_for_writes_on_their_way(void)
{
    struct raft_harness h;
    struct raft_status status;
    raft_harness_start_group(&h, GROUP, 3, 3);
    raft_harness_await_lead(&h);
    propose(&h, 1);
    raft_harness_round(&h);
    struct raft_message reply = sent(&h, RAFT_SEQUENCE);
    reply.type = RAFT_SEQUENCE_REPLY;
    reply.revision = 9;
    raft_harness_receive(&h, reply);
    harness_round(h.actor, h.now_us); /* appended, and no other node has it */
    raft_harness_receive(
        &h,
        (struct raft_message){.type = RAFT_READ_REVISION, .from = HARNESS_ID(3), .term = term_of(&h), .read_id = 77});
    harness_round(h.actor, h.now_us);
    reply.read_id++;
    reply.revision = 20;
    raft_harness_receive(&h, reply);
    harness_round(h.actor, h.now_us);
    raft_status(h.raft->core, &status);
    CU_ASSERT(status.commit_index < status.last_log_index);
    harness_play_others(&h);
    const struct raft_message told = sent(&h, RAFT_READ_REVISION_REPLY);
    CU_ASSERT_EQUAL(told.to, HARNESS_ID(3));
    CU_ASSERT_EQUAL(told.read_id, 77);
    CU_ASSERT_EQUAL(told.read_index, status.last_log_index);
    CU_ASSERT_EQUAL(told.revision, 20);
    raft_harness_destroy(&h);
}

/* ---- a leader on the sequencer's node ---------------------------------------------------------------- */

#define SEQUENCER_TERM 7

/* n2 and this node are a quorum of group 0. n3 does not vote there. */
static void tell_view(struct raft_harness *h, uint64_t term, bool sequences)
{
    struct raft_node_view *m = MSG_NEW(struct raft_node_view, RAFT_NODE_VIEW, NULL);
    m->view = (struct node_view){
        .term = term, .sequences = sequences, .count = 1, .members = {{.id = HARNESS_ID(2), .is_partner = true}}};
    ACTOR_SEND(h->actor, m);
}

static void lead_beside_the_sequencer(struct raft_harness *h)
{
    raft_harness_start_group(h, GROUP, 3, 3);
    raft_harness_await_lead(h);
    tell_view(h, SEQUENCER_TERM, true);
}

static void end_round(struct raft_harness *h, uint64_t number)
{
    struct raft_confirm *m = MSG_NEW(struct raft_confirm, RAFT_CONFIRMED, NULL);
    m->number = number;
    ACTOR_SEND(h->actor, m);
    raft_harness_round(h);
}

static void a_vouched_write_overtakes_those_that_need_a_round(void)
{
    struct raft_harness h;
    lead_beside_the_sequencer(&h);
    propose(&h, 1);
    forward_from(&h, 2, term_of(&h), 2, SEQUENCER_TERM);
    forward_from(&h, 3, term_of(&h), 3, SEQUENCER_TERM);     /* no quorum */
    forward_from(&h, 2, term_of(&h), 4, SEQUENCER_TERM + 1); /* there may be a later sequencer */
    forward_from(&h, 2, term_of(&h), 5, SEQUENCER_TERM);     /* the writes of one node keep their order */
    raft_harness_round(&h);
    CU_ASSERT(sent(&h, RAFT_SEQUENCE).writes == 1 && sent(&h, RAFT_SEQUENCE).granted);
    answer(&h, 40);
    size_t questions = h.revision_count;
    end_round(&h, h.raft->revisions.confirm.asked + 1); /* of another replica */
    CU_ASSERT_EQUAL(h.revision_count, questions);
    end_round(&h, h.raft->revisions.confirm.asked);
    CU_ASSERT(sent(&h, RAFT_SEQUENCE).writes == 4 && sent(&h, RAFT_SEQUENCE).granted);
    answer(&h, 50);
    raft_harness_round(&h);
    static const uint64_t order[] = {2, 3, 4, 5, 1};
    CU_ASSERT_EQUAL_FATAL(h.command_count, ARRAY_COUNT(order));
    for (size_t i = 0; i < ARRAY_COUNT(order); i++) {
        CU_ASSERT_EQUAL(h.commands[i].request_id, REQUEST_ID(0, order[i]));
    }
    raft_harness_destroy(&h);
}

static void a_round_confirms_nothing_that_came_later(void)
{
    struct raft_harness h;
    lead_beside_the_sequencer(&h);
    propose(&h, 1);
    raft_harness_round(&h);
    uint64_t first = h.raft->revisions.confirm.asked;
    propose(&h, 2);
    raft_harness_round(&h);
    end_round(&h, first);
    CU_ASSERT_EQUAL(sent(&h, RAFT_SEQUENCE).writes, 1);
    raft_harness_destroy(&h);
}

/* The next sequencer has to confirm them itself, even if it is this node again. */
static void requests_stop_waiting_when_the_sequencer_changes(void)
{
    struct raft_harness h;
    lead_beside_the_sequencer(&h);
    propose(&h, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.revision_count, 0);
    tell_view(&h, SEQUENCER_TERM + 1, false);
    tell_view(&h, SEQUENCER_TERM + 2, true);
    forward_from(&h, 2, term_of(&h), 2, SEQUENCER_TERM + 2);
    raft_harness_round(&h);
    CU_ASSERT(sent(&h, RAFT_SEQUENCE).writes == 2 && !sent(&h, RAFT_SEQUENCE).granted);
    raft_harness_destroy(&h);
}

/* ---- a node that reads ----------------------------------------------------------------------------- */

static struct read_request *passed_on(struct raft_harness *h)
{
    return (struct read_request *)harness_find(h->actors.apply, APPLY_READ);
}

/* The leader's answer names an entry that is not committed yet. The read waits for it here, and asks again if another
 * node leads before it comes. */
static void trap_8_a_read_asks_the_next_leader(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, GROUP, 3, 3);
    raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
    raft_harness_round(&h);
    read_keys(&h, 1);
    harness_round(h.actor, h.now_us);
    harness_play_others(&h);
    struct raft_message question = sent(&h, RAFT_READ_REVISION);
    CU_ASSERT_EQUAL(question.to, HARNESS_ID(2));
    struct raft_message reply = {.type = RAFT_READ_REVISION_REPLY,
                                 .from = HARNESS_ID(2),
                                 .term = 3,
                                 .read_id = question.read_id,
                                 .read_index = 2,
                                 .revision = 30};
    raft_harness_receive(&h, reply);
    harness_round(h.actor, h.now_us);
    CU_ASSERT_PTR_NULL(passed_on(&h));
    raft_harness_led_by(&h, 3, 4, 1, NULL, 1, 1);
    harness_round(h.actor, h.now_us);
    harness_play_others(&h);
    question = sent(&h, RAFT_READ_REVISION);
    CU_ASSERT_EQUAL(question.to, HARNESS_ID(3));
    reply.from = HARNESS_ID(3);
    reply.term = 4;
    reply.read_index = 1;
    reply.revision = 35;
    raft_harness_receive(&h, reply);
    harness_round(h.actor, h.now_us);
    struct read_request *request = passed_on(&h);
    CU_ASSERT_PTR_NOT_NULL_FATAL(request);
    CU_ASSERT_EQUAL(request->read_index, 1);
    CU_ASSERT_EQUAL(request->query->at_revision, 35);
    MSG_FREE(request);
    raft_harness_destroy(&h);
}

/* ---- group 0 --------------------------------------------------------------------------------------- */

static void question_from(struct raft_harness *h, uint64_t node, uint64_t term, uint64_t group_term, uint64_t number)
{
    raft_harness_receive(h, (struct raft_message){.type = RAFT_SEQUENCE,
                                                  .from = HARNESS_ID(node),
                                                  .term = term,
                                                  .group = GROUP,
                                                  .group_term = group_term,
                                                  .read_id = number,
                                                  .writes = 2});
}

/* The leader of group 0 registers the leader that asks, raises the bound, and answers. Its own writes get revisions of
 * the same order. */
static void the_leader_of_group_0_gives_out_revisions(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, 0, 3, 3);
    raft_harness_await_lead(&h);
    propose(&h, 1);
    raft_harness_run(&h, 2 * HARNESS_STEP);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 2);
    CU_ASSERT_EQUAL(h.commands[0].content.op, COMMAND_BOUND);
    CU_ASSERT_EQUAL(h.commands[1].content.op, COMMAND_AT);
    CU_ASSERT_EQUAL(h.commands[1].content.revision, 1);
    question_from(&h, 2, term_of(&h), 8, 1);
    raft_harness_run(&h, 2 * HARNESS_STEP);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 3);
    CU_ASSERT_EQUAL(h.commands[2].content.op, COMMAND_LEADER);
    CU_ASSERT_EQUAL(h.commands[2].content.term, 8);
    const struct raft_message reply = sent(&h, RAFT_SEQUENCE_REPLY);
    CU_ASSERT_EQUAL(reply.to, HARNESS_ID(2));
    CU_ASSERT_EQUAL(reply.group_term, 8);
    CU_ASSERT_EQUAL(reply.revision, 1);
    propose(&h, 2);
    raft_harness_run(&h, 2 * HARNESS_STEP);
    CU_ASSERT_EQUAL(h.commands[3].content.revision, 4);
    raft_harness_destroy(&h);
}

/* Among three voters, the question of one proves that this node still leads. If the voter is in an earlier term, or is
 * no quorum with this node, the others must confirm it first. */
static void an_unconfirmed_sequencer_does_not_answer(void)
{
    struct raft_harness h;
    for (size_t voters = 3; voters <= 5; voters += 2) {
        raft_harness_start_group(&h, 0, 5, voters);
        raft_harness_await_lead(&h);
        uint64_t term = term_of(&h);
        question_from(&h, 2, term, 8, 1);
        raft_harness_run(&h, 2 * HARNESS_STEP);
        CU_ASSERT_EQUAL(h.revision_count, 1);
        for (uint64_t node = 2; node <= 5; node++) {
            harness_other(&h, node)->silent = node != 2;
        }
        harness_other(&h, 2)->refuses_votes = true;
        harness_other(&h, 2)->silent = true;
        question_from(&h, 2, term - 1, 8, 2);
        raft_harness_run(&h, 2 * HARNESS_STEP);
        CU_ASSERT_EQUAL(h.revision_count, 1);
        question_from(&h, 2, term, 8, 3);
        raft_harness_round(&h);
        CU_ASSERT_EQUAL(h.raft->duties->sequencer.revision, voters == 3 ? 4 : 2);
        for (uint64_t node = 2; node <= 5; node++) {
            harness_other(&h, node)->silent = false;
        }
        raft_harness_run(&h, 30 * HARNESS_STEP);
        CU_ASSERT_EQUAL(h.raft->duties->sequencer.revision, 4);
        raft_harness_destroy(&h);
    }
}

/* A node that does not lead group 0 passes questions of its groups on, and says which term it follows. */
static void a_follower_passes_questions_on(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, 0, 3, 3);
    raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
    raft_harness_round(&h);
    question_from(&h, 1, 0, 8, 5);
    raft_harness_round(&h);
    const struct raft_message question = sent(&h, RAFT_SEQUENCE);
    CU_ASSERT_EQUAL(question.to, HARNESS_ID(2));
    CU_ASSERT_EQUAL(question.from, HARNESS_ID(1));
    CU_ASSERT_EQUAL(question.term, 3);
    CU_ASSERT_EQUAL(question.group_term, 8);
    CU_ASSERT_EQUAL(question.writes, 2);
    raft_harness_destroy(&h);
}

/* The same leader would have to register again, which the real store refuses. */
static void the_sequencer_forgets_a_group_that_has_ended(void)
{
    struct raft_harness h;
    raft_harness_start_group(&h, 0, 3, 3);
    raft_harness_await_lead(&h);
    propose(&h, 1);
    raft_harness_run(&h, 2 * HARNESS_STEP);
    question_from(&h, 2, term_of(&h), 8, 1);
    raft_harness_run(&h, 2 * HARNESS_STEP);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 3);
    struct raft_sequencer_state *none =
        MSG_NEW(struct raft_sequencer_state, RAFT_SEQUENCER_STATE, release_sequencer_state);
    ACTOR_SEND(h.actor, none);
    question_from(&h, 2, term_of(&h), 8, 2);
    raft_harness_run(&h, 2 * HARNESS_STEP);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 4);
    CU_ASSERT_EQUAL(h.commands[3].content.op, COMMAND_LEADER);
    raft_harness_destroy(&h);
}

/* The leader has appended a write at revision 41 that no follower has acknowledged. Then n2 asks for a read, and the
 * sequencer's answer would allow it to leave the write out. Returns whether the leader answers without a round. */
static bool answers_read_at_once(size_t voters, bool may_vote)
{
    struct raft_harness h;
    raft_harness_start_group(&h, GROUP, voters, voters);
    raft_harness_await_lead(&h);
    for (size_t i = 0; i < HARNESS_OTHERS; i++) {
        h.others[i].silent = true;
    }
    propose(&h, 1);
    raft_harness_round(&h);
    answer(&h, 40);
    raft_harness_receive(
        &h,
        (struct raft_message){
            .type = RAFT_READ_REVISION, .from = HARNESS_ID(2), .term = term_of(&h), .read_id = 5, .granted = may_vote});
    raft_harness_round(&h);
    struct raft_message reply = sent(&h, RAFT_SEQUENCE);
    reply.type = RAFT_SEQUENCE_REPLY;
    reply.revision = 41;
    reply.others_revision = 40;
    harness_other(&h, 2)->silent = false; /* so that the harness keeps an answer to n2 */
    raft_harness_receive(&h, reply);
    raft_harness_round(&h);
    bool at_once = h.revisions[h.revision_count - 1].type == RAFT_READ_REVISION_REPLY;
    harness_other(&h, 3)->silent = false;
    raft_harness_run(&h, HARNESS_ELECTION / 2);
    CU_ASSERT_EQUAL(sent(&h, RAFT_READ_REVISION_REPLY).revision, 40);
    raft_harness_destroy(&h);
    return at_once;
}

static void trap_3_a_read_leaves_out_a_write_only_with_a_quorum(void)
{
    CU_ASSERT_TRUE(answers_read_at_once(3, true));
    CU_ASSERT_FALSE(answers_read_at_once(3, false)); /* its log is corrupt */
    CU_ASSERT_FALSE(answers_read_at_once(5, true));
}

SUITE("node: revisions", TEST(trap_3_a_read_leaves_out_a_write_only_with_a_quorum),
      TEST(the_sequencer_forgets_a_group_that_has_ended), TEST(a_write_gets_a_revision_before_it_is_appended),
      TEST(a_rejected_prepare_blocks_no_write), TEST(the_end_of_a_lease_gets_a_revision),
      TEST(a_write_waits_for_its_turn), TEST(a_question_is_repeated), TEST(a_replaced_leader_gives_back_what_waits),
      TEST(trap_4_a_read_waits_for_writes_on_their_way), TEST(trap_8_a_read_asks_the_next_leader),
      TEST(the_leader_of_group_0_gives_out_revisions), TEST(an_unconfirmed_sequencer_does_not_answer),
      TEST(a_follower_passes_questions_on), TEST(a_vouched_write_overtakes_those_that_need_a_round),
      TEST(a_round_confirms_nothing_that_came_later), TEST(requests_stop_waiting_when_the_sequencer_changes),
      TEST(a_replica_that_ends_refuses_its_reads))
