/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_incoming.c: receives a table in chunks from another node and writes it under the next generation's name. When the
 * file is complete and its digest matches, it is synced. The node does not use the file until raft.db records its
 * generation (traps 46 and 58).
 *
 * Chunks are accepted only in order. After a break, the sender asks how much has arrived (kv_incoming_received). The
 * break may be a restart of this process: kv-<n>.db-part records whose copy the unfinished file is.
 *
 * The file is synced from time to time, so that no other sync has to wait for much of it. The part file then records
 * the size and the page sum, so the transfer resumes there even after a power cut.
 */
#include "store/sqlite/db.h"

#include "store/host_files.h"
#include "store/kv/kv_meta.h"
#include "store/kv/kv_schema.h"
#include "kv_snapshot.h"
#include "store/sqlite/vfs_file.h"
#include "stream_digest.h"

#include <string.h>

#define KV_INCOMING_CACHE_KIB 256
#ifndef HOLDFAST_SMALL_BOUNDS
#define KV_INCOMING_SYNC_BYTES (UINT64_C(32) << 20)
#else /* the simulator: small files */
#define KV_INCOMING_SYNC_BYTES (UINT64_C(32) << 10)
#endif

struct kv_incoming {
    char *path;
    char *part_path;
    struct vfs_file *file;
    uint64_t generation;
    struct kv_incoming_source source;
    uint64_t received, synced;
    struct stream_digest digest;
};

/* ---- the beginning of a copy ------------------------------------------------------------------------- */

/* The part file. is_page_sum is always 1; a transfer that was begun with another digest is not resumed. */
struct part {
    uint64_t member, index, term, bytes, is_page_sum;
    uint64_t synced, page_sum;
    uint64_t checksum; /* of the other fields */
};

static struct part part_of(const struct kv_incoming_source *source, uint64_t synced, uint64_t page_sum)
{
    struct part part = {.member = source->member,
                        .index = source->index,
                        .term = source->term,
                        .bytes = source->bytes,
                        .is_page_sum = 1,
                        .synced = synced,
                        .page_sum = page_sum};
    part.checksum = checksum64(view_of(&part, offsetof(struct part, checksum)));
    return part;
}

/* *same: the part file is intact and of this source. */
static enum err part_read(const struct kv_incoming *in, struct part *out, bool *same)
{
    struct vfs_file *file = NULL;
    *same = false;
    enum err error = vfs_file_open_read(in->part_path, &file);
    if (error == OK) {
        error = vfs_file_read(file, 0, out, sizeof(*out));
    }
    if (error == OK) {
        const struct part wanted = part_of(&in->source, out->synced, out->page_sum);
        *same = memcmp(out, &wanted, sizeof(wanted)) == 0;
    }
    vfs_file_close(&file);
    return error == ERR_NOT_FOUND || error == ERR_TRUNCATED ? OK : error;
}

static enum err part_write(const struct kv_incoming *in)
{
    ASSERT(in->synced == in->received);
    const struct part part = part_of(&in->source, in->synced, in->digest.page_sum);
    return vfs_file_store(in->part_path, view_of(&part, sizeof(part)));
}

/* Continues an interrupted transfer. */
static enum err resume(struct kv_incoming *in, const struct part *part)
{
    uint64_t size = 0;
    enum err error = vfs_file_size(in->file, &size);
    if (error != OK || size > in->source.bytes || size < part->synced) {
        return error;
    }
    in->received = in->synced = part->synced;
    in->digest.page_sum = part->page_sum;
    return vfs_file_truncate(in->file, part->synced); /* so that check_room does not count the rest twice */
}

/* Opens the file with the bytes that have come from this source before, or else an empty one. */
static enum err open_file(struct kv_incoming *in, const char *data_dir, uint32_t group)
{
    struct part part = {0};
    bool same = false;
    enum err error = kv_path(data_dir, group, in->generation, &in->path);
    if (error != OK) {
        return error;
    }
    error = kv_part_path(data_dir, group, in->generation, &in->part_path);
    if (error != OK) {
        return error;
    }
    error = part_read(in, &part, &same);
    if (error != OK) {
        return error;
    }
    if (!same) {
        error = kv_generation_remove(data_dir, group, in->generation);
        if (error != OK) {
            return error;
        }
        error = part_write(in);
        if (error != OK) {
            return error;
        }
    }
    error = vfs_file_open_write(in->path, &in->file);
    if (error != OK) {
        return error;
    }
    return same ? resume(in, &part) : OK;
}

static enum err check_room(const struct kv_incoming *in, const char *data_dir)
{
    uint64_t free_bytes = 0;
    enum err error = host_free_bytes(data_dir, &free_bytes);
    if (error != OK) {
        return error;
    }
    bool fits =
        free_bytes >= KV_INCOMING_ROOM_BYTES && free_bytes - KV_INCOMING_ROOM_BYTES >= in->source.bytes - in->received;
    return fits ? OK : ERR_DISK_FULL;
}

enum err kv_incoming_begin(const char *data_dir, uint32_t group, uint64_t generation,
                           const struct kv_incoming_source *source, struct kv_incoming **out)
{
    struct kv_incoming *in = mem_zalloc(sizeof(*in));
    in->generation = generation;
    in->source = *source;
    in->digest.is_page_sum = true;
    enum err error = open_file(in, data_dir, group);
    if (error == OK) {
        error = check_room(in, data_dir);
    }
    if (error != OK) {
        kv_incoming_close(&in);
        return error;
    }
    *out = in;
    return OK;
}

/* ---- chunks ------------------------------------------------------------------------------------------- */

enum err kv_incoming_write(struct kv_incoming *in, uint64_t offset, struct view chunk)
{
    if (offset != in->received || chunk.size > in->source.bytes - in->received ||
        !stream_digest_may_cut(&in->digest, chunk.size)) {
        return ERR_INVALID;
    }
    enum err error = vfs_file_write(in->file, offset, chunk.data, chunk.size);
    if (error != OK) {
        return error;
    }
    stream_digest_add(&in->digest, chunk);
    in->received += chunk.size;
    if (in->received - in->synced < KV_INCOMING_SYNC_BYTES) {
        return OK;
    }
    in->synced = in->received;
    error = vfs_file_sync(in->file);
    return error == OK ? part_write(in) : error;
}

uint64_t kv_incoming_received(const struct kv_incoming *in)
{
    return in->received;
}

static enum err read_table(const char *path, struct kv_meta *out)
{
    struct db db = {0};
    struct problem problem = {""};
    enum err error = kv_connect(&db, path, "received kv.db", KV_INCOMING_CACHE_KIB, &problem);
    if (error == OK) {
        error = kv_meta_read(&db, out, NULL);
    }
    db_close(&db);
    return error;
}

/* Checks the digest of the file, makes it durable, closes it, and reads it as a table. */
static enum err check_file(struct kv_incoming *in, struct view digest, struct kv_meta *out)
{
    uint8_t found[STREAM_DIGEST_BYTES];
    stream_digest_finish(&in->digest, found);
    enum err error = view_equal(digest, view_of(found, sizeof(found))) ? vfs_file_sync(in->file) : ERR_CHECKSUM;
    vfs_file_close(&in->file); /* before SQLite opens it (trap 57) */
    if (error != OK) {
        return error;
    }
    return read_table(in->path, out);
}

enum err kv_incoming_complete(struct kv_incoming *in, struct view digest, struct kv_meta *out)
{
    ASSERT(in->received == in->source.bytes);
    ASSERT(in->file != NULL);
    struct kv_meta meta = {.generation = in->generation};
    enum err error = check_file(in, digest, &meta);
    enum err removed = vfs_file_remove(in->part_path); /* the file is complete, or useless */
    if (error != OK) {
        return error;
    }
    if (removed == OK) {
        *out = meta;
    }
    return removed;
}

void kv_incoming_close(struct kv_incoming **in)
{
    struct kv_incoming *freed = *in;
    *in = NULL;
    if (freed == NULL) {
        return;
    }
    stream_digest_free(&freed->digest);
    vfs_file_close(&freed->file);
    mem_free(freed->part_path);
    mem_free(freed->path);
    mem_free(freed);
}
