/* SPDX-License-Identifier: Apache-2.0 */
/*
 * No order of steps of the real inbox.c loses a message, doubles one, or leaves the consumer asleep (trap 56).
 */
#include "orders.h"

#include "actor/inbox.h"

#include "actor/inbox.c"
#include "long_run.h"

#define MESSAGES_MAX 8

struct numbered {
    struct msg base;
    size_t producer, sequence;
};

static struct {
    size_t producers, messages_each; /* set by each test */
    struct inbox inbox;
    struct numbered messages[TASKS_MAX][MESSAGES_MAX];
    size_t next[TASKS_MAX], taken;
    uint64_t wake_ups; /* the eventfd */
    bool wrong_order;
} world;

static void begin(void)
{
    world.taken = 0;
    world.wake_ups = 0;
    world.wrong_order = false;
    memset(world.next, 0, sizeof(world.next));
    inbox_init(&world.inbox);
    for (size_t t = 0; t < TASKS_MAX; t++) {
        for (size_t i = 0; i < world.messages_each; i++) {
            world.messages[t][i] = (struct numbered){.producer = t, .sequence = i};
        }
    }
}

static void consume(void)
{
    while (world.taken < world.producers * world.messages_each) {
        struct msg *m = inbox_take(&world.inbox);
        if (m == NULL) {
            m = inbox_park(&world.inbox);
            if (m == NULL) {
                while (world.wake_ups == 0) {
                    fall_asleep();
                }
                world.wake_ups = 0;
            }
            (void)inbox_unpark(&world.inbox);
        }
        if (m == NULL) {
            continue;
        }
        struct numbered *got = (struct numbered *)m;
        if (got->sequence != world.next[got->producer]++) {
            world.wrong_order = true;
        }
        world.taken++;
    }
}

static void produce(size_t producer)
{
    for (size_t i = 0; i < world.messages_each; i++) {
        if (inbox_push(&world.inbox, &world.messages[producer][i].base)) {
            pause_here(); /* a thread may be interrupted between the exchange and the write */
            world.wake_ups++;
            wake_task(0);
        }
    }
}

static void run(size_t task)
{
    if (task == 0) {
        consume();
    } else {
        produce(task);
    }
}

static bool order_is_right(void)
{
    return !world.wrong_order;
}

/* A short run allows one preemption less. */
static void search_with(size_t producers, size_t messages_each, size_t preemptions_max)
{
    world.producers = producers;
    world.messages_each = messages_each;
    search(&(struct scenario){.tasks = producers + 1, .begin = begin, .run = run, .is_right = order_is_right},
           is_long_run() ? preemptions_max : preemptions_max - 1);
}

static void one_producer_five_preemptions(void)
{
    search_with(1, 2, 5);
}

static void two_producers_four_preemptions(void)
{
    search_with(2, 1, 4);
}

static void two_producers_of_two_messages(void)
{
    search_with(2, 2, 3);
}

static void three_producers(void)
{
    search_with(3, 1, 2);
}

SUITE("actor inbox, orders of steps", TEST(one_producer_five_preemptions), TEST(two_producers_four_preemptions),
      TEST(two_producers_of_two_messages), TEST(three_producers))
