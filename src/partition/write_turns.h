/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_turns.h: the leaders of one node write in common *turns*. Then their writes share a round of the sequencer, a
 * write to each socket, and a sync on each node. docs/decisions/0139-many-groups.md has the numbers.
 *
 *  1. A leader has writes that need revisions, and *waits* for a turn.
 *  2. If no turn is under way, one begins for all leaders that wait. They ask the sequencer, and append.
 *  3. Each of them is *done* when its entries are on this node's disk. The turn ends with the last one, or at its
 *     deadline.
 *
 * So a single write begins its turn at once, and a turn never waits for the followers of a data group.
 * Turns only delay questions, as a network may. The order of revisions does not depend on them.
 */
#ifndef HOLDFAST_WRITE_TURNS_H
#define HOLDFAST_WRITE_TURNS_H

#include "base.h"

struct turn_leaders {
    void **items; /* the caller's handles */
    size_t count, capacity;
};

/* Zero-initialise it. */
struct write_turns {
    struct turn_leaders waiting, writing;
    uint64_t until_us; /* the deadline of the turn under way */
};

void write_turns_free(struct write_turns *t);

/* The leader needs the next turn. It does not call this again before it has got that turn. */
void write_turns_want(struct write_turns *t, void *leader);
/* The leader has written. Ignored if it is not in the turn under way. */
void write_turns_done(struct write_turns *t, const void *leader);

/* When the next turn can begin; UINT64_MAX: no leader waits. */
uint64_t write_turns_next_us(const struct write_turns *t);

/* Begins a turn of at most `length_us` if one is due. True: tell the leaders in t->writing. */
bool write_turns_begin(struct write_turns *t, uint64_t now_us, uint64_t length_us);

#endif
