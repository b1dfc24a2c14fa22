/* SPDX-License-Identifier: Apache-2.0 */
/* translate.c: the order of the translation, and the settings that are numbers, times or single words. */
#include "dropin/dropin_internal.h"

#include "config/config_internal.h"

#include <ctype.h>
#include <string.h>

static bool is_digits(const char *text)
{
    return text[strspn(text, "0123456789")] == '\0';
}

uint64_t translate_number(struct dropin *d, const struct setting *s)
{
    uint64_t number = 0;
    if (!settings_integer(s->value, &number)) {
        dropin_refuse(d, s->source, "\"%s\" is malformed; expected a whole number without a sign or unit", s->value);
        return 0;
    }
    return number;
}

uint64_t translate_duration_ms(struct dropin *d, const struct setting *s, const char *text)
{
    uint64_t ms = 0;
    bool has_unit = text[0] != '\0' && isalpha((unsigned char)text[strlen(text) - 1]);
    if (strcmp(text, "0") != 0 && (!has_unit || !usage_time(text + (text[0] == '+'), &ms))) {
        dropin_refuse(d, s->source, "\"%s\" is not a duration; expected one such as 500ms, 5s or 1h30m", text);
    }
    return ms;
}

/* Sets the key, and lowers a value that is too large for it. Use it only where a smaller value than etcd's lifts no
 * restriction. */
static void set_at_most(struct dropin *d, const char *key, struct setting *s, uint64_t number)
{
    uint64_t most = config_keys[output_find(key)].most;
    if (number > most) {
        s->warning = dropin_format(d, "lowered to %" PRIu64 ", the maximum for %s", most, key);
    }
    output_number(d, key, s, MIN(number, most));
}

static void translate_numbers(struct dropin *d)
{
    static const char *const exact[] = {"heartbeat-interval", "election-timeout", "bcrypt-cost"};
    static const char *const limits[] = {"max-request-bytes", "max-txn-ops", "max-concurrent-streams",
                                         "auth-token-ttl"};
    for (size_t i = 0; i < ARRAY_COUNT(exact); i++) {
        struct setting *s = settings_get(d, exact[i]);
        if (s->given) {
            output_number(d, s->flag->text, s, translate_number(d, s));
        }
    }
    for (size_t i = 0; i < ARRAY_COUNT(limits); i++) {
        struct setting *s = settings_get(d, limits[i]);
        if (s->given) {
            set_at_most(d, s->flag->text, s, translate_number(d, s));
        }
    }
}

static void translate_progress(struct dropin *d)
{
    struct setting *s = settings_get(d, "watch-progress-notify-interval");
    uint64_t ms = s->given ? translate_duration_ms(d, s, s->value) : 0;
    if (ms > 0) { /* etcd has the same least value, and also raises a smaller one */
        set_at_most(d, s->flag->text, s, MAX(ms, config_keys[output_find(s->flag->text)].least));
    }
}

static void translate_compaction(struct dropin *d)
{
    struct setting *mode = settings_get(d, "auto-compaction-mode"),
                   *keep = settings_get(d, "auto-compaction-retention");
    /* Unlike etcd's other numbers, this one is always decimal and may have a sign. */
    int64_t count = 0;
    bool is_count = usage_number(keep->value, 0, INT64_MAX, &count);
    if (strcmp(mode->value, "revision") == 0) {
        if (!is_count) {
            dropin_refuse(d, keep->source, "\"%s\" is malformed; expected a decimal number of revisions", keep->value);
        }
        output_number(d, "compaction.keep_s", mode, 0);
        set_at_most(d, "compaction.keep_revisions", keep, (uint64_t)count);
    } else if (setting_is_default(mode)) {
        const char *time = is_count ? dropin_format(d, "%sh", keep->value) : keep->value;
        set_at_most(d, "compaction.keep_s", keep, (translate_duration_ms(d, keep, time) + 999) / 1000);
    } else {
        dropin_refuse(d, mode->source, "\"%s\" is not a mode; expected periodic or revision", mode->value);
    }
}

static void translate_log_level(struct dropin *d)
{
    static const char *const levels[] = {"debug", "info", "warning", "error"};
    struct setting *level = settings_get(d, "log-level"), *debug = settings_get(d, "debug");
    int place = usage_choice(dropin_lower(d, level->value), "debug|info|warn|error|dpanic|panic|fatal");
    if (!setting_is_default(debug)) {
        output_text(d, "log.level", debug, "debug");
    } else if (place >= 0) {
        output_text(d, "log.level", level, levels[MIN((size_t)place, ARRAY_COUNT(levels) - 1)]);
    } else if (level->given) {
        dropin_refuse(d, level->source, "\"%s\" is not a level; expected debug, info, warn, error, panic or fatal",
                      level->value);
    }
}

static void translate_own(struct dropin *d, const struct config_key *key, struct setting *s)
{
    char name[CONFIG_KEY_NAME_SIZE];
    config_key_name(key, name, sizeof(name));
    if (key->type == CONFIG_U32 || key->type == CONFIG_U64 || (key->type == CONFIG_VOTERS && is_digits(s->value))) {
        output_number(d, name, s, translate_number(d, s));
    } else if (key->type == CONFIG_FLAG && usage_choice(s->value, "true|false") >= 0) {
        output_set(d, name, s, s->value);
    } else {
        output_text(d, name, s, s->value);
    }
}

bool dropin_translate(struct dropin *d, const char **config)
{
    for (size_t i = 0; i < flag_count; i++) {
        const struct setting *s = &d->settings[i];
        if (s->flag->use == FLAG_REFUSED && !setting_is_default(s)) {
            dropin_refuse(d, s->source, "is refused: %s", s->flag->text);
        }
    }
    struct setting *directory = settings_get(d, "data-dir");
    if (!directory->given) {
        directory->value = dropin_absolute(d, dropin_format(d, "%s.etcd", settings_get(d, "name")->value));
        directory->warning = dropin_format(d, "is not set, so the data is in %s", directory->value);
    }
    output_text(d, "data_dir", directory, directory->value);
    translate_addresses(d);
    translate_numbers(d);
    translate_tls(d);
    translate_security(d);
    translate_progress(d);
    translate_compaction(d);
    translate_log_level(d);
    for (size_t i = 0; i < config_key_count; i++) {
        if (d->own[i].given) {
            translate_own(d, &config_keys[i], &d->own[i]);
        }
    }
    *config = d->failed ? NULL : output_config(d);
    return !d->failed;
}
