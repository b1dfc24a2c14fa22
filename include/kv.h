/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv.h: the replicated state machine, which applies log entries. The same log gives the same state on every node.
 *
 * It is a multi-version store like etcd's: one revision counter, and the history of each key until compaction. Changes
 * are written behind (docs/decisions/0011). An applied change is first kept in an ordered overlay in memory and in the
 * open batch. The flush actor writes a sealed batch in one transaction. The batch leaves the overlay when the FLUSHED
 * message arrives. Reads merge the overlay and kv_reader.
 *
 * Invariants
 *  1. kv_apply is a pure function of the state and the entry. It uses no clock and no randomness, and it never fails
 *     because of a condition on this node (trap 19). A read error from the disk is fatal; the entry is never skipped.
 *  2. Entries are applied in index order, each once. applied_index is written together with the data (trap 18).
 *  3. The empty store is at revision 1. An entry that changes at least one key adds exactly 1, unless it names its
 *     revision (COMMAND_AT). Then there are gaps, which are revisions of other groups.
 *  4. At most one batch is open and one sealed.
 */
#ifndef HOLDFAST_KV_H
#define HOLDFAST_KV_H

#include "auth.h"
#include "backup_report.h"
#include "base.h"
#include "command.h"
#include "digests.h"
#include "entry.h"
#include "kv_table.h"
#include "watch.h"

/* Memory for the counts of parts of the key space (src/kv/memory/key_counts.h): enough for 20 million keys. */
#define KV_COUNTS_BYTES_MAX ((size_t)32 << 20)
/* Memory for the queues of contended locks (src/kv/memory/wait_queues.h): enough for 20,000 waiters. */
#define KV_WAIT_QUEUES_BYTES_MAX ((size_t)2 << 20)

struct kv;

struct kv_limits {
    uint64_t batch_changes_max;   /* seal at this many changes ... */
    uint64_t batch_bytes_max;     /* ... or bytes ... */
    uint64_t batch_age_us;        /* ... or this long after its first change (kv_should_seal) */
    uint64_t batch_misses_max;    /* also seal at this many changes if as many keys were read from kv.db; 0: no */
    uint64_t overlay_bytes_max;   /* kv_is_full above this: apply no entries until FLUSHED */
    uint64_t cache_bytes_max;     /* newest rows of unchanged keys, kept in memory for point reads and puts */
    uint64_t key_cache_bytes_max; /* keys without their values, packed */
    uint32_t memory_cut_permille; /* for mem_cut of the limits that have no field here */
    uint64_t lease_revision_keys; /* for tests: keys of leases that one revision deletes; 0: all that it can number */
    uint64_t large_delete_keys;   /* deletions of more keys are collected in slices (kv_work); 0: the default */
};

/* Takes the reader. meta: from kv_writer_open. */
struct kv *kv_create(struct kv_reader **reader, const struct kv_meta *meta, const struct kv_limits *limits);
void kv_destroy(struct kv **kv);
/* Caches shrink at once, and batches from the next one on. */
void kv_set_limits(struct kv *kv, const struct kv_limits *limits);
/* The limits given to kv_create; borrowed. */
const struct kv_limits *kv_limits_of(const struct kv *kv);

#define KV_PREFETCH_MAX 16
/* These entries are applied next. Makes the first KV_PREFETCH_MAX of them faster, and changes nothing. */
void kv_prefetch(const struct kv *kv, const struct entry *entries, size_t count);
/* Likewise for up to KV_PREFETCH_MAX keys that are read next. It saves time only while kv_cache_is_full. */
void kv_prefetch_keys(const struct kv *kv, const struct view *keys, size_t count);
bool kv_cache_is_full(const struct kv *kv);

/* Whether lookups have needed the disk lately. */
bool kv_is_cold(const struct kv *kv);
/* Finds pages that the next entries will need and the kernel has not cached; the caller owns *missing. Returns how many
 * of the first entries need none. origin: of the entries whose results are wanted. It changes nothing. */
size_t kv_look_ahead(struct kv *kv, const struct entry *const *entries, size_t count, uint64_t origin,
                     struct extents *missing);
/* The file that such extents refer to; borrowed. */
const char *kv_file_path(const struct kv *kv);

/*
 * Applies one entry of any type. NOOP and CONFIG only move applied_index; the next batch also writes a CONFIG to the
 * members table.
 *
 * want_result  false: no client of this node waits; *out stays NULL
 * out          owned by the caller afterwards
 *
 * *out also stays NULL for a deletion of very many keys; kv_take_answer returns its result later.
 *
 * Returns OK, or a fatal store error (ERR_IO, ERR_CORRUPT). Errors of the client's request are in (*out)->error:
 * ERR_KEY_EMPTY, ERR_KEY_NOT_FOUND, ERR_LEASE_NOT_FOUND, ERR_TOO_MANY_OPS ...
 */
MUST_USE enum err kv_apply(struct kv *kv, const struct entry *e, uint64_t now_us, bool want_result,
                           struct result **out);

/* The results of the next entries may take this much memory each (result_memory). A write whose result needs more is
 * applied all the same, and its error is ERR_ANSWER_DROPPED. */
void kv_set_answer_room(struct kv *kv, uint64_t bytes);

/*
 * A deletion of very many keys takes effect at once, but its keys are collected in slices, between the following
 * entries. No batch is sealed meanwhile.
 */
bool kv_has_work(const struct kv *kv);
/* Collects about this many keys. Returns OK or a fatal store error. kv_work_all collects all that are left. */
MUST_USE enum err kv_work(struct kv *kv, uint64_t keys_max);
MUST_USE enum err kv_work_all(struct kv *kv);
/* The keys that such deletions have collected, and whose tombstones kv.db does not have yet. */
uint64_t kv_unwritten_deletions(const struct kv *kv);
/* The result of such a deletion when it is complete, and the request id of its entry; NULL: none. */
struct result *kv_take_answer(struct kv *kv, uint64_t *request_id);

/*
 * A read runs in slices. The query is answered at one fixed revision, with a limited number of rows per call, so that a
 * large range never delays the application of entries.
 */
struct kv_read;
/* Takes the query. The first step reports its errors. */
struct kv_read *kv_read_start(struct kv *kv, struct query **query);
/* Reads at most rows_max rows. *done: the result is complete (its error field may be set). Returns OK or a fatal store
 * error. */
MUST_USE enum err kv_read_step(struct kv *kv, struct kv_read *read, uint64_t rows_max, bool *done);
/* Like kv_read_step, but it does not wait for the disk. ERR_COLD: the caller owns *missing, and should step again when
 * those pages are cached. After its first miss, it looks ahead until it has about misses_wanted extents. */
MUST_USE enum err kv_read_try(struct kv *kv, struct kv_read *read, uint64_t rows_max, size_t misses_wanted, bool *done,
                              struct extents *missing);
/*
 * A range whose answer is too large to be held at once is returned in parts, all as of its first revision. kv_read_step
 * says `done` when a part is complete, kv_read_part takes it, and kv_read_step continues with the next. kv_read_finish
 * takes the last part, whose result is not `partial`. Two kinds of ranges always come in one part: those sorted by
 * value, and other sorted ranges if pair_bytes is NULL.
 */
struct kv_parts {
    uint64_t bytes_max;       /* a part is complete with the pair that reaches this size */
    uint64_t first_pairs_max; /* ... the first part also with this number of pairs */
    /* The size of a pair in the reader's encoding; only the size of the value is set. If not NULL, the first part tells
     * the size of all pairs (whole_bytes) and of the largest one (pair_bytes), the count and whether there are more. If
     * NULL, the last part tells the count. */
    size_t (*pair_bytes)(const struct key_value *pair);
    /* A step reads only a few values, because entries wait for it. The sizes that the first part tells then lack the
     * values. */
    bool background;
};
/* Call it before the first step. Only ranges use it. Copied. */
void kv_read_in_parts(struct kv_read *read, const struct kv_parts *parts);
/* The read has a part to take, and more will follow. */
bool kv_read_is_partial(const struct kv_read *read);
/* Takes the part and continues. From now on, the rows of its revision must stay: kv_held_revision. */
struct result *kv_read_part(struct kv_read *read);
/* The revision that is being read; for a read that has returned a part. */
int64_t kv_read_revision(const struct kv_read *read);
/* The oldest revision that a read in parts still needs; INT64_MAX: none. kv_writer_hold keeps its rows. */
int64_t kv_held_revision(const struct kv *kv);

/* The error of a query that is done. */
enum err kv_read_error(const struct kv_read *read);
/* The query of a read that is done, to run it again; kv_read_finish must follow. */
struct query *kv_read_take_query(struct kv_read *read);
/* The memory that the read holds so far: its result, and the pairs that it sorts. For a large answer about leases, it
 * includes what the next step will take. */
uint64_t kv_read_bytes(const struct kv_read *read);
/* Whether the read is a transaction or a range whose pairs all come in one result, and holds more memory than
 * whole_bytes_max or its query allows. Call it after a step. */
bool kv_read_is_too_large(const struct kv_read *read, uint64_t whole_bytes_max);
/* Takes the result of a finished or abandoned read, and frees the read. */
struct result *kv_read_finish(struct kv_read **read);

/* True when the open batch should be sealed: it is full, or old at now_us, and no sealed batch exists. */
bool kv_should_seal(const struct kv *kv, uint64_t now_us);
/* When kv_should_seal may become true by age alone. UINT64_MAX if the open batch is empty or a sealed one exists (then
 * wait for kv_flushed). */
uint64_t kv_seal_deadline_us(const struct kv *kv);
/* These replace the fields batch_* of kv_limits, also for the open batch. */
void kv_set_batch_age(struct kv *kv, uint64_t age_us);
void kv_set_batch_changes(struct kv *kv, uint64_t changes_max, uint64_t misses_max);
/* Seals the open batch and returns it for the flush actor. NULL if nothing is open or a sealed batch exists. */
struct kv_batch *kv_seal(struct kv *kv);
/* The flush actor committed batch `number`. */
void kv_flushed(struct kv *kv, uint64_t number);
/* Frees a slice of the memory of that batch. True: more is left. kv_seal frees the rest. */
bool kv_tidy(struct kv *kv);
bool kv_is_full(const struct kv *kv);
/* How much more memory the unflushed changes may take. */
uint64_t kv_free_bytes(const struct kv *kv);
/* Whether kv_is_full is true only because the next entries must wait until the last one is in kv.db. That is no sign of
 * a slow disk. */
bool kv_awaits_flush(const struct kv *kv);
/* Applies and reads share one snapshot of kv.db until this call. Call it after each group of them. */
void kv_release(struct kv *kv);
/* Frees the caches. No later result changes. */
void kv_release_idle(struct kv *kv);

/* Starts or stops recording changes for watchers. Stopping drops what was recorded. */
void kv_events_want(struct kv *kv, bool wanted);
/* Takes the changes that were recorded since the last call. */
void kv_events_take(struct kv *kv, struct event_block *out);
/* Whether the last entry made changes that were wanted but not recorded: deletions of keys in the range. The range is
 * encoded as in an entry and owned by the caller. kv.db has the changes once it has their revision. */
bool kv_unrecorded_take(struct kv *kv, struct bytes *key, struct bytes *range_end);

/*
 * Leases use cluster time, the greatest time stamp of an applied entry. A deadline is the stamp of the entry that
 * granted or renewed the lease, plus its TTL. So it follows from the log alone. A lease ends by an entry, never because
 * time has passed.
 */
uint64_t kv_cluster_time_us(const struct kv *kv);
uint64_t kv_lease_count(const struct kv *kv);
uint64_t kv_receipt_count(const struct kv *kv); /* receipt.h */
/* Whether no entry of the present term has carried a time stamp yet. Until one has, no lease is due. */
bool kv_leases_await_stamp(const struct kv *kv);
/* Renewals applied since kv_create, for metrics. */
uint64_t kv_leases_renewed(const struct kv *kv);
/* Leases that have expired since kv_create by a two-phase commit, for metrics. */
uint64_t kv_leases_expired_together(const struct kv *kv);
/* A lease that is due, with its current deadline. */
struct lease_due {
    int64_t id;
    uint64_t deadline_us;
};
/*
 * For a leader: returns up to count_max leases whose deadline is at or before time_us. Each is returned once, until it
 * is renewed or kv_leases_untake is called. Which leases were taken is not part of the replicated state. The work of
 * one call is limited, so there may be more even if fewer than count_max are returned.
 */
size_t kv_leases_take_due(struct kv *kv, uint64_t time_us, struct lease_due *out, size_t count_max);
/* Number of leases that were taken and neither ended nor renewed since. */
size_t kv_leases_taken(const struct kv *kv);
void kv_leases_untake(struct kv *kv);

/*
 * System rows are what the state machine of a cluster with partitions remembers beside keys and leases, by name
 * (src/kv/system.h). Views are borrowed until the next entry is applied.
 */
/* False: there is no such row. */
bool kv_system_get(const struct kv *kv, struct view name, struct view *value);
/* The next row after *name whose name begins with the prefix; *name empty: the first one. False: there is none. */
bool kv_system_next(const struct kv *kv, struct view prefix, struct view *name, struct view *value);
/* The number of changes of system rows since kv_create. If it has grown, look at the rows again. */
uint64_t kv_system_changes(const struct kv *kv);
/* The users and roles, which only group 0 has. Borrowed until the next entry is applied. */
const struct auth *kv_auth(const struct kv *kv);
/* Not OK: kv_create could not read the table, so kv_auth is incomplete. */
MUST_USE enum err kv_load_error(const struct kv *kv);

/* What group 0 remembers for all groups. */
/* The encoded partition map (partition.h); empty: the cluster has no partitions. */
struct view kv_map(const struct kv *kv);
/* The version of this map; 0: the cluster has no partitions. */
uint64_t kv_map_version(const struct kv *kv);
/* Revisions up to this one may have been given out; 0: none. */
int64_t kv_bound(const struct kv *kv);
/* The newest term in which each group's leader has registered with the sequencer; ascending by group. */
struct kv_leader {
    uint32_t group;
    uint64_t term;
};
const struct kv_leader *kv_leaders(const struct kv *kv, size_t *count);
/* The newest revision that has a time (src/kv/times.h); 0: none has. */
int64_t kv_marked_revision(const struct kv *kv);
/* The time of day of kv_marked_revision. */
int64_t kv_marked_ms(const struct kv *kv);
/* The newest revision that is at least span_ms older than the newest mark; 0: none is known, or span_ms is 0. Clock
 * jumps do not count. A gap between two marks counts for at most a quarter of the span, because it may be a jump that
 * happened while all nodes were down. */
int64_t kv_revision_ago(const struct kv *kv, int64_t span_ms);
/* Borrowed until the next entry is applied. */
const struct backup_status *kv_backup_status(const struct kv *kv);

/* The keys that this group serves. Views are borrowed until the next entry is applied. */
struct kv_served {
    uint64_t map_version; /* the version of the map that last changed them; 0: no partitions */
    bool none;
    struct view from, to; /* as in partition.h */
};
struct kv_served kv_served(const struct kv *kv);

/* Adds the keys with which the group of the partition began to its first batch. */
struct partition;
void kv_batch_add_partition(struct kv_batch *b, const struct partition *p);

/* The number of the PREPARE that holds this group (two_phase.h); 0: the group is free. A prepared group refuses writes
 * with ERR_PREPARED. A read at a greater revision waits, because the commit may get that revision or an earlier one. */
int64_t kv_prepared(const struct kv *kv);
/* Whether the commit for which the group is prepared may change a key that the range or transaction reads. */
bool kv_prepared_affects(const struct kv *kv, const struct query *query);
/* An unfinished two-phase commit: the one that has prepared this group, or else the oldest one that this group has
 * decided. */
struct kv_commit {
    bool holds; /* this group is prepared, `number` is that of its PREPARE, and another group decides */
    uint32_t decider;
    uint64_t commit_id, number;
};
/* False: there is none. */
bool kv_unfinished_commit(const struct kv *kv, struct kv_commit *out);

/* Describes the group for a recovery (recovery.h). *out is overwritten; free it with group_state_free. */
struct group_state;
void kv_group_state(const struct kv *kv, uint32_t group, struct group_state *out);
/* As kv_group_state, for the state after these further entries. It changes nothing. kv.db must have all that was
 * applied. It stops early at an entry that needs the earlier ones in kv.db. *map gets a copy of kv_map as of
 * that state. Returns OK or a fatal store error. */
MUST_USE enum err kv_group_state_after(struct kv *kv, uint32_t group, const struct entries *tail,
                                       struct group_state *out, struct bytes *map);

int64_t kv_revision(const struct kv *kv);
/* kv.db holds every change up to this revision; newer ones are in memory. */
int64_t kv_committed_revision(const struct kv *kv);
int64_t kv_compact_revision(const struct kv *kv);
/* A watch that begins before this revision would lack events, even if it is not compacted (KV_EVENTS_FROM_ROW). 0: none
 * does. */
int64_t kv_events_from(const struct kv *kv);
uint64_t kv_applied_index(const struct kv *kv);
/* The most rows that one entry, or one slice of a read or deletion, has read since kv_create. */
uint64_t kv_step_rows_max(const struct kv *kv);
uint64_t kv_applied_term(const struct kv *kv);
/* The digests of the applied entries (digests.h), borrowed. All are 0 below FEATURE_LEVEL_0_3. */
const struct digests *kv_digests(const struct kv *kv);
/* As kv_reader_mark_damaged. */
MUST_USE enum err kv_mark_damaged(const struct kv *kv, const char **reason);
/* Checksum over all live rows and history in key order at the current revision, to compare states. */
MUST_USE enum err kv_hash(struct kv *kv, uint64_t *out);
/* A read transaction of kv.db is open. */
bool kv_is_reading(const struct kv *kv);
void kv_sizes(struct kv *kv, uint64_t *file_bytes, uint64_t *used_bytes, uint64_t *overlay_bytes);
/* Memory that counts against key_cache_bytes_max. */
uint64_t kv_key_cache_bytes(const struct kv *kv);

#endif
