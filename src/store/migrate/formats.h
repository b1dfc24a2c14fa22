/* SPDX-License-Identifier: Apache-2.0 */
/*
 * formats.h: the formats of raft.db and kv.db that earlier releases wrote, and the steps from each to the next.
 *
 *   2  holdfast 0.1
 *   3  0.2: members can be drained
 *   4  0.2: system rows and partitions
 *   5  0.3: checksums, tails of values, zones; the log is kept in blocks
 *   6  0.4 and 0.5: today's views
 *   7  0.6: the same tables and views, for a log that 0.5 cannot apply
 *
 * A file is upgraded in the transaction that stores the feature level of the new format (store.h), not when it is
 * opened. So a node that never reaches a quorum leaves its files as its old release wrote them. Rows from before format
 * 5 get their checksums afterwards (kv_backfill.h).
 */
#ifndef HOLDFAST_STORE_FORMATS_H
#define HOLDFAST_STORE_FORMATS_H

#include "store/sqlite/db.h"

/* For db_settings.upgrades. */
extern const char *const formats_log_upgrades[];
extern const char *const formats_kv_upgrades[];

/*
 * Gives a kv.db without data the tables of format 2, as part of the current transaction. A new replica needs that if
 * it replays a log from before FEATURE_LEVEL_OLDEST: the format is its only record of the level, and old entries must
 * keep their meaning after a restart. Errors are those of db_execute.
 */
MUST_USE enum err formats_kv_rewind(struct db *db);

#endif
