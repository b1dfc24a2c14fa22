/* SPDX-License-Identifier: Apache-2.0 */
/* key_range.c: see key_range.h. */
#include "key_range.h"

#include "cli/restore/pair_list.h"

#include <ctype.h>

const char *cli_key_end(struct view *key, const struct view *range_end, bool prefix, bool from_key, struct bytes *end)
{
    static const uint8_t zero[] = {0};
    if (range_end != NULL && (prefix || from_key)) {
        return "RANGE_END cannot be combined with --prefix or --from-key";
    }
    if (prefix && from_key) {
        return "--prefix and --from-key are mutually exclusive";
    }
    if (range_end != NULL) {
        *end = bytes_copy(*range_end);
    } else if (from_key || (prefix && key->size == 0)) {
        *end = bytes_copy(view_of(zero, 1));
        if (key->size == 0) {
            *key = view_of(zero, 1);
        }
    } else if (prefix) {
        *end = bytes_copy(*key);
        while (end->size > 0 && end->data[end->size - 1] == 0xff) {
            end->size--;
        }
        if (end->size == 0) {
            bytes_free(end);
            *end = bytes_copy(view_of(zero, 1));
        } else {
            end->data[end->size - 1]++;
        }
    }
    return NULL;
}

enum cli_exit cli_key_range(const struct cli_arguments *arguments, struct view *key, struct bytes *end)
{
    *key = view_of_text(arguments->words[1]);
    struct view range_end = {0};
    if (arguments->word_count > 2) {
        range_end = view_of_text(arguments->words[2]);
    }
    const char *problem =
        cli_key_end(key, arguments->word_count > 2 ? &range_end : NULL, arguments->prefix, arguments->from_key, end);
    if (problem != NULL) {
        fprintf(stderr, "holdfastctl: %s\n", problem);
        return CLI_USAGE;
    }
    return CLI_OK;
}

const char *cli_delete_problem(struct view key, bool prefix)
{
    if (prefix && key.size == 0) {
        return "the prefix is empty, perhaps from an unset variable; to delete all keys, use del \"\" --from-key";
    }
    return NULL;
}

bool cli_prefix_is_closed(struct view prefix)
{
    return prefix.size > 0 && ispunct(prefix.data[prefix.size - 1]);
}

void cli_warn_of_open_prefix(struct view prefix, const char *consequence)
{
    if (prefix.size > 0 && !cli_prefix_is_closed(prefix)) {
        fprintf(stderr, "holdfastctl: warning: the prefix %s does not end with a separator such as /, so %s\n",
                pair_quote(prefix).text, consequence);
    }
}
