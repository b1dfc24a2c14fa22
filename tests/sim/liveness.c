/* SPDX-License-Identifier: Apache-2.0 */
/* liveness.c: see liveness.h. */
#include "liveness.h"

#include "ending.h"
#include "scenarios.h"
#include "whole.h"

#include <string.h>

#define LOOK_MS     500
#define CATCH_UP_MS 60000
#define ISOLATED_MS 5000

/* One group during a check. */
struct group_progress {
    uint64_t committed;                   /* at the previous look */
    uint64_t installed[CHECKS_NODES_MAX]; /* snapshots, before the check */
    bool caught_up[CHECKS_NODES_MAX];
};

void liveness_draw(struct cluster *c)
{
    if (c->seed % 7 != 1) {
        return;
    }
    uint64_t log_keep_bytes = 500 + random_below(&c->random, 2000);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.raft.log_keep_bytes = log_keep_bytes;
    }
    c->liveness.transfer_us = 1000000 + random_below(&c->random, 3000000);
    c->load.think_us_max = MIN(c->load.think_us_max, 1000000);
    c->dies_at_installs = true;
}

void liveness_sent(struct cluster *c, size_t node, const struct msg *m)
{
    struct liveness_receiver *r = &c->liveness.receivers[node];
    if (m->kind == SNAPSHOT_CHUNK) {
        const struct snapshot_chunk *chunk = (const struct snapshot_chunk *)m;
        r->total_bytes = chunk->total_bytes;
        r->chunk_bytes = MAX(r->chunk_bytes, chunk->content.size);
    } else if (m->kind == RAFT_CHUNK_TAKEN) {
        const struct snapshot_taken *taken = (const struct snapshot_taken *)m;
        if (taken->offset != 0 && (taken->offset != r->offset || taken->index != r->index)) {
            runner_spend_us(c->runner, c->liveness.transfer_us * r->chunk_bytes / MAX(r->total_bytes, r->chunk_bytes));
        }
        runner_spend_us(c->runner, r->hang_us);
        r->hang_us = 0;
        r->index = taken->index;
        r->offset = taken->offset;
        r->least_offset = MIN(r->least_offset, taken->offset);
    }
}

static const struct checks *checks_of(const struct cluster *c, size_t group)
{
    return group == GROUP_DEFAULT ? &c->checks : &c->groups->items[group - 1].checks;
}

/* A group of a partition may not exist yet, or not any more. */
static bool has_replica(const struct cluster *c, size_t group, size_t node)
{
    if (ending_is_out(c, node)) {
        return false;
    }
    bool exists = c->whole == NULL;
    for (size_t i = 0; !exists && i < c->whole->map.count; i++) {
        exists = c->whole->map.items[i].group == group;
    }
    return group == GROUP_DEFAULT || (exists && placements_has(c, (uint32_t)group, node));
}

/* True if each replica of the group has caught up, now or at an earlier look. */
static bool check_group(struct cluster *c, size_t group, struct group_progress *p, uint64_t snapshots_max, bool overdue)
{
    const struct checks *k = checks_of(c, group);
    bool all = true;
    for (size_t i = 0; i < c->node_count; i++) {
        if (p->caught_up[i]) {
            continue;
        }
        const struct checks_node *n = &k->nodes[i];
        uint64_t snapshots = k->installed_by[i] - p->installed[i];
        p->caught_up[i] = !has_replica(c, group, i) ||
                          (n->running && n->seen_any && !n->lacks_table && n->seen.last_applied >= p->committed);
        if (snapshots > snapshots_max) {
            cluster_fail(c, "rule 2 of liveness.h: n%zu needs %" PRIu64 " snapshots of group %zu", i + 1, snapshots,
                         group);
        } else if (overdue && !p->caught_up[i]) {
            cluster_fail(c, "rule 1 of liveness.h: n%zu has applied %" PRIu64 " of %zu entries of group %zu", i + 1,
                         n->seen.last_applied, k->model.count, group);
        }
        all = all && p->caught_up[i];
    }
    p->committed = k->model.count;
    return all;
}

void liveness_check(struct cluster *c, uint64_t snapshots_max)
{
    struct group_progress progress[1 + SIM_GROUPS_MAX] = {0};
    size_t groups = 1 + (c->groups != NULL ? c->groups->count : 0);
    for (size_t g = 0; g < groups; g++) {
        progress[g].committed = checks_of(c, g)->model.count;
        memcpy(progress[g].installed, checks_of(c, g)->installed_by, sizeof(progress[g].installed));
    }
    bool all = false;
    for (uint64_t ms = LOOK_MS; !all && !c->failed; ms += LOOK_MS) {
        stage_pass(c, LOOK_MS);
        all = true;
        for (size_t g = 0; g < groups; g++) {
            all = check_group(c, g, &progress[g], snapshots_max, ms >= CATCH_UP_MS) && all;
        }
    }
}

void liveness_finish(struct cluster *c)
{
    if (c->liveness.transfer_us == 0) {
        return;
    }
    liveness_check(c, 2);
    stage_isolate(c, (size_t)random_below(&c->random, c->node_count));
    stage_pass(c, ISOLATED_MS);
    net_heal_all(c->net);
    liveness_check(c, 2);
    c->liveness.transfer_us = 0;
}
