/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_load.c: loads a partition from a backup (transfer.h). holdfastctl sends the steps EXPECT and IMPORT, which this
 * file passes to the partition's group. When the group has all rows, a job on the same node concludes the load:
 *
 *  1. ADOPT makes the group serve its keys, and compacts it to a fresh revision, so that its watchers list again. The
 *     group now has a record for each lease of these keys (kv/group/group_lease.h).
 *  2. The group joins each of these leases. One that has ended meanwhile is granted again for a moment, so that its
 *     expiry deletes the keys. Joining before ADOPT would be wrong, because a lease could end between the two.
 *  3. END lets the group compact again.
 *  4. The map stops awaiting the backup, which admits clients.
 *
 * Every step may be repeated. After a failure the job ends, and the next request of holdfastctl starts another one.
 */
#include "multi_job.h"
#include "transfer.h"

#include <inttypes.h>

#define ENDED_LEASE_TTL_S 1

struct load_end {
    struct multi_job job; /* `held` lists the group's leases */
    uint32_t group;
    size_t joined; /* how many of these leases list the group */
};

static void stop(struct multi_actor *a, struct load_end *e)
{
    (void)id_map_take(&a->loads, e->group);
    multi_job_end(a, &e->job);
}

/* NULL: the load is over, or a recovery has replaced the group. */
static const struct partition *awaiting(const struct multi_actor *a, uint32_t group)
{
    const struct partition *p = partition_map_of_group(a->routes.map, group);
    return p != NULL && p->awaited_revision != 0 ? p : NULL;
}

static void propose(struct multi_actor *a, struct load_end *e, enum transfer_kind kind, int64_t compact_revision,
                    multi_job_fn *then)
{
    struct buffer encoded = {0};
    const struct transfer_step step = {.kind = kind,
                                       .id = TRANSFER_LOAD_ID,
                                       .map_version = a->routes.map->version,
                                       .compact_revision = compact_revision};
    transfer_step_encode(&step, &encoded);
    const struct command command = {
        .op = COMMAND_TRANSFER, .number = TRANSFER_LOAD_ID, .second = view_of(encoded.data, encoded.size)};
    multi_job_propose(&e->job, e->group, &command, multi_timeout_us(a), then);
    buffer_free(&encoded);
}

/* ---- step 4 ------------------------------------------------------------------------------------------ */

static multi_job_fn change_map;

static void map_changed(struct multi_actor *a, void *job, enum err error)
{
    struct load_end *e = job;
    if (error == ERR_NOT_FOUND) { /* another change came first */
        multi_job_wait(a, &e->job, MULTI_JOB_PAUSE_US, change_map);
        return;
    }
    if (error == OK) {
        log_event(LOG_NOTICE, "partition is loaded from a backup", "group=%" PRIu32, e->group);
    }
    stop(a, e);
}

static void change_map(struct multi_actor *a, void *job, enum err error)
{
    struct load_end *e = job;
    const struct partition *p = awaiting(a, e->group);
    struct partition_map next;
    if (error != OK || p == NULL) {
        stop(a, e);
        return;
    }
    partition_map_copy(a->routes.map, &next);
    struct partition *loaded = &next.items[p - a->routes.map->items];
    loaded->awaited_revision = 0;
    loaded->awaited_bytes = 0;
    next.version++;
    multi_job_propose_map(a, &e->job, &next, map_changed);
}

/* ---- steps 2 and 3 ----------------------------------------------------------------------------------- */

static multi_job_fn joined;

static void join_next(struct multi_actor *a, void *job, enum err error)
{
    struct load_end *e = job;
    struct buffer group = {0};
    if (error != OK && error != ERR_LEASE_EXISTS) {
        stop(a, e);
        return;
    }
    if (e->joined == e->job.held->lease_count) {
        propose(a, e, TRANSFER_END, 0, change_map);
        return;
    }
    buffer_u32(&group, e->group);
    const struct command join = {.op = COMMAND_LEASE_JOIN,
                                 .lease_id = e->job.held->leases[e->joined].id,
                                 .second = view_of(group.data, group.size)};
    multi_job_propose(&e->job, GROUP_DEFAULT, &join, multi_timeout_us(a), joined);
    buffer_free(&group);
}

static void joined(struct multi_actor *a, void *job, enum err error)
{
    struct load_end *e = job;
    if (error == ERR_LEASE_NOT_FOUND) {
        const struct command grant = {
            .op = COMMAND_LEASE_GRANT, .lease_id = e->job.held->leases[e->joined].id, .ttl_s = ENDED_LEASE_TTL_S};
        multi_job_propose(&e->job, GROUP_DEFAULT, &grant, multi_timeout_us(a), join_next);
        return;
    }
    e->joined++;
    join_next(a, e, error);
}

static void take_leases(struct multi_actor *a, void *job, enum err error)
{
    struct load_end *e = job;
    e->job.held = e->job.result;
    e->job.result = NULL;
    join_next(a, e, error);
}

/* ---- step 1 ------------------------------------------------------------------------------------------ */

static void adopted(struct multi_actor *a, void *job, enum err error)
{
    struct load_end *e = job;
    struct transfer_state state;
    if (error != OK || transfer_state_decode(result_message(e->job.result), &state) != OK) {
        stop(a, e);
    } else if (state.role == TRANSFER_OVER) {
        change_map(a, e, OK);
    } else {
        ASSERT(state.role == TRANSFER_ADOPTED);
        multi_job_read(&e->job, e->group, &(struct query){.kind = QUERY_LEASES}, multi_timeout_us(a), take_leases);
    }
}

/* Passes the group's state to the client, and begins to conclude the load if it is complete. */
static void stepped(struct multi_actor *a, void *job, enum err error)
{
    struct multi_job *j = job;
    struct transfer_state state;
    uint32_t group = j->kept.request.group;
    bool is_complete =
        error == OK && transfer_state_decode(result_message(j->result), &state) == OK && state.role != TRANSFER_EXPECTS;
    if (is_complete && id_map_find(&a->loads, group) == NULL) {
        struct load_end *e = multi_job_create(a, sizeof(*e), NULL);
        e->group = group;
        id_map_add(&a->loads, group, e);
        /* This step had the revision after the result's, and EXPECT an earlier one. So a watch that resumes just after
         * the last change of the lost keys begins below the compacted revision. */
        propose(a, e, TRANSFER_ADOPT, j->result->revision + 1, adopted);
    }
    multi_job_answer(a, j, ((const struct raft_propose *)j->request)->request_id, error);
}

void multi_load_take(struct multi_actor *a, struct raft_propose *request)
{
    const struct command command = multi_command_of(request);
    struct multi_job *job = multi_job_create(a, sizeof(*job), request);
    struct transfer_step step;
    enum err error = transfer_step_decode(command.second, &step);
    ASSERT(error == OK); /* this node has encoded it */
    uint32_t group = a->routes.map->items[partition_map_find(a->routes.map, step.from)].group;
    if (awaiting(a, group) == NULL) {
        multi_job_answer(a, job, request->request_id, ERR_ABORTED);
        return;
    }
    multi_job_propose(job, group, &command, request->deadline_us, stepped);
}
