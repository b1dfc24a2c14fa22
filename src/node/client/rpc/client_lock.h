/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_lock.h: the queue behind locks and elections. A *queue* is all keys with the prefix name + "/". The key with
 * the lowest create revision is first: its owner holds the lock, or leads. client_lock.c waits in a queue;
 * client_election.c has the other methods of elections.
 */
#ifndef HOLDFAST_CLIENT_LOCK_H
#define HOLDFAST_CLIENT_LOCK_H

#include "node/client/call/call_ops.h"

#define LOCK_RETRY_US UINT64_C(250000) /* pause before a waiting call looks again after a temporary error */

/* The range of a queue's keys. */
struct lock_queue {
    struct bytes prefix, end;
};

/* Free it with lock_queue_free. */
void lock_queue_of(struct view name, struct lock_queue *out);
void lock_queue_free(struct lock_queue *queue);

/* Read the first key of the queue, or the last one whose create revision is at most max_create_revision. */
struct query lock_queue_first(const struct lock_queue *queue);
struct query lock_queue_last_below(const struct lock_queue *queue, int64_t max_create_revision);

/* Propose: if create_revision(key) == create_revision, carry out *op. */
void lock_propose_guarded(struct client_actor *a, struct client_call *call, struct view key, int64_t create_revision,
                          const struct txn_op *op);

/* Is the error of a step temporary, so that another try makes sense? */
bool lock_error_may_pass(enum err error);
/* As rpc_lock_error, for the error of a step of this call. */
struct rpc_error lock_call_error(struct client_actor *a, const struct client_call *call, enum err error);

#endif
