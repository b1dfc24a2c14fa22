/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_state.h: the state of the span actor, shared by its files.
 *
 *   span_actor.c  messages, time, and questions to groups
 *   span_range.c  ranges over several groups
 *   span_txn.c    transactions over several groups that only read
 *   span_watch.h  watches, with five files
 *   span_point.c  a revision as of which all groups can be read
 *   span_hash.c   hashes of all keys
 *   span_change.c transactions and range deletes over several groups
 *   span_job.h    work that asks one group after the other: leases, compaction, backups, split and merge
 *   route.c       which group has a key; also for client actors
 *
 * A question to a group is a *step*. Its number is a request id of this actor, by which the reply finds the struct that
 * asked (struct span_asker).
 */
#ifndef HOLDFAST_SPAN_STATE_H
#define HOLDFAST_SPAN_STATE_H

#include "node/message.h"
#include "route.h"
#include "span_actor.h"

#include "node/client/deadlines.h"
#include "node/client/pending.h"
#include "node/apply/auto_compact.h"

#include <sys/queue.h>

struct span_actor;
struct span_change;

/* First member of a struct that asks groups. */
struct span_asker {
    /* The reply to this step moves to the function. */
    void (*reply)(struct span_actor *a, struct span_asker *asker, uint64_t step, struct client_reply *reply);
    /* The step takes long, so it has lost its deadline. */
    void (*is_long)(struct span_actor *a, struct span_asker *asker);
};

#define SPAN_CHANGES_MAX 4096
#define SPAN_PLACES_MAX  (2 * GROUPS_MAX) /* groups that have just ended keep their places for a moment */

enum span_deadline {
    SPAN_DEADLINE_RANGE,
    SPAN_DEADLINE_TXN,
    SPAN_DEADLINE_CHANGE,
    SPAN_DEADLINE_CHANGE_AGAIN,
    SPAN_DEADLINE_RETRY,
    SPAN_DEADLINE_PROGRESS,
    SPAN_DEADLINE_LIMITS,
    SPAN_DEADLINE_POINT,
    SPAN_DEADLINE_JOB,
};

/* Asks one group for closed revisions, one question at a time, for all feeds (span_closing.c). */
struct span_closer {
    struct span_asker asker;
    uint32_t group;
    uint64_t step;     /* under way; 0: none */
    uint64_t until_us; /* after this time no reply comes */
    uint64_t turn;     /* of the question under way */
    bool wanted;
    uint64_t since;                            /* the wanted answer belongs to a question after this turn */
    LIST_HEAD(awaited_parts, span_part) parts; /* that wait for an answer */
    struct watch_acked *acks;                  /* for the group's watch actor, at the end of the round */
    size_t ack_count, ack_capacity;
    uint64_t silent_until_us; /* checks of renewals leave the group out until then (span_lease.c) */
};

/* The responses that a client actor gets next. */
struct span_output {
    struct watch_batch *batch; /* NULL: none */
    uint64_t chunk_number;     /* the chunk that was copied into it last, ... */
    size_t chunk_ref;          /* ... and the place of its first ref */
};

struct span_actor {
    struct actor *actor;
    const struct node_actors *links;
    struct config config;
    size_t index;
    uint64_t now_us;
    uint64_t counter;
    uint64_t armed_us;
    struct client_groups *groups; /* the newest map; NULL: none yet */
    struct pending steps;         /* struct span_asker by the number of its step */
    struct deadlines deadlines;
    struct pending ranges; /* struct span_range by the id of the request that began it */

    struct pending txns; /* struct span_txn by the id of its request */

    struct pending hashes;     /* struct span_hash by the number of the client's call */
    struct pending hash_parts; /* struct span_hash by the numbers of the questions to its groups */

    struct pending streams;                          /* struct span_stream by number */
    struct pending parts;                            /* struct span_part by the number of its stream */
    LIST_HEAD(span_feeds, span_feed) feeds, waiting; /* see span_watch.h */
    TAILQ_HEAD(due_feeds, span_feed) due;
    void *shared; /* a tree of tsearch with one feed of each range that has several parts */
    TAILQ_HEAD(ready_streams, span_stream) ready;
    LIST_HEAD(beginning_streams, span_stream) beginning;
    uint64_t in_flight, chunk_bytes; /* of all streams, and of all feeds */
    size_t watcher_count;
    uint64_t watcher_bytes; /* of their ranges */
    size_t notified_count;  /* watchers with progress_notify */
    uint64_t turn;          /* counts questions for closed revisions */
    uint64_t answered_turn; /* the last one that has an answer */
    int64_t known;          /* the newest revision that this actor has heard of */
    struct span_closer closers[SPAN_PLACES_MAX];
    size_t closer_count;
    struct deadline retry, progress, limits_end;
    struct span_output outputs[CLIENTS_MAX];
    struct span_change *changes;
    size_t change_count;

    struct client_state *state; /* the newest one; NULL: none yet */
    struct span_job *jobs;
    size_t job_count;
    struct span_job *transfer, *upkeep; /* NULL: it does not run */
    struct lease_batch *lease_batches;
    struct auto_compact auto_compact;
    struct pending expiries; /* jobs by the id of their lease */
    struct pending backups;  /* jobs by the number of the client's call */
};

/* ---- span_actor.c ------------------------------------------------------------------------------------- */

/* It stays at its place while the group runs here. */
struct span_closer *span_closer(struct span_actor *a, uint32_t group);
/* The actors of the group on this node; NULL: it does not run here. */
const struct group_actors *span_group(const struct span_actor *a, uint32_t group);
/* Give a question a number, which its reply will have. Send the questions to a group in the order of their numbers. */
uint64_t span_step(struct span_actor *a, struct span_asker *asker);
/* Send a read to a group. linearizable: through its raft actor; else to its apply actor. Query and parts are copied; parts
 * may be NULL. Returns the number of the step. */
uint64_t span_ask(struct span_actor *a, struct span_asker *asker, const struct group_actors *group, bool linearizable,
                  const struct query *query, const struct kv_parts *parts, uint64_t deadline_us);
/* Ask for the next part of the read that began with this step. */
uint64_t span_ask_on(struct span_actor *a, struct span_asker *asker, const struct group_actors *group, uint64_t read_id,
                     uint64_t deadline_us);
/* Forget a step. Its reply will be ignored. */
void span_forget(struct span_actor *a, uint64_t step);
/* Tell an apply actor that the rest of this read is not needed. */
void span_read_over(struct actor *apply, uint32_t group, uint64_t read_id);
/* Answer a client. The result moves; charged: as in struct client_reply. */
void span_answer(struct span_actor *a, uint64_t request_id, struct result **result, uint64_t charged);
void span_refuse(struct span_actor *a, uint64_t request_id, enum err error);
/* Send CLIENT_READ_IS_LONG. */
void span_tell_long(struct span_actor *a, uint64_t request_id);

/* Answer a client's request for a hash or a snapshot with an error. */
void span_refuse_snapshot(struct span_actor *a, uint64_t number, enum err error);
/* The client actor with this request or call; NULL: there is none. */
struct actor *span_client_of(const struct span_actor *a, uint64_t request_id);

/* ---- span_point.c ------------------------------------------------------------------------------------- */

/* First member of a struct that needs such a revision. Set `done`, and the place of the deadline to DEADLINE_NONE. */
struct span_point {
    struct span_asker asker;
    struct deadline deadline;
    /* On success all groups can be read as of p->revision, which is not earlier than any write that was answered before
     * the question. ERR_TIMEOUT, and what the groups refuse with: there is no revision. */
    void (*done)(struct span_actor *a, struct span_point *p, enum err error);
    int64_t revision;
    uint64_t map_version; /* the newest one with which the keys of a group have changed */
    size_t step_count;    /* under way */
    uint64_t steps[PARTITIONS_MAX];
};
/* Ask all groups; p->done follows. False: this node does not run all of them yet, and nothing follows. */
bool span_point_ask(struct span_actor *a, struct span_point *p);
/* Forget the question, if there is one. */
void span_point_drop(struct span_actor *a, struct span_point *p);
void span_point_expired(struct span_actor *a, struct deadline *d);

/* ---- span_hash.c -------------------------------------------------------------------------------------- */

/* APPLY_SNAPSHOT for a hash; the message moves. */
void span_hash_take(struct span_actor *a, struct snapshot_request *request);
/* CLIENT_SNAPSHOT of a group's snapshot actor. */
void span_hash_answer(struct span_actor *a, const struct client_snapshot *m);
/* The client has gone. */
void span_hash_cancel(struct span_actor *a, uint64_t number);
void span_hashes_free(struct span_actor *a);

/* ---- span_change.c ------------------------------------------------------------------------------------ */

/* RAFT_PROPOSE and CLIENT_SETTLE. The request moves. */
void span_change_take(struct span_actor *a, struct raft_propose *request);
void span_settle(struct span_actor *a, const struct client_settle *m);
/* Writes up to this one are lost (ERR_LEADER_CHANGED), or their outcome is unknown (ERR_TIMEOUT). */
void span_changes_lost(struct span_actor *a, const struct client_barrier *through, enum err error);
void span_change_expired(struct span_actor *a, struct deadline *d);
void span_change_again(struct span_actor *a, struct deadline *d);
void span_changes_free(struct span_actor *a);

/* ---- span_range.c ------------------------------------------------------------------------------------- */

/* RAFT_READ, APPLY_READ and APPLY_READ_ON; the message moves. */
void span_range_take(struct span_actor *a, struct read_request *request);
void span_range_on(struct span_actor *a, struct read_request *request);
void span_range_expired(struct span_actor *a, struct deadline *d);
void span_ranges_free(struct span_actor *a);

/* ---- span_txn.c --------------------------------------------------------------------------------------- */

/* RAFT_READ and APPLY_READ with a QUERY_TXN; the message moves. */
void span_txn_take(struct span_actor *a, struct read_request *request);
void span_txn_expired(struct span_actor *a, struct deadline *d);
void span_txns_free(struct span_actor *a);

/* ---- watches (span_watch.h) --------------------------------------------------------------------------- */

/* WATCH_CREATE, WATCH_CANCEL, WATCH_PROGRESS, WATCH_STREAM_CLOSED; the message moves. */
void span_watch_request(struct span_actor *a, struct msg *m);
void span_watch_ack(struct span_actor *a, const struct watch_ack *m);
/* CLIENT_WATCH of a group's watch actor; the message moves. */
void span_watch_take(struct span_actor *a, struct client_watch *m);
/* There is a newer map, or another group on this node. */
void span_watch_groups(struct span_actor *a);
/* Find out that all watchers have got everything up to this compacted revision, so that they can begin again elsewhere. */
void span_watch_reach(struct span_actor *a, int64_t revision);
void span_watch_retry(struct span_actor *a);
void span_watch_tick(struct span_actor *a);
void span_watch_end_limits(struct span_actor *a);
/* At the end of a round: send responses and acknowledgements. */
void span_watch_flush(struct span_actor *a);
uint64_t span_watch_held_bytes(const struct span_actor *a);
void span_watch_free(struct span_actor *a);

#endif
