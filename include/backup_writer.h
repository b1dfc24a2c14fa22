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

/* Each of these replaces or removes what has the same key, id or name. Keys may come in any order. All bytes are
 * borrowed for the call. */
MUST_USE enum err backup_writer_put(struct backup_writer *w, const struct key_value *pair);
/* Like backup_writer_put, but cheaper. Each key may come only once, so it suits the keys of a full backup. */
MUST_USE enum err backup_writer_put_once(struct backup_writer *w, const struct key_value *pair);
MUST_USE enum err backup_writer_delete(struct backup_writer *w, struct view key);
MUST_USE enum err backup_writer_lease(struct backup_writer *w, int64_t id, int64_t ttl_s); /* ttl_s 0: it has ended */
/* value NULL: the system row is removed. */
MUST_USE enum err backup_writer_row(struct backup_writer *w, struct view name, const struct view *value);
/* Removes all leases and system rows. */
MUST_USE enum err backup_writer_forget_state(struct backup_writer *w);

typedef void backup_progress_fn(void *context, uint64_t bytes);
/*
 * Writes the keys, which have waited in temporary files in the folder, and completes the file. A key whose lease was
 * not given gets one that ends a second after the restore. `progress` is called for each step, and may sleep.
 * ERR_TOO_LARGE: a revision has more keys than a change id can number.
 */
MUST_USE enum err backup_writer_finish(struct backup_writer *w, int64_t revision, backup_progress_fn *progress,
                                       void *context);

/* ---- a file with history. Use these in place of put, delete and finish, which keep only the newest state of
 * each key. */

/* Changes must ascend, and fit into a change id (kv_table.h). A put with version 0 gets the next version of its key.
 * ERR_INVALID: it deletes or updates a key that is deleted. */
MUST_USE enum err backup_writer_change(struct backup_writer *w, const struct backup_change *change);
/* Adds the leases that keys have and that were not given. Call it after the last change and lease. */
MUST_USE enum err backup_writer_missing_leases(struct backup_writer *w, int64_t ttl_s, uint64_t *count);
MUST_USE enum err backup_writer_finish_history(struct backup_writer *w, int64_t revision, int64_t compact_revision);

#endif
