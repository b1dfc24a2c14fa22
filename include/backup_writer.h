/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_writer.h: makes a backup file (restore.h) from single keys and changes. Offline, in holdfastctl.
 *
 * Nothing is synced, because the file is temporary. After an error, only close the writer. Errors: ERR_DISK_FULL,
 * ERR_IO.
 */
#ifndef HOLDFAST_BACKUP_WRITER_H
#define HOLDFAST_BACKUP_WRITER_H

#include "backup_sink.h"

#define BACKUP_WRITER_FILE "group-0/kv-0.db" /* in the folder. So kv_hasher_open reads it as group 0, generation 0 */

struct backup_writer;

/* folder: exists and has no files. cluster_id: of the cluster that the keys come from. */
MUST_USE enum err backup_writer_open(const char *folder, uint64_t cluster_id, struct backup_writer **out,
                                     struct problem *problem);
void backup_writer_close(struct backup_writer **w); /* NULL is fine */

/* *out: borrowed until the next call. ERR_NOT_FOUND: there is no further pair. It may give leases and rows to the
 * writer. */
typedef enum err backup_pair_fn(void *context, struct key_value *out);
/*
 * Writes the first keys, each of which comes once. That is much faster than backup_writer_put if they are not in the
 * order of their revisions. It needs room for another copy of them in TMPDIR. Other errors of `next` are returned.
 */
MUST_USE enum err backup_writer_fill(struct backup_writer *w, backup_pair_fn *next, void *context);

/* Each of these replaces or removes what has the same key, id or name. All bytes are borrowed for the call. */
MUST_USE enum err backup_writer_put(struct backup_writer *w, const struct key_value *pair);
MUST_USE enum err backup_writer_delete(struct backup_writer *w, struct view key);
MUST_USE enum err backup_writer_lease(struct backup_writer *w, int64_t id, int64_t ttl_s); /* ttl_s 0: it has ended */
/* value NULL: the system row is removed. */
MUST_USE enum err backup_writer_row(struct backup_writer *w, struct view name, const struct view *value);
/* Removes all leases and system rows. */
MUST_USE enum err backup_writer_forget_state(struct backup_writer *w);

/* Completes the file. A key whose lease was not given gets one that ends a second after the restore. */
MUST_USE enum err backup_writer_finish(struct backup_writer *w, int64_t revision);

/* ---- a file with history. Use these in place of fill, put, delete and finish, which keep only the newest state of
 * each key. */

/* Changes must ascend, and fit into a change id (kv_table.h). A put with version 0 gets the next version of its key.
 * ERR_INVALID: it deletes or updates a key that is deleted. */
MUST_USE enum err backup_writer_change(struct backup_writer *w, const struct backup_change *change);
/* Adds the leases that keys have and that were not given. Call it after the last change and lease. */
MUST_USE enum err backup_writer_missing_leases(struct backup_writer *w, int64_t ttl_s, uint64_t *count);
MUST_USE enum err backup_writer_finish_history(struct backup_writer *w, int64_t revision, int64_t compact_revision);

#endif
