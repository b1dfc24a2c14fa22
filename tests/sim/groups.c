/* SPDX-License-Identifier: Apache-2.0 */
/* groups.c: see groups.h. */
#include "groups.h"

#include "ending.h"

#include "api/rpc/rpc_kv.h"
#include "node/apply/apply_actor.h"
#include "node/consensus/raft_actor.h"
#include "node/groups/batcher_actor.h"
#include "node/groups/groups_actor.h"
#include "node/relay/relay_actor.h"
#include "node/multi/multi_actor.h"
#include "whole.h"

#include <stdio.h>
#include <string.h>

static void check_failed(void *context, const char *text)
{
    const struct sim_group *g = context;
    cluster_fail(g->cluster, "group %" PRIu32 ": %s", g->number, text);
}

static void on_committed(void *context, const struct entry *e)
{
    struct sim_group *g = context;
    if (!placements_committed(g->cluster, e)) {
        history_committed(&g->history, e, runner_exact_us(g->cluster->runner));
    }
}

static struct bytes bound_of(size_t number)
{
    char text[8];
    return bytes_copy(view_of(text, (size_t)snprintf(text, sizeof(text), "b%02u", (unsigned)(number % 100))));
}

/* Group 0 has the keys of the clients. The other groups accept them, too, because they are `unbounded`. */
static void make_map(struct partition_map *map, size_t count)
{
    map->next_group = (uint32_t)count + 1;
    for (size_t i = 0; i <= count; i++) {
        struct partition p = {.group = i == count ? 0 : (uint32_t)i + 1};
        (void)snprintf(p.name, sizeof(p.name), "p%zu", i);
        p.from = i == 0 ? (struct bytes){0} : bound_of(i + 1);
        p.to = i == count ? (struct bytes){0} : bound_of(i + 2);
        partition_map_add(map, &p);
        bytes_free(&p.from);
        bytes_free(&p.to);
    }
}

void groups_use(struct cluster *c, size_t count)
{
    ASSERT(c->groups == NULL);
    ASSERT(count >= 1 && count < SIM_GROUPS_MAX);
    struct sim_groups *all = c->groups = mem_zalloc(sizeof(*all));
    uint64_t random = c->seed ^ UINT64_C(0x67726f757073);
    all->count = count;
    make_map(&all->map, count);
    history_share_order(&c->history, &all->order);
    for (size_t i = 0; i < count; i++) {
        struct sim_group *g = &all->items[i];
        g->cluster = c;
        g->number = (uint32_t)i + 1;
        checks_start(&g->checks, c->node_count, check_failed, g);
        g->checks.committed = on_committed;
        g->checks.members_return = true;
        history_start(&g->history, &g->checks, c->load.key_count);
        history_share_order(&g->history, &all->order);
        watch_history_start(&g->watches, &g->checks, 2, random_next(&random));
    }
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.partitions = &all->map;
    }
}

void groups_free(struct cluster *c)
{
    struct sim_groups *all = c->groups;
    if (all == NULL) {
        return;
    }
    for (size_t i = 0; i < all->count; i++) {
        history_free(&all->items[i].history);
        checks_free(&all->items[i].checks);
    }
    for (size_t i = 0; i < c->node_count; i++) {
        mem_free(c->machines[i].retired.actors);
        group_links_free(&c->machines[i].running);
    }
    mem_free(all->placements.probes);
    partition_map_free(&all->map);
    mem_free(all);
    c->groups = NULL;
}

static struct sim_group *group_of(struct cluster *c, uint32_t number)
{
    ASSERT(c->groups != NULL && number >= 1 && number <= c->groups->count);
    return &c->groups->items[number - 1];
}

/* ---- nodes ------------------------------------------------------------------------------------------- */

/* The multi actor is the last client, as in a real node. Without `whole`, it has no watchers: the simulated watchers ask the
 * groups themselves. */
static void create_multi(struct cluster *c, size_t node, const struct peer_hello *hello)
{
    struct machine *m = &c->machines[node];
    struct node_actors *a = m->actors;
    struct actor *multi = multi_actor_create(a->client_count + 1, &m->config, 0, a);
    a->multi = c->whole != NULL ? multi : NULL;
    const struct relay_actor_settings relay = {.client_index = a->client_count++,
                                               .config = &m->config,
                                               .hello = *hello,
                                               .pair_bytes = rpc_range_pair_size,
                                               .actors = a};
    a->relay = a->clients[relay.client_index] = relay_actor_create(&relay);
    a->clients[a->client_count++] = multi;
}

void groups_create(struct cluster *c, size_t node, const struct peer_hello *hello)
{
    struct machine *m = &c->machines[node];
    struct node_actors *a = m->actors;
    if (c->groups == NULL) {
        return;
    }
    for (size_t i = 0; c->whole == NULL && i < c->groups->count; i++) {
        struct sim_group *g = &c->groups->items[i];
        const struct client_settings settings = {
            .node = node + 1,
            .client_index = a->client_count,
            .group = g->number,
            .seed = random_next(&c->random),
            .origin = m->boot_id,
            .load = &c->load,
            .history = &g->history,
            .watches = &g->watches,
            .runner = c->runner,
            .actors = a,
        };
        a->clients[a->client_count++] = client_create(&settings);
    }
    create_multi(c, node, hello);
    const struct groups_actor_settings settings = {.config = &m->config,
                                                   .seed = random_next(&c->random),
                                                   .hello = *hello,
                                                   .actors = a,
                                                   .running = &m->running,
                                                   .unbounded = c->whole == NULL,
                                                   .retired = &m->retired};
    a->batcher = batcher_actor_create(&m->config, hello->member_id, a);
    group_links_init(&m->running, a);
    a->groups = groups_actor_create(&settings);
}

/* ---- checks ------------------------------------------------------------------------------------------ */

struct checks *groups_checks_of(struct cluster *c, const struct msg *m)
{
    uint32_t group = GROUP_DEFAULT;
    switch (m->kind) {
    case LOG_PERSIST:
        group = ((const struct log_persist *)m)->group;
        break;
    case RAFT_DURABLE:
        group = ((const struct raft_durable *)m)->group;
        break;
    case APPLY_ENTRIES:
        group = ((const struct apply_entries *)m)->group;
        break;
    case FLUSH_BATCH:
        group = ((const struct flush_batch *)m)->group;
        break;
    case PEER_SEND:
        group = ((const struct peer_send *)m)->group;
        break;
    default: /* the rules do not concern the others */
        break;
    }
    return group == GROUP_DEFAULT || group == GROUP_BATCHER ? &c->checks : &group_of(c, group)->checks;
}

/* The log actor has read the log of a group: the node takes part in the group from now on. */
static void opened(struct cluster *c, size_t node, const struct group_open *m)
{
    struct sim_group *g = group_of(c, m->group);
    if (m->error != OK) {
        return;
    }
    struct node_stores stores = {.meta = m->meta, .recovered = m->recovered, .tail = m->tail};
    stores.identity.member_id = c->checks.nodes[node].member_id;
    bool begins = m->recovered.trimmed_index == 1 && m->meta.applied_index == 1;
    if (begins) {
        struct buffer data = {0};
        configuration_encode(&m->meta.configuration, &data);
        const struct entry first = {.index = 1, .term = 1, .type = ENTRY_CONFIG, .data = view_of(data.data, data.size)};
        checks_node_begins(&g->checks, node, &first);
        buffer_free(&data);
    }
    checks_node_started(&g->checks, node, &stores);
    damage_opened(c, node, m->group, &m->meta);
}

void groups_sent(struct cluster *c, size_t node, const struct msg *m)
{
    if (m->kind == GROUPS_OPENED) {
        opened(c, node, (const struct group_open *)m);
    } else if (m->kind == LOG_DROP_GROUP) {
        struct checks *checks = &group_of(c, ((const struct group_find *)m)->group)->checks;
        checks_node_down(checks, node);
        checks_goes_back(checks, node);
        c->groups->placements.dropped++;
    }
    placements_sent(c, node, m);
}

static void check_hash(struct sim_group *g, size_t node, struct kv *kv)
{
    if (!g->cluster->is_large && kv_applied_index(kv) % CLUSTER_HASH_INTERVAL == 0) {
        (void)cluster_check_state(g->cluster, node, g->number, kv);
    }
}

void groups_ran(struct cluster *c, size_t node, const struct actor *a)
{
    struct machine *m = &c->machines[node];
    if (c->groups == NULL) {
        return;
    }
    for (size_t i = 1; i < m->running.count; i++) {
        const struct group_actors *group = &m->running.items[i];
        struct sim_group *g = group_of(c, group->group);
        if (a == group->raft && raft_actor_core(runner_private_of(a)) != NULL) {
            checks_raft_ran(&g->checks, node, raft_actor_core(runner_private_of(a)));
        } else if (a == group->apply) {
            check_hash(g, node, apply_actor_kv(runner_private_of(a)));
        }
    }
}

void groups_down(struct cluster *c, size_t node)
{
    for (size_t i = 0; c->groups != NULL && i < c->groups->count; i++) {
        struct checks *group = &c->groups->items[i].checks;
        group->nodes[node].start_refused =
            !group->nodes[node].running; /* the node may have ended while it opened the log */
        checks_node_down(group, node);
    }
    mem_free(c->machines[node].retired.actors);
    c->machines[node].retired = (struct retired){0};
    group_links_free(&c->machines[node].running);
}

void groups_excuse(struct cluster *c, size_t node)
{
    for (size_t i = 0; c->groups != NULL && i < c->groups->count; i++) {
        checks_excuse(&c->groups->items[i].checks, node);
    }
}

void groups_forget(struct cluster *c, size_t node)
{
    for (size_t i = 0; c->groups != NULL && i < c->groups->count; i++) {
        checks_forgets(&c->groups->items[i].checks, node, runner_now_us(c->runner));
    }
}

void groups_go_back(struct cluster *c, size_t node)
{
    for (size_t i = 0; c->groups != NULL && i < c->groups->count; i++) {
        checks_goes_back(&c->groups->items[i].checks, node);
    }
}

void groups_wiped(struct cluster *c, size_t node)
{
    for (size_t i = 0; c->groups != NULL && i < c->groups->count; i++) {
        checks_wiped(&c->groups->items[i].checks, node, runner_now_us(c->runner));
    }
}

/* ---- the end ----------------------------------------------------------------------------------------- */

bool groups_applied(const struct cluster *c)
{
    for (size_t i = 0; c->groups != NULL && i < c->groups->count; i++) {
        const struct checks *k = &c->groups->items[i].checks;
        for (size_t node = 0; node < c->node_count; node++) {
            const struct checks_node *n = &k->nodes[node];
            if (!ending_is_out(c, node) && placements_has(c, (uint32_t)i + 1, node) &&
                (!n->running || !n->seen_any || n->seen.last_applied != k->model.count || n->seen.voting_suspended)) {
                return false;
            }
        }
    }
    return true;
}

bool groups_leases_ended(const struct cluster *c)
{
    for (size_t i = 0; c->groups != NULL && i < c->groups->count; i++) {
        if (c->groups->items[i].checks.model.leases_alive > 0) {
            return false;
        }
    }
    return true;
}

bool groups_watches_done(const struct cluster *c)
{
    for (size_t i = 0; c->groups != NULL && i < c->groups->count; i++) {
        struct watch_history *w = &c->groups->items[i].watches;
        for (size_t k = 0; k < w->count; k++) {
            bool excused = w->subs[k].owned && ending_is_out(c, w->subs[k].node - 1);
            if (!excused && !watch_sub_is_done(w, &w->subs[k])) {
                return false;
            }
        }
    }
    return true;
}

void groups_finish(struct cluster *c)
{
    for (size_t node = 0; c->groups != NULL && node < c->node_count && !c->failed; node++) {
        const struct machine *m = &c->machines[node];
        if (m->state != MACHINE_RUNNING || ending_is_out(c, node)) {
            continue;
        }
        for (size_t i = 1; i < m->running.count && !c->failed; i++) {
            struct sim_group *g = group_of(c, m->running.items[i].group);
            struct kv *kv = apply_actor_kv(runner_private_of(m->running.items[i].apply));
            uint64_t hash = 0;
            if (kv_hash(kv, &hash) != OK || kv_revision(kv) != g->checks.model.revision) {
                cluster_fail(c, "n%zu: group %" PRIu32 " ends at revision %" PRId64 ", should be %" PRId64, node + 1,
                             g->number, kv_revision(kv), g->checks.model.revision);
            }
            checks_hash(&g->checks, node, kv_applied_index(kv), hash);
        }
    }
    for (size_t i = 0; c->groups != NULL && i < c->groups->count && !c->failed; i++) {
        history_judge(&c->groups->items[i].history);
    }
}
