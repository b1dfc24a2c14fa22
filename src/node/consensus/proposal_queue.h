/* SPDX-License-Identifier: Apache-2.0 */
/*
 * proposal_queue.h: commands of clients on their way to the leader, in the order of their numbers. They wait here until
 * the end of the batch of messages that they came in, or, while no leader is known, until there is one.
 *
 * A client that disconnects gets its credits back, but its command stays queued until a leader is known or the deadline
 * has passed. Therefore the queue has a limit of its own.
 *
 * Invariants
 *  1. bytes is the sum of size_of over the items.
 *  2. The queued items are items[first .. first + count - 1], in the order in which they came.
 */
#ifndef HOLDFAST_PROPOSAL_QUEUE_H
#define HOLDFAST_PROPOSAL_QUEUE_H

#include "node/message.h"

#define PROPOSE_BYTES_MAX (1024 * 1024) /* data bytes proposed or forwarded in one block */

struct proposal_queue {
    struct raft_propose **items;
    size_t first, count, capacity;
    uint64_t bytes; /* of the commands, with ENTRY_OVERHEAD for each */
};

/* Take *propose and set it to NULL. Returns false, and leaves it to the caller, if the queue would exceed bytes_max. An
 * empty queue takes a command of any size. */
bool proposal_queue_push(struct proposal_queue *q, struct raft_propose **propose, uint64_t bytes_max);
/* Free commands whose deadline has passed. Their clients were told that the outcome is unknown. In fact the commands
 * were never proposed. */
void proposal_queue_expire(struct proposal_queue *q, uint64_t now_us);
/* The next commands as a block of entries with indexes from 1: at least one, at most PROPOSE_BYTES_MAX. *count is their
 * number. The queue must not be empty. The commands stay queued until proposal_queue_remove. */
struct entries *proposal_queue_block(const struct proposal_queue *q, uint64_t origin, size_t *count);
/* Free the first `count` commands. */
void proposal_queue_remove(struct proposal_queue *q, size_t count);
void proposal_queue_free(struct proposal_queue *q);

static inline const struct raft_propose *proposal_queue_at(const struct proposal_queue *q, size_t i)
{
    return q->items[q->first + i];
}

#endif
