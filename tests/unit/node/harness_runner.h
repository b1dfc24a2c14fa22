/* SPDX-License-Identifier: Apache-2.0 */
/*
 * harness_runner.h: the functions of include/actor.h for actors that a test moves by hand (harness_actor.h). With threads, a
 * deadline that has passed or a message that arrives late would happen only sometimes.
 *
 * One file of a test program includes this, in place of src/actor/actor.c. Descriptors are not watched.
 */
#ifndef HOLDFAST_TESTS_HARNESS_RUNNER_H
#define HOLDFAST_TESTS_HARNESS_RUNNER_H

#include "harness_actor.h"

#include <stdlib.h>

struct actor *harness_running;

struct actor *actor_create(const struct actor_ops *ops, void *self, const char *name)
{
    struct actor *a = mem_zalloc(sizeof(*a));
    (void)name;
    a->ops = ops;
    a->self = self;
    a->deadline_us = UINT64_MAX;
    return a;
}

struct actor *actor_create_on(struct actor_thread *thread, const struct actor_ops *ops, void *self, const char *name)
{
    (void)thread; /* every actor waits for the test's hand */
    return actor_create(ops, self, name);
}

void actor_start(struct actor *a)
{
    (void)a; /* the test's hand moves it */
}

void actor_destroy(struct actor *a)
{
    for (size_t i = 0; i < a->count; i++) {
        msg_free_base(&a->queue[a->first + i]);
    }
    if (a->ops != NULL && a->ops->destroy != NULL) {
        a->ops->destroy(a->self);
    }
    mem_free(a);
}

void actor_send_base(struct actor *to, struct msg **m)
{
    ASSERT(to->first + to->count < HARNESS_QUEUE_MAX);
    (*m)->from = harness_running;
    to->queue[to->first + to->count++] = *m;
    *m = NULL;
}

struct actor *actor_self(void)
{
    return harness_running;
}

void actor_set_deadline(struct actor *self, uint64_t at_us)
{
    self->deadline_us = at_us;
}

void actor_stopped(struct actor *self)
{
    self->stopped = true;
}

void actor_figures(struct actor *self, struct actor_figures *out)
{
    UNUSED(self);
    *out = (struct actor_figures){0};
}

/* This runner delays no wake-up. */
void actor_wake_receivers(void)
{
}

uint64_t actor_stopwatch_us(void)
{
    return 0;
}

NO_RETURN void actor_fatal(enum exit_code code, const char *event, const char *detail)
{
    (void)fprintf(stderr, "%s: %s (exit code %d)\n", event, detail, (int)code);
    abort();
}

NO_RETURN void actor_start_again(enum log_level level, const char *event, const char *detail)
{
    UNUSED(level);
    actor_fatal(EXIT_CODE_OK, event, detail);
}

#endif
