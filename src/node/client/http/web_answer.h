/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_answer.h: requests of plain HTTP and their answers, over HTTP/1.1 or HTTP/2 alike. Code that handles a request
 * does not need to know which of them its client uses.
 *
 * A handler answers at once (web_answer_request), or admits the request as a call (web_admit) whose steps take time and
 * answers that: in one piece (web_answer_call) or in several (web_begin, web_write, web_finish).
 *
 * Invariants
 *  1. On HTTP/1.1, connection->web_call is the call of the current request, from its admission until its answer is
 *     complete. On HTTP/2 the owner of the stream is the call.
 *  2. call->carrier of such a call begins with struct web_carrier. The transport's `release` frees it.
 */
#ifndef HOLDFAST_WEB_ANSWER_H
#define HOLDFAST_WEB_ANSWER_H

#include "node/client/call/call_transport.h"

#include "api/web/web.h"
#include "api/web/web_target.h"

#include <string.h>

/* Everything in it is borrowed for the call of the handler. */
struct web_request {
    struct client_connection *connection;
    struct http2_stream *stream; /* NULL: HTTP/1.1 */
    const char *method;
    struct web_target target;
    const struct http_fields *fields; /* may be NULL */
    struct view content_type;
    uint64_t body_size; /* HTTP1_LENGTH_UNKNOWN: unknown */
    bool is_http_1_0;
};

/* First member of every carrier. */
struct web_carrier {
    uint64_t http2_body_bytes; /* received so far */
    /* A piece of the request's body, and its end. Neither is called after the call was answered. NULL: the body is
     * ignored. */
    void (*data)(struct client_actor *a, struct client_call *call, struct view piece);
    void (*ended)(struct client_actor *a, struct client_call *call);
};

static inline bool web_method_is(const struct web_request *request, const char *method)
{
    return strcmp(request->method, method) == 0;
}

/* The field Host or :authority of the current request. s: NULL on HTTP/1.1. */
struct view web_host_of(const struct client_connection *c, const struct http2_stream *s);
/* Does the current request, which has this Origin, come from the web console of this cluster? */
bool web_is_from_console(const struct client_connection *c, const struct http2_stream *s, struct view origin);
/* Might a browser have sent these fields? No web page can make this false. */
bool web_is_from_browser(const struct http_fields *fields);
/* Does the request seem to come through a reverse proxy? Any client can claim that, so it must not grant access. */
bool web_is_proxied(const struct web_request *request);

/* Answer a request that has no call. */
void web_answer_request(const struct web_request *request, const struct web_answer *answer);

/*
 * Admit a request as a call. On success the call owns `carrier` and passes the request's body to it. NULL: refused,
 * *error says why, nothing was sent, and the caller keeps `carrier`.
 */
struct client_call *web_admit(struct client_actor *a, const struct web_request *request,
                              const struct call_request *what, struct web_carrier *carrier, struct rpc_error *error);

/* Send the whole answer of a call that was ended: inside the transport's finish or fail, or after call_end. May free
 * the call. */
void web_answer_call(struct client_actor *a, struct client_call *call, const struct web_answer *answer);
/* As web_answer_call, for an answer that is sent in pieces. web_finish may free the call. */
void web_begin(struct client_call *call, const struct web_answer *answer);
void web_write(struct client_call *call, struct view piece);
void web_finish(struct client_actor *a, struct client_call *call);

/* Break off an answer in pieces, so that the client can tell that it is incomplete. May free the call. */
void web_break(struct client_actor *a, struct client_call *call);

/* `want_drained` of every transport that uses these functions. */
void web_want_drained(struct client_actor *a, struct client_call *call, uint64_t mark);

#endif
