/* SPDX-License-Identifier: Apache-2.0 */
/* cold_entries.c: see cold_entries.h. */
#include "cold_entries.h"

#include "node/fetch/fetch_actor.h"

#define ATTEMPTS_MAX 32 /* then the entry waits for the disk itself, so that apply advances under any memory pressure */

void cold_entries_look(struct cold_entries *c, struct kv *kv, const struct entry *const *entries, size_t count,
                       uint64_t origin, struct actor *fetch)
{
    ASSERT(!c->is_fetching && count > 0 && entries[0]->index > c->ready_index);
    struct extents missing = {0};
    size_t ready = c->attempts < ATTEMPTS_MAX ? kv_look_ahead(kv, entries, count, origin, &missing) : 1;
    c->attempts = ready > 0 ? 0 : c->attempts + 1;
    c->ready_index = entries[0]->index + ready - 1;
    if (missing.count > 0) {
        c->is_fetching = true;
        struct fetch_job *job = fetch_job_create(FETCH_FOR_ENTRIES, kv_file_path(kv), missing);
        ACTOR_SEND(fetch, job);
        actor_wake_receivers();
    }
}

void cold_entries_on_fetched(struct cold_entries *c, const struct fetch_job *job)
{
    ASSERT(c->is_fetching && job->urgency == FETCH_FOR_ENTRIES);
    c->is_fetching = false;
    if (job->has_failed) {
        c->attempts = ATTEMPTS_MAX; /* SQLite must see the error */
    }
}
