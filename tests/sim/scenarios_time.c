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

const struct scenario scenarios_time[] = {
    {"late_answers_come_in_time_again", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, NULL,
     late_answers_come_in_time_again},
    {"time_of_an_earlier_leader", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, NULL, time_of_an_earlier_leader},
};
const size_t scenarios_time_count = ARRAY_COUNT(scenarios_time);
