/* SPDX-License-Identifier: Apache-2.0 */
/* row_store.h: keeps the rows of struct two_phase in memory, as kv.db does in a node. */
#ifndef HOLDFAST_TESTS_ROW_STORE_H
#define HOLDFAST_TESTS_ROW_STORE_H

#include "suite.h"

#include "two_phase.h"

enum { ROW_STORE_MAX = 64 };

/* Zero-initialised is empty. */
struct row_store {
    struct bytes names[ROW_STORE_MAX], values[ROW_STORE_MAX];
    size_t count;
};

static inline void row_store_remove(void *context, struct view name)
{
    struct row_store *s = context;
    for (size_t i = 0; i < s->count; i++) {
        if (view_equal(bytes_view(&s->names[i]), name)) {
            bytes_free(&s->names[i]);
            bytes_free(&s->values[i]);
            s->count--;
            s->names[i] = s->names[s->count];
            s->values[i] = s->values[s->count];
            return;
        }
    }
}

static inline void row_store_put(void *context, struct view name, struct view value)
{
    struct row_store *s = context;
    row_store_remove(context, name);
    CU_ASSERT_FATAL(s->count < ROW_STORE_MAX);
    s->names[s->count] = bytes_copy(name);
    s->values[s->count++] = bytes_copy(value);
}

/* A state from the rows, which writes to them. */
static inline struct two_phase *row_store_two_phase(struct row_store *s)
{
    const struct two_phase_rows rows = {.put = row_store_put, .remove = row_store_remove, .context = s};
    struct two_phase *c = two_phase_create(&rows);
    for (size_t i = 0; i < s->count; i++) {
        CU_ASSERT_EQUAL_FATAL(two_phase_load(c, bytes_view(&s->names[i]), bytes_view(&s->values[i])), OK);
    }
    return c;
}

static inline void row_store_free(struct row_store *s)
{
    while (s->count > 0) {
        row_store_remove(s, bytes_view(&s->names[0]));
    }
}

#endif
