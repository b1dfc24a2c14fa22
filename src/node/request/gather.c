/* SPDX-License-Identifier: Apache-2.0 */
/* gather.c: see gather.h. */
#include "gather.h"

static void take_reply(void *self, struct request *request, struct client_reply *reply)
{
    struct gather_part *part = CONTAINER_OF(request, struct gather_part, request);
    struct gather *g = part->gather;
    part->reply = *reply;
    reply->result = NULL;
    reply->credits = NULL;
    g->waiting--;
    if (request_error(&part->reply) != OK) {
        g->ops->done(self, g, &part->reply);
    } else if (g->waiting == 0) {
        g->ops->done(self, g, NULL);
    }
}

static void take_is_long(void *self, struct request *request)
{
    struct gather *g = CONTAINER_OF(request, struct gather_part, request)->gather;
    if (g->ops->is_long != NULL) {
        g->ops->is_long(self, g);
    }
}

void gather_init(struct gather *g, struct requester *requester, const struct gather_ops *ops, size_t capacity)
{
    *g = (struct gather){
        .requester = requester, .ops = ops, .parts = mem_alloc(capacity * sizeof(g->parts[0])), .capacity = capacity};
}

bool gather_add(struct gather *g, const struct group_actors *group)
{
    static const struct request_ops ops = {.reply = take_reply, .is_long = take_is_long};
    ASSERT(g->count < g->capacity);
    if (group != NULL) {
        g->parts[g->count++] = (struct gather_part){.request.ops = &ops, .gather = g, .group = *group};
    }
    return group != NULL;
}

void gather_drop(struct gather *g, size_t part)
{
    release_client_reply(&g->parts[part].reply.base);
    g->parts[part].reply = (struct client_reply){.result = NULL};
}

struct result *gather_take(struct gather *g, size_t part, uint64_t *charged)
{
    struct client_reply *reply = &g->parts[part].reply;
    struct result *result = reply->result;
    *charged += reply->charged;
    *reply = (struct client_reply){.result = NULL};
    return result;
}

void gather_free(struct gather *g)
{
    for (size_t i = 0; i < g->count; i++) {
        request_forget(g->requester, &g->parts[i].request);
        gather_drop(g, i);
    }
    mem_free(g->parts);
    *g = (struct gather){.parts = NULL};
}

void gather_cancel(struct gather *g)
{
    for (size_t i = 0; i < g->count; i++) {
        request_cancel(g->requester, &g->parts[i].request);
        gather_drop(g, i);
    }
    g->waiting = 0;
}

static struct request *part_open(struct gather *g, size_t part)
{
    ASSERT(part < g->count && g->parts[part].request.id == 0);
    gather_drop(g, part);
    g->waiting++;
    (void)request_open(g->requester, &g->parts[part].request);
    return &g->parts[part].request;
}

void gather_read(struct gather *g, size_t part, const struct read_order *order)
{
    struct read_order own = *order;
    own.passes_prepared = g->parts[part].is_held;
    request_read(part_open(g, part), &g->parts[part].group, &own);
}

void gather_read_on(struct gather *g, size_t part, uint64_t deadline_us)
{
    request_read_on(part_open(g, part), deadline_us);
}

void gather_ask_watermarks(struct gather *g, uint64_t checked_index, uint64_t deadline_us)
{
    const struct query query = {.kind = QUERY_REVISION, .checked_index = checked_index};
    gather_cancel(g);
    for (size_t i = 0; i < g->count; i++) {
        gather_read(g, i, &(struct read_order){.query = &query, .deadline_us = deadline_us});
    }
}

int64_t gather_least_revision(const struct gather *g)
{
    int64_t least = INT64_MAX;
    for (size_t i = 0; i < g->count; i++) {
        int64_t revision = g->parts[i].reply.result->revision;
        least = MIN(revision, least);
    }
    return least;
}

uint64_t gather_map_version(const struct gather *g)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < g->count; i++) {
        uint64_t version = g->parts[i].reply.result->map_version;
        newest = MAX(version, newest);
    }
    return newest;
}
