/* SPDX-License-Identifier: Apache-2.0 */
/*
 * throughput.h: a thread that gets very many messages no longer preempts the thread that wakes it.
 *
 * When all processors are busy, Linux often runs a woken thread in place of its waker. That is best for a single
 * request. Under a high load it cuts each batch into small pieces. With SCHED_BATCH the waker finishes its batch first.
 * The thread's share of the processors stays the same. A policy that the operator has chosen is left alone.
 */
#ifndef HOLDFAST_ACTOR_THROUGHPUT_H
#define HOLDFAST_ACTOR_THROUGHPUT_H

#include "base.h"

#define THROUGHPUT_PERIOD_US  UINT64_C(50000)
#define THROUGHPUT_MESSAGE_US 50 /* the load is high if messages are at most this far apart on average */

/* A zeroed struct: the thread has the policy with which it was started. */
struct throughput {
    uint64_t since_us, messages; /* the start of the period, and the count then */
    bool batching;
};

/* Sets the policy of the calling thread. messages: all that it has handled. Returns when to call again at the
 * latest. */
uint64_t throughput_adapt(struct throughput *t, uint64_t messages, uint64_t now_us);
/* Returns to the policy with which the thread was started. */
void throughput_end(struct throughput *t);

#endif
