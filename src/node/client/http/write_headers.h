/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_headers.h: request headers that would change the meaning of a PUT, POST or DELETE, and that holdfast does not
 * implement or cannot interpret. Ignoring one would store the wrong bytes, skip a condition or apply a retry twice,
 * so the request is rejected. docs/http.md also lists the headers that are safe to ignore.
 */
#ifndef HOLDFAST_CLIENT_WRITE_HEADERS_H
#define HOLDFAST_CLIENT_WRITE_HEADERS_H

#include "client_web.h"

struct header_problem {
    int status;       /* 0: there is no problem */
    const char *text; /* static */
};

/*
 * is_rest  the route is /kv/, which evaluates If-Match, If-None-Match and Idempotency-Key, and stores a body without
 *          parsing it. The JSON gateway needs no check of Content-Encoding, because an encoded body does not parse.
 */
struct header_problem write_headers_check(const struct web_request *request, bool is_rest);

#endif
