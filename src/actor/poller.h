/* SPDX-License-Identifier: Apache-2.0 */
/*
 * poller.h: what a thread of actors sleeps on: an epoll with the descriptors that the actors watch, an eventfd by which
 * other threads wake it, and a timerfd. Each thread has one poller, however many actors it runs.
 *
 * The timerfd uses CLOCK_BOOTTIME. That clock continues in suspend, so a node that wakes up knows how long it was gone
 * (traps 9 and 35). The timeout of epoll does not count suspend, and older kernels support it only in milliseconds.
 *
 * Only the thread itself calls these functions, except poller_wake. poller_create and poller_destroy are called before
 * and after its life.
 *
 * Invariants
 *  1. The eventfd and the timerfd are edge-triggered and never read. Each write and each expiry is one edge, and the
 *     thread then checks messages and deadlines anyway.
 *  2. The report of a descriptor counts only if its generation is that of the newest poller_watch. An earlier handler
 *     of the same report may have closed the descriptor, and a new one may have got its number.
 */
#ifndef HOLDFAST_POLLER_H
#define HOLDFAST_POLLER_H

#include "base.h"

#include <errno.h>
#include <sys/epoll.h>

#define POLLER_EVENTS_MAX 128 /* reported at once */

/* The 64 bits that epoll returns: one of these two, or generation and number of a watched descriptor. */
#define POLLER_EVENT_WAKE  UINT64_MAX
#define POLLER_EVENT_TIMER (UINT64_MAX - 1)

struct actor;

struct watch {
    struct actor *actor; /* that watches the descriptor; NULL: none */
    void *tag;
    uint32_t generation; /* counts the watches of this descriptor number */
};

struct poller {
    int wake_fd, timer_fd, epoll_fd;
    uint64_t armed_us;     /* when the timerfd expires; UINT64_MAX: never */
    struct watch *watches; /* indexed by descriptor number */
    size_t watch_capacity;
    size_t watched_count;
    struct epoll_event events[POLLER_EVENTS_MAX];
    int event_count; /* reported and not handled yet */
};

/* Ends the process if the machine lacks descriptors. */
struct poller *poller_create(void);
void poller_destroy(struct poller *p);

/* Wakes the thread, or keeps it from falling asleep. Any thread may call it. */
void poller_wake(struct poller *p);

/* As actor_watch, actor_rewatch and actor_unwatch in actor.h. */
void poller_watch(struct poller *p, struct actor *actor, int fd, uint32_t events, void *tag);
void poller_rewatch(struct poller *p, const struct actor *actor, int fd, uint32_t events, void *tag);
void poller_unwatch(struct poller *p, const struct actor *actor, int fd);
/* Stops watching all descriptors of the actor. */
void poller_forget(struct poller *p, const struct actor *actor);

/* The rest is inline, because an actor that wakes up passes through all of it. */

void poller_set_timer(struct poller *p, uint64_t at_us);

/* Makes the thread wake up no later than at_us. The timerfd may expire earlier, for a deadline that was moved or
 * cleared. That costs one needless wake-up. It saves a system call for each deadline that is moved before it is due, as
 * most are. */
static inline void poller_arm(struct poller *p, uint64_t at_us)
{
    if (at_us < p->armed_us) {
        poller_set_timer(p, at_us);
    }
}

/* Fills `events` and event_count. timeout_ms: -1 waits without a limit, 0 only checks. */
static inline void poller_collect(struct poller *p, int timeout_ms)
{
    int count = epoll_wait(p->epoll_fd, p->events, POLLER_EVENTS_MAX, timeout_ms);
    /* Signals are blocked, but a debugger, or a stop and continue, can still interrupt the call. An empty round is
     * harmless. Any other error means a broken epoll descriptor. */
    ASSERT(count >= 0 || errno == EINTR);
    p->event_count = MAX(count, 0);
}

/* The watch that events[at] reports, and its descriptor. Returns NULL if the report is for the thread itself, or if the
 * descriptor is no longer watched (invariant 2). */
static inline struct watch *poller_reported(struct poller *p, int at, int *fd)
{
    uint64_t data = p->events[at].data.u64;
    if (data == POLLER_EVENT_WAKE) {
        return NULL;
    }
    if (data == POLLER_EVENT_TIMER) {
        p->armed_us = UINT64_MAX;
        return NULL;
    }
    *fd = (int)(uint32_t)data;
    struct watch *watch = &p->watches[*fd]; /* the table never shrinks */
    return watch->actor != NULL && watch->generation == (uint32_t)(data >> 32) ? watch : NULL;
}

#endif
