/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_wide.c: see scenarios.h. One revision may delete only two keys of leases, so many leases end with COMMAND_WIDE.
 * The rules of whole.h hold, and no client is answered with a revision in the middle of such an end.
 */
#include "scenarios.h"
#include "whole.h"

#include "lease_limit.h"
#include "node/apply/apply_actor.h"

#include <string.h>

#define NODES         3
#define REVISION_KEYS 2
#define ENDS          30
#define WAIT_MS       300000

/* The last revisions of wide commands. */
struct ends {
    int64_t revisions[ENDS];
    size_t count;
};

static void on_sent(struct cluster *c, struct actor *to, const struct msg *m)
{
    struct ends *ends = c->scenario_state.state;
    if (m->kind != APPLY_ENTRIES) {
        return;
    }
    lease_limit_lower(apply_actor_kv(runner_private_of(to)), REVISION_KEYS);
    const struct entries *entries = ((const struct apply_entries *)m)->entries;
    for (size_t i = 0; ends != NULL && i < entries->count && ends->count < ENDS; i++) {
        const struct entry *e = &entries->items[i];
        struct command at;
        if (e->type == ENTRY_COMMAND && command_revision_count(e->data) > 1 && command_decode(e->data, &at) == OK &&
            (ends->count == 0 || at.revision > ends->revisions[ends->count - 1])) {
            ends->revisions[ends->count++] = at.revision;
        }
    }
}

static void prepare(struct cluster *c, size_t partitions)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 30,  [WHOLE_TXN] = 10,  [WHOLE_READ] = 15,
                                                  [WHOLE_GRANT] = 3, [WHOLE_RENEW] = 3, [WHOLE_REVOKE] = 2};
    whole_use(c, partitions);
    memcpy(c->whole->weights, weights, sizeof(weights));
    c->scenario_state.sent = on_sent;
    c->scenario_state.lasts = true;
}

static void one_group(struct cluster *c)
{
    prepare(c, 1);
}

static void three_groups(struct cluster *c)
{
    prepare(c, 3);
}

static bool have_ended(const struct cluster *c, size_t count)
{
    const struct ends *ends = c->scenario_state.state;
    return ends->count >= count;
}

static void leases_end(struct cluster *c)
{
    struct whole *w = c->whole;
    struct ends ends = {.count = 0};
    c->scenario_state.state = &ends;
    stage_start(c, 0, NODES);
    for (size_t count = 5; count <= ENDS && !c->failed; count += 5) {
        stage_wait(c, have_ended, count, WAIT_MS, "leases end in several revisions");
        stage_crash(c, count % NODES);
        stage_pass(c, 100);
        stage_start(c, count % NODES, 1);
    }
    for (size_t i = 0; i < ends.count; i++) {
        for (size_t k = 0; k < w->op_count; k++) {
            int64_t before = ends.revisions[i] - w->ops[k].revision;
            stage_expect(c, before <= 0 || before >= COMMAND_WIDE_REVISIONS, "no answer is from the middle of an end");
        }
    }
    c->scenario_state.state = NULL;
}

#define SETTING NODES, NODES, NODES, POLICY_HEAL_NEVER, 500, 0, false

const struct scenario scenarios_wide[] = {
    {"wide_leases_in_group_0", SETTING, one_group, leases_end},
    {"wide_leases_in_three_groups", SETTING, three_groups, leases_end},
};
const size_t scenarios_wide_count = ARRAY_COUNT(scenarios_wide);
