/* SPDX-License-Identifier: Apache-2.0 */
/* deposal.c: see deposal.h. One deposal is call_rest, call_choose, call_await_writes, and one of the three faults. */
#include "deposal.h"

#include "scenarios.h"

#define POLL_US             500
#define IDLE_US_MAX         600000 /* the longest wait for uncommitted entries */
#define ZONE_DELAY_US_MAX   1000
#define REGION_DELAY_US_MAX 15000

static runner_call_fn call_rest;

static uint64_t draw(struct deposal *d, uint64_t bound)
{
    return random_below(&d->random, bound);
}

static uint64_t timeout_us_of(const struct deposal *d)
{
    return d->cluster->machines[0].config.raft.election_timeout_ms * UINT64_C(1000);
}

static void later(struct deposal *d, uint64_t delay_us, runner_call_fn *step)
{
    runner_at(d->cluster->runner, runner_now_us(d->cluster->runner) + delay_us, step, d, 0);
}

static const struct checks *checks_of(const struct deposal *d)
{
    return d->group == GROUP_DEFAULT ? &d->cluster->checks : &d->cluster->groups->items[d->group - 1].checks;
}

static bool is_voter(const struct deposal *d, size_t node)
{
    return configuration_is_voter(&checks_of(d)->settled, checks_of(d)->nodes[node].member_id);
}

/* The voters of the group other than its leader, in random order. Returns their number. */
static size_t draw_followers(struct deposal *d, size_t followers[CLUSTER_NODES_MAX])
{
    size_t count = 0;
    for (size_t node = 0; node < d->cluster->node_count; node++) {
        if (node != d->leader && is_voter(d, node)) {
            size_t at = draw(d, count + 1);
            followers[count] = at < count ? followers[at] : node;
            followers[at] = node;
            count++;
        }
    }
    return count;
}

/* ---- the faults ---------------------------------------------------------------------------------------- */

static void disconnect(struct net *net, size_t a, size_t b)
{
    net_cut(net, a, b, false);
    net_cut(net, b, a, false);
    net_reset(net, a, b);
    net_reset(net, b, a);
}

/* Delays the node's messages to nodes outside the group, so that the sequencer hears late of the new leader. */
static void delay_news(struct deposal *d, size_t from)
{
    for (size_t to = 0; to < d->cluster->node_count; to++) {
        if (!is_voter(d, to)) {
            net_set_link_delay(d->cluster->net, from, to, draw(d, timeout_us_of(d)));
        }
    }
}

/* A bare quorum loses its connections to the leader. Any further followers stay on the leader's side. */
static void call_reset(void *context, uint64_t unused)
{
    struct deposal *d = context;
    size_t followers[CLUSTER_NODES_MAX];
    UNUSED(unused);
    if (d->ended) {
        return;
    }
    size_t count = draw_followers(d, followers);
    size_t quorum = MIN((count + 1) / 2 + 1, count);
    for (size_t i = 0; i < quorum; i++) {
        for (size_t loyal = quorum; loyal < count; loyal++) {
            disconnect(d->cluster->net, followers[i], followers[loyal]);
        }
        disconnect(d->cluster->net, followers[i], d->leader);
        delay_news(d, followers[i]);
    }
}

static void delay_followers(struct deposal *d, uint64_t delay_us)
{
    size_t followers[CLUSTER_NODES_MAX];
    for (size_t i = draw_followers(d, followers); i > 0; i--) {
        net_set_link_delay(d->cluster->net, followers[i - 1], d->leader, delay_us);
    }
}

static void hand_over(struct deposal *d)
{
    size_t followers[CLUSTER_NODES_MAX];
    if (draw_followers(d, followers) > 0) {
        cluster_move_leader(d->cluster, d->leader, followers[0]);
    }
}

/* The leader's last entries reach its followers, but their acknowledgements are lost with the connections. */
static void depose_by_reset(struct deposal *d)
{
    delay_followers(d, timeout_us_of(d) / 2);
    later(d, POLL_US + draw(d, 2 * d->link_delay_us_max), call_reset);
}

/* The leader of group 0 keeps receiving acknowledgements that were sent before its successor's election. */
static void depose_behind_slow_links(struct deposal *d)
{
    delay_followers(d, draw(d, timeout_us_of(d) * 3 / 4));
    hand_over(d);
}

/* The leader of group 0 hears nothing more of that group, while the data groups on its node carry on. */
static void depose_unheard(struct deposal *d)
{
    for (size_t node = 0; node < d->cluster->node_count; node++) {
        net_cut_group_0(d->cluster->net, node, d->leader);
    }
    hand_over(d);
}

/* ---- the schedule -------------------------------------------------------------------------------------- */

/* Whether d->group has a leader with uncommitted entries. After d->until_us an idle leader will do. */
static bool finds_leader(struct deposal *d)
{
    d->leader = stage_leader_of(d->cluster, d->group);
    if (d->leader == SIZE_MAX) {
        return false;
    }
    const struct raft_status *status = &checks_of(d)->nodes[d->leader].seen;
    return status->last_log_index > status->commit_index || runner_now_us(d->cluster->runner) >= d->until_us;
}

static bool finds_data_leader(struct deposal *d)
{
    for (d->group = 1; d->group <= d->cluster->groups->count; d->group++) {
        if (finds_leader(d)) {
            return true;
        }
    }
    return false;
}

static void call_await_writes(void *context, uint64_t unused)
{
    static void (*const faults[])(struct deposal *) = {depose_by_reset, depose_behind_slow_links, depose_unheard};
    struct deposal *d = context;
    UNUSED(unused);
    if (d->ended) {
        return;
    }
    d->group = GROUP_DEFAULT;
    if (!(d->hits_data_group ? finds_data_leader(d) : finds_leader(d))) {
        later(d, POLL_US, runner_now_us(d->cluster->runner) < d->until_us ? call_await_writes : call_rest);
        return;
    }
    size_t fault = d->hits_data_group ? 0 : draw(d, ARRAY_COUNT(faults));
    log_event(LOG_INFO, "a leader is to be deposed", "node=n%zu group=%" PRIu32 " fault=%zu", d->leader + 1, d->group,
              fault);
    faults[fault](d);
    later(d, timeout_us_of(d) * 3 / 4 + draw(d, timeout_us_of(d) / 2), call_rest);
}

static void call_choose(void *context, uint64_t unused)
{
    struct deposal *d = context;
    d->hits_data_group = d->cluster->groups != NULL && draw(d, 5) < 3;
    d->until_us = runner_now_us(d->cluster->runner) + draw(d, IDLE_US_MAX);
    call_await_writes(d, unused);
}

/* Heals the network, and gives each direction of each link a latency of its own. */
static void call_rest(void *context, uint64_t unused)
{
    struct deposal *d = context;
    struct cluster *c = d->cluster;
    UNUSED(unused);
    if (d->ended) {
        return;
    }
    net_heal_all(c->net);
    for (size_t from = 0; from < c->node_count; from++) {
        for (size_t to = 0; to < c->node_count; to++) {
            net_set_link_delay(c->net, from, to, draw(d, 2) == 0 ? draw(d, d->link_delay_us_max) : 0);
        }
    }
    later(d, 2 * NET_DIAL_RETRY_US + draw(d, 2 * timeout_us_of(d)), call_choose);
}

bool deposal_is_drawn(uint64_t seed)
{
    return seed % 3 == 0;
}

void deposal_begin(struct deposal *d, struct cluster *c)
{
    *d = (struct deposal){.cluster = c, .random = c->seed ^ UINT64_C(0x6465706f7365)};
    /* Followers commit early only if links are slow compared with disks (src/raft/early_commit.c). */
    d->link_delay_us_max = draw(d, 2) == 0 ? ZONE_DELAY_US_MAX : REGION_DELAY_US_MAX;
    call_rest(d, 0);
}

void deposal_end(struct deposal *d)
{
    d->ended = true;
}
