/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_snapshot.c: reads a frozen KV table (store/sqlite/frozen_file.h) as the bytes of a file, and verifies its rows.
 *
 * The verification is a scan that follows the stream at a short distance, so it finds its pages in the blocks that the
 * stream has just read. A scrub is the same, with a stream that comes from the disk and goes nowhere. All reads of a
 * page must agree, so a scrub also notices if a page that the scan took from the cache differs from the disk.
 *
 * File names contain a slot number, not a log index. So the files that a crash left are found without listing a
 * directory, which an SQLite VFS cannot do.
 */
#include "kv_snapshot.h"

#include "kv_image.h"
#include "store/kv/kv_meta.h"
#include "kv_scrub.h"
#include "store/kv/kv_schema.h"
#include "store/sqlite/vfs_file.h"

#include <stdio.h>

#define SCAN_DISTANCE_BYTES (FROZEN_KEPT_BYTES / 4)
#define SCAN_CACHE_KIB      2048
#define SLOT_NAME_MAX       64

struct kv_snapshot {
    struct frozen_file *file;
    struct kv_snapshot_facts facts;
    uint64_t stream_offset; /* the furthest that kv_snapshot_read has come */
    struct kv_scrub *scan;  /* NULL: it has passed */
    bool is_scrub;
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

/* ---- reading --------------------------------------------------------------------------------------- */

static enum err read_facts(struct kv_snapshot *s)
{
    struct db *db = frozen_file_db(s->file);
    struct kv_cursor meta = {.db = db, .table = TABLE_META}, system = {.db = db, .table = TABLE_SYSTEM};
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
    return frozen_file_error(s->file, error);
}

static enum err open_file(struct kv_snapshot *s, const char *data_dir, const struct kv_frozen *frozen)
{
    char *path = NULL, *saved_path = NULL;
    enum err error = kv_slot_path(data_dir, frozen->group, frozen->slot, KV_SLOT_PAGES, &saved_path);
    if (error == OK) {
        error = kv_path(data_dir, frozen->group, frozen->generation, &path);
    }
    const struct db_settings db = {.path = path,
                                   .name = "snapshot of kv.db",
                                   .application_id = DB_APPLICATION_KV,
                                   .format = KV_DB_FORMAT,
                                   .first_format = DB_FORMAT_0_1,
                                   .cache_kib = SCAN_CACHE_KIB};
    const struct frozen_settings settings = {.db = db,
                                             .saved_path = saved_path,
                                             .page_count = frozen->page_count,
                                             .is_wiped = frozen->is_wiped,
                                             .fills_cache = s->facts.bytes <= KV_STRUCTURE_FAST_BYTES};
    if (error == OK) {
        error = frozen_file_open(&settings, &s->file);
    }
    mem_free(path);
    mem_free(saved_path);
    return error;
}

enum err kv_snapshot_open(const char *data_dir, const struct kv_frozen *frozen, struct kv_snapshot **out)
{
    struct kv_snapshot *s = mem_zalloc(sizeof(*s));
    s->facts.bytes = (uint64_t)frozen->page_count * DB_PAGE_BYTES;
    enum err error = open_file(s, data_dir, frozen);
    if (error == OK) {
        error = read_facts(s);
    }
    if (error != OK) {
        kv_snapshot_close(&s);
        return error;
    }
    s->scan = kv_scrub_on(frozen_file_db(s->file), KV_STRUCTURE_FAST_BYTES);
    *out = s;
    return OK;
}

const struct kv_snapshot_facts *kv_snapshot_facts(const struct kv_snapshot *s)
{
    return &s->facts;
}

struct frozen_file *kv_image_file(struct kv_snapshot *s)
{
    return s->file;
}

uint64_t kv_snapshot_saved_bytes(const struct kv_snapshot *s)
{
    return frozen_file_saved_bytes(s->file);
}

enum err kv_snapshot_read(struct kv_snapshot *s, uint64_t offset, void *out, size_t size)
{
    s->stream_offset = MAX(s->stream_offset, offset + size);
    return frozen_file_read(s->file, offset, out, size);
}

bool kv_snapshot_verify_is_due(const struct kv_snapshot *s)
{
    return s->scan != NULL && kv_scrub_offset(s->scan) + SCAN_DISTANCE_BYTES < s->stream_offset;
}

enum err kv_snapshot_verify(struct kv_snapshot *s)
{
    ASSERT(!s->facts.verified && frozen_file_error(s->file, OK) == OK);
    uint64_t bytes = 0;
    bool done = false;
    enum err error = frozen_file_error(s->file, kv_scrub_step(s->scan, &bytes, &done));
    if (error != OK) {
        return error;
    }
    s->facts.verified_bytes += bytes;
    if (done) {
        s->facts.verified = true;
        s->facts.sums_differ = kv_scrub_had_checksums(s->scan) && kv_scrub_needs_lookups(s->scan);
        kv_scrub_close(&s->scan);
    }
    return OK;
}

void kv_snapshot_begin_scrub(struct kv_snapshot *s, uint64_t structure_bytes_max)
{
    ASSERT(s->stream_offset == 0 && s->facts.verified_bytes == 0);
    frozen_file_insist_on_disk(s->file);
    frozen_file_fill_cache(s->file, s->facts.bytes <= structure_bytes_max);
    kv_scrub_close(&s->scan);
    s->scan = kv_scrub_on(frozen_file_db(s->file), structure_bytes_max);
    s->is_scrub = true;
}

enum err kv_snapshot_scrub(struct kv_snapshot *s, struct kv_scrub_progress *out)
{
    ASSERT(s->is_scrub);
    enum err error = OK;
    if (s->stream_offset < s->facts.bytes && !kv_snapshot_verify_is_due(s)) {
        error = frozen_file_load(s->file, s->stream_offset);
        s->stream_offset = MIN(s->stream_offset + FROZEN_BLOCK_BYTES, s->facts.bytes);
    } else {
        error = kv_snapshot_verify(s);
    }
    *out = (struct kv_scrub_progress){
        .read_bytes = frozen_file_read_bytes(s->file),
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
    frozen_file_close(&freed->file);
    mem_free(freed);
}
