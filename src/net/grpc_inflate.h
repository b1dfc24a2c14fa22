/* SPDX-License-Identifier: Apache-2.0 */
/*
 * grpc_inflate.h: decompresses gRPC messages. The request's header names the encoding, and the prefix of each message
 * says whether the message uses it.
 *
 * Not here: compression. Answers are sent uncompressed, which every gRPC client accepts.
 */
#ifndef HOLDFAST_GRPC_INFLATE_H
#define HOLDFAST_GRPC_INFLATE_H

#include "base.h"

enum grpc_encoding {
    GRPC_ENCODING_IDENTITY,
    GRPC_ENCODING_GZIP,    /* RFC 1952 */
    GRPC_ENCODING_DEFLATE, /* RFC 1950, which HTTP calls deflate */
    GRPC_ENCODING_UNKNOWN,
};

/* Value of the header field `grpc-accept-encoding`. */
#define GRPC_ENCODINGS_TAKEN "identity,deflate,gzip"

/* name: the value of `grpc-encoding`; empty: the header has none. */
enum grpc_encoding grpc_encoding_of(const char *name);

/* Called before the output grows by this many bytes. False: it must not. */
typedef bool grpc_inflate_charge_fn(void *context, size_t bytes);

/*
 * Append the message to `out`. A small compressed message can expand to gigabytes, so the output is bounded and charged
 * while it grows. `charge` may be NULL.
 *
 * ERR_TOO_LARGE: the message has more than size_max bytes. ERR_MALFORMED: the input is damaged or incomplete.
 * ERR_OVERLOAD: `charge` has refused. After an error `out` is unchanged.
 */
MUST_USE enum err grpc_inflate(enum grpc_encoding encoding, struct view in, size_t size_max,
                               grpc_inflate_charge_fn *charge, void *context, struct buffer *out);

#endif
