/* SPDX-License-Identifier: Apache-2.0 */
/* scenarios_damage.c: scenarios of damaged tables and wrongly applied entries; see damage.h and scenarios.h. */
#include "scenarios.h"

#include "node/consensus/raft_state.h"

#define SCAN_INTERVAL_S  5
#define FOUND_MS         3000 /* "within seconds", at an election timeout of 200 ms */
#define START_WRITES_MAX 40   /* and syncs, of a start */
#define REPAIR_MS        20000
#define FAR_HOP_US       10000 /* longer than a sync, so that a leader makes offers (early_commit.c) */

static const char *const trees[] = {"history", "current", "current_lease", "leases",        "meta",
                                    "members", "system",  "wish",          "sqlite_schema", "history_tails"};

static bool is_found(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return c->damage.found;
}

static bool has_drifted(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return !c->damage.drift_waits;
}

static enum condition condition_of(const struct cluster *c, size_t node)
{
    const struct raft_actor *a =
        c->machines[node].actors != NULL ? runner_private_of(c->machines[node].actors->raft) : NULL;
    return a != NULL ? a->checks.own.condition : CONDITION_SOUND;
}

static bool is_disputed(const struct cluster *c, size_t node)
{
    return condition_of(c, node) == CONDITION_DISPUTED;
}

static bool is_stuck(const struct cluster *c, size_t node)
{
    return condition_of(c, node) == CONDITION_STUCK;
}

static void scans_often(struct cluster *c)
{
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.store.scan_interval_s = SCAN_INTERVAL_S;
        c->machines[i].config.store.scan_bytes_per_second = 1 << 22;
    }
    c->load.lease_of_100 = 10;
    c->load.keepers = true;
}

static void never_scans(struct cluster *c)
{
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.store.scan_bytes_per_second = 0;
    }
}

static void with_groups(struct cluster *c)
{
    never_scans(c);
    groups_use(c, 2);
}

static size_t begin(struct cluster *c)
{
    stage_start(c, 0, c->node_count);
    return stage_settle(c, c->node_count);
}

static void repaired(struct cluster *c)
{
    stage_wait(c, damage_is_over, 0, REPAIR_MS, "the replica is repaired");
    stage_wait(c, stage_all_caught_up, 0, REPAIR_MS, "all nodes have all entries");
    stage_wait(c, stage_leads_another, SIZE_MAX, REPAIR_MS, "there is a leader");
}

/* A start empties the WAL. So afterwards every page is only in the file. */
static void damage_stopped(struct cluster *c, size_t node, enum harm harm, const char *tree)
{
    stage_crash(c, node);
    cluster_start_node(c, node);
    stage_crash(c, node);
    stage_expect(c, damage_table(c, node, 0, harm, tree), "the table is damaged");
    cluster_start_node(c, node);
}

/* ---- checksums and scans ----------------------------------------------------------------------------- */

static void every_tree(struct cluster *c)
{
    (void)begin(c);
    for (size_t i = 0; i < ARRAY_COUNT(trees) && !c->failed; i++) {
        damage_stopped(c, (cluster_leader(c) + i % 2) % c->node_count, HARM_PAGE, trees[i]);
        repaired(c);
        stage_expect(c, c->damage.found, "a destroyed page is found");
    }
}

/* Clients only read, and no scan helps. So only the checksums keep the values from them. */
static void flipped_values(struct cluster *c)
{
    c->load.value_bytes_max = sizeof(uint64_t); /* the model compares only so much */
    size_t leader = begin(c);
    c->load.put_of_100 = c->load.delete_of_100 = 0;
    stage_pass(c, 3000);
    for (size_t i = 0; i < 2 && !c->failed; i++) {
        damage_stopped(c, (leader + i) % c->node_count, HARM_VALUES, "history");
        stage_wait(c, is_found, 0, FOUND_MS, "a read meets the damage");
        repaired(c);
    }
}

/* No client writes, so no write meets the damage either. */
static void hidden_key(struct cluster *c)
{
    size_t leader = begin(c);
    c->load = (struct client_load){.key_count = c->load.key_count};
    c->load.resting = UINT32_MAX;
    stage_pass(c, 10000);
    for (size_t i = 0; i < 2 && !c->failed; i++) {
        stage_expect(c, damage_table(c, (leader + 1 - i) % c->node_count, 0, HARM_HIDE, i == 0 ? "current" : "history"),
                     "a row is hidden");
        stage_wait(c, is_found, 0, 1000 * SCAN_INTERVAL_S + 1000, "the next scan finds the hidden row");
        repaired(c);
        stage_pass(c, 2000);
    }
    c->load = (struct client_load){
        .key_count = c->load.key_count, .slots = 1, .timeout_us_min = 1000000, .timeout_us_max = 1000000};
}

static bool has_ended(const struct cluster *c, size_t node)
{
    return c->machines[node].actors == NULL;
}

/* Trap 20: the next process finds frames in the kernel's cache that the disk lacks, and copies them into kv.db. After a power cut
 * during that start, the older frames of the WAL would then hide a part of them. */
static void failed_sync_then_power_cut(struct cluster *c)
{
    size_t node = (begin(c) + 1) % 3;
    c->machines[node].faulty_disk = true;
    for (size_t i = 0; i < 8 && !c->failed; i++) {
        struct disk_faults faults = {.sync_us_min = 50, .sync_us_max = 500, .table_sync_error = DISK_PARTS};
        stage_pass(c, 1500);
        disk_set_faults(c->disk, node + 1, &faults);
        stage_wait(c, has_ended, node, REPAIR_MS, "the failed sync ends the process");
        faults.table_sync_error = 0;
        disk_set_faults(c->disk, node + 1, &faults);
        c->machines[node].dies_in_start = 1 + random_below(&c->random, START_WRITES_MAX);
        cluster_start_node(c, node);
        cluster_crash_node(c, node, DISK_CUT_POWER);
        disk_cut(c->disk, node + 1, DISK_CUT_POWER); /* if the start has failed, no process was there to crash */
        cluster_start_node(c, node);
    }
}

/* ---- comparisons ------------------------------------------------------------------------------------- */

/* The node's own clients rest: until the difference is found, nothing can keep the wrong value from them. */
static void drift(struct cluster *c, size_t node, uint32_t group)
{
    c->load.resting = 1U << node;
    stage_pass(c, 1500);
    damage_next_put(c, node, group);
    stage_wait(c, has_drifted, 0, 5000, "a put is applied wrongly");
}

static void drift_and_repair(struct cluster *c, uint32_t group)
{
    (void)begin(c);
    for (size_t i = 0; i < 2 && !c->failed; i++) {
        stage_pass(c, 3000);
        drift(c, (stage_leader_of(c, group) + 1 - i) % c->node_count, group);
        stage_wait(c, is_found, 0, FOUND_MS, "the member knows that it differs");
        c->load.resting = 0;
        repaired(c);
    }
}

static void wrong_apply(struct cluster *c)
{
    drift_and_repair(c, 0);
}

static void wrong_apply_in_partition(struct cluster *c)
{
    drift_and_repair(c, 1);
}

/* The leader is wrong, and one of three is down. It returns with a log that is long enough to decide. */
static void wrong_apply_without_majority(struct cluster *c)
{
    size_t leader = begin(c), other = (leader + 1) % 3, absent = (leader + 2) % 3;
    stage_crash(c, absent);
    drift(c, leader, 0);
    stage_wait(c, is_disputed, other, FOUND_MS, "the follower says that the members differ");
    stage_wait(c, is_disputed, leader, FOUND_MS, "the leader says that the members differ");
    stage_pass(c, 3000);
    stage_expect(c, !c->damage.found, "no table is given up without a majority");
    cluster_start_node(c, absent);
    stage_wait(c, is_found, 0, REPAIR_MS, "the third member decides");
    c->load.resting = 0;
    repaired(c);
}

/* As above, but the third member needs a snapshot. With one of the wrong leader it would outvote the member that is right. */
static void wrong_apply_does_not_spread(struct cluster *c)
{
    size_t leader = begin(c), absent = (leader + 2) % 3;
    stage_crash(c, absent);
    stage_pass(c, 5000);
    drift(c, leader, 0);
    stage_wait(c, is_disputed, leader, FOUND_MS, "the leader says that the members differ");
    cluster_start_node(c, absent);
    stage_pass(c, 8000);
    stage_expect(c, is_disputed(c, leader), "the members still differ");
    stage_crash(c, leader);
    disk_power_on(c->disk, leader + 1);
    enum err marked =
        kv_damage_mark(c->machines[leader].config.data_dir, 0, c->damage.generations[leader][0], "by an operator");
    stage_expect(c, marked == OK, "an operator marks the table");
    disk_cut(c->disk, leader + 1, DISK_CUT_PROCESS);
    cluster_start_node(c, leader);
    c->load.resting = 0;
    repaired(c);
}

/* ---- limits of repairs ------------------------------------------------------------------------------- */

static void repairs_once(struct cluster *c)
{
    scans_often(c);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.store.repairs_per_day = 1;
    }
}

/* A replica without a table still votes: the group survives the loss of its leader meanwhile. */
static void repairs_are_limited(struct cluster *c)
{
    size_t node = (begin(c) + 1) % 3;
    damage_stopped(c, node, HARM_PAGE, "meta");
    repaired(c);
    damage_stopped(c, node, HARM_PAGE, "meta");
    stage_wait(c, is_stuck, node, FOUND_MS, "the replica waits for an operator");
    size_t leader = cluster_leader(c);
    stage_crash(c, leader);
    stage_wait(c, stage_leads, 3 - leader - node, REPAIR_MS, "the sound member leads");
    stage_expect(c, is_stuck(c, node), "the replica still waits");
    cluster_start_node(c, leader);
    stage_crash(c, node);
    disk_remove(c->disk, node + 1, "repairs");
    cluster_start_node(c, node);
    repaired(c);
}

static bool commits_first_without_configuration(const struct cluster *c, size_t node)
{
    const struct raft_status *own = &c->checks.nodes[node].seen;
    size_t leader = cluster_leader(c);
    return leader != SIZE_MAX && own->configuration_index == 0 &&
           own->commit_index > c->checks.nodes[leader].seen.commit_index;
}

/* The configuration is lost with the table if the log no longer has it. The leader still makes offers to the node for
 * one heartbeat interval after its last write, and those are valid. */
static void early_commit_without_table(struct cluster *c)
{
    size_t leader = begin(c), node = (leader + 1) % 3, third = (leader + 2) % 3;
    net_set_faults(c->net, &(struct net_faults){.delay_us_min = FAR_HOP_US, .delay_us_max = FAR_HOP_US});
    stage_crash(c, third); /* or it might be the first to commit */
    stage_pass(c, 3000);
    c->machines[node].config.store.repairs_per_day = 0;
    damage_stopped(c, node, HARM_PAGE, "meta");
    stage_wait(c, commits_first_without_configuration, node, FOUND_MS, "the replica commits before its leader");
    stage_crash(c, node);
    c->machines[node].config.store.repairs_per_day = 1;
    cluster_start_node(c, node);
    cluster_start_node(c, third);
    repaired(c);
}

static void only_voter_from_standby(struct cluster *c)
{
    size_t leader = begin(c);
    stage_expect(c, stage_voters_are(c, 1), "there is one voter");
    damage_stopped(c, leader, HARM_PAGE, "wish");
    repaired(c);
}

/* The apply actor is slow to pass a received table on. Until then the scans of the snapshot actor still need the old one. */
static void scans_meet_an_installation(struct cluster *c)
{
    size_t absent = (begin(c) + 1) % 3;
    c->scenario_state.forbidden = "cannot be scanned";
    stage_crash(c, absent);
    stage_pass(c, 5000);
    stage_hold_up(c, APPLY_INSTALLED, 1, 3 * SCAN_INTERVAL_S * UINT64_C(1000));
    cluster_start_node(c, absent);
    stage_pass(c, 4 * SCAN_INTERVAL_S * UINT64_C(1000));
    stage_expect(c, c->figures.snapshots_sent > 0, "the node has got a snapshot");
}

#define SCENARIO(name, voters, log_keep_bytes, prepare, play)                   \
    {                                                                           \
        name, 3, voters, voters, 600, 200, log_keep_bytes, false, prepare, play \
    }

const struct scenario scenarios_damage[] = {
    SCENARIO("every_tree", 3, 0, scans_often, every_tree),
    SCENARIO("flipped_values", 3, 0, never_scans, flipped_values),
    SCENARIO("hidden_key", 3, 0, scans_often, hidden_key),
    SCENARIO("failed_sync_then_power_cut", 3, 0, scans_often, failed_sync_then_power_cut),
    SCENARIO("wrong_apply", 3, 0, never_scans, wrong_apply),
    SCENARIO("wrong_apply_in_partition", 3, 0, with_groups, wrong_apply_in_partition),
    SCENARIO("wrong_apply_without_majority", 3, 0, never_scans, wrong_apply_without_majority),
    SCENARIO("wrong_apply_does_not_spread", 3, 3000, never_scans, wrong_apply_does_not_spread),
    SCENARIO("repairs_are_limited", 3, 0, repairs_once, repairs_are_limited),
    {"early_commit_without_table", 3, 3, 3, 600, 2000, 3000, false, never_scans, early_commit_without_table},
    SCENARIO("only_voter_from_standby", 1, 0, scans_often, only_voter_from_standby),
    SCENARIO("scans_meet_an_installation", 3, 3000, scans_often, scans_meet_an_installation),
};
const size_t scenarios_damage_count = ARRAY_COUNT(scenarios_damage);
