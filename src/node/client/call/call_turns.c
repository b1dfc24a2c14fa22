/* SPDX-License-Identifier: Apache-2.0 */
/* call_turns.c: chooses the lane (load/turns.h) of a read or write, and sends the steps whose turn has come. */
#include "call_parts.h"

/* Under overload a step may wait for this part of its timeout, in its socket and its lane together. */
#define OVERLOAD_WAIT_PARTS 5
#define OVERLOAD_WAIT_US    UINT64_C(200000) /* at most */
#define LATE_WRITE_TIMEOUTS 3                /* after its deadline, a write without a reply counts as dropped */
_Static_assert(TURN_ANSWER_WEIGHT_MAX == CALL_PART_BYTES, "a step gets at most one part of its answer");

/* ---- the lane of a step ---------------------------------------------------------------------- */

static enum lane_kind usual_lane(const struct client_call *call)
{
    if (call->step.kind == STEP_WRITE) {
        return call->has_ranges ? LANE_RANGE_WRITES : LANE_WRITES;
    }
    const struct query *q = call->step.query;
    bool may_be_large = q->kind == QUERY_TXN ? call->has_ranges : query_may_be_large(q);
    return may_be_large ? LANE_LISTS : LANE_GETS;
}

static bool has_blocked_group(const struct client_actor *a)
{
    return a->state.leader_id == 0 || a->state.blocked.count > 0;
}

static bool keys_are_in(const struct client_actor *a, const struct outages *groups, struct view key,
                        struct view range_end)
{
    size_t first = 0, last = 0;
    partition_map_span(a->routes.map, key, range_end, &first, &last);
    while (first <= last && outages_find(groups, a->routes.map->items[first].group) == NULL) {
        first++;
    }
    return first <= last;
}

bool calls_keys_lack_leader(struct client_actor *a, struct view key, struct view range_end)
{
    return a->state.leader_id == 0 ||
           (key.size > 0 && routes_have_map(&a->routes) && keys_are_in(a, &a->state.outages, key, range_end));
}

static bool keys_are_blocked(void *actor, struct view key, struct view range_end)
{
    const struct client_actor *a = actor;
    return keys_are_in(a, &a->state.blocked, key, range_end);
}

static bool keys_of_txn_are_blocked(struct client_actor *a, struct view encoded)
{
    struct txn_body *body = NULL;
    bool is_blocked = txn_body_decode(encoded, &body) == OK && txn_body_any_keys(body, keys_are_blocked, a);
    mem_free(body);
    return is_blocked;
}

/* Whether a step that goes to the multi actor needs a partition that is blocked. */
static bool needs_blocked_group(struct client_actor *a, const struct client_call *call)
{
    if (!routes_have_map(&a->routes)) {
        return false;
    }
    if (call->step.kind == STEP_READ) {
        const struct query *q = call->step.query;
        return q->kind == QUERY_TXN ? keys_of_txn_are_blocked(a, q->body) : keys_are_blocked(a, q->key, q->range_end);
    }
    struct command c;
    if (command_decode(bytes_view(&call->step.command), &c) != OK) {
        return false;
    }
    if (c.op == COMMAND_TXN) {
        return keys_of_txn_are_blocked(a, c.body);
    }
    return c.op == COMMAND_DELETE_RANGE && keys_are_blocked(a, c.key, c.range_end);
}

static RARE bool waits_for_leader(struct client_actor *a, const struct client_call *call, const struct group_actors *to)
{
    bool needs_leader =
        call->step.kind == STEP_WRITE || (!call->step.query->serializable && call->max_staleness_us == 0);
    if (needs_leader && a->state.leader_id == 0) {
        return true;
    }
    if (to->group == ROUTE_MULTI) {
        return needs_blocked_group(a, call);
    }
    bool has_replica = to->link == 0; /* without a replica, this node must ask another one, and perhaps none answers */
    return (needs_leader || !has_replica) && outages_find(&a->state.blocked, to->group) != NULL;
}

/* ---- overload -------------------------------------------------------------------------------- */

/* client_timeout_us: UINT64_MAX if the client has no deadline. */
static bool rejects(struct client_actor *a, const struct client_call *call, enum lane_kind lane,
                    uint64_t client_timeout_us)
{
    uint64_t wait_max_us = MIN(client_timeout_us / OVERLOAD_WAIT_PARTS, OVERLOAD_WAIT_US);
    wait_max_us -= MIN(call->connection->input_delay_us, wait_max_us);
    return turns_reject(&a->turns, call->party, lane, wait_max_us);
}

bool call_header_is_rejected(struct client_actor *a, const struct client_call *call, uint64_t client_timeout_us)
{
    if (call->method == NULL) {
        return false;
    }
    enum method_kind kind = call->method->kind;
    enum lane_kind lane = kind == METHOD_RANGE ? LANE_GETS : LANE_WRITES;
    bool is_plain = kind == METHOD_RANGE || kind == METHOD_PUT || kind == METHOD_TXN;
    return is_plain && a->turns.lanes[lane].meter.is_overloaded && rejects(a, call, lane, client_timeout_us);
}

static bool step_is_rejected(struct client_actor *a, const struct client_call *call, enum lane_kind lane)
{
    if (call->may_have_effect || call->output != OUTPUT_NOTHING) {
        return false; /* the work that was done for it would be lost */
    }
    uint64_t timeout_us = call->client_until_us != UINT64_MAX ? call->client_until_us - call->started_us : UINT64_MAX;
    return rejects(a, call, lane, timeout_us);
}

enum err call_timeout_error(const struct client_call *call)
{
    bool is_queued = call->turn.state == TURN_WAITS && call->turn.lane != LANE_NO_LEADER;
    return is_queued && !call->may_have_effect ? ERR_OVERLOAD : ERR_TIMEOUT;
}

/* ---- taking and leaving a turn --------------------------------------------------------------- */

bool call_take_turn(struct client_actor *a, struct client_call *call, const struct group_actors *to)
{
    struct turn *turn = &call->turn;
    if (call->party == NULL || call->vital) {
        return true;
    }
    turn->usual = usual_lane(call);
    enum lane_kind lane = has_blocked_group(a) && waits_for_leader(a, call, to) ? LANE_NO_LEADER : turn->usual;
    if (turn->state == TURN_HELD && (turn->lane == lane || lane != LANE_NO_LEADER)) {
        return true; /* the step is sent again, and keeps its turn */
    }
    turn_end(&a->turns, call->party, turn);
    if (a->turns.lanes[lane].meter.is_overloaded && step_is_rejected(a, call, lane)) {
        return false;
    }
    turn->until_us = call_step_until_us(call);
    return turn_take(&a->turns, call->party, turn, lane, call_step_bytes(call));
}

void call_leave_turn(struct client_actor *a, struct client_call *call)
{
    const struct request *request = &call->step.request;
    /* A long read ends together with its call. */
    bool goes_on = request->sent != REQUEST_SENT_NOTHING && request->read_id == 0;
    turn_missed(&a->turns, call->party, &call->turn);
    if (call->turn.state == TURN_HELD && goes_on) {
        /* The store drops a read at its deadline, but a write that has reached the log is still applied. */
        uint64_t late_us = call->step.kind == STEP_WRITE ? LATE_WRITE_TIMEOUTS * turn_timeout_us(&call->turn) : 0;
        uint64_t until_us = MIN(call->turn.until_us + late_us, a->now_us + a->request_timeout_us);
        turn_leave(&a->turns, call->party, &call->turn, request->id, request->group, until_us);
    } else {
        turn_end(&a->turns, call->party, &call->turn);
    }
}

static void follow_outage(struct requester *requester, struct request *request, const void *context)
{
    struct client_actor *a = requester->self;
    struct client_call *call = call_of_request(request);
    UNUSED(context);
    if (call->turn.state != TURN_HELD || call->step.state != STEP_SENT || call_is_in_parts(call)) {
        return;
    }
    const struct group_actors *to = routes_find(&a->routes, request->group);
    if (to != NULL && waits_for_leader(a, call, to)) {
        turn_end(&a->turns, call->party, &call->turn);
        turn_hold(&a->turns, call->party, &call->turn, LANE_NO_LEADER, call_step_bytes(call));
    }
}

/* A step whose call has ended gets no reply from a blocked group, and would hold up the steps for other partitions
 * until it expires. Its keys are no longer known, so all steps that span partitions count as affected. */
static bool may_be_blocked(const void *blocked, uint32_t group)
{
    return group == ROUTE_MULTI || outages_find(blocked, group) != NULL;
}

void calls_follow_outages(struct client_actor *a)
{
    if (has_blocked_group(a)) {
        requester_each(&a->requester, follow_outage, NULL);
    }
    if (a->state.blocked.count > 0) {
        turns_forget_left_if(&a->turns, may_be_blocked, &a->state.blocked);
    }
}

/* ---- steps that wait ------------------------------------------------------------------------- */

static void send_or_refuse(struct client_actor *a, struct client_call *call)
{
    bool has_waited = a->now_us - call->turn.since_us > OVERLOAD_WAIT_US;
    bool is_late = turn_is_late(&a->turns, &call->turn);
    bool has_hung_up = has_waited && connection_has_hung_up(call->connection);
    /* A client that has only closed its sending side still waits for the response. */
    bool is_useless = is_late || (has_hung_up && a->turns.lanes[call->turn.lane].meter.is_overloaded);
    if (is_late || has_hung_up) {
        turn_missed(&a->turns, call->party, &call->turn);
    }
    turn_end(&a->turns, call->party, &call->turn);
    if (is_useless) {
        call_step_refuse(a, call, call->turn.lane == LANE_NO_LEADER ? ERR_NO_LEADER : ERR_OVERLOAD);
    } else {
        turn_hold(&a->turns, call->party, &call->turn, call->turn.lane, call_step_bytes(call));
        call_send_again(a, call);
    }
}

static RARE void serve(struct client_actor *a, enum lane_kind lane)
{
    for (struct turn *turn; (turn = turns_next(&a->turns, lane)) != NULL;) {
        struct client_call *call = CONTAINER_OF(turn, struct client_call, turn);
        ASSERT(call->step.state == STEP_WAITS_FOR_TURN);
        send_or_refuse(a, call);
    }
}

void calls_send_waiting(struct client_actor *a)
{
    for (enum lane_kind lane = 0; lane < LANES; lane++) {
        if (a->turns.lanes[lane].waiting_count > 0) {
            serve(a, lane);
        }
    }
}
