/* SPDX-License-Identifier: Apache-2.0 */
/*
 * trim_pace.h: how many old entries one commit of raft.db deletes.
 *
 * SQLite writes a page to the WAL when its rows are deleted, and again when new rows fill it. If both happen in one
 * transaction, it writes the page once. So while entries arrive, a commit deletes a few more rows than were appended.
 * Deletion runs at full speed when the log is quiet, or when it has not caught up for TRIM_PACE_BEHIND_US.
 */
#ifndef HOLDFAST_LOG_TRIM_PACE_H
#define HOLDFAST_LOG_TRIM_PACE_H

#include "base.h"

#define TRIM_PACE_ROWS_MIN  64 /* fewer are not worth the inner pages that a deletion touches */
#define TRIM_PACE_ROWS_MAX  2000
#define TRIM_PACE_QUIET_US  UINT64_C(20000)
#define TRIM_PACE_BEHIND_US UINT64_C(4000000) /* by default, batches for kv.db are at most 3 s apart */

/* A zeroed struct is ready for use. */
struct trim_pace {
    uint64_t appended; /* rows since the last deletion */
    uint64_t quiet_at_us, behind_at_us;
};

/* There were no entries to delete, and now there are. */
void trim_pace_begin(struct trim_pace *p, uint64_t now_us);
/* These rows wait for the next commit. */
void trim_pace_append(struct trim_pace *p, uint64_t rows, uint64_t now_us);
/* From when on deletions get commits of their own. */
uint64_t trim_pace_hurry_at_us(const struct trim_pace *p);
/* The rows to delete in a commit that begins now, in each group; may be 0. */
uint32_t trim_pace_take(struct trim_pace *p, uint64_t now_us);

#endif
