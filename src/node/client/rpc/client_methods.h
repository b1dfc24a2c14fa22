/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_methods.h: declares the ops of every method, and the functions that their files share.
 */
#ifndef HOLDFAST_CLIENT_METHODS_H
#define HOLDFAST_CLIENT_METHODS_H

#include "node/client/call/call_ops.h"

#include "api/metrics.h"
#include "api/plan/stored_keys.h"

#define DECLARE_OPS(name, path, streaming, rule, json_path, ops, request, response) extern const struct call_ops ops;
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wredundant-decls" /* several methods may have the same ops */
METHOD_TABLE(DECLARE_OPS)
#pragma GCC diagnostic pop

/* The ops of a method; NULL: not implemented. */
const struct call_ops *ops_of_method(enum method_kind kind);

/* client_survey.c */
/* The message CLIENT_SURVEY; it moves. */
void calls_take_survey(struct client_actor *a, struct client_survey *m);

/* client_figures.c */
/* A step: count all keys, whatever the user may read. */
void client_count_keys(struct client_actor *a, struct client_call *call);

/* client_members.c */
/* The answer of GetCluster for this status. Free it with mem_free. */
uint8_t *client_cluster_encode(const struct client_actor *a, const struct client_call *call,
                               const struct node_status *status, size_t *size);

/* client_maintenance.c */
/* The cluster's members and map, to compare with the configuration file. Valid only during this handler. */
struct stored_values client_stored_values(const struct client_actor *a);

/* client_backup.c */
/* A log-in has failed. If the user is backup.user, this node's backup service probably cannot work. */
void client_backup_note_failed_login(const struct client_actor *a, const char *user);

/* client_damage.c */
/* NULL: all replicas of this node are sound. */
const struct alarm *client_own_alarm(const struct client_actor *a);
/* The alarms of all members, as many as fit. "": this node knows none. */
void client_damage_text(const struct client_actor *a, char out[ALARMS_TEXT_MAX]);

/* client_partitions.c */
/* Names the partitions whose keys cannot be written, as many as fit. "": this node knows none. */
void client_outages_text(const struct client_actor *a, bool with_bounds, char out[PARTITION_OUTAGES_TEXT_MAX]);
/* Fails the call with `why` and that text. False: this node knows no outage, and the call goes on. */
bool client_refuse_outages(struct client_actor *a, struct client_call *call, const char *why);
/* Fills in the counts of partitions for /metrics. */
void client_count_partitions(const struct client_actor *a, struct metrics_keys *keys);
/* A step: read a key of each of these partitions of the map. It needs all that a write needs: a leader with a majority,
 * a revision from group 0, and no transaction that holds the group. */
void client_probe_partitions(struct client_actor *a, struct client_call *call, size_t first, size_t last);

#endif
