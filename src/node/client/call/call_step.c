/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call_step.c: moves the step of a call through the states that call.h draws. A step is sent as a struct request.
 * node/request/request.h lists the replies after which it is sent again.
 *
 * The map of this node may be older than the state of a group. Then the group refuses the step without effect, and the
 * call waits for a newer map. So a call never goes back and forth between two groups. A call also waits while this node
 * does not know the actors of its group. It waits no longer than its deadline.
 */
#include "call_parts.h"

#include "node/request/answers.h"
#include "node/request/read_cursor.h"
#include "node/request/unavailable.h"

/* ---- states ---------------------------------------------------------------------------------- */

/* Gives the step a new id, and a new deadline if it has its own. A reply to its old id will be ignored. */
static void start(struct client_actor *a, struct client_call *call)
{
    ASSERT(!call_has_ended(call));
    call->step.state = STEP_STARTS;
    (void)request_open(&a->requester, &call->step.request);
    if (call_has_step_deadlines(call)) {
        call->step.until_us = a->now_us + a->request_timeout_us;
        call_arm_deadline(a, call);
    }
}

/* The step waits in this state. For the slow log, the time from now on counts for this phase. */
static void enter(const struct client_actor *a, struct client_call *call, enum step_state state, enum call_phase phase)
{
    call->step.state = state;
    call_costs_enter(&call->costs, phase, a->now_us);
    call_check_slow(call);
}

uint64_t call_step_begin(struct client_actor *a, struct client_call *call, enum step_kind kind)
{
    ASSERT(kind == STEP_QUESTION || kind == STEP_NEW_MAP);
    call->step.kind = kind;
    start(a, call);
    call->step.state = kind == STEP_NEW_MAP ? STEP_WAITS_FOR_MAP : STEP_SENT;
    call_check_slow(call);
    return call->step.request.id;
}

uint64_t call_step_until_us(const struct client_call *call)
{
    if (!call_has_step_deadlines(call)) {
        return call->deadline.at_us;
    }
    return MIN(call->step.until_us, call->client_until_us);
}

void call_step_refuse(const struct client_actor *a, struct client_call *call, enum err error)
{
    ASSERT(error != OK);
    call->step.state = STEP_REFUSED;
    answer_error(a->links, call->step.request.id, error);
    call_check_slow(call);
}

/* The slow log and the tally name the key of a call, also after its read or write has been freed. */
static RARE void keep_key(struct client_call *call)
{
    struct view key = call_step_key(call);
    call->key = bytes_copy(view_of(key.data, MIN(key.size, LOAD_NAME_MAX + 1)));
}

static void become_idle(struct client_actor *a, struct client_call *call)
{
    struct call_step *step = &call->step;
    bool key_is_needed = call->cursor != NULL || a->now_us - call->started_us >= SLOW_CALL_US;
    if (key_is_needed && !call->long_lived && call->key.data == NULL) {
        keep_key(call);
    }
    request_forget(&a->requester, &step->request);
    bytes_free(&step->command);
    mem_free(step->query);
    step->query = NULL;
    step->needs_space = false;
    step->needs_lease = false;
    step->rights_outdated = false;
    step->kind = STEP_NONE;
    step->state = STEP_IDLE;
    if (call_has_step_deadlines(call)) {
        step->until_us = UINT64_MAX;
        call_arm_deadline(a, call);
    }
}

void call_step_done(struct client_actor *a, struct client_call *call)
{
    turn_end(&a->turns, call->party, &call->turn);
    if (call->step.kind == STEP_WRITE) {
        histogram_add(&a->metrics.write_us, a->now_us - call->proposed_us, HISTOGRAM_TIMES);
    }
    become_idle(a, call);
    call_costs_enter(&call->costs, PHASE_CLIENT, a->now_us);
    call_check_slow(call);
}

void call_forget_step(struct client_actor *a, struct client_call *call)
{
    if (call->step.state == STEP_IDLE) {
        return;
    }
    call_leave_turn(a, call);
    if (call->step.kind == STEP_WRITE) {
        access_audit_write(a, call, ERR_TIMEOUT);
    }
    if (call->step.state == STEP_WAITS_FOR_ACCESS) {
        access_forget(a, call);
    }
    become_idle(a, call);
}

/* From now on the request timeout limits each step, and no longer the whole call. */
static void become_unhurried(struct client_call *call)
{
    if (call->pace == PACE_ORDINARY) {
        call->pace = PACE_UNHURRIED;
    }
}

/* ---- the three gates ------------------------------------------------------------------------- */

/* False: the step is refused, or waits for its check. */
static bool passes_rights(struct client_actor *a, struct client_call *call)
{
    enum err error = OK;
    call->costs.has_steps = true;
    if (!access_check_step(a, call, &error)) {
        enter(a, call, STEP_WAITS_FOR_ACCESS, PHASE_ACCESS);
        return false;
    }
    if (error != OK) {
        call_step_refuse(a, call, error);
        return false;
    }
    return true;
}

static void wait_for_newer_map(struct client_actor *a, struct client_call *call)
{
    call->step.map_version = a->routes.map->version;
    turn_end(&a->turns, call->party, &call->turn);
    enter(a, call, STEP_WAITS_FOR_MAP, PHASE_TURN);
}

/* to: the group of the step, or NULL if this node does not know it. False: the step is rejected, or waits for a map or
 * its turn. */
static bool passes_group_and_turn(struct client_actor *a, struct client_call *call, const struct group_actors *to)
{
    if (call_meets_outage(a, call)) {
        call_step_refuse(a, call, ERR_PARTITION_DOWN);
        return false;
    }
    if (to == NULL) {
        wait_for_newer_map(a, call);
        return false;
    }
    call->step.map_version = a->routes.map->version;
    if (call_take_turn(a, call, to)) {
        return true;
    }
    if (call->turn.state == TURN_NONE) {
        call_step_refuse(a, call, ERR_OVERLOAD);
        return false;
    }
    enter(a, call, STEP_WAITS_FOR_TURN, PHASE_TURN);
    if (call->turn.lane == LANE_LISTS || turn_waits_behind_few(&a->turns, &call->turn)) {
        /* The large steps before this one may well take longer than the request timeout. */
        become_unhurried(call);
        call->step.until_us = a->now_us + MAX(a->request_timeout_us, TURN_LONG_WAIT_US);
        call->turn.until_us = call_step_until_us(call);
        call_arm_deadline(a, call);
    }
    return false;
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* The call's command as it goes into the log. In a partitioned cluster the leader writes a revision into the entry. */
static struct bytes proposal_of(const struct client_actor *a, const struct client_call *call)
{
    const struct command checked = {
        .op = COMMAND_CHECKED, .revision = (int64_t)a->auth->revision, .inner = bytes_view(&call->step.command)};
    if (!a->routes.partitioned) {
        return a->auth->enabled ? command_bytes(&checked) : bytes_copy(checked.inner);
    }
    bool plain = command_has_rule(call->step.command.data[1], OP_RULE_NO_AT);
    return plain ? bytes_copy(checked.inner) : command_at(checked.inner, access_checked_index(a, call));
}

static const struct group_actors *group_of_write(struct client_actor *a, const struct client_call *call)
{
    if (call->step.needs_lease && routes_have_map(&a->routes)) {
        return routes_find(&a->routes, ROUTE_MULTI);
    }
    return routes_for_command(&a->routes, bytes_view(&call->step.command));
}

/* Whether the write may go to a group in which no majority has room. */
static bool meets_full_group(struct client_actor *a, const struct client_call *call)
{
    const struct stuck_writes *stuck = &a->state.stuck;
    if (a->state.low_space || stuck->full_count == 0) {
        return a->state.low_space;
    }
    const struct group_actors *to = routes_for_command(&a->routes, bytes_view(&call->step.command));
    return to != NULL && (to->group == ROUTE_MULTI || stuck_writes_is_full(stuck, to->group));
}

static void send_write(struct client_actor *a, struct client_call *call)
{
    start(a, call);
    call->proposed_us = a->now_us;
    if (!passes_rights(a, call)) {
        return;
    }
    access_stamp(a, call);
    if (a->routes.map->may_await_replica && partition_map_withholds(a->routes.map, bytes_view(&call->step.command))) {
        call_step_refuse(a, call, ERR_NOT_REPLICATED);
        return;
    }
    if (call->step.needs_space && meets_full_group(a, call)) {
        call_step_refuse(a, call, ERR_NO_SPACE_LEFT);
        return;
    }
    const struct group_actors *to = group_of_write(a, call);
    if (!passes_group_and_turn(a, call, to)) {
        return;
    }
    call->may_have_effect = true;
    request_propose(&call->step.request, to, proposal_of(a, call), call_step_until_us(call));
    enter(a, call, STEP_SENT, PHASE_STORE);
}

void call_propose(struct client_actor *a, struct client_call *call, const struct command *command)
{
    ASSERT(call->step.state == STEP_IDLE);
    call->step.kind = STEP_WRITE;
    call->step.command = command_bytes(command);
    call->step.needs_space = (a->state.low_space || a->state.stuck.full_count > 0) && command_grows(command);
    call->costs.writes = true;
    if (command->op == COMMAND_DELETE_RANGE && command->range_end.size > 0) {
        call->has_ranges = true;
    }
    send_write(a, call);
}

/* ---- reads ----------------------------------------------------------------------------------- */

static void send_read(struct client_actor *a, struct client_call *call)
{
    const struct query *query = call->step.query;
    start(a, call);
    if (!passes_rights(a, call)) {
        return;
    }
    const struct group_actors *to = routes_for_query(&a->routes, query);
    if (!passes_group_and_turn(a, call, to)) {
        return;
    }
    struct read_order order = {.query = query,
                               .parts = &call->step.parts,
                               .deadline_us = call_step_until_us(call),
                               .max_staleness_us = query->kind == QUERY_RANGE ? call->max_staleness_us : 0,
                               .counted = !call->uncounted,
                               .passes_prepared = query_reads_keys(query) && unavailable_is_held(&a->state, to->group)};
    if (!query->serializable && order.max_staleness_us == 0) {
        order.checked_index = access_checked_index(a, call);
    }
    request_read(&call->step.request, to, &order);
    enter(a, call, STEP_SENT, PHASE_STORE);
}

void call_query_in_parts(struct client_actor *a, struct client_call *call, const struct query *query,
                         const struct kv_parts *parts)
{
    ASSERT(call->step.state == STEP_IDLE);
    call->step.kind = STEP_READ;
    call->step.query = query_create(query);
    call->step.parts = *parts;
    send_read(a, call);
}

void call_query(struct client_actor *a, struct client_call *call, const struct query *query)
{
    call_query_in_parts(a, call, query, &(struct kv_parts){.bytes_max = 0});
}

static void read_nothing(struct client_actor *a, struct client_call *call, enum call_catch_up catch_up)
{
    call->uncounted = true;
    call->catch_up = catch_up;
    /* It needs no watermark. So users can log in while a recovery has closed group 0. */
    const struct query q = {
        .kind = QUERY_REVISION, .serializable = catch_up == CATCH_UP_SKIPPED, .ignores_prepared = true};
    call_query(a, call, &q);
}

void call_catch_up(struct client_actor *a, struct client_call *call, bool leader_optional)
{
    if (!leader_optional) {
        read_nothing(a, call, CATCH_UP_NEEDS_LEADER);
    } else if (calls_do_without_leader(a)) {
        read_nothing(a, call, CATCH_UP_SKIPPED);
    } else {
        read_nothing(a, call, CATCH_UP_LEADER_OPTIONAL);
    }
}

static void go_without_leader(struct requester *requester, struct request *request, const void *context)
{
    struct client_call *call = call_of_request(request);
    const struct call_ops *only = context;
    if (call->catch_up == CATCH_UP_LEADER_OPTIONAL && (only == NULL || call->ops == only)) {
        call_forget_step(requester->self, call);
        read_nothing(requester->self, call, CATCH_UP_SKIPPED);
    }
}

void calls_go_without_leader(struct client_actor *a, const struct call_ops *only)
{
    requester_each(&a->requester, go_without_leader, only);
}

void call_send_again(struct client_actor *a, struct client_call *call)
{
    ASSERT(step_is_read_or_write(&call->step));
    if (call->step.kind == STEP_WRITE) {
        send_write(a, call);
    } else {
        send_read(a, call);
    }
}

/* ---- maps ------------------------------------------------------------------------------------ */

void call_wait_for_map(struct client_actor *a, struct client_call *call)
{
    (void)call_step_begin(a, call, STEP_NEW_MAP);
}

static void take_new_map(struct requester *requester, struct request *request, const void *context)
{
    struct client_actor *a = requester->self;
    struct client_call *call = call_of_request(request);
    UNUSED(context);
    if (call->step.kind == STEP_NEW_MAP) {
        call_step_done(a, call);
        call->ops->new_map(a, call);
    } else if (call->step.state == STEP_WAITS_FOR_MAP) {
        call_send_again(a, call);
    }
}

void calls_take_groups(struct client_actor *a, struct client_groups *groups)
{
    if (routes_update(&a->routes, groups)) {
        requester_each(&a->requester, take_new_map, NULL);
    }
}

void calls_ignore_list(struct client_actor *a)
{
    if (routes_await_map(&a->routes)) { /* only health checks have come so far */
        a->routes.partitioned = false;
        a->watch = a->links->watch;
        requester_each(&a->requester, take_new_map, NULL);
    }
}

/* ---- answers in parts ------------------------------------------------------------------------ */

void call_want_next_part(struct client_actor *a, struct client_call *call)
{
    call_want_drained(a, call, CALL_PART_BYTES);
}

void call_next_part(struct client_actor *a, struct client_call *call)
{
    ASSERT(call->step.state == STEP_IDLE);
    call->step.kind = STEP_NEXT_PART;
    start(a, call);
    /* A further part never waits for its turn. So answers that have begun finish first, and few are under way. */
    call->turn.usual = LANE_LISTS;
    turn_hold(&a->turns, call->party, &call->turn, LANE_LISTS, 0);
    request_read_on(&call->step.request, call_step_until_us(call));
    enter(a, call, STEP_SENT, PHASE_STORE);
}

void call_drop_read(struct client_call *call)
{
    read_cursor_free(&call->cursor);
    request_end_read(&call->step.request);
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
    if (call_is_in_parts(call) && result->partial && result->kv_count == 0) {
        call_next_part(a, call);
        return false;
    }
    if (call_is_in_parts(call) || !result->partial) {
        return true;
    }
    if (!call_charge(a, call, parts_bytes(a, result))) {
        call_fail_with(a, call, ERR_OVERLOAD);
        return false;
    }
    call->pace = PACE_IN_PARTS;
    call_arm_deadline(a, call);
    return true;
}

static void take_is_long(void *self, struct request *request)
{
    struct client_call *call = call_of_request(request);
    if (!call->long_lived) {
        become_unhurried(call);
        call_arm_deadline(self, call);
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

static void tell_refusal(struct client_actor *a, struct client_call *call, enum err error)
{
    if (call->ops->refused != NULL) {
        call->ops->refused(a, call, error);
    } else {
        call_fail_with(a, call, error);
    }
}

void call_step_timed_out(struct client_actor *a, struct client_call *call)
{
    enum err error = call_timeout_error(call);
    call_forget_step(a, call);
    call_step_done(a, call);
    tell_refusal(a, call, error);
}

static void fail_in_outage(struct requester *requester, struct request *request, const void *context)
{
    struct client_actor *a = requester->self;
    struct client_call *call = call_of_request(request);
    bool is_read_in_flight = call->step.kind == STEP_READ && call->step.state == STEP_SENT;
    UNUSED(context);
    if ((is_read_in_flight || call->step.state == STEP_WAITS_FOR_TURN) && call_meets_outage(a, call)) {
        turn_end(&a->turns, call->party, &call->turn);
        request_cancel(requester, request);
        start(a, call);
        call_step_refuse(a, call, ERR_PARTITION_DOWN);
    }
}

void calls_fail_in_outage(struct client_actor *a)
{
    if (a->state.outages.count > 0) {
        requester_each(&a->requester, fail_in_outage, NULL);
    }
}

static bool keys_have_moved(const struct client_actor *a, const struct client_call *call, enum verdict verdict)
{
    bool moved = verdict == VERDICT_KEYS_MOVED || verdict == VERDICT_REPLICA_LEFT;
    return moved && step_is_read_or_write(&call->step) && a->links->multi != NULL;
}

/* Each of the next three functions returns whether the step must be sent again, and prepares it for that. */

static bool write_had_no_effect(struct client_call *call, enum verdict verdict, enum err error)
{
    if (verdict != VERDICT_LOST && verdict != VERDICT_BLOCKED && verdict != VERDICT_OUTDATED) {
        return false;
    }
    if (error == ERR_LEASE_UNKNOWN_HERE) {
        call->step.needs_lease = true;
    }
    return true;
}

/* The replica that was asked no longer has the rows. An answer in parts then continues with a read of the remaining
 * keys. */
static bool read_goes_elsewhere(const struct client_actor *a, struct client_call *call, enum err error)
{
    if (!read_cursor_is_elsewhere(error) || !a->routes.partitioned) {
        return false;
    }
    if (call->step.kind != STEP_READ && call->cursor != NULL) {
        call->step.kind = STEP_READ;
        call->step.parts = (struct kv_parts){0};
        call->step.query = read_cursor_query(call->cursor, &call->step.parts);
    }
    return call->step.kind == STEP_READ;
}

/* If the user may have lost a right while the read waited, the answer is dropped, and the read is checked again. */
static bool read_has_old_rights(const struct client_actor *a, struct client_call *call, enum err error)
{
    bool restricted = a->auth->enabled && a->auth->restricted_revision > call->rights_revision;
    if (call->step.kind != STEP_READ || call->trusted || (!restricted && error != ERR_RIGHTS_CHANGED)) {
        return false;
    }
    request_end_read(&call->step.request);
    return true;
}

/* True: the step had no effect, or its answer must not be used. It is sent again, now or with the next map. */
static bool repeats(struct client_actor *a, struct client_call *call, enum verdict verdict, enum err error)
{
    bool moved = keys_have_moved(a, call, verdict);
    if (moved && a->routes.map->version <= call->step.map_version) {
        (void)request_open(&a->requester, &call->step.request); /* it keeps its deadline */
        wait_for_newer_map(a, call);
        return true;
    }
    bool again = moved;
    if (!moved && call->step.kind == STEP_WRITE) {
        again = write_had_no_effect(call, verdict, error);
    } else if (!moved) {
        again = read_goes_elsewhere(a, call, error) || read_has_old_rights(a, call, error);
    }
    if (again) {
        call_send_again(a, call);
    }
    return again;
}

static void take_reply(void *self, struct request *request, struct client_reply *reply)
{
    struct client_actor *a = self;
    struct client_call *call = call_of_request(request);
    enum err error = request_error(reply);
    if (error == ERR_RIGHTS_CHANGED) {
        call->step.rights_outdated = true;
    } else if (error == ERR_PARTITION_DOWN && call->step.state == STEP_SENT) {
        call->down_group = request_down_group(request, reply);
    }
    if (repeats(a, call, request_verdict(request, reply), error)) {
        return;
    }
    if (call->step.kind == STEP_WRITE) {
        access_audit_write(a, call, error);
    } else if (call->step.kind == STEP_READ && error == OK && reply->result != NULL) {
        error = access_check_answer(a, call, call->step.query, reply->result);
        if (reply->result->partial && call->cursor == NULL) {
            call->cursor = read_cursor_create(call->step.query, &call->step.parts, reply->result);
        }
    }
    if (call->party != NULL) {
        uint64_t weight = call_tally_step(a, call, error == OK ? reply->result : NULL);
        if (error == OK && call->turn.state == TURN_HELD) {
            turn_answered(&a->turns, call->party, &call->turn, weight);
        }
    }
    call_step_done(a, call);
    if (error != OK || reply->result == NULL) {
        tell_refusal(a, call, error);
    } else if (take_part(a, call, reply)) {
        call->ops->reply(a, call, reply->result);
    }
}

const struct request_ops call_step_ops = {.reply = take_reply, .is_long = take_is_long};
