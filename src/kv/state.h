/* SPDX-License-Identifier: Apache-2.0 */
/*
 * state.h: the private struct of the state machine, for the files of src/kv.
 *
 *   mvcc.c     create, destroy, apply an entry
 *   write/     the changes of one entry: puts, range deletes, transactions, and events for watchers
 *   read/      reads in slices: ranges, scans and counts
 *   lease/     leases in cluster time
 *   group/     in a cluster with partitions: the keys of this group, two-phase commit, split, merge and recovery
 *   memory/    what is kept in front of kv.db
 *   history.c  a key's chain of revisions, jump pointers
 *   system.c   rows beside the keys; users.c has users and roles in them
 *   times.c    the times of revisions
 *   backups.c  the report of the backup service, and its query for users and leases
 *   seal.c     batches for the flush actor
 *   digest.c   a running checksum of all changes, which members compare
 *   hash.c     checksum of the logical state
 *
 * A key is looked for in these layers, from the top:
 *
 *   open batch     the changes of the newest entries           ┐
 *   sealed batch   the changes that the flush actor is writing │ memory/overlay.h
 *   clean keys     unchanged keys that were used lately        ┘
 *   key cache      packed parts of the table `current`           memory/key_cache.h
 *   kv.db
 *
 * memory/merge.h shows them as one ordered scan. Beside them, memory/key_counts.h counts the keys of each part of the
 * key space, and write/large_delete.h hides the keys of a deletion that is not written yet.
 *
 * Invariants
 *  1. Every change of an applied entry is either in overlay.open and, encoded for the flush actor, in `open`; or both
 *     were sealed; or it is in kv.db.
 *  2. sealed_number != 0 exactly if overlay.has_sealed.
 *  3. open_entries > 0 exactly if applied_index is greater than that of the last sealed batch.
 */
#ifndef HOLDFAST_KV_STATE_H
#define HOLDFAST_KV_STATE_H

#include "kv.h"
#include "backups.h"
#include "kv/group/cluster.h"
#include "kv/memory/key_counts.h"
#include "kv/lease/lease_table.h"
#include "kv/memory/overlay.h"
#include "kv/memory/wait_queues.h"
#include "kv/group/ranges.h"
#include "receipts.h"
#include "system.h"
#include "times.h"
#include "recovery.h"

/* A result that does not fit into one gRPC message is refused, as by etcd. */
#define RESULT_BYTES_MAX ((size_t)INT32_MAX)

struct kv {
    struct kv_reader *reader;
    struct kv_limits limits;
    struct overlay overlay;
    struct key_cache keys;
    struct key_counts counts;    /* they affect the cost of a count, never its result */
    struct bookmarks *bookmarks; /* likewise (read/bookmarks.h); NULL: there are none */
    struct wait_queues wait_queues;

    int64_t revision;
    /* For the entry that is being applied: the newest revision before it. Its changes get the next one. It is greater
     * than `revision` if other groups have made the revisions in between. */
    int64_t present;
    bool at;            /* the entry being applied has its revision from the sequencer (COMMAND_AT) */
    bool from_client;   /* the entry that is being applied has a request id */
    size_t answer_room; /* for results; not part of the replicated state */
    int64_t compact_revision;
    uint64_t cluster_time_us; /* greatest time stamp of an applied entry */
    uint64_t applied_index, applied_term;
    unsigned feature_level; /* of the last applied configuration */
    uint64_t digest;        /* digest.h; it includes the changes so far of the entry that is being applied */
    struct digests digests;

    struct kv_batch *open; /* NULL after sealing, until an entry is applied */
    uint64_t open_entries;
    uint64_t open_renewals;      /* of those entries: keepalives, and entries that only advance the clock */
    uint64_t open_since_us;      /* when its first entry was applied */
    uint64_t misses_before_open; /* keys.misses when the batch before it was sealed */
    uint64_t next_number;
    uint64_t sealed_number;
    bool sealed_beside_overlay; /* the sealed batch changes rows of `current` that are not in the overlay */
    bool age_adapts;            /* kv_set_batch_age was called, so the operator has set no age */
    size_t sealed_bytes;        /* size of the sealed batch's encoding, which the flush actor holds */
    int64_t sealed_revision;    /* revision as of the newest sealed batch */
    int64_t committed_revision; /* kv.db holds every change up to here */

    struct system_rows system;
    struct receipts receipts;
    struct auth *auth;
    struct times times;
    struct cluster cluster;
    struct ranges ranges;
    struct two_phase *two_phase; /* NULL after an error of load */
    struct closure closure;
    struct transfer_state transfer; /* its views point into its system row */
    uint64_t drops;                 /* steps since kv_create that removed rows of keys which another group serves */
    uint64_t hurried_number;        /* this batch is sealed without the usual wait; 0: none, or it is in kv.db */
    uint64_t awaited_number;        /* no entry is applied until this batch is in kv.db; 0: none */

    struct lease_table leases;
    uint64_t leases_renewed;          /* since kv_create; not part of the replicated state */
    uint64_t leases_expired_together; /* likewise */
    enum err load_error;              /* from kv_create; the first call that can return an error returns it */

    struct large_deletes *large_deletes; /* those that kv.db does not have yet; NULL: none */

    /* Changes of the last entry that are not in `events` although a client watches: deletions in a range of keys. */
    struct unrecorded {
        bool any;
        struct buffer start, end; /* encoded as in an entry */
    } unrecorded;

    bool scanning; /* between stored_rows_begin and stored_rows_end */

    bool events_wanted;        /* a client of this node watches */
    struct event_block events; /* since kv_events_take; empty unless wanted */

    struct kv_read *held_reads; /* the reads that answer in several parts, and have returned at least one */

    struct buffer scan_key;             /* for stored_rows.c: the keys of the rows that were read ahead */
    struct history_step *history_steps; /* a cache of history.c; NULL: empty */
    uint64_t step_rows, step_rows_max;  /* read in the present step, and in the longest one before it; for metrics */
    uint64_t history_disk_reads;        /* history rows read from disk, for metrics and tests */

    struct backups backups;
};

/* A step is the work between two chances to yield: an entry, or a slice of a read or deletion. */
static inline void step_begin(struct kv *kv)
{
    kv->step_rows_max = MAX(kv->step_rows, kv->step_rows_max);
    kv->step_rows = 0;
}

/* Records the change for watchers, if there are any. Call it while the row's views are valid; they may belong to the
 * overlay. */
void events_record(struct kv *kv, const struct kv_history *row);

/* The keys that a command or query refers to, as etcd encodes them. */
struct key_range {
    struct view start;
    struct view end; /* exclusive; ignored when unbounded or single */
    bool single;     /* only the key `start` */
    bool unbounded;  /* to the last key */
};
struct key_range key_range_of(struct view key, struct view range_end);

/* The key's newest state, from memory or disk. If a large deletion has ended it, `current` is the state before the
 * deletion with `deleted` set, and ended_by is the deletion (large_delete.h). */
struct newest {
    struct large_delete *ended_by;
    struct overlay_node *node; /* NULL: not in memory */
    /*
     * `change` is 0 if the key never existed. `key` is valid only while the key that was passed to newest_of, the node
     * and the reader's row all are.
     */
    struct kv_current current;
};
MUST_USE enum err newest_of(struct kv *kv, struct view key, struct newest *out);
/* The value of the key's newest revision, which exists; valid until the next call of the reader. */
MUST_USE enum err newest_value(struct kv *kv, const struct newest *newest, struct view key, struct view *out);

#endif
