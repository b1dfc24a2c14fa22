/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_metrics.h: the numbers behind /metrics. One message travels from the client actor that serves the request
 * through all other actors and back. Each actor adds its own statistics and passes the message on, so they share no
 * counters.
 *
 * The way is a list of stops in the message. To take part, an actor needs a kind in its enum, node_metrics_pass_on in
 * its handler, and a line in node_metrics_create. Only the raft actor knows which peer actors run, so it adds their
 * stops.
 */
#ifndef HOLDFAST_NODE_METRICS_H
#define HOLDFAST_NODE_METRICS_H

#include "actor.h"
#include "catch_up.h"
#include "certificate_facts.h"
#include "damage.h"
#include "histogram.h"
#include "membership.h"
#include "outlook.h"
#include "backup_report.h"
#include "peer_hello.h"
#include "raft.h"
#include "sickness.h"
#include "space.h"
#include "store.h"

#define METRICS_GROUPS_MAX 512                            /* equals GROUPS_MAX of node/message.h */
#define METRICS_STOPS_MAX  (208 + 3 * METRICS_GROUPS_MAX) /* client actors, peers, groups and the others */
#define METRICS_METHODS    88                             /* at least the number of gRPC methods */
#define METRICS_CODES      17                             /* the number of gRPC's status codes */
#define METRICS_VERSIONS   8                              /* of client libraries; further ones are counted together */

#define METRICS_LEADERS_SPAN_US UINT64_C(900000000) /* the time over which recent_leader_changes counts */
#define METRICS_SYNCS_SPAN_US   UINT64_C(60000000)  /* the time over which recent_syncs counts */
#define METRICS_SLOW_SYNC_US    131072              /* the bound of a bucket, so that an alert can use the same limit */

#define METRICS_FOR_HISTORY 0 /* as request_id: no call waits for the message (node/client/metrics/recorder.h) */

struct metrics_stop {
    struct actor *actor;
    uint32_t kind; /* of the actor's enum */
};

struct metrics_peer {
    char name[MEMBER_NAME_MAX + 1];
    uint64_t member_id;
    bool connected;
    uint64_t sent_bytes, received_bytes, dropped_messages, lost_connections;
    struct histogram round_trip_us;
    char clone_host[PEER_HOST_MAX + 1]; /* from where a clone of it has recently dialled; "": none has */
    uint64_t clone_ago_s;
    bool clone_may_have_moved; /* nothing answers at the member's address, so the caller may be the member itself */
};

/* One Raft group of this node. */
struct metrics_group {
    uint32_t group;
    bool has_leader, leads;
    uint64_t term, commit_index, applied_index, leader_changes;
    uint64_t writes; /* applied here: puts, deletes and transactions */
    int64_t revision;
    uint64_t file_bytes, used_bytes; /* of its kv.db */
};

/* Requests of one version of a client library, as it names itself (metadata client-api-version). */
struct metrics_version {
    char name[16]; /* letters, digits, dots and dashes; "": free */
    uint64_t unary, streams;
};

/* Count requests under a version's name, or under "other" if there is no place left. */
void node_metrics_count_version(struct metrics_version all[METRICS_VERSIONS], const char *name, uint64_t unary,
                                uint64_t streams);

/* Summed over the client actors. */
struct metrics_clients {
    uint64_t started[METRICS_METHODS]; /* by enum method_kind */
    uint64_t handled[METRICS_METHODS][METRICS_CODES];
    uint64_t messages_received[METRICS_METHODS], messages_sent[METRICS_METHODS];
    struct histogram handling_us[METRICS_METHODS]; /* from a call's header to its answer's end */
    struct metrics_version versions[METRICS_VERSIONS];
    uint64_t pending_events;             /* sent to watching clients that have not received them yet */
    uint64_t received_bytes, sent_bytes; /* of protobuf messages */
    uint64_t connections, calls;
    bool at_connection_limit;
    uint64_t healthy, unhealthy; /* answers of /health */
    struct histogram write_us;   /* from the proposal to its answer, in the client actor */
};

struct metrics_tls {
    struct certificate_facts certificates;
    struct expiring_clients expiring_clients;
    uint64_t full_handshakes, resumed_handshakes, failed_handshakes; /* at the client port */
    uint64_t plain_connections;                                      /* of clients, open now */
};

struct node_metrics {
    struct msg base;
    uint64_t request_id;
    size_t stop_at, stop_count;
    struct metrics_stop stops[METRICS_STOPS_MAX];
    size_t actor_count, actor_capacity;
    struct actor_figures *actors; /* owned, from the first node_metrics_pass_on */

    char cluster[MEMBER_NAME_MAX + 1], node[MEMBER_NAME_MAX + 1];
    uint64_t low_space_bytes; /* the setting store.low_space_bytes */

    struct raft_status raft;
    struct configuration configuration;
    struct cluster_report report;
    struct outlook outlook;
    struct sickness_report sickness;
    struct backup_view backup;
    struct backup_service backup_service;
    uint64_t now_us; /* the steady clock; the client actor sets it */
    uint64_t leader_changes, recent_leader_changes, proposals_failed;
    uint64_t rival_cluster_id;               /* of a rival (rival.h); 0: the node knows none */
    char rival_node[MEMBER_ADDRESS_MAX + 1]; /* the name or address at which it answers */
    uint64_t late_heartbeats;                /* heartbeats sent when the next one was already due */
    uint64_t reads_slow;   /* linearizable reads that timed out before the leader had confirmed an index */
    uint64_t reads_failed; /* linearizable reads that got no index */
    struct histogram write_disk_us, write_commit_us, write_apply_us; /* node/consensus/stage_times.h */
    struct disk_usage space;                                         /* all 0: not known */

    bool avoids_disk; /* node_metrics_avoid_disk was called, so the values of the next block are not known */
    uint64_t recent_syncs, recent_slow_syncs;
    struct db_figures log_db, kv_db;
    struct histogram log_commit_us, log_batch; /* appends gathered in one commit */
    uint64_t log_bytes;                        /* of entries written */
    struct histogram flush_commit_us, flush_changes;

    int64_t revision, compact_revision;
    int64_t compaction_backlog;     /* compacted revisions whose rows are still in kv.db; the most of any replica */
    uint64_t compaction_backlog_us; /* how long they have waited */
    uint64_t applied_index, lease_count;
    uint64_t puts, delete_ranges, txns, ranges;                              /* applied here; ranges: answered here */
    uint64_t leases_granted, leases_revoked, leases_expired, leases_renewed; /* applied here */
    uint64_t slow_applies; /* entries that took longer than APPLY_SLOW_US */
    bool disk_hangs;       /* in any group */
    bool installing;       /* a received snapshot is replacing the table */
    uint64_t step_rows_max;
    uint64_t overlay_bytes, key_cache_bytes;
    uint64_t open_reads; /* read transactions of kv.db */

    bool has_watch;
    uint64_t watch_streams, watchers, watchers_behind, watch_events; /* events: sent so far */

    size_t group_count;
    struct metrics_group groups[METRICS_GROUPS_MAX];

    bool checks_now; /* set by the client actor: each replica begins a scan and a comparison */
    /* The client actor sets this. Added to a time of the steady clock, it gives the time since 1970. */
    uint64_t wall_offset_us;
    size_t check_count, check_capacity;
    struct replica_check *checks; /* owned; of all replicas, also those that serve no clients */
    size_t catch_up_count, catch_up_capacity;
    struct catch_up *catch_ups; /* owned; those that these replicas know */

    size_t peer_count; /* peers whose id is known */
    struct metrics_peer peers[MEMBERS_MAX];
    struct metrics_clients clients;
    struct metrics_tls tls;
};

struct node_actors;
/* Creates the message with its way through all actors of the node. It ends at the actor `reply_to`, with reply_kind. */
struct node_metrics *node_metrics_create(const struct node_actors *actors, struct actor *reply_to, uint32_t reply_kind,
                                         uint64_t request_id);
/* The entry of a group, which is added if it is new. */
struct metrics_group *node_metrics_group(struct node_metrics *m, uint32_t group);
/* Adds a copy of the check. */
void node_metrics_add_check(struct node_metrics *m, const struct replica_check *check);
/* Adds a copy of the progress. */
void node_metrics_add_catch_up(struct node_metrics *m, const struct catch_up *progress);
/* Insert a stop before those that are left. */
void node_metrics_visit(struct node_metrics *m, struct actor *actor, uint32_t kind);
/* Remove the stops at the actors that write files. They would hold the message while the disk hangs, or during a very
 * long write. */
void node_metrics_avoid_disk(struct node_metrics *m);
/* Add the runner's statistics of the current actor and send the message to the next stop. *m moves. */
void node_metrics_pass_on(struct node_metrics **m);
/* Sends the message to the next stop without adding statistics of the current actor. *m moves. */
void node_metrics_skip(struct node_metrics **m);

#endif
