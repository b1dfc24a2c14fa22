/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_hash.h: the snapshot actor's hashes of kv.db, for clients and for the comparison between members. They are
 * computed one at a time.
 *
 * A hash reads a frozen image (snapshot_slots.h), so neither checkpoints nor compaction wait for it. If the table
 * cannot be frozen, for example on a full disk, the hash uses one long read transaction instead.
 *
 * An error ends only the hash that it concerns. If it was corruption, a scan of kv.db follows at once.
 */
#ifndef HOLDFAST_NODE_TABLE_HASH_H
#define HOLDFAST_NODE_TABLE_HASH_H

#include "snapshot_slots.h"
#include "table_scan.h"

#define HASHES_MAX 64 /* that wait; further requests are rejected */

/* Set `slot` as snapshot_slots.h says and `scan`, which is borrowed. Zero the rest.
 *
 * Invariant: while the slot is freezing or the hasher is open, they serve requests[0]. */
struct table_hash {
    struct snapshot_slot slot;
    struct table_scan *scan;

    struct kv_hasher *hasher;
    struct snapshot_request *requests[HASHES_MAX];
    size_t count;
    bool is_paced; /* no one waits for the current hash */
    uint64_t next_us;
};

/* The request moves. */
void table_hash_on_request(struct table_hash *h, struct snapshot_request *request);
void table_hash_on_frozen(struct table_hash *h, const struct snapshot_frozen *m);
/* Drops a client's request. A hash that has begun is finished anyway, and the client actor drops its response. */
void table_hash_cancel(struct table_hash *h, uint64_t number);
/* Fails the current hash, because a received snapshot has replaced its table. */
void table_hash_on_install(struct table_hash *h);
/* Does a slice if one is due. Returns when to call again; UINT64_MAX: after the next message. */
uint64_t table_hash_work(struct table_hash *h, uint64_t now_us);
void table_hash_free(struct table_hash *h);

#endif
