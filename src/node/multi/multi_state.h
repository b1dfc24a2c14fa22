/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_state.h: the state of the multi actor, shared by its files.
 *
 *   multi_actor.c   messages and time
 *   multi_read.h    ranges, and transactions that only read
 *   multi_commit.c  transactions and range deletes that write: two-phase commit
 *   multi_watch.h   watches
 *   multi_export.c  snapshots, exports and hashes of all keys
 *   multi_job.h     work that asks one group after the other: leases, compaction, split and merge
 *
 * All of them send their requests to the groups with node/request/request.h.
 */
#ifndef HOLDFAST_MULTI_STATE_H
#define HOLDFAST_MULTI_STATE_H

#include "multi_actor.h"
#include "node/request/answers.h"

#include "node/apply/auto_compact.h"
#include "node/request/request.h"
#include "node/watch/watch_table.h"

#include <sys/queue.h>

#define MULTI_COMMITS_MAX 4096
/* The most watermark queries. It exceeds GROUPS_MAX, because a group that has just ended keeps its query for a
 * moment. */
#define MULTI_PLACES_MAX (2 * GROUPS_MAX)

/* Asks one group for its watermark, one query at a time, for all feeds (multi_watermark.c). multi_watch.h defines
 * watermark, feed, part, chunk and serial. */
struct watermark_query {
    struct request request;
    uint32_t group;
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
    uint64_t chunk_number;     /* the chunk that was copied into the batch last */
    size_t chunk_ref;          /* the place of that chunk's first ref in the batch */
};

struct multi_actor {
    struct actor *actor;
    const struct node_actors *links;
    struct config config;
    uint64_t now_us;
    uint64_t armed_us;
    struct routes routes;
    struct requester requester;
    struct deadlines deadlines;
    struct id_map reads;           /* struct multi_read by the id of the request that began it */
    struct id_map exports;         /* struct multi_export by the number of the client's call */
    struct multi_export *snapshot; /* the one of them that builds a snapshot; NULL: none */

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
    int64_t compacted;        /* the compact revision of group 0, which the other groups follow */
    int64_t known;            /* the newest revision that this actor has heard of */
    struct watermark_query watermark_queries[MULTI_PLACES_MAX];
    size_t watermark_query_count;
    struct deadline retry, progress, limits_end;
    struct multi_output outputs[CLIENTS_MAX];
    LIST_HEAD(multi_commits, multi_commit) commits;
    size_t commit_count;

    struct client_state *state; /* the newest CLIENT_STATE; NULL: none yet */
    LIST_HEAD(multi_jobs, multi_job) jobs;
    size_t job_count;
    struct multi_job *transfer, *recovery, *upkeep; /* the jobs of the files with these names; NULL: not running */
    size_t force_count;                             /* jobs of multi_force.c */
    struct lease_batch *lease_batches;
    struct auto_compact auto_compact;
    struct id_map loads;    /* the jobs of multi_load.c that conclude a load, by group */
    struct id_map expiries; /* jobs by the id of their lease */
};

/* ---- multi_actor.c ------------------------------------------------------------------------------------- */

/* Finds or creates the group's query. Its address stays the same while the group runs here. */
struct watermark_query *watermark_query(struct multi_actor *a, uint32_t group);
/* When a request that is sent now times out. */
uint64_t multi_timeout_us(const struct multi_actor *a);

/* ---- multi_export.c ------------------------------------------------------------------------------------ */

/* APPLY_SNAPSHOT for a snapshot, an export or a hash; the message moves. */
void multi_export_take(struct multi_actor *a, struct snapshot_request *request);
/* CLIENT_SNAPSHOT of a group's snapshot actor. It may take the content. */
void multi_export_answer(struct multi_actor *a, struct client_snapshot *m);
/* The client has sent chunks of an export, or group 0 has stored those of a snapshot. */
void multi_export_ack(struct multi_actor *a, const struct snapshot_ack *m);
/* The client has gone. */
void multi_export_cancel(struct multi_actor *a, uint64_t number);
void multi_exports_free(struct multi_actor *a);

/* ---- multi_commit.c ------------------------------------------------------------------------------------ */

/* RAFT_PROPOSE and CLIENT_RECOVER. The request moves. */
void multi_commit_take(struct multi_actor *a, struct raft_propose *request);
void multi_recover(struct multi_actor *a, const struct client_recover *m);
/* Ends the commits that a recovery from a quorum loss must find unfinished. a->state must be set. */
void multi_commits_check_outages(struct multi_actor *a);
void multi_commits_free(struct multi_actor *a);

/* ---- watches (multi_watch.h) --------------------------------------------------------------------------- */

/* WATCH_CREATE, WATCH_CANCEL, WATCH_PROGRESS, WATCH_STREAM_CLOSED; the message moves. */
void multi_watch_request(struct multi_actor *a, struct msg *m);
void multi_watch_hand_over(struct multi_actor *a, const struct watch_hand_over *m);
void multi_watch_ack(struct multi_actor *a, const struct watch_ack *m);
/* CLIENT_WATCH of a group's watch actor; the message moves. */
void multi_watch_take(struct multi_actor *a, struct client_watch *m);
/* Call it when there is a newer map, or a group has other actors. The watchers then follow their keys. */
void multi_watch_groups(struct multi_actor *a);
/* Moves all watchers up to this compacted revision, so that they can still begin again at another replica. */
void multi_watch_reach(struct multi_actor *a, int64_t revision);
void multi_watch_retry(void *self, struct deadline *d);
void multi_watch_tick(void *self, struct deadline *d);
void multi_watch_end_limits(void *self, struct deadline *d);
/* At the end of a round: send responses and acknowledgements. */
void multi_watch_flush(struct multi_actor *a);
uint64_t multi_watch_held_bytes(const struct multi_actor *a);
void multi_watch_free(struct multi_actor *a);

#endif
