/* SPDX-License-Identifier: Apache-2.0 */
/* dropin.c: the lifetime of a translation, the texts that it owns, and its messages. */
#include "dropin/dropin_internal.h"

#include "config/config_internal.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#define FILE_BYTES_MAX (128 * 1024)

struct dropin *dropin_create(const char *program)
{
    struct dropin *d = mem_zalloc(sizeof(*d));
    d->program = program;
    d->settings = mem_zalloc(flag_count * sizeof(*d->settings));
    d->own = mem_zalloc(config_key_count * sizeof(*d->own));
    d->choices = mem_zalloc(config_key_count * sizeof(*d->choices));
    settings_reset(d);
    return d;
}

void dropin_free(struct dropin *d)
{
    for (size_t i = 0; i < PORTS; i++) {
        mem_free(d->ports[i].hosts.items);
    }
    for (size_t i = 0; i < d->owned.count; i++) {
        mem_free((void *)(uintptr_t)d->owned.items[i]);
    }
    mem_free(d->owned.items);
    mem_free(d->unknown.items);
    mem_free(d->overridden.items);
    mem_free(d->other_peers.items);
    mem_free(d->settings);
    mem_free(d->own);
    mem_free(d->choices);
    mem_free(d);
}

/* Moves the bytes of the buffer into a text that `d` owns. */
static char *keep(struct dropin *d, struct buffer *text)
{
    buffer_u8(text, 0);
    texts_add(&d->owned, (char *)text->data);
    return (char *)text->data;
}

char *dropin_format(struct dropin *d, const char *format, ...)
{
    struct buffer text = {0};
    va_list arguments;
    va_start(arguments, format);
    buffer_vprintf(&text, format, arguments);
    va_end(arguments);
    return keep(d, &text);
}

void texts_add(struct texts *list, const char *text)
{
    ARRAY_RESERVE(list->items, list->capacity, list->count + 1);
    list->items[list->count++] = text;
}

bool texts_have(const struct texts *list, const char *text)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i], text) == 0) {
            return true;
        }
    }
    return false;
}

const char *texts_join(struct dropin *d, const struct texts *list, const char *between)
{
    struct buffer out = {0};
    for (size_t i = 0; i < list->count; i++) {
        buffer_append(&out, between, i > 0 ? strlen(between) : 0);
        buffer_append(&out, list->items[i], strlen(list->items[i]));
    }
    return keep(d, &out);
}

char *dropin_next(struct dropin *d, const char **rest, const char *separators)
{
    const char *part = *rest;
    while (*part != '\0' && (strchr(separators, *part) != NULL || strchr(BLANKS, *part) != NULL)) {
        part++;
    }
    size_t size = strcspn(part, separators);
    *rest = part + size;
    while (size > 0 && strchr(BLANKS, part[size - 1]) != NULL) {
        size--;
    }
    return size > 0 ? dropin_format(d, "%.*s", (int)size, part) : NULL;
}

char *dropin_lower(struct dropin *d, const char *text)
{
    char *lower = dropin_format(d, "%s", text);
    for (char *at = lower; *at != '\0'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    return lower;
}

const char *dropin_escape(struct dropin *d, const char *text, const char *special)
{
    struct buffer out = {0};
    for (const char *end = text + strlen(text); text < end;) {
        uint32_t code = 0;
        size_t size = utf8_next(view_of(text, (size_t)(end - text)), &code);
        if (size == 0 || code < 0x20 || (code >= 0x7f && code < 0xa0)) {
            char escape[sizeof("\\xff")];
            (void)snprintf(escape, sizeof(escape), "\\x%02x", (unsigned char)*text++);
            buffer_append(&out, escape, strlen(escape));
        } else {
            buffer_append(&out, "\\", strchr(special, *text) != NULL ? 1 : 0);
            buffer_append(&out, text, size);
            text += size;
        }
    }
    return keep(d, &out);
}

const char *dropin_absolute(struct dropin *d, const char *path)
{
    char here[PATH_MAX];
    if (path[0] == '/' || getcwd(here, sizeof(here)) == NULL) {
        return path;
    }
    return dropin_format(d, "%s/%s", strcmp(here, "/") == 0 ? "" : here, path);
}

const char *dropin_read_file(struct dropin *d, const char *path)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        dropin_refuse(d, path, "cannot be read: %s", strerror(errno));
        return NULL;
    }
    char *data = mem_zalloc(FILE_BYTES_MAX + 1);
    texts_add(&d->owned, data);
    struct view text = view_of(data, fread(data, 1, FILE_BYTES_MAX, file));
    const char *encoding = text_begin(&text);
    if (ferror(file)) {
        dropin_refuse(d, path, "cannot be read: %s", strerror(errno));
    } else if (encoding != NULL) {
        dropin_refuse(d, path, "%s", encoding);
    } else if (!feof(file) || memchr(text.data, 0, text.size) != NULL) {
        dropin_refuse(d, path, "is too large or not text; expected less than %d bytes of text", FILE_BYTES_MAX);
    }
    (void)fclose(file);
    return d->failed ? NULL : (const char *)text.data;
}

void dropin_say(struct dropin *d, const char *subject, const char *text)
{
    fprintf(stderr, "%s: %s: %s\n", d->program, dropin_escape(d, subject, ""), dropin_escape(d, text, ""));
}

void dropin_refuse(struct dropin *d, const char *source, const char *format, ...)
{
    struct problem what;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(what.text, sizeof(what.text), format, arguments);
    va_end(arguments);
    if (!d->failed) {
        dropin_say(d, source, what.text);
    }
    d->failed = true;
}
