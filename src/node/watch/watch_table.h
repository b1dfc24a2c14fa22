/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_table.h: the watch streams of an actor and their watchers. The table finds them, chooses watch ids, says why a
 * watcher is refused, and counts the credit of each stream. It knows nothing about events.
 *
 * The watch actor and the multi actor each have a table. Their structs for a stream and for a watcher begin with a
 * member `base` from this file. The table allocates the whole structs, zeroed, and its functions return them as `void
 * *`.
 *
 * Invariants
 *  1. Stream numbers are unique in the table, and watch ids are unique in their stream.
 *  2. A stream's in_flight is the cost of the responses that its client actor has not acknowledged. The table's
 *     in_flight is the sum over all streams.
 */
#ifndef HOLDFAST_WATCH_TABLE_H
#define HOLDFAST_WATCH_TABLE_H

#include "base/hash_table.h"
#include "config.h"
#include "node/message.h"

#include <sys/queue.h>

struct stream_base {
    struct hash_link link;
    uint64_t number;
    size_t client;   /* index of its client actor */
    int64_t next_id; /* the search for a free watch id begins here */
    uint64_t in_flight;
    LIST_HEAD(watcher_base_list, watcher_base) watchers;
};

struct watcher_base {
    struct hash_link link;
    struct stream_base *stream;
    LIST_ENTRY(watcher_base) of_stream;
    int64_t id;
    uint32_t key_size, end_size;
    uint16_t key_at; /* key and range_end follow the actor's struct, at this offset */
    struct watch_options options;
};

struct watch_table {
    struct hash_table streams, watchers;
    uint64_t range_bytes; /* keys and ends of all watchers */
    uint64_t in_flight;
    uint64_t watchers_max, stream_bytes_max;
    uint64_t range_bytes_max, in_flight_max;
};

/* Visits the watchers of stream s. Both w and s point to the actor's own structs. The body must not remove w. */
#define WATCHERS_FOREACH(w, s) \
    for ((w) = (void *)LIST_FIRST(&(s)->base.watchers); (w) != NULL; (w) = (void *)LIST_NEXT(&(w)->base, of_stream))

/* Makes an empty table with the limits of the configuration. */
void watch_table_init(struct watch_table *t, const struct config *config);
/* The table must have no streams. */
void watch_table_free(struct watch_table *t);
/* Asserts the invariants; walks everything. */
void watch_table_check(const struct watch_table *t);

/* ---- streams ---------------------------------------------------------------------------------------- */

/* NULL: there is no such stream. */
void *watch_table_find_stream(const struct watch_table *t, uint64_t number);
/* Adds a stream with a new number. size: of the actor's struct. */
void *watch_table_add_stream(struct watch_table *t, uint64_t number, size_t size);
/* Frees a stream that has no watchers, and returns its credit. */
void watch_table_remove_stream(struct watch_table *t, struct stream_base *s);

/* Whether the stream may get more events now. */
static inline bool watch_table_has_credit(const struct watch_table *t, const struct stream_base *s)
{
    return s->in_flight < WATCH_STREAM_SHARE || (s->in_flight < t->stream_bytes_max && t->in_flight < t->in_flight_max);
}

/* Charges the cost of a response, even if the stream has no credit. */
void watch_table_charge(struct watch_table *t, struct stream_base *s, uint64_t cost);
/* The client actor has acknowledged this cost. */
void watch_table_give_back(struct watch_table *t, struct stream_base *s, uint64_t cost);

/* ---- watchers --------------------------------------------------------------------------------------- */

/* NULL: the stream has no such watcher. */
void *watch_table_find_watcher(const struct watch_table *t, const struct stream_base *s, int64_t id);
/* Why the stream cannot get this watcher: a WATCH_REASON_ text. NULL: it can. */
const char *watch_table_refusal(const struct watch_table *t, const struct stream_base *s,
                                const struct watch_create *request);
/*
 * Whether a client resumes from a revision of an abandoned cluster, which it must be told instead of waiting for that
 * revision. Normally such a revision is compacted (revision_jump.h). But it lies in the future if the operator has gone
 * back to an older cluster, or if a restore had a wrong clock. Revisions that no restore hands out are left alone,
 * because etcd allows a watch to start in the future.
 *
 * present  the cluster's revision is at most this
 */
bool watch_table_is_abandoned(const struct watch_create *request, int64_t present);
/* Adds a watcher, and chooses its id if the request has none. size: of the actor's struct. The request is copied. */
void *watch_table_add_watcher(struct watch_table *t, struct stream_base *s, const struct watch_create *request,
                              size_t size);
/* Frees the watcher. */
void watch_table_remove_watcher(struct watch_table *t, struct watcher_base *w);

/* The range of the watcher, as etcd encodes it. The views are valid until the watcher is removed. */
struct view watcher_key(const struct watcher_base *w);
struct view watcher_end(const struct watcher_base *w);

#endif
