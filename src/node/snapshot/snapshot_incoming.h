/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_incoming.h: the part of the snapshot actor that writes the snapshot which a leader sends to this node. The
 * chunks go into a new file beside the table in use (kv_snapshot.h, kv_incoming). There is one transfer at a time: a
 * chunk of a newer snapshot ends an older transfer.
 *
 * Each chunk is answered by RAFT_CHUNK_TAKEN, which says how much was received or why the transfer failed. The
 * exception is a snapshot of a sender before 0.5 that waits for disk space. Without an answer that sender keeps its
 * copy of the file, instead of making one after the other.
 */
#ifndef HOLDFAST_NODE_SNAPSHOT_INCOMING_H
#define HOLDFAST_NODE_SNAPSHOT_INCOMING_H

#include "node/message.h"

/* Zero-initialised except for the group: no transfer. */
struct snapshot_incoming {
    uint32_t group;
    struct kv_incoming *file; /* NULL: none */
    uint64_t from, index, term, total_bytes;
    uint64_t generation;
    bool complete;
    bool waits; /* for disk space, without a file */
};

/* Take a chunk and free the message. generation: of the table in use. */
void snapshot_incoming_chunk(struct snapshot_incoming *in, const char *data_dir, uint64_t generation,
                             struct actor *raft, struct snapshot_chunk **chunk);
/* Give the transfer up and remove its file. */
void snapshot_incoming_discard(struct snapshot_incoming *in, const char *data_dir);
/* The received file is the table in use now. */
void snapshot_incoming_installed(struct snapshot_incoming *in);

#endif
