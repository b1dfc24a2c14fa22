/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_state.h: shared by the files that implement log_db.h: the open raft.db, its *mark* (raft_mark.h), and the state
 * of each group as of the newest transaction.
 *
 * Invariants
 *  1. A group's fields are the contents of its hard_state row, plus the changes that the open transaction will write
 *     (row_dirty) and that the mark needs afterwards (mark_dirty).
 *  2. trimmed_index <= last_log_index; the log holds exactly the entries between them.
 *  3. persist_sequence rises with every persist. The mark never contains anything that is not committed.
 */
#ifndef HOLDFAST_STORE_LOG_STATE_H
#define HOLDFAST_STORE_LOG_STATE_H

#include "log_entries.h"
#include "raft_mark.h"
#include "log_db.h"

struct log_group {
    uint32_t group;
    uint64_t current_term, voted_for;
    uint64_t persist_sequence;
    uint64_t trimmed_index, trimmed_term;
    uint64_t last_log_index, last_log_term;
    uint64_t leader, commit_index; /* as observed; only for operators */
    bool may_not_vote;
    bool lost_entries; /* with may_not_vote: the disk has lost acknowledged entries */
    bool row_dirty, mark_dirty;
    struct raft_mark_slot marked; /* as last written */
};

struct log_db {
    struct db db;
    char *data_dir;
    struct raft_mark *mark;
    struct node_identity identity;
    struct log_group *groups; /* the recovered ones */
    size_t group_count, group_capacity;
    /* A copy from log_db_begin, for a transaction that fails because the disk is full. */
    struct log_group *saved_groups;
    size_t saved_capacity;
    uint64_t saved_cluster_id;
    bool in_batch;
    bool failure_noted;
    char damage_text[DAMAGE_TEXT_MAX]; /* damage found before any group was read; "": none */
    bool lost_commits;                 /* ... and committed transactions were lost */
    bool has_others;                   /* there are other members that can supply what this disk lacks */
    bool sealed;                       /* the mark has the seal of `identity` */
    bool follows_damage;               /* the last run ended because it met damage */
    bool replaced_or_copied;           /* this run has begun a new file, or has called log_keep_copy */

    struct log_entries entries;
    uint64_t cache_fits_mib; /* SQLite's cache has room for a transaction that appends so much */
    /* Since the last checkpoint (log_upkeep.c): */
    uint64_t blocks_in_use_max;
    uint64_t checkpointed_slot, checkpointed_end; /* the greatest slot and the end of the queue then */

    sqlite3_stmt *generation_read, *generation_write;
    sqlite3_stmt *state_read, *state_write, *cluster_write, *node_write;
};

/* The recovered group, or NULL. */
struct log_group *log_group_find(struct log_db *db, uint32_t group);
/* Writes the group's hard_state row; call in a transaction. */
MUST_USE enum err log_group_write(struct log_db *db, const struct log_group *g);
/* Writes the group's mark, without a sync. */
MUST_USE enum err log_group_mark(struct log_db *db, struct log_group *g);
/* Gives the file the format of this feature level, unless it has a newer one; call in a transaction. */
MUST_USE enum err log_follow_level(struct log_db *db, unsigned feature_level);
/* Values of hard_state.may_not_vote, set at a start. */
enum log_doubt {
    LOG_DOUBT_NONE,
    LOG_DOUBT_LOST_ENTRIES, /* acknowledged entries are gone */
    LOG_DOUBT_OTHER,        /* no entry is known to be lost, but a vote or an acknowledgement may be */
};

/*
 * For a group that raft.db does not know. If raft.db knows no cluster either, and the KV table belongs to one, this
 * takes the node's identity from the table and the mark.
 *
 * mark_is_newest  nothing has been written to the mark since raft.db was lost, so it has the newest vote
 * found           becomes true if the identity was taken from the table
 *
 * ERR_IO, ERR_BUSY_FILE, ERR_DISK_FULL
 */
MUST_USE enum err log_identity_restore(struct log_db *db, uint32_t group, const struct kv_meta *kv, bool mark_is_newest,
                                       bool *found);
/*
 * ERR_CLUSTER_MISMATCH: the table belongs to another cluster, so the log must not be applied to it. The ids also differ
 * after `recover`, until its configuration entry is applied. That entry lists the former members, or records that they
 * were removed. ERR_CORRUPT: the cluster id of a file without a seal is damaged.
 */
MUST_USE enum err log_identity_check_table(struct log_db *db, uint32_t group, const struct kv_meta *kv);
/* A random member id, which is never 0. */
uint64_t log_draw_member_id(uint64_t seed);
/* Records the start in the mark, without a sync. */
MUST_USE enum err log_mark_start(struct log_db *db);

/* Removes the seal from the mark (raft_mark.h). Call it before a transaction that changes the identity. Errors as
 * raft_mark_write_seal. */
MUST_USE enum err log_unseal(struct log_db *db);
/* Writes the seal of `identity` into the mark. Call it when the file has that identity, and no check has found it
 * wrong. */
MUST_USE enum err log_seal(struct log_db *db);

/* Opens a raft.db for reading. Errors as db_open. */
MUST_USE enum err log_open_read_only(struct db *db, const char *path, struct problem *problem);
/* log_db_check for a file of another name. */
MUST_USE enum err log_check_file(const char *data_dir, const char *name, struct problem *problem);
/* Call it before a repair commits. Copies the file to LOG_KEPT_NAME, once in a run. A failure is only logged. */
void log_keep_copy(struct log_db *db);

/* Returns the error unchanged, after acting on it. A full disk undoes the open group commit. Other errors except
 * ERR_BUSY_FILE make the handle fail, and one of a write or sync is recorded in the mark for the next start (trap
 * 20). */
enum err log_db_note(struct log_db *db, enum err error);

#endif
