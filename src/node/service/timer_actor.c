/* SPDX-License-Identifier: Apache-2.0 */
/*
 * timer_actor.c: keeps the times that other actors have asked for in a sorted array. The only clock is the `now_us` of
 * the runner and the only alarm its deadline, so the same code keeps real and simulated time.
 *
 * A timer is named by (to, timer). To find out whether it is armed, the actor searches the array. There are less than a
 * hundred timers, so neither a hash table nor a heap would be faster.
 *
 * The timer does not drop stale ticks. A tick may already be in the receiver's inbox when the receiver arms again or
 * disarms. The receiver recognises it by its generation.
 *
 * Invariants
 *  1. Each (to, timer) is in the array at most once.
 *  2. A tick is sent at or after its at_us. Ticks that are due together are sent in the order of their times, then in
 *     the order in which they were armed.
 *  3. After every batch the runner's deadline is the first time in the array.
 */
#include "timer_actor.h"

#include "node/message.h"

#include <string.h>

/* More than all actors need together. An actor that reaches it uses a new number each time, which is a bug. */
#define TIMERS_MAX 4096

struct armed {
    uint64_t at_us;
    struct actor *to;
    uint64_t generation;
    uint32_t timer, kind;
};

struct timer_actor {
    struct armed *armed; /* in the order of invariant 2 */
    size_t count, capacity;
};

void timer_arm(struct actor *timer, struct actor *to, uint32_t number, uint32_t kind, uint64_t generation,
               uint64_t at_us)
{
    struct timer_arm *m = MSG_NEW(struct timer_arm, TIMER_ARM, NULL);
    m->to = to;
    m->timer = number;
    m->kind = kind;
    m->generation = generation;
    m->at_us = at_us;
    ACTOR_SEND(timer, m);
}

static void disarm(struct timer_actor *t, size_t at)
{
    t->count--;
    memmove(&t->armed[at], &t->armed[at + 1], (t->count - at) * sizeof(t->armed[0]));
}

static void arm(struct timer_actor *t, const struct timer_arm *m)
{
    size_t at = 0;
    while (at < t->count && (t->armed[at].to != m->to || t->armed[at].timer != m->timer)) {
        at++;
    }
    if (at < t->count) {
        disarm(t, at);
    }
    if (m->at_us == UINT64_MAX) {
        return;
    }
    ASSERT(t->count < TIMERS_MAX);
    ARRAY_RESERVE(t->armed, t->capacity, t->count + 1);
    for (at = t->count++; at > 0 && t->armed[at - 1].at_us > m->at_us; at--) {
        t->armed[at] = t->armed[at - 1];
    }
    t->armed[at] =
        (struct armed){.at_us = m->at_us, .to = m->to, .generation = m->generation, .timer = m->timer, .kind = m->kind};
}

static void timer_handle(void *self, struct msg *m, uint64_t now_us)
{
    struct timer_actor *t = self;
    UNUSED(now_us);
    switch ((enum timer_kind)m->kind) {
    case TIMER_ARM: {
        struct timer_arm *request = (struct timer_arm *)m;
        arm(t, request);
        MSG_FREE(request);
        return;
    }
    }
    assert_failed("ASSERT", "a kind of message the timer knows", __FILE__, __LINE__);
}

static void timer_expired(void *self, uint64_t now_us)
{
    struct timer_actor *t = self;
    /* The loop ends, because each pass removes one timer, and new TIMER_ARM messages are handled later. */
    while (t->count > 0 && t->armed[0].at_us <= now_us) {
        struct armed due = t->armed[0];
        disarm(t, 0);
        struct tick *tick = MSG_NEW(struct tick, due.kind, NULL);
        tick->timer = due.timer;
        tick->generation = due.generation;
        ACTOR_SEND(due.to, tick);
    }
}

static void timer_flush(void *self, uint64_t now_us)
{
    struct timer_actor *t = self;
    UNUSED(now_us);
    actor_set_deadline(actor_self(), t->count > 0 ? t->armed[0].at_us : UINT64_MAX);
}

/* The other actors were stopped before, so no actor waits for a tick. */
static void timer_stop(void *self, uint64_t now_us)
{
    struct timer_actor *t = self;
    UNUSED(now_us);
    t->count = 0;
    actor_stopped(actor_self());
}

static void timer_destroy(void *self)
{
    struct timer_actor *t = self;
    mem_free(t->armed);
    mem_free(t);
}

struct actor *timer_actor_create(void)
{
    static const struct actor_ops ops = {
        .handle = timer_handle,
        .expired = timer_expired,
        .flush = timer_flush,
        .stop = timer_stop,
        .destroy = timer_destroy,
    };
    return actor_create(&ops, mem_zalloc(sizeof(struct timer_actor)), "timer");
}
