/* SPDX-License-Identifier: Apache-2.0 */
/*
 * processes.c: services and their jobs as coroutines, in virtual time. It replaces the processes of job.c, and the C library's clock, sleep and random
 * numbers. A job shares the memory of its parent, which does not change a job's order while that runs.
 */
#include "world.h"

#include "cli/backup/job.h"
#include "cli/backup/service.h"
#include "cli/connection/grpc_channel.h"

#include <poll.h>
#include <sys/random.h>
#include <time.h>
#include <ucontext.h>

#define PROCESSES_MAX  64
#define STACK_BYTES    ((size_t)512 << 10)
#define STEADY_ZERO_MS INT64_C(1600000000000) /* the steady clocks began then */

struct process {
    bool used, ended;
    struct machine *machine;
    struct process *parent;  /* NULL: a service */
    struct process *awaited; /* its end wakes this process */
    int64_t wake_ms;
    ucontext_t context;
    void *stack, *image;

    /* Of a job. */
    const struct config_backup *archive;
    job_fn *work;
    void *argument;
    enum err error;
    struct problem problem;
};

static struct process processes[PROCESSES_MAX];
static size_t process_count; /* the others were never used */
static struct process *running;
static ucontext_t scheduler;
static void *operator_image;

struct machine *process_machine(void)
{
    return running != NULL ? running->machine : NULL;
}

void **process_image(void)
{
    return running != NULL ? &running->image : &operator_image;
}

void process_sleep(int64_t ms)
{
    if (running != NULL && ms > 0) {
        running->wake_ms = world.now_ms + ms;
        (void)swapcontext(&running->context, &scheduler);
    }
}

static void process_main(void)
{
    struct process *p = running;
    if (p->parent != NULL) {
        p->error = job_do(p->archive, p->work, p->argument, &p->problem);
        p->parent->wake_ms = p->parent->awaited == p ? world.now_ms : p->parent->wake_ms;
        p->ended = true;
        return;
    }
    static const struct cli_arguments arguments = {.endpoints = {"node"}, .endpoint_count = 1};
    service_run(&arguments, &p->machine->config, &p->machine->stopping);
    service_kill(p->machine);
}

static struct process *process_start(struct machine *m, struct process *parent)
{
    struct process *p = processes;
    while (p->used) {
        p++;
        ASSERT(p < processes + PROCESSES_MAX);
    }
    process_count = MAX(process_count, (size_t)(p - processes) + 1);
    void *stack = p->stack != NULL ? p->stack : mem_alloc(STACK_BYTES);
    *p = (struct process){.used = true, .machine = m, .parent = parent, .wake_ms = world.now_ms, .stack = stack};
    (void)getcontext(&p->context);
    p->context.uc_stack = (stack_t){.ss_sp = stack, .ss_size = STACK_BYTES};
    p->context.uc_link = &scheduler;
    makecontext(&p->context, process_main, 0);
    return p;
}

static struct process *next_to_wake(void)
{
    struct process *next = NULL;
    for (struct process *p = processes; p < processes + process_count; p++) {
        if (p->used && !p->ended && (next == NULL || p->wake_ms < next->wake_ms)) {
            next = p;
        }
    }
    return next;
}

static void advance(int64_t until_ms)
{
    int64_t passed_ms = MAX(until_ms - world.now_ms, INT64_C(0));
    world.now_ms += passed_ms;
    for (size_t i = 0; i < world.cluster_count; i++) {
        model_tick(world.clusters[i], passed_ms);
    }
}

void processes_run(int64_t ms)
{
    int64_t until_ms = world.now_ms + ms;
    for (struct process *p = next_to_wake(); p != NULL && p->wake_ms <= until_ms; p = next_to_wake()) {
        advance(p->wake_ms);
        running = p;
        (void)swapcontext(&scheduler, &p->context);
        running = NULL;
    }
    advance(until_ms);
}

void processes_leap(int64_t ms)
{
    world.now_ms += ms;
    world.leapt_ms = world.now_ms;
    for (size_t i = 0; i < world.cluster_count; i++) {
        model_leap(world.clusters[i], ms);
    }
}

size_t processes_job_count(void)
{
    size_t count = 0;
    for (const struct process *p = processes; p < processes + process_count; p++) {
        count += p->used && p->parent != NULL;
    }
    return count;
}

void service_start(struct machine *m)
{
    if (m->service == NULL) {
        m->stopping = 0;
        m->service = process_start(m, NULL);
    }
}

/* The memory of a killed process is lost. Each seed runs in a process of its own. */
void service_kill(struct machine *m)
{
    for (struct process *p = processes; p < processes + process_count; p++) {
        p->used = p->used && p->machine != m;
    }
    m->service = NULL;
}

/* ---- job.h ----------------------------------------------------------------------------------------- */

enum err job_start(struct job *j, const struct config_backup *archive, job_fn *work, void *context,
                   struct problem *problem)
{
    UNUSED(problem);
    ASSERT(j->pid == 0);
    struct process *p = process_start(running->machine, running);
    p->archive = archive;
    p->work = work;
    p->argument = context;
    j->pid = (pid_t)(p - processes) + 1;
    return OK;
}

bool job_ended(struct job *j, uint32_t wait_ms, enum err *error, struct problem *problem)
{
    if (j->pid == 0) {
        return false;
    }
    struct process *p = &processes[j->pid - 1];
    if (!p->ended) {
        running->awaited = p;
        process_sleep(wait_ms);
        running->awaited = NULL;
    }
    if (!p->ended) {
        return false;
    }
    *error = p->error;
    *problem = p->problem;
    job_cancel(j);
    return true;
}

void job_cancel(struct job *j)
{
    if (j->pid != 0) {
        processes[j->pid - 1].used = false;
        j->pid = 0;
    }
}

/* ---- clocks, sleep and random numbers -------------------------------------------------------------- */

uint64_t grpc_channel_clock_ms(void)
{
    return (uint64_t)(world.now_ms - STEADY_ZERO_MS);
}

int clock_gettime(clockid_t clock, struct timespec *out)
{
    int64_t ms = world.now_ms - STEADY_ZERO_MS;
    if (clock == CLOCK_REALTIME) {
        ms = world.now_ms + (running != NULL ? running->machine->clock_error_ms : 0);
    }
    *out = (struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
    return 0;
}

int poll(struct pollfd *descriptors, nfds_t count, int timeout_ms)
{
    UNUSED(descriptors);
    ASSERT(count == 0);
    process_sleep(timeout_ms);
    return 0;
}

ssize_t getrandom(void *out, size_t size, unsigned flags)
{
    UNUSED(flags);
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)out)[i] = (uint8_t)pick(0, UINT8_MAX);
    }
    return (ssize_t)size;
}
