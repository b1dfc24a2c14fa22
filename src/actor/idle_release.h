/* SPDX-License-Identifier: Apache-2.0 */
/*
 * idle_release.h: decides when an actor gives up its caches. That is after it has worked, and then had almost nothing
 * to do for a while. Heartbeats and health checks never end, so the rule looks at the time spent in handlers, not at
 * the last message.
 */
#ifndef HOLDFAST_ACTOR_IDLE_RELEASE_H
#define HOLDFAST_ACTOR_IDLE_RELEASE_H

#include "base.h"

#define IDLE_PERIOD_US UINT64_C(10000000)
#define IDLE_WORK_US   UINT64_C(50000) /* less time in handlers counts as almost nothing */

/* A zeroed struct: the actor has done nothing yet. */
struct idle_release {
    uint64_t period_end_us; /* 0: the actor has not worked since its last release */
    uint64_t busy_us;       /* as of the start of the period, or of the last release */
};

/* busy_us: all time that the actor has spent in handlers. Call it after each round. */
void idle_release_note_work(struct idle_release *r, uint64_t busy_us, uint64_t now_us);
/* When idle_release_is_due may become true; UINT64_MAX: not before further work. */
uint64_t idle_release_look_at_us(const struct idle_release *r);
/* True once for each time that the actor has become idle. */
bool idle_release_is_due(struct idle_release *r, uint64_t busy_us, uint64_t now_us);

/* Returning memory to the system locks all heaps in turn. So a thread does it once in a period, however many actors it
 * has. */
struct thread_trim {
    uint64_t next_us;
    bool postponed; /* one of its actors releases memory again at next_us */
};

/* Call it after a release. */
bool idle_release_may_trim(struct idle_release *r, struct thread_trim *thread, uint64_t now_us);

#endif
