/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fuzz_sqlite.c: corrupt pages and write-ahead logs through the decoders of src/store/sqlite. Random bytes would rarely
 * form a tree or pass a checksum, so the input is a list of changes to files that SQLite has written. Its first byte
 * selects the file, and each change has a page, an offset and a new byte.
 */
#include "store/sqlite/page_audit.h"
#include "store/sqlite/page_wipe.h"
#include "store/sqlite/table_leaves.h"
#include "store/sqlite/vfs_shim.h"
#include "store/sqlite/wal_scan.h"

#include <stdlib.h>
#include <unistd.h>

#define CHANGE_BYTES    4
#define WAL_FRAME_SMALL (WAL_FRAME_HEADER_BYTES + 512)
#define WAL_SUM_AT      24

/* Inner pages, leaves, overflow chains of a table and an index, free blocks and free pages. */
#define CONTENTS                                                                                             \
    "PRAGMA auto_vacuum=INCREMENTAL; CREATE TABLE t(id INTEGER PRIMARY KEY, v);"                             \
    "CREATE TABLE k(n, v, PRIMARY KEY(n, v)) WITHOUT ROWID;"                                                 \
    "INSERT INTO t VALUES(1, zeroblob(9000)), (2, zeroblob(9)), (3, zeroblob(9000)), (300, zeroblob(3500));" \
    "INSERT INTO k VALUES(-70000, zeroblob(1500)), (1, x'01'); DELETE FROM t WHERE id = 3"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct db db; /* its file is `pages` */
static struct bytes intact, pages, intact_wal;
static char wal_path[] = "/tmp/holdfast-fuzz-XXXXXX";
static int wal_fd;

static void remove_wal(void)
{
    (void)unlink(wal_path);
}

static void make_files(void)
{
    sqlite3 *writer = NULL;
    sqlite3_int64 size = 0;
    ASSERT(sqlite3_open(":memory:", &db.handle) == SQLITE_OK && db_execute(&db, CONTENTS) == OK);
    pages.data = sqlite3_serialize(db.handle, "main", &size, 0);
    pages.size = (size_t)size;
    intact = bytes_copy(bytes_view(&pages));
    /* In a transaction SQLite keeps its cache, so only our decoders see the changes. */
    ASSERT(sqlite3_deserialize(db.handle, "main", pages.data, size, size, SQLITE_DESERIALIZE_READONLY) == SQLITE_OK);
    ASSERT(db_execute(&db, "BEGIN; SELECT * FROM sqlite_schema") == OK);

    wal_fd = mkstemp(wal_path);
    ASSERT(wal_fd >= 0 && atexit(remove_wal) == 0 && sqlite3_open(wal_path, &writer) == SQLITE_OK);
    ASSERT(sqlite3_exec(writer,
                        "PRAGMA page_size=512; PRAGMA journal_mode=WAL; CREATE TABLE a(v); CREATE TABLE b(v);"
                        "INSERT INTO a VALUES(1); INSERT INTO b VALUES(zeroblob(600))",
                        NULL, NULL, NULL) == SQLITE_OK);
    ASSERT(db_file_size(&(struct db){.handle = writer}, DB_FILE_WAL, &intact_wal.size) == OK);
    intact_wal.data = mem_alloc(intact_wal.size);
    ASSERT(db_file_read(&(struct db){.handle = writer}, DB_FILE_WAL, 0, intact_wal.data, intact_wal.size) == OK);
    ASSERT(sqlite3_close(writer) == SQLITE_OK);
}

/* Returns the offset of the changed byte. */
static size_t apply(const uint8_t *change, struct bytes *file, size_t page_bytes)
{
    size_t at = (change[0] * page_bytes + (size_t)(change[1] << 8 | change[2]) % page_bytes) % file->size;
    file->data[at] = change[3];
    return at;
}

static enum err read_page(void *context, uint64_t offset, uint8_t page[DB_PAGE_BYTES])
{
    UNUSED(context);
    ASSERT(offset + DB_PAGE_BYTES <= pages.size);
    memcpy(page, pages.data + offset, DB_PAGE_BYTES);
    return OK;
}

/* Only the page at `missing` is not cached. */
static uint64_t missing;
static int model_cache(sqlite3_file *file, int operation, void *argument)
{
    struct page_cache_range *range = argument;
    UNUSED(file);
    range->lacks = operation == PAGE_CACHE_CONTROL_LACKS && range->offset == missing;
    return SQLITE_OK;
}

static void guess_after_miss(uint64_t offset)
{
    uint8_t page[DB_PAGE_BYTES];
    struct cold_reads cold = {.on_miss = MISS_IS_NOTED, .is_scanning = true, .scan_misses = 4};
    struct vfs_shim shim = {.cold = &cold};
    ASSERT(sqlite3_file_control(db.handle, "main", SQLITE_FCNTL_FILE_POINTER, &shim.database) == SQLITE_OK);
    const sqlite3_io_methods *real = shim.database->pMethods;
    sqlite3_io_methods modeled = *real;
    modeled.xFileControl = model_cache;
    shim.database->pMethods = &modeled;
    missing = offset;
    ASSERT(cold_reads_read(&shim, shim.database, page, sizeof(page), offset) == PAGE_CACHE_MISS);
    ASSERT(cold.noted.count > 0 && cold.noted.items[0].offset <= offset);
    shim.database->pMethods = real;
    cold_reads_on_close(&shim);
}

static void list_leaves(const char *table, const uint64_t *only_row)
{
    struct table_leaves *leaves = NULL;
    struct table_leaf leaf;
    ASSERT(table_leaves_open(&db, table, &leaves) == OK);
    if (only_row != NULL) {
        table_leaves_select(leaves, only_row, 1);
    }
    for (size_t steps = 0; table_leaves_next(leaves, &leaf) == OK; steps++) {
        ASSERT(steps <= 2 * pages.size / DB_PAGE_BYTES && table_leaves_offset(leaves) <= pages.size);
        (void)checksum64(leaf.first_key);
    }
    table_leaves_close(&leaves);
}

static void fuzz_pages(struct view changes)
{
    struct page_wipe wipe = {.read = read_page, .page_count = (uint32_t)(pages.size / DB_PAGE_BYTES)};
    struct page_audit before = {0}, after = {0};
    uint8_t page[DB_PAGE_BYTES];
    memcpy(pages.data, intact.data, intact.size);
    for (size_t at = 0; at + CHANGE_BYTES <= changes.size; at += CHANGE_BYTES) {
        (void)apply(changes.data + at, &pages, DB_PAGE_BYTES);
    }
    (void)file_header_read(pages.data);
    list_leaves("t", NULL);
    list_leaves("t", &(uint64_t){2});
    list_leaves("k", NULL);
    page_audit_add(&before, bytes_view(&pages));
    for (uint64_t offset = 0; offset < pages.size; offset += DB_PAGE_BYTES) {
        guess_after_miss(offset);
        ASSERT(read_page(NULL, offset, page) == OK && page_wipe(&wipe, offset, page) == OK);
        page_audit_add(&after, view_of(page, sizeof(page)));
    }
    /* A wipe neither causes nor hides corruption. */
    ASSERT(after.has_failed == before.has_failed && after.balance == before.balance);
    page_wipe_free(&wipe);
}

static void fuzz_wal(struct view changes, bool renews_header)
{
    struct bytes wal = bytes_copy(bytes_view(&intact_wal));
    struct wal_scan scan;
    size_t first = wal.size;
    for (size_t at = 0; at + CHANGE_BYTES <= changes.size; at += CHANGE_BYTES) {
        size_t changed = apply(changes.data + at, &wal, WAL_FRAME_SMALL);
        first = MIN(first, changed);
    }
    uint32_t words[WAL_HEADER_BYTES / 4], sums[2] = {0};
    memcpy(words, wal.data, sizeof(words));
    for (size_t i = 0; i < WAL_SUM_AT / 4; i++) {
        sums[i % 2] += words[i] + sums[1 - i % 2];
    }
    if (renews_header) {
        memcpy(wal.data + WAL_SUM_AT, (uint32_t[]){htobe32(sums[0]), htobe32(sums[1])}, sizeof(sums));
    }
    ASSERT(pwrite(wal_fd, wal.data, wal.size, 0) == (ssize_t)wal.size && wal_scan_file(wal_path, &scan) == OK);
    ASSERT(scan.valid_count + scan.lost_commits <= scan.frame_count && (!scan.damaged || scan.lost_commits > 0));
    ASSERT(scan.spoiled_frame == 0 || WAL_HEADER_BYTES + scan.spoiled_frame * WAL_FRAME_SMALL > first);
    ASSERT(first < wal.size || (scan.valid_count == scan.frame_count && scan.valid_count > 0));
    bytes_free(&wal);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (db.handle == NULL) {
        make_files();
    }
    if (size > 0 && data[0] % 4 < 2) {
        fuzz_pages(view_of(data + 1, size - 1));
    } else if (size > 0) {
        fuzz_wal(view_of(data + 1, size - 1), data[0] % 4 == 2);
    }
    return 0;
}
