/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_actor.h: a client actor is one thread of the client port. It serves the connections that the listener gives
 * it.
 *
 * In    from listener: CLIENT_SOCKET; from clients: requests
 *       from apply, raft, watch and snapshot: the answers (CLIENT_... in message.h)
 *       from certificates: CLIENT_CERTIFICATES, CLIENT_ROOT_PASSWORD, CLIENT_TOKEN_KEYS
 * Out   to raft: RAFT_PROPOSE, RAFT_READ, RAFT_STATUS, RAFT_CHANGE_MEMBERS
 *       to apply: serializable reads, requests for snapshots
 *       to watch: WATCH_...
 *
 * Each part includes only the parts below it, and .ci/lint checks that. Read call/call.h first.
 *
 *   client_actor.c  messages, time, start and stop
 *   client_grpc.c   gRPC over HTTP/2: turns callbacks of the engine into calls, and answers into frames
 *   http/           plain HTTP: files, JSON, events, health (start with client_web.h)
 *   forward/        calls a method at another member for a client (forward.h)
 *   rpc/            what each method does (call/call_ops.h has the rules)
 *   metrics/        the metrics of the process, and their history (recorder.h)
 *   access/         which user makes a call, and whether the user may (access.h)
 *   call/           the life of a call: admission, steps, deadlines and the answer (call.h)
 *   connection/     a socket and its protocol engine
 *   load/           counts the work of users and addresses, and gives each a fair share (party.h)
 */
#ifndef HOLDFAST_CLIENT_ACTOR_H
#define HOLDFAST_CLIENT_ACTOR_H

#include "auth/token.h"
#include "config.h"
#include "node/node_actors.h"
#include "node/service/certificates_actor.h"

struct client_actor_settings {
    size_t client_index;
    /* Only for the first actor (metrics/recorder.h). It is off in the simulator, because it samples the process. */
    bool records_history;
    uint64_t seed;             /* for ids that clients let the server choose; another one at every start */
    struct config config;      /* copied */
    struct client_state state; /* first value; only the fields after `base` count */
    struct credits *connections, *requests, *streams, *bytes; /* shared by all client actors; borrowed */
    struct token_keys token_keys;
    struct certificates certificates; /* copied */
    const struct node_actors *actors;
};
struct actor *client_actor_create(const struct client_actor_settings *settings);

#endif
