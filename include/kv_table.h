/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_table.h: kv.db, the KV table of a group: its rows, the batches that change them, one writer and many readers.
 *
 * The apply actor fills a batch. The flush actor writes it in one transaction (kv_writer) and removes rows that
 * compaction has superseded. The apply actor reads the table on a connection of its own (kv_reader).
 */
#ifndef HOLDFAST_KV_TABLE_H
#define HOLDFAST_KV_TABLE_H

#include "base.h"
#include "extents.h"
#include "membership.h"
#include "store.h"
#include "system_rows.h"

/* ---- rows ------------------------------------------------------------------------------------------ */

/* A change id: the main revision, and the order within it (sub). It is one integer of 43 + 20 bits, for SQLite. */
#define CHANGE_SUB_BITS 20
#define REVISION_MAX    ((INT64_C(1) << (63 - CHANGE_SUB_BITS)) - 1)
#define CHANGE_SUB_MAX  ((UINT64_C(1) << CHANGE_SUB_BITS) - 1)
static inline uint64_t change_id(int64_t revision, uint32_t sub)
{
    return ((uint64_t)revision << CHANGE_SUB_BITS) | sub;
}
static inline int64_t change_revision(uint64_t id)
{
    return (int64_t)(id >> CHANGE_SUB_BITS);
}

/* How far the row at this depth jumps back (src/kv/history.h). `depth` is written greedily as a sum of numbers 2^k - 1,
 * and the width is the least term. depth > 0. */
static inline uint64_t history_jump_width(uint64_t depth)
{
    ASSERT(depth > 0);
    ASSERT(depth < (UINT64_C(1) << 62));
    uint64_t rest = depth;
    uint64_t term = 0;
    while (rest > 0) {
        /* The greatest 2^k - 1 <= rest, since rest + 1 >= 2^k. */
        term = (UINT64_C(1) << (63 - (unsigned)__builtin_clzll(rest + 1))) - 1;
        rest -= term;
    }
    return term;
}

/* The newest state of a key: a row of the small table `current`. */
struct kv_current {
    struct view key;
    uint64_t change;         /* change id of the newest revision */
    int64_t create_revision; /* 0 for a deleted key */
    int64_t version;         /* 0 for a deleted key */
    int64_t lease;
    uint64_t depth; /* the number of history rows in the key's chain so far, for the jump pointers */
    bool deleted;   /* a tombstone is the newest revision */
};

/* A row of the append-only table `history`. */
struct kv_history {
    uint64_t change;
    struct view key;
    struct view value;
    int64_t create_revision, version, lease;
    bool deleted;
    uint64_t previous_change; /* the key's revision before this one; 0: none */
    uint64_t jump_change;     /* an older revision of the key, for quick reads in the past; 0: none */
};

/* A row of the table `leases`; times in cluster time. */
struct kv_lease {
    int64_t id;
    int64_t ttl_s;
    uint64_t deadline_us;
    uint64_t granted_us;
};

/* ---- batches --------------------------------------------------------------------------------------- */

/*
 * The keys that one deletion ended, in key order. Their tombstones have the changes first_change, first_change + 1 ...
 * A key is named by the change of its last state, whose row is in kv.db or in the same batch.
 */
struct kv_deleted_keys {
    struct kv_deleted_keys *next; /* a newer deletion of the batch */
    uint64_t first_change;
    struct bytes first_key;
    uint64_t *previous_changes; /* owned */
    size_t count;
};

/* Where a batch has a row of history. */
struct kv_batch_place {
    size_t piece, offset;
};

/* A batch of changes for the flush actor. History rows are added in change order while entries are applied, current
 * rows in key order when the batch is sealed. */
struct kv_batch {
    uint64_t number;
    uint64_t applied_index, applied_term;
    int64_t revision;
    int64_t compact_revision;
    uint64_t cluster_time_us;
    uint64_t digest;
    uint32_t memory_cut_permille;  /* for mem_cut of the writer's page cache */
    struct configuration *members; /* to write to the members table; NULL: unchanged. Owned. */
    struct buffer *history;        /* encoded rows, in pieces: one large buffer would be copied each time it grows */
    size_t piece_count, piece_capacity;
    struct kv_batch_place last_history; /* the row that was added last */
    size_t history_count;
    size_t history_bytes, history_capacity; /* of all pieces */
    struct buffer current;
    size_t current_count;
    struct kv_deleted_keys *deleted; /* large deletions; owned */
    struct buffer leases;
    size_t lease_count;
    struct buffer system;
    size_t system_count;
    /* Rows of keys that went to another group: those with changes in (after, through]. They are removed last. */
    struct kv_dropped {
        struct bytes from, to;
        uint64_t after, through; /* through 0: none */
    } dropped;
};
/* The first batch of a new table: entry 1 of term 1, revision 1, and a configuration without members. */
struct kv_batch *kv_batch_create_first(uint64_t cluster_id, unsigned feature_level);
void kv_batch_add_history(struct kv_batch *b, const struct kv_history *row);
/* Replaces the previous_change of a row. */
void kv_batch_relink(struct kv_batch *b, struct kv_batch_place place, uint64_t previous_change);
void kv_batch_add_current(struct kv_batch *b, const struct kv_current *row);
/* Adds the current state of a lease; ended: it does not exist any more. The last call for a lease counts. */
void kv_batch_add_lease(struct kv_batch *b, const struct kv_lease *row, bool ended);
/* Adds a row of the table `system`, in place of one with the same name. The cluster must use feature level 2. */
void kv_batch_add_system(struct kv_batch *b, struct view name, struct view value, bool removed);
void kv_batch_free(struct kv_batch **b);

/* ---- files ----------------------------------------------------------------------------------------- */

#define KV_WRITER_KEPT_BYTES_MAX (UINT64_C(64) << 20) /* of pages, in the writer of group 0 between two batches */

/*
 * Finds the generation to open. This is the one that raft.db names. If only the next generation's file exists, raft.db
 * has lost the switch to it. Then it is the next one; raft.db is damaged, and its log restarts after that table. If
 * neither exists, raft.db was lost or has a damaged number. Then it is the newest generation that exists. ERR_IO.
 */
MUST_USE enum err kv_generation_find(const char *data_dir, uint32_t group, uint64_t named, uint64_t *out);
/*
 * Removes the generations before and after the current one, which a finished or interrupted installation left. A
 * damaged one is kept aside (kv_check.h). ERR_IO.
 */
MUST_USE enum err kv_generations_clean(const char *data_dir, uint32_t group, uint64_t current);
/* Removes all files of a group other than 0, which are closed. After a crash meanwhile they are not usable. ERR_IO. */
MUST_USE enum err kv_group_remove(const char *data_dir, uint32_t group);
MUST_USE enum err kv_generation_remove(const char *data_dir, uint32_t group, uint64_t generation);

/* ---- the writer ------------------------------------------------------------------------------------ */

struct kv_writer;
/* Opens or creates data_dir/group-<g>/kv-<generation>.db and the link kv.db. With synchronous=FULL, a committed batch
 * is a durable batch (trap 59). */
MUST_USE enum err kv_writer_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_writer **out,
                                 struct kv_meta *meta, struct problem *problem);
void kv_writer_close(struct kv_writer **w);
/* Closes the writer of a node that stops. It leaves the -wal and -shm, which sqlite3 needs if its user may only
 * read. */
void kv_writer_leave(struct kv_writer **w);
/* Frees cached pages. */
void kv_writer_release_idle(struct kv_writer *w);
/* Writes history, current, applied_index and members in one transaction, with the batch's share of compaction. ERR_IO,
 * ERR_DISK_FULL; ERR_BUSY_FILE: another program has locked the file, and nothing was written: try again;
 * ERR_FOREIGN_WRITE: another program has written to it. */
MUST_USE enum err kv_writer_write(struct kv_writer *w, const struct kv_batch *batch);
/* Opens or creates a table, writes one batch, and closes it. Errors are those of kv_writer_open and kv_writer_write. */
MUST_USE enum err kv_writer_write_once(const char *data_dir, uint32_t group, uint64_t generation,
                                       const struct kv_batch *batch, struct problem *problem);
/* Removes rows that no client may read any more, as of the compact_revision that was written last
 * (src/store/kv/kv_compact.h). Runs one slice of some milliseconds; call it between batches. ERR_BUSY_FILE as
 * kv_writer_write. */
MUST_USE enum err kv_writer_compact_slice(struct kv_writer *w);
/* Whether all rows have a checksum. */
bool kv_writer_has_checksums(const struct kv_writer *w);
/* Whether the format has checksums, but some older rows have none yet. */
bool kv_writer_lacks_checksums(const struct kv_writer *w);
/* Gives checksums to a slice of these rows. Errors as kv_writer_write. */
MUST_USE enum err kv_writer_backfill_slice(struct kv_writer *w);
/* Whether the writer has found damage within the file. */
bool kv_writer_is_damaged(const struct kv_writer *w);
/* As kv_reader_mark_damaged. */
MUST_USE enum err kv_writer_mark_damaged(const struct kv_writer *w, const char **reason);
/* Keeps the rows that a read at this revision needs, although it may be compacted; INT64_MAX: no such read. Not below a
 * compact_revision that was written before. */
void kv_writer_hold(struct kv_writer *w, int64_t revision);
/* How much one slice does, and how many rows are collected before any is deleted; for tests. */
struct kv_compact_bounds {
    uint64_t window_max, look_rows, rows_max;
};
void kv_writer_set_compact_bounds(struct kv_writer *w, const struct kv_compact_bounds *bounds);
/* While compaction is deferred, dead rows may take up a part of the table, which makes deleting them cheaper. */
void kv_writer_defer_compaction(struct kv_writer *w, bool defers);
/* Whether a compaction may have rows left to remove. */
bool kv_writer_has_dead_rows(const struct kv_writer *w);
/* The same, without the work that is deferred. */
bool kv_writer_compacting(const struct kv_writer *w);
/* Whether the last batch has left some of its share of compaction to slices. Run them before the next batch. */
bool kv_writer_owes_compaction(const struct kv_writer *w);
/* All rows that a compaction at or below this revision removes are gone. */
int64_t kv_writer_compacted(const struct kv_writer *w);
/* Call between transactions: runs a checkpoint when the WAL is past its limit, or always if idle. */
MUST_USE enum err kv_writer_maintain(struct kv_writer *w, bool idle);
/* Call before a batch or slice. *pinned: the WAL is past its limit, and would grow further because of a reader. */
MUST_USE enum err kv_writer_prepare_restart(struct kv_writer *w, bool *pinned);
/* Whether the last commit was a batch whose pages the next batch will probably change again (docs/decisions/0007). Then
 * only an idle kv_writer_maintain runs a checkpoint. So the WAL takes at most KV_WRITER_KEPT_BYTES_MAX of pages besides
 * the next batch. */
bool kv_writer_postpones_checkpoint(const struct kv_writer *w);
/* Gives a slice of kv.db's free pages back to the file system. Arguments and errors are those of log_db_give_back. */
MUST_USE enum err kv_writer_give_back(struct kv_writer *w, bool scarce, bool *more);
/* Whether the table is frozen for a snapshot, an export or a hash. */
bool kv_writer_is_being_copied(const struct kv_writer *w);
/* Starts or continues to remove free pages and all remains of deleted rows from kv.db and its WAL. Do not call it while
 * kv_writer_is_being_copied. Errors are those of purge_slice (src/store/sqlite/purge.h). */
MUST_USE enum err kv_writer_purge_slice(struct kv_writer *w, bool *done);
/* How many pages the last transaction wrote. */
uint64_t kv_writer_commit_pages(const struct kv_writer *w);
void kv_writer_figures(struct kv_writer *w, struct db_figures *out);

/* ---- readers --------------------------------------------------------------------------------------- */

struct kv_reader;
MUST_USE enum err kv_reader_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_reader **out,
                                 struct problem *problem);
void kv_reader_close(struct kv_reader **r);
/* Sizes the page cache by mem_cut. The next read reports any error. */
void kv_reader_cut_cache(struct kv_reader *r, uint32_t cut_permille);
/* Frees cached pages, and the row of history that was returned last. */
void kv_reader_release_idle(struct kv_reader *r);
/* All reads until this call share one snapshot of the committed data. Call it to see later commits, and as soon as
 * there is nothing more to read, because an open snapshot keeps the WAL from restarting. Not during a scan. Harmless
 * without a snapshot. */
void kv_reader_release(struct kv_reader *r);
/* Whether a snapshot is open. */
bool kv_reader_is_open(const struct kv_reader *r);
/* Marks the file as damaged (kv_check.h). *reason is replaced if the reader has found the damage itself; then it is
 * borrowed from the reader. ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err kv_reader_mark_damaged(const struct kv_reader *r, const char **reason);
/* Sets how the following reads treat uncached pages, and returns the previous setting. */
enum on_miss kv_reader_on_miss(struct kv_reader *r, enum on_miss on_miss);
/* Like kv_reader_on_miss with MISS_IS_NOTED. waits: how often the same query has waited for the disk before.
 * misses_wanted: the extents that are enough for this attempt; SIZE_MAX: as many as the reader can note. */
void kv_reader_begin_attempt(struct kv_reader *r, uint32_t waits, size_t misses_wanted);
/* Returns to MISS_WAITS. The caller owns the extents, which are empty if no read has missed. */
struct extents kv_reader_end_attempt(struct kv_reader *r);
/* Whether the attempt has noted any miss, and whether it should stop looking for more. */
bool kv_reader_has_missed(const struct kv_reader *r);
bool kv_reader_has_enough_misses(const struct kv_reader *r);
/* Whether reads have missed the cache lately. */
bool kv_reader_is_cold(const struct kv_reader *r);
/* The disk reads that misses have caused so far. */
uint64_t kv_reader_misses(const struct kv_reader *r);
/* Borrowed. */
const char *kv_reader_path(const struct kv_reader *r);
/* Starts to read a row of `history` from the disk, and does not wait. The next read reports any error. */
void kv_reader_prefetch(struct kv_reader *r, uint64_t change);

/* Rows are checked against their checksums, and are valid until the next call on the reader. ERR_NOT_FOUND, ERR_IO,
 * ERR_CORRUPT. */
MUST_USE enum err kv_reader_current(struct kv_reader *r, struct view key, struct kv_current *out);
MUST_USE enum err kv_reader_history(struct kv_reader *r, uint64_t change, struct kv_history *out);
/* The size of this row's value, without reading the value. So it is not checked. */
MUST_USE enum err kv_reader_value_size(struct kv_reader *r, uint64_t change, size_t *out);
/* Like kv_reader_value_size, and also reads the link to the key's row before. ERR_NOT_FOUND: the key has no such
 * row. */
struct kv_row_size {
    uint64_t value_size, previous_change;
};
MUST_USE enum err kv_reader_row_size(struct kv_reader *r, struct view key, uint64_t change, struct kv_row_size *out);
/* Scans `current` in key order from `start` (inclusive). One scan at a time. During a scan kv_reader_history may be
 * called, kv_reader_current must not. */
MUST_USE enum err kv_reader_scan_start(struct kv_reader *r, struct view start);
/* ERR_NOT_FOUND at the end. */
MUST_USE enum err kv_reader_scan_next(struct kv_reader *r, struct kv_current *out);
void kv_reader_scan_end(struct kv_reader *r);
/* Scans `history` in ascending order from a change on. One scan at a time; kv_reader_history may be called meanwhile.
 * Rows are valid until the next step. */
MUST_USE enum err kv_reader_history_start(struct kv_reader *r, uint64_t from_change);
/* ERR_NOT_FOUND at the end. */
MUST_USE enum err kv_reader_history_next(struct kv_reader *r, struct kv_history *out);
void kv_reader_history_end(struct kv_reader *r);
/* meta.compact_revision in the open snapshot. Below it, history may be missing in the file. */
MUST_USE enum err kv_reader_compact_revision(struct kv_reader *r, int64_t *out);
/* All leases, and all keys that are attached to one, in no particular order. *count items in an array that the caller
 * frees with mem_free. (The keys' bytes are in the same allocation.) They read everything at once, for the start of a
 * node. ERR_IO, ERR_CORRUPT. */
struct kv_lease_key {
    int64_t lease;
    struct view key;
};
MUST_USE enum err kv_reader_leases(struct kv_reader *r, struct kv_lease **out, size_t *count);
MUST_USE enum err kv_reader_lease_keys(struct kv_reader *r, struct kv_lease_key **out, size_t *count);
/* Appends all rows of `system`: name and value, each as by buffer_view. Appends nothing if the file has no such table.
 * ERR_IO, ERR_CORRUPT. */
MUST_USE enum err kv_reader_system(struct kv_reader *r, struct buffer *out);
/* Counts the rows of `current` from `start` to before `end` (NULL data: to the last), including deleted keys; stops at
 * `most`. */
MUST_USE enum err kv_reader_count(struct kv_reader *r, struct view start, struct view end, uint64_t most,
                                  uint64_t *out);
/* As kv_reader_count, without deleted keys. The rows are not checked, which makes it several times faster than a
 * scan. */
MUST_USE enum err kv_reader_count_live(struct kv_reader *r, struct view start, struct view end, uint64_t most,
                                       uint64_t *out);
/* Counts all rows of `current`. SQLite counts them by pages, in a quarter of the time that kv_reader_count needs. */
MUST_USE enum err kv_reader_count_all(struct kv_reader *r, uint64_t *out);
/* The version of the map with which the keys of the group have changed last, in the open snapshot; 0: no partitions. */
MUST_USE enum err kv_reader_map_version(struct kv_reader *r, uint64_t *out);
/* Size on disk: allocated and in use. */
void kv_reader_sizes(struct kv_reader *r, uint64_t *file_bytes, uint64_t *used_bytes);

#endif
