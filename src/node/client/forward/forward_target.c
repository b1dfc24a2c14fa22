/* SPDX-License-Identifier: Apache-2.0 */
/* forward_target.c: runs a call that another member has forwarded. Its transport collects the answer. Read forward.h
 * first. */
#include "forward.h"

#include "api/rpc/rpc_forward.h"
#include "node/client/access/access.h"
#include "node/client/rpc/client_methods.h"

#include <string.h>

#define FORWARDED_CALLS_MAX 256 /* under way, for each client actor */

struct carrier {
    struct client_actor *actor;
    uint64_t member, number, tag; /* as in the message of the call */
    struct buffer answer;
};

static const struct rpc_error not_serving = {GRPC_UNAVAILABLE, "holdfast: the member serves no clients now"};
static const struct rpc_error too_large = {GRPC_RESOURCE_EXHAUSTED,
                                           "holdfast: the answer is too large to be forwarded; query the "
                                           "member directly"};

static void send_answer(const struct client_actor *a, struct carrier *carrier)
{
    struct forwarded_call *m = MSG_NEW(struct forwarded_call, RAFT_FORWARDED_CALL, release_forwarded_call);
    m->member = carrier->member;
    m->number = carrier->number;
    m->tag = carrier->tag;
    m->is_answer = true;
    m->content = (struct bytes){.data = carrier->answer.data, .size = carrier->answer.size};
    carrier->answer = (struct buffer){0};
    ACTOR_SEND(a->routes.first.raft, m);
}

static void send_error(const struct client_actor *a, struct carrier *carrier, struct rpc_error error)
{
    ASSERT(error.code != GRPC_OK);
    carrier->answer.size = 0;
    buffer_u8(&carrier->answer, error.code);
    buffer_append(&carrier->answer, error.text, strlen(error.text));
    send_answer(a, carrier);
}

/* ---- the transport -------------------------------------------------------------------------------- */

static void answer_begin(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    struct carrier *carrier = call->carrier;
    buffer_u8(&carrier->answer, GRPC_OK);
}

static uint8_t *answer_reserve(struct client_actor *a, struct client_call *call, size_t size)
{
    UNUSED(a);
    struct carrier *carrier = call->carrier;
    ASSERT(carrier->answer.size == 1); /* the answer is one message */
    return buffer_extend(&carrier->answer, size);
}

static void answer_commit(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    UNUSED(call);
}

static void answer_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    send_error(a, call->carrier, error);
    call_close(a, call);
}

static void answer_finish(struct client_actor *a, struct client_call *call)
{
    struct carrier *carrier = call->carrier;
    if (carrier->answer.size > SNAPSHOT_CHUNK_BYTES_MAX) {
        send_error(a, carrier, too_large);
    } else {
        send_answer(a, carrier);
    }
    call_close(a, call);
}

static void answer_release(struct client_call *call)
{
    struct carrier *carrier = call->carrier;
    carrier->actor->forwarded_calls--;
    buffer_free(&carrier->answer);
    mem_free(carrier);
    call->carrier = NULL;
}

static const struct call_transport forwarded_transport = {
    .begin = answer_begin,
    .reserve = answer_reserve,
    .commit = answer_commit,
    .finish = answer_finish,
    .fail = answer_fail,
    .release = answer_release,
};

/* ---- calls ---------------------------------------------------------------------------------------- */

/* Why this actor cannot run the method now; the code is GRPC_OK if it can. method: NULL if it is unknown. */
static struct rpc_error refusal_of(const struct client_actor *a, const struct method *method)
{
    if (a->auth == NULL || a->stopping || a->state.port != PORT_SERVES) {
        return not_serving;
    }
    if (method == NULL || (rpc_forward_carrier(method->kind) == METHOD_COUNT && method->kind != METHOD_WATCH_STATUS)) {
        return rpc_error_of(ERR_UNIMPLEMENTED);
    }
    return rpc_error_of(a->forwarded_calls == FORWARDED_CALLS_MAX ? ERR_OVERLOAD : OK);
}

void forward_take_call(struct client_actor *a, const struct forwarded_call *m)
{
    struct carrier carrier = {.actor = a, .member = m->member, .number = m->number, .tag = m->tag};
    struct reader in = {.data = m->content.data, .size = m->content.size};
    bool known_service = false;
    const struct method *method = method_find(reader_view(&in), &known_service);
    struct view request = reader_view(&in);
    struct rpc_error refusal = refusal_of(a, method);
    if (refusal.code != GRPC_OK) {
        send_error(a, &carrier, refusal);
        return;
    }
    struct client_call *call = call_create_internal(a, ops_of_method(method->kind));
    call->transport = &forwarded_transport;
    call->carrier = mem_dup(&carrier, sizeof(carrier));
    call->method = call->counted_as = method;
    call->started_us = a->now_us;
    a->forwarded_calls++;
    a->metrics.started[method->kind]++;
    enum err error = access_take_caller(a, call, &in);
    if (error != OK) {
        call_fail_with(a, call, error);
    } else {
        call->ops->message(a, call, request);
    }
}
