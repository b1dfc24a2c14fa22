/* SPDX-License-Identifier: Apache-2.0 */
/* output.c: collects the chosen keys, writes them in the order of holdfast's table, and reports what became of each
 * setting. */
#include "dropin/dropin_internal.h"

#include "config/config_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

size_t output_find(const char *key)
{
    for (size_t i = 0; i < config_key_count; i++) {
        char name[CONFIG_KEY_NAME_SIZE];
        if (strcmp(config_key_name(&config_keys[i], name, sizeof(name)), key) == 0) {
            return i;
        }
    }
    assert_failed("ASSERT", "the key is in the table", __FILE__, __LINE__);
}

void output_set(struct dropin *d, const char *key, struct setting *from, const char *value)
{
    struct choice *choice = &d->choices[output_find(key)];
    if (from != NULL) {
        if (choice->from != NULL && choice->from != from && choice->from->given) {
            choice->from->warning = dropin_format(d, "%s sets %s instead", from->source, key);
        }
        const char *outcome = dropin_format(d, "%s = %s", key, value);
        from->outcome = from->outcome != NULL ? dropin_format(d, "%s, %s", from->outcome, outcome) : outcome;
    }
    *choice = (struct choice){.value = value, .from = from};
}

const char *output_quote(struct dropin *d, const char *text)
{
    return dropin_format(d, "\"%s\"", dropin_escape(d, text, "\"\\"));
}

void output_text(struct dropin *d, const char *key, struct setting *from, const char *text)
{
    output_set(d, key, from, output_quote(d, text));
}

void output_number(struct dropin *d, const char *key, struct setting *from, uint64_t number)
{
    output_set(d, key, from, dropin_format(d, "%" PRIu64, number));
}

/* ---- the configuration ---------------------------------------------------------------------------------- */

struct page {
    struct texts parts;
    struct texts sources; /* for each line, the setting behind it */
};

static void add_lines(struct page *page, const char *lines, const struct setting *from)
{
    texts_add(&page->parts, lines);
    for (; (lines = strchr(lines, '\n')) != NULL; lines++) {
        texts_add(&page->sources, from != NULL ? from->source : "the settings");
    }
}

static const char *comment_for(struct dropin *d, const struct setting *from)
{
    if (from == NULL) {
        return "for a node in the place of etcd";
    }
    return dropin_format(d, "%s%s", from->given ? "" : "without ", dropin_escape(d, from->source, ""));
}

/*
 * Loads the text as holdfastd will. A problem is "PATH:LINE: TEXT", and the line tells which setting is wrong. Returns
 * whether etcd's settings leave a port open to other machines.
 */
static bool check(struct dropin *d, const char *text, const struct texts *sources)
{
    bool is_open = false;
    struct config *config = mem_zalloc(sizeof(*config));
    struct problem problem = {""};
    int fd = memfd_create("configuration", MFD_CLOEXEC);
    if (fd < 0 || dprintf(fd, "%s", text) < 0) {
        dropin_refuse(d, "the settings", "cannot be checked: %s", strerror(errno));
    } else if (config_load(dropin_format(d, "/proc/self/fd/%d", fd), config, &problem) != OK) {
        char *rest = NULL;
        size_t line = strtoul(problem.text + strcspn(problem.text, ":") + 1, &rest, 10);
        ASSERT(line >= 1 && line <= sources->count);
        dropin_refuse(d, sources->items[line - 1], "%s", rest + strspn(rest, ": "));
    } else {
        struct config_exposure exposure = config_exposure(config);
        is_open = exposure.peers || (exposure.clients && !config_enables_auth(config));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    config_free(config);
    mem_free(config);
    return is_open;
}

const char *output_config(struct dropin *d)
{
    struct page page = {0};
    const char *open_group = "";
    add_lines(&page, "# Made from the settings of etcd. holdfast.conf(5) explains the keys.\n", NULL);
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        const struct choice *choice = &d->choices[i];
        bool is_list = config_is_list(key->group);
        if (choice->value == NULL) {
            continue;
        }
        if (!is_list && strcmp(key->group, open_group) != 0) {
            add_lines(&page, dropin_format(d, "%s%s = {\n", open_group[0] != '\0' ? "};\n" : "", key->group),
                      choice->from);
            open_group = key->group;
        }
        add_lines(&page,
                  dropin_format(d, "%s%s = %s; # %s\n", open_group[0] != '\0' ? "    " : "",
                                is_list ? key->group : key->key, choice->value, comment_for(d, choice->from)),
                  choice->from);
    }
    add_lines(&page, open_group[0] != '\0' ? "};\n" : "", NULL);
    const char *text = texts_join(d, &page.parts, "");
    if (check(d, text, &page.sources) && d->choices[output_find("insecure")].value == NULL) {
        text = dropin_format(d, "%sinsecure = true; # as with etcd, other machines need no certificate\n", text);
    }
    mem_free(page.parts.items);
    mem_free(page.sources.items);
    return text;
}

/* ---- the report ----------------------------------------------------------------------------------------- */

static void report_setting(struct dropin *d, const struct setting *s, bool each)
{
    if (each && s->given) {
        dropin_say(d, s->source, s->outcome != NULL ? s->outcome : "accepted; no setting is needed");
    }
    if (s->warning != NULL) {
        dropin_say(d, s->source, s->warning);
    }
}

/* Only names are printed, because the value of such a setting may be a password. */
static void report_list(struct dropin *d, const char *title, const struct texts *sources)
{
    if (sources->count > 0) {
        dropin_say(d, title, texts_join(d, sources, ", "));
    }
}

void dropin_report(struct dropin *d, bool each)
{
    struct texts ignored = {0};
    for (size_t i = 0; i < flag_count; i++) {
        const struct setting *s = &d->settings[i];
        if (s->flag->use != FLAG_IGNORED) {
            report_setting(d, s, each);
        } else if (s->flag->text != NULL && !setting_is_default(s)) {
            texts_add(&ignored, dropin_format(d, "%s (%s)", s->source, s->flag->text));
        } else if (s->given) {
            texts_add(&ignored, s->source);
        }
    }
    for (size_t i = 0; i < config_key_count; i++) {
        report_setting(d, &d->own[i], each);
    }
    report_list(d, "ignored", &ignored);
    report_list(d, "ignored, and unknown to etcd", &d->unknown);
    report_list(d, "ignored beside a YAML file, as in etcd", &d->overridden);
    mem_free(ignored.items);
}
