/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duties.h: the work that a node does once, however many groups it runs: the first start, the connections to other
 * nodes, the members, the client port and the sequencer.
 *
 * The duties are a layer around the replica of group 0 (consensus/replica.h), in the same actor. They see each
 * message first, and pass on what concerns the replica. They are no actor of their own, because the node must announce
 * its feature level before the replica sends anything that needs it.
 *
 * This header is all that the replica knows of them. duties_state.h lists the files.
 */
#ifndef HOLDFAST_DUTIES_H
#define HOLDFAST_DUTIES_H

#include "node/consensus/replica.h"

struct cluster_duties;

/* Call it before the core takes the tail of the log from `boot`. All arguments are borrowed for the call. */
struct cluster_duties *duties_create(const struct config *config, const struct raft_boot *boot,
                                     const struct member_starts *starts, uint64_t now_us);
/* Call it once the replica has its core. `replica` is copied. */
void duties_start(struct cluster_duties *d, const struct replica *replica, uint64_t now_us);
/* Takes the message. */
void duties_handle(struct cluster_duties *d, struct msg *m, uint64_t now_us);
/* The places in the replica's round at which the duties act. */
enum round_point { ROUND_BEGINS, ROUND_AFTER_PROPOSALS, ROUND_AFTER_MEMBERS, ROUND_BEFORE_CORE, ROUND_BEFORE_SENDING };
/* Does the duties' work at this point of the round. `status` is the core's present status at ROUND_AFTER_MEMBERS and
 * ROUND_BEFORE_SENDING, else NULL. */
void duties_at(struct cluster_duties *d, enum round_point point, const struct raft_status *status, uint64_t now_us);
/* Group 0 calls this instead of raft_status_changed. It calls that function, and then tells the rest of the node. */
void duty_status_changed(struct cluster_duties *d, const struct raft_status *status);
/* Fills the parts of a status that only group 0 has. */
void duties_add_status(const struct cluster_duties *d, struct node_status *status);
/* The time since 1970 by the cluster's clock (cluster_clock.h). */
int64_t duties_clock_ms(const struct cluster_duties *d);
/* This and the next two functions also accept NULL, as in a data group. UINT64_MAX: the duties have no deadline. */
uint64_t duties_deadline_us(const struct cluster_duties *d);
/* Whether the sequencer has answers to deliver, or requests of group 0 have just been confirmed. That may append
 * entries, for which the core needs another FLUSH. */
bool duties_need_round(const struct cluster_duties *d);
void duties_free(struct cluster_duties **duties);

/* Bring a queued request that changes the members a step further. True: it no longer waits. */
bool duty_members_advance(struct cluster_duties *d, const struct raft_status *status, struct member_waiting *w,
                          uint64_t now_us);
/* Refuse a request that another node has forwarded. */
void duty_members_refuse(struct cluster_duties *d, const struct member_waiting *w, enum err error);
/* Works out again which members have a damaged replica. Call it when the condition of a replica here, or a member's
 * report, may have changed. */
void duty_alarms_look(struct cluster_duties *d, struct raft_checks *c);
/* Passes a question for revisions to the sequencer. Group 0 uses it for its own writes and reads. confirmed: as
 * in sequencer_ask. */
void duty_sequencer_ask(struct cluster_duties *d, const struct sequence_question *question, bool confirmed);
/* Tells the group this number again after the next round of ReadIndex (consensus/raft_confirm.c). */
void duty_sequencer_confirm(struct cluster_duties *d, uint32_t group, uint64_t number);
/* A round of ReadIndex that the sequencer began is over. */
void duty_sequencer_round(struct cluster_duties *d, const struct raft_read_answer *answer);

#endif
