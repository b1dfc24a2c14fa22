/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http2.c: see http2.h. nghttp2 implements RFC 9113; this file uses its memory interface.
 */
#include "http2.h"

#include "base/pacer.h"
#include "grpc.h"
#include "http2_header.h"

#include <nghttp2/nghttp2.h>
#include <string.h>

#define HTTP2_POOL_MAX  4096 /* free streams that one thread keeps for reuse */
#define MICROS          1000000u
#define RESET_CREDIT_US (MICROS / HTTP2_RESETS_PER_SECOND)
/* A client that cancels a stream later has timed out. Closing its connection would end its keepalives and watches. */
#define RESET_RAPID_US UINT64_C(250000)

struct http2_shared {
    const struct http2_callbacks *callbacks;
    struct http2_limits limits;
    nghttp2_session_callbacks *table;
    nghttp2_option *option;
    LIST_HEAD(http2_stream_list, http2_stream) pool;
    size_t pool_count;
    struct http_fields *spare_fields; /* empty, for the next stream; may be NULL */
};

struct http2 {
    struct http2_shared *shared;
    void *context;
    nghttp2_session *session;
    struct http2_stream_list streams; /* open streams, newest first */
    size_t stream_count;
    size_t unread;                /* streams for which is_unread holds */
    struct http2_stream *reading; /* its header block is being read */
    struct http2_stream *drained; /* streams whose owners must be told that their output has drained */
    struct buffer *out;           /* of the current http2_take ... */
    size_t out_limit;             /* ... and its limit */
    size_t connection_consumed;   /* body bytes of the current feed */
    uint64_t now_us;
    struct pacer resets;
    bool feeding;
    bool goes_away; /* http2_go_away has named the last stream */
    bool broken;
    bool takes_advice; /* the client has sent GRPC_SETTING_SENDS_AWAY */
    bool has_notice;
    enum http2_greeting greeting;
    size_t pings_unanswered;
};

/* ---- memory: nghttp2 through mem_*, so that exhaustion is fatal here as everywhere --------------- */

static void *memory_malloc(size_t size, void *user)
{
    UNUSED(user);
    return mem_alloc(size);
}

static void memory_free(void *pointer, void *user)
{
    UNUSED(user);
    mem_free(pointer);
}

static void *memory_calloc(size_t count, size_t size, void *user)
{
    UNUSED(user);
    ASSERT(size == 0 || count <= SIZE_MAX / size);
    return mem_zalloc(count * size);
}

static void *memory_realloc(void *old, size_t size, void *user)
{
    UNUSED(user);
    return mem_realloc(old, size);
}

/* ---- chunks -------------------------------------------------------------------------------------- */

struct http2_chunk *http2_chunk_create(size_t size)
{
    ASSERT(size <= SIZE_MAX - sizeof(struct http2_chunk));
    struct http2_chunk *chunk = mem_alloc(sizeof *chunk + size);
    chunk->next = NULL;
    chunk->size = size;
    chunk->sent = 0;
    return chunk;
}

void http2_chunk_free(struct http2_chunk **chunk)
{
    mem_free(*chunk);
    *chunk = NULL;
}

/* ---- streams ------------------------------------------------------------------------------------- */

static void free_spare_fields(struct http2_shared *shared)
{
    if (shared->spare_fields != NULL) {
        http_fields_free(shared->spare_fields);
        mem_free(shared->spare_fields);
        shared->spare_fields = NULL;
    }
}

/* The next stream reuses the list, so a gRPC request allocates none. */
static void stream_drop_fields(struct http2_stream *s)
{
    struct http2_shared *shared = s->connection->shared;
    if (s->fields != NULL) {
        free_spare_fields(shared);
        http_fields_clear(s->fields);
        shared->spare_fields = s->fields;
        s->fields = NULL;
    }
}

static struct http2_stream *stream_create(struct http2 *h, int32_t id)
{
    struct http2_shared *shared = h->shared;
    struct http2_stream *s = LIST_FIRST(&shared->pool);
    if (s != NULL) {
        LIST_REMOVE(s, link);
        shared->pool_count--;
    } else {
        s = mem_alloc(sizeof *s);
    }
    s->owner = NULL;
    s->connection = h;
    s->id = id;
    s->opened_us = h->now_us;
    s->ended = s->cut = s->too_large = s->has_leader = s->background = s->responded = s->finished = s->in_pieces =
        false;
    s->method[0] = s->path[0] = s->content_type[0] = s->grpc_timeout[0] = s->grpc_encoding[0] = 0;
    s->authority[0] = s->max_staleness_ms[0] = s->client_api_version[0] = 0;
    s->fields = shared->spare_fields != NULL ? shared->spare_fields : mem_zalloc(sizeof *s->fields);
    shared->spare_fields = NULL;
    s->keeps_fields = false;
    s->path_size = s->header_bytes = s->queued_bytes = 0;
    s->first = s->last = NULL;
    s->deferred = s->with_trailers = s->drain_wanted = s->drain_listed = false;
    s->trailer_status = NULL;
    s->trailer_message = NULL;
    LIST_INSERT_HEAD(&h->streams, s, link);
    h->stream_count++;
    return s;
}

/* Output of an answer waits for the client to read. */
static bool is_unread(const struct http2_stream *s)
{
    return (s->finished || s->in_pieces) && s->queued_bytes > 0;
}

/* Update the count after a change of the stream. before: what is_unread returned before it. */
static void count_unread(struct http2_stream *s, bool before)
{
    bool now = is_unread(s);
    s->connection->unread += now && !before ? 1 : 0;
    s->connection->unread -= before && !now ? 1 : 0;
}

static void stream_drop_output(struct http2_stream *s)
{
    if (is_unread(s)) {
        s->connection->unread--;
    }
    while (s->first != NULL) {
        struct http2_chunk *chunk = s->first;
        s->first = chunk->next;
        http2_chunk_free(&chunk);
    }
    s->last = NULL;
    s->queued_bytes = 0;
}

static void forget_drained(struct http2_stream *s)
{
    struct http2_stream **at = &s->connection->drained;
    while (*at != s) {
        ASSERT(*at != NULL);
        at = &(*at)->next_drained;
    }
    *at = s->next_drained;
    s->drain_listed = false;
}

static void stream_destroy(struct http2_stream *s)
{
    struct http2 *h = s->connection;
    if (s->drain_listed) {
        forget_drained(s);
    }
    if (s->owner != NULL) {
        h->shared->callbacks->closed(h->context, s);
    }
    stream_drop_output(s);
    mem_free(s->trailer_message);
    stream_drop_fields(s);
    if (h->reading == s) {
        h->reading = NULL;
    }
    LIST_REMOVE(s, link);
    ASSERT(h->stream_count > 0);
    h->stream_count--;
    if (h->shared->pool_count < HTTP2_POOL_MAX) {
        LIST_INSERT_HEAD(&h->shared->pool, s, link);
        h->shared->pool_count++;
    } else {
        mem_free(s);
    }
}

/* ---- what comes in ------------------------------------------------------------------------------- */

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct http2 *h = user;
    h->reading = NULL;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        return 0; /* gRPC clients send no trailers, so these are ignored */
    }
    if (h->goes_away) {
        return 0; /* invariant 5: nghttp2 accepts streams until it has sent the GOAWAY, and closes them then */
    }
    h->reading = stream_create(h, frame->hd.stream_id);
    nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, h->reading);
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_size,
                     const uint8_t *value, size_t value_size, uint8_t flags, void *user)
{
    UNUSED(session);
    UNUSED(flags);
    struct http2 *h = user;
    struct http2_stream *s = h->reading;
    if (s == NULL || s->id != frame->hd.stream_id) {
        return 0;
    }
    s->header_bytes += name_size + value_size + 32; /* as RFC 9113 §6.5.2 counts */
    if (s->header_bytes > h->shared->limits.header_bytes_max) {
        s->too_large = true; /* the owner refuses the request when the header has ended */
        if (s->header_bytes / HTTP2_HEADER_FLOOD > h->shared->limits.header_bytes_max) {
            nghttp2_session_terminate_session(h->session, NGHTTP2_ENHANCE_YOUR_CALM);
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
        }
        return 0;
    }
    http2_stream_keep(s, view_of(name, name_size), view_of(value, value_size));
    return 0;
}

/* A client that opens streams only to have them reset causes work without ever waiting for an answer.
 * MAX_CONCURRENT_STREAMS does not limit that, so all resets count: those that the client sends ("rapid reset",
 * CVE-2023-44487), and those that it provokes by breaking a rule on the stream (CVE-2025-8671). */
static void count_reset(struct http2 *h)
{
    pacer_charge(&h->resets, 1, HTTP2_RESETS_PER_SECOND, (struct pacer_limits){.debt_us = PACER_ANY_DEBT}, h->now_us);
    if (pacer_due_us(&h->resets) - h->now_us > (uint64_t)HTTP2_RESETS_BURST * RESET_CREDIT_US) {
        nghttp2_session_terminate_session(h->session, NGHTTP2_ENHANCE_YOUR_CALM);
    }
}

static int on_frame_recv(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct http2 *h = user;
    const struct http2_callbacks *callbacks = h->shared->callbacks;
    struct http2_stream *s;
    bool end = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;

    switch (frame->hd.type) {
    case NGHTTP2_HEADERS:
        s = h->reading;
        h->reading = NULL;
        if (s != NULL && s->id == frame->hd.stream_id) {
            s->ended = end;
            callbacks->request(h->context, s);
            if (!s->keeps_fields) {
                stream_drop_fields(s);
            }
        } else {
            s = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
        }
        break;
    case NGHTTP2_SETTINGS:
        if (h->greeting == HTTP2_GREETING_NONE) {
            h->greeting = frame->settings.niv == 0 ? HTTP2_GREETING_EMPTY : HTTP2_GREETING_OTHER;
        }
        for (size_t i = 0; i < frame->settings.niv; i++) {
            h->takes_advice = h->takes_advice || frame->settings.iv[i].settings_id == GRPC_SETTING_SENDS_AWAY;
        }
        return 0;
    case NGHTTP2_PING:
        if (h->pings_unanswered > 0 && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0) {
            h->pings_unanswered--;
        }
        return 0;
    case NGHTTP2_DATA:
        s = end ? nghttp2_session_get_stream_user_data(session, frame->hd.stream_id) : NULL;
        break;
    case NGHTTP2_RST_STREAM:
        s = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
        if (s != NULL && !s->finished && h->now_us - s->opened_us < RESET_RAPID_US) {
            count_reset(h);
        }
        return 0;
    default:
        return 0;
    }
    if (end && s != NULL) {
        s->ended = true;
        if (s->owner != NULL) {
            callbacks->ended(h->context, s);
        }
    }
    return 0;
}

static int on_data_chunk_recv(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                              size_t size, void *user)
{
    UNUSED(flags);
    struct http2 *h = user;
    h->connection_consumed += size;
    struct http2_stream *s = nghttp2_session_get_stream_user_data(session, stream_id);
    if (s != NULL && s->owner != NULL && !s->finished) {
        h->shared->callbacks->data(h->context, s, view_of(data, size));
    }
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t code, void *user)
{
    UNUSED(user);
    UNUSED(code);
    struct http2_stream *s = nghttp2_session_get_stream_user_data(session, stream_id);
    if (s != NULL) {
        nghttp2_session_set_stream_user_data(session, stream_id, NULL);
        stream_destroy(s);
    }
    return 0;
}

enum err http2_feed(struct http2 *h, struct view in, uint64_t now_us)
{
    ASSERT(!h->feeding);
    if (h->broken) {
        return ERR_PROTOCOL;
    }
    h->feeding = true;
    h->now_us = now_us;
    ssize_t taken = nghttp2_session_mem_recv(h->session, in.data, in.size);
    h->feeding = false;
    if (taken < 0) {
        h->broken = true;
        return ERR_PROTOCOL;
    }
    if (h->connection_consumed > 0) {
        int failed = nghttp2_session_consume_connection(h->session, h->connection_consumed);
        h->connection_consumed = 0;
        if (failed != 0) {
            h->broken = true;
            return ERR_PROTOCOL;
        }
    }
    return OK;
}

/* ---- what goes out ------------------------------------------------------------------------------- */

static nghttp2_nv field(const char *name, struct view value, bool no_copy)
{
    /* nghttp2's pointers are not const, but it does not write through them */
    union {
        const void *in;
        uint8_t *out;
    } name_bytes = {.in = name}, value_bytes = {.in = value.data != NULL ? value.data : (const void *)""};
    uint8_t flags = NGHTTP2_NV_FLAG_NO_COPY_NAME;
    if (no_copy) {
        flags |= NGHTTP2_NV_FLAG_NO_COPY_VALUE;
    }
    return (nghttp2_nv){.name = name_bytes.out,
                        .value = value_bytes.out,
                        .namelen = strlen(name),
                        .valuelen = value.size,
                        .flags = flags};
}

static void submit_trailers(struct http2_stream *s)
{
    nghttp2_nv fields[2];
    size_t count = 0;
    fields[count++] = field("grpc-status", view_of_text(s->trailer_status), true);
    if (s->trailer_message != NULL) {
        /* the text stays in the stream until that is closed */
        fields[count++] = field("grpc-message", view_of_text(s->trailer_message), true);
    }
    /* fails only if the stream is being closed, when the trailers are no longer needed */
    (void)nghttp2_submit_trailer(s->connection->session, s->id, fields, count);
}

static ssize_t read_body(nghttp2_session *session, int32_t stream_id, uint8_t *buffer, size_t size, uint32_t *flags,
                         nghttp2_data_source *source, void *user)
{
    UNUSED(session);
    UNUSED(stream_id);
    UNUSED(buffer);
    UNUSED(user);
    struct http2_stream *s = source->ptr;
    if (s->queued_bytes == 0 && !s->finished) {
        s->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    size_t now = MIN(s->queued_bytes, size);
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (s->finished && now == s->queued_bytes) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
        if (s->with_trailers) {
            *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
            submit_trailers(s);
        }
    }
    return (ssize_t)now;
}

static void look_at_drain(struct http2_stream *s)
{
    if (s->drain_wanted && s->queued_bytes <= s->drain_mark && !s->drain_listed) {
        s->drain_listed = true;
        s->next_drained = s->connection->drained;
        s->connection->drained = s;
    }
}

void http2_want_drained(struct http2_stream *s, size_t mark)
{
    s->drain_wanted = true;
    s->drain_mark = mark;
    if (s->drain_listed && s->queued_bytes > mark) {
        forget_drained(s);
    }
    look_at_drain(s);
}

/* Tell owners between two calls of nghttp2 that their output has drained. Each stream is told at most once, so the loop
 * ends even if owners ask again. */
static void tell_drained(struct http2 *h)
{
    for (size_t left = h->stream_count; left > 0 && h->drained != NULL; left--) {
        struct http2_stream *s = h->drained;
        h->drained = s->next_drained;
        s->drain_listed = s->drain_wanted = false;
        if (s->owner != NULL) {
            h->shared->callbacks->drained(h->context, s);
        }
    }
}

/* nghttp2 gives the frame's header. The body goes directly from the stream's chunks to the output. */
static int send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *frame_header, size_t size,
                     nghttp2_data_source *source, void *user)
{
    UNUSED(session);
    struct http2 *h = user;
    struct http2_stream *s = source->ptr;
    size_t padding = frame->data.padlen;
    ASSERT(h->out != NULL);
    ASSERT(size <= s->queued_bytes);

    uint8_t *place = buffer_extend(h->out, 9 + padding + size);
    memcpy(place, frame_header, 9);
    place += 9;
    if (padding > 0) {
        *place++ = (uint8_t)(padding - 1);
    }
    for (size_t left = size; left > 0;) {
        struct http2_chunk *chunk = s->first;
        ASSERT(chunk != NULL);
        size_t part = chunk->size - chunk->sent;
        if (part > left) {
            part = left;
        }
        memcpy(place, chunk->data + chunk->sent, part);
        place += part;
        left -= part;
        chunk->sent += part;
        if (chunk->sent == chunk->size) {
            s->first = chunk->next;
            if (s->first == NULL) {
                s->last = NULL;
            }
            http2_chunk_free(&chunk);
        }
    }
    bool was_unread = is_unread(s);
    s->queued_bytes -= size;
    count_unread(s, was_unread);
    look_at_drain(s);
    if (padding > 1) {
        memset(place, 0, padding - 1);
    }
    /* nghttp2 continues with the next frame unless it is paused */
    return h->out->size < h->out_limit ? 0 : NGHTTP2_ERR_PAUSE;
}

/* The answer is complete before the request is: tell the client to stop sending (RFC 9113 §8.1). A stream that was
 * refused because there were too many does not count as a reset. */
static int on_frame_send(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct http2 *h = user;
    if (frame->hd.type == NGHTTP2_RST_STREAM && frame->rst_stream.error_code != NGHTTP2_NO_ERROR &&
        frame->rst_stream.error_code != NGHTTP2_REFUSED_STREAM) {
        count_reset(h);
    }
    if ((frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
        nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0) {
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
}

void http2_respond(struct http2_stream *s, const struct http2_header *headers, size_t count, bool end)
{
    ASSERT(!s->responded);
    ASSERT(count <= HTTP2_HEADERS_OUT_MAX);
    nghttp2_nv fields[HTTP2_HEADERS_OUT_MAX];
    for (size_t i = 0; i < count; i++) {
        fields[i] = field(headers[i].name, headers[i].value, headers[i].no_copy);
    }
    nghttp2_data_provider body = {.source = {.ptr = s}, .read_callback = read_body};
    s->responded = true;
    s->finished = end; /* nothing is queued */
    /* fails only if the stream is being closed; then `closed` follows */
    (void)nghttp2_submit_response(s->connection->session, s->id, fields, count, end ? NULL : &body);
}

static void wake(struct http2_stream *s)
{
    if (s->deferred) {
        s->deferred = false;
        (void)nghttp2_session_resume_data(s->connection->session, s->id);
    }
}

void http2_write(struct http2_stream *s, struct http2_chunk **chunk)
{
    ASSERT(s->responded);
    ASSERT(!s->finished);
    struct http2_chunk *moved = *chunk;
    *chunk = NULL;
    if (moved->size == 0) {
        http2_chunk_free(&moved);
        return;
    }
    if (s->last != NULL) {
        s->last->next = moved;
    } else {
        s->first = moved;
    }
    s->last = moved;
    bool was_unread = is_unread(s);
    s->queued_bytes += moved->size;
    count_unread(s, was_unread);
    wake(s);
}

void http2_in_pieces(struct http2_stream *s)
{
    ASSERT(s->queued_bytes == 0);
    s->in_pieces = true;
}

void http2_finish(struct http2_stream *s, const char *grpc_status, struct view grpc_message)
{
    ASSERT(s->responded);
    ASSERT(!s->finished);
    bool was_unread = is_unread(s);
    s->finished = true;
    count_unread(s, was_unread);
    if (grpc_status != NULL) {
        s->with_trailers = true;
        s->trailer_status = grpc_status;
        if (grpc_message.size > 0) {
            s->trailer_message = mem_alloc(grpc_message.size + 1);
            memcpy(s->trailer_message, grpc_message.data, grpc_message.size);
            s->trailer_message[grpc_message.size] = 0;
        }
    }
    wake(s);
}

void http2_consume(struct http2_stream *s, size_t size)
{
    if (size > 0 && !s->ended) {
        (void)nghttp2_session_consume_stream(s->connection->session, s->id, size);
    }
}

void http2_reset(struct http2_stream *s, uint32_t code)
{
    stream_drop_output(s); /* the text of the trailers is kept: a queued frame may point to it */
    s->responded = s->finished = true;
    (void)nghttp2_submit_rst_stream(s->connection->session, NGHTTP2_FLAG_NONE, s->id, code);
}

static void go_away(struct http2 *h, int32_t last_stream, uint32_t code)
{
    h->goes_away = true;
    (void)nghttp2_submit_goaway(h->session, NGHTTP2_FLAG_NONE, last_stream, code, NULL, 0);
}

void http2_go_away(struct http2 *h, uint32_t code)
{
    if (!h->goes_away) {
        go_away(h, nghttp2_session_get_last_proc_stream_id(h->session), code);
    }
}

void http2_give_notice(struct http2 *h)
{
    if (!http2_is_going_away(h)) {
        h->has_notice = true;
        (void)nghttp2_submit_shutdown_notice(h->session);
    }
}

bool http2_is_going_away(const struct http2 *h)
{
    return h->has_notice || h->goes_away;
}

void http2_advise_other_nodes(struct http2 *h)
{
    const nghttp2_settings_entry advice = {GRPC_SETTING_SENDS_AWAY, 1};
    if (h->takes_advice) {
        (void)nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, &advice, 1);
    }
}

void http2_ping(struct http2 *h)
{
    h->pings_unanswered++;
    (void)nghttp2_submit_ping(h->session, NGHTTP2_FLAG_NONE, NULL);
}

bool http2_pings_are_answered(const struct http2 *h)
{
    return h->pings_unanswered == 0;
}

enum http2_greeting http2_greeting(const struct http2 *h)
{
    return h->greeting;
}

bool http2_take(struct http2 *h, struct buffer *out, size_t limit)
{
    ASSERT(!h->feeding);
    h->out = out;
    h->out_limit = limit;
    bool more = true;
    /* Owners may ask again from inside `drained`. They are called at most once between two pieces of output, so that
     * this loop ends. */
    bool told = false;
    while (more && out->size < limit) {
        const uint8_t *data = NULL;
        size_t before = out->size;
        ssize_t size = nghttp2_session_mem_send(h->session, &data);
        if (size < 0) {
            h->broken = true;
            more = false;
            break;
        }
        if (size > 0) {
            buffer_append(out, data, (size_t)size);
        }
        told = told && out->size == before;
        if (h->drained != NULL && !told) {
            tell_drained(h);
            told = true;
            more = !h->broken;
        } else {
            more = out->size > before;
        }
    }
    h->out = NULL;
    return more;
}

bool http2_is_over(const struct http2 *h)
{
    return h->broken || (nghttp2_session_want_read(h->session) == 0 && nghttp2_session_want_write(h->session) == 0);
}

size_t http2_stream_count(const struct http2 *h)
{
    return h->stream_count;
}

uint64_t http2_queued_bytes(const struct http2 *h)
{
    uint64_t bytes = 0;
    for (const struct http2_stream *s = LIST_FIRST(&h->streams); s != NULL; s = LIST_NEXT(s, link)) {
        bytes += s->queued_bytes;
    }
    return bytes;
}

bool http2_is_partial(const struct http2 *h)
{
    return h->greeting == HTTP2_GREETING_NONE || h->reading != NULL;
}

size_t http2_unread_answers(const struct http2 *h)
{
    return h->unread;
}

/* ---- life ---------------------------------------------------------------------------------------- */

struct http2_shared *http2_shared_create(const struct http2_callbacks *callbacks, const struct http2_limits *limits)
{
    struct http2_shared *shared = mem_zalloc(sizeof *shared);
    shared->callbacks = callbacks;
    shared->limits = *limits;
    ASSERT(nghttp2_session_callbacks_new(&shared->table) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(shared->table, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(shared->table, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(shared->table, on_frame_recv);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(shared->table, on_data_chunk_recv);
    nghttp2_session_callbacks_set_on_stream_close_callback(shared->table, on_stream_close);
    nghttp2_session_callbacks_set_on_frame_send_callback(shared->table, on_frame_send);
    nghttp2_session_callbacks_set_send_data_callback(shared->table, send_data);

    ASSERT(nghttp2_option_new(&shared->option) == 0);
    nghttp2_option_set_no_auto_window_update(shared->option, 1);
    nghttp2_option_set_no_http_messaging(shared->option, 1);
    nghttp2_option_set_no_closed_streams(shared->option, 1);
    /* nghttp2's own limit reads the clock and reports INTERNAL_ERROR, so count_reset replaces it */
    nghttp2_option_set_stream_reset_rate_limit(shared->option, UINT32_MAX, UINT32_MAX);
    return shared;
}

void http2_shared_release_idle(struct http2_shared *shared)
{
    for (; shared->pool_count > 0; shared->pool_count--) {
        struct http2_stream *s = LIST_FIRST(&shared->pool);
        LIST_REMOVE(s, link);
        mem_free(s);
    }
    free_spare_fields(shared);
}

void http2_shared_destroy(struct http2_shared **shared)
{
    if (*shared == NULL) {
        return;
    }
    http2_shared_release_idle(*shared);
    nghttp2_session_callbacks_del((*shared)->table);
    nghttp2_option_del((*shared)->option);
    mem_free(*shared);
    *shared = NULL;
}

struct http2 *http2_create(struct http2_shared *shared, void *context)
{
    struct http2 *h = mem_zalloc(sizeof *h);
    h->shared = shared;
    h->context = context;
    nghttp2_mem memory = {
        .malloc = memory_malloc, .free = memory_free, .calloc = memory_calloc, .realloc = memory_realloc};
    ASSERT(nghttp2_session_server_new3(&h->session, shared->table, h, shared->option, &memory) == 0);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, shared->limits.streams_max},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, HTTP2_STREAM_WINDOW_BYTES},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, shared->limits.header_bytes_max},
    };
    ASSERT(nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, settings, ARRAY_COUNT(settings)) == 0);
    ASSERT(nghttp2_session_set_local_window_size(h->session, NGHTTP2_FLAG_NONE, 0, HTTP2_WINDOW_BYTES) == 0);
    return h;
}

void http2_destroy(struct http2 **h)
{
    if (*h == NULL) {
        return;
    }
    ASSERT(!(*h)->feeding);
    /* nghttp2 forgets its streams without a callback, so ours are closed first */
    while (!LIST_EMPTY(&(*h)->streams)) {
        stream_destroy(LIST_FIRST(&(*h)->streams));
    }
    nghttp2_session_del((*h)->session);
    mem_free(*h);
    *h = NULL;
}
