/* SPDX-License-Identifier: Apache-2.0 */
/*
 * actor_internal.h: the struct of an actor, for the two files that run actors. actor.c runs an actor on a thread of its
 * own, and actor_thread.c runs several in turn on one. Both call the handlers through the functions below, so an actor
 * notices no difference.
 *
 * Invariants
 *  1. After the start, the fields from `parked` on belong to the thread that runs the actor.
 *  2. A thread stops sending to an actor before the actor is destroyed, because a producer still accesses the inbox
 *     after its message is visible.
 */
#ifndef HOLDFAST_ACTOR_INTERNAL_H
#define HOLDFAST_ACTOR_INTERNAL_H

#include "base/deadlines.h"
#include "inbox.h"
#include "poller.h"
#include "idle_release.h"
#include "throughput.h"

#include <pthread.h>

#define ACTOR_LATE_WAKES_MAX      64   /* so many receivers are woken at once */
#define ACTOR_LATE_WAKE_US        200  /* after this time, they are woken when the handler returns */
#define ACTOR_LATE_WAKE_SHARED_US 1000 /* the same on a shared thread, whose round has many actors */

struct actor {
    struct inbox inbox;
    _Atomic(bool) stop_asked;

    /* These never change once the actor has started. */
    struct poller *poller;       /* of the thread that runs the actor */
    struct actor_thread *thread; /* which it shares with others; NULL: it has a thread of its own */
    struct msg stop_request;     /* queued by actor_stop; part of the actor, so stopping needs no memory */

    bool started, joined; /* written by the thread that starts and joins the actor */
    bool on_demand;       /* set before any thread sends to the actor */
    bool launched;        /* own_thread exists; see actor_launch_thread */
    pthread_t own_thread; /* if `thread` is NULL */
    struct msg *parked;   /* found by the last check before sleeping; the first message of the next round */
    const struct actor_ops *ops;
    void *self;
    bool stopped;                 /* actor_stopped was called */
    bool called;                  /* a handler ran in this round, so flush is due */
    uint64_t deadline_us;         /* UINT64_MAX: none */
    uint64_t known_us;            /* the latest time that the thread has read; messages are stamped with it */
    struct actor_figures figures; /* all but `queued`; the actor's name is here */
    struct idle_release idle;

    /* Used only by actor_thread.c. */
    struct msg wake_up;              /* in the thread's inbox: this actor has something to do */
    struct actor *next_to_run;       /* if listed */
    struct deadline due;             /* in the heap of the thread */
    int16_t first_event, last_event; /* places in the poller's report */
    bool begun;                      /* `started` was called */
    bool listed;                     /* to run in the next round */
    bool asleep;                     /* its inbox is parked */
    bool wake_up_coming;             /* although the actor is awake */
    bool ended, abandoned;           /* no handler will run; actor_destroy was called */
};

#define ACTOR_THREAD_NAME_MAX 15 /* the kernel's limit */

/* For a system call that fails only when the machine lacks a resource that the process needs. */
NO_RETURN void actor_fatal_errno(const char *event);

/* Starts run(argument) on a new thread that takes no signals, unless *launched says that this was done. Several threads
 * may call it at a time. */
void actor_launch_thread(bool *launched, pthread_t *thread, void *(*run)(void *argument), void *argument);
/* The first and the last call of such a thread. */
void actor_begin_thread(const char *name);
void actor_end_thread(void);

/* ---- calls of handlers, for the thread that runs the actor -------------------------------------- */

/* Makes `a` the actor whose handlers run on this thread; NULL: none. */
void actor_enter(struct actor *a);

void actor_call_started(struct actor *a, uint64_t now_us);

/* Handles up to ACTOR_BATCH_MAX messages. Returns true if the inbox may hold more. */
bool actor_call_messages(struct actor *a, uint64_t now_us);

/* Calls `ready` for the event at this place of the poller, if it reports a descriptor that is still watched. */
void actor_call_ready(struct actor *a, int event, uint64_t now_us);

/* When the actor needs its next round, if nothing arrives before. */
uint64_t actor_due_us(const struct actor *a);

/* Calls `expired` if the deadline has passed, and lets an idle actor release its memory. */
void actor_call_expired(struct actor *a, uint64_t now_us);

/* Ends the round that began at now_us: flushes if a handler was called, and counts. */
void actor_call_flush(struct actor *a, uint64_t now_us);

/* All listed actors of a shared thread have run. Wakes their receivers, unless the next round continues their work. */
void actor_end_shared_round(void);

/* Call it before the thread sleeps. Wakes the receivers, and adapts the thread's policy to its load (throughput.h). */
void actor_prepare_sleep(struct poller *poller, uint64_t now_us);

/* ---- actors of shared threads (actor_thread.c) -------------------------------------------------- */

void actor_thread_add(struct actor *a, struct actor_thread *t);

/* Tells the thread that the actor has something to do. Only for the caller that found the actor asleep (inbox_alert),
 * and for its start. Any thread may call it. */
void actor_thread_add_wake_up(struct actor *a);
/* Must follow one or more of these calls. Wakes the thread if it sleeps. */
void actor_thread_alert(struct actor_thread *t);

/* Starts the thread unless it runs. Any thread may call it. */
void actor_thread_launch(struct actor_thread *t);

void actor_thread_join(struct actor *a);

/* Frees the actor, now or when its thread does not need it any more. */
void actor_thread_free(struct actor *a);

#endif
