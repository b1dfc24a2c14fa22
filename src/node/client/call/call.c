/* SPDX-License-Identifier: Apache-2.0 */
/* call.c: see call.h. */
#include "call.h"

static void check_step(const struct call_step *step)
{
    ASSERT((step->kind == STEP_NONE) == (step->state == STEP_IDLE));
    ASSERT((step->kind == STEP_NONE) == (step->request.id == 0));
    ASSERT((step->kind == STEP_WRITE) == (step->command.data != NULL));
    ASSERT((step->kind == STEP_READ) == (step->query != NULL));
    ASSERT(step->kind == STEP_WRITE || !(step->needs_space || step->needs_lease));
    ASSERT(step->state != STEP_STARTS);
    switch (step->kind) {
    case STEP_NONE:
        break;
    case STEP_WRITE:
        ASSERT((step->state == STEP_SENT) == (step->request.sent == REQUEST_SENT_WRITE));
        break;
    case STEP_READ:
        ASSERT((step->state == STEP_SENT) == (step->request.sent == REQUEST_SENT_READ));
        break;
    case STEP_NEXT_PART:
    case STEP_QUESTION:
        ASSERT(step->state == STEP_SENT);
        break;
    case STEP_NEW_MAP:
        ASSERT(step->state == STEP_WAITS_FOR_MAP);
        break;
    }
}

void call_check(const struct client_call *call)
{
    check_step(&call->step);
    ASSERT((call->step.state == STEP_WAITS_FOR_TURN) == (call->turn.state == TURN_WAITS));
    ASSERT(call->step.state != STEP_IDLE || call->turn.state == TURN_NONE);
    ASSERT(call->step.kind != STEP_NEXT_PART || call_is_in_parts(call));
    ASSERT(call->output != OUTPUT_IN_MESSAGE || call_is_in_parts(call));
    ASSERT((call->party != NULL) == (call->connection != NULL));
    if (call->connection == NULL) {
        ASSERT(call->long_lived);
        ASSERT(call->credit == CREDIT_NONE);
        ASSERT(call->bytes_held == 0);
    }
    switch (call->life) {
    case CALL_OPEN:
        break;
    case CALL_WAITS_FOR_LEADER:
        ASSERT(call->has_leader);
        ASSERT(call->paused);
        ASSERT(!call->may_have_effect);
        break;
    case CALL_DEFERRED:
        ASSERT(!call->long_lived);
        ASSERT(call->paused);
        ASSERT(!call->may_have_effect);
        break;
    case CALL_ENDED:
        ASSERT(call->step.kind == STEP_NONE);
        ASSERT(call->cursor == NULL);
        ASSERT(!deadline_is_set(&call->deadline));
        ASSERT(!deadline_is_set(&call->timer));
        ASSERT(!deadline_is_set(&call->keepalive));
        ASSERT(!call->drain_wanted);
        ASSERT(call->stream_number == 0);
        ASSERT(call->watchers == 0);
        break;
    }
}

struct view call_step_key(const struct client_call *call)
{
    struct command command;
    struct txn_body *body = NULL;
    if (call->step.kind == STEP_WRITE && command_decode(bytes_view(&call->step.command), &command) == OK) {
        return command.key;
    }
    if (call->step.kind != STEP_READ || call_is_in_parts(call)) {
        return bytes_view(&call->key);
    }
    struct view key = call->step.query->key;
    if (call->step.query->kind == QUERY_TXN && txn_body_decode(call->step.query->body, &body) == OK) {
        key = txn_body_first_key(body);
        mem_free(body);
    }
    return key;
}
