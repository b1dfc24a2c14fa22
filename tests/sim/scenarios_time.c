/* SPDX-License-Identifier: Apache-2.0 */
/* scenarios_time.c: cluster time, by which leases expire (trap 53). */
#include "scenarios.h"

/* n1 remembers ten seconds of cluster time. n2 and n3 restart, and count from 0 again. When n1 leads next, it must go on from
 * their time. Otherwise the leases that they have granted would end ten seconds early. */
static void time_of_an_earlier_leader(struct cluster *c)
{
    stage_start(c, 0, 3);
    stage_settle(c, 3);
    stage_pass(c, 10000);
    stage_isolate(c, 0);
    stage_crash(c, 1);
    stage_crash(c, 2);
    uint64_t restarted_us = runner_now_us(c->runner);
    stage_start(c, 1, 2);
    stage_wait(c, stage_leads_another, 0, 10000, "a restarted node leads");
    stage_pass(c, 500);
    net_heal_all(c->net);
    size_t leader = stage_settle(c, 3);
    if (!c->failed) {
        cluster_move_leader(c, leader, 0);
        stage_wait(c, stage_leads, 0, 3000, "n1 leads");
    }
    if (!c->failed) {
        stage_expect(c, raft_stamp_us(cluster_core(c, 0), 0) <= runner_now_us(c->runner) - restarted_us,
                     "n1 has forgotten the earlier time");
    }
}

static void delay_messages(struct cluster *c, uint64_t ms)
{
    net_set_faults(c->net, &(struct net_faults){.delay_us_min = ms * 1000, .delay_us_max = ms * 1000 + 100});
    stage_pass(c, 200);
}

/* The leader's answers come three election timeouts late, and then in time again. Cluster time must not make up for that.
 * Otherwise a lease that was granted meanwhile would end early. */
static void late_answers_come_in_time_again(struct cluster *c)
{
    stage_start(c, 0, 3);
    size_t leader = stage_settle(c, 3);
    for (uint64_t ms = 50; ms <= 750; ms += 50) {
        delay_messages(c, ms);
    }
    stage_pass(c, 2000);
    stage_expect(c, stage_leads(c, leader), "the leader stays");
    uint64_t since_us = runner_now_us(c->runner);
    uint64_t stamp_us = c->failed ? 0 : raft_stamp_us(cluster_core(c, leader), UINT64_MAX);
    for (uint64_t ms = 700; ms > 0; ms -= 50) {
        delay_messages(c, ms);
    }
    delay_messages(c, 1);
    stage_expect(c, stage_leads(c, leader), "the leader stays");
    if (!c->failed) {
        uint64_t most_us = (runner_now_us(c->runner) - since_us) * 11 / 10;
        stage_expect(c, raft_stamp_us(cluster_core(c, leader), 0) <= stamp_us + most_us,
                     "cluster time is not faster than the clock");
    }
}

/* ---- keepalives that are not in the log ------------------------------------------------------------------ */

static void only_leases(struct cluster *c)
{
    c->load.put_of_100 = c->load.delete_of_100 = 0;
    c->load.lease_of_100 = 100;
    c->load.think_us_max = 600000;
}

static bool has_more_promises(const struct cluster *c, size_t than)
{
    return c->history.promises > than;
}

static bool leases_are(const struct cluster *c, size_t count)
{
    return c->checks.model.leases_alive == count;
}

/* The clients fall silent just after a keepalive was answered. Returns the leader. */
static size_t last_promise(struct cluster *c)
{
    size_t leader = stage_settle(c, 3);
    c->load.resting = 0;
    stage_pass(c, 3000);
    stage_wait(c, has_more_promises, c->history.promises, 300000, "a keepalive is answered without the log");
    c->load.resting = UINT32_MAX;
    return leader;
}

static void lose_memory(struct cluster *c, size_t leader, size_t way)
{
    if (way == 0) {
        stage_crash(c, leader);
        stage_start(c, leader, 1);
    } else if (way == 1) {
        stage_isolate(c, leader);
    } else if (way == 2) {
        for (size_t i = 0; i < 3; i++) {
            stage_crash(c, i);
        }
        stage_start(c, 0, 3);
    } else {
        cluster_move_leader(c, leader, (leader + 1) % 3);
    }
}

/* Only the leader's memory has a renewal when its term ends. The history checks that no lease ends early. */
static void renewals_are_lost_with_the_leader(struct cluster *c)
{
    stage_start(c, 0, 3);
    for (size_t round = 0; round < 18 && !c->failed; round++) {
        size_t leader = last_promise(c);
        if (!c->failed) {
            lose_memory(c, leader, round % 6);
        }
        stage_wait(c, leases_are, 0, 15000, "all leases end");
        net_heal_all(c->net);
    }
    c->load.resting = 0;
}

static void leases_end_on_time(struct cluster *c)
{
    stage_start(c, 0, 3);
    for (size_t round = 0; round < 10 && !c->failed; round++) {
        (void)last_promise(c);
        stage_wait(c, leases_are, 0, 15000, "all leases end");
    }
    stage_expect(c, c->history.late_us_max < 600000, "leases end on time while the leader stays");
    c->load.resting = 0;
}

/* No leader stays for as long as a TTL. The longest TTL is 4 s, with a grace of 2.3 s. Each change loses a few heartbeats. */
static void graces_do_not_add_up(struct cluster *c)
{
    stage_start(c, 0, 3);
    size_t leader = last_promise(c);
    for (size_t round = 0; round < 12 && !c->failed; round++) {
        cluster_move_leader(c, leader, (leader + 1) % 3);
        leader = (leader + 1) % 3;
        stage_wait(c, stage_leads, leader, 3000, "the next node leads");
        stage_pass(c, 800);
    }
    stage_expect(c, leases_are(c, 0), "leases end although leaders change");
    c->load.resting = 0;
}

/* A lease of one second may be renewed without the log until its deadline. Its expiry then follows closely. */
static void renewals_meet_expiries(struct cluster *c)
{
    for (size_t i = 0; i < 3; i++) {
        c->machines[i].config.raft.heartbeat_ms = 20;
    }
    c->load.think_us_max = 400000;
    c->load.brief_leases = true;
    stage_start(c, 0, 3);
    stage_settle(c, 3);
    stage_pass(c, 150000);
    c->load.brief_leases = false;
    delay_messages(c, 40); /* so that TimeToLive meets renewals that are not committed */
    stage_pass(c, 60000);
}

static void leases_and_rare_flushes(struct cluster *c)
{
    only_leases(c);
    for (size_t i = 0; i < 3; i++) {
        c->machines[i].config.kv.flush_interval_ms = 30000;
        c->machines[i].config.kv.flush_changes_max = 20000;
        c->machines[i].config.kv.overlay_bytes_max = 1 << 22;
    }
}

/* All nodes crash while kv.db is 20 s behind the log. The history checks that no lease ends early. */
static void time_runs_on_after_a_crash_of_all(struct cluster *c)
{
    stage_start(c, 0, 3);
    stage_settle(c, 3);
    stage_pass(c, 20000);
    for (size_t i = 0; i < 3; i++) {
        stage_crash(c, i);
    }
    stage_start(c, 0, 3);
    size_t leader = stage_settle(c, 3);
    stage_pass(c, 500);
    if (c->failed) {
        return;
    }
    uint64_t before_us = raft_stamp_us(cluster_core(c, leader), 0);
    stage_pass(c, 5000);
    stage_expect(c, raft_stamp_us(cluster_core(c, leader), 0) >= before_us + 4500000,
                 "cluster time runs after the restart");
}

const struct scenario scenarios_time[] = {
    {"time_runs_on_after_a_crash_of_all", 3, 3, 3, POLICY_HEAL_NEVER, 500, 1 << 20, false, leases_and_rare_flushes,
     time_runs_on_after_a_crash_of_all},
    {"renewals_are_lost_with_the_leader", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, only_leases,
     renewals_are_lost_with_the_leader},
    {"leases_end_on_time", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, only_leases, leases_end_on_time},
    {"graces_do_not_add_up", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, only_leases, graces_do_not_add_up},
    {"renewals_meet_expiries", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, only_leases, renewals_meet_expiries},
    {"late_answers_come_in_time_again", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, NULL,
     late_answers_come_in_time_again},
    {"time_of_an_earlier_leader", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, NULL, time_of_an_earlier_leader},
};
const size_t scenarios_time_count = ARRAY_COUNT(scenarios_time);
