/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_console.h: the files of src/web as answers, and what a read-only console may ask. The files are the web console
 * and the OpenAPI file. Pure functions.
 */
#ifndef HOLDFAST_API_WEB_CONSOLE_H
#define HOLDFAST_API_WEB_CONSOLE_H

#include "web.h"

#define WEB_OPENAPI_FILE "openapi.json"

struct configuration;

struct web_file {
    const char *name; /* the path below src/web */
    const char *etag;
    struct view plain, gzip;
};

/* The build writes this table with src/web/embed.sh. */
extern const struct web_file web_files[];
extern const size_t web_file_count;

/* All borrowed. */
struct web_console_request {
    struct view name;                           /* of a file; empty: the console's page */
    struct view accept_encoding, if_none_match; /* fields of the request; empty: absent */
    const struct configuration *members;        /* the page may connect to their client addresses */
    bool hides_members; /* the page needs no login, so it then names only the ports of those addresses */
    bool read_only;
    bool http_only; /* the page goes through a proxy that speaks HTTP/1 to the node, so its address is not for gRPC */
};

/* The answer to a GET: 200, 304 or 404. It points into `policy` and `body`, which must be empty; the caller frees
 * them. */
struct web_answer web_console_answer(const struct web_console_request *request, struct buffer *policy,
                                     struct buffer *body);

/* Is it certain that a request with this HTTP method and path changes nothing? Logging in or out counts as a read. */
bool web_console_only_reads(const char *method, struct view path);

#endif
