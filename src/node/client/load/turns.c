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

void turns_init(struct turns *turns, const struct config *config, struct parties *parties, struct deadlines *deadlines)
{
    *turns = (struct turns){.parties = parties, .deadlines = deadlines};
    for (size_t i = 0; i < LANES; i++) {
        bool reads = i == LANE_GETS || i == LANE_LISTS;
        uint64_t budget = reads ? LANE_BUDGET : config->raft.uncommitted_bytes_max / UNCOMMITTED_SHARE;
        turns->lanes[i] = (struct lane){.budget = budget / MAX(config->client_threads, 1u)};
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

static bool has_room(const struct lane *lane, const struct party_lane *own)
{
    return lane->held < lane->budget || own->held == 0 || own->held < lane->budget / lane->holders;
}

void turn_hold(struct turns *turns, struct party *party, struct turn *turn, enum lane_kind lane, uint64_t bytes)
{
    ASSERT(turn->state == TURN_NONE);
    struct lane *all = &turns->lanes[lane];
    struct party_lane *own = &party->lanes[lane];
    uint64_t answer = party->lanes[turn->usual].answer_weight;
    if (turn->usual == LANE_LISTS || turn->usual == LANE_RANGE_WRITES) {
        answer = MAX(answer, LIST_WEIGHT_MIN);
    }
    turn->state = TURN_HELD;
    turn->lane = lane;
    turn->cost = LOAD_CALL_WEIGHT + bytes + answer;
    all->holders += own->held == 0;
    all->held += turn->cost;
    own->held += turn->cost;
}

bool turn_take(struct turns *turns, struct party *party, struct turn *turn, enum lane_kind lane, uint64_t bytes)
{
    ASSERT(turn->state == TURN_NONE);
    struct lane *all = &turns->lanes[lane];
    struct party_lane *own = &party->lanes[lane];
    if (TAILQ_EMPTY(&own->waiting)) {
        if (has_room(all, own)) {
            turn_hold(turns, party, turn, lane, bytes);
            return true;
        }
        TAILQ_INSERT_TAIL(&all->waiting, own, link);
        all->waiting_count++;
    }
    TAILQ_INSERT_TAIL(&own->waiting, turn, link);
    turn->state = TURN_WAITS;
    turn->lane = lane;
    return false;
}

struct turn *turns_next(struct turns *turns, enum lane_kind lane)
{
    struct lane *all = &turns->lanes[lane];
    for (size_t passed = 0; passed < all->waiting_count; passed++) {
        struct party_lane *own = TAILQ_FIRST(&all->waiting);
        TAILQ_REMOVE(&all->waiting, own, link);
        TAILQ_INSERT_TAIL(&all->waiting, own, link);
        if (has_room(all, own)) {
            return TAILQ_FIRST(&own->waiting);
        }
    }
    return NULL;
}

void turn_answered(struct party *party, const struct turn *turn, uint64_t weight)
{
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
    uint64_t cost;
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

void turn_leave(struct turns *turns, struct party *party, struct turn *turn, uint64_t id, uint64_t until_us)
{
    ASSERT(turn->state == TURN_HELD);
    struct left_turn *left = mem_alloc(sizeof(*left));
    *left = (struct left_turn){.deadline.expired = left_turn_expired,
                               .turns = turns,
                               .party = party_keep(party),
                               .lane = turn->lane,
                               .id = id,
                               .cost = turn->cost};
    id_map_add(&turns->left, id, left);
    deadlines_set(turns->deadlines, &left->deadline, until_us);
    turn->state = TURN_NONE;
}

void turns_take_late_reply(struct turns *turns, uint64_t id)
{
    struct left_turn *left = id_map_find(&turns->left, id);
    if (left != NULL) {
        left_turn_end(left);
    }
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
