/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_lookups.h: collects lookups in `history`, and then does them in the order of the file. A full batch so costs at
 * most one sequential pass, instead of a random read for each row. The table must not change meanwhile.
 */
#ifndef HOLDFAST_STORE_KV_LOOKUPS_H
#define HOLDFAST_STORE_KV_LOOKUPS_H

#include "store/sqlite/table_leaves.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define KV_LOOKUPS_MAX (((size_t)1 << 20) - DB_PAGE_BYTES) /* 8 MiB, with room for the rows of another leaf */
#else                                                      /* the simulator: many batches */
#define KV_LOOKUPS_MAX 16
#endif

/* Set the fields of the first paragraph, and zero the rest. */
struct kv_lookups {
    struct db *db;
    const char *table; /* for table_leaves_open */

    uint64_t *changes;
    size_t count, capacity;
    bool is_running; /* `changes` is sorted, and nothing may be added */
    struct table_leaves *leaves;
    size_t at;            /* the next of `changes` ... */
    uint64_t last_change; /* ... unless it is beyond the current leaf, which ends here */
    sqlite3_stmt *find;
    struct buffer key;
};

void kv_lookups_add(struct kv_lookups *l, uint64_t change);
/* Whether kv_lookups_next must be called before more is added. */
bool kv_lookups_are_due(const struct kv_lookups *l);
/* Reads about one page. *change: a row that exists, or 0. *key: of that row, unverified, and valid until the next call.
 * ERR_NOT_FOUND: the batch is done, and empty again. ERR_MALFORMED as in table_leaves.h; ERR_CORRUPT, ERR_IO. */
MUST_USE enum err kv_lookups_next(struct kv_lookups *l, uint64_t *change, struct view *key);
/* Drops the batch and frees its memory. The struct can be used again. */
void kv_lookups_clear(struct kv_lookups *l);

#endif
