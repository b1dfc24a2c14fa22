/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pair_json.h: keys and values as JSON. It writes JSON Lines. It reads a text with any number of these:
 *
 *   {"key":"a","value":"1"}                        a pair, also with key_base64 or value_base64
 *   {"key":"a","flags":0,"value":"MQ=="}           a pair of `consul kv export`
 *   [PAIR, ...]                                    a list, as from Consul or from GET /kv/PREFIX?prefix
 *   {"revision":2,"kvs":[PAIR, ...]}               the answer of `holdfastctl get -o json`
 *   {"header":{},"kvs":[{"key":"YQ==", ...}]}      the answer of `etcdctl get -w json`
 *
 * Blanks and line ends may be anywhere between the parts. The text is UTF-8 or UTF-16, with or without a byte-order
 * mark.
 */
#ifndef HOLDFAST_CLI_PAIR_JSON_H
#define HOLDFAST_CLI_PAIR_JSON_H

#include "cli/restore/pair_list.h"

#include <stdio.h>

#define PAIR_JSON_BYTES_MAX ((size_t)4 << 30) /* of a text */

/* Write a pair as one line. The caller checks `out` for errors. */
void pair_json_write(FILE *out, struct view key, struct view value);

/*
 * Add the pairs of a text to the list. Pairs with a lease are only counted.
 *
 * file  the name for messages; copied
 * base  comes before each key of the text
 *
 * ERR_INVALID: `problem` names the first mistake with its line. The list then has the pairs before it.
 */
MUST_USE enum err pair_json_read(struct pair_list *list, const char *file, struct view text, struct view base,
                                 struct problem *problem);

#endif
