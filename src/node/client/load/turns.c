/* SPDX-License-Identifier: Apache-2.0 */
/* turns.c: see turns.h. */
#include "party.h"

/* The budget of each lane of reads, for all client actors together. It allows about 7,000 small gets, or 32 to 500
 * lists. */
#define LANE_BUDGET (UINT64_C(16) << 20)
/* The least that a list costs. A party whose last lists were small may send a large one at any time. */
#define LIST_WEIGHT_MIN (UINT64_C(32) << 10)
#define ANSWERS_IN_MEAN 8
/* Several nodes send writes to one leader, so each uses only this fraction of raft.uncommitted_bytes_max. */
#define UNCOMMITTED_SHARE 8
#define LANE_BURST        (UINT64_C(512) << 10) /* of one client actor: about 200 small steps */
/* Under overload, the first steps of all parties together may fill this many windows. */
#define WINDOWS_MAX 2
/* Without overload, a window fits this many steps. One large step at a time would multiply a slow node's latency. */
#define WINDOW_STEPS_MIN 4
#define FEW_STEPS        16 /* see turn_waits_behind_few */

/* The steps of these lanes may take long, and do not wait for each other in the store. */
static bool is_wide(enum lane_kind lane)
{
    return lane == LANE_LISTS || lane == LANE_NO_LEADER;
}

void turns_init(struct turns *turns, const struct config *config, struct parties *parties, struct deadlines *deadlines,
                const uint64_t *now_us)
{
    *turns = (struct turns){.parties = parties, .deadlines = deadlines, .now_us = now_us};
    for (size_t i = 0; i < LANES; i++) {
        bool reads = i == LANE_GETS || i == LANE_LISTS;
        uint64_t budget = reads ? LANE_BUDGET : config->raft.uncommitted_bytes_max / UNCOMMITTED_SHARE;
        budget /= MAX(config->client_threads, 1u);
        bool has_small_steps = i == LANE_GETS || i == LANE_WRITES;
        turns->lanes[i] = (struct lane){.burst = has_small_steps ? MIN(LANE_BURST, budget) : budget, .budget = budget};
        TAILQ_INIT(&turns->lanes[i].waiting);
    }
}

void turns_init_party(struct party_lane lanes[LANES])
{
    for (size_t i = 0; i < LANES; i++) {
        TAILQ_INIT(&lanes[i].waiting);
    }
    lanes[LANE_LISTS].answer_weight = lanes[LANE_RANGE_WRITES].answer_weight = TURN_ANSWER_WEIGHT_MAX;
}

/* ---- turns ----------------------------------------------------------------------------------- */

/* The lane, with its meter up to date. */
static struct lane *lane_now(struct turns *turns, enum lane_kind kind)
{
    struct lane *lane = &turns->lanes[kind];
    if (*turns->now_us >= lane->meter.period_end_us) {
        lane_meter_advance(&lane->meter, *turns->now_us);
        lane->meter.period.had_queue = lane->waiting_count > 0;
    }
    return lane;
}

static uint64_t window_for(const struct lane *lane, const struct turn *turn, uint64_t now_us)
{
    uint64_t window = lane_meter_window(&lane->meter, lane->burst, turn_timeout_us(turn));
    uint64_t overdue = lane_meter_overdue_window(&lane->meter, now_us - turn->since_us, turn_timeout_us(turn));
    window = MAX(window, overdue);
    if (!lane->meter.is_overloaded) {
        window = MAX(window, WINDOW_STEPS_MIN * turn->cost);
    }
    return MIN(window, lane->budget);
}

static bool has_room(const struct lane *lane, const struct party_lane *own, const struct turn *turn, uint64_t now_us)
{
    /* One slow list is no congestion. */
    bool is_tight =
        is_wide(turn->lane) ? lane->meter.is_overloaded : lane_meter_is_congested(&lane->meter, turn_timeout_us(turn));
    if (!is_tight && lane->held < lane->burst) {
        return true;
    }
    uint64_t window = window_for(lane, turn, now_us);
    if (lane->held < window) {
        return true;
    }
    /* With thousands of parties, even one step of each is too much. */
    if (lane->meter.is_overloaded && lane->holders > WINDOWS_MAX * window / turn->cost + 1) {
        return false;
    }
    return own->held == 0 || own->held < window / lane->holders;
}

static void begin(const struct turns *turns, const struct party *party, struct turn *turn, enum lane_kind lane,
                  uint64_t bytes)
{
    ASSERT(turn->state == TURN_NONE);
    uint64_t answer = party->lanes[turn->usual].answer_weight;
    if (turn->usual == LANE_LISTS || turn->usual == LANE_RANGE_WRITES) {
        answer = MAX(answer, LIST_WEIGHT_MIN);
    }
    turn->lane = lane;
    turn->cost = LOAD_CALL_WEIGHT + bytes + answer;
    turn->since_us = *turns->now_us;
}

static void hold(struct lane *all, struct party_lane *own, struct turn *turn)
{
    turn->state = TURN_HELD;
    all->holders += own->held == 0;
    all->held += turn->cost;
    own->held += turn->cost;
}

void turn_hold(struct turns *turns, struct party *party, struct turn *turn, enum lane_kind lane, uint64_t bytes)
{
    begin(turns, party, turn, lane, bytes);
    hold(&turns->lanes[lane], &party->lanes[lane], turn);
}

bool turn_take(struct turns *turns, struct party *party, struct turn *turn, enum lane_kind lane, uint64_t bytes)
{
    struct lane *all = lane_now(turns, lane);
    struct party_lane *own = &party->lanes[lane];
    begin(turns, party, turn, lane, bytes);
    if (TAILQ_EMPTY(&own->waiting)) {
        if (has_room(all, own, turn, *turns->now_us)) {
            hold(all, own, turn);
            return true;
        }
        TAILQ_INSERT_TAIL(&all->waiting, own, link);
        all->waiting_count++;
    }
    TAILQ_INSERT_TAIL(&own->waiting, turn, link);
    turn->state = TURN_WAITS;
    all->queued += turn->cost;
    own->queued += turn->cost;
    all->meter.period.had_queue = true;
    return false;
}

bool turns_reject(struct turns *turns, const struct party *party, enum lane_kind lane, uint64_t wait_max_us)
{
    struct lane *all = lane_now(turns, lane);
    uint64_t ahead = MIN(party->lanes[lane].queued * all->waiting_count, all->queued); /* the parties take turns */
    bool fits = wait_max_us > 0 && ahead <= lane_meter_cost_within(&all->meter, wait_max_us);
    if (all->meter.rejects_until_us == 0 || fits || *turns->now_us >= party->lanes[lane].impatient_until_us) {
        return false;
    }
    all->meter.period.rejected++;
    return true;
}

bool turn_waits_behind_few(const struct turns *turns, const struct turn *turn)
{
    ASSERT(turn->state == TURN_WAITS);
    const struct lane *lane = &turns->lanes[turn->lane];
    uint64_t total = lane->held + lane->queued;
    return turn->lane != LANE_NO_LEADER && total > lane->budget && total <= FEW_STEPS * turn->cost;
}

/* In a long queue each step would otherwise be sent just before its deadline, and the store would work in vain. */
bool turn_is_late(const struct turns *turns, const struct turn *turn)
{
    ASSERT(turn->state == TURN_WAITS);
    const struct lane_meter *meter = &turns->lanes[turn->lane].meter;
    uint64_t quarter_us = turn_timeout_us(turn) / 4;
    uint64_t needed_us = MIN(quarter_us + meter->recent_us, 3 * quarter_us);
    needed_us = MAX(needed_us, meter->is_overloaded ? 2 * quarter_us : 0);
    return *turns->now_us + needed_us > turn->until_us;
}

struct turn *turns_next(struct turns *turns, enum lane_kind lane)
{
    struct lane *all = lane_now(turns, lane);
    for (size_t passed = 0; passed < all->waiting_count; passed++) {
        struct party_lane *own = TAILQ_FIRST(&all->waiting);
        TAILQ_REMOVE(&all->waiting, own, link);
        TAILQ_INSERT_TAIL(&all->waiting, own, link);
        struct turn *oldest = TAILQ_FIRST(&own->waiting);
        if (has_room(all, own, oldest, *turns->now_us) || turn_is_late(turns, oldest)) {
            return oldest;
        }
    }
    return NULL;
}

static void count_done(struct turns *turns, enum lane_kind kind, uint64_t cost, uint64_t sent_us)
{
    struct lane *lane = lane_now(turns, kind);
    uint64_t took_us = *turns->now_us - sent_us + 1;
    if (lane->meter.period.fastest_us == 0 || took_us < lane->meter.period.fastest_us) {
        lane->meter.period.fastest_us = took_us;
        lane->meter.base_us = MIN(lane->meter.base_us, took_us);
    }
    lane->meter.period.done++;
    lane->meter.period.done_cost += cost;
}

void turn_missed(struct turns *turns, struct party *party, const struct turn *turn)
{
    if (turn->state != TURN_NONE && turn->lane != LANE_NO_LEADER) {
        lane_now(turns, turn->lane)->meter.period.missed++;
        party->lanes[turn->lane].impatient_until_us = *turns->now_us + METER_REJECT_MAX_US;
    }
}

void turn_answered(struct turns *turns, struct party *party, const struct turn *turn, uint64_t weight)
{
    ASSERT(turn->state == TURN_HELD);
    count_done(turns, turn->lane, turn->cost, turn->since_us);
    uint64_t *mean = &party->lanes[turn->usual].answer_weight;
    *mean = MIN(*mean - *mean / ANSWERS_IN_MEAN + weight / ANSWERS_IN_MEAN, TURN_ANSWER_WEIGHT_MAX);
}

static void give_back(struct lane *lane, struct party_lane *own, uint64_t cost)
{
    ASSERT(cost <= own->held);
    ASSERT(own->held <= lane->held);
    own->held -= cost;
    lane->held -= cost;
    lane->holders -= own->held == 0;
}

void turn_end(struct turns *turns, struct party *party, struct turn *turn)
{
    if (turn->state == TURN_NONE) {
        return;
    }
    struct lane *lane = &turns->lanes[turn->lane];
    struct party_lane *own = &party->lanes[turn->lane];
    if (turn->state == TURN_HELD) {
        give_back(lane, own, turn->cost);
    } else {
        ASSERT(turn->cost <= own->queued && own->queued <= lane->queued);
        own->queued -= turn->cost;
        lane->queued -= turn->cost;
        TAILQ_REMOVE(&own->waiting, turn, link);
        if (TAILQ_EMPTY(&own->waiting)) {
            TAILQ_REMOVE(&lane->waiting, own, link);
            lane->waiting_count--;
        }
    }
    turn->state = TURN_NONE;
}

/* ---- turns whose call has ended -------------------------------------------------------------- */

/* The cost of a step whose call has ended, while a group may still work on it. The budgets of the lanes limit how many
 * of these there are. */
struct left_turn {
    struct deadline deadline;
    struct turns *turns;
    struct party *party;
    enum lane_kind lane;
    uint64_t id;
    uint32_t group;
    uint64_t cost;
    uint64_t sent_us;
};

static void left_turn_end(struct left_turn *left)
{
    struct turns *turns = left->turns;
    deadlines_clear(turns->deadlines, &left->deadline);
    (void)id_map_take(&turns->left, left->id);
    give_back(&turns->lanes[left->lane], &left->party->lanes[left->lane], left->cost);
    party_drop(turns->parties, left->party);
    mem_free(left);
}

static void left_turn_expired(void *self, struct deadline *d)
{
    UNUSED(self);
    left_turn_end(CONTAINER_OF(d, struct left_turn, deadline));
}

void turn_leave(struct turns *turns, struct party *party, struct turn *turn, uint64_t id, uint32_t group,
                uint64_t until_us)
{
    ASSERT(turn->state == TURN_HELD);
    struct left_turn *left = mem_alloc(sizeof(*left));
    *left = (struct left_turn){.deadline.expired = left_turn_expired,
                               .turns = turns,
                               .party = party_keep(party),
                               .lane = turn->lane,
                               .id = id,
                               .group = group,
                               .cost = turn->cost,
                               .sent_us = turn->since_us};
    id_map_add(&turns->left, id, left);
    deadlines_set(turns->deadlines, &left->deadline, until_us);
    turn->state = TURN_NONE;
}

void turns_take_late_reply(struct turns *turns, uint64_t id)
{
    struct left_turn *left = id_map_find(&turns->left, id);
    if (left != NULL) {
        count_done(turns, left->lane, left->cost, left->sent_us);
        left_turn_end(left);
    }
}

void turns_forget_left_if(struct turns *turns, bool (*matches)(const void *context, uint32_t group),
                          const void *context)
{
    void **all = id_map_list(&turns->left);
    for (void **at = all; *at != NULL; at++) {
        struct left_turn *left = *at;
        if (left->lane != LANE_NO_LEADER && matches(context, left->group)) {
            left_turn_end(left);
        }
    }
    mem_free(all);
}

void turns_forget_left(struct turns *turns)
{
    void **all = id_map_list(&turns->left);
    for (void **at = all; *at != NULL; at++) {
        left_turn_end(*at);
    }
    mem_free(all);
    id_map_free(&turns->left);
}
