/* SPDX-License-Identifier: Apache-2.0 */
/*
 * party.h: a *party* is a user or a client's address. This folder counts what each party does, and keeps one party from
 * taking what the others need. Each client actor does that for its own connections
 * (docs/decisions/0172-fair-shares.md).
 *
 * There is one rule: a party may use what is free, and when something runs short, the party that holds most gives way.
 * The resources differ in how a party can give way:
 *
 *   what runs short                            the party that holds most     where
 *   connections, calls, watchers and bytes     is refused                    node/pool_share.h
 *   the same, for calls without a proven user  loses its oldest call         strangers.h
 *   the time of the raft and apply actors      waits for its turn            turns.h
 *   the time of the password actor             waits for its turn            service/password_actor.c
 *
 * tally.h counts the work by user, address, prefix and key, for `holdfastctl top`.
 *
 * The party of a call is its proven user, or else its address. The party of a connection is that of its latest call.
 */
#ifndef HOLDFAST_CLIENT_PARTY_H
#define HOLDFAST_CLIENT_PARTY_H

#include "tally.h"
#include "turns.h"

#include "base/hash_table.h"

/* A user or an address. Each of its connections and calls holds a reference, and it is freed with the last one. */
struct party {
    struct hash_link link;
    uint64_t hash;
    size_t references;
    enum load_list list; /* LOAD_USERS or LOAD_ADDRESSES */
    uint64_t connections, watchers;
    uint64_t calls[2]; /* ordinary and long-lived ones */
    uint64_t bytes;    /* in flight, of its connections */
    struct load load;  /* work that has not been moved into the tally yet */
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
/* Removes the party from the table and frees it. Only party_drop calls it, when the last reference is gone. */
void party_free(struct parties *all, struct party *party);

/* Takes one more reference. */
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
