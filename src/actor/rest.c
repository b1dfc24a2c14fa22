/* SPDX-License-Identifier: Apache-2.0 */
/* rest.c: see rest.h. */
#include "rest.h"

void rest_note_work(struct rest *r, uint64_t busy_us, uint64_t now_us)
{
    if (busy_us - r->busy_us >= REST_WORK_US) {
        *r = (struct rest){.period_end_us = now_us + REST_PERIOD_US, .busy_us = busy_us};
    }
}

uint64_t rest_look_at_us(const struct rest *r)
{
    return r->period_end_us == 0 ? UINT64_MAX : r->period_end_us;
}

bool rest_is_due(struct rest *r, uint64_t busy_us, uint64_t now_us)
{
    if (now_us < rest_look_at_us(r)) {
        return false;
    }
    *r = (struct rest){.busy_us = busy_us};
    return true;
}

bool rest_may_give_back(struct rest *r, struct thread_rest *thread, uint64_t now_us)
{
    if (now_us >= thread->next_us) {
        *thread = (struct thread_rest){.next_us = now_us + REST_PERIOD_US};
        return true;
    }
    if (!thread->postponed) {
        thread->postponed = true;
        r->period_end_us = thread->next_us;
    }
    return false;
}
