/* SPDX-License-Identifier: Apache-2.0 */
/*
 * auth_jump.h: raises the revision of the users and roles in a cluster that goes back in time, above any that it had
 * reached. Otherwise:
 *
 *  1. The user ann is added at revision 8, and gets a JWT with that revision from an external issuer.
 *  2. A restore or recovery goes back to revision 7, and loses ann.
 *  3. Another ann is added at revision 8. The JWT does not seem to predate her.
 *
 * The new revision is the time in milliseconds, which keeps the order if the same data is restored again. Tokens of the
 * remaining users stay valid. A table below FEATURE_LEVEL_PARTITIONS cannot store users, and is left alone.
 */
#ifndef HOLDFAST_AUTH_JUMP_H
#define HOLDFAST_AUTH_JUMP_H

#include "kv_table.h"
#include "log_db.h"

/* Adds the row with the new revision to the batch. now_ms: since 1970. ERR_IO, ERR_CORRUPT. */
MUST_USE enum err auth_jump_add(struct kv_reader *reader, const struct kv_meta *meta, uint64_t now_ms,
                                struct kv_batch *batch);

/*
 * Raises the revision in group 0 of a cluster's only member, which is not running. There is no log entry for that, so:
 *
 *  1. The log is applied up to its end, last_index. After the jump, its entries would have other results, because each
 *     names the revision of the permissions that allowed it.
 *  2. The log is trimmed, so that every future member gets a copy of the table.
 *  3. The row is written.
 *
 * After an error or a crash, the node has an ordinary state, and the call can be repeated. The table must not be open.
 * Errors are those of kv_writer_open, kv_writer_write and log_db_commit, and are explained in `problem`.
 */
MUST_USE enum err auth_jump_in_place(const char *data_dir, uint64_t generation, struct log_db *log, uint64_t last_index,
                                     uint64_t now_ms, struct problem *problem);

#endif
