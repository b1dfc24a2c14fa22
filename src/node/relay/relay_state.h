/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_state.h: what the files of the relay actor share.
 *
 *   relay_actor.c    messages and time
 *   relay_routes.c   whether the clients use this node's replica of a group, or which server
 *   relay_calls.c    requests of this node that go to a server
 *   relay_server.c   requests of other nodes
 *   relay_stream.c   the bytes of a session
 *   relay_wire.c     messages of actors as bytes
 *
 * A node without a replica of a group is a *relay client*. The node whose replica it uses is its *relay server*, or
 * server for short. A *session* connects the two, for one group. Its bytes travel in messages called *parts*
 * (relay_stream.h). It ends when a part is lost, or when the other side is silent. A *route* says which replica this
 * node's clients use for one group.
 *
 * Invariants
 *  1. A write is sent once. If its session ends without an answer, its outcome is unknown (trap P42). A read is sent
 *     again.
 *  2. A replica serves a read as of a revision only if it has all its changes up to there. Another replica may have
 *     named that revision, so this one first makes a linearizable read.
 *  3. No write is at a server when the clients begin to use this node's replica. The replica's next CLIENT_BARRIER
 *     would tell the client that this write was lost, and the client would repeat it.
 *  4. No session begins before this node has caught up with group 0 once. Until then its client actors may have the
 *     users from before its start, and a server would give them the keys of today.
 */
#ifndef HOLDFAST_RELAY_STATE_H
#define HOLDFAST_RELAY_STATE_H

#include "node/groups/group_links.h"
#include "node/request/request.h"
#include "relay_actor.h"
#include "relay_stream.h"
#include "relay_wire.h"

#define RELAY_SILENT_TIMEOUTS   2                  /* a session ends after this many election timeouts of silence */
#define RELAY_TICKS_PER_TIMEOUT 2                  /* each tick pings the servers and checks for silence */
#define RELAY_DRAIN_TIMEOUTS    1                  /* limits relay_route.drain_us, in election timeouts */
#define RELAY_BACKLOG_MAX       ((size_t)64 << 20) /* unsent bytes of a session at which requests are refused */
#define RELAY_STATUS_US         UINT64_C(10000000) /* the timeout of status requests, which bring no deadline */
/* A route is *busy* for RELAY_BUSY_US after it last had RELAY_BUSY_WRITES writes under way. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define RELAY_BUSY_WRITES 64
#define RELAY_BUSY_US     UINT64_C(30000000)
#else
#define RELAY_BUSY_WRITES 3
#define RELAY_BUSY_US     UINT64_C(3000000)
#endif

struct relay_route;

/* A linearizable read at one of this node's replicas, repeated until it succeeds. */
struct relay_probe {
    struct request read;
    uint64_t retry_at_us;
    bool has_passed;
};

/* A session with a server. */
struct relay_session {
    struct relay_stream stream;
    struct relay_route *route;
    bool open;    /* the server has answered */
    size_t calls; /* the number of unfinished calls that were sent in this session */
    struct relay_session *next;
};

struct relay_route {
    uint32_t group;
    struct group_actors used; /* the actors to which this node's clients send: a local replica, or the relay */
    bool served;              /* a replica, here or elsewhere, has been used since this node started */
    /* The session for new requests; NULL: none. Earlier sessions stay open until their calls are finished. */
    struct relay_session *session;
    uint64_t failed_server; /* of the last session that failed, or that its server left */
    uint64_t retry_at_us;
    uint64_t drains_until_us; /* new calls wait until then, so that the writes at the server can end */
    uint64_t drain_us;        /* the length of that pause; 0 once the writes have ended */
    /* A linearizable read at this node's replica. If the route has `served` before, the clients use that replica only
     * after this read has succeeded (invariant 2). */
    struct request proof;
    uint64_t proof_until_us;
    const struct actor *proving; /* the raft actor to which `proof` was sent */
    /* The same read as `proof`, but while the server still gets all calls. The leader calls a replica ready once it
     * has the log, and installing the snapshot and applying that log can outlast the request timeout. */
    struct relay_probe trial;
    size_t writes;          /* writes that are under way at servers */
    uint64_t busy_until_us; /* 0: the route is not busy */
    size_t sessions;
    uint64_t *waiting; /* ids of calls that are not sent, in order */
    size_t waiting_count, waiting_capacity;
    struct relay_route *next;
};

struct relay_client;

struct relay_actor {
    const struct node_actors *links;
    struct peer_hello own;
    size_t (*pair_bytes)(const struct key_value *pair);
    uint64_t now_us, timeout_us, beat_us, tick_at_us;
    uint64_t session_counter;
    struct requester requester;         /* requests to the replicas of this node */
    struct client_groups *replicas;     /* the map, and this node's replicas; NULL: there is no map yet */
    struct group_reports *reports;      /* NULL: none yet */
    bool reconsider;                    /* the routes must be chosen again */
    bool publish;                       /* send the routes to the clients */
    uint64_t connected[PEER_SLOTS_MAX]; /* members, by the place of their peer actors; 0: none */
    struct relay_route *routes;
    struct relay_session *sessions;
    struct id_map calls; /* struct relay_call by the client's id */
    struct relay_client *clients;
    struct relay_probe catch_up; /* of group 0, once after the start (invariant 4) */
    bool stopping;
    uint64_t stop_at_us;
};

/* ---- relay_actor.c ------------------------------------------------------------------------------------- */

/* Until when the client waits for an answer to this message; UINT64_MAX: until it cancels. */
uint64_t relay_deadline_us(const struct relay_actor *a, struct msg *m);
/* Opens the request, and asks the group for its revision by a linearizable read of no keys. With `watermark`, the read
 * waits while the group is prepared for a two-phase commit. */
void relay_ask_revision(struct relay_actor *a, struct request *request, const struct group_actors *group,
                        bool watermark, uint64_t deadline_us);
/* Call it once per tick. Returns how long this node has been running without a part from the other side, at least. */
uint64_t relay_count_silence_us(const struct relay_actor *a, struct relay_stream *stream);
/* Appends the message, which is borrowed, to the stream. */
void relay_write(const struct relay_actor *a, struct relay_stream *stream, struct msg *m);
/* The next message of the stream; NULL: there is none. One that cannot be read ends the session. */
struct msg *relay_read(const struct relay_actor *a, struct relay_stream *stream);
/* Sends the stream's waiting bytes in parts (relay_stream.h), as far as its window allows. If stream->speak is set, it
 * sends a part even without bytes. */
void relay_send(const struct relay_actor *a, struct relay_stream *stream);

/* ---- relay_routes.c ------------------------------------------------------------------------------------ */

struct relay_route *relay_routes_find(const struct relay_actor *a, uint32_t group);
bool route_is_local(const struct relay_actor *a, const struct relay_route *route);
/* A write of the route has gone to a server. */
void relay_routes_count_write(struct relay_actor *a, struct relay_route *route);
/* Handles a part that a server has sent to this node. */
void relay_routes_take_part(struct relay_actor *a, const struct raft_message *part);
void relay_routes_peer_down(struct relay_actor *a, uint64_t member);
void relay_routes_tick(struct relay_actor *a);
void relay_routes_flush(struct relay_actor *a);
void relay_routes_free(struct relay_actor *a);

/* ---- relay_calls.c ------------------------------------------------------------------------------------- */

/* A client's message to a group, and a server's answer. Both take the message. */
void relay_calls_request(struct relay_actor *a, struct msg *m);
void relay_calls_answer(struct relay_actor *a, struct relay_session *session, struct msg *m);
/* Sends the calls that wait, if the route now has a local replica or a usable session. */
void relay_calls_resume(struct relay_actor *a, struct relay_route *route);
/* The session gets no new calls, and its reads wait for the next one. If it has `ended`, its other calls fail. */
void relay_calls_withdraw(struct relay_actor *a, struct relay_session *session, bool ended);
void relay_calls_expire(struct relay_actor *a);
void relay_calls_free(struct relay_actor *a);

/* ---- relay_server.c ------------------------------------------------------------------------------------ */

void relay_server_take_part(struct relay_actor *a, uint32_t group, const struct raft_message *part);
/* Passes an answer of this node's replica to the relay client that asked. The message is borrowed, but its fields are
 * changed. A CLIENT_REPLY comes here through a->requester. */
void relay_server_answer(struct relay_actor *a, struct msg *m);
void relay_server_tick(struct relay_actor *a);
/* Call it at the end of each round. Returns how many sessions this node still serves. */
size_t relay_server_flush(struct relay_actor *a);
void relay_server_free(struct relay_actor *a);

#endif
