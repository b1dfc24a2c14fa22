/* SPDX-License-Identifier: Apache-2.0 */
/* key_range.h: turns the words and options of a command into the key and the range end of a request. */
#ifndef HOLDFAST_CLI_KEY_RANGE_H
#define HOLDFAST_CLI_KEY_RANGE_H

#include "cli/arguments.h"

/*
 * Key and range end as etcd knows them: KEY [RANGE_END], or --prefix, or --from-key. The end of a
 * prefix is the prefix with its last byte below 0xff raised and the rest cut. *key may be replaced
 * by a static one; the caller frees `end`. Return NULL, or why the options contradict each other.
 */
const char *cli_key_end(struct view *key, const struct view *range_end, bool prefix, bool from_key, struct bytes *end);
/* As cli_key_end, with KEY and RANGE_END from words[1] and words[2]. Errors are printed. */
enum cli_exit cli_key_range(const struct cli_arguments *arguments, struct view *key, struct bytes *end);

/* NULL, or why `del` rejects this KEY. */
const char *cli_delete_problem(struct view key, bool prefix);

/* Whether a prefix ends with a separator, which is any punctuation. The prefix "app" also covers "apple/". */
bool cli_prefix_is_closed(struct view prefix);
/* Warn on stderr about a prefix that is neither empty nor closed. consequence: what follows for this command. */
void cli_warn_of_open_prefix(struct view prefix, const char *consequence);

#define CLI_SELECTS_LONGER_NAMES "it also selects longer names that begin with it"

#endif
