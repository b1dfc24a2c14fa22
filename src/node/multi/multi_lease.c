/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_lease.c: revocations and expiries in a cluster with partitions, and the keys of a lease
 * (kv/group/group_lease.h).
 *
 *  1. The command goes to group 0. That ends the lease, or names the other groups that may have keys of it.
 *  2. Leases with the same groups wait in one *batch*. One two-phase commit of these groups ends all that wait (trap
 *     P35). So a group without a leader delays only the leases that have keys there.
 *  3. A lease that the commit has not ended begins again at step 1. It was renewed, or it has another group now.
 *
 * A lease with more keys than one revision can number is refused at step 1 or 2. It repeats that step with
 * COMMAND_WIDE.
 */
#include "two_phase.h"
#include "multi_job.h"

#include <string.h>
#include <stdlib.h>

#define BATCH_LEASES_MAX     512
#define BATCH_BYTES_MAX      16384
#define EXPIRY_DOWN_PAUSE_US UINT64_C(5000000) /* before an expiry retries an unavailable partition */

struct lease_groups {
    size_t count;
    uint32_t items[PARTITIONS_MAX]; /* ascending */
};

struct lease_end {
    struct multi_job job;
    const struct raft_propose *request; /* the job owns it; an expiry has no client, and request_id 0 */
    struct two_phase_lease lease;
    bool due_again;         /* apply has sent another expiry since step 1 was proposed */
    bool wide;              /* step 1 is repeated with COMMAND_WIDE */
    struct lease_end *next; /* in its batch */
};

struct lease_batch {
    struct multi_job job;
    struct lease_batch *next;
    struct lease_groups groups;
    struct lease_end *first, **last;
    size_t proposed; /* the first so many are in the commit that is under way */
    size_t most;     /* the most leases in one commit */
    bool wide;       /* the first lease ends alone, in several revisions */
};

/* The groups that a result names after its first `skipped` leases. */
static struct lease_groups groups_in(const struct result *result, size_t skipped)
{
    struct lease_groups groups = {.count = 0};
    for (size_t i = skipped; i < result->lease_count && groups.count < PARTITIONS_MAX; i++) {
        size_t at = groups.count++;
        for (; at > 0 && groups.items[at - 1] > result->leases[i].group; at--) {
            groups.items[at] = groups.items[at - 1];
        }
        groups.items[at] = (uint32_t)result->leases[i].group;
    }
    return groups;
}

/* Whether one of the groups cannot meet the need. If so, it becomes job->down_group. */
static bool meets_outage(const struct multi_actor *a, struct multi_job *job, const struct lease_groups *groups,
                         enum group_need need)
{
    for (size_t i = 0; i < groups->count; i++) {
        if (unavailable_for(&a->routes, a->state, groups->items[i], need)) {
            job->down_group = groups->items[i];
            return true;
        }
    }
    return false;
}

/* ---- one lease --------------------------------------------------------------------------------------- */

static void batch_add(struct multi_actor *a, struct lease_end *e);
static multi_job_fn ask;

/* Answers the client, or repeats the command. An expiry is repeated until it succeeds or another node leads. */
static void conclude(struct multi_actor *a, struct lease_end *e, enum err error)
{
    bool expiry = e->request->request_id == 0;
    if (expiry ? (error != OK || e->due_again) && multi_leads(a) : error == ERR_MOVED) {
        multi_job_wait(a, &e->job, error == ERR_PARTITION_DOWN ? EXPIRY_DOWN_PAUSE_US : MULTI_JOB_PAUSE_US, ask);
    } else if (expiry) {
        (void)id_map_take(&a->expiries, (uint64_t)e->lease.id);
        multi_job_end(a, &e->job);
    } else {
        multi_job_answer(a, &e->job, e->request->request_id, error);
    }
}

static void asked(struct multi_actor *a, void *job, enum err error)
{
    struct lease_end *e = job;
    if (error == ERR_LEASE_ELSEWHERE && e->job.result->lease_count == 0) {
        e->wide = true;
        ask(a, e, OK);
    } else if (error == ERR_LEASE_ELSEWHERE) {
        batch_add(a, job);
    } else {
        conclude(a, job, error);
    }
}

static void ask(struct multi_actor *a, void *job, enum err error)
{
    struct lease_end *e = job;
    struct command command = multi_command_of(e->request);
    UNUSED(error);
    command.deadline_us = e->lease.deadline_us;
    command.flags = (uint16_t)((command.flags & COMMAND_FORM_0_3) | (e->wide ? COMMAND_WIDE : 0));
    e->due_again = false;
    multi_job_propose(&e->job, GROUP_DEFAULT, &command,
                      e->request->request_id == 0 ? multi_timeout_us(a) : e->request->deadline_us, asked);
}

void multi_lease_end(struct multi_actor *a, struct raft_propose *request)
{
    const struct command command = multi_command_of(request);
    struct lease_end *e = request->request_id == 0 ? id_map_find(&a->expiries, (uint64_t)command.lease_id) : NULL;
    if (e != NULL) {
        e->lease.deadline_us = command.deadline_us;
        e->due_again = true;
        MSG_FREE(request);
        return;
    }
    e = multi_job_create(a, sizeof(*e), request);
    e->request = request;
    e->lease =
        (struct two_phase_lease){.id = command.lease_id, .deadline_us = command.deadline_us, .within = command.within};
    if (request->request_id == 0) {
        id_map_add(&a->expiries, (uint64_t)command.lease_id, e);
    }
    ask(a, e, OK);
}

/* ---- batches ----------------------------------------------------------------------------------------- */

static multi_job_fn batch_propose;

static void batch_decided(struct multi_actor *a, void *job, enum err error)
{
    struct lease_batch *b = job;
    struct two_phase_decision decision = {.revision = 0};
    if (error == ERR_TOO_MANY_OPS && !b->wide) {
        b->wide = b->proposed == 1;
        b->most = (b->proposed + 1) / 2;
        batch_propose(a, b, OK);
        return;
    }
    if (error == OK) {
        error = two_phase_decision_decode(result_message(b->job.result), &decision);
    }
    for (size_t i = 0; i < b->proposed; i++) {
        struct lease_end *e = b->first;
        b->first = e->next;
        if (error != OK) {
            e->job.down_group = b->job.down_group;
            conclude(a, e, error);
        } else if (i < decision.path.size && decision.path.data[i] == 1) {
            e->job.result = result_create();
            e->job.result->revision = decision.revision;
            conclude(a, e, OK);
        } else if (i < decision.path.size && decision.path.data[i] == TWO_PHASE_LEASE_DENIED) {
            conclude(a, e, ERR_PERMISSION_DENIED);
        } else {
            ask(a, e, OK);
        }
    }
    b->wide = false;
    b->most = BATCH_LEASES_MAX;
    if (b->first != NULL) {
        batch_propose(a, b, OK);
        return;
    }
    struct lease_batch **at = &a->lease_batches;
    while (*at != b) {
        at = &(*at)->next;
    }
    *at = b->next;
    multi_job_end(a, &b->job);
}

/* Whether an earlier item of the batch names the same lease. The second of two revocations must hear that the lease is
 * gone. */
static bool is_repeated(const struct lease_batch *b, const struct lease_end *e)
{
    const struct lease_end *other = b->first;
    while (other->lease.id != e->lease.id) {
        other = other->next;
    }
    return other != e;
}

static void batch_propose(struct multi_actor *a, void *job, enum err error)
{
    struct lease_batch *b = job;
    struct buffer body = {0};
    struct buffer second = {0};
    UNUSED(error);
    b->proposed = 0;
    for (const struct lease_end *e = b->first; e != NULL && b->proposed < b->most && !is_repeated(b, e); e = e->next) {
        if (b->proposed > 0 && body.size + e->lease.within.size > BATCH_BYTES_MAX) {
            break;
        }
        buffer_u64(&body, (uint64_t)e->lease.id);
        buffer_u64(&body, e->lease.within.size > 0 ? TWO_PHASE_LEASE_WITHIN : e->lease.deadline_us);
        if (e->lease.within.size > 0) {
            buffer_view(&body, e->lease.within);
        }
        b->proposed++;
    }
    struct two_phase_decide d = {
        .participant_count = b->groups.count,
        .part = {.kind = b->wide ? TWO_PHASE_WIDE_LEASE : TWO_PHASE_LEASES, .body = view_of(body.data, body.size)}};
    for (size_t i = 0; i < b->groups.count; i++) {
        d.participants[i].group = b->groups.items[i];
    }
    two_phase_decide_encode(&d, &second);
    const struct command command = {.op = COMMAND_DECIDE, .second = view_of(second.data, second.size)};
    multi_job_propose(&b->job, ROUTE_MULTI, &command, multi_timeout_us(a), batch_decided);
    buffer_free(&body);
    buffer_free(&second);
}

static void batch_add(struct multi_actor *a, struct lease_end *e)
{
    const struct lease_groups groups = groups_in(e->job.result, 0);
    struct lease_batch *b = a->lease_batches;
    result_free(&e->job.result);
    /* An expiry waits in its batch instead, so that it proposes nothing during the outage. */
    if (e->request->request_id != 0 && meets_outage(a, &e->job, &groups, GROUP_NEED_WRITES)) {
        conclude(a, e, ERR_PARTITION_DOWN);
        return;
    }
    while (b != NULL && memcmp(b->groups.items, groups.items, sizeof(groups.items)) != 0) {
        b = b->next;
    }
    if (b == NULL) {
        b = multi_job_create(a, sizeof(*b), NULL);
        b->groups = groups;
        b->last = &b->first;
        b->most = BATCH_LEASES_MAX;
        b->next = a->lease_batches;
        a->lease_batches = b;
        /* The pause of 0 lets the other answers of this round join the batch first. */
        multi_job_wait(a, &b->job, 0, batch_propose);
    }
    e->next = NULL;
    *b->last = e;
    b->last = &e->next;
}

/* ---- the keys of a lease ------------------------------------------------------------------------------- */

/* job.held is the answer of group 0, with the keys so far. */
struct lease_keys {
    struct multi_job job;
    const struct read_request *request;
    uint64_t map_version;
    struct lease_groups groups; /* yet to be asked */
};

static int key_order(const void *a, const void *b)
{
    return view_compare(((const struct key_value *)a)->key, ((const struct key_value *)b)->key);
}

static void keys_read(struct multi_actor *a, void *job, enum err error);

/* Asks the next group for its keys of the lease. False: no group is left.
 *
 * A serializable query serves to check the rights for a renewal. A client renews all its leases on one stream, which a
 * dead partition must not delay. So for such a query, a group that does not answer soon is left out. */
static bool ask_next_group(struct multi_actor *a, struct lease_keys *k)
{
    bool hurries = k->request->query->serializable;
    uint64_t until_us =
        hurries ? a->now_us + a->config.raft.election_timeout_ms * UINT64_C(500) : k->request->deadline_us;
    while (k->groups.count > 0) {
        uint32_t group = k->groups.items[--k->groups.count];
        if (!hurries || partition_map_running(a->routes.map, group) == NULL ||
            watermark_query(a, group)->silent_until_us <= a->now_us) {
            multi_job_read(&k->job, group, k->request->query, until_us, keys_read);
            return true;
        }
    }
    return false;
}

static void keys_read(struct multi_actor *a, void *job, enum err error)
{
    struct lease_keys *k = job;
    struct multi_job *j = &k->job;
    if ((error == ERR_TIMEOUT || error == ERR_PARTITION_DOWN) && k->request->query->serializable && j->held != NULL &&
        partition_map_running(a->routes.map, j->kept.request.group) != NULL) {
        watermark_query(a, j->kept.request.group)->silent_until_us =
            a->now_us + a->config.raft.election_timeout_ms * UINT64_C(2000);
    } else if (error != OK || j->result->map_version > k->map_version) { /* after a newer map, keys may have moved */
        multi_job_answer(a, j, k->request->request_id, error == OK ? ERR_MOVED : error);
        return;
    }
    if (j->held == NULL) {
        k->groups = groups_in(j->result, 1);
        j->held = j->result;
        j->held->lease_count = 1;
        j->result = NULL;
        if (!k->request->query->serializable && meets_outage(a, j, &k->groups, GROUP_NEED_WRITES)) {
            multi_job_answer(a, j, k->request->request_id, ERR_PARTITION_DOWN);
            return;
        }
    }
    if (j->result != NULL && result_memory(j->held) + result_memory(j->result) > a->config.client_bytes_in_flight_max) {
        multi_job_answer(a, j, k->request->request_id, ERR_ANSWER_TOO_LARGE);
        return;
    }
    for (size_t i = 0; j->result != NULL && i < j->result->kv_count; i++) {
        result_add(j->held, &j->result->kvs[i], true);
    }
    if (ask_next_group(a, k)) {
        return;
    }
    if (j->held->kv_count > 1) {
        qsort(j->held->kvs, j->held->kv_count, sizeof(j->held->kvs[0]), key_order);
    }
    answer_result(a->links, k->request->request_id, &j->held, 0);
    multi_job_end(a, j);
}

void multi_lease_keys(struct multi_actor *a, struct read_request *request)
{
    enum err error = multi_job_refusal(a);
    struct lease_keys *k = multi_job_create(a, sizeof(*k), request);
    if (error != OK) {
        multi_job_answer(a, &k->job, request->request_id, error);
        return;
    }
    const struct partition_map *map = a->routes.map;
    k->request = request;
    k->map_version = map->transfer.phase == TRANSFER_SWITCHING ? map->transfer.id : map->version;
    request->query->names_groups = true;
    multi_job_read(&k->job, GROUP_DEFAULT, request->query, request->deadline_us, keys_read);
}
