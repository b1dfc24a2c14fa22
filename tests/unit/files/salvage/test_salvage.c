/* SPDX-License-Identifier: Apache-2.0 */
/* test_salvage.c: which table has the keys when the replicas of a node have stopped in the middle of a split at "m". */
#include "../../store/store_test.h"
#include "fault_vfs.h"
#include "store/sqlite/wal_scan.h"

#include "feature.h"
#include "kv_table.h"
#include "salvage.h"

#include <string.h>

struct state {
    const char *version;   /* of the map with which its keys have changed */
    const char *row, *end; /* the keys; NULL: none */
    uint64_t cluster_id;
};

static const struct state has_all = {"1", "range/", "", 5}, has_given = {"3", "range/", "m", 5};
static const struct state expects = {"1", NULL, NULL, 5}, has_adopted = {"3", "range/m", "", 5};

static void write_table(const char *folder, uint32_t group, const struct state *state, struct view map)
{
    struct problem problem = {""};
    struct kv_writer *writer = NULL;
    struct kv_meta meta;
    CU_ASSERT_EQUAL_FATAL(kv_writer_open(folder, group, 0, &writer, &meta, &problem), OK);
    const struct configuration members = {
        .cluster_id = state->cluster_id,
        .feature_level = FEATURE_LEVEL_PARTITIONS,
        .count = 1,
        .members = {{.id = 1, .name = "n1", .voter_incoming = true, .voter_outgoing = true}}};
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    batch->applied_index = batch->applied_term = 1;
    batch->revision = 1;
    batch->members = mem_dup(&members, sizeof(members));
    kv_batch_add_system(batch, view_of_text("ranges"), view_of_text(state->version), false);
    if (state->row != NULL) {
        kv_batch_add_system(batch, view_of_text(state->row), view_of_text(state->end), false);
    }
    if (group == 0) {
        kv_batch_add_system(batch, view_of_text("map"), map, false);
    }
    CU_ASSERT_EQUAL(kv_writer_write(writer, batch), OK);
    kv_batch_free(&batch);
    kv_writer_close(&writer);
}

/* expected: the group of each range, or '-' if it is missing. */
static void expect(enum transfer_phase phase, const struct state *source, const struct state *target, enum err error,
                   const char *expected)
{
    char folder[TEST_PATH_MAX];
    struct problem problem = {""};
    struct partition_map map = {0};
    struct buffer encoded = {0};
    struct salvage s;
    partition_map_begin(&map, "main");
    if (phase != TRANSFER_NONE) {
        const struct partition fresh = {.founder_count = 1, .founders = {1}};
        CU_ASSERT_EQUAL_FATAL(partition_map_split(&map, view_of_text("m"), false, &fresh, problem.text), OK);
    }
    while (map.transfer.phase != phase) {
        partition_map_advance(&map);
    }
    partition_map_encode(&map, &encoded);
    test_folder_make(folder);
    write_table(folder, 0, source, view_of(encoded.data, encoded.size));
    write_table(folder, 1, target, (struct view){0});
    CU_ASSERT_EQUAL(salvage_look(folder, &s, &problem), error);
    CU_ASSERT_EQUAL_FATAL(s.count, strlen(expected));
    for (size_t i = 0; i < s.count; i++) {
        CU_ASSERT_EQUAL(s.ranges[i].missing ? '-' : '0' + (int)s.ranges[i].group, expected[i]);
        CU_ASSERT_TRUE(view_equal(bytes_view(&s.ranges[i].to), view_of_text(i + 1 < s.count ? "m" : "")));
    }
    salvage_free(&s);
    buffer_free(&encoded);
    partition_map_free(&map);
    test_folder_remove(folder);
}

static void the_source_has_the_keys_until_the_target_adopts_them(void)
{
    expect(TRANSFER_COPYING, &has_all, &expects, OK, "0");
    expect(TRANSFER_SWITCHING, &has_given, &expects, OK, "00");
    expect(TRANSFER_SWITCHING, &has_given, &has_adopted, OK, "01");
}

static void a_target_may_be_ahead_of_source_and_map(void)
{
    expect(TRANSFER_NONE, &has_all, &has_adopted, OK, "01");
}

static void a_source_that_may_have_removed_rows_is_not_used(void)
{
    expect(TRANSFER_CLEANING, &has_given, &expects, OK, "0-");
}

static void a_table_of_another_cluster_is_refused(void)
{
    expect(TRANSFER_CLEANING, &has_given, &(struct state){"3", "range/m", "", 6}, ERR_CLUSTER_MISMATCH, "");
}

SUITE("files: salvage", TEST(the_source_has_the_keys_until_the_target_adopts_them),
      TEST(a_target_may_be_ahead_of_source_and_map), TEST(a_source_that_may_have_removed_rows_is_not_used),
      TEST(a_table_of_another_cluster_is_refused))
