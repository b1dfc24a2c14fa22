/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_watch.h: watches of clients in a partitioned cluster, shared by these files:
 *
 *   span_watch.c    streams and watchers: requests of clients, responses of groups, acknowledgements
 *   span_merge.c    joins the events of several groups
 *   span_closing.c  finds out up to which revision a group has told all of its events
 *
 * A watcher has a *part* in each group that has keys of its range. A part is a watcher of the group's watch actor, alone on
 * a stream of its own. If there is only one part, its events go to the client as they come. Otherwise they are *held* until
 * all other groups have told their events up to the same revision. So the client gets whole revisions, in order.
 *
 * A group is *closed* at a revision if it changes nothing at or below it any more. Groups are asked for it only while events
 * are held, or while a client wants to know its progress:
 *
 *   1. QUERY_REVISION gives a revision C at which the group is closed, and the group's own newest revision (C may belong to
 *      another group).
 *   2. A part that has got everything up to the own newest revision has everything up to C. If the part's last event is
 *      older, WATCH_PROGRESS asks the watch actor how far it is.
 *
 * A part *leaves* its group when its keys or the replica do. It is then cut at the bounds of the map, and each piece begins
 * again after `through`. The other group has the history of the keys, so no event is lost.
 *
 * Memory: the group's watch actor charges what it has sent to a part until it is acknowledged, and stops at a limit. Held
 * events are acknowledged only after the client has read them. So if one group is silent, the others stop at their limits
 * for the watchers that need it, and read the rest from history later (trap 15 of partitions).
 *
 * Invariants
 *  1. A client gets the responses to its requests on one stream in the order of the requests. While a watcher waits for its
 *     first revision, later requests on its stream wait, too.
 *  2. Every event of a part at or below part->through has arrived. `through` only rises.
 *  3. A watcher is in a->waiting while it has no first revision, holds events, or wants to know its progress.
 */
#ifndef HOLDFAST_SPAN_WATCH_H
#define HOLDFAST_SPAN_WATCH_H

#include "span_state.h"

/* Numbers of parts' streams. The upper bits are those of the client, so that a group's watch actor puts all parts of one
 * client into one batch. This bit separates them from the client's own numbers. */
#define PART_NUMBER(client, counter) (REQUEST_ID((client), (counter)) | WATCH_STREAM_OF_SPAN)

#define SPAN_RESPONSE_BYTES (1 << 20) /* a response of joined events ends after the revision that reaches this size */

struct span_stream;
struct span_watcher;

/* Events of a group that are held, from one or a few of its responses. */
struct held_events {
    struct held_events *next;
    struct watch_batch events;
    size_t at;     /* the next one to deliver */
    uint64_t cost; /* to be acknowledged when all are delivered */
};

/* A closed revision that does not count yet, because the part may lack events. */
struct closing {
    int64_t revision;
    int64_t own;   /* it counts when the part has everything up to this revision */
    uint64_t turn; /* when the group was asked; 0: there is none */
};

struct span_part {
    struct span_watcher *watcher;
    uint32_t group;
    uint64_t number; /* of its stream; 0: it is in no group now */
    struct bytes key, range_end;
    struct actor *watch; /* has its stream, under this link: */
    uint64_t link;
    uint64_t begun_turn; /* earlier questions may be from before the group had its keys */
    int64_t through;
    int64_t closed;       /* the last closed revision that counts */
    uint64_t closed_turn; /* when the group was asked for it */
    struct closing closing;
    bool asked; /* WATCH_PROGRESS is under way */
    bool retry; /* its watch actor was not far enough: ask it again */
    struct held_events *first, *last;
};

struct span_watcher {
    struct span_stream *stream;
    struct span_watcher *next, *previous;             /* of the stream */
    struct span_watcher *waits_next, *waits_previous; /* in a->waiting */
    bool waits;
    bool begun; /* its first revision is known, and the client has the response "created" */
    int64_t id;
    struct watch_create *request;
    int64_t from;            /* its first revision */
    uint64_t since;          /* groups must be asked after this turn, to close what is held now or to begin */
    bool progress;           /* the client is to be told how far it is ... */
    uint64_t progress_since; /* ... by answers of groups that were asked after this turn */
    bool quiet;              /* no event since the last progress tick */
    int64_t needed;          /* all parts are to reach this revision, although no event waits */
    size_t part_count, part_capacity;
    struct span_part **parts; /* in the order of their keys */
};

/* A cost that the client has to acknowledge, and the part to which it belongs. */
struct owed {
    uint64_t number; /* 0: of this actor itself */
    uint32_t group;
    uint64_t cost;
};

struct span_stream {
    uint64_t number;
    size_t client;
    int64_t next_id;
    struct span_watcher *watchers;
    struct span_watcher *beginning; /* waits for its first revision; NULL: none */
    struct msg **deferred;          /* requests that wait for it */
    size_t deferred_count, deferred_capacity;
    bool ready; /* in a->ready: at the end of the round, see whether it can go on */
    struct span_stream *ready_next;
    struct owed *owed; /* a queue */
    size_t owed_first, owed_count, owed_capacity;
    uint64_t in_flight;
    bool progress, progress_again;
    uint64_t progress_since;
};

/* ---- span_watch.c ------------------------------------------------------------------------------------- */

/* By the map, the part's group has all of its keys, and they are not switching to another one. */
bool part_is_settled(const struct span_actor *a, const struct span_part *p);
/* Begin the parts that are in no group, as far as the map allows. */
void watcher_place(struct span_actor *a, struct span_watcher *w);
/* Begin the watcher at this revision: tell the client, and create its parts. */
void watcher_begin(struct span_actor *a, struct span_watcher *w, int64_t from);
/* A response for the client, to be filled in. It is sent at the end of the round. */
struct watch_response *span_respond(struct span_actor *a, const struct span_stream *s, enum watch_response_kind kind,
                                    int64_t watch_id, int64_t revision);
struct watch_batch *span_output(struct span_actor *a, size_t client);
/* The client will acknowledge this cost, which belongs to the part. */
void stream_owes(struct span_stream *s, uint64_t number, uint32_t group, uint64_t cost);
bool stream_may_tell(const struct span_actor *a, const struct span_stream *s);
void stream_set_ready(struct span_actor *a, struct span_stream *s);
void part_ask_progress(struct span_part *p);

/* ---- span_merge.c ------------------------------------------------------------------------------------- */

/* Hold the events of a response. The batch is borrowed. */
void part_hold(struct span_part *p, const struct watch_batch *batch, const struct watch_response *r);
/* Deliver the events that all groups have reached. */
void watcher_deliver(struct span_actor *a, struct span_watcher *w);
/* The revision of the newest held event; 0: none is held. */
int64_t watcher_held(const struct span_watcher *w);
/* The client has got all events of the watcher up to this revision. */
int64_t watcher_through(const struct span_watcher *w);
void part_drop_held(struct span_part *p);

/* ---- span_closing.c ----------------------------------------------------------------------------------- */

/* After anything has changed for a watcher: deliver what can be delivered, tell progress, and ask groups for what is
 * missing. */
void watcher_advance(struct span_actor *a, struct span_watcher *w);
/* The client wants to know the progress of all watchers of the stream, and there are some. */
void stream_want_progress(struct span_actor *a, struct span_stream *s);
/* Tell it, once it is known. */
void stream_advance(struct span_actor *a, struct span_stream *s);
void watcher_set_waiting(struct span_actor *a, struct span_watcher *w, bool waits);
/* Has the part everything up to its closing now? */
void part_check_closing(struct span_part *p, int64_t revision);
/* Ask the group again soon, or try again what failed. */
void span_retry_soon(struct span_actor *a);
/* Set the time for the next notifications of progress. */
void span_progress_later(struct span_actor *a);

#endif
