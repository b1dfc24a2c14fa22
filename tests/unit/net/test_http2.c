/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_http2.c: the HTTP/2 engine (RFC 9113) with the input of a real client session, which nghttp2 generates, and with
 * input that no real client sends.
 */
#include "base.h"
#include "suite.h"

#include "http2_client.h"
#include "net/http2.h"

/* An owner that records its callbacks, and answers when a test tells it to. */
struct owner {
    size_t requests, ended, closed;
    struct http2_stream *last; /* newest open stream */
    char path[300];
    char content_type[80];
    char grpc_timeout[20];
    bool has_leader, cut, too_large;
    size_t drained, drained_at;
    bool want_again; /* ask again in `drained`, even if nothing is queued */
    size_t write_at; /* write this many bytes when `drained` comes so often; 0: never */
    struct buffer body;
    bool consume;
    bool echo; /* answer with the body when that has ended */
};

static void on_request(void *context, struct http2_stream *s)
{
    struct owner *o = context;
    o->requests++;
    o->last = s;
    s->owner = o;
    (void)snprintf(o->path, sizeof o->path, "%s", s->path);
    (void)snprintf(o->content_type, sizeof o->content_type, "%s", s->content_type);
    (void)snprintf(o->grpc_timeout, sizeof o->grpc_timeout, "%s", s->grpc_timeout);
    o->has_leader = s->has_leader;
    o->cut = s->cut;
    o->too_large = s->too_large;
}

static void on_data(void *context, struct http2_stream *s, struct view data)
{
    struct owner *o = context;
    buffer_append(&o->body, data.data, data.size);
    if (o->consume) {
        http2_consume(s, data.size);
    }
}

static const struct http2_header header_200[] = {
    {.name = ":status", .value = {(const uint8_t *)"200", 3}, .no_copy = true},
    {.name = "content-type", .value = {(const uint8_t *)"application/grpc", 16}, .no_copy = true},
};

static struct http2_chunk *chunk_of(struct view data)
{
    struct http2_chunk *chunk = http2_chunk_create(data.size);
    if (data.size > 0) {
        memcpy(chunk->data, data.data, data.size);
    }
    return chunk;
}

static void answer(struct http2_stream *s, struct view body)
{
    http2_respond(s, header_200, 2, false);
    struct http2_chunk *chunk = chunk_of(body);
    http2_write(s, &chunk);
    http2_finish(s, "0", (struct view){0});
}

static void on_ended(void *context, struct http2_stream *s)
{
    struct owner *o = context;
    o->ended++;
    if (o->echo) {
        answer(s, view_of(o->body.data, o->body.size));
        o->body.size = 0;
    }
}

static void on_closed(void *context, struct http2_stream *s)
{
    struct owner *o = context;
    o->closed++;
    if (o->last == s) {
        o->last = NULL;
    }
}

static void on_drained(void *context, struct http2_stream *s)
{
    struct owner *o = context;
    o->drained++;
    o->drained_at = s->queued_bytes;
    if (o->write_at != 0 && o->drained == o->write_at) {
        struct http2_chunk *chunk = chunk_of(view_of_text("more"));
        http2_write(s, &chunk);
    }
    if (o->want_again) {
        http2_want_drained(s, 10);
    }
}

static const struct http2_callbacks callbacks = {
    .request = on_request, .data = on_data, .ended = on_ended, .drained = on_drained, .closed = on_closed};

static const struct http2_limits limits = {.streams_max = 65536, .header_bytes_max = 32768};

struct pair {
    struct owner owner;
    struct http2_shared *shared;
    struct http2 *server;
    struct http2_client *client;
    uint64_t now_us;
    enum err fed; /* result of the last http2_feed */
};

static void pair_open(struct pair *p)
{
    *p = (struct pair){.owner = {.consume = true}, .now_us = 1000000};
    p->shared = http2_shared_create(&callbacks, &limits);
    p->server = http2_create(p->shared, &p->owner);
    p->client = http2_client_create();
}

static void pair_close(struct pair *p)
{
    http2_destroy(&p->server);
    http2_shared_destroy(&p->shared);
    http2_client_destroy(&p->client);
    buffer_free(&p->owner.body);
}

/* Carry bytes in both directions until neither side has more. The server gets them in pieces of `piece` bytes. */
static void pump_by(struct pair *p, size_t piece)
{
    struct buffer wire = {0};
    bool moved = true;
    while (moved) {
        wire.size = 0;
        http2_client_take(p->client, &wire);
        moved = wire.size > 0;
        for (size_t at = 0; at < wire.size; at += piece) {
            size_t size = wire.size - at < piece ? wire.size - at : piece;
            p->fed = http2_feed(p->server, view_of(wire.data + at, size), p->now_us);
        }
        wire.size = 0;
        while (http2_take(p->server, &wire, 64 * 1024)) {
            CU_ASSERT_TRUE(http2_client_feed(p->client, view_of(wire.data, wire.size)));
            moved = true;
            wire.size = 0;
        }
        if (wire.size > 0) {
            CU_ASSERT_TRUE(http2_client_feed(p->client, view_of(wire.data, wire.size)));
            moved = true;
        }
    }
    buffer_free(&wire);
}

static void pump(struct pair *p)
{
    pump_by(p, SIZE_MAX / 2);
}

static bool body_is(const struct http2_client_answer *a, struct view expected)
{
    return view_equal(view_of(a->body.data, a->body.size), expected);
}

/* A unary call: header, body and half-close arrive. The answer is a header, data and trailers. */
static void answers_with_header_data_and_trailers(void)
{
    struct pair p;
    pair_open(&p);
    p.owner.echo = true;
    const struct http2_client_header more[] = {{"grpc-timeout", "996602u"}, {"hasleader", "true"}, {NULL, NULL}};
    int32_t id = http2_client_request(p.client, "/a.B/C", more, false, false);
    http2_client_data(p.client, id, view_of_text("hello"), true);
    pump(&p);
    CU_ASSERT_EQUAL(p.owner.requests, 1);
    CU_ASSERT_EQUAL(p.owner.ended, 1);
    CU_ASSERT_EQUAL(p.owner.closed, 1);
    CU_ASSERT_STRING_EQUAL(p.owner.path, "/a.B/C");
    CU_ASSERT_STRING_EQUAL(p.owner.content_type, "application/grpc");
    CU_ASSERT_STRING_EQUAL(p.owner.grpc_timeout, "996602u");
    CU_ASSERT_TRUE(p.owner.has_leader);
    const struct http2_client_answer *a = http2_client_answer(p.client, id);
    CU_ASSERT_STRING_EQUAL(a->status, "200");
    CU_ASSERT_STRING_EQUAL(a->grpc_status, "0");
    CU_ASSERT_STRING_EQUAL(a->grpc_message, "");
    CU_ASSERT_TRUE(body_is(a, view_of_text("hello")));
    CU_ASSERT_TRUE(a->ended);
    CU_ASSERT_FALSE(a->header_ended);
    CU_ASSERT_EQUAL(a->code, 0);
    CU_ASSERT_EQUAL(http2_stream_count(p.server), 0);
    pair_close(&p);
}

/* The same input byte by byte has the same result. HPACK's table works for later requests. */
static void reads_byte_by_byte(void)
{
    struct pair p;
    pair_open(&p);
    p.owner.echo = true;
    for (int i = 0; i < 3; i++) {
        int32_t id = http2_client_request(p.client, "/a.B/C", NULL, false, false);
        http2_client_data(p.client, id, view_of_text("abc"), true);
        pump_by(&p, 1);
        CU_ASSERT_TRUE(body_is(http2_client_answer(p.client, id), view_of_text("abc")));
    }
    CU_ASSERT_EQUAL(p.owner.requests, 3);
    CU_ASSERT_EQUAL(p.owner.closed, 3);
    pair_close(&p);
}

/* An error without a message is one header frame with END_STREAM. If the client has not half-closed,
 * RST_STREAM(NO_ERROR) tells it to stop (RFC 9113 §8.1). */
static void header_only_answer_before_the_body(void)
{
    struct pair p;
    pair_open(&p);
    int32_t id = http2_client_request(p.client, "/a.B/C", NULL, false, false);
    http2_client_data(p.client, id, view_of_text("first"), false);
    pump(&p);
    CU_ASSERT_PTR_NOT_NULL_FATAL(p.owner.last);
    const struct http2_header headers[] = {header_200[0],
                                           header_200[1],
                                           {.name = "grpc-status", .value = view_of_text("12"), .no_copy = true},
                                           {.name = "grpc-message", .value = view_of_text("no")}};
    http2_respond(p.owner.last, headers, 4, true);
    pump(&p);
    const struct http2_client_answer *a = http2_client_answer(p.client, id);
    CU_ASSERT_TRUE(a->header_ended);
    CU_ASSERT_STRING_EQUAL(a->grpc_status, "12");
    CU_ASSERT_STRING_EQUAL(a->grpc_message, "no");
    CU_ASSERT_TRUE(a->closed);
    CU_ASSERT_EQUAL(a->code, HTTP2_NO_ERROR);
    CU_ASSERT_EQUAL(p.owner.closed, 1);
    CU_ASSERT_EQUAL(http2_stream_count(p.server), 0);
    pair_close(&p);
}

/* clientv3 3.5.0 sends an authority that the grammar does not allow. Old grpc-go sends GET and no `te`. */
static void takes_lenient_headers(void)
{
    struct pair p;
    pair_open(&p);
    const struct http2_client_header odd[] = {{":method", "GET"},
                                              {":scheme", "http"},
                                              {":path", "/x.Y/Z"},
                                              {":authority", "#initially=[127.0.0.1:2379]"},
                                              {"content-type", "application/grpc+proto"},
                                              {NULL, NULL}};
    (void)http2_client_request(p.client, NULL, odd, true, true);
    pump(&p);
    CU_ASSERT_EQUAL(p.owner.requests, 1);
    CU_ASSERT_EQUAL(p.owner.ended, 1);
    CU_ASSERT_STRING_EQUAL(p.owner.path, "/x.Y/Z");
    CU_ASSERT_STRING_EQUAL(p.owner.content_type, "application/grpc+proto");
    pair_close(&p);
}

/* An answer larger than every window arrives completely while the client opens its windows. */
static void large_answer_through_windows(void)
{
    enum { SIZE = 3 * 1024 * 1024 + 17 };
    struct pair p;
    pair_open(&p);
    uint8_t *data = mem_alloc(SIZE);
    for (size_t i = 0; i < SIZE; i++) {
        data[i] = (uint8_t)(i * 7 + i / 251);
    }
    int32_t id = http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    http2_respond(p.owner.last, header_200, 2, false);
    /* in chunks that do not match frames */
    for (size_t at = 0; at < SIZE;) {
        size_t part = 100001;
        if (part > SIZE - at) {
            part = SIZE - at;
        }
        struct http2_chunk *chunk = chunk_of(view_of(data + at, part));
        http2_write(p.owner.last, &chunk);
        CU_ASSERT_PTR_NULL(chunk);
        at += part;
    }
    http2_finish(p.owner.last, "0", view_of_text("done"));
    pump(&p);
    const struct http2_client_answer *a = http2_client_answer(p.client, id);
    CU_ASSERT_TRUE(body_is(a, view_of(data, SIZE)));
    CU_ASSERT_STRING_EQUAL(a->grpc_status, "0");
    CU_ASSERT_STRING_EQUAL(a->grpc_message, "done");
    CU_ASSERT_EQUAL(p.owner.closed, 1);
    mem_free(data);
    pair_close(&p);
}

/* One http2_take returns no more than its limit and a frame, however open the client's window is. */
static void output_is_taken_in_portions(void)
{
    enum { SIZE = 60000, LIMIT = 1000, FRAME = 16384 + 9 };
    struct pair p;
    struct buffer out = {0};
    pair_open(&p);
    (void)http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    http2_respond(p.owner.last, header_200, 2, false);
    struct http2_chunk *chunk = http2_chunk_create(SIZE);
    memset(chunk->data, 'x', SIZE);
    http2_write(p.owner.last, &chunk);
    size_t sum = 0;
    for (bool more = true; more;) {
        out.size = 0;
        more = http2_take(p.server, &out, LIMIT);
        CU_ASSERT_TRUE(out.size < LIMIT + FRAME);
        sum += out.size;
    }
    CU_ASSERT_TRUE(sum > SIZE);
    buffer_free(&out);
    pair_close(&p);
}

/* A stream without output waits and continues later, as the streams of watches do. */
static void streams_incrementally(void)
{
    struct pair p;
    pair_open(&p);
    int32_t id = http2_client_request(p.client, "/a.B/C", NULL, false, false);
    pump(&p);
    struct http2_stream *s = p.owner.last;
    http2_respond(s, header_200, 2, false);
    pump(&p);
    const struct http2_client_answer *a = http2_client_answer(p.client, id);
    CU_ASSERT_STRING_EQUAL(a->status, "200"); /* the header does not wait for a message */
    for (int i = 0; i < 3; i++) {
        struct http2_chunk *chunk = chunk_of(view_of_text("ev"));
        http2_write(s, &chunk);
        pump(&p);
        CU_ASSERT_EQUAL(a->body.size, 2 * ((size_t)i + 1));
        CU_ASSERT_FALSE(a->ended);
    }
    struct http2_chunk *empty = http2_chunk_create(0);
    http2_write(s, &empty);
    http2_finish(s, "14", view_of_text("bye"));
    pump(&p);
    CU_ASSERT_TRUE(a->ended);
    CU_ASSERT_STRING_EQUAL(a->grpc_status, "14");
    CU_ASSERT_EQUAL(p.owner.closed, 1);
    pair_close(&p);
}

/* A body larger than the stream's window needs the owner's consent. A stream that waits for it does not block others,
 * because the connection's window is reopened at once (invariant 4). */
static void windows_reopen_as_consumed(void)
{
    enum { SIZE = 2 * HTTP2_STREAM_WINDOW_BYTES + 1000 };
    struct pair p;
    pair_open(&p);
    uint8_t *data = mem_zalloc(SIZE);

    p.owner.consume = false;
    for (int i = 0; i < 20; i++) { /* 20 MiB unconsumed: more than the connection's 16 MiB */
        int32_t id = http2_client_request(p.client, "/slow", NULL, false, false);
        http2_client_data(p.client, id, view_of(data, SIZE), true);
        pump(&p);
        CU_ASSERT_EQUAL(http2_client_unsent(p.client, id), SIZE - HTTP2_STREAM_WINDOW_BYTES);
        p.owner.body.size = 0;
    }
    CU_ASSERT_EQUAL(p.owner.ended, 0);

    p.owner.consume = true;
    int32_t fast = http2_client_request(p.client, "/fast", NULL, false, false);
    http2_client_data(p.client, fast, view_of(data, SIZE), true);
    pump(&p);
    CU_ASSERT_EQUAL(http2_client_unsent(p.client, fast), 0);
    CU_ASSERT_EQUAL(p.owner.body.size, SIZE);
    CU_ASSERT_EQUAL(p.owner.ended, 1);
    mem_free(data);
    pair_close(&p);
}

/* Input that is not HTTP/2 is refused, and the connection ends. */
static void garbage_is_an_error(void)
{
    struct pair p;
    pair_open(&p);
    struct buffer out = {0};
    CU_ASSERT_EQUAL(http2_feed(p.server, view_of_text("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\nGET / HTTP/1.1"), p.now_us),
                    OK); /* nghttp2 reads it as a frame of impossible size ... */
    (void)http2_take(p.server, &out, SIZE_MAX);
    CU_ASSERT_TRUE(http2_is_over(p.server)); /* ... and ends the connection with a GOAWAY */
    pair_close(&p);

    pair_open(&p);
    CU_ASSERT_EQUAL(http2_feed(p.server, view_of_text("PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n"), p.now_us), ERR_PROTOCOL);
    CU_ASSERT_TRUE(http2_is_over(p.server));
    CU_ASSERT_EQUAL(http2_feed(p.server, view_of_text("more"), p.now_us), ERR_PROTOCOL);
    buffer_free(&out);
    pair_close(&p);
}

/* No truncation or flipped byte of a valid conversation does any harm. */
static void truncations_and_flips_are_survived(void)
{
    struct http2_client *client = http2_client_create();
    int32_t id = http2_client_request(client, "/etcdserverpb.KV/Put", NULL, false, false);
    http2_client_data(client, id, view_of_text("0123456789"), true);
    http2_client_ping(client);
    struct buffer wire = {0};
    http2_client_take(client, &wire);
    http2_client_destroy(&client);

    struct http2_shared *shared = http2_shared_create(&callbacks, &limits);
    struct buffer out = {0};
    for (size_t at = 0; at < wire.size; at++) {
        for (unsigned flip = 0; flip < 256; flip += 51) { /* 0: only truncate */
            struct owner owner = {.consume = true, .echo = true};
            struct http2 *server = http2_create(shared, &owner);
            uint8_t before = wire.data[at];
            wire.data[at] = (uint8_t)(before ^ flip);
            enum err error = http2_feed(server, view_of(wire.data, flip == 0 ? at : wire.size), 1);
            CU_ASSERT_TRUE(error == OK || error == ERR_PROTOCOL);
            wire.data[at] = before;
            out.size = 0;
            while (http2_take(server, &out, SIZE_MAX)) {}
            http2_destroy(&server);
            CU_ASSERT_EQUAL(owner.requests, owner.closed); /* invariant 1 */
            buffer_free(&owner.body);
        }
    }
    buffer_free(&out);
    buffer_free(&wire);
    http2_shared_destroy(&shared);
}

/* A client that opens and cancels streams faster than any real one is disconnected ("rapid reset"). A burst that real
 * clients have, for example after a restart with many watches, is allowed. */
static void rapid_reset_ends_the_connection(void)
{
    struct pair p;
    pair_open(&p);
    pump(&p);
    for (int i = 0; i < HTTP2_RESETS_BURST; i++) {
        int32_t id = http2_client_request(p.client, "/a.B/C", NULL, false, false);
        pump(&p);
        http2_client_reset(p.client, id, HTTP2_CANCEL);
        pump(&p);
    }
    CU_ASSERT_EQUAL(p.owner.closed, HTTP2_RESETS_BURST);
    CU_ASSERT_EQUAL(http2_client_go_away(p.client), -1);

    /* the debt shrinks at a steady rate: a second later the same number is allowed again */
    p.now_us += 1000000;
    for (int i = 0; i < HTTP2_RESETS_PER_SECOND; i++) {
        int32_t id = http2_client_request(p.client, "/a.B/C", NULL, false, false);
        pump(&p);
        http2_client_reset(p.client, id, HTTP2_CANCEL);
        pump(&p);
    }
    CU_ASSERT_EQUAL(http2_client_go_away(p.client), -1);

    int32_t id = http2_client_request(p.client, "/a.B/C", NULL, false, false);
    pump(&p);
    http2_client_reset(p.client, id, HTTP2_CANCEL);
    pump(&p);
    CU_ASSERT_EQUAL(http2_client_go_away(p.client), HTTP2_ENHANCE_YOUR_CALM);
    CU_ASSERT_TRUE(http2_is_over(p.server));
    pair_close(&p);
}

/* Give the stream more credit than the protocol allows (RFC 9113 §6.9.1). */
static void overflow_window(struct pair *p, int32_t id)
{
    uint8_t frame[] = {0, 0, 4, 8, 0, 0, 0, (uint8_t)(id >> 8), (uint8_t)id, 0x7f, 0xff, 0xff, 0xff};
    CU_ASSERT_EQUAL(http2_feed(p->server, view_of(frame, sizeof frame), p->now_us), OK);
}

/* The owner resets the stream because of an error that the engine does not check, such as an invalid timeout. */
static void offend_owner(struct pair *p, int32_t id)
{
    CU_ASSERT_EQUAL(p->owner.last->id, id);
    http2_reset(p->owner.last, HTTP2_PROTOCOL_ERROR);
}

/* A client that makes the server reset its streams ("made you reset") is stopped like one that resets them itself. */
static void resets_by_the_server_count(void)
{
    void (*const ways[])(struct pair * p, int32_t id) = {overflow_window, offend_owner};
    for (size_t way = 0; way < ARRAY_COUNT(ways); way++) {
        struct pair p;
        pair_open(&p);
        pump(&p);
        for (int i = 0; i <= HTTP2_RESETS_BURST; i++) {
            CU_ASSERT_EQUAL(http2_client_go_away(p.client), -1);
            int32_t id = http2_client_request(p.client, "/a.B/C", NULL, false, false);
            pump(&p);
            ways[way](&p, id);
            pump(&p);
        }
        CU_ASSERT_EQUAL(p.owner.closed, HTTP2_RESETS_BURST + 1);
        CU_ASSERT_EQUAL(http2_client_go_away(p.client), HTTP2_ENHANCE_YOUR_CALM);
        CU_ASSERT_TRUE(http2_is_over(p.server));
        pair_close(&p);
    }
}

/* An answer that is complete before its request also ends with a reset, which does not count. */
static void early_answers_do_not_count(void)
{
    struct pair p;
    pair_open(&p);
    pump(&p);
    for (int i = 0; i <= HTTP2_RESETS_BURST; i++) {
        (void)http2_client_request(p.client, "/a.B/C", NULL, false, false);
        pump(&p);
        answer(p.owner.last, view_of_text("no"));
        pump(&p);
    }
    CU_ASSERT_EQUAL(p.owner.closed, HTTP2_RESETS_BURST + 1);
    CU_ASSERT_EQUAL(http2_client_go_away(p.client), -1);
    pair_close(&p);
}

/* A header above the limit is reported to the owner, and the connection continues. */
static void header_list_is_bounded(void)
{
    struct pair p;
    pair_open(&p);
    p.owner.echo = true;
    char *value = mem_alloc(9001);
    memset(value, 'v', 9000);
    value[9000] = 0;
    const struct http2_client_header big[] = {{"a", value}, {"b", value}, {"c", value}, {"d", value}, {NULL, NULL}};
    (void)http2_client_request(p.client, "/a.B/C", big, false, true);
    pump(&p);
    CU_ASSERT_EQUAL(p.owner.requests, 1);
    CU_ASSERT_TRUE(p.owner.too_large);
    int32_t fine = http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    CU_ASSERT_EQUAL(p.owner.requests, 2);
    CU_ASSERT_FALSE(p.owner.too_large);
    CU_ASSERT_STRING_EQUAL(http2_client_answer(p.client, fine)->grpc_status, "0");
    mem_free(value);
    pair_close(&p);
}

/* A header that does not end is not read for ever. It has one field in the table and then the index of that 8000 times:
 * one byte each on the wire, and 41 by the RFC's count. */
static void header_flood_ends_the_connection(void)
{
    struct pair p;
    pair_open(&p);
    static const uint8_t field[] = "\x40\x04name\x05value";
    enum { TIMES = 8000, BLOCK = sizeof field - 1 + TIMES };
    struct buffer wire = {0};
    buffer_append(&wire, HTTP2_PREFACE, HTTP2_PREFACE_BYTES);
    buffer_append(&wire, "\0\0\0\4\0\0\0\0\0", 9);
    const uint8_t head[9] = {0, BLOCK >> 8, BLOCK & 0xff, 1, 5, 0, 0, 0, 1};
    buffer_append(&wire, head, sizeof head);
    buffer_append(&wire, field, sizeof field - 1);
    memset(buffer_extend(&wire, TIMES), 0xbe, TIMES);
    CU_ASSERT_EQUAL(http2_feed(p.server, view_of(wire.data, wire.size), p.now_us), OK);
    wire.size = 0;
    while (http2_take(p.server, &wire, SIZE_MAX)) {}
    CU_ASSERT_TRUE(http2_client_feed(p.client, view_of(wire.data, wire.size)));
    CU_ASSERT_EQUAL(p.owner.requests, 0);
    CU_ASSERT_EQUAL(http2_client_go_away(p.client), HTTP2_ENHANCE_YOUR_CALM);
    CU_ASSERT_TRUE(http2_is_over(p.server));
    buffer_free(&wire);
    pair_close(&p);
}

/* SETTINGS announces the limit for streams. One more is refused without a callback. */
static void streams_are_bounded(void)
{
    struct pair p = {.owner = {.consume = true}, .now_us = 1000000};
    const struct http2_limits few = {.streams_max = 2, .header_bytes_max = 32768};
    p.shared = http2_shared_create(&callbacks, &few);
    p.server = http2_create(p.shared, &p.owner);
    p.client = http2_client_create();
    for (size_t i = 0; i < 2; i++) {
        (void)http2_client_request(p.client, "/a.B/C", NULL, false, false);
    }
    pump(&p);
    CU_ASSERT_EQUAL(http2_stream_count(p.server), 2);
    int32_t third = http2_client_request(p.client, "/a.B/C", NULL, false, false);
    pump(&p); /* a well-behaved client waits */
    CU_ASSERT_EQUAL(p.owner.requests, 2);
    CU_ASSERT_EQUAL(http2_stream_count(p.server), 2);
    CU_ASSERT_FALSE(http2_client_answer(p.client, third)->closed);
    http2_reset(p.owner.last, HTTP2_NO_ERROR);
    pump(&p);
    CU_ASSERT_EQUAL(p.owner.requests, 3);
    pair_close(&p);
}

/* The client owes its SETTINGS, and later the rest of a header. */
static void partial_until_complete(void)
{
    struct pair p;
    pair_open(&p);
    CU_ASSERT_TRUE(http2_is_partial(p.server));
    (void)http2_client_request(p.client, "/a.B/C", NULL, false, false);
    struct buffer wire = {0};
    http2_client_take(p.client, &wire);
    /* preface and SETTINGS, then HEADERS byte by byte */
    size_t settled = 0;
    for (size_t at = 0; at < wire.size; at++) {
        CU_ASSERT_EQUAL(http2_feed(p.server, view_of(wire.data + at, 1), p.now_us), OK);
        if (settled == 0 && !http2_is_partial(p.server)) {
            settled = at;
        }
        CU_ASSERT_TRUE(settled != 0 || at < 200);
    }
    CU_ASSERT_TRUE(settled > HTTP2_PREFACE_BYTES);
    CU_ASSERT_FALSE(http2_is_partial(p.server));
    CU_ASSERT_EQUAL(p.owner.requests, 1);
    buffer_free(&wire);
    pair_close(&p);
}

/* An answer in pieces is not complete, but the client must still read what waits. */
static void pieces_are_to_be_read(void)
{
    struct pair p;
    struct buffer wire = {0};
    pair_open(&p);
    uint8_t *data = mem_zalloc(300000);
    (void)http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    struct http2_stream *s = p.owner.last;
    http2_respond(s, header_200, 2, false);
    http2_in_pieces(s);
    for (int piece = 0; piece < 2; piece++) {
        struct http2_chunk *chunk = chunk_of(view_of(data, 300000));
        http2_write(s, &chunk);
        CU_ASSERT_EQUAL(http2_unread_answers(p.server), 1);
        wire.size = 0;
        while (http2_take(p.server, &wire, SIZE_MAX)) {}
        CU_ASSERT_EQUAL(http2_unread_answers(p.server), 1); /* the client's window is full */
        CU_ASSERT_TRUE(http2_client_feed(p.client, view_of(wire.data, wire.size)));
        pump(&p);
        CU_ASSERT_EQUAL(http2_unread_answers(p.server), 0);
    }
    http2_finish(s, "0", view_of(NULL, 0));
    CU_ASSERT_EQUAL(http2_unread_answers(p.server), 0);
    pump(&p);
    CU_ASSERT_EQUAL(p.owner.closed, 1);
    buffer_free(&wire);
    mem_free(data);
    pair_close(&p);
}

/* Owners are told once when a queue falls to their mark. Finished answers that wait for the client's window are
 * counted. */
static void queues_are_watched(void)
{
    struct pair p;
    pair_open(&p);
    uint8_t *data = mem_zalloc(300000);
    (void)http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    struct http2_stream *s = p.owner.last;
    http2_respond(s, header_200, 2, false);
    struct http2_chunk *chunk = chunk_of(view_of(data, 300000));
    http2_write(s, &chunk);
    http2_want_drained(s, 100000);
    struct buffer wire = {0};
    while (http2_take(p.server, &wire, SIZE_MAX)) {}
    CU_ASSERT_EQUAL(p.owner.drained, 0); /* the client's first window is 64 KiB */
    CU_ASSERT_TRUE(s->queued_bytes > 200000);
    CU_ASSERT_EQUAL(http2_unread_answers(p.server), 0);
    CU_ASSERT_TRUE(http2_client_feed(p.client, view_of(wire.data, wire.size)));
    pump(&p);
    CU_ASSERT_EQUAL(p.owner.drained, 1);
    CU_ASSERT_TRUE(p.owner.drained_at <= 100000);
    CU_ASSERT_EQUAL(s->queued_bytes, 0);
    /* if the mark is already reached, the callback comes with the next bytes taken */
    http2_want_drained(s, 5);
    CU_ASSERT_EQUAL(p.owner.drained, 1);
    pump(&p);
    CU_ASSERT_EQUAL(p.owner.drained, 2);

    chunk = chunk_of(view_of(data, 300000));
    http2_write(s, &chunk);
    http2_finish(s, "0", view_of(NULL, 0));
    CU_ASSERT_EQUAL(http2_unread_answers(p.server), 1);
    wire.size = 0;
    while (http2_take(p.server, &wire, SIZE_MAX)) {}
    CU_ASSERT_EQUAL(http2_unread_answers(p.server), 1);
    CU_ASSERT_TRUE(http2_client_feed(p.client, view_of(wire.data, wire.size)));
    pump(&p);
    CU_ASSERT_EQUAL(http2_unread_answers(p.server), 0);
    CU_ASSERT_EQUAL(p.owner.closed, 1);

    /* a stream that is reset, or ends with its connection, no longer counts, and there is no callback */
    for (size_t i = 0; i < 2; i++) {
        (void)http2_client_request(p.client, "/a.B/C", NULL, false, true);
        pump(&p);
        s = p.owner.last;
        http2_respond(s, header_200, 2, false);
        chunk = chunk_of(view_of(data, 300000));
        http2_write(s, &chunk);
        http2_want_drained(s, 0);
        http2_finish(s, "0", view_of(NULL, 0));
        CU_ASSERT_EQUAL(http2_unread_answers(p.server), 1);
        if (i == 0) {
            http2_reset(s, HTTP2_CANCEL);
            CU_ASSERT_EQUAL(http2_unread_answers(p.server), 0);
            pump(&p);
        }
    }
    CU_ASSERT_EQUAL(p.owner.drained, 2);
    buffer_free(&wire);
    mem_free(data);
    pair_close(&p);
}

/* Owners that ask again in every callback get one callback per piece of output, and what they write leaves at once.
 * (Found by fuzzing: http2_take did not return.) */
static void who_is_told_asks_again(void)
{
    struct pair p;
    pair_open(&p);
    (void)http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    struct http2_stream *s = p.owner.last;
    http2_respond(s, header_200, 2, false);
    p.owner.want_again = true;
    p.owner.write_at = 1;
    http2_want_drained(s, 10);
    struct buffer wire = {0};
    CU_ASSERT_FALSE(http2_take(p.server, &wire, SIZE_MAX));
    CU_ASSERT_EQUAL(p.owner.drained, 2);
    CU_ASSERT_EQUAL(s->queued_bytes, 0); /* "more" was sent */
    size_t before = p.owner.drained;
    CU_ASSERT_FALSE(http2_take(p.server, &wire, SIZE_MAX));
    CU_ASSERT_EQUAL(p.owner.drained, before + 1);
    buffer_free(&wire);
    pair_close(&p);
}

/* A path that is too long for its place is cut, and `cut` is set. */
static void long_path_is_cut(void)
{
    struct pair p;
    pair_open(&p);
    char path[1000];
    memset(path, 'p', sizeof path);
    path[0] = '/';
    path[sizeof path - 1] = 0;
    (void)http2_client_request(p.client, path, NULL, false, true);
    pump(&p);
    CU_ASSERT_EQUAL(strlen(p.owner.path), HTTP2_PATH_MAX);
    CU_ASSERT_TRUE(p.owner.cut);
    pair_close(&p);
}

/* A client's RST_STREAM closes the stream and drops its output. Streams that are open when the connection ends get
 * their `closed` too (invariant 1). */
static void resets_and_destruction_close_streams(void)
{
    struct pair p;
    pair_open(&p);
    uint8_t *data = mem_zalloc(500000);
    int32_t id = http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    http2_respond(p.owner.last, header_200, 2, false);
    struct http2_chunk *chunk = chunk_of(view_of(data, 500000));
    http2_write(p.owner.last, &chunk);
    struct buffer some = {0};
    (void)http2_take(p.server, &some, 20000);
    http2_client_reset(p.client, id, HTTP2_CANCEL);
    pump(&p);
    CU_ASSERT_EQUAL(p.owner.closed, 1);
    CU_ASSERT_PTR_NULL(p.owner.last);

    (void)http2_client_request(p.client, "/a.B/C", NULL, false, false);
    (void)http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    http2_respond(p.owner.last, header_200, 2, false);
    chunk = chunk_of(view_of(data, 500000));
    http2_write(p.owner.last, &chunk);
    CU_ASSERT_EQUAL(http2_stream_count(p.server), 2);
    http2_destroy(&p.server);
    CU_ASSERT_EQUAL(p.owner.closed, 3);
    buffer_free(&some);
    mem_free(data);
    pair_close(&p);
}

/* The owner gives up a stream, also one whose trailers are already queued. */
static void owner_resets_streams(void)
{
    struct pair p;
    pair_open(&p);
    int32_t first = http2_client_request(p.client, "/a.B/C", NULL, false, false);
    pump(&p);
    http2_reset(p.owner.last, HTTP2_PROTOCOL_ERROR);
    pump(&p);
    CU_ASSERT_EQUAL(http2_client_answer(p.client, first)->code, HTTP2_PROTOCOL_ERROR);
    CU_ASSERT_EQUAL(p.owner.closed, 1);

    int32_t second = http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    struct http2_stream *s = p.owner.last;
    http2_respond(s, header_200, 2, false);
    struct http2_chunk *chunk = chunk_of(view_of_text("x"));
    http2_write(s, &chunk);
    http2_finish(s, "2", view_of_text("a message that must outlive the reset"));
    struct buffer some = {0};
    while (some.size < 30 && http2_take(p.server, &some, some.size + 1)) {}
    http2_reset(s, HTTP2_INTERNAL_ERROR);
    CU_ASSERT_TRUE(http2_client_feed(p.client, view_of(some.data, some.size)));
    pump(&p);
    CU_ASSERT_TRUE(http2_client_answer(p.client, second)->closed);
    CU_ASSERT_EQUAL(p.owner.closed, 2);
    buffer_free(&some);
    pair_close(&p);
}

/* GOAWAY: open streams are answered, and new ones are refused. */
/* The GOAWAY is decided, but not sent yet. A request that arrives now is above the stream that it names, so gRPC sends it
 * again. It must not be carried out here (trap 51). */
static void a_request_before_the_go_away_leaves_is_ignored(void)
{
    struct pair p;
    pair_open(&p);
    pump(&p);
    int32_t late = http2_client_unary(p.client, "/a.B/C", view_of_text("a write"), NULL);
    struct buffer crossing = {0};
    http2_client_take(p.client, &crossing);
    http2_go_away(p.server, HTTP2_NO_ERROR);
    CU_ASSERT_EQUAL(http2_feed(p.server, view_of(crossing.data, crossing.size), p.now_us), OK);
    pump(&p);
    CU_ASSERT_EQUAL(http2_client_answer(p.client, late)->code, 7); /* REFUSED_STREAM */
    CU_ASSERT_EQUAL(p.owner.requests, 0);
    CU_ASSERT_TRUE(http2_is_over(p.server));
    buffer_free(&crossing);
    pair_close(&p);
}

static void go_away_finishes_what_is_open(void)
{
    struct pair p;
    pair_open(&p);
    int32_t open = http2_client_request(p.client, "/a.B/C", NULL, false, true);
    pump(&p);
    struct http2_stream *s = p.owner.last;
    int32_t late = http2_client_request(p.client, "/a.B/D", NULL, false, true);
    struct buffer crossing = {0};
    http2_client_take(p.client, &crossing); /* sent before the client gets the GOAWAY */
    http2_go_away(p.server, HTTP2_NO_ERROR);
    struct buffer out = {0};
    (void)http2_take(p.server, &out, SIZE_MAX);
    CU_ASSERT_EQUAL(http2_feed(p.server, view_of(crossing.data, crossing.size), p.now_us), OK);
    CU_ASSERT_TRUE(http2_client_feed(p.client, view_of(out.data, out.size)));
    CU_ASSERT_EQUAL(p.owner.requests, 1);
    CU_ASSERT_EQUAL(http2_client_go_away(p.client), HTTP2_NO_ERROR);
    CU_ASSERT_TRUE(http2_client_answer(p.client, late)->closed);
    CU_ASSERT_EQUAL(http2_client_answer(p.client, late)->code, 7); /* REFUSED_STREAM: the client may retry */
    answer(s, view_of_text("in time"));
    pump(&p);
    CU_ASSERT_TRUE(body_is(http2_client_answer(p.client, open), view_of_text("in time")));
    CU_ASSERT_TRUE(http2_is_over(p.server));
    buffer_free(&crossing);
    buffer_free(&out);
    pair_close(&p);
}

/* A ping is answered. A client that sends many and reads nothing is disconnected. */
static void pings_are_answered_and_bounded(void)
{
    struct pair p;
    pair_open(&p);
    http2_client_ping(p.client);
    pump(&p);
    CU_ASSERT_EQUAL(http2_client_ping_acks(p.client), 1);

    static const uint8_t ping[17] = {0, 0, 8, 6, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8};
    enum err error = OK;
    size_t count = 0;
    while (error == OK && count < 100000) {
        error = http2_feed(p.server, view_of(ping, sizeof ping), p.now_us);
        count++;
    }
    CU_ASSERT_EQUAL(error, ERR_PROTOCOL);
    pair_close(&p);
}

/* The connections of a thread share a pool of streams. A reused stream has nothing of the previous one. */
static void pooled_streams_are_clean(void)
{
    struct pair p;
    pair_open(&p);
    p.owner.echo = true;
    const struct http2_client_header more[] = {
        {"grpc-timeout", "5S"}, {"hasleader", "true"}, {"grpc-encoding", "gzip"}, {NULL, NULL}};
    (void)http2_client_request(p.client, "/first", more, false, true);
    pump(&p);
    CU_ASSERT_STRING_EQUAL(p.owner.grpc_timeout, "5S");
    (void)http2_client_request(p.client, "/second", NULL, false, true);
    pump(&p);
    CU_ASSERT_STRING_EQUAL(p.owner.path, "/second");
    CU_ASSERT_STRING_EQUAL(p.owner.grpc_timeout, "");
    CU_ASSERT_FALSE(p.owner.has_leader);
    pair_close(&p);
}

static void many_timeouts_do_not_end_the_connection(void)
{
    struct pair p;
    int32_t ids[900];
    pair_open(&p);
    pump(&p);
    for (int round = 0; round < 4; round++) {
        for (size_t i = 0; i < ARRAY_COUNT(ids); i++) {
            ids[i] = http2_client_request(p.client, "/a.B/C", NULL, false, false);
        }
        pump(&p);
        p.now_us += 300000;
        for (size_t i = 0; i < ARRAY_COUNT(ids); i++) {
            http2_client_reset(p.client, ids[i], HTTP2_CANCEL);
        }
        pump(&p);
        CU_ASSERT_EQUAL_FATAL(http2_client_go_away(p.client), -1);
    }
    CU_ASSERT_TRUE(p.owner.closed > HTTP2_RESETS_BURST + 2 * HTTP2_RESETS_PER_SECOND);
    pair_close(&p);
}

SUITE("net http2", TEST(answers_with_header_data_and_trailers), TEST(reads_byte_by_byte),
      TEST(header_only_answer_before_the_body), TEST(takes_lenient_headers), TEST(large_answer_through_windows),
      TEST(output_is_taken_in_portions), TEST(streams_incrementally), TEST(windows_reopen_as_consumed),
      TEST(garbage_is_an_error), TEST(truncations_and_flips_are_survived), TEST(rapid_reset_ends_the_connection),
      TEST(resets_by_the_server_count), TEST(early_answers_do_not_count), TEST(header_list_is_bounded),
      TEST(header_flood_ends_the_connection), TEST(streams_are_bounded), TEST(partial_until_complete),
      TEST(pieces_are_to_be_read), TEST(queues_are_watched), TEST(who_is_told_asks_again), TEST(long_path_is_cut),
      TEST(resets_and_destruction_close_streams), TEST(owner_resets_streams), TEST(go_away_finishes_what_is_open),
      TEST(a_request_before_the_go_away_leaves_is_ignored), TEST(pings_are_answered_and_bounded),
      TEST(pooled_streams_are_clean), TEST(many_timeouts_do_not_end_the_connection))
