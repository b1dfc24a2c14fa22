/* SPDX-License-Identifier: Apache-2.0 */
/* The ledger of shared revisions, and the cut that a recovery derives from it. */
#include "recovery.h"
#include "suite.h"

#define GROUPS  4
#define COMMITS 3000

static struct group_state states[GROUPS];

static void begin(void)
{
    for (uint32_t i = 0; i < GROUPS; i++) {
        states[i] = (struct group_state){.group = i, .revision = 1, .has_ledger = true};
    }
}

static void end(void)
{
    for (size_t i = 0; i < GROUPS; i++) {
        group_state_free(&states[i]);
    }
}

static void record(uint32_t group, uint32_t partner, int64_t revision)
{
    ledger_partner_add(ledger_partner_of(&states[group].ledger, partner), revision);
    states[group].revision = revision;
}

static void commit(uint32_t a, uint32_t b, int64_t revision)
{
    record(a, b, revision);
    record(b, a, revision);
}

static void force(uint32_t group)
{
    group_state_force(&states[group], states[group].revision);
}

/* A bit for each group. */
static unsigned going_back(void)
{
    unsigned groups = 0;
    for (size_t i = 0; i < GROUPS; i++) {
        groups |= states[i].goes_back ? 1U << i : 0;
    }
    return groups;
}

static void a_ledger_never_overlooks_a_commit(void)
{
    static int64_t commits[COMMITS];
    struct ledger_partner p = {0};
    uint64_t random = 1;
    for (size_t i = 0; i < COMMITS; i++) {
        commits[i] = ledger_partner_last(&p) + 1 + (int64_t)random_below(&random, 50);
        ledger_partner_add(&p, commits[i]);
    }
    CU_ASSERT_EQUAL(p.count, LEDGER_INTERVALS_MAX);
    for (size_t i = 0; i + 1 < COMMITS; i++) {
        int64_t until = ledger_partner_free_until(&p, commits[i]);
        CU_ASSERT_TRUE(until >= commits[i] && until < commits[i + 1]);
    }
    CU_ASSERT_EQUAL(ledger_partner_free_until(&p, commits[COMMITS - 2]), commits[COMMITS - 1] - 1);
    CU_ASSERT_EQUAL(ledger_partner_free_until(&p, commits[COMMITS - 1]), INT64_MAX);
}

static void a_survivor_with_every_transaction_takes_nobody_back(void)
{
    begin();
    commit(1, 2, 10);
    force(1);
    commit(2, 3, 20);
    CU_ASSERT_EQUAL(recovery_find_cut(states, GROUPS).revision, 0);
    CU_ASSERT_EQUAL(going_back(), 0);
    end();
}

static void a_missing_part_takes_back_the_partners_of_partners(void)
{
    begin();
    commit(0, 2, 5);
    commit(1, 2, 10);
    force(1);
    record(2, 1, 20);
    commit(2, 3, 30);
    states[0].revision = 40;
    CU_ASSERT_EQUAL(recovery_find_cut(states, GROUPS).revision, 19);
    CU_ASSERT_EQUAL(going_back(), 1U << 2 | 1U << 3);
    states[3].compact_revision = 19;
    CU_ASSERT_PTR_NULL(recovery_find_cut(states, GROUPS).compacted);
    states[3].compact_revision = 20;
    CU_ASSERT_PTR_EQUAL(recovery_find_cut(states, GROUPS).compacted, &states[3]);
    end();
}

static void a_prepared_survivor_finishes_what_was_decided(void)
{
    begin();
    states[1].prepared = 7;
    states[1].decider = 2;
    force(1);
    record(2, 1, 20);
    ARRAY_RESERVE(states[2].owed, states[2].owed_capacity, 1);
    states[2].owed[states[2].owed_count++] = (struct owed_finish){.group = 1, .number = 7, .revision = 20};
    CU_ASSERT_EQUAL(recovery_find_cut(states, GROUPS).revision, 0);
    CU_ASSERT_EQUAL(states[1].revision, 20);
    end();
}

static void a_decision_that_was_never_committed_is_undone(void)
{
    begin();
    commit(1, 2, 10);
    record(1, 2, 20);
    group_state_force(&states[1], 10);
    CU_ASSERT_EQUAL(recovery_find_cut(states, GROUPS).revision, 19);
    CU_ASSERT_EQUAL(going_back(), 1U << 1);
    end();
}

static void without_a_ledger_all_later_changes_go(void)
{
    begin();
    states[1].revision = 10;
    states[1].has_ledger = false;
    force(1);
    states[2].revision = 9;
    states[3].revision = 11;
    CU_ASSERT_EQUAL(recovery_find_cut(states, GROUPS).revision, 10);
    CU_ASSERT_EQUAL(going_back(), 1U << 3);
    end();
}

static void without_a_ledger_uncertain_changes_go(void)
{
    begin();
    states[1].revision = 20;
    states[1].has_ledger = false;
    group_state_force(&states[1], 10);
    CU_ASSERT_EQUAL(recovery_find_cut(states, GROUPS).revision, 10);
    CU_ASSERT_EQUAL(going_back(), 1U << 1);
    end();
}

/* Revision 20 may have written keys on both sides of the split, and group 2 never got it. */
static void uncertain_changes_go_after_a_missed_split(void)
{
    begin();
    states[1].revision = 20;
    group_state_force(&states[1], 10);
    states[2].revision = ledger_partner_of(&states[2].ledger, 1)->moved_revision = 30;
    CU_ASSERT_EQUAL(recovery_find_cut(states, GROUPS).revision, 10);
    CU_ASSERT_EQUAL(going_back(), 1U << 1 | 1U << 2);
    end();
}

static void a_state_is_decoded_only_if_it_is_whole(void)
{
    struct buffer encoded = {0};
    struct buffer again = {0};
    struct group_state decoded;
    begin();
    commit(1, 2, 10);
    force(1);
    states[1].from = bytes_copy(view_of_text("from"));
    group_state_encode(&states[1], &encoded);
    CU_ASSERT_EQUAL(group_state_decode(view_of(encoded.data, encoded.size), &decoded), OK);
    CU_ASSERT_EQUAL(decoded.closure.horizon, 10);
    group_state_encode(&decoded, &again);
    CU_ASSERT_TRUE(view_equal(view_of(encoded.data, encoded.size), view_of(again.data, again.size)));
    group_state_free(&decoded);
    for (size_t size = 0; size < encoded.size; size++) {
        CU_ASSERT_EQUAL(group_state_decode(view_of(encoded.data, size), &decoded), ERR_MALFORMED);
        group_state_free(&decoded);
    }
    buffer_free(&encoded);
    buffer_free(&again);
    end();
}

SUITE("recovery_cut", TEST(a_ledger_never_overlooks_a_commit),
      TEST(a_survivor_with_every_transaction_takes_nobody_back),
      TEST(a_missing_part_takes_back_the_partners_of_partners), TEST(a_prepared_survivor_finishes_what_was_decided),
      TEST(a_decision_that_was_never_committed_is_undone), TEST(without_a_ledger_all_later_changes_go),
      TEST(without_a_ledger_uncertain_changes_go), TEST(uncertain_changes_go_after_a_missed_split),
      TEST(a_state_is_decoded_only_if_it_is_whole))
