/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_upkeep.c: regular work in a cluster with partitions. Each round has these steps:
 *
 *  1. Every node reads up to which revision group 0 is compacted. Now and then it notes the present revision, so that it
 *     knows the age of revisions when it becomes the leader.
 *  2. The leader of group 0 compacts what is old enough, and lets all groups follow group 0.
 *  3. It asks one group for its size, and splits the partition if it is above kv.split_bytes.
 */
#include "placement.h"
#include "span_job.h"
#include "transfer.h"

#include <inttypes.h>

#define UPKEEP_ROUND_US UINT64_C(1000000)

struct upkeep {
    struct span_job job;
    bool present;           /* step 1 asks for the present revision */
    int64_t compacted;      /* group 0, as last read */
    int64_t wanted;         /* what step 2 proposes ... */
    uint32_t wanted_groups; /* ... and next_group of the map at that time */
    bool followed;          /* no group has failed to do it */
    uint32_t measured;      /* the group of step 3 */
};

static span_job_fn begin_round;

static void rest(struct span_actor *a, void *job, enum err error)
{
    uint64_t tick_us = a->auto_compact.tick_us;
    UNUSED(error);
    span_job_wait(a, job, tick_us < UPKEEP_ROUND_US ? tick_us : UPKEEP_ROUND_US, begin_round);
}

/* The new partition gets the voters and nodes of the old one. */
static void split(struct span_actor *a, void *job, enum err error)
{
    struct upkeep *u = job;
    char problem[PARTITION_PROBLEM_MAX];
    struct partition_map map;
    const struct partition *old = partition_map_of_group(&a->groups->map, u->measured);
    if (error != OK || u->job.result->kv_count == 0 || old == NULL ||
        !partition_has(old, u->job.result->kvs[0].value)) {
        rest(a, u, OK);
        return;
    }
    struct partition fresh = *old;
    fresh.name[0] = '\0';
    fresh.founder_count = 0;
    placement_found(&fresh, &a->state->configuration);
    partition_map_copy(&a->groups->map, &map);
    if (fresh.founder_count == 0 ||
        partition_map_split(&map, u->job.result->kvs[0].value, false, &fresh, problem) != OK) {
        partition_map_free(&map);
        rest(a, u, OK);
        return;
    }
    log_event(LOG_NOTICE, "partition is split because of its size", "partition=%s split_bytes=%" PRIu64, old->name,
              a->config.kv.split_bytes);
    span_job_propose_map(a, &u->job, &map, rest);
}

static void measure(struct span_actor *a, struct upkeep *u)
{
    const struct partition_map *map = &a->groups->map;
    struct buffer body = {0};
    if (a->config.kv.split_bytes == 0 || map->transfer.phase != TRANSFER_NONE || map->count == PARTITIONS_MAX ||
        map->next_group >= GROUP_NUMBERS || a->state->low_space) {
        rest(a, u, OK);
        return;
    }
    u->measured = span_group_after(a, u->measured);
    transfer_step_encode(&(struct transfer_step){.kind = TRANSFER_READ_MIDDLE, .after = a->config.kv.split_bytes},
                         &body);
    const struct query q = {.kind = QUERY_TRANSFER, .body = view_of(body.data, body.size)};
    span_job_read(a, &u->job, u->measured, &q, span_timeout_us(a), split);
    buffer_free(&body);
}

static void compact_next(struct span_actor *a, void *job, enum err error)
{
    struct upkeep *u = job;
    const struct command compact = {.op = COMMAND_COMPACT, .revision = u->wanted};
    bool done = error == OK || error == ERR_COMPACTED;
    uint32_t next = span_group_after(a, u->job.group);
    u->followed = u->followed && done;
    if (next == GROUP_DEFAULT || (!done && u->job.group == GROUP_DEFAULT)) {
        measure(a, u);
    } else {
        span_job_propose(a, &u->job, next, &compact, span_timeout_us(a), compact_next);
    }
}

static void take_revisions(struct span_actor *a, void *job, enum err error)
{
    struct upkeep *u = job;
    const struct result *result = u->job.result;
    const struct partition_map *map = &a->groups->map;
    if (error != OK) {
        rest(a, u, OK);
        return;
    }
    if (result->compact_revision > u->compacted) {
        u->compacted = result->compact_revision;
        span_watch_reach(a, u->compacted);
    }
    int64_t old =
        u->present ? auto_compact_step(&a->auto_compact, a->now_us, result->revision, u->compacted, span_leads(a)) : 0;
    const struct command compact = {.op = COMMAND_COMPACT, .revision = old > u->compacted ? old : u->compacted};
    uint32_t groups =
        map->transfer.has_spare ? 0 : map->next_group; /* the target of a split follows when it has keys */
    if (!span_leads(a)) {
        rest(a, u, OK);
    } else if (compact.revision == 0 || (u->followed && compact.revision == u->wanted && groups == u->wanted_groups)) {
        measure(a, u);
    } else {
        u->wanted = compact.revision;
        u->wanted_groups = groups;
        u->followed = true;
        span_job_propose(a, &u->job, GROUP_DEFAULT, &compact, span_timeout_us(a), compact_next);
    }
}

static void begin_round(struct span_actor *a, void *job, enum err error)
{
    struct upkeep *u = job;
    UNUSED(error);
    u->present = a->auto_compact.next_us <= a->now_us;
    const struct query q = {.kind = QUERY_REVISION, .serializable = !u->present};
    span_job_read(a, &u->job, GROUP_DEFAULT, &q, span_timeout_us(a), take_revisions);
}

void span_upkeep_start(struct span_actor *a)
{
    if (a->upkeep == NULL) {
        auto_compact_init(&a->auto_compact, a->config.compaction.keep_s, a->config.compaction.keep_revisions);
        a->upkeep = span_job_create(a, sizeof(struct upkeep), NULL);
        rest(a, a->upkeep, OK);
    }
}
