/* SPDX-License-Identifier: Apache-2.0 */
/* kv_damage.h: the parts of kv_check.h about damaged tables that only src/store and src/files use. */
#ifndef HOLDFAST_STORE_KV_DAMAGE_H
#define HOLDFAST_STORE_KV_DAMAGE_H

#include "store/sqlite/db.h"
#include "kv_check.h"

#define KV_MARK_SUFFIX "-damaged"
#define KV_IS_DAMAGED  "/kv.db is damaged: " /* in a problem, before the reason */

/*
 * Marks the connection's file as damaged, by writing the reason into a file with KV_MARK_SUFFIX beside it. *reason is
 * replaced if the connection has found the damage itself. ERR_IO, ERR_DISK_FULL.
 */
MUST_USE enum err kv_damage_mark_db(const struct db *db, const char **reason);
/* Checks that the WAL has not lost frames that a checkpoint has copied. SQLite ends a WAL before its first damaged
 * frame. The table would then mix old and new pages, although all its rows are sound. Call this for a file that no
 * process writes. applied_index is the one that the file shows together with its WAL. ERR_CORRUPT. */
MUST_USE enum err kv_damage_check_wal(struct db *db, uint64_t applied_index);
/* Call it before a replaced table is removed. If that is marked, it counts the repair, and renames the file to
 * damaged.db. ERR_IO. */
MUST_USE enum err kv_damage_keep(const char *data_dir, uint32_t group, uint64_t generation);
/* Removes damaged.db and the count of repairs. ERR_IO. */
MUST_USE enum err kv_damage_forget(const char *data_dir, uint32_t group);

#endif
