/* SPDX-License-Identifier: Apache-2.0 */
/* compaction_grace.c: see compaction_grace.h. */
#include "compaction_grace.h"

static int64_t first_revision(const struct kv *kv)
{
    return MAX(kv_compact_revision(kv), 1);
}

bool compaction_grace_follow_keys(struct compaction_grace *g, const struct kv *kv)
{
    if (kv_served(kv).map_version == g->map_version) {
        return false;
    }
    g->map_version = kv_served(kv).map_version;
    g->kept = first_revision(kv);
    if (g->held == 0) {
        g->held = g->kept;
    }
    g->next_us = 0;
    return true;
}

void compaction_grace_tell(struct compaction_grace *g, uint64_t unreturned_bytes)
{
    if (g->told != g->kept) {
        g->told = g->kept;
        g->told_bytes = unreturned_bytes;
    }
}

void compaction_grace_heard(struct compaction_grace *g, uint64_t bytes)
{
    g->told_bytes -= MIN(bytes, g->told_bytes);
}

void compaction_grace_step(struct compaction_grace *g, const struct kv *kv, uint64_t now_us, bool hurry, bool watched)
{
    if (g->kept == 0) {
        return;
    }
    if (hurry || (g->next_us != 0 && g->next_us <= now_us)) {
        g->kept = hurry ? first_revision(kv) : g->next;
        g->next_us = 0;
    }
    if (g->next_us == 0 && g->kept < first_revision(kv)) {
        g->next = first_revision(kv);
        g->next_us = now_us + g->wait_us;
    }
    if (!watched || (g->told == g->kept && g->told_bytes == 0)) {
        g->held = g->kept;
    }
}
