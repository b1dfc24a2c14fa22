/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pair_json.c: see pair_json.h.
 *
 * jansson parses each pair alone, and this file reads only the brackets around the pairs. So each pair has a line, and
 * a list of a million pairs is never a tree in memory.
 */
#include "pair_json.h"

#include "api/json/base64.h"
#include "cli/output/listing.h"
#include "text.h"

#include <jansson.h>
#include <string.h>

/* Of the text of one pair, in which a byte may take six. jansson counts them in an int. */
#define VALUE_TEXT_BYTES_MAX (8 * PAIR_BYTES_MAX)
#define END                  (-1)

void pair_json_write(FILE *out, struct view key, struct view value)
{
    struct listing l = {.json = true, .out = out};
    listing_object(&l, NULL);
    listing_bytes(&l, "key", key);
    listing_bytes(&l, "value", value);
    listing_end(&l);
}

struct list_counts {
    size_t pairs;
    size_t with_value; /* that is not empty */
    size_t of_consul;
};

struct reading {
    struct pair_list *list;
    struct view base;
    struct problem *problem;
    struct view rest;      /* the text that is not read yet */
    struct pair_origin at; /* of its first byte */
    struct buffer key, value;
    struct list_counts counts; /* of the list that was begun last */
};

/* ---- UTF-16, which the operator > of Windows PowerShell writes ----------------------------------------------- */

static void append_utf8(struct buffer *out, uint32_t code)
{
    static const uint8_t first_marks[] = {0x00, 0xc0, 0xe0, 0xf0};
    int following = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    buffer_u8(out, (uint8_t)(first_marks[following] | code >> (6 * following)));
    for (int i = following - 1; i >= 0; i--) {
        buffer_u8(out, (uint8_t)(0x80 | (code >> (6 * i) & 0x3f)));
    }
}

static uint32_t take_unit(struct reader *units, bool big_endian)
{
    uint16_t unit = reader_u16(units);
    return big_endian ? __builtin_bswap16(unit) : unit;
}

/* Convert the text into `out`, and read on there. */
static enum err convert_utf16(struct reading *r, struct buffer *out)
{
    struct reader units = {.data = r->rest.data, .size = r->rest.size};
    struct pair_origin at = r->at;
    bool big_endian = r->rest.data[0] == 0xfe || r->rest.data[0] == 0;
    while (units.size > 0) {
        uint32_t code = take_unit(&units, big_endian);
        bool is_valid = (code & 0xfc00) != 0xdc00;
        if ((code & 0xfc00) == 0xd800) {
            uint32_t low = take_unit(&units, big_endian);
            is_valid = (low & 0xfc00) == 0xdc00;
            code = 0x10000 + ((code & 0x3ff) << 10) + (low & 0x3ff);
        }
        if (!is_valid || units.failed || code == 0) {
            return pair_mistake(r->problem, at, "the text is neither UTF-8 nor UTF-16; save it as UTF-8");
        }
        at.line += code == '\n';
        append_utf8(out, code);
    }
    r->rest = view_of(out->data, out->size);
    return OK;
}

/* ---- the text ------------------------------------------------------------------------------------------------ */

static void advance(struct reading *r, size_t size)
{
    ASSERT(size <= r->rest.size);
    for (size_t i = 0; i < size; i++) {
        r->at.line += r->rest.data[i] == '\n';
    }
    r->rest = view_of(r->rest.data + size, r->rest.size - size);
}

static bool continues_with(const struct reading *r, const char *text)
{
    return view_shared(r->rest, view_of_text(text)) == strlen(text);
}

/* Skip blanks, and return the next byte or END. Files that were joined have byte-order marks in the middle. */
static int peek(struct reading *r)
{
    while (r->rest.size > 0) {
        uint8_t byte = r->rest.data[0];
        if (byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n') {
            advance(r, 1);
        } else if (continues_with(r, "\xef\xbb\xbf")) {
            advance(r, 3);
        } else {
            return byte;
        }
    }
    return END;
}

/* Skip blanks, and this byte if it is the next. */
static bool skip(struct reading *r, char byte)
{
    if (peek(r) != byte) {
        return false;
    }
    advance(r, 1);
    return true;
}

static enum err unexpected(struct reading *r, const char *expected)
{
    char stray[TEXT_STRAY_MAX];
    int next = peek(r);
    if (next == END) {
        return pair_mistake(r->problem, r->at, "the text ends; expected %s", expected);
    }
    if (next >= 0x80) {
        text_name_stray(r->rest, stray);
        return pair_mistake(r->problem, r->at, "%s", stray);
    }
    if (next == '#' || next == '/') {
        return pair_mistake(r->problem, r->at, "JSON has no comments; expected %s", expected);
    }
    return pair_mistake(r->problem, r->at, "found %s; expected %s", pair_quote(view_of(r->rest.data, 1)).text,
                        expected);
}

static enum err explain_syntax(const struct reading *r, const json_error_t *cause)
{
    char stray[TEXT_STRAY_MAX];
    struct pair_origin at = r->at;
    at.line += cause->line > 1 ? (size_t)cause->line - 1 : 0;
    if (json_error_code(cause) == json_error_invalid_utf8) {
        return pair_mistake(r->problem, at, "the text is no UTF-8; save it as UTF-8");
    }
    /* jansson ends its text with the token at which it has stopped. */
    const char *token = strstr(cause->text, " near '");
    bool is_stray = token != NULL && token[strlen(" near '")] != '"' && text_find_stray(view_of_text(token), stray);
    const char *text = is_stray ? stray : cause->text;
    if (at.line == r->at.line) {
        return pair_mistake(r->problem, at, "%s", text);
    }
    return pair_mistake(r->problem, at, "%s, in the object that begins in line %zu", text, r->at.line);
}

/* Parse the next value of any type. After OK the caller frees *out. */
static enum err take_json(struct reading *r, json_t **out)
{
    /* Consul's flags have 64 bits without a sign, which do not fit jansson's integers. */
    const size_t flags =
        JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL;
    json_error_t cause;
    (void)peek(r);
    *out = json_loadb((const char *)r->rest.data, MIN(r->rest.size, VALUE_TEXT_BYTES_MAX), flags, &cause);
    if (*out == NULL) {
        return explain_syntax(r, &cause);
    }
    advance(r, (size_t)cause.position);
    return OK;
}

static struct view string_view(const json_t *string)
{
    return view_of(json_string_value(string), json_string_length(string));
}

static bool is_one_of(struct view name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (view_equal(name, view_of_text(names[i]))) {
            return true;
        }
    }
    return false;
}

/* ---- a pair -------------------------------------------------------------------------------------------------- */

struct parsed_pair {
    json_t *object;
    struct pair_origin origin;
};

/* An unknown field is a mistake, because it is most likely a known one with a wrong letter. */
static enum err check_fields(const struct reading *r, const struct parsed_pair *pair)
{
    static const char *const known[] = {"key",   "key_base64",      "value",        "value_base64", "lease",
                                        "flags", "create_revision", "mod_revision", "version",      "ttl_s"};
    for (void *at = json_object_iter(pair->object); at != NULL; at = json_object_iter_next(pair->object, at)) {
        struct view name = view_of_text(json_object_iter_key(at));
        if (!is_one_of(name, known, ARRAY_COUNT(known))) {
            return pair_mistake(r->problem, pair->origin, "unknown field %s; expected \"key\" and \"value\"",
                                pair_quote(name).text);
        }
    }
    return OK;
}

/* Append the bytes of the field `name`, or of the field `base64_name`. is_base64: the first is in base64, too. */
static enum err take_bytes(const struct reading *r, const struct parsed_pair *pair, const char *name,
                           const char *base64_name, bool is_base64, struct buffer *out)
{
    const json_t *field = json_object_get(pair->object, name);
    const json_t *base64_field = json_object_get(pair->object, base64_name);
    if (field != NULL && base64_field != NULL) {
        return pair_mistake(r->problem, pair->origin, "\"%s\" and \"%s\" exclude each other", name, base64_name);
    }
    if (field == NULL && base64_field == NULL) {
        return pair_mistake(r->problem, pair->origin, "\"%s\" is missing", name);
    }
    if (base64_field != NULL) {
        field = base64_field;
        name = base64_name;
        is_base64 = true;
    }
    if (!json_is_string(field)) {
        return pair_mistake(r->problem, pair->origin, "\"%s\" is no string; expected it in double quotes", name);
    }
    struct view text = string_view(field);
    if (!is_base64) {
        buffer_append(out, text.data, text.size);
        return OK;
    }
    size_t start = out->size, size = 0;
    if (base64_read(text, buffer_extend(out, base64_bytes_max(text.size)), &size) != OK) {
        return pair_mistake(r->problem, pair->origin, "\"%s\" is no base64", name);
    }
    out->size = start + size;
    return OK;
}

/* Whether a field has a number other than 0. A lease may also be a number in quotes. */
static bool is_set(const json_t *field)
{
    if (json_is_string(field)) {
        return json_string_length(field) > 0 && !view_equal(string_view(field), view_of_text("0"));
    }
    return json_number_value(field) != 0;
}

static enum err add_pair(struct reading *r, const struct parsed_pair *pair, bool is_of_etcd)
{
    const json_t *flags = json_object_get(pair->object, "flags");
    bool has_value = json_object_get(pair->object, "value") != NULL;
    r->key.size = r->value.size = 0;
    buffer_append(&r->key, r->base.data, r->base.size);
    enum err error = check_fields(r, pair);
    if (error == OK) {
        error = take_bytes(r, pair, "key", "key_base64", is_of_etcd, &r->key);
    }
    if (error == OK && (has_value || !is_of_etcd)) { /* etcdctl leaves an empty value out */
        error = take_bytes(r, pair, "value", "value_base64", is_of_etcd || flags != NULL, &r->value);
    }
    if (error != OK) {
        return error;
    }
    r->counts.pairs++;
    r->counts.with_value += r->value.size > 0;
    r->counts.of_consul += flags != NULL;
    if (is_set(json_object_get(pair->object, "lease"))) {
        r->list->leased++;
        return OK;
    }
    r->list->flagged += is_set(flags);
    return pair_list_add(r->list, view_of(r->key.data, r->key.size), view_of(r->value.data, r->value.size),
                         pair->origin, r->problem);
}

static enum err read_pair(struct reading *r, bool is_of_etcd)
{
    if (peek(r) != '{') {
        return unexpected(r, "a pair such as {\"key\":\"a\",\"value\":\"1\"}");
    }
    struct parsed_pair pair = {.origin = r->at};
    enum err error = take_json(r, &pair.object);
    if (error == OK) {
        error = add_pair(r, &pair, is_of_etcd);
    }
    json_decref(pair.object);
    return error;
}

/* ---- lists and answers --------------------------------------------------------------------------------------- */

/* A comma may follow the last pair, so that an editor can delete the last line. */
static enum err read_list(struct reading *r, bool is_of_etcd)
{
    if (!skip(r, '[')) {
        return unexpected(r, "[");
    }
    r->counts = (struct list_counts){0};
    while (!skip(r, ']')) {
        const struct pair_origin origin = r->at;
        enum err error = read_pair(r, is_of_etcd);
        if (error != OK) {
            return error;
        }
        if (r->counts.of_consul != 0 && r->counts.of_consul != r->counts.pairs) {
            return pair_mistake(
                r->problem, origin,
                "expected \"flags\" in all pairs of the list or in none; with it, the value is in base64");
        }
        if (!skip(r, ',') && peek(r) != ']') {
            return unexpected(r, "a comma or ]");
        }
    }
    return OK;
}

/* Whether the next value is an object whose first field is one of an answer. */
static bool is_answer_next(const struct reading *r)
{
    static const char *const names[] = {"\"header\"", "\"revision\"", "\"at_revision\"", "\"count\"", "\"kvs\""};
    struct reading ahead = *r;
    if (!skip(&ahead, '{') || peek(&ahead) != '"') {
        return false;
    }
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (continues_with(&ahead, names[i])) {
            return true;
        }
    }
    return false;
}

struct answer {
    bool has_header; /* only etcd's has one, so the keys are in base64 */
    bool has_kvs;
};

static enum err read_field(struct reading *r, struct view name, struct answer *answer)
{
    if (!skip(r, ':')) {
        return unexpected(r, "a colon");
    }
    if (view_equal(name, view_of_text("kvs"))) {
        answer->has_kvs = true;
        return read_list(r, answer->has_header);
    }
    if (view_equal(name, view_of_text("header"))) {
        answer->has_header = true;
        if (answer->has_kvs) {
            return pair_mistake(r->problem, r->at, "expected \"header\" before \"kvs\", as etcdctl prints it");
        }
    }
    if (view_equal(name, view_of_text("key")) || view_equal(name, view_of_text("key_base64"))) {
        return pair_mistake(r->problem, r->at, "this pair has a field of an answer; expected \"key\" and \"value\"");
    }
    json_t *value = NULL;
    enum err error = take_json(r, &value);
    if (error == OK && view_equal(name, view_of_text("more")) && json_is_true(value)) {
        error = pair_mistake(r->problem, r->at, "a limit has cut this list; expected all keys of the prefix");
    }
    json_decref(value);
    return error;
}

static enum err read_answer(struct reading *r)
{
    struct answer answer = {0};
    const struct pair_origin origin = r->at;
    advance(r, 1);
    do {
        if (peek(r) != '"') {
            return unexpected(r, "the name of a field");
        }
        json_t *name = NULL;
        enum err error = take_json(r, &name);
        if (error == OK) {
            error = read_field(r, string_view(name), &answer);
        }
        json_decref(name);
        if (error != OK) {
            return error;
        }
    } while (skip(r, ','));
    if (!skip(r, '}')) {
        return unexpected(r, "a comma or }");
    }
    if (answer.has_kvs && r->counts.pairs > 0 && r->counts.with_value == 0) {
        return pair_mistake(r->problem, origin,
                            "no key has a value; expected the output of get without --keys-only. If all values "
                            "are empty, use holdfastctl export, which also reads etcd");
    }
    return OK;
}

static enum err read_next(struct reading *r)
{
    if (peek(r) == '[') {
        return read_list(r, false);
    }
    return is_answer_next(r) ? read_answer(r) : read_pair(r, false);
}

enum err pair_json_read(struct pair_list *list, const char *file, struct view text, struct view base,
                        struct problem *problem)
{
    struct reading r = {.list = list,
                        .base = base,
                        .problem = problem,
                        .rest = text,
                        .at = {.file = pair_list_keep_name(list, file), .line = 1}};
    struct buffer converted = {0};
    enum err error = text_begin(&r.rest) != NULL ? convert_utf16(&r, &converted) : OK;
    while (error == OK && peek(&r) != END) {
        error = read_next(&r);
        (void)skip(&r, ','); /* the lines may have been cut from a list */
    }
    buffer_free(&converted);
    buffer_free(&r.key);
    buffer_free(&r.value);
    return error;
}
