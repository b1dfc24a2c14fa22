/* SPDX-License-Identifier: Apache-2.0 */
/* A paced scan finishes under any load. */
#include "../../kv/fixture.h"
#include "../witness.h"
#include "node/snapshot/table_scan.h"

#define SECOND_US        UINT64_C(1000000)
#define BYTES_PER_SECOND 200 /* less than one row, and so slow that the machine's speed does not matter */
#define KEYS_PER_SECOND  2
#define KEYS_MAX         100000

static void a_scan_overtakes_appended_keys(void)
{
    struct fixture f;
    struct witness raft;
    char key[256];
    fixture_start(&f);
    witness_start(&raft, "raft");
    const struct node_actors links = {.raft = raft.actor};
    struct table_scan scan = {.links = &links, .slot.data_dir = f.directory, .bytes_per_second = BYTES_PER_SECOND};
    uint64_t keys = 0;
    uint64_t now_us = 0;
    do {
        for (; keys <= now_us * KEYS_PER_SECOND / SECOND_US; keys++) {
            (void)snprintf(key, sizeof(key), "queue/%0100" PRIu64, keys);
            fixture_put(&f, key, "");
        }
        fixture_flush(&f);
        now_us = table_scan_work(&scan, 0, now_us);
    } while (scan.stage != SCAN_IDLE && keys < KEYS_MAX);
    CU_ASSERT_EQUAL_FATAL(scan.stage, SCAN_IDLE);
    for (bool is_over = false; !is_over;) {
        struct raft_scanned *m = (struct raft_scanned *)witness_take(&raft);
        CU_ASSERT_EQUAL(m->error, OK);
        is_over = m->permille == 1000;
        MSG_FREE(m);
    }
    CU_ASSERT_EQUAL(witness_end(&raft), 0);
    fixture_end(&f);
}

static void put_large(struct fixture *f, int from, int to)
{
    static char value[100000];
    char key[16];
    memset(value, 'v', sizeof(value) - 1);
    for (int i = from; i < to; i++) {
        (void)snprintf(key, sizeof(key), "key-%d", i);
        fixture_put(f, key, value);
    }
    CU_ASSERT_EQUAL(fixture_error(f, &(struct command){.op = COMMAND_COMPACT, .revision = kv_revision(f->kv)}), OK);
    fixture_flush(f);
    while (kv_writer_compacting(f->writer)) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(f->writer), OK);
    }
}

/* Plays the flush actor. */
static void freeze(struct fixture *f, struct witness *flush, struct table_scan *scan)
{
    struct snapshot_frozen *m = (struct snapshot_frozen *)witness_take(flush);
    CU_ASSERT_EQUAL_FATAL(m->base.kind, FLUSH_FREEZE);
    m->error = kv_writer_freeze(f->writer, f->directory, m->frozen.slot, &m->frozen);
    table_scan_on_frozen(scan, m, 0);
    MSG_FREE(m);
}

static void thaw(struct fixture *f, struct witness *flush)
{
    struct snapshot_frozen *m = (struct snapshot_frozen *)witness_take(flush);
    CU_ASSERT_EQUAL_FATAL(m->base.kind, FLUSH_THAW);
    kv_writer_thaw(f->writer, m->frozen.slot);
    MSG_FREE(m);
}

/* At its pace, the scan would take a day. The first image is dropped while it is being frozen. */
static void a_scan_of_an_image_hurries_while_pages_are_saved(void)
{
    struct fixture f;
    struct witness raft, flush;
    fixture_start(&f);
    fixture_agree_on(&f, FEATURE_LEVEL_NEWEST);
    put_large(&f, 0, 200);
    witness_start(&raft, "raft");
    witness_start(&flush, "flush");
    const struct node_actors links = {.raft = raft.actor, .flush = flush.actor};
    struct table_scan scan = {.links = &links,
                              .slot = {.links = &links, .data_dir = f.directory, .number = KV_SCRUB_SLOT},
                              .bytes_per_second = BYTES_PER_SECOND,
                              .told_us = UINT64_MAX / 2};
    (void)table_scan_work(&scan, 0, 0);
    table_scan_drop(&scan);
    freeze(&f, &flush, &scan);
    thaw(&f, &flush);
    uint64_t now_us = 0;
    while (scan.stage == SCAN_IDLE) {
        now_us = table_scan_work(&scan, 0, now_us);
    }
    freeze(&f, &flush, &scan);
    now_us = table_scan_work(&scan, 0, now_us);
    CU_ASSERT(now_us > 1000 * SECOND_US);

    put_large(&f, 0, 100);
    put_large(&f, 100, 200);
    uint64_t written_us = now_us;
    while (scan.stage == SCAN_OF_IMAGE) {
        now_us = table_scan_work(&scan, 0, now_us);
    }
    CU_ASSERT(scan.stage == SCAN_IDLE && now_us - written_us < 1000 * SECOND_US);
    thaw(&f, &flush);
    struct raft_scanned *m = (struct raft_scanned *)witness_take(&raft);
    CU_ASSERT(m->error == OK && m->permille == 1000);
    MSG_FREE(m);
    table_scan_free(&scan);
    CU_ASSERT_EQUAL(witness_end(&raft) + witness_end(&flush), 0);
    fixture_end(&f);
}

SUITE("table scan", TEST(a_scan_overtakes_appended_keys), TEST(a_scan_of_an_image_hurries_while_pages_are_saved))
