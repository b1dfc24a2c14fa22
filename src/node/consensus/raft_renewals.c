/* SPDX-License-Identifier: Apache-2.0 */
/* raft_renewals.c: see raft_renewals.h. */
#include "raft_state.h"

#include <string.h>

/* ---- the leader ---------------------------------------------------------------------------------------- */

/* Forgets the renewals that are committed, and all of an earlier term. */
static void follow(struct raft_actor *a, struct raft_status *status)
{
    struct raft_renewals *r = &a->renewals;
    raft_status(a->core, status);
    uint64_t term = status->role == RAFT_LEADER ? status->current_term : 0;
    if (term != r->term) {
        mem_free(r->items);
        *r = (struct raft_renewals){.questions = r->questions, .term = term};
    }
    while (r->count > 0 && r->items[r->first].index <= status->commit_index) {
        r->first++;
        r->count--;
    }
}

static struct entries *entry_of(const struct raft_actor *a, const struct renewal *renewals, size_t count)
{
    struct buffer ids = {0};
    for (size_t i = 0; i < count; i++) {
        buffer_u64(&ids, (uint64_t)renewals[i].lease);
    }
    const struct command command = {
        .op = COMMAND_LEASE_KEEPALIVE, .ids = view_of(ids.data, ids.size), .cluster_time_us = a->renewals.stamp_us};
    struct bytes data = command_bytes(&command);
    struct entries *block = entries_create(1, data.size);
    raft_proposals_add(block, &(struct entry){.type = ENTRY_COMMAND, .data = bytes_view(&data)});
    bytes_free(&data);
    buffer_free(&ids);
    return block;
}

enum err raft_renewals_append(struct raft_actor *a, uint64_t stamp_us, uint64_t now_us)
{
    struct raft_renewals *r = &a->renewals;
    struct raft_status status;
    follow(a, &status);
    r->stamp_us = MAX(stamp_us, r->stamp_us);
    if (r->waiting == 0) {
        return OK;
    }
    struct renewal *waiting = &r->items[r->first + r->count - r->waiting];
    struct entries *block = entry_of(a, waiting, r->waiting);
    struct raft_event event = {.type = RAFT_EVENT_PROPOSE, .now_us = now_us, .propose = {.commands = block}};
    raft_actor_step(a, &event);
    entries_free(&block);
    while (event.propose.error == OK && r->waiting > 0) {
        waiting[--r->waiting].index = status.last_log_index + 1;
    }
    return event.propose.error;
}

uint64_t raft_renewals_deadline_us(const struct raft_renewals *r)
{
    return r->waiting > 0 ? r->due_us : UINT64_MAX;
}

void raft_renewals_flush(struct raft_actor *a, uint64_t now_us)
{
    struct raft_renewals *r = &a->renewals;
    struct raft_status status;
    if (now_us < raft_renewals_deadline_us(r)) {
        return;
    }
    follow(a, &status);
    if (r->term != 0 && raft_renewals_append(a, raft_stamp_us(a->core, now_us), now_us) != OK) {
        r->due_us = now_us + RENEWALS_WAIT_US;
    }
}

/* Returns the stamp of the renewals; 0: there is no room for them. */
static uint64_t note(struct raft_renewals *r, struct reader ids, uint64_t now_us)
{
    if (r->count + ids.size / sizeof(uint64_t) > RENEWALS_MAX) {
        return 0;
    }
    if (r->waiting == 0) {
        r->due_us = now_us + RENEWALS_WAIT_US;
    }
    while (ids.size >= sizeof(uint64_t)) {
        QUEUE_RESERVE(r->items, r->first, r->count, r->capacity);
        r->items[r->first + r->count++] =
            (struct renewal){.lease = (int64_t)reader_u64(&ids), .stamp_us = r->stamp_us, .index = UINT64_MAX};
        r->waiting++;
    }
    if (r->waiting >= RENEWALS_HURRY) {
        r->due_us = now_us;
    }
    return r->stamp_us;
}

/* The stamp of the lease's last renewal that is not committed; 0: there is none. */
static uint64_t noted_us(const struct raft_renewals *r, int64_t lease)
{
    for (size_t i = r->first + r->count; i > r->first; i--) {
        if (r->items[i - 1].lease == lease) {
            return r->items[i - 1].stamp_us;
        }
    }
    return 0;
}

/* False: this node does not lead in the term of the question. */
static bool reply_to(struct raft_actor *a, const struct raft_message *m, struct raft_message *reply)
{
    struct raft_renewals *r = &a->renewals;
    struct reader ids = {.data = m->chunk.data, .size = m->chunk.size};
    struct raft_status status;
    follow(a, &status);
    if (r->term == 0 || r->term != m->term) {
        return false;
    }
    r->stamp_us = MAX(raft_stamp_us(a->core, a->now_us), r->stamp_us);
    *reply = (struct raft_message){.type = RAFT_LEASES_REPLY,
                                   .from = a->own.member_id,
                                   .to = m->from,
                                   .term = r->term,
                                   .read_id = m->read_id,
                                   .read_index = status.commit_index};
    if (!m->renews) {
        reply->cluster_time_us = noted_us(r, (int64_t)reader_u64(&ids));
    } else if (status.feature_level >= FEATURE_LEVEL_0_3) {
        /* Below this level, the next leader would not extend the leases whose renewals this one has lost. */
        reply->cluster_time_us = note(r, ids, a->now_us);
    }
    return true;
}

/* ---- the node that asks -------------------------------------------------------------------------------- */

struct lease_question {
    uint64_t term;
    bool answered;
    uint64_t renewed_us, commit_index;
};

/* Whether the query needs the leader's renewals. A QUERY_LEASE_TTL with a body does not: it is a check of rights, which
 * asks only for the keys of the lease. */
static bool needs_leader(const struct raft_actor *a, const struct query *q)
{
    return q != NULL && (query_needs_stamp(q) || (q->kind == QUERY_LEASE_TTL && q->body.size == 0)) &&
           a->to.group == GROUP_DEFAULT;
}

/* Turns a request id into a read id, and back. A reply to an earlier process of this node then matches no request. */
static uint64_t masked(const struct raft_actor *a, uint64_t id)
{
    return id ^ a->own.boot_id;
}

static void take_reply(struct raft_actor *a, const struct raft_message *m)
{
    uint64_t request_id = masked(a, m->read_id);
    struct lease_question *q = request_id != 0 ? id_map_find(&a->renewals.questions, request_id) : NULL;
    if (q != NULL && q->term == m->term) {
        q->answered = true;
        q->renewed_us = m->cluster_time_us;
        q->commit_index = m->read_index;
    }
}

void raft_renewals_received(struct raft_actor *a, const struct raft_message *m)
{
    struct raft_message reply;
    if (m->type == RAFT_LEASES_REPLY) {
        take_reply(a, m);
    } else if (reply_to(a, m, &reply)) {
        if (reply.to == a->own.member_id) {
            take_reply(a, &reply);
        } else {
            raft_actor_send(a, &reply);
        }
    }
}

/* The question about the leases is sent before the question for the read's index, on the same connection. So its reply
 * comes first unless it is lost. */
void raft_renewals_ask(struct raft_actor *a, const struct read_request *request)
{
    const struct query *query = request->query;
    if (!needs_leader(a, query)) {
        return;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    struct lease_question *q = mem_zalloc(sizeof(*q));
    q->term = status.current_term;
    id_map_add(&a->renewals.questions, request->request_id, q);
    if (raft_actor_hello(a, status.leader) == NULL) {
        return;
    }
    struct buffer ids = {0};
    if (query_needs_stamp(query)) {
        buffer_append(&ids, query->body.data, query->body.size);
    } else {
        buffer_u64(&ids, (uint64_t)query->lease);
    }
    struct raft_message m = {.type = RAFT_LEASES,
                             .from = a->own.member_id,
                             .to = status.leader,
                             .term = q->term,
                             .read_id = masked(a, request->request_id),
                             .renews = query_needs_stamp(query),
                             .chunk = {ids.data, ids.size}};
    if (status.role == RAFT_LEADER) {
        raft_renewals_received(a, &m);
        raft_message_free(&m);
    } else {
        raft_actor_send(a, &m);
    }
}

bool raft_renewals_complete(struct raft_actor *a, struct read_request *request, const struct raft_status *status)
{
    if (!needs_leader(a, request->query)) {
        return true;
    }
    const struct lease_question *q = id_map_find(&a->renewals.questions, request->request_id);
    if (q == NULL || !q->answered || q->term != status->current_term) {
        return false;
    }
    request->query->renewed_us = q->renewed_us;
    request->read_index = MAX(q->commit_index, request->read_index); /* the leader forgets committed renewals */
    return true;
}

void raft_renewals_forget(struct raft_actor *a, uint64_t request_id)
{
    if (a->renewals.questions.count > 0) {
        mem_free(id_map_take(&a->renewals.questions, request_id));
    }
}

void raft_renewals_free(struct raft_renewals *r)
{
    void **questions = id_map_list(&r->questions);
    for (size_t i = 0; questions[i] != NULL; i++) {
        mem_free(questions[i]);
    }
    mem_free(questions);
    id_map_free(&r->questions);
    mem_free(r->items);
}
