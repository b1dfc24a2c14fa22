/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call_transport.h: how the answer to a call reaches its client. A method's ops (client_kv.c, client_watch.c, ...) deal
 * with protobuf messages and know nothing of frames. A transport knows frames and nothing of methods. The call_*
 * functions of client_calls.c connect the two; only they call a transport.
 *
 * There are transports for gRPC (client_grpc.c), for each kind of plain HTTP (http/), and for internal calls, which
 * have no client (client_calls.c).
 *
 * Invariants, kept by client_calls.c
 *  1. `begin` comes at most once, before the first reserve, commit or finish. `fail` may come with or without it.
 *  2. `reserve` and `commit` alternate.
 *  3. After finish or fail there are no further calls of the transport for this call, except release.
 */
#ifndef HOLDFAST_CALL_TRANSPORT_H
#define HOLDFAST_CALL_TRANSPORT_H

#include "base.h"

#include "api/rpc/rpc_error.h"

struct client_actor;
struct client_call;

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
    /* Is there memory for the complete answer? False: client_calls.c fails the call instead. NULL: always true. */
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
    /* The call is about to be freed: free call->carrier. NULL: there is none. */
    void (*release)(struct client_call *call);
    /* The client ends the call at its deadline by itself. */
    bool client_keeps_deadline;
};

#endif
