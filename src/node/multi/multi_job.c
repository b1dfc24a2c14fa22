/* SPDX-License-Identifier: Apache-2.0 */
/* multi_job.c: see multi_job.h. */
#include "multi_job.h"

#include "route.h"

#include <stddef.h>

#define JOB_AGAIN_US UINT64_C(10000) /* the group has no leader, or does not run yet */

uint64_t multi_timeout_us(const struct multi_actor *a)
{
    return a->now_us + (uint64_t)a->config.request_timeout_ms * 1000;
}

bool multi_leads(const struct multi_actor *a)
{
    return a->state != NULL && a->state->leader_id != 0 && a->state->leader_id == a->state->member_id;
}

uint32_t multi_group_after(const struct multi_actor *a, uint32_t group)
{
    uint32_t next = GROUP_DEFAULT;
    for (size_t i = 0; i < a->groups->map.count; i++) {
        uint32_t found = a->groups->map.items[i].group;
        next = found > group && (next == GROUP_DEFAULT || found < next) ? found : next;
    }
    return next;
}

struct bytes multi_command(const struct command *command, uint64_t checked_index)
{
    struct buffer inner = {0};
    command_encode(command, buffer_extend(&inner, command_size(command)));
    struct bytes out = command_at(view_of(inner.data, inner.size), checked_index);
    buffer_free(&inner);
    return out;
}

struct command multi_command_of(const struct raft_propose *request)
{
    struct command command;
    enum err error = command_decode(bytes_view(&request->command), &command);
    if (error == OK && command.op == COMMAND_AT) {
        error = command_decode(command.inner, &command);
    }
    ASSERT(error == OK); /* this node has encoded it */
    return command;
}

/* ---- questions --------------------------------------------------------------------------------------- */

static void forget_step(struct multi_actor *a, struct multi_job *job)
{
    if (job->step != 0) {
        multi_forget(a, job->step);
        job->step = 0;
    }
}

static void forget_question(struct multi_actor *a, struct multi_job *job)
{
    forget_step(a, job);
    deadlines_clear(&a->deadlines, &job->deadline);
    bytes_free(&job->command);
    mem_free(job->query);
    job->query = NULL;
    job->waits = false;
}

static void go_on(struct multi_actor *a, struct multi_job *job, enum err error)
{
    forget_question(a, job);
    job->then(a, job, error);
}

static void send_question(struct multi_actor *a, struct multi_job *job)
{
    const struct group_actors self = {.group = ROUTE_MULTI, .raft = a->actor, .apply = a->actor};
    const struct group_actors *to = job->group == ROUTE_MULTI ? &self : multi_group(a, job->group);
    deadlines_set(&a->deadlines, &job->deadline, to == NULL ? a->now_us + JOB_AGAIN_US : job->until_us);
    if (to == NULL || job->until_us <= a->now_us) {
        return;
    }
    if (job->query != NULL) {
        job->step = multi_ask(a, &job->asker, to, !job->query->serializable, job->query, NULL, job->until_us);
        return;
    }
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->group = job->group;
    m->request_id = job->step = multi_step(a, &job->asker);
    m->deadline_us = job->until_us;
    m->command = bytes_copy(bytes_view(&job->command));
    ACTOR_SEND(to->raft, m);
}

static void take_reply(struct multi_actor *a, struct multi_asker *asker, uint64_t step, struct client_reply *reply)
{
    struct multi_job *job = (void *)asker;
    enum err error = reply->result != NULL ? reply->result->error : reply->error;
    bool replica_left = reply->error == ERR_MOVED && job->group != ROUTE_MULTI;
    bool unheard = error == ERR_LEADER_CHANGED || error == ERR_NO_LEADER || error == ERR_NOT_LEADER || replica_left;
    UNUSED(step);
    job->step = 0;
    if (error == ERR_PREPARED) { /* the change that held the group is over */
        send_question(a, job);
    } else if (unheard && (job->query != NULL || job->command.size > 0)) {
        deadlines_set(&a->deadlines, &job->deadline, a->now_us + JOB_AGAIN_US);
    } else {
        job->checked_index = reply->result != NULL ? 0 : job->checked_index;
        job->result = reply->result;
        reply->result = NULL;
        go_on(a, job, error);
    }
    MSG_FREE(reply);
}

static void take_is_long(struct multi_actor *a, struct multi_asker *asker)
{
    struct multi_job *job = (void *)asker;
    deadlines_clear(&a->deadlines, &job->deadline);
}

void multi_job_expired(void *self, struct deadline *d)
{
    struct multi_actor *a = self;
    struct multi_job *job = CONTAINER_OF(d, struct multi_job, deadline);
    if (job->waits) {
        go_on(a, job, OK);
    } else if (job->until_us <= a->now_us) {
        go_on(a, job, ERR_TIMEOUT);
    } else if (a->groups != NULL && partition_map_has_ended(&a->groups->map, job->group)) {
        go_on(a, job, ERR_MOVED);
    } else {
        send_question(a, job);
    }
}

static void prepare(struct multi_job *job, uint32_t group, uint64_t until_us, multi_job_fn *then)
{
    ASSERT(job->step == 0);
    result_free(&job->result);
    job->group = group;
    job->until_us = until_us;
    job->then = then;
}

void multi_job_propose(struct multi_actor *a, struct multi_job *job, uint32_t group, const struct command *command,
                       uint64_t until_us, multi_job_fn *then)
{
    job->command = multi_command(command, job->checked_index);
    prepare(job, group, until_us, then);
    send_question(a, job);
}

void multi_job_propose_map(struct multi_actor *a, struct multi_job *job, struct partition_map *next, multi_job_fn *then)
{
    struct buffer map = {0};
    partition_map_encode(next, &map);
    const struct command command = {
        .op = COMMAND_MAP, .version = (int64_t)next->version - 1, .map = view_of(map.data, map.size)};
    multi_job_propose(a, job, GROUP_DEFAULT, &command, multi_timeout_us(a), then);
    buffer_free(&map);
    partition_map_free(next);
}

void multi_job_read(struct multi_actor *a, struct multi_job *job, uint32_t group, const struct query *query,
                    uint64_t until_us, multi_job_fn *then)
{
    job->query = query_create(query);
    prepare(job, group, until_us, then);
    send_question(a, job);
}

uint64_t multi_job_expect(struct multi_actor *a, struct multi_job *job, uint64_t until_us, multi_job_fn *then)
{
    prepare(job, ROUTE_MULTI, until_us, then);
    deadlines_set(&a->deadlines, &job->deadline, until_us);
    job->step = multi_step(a, &job->asker);
    return job->step;
}

void multi_job_wait(struct multi_actor *a, struct multi_job *job, uint64_t wait_us, multi_job_fn *then)
{
    prepare(job, ROUTE_MULTI, a->now_us + wait_us, then);
    job->waits = true;
    deadlines_set(&a->deadlines, &job->deadline, job->until_us);
}

void multi_jobs_wake(struct multi_actor *a)
{
    for (struct multi_job *job = a->jobs; job != NULL; job = job->next) {
        if (job->waits) {
            deadlines_set(&a->deadlines, &job->deadline, a->now_us);
        }
    }
}

void multi_jobs_lost(struct multi_actor *a, const struct client_barrier *through, enum err error)
{
    for (struct multi_job *job = a->jobs; job != NULL; job = job->next) {
        if (job->command.size > 0 && job->group == through->group && job->step != 0 &&
            job->step <= through->request_id) {
            forget_step(a, job);
            job->until_us = error == ERR_TIMEOUT ? a->now_us : job->until_us;
            deadlines_set(&a->deadlines, &job->deadline, a->now_us);
        }
    }
}

/* ---- life -------------------------------------------------------------------------------------------- */

enum err multi_job_refusal(const struct multi_actor *a)
{
    if (a->groups == NULL || a->groups->map.count == 0) {
        return ERR_MOVED;
    }
    return a->job_count >= MULTI_JOBS_MAX ? ERR_OVERLOAD : OK;
}

void *multi_job_create(struct multi_actor *a, size_t size, void *request)
{
    struct multi_job *job = mem_zalloc(size);
    job->asker = (struct multi_asker){.reply = take_reply, .is_long = take_is_long};
    job->deadline.expired = multi_job_expired;
    job->request = request;
    if (request != NULL && job->request->kind == RAFT_PROPOSE) {
        job->checked_index = command_checked_index(bytes_view(&((const struct raft_propose *)request)->command));
    }
    job->next = a->jobs;
    if (a->jobs != NULL) {
        a->jobs->previous = job;
    }
    a->jobs = job;
    a->job_count++;
    return job;
}

void multi_job_end(struct multi_actor *a, struct multi_job *job)
{
    forget_question(a, job);
    *(job->previous != NULL ? &job->previous->next : &a->jobs) = job->next;
    if (job->next != NULL) {
        job->next->previous = job->previous;
    }
    a->job_count--;
    msg_free_base(&job->request);
    result_free(&job->result);
    result_free(&job->kept);
    read_cursor_free(&job->rest);
    mem_free(job);
}

void multi_job_answer(struct multi_actor *a, struct multi_job *job, uint64_t request_id, enum err error)
{
    if (job->result != NULL) {
        job->result->error = error;
        multi_answer(a, request_id, &job->result, 0);
    } else {
        multi_refuse(a, request_id, error);
    }
    multi_job_end(a, job);
}

void multi_jobs_free(struct multi_actor *a)
{
    struct multi_job *next = NULL;
    for (struct multi_job *job = a->jobs; job != NULL; job = next) {
        next = job->next;
        multi_job_end(a, job);
    }
    id_map_free(&a->expiries);
    id_map_free(&a->backups);
    auto_compact_free(&a->auto_compact);
}
