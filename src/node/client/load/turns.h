/* SPDX-License-Identifier: Apache-2.0 */
/*
 * turns.h: the reads and writes of a party (party.h) wait here while it has more than its share under way. The raft and
 * apply actors serve requests in the order of their arrival. So their queues must stay short, or one party would delay
 * all others.
 *
 * Each kind of step has a *lane* with a window (lane_meter.h), so that a party's puts do not wait behind its lists. A
 * step costs its own size, and the mean weight (api/load_table.h) of the party's last answers in that lane. While the
 * window is full, only a party that holds less than an equal part of it may send a step.
 *
 * Invariants
 *  1. The steps of a party in one lane are sent in the order of their arrival.
 *  2. A party is in the list of a lane exactly while steps of it wait there.
 */
#ifndef HOLDFAST_CLIENT_TURNS_H
#define HOLDFAST_CLIENT_TURNS_H

#include "lane_meter.h"

#include "base/deadlines.h"
#include "base/id_map.h"
#include "config.h"

#include <sys/queue.h>

struct parties;
struct party;

#define TURN_LONG_WAIT_US      UINT64_C(60000000) /* a list or a large write may wait this long for its turn */
#define TURN_ANSWER_WEIGHT_MAX (UINT64_C(512) << 10)

enum lane_kind {
    LANE_GETS,
    LANE_LISTS, /* all reads that may visit many keys */
    LANE_WRITES,
    LANE_RANGE_WRITES, /* writes that may visit many keys */
    LANE_NO_LEADER,    /* steps that wait for an election or a quorum must not hold up other partitions */
    LANES,
};

/* The share that one party holds in one lane, and its steps that wait there. */
struct party_lane {
    uint64_t held, queued; /* costs */
    uint64_t answer_weight;
    uint64_t impatient_until_us; /* a step has missed its deadline, so new ones may be rejected */
    TAILQ_HEAD(waiting_turns, turn) waiting;
    TAILQ_ENTRY(party_lane) link;
};

/* The turn of the current step of one call. */
struct turn {
    enum { TURN_NONE, TURN_WAITS, TURN_HELD } state;
    enum lane_kind lane;
    enum lane_kind usual; /* the lane of the step while its group has a leader */
    uint64_t cost;
    uint64_t since_us; /* in this state */
    uint64_t until_us; /* the step's deadline */
    TAILQ_ENTRY(turn) link;
};

struct lane {
    uint64_t burst, budget; /* the window of an idle lane, and the largest one */
    uint64_t held, queued;
    struct lane_meter meter;
    size_t holders, waiting_count; /* the number of parties that hold turns, and of those that wait */
    TAILQ_HEAD(waiting_parties, party_lane) waiting;
};

/* The lanes of one client actor. */
struct turns {
    struct lane lanes[LANES];
    struct id_map left; /* the turns that turn_leave has kept, by the id of their step */
    struct parties *parties;
    struct deadlines *deadlines;
    const uint64_t *now_us;
};

/* parties, deadlines and the actor's time are borrowed for as long as `turns` is used. */
void turns_init(struct turns *turns, const struct config *config, struct parties *parties, struct deadlines *deadlines,
                const uint64_t *now_us);
void turns_init_party(struct party_lane lanes[LANES]);

/* Asks for a turn for a step of this many bytes. turn->usual and turn->until_us must be set. False: it waits until
 * turns_next returns it. */
MUST_USE bool turn_take(struct turns *turns, struct party *party, struct turn *turn, enum lane_kind lane,
                        uint64_t bytes);
/* Whether to reject a new step: the lane is overloaded, the party has missed deadlines, and the step would wait for
 * longer than wait_max_us. */
MUST_USE bool turns_reject(struct turns *turns, const struct party *party, enum lane_kind lane, uint64_t wait_max_us);
/* Whether a waiting step is one of a few large ones that exceed their lane's budget. That is no overload. */
bool turn_waits_behind_few(const struct turns *turns, const struct turn *turn);
/* Whether a waiting step has too little time left to be sent. */
bool turn_is_late(const struct turns *turns, const struct turn *turn);
/* As turn_take, but the step gets its turn even if the lane has no room. */
void turn_hold(struct turns *turns, struct party *party, struct turn *turn, enum lane_kind lane, uint64_t bytes);
/* The oldest waiting step of the next party that has room, or one that is late; NULL: there is none. The caller must
 * end its wait with turn_end. */
struct turn *turns_next(struct turns *turns, enum lane_kind lane);
/* The step has an answer of this weight. */
void turn_answered(struct turns *turns, struct party *party, const struct turn *turn, uint64_t weight);
/* The step has run out of time, or its client has given up. */
void turn_missed(struct turns *turns, struct party *party, const struct turn *turn);
/* The step no longer holds its turn, or no longer waits for one. Harmless if it does neither; party may then be
 * NULL. */
void turn_end(struct turns *turns, struct party *party, struct turn *turn);

/* As turn_end, but the party keeps the cost until turns_take_late_reply gets this id, or at most until until_us. The
 * step was sent to this group. */
void turn_leave(struct turns *turns, struct party *party, struct turn *turn, uint64_t id, uint32_t group,
                uint64_t until_us);
void turns_take_late_reply(struct turns *turns, uint64_t id);
/* Ends the turns that turn_leave has kept for the groups that match, except those in LANE_NO_LEADER. */
void turns_forget_left_if(struct turns *turns, bool (*matches)(const void *context, uint32_t group),
                          const void *context);
/* Ends all turns that turn_leave has kept. */
void turns_forget_left(struct turns *turns);

static inline uint64_t turn_timeout_us(const struct turn *turn)
{
    return turn->until_us - MIN(turn->since_us, turn->until_us);
}

#endif
