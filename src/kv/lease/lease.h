/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease.h: leases in the state machine, for the other files of src/kv. The public interface is in kv.h.
 *
 * A lease lives until an entry ends it, even beyond its deadline. Until then its keys exist, clients can attach more
 * keys, and a renewal may come first. An expiry names the deadline that its proposer saw. If the lease was renewed
 * before the entry is applied, it has another deadline, and the expiry has no effect on any node (trap 53).
 *
 * The *grace* of a lease is a time after each grant or renewal in the log. Within it, a keepalive is answered while
 * only the leader's memory has it (node/consensus/raft_renewals.h). A change of the leader may lose such a renewal. So
 * the state machine remembers the *takeover*: the first stamp of the newest term. Each lease counts as renewed at the
 * takeover, or at the end of its grace if that is earlier. Its deadline stays as it is, so several takeovers together
 * add no more than one grace.
 */
#ifndef HOLDFAST_KV_LEASE_H
#define HOLDFAST_KV_LEASE_H

#include "kv/state.h"

/*
 * Applies a grant, revoke, keepalive, expire or clock.
 *
 * result   NULL: no client waits on this node. Grant: the lease. Keepalive: one lease_info for each id, in order
 * refusal  ERR_INVALID (an id of 0, a TTL below 1, a time out of bounds), ERR_LEASE_EXISTS, ERR_LEASE_NOT_FOUND,
 *          ERR_PERMISSION_DENIED, ERR_OVERLOAD (LEASES_MAX), ERR_LEASE_SHARED;
 *          ERR_LEASE_ELSEWHERE, which names no group if only COMMAND_WIDE is missing
 *
 * Returns OK or a fatal store error.
 */
MUST_USE enum err lease_apply(struct kv *kv, const struct command *c, struct result *result, enum err *refusal);
#define LEASE_TIME_MAX (UINT64_C(1) << 62) /* 146,000 years */

/* Call it before the first entry of each term is applied. */
void lease_begin_term(struct kv *kv);
/* Whether an expiry that names this deadline ends the lease now. */
bool lease_has_run_out(const struct kv *kv, const struct lease *lease, uint64_t deadline_us);

/* How many keys of leases a command inside AT can delete, in all groups together. */
uint64_t lease_keys_max(const struct kv *kv, bool wide);
/* Ends the lease in the revisions of a wide command, whose last one is kv->present + 1. Other groups use the first
 * `skipped` change numbers. Returns OK or a fatal store error. */
MUST_USE enum err lease_end_wide(struct kv *kv, struct lease *lease, uint64_t skipped);

bool lease_exists(const struct kv *kv, int64_t id);
/* Whether the lease has a key that is not among these (key_spans.h; empty: all keys). */
bool lease_has_key_outside(const struct kv *kv, int64_t id, struct view within);
/* The key was written with this lease. The lease exists, and the key is attached to no lease at the moment. */
void lease_attach(struct kv *kv, int64_t id, struct view key);
/* The key was attached to this lease, and was deleted or written without it. */
void lease_detach(struct kv *kv, int64_t id, struct view key);
/* Reads leases and their keys from kv.db into the empty table. ERR_IO, ERR_CORRUPT. */
MUST_USE enum err lease_load(struct kv *kv);
/* Adds the rows of leases that changed since the last sealing. */
void lease_seal(struct kv *kv, struct kv_batch *batch);
/* Appends the logical state of all leases, in an order that all nodes share. */
void lease_hash(const struct kv *kv, struct buffer *out);
/* Answers QUERY_LEASE_RENEW. */
void lease_answer_renewals(const struct kv *kv, const struct query *q, struct result *result);
/* Answers QUERY_LEASE_SHARED. */
void lease_answer_shared(const struct kv *kv, const struct query *q, struct result *result);
/* The memory that the answer to a query for the keys of a lease or for all leases will take. 0 for other queries. */
uint64_t lease_answer_bytes(const struct kv *kv, const struct query *q);
/* Answers QUERY_LEASE_TTL. */
void lease_time_to_live(const struct kv *kv, const struct query *q, struct result *result);

#endif
