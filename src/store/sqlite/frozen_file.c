/* SPDX-License-Identifier: Apache-2.0 */
/* frozen_file.c: see frozen_file.h. The sweep reads the live file, and this module turns its pages into the image. */
#include "frozen_file.h"

#include "btree_page.h"
#include "page_wipe.h"
#include "saved_pages.h"
#include "sweep.h"

struct frozen_file {
    struct db db;
    struct saved_pages_reader *saved;
    struct sweep sweep;    /* it keeps the error of invariant 4 */
    struct page_wipe wipe; /* without `read`: dead bytes stay */
    uint32_t *checksums;   /* for each page; 0: not read yet */
};

/* Invariant 1. */
static enum err compare_with_earlier_read(struct frozen_file *f, uint32_t page, const uint8_t *data)
{
    uint32_t checksum = checksum32(view_of(data, DB_PAGE_BYTES)) | 1;
    if (f->checksums[page] == 0) {
        f->checksums[page] = checksum;
    }
    return f->checksums[page] == checksum ? OK : ERR_CORRUPT;
}

/* Invariant 2. Other values are corruption, which a verification must see. */
static void leave_wal_mode(uint8_t *header)
{
    uint8_t *versions = header + BTREE_VERSIONS_AT;
    if (versions[0] == BTREE_VERSION_WAL && versions[1] == BTREE_VERSION_WAL) {
        versions[0] = versions[1] = BTREE_VERSION_JOURNAL;
    }
}

static enum err read_for_wipe(void *context, uint64_t offset, uint8_t page[DB_PAGE_BYTES])
{
    struct frozen_file *f = context;
    enum err error = sweep_peek(&f->sweep, offset, page);
    return error == OK ? saved_pages_overlay(f->saved, (uint32_t)(offset / DB_PAGE_BYTES), 1, page) : error;
}

static enum err turn_into_image(void *context, uint64_t offset, uint64_t size, uint8_t *pages)
{
    struct frozen_file *f = context;
    uint32_t first = (uint32_t)(offset / DB_PAGE_BYTES), count = (uint32_t)(size / DB_PAGE_BYTES);
    enum err error = saved_pages_overlay(f->saved, first, count, pages);
    for (uint64_t at = 0; error == OK && f->wipe.read != NULL && at < size; at += DB_PAGE_BYTES) {
        error = page_wipe(&f->wipe, offset + at, pages + at);
    }
    for (uint32_t i = 0; error == OK && i < count; i++) {
        error = compare_with_earlier_read(f, first + i, pages + (size_t)i * DB_PAGE_BYTES);
    }
    if (offset == 0) {
        leave_wal_mode(pages);
    }
    return error;
}

enum err frozen_file_open(const struct frozen_settings *settings, struct frozen_file **out)
{
    struct frozen_file *f = mem_zalloc(sizeof(*f));
    f->checksums = mem_zalloc(settings->page_count * sizeof(*f->checksums));
    f->sweep = (struct sweep){.db = &f->db,
                              .bytes = (uint64_t)settings->page_count * DB_PAGE_BYTES,
                              .fills_cache = settings->fills_cache,
                              .on_read = turn_into_image,
                              .context = f};
    if (settings->is_wiped) {
        f->wipe = (struct page_wipe){.read = read_for_wipe, .context = f, .page_count = settings->page_count};
    }
    struct db_settings of_db = settings->db;
    struct problem problem;
    bool created = false;
    of_db.image = &f->sweep;
    bool has_saved = saved_pages_open(settings->saved_path, settings->page_count, &f->saved) == OK;
    enum err error = has_saved ? db_open(&f->db, &of_db, &created, &problem) : ERR_IO;
    if (error != OK) {
        error = frozen_file_error(f, error);
        frozen_file_close(&f);
        return error;
    }
    *out = f;
    return OK;
}

void frozen_file_close(struct frozen_file **f)
{
    struct frozen_file *freed = *f;
    *f = NULL;
    if (freed == NULL) {
        return;
    }
    sweep_free(&freed->sweep);
    page_wipe_free(&freed->wipe);
    db_close(&freed->db);
    saved_pages_close(&freed->saved);
    mem_free(freed->checksums);
    mem_free(freed);
}

struct db *frozen_file_db(struct frozen_file *f)
{
    return &f->db;
}

enum err frozen_file_error(const struct frozen_file *f, enum err error)
{
    return f->sweep.error != OK ? f->sweep.error : error;
}

enum err frozen_file_load(struct frozen_file *f, uint64_t offset)
{
    return sweep_load(&f->sweep, offset - offset % FROZEN_BLOCK_BYTES, FROZEN_BLOCK_BYTES);
}

enum err frozen_file_read(struct frozen_file *f, uint64_t offset, void *out, size_t size)
{
    uint64_t end = offset + size;
    ASSERT(end <= f->sweep.bytes);
    enum err error = f->sweep.error;
    for (uint64_t at = offset; error == OK && at < end;) {
        uint64_t piece = MIN(end - at, DB_PAGE_BYTES - at % DB_PAGE_BYTES);
        error = frozen_file_load(f, at);
        if (error == OK) {
            error = sweep_read(&f->sweep, at, (uint8_t *)out + (at - offset), piece);
        }
        at += piece;
    }
    return error;
}

void frozen_file_fill_cache(struct frozen_file *f, bool fills)
{
    f->sweep.fills_cache = fills;
}

void frozen_file_insist_on_disk(struct frozen_file *f)
{
    sweep_insist_on_disk(&f->sweep);
}

uint64_t frozen_file_read_bytes(const struct frozen_file *f)
{
    return f->sweep.read_bytes;
}

uint64_t frozen_file_saved_bytes(const struct frozen_file *f)
{
    return saved_pages_bytes(f->saved);
}
