/* SPDX-License-Identifier: Apache-2.0 */
/*
 * settings_yaml.c: reads etcd's --config-file. Its keys are the names of the flags, in any case, but some of them are
 * in groups. etcd ignores unknown keys. Here an unknown group, or an unknown key in a group, is refused: it may be a
 * misspelt restriction.
 */
#include "dropin/dropin_internal.h"

#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#define DEPTH_MAX 16
/* Aliases can repeat long texts and whole groups, so the size of the file does not limit the work. */
#define KEYS_MAX        1024
#define KEY_BYTES_MAX   128
#define VALUE_BYTES_MAX 32768

struct group {
    const char *name;
    const char *prefixes[4]; /* one of them and a key are the name of a flag; ended by NULL */
    bool guards;             /* it has only settings of TLS */
};

static const struct group top = {"", {""}, false};
static const struct group groups[] = {
    {"client-transport-security", {"", "client-", "client-cert-"}, true},
    {"peer-transport-security", {"peer-", "peer-cert-"}, true},
    {"discovery-config", {"", "discovery-"}, false},
    {"socket-options", {"socket-"}, false},
};

struct yaml_file {
    struct dropin *d;
    const char *path;
    yaml_document_t document;
    size_t key_count;
};

/* "" for null. NULL: the node is no text. */
static const char *scalar_of(const yaml_node_t *node)
{
    if (node->type != YAML_SCALAR_NODE) {
        return NULL;
    }
    const char *text = (const char *)node->data.scalar.value;
    if (node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && usage_choice(text, "~|null|Null|NULL") >= 0) {
        return "";
    }
    return strlen(text) == node->data.scalar.length ? text : NULL;
}

/* As scalar_of, but a list of texts is joined with commas. The result is a copy. */
static const char *value_of(struct yaml_file *f, const yaml_node_t *node)
{
    bool is_list = node->type == YAML_SEQUENCE_NODE;
    size_t count = is_list ? (size_t)(node->data.sequence.items.top - node->data.sequence.items.start) : 1, bytes = 0;
    struct texts parts = {0};
    for (size_t i = 0; i < count; i++) {
        const char *part =
            scalar_of(is_list ? yaml_document_get_node(&f->document, node->data.sequence.items.start[i]) : node);
        bytes += part != NULL ? strlen(part) + 1 : 0;
        if (part == NULL || bytes > VALUE_BYTES_MAX) {
            break;
        }
        texts_add(&parts, part);
    }
    const char *value = parts.count == count ? texts_join(f->d, &parts, ",") : NULL;
    mem_free(parts.items);
    return value;
}

/* Whether an item of a list has a comma. After value_of it would count as two items. */
static bool has_item_with_comma(struct yaml_file *f, const yaml_node_t *node)
{
    if (node->type != YAML_SEQUENCE_NODE) {
        return false;
    }
    for (const yaml_node_item_t *item = node->data.sequence.items.start; item < node->data.sequence.items.top; item++) {
        const char *text = scalar_of(yaml_document_get_node(&f->document, *item));
        if (text != NULL && strchr(text, ',') != NULL) {
            return true;
        }
    }
    return false;
}

/* etcd reads YAML 1.1, in which an unquoted number may have a sign, a base, underscores anywhere, a fraction and an
 * exponent. Helm prints large numbers as 2.097152e+06. Returns a whole number in decimal, and other text as it is. */
static const char *as_decimal(struct dropin *d, const char *value)
{
    char *bare = dropin_format(d, "%s", value + (value[0] == '+'));
    for (char *at = bare; (at = strchr(at, '_')) != NULL;) {
        memmove(at, at + 1, strlen(at));
    }
    uint64_t integer = 0;
    if (settings_integer(bare, &integer)) {
        return dropin_format(d, "%" PRIu64, integer);
    }
    char *end = NULL;
    double real = strtod(bare, &end);
    bool is_real = end > bare && *end == '\0' && bare[strspn(bare, "0123456789.eE+-")] == '\0';
    bool is_whole = is_real && real >= 0 && real < 0x1p64 && real == (double)(uint64_t)real;
    return is_whole ? dropin_format(d, "%" PRIu64, (uint64_t)real) : value;
}

/* The value as the command line would have it. is_plain: it has no quotes. */
static const char *as_flag_value(struct dropin *d, const struct flag *flag, const char *value, bool is_plain)
{
    if (is_plain && (flag->type == FLAG_NUMBER || flag->type == FLAG_DURATION)) {
        value = as_decimal(d, value);
    }
    if (flag->type == FLAG_DURATION && value[strspn(value, "0123456789")] == '\0') {
        return dropin_format(d, "%sns", value); /* the only form that etcd reads here */
    }
    int word = flag->type == FLAG_BOOL ? usage_choice(dropin_lower(d, value), "n|y|no|yes|off|on") : -1;
    const char *truth = word % 2 == 1 ? "true" : "false";
    return word < 0 ? value : truth;
}

static const char *key_of(struct yaml_file *f, const yaml_node_pair_t *pair)
{
    const char *key = scalar_of(yaml_document_get_node(&f->document, pair->key));
    return key != NULL && strlen(key) <= KEY_BYTES_MAX ? dropin_lower(f->d, key) : "a key";
}

static const struct flag *flag_in(struct dropin *d, const struct group *group, const char *key)
{
    for (const char *const *prefix = group->prefixes; *prefix != NULL; prefix++) {
        const struct flag *flag = flag_find(dropin_format(d, "%s%s", *prefix, key));
        if (flag != NULL && (!group->guards || flag->use == FLAG_GUARD || flag->use == FLAG_REFUSED)) {
            return flag;
        }
    }
    return NULL;
}

static void read_pair(struct yaml_file *f, const struct group *group, const yaml_node_pair_t *pair)
{
    struct dropin *d = f->d;
    const yaml_node_t *name = yaml_document_get_node(&f->document, pair->key);
    const char *key = key_of(f, pair);
    const char *source = dropin_format(d, "%s%s%s (%s:%zu)", group->name, group != &top ? "." : "", key, f->path,
                                       name->start_mark.line + 1);
    const yaml_node_t *node = yaml_document_get_node(&f->document, pair->value);
    const char *value = value_of(f, node);
    const struct flag *flag = flag_in(d, group, key);
    if (++f->key_count > KEYS_MAX) {
        dropin_refuse(d, f->path, "has too many keys; expected %d at most", KEYS_MAX);
    }
    if (value != NULL && value[0] == '\0') {
        return;
    }
    if (flag == NULL && (value == NULL || group != &top || strstr(key, "security") != NULL)) {
        dropin_refuse(d, source, "is unknown in this form, and may be meant to restrict access; correct or remove it");
    } else if (flag == NULL) {
        texts_add(&d->unknown, source);
    } else if (value == NULL) {
        dropin_refuse(d, source, "expected a string or a list of strings of at most %d bytes", VALUE_BYTES_MAX);
    } else if (strstr(key, "allowed-") != NULL && has_item_with_comma(f, node)) {
        dropin_refuse(d, source, "has a name with a comma, which holdfast cannot match; expected names without one");
    } else if (flag->use != FLAG_IGNORED && d->settings[flag - flag_table].given) {
        dropin_refuse(d, source, "repeats %s; expected it once", d->settings[flag - flag_table].source);
    } else {
        bool is_plain = node->type == YAML_SCALAR_NODE && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
        settings_put(d, flag, source, as_flag_value(d, flag, value, is_plain));
    }
}

static void read_top_pair(struct yaml_file *f, const yaml_node_pair_t *pair)
{
    const char *key = key_of(f, pair);
    const yaml_node_t *value = yaml_document_get_node(&f->document, pair->value);
    for (size_t i = 0; value->type == YAML_MAPPING_NODE && i < ARRAY_COUNT(groups); i++) {
        if (strcmp(groups[i].name, key) == 0) {
            for (pair = value->data.mapping.pairs.start; !f->d->failed && pair < value->data.mapping.pairs.top;
                 pair++) {
                read_pair(f, &groups[i], pair);
            }
            return;
        }
    }
    read_pair(f, &top, pair);
}

/* False: the file has no more documents. */
static bool read_document(struct yaml_file *f, yaml_parser_t *parser, bool first)
{
    struct dropin *d = f->d;
    if (!yaml_parser_load(parser, &f->document)) {
        dropin_refuse(d, dropin_format(d, "%s:%zu", f->path, parser->problem_mark.line + 1), "is not YAML: %s",
                      parser->problem != NULL ? parser->problem : "out of memory");
        return false;
    }
    const yaml_node_t *root = yaml_document_get_root_node(&f->document);
    bool found = root != NULL;
    if (found && first && root->type == YAML_MAPPING_NODE) {
        for (const yaml_node_pair_t *pair = root->data.mapping.pairs.start;
             !d->failed && pair < root->data.mapping.pairs.top; pair++) {
            read_top_pair(f, pair);
        }
    } else if (found && (root->type != YAML_SCALAR_NODE || root->data.scalar.length > 0)) {
        dropin_refuse(d, dropin_format(d, "%s:%zu", f->path, root->start_mark.line + 1),
                      "expected one YAML document with lines such as name: VALUE");
    }
    yaml_document_delete(&f->document);
    return found;
}

static void open_parser(yaml_parser_t *parser, const char *text)
{
    int made = yaml_parser_initialize(parser);
    ASSERT(made);
    yaml_parser_set_input_string(parser, (const unsigned char *)text, strlen(text));
}

/* libyaml's time grows with the square of the depth. read_document reports other mistakes. */
static bool is_too_deep(const char *text)
{
    yaml_parser_t parser;
    yaml_event_t event;
    int depth = 0;
    open_parser(&parser, text);
    while (depth <= DEPTH_MAX && yaml_parser_parse(&parser, &event) && event.type != YAML_STREAM_END_EVENT) {
        depth += event.type == YAML_SEQUENCE_START_EVENT || event.type == YAML_MAPPING_START_EVENT;
        depth -= event.type == YAML_SEQUENCE_END_EVENT || event.type == YAML_MAPPING_END_EVENT;
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&parser);
    return depth > DEPTH_MAX;
}

void settings_read_yaml(struct dropin *d, const char *path)
{
    const char *text = dropin_read_file(d, path);
    if (text == NULL) {
        return;
    }
    if (is_too_deep(text)) {
        dropin_refuse(d, path, "is nested too deeply; expected %d levels at most", DEPTH_MAX);
        return;
    }
    struct yaml_file file = {.d = d, .path = path};
    yaml_parser_t parser;
    open_parser(&parser, text);
    bool first = true;
    while (read_document(&file, &parser, first)) {
        first = false;
    }
    yaml_parser_delete(&parser);
}
