/* SPDX-License-Identifier: Apache-2.0 */
/*
 * json_in.c: the part of json.h that reads JSON. It writes each field as soon as the scanner has read it, so its time
 * and memory are linear in the size of the text, whatever that contains.
 */
#include "json.h"

#include "base64.h"
#include "json_scan.h"
#include "api/rpc/proto.h"
#include "text.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REAL_TEXT_MAX  63                 /* of a number with a fraction or an exponent */
#define REAL_EXACT_MAX 9007199254740992.0 /* 2^53: a double holds every integer below it */

struct reading {
    struct json_scanner in;
    struct buffer *out;
    char *problem;
};

static enum err fail(struct reading *r, const char *format, ...) PRINTF_LIKE(2, 3);

static enum err fail(struct reading *r, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(r->problem, JSON_PROBLEM_MAX, format, arguments);
    va_end(arguments);
    return ERR_MALFORMED;
}

static enum err wrong_type(struct reading *r, const ProtobufCFieldDescriptor *field, const char *expected)
{
    return fail(r, "field \"%s\": %s expected", field->name, expected);
}

static void put_varint(struct buffer *out, uint64_t number)
{
    uint8_t varint[10];
    buffer_append(out, varint, (size_t)(proto_varint_put(varint, number) - varint));
}

static void put_tag(struct buffer *out, const ProtobufCFieldDescriptor *field, enum proto_wire wire)
{
    put_varint(out, (uint64_t)field->id << 3 | (unsigned)wire);
}

/* Insert the size of all that was written from `start` on before it. */
static void insert_size(struct buffer *out, size_t start)
{
    uint8_t head[10];
    size_t size = out->size - start;
    size_t head_size = (size_t)(proto_varint_put(head, size) - head);
    (void)buffer_extend(out, head_size);
    memmove(out->data + start + head_size, out->data + start, size);
    memcpy(out->data + start, head, head_size);
}

/* ---- numbers ---------------------------------------------------------------------------------------- */

struct integer {
    bool negative;
    uint64_t magnitude;
};

/* "-?(0|[1-9][0-9]*)" */
static bool parse_integer(const char *text, size_t size, struct integer *out)
{
    bool negative = size > 0 && text[0] == '-';
    size_t at = negative ? 1 : 0;
    if (at == size || (text[at] == '0' && at + 1 < size)) {
        return false;
    }
    uint64_t value = 0;
    for (; at < size; at++) {
        if (text[at] < '0' || text[at] > '9' || value > UINT64_MAX / 10) {
            return false;
        }
        uint64_t digit = (uint64_t)(text[at] - '0');
        value *= 10;
        if (value > UINT64_MAX - digit) {
            return false;
        }
        value += digit;
    }
    *out = (struct integer){negative && value != 0, value};
    return true;
}

/* A number with a fraction or an exponent is accepted only if it is an exact integer. */
static bool parse_real(struct view text, struct integer *out)
{
    char terminated[REAL_TEXT_MAX + 1] = "";
    if (text.size > REAL_TEXT_MAX) {
        return false;
    }
    memcpy(terminated, text.data, text.size);
    double number = strtod(terminated, NULL);
    double magnitude = number < 0 ? -number : number;
    if (magnitude >= REAL_EXACT_MAX || (double)(uint64_t)magnitude != magnitude) {
        return false;
    }
    *out = (struct integer){.negative = number < 0, .magnitude = (uint64_t)magnitude};
    return true;
}

/* The integer in a JSON number or string. */
static bool take_integer(struct json_value value, struct integer *out)
{
    if (value.kind != JSON_KIND_NUMBER && value.kind != JSON_KIND_STRING) {
        return false;
    }
    return parse_integer((const char *)value.text.data, value.text.size, out) ||
           (value.kind == JSON_KIND_NUMBER && parse_real(value.text, out));
}

/* The value of a number as the field's type encodes it. False: it is not a number, or does not fit. */
static bool take_number(const ProtobufCFieldDescriptor *field, struct json_value value, uint64_t *out)
{
    struct integer n;
    if (!take_integer(value, &n)) {
        return false;
    }
    bool is_signed = field->type == PROTOBUF_C_TYPE_INT32 || field->type == PROTOBUF_C_TYPE_INT64 ||
                     field->type == PROTOBUF_C_TYPE_ENUM;
    bool is_long = field->type == PROTOBUF_C_TYPE_INT64 || field->type == PROTOBUF_C_TYPE_UINT64;
    uint64_t most_unsigned = is_long ? UINT64_MAX : UINT32_MAX;
    uint64_t most = is_signed ? most_unsigned / 2 : most_unsigned;
    uint64_t most_negative = is_signed ? most + 1 : 0;
    if (n.magnitude > (n.negative ? most_negative : most)) {
        return false;
    }
    *out = n.negative ? 0 - n.magnitude : n.magnitude;
    return true;
}

static bool take_enum(const ProtobufCFieldDescriptor *field, struct json_value value, uint64_t *out)
{
    const ProtobufCEnumDescriptor *type = field->descriptor;
    if (value.kind != JSON_KIND_STRING) {
        return take_number(field, value, out);
    }
    for (unsigned i = 0; i < type->n_values; i++) {
        if (view_equal(value.text, view_of_text(type->values[i].name))) {
            *out = (uint64_t)(int64_t)type->values[i].value;
            return true;
        }
    }
    return false;
}

/* ---- values ----------------------------------------------------------------------------------------- */

static enum err put_message(struct reading *r, const ProtobufCMessageDescriptor *type);

static enum err put_embedded(struct reading *r, const ProtobufCFieldDescriptor *field, struct json_value value)
{
    if (value.kind != JSON_KIND_OBJECT) {
        return wrong_type(r, field, "an object");
    }
    put_tag(r->out, field, PROTO_BYTES);
    size_t start = r->out->size;
    enum err error = put_message(r, field->descriptor);
    if (error == OK) {
        insert_size(r->out, start);
    }
    return error;
}

static enum err put_bytes(struct reading *r, const ProtobufCFieldDescriptor *field, struct json_value value,
                          bool always)
{
    size_t before_tag = r->out->size;
    put_tag(r->out, field, PROTO_BYTES);
    size_t start = r->out->size;
    size_t size = 0;
    if (value.kind != JSON_KIND_STRING ||
        base64_read(value.text, buffer_extend(r->out, base64_bytes_max(value.text.size)), &size) != OK) {
        return wrong_type(r, field, "a text in base64");
    }
    if (size == 0 && !always) {
        r->out->size = before_tag;
        return OK;
    }
    r->out->size = start + size;
    insert_size(r->out, start);
    return OK;
}

/* Write one value of a singular or repeated field. `always`: write it even if it is zero. */
static enum err put_value(struct reading *r, const ProtobufCFieldDescriptor *field, struct json_value value,
                          bool always)
{
    uint64_t number = 0;
    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return put_embedded(r, field, value);
    case PROTOBUF_C_TYPE_BYTES:
        return put_bytes(r, field, value, always);
    case PROTOBUF_C_TYPE_STRING:
        if (value.kind != JSON_KIND_STRING) {
            return wrong_type(r, field, "a text");
        }
        if (value.text.size > 0 || always) {
            put_tag(r->out, field, PROTO_BYTES);
            put_varint(r->out, value.text.size);
            buffer_append(r->out, value.text.data, value.text.size);
        }
        return OK;
    case PROTOBUF_C_TYPE_BOOL:
        if (value.kind != JSON_KIND_TRUE && value.kind != JSON_KIND_FALSE) {
            return wrong_type(r, field, "true or false");
        }
        number = value.kind == JSON_KIND_TRUE ? 1 : 0;
        break;
    case PROTOBUF_C_TYPE_ENUM:
        if (!take_enum(field, value, &number)) {
            return wrong_type(r, field, "a name or number of its enum");
        }
        break;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        if (!take_number(field, value, &number)) {
            return wrong_type(r, field, "a whole number in range");
        }
        break;
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_DOUBLE:
        return wrong_type(r, field, "nothing"); /* no message here has such a field: test_json.c */
    }
    if (number != 0 || always) {
        put_tag(r->out, field, PROTO_VARINT);
        put_varint(r->out, number);
    }
    return OK;
}

static enum err put_field(struct reading *r, const ProtobufCFieldDescriptor *field, struct json_value value)
{
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        return put_value(r, field, value, json_is_oneof(field));
    }
    if (value.kind != JSON_KIND_ARRAY) {
        return wrong_type(r, field, "an array");
    }
    /* Elements are written unpacked: every proto3 reader accepts both forms. */
    enum err error = OK;
    while (error == OK && json_scan_element(&r->in)) {
        error = put_value(r, field, json_scan_value(&r->in), true);
    }
    return error;
}

/* ---- messages --------------------------------------------------------------------------------------- */

/* The lowerCamel form of a .proto name has no underscores, and a capital where a letter follows one. */
static bool is_camel_form(struct view given, const char *name)
{
    size_t at = 0;
    bool capital = false;
    for (; *name != 0; name++) {
        if (*name == '_') {
            capital = true;
            continue;
        }
        int expected = capital && *name >= 'a' && *name <= 'z' ? *name - 'a' + 'A' : *name;
        if (at == given.size || given.data[at++] != expected) {
            return false;
        }
        capital = false;
    }
    return at == given.size;
}

/* The index of the field with this name; type->n_fields: there is none. */
static unsigned find_field(const ProtobufCMessageDescriptor *type, struct view name)
{
    unsigned i = 0;
    while (i < type->n_fields && !is_camel_form(name, type->fields[i].name) &&
           !view_equal(name, view_of_text(type->fields[i].name))) {
        i++;
    }
    return i;
}

/* has_value: for each field of the message, whether it has come with a value other than null. */
static enum err check_oneof(struct reading *r, const ProtobufCMessageDescriptor *type, const bool *has_value,
                            const ProtobufCFieldDescriptor *field)
{
    for (unsigned i = 0; json_is_oneof(field) && i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *other = &type->fields[i];
        if (has_value[i] && json_is_oneof(other) && other->quantifier_offset == field->quantifier_offset) {
            return fail(r, "\"%s\" and \"%s\" cannot be given together", other->name, field->name);
        }
    }
    return OK;
}

/* Write the members of the object that the scanner has just opened. The scanner limits the depth of the recursion. */
static enum err put_message(struct reading *r, const ProtobufCMessageDescriptor *type)
{
    bool is_given[JSON_FIELDS_MAX] = {false};
    bool has_value[JSON_FIELDS_MAX] = {false};
    struct view name;
    enum err error = OK;
    ASSERT(type->n_fields <= JSON_FIELDS_MAX);
    while (error == OK && json_scan_member(&r->in, &name)) {
        unsigned index = find_field(type, name);
        if (index == type->n_fields) {
            json_scan_skip(&r->in);
            continue;
        }
        const ProtobufCFieldDescriptor *field = &type->fields[index];
        if (is_given[index]) {
            return fail(r, "field \"%s\" is given twice", field->name);
        }
        is_given[index] = true;
        struct json_value value = json_scan_value(&r->in);
        if (value.kind == JSON_KIND_NULL) {
            continue;
        }
        error = check_oneof(r, type, has_value, field);
        has_value[index] = true;
        if (error == OK) {
            error = put_field(r, field, value);
        }
    }
    return error;
}

static enum err fail_syntax(struct reading *r)
{
    const struct json_scanner *in = &r->in;
    size_t line = 1;
    size_t line_start = 0;
    for (size_t i = 0; i < in->at; i++) {
        if (in->text.data[i] == '\n') {
            line++;
            line_start = i + 1;
        }
    }
    if (in->at == in->text.size || in->text.data[in->at] < 0x80) {
        return fail(r, "line %zu, column %zu: %s", line, in->at - line_start + 1, in->problem);
    }
    char what[TEXT_STRAY_MAX];
    text_name_stray(view_of(in->text.data + in->at, in->text.size - in->at), what);
    return fail(r, "line %zu: %s", line, what);
}

enum err json_to_proto(const ProtobufCMessageDescriptor *type, struct view text, struct buffer *out,
                       char problem[JSON_PROBLEM_MAX])
{
    const char *encoding = text_begin(&text);
    struct reading r = {.in = {.text = text}, .out = out, .problem = problem};
    if (encoding != NULL) {
        return fail(&r, "the text is %s", encoding);
    }
    if (text.size == 0) {
        return fail(&r, "there is no text; an object is expected");
    }
    size_t start = out->size;
    bool is_object = json_scan_value(&r.in).kind == JSON_KIND_OBJECT;
    enum err error = is_object ? put_message(&r, type) : fail(&r, "an object is expected");
    if (error == OK) {
        json_scan_end(&r.in);
    }
    if (r.in.problem != NULL) { /* the cause of any other error */
        error = fail_syntax(&r);
    }
    if (error != OK) {
        out->size = start;
    }
    json_scanner_free(&r.in);
    return error;
}
