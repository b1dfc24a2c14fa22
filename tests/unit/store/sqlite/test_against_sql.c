/* SPDX-License-Identifier: Apache-2.0 */
/* On random databases, the decoders of src/store/sqlite agree with what SQLite says about the same file. */
#include "../store_test.h"
#include "long_run.h"
#include "store/sqlite/frozen_file.h"
#include "store/sqlite/page_audit.h"
#include "store/sqlite/purge.h"
#include "store/sqlite/saved_pages.h"
#include "store/sqlite/table_leaves.h"
#include "store/sqlite/vfs_shim.h"
#include "store/sqlite/wal_scan.h"

#include <stdarg.h>

#define GIB    (UINT64_C(1) << 30)
#define SECRET "ZZZZZZZZ" /* only in rows that are deleted before each check */
#define SCHEMA                                                                      \
    "CREATE TABLE t(id INTEGER PRIMARY KEY, v BLOB); CREATE TABLE padding(v BLOB);" \
    "CREATE TABLE k(v BLOB PRIMARY KEY, id INTEGER) WITHOUT ROWID; CREATE INDEX i ON k(id);"

struct subject {
    char folder[TEST_PATH_MAX], path[2 * TEST_PATH_MAX], saved_path[2 * TEST_PATH_MAX];
    struct db db;
    uint64_t random;
};

static int64_t number(struct db *db, const char *format, ...) PRINTF_LIKE(2, 3);
static int64_t number(struct db *db, const char *format, ...)
{
    char sql[DB_FORMATTED_SQL_MAX];
    int64_t result = 0;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sql, sizeof(sql), format, arguments);
    va_end(arguments);
    CU_ASSERT_EQUAL_FATAL(db_number(db, sql, &result), OK);
    return result;
}

static struct db_settings settings_of(const struct subject *s, const char *schema)
{
    return (struct db_settings){.path = s->path,
                                .name = "test",
                                .application_id = 1,
                                .format = 1,
                                .first_format = 1,
                                .schema_format = 1,
                                .schema = schema};
}

static void start(struct subject *s, uint64_t seed)
{
    struct problem problem;
    bool created = false;
    *s = (struct subject){.random = seed};
    test_folder_make(s->folder);
    (void)snprintf(s->path, sizeof(s->path), "%s/db", s->folder);
    (void)snprintf(s->saved_path, sizeof(s->saved_path), "%s/saved", s->folder);
    const struct db_settings settings = settings_of(s, SCHEMA);
    CU_ASSERT_EQUAL_FATAL(db_open(&s->db, &settings, &created, &problem), OK);
}

static void end(struct subject *s)
{
    db_close(&s->db);
    test_folder_remove(s->folder);
}

/* One transaction. Numbers have every width, and sizes cluster where a row begins to need another overflow page. */
static void change(struct subject *s, uint64_t rows)
{
    static const uint64_t sizes[] = {0, 0, 100, 985, 4045, 5075, 8135, 20000};
    char sql[DB_FORMATTED_SQL_MAX];
    CU_ASSERT_EQUAL_FATAL(db_begin(&s->db), OK);
    for (uint64_t i = 0; i < rows; i++) {
        int64_t id = (int64_t)(random_next(&s->random) >> (1 + random_below(&s->random, 63)));
        uint64_t size = sizes[random_below(&s->random, ARRAY_COUNT(sizes))] + random_below(&s->random, 24);
        const char *table = i % 3 == 0 ? "k" : "t";
        (void)snprintf(sql, sizeof(sql),
                       "REPLACE INTO %s(id, v) VALUES(%" PRId64 ", CAST(printf('%%d%%.*c', %" PRIu64 ", %" PRIu64
                       ", '%c') AS BLOB))",
                       table, i % 6 == 0 ? -id : id, i, size, "abZ"[random_below(&s->random, 3)]);
        CU_ASSERT_EQUAL_FATAL(db_execute(&s->db, sql), OK);
    }
    CU_ASSERT_EQUAL_FATAL(
        db_execute(&s->db, "DELETE FROM t WHERE instr(v, x'5a'); DELETE FROM k WHERE instr(v, x'5a')"), OK);
    CU_ASSERT_EQUAL_FATAL(db_commit(&s->db), OK);
}

static uint64_t digest_of(struct db *db)
{
    sqlite3_stmt *rows = NULL;
    uint64_t digest = 0;
    CU_ASSERT_EQUAL_FATAL(db_check_structure(db, NULL), OK);
    CU_ASSERT_EQUAL_FATAL(db_prepare(db, "SELECT id, v FROM t UNION ALL SELECT id, v FROM k", &rows), OK);
    while (sqlite3_step(rows) == SQLITE_ROW) {
        digest = 3 * digest + db_column_u64(rows, 0) + checksum64(db_column_view(rows, 1));
    }
    CU_ASSERT_EQUAL(sqlite3_reset(rows), SQLITE_OK);
    return digest;
}

/* dbstat is SQLite's own list of pages. `first` must find the first row of each leaf. */
static void compare_leaves(struct db *db, const char *tree, const char *first)
{
    sqlite3_stmt *pages = NULL, *find = NULL;
    struct table_leaves *leaves = NULL;
    struct table_leaf leaf;
    enum err error = db_prepare(
        db, "SELECT pgoffset, ncell FROM dbstat WHERE name = ? AND pagetype = 'leaf' AND ncell > 0 ORDER BY 1", &pages);
    CU_ASSERT_FATAL(error == OK && db_prepare(db, first, &find) == OK && table_leaves_open(db, tree, &leaves) == OK);
    db_bind_text(pages, 1, tree);
    for (uint64_t offset = 0; (error = table_leaves_next(leaves, &leaf)) == OK; offset = table_leaves_offset(leaves)) {
        if (leaf.row_count == 0) {
            continue;
        }
        CU_ASSERT_EQUAL_FATAL(sqlite3_step(pages), SQLITE_ROW);
        CU_ASSERT_FATAL(db_column_u64(pages, 0) == offset && db_column_u64(pages, 1) == leaf.row_count);
        db_bind_u64(find, 1, leaf.first_row_id);
        db_bind_u64(find, 2, leaf.last_row_id);
        db_bind_u64(find, 3, leaf.row_count);
        db_bind_i64(find, 4, leaf.first_number);
        db_bind_blob(find, 5, leaf.first_key);
        CU_ASSERT_EQUAL_FATAL(sqlite3_step(find), SQLITE_ROW);
        db_done(find);
    }
    CU_ASSERT(error == ERR_NOT_FOUND && sqlite3_step(pages) == SQLITE_DONE);
    db_done(pages);
    table_leaves_close(&leaves);
}

/* Counts the rows from `least` to `most` in the listed leaves, and closes the list. */
static int64_t listed_rows(struct db *db, struct table_leaves *leaves, uint64_t least, uint64_t most)
{
    struct table_leaf leaf;
    int64_t count = 0;
    while (table_leaves_next(leaves, &leaf) == OK) {
        count += leaf.row_count == 0 ? 0
                                     : number(db, "SELECT count(*) FROM t WHERE id BETWEEN %" PRIu64 " AND %" PRIu64,
                                              MAX(leaf.first_row_id, least), MIN(leaf.last_row_id, most));
    }
    table_leaves_close(&leaves);
    return count;
}

static void compare_trees(struct db *db, uint64_t *random)
{
    compare_leaves(db, "t",
                   "SELECT ?5 FROM (SELECT min(id) a, max(id) z, count(*) n FROM t WHERE id BETWEEN ?1 AND ?2)"
                   " WHERE a = ?1 AND z = ?2 AND n = ?3");
    compare_leaves(db, "k", "SELECT 1 FROM k WHERE v = ?5");
    compare_leaves(db, "i", "SELECT 1 FROM k WHERE v = ?5 AND id = ?4");
    int64_t count = number(db, "SELECT count(*) FROM t");
    for (int i = 0; i < 8 && count > 0; i++) {
        struct table_leaves *one = NULL, *later = NULL;
        int64_t before = (int64_t)random_below(random, (uint64_t)count);
        uint64_t id = (uint64_t)number(db, "SELECT id FROM t ORDER BY id LIMIT 1 OFFSET %" PRId64, before);
        CU_ASSERT_FATAL(table_leaves_open(db, "t", &one) == OK && table_leaves_open(db, "t", &later) == OK);
        table_leaves_select(one, &id, 1);
        table_leaves_select_from(later, id);
        CU_ASSERT_EQUAL(listed_rows(db, one, id, id), 1);
        CU_ASSERT_EQUAL(listed_rows(db, later, id, INT64_MAX), count - before);
    }
}

/* The file passes the audit, and has no deleted data. `frozen` NULL: the connection's own file. */
static void compare_bytes(struct db *db, struct frozen_file *frozen)
{
    struct page_audit audit = {0};
    uint8_t page[DB_PAGE_BYTES];
    bool is_intact = false, has_secret = false;
    uint64_t bytes = (uint64_t)number(db, "PRAGMA page_count") * DB_PAGE_BYTES;
    for (uint64_t at = 0; at < bytes; at += sizeof(page)) {
        ASSERT(frozen != NULL ? frozen_file_read(frozen, at, page, sizeof(page)) == OK
                              : db_file_read(db, DB_FILE_MAIN, at, page, sizeof(page)) == OK);
        has_secret = has_secret || memmem(page, sizeof(page), SECRET, strlen(SECRET)) != NULL;
        page_audit_add(&audit, view_of(page, sizeof(page)));
    }
    CU_ASSERT_FALSE(has_secret);
    CU_ASSERT(page_audit_finish(&audit, db, &is_intact) == OK && is_intact);
}

static uint64_t uncached_offset;

static int model_cache(sqlite3_file *file, int operation, void *argument)
{
    struct page_cache_range *range = argument;
    UNUSED(file);
    range->lacks = operation == PAGE_CACHE_CONTROL_LACKS && range->offset == uncached_offset;
    return SQLITE_OK;
}

/* A scan that misses a leaf also asks for the next one of the same parent. */
static void compare_guesses(struct db *db)
{
    static const char *const sql =
        "SELECT * FROM (SELECT pgoffset, lead(pgoffset) OVER (PARTITION BY substr(path, 1, length(path) - 4)"
        " ORDER BY path) next FROM dbstat WHERE name = 't' AND pagetype = 'leaf') WHERE next";
    sqlite3_stmt *pairs = NULL;
    uint8_t page[DB_PAGE_BYTES];
    sqlite3_file *file = db->shim->database;
    const sqlite3_io_methods *real = file->pMethods;
    sqlite3_io_methods modeled = *real;
    modeled.xFileControl = model_cache;
    CU_ASSERT_EQUAL_FATAL(db_prepare(db, sql, &pairs), OK);
    while (sqlite3_step(pairs) == SQLITE_ROW) {
        struct cold_reads cold = {.on_miss = MISS_IS_NOTED, .is_scanning = true, .scan_misses = 1};
        struct vfs_shim shim = {.cold = &cold, .database_cache = {.file = file, .fd = -1}};
        bool is_noted = false;
        uncached_offset = db_column_u64(pairs, 0);
        file->pMethods = &modeled;
        CU_ASSERT_EQUAL(cold_reads_read(&shim, file, page, sizeof(page), uncached_offset), PAGE_CACHE_MISS);
        file->pMethods = real;
        for (size_t i = 0; i < cold.noted.count; i++) {
            is_noted = is_noted || db_column_u64(pairs, 1) - cold.noted.items[i].offset < cold.noted.items[i].size;
        }
        cold_reads_on_close(&shim);
        CU_ASSERT_FATAL(is_noted);
    }
    CU_ASSERT_EQUAL(sqlite3_reset(pairs), SQLITE_OK);
}

static enum err save_page(void *saved, struct db_page_write write)
{
    return saved_pages_on_write(saved, write);
}

/* Checks a wiped image while the writer goes on, and then the purged file. */
static void compare(struct subject *s, uint64_t rows)
{
    struct frozen_settings settings = {.db = settings_of(s, NULL), .saved_path = s->saved_path, .is_wiped = true};
    struct saved_pages *saved = NULL;
    struct frozen_file *frozen = NULL;
    struct purge purge = {0};
    change(s, rows);
    change(s, rows / 2);
    uint64_t digest = digest_of(&s->db);
    CU_ASSERT_EQUAL_FATAL(saved_pages_begin(&s->db, s->saved_path, &saved, &settings.page_count), OK);
    db_follow_writes(&s->db, save_page, saved);
    change(s, rows / 4);
    CU_ASSERT_FATAL(db_vacuum_slice(&s->db) == OK && db_checkpoint(&s->db) == OK);
    CU_ASSERT_EQUAL_FATAL(frozen_file_open(&settings, &frozen), OK);
    CU_ASSERT_EQUAL(digest_of(frozen_file_db(frozen)), digest);
    compare_trees(frozen_file_db(frozen), &s->random);
    compare_bytes(frozen_file_db(frozen), frozen);
    frozen_file_close(&frozen);
    db_follow_writes(&s->db, NULL, NULL);
    saved_pages_end(&saved);

    digest = digest_of(&s->db);
    for (bool done = false; !done;) {
        CU_ASSERT_EQUAL_FATAL(purge_slice(&purge, &s->db, &done), OK);
    }
    db_release_idle(&s->db);
    CU_ASSERT_EQUAL(digest_of(&s->db), digest);
    compare_trees(&s->db, &s->random);
    compare_bytes(&s->db, NULL);
    compare_guesses(&s->db);
}

/* From empty roots to trees of three levels, with several pages of the pointer map. */
static void random_databases(void)
{
    for (uint64_t seed = 0; seed < short_or_long(6, 120); seed++) {
        struct subject s;
        start(&s, seed);
        compare(&s, seed % 6 == 0 ? 0 : UINT64_C(2) << 2 * (seed % 6));
        end(&s);
    }
}

/* SQLite leaves out the page at 1 GiB. The random rows begin just before it. */
static void above_one_gibibyte(void)
{
    struct subject s;
    if (!is_long_run()) {
        return;
    }
    start(&s, 1);
    CU_ASSERT_EQUAL(db_set_sync(&s.db, false), OK);
    while ((uint64_t)number(&s.db, "PRAGMA page_count") * DB_PAGE_BYTES < GIB - (2 << 20)) {
        CU_ASSERT_FATAL(db_execute(&s.db, "INSERT INTO padding VALUES(zeroblob(1 << 20))") == OK &&
                        db_checkpoint(&s.db) == OK);
    }
    compare(&s, 2000);
    CU_ASSERT((uint64_t)number(&s.db, "SELECT max(pgoffset) FROM dbstat WHERE name = 't'") > GIB);
    end(&s);
}

/* After a flipped bit or a cut, the scan counts the frames that SQLite recovers. */
static void spoiled_write_ahead_logs(void)
{
    struct subject s;
    struct bytes file = {0}, wal = {0};
    char frames[64], wanted[64];
    start(&s, 1);
    for (uint64_t i = 0; i < 8; i++) {
        change(&s, 1 + i);
    }
    s.db.failed = true; /* closing then leaves the WAL */
    db_close(&s.db);
    CU_ASSERT_FATAL(test_file_read(s.folder, "db", &file) && test_file_read(s.folder, "db-wal", &wal));
    char *wal_path = db_path_with(s.path, "-wal");
    for (uint64_t i = 0; i < short_or_long(40, 1000); i++) {
        struct wal_scan scan;
        size_t frame_at = 32 + random_below(&s.random, wal.size / (24 + DB_PAGE_BYTES)) * (24 + DB_PAGE_BYTES);
        size_t at = frame_at + random_below(&s.random, i % 2 == 0 ? 24 : DB_PAGE_BYTES);
        wal.data[at] ^= 1;
        test_folder_empty(s.folder, 0);
        test_file_write(s.folder, "db", bytes_view(&file));
        test_file_write(s.folder, "db-wal", view_of(wal.data, i % 5 == 0 ? at : wal.size));
        wal.data[at] ^= 1;
        CU_ASSERT_EQUAL_FATAL(wal_scan_file(wal_path, &scan), OK);
        CU_ASSERT_TRUE(test_sqlite3("", s.path, "PRAGMA wal_checkpoint", frames, sizeof(frames)));
        (void)snprintf(wanted, sizeof(wanted), "0|%" PRIu64 "|%" PRIu64, scan.valid_count, scan.valid_count);
        CU_ASSERT_STRING_EQUAL(frames, wanted);
    }
    mem_free(wal_path);
    bytes_free(&file);
    bytes_free(&wal);
    end(&s);
}

SUITE("store: the decoders against SQL", TEST(random_databases), TEST(above_one_gibibyte),
      TEST(spoiled_write_ahead_logs))
