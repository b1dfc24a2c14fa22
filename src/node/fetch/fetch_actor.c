/* SPDX-License-Identifier: Apache-2.0 */
/* fetch_actor.c: see fetch_actor.h. */
#include "fetch_actor.h"

#include "read_pace.h"

#include <string.h>

#define PASSED_OVER_MAX 7 /* then a queue gets a turn, so that more urgent jobs cannot starve it */
/* The pace is given up if a get has waited as long as it would have for a stalled disk. */
#define PACED_WAIT_US_MAX 100000
/* The actor sleeps at least this long for the pace, and then starts several reads. */
#define PACED_SLEEP_US_MIN 1000

/* One extent of a job. A job belongs to `in_flight` once its last extent is there. */
struct job_step {
    struct fetch_job *job;
    size_t at;
    uint64_t arrived_us;
    bool is_duplicate; /* in flight: an earlier step is reading the extent */
};

struct step_queue {
    struct job_step *items;
    size_t first, count, capacity;
};

struct fetch_actor {
    struct extent_loader *loader;
    struct step_queue waiting[FETCH_URGENCIES]; /* each job's next extent */
    uint32_t passed_over[FETCH_URGENCIES];      /* turns in a row that went to another queue */
    struct step_queue in_flight;                /* in the loader's order */
    struct read_pace pace;
    bool has_waited; /* for the disk, in the last round, which began at round_began_us */
    uint64_t round_began_us;
};

struct fetch_job *fetch_job_create(enum fetch_urgency urgency, const char *path, struct extents extents)
{
    ASSERT(extents.count > 0);
    struct fetch_job *job = MSG_NEW(struct fetch_job, FETCH_PAGES, release_fetch_job);
    job->urgency = urgency;
    job->deadline_us = UINT64_MAX;
    job->path = mem_strdup(path);
    job->extents = extents;
    return job;
}

static void push(struct step_queue *q, struct job_step step)
{
    QUEUE_RESERVE(q->items, q->first, q->count, q->capacity);
    q->items[q->first + q->count++] = step;
}

static struct job_step pop(struct step_queue *q)
{
    ASSERT(q->count > 0);
    q->count--;
    return q->items[q->first++];
}

static bool is_last(struct job_step step)
{
    return step.at + 1 == step.job->extents.count;
}

static void respond(struct fetch_job *job)
{
    job->base.kind = APPLY_FETCHED;
    ACTOR_SEND(job->base.from, job);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct fetch_actor *a = self;
    switch ((enum fetch_kind)m->kind) {
    case FETCH_PAGES: {
        struct fetch_job *job = (struct fetch_job *)m;
        push(&a->waiting[job->urgency], (struct job_step){.job = job, .arrived_us = now_us});
        return;
    }
    }
    msg_free_base(&m);
}

/* NULL: no job waits. */
static struct step_queue *next_queue(struct fetch_actor *a)
{
    size_t chosen = FETCH_URGENCIES;
    for (size_t i = 0; i < FETCH_URGENCIES; i++) {
        a->passed_over[i] = a->waiting[i].count > 0 ? a->passed_over[i] + 1 : 0;
        if (a->waiting[i].count > 0 && (chosen == FETCH_URGENCIES || a->passed_over[i] > PASSED_OVER_MAX)) {
            chosen = i;
        }
    }
    if (chosen == FETCH_URGENCIES) {
        return NULL;
    }
    a->passed_over[chosen] = 0;
    return &a->waiting[chosen];
}

/* When the oldest get has waited too long for the pace. UINT64_MAX: none waits. */
static uint64_t overdue_us(const struct fetch_actor *a)
{
    const struct step_queue *gets = &a->waiting[FETCH_FOR_SHORT_READ];
    return gets->count > 0 ? gets->items[gets->first].arrived_us + PACED_WAIT_US_MAX : UINT64_MAX;
}

/* Whether jobs are waiting, and the pace holds all of them back. It never holds back entries. */
static bool is_held_back(const struct fetch_actor *a, uint64_t now_us)
{
    if (read_pace_due_us(&a->pace, now_us) == now_us || a->waiting[FETCH_FOR_ENTRIES].count > 0) {
        return false;
    }
    return a->waiting[FETCH_FOR_SHORT_READ].count > 0 || a->waiting[FETCH_FOR_LONG_READ].count > 0;
}

/* Tells the pace what the last round has shown. */
static void update_pace(struct fetch_actor *a, uint64_t now_us)
{
    if (a->has_waited && read_pace_waited(&a->pace, a->round_began_us, now_us)) {
        log_event(LOG_DEBUG, "pacing cold reads below the disk's limit", "gap_ns=%" PRIu64, a->pace.gap_ns);
    }
    if (is_held_back(a, now_us) && overdue_us(a) <= now_us) {
        read_pace_end(&a->pace);
    }
}

static void start_reads(struct fetch_actor *a, uint64_t now_us)
{
    struct step_queue *q = NULL;
    while (!extent_loader_is_full(a->loader) && !is_held_back(a, now_us) && (q = next_queue(a)) != NULL) {
        struct job_step step = q->items[q->first];
        if (step.at == 0 && step.job->deadline_us < now_us) {
            respond(pop(q).job);
            continue;
        }
        step.is_duplicate = !extent_loader_start(a->loader, step.job->path, step.job->extents.items[step.at]);
        if (!step.is_duplicate) {
            read_pace_started(&a->pace, now_us);
        }
        push(&a->in_flight, step);
        if (is_last(step)) {
            (void)pop(q);
        } else {
            q->items[q->first].at++;
        }
    }
}

/* Waits for one read in each round, so that new jobs join those in flight. */
static void flush(void *self, uint64_t now_us)
{
    struct fetch_actor *a = self;
    update_pace(a, now_us);
    start_reads(a, now_us);
    a->has_waited = a->in_flight.count > 0;
    a->round_began_us = now_us;
    if (a->in_flight.count == 0) {
        if (is_held_back(a, now_us)) {
            uint64_t wake_us = MIN(read_pace_due_us(&a->pace, now_us), overdue_us(a));
            actor_set_deadline(actor_self(), MAX(wake_us, now_us + PACED_SLEEP_US_MIN));
        }
        return;
    }
    struct step_queue *q = &a->in_flight;
    ASSERT(!q->items[q->first].is_duplicate);
    if (extent_loader_wait(a->loader) != OK) {
        q->items[q->first].job->has_failed = true;
    }
    do {
        const struct job_step step = pop(q);
        if (is_last(step)) {
            respond(step.job);
        }
    } while (q->count > 0 && q->items[q->first].is_duplicate);
    actor_set_deadline(actor_self(), now_us);
}

/* The runner calls flush next. */
static void expired(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
}

static void free_queue(struct step_queue *q, bool is_in_flight)
{
    while (q->count > 0) {
        struct job_step step = pop(q);
        if (!is_in_flight || is_last(step)) {
            MSG_FREE(step.job);
        }
    }
    mem_free(q->items);
}

static void destroy(void *self)
{
    struct fetch_actor *a = self;
    free_queue(&a->in_flight, true);
    for (size_t i = 0; i < FETCH_URGENCIES; i++) {
        free_queue(&a->waiting[i], false);
    }
    extent_loader_destroy(a->loader);
    mem_free(a);
}

struct actor *fetch_actor_create(void)
{
    static const struct actor_ops ops = {
        .handle = handle, .flush = flush, .expired = expired, .stop = actor_stop_at_once, .destroy = destroy};
    struct fetch_actor *a = mem_zalloc(sizeof(*a));
    a->loader = extent_loader_create();
    return actor_create(&ops, a, "fetch");
}
