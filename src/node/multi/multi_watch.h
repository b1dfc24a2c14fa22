/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_watch.h: watches of clients in a partitioned cluster, shared by these files:
 *
 *   multi_watch.c      streams and watchers: requests of clients, responses for them, acknowledgements
 *   multi_feed.c       feeds and their parts: which watchers share one, and the responses of groups
 *   multi_merge.c      joins the events of several groups, and gives them to the watchers
 *   multi_watermark.c  finds out up to which revision a group has sent all of its events
 *   multi_progress.c   progress notifications
 *
 * A watcher gets its events from a *feed*. A feed has a *part* in each group that has keys of its range. A part is a
 * watcher of the group's watch actor, alone on a stream of its own. If there is only one part, the feed has one
 * watcher, and events go to its client as they come. Otherwise they are *held* until all other groups have sent their
 * events up to the same revision. They are then joined into *chunks* of whole revisions. Watchers with the same range
 * and filters share such a feed.
 *
 * A *watermark* of a group is a revision at or below which the group changes nothing any more. The actor queries
 * watermarks only while events are held, or while a client wants to know its progress:
 *
 *   1. QUERY_REVISION returns a watermark W and the group's own newest revision. W may be the revision of another
 *      group.
 *   2. A part that has all events up to the group's own revision has all events up to W. If the part's last event is
 *      older, W is only a *candidate*, and WATCH_PROGRESS asks the watch actor how far it is.
 *
 * The queries to all groups are numbered in the order in which they are sent. This number is the *serial* of a query.
 *
 * A part *leaves* its group when its keys or the replica do. It is then cut at the bounds of the map, and each piece
 * begins again after `through`. The other group has the history of the keys, so no event is lost.
 *
 * Memory: the group's watch actor charges what it has sent to a part until it is acknowledged, and stops at a limit. So
 * if one group is silent, the others stop for the feeds that need it, and read the rest from history later (trap P15).
 * A feed makes a chunk only when one of its watchers can take it. A watcher that is more than watch.stream_bytes_max
 * behind loses its feed, and gets another one when its client reads again. While memory is low, so do all watchers of
 * a feed that none of them can read.
 *
 * Invariants
 *  1. A client gets the responses to its requests on one stream in the order of the requests. While a watcher waits for
 *     its first revision, later requests on its stream wait, too.
 *  2. Every event of a part at or below part->through has arrived. `through` only rises.
 *  3. A feed is in a->waiting while it waits for a group or for a map.
 *  4. No progress notification is below a revision that one of its watchers has been sent. Clients resume after it.
 */
#ifndef HOLDFAST_MULTI_WATCH_H
#define HOLDFAST_MULTI_WATCH_H

#include "multi_state.h"

#define entry search_entry /* the system header below has a struct entry too, which would clash with ours */
#include <search.h>
#undef entry

/* Numbers of parts' streams. The upper bits are the index of a client actor, so that a group's watch actor puts all
 * parts of one client into one batch. The bit WATCH_STREAM_OF_MULTI separates them from the client's own numbers. */
#define PART_NUMBER(client, counter) (REQUEST_ID((client), (counter)) | WATCH_STREAM_OF_MULTI)

#define MULTI_RESPONSE_BYTES (1 << 20) /* a batch for a client actor is sent when it has this size */

/* Events of a group that are held, from one or a few of its responses. */
struct held_events {
    struct held_events *next;
    struct watch_batch events;
    size_t at;           /* the next one to join */
    uint64_t cost;       /* to be acknowledged when all are joined */
    uint64_t last_bytes; /* the cost of the events of the last revision */
};

/* Joined events, kept until all watchers of the feed have them. */
struct chunk {
    struct chunk *next;
    struct watch_batch events;
    uint64_t number, bytes;
    size_t readers; /* watchers that get it next */
};

/* The answer of a group to a watermark query. */
struct watermark {
    int64_t revision;
    int64_t own_revision; /* the watermark holds for a part that has all events up to here */
    uint64_t serial;      /* of the query; 0: there is no answer */
};

struct multi_part {
    struct multi_feed *feed;
    /* The number of its stream; 0: the part is in no group now, and the next four fields are not valid. */
    uint64_t number;
    struct watermark_query *query; /* names the group */
    struct actor *watch;           /* the watch actor that has its stream, and `link` of its group_actors */
    uint64_t link;
    bool settled; /* by the map, the group has all of its keys, and they are not switching to another one */
    bool resumes; /* as in struct watch_create */
    struct bytes key, range_end;
    uint64_t begun_serial; /* queries up to this serial may be from before the group had the keys */
    int64_t through;
    int64_t watermark;          /* the newest one that holds for the part */
    uint64_t watermark_serial;  /* of the query that returned it */
    struct watermark candidate; /* does not hold yet, because the part may lack events */
    bool asked;                 /* WATCH_PROGRESS is under way */
    bool retry;                 /* its watch actor was not far enough: ask it again */
    bool awaited;               /* its feed needs another watermark */
    LIST_ENTRY(multi_part) of_query;
    struct held_events *first, *last;
};

/* All watchers of a feed have these keys and options. */
struct feed_range {
    struct view key, range_end;
    struct watch_options options; /* without progress_notify, which this actor serves itself */
};

struct multi_feed {
    struct feed_range range; /* first, because a->shared orders feeds by it; the bytes follow this struct */
    size_t client;           /* the index of the client actor of its first watcher */
    LIST_HEAD(multi_watcher_list, multi_watcher) watchers;
    size_t part_count, part_capacity;
    struct multi_part **parts; /* in the order of their keys */
    size_t awaited;            /* number of parts that wait for a watermark */
    int64_t through;           /* all events up to here are in chunks, or were delivered */
    struct chunk *first, *last;
    uint64_t chunk_bytes;

    int64_t needed;            /* the feed must advance to this revision, even if no event is held */
    uint64_t since;            /* held events and `needed` require the answer to a query with a greater serial */
    uint64_t fresh_serial;     /* all groups must answer a query with at least this serial; 0: no need */
    uint64_t watermark_serial; /* the least watermark_serial of the parts */
    int64_t watermark;         /* the least watermark of the parts */

    bool accepted; /* its first revision is known not to be compacted */
    bool live;     /* it has reached the present once, so it does not delay other watchers */
    bool shared;   /* it is in a->shared, and the next two fields link it with the other feeds of its range */
    struct multi_feed *same_next, *same_previous;
    bool waits, due;
    LIST_ENTRY(multi_feed) of_all, of_waiting;
    TAILQ_ENTRY(multi_feed) of_due;
};

struct multi_watcher {
    struct watcher_base base;
    struct multi_feed *feed;  /* NULL: it has lost its feed, and waits for credit */
    struct chunk *chunk;      /* the next one that it gets; NULL: it has all of its feed */
    int64_t through;          /* the client has all events up to here, at least: see watcher_through */
    int64_t told;             /* the client would resume after this revision */
    bool accepted;            /* its first revision is known not to be compacted */
    bool hungry;              /* it waits until its stream has credit */
    bool quiet;               /* no event since the last progress tick */
    uint64_t progress_serial; /* its next notification needs queries with at least this serial; 0: none is due */
    LIST_ENTRY(multi_watcher) of_feed;
    TAILQ_ENTRY(multi_watcher) of_hungry;
};

/* A cost that the client has to acknowledge, and the part to which it belongs. */
struct owed {
    uint64_t number; /* 0: of this actor itself */
    uint64_t cost;
};

/* A request that waits behind an earlier one of its stream (invariant 1). */
struct deferred {
    struct msg *request;
    uint64_t serial; /* of the newest query when the request came */
};

struct multi_stream {
    struct stream_base base;
    TAILQ_HEAD(hungry_watchers, multi_watcher) hungry;
    struct deferred *deferred; /* a queue */
    size_t deferred_first, deferred_count, deferred_capacity;
    bool ready;  /* in a->ready: at the end of the round, see whether it can go on */
    bool begins; /* in a->beginning: a request waits for the present revision */
    TAILQ_ENTRY(multi_stream) of_ready;
    LIST_ENTRY(multi_stream) of_beginning;
    struct owed *owed; /* a queue */
    size_t owed_first, owed_count, owed_capacity;
    uint64_t progress_serial; /* as for a watcher, but for a notification about all of them */
    bool progress_again;
    int64_t limit; /* later events wait until that notification is sent; 0: none wait */
};

static inline struct multi_stream *stream_of(const struct multi_watcher *w)
{
    return (struct multi_stream *)w->base.stream;
}

/* ---- multi_watch.c ------------------------------------------------------------------------------------- */

/* Adds a response for the client, and returns it for the caller to complete. It is sent at the end of the round. */
struct watch_response *multi_respond(struct multi_actor *a, const struct multi_stream *s, enum watch_response_kind kind,
                                     int64_t watch_id, int64_t revision);
/* Returns the batch for the client actor's next responses. A full batch is sent first. */
struct multi_output *multi_output(struct multi_actor *a, size_t client);
void multi_outputs_send(struct multi_actor *a);
/* The client will acknowledge this cost. number: of the part to which it belongs; 0: none. */
void stream_owes(struct multi_actor *a, struct multi_stream *s, uint64_t number, uint64_t cost);
void stream_set_ready(struct multi_actor *a, struct multi_stream *s);
void watcher_set_hungry(struct multi_watcher *w, bool hungry);
/* The client has got all events of the watcher up to this revision. */
int64_t watcher_through(const struct multi_watcher *w);
/* Tell the client, and free the watcher. */
void watcher_cancel(struct multi_actor *a, struct multi_watcher *w, const char *reason, int64_t compact_revision);

/* ---- multi_feed.c -------------------------------------------------------------------------------------- */

/* feed_join gives the watcher a feed, and feed_leave takes it away. A feed without watchers is freed. */
void feed_join(struct multi_actor *a, struct multi_watcher *w);
void feed_leave(struct multi_actor *a, struct multi_watcher *w);
/* Begin the parts that are in no group, as far as the map allows. */
void feed_place(struct multi_actor *a, struct multi_feed *f);
/* Something has changed for the feed: advance it at the end of the round. */
void feed_set_due(struct multi_actor *a, struct multi_feed *f);
/* Deliver what can be delivered, tell progress, and ask groups for what is missing. May free the feed. */
void feed_advance(struct multi_actor *a, struct multi_feed *f);
void part_ask_progress(struct multi_part *p);
/* Return this cost to the group's watch actor at the end of the round. */
void part_ack(const struct multi_part *p, uint64_t cost);
/* Frees the feed without a message to any group. Its watchers are not freed. */
void feed_free(struct multi_actor *a, struct multi_feed *f);

/* ---- multi_merge.c ------------------------------------------------------------------------------------- */

/* Hold the events of a response. The batch is borrowed. False: nothing was held, because the events that all parts have
 * of its last revision exceed watch.response_bytes_max. */
MUST_USE bool part_hold(const struct multi_actor *a, struct multi_part *p, const struct watch_batch *batch,
                        const struct watch_response *r);
void part_drop_held(struct multi_part *p);
/* Join the events that all groups have reached, as far as watchers take them. */
void feed_deliver(struct multi_actor *a, struct multi_feed *f);
/* Free the chunks that no watcher needs. */
void feed_trim(struct multi_actor *a, struct multi_feed *f);
/* The revision of the newest held event; 0: none is held. */
int64_t feed_held(const struct multi_feed *f);
/* Give the watcher the chunks that it lacks, as far as its stream takes them. */
void watcher_deliver(struct multi_actor *a, struct multi_watcher *w);
/* Whether its stream takes further events of it now. */
bool watcher_can_take(const struct multi_actor *a, const struct multi_watcher *w);

/* ---- multi_watermark.c ----------------------------------------------------------------------------------- */

/* Ask the groups for the watermarks that the feed lacks. */
void feed_ask_groups(struct multi_actor *a, struct multi_feed *f);
/* Makes the feed advance to this revision, even without events. The sequencer must have given the revision out
 * already. */
void feed_need(struct multi_actor *a, struct multi_feed *f, int64_t revision);
/* All groups of the feed must answer a query with at least this serial. The serial 0 has no effect. */
void feed_want_serial(struct multi_actor *a, struct multi_feed *f, uint64_t serial);
void feed_set_waiting(struct multi_actor *a, struct multi_feed *f, bool waits);
void part_set_awaited(struct multi_actor *a, struct multi_part *p, bool awaited);
/* The part has all events up to this revision. Accepts its candidate if that is enough. */
void part_check_candidate(struct multi_actor *a, struct multi_part *p, int64_t revision);
/* Whether a->known comes from a later query than the one with this serial, and so is the present revision for a request
 * that came then. If not, this asks group 0, and the stream becomes ready with the answer. */
bool stream_knows_present(struct multi_actor *a, struct multi_stream *s, uint64_t serial);
/* Makes sure that multi_watch_retry runs soon. It repeats the questions and requests of feeds that wait. */
void multi_retry_soon(struct multi_actor *a);

/* ---- multi_progress.c ---------------------------------------------------------------------------------- */

/* The client wants to know the progress of all watchers of the stream. */
void stream_want_progress(struct multi_actor *a, struct multi_stream *s);
/* Send a wanted notification, once its revision is known. */
void stream_tell_progress(struct multi_actor *a, struct multi_stream *s);
void watcher_tell_progress(struct multi_actor *a, struct multi_watcher *w);
/* Set the time for the next notifications of progress. */
void multi_progress_later(struct multi_actor *a);

#endif
