/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_fill.h: fills the table of a backup with keys that come without their history. Each such backup is written here:
 * the snapshot of a cluster with partitions and a salvage (kv_snapshot.c), and the file that is made from an archive
 * (src/files/backup/backup_writer.c).
 *
 * The caller opens a connection to a table that no node uses, calls kv_fill_begin, adds the keys, and calls
 * kv_fill_commit. All of that is one transaction, in which the caller may run statements of its own. The rows that it
 * adds to `leases` and `system` get their checksums at the commit.
 *
 * The functions return result codes of SQLite. After an error, only call kv_fill_free.
 */
#ifndef HOLDFAST_STORE_KV_FILL_H
#define HOLDFAST_STORE_KV_FILL_H

#include "command.h"
#include "store/sqlite/db.h"

/*
 * The TTL for a lease that keys have but that the backup lacks. Such a lease has ended, so it should end again soon
 * after a restore.
 */
#define KV_FILL_ENDED_TTL_S 1

struct kv_fill {
    sqlite3 *db;        /* borrowed */
    bool has_checksums; /* the table has the format KV_FORMAT_CHECKSUMS or a later one */
    sqlite3_stmt *add_value, *add_key, *next_change;
};

/* Begins the transaction, and gives the connection the SQL function `checksum` (kv_rows.h). */
int kv_fill_begin(struct kv_fill *f, sqlite3 *db, bool has_checksums);
/* Call it before the connection is closed. Harmless on a zeroed struct. */
void kv_fill_free(struct kv_fill *f);

/* Adds a key whose value is not in `history`. The keys of one revision are numbered in the order of the calls. */
int kv_fill_add(struct kv_fill *f, const struct key_value *pair);
/* The two halves of kv_fill_add, for a caller that numbers the changes itself and writes each table in its order: the
 * row of `history`, and that of `current`. Neither uses pair->mod_revision. */
int kv_fill_add_value(struct kv_fill *f, uint64_t change, const struct key_value *pair);
int kv_fill_add_key(struct kv_fill *f, uint64_t change, const struct key_value *pair);

/* Adds the leases that keys have and that the table lacks, with this TTL. *count: how many there were. */
int kv_fill_missing_leases(struct kv_fill *f, int64_t ttl_s, uint64_t *count);
/* Records that the table lacks the deletions of this revision, so that a watch can begin only after it. */
int kv_fill_events_after(struct kv_fill *f, int64_t revision);
/* Sets the revisions of the table and the checksums of its small tables, and commits. */
int kv_fill_commit(struct kv_fill *f, int64_t revision, int64_t compact_revision);

#endif
