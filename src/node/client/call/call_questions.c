/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call_questions.c: the steps that ask the node itself: for its members, its status or its metrics. They pass no gate
 * of call.h, because the method's rule has checked their user, and they are never sent again.
 */
#include "call_parts.h"

#include "node/groups/group_links.h"

/* ---- members --------------------------------------------------------------------------------- */

void call_change_members(struct client_actor *a, struct client_call *call, const struct member_request *request)
{
    struct raft_change_members *m = MSG_NEW(struct raft_change_members, RAFT_CHANGE_MEMBERS, NULL);
    m->group = GROUP_DEFAULT;
    m->request_id = call_step_begin(a, call, STEP_QUESTION);
    m->deadline_us = call_step_until_us(call);
    m->request = *request;
    call->may_have_effect = true;
    ACTOR_SEND(a->routes.first.raft, m);
}

void call_members(struct client_actor *a, struct client_call *call)
{
    (void)call_step_begin(a, call, STEP_QUESTION);
    request_read(&call->step.request, &a->routes.first,
                 &(struct read_order){.deadline_us = call_step_until_us(call), .counted = !call->uncounted});
}

void call_recover(struct client_actor *a, struct client_call *call, const struct recovery_request *request)
{
    struct client_recovery_request *m = MSG_NEW(struct client_recovery_request, CLIENT_RECOVERY_REQUEST, NULL);
    m->request_id = call_step_begin(a, call, STEP_QUESTION);
    m->request = *request;
    call->may_have_effect = request->starts;
    ACTOR_SEND(a->links->multi, m);
}

/* ---- status ---------------------------------------------------------------------------------- */

static void ask_status(struct client_actor *a, struct client_call *call, struct actor *raft, uint32_t group,
                       bool all_groups)
{
    struct node_status *m = MSG_NEW(struct node_status, RAFT_STATUS, NULL);
    m->group = m->last_group = group;
    m->all_groups = all_groups;
    m->stages_since_us = call->proposed_us;
    m->request_id = call_step_begin(a, call, STEP_QUESTION);
    ACTOR_SEND(raft, m);
}

void call_status(struct client_actor *a, struct client_call *call)
{
    ask_status(a, call, a->routes.first.raft, GROUP_DEFAULT, true);
}

bool call_group_status(struct client_actor *a, struct client_call *call, uint32_t group)
{
    const struct group_actors *to =
        group == GROUP_DEFAULT ? &a->routes.first : client_groups_find(a->routes.groups, group);
    if (to != NULL) {
        ask_status(a, call, to->raft, group, false);
    }
    return to != NULL;
}

/* Ask the next group on this node for its part. False: there is none, so the status is complete. */
static bool status_goes_on(const struct client_actor *a, struct node_status **status)
{
    struct node_status *m = *status;
    const struct group_actors *next = NULL;
    for (size_t i = 0; m->all_groups && i < a->routes.groups->count; i++) {
        const struct group_actors *g = &a->routes.groups->items[i];
        if (g->group > m->last_group && (next == NULL || g->group < next->group)) {
            next = g;
        }
    }
    if (next == NULL) {
        return false;
    }
    m->last_group = next->group;
    m->base.kind = RAFT_STATUS;
    *status = NULL;
    ACTOR_SEND(next->raft, m);
    return true;
}

void calls_take_status(struct client_actor *a, struct node_status *status)
{
    struct request *request = requester_find(&a->requester, status->request_id);
    if (request != NULL && status_goes_on(a, &status)) {
        return;
    }
    if (request != NULL) {
        struct client_call *call = call_of_request(request);
        call_step_done(a, call);
        call->ops->status(a, call, status);
    }
    MSG_FREE(status);
}

/* ---- metrics --------------------------------------------------------------------------------- */

struct node_metrics *calls_create_metrics(const struct client_actor *a, uint64_t request_id)
{
    struct node_metrics *m = node_metrics_create(a->links, a->actor, CLIENT_METRICS, request_id);
    m->wall_offset_us = a->wall_offset_us;
    m->now_us = a->now_us;
    for (size_t i = 0; routes_have_map(&a->routes) && i < a->links->client_count; i++) {
        if (node_client_is_for_partitions(a->links, i)) {
            node_metrics_visit(m, a->links->clients[i], CLIENT_METRICS);
        }
    }
    for (size_t i = 0; i < a->routes.groups->count; i++) {
        const struct group_actors *group = &a->routes.groups->items[i];
        if (group->group != GROUP_DEFAULT) {
            node_metrics_visit(m, group->raft, RAFT_METRICS);
            node_metrics_visit(m, group->apply, APPLY_METRICS);
        }
    }
    return m;
}

void call_metrics(struct client_actor *a, struct client_call *call)
{
    call_checks(a, call, false);
}

void call_checks(struct client_actor *a, struct client_call *call, bool start)
{
    struct node_metrics *m = calls_create_metrics(a, call_step_begin(a, call, STEP_QUESTION));
    ASSERT(m->request_id != METRICS_FOR_HISTORY);
    m->checks_now = start;
    node_metrics_pass_on(&m);
}

static uint64_t pending_events(const struct client_actor *a)
{
    uint64_t events = 0;
    for (size_t i = 0; i < ARRAY_COUNT(a->long_lived); i++) {
        const struct client_call *call = NULL;
        LIST_FOREACH (call, &a->long_lived[i], of_list) {
            if (call->events_unsent > 0 && call->connection != NULL && call_queued_bytes(call) > 0) {
                events += call->events_unsent;
            }
        }
    }
    return events;
}

void calls_add_metrics(const struct client_actor *a, struct metrics_clients *sum)
{
    const struct metrics_clients *own = &a->metrics;
    for (size_t i = 0; i < METRICS_METHODS; i++) {
        sum->started[i] += own->started[i];
        sum->messages_received[i] += own->messages_received[i];
        sum->messages_sent[i] += own->messages_sent[i];
        histogram_merge(&sum->handling_us[i], &own->handling_us[i]);
        for (size_t k = 0; k < METRICS_CODES; k++) {
            sum->handled[i][k] += own->handled[i][k];
        }
    }
    for (size_t i = 0; i < METRICS_VERSIONS && own->versions[i].name[0] != 0; i++) {
        const struct metrics_version *v = &own->versions[i];
        node_metrics_count_version(sum->versions, v->name, v->unary, v->streams);
    }
    histogram_merge(&sum->write_us, &own->write_us);
    sum->pending_events += pending_events(a);
    sum->received_bytes += own->received_bytes;
    sum->sent_bytes += own->sent_bytes;
    sum->healthy += own->healthy;
    sum->unhealthy += own->unhealthy;
    sum->connections += a->shared.count;
    sum->at_connection_limit = credits_left(a->connections) == 0;
    sum->calls += a->call_count;
}

void calls_take_metrics(struct client_actor *a, const struct node_metrics *metrics)
{
    struct request *request = requester_find(&a->requester, metrics->request_id);
    if (request != NULL) {
        struct client_call *call = call_of_request(request);
        call_step_done(a, call);
        call->ops->metrics(a, call, metrics);
    }
}
