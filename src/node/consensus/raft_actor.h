/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_actor.h: the raft actor drives the Raft core (raft.h). It proposes commands of clients, confirms reads, and
 * sends what the core decides to the log, the peers and the state machine.
 *
 * Read raft_state.h first: it lists the files of this actor. message.h has the messages it takes (RAFT_...).
 */
#ifndef HOLDFAST_RAFT_ACTOR_H
#define HOLDFAST_RAFT_ACTOR_H

#include "config.h"
#include "raft_checks.h"
#include "node/node_actors.h"

struct raft_actor;

struct raft_actor_settings {
    struct config config;    /* copied */
    struct peer_hello hello; /* this node's */
    struct raft_boot boot;   /* its tail moves in; the actor sets now_us when it starts */
    struct configuration configuration;
    struct raft_term_run *term_runs; /* moves in */
    struct member_starts starts;     /* of other members, as stored in raft.db */
    struct checks_boot checks;
    const struct node_actors *actors;
};
struct actor *raft_actor_create(struct raft_actor_settings *settings);

/* The core inside, borrowed. For tests and the simulator, between two handlers. */
const struct raft *raft_actor_core(const struct raft_actor *self);

#endif
