/* SPDX-License-Identifier: Apache-2.0 */
/* kv_damage.h: the parts of kv_check.h about damaged tables that only src/store uses. */
#ifndef HOLDFAST_STORE_KV_DAMAGE_H
#define HOLDFAST_STORE_KV_DAMAGE_H

#include "store/db.h"
#include "kv_check.h"

#define KV_MARK_SUFFIX "-damaged"
#define KV_IS_DAMAGED  "/kv.db is damaged: " /* in a problem, before the reason */

/* Marks the connection's file. *reason is replaced if the connection has found the damage itself. ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err kv_damage_mark_db(const struct db *db, const char **reason);
/* SQLite ends a WAL before its first damaged frame. If a checkpoint has copied later frames, the table then mixes old and new pages,
 * whose rows are all sound. Call this for a file that no process writes; applied_index: with its WAL. ERR_CORRUPT. */
MUST_USE enum err kv_damage_check_wal(struct db *db, uint64_t applied_index);
/* Call it before a replaced table is removed. If that is marked, it counts the repair, and renames the file to damaged.db. ERR_IO. */
MUST_USE enum err kv_damage_keep(const char *data_dir, uint32_t group, uint64_t generation);
/* Removes damaged.db and the count of repairs. ERR_IO. */
MUST_USE enum err kv_damage_forget(const char *data_dir, uint32_t group);

#endif
