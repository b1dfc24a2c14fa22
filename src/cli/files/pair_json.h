/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pair_json.h: keys and values as JSON. It writes JSON Lines. It reads a text with any number of these:
 *
 *   {"key":"a","value":"1"}                        a pair, also with key_base64 or value_base64
 *   {"key":"a","flags":0,"value":"MQ=="}           a pair of `consul kv export`, also with namespace and partition
 *   [PAIR, ...]                                    a list, as from Consul or from GET /kv/PREFIX?prefix
 *   {"revision":2,"kvs":[PAIR, ...]}               the answer of `holdfastctl get -o json`
 *   {"header":{},"kvs":[{"key":"YQ==", ...}]}      the answer of `etcdctl get -w json`
 *   {"complete":"config/"}                         a declaration that no key of this prefix is missing; no pair follows
 *
 * Blanks and line ends may be anywhere between the parts. The text is UTF-8 or UTF-16, with or without a byte-order
 * mark.
 *
 * JSON Lines that are cut between two lines are still valid. So the writer marks the first and the last of several
 * lines with whitespace before the closing brace, which other JSON parsers and older versions ignore. The whitespace of
 * the first line also gives the length and a checksum of the exported prefix. A text with the first mark but not
 * the last one is truncated (docs/decisions/0211-truncated-exports.md).
 *
 * The reader records for which keys the text proves to be complete (struct pair_span):
 *   - an export with both marks, for its prefix;
 *   - an answer with as many pairs as it counts, for the "prefix" that it names, or else from its least key through its
 *     greatest, because it is one contiguous range whose bounds are unknown;
 *   - a declaration, for its prefix.
 * Other pairs and lists prove nothing. They look the same when they are one page of many, or the output of a filter.
 */
#ifndef HOLDFAST_CLI_PAIR_JSON_H
#define HOLDFAST_CLI_PAIR_JSON_H

#include "cli/restore/pair_list.h"

#include <stdio.h>

#define PAIR_JSON_BYTES_MAX ((size_t)4 << 30) /* of a text */

/* The caller sets `out` and `prefix`, and checks `out` for errors. */
struct pair_json_writer {
    FILE *out;
    struct view prefix; /* the text will have all keys that begin so; borrowed */
    uint64_t count;     /* of the pairs so far */
};

/* Write a pair. Its object stays open until the next call, because only that tells whether it is the last. */
void pair_json_write(struct pair_json_writer *writer, struct view key, struct view value);
/* End a complete text. */
void pair_json_finish(struct pair_json_writer *writer);
/* End an incomplete text with an unfinished object, so that every JSON parser rejects it. */
void pair_json_abort(struct pair_json_writer *writer);
/* Write the line {"complete":PREFIX}. */
void pair_json_declare_complete(FILE *out, struct view prefix);

/*
 * Add the pairs of a text to the list. Pairs with a lease are only counted. The caller decides what to do about
 * list->truncated and list->may_be_base64.
 *
 * file  the name for messages; copied
 * base  comes before each key of the text. If it is not empty, the text is a part of a source, and adds no span
 *
 * ERR_INVALID: `problem` names the first mistake with its line. The list then has the pairs before it.
 */
MUST_USE enum err pair_json_read(struct pair_list *list, const char *file, struct view text, struct view base,
                                 struct problem *problem);
/*
 * Look for a mistake in the first part of a text, so that the caller need not read the rest of a wrong file.
 *
 * prefix  that of the list; the other arguments are those of pair_json_read
 *
 * ERR_INVALID: the text has this mistake however it continues.
 */
MUST_USE enum err pair_json_check_start(struct view prefix, const char *file, struct view start, struct view base,
                                        struct problem *problem);

#endif
