/* SPDX-License-Identifier: Apache-2.0 */
/* s3_http.h: sends one request to an S3 server through libcurl. It does not follow redirects. */
#ifndef HOLDFAST_CLI_S3_HTTP_H
#define HOLDFAST_CLI_S3_HTTP_H

#include "bucket.h"

#define S3_QUERY_SIZE 12288

struct s3_request {
    const char *method;
    bool tls;
    char host[CONFIG_S3_BUCKET_MAX + 1 + MEMBER_ADDRESS_MAX + 1]; /* with its port, if the configuration has one */
    char path[PATH_TEXT_MAX + BUCKET_NAME_MAX + 3];
    char query[S3_QUERY_SIZE]; /* sorted and encoded; may be "" */
    struct view content;       /* of a PUT */
    bool wrong_digest;         /* Content-MD5 does not fit the content, so the server must not store it */
};

/*
 * Sends a request and waits for its answer. OK for any status.
 *
 * connection  NULL at first. It keeps the connection for the next request, until s3_http_close
 * headers     lines that end with "\n"
 * ca_file     "": the CAs of the system
 * body        its contents are replaced
 *
 * ERR_CLOSED: no whole answer came, and another try may work. ERR_TOO_LARGE. ERR_IO.
 */
MUST_USE enum err s3_http_send(void **connection, const struct s3_request *request, struct view headers,
                               const char *ca_file, long *status, struct buffer *body, struct problem *why);
void s3_http_close(void *connection); /* NULL is fine */

#endif
