/* SPDX-License-Identifier: Apache-2.0 */
/*
 * system_rows.h: the names of the rows in the table `system` of kv.db. These rows hold what a group remembers beside
 * its keys and leases. src/kv/system.h keeps them in memory.
 *
 * The names are stored in files and backups, so they must never change. The views of src/store/kv/kv_schema.h spell
 * some of them out, because the text of a view is stored, too. Numbers in names and values are decimal text, unless a
 * comment says otherwise.
 */
#ifndef HOLDFAST_SYSTEM_ROWS_H
#define HOLDFAST_SYSTEM_ROWS_H

/* ---- in any group ---------------------------------------------------------------------------------- */

/* The name ends with a number of 20 digits. The value is the receipt of a write, in binary (src/kv/receipts.c). */
#define KV_RECEIPT_ROW_PREFIX "receipt/"
/* The cutoffs that tell the age of the receipts, in binary. */
#define KV_RECEIPT_CUTOFFS_ROW "receipt_cutoffs"

/* The group's part in the newest recovery from quorum loss, as an encoded struct closure (recovery.h). A restore
 * removes it. */
#define KV_CLOSURE_ROW "recovery"

/* ---- in group 0 of any cluster --------------------------------------------------------------------- */

/* This row and those that begin with it and a slash have the users and roles (src/auth/auth_rows.c). */
#define AUTH_ROW_PREFIX "auth"
/* The cluster time at which the newest leader took over the leases (src/kv/lease/lease.h). */
#define KV_TAKEOVER_ROW "takeover"
/* The name ends with a revision. The value says when the cluster had that revision (src/kv/times.h). A restore removes
 * it. */
#define KV_TIME_ROW_PREFIX "time/"
/* The active backup service and its report (src/kv/backups.h). A restore removes it. */
#define KV_BACKUP_ROW "backup"
/* The cluster from which this one was restored, as an encoded struct backup_origin. A restore replaces it. */
#define KV_ORIGIN_ROW "origin"

/* ---- in group 0 of a cluster with partitions ------------------------------------------------------- */

/* The encoded map of partitions (partition.h). */
#define KV_MAP_ROW "map"
/* The sequencer may give out revisions up to this one. */
#define KV_BOUND_ROW "bound"
/* The name ends with the number of a group. The value is the newest term in which the leader of that group has
 * registered. */
#define KV_LEADER_ROW_PREFIX "leader/"

/* ---- in each group of a cluster with partitions ---------------------------------------------------- */

/* The version of the map with which the keys of the group have changed last (src/kv/group/ranges.h). */
#define KV_RANGES_ROW "ranges"
/* The name ends with the first key that the group serves. The value is the end of its keys. */
#define KV_RANGE_ROW_PREFIX "range/"
/* These two names end with the id of a lease. The rows are for leases with keys in several groups (group_lease.h). */
#define KV_LEASE_ROW_PREFIX "lease/"
#define KV_ENDED_ROW_PREFIX "ended/"
/* The state of the group in its newest split or merge, as an encoded struct transfer_state (transfer.h). */
#define KV_TRANSFER_ROW "transfer"
/* The name ends with the number of another group. The value is an encoded struct ledger_partner (ledger.h). */
#define KV_LEDGER_ROW_PREFIX "shared/"

/* The rows about two-phase commits. src/partition/two_phase_state.c chooses the rest of each name. */
#define KV_TWO_PHASE_ROW_PREFIX "change/"
/* The rest of the name of the row that exists while the group is prepared. */
#define KV_TWO_PHASE_PREPARED "taken"

/* ---- in a backup without history, and in the cluster that is restored from it ---------------------- */

/* The first revision whose events are complete. It is the one after the revision of the backup. A recovery that loses
 * writes sets it, too. */
#define KV_EVENTS_FROM_ROW "events_from"
/* The map of the partitions that a restore creates. The restore removes this row. */
#define KV_SAVED_MAP_ROW "saved_map"
/* Only in an archive: voters, heal_after_s and remove_after_s of the membership policy, each as a u32. The restore
 * removes this row. */
#define KV_SAVED_POLICY_ROW "saved_policy"

#endif
