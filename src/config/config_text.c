/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_text.c: one pass over a configuration file before libconfig reads it. In: the text as the operator wrote it.
 * Out: the same text, line by line, in a form that libconfig 1.5 cannot misread.
 *
 * libconfig 1.5 has four problems:
 *  - Integers are 32 bits wide unless they end in L. `x = 5000000000;` silently becomes 705032704. So every integer
 *    gets an L here.
 *  - An @include of an unreadable file ends the process from inside the scanner. One file is enough for a
 *    configuration, so @include is refused.
 *  - A comma after the last element of a list is an error. So that comma is left out.
 *  - A syntax error at a text leaks the memory of that text, and a node parses what any user sends to Plan. So the
 *    syntax is first checked in a copy that has a number in place of each text.
 *
 * The bound of a partition must be the key that the operator sees in the file. So it must be UTF-8, with known escapes
 * only.
 *
 * All other errors are left to libconfig.
 */
#include "config_internal.h"
#include "text.h"

#include <ctype.h>
#include <string.h>

#define DECIMAL_DIGITS_MAX 18 /* always fits 63 bits */
#define HEX_DIGITS_MAX     15

struct scan {
    const char *text;
    size_t size, at;
    unsigned line;
    size_t comma;  /* the position in `out` after the last comma, if only blanks and comments followed; 0: none */
    bool in_bound; /* the last word was `from` or `to` */
    bool hides_texts;
    bool after_text; /* the last token was a text */
    struct buffer *out;
    const struct config_problem *problem;
};

/* The byte at `ahead` positions from here; 0 at the end. (The text was checked to have no zero byte.) */
static char peek(const struct scan *s, size_t ahead)
{
    return s->at + ahead < s->size ? s->text[s->at + ahead] : '\0';
}

static void copy(struct scan *s, size_t count)
{
    for (size_t i = 0; i < count && s->at < s->size; i++) {
        char byte = s->text[s->at];
        if (byte == '\r' && peek(s, 1) != '\n') {
            byte = '\n'; /* some old editors end lines like this */
        }
        s->line += byte == '\n';
        buffer_u8(s->out, (uint8_t)byte);
        s->at++;
    }
}

static void copy_line_comment(struct scan *s)
{
    while (s->at < s->size && peek(s, 0) != '\n' && peek(s, 0) != '\r') {
        copy(s, 1);
    }
    if (s->at == s->size) {
        buffer_u8(s->out, '\n'); /* libconfig refuses a comment without its line end */
    }
}

static enum err copy_block_comment(struct scan *s)
{
    unsigned line = s->line;
    copy(s, 2);
    while (s->at < s->size) {
        if (peek(s, 0) == '*' && peek(s, 1) == '/') {
            copy(s, 2);
            return OK;
        }
        copy(s, 1);
    }
    return config_refuse(s->problem, line, "comment is not closed; expected */");
}

/* Check the escape that begins here. libconfig leaves out \x00, and its versions differ in the escapes that they
 * know. */
static enum err check_escape(const struct scan *s)
{
    char kind = peek(s, 1);
    bool hex =
        (kind == 'x' || kind == 'X') && isxdigit((unsigned char)peek(s, 2)) && isxdigit((unsigned char)peek(s, 3));
    if (hex && peek(s, 2) == '0' && peek(s, 3) == '0') {
        return config_refuse(s->problem, s->line, "a string cannot contain the zero byte \\x00; expected %s",
                             s->in_bound ? "from_hex or to_hex for such a bound" : "other characters");
    }
    if (s->in_bound && !hex && strchr("\\\"fnrt", kind) == NULL) {
        return config_refuse(s->problem, s->line,
                             "a bound has an unknown escape; expected \\\\, \\\", \\xNN, or from_hex and to_hex");
    }
    return OK;
}

static enum err copy_text(struct scan *s)
{
    unsigned line = s->line;
    bool line_ends = false;
    copy(s, 1);
    while (s->at < s->size && peek(s, 0) != '"') {
        uint32_t code = 0;
        struct view rest = view_of(s->text + s->at, s->size - s->at);
        size_t size = utf8_next(rest, &code);
        if (size == 0 && s->in_bound) {
            char stray[TEXT_STRAY_MAX];
            text_name_stray(rest, stray);
            return config_refuse(s->problem, s->line, "%s; expected from_hex or to_hex for a binary bound", stray);
        }
        if (size > 0 && code == 0) {
            return config_refuse(s->problem, s->line, "zero byte; expected text");
        }
        if (code == '\\' && check_escape(s) != OK) {
            return ERR_CONFIG;
        }
        line_ends = line_ends || code == '\n' || code == '\r';
        copy(s, code == '\\' ? 2 : MAX(size, (size_t)1));
    }
    if (s->at == s->size) {
        return config_refuse(s->problem, line, "text is not closed; expected \"");
    }
    if (line_ends && s->in_bound) { /* its bytes would depend on the editor */
        return config_refuse(s->problem, line, "a bound goes on in the next line; expected \" at its end, or \\n");
    }
    copy(s, 1);
    return OK;
}

static bool is_word(char byte)
{
    return isalnum((unsigned char)byte) || byte == '_' || byte == '-' || byte == '*';
}

/* Copies the name of a setting, or true or false. Digits in it are no numbers. */
static void copy_word(struct scan *s)
{
    size_t start = s->at;
    while (is_word(peek(s, 0))) {
        copy(s, 1);
    }
    struct view word = view_of(s->text + start, s->at - start);
    s->in_bound = view_equal(word, view_of_text("from")) || view_equal(word, view_of_text("to"));
}

static enum err copy_number(struct scan *s)
{
    unsigned line = s->line;
    bool hex = peek(s, 0) == '0' && (peek(s, 1) == 'x' || peek(s, 1) == 'X');
    size_t start = s->at, digits = 0;
    copy(s, hex ? 2 : 0);
    while (hex ? isxdigit((unsigned char)peek(s, 0)) : isdigit((unsigned char)peek(s, 0))) {
        if (digits > 0 || peek(s, 0) != '0') { /* leading zeros do not count */
            digits++;
        }
        copy(s, 1);
    }
    char next = peek(s, 0);
    if (!hex && (next == '.' || next == 'e' || next == 'E')) { /* a float; the rest of it is copied in the same way */
        do {
            copy(s, 1);
        } while (isalnum((unsigned char)peek(s, 0)) || peek(s, 0) == '.' ||
                 ((peek(s, 0) == '-' || peek(s, 0) == '+') && tolower((unsigned char)s->text[s->at - 1]) == 'e'));
        return OK;
    }
    if (digits > (hex ? (size_t)HEX_DIGITS_MAX : (size_t)DECIMAL_DIGITS_MAX)) {
        return config_refuse(s->problem, line, "number %.*s... is too large; expected at most %d digits", 20,
                             s->text + start, hex ? HEX_DIGITS_MAX : DECIMAL_DIGITS_MAX);
    }
    if (next == 'L') {
        copy(s, 1);
        if (peek(s, 0) == 'L') {
            copy(s, 1);
        }
    } else {
        buffer_u8(s->out, 'L');
    }
    return OK;
}

/* Replaces the text that was copied from `start` on. Texts in a row are one value, and the lines stay. */
static void hide_text(struct scan *s, size_t start, unsigned first_line, bool continues)
{
    const char *number = continues ? " " : " 0L ";
    s->out->size = start;
    buffer_append(s->out, number, strlen(number));
    for (unsigned line = first_line; line < s->line; line++) {
        buffer_u8(s->out, '\n');
    }
}

/* Copies anything but a blank, a comment or a comma. */
static enum err copy_token(struct scan *s, char byte)
{
    if ((byte == ')' || byte == ']') && s->comma > 0) {
        s->out->data[s->comma - 1] = ' ';
    }
    s->comma = 0;
    bool after_text = s->after_text;
    s->after_text = byte == '"';
    if (byte == '"') {
        size_t start = s->out->size;
        unsigned line = s->line;
        enum err error = copy_text(s);
        if (s->hides_texts) {
            hide_text(s, start, line, after_text);
        }
        return error;
    }
    if (byte == '@') {
        return config_refuse(s->problem, s->line, "@include is not supported; expected a single file");
    }
    if (isdigit((unsigned char)byte)) {
        return copy_number(s);
    }
    if ((unsigned char)byte >= 0x80) {
        char stray[TEXT_STRAY_MAX];
        text_name_stray(view_of(s->text + s->at, s->size - s->at), stray);
        return config_refuse(s->problem, s->line, "%s", stray);
    }
    if (isalpha((unsigned char)byte) || byte == '*') {
        copy_word(s);
    } else {
        copy(s, 1);
    }
    return OK;
}

enum err config_text_prepare(struct view text, bool hides_texts, struct buffer *out, const struct config_problem *at)
{
    const char *encoding = text_begin(&text);
    if (encoding != NULL) {
        return config_refuse(at, 1, "%s", encoding);
    }
    struct scan s = {.text = (const char *)text.data, .size = text.size, .line = 1, .hides_texts = hides_texts};
    s.out = out;
    s.problem = at;
    enum err error = OK;
    while (s.at < s.size && error == OK) {
        char byte = peek(&s, 0);
        if (byte == '\0') {
            error = config_refuse(at, s.line, "zero byte; expected text");
        } else if (byte == '#' || (byte == '/' && peek(&s, 1) == '/')) {
            copy_line_comment(&s);
        } else if (byte == '/' && peek(&s, 1) == '*') {
            error = copy_block_comment(&s);
        } else if (isspace((unsigned char)byte)) {
            copy(&s, 1);
        } else if (byte == ',') {
            copy(&s, 1);
            s.comma = out->size;
            s.after_text = false;
        } else {
            error = copy_token(&s, byte);
        }
    }
    if (error == OK) {
        buffer_u8(out, 0);
    }
    return error;
}
