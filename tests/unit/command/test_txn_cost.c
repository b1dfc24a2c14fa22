/* SPDX-License-Identifier: Apache-2.0 */
/* Which transactions need a dry run, and what it reads. */
#include "txn_cost.h"

#include "suite.h"

static struct txn_op put(const char *key, const char *value, uint16_t flags)
{
    return (struct txn_op){.kind = TXN_PUT, .key = view_of_text(key), .value = view_of_text(value), .flags = flags};
}

static struct txn_op get(const char *key, const char *end, int64_t limit)
{
    return (struct txn_op){.kind = TXN_RANGE,
                           .range = {.key = view_of_text(key), .range_end = view_of_text(end), .limit = limit}};
}

static struct txn_op erase(const char *key, const char *end, uint16_t flags)
{
    return (struct txn_op){
        .kind = TXN_DELETE_RANGE, .key = view_of_text(key), .range_end = view_of_text(end), .flags = flags};
}

#define OPS(branch, ...)                      \
    .branch = (struct txn_op[]){__VA_ARGS__}, \
    .branch##_count = sizeof((struct txn_op[]){__VA_ARGS__}) / sizeof(struct txn_op)

static void kubernetes_and_locks_are_light(void)
{
    const struct txn_body update = {OPS(success, put("k", "v", 0)), OPS(failure, get("k", "", 0))};
    const struct txn_body lock = {OPS(success, put("l/1", "", 0), get("l/", "l0", 1)),
                                  OPS(failure, get("l/1", "", 0), get("l/", "l0", 1))};
    const struct txn_body wipe = {OPS(success, erase("a", "b", 0), erase("c", "d", 0))};
    CU_ASSERT_EQUAL(txn_pairs_max(&update), 1);
    CU_ASSERT_EQUAL(txn_pairs_max(&lock), 2);
    CU_ASSERT_EQUAL(txn_pairs_max(&wipe), 0);
}

static void lists_and_repeated_passes_are_not(void)
{
    struct txn_compare all = {.key = view_of_text("a"), .range_end = view_of_text("b")};
    struct txn_body inner = {.compares = &all, .compare_count = 1};
    struct txn_op old = get("a", "b", 1);
    old.range.revision = 5;
    const struct txn_body heavy[] = {
        {OPS(failure, get("a", "b", 0))},
        {OPS(success, get("a", "b", 1), get("a", "b", 1))},
        {OPS(success, erase("a", "b", COMMAND_PREV_KV))},
        {OPS(success, old)},
        {.compares = &all, .compare_count = 1, OPS(failure, {.kind = TXN_TXN, .txn = &inner})},
    };
    for (size_t i = 0; i < ARRAY_COUNT(heavy); i++) {
        CU_ASSERT_EQUAL(txn_pairs_max(&heavy[i]), SIZE_MAX);
    }
}

static void own_puts_count_for_each_range_that_has_them(void)
{
    const uint64_t pair = sizeof(struct key_value) + 1;
    struct txn_op to_the_end = get("c", "", 0);
    to_the_end.range.range_end = view_of("", 1);
    const struct txn_body body = {OPS(success, put("c", "333", 0), put("a", "1", 0), put("b", "22", 0), get("a", "", 0),
                                      get("a", "c", 0), get("x", "", 0), get("c", "a", 0), to_the_end),
                                  OPS(failure, get("a", "z", 0))};
    CU_ASSERT_EQUAL(txn_own_bytes(&body), (pair + 1) + (2 * pair + 3) + (pair + 3));
}

static void a_dry_run_reads_only_what_the_write_returns(void)
{
    struct txn_body inner = {OPS(failure, put("a", "", COMMAND_IGNORE_VALUE), erase("b", "c", COMMAND_PREV_KV))};
    struct txn_body body = {OPS(success, put("d", "", 0), {.kind = TXN_TXN, .txn = &inner}, erase("e", "f", 0),
                                put("g", "", COMMAND_PREV_KV))};
    struct txn_body inner_wanted = {OPS(failure, get("b", "c", 0))};
    const struct txn_body wanted = {OPS(success, {.kind = TXN_TXN, .txn = &inner_wanted}, get("g", "", 0))};
    struct buffer got = {0};
    struct buffer expected = {0};
    txn_make_dry_run(&body);
    txn_body_encode(&body, &got);
    txn_body_encode(&wanted, &expected);
    CU_ASSERT_TRUE(view_equal(view_of(got.data, got.size), view_of(expected.data, expected.size)));
    buffer_free(&got);
    buffer_free(&expected);
}

SUITE("txn cost", TEST(kubernetes_and_locks_are_light), TEST(lists_and_repeated_passes_are_not),
      TEST(own_puts_count_for_each_range_that_has_them), TEST(a_dry_run_reads_only_what_the_write_returns))
