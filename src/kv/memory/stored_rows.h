/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stored_rows.h: the rows of the table `current` in key order, for merge.c.
 *
 * They may come from the key cache, which is several times faster than SQLite. The cache loads what it lacks while it
 * has room. In three cases the rows come from kv.db instead, until stored_rows_end:
 *  - The cache lacks the next key, and has no room.
 *  - The cache has mostly tombstones that compaction has removed from kv.db.
 *  - A flushed batch is not tidied yet, so the cache is outdated.
 *
 * The owner must not use the key cache before stored_rows_end, because a read may move its blocks.
 */
#ifndef HOLDFAST_KV_STORED_ROWS_H
#define HOLDFAST_KV_STORED_ROWS_H

#include "kv/state.h"

#define STORED_ROWS_STALE_MAX \
    KEY_BLOCK_ROWS /* so many more compacted tombstones than other rows end the use of the cache */

struct stored_rows {
    struct kv *kv;
    struct key_range range;
    struct key_block_cursor cached;          /* block NULL: the rows come from kv.db */
    bool reading;                            /* a scan of kv.db is open */
    struct kv_current rows[KV_PREFETCH_MAX]; /* their keys are in kv->scan_key */
    size_t count, returned;
    int64_t stale; /* compacted tombstones from the cache, less its other rows */
};

/* from: the first key wanted; borrowed for the call. Errors are those of kv_reader_scan_start and kv_reader_scan_next,
 * without ERR_NOT_FOUND. */
MUST_USE enum err stored_rows_begin(struct stored_rows *s, struct kv *kv, struct key_range range, struct view from,
                                    bool use_cache);
/* *out is borrowed until the next call; NULL: there are no more. Rows beyond the range may come, too. Errors are as
 * above. */
MUST_USE enum err stored_rows_next(struct stored_rows *s, const struct kv_current **out);
/* Call it always, also after an error. */
void stored_rows_end(struct stored_rows *s);

#endif
