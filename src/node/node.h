/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node.h: how a node is put together from actors. main.c and the simulator both do it this way. The simulator brings
 * its own peers and clients, and has neither listener nor logger.
 *
 *   1. node_stores_open opens the databases. No thread runs yet, so an error becomes a sentence and an exit code.
 *   2. Create the actors and complete struct node_actors.
 *   3. Start the actors against the direction of the work: the receivers first. Stop them in the opposite order.
 */
#ifndef HOLDFAST_NODE_H
#define HOLDFAST_NODE_H

#include "apply/apply_actor.h"
#include "node/client/client_actor.h"
#include "config.h"
#include "consensus/raft_actor.h"
#include "log/log_actor.h"
#include "node_actors.h"
#include "peer/discovery_actor.h"
#include "peer/listener_actor.h"
#include "peer/peer_actor.h"
#include "service/logger_actor.h"
#include "service/space_actor.h"
#include "service/supervisor_actor.h"
#include "service/timer_actor.h"
#include "log_db.h"
#include "flush/flush_actor.h"
#include "snapshot/snapshot_actor.h"
#include "watch/watch_actor.h"

/* The databases of this node, opened and recovered. */
struct node_stores {
    struct log_db *log;
    struct kv_writer *writer;
    struct kv_reader *reader;
    struct kv_reader *watch_reader; /* for the watch actor */
    struct kv_meta meta;            /* of kv.db; if that is damaged, of the empty table that replaces it */
    struct kv_damage damage;
    struct log_recovered recovered;
    struct node_identity identity;
    struct entries *tail;        /* log entries after recovered.applied_index; NULL if there are none */
    struct member_starts starts; /* of other members, as stored in raft.db */
};

/* Open everything under config->data_dir. On an error nothing stays open, `problem` explains it, and the result is the
 * exit code of the process. seed: randomness for a first start. A damaged raft.db is replaced if another voter has the
 * log, and with accept_damaged_log in any case. */
MUST_USE enum exit_code node_stores_open(const struct config *config, uint64_t seed, bool accept_damaged_log,
                                         struct node_stores *out, struct problem *problem);
void node_stores_close(struct node_stores *stores);
/* Open the table of a group. named: the generation that raft.db names. A damaged table is marked, and an empty one
 * opened instead. On an error `problem` explains it, and the caller closes the stores. */
MUST_USE enum err node_table_open(const struct config *config, uint32_t group, uint64_t named, struct node_stores *out,
                                  struct problem *problem);
/* The exit code of a process that cannot open its files. */
enum exit_code node_exit_code(enum err error);
/* Whether the node is the only member of a cluster that was restored or recovered, and has not led it since. */
bool node_is_dormant(const struct node_stores *stores);

/* The hello that this node sends in a handshake. boot_id: random, another one at every start. */
void node_hello(const struct config *config, const struct node_stores *stores, uint64_t boot_id,
                struct peer_hello *out);

/* The applied configuration; its count is 0 if there is none yet. Borrowed from the stores. A newer one in the log's
 * tail may still be truncated, so only the Raft core uses it. */
const struct configuration *node_configuration(const struct node_stores *stores);

/* Create the actors of one group: raft, apply, watch, flush and snapshot. The stores move in, except the log. hello:
 * this node's. seed: for election timeouts and ids. */
void node_create_group(const struct config *config, const struct peer_hello *hello, struct node_stores *stores,
                       uint64_t seed, struct node_actors *actors);
/* Create timer, log, raft, apply, watch, flush and snapshot; the stores move in. seed: for election timeouts and
 * ids. */
void node_create_core(const struct config *config, struct node_stores *stores, uint64_t seed, uint64_t boot_id,
                      struct node_actors *actors);

#endif
