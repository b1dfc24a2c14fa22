/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rivals.h: keeps two stores from serving behind one member list (docs/decisions/0250-one-store.md). It remembers the
 * rivals (rival.h) that this node has met recently, and decides whether the node must yield to one. No I/O or clock.
 *
 * A restored or recovered cluster starts *dormant*: it elects no leader, so it changes nothing and admits no node.
 *
 * Rules, of which the first that applies decides
 *  0. A sole voter yields if the members reject it as a clone. Any other clone lacks a quorum anyway.
 *  1. A dormant node yields to every rival. If that has served, it goes on yielding as in rule 3.
 *  2. No other node yields to a dormant rival. So a mistaken restore does not stop a running cluster.
 *  3. A node yields to its cluster's successor, whose clients have seen higher revisions. It goes on yielding while the
 *     successor is down, until that address answers for this cluster or as an empty node.
 *  4. A node does not yield to its cluster's predecessor. Nor does it yield to a cluster that has its own members, and
 *     is found only because the configuration file still has the address of a former member.
 *  5. A node yields to a sole voter, which may have acknowledged writes. Only the operator can choose between the two.
 *  6. Otherwise it yields, unless its cluster has most of the listed members, and more nodes than its rivals. So one
 *     node with a foreign disk does not stop a running cluster.
 *
 * Of two nodes that have the same member list and are each other's rivals, at least one yields.
 */
#ifndef HOLDFAST_RIVALS_H
#define HOLDFAST_RIVALS_H

#include "membership.h"
#include "rival.h"

#define RIVALS_MAX MEMBERS_MAX

struct met_rival {
    char node[MEMBER_ADDRESS_MAX + 1]; /* its name, or its address if this node has dialed it without a name */
    struct rival rival;
    uint64_t until_us; /* it is forgotten then, unless it is met again */
};

/* Zero-initialized is empty. Each node occurs once, and has a cluster id. */
struct rivals {
    size_t count;
    struct met_rival items[RIVALS_MAX];
};

/* What a node knows about its own cluster. */
struct rivals_own {
    bool dormant;
    bool may_be_clone; /* it is the sole voter, one member has rejected it as a clone, and none has called it */
    const struct configuration *configuration; /* borrowed */
    size_t listed_count;                       /* members in its configuration file */
    size_t connected_count;                    /* nodes of its cluster that it reaches, including itself */
};

enum yield { YIELD_NOT, YIELD_AS_CLONE, YIELD_AS_DORMANT, YIELD_TO_SUCCESSOR, YIELD_AS_EQUAL };

struct rivals_verdict {
    enum yield yield;
    const struct met_rival *to; /* valid until the rivals change; NULL for YIELD_NOT and YIELD_AS_CLONE */
};

/* node: copied. dormant: this node is. If the table is full, a new node is left out. */
void rivals_note(struct rivals *r, const char *node, struct rival rival, bool dormant, uint64_t until_us);
/* The node has answered, and is no rival. */
void rivals_forget(struct rivals *r, const char *node);
/* Forgets the rivals whose time is over. Returns when to call it again; UINT64_MAX: never. */
uint64_t rivals_expire(struct rivals *r, uint64_t now_us);

struct rivals_verdict rivals_judge(const struct rivals *r, const struct rivals_own *own);
/* Why the node yields, and what the operator can do. The texts have no double quotes. */
void rivals_reason(struct rivals_verdict verdict, char out[RIVAL_TEXT_MAX + 1]);
const char *rivals_advice(enum yield yield);

#endif
