/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config.c: reads the configuration file into struct config, and prints a struct as text. In: a libconfig file. Out: a
 * complete struct, or one sentence with file and line. config_table.h has everything about a single key. config_check.c
 * checks the relations between keys. config_partitions.c makes the map of partitions.
 *
 * config_node.c fills in the keys that differ from node to node. No option or environment variable overrides a key of
 * the file. Each actor gets a copy of the values.
 *
 * Invariants
 *  1. Nothing is guessed: an unknown key, a wrong type or a number out of range is refused at every level of the file.
 *  2. config_load reads what config_print writes into the same struct.
 */
#include "config.h"
#include "config_internal.h"
#include "config_table.h"
#include "text.h"

#include <errno.h>
#include <libconfig.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define CONFIG_FILE_BYTES_MAX (1024 * 1024)

const struct config_key config_keys[] = {
#define CONFIG_ROW(group_, key_, change_, type_, owner_, field_, unit_, least_, most_, fallback_, text_) \
    {                                                                                                    \
        .group = (group_),                                                                               \
        .key = (key_),                                                                                   \
        .change = CONFIG_##change_,                                                                      \
        .type = (type_),                                                                                 \
        .offset = offsetof(owner_, field_),                                                              \
        .size = sizeof(((owner_ *)0)->field_),                                                           \
        .unit = (unit_),                                                                                 \
        .least = (least_),                                                                               \
        .most = (most_),                                                                                 \
        .fallback = (fallback_),                                                                         \
        .text = (text_),                                                                                 \
    },
    CONFIG_TABLE(CONFIG_ROW)
#undef CONFIG_ROW
};
const size_t config_key_count = ARRAY_COUNT(config_keys);

#define CONFIG_ROW_COUNT(...) +1
enum { CONFIG_KEYS_MAX = 0 CONFIG_TABLE(CONFIG_ROW_COUNT) };

enum err config_refuse(const struct config_problem *at, unsigned line, const char *format, ...)
{
    struct problem what;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(what.text, sizeof(what.text), format, arguments);
    va_end(arguments);
    problem_set(at->problem, "%s:%u: %s", at->path, line == 0 ? 1 : line, what.text);
    return ERR_CONFIG;
}

static const struct {
    uint64_t level;
    const char *word;
} levels[] = {
    {LOG_ERROR, "error"}, {LOG_WARNING, "warning"}, {LOG_NOTICE, "notice"}, {LOG_INFO, "info"}, {LOG_DEBUG, "debug"}};

const char *config_level_word(uint64_t level)
{
    for (size_t i = 0; i < ARRAY_COUNT(levels); i++) {
        if (levels[i].level == level) {
            return levels[i].word;
        }
    }
    return NULL;
}

/* ---- fields of the struct, by the table --------------------------------------------------------- */

static bool is_text(const struct config_key *key)
{
    return key->type == CONFIG_NAME || key->type == CONFIG_PATH || key->type == CONFIG_ADDRESS ||
           key->type == CONFIG_LISTEN || key->type == CONFIG_WORDS || key->type == CONFIG_BOUND ||
           key->type == CONFIG_HEX;
}

/* Whether the file may leave the key out. Its field is then empty, and may get a default later. */
static bool may_be_missing(const struct config_key *key)
{
    return key->type == CONFIG_WORDS || key->type == CONFIG_BOUND || key->type == CONFIG_HEX ||
           key->type == CONFIG_NODES || (is_text(key) && (key->least == 0 || key->fallback != 0));
}

void config_number_store(const struct config_key *key, void *owner, uint64_t value)
{
    uint8_t *field = (uint8_t *)owner + key->offset;
    if (key->type == CONFIG_U64) {
        memcpy(field, &value, sizeof(value));
    } else if (key->type == CONFIG_U32 || key->type == CONFIG_VOTERS) {
        uint32_t narrow = (uint32_t)value;
        memcpy(field, &narrow, sizeof(narrow));
    } else if (key->type == CONFIG_FLAG) {
        bool flag = value != 0;
        memcpy(field, &flag, sizeof(flag));
    } else {
        ASSERT(key->type == CONFIG_LEVEL);
        enum log_level level = (enum log_level)value;
        memcpy(field, &level, sizeof(level));
    }
}

uint64_t config_number_fetch(const struct config_key *key, const void *owner)
{
    const uint8_t *field = (const uint8_t *)owner + key->offset;
    uint64_t value = 0;
    uint32_t narrow = 0;
    bool flag = false;
    enum log_level level = LOG_INFO;
    if (key->type == CONFIG_U64) {
        memcpy(&value, field, sizeof(value));
    } else if (key->type == CONFIG_U32 || key->type == CONFIG_VOTERS) {
        memcpy(&narrow, field, sizeof(narrow));
        value = narrow;
    } else if (key->type == CONFIG_FLAG) {
        memcpy(&flag, field, sizeof(flag));
        value = flag;
    } else {
        ASSERT(key->type == CONFIG_LEVEL);
        memcpy(&level, field, sizeof(level));
        value = (uint64_t)level;
    }
    return value;
}

/* ---- one value ---------------------------------------------------------------------------------- */

const char *config_key_name(const struct config_key *key, char *out, size_t size)
{
    snprintf(out, size, "%s%s%s", key->group, key->group[0] != '\0' ? "." : "", key->key);
    return out;
}

static enum err read_number(const struct config_key *key, const config_setting_t *setting, void *owner,
                            const struct config_problem *at)
{
    char name[CONFIG_KEY_NAME_SIZE];
    unsigned line = config_setting_source_line(setting);
    int type = config_setting_type(setting);
    if (type != CONFIG_TYPE_INT && type != CONFIG_TYPE_INT64) {
        return config_refuse(at, line, "%s is not a whole number; expected %" PRIu64 " to %" PRIu64 " %s",
                             config_key_name(key, name, sizeof(name)), key->least, key->most, key->unit);
    }
    long long value = config_setting_get_int64(setting);
    if (value < 0 || (uint64_t)value < key->least || (uint64_t)value > key->most) {
        return config_refuse(at, line, "%s is %lld, out of range; expected %" PRIu64 " to %" PRIu64 " %s",
                             config_key_name(key, name, sizeof(name)), value, key->least, key->most, key->unit);
    }
    config_number_store(key, owner, (uint64_t)value);
    return OK;
}

/* NULL if the text is valid for the key, else a description of what was expected. An address may get its port. */
static const char *text_fault(const struct config_key *key, char *text)
{
    switch (key->type) {
    case CONFIG_NAME:
        return text_is_name(text) ? NULL : "letters, digits, '.', '_' and '-' only";
    case CONFIG_ADDRESS:
        return address_complete(text, (uint16_t)key->fallback) ? NULL : CONFIG_ADDRESS_FORM;
    case CONFIG_LISTEN:
    case CONFIG_PATH:
        for (const char *byte = text; *byte != '\0'; byte++) {
            if ((unsigned char)*byte < 0x20 || *byte == 0x7f) {
                return key->type == CONFIG_PATH ? "a path without control characters" : "no control characters";
            }
        }
        return NULL;
    case CONFIG_WORDS:
        for (const char *byte = text; *byte != '\0'; byte++) {
            if ((unsigned char)*byte < 0x20 || (unsigned char)*byte > 0x7e || *byte == '"') {
                return "ASCII words separated by spaces or commas";
            }
        }
        return NULL;
    case CONFIG_BOUND:
        return NULL;
    case CONFIG_HEX:
        return strspn(text, "0123456789abcdefABCDEF") == strlen(text) && strlen(text) % 2 == 0
                   ? NULL
                   : "two hexadecimal digits for each byte";
    case CONFIG_FLAG:
    case CONFIG_U32:
    case CONFIG_U64:
    case CONFIG_LEVEL:
    case CONFIG_VOTERS:
    case CONFIG_NODES:
        break;
    }
    return "another type";
}

static enum err read_text(const struct config_key *key, const config_setting_t *setting, void *owner,
                          const struct config_problem *at)
{
    char name[CONFIG_KEY_NAME_SIZE];
    unsigned line = config_setting_source_line(setting);
    const char *text = config_setting_get_string(setting);
    config_key_name(key, name, sizeof(name));
    if (text == NULL) {
        return config_refuse(at, line, "%s is not a string; expected \"...\", the %s", name, key->text);
    }
    if (text[0] == '\0' && key->least > 0) {
        return config_refuse(at, line, "%s is empty; expected the %s", name, key->text);
    }
    if (strlen(text) > key->most) {
        return config_refuse(at, line, "%s has %zu bytes; expected %" PRIu64 " at most", name, strlen(text), key->most);
    }
    char *field = (char *)owner + key->offset;
    memset(field, 0, key->size);
    text_copy(field, key->size, text);
    const char *fault = text[0] != '\0' ? text_fault(key, field) : NULL;
    if (fault != NULL) {
        return config_refuse(at, line, "%s \"%s\" is malformed; expected %s", name, text, fault);
    }
    return key->type == CONFIG_LISTEN ? config_listen_read(key, text, memset(field, 0, key->size), line, at) : OK;
}

static enum err read_level(const struct config_key *key, const config_setting_t *setting, void *owner,
                           const struct config_problem *at)
{
    char name[CONFIG_KEY_NAME_SIZE];
    const char *word = config_setting_get_string(setting);
    for (size_t i = 0; word != NULL && i < ARRAY_COUNT(levels); i++) {
        if (strcmp(levels[i].word, word) == 0) {
            config_number_store(key, owner, levels[i].level);
            return OK;
        }
    }
    return config_refuse(at, config_setting_source_line(setting),
                         "%s is not a level; expected \"error\", \"warning\", \"notice\", \"info\" or \"debug\"",
                         config_key_name(key, name, sizeof(name)));
}

static enum err read_voters(const struct config_key *key, const config_setting_t *setting, void *owner,
                            const struct config_problem *at)
{
    char name[CONFIG_KEY_NAME_SIZE];
    const char *word = config_setting_get_string(setting);
    if (word != NULL && (word[0] == '\0' || strcmp(word, "auto") == 0)) {
        config_number_store(key, owner, word[0] == '\0' ? CONFIG_VOTERS_LISTED : POLICY_VOTERS_AUTO);
        return OK;
    }
    int type = config_setting_type(setting);
    long long value = 0;
    if (type == CONFIG_TYPE_INT || type == CONFIG_TYPE_INT64) {
        value = config_setting_get_int64(setting);
    }
    if (value >= 1 && (uint64_t)value <= key->most && value % 2 == 1) {
        config_number_store(key, owner, (uint64_t)value);
        return OK;
    }
    return config_refuse(at, config_setting_source_line(setting),
                         "%s is not a number of voters; expected 1, 3, 5 or 7 without quotes, or \"auto\"",
                         config_key_name(key, name, sizeof(name)));
}

static enum err read_flag(const struct config_key *key, const config_setting_t *setting, void *owner,
                          const struct config_problem *at)
{
    char name[CONFIG_KEY_NAME_SIZE];
    if (config_setting_type(setting) != CONFIG_TYPE_BOOL) {
        return config_refuse(at, config_setting_source_line(setting),
                             "%s is neither true nor false; expected one of them",
                             config_key_name(key, name, sizeof(name)));
    }
    config_number_store(key, owner, config_setting_get_bool(setting) != 0);
    return OK;
}

static enum err read_nodes(const struct config_key *key, const config_setting_t *setting, void *owner,
                           const struct config_problem *at)
{
    char(*names)[MEMBER_NAME_MAX + 1] = (void *)((uint8_t *)owner + key->offset);
    char name[CONFIG_KEY_NAME_SIZE];
    unsigned line = config_setting_source_line(setting);
    config_key_name(key, name, sizeof(name));
    int count = config_setting_length(setting);
    if (!config_setting_is_list(setting) && !config_setting_is_array(setting)) {
        return config_refuse(at, line, "%s is not a list; expected (\"n1\", \"n2\")", name);
    }
    if (count > PARTITION_NODES_MAX) {
        return config_refuse(at, line, "%s has %d names; expected %d at most", name, count, PARTITION_NODES_MAX);
    }
    for (int i = 0; i < count; i++) {
        const char *text = config_setting_get_string_elem(setting, i);
        if (text == NULL || text[0] == '\0' || strlen(text) > MEMBER_NAME_MAX || !text_is_name(text)) {
            return config_refuse(at, line, "%s has \"%s\"; expected member names", name, text != NULL ? text : "");
        }
        memcpy(names[i], text, strlen(text) + 1);
    }
    return OK;
}

static enum err read_value(const struct config_key *key, const config_setting_t *setting, void *owner,
                           const struct config_problem *at)
{
    if (is_text(key)) {
        return read_text(key, setting, owner, at);
    }
    if (key->type == CONFIG_FLAG) {
        return read_flag(key, setting, owner, at);
    }
    if (key->type == CONFIG_LEVEL) {
        return read_level(key, setting, owner, at);
    }
    if (key->type == CONFIG_VOTERS) {
        return read_voters(key, setting, owner, at);
    }
    if (key->type == CONFIG_NODES) {
        return read_nodes(key, setting, owner, at);
    }
    return read_number(key, setting, owner, at);
}

/* ---- groups ------------------------------------------------------------------------------------- */

static bool is_group(const char *name)
{
    for (size_t i = 0; i < config_key_count; i++) {
        const char *group = config_keys[i].group;
        if (group[0] != '\0' && strcmp(group, name) == 0) {
            return true;
        }
    }
    return false;
}

/* NULL: the table has no such key. */
static const struct config_key *key_find(const char *group, const char *name)
{
    for (size_t i = 0; i < config_key_count; i++) {
        if (strcmp(config_keys[i].group, group) == 0 && strcmp(config_keys[i].key, name) == 0) {
            return &config_keys[i];
        }
    }
    return NULL;
}

const struct config_key *config_key_at(size_t offset)
{
    const struct config_key *key = config_keys;
    while (key->offset != offset || config_is_list(key->group)) {
        key++;
        ASSERT(key < config_keys + config_key_count);
    }
    return key;
}

#define KEY_LIST_MAX 512

/* The keys of a group; at the top level the groups as well: "a, b, c". */
static const char *key_list(const char *group, char *out, size_t size)
{
    size_t used = 0;
    const char *last_group = "";
    out[0] = '\0';
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        const char *word = NULL;
        if (strcmp(key->group, group) == 0) {
            word = key->key;
        } else if (group[0] == '\0' && strcmp(key->group, last_group) != 0) {
            word = key->group;
        }
        last_group = key->group;
        if (word != NULL && used < size) {
            int length = snprintf(out + used, size - used, "%s%s", used > 0 ? ", " : "", word);
            used += length > 0 ? (size_t)length : 0;
        }
    }
    return out;
}

/*
 * Reads all keys of one group of the file.
 *
 * group   name of the group as in the table
 * holder  the group's setting; NULL: the file does not have the group
 * owner   the struct that contains the fields
 * lines   indexed as config_keys; set for the keys that the file has
 */
static enum err read_group(const char *group, const config_setting_t *holder, void *owner, unsigned *lines,
                           const struct config_problem *at)
{
    char text[KEY_LIST_MAX];
    int count = holder != NULL ? config_setting_length(holder) : 0;
    for (int i = 0; i < count; i++) {
        const config_setting_t *setting = config_setting_get_elem(holder, (unsigned)i);
        const char *name = config_setting_name(setting);
        if (key_find(group, name) == NULL && !(group[0] == '\0' && is_group(name))) {
            return config_refuse(at, config_setting_source_line(setting), "unknown key \"%s%s%s\"; expected one of %s",
                                 group, group[0] != '\0' ? "." : "", name, key_list(group, text, sizeof(text)));
        }
    }
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if (strcmp(key->group, group) != 0) {
            continue;
        }
        const config_setting_t *setting = holder != NULL ? config_setting_get_member(holder, key->key) : NULL;
        if (setting == NULL && may_be_missing(key)) {
            continue; /* zeroed: empty */
        }
        if (setting == NULL && is_text(key)) {
            return config_refuse(at, holder != NULL ? config_setting_source_line(holder) : 0,
                                 "%s is missing; expected the %s", config_key_name(key, text, sizeof(text)), key->text);
        }
        if (setting == NULL) {
            config_number_store(key, owner, key->fallback);
            continue;
        }
        enum err error = read_value(key, setting, owner, at);
        if (error != OK) {
            return error;
        }
        lines[i] = config_setting_source_line(setting);
    }
    return OK;
}

/* An element of `members` is a group, or only the name. */
static enum err read_member(const config_setting_t *element, struct config_member *member, unsigned *key_lines,
                            const struct config_problem *at)
{
    member->leader_priority = LEADER_PRIORITY_DEFAULT;
    enum err error = config_setting_is_group(element)
                         ? read_group(CONFIG_MEMBERS, element, member, key_lines, at)
                         : read_text(key_find(CONFIG_MEMBERS, "name"), element, member, at);
    if (error != OK) {
        return error;
    }
    return config_member_complete(member, config_setting_source_line(element), at);
}

static enum err read_members(const config_setting_t *root, struct config *c, struct config_lines *lines,
                             unsigned *key_lines, const struct config_problem *at)
{
    static const char expected[] = "expected members = ( \"host1\", { name = ...; peer = ...; client = ...; }, ... );";
    const config_setting_t *list = config_setting_get_member(root, CONFIG_MEMBERS);
    if (list == NULL) {
        bool needless = c->bootstrap || c->join_words[strspn(c->join_words, " ,")] != '\0' || config_discovers(c);
        return needless ? OK : config_refuse(at, 0, "members is missing; %s or discovery_dns", expected);
    }
    lines->members = config_setting_source_line(list);
    if (!config_setting_is_list(list) && !config_setting_is_array(list)) {
        return config_refuse(at, lines->members, "members is not a list; %s", expected);
    }
    int count = config_setting_length(list);
    if (count < 1 || count > MEMBERS_MAX) {
        return config_refuse(at, lines->members, "members has %d of them; expected 1 to %d", count, MEMBERS_MAX);
    }
    for (int i = 0; i < count; i++) {
        const config_setting_t *element = config_setting_get_elem(list, (unsigned)i);
        lines->member[i] = config_setting_source_line(element);
        enum err error = read_member(element, &c->members[i], key_lines, at);
        if (error != OK) {
            return error;
        }
    }
    c->member_count = (size_t)count;
    return OK;
}

/* *listed is owned by the caller; NULL: the file has no partitions. */
static enum err read_partitions(const config_setting_t *root, struct config_partition **listed, size_t *count,
                                unsigned *key_lines, const struct config_problem *at)
{
    static const char expected[] = "expected partitions = ( { name = ...; to = ...; }, ... );";
    const config_setting_t *list = config_setting_get_member(root, CONFIG_PARTITIONS);
    if (list == NULL) {
        return OK;
    }
    unsigned line = config_setting_source_line(list);
    int length = config_setting_length(list);
    if (!config_setting_is_list(list)) {
        return config_refuse(at, line, "partitions is not a list; %s", expected);
    }
    if (length > PARTITIONS_MAX) {
        return config_refuse(at, line, "partitions has %d of them; expected %d at most", length, PARTITIONS_MAX);
    }
    *listed = length > 0 ? mem_zalloc((size_t)length * sizeof(**listed)) : NULL;
    *count = (size_t)length;
    for (int i = 0; i < length; i++) {
        const config_setting_t *element = config_setting_get_elem(list, (unsigned)i);
        (*listed)[i].line = config_setting_source_line(element);
        if (!config_setting_is_group(element)) {
            return config_refuse(at, (*listed)[i].line, "a partition is not a group; %s", expected);
        }
        enum err error = read_group(CONFIG_PARTITIONS, element, &(*listed)[i], key_lines, at);
        if (error != OK) {
            return error;
        }
    }
    return OK;
}

static enum err read_map(const config_setting_t *root, struct config *c, const struct config_problem *at)
{
    unsigned key_lines[CONFIG_KEYS_MAX] = {0};
    struct config_partition *listed = NULL;
    size_t count = 0;
    enum err error = read_partitions(root, &listed, &count, key_lines, at);
    if (error == OK && count > 0) {
        error = config_partitions_make(c, listed, count, at);
    }
    mem_free(listed);
    return error;
}

bool config_is_list(const char *group)
{
    return strcmp(group, CONFIG_MEMBERS) == 0 || strcmp(group, CONFIG_PARTITIONS) == 0;
}

/* Finds this node among the members, and fills in the keys whose defaults depend on the machine. */
static enum err complete_for_node(struct config *c, const struct config_lines *lines, const struct config_problem *at)
{
    enum err error = config_node_complete(c, lines, at);
    if (error != OK) {
        return error;
    }
    return config_check_listen(c, lines, at);
}

/* for_node: this machine runs one of the members. */
static enum err read_root(const config_setting_t *root, bool for_node, struct config *c,
                          const struct config_problem *at)
{
    unsigned key_lines[CONFIG_KEYS_MAX] = {0};
    struct config_lines lines = {.keys = key_lines};
    enum err error = read_group("", root, c, key_lines, at);
    if (error != OK) {
        return error;
    }
    error = read_members(root, c, &lines, key_lines, at);
    if (error != OK) {
        return error;
    }
    const char *last_group = "";
    for (size_t i = 0; i < config_key_count; i++) {
        const char *group = config_keys[i].group;
        if (strcmp(group, last_group) == 0 || config_is_list(group)) {
            continue;
        }
        last_group = group;
        const config_setting_t *holder = config_setting_get_member(root, group);
        if (holder != NULL && !config_setting_is_group(holder)) {
            return config_refuse(at, config_setting_source_line(holder), "%s is not a group; expected %s = { ... };",
                                 group, group);
        }
        error = read_group(group, holder, c, key_lines, at);
        if (error != OK) {
            return error;
        }
    }
    c->heal_after_given = key_lines[key_find("membership", "heal_after_s") - config_keys] != 0;
    c->remove_after_given = key_lines[key_find("membership", "remove_after_s") - config_keys] != 0;
    c->auth.metrics_given = key_lines[key_find("auth", "metrics") - config_keys] != 0;
    config_memory_note_given(c, &lines);
    error = config_check(c, &lines, at);
    if (error != OK) {
        return error;
    }
    if (for_node) {
        error = complete_for_node(c, &lines, at);
    }
    if (error != OK) {
        return error;
    }
    return read_map(root, c, at);
}

/* ---- file --------------------------------------------------------------------------------------- */

static enum err read_file(const char *path, struct buffer *out, const struct config_problem *at)
{
    enum err error = ERR_IO;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        goto out;
    }
    size_t got = 0;
    do {
        uint8_t *data = buffer_extend(out, 4096);
        got = fread(data, 1, 4096, file);
        out->size -= 4096 - got;
        if (out->size > CONFIG_FILE_BYTES_MAX) {
            error = config_refuse(at, 0, "file is too large; expected %d bytes at most", CONFIG_FILE_BYTES_MAX);
            goto out;
        }
    } while (got > 0);
    if (ferror(file)) { /* a directory, for example */
        goto out;
    }
    error = OK;
out:
    if (error == ERR_IO) {
        char text[128];
        problem_set(at->problem, "%s:1: cannot be read: %s; expected a readable file", at->path,
                    strerror_r(errno, text, sizeof(text)));
    }
    if (file != NULL) {
        fclose(file);
    }
    return error;
}

static enum err parse_once(struct view text, bool hides_texts, config_t *file, const struct config_problem *at)
{
    struct buffer prepared = {0};
    enum err error = config_text_prepare(text, hides_texts, &prepared, at);
    if (error == OK && config_read_string(file, (const char *)prepared.data) != CONFIG_TRUE) {
        error = config_refuse(at, (unsigned)config_error_line(file), "%s; expected key = value; { group } or ( list )",
                              config_error_text(file));
    }
    buffer_free(&prepared);
    return error;
}

/* Call config_init before, and config_destroy afterwards. config_text.c says why there are two passes. */
static enum err parse(struct view text, config_t *file, const struct config_problem *at)
{
    config_t trial;
    config_init(&trial);
    enum err error = parse_once(text, true, &trial, at);
    config_destroy(&trial);
    if (error != OK) {
        return error;
    }
    return parse_once(text, false, file, at);
}

static enum err load_text(struct view text, bool declared, struct config *out, const struct config_problem *at)
{
    struct config loaded;
    config_t file;
    config_init(&file);
    memset(&loaded, 0, sizeof(loaded)); /* padding too, so that two loads of one file give equal bytes */
    enum err error = parse(text, &file, at);
    if (error != OK) {
        config_destroy(&file);
        return error;
    }
    const config_setting_t *root = config_root_setting(&file);
    bool only_map = declared && config_setting_length(root) == 1 && config_lookup(&file, CONFIG_PARTITIONS) != NULL;
    error = only_map ? read_map(root, &loaded, at) : read_root(root, !declared, &loaded, at);
    config_destroy(&file);
    if (error == OK) {
        *out = loaded;
    }
    return error;
}

static enum err load(const char *path, bool declared, struct config *out, struct problem *problem)
{
    const struct config_problem at = {.path = path, .problem = problem};
    struct buffer text = {0};
    enum err error = read_file(path, &text, &at);
    if (error == OK) {
        error = load_text(view_of(text.data, text.size), declared, out, &at);
    }
    buffer_free(&text);
    return error;
}

enum err config_load(const char *path, struct config *out, struct problem *problem)
{
    return load(path, false, out, problem);
}

enum err config_load_declared(const char *path, struct config *out, struct problem *problem)
{
    return load(path, true, out, problem);
}

enum err config_parse_declared(const char *name, struct view text, struct config *out, struct problem *problem)
{
    return load_text(text, true, out, &(struct config_problem){.path = name, .problem = problem});
}

static enum err read_client(const config_setting_t *root, struct config_client *client, const struct config_problem *at)
{
#define CLIENT_KEY(field_, text_)                                                                           \
    {                                                                                                       \
        .group = "", .key = #field_, .type = CONFIG_PATH, .offset = offsetof(struct config_client, field_), \
        .size = sizeof(client->field_), .most = sizeof(client->field_) - 1, .text = (text_)                 \
    }
    static const struct config_key keys[] = {
        CLIENT_KEY(endpoints, "nodes to ask"),
        CLIENT_KEY(cacert, "file of the CAs to trust"),
        CLIENT_KEY(cert, "file of the client's certificate"),
        CLIENT_KEY(key, "file of its key"),
        CLIENT_KEY(server_name, "name in the certificates of the nodes"),
    };
    enum err error = OK;
    for (int i = 0; error == OK && i < config_setting_length(root); i++) {
        const config_setting_t *setting = config_setting_get_elem(root, (unsigned)i);
        size_t k = 0;
        while (k < ARRAY_COUNT(keys) && strcmp(keys[k].key, config_setting_name(setting)) != 0) {
            k++;
        }
        error = k < ARRAY_COUNT(keys)
                    ? read_text(&keys[k], setting, client, at)
                    : config_refuse(at, config_setting_source_line(setting),
                                    "unknown key \"%s\"; expected one of endpoints, cacert, cert, key, server_name",
                                    config_setting_name(setting));
    }
    return error;
}

enum err config_load_client(const char *path, struct config_client *out, struct problem *problem)
{
    const struct config_problem at = {.path = path, .problem = problem};
    struct buffer text = {0};
    config_t file;
    config_init(&file);
    memset(out, 0, sizeof(*out));
    enum err error = read_file(path, &text, &at);
    if (error != OK) {
        goto out;
    }
    error = parse(view_of(text.data, text.size), &file, &at);
    if (error != OK) {
        goto out;
    }
    error = read_client(config_root_setting(&file), out, &at);
out:
    config_destroy(&file);
    buffer_free(&text);
    return error;
}

void config_free(struct config *c)
{
    struct partition_map *partitions = (struct partition_map *)(uintptr_t)c->partitions; /* const for all others */
    if (partitions != NULL) {
        partition_map_free(partitions);
        mem_free(partitions);
        c->partitions = NULL;
    }
}

/* ---- printing ----------------------------------------------------------------------------------- */

static void print_text(struct buffer *out, const char *text)
{
    buffer_u8(out, '"');
    for (; *text != '\0'; text++) {
        if (*text == '"' || *text == '\\') {
            buffer_u8(out, '\\');
        }
        buffer_u8(out, (uint8_t)*text);
    }
    buffer_u8(out, '"');
}

static void print_value(struct buffer *out, const struct config_key *key, const void *owner)
{
    if (is_text(key)) {
        print_text(out, (const char *)owner + key->offset);
        return;
    }
    uint64_t value = config_number_fetch(key, owner);
    if (key->type == CONFIG_LEVEL) {
        const char *word = config_level_word(value);
        ASSERT(word != NULL);
        print_text(out, word);
        return;
    }
    if (key->type == CONFIG_FLAG) {
        buffer_printf(out, "%s", value != 0 ? "true" : "false");
        return;
    }
    if (key->type == CONFIG_VOTERS && (value == CONFIG_VOTERS_LISTED || value == POLICY_VOTERS_AUTO)) {
        print_text(out, value == POLICY_VOTERS_AUTO ? "auto" : "");
        return;
    }
    /* With the L, libconfig's own tools can read the number as well. */
    buffer_printf(out, "%" PRIu64 "%s", value, value > INT_MAX ? "L" : "");
}

static void print_members(struct buffer *out, const struct config *c)
{
    /* If the node has made its own entry, the list is printed as a comment. In a file it would stop the address from
     * following that of the machine. */
    const char *comment = c->unlisted ? "# " : "";
    buffer_printf(out, "\n%s" CONFIG_MEMBERS " = (\n", comment);
    for (size_t i = 0; i < c->member_count; i++) {
        buffer_printf(out, "%s    {", comment);
        for (size_t k = 0; k < config_key_count; k++) {
            if (strcmp(config_keys[k].group, CONFIG_MEMBERS) == 0) {
                buffer_printf(out, " %s = ", config_keys[k].key);
                print_value(out, &config_keys[k], &c->members[i]);
                buffer_printf(out, ";");
            }
        }
        buffer_printf(out, " }%s\n", i + 1 < c->member_count ? "," : "");
    }
    buffer_printf(out, "%s);\n", comment);
}

static void print_bound(struct buffer *out, const char *key, const struct bytes *bound)
{
    if (bound->size == 0) {
        return;
    }
    bool text = partition_bound_is_text(bytes_view(bound));
    buffer_printf(out, " %s%s = \"", key, text ? "" : "_hex");
    for (size_t i = 0; i < bound->size; i++) {
        buffer_printf(out, text ? "%c" : "%02x", bound->data[i]);
    }
    buffer_printf(out, "\";");
}

/* Prints the list of partitions. Keys that a partition does not use are left out. */
static void print_partitions(struct buffer *out, const struct partition_map *partitions)
{
    size_t count = partitions != NULL ? partitions->count : 0;
    buffer_printf(out, "\n" CONFIG_PARTITIONS " = (\n");
    for (size_t i = 0; i < count; i++) {
        const struct partition *p = &partitions->items[i];
        buffer_printf(out, "    { name = \"%s\";", p->name);
        print_bound(out, "from", &p->from);
        print_bound(out, "to", &p->to);
        if (p->voters != 0) {
            buffer_printf(out, " %s = %" PRIu32 ";", p->automatic ? "replicas" : "voters", p->voters);
        }
        for (size_t k = 0; !p->automatic && k < p->node_count; k++) {
            buffer_printf(out, "%s\"%s\"%s", k == 0 ? " nodes = (" : ", ", p->nodes[k],
                          k + 1 == p->node_count ? ");" : "");
        }
        buffer_printf(out, " }%s\n", i + 1 < count ? "," : "");
    }
    buffer_printf(out, ");\n");
}

void config_print_value(const struct config_key *key, const struct config *c, struct buffer *out)
{
    if (strcmp(key->group, CONFIG_MEMBERS) == 0) {
        print_members(out, c);
    } else if (strcmp(key->group, CONFIG_PARTITIONS) == 0) {
        print_partitions(out, c->partitions);
    } else {
        print_value(out, key, c);
    }
}

void config_print(const struct config *c, struct buffer *out)
{
    const char *open_group = "";
    const char *last_list = "";
    if (c->restart_keys[0] != '\0') {
        buffer_printf(out, "# These keys have other values in the file, and need a restart: ");
        buffer_append(out, c->restart_keys, strlen(c->restart_keys));
        buffer_printf(out, "\n");
    }
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if (config_is_list(key->group)) {
            if (strcmp(key->group, last_list) != 0) {
                last_list = key->group;
                config_print_value(key, c, out);
            }
            continue;
        }
        if (strcmp(key->group, open_group) != 0) {
            buffer_printf(out, "%s\n%s = {\n", open_group[0] != '\0' ? "};\n" : "", key->group);
            open_group = key->group;
        }
        buffer_printf(out, "%s%s = ", open_group[0] != '\0' ? "    " : "", key->key);
        print_value(out, key, c);
        buffer_printf(out, ";\n");
    }
    buffer_printf(out, "%s", open_group[0] != '\0' ? "};\n" : "");
}
