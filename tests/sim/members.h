/* SPDX-License-Identifier: Apache-2.0 */
/*
 * members.h: in one run of three the members of the cluster change while other faults happen. This part decides how
 * such a cluster is bootstrapped, which machines join later, what operators request, and which machines lose their
 * disks or never come back. It also checks the result.
 *
 * The simulator stays within what the design promises to survive. A majority of the voters keeps its disks, in every
 * configuration that may be in force, also if the autopilot is about to change it. So only one disk is lost at a time,
 * and none while operators remove voters.
 *
 * Rules that are checked here, besides those of checks_members.h:
 *  1. The autopilot demotes a voter only if it promotes another node, or if there are more voters than the configured
 *     number. Trap 43
 *  2. A majority of the voters that a leader chooses is alive. Trap 43
 *  3. If an operator was told that a member is removed, it is removed for good.
 *  4. At the end every running node is a member or was removed. As many nodes vote as are configured and able to. No
 *     voter is dead that a standby could replace.
 *  5. After that no new term begins, although removed nodes may still run. Trap 7
 */
#ifndef HOLDFAST_SIM_MEMBERS_H
#define HOLDFAST_SIM_MEMBERS_H

#include "config.h"
#include "node/message.h"
#include "raft.h"

struct cluster;

#define MEMBERS_SLOTS 14 /* peer actors of a node: six other machines, join addresses, unlisted nodes */

struct members_plan {
    bool on;
    uint64_t random;
    size_t founders; /* machines that list each other; 1: the first one bootstraps alone */
    bool declared;   /* only declared nodes may join */
    uint32_t voters, heal_after_s, remove_after_s;
    size_t zones;           /* 0: the members have none */
    size_t modest;          /* this machine has leader priority 0; 0: none has */
    bool healed;            /* the run is over, and operators repair what is left */
    uint64_t risk_until_us; /* until then an operator may be removing voters */
    uint64_t counter;       /* of requests */
    struct members_asked {
        uint64_t request_id, id;
        size_t node;
        bool done;  /* the answer said that it was done */
    } removals[64]; /* the latest */
};

struct members_figures {
    uint64_t configurations, joint; /* configurations that leaders committed */
    uint64_t requests, removals_done, wiped, gone, returned;
};

/* Draw from the seed whether this run changes members, and how the cluster begins. node_count: all machines; changed
 * if members change. */
void members_draw(struct members_plan *plan, uint64_t seed, size_t *node_count);
/* Write the members and join addresses into the node's configuration. */
void members_config(const struct members_plan *plan, size_t node, struct config *config);
/* Time of the first start of a machine. */
uint64_t members_first_start_us(struct members_plan *plan, size_t node, uint64_t drawn_us);
/* Operators begin to change members, and machines to lose their disks. */
void members_begin(struct cluster *c);
/* This ends. Operators repair what is left. */
void members_heal(struct cluster *c);

/* An operator sends a request to a running node. Its answer is checked. */
void members_ask(struct cluster *c, size_t node, const struct member_request *request);
/* May the simulator destroy this node's disk, or damage its log? */
bool members_may_destroy(const struct cluster *c, size_t node);
/* A node that bootstrapped the cluster alone must not do so again when its disk is lost: operators list the other
 * members in its configuration. */
void members_name_others(struct cluster *c, size_t node);
/* The same. For a while other members may still take the former node for alive. */
void members_lost_disk(struct cluster *c, size_t node);
/* A leader has appended a new configuration. */
void members_changed(struct cluster *c, size_t node, const struct configuration *now);
/* A client got the state of the cluster as the answer to this request. */
void members_answered(struct cluster *c, size_t node, uint64_t request_id);
/* True if the node is in the committed configuration, or if members do not change in this run. */
bool members_has(const struct cluster *c, size_t node);
/* Rule 4 */
bool members_settled(const struct cluster *c);
/* Rule 3, at the end of the run. */
void members_finish(struct cluster *c);
/* Describe what members_settled still waits for, for a failure message. */
void members_say(const struct cluster *c, char *out, size_t size);

#endif
