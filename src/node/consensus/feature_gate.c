/* SPDX-License-Identifier: Apache-2.0 */
/* feature_gate.c: see feature_gate.h. */
#include "feature_gate.h"

struct feature_decision feature_decide(const struct feature_view *view)
{
    struct feature_decision decision = {.level = view->in_use};
    unsigned least = UINT32_MAX;
    unsigned most = 0;
    for (size_t i = 0; i < view->count; i++) {
        const struct feature_member *m = &view->members[i];
        unsigned sure = m->heard ? m->level : view->in_use;
        least = MIN(sure, least);
        most = MAX(m->level, most);
    }
    if (least > decision.level) {
        decision.level = least;
    }
    for (size_t i = 0; i < view->count && decision.member == 0; i++) {
        const struct feature_member *m = &view->members[i];
        if (most > decision.level && (!m->heard || m->level <= decision.level)) {
            decision.wait = m->heard ? FEATURE_WAITS_FOR_UPGRADE : FEATURE_WAITS_FOR_SILENT;
            decision.member = m->id;
        }
    }
    return decision;
}
