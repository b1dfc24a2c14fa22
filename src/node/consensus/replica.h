/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replica.h: all that the duties of a node (cluster/duties.h) may see of the replica of group 0, and ask it to do. Its
 * proposals, reads, renewals, snapshots and throttle stay private (raft_state.h).
 */
#ifndef HOLDFAST_REPLICA_H
#define HOLDFAST_REPLICA_H

#include "config.h"
#include "raft_checks.h"
#include "raft_members.h"
#include "raft_peers.h"
#include "raft_revisions.h"

struct raft_actor;

/* Everything is borrowed from the actor, and valid for as long as that lives. */
struct replica {
    struct raft_actor *actor; /* only for the functions below */

    const struct config *config;
    const struct node_actors *to;
    const struct raft *core;
    const struct raft_effects *effects; /* of this round, so far */
    const struct raft_status *seen;     /* as of the last change that was reported */
    const struct raft_revisions *revisions;
    const struct check_report *report; /* the replica's own */

    /* The duties maintain these together with the replica. */
    struct peer_hello *own;
    struct raft_peers *peers;
    struct raft_members *members;
    struct raft_pilot *pilot;
    uint64_t *random_state;
};

/* Takes the message. */
void raft_actor_handle(struct raft_actor *a, struct msg *m, uint64_t now_us);
/* The member has connected, and a->peers has its handshake. */
void raft_actor_peer_up(struct raft_actor *a, uint64_t member_id, uint64_t now_us);

void raft_actor_step(struct raft_actor *a, struct raft_event *event);
/* Answer a request of this node with an error. Requests of other nodes are ignored. */
void raft_actor_refuse(struct raft_actor *a, uint64_t request_id, enum err error);
/* Send a message to a member; takes what the message owns. */
void raft_actor_send(struct raft_actor *a, struct raft_message *message);
/* The handshake of a member, which may be this node; NULL: it is not connected. */
const struct peer_hello *raft_actor_hello(const struct raft_actor *a, uint64_t id);
/* Become the member with given_id and restart. 0: draw an id, because this node's files are older copies, and it may
 * have forgotten votes and acknowledgements (docs/decisions/0057-lost-and-older-files.md). */
void raft_actor_renew(struct raft_actor *a, const char *told_by, uint64_t given_id, bool leaves);
/* This node belongs to no cluster yet. */
bool raft_actor_is_blank(const struct raft_actor *a);

/* Answer a request of this node with the status. Requests of other nodes are ignored. */
void raft_actor_answer_status(struct raft_actor *a, uint64_t request_id);
/* The core reported state_changed: log what is new, and keep the status in a->seen. */
void raft_status_changed(struct raft_actor *a, const struct raft_status *status);
/* Makes this round report the status, although the core has no change. */
void raft_status_touch(struct raft_actor *a);
/* Adds the counts of leader changes and late heartbeats. */
void raft_status_add_counters(const struct raft_actor *a, struct node_metrics *metrics);

/* If this node leads one of several groups, tell all nodes about the replicas. */
void raft_placement_report(const struct raft_actor *a);

void raft_members_take(struct raft_actor *a, const struct raft_change_members *m);
/* Queue a copy of the request, or refuse it with ERR_OVERLOAD. */
void raft_members_add(struct raft_actor *a, const struct member_waiting *w);
void raft_members_remove(struct raft_members *m, size_t at);
/* Answer that the request will not be carried out. */
void raft_members_fail(struct raft_actor *a, const struct member_waiting *w, enum err error);
uint64_t raft_members_look_us(const struct raft_actor *a);

void raft_pilot_view(const struct raft_actor *a, uint64_t now_us, struct pilot_view *out);
/* Like raft_pilot_view, and also notes since when each member has been heard without a break. */
void raft_pilot_observe(struct raft_actor *a, uint64_t now_us, struct pilot_view *out);
/* Keeps a copy of the standings. A leader acts on them in this round. */
void raft_pilot_take_standings(struct raft_actor *a, const struct standings *standings);
/* Leader: no change of the members is under way, so another one may begin. */
bool raft_pilot_settled(const struct raft_actor *a, const struct raft_status *status);
void raft_pilot_report(const struct raft_actor *a, uint64_t now_us, struct cluster_report *out);

/* Called about once a second: raise the level if this node leads and it is time. */
void raft_features_look(struct raft_actor *a, uint64_t now_us);

/* Queue a command; takes the message. Refuses it if the queue is full. */
void raft_proposals_hold(struct raft_actor *a, struct raft_propose *propose);
/* Appends a command of this node, which no client waits for. The errors are those of raft_proposals_append and
 * raft_features_raise. */
enum err raft_proposals_append_own(struct raft_actor *a, const struct command *command, uint64_t now_us);

/* Asks the core for a round of ReadIndex that begins after now. Returns the batch that its answer will name. */
uint64_t raft_reads_join_round(struct raft_actor *a, uint64_t now_us);

/* Group 0 has ended the round with this number, and all before it. */
void raft_confirm_done(struct raft_actor *a, uint64_t number);
/* Keeps a copy of the view. */
void raft_confirm_take_view(struct raft_actor *a, const struct node_view *view);

/* Handles an answer of the sequencer. rights_index is what duty_rights_told has returned on the sequencer's node. */
void raft_revisions_answer(struct raft_actor *a, const struct sequence_answer *answer, uint64_t rights_index,
                           uint64_t now_us);
/* The cluster has a map of partitions, so group 0 uses the sequencer from the next round on. */
void raft_revisions_want(struct raft_actor *a);

/* The condition of another replica of this node may have changed, so the next round calls duty_alarms_look. */
void raft_checks_judge_again(struct raft_actor *a);

#endif
