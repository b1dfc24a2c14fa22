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
    int64_t compact_revision; /* at that time; if there is none: -1, or 0 in KV_HASH_HISTORY */
    uint64_t sum, row_count;  /* of the hashed rows, for kv_hash_join */
    uint64_t bounds;          /* a checksum of the range of keys that the table served; it is not sent */
};

/* The forms cover different data. Members can be compared only if they use the same form. */
enum kv_hash_form {
    KV_HASH_STATE, /* the keys as of the revision; a compaction up to it does not change the hash */
    /* used by holdfast 0.1: also the remaining history up to the revision; every compaction changes it */
    KV_HASH_HISTORY,
    /* since 0.3: as KV_HASH_STATE, but without the order of the keys within a revision, which a backup does not keep */
    KV_HASH_REVISIONS,
};

struct kv_hasher;
MUST_USE enum err kv_hasher_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_hasher **out,
                                 struct problem *problem);
void kv_hasher_close(struct kv_hasher **h);
/*
 * Starts to hash the committed data, up to a revision (0: all). A read transaction stays open until the last step.
 *
 * at_watermark  the store is one group of a cluster with partitions, and has all changes that it will ever have up to
 *               this revision. So the revision may be later than the store's own.
 *
 * ERR_MOVED: the store is such a group, and `at_watermark` is false. ERR_FUTURE_REVISION, ERR_COMPACTED, ERR_IO,
 * ERR_CORRUPT. After an error nothing was started.
 */
MUST_USE enum err kv_hasher_begin(struct kv_hasher *h, int64_t revision, bool at_watermark, enum kv_hash_form form);
/* Reads at most rows_max rows of history. An error ends the hash. */
MUST_USE enum err kv_hasher_step(struct kv_hasher *h, uint64_t rows_max, bool *done);
/* Call it after the last step. */
void kv_hasher_result(const struct kv_hasher *h, struct kv_hash *out);
/* The hash of all keys, from the hashes of all groups at one revision, in a form other than KV_HASH_HISTORY. */
void kv_hash_join(const struct kv_hash *parts, size_t count, struct kv_hash *out);
/* Ends a hash that is not complete; harmless if there is none. */
void kv_hasher_abandon(struct kv_hasher *h);

/* ---- snapshots to send ------------------------------------------------------------------------------ */

#define KV_SNAPSHOT_SLOTS        2
#define KV_SNAPSHOT_SHRINK_BYTES (UINT64_C(2) << 20)

struct kv_snapshot_facts {
    uint64_t applied_index, applied_term;
    int64_t revision, compact_revision;
    uint64_t unknown_leases; /* named by keys of kv_snapshot_fill; they end a second after a restore */
    uint64_t bytes;          /* of the file; an estimate until it is complete */
    bool partitioned;        /* the source is one group of a cluster with partitions */
};

/* A copy of kv.db, as of one commit, in group-<g>/snapshot-<slot>.db. */
struct kv_snapshot;
/* Starts to copy the committed data. A file in the slot is removed. A read transaction stays open until the copy is
 * complete. ERR_DISK_FULL also when there is no room for the whole copy. */
MUST_USE enum err kv_snapshot_begin(const char *data_dir, uint32_t group, uint64_t generation, uint32_t slot,
                                    struct kv_snapshot **out, struct problem *problem);
/*
 * Copies or checks about `pages` pages of 4096 bytes. *done: the copy is complete, sound and on the disk. ERR_CORRUPT:
 * the copy is damaged, and probably the table too. After an error, only close.
 */
MUST_USE enum err kv_snapshot_step(struct kv_snapshot *s, uint32_t pages, bool *done);
/*
 * Turns the complete copy of group 0 into the table of a cluster without partitions. Call it with each part of a range
 * over all keys. They replace the keys and the history of the copy, which is complete again after the last part. After
 * an error, only close.
 */
struct result;
MUST_USE enum err kv_snapshot_fill(struct kv_snapshot *s, const struct result *part);
void kv_snapshot_facts(const struct kv_snapshot *s, struct kv_snapshot_facts *out);
/* Reads bytes of the complete copy. */
MUST_USE enum err kv_snapshot_read(struct kv_snapshot *s, uint64_t offset, void *out, size_t size);
/* Cuts KV_SNAPSHOT_SHRINK_BYTES off a copy, complete or not, that is no longer needed. Freeing a large file at once
 * would block the disk.
 * False: little is left, or it failed. Then close the copy and remove it. After the first call, only shrink or
 * close. */
bool kv_snapshot_shrink(struct kv_snapshot *s);
/* Closes; the file stays until kv_snapshot_remove. NULL is fine. */
void kv_snapshot_close(struct kv_snapshot **s);
/* Removes a slot's file, and the files that a crash left with it. */
MUST_USE enum err kv_snapshot_remove(const char *data_dir, uint32_t group, uint32_t slot);

/* ---- a snapshot that arrives ------------------------------------------------------------------------ */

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
 * Call it when all bytes have arrived. Compares them with the sender's SHA-256, makes them durable, and reads the
 * table's kv_meta. After ERR_CHECKSUM, ERR_NEWER_FORMAT, ERR_CORRUPT or ERR_IO the transfer starts from the beginning.
 * Close it in any case.
 */
MUST_USE enum err kv_incoming_complete(struct kv_incoming *in, struct view sha256, struct kv_meta *out);
/* The file stays; kv_generation_remove removes it. NULL is fine. */
void kv_incoming_close(struct kv_incoming **in);

#endif
