/* SPDX-License-Identifier: Apache-2.0 */
/* balance_restored.c: when the partitions of a restored cluster may be loaded and written; see balance.h. */
#include "balance.h"

#include <stdio.h>

#define MIB ((double)(1 << 20))

static bool has_several_voters(const struct group_report *report)
{
    const unsigned committed_vote = REPLICA_VOTES | REPLICA_VOTED;
    size_t voters = 0;
    for (size_t i = 0; report != NULL && i < report->count; i++) {
        voters += (report->flags[i] & committed_vote) == committed_vote;
    }
    return voters > 1;
}

bool balance_restored(const struct configuration *cluster, const struct groups_view *groups, struct partition_map *next)
{
    bool is_changed = false;
    bool group_0_is_replicated = configuration_voter_count(cluster) > 1;
    for (struct partition *p = next->items; p < next->items + next->count; p++) {
        const struct group_report *report = group_reports_find(groups->reports, groups->report_count, p->group);
        bool is_replicated = group_0_is_replicated && (p->group == GROUP_DEFAULT || has_several_voters(report));
        if (p->awaits_replica && (is_replicated || cluster->policy.voters == 1 || !partition_wants_replicas(p))) {
            p->awaits_replica = false;
            is_changed = true;
        }
    }
    return is_changed;
}

static uint64_t promised_to(const struct partition_map *map, const struct member *m)
{
    uint64_t bytes = 0;
    for (const struct partition *p = map->items; p < map->items + map->count; p++) {
        bytes += placement_is_host(p, m->name) ? p->awaited_bytes : 0;
    }
    return bytes > 0 ? bytes + BALANCE_LOAD_LOG_BYTES : 0;
}

bool balance_fits_load(const struct partition_map *map, const struct configuration *cluster, const struct rooms *rooms,
                       char *reason)
{
    reason[0] = '\0';
    for (const struct member *m = cluster->members; m < cluster->members + cluster->count; m++) {
        const struct room *room = rooms_find(rooms, m->id);
        uint64_t bytes = promised_to(map, m);
        if (bytes > 0 && room == NULL) {
            (void)snprintf(reason, PILOT_REASON_MAX, "%s has not reported its free space yet", m->name);
            return false;
        }
        if (bytes > 0 && room->bytes < bytes) {
            (void)snprintf(
                reason, PILOT_REASON_MAX,
                "the replicas on %s need %.0f MiB, but it has %.0f MiB; start more nodes, or free disk space", m->name,
                (double)bytes / MIB, (double)room->bytes / MIB);
            return false;
        }
    }
    for (const struct partition *p = map->items; p < map->items + map->count; p++) {
        if (p->awaited_revision != 0 && p->awaits_replica) {
            (void)snprintf(reason, PILOT_REASON_MAX, "partition %s is not replicated yet; start the other nodes",
                           p->name);
            return false;
        }
    }
    return true;
}
