/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_state.h: the state of the multi actor, shared by its files.
 *
 *   multi_actor.c  messages, time, and questions to groups
 *   multi_range.c  ranges over several groups
 *   multi_txn.c    transactions over several groups that only read
 *   multi_watch.h  watches, with five files
 *   multi_point.c  a revision as of which all groups can be read
 *   multi_hash.c   hashes of all keys
 *   multi_commit.c transactions and range deletes over several groups
 *   multi_job.h    work that asks one group after the other: leases, compaction, backups, split and merge
 *   route.c       which group has a key; also for client actors
 *
 * A question to a group is a *step*. Its number is a request id of this actor, by which the reply finds the struct that
 * asked (struct multi_asker).
 */
#ifndef HOLDFAST_MULTI_STATE_H
#define HOLDFAST_MULTI_STATE_H

#include "node/message.h"
#include "route.h"
#include "multi_actor.h"

#include "base/deadlines.h"
#include "base/id_map.h"
#include "node/apply/auto_compact.h"
#include "node/watch/watch_table.h"

#include <sys/queue.h>

struct multi_actor;
struct multi_commit;

/* First member of a struct that asks groups. */
struct multi_asker {
    /* The reply to this step moves to the function. */
    void (*reply)(struct multi_actor *a, struct multi_asker *asker, uint64_t step, struct client_reply *reply);
    /* The step takes long, so it has lost its deadline. */
    void (*is_long)(struct multi_actor *a, struct multi_asker *asker);
};

#define MULTI_COMMITS_MAX 4096
#define MULTI_PLACES_MAX  (2 * GROUPS_MAX) /* groups that have just ended keep their places for a moment */

/* Asks one group for its watermark, one query at a time, for all feeds (multi_watermark.c). */
struct watermark_query {
    struct multi_asker asker;
    uint32_t group;
    uint64_t step;     /* under way; 0: none */
    uint64_t until_us; /* after this time no reply comes */
    uint64_t serial;   /* of the query under way */
    bool wanted;
    uint64_t since;                             /* the wanted answer belongs to a query with a greater serial */
    LIST_HEAD(awaited_parts, multi_part) parts; /* that wait for an answer */
    struct watch_acked *acks;                   /* for the group's watch actor, at the end of the round */
    size_t ack_count, ack_capacity;
    uint64_t silent_until_us; /* checks of renewals leave the group out until then (multi_lease.c) */
};

/* The responses that a client actor gets next. */
struct multi_output {
    struct watch_batch *batch; /* NULL: none */
    uint64_t chunk_number;     /* the chunk that was copied into it last, ... */
    size_t chunk_ref;          /* ... and the place of its first ref */
};

struct multi_actor {
    struct actor *actor;
    const struct node_actors *links;
    struct config config;
    size_t index;
    uint64_t now_us;
    uint64_t counter;
    uint64_t armed_us;
    struct client_groups *groups; /* the newest map; NULL: none yet */
    struct id_map steps;          /* struct multi_asker by the number of its step */
    struct deadlines deadlines;
    struct id_map ranges; /* struct multi_range by the id of the request that began it */

    struct id_map txns; /* struct multi_txn by the id of its request */

    struct id_map hashes;     /* struct multi_hash by the number of the client's call */
    struct id_map hash_parts; /* struct multi_hash by the numbers of the questions to its groups */

    struct watch_table table;                          /* of struct multi_stream and struct multi_watcher */
    struct id_map parts;                               /* struct multi_part by the number of its stream */
    LIST_HEAD(multi_feeds, multi_feed) feeds, waiting; /* see multi_watch.h */
    TAILQ_HEAD(due_feeds, multi_feed) due;
    void *shared; /* a tree of tsearch with one feed of each range that has several parts */
    TAILQ_HEAD(ready_streams, multi_stream) ready;
    LIST_HEAD(beginning_streams, multi_stream) beginning;
    uint64_t chunk_bytes;     /* of all feeds */
    size_t notified_count;    /* watchers with progress_notify */
    uint64_t serial;          /* of the newest watermark query */
    uint64_t answered_serial; /* of the newest one that has an answer */
    int64_t known;            /* the newest revision that this actor has heard of */
    struct watermark_query watermark_queries[MULTI_PLACES_MAX];
    size_t watermark_query_count;
    struct deadline retry, progress, limits_end;
    struct multi_output outputs[CLIENTS_MAX];
    struct multi_commit *changes;
    size_t change_count;

    struct client_state *state; /* the newest one; NULL: none yet */
    struct multi_job *jobs;
    size_t job_count;
    struct multi_job *transfer, *upkeep; /* NULL: it does not run */
    struct lease_batch *lease_batches;
    struct auto_compact auto_compact;
    struct id_map expiries; /* jobs by the id of their lease */
    struct id_map backups;  /* jobs by the number of the client's call */
};

/* ---- multi_actor.c ------------------------------------------------------------------------------------- */

/* It stays at its place while the group runs here. */
struct watermark_query *watermark_query(struct multi_actor *a, uint32_t group);
/* The actors of the group on this node; NULL: it does not run here. */
const struct group_actors *multi_group(const struct multi_actor *a, uint32_t group);
/* Give a question a number, which its reply will have. Send the questions to a group in the order of their numbers. */
uint64_t multi_step(struct multi_actor *a, struct multi_asker *asker);
/* Send a read to a group. linearizable: through its raft actor; else to its apply actor. Query and parts are copied; parts
 * may be NULL. Returns the number of the step. */
uint64_t multi_ask(struct multi_actor *a, struct multi_asker *asker, const struct group_actors *group,
                   bool linearizable, const struct query *query, const struct kv_parts *parts, uint64_t deadline_us);
/* Ask for the next part of the read that began with this step. */
uint64_t multi_ask_on(struct multi_actor *a, struct multi_asker *asker, const struct group_actors *group,
                      uint64_t read_id, uint64_t deadline_us);
/* Forget a step. Its reply will be ignored. */
void multi_forget(struct multi_actor *a, uint64_t step);
/* Tell an apply actor that the rest of this read is not needed. */
void multi_read_over(struct actor *apply, uint32_t group, uint64_t read_id);
/* Answer a client. The result moves; charged: as in struct client_reply. */
void multi_answer(struct multi_actor *a, uint64_t request_id, struct result **result, uint64_t charged);
void multi_refuse(struct multi_actor *a, uint64_t request_id, enum err error);
/* Send CLIENT_READ_IS_LONG. */
void multi_tell_long(struct multi_actor *a, uint64_t request_id);

/* Answer a client's request for a hash or a snapshot with an error. */
void multi_refuse_snapshot(struct multi_actor *a, uint64_t number, enum err error);
/* The client actor with this request or call; NULL: there is none. */
struct actor *multi_client_of(const struct multi_actor *a, uint64_t request_id);

/* ---- multi_point.c ------------------------------------------------------------------------------------- */

/* First member of a struct that needs such a revision. Set `done`. */
struct multi_point {
    struct multi_asker asker;
    struct deadline deadline;
    /* On success all groups can be read as of p->revision, which is not earlier than any write that was answered before
     * the question. ERR_TIMEOUT, and what the groups refuse with: there is no revision. */
    void (*done)(struct multi_actor *a, struct multi_point *p, enum err error);
    int64_t revision;
    uint64_t map_version; /* the newest one with which the keys of a group have changed */
    size_t step_count;    /* under way */
    uint64_t steps[PARTITIONS_MAX];
};
/* Ask all groups; p->done follows. False: this node does not run all of them yet, and nothing follows. */
bool multi_point_ask(struct multi_actor *a, struct multi_point *p);
/* Forget the question, if there is one. */
void multi_point_drop(struct multi_actor *a, struct multi_point *p);
void multi_point_expired(void *self, struct deadline *d);

/* ---- multi_hash.c -------------------------------------------------------------------------------------- */

/* APPLY_SNAPSHOT for a hash; the message moves. */
void multi_hash_take(struct multi_actor *a, struct snapshot_request *request);
/* CLIENT_SNAPSHOT of a group's snapshot actor. */
void multi_hash_answer(struct multi_actor *a, const struct client_snapshot *m);
/* The client has gone. */
void multi_hash_cancel(struct multi_actor *a, uint64_t number);
void multi_hashes_free(struct multi_actor *a);

/* ---- multi_commit.c ------------------------------------------------------------------------------------ */

/* RAFT_PROPOSE and CLIENT_RECOVER. The request moves. */
void multi_commit_take(struct multi_actor *a, struct raft_propose *request);
void multi_recover(struct multi_actor *a, const struct client_recover *m);
/* Writes up to this one are lost (ERR_LEADER_CHANGED), or their outcome is unknown (ERR_TIMEOUT). */
void multi_commits_lost(struct multi_actor *a, const struct client_barrier *through, enum err error);
void multi_commit_expired(void *self, struct deadline *d);
void multi_commit_again(void *self, struct deadline *d);
void multi_commits_free(struct multi_actor *a);

/* ---- multi_range.c ------------------------------------------------------------------------------------- */

/* RAFT_READ, APPLY_READ and APPLY_READ_ON; the message moves. */
void multi_range_take(struct multi_actor *a, struct read_request *request);
void multi_range_on(struct multi_actor *a, struct read_request *request);
void multi_range_expired(void *self, struct deadline *d);
void multi_ranges_free(struct multi_actor *a);

/* ---- multi_txn.c --------------------------------------------------------------------------------------- */

/* RAFT_READ and APPLY_READ with a QUERY_TXN; the message moves. */
void multi_txn_take(struct multi_actor *a, struct read_request *request);
void multi_txn_expired(void *self, struct deadline *d);
void multi_txns_free(struct multi_actor *a);

/* ---- watches (multi_watch.h) --------------------------------------------------------------------------- */

/* WATCH_CREATE, WATCH_CANCEL, WATCH_PROGRESS, WATCH_STREAM_CLOSED; the message moves. */
void multi_watch_request(struct multi_actor *a, struct msg *m);
void multi_watch_hand_over(struct multi_actor *a, const struct watch_hand_over *m);
void multi_watch_ack(struct multi_actor *a, const struct watch_ack *m);
/* CLIENT_WATCH of a group's watch actor; the message moves. */
void multi_watch_take(struct multi_actor *a, struct client_watch *m);
/* There is a newer map, or another group on this node. */
void multi_watch_groups(struct multi_actor *a);
/* Find out that all watchers have got everything up to this compacted revision, so that they can begin again elsewhere. */
void multi_watch_reach(struct multi_actor *a, int64_t revision);
void multi_watch_retry(void *self, struct deadline *d);
void multi_watch_tick(void *self, struct deadline *d);
void multi_watch_end_limits(void *self, struct deadline *d);
/* At the end of a round: send responses and acknowledgements. */
void multi_watch_flush(struct multi_actor *a);
uint64_t multi_watch_held_bytes(const struct multi_actor *a);
void multi_watch_free(struct multi_actor *a);

#endif
