/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_whole.c: see scenarios.h. The traps of partitions (docs/traps.md). Each scenario has the requests and the faults
 * that lead into its trap, and all rules of whole.h judge it.
 */
#include "scenarios.h"
#include "whole.h"

#include <string.h>

#define NODES    3
#define ANSWERS  500
#define SWITCHES 4
#define WAIT_MS  120000

/* ---- requests ---------------------------------------------------------------------------------------- */

static void everything(struct cluster *c)
{
    whole_use(c, 4);
}

static void first_split(struct cluster *c)
{
    whole_use(c, 0);
}

static void only(struct cluster *c, const uint32_t weights[WHOLE_KINDS])
{
    everything(c);
    memcpy(c->whole->weights, weights, sizeof(c->whole->weights));
}

static void changes(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {
        [WHOLE_PUT] = 3, [WHOLE_TXN] = 6, [WHOLE_DELETE] = 1, [WHOLE_READ] = 6, [WHOLE_PAST] = 1};
    only(c, weights);
}

static void empty_writes(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {
        [WHOLE_PUT] = 1, [WHOLE_TXN] = 4, [WHOLE_DELETE] = 6, [WHOLE_GRANT] = 1, [WHOLE_REVOKE] = 1};
    only(c, weights);
}

static void reshapes(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {
        [WHOLE_PUT] = 4, [WHOLE_TXN] = 5, [WHOLE_DELETE] = 1, [WHOLE_READ] = 4, [WHOLE_PAST] = 2, [WHOLE_RESHAPE] = 2};
    only(c, weights);
}

static void leases(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {
        [WHOLE_PUT] = 10,  [WHOLE_TXN] = 3,    [WHOLE_READ] = 2,   [WHOLE_GRANT] = 4,
        [WHOLE_RENEW] = 1, [WHOLE_REVOKE] = 3, [WHOLE_RESHAPE] = 1};
    only(c, weights);
}

static void renewals(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 20, [WHOLE_GRANT] = 1, [WHOLE_RENEW] = 3};
    only(c, weights);
}

static void compactions(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 6,  [WHOLE_DELETE] = 3,  [WHOLE_READ] = 6,
                                                  [WHOLE_PAST] = 1, [WHOLE_COMPACT] = 2, [WHOLE_RESHAPE] = 1};
    only(c, weights);
}

/* ---- faults ------------------------------------------------------------------------------------------ */

static bool has_answered(const struct cluster *c, size_t count)
{
    return c->whole->answered >= count;
}

static bool has_switched(const struct cluster *c, size_t count)
{
    return c->whole->switched >= count || c->whole->weights[WHOLE_RESHAPE] == 0;
}

static bool is_in_phase(const struct cluster *c, size_t phase)
{
    return c->whole->map.transfer.phase == phase || c->whole->weights[WHOLE_RESHAPE] == 0;
}

static void go_on(struct cluster *c, size_t answers, size_t switches)
{
    size_t switched = c->whole->switched + switches;
    stage_wait(c, has_answered, c->whole->answered + answers, WAIT_MS, "clients get answers");
    stage_wait(c, has_switched, switched, WAIT_MS, "partitions are split and merged");
}

static void begin(struct cluster *c)
{
    stage_start(c, 0, NODES);
    go_on(c, 20, 0);
}

static size_t leader_of(struct cluster *c)
{
    stage_wait(c, stage_leads_another, SIZE_MAX, WAIT_MS, "there is a leader");
    return c->failed ? 0 : cluster_leader(c);
}

static void no_faults(struct cluster *c)
{
    begin(c);
    go_on(c, ANSWERS, SWITCHES);
}

/* Messages within a node are late, so its actors differ in their maps and in how far they are. */
static void slow_parts(struct cluster *c)
{
    const struct runner_pace pace = {
        .hop_us_min = 1, .hop_us_max = 300, .slow_parts = 5000, .slow_us = 100000, .handle_us = 2};
    runner_set_pace(c->runner, &pace);
    no_faults(c);
}

static void slow_links(struct cluster *c)
{
    net_set_faults(c->net, &(struct net_faults){.delay_us_min = 100, .delay_us_max = 30000});
    no_faults(c);
}

/* Now and then a write to kv.db takes longer than several rounds of the log. */
static void slow_disks(struct cluster *c)
{
    const struct disk_faults faults = {.sync_us_min = 50, .sync_us_max = 500, .stall = 30000, .stall_us = 150000};
    for (size_t i = 0; i < NODES; i++) {
        disk_set_faults(c->disk, i + 1, &faults);
        c->machines[i].config.kv.flush_interval_ms = 1000;
        c->machines[i].config.kv.flush_changes_max = 1000;
        c->machines[i].config.watch.ring_bytes_max = 1 << 20;
    }
    begin(c);
    go_on(c, ANSWERS, 4 * SWITCHES);
}

static void messages_repeat(struct cluster *c)
{
    net_set_faults(
        c->net,
        &(struct net_faults){
            .delay_us_min = 100, .delay_us_max = 3000, .loss_parts = 5000, .repeat_parts = 200000, .reorder = true});
    no_faults(c);
}

static void leaders_are_cut_off(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < 4; i++) {
        stage_isolate(c, leader_of(c));
        go_on(c, 50, 0);
        net_heal_all(c->net);
        go_on(c, 50, 0);
    }
}

static void nodes_pause(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < 4; i++) {
        stage_wait(c, is_in_phase, TRANSFER_COPYING, WAIT_MS, "keys are copied");
        runner_pause_node(c->runner, i % NODES + 1, runner_now_us(c->runner) + 3000000);
        stage_pass(c, 3000);
        go_on(c, 50, 0);
    }
}

static void nodes_die(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < 8; i++) {
        stage_wait(c, is_in_phase, TRANSFER_SWITCHING, WAIT_MS, "keys switch");
        stage_crash(c, i % NODES);
        stage_pass(c, 100);
        stage_start(c, i % NODES, 1);
        go_on(c, 50, 0);
    }
}

static void one_is_away(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < 2; i++) {
        stage_crash(c, i);
        go_on(c, 100, 2);
        stage_start(c, i, 1);
        go_on(c, 100, 1);
    }
}

static void fail_in_each_phase(struct cluster *c, bool all)
{
    begin(c);
    for (size_t i = 0; i < 9; i++) {
        size_t phase = TRANSFER_COPYING + i % 3;
        stage_wait(c, is_in_phase, phase, WAIT_MS, "the phase is reached");
        stage_pass(c, (phase == TRANSFER_CLEANING ? 1000 : 0) + i * 2);
        size_t leader = leader_of(c);
        for (size_t node = 0; node < NODES; node++) {
            if (all || node == leader) {
                cluster_crash_node(c, node, DISK_CUT_POWER);
            }
        }
        stage_pass(c, 100);
        stage_start(c, 0, NODES);
        go_on(c, 10, 0);
    }
}

static void leaders_die_in_each_phase(struct cluster *c)
{
    fail_in_each_phase(c, false);
}

static void power_fails_in_each_phase(struct cluster *c)
{
    fail_in_each_phase(c, true);
}

#define SETTING NODES, NODES, NODES, POLICY_HEAL_NEVER, 500, 3000, false

const struct scenario scenarios_whole[] = {
    {"trap_09_reads_at_the_least_revision", SETTING, changes, slow_parts},
    {"trap_11_headers_never_go_back", SETTING, changes, leaders_are_cut_off},
    {"trap_12_empty_writes_say_the_present", SETTING, empty_writes, slow_parts},
    {"trap_13_watchers_with_an_old_map", SETTING, reshapes, slow_parts},
    {"trap_14_revisions_stay_whole", SETTING, changes, nodes_pause},
    {"trap_16_revisions_drawn_before_take", SETTING, changes, slow_links},
    {"trap_17_taken_groups_close_nothing", SETTING, changes, slow_parts},
    {"trap_18_deposed_deciders", SETTING, changes, leaders_are_cut_off},
    {"trap_20_steps_arrive_twice", SETTING, everything, messages_repeat},
    {"trap_21_coordinators_die", SETTING, changes, nodes_die},
    {"trap_22_changes_during_splits", SETTING, reshapes, no_faults},
    {"trap_23_group_0_is_never_taken", SETTING, leases, no_faults},
    {"trap_25_change_numbers_meet_in_a_merge", SETTING, reshapes, no_faults},
    {"trap_26_stale_routers", SETTING, first_split, slow_parts},
    {"trap_27_steps_are_applied_again", SETTING, everything, leaders_die_in_each_phase},
    {"trap_28_a_replica_misses_the_split", SETTING, reshapes, one_is_away},
    {"trap_29_logs_are_trimmed", SETTING, everything, one_is_away},
    {"trap_30_all_lose_power", SETTING, everything, power_fails_in_each_phase},
    {"trap_31_a_replica_pauses_over_a_merge", SETTING, reshapes, nodes_pause},
    {"trap_31_tables_lag_behind_their_logs", SETTING, leases, slow_disks},
    {"trap_32_deciders_are_merged_away", SETTING, reshapes, nodes_die},
    {"trap_34_puts_race_with_ends_of_leases", SETTING, leases, slow_parts},
    {"trap_36_renewals_race_with_expiries", SETTING, renewals, slow_links},
    {"trap_37_reads_meet_compactions", SETTING, compactions, slow_parts},
    {"trap_38_compactions_at_the_newest", SETTING, compactions, nodes_pause},
};
const size_t scenarios_whole_count = ARRAY_COUNT(scenarios_whole);
