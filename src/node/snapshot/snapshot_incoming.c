/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_incoming.c: see snapshot_incoming.h. */
#include "snapshot_incoming.h"

#include "kv_check.h"
#include "space.h"

#include <stdio.h>
#include <string.h>

static bool is_same(const struct snapshot_incoming *in, const struct snapshot_chunk *c)
{
    return (in->file != NULL || in->complete) && in->from == c->member && in->index == c->index &&
           in->term == c->term && in->total_bytes == c->total_bytes;
}

static void answer(struct actor *raft, const struct snapshot_chunk *c, uint64_t offset, enum err error,
                   const struct kv_meta *meta)
{
    struct snapshot_taken *m = MSG_NEW(struct snapshot_taken, RAFT_CHUNK_TAKEN, NULL);
    m->member = c->member;
    m->index = c->index;
    m->term = c->term;
    m->offset = offset;
    m->error = error;
    if (meta != NULL) {
        m->complete = true;
        m->meta = *meta;
    }
    ACTOR_SEND(raft, m);
}

void snapshot_incoming_discard(struct snapshot_incoming *in, const char *data_dir)
{
    if (in->file == NULL && !in->complete) {
        return;
    }
    kv_incoming_close(&in->file);
    enum err error = kv_generation_remove(data_dir, in->group, in->generation);
    if (error != OK) { /* the next start, or the next snapshot, removes it */
        log_event(LOG_WARNING, "received snapshot not removed", "error=\"%s\"", err_text(error));
    }
    *in = (struct snapshot_incoming){.group = in->group};
}

void snapshot_incoming_installed(struct snapshot_incoming *in)
{
    kv_incoming_close(&in->file);
    *in = (struct snapshot_incoming){.group = in->group};
}

/* If the disk holds only one of the two tables, the replica restarts without the old one, and is repaired. */
static void make_space(const struct snapshot_incoming *in, const char *data_dir, uint64_t generation,
                       const struct snapshot_chunk *c)
{
    char detail[96];
    if (kv_generation_remove(data_dir, in->group, generation + 1) == OK &&
        kv_damage_mark_for_space(data_dir, in->group, generation, c->repairs_per_day,
                                 c->total_bytes + KV_INCOMING_ROOM_BYTES)) {
        (void)snprintf(detail, sizeof(detail), "group %" PRIu32 ": the disk has no space for both", in->group);
        actor_start_again(LOG_WARNING, "replacing kv.db with a snapshot", detail);
    }
}

/* Begin a transfer with its first chunk. */
static enum err begin(struct snapshot_incoming *in, const char *data_dir, uint64_t generation,
                      const struct snapshot_chunk *c)
{
    snapshot_incoming_discard(in, data_dir);
    const struct kv_incoming_source source = {
        .member = c->member, .index = c->index, .term = c->term, .bytes = c->total_bytes};
    enum err error = kv_incoming_begin(data_dir, in->group, generation + 1, &source, &in->file);
    if (error == ERR_DISK_FULL && c->keep_free_bytes == 0) {
        make_space(in, data_dir, generation, c);
    }
    if (error != OK) {
        return error;
    }
    in->from = c->member;
    in->index = c->index;
    in->term = c->term;
    in->total_bytes = c->total_bytes;
    in->generation = generation + 1;
    log_event(LOG_NOTICE, "receiving a snapshot", "index=%" PRIu64 " term=%" PRIu64 " bytes=%" PRIu64 " from=%" PRIu64,
              c->index, c->term, c->total_bytes, kv_incoming_received(in->file));
    return OK;
}

/* Whether the rest of the snapshot would leave too little disk space. This is checked for each chunk, because clients
 * and other snapshots fill the same disk. */
static bool lacks_room(const struct snapshot_incoming *in, const char *data_dir, const struct snapshot_chunk *c)
{
    uint64_t received = in->file != NULL ? kv_incoming_received(in->file) : 0;
    return c->keep_free_bytes > 0 && received <= c->total_bytes &&
           space_lacks(data_dir, c->total_bytes - received + c->keep_free_bytes);
}

/* Removes what was received so far, so that two snapshots do not wait for each other's space. */
static void wait_for_room(struct snapshot_incoming *in, const char *data_dir, const struct snapshot_chunk *c)
{
    snapshot_incoming_discard(in, data_dir);
    in->waits = true;
    log_event(LOG_WARNING, "a new replica waits for disk space",
              "group=%" PRIu32 " bytes=%" PRIu64 " next=\"free disk space, or move the partition to other nodes\"",
              in->group, c->total_bytes);
}

static enum err take(struct snapshot_incoming *in, struct actor *raft, const struct snapshot_chunk *c)
{
    uint64_t received = kv_incoming_received(in->file);
    if (c->offset != received) { /* chunks before it were lost: the answer says where to continue */
        answer(raft, c, received, OK, NULL);
        return OK;
    }
    if (!c->done) {
        enum err error = kv_incoming_write(in->file, c->offset, bytes_view(&c->content));
        if (error == OK) {
            answer(raft, c, kv_incoming_received(in->file), OK, NULL);
        }
        return error;
    }
    if (received != c->total_bytes) {
        return ERR_INVALID;
    }
    struct kv_meta meta;
    enum err error = kv_incoming_complete(in->file, bytes_view(&c->content), &meta);
    kv_incoming_close(&in->file);
    in->complete = error == OK;
    if (error != OK) {
        return error;
    }
    if (meta.applied_index != c->index) {
        return ERR_CORRUPT;
    }
    answer(raft, c, received, OK, &meta);
    return OK;
}

/* Writes the chunk, begins its transfer first if that is new, or drops it. An error ends the transfer. */
static enum err receive(struct snapshot_incoming *in, const char *data_dir, uint64_t generation, struct actor *raft,
                        const struct snapshot_chunk *c)
{
    /* Raft may have passed this chunk on before it heard of the complete file, and may be installing that file by now.
     * So another snapshot must not replace it. The sender repeats the chunk. */
    if (in->complete) {
        return OK;
    }
    /* While the snapshot waits for room, `begin` would create a file and log a line for each repeated chunk. */
    if (in->waits && lacks_room(in, data_dir, c)) {
        return OK;
    }
    if (!is_same(in, c)) {
        in->waits = false;
        enum err error = begin(in, data_dir, generation, c);
        if (error != OK) {
            return error;
        }
    }
    /* Only now is it known how much is missing, because `begin` may have found a part of the file on the disk. */
    if (lacks_room(in, data_dir, c)) {
        wait_for_room(in, data_dir, c);
        return OK;
    }
    return take(in, raft, c);
}

void snapshot_incoming_chunk(struct snapshot_incoming *in, const char *data_dir, uint64_t generation,
                             struct actor *raft, struct snapshot_chunk **chunk)
{
    const struct snapshot_chunk *c = *chunk;
    enum err error = receive(in, data_dir, generation, raft, c);
    if (error != OK) {
        log_event(LOG_WARNING, "snapshot cannot be received", "index=%" PRIu64 " error=\"%s\"", c->index,
                  err_text(error));
        in->complete = in->complete || in->file != NULL; /* so that its file is removed */
        snapshot_incoming_discard(in, data_dir);
        answer(raft, c, 0, error, NULL);
    } else if (in->waits) {
        answer(raft, c, 0, ERR_DISK_FULL, NULL);
    }
    MSG_FREE(*chunk);
}
