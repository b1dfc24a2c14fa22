/* SPDX-License-Identifier: Apache-2.0 */
/*
 * base64.h: base64 (RFC 4648). It writes the standard alphabet with padding. It reads the standard and the URL-safe
 * alphabet, with or without padding, because the gateways of etcd's versions differ in what they accept.
 */
#ifndef HOLDFAST_API_BASE64_H
#define HOLDFAST_API_BASE64_H

#include "base.h"

/* Append `bytes` as base64. */
void base64_write(struct buffer *out, struct view bytes);

/* The most bytes that a text of this size can encode. */
static inline size_t base64_bytes_max(size_t text_size)
{
    return text_size / 4 * 3 + 2;
}

/*
 * Decode a text. Line ends in it are ignored, and so are surplus bits after the last byte.
 *
 *   out   room for base64_bytes_max(text.size) bytes; written also on failure
 *   size  out: the number of bytes decoded
 *
 * ERR_MALFORMED: a character outside the alphabet, padding in the wrong place, or a single letter at the end.
 */
MUST_USE enum err base64_read(struct view text, uint8_t *out, size_t *size);

#endif
