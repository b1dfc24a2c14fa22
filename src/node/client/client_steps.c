/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_steps.c: the steps of a call: a proposal, a read or a question to the node, one at a time. Each step has a
 * number, by which its reply finds the call. Writes that were certainly lost are proposed again (request_outcome.h).
 *
 * In: CLIENT_REPLY, CLIENT_STATUS, CLIENT_BARRIER, CLIENT_UNKNOWN, CLIENT_METRICS. Out: RAFT_PROPOSE, RAFT_READ,
 * APPLY_READ, RAFT_STATUS.
 *
 * Invariants
 *  1. call->request_id != 0 exactly while the call is in a->pending.
 *  2. Request numbers grow in the order in which proposals are sent to raft (request_outcome.h needs that).
 *  3. call->command has bytes exactly while step_is_write, and then request_id != 0.
 *  4. call->kept exists only while the step is a read of keys.
 */
#include "client_actor.h"

#include "access/access.h"
#include "node/multi/read_cursor.h"

struct kept_read {
    struct query *query;
    struct kv_parts parts; /* bytes_max 0: the answer comes in one piece */
};

static void drop_command(struct client_call *call)
{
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
    if (call->request_id != 0) {
        (void)id_map_take(&a->pending, call->request_id);
        call->request_id = 0;
        if (call->step_is_write) {
            access_audit_write(a, call, ERR_TIMEOUT);
        }
        if (call->waits_for_access) {
            call->waits_for_access = false;
            access_forget(a, call);
        }
        drop_command(call);
    }
}

/* ---- steps ---------------------------------------------------------------------------------------- */

/* Give the next step a number and a deadline. */
static uint64_t step_number(struct client_actor *a, struct client_call *call)
{
    ASSERT(!call->answered);
    ASSERT(call->request_id == 0);
    call->request_id = REQUEST_ID(a->index, ++a->counter);
    id_map_add(&a->pending, call->request_id, call);
    if (call->long_lived || call->unhurried) {
        call->step_until_us = a->now_us + a->request_timeout_us;
        call_arm_deadline(a, call);
    }
    return call->request_id;
}

/* The step has ended: a long-lived call has only its client's deadline again. */
static void step_done(struct client_actor *a, struct client_call *call)
{
    call->request_id = 0;
    if (call->step_is_write) {
        histogram_add(&a->metrics.write_us, a->now_us - call->proposed_us, HISTOGRAM_TIMES);
    }
    if (call->step_is_write || call->kept != NULL) {
        drop_command(call);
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
    return call->step_until_us < call->client_until_us ? call->step_until_us : call->client_until_us;
}

static struct bytes encoded(const struct command *command)
{
    struct bytes out = {.size = command_size(command)};
    out.data = mem_alloc(out.size);
    command_encode(command, out.data);
    return out;
}

/* False: the step is refused, or it is sent again when its check can go on. */
static bool step_allowed(struct client_actor *a, struct client_call *call, const struct need *need)
{
    enum err error = OK;
    call->waits_for_map = false;
    call->waits_for_access = !access_check(a, call, need, call_send_again, &error);
    if (error != OK && !call->waits_for_access) {
        client_refuse(a->actor, call->request_id, error);
    }
    return error == OK && !call->waits_for_access;
}

/* The call's command as it goes into the log. In a partitioned cluster the leader writes a revision into the entry. Renewals
 * of leases come often, and their clients do not need the present revision. */
static struct bytes proposal_of(const struct client_actor *a, const struct client_call *call)
{
    const struct command checked = {
        .op = COMMAND_CHECKED, .revision = (int64_t)a->auth->revision, .inner = bytes_view(&call->command)};
    if (a->multi == NULL) {
        return a->auth->enabled ? encoded(&checked) : bytes_copy(checked.inner);
    }
    return call->command.data[1] != COMMAND_LEASE_KEEPALIVE ? command_at(checked.inner, access_checked_index(a, call))
                                                            : bytes_copy(checked.inner);
}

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
        client_refuse(a->actor, request_id, ERR_NO_SPACE_LEFT);
        return;
    }
    struct step_route to = {.group = GROUP_DEFAULT, .raft = a->raft};
    if (a->multi != NULL && !route_command(a, call, bytes_view(&call->command), &to)) {
        return;
    }
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->group = call->group = to.group;
    m->request_id = request_id;
    m->deadline_us = step_until_us(call);
    m->command = proposal_of(a, call);
    ACTOR_SEND(to.raft, m);
}

void call_propose(struct client_actor *a, struct client_call *call, const struct command *command)
{
    ASSERT(!call->step_is_write);
    call->command = encoded(command);
    call->step_is_write = true;
    call->step_grows = a->state.low_space && command_grows(command);
    send_proposal(a, call);
}

/* Propose the command under a new number. Only for a write that was certainly not carried out under its old one. */
static void propose_again(struct client_actor *a, struct client_call *call)
{
    ASSERT(call->step_is_write);
    if (call->request_id != 0) {
        (void)id_map_take(&a->pending, call->request_id);
        call->request_id = 0;
    }
    send_proposal(a, call);
}

static void send_read(struct client_actor *a, struct client_call *call, const struct query *query,
                      const struct kv_parts *parts)
{
    bool serializable = query != NULL && query->serializable;
    uint64_t request_id = step_number(a, call);
    if (query != NULL && !step_allowed(a, call, &(struct need){.kind = NEED_QUERY, .query = query})) {
        return;
    }
    struct step_route to = {.group = GROUP_DEFAULT, .raft = a->raft, .apply = a->apply};
    if (a->multi != NULL && query != NULL && !route_query(a, call, query, &to)) {
        return;
    }
    struct read_request *m = MSG_NEW(struct read_request, serializable ? APPLY_READ : RAFT_READ, release_read_request);
    m->group = call->group = to.group;
    m->uncounted = call->uncounted;
    m->request_id = request_id;
    m->deadline_us = step_until_us(call);
    m->members = query == NULL;
    bool range = query != NULL && query->kind == QUERY_RANGE;
    m->max_staleness_us = range ? call->max_staleness_us : 0;
    m->query = query != NULL ? query_create(query) : NULL;
    if (query != NULL && !serializable && m->max_staleness_us == 0) {
        m->query->checked_index = access_checked_index(a, call);
    }
    if (parts != NULL) {
        m->parts = *parts;
    }
    ACTOR_SEND(serializable ? to.apply : to.raft, m);
}

/* Keep what the call asks for until it has an answer, because the keys may move or the rights may change. */
static void begin_read(struct client_actor *a, struct client_call *call, const struct query *query,
                       const struct kv_parts *parts)
{
    ASSERT(call->kept == NULL);
    if (query != NULL) {
        call->kept = mem_zalloc(sizeof(*call->kept));
        call->kept->query = query_create(query);
        if (parts != NULL) {
            call->kept->parts = *parts;
        }
    }
    send_read(a, call, query, parts);
}

void call_query(struct client_actor *a, struct client_call *call, const struct query *query)
{
    begin_read(a, call, query, NULL);
}

void call_wait_for_map(struct client_actor *a, struct client_call *call)
{
    (void)step_number(a, call);
    call->waits_for_map = true;
}

void call_send_again(struct client_actor *a, struct client_call *call)
{
    if (call->step_is_write) {
        propose_again(a, call);
        return;
    }
    if (call->kept == NULL) {
        call_forget_step(a, call);
        step_done(a, call);
        call->ops->new_map(a, call);
        return;
    }
    if (call->request_id != 0) {
        (void)id_map_take(&a->pending, call->request_id);
        call->request_id = 0;
    }
    send_read(a, call, call->kept->query, call->kept->parts.bytes_max > 0 ? &call->kept->parts : NULL);
}

void call_catch_up(struct client_actor *a, struct client_call *call, bool leader_optional)
{
    call->uncounted = true;
    call->leader_optional = leader_optional;
    call->went_without_leader = leader_optional && calls_do_without_leader(a);
    call_query(a, call, &(struct query){.kind = QUERY_REVISION, .serializable = call->went_without_leader});
}

void calls_go_without_leader(struct client_actor *a)
{
    struct client_call **found = mem_alloc((a->pending.count + 1) * sizeof(struct client_call *));
    size_t count = 0;
    for (size_t i = 0; i < a->pending.capacity; i++) {
        struct client_call *call = a->pending.slots[i].value;
        if (a->pending.slots[i].id != 0 && call->leader_optional && !call->went_without_leader) {
            found[count++] = call;
        }
    }
    for (size_t i = 0; i < count; i++) {
        call_forget_step(a, found[i]);
        call_catch_up(a, found[i], true);
    }
    mem_free(found);
}

/* ---- answers in parts ------------------------------------------------------------------------------- */

void call_query_in_parts(struct client_actor *a, struct client_call *call, const struct query *query,
                         const struct kv_parts *parts)
{
    begin_read(a, call, query, parts);
}

void call_want_next_part(struct client_actor *a, struct client_call *call)
{
    call_want_drained(a, call, CALL_PART_BYTES);
}

void call_next_part(struct client_actor *a, struct client_call *call)
{
    ASSERT(call->read_id != 0);
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    m->group = call->group;
    m->request_id = step_number(a, call);
    m->deadline_us = step_until_us(call);
    m->read_id = call->read_id;
    ACTOR_SEND(call->read_by, m);
}

/* The actor that keeps a read: the apply actor of a group, or the multi actor. It has sent the message. */
static struct actor *reader_of(const struct client_actor *a, const struct msg *m)
{
    return a->multi != NULL ? m->from : a->apply;
}

/* Let the reader free the rest of the read. */
static void read_is_over(struct actor *reader, uint32_t group, uint64_t read_id)
{
    struct read_request *m = MSG_NEW(struct read_request, APPLY_READ_ON, release_read_request);
    m->group = group;
    m->read_id = read_id;
    m->over = true;
    ACTOR_SEND(reader, m);
}

void call_drop_read(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    read_cursor_free(&call->rest);
    if (call->read_id != 0) {
        read_is_over(call->read_by, call->group, call->read_id);
        call->read_id = 0;
    }
}

/* The most that two parts can take: one that waits for the socket, and one that is on its way from apply. Each may
 * exceed its size by one pair. */
static uint64_t parts_bytes(const struct client_actor *a, const struct result *first)
{
    uint64_t pair = first->pair_bytes != 0 ? first->pair_bytes : a->config.request_bytes_max;
    return 2 * ((pair > CALL_PART_BYTES ? pair : CALL_PART_BYTES) + pair);
}

/* False: the call has failed, or the part has nothing new. */
static bool take_part(struct client_actor *a, struct client_call *call, const struct client_reply *reply)
{
    const struct result *result = reply->result;
    if (!result->partial) {
        call->read_id = 0;
    } else if (!call->in_parts || call->read_id == 0) {
        call->read_id = reply->request_id;
        call->read_by = reader_of(a, &reply->base);
    }
    enum err error = call->rest != NULL ? read_cursor_take(call->rest, reply->result) : OK;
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

void calls_take_long_read(struct client_actor *a, const struct client_barrier *told)
{
    struct client_call *call = id_map_find(&a->pending, told->request_id);
    if (call != NULL && !call->long_lived) {
        call->read_by = reader_of(a, &told->base);
        call->read_id = told->request_id; /* so that apply is told when the client is gone */
        call->unhurried = true;
        call_arm_deadline(a, call);
    }
}

void call_change_members(struct client_actor *a, struct client_call *call, const struct member_request *request)
{
    struct raft_change_members *m = MSG_NEW(struct raft_change_members, RAFT_CHANGE_MEMBERS, NULL);
    m->group = GROUP_DEFAULT;
    m->request_id = step_number(a, call);
    m->deadline_us = step_until_us(call);
    m->request = *request;
    ACTOR_SEND(a->raft, m);
}

void call_members(struct client_actor *a, struct client_call *call)
{
    send_read(a, call, NULL, NULL);
}

void call_metrics(struct client_actor *a, struct client_call *call)
{
    struct node_metrics *m = node_metrics_create(a->links, a->actor, CLIENT_METRICS, step_number(a, call));
    for (size_t i = 0; a->groups != NULL && i < a->links->client_count; i++) {
        if (node_client_is_for_partitions(a->links, i)) {
            node_metrics_visit(m, a->links->clients[i], CLIENT_METRICS);
        }
    }
    for (size_t i = 0; a->groups != NULL && i < a->groups->count; i++) {
        const struct group_actors *group = &a->groups->items[i];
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
    m->request_id = step_number(a, call);
    ACTOR_SEND(raft, m);
}

void call_status(struct client_actor *a, struct client_call *call)
{
    ask_status(a, call, a->raft, GROUP_DEFAULT, true);
}

bool call_group_status(struct client_actor *a, struct client_call *call, uint32_t group)
{
    if (group == GROUP_DEFAULT) {
        ask_status(a, call, a->raft, GROUP_DEFAULT, false);
        return true;
    }
    for (size_t i = 0; a->groups != NULL && i < a->groups->count; i++) {
        if (a->groups->items[i].group == group) {
            ask_status(a, call, a->groups->items[i].raft, group, false);
            return true;
        }
    }
    return false;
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

/* The group that was asked has refused the step, because it does not have the keys. Nothing has happened. */
static void keys_moved(struct client_actor *a, struct client_call *call)
{
    call->read_id = 0;
    if (route_is_newer(a, call)) {
        call->request_id = 0;
        call_send_again(a, call);
    } else {
        call->waits_for_map = true;
        id_map_add(&a->pending, call->request_id, call);
    }
}

/* The rows of a read have left the replica that was asked. The read goes on where they are now. */
static void read_elsewhere(struct client_actor *a, struct client_call *call)
{
    call->read_id = call->request_id = 0;
    if (call->kept == NULL) {
        call->kept = mem_zalloc(sizeof(*call->kept));
        call->kept->query = read_cursor_query(call->rest, &call->kept->parts);
    }
    call_send_again(a, call);
}

/* The user may have lost a right before the read was answered. Drop the answer, and check the read again. */
static void read_again(struct client_actor *a, struct client_call *call, const struct client_reply *reply)
{
    if (reply->result != NULL && reply->result->partial) {
        read_is_over(reader_of(a, &reply->base), call->group, reply->request_id);
    }
    call->read_id = call->request_id = 0;
    call_send_again(a, call);
}

void calls_take_reply(struct client_actor *a, const struct client_reply *reply)
{
    struct client_call *call = id_map_take(&a->pending, reply->request_id);
    if (call == NULL) {
        if (reply->result != NULL && reply->result->partial) { /* the call ended before it knew that there is a rest */
            read_is_over(reader_of(a, &reply->base), GROUP_DEFAULT, reply->request_id);
        }
        return;
    }
    if (reply->error == ERR_LEADER_CHANGED && call->step_is_write) {
        call->request_id = 0;
        propose_again(a, call);
        return;
    }
    enum err error = reply->error;
    if (error == OK && reply->result != NULL) {
        error = reply->result->error;
    }
    call->rights_outdated = call->rights_outdated || error == ERR_RIGHTS_CHANGED;
    bool no_effect = error == ERR_PREPARED || error == ERR_RIGHTS_CHANGED || error == ERR_LEASE_UNKNOWN_HERE;
    if (no_effect && call->step_is_write) {
        call->needs_lease = call->needs_lease || error == ERR_LEASE_UNKNOWN_HERE;
        call->request_id = 0;
        propose_again(a, call);
        return;
    }
    if ((error == ERR_MOVED || error == ERR_LEASE_ELSEWHERE) && (call->step_is_write || call->kept != NULL) &&
        a->links->multi != NULL) {
        keys_moved(a, call);
        return;
    }
    if (read_cursor_is_elsewhere(error) && a->multi != NULL && (call->kept != NULL || call->rest != NULL)) {
        read_elsewhere(a, call);
        return;
    }
    bool restricted = a->auth->enabled && a->auth->restricted_revision > call->rights_revision;
    if (call->kept != NULL && !call->trusted && (restricted || error == ERR_RIGHTS_CHANGED)) {
        read_again(a, call, reply);
        return;
    }
    if (call->step_is_write) {
        access_audit_write(a, call, error);
    } else if (call->kept != NULL && error == OK && reply->result != NULL) {
        error = access_check_answer(a, call, call->kept->query, reply->result);
        if (reply->result->partial && call->rest == NULL) {
            call->rest = read_cursor_create(call->kept->query, &call->kept->parts, reply->result);
        }
    }
    step_done(a, call);
    if (error != OK || reply->result == NULL) {
        call->read_id = 0; /* apply has freed its state */
        step_refused(a, call, error);
    } else if (take_part(a, call, reply)) {
        call->ops->reply(a, call, reply->result);
    }
}

/* Ask the next group on this node for its part. False: there is none, so the status is complete. */
static bool status_goes_on(const struct client_actor *a, struct node_status **status)
{
    struct node_status *m = *status;
    const struct group_actors *next = NULL;
    for (size_t i = 0; m->all_groups && a->groups != NULL && i < a->groups->count; i++) {
        const struct group_actors *g = &a->groups->items[i];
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
    if (id_map_find(&a->pending, status->request_id) != NULL && status_goes_on(a, &status)) {
        return;
    }
    struct client_call *call = id_map_take(&a->pending, status->request_id);
    if (call != NULL) {
        step_done(a, call);
        call->ops->status(a, call, status);
    }
    MSG_FREE(status);
}

static uint64_t pending_events(const struct client_actor *a)
{
    uint64_t events = 0;
    for (size_t i = 0; i < ARRAY_COUNT(a->long_lived); i++) {
        for (const struct client_call *call = a->long_lived[i]; call != NULL; call = call->next) {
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
    struct client_call *call = id_map_take(&a->pending, m->request_id);
    if (call != NULL) {
        step_done(a, call);
        call->ops->metrics(a, call, m);
    }
    MSG_FREE(*metrics);
}

/* Call `act` for every write to the group up to the number in the message. This is rare (a change of term, a snapshot),
 * so searching the whole table is fine. */
static void each_write(struct client_actor *a, const struct client_barrier *through,
                       void (*act)(struct client_actor *a, struct client_call *call))
{
    struct client_call **found = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (size_t i = 0; i < a->pending.capacity; i++) {
        const struct id_map_slot *slot = &a->pending.slots[i];
        const struct client_call *call = slot->value;
        if (slot->id != 0 && slot->id <= through->request_id && call->step_is_write && call->group == through->group &&
            !call->waits_for_map && !call->waits_for_access) {
            ARRAY_RESERVE(found, capacity, count + 1);
            found[count++] = slot->value;
        }
    }
    for (size_t i = 0; i < count; i++) {
        act(a, found[i]);
    }
    mem_free(found);
}

void calls_take_barrier(struct client_actor *a, const struct client_barrier *barrier)
{
    each_write(a, barrier, propose_again);
}

void calls_take_unknown(struct client_actor *a, const struct client_barrier *unknown)
{
    each_write(a, unknown, call_step_timed_out);
}
