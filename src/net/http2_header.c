/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http2_header.c: see http2_header.h. All fields go into a list, as with HTTP/1.1. The few that a gRPC call needs are
 * also stored at fixed places, so that it need not search the list or keep it.
 */
#include "http2_header.h"

#include <string.h>

static void keep(struct http2_stream *s, char *place, size_t place_size, const uint8_t *value, size_t size)
{
    if (size >= place_size) {
        size = place_size - 1;
        s->cut = true;
    }
    memcpy(place, value, size);
    place[size] = 0;
}

#define NAME_IS(text) (memcmp(name.data, text, sizeof(text) - 1) == 0)

static void keep_at_fixed_place(struct http2_stream *s, struct view name, struct view value)
{
    switch (name.size) {
    case 5:
        if (NAME_IS(":path")) {
            keep(s, s->path, sizeof s->path, value.data, value.size);
            s->path_size = strlen(s->path);
        }
        break;
    case 7:
        if (NAME_IS(":method")) {
            keep(s, s->method, sizeof s->method, value.data, value.size);
        }
        break;
    case 10:
        if (NAME_IS(":authority")) {
            size_t size = MIN(value.size, HTTP2_PATH_MAX);
            memcpy(s->authority, value.data, size);
            s->authority[size] = 0;
        }
        break;
    case 9:
        if (NAME_IS("hasleader")) {
            s->has_leader = value.size == 4 && memcmp(value.data, "true", 4) == 0;
        }
        break;
    case 12:
        if (NAME_IS("content-type")) {
            keep(s, s->content_type, sizeof s->content_type, value.data, value.size);
        } else if (NAME_IS("grpc-timeout")) {
            keep(s, s->grpc_timeout, sizeof s->grpc_timeout, value.data, value.size);
        }
        break;
    case 13:
        if (NAME_IS("grpc-encoding")) {
            keep(s, s->grpc_encoding, sizeof s->grpc_encoding, value.data, value.size);
        }
        break;
    case 15:
        if (NAME_IS("background-read")) {
            s->background = view_equal(value, view_of_text("true"));
        }
        break;
    case 16:
        if (NAME_IS("max-staleness-ms")) {
            keep(s, s->max_staleness_ms, sizeof s->max_staleness_ms, value.data, value.size);
        }
        break;
    case 18:
        if (NAME_IS("client-api-version") && value.size < sizeof s->client_api_version) {
            keep(s, s->client_api_version, sizeof s->client_api_version, value.data, value.size);
        }
        break;
    default:
        break;
    }
}

/* Whether the field belongs to gRPC's own protocol. Every call has these, and none of them is read from the list. */
static bool is_of_grpc(const struct http2_stream *s, struct view name)
{
    static const char grpc[] = "application/grpc";
    if (memcmp(s->content_type, grpc, sizeof grpc) != 0) {
        return false;
    }
    return (name.size == 2 && NAME_IS("te")) || (name.size == 10 && NAME_IS("user-agent")) ||
           (name.size == 12 && (NAME_IS("content-type") || NAME_IS("grpc-timeout"))) ||
           (name.size == 20 && NAME_IS("grpc-accept-encoding"));
}

/* The list must not fill up with fields that it would not have with HTTP/1.1. Those are the pseudo-header fields, and
 * cookies, which a browser sends one per field (RFC 9113 §8.2.3) and which a node never reads. */
static bool belongs_in_list(const struct http2_stream *s, struct view name, struct view value)
{
    if (name.size > 0 && name.data[0] == ':') {
        return value.size > HTTP2_PATH_MAX && view_equal(name, view_of_text(":path"));
    }
    return !is_of_grpc(s, name) && !view_equal(name, view_of_text("cookie"));
}

void http2_stream_keep(struct http2_stream *s, struct view name, struct view value)
{
    keep_at_fixed_place(s, name, value);
    if (belongs_in_list(s, name, value) && !http_fields_add(s->fields, name, value)) {
        s->too_large = true; /* the lost field may be a condition */
    }
}
