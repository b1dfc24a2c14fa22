/* SPDX-License-Identifier: Apache-2.0 */
/* client_keys.c: the methods of holdfast.v1.Keys, with which holdfastctl puts keys that expire, and counts. */
#include "client_methods.h"
#include "key_write.h"

#include "api/rpc/rpc_keys.h"

static const struct rpc_error bad_ttl = {GRPC_INVALID_ARGUMENT, "holdfast: ttl_s must be from 1 to ten years"};

static void refuse_request(struct client_actor *a, struct client_call *call, enum err error)
{
    if (error == ERR_INVALID) {
        call_fail(a, call, bad_ttl);
    } else {
        call_fail_with(a, call, error);
    }
}

/* ---- ShareLease ----------------------------------------------------------------------------------- */

static void share_lease_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct view key = {0};
    int64_t ttl_s = 0;
    enum err error = rpc_share_lease_decode(message, &key, &ttl_s);
    if (error != OK) {
        refuse_request(a, call, error);
        return;
    }
    const struct command grant = key_write_grant(a, key, ttl_s);
    call_propose(a, call, &grant);
}

static void share_lease_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    size_t size = 0;
    ASSERT(result->lease_count == 1);
    uint8_t *message = rpc_share_lease_encode(&header, result->leases[0].id, &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_share_lease_ops = {.message = share_lease_message, .reply = share_lease_reply};

/* ---- Add ------------------------------------------------------------------------------------------ */

struct addition {
    struct rest_request request;
    struct key_write write;
};

static void add_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct addition *addition = mem_zalloc(sizeof *addition);
    call->state = addition;
    enum err error = rpc_add_decode(message, &addition->request);
    if (error != OK) {
        refuse_request(a, call, error);
        return;
    }
    addition->write.request = &addition->request;
    key_write_begin(a, call, &addition->write);
}

static void add_answer(struct client_actor *a, struct client_call *call)
{
    const struct addition *addition = call->state;
    struct response_header header = call_header(a, addition->write.outcome.revision);
    size_t size = 0;
    uint8_t *message = rpc_add_encode(&header, addition->write.outcome.counter, addition->write.left_s, &size);
    call_answer_encoded(a, call, &message, size);
}

static void add_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct addition *addition = call->state;
    if (key_write_reply(a, call, &addition->write, result)) {
        add_answer(a, call);
    }
}

static void add_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    struct addition *addition = call->state;
    bool complete = false;
    error = key_write_refused(a, call, &addition->write, error, &complete);
    if (complete) {
        add_answer(a, call);
    } else if (error != OK) {
        call_fail_with(a, call, error);
    }
}

static void add_closed(struct client_actor *a, struct client_call *call)
{
    struct addition *addition = call->state;
    if (addition != NULL) {
        rest_request_free(&addition->request);
    }
    call_free_state(a, call);
}

const struct call_ops client_add_ops = {
    .message = add_message, .reply = add_reply, .refused = add_refused, .closed = add_closed};
