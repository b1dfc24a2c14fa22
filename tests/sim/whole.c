/* SPDX-License-Identifier: Apache-2.0 */
/* whole.c: see whole.h. */
#include "whole.h"

#include "ending.h"
#include "scenarios.h"

#include "node/apply/apply_actor.h"
#include "store/kv/kv_batch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define REST_MS_MAX 90000

static void make_map(struct partition_map *map, size_t count)
{
    partition_map_free(map);
    map->next_group = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        char text[8];
        struct partition p = {.group = (uint32_t)((i + 2) % count)};
        (void)snprintf(p.name, sizeof(p.name), "first%zu", i);
        if (i > 0) {
            p.from = bytes_copy(bytes_view(&map->items[i - 1].to));
        }
        if (i + 1 < count) {
            p.to =
                bytes_copy(view_of(text, model_key_text((uint32_t)((i + 1) * WHOLE_KEYS / count), text, sizeof(text))));
        }
        partition_map_add(map, &p);
        partition_free(&p);
    }
}

void whole_use(struct cluster *c, size_t partitions)
{
    c->whole = mem_alloc(sizeof(*c->whole));
    *c->whole = (struct whole){.weights = {20, 15, 4, 15, 5, 5, 8, 3, 2, 6},
                               .think_us_max = 100000,
                               .timeout_us = 2000000,
                               .watch_us_max = 400000,
                               .partitions_most = 5,
                               .cancels_one_in = 30,
                               .written_keys = WHOLE_KEYS,
                               .asks_progress = true,
                               .anonymous_one_in = 10,
                               .disables_of_100 = 1,
                               .random = c->seed ^ UINT64_C(0x77686f6c65)};
    ports_begin(c);
    rights_history_start(&c->whole->rights, &c->checks);
    whole_health_begin(c);
    groups_use(c, WHOLE_GROUPS);
    make_map(&c->groups->map, partitions);
    for (size_t i = 0; i <= WHOLE_GROUPS; i++) {
        struct checks *checks = i == WHOLE_GROUPS ? &c->checks : &c->groups->items[i].checks;
        checks->model.opaque = true;
        checks->committed = NULL;
    }
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        config->partitions = partitions > 0 ? &c->groups->map : NULL;
        config->compaction.keep_s = config->compaction.keep_revisions = 0;
        config->kv.read_hold_s = 60;
    }
}

uint32_t whole_draw_below(struct whole *w, uint64_t bound)
{
    return (uint32_t)random_below(&w->random, bound);
}

int64_t whole_draw_revision(struct whole *w)
{
    int64_t revision = w->floor - (int64_t)whole_draw_below(w, 2) * whole_draw_below(w, 300);
    return revision > 1 ? revision : 1;
}

void whole_use_grpc(struct cluster *c)
{
    c->whole->like_grpc = true;
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.client_idle_timeout_s = WHOLE_IDLE_S;
    }
}

void whole_use_users(struct cluster *c)
{
    c->whole->weights[WHOLE_RIGHTS] = 20;
    c->whole->weights[WHOLE_LOCAL_READ] = 10;
    c->whole->weights[WHOLE_LOG_IN] = 1;
}

static void call_use_users(void *context, uint64_t unused)
{
    UNUSED(unused);
    whole_use_users(context);
}

void whole_draw(struct cluster *c, bool users_in_one_group)
{
    whole_use(c, users_in_one_group ? 0 : (size_t)random_below(&c->random, 5));
    struct whole *w = c->whole;
    w->think_us_max = 100000 + whole_draw_below(w, users_in_one_group ? 100000 : 600000);
    w->cancels_one_in = 8;
    whole_use_grpc(c);
    w->timeout_us *= whole_draw_below(w, 4) == 0 ? 3 : 1; /* longer than a prepared group waits */
    for (size_t i = 0; i < WHOLE_ADD; i++) {
        w->weights[i] *= whole_draw_below(w, 3) + (i == WHOLE_RESHAPE || i == WHOLE_TXN ? 1 : 0);
    }
    if (users_in_one_group) {
        w->weights[WHOLE_RESHAPE] = 0;
        w->watch_us_max = 100000;
        whole_use_users(c);
    } else if (whole_draw_below(w, 2) == 0) {
        runner_at(c->runner, whole_draw_below(w, 20000000), call_use_users, c, 0);
    }
}

void whole_draw_races(struct cluster *c)
{
    whole_use(c, 2);
    whole_use_grpc(c);
    struct whole *w = c->whole;
    memset(w->weights, 0, sizeof(w->weights));
    w->weights[WHOLE_PUT] = 3;
    w->weights[WHOLE_READ] = 1;
    w->reads_back = true;
    w->first_key = whole_draw_below(w, 3) == 0 ? 0 : WHOLE_KEYS - 1;
    w->think_us_max = 300000 + whole_draw_below(w, 700000);
    w->watch_us_max = 10000000;
    bool keeps_leases = whole_draw_below(w, 3) == 0; /* leader leases rule out early elections */
    for (size_t i = 0; i < c->node_count && !keeps_leases; i++) {
        c->machines[i].config.raft.leader_lease = false;
    }
}

void whole_node_starts(struct cluster *c, size_t node)
{
    c->whole->rights_at_start[node] = c->whole->rights.revision;
    whole_clients_start(c, node);
    whole_watchers_start(c, node);
    whole_health_start(c, node);
}

void whole_free(struct cluster *c)
{
    struct whole *w = c->whole;
    if (w == NULL) {
        return;
    }
    for (size_t i = 0; i < MEASURES; i++) {
        mem_free(w->steady.times[i].items);
    }
    for (size_t i = 0; i < w->watch_count; i++) {
        mem_free(w->watches[i].events);
    }
    ports_free(c);
    whole_recovery_free(w);
    rights_history_free(&w->rights);
    mem_free(w->streams);
    mem_free(w->watches);
    mem_free(w->rows);
    mem_free(w->ops);
    map_free(&w->places);
    partition_map_free(&w->map);
    mem_free(w);
    c->whole = NULL;
}

/* ---- rows -------------------------------------------------------------------------------------------- */

/* A tombstone of a large deletion has no key. It is that of the row before. */
static bool find_key(const struct whole *w, const struct kv_history *from, struct whole_row *row)
{
    if (from->key.size > 0) {
        return model_key_of(from->key, &row->key);
    }
    const uint64_t *place = map_get(&w->places, from->previous_change, 0);
    if (place != NULL) {
        row->key = w->rows[*place].key;
    }
    return place != NULL;
}

static void take_row(struct cluster *c, uint32_t group, const struct kv_history *from)
{
    struct whole *w = c->whole;
    struct whole_row row = {.change = from->change,
                            .previous_change = from->previous_change,
                            .value = from->deleted ? 0 : model_value_of(from->value),
                            .version = from->version,
                            .lease = from->lease,
                            .seen_us = runner_exact_us(c->runner)};
    if (!find_key(w, from, &row)) {
        ASSERT(w->has_other_keys);
        return;
    }
    const uint64_t *place = map_get(&w->places, row.change, 0);
    whole_recovery_row(w, group, place != NULL ? &w->rows[*place] : &row, place == NULL);
    if (place == NULL) {
        map_put(&w->places, row.change, 0, w->row_count);
        ARRAY_RESERVE(w->rows, w->row_capacity, w->row_count + 1);
        w->rows[w->row_count++] = row;
        w->last_revision =
            change_revision(row.change) > w->last_revision ? change_revision(row.change) : w->last_revision;
        return;
    }
    const struct whole_row *known = &w->rows[*place];
    if (known->key != row.key || known->value != row.value || known->version != row.version ||
        known->lease != row.lease) {
        cluster_fail(c, "rule 1 of whole.h: a change of revision %" PRId64 " has two contents",
                     change_revision(row.change));
    }
}

static void take_batch(struct cluster *c, uint32_t group, const struct kv_batch *batch)
{
    struct kv_batch_cursor at;
    struct kv_history row;
    for (kv_batch_history_start(batch, &at); kv_batch_history_next(&at, &row);) {
        take_row(c, group, &row);
    }
    for (const struct kv_deleted_keys *d = batch->deleted; d != NULL; d = d->next) {
        for (size_t i = 0; i < d->count; i++) {
            row = (struct kv_history){
                .change = d->first_change + i, .previous_change = d->previous_changes[i], .deleted = true};
            take_row(c, group, &row);
        }
    }
}

void whole_sent(struct cluster *c, const struct msg *m)
{
    struct whole *w = c->whole;
    if (w != NULL && m->kind == FLUSH_BATCH) {
        take_batch(c, ((const struct flush_batch *)m)->group, ((const struct flush_batch *)m)->batch);
    } else if (w != NULL && m->kind == CLIENT_REPLY) {
        const struct client_reply *reply = (const struct client_reply *)m;
        w->figures.stale += reply->error == OK && reply->result != NULL && reply->result->error == ERR_MOVED &&
                            strstr(runner_name_of(m->from), "/apply") != NULL;
    } else if (w != NULL && m->kind == CLIENT_AUTH && ((const struct client_auth *)m)->all == NULL) {
        rights_history_applied(&w->rights, apply_actor_kv(runner_private_of(m->from)),
                               bytes_view(&((const struct client_auth *)m)->change));
    } else if (w != NULL && m->kind == GROUPS_MAP) {
        const struct partition_map *map = &((const struct groups_map *)m)->map;
        if (map->version > w->map.version) {
            w->figures.splits += w->map.count != 0 && map->count > w->map.count;
            w->figures.merges += map->count < w->map.count;
            w->switched = w->figures.splits + w->figures.merges;
            partition_map_free(&w->map);
            partition_map_copy(map, &w->map);
        }
    }
}

struct whole_figures whole_figures(const struct cluster *c)
{
    struct whole_figures figures = c->whole->figures;
    for (size_t i = 0; i < c->groups->count; i++) {
        figures.moves += c->groups->items[i].checks.voter_changes;
    }
    return figures;
}

/* ---- the end ----------------------------------------------------------------------------------------- */

static struct kv *store_of(const struct group_actors *group)
{
    return apply_actor_kv(runner_private_of(group->apply));
}

static struct checks *checks_of(struct cluster *c, uint32_t group)
{
    return group == GROUP_DEFAULT ? &c->checks : &c->groups->items[group - 1].checks;
}

static bool node_rests(const struct cluster *c, size_t node, bool says)
{
    const struct machine *m = &c->machines[node];
    struct kv_commit unfinished;
    if (m->state != MACHINE_RUNNING) {
        return false;
    }
    for (size_t i = 0; i < m->running.count; i++) {
        uint32_t group = m->running.items[i].group;
        const struct kv *kv = store_of(&m->running.items[i]);
        size_t entries =
            group == GROUP_DEFAULT ? c->checks.model.count : c->groups->items[group - 1].checks.model.count;
        if (partition_map_has_ended(&c->whole->map, group) || kv_applied_index(kv) != entries ||
            kv_lease_count(kv) > 0 || kv_unfinished_commit(kv, &unfinished) ||
            kv_committed_revision(kv) != kv_revision(kv)) {
            if (says) {
                log_event(LOG_WARNING, "replica does not rest",
                          "node=n%zu group=%" PRIu32 " applied=%" PRIu64 " committed=%zu leases=%" PRIu64 " change=%d",
                          node + 1, group, kv_applied_index(kv), entries, kv_lease_count(kv),
                          kv_unfinished_commit(kv, &unfinished));
            }
            return false;
        }
    }
    return true;
}

static bool transfer_is_over(const struct cluster *c, size_t unused)
{
    UNUSED(unused);
    return c->whole->map.transfer.phase == TRANSFER_NONE;
}

/* Whether this holds for all nodes that are not out. */
static bool all_nodes(const struct cluster *c, bool (*holds)(const struct cluster *c, size_t node))
{
    for (size_t i = 0; i < c->node_count; i++) {
        if (!ending_is_out(c, i) && !holds(c, i)) {
            return false;
        }
    }
    return true;
}

static bool rests(const struct cluster *c, size_t node)
{
    return node_rests(c, node, false);
}

static bool has_read(const struct cluster *c, size_t node)
{
    bool read = true;
    for (size_t i = 0; i < CLUSTER_CLIENTS; i++) {
        read = read && c->whole->slots[node][i].read_revision >= c->whole->last_revision;
    }
    return read;
}

static bool is_healthy(const struct cluster *c, size_t node)
{
    return c->whole->health[node].healthy;
}

enum goal { GOAL_REST, GOAL_READ, GOAL_WATCHED, GOAL_HEALTHY };

/* Each goal includes those before it. */
static bool has_reached(const struct cluster *c, size_t goal)
{
    return transfer_is_over(c, 0) && all_nodes(c, rests) && (goal < GOAL_READ || all_nodes(c, has_read)) &&
           (goal < GOAL_WATCHED || whole_watchers_reached(c)) && (goal < GOAL_HEALTHY || all_nodes(c, is_healthy));
}

static void check_replica(struct cluster *c, size_t node, const struct group_actors *group)
{
    struct kv *kv = store_of(group);
    const struct kv_served served = kv_served(kv);
    const struct partition *p = partition_map_of_group(&c->whole->map, group->group);
    uint64_t hash = 0;
    if (kv_hash(kv, &hash) != OK || (p != NULL && (served.none || !view_equal(served.from, bytes_view(&p->from)) ||
                                                   !view_equal(served.to, bytes_view(&p->to))))) {
        cluster_fail(c, "rule 7 of whole.h: group %" PRIu32 " on n%zu does not have the keys of its partition",
                     group->group, node + 1);
    }
    checks_hash(checks_of(c, group->group), node, kv_applied_index(kv), hash);
}

void whole_end(struct cluster *c)
{
    if (c->failed) {
        return;
    }
    stage_pass(c, 3000); /* requests under way end */
    stage_wait(c, transfer_is_over, 0, REST_MS_MAX, "the last split or merge is over");
    stage_wait(c, has_reached, GOAL_REST, REST_MS_MAX, "all leases and changes have ended on all nodes");
    stage_wait(c, has_reached, GOAL_READ, REST_MS_MAX, "each client has read everything");
    stage_wait(c, has_reached, GOAL_WATCHED, REST_MS_MAX, "each watcher has all events, or has ended with its right");
    stage_wait(c, has_reached, GOAL_HEALTHY, REST_MS_MAX, "all nodes are healthy (rule 11 of whole.h)");
    for (size_t i = 0; i < c->node_count && c->failed; i++) {
        (void)(ending_is_out(c, i) || node_rests(c, i, true));
    }
    for (size_t i = 0; i < c->node_count && !c->failed; i++) {
        for (size_t k = 0; !ending_is_out(c, i) && k < c->machines[i].running.count; k++) {
            check_replica(c, i, &c->machines[i].running.items[k]);
        }
    }
    if (!c->failed) {
        whole_judge(c);
    }
}
