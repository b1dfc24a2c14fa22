/* SPDX-License-Identifier: Apache-2.0 */
/*
 * grpc.h: gRPC over HTTP/2 as pure functions. They cut messages out of a request's body, read `grpc-timeout` and
 * `content-type`, and write message prefixes, status codes and the error texts of the framework.
 *
 * Not here: streams and windows (http2.h); what a message means (src/api).
 *
 * Invariants
 *  1. A reader holds at most one message. It allocates memory only after the caller has checked and admitted the
 *     message's size.
 */
#ifndef HOLDFAST_GRPC_H
#define HOLDFAST_GRPC_H

#include "base.h"

#define GRPC_PREFIX_BYTES 5
#define GRPC_MESSAGE_MAX  512 /* bytes of a percent-encoded grpc-message */

/* A setting of HTTP/2 that only holdfast knows. holdfastctl sends it with the value 0, to say that it chooses among its
 * nodes by itself. A node sends it back with the value 1 when other nodes serve better. */
#define GRPC_SETTING_SENDS_AWAY 0xf0fa

enum grpc_code {
    GRPC_OK = 0,
    GRPC_CANCELED = 1,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_NOT_FOUND = 5,
    GRPC_ALREADY_EXISTS = 6,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_ABORTED = 10,
    GRPC_OUT_OF_RANGE = 11,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_DATA_LOSS = 15,
    GRPC_UNAUTHENTICATED = 16,
};

/* The code in decimal; a static string. */
const char *grpc_code_text(enum grpc_code code);

/* Cuts length-prefixed messages out of a body that arrives in pieces of any size. Zero-initialised: nothing read
 * yet. */
struct grpc_reader {
    uint8_t prefix[GRPC_PREFIX_BYTES];
    uint8_t prefix_used;
    bool takes_compressed; /* set by the caller: the request's header names an encoding */
    bool admitted;         /* the caller has agreed to the message's size */
    bool complete;         /* the message was returned */
    uint32_t size;         /* of the current message */
    uint32_t used;
    uint8_t *bytes; /* NULL until part of a message has to be kept */
};

enum grpc_read {
    GRPC_READ_MORE,       /* the input is used up */
    GRPC_READ_SIZE,       /* a prefix is complete: check reader->size, then call grpc_reader_admit */
    GRPC_READ_MESSAGE,    /* *message is complete; valid until the next call */
    GRPC_READ_COMPRESSED, /* the message is compressed, but takes_compressed is not set */
    GRPC_READ_FORMAT,     /* the flag reader->prefix[0] is neither 0 nor 1 */
};

/* Read from the front of *in up to the next event, and advance *in. */
enum grpc_read grpc_reader_next(struct grpc_reader *r, struct view *in, struct view *message);
/* Accept the message of reader->size bytes. */
void grpc_reader_admit(struct grpc_reader *r);
/* The message returned last is compressed. */
bool grpc_reader_is_compressed(const struct grpc_reader *r);
/* No message has been started. */
bool grpc_reader_is_empty(const struct grpc_reader *r);
void grpc_reader_free(struct grpc_reader *r);

/* Write the prefix of an uncompressed message of `size` bytes. */
void grpc_prefix_write(uint8_t out[GRPC_PREFIX_BYTES], size_t size);

/* `grpc-timeout`: 1 to 8 digits and one of the units H M S m u n. Rounded up to microseconds. ERR_MALFORMED. */
MUST_USE enum err grpc_timeout_parse(const char *text, uint64_t *timeout_us);

/* True if the content type is one of gRPC. *echo is the content type of the answer: "application/grpc" with the same
 * +subtype and without parameters. It is borrowed from `content_type` or static. */
bool grpc_content_type(const char *content_type, struct view *echo);

/* Percent-encode a status message: '%' and all bytes outside 0x20-0x7e. The result is cut to GRPC_MESSAGE_MAX. */
size_t grpc_message_encode(const char *text, char out[GRPC_MESSAGE_MAX]);

/* The framework's error text for an unknown path. known_service: only the method is unknown. */
void grpc_unknown_text(const char *path, bool known_service, char *out, size_t out_size);

/* The size of the message that follows these GRPC_PREFIX_BYTES. */
static inline uint32_t grpc_prefix_size(const uint8_t *prefix)
{
    return ((uint32_t)prefix[1] << 24) | ((uint32_t)prefix[2] << 16) | ((uint32_t)prefix[3] << 8) | (uint32_t)prefix[4];
}

#endif
