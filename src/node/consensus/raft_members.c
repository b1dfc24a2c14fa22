/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_members.c: the queue of requests about members, and their answers. Every group can hand over its leadership,
 * which this file does. Only group 0 accepts the other requests (cluster/duty_members.c).
 *
 * At most MEMBER_REQUESTS_MAX requests wait. Each is dropped at its deadline, when its client has had its answer.
 */
#include "node/cluster/duties.h"
#include "raft_state.h"

#include <string.h>

void raft_members_fail(struct raft_actor *a, const struct member_waiting *w, enum err error)
{
    if (w->origin != 0) {
        duty_members_refuse(a->duties, w, error);
        return;
    }
    /* These errors tell the client that nothing was done, but they concern only the last attempt (trap 51). */
    bool says_not_done = error == ERR_OVERLOAD || error == ERR_LEADER_CHANGED;
    raft_actor_refuse(a, w->request_id, says_not_done && w->was_unanswered ? ERR_TIMEOUT : error);
}

void raft_members_remove(struct raft_members *m, size_t at)
{
    memmove(&m->waiting[at], &m->waiting[at + 1], (m->count - at - 1) * sizeof(m->waiting[0]));
    m->count--;
}

void raft_members_add(struct raft_actor *a, const struct member_waiting *w)
{
    struct raft_members *m = &a->members;
    if (m->count == MEMBER_REQUESTS_MAX) {
        raft_members_fail(a, w, ERR_OVERLOAD);
        return;
    }
    ARRAY_RESERVE(m->waiting, m->capacity, m->count + 1);
    m->waiting[m->count] = *w;
    m->waiting[m->count++].added_us = a->now_us;
}

/* True: the request no longer waits here. */
static bool try_transfer(struct raft_actor *a, const struct raft_status *status, struct member_waiting *w,
                         uint64_t now_us)
{
    if (w->state == MEMBER_HELD) {
        struct raft_event event = {.type = RAFT_EVENT_TRANSFER, .now_us = now_us};
        event.transfer.target = w->request.id;
        raft_actor_step(a, &event);
        if (event.transfer.error != OK) {
            raft_members_fail(a, w, event.transfer.error);
            return true;
        }
        w->state = MEMBER_BEGUN;
        w->term = status->current_term;
        if (w->request.id == a->own.member_id) {
            raft_actor_answer_status(a, w->request_id);
            return true;
        }
        return false;
    }
    if (status->current_term > w->term && status->leader != 0) {
        if (status->leader == a->own.member_id) {
            raft_members_fail(a, w, ERR_LEADER_CHANGED);
        } else {
            raft_actor_answer_status(a, w->request_id);
        }
        return true;
    }
    if (status->role == RAFT_LEADER && status->transfer_target == 0) {
        raft_members_fail(a, w, ERR_TIMEOUT); /* the target did not take over within an election timeout */
        return true;
    }
    return false;
}

/* Drop requests whose deadline has passed. Their clients were told that the outcome is unknown. */
static void drop_expired(struct raft_members *m, uint64_t now_us)
{
    for (size_t i = m->count; i > 0; i--) {
        if (m->waiting[i - 1].deadline_us <= now_us) {
            raft_members_remove(m, i - 1);
        }
    }
}

uint64_t raft_members_look_us(const struct raft_actor *a)
{
    uint64_t timeout_us = (uint64_t)a->config.raft.election_timeout_ms * 1000;
    return MIN(timeout_us, PILOT_LOOK_US);
}

void raft_members_stop(struct raft_actor *a)
{
    for (size_t i = 0; i < a->members.count; i++) {
        const struct member_waiting *w = &a->members.waiting[i];
        if (w->origin == 0) {
            raft_actor_refuse(a, w->request_id, ERR_STOPPED);
        }
    }
    a->members.count = 0;
}

void raft_members_take(struct raft_actor *a, const struct raft_change_members *m)
{
    const struct member_waiting w = {
        .state = MEMBER_HELD, .request = m->request, .request_id = m->request_id, .deadline_us = m->deadline_us};
    raft_members_add(a, &w);
}

void raft_members_flush(struct raft_actor *a, struct raft_status *status, uint64_t now_us)
{
    raft_status(a->core, status);
    drop_expired(&a->members, now_us);
    if (raft_actor_is_blank(a)) {
        return;
    }
    for (size_t i = 0; i < a->members.count;) {
        struct member_waiting *w = &a->members.waiting[i];
        bool transfer = w->request.action == MEMBER_TRANSFER;
        if (transfer ? try_transfer(a, status, w, now_us) : duty_members_advance(a->duties, status, w, now_us)) {
            raft_members_remove(&a->members, i);
        } else {
            i++;
        }
        raft_status(a->core, status);
    }
    raft_pilot_flush(a, status, now_us);
}
