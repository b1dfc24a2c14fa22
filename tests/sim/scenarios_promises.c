/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_promises.c: see scenarios.h. Scenarios in which partitions, relays and users meet. Five nodes have the
 * default timeouts and four partitions of three keys each. Their groups are 2, 3, 0 and 1. The rules of whole.h and
 * rights_history.h judge the answers.
 */
#include "scenarios.h"
#include "whole.h"

#include "two_phase.h"
#include "node/apply/apply_actor.h"

#include <stdio.h>
#include <string.h>

#define NODES   5
#define LAST    (NODES - 1)
#define WAIT_MS 60000

#define FIRST_KEYS      0x007U /* of group 2, which decides changes that have keys of group 3 but none of group 0 */
#define PAUSE_US_MAX    1000000
#define OUTAGE_KNOWN_MS 4200 /* after a partition has lost its majority */

/* resets: as in struct net_faults. */
static void set_network(struct cluster *c, bool resets)
{
    net_set_faults(c->net, &(struct net_faults){.delay_us_min = 100, .delay_us_max = 1500, .resets = resets});
}

static void prepare(struct cluster *c, const uint32_t weights[WHOLE_KINDS])
{
    whole_use(c, 4);
    memcpy(c->whole->weights, weights, sizeof(c->whole->weights));
    set_network(c, true);
    for (size_t i = 0; i < NODES; i++) {
        c->machines[i].config.raft.heartbeat_ms = 100;
        c->machines[i].config.raft.read_lag_max_entries = 20000;
        c->machines[i].config.request_timeout_ms = 7000;
    }
}

static bool is_placed(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return c->whole->map.count > 0 && placements_reached(c);
}

/* nodes: bit i is machine i. */
static void place(struct cluster *c, uint32_t group, unsigned nodes)
{
    placements_move(c, group, 0, nodes);
    stage_pass(c, 500);
    stage_wait(c, is_placed, 0, WAIT_MS, "the group has its members");
}

static void begin(struct cluster *c, size_t nodes)
{
    stage_start(c, 0, nodes);
    stage_wait(c, is_placed, 0, WAIT_MS, "all groups run");
    stage_pass(c, 2000);
}

/* ---- watchers ---------------------------------------------------------------------------------------- */

static void prepare_writes(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 8, [WHOLE_TXN] = 1, [WHOLE_DELETE] = 1};
    prepare(c, weights);
}

/* Both client actors of a node have watchers of the groups that it reaches through its relay. */
static void watchers_without_a_replica(struct cluster *c)
{
    c->whole->asks_progress = false;
    begin(c, NODES);
    for (uint32_t group = 1; group <= 3; group++) {
        place(c, group, 1U << group);
    }
    stage_pass(c, 4000);
}

/* Events come while the groups answer the questions for a progress note. Some groups are slower than others. */
static void progress_among_events(struct cluster *c)
{
    c->whole->think_us_max = 30000;
    c->whole->watch_us_max = 50000;
    begin(c, NODES);
    place(c, 3, 1U << LAST);
    for (size_t i = 0; i < LAST; i++) {
        net_set_link_delay(c->net, LAST, i, 10000);
    }
    uint64_t notes = c->whole->figures.notes;
    stage_pass(c, 2000);
    stage_expect(c, c->whole->figures.notes > notes + 200, "progress requests are answered under load");
}

/* Only key 0 changes, so most watchers are quiet. The hosts of their groups end just after a compaction, or fall
 * silent just before it. */
static void hosts_end_after_compactions(struct cluster *c)
{
    struct whole *w = c->whole;
    w->asks_progress = false;
    w->spares_watchers = true;
    w->written_keys = 1;
    w->think_us_max = 400000;
    w->watch_us_max = 1500000;
    begin(c, NODES);
    place(c, 2, 0x1cU);
    place(c, 3, 0x1cU);
    for (size_t i = 0; i < 6 && !c->failed; i++) {
        stage_pass(c, 3000);
        whole_ask(c, 0, &(struct whole_op){.kind = WHOLE_COMPACT, .named = w->floor});
        stage_pass(c, 20 * i);
        stage_crash(c, 2 + i % 3);
        stage_pass(c, 2000);
        stage_start(c, 2 + i % 3, 1);
    }
    for (size_t host = 2; host < NODES && !c->failed; host++) {
        stage_pass(c, 3000);
        stage_isolate(c, host);
        whole_ask(c, 0, &(struct whole_op){.kind = WHOLE_COMPACT, .named = w->floor});
        stage_pass(c, 4000);
        net_heal_all(c->net);
    }
}

/* ---- a partition without a majority ------------------------------------------------------------------ */

static void prepare_calls(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 4, [WHOLE_READ] = 2};
    prepare(c, weights);
    c->whole->think_us_max = 400000;
    c->whole->timeout_us = 1500000;
    c->whole->dead_keys = FIRST_KEYS;
}

static void expect_others_serve(struct cluster *c, uint64_t pause_us_max)
{
    uint64_t unhealthy = c->whole->figures.unhealthy;
    c->whole->insists = true;
    stage_pass(c, 10000);
    c->whole->insists = false;
    if (c->whole->longest_us > pause_us_max) {
        cluster_fail(c, "rule 12 of whole.h: a call for healthy partitions has waited for %" PRIu64 " ms",
                     c->whole->longest_us / 1000);
    }
    stage_expect(c, c->whole->figures.unhealthy > unhealthy, "/health fails");
}

/* The leader of group 2 lives, but has just lost its majority. Transactions have the group as their decider, or between two
 * healthy groups. */
static void kill_partition(struct cluster *c, void (*lose)(struct cluster *c, size_t node))
{
    begin(c, NODES);
    place(c, 2, 0x18U);
    lose(c, stage_leader_of(c, 2) == LAST ? LAST - 1 : LAST);
    c->whole->weights[WHOLE_TXN] = 2;
    c->whole->weights[WHOLE_DELETE] = 1;
    whole_ask(c, 0, &(struct whole_op){.kind = WHOLE_TXN, .first = 0, .last = 5});
}

static void transactions_meet_a_dead_partition(struct cluster *c)
{
    kill_partition(c, stage_crash);
    expect_others_serve(c, PAUSE_US_MAX);
}

static void crash_silently(struct cluster *c, size_t node)
{
    set_network(c, false);
    stage_crash(c, node);
}

/* Some nodes notice the crash only after seconds, and keep sending calls to the partition. Once the outage is known,
 * those that have timed out no longer count, so their client's window is free. */
static void abandoned_calls_meet_a_dead_partition(struct cluster *c)
{
    kill_partition(c, crash_silently);
    c->whole->weights[WHOLE_DELETE] = 12;
    stage_pass(c, OUTAGE_KNOWN_MS);
    expect_others_serve(c, PAUSE_US_MAX);
}

static void call_crash(void *context, uint64_t node)
{
    stage_crash(context, (size_t)node);
}

static void lose_decider_during_take(struct cluster *c, struct actor *to, const struct msg *m)
{
    struct command step;
    if (m->kind == RAFT_PROPOSE && to != actor_self() &&
        command_decode(command_innermost(bytes_view(&((const struct raft_propose *)m)->command)), &step) == OK &&
        step.op == COMMAND_PREPARE) {
        runner_pause_actor(to, runner_exact_us(c->runner) + 500000);
        runner_at(c->runner, runner_exact_us(c->runner) + 100000, call_crash, c, LAST);
        c->scenario_state.sent = NULL;
    }
}

/* The coordinator has not asked for the decision yet, so it can free the group that it has taken. */
static void a_decider_dies_during_a_take(struct cluster *c)
{
    begin(c, NODES);
    place(c, 2, 1U << LAST);
    c->scenario_state.sent = lose_decider_during_take;
    whole_ask(c, 0, &(struct whole_op){.kind = WHOLE_TXN, .first = 0, .last = 5});
    expect_others_serve(c, 4 * PAUSE_US_MAX);
}

static bool group_3_is_compacted(const struct cluster *c, size_t revision)
{
    const struct group_links *running = &c->machines[0].running;
    const struct actor *apply = running->items[group_links_find(running, 3)].apply;
    return kv_compact_revision(apply_actor_kv(runner_private_of(apply))) >= (int64_t)revision;
}

static void merge_2_into_3(struct cluster *c)
{
    struct partition_map map = {0};
    char problem[PARTITION_PROBLEM_MAX];
    partition_map_copy(&c->whole->map, &map);
    stage_expect(c, partition_map_merge(&map, 2, 3, problem) == OK, "a merge is possible");
    placements_propose(c, &map);
    partition_map_free(&map);
}

/* Group 2 dies in a merge with group 3, after the switch or before a cancellation. Group 3 must not wait for its return. */
static void lose_a_group_in_a_merge(struct cluster *c, bool cancels)
{
    struct partition_map map = {0};
    char problem[PARTITION_PROBLEM_MAX];
    if (cancels) {
        stage_crash(c, LAST);
        stage_wait(c, stage_leads_another, LAST, WAIT_MS, "group 0 has a leader");
    }
    merge_2_into_3(c);
    stage_wait(c, stage_is_in_phase, cancels ? TRANSFER_COPYING : TRANSFER_CLEANING, WAIT_MS, "the phase is reached");
    if (cancels) {
        stage_pass(c, 500);
        partition_map_copy(&c->whole->map, &map);
        stage_expect(c, partition_map_cancel(&map, problem) == OK, "the merge can be cancelled");
        placements_propose(c, &map);
    } else {
        stage_crash(c, LAST);
    }
    partition_map_free(&map);
    stage_pass(c, 6000);
    int64_t revision = c->whole->floor;
    if (cancels) { /* a client's compaction is rejected while group 2 has keys */
        const struct group_links *running = &c->machines[stage_leader_of(c, 3)].running;
        propose_as_leader(running->items[group_links_find(running, 3)].raft, 3,
                          &(struct command){.op = COMMAND_COMPACT, .revision = revision});
    } else {
        whole_ask(c, 0, &(struct whole_op){.kind = WHOLE_COMPACT, .named = revision});
    }
    stage_wait(c, group_3_is_compacted, (size_t)revision, WAIT_MS, "the healthy group of a merge compacts again");
    stage_start(c, LAST, 1);
    stage_wait(c, stage_is_in_phase, TRANSFER_NONE, WAIT_MS, "the merge is over");
}

static void merges_lose_their_source(struct cluster *c)
{
    begin(c, NODES);
    place(c, 2, 1U << LAST);
    place(c, 3, 0x07U);
    lose_a_group_in_a_merge(c, true);
    stage_pass(c, 3000);
    lose_a_group_in_a_merge(c, false);
}

/* ---- rights ------------------------------------------------------------------------------------------ */

static void prepare_users(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 20, [WHOLE_TXN] = 5, [WHOLE_READ] = 10};
    prepare(c, weights);
    c->whole->anonymous_one_in = 2;
    c->whole->disables_of_100 = 0;
    c->whole->timeout_us = 300000;
}

static bool is_enabled(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return rights_now(&c->whole->rights)->enabled;
}

static void enable(struct cluster *c)
{
    whole_use_users(c);
    stage_wait(c, is_enabled, 0, WAIT_MS, "authentication is on");
    c->whole->weights[WHOLE_RIGHTS] = 0;
}

static void only_local_reads(struct cluster *c)
{
    memset(c->whole->weights, 0, sizeof(c->whole->weights));
    c->whole->weights[WHOLE_LOCAL_READ] = 1;
}

/* One node does not apply the log of group 0, and so knows no user. It serves the other groups as before. */
static void the_first_users_pass_a_node(struct cluster *c)
{
    begin(c, NODES);
    place(c, 3, 0x03U);
    size_t node = stage_leader_of(c, GROUP_DEFAULT) == LAST ? LAST - 1 : LAST;
    if (!c->failed) {
        runner_pause_actor(c->machines[node].actors->apply, runner_now_us(c->runner) + 8000000);
    }
    enable(c);
    stage_pass(c, 4000);
}

/* The same for renewals of leases, which get no revision. */
static void the_first_users_pass_renewals(struct cluster *c)
{
    memset(c->whole->weights, 0, sizeof(c->whole->weights));
    c->whole->weights[WHOLE_GRANT] = c->whole->weights[WHOLE_RENEW] = 10;
    c->whole->timeout_us = 6000000;
    the_first_users_pass_a_node(c);
    stage_pass(c, 5000);
}

/* The last keys go to group 4, which has only this host. */
static void split_off_to(struct cluster *c, size_t host)
{
    struct partition_map map = {0};
    struct partition fresh = {.node_count = 1};
    char problem[PARTITION_PROBLEM_MAX];
    (void)snprintf(fresh.nodes[0], sizeof(fresh.nodes[0]), "n%zu", host + 1);
    partition_map_copy(&c->whole->map, &map);
    placement_found(&fresh, &c->checks.settled, NULL);
    stage_expect(c, partition_map_split(&map, view_of_text("k10"), false, &fresh, problem) == OK,
                 "a split is possible");
    placements_propose(c, &map);
    partition_map_free(&map);
}

/* A node does not apply the log of group 0 while a partition begins and dies. Its /health waits meanwhile. A merged group
 * refuses the question, so that it is sent again. */
static void catch_up_with_a_dead_partition(struct cluster *c, bool merges)
{
    begin(c, NODES);
    size_t node = stage_leader_of(c, GROUP_DEFAULT) == LAST ? LAST - 1 : LAST;
    size_t host = stage_leader_of(c, GROUP_DEFAULT) == 0 ? 1 : 0;
    if (c->failed) {
        return;
    }
    uint64_t paused_until_us = runner_now_us(c->runner) + 20000000;
    runner_pause_actor(c->machines[node].actors->apply, paused_until_us);
    split_off_to(c, host);
    stage_pass(c, 5000);
    /* With some seeds, the paused node delays the split by several seconds, which shortens the outage. */
    stage_wait(c, stage_is_in_phase, TRANSFER_NONE, 8000, "the split is complete");
    stage_crash(c, host);
    stage_pass(c, (paused_until_us - runner_now_us(c->runner)) / 1000 - 2000);
    if (merges) {
        merge_2_into_3(c);
    }
    stage_pass(c, 3000);
    stage_start(c, host, 1);
}

static void health_while_a_node_catches_up(struct cluster *c)
{
    catch_up_with_a_dead_partition(c, false);
}

static void health_asks_again_after_a_merge(struct cluster *c)
{
    catch_up_with_a_dead_partition(c, true);
}

/* The new group of a split dies while the keys switch to it. The nodes know of the outage only some seconds later. */
static void health_while_keys_switch(struct cluster *c)
{
    begin(c, NODES);
    size_t host = stage_leader_of(c, GROUP_DEFAULT) == 0 ? 1 : 0;
    split_off_to(c, host);
    stage_wait(c, stage_is_in_phase, TRANSFER_SWITCHING, WAIT_MS, "the keys switch");
    stage_crash(c, host);
    stage_pass(c, 200);
    for (size_t i = 0; i < NODES; i++) {
        c->whole->health[i].healthy = false; /* until its next answer */
    }
    stage_pass(c, 3000);
    for (size_t i = 0; i < NODES; i++) {
        stage_expect(c, !c->whole->health[i].healthy, "no node is healthy while keys wait for a dead group");
    }
    stage_start(c, host, 1);
}

/* The new nodes get the log or a snapshot faster than they apply it. */
static void nodes_join_with_users(struct cluster *c)
{
    begin(c, 3);
    enable(c);
    only_local_reads(c);
    stage_hold_up(c, APPLY_ENTRIES, 1, 300);
    stage_start(c, 3, 2);
    stage_wait(c, stage_members_are, NODES, WAIT_MS, "all are members");
    stage_pass(c, 3000);
}

static void prepare_one_group(struct cluster *c)
{
    prepare_users(c);
    for (size_t i = 0; i < NODES; i++) {
        c->machines[i].config.partitions = NULL;
        c->machines[i].config.kv.flush_interval_ms = 1000;
    }
}

/* The entry is in the logs, but not in kv.db. Each node then runs alone, and cannot learn that it is committed. */
static void all_end_just_after_enable(struct cluster *c)
{
    stage_start(c, 0, NODES);
    enable(c);
    only_local_reads(c);
    for (size_t i = 0; i < NODES; i++) {
        stage_crash(c, i);
    }
    for (size_t i = 0; i < NODES; i++) {
        stage_start(c, i, 1);
        stage_pass(c, 2500);
        stage_crash(c, i);
    }
}

/* A node has missed `auth enable`. After its start it reaches the only voter of group 3, but not the leader of group 0. */
static void a_node_relays_after_its_start(struct cluster *c)
{
    begin(c, NODES);
    stage_crash(c, LAST);
    stage_wait(c, stage_leads_another, LAST, WAIT_MS, "group 0 has a leader");
    size_t host = cluster_leader(c) == 0 ? 1 : 0;
    stage_start(c, LAST, 1);
    place(c, 3, 1U << host);
    stage_crash(c, LAST);
    enable(c);
    only_local_reads(c);
    stage_expect(c, cluster_leader(c) != host, "the host does not lead group 0");
    for (size_t i = 0; i < LAST; i++) {
        if (i != host) {
            stage_cut(c, i, LAST);
        }
    }
    stage_start(c, LAST, 1);
    stage_pass(c, 6000);
}

#define SCENARIO(name, founders, prepare)                                                        \
    {                                                                                            \
#name, NODES, founders, founders, POLICY_HEAL_NEVER, 1000, 1 << 20, false, prepare, name \
    }

const struct scenario scenarios_promises[] = {
    SCENARIO(watchers_without_a_replica, NODES, prepare_writes),
    SCENARIO(progress_among_events, NODES, prepare_writes),
    SCENARIO(hosts_end_after_compactions, NODES, prepare_writes),
    SCENARIO(transactions_meet_a_dead_partition, NODES, prepare_calls),
    SCENARIO(abandoned_calls_meet_a_dead_partition, NODES, prepare_calls),
    SCENARIO(a_decider_dies_during_a_take, NODES, prepare_calls),
    SCENARIO(merges_lose_their_source, NODES, prepare_calls),
    SCENARIO(the_first_users_pass_a_node, NODES, prepare_users),
    SCENARIO(the_first_users_pass_renewals, NODES, prepare_users),
    SCENARIO(health_while_a_node_catches_up, NODES, prepare_writes),
    SCENARIO(health_asks_again_after_a_merge, NODES, prepare_writes),
    SCENARIO(health_while_keys_switch, NODES, prepare_writes),
    SCENARIO(nodes_join_with_users, 3, prepare_users),
    SCENARIO(all_end_just_after_enable, NODES, prepare_one_group),
    SCENARIO(a_node_relays_after_its_start, NODES, prepare_users),
};
const size_t scenarios_promises_count = ARRAY_COUNT(scenarios_promises);
