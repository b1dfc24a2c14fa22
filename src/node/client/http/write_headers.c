/* SPDX-License-Identifier: Apache-2.0 */
/* write_headers.c: see write_headers.h. Sections are those of RFC 9110. */
#include "write_headers.h"

#include <string.h>
#include <strings.h>

/* Whether a field of this name has a value other than `harmless`. An empty value is an empty list. */
static bool has_other_than(const struct http_fields *fields, const char *name, const char *harmless)
{
    struct view value;
    for (size_t at = 0; http_fields_next(fields, name, &at, &value);) {
        if (value.size > 0 &&
            (value.size != strlen(harmless) || strncasecmp((const char *)value.data, harmless, value.size) != 0)) {
            return true;
        }
    }
    return false;
}

struct header_problem write_headers_check(const struct web_request *request, bool has_etags)
{
    const struct http_fields *fields = request->fields;
    if (http_fields_has(fields, "content-range")) { /* §14.5 */
        return (struct header_problem){400, "Content-Range is not supported: send the whole value"};
    }
    if (has_other_than(fields, "content-encoding", "identity")) { /* §8.4 */
        return (struct header_problem){415, "Content-Encoding is not supported: the node does not decode a body"};
    }
    if (request->stream != NULL && http_fields_has(fields, "transfer-encoding")) {
        return (struct header_problem){400, "Transfer-Encoding is not allowed in HTTP/2"};
    }
    if (has_other_than(fields, "expect", "100-continue")) { /* §10.1.1 */
        return (struct header_problem){417, "Expect supports only 100-continue"};
    }
    if (!has_etags && (http_fields_has(fields, "if-match") || has_other_than(fields, "if-none-match", ""))) {
        return (struct header_problem){400, "If-Match and If-None-Match work only with /kv/: use a transaction"};
    }
    if (http_fields_has(fields, "if-unmodified-since") && !http_fields_has(fields, "if-match")) { /* §13.1.4 */
        return (struct header_problem){400, "If-Unmodified-Since is not supported: use If-Match with the key's ETag"};
    }
    if (http_fields_conflict(fields, "authorization")) {
        return (struct header_problem){400, "Authorization is given twice, with different values"};
    }
    return (struct header_problem){0};
}
