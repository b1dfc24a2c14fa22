/* SPDX-License-Identifier: Apache-2.0 */
/*
 * orders.h: runs a few threads in every order of their atomic steps, with few preemptions (Musuvathi and Qadeer,
 * PLDI 2007: few preemptions find nearly all bugs that depend on the order).
 *
 * A test includes this file, and then the tested source files. They are compiled with a pause before each atomic
 * operation. The threads are coroutines of one real thread. A depth-first search replays the run for each choice of the
 * next coroutine.
 *
 * This does not show the effect of weaker memory orders. Comments in the sources give the reasons for those, and
 * ThreadSanitizer checks them in tests/stress.
 */
#ifndef HOLDFAST_TESTS_ORDERS_H
#define HOLDFAST_TESTS_ORDERS_H

#include "suite.h"

#include "base.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <ucontext.h>

#if defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define UNDER_TSAN 1
#endif
#endif
#if defined(__SANITIZE_THREAD__)
#define UNDER_TSAN 1
#endif
#ifdef UNDER_TSAN
#include <sanitizer/tsan_interface.h>
#endif

static void pause_here(void);

/* One thread runs everything, so two plain accesses without a pause between them are one atomic step. */
#undef atomic_init
#undef atomic_store_explicit
#undef atomic_load_explicit
#undef atomic_exchange_explicit
#define atomic_init(at, value) (*(at) = (value))
#define atomic_store_explicit(at, value, order) \
    do {                                        \
        pause_here();                           \
        *(at) = (value);                        \
    } while (0)
#define atomic_load_explicit(at, order) (pause_here(), *(at))
#define atomic_exchange_explicit(at, value, order) \
    __extension__({                                \
        pause_here();                              \
        __typeof__(value) before_ = *(at);         \
        *(at) = (value);                           \
        before_;                                   \
    })

#define TASKS_MAX   4
#define STEPS_MAX   1000
#define STACK_BYTES (64 * 1024)

struct scenario {
    size_t tasks;
    void (*begin)(void);      /* before each run */
    void (*run)(size_t task); /* what each task does */
    bool (*is_right)(void);   /* after each run */
};

struct task {
    ucontext_t context;
    void *fiber;
    bool finished;
    bool asleep;
};

struct choice {
    size_t taken, options;
};

static struct {
    const struct scenario *scenario;
    struct task tasks[TASKS_MAX];
    bool running;
    size_t current;
    ucontext_t scheduler;
    void *scheduler_fiber;
    uint8_t *stacks[TASKS_MAX];
    void *thread_local_pointer; /* the address of a pointer that each thread has for itself; may be NULL */
    struct choice path[STEPS_MAX];
    size_t path_length;
} orders;

static void switch_to(ucontext_t *from, ucontext_t *to, void *fiber)
{
#ifdef UNDER_TSAN
    __tsan_switch_to_fiber(fiber, 0);
#else
    UNUSED(fiber);
#endif
    swapcontext(from, to);
}

/* Another task may run here. */
static void pause_here(void)
{
    if (!orders.running) {
        return;
    }
    void *own = NULL;
    if (orders.thread_local_pointer != NULL) {
        memcpy(&own, orders.thread_local_pointer, sizeof(own));
        memset(orders.thread_local_pointer, 0, sizeof(own));
    }
    switch_to(&orders.tasks[orders.current].context, &orders.scheduler, orders.scheduler_fiber);
    if (orders.thread_local_pointer != NULL) {
        memcpy(orders.thread_local_pointer, &own, sizeof(own));
    }
}

/* The running task waits until another one calls wake_task. */
static void fall_asleep(void)
{
    orders.tasks[orders.current].asleep = true;
    pause_here();
}

static void wake_task(size_t task)
{
    orders.tasks[task].asleep = false;
}

static void task_main(void)
{
    size_t own = orders.current;
    orders.scenario->run(own);
    orders.tasks[own].finished = true;
    pause_here();
    abort(); /* the scheduler never resumes a finished task */
}

static bool is_runnable(size_t task)
{
    return !orders.tasks[task].finished && !orders.tasks[task].asleep;
}

static void tasks_begin(void)
{
    orders.scenario->begin();
    for (size_t t = 0; t < orders.scenario->tasks; t++) {
        struct task *task = &orders.tasks[t];
        task->finished = false;
        task->asleep = false;
        getcontext(&task->context);
        task->context.uc_stack.ss_sp = orders.stacks[t];
        task->context.uc_stack.ss_size = STACK_BYTES;
        task->context.uc_link = NULL;
        makecontext(&task->context, task_main, 0);
#ifdef UNDER_TSAN
        task->fiber = __tsan_create_fiber(0);
#endif
    }
    orders.running = true;
}

static void tasks_end(void)
{
    orders.running = false;
#ifdef UNDER_TSAN
    for (size_t t = 0; t < orders.scenario->tasks; t++) {
        __tsan_destroy_fiber(orders.tasks[t].fiber);
    }
#endif
}

static const char *fault_at_end(size_t steps)
{
    if (steps == STEPS_MAX) {
        return "it goes on for ever";
    }
    for (size_t t = 0; t < orders.scenario->tasks; t++) {
        if (!orders.tasks[t].finished) {
            return "a task sleeps for ever: a wake-up was lost";
        }
    }
    return orders.scenario->is_right() ? NULL : "the result is wrong";
}

/* One run along the path, which is extended at its end. Returns NULL, or a description of the fault. */
static const char *run_once(size_t preemptions_max)
{
    tasks_begin();
    size_t preemptions = 0, last = 0;
    size_t step = 0;
    for (; step < STEPS_MAX; step++) {
        /* The tasks that may run next: the last one first; others if it cannot run, or if a preemption is left. */
        size_t options[TASKS_MAX], count = 0;
        bool last_can = is_runnable(last);
        if (last_can) {
            options[count++] = last;
        }
        for (size_t t = 0; t < orders.scenario->tasks; t++) {
            if (t != last && is_runnable(t) && (!last_can || preemptions < preemptions_max)) {
                options[count++] = t;
            }
        }
        if (count == 0) {
            break;
        }
        if (step == orders.path_length) {
            orders.path[orders.path_length++] = (struct choice){.taken = 0, .options = count};
        }
        ASSERT(orders.path[step].options == count); /* a replay goes the same way */
        size_t next = options[orders.path[step].taken];
        preemptions += last_can && next != last;
        last = next;
        orders.current = next;
        switch_to(&orders.scheduler, &orders.tasks[next].context, orders.tasks[next].fiber);
    }
    tasks_end();
    return fault_at_end(step);
}

/* The next path in depth-first order; false when all were tried. */
static bool path_advance(void)
{
    while (orders.path_length > 0) {
        struct choice *last = &orders.path[orders.path_length - 1];
        if (last->taken + 1 < last->options) {
            last->taken++;
            return true;
        }
        orders.path_length--;
    }
    return false;
}

/* Tries all orders with so many preemptions. */
static void search(const struct scenario *scenario, size_t preemptions_max)
{
#ifdef UNDER_TSAN
    preemptions_max = preemptions_max > 1; /* ThreadSanitizer makes coroutines expensive; other builds search more */
    orders.scheduler_fiber = __tsan_get_current_fiber();
#endif
    ASSERT(scenario->tasks <= TASKS_MAX);
    orders.scenario = scenario;
    for (size_t t = 0; t < TASKS_MAX; t++) {
        orders.stacks[t] = mem_alloc(STACK_BYTES);
    }
    orders.path_length = 0;
    uint64_t runs = 0;
    const char *fault = NULL;
    do {
        fault = run_once(preemptions_max);
        runs++;
    } while (fault == NULL && path_advance());
    if (fault != NULL) {
        printf("\n  %s, after these choices:", fault);
        for (size_t i = 0; i < orders.path_length; i++) {
            printf(" %zu", orders.path[i].taken);
        }
        printf("\n");
    }
    printf(" orders=%llu ", (unsigned long long)runs);
    CU_ASSERT_PTR_NULL(fault);
    CU_ASSERT_TRUE(runs > 5); /* the search did run */
    for (size_t t = 0; t < TASKS_MAX; t++) {
        mem_free(orders.stacks[t]);
    }
}

#endif
