/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recovery.h: how groups become consistent with each other after some of them have gone on from a single surviving
 * replica. Such a *forced* group may lack its last writes, and with them its part of a transaction that other groups
 * have. The groups concerned then *go back* to the *cut*, the last revision at which they agree
 * (docs/decisions/0136-online-recovery.md).
 *
 * This header has the state of a group as a recovery sees it, the rule for the cut, and the steps that an online
 * recovery proposes (node/multi/multi_recovery.c). A salvage uses the same rule offline.
 */
#ifndef HOLDFAST_RECOVERY_H
#define HOLDFAST_RECOVERY_H

#include "ledger.h"
#include "transfer.h"

/* ---- the state of a group ---------------------------------------------------------------------------- */

/* A group's part in the newest recovery. A *closed* group neither reads nor changes keys for clients. */
struct closure {
    uint64_t recovery_id; /* steps of earlier attempts are refused */
    bool is_closed;
    bool is_forced;    /* it has gone on from one replica, and has not been reconciled yet */
    bool lacks_ledger; /* forced: that replica was below FEATURE_LEVEL_0_6 */
    bool lost_writes;  /* it was forced or goes back, so its watchers must list again */
    int64_t horizon;   /* forced: the replica had every change of the group up to this revision */
    int64_t certain;   /* forced: it knew its changes up to this revision to be committed */
    int64_t fence;     /* the group decides no commit that began before this revision */
    int64_t cut;       /* it goes back to this revision; 0: it keeps its changes */
    uint64_t undone;   /* going back has passed the changes up to this one ... */
    uint64_t undo_to;  /* ... and ends with this one */
    /* The cut of the last finished recovery in which it went back, and the revision with which it opened then. */
    int64_t last_cut, last_opened;
};

/* A commit that a decider has recorded, and that a participant may not have finished yet. */
struct owed_finish {
    uint32_t group;
    uint64_t number; /* of the PREPARE */
    int64_t revision;
};

/* Owns everything that it points to. Zero-initialised is empty. */
struct group_state {
    uint32_t group;
    int64_t revision, compact_revision;
    bool has_ledger;
    bool serves_none;
    struct bytes from, to; /* the keys that it serves, as in partition.h */
    /* Its newest split or merge. While `holds_moved`, it has all rows of these keys, but does not serve them. */
    uint64_t transfer_id, transfer_dropped;
    enum transfer_role transfer_role;
    bool holds_moved;
    struct bytes moved_from, moved_to;
    uint64_t prepared; /* the number of the PREPARE that holds it; 0: none */
    uint32_t decider;
    struct owed_finish *owed;
    size_t owed_count, owed_capacity;
    struct closure closure;
    struct ledger ledger;
    bool is_from_backup; /* no replica is left; `revision` is that of the backup. Not encoded */
    bool goes_back;      /* set by recovery_find_cut. Not encoded */
};

void group_state_free(struct group_state *s);
void group_state_encode(const struct group_state *s, struct buffer *out);
/* *out is overwritten; free it also after an error. ERR_MALFORMED. */
MUST_USE enum err group_state_decode(struct view in, struct group_state *out);
void closure_encode(const struct closure *c, struct buffer *out);
void closure_decode(struct reader *in, struct closure *out);

/* Marks the state as that of a group which goes on from one replica, unless it is marked already. certain: as in
 * struct closure. */
void group_state_force(struct group_state *s, int64_t certain);

/* ---- the cut ----------------------------------------------------------------------------------------- */

struct recovery_cut {
    int64_t revision; /* 0: the groups agree, and none goes back */
    /* A group that would have to go back, but has compacted that revision; NULL: there is none. */
    const struct group_state *compacted;
};

/*
 * Finds the cut, and sets `goes_back` in the groups that must go back to it. Those are the groups that disagree, and
 * all that have shared a later revision with one that goes back. Every other group keeps all its changes.
 *
 * A prepared group whose decider owes it a FINISH counts as having that commit, so its state is advanced. Any other
 * prepared group counts as having aborted.
 */
struct recovery_cut recovery_find_cut(struct group_state *states, size_t count);

/* ---- steps ------------------------------------------------------------------------------------------- */

/*
 * The second field of COMMAND_RECOVERY, whose number is the recovery's id. Each step may come twice. A step of an
 * earlier attempt is refused with ERR_ABORTED. Unless the comment says otherwise, a step is inside COMMAND_AT, waits
 * while the group is prepared, and is answered with the group's state.
 */
enum recovery_kind {
    /* The survivor appends it together with its new configuration, without COMMAND_AT. It closes the group. In
     * group 0, `data` is the time in milliseconds as u64, to which the revision of users and roles jumps. */
    RECOVERY_FORCED,
    /* Raises the fence, and takes a step towards serving exactly [from, to). Repeat it until the transfer's role is
     * OVER, and drop the foreign rows while it is DROPS (transfer.h). ERR_INVALID: it lacks rows of these keys. */
    RECOVERY_FIT,
    /* Closes the group. If `revision` is not 0, the group is to go back to it. ERR_COMPACTED. */
    RECOVERY_CLOSE,
    /* Undoes some changes after the cut. The result says `more` until none is left. */
    RECOVERY_UNDO,
    /* In group 0: the group `group` has keys of the leases `data`. The answer is the ids of those that do not exist. */
    RECOVERY_JOIN_LEASES,
    /* Deletes some keys of the leases `data`, and the leases without keys. The result says `more` until all go. */
    RECOVERY_END_LEASES,
    /* Ends the recovery in this group. After lost writes, it compacts all history and cancels the watchers. */
    RECOVERY_OPEN,
    /* These two belong to a split or merge, and have the id 0. LOOK only returns the source's state. INHERIT gives it
     * to the target as `data`, whose ledger then tells what the imported rows depend on. */
    RECOVERY_LOOK,
    RECOVERY_INHERIT,
};

struct recovery_step {
    enum recovery_kind kind;
    uint32_t group;   /* of the group that the step is about */
    int64_t revision; /* forced: `certain`; fit: up to which adopted rows are compacted; close: the cut */
    bool flag;        /* forced: lacks_ledger; fit: the group is to serve no keys */
    struct view from, to;
    struct view data; /* lease ids as u64 each, or an encoded struct group_state */
};

/* Encoding appends, decoding borrows views. ERR_MALFORMED. */
void recovery_step_encode(const struct recovery_step *s, struct buffer *out);
MUST_USE enum err recovery_step_decode(struct view in, struct recovery_step *out);

#endif
