/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_kv.c: the methods of etcd's KV service except Range (client_range.c). A request becomes one step, and its
 * result the answer. The calls need no state, and answers are written directly into their frame.
 *
 * A write whose answer may be large has a dry run first (dry_run.h), because it must not be rejected once it has
 * happened. A long answer to a read is rejected if there are no credits for it.
 */
#include "client_methods.h"

#include "api/rpc/rpc_kv.h"
#include "api/rpc/rpc_txn.h"
#include "dry_run.h"
#include "node/request/answer_limits.h"

/* ---- Put ------------------------------------------------------------------------------------------ */

static void put_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct command command;
    enum err error = rpc_put_decode(message, a->config.request_bytes_max, &command);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call_propose(a, call, &command);
}

static void put_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    uint8_t *room = call_reserve_or_drop(a, call, rpc_put_size(&header, result));
    if (room != NULL) {
        rpc_put_write(&header, result, room);
        call_commit(a, call);
        call_finish(a, call);
    }
}

const struct call_ops client_put_ops = {.message = put_message, .reply = put_reply};

/* ---- DeleteRange ---------------------------------------------------------------------------------- */

static void delete_range_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct command command;
    enum err error = rpc_delete_range_decode(message, a->config.request_bytes_max, &command);
    if (error != OK) {
        call_fail_with(a, call, error);
    } else if ((command.flags & COMMAND_PREV_KV) != 0 && command.range_end.size > 0) {
        dry_run_then_propose(a, call, &command);
    } else {
        call_propose(a, call, &command);
    }
}

static void delete_range_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    uint8_t *room = call_reserve_or_drop(a, call, rpc_delete_range_size(&header, result));
    if (room != NULL) {
        rpc_delete_range_write(&header, result, room);
        call_commit(a, call);
        call_finish(a, call);
    }
}

const struct call_ops client_delete_range_ops = {.message = delete_range_message, .reply = delete_range_reply};

/* ---- Txn ------------------------------------------------------------------------------------------ */

static void txn_answer(struct client_actor *a, struct client_call *call, const struct result *result, bool may_refuse)
{
    struct response_header header = call_header(a, result->revision);
    struct txn_sizes sizes = {0};
    size_t size = rpc_txn_size(&header, result, &sizes);
    uint8_t *room = may_refuse ? call_reserve_or_fail(a, call, size) : call_reserve_or_drop(a, call, size);
    if (room == NULL) {
        rpc_txn_sizes_free(&sizes);
        return;
    }
    rpc_txn_write(&header, result, &sizes, room);
    call_commit(a, call);
    call_finish(a, call);
}

/* Whether the branch that ran consists of ranges, as after a compare-and-swap that has failed. */
static bool has_only_read(const struct result *result)
{
    for (size_t i = 0; i < result->response_count; i++) {
        if (result->responses[i].kind != TXN_RANGE) {
            return false;
        }
    }
    return true;
}

static void txn_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    txn_answer(a, call, result, has_only_read(result));
}

static void txn_read_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    txn_answer(a, call, result, true);
}

static const struct call_ops txn_read_ops = {.reply = txn_read_reply};

static void txn_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct txn_request request;
    enum err error = rpc_txn_decode(message, a->config.client_txn_ops_max, a->config.request_bytes_max, &request);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    /* The body of many small operations is up to ten times as large as their message, which is charged already. */
    if (!call_charge_answer(a, call, request.body.size - MIN(message.size, request.body.size))) {
        bytes_free(&request.body);
        call_fail_with(a, call, ERR_OVERLOAD);
        return;
    }
    call->has_ranges = request.has_ranges;
    if (request.read_only) {
        struct query query = {
            .kind = QUERY_TXN, .serializable = request.serializable, .body = bytes_view(&request.body)};
        call->ops = &txn_read_ops; /* the transaction only reads: continue as a read */
        call_query(a, call, &query);
    } else {
        struct command command = {.op = COMMAND_TXN, .key = request.first_key, .body = bytes_view(&request.body)};
        if (request.pairs_max <= answer_light_pairs_max(&a->config)) {
            call_propose(a, call, &command);
        } else {
            dry_run_then_propose(a, call, &command);
        }
    }
    bytes_free(&request.body);
}

const struct call_ops client_txn_ops = {.message = txn_message, .reply = txn_reply};

/* ---- Compact -------------------------------------------------------------------------------------- */

static void compact_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct command command;
    enum err error = rpc_compact_decode(message, &command);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call_propose(a, call, &command);
}

const struct call_ops client_compact_ops = {.message = compact_message, .reply = call_reply_bare};
