/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_slots.h: a table that says which peer actor talks to which node. The peer actors are made at the start, in an
 * array of fixed size (node.h). Whom each of them talks to changes with the members. Pure: names and addresses go in,
 * and the raft actor tells the peer actors what has changed in the table.
 *
 * The table has these nodes, in order of precedence:
 *   members      of the configuration, at the address that it names
 *   listed ones  those in the config file, whether or not they are members
 *   seeds        addresses to join by (`join`, and what DNS names); their names are not known yet
 *   strangers    nodes that called this one and may become members
 *
 * Whoever answers at a member's address gets its vote, so a member has a second address in only two cases:
 *  - The config file lists it there. That is how an operator moves members without a quorum. Once the cluster has
 *    changed the member's address away from the listed one, the entry is *outdated* until the list is edited.
 *  - The config file does not list it, and DNS discovery has replaced its IP address (peer_slots_moved_to).
 *
 * Invariants
 *  1. A name is in at most one slot, and this node's own name in none.
 *  2. A slot keeps its name as long as the name is needed, so that connections stay open.
 *  3. Two slots never lead to the same node for long. At the other end a new connection from this node replaces the one
 *     before, so two slots would disconnect each other forever. Therefore seeds are called only when they are needed.
 *  4. The first slots always belong to the members of the config file without this node, in its order. The rules of the
 *     first start (bootstrap.h) depend on it.
 */
#ifndef HOLDFAST_PEER_SLOTS_H
#define HOLDFAST_PEER_SLOTS_H

#include "config.h"
#include "node/message.h"

_Static_assert(PEER_SLOTS_MAX >= 2 * MEMBERS_MAX + CONFIG_JOIN_MAX, "listed ones, members, seeds");

#define PEER_SLOT_FINDS 2 /* enough to notice that there is more than one */

struct peer_slot {
    bool used;
    bool listed;                    /* by the config file; the slot is never freed */
    bool seed;                      /* by `join`; only a reload frees the slot, and its name may be unknown */
    bool found;                     /* by DNS; the slot is freed when DNS no longer names it */
    bool stranger;                  /* called this node; the slot is freed when another node needs it */
    bool resting;                   /* a seed without a name that is not called now */
    bool twin;                      /* the seed rests because it led to a node that has a slot of its own */
    char name[MEMBER_NAME_MAX + 1]; /* "": any node that answers at the address */
    char address[MEMBER_ADDRESS_MAX + 1];
    /* Attempts alternate between `address` and this one. "": there is no second address. */
    char second[MEMBER_ADDRESS_MAX + 1];
    bool is_stored;                     /* `address` has come from the configuration */
    uint64_t found_at[PEER_SLOT_FINDS]; /* hashes of other addresses from DNS at which the node has answered; 0: none */
};

struct peer_slots {
    size_t count; /* slots that have a peer actor */
    char own_name[MEMBER_NAME_MAX + 1];
    char own_address[MEMBER_ADDRESS_MAX + 1];
    struct outdated_addresses outdated;
    struct peer_slot items[PEER_SLOTS_MAX];
};

/* Fills the slots of the config file's members and join addresses. `count` is the number of slots, and must be enough
 * for all of them. */
void peer_slots_init(struct peer_slots *s, const struct config *config, size_t count);
/* Takes over what an earlier process has stored, unless the config file's list was edited since. Call it before the
 * first peer_slots_update. */
void peer_slots_recall(struct peer_slots *s, const struct outdated_addresses *stored);
/* Give the members of the configuration their slots, and free those of former members. Sets changed[i] for each slot
 * that has changed. */
void peer_slots_update(struct peer_slots *s, const struct configuration *configuration, bool changed[PEER_SLOTS_MAX]);
/* Whether one of the addresses from DNS is that of the node with this name and peer address. The host of a SRV record
 * may be the name, with or without a domain. */
bool peer_slots_seeds_name_node(const struct raft_seeds *seeds, const char *name, const char *peer);
/* Fill free slots for the addresses that DNS names now, and free those that it no longer names. An address that is in
 * the table already, or is this node's own, gets no slot. */
void peer_slots_seeds(struct peer_slots *s, const struct raft_seeds *seeds, bool changed[PEER_SLOTS_MAX]);
/* Replace the seeds of `join`. The new ones rest until peer_slots_rest wants them. */
void peer_slots_join(struct peer_slots *s, const struct config *config, bool changed[PEER_SLOTS_MAX]);
/* The slot of the name; SIZE_MAX: none. */
size_t peer_slots_find(const struct peer_slots *s, const char *name);
/* A slot for a node that called this one; SIZE_MAX: all are in use, or the address is invalid. */
size_t peer_slots_add_stranger(struct peer_slots *s, const char *name, const char *address);
/* The node that answered at a seed's address has this name. False: another slot has the name already, or it is this
 * node's own, so the seed's slot is not needed. */
bool peer_slots_name_seed(struct peer_slots *s, size_t at, const char *name);
/* The seed's address led to a node that has a slot of its own, or to this node, so the seed is not called for now. */
void peer_slots_rest_twin(struct peer_slots *s, size_t at);
/* Choose whether seeds without a name are called. `afresh`: call also those that led to a node with a slot of its own,
 * once. */
void peer_slots_rest(struct peer_slots *s, bool wanted, bool afresh, bool changed[PEER_SLOTS_MAX]);
/* An address from DNS has led to the node `name`, which has a slot of its own. Frees the slot `at`, and notes the
 * address for peer_slots_moved_to. */
void peer_slots_drop_found(struct peer_slots *s, size_t at, const char *name);
/* The address to which DNS has moved the member in slot `at`; borrowed from `dns`. NULL unless the member is known by
 * an IP address that DNS no longer names, and has answered at exactly one address that DNS does name. */
const char *peer_slots_moved_to(const struct peer_slots *s, size_t at, const struct raft_seeds *dns);
/* Sets the second address of a member that the config file does not list; "": none. Returns whether it has changed. */
bool peer_slots_set_second(struct peer_slots *s, size_t at, const char *address);

#endif
