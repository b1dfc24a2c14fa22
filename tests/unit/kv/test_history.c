/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Jump pointers (docs/decisions/0030). The width is the skew-binary one. The chain that puts build has exactly these
 * jumps, no matter which rows were in memory. An old revision of a key with many versions is found in O(log n) row
 * reads.
 */
#include "fixture.h"
#include "kv/history.h"

/* By definition, a canonical skew-binary number has the digits 0 and 1, but its lowest digit that is not zero may be 2.
 * To add 1: if that digit is 2 at 2^k - 1, it becomes 0 and carries into the next one; otherwise the digit of 1
 * increases. The width is the weight of the lowest digit that is not zero. */
static void width_is_skew_binary(void)
{
    enum { PLACES = 40, DEPTHS = 200000 };
    unsigned digits[PLACES] = {0};
    for (uint64_t depth = 1; depth <= DEPTHS; depth++) {
        size_t lowest = 0;
        while (lowest < PLACES && digits[lowest] == 0) {
            lowest++;
        }
        if (lowest < PLACES && digits[lowest] == 2) {
            digits[lowest] = 0;
            digits[lowest + 1]++;
        } else {
            digits[0]++;
        }
        lowest = 0;
        while (digits[lowest] == 0) {
            lowest++;
        }
        CU_ASSERT_EQUAL_FATAL(history_jump_width(depth), (UINT64_C(1) << (lowest + 1)) - 1);
    }
    CU_ASSERT_EQUAL(history_jump_width((UINT64_C(1) << 61) - 1), (UINT64_C(1) << 61) - 1);
}

/* Puts one key VERSIONS times and deletes it sometimes. Flushes and restarts happen between, so that the jumps come
 * from memory, from rows of both batches and from disk. Then every row is checked. */
static void chain_has_the_jumps_of_its_depths(void)
{
    enum { VERSIONS = 2000 };
    static uint64_t changes[VERSIONS + 1]; /* change id at each depth; 0 at depth 0 */
    struct fixture f;
    uint64_t seed = 5;
    fixture_start(&f);
    f.limits.cache_bytes_max = 0;
    fixture_close(&f);
    fixture_open(&f);
    for (uint64_t depth = 1; depth <= VERSIONS; depth++) {
        if (depth > 1 && random_below(&seed, 10) == 0 && fixture_delete(&f, "k", "") == 1) {
            changes[depth] = change_id(kv_revision(f.kv), 0);
        } else {
            fixture_put(&f, "k", "v");
            changes[depth] = change_id(kv_revision(f.kv), 0);
        }
        switch (random_below(&seed, 12)) {
        case 0:
            fixture_seal(&f);
            break;
        case 1:
            fixture_write(&f);
            break;
        case 2:
            fixture_tell(&f);
            break;
        case 3:
            fixture_put(&f, "other", "v");
            break;
        case 4: /* memory is empty: the next put reads everything from disk */
            fixture_flush(&f);
            CU_ASSERT_PTR_NULL(overlay_find(&f.kv->overlay, view_of_text("k")));
            break;
        default:
            break;
        }
    }
    for (int round = 0; round < 2; round++) {
        struct newest newest = {0};
        CU_ASSERT_EQUAL(newest_of(f.kv, view_of_text("k"), &newest), OK);
        CU_ASSERT_EQUAL(newest.current.depth, VERSIONS);
        for (uint64_t depth = 1; depth <= VERSIONS; depth++) {
            struct kv_history row = {0};
            CU_ASSERT_EQUAL_FATAL(history_row(f.kv, view_of_text("k"), changes[depth], &row), OK);
            CU_ASSERT_EQUAL(row.previous_change, changes[depth - 1]);
            CU_ASSERT_EQUAL(row.jump_change, changes[depth - history_jump_width(depth)]);
        }
        fixture_flush(&f); /* and again from disk */
    }
    fixture_end(&f);
}

/* With 100,000 versions on disk, any of them is found in at most 4 log2(n) row reads. Following only previous_change
 * would take 50,000 on average. */
static void old_revision_is_found_in_logarithmic_time(void)
{
    enum { VERSIONS = 100000, LOG2 = 17, READS_MAX = 4 * LOG2 };
    struct fixture f;
    char text[64];
    uint64_t seed = 11;
    fixture_start(&f);
    for (int i = 0; i < VERSIONS; i++) {
        (void)snprintf(text, sizeof(text), "v%d", i);
        fixture_put(&f, "hot", text);
        if (i == VERSIONS / 2) {
            fixture_flush(&f);
        }
    }
    fixture_flush(&f);
    fixture_close(&f);
    fixture_open(&f);
    uint64_t most = 0;
    for (int i = 0; i < 3000; i++) {
        int64_t revision = (int64_t)random_below(&seed, VERSIONS) + 2;
        if (i < 20) { /* include both ends */
            revision = i % 2 == 0 ? 2 + i : VERSIONS + 1 - i;
        }
        history_forget_steps(f.kv);
        uint64_t before = f.kv->history_disk_reads;
        char got[64];
        char expected[64];
        (void)snprintf(expected, sizeof(expected), "v%d", (int)(revision - 2));
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "hot", revision, got), expected);
        uint64_t reads = f.kv->history_disk_reads - before;
        most = reads > most ? reads : most;
    }
    CU_ASSERT(most <= READS_MAX);
    CU_ASSERT(most > LOG2 / 2); /* the counter works */
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "hot", 2, text), "v0");
    uint64_t walked = f.kv->history_disk_reads;
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "hot", 2, text), "v0");
    CU_ASSERT(f.kv->history_disk_reads - walked <= 5); /* the value, and rows that share a place in the cache */
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "hot", 1, text), "(none)");
    fixture_end(&f);
}

/* Puts of a key that changes often seldom need a row to compute their jump, and none from disk while the key stays in
 * memory. */
static void hot_puts_read_no_rows_from_disk(void)
{
    enum { VERSIONS = 1000 };
    struct fixture f;
    fixture_start(&f);
    for (int i = 0; i < VERSIONS; i++) {
        fixture_put(&f, "hot", "v");
    }
    CU_ASSERT_EQUAL(f.kv->history_disk_reads, 0);
    fixture_flush(&f);
    for (int i = 0; i < VERSIONS; i++) {
        fixture_put(&f, "hot", "v");
    }
    CU_ASSERT(f.kv->history_disk_reads < 2 * 10); /* each of a few rows once */
    fixture_end(&f);
}

/* The jumps in memory spare most puts the read of a row, also if all older rows are on the disk. */
static void few_puts_read_a_row_for_their_jump(void)
{
    enum { VERSIONS = 256 };
    struct fixture f;
    fixture_start(&f);
    for (int i = 0; i < VERSIONS; i++) {
        fixture_put(&f, "hot", "v");
        fixture_flush(&f);
    }
    CU_ASSERT(f.kv->history_disk_reads > 0);
    CU_ASSERT(f.kv->history_disk_reads <= VERSIONS / 16);
    fixture_end(&f);
}

/* Lets revisions pass without the cost of writing other keys. */
static void pass_revisions(struct fixture *f, int64_t count)
{
    f->kv->revision += count;
}

/* In a large store most keys change seldom. Their old rows are on the disk, and the apply thread would wait for each. */
static void seldom_puts_read_no_rows(void)
{
    struct fixture f;
    fixture_start(&f);
    f.limits.cache_bytes_max = 0;
    fixture_close(&f);
    fixture_open(&f);
    for (int i = 0; i < 100; i++) {
        pass_revisions(&f, OVERLAY_FAR_REVISIONS);
        fixture_put(&f, "seldom", "v");
        fixture_flush(&f);
    }
    CU_ASSERT_EQUAL(f.kv->history_disk_reads, 0);
    fixture_end(&f);
}

/* A key changes in bursts with long pauses between. Each version is found, and each burst costs a logarithmic number of rows. */
static void versions_are_found_across_pauses(void)
{
    enum { BURSTS = 8, BURST_MAX = 2048, LOG2 = 11 };
    static int64_t revisions[BURSTS * BURST_MAX];
    struct fixture f;
    char text[64];
    char got[64];
    size_t count = 0;
    uint64_t seed = 3;
    fixture_start(&f);
    for (int burst = 0; burst < BURSTS; burst++) {
        pass_revisions(&f, OVERLAY_FAR_REVISIONS);
        for (uint64_t left = BURST_MAX - random_below(&seed, BURST_MAX / 2); left > 0; left--) {
            (void)snprintf(text, sizeof(text), "v%zu", count);
            fixture_put(&f, "k", text);
            revisions[count++] = kv_revision(f.kv);
        }
        fixture_flush(&f);
    }
    for (size_t i = 0; i + 1 < count; i += 7) {
        (void)snprintf(text, sizeof(text), "v%zu", i);
        history_forget_steps(f.kv);
        uint64_t before = f.kv->history_disk_reads;
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k", revisions[i + 1] - 1, got), text);
        CU_ASSERT(f.kv->history_disk_reads - before <= (uint64_t)BURSTS * 2 * LOG2);
    }
    fixture_end(&f);
}

/* Pointers may lead to rows that compaction removed. The chain goes on with a jump of 0, and stays right for every
 * revision that may be read. */
static void chain_goes_on_over_compacted_rows(void)
{
    struct fixture f;
    char text[64];
    fixture_start(&f);
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    batch->number = 1;
    batch->applied_index = 1;
    batch->applied_term = 1;
    batch->revision = 10;
    struct kv_history row = {.change = change_id(10, 0),
                             .key = view_of_text("k"),
                             .value = view_of_text("ten"),
                             .create_revision = 6,
                             .version = 5,
                             .previous_change = change_id(9, 0), /* removed by compaction */
                             .jump_change = change_id(9, 0)};
    kv_batch_add_history(batch, &row);
    struct kv_current current = {.key = row.key, .change = row.change, .create_revision = 6, .version = 5, .depth = 5};
    kv_batch_add_current(batch, &current);
    CU_ASSERT_EQUAL_FATAL(kv_writer_write(f.writer, batch), OK);
    kv_batch_free(&batch);
    for (int compacted = 0; compacted < 2; compacted++) {
        fixture_close(&f);
        fixture_open(&f);
        f.kv->compact_revision = compacted ? 10 : 8;
        struct command c = fixture_put_command("k", "eleven"); /* depth 6 needs the jump of the jump */
        uint8_t bytes[64];
        command_encode(&c, bytes);
        struct result *result = NULL;
        enum err error = fixture_entry(&f, ENTRY_COMMAND, view_of(bytes, command_size(&c)), &result);
        result_free(&result);
        CU_ASSERT_EQUAL(error, compacted ? OK : ERR_CORRUPT);
    }
    for (int i = 0; i < 20; i++) {
        fixture_put(&f, "k", "later");
    }
    fixture_flush(&f);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k", 10, text), "ten");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k", 11, text), "eleven");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "k", 0, text), "later");
    uint64_t hash = 0;
    CU_ASSERT_EQUAL(kv_hash(f.kv, &hash), OK);
    fixture_end(&f);
}

SUITE("kv history", TEST(width_is_skew_binary), TEST(few_puts_read_a_row_for_their_jump),
      TEST(chain_has_the_jumps_of_its_depths), TEST(old_revision_is_found_in_logarithmic_time),
      TEST(hot_puts_read_no_rows_from_disk), TEST(seldom_puts_read_no_rows), TEST(versions_are_found_across_pauses),
      TEST(chain_goes_on_over_compacted_rows))
