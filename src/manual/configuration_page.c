/* SPDX-License-Identifier: Apache-2.0 */
/*
 * configuration_page.c: holdfast.conf(5). The table of the configuration has each key's name, range and default; the
 * comment above a key in the sample file says why an operator would change it. Comments before the first heading ("#
 * ----") are about the whole file.
 */
#include "config/config_internal.h"
#include "manual/pages.h"
#include "manual/roff.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define COMMENTS_MAX 256

struct comment {
    char key[96]; /* "cluster", "raft", "raft.heartbeat_ms"; "": the whole file */
    struct buffer text;
};

struct sample {
    struct comment comments[COMMENTS_MAX];
    size_t count;
    char group[48];        /* the group that is open, or "" */
    struct buffer pending; /* comment that belongs to the next key */
};

/* ---- the sample ------------------------------------------------------------------------------------------ */

static void keep(struct sample *s, const char *key, size_t key_size)
{
    ASSERT(s->count < COMMENTS_MAX);
    struct comment *c = &s->comments[s->count++];
    (void)snprintf(c->key, sizeof(c->key), "%s%s%.*s", s->group, s->group[0] != '\0' ? "." : "", (int)key_size, key);
    buffer_u8(&s->pending, 0);
    c->text = s->pending;
    s->pending = (struct buffer){0};
}

static void read_comment(struct sample *s, const char *text)
{
    if (strncmp(text, " ----", 5) == 0 || strncmp(text, " SPDX", 5) == 0) {
        if (s->count == 0 && text[1] == '-') {
            keep(s, "", 0);
        }
        s->pending.size = 0;
        return;
    }
    text += text[0] == ' ';
    buffer_append(&s->pending, text, strlen(text));
    buffer_u8(&s->pending, '\n');
}

static void read_line(struct sample *s, char *line)
{
    line[strcspn(line, "\n")] = '\0';
    line += strspn(line, " ");
    size_t word = strcspn(line, " =");
    if (line[0] == '#') {
        read_comment(s, line + 1);
    } else if (line[0] == '\0') {
        if (s->pending.size > 0) {
            buffer_u8(&s->pending, '\n');
        }
    } else if (line[0] == '}') {
        s->group[0] = '\0';
    } else if (strncmp(line + word, " = ", 3) == 0) {
        keep(s, line, word);
        if (line[word + 3] == '{') {
            (void)snprintf(s->group, sizeof(s->group), "%.*s", (int)word, line);
        }
    }
}

static const char *comment_of(const struct sample *s, const char *key)
{
    for (size_t i = 0; i < s->count; i++) {
        if (strcmp(s->comments[i].key, key) == 0) {
            return (const char *)s->comments[i].text.data;
        }
    }
    return "";
}

/* ---- the page -------------------------------------------------------------------------------------------- */

static void print_paragraphs(FILE *out, const char *text)
{
    char *copy = mem_strdup(text);
    size_t size = strlen(copy);
    while (size > 0 && copy[size - 1] == '\n') {
        copy[--size] = '\0';
    }
    roff_text(out, copy);
    mem_free(copy);
}

/* Print the range, unit and default of a number, or the form of a text. */
static void facts_of(const struct config_key *key, char *out, size_t size)
{
    const char *blank = key->unit[0] != '\0' ? " " : "";
    switch (key->type) {
    case CONFIG_U32:
    case CONFIG_U64:
        (void)snprintf(out, size, "%" PRIu64 " to %" PRIu64 "%s%s; default %" PRIu64, key->least, key->most, blank,
                       key->unit, key->fallback);
        break;
    case CONFIG_FLAG:
        (void)snprintf(out, size, "true or false; default %s", key->fallback != 0 ? "true" : "false");
        break;
    case CONFIG_LEVEL:
        (void)snprintf(out, size, "default \"%s\"", config_level_word(key->fallback));
        break;
    case CONFIG_WORDS:
        (void)snprintf(out, size, "words; default \"\"");
        break;
    case CONFIG_VOTERS:
        (void)snprintf(out, size, "1, 3, 5, 7 or \"auto\"; default \"\"");
        break;
    case CONFIG_ADDRESS:
    case CONFIG_LISTEN:
        (void)snprintf(out, size, key->fallback != 0 ? "host:port, or a host with the port %" PRIu64 : "host:port",
                       key->fallback);
        break;
    case CONFIG_HEX:
        (void)snprintf(out, size, "hexadecimal digits; default \"\"");
        break;
    case CONFIG_BOUND:
        (void)snprintf(out, size, "text; default \"\"");
        break;
    case CONFIG_NODES:
        (void)snprintf(out, size, "list of names; default ()");
        break;
    case CONFIG_NAME:
    case CONFIG_PATH:
        (void)snprintf(out, size, "text");
        break;
    }
}

static void print_key(const struct sample *s, const struct config_key *key, FILE *out)
{
    static const char *const changes[] = {[CONFIG_RESTART] = "restart",
                                          [CONFIG_RELOAD] = "reload",
                                          [CONFIG_SERVICE] = "restart of holdfast-backup",
                                          [CONFIG_CLUSTER] = "cluster apply"};
    char name[96];
    char facts[128];
    char term[256];
    char text[512];
    (void)config_key_name(key, name, sizeof(name));
    facts_of(key, facts, sizeof(facts));
    (void)snprintf(term, sizeof(term), "%s (%s; %s)", key->key, facts, changes[key->change]);
    const char *comment = comment_of(s, name);
    roff_term(out, term);
    if (comment[0] != '\0') {
        print_paragraphs(out, comment);
    } else { /* the comment of the list explains the keys of its members */
        (void)snprintf(text, sizeof(text), "%c%s.", toupper((unsigned char)key->text[0]), key->text + 1);
        roff_text(out, text);
    }
}

void page_configuration(FILE *file, FILE *out)
{
    struct sample *s = mem_zalloc(sizeof(*s));
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, file) > 0) {
        read_line(s, line);
    }
    free(line);
    roff_start(out, "holdfast.conf", "5", "holdfast node configuration file");
    roff_heading(out, "Description");
    print_paragraphs(out, comment_of(s, ""));
    const char *group = NULL;
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if (group == NULL || strcmp(key->group, group) != 0) {
            group = key->group;
            roff_heading(out, group[0] != '\0' ? group : "The node and its cluster");
            print_paragraphs(out, group[0] != '\0' ? comment_of(s, group) : "");
        }
        print_key(s, key, out);
    }
    roff_heading(out, "Files");
    roff_term(out, "/etc/holdfast/holdfast.conf");
    roff_text(out, "The default configuration file.");
    roff_heading(out, "See also");
    roff_text(out, "holdfastd(8), holdfastctl(1)");
    for (size_t i = 0; i < s->count; i++) {
        buffer_free(&s->comments[i].text);
    }
    buffer_free(&s->pending);
    mem_free(s);
}
