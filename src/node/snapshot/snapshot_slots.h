/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_slots.h: the life of one snapshot in the snapshot actor, from the freeze of kv.db to the removal of its
 * files. snapshot_outgoing.h sends it, or table_hash.h hashes it.
 *
 *   FREE -> FREEZING -------------------------> READY -> REMOVING -> FREE
 *                    \-> COPYING -> FILLING -/
 *
 * The lower path is for a client of a cluster with partitions, which gets the keys of all groups in one file
 * (kv_merged). An error leads to REMOVING from any state.
 */
#ifndef HOLDFAST_NODE_SNAPSHOT_SLOTS_H
#define HOLDFAST_NODE_SNAPSHOT_SLOTS_H

#include "node/node_actors.h"

enum slot_state { SLOT_FREE, SLOT_FREEZING, SLOT_COPYING, SLOT_FILLING, SLOT_READY, SLOT_REMOVING };

/* Set the first three fields, which are borrowed, and zero the rest. */
struct snapshot_slot {
    const struct node_actors *links;
    const char *data_dir;
    uint32_t number;

    bool is_wiped; /* as in struct kv_frozen; the owner may set it until the table is frozen */
    enum slot_state state;
    uint64_t fill_id; /* as in struct snapshot_request */
    uint64_t begun_us;
    struct kv_snapshot *snapshot;
    struct kv_merged *merged;
};

/* Asks the flush actor to freeze kv.db. Give its answer to snapshot_slot_frozen. */
void snapshot_slot_begin(struct snapshot_slot *s, uint64_t fill_id, uint64_t now_us);

/* Errors are those of kv_snapshot.h. After an error, call snapshot_slot_end. */
MUST_USE enum err snapshot_slot_frozen(struct snapshot_slot *s, const struct snapshot_frozen *m);
/* Copies or verifies a slice. hurry: a receiver waits for the verification. *more: call again at once. */
MUST_USE enum err snapshot_slot_work(struct snapshot_slot *s, bool hurry, uint64_t now_us, bool *more);
/* For a slot that is FILLING. Also ERR_MALFORMED. */
MUST_USE enum err snapshot_slot_fill(struct snapshot_slot *s, const struct snapshot_fill *m);

/* For a slot that is READY. */
const struct kv_snapshot_facts *snapshot_slot_facts(const struct snapshot_slot *s);
MUST_USE enum err snapshot_slot_read(struct snapshot_slot *s, uint64_t offset, struct bytes *out);

/* Begins to remove the files, which snapshot_slot_work does in slices. */
void snapshot_slot_end(struct snapshot_slot *s);
/* One such slice. */
void snapshot_slot_shrink(struct snapshot_slot *s);
/* Removes the files at once, also those of an earlier process, unless the slot is in use. */
void snapshot_slot_remove_unused(struct snapshot_slot *s);
/* Frees the memory, and leaves the files. */
void snapshot_slot_close(struct snapshot_slot *s);

#endif
