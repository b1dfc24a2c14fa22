/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pair_json.c: see pair_json.h.
 *
 * jansson parses each pair alone, and this file reads only the brackets around the pairs. So each pair has a line, and
 * a list of a million pairs is never a tree in memory.
 */
#include "pair_json.h"

#include "api/json/base64.h"
#include "cli/output/escape.h"
#include "cli/output/listing.h"
#include "text.h"
#include "store/sqlite/file_format.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

/* Of the text of one pair, in which a byte may take six. jansson counts them in an int. */
#define VALUE_TEXT_BYTES_MAX (8 * PAIR_BYTES_MAX)
/* Fields and elements of one value. In jansson's tree, each takes many times the size of its text. */
#define VALUE_PARTS_MAX 1024
/* A mistake so close to the end of an incomplete text may be a word or character that was cut. */
#define CUT_BYTES_MAX   64
#define END             (-1)
#define FIRST_LINE_MARK " \t }"
#define LAST_LINE_MARK  "\t \t}"
#define ABORTED_LINE    "{\"error\":\"the export failed, so this output is incomplete\""

#define PREFIX_CHECK_BITS 16

/* A bit of a checksum of the prefix, as whitespace. */
static uint8_t check_character(struct view prefix, size_t bit)
{
    return (checksum32(prefix) >> bit & 1) != 0 ? '\t' : ' ';
}

/* The first line has a checksum of the prefix, and then one space for each of its bytes, between two tabs. Its mark
 * follows. */
static void write_prefix(const struct pair_json_writer *writer)
{
    if (writer->count != 1) {
        return;
    }
    for (size_t bit = 0; bit < PREFIX_CHECK_BITS; bit++) {
        fputc(check_character(writer->prefix, bit), writer->out);
    }
    fprintf(writer->out, "\t%*s\t", (int)writer->prefix.size, "");
}

static void end_inner_line(const struct pair_json_writer *writer)
{
    write_prefix(writer);
    if (writer->count > 0) {
        fputs(writer->count == 1 ? FIRST_LINE_MARK "\n" : "}\n", writer->out);
    }
}

void pair_json_write(struct pair_json_writer *writer, struct view key, struct view value)
{
    struct listing l = {.json = true, .out = writer->out};
    end_inner_line(writer);
    listing_object(&l, NULL);
    listing_bytes(&l, "key", key);
    listing_bytes(&l, "value", value);
    writer->count++;
}

void pair_json_finish(struct pair_json_writer *writer)
{
    write_prefix(writer);
    if (writer->count > 0) {
        fputs(LAST_LINE_MARK "\n", writer->out);
    }
}

void pair_json_abort(struct pair_json_writer *writer)
{
    end_inner_line(writer);
    fputs(ABORTED_LINE "\n", writer->out);
}

void pair_json_declare_complete(FILE *out, struct view prefix)
{
    struct listing l = {.json = true, .out = out};
    listing_object(&l, NULL);
    listing_bytes(&l, "complete", prefix);
    listing_end(&l);
}

struct list_counts {
    size_t pairs;
    size_t with_value; /* that is not empty */
    size_t of_consul;

    /* Pairs that were read as text, but look like base64. See check_encoding. */
    size_t like_etcd;   /* with a revision, and with key and value in base64 */
    size_t like_consul; /* with nothing but a key, and a value in base64 */
    size_t padded;      /* those of like_consul whose value ends with "=" */
    size_t binary;      /* those of like_consul whose value would not decode to text */
};

struct reading {
    struct pair_list *list;
    struct view base;
    struct problem *problem;
    struct view rest;      /* the text that is not read yet */
    struct pair_origin at; /* of its first byte */
    struct buffer key, value;
    struct list_counts counts;      /* of the list that was begun last */
    struct list_counts lines;       /* of the pairs outside of lists */
    size_t first_lines, last_lines; /* of exports. A text may join several, or have their lines in another order */
    struct pair_origin first_line;  /* of the earliest export that is still open */
    struct buffer least, greatest;  /* keys of the list that was begun last */
    struct buffer old_first_key;    /* of an open export of holdfast 0.5, which does not give its prefix */
    struct pair_list exports;       /* only its spans are used. They count if every export has both marks */
    struct pair_origin declaration; /* the last one; its `file` is NULL if there is none */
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
            r->rest = view_of(units.data, units.failed ? 0 : units.size);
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
    if (continues_with(r, FILE_HEADER_MAGIC)) {
        return pair_mistake(r->problem, r->at,
                            "this is an SQLite database; for a snapshot, use snapshot restore --prefix");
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
        return pair_mistake(r->problem, at, "the text is not UTF-8; save it as UTF-8");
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

/* If the text begins with a value of more than VALUE_PARTS_MAX parts, the size of those that are allowed. Else 0. */
static size_t find_excess(struct view text)
{
    size_t depth = 0, parts = 0;
    bool in_string = false;
    for (size_t i = 0; i < text.size && (i == 0 || depth > 0); i++) {
        uint8_t byte = text.data[i];
        if (in_string) {
            i += byte == '\\';
            in_string = byte != '"';
            continue;
        }
        bool opens = byte == '{' || byte == '[';
        in_string = byte == '"';
        depth += opens;
        depth -= depth > 0 && (byte == '}' || byte == ']');
        parts += opens || byte == ',';
        if (parts > VALUE_PARTS_MAX) {
            return i;
        }
    }
    return 0;
}

/* Parse the next value of any type. After OK the caller frees *out. */
static enum err take_json(struct reading *r, json_t **out)
{
    /* Consul's flags have 64 bits without a sign, which do not fit jansson's integers. */
    const size_t flags =
        JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL;
    json_error_t cause;
    (void)peek(r);
    struct view text = view_of(r->rest.data, MIN(r->rest.size, VALUE_TEXT_BYTES_MAX));
    size_t excess_at = find_excess(text);
    /* jansson gets the allowed parts in any case, because a missing bracket or quote also looks like an excess. */
    *out = json_loadb((const char *)text.data, excess_at > 0 ? excess_at : text.size, flags, &cause);
    enum err error = OK;
    if (*out == NULL && excess_at > 0 && json_error_code(&cause) == json_error_premature_end_of_input) {
        error = pair_mistake(r->problem, r->at,
                             "this JSON value has more than %d fields or elements; expected pairs such as "
                             "{\"key\":\"a\",\"value\":\"1\"}",
                             VALUE_PARTS_MAX);
    } else if (*out == NULL) {
        error = explain_syntax(r, &cause);
    }
    advance(r, (size_t)cause.position);
    return error;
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

/* ---- base64 that a file does not declare --------------------------------------------------------------------- */

/* Whether a field has the standard alphabet and padding, as from etcd and Consul. base64_read accepts much more. */
static bool is_strict_base64(const json_t *field)
{
    if (!json_is_string(field)) {
        return false;
    }
    const char *text = json_string_value(field);
    size_t size = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/\r\n");
    size += strspn(text + size, "=\r\n");
    size_t letters = 0;
    for (size_t i = 0; i < size; i++) {
        letters += text[i] != '\r' && text[i] != '\n';
    }
    return size == json_string_length(field) && letters % 4 == 0;
}

static bool decodes_to_text(const json_t *string)
{
    size_t size = 0;
    uint8_t *bytes = mem_alloc(base64_bytes_max(json_string_length(string)));
    bool is_text = base64_read(string_view(string), bytes, &size) == OK &&
                   !escape_is_needed(view_of(bytes, size), ESCAPE_KEEP_LINES);
    mem_free(bytes);
    return is_text;
}

/* For a pair whose key and value were read as text. */
static void count_lookalike(struct list_counts *counts, const json_t *pair)
{
    const json_t *key = json_object_get(pair, "key");
    const json_t *value = json_object_get(pair, "value");
    if (key == NULL || !is_strict_base64(value)) {
        return;
    }
    if (json_object_get(pair, "mod_revision") != NULL) {
        counts->like_etcd += is_strict_base64(key) && decodes_to_text(key);
    } else if (json_object_size(pair) == 2) {
        counts->like_consul++;
        counts->padded += strchr(json_string_value(value), '=') != NULL;
        counts->binary += !decodes_to_text(value);
    }
}

/*
 * Only "flags" shows that a pair is Consul's, and only "header" that it is etcd's. Without them, the content is the
 * only evidence. Plain values such as "true" and "5432" are valid base64 as well, but have no padding and hardly ever
 * decode to text. They get a warning instead of an error.
 *
 * may_be_consul  false for the formats that holdfast itself writes, whose values may be any text
 */
static enum err check_encoding(struct reading *r, const struct list_counts *counts, struct pair_origin origin,
                               bool may_be_consul)
{
    ASSERT(counts->like_etcd + counts->like_consul + counts->of_consul <= counts->pairs);
    if (counts->like_etcd > 0 && counts->like_etcd == counts->pairs) {
        return pair_mistake(r->problem, origin,
                            "all keys and values look like base64; expected the whole output of etcdctl, with its "
                            "\"header\". If they are text, remove \"mod_revision\"");
    }
    bool all_like_consul = counts->like_consul > 0 && counts->like_consul + counts->of_consul == counts->pairs;
    if (!may_be_consul || !all_like_consul || counts->with_value == 0) {
        return OK;
    }
    if (counts->padded > 0 || counts->binary == 0) {
        return pair_mistake(r->problem, origin,
                            "all values look like base64, as in a file for Consul. To decode them, add \"flags\":0 to "
                            "each pair. To store them as they are, write JSON Lines: one pair per line, without [ ] "
                            "and \"flags\" (jq -c '.[]' converts a list)");
    }
    r->list->may_be_base64 = origin;
    return OK;
}

/* ---- a pair -------------------------------------------------------------------------------------------------- */

struct parsed_pair {
    json_t *object;
    struct pair_origin origin;
};

/* An unknown field is a mistake, because it is most likely a known one with a wrong letter. */
static enum err check_fields(const struct reading *r, const struct parsed_pair *pair)
{
    static const char *const known[] = {"key",     "key_base64", "value",           "value_base64",
                                        "lease",   "flags",      "create_revision", "mod_revision",
                                        "version", "ttl_s",      "namespace",       "partition"};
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
        return pair_mistake(r->problem, pair->origin, "\"%s\" and \"%s\" are mutually exclusive", name, base64_name);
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
        return pair_mistake(r->problem, pair->origin, "\"%s\" is not a string; expected it in double quotes", name);
    }
    struct view text = string_view(field);
    if (!is_base64) {
        buffer_append(out, text.data, text.size);
        return OK;
    }
    size_t start = out->size, size = 0;
    bool is_well_formed = base64_field != NULL || is_strict_base64(field);
    if (!is_well_formed || base64_read(text, buffer_extend(out, base64_bytes_max(text.size)), &size) != OK) {
        return pair_mistake(r->problem, pair->origin, "\"%s\" is not base64", name);
    }
    out->size = start + size;
    return OK;
}

/* Whether a field has a number other than 0. A lease may also be a number in quotes. */
static bool is_set(const json_t *field)
{
    if (json_is_string(field)) {
        return strspn(json_string_value(field), "0") < json_string_length(field);
    }
    return json_number_value(field) != 0;
}

/* A key that is meant to expire must not become permanent. */
static enum err check_expiry(const struct reading *r, const struct parsed_pair *pair)
{
    const json_t *lease = json_object_get(pair->object, "lease");
    if (json_is_true(lease) || json_is_object(lease) || json_is_array(lease)) {
        return pair_mistake(r->problem, pair->origin, "\"lease\" is not the id of a lease");
    }
    if (is_set(json_object_get(pair->object, "ttl_s")) && !is_set(lease)) {
        return pair_mistake(r->problem, pair->origin,
                            "import cannot set \"ttl_s\"; remove it for a permanent key, or use put --ttl");
    }
    return OK;
}

/*
 * Consul Enterprise has a key space for each namespace of each partition. Their keys are merged, so those outside the
 * default one are counted for a warning, and pair_list_sort rejects a key that two of them have.
 */
static enum err check_namespace(const struct reading *r, const struct parsed_pair *pair)
{
    static const char *const names[] = {"namespace", "partition"};
    static const char *const defaults[] = {"", "default"};
    bool is_default = true;
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        const json_t *field = json_object_get(pair->object, names[i]);
        if (field == NULL) {
            continue;
        }
        if (!json_is_string(field) || json_object_get(pair->object, "flags") == NULL) {
            return pair_mistake(r->problem, pair->origin,
                                "expected \"%s\" only as consul kv export prints it: as a string, and with \"flags\"",
                                names[i]);
        }
        is_default = is_default && is_one_of(string_view(field), defaults, ARRAY_COUNT(defaults));
    }
    r->list->namespaced += !is_default;
    return OK;
}

static struct view view_in(const struct buffer *buffer)
{
    return view_of(buffer->data, buffer->size);
}

static void assign(struct buffer *buffer, struct view bytes)
{
    buffer->size = 0;
    buffer_append(buffer, bytes.data, bytes.size);
}

static void note_bounds(struct reading *r, bool is_first)
{
    if (is_first || view_compare(view_in(&r->key), view_in(&r->least)) < 0) {
        assign(&r->least, view_in(&r->key));
    }
    if (is_first || view_compare(view_in(&r->key), view_in(&r->greatest)) > 0) {
        assign(&r->greatest, view_in(&r->key));
    }
}

static enum err add_pair(struct reading *r, const struct parsed_pair *pair, bool is_of_etcd, struct list_counts *counts)
{
    const json_t *flags = json_object_get(pair->object, "flags");
    bool has_value =
        json_object_get(pair->object, "value") != NULL || json_object_get(pair->object, "value_base64") != NULL;
    r->key.size = r->value.size = 0;
    buffer_append(&r->key, r->base.data, r->base.size);
    enum err error = check_fields(r, pair);
    if (error == OK) {
        error = check_expiry(r, pair);
    }
    if (error == OK) {
        error = check_namespace(r, pair);
    }
    if (error == OK) {
        error = take_bytes(r, pair, "key", "key_base64", is_of_etcd, &r->key);
    }
    if (error == OK && (has_value || !is_of_etcd)) { /* etcdctl leaves an empty value out */
        error = take_bytes(r, pair, "value", "value_base64", is_of_etcd || flags != NULL, &r->value);
    }
    if (error != OK) {
        return error;
    }
    note_bounds(r, counts->pairs == 0);
    counts->pairs++;
    counts->with_value += r->value.size > 0;
    counts->of_consul += flags != NULL;
    if (!is_of_etcd && flags == NULL) {
        count_lookalike(counts, pair->object);
    }
    if (is_set(json_object_get(pair->object, "lease"))) {
        r->list->leased++;
        return OK;
    }
    r->list->flagged += is_set(flags);
    return pair_list_add(r->list, view_in(&r->key), view_in(&r->value), pair->origin, r->problem);
}

static enum err read_pair(struct reading *r, bool is_of_etcd, struct list_counts *counts)
{
    if (peek(r) != '{') {
        return unexpected(r, "a pair such as {\"key\":\"a\",\"value\":\"1\"}");
    }
    struct parsed_pair pair = {.origin = r->at};
    enum err error = take_json(r, &pair.object);
    if (error == OK) {
        error = add_pair(r, &pair, is_of_etcd, counts);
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
        enum err error = read_pair(r, is_of_etcd, &r->counts);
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

/* Whether the next value is an object whose first field has one of these names, which are in quotes. */
static bool is_object_next(const struct reading *r, const char *const *names, size_t count)
{
    struct reading ahead = *r;
    if (!skip(&ahead, '{') || peek(&ahead) != '"') {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (continues_with(&ahead, names[i])) {
            return true;
        }
    }
    return false;
}

struct answer {
    bool has_header; /* only etcd's has one, so the keys are in base64 */
    bool has_kvs;
    bool has_revision; /* only that of holdfastctl has one, so the keys are text */
    double count;      /* of the keys in the range, before any limit or filter */
    json_t *prefix;    /* owned; NULL: it names none */
};

/* The JSON gateway puts numbers in quotes. */
static double number_of(const json_t *value)
{
    return json_is_string(value) ? strtod(json_string_value(value), NULL) : json_number_value(value);
}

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
    bool is_nested = json_is_array(value) || json_is_object(value);
    if (error == OK && is_nested && !view_equal(name, view_of_text("header"))) {
        error =
            pair_mistake(r->problem, r->at, "unknown field %s; expected the pairs in \"kvs\"", pair_quote(name).text);
    }
    answer->has_revision |= view_equal(name, view_of_text("revision"));
    if (view_equal(name, view_of_text("count"))) {
        answer->count = number_of(value);
    }
    if (view_equal(name, view_of_text("prefix")) && json_is_string(value) && answer->prefix == NULL) {
        answer->prefix = json_incref(value);
    }
    json_decref(value);
    return error;
}

static enum err read_answer_fields(struct reading *r, struct answer *answer)
{
    const struct pair_origin origin = r->at;
    r->counts = (struct list_counts){0};
    advance(r, 1);
    do {
        if (peek(r) != '"') {
            return unexpected(r, "the name of a field");
        }
        json_t *name = NULL;
        enum err error = take_json(r, &name);
        if (error == OK) {
            error = read_field(r, string_view(name), answer);
        }
        json_decref(name);
        if (error != OK) {
            return error;
        }
    } while (skip(r, ','));
    if (!skip(r, '}')) {
        return unexpected(r, "a comma or }");
    }
    if (answer->count > 0 && !answer->has_kvs) {
        return pair_mistake(r->problem, origin,
                            "it counts keys, but has no \"kvs\"; expected the output of get without --count-only");
    }
    if (r->counts.pairs > 0 && r->counts.with_value == 0) {
        return pair_mistake(r->problem, origin,
                            "no key has a value; expected the output of get without --keys-only. If all values "
                            "are empty, use holdfastctl export, which also reads etcd");
    }
    return answer->has_revision ? OK : check_encoding(r, &r->counts, origin, false);
}

static enum err read_answer(struct reading *r)
{
    struct answer answer = {0};
    enum err error = read_answer_fields(r, &answer);
    bool is_whole = answer.count >= (double)r->counts.pairs && answer.count <= (double)r->counts.pairs;
    if (error == OK && is_whole && answer.has_kvs && r->base.size == 0) {
        if (answer.prefix != NULL) {
            pair_list_cover_prefix(r->list, string_view(answer.prefix));
        } else if (r->counts.pairs > 0) {
            pair_list_cover_keys(r->list, view_in(&r->least), view_in(&r->greatest));
        }
    }
    json_decref(answer.prefix);
    return error;
}

/* ---- exports and declarations -------------------------------------------------------------------------------- */

/* Reads the size that write_prefix has written. pair: its text, which ends with a mark. False: it gives no size. */
static bool find_prefix_size(struct view pair, size_t *out)
{
    _Static_assert(sizeof(FIRST_LINE_MARK) == sizeof(LAST_LINE_MARK), "both marks have one size");
    size_t end = pair.size - strlen(FIRST_LINE_MARK);
    ASSERT(end > 0); /* the opening brace stops the search */
    if (pair.data[--end] != '\t') {
        return false;
    }
    size_t start = end;
    while (pair.data[start - 1] == ' ') {
        start--;
    }
    *out = end - start;
    return pair.data[start - 1] == '\t';
}

/* Whether the line's key still begins with the exported prefix. A user may have renamed the keys, and then the export
 * proves nothing about their new place. */
static bool has_exported_prefix(struct view pair, struct view key, size_t prefix_size)
{
    size_t tail = strlen(FIRST_LINE_MARK) + strlen("\t\t") + prefix_size + PREFIX_CHECK_BITS;
    bool matches = key.size >= prefix_size && pair.size > tail;
    for (size_t bit = 0; matches && bit < PREFIX_CHECK_BITS; bit++) {
        matches = pair.data[pair.size - tail + bit] == check_character(view_of(key.data, prefix_size), bit);
    }
    return matches;
}

/* pair: the text of the line that was just read. */
static void note_marks(struct reading *r, struct view pair)
{
    size_t prefix_size = 0;
    bool is_last = text_ends_with(pair, LAST_LINE_MARK);
    bool is_first = text_ends_with(pair, FIRST_LINE_MARK);
    if ((is_first || is_last) && find_prefix_size(pair, &prefix_size)) {
        is_first = true; /* an export of one key has only the last mark */
        if (has_exported_prefix(pair, view_in(&r->key), prefix_size)) {
            pair_list_cover_prefix(&r->exports, view_of(r->key.data, prefix_size));
        }
    } else if (is_first) {
        assign(&r->old_first_key, view_in(&r->key));
    } else if (is_last && r->old_first_key.size > 0) {
        /* Whatever prefix was exported, it includes all keys that begin like both the first and the last one. */
        size_t shared = view_shared(view_in(&r->key), view_in(&r->old_first_key));
        pair_list_cover_prefix(&r->exports, view_of(r->key.data, shared));
        r->old_first_key.size = 0;
    }
    if (is_first && r->first_lines <= r->last_lines) {
        r->first_line = r->at;
    }
    r->first_lines += is_first;
    r->last_lines += is_last;
}

static enum err read_declaration(struct reading *r)
{
    struct parsed_pair line = {.origin = r->at};
    r->key.size = 0;
    enum err error = take_json(r, &line.object);
    if (error == OK && json_object_size(line.object) != 1) {
        error = pair_mistake(r->problem, line.origin, "expected no other field beside \"complete\"");
    }
    if (error == OK) {
        error = take_bytes(r, &line, "complete", "complete_base64", false, &r->key);
    }
    if (error == OK && r->base.size == 0) {
        pair_list_cover_prefix(r->list, view_in(&r->key));
        r->declaration = line.origin;
    }
    json_decref(line.object);
    return error;
}

/* A pair outside of a list, as an export writes it. */
static enum err read_line(struct reading *r)
{
    if (continues_with(r, ABORTED_LINE)) {
        return pair_mistake(r->problem, r->at, "the export failed here, so the text is incomplete; export again");
    }
    struct view pair = r->rest;
    enum err error = read_pair(r, false, &r->lines);
    pair.size -= r->rest.size;
    if (error == OK) {
        note_marks(r, pair);
    }
    return error;
}

static enum err read_next(struct reading *r)
{
    static const char *const of_declaration[] = {"\"complete\"", "\"complete_base64\""};
    static const char *const of_answer[] = {"\"header\"", "\"revision\"", "\"at_revision\"", "\"count\"", "\"kvs\""};
    if (is_object_next(r, of_declaration, ARRAY_COUNT(of_declaration))) {
        return read_declaration(r);
    }
    if (r->declaration.file != NULL) {
        return pair_mistake(r->problem, r->declaration,
                            "\"complete\" must follow the last pair, so that a truncated file loses it");
    }
    if (peek(r) != '[') {
        return is_object_next(r, of_answer, ARRAY_COUNT(of_answer)) ? read_answer(r) : read_line(r);
    }
    const struct pair_origin origin = r->at;
    enum err error = read_list(r, false);
    return error == OK ? check_encoding(r, &r->counts, origin, true) : error;
}

/* ---- a whole text -------------------------------------------------------------------------------------------- */

static struct reading reading_of(struct pair_list *list, const char *file, struct view text, struct view base,
                                 struct problem *problem)
{
    return (struct reading){.list = list,
                            .base = base,
                            .problem = problem,
                            .rest = text,
                            .at = {.file = pair_list_keep_name(list, file), .line = 1}};
}

/* Read to the end or to the first mistake. Afterwards only the size of r->rest is valid, not its bytes. */
static enum err read_all(struct reading *r)
{
    struct buffer converted = {0};
    enum err error = text_begin(&r->rest) != NULL ? convert_utf16(r, &converted) : OK;
    while (error == OK && peek(r) != END) {
        error = read_next(r);
        (void)skip(r, ','); /* the lines may have been cut from a list */
    }
    for (size_t i = 0; r->first_lines == r->last_lines && r->base.size == 0 && i < r->exports.span_count; i++) {
        pair_list_cover_prefix(r->list, bytes_view(&r->exports.spans[i].first));
    }
    r->rest.data = NULL;
    pair_list_free(&r->exports);
    buffer_free(&r->least);
    buffer_free(&r->greatest);
    buffer_free(&r->old_first_key);
    buffer_free(&converted);
    buffer_free(&r->key);
    buffer_free(&r->value);
    return error;
}

enum err pair_json_read(struct pair_list *list, const char *file, struct view text, struct view base,
                        struct problem *problem)
{
    struct reading r = reading_of(list, file, text, base, problem);
    enum err error = read_all(&r);
    if (error == OK) {
        error = check_encoding(&r, &r.lines, (struct pair_origin){.file = r.at.file}, r.lines.of_consul > 0);
    }
    if (r.first_lines > r.last_lines && r.declaration.file == NULL) {
        ASSERT(r.first_line.file != NULL);
        list->truncated = r.first_line;
    }
    return error;
}

enum err pair_json_check_start(struct view prefix, const char *file, struct view start, struct view base,
                               struct problem *problem)
{
    struct pair_list scratch = {.prefix = prefix};
    struct reading r = reading_of(&scratch, file, start, base, problem);
    enum err error = read_all(&r);
    pair_list_free(&scratch);
    return r.rest.size > CUT_BYTES_MAX ? error : OK;
}
