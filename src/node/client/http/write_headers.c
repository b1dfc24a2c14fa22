/* SPDX-License-Identifier: Apache-2.0 */
/* write_headers.c: see write_headers.h. Sections are those of RFC 9110. */
#include "write_headers.h"

#include "text.h"

#include <ctype.h>

/* Whether a field of this name has a value other than `harmless`. An empty value is an empty list. */
static bool has_other_than(const struct http_fields *fields, const char *name, const char *harmless)
{
    struct view value;
    for (size_t at = 0; http_fields_next(fields, name, &at, &value);) {
        if (value.size > 0 && !text_equal_ignoring_case(value, harmless)) {
            return true;
        }
    }
    return false;
}

/* The registered content codings, and common unregistered ones. */
static bool is_coding(struct view word)
{
    static const char *const codings[] = {"aes128gcm", "base64", "br",     "brotli",  "bzip2", "chunked",
                                          "compress",  "dcb",    "dcz",    "deflate", "exi",   "gzip",
                                          "lz4",       "lzma",   "snappy", "xz",      "zlib",  "zstd"};
    for (size_t i = 0; i < ARRAY_COUNT(codings); i++) {
        if (text_equal_ignoring_case(word, codings[i])) {
            return true;
        }
    }
    return false;
}

/* Some clients put a charset into Content-Encoding, which is harmless. Splitting into words also finds "x-gzip". */
static bool has_content_coding(const struct http_fields *fields)
{
    struct view value;
    for (size_t at = 0; http_fields_next(fields, "content-encoding", &at, &value);) {
        for (size_t start = 0, end = 0; start < value.size; end++) {
            if (end < value.size && isalnum(value.data[end])) {
                continue;
            }
            if (is_coding(view_of(value.data + start, end - start))) {
                return true;
            }
            start = end + 1;
        }
    }
    return false;
}

struct header_problem write_headers_check(const struct web_request *request, bool is_rest)
{
    const struct http_fields *fields = request->fields;
    if (http_fields_has(fields, "content-range")) { /* §14.5 */
        return (struct header_problem){400, "Content-Range is not supported: send the whole value"};
    }
    if (is_rest && !web_method_is(request, "DELETE") && has_content_coding(fields)) { /* §8.4 */
        return (struct header_problem){415, "Content-Encoding is not supported: the node does not decode a body"};
    }
    if (request->stream != NULL && http_fields_has(fields, "transfer-encoding")) {
        return (struct header_problem){400, "Transfer-Encoding is not allowed in HTTP/2"};
    }
    if (has_other_than(fields, "expect", "100-continue")) { /* §10.1.1 */
        return (struct header_problem){417, "Expect supports only 100-continue"};
    }
    if (!is_rest && (http_fields_has(fields, "if-match") || has_other_than(fields, "if-none-match", ""))) {
        return (struct header_problem){400, "If-Match and If-None-Match work only with /kv/: use a transaction"};
    }
    if (!is_rest && http_fields_has(fields, "idempotency-key")) {
        return (struct header_problem){400, "Idempotency-Key works only with /kv/: use a transaction that compares "
                                            "the key's mod_revision"};
    }
    if (http_fields_has(fields, "if-unmodified-since") && !http_fields_has(fields, "if-match")) { /* §13.1.4 */
        return (struct header_problem){400, "If-Unmodified-Since is not supported: use If-Match with the key's ETag"};
    }
    if (http_fields_conflict(fields, "authorization")) {
        return (struct header_problem){400, "Authorization is given twice, with different values"};
    }
    return (struct header_problem){0};
}
