/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_http1_strict.c: a request that two programs could read differently is refused, so that a proxy in front of
 * the node and the node always agree where a request ends (RFC 9112 §11.2, "request smuggling").
 */
#include "base.h"
#include "suite.h"

#include "net/http1.h"

#define HOST    "Host: a\r\n"
#define POST    "POST /v HTTP/1.1\r\n" HOST
#define CHUNKED POST "Transfer-Encoding: chunked\r\n\r\n"

struct owner {
    struct http1 *h;
    size_t requests, ended;
    struct buffer body;
    char target[64];
};

static void on_request(void *context, const struct http1_request *request)
{
    struct owner *o = context;
    (void)snprintf(o->target, sizeof o->target, "%.*s", (int)request->target.size, (const char *)request->target.data);
    o->requests++;
}

static void on_data(void *context, struct view piece)
{
    struct owner *o = context;
    buffer_append(&o->body, piece.data, piece.size);
}

static void on_ended(void *context)
{
    struct owner *o = context;
    struct http1_answer answer = {.status = 204};
    o->ended++;
    http1_respond(o->h, &answer);
}

static const struct http1_callbacks callbacks = {.request = on_request, .data = on_data, .ended = on_ended};

struct sent {
    size_t requests, ended;
    int status; /* of the last answer */
    bool over;
    char body[64];
    char target[64];
};

/* Feed the bytes to an engine in pieces of this size, and return what it did. */
static struct sent send_pieces(struct view bytes, size_t piece)
{
    struct owner owner = {0};
    struct buffer out = {0};
    owner.h = http1_create(&callbacks, &owner, &out);
    while (bytes.size > 0 && !http1_is_over(owner.h)) {
        struct view in = view_of(bytes.data, bytes.size < piece ? bytes.size : piece);
        size_t before = in.size;
        http1_feed(owner.h, &in);
        bytes = view_of(bytes.data + before - in.size, bytes.size - (before - in.size));
    }
    struct sent sent = {.requests = owner.requests, .ended = owner.ended, .over = http1_is_over(owner.h)};
    memcpy(sent.target, owner.target, sizeof sent.target);
    if (owner.body.size > 0) {
        (void)snprintf(sent.body, sizeof sent.body, "%.*s", (int)owner.body.size, (const char *)owner.body.data);
    }
    buffer_append(&out, "", 1);
    for (const char *at = (const char *)out.data; (at = strstr(at, "HTTP/1.1 ")) != NULL; at++) {
        (void)sscanf(at, "HTTP/1.1 %d", &sent.status);
    }
    http1_destroy(&owner.h);
    buffer_free(&owner.body);
    buffer_free(&out);
    return sent;
}

struct example {
    const char *bytes;
    size_t size;
    int status;
};
#define EXAMPLE(status, text)          \
    {                                  \
        text, sizeof(text) - 1, status \
    }

/* Each example is refused, whole and byte by byte, and what follows it is never read as a request. */
static void refuses(const struct example *examples, size_t count)
{
    static const char next[] = "GET /smuggled HTTP/1.1\r\n" HOST "\r\n";
    for (size_t i = 0; i < count; i++) {
        struct buffer bytes = {0};
        buffer_append(&bytes, examples[i].bytes, examples[i].size);
        buffer_append(&bytes, next, sizeof next - 1);
        for (size_t piece = 1; piece <= bytes.size; piece += bytes.size - 1) {
            struct sent sent = send_pieces(view_of(bytes.data, bytes.size), piece);
            if (sent.status != examples[i].status || sent.ended != 0 || !sent.over) {
                printf("\n    %d instead of %d, %zu requests: %s\n", sent.status, examples[i].status, sent.ended,
                       examples[i].bytes);
            }
            CU_ASSERT_EQUAL(sent.status, examples[i].status);
            CU_ASSERT_EQUAL(sent.ended, 0);
            CU_ASSERT_TRUE(sent.over);
        }
        buffer_free(&bytes);
    }
}

static void refuses_an_unclear_length(void)
{
    static const struct example examples[] = {
        EXAMPLE(400, POST "Content-Length : 3\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length\t: 3\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length: +3\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length: -3\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length: 3, 3\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length: 3 3\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length: 0x3\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length: \r\n\r\n"),
        EXAMPLE(400, POST "Content-Length: 18446744073709551615\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "Content-Length: 18446744073709551619\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length: 3\r\nContent-Length: 3\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length: 3\r\nContent-Length: 4\r\n\r\nabcd"),
        EXAMPLE(400, POST "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n"),
    };
    refuses(examples, ARRAY_COUNT(examples));
}

static void refuses_an_unclear_transfer_encoding(void)
{
    static const struct example examples[] = {
        EXAMPLE(400, POST "Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "Transfer-Encoding: chunked\r\nTransfer-Encoding: x\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "Transfer-Encoding: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "Transfer-Encoding: chunked, chunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "Transfer-Encoding: \vchunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "Transfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(501, POST "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, "POST /v HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
    };
    refuses(examples, ARRAY_COUNT(examples));
}

static void refuses_unclear_lines(void)
{
    static const struct example examples[] = {
        EXAMPLE(400, POST "X: a\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "X: a\nContent-Length: 3\r\n\r\nabc"),
        EXAMPLE(400, POST "Content-Length: 3\n\nabc"),
        EXAMPLE(400, POST "X: a\rTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
        EXAMPLE(400, POST "X: a\r\n\rContent-Length: 3\r\n\r\nabc"),
        EXAMPLE(400, POST "X: a\r\n b\r\n\r\n"),
        EXAMPLE(400, POST "X: a\r\n\tb\r\n\r\n"),
        EXAMPLE(400, POST " X: a\r\n\r\n"),
        EXAMPLE(400, POST "X Y: a\r\n\r\n"),
        EXAMPLE(400, POST "X\r\n\r\n"),
        EXAMPLE(400, POST ": a\r\n\r\n"),
        EXAMPLE(400, POST "X: a\0b\r\n\r\n"),
        EXAMPLE(400, "GET  /v HTTP/1.1\r\n" HOST "\r\n"),
        EXAMPLE(400, "GET /v HTTP/1.1 \r\n" HOST "\r\n"),
        EXAMPLE(400, "GET /v\tw HTTP/1.1\r\n" HOST "\r\n"),
        EXAMPLE(400, " GET /v HTTP/1.1\r\n" HOST "\r\n"),
        EXAMPLE(400, "\rGET /v HTTP/1.1\r\n" HOST "\r\n"),
        EXAMPLE(400, "GET /v\r\n\r\n"),
        EXAMPLE(400, "GET /v RTSP/1.0\r\n\r\n"),
        EXAMPLE(400, "GET /v HXXX/1.1\r\n\r\n"),
        EXAMPLE(400, "GET \xc3\xa4/v HTTP/1.1\r\n\r\n"),
        EXAMPLE(400, "QUERY /v HTTP/1.1\r\n\r\n"),
        EXAMPLE(400, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
        EXAMPLE(505, "GET /v HTTP/9.9\r\n" HOST "\r\n"),
    };
    refuses(examples, ARRAY_COUNT(examples));
}

static void refuses_unclear_chunks(void)
{
    static const struct example examples[] = {
        EXAMPLE(400, CHUNKED "3\nabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "3\rXabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "3;a\rb\r\nabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "3;a\nabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "3 \r\nabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED " 3\r\nabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "0x3\r\nabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "-3\r\nabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "\r\nabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "10000000000000003\r\nabc\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "3\r\nabcXX0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "3\r\nabc\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "3\r\nabcd\r\n0\r\n\r\n"),
        EXAMPLE(400, CHUNKED "0\n\n"),
        EXAMPLE(400, CHUNKED "0\r\nX : y\r\n\r\n"),
        EXAMPLE(400, CHUNKED "0\r\nX: a\r\n b\r\n\r\n"),
        EXAMPLE(400, CHUNKED "0\r\nX: a\nY: b\r\n\r\n"),
    };
    refuses(examples, ARRAY_COUNT(examples));
}

/* Extensions and trailers are skipped, up to a limit. */
static void bounds_what_is_read_past(void)
{
    static const char *const beginnings[] = {CHUNKED "3;a=", CHUNKED "0\r\nX: "};
    for (size_t i = 0; i < ARRAY_COUNT(beginnings); i++) {
        struct buffer bytes = {0};
        buffer_append(&bytes, beginnings[i], strlen(beginnings[i]));
        for (size_t k = 0; k < 32 * 1024; k++) {
            buffer_append(&bytes, "a", 1);
        }
        struct sent sent = send_pieces(view_of(bytes.data, bytes.size), 4096);
        CU_ASSERT_EQUAL(sent.status, 400);
        CU_ASSERT_TRUE(sent.over);
        buffer_free(&bytes);
    }
}

static void takes_what_is_well_formed(void)
{
    static const struct {
        const char *bytes, *body;
    } examples[] = {
        {POST "Content-Length: 3\r\n\r\nabc", "abc"},
        {POST "Content-Length:3  \r\n\r\nabc", "abc"},
        {POST "transfer-encoding:\tChunked \r\n\r\n3\r\nabc\r\n0\r\n\r\n", "abc"},
        {CHUNKED "03\r\nabc\r\nB\r\n0123456789a\r\n000\r\n\r\n", "abc0123456789a"},
        {CHUNKED "3;a=\"b c\"\r\nabc\r\n0;x\r\n\r\n", "abc"},
        {CHUNKED "3 ; a\r\nabc\r\n0\r\nX: y\r\nZ:\r\n\r\n", "abc"},
        {"\r\n\r\n" POST "X:\r\nY: \xc3\xa4\r\n\r\n", ""},
    };
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        struct buffer twice = {0};
        buffer_append(&twice, examples[i].bytes, strlen(examples[i].bytes));
        buffer_append(&twice, examples[i].bytes, strlen(examples[i].bytes));
        char expected[64];
        (void)snprintf(expected, sizeof expected, "%s%s", examples[i].body, examples[i].body);
        for (size_t piece = 1; piece <= twice.size; piece++) {
            struct sent sent = send_pieces(view_of(twice.data, twice.size), piece);
            if (sent.ended != 2) {
                printf("\n    %d at pieces of %zu: %s\n", sent.status, piece, examples[i].bytes);
            }
            CU_ASSERT_EQUAL(sent.ended, 2);
            CU_ASSERT_EQUAL(sent.status, 204);
            CU_ASSERT_STRING_EQUAL(sent.body, expected);
        }
        buffer_free(&twice);
    }
}

/* `printf 'GET /health HTTP/1.0\n\n' | nc` sends a request without a body: it is answered, and the connection ends. */
static void answers_bare_line_feeds_once(void)
{
    static const char request[] = "GET /health HTTP/1.1\nHost: a\n\n";
    struct buffer twice = {0};
    buffer_append(&twice, request, sizeof request - 1);
    buffer_append(&twice, request, sizeof request - 1);
    struct sent sent = send_pieces(view_of(twice.data, twice.size), twice.size);
    CU_ASSERT_EQUAL(sent.status, 204);
    CU_ASSERT_EQUAL(sent.ended, 1);
    CU_ASSERT_TRUE(sent.over);
    buffer_free(&twice);
}

/* curl does not percent-encode a query, and llhttp alone would reject it. */
static void keeps_utf8_in_the_target(void)
{
    struct view request = view_of_text("GET /\xc3\xa4/v?k=\xc3\xb6 HTTP/1.1\r\n" HOST "\r\n");
    for (size_t piece = 1; piece <= request.size; piece++) {
        struct sent sent = send_pieces(request, piece);
        CU_ASSERT_EQUAL(sent.status, 204);
        CU_ASSERT_STRING_EQUAL(sent.target, "/\xc3\xa4/v?k=\xc3\xb6");
    }
}

SUITE("net http1 strict", TEST(refuses_an_unclear_length), TEST(refuses_an_unclear_transfer_encoding),
      TEST(refuses_unclear_lines), TEST(refuses_unclear_chunks), TEST(bounds_what_is_read_past),
      TEST(takes_what_is_well_formed), TEST(answers_bare_line_feeds_once), TEST(keeps_utf8_in_the_target))
