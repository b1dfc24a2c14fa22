/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_outgoing.h: the part of the snapshot actor that streams kv.db to clients and members. All receivers that
 * waited when a snapshot began share its slot (snapshot_slots.h), and each reads at its own pace. An *export*
 * (kv_export.h) streams the keys or their history instead of the file, and has a slot to itself.
 *
 * Invariants
 *  1. A receiver gets a snapshot that began after its request.
 *  2. The last chunk of the file leaves only when all rows are verified. So corruption never reaches a member's table
 *     or a backup, even if a client ignores the digest.
 *  3. At most a window of bytes is unacknowledged for each receiver.
 *  4. A slot ends with its last receiver. An error ends only the receivers of its slot. If it was corruption, a scan
 *     of kv.db follows at once.
 *  5. A client that reads nothing for a minute is rejected, because it holds a slot. Raft does that for members.
 *  6. If the table is one group of several, a client's request for the whole store gets ERR_MOVED. That is checked when
 *     the snapshot begins, because the first map of partitions may be applied while a request waits.
 *  7. A client's file has no remains of deleted rows. A member's may, because the wipe can slow down its catch-up.
 */
#ifndef HOLDFAST_NODE_SNAPSHOT_OUTGOING_H
#define HOLDFAST_NODE_SNAPSHOT_OUTGOING_H

#include "table_scan.h"

struct snapshot_outgoing;

/* The arguments are borrowed for its life. */
struct snapshot_outgoing *snapshot_outgoing_create(const struct node_actors *links, const char *data_dir,
                                                   struct table_scan *scan);
void snapshot_outgoing_destroy(struct snapshot_outgoing *o);
/* Rejects the exports of the multi actor, which would otherwise wait for a replica that has stopped. */
void snapshot_outgoing_stop(struct snapshot_outgoing *o);
/* Removes the files of all slots that have no receiver. Call it at the start and the stop of the actor. */
void snapshot_outgoing_remove_unused(struct snapshot_outgoing *o);
/* The limit for all members together; 0: none. */
void snapshot_outgoing_set_rate(struct snapshot_outgoing *o, uint64_t bytes_per_second);

/* The handlers of SNAPSHOT_BEGIN, _FROZEN, _FILL, _ACK and _GO. The messages are borrowed. */
void snapshot_outgoing_on_request(struct snapshot_outgoing *o, const struct snapshot_request *m);
void snapshot_outgoing_on_frozen(struct snapshot_outgoing *o, const struct snapshot_frozen *m);
void snapshot_outgoing_on_fill(struct snapshot_outgoing *o, const struct snapshot_fill *m);
void snapshot_outgoing_on_ack(struct snapshot_outgoing *o, const struct snapshot_ack *m, uint64_t now_us);
void snapshot_outgoing_on_go(struct snapshot_outgoing *o, const struct snapshot_go *m);
/* Ends the transfer to a client's call (member 0) or to a member (number 0), if there is one. */
void snapshot_outgoing_cancel(struct snapshot_outgoing *o, uint64_t number, uint64_t member);

/* Does a slice of the work. Returns when to call it again; UINT64_MAX: after the next message. */
uint64_t snapshot_outgoing_work(struct snapshot_outgoing *o, uint64_t now_us);

#endif
