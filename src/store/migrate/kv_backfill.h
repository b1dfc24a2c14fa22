/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_backfill.h: gives checksums to the rows of `history` and `current` that were written before the file had that
 * column. It works in short transactions (*slices*) between the batches, and clears meta.lacks_checksums with the last
 * one.
 *
 * Its position is kept only in memory. After a restart it begins again, and passes the finished rows without writing
 * them.
 */
#ifndef HOLDFAST_STORE_KV_BACKFILL_H
#define HOLDFAST_STORE_KV_BACKFILL_H

#include "store/kv/kv_meta.h"

/* Set `meta`, and zero the rest. */
struct kv_backfill {
    struct kv_meta_row *meta;
    bool in_current;      /* `history` is done */
    uint64_t from_change; /* where the next slice begins */
    struct buffer from_key;
    struct kv_cursor rows[2]; /* for `history` and `current`; in_current is the index */
    sqlite3_stmt *updates[2];
};

/* Runs one transaction of a few milliseconds. ERR_BUSY_FILE, ERR_DISK_FULL: nothing was done, try again. ERR_CORRUPT,
 * ERR_IO. */
MUST_USE enum err kv_backfill_slice(struct kv_backfill *b);
void kv_backfill_free(struct kv_backfill *b);

#endif
