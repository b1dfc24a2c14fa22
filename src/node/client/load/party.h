/* SPDX-License-Identifier: Apache-2.0 */
/*
 * party.h: a *party* is a user or a client's address. This folder counts what each party does, and keeps one party from taking
 * what the others need. Each client actor does that for its own connections (docs/decisions/0172-fair-shares.md).
 *
 *   party.c     the parties of one client actor, and what they hold of the node's pools
 *   turns.c     the steps of a party wait while it has more than its share under way
 *   tally.c     counts work by user, address, prefix and key, for `holdfastctl top`
 *   slow_log.c  the log line of a slow call
 *
 * The party of a call is its proven user, or else its address. The party of a connection is that of its latest call.
 */
#ifndef HOLDFAST_CLIENT_PARTY_H
#define HOLDFAST_CLIENT_PARTY_H

#include "tally.h"
#include "turns.h"

#include "base/hash_table.h"

/* Its connections and calls keep it alive. */
struct party {
    struct hash_link link;
    uint64_t hash;
    size_t references;
    enum load_list list; /* LOAD_USERS or LOAD_ADDRESSES */
    uint64_t connections, watchers;
    uint64_t calls[2]; /* ordinary and long-lived ones */
    uint64_t bytes;    /* in flight, of its connections */
    struct load load;  /* that the tally does not have yet */
    struct party_lane lanes[LANES];
    char name[];
};

/* Zero-initialised is empty. */
struct parties {
    struct hash_table table;
    struct tally tally;
};

/* The party with this name. It is created if necessary. The caller gets a reference. */
struct party *party_take(struct parties *all, enum load_list list, struct view name);
/* For party_drop. */
void party_free(struct parties *all, struct party *party);

/* Another reference. */
static inline struct party *party_keep(struct party *party)
{
    party->references++;
    return party;
}

static inline void party_drop(struct parties *all, struct party *party)
{
    if (--party->references == 0) {
        party_free(all, party);
    }
}

#endif
