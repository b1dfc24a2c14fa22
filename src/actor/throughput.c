/* SPDX-License-Identifier: Apache-2.0 */
/* throughput.c: see throughput.h. */
#include "throughput.h"

#include <sched.h>

/* False: the thread has another policy than `from`, or a filter of system calls forbids the change. */
static bool change_policy(int from, int to)
{
    const struct sched_param no_priority = {0};
    return sched_getscheduler(0) == from && sched_setscheduler(0, to, &no_priority) == 0;
}

void throughput_end(struct throughput *t)
{
    if (t->batching) {
        (void)change_policy(SCHED_BATCH, SCHED_OTHER);
        t->batching = false;
    }
}

uint64_t throughput_adapt(struct throughput *t, uint64_t messages, uint64_t now_us)
{
    if (now_us - t->since_us >= THROUGHPUT_PERIOD_US) {
        if ((messages - t->messages) * THROUGHPUT_MESSAGE_US >= now_us - t->since_us) {
            t->batching = t->batching || change_policy(SCHED_OTHER, SCHED_BATCH);
        } else {
            throughput_end(t);
        }
        t->since_us = now_us;
        t->messages = messages;
    }
    return t->batching ? t->since_us + THROUGHPUT_PERIOD_US : UINT64_MAX;
}
