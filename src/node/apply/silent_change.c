/* SPDX-License-Identifier: Apache-2.0 */
/* silent_change.c: see silent_change.h. */
#include "silent_change.h"

void silent_change_clock(struct silent_change *s, const struct apply_clock *clock, const struct kv *kv,
                         const struct node_actors *links)
{
    struct kv_change found;
    if (!clock->leads || !kv_unfinished_change(kv, &found)) {
        *s = (struct silent_change){0};
        return;
    }
    if (found.change != s->change || found.number != s->number) {
        *s = (struct silent_change){.change = found.change, .number = found.number, .since_us = clock->cluster_time_us};
        return;
    }
    bool urgent = found.holds && clock->patience_us != 0 && clock->patience_us < CHANGE_SILENT_US;
    if (clock->cluster_time_us - s->since_us < (urgent ? clock->patience_us : CHANGE_SILENT_US)) {
        return;
    }
    struct client_settle *m = MSG_NEW(struct client_settle, CLIENT_SETTLE, NULL);
    m->decider = found.holds ? found.decider : clock->group;
    m->change = found.change;
    m->group = clock->group;
    m->number = found.number;
    s->since_us = clock->cluster_time_us;
    ACTOR_SEND(links->clients[links->client_count - 1], m); /* the span actor */
}
