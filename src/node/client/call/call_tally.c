/* SPDX-License-Identifier: Apache-2.0 */
/* call_tally.c: tells load/tally.h how many rows and bytes a step or a response of a watch had, and under which
 * keys. */
#include "call_parts.h"

/* Counts the keys that a write has put. The puts of nested transactions are left out. */
static void count_puts(struct tally *t, const struct command *command, bool succeeded, unsigned times)
{
    struct txn_body *body = NULL;
    if (command->op == COMMAND_PUT) {
        tally_count_put(t, command->key, command->value, times);
    } else if (command->op == COMMAND_TXN && txn_body_decode(command->body, &body) == OK) {
        const struct txn_op *ops = succeeded ? body->success : body->failure;
        for (size_t i = 0; i < (succeeded ? body->success_count : body->failure_count); i++) {
            if (ops[i].kind == TXN_PUT) {
                tally_count_put(t, ops[i].key, ops[i].value, times);
            }
        }
        mem_free(body);
    }
}

static RARE void count_keys(struct tally *t, const struct client_call *call, const struct result *result,
                            struct load load, unsigned times)
{
    struct command command;
    tally_count_prefixes(t, call_step_key(call), load, times);
    if (call->step.kind == STEP_WRITE && result != NULL &&
        command_decode(bytes_view(&call->step.command), &command) == OK) {
        count_puts(t, &command, result->succeeded, times);
    }
}

/* The keys that the step has read, counted, written or deleted. */
static uint64_t rows_of(const struct client_call *call, const struct result *result)
{
    const struct query *q = call->step.query;
    unsigned op = call->step.kind == STEP_WRITE ? call->step.command.data[1] : 0;
    bool visits_all = q != NULL && q->kind == QUERY_RANGE && q->range_end.size > 0 && !result->partial &&
                      (q->count_only || q->sort_target != SORT_KEY || query_has_filter(q));
    if (visits_all || op == COMMAND_DELETE_RANGE) {
        return (uint64_t)result->count;
    }
    uint64_t rows = op == COMMAND_PUT ? 1 : result->kv_count + result->lease_count;
    for (size_t i = 0; i < result->response_count; i++) {
        const struct result_response *r = &result->responses[i];
        rows += (uint64_t)MAX(r->result->count, 1);
    }
    return rows;
}

uint64_t call_tally_step(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct tally *t = &a->shared.parties.tally;
    struct load load = {.bytes_in = call_step_bytes(call)};
    if (result != NULL && !call->uncounted) {
        load.rows = rows_of(call, result);
        load.bytes_out = result->bytes;
    }
    call_tally(a, call, &load);
    call->costs.rows += load.rows;
    call->costs.bytes_in += load.bytes_in;
    call->costs.bytes_out += load.bytes_out;
    load.calls = call_is_in_parts(call) ? 0 : 1;
    unsigned times = call->vital || call->uncounted ? 0 : tally_sample(t, &load);
    if (times > 0) {
        count_keys(t, call, result, load, times);
    }
    /* The answer to an uncounted read, such as GetSizes, does not show how many rows were read. It gets the largest
     * weight. */
    return call->uncounted ? CALL_PART_BYTES : load.rows * LOAD_ROW_WEIGHT + load.bytes_out;
}

void call_tally_events(struct client_actor *a, const struct client_call *call, const struct watch_batch *batch,
                       const struct watch_response *response)
{
    struct tally *t = &a->shared.parties.tally;
    const struct load load = {.events = response->ref_count, .bytes_out = response->cost};
    call_tally(a, call, &load);
    unsigned times = tally_sample(t, &load);
    if (times > 0) { /* one event stands for all of the response */
        uint32_t index = batch->refs[response->ref_first + random_below(&t->random, response->ref_count)];
        tally_count_prefixes(t, event_pair(&batch->events, index).key, load, times);
    }
}
