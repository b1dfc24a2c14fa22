/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch.h: data that watching passes between folders: blocks of events (kv -> apply -> watch) and batches of responses
 * (watch -> client -> api).
 *
 * An event is a row of history: the change of one key. Blocks and batches keep all bytes in one buffer each and refer
 * to them by offset, so that they can grow and move without fixing pointers.
 *
 * src/node/watch/watch_index.h finds the watchers of a key. src/node/watch/watch_actor.h sends them the events.
 */
#ifndef HOLDFAST_WATCH_H
#define HOLDFAST_WATCH_H

#include "base.h"
#include "command.h"
#include "kv_table.h"

/* ---- events ------------------------------------------------------------------------------------- */

struct event {
    uint64_t change;          /* revision and sub number (change_id) */
    uint64_t previous_change; /* the key's change before this one; 0: none */
    int64_t create_revision, version, lease;
    size_t key_at; /* offset in the block's bytes; the value follows the key */
    uint32_t key_size;
    bool deleted;
    size_t value_size;
};

/* Events in the order of their changes. Zero-initialised is empty. */
struct event_block {
    struct event *items;
    size_t count, capacity;
    struct buffer bytes;
};

/* Appends a copy of the row. */
void event_block_add(struct event_block *b, const struct kv_history *row);
/* Appends a copy of an event from another block. */
void event_block_copy(struct event_block *b, const struct event_block *from, size_t index);
struct view event_key(const struct event_block *b, size_t index);
/* The event as a key-value pair. Of a deletion, only key and mod_revision are set. Borrowed. */
struct key_value event_pair(const struct event_block *b, size_t index);
/* Bytes of memory, for limits. */
size_t event_block_bytes(const struct event_block *b);
void event_block_clear(struct event_block *b); /* empties it and keeps the memory */
void event_block_free(struct event_block *b);

/* ---- requests ----------------------------------------------------------------------------------- */

/* The settings of a watcher, apart from its range and its first revision. */
struct watch_options {
    bool no_put, no_delete; /* leave out these events */
    bool prev_kv;           /* include the previous value in each event */
    bool progress_notify;   /* send the revision from time to time while there are no events */
    bool fragment;          /* large responses may be split */
};

/* ---- responses ---------------------------------------------------------------------------------- */

enum watch_response_kind {
    WATCH_RESPONSE_CREATED,
    WATCH_RESPONSE_REFUSED, /* created and cancelled at once; watch_id is -1, cancel_reason set */
    WATCH_RESPONSE_EVENTS,
    WATCH_RESPONSE_PROGRESS, /* watch_id -1: for the stream; else for that watcher */
    /* by the client, by a compaction (compact_revision), or for another reason (cancel_reason) */
    WATCH_RESPONSE_CANCELED,
    WATCH_RESPONSE_TAKEN, /* acknowledges `watch_id` requests that have no answer; not sent to the client */
};

struct watch_response {
    uint64_t stream;
    int64_t watch_id;
    int64_t revision;            /* of the header */
    int64_t compact_revision;    /* 0: not cancelled by a compaction */
    const char *cancel_reason;   /* static; NULL: none */
    size_t ref_first, ref_count; /* its events: batch->refs[ref_first ..] */
    enum watch_response_kind kind;
    bool prev_kv;  /* include the previous value in each event */
    bool fragment; /* may be split when it is large */
    uint64_t cost; /* bytes charged to the stream's credit; WATCH_ACK returns them */
};

#define WATCH_RESPONSE_COST 64
#define WATCH_EVENT_COST    48 /* in addition to key and value */

static inline uint64_t event_cost(const struct event *e)
{
    return WATCH_EVENT_COST + e->key_size + (uint64_t)e->value_size;
}

/* A stream may always have this much in flight, even if all streams together have too much. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define WATCH_STREAM_SHARE (16 * 1024)
#else
#define WATCH_STREAM_SHARE 500
#endif
/* A client actor acknowledges when its client has read this much. */
#define WATCH_ACK_BYTES (WATCH_STREAM_SHARE / 2)

/* Set in the numbers of the multi actor's own streams. It is the highest bit of the counter of a request id. */
#define WATCH_STREAM_OF_MULTI (UINT64_C(1) << 55)

#define WATCH_PREVIOUS_NONE UINT32_MAX

/* One message to a client actor: each event once, and which watcher gets which. */
struct watch_batch {
    struct event_block events;
    uint32_t *previous_of; /* per event: index in `previous`, or WATCH_PREVIOUS_NONE */
    size_t previous_of_capacity;
    struct event_block previous;
    uint32_t *refs; /* indexes of events, ascending within a response */
    size_t ref_count, ref_capacity;
    struct watch_response *responses;
    size_t response_count, response_capacity;
};

struct watch_batch *watch_batch_copy(const struct watch_batch *b);
void watch_batch_free(struct watch_batch **b);

/* Fixed texts of etcd's API. */
#define WATCH_REASON_DUPLICATE "mvcc: duplicate watch ID provided on the WatchStream"
#define WATCH_REASON_EMPTY     "mvcc: watcher range is empty"
#define WATCH_REASON_COMPACTED "etcdserver: mvcc: required revision has been compacted"
#define WATCH_REASON_TOO_MANY  "holdfast: too many watchers on this node (client.watchers_max)"
#define WATCH_REASON_NO_MEMORY "holdfast: too many watchers for this node's memory"
#define WATCH_REASON_TOO_LARGE "holdfast: the events of one revision are too large (watch.response_bytes_max)"

/* Only the multi actor gets it: the group does not serve the keys any more. The response has the revision up to which
 * the watcher has got all events. */
#define WATCH_REASON_MOVED "holdfast: another group serves these keys"

#endif
