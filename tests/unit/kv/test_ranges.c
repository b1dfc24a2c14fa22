/* SPDX-License-Identifier: Apache-2.0 */
/*
 * In a cluster with partitions, a group serves only its own keys. A request for other keys, or without a revision
 * from the sequencer, is refused without any effect.
 */
#include "fixture.h"
#include "partition.h"

/* A map of three partitions: keys before "g" belong to group 0, keys before "p" to group 1, the others to group 2. */
static struct partition_map map_of_three(void)
{
    static const char *const bounds[] = {"", "g", "p", ""};
    struct partition_map map = {.version = 1, .next_group = 3};
    for (uint32_t i = 0; i < 3; i++) {
        struct partition p = {.group = i};
        (void)snprintf(p.name, sizeof(p.name), "p%" PRIu32, i);
        p.from = bytes_copy(view_of_text(bounds[i]));
        p.to = bytes_copy(view_of_text(bounds[i + 1]));
        partition_map_add(&map, &p);
        bytes_free(&p.from);
        bytes_free(&p.to);
    }
    return map;
}

static void start_with_map(struct fixture *f, uint32_t first_group)
{
    struct partition_map map = map_of_three();
    struct buffer bytes = {0};
    for (size_t i = 0; i < map.count; i++) {
        map.items[i].group += first_group;
    }
    map.next_group += first_group;
    partition_map_encode(&map, &bytes);
    const struct command c = {.op = COMMAND_MAP, .map = view_of(bytes.data, bytes.size)};
    fixture_start(f);
    fixture_agree_on_partitions(f);
    CU_ASSERT_EQUAL(fixture_error(f, &c), OK);
    partition_map_free(&map);
    buffer_free(&bytes);
}

static void restart(struct fixture *f)
{
    fixture_flush(f);
    fixture_close(f);
    fixture_open(f);
}

/* The error of the command at the next revision from the sequencer. A refusal changes nothing. */
static enum err at_next(struct fixture *f, const struct command *c)
{
    int64_t before = kv_revision(f->kv);
    struct result *result = fixture_apply_at(f, c, before + 10);
    enum err error = result->error;
    CU_ASSERT_EQUAL(kv_revision(f->kv), error == OK ? before + 10 : before);
    CU_ASSERT_EQUAL(result->map_version, 1);
    result_free(&result);
    return error;
}

static enum err read_error(struct fixture *f, const struct query *q)
{
    struct result *result = fixture_query(f, q);
    enum err error = result->error;
    CU_ASSERT_EQUAL(result->map_version, 1);
    result_free(&result);
    return error;
}

/* ---- keys ------------------------------------------------------------------------------------------- */

static enum err put_error(struct fixture *f, const char *key)
{
    const struct command c = fixture_put_command(key, "v");
    return at_next(f, &c);
}

static void a_group_refuses_the_keys_of_others(void)
{
    static const struct {
        const char *key, *end;
        enum err expected;
    } ranges[] = {
        {"a", "c", OK},        {"a", "g", OK}, {"a", "g0", ERR_MOVED},  {"f", "", OK},        {"g", "", ERR_MOVED},
        {"h", "i", ERR_MOVED}, {"c", "a", OK}, {"", "", ERR_KEY_EMPTY}, {"z", "", ERR_MOVED}, {"a", "z", ERR_MOVED},
    };
    struct fixture f;
    start_with_map(&f, 0);
    for (int restarts = 0; restarts < 2; restarts++) {
        CU_ASSERT_EQUAL(put_error(&f, "a"), OK);
        CU_ASSERT_EQUAL(put_error(&f, "fzz"), OK);
        CU_ASSERT_EQUAL(put_error(&f, "g"), ERR_MOVED);
        CU_ASSERT_EQUAL(put_error(&f, "x"), ERR_MOVED);
        CU_ASSERT_EQUAL(put_error(&f, ""), ERR_KEY_EMPTY);
        for (size_t i = 0; i < ARRAY_COUNT(ranges); i++) {
            const struct query q = fixture_range(ranges[i].key, ranges[i].end);
            CU_ASSERT_EQUAL(read_error(&f, &q), ranges[i].expected);
        }
        const struct query all = fixture_everything();
        CU_ASSERT_EQUAL(read_error(&f, &all), ERR_MOVED);
        restart(&f);
    }
    const struct command crosses = fixture_delete_command("a", "h");
    const struct command own = {.op = COMMAND_DELETE_RANGE, .key = view_of_text("a"), .range_end = view_of_text("g")};
    CU_ASSERT_EQUAL(at_next(&f, &crosses), ERR_MOVED);
    CU_ASSERT_EQUAL(at_next(&f, &own), OK);
    fixture_end(&f);
}

static enum err txn_error(struct fixture *f, const struct txn_body *body, bool reads)
{
    struct buffer bytes = {0};
    txn_body_encode(body, &bytes);
    const struct command c = {.op = COMMAND_TXN, .body = view_of(bytes.data, bytes.size)};
    const struct query q = {.kind = QUERY_TXN, .body = c.body};
    int64_t before = kv_revision(f->kv);
    struct result *result = reads ? fixture_query(f, &q) : fixture_apply_at(f, &c, before + 10);
    enum err error = result->error;
    CU_ASSERT_TRUE(error == OK || kv_revision(f->kv) == before);
    result_free(&result);
    buffer_free(&bytes);
    return error;
}

/* One key anywhere in a transaction is enough, also in a branch that does not run. */
static void a_transaction_needs_all_its_keys_here(void)
{
    struct fixture f;
    start_with_map(&f, 0);
    struct txn_compare compare = {.key = view_of_text("a"), .target = TXN_VERSION};
    struct txn_op inner = {.kind = TXN_RANGE, .range = {.key = view_of_text("b")}};
    struct txn_body nested = {.compares = &compare, .compare_count = 1, .failure = &inner, .failure_count = 1};
    struct txn_op ops[] = {{.kind = TXN_TXN, .txn = &nested}, {.kind = TXN_PUT, .key = view_of_text("c")}};
    struct txn_body body = {.success = ops, .success_count = 2};
    struct txn_body read = {.success = ops, .success_count = 1};
    CU_ASSERT_EQUAL(txn_error(&f, &body, false), OK);
    CU_ASSERT_EQUAL(txn_error(&f, &read, true), OK);
    compare.key = view_of_text("k");
    CU_ASSERT_EQUAL(txn_error(&f, &body, false), ERR_MOVED);
    CU_ASSERT_EQUAL(txn_error(&f, &read, true), ERR_MOVED);
    compare.key = view_of_text("a");
    inner.range.range_end = view_of_text("k");
    CU_ASSERT_EQUAL(txn_error(&f, &body, false), ERR_MOVED);
    CU_ASSERT_EQUAL(txn_error(&f, &read, true), ERR_MOVED);
    inner.range.range_end = view_of_text("g");
    ops[1].key = view_of_text("k");
    CU_ASSERT_EQUAL(txn_error(&f, &body, false), ERR_MOVED);
    ops[1].key = view_of_text("");
    CU_ASSERT_EQUAL(txn_error(&f, &body, false), ERR_KEY_EMPTY);
    fixture_end(&f);
}

/* Group 0 keeps the map also if it has no partition. */
static void a_group_without_a_partition_serves_no_keys(void)
{
    struct fixture f;
    start_with_map(&f, 1);
    for (int restarts = 0; restarts < 2; restarts++) {
        CU_ASSERT_EQUAL(put_error(&f, "a"), ERR_MOVED);
        CU_ASSERT_EQUAL(put_error(&f, "x"), ERR_MOVED);
        restart(&f);
    }
    fixture_end(&f);
}

/* The map names the keys of a new group. Its founders write them with its first state. */
static void a_new_group_serves_its_partition(void)
{
    struct fixture f;
    struct partition_map map = map_of_three();
    struct kv_batch *first = mem_zalloc(sizeof(*first));
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    fixture_flush(&f);
    first->applied_index = kv_applied_index(f.kv);
    first->applied_term = kv_applied_term(f.kv);
    first->revision = 1;
    kv_batch_add_partition(first, &map.items[1]);
    CU_ASSERT_EQUAL_FATAL(kv_writer_write(f.writer, first), OK);
    kv_batch_free(&first);
    restart(&f);
    CU_ASSERT_EQUAL(put_error(&f, "f"), ERR_MOVED);
    CU_ASSERT_EQUAL(put_error(&f, "g"), OK);
    CU_ASSERT_EQUAL(put_error(&f, "o"), OK);
    CU_ASSERT_EQUAL(put_error(&f, "p"), ERR_MOVED);
    partition_map_free(&map);
    fixture_end(&f);
}

/* ---- revisions -------------------------------------------------------------------------------------- */

/* The entry was proposed before there was a map. Its revision would be the next one of this group, which the sequencer
 * may have given to another group. */
static void a_change_needs_a_revision_once_there_is_a_map(void)
{
    struct fixture f;
    struct buffer body = {0};
    const struct txn_body empty = {.compare_count = 0};
    start_with_map(&f, 0);
    txn_body_encode(&empty, &body);
    const struct command grant = {.op = COMMAND_LEASE_GRANT, .lease_id = 7, .ttl_s = 5};
    const struct command refused[] = {
        fixture_put_command("a", "v"),
        fixture_delete_command("a", "b"),
        {.op = COMMAND_TXN, .body = view_of(body.data, body.size)},
        {.op = COMMAND_COMPACT, .revision = 1},
        {.op = COMMAND_LEASE_REVOKE, .lease_id = 7},
        {.op = COMMAND_LEASE_EXPIRE, .lease_id = 7, .cluster_time_us = 5000000, .deadline_us = 5000000},
    };
    CU_ASSERT_EQUAL(fixture_error(&f, &grant), ERR_MOVED); /* its answer needs the present revision */
    struct result *granted = fixture_apply_at(&f, &grant, 2);
    result_free(&granted);
    for (size_t i = 0; i < ARRAY_COUNT(refused); i++) {
        CU_ASSERT_EQUAL(fixture_error(&f, &refused[i]), ERR_MOVED);
    }
    CU_ASSERT_EQUAL(kv_revision(f.kv), 1);
    CU_ASSERT_EQUAL(kv_compact_revision(f.kv), 0);
    CU_ASSERT_EQUAL(kv_lease_count(f.kv), 1);
    buffer_free(&body);
    fixture_end(&f);
}

/* Every group gets the same compaction, with a revision of its own. Then all answer in the same way, also a group that
 * has not changed for long. */
static void a_compaction_counts_in_all_groups(void)
{
    static const int64_t newest[] = {5, 20};
    for (size_t i = 0; i < ARRAY_COUNT(newest); i++) {
        struct fixture f;
        start_with_map(&f, 0);
        const struct command put = fixture_put_command("a", "v");
        const struct command compact = {.op = COMMAND_COMPACT, .revision = 12};
        struct query q = fixture_range("a", "c");
        struct result *result = fixture_apply_at(&f, &put, newest[i]);
        result_free(&result);
        result = fixture_apply_at(&f, &compact, 30);
        CU_ASSERT_EQUAL(result->error, OK);
        result_free(&result);
        q.revision = 11;
        result = fixture_query(&f, &q);
        CU_ASSERT_EQUAL(result->error, ERR_COMPACTED);
        CU_ASSERT_EQUAL(result->compact_revision, 12);
        result_free(&result);
        q.revision = 12;
        CU_ASSERT_EQUAL(read_error(&f, &q), OK);
        fixture_end(&f);
    }
}

/* ---- the disk --------------------------------------------------------------------------------------- */

static void rows_that_make_no_sense_are_corruption(void)
{
    static const char *const rows[][2] = {{"ranges", "x"}, {"ranges", "0"}, {"range/a", "b"}};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct fixture f;
        struct kv_batch *batch = mem_zalloc(sizeof(*batch));
        fixture_start(&f);
        fixture_agree_on_partitions(&f);
        fixture_flush(&f);
        batch->revision = 1;
        batch->applied_index = kv_applied_index(f.kv);
        batch->applied_term = kv_applied_term(f.kv);
        kv_batch_add_system(batch, view_of_text(rows[i][0]), view_of_text(rows[i][1]), false);
        CU_ASSERT_EQUAL_FATAL(kv_writer_write(f.writer, batch), OK);
        kv_batch_free(&batch);
        restart(&f);
        CU_ASSERT_EQUAL(fixture_entry(&f, ENTRY_NOOP, view_of(NULL, 0), NULL), ERR_CORRUPT);
        fixture_end(&f);
    }
}

SUITE("kv: the keys of a group", TEST(a_group_refuses_the_keys_of_others), TEST(a_transaction_needs_all_its_keys_here),
      TEST(a_group_without_a_partition_serves_no_keys), TEST(a_new_group_serves_its_partition),
      TEST(a_change_needs_a_revision_once_there_is_a_map), TEST(a_compaction_counts_in_all_groups),
      TEST(rows_that_make_no_sense_are_corruption))
