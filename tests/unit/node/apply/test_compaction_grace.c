/* SPDX-License-Identifier: Apache-2.0 */
/* A partition keeps compacted history for the whole grace period, and not much longer. */
#include "kv/state.h"
#include "node/apply/compaction_grace.h"
#include "suite.h"

#define WAIT_US 5000

/* The compacted revision equals the time of its compaction. */
static void frequent_compactions_do_not_prolong_the_grace(void)
{
    struct kv *kv = mem_zalloc(sizeof(*kv));
    struct compaction_grace g = {.wait_us = WAIT_US, .kept = 1, .held = 1};
    for (kv->compact_revision = 1; kv->compact_revision < INT64_C(5) * WAIT_US; kv->compact_revision++) {
        compaction_grace_step(&g, kv, (uint64_t)kv->compact_revision, false, false);
        CU_ASSERT_FATAL(g.held == 1 || kv->compact_revision - g.held >= WAIT_US);
        CU_ASSERT_FATAL(kv->compact_revision - g.held <= WAIT_US + WAIT_US / 5);
    }
    while (compaction_grace_deadline_us(&g) != UINT64_MAX) {
        compaction_grace_step(&g, kv, compaction_grace_deadline_us(&g), false, false);
    }
    CU_ASSERT_EQUAL(g.held, kv->compact_revision);
    mem_free(kv);
}

SUITE("compaction grace", TEST(frequent_compactions_do_not_prolong_the_grace))
