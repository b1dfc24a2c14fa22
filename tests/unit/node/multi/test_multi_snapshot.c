/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_multi_snapshot.c: the snapshot of a partitioned store has the rows of one store with all keys, although clients
 * write and each group is compacted at its own revision. (src/node/multi/multi_export.c, src/store/kv/image/kv_merged.c)
 */
#include "multi_harness.h"

#include "feature.h"
#include "restore.h"

#include <sqlite3.h>

#define STEPS_MAX 200000

struct download {
    uint64_t number;
    struct buffer file;
};

static struct multi_harness *open_at_level(uint64_t seed, unsigned feature_level)
{
    struct multi_harness *h = mem_zalloc(sizeof(*h));
    harness_open(h, seed);
    struct client_state *state = MSG_NEW(struct client_state, CLIENT_STATE, NULL);
    state->feature_level = feature_level;
    ACTOR_SEND(h->multi, state);
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        struct kv_batch *first = kv_batch_create_first(7, feature_level);
        CU_ASSERT_EQUAL_FATAL(kv_writer_write(h->groups[i].writer, first), OK);
        kv_batch_free(&first);
    }
    return h;
}

/* The reference is never compacted. */
static void change_something(struct multi_harness *h)
{
    char name[2];
    size_t key = (size_t)random_below(&h->seed, MULTI_KEYS);
    const struct command gone = {.op = COMMAND_DELETE_RANGE, .key = harness_key(key, name)};
    const struct command compact = {.op = COMMAND_COMPACT, .revision = h->revision - 20};
    uint64_t choice = random_below(&h->seed, 30);
    if (choice == 0 && compact.revision > 0) {
        h->compact_revision = compact.revision;
        harness_append(h, &h->groups[harness_group_of(key)], &compact, harness_revision(h));
    } else if (choice < 10) {
        harness_write(h, harness_group_of(key), &gone);
    } else {
        harness_put(h, key, view_of(&"abcdef"[random_below(&h->seed, 5)], 1));
    }
}

static struct download ask(struct multi_harness *h)
{
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    const struct download d = {.number = REQUEST_ID(0, ++h->request)};
    m->number = d.number;
    m->snapshot = true;
    ACTOR_SEND(h->multi, m);
    return d;
}

static void step(struct multi_harness *h)
{
    struct harness_group *g = &h->groups[random_below(&h->seed, MULTI_GROUPS)];
    if (random_below(&h->seed, 20) == 0) {
        change_something(h);
    }
    h->now_us += 1000;
    harness_step(h);
    harness_round(g->actors.snapshot, h->now_us);
    harness_write_out(g);
}

static void await(struct multi_harness *h, struct download *all, size_t count)
{
    for (size_t i = 0, left = count; left > 0; i++) {
        CU_ASSERT_FATAL(i < STEPS_MAX);
        step(h);
        struct client_snapshot *chunk = (struct client_snapshot *)harness_find(h->client, CLIENT_SNAPSHOT);
        if (chunk == NULL) {
            continue;
        }
        struct download *d = &all[chunk->number - all[0].number];
        CU_ASSERT_EQUAL_FATAL(chunk->error, OK);
        buffer_append(&d->file, chunk->content.data, chunk->content.size);
        left -= chunk->last;
        struct snapshot_ack *ack = MSG_NEW(struct snapshot_ack, SNAPSHOT_ACK, NULL);
        ack->number = d->number;
        ack->bytes = chunk->content.size;
        ACTOR_SEND(h->groups[0].actors.snapshot, ack);
        MSG_FREE(chunk);
    }
}

/* Asserts that two queries give the same rows. The file is `main`, and the reference is `whole`. */
static void expect_same(sqlite3 *db, const char *one, const char *other)
{
    sqlite3_stmt *s = NULL;
    char *sql = sqlite3_mprintf("SELECT EXISTS(%s EXCEPT %s) OR EXISTS(%s EXCEPT %s)", one, other, other, one);
    CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, sql, -1, &s, NULL), SQLITE_OK);
    CU_ASSERT_EQUAL(sqlite3_step(s), SQLITE_ROW);
    CU_ASSERT_EQUAL(sqlite3_column_int(s, 0), 0);
    (void)sqlite3_finalize(s);
    sqlite3_free(sql);
}

#define ROWS      "SELECT change, key, value, create_revision, version, deleted FROM "
#define COMPACTED "(SELECT compact_revision FROM main.meta)"
#define UP_TO_END "change >> 20 <= (SELECT revision FROM main.meta)"
#define SURVIVES                                                                                                     \
    "change NOT IN (SELECT previous_change FROM whole.history WHERE change >> 20 <= " COMPACTED ") AND NOT (deleted" \
    " AND change >> 20 < " COMPACTED ")"

/* Returns the facts of the file, and frees the download. */
static struct backup_facts expect_rows(struct multi_harness *h, struct download *d, bool has_history)
{
    struct problem problem = {""};
    struct backup *backup = NULL;
    sqlite3 *db = NULL;
    struct kv_batch *batch = kv_seal(h->reference.kv);
    if (batch != NULL) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_write(h->reference.writer, batch), OK);
        kv_flushed(h->reference.kv, batch->number);
        kv_batch_free(&batch);
    }
    char *path = sqlite3_mprintf("%s/saved.db", h->reference.folder);
    char *attach = sqlite3_mprintf("ATTACH '%s/group-0/kv.db' AS whole", h->reference.folder);
    test_file_write(h->reference.folder, "saved.db", view_of(d->file.data, d->file.size));
    CU_ASSERT_EQUAL_FATAL(backup_open(path, &backup, &problem), OK);
    const struct backup_facts facts = *backup_facts(backup);
    backup_close(&backup);
    CU_ASSERT_EQUAL_FATAL(sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL), SQLITE_OK);
    CU_ASSERT_EQUAL_FATAL(sqlite3_exec(db, attach, NULL, NULL, NULL), SQLITE_OK);
    expect_same(db, ROWS "main.history",
                has_history ? ROWS "whole.history WHERE " UP_TO_END " AND " SURVIVES
                            : ROWS "whole.history WHERE " UP_TO_END " AND " SURVIVES " AND NOT deleted");
    expect_same(db, "SELECT key, change, deleted FROM main.current",
                "SELECT key, max(change), deleted FROM main.history GROUP BY key");
    (void)sqlite3_close(db);
    sqlite3_free(attach);
    sqlite3_free(path);
    buffer_free(&d->file);
    return facts;
}

static void close_harness(struct multi_harness *h)
{
    struct multi_metrics metrics;
    multi_actor_metrics(h->multi->self, &metrics);
    CU_ASSERT_EQUAL(metrics.steps + metrics.hashes, 0);
    harness_close(h);
    mem_free(h);
}

static void the_history_begins_at_the_highest_compact_revision(void)
{
    struct multi_harness *h = open_at_level(1, FEATURE_LEVEL_0_6);
    for (int i = 0; i < 20; i++) {
        int64_t revision = h->revision, compact_revision = h->compact_revision;
        struct download d = ask(h);
        await(h, &d, 1);
        const struct backup_facts facts = expect_rows(h, &d, true);
        CU_ASSERT_TRUE(facts.revision >= revision);
        CU_ASSERT_TRUE(facts.compact_revision >= compact_revision && facts.compact_revision <= h->compact_revision);
        for (int k = 0; k < 40; k++) {
            change_something(h);
        }
    }
    CU_ASSERT_TRUE(h->compact_revision > 0);
    close_harness(h);
}

/* holdfast 0.5 cannot send its history, and would restore such a file without partitions. */
static void below_the_feature_level_it_has_only_keys(void)
{
    struct multi_harness *h = open_at_level(2, FEATURE_LEVEL_0_4);
    for (int i = 0; i < 100; i++) {
        change_something(h);
    }
    struct download d = ask(h);
    await(h, &d, 1);
    const struct backup_facts facts = expect_rows(h, &d, false);
    CU_ASSERT_TRUE(facts.key_count > 0);
    CU_ASSERT_EQUAL(facts.compact_revision, facts.revision);
    close_harness(h);
}

/* Each needs two slots of group 0, which has keys. */
static void more_snapshots_than_slots_do_not_block_each_other(void)
{
    struct multi_harness *h = open_at_level(3, FEATURE_LEVEL_0_6);
    struct download all[KV_SNAPSHOT_SLOTS + 2];
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) {
        all[i] = ask(h);
    }
    await(h, all, ARRAY_COUNT(all));
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) {
        (void)expect_rows(h, &all[i], true);
    }
    close_harness(h);
}

/* A replica stops at any moment, as after a merge or a move. The test lets its actor continue as the next replica. */
static void a_snapshot_begins_again_when_it_loses_a_replica(void)
{
    struct multi_harness *h = open_at_level(4, FEATURE_LEVEL_0_6);
    struct actor *last = h->groups[MULTI_GROUPS - 1].actors.snapshot;
    for (int steps = 0; steps < 300; steps += 10) {
        struct download d = ask(h);
        for (int i = 0; i < steps; i++) {
            step(h);
        }
        harness_running = last;
        last->ops->stop(last->self, h->now_us);
        harness_running = NULL;
        await(h, &d, 1);
        (void)expect_rows(h, &d, true);
    }
    close_harness(h);
}

SUITE("multi: snapshot", TEST(the_history_begins_at_the_highest_compact_revision),
      TEST(below_the_feature_level_it_has_only_keys), TEST(more_snapshots_than_slots_do_not_block_each_other),
      TEST(a_snapshot_begins_again_when_it_loses_a_replica))
