/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cold_entries.h: has the pages of committed entries fetched before they are applied.
 *
 * An entry cannot be interrupted, and no later one can overtake it. So once lookups miss the page cache, the apply
 * actor first tries those of the waiting entries, and the fetch actor reads their pages in parallel. Meanwhile the
 * thread serves reads and other groups.
 */
#ifndef HOLDFAST_NODE_COLD_ENTRIES_H
#define HOLDFAST_NODE_COLD_ENTRIES_H

#include "node/message.h"

#define COLD_ENTRIES_AHEAD_MAX 128

/* A zeroed struct is ready for use. */
struct cold_entries {
    uint64_t ready_index; /* entries up to here may be applied */
    uint32_t attempts;    /* for the entry after that */
    bool is_fetching;
};

/* Whether the entry must wait for APPLY_FETCHED. */
static inline bool cold_entries_hold(const struct cold_entries *c, uint64_t index)
{
    return c->is_fetching && index > c->ready_index;
}

/* Call it when the next entry is after ready_index and is not held. entries: it and those that follow; borrowed. */
void cold_entries_look(struct cold_entries *c, struct kv *kv, const struct entry *const *entries, size_t count,
                       uint64_t origin, struct actor *fetch);
void cold_entries_on_fetched(struct cold_entries *c, const struct fetch_job *job);

#endif
