/* SPDX-License-Identifier: Apache-2.0 */
/* actor_state.h: the private struct of a client actor, which all its parts get as `a`. */
#ifndef HOLDFAST_CLIENT_ACTOR_STATE_H
#define HOLDFAST_CLIENT_ACTOR_STATE_H

#include "call.h"

#include "auth/logouts.h"
#include "auth/sessions.h"
#include "auth/token.h"
#include "config.h"
#include "api/rpc/rpc_error.h"
#include "node/message.h"
#include "node/node_actors.h"

/* Etcd accepts gRPC messages that are this many bytes larger than its max-request-bytes. */
#define GRPC_RECEIVE_OVERHEAD 524288

struct client_actor {
    struct actor *actor;
    size_t index;
    struct config config;
    struct client_state state;
    enum client_port member_port; /* as raft reported it; state.port differs while access_awaits_auth */
    struct credits *connections, *requests, *streams, *bytes;
    const struct node_actors *links;
    struct routes routes;
    struct actor *watch; /* of group 0, or the multi actor if the node has started with partitions */
    uint64_t request_timeout_us;
    size_t message_max;
    char error_text[RPC_ERROR_TEXT_MAX]; /* of call_error */

    uint64_t started_us;
    uint64_t now_us;            /* the time of the current handler */
    uint64_t armed_us;          /* the time of the actor's alarm; UINT64_MAX: none is set */
    struct requester requester; /* the steps of all calls */
    struct id_map numbers;      /* calls by their stream number */
    struct deadlines deadlines;
    struct connection_shared shared;
    struct client_call *pool;
    size_t pool_count;
    size_t call_count;
    size_t internal_count;
    struct metrics_clients metrics;
    LIST_HEAD(client_calls, client_call) long_lived[2]; /* two lists, so that all calls can be visited while some end */
    size_t long_lived_current;                          /* the list for new calls */
    struct client_calls deferred;                       /* those in CALL_DEFERRED, the newest first */
    struct client_watches *watches;                     /* of client_watch.c; NULL: not used yet */
    struct deadline leaderless;                         /* when the next calls with has_leader end */
    /* Since this time the node has served clients without a leader. It counts only while state.leader_id is 0. */
    uint64_t leaderless_since_us;
    struct deadline stall_check;   /* set while a leader is missing, and once more afterwards */
    struct keepalives *keepalives; /* of client_lease.c; NULL: not used yet */
    uint64_t random;
    /* A stop has two phases. While `parting`, the actor still serves (connections_part). While `stopping`, it only
     * finishes the calls in progress. */
    bool parting, stopping;
    uint64_t stop_at_us; /* the end of the current phase */
    uint64_t connections_opened;
    size_t surveys, forwarded_calls; /* under way */

    bool has_joined; /* the check caught_up has passed once, for all groups (client_health.c) */

    bool records_history;
    struct recorder *recorder; /* of recorder.c; NULL: this actor does not record, or has not started */

    struct turns turns;
    struct strangers strangers;
    struct slow_log slow_log;

    /* For access/ */
    struct auth *auth;      /* NULL until the first CLIENT_AUTH; until then sockets wait in `early` */
    uint64_t checked_index; /* `auth` has the log of group 0 up to here, at least; 0: this actor has never caught up */
    struct client_socket **early;
    size_t early_count, early_capacity;
    struct sessions sessions;
    struct logouts logouts;
    struct token_keys token_keys;
    uint8_t signer[AUTH_SIGNER_BYTES]; /* the public key of token_keys, if tokens are simple */
    bool signer_used;                  /* this actor has made a token before the cluster knew `signer` */
    bool signer_under_way;             /* an internal call is proposing `signer` */
    uint64_t wall_offset_us;           /* as in CLIENT_WALL_CLOCK */
    uint64_t cluster_offset_us;        /* as in CLIENT_CLUSTER_CLOCK; 0: not known yet */

    struct root_password *root_password; /* of access_root.c; NULL: this actor has received no file */
};

/* The time since 1970. */
static inline int64_t client_wall_ms(const struct client_actor *a)
{
    return (int64_t)((a->now_us + a->wall_offset_us) / 1000);
}

/* The time since 1970 by the cluster's clock. Until that is known, by this machine's. */
static inline int64_t client_clock_ms(const struct client_actor *a)
{
    return a->cluster_offset_us != 0 ? (int64_t)((a->now_us + a->cluster_offset_us) / 1000) : client_wall_ms(a);
}

static inline struct client_actor *client_actor_of(const struct client_connection *c)
{
    return c->shared->owner;
}

/* Whether calls for which a leader is optional go on without one: this node knows no leader, and has no reason to doubt
 * its users and roles. */
static inline bool calls_do_without_leader(const struct client_actor *a)
{
    return a->state.leader_id == 0 && !a->state.rights_in_doubt;
}

#endif
