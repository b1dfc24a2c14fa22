/* SPDX-License-Identifier: Apache-2.0 */
/* fields.h: what the readers of other stores share: small protobuf messages, and keys in error messages. */
#ifndef HOLDFAST_FILES_FIELDS_H
#define HOLDFAST_FILES_FIELDS_H

#include "base.h"

#define FIELDS_MAX      8
#define SHOWN_BYTES_MAX ((size_t)200)

/* The last value of each field, by its number. */
struct fields {
    int64_t numbers[FIELDS_MAX + 1];
    struct view bytes[FIELDS_MAX + 1]; /* borrowed from the message */
};
/* types: a letter for each field from 1 on, `n` for a number and `b` for bytes. Further fields are skipped. False: it
 * is malformed. */
MUST_USE bool fields_read(struct view message, const char *types, struct fields *out);

struct shown {
    char text[4 * SHOWN_BYTES_MAX + sizeof("\"\"...")];
};
/* The start of a key or name, in quotes and safe for a terminal. */
struct shown fields_show(struct view bytes);

#endif
