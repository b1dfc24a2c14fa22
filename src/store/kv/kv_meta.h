/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_meta.h: what a KV table says about itself: its place in the log, its revisions, the members at that place, and the
 * keys that it serves.
 */
#ifndef HOLDFAST_STORE_KV_META_H
#define HOLDFAST_STORE_KV_META_H

#include "kv_rows.h"

/* The row of the table `meta`; docs/schema.sql explains its columns. */
struct kv_state {
    uint64_t applied_index, applied_term;
    int64_t revision, compact_revision;
    uint64_t cluster_id, cluster_time_us, compact_progress;
    bool has_checksums; /* the file has KV_FORMAT_CHECKSUMS. Otherwise the following are 0 */
    uint64_t digest, lease_count, system_count;
    bool lacks_checksums;
    uint32_t members_checksum;
};

/* Reads the row with `c`, a cursor of TABLE_META. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err kv_state_read(struct kv_cursor *c, struct kv_state *out);
/* Checks the columns of all tables, and fills *out except for its generation. It prepares statements that stay with the
 * connection, so call it only once for each connection. state may be NULL. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err kv_meta_read(struct db *db, struct kv_meta *out, struct kv_state *state);
/* The value of meta.members_checksum. It covers the tables members, removed_members, declared_members and wish. */
uint32_t kv_members_checksum(const struct configuration *c);

/* The keys that a table serves. During a split or merge it also has rows of other keys. */
struct kv_bounds {
    bool partitioned;      /* the table is that of one group in a cluster with partitions */
    bool none;             /* it serves no keys at all */
    struct bytes from, to; /* as in partition.h */
};
/* Reads the bounds with `c`, a cursor of TABLE_SYSTEM. *out must be zeroed, or come from an earlier call. ERR_CORRUPT,
 * ERR_IO. */
MUST_USE enum err kv_bounds_read(struct kv_cursor *c, const struct kv_state *state, struct kv_bounds *out);
bool kv_bounds_have(const struct kv_bounds *bounds, struct view key);
void kv_bounds_free(struct kv_bounds *bounds);
/* Whether the file has the table `system`, which the writer may add while a reader is open. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err kv_has_system(struct db *db, const struct kv_state *state, bool *out);

/* The writer's copy of the row of `meta`. The writer always writes the whole row from this copy. If it took columns
 * from the file, it could give a damaged one a valid checksum. */
struct kv_meta_row {
    struct kv_state state;
    struct kv_inserter writes;
};
MUST_USE enum err kv_meta_write(struct kv_meta_row *row);
/* Runs `work` in a write transaction. After an error, the file and row->state are as before. synced: as in db_set_sync.
 * Errors are those of db_begin, db_commit and `work`. */
MUST_USE enum err kv_meta_transaction(struct kv_meta_row *row, bool synced, enum err (*work)(void *context),
                                      void *context);

/* Completes the first row of `meta` in a new file, as part of the transaction that creates it. */
MUST_USE enum err kv_meta_add_checksums(struct db *db);

#endif
