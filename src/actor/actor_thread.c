/* SPDX-License-Identifier: Apache-2.0 */
/*
 * actor_thread.c: runs any number of actors in turn on one thread. docs/decisions/0003-actors-share-threads.md has the
 * reasons and the costs.
 *
 * The thread has an inbox of the same kind as an actor, for *wake-ups*: an actor's `wake_up` in this inbox says that
 * the actor has something to do. So both levels use one protocol (inbox.h):
 *   1. A sender adds its message to the actor's inbox. If the actor was awake, that is all.
 *   2. If the actor was asleep, the sender adds the actor's wake-up to the thread's inbox.
 *   3. If the thread was asleep too, the sender wakes it by its eventfd. A sender on the same thread never does.
 *
 * One round of the thread
 *   1. Take all wake-ups, and list their actors. Also list those with a ready descriptor or a deadline that has passed.
 *   2. Run one round of each listed actor, as actor.c describes it. An actor whose batch was full is listed again,
 *      behind the others. So a busy actor delays another one by at most a batch.
 *   3. Wake the receivers of the actors with wakes_late. If the actors have sent to each other, a later round does
 *      that.
 *   4. Sleep, if no actor is listed.
 * An actor that has nothing to do is in none of these steps.
 *
 * Invariants
 *  1. A wake-up is in the thread's inbox at most once, because one struct cannot be linked twice. The actor's inbox
 *     says `asleep` only while no wake-up is under way. The sender that changes this to `awake` adds the wake-up.
 *  2. If the thread itself wakes an actor (for a deadline, say), a sender may have been faster. Then the wake-up is
 *     still coming, and until it arrives, the actor does not fall asleep again.
 *  3. An actor that has stopped stays awake, so no sender adds its wake-up again. If one is still coming, the memory of
 *     the actor is freed only after its arrival.
 *  4. `lock` protects what the thread shares with those that join and destroy actors: actor_count, and of each actor
 *     `ended`, `abandoned`, and after its end `wake_up_coming`.
 */
#include "actor_internal.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

/* While actors are busy, the thread looks at the descriptors no more often than this. The look is a system call, and
 * rounds in which one actor sends to another may take less than a microsecond. */
#define DESCRIPTORS_CHECK_US 50

#define NO_EVENT (-1)

struct actor_thread {
    struct inbox inbox;
    struct msg end_request; /* queued by actor_thread_destroy */
    struct poller *poller;
    struct deadlines deadlines;
    struct actor *first, *last;            /* listed to run, linked by next_to_run */
    int16_t next_event[POLLER_EVENTS_MAX]; /* of the same actor */
    uint64_t checked_us;                   /* when the descriptors were looked at */
    bool ending;

    bool launched; /* see actor_launch_thread */
    pthread_t thread;
    char name[ACTOR_THREAD_NAME_MAX + 1];
    pthread_mutex_t lock;
    pthread_cond_t actor_ended;
    size_t actor_count;
};

/* ---- listing actors to run ---------------------------------------------------------------------- */

static void list_actor(struct actor_thread *t, struct actor *a)
{
    if (a->listed) {
        return;
    }
    a->listed = true;
    a->next_to_run = NULL;
    if (t->last != NULL) {
        t->last->next_to_run = a;
    } else {
        t->first = a;
    }
    t->last = a;
}

/* The last wake-up of a stopped actor has arrived. */
static void free_if_abandoned(struct actor_thread *t, struct actor *a)
{
    pthread_mutex_lock(&t->lock);
    a->wake_up_coming = false;
    bool abandoned = a->abandoned;
    pthread_mutex_unlock(&t->lock);
    if (abandoned) {
        mem_free(a);
    }
}

static void take_wake_up(struct actor_thread *t, struct msg *m)
{
    if (m == &t->end_request) {
        t->ending = true;
        return;
    }
    struct actor *a = m->from;
    if (a->stopped) {
        free_if_abandoned(t, a);
        return;
    }
    a->wake_up_coming = false;
    a->asleep = false;
    list_actor(t, a);
}

static void list_ready(struct actor_thread *t, uint64_t now_us)
{
    struct poller *p = t->poller;
    if (p->event_count == 0 && p->watched_count > 0 && now_us - t->checked_us >= DESCRIPTORS_CHECK_US) {
        poller_collect(p, 0);
        t->checked_us = now_us;
    }
    for (int i = 0; i < p->event_count; i++) {
        int fd = -1;
        const struct watch *watch = poller_reported(p, i, &fd);
        if (watch == NULL) {
            continue;
        }
        struct actor *a = watch->actor;
        t->next_event[i] = NO_EVENT;
        if (a->first_event == NO_EVENT) {
            a->first_event = (int16_t)i;
        } else {
            t->next_event[a->last_event] = (int16_t)i;
        }
        a->last_event = (int16_t)i;
        list_actor(t, a);
    }
}

static void list_expired(struct actor_thread *t, uint64_t now_us)
{
    for (struct deadline *d; (d = deadlines_first(&t->deadlines)) != NULL && d->at_us <= now_us;) {
        deadlines_clear(&t->deadlines, d);
        list_actor(t, CONTAINER_OF(d, struct actor, due));
    }
}

/* ---- running them ------------------------------------------------------------------------------- */

/* Ends the sleep of an actor's inbox. */
static void unpark(struct actor *a)
{
    a->asleep = false;
    a->wake_up_coming = !inbox_unpark(&a->inbox); /* invariant 2 */
}

/* The actor has handled everything that it could see. */
static void let_sleep(struct actor_thread *t, struct actor *a)
{
    if (a->wake_up_coming) {
        return; /* its arrival lists the actor again */
    }
    a->asleep = true;
    a->parked = inbox_park(&a->inbox);
    if (a->parked != NULL) {
        unpark(a);
        list_actor(t, a);
    }
}

static void end_actor(struct actor_thread *t, struct actor *a)
{
    actor_wake_receivers(); /* they may be destroyed as soon as this actor is joined */
    deadlines_clear(&t->deadlines, &a->due);
    poller_forget(t->poller, a);
    pthread_mutex_lock(&t->lock);
    a->ended = true;
    pthread_cond_broadcast(&t->actor_ended);
    pthread_mutex_unlock(&t->lock);
    /* From here on, another thread may free the actor. */
}

static void run_actor(struct actor_thread *t, struct actor *a)
{
    uint64_t now_us = stopwatch_us();
    a->known_us = now_us;
    if (a->asleep) {
        unpark(a);
    }
    actor_enter(a);
    if (!a->begun) {
        a->begun = true;
        actor_call_started(a, now_us);
    }
    bool more = actor_call_messages(a, now_us);
    for (int i = a->first_event; i != NO_EVENT; i = t->next_event[i]) {
        actor_call_ready(a, i, now_us);
    }
    a->first_event = NO_EVENT;
    actor_call_expired(a, now_us);
    actor_call_flush(a, now_us);
    actor_enter(NULL);
    if (a->stopped) {
        end_actor(t, a);
        return;
    }
    uint64_t due_us = actor_due_us(a);
    if (due_us == UINT64_MAX) {
        deadlines_clear(&t->deadlines, &a->due);
    } else {
        deadlines_set(&t->deadlines, &a->due, due_us);
    }
    if (more) {
        list_actor(t, a);
    } else {
        let_sleep(t, a);
    }
}

static void run_listed(struct actor_thread *t)
{
    struct actor *a = t->first;
    t->first = NULL;
    t->last = NULL;
    while (a != NULL) {
        struct actor *next = a->next_to_run;
        a->listed = false;
        run_actor(t, a);
        a = next;
    }
    t->poller->event_count = 0; /* each was for a listed actor, or for the thread */
    actor_end_shared_round();
}

static void sleep_until_woken(struct actor_thread *t)
{
    struct msg *m = inbox_park(&t->inbox);
    if (m == NULL) {
        const struct deadline *first = deadlines_first(&t->deadlines);
        poller_arm(t->poller, first != NULL ? first->at_us : UINT64_MAX);
        poller_collect(t->poller, -1);
    }
    (void)inbox_unpark(&t->inbox);
    if (m != NULL) {
        take_wake_up(t, m);
    }
}

static void *run_thread(void *argument)
{
    struct actor_thread *t = argument;
    actor_begin_thread(t->name);
    /* Terminates after actor_thread_destroy. */
    for (;;) {
        struct msg *m = NULL;
        /* Terminates: an actor's wake-up comes back only after the actor has run. */
        while ((m = inbox_take(&t->inbox)) != NULL) {
            take_wake_up(t, m);
        }
        uint64_t now_us = stopwatch_us();
        list_ready(t, now_us);
        list_expired(t, now_us);
        if (t->first != NULL) {
            run_listed(t);
        } else if (t->ending) {
            actor_end_thread();
            return NULL;
        } else {
            actor_prepare_sleep(t->poller, now_us);
            sleep_until_woken(t);
        }
    }
}

/* ---- for other threads -------------------------------------------------------------------------- */

struct actor_thread *actor_thread_create(const char *name)
{
    struct actor_thread *t = mem_zalloc(sizeof(*t));
    inbox_init(&t->inbox);
    t->poller = poller_create();
    snprintf(t->name, sizeof(t->name), "%.*s", ACTOR_THREAD_NAME_MAX, name);
    int failed = pthread_mutex_init(&t->lock, NULL);
    ASSERT(failed == 0);
    failed = pthread_cond_init(&t->actor_ended, NULL);
    ASSERT(failed == 0);
    return t;
}

void actor_thread_launch(struct actor_thread *t)
{
    actor_launch_thread(&t->launched, &t->thread, run_thread, t);
}

void actor_thread_destroy(struct actor_thread *t)
{
    if (t == NULL) {
        return;
    }
    pthread_mutex_lock(&t->lock);
    ASSERT(t->actor_count == 0);
    pthread_mutex_unlock(&t->lock);
    if (inbox_push(&t->inbox, &t->end_request)) {
        poller_wake(t->poller);
    }
    int failed = t->launched ? pthread_join(t->thread, NULL) : 0;
    ASSERT(failed == 0);
    pthread_cond_destroy(&t->actor_ended);
    pthread_mutex_destroy(&t->lock);
    deadlines_free(&t->deadlines);
    poller_destroy(t->poller);
    mem_free(t);
}

void actor_thread_add(struct actor *a, struct actor_thread *t)
{
    a->thread = t;
    a->poller = t->poller;
    a->wake_up.from = a;
    a->first_event = NO_EVENT;
    pthread_mutex_lock(&t->lock);
    t->actor_count++;
    pthread_mutex_unlock(&t->lock);
}

void actor_thread_add_wake_up(struct actor *a)
{
    inbox_add(&a->thread->inbox, &a->wake_up);
}

void actor_thread_alert(struct actor_thread *t)
{
    if (inbox_alert(&t->inbox)) {
        poller_wake(t->poller);
    }
}

void actor_thread_join(struct actor *a)
{
    struct actor_thread *t = a->thread;
    const struct actor *self = actor_self();
    pthread_mutex_lock(&t->lock);
    ASSERT(a->ended || self == NULL || self->thread != t); /* the thread would wait for itself */
    while (!a->ended) {
        pthread_cond_wait(&t->actor_ended, &t->lock);
    }
    pthread_mutex_unlock(&t->lock);
}

void actor_thread_free(struct actor *a)
{
    struct actor_thread *t = a->thread;
    pthread_mutex_lock(&t->lock);
    ASSERT(t->actor_count > 0);
    t->actor_count--;
    a->abandoned = true;
    bool needed = a->wake_up_coming; /* invariant 3 */
    pthread_mutex_unlock(&t->lock);
    if (!needed) {
        mem_free(a);
    }
}
