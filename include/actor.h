/* SPDX-License-Identifier: Apache-2.0 */
/*
 * actor.h: the interface to threads. An actor has one inbox, the file descriptors that it watches, one deadline, and a
 * table of handlers, which run one at a time. It has a thread of its own, or shares one with other actors. Actors share
 * no memory; they send each other messages.
 *
 * There are two runners, chosen at link time. src/actor runs actors on pthreads. tests/sim runs all actors of all
 * simulated nodes in one thread from a seed.
 *
 * Invariants
 *  1. A handler never blocks (except in SQLite), never sleeps and never reads a clock. The runner passes the time as
 *     `now_us`.
 *  2. actor_send never waits and never fails. So work is limited where it enters the node. src/actor/limits.c adds up
 *     the limits, one line per holder.
 *  3. Messages from one sender to one receiver arrive in the order they were sent. Messages from different senders have
 *     no defined order.
 *  4. After actor_send the sender owns nothing: its pointer is NULL. The receiver's `handle` owns the message and frees
 *     it or sends it on.
 */
#ifndef HOLDFAST_ACTOR_H
#define HOLDFAST_ACTOR_H

#include "base.h"
#include "histogram.h"

struct actor;

/*
 * First member of every message. `release` frees what the message points to, but not the message itself. It may be
 * NULL. msg_free calls it, also for messages that are still queued at shutdown.
 */
struct msg {
    _Atomic(struct msg *) next; /* links the inbox; only src/actor uses it */
    struct actor *from;         /* the sending actor, NULL when sent from outside an actor; set by actor_send */
    void (*release)(struct msg *self);
    uint32_t kind;    /* of the receiver's enum in message.h */
    uint64_t sent_us; /* time of sending, as known to the sender; 0: from outside an actor. Set by actor_send */
};

/* Allocates a zeroed message of the type, with its kind and release function. */
void *msg_new(size_t size, uint32_t kind, void (*release)(struct msg *self));
#define MSG_NEW(type, kind, release) ((type *)msg_new(sizeof(type), (kind), (release)))

/* Releases and frees *m, and sets the pointer to NULL. *m may be NULL. */
void msg_free_base(struct msg **m);
#define MSG_FREE(m)                                   \
    do {                                              \
        struct msg *freed_ = (m) ? &(m)->base : NULL; \
        (m) = NULL;                                   \
        msg_free_base(&freed_);                       \
    } while (0)

/* Handlers. Any may be NULL except `handle` and `stop`. `self` is the actor's private struct. */
struct actor_ops {
    /* Called once, on the actor's thread as all handlers, before any other. */
    void (*started)(void *self, uint64_t now_us);
    /* Takes one message and owns it. */
    void (*handle)(void *self, struct msg *m, uint64_t now_us);
    /* The batch is over: the inbox was empty, or ACTOR_BATCH_MAX messages were handled. Called after every group of
     * handle/ready/expired calls, before the thread may sleep. now_us is read again for this call. So it is not earlier
     * than the arrival of any message in the batch; the now_us of the other calls may be. */
    void (*flush)(void *self, uint64_t now_us);
    /* A watched descriptor is ready. `events` is of EPOLLIN, EPOLLOUT, EPOLLHUP, EPOLLERR. */
    void (*ready)(void *self, int fd, void *tag, uint32_t events, uint64_t now_us);
    /* The deadline set with actor_set_deadline has passed; it is cleared before the call. */
    void (*expired)(void *self, uint64_t now_us);
    /* The actor has had almost nothing to do for some seconds: free caches. It sends nothing, and no flush follows. */
    void (*release_idle)(void *self);
    /* The actor shall stop: finish the current work, then call actor_stopped, now or in a later handler. */
    void (*stop)(void *self, uint64_t now_us);
    /* Frees the private struct. actor_destroy calls it after the last handler has returned; in the simulator, so does
     * the crash of a node. */
    void (*destroy)(void *self);
    /* Threads that this actor sends to are woken when it has handled its batch, and again after its flush. On a shared
     * thread they are woken when all of its actors have run. Then they get many messages at once. While the thread
     * waits for a disk, so do its earlier messages, but not those of other senders. Under a high load the thread also
     * stops preempting the threads that wake it (src/actor/throughput.h). */
    bool wakes_late;
};

/* Messages that an actor handles between two flushes, and between two checks of its descriptors. Then the other actors
 * of its thread have their turn. */
#define ACTOR_BATCH_MAX 512

/*
 * Makes an actor with a thread of its own. It does not run yet, but it can already receive messages.
 *
 * ops    borrowed for the life of the process (a static table)
 * self   the private struct; the actor owns it from now on, and ops->destroy frees it
 * name   copied; used for the thread and in log lines, e.g. "raft" or "peer-n2"
 */
struct actor *actor_create(const struct actor_ops *ops, void *self, const char *name);

/*
 * A thread that runs any number of actors in turn, each for up to ACTOR_BATCH_MAX messages. It needs three descriptors,
 * its actors need none. An actor that has nothing to do costs only memory. A handler that takes long (a write to a
 * disk) delays all actors of its thread. The thread begins when the first of them starts.
 *
 * name   copied; shown by the system's tools, which cut it off after 15 bytes
 */
struct actor_thread;
struct actor_thread *actor_thread_create(const char *name);

/* Makes an actor as actor_create does, for this thread. Any thread may call it at any time. */
struct actor *actor_create_on(struct actor_thread *thread, const struct actor_ops *ops, void *self, const char *name);

/* Ends the thread, waits for its end, and frees it. Destroy all of its actors before. NULL is allowed. */
void actor_thread_destroy(struct actor_thread *thread);

/* Lets the actor run. Call it once. */
void actor_start(struct actor *a);
/* In place of actor_start, and before any thread can send to the actor: it starts with its first message, or when it is
 * asked to stop. Until then it needs no thread. Not in the simulator. */
void actor_start_on_demand(struct actor *a);

/* Moves *m to the inbox of `to` and sets *m to NULL. Any thread may call it, also one that runs no actor. */
void actor_send_base(struct actor *to, struct msg **m);
#define ACTOR_SEND(to, m)                                                                                 \
    do {                                                                                                  \
        struct actor *receiver_ = (to); /* evaluated first, because `to` may be a field of the message */ \
        struct msg *sent_ = &(m)->base;                                                                   \
        (m) = NULL;                                                                                       \
        actor_send_base(receiver_, &sent_);                                                               \
    } while (0)

/* ---- only from inside the actor's own handlers ------------------------------------------------- */

/* The actor whose handler is running on this thread; NULL outside. */
struct actor *actor_self(void);

/*
 * Watch a descriptor, change what is watched, or stop watching. `ready` receives the tag. Stop watching before close().
 */
void actor_watch(struct actor *self, int fd, uint32_t events, void *tag);
void actor_rewatch(struct actor *self, int fd, uint32_t events, void *tag);
void actor_unwatch(struct actor *self, int fd);

/* Sets the actor's only deadline, an absolute time in the runner's microseconds; UINT64_MAX clears it. */
void actor_set_deadline(struct actor *self, uint64_t at_us);

/* For an actor with wakes_late: wakes its receivers now, because slow work follows. */
void actor_wake_receivers(void);

/* Tells the runner that this actor has stopped. No handler is called afterwards, except `flush` at the end of the same
 * group. */
void actor_stopped(struct actor *self);
/* For actor_ops.stop of an actor that has nothing to finish. */
static inline void actor_stop_at_once(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
    actor_stopped(actor_self());
}

/* Like stopwatch_us of base.h. It also updates the time that later messages are stamped with. Use it to measure how
 * long an operation took, not for decisions. */
uint64_t actor_stopwatch_us(void);

#define ACTOR_NAME_MAX 79 /* long enough for "peer-" and a member's name */

/* The runner's counters for one actor, for monitoring. */
struct actor_figures {
    char name[ACTOR_NAME_MAX + 1];
    uint64_t messages;        /* handled */
    uint64_t rounds;          /* groups of handler calls that end with a flush */
    uint64_t busy_us;         /* time spent in handlers */
    uint64_t queued;          /* messages waiting now, at most ACTOR_QUEUED_COUNT_MAX */
    struct histogram wait_us; /* from sending to handling */
};
#define ACTOR_QUEUED_COUNT_MAX 100000
/* Counters of the running actor. The simulator sets only name, messages and queued. */
void actor_figures(struct actor *self, struct actor_figures *out);

/* Actors have no access to the wall clock, so that the simulator controls time. */

/*
 * For an error after which the process cannot go on (a failed fsync, a lost WAL). Logs it and ends the process at once
 * with the exit code, without flushing anything. In the simulator it crashes the node and returns to the scheduler.
 * Does not return.
 */
NO_RETURN void actor_fatal(enum exit_code code, const char *event, const char *detail);

/*
 * For a state that only a new process can leave. Logs it and runs the same program again with the same arguments, like
 * a crash and a restart. If actor_set_program was not called, the process ends with EXIT_CODE_FAILURE, and its
 * supervisor starts it again. In the simulator the node restarts. Does not return.
 */
NO_RETURN void actor_start_again(enum log_level level, const char *event, const char *detail);
/* The arguments of main, for actor_start_again; borrowed for the life of the process. True: that function has started
 * this process, which now has its name again. */
bool actor_set_program(char *const *arguments);

/* ---- from outside (main, tests) ---------------------------------------------------------------- */

/* Gives a running actor other handlers and another private struct, as if by a message. The old struct is destroyed
 * without `stop`, the deadline is cleared, and the new `started` is called. The address stays valid. The actor watches
 * no descriptors. */
void actor_replace(struct actor *a, const struct actor_ops *ops, void *self);

/* Asks the actor to stop and returns at once. Further calls have no effect. */
void actor_stop(struct actor *a);

/*
 * Waits until the actor has stopped and its last handler has returned. A thread of its own has then ended.
 *
 * An actor may join another one of the same thread only if this needs no waiting. That is so if it has handled a
 * message that the other one sent before it called actor_stopped, in the same handler.
 */
void actor_join(struct actor *a);

/* Frees the inbox, queued messages, the private struct and the actor. Call it after actor_join, or if the actor never
 * started, and when all calls that send to the actor have returned (with wakes_late: when the senders are joined).
 * The other actors of its thread go on. */
void actor_destroy(struct actor *a);

/* In place of log_set_level, before the first thread starts. Afterwards actor_set_log_level may change the level at any
 * time. */
void actor_share_log_level(enum log_level level);
void actor_set_log_level(enum log_level level);

/* ---- credits: a counter several actors may draw from, for bounding what enters ------------------ */

struct credits;
struct credits *credits_create(uint64_t total);
void credits_destroy(struct credits *c);
bool credits_take(struct credits *c, uint64_t count); /* false: not enough are left, and nothing was taken */
void credits_give(struct credits *c, uint64_t count);
uint64_t credits_taken(const struct credits *c);
/* Only for a counter whose credits are never given back. */
void credits_set(struct credits *c, uint64_t left);
uint64_t credits_left(const struct credits *c);

#endif
