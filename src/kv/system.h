/* SPDX-License-Identifier: Apache-2.0 */
/*
 * system.h: the system rows, which hold what the state machine remembers beside keys and leases. Each has a name and a
 * value. They are in memory, and in the table `system` of kv.db. system_rows.h lists them.
 */
#ifndef HOLDFAST_KV_SYSTEM_H
#define HOLDFAST_KV_SYSTEM_H

#include "base.h"
#include "kv/memory/key_index.h"

struct kv;

#define SYSTEM_NUMBER_MAX 20 /* digits of a number in a value */

struct system_row {
    struct bytes value;
    bool removed; /* the row is gone, but stays in the index until that is rebuilt */
    size_t name_size;
    uint8_t name[];
};

/* Zero-initialised is empty. */
struct system_rows {
    struct key_index index; /* items are struct system_row * */
    size_t count;           /* rows that are not removed */
    uint64_t changes;       /* since kv_create */
};

/* Adds the row or replaces its value, as part of the entry that is being applied. Copies both. */
void system_put(struct kv *kv, struct view name, struct view value);
/* Harmless if there is no such row. */
void system_remove(struct kv *kv, struct view name);
/* Changes the row only in kv.db. For rows that another file keeps in memory (receipts.h). */
void system_write_row(struct kv *kv, struct view name, struct view value, bool removed);
/* As system_put, for a value that is a number. */
void system_put_number(struct kv *kv, struct view name, uint64_t number);
/* Appends the number in decimal, as values and names of rows have it. */
void system_number_text(struct buffer *out, uint64_t number);
/* False: not a number. */
bool system_number(struct view value, uint64_t *out);

/* Reads all rows from kv.db. ERR_IO, ERR_CORRUPT. */
MUST_USE enum err system_load(struct kv *kv);
void system_free(struct kv *kv);
/* Adds all rows to the input of a hash; nothing if there are none. */
void system_hash(const struct kv *kv, struct buffer *out);

#endif
