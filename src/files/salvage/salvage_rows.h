/* SPDX-License-Identifier: Apache-2.0 */
/* salvage_rows.h: reads the sound rows of a table that may be damaged, for salvage.c. It writes nothing. */
#ifndef HOLDFAST_FILES_SALVAGE_ROWS_H
#define HOLDFAST_FILES_SALVAGE_ROWS_H

#include "store/kv/kv_meta.h"

struct sound_rows {
    struct db db;
    struct kv_cursor cursor, history;
    struct buffer last; /* the key of the last sound row, or the start */
    bool skipped;       /* a damaged row or page was skipped; the caller resets this */
};

/* Call sound_rows_close also after an error, which `problem` explains. Errors are those of db_open. */
MUST_USE enum err sound_rows_open(struct sound_rows *r, const char *data_dir, uint32_t group, uint64_t generation,
                                  struct problem *problem);
void sound_rows_close(struct sound_rows *r);
/* If `meta` or the members are damaged, *out has only the newest revision of the history and the feature level.
 * ERR_IO. */
MUST_USE enum err sound_rows_meta(struct sound_rows *r, struct kv_meta *out, struct kv_state *state);

/* Begins a walk over one table. start: ignored for TABLE_LEASES. ERR_CORRUPT: the table cannot be searched at all.
 * ERR_IO. */
MUST_USE enum err sound_rows_seek(struct sound_rows *r, enum kv_table table, struct view start);
/* Puts the next sound row into r->cursor. ERR_NOT_FOUND at the end, ERR_IO. A damaged page ends a walk over the
 * leases. */
MUST_USE enum err sound_rows_next(struct sound_rows *r);
/* Finds the key's value as of a revision that is not compacted; out->change is 0 if it had none. ERR_NOT_FOUND: a row
 * is damaged or missing. ERR_IO. */
MUST_USE enum err sound_rows_value(struct sound_rows *r, const struct kv_current *of, int64_t revision,
                                   struct kv_history *out);
/* Adds to the batch, as ended, the leases whose keys this group has deleted after the revision. It may miss some,
 * because leases share the rows that record their end, and because it stops at corruption. */
void sound_rows_ended_leases(struct sound_rows *r, int64_t after, struct kv_batch *batch);

#endif
