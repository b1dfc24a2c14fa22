/* SPDX-License-Identifier: Apache-2.0 */
/*
 * harness_actor.h: actors that a test moves by hand. The test decides when an actor handles its messages, and at what time.
 * The functions of include/actor.h for such actors are in harness_runner.h.
 */
#ifndef HOLDFAST_TESTS_HARNESS_ACTOR_H
#define HOLDFAST_TESTS_HARNESS_ACTOR_H

#include "suite.h"

#include "actor.h"

#define HARNESS_QUEUE_MAX 4096

struct actor {
    const struct actor_ops *ops; /* NULL: a receiver whose messages the test takes */
    void *self;
    struct msg *queue[HARNESS_QUEUE_MAX];
    size_t first, count;
    uint64_t deadline_us;
    bool stopped;
};

extern struct actor *harness_running; /* the actor whose handler runs */

/* A receiver without handlers. */
static inline struct actor *harness_receiver(void)
{
    return actor_create(NULL, NULL, "receiver");
}

/* The oldest message of a receiver, moved out; NULL: none. */
static inline struct msg *harness_take(struct actor *a)
{
    if (a->count == 0) {
        a->first = 0;
        return NULL;
    }
    a->count--;
    return a->queue[a->first++];
}

/* Call the handlers for the start. */
static inline void harness_started(struct actor *a, uint64_t now_us)
{
    harness_running = a;
    if (a->ops->started != NULL) {
        a->ops->started(a->self, now_us);
    }
    if (a->ops->flush != NULL) {
        a->ops->flush(a->self, now_us);
    }
    harness_running = NULL;
}

/* One round of the loop at now_us: all messages, the deadline if it has passed, the flush. */
static inline void harness_round(struct actor *a, uint64_t now_us)
{
    struct msg *m = NULL;
    harness_running = a;
    while ((m = harness_take(a)) != NULL) {
        a->ops->handle(a->self, m, now_us);
    }
    if (a->deadline_us <= now_us) {
        a->deadline_us = UINT64_MAX;
        a->ops->expired(a->self, now_us);
    }
    if (a->ops->flush != NULL) {
        a->ops->flush(a->self, now_us);
    }
    harness_running = NULL;
}

/* The first message of this kind, moved out. Earlier ones are freed. NULL: none. */
static inline struct msg *harness_find(struct actor *a, uint32_t kind)
{
    struct msg *m = NULL;
    while ((m = harness_take(a)) != NULL && m->kind != kind) {
        msg_free_base(&m);
    }
    return m;
}

#endif
