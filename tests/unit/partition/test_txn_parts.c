/* SPDX-License-Identifier: Apache-2.0 */
/* test_txn_parts.c: a transaction over several groups: what each group gets, which branch runs, and the joined answer.
 * tests/unit/kv compares whole transactions with those in one store. */
#include "suite.h"

#include "partition/txn_parts.h"

static struct view text(const char *t)
{
    return view_of_text(t);
}

/* Keys below "h", below "p", and the rest. */
static struct partition_map three_partitions(void)
{
    static const char *const bounds[] = {"", "h", "p", ""};
    struct partition_map map = {.version = 1, .next_group = 3};
    for (uint32_t i = 0; i < 3; i++) {
        struct partition p = {.group = i};
        (void)snprintf(p.name, sizeof(p.name), "p%u", i);
        p.from = bytes_copy(text(bounds[i]));
        p.to = bytes_copy(text(bounds[i + 1]));
        partition_map_add(&map, &p);
        bytes_free(&p.from);
        bytes_free(&p.to);
    }
    return map;
}

static struct txn_op put(const char *key, const char *value)
{
    return (struct txn_op){.kind = TXN_PUT, .key = text(key), .value = text(value)};
}

static struct txn_op range(const char *key, const char *end)
{
    return (struct txn_op){.kind = TXN_RANGE, .range = {.key = text(key), .range_end = text(end)}};
}

/* if a = "1": then put b and { if z = "3": put y else range [c, q) } */
struct sample {
    struct txn_compare outer, inner;
    struct txn_op then[2], nested_then, nested_else;
    struct txn_body nested, body;
};

static void sample_make(struct sample *s)
{
    *s = (struct sample){.outer = {.target = TXN_VALUE, .key = text("a"), .value = text("1")},
                         .inner = {.target = TXN_VALUE, .key = text("z"), .value = text("3")},
                         .nested_then = put("y", "value of y"),
                         .nested_else = range("c", "q")};
    s->nested = (struct txn_body){.compares = &s->inner,
                                  .compare_count = 1,
                                  .success = &s->nested_then,
                                  .success_count = 1,
                                  .failure = &s->nested_else,
                                  .failure_count = 1};
    s->then[0] = put("b", "value of b");
    s->then[1] = (struct txn_op){.kind = TXN_TXN, .txn = &s->nested};
    s->body = (struct txn_body){.compares = &s->outer, .compare_count = 1, .success = s->then, .success_count = 2};
}

static struct txn_body *decode(const struct txn_body *body, struct buffer *encoded)
{
    struct txn_body *decoded = NULL;
    encoded->size = 0;
    txn_body_encode(body, encoded);
    CU_ASSERT_EQUAL_FATAL(txn_body_decode(view_of(encoded->data, encoded->size), &decoded), OK);
    return decoded;
}

static void touches_the_groups_of_all_branches(void)
{
    struct partition_map map = three_partitions();
    struct sample s;
    bool touched[3];
    sample_make(&s);
    CU_ASSERT_EQUAL(txn_parts_touched(&s.body, &map, touched), 3);
    s.nested_else = range("c", "h"); /* ends where the next partition begins */
    CU_ASSERT_EQUAL(txn_parts_touched(&s.body, &map, touched), 2);
    CU_ASSERT_FALSE(touched[1]);
    partition_map_free(&map);
}

/* The tree stays whole, so that all groups number its parts alike. */
static void a_group_gets_only_its_own_values(void)
{
    struct partition_map map = three_partitions();
    struct sample s;
    struct buffer encoded = {0};
    struct txn_body *part = NULL;
    sample_make(&s);
    txn_parts_encode(&s.body, &map, 2, &encoded);
    CU_ASSERT_EQUAL_FATAL(txn_body_decode(view_of(encoded.data, encoded.size), &part), OK);
    CU_ASSERT_EQUAL(part->success_count, 2);
    CU_ASSERT_EQUAL(part->compares[0].value.size, 0);
    CU_ASSERT_EQUAL(part->success[0].value.size, 0);
    CU_ASSERT_TRUE(view_equal(part->success[1].txn->compares[0].value, text("3")));
    CU_ASSERT_TRUE(view_equal(part->success[1].txn->success[0].value, text("value of y")));
    mem_free(part);
    buffer_free(&encoded);
    partition_map_free(&map);
}

/* Chooses with these checks, in the order of the encoding: outer and inner compare; put b, the nested one, put y, range. */
static enum err choose(const struct txn_body *body, const char *compares, const char *ops, struct buffer *path)
{
    struct two_phase_checks checks = {.compares = view_of(compares, 2), .ops = view_of(ops, 4)};
    path->size = 0;
    return two_phase_txn_choose(body, &checks, 50, path);
}

#define HOLDS "\3"
#define FAILS "\4"

static void compares_of_all_groups_choose_the_branches(void)
{
    struct sample s;
    struct buffer encoded = {0};
    struct buffer path = {0};
    sample_make(&s);
    struct txn_body *body = decode(&s.body, &encoded);
    CU_ASSERT_EQUAL(choose(body, HOLDS HOLDS, "\0\0\0\0", &path), OK);
    CU_ASSERT_TRUE(view_equal(view_of(path.data, path.size), view_of("\1\1", 2)));
    CU_ASSERT_EQUAL(choose(body, HOLDS FAILS, "\0\0\0\0", &path), OK);
    CU_ASSERT_TRUE(view_equal(view_of(path.data, path.size), view_of("\1\0", 2)));
    CU_ASSERT_EQUAL(choose(body, FAILS HOLDS, "\0\0\0\0", &path), OK); /* the nested one does not run */
    CU_ASSERT_TRUE(view_equal(view_of(path.data, path.size), view_of("\0", 1)));
    CU_ASSERT_EQUAL(choose(body, HOLDS "\0", "\0\0\0\0", &path), ERR_MALFORMED); /* no group has key z */
    mem_free(body);
    buffer_free(&encoded);
    buffer_free(&path);
}

/* Only what runs can be refused, and writes before ranges. */
static void a_refusal_counts_only_on_the_chosen_branch(void)
{
    struct sample s;
    struct buffer encoded = {0};
    struct buffer path = {0};
    char ops[4] = {0, 0, (char)two_phase_refusal_code(ERR_LEASE_NOT_FOUND),
                   (char)two_phase_refusal_code(ERR_COMPACTED)};
    sample_make(&s);
    struct txn_body *body = decode(&s.body, &encoded);
    CU_ASSERT_EQUAL(choose(body, HOLDS HOLDS, ops, &path), ERR_LEASE_NOT_FOUND);
    CU_ASSERT_EQUAL(choose(body, HOLDS FAILS, ops, &path), ERR_COMPACTED);
    CU_ASSERT_EQUAL(choose(body, FAILS FAILS, ops, &path), OK);
    ops[0] = (char)two_phase_refusal_code(ERR_KEY_NOT_FOUND);
    CU_ASSERT_EQUAL(choose(body, HOLDS FAILS, ops, &path), ERR_KEY_NOT_FOUND);
    mem_free(body);
    s.nested_else.range.revision = 51; /* the commit has revision 51, so 50 is the newest */
    body = decode(&s.body, &encoded);
    CU_ASSERT_EQUAL(choose(body, HOLDS FAILS, "\0\0\0\0", &path), ERR_FUTURE_REVISION);
    mem_free(body);
    buffer_free(&encoded);
    buffer_free(&path);
}

/* ---- joined answers ---------------------------------------------------------------------------------------------------- */

static struct result *pairs(const char *keys, int64_t first_version)
{
    struct result *r = result_create();
    for (size_t i = 0; keys[i] != '\0'; i++) {
        result_add(r, &(struct key_value){.key = view_of(&keys[i], 1), .version = first_version + (int64_t)i}, false);
        r->count++;
    }
    return r;
}

/* The keys of the joined range. */
static void check_range(const struct query *q, const char *keys, bool more)
{
    struct result *parts[] = {pairs("abc", 5), pairs("", 0), pairs("xyz", 4)}; /* versions 5 6 7, 4 5 6 */
    struct result *out = result_create();
    txn_parts_join_range(q, parts, ARRAY_COUNT(parts), out);
    CU_ASSERT_EQUAL_FATAL(out->kv_count, strlen(keys));
    for (size_t i = 0; i < out->kv_count; i++) {
        CU_ASSERT_EQUAL(out->kvs[i].key.data[0], keys[i]);
    }
    CU_ASSERT_EQUAL(out->count, 6);
    CU_ASSERT_EQUAL(out->more, more);
    result_free(&out);
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        result_free(&parts[i]);
    }
}

/* As from one store. Equal versions stay in key order. */
static void a_range_is_sorted_and_cut_as_a_whole(void)
{
    check_range(&(struct query){0}, "abcxyz", false);
    check_range(&(struct query){.limit = 4}, "abcx", true);
    check_range(&(struct query){.sort_order = SORT_DESCEND}, "zyxcba", false);
    check_range(&(struct query){.sort_order = SORT_ASCEND, .sort_target = SORT_VERSION}, "xaybzc", false);
    check_range(&(struct query){.sort_order = SORT_DESCEND, .sort_target = SORT_VERSION, .limit = 2}, "cb", true);
    /* without an order, etcd sorts the first limit + 1 pairs in key order */
    check_range(&(struct query){.sort_target = SORT_VERSION, .limit = 3}, "xab", true);
}

/* Adds the answer to one operation. */
static struct result *respond(struct result *to, enum txn_op_kind kind, struct result *answer)
{
    if (to->responses == NULL) {
        to->responses = mem_zalloc(4 * sizeof(to->responses[0]));
    }
    to->responses[to->response_count++] = (struct result_response){.kind = kind, .result = answer};
    return answer;
}

static struct result *part_answer(const char *found)
{
    struct result *r = result_create();
    r->succeeded = true;
    (void)respond(r, TXN_PUT, result_create());
    struct result *nested = respond(r, TXN_TXN, result_create());
    (void)respond(nested, TXN_RANGE, pairs(found, 1));
    return r;
}

/* An inner answer shows the new revision once something was changed, in whichever group. */
static void answers_of_the_groups_become_one_tree(void)
{
    struct sample s;
    struct result *parts[] = {part_answer("de"), part_answer("k")};
    sample_make(&s);
    struct result *joined = txn_parts_join(&s.body, 60, parts, 2);
    CU_ASSERT_PTR_NOT_NULL_FATAL(joined);
    CU_ASSERT_TRUE(joined->succeeded);
    CU_ASSERT_EQUAL(joined->revision, 60);
    CU_ASSERT_EQUAL_FATAL(joined->response_count, 2);
    CU_ASSERT_EQUAL(joined->responses[0].result->revision, 60);
    const struct result *nested = joined->responses[1].result;
    CU_ASSERT_FALSE(nested->succeeded);
    CU_ASSERT_EQUAL_FATAL(nested->response_count, 1);
    CU_ASSERT_EQUAL(nested->responses[0].result->kv_count, 3);
    CU_ASSERT_EQUAL(nested->responses[0].result->revision, 60);
    result_free(&joined);
    parts[1]->succeeded = false; /* another branch: not the same transaction */
    CU_ASSERT_PTR_NULL(txn_parts_join(&s.body, 60, parts, 2));
    result_free(&parts[0]);
    result_free(&parts[1]);
}

SUITE("partition: transactions over several groups", TEST(touches_the_groups_of_all_branches),
      TEST(a_group_gets_only_its_own_values), TEST(compares_of_all_groups_choose_the_branches),
      TEST(a_refusal_counts_only_on_the_chosen_branch), TEST(a_range_is_sorted_and_cut_as_a_whole),
      TEST(answers_of_the_groups_become_one_tree))
