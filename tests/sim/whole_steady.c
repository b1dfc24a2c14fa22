/* SPDX-License-Identifier: Apache-2.0 */
/* whole_steady.c: see whole.h. Measures what the clients and watchers get, in virtual time. The way in which a node
 * moves them needs real sockets, so here they only look whether it wants them to go. */
#include "whole.h"

#include "scenarios.h"

#include "node/client/access/access.h"

#include <stdlib.h>

#define EVENT_DUE_US 300000
#define CATCH_UP_US  3000000 /* a new watcher may have to wait until kv.db has the revisions before it */
#define TIMES_MIN    50      /* fewer would make the percentiles meaningless */

bool whole_may_use(const struct port_facts *at)
{
    const struct whole *w = at->cluster->whole;
    return at->serves && !w->pauses && !(at->sends_away && w->steady.knows_all_nodes);
}

static void add_time(struct cluster *c, enum whole_measure measure, uint64_t asked_us)
{
    struct whole_steady *steady = &c->whole->steady;
    struct whole_times *times = &steady->times[measure];
    if (steady->from_us != 0 && asked_us >= steady->from_us) {
        ARRAY_RESERVE(times->items, times->capacity, times->count + 1);
        times->items[times->count++] = runner_exact_us(c->runner) - asked_us;
    }
}

void whole_steady_ended(struct cluster *c, const struct whole_op *op)
{
    const struct whole_steady *steady = &c->whole->steady;
    if (steady->from_us == 0 || op->asked_us < steady->from_us || access_is_refusal(op->error)) {
        return;
    }
    if (op->error != OK && (op->kind == WHOLE_PUT || op->kind == WHOLE_READ)) {
        cluster_fail(c, "rule 14 of whole.h: a call fails: %s", err_text(op->error));
    } else if (op->kind == WHOLE_PUT || op->kind == WHOLE_READ) {
        add_time(c, op->kind == WHOLE_PUT ? MEASURE_WRITES : MEASURE_READS, op->asked_us);
    }
}

void whole_steady_event(struct cluster *c, const struct whole_watch *watch, uint64_t value)
{
    const struct whole *w = c->whole;
    if (value >= 1 && value <= w->op_count && w->ops[value - 1].asked_us > watch->created_us + CATCH_UP_US) {
        add_time(c, MEASURE_EVENTS, w->ops[value - 1].asked_us);
    }
}

/* A call without an answer and an event that does not come have no time yet. */
static void expect_nothing_overdue(struct cluster *c)
{
    const struct whole *w = c->whole;
    uint64_t due_us = runner_now_us(c->runner) - EVENT_DUE_US;
    for (const struct whole_op *op = w->ops; op < w->ops + w->op_count && !c->failed; op++) {
        if (op->asked_us < w->steady.from_us || op->asked_us > due_us || op->kind != WHOLE_PUT) {
            continue;
        }
        if (op->error == ERR_TIMEOUT) {
            cluster_fail(c, "rule 14 of whole.h: a call has no answer");
        } else if (op->error == OK &&
                   whole_watchers_lack(c, op->first, op->revision, op->asked_us - CATCH_UP_US, due_us)) {
            cluster_fail(c, "rule 14 of whole.h: a watcher lacks revision %" PRId64, op->revision);
        }
    }
}

static int compare_times(const void *left, const void *right)
{
    return (*(const uint64_t *)left > *(const uint64_t *)right) - (*(const uint64_t *)left < *(const uint64_t *)right);
}

struct whole_percentiles whole_steady_measure(struct cluster *c, uint64_t ms)
{
    struct whole_steady *steady = &c->whole->steady;
    struct whole_percentiles out = {0};
    steady->from_us = runner_now_us(c->runner);
    stage_pass(c, ms);
    expect_nothing_overdue(c);
    steady->from_us = 0;
    for (size_t i = 0; i < MEASURES; i++) {
        struct whole_times *times = &steady->times[i];
        if (times->count < TIMES_MIN && !c->failed) {
            cluster_fail(c, "measure %zu has only %zu calls or events", i, times->count);
        }
        if (!c->failed) {
            qsort(times->items, times->count, sizeof(times->items[0]), compare_times);
            out.p90_us[i] = times->items[(times->count - 1) * 90 / 100];
            out.p99_us[i] = times->items[(times->count - 1) * 99 / 100];
        }
        times->count = 0;
    }
    return out;
}
