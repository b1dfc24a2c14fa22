/* SPDX-License-Identifier: Apache-2.0 */
/* test_peer_callers.c: which inbound connections are a member's, and which a clone's (trap 42).
 * (src/net/peer_callers.h) */
#include "net/peer_callers.h"
#include "suite.h"

#define SECOND UINT64_C(1000000)

static const struct peer_hello original = {.boot_id = 1, .call_id = 10};
static const struct peer_hello booted = {.boot_id = 2, .call_id = 20};
static const struct peer_hello resumed = {.boot_id = 1, .call_id = 30};
static struct peer_callers c;

/* The member is connected since second 1, and a caller arrives just afterwards. */
static void set_up(const struct peer_hello *caller)
{
    peer_callers_init(&c, SECOND);
    peer_callers_answered(&c, &original, SECOND);
    peer_callers_vouched(&c, original.call_id, SECOND);
    peer_callers_accepted(&c, &original, SECOND);
    peer_callers_add(&c, 0, caller, "elsewhere", SECOND + 1);
    CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, SECOND + 1), CALLER_WAITS);
}

static void copies_beside_a_live_member_are_clones(void)
{
    const struct peer_hello *callers[] = {&booted, &resumed, &original /* a replayed HELLO */};
    for (size_t i = 0; i < ARRAY_COUNT(callers); i++) {
        set_up(callers[i]);
        peer_callers_vouched(&c, original.call_id, 3 * SECOND);
        CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, 3 * SECOND), CALLER_IS_CLONE);
        CU_ASSERT_TRUE(peer_callers_note_clone(&c, 0, 3 * SECOND));
        CU_ASSERT_FALSE(peer_callers_note_clone(&c, 0, 4 * SECOND));
        CU_ASSERT_FALSE(peer_callers_is_clone(&c, original.boot_id, 4 * SECOND));
    }
}

static void a_restart_after_a_power_cut_is_accepted(void)
{
    set_up(&booted);
    peer_callers_heard(&c, SECOND + 2); /* the last bytes of the start before */
    CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, 3 * SECOND), CALLER_NEEDS_REDIAL);
    peer_callers_disconnected(&c);
    peer_callers_answered(&c, &booted, 3 * SECOND);
    CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, 3 * SECOND), CALLER_WAITS);
    peer_callers_vouched(&c, booted.call_id, 3 * SECOND);
    CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, 3 * SECOND), CALLER_IS_MEMBER);
}

static void other_connections_of_the_member_are_not_clones(void)
{
    set_up(&resumed); /* it has dialled once more since */
    peer_callers_vouched(&c, 40, 3 * SECOND);
    CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, 3 * SECOND), CALLER_IS_STALE);
    set_up(&resumed); /* it has restarted since */
    peer_callers_answered(&c, &booted, 3 * SECOND);
    CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, 3 * SECOND), CALLER_IS_STALE);
    set_up(&(struct peer_hello){.boot_id = original.boot_id, .call_id = 40, .to_seed = true});
    peer_callers_vouched(&c, original.call_id, 3 * SECOND);
    CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, 3 * SECOND), CALLER_IS_STALE);
}

static void nobody_is_accepted_while_the_member_is_off(void)
{
    const struct peer_hello *callers[] = {&booted, &resumed};
    for (size_t i = 0; i < ARRAY_COUNT(callers); i++) {
        set_up(callers[i]);
        peer_callers_disconnected(&c);
        CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, CALLER_WAIT_MAX_US), CALLER_WAITS);
        CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, 2 * CALLER_WAIT_MAX_US), CALLER_TIMED_OUT);
    }
}

static void a_caller_that_may_have_moved_is_forgotten_when_the_address_answers(void)
{
    set_up(&booted);
    peer_callers_disconnected(&c);
    (void)peer_callers_note_clone(&c, 0, 2 * SECOND);
    CU_ASSERT_TRUE(peer_callers_last_clone(&c, 2 * SECOND)->may_have_moved);
    peer_callers_answered(&c, &original, 3 * SECOND);
    CU_ASSERT_PTR_NULL(peer_callers_last_clone(&c, 3 * SECOND));
}

static void a_clone_that_gets_the_address_is_the_member(void)
{
    set_up(&booted);
    (void)peer_callers_note_clone(&c, 0, 2 * SECOND);
    peer_callers_answered(&c, &booted, 3 * SECOND);
    peer_callers_vouched(&c, booted.call_id, 3 * SECOND);
    CU_ASSERT_EQUAL(peer_callers_verdict(&c, 0, 3 * SECOND), CALLER_IS_MEMBER);
    CU_ASSERT_PTR_NULL(peer_callers_last_clone(&c, 3 * SECOND));
}

SUITE("peer callers", TEST(copies_beside_a_live_member_are_clones), TEST(a_restart_after_a_power_cut_is_accepted),
      TEST(other_connections_of_the_member_are_not_clones), TEST(nobody_is_accepted_while_the_member_is_off),
      TEST(a_caller_that_may_have_moved_is_forgotten_when_the_address_answers),
      TEST(a_clone_that_gets_the_address_is_the_member))
