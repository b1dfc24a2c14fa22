/* SPDX-License-Identifier: Apache-2.0 */
/* purge.c: see purge.h. */
#include "purge.h"

#include "page_wipe.h"
#include "vfs_shim.h"

#include <errno.h>
#include <string.h>

#define SLICE_PAGES DB_VACUUM_PAGES_MAX
#define WRITTEN_MAX (1 << 20) /* if a stalled purge misses more frames, step 2 starts over */

void purge_on_write(struct purge *p, struct db_page_write write)
{
    if (p->written_count == WRITTEN_MAX) {
        p->written_count = 0;
        p->wiped_count = 0;
    }
    if (write.page <= p->wiped_count) {
        ARRAY_RESERVE(p->written, p->written_capacity, p->written_count + 1);
        p->written[p->written_count++] = write.page;
    }
}

void purge_free(struct purge *p)
{
    mem_free(p->written);
    *p = (struct purge){0};
}

/* ERR_BUSY_FILE: a reader needs an older state. */
static enum err copy_whole_wal(struct db *db)
{
    enum err error = db_checkpoint(db);
    bool is_copied = db->checkpoint_frames >= 0 && db->checkpoint_copied == db->checkpoint_frames;
    return error == OK && !is_copied ? ERR_BUSY_FILE : error;
}

/* ---- step 1 ---------------------------------------------------------------------------------------- */

static enum err begin(struct purge *p, struct db *db)
{
    int64_t auto_vacuum = 0;
    enum err error = db_number(db, "PRAGMA auto_vacuum", &auto_vacuum);
    if (error != OK || auto_vacuum == 0) {
        return error != OK ? error : ERR_INVALID;
    }
    p->stage = PURGE_VACUUMS;
    return db_execute(db, "PRAGMA secure_delete=ON");
}

/* Counts the free pages before the next commit, which may add some again. */
static enum err vacuum(struct purge *p, struct db *db)
{
    int64_t free_count = 0;
    enum err error = copy_whole_wal(db); /* so that the WAL does not collect all pages that move */
    if (error != OK) {
        return error;
    }
    error = db_vacuum_slice(db);
    if (error != OK) {
        return error;
    }
    error = db_number(db, "PRAGMA freelist_count", &free_count);
    p->stage = error == OK && free_count == 0 ? PURGE_WIPES : PURGE_VACUUMS;
    return error;
}

/* ---- step 2 ---------------------------------------------------------------------------------------- */

static enum err read_page(void *context, uint64_t offset, uint8_t page[DB_PAGE_BYTES])
{
    struct db *db = context;
    sqlite3_file *file = db->shim->database;
    errno = 0;
    return db_error(db, file->pMethods->xRead(file, page, DB_PAGE_BYTES, (sqlite3_int64)offset), "purge");
}

/* Each live part of a page has a byte that is not zero. So the zeros between two changed bytes are all dead. */
static enum err write_changes(struct db *db, uint64_t offset, const uint8_t *old, const uint8_t *wiped)
{
    sqlite3_file *file = db->shim->database;
    int rc = SQLITE_OK;
    errno = 0;
    for (size_t from = 0; rc == SQLITE_OK && from < DB_PAGE_BYTES; from++) {
        if (old[from] == wiped[from]) {
            continue;
        }
        size_t last = from;
        for (size_t at = from; at < DB_PAGE_BYTES && wiped[at] == 0; at++) {
            last = old[at] != 0 ? at : last;
        }
        rc = file->pMethods->xWrite(file, wiped + from, (int)(last + 1 - from), (sqlite3_int64)(offset + from));
        from = last;
    }
    return db_error(db, rc, "purge");
}

static enum err wipe_page(struct db *db, struct page_wipe *wipe, uint64_t number, bool *changed)
{
    uint8_t old[DB_PAGE_BYTES], wiped[DB_PAGE_BYTES];
    uint64_t offset = (number - 1) * DB_PAGE_BYTES;
    if (number > wipe->page_count) { /* the file has shrunk */
        return OK;
    }
    enum err error = read_page(db, offset, old);
    if (error != OK) {
        return error;
    }
    memcpy(wiped, old, sizeof(wiped));
    error = page_wipe(wipe, offset, wiped);
    if (error != OK || memcmp(old, wiped, sizeof(old)) == 0) {
        return error;
    }
    *changed = true;
    return write_changes(db, offset, old, wiped);
}

static enum err wipe_pages(struct purge *p, struct db *db, uint64_t page_count)
{
    /* Free pages are zero already. Skipping them means that a corrupt pointer map cannot cost a page in use. */
    struct page_wipe wipe = {
        .read = read_page, .context = db, .page_count = (uint32_t)page_count, .skips_free_pages = true};
    sqlite3_file *file = db->shim->database;
    struct page_cache cache = page_cache_of(file);
    uint64_t first = MIN(p->wiped_count, page_count), count = MIN(page_count - first, (uint64_t)SLICE_PAGES);
    bool was_cold = count > 0 && page_cache_lacks(&cache, first * DB_PAGE_BYTES, count * DB_PAGE_BYTES);
    bool changed = false;
    enum err error = OK;
    if (was_cold) {
        page_cache_fetch(&cache, first * DB_PAGE_BYTES, count * DB_PAGE_BYTES);
    }
    for (size_t i = 0; error == OK && i < p->written_count + count; i++) {
        error = wipe_page(db, &wipe, i < count ? first + i + 1 : p->written[i - count], &changed);
    }
    page_wipe_free(&wipe);
    /* The last slice always syncs, because a process that crashed may have left zeros in the page cache only. */
    if ((changed || first + count == page_count) && !db->failed) {
        errno = 0;
        enum err synced = db_error(db, file->pMethods->xSync(file, SQLITE_SYNC_NORMAL), "purge");
        error = synced != OK ? synced : error;
    }
    if (was_cold) { /* a file larger than memory would displace the hot set */
        page_cache_drop(&cache, first * DB_PAGE_BYTES, count * DB_PAGE_BYTES);
    }
    if (error == OK) {
        p->wiped_count = first + count;
        p->written_count = 0;
    }
    return error;
}

static enum err wipe_slice(struct purge *p, struct db *db, bool *is_at_end)
{
    int64_t page_count = 0;
    enum err error = copy_whole_wal(db);
    if (error != OK) {
        return error;
    }
    error = db_begin(db);
    if (error != OK) {
        return error;
    }
    error = db_number(db, "PRAGMA page_count", &page_count);
    if (error == OK) {
        error = wipe_pages(p, db, (uint64_t)page_count);
    }
    db_rollback(db);
    db_release_idle(db); /* a commit would write the dead bytes of cached pages back */
    *is_at_end = p->wiped_count == (uint64_t)page_count;
    return error;
}

/* ---- step 3 ---------------------------------------------------------------------------------------- */

static enum err finish(struct purge *p, struct db *db)
{
    sqlite3_file *wal = db->shim->wal;
    sqlite3_int64 wal_bytes = 0;
    enum err error = db_checkpoint_all(db);
    if (error == OK) {
        error = db_error(db, wal->pMethods->xFileSize(wal, &wal_bytes), "purge");
    }
    if (error != OK || wal_bytes > 0) {
        return error != OK ? error : ERR_BUSY_FILE;
    }
    purge_free(p);
    return db_execute(db, "PRAGMA secure_delete=OFF");
}

enum err purge_slice(struct purge *p, struct db *db, bool *done)
{
    ASSERT(!db->in_transaction);
    *done = false;
    if (db->failed) {
        return db_failure(db);
    }
    if (p->stage != PURGE_WIPES) {
        return p->stage == PURGE_IDLE ? begin(p, db) : vacuum(p, db);
    }
    bool is_at_end = false;
    enum err error = wipe_slice(p, db, &is_at_end);
    if (error != OK || !is_at_end) {
        return error;
    }
    error = finish(p, db);
    *done = error == OK;
    return error;
}
