/* SPDX-License-Identifier: Apache-2.0 */
/* json_scan.c: see json_scan.h. */
#include "json_scan.h"

#include "json_text.h"
#include "text.h"

#include <string.h>

#define END_OF_TEXT (-1)

#define SURROGATE_HIGH 0xd800
#define SURROGATE_LOW  0xdc00
#define SURROGATE_END  0xe000

/* Always returns false. */
static bool fail(struct json_scanner *s, const char *problem)
{
    if (s->problem == NULL) {
        s->problem = problem;
    }
    return false;
}

static int peek(const struct json_scanner *s)
{
    ASSERT(s->at <= s->text.size);
    return s->problem == NULL && s->at < s->text.size ? s->text.data[s->at] : END_OF_TEXT;
}

static bool accept(struct json_scanner *s, int byte)
{
    if (peek(s) != byte) {
        return false;
    }
    s->at++;
    return true;
}

static bool accept_word(struct json_scanner *s, const char *word)
{
    size_t size = strlen(word);
    if (peek(s) != word[0] || s->text.size - s->at < size || memcmp(s->text.data + s->at, word, size) != 0) {
        return false;
    }
    s->at += size;
    return true;
}

static void skip_whitespace(struct json_scanner *s)
{
    for (int byte = peek(s); byte == ' ' || byte == '\t' || byte == '\n' || byte == '\r'; byte = peek(s)) {
        s->at++;
    }
}

static struct view read_since(const struct json_scanner *s, size_t start)
{
    return view_of(s->text.data + start, s->at - start);
}

/* ---- numbers (§6) ----------------------------------------------------------------------------------- */

static bool is_digit(int byte)
{
    return byte >= '0' && byte <= '9';
}

static bool scan_digits(struct json_scanner *s)
{
    size_t start = s->at;
    while (is_digit(peek(s))) {
        s->at++;
    }
    return s->at > start || fail(s, "a digit is expected");
}

static bool scan_number(struct json_scanner *s, struct view *out)
{
    size_t start = s->at;
    (void)accept(s, '-');
    if (!accept(s, '0') && !scan_digits(s)) {
        return false;
    }
    if (accept(s, '.') && !scan_digits(s)) {
        return false;
    }
    if (accept(s, 'e') || accept(s, 'E')) {
        (void)(accept(s, '+') || accept(s, '-'));
        if (!scan_digits(s)) {
            return false;
        }
    }
    *out = read_since(s, start);
    return true;
}

/* ---- strings (§7) ----------------------------------------------------------------------------------- */

static bool scan_code_unit(struct json_scanner *s, uint32_t *out)
{
    *out = 0;
    for (unsigned i = 0; i < 4; i++) {
        int byte = peek(s);
        int lower = byte | 0x20;
        if (!is_digit(byte) && (lower < 'a' || lower > 'f')) {
            return fail(s, "a hexadecimal digit is expected");
        }
        *out = *out << 4 | (uint32_t)(is_digit(byte) ? byte - '0' : lower - 'a' + 10);
        s->at++;
    }
    return true;
}

/* The part after "\u". A character beyond U+FFFF is written as two surrogates. */
static bool scan_code_point(struct json_scanner *s, uint32_t *out)
{
    uint32_t low = 0;
    if (!scan_code_unit(s, out)) {
        return false;
    }
    if (*out < SURROGATE_HIGH || *out >= SURROGATE_END) {
        return true;
    }
    bool has_second = *out < SURROGATE_LOW && accept_word(s, "\\u") && scan_code_unit(s, &low);
    if (!has_second || low < SURROGATE_LOW || low >= SURROGATE_END) {
        return fail(s, "a surrogate is not part of a pair");
    }
    *out = 0x10000 + ((*out - SURROGATE_HIGH) << 10 | (low - SURROGATE_LOW));
    return true;
}

static void append_utf8(struct buffer *out, uint32_t code)
{
    static const uint32_t last_code[] = {0x7f, 0x7ff, 0xffff, 0x10ffff};
    static const uint8_t prefix[] = {0x00, 0xc0, 0xe0, 0xf0};
    ASSERT(code <= last_code[3]);
    unsigned following = 0;
    while (code > last_code[following]) {
        following++;
    }
    buffer_u8(out, (uint8_t)(prefix[following] | code >> (6 * following)));
    while (following-- > 0) {
        buffer_u8(out, (uint8_t)(0x80 | (code >> (6 * following) & 0x3f)));
    }
}

/* The part after the backslash. Its character is appended to s->unescaped. */
static bool scan_escape(struct json_scanner *s)
{
    static const char letters[] = "\"\\/bfnrt";
    static const char meanings[] = "\"\\/\b\f\n\r\t";
    for (size_t i = 0; letters[i] != 0; i++) {
        if (accept(s, letters[i])) {
            buffer_u8(&s->unescaped, (uint8_t)meanings[i]);
            return true;
        }
    }
    uint32_t code = 0;
    if (!accept(s, 'u') || !scan_code_point(s, &code)) {
        return fail(s, "the escape is invalid");
    }
    append_utf8(&s->unescaped, code);
    return true;
}

/* The characters up to the next quote or backslash. */
static bool scan_unescaped(struct json_scanner *s, struct view *out)
{
    size_t start = s->at;
    int byte = peek(s);
    for (; byte >= ' ' && byte != '"' && byte != '\\'; byte = peek(s)) {
        s->at++;
    }
    *out = read_since(s, start);
    if (byte < ' ') {
        return fail(s, byte == END_OF_TEXT ? "the string does not end" : "a control character needs an escape");
    }
    return utf8_valid(*out) || fail(s, "the string is not UTF-8");
}

/* The part after the opening quote. A string without escapes is not copied. */
static bool scan_string(struct json_scanner *s, struct view *out)
{
    if (!scan_unescaped(s, out)) {
        return false;
    }
    if (accept(s, '"')) {
        return true;
    }
    s->unescaped.size = 0;
    buffer_append(&s->unescaped, out->data, out->size);
    while (accept(s, '\\')) {
        if (!scan_escape(s) || !scan_unescaped(s, out)) {
            return false;
        }
        buffer_append(&s->unescaped, out->data, out->size);
    }
    *out = view_of(s->unescaped.data, s->unescaped.size);
    return accept(s, '"');
}

/* ---- values ----------------------------------------------------------------------------------------- */

static enum json_kind open_nested(struct json_scanner *s, enum json_kind kind)
{
    if (s->depth == JSON_DEPTH_MAX) {
        (void)fail(s, "nested too deep");
        return JSON_KIND_ERROR;
    }
    s->depth++;
    s->just_opened = true;
    return kind;
}

static enum json_kind scan_value(struct json_scanner *s, struct view *text)
{
    if (accept(s, '{')) {
        return open_nested(s, JSON_KIND_OBJECT);
    }
    if (accept(s, '[')) {
        return open_nested(s, JSON_KIND_ARRAY);
    }
    if (accept(s, '"')) {
        return scan_string(s, text) ? JSON_KIND_STRING : JSON_KIND_ERROR;
    }
    if (peek(s) == '-' || is_digit(peek(s))) {
        return scan_number(s, text) ? JSON_KIND_NUMBER : JSON_KIND_ERROR;
    }
    if (accept_word(s, "null")) {
        return JSON_KIND_NULL;
    }
    if (accept_word(s, "false")) {
        return JSON_KIND_FALSE;
    }
    if (accept_word(s, "true")) {
        return JSON_KIND_TRUE;
    }
    (void)fail(s, "a value is expected");
    return JSON_KIND_ERROR;
}

struct json_value json_scan_value(struct json_scanner *s)
{
    struct json_value value = {0};
    skip_whitespace(s);
    value.kind = scan_value(s, &value.text);
    ASSERT((value.kind == JSON_KIND_ERROR) == (s->problem != NULL));
    return value;
}

static bool has_entry(struct json_scanner *s, char closing, const char *problem)
{
    ASSERT(s->depth > 0);
    bool is_first = s->just_opened;
    s->just_opened = false;
    skip_whitespace(s);
    if (accept(s, closing)) {
        s->depth--;
        return false;
    }
    return is_first || accept(s, ',') || fail(s, problem);
}

bool json_scan_element(struct json_scanner *s)
{
    return has_entry(s, ']', "',' or ']' is expected");
}

bool json_scan_member(struct json_scanner *s, struct view *name)
{
    if (!has_entry(s, '}', "',' or '}' is expected")) {
        return false;
    }
    skip_whitespace(s);
    if (!accept(s, '"') || !scan_string(s, name)) {
        return fail(s, "a name in quotes is expected");
    }
    skip_whitespace(s);
    return accept(s, ':') || fail(s, "':' is expected");
}

void json_scan_skip(struct json_scanner *s)
{
    struct view name;
    enum json_kind kind = json_scan_value(s).kind;
    while (kind == JSON_KIND_ARRAY && json_scan_element(s)) {
        json_scan_skip(s);
    }
    while (kind == JSON_KIND_OBJECT && json_scan_member(s, &name)) {
        json_scan_skip(s);
    }
}

void json_scan_end(struct json_scanner *s)
{
    skip_whitespace(s);
    if (peek(s) != END_OF_TEXT) {
        (void)fail(s, "the end of the text is expected");
    }
}

void json_scanner_free(struct json_scanner *s)
{
    buffer_free(&s->unescaped);
}
