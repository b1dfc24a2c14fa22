/* SPDX-License-Identifier: Apache-2.0 */
/* scenarios_tls.c: clusters whose nodes have different values of peer_tls.mode. */
#include "scenarios.h"

#define WAIT_MS 30000

void scenarios_tls_draw(struct cluster *c)
{
    uint64_t random = c->seed ^ UINT64_C(0x746c73);
    if (random_below(&random, 4) != 0) {
        return;
    }
    enum tls_mode others = random_below(&random, 3) == 0 ? TLS_REQUIRE : TLS_OFF;
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.peer_tls.mode = random_below(&random, 2) == 0 ? TLS_ACCEPT : others;
    }
}

static bool connected_as_documented(const struct cluster *c, size_t unused)
{
    static const enum net_connection expected[3][3] = {[TLS_OFF] = {NET_PLAIN, NET_PLAIN, NET_DOWN},
                                                       [TLS_ACCEPT] = {NET_PLAIN, NET_TLS, NET_TLS},
                                                       [TLS_REQUIRE] = {NET_DOWN, NET_TLS, NET_TLS}};
    UNUSED(unused);
    for (size_t from = 0; from < c->node_count; from++) {
        const enum net_connection *row = expected[c->machines[from].config.peer_tls.mode];
        for (size_t to = 0; to < c->node_count; to++) {
            if (from != to && net_connection(c->net, from, to) != row[c->machines[to].config.peer_tls.mode]) {
                return false;
            }
        }
    }
    return true;
}

static bool has_committed(const struct cluster *c, size_t count)
{
    return c->checks.model.count >= count;
}

static void restart_with(struct cluster *c, size_t node, enum tls_mode mode)
{
    if (c->failed) {
        return;
    }
    stage_crash(c, node);
    stage_pass(c, 200);
    c->machines[node].config.peer_tls.mode = mode;
    stage_start(c, node, 1);
    stage_wait(c, connected_as_documented, 0, WAIT_MS, "each pair of nodes has the connection that its modes allow");
    stage_wait(c, has_committed, c->checks.model.count + 50, WAIT_MS, "the cluster commits");
}

/* Five nodes change to TLS and back, one by one. After each step all are connected, and follow the log. */
static void tls_node_by_node(struct cluster *c)
{
    static const enum tls_mode steps[] = {TLS_ACCEPT, TLS_REQUIRE, TLS_ACCEPT, TLS_OFF};
    stage_start(c, 0, 5);
    stage_settle(c, 5);
    for (size_t step = 0; step < ARRAY_COUNT(steps); step++) {
        for (size_t node = 0; node < 5; node++) {
            restart_with(c, node, steps[step]);
            stage_wait(c, stage_all_caught_up, 0, WAIT_MS, "all nodes have all entries");
        }
    }
}

/* The operator sets "require" too early: two nodes cannot reach two others, and only the fifth reaches all. */
static void tls_required_too_early(struct cluster *c)
{
    stage_start(c, 0, 5);
    stage_settle(c, 5);
    restart_with(c, 0, TLS_REQUIRE);
    restart_with(c, 1, TLS_REQUIRE);
    restart_with(c, 2, TLS_ACCEPT);
    stage_pass(c, 5000);
    stage_expect(c, connected_as_documented(c, 0), "the two sides stay apart");
    restart_with(c, 3, TLS_REQUIRE);
    restart_with(c, 4, TLS_REQUIRE);
    stage_wait(c, stage_all_caught_up, 0, WAIT_MS, "all nodes have all entries");
}

const struct scenario scenarios_tls[] = {
    {"tls_node_by_node", 5, 5, 5, POLICY_HEAL_NEVER, 500, 30000, false, NULL, tls_node_by_node},
    {"tls_required_too_early", 5, 5, 5, POLICY_HEAL_NEVER, 500, 30000, false, NULL, tls_required_too_early},
};
const size_t scenarios_tls_count = ARRAY_COUNT(scenarios_tls);
