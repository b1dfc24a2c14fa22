/* SPDX-License-Identifier: Apache-2.0 */
/* scenarios.c: see scenarios.h. Functions that all scenarios use. */
#include "scenarios.h"

#include "node/cluster/duties_state.h"
#include "node/consensus/raft_state.h"
#include "whole.h"

#include <string.h>

#define LOOK_US 1000

static const struct {
    const struct scenario *items;
    const size_t *count;
} families[] = {
    {scenarios_members, &scenarios_members_count},
    {scenarios_lead, &scenarios_lead_count},
    {scenarios_losses, &scenarios_losses_count},
    {scenarios_groups, &scenarios_groups_count},
    {scenarios_whole, &scenarios_whole_count},
    {scenarios_promises, &scenarios_promises_count},
    {scenarios_tls, &scenarios_tls_count},
    {scenarios_time, &scenarios_time_count},
    {scenarios_pauses, &scenarios_pauses_count},
    {scenarios_wide, &scenarios_wide_count},
    {scenarios_revisions, &scenarios_revisions_count},
    {scenarios_damage, &scenarios_damage_count},
    {scenarios_fleet, &scenarios_fleet_count},
    {scenarios_repeats, &scenarios_repeats_count},
    {scenarios_clocks, &scenarios_clocks_count},
    {scenarios_sick, &scenarios_sick_count},
    {scenarios_costs, &scenarios_costs_count},
    {scenarios_limits, &scenarios_limits_count},
    {scenarios_load, &scenarios_load_count},
    {scenarios_clones, &scenarios_clones_count},
    {scenarios_catch_up, &scenarios_catch_up_count},
    {scenarios_cold, &scenarios_cold_count},
    {scenarios_disasters, &scenarios_disasters_count},
};

static const struct scenario *scenario_of(size_t number)
{
    size_t family = 0;
    while (number >= *families[family].count) {
        number -= *families[family].count;
        family++;
    }
    return &families[family].items[number];
}

size_t scenario_count(void)
{
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(families); i++) {
        count += *families[i].count;
    }
    return count;
}

const char *scenario_name(size_t number)
{
    return scenario_of(number)->name;
}

void stage_calm(struct cluster *c)
{
    const struct disk_faults disk = {.sync_us_min = 50, .sync_us_max = 500};
    const struct net_faults links = {.delay_us_min = 100, .delay_us_max = 1500};
    const struct runner_pace pace = {.hop_us_min = 1, .hop_us_max = 30, .handle_us = 2};
    for (size_t i = 0; i < c->node_count; i++) {
        disk_set_faults(c->disk, i + 1, &disk);
        runner_pause_node(c->runner, i + 1, 0);
        for (size_t k = 0; k < c->node_count; k++) {
            net_set_link_delay(c->net, i, k, 0);
            net_set_link_loss(c->net, i, k, 0);
        }
    }
    net_heal_all(c->net);
    net_set_faults(c->net, &links);
    runner_set_pace(c->runner, &pace);
    c->scenario_state.sent = c->scenario_state.lasts ? c->scenario_state.sent : NULL;
    c->dies_at_installs = false;
    c->loses_files = false;
}

struct cluster *scenario_create(size_t number, uint64_t seed, bool verbose)
{
    const struct scenario *s = scenario_of(number);
    seed += checksum64(view_of_text(s->name));
    const struct members_plan plan = {
        .on = true, .random = seed, .founders = s->founders, .voters = s->voters, .heal_after_s = s->heal_after_s};
    struct cluster *c = cluster_create(seed, s->machines, &plan, verbose);
    c->restarts = false;
    c->load = (struct client_load){.key_count = 3,
                                   .slots = 2,
                                   .think_us_max = 40000,
                                   .timeout_us_min = 300000,
                                   .timeout_us_max = 1000000,
                                   .put_of_100 = 40,
                                   .delete_of_100 = 5,
                                   .value_bytes_max = 40};
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        config->raft.election_timeout_ms = s->election_timeout_ms;
        config->raft.heartbeat_ms = s->election_timeout_ms / 5;
        config->raft.idle_heartbeat_ms = 0;
        config->raft.leader_lease = s->leader_lease;
        config->raft.log_keep_bytes = s->log_keep_bytes;
        config->raft.window_bytes = 1 << 20;
        config->raft.append_bytes_max = 1 << 20;
        config->raft.apply_bytes_max = 1 << 20;
        config->raft.uncommitted_bytes_max = 1 << 20;
        config->kv.flush_interval_ms = 50;
        config->compaction.keep_s = 2;
        runner_set_clock(c->runner, i + 1, 1000000 * i, 0);
    }
    stage_calm(c);
    if (s->prepare != NULL) {
        s->prepare(c);
    }
    return c;
}

void scenario_play(struct cluster *c, size_t number)
{
    scenario_of(number)->play(c);
    stage_calm(c);
    c->restarts = true;
    c->restart_us_max = 1000000;
    for (size_t i = 0; i < c->node_count && !c->failed; i++) {
        if (c->machines[i].state == MACHINE_OFF) {
            cluster_start_node(c, i);
        }
    }
    stage_pass(c, 3000);
}

/* ---- tools for scenarios ---------------------------------------------------------------------------- */

void stage_start(struct cluster *c, size_t first, size_t count)
{
    for (size_t i = first; i < first + count; i++) {
        cluster_start_node(c, i);
    }
}

void stage_pass(struct cluster *c, uint64_t ms)
{
    if (!c->failed) {
        runner_run(c->runner, runner_now_us(c->runner) + ms * 1000);
    }
}

void stage_wait(struct cluster *c, bool (*is)(const struct cluster *c, size_t argument), size_t argument, uint64_t ms,
                const char *what)
{
    uint64_t end_us = runner_now_us(c->runner) + ms * 1000;
    while (!c->failed && !is(c, argument)) {
        if (runner_now_us(c->runner) >= end_us) {
            cluster_fail(c, "waited in vain for %" PRIu64 " ms until %s", ms, what);
            return;
        }
        runner_run(c->runner, runner_now_us(c->runner) + LOOK_US);
    }
}

void stage_expect(struct cluster *c, bool holds, const char *what)
{
    if (!holds && !c->failed) {
        cluster_fail(c, "this should be true: %s", what);
    }
}

void stage_cut(struct cluster *c, size_t a, size_t b)
{
    net_cut(c->net, a, b, false);
    net_cut(c->net, b, a, false);
}

void stage_isolate(struct cluster *c, size_t node)
{
    for (size_t i = 0; i < c->node_count; i++) {
        if (i != node) {
            stage_cut(c, i, node);
        }
    }
}

void stage_set_room(struct cluster *c, size_t node, uint64_t room_bytes)
{
    const struct raft_actor *raft = runner_private_of(c->machines[node].actors->raft);
    const struct group_links *groups = &raft->duties->groups;
    for (const struct group_actors *g = groups->items; g < groups->items + groups->count; g++) {
        if (g->group != GROUP_BATCHER) {
            struct raft_space *m = MSG_NEW(struct raft_space, RAFT_SPACE, NULL);
            m->group = g->group;
            m->usage = (struct disk_usage){
                .free_bytes = MAX(room_bytes, UINT64_C(1)), .room_bytes = room_bytes, .low = room_bytes == 0};
            ACTOR_SEND(g->raft, m);
        }
    }
}

void stage_ask(struct cluster *c, size_t node, enum member_action action, uint64_t id)
{
    const struct member_request request = {.action = action, .id = id};
    members_ask(c, node, &request);
}

void stage_policy(struct cluster *c, size_t node, uint32_t voters)
{
    const struct member_request request = {.action = MEMBER_POLICY, .set_voters = true, .policy = {.voters = voters}};
    members_ask(c, node, &request);
}

void stage_crash(struct cluster *c, size_t node)
{
    cluster_crash_node(c, node, DISK_CUT_PROCESS);
}

uint64_t stage_id(const struct cluster *c, size_t node)
{
    return c->checks.nodes[node].member_id;
}

size_t stage_leader_of(const struct cluster *c, size_t group)
{
    const struct checks *k = group == 0 ? &c->checks : &c->groups->items[group - 1].checks;
    for (size_t i = 0; i < c->node_count; i++) {
        const struct checks_node *n = &k->nodes[i];
        if (n->running && n->seen_any && n->seen.role == RAFT_LEADER && n->seen.term_committed &&
            n->seen.current_term == k->greatest_term) {
            return i;
        }
    }
    return SIZE_MAX;
}

static void hold_up(struct cluster *c, struct actor *to, const struct msg *m)
{
    if (m->kind == c->scenario_state.kind && to != actor_self() &&
        random_below(&c->random, c->scenario_state.count) == 0) {
        runner_pause_actor(to, runner_exact_us(c->runner) + c->scenario_state.pause_us);
    }
}

void stage_hold_up(struct cluster *c, uint32_t kind, size_t one_in, uint64_t ms)
{
    c->scenario_state.sent = hold_up;
    c->scenario_state.kind = kind;
    c->scenario_state.count = one_in;
    c->scenario_state.pause_us = ms * 1000;
}

bool stage_leads(const struct cluster *c, size_t node)
{
    return cluster_leader(c) == node && c->checks.nodes[node].seen.term_committed;
}

bool stage_leads_another(const struct cluster *c, size_t not_node)
{
    size_t leader = cluster_leader(c);
    return leader != SIZE_MAX && leader != not_node && c->checks.nodes[leader].seen.term_committed;
}

bool stage_voters_are(const struct cluster *c, size_t count)
{
    return !configuration_is_joint(&c->checks.settled) && configuration_voter_count(&c->checks.settled) == count;
}

bool stage_members_are(const struct cluster *c, size_t count)
{
    return !configuration_is_joint(&c->checks.settled) && c->checks.settled.count == count;
}

bool stage_all_caught_up(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    for (size_t i = 0; i < c->node_count; i++) {
        const struct checks_node *n = &c->checks.nodes[i];
        if (members_has(c, i) && (!n->running || !n->seen_any || n->seen.last_applied + 20 < c->checks.model.count)) {
            return false;
        }
    }
    return true;
}

bool stage_is_in_phase(const struct cluster *c, size_t phase)
{
    return c->whole->map.transfer.phase == phase;
}

bool stage_is_off(const struct cluster *c, size_t node)
{
    return c->machines[node].state == MACHINE_OFF;
}

bool stage_is_gone(const struct cluster *c, size_t node)
{
    return !members_has(c, node) && !configuration_is_joint(&c->checks.settled);
}

size_t stage_settle(struct cluster *c, size_t members)
{
    stage_wait(c, stage_leads_another, SIZE_MAX, 20000, "there is a leader");
    stage_wait(c, stage_members_are, members, 20000, "all are members");
    stage_wait(c, stage_all_caught_up, 0, 20000, "all nodes have all entries");
    /* The leader has heard the standby for long enough, and every member once. */
    stage_pass(c, 6000);
    stage_wait(c, stage_leads_another, SIZE_MAX, 20000, "there is a leader");
    size_t leader = cluster_leader(c);
    return leader == SIZE_MAX ? 0 : leader;
}
