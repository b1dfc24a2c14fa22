/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_cluster.h: the service holdfast.v1.Cluster (holdfast.proto). Requests become member requests. Answers are made
 * from what the node knows of the cluster. Pure functions.
 */
#ifndef HOLDFAST_API_RPC_CLUSTER_H
#define HOLDFAST_API_RPC_CLUSTER_H

#include "api/plan/stored_keys.h"
#include "backup_report.h"
#include "catch_up.h"
#include "config.h"
#include "certificate_facts.h"
#include "damage.h"
#include "feature.h"
#include "member_request.h"
#include "outlook.h"
#include "rpc_kv.h"
#include "sickness.h"

/* Decode requests. ERR_MALFORMED. ERR_INVALID: the request names no member, or the membership policy is invalid. */
MUST_USE enum err rpc_get_cluster_decode(struct view in, bool *linearizable);
MUST_USE enum err rpc_set_wish_decode(struct view in, struct member_request *out);
MUST_USE enum err rpc_replace_decode(struct view in, struct member_request *out);
MUST_USE enum err rpc_drain_decode(struct view in, struct member_request *out);

/* All borrowed. */
struct cluster_facts {
    const char *cluster; /* name */
    const struct configuration *configuration;
    uint64_t configuration_index, last_log_index;
    bool change_pending;
    uint64_t leader_id; /* 0: unknown */
    char outage[PARTITION_OUTAGES_TEXT_MAX];
    bool awaits_replicas;
    struct alarms alarms;
    char damage[ALARMS_TEXT_MAX];
    const struct cluster_report *report;
    const struct upgrade_report *upgrade;
    const struct sickness_report *sickness;
    struct certificate_facts certificates;
    struct outlook outlook;
    struct balance_plan plan;
    struct backup_call backup;
    struct backup_ages backup_ages;
    const struct catch_up *catch_ups;
    size_t catch_up_count;
    bool partitioned;
};

/* Encode responses, as in rpc_members.h. */
uint8_t *rpc_get_cluster_encode(const struct response_header *header, const struct cluster_facts *facts,
                                size_t prefix_size, size_t *size);
uint8_t *rpc_get_config_encode(const struct response_header *header, const struct config *config,
                               const struct stored_values *stored, size_t *size);
uint8_t *rpc_set_wish_encode(const struct response_header *header, const struct membership_policy *policy,
                             size_t prefix_size, size_t *size);
/* Also for Drain: the two responses have the same fields. */
uint8_t *rpc_replace_encode(const struct response_header *header, const struct cluster_facts *facts, size_t prefix_size,
                            size_t *size);

#endif
