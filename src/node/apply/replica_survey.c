/* SPDX-License-Identifier: Apache-2.0 */
/* replica_survey.c: see replica_survey.h. */
#include "replica_survey.h"

#include "apply_reads.h"

void replica_survey_answer(struct kv *kv, const struct node_actors *links, struct recovery_call *m, bool is_flushed)
{
    struct replica_report *r = &m->report;
    if (m->is_leaderless && (kv_applied_index(kv) < m->tail_after || (m->tail != NULL && !is_flushed))) {
        recovery_call_answer(links, m, REPORT_UNSURE);
        return;
    }
    if (m->tail == NULL) {
        kv_group_state(kv, links->group, &r->state);
        if (links->group == GROUP_DEFAULT && kv_map_version(kv) > m->order.map_version) {
            r->map = bytes_copy(kv_map(kv));
        }
    } else {
        ASSERT(kv_applied_index(kv) == m->tail_after); /* later entries come after this message */
        enum err error = kv_group_state_after(kv, links->group, m->tail, &r->state, &r->map);
        if (error != OK) {
            apply_fail(kv, links, error, "survey");
        }
    }
    r->applied_index = kv_applied_index(kv);
    r->applied_revision = kv_revision(kv);
    r->past = (struct revision_past){.revision = MAX(kv_bound(kv), r->state.revision),
                                     .marked_revision = kv_marked_revision(kv),
                                     .marked_ms = kv_marked_ms(kv)};
    recovery_call_answer(links, m, REPORT_FOUND);
}
