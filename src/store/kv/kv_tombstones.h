/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_tombstones.h: writes the tombstones of a large deletion, for kv_writer.
 *
 * The batch names each key only by its last change, so that a deletion's memory does not depend on the size of its
 * keys. The next key is usually the next row of `current`. If it is not nearby, because it was written in the same
 * batch or the keys of a lease are scattered, it is read from its row of `history`.
 *
 * The tombstones of a million keys change hundreds of megabytes of pages in one transaction, so these are spilled.
 */
#ifndef HOLDFAST_STORE_KV_TOMBSTONES_H
#define HOLDFAST_STORE_KV_TOMBSTONES_H

#include "kv_rows.h"

struct kv_tombstone_tables {
    struct kv_cursor *rows, *keys; /* of `history` and `current`; between searches */
    struct kv_inserter *history, *current;
};

/* Call it in the batch's transaction, after its history was written. ERR_IO, ERR_DISK_FULL, ERR_CORRUPT. */
MUST_USE enum err kv_tombstones_write(const struct kv_tombstone_tables *t, const struct kv_deleted_keys *d);

#endif
