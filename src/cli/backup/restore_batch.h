/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_batch.h: writes some keys in one transaction, each only if no client has changed it since the restore read it.
 *
 * The transaction holds one nested transaction for each key. It compares the key's mod revision with the one that was
 * seen, so a key that a client changed is left out and the others are still written. The same request may therefore be
 * sent again after a broken connection.
 */
#ifndef HOLDFAST_CLI_RESTORE_BATCH_H
#define HOLDFAST_CLI_RESTORE_BATCH_H

#include "cli/output/listing.h"

#define RESTORE_BATCH_KEYS  64          /* the server's limit is client.txn_ops_max, 128 */
#define RESTORE_BATCH_BYTES (512 << 10) /* the server's limit is client.request_bytes_max, 1.5 MiB */

struct restore_change {
    struct bytes key, value; /* owned */
    bool deletes;
    int64_t lease;
    int64_t seen_revision; /* mod revision of the key when the restore read it; 0: the key did not exist */
};

struct restore_batch {
    struct restore_change changes[RESTORE_BATCH_KEYS];
    size_t count, bytes;
    uint64_t written, kept; /* in all batches */
};

/* Moves the change into the batch. There must be room. */
void restore_batch_add(struct restore_batch *batch, struct restore_change *change);
/* Whether a change of this size must wait for the next batch. */
bool restore_batch_is_full(const struct restore_batch *batch, size_t change_bytes);
/* Write the batch and empty it. The keys that clients have changed stay, and go to restore_list_key. */
enum cli_exit restore_batch_write(struct cli_session *session, struct restore_batch *batch, struct listing *keys);
void restore_batch_free(struct restore_batch *batch);

/* As cli_call, for a call that is safe to repeat. It is repeated for a while if no endpoint answers or has a leader. */
enum cli_exit restore_call(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request,
                           void *response);
/*
 * Print "action  KEYtext" on a line of its own; a key that is not printable is quoted, with escapes. If `keys` is JSON, print an
 * object with action and key instead. If it is NULL, print nothing.
 */
void restore_list_key(struct listing *keys, const char *action, struct view key, const char *text);

#endif
