/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_target.h: splits the target of an HTTP request into path and query, and decodes percent-encoding (RFC 3986).
 */
#ifndef HOLDFAST_API_WEB_TARGET_H
#define HOLDFAST_API_WEB_TARGET_H

#include "base.h"

struct web_target {
    struct view path;  /* as sent */
    struct view query; /* as sent, without the question mark */
};

/* Split the target. The scheme and authority of an absolute URL are ignored. */
struct web_target web_target_split(struct view target);

/* If the path begins with `text`, remove that from its front. */
bool web_path_take(struct view *path, const char *text);

/* The next name=value of a query, as sent. *query advances. False at its end. */
bool web_query_next(struct view *query, struct view *name, struct view *value, bool *has_value);

/* Append the decoded form of a percent-encoded text. ERR_MALFORMED: a % without two digits. */
MUST_USE enum err web_percent_decode(struct view text, struct buffer *out);

/* As web_percent_decode, for a value in a query. There a plus sign stands for a blank. */
MUST_USE enum err web_query_decode(struct view text, struct buffer *out);
/* Append the bytes, percent-encoded except for letters, digits, "-._~", and perhaps slashes. */
void web_percent_encode(struct view bytes, bool keeps_slashes, struct buffer *out);

/* Parse a decimal int64. False: not a number, or out of range. */
bool web_number(struct view text, int64_t *out);

#endif
