/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_db.h: raft.db: the log, term and vote of each group, and the identity of the node. The log actor writes it.
 *
 * Order of calls: log_db_open, then log_db_recover for each group, then any number of group commits (log_db_begin,
 * changes, log_db_commit). log_db_maintain, log_db_give_back and log_db_sync_mark belong between transactions.
 */
#ifndef HOLDFAST_LOG_DB_H
#define HOLDFAST_LOG_DB_H

#include "base.h"
#include "entry.h"
#include "membership.h"
#include "raft.h"
#include "store.h"

struct log_db;

#define LOG_KEPT_NAME "raft-damaged.db" /* in data_dir: the newest damaged raft.db */

/* Checks the structure of the raft.db of a stopped node, and the checksum of each entry. It writes nothing. ERR_CORRUPT
 * and other errors are explained in `problem`. */
MUST_USE enum err log_db_check(const char *data_dir, struct problem *problem);

/* Identity of this node, drawn when the data directory is empty. */
struct node_identity {
    char cluster[MEMBER_NAME_MAX + 1]; /* the configuration's cluster name */
    char name[MEMBER_NAME_MAX + 1];    /* the configuration's node name */
    uint64_t member_id;                /* random, never 0 */
    uint64_t cluster_id;               /* 0 until the node belongs to a cluster */
    uint64_t boot_number;              /* number of starts of this data directory, 1 the first time */
};

/* The state of one group, as log_db_recover found it; free with log_recovered_free. */
struct log_recovered {
    uint64_t current_term, voted_for;
    uint64_t trimmed_index, trimmed_term;
    uint64_t last_log_index, last_log_term; /* = trimmed_* for an empty log */
    uint64_t applied_index;                 /* the replica goes on after it */
    struct raft_term_run *term_runs;
    size_t term_run_count;
    uint64_t persist_sequence;
    bool damaged;                      /* the disk has lost or changed acknowledged data */
    char damage_text[DAMAGE_TEXT_MAX]; /* the damage, for the log line */
    bool may_not_vote;                 /* durable flag: damaged now, or earlier and not caught up since */
    bool lost_entries;                 /* ... and acknowledged entries are gone from this disk */
    /* from the last log_db_observe that was written: entries up to it are committed */
    uint64_t observed_commit_index;
    struct configuration configuration; /* the newest CONFIG entry in the log ... */
    uint64_t configuration_index;       /* ... count 0 and index 0: none */
};

/*
 * Opens or creates data_dir/raft.db. Before SQLite opens it, raft.mark (the *mark*, store.h) is read, and the WAL is
 * scanned for a valid commit frame after an invalid one (trap 22).
 *
 * data_dir       borrowed; must exist
 * cluster, node  names from the configuration; ERR_IDENTITY if an existing file has others
 * seed           randomness for a new member id
 * problem        out on error: one sentence that says what is wrong and what to do
 *
 * Increases boot_number durably. ERR_NEWER_FORMAT, ERR_IO, ERR_IDENTITY. ERR_CORRUPT: the file cannot be repaired.
 */
MUST_USE enum err log_db_open(const char *data_dir, const char *cluster, const char *node, uint64_t seed,
                              struct log_db **out, struct problem *problem);
/* Syncs the mark and closes. NULL is fine. */
void log_db_close(struct log_db **db);
/* Frees cached pages, and empties a long WAL. Errors as log_db_maintain. */
MUST_USE enum err log_db_release_idle(struct log_db *db);
/* The node's identity. log_db_recover may change it: if raft.db was lost, the identity comes from the KV table. */
void log_db_identity(const struct log_db *db, struct node_identity *out);
/* Call before log_db_recover. has_others: other members can supply what this disk lacks. Without them, a log that
 * starts after the end of the KV table is refused and left unchanged. */
void log_db_set_has_others(struct log_db *db, bool has_others);

/* Whether raft.db or raft.mark has a trace of the group. Then the group must not begin again on this disk, because it
 * may have voted. ERR_IO */
MUST_USE enum err log_db_knows_group(struct log_db *db, uint32_t group, bool *out);
/*
 * Gives up this node's replica of a group other than 0, in a transaction of its own: deletes its entries, and forgets
 * its table. Term and vote stay. If the node returns to the group, it does not vote until it has caught up, because it
 * has forgotten entries that it acknowledged. Call log_db_recover again then.
 *
 * ERR_IO, ERR_BUSY_FILE, ERR_DISK_FULL
 */
MUST_USE enum err log_db_drop_group(struct log_db *db, uint32_t group);
/* Whether the group was dropped, and not recovered since. ERR_IO */
MUST_USE enum err log_db_was_dropped(struct log_db *db, uint32_t group, bool *out);
/*
 * Begins the log of a new group, in one transaction: empty, after the entry of index and term 1 that stands for the
 * group's first state, in term 1 and without a vote. Call it before log_db_recover of a group whose first state is in
 * kv. It changes nothing if this disk knows the group.
 *
 * ERR_IO, ERR_BUSY_FILE, ERR_DISK_FULL
 */
MUST_USE enum err log_db_begin_group(struct log_db *db, uint32_t group, const struct kv_meta *kv);

/*
 * Reads the state of a group, checks every row, and repairs what it can. Call it once per group after log_db_open, not
 * in a transaction.
 *
 * kv   borrowed; from that group's KV table. Its generation is recorded in raft.db. An applied_index beyond the last
 *      entry, or an entry of another term there, proves damage too. The log then restarts after kv->applied_index.
 *      A damaged table counts as ending where the log begins.
 * out  if the log holds no CONFIG entry, configuration is kv->configuration, and configuration_index is its
 *      applied_index
 *
 * A damaged group gets the durable may-not-vote flag before this returns. persist_sequence, term and vote are the
 * greater ones of file and mark. Entries from the first bad row on are removed; the leader sends them again.
 *
 * ERR_IO, ERR_BUSY_FILE, ERR_DISK_FULL; ERR_CORRUPT: the file cannot be repaired. These change nothing:
 * ERR_TOO_FAR_BEHIND: entries between kv->applied_index and the log's start are missing, and no other member can supply
 * them. ERR_CLUSTER_MISMATCH: the table belongs to another cluster.
 */
MUST_USE enum err log_db_recover(struct log_db *db, uint32_t group, const struct kv_meta *kv,
                                 struct log_recovered *out);
void log_recovered_free(struct log_recovered *r);

/* The generation of the group's KV table that belongs to this log; 0 for a new group. */
MUST_USE enum err log_db_generation(struct log_db *db, uint32_t group, uint64_t *out);
/* Call it in the transaction of the persist that restarts the log after a snapshot (traps 46 and 58). */
MUST_USE enum err log_db_set_generation(struct log_db *db, uint32_t group, uint64_t generation);

/* Reads entries from..to (inclusive), up to bytes_max but at least one. ERR_NOT_FOUND if `from` is trimmed or beyond
 * the end; ERR_CHECKSUM, ERR_IO. */
MUST_USE enum err log_db_read(struct log_db *db, uint32_t group, uint64_t from, uint64_t to, uint64_t bytes_max,
                              struct entries **out);

/* Reads all entries after `after` up to `last` into one block; NULL if there are none. For the start of a group. Errors
 * as log_db_read. */
MUST_USE enum err log_db_read_after(struct log_db *db, uint32_t group, uint64_t after, uint64_t last,
                                    struct entries **out);

/*
 * Begins a group commit. Any number of persists, trims and settings may follow, then log_db_commit.
 *
 * ERR_BUSY_FILE: another program has locked the file. Nothing was begun: report the delay and try again. ERR_DISK_FULL,
 * here or from any call up to the commit: the transaction was rolled back. Repeat all of it when there is room. Every
 * other error is final.
 */
MUST_USE enum err log_db_begin(struct log_db *db);
/* Writes term and vote in one row, truncation, a restart after a snapshot, entries and the damage flag. persist is
 * borrowed. If it has a reset_index, set the generation in the same transaction. */
MUST_USE enum err log_db_persist(struct log_db *db, uint32_t group, const struct raft_persist *persist);
/* For operators who read the file: the leader as this node knows it (0: none), and the known commit index. The values
 * are written with the group's next persist, without a disk write of their own, so the file may have older ones.
 * Callable at any time. */
void log_db_observe(struct log_db *db, uint32_t group, uint64_t leader_id, uint64_t commit_index);
MUST_USE enum err log_db_set_cluster_id(struct log_db *db, uint64_t cluster_id);
/* Trims the log up to and including through_index, but deletes at most rows_max rows. *more: some are left (trap
 * 23). */
MUST_USE enum err log_db_trim(struct log_db *db, uint32_t group, uint64_t through_index, uint32_t rows_max, bool *more);
/* Runs COMMIT with synchronous=FULL, then writes the mark, with an fdatasync only when term or vote changed. Every
 * error but ERR_DISK_FULL is final. ERR_DISK_FULL is final too if it came from the mark; then the next log_db_begin
 * fails. */
MUST_USE enum err log_db_commit(struct log_db *db);
/* Call between transactions. Runs at most one checkpoint: when the WAL is past the soft limit and `idle`, or
 * past the hard limit. Unless room on the disk is `tight`, both limits grow with the recent entries. */
MUST_USE enum err log_db_maintain(struct log_db *db, bool idle, bool tight);
/* For a full disk, where the WAL cannot grow: runs a checkpoint, so that the next commit writes from the WAL's start.
 * Errors as log_db_maintain. */
MUST_USE enum err log_db_restart_wal(struct log_db *db);
/* Call between transactions. Gives a slice of raft.db's free pages back to the file system. scarce: the disk is short
 * of room. *more: call again soon. ERR_BUSY_FILE, ERR_DISK_FULL: nothing was done, try again later. */
MUST_USE enum err log_db_give_back(struct log_db *db, bool scarce, bool *more);
/* Call about once a second. Syncs the mark if it was written since, and checks that the names of file and WAL still
 * refer to the open files: ERR_CORRUPT if not (trap 57). */
MUST_USE enum err log_db_sync_mark(struct log_db *db);

/* The newest starts of other members that this node has seen. ERR_IO */
MUST_USE enum err log_db_member_starts(struct log_db *db, struct member_starts *out);
/* Records these starts, durably. Do not call it in a transaction. ERR_IO, ERR_DISK_FULL */
MUST_USE enum err log_db_set_member_starts(struct log_db *db, const struct member_starts *starts);
/* Gives the node a new member id, durably: given_id, or if that is 0 one that is drawn from the seed. Not in a
 * transaction; afterwards the handle can only be closed. ERR_IO, ERR_BUSY_FILE, ERR_DISK_FULL */
MUST_USE enum err log_db_renew(struct log_db *db, uint64_t given_id, uint64_t seed);
/* As log_db_renew, for a node whose log is empty. It also forgets the cluster that it was joining. */
MUST_USE enum err log_db_leave(struct log_db *db, uint64_t seed);

/* ---- a file that cannot be repaired: ERR_CORRUPT or ERR_CHECKSUM from any call ------------------------ */

/* What is wrong, if the handle has failed because the file is damaged; else NULL. Borrowed. */
const char *log_db_damage(const struct log_db *db);
/* Records in the mark that this run ends because of that damage. ERR_IO, ERR_DISK_FULL */
MUST_USE enum err log_db_note_damage(struct log_db *db);
/* Whether starting again is useless: the previous run also ended because of damage, and this run either found none at
 * its start or has not caught up since. */
bool log_db_new_start_has_not_helped(struct log_db *db);
/* Whether raft.mark says that raft.db is this node's. ERR_IDENTITY: it is another node's. ERR_NOT_FOUND: it does not
 * say. ERR_IO */
MUST_USE enum err log_db_find_owner(const char *data_dir, const char *cluster, const char *node);
/* Copies the rows of the closed raft.db into a new file, if only its structure is damaged. *done: that has worked, and
 * the old file is LOG_KEPT_NAME now. ERR_IO. ERR_DISK_FULL: there is no room to try it, and nothing has changed. */
MUST_USE enum err log_db_rebuild(const char *data_dir, bool *done);
/* Renames a closed raft.db to LOG_KEPT_NAME, durably. The next log_db_open finds it lost. ERR_IO */
MUST_USE enum err log_db_set_aside(const char *data_dir);

void log_db_figures(struct log_db *db, struct db_figures *out);

#endif
