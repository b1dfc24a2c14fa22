/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_verify.h: finds the damage in raft.db that the checksums of entries and blocks cannot show (trap 65).
 *
 *   SQLite's header, trees and free pages   SQLite's own check
 *   the definitions of tables and views     the texts of log_schema.h
 *   numbers that no node writes             a query
 *   the identity and the format             the seal in raft.mark
 *
 * log_recover.c compares term and vote with raft.mark.
 */
#ifndef HOLDFAST_STORE_LOG_VERIFY_H
#define HOLDFAST_STORE_LOG_VERIFY_H

#include "store/sqlite/db.h"
#include "log_db.h"
#include "raft_mark.h"

/* Reads the whole file, and writes nothing. ERR_CORRUPT: db->damage says why. ERR_IO */
MUST_USE enum err log_verify(struct db *db, const struct raft_mark_seal *seal);
/* Gives the file today's views, if its own are damaged or those of an earlier version. Call it in a transaction. */
MUST_USE enum err log_renew_views(struct db *db);

struct raft_mark_seal log_seal_of(const struct node_identity *identity);
/* The checksum of both names, for the field `names` of a seal. */
uint64_t log_seal_names(const char *cluster, const char *node);

#endif
