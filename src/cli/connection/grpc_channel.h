/* SPDX-License-Identifier: Apache-2.0 */
/*
 * grpc_channel.h: a gRPC client over one HTTP/2 connection (nghttp2), with many calls at the
 * same time: unary calls, and streams in either or both directions. Single-threaded: the owner polls the
 * descriptor, calls grpc_channel_work when it is ready and grpc_channel_tick when time has passed.
 *
 * Its credentials say whether the connection uses TLS. If they have a user, calls wait until the channel has logged in.
 *
 * Only grpc_channel_open and grpc_channel_wait block. The descriptor changes while the channel connects.
 *
 * Invariants
 *  1. `done` is called exactly once per call that was not cancelled: with the server's status, or with
 *     `transport` set when the connection broke first. In the second case the outcome of a write is unknown,
 *     unless `refused` says that the server never accepted the call.
 *  2. The channel repeats a call only if the server has refused its token before any answer. Everything else is
 *     the owner's decision. A stream whose token is refused later ends as UNAVAILABLE, so that its owner opens it
 *     again.
 *  3. Callbacks run from grpc_channel_work, grpc_channel_wait, grpc_channel_tick and grpc_channel_close only.
 *     They may begin, feed and cancel calls, but not close the channel.
 *  4. After grpc_call_cancel no callback of that call runs.
 *  5. A stream's messages are bounded by CHANNEL_MESSAGE_MAX; a larger one ends the call.
 */
#ifndef HOLDFAST_GRPC_CHANNEL_H
#define HOLDFAST_GRPC_CHANNEL_H

#include "base.h"
#include "api/method.h"

#include <poll.h>
#include <protobuf-c/protobuf-c.h>

#define GRPC_ANSWER_TEXT_MAX 255

struct grpc_answer {
    bool transport; /* no status arrived: the connection broke or was never made */
    bool refused;   /* with `transport`: the server has certainly not executed the call */
    int status;     /* grpc-status, 0 = OK */
    char message[GRPC_ANSWER_TEXT_MAX + 1];
    struct view body; /* a unary call's response; valid while `done` runs */
};

typedef void grpc_done_fn(void *context, const struct grpc_answer *answer);
typedef void grpc_message_fn(void *context, struct view message);

struct credentials;
struct grpc_channel;
struct grpc_call;

/*
 * Start to connect to "host:port". Calls may be started at once.
 *
 * credentials borrowed until the channel is closed
 * timeout_ms  for each address of the host, and for the answer to a ping
 * out         always set, and the caller closes it. After an error, grpc_channel_problem gives the reason
 *
 * ERR_CLOSED.
 */
MUST_USE enum err grpc_channel_start(const char *address, struct credentials *credentials, uint32_t timeout_ms,
                                     struct grpc_channel **out);
/* As grpc_channel_start, and wait until the channel is connected. */
MUST_USE enum err grpc_channel_open(const char *address, struct credentials *credentials, uint32_t timeout_ms,
                                    struct grpc_channel **out);
/* End all calls with `transport` and free the channel. NULL is allowed. */
void grpc_channel_close(struct grpc_channel **channel);

/* Begin a unary call. request: copied; NULL for an empty one. */
void grpc_channel_call(struct grpc_channel *channel, enum method_kind method, const ProtobufCMessage *request,
                       grpc_done_fn *done, void *context);

struct grpc_stream_settings {
    enum method_kind method;
    uint32_t max_staleness_ms;       /* metadata `max-staleness-ms`: how old the answer may be; 0: none */
    bool has_leader;                 /* metadata `hasleader: true`: refuse without a leader */
    bool background;                 /* metadata `background-read: true`: give way to other calls */
    const ProtobufCMessage *request; /* the first message, copied; may be NULL */
    struct view packed;              /* sent if `request` is NULL and the method takes only one message; copied */
    grpc_message_fn *message;        /* called for each message; NULL: `done` gets the answer */
    grpc_done_fn *done;
    void *context;
};
/* Begin a call of any kind. It is valid until `done` or grpc_call_cancel. */
struct grpc_call *grpc_channel_stream(struct grpc_channel *channel, const struct grpc_stream_settings *settings);
/* Send one more message. Only for methods whose client streams. */
void grpc_call_send(struct grpc_call *call, const ProtobufCMessage *request);
/* Reset the stream and set *call to NULL. *call may be NULL. */
void grpc_call_cancel(struct grpc_call **call);

int grpc_channel_fd(const struct grpc_channel *channel);
short grpc_channel_events(const struct grpc_channel *channel); /* what to poll for */
/* Both of them. channel may be NULL: then poll ignores the result. */
struct pollfd grpc_channel_to_poll(const struct grpc_channel *channel);
bool grpc_channel_is_connected(const struct grpc_channel *channel);
/* Whether the node has said that other nodes serve better (GRPC_SETTING_SENDS_AWAY). It still takes calls. */
bool grpc_channel_is_sent_away(const struct grpc_channel *channel);
/* Milliseconds of CLOCK_MONOTONIC, the clock of all now_ms here. */
uint64_t grpc_channel_clock_ms(void);
/* The timeout for poll that ends at due_ms. UINT64_MAX gives -1. */
int grpc_channel_poll_ms(uint64_t due_ms, uint64_t now_ms);
/* Connect, read and write as far as possible without waiting. ERR_CLOSED: all calls have ended with `transport`. */
MUST_USE enum err grpc_channel_work(struct grpc_channel *channel);
/* Wait until the connection is ready or until due_ms, then do grpc_channel_work. */
MUST_USE enum err grpc_channel_wait(struct grpc_channel *channel, uint64_t due_ms);
/*
 * Check time limits: give up an address that does not answer, ping a server that is silent during calls, and close the
 * connection if it does not answer the ping. *due_ms: the latest time for the next call (UINT64_MAX: none).
 * ERR_CLOSED as above.
 */
MUST_USE enum err grpc_channel_tick(struct grpc_channel *channel, uint64_t now_ms, uint64_t *due_ms);
/* Why the channel closed: a sentence with the address, valid as long as the channel. */
const char *grpc_channel_problem(const struct grpc_channel *channel);
size_t grpc_channel_calls(const struct grpc_channel *channel); /* the number of open calls */

#endif
