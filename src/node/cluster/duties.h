/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duties.h: the work that a node does once, however many groups it runs: the first start, the connections to other nodes,
 * the members, the client port and the sequencer.
 *
 * The duties are a layer around the replica of group 0 (consensus/raft_state.h), in the same actor. They see each message
 * first, and pass on what concerns the replica. They are no actor of their own, because the node must announce its feature
 * level before the replica sends anything that needs it.
 *
 * This header is all that the replica knows of them. duties_state.h lists the files.
 */
#ifndef HOLDFAST_DUTIES_H
#define HOLDFAST_DUTIES_H

#include "node/consensus/raft_state.h"

/* Create a->duties, and start the replica. */
void duties_start(struct raft_actor *a, uint64_t now_us);
/* Takes the message. */
void duties_handle(struct raft_actor *a, struct msg *m, uint64_t now_us);
/* One round of the actor, after a batch of messages. */
void duties_round(struct raft_actor *a, uint64_t now_us);
/* *duties may be NULL. */
void duties_free(struct cluster_duties **duties);

/* Bring a queued request that changes the members a step further. True: it no longer waits. */
bool duty_members_advance(struct raft_actor *a, const struct raft_status *status, struct member_waiting *w,
                          uint64_t now_us);
/* Refuse a request that another node has forwarded. */
void duty_members_refuse(struct raft_actor *a, const struct member_waiting *w, enum err error);
/* Group 0 asks for revisions for its own writes and reads. */
void duty_sequencer_ask(struct raft_actor *a, const struct sequence_question *question);
/* A round of ReadIndex that the sequencer began is over. */
void duty_sequencer_round(struct raft_actor *a, const struct raft_read_answer *answer);

#endif
