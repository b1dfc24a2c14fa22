/* SPDX-License-Identifier: Apache-2.0 */
/* turns.c: see turns.h. */
#include "node/client/call/call.h"

#include "node/request/answers.h"

/* Of each lane of reads, for all client actors together. It allows about 7,000 small gets, or 32 to 500 lists. */
#define LANE_BUDGET        (UINT64_C(16) << 20)
#define ANSWER_WEIGHT_MAX  ((uint64_t)CALL_PART_BYTES)
#define LIST_WEIGHT_MIN    (UINT64_C(32) << 10) /* large lists may follow small ones at any time */
#define ANSWERS_IN_MEAN    8
#define WAITED_TO_LEFT_MAX 3 /* a step is sent only with a quarter of its time left */
/* Several nodes send writes to one leader, so each uses only this fraction of raft.uncommitted_bytes_max. */
#define UNCOMMITTED_SHARE 8

void turns_init(struct client_actor *a)
{
    for (size_t i = 0; i < LANES; i++) {
        bool reads = i == LANE_GETS || i == LANE_LISTS;
        uint64_t budget = reads ? LANE_BUDGET : a->config.raft.uncommitted_bytes_max / UNCOMMITTED_SHARE;
        a->lanes[i] = (struct lane){.budget = budget / MAX(a->config.client_threads, 1u)};
        TAILQ_INIT(&a->lanes[i].waiting);
    }
}

void turns_init_party(struct party_lane lanes[LANES])
{
    for (size_t i = 0; i < LANES; i++) {
        TAILQ_INIT(&lanes[i].waiting);
    }
    lanes[LANE_LISTS].answer_weight = lanes[LANE_RANGE_WRITES].answer_weight = ANSWER_WEIGHT_MAX;
}

/* ---- the lane of a step --------------------------------------------------------------------------- */

static enum lane_kind usual_lane(const struct client_call *call)
{
    if (call->step_is_write) {
        return call->has_ranges ? LANE_RANGE_WRITES : LANE_WRITES;
    }
    const struct query *q = call->kept->query;
    return (q->kind == QUERY_TXN ? call->has_ranges : query_may_be_large(q)) ? LANE_LISTS : LANE_GETS;
}

static bool has_outage(const struct client_actor *a)
{
    return a->state.leader_id == 0 || a->state.outages.count > 0;
}

static bool keys_are_down(void *actor, struct view key, struct view range_end)
{
    const struct client_actor *a = actor;
    size_t first = 0, last = 0;
    partition_map_span(a->routes.map, key, range_end, &first, &last);
    while (first <= last && outages_find(&a->state.outages, a->routes.map->items[first].group) == NULL) {
        first++;
    }
    return first <= last;
}

/* For a step of the multi actor. */
static bool any_group_is_down(struct client_actor *a, const struct client_call *call)
{
    struct command c = {0};
    struct txn_body *body = NULL;
    const struct query *q = call->step_is_write ? NULL : call->kept->query;
    if (!routes_have_map(&a->routes) || (q == NULL && command_decode(bytes_view(&call->command), &c) != OK)) {
        return false;
    }
    if (q != NULL ? q->kind != QUERY_TXN : c.op != COMMAND_TXN) {
        return q != NULL ? keys_are_down(a, q->key, q->range_end)
                         : c.op == COMMAND_DELETE_RANGE && keys_are_down(a, c.key, c.range_end);
    }
    bool is_down =
        txn_body_decode(q != NULL ? q->body : c.body, &body) == OK && txn_body_any_keys(body, keys_are_down, a);
    mem_free(body);
    return is_down;
}

static RARE bool waits_for_leader(struct client_actor *a, const struct client_call *call, const struct group_actors *to)
{
    bool needs_leader = call->step_is_write || (!call->kept->query->serializable && call->max_staleness_us == 0);
    if (needs_leader && a->state.leader_id == 0) {
        return true;
    }
    if (to->group == ROUTE_MULTI) {
        return any_group_is_down(a, call);
    }
    bool has_replica = to->link == 0; /* without one, the relay may find no node that answers */
    return (needs_leader || !has_replica) && outages_find(&a->state.outages, to->group) != NULL;
}

/* ---- turns ---------------------------------------------------------------------------------------- */

static bool has_room(const struct lane *lane, const struct party_lane *own)
{
    return lane->held < lane->budget || own->held == 0 || own->held < lane->budget / lane->holders;
}

static inline void hold(struct client_actor *a, struct client_call *call)
{
    struct lane *lane = &a->lanes[call->turn.lane];
    struct party_lane *own = &call->party->lanes[call->turn.lane];
    enum lane_kind usual = call->turn.usual;
    uint64_t answer = MAX(call->party->lanes[usual].answer_weight,
                          usual == LANE_LISTS || usual == LANE_RANGE_WRITES ? LIST_WEIGHT_MIN : 0);
    call->turn.state = TURN_HELD;
    call->turn.cost = LOAD_CALL_WEIGHT + call_step_bytes(call) + answer;
    lane->holders += own->held == 0;
    lane->held += call->turn.cost;
    own->held += call->turn.cost;
}

bool turn_take(struct client_actor *a, struct client_call *call, const struct group_actors *to)
{
    if (call->party == NULL || call->vital) {
        return true;
    }
    call->turn.usual = usual_lane(call);
    enum lane_kind kind = has_outage(a) && waits_for_leader(a, call, to) ? LANE_NO_LEADER : call->turn.usual;
    if (call->turn.state == TURN_HELD && (call->turn.lane == kind || kind != LANE_NO_LEADER)) {
        return true;
    }
    turn_end(a, call);
    struct lane *lane = &a->lanes[kind];
    struct party_lane *own = &call->party->lanes[kind];
    call->turn.lane = kind;
    if (TAILQ_EMPTY(&own->waiting)) {
        if (has_room(lane, own)) {
            hold(a, call);
            return true;
        }
        TAILQ_INSERT_TAIL(&lane->waiting, own, link);
        lane->waiting_count++;
    }
    TAILQ_INSERT_TAIL(&own->waiting, call, turn.link);
    call->turn.state = TURN_WAITS;
    return false;
}

void turn_take_now(struct client_actor *a, struct client_call *call)
{
    ASSERT(call->turn.state == TURN_NONE);
    call->turn.lane = call->turn.usual = LANE_LISTS;
    hold(a, call);
}

void turn_answered(struct client_call *call, uint64_t weight)
{
    uint64_t *mean = &call->party->lanes[call->turn.usual].answer_weight;
    *mean = MIN(*mean - *mean / ANSWERS_IN_MEAN + weight / ANSWERS_IN_MEAN, ANSWER_WEIGHT_MAX);
}

static void give_back(struct lane *lane, struct party_lane *own, uint64_t cost)
{
    own->held -= cost;
    lane->held -= cost;
    lane->holders -= own->held == 0;
}

void turn_end(struct client_actor *a, struct client_call *call)
{
    if (call->turn.state == TURN_NONE) {
        return;
    }
    struct lane *lane = &a->lanes[call->turn.lane];
    struct party_lane *own = &call->party->lanes[call->turn.lane];
    if (call->turn.state == TURN_HELD) {
        give_back(lane, own, call->turn.cost);
    } else {
        TAILQ_REMOVE(&own->waiting, call, turn.link);
        if (TAILQ_EMPTY(&own->waiting)) {
            TAILQ_REMOVE(&lane->waiting, own, link);
            lane->waiting_count--;
        }
    }
    call->turn.state = TURN_NONE;
}

static void follow_outage(struct requester *requester, struct request *step, const void *context)
{
    struct client_actor *a = requester->self;
    struct client_call *call = call_of_step(step);
    UNUSED(context);
    bool is_sent = call->turn.state == TURN_HELD && step->sent != REQUEST_SENT_NOTHING && !call->in_parts;
    const struct group_actors *to = is_sent ? routes_find(&a->routes, step->group) : NULL;
    if (to != NULL && waits_for_leader(a, call, to)) {
        turn_end(a, call);
        call->turn.lane = LANE_NO_LEADER;
        hold(a, call);
    }
}

void turns_follow_outages(struct client_actor *a)
{
    if (has_outage(a)) {
        requester_each(&a->requester, follow_outage, NULL);
    }
}

/* ---- turns whose call has ended ------------------------------------------------------------------- */

/* The budgets of the lanes limit their number. */
struct left_turn {
    struct deadline deadline;
    uint64_t id, cost;
    struct party *party;
    enum lane_kind lane;
};

static void left_turn_end(void *self, struct deadline *d)
{
    struct client_actor *a = self;
    struct left_turn *left = CONTAINER_OF(d, struct left_turn, deadline);
    deadlines_clear(&a->deadlines, d);
    (void)id_map_take(&a->left_turns, left->id);
    give_back(&a->lanes[left->lane], &left->party->lanes[left->lane], left->cost);
    party_drop(&a->shared.parties, left->party);
    mem_free(left);
}

void turn_leave(struct client_actor *a, struct client_call *call)
{
    bool goes_on = call->step.sent != REQUEST_SENT_NOTHING && call->step.read_id == 0; /* a long read is stopped */
    if (call->turn.state != TURN_HELD || !goes_on || !deadline_is_set(&call->deadline)) {
        turn_end(a, call);
        return;
    }
    struct left_turn *left = mem_alloc(sizeof(*left));
    *left = (struct left_turn){.deadline.expired = left_turn_end,
                               .id = call->step.id,
                               .cost = call->turn.cost,
                               .party = party_keep(call->party),
                               .lane = call->turn.lane};
    id_map_add(&a->left_turns, left->id, left);
    deadlines_set(&a->deadlines, &left->deadline, MIN(call->deadline.at_us, a->now_us + a->request_timeout_us));
    call->turn.state = TURN_NONE;
}

void turns_take_late_reply(struct client_actor *a, uint64_t id)
{
    struct left_turn *left = id_map_find(&a->left_turns, id);
    if (left != NULL) {
        left_turn_end(a, &left->deadline);
    }
}

void turns_forget_left(struct client_actor *a)
{
    void **all = id_map_list(&a->left_turns);
    for (void **at = all; *at != NULL; at++) {
        left_turn_end(a, &((struct left_turn *)*at)->deadline);
    }
    mem_free(all);
    id_map_free(&a->left_turns);
}

/* ---- steps that wait ------------------------------------------------------------------------------ */

/*
 * Refuses a step that has little time left. In a long queue each step would otherwise be sent just before its deadline, and
 * lose its turn a moment later. The group would then get all steps of the queue, as if there were no turns.
 */
static void send_or_refuse(struct client_actor *a, struct client_call *call)
{
    uint64_t waited_us = a->now_us - call->costs.since_us;
    if (deadline_is_set(&call->deadline) && a->now_us + waited_us / WAITED_TO_LEFT_MAX > call->deadline.at_us) {
        answer_error(a->links, call->step.id, call->turn.lane == LANE_NO_LEADER ? ERR_NO_LEADER : ERR_OVERLOAD);
    } else {
        hold(a, call);
        call_send_again(a, call);
    }
}

/* The parties send one step each in turn, until none of them has room. */
static RARE void serve(struct client_actor *a, struct lane *lane)
{
    for (size_t passed = 0; passed < lane->waiting_count;) {
        struct party_lane *own = TAILQ_FIRST(&lane->waiting);
        TAILQ_REMOVE(&lane->waiting, own, link);
        TAILQ_INSERT_TAIL(&lane->waiting, own, link);
        if (has_room(lane, own)) {
            struct client_call *call = TAILQ_FIRST(&own->waiting);
            turn_end(a, call);
            send_or_refuse(a, call);
            passed = 0;
        } else {
            passed++;
        }
    }
}

void turns_flush(struct client_actor *a)
{
    for (size_t i = 0; i < LANES; i++) {
        if (a->lanes[i].waiting_count > 0) {
            serve(a, &a->lanes[i]);
        }
    }
}
