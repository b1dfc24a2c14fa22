/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http1.c: see http1.h. llhttp parses RFC 9112.
 *
 * http1_strict stops at the end of every request, so one run of the parser sees at most one. `request` and `data` are
 * called inside a run, `ended` after it.
 */
#include "http1.h"

#include "http1_strict.h"
#include "text.h"

#include <llhttp.h>
#include <stdio.h>
#include <string.h>

enum input {
    INPUT_IDLE,   /* between requests */
    INPUT_HEADER, /* part of a header has arrived */
    INPUT_BODY,   /* the owner has the request; its body is arriving */
    INPUT_ENDED,  /* the request is complete */
};

enum output {
    OUTPUT_NOTHING,
    OUTPUT_BEGUN, /* the answer is sent in pieces */
    OUTPUT_FINISHED,
};

struct http1 {
    llhttp_t parser;
    struct http1_strict strict; /* checks each byte before the parser gets it */
    const struct http1_callbacks *callbacks;
    void *context;
    struct buffer *out;

    enum input input;
    enum output output;
    size_t header_bytes; /* upper bound of the bytes that the request's header has used so far */
    struct buffer target;
    struct http_fields fields;
    bool in_value;    /* of the current field */
    int refusal;      /* status of the answer to a request that exceeds a limit; 0: none */
    bool feeding;     /* inside http1_feed */
    bool body_stream; /* the body may take as long as its client likes */
    bool wants_continue;
    bool keep_alive;
    bool close_after; /* the connection ends after the current answer */
    bool chunked;     /* the current answer is sent in chunks */
    bool head;
    bool over;
};

static struct http1 *self_of(llhttp_t *parser)
{
    return parser->data;
}

/* ---- what the parser finds -------------------------------------------------------------------------- */

static int on_message_begin(llhttp_t *parser)
{
    struct http1 *h = self_of(parser);
    if (h->input != INPUT_IDLE) {
        return -1; /* the parser and http1_strict disagree about where the previous request ended */
    }
    h->target.size = 0;
    http_fields_clear(&h->fields);
    h->in_value = true; /* the next byte of a name starts a new field */
    h->header_bytes = 0;
    h->input = INPUT_HEADER;
    h->output = OUTPUT_NOTHING;
    h->body_stream = false;
    h->wants_continue = false;
    h->keep_alive = false;
    return 0;
}

static int on_url(llhttp_t *parser, const char *at, size_t size)
{
    struct http1 *h = self_of(parser);
    if (h->target.size + size > HTTP1_TARGET_MAX) {
        h->refusal = HTTP_STATUS_URI_TOO_LONG;
        return -1;
    }
    buffer_append(&h->target, at, size);
    return 0;
}

static int on_header_field(llhttp_t *parser, const char *at, size_t size)
{
    struct http1 *h = self_of(parser);
    if (h->input != INPUT_HEADER) {
        return 0; /* trailers of a chunked body are ignored */
    }
    if (h->in_value && !http_fields_begin(&h->fields)) {
        h->refusal = HTTP_STATUS_REQUEST_HEADER_FIELDS_TOO_LARGE;
        return -1;
    }
    h->in_value = false;
    http_fields_name(&h->fields, view_of(at, size));
    return 0;
}

static int on_header_value(llhttp_t *parser, const char *at, size_t size)
{
    struct http1 *h = self_of(parser);
    if (h->input == INPUT_HEADER) {
        h->in_value = true;
        http_fields_value(&h->fields, view_of(at, size));
    }
    return 0;
}

/* Bytes of body that the header announces. */
static uint64_t body_size(const llhttp_t *parser)
{
    if ((parser->flags & F_CHUNKED) != 0) {
        return HTTP1_LENGTH_UNKNOWN;
    }
    return (parser->flags & F_CONTENT_LENGTH) != 0 ? parser->content_length : 0;
}

/* The status of the answer if the header does not say clearly where the request ends; else 0. */
static int look_at_framing(const struct http1 *h)
{
    struct view coding;
    struct view second;
    size_t at = 0;
    bool coded = http_fields_next(&h->fields, "transfer-encoding", &at, &coding);
    if (coded && (h->parser.http_minor == 0 || http_fields_next(&h->fields, "transfer-encoding", &at, &second))) {
        return HTTP_STATUS_BAD_REQUEST; /* RFC 9112 §6.1 */
    }
    if (coded && (h->parser.flags & F_CHUNKED) == 0) {
        return HTTP_STATUS_BAD_REQUEST; /* RFC 9112 §6.3: the end of the body cannot be determined */
    }
    if (coded && !text_equal_ignoring_case(coding, "chunked")) {
        return HTTP_STATUS_NOT_IMPLEMENTED;
    }
    if ((h->parser.flags & F_CONTENT_LENGTH) != 0 && h->parser.content_length > INT64_MAX) {
        return HTTP_STATUS_BAD_REQUEST; /* llhttp accepts even UINT64_MAX, which stands for a chunked body here */
    }
    /* Other programs may read a bare line feed as part of the line and see different fields. That is harmless only if
     * the request has no body. */
    if (h->strict.bare_line_feed && (coded || (h->parser.flags & F_CONTENT_LENGTH) != 0)) {
        return HTTP_STATUS_BAD_REQUEST;
    }
    return 0;
}

/* The status of the answer if the header as a whole is invalid; else 0. */
static int look_at_header(struct http1 *h)
{
    struct view value;
    size_t at = 0;
    if (h->parser.method > HTTP_SOURCE) {
        return HTTP_STATUS_BAD_REQUEST; /* llhttp also knows the methods of RTSP */
    }
    if (h->parser.http_major != 1) {
        return HTTP_STATUS_HTTP_VERSION_NOT_SUPPORTED;
    }
    int unclear = look_at_framing(h);
    if (unclear != 0) {
        return unclear;
    }
    if (h->parser.method == HTTP_CONNECT) {
        return HTTP_STATUS_METHOD_NOT_ALLOWED;
    }
    if (http_fields_next(&h->fields, "host", &at, &value) && http_fields_next(&h->fields, "host", &at, &value)) {
        return HTTP_STATUS_BAD_REQUEST; /* RFC 9112 §3.2 */
    }
    at = 0;
    if (http_fields_next(&h->fields, "expect", &at, &value)) {
        if (!text_equal_ignoring_case(value, "100-continue")) {
            return HTTP_STATUS_EXPECTATION_FAILED;
        }
        h->wants_continue = h->parser.http_minor > 0;
    }
    return 0;
}

static int on_headers_complete(llhttp_t *parser)
{
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    struct http1 *h = self_of(parser);
    /* ignoring an offer to upgrade declines it (RFC 9110 §7.8) */
    parser->upgrade = 0;
    h->refusal = look_at_header(h);
    if (h->refusal != 0) {
        return -1;
    }
    h->input = INPUT_BODY;
    /* HTTP/1.0 keeps a connection only if both sides ask for it; this server does not */
    h->keep_alive = parser->http_minor > 0 && (parser->flags & F_CONNECTION_CLOSE) == 0 && !h->strict.bare_line_feed;
    h->head = parser->method == HTTP_HEAD;
    struct http1_request request = {
        .method = llhttp_method_name((llhttp_method_t)parser->method),
        .target = view_of(h->target.data, h->target.size),
        .fields = &h->fields,
        .body_size = body_size(parser),
        .is_1_0 = parser->http_minor == 0,
    };
    http1_strict_body(&h->strict, request.body_size);
    h->callbacks->request(h->context, &request);
    if (h->over) {
        return -1;
    }
    if (h->wants_continue && request.body_size > 0 && h->output == OUTPUT_NOTHING) {
        buffer_append(h->out, go_on, sizeof go_on - 1);
    }
    h->wants_continue = false;
    return 0;
}

static int on_body(llhttp_t *parser, const char *at, size_t size)
{
    struct http1 *h = self_of(parser);
    if (size > 0 && h->output != OUTPUT_FINISHED) {
        h->callbacks->data(h->context, view_of(at, size));
    }
    return h->over ? -1 : 0;
}

static int on_message_complete(llhttp_t *parser)
{
    struct http1 *h = self_of(parser);
    h->input = INPUT_ENDED;
    return 0;
}

static const llhttp_settings_t parser_settings = {
    .on_message_begin = on_message_begin,
    .on_url = on_url,
    .on_header_field = on_header_field,
    .on_header_value = on_header_value,
    .on_headers_complete = on_headers_complete,
    .on_body = on_body,
    .on_message_complete = on_message_complete,
};

/* ---- life ------------------------------------------------------------------------------------------- */

static void next_request(struct http1 *h)
{
    h->input = INPUT_IDLE;
    h->header_bytes = 0;
    llhttp_init(&h->parser, HTTP_REQUEST, &parser_settings);
    h->parser.lenient_flags = LENIENT_VERSION; /* an unknown version gets 505; llhttp 8 has no setter for this */
    h->parser.data = h;
}

struct http1 *http1_create(const struct http1_callbacks *callbacks, void *context, struct buffer *out)
{
    struct http1 *h = mem_zalloc(sizeof *h);
    next_request(h);
    h->callbacks = callbacks;
    h->context = context;
    h->out = out;
    return h;
}

void http1_destroy(struct http1 **h)
{
    if (*h == NULL) {
        return;
    }
    buffer_free(&(*h)->target);
    http_fields_free(&(*h)->fields);
    mem_free(*h);
    *h = NULL;
}

/* ---- answers ---------------------------------------------------------------------------------------- */

const char *http1_reason(int status)
{
    static const struct {
        int status;
        const char *text;
    } reasons[] = {
        {200, "OK"},
        {201, "Created"},
        {204, "No Content"},
        {302, "Found"},
        {304, "Not Modified"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {409, "Conflict"},
        {410, "Gone"},
        {412, "Precondition Failed"},
        {413, "Payload Too Large"},
        {414, "URI Too Long"},
        {415, "Unsupported Media Type"},
        {417, "Expectation Failed"},
        {421, "Misdirected Request"},
        {422, "Unprocessable Entity"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {499, "Client Closed Request"}, /* the usual status for gRPC's CANCELED */
        {500, "Internal Server Error"},
        {501, "Not Implemented"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
        {505, "HTTP Version Not Supported"},
        {507, "Insufficient Storage"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(reasons); i++) {
        if (reasons[i].status == status) {
            return reasons[i].text;
        }
    }
    return "Unknown";
}

static void put(struct http1 *h, const char *text)
{
    buffer_append(h->out, text, strlen(text));
}

static void put_field(struct http1 *h, const char *name, struct view value)
{
    put(h, name);
    put(h, ": ");
    if (value.size > 0) {
        ASSERT(memchr(value.data, '\n', value.size) == NULL);
        buffer_append(h->out, value.data, value.size);
    }
    put(h, "\r\n");
}

/* Is what the client still has to send small enough to be read and discarded? */
static bool rest_is_small(const struct http1 *h)
{
    uint64_t left = body_size(&h->parser);
    return h->input == INPUT_ENDED || left == 0 || (left <= HTTP1_DISCARD_MAX && !h->wants_continue);
}

/* Write the status line, the fields except the one that gives the body's length, and the blank line. */
static void put_header(struct http1 *h, const struct http1_answer *answer, bool whole)
{
    char line[64];
    h->close_after = answer->close || !h->keep_alive || (whole && !rest_is_small(h));
    int size = snprintf(line, sizeof line, "HTTP/1.1 %d %s\r\n", answer->status, http1_reason(answer->status));
    ASSERT(size > 0 && (size_t)size < sizeof line);
    put(h, line);
    if (answer->content_type != NULL) {
        put_field(h, "Content-Type", view_of_text(answer->content_type));
    }
    for (size_t i = 0; i < answer->header_count; i++) {
        put_field(h, answer->headers[i].name, answer->headers[i].value);
    }
}

static void answered(struct http1 *h)
{
    h->output = OUTPUT_FINISHED;
    if (h->close_after) {
        h->over = true;
    } else if (h->input == INPUT_ENDED) {
        next_request(h);
    }
}

void http1_respond(struct http1 *h, const struct http1_answer *answer)
{
    ASSERT(h->input == INPUT_BODY || h->input == INPUT_ENDED);
    ASSERT(h->output == OUTPUT_NOTHING);
    bool bodiless = answer->status == 204 || answer->status == 304; /* RFC 9110 §6.4.1 */
    put_header(h, answer, true);
    if (!bodiless) {
        char text[24];
        int size = snprintf(text, sizeof text, "%zu", answer->body.size);
        put_field(h, "Content-Length", view_of(text, (size_t)size));
    }
    put(h, h->close_after ? "Connection: close\r\n\r\n" : "\r\n");
    if (!h->head && !bodiless && answer->body.size > 0) {
        buffer_append(h->out, answer->body.data, answer->body.size);
    }
    answered(h);
}

void http1_begin(struct http1 *h, const struct http1_answer *answer)
{
    ASSERT(h->input == INPUT_BODY || h->input == INPUT_ENDED);
    ASSERT(h->output == OUTPUT_NOTHING);
    put_header(h, answer, false);
    h->chunked = h->parser.http_minor > 0;
    if (h->chunked) {
        put(h, "Transfer-Encoding: chunked\r\n");
    }
    put(h, h->close_after ? "Connection: close\r\n\r\n" : "\r\n");
    h->output = OUTPUT_BEGUN;
}

void http1_write(struct http1 *h, struct view piece)
{
    ASSERT(h->output == OUTPUT_BEGUN);
    if (piece.size == 0 || h->head) {
        return; /* a chunk of zero bytes would end the body */
    }
    if (h->chunked) {
        char line[24];
        (void)snprintf(line, sizeof line, "%zx\r\n", piece.size);
        put(h, line);
    }
    buffer_append(h->out, piece.data, piece.size);
    if (h->chunked) {
        put(h, "\r\n");
    }
}

void http1_finish(struct http1 *h)
{
    ASSERT(h->output == OUTPUT_BEGUN);
    if (h->chunked && !h->head) {
        put(h, "0\r\n\r\n");
    }
    /* The header has promised to keep the connection. A client that still sends a long body is cut off now. */
    h->close_after = h->close_after || !rest_is_small(h);
    answered(h);
}

void http1_hang_up(struct http1 *h)
{
    ASSERT(h->output == OUTPUT_NOTHING);
    h->over = true;
}

void http1_break(struct http1 *h)
{
    ASSERT(h->output == OUTPUT_BEGUN);
    h->close_after = true;
    answered(h);
}

/* Answer a request that cannot be read. */
static void refuse(struct http1 *h, int status)
{
    if (h->output == OUTPUT_BEGUN) { /* the answer has begun, so there is no room for another one */
        http1_break(h);
        return;
    }
    if (h->output == OUTPUT_FINISHED && h->input == INPUT_BODY) {
        h->over = true; /* the client already has its answer */
        return;
    }
    h->input = INPUT_ENDED;
    h->output = OUTPUT_NOTHING;
    h->keep_alive = false;
    h->head = false;
    struct http1_answer answer = {.status = status,
                                  .content_type = "text/plain; charset=utf-8",
                                  .body = view_of_text(http1_reason(status)),
                                  .close = true};
    http1_respond(h, &answer);
}

/* ---- input ------------------------------------------------------------------------------------------ */

static bool in_header(const struct http1 *h)
{
    return h->input == INPUT_IDLE || h->input == INPUT_HEADER;
}

/* Parse bytes that http1_strict has accepted. False: the request is rejected. */
static bool parse(struct http1 *h, struct view bytes, enum http1_bytes kind)
{
    switch (kind) {
    case HTTP1_BYTES_PLAIN:
        break;
    case HTTP1_BYTES_LINE_FEED:
        bytes = view_of_text("\r\n");
        break;
    case HTTP1_BYTES_RAW_TARGET: /* the parser reported the preceding part at the end of its last run */
        return h->target.size > 0 && on_url(&h->parser, (const char *)bytes.data, bytes.size) == 0;
    case HTTP1_BYTES_EXTENSION:
        return true;
    }
    return llhttp_execute(&h->parser, (const char *)bytes.data, bytes.size) == HPE_OK;
}

void http1_feed(struct http1 *h, struct view *in)
{
    ASSERT(!h->feeding);
    h->feeding = true;
    while (in->size > 0 && !http1_is_busy(h) && !h->over) {
        size_t size = in->size;
        if (in_header(h)) {
            /* The header is bounded: the parser gets no more bytes than the header may still have. */
            size_t room = HTTP1_HEADER_BYTES_MAX - h->header_bytes;
            if (size > room) {
                size = room;
            }
        }
        enum http1_bytes kind;
        size = http1_strict_take(&h->strict, view_of(in->data, size), &kind);
        if (size == 0) {
            refuse(h, HTTP_STATUS_BAD_REQUEST);
            break;
        }
        bool parsed = parse(h, view_of(in->data, size), kind);
        in->data += size;
        in->size -= size;
        if (h->over) {
            break;
        }
        if (!parsed) {
            refuse(h, h->refusal != 0 ? h->refusal : HTTP_STATUS_BAD_REQUEST);
        } else if (h->input == INPUT_ENDED) {
            if (h->output == OUTPUT_FINISHED) {
                next_request(h);
            } else {
                h->callbacks->ended(h->context);
            }
        } else if (in_header(h)) {
            h->header_bytes += size;
            if (h->header_bytes >= HTTP1_HEADER_BYTES_MAX) {
                refuse(h, HTTP_STATUS_REQUEST_HEADER_FIELDS_TOO_LARGE);
            }
        }
    }
    h->feeding = false;
}

void http1_feed_end(struct http1 *h)
{
    if (!http1_is_busy(h)) {
        h->over = true;
    } else {
        h->keep_alive = false;
        h->close_after = true;
    }
}

bool http1_is_busy(const struct http1 *h)
{
    return h->input == INPUT_ENDED && h->output != OUTPUT_FINISHED;
}

bool http1_is_feeding(const struct http1 *h)
{
    return h->feeding;
}

bool http1_is_partial(const struct http1 *h)
{
    return h->input == INPUT_HEADER || (h->input == INPUT_BODY && !h->body_stream);
}

bool http1_is_streaming(const struct http1 *h)
{
    return h->output == OUTPUT_BEGUN;
}

bool http1_is_over(const struct http1 *h)
{
    return h->over;
}

void http1_body_is_stream(struct http1 *h)
{
    h->body_stream = true;
}

const struct http_fields *http1_fields(const struct http1 *h)
{
    return &h->fields;
}
