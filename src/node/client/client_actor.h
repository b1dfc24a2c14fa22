/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_settings.h: creates a client actor. It serves the connections that the listener gives it, and admits their requests.
 *
 * In    from listener: CLIENT_SOCKET
 *       from apply, raft, watch and snapshot: the answers (CLIENT_... in message.h)
 * Out   to raft: RAFT_PROPOSE, RAFT_READ, RAFT_STATUS, RAFT_CHANGE_MEMBERS
 *       to apply: serializable reads, requests for snapshots
 *       to watch: WATCH_...
 *
 * Read client_actor.h first: it lists the files of this actor and explains calls.
 */
#ifndef HOLDFAST_CLIENT_SETTINGS_H
#define HOLDFAST_CLIENT_SETTINGS_H

#include "auth/token.h"
#include "config.h"
#include "node/node_actors.h"
#include "node/service/certificates_actor.h"

struct client_actor_settings {
    size_t client_index;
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
