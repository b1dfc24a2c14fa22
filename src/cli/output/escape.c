/* SPDX-License-Identifier: Apache-2.0 */
/* escape.c: see escape.h. */
#include "escape.h"

#include "base/go_quote.h"
#include "text.h"

#include <string.h>

#define UTF8_BYTES_MAX        4
#define REPLACEMENT_CHARACTER 0xfffdU

/* Takes the first character, or one byte that is no UTF-8. */
static struct view take_character(struct view *text, uint32_t *code)
{
    size_t size = utf8_next(*text, code);
    *code = size > 0 ? *code : REPLACEMENT_CHARACTER;
    struct view character = view_of(text->data, MAX(size, 1));
    *text = view_of(text->data + character.size, text->size - character.size);
    return character;
}

/*
 * Whether the character needs no escape. A carriage return stays only before a newline, because alone it would let the
 * rest overwrite the line.
 */
static bool may_stay(struct view character, struct view rest, enum escape_lines lines)
{
    uint8_t first = character.data[0];
    bool is_layout = first == '\t' || first == '\n' || (first == '\r' && rest.size > 0 && rest.data[0] == '\n');
    return is_layout ? lines == ESCAPE_KEEP_LINES : !go_quote_is_needed(character);
}

bool escape_is_needed(struct view text, enum escape_lines lines)
{
    uint32_t code = 0;
    while (text.size > 0) {
        struct view character = take_character(&text, &code);
        if (!may_stay(character, text, lines)) {
            return true;
        }
    }
    return false;
}

void escape_append(struct view text, enum escape_lines lines, struct buffer *out)
{
    uint32_t code = 0;
    while (text.size > 0) {
        struct view character = take_character(&text, &code);
        if (may_stay(character, text, lines)) {
            buffer_append(out, character.data, character.size);
            continue;
        }
        for (size_t i = 0; i < character.size; i++) {
            char escape[sizeof("\\xff")];
            (void)snprintf(escape, sizeof(escape), "\\x%02x", character.data[i]);
            buffer_append(out, escape, strlen(escape));
        }
    }
}

void escape_print(FILE *out, struct view text, enum escape_lines lines)
{
    struct buffer shown = {0};
    escape_append(text, lines, &shown);
    if (shown.size > 0) {
        (void)fwrite(shown.data, 1, shown.size, out);
    }
    buffer_free(&shown);
}

struct escaped_line escape_line(const char *text)
{
    struct escaped_line line = {""};
    struct buffer shown = {0};
    escape_append(view_of_text(text), ESCAPE_ONE_LINE, &shown);
    struct view fitting = escape_cut(view_of(shown.data, shown.size), ESCAPE_LINE_MAX);
    if (fitting.size > 0) {
        memcpy(line.text, fitting.data, fitting.size);
    }
    buffer_free(&shown);
    return line;
}

void escape_print_json(FILE *out, struct view text)
{
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const uint8_t *unwritten = text.data;
    (void)fputc('"', out);
    while (text.size > 0) {
        uint32_t code = 0;
        struct view character = take_character(&text, &code);
        if (code != '"' && code != '\\' && !go_quote_is_needed(character)) {
            continue;
        }
        (void)fwrite(unwritten, 1, (size_t)(character.data - unwritten), out);
        unwritten = text.data;
        const char *known = code > 0 && code < 0x80 ? strchr(special, (int)code) : NULL;
        ASSERT(code <= UINT16_MAX);
        if (known != NULL) {
            fprintf(out, "\\%c", letters[known - special]);
        } else {
            fprintf(out, "\\u%04" PRIX32, code);
        }
    }
    if (unwritten != text.data) {
        (void)fwrite(unwritten, 1, (size_t)(text.data - unwritten), out);
    }
    (void)fputc('"', out);
}

struct view escape_cut(struct view text, size_t size_max)
{
    size_t size = MIN(text.size, size_max);
    while (size < text.size && size > 0 && size_max - size < UTF8_BYTES_MAX - 1 && (text.data[size] & 0xc0) == 0x80) {
        size--;
    }
    return view_of(text.data, size);
}
