/* SPDX-License-Identifier: Apache-2.0 */
/*
 * grpc_channel.c: see grpc_channel.h. One nghttp2 client session; each stream is a `struct grpc_call`.
 *
 * The channel sends no call before the server's SETTINGS frame arrives. So a server that closes earlier or stays silent
 * (a load balancer without a server, a process that hangs) has certainly not executed any call.
 */
#include "grpc_channel.h"

#include "cli/output/escape.h"

#include "config.h"
#include "credentials.h"
#include "lookup.h"
#include "net/grpc.h"
#include "net/socket.h"
#include "net/tls.h"
#include "text.h"

#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

#define CHANNEL_WINDOW_BYTES (16 * 1024 * 1024)
#define CHANNEL_READ_BYTES   (64 * 1024)
#define CHANNEL_MESSAGE_MAX  (INT32_MAX)
/* Servers such as etcd close connections that send pings more often than every 5 s. */
#define CHANNEL_PING_IDLE_MS 6000
#define CALL_LOGINS_MAX      3 /* how often one call is repeated with a new token */

struct grpc_call {
    struct grpc_channel *channel;
    TAILQ_ENTRY(grpc_call) link;
    /* <= 0: not submitted; unless it waits for a token, the next work or close ends the call */
    int32_t stream_id;
    grpc_message_fn *message; /* NULL: unary */
    grpc_done_fn *done;       /* NULL: cancelled */
    void *context;
    const struct method *method;
    bool has_leader, background;
    uint32_t max_staleness_ms;
    bool waits_for_token; /* it is submitted after the log-in */
    bool repeatable;      /* there is a user, and no answer has come: `request` keeps what was sent */
    bool skipped_login;   /* it was sent without a token, although there is a user */
    unsigned logins;
    struct buffer request;
    size_t request_sent;
    bool request_ended;
    struct grpc_reader reader;
    struct buffer body; /* a unary call's response */
    bool refused;
    int status; /* -1: none yet */
    char text[GRPC_ANSWER_TEXT_MAX + 1];
};

enum channel_state {
    CHANNEL_LOOKING_UP, /* the addresses of the host are not known yet */
    CHANNEL_CONNECTING,
    CHANNEL_GREETING, /* connected; the server's SETTINGS have not arrived */
    CHANNEL_READY,
    CHANNEL_BROKEN,
};

struct grpc_channel {
    int fd;
    struct credentials *credentials;
    struct tls *tls; /* NULL: plain text */
    enum channel_state state;
    bool logs_in;         /* a log-in is under way */
    const char *mismatch; /* the server's first bytes show that it expects something else; NULL: they do not */
    bool in_work;
    bool sent_away;
    uint32_t timeout_ms;
    char address[MEMBER_ADDRESS_MAX + 1];
    char problem[MEMBER_ADDRESS_MAX + TLS_REASON_MAX + 128];
    struct lookup lookup;
    size_t next_address;     /* in the result of the look-up */
    uint64_t connect_end_ms; /* deadline of the present address; 0: not set yet */
    nghttp2_session *session;
    size_t calls;
    TAILQ_HEAD(grpc_calls, grpc_call) all; /* the newest first */
    struct buffer greeting;                /* the first bytes sent on each connection */
    struct buffer out;
    bool heard; /* bytes have arrived since the last tick */
    uint64_t quiet_since_ms, ping_sent_ms;
};

static void submit(struct grpc_call *call);

/* ---- nghttp2 callbacks ----------------------------------------------------------------------------- */

static ssize_t read_request(nghttp2_session *session, int32_t stream_id, uint8_t *out, size_t size, uint32_t *flags,
                            nghttp2_data_source *source, void *user_data)
{
    UNUSED(session);
    UNUSED(stream_id);
    UNUSED(user_data);
    struct grpc_call *call = source->ptr;
    size_t left = call->request.size - call->request_sent;
    size_t count = MIN(left, size);
    if (count == 0 && call->method->client_streams) {
        return NGHTTP2_ERR_DEFERRED;
    }
    if (count > 0) {
        memcpy(out, call->request.data + call->request_sent, count);
    }
    call->request_sent += count;
    if (call->request_sent == call->request.size) {
        if (!call->repeatable) {
            call->request.size = 0;
            call->request_sent = 0;
        }
        if (!call->method->client_streams) {
            call->request_ended = true;
            *flags |= NGHTTP2_DATA_FLAG_EOF;
        }
    }
    return (ssize_t)count;
}

/*
 * Decodes a percent-encoded status message; invalid escapes stay unchanged. The result is escaped for printing, because
 * it may quote a key or a name.
 */
static void decode_text(struct view in, char out[GRPC_ANSWER_TEXT_MAX + 1])
{
    size_t used = 0;
    for (size_t i = 0; i < in.size && used < GRPC_ANSWER_TEXT_MAX; i++) {
        uint8_t byte = in.data[i];
        if (byte == '%' && i + 2 < in.size && text_hex_digit(in.data[i + 1]) >= 0 &&
            text_hex_digit(in.data[i + 2]) >= 0) {
            byte = (uint8_t)(text_hex_digit(in.data[i + 1]) * 16 + text_hex_digit(in.data[i + 2]));
            i += 2;
        }
        out[used++] = (char)(byte == 0 ? '?' : byte);
    }
    out[used] = '\0';
    (void)snprintf(out, GRPC_ANSWER_TEXT_MAX + 1, "%.*s", GRPC_ANSWER_TEXT_MAX, escape_line(out).text);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_size,
                     const uint8_t *value, size_t value_size, uint8_t flags, void *user_data)
{
    UNUSED(flags);
    UNUSED(user_data);
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call == NULL) {
        return 0;
    }
    char text[16] = "";
    if (view_equal(view_of(name, name_size), view_of_text("grpc-status"))) {
        memcpy(text, value, value_size < sizeof(text) ? value_size : sizeof(text) - 1);
        call->status = (int)strtol(text, NULL, 10);
    } else if (view_equal(view_of(name, name_size), view_of_text("grpc-message"))) {
        decode_text(view_of(value, value_size), call->text);
    } else if (view_equal(view_of(name, name_size), view_of_text(":status")) &&
               !view_equal(view_of(value, value_size), view_of_text("200"))) {
        call->status = GRPC_UNAVAILABLE;
        (void)snprintf(call->text, sizeof(call->text), "not a gRPC server (HTTP status %.*s)", (int)value_size,
                       (const char *)value);
    }
    return 0;
}

/* End the call with a status that this client chooses, and reset its stream. */
static void give_up(struct grpc_call *call, int status, const char *text)
{
    call->status = status;
    (void)snprintf(call->text, sizeof(call->text), "%s", text);
    (void)nghttp2_submit_rst_stream(call->channel->session, NGHTTP2_FLAG_NONE, call->stream_id, NGHTTP2_CANCEL);
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data, size_t size,
                   void *user_data)
{
    UNUSED(flags);
    UNUSED(user_data);
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    struct view in = view_of(data, size);
    /* A callback may cancel its call. The call stays in memory until its stream is closed. */
    while (call != NULL && call->done != NULL) {
        struct view message;
        switch (grpc_reader_next(&call->reader, &in, &message)) {
        case GRPC_READ_MORE:
            return 0;
        case GRPC_READ_SIZE:
            if (call->reader.size > CHANNEL_MESSAGE_MAX) {
                give_up(call, GRPC_RESOURCE_EXHAUSTED, "the answer is too large for this client");
                return 0;
            }
            grpc_reader_admit(&call->reader);
            break;
        case GRPC_READ_MESSAGE:
            call->repeatable = false;
            if (call->message != NULL) {
                call->message(call->context, message);
            } else {
                call->body.size = 0;
                buffer_append(&call->body, message.data, message.size);
            }
            break;
        case GRPC_READ_COMPRESSED:
        case GRPC_READ_FORMAT:
            give_up(call, GRPC_INTERNAL, "the answer is framed in a way this client does not know");
            return 0;
        }
    }
    return 0;
}

static void end_call(struct grpc_channel *channel, struct grpc_call *call)
{
    if (call->stream_id > 0) {
        (void)nghttp2_session_set_stream_user_data(channel->session, call->stream_id, NULL);
    }
    channel->calls--;
    TAILQ_REMOVE(&channel->all, call, link);
    if (call->done != NULL) {
        struct grpc_answer answer = {.transport = call->status < 0,
                                     .refused = call->status < 0 && call->refused,
                                     .status = call->status,
                                     .body = view_of(call->body.data, call->body.size)};
        memcpy(answer.message, call->text, sizeof(answer.message));
        call->done(call->context, &answer);
    }
    buffer_free(&call->request);
    buffer_free(&call->body);
    grpc_reader_free(&call->reader);
    mem_free(call);
}

/* True: the server has refused the call's token, and the call is sent again with a new one. */
static bool repeat_with_new_token(struct grpc_call *call)
{
    /* Without a token, the server has taken the name in the certificate for the user. */
    bool lacked_token = call->skipped_login && call->status == GRPC_PERMISSION_DENIED;
    if (call->done == NULL || call->status <= GRPC_OK || call->logins == CALL_LOGINS_MAX ||
        !(lacked_token || credentials_expire(call->channel->credentials, call->text))) {
        return false;
    }
    if (!call->repeatable) {
        call->status = GRPC_UNAVAILABLE;
        return false;
    }
    call->logins++;
    call->stream_id = 0;
    call->request_sent = 0;
    call->request_ended = false;
    call->status = -1;
    call->text[0] = '\0';
    submit(call);
    return true;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error_code, void *user_data)
{
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call != NULL && !repeat_with_new_token(call)) {
        call->refused = error_code == NGHTTP2_REFUSED_STREAM;
        end_call(user_data, call);
    }
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct grpc_channel *channel = user_data;
    if (frame->hd.type == NGHTTP2_SETTINGS && channel->state == CHANNEL_GREETING) {
        channel->state = CHANNEL_READY;
    }
    for (size_t i = 0; frame->hd.type == NGHTTP2_SETTINGS && i < frame->settings.niv; i++) {
        if (frame->settings.iv[i].settings_id == GRPC_SETTING_SENDS_AWAY) {
            channel->sent_away = frame->settings.iv[i].value != 0;
        }
    }
    if ((frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) ||
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) {
        return 0;
    }
    const struct grpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call != NULL && !call->request_ended) {
        /* The server has ended the call but the stream is still open for requests. Only a reset closes it. */
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
}

/* nghttp2 could not send the request, for example after a GOAWAY, so the stream was never opened. */
static int on_frame_not_sent(nghttp2_session *session, const nghttp2_frame *frame, int code, void *user_data)
{
    UNUSED(session);
    UNUSED(code);
    struct grpc_channel *channel = user_data;
    if (frame->hd.type == NGHTTP2_HEADERS) {
        struct grpc_call *call = NULL;
        TAILQ_FOREACH (call, &channel->all, link) {
            if (call->stream_id == frame->hd.stream_id) {
                call->refused = true;
                end_call(channel, call);
                break;
            }
        }
    }
    return 0;
}

/* The connection is lost: end all calls. `why` becomes the reason, unless one has been recorded. */
static enum err break_off(struct grpc_channel *channel, const char *why)
{
    if (channel->problem[0] == '\0') {
        (void)snprintf(channel->problem, sizeof(channel->problem), "%s: %s", channel->address, why);
    }
    bool nothing_sent = channel->state != CHANNEL_READY && channel->state != CHANNEL_BROKEN;
    channel->state = CHANNEL_BROKEN;
    for (struct grpc_call *call; (call = TAILQ_FIRST(&channel->all)) != NULL;) {
        call->refused = call->refused || nothing_sent || call->waits_for_token;
        end_call(channel, call);
    }
    return ERR_CLOSED;
}

/* ---- connect --------------------------------------------------------------------------------------- */

/* Connect to the next address. ERR_CLOSED if there is none. why: the reason why the last one failed. */
static enum err connect_next(struct grpc_channel *channel, const char *why)
{
    channel->state = CHANNEL_CONNECTING;
    channel->out.size = 0;
    tls_free(&channel->tls);
    if (channel->fd >= 0) {
        (void)close(channel->fd);
        channel->fd = -1;
    }
    const struct lookup_result *found = &channel->lookup.result;
    while (channel->next_address < found->count) {
        if (socket_connect_start(&found->addresses[channel->next_address++], &channel->fd) == OK) {
            channel->connect_end_ms = 0;
            return OK;
        }
        why = strerror(errno);
    }
    return break_off(channel, why);
}

/* Begin to connect if the look-up has ended. */
static enum err lookup_work(struct grpc_channel *channel)
{
    if (channel->state != CHANNEL_LOOKING_UP || !lookup_has_ended(&channel->lookup)) {
        return OK;
    }
    return connect_next(channel, channel->lookup.result.problem);
}

/* The address as host:port. The server at a Unix socket is on this machine. */
static const char *authority_of(const struct grpc_channel *channel)
{
    return address_socket_path(channel->address) != NULL ? "localhost:2379" : channel->address;
}

static void start_tls(struct grpc_channel *channel)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    credentials_refresh(channel->credentials);
    const struct tls_context *context = credentials_tls(channel->credentials, channel->address);
    if (context != NULL) {
        enum err error = address_split(authority_of(channel), host, sizeof(host), &port);
        ASSERT(error == OK); /* it has been resolved */
        const char *name = credentials_server_name(channel->credentials);
        channel->tls = tls_connect(context, name != NULL ? name : host);
    }
}

static enum err connect_work(struct grpc_channel *channel)
{
    while (channel->state == CHANNEL_CONNECTING) {
        int error_number = 0;
        switch (socket_connect_finish(channel->fd, &error_number)) {
        case SOCKET_CONNECTING:
            return OK;
        case SOCKET_CONNECTED:
            socket_tune_client(channel->fd);
            start_tls(channel);
            channel->state = CHANNEL_GREETING;
            buffer_append(&channel->out, channel->greeting.data, channel->greeting.size);
            break;
        case SOCKET_REFUSED:
            if (connect_next(channel, strerror(error_number)) != OK) {
                return ERR_CLOSED;
            }
            break;
        }
    }
    return OK;
}

/* Move nghttp2's output to `out`, up to a limit. ERR_PROTOCOL. */
static enum err take_output(struct grpc_channel *channel, struct buffer *out)
{
    while (out->size < CHANNEL_READ_BYTES) {
        const uint8_t *data = NULL;
        ssize_t size = nghttp2_session_mem_send(channel->session, &data);
        if (size < 0) {
            return ERR_PROTOCOL;
        }
        if (size == 0) {
            break;
        }
        buffer_append(out, data, (size_t)size);
    }
    return OK;
}

static void start_session(struct grpc_channel *channel)
{
    nghttp2_session_callbacks *callbacks = NULL;
    if (nghttp2_session_callbacks_new(&callbacks) != 0) {
        assert_failed("ASSERT", "nghttp2 has memory", __FILE__, __LINE__);
    }
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, on_frame_not_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    int made = nghttp2_session_client_new(&channel->session, callbacks, channel);
    nghttp2_session_callbacks_del(callbacks);
    ASSERT(made == 0);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, CHANNEL_WINDOW_BYTES},
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {GRPC_SETTING_SENDS_AWAY, 0},
    };
    int submitted = nghttp2_submit_settings(channel->session, NGHTTP2_FLAG_NONE, settings, ARRAY_COUNT(settings));
    ASSERT(submitted == 0);
    int widened = nghttp2_session_set_local_window_size(channel->session, NGHTTP2_FLAG_NONE, 0, CHANNEL_WINDOW_BYTES);
    ASSERT(widened == 0);
    enum err greeted = take_output(channel, &channel->greeting);
    ASSERT(greeted == OK);
}

static struct grpc_channel *create(const char *address, struct credentials *credentials, uint32_t timeout_ms)
{
    ASSERT(credentials != NULL);
    struct grpc_channel *channel = mem_zalloc(sizeof(*channel));
    channel->state = CHANNEL_LOOKING_UP;
    TAILQ_INIT(&channel->all);
    channel->fd = -1;
    channel->credentials = credentials;
    channel->timeout_ms = timeout_ms;
    (void)snprintf(channel->address, sizeof(channel->address), "%s", address);
    start_session(channel);
    return channel;
}

/* Begins to connect. look_up: lookup_start or lookup_blocking. */
static enum err dial(struct grpc_channel *channel, const char *address,
                     void (*look_up)(struct lookup *l, const char *host, uint16_t port))
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    const char *path = address_socket_path(address);
    if (path != NULL) {
        channel->state = CHANNEL_CONNECTING;
        return socket_connect_path(path, &channel->fd) == OK ? OK : break_off(channel, strerror(errno));
    }
    if (address_split(address, host, sizeof(host), &port) != OK) {
        (void)snprintf(channel->problem, sizeof(channel->problem), "\"%s\" is not host:port", address);
        return break_off(channel, "");
    }
    look_up(&channel->lookup, host, port);
    return lookup_work(channel);
}

enum err grpc_channel_start(const char *address, struct credentials *credentials, uint32_t timeout_ms,
                            struct grpc_channel **out)
{
    *out = create(address, credentials, timeout_ms);
    return dial(*out, address, lookup_start);
}

uint64_t grpc_channel_clock_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

int grpc_channel_poll_ms(uint64_t due_ms, uint64_t now_ms)
{
    if (due_ms == UINT64_MAX) {
        return -1;
    }
    return due_ms > now_ms ? (int)MIN(due_ms - now_ms, (uint64_t)INT32_MAX) : 0;
}

enum err grpc_channel_wait(struct grpc_channel *channel, uint64_t due_ms)
{
    struct pollfd ready = grpc_channel_to_poll(channel);
    (void)poll(&ready, 1, grpc_channel_poll_ms(due_ms, grpc_channel_clock_ms()));
    return grpc_channel_work(channel);
}

enum err grpc_channel_open(const char *address, struct credentials *credentials, uint32_t timeout_ms,
                           struct grpc_channel **out)
{
    *out = create(address, credentials, timeout_ms);
    enum err error = dial(*out, address, lookup_blocking);
    while (error == OK && !grpc_channel_is_connected(*out)) {
        uint64_t due_ms = UINT64_MAX;
        error = grpc_channel_tick(*out, grpc_channel_clock_ms(), &due_ms);
        if (error == OK) {
            error = grpc_channel_wait(*out, due_ms);
        }
    }
    return error;
}

void grpc_channel_close(struct grpc_channel **pointer)
{
    struct grpc_channel *channel = *pointer;
    if (channel == NULL) {
        return;
    }
    ASSERT(!channel->in_work);
    *pointer = NULL;
    enum err ended = break_off(channel, "closed");
    UNUSED(ended);
    nghttp2_session_del(channel->session);
    buffer_free(&channel->out);
    buffer_free(&channel->greeting);
    tls_free(&channel->tls);
    if (channel->fd >= 0) {
        (void)close(channel->fd);
    }
    lookup_cancel(&channel->lookup);
    mem_free(channel);
}

/* ---- calls ----------------------------------------------------------------------------------------- */

static nghttp2_nv header(const char *name, const char *value)
{
    union {
        const char *borrowed;
        uint8_t *bytes; /* nghttp2 only reads it, but its type lacks const */
    } n = {.borrowed = name}, v = {.borrowed = value};
    return (nghttp2_nv){.name = n.bytes,
                        .value = v.bytes,
                        .namelen = strlen(name),
                        .valuelen = strlen(value),
                        .flags = NGHTTP2_NV_FLAG_NONE};
}

static void add_message(struct grpc_call *call, const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *prefix = buffer_extend(&call->request, GRPC_PREFIX_BYTES + size);
    grpc_prefix_write(prefix, size);
    (void)protobuf_c_message_pack(message, prefix + GRPC_PREFIX_BYTES);
}

static struct grpc_call *add_call(struct grpc_channel *channel, const struct grpc_stream_settings *settings)
{
    struct grpc_call *call = mem_zalloc(sizeof(*call));
    call->channel = channel;
    call->message = settings->message;
    call->done = settings->done;
    call->context = settings->context;
    call->method = method_of_kind(settings->method);
    call->has_leader = settings->has_leader;
    call->background = settings->background;
    call->max_staleness_ms = settings->max_staleness_ms;
    call->status = -1;
    if (settings->request != NULL) {
        ASSERT(settings->request->descriptor == call->method->request);
        add_message(call, settings->request);
    } else if (!call->method->client_streams) {
        grpc_prefix_write(buffer_extend(&call->request, GRPC_PREFIX_BYTES), settings->packed.size);
        buffer_append(&call->request, settings->packed.data, settings->packed.size);
    }
    channel->calls++;
    TAILQ_INSERT_HEAD(&channel->all, call, link);
    return call;
}

/* token: "" for none. */
static void open_stream(struct grpc_call *call, const char *token)
{
    struct grpc_channel *channel = call->channel;
    nghttp2_nv headers[] = {
        header(":method", "POST"),
        header(":scheme", credentials_tls(channel->credentials, channel->address) != NULL ? "https" : "http"),
        header(":path", call->method->path),
        header(":authority", authority_of(channel)),
        header("te", "trailers"),
        header("content-type", "application/grpc"),
        header("user-agent", "holdfastctl/" HOLDFAST_VERSION),
        header("", ""), /* the last two are optional */
        header("", ""),
    };
    char staleness[16];
    size_t header_count = ARRAY_COUNT(headers) - 2;
    if (call->has_leader) {
        headers[header_count++] = header("hasleader", "true");
    } else if (call->background) {
        headers[header_count++] = header("background-read", "true");
    } else if (call->max_staleness_ms > 0) {
        (void)snprintf(staleness, sizeof(staleness), "%" PRIu32, call->max_staleness_ms);
        headers[header_count++] = header("max-staleness-ms", staleness);
    }
    if (token[0] != '\0') {
        headers[header_count++] = header("token", token);
    }
    if (channel->state != CHANNEL_BROKEN) {
        nghttp2_data_provider body = {.source = {.ptr = call}, .read_callback = read_request};
        call->stream_id = nghttp2_submit_request(channel->session, NULL, headers, header_count, &body, call);
    }
}

/* Send the calls that have waited, oldest first. If the user is refused, end_unsubmitted ends them with that error. */
static void logged_in(void *context, const struct grpc_answer *answer)
{
    struct grpc_channel *channel = context;
    if (answer->transport || answer->status == GRPC_UNAVAILABLE || answer->status == GRPC_DEADLINE_EXCEEDED ||
        answer->status == GRPC_RESOURCE_EXHAUSTED) {
        if (channel->problem[0] == '\0') {
            (void)snprintf(channel->problem, sizeof(channel->problem), "%s: cannot log in now: %s", channel->address,
                           answer->transport ? "the call was reset" : answer->message);
        }
        return;
    }
    bool accepted = credentials_take_answer(channel->credentials, answer);
    struct grpc_call *call = NULL;
    channel->logs_in = false;
    TAILQ_FOREACH_REVERSE (call, &channel->all, grpc_calls, link) {
        if (call->waits_for_token && !accepted) {
            call->status = GRPC_UNAUTHENTICATED;
            (void)snprintf(call->text, sizeof(call->text), "%s",
                           answer->status != GRPC_OK ? answer->message : "the answer to the log-in cannot be read");
        } else if (call->waits_for_token && call->done != NULL) {
            open_stream(call, credentials_token(channel->credentials));
        }
        call->waits_for_token = false;
    }
}

/*
 * Whether the call is first tried without a log-in. A log-in may need a leader, and operators need these calls most
 * when there is none.
 */
static bool may_need_no_user(const struct grpc_call *call)
{
    return call->method->rule == RULE_STATUS || call->method->kind == METHOD_HEALTH_CHECK;
}

static void submit(struct grpc_call *call)
{
    struct grpc_channel *channel = call->channel;
    const char *token = credentials_token(channel->credentials);
    call->skipped_login = token == NULL && call->logins == 0 && may_need_no_user(call);
    if (call->skipped_login) {
        token = "";
    }
    if (token != NULL) {
        open_stream(call, token);
        return;
    }
    call->waits_for_token = true;
    if (!channel->logs_in) {
        struct buffer request = {0};
        credentials_request(channel->credentials, &request);
        const struct grpc_stream_settings settings = {.method = METHOD_AUTHENTICATE,
                                                      .packed = view_of(request.data, request.size),
                                                      .done = logged_in,
                                                      .context = channel};
        channel->logs_in = true;
        open_stream(add_call(channel, &settings), "");
        buffer_free(&request);
    }
}

struct grpc_call *grpc_channel_stream(struct grpc_channel *channel, const struct grpc_stream_settings *settings)
{
    ASSERT(settings->done != NULL);
    struct grpc_call *call = add_call(channel, settings);
    call->repeatable = credentials_have_user(channel->credentials);
    submit(call);
    return call;
}

void grpc_channel_call(struct grpc_channel *channel, enum method_kind method, const ProtobufCMessage *request,
                       grpc_done_fn *done, void *context)
{
    struct grpc_stream_settings settings = {.method = method, .request = request, .done = done, .context = context};
    (void)grpc_channel_stream(channel, &settings);
}

void grpc_call_send(struct grpc_call *call, const ProtobufCMessage *request)
{
    ASSERT(call->method->client_streams);
    add_message(call, request);
    if (call->stream_id > 0) {
        /* An error is fine: the stream is not deferred while its last message is still being sent. */
        (void)nghttp2_session_resume_data(call->channel->session, call->stream_id);
    }
}

void grpc_call_cancel(struct grpc_call **pointer)
{
    struct grpc_call *call = *pointer;
    *pointer = NULL;
    if (call == NULL) {
        return;
    }
    call->done = NULL; /* the call is freed when its stream closes */
    if (call->stream_id > 0) {
        (void)nghttp2_submit_rst_stream(call->channel->session, NGHTTP2_FLAG_NONE, call->stream_id, NGHTTP2_CANCEL);
    }
}

/* ---- work ------------------------------------------------------------------------------------------ */

int grpc_channel_fd(const struct grpc_channel *channel)
{
    return channel->state == CHANNEL_LOOKING_UP ? channel->lookup.fd : channel->fd;
}

size_t grpc_channel_calls(const struct grpc_channel *channel)
{
    return channel->calls;
}

bool grpc_channel_is_connected(const struct grpc_channel *channel)
{
    return channel->state == CHANNEL_READY;
}

bool grpc_channel_is_sent_away(const struct grpc_channel *channel)
{
    return channel->sent_away;
}

const char *grpc_channel_problem(const struct grpc_channel *channel)
{
    return channel->problem;
}

short grpc_channel_events(const struct grpc_channel *channel)
{
    if (channel->state == CHANNEL_LOOKING_UP) {
        return POLLIN;
    }
    if (channel->state == CHANNEL_CONNECTING) {
        return POLLOUT;
    }
    bool writes = tls_is_blocked(channel->tls) || (channel->out.size > 0 && !tls_in_handshake(channel->tls)) ||
                  (channel->state == CHANNEL_READY && nghttp2_session_want_write(channel->session) != 0);
    return writes ? POLLIN | POLLOUT : POLLIN;
}

struct pollfd grpc_channel_to_poll(const struct grpc_channel *channel)
{
    if (channel == NULL) {
        return (struct pollfd){.fd = -1};
    }
    return (struct pollfd){.fd = grpc_channel_fd(channel), .events = grpc_channel_events(channel)};
}

static enum err write_some(struct grpc_channel *channel)
{
    for (;;) {
        enum err error = channel->state == CHANNEL_READY ? take_output(channel, &channel->out) : OK;
        if (error != OK || channel->out.size == 0) {
            return error;
        }
        size_t done = 0;
        error = tls_write(channel->tls, channel->fd, channel->out.data, channel->out.size, &done);
        if (error != OK) {
            return error;
        }
        buffer_consume(&channel->out, done);
        if (done == 0) {
            return OK;
        }
    }
}

/* Read only once, so that messages do not pile up in an owner that handles them slowly. */
static enum err read_some(struct grpc_channel *channel)
{
    uint8_t bytes[CHANNEL_READ_BYTES];
    size_t done = 0;
    enum err error = tls_read(channel->tls, channel->fd, bytes, sizeof(bytes), &done);
    if (channel->state == CHANNEL_GREETING &&
        memmem(bytes, done, TLS_REQUIRED_TEXT, strlen(TLS_REQUIRED_TEXT)) != NULL) {
        channel->mismatch = TLS_REQUIRED_TEXT " and --cacert";
        return ERR_PROTOCOL;
    }
    if (error == OK && done > 0) {
        channel->heard = true;
        error = nghttp2_session_mem_recv(channel->session, bytes, done) < 0 ? ERR_PROTOCOL : OK;
    }
    return error;
}

/* End the calls that nghttp2 did not accept, for example because it has no stream ids left. */
static void end_unsubmitted(struct grpc_channel *channel)
{
    struct grpc_call *call = TAILQ_FIRST(&channel->all);
    while (call != NULL) {
        struct grpc_call *next = TAILQ_NEXT(call, link);
        if (call->stream_id <= 0 && !call->waits_for_token) {
            call->refused = true;
            end_call(channel, call);
            next = TAILQ_FIRST(&channel->all); /* `done` may have started or ended other calls */
        }
        call = next;
    }
}

static enum err break_off_protocol(struct grpc_channel *channel)
{
    char why[TLS_REASON_MAX + 64];
    if (tls_reason(channel->tls)[0] == '\0') {
        return break_off(channel, channel->mismatch != NULL ? channel->mismatch : "does not speak gRPC");
    }
    /* cli_unreachable recognizes a TLS failure by this prefix. */
    (void)snprintf(why, sizeof(why), "TLS: %s (%s)", tls_reason(channel->tls),
                   tls_was_answered(channel->tls) ? "see --cacert, --cert and --key" : "use http://");
    return break_off(channel, why);
}

/* Read and write once on a connection that is established. ERR_PROTOCOL, or any other error if it has ended. */
static enum err exchange(struct grpc_channel *channel)
{
    enum err error = read_some(channel);
    if (error == OK) {
        error = write_some(channel);
    }
    end_unsubmitted(channel);
    if (error != OK) {
        return error;
    }
    if (channel->problem[0] != '\0') {
        return ERR_CLOSED; /* this server cannot log the user in now */
    }
    bool is_over =
        nghttp2_session_want_read(channel->session) == 0 && nghttp2_session_want_write(channel->session) == 0;
    return is_over ? ERR_CLOSED : OK;
}

#define CLOSED_AT_ONCE                                                                              \
    "closed the connection at once: a node that does not serve yet (its log and /health say why), " \
    "a balancer without a server, or a server "

static enum err work(struct grpc_channel *channel)
{
    if (lookup_work(channel) != OK || connect_work(channel) != OK) {
        return ERR_CLOSED;
    }
    if (channel->state == CHANNEL_LOOKING_UP || channel->state == CHANNEL_CONNECTING) {
        return OK;
    }
    enum err error = exchange(channel);
    if (error == OK) {
        return OK;
    }
    if (error == ERR_PROTOCOL) {
        return break_off_protocol(channel);
    }
    if (channel->state == CHANNEL_GREETING) {
        return connect_next(channel,
                            channel->tls != NULL ? CLOSED_AT_ONCE "without TLS" : CLOSED_AT_ONCE "that expects TLS");
    }
    return break_off(channel, "connection broke");
}

enum err grpc_channel_work(struct grpc_channel *channel)
{
    if (channel->state == CHANNEL_BROKEN) {
        return break_off(channel, "");
    }
    channel->in_work = true;
    enum err error = work(channel);
    channel->in_work = false;
    return error;
}

enum err grpc_channel_tick(struct grpc_channel *channel, uint64_t now_ms, uint64_t *due_ms)
{
    if (channel->state == CHANNEL_BROKEN) {
        return break_off(channel, "");
    }
    if (channel->state == CHANNEL_LOOKING_UP) { /* getaddrinfo has its own time limit */
        *due_ms = UINT64_MAX;
        return OK;
    }
    if (channel->state != CHANNEL_READY) {
        if (channel->connect_end_ms == 0) {
            channel->connect_end_ms = now_ms + channel->timeout_ms;
        } else if (now_ms >= channel->connect_end_ms) {
            bool greeting = channel->state == CHANNEL_GREETING;
            if (connect_next(channel, greeting ? "accepts connections but does not answer" : strerror(ETIMEDOUT)) !=
                OK) {
                return ERR_CLOSED;
            }
            channel->connect_end_ms = now_ms + channel->timeout_ms;
        }
        *due_ms = channel->connect_end_ms;
        return OK;
    }
    if (channel->heard || channel->calls == 0 || channel->quiet_since_ms == 0) {
        channel->heard = false;
        channel->quiet_since_ms = now_ms;
        channel->ping_sent_ms = 0;
    }
    if (channel->ping_sent_ms == 0 && now_ms - channel->quiet_since_ms >= CHANNEL_PING_IDLE_MS) {
        (void)nghttp2_submit_ping(channel->session, NGHTTP2_FLAG_NONE, NULL);
        channel->ping_sent_ms = now_ms;
    }
    if (channel->ping_sent_ms != 0 && now_ms - channel->ping_sent_ms >= channel->timeout_ms) {
        return break_off(channel, "is silent: it does not even answer a ping");
    }
    *due_ms = channel->ping_sent_ms != 0 ? channel->ping_sent_ms + channel->timeout_ms
                                         : channel->quiet_since_ms + CHANNEL_PING_IDLE_MS;
    if (channel->calls == 0) {
        *due_ms = UINT64_MAX;
    }
    return OK;
}
