/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_state.h: the state of the watch actor, shared by its files.
 *
 *   watch_actor.c     messages, requests of clients, time
 *   watch_table.c     finds streams and watchers, and counts the credit of each stream; the multi actor uses it too
 *   watch_streams.c   the places of watchers, and the streams that wait for credit
 *   watch_delivery.c  from changes to responses: which watcher gets which event, and the batches for the client actors
 *   watch_catch_up.c  watchers that lag, and the scans of history that serve them
 *   watch_moved.c     watchers that leave this actor in a cluster with partitions
 *   watch_ring.c      the newest changes, in memory
 *
 * A *live* watcher has got all events so far and gets new ones at once. A watcher is *behind* if it lacks events: it
 * asked for an earlier revision, or its client does not read. A *scan* reads history once for all watchers in it. The
 * place of a watcher is one of these:
 *
 *   LIVE     in the index `live`: it has everything up to ring.revision, or waits for a later revision
 *   SCAN     in the index of a scan: it has everything below next_revision and below scan->next
 *   WAITING  behind, because no scan is free
 *   PARKED   behind, because its stream has no credit; next_revision is the first revision that it lacks
 *
 * Invariants
 *  1. A watcher gets each event of its range and filters once, in order, from its first revision on. next_revision only
 *     rises. When a watcher changes its place, next_revision is the first revision that it lacks.
 *  2. Watchers that are behind read kv.db only while watch_ring_seam <= committed_revision (source_ready). Then kv.db
 *     holds everything that the ring does not. A watcher that may need changes from before ring.floor is LIVE only
 *     while ring.floor <= committed_revision.
 *  3. A stream gets events only while it has credit (watch_table_has_credit).
 *  4. stream->behind_count is the number of its watchers that are not LIVE.
 */
#ifndef HOLDFAST_WATCH_STATE_H
#define HOLDFAST_WATCH_STATE_H

#include "watch_actor.h"
#include "watch_index.h"
#include "watch_ring.h"
#include "watch_table.h"

#ifdef HOLDFAST_SMALL_BOUNDS
#define WATCH_SLICE_EVENTS 5 /* small limits for the simulator; see their meanings below */
#define WATCH_SLICE_BYTES  4096
#define WATCH_SCANS_MAX    2
#define WATCH_SCAN_JOIN    20
#define WATCH_STEP_EVENTS  7
#define WATCH_GATHER_REFS  12
#define WATCH_LINGER_US    (1000 * UINT64_C(1000))
#else
#define WATCH_SLICE_EVENTS 1000      /* rows that a scan reads at a time, rounded up to whole revisions */
#define WATCH_SLICE_BYTES  (1 << 20) /* the slice ends earlier when watchers get this many bytes of it */
#define WATCH_SCANS_MAX    8         /* the most scans at once; they take turns, one slice in each round */
#define WATCH_SCAN_JOIN    10000     /* a watcher joins a scan that is at most this many revisions before it */
#define WATCH_STEP_EVENTS  16384     /* a larger revision is read in several rounds */
#define WATCH_GATHER_REFS  (1 << 20) /* beyond so many notes in one revision, only one range gets more of it */
#define WATCH_LINGER_US    (10 * UINT64_C(1000000)) /* apply continues to record after the last watcher has gone */
#endif
#define WATCH_STEP_BYTES    (16 << 20)            /* of rows that a scan reads in one round */
#define WATCH_KEPT_BYTES    (4 << 20)             /* memory that a slice leaves for the next one */
#define WATCH_UNPARK_MAX    64                    /* watchers of one stream that continue in a round */
#define WATCH_BATCH_BYTES   (1 << 20)             /* a client actor's batch is sent when it has this size */
#define WATCH_BATCH_COUNT   8192                  /* it is also sent when it has this many responses */
#define WATCH_BUSY_RETRY_US (50 * UINT64_C(1000)) /* kv.db is locked by another process */

enum watcher_place { WATCHER_NOWHERE, WATCHER_LIVE, WATCHER_SCAN, WATCHER_WAITING, WATCHER_PARKED };

struct watcher {
    struct watcher_base base;
    struct watch_entry entry;        /* in `live` or in a scan's index */
    TAILQ_ENTRY(watcher) of_queue;   /* in actor.waiting or stream.parked */
    LIST_ENTRY(watcher) of_progress; /* if it has progress_notify */
    struct watch_scan *scan;
    int64_t start_revision; /* in the request */
    int64_t next_revision;
    enum watcher_place place;
    bool quiet; /* no event since the last progress tick */
};

TAILQ_HEAD(watcher_queue, watcher);

struct watch_stream {
    struct stream_base base;
    TAILQ_ENTRY(watch_stream) of_resumable;
    bool resuming;     /* it is in actor.resumable */
    int64_t start_max; /* at least the greatest start_revision of its watchers; too great after a cancel */
    size_t behind_count;
    struct watcher_queue parked;
};

static inline struct watcher *watcher_of(struct watch_entry *entry)
{
    return CONTAINER_OF(entry, struct watcher, entry);
}

static inline struct watch_stream *stream_of(const struct watcher *w)
{
    return (struct watch_stream *)w->base.stream;
}

struct watch_scan {
    bool used;
    struct watch_index index;
    int64_t next; /* its watchers have all events before this revision */
};

struct gather_ref {
    uint32_t event; /* index in the current block */
    uint32_t next;  /* the range's next event: place in gather.refs + 1; 0: none */
};

/* The events of the current block for all watchers of one range. Each watcher skips those that it does not want. */
struct gathered {
    struct watch_place *place; /* its `gathered` is the index of this struct + 1. NULL: its watchers have gone */
    uint32_t first, last;      /* places in gather.refs + 1; 0: none */
    int64_t revision;          /* of the last event */
    int64_t put_off_at;        /* not 0: the events from this revision on are incomplete, and must be read again */
    struct gathered_kind {
        uint64_t bytes;       /* in `revision` */
        int64_t too_large_at; /* not 0: those of this revision do not fit in a response, and are incomplete */
    } puts, deletions;
};

/* Which watchers get which events of the current block. */
struct gather {
    struct gather_ref *refs;
    size_t ref_count, ref_capacity;
    struct gathered *ranges;
    size_t range_count, range_capacity;
    struct watch_matches matches;
    int64_t revision;        /* of the last event */
    uint64_t revision_bytes; /* of its noted events */
    size_t revision_refs;
    const struct watch_place *first_place; /* the first one with an event of that revision; only compared */
};

/* The slice of a scan that is being read. One that ends with a large revision takes several rounds, during which the
 * other scans wait. */
struct watch_slice {
    struct watch_scan *scan; /* NULL: none is under way between two rounds */
    uint64_t next_change;    /* where it continues */
    uint64_t rows;
    struct event_block events;
    struct gather gather;
};

/* The responses that one client actor will get. */
struct watch_output {
    struct watch_batch *batch; /* NULL: none yet */
    struct output_event {
        uint64_t stamp; /* of the block and batch for which `index` is valid */
        uint32_t index;
    } * map; /* from an event of the current block to its copy in the batch */
    size_t map_capacity;
    uint64_t stamp;
};

enum watch_source { SOURCE_OFF, SOURCE_ASKED, SOURCE_ON };

struct watch_actor {
    struct kv_reader *reader;
    const struct node_actors *links;
    struct actor *apply;
    size_t client_count;
    struct actor *clients[CLIENTS_MAX];
    bool partitioned; /* the cluster has partitions: the multi actor has the streams of clients */
    /* The keys of the group, as in struct kv_served. */
    bool serves_none;
    uint64_t map_version;
    struct bytes from, to;

    uint32_t group;
    uint32_t memory_cut_permille;
    uint64_t progress_interval_us;
    uint64_t response_bytes_max;
    uint64_t slice_events, slice_bytes;
    int64_t scan_join;
    uint64_t seed;

    enum watch_source source;
    uint64_t epoch;
    bool paused;           /* apply does not record, so the newest revision is not known here */
    struct msg **deferred; /* requests that wait until it is known, in order */
    size_t deferred_count, deferred_capacity;
    uint64_t taken_bytes; /* of changes that were processed, not yet reported to apply */
    struct watch_ring ring;
    int64_t compact_revision, kept_revision, events_from, committed_revision; /* as in struct watch_changes */
    uint64_t off_at_us; /* when recording ends; UINT64_MAX: there are watchers */

    struct watch_index live;
    struct watch_scan scans[WATCH_SCANS_MAX];
    size_t next_scan;
    struct watcher_queue waiting;
    TAILQ_HEAD(watch_stream_queue, watch_stream)
    resumable; /* streams with parked watchers that may have credit again */
    size_t resume_count;
    bool busy;            /* kv.db was locked: do not read it before retry_at_us */
    uint64_t retry_at_us; /* UINT64_MAX: kv.db can be read */
    struct watch_slice slice;

    struct watch_table table;
    LIST_HEAD(watcher_list, watcher) progress; /* watchers with progress_notify */
    uint64_t progress_at_us;

    uint64_t stamp;
    struct gather gather; /* for live watchers */
    struct watch_output outputs[CLIENTS_MAX];
    uint64_t history_rows; /* read from kv.db for watchers */
    uint64_t events_sent;  /* to all watchers together */
};

/* A watcher that lacks an earlier revision than this one is cancelled. */
static inline int64_t watch_first_revision(const struct watch_actor *a)
{
    return a->kept_revision != 0 && a->kept_revision < a->compact_revision ? a->kept_revision : a->compact_revision;
}

/* ---- watch_streams.c -------------------------------------------------------------------------------- */

/* Find or create the stream. NULL: there is no client actor with this index. */
struct watch_stream *stream_open(struct watch_actor *a, uint64_t number);
/* Destroy the stream and all its watchers. */
void stream_destroy(struct watch_actor *a, struct watch_stream *s);
/* Return credit to the stream, and queue it if it has parked watchers. */
void stream_give_back(struct watch_actor *a, struct watch_stream *s, uint64_t cost);
/* Have all its watchers got all events up to the ring's revision? */
bool stream_is_synced(const struct watch_actor *a, struct watch_stream *s);

/* The new watcher has no place yet. */
struct watcher *watcher_create(struct watch_actor *a, struct watch_stream *s, const struct watch_create *request);
void watcher_destroy(struct watch_actor *a, struct watcher *w);
bool watcher_is_synced(const struct watch_actor *a, const struct watcher *w);
/* Remove it from the index or queue that it is in. */
void watcher_displace(struct watch_actor *a, struct watcher *w);
void watcher_place_live(struct watch_actor *a, struct watcher *w);
/* Add it to a scan. scan NULL: let it wait for one. */
void watcher_place_behind(struct watch_actor *a, struct watcher *w, struct watch_scan *scan);
void watcher_park(struct watch_actor *a, struct watcher *w);
/* Takes the next stream from the queue that has parked watchers and credit. NULL: there is none. */
struct watch_stream *stream_take_resumable(struct watch_actor *a);
void streams_free(struct watch_actor *a);

/* ---- watch_delivery.c ------------------------------------------------------------------------------- */

/* Send a response without events. It is sent even if the stream has no credit, and its cost is charged. */
void deliver_plain(struct watch_actor *a, struct watch_stream *s, enum watch_response_kind kind, int64_t watch_id,
                   int64_t revision, const char *reason);
/* Cancel a watcher and destroy it: because the history that it needs is compacted, or for a reason (NULL: its client
 * asked for it). */
void deliver_compacted(struct watch_actor *a, struct watcher *w);
void deliver_cancel(struct watch_actor *a, struct watcher *w, const char *reason);
/* Note the event for all watchers in the index that want it. True: there are any. `index` is its place in the block
 * that gather_deliver will get. */
bool gather_event(const struct watch_actor *a, struct gather *g, const struct watch_index *x, const struct event *e,
                  struct view key, uint32_t index);
/* Call it before a watcher leaves the index for which events are being noted. */
void gather_leave(struct gather *g, const struct watcher *w);
/* Call it before events of another block are delivered. */
void deliver_begin(struct watch_actor *a);
/* Starts to read an event's previous value if it may be uncached, and a watcher in the index wants it. */
void previous_prefetch(struct watch_actor *a, const struct watch_index *x, struct view key, uint64_t previous_change);
/* Send the noted events. A response holds whole revisions. A watcher whose stream has no credit is parked at the first
 * revision that it lacks. A watcher is cancelled if one revision is too large for a response. */
void gather_deliver(struct watch_actor *a, struct gather *g, const struct event_block *block, int64_t revision);
/* Forget the noted events, because the block could not be read completely. */
void gather_abandon(struct gather *g);
void gather_release(struct gather *g);
/* Send new changes to the live watchers, one response for each revision. */
void deliver_live(struct watch_actor *a, const struct event_block *block);
/* Send the batches to the client actors. */
void deliver_flush(struct watch_actor *a);
void delivery_free(struct watch_actor *a);

/* ---- watch_catch_up.c ------------------------------------------------------------------------------- */

/* Give a place to a watcher that lacks next_revision and later ones. */
void catch_up_add(struct watch_actor *a, struct watcher *w);
/* Changes up to this revision were not recorded. The ring begins after it, and all live watchers are behind. */
void catch_up_gap(struct watch_actor *a, int64_t from_revision);
/* Deletions in a range of keys were not recorded; the newest has this revision. Live watchers of such keys are
 * behind. */
void catch_up_unrecorded(struct watch_actor *a, struct view key, struct view range_end, int64_t revision);
/* Do one slice of work for watchers that are behind. True: there is more to do at once. */
bool catch_up_work(struct watch_actor *a, uint64_t now_us);
/* Whether kv.db holds everything that the ring does not (invariant 2). */
bool source_ready(const struct watch_actor *a);
void catch_up_free(struct watch_actor *a);

/* ---- watch_moved.c ---------------------------------------------------------------------------------- */

/* The group serves other keys now. Cancels the watchers of those that have gone. */
void moved_take_keys(struct watch_actor *a, const struct watch_changes *m);
/* True: the group does not serve all keys of the watcher, which is cancelled and destroyed. */
bool moved_cancel(struct watch_actor *a, struct watcher *w);
/* True: the request is about a stream that the multi actor has, and has moved there. */
bool moved_pass_on(struct watch_actor *a, struct msg *m);
/* ERR_BUSY_FILE: keys have left kv.db, and apply has not said so yet. Their rows may be missing. */
MUST_USE enum err moved_check_table(struct watch_actor *a);

/* ---- watch_actor.c ---------------------------------------------------------------------------------- */

NO_RETURN void watch_fail(const struct watch_actor *a, enum err error, const char *what);

#endif
