/* SPDX-License-Identifier: Apache-2.0 */
/* test_raft_proposals.c: commands of clients. They wait while no node leads. A leader appends them. Another node
 * forwards them in order, in the term that it knows, and never twice. A forwarded command is appended only in the term
 * in which it was sent, and once; otherwise it is given back (traps 51, 52). Nothing is sent during a transfer (trap
 * 50). Refusals of earlier terms, and stamps, are in test_raft_actor.c. */
#include "raft_harness.h"

static void propose(struct raft_harness *h, uint64_t number, uint64_t within_us)
{
    static const uint8_t content[] = "\1put";
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->request_id = REQUEST_ID(0, number);
    m->deadline_us = h->now_us + within_us;
    m->command.size = sizeof(content) - 1;
    m->command.data = mem_dup(content, sizeof(content) - 1);
    ACTOR_SEND(h->actor, m);
}

/* From n2, whose start has the id `origin`: requests first..last in one block. */
static void forward(struct raft_harness *h, uint64_t term, uint64_t origin, uint64_t first, uint64_t last,
                    const char *content)
{
    struct entries *block = entries_create(last - first + 1, 16 * (last - first + 1));
    for (uint64_t i = first; i <= last; i++) {
        struct entry e = {.index = i - first + 1,
                          .type = ENTRY_COMMAND,
                          .origin = origin,
                          .request_id = REQUEST_ID(0, i),
                          .data = view_of_text(content)};
        entries_add(block, &e);
    }
    raft_harness_receive(
        h, (struct raft_message){.type = RAFT_FORWARD, .from = HARNESS_ID(2), .term = term, .entries = block});
}

static uint64_t term_of(const struct raft_harness *h)
{
    struct raft_status status;
    raft_status(h->raft->core, &status);
    return status.current_term;
}

/* ---- this node's ----------------------------------------------------------------------------------------------- */

/* Request 1 may be committed, so it must never be proposed again. The others may. */
static void a_replica_that_ends_answers_all_writes(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    propose(&h, 1, 60 * HARNESS_SECOND);
    raft_harness_round(&h);
    propose(&h, 2, 60 * HARNESS_SECOND);
    struct msg *ends = MSG_NEW(struct msg, RAFT_ENDS, NULL);
    actor_send_base(h.actor, &ends);
    propose(&h, 3, 60 * HARNESS_SECOND);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.unknown_through, REQUEST_ID(0, 1));
    CU_ASSERT_EQUAL(h.forward_count, 1);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), ERR_LEADER_CHANGED);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 3), ERR_LEADER_CHANGED);
    raft_harness_destroy(&h);
}

/* At one byte a second, the first write would delay the second for many seconds. */
static void the_throttle_delays_a_write_for_at_most_a_second(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    h.raft->catch_up.limit = 1;
    for (uint64_t i = 1; i <= 2; i++) {
        propose(&h, i, 60 * HARNESS_SECOND);
        raft_harness_run(&h, 5 * HARNESS_STEP);
    }
    CU_ASSERT_EQUAL(h.command_count, 1);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.command_count, 2);
    raft_harness_destroy(&h);
}

static void a_leader_appends_in_order(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    for (uint64_t i = 1; i <= 5; i++) {
        propose(&h, i, 60 * HARNESS_SECOND);
    }
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 5);
    for (uint64_t i = 1; i <= 5; i++) {
        CU_ASSERT_EQUAL(h.commands[i - 1].request_id, REQUEST_ID(0, i));
        CU_ASSERT_EQUAL(h.commands[i - 1].origin, HARNESS_BOOT);
    }
    CU_ASSERT_EQUAL(h.forward_count, 0);
    raft_harness_destroy(&h);
}

static void a_follower_hands_on_once_and_in_order(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 3, 3);
    harness_started(h.actor, h.now_us);
    propose(&h, 1, 60 * HARNESS_SECOND);
    propose(&h, 2, 60 * HARNESS_SECOND);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.raft->proposals.count, 2); /* no node leads */
    raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.raft->proposals.count, 2); /* n2 is not connected */
    raft_harness_up(&h, 2);
    propose(&h, 3, 60 * HARNESS_SECOND);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.forward_count, 1);
    CU_ASSERT_EQUAL(h.forwards[0].type, RAFT_FORWARD);
    CU_ASSERT_EQUAL(h.forwards[0].to, HARNESS_ID(2));
    CU_ASSERT_EQUAL(h.forwards[0].term, 3);
    CU_ASSERT_EQUAL(h.forwards[0].count, 3);
    CU_ASSERT_EQUAL(h.forwards[0].first_id, REQUEST_ID(0, 1));
    CU_ASSERT_EQUAL(h.forwards[0].last_id, REQUEST_ID(0, 3));
    /* Trap 52: the node never sends them again by itself, because they may be in the log. */
    raft_harness_led_by(&h, 3, 4, 1, NULL, 1, 1);
    raft_harness_round(&h);
    h.now_us += 30 * HARNESS_SECOND;
    raft_harness_led_by(&h, 3, 4, 1, NULL, 1, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.forward_count, 1);
    CU_ASSERT_EQUAL(h.told_count, 0);
    CU_ASSERT_EQUAL(h.command_count, 0);
    raft_harness_destroy(&h);
}

/* A command that waited beyond its deadline is not proposed: its client has had an answer, and may have continued. */
static void what_is_due_is_not_begun(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 3, 3);
    harness_started(h.actor, h.now_us);
    propose(&h, 1, HARNESS_SECOND);
    propose(&h, 2, 60 * HARNESS_SECOND);
    raft_harness_round(&h);
    h.now_us += 2 * HARNESS_SECOND;
    raft_harness_up(&h, 2);
    raft_harness_led_by(&h, 2, 3, 1, NULL, 1, 1);
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.forward_count, 1);
    CU_ASSERT_EQUAL(h.forwards[0].count, 1);
    CU_ASSERT_EQUAL(h.forwards[0].first_id, REQUEST_ID(0, 2));
    raft_harness_destroy(&h);
}

/* Trap 50: during a transfer no command is appended or refused. If the transfer fails, the leader continues. */
static void during_a_transfer_all_is_held(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    const struct member_request transfer = {.action = MEMBER_TRANSFER, .id = HARNESS_ID(2)};
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &transfer);
    raft_harness_round(&h);
    propose(&h, 2, 60 * HARNESS_SECOND);
    raft_harness_run(&h, HARNESS_ELECTION / 2);
    CU_ASSERT_EQUAL(h.command_count, 0);
    CU_ASSERT_EQUAL(h.raft->proposals.count, 1);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), ERR_COUNT);
    raft_harness_run(&h, HARNESS_ELECTION);
    CU_ASSERT_EQUAL(h.command_count, 1);
    CU_ASSERT_EQUAL(h.raft->proposals.count, 0);
    raft_harness_destroy(&h);
}

/* A leader that may not append more says so at once. */
static void what_is_too_much_is_refused(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    harness_other(&h, 2)->silent = harness_other(&h, 3)->silent = true; /* nothing more is committed */
    uint8_t *content = mem_zalloc(400 << 10);
    content[0] = 1;
    for (uint64_t i = 1; i <= 4; i++) {
        struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
        m->request_id = REQUEST_ID(0, i);
        m->deadline_us = UINT64_MAX;
        m->command.size = 400 << 10;
        m->command.data = mem_dup(content, 400 << 10);
        ACTOR_SEND(h.actor, m);
        raft_harness_round(&h);
    }
    mem_free(content);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_COUNT);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), ERR_COUNT);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 3), ERR_OVERLOAD);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 4), ERR_OVERLOAD);
    CU_ASSERT_EQUAL(h.command_count, 2);
    CU_ASSERT_EQUAL(h.raft->proposals_failed, 2);
    raft_harness_destroy(&h);
}

/* ---- other nodes' ------------------------------------------------------------------------------------------------ */

/* Trap 51: a node that forwarded a request calls it lost when it has applied an entry of a later term. So a forward
 * must never enter the log in another term, even if the same node leads both. */
static void a_forward_of_another_term_is_given_back(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    uint64_t term = term_of(&h);
    CU_ASSERT_TRUE_FATAL(term > 1);
    forward(&h, term - 1, 22, 1, 3, "\1put");
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.command_count, 0);
    CU_ASSERT_EQUAL_FATAL(h.forward_count, 1);
    CU_ASSERT_EQUAL(h.forwards[0].type, RAFT_FORWARD_REFUSED);
    CU_ASSERT_EQUAL(h.forwards[0].to, HARNESS_ID(2));
    CU_ASSERT_EQUAL(h.forwards[0].term, term - 1);
    CU_ASSERT_EQUAL(h.forwards[0].refusal, ERR_NOT_LEADER);
    CU_ASSERT_EQUAL(h.forwards[0].count, 3);
    forward(&h, term, 22, 4, 5, "\1put");
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 2);
    CU_ASSERT_EQUAL(h.commands[0].origin, 22);
    CU_ASSERT_EQUAL(h.commands[0].request_id, REQUEST_ID(0, 4));
    CU_ASSERT_EQUAL(h.forward_count, 1);
    raft_harness_destroy(&h);
}

/* Trap 52: a forward that arrives twice, whole or in part, is appended once and gets no second answer. */
static void a_forward_is_appended_once(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    uint64_t term = term_of(&h);
    forward(&h, term, 22, 1, 3, "\1put");
    forward(&h, term, 22, 1, 3, "\1put");
    forward(&h, term, 22, 3, 4, "\1put");
    forward(&h, term, 23, 1, 1, "\1put"); /* another start of that node, so these are other requests */
    raft_harness_round(&h);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 5);
    for (uint64_t i = 0; i < 4; i++) {
        CU_ASSERT_EQUAL(h.commands[i].request_id, REQUEST_ID(0, i + 1));
    }
    CU_ASSERT_EQUAL(h.forward_count, 0);
    raft_harness_destroy(&h);
}

/* A command that this version could not apply does not enter the log. It is not refused either, because a leader of the
 * newer version may have it. */
static void what_cannot_be_read_is_dropped(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    uint64_t term = term_of(&h);
    forward(&h, term, 22, 1, 1, "\377put");
    forward(&h, term, 22, 2, 2, "");
    raft_harness_receive(&h, (struct raft_message){.type = RAFT_FORWARD, .from = HARNESS_ID(2), .term = term});
    raft_harness_receive(&h, (struct raft_message){.type = RAFT_FORWARD_REFUSED, .from = HARNESS_ID(2), .term = term});
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.command_count, 0);
    CU_ASSERT_EQUAL(h.forward_count, 0);
    raft_harness_destroy(&h);
}

/* Requests of an earlier start that are given back are ignored. */
static void what_is_given_back_is_told_to_whom_it_belongs(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    for (uint64_t origin = HARNESS_BOOT; origin <= HARNESS_BOOT + 1; origin++) {
        struct entry e = {.index = 1,
                          .type = ENTRY_COMMAND,
                          .origin = origin,
                          .request_id = REQUEST_ID(0, origin),
                          .data = view_of_text("\1put")};
        struct entries *block = entries_create(1, e.data.size);
        entries_add(block, &e);
        raft_harness_receive(&h, (struct raft_message){.type = RAFT_FORWARD_REFUSED,
                                                       .from = HARNESS_ID(2),
                                                       .term = 2,
                                                       .refusal = ERR_OVERLOAD,
                                                       .entries = block});
    }
    raft_harness_round(&h);
    CU_ASSERT_EQUAL(h.told_count, 1);
    CU_ASSERT_EQUAL(raft_harness_told(&h, HARNESS_BOOT), ERR_OVERLOAD);
    raft_harness_destroy(&h);
}

SUITE("node: proposals", TEST(a_replica_that_ends_answers_all_writes), TEST(a_leader_appends_in_order),
      TEST(the_throttle_delays_a_write_for_at_most_a_second), TEST(a_follower_hands_on_once_and_in_order),
      TEST(what_is_due_is_not_begun), TEST(during_a_transfer_all_is_held), TEST(what_is_too_much_is_refused),
      TEST(a_forward_of_another_term_is_given_back), TEST(a_forward_is_appended_once),
      TEST(what_cannot_be_read_is_dropped), TEST(what_is_given_back_is_told_to_whom_it_belongs))
