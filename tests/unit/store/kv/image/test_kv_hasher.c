/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Two members with the same log have the same HashKV at each revision, even if their files differ: batches are cut
 * elsewhere, and compaction has removed all, some or none of the compacted rows. Real differences are noticed. Real
 * files.
 */
#include "../../../kv/fixture.h"
#include "../../store_test.h"

#define OPERATIONS 400

/* The history of 20 keys: puts, deletes, and keys that are created again. flush_every: where batches end. */
static void live(struct fixture *f, uint64_t seed, uint64_t flush_every)
{
    for (uint64_t i = 0; i < OPERATIONS; i++) {
        char key[16];
        char value[32];
        (void)snprintf(key, sizeof(key), "key-%02" PRIu64, random_below(&seed, 20));
        if (random_below(&seed, 4) == 0) {
            (void)fixture_delete(f, key, "");
        } else {
            (void)snprintf(value, sizeof(value), "value-%" PRIu64, random_below(&seed, 1000));
            fixture_put(f, key, value);
        }
        if (i % flush_every == 0) {
            fixture_flush(f);
        }
    }
    fixture_flush(f);
}

static enum err hash_form(const char *directory, int64_t revision, enum kv_hash_form form, struct kv_hash *out)
{
    struct kv_hasher *h = NULL;
    struct problem problem = {""};
    bool done = false;
    CU_ASSERT_EQUAL_FATAL(kv_hasher_open(directory, 0, 0, &h, &problem), OK);
    enum err error = kv_hasher_begin(h, revision, false, form);
    while (error == OK && !done) {
        error = kv_hasher_step(h, &done);
    }
    if (error == OK) {
        kv_hasher_result(h, out);
    }
    kv_hasher_close(&h);
    return error;
}

static enum err hash_of(const char *directory, int64_t revision, struct kv_hash *out)
{
    return hash_form(directory, revision, KV_HASH_STATE, out);
}

static void sql(const struct fixture *f, const char *text)
{
    char path[2 * TEST_PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/group-0/kv.db", f->directory);
    CU_ASSERT_TRUE_FATAL(test_sqlite3("", path, text, NULL, 0));
}

static void same_log_same_hash(void)
{
    struct fixture a;
    struct fixture b;
    struct fixture other;
    struct kv_hash one;
    struct kv_hash two;
    fixture_start(&a);
    fixture_start(&b);
    fixture_start(&other);
    live(&a, 7, 1);
    live(&b, 7, 33);
    live(&other, 8, 33);
    int64_t newest = kv_revision(a.kv);
    for (int64_t revision = 1; revision <= newest; revision += 13) {
        CU_ASSERT_EQUAL(hash_of(a.directory, revision, &one), OK);
        CU_ASSERT_EQUAL(hash_of(b.directory, revision, &two), OK);
        CU_ASSERT_EQUAL(one.hash, two.hash);
        CU_ASSERT_EQUAL(one.revision, revision);
    }
    CU_ASSERT_EQUAL(hash_of(a.directory, 0, &one), OK);
    CU_ASSERT_EQUAL(one.revision, newest);
    CU_ASSERT_EQUAL(hash_of(b.directory, newest, &two), OK);
    CU_ASSERT_EQUAL(one.hash, two.hash);
    CU_ASSERT_EQUAL(hash_of(b.directory, newest - 1, &two), OK);
    CU_ASSERT_NOT_EQUAL(one.hash, two.hash);
    CU_ASSERT_EQUAL(hash_of(other.directory, 0, &two), OK);
    CU_ASSERT_NOT_EQUAL(one.hash, two.hash);
    CU_ASSERT_EQUAL(hash_of(a.directory, newest + 1, &two), ERR_FUTURE_REVISION);
    fixture_end(&a);
    fixture_end(&b);
    fixture_end(&other);
}

/* Compacted at `at`: nothing removed yet, half removed, or everything. The rules are those of the state machine. The
 * hash is even equal to the one from before the compaction. */
static void how_far_removal_has_come_does_not_matter(void)
{
    static const char superseded[] =
        "DELETE FROM history WHERE change IN (SELECT h.previous_change FROM history h WHERE "
        "h.change <= (%d << 20 | 1048575) AND h.change <= (%d << 20 | 1048575));"
        "DELETE FROM history WHERE deleted AND change < (%d << 20) AND change <= (%d << 20 | "
        "1048575);"
        "UPDATE meta SET compact_progress = (%d << 20 | 1048575)";
    for (int at = 40; at <= 240; at += 50) {
        struct kv_hash hashes[3];
        struct kv_hash oldest[3];
        for (int stage = 0; stage < 3; stage++) {
            struct fixture f;
            char text[1024];
            fixture_start(&f);
            fixture_agree_on(&f, FEATURE_LEVEL_0_1); /* without checksums, so that SQL can change it */
            live(&f, 21, 17);
            struct kv_hash before[2];
            CU_ASSERT_EQUAL(hash_of(f.directory, at + 30, &before[0]), OK);
            CU_ASSERT_EQUAL(hash_of(f.directory, at, &before[1]), OK);
            CU_ASSERT_EQUAL(before[0].compact_revision, -1);
            fixture_close(&f);
            (void)snprintf(text, sizeof(text), "UPDATE meta SET compact_revision = %d", at);
            sql(&f, text);
            if (stage > 0) {
                int progress = stage == 1 ? at / 2 : at;
                (void)snprintf(text, sizeof(text), superseded, at, progress, at, progress, progress);
                sql(&f, text);
            }
            CU_ASSERT_EQUAL(hash_of(f.directory, at + 30, &hashes[stage]), OK);
            CU_ASSERT_EQUAL(hashes[stage].compact_revision, at);
            CU_ASSERT_EQUAL(hashes[stage].hash, hashes[0].hash);
            CU_ASSERT_EQUAL(hashes[stage].hash, before[0].hash);
            CU_ASSERT_EQUAL(hash_of(f.directory, at, &oldest[stage]), OK);
            CU_ASSERT_EQUAL(oldest[stage].hash, oldest[0].hash);
            CU_ASSERT_EQUAL(oldest[stage].hash, before[1].hash);
            CU_ASSERT_NOT_EQUAL(oldest[stage].hash, hashes[0].hash);
            CU_ASSERT_EQUAL(hash_of(f.directory, at - 1, &oldest[stage]), ERR_COMPACTED);
            fixture_open(&f);
            fixture_end(&f);
        }
    }
}

/* The hashed data does not change while the table is written, and an abandoned hash keeps no snapshot open. */
static void others_write_on(void)
{
    struct fixture f;
    struct kv_hash before;
    struct kv_hash during;
    struct kv_hasher *h = NULL;
    struct problem problem = {""};
    bool done = false;
    fixture_start(&f);
    live(&f, 3, 50);
    for (int i = 0; i < 3000; i++) { /* several slices */
        fixture_put(&f, "often", "changed");
    }
    fixture_flush(&f);
    CU_ASSERT_EQUAL(hash_of(f.directory, 0, &before), OK);
    CU_ASSERT_EQUAL_FATAL(kv_hasher_open(f.directory, 0, 0, &h, &problem), OK);
    CU_ASSERT_EQUAL(kv_hasher_begin(h, 0, false, KV_HASH_STATE), OK);
    while (!done) {
        CU_ASSERT_EQUAL_FATAL(kv_hasher_step(h, &done), OK);
        (void)fixture_delete(&f, "key-", "key.");
        fixture_put(&f, "key-00", "changed");
        CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_COMPACT, .revision = kv_revision(f.kv)}), OK);
        fixture_flush(&f);
        while (kv_writer_compacting(f.writer)) {
            CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(f.writer), OK);
        }
    }
    kv_hasher_result(h, &during);
    CU_ASSERT_EQUAL(during.hash, before.hash);
    CU_ASSERT_EQUAL(during.revision, before.revision);
    kv_hasher_close(&h);
    CU_ASSERT_EQUAL_FATAL(kv_hasher_open(f.directory, 0, 0, &h, &problem), OK);
    CU_ASSERT_EQUAL(kv_hasher_begin(h, 0, false, KV_HASH_STATE), OK);
    fixture_put(&f, "key-00", "again");
    fixture_flush(&f);
    kv_hasher_close(&h);
    struct db_figures figures;
    CU_ASSERT_EQUAL(kv_writer_maintain(f.writer, true), OK);
    kv_writer_figures(f.writer, &figures);
    CU_ASSERT_EQUAL(figures.checkpoint_blocked_count, 0);
    fixture_end(&f);
}

/* Members of two releases compare these values, and archives record them. */
static void the_values_are_those_of_0_5(void)
{
    struct fixture f;
    struct kv_hash state, revisions;
    fixture_start(&f);
    live(&f, 5, 50);
    CU_ASSERT(fixture_delete(&f, "key-00", "key-05") > 1);
    fixture_flush(&f);
    CU_ASSERT_EQUAL(hash_form(f.directory, 0, KV_HASH_STATE, &state), OK);
    CU_ASSERT_EQUAL(hash_form(f.directory, 200, KV_HASH_REVISIONS, &revisions), OK);
    CU_ASSERT_EQUAL(state.hash, 2819710766);
    CU_ASSERT_EQUAL(revisions.hash, 3645623203);
    fixture_end(&f);
}

SUITE("store: hash of kv.db", TEST(the_values_are_those_of_0_5), TEST(same_log_same_hash),
      TEST(how_far_removal_has_come_does_not_matter), TEST(others_write_on))
