/* SPDX-License-Identifier: Apache-2.0 */
/* kv_partitions.h: the partition map as a table of kv.db, for operators. holdfast itself reads the system row `map`. */
#ifndef HOLDFAST_STORE_KV_PARTITIONS_H
#define HOLDFAST_STORE_KV_PARTITIONS_H

#include "store/sqlite/db.h"

/* Replaces the rows of the table `partitions` by those of this map, in the transaction that writes its system row.
 *
 * row  the statement that writes a row; NULL before the first call. It belongs to db
 * map  encoded (partition.h)
 * ERR_IO, ERR_BUSY_FILE, ERR_DISK_FULL */
MUST_USE enum err kv_partitions_write(struct db *db, sqlite3_stmt **row, struct view map);

#endif
