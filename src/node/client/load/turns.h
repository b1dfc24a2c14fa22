/* SPDX-License-Identifier: Apache-2.0 */
/*
 * turns.h: the reads and writes of a party (party.h) wait here while it has more than its share under way. The raft and apply
 * actors serve requests in the order of their arrival. So their queues must stay short, or one party would delay all others.
 *
 * Each kind of step has a *lane* with a budget, so that a party's puts do not wait behind its lists. A step costs its own size,
 * and the mean weight (api/load_table.h) of the party's last answers in that lane. While the budget is used up, only a party
 * that holds less than an equal part of it may send a step.
 *
 * Invariants
 *  1. The steps of a party in one lane are sent in the order of their arrival.
 *  2. A party is in the list of a lane exactly while steps of it wait there.
 */
#ifndef HOLDFAST_CLIENT_TURNS_H
#define HOLDFAST_CLIENT_TURNS_H

#include "base.h"

#include <sys/queue.h>

struct client_actor;
struct client_call;
struct group_actors;

#define TURN_LIST_WAIT_US UINT64_C(60000000)

enum lane_kind {
    LANE_GETS,
    LANE_LISTS, /* all reads that may visit many keys */
    LANE_WRITES,
    LANE_RANGE_WRITES, /* writes that may visit many keys */
    LANE_NO_LEADER,    /* steps that wait for an election must not hold up those for other partitions */
    LANES,
};

/* In each party. */
struct party_lane {
    uint64_t held;
    uint64_t answer_weight;
    TAILQ_HEAD(waiting_calls, client_call) waiting;
    TAILQ_ENTRY(party_lane) link;
};

/* In each call. */
struct turn {
    enum { TURN_NONE, TURN_WAITS, TURN_HELD } state;
    enum lane_kind lane;
    enum lane_kind usual; /* the lane of the step while its group has a leader */
    uint64_t cost;
    TAILQ_ENTRY(client_call) link;
};

/* In each client actor. */
struct lane {
    uint64_t budget, held;
    size_t holders, waiting_count; /* of parties */
    TAILQ_HEAD(waiting_parties, party_lane) waiting;
};

void turns_init(struct client_actor *a);
void turns_init_party(struct party_lane lanes[LANES]);

/* Whether the call's read or write may go to this group now. False: it waits, and turns_flush sends it. */
MUST_USE bool turn_take(struct client_actor *a, struct client_call *call, const struct group_actors *to);
/* For a further part of an answer. It never waits, so that few answers are begun at a time. */
void turn_take_now(struct client_actor *a, struct client_call *call);
/* The step has an answer of this weight. */
void turn_answered(struct client_call *call, uint64_t weight);
/* The step has ended. Harmless if it has no turn. */
void turn_end(struct client_actor *a, struct client_call *call);
/* The call gives its step up. A group may still work on it, so the party keeps the turn until the reply or the step's deadline. */
void turn_leave(struct client_actor *a, struct client_call *call);
void turns_take_late_reply(struct client_actor *a, uint64_t id);
/* Ends all turns that turn_leave has kept. */
void turns_forget_left(struct client_actor *a);
/* a->state has changed. Steps whose group has lost its leader move to LANE_NO_LEADER. */
void turns_follow_outages(struct client_actor *a);
/* At the end of each round: sends the steps whose turn has come. */
void turns_flush(struct client_actor *a);

#endif
