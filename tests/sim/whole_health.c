/* SPDX-License-Identifier: Apache-2.0 */
/* whole_health.c: rule 11 of whole.h. A monitor asks each node for /health now and then. */
#include "whole.h"

#define ASK_US_MAX 4000000
#define LOOK_US    100000
#define UNLED_US   (3 * LOOK_US) /* a group without a leader for so long before the question has had none since */

/* A leader may come and go between two looks. It then has begun a new term. */
static bool has_had_leader(const struct cluster *c, uint32_t group)
{
    const struct checks *checks = group == GROUP_DEFAULT ? &c->checks : &c->groups->items[group - 1].checks;
    bool led = checks->greatest_term != c->whole->looked_term[group];
    for (const struct checks_node *n = checks->nodes; n < checks->nodes + c->node_count; n++) {
        led = led || (n->running && n->seen_any && n->seen.role == RAFT_LEADER);
    }
    c->whole->looked_term[group] = checks->greatest_term;
    return led;
}

static void look(struct cluster *c)
{
    struct whole *w = c->whole;
    for (size_t i = 0; i < w->map.count; i++) {
        uint32_t group = w->map.items[i].group;
        if (has_had_leader(c, group) || w->led_us[group] == 0) {
            w->led_us[group] = runner_now_us(c->runner);
        }
    }
}

static void call_look(void *context, uint64_t unused)
{
    struct cluster *c = context;
    look(c);
    runner_at(c->runner, runner_now_us(c->runner) + LOOK_US, call_look, c, unused);
}

static void answered(struct port *port, bool healthy)
{
    const struct port_facts at = port_facts(port);
    struct whole *w = at.cluster->whole;
    w->health[at.node].healthy = healthy;
    w->health[at.node].latency_us = runner_exact_us(at.cluster->runner) - w->health[at.node].asked_us;
    w->figures.unhealthy += !healthy;
    look(at.cluster);
    for (size_t i = 0; healthy && i < w->map.count; i++) {
        uint32_t group = w->map.items[i].group;
        if (w->led_us[group] != 0 && w->led_us[group] + UNLED_US < w->health[at.node].asked_us) {
            cluster_fail(at.cluster, "rule 11 of whole.h: n%zu is healthy, but group %u has no leader", at.node + 1,
                         (unsigned)group);
        }
    }
}

static void ask(struct port *port)
{
    const struct port_facts at = port_facts(port);
    struct whole *w = at.cluster->whole;
    if (at.rights_revision != 0 && !port_asks_health(port)) {
        w->health[at.node].asked_us = runner_exact_us(at.cluster->runner);
        port_ask_health(port, answered);
    }
    port_later(port, whole_draw_below(w, ASK_US_MAX), ask);
}

void whole_health_begin(struct cluster *c)
{
    call_look(c, 0);
}

void whole_health_start(struct cluster *c, size_t node)
{
    c->whole->health[node].healthy = false;
    port_later(port_of(c, node, 0), 0, ask);
}
