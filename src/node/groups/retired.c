/* SPDX-License-Identifier: Apache-2.0 */
/* retired.c: see retired.h. */
#include "retired.h"
#include "node/request/answers.h"

struct retired_actor {
    const struct node_actors *links;
};

static void refuse_snapshot(const struct node_actors *links, const struct snapshot_request *request, enum err error)
{
    if (request->member == 0) {
        answer_send(links, request->number, &answer_snapshot_new(request->number, error)->base);
    }
}

void retired_refuse(const struct node_actors *links, struct msg *m, enum err error)
{
    switch (m->kind) {
    case RAFT_PROPOSE:
        answer_error(links, ((const struct raft_propose *)m)->request_id, error);
        break;
    case RAFT_READ:
    case APPLY_READ:
    case APPLY_READ_ON:
        answer_error(links, ((const struct read_request *)m)->request_id, error);
        break;
    case APPLY_SNAPSHOT:
    case SNAPSHOT_BEGIN:
        refuse_snapshot(links, (const struct snapshot_request *)m, error);
        break;
    case RAFT_STATUS:
    /* The status returns to its client without this group's part. */
    case APPLY_STATUS:
        m->kind = CLIENT_STATUS;
        answer_send(links, ((const struct node_status *)m)->request_id, m);
        return;
    case RAFT_METRICS:
    case RAFT_CHECK_STATE:
    case APPLY_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        node_metrics_skip(&metrics);
        return;
    }
    default: /* no client waits for the others; lint-allow: these are the messages of five enums */
        break;
    }
    msg_free_base(&m);
}

static void started(void *self, uint64_t now_us)
{
    const struct retired_actor *a = self;
    struct msg *m = MSG_NEW(struct msg, GROUPS_RETIRED, NULL);
    UNUSED(now_us);
    actor_send_base(a->links->groups, &m);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    const struct retired_actor *a = self;
    UNUSED(now_us);
    retired_refuse(a->links, m, ERR_LEADER_CHANGED);
}

void retired_add(struct retired *all, const struct group_actors *group, const struct node_actors *links)
{
    static const struct actor_ops ops = {
        .started = started, .handle = handle, .stop = actor_stop_at_once, .destroy = mem_free};
    struct actor *const actors[GROUP_ROLES] = {group->raft, group->apply, group->watch, group->flush, group->snapshot};
    const struct retired_actor self = {.links = links};
    ARRAY_RESERVE(all->actors, all->capacity, all->count + GROUP_ROLES);
    for (size_t i = 0; i < GROUP_ROLES; i++) {
        all->actors[all->count++] = actors[i];
        actor_replace(actors[i], &ops, mem_dup(&self, sizeof(self)));
    }
}

void retired_destroy(struct retired *all)
{
    for (size_t i = 0; i < all->count; i++) {
        actor_stop(all->actors[i]);
        actor_join(all->actors[i]);
    }
    for (size_t i = 0; i < all->count; i++) {
        actor_destroy(all->actors[i]);
    }
    mem_free(all->actors);
    *all = (struct retired){0};
}
