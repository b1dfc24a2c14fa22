/* SPDX-License-Identifier: Apache-2.0 */
/* versions.c: see versions.h. */
#include "cluster.h"

#include "node/consensus/raft_state.h"

#include <stdio.h>
#include <string.h>

#define LOOK_US_MIN 1000000
#define LOOK_US_MAX 8000000
#define UNNOTICED_US \
    10000000 /* a dead connection is closed after four election timeouts, and the longest timeout is 3 s */
#define HEALED_US     300000
#define REQUEST_PARTS 3 /* one in so many turns of the operator drains a member */

static uint64_t draw(struct cluster *c, uint64_t least, uint64_t most)
{
    return least + random_below(&c->versions.random, most - least + 1);
}

static void install(struct cluster *c, size_t node, bool old)
{
    struct machine *m = &c->machines[node];
    if (m->has_old != old) {
        m->has_old = old;
        c->version_figures.exchanged++;
        log_event(LOG_INFO, "version exchanged", "node=n%zu old=%d", node + 1, old);
    }
}

void versions_draw(struct cluster *c)
{
    uint64_t random = c->seed ^ UINT64_C(0x76657273696f6e73);
    c->versions.on = random_below(&random, 3) == 0;
    c->versions.random = random;
    uint32_t wait_s = (uint32_t)(draw(c, 0, 1) * draw(c, 1, 15));
    for (size_t i = 0; c->versions.on && i < c->node_count; i++) {
        c->machines[i].has_old = draw(c, 0, 3) != 0;
        c->machines[i].config.finish_upgrade_after_s = wait_s;
    }
}

/* ---- the operator ------------------------------------------------------------------------------------------- */

static void ask_for_drain(struct cluster *c, size_t asked, size_t of, bool undo)
{
    struct member_request r = {.action = MEMBER_DRAIN, .undo = undo};
    memcpy(r.name, c->machines[of].config.node, sizeof(r.name));
    c->version_figures.drains++;
    members_ask(c, asked, &r);
}

/* Bring the cluster to its final state: the new version on all machines, one at a time, and no member drained. */
static void set_right(struct cluster *c)
{
    size_t leader = cluster_leader(c);
    const struct configuration *settled = &c->checks.settled;
    for (size_t i = 0; i < c->node_count; i++) {
        if (c->machines[i].has_old && !c->machines[i].gone) {
            install(c, i, false);
            cluster_stop_node(c, i);
            return;
        }
    }
    for (size_t i = 0; leader != SIZE_MAX && i < c->node_count; i++) {
        int at = configuration_find(settled, c->checks.nodes[i].member_id);
        if (at >= 0 && settled->members[at].draining) {
            ask_for_drain(c, leader, i, true);
            return;
        }
    }
}

static void call_operator(void *context, uint64_t argument)
{
    struct cluster *c = context;
    UNUSED(argument);
    if (c->versions.healed) {
        set_right(c);
        runner_at(c->runner, runner_now_us(c->runner) + HEALED_US, call_operator, c, 0);
        return;
    }
    size_t node = (size_t)draw(c, 0, c->node_count - 1);
    if (draw(c, 1, REQUEST_PARTS) == 1) {
        size_t asked = (size_t)draw(c, 0, c->node_count - 1);
        bool undo = draw(c, 0, 1) == 0;
        ask_for_drain(c, asked, node, undo);
    } else {
        install(c, node,
                draw(c, 0, 2) ==
                    0); /* there are more upgrades than downgrades, so that the members can agree on the new version */
        cluster_stop_node(c, node);
    }
    runner_at(c->runner, runner_now_us(c->runner) + draw(c, LOOK_US_MIN, LOOK_US_MAX), call_operator, c, 0);
}

void versions_begin(struct cluster *c)
{
    if (c->versions.on) {
        runner_at(c->runner, runner_now_us(c->runner) + draw(c, LOOK_US_MIN, LOOK_US_MAX), call_operator, c, 0);
    }
}

void versions_heal(struct cluster *c)
{
    c->versions.healed = true;
}

/* ---- an old program ------------------------------------------------------------------------------------------ */

void versions_starts(struct cluster *c, size_t node, const struct node_stores *stores)
{
    bool refuses = stores->meta.configuration.feature_level > FEATURE_LEVEL_OLDEST ||
                   stores->recovered.configuration.feature_level > FEATURE_LEVEL_OLDEST;
    struct machine *m = &c->machines[node];
    if (m->has_old && refuses) {
        c->version_figures.refused_starts++;
        install(c, node, false);
    }
    m->runs_old = m->has_old;
    m->started_us = runner_now_us(c->runner);
}

void versions_hello(const struct cluster *c, size_t node, struct peer_hello *hello)
{
    if (c->machines[node].runs_old) {
        hello->feature_level = FEATURE_LEVEL_OLDEST;
        memcpy(hello->release, RELEASE_OLDEST, sizeof(RELEASE_OLDEST));
    }
}

void versions_created(const struct cluster *c, size_t node)
{
    struct raft_actor *raft = runner_private_of(c->machines[node].actors->raft);
    versions_hello(c, node, &raft->own);
}

/* ---- checks ---------------------------------------------------------------------------------------------------- */

static void check_raise(struct cluster *c, size_t leader, const struct configuration *now)
{
    for (size_t i = 0; i < c->node_count; i++) {
        const struct machine *m = &c->machines[i];
        bool runs = m->state == MACHINE_RUNNING && runner_now_us(c->runner) > m->started_us + UNNOTICED_US;
        if (m->runs_old && runs && now->feature_level > FEATURE_LEVEL_OLDEST &&
            configuration_find(now, c->checks.nodes[i].member_id) >= 0) {
            cluster_fail(
                c, "n%zu breaks rule 2 of versions.h: it raises the level to %u, but member n%zu runs the old version",
                leader + 1, now->feature_level, i + 1);
        }
    }
}

void versions_ran(struct cluster *c, size_t node)
{
    const struct raft *core = cluster_core(c, node);
    if (!c->versions.on || core == NULL) {
        return;
    }
    const struct configuration *now = raft_configuration(core);
    if (c->machines[node].runs_old && now->feature_level > FEATURE_LEVEL_OLDEST) { /* Rule 1 */
        cluster_fail(
            c, "n%zu breaks rule 1 of versions.h: it runs the old version, but has a configuration of feature level %u",
            node + 1, now->feature_level);
    }
    struct raft_status s;
    raft_status(core, &s);
    bool raises = s.role == RAFT_LEADER && now->feature_level > s.feature_level;
    if (raises && s.configuration_index != c->versions.raised_index) { /* Rule 2 */
        c->versions.raised_index = s.configuration_index;
        c->version_figures.agreed++;
        check_raise(c, node, now);
    }
}

bool versions_settled(const struct cluster *c)
{
    size_t leader = cluster_leader(c);
    const struct configuration *settled = &c->checks.settled;
    if (leader == SIZE_MAX || settled->count == 0) {
        return false;
    }
    size_t running = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        int at = configuration_find(settled, c->checks.nodes[i].member_id);
        bool stays_off = c->machines[i].gone || c->checks.nodes[i].start_refused; /* its files are corrupt */
        if ((c->machines[i].has_old || c->machines[i].runs_old) && !stays_off) {
            return false;
        }
        running += at >= 0 && c->machines[i].state == MACHINE_RUNNING;
        if (at >= 0 && settled->members[at].draining && c->machines[i].state == MACHINE_RUNNING) {
            return false;
        }
    }
    /* A member that has left for good keeps the others from agreeing. */
    return running < settled->count || settled->policy.paused ||
           settled->feature_level >= FEATURE_LEVEL_NEWEST; /* Rule 3 */
}
