/* SPDX-License-Identifier: Apache-2.0 */
/* idle_release.c: see idle_release.h. */
#include "idle_release.h"

void idle_release_note_work(struct idle_release *r, uint64_t busy_us, uint64_t now_us)
{
    if (busy_us - r->busy_us >= IDLE_WORK_US) {
        *r = (struct idle_release){.period_end_us = now_us + IDLE_PERIOD_US, .busy_us = busy_us};
    }
}

uint64_t idle_release_look_at_us(const struct idle_release *r)
{
    return r->period_end_us == 0 ? UINT64_MAX : r->period_end_us;
}

bool idle_release_is_due(struct idle_release *r, uint64_t busy_us, uint64_t now_us)
{
    if (now_us < idle_release_look_at_us(r)) {
        return false;
    }
    *r = (struct idle_release){.busy_us = busy_us};
    return true;
}

bool idle_release_may_trim(struct idle_release *r, struct thread_trim *thread, uint64_t now_us)
{
    if (now_us >= thread->next_us) {
        *thread = (struct thread_trim){.next_us = now_us + IDLE_PERIOD_US};
        return true;
    }
    if (!thread->postponed) {
        thread->postponed = true;
        r->period_end_us = thread->next_us;
    }
    return false;
}
