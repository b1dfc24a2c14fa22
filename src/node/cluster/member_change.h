/* SPDX-License-Identifier: Apache-2.0 */
/*
 * member_change.h: which members a request leads to, or the error that its caller gets. A pure function: the leader
 * passes in its view of the members (pilot.h) and gives the result to the core (raft.h, CHANGE_CONFIGURATION).
 *
 * Requests decide which nodes are members, and the autopilot decides which members vote. There are two exceptions: an
 * operator can promote a member, and when a voter is removed, a standby that is ready takes its place in the same step.
 *
 * Rules
 *  1. A new node starts as a learner. It takes the place of a member of the same name if that one does not vote, or by
 *     rule 5: its data directory was emptied or restored from an older copy (trap 42).
 *  2. A change of voters needs a majority of the present voters alive. Afterwards a strict majority of the new voters
 *     must be alive, caught up and sound (trap 43).
 *  3. A removed member does not come back under its id.
 *  4. The number of voters that the operator set grows when a promotion or an added voter exceeds it. Otherwise the
 *     autopilot would undo what the operator just did.
 *  5. A node with the name and the address of a voter takes the voter's place once the voter has been silent for two
 *     election timeouts. From another address it has to wait as long as for the replacement of any silent voter.
 *  6. A node with the address of a declared member is admitted under the declared id. It learns that id in its next
 *     handshake (net/peer_handshake.h).
 */
#ifndef HOLDFAST_MEMBER_CHANGE_H
#define HOLDFAST_MEMBER_CHANGE_H

#include "member_request.h"
#include "pilot.h"

/*
 * The configuration that the request leads to. If there is nothing to do it equals the present one.
 *
 * view  as the leader sees it; its configuration must be committed and not joint
 * out   unchanged after an error
 *
 * ERR_MEMBER_NOT_FOUND; ERR_PEER_URL_EXISTS; ERR_MEMBER_URLS (no address); ERR_TOO_MANY_MEMBERS;
 * ERR_NOT_A_LEARNER, ERR_LEARNER_NOT_READY (promotion); ERR_UNHEALTHY (no majority of the voters is alive);
 * ERR_NOT_ENOUGH_STARTED (too few would vote afterwards); ERR_ID_REUSED; ERR_IDENTITY (the name belongs to a voter);
 * ERR_CHANGE_PENDING (a voter of that name may still be alive: ask again); ERR_INVALID (an invalid number of voters).
 */
MUST_USE enum err member_change(const struct pilot_view *view, const struct member_request *request,
                                struct configuration *out);

/* Index in members of a member with this id, or one that was declared under it; -1: none. */
int member_change_find(const struct configuration *c, uint64_t id);

void member_request_encode(const struct member_request *request, struct buffer *out);
MUST_USE enum err member_request_decode(struct view in, struct member_request *out);

/* The leader's answer to another node: an error, or the index and term of the entry that begins the change. */
struct member_reply {
    enum err error;
    uint64_t index, term;
};
void member_reply_encode(const struct member_reply *reply, struct buffer *out);
MUST_USE enum err member_reply_decode(struct view in, struct member_reply *out);

#endif
