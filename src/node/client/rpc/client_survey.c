/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_survey.c: GetLoad, GetClients, CloseClient, GetEvents and GetHistory (api/rpc/rpc_survey.h). One message
 * visits each client actor, and then returns to the actor of the call. For events it visits the logger instead, and for
 * the history only the first client actor.
 */
#include "client_methods.h"
#include "node/client/metrics/recorder.h"

#include "text.h"

#define SURVEYS_MAX 16 /* under way, for each client actor */

static void release(struct msg *m)
{
    struct survey *survey = ((struct client_survey *)m)->survey;
    rpc_survey_free(survey);
    mem_free(survey);
}

static void pass_on(const struct client_actor *a, struct client_survey *m)
{
    struct actor *next = m->actors_left > 0 ? a->links->clients[m->actors_left - 1] : m->reply_to;
    ACTOR_SEND(next, m);
}

static void fail(struct client_actor *a, struct client_call *call, enum err error)
{
    const struct rpc_error missing = {GRPC_NOT_FOUND, "holdfast: this node has no connection with that id"};
    call_fail(a, call, error == ERR_NOT_FOUND ? missing : rpc_error_of(error));
}

static void survey_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct survey survey = {0};
    enum err error = a->surveys == SURVEYS_MAX ? ERR_OVERLOAD : rpc_survey_decode(call->method->kind, message, &survey);
    if (error != OK) {
        fail(a, call, error);
        return;
    }
    struct client_survey *m = MSG_NEW(struct client_survey, CLIENT_SURVEY, release);
    m->survey = mem_dup(&survey, sizeof(survey));
    m->number = call_stream_number(a, call);
    m->reply_to = a->actor;
    a->surveys++;
    if (survey.method == METHOD_GET_EVENTS) {
        m->base.kind = LOGGER_SURVEY;
        ACTOR_SEND(a->links->logger, m);
    } else {
        m->actors_left = survey.method == METHOD_GET_HISTORY ? 1 : a->links->checking_count;
        pass_on(a, m);
    }
}

const struct call_ops client_survey_ops = {.message = survey_message};

static void add_client(const struct client_actor *a, const struct client_connection *c, struct survey *s)
{
    static const char *const protocols[] = {
        [PROTOCOL_UNKNOWN] = "", [PROTOCOL_HTTP2] = "HTTP/2", [PROTOCOL_HTTP1] = "HTTP/1"};
    ARRAY_RESERVE(s->clients, s->client_capacity, s->client_count + 1);
    struct surveyed_client *out = &s->clients[s->client_count++];
    *out = (struct surveyed_client){
        .id = c->id,
        .age_us = a->now_us - c->opened_us,
        .idle_us = a->now_us - c->heard_us,
        .calls = c->calls,
        .open_calls = c->open_calls,
        .watchers = c->watchers,
        .bytes_in = c->received_bytes,
        .bytes_out = c->sent_bytes,
        .unsent_bytes = c->out.size + (c->http2 != NULL ? http2_queued_bytes(c->http2) : 0),
        .tls = c->tls != NULL,
        .user = bytes_copy(view_of_text(c->party->list == LOAD_USERS ? c->party->name : "")),
    };
    text_copy(out->address, sizeof(out->address), c->remote);
    text_copy(out->protocol, sizeof(out->protocol), protocols[c->protocol]);
}

static void add_own_part(struct client_actor *a, struct survey *s)
{
    if (s->method == METHOD_GET_LOAD) {
        tally_report(&a->shared.parties, a->now_us, s);
        return;
    }
    if (s->method == METHOD_GET_HISTORY) {
        s->history = mem_alloc(sizeof(*s->history));
        recorder_report(a, s->seconds, s->history);
        return;
    }
    for (struct client_connection *c = LIST_FIRST(&a->shared.all); c != NULL; c = LIST_NEXT(c, link)) {
        if (s->method == METHOD_GET_CLIENTS) {
            add_client(a, c, s);
        } else if (c->id == s->close_id) {
            log_event(LOG_NOTICE, "client closed by an operator", "remote=%s", c->remote);
            connection_close(c);
            s->close_id = 0;
            return;
        }
    }
}

void calls_take_survey(struct client_actor *a, struct client_survey *m)
{
    if (m->actors_left > 0) {
        add_own_part(a, m->survey);
        m->actors_left--;
        pass_on(a, m);
        return;
    }
    a->surveys--;
    struct client_call *call = call_of_stream_number(a, m->number);
    if (call != NULL && m->survey->close_id != 0) {
        fail(a, call, ERR_NOT_FOUND);
    } else if (call != NULL) {
        struct response_header header = call_header(a, 0);
        size_t size = 0;
        uint8_t *message = rpc_survey_encode(&header, m->survey, a->wall_offset_us, &size);
        call_answer_encoded(a, call, &message, size);
    }
    MSG_FREE(m);
}
