/* SPDX-License-Identifier: Apache-2.0 */
/* forward_entry.c: AskMember, TellMember and WatchMembers of holdfast.v1.Cluster. Read forward.h first. */
#include "forward.h"

#include "api/rpc/rpc_figures.h"
#include "api/rpc/rpc_forward.h"
#include "node/client/access/access.h"
#include "node/client/rpc/client_methods.h"

#include <protobuf-c/protobuf-c.h>
#include <stdio.h>
#include <string.h>

#define ROUND_US   UINT64_C(1000000)
#define SILENCE_US UINT64_C(3000000) /* after which WatchMembers says that a member does not answer */

struct awaited {
    uint64_t member, tag, asked_us;
};

/* call->state of all three methods. */
struct forwarding {
    enum method_kind method;
    uint64_t member; /* the target; WatchMembers uses neither this field nor `request` */
    struct bytes request;
    bool has_begun; /* WatchMembers has sent the status of this node, and has asked the others */
    size_t awaited_count;
    struct awaited awaited[MEMBERS_MAX];
};

static const struct rpc_error incomplete = {GRPC_INVALID_ARGUMENT,
                                            "holdfast: expected member_id, and one of the requests of this method"};
static const struct rpc_error no_such_member = {GRPC_UNAVAILABLE, "holdfast: this node knows no member with that id"};

static struct awaited *awaited_find(struct forwarding *f, uint64_t member)
{
    for (size_t i = 0; i < f->awaited_count; i++) {
        if (f->awaited[i].member == member) {
            return &f->awaited[i];
        }
    }
    return NULL;
}

static void awaited_remove(struct forwarding *f, struct awaited *one)
{
    *one = f->awaited[--f->awaited_count];
}

static void send_call(struct client_actor *a, struct client_call *call, uint64_t member)
{
    struct forwarding *f = call->state;
    struct buffer content = {0};
    buffer_view(&content, view_of_text(method_path(f->method)));
    buffer_view(&content, bytes_view(&f->request));
    access_write_caller(a, call, &content);

    struct forwarded_call *m = MSG_NEW(struct forwarded_call, RAFT_FORWARDED_CALL, release_forwarded_call);
    m->member = member;
    m->number = call_stream_number(a, call);
    m->tag = random_next(&a->random);
    m->content = (struct bytes){.data = content.data, .size = content.size};
    ASSERT(f->awaited_count < MEMBERS_MAX && awaited_find(f, member) == NULL);
    f->awaited[f->awaited_count++] = (struct awaited){.member = member, .tag = m->tag, .asked_us = a->now_us};
    ACTOR_SEND(a->routes.first.raft, m);
}

static void forwarding_closed(struct client_actor *a, struct client_call *call)
{
    struct forwarding *f = call->state;
    if (f != NULL) {
        bytes_free(&f->request);
        call_free_state(a, call);
    }
}

/* ---- AskMember and TellMember ----------------------------------------------------------------------- */

static void check_and_send(struct client_actor *a, struct client_call *call)
{
    const struct forwarding *f = call->state;
    const struct need need = access_forwarded_need(method_of_kind(f->method));
    if (!access_require(a, call, &need, check_and_send)) {
        return;
    }
    if (configuration_find(&a->state.configuration, f->member) < 0) {
        call_fail(a, call, no_such_member);
    } else {
        send_call(a, call, f->member);
    }
}

static void ask_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct member_question question;
    enum err error = rpc_forward_request_decode(call->method->kind, message, &question);
    if (error != OK) {
        call_fail(a, call, error == ERR_INVALID ? incomplete : rpc_error_of(error));
        return;
    }
    struct forwarding *f = call->state = mem_zalloc(sizeof(*f));
    f->method = question.method;
    f->member = question.member_id;
    f->request = bytes_copy(question.request);
    access_audit_as(a, call, method_of_kind(f->method));
    check_and_send(a, call);
}

static void ask_answered(struct client_actor *a, struct client_call *call, struct rpc_error error, struct view response)
{
    const struct forwarding *f = call->state;
    if (error.code != GRPC_OK) {
        call_fail(a, call, error);
        return;
    }
    struct buffer message = {0};
    rpc_forward_response_encode(f->method, response, &message);
    call_answer_encoded(a, call, &message.data, message.size);
}

const struct call_ops client_ask_member_ops = {.message = ask_message, .closed = forwarding_closed};

/* ---- WatchMembers ----------------------------------------------------------------------------------- */

static void send_status(struct client_actor *a, struct client_call *call, uint64_t member, struct view status,
                        const char *error)
{
    struct buffer message = {0};
    rpc_forward_status_encode(member, status, error, &message);
    call_send(a, call, view_of(message.data, message.size));
    buffer_free(&message);
}

/* The next round begins a second after the output has left. So a client that does not read holds two rounds at most. */
static void watch_round(struct client_actor *a, struct client_call *call)
{
    struct forwarding *f = call->state;
    const struct configuration *c = &a->state.configuration;
    for (size_t i = f->awaited_count; i-- > 0;) {
        struct awaited *one = &f->awaited[i];
        if (configuration_find(c, one->member) < 0) {
            awaited_remove(f, one);
        } else if (a->now_us - one->asked_us >= SILENCE_US) {
            send_status(a, call, one->member, view_of(NULL, 0), "holdfast: the member does not answer");
            awaited_remove(f, one);
        }
    }
    for (size_t i = 0; i < c->count; i++) {
        uint64_t member = c->members[i].id;
        if (awaited_find(f, member) == NULL && (f->has_begun || member != a->state.member_id)) {
            send_call(a, call, member);
        }
    }
    f->has_begun = true;
    call_want_drained(a, call, 0);
}

static void watch_drained(struct client_actor *a, struct client_call *call)
{
    call_set_timer(a, call, a->now_us + ROUND_US);
}

static void watch_message(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = rpc_figures_decode(message); /* the request has no fields, like that of WatchStatus */
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    struct forwarding *f = call->state = mem_zalloc(sizeof(*f));
    f->method = METHOD_WATCH_STATUS;
    send_call(a, call, a->state.member_id);
}

static void watch_answered(struct client_actor *a, struct client_call *call, uint64_t member, struct rpc_error error,
                           struct view status)
{
    struct forwarding *f = call->state;
    if (error.code != GRPC_OK && member == a->state.member_id) {
        call_fail(a, call, error);
        return;
    }
    send_status(a, call, member, status, error.text);
    if (!f->has_begun) {
        watch_round(a, call);
    }
}

static void watch_rights_changed(struct client_actor *a, struct client_call *call)
{
    if (call->state != NULL) {
        access_require_still(a, call, &(struct need){.kind = NEED_USER});
    }
}

const struct call_ops client_watch_members_ops = {
    .long_lived = true,
    .message = watch_message,
    .drained = watch_drained,
    .timer = watch_round,
    .rights_changed = watch_rights_changed,
    .closed = forwarding_closed,
};

/* ---- answers ---------------------------------------------------------------------------------------- */

/* The JSON gateway relies on well-formed messages. */
static bool is_response_of(enum method_kind method, struct view message)
{
    ProtobufCMessage *unpacked =
        protobuf_c_message_unpack(method_of_kind(method)->response, NULL, message.size, message.data);
    if (unpacked == NULL) {
        return false;
    }
    protobuf_c_message_free_unpacked(unpacked, NULL);
    return true;
}

/* text: room for the text of the error. *response is set, and borrowed from the message, if the code is GRPC_OK. */
static struct rpc_error read_answer(const struct forwarded_call *m, enum method_kind method,
                                    char text[FORWARD_TEXT_MAX + 1], struct view *response)
{
    if (m->obstacle != NULL) {
        /* The console (src/web/data/cluster.js) matches the prefix "holdfast: the member". */
        (void)snprintf(text, FORWARD_TEXT_MAX + 1, "holdfast: the member %s", m->obstacle);
        return (struct rpc_error){GRPC_UNAVAILABLE, text};
    }
    uint8_t code = m->content.data[0];
    struct view rest = view_of(m->content.data + 1, m->content.size - 1);
    if (code != GRPC_OK && rest.size > 0) {
        (void)snprintf(text, FORWARD_TEXT_MAX + 1, "%.*s", (int)rest.size, (const char *)rest.data);
        return (struct rpc_error){code, text};
    }
    if (code != GRPC_OK || !is_response_of(method, rest)) {
        return (struct rpc_error){GRPC_UNAVAILABLE, "holdfast: the member's answer cannot be read"};
    }
    *response = rest;
    return rpc_error_of(OK);
}

void forward_take_answer(struct client_actor *a, const struct forwarded_call *m)
{
    struct client_call *call = call_of_stream_number(a, m->number);
    if (call == NULL || call->state == NULL || call->ops->closed != forwarding_closed) {
        return;
    }
    struct forwarding *f = call->state;
    struct awaited *one = awaited_find(f, m->member);
    if (one == NULL || one->tag != m->tag) {
        return;
    }
    awaited_remove(f, one);
    char text[FORWARD_TEXT_MAX + 1];
    struct view response = {0};
    struct rpc_error error = read_answer(m, f->method, text, &response);
    if (f->method == METHOD_WATCH_STATUS) {
        watch_answered(a, call, m->member, error, response);
    } else {
        ask_answered(a, call, error, response);
    }
}
