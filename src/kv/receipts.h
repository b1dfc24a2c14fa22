/* SPDX-License-Identifier: Apache-2.0 */
/*
 * receipts.h: the receipts of a group (receipt.h). A transaction that wants one has one operation in each branch, so a
 * receipt holds the answer of one operation.
 *
 * Receipts are numbered in the order in which they are made. Each is a row of the table `system`, but they are too many
 * for the rows in memory (system.h). So they have a queue and a hash table of their own.
 *
 * A receipt has no time, because most entries have no stamp. Instead, an entry that advances the cluster time leaves a
 * *cutoff* every few seconds: all receipts up to this number were made before this time. They are removed when the
 * cutoff is RECEIPT_KEEP_S old. While a group has receipts, its leader proposes stamps (node/apply/lease_expiry.h).
 *
 * Invariants
 *  1. The numbers in the queue ascend, and none is above `last_number`.
 *  2. The hash table has the receipts of the queue, and no two of them have the same request and user.
 *  3. Each group that serves a key of a write has its receipt. A split or merge copies all receipts of the
 *     source, and a two-phase commit leaves one in each of its groups.
 */
#ifndef HOLDFAST_KV_RECEIPTS_H
#define HOLDFAST_KV_RECEIPTS_H

#include "base/hash_table.h"
#include "command.h"
#include "transfer.h"

struct kv;
struct receipt;

#ifndef HOLDFAST_SMALL_BOUNDS
#define RECEIPTS_MAX 2000000 /* of a group; further writes that want one are refused */
#else                        /* the simulator */
#define RECEIPTS_MAX 20000
#endif

/* Zero-initialised is empty. */
struct receipts {
    struct receipt **items; /* a queue: items[first .. first + count - 1] */
    size_t first, count, capacity;
    struct hash_table by_name;
    uint64_t last_number; /* that a receipt has got */
    uint64_t cutoff_us;   /* the time of the newest cutoff */
};

/*
 * Applies a COMMAND_TXN that wants a receipt, or repeats its answer. The revision of the first answer is that of the
 * response in `result`.
 *
 * refusal  as of txn_apply; ERR_RECEIPT_DIFFERS, ERR_RECEIPTS_FULL. The refusals of a counter are answers, too, and
 *          leave a receipt
 *
 * Returns OK or a fatal store error.
 */
MUST_USE enum err receipts_apply(struct kv *kv, const struct command *c, struct result *result, enum err *refusal);

/* Whether a range delete over several groups may run here: OK, ERR_REPEATED or ERR_RECEIPTS_FULL. */
enum err receipts_refusal(const struct kv *kv, const struct receipt_name *name);
/* Leaves the receipt of such a delete. count: the keys that it has deleted in all groups. */
void receipts_add_delete(struct kv *kv, const struct receipt_name *name, int64_t revision, int64_t count);

/* The entry that is being applied has advanced the cluster time. Leaves a cutoff, and removes old receipts. */
void receipts_age(struct kv *kv);

/* For a split or merge: the number of the newest receipt; 0: there is none. */
uint64_t receipts_newest(const struct kv *kv);
/* Appends the next receipts after the number s->after to `rows`, and sets s->through. */
void receipts_export(const struct kv *kv, struct transfer_step *s, struct buffer *rows);
/* Adds those of the exported receipts that this group lacks. ERR_MALFORMED: none was added. */
MUST_USE enum err receipts_import(struct kv *kv, struct view rows);

/* Takes a row of kv.db that begins with KV_RECEIPT_ROW_PREFIX, in the order of the names. ERR_CORRUPT. */
MUST_USE enum err receipts_load_row(struct kv *kv, struct view row_name, struct view value);
/* Reads the cutoffs, after system_load. ERR_CORRUPT. */
MUST_USE enum err receipts_load(struct kv *kv);
void receipts_free(struct kv *kv);
/* Adds all receipts to the input of a hash. */
void receipts_hash(const struct kv *kv, struct buffer *out);

#endif
