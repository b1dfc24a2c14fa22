/* SPDX-License-Identifier: Apache-2.0 */
/* compaction_grace.c: see compaction_grace.h. */
#include "compaction_grace.h"

#include <string.h>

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
    g->step_count = 0;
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

uint64_t compaction_grace_deadline_us(const struct compaction_grace *g)
{
    return g->step_count > 0 ? g->steps[0].due_us : UINT64_MAX;
}

/* A compaction that closely follows the last one is left to a later call. */
static void schedule(struct compaction_grace *g, struct grace_step step)
{
    struct grace_step last = g->step_count > 0 ? g->steps[g->step_count - 1] : (struct grace_step){.revision = g->kept};
    if (step.revision > last.revision && step.due_us > last.due_us + g->wait_us / COMPACTION_GRACE_STEPS) {
        ASSERT(g->step_count < COMPACTION_GRACE_STEPS);
        g->steps[g->step_count++] = step;
    }
}

void compaction_grace_step(struct compaction_grace *g, const struct kv *kv, uint64_t now_us, bool hurry, bool watched)
{
    if (g->kept == 0) {
        return;
    }
    if (hurry) {
        g->kept = first_revision(kv);
        g->step_count = 0;
    }
    while (g->step_count > 0 && g->steps[0].due_us <= now_us) {
        g->kept = g->steps[0].revision;
        g->step_count--;
        memmove(&g->steps[0], &g->steps[1], g->step_count * sizeof(g->steps[0]));
    }
    schedule(g, (struct grace_step){.revision = first_revision(kv), .due_us = now_us + g->wait_us});
    if (!watched || (g->told == g->kept && g->told_bytes == 0)) {
        g->held = g->kept;
    }
}
