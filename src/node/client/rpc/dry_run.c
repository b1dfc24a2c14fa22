/* SPDX-License-Identifier: Apache-2.0 */
/* dry_run.c: see dry_run.h. */
#include "dry_run.h"

#include "node/request/answer_limits.h"
#include "txn_cost.h"

struct dry_run {
    const struct call_ops *ops; /* of the write */
    struct bytes command;
    uint64_t own_bytes; /* txn_own_bytes */
};

static void dry_run_free(struct client_actor *a, struct client_call *call)
{
    struct dry_run *d = call->state;
    UNUSED(a);
    bytes_free(&d->command);
    mem_free(d);
    call->state = NULL;
}

static void propose(struct client_actor *a, struct client_call *call)
{
    struct dry_run *d = call->state;
    struct bytes encoded = d->command;
    struct command command;
    enum err error = command_decode(bytes_view(&encoded), &command);
    ASSERT(error == OK); /* dry_run_then_propose has encoded it */
    d->command = (struct bytes){0};
    call->ops = d->ops;
    call->uncounted = false;
    dry_run_free(a, call);
    call_propose(a, call, &command);
    bytes_free(&encoded);
}

static void on_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    const struct dry_run *d = call->state;
    uint64_t bytes = result_memory(result) + d->own_bytes;
    if (bytes > answer_bytes_max(&a->config)) {
        call_fail_with(a, call, ERR_ANSWER_TOO_LARGE);
    } else if (!call_charge_in_advance(a, call, bytes)) {
        call_fail_with(a, call, call_no_room(a, bytes));
    } else {
        propose(a, call);
    }
}

/* If a range names a revision that cannot be read, the write decides: an earlier operation may have another error. */
static void on_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    if (error == ERR_COMPACTED || error == ERR_FUTURE_REVISION) {
        propose(a, call);
    } else {
        call_fail_with(a, call, error);
    }
}

static const struct call_ops dry_run_ops = {.reply = on_reply, .refused = on_refused, .closed = dry_run_free};

/* Appends the dry run of a transaction, and returns txn_own_bytes. */
static uint64_t encode_of_txn(struct view encoded, struct buffer *out)
{
    struct txn_body *body = NULL;
    enum err error = txn_body_decode(encoded, &body);
    ASSERT(error == OK); /* the client actor has encoded it */
    uint64_t own_bytes = txn_own_bytes(body);
    txn_make_dry_run(body);
    txn_body_encode(body, out);
    mem_free(body);
    return own_bytes;
}

static void encode_of_delete(const struct command *command, struct buffer *out)
{
    struct txn_op op = {.kind = TXN_RANGE, .range = {.key = command->key, .range_end = command->range_end}};
    txn_body_encode(&(struct txn_body){.success = &op, .success_count = 1}, out);
}

void dry_run_then_propose(struct client_actor *a, struct client_call *call, const struct command *command)
{
    ASSERT(call->state == NULL);
    struct dry_run *d = mem_alloc(sizeof(*d));
    struct buffer body = {0};
    /* The result is only an estimate, so this node's own state is good enough. */
    struct query query = {.kind = QUERY_TXN, .serializable = true};
    *d = (struct dry_run){.ops = call->ops, .command = command_bytes(command)};
    if (command->op == COMMAND_TXN) {
        d->own_bytes = encode_of_txn(command->body, &body);
        query.keys_max = TXN_READ_KEYS_MAX;
    } else {
        ASSERT(command->op == COMMAND_DELETE_RANGE);
        encode_of_delete(command, &body); /* a large delete is applied in slices, so only its response is limited */
        call->has_ranges = true;
    }
    query.body = view_of(body.data, body.size);
    call->state = d;
    call->ops = &dry_run_ops;
    call->uncounted = true;
    call_query(a, call, &query);
    buffer_free(&body);
}
