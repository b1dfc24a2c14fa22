/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_disasters.c: see scenarios.h. A random group loses the majority of its replicas for good, at a random
 * moment, and an operator recovers the cluster (whole_recovery.c). Other groups on the same nodes may lose theirs too.
 *
 * The lost nodes are first cut off, and crash a little later. To all others that is the same, and it lets them write
 * every row that their clients have seen, which the judge needs.
 */
#include "scenarios.h"
#include "whole.h"

#include <string.h>

#define NODES     6
#define WAIT_MS   120000
#define FLUSH_MS  2500
#define TRIES_MAX 12

/* What a scenario asks of its disasters. The rest is drawn. */
struct disaster {
    bool lags;         /* the survivor is cut off from the others some time before */
    bool all_lag;      /* ... and so are all that remain. Only then does group 0 lose writes */
    bool hits_group_0; /* else any group */
    bool leaves_no_replica;
    bool hits_transfer;
    bool needs_cut; /* repeat disasters until one makes groups go back */
    bool crashes;   /* survivors crash during the recovery */
};

static uint32_t draw(struct cluster *c, uint64_t bound)
{
    return whole_draw_below(c->whole, bound);
}

/* ---- clusters ---------------------------------------------------------------------------------------- */

static void use_weights(struct cluster *c, const uint32_t weights[WHOLE_KINDS])
{
    memcpy(c->whole->weights, weights, sizeof(c->whole->weights));
    whole_use_grpc(c);
    c->whole->think_us_max = 400000;
}

static void transactions(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {
        [WHOLE_PUT] = 2, [WHOLE_TXN] = 8, [WHOLE_DELETE] = 1, [WHOLE_READ] = 6, [WHOLE_PAST] = 1};
    whole_use(c, 4);
    use_weights(c, weights);
    placements_use_automatic(c, draw(c, 2) == 0);
}

static void everything(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {
        [WHOLE_PUT] = 30,  [WHOLE_TXN] = 30,   [WHOLE_DELETE] = 4, [WHOLE_READ] = 30,   [WHOLE_PAST] = 5,
        [WHOLE_GRANT] = 8, [WHOLE_RENEW] = 10, [WHOLE_REVOKE] = 3, [WHOLE_COMPACT] = 1, [WHOLE_RESHAPE] = 6};
    whole_use(c, 2 + random_below(&c->random, 4));
    use_weights(c, weights);
    placements_use_automatic(c, draw(c, 2) == 0);
    for (size_t i = 0; i < WHOLE_RESHAPE; i++) {
        c->whole->weights[i] *= i == WHOLE_READ ? 1 : draw(c, 3);
    }
}

static void one_group(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {
        [WHOLE_PUT] = 5, [WHOLE_TXN] = 5, [WHOLE_READ] = 5, [WHOLE_PAST] = 1, [WHOLE_GRANT] = 1, [WHOLE_RENEW] = 1};
    whole_use(c, 0);
    use_weights(c, weights);
}

/* ---- disasters --------------------------------------------------------------------------------------- */

static bool has_answered(const struct cluster *c, size_t count)
{
    return c->whole->answered >= count;
}

static bool is_whole_again(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    bool is_whole = stage_members_are(c, c->node_count) && stage_voters_are(c, 3) && placements_reached(c);
    for (size_t i = 0; i < c->node_count; i++) {
        is_whole = is_whole && members_has(c, i);
    }
    return is_whole;
}

static uint32_t draw_group(struct cluster *c, const struct disaster *d)
{
    const struct partition_map *map = &c->whole->map;
    if (d->hits_group_0 || map->count == 0) {
        return GROUP_DEFAULT;
    }
    if (d->hits_transfer && map->transfer.phase != TRANSFER_NONE && draw(c, 4) != 0) {
        return draw(c, 2) == 0 ? map->transfer.source : map->transfer.target;
    }
    return partition_map_group_at(map, draw(c, partition_map_group_count(map)))->group;
}

/* The machines that vote in the group. */
static unsigned voters_of(const struct cluster *c, uint32_t group)
{
    const struct checks *checks = group == GROUP_DEFAULT ? &c->checks : &c->groups->items[group - 1].checks;
    unsigned voters = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        voters |= configuration_is_voter(&checks->settled, stage_id(c, i)) ? 1U << i : 0;
    }
    return voters;
}

static size_t draw_one_of(struct cluster *c, unsigned nodes)
{
    size_t node = draw(c, c->node_count);
    while ((nodes >> node & 1) == 0) {
        node = (node + 1) % c->node_count;
    }
    return node;
}

static void for_each(struct cluster *c, unsigned nodes, void (*act)(struct cluster *c, size_t node))
{
    for (size_t i = 0; i < c->node_count && !c->failed; i++) {
        if ((nodes >> i & 1) != 0) {
            act(c, i);
        }
    }
}

static void lose_power(struct cluster *c, size_t node)
{
    cluster_crash_node(c, node, DISK_CUT_POWER);
}

static void start_empty(struct cluster *c, size_t node)
{
    lose_power(c, node);
    cluster_wipe_node(c, node);
    members_lost_disk(c, node);
    cluster_start_node(c, node);
}

/* Returns the lost machines; 0: the group has too few voters just now. */
static unsigned destroy(struct cluster *c, const struct disaster *d)
{
    unsigned lost = voters_of(c, draw_group(c, d));
    if (__builtin_popcount(lost) < 3) {
        return 0;
    }
    size_t survivor = draw_one_of(c, lost);
    lost &= d->leaves_no_replica ? ~0U : ~(1U << survivor);
    /* Without partitions, the log of a deposed leader has other writes at the lost revisions (docs/recovery.md). */
    bool may_all_lag = c->whole->map.count > 0 || cluster_leader(c) != survivor;
    unsigned lagging = d->all_lag && may_all_lag ? ~lost : 1U << survivor;
    for (size_t i = 0; d->lags && !d->leaves_no_replica && i < c->node_count; i++) {
        for (size_t k = 0; (lost >> i & 1) != 0 && k < c->node_count; k++) {
            if ((lagging >> k & 1) != 0) {
                stage_cut(c, i, k);
            }
        }
    }
    stage_pass(c, d->lags ? 1 + (draw(c, 3000) >> draw(c, d->all_lag ? 2 : 6)) : 0);
    if (d->needs_cut) {
        stage_wait(c, has_answered, c->whole->answered + 40, WAIT_MS, "clients get answers");
    }
    log_event(LOG_INFO, "disaster", "lost=%x", lost);
    for_each(c, lost, stage_isolate);
    stage_pass(c, FLUSH_MS);
    for_each(c, lost, lose_power);
    net_heal_all(c->net);
    return lost;
}

static void do_nothing(struct cluster *c)
{
    UNUSED(c);
}

static void call_crash(void *context, uint64_t node)
{
    struct cluster *c = context;
    if (c->machines[node].state == MACHINE_RUNNING && members_has(c, (size_t)node)) {
        cluster_crash_node(c, (size_t)node, draw(c, 2) == 0 ? DISK_CUT_POWER : DISK_CUT_PROCESS);
        cluster_restart_later(c, (size_t)node, draw(c, 500000));
    }
}

/* Each call of the operator takes some steps, so the crash comes at any of them. */
static void crash_a_survivor(struct cluster *c)
{
    if (c->scenario_state.count > 0 && draw(c, 2) == 0) {
        c->scenario_state.count--;
        runner_at(c->runner, runner_now_us(c->runner) + draw(c, 300000), call_crash, c, draw(c, c->node_count));
    }
}

static struct whole_plan recover(struct cluster *c, const struct disaster *d, unsigned lost, int64_t backup_revision)
{
    enum { STAY_AWAY, COME_EMPTY_BEFORE, RETURN_WITH_DATA, FATES };
    uint32_t fate = draw(c, FATES);
    struct whole_plan plan = whole_recovery_plan(c, lost, backup_revision);
    if (plan.is_refused || !plan.is_needed) { /* nothing has changed, so the nodes may come back */
        for_each(c, lost, cluster_start_node);
        return plan;
    }
    if (fate == COME_EMPTY_BEFORE) {
        for_each(c, lost, start_empty);
        stage_pass(c, draw(c, 3000));
        plan = whole_recovery_plan(c, lost, backup_revision);
        stage_expect(c, !plan.is_refused && plan.is_needed, "empty nodes do not change the plan");
    }
    c->scenario_state.count = 4;
    if (!c->failed) {
        whole_recovery_force(c, d->crashes ? crash_a_survivor : do_nothing);
    }
    stage_pass(c, 3000);
    if (fate == RETURN_WITH_DATA) {
        for_each(c, lost, cluster_start_node);
        stage_pass(c, 6000);
    }
    if (fate != COME_EMPTY_BEFORE) {
        for_each(c, lost, start_empty);
    }
    return plan;
}

/* True: the disaster was of the kind that the scenario needs. */
static bool strike(struct cluster *c, const struct disaster *d)
{
    stage_wait(c, is_whole_again, 0, WAIT_MS, "every group has its replicas");
    stage_wait(c, has_answered, c->whole->answered + 60, WAIT_MS, "clients get answers");
    int64_t backup_revision = c->whole->floor;
    /* The checkers cannot forget a group that only the lost nodes have known, and whose number is used again. */
    const uint32_t reshapes = c->whole->weights[WHOLE_RESHAPE];
    c->whole->weights[WHOLE_RESHAPE] = d->all_lag ? 0 : reshapes;
    stage_pass(c, 300 + draw(c, 1000));
    if (d->hits_transfer) {
        stage_wait(c, stage_is_in_phase, TRANSFER_COPYING + draw(c, 3), WAIT_MS, "the phase is reached");
        stage_pass(c, draw(c, 200) >> draw(c, 6));
    }
    unsigned lost = c->failed ? 0 : destroy(c, d);
    c->whole->weights[WHOLE_RESHAPE] = reshapes;
    if (lost == 0 || c->failed) {
        return false;
    }
    stage_pass(c, draw(c, 3000));
    struct whole_plan plan = recover(c, d, lost, backup_revision);
    return !plan.is_refused && plan.is_needed && (plan.cut != 0 || !d->needs_cut) &&
           (plan.needs_backup || !d->leaves_no_replica);
}

static void play(struct cluster *c, struct disaster d)
{
    bool has_struck = false;
    stage_start(c, 0, c->node_count);
    for (size_t i = 0; i < TRIES_MAX && !has_struck && !c->failed; i++) {
        has_struck = strike(c, &d);
    }
    stage_expect(c, has_struck, "one of the disasters is recovered");
    stage_wait(c, is_whole_again, 0, WAIT_MS, "every group has its replicas again");
    stage_wait(c, has_answered, c->whole->answered + 60, WAIT_MS, "clients get answers");
}

static void survivor_lags(struct cluster *c)
{
    play(c, (struct disaster){.lags = true, .needs_cut = true});
}

static void group_0_is_lost(struct cluster *c)
{
    uint32_t kind = draw(c, 3);
    play(c, (struct disaster){.hits_group_0 = true, .lags = kind > 0, .all_lag = kind > 1});
}

static void no_replica_is_left(struct cluster *c)
{
    play(c, (struct disaster){.leaves_no_replica = true});
}

static void transfer_is_hit(struct cluster *c)
{
    play(c, (struct disaster){.hits_transfer = true, .lags = draw(c, 2) == 0});
}

static void survivors_crash(struct cluster *c)
{
    play(c, (struct disaster){.lags = true, .crashes = true});
}

static void anything(struct cluster *c)
{
    net_set_faults(c->net,
                   &(struct net_faults){.delay_us_min = 100, .delay_us_max = 1500 + draw(c, 2) * draw(c, 20000)});
    play(c, (struct disaster){.lags = draw(c, 2) == 0,
                              .hits_group_0 = draw(c, 5) == 0,
                              .hits_transfer = draw(c, 3) == 0,
                              .crashes = draw(c, 3) == 0});
}

#define SETTING(nodes) nodes, nodes, 3, 5, 500, 30000, false

const struct scenario scenarios_disasters[] = {
    {"disaster_leaves_a_lagging_survivor", SETTING(NODES), transactions, survivor_lags},
    {"disaster_hits_group_0", SETTING(NODES), everything, group_0_is_lost},
    {"disaster_hits_the_only_group", SETTING(4), one_group, group_0_is_lost},
    {"disaster_leaves_no_replica", SETTING(NODES), transactions, no_replica_is_left},
    {"disaster_hits_a_split_or_merge", SETTING(NODES), everything, transfer_is_hit},
    {"disaster_then_crashes_in_the_recovery", SETTING(NODES), transactions, survivors_crash},
    {"disaster_at_random", SETTING(NODES), everything, anything},
};
const size_t scenarios_disasters_count = ARRAY_COUNT(scenarios_disasters);
