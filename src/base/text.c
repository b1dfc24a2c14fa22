/* SPDX-License-Identifier: Apache-2.0 */
/* text.c: see text.h. */
#include "text.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

void text_copy(char *to, size_t size, const char *from)
{
    int written = snprintf(to, size, "%s", from);
    ASSERT(written >= 0);
    ASSERT((size_t)written < size);
}

const char *text_after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

bool text_ends_with(struct view text, const char *suffix)
{
    size_t size = strlen(suffix);
    ASSERT(size > 0);
    return text.size >= size && memcmp(text.data + text.size - size, suffix, size) == 0;
}

bool text_equal_ignoring_case(struct view text, const char *word)
{
    return text.size == strlen(word) && (text.size == 0 || strncasecmp((const char *)text.data, word, text.size) == 0);
}

bool text_next_word(const char **list, struct view *word)
{
    *list += strspn(*list, " ,");
    size_t size = strcspn(*list, " ,");
    *word = view_of(*list, size);
    *list += size;
    return size > 0;
}

bool text_has_word(const char *list, struct view word)
{
    for (struct view listed; text_next_word(&list, &listed);) {
        if (view_equal(listed, word)) {
            return true;
        }
    }
    return false;
}

/* The size of a character whose first byte is not ASCII. */
static size_t utf8_size(uint8_t first)
{
    if (first >= 0xf0) {
        return 4;
    }
    return first >= 0xe0 ? 3 : 2;
}

size_t utf8_next(struct view v, uint32_t *code)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    uint8_t first = v.data[0];
    if (first < 0x80) {
        *code = first;
        return 1;
    }
    size_t size = utf8_size(first);
    if (first < 0xc2 || first > 0xf4 || v.size < size) {
        return 0;
    }
    uint32_t value = first & (0x7fu >> size);
    for (size_t i = 1; i < size; i++) {
        if ((v.data[i] & 0xc0) != 0x80) {
            return 0;
        }
        value = value << 6 | (v.data[i] & 0x3f);
    }
    if (value < least[size] || value > 0x10ffff || (value >= 0xd800 && value <= 0xdfff)) {
        return 0;
    }
    *code = value;
    return size;
}

bool utf8_valid(struct view bytes)
{
    while (bytes.size > 0) {
        uint32_t code;
        size_t size = utf8_next(bytes, &code);
        if (size == 0) {
            return false;
        }
        bytes.data += size;
        bytes.size -= size;
    }
    return true;
}

const char *text_begin(struct view *text)
{
    static const uint8_t mark[] = {0xef, 0xbb, 0xbf};
    if (text->size >= sizeof(mark) && memcmp(text->data, mark, sizeof(mark)) == 0) {
        text->data += sizeof(mark);
        text->size -= sizeof(mark);
    }
    if (text->size < 2) {
        return NULL;
    }
    const uint8_t *first = text->data;
    bool marked = (first[0] == 0xff && first[1] == 0xfe) || (first[0] == 0xfe && first[1] == 0xff);
    /* Without a byte-order mark: every second byte of ASCII text is zero. */
    bool unmarked = (first[0] == 0) != (first[1] == 0);
    return marked || unmarked ? "saved as UTF-16; save it as UTF-8" : NULL;
}

/* Characters that look like an ASCII character, or are invisible. */
static const struct lookalike {
    uint32_t first, last;
    char meant; /* '\0': none */
    const char *what;
} lookalikes[] = {
    {0xa0, 0xa0, ' ', "is a no-break space; expected a space"},
    {0xab, 0xab, '"', "is a typographic quote; expected \""},
    {0xbb, 0xbb, '"', "is a typographic quote; expected \""},
    {0x2000, 0x200a, ' ', "is a typographic space; expected a space"},
    {0x200b, 0x200f, '\0', "is an invisible character; remove it"},
    {0x2010, 0x2015, '-', "is a typographic dash; expected -"},
    {0x2018, 0x201b, '\'', "is a typographic quote; expected '"},
    {0x201c, 0x201f, '"', "is a typographic quote; expected \""},
    {0x202f, 0x202f, ' ', "is a no-break space; expected a space"},
    {0x2212, 0x2212, '-', "is a minus sign; expected -"},
    {0x3000, 0x3000, ' ', "is a wide space; expected a space"},
    {0xfeff, 0xfeff, '\0', "is a byte-order mark in the middle; remove it"},
};

static const struct lookalike *lookalike_of(uint32_t code)
{
    for (size_t i = 0; i < ARRAY_COUNT(lookalikes); i++) {
        if (code >= lookalikes[i].first && code <= lookalikes[i].last) {
            return &lookalikes[i];
        }
    }
    return NULL;
}

void text_name_stray(struct view at, char *out)
{
    uint32_t code = 0;
    size_t size = utf8_next(at, &code);
    if (size == 0) {
        (void)snprintf(out, TEXT_STRAY_MAX, "byte 0x%02x is not UTF-8; save the text as UTF-8", at.data[0]);
        return;
    }
    const struct lookalike *like = lookalike_of(code);
    const char *what = like != NULL ? like->what : "is outside of quotes; expected ASCII";
    (void)snprintf(out, TEXT_STRAY_MAX, "%.*s (U+%04X) %s", (int)size, (const char *)at.data, (unsigned)code, what);
}

bool text_find_stray(struct view text, char *out)
{
    while (text.size > 0) {
        uint32_t code = 0;
        size_t size = utf8_next(text, &code);
        if (size > 0 && lookalike_of(code) != NULL) {
            text_name_stray(text, out);
            return true;
        }
        size += size == 0;
        text.data += size;
        text.size -= size;
    }
    return false;
}

bool text_begins_with_stray_quote(struct view text)
{
    uint32_t code = 0;
    const struct lookalike *like = text.size > 0 && utf8_next(text, &code) > 0 ? lookalike_of(code) : NULL;
    return like != NULL && (like->meant == '"' || like->meant == '\'');
}

bool text_is_name(const char *text)
{
    static const char characters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                                     "0123456789._-";
    return strspn(text, characters) == strlen(text);
}

int text_hex_digit(uint8_t byte)
{
    if (byte >= '0' && byte <= '9') {
        return byte - '0';
    }
    uint8_t lower = byte | 0x20;
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

void text_make_printable(char *text)
{
    for (char *at = text; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~') {
            *at = '?';
        }
    }
}
