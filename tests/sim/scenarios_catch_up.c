/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_catch_up.c: a member needs a snapshot while clients keep writing; see liveness.h and scenarios.h. Traps 46,
 * 48 and 60. During one transfer the clients write several times log_keep_bytes.
 */
#include "scenarios.h"

#include "node/consensus/raft_state.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#define ELECTION_MS    200
#define LOG_KEEP_BYTES 4000
#define TRANSFER_MS    3000
#define HOLD_MS        (60 * ELECTION_MS) /* the log is kept this long for a member without progress */
#define WAIT_MS        30000
#define THINK_US       200000
#define FAST_THINK_US  20000
#define WAL_BYTES_MAX  (512 << 10) /* twice the size at which the simulator's nodes run a checkpoint */
#define ROUNDS         6

struct roles {
    size_t sender, receiver, third;
};

static void prepare(struct cluster *c)
{
    c->load.slots = 1;
    c->load.think_us_max = THINK_US;
    c->load.put_of_100 = 90;
    c->load.value_bytes_max = 1000;
    c->liveness.transfer_us = TRANSFER_MS * UINT64_C(1000);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.compaction.keep_s = 10;
        c->machines[i].config.store.scan_interval_s = 5;
        c->machines[i].config.store.scan_bytes_per_second = 1 << 22;
    }
}

/* Large values fill the store, whose size is the budget for the log. */
static void begin(struct cluster *c)
{
    stage_start(c, 0, 3);
    (void)stage_settle(c, 3);
    c->load.value_bytes_max = 300;
}

/* No other node has the entry that this one needs next. */
static bool needs_snapshot(const struct cluster *c, size_t node)
{
    const struct checks_node *nodes = c->checks.nodes;
    uint64_t first = MIN(nodes[(node + 1) % 3].seen.first_log_index, nodes[(node + 2) % 3].seen.first_log_index);
    return first > nodes[node].seen.last_log_index + 1;
}

/* Crashes a follower, and waits until it needs a snapshot. */
static struct roles fall_behind(struct cluster *c)
{
    stage_pass(c, 1000);
    stage_wait(c, stage_leads_another, SIZE_MAX, WAIT_MS, "there is a leader");
    size_t leader = c->failed ? 0 : cluster_leader(c);
    struct roles r = {.sender = leader, .receiver = (leader + 1) % 3, .third = (leader + 2) % 3};
    stage_crash(c, r.receiver);
    stage_wait(c, needs_snapshot, r.receiver, WAIT_MS, "the log is trimmed");
    memset(c->liveness.receivers, 0, sizeof(c->liveness.receivers));
    return r;
}

static bool has_received(const struct cluster *c, size_t percent)
{
    for (size_t i = 0; i < c->node_count; i++) {
        const struct liveness_receiver *r = &c->liveness.receivers[i];
        if (r->total_bytes > 0 && r->offset * 100 >= r->total_bytes * percent) {
            return true;
        }
    }
    return false;
}

static struct roles transfer_until(struct cluster *c, size_t percent)
{
    struct roles r = fall_behind(c);
    cluster_start_node(c, r.receiver);
    stage_wait(c, has_received, percent, WAIT_MS, "the transfer advances");
    c->liveness.receivers[r.receiver].least_offset = UINT64_MAX;
    return r;
}

static bool has_no_side_file(const struct cluster *c, size_t node)
{
    return disk_file_bytes(c->disk, node + 1, ".pages") == 0;
}

static uint64_t commits_in(struct cluster *c, uint64_t ms)
{
    uint64_t before = c->checks.model.count;
    stage_pass(c, ms);
    return c->checks.model.count - before;
}

/* Runs SQL on the node's first kv.db, as another process would. The caller closes the connection. */
static sqlite3 *run_sql(struct cluster *c, size_t node, const char *sql)
{
    char path[DISK_NAME_MAX + 1];
    sqlite3 *db = NULL;
    (void)snprintf(path, sizeof(path), "/n%zu/group-0/kv-0.db", node + 1);
    stage_expect(c, sqlite3_open(path, &db) == SQLITE_OK && sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK, sql);
    return db;
}

/* ---- one snapshot is enough -------------------------------------------------------------------------- */

static bool votes(const struct cluster *c, size_t node)
{
    return configuration_is_voter(&c->checks.settled, stage_id(c, node));
}

static void replaced_under_load(struct cluster *c)
{
    begin(c);
    struct roles r = fall_behind(c);
    cluster_wipe_node(c, r.receiver);
    members_lost_disk(c, r.receiver);
    cluster_start_node(c, r.receiver);
    stage_wait(c, members_has, r.receiver, WAIT_MS, "the new node is a member");
    liveness_check(c, 1);
    stage_wait(c, votes, r.receiver, WAIT_MS, "the new node votes");
    stage_expect(c, c->checks.snapshots_installed == 1, "exactly one snapshot is installed");
}

/* The transfer takes less than an election timeout, and the log after it many round trips. */
static void prepare_short_snapshot(struct cluster *c)
{
    prepare(c);
    c->liveness.transfer_us = 700000;
    c->load.think_us_max = THINK_US / 2;
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.raft.election_timeout_ms = 1500;
        c->machines[i].config.raft.heartbeat_ms = 10;
        c->machines[i].config.raft.window_bytes = c->machines[i].config.raft.append_bytes_max = 500;
    }
}

static void replaced_by_short_snapshot(struct cluster *c)
{
    replaced_under_load(c);
}

/* Compactions free pages that the sender has yet to send, and writes reuse them. */
static void rebooted_under_load(struct cluster *c)
{
    begin(c);
    c->scenario_state.forbidden = "snapshot retried";
    struct roles r = transfer_until(c, 0);
    int64_t compacted = c->checks.model.compact_revision;
    c->load.compact_of_100 = 5;
    stage_wait(c, has_received, 90, WAIT_MS, "the transfer advances");
    stage_expect(c, c->checks.model.compact_revision > compacted, "a compaction runs during the transfer");
    uint64_t wal_bytes = disk_file_bytes(c->disk, r.sender + 1, "kv-0.db-wal");
    stage_expect(c, wal_bytes > 0 && wal_bytes <= WAL_BYTES_MAX, "the sender's WAL stays bounded");
    liveness_check(c, 1);
    stage_wait(c, has_no_side_file, r.sender, 1000, "the side file is removed");
}

/* A reader blocks the checkpoint when the snapshot starts, so the newest pages are only in the WAL. */
static void snapshot_with_pinned_wal(struct cluster *c)
{
    begin(c);
    c->scenario_state.forbidden = "snapshot retried";
    struct roles r = fall_behind(c);
    sqlite3 *reader = run_sql(c, r.sender, "BEGIN; SELECT * FROM meta");
    stage_pass(c, 1000);
    cluster_start_node(c, r.receiver);
    stage_wait(c, has_received, 0, WAIT_MS, "the transfer starts");
    (void)sqlite3_close(reader);
    liveness_check(c, 1);
}

/* With the initial window, each round trip would carry four chunks. */
static void distant_receiver(struct cluster *c)
{
    const uint64_t round_trip_ms = 30, chunks_per_trip_min = 8;
    c->load.think_us_max = FAST_THINK_US; /* for a store that takes many round trips */
    begin(c);
    c->load.think_us_max = THINK_US;
    c->liveness.transfer_us = 0;
    struct roles r = fall_behind(c);
    net_set_link_delay(c->net, r.sender, r.receiver, round_trip_ms * 1000);
    cluster_start_node(c, r.receiver);
    stage_wait(c, has_received, 40, WAIT_MS, "the transfer advances");
    const struct liveness_receiver *receiver = &c->liveness.receivers[r.receiver];
    uint64_t half_chunks = c->failed ? 0 : receiver->total_bytes / 2 / receiver->chunk_bytes;
    stage_wait(c, has_received, 90, half_chunks * round_trip_ms / chunks_per_trip_min, "the window has grown");
    liveness_check(c, 1);
}

/* ---- interruptions ----------------------------------------------------------------------------------- */

static void expect_resumed(struct cluster *c, size_t receiver)
{
    const struct liveness_receiver *r = &c->liveness.receivers[receiver];
    uint64_t index = r->index;
    liveness_check(c, 1);
    stage_expect(c, r->index == index && r->least_offset > r->total_bytes / 4, "the transfer does not restart");
}

static void snapshot_outlives_leadership(struct cluster *c)
{
    begin(c);
    struct roles r = transfer_until(c, 40);
    cluster_move_leader(c, r.sender, r.third);
    stage_wait(c, stage_leads, r.third, WAIT_MS, "the third node leads");
    expect_resumed(c, r.receiver);
}

static void receiver_pauses_after_leader_change(struct cluster *c)
{
    begin(c);
    struct roles r = transfer_until(c, 40);
    cluster_move_leader(c, r.sender, r.third);
    stage_wait(c, stage_leads, r.third, WAIT_MS, "the third node leads");
    c->liveness.receivers[r.receiver].hang_us = 8 * ELECTION_MS * UINT64_C(1000);
    expect_resumed(c, r.receiver);
}

static void receiver_resumes(struct cluster *c)
{
    begin(c);
    for (size_t i = 0; i < 2 && !c->failed; i++) {
        struct roles r = transfer_until(c, 75);
        cluster_crash_node(c, r.receiver, i == 0 ? DISK_CUT_PROCESS : DISK_CUT_POWER);
        stage_pass(c, random_below(&c->random, 2000));
        cluster_start_node(c, r.receiver);
        expect_resumed(c, r.receiver);
    }
}

static bool leader_shows_retry(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    size_t leader = cluster_leader(c);
    const struct raft_actor *a = leader != SIZE_MAX ? runner_private_of(c->machines[leader].actors->raft) : NULL;
    const struct catch_up *shown = a != NULL && raft_catch_up_count(a) > 0 ? raft_catch_up_at(a, 0) : NULL;
    return shown != NULL && shown->attempt == 2 && shown->cause == CATCH_UP_SENDER_LOST;
}

static void only_receiver_remembers_attempt(struct cluster *c)
{
    begin(c);
    struct roles r = transfer_until(c, 40);
    stage_crash(c, r.sender);
    stage_crash(c, r.third);
    cluster_start_node(c, r.sender);
    cluster_start_node(c, r.third);
    stage_wait(c, leader_shows_retry, 0, WAIT_MS, "the leader shows a second attempt");
    liveness_check(c, 1);
}

/* The node crashes or loses power at a random write or fsync. The rounds move that from the start of the transfer to
 * the installation. */
static void crash_at_every_step(struct cluster *c, bool sender)
{
    begin(c);
    for (size_t i = 0; i < ROUNDS && !c->failed; i++) {
        struct roles r = transfer_until(c, 100 * i / (ROUNDS - 1));
        size_t victim = sender ? r.sender : r.receiver;
        disk_die_after(c->disk, victim + 1, 1 + random_below(&c->random, sender ? 200 : 20));
        stage_wait(c, stage_is_off, victim, WAIT_MS, "the node crashes");
        stage_pass(c, random_below(&c->random, 1000));
        cluster_start_node(c, victim);
        /* If the last chunk has left, the next leader may start a transfer before it learns of the installation. */
        liveness_check(c, sender && has_received(c, 90) ? 2 : 1);
        stage_wait(c, has_no_side_file, r.sender, 1000, "the side file is removed");
    }
}

static void sender_crashes(struct cluster *c)
{
    crash_at_every_step(c, true);
}

static void receiver_crashes(struct cluster *c)
{
    crash_at_every_step(c, false);
}

/* ---- corruption -------------------------------------------------------------------------------------- */

/* Without compactions and clients on the sender, only the transfer and the scans read its old rows. */
static void prepare_corruption(struct cluster *c)
{
    prepare(c);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.compaction.keep_s = 3600;
    }
}

/* If the receiver gets the corruption, its state differs or its scan breaks rule 1 of damage.h. */
static void corrupt_sender(struct cluster *c, bool in_transfer)
{
    static const enum harm harms[] = {HARM_BIT, HARM_HIDE, HARM_SECTOR};
    begin(c);
    for (size_t i = 0; i < ARRAY_COUNT(harms) && !c->failed; i++) {
        struct roles r = in_transfer ? transfer_until(c, 1) : fall_behind(c);
        c->load.resting = 1U << r.sender;
        c->damage.ever[r.receiver] = 0;
        stage_expect(c, damage_table(c, r.sender, 0, harms[i], "history"), "the sender's table is corrupted");
        cluster_start_node(c, r.receiver);
        stage_wait(c, damage_is_over, 0, 2 * WAIT_MS, "the sender is repaired");
        c->load.resting = 0;
        liveness_check(c, 1);
    }
}

static void corrupt_before_transfer(struct cluster *c)
{
    corrupt_sender(c, false);
}

static void corrupt_during_transfer(struct cluster *c)
{
    corrupt_sender(c, true);
}

static void slow_sender_down(struct cluster *c, struct actor *to, const struct msg *m)
{
    UNUSED(to);
    if (m->kind == RAFT_SNAPSHOT_CHUNK) {
        runner_spend_us(c->runner, 2000);
    }
}

/* As after a lost write, all pages and rows are intact. Only the sums at the end of the verification show the gap. The
 * sender is the bottleneck, so its stream reaches the last chunk before that. */
static void sender_lacks_a_row(struct cluster *c)
{
    begin(c);
    struct roles r = fall_behind(c);
    c->load.resting = 1U << r.sender;
    c->liveness.transfer_us = 0;
    c->scenario_state.sent = slow_sender_down;
    c->machines[r.sender].config.store.scan_bytes_per_second = 0;
    stage_crash(c, r.sender);
    disk_power_on(c->disk, r.sender + 1);
    damage_open(c, r.sender, 0);
    (void)sqlite3_close(run_sql(c, r.sender,
                                "DELETE FROM history_rows WHERE change = "
                                "(SELECT change FROM history_rows ORDER BY change DESC LIMIT 1 OFFSET 50)"));
    disk_cut(c->disk, r.sender + 1, DISK_CUT_PROCESS);
    cluster_start_node(c, r.sender);
    stage_pass(c, 2000);
    cluster_move_leader(c, r.third, r.sender);
    stage_wait(c, stage_leads, r.sender, WAIT_MS, "the corrupt node leads");
    cluster_start_node(c, r.receiver);
    stage_wait(c, damage_is_over, 0, WAIT_MS, "the sender is repaired");
    c->load.resting = 0;
    liveness_check(c, 1);
}

/* ---- throttling -------------------------------------------------------------------------------------- */

/* At their own rate, the clients would write several times the size of the store during the transfer. */
static void writers_outrun_snapshot(struct cluster *c)
{
    begin(c);
    c->scenario_state.forbidden = "snapshot retried";
    c->liveness.transfer_us *= 2;
    struct roles r = transfer_until(c, 0);
    c->load.resting = 1U << r.receiver;
    c->load.think_us_max = FAST_THINK_US;
    uint64_t rejected = c->history.not_done;
    liveness_check(c, 1);
    stage_expect(c, c->history.not_done == rejected, "no write is rejected");
    c->load.resting = 0;
    c->load.think_us_max = THINK_US;
}

/* With so many requests in flight, the longest delay hardly lowers their rate. The short history keeps the store, and so
 * the budget, small. */
static void prepare_open_loop(struct cluster *c)
{
    prepare(c);
    c->load.slots = CLIENT_SLOTS_MAX - 1;
    c->load.think_us_max = 3 * THINK_US;
    c->load.compact_of_100 = 2;
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.compaction.keep_s = 1;
    }
}

static void writers_outrun_throttle(struct cluster *c)
{
    begin(c);
    c->liveness.transfer_us *= 2;
    c->load.value_bytes_max = 1000;
    (void)transfer_until(c, 0);
    liveness_check(c, 2);
}

static void prepare_small_window(struct cluster *c)
{
    prepare(c);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.raft.window_bytes = c->machines[i].config.raft.append_bytes_max = 2000;
    }
}

/* With one small window per round trip, the member receives entries more slowly than the clients would write them. */
static void writers_outrun_log(struct cluster *c)
{
    begin(c);
    struct roles r = transfer_until(c, 90);
    net_set_link_delay(c->net, r.sender, r.receiver, 80000);
    c->load.think_us_max = FAST_THINK_US;
    liveness_check(c, 1);
    c->load.think_us_max = THINK_US;
}

/* The receiver stops while writes are throttled for it. A stuck one still answers heartbeats. */
static void lose_receiver(struct cluster *c, bool stuck)
{
    begin(c);
    struct roles r = transfer_until(c, 25);
    uint64_t index = c->liveness.receivers[r.receiver].index;
    c->load.resting = 1U << r.receiver;
    c->load.think_us_max = FAST_THINK_US;
    stage_wait(c, has_received, 40, WAIT_MS, "the transfer advances");
    if (stuck) {
        c->liveness.receivers[r.receiver].hang_us = (HOLD_MS + 6000) * UINT64_C(1000);
    } else {
        cluster_crash_node(c, r.receiver, DISK_CUT_POWER);
    }
    stage_pass(c, 6 * ELECTION_MS);
    uint64_t stalled = commits_in(c, 500);
    c->load.think_us_max = 10 * THINK_US; /* so that the hold expires before its budget is exhausted */
    stage_wait(c, has_no_side_file, r.sender, HOLD_MS, "the side file is removed");
    stage_pass(c, 15 * ELECTION_MS); /* followers wait ten election timeouts for another report */
    stage_expect(c, c->checks.nodes[r.sender].seen.first_log_index > index + 1, "the leader releases the log");
    stage_expect(c, c->checks.nodes[r.third].seen.first_log_index > index + 1, "the follower releases the log");
    c->load.think_us_max = FAST_THINK_US;
    stage_pass(c, 1000);
    stage_expect(c, stalled * 4 > commits_in(c, 500) * 3, "a stalled receiver does not throttle writes");
    c->load.resting = 0;
    c->load.think_us_max = THINK_US;
    cluster_start_node(c, r.receiver);
    liveness_check(c, 1);
}

static void dead_receiver(struct cluster *c)
{
    lose_receiver(c, false);
}

static void stuck_receiver(struct cluster *c)
{
    lose_receiver(c, true);
}

/* ---- the budget of the log ------------------------------------------------------------------------------ */

static bool has_released_log(const struct cluster *c, size_t receiver)
{
    const struct checks_node *nodes = c->checks.nodes;
    uint64_t first =
        MIN(nodes[(receiver + 1) % 3].seen.first_log_index, nodes[(receiver + 2) % 3].seen.first_log_index);
    return first > c->liveness.receivers[receiver].index + 1;
}

/* The receiver is down, so nothing throttles the clients. The log must be released long before the hold expires. */
static void exhaust_budget(struct cluster *c, bool of_disk)
{
    begin(c);
    struct roles r = transfer_until(c, 25);
    stage_crash(c, r.receiver);
    stage_pass(c, 1000);
    stage_expect(c, !has_released_log(c, r.receiver), "the log is kept at first");
    if (of_disk) {
        stage_set_room(c, r.sender, LOG_KEEP_BYTES);
        stage_set_room(c, r.third, LOG_KEEP_BYTES);
    } else {
        c->load.think_us_max = FAST_THINK_US / 2;
    }
    stage_wait(c, has_released_log, r.receiver, of_disk ? 1000 : HOLD_MS * 2 / 3, "the log is released");
    c->load.think_us_max = THINK_US;
    stage_set_room(c, r.sender, STAGE_ROOM_BYTES);
    stage_set_room(c, r.third, STAGE_ROOM_BYTES);
    cluster_start_node(c, r.receiver);
    liveness_check(c, 1);
}

static void log_outgrows_store(struct cluster *c)
{
    exhaust_budget(c, false);
}

static void log_outgrows_disk(struct cluster *c)
{
    exhaust_budget(c, true);
}

#define SCENARIO(play, prepare)                                                \
    {                                                                          \
#play, 3, 3, 3, 600, ELECTION_MS, LOG_KEEP_BYTES, false, prepare, play \
    }

const struct scenario scenarios_catch_up[] = {
    SCENARIO(replaced_under_load, prepare),
    SCENARIO(replaced_by_short_snapshot, prepare_short_snapshot),
    SCENARIO(rebooted_under_load, prepare),
    SCENARIO(snapshot_with_pinned_wal, prepare),
    SCENARIO(distant_receiver, prepare),
    SCENARIO(snapshot_outlives_leadership, prepare),
    SCENARIO(receiver_pauses_after_leader_change, prepare),
    SCENARIO(receiver_resumes, prepare),
    SCENARIO(only_receiver_remembers_attempt, prepare),
    SCENARIO(sender_crashes, prepare),
    SCENARIO(receiver_crashes, prepare),
    SCENARIO(corrupt_before_transfer, prepare_corruption),
    SCENARIO(corrupt_during_transfer, prepare_corruption),
    SCENARIO(sender_lacks_a_row, prepare_corruption),
    SCENARIO(writers_outrun_snapshot, prepare),
    SCENARIO(writers_outrun_throttle, prepare_open_loop),
    SCENARIO(writers_outrun_log, prepare_small_window),
    SCENARIO(dead_receiver, prepare),
    SCENARIO(stuck_receiver, prepare),
    SCENARIO(log_outgrows_store, prepare),
    SCENARIO(log_outgrows_disk, prepare),
};
const size_t scenarios_catch_up_count = ARRAY_COUNT(scenarios_catch_up);
