/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_methods.h: the ops of every method, by the file that implements them.
 */
#ifndef HOLDFAST_CLIENT_METHODS_H
#define HOLDFAST_CLIENT_METHODS_H

#include "client_actor.h"

#include "api/metrics.h"

/* client_range.c */
extern const struct call_ops client_range_ops, client_range_stream_ops;

/* client_kv.c */
extern const struct call_ops client_put_ops, client_delete_range_ops;
extern const struct call_ops client_txn_ops, client_compact_ops;

/* client_lease.c */
extern const struct call_ops client_lease_grant_ops, client_lease_revoke_ops;
extern const struct call_ops client_lease_keepalive_ops;
extern const struct call_ops client_lease_time_to_live_ops, client_lease_leases_ops;

/* client_lock.c, client_election.c */
extern const struct call_ops client_lock_ops, client_unlock_ops;
extern const struct call_ops client_campaign_ops, client_proclaim_ops, client_leader_ops, client_observe_ops,
    client_resign_ops;

/* client_status.c */
extern const struct call_ops client_status_ops;
extern const struct call_ops client_health_check_ops, client_health_watch_ops;

/* client_maintenance.c */
extern const struct call_ops client_alarm_ops, client_defragment_ops;
extern const struct call_ops client_downgrade_ops;

/* client_auth.c */
extern const struct call_ops client_authenticate_ops, client_auth_change_ops, client_auth_question_ops;

/* client_members.c */
extern const struct call_ops client_member_list_ops, client_member_add_ops, client_member_remove_ops,
    client_member_update_ops, client_member_promote_ops;
extern const struct call_ops client_move_leader_ops;
extern const struct call_ops client_get_cluster_ops, client_set_wish_ops, client_replace_ops, client_drain_ops;
/* The answer of GetCluster for this status. Free it with mem_free. */
uint8_t *client_cluster_encode(const struct client_actor *a, const struct node_status *status, size_t *size);

/* client_figures.c */
extern const struct call_ops client_watch_status_ops;

/* client_partitions.c */
extern const struct call_ops client_get_partitions_ops;
extern const struct call_ops client_change_partitions_ops;
/* Names the partitions whose keys cannot be written, as many as fit. "": this node knows none. */
void client_outages_text(const struct client_actor *a, char out[PARTITION_OUTAGES_TEXT_MAX]);
/* Fails the call with `why` and that text. False: this node knows no outage, and the call goes on. */
bool client_refuse_outages(struct client_actor *a, struct client_call *call, const char *why);
/* Fills the numbers of partitions. */
void client_count_partitions(const struct client_actor *a, struct metrics_keys *keys);
/* A step: read a key of each of these partitions of the map. It needs all that a write needs: a leader with a majority, a
 * revision from group 0, and no transaction that holds the group. */
void client_probe_partitions(struct client_actor *a, struct client_call *call, size_t first, size_t last);

/* client_snapshot.c */
extern const struct call_ops client_hash_ops, client_hash_kv_ops, client_snapshot_ops;

/* client_watch.c */
extern const struct call_ops client_watch_ops;

#endif
