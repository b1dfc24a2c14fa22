/* SPDX-License-Identifier: Apache-2.0 */
/* slow_log.c: see slow_log.h. */
#include "call_ops.h"

#include "base/go_quote.h"

#include <stdio.h>
#include <string.h>

#define LINE_EVERY_US UINT64_C(5000000) /* each client actor writes at most one line in this time */

struct slow_line {
    char text[LOG_LINE_MAX];
    char stages[96];
};

static void write_line(const struct slow_line *line)
{
    log_event(LOG_INFO, "slow request", "%s%s", line->text, line->stages);
}

static void stages_status(struct client_actor *a, struct client_call *call, const struct node_status *status)
{
    struct slow_line *line = call->state;
    const struct stage_durations *s = &status->stages;
    if (s->known) {
        (void)snprintf(line->stages, sizeof(line->stages),
                       " disk_ms=%" PRIu64 " commit_ms=%" PRIu64 " apply_ms=%" PRIu64, s->disk_us / 1000,
                       s->commit_us / 1000, s->apply_us / 1000);
    }
    call_finish(a, call);
}

static void stages_closed(struct client_actor *a, struct client_call *call)
{
    write_line(call->state);
    call_free_state(a, call);
}

static const struct call_ops stages_ops = {.status = stages_status, .closed = stages_closed};

static struct buffer quoted(struct view text)
{
    struct buffer out = {0};
    go_quote(view_of(text.data, MIN(text.size, LOAD_NAME_MAX)), &out);
    buffer_u8(&out, 0);
    return out;
}

static void describe(const struct client_actor *a, const struct client_call *call, const char *result,
                     struct slow_line *line)
{
    const struct call_costs *c = &call->costs;
    struct buffer user = quoted(view_of_text(call->party->list == LOAD_USERS ? call->party->name : ""));
    struct buffer key = quoted(call_step_key(call));
    struct buffer outcome = quoted(view_of_text(result));
    (void)snprintf(line->text, sizeof(line->text),
                   "method=%s user=%s remote=%s key=%s result=%s rows=%" PRIu64 " bytes_in=%" PRIu64
                   " bytes_out=%" PRIu64 " skipped=%" PRIu64 " total_ms=%" PRIu64 " client_ms=%" PRIu64
                   " access_ms=%" PRIu64 " turn_ms=%" PRIu64 " store_ms=%" PRIu64,
                   call->method != NULL ? method_name(call->method) : "HTTP", (const char *)user.data,
                   call->connection->remote, (const char *)key.data, (const char *)outcome.data, c->rows,
                   c->bytes_in + call_step_bytes(call), c->bytes_out, a->slow_log.skipped,
                   (a->now_us - call->started_us) / 1000, c->spent_us[PHASE_CLIENT] / 1000,
                   c->spent_us[PHASE_ACCESS] / 1000, c->spent_us[PHASE_TURN] / 1000, c->spent_us[PHASE_STORE] / 1000);
    buffer_free(&user);
    buffer_free(&key);
    buffer_free(&outcome);
}

void slow_log_call(struct client_actor *a, struct client_call *call, const char *result)
{
    if (!call->costs.has_steps || call->long_lived || call->vital || call->background) {
        return;
    }
    if (a->now_us < a->slow_log.quiet_until_us) {
        a->slow_log.skipped++;
        return;
    }
    struct slow_line line = {.text = ""};
    call_costs_enter(&call->costs, PHASE_CLIENT, a->now_us);
    describe(a, call, result, &line);
    a->slow_log = (struct slow_log){.quiet_until_us = a->now_us + LINE_EVERY_US};
    if (!call->costs.writes || call->costs.spent_us[PHASE_STORE] == 0 || a->stopping) {
        write_line(&line);
        return;
    }
    struct client_call *asking = call_create_internal(a, &stages_ops);
    asking->state = mem_dup(&line, sizeof(line));
    asking->proposed_us = call->proposed_us;
    if (!call_group_status(a, asking, call->step.request.group)) {
        call_finish(a, asking);
    }
}
