/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_revisions.c: see scenarios.h. Answers about revisions that come at the wrong time. The store has the groups 0
 * and 1, and the rules of whole.h judge it.
 */
#include "scenarios.h"
#include "whole.h"

#include <string.h>

#define WAIT_MS 30000
#define READ_ID REQUEST_ID(0, UINT64_C(1) << 49) /* no client counts so far */

static void prepare(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 1, [WHOLE_READ] = 1};
    whole_use(c, 2);
    memcpy(c->whole->weights, weights, sizeof(weights));
}

static bool is_placed(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return stage_leader_of(c, 0) != SIZE_MAX && stage_leader_of(c, 1) != SIZE_MAX && placements_reached(c);
}

static void settle(struct cluster *c)
{
    stage_pass(c, 100);
    stage_wait(c, is_placed, 0, WAIT_MS, "both groups have their members and a leader");
    stage_pass(c, 500);
}

/* Group 1 gets so many voters, and the sequencer is none of them. Returns its leader. */
static size_t begin(struct cluster *c, uint32_t voters)
{
    stage_start(c, 0, c->node_count);
    settle(c);
    placements_move(c, 1, voters, ~(1U << stage_leader_of(c, 0) % c->node_count));
    settle(c);
    return stage_leader_of(c, 1) % c->node_count;
}

static bool has_happened(const struct cluster *c, size_t count)
{
    return c->scenario_state.count >= count;
}

/* ---- traps 1 and 5: the network delivers a copy of an answer much later ------------------------------- */

static const struct raft_message *message_of(const struct msg *m, enum raft_message_type type)
{
    const struct raft_message *said = m->kind == RAFT_RECEIVED ? &((const struct raft_received *)m)->message : NULL;
    return said != NULL && said->type == type ? said : NULL;
}

static void keep_answer(struct cluster *c, struct actor *to, const struct msg *m)
{
    const struct raft_message *answer = message_of(m, RAFT_SEQUENCE_REPLY);
    UNUSED(to);
    if (answer != NULL && answer->read_id != QUESTION_TURN) {
        c->scenario_state.kept = *answer;
        c->scenario_state.count++;
        c->scenario_state.sent = NULL;
    }
}

/* The copy arrives just after a question of the leader. */
static void repeat_answer(struct cluster *c, struct actor *to, const struct msg *m)
{
    const struct raft_message *question = message_of(m, RAFT_SEQUENCE);
    if (question != NULL && question->from == c->scenario_state.kept.to && question->to == question->from) {
        struct raft_received *copy = MSG_NEW(struct raft_received, RAFT_RECEIVED, release_received);
        struct msg *moved = &copy->base;
        copy->group = 1;
        copy->message = c->scenario_state.kept;
        runner_send_as(c->runner, to, m->from, &moved, 1);
        c->scenario_state.count++;
    }
}

/* From now on only group 0 changes. So the revision in the answer becomes old, but it still fits the log of group 1. */
static void keep_an_answer(struct cluster *c)
{
    c->whole->weights[WHOLE_PUT] = 0;
    c->whole->weights[WHOLE_GRANT] = 1;
    stage_pass(c, 500);
    c->scenario_state.sent = keep_answer;
    stage_wait(c, has_happened, 1, WAIT_MS, "the sequencer answers");
}

static void repeat_the_answer(struct cluster *c)
{
    c->scenario_state.sent = repeat_answer;
    stage_wait(c, has_happened, 50, WAIT_MS, "the old answer meets new questions");
}

static void trap_1_answer_after_the_successor(struct cluster *c)
{
    (void)begin(c, 1);
    size_t old = stage_leader_of(c, 0) % c->node_count;
    keep_an_answer(c);
    stage_crash(c, old);
    settle(c);
    repeat_the_answer(c);
}

/* The only voter of group 1 starts again. It leads in a new term, and numbers its questions from the beginning. */
static void trap_5_answer_to_an_earlier_start(struct cluster *c)
{
    size_t leader = begin(c, 1);
    keep_an_answer(c);
    stage_crash(c, leader);
    stage_pass(c, 1000);
    stage_start(c, leader, 1);
    repeat_the_answer(c);
    stage_wait(c, has_happened, 3 * c->scenario_state.kept.read_id, WAIT_MS,
               "a question has had the number of the old one");
}

/* ---- trap 6 ------------------------------------------------------------------------------------------ */

/* While an answer travels to the leader of group 1, group 0 acknowledges later revisions, and then new requests come. */
static void trap_6_requests_after_the_question(struct cluster *c)
{
    size_t leader = begin(c, 1);
    net_set_link_delay(c->net, stage_leader_of(c, 0) % c->node_count, leader, 100000);
    stage_pass(c, 4000);
    c->whole->weights[WHOLE_READ] = 0;
    stage_pass(c, 4000);
}

/* ---- turns ------------------------------------------------------------------------------------------- */

static void write_at_leader(struct cluster *c, size_t leader)
{
    propose_as_leader(c->machines[leader].running.items[1].raft, 1,
                      &(struct command){.op = COMMAND_DELETE_RANGE, .key = view_of_text("x")});
    stage_pass(c, 70);
}

/* Two followers commit without their leader's disk, so a turn must not wait for that disk. If the followers are slow
 * too, the turn ends at its deadline. */
static void turns_pass_a_slow_disk(struct cluster *c)
{
    c->whole->think_us_max = 20000000; /* the question for a read would take the writes along */
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.raft.pace_ms = 4;
    }
    size_t leader = begin(c, 3);
    const struct checks *group = &c->groups->items[0].checks;
    disk_set_faults(c->disk, leader + 1, &(struct disk_faults){.sync_us_min = 900000, .sync_us_max = 900000});
    for (size_t i = 0; i < 8 && !c->failed; i++) {
        uint64_t before = group->model.count;
        write_at_leader(c, leader);
        stage_expect(c, group->model.count > before, "a write is committed while the leader syncs");
    }
    for (size_t i = 0; i < c->node_count; i++) {
        net_set_link_delay(c->net, i, leader, i == stage_leader_of(c, 0) % c->node_count ? 0 : 300000);
    }
    for (size_t i = 0; i < 3 && !c->failed; i++) {
        uint64_t before = group->nodes[leader].seen.last_log_index;
        write_at_leader(c, leader);
        stage_expect(c, group->nodes[leader].seen.last_log_index > before,
                     "a write is appended while the one before it is neither durable nor committed");
    }
    stage_calm(c);
    c->whole->think_us_max = 100000;
}

/* ---- trap 8 ------------------------------------------------------------------------------------------ */

static void count_answer(struct cluster *c, struct actor *to, const struct msg *m)
{
    UNUSED(to);
    if (m->kind == CLIENT_REPLY) {
        const struct client_reply *reply = (const struct client_reply *)m;
        c->scenario_state.count += reply->request_id == READ_ID && reply->error == OK;
    }
}

static bool is_deposed(const struct cluster *c, size_t node)
{
    return stage_leader_of(c, 1) != SIZE_MAX && stage_leader_of(c, 1) != node;
}

/*
 *  1. The leader of group 1 is cut off from its followers. It appends ten writes.
 *  2. A read on its node gets the index of the last one.
 *  3. The next leader has none of these entries, and no client writes. The read must ask that leader.
 */
static void trap_8_read_of_a_lost_index(struct cluster *c)
{
    c->whole->weights[WHOLE_PUT] = 0;
    size_t old = begin(c, 3);
    if (c->failed) {
        return;
    }
    struct actor *raft = c->machines[old].running.items[1].raft;
    const struct checks *group = &c->groups->items[0].checks;
    for (size_t i = 0; i < c->node_count; i++) {
        if (i != old && i != stage_leader_of(c, 0)) {
            stage_cut(c, i, old);
        }
    }
    for (size_t i = 0; i < 10; i++) {
        propose_as_leader(raft, 1, &(struct command){.op = COMMAND_DELETE_RANGE, .key = view_of_text("x")});
    }
    stage_pass(c, 50);
    uint64_t index = group->nodes[old].seen.last_log_index;
    struct read_request *m = MSG_NEW(struct read_request, RAFT_READ, release_read_request);
    m->group = 1;
    m->request_id = READ_ID;
    m->deadline_us = runner_node_clock_us(c->runner, old + 1) + WAIT_MS * UINT64_C(1000);
    m->query = query_create(&(struct query){.kind = QUERY_REVISION});
    c->scenario_state.sent = count_answer;
    ACTOR_SEND(raft, m);
    stage_wait(c, is_deposed, old, WAIT_MS, "group 1 has another leader");
    net_heal_all(c->net);
    stage_wait(c, has_happened, 1, 2000, "the read is answered");
    stage_expect(c, group->model.count < index, "the log has not reached the lost index");
}

#define SCENARIO(name, nodes)                                                           \
    {                                                                                   \
#name, nodes, nodes, nodes, POLICY_HEAL_NEVER, 500, 30000, false, prepare, name \
    }

const struct scenario scenarios_revisions[] = {
    SCENARIO(trap_1_answer_after_the_successor, 3),
    SCENARIO(trap_5_answer_to_an_earlier_start, 3),
    SCENARIO(trap_6_requests_after_the_question, 3),
    SCENARIO(trap_8_read_of_a_lost_index, 5),
    SCENARIO(turns_pass_a_slow_disk, 5),
};
const size_t scenarios_revisions_count = ARRAY_COUNT(scenarios_revisions);
