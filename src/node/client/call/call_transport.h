/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call_transport.h: how the answer to a call reaches its client. A method's ops (client_kv.c, client_watch.c, ...) deal
 * with protobuf messages and know nothing of frames. A transport knows frames and nothing of methods. The call_*
 * functions of this folder connect the two; only they call a transport.
 *
 * There are transports for gRPC (client_grpc.c), for each kind of plain HTTP (http/), and for internal calls, which
 * have no client (call_life.c).
 *
 * Invariants, kept by call_answer.c
 *  1. `begin` comes at most once, before the first reserve, commit or finish. `fail` may come with or without it.
 *  2. `reserve` and `commit` alternate.
 *  3. After finish or fail there are no further calls of the transport for this call, except release.
 */
#ifndef HOLDFAST_CALL_TRANSPORT_H
#define HOLDFAST_CALL_TRANSPORT_H

#include "call_ops.h"

#define CALL_MESSAGE_US UINT64_C(30000000) /* time for a message to a long-lived call to arrive completely */

struct call_transport {
    /* Start the answer: send its header even if no message follows soon. */
    void (*begin)(struct client_actor *a, struct client_call *call);
    /* Memory for one protobuf message of `size` bytes; never NULL, owned by the transport. */
    uint8_t *(*reserve)(struct client_actor *a, struct client_call *call, size_t size);
    /* Send the message that was written into it. */
    void (*commit)(struct client_actor *a, struct client_call *call);
    /* Instead of `begin`: the answer is one message of `size` bytes, and each reserve and commit until finish sends a
     * piece of it. NULL: the transport's calls have no protobuf messages. */
    void (*begin_message)(struct client_actor *a, struct client_call *call, uint64_t size);
    /* Is there memory for the complete answer? False: call_finish fails the call instead. NULL: always true. */
    bool (*ready)(struct client_actor *a, struct client_call *call);
    /* Complete the answer. May free the call. */
    void (*finish)(struct client_actor *a, struct client_call *call);
    /* Answer with an error, perhaps after messages. May free the call. */
    void (*fail)(struct client_actor *a, struct client_call *call, struct rpc_error error);
    /* Call call_drained(a, call) once when at most `mark` bytes are queued: at the earliest in the next flush, never
     * from inside this function. */
    void (*want_drained)(struct client_actor *a, struct client_call *call, uint64_t mark);
    /* call->paused has ended: let the client send again. NULL: only credits limit the messages that wait. */
    void (*resume)(struct client_call *call);
    /* For call_keep_alive: send something that the client ignores. Must not end the call. */
    void (*keepalive)(struct client_call *call);
    /* The call is about to be freed: free call->carrier. NULL: there is none. */
    void (*release)(struct client_call *call);
    /* The client ends the call at its deadline by itself. */
    bool client_keeps_deadline;
};

#define CALL_KEEPALIVE_US UINT64_C(15000000)

/* Call transport->keepalive every CALL_KEEPALIVE_US from now until the call ends, unless output is still queued. Then
 * proxies keep a quiet stream open, and a dead connection is noticed. Calling this again restarts the interval. */
void call_keep_alive(struct client_actor *a, struct client_call *call);

/* ---- what a transport calls ------------------------------------------------------------------ */

struct call_request {
    const struct call_transport *transport;
    const struct call_ops *ops;
    const struct method *method; /* NULL: not an RPC */
    uint64_t timeout_us;         /* the client's own timeout; UINT64_MAX: none */
    bool has_leader, background;
    uint64_t max_staleness_us;        /* for its reads; 0: they are linearizable */
    const struct http_fields *fields; /* with its credentials; may be NULL */
    size_t header_bytes;              /* of the fields, if they are kept for this call */
    const char *http_method;          /* if it is no RPC */
    const struct method *counted_as;  /* if it is no RPC: its equivalent in the metrics; NULL: it has none */
};

/*
 * Admit a request. NULL: it is refused, *error says why, and nothing was sent. Reasons are that the node stops, that
 * it has long known no leader but the client requires one, or that there are no credits. On success the transport sets
 * its own fields of the call.
 */
struct client_call *call_admit(struct client_actor *a, struct client_connection *c, const struct call_request *request,
                               struct rpc_error *error);
/* Count a request that was rejected with this gRPC status before it became a call. */
void call_count_rejected(struct client_actor *a, const struct method *method, uint8_t code);
/* Pass a protobuf message to the ops; borrowed. Not allowed after the call has ended. */
void call_dispatch(struct client_actor *a, struct client_call *call, struct view message);
/* Start or end the deadline for the rest of a message. partial: a part of the message has arrived. Only for long-lived
 * calls. */
void call_partial(struct client_actor *a, struct client_call *call, bool partial);
/* The client sends no more. */
void call_half_close(struct client_actor *a, struct client_call *call);
/* The output has drained to the mark of `want_drained`. */
void call_drained(struct client_actor *a, struct client_call *call);
/* Free the call: its client is gone, or its answer has been sent. */
void call_close(struct client_actor *a, struct client_call *call);
/* End the call. The transport sends the answer itself, so transport->finish is not called. */
void call_end(struct client_actor *a, struct client_call *call);
/* As call_end, if that answer is an error. transport->fail is not called. */
void call_end_failed(struct client_actor *a, struct client_call *call, struct rpc_error error);

#endif
