/* SPDX-License-Identifier: Apache-2.0 */
/* test_comparison.c: which member is wrong, by the reports of all (trap 63). */
#include "node/consensus/comparison.h"
#include "suite.h"

#define NEVER UINT64_MAX

static struct configuration members;

static void set_members(size_t count, size_t voters)
{
    members = (struct configuration){.count = count};
    for (size_t i = 0; i < count; i++) {
        members.members[i] = (struct member){.id = i + 1, .voter_incoming = i < voters, .voter_outgoing = i < voters};
    }
}

/* The member has applied so many entries, and from `wrong_from` on it has the digests of that mistake. */
static struct check_report report_of(uint64_t member, uint64_t applied, uint64_t wrong_from)
{
    struct check_report report = {.member = member};
    for (uint64_t index = 1; index <= applied; index++) {
        digests_add(&report.digests, index, 1000 * index + (index >= wrong_from ? wrong_from : 0));
    }
    return report;
}

static struct judgement judge(const struct check_report *all, size_t count, size_t own)
{
    return comparison_judge(&all[own], all, count, &members);
}

static void members_at_different_indexes_find_the_wrong_one(void)
{
    const struct check_report all[] = {report_of(1, 110, 50), report_of(2, 100, NEVER), report_of(3, 97, NEVER)};
    set_members(3, 3);
    CU_ASSERT_TRUE(judge(all, 3, 0).wrong);
    CU_ASSERT_EQUAL(judge(all, 3, 0).differs_index, 64);
    for (size_t own = 1; own < 3; own++) {
        CU_ASSERT_FALSE(judge(all, 3, own).wrong || judge(all, 3, own).disputed);
        CU_ASSERT_EQUAL(judge(all, 3, own).confirmed_index, 96);
    }
}

static void without_a_majority_no_member_is_wrong(void)
{
    const struct check_report all[] = {report_of(1, 64, 50), report_of(2, 64, NEVER), report_of(3, 64, 60),
                                       report_of(4, 64, NEVER)};
    const size_t counts[][2] = {{2, 2}, {3, 2}, {3, 3}, {5, 4}}; /* members, and those that report */
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++) {
        set_members(counts[i][0], counts[i][0]);
        for (size_t own = 0; own < counts[i][1]; own++) {
            CU_ASSERT_TRUE(!judge(all, counts[i][1], own).wrong && judge(all, counts[i][1], own).disputed);
        }
    }
}

/* Standbys get their tables from the leader, so many of them may share one mistake. */
static void standbys_decide_only_beside_fewer_than_three_voters(void)
{
    const struct check_report all[] = {report_of(1, 64, NEVER), report_of(2, 64, NEVER), report_of(3, 64, 50),
                                       report_of(4, 64, 50), report_of(5, 64, 50)};
    set_members(5, 3);
    CU_ASSERT_TRUE(!judge(all, 5, 0).wrong && judge(all, 5, 2).wrong && judge(all, 5, 4).wrong);
    set_members(5, 1);
    CU_ASSERT_TRUE(judge(all, 5, 0).wrong && !judge(all, 5, 2).wrong);
}

static void a_comparison_that_could_not_run_confirms_nothing(void)
{
    const struct check_report all[] = {report_of(1, 64, NEVER), report_of(2, 63, NEVER), report_of(3, 0, NEVER)};
    set_members(3, 3);
    const struct judgement v = judge(all, 3, 0);
    CU_ASSERT_TRUE(v.confirmed_index == 0 && !v.wrong && !v.disputed && !v.hashes_confirmed);
}

static void hashes_count_only_for_the_same_revision_and_keys(void)
{
    struct check_report all[3];
    set_members(3, 3);
    for (size_t i = 0; i < 3; i++) {
        all[i] = (struct check_report){.member = i + 1, .round = {1, 9}, .hashed = true, .hash = i == 0 ? 3 : 5};
    }
    CU_ASSERT_TRUE(judge(all, 3, 0).wrong && judge(all, 3, 0).by_hash && !judge(all, 3, 1).disputed);
    CU_ASSERT_TRUE(judge(all, 3, 1).hashes_confirmed && !judge(all, 3, 0).hashes_confirmed);
    all[2].bounds = 1;
    CU_ASSERT_TRUE(!judge(all, 3, 0).wrong && judge(all, 3, 0).disputed);
    all[1].round.revision = 8;
    CU_ASSERT_FALSE(judge(all, 3, 0).disputed);
}

static void a_report_is_decoded_whole_or_not_at_all(void)
{
    struct check_report sent = report_of(2, 77, NEVER), got;
    struct buffer wire = {0}, again = {0};
    sent.condition = CONDITION_DISPUTED;
    sent.round = (struct hash_round){3, 4};
    sent.copy_wanted = 5;
    check_report_encode(&sent, &wire);
    for (size_t size = 0; size < wire.size; size++) {
        CU_ASSERT_EQUAL(check_report_decode(view_of(wire.data, size), 2, &got), ERR_MALFORMED);
    }
    CU_ASSERT_EQUAL_FATAL(check_report_decode(view_of(wire.data, wire.size), 2, &got), OK);
    check_report_encode(&got, &again);
    CU_ASSERT_TRUE(got.copy_wanted == 5 && view_equal(view_of(wire.data, wire.size), view_of(again.data, again.size)));
    wire.data[0] = CONDITION_STUCK + 1;
    CU_ASSERT_EQUAL(check_report_decode(view_of(wire.data, wire.size), 2, &got), ERR_MALFORMED);
    buffer_free(&wire);
    buffer_free(&again);
}

SUITE("node: comparison", TEST(members_at_different_indexes_find_the_wrong_one),
      TEST(without_a_majority_no_member_is_wrong), TEST(standbys_decide_only_beside_fewer_than_three_voters),
      TEST(a_comparison_that_could_not_run_confirms_nothing), TEST(hashes_count_only_for_the_same_revision_and_keys),
      TEST(a_report_is_decoded_whole_or_not_at_all))
