/* SPDX-License-Identifier: Apache-2.0 */
/* load_table.c: see load_table.h. */
#include "load_table.h"

#include <stdlib.h>

static uint64_t scaled(uint64_t figure, double factor)
{
    return ((uint64_t)(2 * factor * (double)figure) + 1) / 2;
}

struct load load_scaled(const struct load *l, double factor)
{
    return (struct load){.calls = scaled(l->calls, factor),
                         .bytes_in = scaled(l->bytes_in, factor),
                         .bytes_out = scaled(l->bytes_out, factor),
                         .rows = scaled(l->rows, factor),
                         .events = scaled(l->events, factor),
                         .refused = scaled(l->refused, factor)};
}

static struct load_row *row_of(struct load_table *t, size_t rows_max, struct view name)
{
    uint64_t hash = checksum64(name), rank = UINT64_MAX;
    size_t at = 0;
    for (size_t i = 0; i < t->count; i++) {
        if (t->rows[i].hash == hash && view_equal(load_row_name(&t->rows[i]), name)) {
            return &t->rows[i];
        }
        if (t->rows[i].rank < rank) {
            rank = t->rows[i].rank;
            at = i;
        }
    }
    if (t->count < rows_max) {
        ARRAY_RESERVE(t->rows, t->capacity, t->count + 1);
        at = t->count++;
        rank = 0;
    }
    t->rows[at] = (struct load_row){.hash = hash, .rank = rank, .name_size = (uint8_t)name.size};
    uint8_t *to = t->rows[at].name;
    (void)view_put(&to, name);
    return &t->rows[at];
}

struct load_row *load_table_add(struct load_table *t, size_t rows_max, struct view name, const struct load *load)
{
    struct load_row *row = row_of(t, rows_max, view_of(name.data, MIN(name.size, LOAD_NAME_MAX)));
    row->is_cut = row->is_cut || name.size > LOAD_NAME_MAX;
    row->rank += load_weight(load);
    load_add(&row->load, load);
    return row;
}

void load_table_merge(struct load_table *t, size_t rows_max, const struct load_table *from)
{
    for (size_t i = 0; i < from->count; i++) {
        struct load_row *row = load_table_add(t, rows_max, load_row_name(&from->rows[i]), &from->rows[i].load);
        row->is_cut = row->is_cut || from->rows[i].is_cut;
    }
}

static int compare_rows(const void *left, const void *right)
{
    const struct load_row *a = left, *b = right;
    uint64_t of_a = load_weight(&a->load), of_b = load_weight(&b->load);
    if (of_a != of_b) {
        return of_a > of_b ? -1 : 1;
    }
    return view_compare(load_row_name(a), load_row_name(b));
}

void load_table_sort(struct load_table *t)
{
    if (t->count > 1) {
        qsort(t->rows, t->count, sizeof(t->rows[0]), compare_rows);
    }
}

void load_table_free(struct load_table *t)
{
    mem_free(t->rows);
    *t = (struct load_table){0};
}
