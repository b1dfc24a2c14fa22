/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_headers.h: request headers that would change the meaning of a PUT, POST or DELETE, and that holdfast does not
 * implement or cannot interpret. Ignoring one would store the wrong bytes or skip a condition, so the request is
 * rejected. docs/http.md also lists the headers that are safe to ignore.
 */
#ifndef HOLDFAST_CLIENT_WRITE_HEADERS_H
#define HOLDFAST_CLIENT_WRITE_HEADERS_H

#include "client_web.h"

struct header_problem {
    int status;       /* 0: there is no problem */
    const char *text; /* static */
};

/* has_etags: the route evaluates If-Match and If-None-Match. */
struct header_problem write_headers_check(const struct web_request *request, bool has_etags);

#endif
