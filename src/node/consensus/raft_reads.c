/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_reads.c: linearizable reads wait here, grouped by the core's batches, until the index of their batch is
 * confirmed. Then they go to apply, or back to their clients with an error.
 *
 * A read of bounded staleness needs no question to the leader if an earlier answer is recent enough. Such an answer
 * says that everything committed before its batch was closed, by this node's clock, is at or below its index. So the
 * bound depends only on the pace of this clock, not on how long a message took. If no answer is recent enough, the read
 * is treated as linearizable, and its answer serves the reads after it. So a node asks the leader at most once per
 * max_staleness.
 *
 * A node that lags by more than raft.read_lag_max_entries refuses reads at once, so that its clients use another node
 * while it catches up. A leader never lags.
 */
#include "raft_state.h"

#include "node/cluster/duties.h"

#include <string.h>

static uint64_t read_size(const struct read_request *request)
{
    const struct query *query = request->query;
    return sizeof(*request) + (query == NULL ? 0 : query->key.size + query->range_end.size);
}

/* Apply sends a read here if its client asks for a revision that this node does not have. If it then fails, the client
 * learns that the revision is in the future, as far as this node knows. */
static void refuse(struct raft_actor *a, struct read_request *request, enum err error)
{
    raft_actor_refuse(a, request->request_id, request->behind ? ERR_FUTURE_REVISION : error);
    MSG_FREE(request);
}

uint64_t raft_reads_join_round(struct raft_actor *a, uint64_t now_us)
{
    struct raft_event event = {.type = RAFT_EVENT_READ, .now_us = now_us};
    raft_actor_step(a, &event);
    return event.read.batch;
}

static struct read_batch *last_batch(const struct raft_actor *a, bool sequenced)
{
    for (size_t i = a->batch_count; i > 0; i--) {
        if (a->batches[i - 1].sequenced == sequenced) {
            return &a->batches[i - 1];
        }
    }
    return NULL;
}

static void join(struct raft_actor *a, struct read_request *request, uint64_t now_us)
{
    if (a->ends || a->seen.removed) {
        refuse(a, request, a->ends ? ERR_LEADER_CHANGED : ERR_REMOVED);
        return;
    }
    uint64_t bytes = a->read_bytes + read_size(request);
    if (a->read_bytes > 0 && bytes > a->config.raft.uncommitted_bytes_max) { /* the same limit as for proposals */
        refuse(a, request, ERR_OVERLOAD);
        return;
    }
    raft_renewals_ask(a, request);
    /* Keepalives and shared leases need no revision, and the sequencer would cost them another round trip. */
    bool stamped = request->query != NULL && query_needs_stamp(request->query) && a->to.group == GROUP_DEFAULT;
    bool sequenced = a->revisions.on && !stamped;
    uint64_t number = sequenced ? read_points_join(&a->revisions.points) : raft_reads_join_round(a, now_us);
    struct read_batch *batch = last_batch(a, sequenced);
    if (batch == NULL || batch->number != number) {
        ASSERT(batch == NULL || batch->number < number);
        ARRAY_RESERVE(a->batches, a->batch_capacity, a->batch_count + 1);
        ASSERT(a->batches != NULL);
        batch = &a->batches[a->batch_count++];
        memset(batch, 0, sizeof(*batch));
        batch->number = number;
        batch->sequenced = sequenced;
    }
    ARRAY_RESERVE(batch->requests, batch->capacity, batch->count + 1);
    batch->requests[batch->count++] = request;
    a->read_bytes = bytes;
}

void raft_reads_take(struct raft_actor *a, struct read_request *request, uint64_t now_us)
{
    if (request->behind) {
        struct raft_status status;
        raft_status(a->core, &status);
        if (status.leader == 0) { /* Do not wait: a leader may be missing for long. */
            refuse(a, request, ERR_NO_LEADER);
            return;
        }
    }
    if (request->max_staleness_us == 0) {
        join(a, request, now_us);
        return;
    }
    ARRAY_RESERVE(a->stale, a->stale_capacity, a->stale_count + 1);
    a->stale[a->stale_count++] = request;
}

/* Give the read to apply, which waits for the index. Refuse it if that would take too long. */
static void pass_on(struct raft_actor *a, struct read_request *request, uint64_t index, int64_t revision,
                    const struct raft_status *status)
{
    bool leads = status->role == RAFT_LEADER;
    if (!leads && index > status->last_applied + a->config.raft.read_lag_max_entries) {
        refuse(a, request, ERR_TOO_FAR_BEHIND);
        return;
    }
    if (request->query != NULL && raft_revisions_outdate(a, request->query->checked_index)) {
        refuse(a, request, ERR_RIGHTS_CHANGED);
        return;
    }
    request->read_index = index;
    if (!raft_renewals_complete(a, request, status)) {
        request->max_staleness_us = 0;
        ACTOR_SEND(actor_self(), request);
        return;
    }
    if (request->query != NULL && revision != 0) {
        request->query->at_revision = revision;
        request->query->may_be_later = true;
    }
    if (request->query != NULL && request->query->kind == QUERY_LEASE_TTL) {
        request->query->cluster_time_us = status->cluster_time_us;
    }
    if (request->query != NULL && request->query->kind == QUERY_TIMES && a->duties != NULL) {
        request->query->now_ms = duties_clock_ms(a->duties);
    }
    request->base.kind = APPLY_READ;
    ACTOR_SEND(a->to.apply, request);
}

void raft_reads_flush(struct raft_actor *a, uint64_t now_us)
{
    if (a->stale_count == 0) {
        return;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    uint64_t age_us = now_us - a->known_as_of_us; /* the clock that the core was given, too */
    for (size_t i = 0; i < a->stale_count; i++) {
        if (a->known_as_of_us != 0 && age_us <= a->stale[i]->max_staleness_us) {
            pass_on(a, a->stale[i], a->known_index, a->known_revision, &status);
        } else {
            join(a, a->stale[i], now_us);
        }
    }
    a->stale_count = 0;
}

static void answer_read(struct raft_actor *a, struct read_request *request, const struct raft_read_answer *answer,
                        int64_t revision, const struct raft_status *status)
{
    if (answer->error != OK) {
        a->reads_failed++;
        refuse(a, request, answer->error);
        return;
    }
    if (request->members) {
        raft_actor_answer_status(a, request->request_id);
        MSG_FREE(request);
        return;
    }
    pass_on(a, request, answer->index, revision, status);
}

void raft_reads_answer(struct raft_actor *a, const struct raft_read_answer *answer, int64_t revision)
{
    struct raft_status status;
    raft_status(a->core, &status);
    bool sequenced = revision != 0;
    if (a->revisions.on && !sequenced) {
        revision = MAX(a->revisions.applied_revision, INT64_C(1)); /* apply sends a read without a revision back */
    } else if (answer->error == OK && answer->as_of_us > a->known_as_of_us) {
        a->known_as_of_us = answer->as_of_us;
        a->known_index = answer->index;
        a->known_revision = revision;
    }
    for (size_t i = 0; i < a->batch_count; i++) {
        struct read_batch *batch = &a->batches[i];
        if (batch->number != answer->batch || batch->sequenced != sequenced) {
            continue;
        }
        for (size_t k = 0; k < batch->count; k++) {
            a->read_bytes -= read_size(batch->requests[k]);
            uint64_t request_id = batch->requests[k]->request_id;
            answer_read(a, batch->requests[k], answer, revision, &status);
            raft_renewals_forget(a, request_id);
        }
        mem_free(batch->requests);
        memmove(batch, batch + 1, (a->batch_count - i - 1) * sizeof(*batch));
        a->batch_count--;
        return;
    }
}

void raft_reads_begin_again(struct raft_actor *a, uint64_t now_us)
{
    struct read_batch *old = a->batches;
    size_t count = a->batch_count;
    a->batches = NULL;
    a->batch_count = a->batch_capacity = 0;
    a->read_bytes = 0;
    a->known_as_of_us = 0;
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < old[i].count; k++) {
            raft_renewals_forget(a, old[i].requests[k]->request_id);
            join(a, old[i].requests[k], now_us);
        }
        mem_free(old[i].requests);
    }
    mem_free(old);
}

void raft_reads_expire(struct raft_actor *a, uint64_t now_us)
{
    for (size_t i = 0; i < a->batch_count; i++) {
        struct read_batch *batch = &a->batches[i];
        size_t left = 0;
        for (size_t k = 0; k < batch->count; k++) {
            if (batch->requests[k]->deadline_us < now_us) {
                a->reads_slow++;
                raft_renewals_forget(a, batch->requests[k]->request_id);
                a->read_bytes -= read_size(batch->requests[k]);
                MSG_FREE(batch->requests[k]);
            } else {
                batch->requests[left++] = batch->requests[k];
            }
        }
        batch->count = left;
    }
}

void raft_reads_free(struct raft_actor *a)
{
    for (size_t i = 0; i < a->batch_count; i++) {
        for (size_t k = 0; k < a->batches[i].count; k++) {
            MSG_FREE(a->batches[i].requests[k]);
        }
        mem_free(a->batches[i].requests);
    }
    mem_free(a->batches);
    for (size_t i = 0; i < a->stale_count; i++) {
        MSG_FREE(a->stale[i]);
    }
    mem_free(a->stale);
}
