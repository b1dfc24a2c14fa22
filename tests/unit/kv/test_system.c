/* SPDX-License-Identifier: Apache-2.0 */
/*
 * System rows hold what a cluster with partitions remembers beside its keys. They are part of the replicated state: in
 * memory at once, in kv.db with the entry that wrote them, and in the hash of the state.
 */
#include "fixture.h"
#include "kv/state.h"
#include "partition.h"

/* ---- rows ------------------------------------------------------------------------------------------- */

static const char *row_of(struct fixture *f, const char *name, char out[64])
{
    struct view value = {0};
    bool found = kv_system_get(f->kv, view_of_text(name), &value);
    (void)snprintf(out, 64, "%.*s", found ? (int)value.size : 6, found ? (const char *)value.data : "(none)");
    return out;
}

/* All rows with the prefix, as "name=value ". */
static const char *rows_of(struct fixture *f, const char *prefix, char out[256])
{
    struct view name = {0};
    struct view value;
    size_t used = 0;
    out[0] = 0;
    while (used < 200 && kv_system_next(f->kv, view_of_text(prefix), &name, &value)) {
        used += (size_t)snprintf(out + used, 256 - used, "%.*s=%.*s ", (int)name.size, (const char *)name.data,
                                 (int)value.size, (const char *)value.data);
    }
    return out;
}

/* As part of an entry. */
static void put(struct fixture *f, const char *name, const char *value)
{
    CU_ASSERT_EQUAL(fixture_entry(f, ENTRY_NOOP, view_of(NULL, 0), NULL), OK);
    system_put(f->kv, view_of_text(name), view_of_text(value));
}

static void restart(struct fixture *f)
{
    fixture_close(f);
    fixture_open(f);
}

static void rows_are_kept_with_the_entry(void)
{
    struct fixture f;
    char text[256];
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    uint64_t before = kv_system_changes(f.kv);
    put(&f, "b/2", "two");
    put(&f, "b/1", "one");
    put(&f, "a", "first");
    put(&f, "c", "");
    put(&f, "b/2", "zwei");
    system_remove(f.kv, view_of_text("b/1"));
    system_remove(f.kv, view_of_text("none"));
    CU_ASSERT_EQUAL(kv_system_changes(f.kv), before + 6);
    for (int restarts = 0; restarts < 2; restarts++) {
        CU_ASSERT_STRING_EQUAL(row_of(&f, "b/2", text), "zwei");
        CU_ASSERT_STRING_EQUAL(row_of(&f, "b/1", text), "(none)");
        CU_ASSERT_STRING_EQUAL(rows_of(&f, "b/", text), "b/2=zwei ");
        CU_ASSERT_STRING_EQUAL(rows_of(&f, "", text), "a=first b/2=zwei c= ");
        fixture_flush(&f);
        restart(&f);
    }
    put(&f, "b/1", "again");
    CU_ASSERT_STRING_EQUAL(rows_of(&f, "b/", text), "b/1=again b/2=zwei ");
    fixture_end(&f);
}

/* Rows come and go with leases and two-phase commits, each under a name of its own. */
static void names_of_removed_rows_are_forgotten(void)
{
    struct fixture f;
    char name[16];
    char text[256];
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    put(&f, "kept", "yes");
    for (int i = 0; i < 5000; i++) {
        (void)snprintf(name, sizeof(name), "row/%d", i);
        put(&f, name, "value");
        system_remove(f.kv, view_of_text(name));
    }
    CU_ASSERT_TRUE(f.kv->system.index.count < 200);
    CU_ASSERT_STRING_EQUAL(rows_of(&f, "", text), "kept=yes ");
    fixture_end(&f);
}

static void the_hash_covers_system_rows(void)
{
    struct fixture f;
    uint64_t hashes[3] = {0};
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    CU_ASSERT_EQUAL(kv_hash(f.kv, &hashes[0]), OK);
    put(&f, "a", "1");
    CU_ASSERT_EQUAL(kv_hash(f.kv, &hashes[1]), OK);
    put(&f, "a", "2");
    CU_ASSERT_EQUAL(kv_hash(f.kv, &hashes[2]), OK);
    CU_ASSERT_NOT_EQUAL(hashes[0], hashes[1]);
    CU_ASSERT_NOT_EQUAL(hashes[1], hashes[2]);
    fixture_end(&f);
}

static void numbers_are_decimal_text(void)
{
    static const uint64_t numbers[] = {0, 7, 10, 1234567890123, UINT64_MAX};
    static const char *const wrong[] = {"", "-1", "1 ", "x", "18446744073709551616", "000000000000000000001"};
    uint64_t back = 0;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        struct buffer text = {0};
        char expected[32];
        system_number_text(&text, numbers[i]);
        (void)snprintf(expected, sizeof(expected), "%" PRIu64, numbers[i]);
        CU_ASSERT(fixture_view_is(view_of(text.data, text.size), expected));
        CU_ASSERT_TRUE(system_number(view_of(text.data, text.size), &back));
        CU_ASSERT_EQUAL(back, numbers[i]);
        buffer_free(&text);
    }
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        CU_ASSERT_FALSE(system_number(view_of_text(wrong[i]), &back));
    }
}

/* ---- what group 0 remembers -------------------------------------------------------------------------- */

/* A map of two partitions that meet at "m". Groups 2 to 299 have ended. */
static struct buffer map_of(uint64_t version)
{
    struct partition_map map = {.version = version, .next_group = 300};
    struct partition first = {.name = "first", .to = bytes_copy(view_of_text("m"))};
    struct partition second = {.name = "second", .from = bytes_copy(view_of_text("m")), .group = 1};
    struct buffer bytes = {0};
    partition_map_add(&map, &first);
    partition_map_add(&map, &second);
    partition_map_encode(&map, &bytes);
    partition_map_free(&map);
    bytes_free(&first.to);
    bytes_free(&second.from);
    return bytes;
}

static enum err replace_map(struct fixture *f, int64_t replaced, uint64_t version)
{
    struct buffer map = map_of(version);
    const struct command c = {.op = COMMAND_MAP, .version = replaced, .map = view_of(map.data, map.size)};
    enum err error = fixture_error(f, &c);
    if (error == OK) {
        CU_ASSERT_TRUE(view_equal(kv_map(f->kv), c.map));
    }
    buffer_free(&map);
    return error;
}

/* Two proposers that saw the same map cannot both change it. */
static void a_map_replaces_the_version_that_it_names(void)
{
    struct fixture f;
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    CU_ASSERT_EQUAL(kv_map(f.kv).size, 0);
    CU_ASSERT_EQUAL(replace_map(&f, 1, 2), ERR_NOT_FOUND);
    CU_ASSERT_EQUAL(replace_map(&f, 0, 2), ERR_INVALID);
    CU_ASSERT_EQUAL(kv_map(f.kv).size, 0);
    CU_ASSERT_EQUAL(replace_map(&f, 0, 1), OK);
    CU_ASSERT_EQUAL(replace_map(&f, 0, 1), ERR_NOT_FOUND);
    fixture_flush(&f);
    restart(&f);
    CU_ASSERT_EQUAL(replace_map(&f, 0, 1), ERR_NOT_FOUND);
    CU_ASSERT_EQUAL(replace_map(&f, 1, 2), OK);
    const struct command c = {.op = COMMAND_MAP, .version = 2, .map = view_of_text("no map")};
    CU_ASSERT_NOT_EQUAL(fixture_error(&f, &c), OK);
    CU_ASSERT_NOT_EQUAL(kv_map(f.kv).size, c.map.size);
    fixture_end(&f);
}

/* A map that gives keys to new, empty groups would lose those that the store has already. */
static void the_first_map_of_a_written_store_moves_no_keys(void)
{
    struct fixture f;
    struct partition_map one = {.version = 1, .next_group = 1};
    const struct partition all = {.name = "a"};
    struct buffer bytes = {0};
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    fixture_put(&f, "a", "1");
    CU_ASSERT_EQUAL(replace_map(&f, 0, 1), ERR_INVALID);
    CU_ASSERT_EQUAL(kv_map(f.kv).size, 0);
    partition_map_add(&one, &all);
    partition_map_encode(&one, &bytes);
    const struct command c = {.op = COMMAND_MAP, .map = view_of(bytes.data, bytes.size)};
    CU_ASSERT_EQUAL(fixture_error(&f, &c), OK);
    CU_ASSERT_EQUAL(kv_map_version(f.kv), 1);
    buffer_free(&bytes);
    partition_map_free(&one);
    fixture_end(&f);
}

static void lead(struct fixture *f, int64_t group, uint64_t term, enum err expected)
{
    const struct command c = {.op = COMMAND_LEADER, .group = group, .term = term};
    CU_ASSERT_EQUAL(fixture_error(f, &c), expected);
}

static void bound(struct fixture *f, int64_t revision, int64_t expected)
{
    const struct command c = {.op = COMMAND_BOUND, .revision = revision};
    CU_ASSERT_EQUAL(fixture_error(f, &c), revision < 0 ? ERR_INVALID : OK);
    CU_ASSERT_EQUAL(kv_bound(f->kv), expected);
}

/* An entry that was proposed long ago must not bring back revisions or leaders that are over. */
static void bound_and_terms_only_rise(void)
{
    struct fixture f;
    char text[256];
    size_t count = 0;
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    CU_ASSERT_EQUAL(kv_bound(f.kv), 0);
    bound(&f, 1000, 1000);
    bound(&f, 500, 1000);
    bound(&f, -1, 1000);
    bound(&f, 2000, 2000);
    lead(&f, 12, 4, OK);
    lead(&f, 2, 7, OK);
    lead(&f, 12, 3, OK);
    lead(&f, 0, 1, OK);
    lead(&f, 2, 8, OK);
    lead(&f, -1, 8, ERR_INVALID);
    lead(&f, INT64_C(1) << 32, 8, ERR_INVALID);
    lead(&f, 1, 0, ERR_INVALID);
    for (int restarts = 0; restarts < 2; restarts++) {
        const struct kv_leader *leaders = kv_leaders(f.kv, &count);
        CU_ASSERT_EQUAL(kv_bound(f.kv), 2000);
        CU_ASSERT_EQUAL_FATAL(count, 3);
        CU_ASSERT_TRUE(leaders[0].group == 0 && leaders[0].term == 1);
        CU_ASSERT_TRUE(leaders[1].group == 2 && leaders[1].term == 8);
        CU_ASSERT_TRUE(leaders[2].group == 12 && leaders[2].term == 4);
        CU_ASSERT_STRING_EQUAL(rows_of(&f, "", text), "bound=2000 leader/0=1 leader/12=4 leader/2=8 ");
        CU_ASSERT_EQUAL(kv_revision(f.kv), 1); /* no change of a key */
        fixture_flush(&f);
        restart(&f);
    }
    fixture_end(&f);
}

/* A row that this version cannot have written stops the node, instead of a wrong bound. */
static void rows_that_make_no_sense_are_corruption(void)
{
    static const char *const rows[][2] = {
        {"bound", "x"}, {"map", "x"}, {"leader/x", "1"}, {"leader/1", "x"}, {"leader/4294967296", "1"}};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct fixture f;
        fixture_start(&f);
        fixture_agree_on_partitions(&f);
        put(&f, rows[i][0], rows[i][1]);
        fixture_flush(&f);
        restart(&f);
        CU_ASSERT_EQUAL(fixture_entry(&f, ENTRY_NOOP, view_of(NULL, 0), NULL), ERR_CORRUPT);
        fixture_end(&f);
    }
}

static void a_group_that_has_ended_is_forgotten_for_good(void)
{
    struct fixture f;
    size_t count = 0;
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    for (int group = 1; group < 300; group++) {
        lead(&f, group, 5, OK);
    }
    fixture_flush(&f);
    CU_ASSERT_EQUAL(replace_map(&f, 0, 1), OK);
    lead(&f, 2, 6, OK); /* it still refuses requests that come by the old map */
    CU_ASSERT_EQUAL(kv_leaders(f.kv, &count)[1].term, 6);
    CU_ASSERT_EQUAL(replace_map(&f, 1, 2), OK);
    lead(&f, 2, 4, OK); /* a deposed leader */
    for (int i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL(kv_leaders(f.kv, &count)[0].group, 1);
        CU_ASSERT_EQUAL(count, 1);
        fixture_flush(&f);
        restart(&f);
    }
    fixture_end(&f);
}

SUITE("kv: system rows", TEST(a_group_that_has_ended_is_forgotten_for_good), TEST(rows_are_kept_with_the_entry),
      TEST(names_of_removed_rows_are_forgotten), TEST(the_hash_covers_system_rows), TEST(numbers_are_decimal_text),
      TEST(a_map_replaces_the_version_that_it_names), TEST(the_first_map_of_a_written_store_moves_no_keys),
      TEST(bound_and_terms_only_rise), TEST(rows_that_make_no_sense_are_corruption))
