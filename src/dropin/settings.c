/* SPDX-License-Identifier: Apache-2.0 */
/*
 * settings.c: finds the value of each flag, by etcd's rules. The last of two equal flags counts. An empty variable is
 * not set. A flag and its variable must not contradict each other. A YAML file replaces both.
 */
#include "dropin/dropin_internal.h"

#include "config/config_internal.h"

#include <ctype.h>
#include <string.h>
#include <unistd.h>

struct setting *settings_get(struct dropin *d, const char *name)
{
    const struct flag *flag = flag_find(name);
    ASSERT(flag != NULL);
    return &d->settings[flag - flag_table];
}

static const char *default_of(const struct flag *flag)
{
    return flag->fallback != NULL ? flag->fallback : "";
}

bool setting_is_default(const struct setting *s)
{
    return strcmp(s->value, default_of(s->flag)) == 0;
}

static const char *read_bool(struct dropin *d, const char *source, const char *value)
{
    if (usage_choice(value, "1|t|T|true|True|TRUE") >= 0) {
        return "true";
    }
    if (usage_choice(value, "0|f|F|false|False|FALSE") < 0) {
        dropin_refuse(d, source, "\"%s\" is not a boolean; expected true or false", value);
    }
    return "";
}

bool settings_integer(const char *text, uint64_t *out)
{
    unsigned base = text[0] == '0' ? 8 : 10;
    if (text[0] == '0' && text[1] != '\0' && strchr("bBoOxX", text[1]) != NULL) {
        int letter = tolower((unsigned char)text[1]);
        base = letter == 'x' ? 16 : letter == 'o' ? 8 : 2;
        text += text[2] == '_' ? 3 : 2;
    }
    *out = 0;
    for (;;) {
        int digit = text_hex_digit((uint8_t)*text++);
        if (digit < 0 || (unsigned)digit >= base || *out > (UINT64_MAX - (unsigned)digit) / base) {
            return false;
        }
        *out = *out * base + (unsigned)digit;
        if (*text == '\0') {
            return true;
        }
        text += *text == '_';
    }
}

void settings_put(struct dropin *d, const struct flag *flag, const char *source, const char *value)
{
    struct setting *s = &d->settings[flag - flag_table];
    *s = (struct setting){.flag = flag, .given = value[0] != '\0', .source = source, .value = value};
    if (!s->given) {
        s->value = default_of(flag);
    } else if (flag->type == FLAG_BOOL) {
        s->value = read_bool(d, source, value);
    } else if (flag->type == FLAG_PATH) {
        s->value = dropin_absolute(d, value);
    }
}

void settings_reset(struct dropin *d)
{
    for (size_t i = 0; i < flag_count; i++) {
        settings_put(d, &flag_table[i], dropin_format(d, "--%s", flag_table[i].name), "");
    }
}

/* ---- the command line ----------------------------------------------------------------------------------- */

/* next: the word after this one, or NULL. Returns how many words the flag has. */
static size_t read_flag(struct dropin *d, const char *word, const char *next, enum dropin_request *request)
{
    if (word[0] != '-') {
        dropin_refuse(
            d, word,
            "is not a flag; holdfast has none of etcd's subcommands, and a boolean is written as --FLAG=false");
        return 1;
    }
    word += word[1] == '-' ? 2 : 1;
    const char *equals = strchr(word, '=');
    const char *source = dropin_format(d, "--%.*s", (int)strcspn(word, "="), word);
    const struct flag *flag = flag_find(source + 2);
    if (usage_choice(source, "--h|--help") >= 0) {
        *request = DROPIN_HELP;
    } else if (usage_choice(source, "--V|--version") >= 0) {
        if (equals == NULL || read_bool(d, source, equals + 1)[0] != '\0') {
            *request = DROPIN_VERSION;
        }
    } else if (flag == NULL) {
        dropin_refuse(d, source, "is not a flag of etcd 3.4 to 3.7; holdfast-etcd --help lists them");
    } else if (equals != NULL && (equals[1] != '\0' || flag->type != FLAG_BOOL)) {
        settings_put(d, flag, source, equals + 1);
    } else if (equals == NULL && flag->type == FLAG_BOOL) {
        settings_put(d, flag, source, "true");
    } else if (equals == NULL && next != NULL) {
        settings_put(d, flag, source, next);
        return 2;
    } else {
        dropin_refuse(d, source, "needs a value");
    }
    return 1;
}

bool dropin_read_flags(struct dropin *d, char *const *words, enum dropin_request *out)
{
    *out = DROPIN_START;
    while (words[0] != NULL && (strcmp(words[0], "--") != 0 || words[1] != NULL)) {
        words += read_flag(d, words[0], words[1], out);
    }
    return !d->failed;
}

/* Debian's unit passes the words of this variable to etcd. */
static void read_daemon_args(struct dropin *d, const char *value)
{
    if (strpbrk(value, "\"'\\") != NULL) {
        dropin_refuse(d, "DAEMON_ARGS", "has quotes or a backslash; expected such flags after --, and not in the file");
    }
    enum dropin_request request = DROPIN_START;
    for (const char *word = dropin_next(d, &value, BLANKS); word != NULL;) {
        const char *next = dropin_next(d, &value, BLANKS);
        word = read_flag(d, word, next, &request) == 1 ? next : dropin_next(d, &value, BLANKS);
    }
}

/* ---- variables ------------------------------------------------------------------------------------------ */

/* "DATA_DIR" becomes "data-dir", and so do "data.dir" and "data_dir". */
static const char *as_flag(struct dropin *d, const char *name)
{
    char *flag = dropin_lower(d, name);
    for (char *at = flag; (at = strpbrk(at, "_.")) != NULL;) {
        *at = '-';
    }
    return flag;
}

static void read_own_variable(struct dropin *d, const char *name, const char *value)
{
    const char *wanted = as_flag(d, name + strlen(OWN_PREFIX));
    if (usage_choice(wanted, "node|data-dir") >= 0) {
        dropin_refuse(d, name, "other settings depend on this one; expected --name or --data-dir");
    }
    for (size_t i = 0; i < config_key_count && !d->failed; i++) {
        char key[CONFIG_KEY_NAME_SIZE];
        config_key_name(&config_keys[i], key, sizeof(key));
        if (!config_is_list(config_keys[i].group) && strcmp(as_flag(d, key), wanted) == 0) {
            d->own[i] = (struct setting){.given = true, .source = name, .value = value};
            return;
        }
    }
    dropin_refuse(d, name, "names no key of holdfast.conf(5); expected a name such as " OWN_PREFIX "BACKUP_TO");
}

/* False: the variable contradicts a flag. */
static bool read_etcd_variable(struct dropin *d, const char *name, const char *value)
{
    const struct flag *flag = flag_find(as_flag(d, name + strlen("ETCD_")));
    if (flag == NULL) {
        texts_add(&d->unknown, name);
        return true;
    }
    struct setting *s = &d->settings[flag - flag_table];
    const struct setting before = *s;
    settings_put(d, flag, name, value);
    bool differs = before.given && strcmp(before.value, s->value) != 0;
    if (before.given) {
        *s = before;
    }
    return !differs;
}

/* Returns the name of a variable that contradicts a flag, or NULL. */
static const char *read_variables(struct dropin *d, const char *path)
{
    struct texts all = {0}, seen = {0};
    const char *conflict = NULL, *daemon_args = "";
    for (char **at = environ; *at != NULL; at++) {
        texts_add(&all, *at);
    }
    size_t inherited = all.count;
    if (path != NULL) {
        settings_read_variables(d, path, &all);
    }
    for (size_t i = inherited; i < all.count; i++) {
        const char *value = text_after(all.items[i], "DAEMON_ARGS=");
        if (value != NULL) {
            daemon_args = value;
        }
    }
    read_daemon_args(d, daemon_args);
    for (size_t i = all.count; i-- > 0;) { /* the last value of a name counts */
        const char *name = dropin_format(d, "%.*s", (int)strcspn(all.items[i], "="), all.items[i]);
        const char *equals = strchr(all.items[i], '=');
        bool counts = equals != NULL && equals[1] != '\0' && !texts_have(&seen, name);
        texts_add(&seen, name);
        if (counts && text_after(name, OWN_PREFIX) != NULL) {
            read_own_variable(d, name, equals + 1);
        } else if (counts && text_after(name, "ETCD_") != NULL && !read_etcd_variable(d, name, equals + 1)) {
            conflict = name;
        }
    }
    /* The scripts of Bitnami's image turn on authentication with the first variable. The second shows that they run. */
    if (texts_have(&d->unknown, "ETCD_ROOT_PASSWORD") && !texts_have(&d->unknown, "ETCD_DAEMON_USER")) {
        dropin_refuse(d, "ETCD_ROOT_PASSWORD",
                      "holdfast does not create a user from it; remove it, and run holdfastctl auth enable");
    }
    mem_free(all.items);
    mem_free(seen.items);
    return conflict;
}

static void replace_by_yaml(struct dropin *d, const struct setting file)
{
    struct setting *before = mem_dup(d->settings, flag_count * sizeof(*before));
    settings_reset(d);
    settings_read_yaml(d, file.value);
    settings_put(d, file.flag, file.source, "");
    for (size_t i = 0; i < flag_count; i++) {
        const struct setting *s = &before[i];
        bool guards = s->flag->use == FLAG_GUARD || s->flag->use == FLAG_REFUSED;
        if (guards && !setting_is_default(s) && setting_is_default(&d->settings[i])) {
            dropin_refuse(d, s->source, "would have no effect beside %s; move it into that file, or remove it",
                          file.source);
        } else if (s->given && s->flag != file.flag) {
            texts_add(&d->overridden, s->source);
        }
    }
    mem_free(before);
}

bool dropin_is_strict(struct dropin *d)
{
    return setting_is_default(settings_get(d, "strict-reconfig-check"));
}

bool dropin_read_rest(struct dropin *d, const char *variables_path)
{
    const char *conflict = read_variables(d, variables_path);
    const struct setting *file = settings_get(d, "config-file");
    if (file->given) {
        replace_by_yaml(d, *file);
    } else if (conflict != NULL) {
        dropin_refuse(d, conflict, "its flag has another value; expected only one of them, as etcd does");
    }
    return !d->failed;
}
