/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_limits.c: see scenarios.h. These scenarios check, in virtual time, the time limits that end-to-end tests can only
 * check on a quiet machine (tests/harness/pace.py). Clients retry failed requests, and their wait includes the retries.
 */
#include "scenarios.h"
#include "whole.h"

#include "rpc.pb-c.h"

#include <string.h>

#define WAIT_MS        60000
#define PAUSE_US_MAX   1000000 /* of a client, except when the leader fails */
#define GIVES_WAY_MS   2000    /* until a leader with a hung disk is replaced */
#define BACK_MS        5000    /* until a restarted node serves */
#define FROZEN_MS      7000
#define RENEW_EVERY_MS 300
#define FLOOD_LISTS    20000
#define REPLY_US       500 /* CPU time of a reply during the flood. Without fair queuing, clients would wait for 10 s */
#define SLOW_REPLY_US  4000000 /* more than half of the request timeout */

_Static_assert(WHOLE_TTL_S <= 3, "the lease is no longer than those of test_lease.py and test_flood.py");

static void prepare(struct cluster *c)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 2, [WHOLE_TXN] = 1, [WHOLE_READ] = 2};
    whole_use(c, 0);
    memcpy(c->whole->weights, weights, sizeof(weights));
    c->whole->think_us_max = 400000;
    net_set_faults(c->net, &(struct net_faults){.delay_us_min = 100, .delay_us_max = 1500, .resets = true});
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        config->raft.heartbeat_ms = config->raft.election_timeout_ms / 10;
        config->raft.read_lag_max_entries = 20000;
        config->kv.flush_interval_ms = 500;
        config->kv.flush_changes_max = 20000;
        config->kv.overlay_bytes_max = 1 << 22;
        config->client_requests_in_flight_max = 65536;
    }
}

static size_t begin(struct cluster *c)
{
    stage_start(c, 0, c->node_count);
    return stage_settle(c, c->node_count);
}

/* Returns the leader. */
static size_t expect_no_pause(struct cluster *c, const char *during)
{
    stage_pass(c, 2000); /* a request without a response counts when it times out */
    if (c->whole->longest_us > PAUSE_US_MAX) {
        cluster_fail(c, "rule 12 of whole.h: a client has waited for %" PRIu64 " ms during %s",
                     c->whole->longest_us / 1000, during);
    }
    stage_expect(c, c->whole->longest_us > 0, "requests were measured");
    c->whole->longest_us = 0;
    size_t leader = cluster_leader(c);
    return leader == SIZE_MAX ? 0 : leader;
}

/* ---- membership: test_members.py, test_five.py and test_disk_hang.py ------------------------------------- */

static size_t other_voter(const struct cluster *c, size_t leader)
{
    size_t node = 0;
    while (node + 1 < c->node_count &&
           (node == leader || !configuration_is_voter(&c->checks.settled, stage_id(c, node)))) {
        node++;
    }
    return node;
}

static bool serves(const struct cluster *c, size_t node)
{
    const struct port_facts at = port_facts(port_of(c, node, 0));
    return at.serves && stage_all_caught_up(c, 0);
}

static bool is_replaced(const struct cluster *c, size_t node)
{
    return stage_voters_are(c, 3) && !configuration_is_voter(&c->checks.settled, stage_id(c, node));
}

static void pauses_in_planned_changes(struct cluster *c)
{
    size_t leader = begin(c);
    c->whole->insists = true;
    c->whole->timeout_us = 500000; /* as in test_members.py. A request in flight at a removed node may time out */
    for (uint32_t voters = 5; voters >= 3 && !c->failed; voters -= 2) {
        stage_policy(c, leader, voters);
        stage_wait(c, stage_voters_are, voters, WAIT_MS, "the number of voters changes");
        leader = expect_no_pause(c, "a change of the voters");
    }
    size_t next = other_voter(c, leader);
    cluster_move_leader(c, leader, next);
    stage_wait(c, stage_leads, next, WAIT_MS, "the leadership moves");
    leader = expect_no_pause(c, "a leadership transfer");
    for (size_t node = 0; node < c->node_count && !c->failed; node++) {
        cluster_stop_node(c, node);
        stage_wait(c, stage_is_off, node, WAIT_MS, "the node has stopped");
        stage_start(c, node, c->failed ? 0 : 1);
        stage_wait(c, serves, node, BACK_MS, "the restarted node serves");
        leader = expect_no_pause(c, "a rolling restart");
    }
    if (!c->failed) {
        stage_ask(c, leader, MEMBER_REMOVE, stage_id(c, leader));
        stage_wait(c, stage_is_gone, leader, WAIT_MS, "the leader has removed itself");
        (void)expect_no_pause(c, "the removal of the leader");
    }
    c->whole->insists = false;
}

static void pauses_while_a_voter_is_replaced(struct cluster *c)
{
    size_t victim = other_voter(c, begin(c));
    c->whole->insists = true;
    stage_crash(c, victim);
    stage_wait(c, is_replaced, victim, WAIT_MS, "a standby replaces the voter");
    (void)expect_no_pause(c, "the replacement of a voter");
    c->whole->insists = false;
}

static void hung_leader_gives_way_in_time(struct cluster *c)
{
    size_t leader = begin(c);
    disk_set_faults(c->disk, leader + 1, &(struct disk_faults){.stall = DISK_PARTS, .stall_us = 4000000});
    whole_ask(c, leader, &(struct whole_op){.kind = WHOLE_PUT});
    stage_wait(c, stage_leads_another, leader, GIVES_WAY_MS, "another node leads");
}

/* ---- leases: test_lease.py and test_flood.py ------------------------------------------------------------- */

static const struct whole_op *told_op(const struct cluster *c, size_t node)
{
    return &c->whole->ops[c->whole->slots[node][CLUSTER_CLIENTS].op];
}

static bool has_response(const struct cluster *c, size_t node)
{
    return told_op(c, node)->ended_us != 0;
}

/* Sends one request, waits for its end, and returns a copy of it. */
static struct whole_op request(struct cluster *c, size_t node, enum whole_kind kind, int64_t lease)
{
    whole_ask(c, node, &(struct whole_op){.kind = kind, .lease = lease});
    stage_pass(c, RENEW_EVERY_MS);
    stage_wait(c, has_response, node, WAIT_MS, "the request ends");
    return *told_op(c, node);
}

/* The id of a lease is the number of its grant. */
static int64_t grant(struct cluster *c, size_t node)
{
    stage_expect(c, request(c, node, WHOLE_GRANT, 0).error == OK, "the lease is granted");
    return told_op(c, node) - c->whole->ops + 1;
}

static void keep_alive(struct cluster *c, size_t node, int64_t lease, uint64_t for_ms)
{
    uint64_t until_us = runner_now_us(c->runner) + for_ms * 1000;
    struct whole_op last = {0};
    while (runner_now_us(c->runner) < until_us && !c->failed) {
        last = request(c, node, WHOLE_RENEW, lease);
    }
    stage_expect(c, last.error == OK && last.succeeded, "the lease that was kept alive still exists");
}

/* Trap 53. */
static void lease_outlives_a_frozen_leader(struct cluster *c)
{
    size_t leader = begin(c), follower = other_voter(c, leader);
    int64_t lease = grant(c, follower);
    runner_pause_node(c->runner, leader + 1, runner_now_us(c->runner) + FROZEN_MS * 1000);
    keep_alive(c, follower, lease, FROZEN_MS + WHOLE_TTL_S * 1000);
}

static void charge_reply(struct cluster *c, struct actor *to, const struct msg *m)
{
    UNUSED(to);
    if (m->kind == CLIENT_REPLY) {
        runner_spend_us(c->runner, REPLY_US);
    }
}

static size_t lists_served;

static void on_list_ended(struct port_call *call, enum err error)
{
    UNUSED(call);
    lists_served += error == OK;
}

static void flood(struct port *port)
{
    static const struct port_handlers handlers = {.ended = on_list_ended};
    static struct port_call call = {.handlers = &handlers};
    uint8_t bounds[] = "yz";
    Etcdserverpb__RangeRequest list = ETCDSERVERPB__RANGE_REQUEST__INIT;
    list.key = (ProtobufCBinaryData){.len = 1, .data = &bounds[0]};
    list.range_end = (ProtobufCBinaryData){.len = 1, .data = &bounds[1]};
    lists_served = 0;
    for (size_t i = 0; i < FLOOD_LISTS; i++) {
        port_flood(port, &call, METHOD_RANGE, UINT64_MAX, &list.base);
    }
}

static bool flood_is_served(const struct cluster *c, size_t count)
{
    UNUSED(c);
    return lists_served == count;
}

static void lease_outlives_a_flood(struct cluster *c)
{
    size_t node = other_voter(c, begin(c));
    int64_t lease = grant(c, node);
    size_t first_op = c->whole->op_count;
    c->whole->insists = true;
    c->scenario_state.sent = charge_reply;
    port_later(port_of(c, node, 0), 0, flood);
    keep_alive(c, node, lease, FLOOD_LISTS * REPLY_US / 1000);
    stage_wait(c, flood_is_served, FLOOD_LISTS, WAIT_MS, "all lists of the flood are served");
    c->scenario_state.sent = NULL;
    (void)expect_no_pause(c, "a flood");
    for (const struct whole_op *op = c->whole->ops + first_op; op < c->whole->ops + c->whole->op_count; op++) {
        stage_expect(c, op->ended_us == 0 || op->error == OK || op->error == ERR_LEASE_NOT_FOUND,
                     "no request of another client fails");
    }
    c->whole->insists = false;
}

static void prepare_default_timeout(struct cluster *c)
{
    prepare(c);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.request_timeout_ms = 0;
    }
}

/* After each reply about a lease, its sender is busy for SLOW_REPLY_US. */
static void delay_lease_reply(struct cluster *c, struct actor *to, const struct msg *m)
{
    UNUSED(to);
    const struct result *result = m->kind == CLIENT_REPLY ? ((const struct client_reply *)m)->result : NULL;
    if (result != NULL && result->lease_count > 0) {
        runner_spend_us(c->runner, SLOW_REPLY_US);
    }
}

/* Every attempt of a keepalive takes longer than the interval between retries, but less than the request timeout. */
static void slow_keepalive_succeeds(struct cluster *c)
{
    size_t node = other_voter(c, begin(c));
    int64_t lease = grant(c, node);
    c->whole->timeout_us = WAIT_MS * 1000;
    c->scenario_state.sent = delay_lease_reply;
    (void)request(c, node, WHOLE_RENEW, lease); /* makes the sender busy */
    const struct whole_op renewal = request(c, node, WHOLE_RENEW, lease);
    c->scenario_state.sent = NULL;
    stage_expect(c, renewal.ended_us - renewal.asked_us >= SLOW_REPLY_US / 2, "the reply was delayed");
    stage_expect(c, renewal.error == OK && renewal.succeeded, "the slow keepalive succeeds");
}

const struct scenario scenarios_limits[] = {
    {"pauses_in_planned_changes", 5, 3, 3, POLICY_HEAL_NEVER, 1000, 1 << 20, false, prepare, pauses_in_planned_changes},
    {"pauses_while_a_voter_is_replaced", 4, 3, 3, 2, 1000, 1 << 20, false, prepare, pauses_while_a_voter_is_replaced},
    {"hung_leader_gives_way_in_time", 3, 3, 3, POLICY_HEAL_NEVER, 1000, 1 << 20, false, prepare,
     hung_leader_gives_way_in_time},
    {"lease_outlives_a_frozen_leader", 3, 3, 3, POLICY_HEAL_NEVER, 500, 1 << 20, false, prepare,
     lease_outlives_a_frozen_leader},
    {"lease_outlives_a_flood", 3, 3, 3, POLICY_HEAL_NEVER, 1000, 1 << 20, false, prepare, lease_outlives_a_flood},
    {"slow_keepalive_succeeds", 3, 3, 3, POLICY_HEAL_NEVER, 1000, 1 << 20, false, prepare_default_timeout,
     slow_keepalive_succeeds},
};
const size_t scenarios_limits_count = ARRAY_COUNT(scenarios_limits);
