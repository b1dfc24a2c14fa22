/* SPDX-License-Identifier: Apache-2.0 */
/*
 * No order of steps of the real actor_thread.c loses a wake-up, or frees an actor too early or twice. Task 0 is the
 * thread that actors share, and the other tasks use these actors. The poller is simulated, and so are the functions of
 * pthread: a task that waits for a lock's condition or for the end of the thread sleeps until it is woken.
 */
#include "orders.h"

#include <pthread.h>
#include <sys/epoll.h>

static int wait_for_wake_up(int timeout_ms);
#define epoll_wait(fd, events, most, timeout_ms) (UNUSED(events), wait_for_wake_up(timeout_ms))

#include "actor/actor_internal.h"

static void wake_all(void);
static void wait_for_thread(void);

/* No task pauses while it holds a lock, so a lock is always free. */
#define pthread_mutex_lock(lock)          UNUSED(lock)
#define pthread_mutex_unlock(lock)        UNUSED(lock)
#define pthread_cond_wait(changed, lock)  (UNUSED(changed), UNUSED(lock), fall_asleep())
#define pthread_cond_broadcast(changed)   (UNUSED(changed), wake_all())
#define pthread_join(thread, result)      (UNUSED(thread), UNUSED(result), wait_for_thread(), 0)
#define pthread_setname_np(thread, name)  UNUSED(name)
#define pthread_create(thread, a, run, b) (*(thread) = 0, UNUSED(a), world.thread_run = (run), world.thread_of = (b), 0)

static struct {
    void *(*thread_run)(void *argument);
    void *thread_of;
    bool thread_ended;
    struct poller poller;
    uint64_t now_us, wake_ups;

    struct actor_thread *thread;
    struct actor *actor;
    uint64_t messages, handled, expired, destroyed;
    bool stops_early; /* at the deadline; otherwise after that and all messages */
    bool sent[TASKS_MAX];
} world;

#include "actor/actor.c"
#include "actor/actor_thread.c"
#include "actor/inbox.c"

/* ---- what the tasks sleep on --------------------------------------------------------------------- */

static void wake_all(void)
{
    for (size_t t = 1; t < TASKS_MAX; t++) {
        wake_task(t);
    }
}

static void wait_for_thread(void)
{
    while (!world.thread_ended) {
        fall_asleep();
    }
}

uint64_t stopwatch_us(void)
{
    return world.now_us;
}

struct poller *poller_create(void)
{
    world.poller = (struct poller){.armed_us = UINT64_MAX};
    return &world.poller;
}

void poller_destroy(struct poller *p)
{
    UNUSED(p);
}

void poller_wake(struct poller *p)
{
    UNUSED(p);
    pause_here();
    world.wake_ups++;
    wake_task(0);
}

void poller_set_timer(struct poller *p, uint64_t at_us)
{
    p->armed_us = at_us;
}

/* Returns the number of reported descriptors. */
static int wait_for_wake_up(int timeout_ms)
{
    ASSERT(timeout_ms == -1);
    while (world.wake_ups == 0 && world.poller.armed_us > world.now_us) {
        fall_asleep();
    }
    world.wake_ups = 0;
    if (world.poller.armed_us <= world.now_us) {
        world.poller.armed_us = UINT64_MAX;
    }
    return 0;
}

/* The actors here watch no descriptors. */
void poller_watch(struct poller *p, struct actor *actor, int fd, uint32_t events, void *tag)
{
    UNUSED(p);
    UNUSED(actor);
    UNUSED(fd);
    UNUSED(events);
    UNUSED(tag);
}

void poller_rewatch(struct poller *p, const struct actor *actor, int fd, uint32_t events, void *tag)
{
    UNUSED(p);
    UNUSED(actor);
    UNUSED(fd);
    UNUSED(events);
    UNUSED(tag);
}

void poller_unwatch(struct poller *p, const struct actor *actor, int fd)
{
    UNUSED(p);
    UNUSED(actor);
    UNUSED(fd);
}

void poller_forget(struct poller *p, const struct actor *actor)
{
    UNUSED(p);
    UNUSED(actor);
}

/* ---- the actor ----------------------------------------------------------------------------------- */

#define DEADLINE_US 10

static void started(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
    actor_set_deadline(world.actor, DEADLINE_US);
}

static void stop_at_the_end(void)
{
    if (world.expired == 1 && (world.stops_early || world.handled == world.messages)) {
        actor_stopped(world.actor);
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
    msg_free_base(&m);
    world.handled++;
    stop_at_the_end();
}

static void expired(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
    world.expired++;
    stop_at_the_end();
}

static void stop(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
}

static void destroy(void *self)
{
    UNUSED(self);
    world.destroyed++;
}

static const struct actor_ops ops = {
    .started = started, .handle = handle, .expired = expired, .stop = stop, .destroy = destroy};

/* ---- the tasks: the thread, the owner of everything, and senders ----------------------------------------------------------------------------------- */

#define FIRST_SENDER 2

static void begin(void)
{
    world.now_us = 1;
    world.wake_ups = 0;
    world.handled = 0;
    world.expired = 0;
    world.destroyed = 0;
    world.thread_ended = false;
    memset(world.sent, 0, sizeof(world.sent));
    world.thread = actor_thread_create("test");
    world.actor = actor_create_on(world.thread, &ops, NULL, "test");
    actor_start(world.actor);
}

static void send_one(size_t task)
{
    struct msg *m = msg_new(sizeof(*m), 1, NULL);
    actor_send_base(world.actor, &m);
    world.sent[task] = true;
    wake_all();
}

/* Frees everything. All calls that send to the actor must have returned before. */
static void free_all(void)
{
    actor_join(world.actor);
    for (size_t t = FIRST_SENDER; t < orders.scenario->tasks; t++) {
        while (!world.sent[t]) {
            fall_asleep();
        }
    }
    actor_destroy(world.actor);
    pause_here();
    actor_thread_destroy(world.thread);
}

static void run(size_t task)
{
    if (task == 0) {
        (void)world.thread_run(world.thread_of);
        world.thread_ended = true;
        wake_all();
    } else if (task == 1) {
        world.now_us = DEADLINE_US;
        wake_task(0);
        free_all();
    } else {
        send_one(task);
    }
}

static bool is_right(void)
{
    return world.expired == 1 && world.destroyed == 1 && (world.stops_early || world.handled == world.messages);
}

static void search_with(size_t senders, bool stops_early, size_t preemptions_max)
{
    world.messages = senders;
    world.stops_early = stops_early;
    orders.thread_local_pointer = &current_actor;
    search(&(struct scenario){.tasks = FIRST_SENDER + senders, .begin = begin, .run = run, .is_right = is_right},
           preemptions_max);
}

/* The deadline wakes the actor while a sender does, too. All messages arrive. */
static void one_sender_and_a_deadline(void)
{
    search_with(1, false, 2);
}

static void two_senders_and_a_deadline(void)
{
    search_with(2, false, 1);
}

/* The actor stops at its deadline, while its wake-up may still be on the way, and is then destroyed. */
static void a_wake_up_for_a_stopped_actor(void)
{
    search_with(1, true, 2);
}

static void two_senders_to_a_stopped_actor(void)
{
    search_with(2, true, 1);
}

SUITE("actor thread, orders of steps", TEST(one_sender_and_a_deadline), TEST(two_senders_and_a_deadline),
      TEST(a_wake_up_for_a_stopped_actor), TEST(two_senders_to_a_stopped_actor))
