/* SPDX-License-Identifier: Apache-2.0 */
/*
 * groups.h: several Raft groups in the simulated nodes. Each data group has the same checks as group 0: every rule of
 * checkers.h and checks_members.h, a model of what it committed, and clients whose answers must be linearizable.
 *
 * All founders of a group must begin with the same entry 1. The model takes that entry as committed when the first of them
 * begins, so a different one on another node breaks RULE_STATE_MACHINE_SAFETY.
 */
#ifndef HOLDFAST_SIM_GROUPS_H
#define HOLDFAST_SIM_GROUPS_H

#include "checkers.h"
#include "clients.h"
#include "node/groups/group_links.h"
#include "node/groups/retired.h"
#include "placements.h"

#define SIM_GROUPS_MAX 64

struct cluster;

/* A data group. */
struct sim_group {
    struct cluster *cluster;
    uint32_t number;
    struct checks checks;
    struct history history;
    struct watch_history watches;
};

struct sim_groups {
    size_t count;                           /* of data groups */
    struct revision_order order;            /* of group 0, too */
    struct sim_group items[SIM_GROUPS_MAX]; /* item i is group i + 1 */
    struct partition_map map;               /* as in the configuration of the nodes */
    struct placements placements;
};

#define GROUPS_MULTI_CLIENTS 2 /* the last clients of a node: the relay and the multi actor */

/* The nodes run so many groups beside group 0. Call it before a node runs. */
void groups_use(struct cluster *c, size_t count);
void groups_free(struct cluster *c);

/* Add the clients of the groups to the actors of a node that starts, and its groups actor. */
void groups_create(struct cluster *c, size_t node, const struct peer_hello *hello);
/* The checks that a message between two actors concerns. */
struct checks *groups_checks_of(struct cluster *c, const struct msg *m);
void groups_sent(struct cluster *c, size_t node, const struct msg *m);
/* An actor has handled a batch of messages. */
void groups_ran(struct cluster *c, size_t node, const struct actor *a);
/* Loss and damage of a disk concern all groups of its node. */
void groups_down(struct cluster *c, size_t node);
void groups_excuse(struct cluster *c, size_t node);
void groups_forget(struct cluster *c, size_t node);
void groups_go_back(struct cluster *c, size_t node);
void groups_wiped(struct cluster *c, size_t node);

/* ---- for the end of a run, after all faults ---------------------------------------------------------- */

/* Every member runs all groups, has applied everything in them, and may vote. */
bool groups_applied(const struct cluster *c);
bool groups_leases_ended(const struct cluster *c);
bool groups_watches_done(const struct cluster *c);
/* Compare the states of all nodes, and judge the histories. */
void groups_finish(struct cluster *c);

#endif
