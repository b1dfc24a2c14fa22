/* SPDX-License-Identifier: Apache-2.0 */
/* turns.c: see turns.h. */
#include "node/client/client_actor.h"

#include "node/answers.h"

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
    lanes[LANE_LISTS].answer_weight = ANSWER_WEIGHT_MAX;
}

static enum lane_kind usual_lane(const struct client_call *call)
{
    if (call->step_is_write) {
        return LANE_WRITES;
    }
    return query_may_be_large(call->kept->query) ? LANE_LISTS : LANE_GETS;
}

static bool waits_for_leader(const struct client_actor *a, const struct client_call *call, uint32_t group)
{
    const struct outages *outages = &a->state.outages;
    bool is_down = a->state.leader_id == 0 ||
                   (outages->count > 0 && (group == ROUTE_MULTI || outages_find(outages, group) != NULL));
    return is_down && (call->step_is_write || !call->kept->query->serializable);
}

static bool has_room(const struct lane *lane, const struct party_lane *own)
{
    return lane->held < lane->budget || own->held == 0 || own->held < lane->budget / lane->holders;
}

static inline void hold(struct client_actor *a, struct client_call *call)
{
    struct lane *lane = &a->lanes[call->turn.lane];
    struct party_lane *own = &call->party->lanes[call->turn.lane];
    enum lane_kind usual = call->turn.usual;
    uint64_t answer = MAX(call->party->lanes[usual].answer_weight, usual == LANE_LISTS ? LIST_WEIGHT_MIN : 0);
    call->turn.state = TURN_HELD;
    call->turn.cost = LOAD_CALL_WEIGHT + call_step_bytes(call) + answer;
    lane->holders += own->held == 0;
    lane->held += call->turn.cost;
    own->held += call->turn.cost;
}

bool turn_take(struct client_actor *a, struct client_call *call, uint32_t group)
{
    if (call->party == NULL || call->vital) {
        return true;
    }
    call->turn.usual = usual_lane(call);
    enum lane_kind kind = waits_for_leader(a, call, group) ? LANE_NO_LEADER : call->turn.usual;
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

void turn_end(struct client_actor *a, struct client_call *call)
{
    if (call->turn.state == TURN_NONE) {
        return;
    }
    struct lane *lane = &a->lanes[call->turn.lane];
    struct party_lane *own = &call->party->lanes[call->turn.lane];
    if (call->turn.state == TURN_HELD) {
        own->held -= call->turn.cost;
        lane->held -= call->turn.cost;
        lane->holders -= own->held == 0;
    } else {
        TAILQ_REMOVE(&own->waiting, call, turn.link);
        if (TAILQ_EMPTY(&own->waiting)) {
            TAILQ_REMOVE(&lane->waiting, own, link);
            lane->waiting_count--;
        }
    }
    call->turn.state = TURN_NONE;
}

/* A step that times out frees its turn, although the group still works on it. In a long queue every step would do so at once. */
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
