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

const struct scenario scenarios_time[] = {
    {"time_of_an_earlier_leader", 3, 3, 3, POLICY_HEAL_NEVER, 500, 30000, false, NULL, time_of_an_earlier_leader},
};
const size_t scenarios_time_count = ARRAY_COUNT(scenarios_time);
