/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage_tail.h: applies the *tail* of a group's log, the entries that its table lacks, for salvage.c. It uses the
 * node's own state machine, whose changes stay in memory. Neither raft.db nor the table is written.
 *
 * The whole tail counts, as in a recovery, because the survivor cannot know which of the last entries were committed.
 * If the group is then prepared for a two-phase commit, it finishes that by the decider's record, or else aborts it.
 */
#ifndef HOLDFAST_FILES_SALVAGE_TAIL_H
#define HOLDFAST_FILES_SALVAGE_TAIL_H

#include "recovery.h"

/* raft.db, and the decisions of the groups that were replayed so far. */
struct salvage_log;

/* A raft.db that is missing or cannot be read counts as empty. */
struct salvage_log *salvage_log_open(const char *data_dir);
void salvage_log_close(struct salvage_log **log);
/* The generation of the table that belongs to the group's log; 0 if it is not known. */
uint64_t salvage_log_generation(const struct salvage_log *log, uint32_t group);

/* Zero-initialised is a tail that was not applied. */
struct salvage_tail {
    bool is_applied;    /* the following fields describe the group after the tail, which may be empty */
    bool is_incomplete; /* the log has, or may have, later entries that cannot be applied to this table */
    struct group_state state;
    uint64_t map_version;   /* as in struct kv_served */
    struct bytes map;       /* of group 0; empty: there is none */
    struct kv_batch *batch; /* the changes; NULL: none */
    int64_t lease_revision; /* the newest one at which a lease has ended in a data group; 0: none */

    /* Of salvage_tail_select. */
    struct kv_history *rows; /* the newest row of each key in `batch`, in key order */
    size_t row_count, row_capacity;
    uint64_t *ended; /* the changes that large deletions have ended, ascending */
    size_t ended_count, ended_capacity;
};

/* Call it for the groups in ascending order, so that each decider precedes its participants. meta: of the table. If the
 * table is too corrupt for the state machine, the tail is not applied. */
void salvage_tail_apply(struct salvage_log *log, uint32_t group, const struct kv_meta *meta, struct salvage_tail *out);
void salvage_tail_free(struct salvage_tail *t);

/* Chooses the revision for `rows` and the following functions. */
void salvage_tail_select(struct salvage_tail *t, int64_t revision);
/* Whether `rows` has the key. Its rows in the table are then out of date. */
bool salvage_tail_has(const struct salvage_tail *t, struct view key);
/* Whether a large deletion, which leaves no row in `rows`, has deleted the key after this change. */
bool salvage_tail_ends(const struct salvage_tail *t, uint64_t change);

#endif
