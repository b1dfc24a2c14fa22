/* SPDX-License-Identifier: Apache-2.0 */
/* kv_image.h: what the files of this folder share. The rest is in kv_snapshot.h and kv_export.h. */
#ifndef HOLDFAST_STORE_KV_IMAGE_H
#define HOLDFAST_STORE_KV_IMAGE_H

#include "kv_export.h"
#include "store/kv/kv_meta.h"
#include "store/sqlite/frozen_file.h"

/* Borrowed until kv_snapshot_close. */
struct frozen_file *kv_image_file(struct kv_snapshot *s);

/* What an export covers. */
struct kv_export_scope {
    int64_t revision, compact_revision;
    struct kv_bounds bounds;
};

/*
 * Like kv_export_open, for a reader that does not verify the table. Only the pages of `history` are read, rows may lack
 * checksums, and a revision below 1 is the newest.
 *
 * file  the frozen image that `db` reads. NULL: `db` is in a read transaction of the live table, until the last step.
 */
MUST_USE enum err kv_export_open_unverified(struct db *db, struct frozen_file *file,
                                            const struct kv_export_settings *settings, struct kv_export **out);
/* Borrowed from the export. */
const struct kv_export_scope *kv_export_scope(const struct kv_export *e);
/* Like kv_export_step, but calls `on_row` with the row of each key. */
typedef void kv_export_row_fn(void *context, const struct kv_history *row);
MUST_USE enum err kv_export_rows(struct kv_export *e, kv_export_row_fn *on_row, void *context, uint64_t *read_bytes);

#endif
