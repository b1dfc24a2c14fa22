/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn_words.h: splits a line of a transaction's text into words and decodes quotes and escapes. txn_text.h interprets
 * the words.
 */
#ifndef HOLDFAST_CLI_TXN_WORDS_H
#define HOLDFAST_CLI_TXN_WORDS_H

#include "base.h"

struct txn_word {
    struct bytes bytes;
    bool quoted; /* a quoted word is never an option */
};

/*
 * Take one word from the front of *in, which must not begin with a blank.
 *
 * ends  bytes that end a bare word, in addition to blanks (text, may be "")
 * out   the caller frees it with bytes_free
 *
 * ERR_MALFORMED: an unclosed quote or an unknown escape; *problem is a static text.
 */
MUST_USE enum err txn_word_take(struct view *in, const char *ends, struct txn_word *out, const char **problem);

/* Drop blanks (space, tab, carriage return) from the front. */
void txn_skip_blanks(struct view *in);

#endif
