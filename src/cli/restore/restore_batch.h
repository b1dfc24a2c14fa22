/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_batch.h: writes the changes of a restore job, each only if no client has changed its key since the job read
 * it.
 *
 * A transaction holds one nested transaction for each key. It compares the key's mod revision with the one that was
 * seen, so a key that a client changed is left out and the others are still written. The same request may therefore be
 * sent again after a broken connection.
 *
 * A client cannot ask for the limits of a node. So a request that is refused is followed by a smaller one:
 *  1. Half as many keys. After each request that succeeds, the number doubles again.
 *  2. One key, in a transaction that has only the comparison and the write.
 *  3. If that is too large, a plain put or delete, right after a read of the key. Its answer has the previous state of
 *     the key. If a client has written between the two requests, that state is written again.
 *  4. A key that is still refused is named on stderr and skipped.
 */
#ifndef HOLDFAST_CLI_RESTORE_BATCH_H
#define HOLDFAST_CLI_RESTORE_BATCH_H

#include "restore_keys.h"
#include "cli/connection/session.h"

#define RESTORE_BATCH_KEYS   1024
#define RESTORE_BATCH_BYTES  (512 << 10) /* a third of the default of client.request_bytes_max */
#define RESTORE_BATCH_LEASES 64  /* leases are granted one by one, and the first must not end before the write */
#define RESTORE_ATOMIC_KEYS  128 /* the default of client.txn_ops_max */

struct restore_change {
    struct bytes key, value; /* owned */
    bool deletes;
    int64_t lease;
    int64_t seen_revision; /* mod revision of the key when the restore read it; 0: the key did not exist */
    size_t seen_bytes;     /* the size of its value then */
};

struct restore_batch {
    struct restore_job *job; /* borrowed; gets the counts of written, kept and skipped keys, and of granted leases */
    struct cli_session *session;
    struct restore_change *changes; /* room for RESTORE_BATCH_KEYS */
    size_t count, bytes;
    size_t leases;       /* how many different leases the changes have */
    size_t request_keys; /* the next request has at most so many; at least 1 */
};

void restore_batch_init(struct restore_batch *batch, struct restore_job *job, struct cli_session *session);
/* Moves the change into the batch. There must be room. */
void restore_batch_add(struct restore_batch *batch, struct restore_change *change);
/* Whether this change must wait for the next batch. */
bool restore_batch_is_full(const struct restore_batch *batch, const struct restore_change *change);
/*
 * Write the batch and empty it. The keys that clients have changed stay, and go to restore_list_key. Leases that have
 * ended are granted again. Any result but CLI_OK has been explained on stderr, and means that no further key can be
 * written.
 */
enum cli_exit restore_batch_write(struct restore_batch *batch);
/*
 * Write a batch of 1 to RESTORE_ATOMIC_KEYS changes without leases in one transaction. If clients have changed some of
 * the keys, these count as kept, and none is written. If the transaction is beyond the node's limits, job->is_atomic
 * becomes false, and the batch is left for restore_batch_write. Any result but CLI_OK has been explained on stderr.
 */
enum cli_exit restore_batch_write_atomically(struct restore_batch *batch);
void restore_batch_free(struct restore_batch *batch);

/* How much a change counts towards RESTORE_BATCH_BYTES. seen_bytes: as in struct restore_change. */
size_t restore_change_bytes(size_t key_bytes, size_t value_bytes, size_t seen_bytes);
/* Find out whether the node accepts a put of this size, without a write. A failure has been printed. */
enum cli_exit restore_probe_size(struct cli_session *session, struct view key, struct view value, bool *fits);

/*
 * Read a range with a limit, and print a failure. It waits for a leader, and lowers the limit while the node has no
 * room for the answer. If one value is too large for the node to send, the page has only its key, and
 * request->keys_only is set.
 */
enum cli_exit restore_read_page(struct cli_session *session, Etcdserverpb__RangeRequest *request,
                                Etcdserverpb__RangeResponse **out);
/* Name the key on stderr, and count it as skipped. */
void restore_skip_key(struct restore_job *job, struct view key, const char *reason);
/*
 * Print "action KEYtext" on a line of its own. A key that is not printable is quoted, with escapes. If `keys` is JSON,
 * print an object with the action and the key instead. If `keys` is NULL, print nothing.
 */
void restore_list_key(struct listing *keys, const char *action, struct view key, const char *text);

#endif
