/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_figures.c: see rpc_figures.h. */
#include "rpc_figures.h"

#include "api/method.h"
#include "rpc_answer.h"

#include <string.h>

enum err rpc_figures_decode(struct view in)
{
    enum err error = OK;
    Holdfast__V1__WatchStatusRequest *request =
        rpc_unpack(&holdfast__v1__watch_status_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    rpc_unpacked_free(request);
    return OK;
}

static Holdfast__V1__Durations durations_of(const struct histogram *histogram)
{
    Holdfast__V1__Durations out = HOLDFAST__V1__DURATIONS__INIT;
    out.count = histogram->count;
    out.sum_us = histogram->sum;
    return out;
}

static Holdfast__V1__GroupFigures group_of(const struct metrics_group *group)
{
    Holdfast__V1__GroupFigures out = HOLDFAST__V1__GROUP_FIGURES__INIT;
    out.group = group->group;
    out.writes = group->writes;
    out.used_bytes = group->used_bytes;
    return out;
}

static Holdfast__V1__Link link_of(const struct link_figures *link)
{
    Holdfast__V1__Link out = HOLDFAST__V1__LINK__INIT;
    out.member_id = link->id;
    out.round_trip_us = link->round_trip_us;
    out.delayed_permille = link->delayed_permille;
    out.silent = link->silent;
    return out;
}

uint8_t *rpc_figures_encode(const struct status_figures *figures, size_t *size)
{
    const struct node_metrics *metrics = figures->metrics;
    Holdfast__V1__Durations writes = durations_of(&metrics->clients.write_us);
    Holdfast__V1__Durations ranges = durations_of(&metrics->clients.handling_us[METHOD_RANGE]);
    Holdfast__V1__Durations syncs = durations_of(&metrics->log_commit_us);
    Holdfast__V1__Durations disk = durations_of(&metrics->write_disk_us);
    Holdfast__V1__Durations commit = durations_of(&metrics->write_commit_us);
    Holdfast__V1__Durations apply = durations_of(&metrics->write_apply_us);
    Holdfast__V1__GroupFigures groups[METRICS_GROUPS_MAX];
    Holdfast__V1__GroupFigures *list[METRICS_GROUPS_MAX];
    for (size_t i = 0; i < metrics->group_count; i++) {
        groups[i] = group_of(&metrics->groups[i]);
        list[i] = &groups[i];
    }
    Holdfast__V1__Link links[MEMBERS_MAX], *link_list[MEMBERS_MAX];
    for (size_t i = 0; i < metrics->sickness.link_count; i++) {
        links[i] = link_of(&metrics->sickness.links[i]);
        link_list[i] = &links[i];
    }
    Holdfast__V1__WatchStatusResponse out;
    holdfast__v1__watch_status_response__init(&out);
    out.cluster = holdfast__v1__get_cluster_response__unpack(NULL, figures->cluster.size, figures->cluster.data);
    ASSERT(out.cluster != NULL);
    out.user = mem_dup(figures->user, strlen(figures->user) + 1);
    out.clock_ms = figures->now_us / 1000;
    out.uptime_ms = (figures->now_us - figures->started_us) / 1000;
    out.cpu_us = figures->process->cpu_s > 0 ? (uint64_t)(figures->process->cpu_s * 1e6) : 0;
    out.memory_bytes = (uint64_t)MAX(figures->process->resident_bytes, 0);
    out.applied_index = metrics->applied_index;
    out.revision = metrics->revision;
    out.compact_revision = MAX(metrics->compact_revision, 0);
    out.free_bytes = metrics->space.free_bytes;
    out.low_space = metrics->space.low;
    out.writes_refused = metrics->raft.cluster_low_space;
    out.disk_hangs = metrics->disk_hangs;
    out.connections = metrics->clients.connections;
    out.watchers = metrics->watchers;
    out.leases = metrics->lease_count;
    out.reads = metrics->ranges;
    out.writes = &writes;
    out.ranges = &ranges;
    out.syncs = &syncs;
    out.stage_disk = &disk;
    out.stage_commit = &commit;
    out.stage_apply = &apply;
    out.n_groups = metrics->group_count;
    out.groups = list;
    out.n_links = metrics->sickness.link_count;
    out.links = link_list;
    uint8_t *message = rpc_pack(&out.base, 0, size);
    holdfast__v1__get_cluster_response__free_unpacked(out.cluster, NULL);
    mem_free(out.user);
    return message;
}

uint8_t *rpc_figures_encode_keys(const struct response_header *header, uint64_t keys, size_t *size)
{
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__CountKeysResponse out = HOLDFAST__V1__COUNT_KEYS_RESPONSE__INIT;
    out.header = &head;
    out.keys = keys;
    return rpc_pack(&out.base, 0, size);
}
