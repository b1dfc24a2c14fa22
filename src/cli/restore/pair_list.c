/* SPDX-License-Identifier: Apache-2.0 */
/* pair_list.c: see pair_list.h. */
#include "pair_list.h"

#include "base/go_quote.h"
#include "cli/output/escape.h"

#include <stdlib.h>
#include <string.h>

#define QUOTED_BYTES_MAX 120

_Static_assert(4 * QUOTED_BYTES_MAX + sizeof("\"\"...") <= sizeof(struct quoted_key), "each byte may need an escape");

struct quoted_key pair_quote(struct view key)
{
    struct quoted_key out;
    struct buffer quoted = {0};
    struct view shown = escape_cut(key, QUOTED_BYTES_MAX);
    go_quote(shown, &quoted);
    (void)snprintf(out.text, sizeof(out.text), "%.*s%s", (int)quoted.size, (const char *)quoted.data,
                   shown.size < key.size ? "..." : "");
    buffer_free(&quoted);
    return out;
}

static void append_origin(struct buffer *out, struct pair_origin origin)
{
    buffer_printf(out, "%s", origin.file != NULL ? origin.file : "the cluster");
    if (origin.line != 0) {
        buffer_printf(out, ":%zu", origin.line);
    }
}

enum err pair_mistake(struct problem *problem, struct pair_origin origin, const char *format, ...)
{
    struct buffer text = {0};
    va_list values;
    append_origin(&text, origin);
    buffer_printf(&text, ": ");
    va_start(values, format);
    buffer_vprintf(&text, format, values);
    va_end(values);
    buffer_u8(&text, '\0');
    problem_set(problem, "%s", escape_line((const char *)text.data).text);
    buffer_free(&text);
    return ERR_INVALID;
}

const char *pair_list_keep_name(struct pair_list *list, const char *name)
{
    ARRAY_RESERVE(list->names, list->name_capacity, list->name_count + 1);
    list->names[list->name_count] = mem_strdup(name);
    return list->names[list->name_count++];
}

enum err pair_list_add(struct pair_list *list, struct view key, struct view value, struct pair_origin origin,
                       struct problem *problem)
{
    if (key.size == 0) {
        return pair_mistake(problem, origin, "the key is empty");
    }
    if (view_shared(key, list->prefix) < list->prefix.size) {
        return pair_mistake(problem, origin, "the key %s does not begin with the prefix %s", pair_quote(key).text,
                            pair_quote(list->prefix).text);
    }
    if (key.size + value.size > PAIR_BYTES_MAX) {
        return pair_mistake(problem, origin, "the key %s and its value are too large: %zu bytes", pair_quote(key).text,
                            key.size + value.size);
    }
    uint8_t *at = mem_alloc(key.size + value.size);
    struct pair pair = {.key = {.data = at, .size = key.size}, .origin = origin};
    (void)view_put(&at, key);
    pair.value = view_put(&at, value);
    ARRAY_RESERVE(list->pairs, list->capacity, list->count + 1);
    list->pairs[list->count++] = pair;
    return OK;
}

/* Of two pairs with the same key, the one in the earlier line comes first. */
static int compare_pairs(const void *left, const void *right)
{
    const struct pair *a = left, *b = right;
    int order = view_compare(bytes_view(&a->key), bytes_view(&b->key));
    if (order != 0) {
        return order;
    }
    return (a->origin.line > b->origin.line) - (a->origin.line < b->origin.line);
}

static enum err name_duplicate(const struct pair_list *list, const struct pair *first, const struct pair *second,
                               struct problem *problem)
{
    struct buffer other = {0};
    append_origin(&other, first->origin);
    if (list->namespaced > 0) {
        buffer_printf(&other, "; Consul's namespaces and partitions share one key space here, so rename a key");
    }
    enum err error = pair_mistake(problem, second->origin, "the key %s is also in %.*s",
                                  pair_quote(bytes_view(&second->key)).text, (int)other.size, (const char *)other.data);
    buffer_free(&other);
    return error;
}

enum err pair_list_sort(struct pair_list *list, struct problem *problem)
{
    if (list->count == 0) {
        return OK;
    }
    qsort(list->pairs, list->count, sizeof(*list->pairs), compare_pairs);
    for (size_t i = 1; i < list->count; i++) {
        if (view_equal(bytes_view(&list->pairs[i - 1].key), bytes_view(&list->pairs[i].key))) {
            return name_duplicate(list, &list->pairs[i - 1], &list->pairs[i], problem);
        }
    }
    return OK;
}

static void add_span(struct pair_list *list, bool is_prefix, struct view first, struct view last)
{
    if (list->span_count < PAIR_SPANS_MAX) {
        ARRAY_RESERVE(list->spans, list->span_capacity, list->span_count + 1);
        list->spans[list->span_count++] =
            (struct pair_span){.is_prefix = is_prefix, .first = bytes_copy(first), .last = bytes_copy(last)};
    }
}

void pair_list_cover_prefix(struct pair_list *list, struct view prefix)
{
    add_span(list, true, prefix, view_of_text(""));
}

void pair_list_cover_keys(struct pair_list *list, struct view first, struct view last)
{
    ASSERT(view_compare(first, last) <= 0);
    add_span(list, false, first, last);
}

static bool span_has(const struct pair_span *span, struct view key)
{
    struct view first = bytes_view(&span->first);
    if (span->is_prefix) {
        return view_shared(key, first) == first.size;
    }
    return view_compare(first, key) <= 0 && view_compare(key, bytes_view(&span->last)) <= 0;
}

bool pair_list_covers(const struct pair_list *list, struct view key)
{
    for (size_t i = 0; i < list->span_count; i++) {
        if (span_has(&list->spans[i], key)) {
            return true;
        }
    }
    return false;
}

void pair_list_free(struct pair_list *list)
{
    for (size_t i = 0; i < list->span_count; i++) {
        bytes_free(&list->spans[i].first);
        bytes_free(&list->spans[i].last);
    }
    for (size_t i = 0; i < list->count; i++) {
        bytes_free(&list->pairs[i].key);
    }
    for (size_t i = 0; i < list->name_count; i++) {
        mem_free(list->names[i]);
    }
    mem_free(list->pairs);
    mem_free(list->names);
    mem_free(list->spans);
    *list = (struct pair_list){.prefix = list->prefix};
}
