/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_costs.c: see scenarios.h. Pins how many messages between nodes, and how many syncs, a call waits for one
 * after the other. docs/decisions/0192-round-trips.md explains the numbers; change both together.
 *
 * A message takes HOP_US, a sync a tenth of that, and nothing else takes time worth counting. So the duration of a
 * single call in virtual time shows both counts.
 */
#include "scenarios.h"
#include "whole.h"

#include <inttypes.h>
#include <string.h>

#define HOP_US       10000
#define SYNC_US      1000
#define SLOW_SYNC_US 20000 /* with FAST_HOP_US */
#define FAST_HOP_US  500
#define TRIES        5 /* the shortest counts, because a call may meet work that the cluster does by itself */
#define WAIT_MS      30000
#define LOW_KEY      0                /* with partitions in group 0 */
#define HIGH_KEY     (WHOLE_KEYS - 1) /* ... and in group 1 */

enum place { AT_LEADER, AT_FOLLOWER, AT_OUTSIDER /* a node without a replica */ };

struct cost {
    const char *call;
    enum whole_kind kind;
    bool spans; /* it has keys of both groups */
    enum place place;
    uint64_t hops, syncs; /* a round trip is two hops */
};

/* ---- the stage ----------------------------------------------------------------------------------------- */

static void prepare(struct cluster *c, size_t partitions)
{
    whole_use(c, partitions);
    memset(c->whole->weights, 0, sizeof(c->whole->weights));
    c->whole->weights[WHOLE_READ] = 1;
    c->whole->pauses = true;
    c->whole->asks_progress = false;
    c->whole->spares_watchers = true;
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        config->raft.heartbeat_ms = 100;
        config->raft.pace_ms = 4;
        config->kv.flush_interval_ms = 500;
        config->kv.flush_changes_max = 20000;
        config->kv.overlay_bytes_max = 1 << 22;
    }
}

static void one_group(struct cluster *c)
{
    prepare(c, 0);
}

static void two_groups(struct cluster *c)
{
    prepare(c, 2);
}

/* The group of HIGH_KEY. */
static size_t group_of(const struct cluster *c)
{
    return c->whole->map.count > 0 ? 1 : 0;
}

static bool has_leaders(const struct cluster *c, size_t together)
{
    size_t sequencer = cluster_leader(c);
    if (sequencer == SIZE_MAX || c->machines[0].config.partitions == NULL) {
        return sequencer != SIZE_MAX;
    }
    size_t leader = stage_leader_of(c, 1);
    return leader != SIZE_MAX && placements_reached(c) && (!together || leader == sequencer);
}

static void set_times(struct cluster *c, uint64_t hop_us, uint64_t sync_us)
{
    net_set_faults(c->net, &(struct net_faults){.delay_us_min = hop_us, .delay_us_max = hop_us});
    runner_set_pace(c->runner, &(struct runner_pace){.hop_us_min = 1, .hop_us_max = 1});
    for (size_t i = 0; i < c->node_count; i++) {
        disk_set_faults(c->disk, i + 1, &(struct disk_faults){.sync_us_min = sync_us, .sync_us_max = sync_us});
    }
    stage_pass(c, 4000); /* the nodes measure their links */
}

static void begin(struct cluster *c, bool together)
{
    stage_start(c, 0, c->node_count);
    stage_pass(c, 1000);
    stage_wait(c, has_leaders, together, WAIT_MS, "the groups have their leaders");
    stage_pass(c, 1000);
}

static size_t node_at(const struct cluster *c, enum place place)
{
    size_t leader = stage_leader_of(c, group_of(c));
    for (size_t node = 0; node < c->node_count; node++) {
        bool has_replica = group_of(c) == 0 || placements_has(c, 1, node);
        enum place is = has_replica ? AT_FOLLOWER : AT_OUTSIDER;
        if ((node == leader ? AT_LEADER : is) == place) {
            return node;
        }
    }
    return 0;
}

/* ---- single calls -------------------------------------------------------------------------------------- */

static const struct whole_op *asked_at(const struct cluster *c, size_t node)
{
    return &c->whole->ops[c->whole->slots[node][CLUSTER_CLIENTS].op];
}

static bool has_ended(const struct cluster *c, size_t node)
{
    return asked_at(c, node)->ended_us != 0;
}

static uint64_t call_us(struct cluster *c, size_t node, const struct whole_op *op)
{
    whole_ask(c, node, op);
    stage_pass(c, 1);
    stage_wait(c, has_ended, node, WAIT_MS, "the call ends");
    stage_expect(c, asked_at(c, node)->error == OK, "the call succeeds");
    return asked_at(c, node)->ended_us - asked_at(c, node)->asked_us;
}

static uint64_t one_try_us(struct cluster *c, const struct cost *cost)
{
    size_t node = node_at(c, cost->place);
    struct whole_op op = {.kind = cost->kind, .first = cost->spans ? LOW_KEY : HIGH_KEY, .last = HIGH_KEY};
    if (cost->kind == WHOLE_RENEW || cost->kind == WHOLE_REVOKE) {
        (void)call_us(c, node, &(struct whole_op){.kind = WHOLE_GRANT});
        op.lease = (int64_t)c->whole->slots[node][CLUSTER_CLIENTS].op + 1;
    }
    if (cost->kind == WHOLE_TXN) { /* so that its compare holds */
        (void)call_us(c, node, &(struct whole_op){.kind = WHOLE_PUT, .first = HIGH_KEY, .last = HIGH_KEY});
        op.named = asked_at(c, node)->revision;
    }
    stage_pass(c, 130);
    return call_us(c, node, &op);
}

static void expect_costs(struct cluster *c, const struct cost *costs, size_t count)
{
    static const char *const places[] = {"the leader", "a follower", "a node without a replica"};
    set_times(c, HOP_US, SYNC_US);
    for (const struct cost *cost = costs; cost < costs + count && !c->failed; cost++) {
        uint64_t least_us = UINT64_MAX;
        for (size_t i = 0; i < TRIES && !c->failed; i++) {
            uint64_t try_us = one_try_us(c, cost);
            least_us = MIN(try_us, least_us);
        }
        uint64_t hops = least_us / HOP_US, syncs = least_us % HOP_US / SYNC_US;
        if (!c->failed && (hops != cost->hops || syncs != cost->syncs)) {
            cluster_fail(c, "the cost of a call has changed: %s at %s waits for %" PRIu64 " hops and %" PRIu64 " syncs",
                         cost->call, places[cost->place], hops, syncs);
        }
    }
    c->whole->pauses = false;
}

static void costs_in_one_group(struct cluster *c)
{
    static const struct cost costs[] = {
        {"put", WHOLE_PUT, false, AT_LEADER, 2, 1},
        {"put", WHOLE_PUT, false, AT_FOLLOWER, 2, 1},
        {"transaction", WHOLE_TXN, false, AT_LEADER, 2, 1},
        {"transaction", WHOLE_TXN, false, AT_FOLLOWER, 2, 1},
        {"read", WHOLE_READ, false, AT_LEADER, 2, 0},
        {"read", WHOLE_READ, false, AT_FOLLOWER, 2, 0},
        {"serializable read", WHOLE_LOCAL_READ, false, AT_FOLLOWER, 0, 0},
        {"grant", WHOLE_GRANT, false, AT_LEADER, 2, 1},
        {"grant", WHOLE_GRANT, false, AT_FOLLOWER, 2, 1},
        {"keepalive", WHOLE_RENEW, false, AT_LEADER, 2, 0},
        {"keepalive", WHOLE_RENEW, false, AT_FOLLOWER, 2, 0},
        {"revocation", WHOLE_REVOKE, false, AT_FOLLOWER, 2, 1},
    };
    begin(c, true);
    expect_costs(c, costs, ARRAY_COUNT(costs));
}

static void costs_among_five_voters(struct cluster *c)
{
    static const struct cost costs[] = {
        {"put", WHOLE_PUT, false, AT_LEADER, 2, 1},
        {"put", WHOLE_PUT, false, AT_FOLLOWER, 4, 1},
        {"read", WHOLE_READ, false, AT_LEADER, 2, 0},
        {"read", WHOLE_READ, false, AT_FOLLOWER, 4, 0},
    };
    begin(c, true);
    stage_wait(c, stage_voters_are, 5, WAIT_MS, "all nodes vote");
    expect_costs(c, costs, ARRAY_COUNT(costs));
}

static void costs_in_a_partition(struct cluster *c)
{
    static const struct cost costs[] = {
        {"put", WHOLE_PUT, false, AT_LEADER, 4, 1},
        {"put", WHOLE_PUT, false, AT_FOLLOWER, 2, 1},
        {"transaction", WHOLE_TXN, false, AT_LEADER, 4, 1},
        {"transaction", WHOLE_TXN, false, AT_FOLLOWER, 2, 1},
        {"read", WHOLE_READ, false, AT_LEADER, 2, 0},
        {"read", WHOLE_READ, false, AT_FOLLOWER, 2, 0},
        {"serializable read", WHOLE_LOCAL_READ, false, AT_FOLLOWER, 0, 0},
        {"grant", WHOLE_GRANT, false, AT_LEADER, 2, 1},
        {"grant", WHOLE_GRANT, false, AT_FOLLOWER, 2, 1},
        {"first keepalive of a stream", WHOLE_RENEW, false, AT_LEADER, 4, 0},
        {"first keepalive of a stream", WHOLE_RENEW, false, AT_FOLLOWER, 4, 0},
        {"revocation", WHOLE_REVOKE, false, AT_FOLLOWER, 2, 1},
        {"read in two groups", WHOLE_READ, true, AT_LEADER, 2, 0},
        {"read in two groups", WHOLE_READ, true, AT_FOLLOWER, 2, 0},
        {"transaction in two groups", WHOLE_TXN, true, AT_LEADER, 6, 2},
        {"transaction in two groups", WHOLE_TXN, true, AT_FOLLOWER, 4, 2},
    };
    begin(c, true);
    expect_costs(c, costs, ARRAY_COUNT(costs));
}

/* Group 0 has five voters, and group 1 has three replicas on other nodes than the sequencer. */
static void costs_far_from_the_sequencer(struct cluster *c)
{
    static const struct cost costs[] = {
        {"put", WHOLE_PUT, false, AT_LEADER, 6, 1},     {"put", WHOLE_PUT, false, AT_FOLLOWER, 6, 1},
        {"put", WHOLE_PUT, false, AT_OUTSIDER, 8, 1},   {"read", WHOLE_READ, false, AT_LEADER, 4, 0},
        {"read", WHOLE_READ, false, AT_FOLLOWER, 6, 0}, {"read", WHOLE_READ, false, AT_OUTSIDER, 6, 0},
    };
    begin(c, false);
    unsigned nodes = 0;
    for (size_t i = 1; i <= 3; i++) {
        nodes |= 1U << (cluster_leader(c) + i) % c->node_count;
    }
    placements_move(c, 1, 3, nodes);
    stage_pass(c, 1000);
    stage_wait(c, has_leaders, false, WAIT_MS, "group 1 has moved");
    stage_wait(c, stage_voters_are, 5, WAIT_MS, "all nodes vote");
    expect_costs(c, costs, ARRAY_COUNT(costs));
}

/* ---- calls beside other calls -------------------------------------------------------------------------- */

/* Clients at all nodes put and read all the time. With partitions, they use only group 1. */
static struct whole_percentiles under_load(struct cluster *c, uint64_t hop_us, uint64_t sync_us)
{
    begin(c, true);
    c->whole->weights[WHOLE_PUT] = 1;
    c->whole->first_key = HIGH_KEY;
    c->whole->think_us_max = 40000;
    c->whole->pauses = false;
    set_times(c, hop_us, sync_us);
    c->whole->watch_us_max = 10000000; /* a new watcher asks group 0 for the present revision, and reads must keep up */
    stage_pass(c, 500);
    struct whole_percentiles times = whole_steady_measure(c, 3000);
    c->whole->first_key = 0;
    return times;
}

static void reads_wait_for_no_disk(struct cluster *c)
{
    struct whole_percentiles times = under_load(c, FAST_HOP_US, SLOW_SYNC_US);
    stage_expect(c, times.p90_us[MEASURE_READS] < 3 * FAST_HOP_US, "nine reads of ten take one round trip");
}

static void calls_do_not_queue_for_the_link(struct cluster *c)
{
    struct whole_percentiles times = under_load(c, HOP_US, SYNC_US);
    uint64_t put_hops = group_of(c) == 0 ? 2 : 4; /* at the leader */
    stage_expect(c, times.p90_us[MEASURE_READS] < 2 * HOP_US + HOP_US / 2, "nine reads of ten take one round trip");
    stage_expect(c, times.p90_us[MEASURE_WRITES] < put_hops * HOP_US + HOP_US / 2,
                 "nine puts of ten take no longer than alone");
}

/* ---- what a saved round trip must not cost -------------------------------------------------------------- */

static void put_and_read(struct cluster *c)
{
    c->whole->weights[WHOLE_PUT] = 1;
    c->whole->think_us_max = 40000;
    c->whole->pauses = false;
    stage_pass(c, 6000);
}

static void slow_syncs(struct cluster *c, size_t node, uint64_t sync_us)
{
    disk_set_faults(c->disk, node + 1, &(struct disk_faults){.sync_us_min = sync_us, .sync_us_max = sync_us});
}

/* Follower B answers its clients long before its acknowledgements reach the leader. C's disk is too slow to commit
 * their writes, but C confirms the reads of the leader at once. */
static void follower_commits_before_the_leader(struct cluster *c)
{
    begin(c, true);
    size_t leader = cluster_leader(c);
    net_set_link_delay(c->net, (leader + 1) % c->node_count, leader, 2 * HOP_US);
    slow_syncs(c, (leader + 2) % c->node_count, 3 * HOP_US);
    put_and_read(c);
}

/* The disks of the followers have each entry long before that of the leader, and before the leader knows it. */
static void leader_offers_only_what_is_durable(struct cluster *c)
{
    begin(c, true);
    set_times(c, HOP_US, SYNC_US);
    for (size_t i = 0; i < c->node_count; i++) {
        slow_syncs(c, i, i == (cluster_leader(c) + 1) % c->node_count ? SYNC_US : 3 * HOP_US);
    }
    put_and_read(c);
}

/* Among five voters, the disks of the leader and one follower are no quorum. */
static void two_of_five_commit_nothing(struct cluster *c)
{
    begin(c, true);
    stage_wait(c, stage_voters_are, 5, WAIT_MS, "all nodes vote");
    set_times(c, HOP_US, SYNC_US);
    for (size_t i = 2; i < c->node_count; i++) {
        slow_syncs(c, (cluster_leader(c) + i) % c->node_count, 3 * HOP_US);
    }
    put_and_read(c);
}

#define SCENARIO(title, nodes, setting, function)                               \
    {                                                                           \
        title, nodes, nodes, nodes, 60, 1000, 1 << 20, false, setting, function \
    }
#define NAMED(function, nodes, setting) SCENARIO(#function, nodes, setting, function)

const struct scenario scenarios_costs[] = {
    NAMED(costs_in_one_group, 3, one_group),
    NAMED(costs_among_five_voters, 5, one_group),
    NAMED(costs_in_a_partition, 3, two_groups),
    NAMED(costs_far_from_the_sequencer, 5, two_groups),
    NAMED(reads_wait_for_no_disk, 3, one_group),
    SCENARIO("reads_of_a_partition_wait_for_no_disk", 3, two_groups, reads_wait_for_no_disk),
    NAMED(calls_do_not_queue_for_the_link, 3, one_group),
    SCENARIO("calls_do_not_queue_for_the_sequencer", 3, two_groups, calls_do_not_queue_for_the_link),
    NAMED(follower_commits_before_the_leader, 3, one_group),
    SCENARIO("follower_of_a_partition_commits_first", 3, two_groups, follower_commits_before_the_leader),
    NAMED(leader_offers_only_what_is_durable, 3, one_group),
    NAMED(two_of_five_commit_nothing, 5, one_group),
};
const size_t scenarios_costs_count = ARRAY_COUNT(scenarios_costs);
