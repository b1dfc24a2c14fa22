/* SPDX-License-Identifier: Apache-2.0 */
/* No byte of a compacted key or value remains in a wiped snapshot, or in kv.db and its WAL after a purge. Real files. */
#include "../../kv/fixture.h"
#include "../store_test.h"

#define KEYS 600
#define DEAD "DEAD"
#define LIVE "live"

static void repeat(char *out, const char *word, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        out[i] = word[i % strlen(word)];
    }
    out[size] = '\0';
}

/* Long keys overflow in `current`. The sizes of the values leave last overflow pages full, and partly filled. */
static void put(struct fixture *f, unsigned i, const char *key_word, const char *value_word)
{
    static const size_t value_sizes[] = {20, 300, 90, 2100, 4200, 700, 4400, 8400, 12000, 40, 16500};
    static char key[3000], value[17000];
    int size = snprintf(key, sizeof(key), "%05u", i * 7919 % 10007);
    repeat(key + size, key_word, i % 7 == 0 ? 1100 + i : 8 + i % 50);
    repeat(value, value_word, value_sizes[i % ARRAY_COUNT(value_sizes)] + i % 61);
    fixture_put(f, key, value);
}

static void compact(struct fixture *f)
{
    CU_ASSERT_EQUAL(fixture_error(f, &(struct command){.op = COMMAND_COMPACT, .revision = kv_revision(f->kv)}), OK);
    fixture_flush(f);
    while (kv_writer_compacting(f->writer)) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(f->writer), OK);
    }
    kv_release(f->kv);
}

/* Deletes and overwrites all that says DEAD. The new rows reuse some of the freed space. */
static void start_with_remains(struct fixture *f)
{
    fixture_start(f);
    fixture_agree_on(f, FEATURE_LEVEL_NEWEST);
    for (unsigned i = 0; i < 2 * KEYS; i++) {
        put(f, i, i % 2 == 0 ? DEAD : LIVE, DEAD);
    }
    fixture_flush(f);
    for (unsigned i = 0; i < 2 * KEYS; i += 2) {
        char from[8], to[8];
        (void)snprintf(from, sizeof(from), "%05u", i * 7919 % 10007);
        (void)snprintf(to, sizeof(to), "%05uZ", i * 7919 % 10007);
        CU_ASSERT_EQUAL(fixture_delete(f, from, to), 1);
        put(f, i + 1, LIVE, LIVE);
    }
    compact(f);
    for (unsigned i = 1; i < KEYS; i += 2) {
        put(f, i, LIVE, LIVE);
    }
    fixture_flush(f);
    kv_release(f->kv);
}

static const char *path_of(const struct fixture *f, const char *name)
{
    static char path[2 * TEST_PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", f->directory, name);
    return path;
}

static bool has_remains(const struct fixture *f, const char *name)
{
    struct bytes file = {0};
    CU_ASSERT_TRUE(test_file_read(f->directory, name, &file));
    bool found = file.size > 0 && memmem(file.data, file.size, DEAD, strlen(DEAD)) != NULL;
    bytes_free(&file);
    return found;
}

static void expect_intact(const struct fixture *f, const char *name)
{
    const char *const checks[][2] = {
        {"PRAGMA integrity_check", "ok"},
        {"SELECT count(*) FROM kv_readable WHERE key LIKE '%live%' AND value LIKE 'live%'", "600"}};
    for (size_t i = 0; i < ARRAY_COUNT(checks); i++) {
        char text[64];
        CU_ASSERT_TRUE(test_sqlite3("-readonly", path_of(f, name), checks[i][0], text, sizeof(text)));
        CU_ASSERT_STRING_EQUAL(text, checks[i][1]);
    }
}

/* Writes the verified snapshot to copy.db. The table changes after the freeze. */
static void save(struct fixture *f, bool is_wiped)
{
    struct kv_frozen frozen;
    struct kv_snapshot *s = NULL;
    CU_ASSERT_EQUAL_FATAL(kv_writer_freeze(f->writer, f->directory, 0, &frozen), OK);
    frozen.is_wiped = is_wiped;
    for (unsigned i = 1; i < KEYS; i += 6) {
        put(f, i, LIVE, LIVE);
    }
    compact(f);
    CU_ASSERT_EQUAL(kv_writer_maintain(f->writer, true), OK);
    CU_ASSERT_EQUAL_FATAL(kv_snapshot_open(f->directory, &frozen, &s), OK);
    struct bytes out = {.data = mem_alloc(kv_snapshot_facts(s)->bytes), .size = kv_snapshot_facts(s)->bytes};
    CU_ASSERT_EQUAL_FATAL(kv_snapshot_read(s, 0, out.data, out.size), OK);
    while (!kv_snapshot_facts(s)->verified) {
        CU_ASSERT_EQUAL_FATAL(kv_snapshot_verify(s), OK);
    }
    test_file_write(f->directory, "copy.db", bytes_view(&out));
    bytes_free(&out);
    kv_snapshot_close(&s);
    kv_writer_thaw(f->writer, 0);
}

static void a_wiped_snapshot_has_no_remains(void)
{
    struct fixture f;
    start_with_remains(&f);
    save(&f, true);
    CU_ASSERT_FALSE(has_remains(&f, "copy.db"));
    expect_intact(&f, "copy.db");
    save(&f, false);
    CU_ASSERT_TRUE(has_remains(&f, "copy.db"));
    fixture_end(&f);
}

static void pin_wal(struct fixture *f, struct test_person *person)
{
    test_person_start(person, "-bail", path_of(f, "group-0/kv-0.db"));
    CU_ASSERT_TRUE(test_person_say(person, "BEGIN; SELECT count(*) FROM current;"));
    put(f, 1, LIVE, LIVE);
    fixture_flush(f);
    kv_release(f->kv);
}

/* The freeze cannot read the free list from the file then. */
static void also_if_a_reader_pins_the_wal(void)
{
    struct fixture f;
    struct test_person person;
    start_with_remains(&f);
    pin_wal(&f, &person);
    save(&f, true);
    CU_ASSERT_FALSE(has_remains(&f, "copy.db"));
    expect_intact(&f, "copy.db");
    CU_ASSERT_TRUE(test_person_quit(&person));
    fixture_end(&f);
}

/* Commits `writes` puts after each slice. They move rows and pages around, also behind the purge's back. */
static void purge(struct fixture *f, unsigned writes)
{
    bool done = false;
    for (unsigned next = 0;;) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_purge_slice(f->writer, &done), OK);
        if (done) {
            break;
        }
        for (unsigned i = 0; i < writes; i++) {
            put(f, 2 * (next++ * 13 % KEYS) + 1, LIVE, LIVE);
        }
        if (writes > 0) {
            compact(f);
        }
    }
    CU_ASSERT_FALSE(has_remains(f, "group-0/kv-0.db"));
    CU_ASSERT_FALSE(has_remains(f, "group-0/kv-0.db-wal"));
}

static void a_purge_leaves_no_remains(void)
{
    for (unsigned writes = 0; writes <= 40; writes += 20) {
        struct fixture f;
        start_with_remains(&f);
        purge(&f, writes);
        for (unsigned i = 1; i < 2 * KEYS; i += 2) { /* the writer's cache must not bring any back */
            put(&f, i, LIVE, LIVE);
        }
        compact(&f);
        CU_ASSERT_FALSE(has_remains(&f, "group-0/kv-0.db-wal"));
        save(&f, false);
        CU_ASSERT_FALSE(has_remains(&f, "copy.db"));
        expect_intact(&f, "group-0/kv-0.db");
        fixture_end(&f);
    }
}

/* A page that was wiped already gets new remains. */
static void a_purge_covers_rows_that_die_during_it(void)
{
    struct fixture f;
    bool done = false;
    start_with_remains(&f);
    while (!done) {
        fixture_put(&f, "0", DEAD DEAD DEAD DEAD DEAD DEAD);
        fixture_put(&f, "00" DEAD DEAD DEAD, "");
        fixture_flush(&f);
        CU_ASSERT_EQUAL(fixture_delete(&f, "0", "00E") > 0, true);
        fixture_put(&f, "last", "");
        compact(&f);
        CU_ASSERT_EQUAL_FATAL(kv_writer_purge_slice(f.writer, &done), OK);
    }
    CU_ASSERT_FALSE(has_remains(&f, "group-0/kv-0.db"));
    fixture_end(&f);
}

static enum err purge_until_error(struct fixture *f)
{
    enum err error = OK;
    for (bool done = false; error == OK && !done;) {
        error = kv_writer_purge_slice(f->writer, &done);
    }
    return error;
}

static void a_purge_waits_for_a_reader_of_an_old_state(void)
{
    struct fixture f;
    struct test_person person;
    struct db_figures before, after;
    start_with_remains(&f);
    pin_wal(&f, &person);
    kv_writer_figures(f.writer, &before);
    CU_ASSERT_EQUAL(purge_until_error(&f), ERR_BUSY_FILE);
    kv_writer_figures(f.writer, &after);
    CU_ASSERT_EQUAL(after.wal_bytes, before.wal_bytes); /* or the moved pages could fill the disk */
    CU_ASSERT_TRUE(test_person_say(&person, "SELECT sum(length(value || '')) FROM history; COMMIT;"));
    CU_ASSERT_TRUE(test_person_quit(&person));
    purge(&f, 0);
    fixture_end(&f);
}

/* The writer has committed nothing since its start, and the reader has the newest state. */
static void and_for_one_that_keeps_the_wal_of_an_earlier_run(void)
{
    struct fixture f;
    struct test_person person;
    fixture_start(&f);
    fixture_put(&f, "k", DEAD);
    fixture_flush(&f);
    fixture_put(&f, "k", LIVE);
    fixture_put(&f, "last", LIVE);
    compact(&f);
    test_person_start(&person, "-bail", path_of(&f, "group-0/kv-0.db"));
    CU_ASSERT_TRUE(test_person_say(&person, "BEGIN; SELECT count(*) FROM current;"));
    fixture_close(&f);
    fixture_open(&f);
    CU_ASSERT_EQUAL(purge_until_error(&f), ERR_BUSY_FILE);
    CU_ASSERT_TRUE(test_person_quit(&person));
    purge(&f, 0);
    fixture_end(&f);
}

static void a_purge_drops_the_saved_pages_of_a_scrub(void)
{
    struct fixture f;
    struct kv_scrub_progress progress;
    start_with_remains(&f);
    struct kv_snapshot *scrub = fixture_freeze(&f, KV_SCRUB_SLOT);
    kv_snapshot_begin_scrub(scrub, 0);
    compact(&f);
    purge(&f, 0);
    CU_ASSERT_FALSE(has_remains(&f, "group-0/snapshot-5.pages"));
    CU_ASSERT_EQUAL(kv_snapshot_scrub(scrub, &progress), ERR_STOPPED);
    kv_snapshot_close(&scrub);
    fixture_end(&f);
}

SUITE("store: remains of deleted rows", TEST(a_wiped_snapshot_has_no_remains), TEST(also_if_a_reader_pins_the_wal),
      TEST(a_purge_leaves_no_remains), TEST(a_purge_covers_rows_that_die_during_it),
      TEST(a_purge_waits_for_a_reader_of_an_old_state), TEST(and_for_one_that_keeps_the_wal_of_an_earlier_run),
      TEST(a_purge_drops_the_saved_pages_of_a_scrub))
