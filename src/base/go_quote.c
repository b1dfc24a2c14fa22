/* SPDX-License-Identifier: Apache-2.0 */
/* go_quote.c: see go_quote.h. */
#include "go_quote.h"

#include "text.h"

#include <stdio.h>
#include <string.h>

static void append_text(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text));
}

/* Marks that change the direction of text, break the line, or cannot be seen. Words and emoji need U+200C and
 * U+200D. */
static bool is_layout_mark(uint32_t code)
{
    return code == 0x61c || code == 0x200b || code == 0x200e || code == 0x200f || (code >= 0x2028 && code <= 0x202e) ||
           (code >= 0x2060 && code <= 0x206f) || code == 0xfeff;
}

void go_quote(struct view bytes, struct buffer *out)
{
    static const char plain[] = "\a\b\f\n\r\t\v\\\"";
    static const char letters[] = "abfnrtv\\\"";
    char text[16];
    buffer_u8(out, '"');
    while (bytes.size > 0) {
        uint32_t code = 0;
        size_t size = utf8_next(bytes, &code);
        const char *special = size == 1 && code != 0 ? strchr(plain, (int)code) : NULL;
        if (size == 0 || (size == 1 && special == NULL && (code < 0x20 || code == 0x7f))) {
            (void)snprintf(text, sizeof(text), "\\x%02x", bytes.data[0]);
            append_text(out, text);
            size = 1;
        } else if (special != NULL) {
            buffer_u8(out, '\\');
            buffer_u8(out, (uint8_t)letters[special - plain]);
        } else if ((code >= 0x80 && code <= 0xa0) || code == 0xad || is_layout_mark(code)) {
            (void)snprintf(text, sizeof(text), "\\u%04x", (unsigned)code);
            append_text(out, text);
        } else {
            buffer_append(out, bytes.data, size);
        }
        bytes = view_of(bytes.data + size, bytes.size - size);
    }
    buffer_u8(out, '"');
}

bool go_quote_is_needed(struct view bytes)
{
    for (size_t at = 0; at < bytes.size;) {
        uint32_t code = 0;
        size_t size = utf8_next(view_of(bytes.data + at, bytes.size - at), &code);
        if (size == 0 || code < 0x20 || (code >= 0x7f && code < 0xa0) || is_layout_mark(code)) {
            return true;
        }
        at += size;
    }
    return false;
}

void go_quote_if_needed(struct view bytes, struct buffer *out)
{
    if (go_quote_is_needed(bytes)) {
        go_quote(bytes, out);
    } else {
        buffer_append(out, bytes.data, bytes.size);
    }
}
