/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_write.c: a put or transaction that a group has refused because it has no record of a lease
 * (kv/group/group_lease.h). For each put with a lease, the group of the key joins the lease and makes a record. Then
 * the write is proposed again.
 *
 * A lease that does not exist may be in a branch that does not run. So the write is proposed in any case, and only its
 * refusal becomes "lease not found".
 */
#include "multi_job.h"

struct need {
    int64_t lease;
    uint32_t group;
};

struct multi_write {
    struct multi_job job;
    const struct raft_propose *request; /* the job owns it */
    uint64_t map_version;               /* of the map that gave the groups in `needs` */
    bool missing;                       /* group 0 does not have one of the leases */
    size_t at, count;
    struct need needs[];
};

static void next(struct multi_actor *a, struct multi_write *w);

static void written(struct multi_actor *a, void *job, enum err error)
{
    struct multi_write *w = job;
    if (error == ERR_LEASE_UNKNOWN_HERE && w->map_version != a->routes.map->version) {
        error = ERR_MOVED;
    } else if (error == ERR_LEASE_UNKNOWN_HERE && w->missing) {
        error = ERR_LEASE_NOT_FOUND;
    } else if (error == ERR_LEASE_UNKNOWN_HERE) { /* a lease has ended meanwhile, so begin again */
        w->at = 0;
        next(a, w);
        return;
    }
    multi_job_answer(a, &w->job, w->request->request_id, error);
}

static void counted(struct multi_actor *a, void *job, enum err error)
{
    struct multi_write *w = job;
    if (error != OK && error != ERR_ABORTED) {
        multi_job_answer(a, &w->job, w->request->request_id, error);
        return;
    }
    w->at += error == OK ? 1 : 0;
    next(a, w);
}

static void joined(struct multi_actor *a, void *job, enum err error)
{
    struct multi_write *w = job;
    struct buffer revision = {0};
    if (error != OK) {
        w->missing = error == ERR_LEASE_NOT_FOUND;
        counted(a, w, w->missing ? OK : error);
        return;
    }
    buffer_u64(&revision, (uint64_t)w->job.result->revision);
    const struct command count = {
        .op = COMMAND_LEASE_COUNT, .lease_id = w->needs[w->at].lease, .second = view_of(revision.data, revision.size)};
    multi_job_propose(&w->job, w->needs[w->at].group, &count, w->request->deadline_us, counted);
    buffer_free(&revision);
}

static void next(struct multi_actor *a, struct multi_write *w)
{
    struct buffer group = {0};
    if (w->at == w->count) {
        const struct command write = multi_command_of(w->request);
        multi_job_propose(&w->job, route_of_command(a->routes.map, &write), &write, w->request->deadline_us, written);
        return;
    }
    buffer_u32(&group, w->needs[w->at].group);
    const struct command join = {
        .op = COMMAND_LEASE_JOIN, .lease_id = w->needs[w->at].lease, .second = view_of(group.data, group.size)};
    multi_job_propose(&w->job, GROUP_DEFAULT, &join, w->request->deadline_us, joined);
    buffer_free(&group);
}

static void add_need(const struct multi_actor *a, struct multi_write *w, struct view key, int64_t lease)
{
    const struct need need = {.lease = lease, .group = route_of_range(a->routes.map, key, view_of(NULL, 0))};
    bool needless = lease == 0 || need.group == GROUP_DEFAULT;
    for (size_t i = 0; !needless && i < w->count; i++) {
        needless = w->needs[i].lease == lease && w->needs[i].group == need.group;
    }
    if (!needless) {
        w->needs[w->count++] = need;
    }
}

void multi_write_take(struct multi_actor *a, struct raft_propose *request)
{
    const struct command command = multi_command_of(request);
    struct txn_body *body = NULL;
    size_t compares = 0;
    size_t ops = 0;
    if (command.op == COMMAND_TXN && txn_body_decode(command.body, &body) == OK) {
        txn_body_totals(body, &compares, &ops);
    }
    struct multi_write *w = multi_job_create(a, sizeof(*w) + (ops + 1) * sizeof(w->needs[0]), request);
    w->request = request;
    w->map_version = a->routes.map->version;
    if (command_has_rule(command.op, OP_RULE_KEY)) {
        add_need(a, w, command.key, command.lease);
    }
    for (size_t i = 0; i < ops; i++) {
        if (body->success[i].kind == TXN_PUT) {
            add_need(a, w, body->success[i].key, body->success[i].lease);
        }
    }
    mem_free(body);
    next(a, w);
}
