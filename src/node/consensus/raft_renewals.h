/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_renewals.h: keepalives that are answered before the log has them
 * (docs/decisions/0060-leases-in-cluster-time.md).
 *
 *  1. A client actor sends its keepalives as a linearizable read, QUERY_LEASE_RENEW.
 *  2. While the read waits for its index, its node sends the ids to the leader (RAFT_LEASES).
 *  3. The leader notes them in memory, and replies with a *stamp*, its present cluster time. It appends them within
 *     RENEWALS_WAIT_US.
 *  4. With index and stamp, the node's own state machine decides whether the clients may be answered
 *     (kv/lease/lease.h).
 *
 * A QUERY_LEASE_TTL takes the same way. The leader then notes nothing, and replies when it last noted the lease.
 * A QUERY_LEASE_SHARED is a renewal of no lease: it only needs the stamp.
 *
 * Invariants
 *  1. The leader appends noted renewals before any other command. So a later expiry cannot get into the log before
 *     them.
 *  2. The stamp of a reply is not below that of any earlier entry of the term. So no earlier expiry ends a lease whose
 *     deadline is after the stamp.
 *  3. A reply counts only if the read was confirmed in the same term. So each later leader takes over after the
 *     client's request.
 */
#ifndef HOLDFAST_RAFT_RENEWALS_H
#define HOLDFAST_RAFT_RENEWALS_H

#include "base/id_map.h"
#include "node/message.h"

#define RENEWALS_WAIT_US UINT64_C(200000)
#define RENEWALS_HURRY   ((size_t)8192)  /* when so many wait, they are appended without further delay */
#define RENEWALS_MAX     ((size_t)65536) /* noted and not committed; further keepalives wait for the log */

struct renewal {
    int64_t lease;
    uint64_t stamp_us;
    uint64_t index; /* of its entry; UINT64_MAX: not appended yet */
};

/* Zero-initialised is empty. */
struct raft_renewals {
    struct id_map questions; /* of the reads that wait on this node, by request id */

    /* The rest belongs to the leader of this term; 0: this node does not lead. */
    uint64_t term;
    struct renewal *items; /* a queue, in the order of their arrival */
    size_t first, count, capacity;
    size_t waiting;    /* so many items at the end are not appended yet */
    uint64_t due_us;   /* when those are appended at the latest */
    uint64_t stamp_us; /* the greatest stamp of the term */
};

struct raft_actor;

/* A linearizable read begins to wait. Asks the leader if the read is about the time of leases. */
void raft_renewals_ask(struct raft_actor *a, const struct read_request *request);
/* The read is confirmed and has its read_index. Adds the leader's reply to it. False: there is none, so it must begin
 * again. */
bool raft_renewals_complete(struct raft_actor *a, struct read_request *request, const struct raft_status *status);
/* The read waits no longer. */
void raft_renewals_forget(struct raft_actor *a, uint64_t request_id);
/* RAFT_LEASES or RAFT_LEASES_REPLY. */
void raft_renewals_received(struct raft_actor *a, const struct raft_message *m);

/* The leader is about to append commands with this stamp. Appends the waiting renewals first. After an error, which is
 * one of RAFT_EVENT_PROPOSE, the commands must not be appended either. */
MUST_USE enum err raft_renewals_append(struct raft_actor *a, uint64_t stamp_us, uint64_t now_us);
/* Call it before the core's FLUSH. Appends the renewals that are due. */
void raft_renewals_flush(struct raft_actor *a, uint64_t now_us);
/* UINT64_MAX: no renewal waits. */
uint64_t raft_renewals_deadline_us(const struct raft_renewals *r);
void raft_renewals_free(struct raft_renewals *r);

#endif
