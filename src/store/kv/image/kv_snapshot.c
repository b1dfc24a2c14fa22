/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_snapshot.c: reads a frozen KV table (store/sqlite/saved_pages.h) as the bytes of a file, and verifies its rows.
 *
 * The verification is a scan on a connection whose reads this module serves from the frozen image. The scan follows the
 * stream at a short distance, and takes its pages from the blocks that the stream has just read. So the file is read
 * once, and past the page cache (sweep.h). A scrub is the same, with a stream that comes from the disk and goes
 * nowhere. By invariant 1, it also notices if a page that the scan took from the cache differs from the disk.
 *
 * Invariants
 *  1. Every read of a page gives the same bytes, or fails. So what is sent is what the scan has verified, even if the
 *     disk corrupts a page between the two reads.
 *  2. The image is not in WAL mode. It is a single file that any sqlite3 can open, also without write permission.
 *  3. Dead bytes are wiped before the scan sees a page. So the scan also verifies the result of the wipe.
 *
 * File names contain a slot number, not a log index. So the files that a crash left are found without listing a
 * directory, which an SQLite VFS cannot do.
 */
#include "kv_snapshot.h"

#include "kv_image.h"
#include "store/kv/kv_meta.h"
#include "kv_scrub.h"
#include "store/kv/kv_schema.h"
#include "store/sqlite/page_wipe.h"
#include "store/sqlite/saved_pages.h"
#include "store/sqlite/vfs_file.h"

#include <stdio.h>
#include <string.h>

#define SCAN_DISTANCE_BYTES (SWEEP_BLOCKS_KEPT / 4 * SWEEP_BLOCK_BYTES)
#define SCAN_CACHE_KIB      2048
#define SLOT_NAME_MAX       64
#define HEADER_VERSIONS_AT  18 /* two bytes of SQLite's header: 2 in WAL mode, otherwise 1 */

struct kv_snapshot {
    struct db db;
    struct saved_pages_reader *saved;
    struct kv_snapshot_facts facts;
    struct sweep sweep;    /* it keeps the first error, whose reason SQLite would hide */
    struct page_wipe wipe; /* without `read`: dead bytes stay */

    uint32_t *checksums;    /* for each page; 0: not read yet */
    uint64_t stream_offset; /* the furthest that kv_snapshot_read has come */

    struct kv_scrub *scan; /* NULL: it has passed */
};

/* ---- the files of a slot --------------------------------------------------------------------------- */

static const char *const slot_suffixes[] = {KV_SLOT_PAGES, KV_SLOT_MERGED};

enum err kv_slot_path(const char *data_dir, uint32_t group, uint32_t slot, const char *suffix, char **out)
{
    char name[SLOT_NAME_MAX];
    (void)snprintf(name, sizeof(name), "group-%" PRIu32 "/snapshot-%" PRIu32 "%s", group, slot, suffix);
    return vfs_path(data_dir, name, out);
}

enum err kv_snapshot_remove(const char *data_dir, uint32_t group, uint32_t slot)
{
    enum err error = OK;
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(slot_suffixes); i++) {
        char *path = NULL;
        error = kv_slot_path(data_dir, group, slot, slot_suffixes[i], &path);
        if (error == OK) {
            error = db_files_remove(path);
        }
        mem_free(path);
    }
    return error;
}

static bool shrink_file(const char *path)
{
    struct vfs_file *file = NULL;
    uint64_t bytes = 0;
    bool exists = false;
    if (vfs_file_exists(path, &exists) != OK || !exists || vfs_file_open_write(path, &file) != OK) {
        return false;
    }
    /* The sync is for journaling file systems, which free blocks only at a commit. */
    bool shrunk = vfs_file_size(file, &bytes) == OK && bytes > KV_SNAPSHOT_SHRINK_BYTES &&
                  vfs_file_truncate(file, bytes - KV_SNAPSHOT_SHRINK_BYTES) == OK && vfs_file_sync(file) == OK;
    vfs_file_close(&file);
    return shrunk;
}

bool kv_snapshot_shrink(const char *data_dir, uint32_t group, uint32_t slot)
{
    bool shrunk = false;
    for (size_t i = 0; !shrunk && i < ARRAY_COUNT(slot_suffixes); i++) {
        char *path = NULL;
        shrunk = kv_slot_path(data_dir, group, slot, slot_suffixes[i], &path) == OK && shrink_file(path);
        mem_free(path);
    }
    return shrunk;
}

/* ---- pages ----------------------------------------------------------------------------------------- */

/* Invariant 1. */
static enum err compare_with_earlier_read(struct kv_snapshot *s, uint32_t page, const uint8_t *data)
{
    uint32_t checksum = checksum32(view_of(data, DB_PAGE_BYTES)) | 1;
    if (s->checksums[page] == 0) {
        s->checksums[page] = checksum;
    }
    return s->checksums[page] == checksum ? OK : ERR_CORRUPT;
}

/* Invariant 2. Other values are corruption, which the scan must see. */
static void leave_wal_mode(uint8_t *header)
{
    if (memcmp(header + HEADER_VERSIONS_AT, "\2\2", 2) == 0) {
        memset(header + HEADER_VERSIONS_AT, 1, 2);
    }
}

static enum err read_for_wipe(void *context, uint64_t offset, uint8_t page[DB_PAGE_BYTES])
{
    struct kv_snapshot *s = context;
    enum err error = sweep_peek(&s->sweep, offset, page);
    return error == OK ? saved_pages_overlay(s->saved, (uint32_t)(offset / DB_PAGE_BYTES), 1, page) : error;
}

static enum err turn_into_image(void *context, uint64_t offset, uint64_t size, uint8_t *pages)
{
    struct kv_snapshot *s = context;
    uint32_t first = (uint32_t)(offset / DB_PAGE_BYTES), count = (uint32_t)(size / DB_PAGE_BYTES);
    enum err error = saved_pages_overlay(s->saved, first, count, pages);
    for (uint64_t at = 0; error == OK && s->wipe.read != NULL && at < size; at += DB_PAGE_BYTES) {
        error = page_wipe(&s->wipe, offset + at, pages + at);
    }
    for (uint32_t i = 0; error == OK && i < count; i++) {
        error = compare_with_earlier_read(s, first + i, pages + (size_t)i * DB_PAGE_BYTES);
    }
    if (offset == 0) {
        leave_wal_mode(pages);
    }
    return error;
}

enum err kv_snapshot_read(struct kv_snapshot *s, uint64_t offset, void *out, size_t size)
{
    uint64_t end = offset + size;
    ASSERT(end <= s->facts.bytes);
    s->stream_offset = MAX(s->stream_offset, end);
    enum err error = s->sweep.error;
    for (uint64_t at = offset; error == OK && at < end;) {
        uint64_t piece = MIN(end - at, DB_PAGE_BYTES - at % DB_PAGE_BYTES);
        error = sweep_load(&s->sweep, at - at % SWEEP_BLOCK_BYTES, SWEEP_BLOCK_BYTES);
        if (error == OK) {
            error = sweep_read(&s->sweep, at, (uint8_t *)out + (at - offset), piece);
        }
        at += piece;
    }
    return error;
}

/* ---- the connection of the scan -------------------------------------------------------------------- */

static int image_read(void *context, void *out, int size, sqlite3_int64 offset)
{
    struct kv_snapshot *s = context;
    uint64_t at = (uint64_t)offset;
    if (at >= s->facts.bytes || at % DB_PAGE_BYTES + (uint64_t)size > DB_PAGE_BYTES) {
        return SQLITE_CORRUPT; /* the header has a wrong page size or page count */
    }
    return sweep_read(&s->sweep, at, out, (size_t)size) == OK ? SQLITE_OK : SQLITE_IOERR_READ;
}

static enum err read_facts(struct kv_snapshot *s)
{
    struct kv_cursor meta = {.db = &s->db, .table = TABLE_META}, system = {.db = &s->db, .table = TABLE_SYSTEM};
    struct kv_state state = {0};
    struct kv_bounds bounds = {0};
    enum err error = kv_state_read(&meta, &state);
    if (error == OK) {
        error = kv_bounds_read(&system, &state, &bounds);
    }
    s->facts.applied_index = state.applied_index;
    s->facts.applied_term = state.applied_term;
    s->facts.revision = state.revision;
    s->facts.has_checksums = state.has_checksums;
    s->facts.partitioned = bounds.partitioned;
    kv_bounds_free(&bounds);
    kv_cursor_free(&system);
    return error;
}

static enum err open_files(struct kv_snapshot *s, const char *data_dir, const struct kv_frozen *frozen)
{
    char *path = NULL;
    enum err error = kv_slot_path(data_dir, frozen->group, frozen->slot, KV_SLOT_PAGES, &path);
    if (error != OK) {
        return error;
    }
    error = saved_pages_open(path, frozen->page_count, &s->saved);
    mem_free(path);
    if (error != OK) {
        return ERR_IO;
    }
    error = kv_path(data_dir, frozen->group, frozen->generation, &path);
    if (error != OK) {
        return error;
    }
    const struct db_settings settings = {.path = path,
                                         .name = "snapshot of kv.db",
                                         .application_id = DB_APPLICATION_KV,
                                         .format = KV_DB_FORMAT,
                                         .first_format = DB_FORMAT_0_1,
                                         .cache_kib = SCAN_CACHE_KIB,
                                         .image = {.read = image_read, .context = s, .bytes = s->facts.bytes}};
    struct problem problem;
    bool created = false;
    error = db_open(&s->db, &settings, &created, &problem);
    mem_free(path);
    return error;
}

enum err kv_snapshot_open(const char *data_dir, const struct kv_frozen *frozen, struct kv_snapshot **out)
{
    struct kv_snapshot *s = mem_zalloc(sizeof(*s));
    s->facts.bytes = (uint64_t)frozen->page_count * DB_PAGE_BYTES;
    s->checksums = mem_zalloc(frozen->page_count * sizeof(*s->checksums));
    s->sweep = (struct sweep){.db = &s->db,
                              .bytes = s->facts.bytes,
                              .fills_cache = s->facts.bytes <= KV_STRUCTURE_FAST_BYTES,
                              .on_read = turn_into_image,
                              .context = s};
    if (frozen->is_wiped) {
        s->wipe = (struct page_wipe){.read = read_for_wipe, .context = s, .page_count = frozen->page_count};
    }
    enum err error = open_files(s, data_dir, frozen);
    if (error == OK) {
        error = read_facts(s);
    }
    if (error != OK) {
        error = kv_image_error(s, error);
        kv_snapshot_close(&s);
        return error;
    }
    s->scan = kv_scrub_on(&s->db, KV_STRUCTURE_FAST_BYTES);
    kv_scrub_use_sweep(s->scan, &s->sweep);
    *out = s;
    return OK;
}

const struct kv_snapshot_facts *kv_snapshot_facts(const struct kv_snapshot *s)
{
    return &s->facts;
}

struct db *kv_image_db(struct kv_snapshot *s)
{
    return &s->db;
}

struct sweep *kv_image_sweep(struct kv_snapshot *s)
{
    return &s->sweep;
}

enum err kv_image_error(const struct kv_snapshot *s, enum err error)
{
    return s->sweep.error != OK ? s->sweep.error : error;
}

bool kv_snapshot_verify_is_due(const struct kv_snapshot *s)
{
    return s->scan != NULL && kv_scrub_offset(s->scan) + SCAN_DISTANCE_BYTES < s->stream_offset;
}

enum err kv_snapshot_verify(struct kv_snapshot *s)
{
    ASSERT(!s->facts.verified && s->sweep.error == OK);
    uint64_t bytes = 0;
    bool done = false;
    enum err error = kv_scrub_step(s->scan, &bytes, &done);
    if (s->sweep.error != OK) {
        return s->sweep.error;
    }
    s->facts.verified_bytes += bytes;
    if (done) {
        s->facts.verified = true;
        s->facts.sums_differ = kv_scrub_had_checksums(s->scan) && kv_scrub_needs_lookups(s->scan);
        kv_scrub_close(&s->scan);
    }
    return error;
}

void kv_snapshot_begin_scrub(struct kv_snapshot *s, uint64_t structure_bytes_max)
{
    ASSERT(s->stream_offset == 0 && s->facts.verified_bytes == 0);
    sweep_insist_on_disk(&s->sweep);
    s->sweep.fills_cache = s->facts.bytes <= structure_bytes_max;
    kv_scrub_close(&s->scan);
    s->scan = kv_scrub_on(&s->db, structure_bytes_max);
    kv_scrub_use_sweep(s->scan, &s->sweep);
}

enum err kv_snapshot_scrub(struct kv_snapshot *s, struct kv_scrub_progress *out)
{
    ASSERT(s->sweep.reads_disk);
    enum err error = OK;
    if (s->stream_offset < s->facts.bytes && !kv_snapshot_verify_is_due(s)) {
        error = sweep_load(&s->sweep, s->stream_offset, SWEEP_BLOCK_BYTES);
        s->stream_offset = MIN(s->stream_offset + SWEEP_BLOCK_BYTES, s->facts.bytes);
    } else {
        error = kv_snapshot_verify(s);
    }
    *out = (struct kv_scrub_progress){
        .read_bytes = s->sweep.read_bytes,
        .saved_bytes = saved_pages_bytes(s->saved),
        .permille = (uint32_t)(999 * s->stream_offset / s->facts.bytes),
        .done = error == OK && s->facts.verified && s->stream_offset == s->facts.bytes,
    };
    if (error != OK || s->scan == NULL || !kv_scrub_needs_lookups(s->scan)) {
        return error;
    }
    return kv_scrub_had_checksums(s->scan) ? ERR_CORRUPT : ERR_INVALID;
}

void kv_snapshot_close(struct kv_snapshot **s)
{
    struct kv_snapshot *freed = *s;
    *s = NULL;
    if (freed == NULL) {
        return;
    }
    kv_scrub_close(&freed->scan);
    sweep_free(&freed->sweep);
    page_wipe_free(&freed->wipe);
    db_close(&freed->db);
    saved_pages_close(&freed->saved);
    mem_free(freed->checksums);
    mem_free(freed);
}
