/* SPDX-License-Identifier: Apache-2.0 */
/* saved_pages.c: see saved_pages.h. SQLite's formats are in sqlite.org/fileformat2.html. It counts pages from 1, and
 * this file from 0. */
#include "saved_pages.h"

#include "btree_page.h"
#include "vfs_file.h"
#include "vfs_shim.h"

#include <endian.h>
#include <limits.h>
#include <string.h>

#define RECORD_PAGES_MAX 62

/* The side file is a series of these headers, each followed by its pages unless they are free. The first one is
 * empty. */
struct record {
    uint32_t count;
    uint32_t are_free;
    uint32_t pages[RECORD_PAGES_MAX];
};
_Static_assert(DB_PAGE_BYTES % sizeof(struct record) == 0, "the reader stores offsets in units of a header");

/* The size of an abandoned side file tells the reason. */
enum { ABANDONED_FULL_BYTES = 1, ABANDONED_IO_BYTES = 2, ABANDONED_STOPPED_BYTES = 3 };

#define TRUNK_LEAVES_MAX ((DB_PAGE_BYTES - BTREE_TRUNK_LEAVES_AT) / sizeof(uint32_t))

/* ---- the writer ------------------------------------------------------------------------------------ */

struct saved_pages {
    sqlite3_file *database;
    struct vfs_file *file; /* NULL: abandoned */
    uint64_t file_bytes, bytes_max;
    uint32_t page_count;
    uint32_t uncut_count; /* the least size of the database since the freeze, in pages */
    uint8_t *saved;       /* a bit for each page that is in the side file or in `record` */
    struct record record; /* not written yet */
    uint8_t data[RECORD_PAGES_MAX][DB_PAGE_BYTES];
};

static uint32_t number_at(const uint8_t *at)
{
    uint32_t number = 0;
    memcpy(&number, at, sizeof(number));
    return be32toh(number);
}

static uint64_t data_bytes(const struct record *record)
{
    return record->are_free ? 0 : (uint64_t)record->count * DB_PAGE_BYTES;
}

/* Bytes beyond the end of the file are zeros, as for SQLite. */
static enum err read_at(sqlite3_file *file, uint64_t offset, void *out, size_t size)
{
    int rc = file->pMethods->xRead(file, out, (int)size, (sqlite3_int64)offset);
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? OK : ERR_IO;
}

static enum err write_record(struct saved_pages *s)
{
    uint64_t end = s->file_bytes + sizeof(s->record) + data_bytes(&s->record);
    if (end > s->bytes_max || end / sizeof(s->record) >= UINT32_MAX) {
        return ERR_DISK_FULL;
    }
    enum err error = vfs_file_write(s->file, s->file_bytes, &s->record, sizeof(s->record));
    if (error == OK) {
        error = vfs_file_write(s->file, s->file_bytes + sizeof(s->record), s->data, data_bytes(&s->record));
    }
    s->file_bytes = end;
    s->record.count = 0;
    return error;
}

/* Saves the page, which is at `offset` of `from`, unless it is saved already or not part of the image. from NULL: the
 * page is free. */
static enum err save(struct saved_pages *s, uint32_t page, sqlite3_file *from, uint64_t offset)
{
    uint8_t bit = (uint8_t)(1U << page % CHAR_BIT);
    if (page >= s->page_count || (s->saved[page / CHAR_BIT] & bit) != 0) {
        return OK;
    }
    ASSERT(s->record.count == 0 || s->record.are_free == (from == NULL));
    s->record.are_free = from == NULL;
    enum err error = from != NULL ? read_at(from, offset, s->data[s->record.count], DB_PAGE_BYTES) : OK;
    if (error != OK) {
        return error;
    }
    s->saved[page / CHAR_BIT] |= bit;
    s->record.pages[s->record.count++] = page;
    return s->record.count == RECORD_PAGES_MAX ? write_record(s) : OK;
}

/* A reader has kept the checkpoint from copying these frames. The newest frame of a page counts. */
static enum err save_frames(struct saved_pages *s, sqlite3_file *wal, uint64_t first, uint64_t end)
{
    uint8_t header[WAL_FRAME_HEADER_BYTES];
    enum err error = OK;
    for (uint64_t frame = end; error == OK && frame > first; frame--) {
        uint64_t offset = WAL_HEADER_BYTES + (frame - 1) * WAL_FRAME_BYTES;
        error = read_at(wal, offset, header, sizeof(header));
        if (error == OK) {
            error = save(s, wal_frame_read(header).page - 1, wal, offset + sizeof(header));
        }
    }
    return error;
}

/* After a compaction, new rows go into free pages. Saving those would cost a cold read and a write for each. */
static enum err save_free_list(struct saved_pages *s)
{
    uint8_t page[DB_PAGE_BYTES];
    enum err error = read_at(s->database, 0, page, sizeof(page));
    uint32_t trunk = error == OK ? file_header_read(page).first_trunk : 0;
    for (uint64_t listed = 0; error == OK && trunk != 0; trunk = number_at(page)) {
        error = read_at(s->database, (uint64_t)(trunk - 1) * DB_PAGE_BYTES, page, sizeof(page));
        uint32_t leaf_count = number_at(page + BTREE_TRUNK_LEAF_COUNT_AT);
        listed += UINT64_C(1) + leaf_count;
        if (error == OK && (leaf_count > TRUNK_LEAVES_MAX || listed > s->page_count)) {
            return ERR_CORRUPT;
        }
        for (size_t i = 0; error == OK && i < leaf_count; i++) {
            error = save(s, number_at(page + BTREE_TRUNK_LEAVES_AT + i * sizeof(uint32_t)) - 1, NULL, 0);
        }
    }
    return error;
}

static enum err freeze(struct saved_pages *s, struct db *db, const char *path)
{
    int64_t page_count = 0;
    enum err error = db_number(db, "PRAGMA page_count", &page_count);
    if (error != OK) {
        return error;
    }
    s->page_count = s->uncut_count = (uint32_t)page_count;
    s->saved = mem_zalloc(s->page_count / CHAR_BIT + 1);
    error = db_checkpoint(db);
    if (error != OK) {
        return error;
    }
    if (db->checkpoint_frames < 0) {
        return ERR_BUSY_FILE;
    }
    error = vfs_file_remove(path);
    if (error != OK) {
        return error;
    }
    error = vfs_file_open_write(path, &s->file);
    if (error != OK) {
        return error;
    }
    error = write_record(s);
    if (error != OK) {
        return error;
    }
    if (db->checkpoint_copied < db->checkpoint_frames) {
        error = save_frames(s, db->shim->wal, (uint64_t)db->checkpoint_copied, (uint64_t)db->checkpoint_frames);
    } else {
        error = save_free_list(s);
    }
    return error == OK ? write_record(s) : error;
}

enum err saved_pages_begin(struct db *db, const char *path, struct saved_pages **out, uint32_t *page_count)
{
    ASSERT(!db->in_transaction);
    if (db->failed) {
        return db_failure(db);
    }
    struct saved_pages *s = mem_zalloc(sizeof(*s));
    s->bytes_max = UINT64_MAX;
    s->database = db->shim->database;
    enum err error = freeze(s, db, path);
    if (error != OK) {
        saved_pages_end(&s);
        return error;
    }
    *page_count = s->page_count;
    *out = s;
    return OK;
}

static enum err save_for_write(struct saved_pages *s, struct db_page_write write)
{
    uint32_t page = write.page - 1, page_count = write.page_count;
    enum err error = save(s, page, s->database, (uint64_t)page * DB_PAGE_BYTES);
    if (error != OK || page_count == 0) {
        return error;
    }
    for (; error == OK && s->uncut_count > page_count; s->uncut_count--) { /* the next checkpoint will cut these off */
        error = save(s, s->uncut_count - 1, s->database, (uint64_t)(s->uncut_count - 1) * DB_PAGE_BYTES);
    }
    return error == OK && s->record.count > 0 ? write_record(s) : error;
}

static enum err abandon(struct saved_pages *s, uint64_t reason_bytes)
{
    enum err error = vfs_file_truncate(s->file, reason_bytes);
    vfs_file_close(&s->file);
    return error == OK ? OK : ERR_IO;
}

enum err saved_pages_abandon(struct saved_pages *s)
{
    return s->file != NULL ? abandon(s, ABANDONED_STOPPED_BYTES) : OK;
}

enum err saved_pages_on_write(struct saved_pages *s, struct db_page_write write)
{
    enum err error = s->file != NULL ? save_for_write(s, write) : OK;
    if (error == OK) {
        return OK;
    }
    return abandon(s, error == ERR_DISK_FULL ? ABANDONED_FULL_BYTES : ABANDONED_IO_BYTES);
}

void saved_pages_set_limit(struct saved_pages *s, uint64_t bytes_max)
{
    s->bytes_max = bytes_max;
}

uint64_t saved_pages_written_bytes(const struct saved_pages *s)
{
    return s->file_bytes;
}

void saved_pages_end(struct saved_pages **s)
{
    struct saved_pages *freed = *s;
    *s = NULL;
    if (freed != NULL) {
        vfs_file_close(&freed->file);
        mem_free(freed->saved);
        mem_free(freed);
    }
}

/* ---- the reader ------------------------------------------------------------------------------------ */

#define PLACE_NONE 0
#define PLACE_FREE UINT32_MAX

struct saved_pages_reader {
    struct vfs_file *file;
    uint64_t known_bytes; /* the records up to here are in `places` */
    uint32_t page_count;
    uint32_t *places; /* for each page: its offset in the side file, in units of a header */
};

enum err saved_pages_open(const char *path, uint32_t page_count, struct saved_pages_reader **out)
{
    struct saved_pages_reader r = {.known_bytes = sizeof(struct record), .page_count = page_count};
    enum err error = vfs_file_open_read(path, &r.file);
    if (error == OK) {
        r.places = mem_zalloc(page_count * sizeof(*r.places));
        *out = mem_dup(&r, sizeof(r));
    }
    return error;
}

static enum err read_new_records(struct saved_pages_reader *r)
{
    struct record record;
    uint64_t size = 0;
    if (vfs_file_size(r->file, &size) != OK) {
        return ERR_IO;
    }
    if (size == ABANDONED_STOPPED_BYTES) {
        return ERR_STOPPED;
    }
    if (size < r->known_bytes) { /* SQLite's unix VFS reports a size of 1 as 0 */
        return size <= ABANDONED_FULL_BYTES ? ERR_DISK_FULL : ERR_IO;
    }
    while (r->known_bytes + sizeof(record) <= size) {
        if (vfs_file_read(r->file, r->known_bytes, &record, sizeof(record)) != OK || record.count > RECORD_PAGES_MAX) {
            return ERR_IO;
        }
        uint64_t data_at = r->known_bytes + sizeof(record);
        if (data_at + data_bytes(&record) > size) {
            break; /* it is being written, so the database file still has its pages */
        }
        for (size_t i = 0; i < record.count; i++) {
            if (record.pages[i] >= r->page_count) {
                return ERR_IO;
            }
            uint32_t place = (uint32_t)((data_at + i * DB_PAGE_BYTES) / sizeof(record));
            r->places[record.pages[i]] = record.are_free ? PLACE_FREE : place;
        }
        r->known_bytes = data_at + data_bytes(&record);
    }
    return OK;
}

enum err saved_pages_overlay(struct saved_pages_reader *r, uint32_t first, uint32_t count, uint8_t *pages)
{
    ASSERT(first <= r->page_count && count <= r->page_count - first);
    enum err error = read_new_records(r);
    for (size_t i = 0; error == OK && i < count; i++) {
        uint32_t place = r->places[first + i];
        uint8_t *page = pages + i * DB_PAGE_BYTES;
        if (place == PLACE_FREE) {
            memset(page, 0, DB_PAGE_BYTES);
        } else if (place != PLACE_NONE) {
            error = vfs_file_read(r->file, (uint64_t)place * sizeof(struct record), page, DB_PAGE_BYTES);
        }
    }
    return error == ERR_TRUNCATED ? ERR_IO : error;
}

uint64_t saved_pages_bytes(const struct saved_pages_reader *r)
{
    return r->known_bytes;
}

void saved_pages_close(struct saved_pages_reader **r)
{
    struct saved_pages_reader *freed = *r;
    *r = NULL;
    if (freed != NULL) {
        vfs_file_close(&freed->file);
        mem_free(freed->places);
        mem_free(freed);
    }
}
