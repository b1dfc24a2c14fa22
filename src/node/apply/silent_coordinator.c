/* SPDX-License-Identifier: Apache-2.0 */
/* silent_coordinator.c: see silent_coordinator.h. */
#include "silent_coordinator.h"

void silent_coordinator_clock(struct silent_coordinator *s, const struct apply_clock *clock, const struct kv *kv,
                              const struct node_actors *links)
{
    struct kv_commit found;
    if (!clock->leads || !kv_unfinished_commit(kv, &found)) {
        *s = (struct silent_coordinator){0};
        return;
    }
    if (found.commit_id != s->commit_id || found.number != s->number) {
        *s = (struct silent_coordinator){
            .commit_id = found.commit_id, .number = found.number, .since_us = clock->cluster_time_us};
        return;
    }
    bool urgent = found.holds && clock->patience_us != 0 && clock->patience_us < COORDINATOR_SILENT_US;
    if (clock->cluster_time_us - s->since_us < (urgent ? clock->patience_us : COORDINATOR_SILENT_US)) {
        return;
    }
    struct client_recover *m = MSG_NEW(struct client_recover, CLIENT_RECOVER, NULL);
    m->decider = found.holds ? found.decider : clock->group;
    m->commit_id = found.commit_id;
    m->group = clock->group;
    m->number = found.number;
    s->since_us = clock->cluster_time_us;
    ACTOR_SEND(links->clients[links->client_count - 1], m); /* the multi actor */
}
