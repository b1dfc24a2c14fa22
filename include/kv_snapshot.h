/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_snapshot.h: hashes of kv.db, snapshots of it for backups and other nodes, and the snapshot that this node
 * receives. All of them work in slices, on connections of their own.
 */
#ifndef HOLDFAST_KV_SNAPSHOT_H
#define HOLDFAST_KV_SNAPSHOT_H

#include "base.h"
#include "store.h"

/* ---- hashes -------------------------------------------------------------------------------------- */

/* A hash of the logical contents: members have equal hashes at equal revisions, even if their files differ. */
struct kv_hash {
    uint32_t hash;
    int64_t revision;         /* the hashed revision */
    int64_t compact_revision; /* at that time; -1: there is none */
    uint64_t sum, row_count;  /* of the hashed rows, for kv_hash_join */
    uint64_t bounds;          /* a checksum of the range of keys that the table served; it is not sent */
};

/* Both forms cover the keys as of a revision, so no compaction changes them. The numbers are sent to other nodes. */
enum kv_hash_form {
    KV_HASH_STATE = 0,     /* for the comparison of replicas */
    KV_HASH_REVISIONS = 2, /* for clients: without the order of the keys within a revision, which a backup lacks */
};

/* A hasher of the live table. Its read transaction lasts from kv_hasher_begin to kv_hasher_close. */
struct kv_hasher;
MUST_USE enum err kv_hasher_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_hasher **out,
                                 struct problem *problem);
/* A hasher of a frozen table, which does not pin the WAL. The snapshot is borrowed until kv_hasher_close. */
struct kv_snapshot;
struct kv_hasher *kv_hasher_of_snapshot(struct kv_snapshot *snapshot);
void kv_hasher_close(struct kv_hasher **h);
/*
 * Starts to hash the committed data, up to a revision (0: all). Call it once.
 *
 * at_watermark  the store is one group of a cluster with partitions, and has all changes that it will ever have up to
 *               this revision. So the revision may be later than the store's own.
 *
 * ERR_MOVED: the store is such a group, and `at_watermark` is false. ERR_FUTURE_REVISION, ERR_COMPACTED, ERR_IO,
 * ERR_CORRUPT. After an error, only close.
 */
MUST_USE enum err kv_hasher_begin(struct kv_hasher *h, int64_t revision, bool at_watermark, enum kv_hash_form form);
/* Reads a slice. ERR_IO, ERR_CORRUPT, and the errors of a snapshot; after them, only close. */
MUST_USE enum err kv_hasher_step(struct kv_hasher *h, bool *done);
/* Call it after the last step. */
void kv_hasher_result(const struct kv_hasher *h, struct kv_hash *out);
/* The hash of all keys, from the hashes of all groups at one revision. */
void kv_hash_join(const struct kv_hash *parts, size_t count, struct kv_hash *out);

/* ---- snapshots to send ------------------------------------------------------------------------------ */

#define KV_SNAPSHOT_SLOTS        4 /* for clients and members */
#define KV_HASH_SLOT             KV_SNAPSHOT_SLOTS
#define KV_SCRUB_SLOT            (KV_SNAPSHOT_SLOTS + 1)
#define KV_FROZEN_SLOTS          (KV_SNAPSHOT_SLOTS + 2)
#define KV_SNAPSHOT_SHRINK_BYTES (UINT64_C(2) << 20)

/* A table that stays readable as of one commit. Its writer saves the old version of each page that it changes, in
 * group-<g>/snapshot-<slot>.pages (src/store/sqlite/saved_pages.h). */
struct kv_frozen {
    uint32_t group, slot;
    uint64_t generation;
    uint32_t page_count;
    bool is_wiped; /* set by the reader: remains of deleted rows read as zeros (src/store/sqlite/page_wipe.h) */
};

struct disk_usage;
struct kv_writer;
/* Freezes the committed data in a slot that is not in use. ERR_BUSY_FILE, ERR_DISK_FULL, ERR_IO, ERR_CORRUPT. If the
 * writer itself has failed, its next call reports that. */
MUST_USE enum err kv_writer_freeze(struct kv_writer *w, const char *data_dir, uint32_t slot, struct kv_frozen *out);
/* Stops saving pages; harmless if the slot is not in use. A snapshot stays readable if the writer is closed instead. */
void kv_writer_thaw(struct kv_writer *w, uint32_t slot);
/* Call it after each freeze, and regularly while the disk is tight. A snapshot fails with ERR_DISK_FULL before its
 * saved pages make the disk short of space. If the disk is short already, it may save a few. */
void kv_writer_limit_saved_pages(struct kv_writer *w, const struct disk_usage *disk);

struct kv_snapshot_facts {
    uint64_t applied_index, applied_term;
    int64_t revision;
    uint64_t unknown_leases; /* named by keys of kv_merged_fill; they end a second after a restore */
    uint64_t bytes;          /* of the file */
    uint64_t verified_bytes; /* grows with each slice of the verification, to roughly `bytes` */
    bool verified;           /* all rows are intact. Until then, no receiver may get the end of the file */
    bool sums_differ;        /* `history` may have a stale row that `current` hides, so an export could be wrong */
    bool has_checksums;
    bool partitioned; /* the source is one group of a cluster with partitions */
};

/* Reads a frozen table as the bytes of a file, in any thread. All functions fail with ERR_IO, with ERR_DISK_FULL if
 * the writer could not save a page, or with ERR_CORRUPT. After an error, only close. */
MUST_USE enum err kv_snapshot_open(const char *data_dir, const struct kv_frozen *frozen, struct kv_snapshot **out);
/* Borrowed from the snapshot. */
const struct kv_snapshot_facts *kv_snapshot_facts(const struct kv_snapshot *s);
/* The size of the writer's file of saved pages, as of the last read. */
uint64_t kv_snapshot_saved_bytes(const struct kv_snapshot *s);
MUST_USE enum err kv_snapshot_read(struct kv_snapshot *s, uint64_t offset, void *out, size_t size);
/* Verifies the next slice of rows. Call it until the facts say `verified`. */
MUST_USE enum err kv_snapshot_verify(struct kv_snapshot *s);
/* Whether kv_snapshot_read has passed the pages of the next slice. They stay in memory only for a few megabytes. */
bool kv_snapshot_verify_is_due(const struct kv_snapshot *s);

struct kv_scrub_progress {
    uint64_t read_bytes; /* from the disk, so far */
    uint32_t permille;   /* below 1000 */
    bool done;
};
/* Call it first, to verify what the disk has instead of sending it. structure_bytes_max: as in kv_check.h. */
void kv_snapshot_begin_scrub(struct kv_snapshot *s, uint64_t structure_bytes_max);
/* Does one slice. ERR_CORRUPT is only a suspicion, because the saved pages may be the cause; a kv_scrub of the table
 * decides. ERR_INVALID: rows lack checksums, so only such a scan can verify them. */
MUST_USE enum err kv_snapshot_scrub(struct kv_snapshot *s, struct kv_scrub_progress *out);

/* The files of the slot stay until kv_snapshot_remove. NULL is fine. */
void kv_snapshot_close(struct kv_snapshot **s);

/* Cuts KV_SNAPSHOT_SHRINK_BYTES off the files of a slot that is no longer read. Freeing a large file at once would
 * block the disk. False: little is left, or it failed. */
bool kv_snapshot_shrink(const char *data_dir, uint32_t group, uint32_t slot);
/* Removes the files of a slot, also those that a crash left. */
MUST_USE enum err kv_snapshot_remove(const char *data_dir, uint32_t group, uint32_t slot);

/* ---- the keys of all groups in one file ------------------------------------------------------------- */

/* The table of a cluster without partitions, built in group-0/snapshot-<slot>.db from a snapshot of group 0. Errors
 * are those of kv_snapshot; ERR_DISK_FULL also when the file would not fit. After an error, only close. */
struct kv_merged;
MUST_USE enum err kv_merged_begin(const char *data_dir, uint32_t slot, const struct kv_snapshot *source,
                                  struct kv_merged **out);
/* Copies or verifies a slice of the source. *done: the source is no longer needed. */
MUST_USE enum err kv_merged_copy(struct kv_merged *s, struct kv_snapshot *source, bool *done);
/* Call it next with the keys of all groups, in parts. They replace the keys and the history of group 0. After the
 * last part the facts say `verified`, and the file can be read. */
struct result;
MUST_USE enum err kv_merged_fill(struct kv_merged *s, const struct result *part);
/* Rows of all groups, in any order. No two groups use the same change id, so the rows keep their ids and links. */
struct kv_merged_history {
    int64_t revision, compact_revision; /* of the file; the same in each part */
    struct view rows;                   /* of kv_export_history_step */
    bool last;
};
/* Call it instead of kv_merged_fill, for a file with history. Also ERR_MALFORMED, and ERR_NOT_AGREED if the source has
 * no checksums. */
MUST_USE enum err kv_merged_fill_history(struct kv_merged *s, const struct kv_merged_history *part);
const struct kv_snapshot_facts *kv_merged_facts(const struct kv_merged *s);
/* Remains of deleted rows read as zeros. offset and size: multiples of 4096. */
MUST_USE enum err kv_merged_read(struct kv_merged *s, uint64_t offset, void *out, size_t size);
/* The file stays until kv_snapshot_remove. NULL is fine. */
void kv_merged_close(struct kv_merged **s);

/* ---- a snapshot that arrives ------------------------------------------------------------------------ */

#define KV_INCOMING_ROOM_BYTES (UINT64_C(16) << 20) /* to stay free besides the table */

/* A table that another node sends, in the file of the next generation. */
struct kv_incoming;
/* Identifies the copy. Bytes of another copy cannot continue it. */
struct kv_incoming_source {
    uint64_t member, index, term;
    uint64_t bytes; /* of the whole copy */
};
/*
 * Starts or continues to receive a table. Bytes of the same source from an earlier call are kept, also after a restart
 * of the process; kv_incoming_received tells how many. Other files of that generation are removed. ERR_DISK_FULL also
 * when there is no room for the rest; ERR_IO.
 */
MUST_USE enum err kv_incoming_begin(const char *data_dir, uint32_t group, uint64_t generation,
                                    const struct kv_incoming_source *source, struct kv_incoming **out);
/* Writes the next bytes. ERR_INVALID (nothing written): the offset is not kv_incoming_received, or there are more bytes
 * than the source has. ERR_DISK_FULL, ERR_IO. */
MUST_USE enum err kv_incoming_write(struct kv_incoming *in, uint64_t offset, struct view chunk);
uint64_t kv_incoming_received(const struct kv_incoming *in);
/*
 * Call it when all bytes have arrived. Compares them with the sender's digest, makes them durable, and reads the
 * table's kv_meta. After ERR_CHECKSUM, ERR_NEWER_FORMAT, ERR_CORRUPT or ERR_IO the transfer starts from the beginning.
 * Close it in any case.
 */
MUST_USE enum err kv_incoming_complete(struct kv_incoming *in, struct view digest, struct kv_meta *out);
/* The file stays; kv_generation_remove removes it. NULL is fine. */
void kv_incoming_close(struct kv_incoming **in);

#endif
