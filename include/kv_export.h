/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_export.h: reads the keys of one revision from a frozen table (kv_snapshot.h), in the order of the file. A full
 * backup needs no key order, which would cost a random read for each value. For the snapshot of a partitioned cluster,
 * it reads the history up to that revision instead.
 *
 * The export reads through kv_snapshot_read, so the snapshot's verification can follow it. Only that verification
 * proves that corruption has hidden no row: do not report the export as complete before the facts say `verified`.
 */
#ifndef HOLDFAST_KV_EXPORT_H
#define HOLDFAST_KV_EXPORT_H

#include "command.h"
#include "kv_snapshot.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define KV_EXPORT_SUPERSEDED_MAX ((size_t)4 << 20) /* 32 MiB */
#else
#define KV_EXPORT_SUPERSEDED_MAX ((size_t)8)
#endif

struct kv_export_settings {
    int64_t revision;  /* at least 1 */
    bool at_watermark; /* as in kv_hasher_begin */
    /* How many superseded rows to track in memory, at least 2. If the history has more, the file is read again. */
    size_t superseded_max;
};

struct kv_export;

/*
 * The snapshot is borrowed until kv_export_close.
 *
 * ERR_MOVED, ERR_FUTURE_REVISION, ERR_COMPACTED: as in kv_hasher_begin. ERR_NOT_AGREED: the table does not have all
 * checksums yet, because it is from before holdfast 0.3 or its group is new. Otherwise the errors of kv_snapshot_read.
 */
MUST_USE enum err kv_export_open(struct kv_snapshot *snapshot, const struct kv_export_settings *settings,
                                 struct kv_export **out);
/*
 * Reads a slice and adds its keys, if any, to `pairs`. Each key comes once. *read_bytes: of the file, in this slice.
 * Errors are those of kv_snapshot_read. After an error, only close.
 */
MUST_USE enum err kv_export_step(struct kv_export *e, struct result *pairs, uint64_t *read_bytes);
/* The revision at which the table is compacted; 0: none. */
int64_t kv_export_compact_revision(const struct kv_export *e);
/* Call it before the first step, to get the rows that a compaction at this revision would leave. The revision is at
 * least 1, and lies between kv_export_compact_revision and that of the export. */
void kv_export_want_history(struct kv_export *e, int64_t compact_revision);
/* Like kv_export_step, for such an export. Appends each row with transfer_row_encode. */
MUST_USE enum err kv_export_history_step(struct kv_export *e, struct buffer *rows, uint64_t *read_bytes);
/* Whether all keys have been returned. */
bool kv_export_is_done(const struct kv_export *e);
/* NULL is fine. */
void kv_export_close(struct kv_export **e);

#endif
