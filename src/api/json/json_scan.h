/* SPDX-License-Identifier: Apache-2.0 */
/*
 * json_scan.h: reads a JSON text (RFC 8259) from front to back, one value at a time. It builds no tree, so a value that
 * the caller skips takes no memory.
 *
 * Not here: what the values mean (json.h).
 *
 * Invariants
 *  1. Each byte is read once, and no function recurses deeper than JSON_DEPTH_MAX.
 *  2. After the first syntax error the scanner stays at that place, and returns no more values.
 */
#ifndef HOLDFAST_API_JSON_SCAN_H
#define HOLDFAST_API_JSON_SCAN_H

#include "base.h"

enum json_kind {
    JSON_KIND_ERROR,
    JSON_KIND_NULL,
    JSON_KIND_FALSE,
    JSON_KIND_TRUE,
    JSON_KIND_NUMBER,
    JSON_KIND_STRING,
    JSON_KIND_ARRAY,
    JSON_KIND_OBJECT,
};

struct json_value {
    enum json_kind kind;
    struct view text; /* a number as written, or a string's content in UTF-8; valid until the scanner's next call */
};

/* Initial state: all fields zero, except `text`. */
struct json_scanner {
    struct view text; /* borrowed */
    size_t at;
    const char *problem;     /* the syntax error at `at`; NULL: none */
    unsigned depth;          /* open arrays and objects */
    bool just_opened;        /* the innermost of them has no entry yet */
    struct buffer unescaped; /* the last string that had escapes */
};

/* Read the next value. Of an array or object, only the opening bracket is read. */
struct json_value json_scan_value(struct json_scanner *s);

/* Whether the open array has another element, which the caller must then read. If not, the array is closed. */
bool json_scan_element(struct json_scanner *s);

/* The same for an object. *name is valid until the scanner's next call. */
bool json_scan_member(struct json_scanner *s, struct view *name);

/* Read the next value, including all that it contains, and only check its syntax. */
void json_scan_skip(struct json_scanner *s);

/* Check that only whitespace is left. */
void json_scan_end(struct json_scanner *s);

void json_scanner_free(struct json_scanner *s);

#endif
