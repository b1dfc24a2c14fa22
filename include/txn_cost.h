/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn_cost.h: what a transaction that writes may cost (docs/decisions/0036-cost-of-a-write.md).
 *
 * A write is applied in one step, and every other request of its group waits meanwhile. Two mechanisms keep that step
 * short and its response small:
 *
 *  1. The client actor runs the reads of a write as a read-only transaction before it proposes the write. This *dry
 *     run* is sliced like any read. It rejects a write that reads too many keys, or whose response is too large for the
 *     node. A *light* transaction, whose txn_pairs_max is small, needs no dry run.
 *  2. The state machine enforces the limits below on all replicas alike, from FEATURE_LEVEL_0_6 on. It counts only live
 *     keys, because each node removes deleted ones at its own pace.
 *
 * The trees must nest at most TXN_DEPTH_MAX deep.
 */
#ifndef HOLDFAST_TXN_COST_H
#define HOLDFAST_TXN_COST_H

#include "command.h"

/* The limits of the state machine. They decide the result of an entry, so another value needs a new feature level. */
#define TXN_READ_KEYS_MAX    100000               /* each 4 KiB of a value that is read counts as a further key */
#define TXN_COPIED_BYTES_MAX (UINT64_C(16) << 20) /* of the values that puts with ignore_value write again */

/* The most pairs that the response can have. SIZE_MAX: that depends on the store, or a branch of the root passes over
 * more than one range of keys. The transactions of Kubernetes, Patroni, locks and elections return at most two. */
size_t txn_pairs_max(const struct txn_body *body);

/* An upper bound for what the transaction's own puts add to the responses of its ranges. A dry run does not see
 * them. */
uint64_t txn_own_bytes(const struct txn_body *body);

/* Changes the tree into its dry run, for txn_body_encode. The dry run has the same compares and ranges, and reads the
 * keys that puts and deletes with prev_kv would return. It needs no permission that the write does not need. */
void txn_make_dry_run(struct txn_body *body);

#endif
