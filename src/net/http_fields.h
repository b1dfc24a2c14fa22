/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http_fields.h: the header fields of one request, as both HTTP engines pass them to their owner. Names and values
 * share one block of memory. Names are compared without regard to case (RFC 9110 §5.1).
 */
#ifndef HOLDFAST_HTTP_FIELDS_H
#define HOLDFAST_HTTP_FIELDS_H

#include "base.h"

#define HTTP_FIELDS_MAX 100

struct http_field {
    uint32_t name_at, name_size; /* in `text` */
    uint32_t value_at, value_size;
};

/* Zero-initialised: empty. */
struct http_fields {
    struct buffer text;
    size_t count;
    struct http_field items[HTTP_FIELDS_MAX];
};

/* Forget all fields. The memory is kept for the next request. */
void http_fields_clear(struct http_fields *f);
void http_fields_free(struct http_fields *f);

/* Add a whole field. False: there are HTTP_FIELDS_MAX already. */
MUST_USE bool http_fields_add(struct http_fields *f, struct view name, struct view value);

/* Add a field in pieces: begin it, then append the bytes of its name and value as they arrive. */
MUST_USE bool http_fields_begin(struct http_fields *f);
void http_fields_name(struct http_fields *f, struct view piece);
void http_fields_value(struct http_fields *f, struct view piece);

/*
 * The next field with this name, from *at on (start with 0). *value is trimmed and stays valid until the fields change.
 * False: there is no further field. f may be NULL: no fields.
 */
bool http_fields_next(const struct http_fields *f, const char *name, size_t *at, struct view *value);

/* The value of the first field with this name; empty if there is none. */
struct view http_fields_get(const struct http_fields *f, const char *name);
/* Whether there is a field with this name, even an empty one. */
bool http_fields_has(const struct http_fields *f, const char *name);
/* The name of the field at this position, spelled as it arrived; empty if there are fewer fields. f may be NULL. */
struct view http_fields_name_at(const struct http_fields *f, size_t position);
/* Whether two fields with this name have different values. */
bool http_fields_conflict(const struct http_fields *f, const char *name);

#endif
