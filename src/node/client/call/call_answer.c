/* SPDX-License-Identifier: Apache-2.0 */
/* call_answer.c: passes the answer of a call from its ops to its transport. call_ops.h describes the functions. */
#include "call_parts.h"

#include <string.h>

struct response_header call_header(const struct client_actor *a, int64_t revision)
{
    return (struct response_header){.cluster_id = a->state.cluster_id,
                                    .member_id = a->state.member_id,
                                    .raft_term = a->state.term,
                                    .revision = revision};
}

void call_begin(struct client_actor *a, struct client_call *call)
{
    if (call->output == OUTPUT_NOTHING) {
        call->output = OUTPUT_BEGUN;
        call->transport->begin(a, call);
    }
}

/* Long-lived calls limit their own output, and an answer in parts is charged once for all parts. */
static bool pays_for_each_message(const struct client_call *call)
{
    return !call->long_lived && !call_is_in_parts(call);
}

static uint8_t *reserve(struct client_actor *a, struct client_call *call, size_t size)
{
    call_begin(a, call);
    a->metrics.sent_bytes += size;
    if (call->method != NULL) {
        a->metrics.messages_sent[call->method->kind]++;
    }
    return call->transport->reserve(a, call, size);
}

uint8_t *call_reserve(struct client_actor *a, struct client_call *call, size_t size)
{
    if (pays_for_each_message(call)) {
        (void)call_charge_answer(a, call, size);
    }
    return reserve(a, call, size);
}

uint8_t *call_reserve_or_fail(struct client_actor *a, struct client_call *call, size_t size)
{
    call->may_withhold = true;
    if (pays_for_each_message(call) && !call_charge_answer(a, call, size)) {
        call_fail_with(a, call, call_no_room(a, size));
        return NULL;
    }
    return reserve(a, call, size);
}

uint8_t *call_reserve_or_drop(struct client_actor *a, struct client_call *call, size_t size)
{
    ASSERT(pays_for_each_message(call));
    if (!call_charge_answer_of_write(a, call, size)) {
        call_fail_with(a, call, ERR_ANSWER_DROPPED);
        return NULL;
    }
    return reserve(a, call, size);
}

void call_begin_message(struct client_actor *a, struct client_call *call, uint64_t size)
{
    ASSERT(call_is_in_parts(call));
    call->output = OUTPUT_IN_MESSAGE;
    call->transport->begin_message(a, call, size);
}

void call_commit(struct client_actor *a, struct client_call *call)
{
    ASSERT(!call_has_ended(call));
    call->transport->commit(a, call);
}

void call_send(struct client_actor *a, struct client_call *call, struct view message)
{
    uint8_t *room = call_reserve(a, call, message.size);
    if (message.size > 0) {
        memcpy(room, message.data, message.size);
    }
    call_commit(a, call);
}

void call_want_drained(struct client_actor *a, struct client_call *call, uint64_t mark)
{
    ASSERT(!call_has_ended(call));
    call->drain_wanted = true;
    call->drain_mark = mark;
    call->transport->want_drained(a, call, mark);
}

void call_drained(struct client_actor *a, struct client_call *call)
{
    call->drain_wanted = false;
    if (!call_has_ended(call) && call->ops->drained != NULL) {
        call->ops->drained(a, call);
    }
}

/* ---- the end --------------------------------------------------------------------------------- */

void call_finish(struct client_actor *a, struct client_call *call)
{
    if (call->transport->ready != NULL && !call->transport->ready(a, call)) {
        call_fail_with(a, call, call_no_room(a, 2 * call->bytes_held)); /* the message, and its text */
        return;
    }
    access_ended(a, call, err_text(OK));
    call_end(a, call);
    call->transport->finish(a, call);
}

/* An overloaded lane rejects only the tenants that cause the overload. Their clients spread requests over all nodes, so
 * retries elsewhere would only add to it (docs/decisions/0173-admission-control.md). */
static bool meets_overloaded_lane(const struct client_actor *a, const struct client_call *call)
{
    return !call->long_lived && !call->vital && a->turns.lanes[call->turn.usual].meter.is_overloaded;
}

void call_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    call->overloaded = strcmp(error.text, rpc_error_of(ERR_OVERLOAD).text) == 0;
    if (call->overloaded && !meets_overloaded_lane(a, call)) {
        error = rpc_error_for_method(call->method, error);
    }
    access_ended(a, call, error.text);
    call_end_failed(a, call, error);
    call->transport->fail(a, call, error);
}

void call_fail_with(struct client_actor *a, struct client_call *call, enum err error)
{
    call_fail(a, call, call_error(a, call, error));
}

bool call_leader_hint(const struct client_actor *a, struct rpc_error error, struct view *out)
{
    const struct configuration *c = &a->state.configuration;
    int at = configuration_find(c, a->state.leader_id);
    if (!rpc_error_names_leader(error) || a->state.leader_id == 0 || at < 0 || c->members[at].client[0] == 0) {
        return false;
    }
    *out = view_of_text(c->members[at].client);
    return true;
}

/* ---- whole answers --------------------------------------------------------------------------- */

void call_answer_encoded(struct client_actor *a, struct client_call *call, uint8_t **message, size_t size)
{
    bool changes = call->costs.writes || call->method->rule == RULE_CLUSTER || call->method->rule == RULE_LEADER;
    uint8_t *room = changes ? call_reserve(a, call, size) : call_reserve_or_fail(a, call, size);
    uint8_t *moved = *message;
    *message = NULL;
    if (room != NULL) {
        (void)view_put(&room, view_of(moved, size));
        call_commit(a, call);
        call_finish(a, call);
    }
    mem_free(moved);
}

void call_answer_bare(struct client_actor *a, struct client_call *call, int64_t revision)
{
    struct response_header header = call_header(a, revision);
    rpc_bare_write(&header, call_reserve(a, call, rpc_bare_size(&header)));
    call_commit(a, call);
    call_finish(a, call);
}

void call_reply_bare(struct client_actor *a, struct client_call *call, const struct result *result)
{
    call_answer_bare(a, call, result->revision);
}
