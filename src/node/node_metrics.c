/* SPDX-License-Identifier: Apache-2.0 */
/* node_metrics.c: how a request for metrics travels through the node. See node_metrics.h. */
#include "node_metrics.h"

#include "message.h"
#include "node_actors.h"

#include <stdio.h>
#include <string.h>

static void add_stop(struct node_metrics *m, struct actor *actor, uint32_t kind)
{
    if (actor != NULL) {
        ASSERT(m->stop_count < METRICS_STOPS_MAX);
        m->stops[m->stop_count++] = (struct metrics_stop){.actor = actor, .kind = kind};
    }
}

static void release(struct msg *m)
{
    mem_free(((struct node_metrics *)m)->actors);
    mem_free(((struct node_metrics *)m)->checks);
    mem_free(((struct node_metrics *)m)->catch_ups);
}

struct node_metrics *node_metrics_create(const struct node_actors *actors, struct actor *reply_to, uint32_t reply_kind,
                                         uint64_t request_id)
{
    _Static_assert(GROUPS_MAX == METRICS_GROUPS_MAX, "each group has an entry");
    _Static_assert(CLIENTS_MAX + PEER_SLOTS_MAX + 6 + 3 * GROUPS_MAX <= METRICS_STOPS_MAX,
                   "there is a stop for every actor");
    struct node_metrics *m = MSG_NEW(struct node_metrics, reply_kind, NULL);
    m->request_id = request_id;
    add_stop(m, actors->raft, RAFT_METRICS);
    add_stop(m, actors->log, LOG_METRICS);
    add_stop(m, actors->apply, APPLY_METRICS);
    add_stop(m, actors->flush, FLUSH_METRICS);
    add_stop(m, actors->watch, WATCH_METRICS);
    add_stop(m, actors->snapshot, SNAPSHOT_METRICS);
    for (size_t i = 0; i < actors->client_count; i++) {
        if (actors->clients[i] != reply_to && !node_client_is_for_partitions(actors, i)) {
            add_stop(m, actors->clients[i], CLIENT_METRICS);
        }
    }
    add_stop(m, reply_to, reply_kind);
    return m;
}

struct metrics_group *node_metrics_group(struct node_metrics *m, uint32_t group)
{
    for (size_t i = 0; i < m->group_count; i++) {
        if (m->groups[i].group == group) {
            return &m->groups[i];
        }
    }
    ASSERT(m->group_count < METRICS_GROUPS_MAX);
    m->groups[m->group_count].group = group;
    return &m->groups[m->group_count++];
}

void node_metrics_add_check(struct node_metrics *m, const struct replica_check *check)
{
    m->base.release = release;
    ARRAY_RESERVE(m->checks, m->check_capacity, m->check_count + 1);
    m->checks[m->check_count++] = *check;
}

void node_metrics_add_catch_up(struct node_metrics *m, const struct catch_up *progress)
{
    m->base.release = release;
    ARRAY_RESERVE(m->catch_ups, m->catch_up_capacity, m->catch_up_count + 1);
    m->catch_ups[m->catch_up_count++] = *progress;
}

void node_metrics_visit(struct node_metrics *m, struct actor *actor, uint32_t kind)
{
    ASSERT(m->stop_count < METRICS_STOPS_MAX);
    ASSERT(m->stop_at < m->stop_count); /* the last stop stays the last */
    struct metrics_stop *next = &m->stops[m->stop_at];
    memmove(next + 1, next, (m->stop_count - m->stop_at) * sizeof(*next));
    *next = (struct metrics_stop){.actor = actor, .kind = kind};
    m->stop_count++;
}

void node_metrics_avoid_disk(struct node_metrics *m)
{
    size_t kept = m->stop_at;
    for (size_t i = m->stop_at; i < m->stop_count; i++) {
        uint32_t kind = m->stops[i].kind;
        if (kind != LOG_METRICS && kind != FLUSH_METRICS && kind != SNAPSHOT_METRICS) {
            m->stops[kept++] = m->stops[i];
        }
    }
    m->stop_count = kept;
    m->avoids_disk = true;
}

void node_metrics_count_version(struct metrics_version all[METRICS_VERSIONS], const char *name, uint64_t unary,
                                uint64_t streams)
{
    size_t at = 0;
    while (at < METRICS_VERSIONS - 1 && all[at].name[0] != 0 && strcmp(all[at].name, name) != 0) {
        at++;
    }
    if (all[at].name[0] == 0) {
        (void)snprintf(all[at].name, sizeof(all[at].name), "%s", at == METRICS_VERSIONS - 1 ? "other" : name);
    }
    all[at].unary += unary;
    all[at].streams += streams;
}

void node_metrics_pass_on(struct node_metrics **m)
{
    ASSERT((*m)->actor_count < METRICS_STOPS_MAX);
    (*m)->base.release = release;
    ARRAY_RESERVE((*m)->actors, (*m)->actor_capacity, (*m)->actor_count + 1);
    actor_figures(actor_self(), &(*m)->actors[(*m)->actor_count++]);
    node_metrics_skip(m);
}

void node_metrics_skip(struct node_metrics **m)
{
    struct node_metrics *moved = *m;
    *m = NULL;
    ASSERT(moved->stop_at < moved->stop_count);
    const struct metrics_stop *stop = &moved->stops[moved->stop_at++];
    moved->base.kind = stop->kind;
    struct actor *to = stop->actor;
    ACTOR_SEND(to, moved);
}
