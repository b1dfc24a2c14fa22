/* SPDX-License-Identifier: Apache-2.0 */
/*
 * load_table.h: the names that cause the most work, in a table of limited size.
 *
 * This is the Space-Saving algorithm (Metwally, Agrawal and El Abbadi, 2005). When the table is full, a new name
 * replaces the row with the lowest rank, and continues that rank. A name with more than 1 / rows_max of all weight is
 * certain to have a row. The figures of a row are only those that were counted since it got its name.
 */
#ifndef HOLDFAST_API_LOAD_TABLE_H
#define HOLDFAST_API_LOAD_TABLE_H

#include "base.h"

#define LOAD_NAME_MAX 126 /* longer names are cut */
#define LOAD_ROWS_MAX 64  /* of a table that is kept or sent */

/* The weight of a byte is 1. */
#define LOAD_CALL_WEIGHT 2048
#define LOAD_ROW_WEIGHT  256 /* also of an event */

/* As Load in holdfast.proto. */
struct load {
    uint64_t calls, bytes_in, bytes_out, rows, events, refused;
};

enum load_list { LOAD_USERS, LOAD_ADDRESSES, LOAD_PREFIXES, LOAD_KEYS, LOAD_LISTS };

struct load_row {
    uint64_t hash, rank;
    struct load load;
    bool is_cut;
    uint8_t name_size;
    uint8_t name[LOAD_NAME_MAX];
};

/* Zero-initialised is empty. */
struct load_table {
    struct load_row *rows;
    size_t count, capacity;
};

static inline uint64_t load_weight(const struct load *l)
{
    return l->calls * LOAD_CALL_WEIGHT + (l->rows + l->events) * LOAD_ROW_WEIGHT + l->bytes_in + l->bytes_out;
}

static inline void load_add(struct load *sum, const struct load *l)
{
    sum->calls += l->calls;
    sum->bytes_in += l->bytes_in;
    sum->bytes_out += l->bytes_out;
    sum->rows += l->rows;
    sum->events += l->events;
    sum->refused += l->refused;
}

static inline struct view load_row_name(const struct load_row *row)
{
    return view_of(row->name, row->name_size);
}

/* Each figure multiplied by the factor, and rounded. */
struct load load_scaled(const struct load *l, double factor);

/* Counts *load under the name, which is copied. Returns its row, which is valid until the table changes. */
struct load_row *load_table_add(struct load_table *t, size_t rows_max, struct view name, const struct load *load);
/* Adds all rows of another table. */
void load_table_merge(struct load_table *t, size_t rows_max, const struct load_table *from);
/* The greatest weight first, and equal ones by name. */
void load_table_sort(struct load_table *t);
void load_table_free(struct load_table *t);

#endif
