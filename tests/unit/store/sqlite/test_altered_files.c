/* SPDX-License-Identifier: Apache-2.0 */
/* An operator has run sqlite3 on the files of a stopped node. The node then works as before, or names the cause. */
#include "../../kv/fixture.h"
#include "../store_test.h"
#include "kv_check.h"

static const char *path_of(const struct fixture *f, const char *name)
{
    static char path[TEST_PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", f->directory, name);
    return path;
}

/* Starts a node with one key, stops it, and runs the commands on both files. */
static void alter(struct fixture *f, const char *options, const char *sql)
{
    fixture_start(f);
    fixture_agree_on(f, FEATURE_LEVEL_NEWEST);
    fixture_put(f, "greeting", "hello");
    fixture_flush(f);
    fixture_close(f);
    struct log_db *log = test_log_open(f->directory);
    log_db_close(&log);
    CU_ASSERT_TRUE_FATAL(test_sqlite3(options, path_of(f, "raft.db"), sql, NULL, 0));
    CU_ASSERT_TRUE_FATAL(test_sqlite3(options, path_of(f, "group-0/kv.db"), sql, NULL, 0));
}

static void fill(struct fixture *f, int keys, size_t value_bytes)
{
    char key[16], *value = memset(mem_zalloc(value_bytes + 1), 'v', value_bytes);
    for (int i = 0; i < keys; i++) {
        (void)snprintf(key, sizeof(key), "key-%06d", i);
        fixture_put(f, key, value);
    }
    fixture_flush(f);
    mem_free(value);
}

/* Counts the rows that statements of a connection have read without a search. */
static int count_scanned(unsigned event, void *rows, void *statement, void *nanoseconds)
{
    UNUSED(event);
    UNUSED(nanoseconds);
    *(int *)rows += sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_FULLSCAN_STEP, true);
    return 0;
}

static int scanned_rows;

static int trace_connection(sqlite3 *handle)
{
    return sqlite3_trace_v2(handle, SQLITE_TRACE_PROFILE, count_scanned, &scanned_rows);
}

static void statistics_change_no_plan(void)
{
    enum { KEYS = 3000 };
    struct fixture f;
    char count[16];
    alter(&f, "", "ANALYZE");
    CU_ASSERT_EQUAL(sqlite3_auto_extension((void (*)(void))trace_connection), SQLITE_OK);
    fixture_open(&f);
    fill(&f, KEYS, 100);
    fixture_put(&f, "greeting", "again");
    CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_COMPACT, .revision = kv_revision(f.kv)}), OK);
    fixture_flush(&f);
    scanned_rows = 0;
    while (kv_writer_compacting(f.writer)) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(f.writer), OK);
    }
    struct kv_snapshot *s = fixture_freeze(&f, 0);
    while (!kv_snapshot_facts(s)->verified) {
        CU_ASSERT_EQUAL_FATAL(kv_snapshot_verify(s), OK);
    }
    kv_snapshot_close(&s);
    CU_ASSERT(scanned_rows < KEYS / 2);
    sqlite3_reset_auto_extension();

    struct log_db *log = test_log_open(f.directory);
    log_db_close(&log);
    CU_ASSERT_TRUE(test_sqlite3("", path_of(&f, "raft.db"), "SELECT count(*) FROM pragma_table_info('sqlite_stat1')",
                                count, sizeof(count)));
    CU_ASSERT_STRING_EQUAL(count, "0");
    fixture_end(&f);
}

static void expect_rejected(struct fixture *f, const char *cause)
{
    struct problem problem;
    struct kv_meta meta;
    struct log_db *log = NULL;
    uint64_t bytes = 0;
    CU_ASSERT_EQUAL(kv_writer_open(f->directory, 0, 0, &f->writer, &meta, &problem), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, cause));
    CU_ASSERT_EQUAL(log_db_open(f->directory, "demo", "n1", 42, &log, &problem), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, cause));
    struct kv_scrub *scrub = kv_scrub_create(f->directory, 0, 0, KV_STRUCTURE_STOPPED);
    CU_ASSERT_EQUAL(kv_scrub_file_bytes(scrub, &bytes), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(kv_scrub_damage(scrub), cause));
    kv_scrub_close(&scrub);
}

static void another_layout_is_named(void)
{
    static const char *const repair = "PRAGMA journal_mode=DELETE; PRAGMA page_size=4096; VACUUM";
    struct fixture f;
    char value[64];
    alter(&f, "-cmd '.filectrl reserve_bytes 8'", "VACUUM");
    expect_rejected(&f, "reserved bytes");
    fixture_end(&f);

    alter(&f, "", "PRAGMA journal_mode=DELETE; PRAGMA page_size=16384; VACUUM");
    expect_rejected(&f, "pages of 16384 bytes");
    expect_rejected(&f, repair);
    CU_ASSERT_TRUE(test_sqlite3("", path_of(&f, "group-0/kv.db"), repair, NULL, 0));
    fixture_open(&f);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "greeting", 0, value), "hello");
    fixture_end(&f);
}

static void without_auto_vacuum_no_work_is_endless(void)
{
    struct fixture f;
    bool more = true;
    alter(&f, "", "PRAGMA auto_vacuum=NONE; VACUUM; CREATE TABLE t AS SELECT zeroblob(1000000); DROP TABLE t");
    fixture_open(&f);
    CU_ASSERT_EQUAL(kv_writer_give_back(f.writer, true, &more), OK);
    CU_ASSERT_FALSE(more);
    fixture_end(&f);
}

SUITE("store: files that sqlite3 has altered", TEST(statistics_change_no_plan), TEST(another_layout_is_named),
      TEST(without_auto_vacuum_no_work_is_endless))
