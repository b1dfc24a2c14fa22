/* SPDX-License-Identifier: Apache-2.0 */
/* system.c: see system.h. */
#include "system.h"

#include "digest.h"
#include "state.h"

#include <string.h>

#define SYSTEM_REMOVED_MIN 64 /* so many removed rows may stay in the index in any case */

static struct view name_of(const struct system_row *row)
{
    return view_of(row->name, row->name_size);
}

static struct system_row *row_find(const struct system_rows *rows, struct view name)
{
    struct view found;
    struct key_index_cursor at = key_index_seek(&rows->index, name);
    struct system_row *row = key_index_get(&at, &found);
    return row != NULL && view_equal(found, name) ? row : NULL;
}

static void row_free(struct system_row *row)
{
    bytes_free(&row->value);
    mem_free(row);
}

/* Builds the index again without removed rows, if they are the greater part. */
static void tidy(struct system_rows *rows)
{
    if (rows->index.count <= 2 * rows->count + SYSTEM_REMOVED_MIN) {
        return;
    }
    struct key_index old = rows->index;
    struct view name;
    struct system_row *row = NULL;
    rows->index = (struct key_index){0};
    struct key_index_cursor at = key_index_seek(&old, view_of(NULL, 0));
    for (; (row = key_index_get(&at, &name)) != NULL; key_index_next(&at)) {
        if (row->removed) {
            row_free(row);
        } else {
            key_index_insert(&rows->index, name_of(row), row);
        }
    }
    key_index_free(&old);
}

static void row_set(struct system_rows *rows, struct view name, struct view value)
{
    struct system_row *row = row_find(rows, name);
    struct bytes copy = bytes_copy(value); /* before the old value is freed: it may be the same */
    if (row == NULL) {
        row = mem_zalloc(sizeof(*row) + name.size);
        row->name_size = name.size;
        memcpy(row->name, name.data, name.size);
        row->removed = true;
        key_index_insert(&rows->index, name_of(row), row);
    }
    rows->count += row->removed ? 1 : 0;
    row->removed = false;
    bytes_free(&row->value);
    row->value = copy;
}

void system_write_row(struct kv *kv, struct view name, struct view value, bool removed)
{
    ASSERT(name.size > 0);
    kv_batch_add_system(kv->open, name, value, removed);
    digest_change(kv, removed ? 1 : 0, name, value);
}

void system_put(struct kv *kv, struct view name, struct view value)
{
    system_write_row(kv, name, value, false);
    row_set(&kv->system, name, value);
    kv->system.changes++;
}

void system_remove(struct kv *kv, struct view name)
{
    struct system_row *row = row_find(&kv->system, name);
    if (row == NULL || row->removed) {
        return;
    }
    system_write_row(kv, name, view_of(NULL, 0), true);
    row->removed = true;
    bytes_free(&row->value);
    kv->system.count--;
    kv->system.changes++;
    tidy(&kv->system);
}

/* ---- numbers -------------------------------------------------------------------------------------- */

void system_number_text(struct buffer *out, uint64_t number)
{
    char text[SYSTEM_NUMBER_MAX];
    size_t at = sizeof(text);
    do {
        text[--at] = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    buffer_append(out, text + at, sizeof(text) - at);
}

void system_put_number(struct kv *kv, struct view name, uint64_t number)
{
    struct buffer text = {0};
    system_number_text(&text, number);
    system_put(kv, name, view_of(text.data, text.size));
    buffer_free(&text);
}

bool system_number(struct view value, uint64_t *out)
{
    uint64_t number = 0;
    bool good = value.size > 0 && value.size <= SYSTEM_NUMBER_MAX;
    for (size_t i = 0; good && i < value.size; i++) {
        uint8_t digit = (uint8_t)(value.data[i] - '0');
        good = digit <= 9 && number <= (UINT64_MAX - digit) / 10;
        number = number * 10 + digit;
    }
    *out = good ? number : 0;
    return good;
}

/* ---- readers -------------------------------------------------------------------------------------- */

bool kv_system_get(const struct kv *kv, struct view name, struct view *value)
{
    const struct system_row *row = row_find(&kv->system, name);
    if (row == NULL || row->removed) {
        return false;
    }
    *value = bytes_view(&row->value);
    return true;
}

bool kv_system_next(const struct kv *kv, struct view prefix, struct view *name, struct view *value)
{
    struct view found;
    const struct system_row *row = NULL;
    bool first = name->size == 0;
    struct key_index_cursor at = key_index_seek(&kv->system.index, first ? prefix : *name);
    for (; (row = key_index_get(&at, &found)) != NULL; key_index_next(&at)) {
        if (!row->removed && (first || !view_equal(found, *name))) {
            break;
        }
    }
    if (row == NULL || found.size < prefix.size || !view_equal(view_of(found.data, prefix.size), prefix)) {
        return false;
    }
    *name = found;
    *value = bytes_view(&row->value);
    return true;
}

uint64_t kv_system_changes(const struct kv *kv)
{
    return kv->system.changes;
}

/* ---- the whole ------------------------------------------------------------------------------------ */

enum err system_load(struct kv *kv)
{
    const struct view receipt = view_of_text(KV_RECEIPT_ROW_PREFIX);
    struct buffer all = {0};
    enum err error = kv_reader_system(kv->reader, &all);
    struct reader in = {.data = all.data, .size = all.size};
    while (error == OK && in.size > 0) {
        struct view name = reader_view(&in);
        struct view value = reader_view(&in);
        ASSERT(!in.failed);
        if (view_shared(name, receipt) == receipt.size) {
            error = receipts_load_row(kv, name, value);
        } else {
            row_set(&kv->system, name, value);
        }
    }
    buffer_free(&all);
    return error;
}

void system_free(struct kv *kv)
{
    struct view name;
    struct system_row *row = NULL;
    struct key_index_cursor at = key_index_seek(&kv->system.index, view_of(NULL, 0));
    for (; (row = key_index_get(&at, &name)) != NULL; key_index_next(&at)) {
        row_free(row);
    }
    key_index_free(&kv->system.index);
    kv->system = (struct system_rows){0};
}

void system_hash(const struct kv *kv, struct buffer *out)
{
    struct view name = {0};
    struct view value;
    while (kv_system_next(kv, view_of(NULL, 0), &name, &value)) {
        buffer_view(out, name);
        buffer_view(out, value);
    }
}
