/* SPDX-License-Identifier: Apache-2.0 */
/* test_key_claims.c: which table has a key when several claim it, and up to which key that holds. */
#include "files/key_claims.h"

#include "suite.h"

static struct key_claim claim(enum key_claim_kind kind, const char *from, const char *to, uint64_t map_version)
{
    return (struct key_claim){
        .kind = kind, .from = view_of_text(from), .to = view_of_text(to), .map_version = map_version};
}

/* winner: its place among the two claims, or -1 if there is none. */
static void expect(const struct key_claim claims[2], const char *key, int winner, const char *end)
{
    struct view found_end = {0};
    const struct key_claim *found = key_claims_decide(claims, 2, view_of_text(key), &found_end);
    CU_ASSERT_PTR_EQUAL(found, winner < 0 ? NULL : &claims[winner]);
    CU_ASSERT_TRUE(view_equal(found_end, view_of_text(end)));
}

static void the_newer_map_wins(void)
{
    const struct key_claim claims[] = {claim(KEY_CLAIM_SERVED, "", "", 1), claim(KEY_CLAIM_SERVED, "m", "t", 3)};
    expect(claims, "", 0, "m");
    expect(claims, "m", 1, "t");
    expect(claims, "t", 0, "");
}

static void moving_keys_count_only_where_no_table_serves(void)
{
    const struct key_claim claims[] = {claim(KEY_CLAIM_MOVING, "f", "", 9), claim(KEY_CLAIM_SERVED, "", "m", 1)};
    expect(claims, "", 1, "m");
    expect(claims, "f", 1, "m");
    expect(claims, "m", 0, "");
}

static void the_first_of_equal_claims_wins(void)
{
    const struct key_claim claims[] = {claim(KEY_CLAIM_MOVING, "m", "", 1), claim(KEY_CLAIM_MOVING, "m", "", 2)};
    expect(claims, "m", 0, "");
}

static void a_gap_ends_at_the_next_claim(void)
{
    const struct key_claim claims[] = {claim(KEY_CLAIM_NONE, "a", "", 0), claim(KEY_CLAIM_MOVING, "m", "t", 0)};
    expect(claims, "", -1, "m");
    expect(claims, "t", -1, "");
}

SUITE("files: key claims", TEST(the_newer_map_wins), TEST(moving_keys_count_only_where_no_table_serves),
      TEST(the_first_of_equal_claims_wins), TEST(a_gap_ends_at_the_next_claim))
