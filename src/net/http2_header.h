/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http2_header.h: where an HTTP/2 stream keeps the header fields of a request. Private to src/net.
 */
#ifndef HOLDFAST_HTTP2_HEADER_H
#define HOLDFAST_HTTP2_HEADER_H

#include "http2.h"

/* Store a field of the request's header. The caller has limited the size of the header. */
void http2_stream_keep(struct http2_stream *s, struct view name, struct view value);

#endif
