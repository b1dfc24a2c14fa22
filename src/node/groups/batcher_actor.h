/* SPDX-License-Identifier: Apache-2.0 */
/*
 * batcher_actor.h: the batcher carries the small messages of the data groups between nodes. All that wait for a node
 * travel as one message, a *batch*, with an item for each. The leaders of a node send their heartbeats at the same
 * moments, on the batcher's thread. So a pair of nodes exchanges one heartbeat and one answer for any number of groups.
 * Each item comes from its group's raft actor, so a group whose actor or disk hangs does not look alive.
 * The batcher gives the leaders of its node their turns to write (partition/write_turns.h).
 *
 * The batcher also tells all nodes the reports of this node's leaders (placement.h), and keeps the newest report of
 * each group (the *group reports*). From these it chooses the leaders (placement_spread). A group whose reports have
 * stopped has no leader. So every node knows the *outages*, also those of groups of which it has no replica. The nodes
 * also tell each other their free disk space.
 *
 * In    from the raft actors: PEER_SEND, BATCHER_REPORT, BATCHER_TURN_WANTED, BATCHER_TURN_DONE
 *       from that of group 0 also RAFT_PEER_UP, RAFT_PEER_DOWN and RAFT_SPACE
 *       from relay: PEER_SEND
 *       from the peers: RAFT_RECEIVED with a batch
 *       from groups: CLIENT_GROUPS
 * Out   to the peers: batches
 *       to the raft actors and relay: RAFT_RECEIVED for each item, and for a turn
 *       to raft of group 0 and relay: RAFT_REPORTS, when it has changed
 *       to a raft actor: RAFT_REPORT if its group goes on without this node; RAFT_CHANGE_MEMBERS to hand over
 */
#ifndef HOLDFAST_BATCHER_ACTOR_H
#define HOLDFAST_BATCHER_ACTOR_H

#include "config.h"
#include "node/node_actors.h"

/* `actors` must have its threads already. */
struct actor *batcher_actor_create(const struct config *config, uint64_t member_id, const struct node_actors *actors);

#endif
