/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_steps.c: the steps of a call: a proposal, a read or a question to the node, one at a time. A step is a struct request
 * (node/request/request.h), which also lists the replies after which a step is sent again.
 *
 * In: CLIENT_REPLY, CLIENT_STATUS, CLIENT_METRICS, CLIENT_GROUPS. Out: RAFT_PROPOSE, RAFT_READ, APPLY_READ, RAFT_STATUS.
 *
 * The map of this node may be older than the state of a group. Then the group refuses the step without effect, and the call
 * waits for a newer map. So a call never goes back and forth between two groups. A call also waits while this node does
 * not know the actors of its group. It waits no longer than its deadline.
 *
 * A read or write of a client also waits for its turn (load/turns.h). Its user's rights are checked again afterwards.
 *
 * Invariants
 *  1. call->command has bytes exactly while step_is_write, and then the step has an id.
 *  2. call->kept exists only while the step is a read of keys.
 */
#include "call.h"

#include "node/client/access/access.h"
#include "node/request/answers.h"
#include "node/groups/group_links.h"
#include "node/request/read_cursor.h"

struct view call_step_key(const struct client_call *call)
{
    struct command command;
    struct txn_body *body = NULL;
    if (call->step_is_write && command_decode(bytes_view(&call->command), &command) == OK) {
        return command.key;
    }
    if (call->kept == NULL || call->in_parts) {
        return bytes_view(&call->key);
    }
    struct view key = call->kept->query->key;
    if (call->kept->query->kind == QUERY_TXN && txn_body_decode(call->kept->query->body, &body) == OK) {
        key = txn_body_first_key(body);
        mem_free(body);
    }
    return key;
}

static RARE void keep_key(struct client_call *call)
{
    struct view key = call_step_key(call);
    call->key = bytes_copy(view_of(key.data, MIN(key.size, LOAD_NAME_MAX + 1)));
}

static void drop_command(const struct client_actor *a, struct client_call *call)
{
    bool key_is_needed = call->cursor != NULL || a->now_us - call->started_us >= SLOW_CALL_US;
    if (key_is_needed && !call->long_lived && call->key.data == NULL) {
        keep_key(call);
    }
    call->step_is_write = false;
    call->needs_lease = false;
    call->rights_outdated = false;
    call->waits_for_map = false;
    bytes_free(&call->command);
    if (call->kept != NULL) {
        mem_free(call->kept->query);
        mem_free(call->kept);
        call->kept = NULL;
    }
}

void call_forget_step(struct client_actor *a, struct client_call *call)
{
    if (call->step.id != 0) {
        turn_leave(a, call);
        request_forget(&a->requester, &call->step);
        if (call->step_is_write) {
            access_audit_write(a, call, ERR_TIMEOUT);
        }
        if (call->waits_for_access) {
            call->waits_for_access = false;
            access_forget(a, call);
        }
        drop_command(a, call);
    }
}

/* ---- steps ---------------------------------------------------------------------------------------- */

/* Give the step a new id and a deadline. */
static uint64_t step_number(struct client_actor *a, struct client_call *call)
{
    ASSERT(!call->answered);
    (void)request_open(&a->requester, &call->step);
    if (call->long_lived || call->unhurried) {
        call->step_until_us = a->now_us + a->request_timeout_us;
        call_arm_deadline(a, call);
    }
    return call->step.id;
}

/* The step has ended: a long-lived call has only its client's deadline again. */
static void step_done(struct client_actor *a, struct client_call *call)
{
    request_forget(&a->requester, &call->step);
    turn_end(a, call);
    call_costs_enter(&call->costs, PHASE_CLIENT, a->now_us);
    if (call->step_is_write) {
        histogram_add(&a->metrics.write_us, a->now_us - call->proposed_us, HISTOGRAM_TIMES);
    }
    if (call->step_is_write || call->kept != NULL) {
        drop_command(a, call);
    }
    if (call->long_lived || call->unhurried) {
        call->step_until_us = UINT64_MAX;
        call_arm_deadline(a, call);
    }
}

/* The time after which the call no longer waits for the reply. */
static uint64_t step_until_us(const struct client_call *call)
{
    if (!call->long_lived && !call->unhurried) {
        return call->deadline.at_us;
    }
    return MIN(call->step_until_us, call->client_until_us);
}

/* False: the step is refused, or it is sent again when its check can go on. */
static bool step_allowed(struct client_actor *a, struct client_call *call, const struct need *need)
{
    enum err error = OK;
    call->waits_for_map = false;
    call->waits_for_access = !access_check(a, call, need, call_send_again, &error);
    call->costs.has_steps = true;
    if (call->waits_for_access) {
        call_costs_enter(&call->costs, PHASE_ACCESS, a->now_us);
    } else if (error != OK) {
        answer_error(a->links, call->step.id, error);
    }
    return error == OK && !call->waits_for_access;
}

/* The call's command as it goes into the log. In a partitioned cluster the leader writes a revision into the entry. */
static struct bytes proposal_of(const struct client_actor *a, const struct client_call *call)
{
    const struct command checked = {
        .op = COMMAND_CHECKED, .revision = (int64_t)a->auth->revision, .inner = bytes_view(&call->command)};
    if (!a->routes.partitioned) {
        return a->auth->enabled ? command_bytes(&checked) : bytes_copy(checked.inner);
    }
    bool plain = command_has_rule(call->command.data[1], OP_RULE_NO_AT);
    return plain ? bytes_copy(checked.inner) : command_at(checked.inner, access_checked_index(a, call));
}

/* to: the route of the step. False: it is NULL and the call waits for the next map, or the call waits for its turn. */
static bool step_routed(struct client_actor *a, struct client_call *call, const struct group_actors *to)
{
    call->map_version = a->routes.map->version;
    call->waits_for_map = to == NULL;
    bool goes = to != NULL && turn_take(a, call, to);
    call_costs_enter(&call->costs, goes ? PHASE_STORE : PHASE_TURN, a->now_us);
    if (to == NULL) {
        turn_end(a, call);
    } else if (!goes && call->turn.lane == LANE_LISTS) {
        /* The lists before this one may well take longer than the request timeout. */
        call->unhurried = true;
        call->step_until_us = a->now_us + MAX(a->request_timeout_us, TURN_LIST_WAIT_US);
        call_arm_deadline(a, call);
    }
    return goes;
}

/* Also sends a write again, if it certainly had no effect. */
static void send_proposal(struct client_actor *a, struct client_call *call)
{
    uint64_t request_id = step_number(a, call);
    call->proposed_us = a->now_us;
    if (!step_allowed(a, call, &(struct need){.kind = NEED_COMMAND})) {
        return;
    }
    access_stamp(a, call);
    if (a->state.low_space && call->step_grows) {
        /* The refusal comes as a message, as it would from raft, so that ops are never called while they propose. */
        answer_error(a->links, request_id, ERR_NO_SPACE_LEFT);
        return;
    }
    const struct group_actors *to = call->needs_lease && routes_have_map(&a->routes)
                                        ? routes_find(&a->routes, ROUTE_MULTI)
                                        : routes_for_command(&a->routes, bytes_view(&call->command));
    if (step_routed(a, call, to)) {
        call->may_have_effect = true;
        request_propose(&call->step, to, proposal_of(a, call), step_until_us(call));
    }
}

void call_propose(struct client_actor *a, struct client_call *call, const struct command *command)
{
    ASSERT(!call->step_is_write && call->step.id == 0);
    call->command = command_bytes(command);
    call->step_is_write = call->costs.writes = true;
    call->has_ranges = call->has_ranges || (command->op == COMMAND_DELETE_RANGE && command->range_end.size > 0);
    call->step_grows = a->state.low_space && command_grows(command);
    send_proposal(a, call);
}

static void send_read(struct client_actor *a, struct client_call *call)
{
    const struct query *query = call->kept->query;
    (void)step_number(a, call);
    if (!step_allowed(a, call, &(struct need){.kind = NEED_QUERY, .query = query})) {
        return;
    }
    const struct group_actors *to = routes_for_query(&a->routes, query);
    if (!step_routed(a, call, to)) {
        return;
    }
    struct read_order order = {.query = query,
                               .parts = &call->kept->parts,
                               .deadline_us = step_until_us(call),
                               .max_staleness_us = query->kind == QUERY_RANGE ? call->max_staleness_us : 0,
                               .counted = !call->uncounted};
    if (!query->serializable && order.max_staleness_us == 0) {
        order.checked_index = access_checked_index(a, call);
    }
    request_read(&call->step, to, &order);
}

/* The call keeps its query until it has an answer, because the keys may move or the rights may change. */
void call_query_in_parts(struct client_actor *a, struct client_call *call, const struct query *query,
                         const struct kv_parts *parts)
{
    ASSERT(call->kept == NULL && call->step.id == 0);
    call->kept = mem_alloc(sizeof(*call->kept));
    *call->kept = (struct kept_read){.query = query_create(query), .parts = *parts};
    send_read(a, call);
}

void call_query(struct client_actor *a, struct client_call *call, const struct query *query)
{
    call_query_in_parts(a, call, query, &(struct kv_parts){.bytes_max = 0});
}

void call_wait_for_map(struct client_actor *a, struct client_call *call)
{
    (void)step_number(a, call);
    call->waits_for_map = true;
}

void call_send_again(struct client_actor *a, struct client_call *call)
{
    if (call->step_is_write) {
        send_proposal(a, call);
    } else if (call->kept != NULL) {
        send_read(a, call);
    } else {
        call_forget_step(a, call);
        step_done(a, call);
        call->ops->new_map(a, call);
    }
}

static void read_nothing(struct client_actor *a, struct client_call *call, bool leader_optional, bool without_leader)
{
    call->uncounted = true;
    call->leader_optional = leader_optional;
    call->went_without_leader = without_leader;
    call_query(a, call, &(struct query){.kind = QUERY_REVISION, .serializable = without_leader});
}

void call_catch_up(struct client_actor *a, struct client_call *call, bool leader_optional)
{
    read_nothing(a, call, leader_optional, leader_optional && calls_do_without_leader(a));
}

static void go_without_leader(struct requester *requester, struct request *step, const void *context)
{
    struct client_call *call = call_of_step(step);
    const struct call_ops *only = context;
    if (call->leader_optional && !call->went_without_leader && (only == NULL || call->ops == only)) {
        call_forget_step(requester->self, call);
        read_nothing(requester->self, call, true, true);
    }
}

void calls_go_without_leader(struct client_actor *a, const struct call_ops *only)
{
    requester_each(&a->requester, go_without_leader, only);
}

/* ---- maps ------------------------------------------------------------------------------------------- */

static void send_if_waiting(struct requester *requester, struct request *step, const void *context)
{
    UNUSED(context);
    if (call_of_step(step)->waits_for_map) {
        call_send_again(requester->self, call_of_step(step));
    }
}

void calls_take_groups(struct client_actor *a, struct client_groups *groups)
{
    if (routes_update(&a->routes, groups)) {
        requester_each(&a->requester, send_if_waiting, NULL);
    }
}

void calls_ignore_list(struct client_actor *a)
{
    if (routes_await_map(&a->routes)) { /* only health checks have come so far */
        a->routes.partitioned = false;
        a->watch = a->links->watch;
        requester_each(&a->requester, send_if_waiting, NULL);
    }
}

/* ---- answers in parts ------------------------------------------------------------------------------- */

void call_want_next_part(struct client_actor *a, struct client_call *call)
{
    call_want_drained(a, call, CALL_PART_BYTES);
}

void call_next_part(struct client_actor *a, struct client_call *call)
{
    (void)step_number(a, call);
    turn_take_now(a, call);
    call_costs_enter(&call->costs, PHASE_STORE, a->now_us);
    request_read_on(&call->step, step_until_us(call));
}

void call_drop_read(struct client_call *call)
{
    read_cursor_free(&call->cursor);
    request_end_read(&call->step);
}

/* The most that two parts can take: one that waits for the socket, and one that is on its way from apply. Each may
 * exceed its size by one pair. */
static uint64_t parts_bytes(const struct client_actor *a, const struct result *first)
{
    uint64_t pair = first->pair_bytes != 0 ? first->pair_bytes : a->config.request_bytes_max;
    return 2 * (MAX(pair, CALL_PART_BYTES) + pair);
}

/* False: the call has failed, or the part has nothing new. */
static bool take_part(struct client_actor *a, struct client_call *call, const struct client_reply *reply)
{
    const struct result *result = reply->result;
    enum err error = call->cursor != NULL ? read_cursor_take(call->cursor, reply->result) : OK;
    if (error != OK) {
        call_fail_with(a, call, error);
        return false;
    }
    if (call->in_parts && result->partial && result->kv_count == 0) {
        call_next_part(a, call);
        return false;
    }
    if (call->in_parts || !result->partial) {
        return true;
    }
    if (!call_charge(a, call, parts_bytes(a, result))) {
        call_fail_with(a, call, ERR_OVERLOAD);
        return false;
    }
    call->in_parts = true;
    call->unhurried = true;
    call_arm_deadline(a, call);
    return true;
}

static void take_is_long(void *self, struct request *step)
{
    struct client_call *call = call_of_step(step);
    if (!call->long_lived) {
        call->unhurried = true;
        call_arm_deadline(self, call);
    }
}

/* ---- questions to the node -------------------------------------------------------------------------- */

void call_change_members(struct client_actor *a, struct client_call *call, const struct member_request *request)
{
    struct raft_change_members *m = MSG_NEW(struct raft_change_members, RAFT_CHANGE_MEMBERS, NULL);
    m->group = GROUP_DEFAULT;
    m->request_id = step_number(a, call);
    m->deadline_us = step_until_us(call);
    m->request = *request;
    call->may_have_effect = true;
    ACTOR_SEND(a->routes.first.raft, m);
}

void call_members(struct client_actor *a, struct client_call *call)
{
    (void)step_number(a, call);
    request_read(&call->step, &a->routes.first,
                 &(struct read_order){.deadline_us = step_until_us(call), .counted = !call->uncounted});
}

void call_metrics(struct client_actor *a, struct client_call *call)
{
    call_checks(a, call, false);
}

void call_checks(struct client_actor *a, struct client_call *call, bool start)
{
    struct node_metrics *m = node_metrics_create(a->links, a->actor, CLIENT_METRICS, step_number(a, call));
    m->checks_now = start;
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
    node_metrics_pass_on(&m);
}

static void ask_status(struct client_actor *a, struct client_call *call, struct actor *raft, uint32_t group,
                       bool all_groups)
{
    struct node_status *m = MSG_NEW(struct node_status, RAFT_STATUS, NULL);
    m->group = m->last_group = group;
    m->all_groups = all_groups;
    m->stages_since_us = call->proposed_us;
    m->request_id = step_number(a, call);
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

/* ---- what comes back -------------------------------------------------------------------------------- */

static void step_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    if (call->ops->refused != NULL) {
        call->ops->refused(a, call, error);
    } else {
        call_fail_with(a, call, error);
    }
}

void call_step_timed_out(struct client_actor *a, struct client_call *call)
{
    call_forget_step(a, call);
    step_done(a, call);
    step_refused(a, call, ERR_TIMEOUT);
}

/* True: the step had no effect, or its answer must not be used. It is sent again, now or with the next map. */
static bool step_repeats(struct client_actor *a, struct client_call *call, enum verdict verdict, enum err error)
{
    bool moved = verdict == VERDICT_KEYS_MOVED || verdict == VERDICT_REPLICA_LEFT;
    if (moved && (call->step_is_write || call->kept != NULL) && a->links->multi != NULL) {
        if (a->routes.map->version <= call->map_version) {
            (void)request_open(&a->requester, &call->step);
            (void)step_routed(a, call, NULL);
            return true;
        }
    } else if (call->step_is_write) {
        if (verdict != VERDICT_LOST && verdict != VERDICT_BLOCKED && verdict != VERDICT_OUTDATED) {
            return false;
        }
        call->needs_lease = call->needs_lease || error == ERR_LEASE_UNKNOWN_HERE;
    } else if (read_cursor_is_elsewhere(error) && a->routes.partitioned &&
               (call->kept != NULL || call->cursor != NULL)) {
        if (call->kept == NULL) { /* the range continues where its rows are now */
            call->kept = mem_zalloc(sizeof(*call->kept));
            call->kept->query = read_cursor_query(call->cursor, &call->kept->parts);
        }
    } else {
        /* If the user may have lost a right while the read waited, the answer is dropped, and the read is checked again. */
        bool restricted = a->auth->enabled && a->auth->restricted_revision > call->rights_revision;
        if (call->kept == NULL || call->trusted || (!restricted && error != ERR_RIGHTS_CHANGED)) {
            return false;
        }
        request_end_read(&call->step);
    }
    call_send_again(a, call);
    return true;
}

static void take_reply(void *self, struct request *step, struct client_reply *reply)
{
    struct client_actor *a = self;
    struct client_call *call = call_of_step(step);
    enum err error = request_error(reply);
    call->rights_outdated = call->rights_outdated || error == ERR_RIGHTS_CHANGED;
    if (step_repeats(a, call, request_verdict(step, reply), error)) {
        return;
    }
    if (call->step_is_write) {
        access_audit_write(a, call, error);
    } else if (call->kept != NULL && error == OK && reply->result != NULL) {
        error = access_check_answer(a, call, call->kept->query, reply->result);
        if (reply->result->partial && call->cursor == NULL) {
            call->cursor = read_cursor_create(call->kept->query, &call->kept->parts, reply->result);
        }
    }
    if (call->party != NULL) {
        uint64_t weight = tally_step(a, call, error == OK ? reply->result : NULL);
        if (error == OK && call->turn.state == TURN_HELD) {
            turn_answered(call, weight);
        }
    }
    step_done(a, call);
    if (error != OK || reply->result == NULL) {
        step_refused(a, call, error);
    } else if (take_part(a, call, reply)) {
        call->ops->reply(a, call, reply->result);
    }
}

const struct request_ops call_step_ops = {.reply = take_reply, .is_long = take_is_long};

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
    m->base.kind = APPLY_STATUS;
    *status = NULL;
    ACTOR_SEND(next->apply, m);
    return true;
}

void calls_take_status(struct client_actor *a, struct node_status *status)
{
    struct request *step = requester_find(&a->requester, status->request_id);
    if (step != NULL && status_goes_on(a, &status)) {
        return;
    }
    if (step != NULL) {
        struct client_call *call = call_of_step(step);
        step_done(a, call);
        call->ops->status(a, call, status);
    }
    MSG_FREE(status);
}

static uint64_t pending_events(const struct client_actor *a)
{
    uint64_t events = 0;
    for (size_t i = 0; i < ARRAY_COUNT(a->long_lived); i++) {
        const struct client_call *call = NULL;
        LIST_FOREACH (call, &a->long_lived[i], of_list) {
            events += call->events_unsent > 0 && call->connection != NULL && call_queued_bytes(call) > 0
                          ? call->events_unsent
                          : 0;
        }
    }
    return events;
}

static void add_metrics(struct metrics_clients *sum, const struct client_actor *a)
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
    sum->calls += a->call_count;
}

void calls_take_metrics(struct client_actor *a, struct node_metrics **metrics)
{
    struct node_metrics *m = *metrics;
    add_metrics(&m->clients, a);
    if (m->stop_at < m->stop_count) {
        node_metrics_pass_on(metrics);
        return;
    }
    struct request *step = requester_find(&a->requester, m->request_id);
    if (step != NULL) {
        struct client_call *call = call_of_step(step);
        step_done(a, call);
        call->ops->metrics(a, call, m);
    }
    MSG_FREE(*metrics);
}
