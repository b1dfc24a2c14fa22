/* SPDX-License-Identifier: Apache-2.0 */
/*
 * group_lease.h: leases with keys in several groups. A lease lives in group 0, which lists the other groups that may
 * have keys of it. Each of them has a *record*: a lease with the same id that never expires.
 *
 *  1. A group without the record refuses a put with ERR_LEASE_UNKNOWN_HERE.
 *  2. LEASE_JOIN adds the group to the list in group 0.
 *  3. LEASE_COUNT makes the record. It names the revision of the JOIN, and is refused if the lease may have ended
 *     since.
 *  4. Group 0 refuses to end a lease with a list (ERR_LEASE_ELSEWHERE). A two-phase commit of all listed groups ends it
 *     (two_phase.h).
 *
 *   row         in        value
 *   lease/ID    group 0   the groups, u32 each
 *   ended/SLOT  others    the newest revision at which a lease of this slot (a hash of its id) ended here
 *
 * So grants and keepalives need only group 0. A copy of each lease in every group would make each grant and each end
 * wait for all groups. Steps 2 and 3 are no two-phase commit, because that would block the group's other writes.
 *
 * One revision can number 1,048,575 changes. The end of a lease with more keys takes several revisions at once
 * (COMMAND_WIDE). A limit on the keys of a lease would instead need a count over all groups for each put.
 *
 * Invariant: if a group has a record and is not prepared for a two-phase commit, the lease exists and lists the group.
 * The target of a transfer is listed only from the end of the switch on. Until then no lease ends that lists the
 * source.
 */
#ifndef HOLDFAST_KV_GROUP_LEASE_H
#define HOLDFAST_KV_GROUP_LEASE_H

#include "two_phase.h"
#include "kv/state.h"

/* Whether this is a group other than 0 in a cluster with partitions. Such a group has only records of leases. */
bool group_lease_has_records(const struct kv *kv);
/* The refusal of a put whose lease this group does not have. */
enum err group_lease_missing(const struct kv *kv);
/*
 * Applies LEASE_JOIN or LEASE_COUNT, and returns OK or the refusal: ERR_LEASE_NOT_FOUND, ERR_MOVED, ERR_MALFORMED, or
 * ERR_ABORTED if the JOIN must be repeated.
 */
enum err group_lease_apply(struct kv *kv, const struct command *c);
/*
 * Adds a struct lease_info with `group` set to the result, for each group in the lease's list. With the id 0, it adds
 * one for every group other than 0.
 */
void group_lease_name_groups(const struct kv *kv, int64_t id, struct result *result);
/* Whether this group alone may end the lease. ERR_LEASE_ELSEWHERE: the result, if not NULL, names the groups.
 * ERR_MOVED: its keys may be switching to another group. */
enum err group_lease_end_refusal(const struct kv *kv, int64_t id, struct result *result);
/* Removes a lease without keys, and its list. */
void group_lease_remove(struct kv *kv, struct lease **lease);

/* For a two-phase commit of the kind TWO_PHASE_LEASES or TWO_PHASE_WIDE_LEASE, whose body names the leases. */

/* How many keys of these leases the group has. */
MUST_USE enum err group_lease_count_keys(struct kv *kv, struct view body, uint64_t *out);
/*
 * In a participant, after group_lease_count_keys. `ops` has one byte for each lease of the body. The byte becomes 1 if
 * the lease has a key here that its revocation may not delete.
 */
void group_lease_examine(const struct kv *kv, struct view body, struct buffer *ops);
/* In group 0: appends a byte for each lease: 1 if it ends, 0 or TWO_PHASE_LEASE_DENIED if not. */
void group_lease_choose(const struct kv *kv, const struct two_phase_decide *d, struct buffer *path);
/* Ends the chosen leases here. */
MUST_USE enum err group_lease_end(struct kv *kv, const struct two_phase_part *part, struct view path,
                                  uint64_t first_sub);

/* For a recovery (recovery.h), which restores the invariant before it opens the group. */

/* Whether a key may get this lease back. A data group adds the record if it has none. */
bool group_lease_keep(struct kv *kv, int64_t id);
/* In group 0: adds the group to the list of the lease. False: the lease does not exist. */
bool group_lease_join(struct kv *kv, int64_t id, uint32_t group);

/* For a split or merge (transfer.h). */

/* Detaches the keys that the group does not serve any more. */
void group_lease_give(struct kv *kv);
/* Attaches the keys of [from, to), which kv.db has. */
MUST_USE enum err group_lease_adopt(struct kv *kv, struct view from, struct view to);
/* In group 0: each lease that may have had keys in the source lists the target. */
void group_lease_inherit(struct kv *kv, uint32_t source, uint32_t target);

#endif
