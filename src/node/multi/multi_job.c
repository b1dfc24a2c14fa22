/* SPDX-License-Identifier: Apache-2.0 */
/* multi_job.c: see multi_job.h. */
#include "multi_job.h"

#include "transfer.h"

bool multi_leads(const struct multi_actor *a)
{
    return a->state != NULL && a->state->leader_id != 0 && a->state->leader_id == a->state->member_id;
}

uint32_t multi_group_after(const struct multi_actor *a, uint32_t group)
{
    uint32_t next = GROUP_DEFAULT;
    for (size_t i = 0; i < a->routes.map->count; i++) {
        uint32_t found = a->routes.map->items[i].group;
        if (found > group && (next == GROUP_DEFAULT || found < next)) {
            next = found;
        }
    }
    return next;
}

struct bytes multi_command(const struct command *command, uint64_t checked_index)
{
    struct bytes inner = command_bytes(command);
    struct bytes out = command_at(bytes_view(&inner), checked_index);
    bytes_free(&inner);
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

/* ---- requests ---------------------------------------------------------------------------------------- */

static void take_reply(void *self, struct request *request, struct client_reply *reply)
{
    struct multi_job *job = CONTAINER_OF(request, struct multi_job, kept.request);
    enum verdict verdict = request_verdict(request, reply);
    enum err error = verdict == VERDICT_GROUP_ENDED ? ERR_MOVED : request_error(reply);
    bool repeatable = job->kept.query != NULL || job->kept.command.size > 0;
    if (repeatable && verdict == VERDICT_BLOCKED) {
        kept_request_send(&job->kept);
    } else if (repeatable &&
               (verdict == VERDICT_LOST || verdict == VERDICT_NO_LEADER || verdict == VERDICT_REPLICA_LEFT)) {
        kept_request_send_after(&job->kept, KEPT_REQUEST_PAUSE_US);
    } else {
        if (reply->result != NULL) {
            job->checked_index = 0;
        }
        job->down_group = error == ERR_PARTITION_DOWN ? request_down_group(request, reply) : GROUP_DEFAULT;
        job->result = reply->result;
        reply->result = NULL;
        kept_request_clear(&job->kept);
        job->then(self, job, error);
    }
}

static void take_is_long(void *self, struct request *request)
{
    UNUSED(self);
    kept_request_drop_deadline(CONTAINER_OF(request, struct kept_request, request));
}

static void pause_is_over(void *self, struct deadline *d)
{
    struct multi_job *job = CONTAINER_OF(d, struct multi_job, pause);
    job->then(self, job, OK);
}

static void prepare(struct multi_job *job, uint32_t group, uint64_t until_us, multi_job_fn *then)
{
    ASSERT(job->kept.request.id == 0 && !deadline_is_set(&job->pause));
    result_free(&job->result);
    job->kept.request.group = group;
    job->kept.until_us = until_us;
    job->then = then;
}

void multi_job_propose(struct multi_job *job, uint32_t group, const struct command *command, uint64_t until_us,
                       multi_job_fn *then)
{
    job->kept.command = multi_command(command, job->checked_index);
    prepare(job, group, until_us, then);
    kept_request_send(&job->kept);
}

void multi_job_propose_map(struct multi_actor *a, struct multi_job *job, struct partition_map *next, multi_job_fn *then)
{
    struct buffer map = {0};
    partition_map_encode(next, &map);
    const struct command command = {
        .op = COMMAND_MAP, .version = (int64_t)next->version - 1, .map = view_of(map.data, map.size)};
    multi_job_propose(job, GROUP_DEFAULT, &command, multi_timeout_us(a), then);
    buffer_free(&map);
    partition_map_free(next);
}

void multi_job_read(struct multi_job *job, uint32_t group, const struct query *query, uint64_t until_us,
                    multi_job_fn *then)
{
    job->kept.query = query_create(query);
    prepare(job, group, until_us, then);
    kept_request_send(&job->kept);
}

void multi_job_scan(struct multi_actor *a, struct multi_job *job, uint32_t group, multi_job_fn *then)
{
    struct buffer body = {0};
    transfer_step_encode(&(struct transfer_step){.kind = TRANSFER_READ_SCANNED}, &body);
    const struct query q = {.kind = QUERY_TRANSFER, .serializable = true, .body = view_of(body.data, body.size)};
    multi_job_read(job, group, &q, multi_timeout_us(a), then);
    buffer_free(&body);
}

uint64_t multi_job_expect(struct multi_job *job, uint64_t until_us, multi_job_fn *then)
{
    prepare(job, ROUTE_MULTI, until_us, then);
    return kept_request_expect(&job->kept);
}

void multi_job_wait(struct multi_actor *a, struct multi_job *job, uint64_t wait_us, multi_job_fn *then)
{
    prepare(job, ROUTE_MULTI, 0, then);
    deadlines_set(&a->deadlines, &job->pause, a->now_us + wait_us);
}

void multi_jobs_wake(struct multi_actor *a)
{
    struct multi_job *job = NULL;
    LIST_FOREACH (job, &a->jobs, of_all) {
        if (deadline_is_set(&job->pause)) {
            deadlines_set(&a->deadlines, &job->pause, a->now_us);
        }
    }
}

/* ---- creating and freeing ---------------------------------------------------------------------------- */

enum err multi_job_refusal(const struct multi_actor *a)
{
    if (!routes_have_map(&a->routes)) {
        return ERR_MOVED;
    }
    return a->job_count >= MULTI_JOBS_MAX ? ERR_OVERLOAD : OK;
}

void *multi_job_create(struct multi_actor *a, size_t size, void *request)
{
    static const struct request_ops ops = {.reply = take_reply, .is_long = take_is_long};
    struct multi_job *job = mem_zalloc(size);
    kept_request_init(&job->kept, &a->requester, &ops);
    job->pause.expired = pause_is_over;
    job->request = request;
    if (request != NULL && job->request->kind == RAFT_PROPOSE) {
        job->checked_index = command_checked_index(bytes_view(&((const struct raft_propose *)request)->command));
    }
    LIST_INSERT_HEAD(&a->jobs, job, of_all);
    a->job_count++;
    return job;
}

void multi_job_end(struct multi_actor *a, struct multi_job *job)
{
    kept_request_clear(&job->kept);
    deadlines_clear(&a->deadlines, &job->pause);
    LIST_REMOVE(job, of_all);
    a->job_count--;
    msg_free_base(&job->request);
    result_free(&job->result);
    result_free(&job->held);
    if (job->release != NULL) {
        job->release(job);
    }
    mem_free(job);
}

void multi_job_answer(struct multi_actor *a, struct multi_job *job, uint64_t request_id, enum err error)
{
    if (error == ERR_PARTITION_DOWN) {
        answer_down(a->links, request_id, job->down_group);
    } else if (job->result != NULL) {
        job->result->error = error;
        answer_result(a->links, request_id, &job->result, 0);
    } else {
        answer_error(a->links, request_id, error);
    }
    multi_job_end(a, job);
}

void multi_jobs_free(struct multi_actor *a)
{
    struct multi_job *next = NULL;
    for (struct multi_job *job = LIST_FIRST(&a->jobs); job != NULL; job = next) {
        next = LIST_NEXT(job, of_all);
        multi_job_end(a, job);
    }
    id_map_free(&a->expiries);
    auto_compact_free(&a->auto_compact);
}
