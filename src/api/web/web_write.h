/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_write.h: the command for a write of the REST interface (web_rest.h), and what its result says. Pure functions.
 *
 * A plain put or delete is the command of that name. A write with conditions, an addition or an Idempotency-Key is a
 * transaction: the write if the conditions hold, otherwise a read of the key without its value.
 */
#ifndef HOLDFAST_API_WEB_WRITE_H
#define HOLDFAST_API_WEB_WRITE_H

#include "web_rest.h"

#define REST_NUMBER_MAX 24 /* a number of 64 bits as text, with its end */

struct rest_outcome {
    bool done;        /* false: a condition does not hold, or ... */
    bool is_rejected; /* ... the receipt is that of rest_write_reject */
    int64_t revision; /* of the store after the write, or after its first execution */
    int64_t deleted;
    bool has_pair;
    struct key_value pair;         /* the counter, or the key whose condition does not hold; without key and value */
    char counter[REST_NUMBER_MAX]; /* its new value */
};

/* The command. Its views borrow from `r`, `value` and `room`, which the caller frees. */
struct command rest_write_command(const struct rest_request *r, struct view value, struct buffer *room);
/*
 * For a delete of a prefix that several groups have refused with ERR_REPEATED: a command with the same receipt that
 * deletes nothing. It goes only to the group of the first key, which answers from its receipt.
 */
struct command rest_write_recall(const struct rest_request *r, struct buffer *room);
/* The error of this kind of write that depends on the store's contents, yet leaves no receipt: a missing lease, or more
 * keys than one revision can delete. */
enum err rest_write_rejection(const struct rest_request *r);
/*
 * Makes that error final: a command with the write's receipt that changes nothing. Its condition never holds, and its
 * answer is an empty delete, where that of any other failed condition is a read. If a retry of the write has overtaken
 * it, it gets that one's answer.
 */
struct command rest_write_reject(const struct rest_request *r, struct view value, struct buffer *room);
struct rest_outcome rest_write_outcome(const struct result *result);

#endif
