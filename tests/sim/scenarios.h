/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios.h: written schedules for whole nodes, beside those that seeds draw. They are situations that have lost data
 * or split clusters elsewhere, each with its trap. The same checks run as with seeds, and every scenario ends as every
 * run does (ending.h).
 *
 *     scenarios_tls.c      clusters that are half plain and half TLS
 *     scenarios_members.c  membership, traps 37 to 45
 *     scenarios_fleet.c    machines that come and go: first start from DNS, removal, zones, automatic replicas
 *     scenarios_lead.c     leases, transfers, disks, snapshots, traps 34, 35, 44 to 50
 *     scenarios_groups.c   several Raft groups in each node
 *     scenarios_promises.c what clients of whole nodes are promised: events, rights, healthy partitions
 *     scenarios_whole.c    the traps of partitions that concern data
 *     scenarios_pauses.c   how long clients wait if a node is killed in a split, merge, move or transaction
 *     scenarios_limits.c   the time limits of membership changes, hung disks, frozen leaders and floods
 *     scenarios_load.c     bounded files at full load, and goodput under overload
 *     scenarios_cold.c     reads that miss the page cache, beside clients of hot keys
 *     scenarios_repeats.c  clients that repeat calls and require a leader, as etcd's Go client does
 *     scenarios_wide.c     leases with more keys than one revision can number
 *     scenarios_revisions.c  late answers about revisions
 *     scenarios_time.c     cluster time, trap 53
 *     scenarios_clocks.c   clocks that are wrong, and the times of revisions, trap 69
 *     scenarios_sick.c     what clients get while a node is slow, full or half connected, traps 49, 70, 71
 *     scenarios_costs.c    the round trips and syncs of each kind of call
 *     scenarios_damage.c   damaged tables, and entries that one member applies wrongly
 *     scenarios_losses.c   lost files and older copies, traps 1, 22, 42
 *     scenarios_disasters.c  groups that lose their quorum for good, and their recovery
 *     scenarios_clones.c   cloned and resumed machines, trap 42
 *     scenarios_catch_up.c snapshots under continuous writes, traps 46, 48, 60
 */
#ifndef HOLDFAST_SIM_SCENARIOS_H
#define HOLDFAST_SIM_SCENARIOS_H

#include "cluster.h"

struct scenario {
    const char *name;
    size_t machines, founders; /* as members.h */
    uint32_t voters, heal_after_s;
    uint32_t election_timeout_ms;
    uint64_t log_keep_bytes;
    bool leader_lease;
    void (*prepare)(struct cluster *c); /* called before any node runs; NULL: nothing to do */
    void (*play)(struct cluster *c);
};

size_t scenario_count(void);
const char *scenario_name(size_t number);
/* The scenario's name and the seed decide all that is drawn. */
struct cluster *scenario_create(size_t number, uint64_t seed, bool verbose);
/* After it, all links work and all machines are on. */
void scenario_play(struct cluster *c, size_t number);

/* ---- for the scenarios ------------------------------------------------------------------------------------ */

/* In one seed of four, the cluster is in the middle of a change to TLS. */
void scenarios_tls_draw(struct cluster *c);
/* One seed in five has a page cache so small that most reads miss it, and pages may vanish before their retry. */
void scenarios_cold_draw(struct cluster *c);

extern const struct scenario scenarios_tls[];
extern const size_t scenarios_tls_count;
extern const struct scenario scenarios_pauses[];
extern const size_t scenarios_pauses_count;
extern const struct scenario scenarios_limits[];
extern const size_t scenarios_limits_count;
extern const struct scenario scenarios_load[];
extern const size_t scenarios_load_count;
extern const struct scenario scenarios_disasters[];
extern const size_t scenarios_disasters_count;
extern const struct scenario scenarios_cold[];
extern const size_t scenarios_cold_count;
extern const struct scenario scenarios_repeats[];
extern const size_t scenarios_repeats_count;
extern const struct scenario scenarios_wide[];
extern const size_t scenarios_wide_count;
extern const struct scenario scenarios_time[];
extern const size_t scenarios_time_count;
extern const struct scenario scenarios_clocks[];
extern const size_t scenarios_clocks_count;
extern const struct scenario scenarios_sick[];
extern const size_t scenarios_sick_count;
extern const struct scenario scenarios_costs[];
extern const size_t scenarios_costs_count;
extern const struct scenario scenarios_members[];
extern const size_t scenarios_members_count;
extern const struct scenario scenarios_fleet[];
extern const size_t scenarios_fleet_count;
extern const struct scenario scenarios_lead[];
extern const size_t scenarios_lead_count;
extern const struct scenario scenarios_losses[];
extern const size_t scenarios_losses_count;
extern const struct scenario scenarios_clones[];
extern const size_t scenarios_clones_count;
extern const struct scenario scenarios_catch_up[];
extern const size_t scenarios_catch_up_count;
extern const struct scenario scenarios_damage[];
extern const size_t scenarios_damage_count;
extern const struct scenario scenarios_groups[];
extern const size_t scenarios_groups_count;
extern const struct scenario scenarios_promises[];
extern const size_t scenarios_promises_count;
extern const struct scenario scenarios_whole[];
extern const size_t scenarios_whole_count;
extern const struct scenario scenarios_revisions[];
extern const size_t scenarios_revisions_count;

/* Ends all faults of links and disks. A scenario begins and ends so. */
void stage_calm(struct cluster *c);
void stage_start(struct cluster *c, size_t first, size_t count);
void stage_pass(struct cluster *c, uint64_t ms);
/* Run until is(c, argument) is true. The scenario fails if that takes longer than the limit. */
void stage_wait(struct cluster *c, bool (*is)(const struct cluster *c, size_t argument), size_t argument, uint64_t ms,
                const char *what);
void stage_expect(struct cluster *c, bool holds, const char *what);
/* Cut both directions. Messages on the way are lost. */
void stage_cut(struct cluster *c, size_t a, size_t b);
void stage_isolate(struct cluster *c, size_t node);
void stage_ask(struct cluster *c, size_t node, enum member_action action, uint64_t id);
void stage_policy(struct cluster *c, size_t node, uint32_t voters);
/* The process ends, and starts again only when the scenario starts it. */
void stage_crash(struct cluster *c, size_t node);
/* Tells a running node how much it may write to its disk, as the space actor would. 0: the disk is nearly full. */
#define STAGE_ROOM_BYTES (UINT64_C(1) << 40) /* plenty */
void stage_set_room(struct cluster *c, size_t node, uint64_t room_bytes);
uint64_t stage_id(const struct cluster *c, size_t node);
/* The node that has committed an entry in the group's newest term; SIZE_MAX: none. */
size_t stage_leader_of(const struct cluster *c, size_t group);
/* An actor pauses before one in so many messages of this kind, while the rest of its node goes on. */
void stage_hold_up(struct cluster *c, uint32_t kind, size_t one_in, uint64_t ms);

/* Conditions for stage_wait. */
bool stage_leads(const struct cluster *c, size_t node);
bool stage_leads_another(const struct cluster *c, size_t not_node);
/* The newest committed configuration has so many voters, and is not joint. */
bool stage_voters_are(const struct cluster *c, size_t count);
bool stage_members_are(const struct cluster *c, size_t count);
/* All members run, and have every committed entry. */
bool stage_all_caught_up(const struct cluster *c, size_t unused);
bool stage_is_off(const struct cluster *c, size_t node);
bool stage_is_gone(const struct cluster *c, size_t node);
/* With whole nodes: the split or merge of the map is in this enum transfer_phase. */
bool stage_is_in_phase(const struct cluster *c, size_t phase);

/* Wait until there is a leader, and the cluster has so many members, which have all entries. */
size_t stage_settle(struct cluster *c, size_t members);

#endif
