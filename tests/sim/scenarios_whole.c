/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_whole.c: see scenarios.h. The traps of partitions (tests/traps.md). Each scenario has the requests and the faults
 * that lead into its trap, and all rules of whole.h judge it.
 */
#include "scenarios.h"
#include "whole.h"

#include "node/apply/apply_actor.h"
#include "node/apply/silent_coordinator.h"

#include <string.h>

#define NODES    3
#define ANSWERS  500
#define SWITCHES 4
#define WAIT_MS  120000

#define REPEAT_US_MAX UINT64_C(4000000)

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

static void counters(struct cluster *c)
{
    reshapes(c);
    whole_use_counters(c);
}

/* A step of the simulator carries few rows. With more of them, a slow transfer would never catch up. */
static void few_counters(struct cluster *c)
{
    counters(c);
    c->whole->think_us_max *= 4;
    c->whole->cancels_one_in = UINT32_MAX;
}

static void counters_before_the_first_split(struct cluster *c)
{
    first_split(c);
    whole_use_counters(c);
}

static void compactions(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 6,  [WHOLE_DELETE] = 3,  [WHOLE_READ] = 6,
                                                  [WHOLE_PAST] = 1, [WHOLE_COMPACT] = 2, [WHOLE_RESHAPE] = 1};
    only(c, weights);
}

/* Keys leave group 0 and return. Memory is large enough to keep all keys and events. */
static void back_and_forth(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 6, [WHOLE_READ] = 2, [WHOLE_RESHAPE] = 3};
    whole_use(c, 2);
    memcpy(c->whole->weights, weights, sizeof(weights));
    c->whole->partitions_most = 2;
    c->whole->cancels_one_in = UINT32_MAX;
    for (size_t i = 0; i < NODES; i++) {
        c->machines[i].config.kv.cache_bytes_max = 1 << 20;
        c->machines[i].config.watch.ring_bytes_max = 1 << 20;
    }
}

static void leases_travel(struct cluster *c)
{
    back_and_forth(c);
    c->whole->weights[WHOLE_GRANT] = c->whole->weights[WHOLE_REVOKE] = 1;
}

static void history_travels(struct cluster *c)
{
    back_and_forth(c);
    c->whole->weights[WHOLE_DELETE] = c->whole->weights[WHOLE_COMPACT] = c->whole->weights[WHOLE_PAST] = 2;
}

/* The groups have the order 2, 3, 4, 0, 1. */
static void five_partitions(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_TXN] = 1, [WHOLE_READ] = 2};
    whole_use(c, 5);
    memcpy(c->whole->weights, weights, sizeof(weights));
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

/* The newest rows of a group are only in memory when it gives its keys away. */
static void late_flushes(struct cluster *c)
{
    stage_hold_up(c, FLUSH_BATCH, 2, 150);
    no_faults(c);
}

/* Many watchers begin in the past. One on each node stays, so that all groups keep their newest events in memory. */
static void watchers_come_and_go(struct cluster *c)
{
    c->whole->watch_us_max = 30000;
    begin(c);
    for (size_t i = 0; i < NODES && !c->failed; i++) {
        struct watch_create *m = MSG_NEW(struct watch_create, WATCH_CREATE, release_watch_create);
        m->stream = REQUEST_ID(CLUSTER_RESTING_CLIENT, 1);
        m->key = bytes_copy(view_of("", 1));
        m->range_end = bytes_copy(view_of("", 1));
        m->options.no_put = m->options.no_delete = true;
        ACTOR_SEND(c->machines[i].actors->multi, m);
    }
    go_on(c, ANSWERS, SWITCHES);
}

/* A watch actor may go on only when its group has removed the rows that it gave away. */
static void late_watch_actors(struct cluster *c)
{
    stage_hold_up(c, WATCH_CREATE, 3, 2000);
    watchers_come_and_go(c);
}

static void late_maps(struct cluster *c)
{
    stage_hold_up(c, GROUPS_MAP, 3, 500);
    no_faults(c);
}

static bool is_step(const struct cluster *c, const struct actor *to, const struct msg *m, struct command *step)
{
    return m->kind == RAFT_PROPOSE && m->from != NULL && m->from != to &&
           m->from == c->machines[runner_node_of(to) - 1].actors->multi &&
           command_decode(command_innermost(bytes_view(&((const struct raft_propose *)m)->command)), step) == OK;
}

static void slow_down_transfer(struct cluster *c, struct actor *to, const struct msg *m)
{
    struct command step;
    if (is_step(c, to, m, &step) && step.op == COMMAND_TRANSFER) {
        runner_spend_us(c->runner, random_below(&c->random, 400000));
    }
}

/* Clients do much between two steps of a split or merge. */
static void slow_transfers(struct cluster *c)
{
    c->scenario_state.sent = slow_down_transfer;
    no_faults(c);
}

static void stop_coordinator(struct cluster *c, struct actor *multi)
{
    runner_pause_actor(multi, runner_exact_us(c->runner) + 2 * COORDINATOR_SILENT_US);
    c->scenario_state.count = runner_node_of(multi) - 1;
    c->scenario_state.sent = NULL;
}

/* The group that answers a multi actor while it has an unfinished change; 0: none. */
static uint32_t group_in_change(const struct cluster *c, const struct actor *to, const struct msg *m,
                                struct kv_commit *change)
{
    const struct machine *machine = &c->machines[runner_node_of(to) - 1];
    for (size_t i = 0; m->kind == CLIENT_REPLY && to == machine->actors->multi && i < machine->running.count; i++) {
        if (m->from == machine->running.items[i].apply &&
            kv_unfinished_commit(apply_actor_kv(runner_private_of(m->from)), change)) {
            return machine->running.items[i].group;
        }
    }
    return GROUP_DEFAULT;
}

static void stop_after_take(struct cluster *c, struct actor *to, const struct msg *m)
{
    struct kv_commit change;
    if (group_in_change(c, to, m, &change) != GROUP_DEFAULT && change.holds) {
        stop_coordinator(c, to);
    }
}

static bool coordinator_has_stopped(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return c->scenario_state.sent == NULL;
}

/* A coordinator pauses just before it hears that it has taken a group, until that group has asked the decider. */
static void coordinators_pause(struct cluster *c)
{
    c->whole->timeout_us = 4 * COORDINATOR_SILENT_US;
    for (size_t i = 0; i < NODES; i++) {
        c->machines[i].config.request_timeout_ms = 4 * COORDINATOR_SILENT_US / 1000;
    }
    begin(c);
    for (size_t i = 0; i < 4; i++) {
        c->scenario_state.sent = stop_after_take;
        stage_pass(c, 2 * COORDINATOR_SILENT_US / 1000);
        go_on(c, 30, 0);
    }
}

static void restart_coordinator(struct cluster *c)
{
    stage_wait(c, coordinator_has_stopped, 0, WAIT_MS, "a change is half done");
    stage_crash(c, c->scenario_state.count);
    stage_start(c, c->scenario_state.count, 1);
}

static void coordinators_die(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < 4; i++) {
        c->scenario_state.sent = stop_after_take;
        restart_coordinator(c);
        go_on(c, 50, 0);
    }
}

static void stop_after_decision(struct cluster *c, struct actor *to, const struct msg *m)
{
    struct kv_commit change;
    if (group_in_change(c, to, m, &change) == 3 && !change.holds && runner_node_of(to) - 1 != cluster_leader(c)) {
        stop_coordinator(c, to);
    }
}

/* Group 3 has decided a change that holds group 4, and the coordinator dies. Then group 3 is merged into group 2. */
static void decider_is_merged(struct cluster *c)
{
    char problem[PARTITION_PROBLEM_MAX];
    struct partition_map map;
    begin(c);
    c->scenario_state.sent = stop_after_decision;
    stage_wait(c, coordinator_has_stopped, 0, WAIT_MS, "group 3 decides");
    partition_map_copy(&c->whole->map, &map);
    stage_expect(c, partition_map_merge(&map, 3, 2, problem) == OK && map.transfer.source == 3, "group 3 is to end");
    placements_propose(c, &map);
    partition_map_free(&map);
    stage_pass(c, 1500);
    restart_coordinator(c);
    stage_pass(c, 3000);
    stage_expect(c, c->whole->figures.merges == 1, "the groups are merged");
}

static void two_groups_change(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_TXN] = 1};
    whole_use(c, 2);
    memcpy(c->whole->weights, weights, sizeof(weights));
    c->whole->think_us_max = 20000;
}

static bool have_spanned(const struct cluster *c, size_t count)
{
    return c->whole->spanning_answers >= count;
}

/* A node turns from a relay server to its own replica while the group is prepared. The FINISH must not wait for that. */
static void a_taken_group_moves(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < 30 && !c->failed; i++) {
        placements_move(c, 1, 1, 1U << i % 3);
        for (uint64_t end_us = runner_now_us(c->runner) + 3000000; runner_now_us(c->runner) < end_us && !c->failed;) {
            stage_wait(c, have_spanned, c->whole->spanning_answers + 1, 1000, "changes go on during a move");
        }
    }
}

struct late_step {
    struct actor *to;
    uint32_t group;
    struct bytes command;
};

static void call_step(void *context, uint64_t argument)
{
    struct cluster *c = context;
    struct late_step *late = (struct late_step *)(uintptr_t)argument; /* owned by this one call */
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->group = late->group;
    m->request_id = REQUEST_ID(CLUSTER_RESTING_CLIENT, ++c->scenario_state.count);
    m->deadline_us = runner_node_clock_us(c->runner, runner_node_of(late->to)) + REPEAT_US_MAX;
    m->command = late->command;
    ACTOR_SEND(late->to, m);
    mem_free(late);
}

/* The steps of the multi actor may be repeated at any time. So a copy of some of them reaches the group later. */
static void repeat_step(struct cluster *c, struct actor *to, const struct msg *m)
{
    struct command step;
    if (!is_step(c, to, m, &step) ||
        (step.op != COMMAND_TRANSFER && step.op != COMMAND_DECIDE && step.op != COMMAND_FINISH &&
         step.op != COMMAND_LEASE_COUNT && step.op != COMMAND_MAP)) {
        return;
    }
    const struct raft_propose *first = (const struct raft_propose *)m;
    const struct late_step late = {.to = to, .group = first->group, .command = bytes_copy(bytes_view(&first->command))};
    runner_at(c->runner, runner_now_us(c->runner) + (REPEAT_US_MAX >> random_below(&c->random, 10)), call_step, c,
              (uintptr_t)mem_dup(&late, sizeof(late)));
}

static void steps_repeat(struct cluster *c)
{
    c->scenario_state.sent = repeat_step;
    no_faults(c);
}

static void repeat_slowly(struct cluster *c, struct actor *to, const struct msg *m)
{
    for (size_t i = 0; i < 4; i++) {
        repeat_step(c, to, m);
    }
    slow_down_transfer(c, to, m);
}

static void slow_steps_repeat(struct cluster *c)
{
    c->scenario_state.sent = repeat_slowly;
    no_faults(c);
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
        if (c->whole->weights[WHOLE_RESHAPE] > 0) {
            stage_wait(c, stage_is_in_phase, TRANSFER_COPYING, WAIT_MS, "keys are copied");
        }
        runner_pause_node(c->runner, i % NODES + 1, runner_now_us(c->runner) + 3000000);
        stage_pass(c, 3000);
        go_on(c, 50, 0);
    }
}

static void nodes_die(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < 8; i++) {
        stage_wait(c, stage_is_in_phase, TRANSFER_SWITCHING, WAIT_MS, "keys switch");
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
        stage_wait(c, stage_is_in_phase, phase, WAIT_MS, "the phase is reached");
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
    {"keys_return_to_a_group", SETTING, back_and_forth, watchers_come_and_go},
    {"a_taken_group_moves", SETTING, two_groups_change, a_taken_group_moves},
    {"leases_end_during_transfers", SETTING, leases_travel, slow_transfers},
    {"trap_09_reads_at_the_least_revision", SETTING, changes, slow_parts},
    {"trap_11_headers_never_go_back", SETTING, changes, leaders_are_cut_off},
    {"trap_12_empty_writes_say_the_present", SETTING, empty_writes, slow_parts},
    {"trap_13_watchers_with_an_old_map", SETTING, reshapes, slow_parts},
    {"trap_13_watch_actors_lag", SETTING, back_and_forth, late_watch_actors},
    {"trap_14_revisions_stay_whole", SETTING, changes, nodes_pause},
    {"trap_16_revisions_drawn_before_take", SETTING, changes, slow_links},
    {"trap_17_taken_groups_close_nothing", SETTING, changes, slow_parts},
    {"trap_18_deposed_deciders", SETTING, changes, leaders_are_cut_off},
    {"trap_19_decisions_come_too_late", SETTING, changes, coordinators_pause},
    {"trap_20_steps_come_again_later", SETTING, everything, steps_repeat},
    {"trap_20_steps_arrive_twice", SETTING, everything, messages_repeat},
    {"trap_21_coordinators_die", SETTING, changes, coordinators_die},
    {"trap_22_changes_during_splits", SETTING, reshapes, slow_links},
    {"trap_23_group_0_is_never_taken", SETTING, leases, no_faults},
    {"trap_25_change_numbers_meet_in_a_merge", SETTING, reshapes, no_faults},
    {"trap_26_stale_routers", SETTING, first_split, slow_parts},
    {"trap_26_maps_come_late", SETTING, reshapes, late_maps},
    {"trap_27_steps_are_applied_again", SETTING, everything, leaders_die_in_each_phase},
    {"trap_27_steps_of_earlier_transfers", SETTING, back_and_forth, slow_steps_repeat},
    {"trap_28_a_replica_misses_the_split", SETTING, reshapes, one_is_away},
    {"trap_29_logs_are_trimmed", SETTING, everything, one_is_away},
    {"trap_30_all_lose_power", SETTING, everything, power_fails_in_each_phase},
    {"trap_31_a_replica_pauses_over_a_merge", SETTING, reshapes, nodes_pause},
    {"trap_31_tables_lag_behind_their_logs", SETTING, leases, slow_disks},
    {"trap_31_last_rows_are_in_memory", SETTING, reshapes, late_flushes},
    {"trap_32_deciders_are_merged_away", SETTING, reshapes, nodes_die},
    {"trap_32_a_decision_is_still_needed", SETTING, five_partitions, decider_is_merged},
    {"trap_34_groups_join_an_ending_lease", SETTING, leases, slow_links},
    {"trap_34_puts_race_with_ends_of_leases", SETTING, leases, slow_parts},
    {"trap_34_records_come_after_the_end", SETTING, leases, steps_repeat},
    {"trap_36_renewals_race_with_expiries", SETTING, renewals, slow_links},
    {"trap_37_reads_meet_compactions", SETTING, compactions, slow_parts},
    {"trap_38_compactions_during_transfers", SETTING, history_travels, slow_transfers},
    {"trap_38_compactions_at_the_newest", SETTING, compactions, nodes_pause},
    {"receipts_follow_their_keys", SETTING, few_counters, slow_transfers},
    {"receipts_leave_group_0", SETTING, counters_before_the_first_split, slow_parts},
    {"receipts_outlive_leaders_of_transfers", SETTING, counters, leaders_die_in_each_phase},
    {"receipts_outlive_power_cuts", SETTING, counters, power_fails_in_each_phase},
    {"receipts_come_in_repeated_steps", SETTING, counters, steps_repeat},
    {"counters_expire_while_nodes_pause", SETTING, counters, nodes_pause},
    {"counters_expire_while_leaders_are_cut_off", SETTING, counters, leaders_are_cut_off},
};
const size_t scenarios_whole_count = ARRAY_COUNT(scenarios_whole);
