/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_upkeep.c: regular work in a cluster with partitions. Each round has these steps:
 *
 *  1. Every node reads up to which revision group 0 is compacted. Now and then it notes the present revision, so that
 *     it knows the age of revisions when it becomes the leader.
 *  2. The leader of group 0 compacts what is old enough, and lets all groups follow group 0. This step pauses while a
 *     partition is down (multi_compact_check).
 *  3. It asks one group for its size, and splits the partition if it is above kv.split_bytes.
 */
#include "key_sizes.h"
#include "placement.h"
#include "multi_job.h"
#include "transfer.h"

#include <inttypes.h>

#define UPKEEP_ROUND_US UINT64_C(1000000)
/* Step 3 reads all rows of a large partition. If no split follows, the partition is skipped for so many times as long
 * as that took, and at least for UPKEEP_SKIP_US. */
#define UPKEEP_SKIP_FACTOR 100
#define UPKEEP_SKIP_US     UINT64_C(60000000)

struct upkeep {
    struct multi_job job;
    bool present;                           /* step 1 asks for the present revision in this round */
    int64_t compacted;                      /* up to which revision group 0 is compacted, as last read */
    int64_t wanted;                         /* the revision that step 2 proposes */
    uint32_t wanted_groups;                 /* the map's next_group when `wanted` was proposed; 0: a spare group ran */
    bool followed;                          /* no group has failed to compact up to `wanted` */
    uint32_t measured;                      /* the group of step 3 */
    uint64_t measured_us;                   /* when step 3 began */
    struct key_sizes sizes;                 /* while a question is under way, job.held owns its samples */
    uint64_t skip_until_us[PARTITIONS_MAX]; /* until when step 3 skips a group, by its number modulo PARTITIONS_MAX */
};

static multi_job_fn begin_round;

static void rest(struct multi_actor *a, void *job, enum err error)
{
    uint64_t tick_us = a->auto_compact.tick_us;
    UNUSED(error);
    multi_job_wait(a, job, MIN(tick_us, UPKEEP_ROUND_US), begin_round);
}

static void skip(struct multi_actor *a, struct upkeep *u, const struct partition *p, const char *reason,
                 const char *next)
{
    uint64_t skip_us = UPKEEP_SKIP_FACTOR * (a->now_us - u->measured_us);
    uint64_t *until_us = &u->skip_until_us[p->group % PARTITIONS_MAX];
    log_event(*until_us == 0 ? LOG_WARNING : LOG_INFO, "large partition is not split",
              "partition=%s reason=\"%s\" next=\"%s\"", p->name, reason, next);
    *until_us = a->now_us + MAX(skip_us, UPKEEP_SKIP_US);
}

/* Proposes a split of the partition at the key `at`. The new partition gets the voters and nodes of the old one. False:
 * nothing is proposed. */
static bool split(struct multi_actor *a, struct upkeep *u, const struct partition *old, struct view at)
{
    char problem[PARTITION_PROBLEM_MAX];
    struct partition_map map;
    struct partition fresh = *old;
    uint64_t bytes =
        placement_transfer_bytes(key_sizes_between(&u->sizes, at, bytes_view(&old->to)), a->config.raft.log_keep_bytes);
    if (placement_lacks_room(old, &a->state->configuration, NULL, &a->state->rooms, bytes) != NULL) {
        skip(a, u, old, "a disk has no room for a second copy of half of its rows", "free disk space");
        return false;
    }
    fresh.name[0] = '\0';
    fresh.founder_count = 0;
    placement_found(&fresh, &a->state->configuration, NULL);
    partition_map_copy(a->routes.map, &map);
    if (fresh.founder_count == 0 || !partition_has(old, at) ||
        partition_map_split(&map, at, false, &fresh, problem) != OK) {
        partition_map_free(&map);
        return false;
    }
    log_event(LOG_NOTICE, "partition is split because of its size", "partition=%s split_bytes=%" PRIu64, old->name,
              a->config.kv.split_bytes);
    multi_job_propose_map(a, &u->job, &map, rest);
    return true;
}

static multi_job_fn take_sizes;

static void ask_sizes(struct multi_actor *a, struct upkeep *u)
{
    struct buffer body = {0};
    const struct query q = key_sizes_question(&u->sizes, view_of(NULL, 0), a->config.kv.split_bytes, &body);
    u->job.held = u->sizes.samples;
    multi_job_read(&u->job, u->measured, &q, multi_timeout_us(a), take_sizes);
    buffer_free(&body);
}

static void take_sizes(struct multi_actor *a, void *job, enum err error)
{
    struct upkeep *u = job;
    const struct partition *old = partition_map_of_group(a->routes.map, u->measured);
    bool large = error == OK && u->job.result->kv_count > 0 && old != NULL;
    u->job.held = NULL;
    if (large && key_sizes_take(&u->sizes, u->job.result)) {
        ask_sizes(a, u);
        return;
    }
    struct view at = key_sizes_middle(&u->sizes);
    if (large && at.size == 0) {
        skip(a, u, old, "one key and its history have nearly all of its bytes", "compact more often");
    }
    if (!large || at.size == 0 || !split(a, u, old, at)) {
        rest(a, u, OK);
    }
    key_sizes_free(&u->sizes);
}

static void measure(struct multi_actor *a, struct upkeep *u)
{
    const struct partition_map *map = a->routes.map;
    u->measured = multi_group_after(a, u->measured);
    u->measured_us = a->now_us;
    if (a->config.kv.split_bytes == 0 || map->transfer.phase != TRANSFER_NONE || map->recovery_id != 0 ||
        partition_map_group_count(map) >= PARTITIONS_MAX || map->next_group >= GROUP_NUMBERS || a->state->low_space ||
        a->now_us < u->skip_until_us[u->measured % PARTITIONS_MAX] ||
        outages_find(&a->state->outages, u->measured) != NULL) {
        rest(a, u, OK);
        return;
    }
    ask_sizes(a, u);
}

static void compact_next(struct multi_actor *a, void *job, enum err error)
{
    struct upkeep *u = job;
    const struct command compact = {.op = COMMAND_COMPACT, .revision = u->wanted};
    bool done = error == OK || error == ERR_COMPACTED;
    uint32_t next = multi_group_after(a, u->job.kept.request.group);
    u->followed = u->followed && done;
    if (next == GROUP_DEFAULT || (!done && u->job.kept.request.group == GROUP_DEFAULT)) {
        measure(a, u);
    } else {
        multi_job_propose(&u->job, next, &compact, multi_timeout_us(a), compact_next);
    }
}

static void compact_first(struct multi_actor *a, void *job, enum err error)
{
    struct upkeep *u = job;
    const struct command compact = {.op = COMMAND_COMPACT, .revision = u->wanted};
    u->followed = error == OK;
    if (error != OK) {
        measure(a, u);
    } else {
        multi_job_propose(&u->job, GROUP_DEFAULT, &compact, multi_timeout_us(a), compact_next);
    }
}

static void take_revisions(struct multi_actor *a, void *job, enum err error)
{
    struct upkeep *u = job;
    const struct result *result = u->job.result;
    const struct partition_map *map = a->routes.map;
    if (error != OK) {
        rest(a, u, OK);
        return;
    }
    u->compacted = MAX(result->compact_revision, u->compacted);
    a->auto_compact.hold_revision = result->hold_revision;
    a->auto_compact.marked_revision = result->earlier_revision;
    int64_t old =
        u->present ? auto_compact_step(&a->auto_compact, a->now_us, result->revision, u->compacted, multi_leads(a)) : 0;
    int64_t wanted = MAX(old, u->compacted);
    /* This value changes when a split is over. The compaction is then proposed again, and reaches the new group. */
    uint32_t groups = map->transfer.has_spare ? 0 : map->next_group;
    uint32_t down_group = 0;
    bool pauses = unavailable_pauses_compaction(&a->routes, a->state, &down_group);
    if (pauses) { /* afterwards the backup service gets the whole AUTO_COMPACT_HOLD_US to catch up */
        a->auto_compact.held.revision = 0;
    }
    if (!multi_leads(a)) {
        rest(a, u, OK);
    } else if (pauses || wanted == 0 || (u->followed && wanted == u->wanted && groups == u->wanted_groups)) {
        measure(a, u);
    } else {
        u->wanted = wanted;
        u->wanted_groups = groups;
        multi_compact_check(a, &u->job, multi_timeout_us(a), compact_first);
    }
}

static void begin_round(struct multi_actor *a, void *job, enum err error)
{
    struct upkeep *u = job;
    UNUSED(error);
    u->present = a->auto_compact.next_us <= a->now_us;
    const struct query q = {.kind = QUERY_REVISION,
                            .serializable = !u->present,
                            .lookback_ms = auto_compact_lookback_ms(&a->auto_compact, a->now_us)};
    multi_job_read(&u->job, GROUP_DEFAULT, &q, multi_timeout_us(a), take_revisions);
}

void multi_upkeep_start(struct multi_actor *a)
{
    if (a->upkeep == NULL) {
        auto_compact_init(&a->auto_compact, a->config.compaction.keep_s, a->config.compaction.keep_revisions);
        a->upkeep = multi_job_create(a, sizeof(struct upkeep), NULL);
        rest(a, a->upkeep, OK);
    }
}
