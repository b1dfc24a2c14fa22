/* SPDX-License-Identifier: Apache-2.0 */
/*
 * request_outcome.h: which requests were certainly not carried out after a leader was lost, and which forwarded
 * requests have arrived before. Pure bookkeeping without messages or I/O.
 *
 * Barrier: a client whose request was lost learns that nothing happened (trap 51).
 *  1. Node A proposes or forwards a request in term 4. Only the leader of term 4 may append it, so it becomes an entry
 *     of term 4 or no entry at all.
 *  2. The leader of term 4 is lost. In every log, committed entries of term 4 are before the first entry of term 5.
 *  3. Node A applies an entry of term 5. If the request is still unanswered it was not carried out, and the client gets
 *     this answer instead of "unknown".
 *
 * Filter: a forward may be delivered twice (trap 52). The receiver remembers the greatest request number that it has
 * decided on, for each start of a node and each of its client actors. It drops a request that is not above this number,
 * without an answer: the request is neither appended twice nor refused after it was appended.
 */
#ifndef HOLDFAST_REQUEST_OUTCOME_H
#define HOLDFAST_REQUEST_OUTCOME_H

#include "node/message.h"

struct request_barrier {
    uint64_t proposed_term;        /* the greatest term in which a request was proposed */
    uint64_t current[CLIENTS_MAX]; /* the greatest request proposed up to that term */
    uint64_t older[CLIENTS_MAX];   /* the greatest request proposed in an earlier term */
    uint64_t applied_term;         /* the greatest term for which a barrier was given out */
};

/* A request was proposed or forwarded in this term. Request numbers of a client actor rise, and the term never falls.
 */
void request_barrier_proposed(struct request_barrier *b, uint64_t term, uint64_t request_id);

/* Apply is about to get a block of entries with terms up to `term`. Fills out[0..client_count-1] with the barrier to
 * send to each client actor once the block is applied: requests up to this number that are still unanswered were not
 * carried out. 0: none. True if there is any. */
bool request_barrier_applying(struct request_barrier *b, uint64_t term, size_t client_count, uint64_t out[CLIENTS_MAX]);

#define REQUEST_ORIGINS_MAX (4 * MEMBERS_MAX) /* starts of other nodes that are remembered; the oldest is replaced */

struct request_filter {
    struct request_origin {
        uint64_t origin;
        uint64_t greatest[CLIENTS_MAX];
    } origins[REQUEST_ORIGINS_MAX];
    size_t count, next;
};

/* True the first time that a request is seen. False: drop it without an answer. Request numbers of one client actor
 * rise. */
bool request_filter_take(struct request_filter *f, uint64_t origin, uint64_t request_id);

#endif
