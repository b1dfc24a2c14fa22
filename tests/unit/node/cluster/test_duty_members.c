/* SPDX-License-Identifier: Apache-2.0 */
/* test_duty_members.c: requests that change the members. A leader carries out one at a time, and answers when the
 * change is committed, not before (trap 39). A follower forwards requests, repeats unanswered ones, and reports an
 * outcome only when it is certain (trap 51). Nodes that call become members or are refused (traps 7, 42). The client
 * that asks for a transfer learns whether it worked (trap 50). With a real core. */
#include "../consensus/raft_harness.h"

/* ---- requests ----------------------------------------------------------------------------------------------- */

static struct member_request add_of(uint64_t id, const char *peer)
{
    struct member_request r = {.action = MEMBER_ADD, .id = id, .learner = true};
    (void)snprintf(r.peer, sizeof(r.peer), "%s", peer);
    return r;
}

static struct member_request removal_of(uint64_t id)
{
    return (struct member_request){.action = MEMBER_REMOVE, .id = id};
}

static struct member_request transfer_to(uint64_t id)
{
    return (struct member_request){.action = MEMBER_TRANSFER, .id = id};
}

static struct member_request pause_request(void)
{
    return (struct member_request){.action = MEMBER_POLICY, .set_paused = true, .policy = {.paused = true}};
}

static void forward(struct raft_harness *h, uint64_t from, uint64_t number, const struct member_request *request)
{
    struct buffer data = {0};
    member_request_encode(request, &data);
    raft_harness_receive_data(h, RAFT_MEMBERS, HARNESS_ID(from), 20 + from, number, &data);
}

static void answer(struct raft_harness *h, uint64_t origin, uint64_t number, struct member_reply reply)
{
    struct buffer data = {0};
    member_reply_encode(&reply, &data);
    raft_harness_receive_data(h, RAFT_MEMBERS_REPLY, HARNESS_ID(2), origin, REQUEST_ID(0, number), &data);
}

/* ---- the leader carries out ----------------------------------------------------------------------------------- */

static void who_asked_is_told_when_it_is_committed(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 1, 1);
    h.disk_waits = true;
    const struct member_request add = add_of(55, "h9:1");
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &add);
    raft_harness_run(&h, 2 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.config_entries, 1);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_COUNT);
    h.disk_waits = false;
    raft_harness_round(&h);
    raft_harness_run(&h, HARNESS_STEP);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), OK);
    CU_ASSERT_EQUAL(raft_harness_members(&h)->declared_count, 1);
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    raft_harness_destroy(&h);
}

/* Trap 39: the second change begins when the first is committed, however many wait. */
static void one_change_at_a_time(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 1, 1);
    h.disk_waits = true;
    const struct member_request first = add_of(55, "h8:1");
    const struct member_request second = add_of(56, "h9:1");
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &first);
    raft_harness_ask(&h, 2, 60 * HARNESS_SECOND, &second);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.config_entries, 1);
    CU_ASSERT_EQUAL(raft_harness_members(&h)->declared_count, 1);
    h.disk_waits = false;
    raft_harness_round(&h);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.config_entries, 2);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), OK);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), OK);
    CU_ASSERT_EQUAL(raft_harness_members(&h)->declared_count, 2);
    raft_harness_destroy(&h);
}

/* A change of voters is done when the joint configuration has ended, not when it is committed. */
static void a_joint_change_is_done_when_it_is_left(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    const struct member_request removal = removal_of(HARNESS_ID(3));
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &removal);
    bool saw_joint = false;
    for (size_t i = 0; i < 100 && raft_harness_told(&h, 1) == ERR_COUNT; i++) {
        harness_round(h.actor, h.now_us);
        harness_play_disk(&h);
        harness_play_others(&h);
        harness_play_clients(&h);
        saw_joint = saw_joint || configuration_is_joint(raft_settled_configuration(h.raft->core));
        if (raft_harness_told(&h, 1) != ERR_COUNT) {
            CU_ASSERT_FALSE(configuration_is_joint(raft_settled_configuration(h.raft->core)));
        }
    }
    CU_ASSERT_TRUE(saw_joint);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), OK);
    CU_ASSERT_EQUAL(raft_harness_members(&h)->count, 2);
    raft_harness_destroy(&h);
}

static void what_cannot_be_done_is_refused_at_once(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    const struct member_request unknown = removal_of(77);
    const struct member_request taken = add_of(55, "h2:2380");
    const struct member_request request = {.action = MEMBER_POLICY, .set_voters = true, .policy = {.voters = 4}};
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &unknown);
    raft_harness_ask(&h, 2, 60 * HARNESS_SECOND, &taken);
    raft_harness_ask(&h, 3, 60 * HARNESS_SECOND, &request);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_MEMBER_NOT_FOUND);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), ERR_PEER_URL_EXISTS);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 3), ERR_INVALID);
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    CU_ASSERT_EQUAL(h.config_entries, 0);
    raft_harness_destroy(&h);
}

/* Trap 43 applies to operators, too: without a majority of the voters alive, voters cannot change. */
static void no_voter_goes_while_too_few_are_alive(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, 2 * HARNESS_SECOND);
    /* with n1 and n3 alone no strict majority would be alive */
    const struct member_request removal = removal_of(HARNESS_ID(2));
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &removal);
    raft_harness_run(&h, HARNESS_STEP);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_NOT_ENOUGH_STARTED);
    /* with n1 and n2 there is one */
    const struct member_request dead = removal_of(HARNESS_ID(3));
    raft_harness_ask(&h, 2, 60 * HARNESS_SECOND, &dead);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), OK);
    CU_ASSERT_EQUAL(configuration_voter_count(raft_harness_members(&h)), 2);
    raft_harness_destroy(&h);
}

/* ---- bounds --------------------------------------------------------------------------------------------------- */

static void what_waits_is_bounded(void)
{
    struct raft_harness h;
    raft_harness_start(&h, 3, 3); /* no node leads */
    const struct member_request add = add_of(55, "h9:1");
    for (uint64_t i = 1; i <= MEMBER_REQUESTS_MAX + 3; i++) {
        raft_harness_ask(&h, i, HARNESS_SECOND / 2, &add);
    }
    raft_harness_round(&h);
    for (uint64_t i = 1; i <= MEMBER_REQUESTS_MAX + 3; i++) {
        CU_ASSERT_EQUAL(raft_harness_told(&h, i), i <= MEMBER_REQUESTS_MAX ? ERR_COUNT : ERR_OVERLOAD);
    }
    CU_ASSERT_EQUAL(h.raft->members.count, MEMBER_REQUESTS_MAX);
    raft_harness_destroy(&h);
}

/* Its client has been told that the outcome is unknown, and gets no second answer. */
static void what_is_due_goes_without_a_word(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 3, 3);
    harness_started(h.actor, h.now_us); /* no other node is connected, so none leads */
    const struct member_request add = add_of(55, "h9:1");
    raft_harness_ask(&h, 1, 3 * HARNESS_SECOND, &add);
    raft_harness_ask(&h, 2, 60 * HARNESS_SECOND, &add);
    raft_harness_run(&h, 2 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.raft->members.count, 2);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.raft->members.count, 1);
    CU_ASSERT_EQUAL(h.told_count, 0);
    raft_harness_destroy(&h);
}

/* A node that waits for its cluster accepts requests and drops them at their deadline. Otherwise later ones would be
 * refused for ever. */
static void also_of_a_node_without_a_cluster(void)
{
    struct raft_harness h;
    raft_harness_start(&h, 0, 0);
    const struct member_request add = add_of(55, "h9:1");
    for (uint64_t i = 1; i <= MEMBER_REQUESTS_MAX; i++) {
        raft_harness_ask(&h, i, HARNESS_SECOND, &add);
    }
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    raft_harness_ask(&h, 100, HARNESS_SECOND, &add);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.told_count, 0);
    raft_harness_destroy(&h);
}

static void who_stops_says_so_to_its_clients(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    harness_other(&h, 2)->silent = true;
    const struct member_request add = add_of(55, "h9:1");
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &add);
    raft_harness_run(&h, HARNESS_STEP);
    harness_running = h.actor;
    h.actor->ops->stop(h.actor->self, h.now_us);
    harness_running = NULL;
    harness_play_clients(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_STOPPED);
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    raft_harness_destroy(&h);
}

/* ---- handed on by a follower -------------------------------------------------------------------------------------- */

static void a_follower_hands_on_once_it_hears_the_leader(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 3, 3);
    harness_started(h.actor, h.now_us);
    const struct member_request add = add_of(55, "h9:1");
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &add);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.travel_count, 0);
    raft_harness_up(&h, 2);
    raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.travel_count, 1);
    const struct harness_travel *t = &h.travels[0];
    CU_ASSERT_EQUAL(t->type, RAFT_MEMBERS);
    CU_ASSERT_EQUAL(t->to, HARNESS_ID(2));
    CU_ASSERT_EQUAL(t->from, HARNESS_ID(1));
    CU_ASSERT_EQUAL(t->origin, HARNESS_BOOT);
    CU_ASSERT_EQUAL(t->request_id, REQUEST_ID(0, 1));
    CU_ASSERT_EQUAL(t->request.action, MEMBER_ADD);
    CU_ASSERT_EQUAL(t->request.id, 55);
    CU_ASSERT_FALSE(t->request.again);
    raft_harness_destroy(&h);
}

/* Trap 52: an unanswered request is repeated and marked so, after a while or to the next leader. */
static void what_is_not_answered_goes_again(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    const struct member_request add = add_of(55, "h9:1");
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &add);
    raft_harness_round(&h);
    h.now_us += MEMBER_RESEND_US - 1;
    raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.travel_count, 1);
    h.now_us += 1;
    raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.travel_count, 2);
    CU_ASSERT_FALSE(h.travels[0].request.again);
    CU_ASSERT_TRUE(h.travels[1].request.again);
    /* another node leads: at once */
    raft_harness_led_by(&h, 3, 4, 1, NULL, 1, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.travel_count, 3);
    CU_ASSERT_EQUAL(h.travels[2].to, HARNESS_ID(3));
    CU_ASSERT_EQUAL(h.travels[2].request_id, REQUEST_ID(0, 1));
    CU_ASSERT_TRUE(h.travels[2].request.again);
    raft_harness_destroy(&h);
}

/* Trap 51: the leader may have carried the first attempt out. So its client must not hear "too many requests" after the second attempt. */
static void a_refusal_after_silence_leaves_the_outcome_open(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    const struct member_request add = add_of(55, "h9:1");
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &add);
    raft_harness_round(&h);
    h.now_us += MEMBER_RESEND_US;
    raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
    raft_harness_ask(&h, 2, 60 * HARNESS_SECOND, &add);
    raft_harness_round(&h);
    answer(&h, HARNESS_BOOT, 1, (struct member_reply){.error = ERR_OVERLOAD});
    answer(&h, HARNESS_BOOT, 2, (struct member_reply){.error = ERR_OVERLOAD});
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_TIMEOUT);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), ERR_OVERLOAD);
    raft_harness_destroy(&h);
}

static void the_leaders_refusal_is_passed_on(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    const struct member_request add = add_of(55, "h9:1");
    for (uint64_t i = 1; i <= 2; i++) {
        raft_harness_ask(&h, i, 60 * HARNESS_SECOND, &add);
    }
    raft_harness_round(&h);
    answer(&h, HARNESS_BOOT, 1, (struct member_reply){.error = ERR_PEER_URL_EXISTS});
    answer(&h, HARNESS_BOOT, 2, (struct member_reply){.error = ERR_NOT_LEADER});
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_PEER_URL_EXISTS);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), ERR_COUNT); /* the request was not carried out, so it is sent again */
    CU_ASSERT_EQUAL(h.travel_count, 2);
    h.now_us += MEMBER_RESEND_US;
    raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.travel_count, 3);
    raft_harness_destroy(&h);
}

/* Replies that are ignored: for an earlier start of this node, without a request, repeated, or unreadable. */
static void stray_answers_change_nothing(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    const struct member_request add = add_of(55, "h9:1");
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &add);
    raft_harness_round(&h);
    answer(&h, HARNESS_BOOT + 1, 1, (struct member_reply){.error = ERR_INVALID});
    answer(&h, HARNESS_BOOT, 2, (struct member_reply){.error = ERR_INVALID});
    struct buffer garbage = {0};
    buffer_append(&garbage, "\377\377", 2);
    raft_harness_receive_data(&h, RAFT_MEMBERS_REPLY, HARNESS_ID(2), HARNESS_BOOT, REQUEST_ID(0, 1), &garbage);
    raft_harness_receive(&h, (struct raft_message){.type = RAFT_MEMBERS_REPLY, .from = HARNESS_ID(2)});
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.told_count, 0);
    CU_ASSERT_EQUAL(h.raft->members.count, 1);
    /* The change is in the log. A refusal that arrives afterwards comes from another leader, about a request that is
     * done. */
    answer(&h, HARNESS_BOOT, 1, (struct member_reply){.index = 5, .term = 3});
    answer(&h, HARNESS_BOOT, 1, (struct member_reply){.error = ERR_ID_REUSED});
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.told_count, 0);
    CU_ASSERT_EQUAL(h.raft->members.count, 1);
    raft_harness_destroy(&h);
}

/* Entry `index` of `term` is a configuration: the first three members, and the given settings. */
static struct entries *config_entry(const struct raft_harness *h, uint64_t index, uint64_t term)
{
    struct configuration c = *raft_harness_members(h);
    struct buffer data = {0};
    c.policy.paused = true;
    configuration_encode(&c, &data);
    const struct entry e = {.index = index, .term = term, .type = ENTRY_CONFIG, .data = view_of(data.data, data.size)};
    struct entries *block = entries_create(1, data.size);
    block->first_index = index;
    entries_add(block, &e);
    buffer_free(&data);
    return block;
}

static struct entries *no_op(uint64_t index, uint64_t term)
{
    const struct entry e = {.index = index, .term = term, .type = ENTRY_NOOP};
    struct entries *block = entries_create(1, 0);
    block->first_index = index;
    entries_add(block, &e);
    return block;
}

/* A request is done when this node knows that its entry is committed, and is of the leader that began it. */
static void a_follower_answers_when_it_knows(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    const struct member_request request = pause_request();
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &request);
    raft_harness_round(&h);
    raft_harness_led_by(&h, 2, 3, 1, no_op(2, 3), 1, 1);
    raft_harness_led_by(&h, 2, 3, 2, config_entry(&h, 3, 3), 2, 3);
    answer(&h, HARNESS_BOOT, 1, (struct member_reply){.index = 3, .term = 3});
    raft_harness_run(&h, HARNESS_STEP);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_COUNT); /* the entry is here, but not known to be committed */
    raft_harness_led_by(&h, 2, 3, 3, NULL, 3, 3);
    raft_harness_round(&h);
    harness_play_clients(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), OK);
    raft_harness_destroy(&h);
}

/* Trap 51: the leader that began the change crashed before the entry was committed, and another entry took its place.
 */
static void an_entry_that_was_overwritten_was_not_carried_out(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    const struct member_request request = pause_request();
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &request);
    raft_harness_round(&h);
    answer(&h, HARNESS_BOOT, 1, (struct member_reply){.index = 2, .term = 3});
    raft_harness_run(&h, HARNESS_STEP);
    raft_harness_led_by(&h, 3, 4, 1, no_op(2, 4), 1, 1);
    raft_harness_led_by(&h, 3, 4, 2, config_entry(&h, 3, 4), 2, 4);
    raft_harness_run(&h, HARNESS_STEP);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_COUNT);
    raft_harness_led_by(&h, 3, 4, 3, NULL, 3, 4);
    raft_harness_run(&h, HARNESS_STEP);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_LEADER_CHANGED);
    raft_harness_destroy(&h);
}

/* Trap 51: a snapshot has replaced the entry, so the node cannot tell whose it was. The outcome is unknown. */
static void behind_a_snapshot_the_outcome_is_unknown(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    const struct member_request request = pause_request();
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &request);
    raft_harness_round(&h);
    answer(&h, HARNESS_BOOT, 1, (struct member_reply){.index = 3, .term = 3});
    raft_harness_run(&h, HARNESS_STEP);
    struct snapshot_taken *taken = MSG_NEW(struct snapshot_taken, RAFT_CHUNK_TAKEN, NULL);
    taken->member = HARNESS_ID(2);
    taken->index = taken->meta.applied_index = 20;
    taken->term = taken->meta.applied_term = 3;
    taken->complete = true;
    taken->meta.generation = 2;
    taken->meta.configuration = *raft_harness_members(&h);
    ACTOR_SEND(h.actor, taken);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_TIMEOUT);
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    raft_harness_destroy(&h);
}

/* ---- what other nodes hand on ---------------------------------------------------------------------------------------- */

/* The answer to another node names the entry that begins the change. That node sees when it is committed. */
static void a_forward_is_answered_when_begun(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    h.disk_waits = true;
    const struct member_request request = pause_request();
    forward(&h, 2, 31, &request);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.travel_count, 1);
    const struct harness_travel *t = &h.travels[0];
    struct raft_status status;
    raft_status(h.raft->core, &status);
    CU_ASSERT_EQUAL(t->type, RAFT_MEMBERS_REPLY);
    CU_ASSERT_EQUAL(t->to, HARNESS_ID(2));
    CU_ASSERT_EQUAL(t->origin, 22);
    CU_ASSERT_EQUAL(t->request_id, 31);
    CU_ASSERT_EQUAL(t->reply.error, OK);
    CU_ASSERT_EQUAL(t->reply.index, h.last_config_index);
    CU_ASSERT_EQUAL(t->reply.term, status.current_term);
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    /* The next request waits for it. It arrives twice, and counts once. */
    const struct member_request add = add_of(55, "h9:1");
    forward(&h, 3, 32, &add);
    forward(&h, 3, 32, &add);
    forward(&h, 2, 32, &add); /* the same number from another node is another request */
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.raft->members.count, 2);
    CU_ASSERT_EQUAL(h.travel_count, 1);
    h.disk_waits = false;
    raft_harness_round(&h);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_EQUAL_FATAL(h.travel_count, 3);
    CU_ASSERT_EQUAL(h.travels[1].reply.error, OK);
    CU_ASSERT_EQUAL(h.travels[2].reply.error, ERR_PEER_URL_EXISTS);
    raft_harness_destroy(&h);
}

/* Trap 52: a repeated request that is done already is answered as done. */
static void a_forward_that_comes_again_is_done_once(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    struct member_request add = add_of(55, "h9:1");
    forward(&h, 2, 31, &add);
    raft_harness_run(&h, HARNESS_SECOND);
    add.again = true;
    forward(&h, 2, 31, &add);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_EQUAL_FATAL(h.travel_count, 2);
    CU_ASSERT_EQUAL(h.travels[1].reply.error, OK);
    CU_ASSERT_EQUAL(h.travels[1].reply.index, h.travels[0].reply.index);
    CU_ASSERT_EQUAL(h.config_entries, 1);
    raft_harness_destroy(&h);
}

static void a_forward_to_a_follower_is_sent_back(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    const struct member_request request = pause_request();
    forward(&h, 3, 31, &request);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.travel_count, 1);
    CU_ASSERT_EQUAL(h.travels[0].to, HARNESS_ID(3));
    CU_ASSERT_EQUAL(h.travels[0].reply.error, ERR_NOT_LEADER);
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    raft_harness_destroy(&h);
}

static void what_cannot_be_read_is_dropped(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    struct buffer garbage = {0};
    buffer_append(&garbage, "\377\377\377", 3);
    raft_harness_receive_data(&h, RAFT_MEMBERS, HARNESS_ID(2), 22, 31, &garbage);
    struct buffer nobodys = {0};
    const struct member_request request = pause_request();
    member_request_encode(&request, &nobodys);
    raft_harness_receive_data(&h, RAFT_MEMBERS, HARNESS_ID(2), 0, 32, &nobodys); /* no origin */
    raft_harness_receive(&h, (struct raft_message){.type = RAFT_MEMBERS, .from = HARNESS_ID(2)});
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.travel_count, 0);
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    CU_ASSERT_EQUAL(h.config_entries, 0);
    raft_harness_destroy(&h);
}

/* ---- admission -------------------------------------------------------------------------------------------------------- */

static int place_of(const struct raft_harness *h, uint64_t node)
{
    return configuration_find(raft_harness_members(h), HARNESS_ID(node));
}

static void a_node_that_calls_becomes_a_learner(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_up(&h, 4);
    raft_harness_run(&h, 2 * HARNESS_SECOND);
    int at = place_of(&h, 4);
    CU_ASSERT_TRUE_FATAL(at >= 0);
    const struct member *m = &raft_harness_members(&h)->members[at];
    CU_ASSERT_STRING_EQUAL(m->name, "n4");
    CU_ASSERT_STRING_EQUAL(m->peer, "h4:2380");
    CU_ASSERT_STRING_EQUAL(m->client, "h4:2379");
    CU_ASSERT_FALSE(m->voter_incoming || m->voter_outgoing);
    CU_ASSERT_EQUAL(h.config_entries, 1);
    raft_harness_destroy(&h);
}

/* A node of another cluster, or of none, is not admitted, nor one that has disconnected. */
static void only_who_belongs_here_is_taken_in(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    struct peer_hello hello = raft_harness_hello(4);
    hello.cluster_id = HARNESS_CLUSTER + 1;
    raft_harness_up_as(&h, 4, &hello);
    hello = raft_harness_hello(5);
    hello.cluster_id = 0;
    raft_harness_up_as(&h, 5, &hello);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(raft_harness_members(&h)->count, 3);
    CU_ASSERT_EQUAL(h.config_entries, 0);
    raft_harness_destroy(&h);

    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, 3 * HARNESS_SECOND / 2);
    uint64_t until_us = h.raft->members.look_at_us;
    raft_harness_up(&h, 4);
    raft_harness_down(&h, 4);
    raft_harness_run(&h, until_us + HARNESS_SECOND - h.now_us);
    CU_ASSERT_EQUAL(place_of(&h, 4), -1);
    raft_harness_destroy(&h);
}

/* The client address of a member is what its config file says now, not what it said when the member joined. */
static void a_member_changes_its_client_address(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.config_entries, 0); /* all addresses are up to date */
    struct peer_hello hello = raft_harness_hello(3);
    hello.boot_number++;
    (void)snprintf(hello.client, sizeof(hello.client), "moved:2379");
    raft_harness_up_as(&h, 3, &hello);
    (void)snprintf(h.raft->own.client, sizeof(h.raft->own.client), "own:2379"); /* as after a restart of this node */
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_STRING_EQUAL(raft_harness_members(&h)->members[place_of(&h, 3)].client, "moved:2379");
    CU_ASSERT_STRING_EQUAL(raft_harness_members(&h)->members[place_of(&h, 1)].client, "own:2379");
    CU_ASSERT_STRING_EQUAL(raft_harness_members(&h)->members[place_of(&h, 2)].client, "h2:2379");
    CU_ASSERT_EQUAL(h.config_entries, 1);
    CU_ASSERT_FALSE(configuration_is_joint(raft_harness_members(&h)));
    raft_harness_destroy(&h);
}

/* Trap 42: a voter whose disk was emptied is a new member. It gets the old place but not the vote. A removed member
 * does not come back under its id. */
static void a_wiped_voter_and_a_removed_member(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    harness_other(&h, 3)->silent = true;
    struct peer_hello wiped = raft_harness_hello(3);
    wiped.member_id = 777;
    raft_harness_up_as(&h, 3, &wiped);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_TRUE(configuration_find(raft_harness_members(&h), 777) >= 0);
    CU_ASSERT_FALSE(configuration_is_voter(raft_harness_members(&h), 777));
    /* and the old disk comes back */
    const struct member_request learner = removal_of(777);
    raft_harness_ask(&h, 2, 60 * HARNESS_SECOND, &learner);
    raft_harness_run(&h, HARNESS_SECOND / 2);
    raft_harness_up(&h, 3);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(place_of(&h, 3), -1);
    CU_ASSERT_EQUAL(raft_harness_members(&h)->count, 2);
    raft_harness_destroy(&h);
}

/* admit = "declared": only nodes that the config file lists, or whose address was added. The id that MemberAdd gave out
 * stays valid. */
static void the_declared_only(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 1, 1);
    h.raft->config.admit_declared = true;
    harness_started(h.actor, h.now_us);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_TRUE_FATAL(raft_harness_leads(&h));
    raft_harness_up(&h, 2);
    raft_harness_up(&h, 4);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_TRUE(place_of(&h, 2) >= 0);
    CU_ASSERT_EQUAL(place_of(&h, 4), -1);
    CU_ASSERT_EQUAL(h.raft->duties->refused_error, ERR_UNKNOWN_MEMBER);
    const struct member_request add = add_of(55, "h4:2380");
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &add);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), OK);
    int at = configuration_find_joined(raft_harness_members(&h), HARNESS_ID(4));
    CU_ASSERT_TRUE(at >= 0 && raft_harness_members(&h)->members[at].id == 55);
    CU_ASSERT_EQUAL(raft_harness_members(&h)->declared_count, 0);
    raft_harness_destroy(&h);
}

/* A node that both lists a member and joins by it calls twice. The second hello may arrive after a newer one. */
static void a_late_hello_does_not_keep_a_node_out(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 1, 1);
    raft_harness_up(&h, 2);
    struct peer_socket *late = MSG_NEW(struct peer_socket, RAFT_STRANGER, release_peer_socket);
    late->fd = -1;
    late->hello = raft_harness_hello(2);
    late->hello.cluster_id = 0;
    ACTOR_SEND(h.actor, late);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_TRUE(place_of(&h, 2) >= 0);
    raft_harness_destroy(&h);
}

/* After a restart, handshakes use the newest list in the log. Another leader may still give its ids to other nodes. */
static void an_uncommitted_admission_gives_no_id(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 2, 1);
    struct configuration newest = *raft_harness_members(&h);
    newest.members[1].joined_as = 54;
    newest.members[newest.count++] = (struct member){.id = 55, .joined_as = 56};
    duty_identity_hide_uncommitted(h.raft->duties, &newest);
    CU_ASSERT_EQUAL(configuration_find_joined(&newest, 54), 1);
    CU_ASSERT_EQUAL(configuration_find_joined(&newest, 56), -1);
    raft_harness_destroy(&h);
}

/* A node calls a follower. The follower tells the leader at every look, and expects no answer. */
static void a_follower_speaks_for_who_calls_it(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    raft_harness_up(&h, 4);
    for (size_t i = 0; i < 20; i++) {
        raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
        raft_harness_run(&h, HARNESS_SECOND / 10);
    }
    CU_ASSERT_TRUE(h.travel_count >= 1);
    CU_ASSERT_TRUE(h.travel_count <= 3);
    CU_ASSERT_EQUAL(h.travels[0].to, HARNESS_ID(2));
    CU_ASSERT_EQUAL(h.travels[0].request_id, 0);
    CU_ASSERT_EQUAL(h.travels[0].request.action, MEMBER_ADMIT);
    CU_ASSERT_EQUAL(h.travels[0].request.id, HARNESS_ID(4));
    CU_ASSERT_STRING_EQUAL(h.travels[0].request.peer, "h4:2380");
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    raft_harness_destroy(&h);

    /* the other side */
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    struct member_request admission = {.action = MEMBER_ADMIT, .id = HARNESS_ID(4)};
    memcpy(admission.name, "n4", 3);
    memcpy(admission.peer, "h4:2380", 8);
    forward(&h, 2, 0, &admission);
    forward(&h, 3, 0, &admission);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_TRUE(place_of(&h, 4) >= 0);
    CU_ASSERT_EQUAL(h.travel_count, 0);
    CU_ASSERT_EQUAL(h.config_entries, 1);
    raft_harness_destroy(&h);
}

/* ---- the lead is handed over ------------------------------------------------------------------------------------------ */

/* Trap 50: a transfer has worked when another node leads, and not before. */
static void a_transfer_is_done_when_another_leads(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    struct raft_status status;
    raft_status(h.raft->core, &status);
    const struct member_request transfer = transfer_to(HARNESS_ID(2));
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &transfer);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_COUNT);
    CU_ASSERT_EQUAL(h.raft->members.count, 1);
    raft_harness_led_by(&h, 2, status.current_term + 1, status.commit_index, NULL, status.last_log_index,
                        status.current_term);
    raft_harness_round(&h);
    harness_play_clients(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), OK);
    CU_ASSERT_EQUAL(h.raft->members.count, 0);
    raft_harness_destroy(&h);
}

/* No member takes over within an election timeout. This node continues to lead, and the client is told. */
static void a_transfer_that_comes_to_nothing_is_said(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    const struct member_request transfer = transfer_to(HARNESS_ID(2));
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &transfer);
    raft_harness_run(&h, HARNESS_ELECTION / 2);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_COUNT);
    raft_harness_run(&h, HARNESS_ELECTION);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_TIMEOUT);
    CU_ASSERT_TRUE(raft_harness_leads(&h));
    raft_harness_destroy(&h);
}

static void who_cannot_take_over_is_not_asked_to(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 2); /* n3 is a learner */
    raft_harness_run(&h, HARNESS_SECOND);
    const struct member_request learner = transfer_to(HARNESS_ID(3));
    const struct member_request nobody = transfer_to(77);
    const struct member_request itself = transfer_to(HARNESS_ID(1));
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &learner);
    raft_harness_ask(&h, 2, 60 * HARNESS_SECOND, &nobody);
    raft_harness_ask(&h, 3, 60 * HARNESS_SECOND, &itself);
    raft_harness_round(&h);
    harness_play_clients(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_BAD_TRANSFEREE);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), ERR_BAD_TRANSFEREE);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 3), OK);
    raft_harness_destroy(&h);

    raft_harness_follow(&h, 3, 3); /* never forwarded: the client asks the leader itself */
    const struct member_request transfer = transfer_to(HARNESS_ID(2));
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &transfer);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_NOT_LEADER);
    CU_ASSERT_EQUAL(h.travel_count, 0);
    raft_harness_destroy(&h);
}

/* During a transfer no change of members begins, because the target's log must not fall behind. */
static void no_change_during_a_transfer(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    const struct member_request transfer = transfer_to(HARNESS_ID(2));
    const struct member_request add = add_of(55, "h9:1");
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &transfer);
    raft_harness_ask(&h, 2, 60 * HARNESS_SECOND, &add);
    raft_harness_run(&h, HARNESS_ELECTION / 2);
    CU_ASSERT_EQUAL(h.config_entries, 0);
    raft_harness_run(&h, HARNESS_ELECTION);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_TIMEOUT);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), OK);
    CU_ASSERT_EQUAL(h.config_entries, 1);
    raft_harness_destroy(&h);
}

SUITE("node: requests about members", TEST(who_asked_is_told_when_it_is_committed), TEST(one_change_at_a_time),
      TEST(a_joint_change_is_done_when_it_is_left), TEST(what_cannot_be_done_is_refused_at_once),
      TEST(no_voter_goes_while_too_few_are_alive), TEST(what_waits_is_bounded), TEST(what_is_due_goes_without_a_word),
      TEST(also_of_a_node_without_a_cluster), TEST(who_stops_says_so_to_its_clients),
      TEST(a_follower_hands_on_once_it_hears_the_leader), TEST(what_is_not_answered_goes_again),
      TEST(a_refusal_after_silence_leaves_the_outcome_open), TEST(the_leaders_refusal_is_passed_on),
      TEST(stray_answers_change_nothing), TEST(a_follower_answers_when_it_knows),
      TEST(an_entry_that_was_overwritten_was_not_carried_out), TEST(behind_a_snapshot_the_outcome_is_unknown),
      TEST(a_forward_is_answered_when_begun), TEST(a_forward_that_comes_again_is_done_once),
      TEST(a_forward_to_a_follower_is_sent_back), TEST(what_cannot_be_read_is_dropped),
      TEST(a_node_that_calls_becomes_a_learner), TEST(only_who_belongs_here_is_taken_in),
      TEST(a_member_changes_its_client_address), TEST(a_wiped_voter_and_a_removed_member), TEST(the_declared_only),
      TEST(a_late_hello_does_not_keep_a_node_out), TEST(an_uncommitted_admission_gives_no_id),
      TEST(a_follower_speaks_for_who_calls_it), TEST(a_transfer_is_done_when_another_leads),
      TEST(a_transfer_that_comes_to_nothing_is_said), TEST(who_cannot_take_over_is_not_asked_to),
      TEST(no_change_during_a_transfer))
