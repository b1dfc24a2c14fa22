/* SPDX-License-Identifier: Apache-2.0 */
/* text.h: copies and splits text, and checks text that users wrote: UTF-8, byte-order marks, and characters that only
 * look like ASCII. */
#ifndef HOLDFAST_TEXT_H
#define HOLDFAST_TEXT_H

#include "base.h"

#define TEXT_STRAY_MAX 96

/* Copy a text that fits into `size` bytes with its end. A longer one is a mistake of the caller. */
void text_copy(char *to, size_t size, const char *from);
/* The text after the prefix; NULL: it begins otherwise. */
const char *text_after(const char *text, const char *prefix);
/* The suffix must not be empty. Case matters. */
bool text_ends_with(struct view text, const char *suffix);
/* Only ASCII letters have a case. */
bool text_equal_ignoring_case(struct view text, const char *word);
/* The next word of a list whose separators are blanks and commas. *list advances. False: there is none. */
bool text_next_word(const char **list, struct view *word);

/* Whether such a list has the word. */
bool text_has_word(const char *list, struct view word);

/* The size of the first character, with *code set, or 0 if it is invalid (RFC 3629: no surrogates, no overlong forms).
 * v must not be empty. */
size_t utf8_next(struct view v, uint32_t *code);
/* True if the bytes are well-formed UTF-8. */
bool utf8_valid(struct view bytes);

/*
 * Skips the byte-order mark that some editors write at the start of a file. Returns NULL. If the text is not UTF-8, it
 * returns what the file is and what to do: "saved as UTF-16; save it as UTF-8".
 */
const char *text_begin(struct view *text);

/*
 * Describes a character outside ASCII where the syntax allows none: `“ (U+201C) is a typographic quote; expected "`.
 *
 * at   begins with the character
 * out  TEXT_STRAY_MAX bytes
 */
void text_name_stray(struct view at, char *out);
/* Describes the first character in a text that only looks like an ASCII character. False: there is none. */
bool text_find_stray(struct view text, char *out);
/* True if the text consists of letters, digits, '.', '_' and '-'. Names of members and of partitions do. */
bool text_is_name(const char *text);
/* The value of a hexadecimal digit in either case; -1: the byte is none. */
int text_hex_digit(uint8_t byte);
/* Replaces each byte outside of printable ASCII with '?'. */
void text_make_printable(char *text);
/* True if the text begins with a typographic quote. */
bool text_begins_with_stray_quote(struct view text);

#endif
