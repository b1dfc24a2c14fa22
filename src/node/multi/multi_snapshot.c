/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_snapshot.c: a client's snapshot of a cluster with partitions. The file is that of a cluster without partitions.
 *
 *  1. The groups scan their tables for damage, one after the other.
 *  2. A range over all keys begins, in parts. So all groups are read as of one revision (trap P40).
 *  3. The snapshot actor of group 0 copies its table, for members, leases and users, and removes the keys.
 *  4. It gets the parts of the range, one at a time. After the last one it sends the file to the client.
 */
#include "multi_job.h"

#define SNAPSHOT_PART_BYTES (512 << 10)

/* job.held is the part that the snapshot actor gets next. */
struct multi_snapshot {
    struct multi_job job;
    uint64_t number;
    uint32_t group;    /* the group that is being scanned */
    uint64_t until_us; /* the deadline of the part that is being read */
    bool complete;     /* the snapshot actor has got the last part */
};

static void end(struct multi_actor *a, struct multi_snapshot *b)
{
    request_cancel(&a->requester, &b->job.kept.request);
    (void)id_map_take(&a->snapshots, b->number);
    multi_job_end(a, &b->job);
}

void multi_snapshot_cancel(struct multi_actor *a, uint64_t number)
{
    struct multi_snapshot *b = id_map_find(&a->snapshots, number);
    const struct group_actors *first = routes_find(&a->routes, GROUP_DEFAULT);
    if (b != NULL) {
        end(a, b);
    }
    if (first != NULL) {
        struct snapshot_ack *m = MSG_NEW(struct snapshot_ack, APPLY_SNAPSHOT_CANCEL, NULL);
        m->number = number;
        ACTOR_SEND(first->apply, m);
    }
}

static void fail(struct multi_actor *a, const struct multi_snapshot *b, enum err error)
{
    answer_send(a->links, b->number, &answer_snapshot_new(b->number, error)->base);
    multi_snapshot_cancel(a, b->number);
}

static multi_job_fn take_part, read_all;

/* Continues when a part of the range has come, or the snapshot actor wants the next one. */
static void go_on(struct multi_actor *a, void *job, enum err error)
{
    struct multi_snapshot *b = job;
    struct result **part = b->job.held != NULL ? &b->job.held : &b->job.result;
    if (error != OK) {
        fail(a, b, error);
    } else if (b->complete) {
        end(a, b);
    } else if (*part == NULL) {
        b->until_us = multi_timeout_us(a);
        (void)multi_job_expect(&b->job, b->until_us, take_part);
        request_read_on(&b->job.kept.request, b->until_us);
    } else {
        struct snapshot_fill *m = MSG_NEW(struct snapshot_fill, SNAPSHOT_FILL, release_snapshot_fill);
        m->part = *part;
        *part = NULL;
        b->complete = !m->part->partial;
        m->number = b->number;
        m->request_id = multi_job_expect(&b->job, UINT64_MAX, go_on);
        ACTOR_SEND(routes_find(&a->routes, GROUP_DEFAULT)->snapshot, m);
    }
}

static const struct query all_keys = {.key = {.data = (const uint8_t *)"", .size = 1},
                                      .range_end = {.data = (const uint8_t *)"", .size = 1}};
static const struct kv_parts all_parts = {.bytes_max = SNAPSHOT_PART_BYTES, .first_pairs_max = 1};

static void take_part(struct multi_actor *a, void *job, enum err error)
{
    struct multi_snapshot *b = job;
    if (read_cursor_is_elsewhere(error) && a->now_us < b->until_us) {
        multi_job_wait(a, &b->job, MULTI_JOB_PAUSE_US, read_all);
        return;
    }
    if (error != OK) {
        fail(a, b, error);
        return;
    }
    bool first = b->job.cursor == NULL;
    if (first) {
        b->job.cursor = read_cursor_create(&all_keys, &all_parts, b->job.result);
    }
    error = read_cursor_take(b->job.cursor, b->job.result);
    if (error != OK || !first) {
        go_on(a, b, error);
        return;
    }
    b->job.held = b->job.result;
    b->job.result = NULL;
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    m->number = b->number;
    m->snapshot = true;
    m->fill_id = multi_job_expect(&b->job, UINT64_MAX, go_on);
    ACTOR_SEND(routes_find(&a->routes, GROUP_DEFAULT)->apply, m);
}

static void read_all(struct multi_actor *a, void *job, enum err error)
{
    struct multi_snapshot *b = job;
    struct kv_parts parts = all_parts;
    struct query *query = b->job.cursor != NULL ? read_cursor_query(b->job.cursor, &parts) : query_create(&all_keys);
    const struct read_order order = {.query = query, .parts = &parts, .deadline_us = multi_timeout_us(a)};
    UNUSED(error);
    (void)multi_job_expect(&b->job, order.deadline_us, take_part);
    request_read(&b->job.kept.request, &a->routes.multi, &order);
    mem_free(query);
}

static multi_job_fn take_scanned;

static void scan(struct multi_actor *a, void *job, enum err error)
{
    struct multi_snapshot *b = job;
    UNUSED(error);
    multi_job_scan(a, &b->job, b->group, take_scanned);
}

static void take_scanned(struct multi_actor *a, void *job, enum err error)
{
    struct multi_snapshot *b = job;
    if (error == ERR_OVERLOAD) {
        multi_job_wait(a, &b->job, MULTI_JOB_POLL_US, scan);
    } else if (error != OK && error != ERR_MOVED) {
        fail(a, b, error);
    } else if ((b->group = multi_group_after(a, b->group)) != GROUP_DEFAULT) {
        scan(a, b, OK);
    } else {
        b->until_us = multi_timeout_us(a);
        read_all(a, b, OK);
    }
}

void multi_snapshot_begin(struct multi_actor *a, uint64_t number)
{
    struct multi_snapshot *b = multi_job_create(a, sizeof(*b), NULL);
    b->number = number;
    b->until_us = multi_timeout_us(a);
    id_map_add(&a->snapshots, number, b);
    (routes_have_map(&a->routes) ? scan : read_all)(a, b, OK);
}
