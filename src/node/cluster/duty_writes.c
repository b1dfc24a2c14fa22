/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_writes.c: finds the groups that cannot write because of their disks. A voter whose disk is full or hangs counts
 * like a dead one. So a group is stuck only if it has such a voter, and its other working voters are no majority.
 *
 * The client actors refuse writes that need room in a full group. /health fails for both reasons.
 */
#include "duties_state.h"

#include "margin.h"

#include <string.h>

typedef bool disk_test(const struct cluster_duties *d, uint64_t id);

static bool is_full(const struct cluster_duties *d, uint64_t id)
{
    const struct room *room = rooms_find(&d->rooms, id);
    return room != NULL && room->bytes == 0;
}

static bool hangs(const struct cluster_duties *d, uint64_t id)
{
    const struct vitals *v = duty_sickness_vitals(d, id);
    return v != NULL && v->disk_hangs;
}

static bool is_stuck(const struct cluster_duties *d, const struct group_report *report, disk_test *fails)
{
    struct margin working = {0};
    bool some_fail = false;
    for (size_t i = 0; i < report->count; i++) {
        if ((report->flags[i] & REPLICA_VOTES) != 0) {
            bool this_fails = fails(d, report->ids[i]);
            some_fail = some_fail || this_fails;
            margin_add_voter(&working, !this_fails && (report->flags[i] & REPLICA_READY) != 0);
        }
    }
    return some_fail && !margin_has_majority(working);
}

/* Group 0 may have no report. Its members count as ready while they are connected. */
static void report_group_0(const struct cluster_duties *d, struct group_report *out)
{
    const struct configuration *c = raft_configuration(d->replica.core);
    *out = (struct group_report){.group = GROUP_DEFAULT, .count = (uint32_t)c->count};
    for (size_t i = 0; i < c->count; i++) {
        bool is_connected = raft_actor_hello(d->replica.actor, c->members[i].id) != NULL;
        out->ids[i] = c->members[i].id;
        out->flags[i] =
            (uint8_t)((is_connected ? REPLICA_READY : 0) | (c->members[i].voter_incoming ? REPLICA_VOTES : 0));
    }
}

/* Logs the partitions that are full in `with`, but not in `without`. */
static void log_full_groups(const struct cluster_duties *d, const struct stuck_writes *without,
                            const struct stuck_writes *with, enum log_level level, const char *event)
{
    for (size_t i = 0; i < with->full_count; i++) {
        const struct partition *p = partition_map_running(&d->map, with->full_groups[i]);
        if (p != NULL && !stuck_writes_is_full(without, p->group)) {
            log_event(level, event, "partition=%s group=%" PRIu32, p->name, p->group);
        }
    }
}

static bool are_same(const struct stuck_writes *a, const struct stuck_writes *b)
{
    return a->disks_hang == b->disks_hang && a->full_count == b->full_count &&
           memcmp(a->full_groups, b->full_groups, a->full_count * sizeof(a->full_groups[0])) == 0;
}

void duty_writes_look(struct cluster_duties *d)
{
    const struct groups_view groups = duty_reports_view(d);
    struct group_report first;
    struct stuck_writes next = {0};
    report_group_0(d, &first);
    next.disks_hang = is_stuck(d, &first, hangs);
    for (const struct group_report *r = groups.reports; r < groups.reports + groups.report_count; r++) {
        if (r->group == GROUP_DEFAULT) {
            continue; /* its leader says whether it is full, in any version: raft_status.cluster_low_space */
        }
        next.disks_hang = next.disks_hang || is_stuck(d, r, hangs);
        if (is_stuck(d, r, is_full)) {
            ASSERT(next.full_count < GROUPS_MAX);
            next.full_groups[next.full_count++] = r->group;
        }
    }
    struct stuck_writes *known = &d->stuck;
    if (are_same(&next, known)) {
        return;
    }
    log_full_groups(d, known, &next, LOG_WARNING, "writes that need space are refused");
    log_full_groups(d, &next, known, LOG_NOTICE, "writes that need space are accepted again");
    *known = next;
    raft_status_touch(d->replica.actor);
}
