/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_actor.c: looks at the free space at regular times (store/space.c). It has its own thread, because a file system
 * may take long to answer or to allocate the reserve file. It logs when something has changed.
 */
#include "space_actor.h"

#include "node/groups/group_links.h"

#define SPACE_LOOK_US     UINT64_C(1000000) /* in this time uncommitted_bytes_max may be written */
#define SPACE_LOW_LOOK_US UINT64_C(200000)  /* while there is little room */

/* Memory is measured again before clients could have used up the spare credits at this rate. */
#define MEMORY_BYTES_PER_US 2000
#define MEMORY_LOOK_MIN_US  UINT64_C(10000)
#define MEMORY_TRIM_US      UINT64_C(200000) /* between two attempts to return freed memory to the kernel */
#define MEMORY_WARN_US      UINT64_C(60000000)

struct space_actor {
    struct space *space;
    const struct node_actors *links;
    struct actor *log;
    struct group_links groups;
    struct disk_usage seen;
    bool failure_logged;
    uint64_t look_at_us;

    struct machine_memory memory;
    uint64_t trim_at_us, warn_at_us;
};

static void log_changes(struct space_actor *a, const struct disk_usage *now)
{
    if (now->low && !a->seen.low) {
        log_event(LOG_WARNING, "disk is short of space",
                  "free_bytes=%" PRIu64 " reserve_bytes=%" PRIu64 " consequence=\"writes that need room are "
                  "refused if no majority has it\" next=\"free disk space\"",
                  now->free_bytes, now->reserve_bytes);
    } else if (!now->low && a->seen.low) {
        log_event(LOG_NOTICE, "disk has space again", "free_bytes=%" PRIu64 " reserve_bytes=%" PRIu64, now->free_bytes,
                  now->reserve_bytes);
    } else if (now->reserve_bytes < a->seen.reserve_bytes) {
        log_event(LOG_WARNING, "reserve file reduced to free space", "free_bytes=%" PRIu64 " reserve_bytes=%" PRIu64,
                  now->free_bytes, now->reserve_bytes);
    }
    a->seen = *now;
}

static void send_usage(struct actor *to, uint32_t kind, uint32_t group, const struct disk_usage *now)
{
    struct raft_space *told = MSG_NEW(struct raft_space, kind, NULL);
    told->group = group;
    told->usage = *now;
    ACTOR_SEND(to, told);
}

static void look(struct space_actor *a, uint64_t now_us)
{
    struct disk_usage now;
    enum err error = space_look(a->space, false, &now);
    if (error != OK) {
        if (!a->failure_logged) {
            log_event(LOG_WARNING, "free space unknown", "error=\"%s\"", err_text(error));
        }
    } else {
        if (now.low != a->seen.low || now.tight != a->seen.tight) {
            send_usage(a->log, LOG_SPACE, GROUP_DEFAULT, &now);
        }
        for (size_t i = 0; i < a->groups.count; i++) {
            const struct group_actors *of_group = &a->groups.items[i];
            if (now.tight || a->seen.tight) {
                send_usage(of_group->flush, FLUSH_SPACE, of_group->group, &now);
            }
            send_usage(of_group->raft, RAFT_SPACE, of_group->group, &now);
        }
        log_changes(a, &now);
    }
    a->failure_logged = error != OK;
    a->look_at_us = now_us + (a->seen.low ? SPACE_LOW_LOOK_US : SPACE_LOOK_US);
}

/* Connections hold no more than the whole process does, and no more than their estimate. */
static uint64_t left_for_connections(const struct space_actor *a, uint64_t used)
{
    uint64_t percent_bytes = a->memory.bytes / 100;
    uint64_t busy_bytes = MIN(a->groups.count * SPARE_BUSY_REPLICA_BYTES, percent_bytes * SPARE_BUSY_PERCENT_MAX);
    uint64_t room = percent_bytes * SPARE_CEILING_PERCENT - busy_bytes;
    uint64_t held = MIN(used, credits_taken(a->links->spare.connections) * SPARE_CONNECTION_BYTES);
    return room - MIN(held, room);
}

/* Returns when to measure again. */
static uint64_t measure_memory(struct space_actor *a, uint64_t now_us)
{
    const struct spare_memory *spare = &a->links->spare;
    if (spare->credits == NULL) {
        return UINT64_MAX;
    }
    ASSERT(a->groups.count > 0);
    uint64_t copies_bytes = MIN((a->groups.count - 1) * SPARE_REPLICA_BYTES, spare->reserve_bytes);
    uint64_t ceiling = a->memory.bytes / 100 * SPARE_CEILING_PERCENT - copies_bytes;
    uint64_t used = machine_memory_used(&a->memory);
    if (used + 2 * spare->reserve_bytes > ceiling && now_us >= a->trim_at_us) {
        a->trim_at_us = now_us + MEMORY_TRIM_US;
        mem_give_back();
        used = machine_memory_used(&a->memory);
    }
    /* Requests in flight may not have arrived completely, and their copies and responses are still to come. */
    uint64_t left = ceiling - MIN(used + credits_taken(a->links->answer_bytes), ceiling);
    credits_set(spare->credits, left);
    credits_set(spare->for_connections, left_for_connections(a, used));
    if (spare_memory_is_low(spare) && now_us >= a->warn_at_us) {
        a->warn_at_us = now_us + MEMORY_WARN_US;
        log_event(LOG_WARNING, "memory is low",
                  "used_bytes=%" PRIu64 " memory_bytes=%" PRIu64 " consequence=\"the heaviest clients may be rejected\""
                  " next=\"find them with holdfastctl clients, or add memory\"",
                  used, a->memory.bytes);
    }
    return now_us + MAX((left - MIN(left, spare->reserve_bytes)) / MEMORY_BYTES_PER_US, MEMORY_LOOK_MIN_US);
}

static void expired(void *self, uint64_t now_us)
{
    struct space_actor *a = self;
    uint64_t measure_at_us = measure_memory(a, now_us);
    if (now_us >= a->look_at_us) {
        look(a, now_us);
    }
    actor_set_deadline(actor_self(), MIN(measure_at_us, a->look_at_us));
}

static void started(void *self, uint64_t now_us)
{
    struct space_actor *a = self;
    a->log = a->links->log;
    group_links_init(&a->groups, a->links);
    expired(a, now_us);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct space_actor *a = self;
    UNUSED(now_us);
    switch ((enum space_kind)m->kind) {
    case SPACE_GROUP: {
        const struct group_actors *added = &((const struct group_told *)m)->actors;
        (void)group_links_add(&a->groups, added);
        if (a->seen.tight && added->flush != NULL) {
            send_usage(added->flush, FLUSH_SPACE, added->group, &a->seen);
        }
        break; /* its raft actor hears of it after the next look */
    }
    }
    msg_free_base(&m);
}

static void destroy(void *self)
{
    struct space_actor *a = self;
    space_close(&a->space);
    group_links_free(&a->groups);
    mem_free(a);
}

static const struct actor_ops space_actor_ops = {
    .started = started,
    .handle = handle,
    .expired = expired,
    .stop = actor_stop_at_once,
    .destroy = destroy,
};

struct actor *space_actor_create(struct space **space, const struct machine_memory *memory,
                                 const struct node_actors *actors)
{
    struct space_actor *a = mem_zalloc(sizeof(*a));
    a->space = *space;
    *space = NULL;
    a->links = actors;
    a->memory = *memory;
    return actor_create(&space_actor_ops, a, "space");
}
