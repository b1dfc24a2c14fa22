/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_point.c: finds a revision as of which all groups can be read. Each group is asked for a revision at which it is
 * closed, and the least of them is such a point: this node has applied every change up to it, and no other one will come.
 */
#include "multi_state.h"

static struct multi_point *point_of(struct multi_asker *asker)
{
    _Static_assert(offsetof(struct multi_point, asker) == 0, "an asker begins where its point does");
    return (struct multi_point *)(void *)asker;
}

void multi_point_drop(struct multi_actor *a, struct multi_point *p)
{
    for (size_t i = 0; i < p->step_count; i++) {
        multi_forget(a, p->steps[i]);
    }
    p->step_count = 0;
    deadlines_clear(&a->deadlines, &p->deadline);
}

static void end(struct multi_actor *a, struct multi_point *p, enum err error)
{
    multi_point_drop(a, p);
    p->done(a, p, error);
}

static void take_reply(struct multi_actor *a, struct multi_asker *asker, uint64_t step, struct client_reply *reply)
{
    struct multi_point *p = point_of(asker);
    enum err error = reply->error != OK ? reply->error : reply->result->error;
    int64_t revision = error == OK ? reply->result->revision : INT64_MAX;
    size_t at = 0;
    while (p->steps[at] != step) {
        at++;
        ASSERT(at < p->step_count);
    }
    p->steps[at] = p->steps[--p->step_count];
    p->revision = revision < p->revision ? revision : p->revision;
    if (error == OK && reply->result->map_version > p->map_version) {
        p->map_version = reply->result->map_version;
    }
    MSG_FREE(reply);
    if (error != OK || p->step_count == 0) {
        end(a, p, error);
    }
}

void multi_point_expired(void *self, struct deadline *d)
{
    struct multi_actor *a = self;
    end(a, CONTAINER_OF(d, struct multi_point, deadline), ERR_TIMEOUT);
}

bool multi_point_ask(struct multi_actor *a, struct multi_point *p)
{
    const struct query q = {.kind = QUERY_REVISION};
    const struct group_actors *groups[PARTITIONS_MAX];
    size_t count = a->groups != NULL ? a->groups->map.count : 0;
    for (size_t i = 0; i < count; i++) {
        groups[i] = multi_group(a, a->groups->map.items[i].group);
        if (groups[i] == NULL) {
            return false;
        }
    }
    uint64_t until_us = a->now_us + (uint64_t)a->config.request_timeout_ms * 1000;
    p->asker = (struct multi_asker){.reply = take_reply};
    p->deadline.expired = multi_point_expired;
    p->revision = INT64_MAX;
    for (size_t i = 0; i < count; i++) {
        p->steps[i] = multi_ask(a, &p->asker, groups[i], true, &q, NULL, until_us);
    }
    p->step_count = count;
    if (count > 0) {
        deadlines_set(&a->deadlines, &p->deadline, until_us);
    }
    return count > 0;
}
