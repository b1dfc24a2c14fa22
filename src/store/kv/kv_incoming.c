/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_incoming.c: receives a table in chunks from another node and writes it under the next generation's name. When the
 * file is complete and its digest matches, it is synced. The node does not use the file until raft.db records its
 * generation (traps 46 and 58).
 *
 * Chunks are accepted only in order. After a break, the sender asks how much has arrived (kv_incoming_received). The
 * break may be a restart of this process: kv-<n>.db-part records whose copy the unfinished file is.
 *
 * The file is synced from time to time, so that no other sync has to wait for much of it. That gives no guarantee. If a
 * power cut lost part of the file, the digest of the whole does not match, and the transfer starts again from the
 * beginning.
 */
#include "store/db.h"

#include "base/sha256.h"
#include "store/host_files.h"
#include "kv_meta.h"
#include "kv_schema.h"
#include "kv_snapshot.h"
#include "store/vfs_file.h"

#include <string.h>

#define KV_INCOMING_ROOM_BYTES (UINT64_C(16) << 20) /* to stay free besides the table */
#define KV_INCOMING_CACHE_KIB  256
#define KV_INCOMING_READ_BYTES ((size_t)65536)

struct kv_incoming {
    char *path;
    char *part_path;
    struct vfs_file *file;
    uint64_t generation;
    uint64_t bytes, received, synced;
    struct sha256 digest;
};

/* ---- the beginning of a copy ------------------------------------------------------------------------- */

enum { PART_MEMBER, PART_INDEX, PART_TERM, PART_BYTES, PART_CHECKSUM, PART_WORDS };

static void part_words(const struct kv_incoming_source *source, uint64_t out[PART_WORDS])
{
    out[PART_MEMBER] = source->member;
    out[PART_INDEX] = source->index;
    out[PART_TERM] = source->term;
    out[PART_BYTES] = source->bytes;
    out[PART_CHECKSUM] = checksum64(view_of(out, PART_CHECKSUM * sizeof(*out)));
}

static enum err part_is_of(const char *part_path, const struct kv_incoming_source *source, bool *out)
{
    uint64_t wanted[PART_WORDS];
    uint64_t found[PART_WORDS];
    struct vfs_file *file = NULL;
    part_words(source, wanted);
    *out = false;
    enum err error = vfs_file_open_read(part_path, &file);
    if (error == OK) {
        error = vfs_file_read(file, 0, found, sizeof(found));
        *out = error == OK && memcmp(found, wanted, sizeof(found)) == 0;
    }
    vfs_file_close(&file);
    return error == ERR_NOT_FOUND || error == ERR_TRUNCATED ? OK : error;
}

static enum err part_write(const char *part_path, const struct kv_incoming_source *source)
{
    uint64_t words[PART_WORDS];
    struct vfs_file *file = NULL;
    part_words(source, words);
    enum err error = vfs_file_open_write(part_path, &file);
    if (error == OK) {
        error = vfs_file_write(file, 0, words, sizeof(words));
    }
    vfs_file_close(&file);
    return error;
}

/*
 * Continues an interrupted transfer. The bytes that the file already has are read again, because the digest must
 * include them.
 */
static enum err resume(struct kv_incoming *in)
{
    uint64_t size = 0;
    enum err error = vfs_file_size(in->file, &size);
    if (error != OK || size > in->bytes) {
        return error;
    }
    uint8_t *block = mem_alloc(KV_INCOMING_READ_BYTES);
    while (error == OK && in->received < size) {
        uint64_t left = size - in->received;
        size_t piece = left < KV_INCOMING_READ_BYTES ? (size_t)left : KV_INCOMING_READ_BYTES;
        error = vfs_file_read(in->file, in->received, block, piece);
        if (error == OK) {
            sha256_add(&in->digest, view_of(block, piece));
            in->received += piece;
        }
    }
    mem_free(block);
    return error;
}

/* Opens the file with the bytes that have come from this source before, or else an empty one. */
static enum err open_file(struct kv_incoming *in, const char *data_dir, uint32_t group,
                          const struct kv_incoming_source *source)
{
    bool same = false;
    enum err error = kv_path(data_dir, group, in->generation, &in->path);
    if (error != OK) {
        return error;
    }
    error = kv_part_path(data_dir, group, in->generation, &in->part_path);
    if (error != OK) {
        return error;
    }
    error = part_is_of(in->part_path, source, &same);
    if (error != OK) {
        return error;
    }
    if (!same) {
        error = kv_generation_remove(data_dir, group, in->generation);
        if (error != OK) {
            return error;
        }
        error = part_write(in->part_path, source);
        if (error != OK) {
            return error;
        }
    }
    error = vfs_file_open_write(in->path, &in->file);
    if (error != OK) {
        return error;
    }
    return same ? resume(in) : OK;
}

static enum err check_room(const struct kv_incoming *in, const char *data_dir)
{
    uint64_t free_bytes = 0;
    enum err error = host_free_bytes(data_dir, &free_bytes);
    if (error != OK) {
        return error;
    }
    bool fits = free_bytes >= KV_INCOMING_ROOM_BYTES && free_bytes - KV_INCOMING_ROOM_BYTES >= in->bytes - in->received;
    return fits ? OK : ERR_DISK_FULL;
}

enum err kv_incoming_begin(const char *data_dir, uint32_t group, uint64_t generation,
                           const struct kv_incoming_source *source, struct kv_incoming **out)
{
    struct kv_incoming *in = mem_zalloc(sizeof(*in));
    in->generation = generation;
    in->bytes = source->bytes;
    sha256_start(&in->digest);
    enum err error = open_file(in, data_dir, group, source);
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
    if (offset != in->received || chunk.size > in->bytes - in->received) {
        return ERR_INVALID;
    }
    enum err error = vfs_file_write(in->file, offset, chunk.data, chunk.size);
    if (error != OK) {
        return error;
    }
    sha256_add(&in->digest, chunk);
    in->received += chunk.size;
    if (in->received - in->synced < KV_COPY_SYNC_BYTES) {
        return OK;
    }
    in->synced = in->received;
    return vfs_file_sync(in->file);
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
static enum err check_file(struct kv_incoming *in, struct view sha256, struct kv_meta *out)
{
    uint8_t found[SHA256_BYTES];
    sha256_finish(&in->digest, found);
    enum err error = view_equal(sha256, view_of(found, sizeof(found))) ? vfs_file_sync(in->file) : ERR_CHECKSUM;
    vfs_file_close(&in->file); /* before SQLite opens it (trap 57) */
    if (error != OK) {
        return error;
    }
    return read_table(in->path, out);
}

enum err kv_incoming_complete(struct kv_incoming *in, struct view sha256, struct kv_meta *out)
{
    ASSERT(in->received == in->bytes);
    ASSERT(in->file != NULL);
    struct kv_meta meta = {.generation = in->generation};
    enum err error = check_file(in, sha256, &meta);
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
    sha256_drop(&freed->digest);
    vfs_file_close(&freed->file);
    mem_free(freed->part_path);
    mem_free(freed->path);
    mem_free(freed);
}
