/* SPDX-License-Identifier: Apache-2.0 */
/*
 * settings_variables.c: reads a file such as /etc/default/etcd, as systemd reads an EnvironmentFile. A line may also
 * begin with "export", or be a heading. Nothing is run or expanded. Where a shell would read another value than
 * systemd, the line is refused.
 *
 * A systemd unit, an init script's options and an INI file also consist of NAME=VALUE lines. They are refused, because
 * their settings would silently become etcd's defaults.
 */
#include "dropin/dropin_internal.h"

#include <string.h>

#define LINE_ENDS       "\r\n"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

/* Appends the value at *text, and moves *text to the end of its last line. Returns what is wrong, or NULL. */
static const char *read_value(const char **text, struct buffer *out)
{
    const char *at = *text + strspn(*text, " \t");
    char quote = '\0';
    size_t kept = out->size; /* without blanks at the end */
    for (; *at != '\0' && (strchr(LINE_ENDS, *at) == NULL || quote != '\0'); at++) {
        if (*at == quote) {
            quote = '\0';
        } else if (quote == '\0' && (*at == '"' || *at == '\'')) {
            quote = *at;
        } else if (*at == '\\' && at[1] != '\0' &&
                   (quote == '\0' || (quote == '"' && strchr("\"\\$`\n", at[1]) != NULL))) {
            at++;
            buffer_append(out, at, *at != '\n' ? 1 : 0);
            kept = out->size;
        } else if (quote != '\'' && (*at == '$' || *at == '`')) {
            return "a shell would expand this value, and systemd would not; "
                   "expected the value itself, or single quotes";
        } else if (quote == '\0' && *at == '#' && strchr(BLANKS, at[-1]) != NULL) {
            return "systemd treats a trailing comment as part of the value; expected the comment on a line of its own";
        } else {
            buffer_append(out, at, 1);
            if (quote != '\0' || strchr(BLANKS, *at) == NULL) {
                kept = out->size;
            }
        }
    }
    out->size = kept;
    *text = at;
    return quote != '\0' ? "a quote is not closed" : NULL;
}

/* As read_value, for a whole NAME=VALUE. */
static const char *read_assignment(const char **text, struct buffer *out)
{
    const char *exported = text_after(*text, "export ");
    const char *name = exported != NULL ? exported + strspn(exported, " \t") : *text;
    size_t size = strspn(name, NAME_CHARACTERS);
    const char *equals = name + size + strspn(name + size, " \t");
    if (size == 0 || *equals != '=') {
        return "expected NAME=VALUE; pass a YAML file as -- --config-file FILE";
    }
    buffer_append(out, name, size);
    buffer_u8(out, '=');
    *text = equals + 1;
    return read_value(text, out);
}

/* A line such as "[member]". systemd passes over it, as over any line without "=". */
static bool is_heading(const char *line)
{
    return line[0] == '[' && line[strcspn(line, "=" LINE_ENDS)] != '=';
}

/* The heading of a unit, or one of the directives that a fragment of a unit would pass settings in. */
static bool is_of_unit(struct dropin *d, const char *line)
{
    const char *word = dropin_format(d, "%.*s", (int)strcspn(line, "=" BLANKS), line);
    return usage_choice(word, "[Unit]|[Service]|[Container]|ExecStart|Environment|EnvironmentFile") >= 0;
}

/* Whether a word of the value is a flag or a variable of etcd. */
static bool has_settings(struct dropin *d, const char *value)
{
    for (const char *word; (word = dropin_next(d, &value, BLANKS "\"'")) != NULL;) {
        const char *name = word + strspn(word, "-");
        bool is_flag = name > word && flag_find(dropin_format(d, "%.*s", (int)strcspn(name, "="), name)) != NULL;
        if (is_flag || (text_after(word, "ETCD_") != NULL && strchr(word, '=') != NULL)) {
            return true;
        }
    }
    return false;
}

/* The file's variables are those from `first` on. */
static void check_variables(struct dropin *d, const char *path, const struct texts *variables, size_t first)
{
    bool any_is_read = false;
    for (size_t i = first; i < variables->count; i++) {
        char *value = dropin_format(d, "%s", variables->items[i]);
        const char *name = strsep(&value, "=");
        bool is_flags = strcmp(name, "DAEMON_ARGS") == 0;
        if (!is_flags && has_settings(d, value)) {
            dropin_refuse(
                d, name,
                "has settings in its value; expected each variable on a line of its own, and flags in DAEMON_ARGS");
        }
        any_is_read |= is_flags || text_after(name, "ETCD_") != NULL || text_after(name, OWN_PREFIX) != NULL;
    }
    if (variables->count > first && !any_is_read) {
        dropin_refuse(d, path, "sets no variable that etcd reads; expected lines such as ETCD_NAME=VALUE");
    }
}

void settings_read_variables(struct dropin *d, const char *path, struct texts *out)
{
    const char *at = dropin_read_file(d, path), *counted = at;
    unsigned line = 1;
    size_t first = out->count;
    while (!d->failed && *(at += strspn(at, BLANKS)) != '\0') {
        for (; counted < at; counted++) {
            line += *counted == '\n';
        }
        if (is_of_unit(d, at)) {
            dropin_refuse(d, dropin_format(d, "%s:%u", path, line),
                          "this is a systemd unit; expected its EnvironmentFile instead, its Environment variables in "
                          "the environment, and the flags of its ExecStart after --");
            return;
        }
        if (*at == '#' || *at == ';' || is_heading(at)) {
            at += strcspn(at, LINE_ENDS);
            continue;
        }
        struct buffer variable = {0};
        const char *mistake = read_assignment(&at, &variable);
        if (mistake != NULL) {
            dropin_refuse(d, dropin_format(d, "%s:%u", path, line), "%s", mistake);
        } else {
            buffer_u8(&variable, 0);
            texts_add(out, dropin_format(d, "%s", (const char *)variable.data));
        }
        buffer_free(&variable);
    }
    check_variables(d, path, out, first);
}
