/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_partitions.h: the answer of holdfast.v1.Cluster/GetPartitions (holdfast.proto), from the map of partitions and
 * what the node knows of the groups. holdfastctl reads the answer as a map again. Also ChangePartitions and
 * LoadPartition. Pure functions.
 */
#ifndef HOLDFAST_API_RPC_PARTITIONS_H
#define HOLDFAST_API_RPC_PARTITIONS_H

#include "holdfast.pb-c.h"
#include "partition_request.h"
#include "rpc_kv.h"
#include "transfer.h"

/* A group, as this node sees it. */
struct partition_facts {
    bool here; /* this node uses a replica of its own */
    bool transferring;
    bool from_hidden, to_hidden; /* the caller may not read the bound, so the answer omits it */
    char progress[PARTITION_PROBLEM_MAX];
    char outage[PARTITION_OUTAGE_TEXT_MAX];
    /* The following fields are 0 if this node reaches no replica of the group. */
    uint64_t leader_id;
    char leader[MEMBER_NAME_MAX + 1];
    uint64_t term, applied_index, last_log_index;
    uint64_t size_bytes, writes_per_second;
    size_t replica_count;
    struct {
        char name[MEMBER_NAME_MAX + 1];
        bool votes;
    } replicas[MEMBERS_MAX];
};

/* ERR_MALFORMED */
MUST_USE enum err rpc_get_partitions_decode(struct view in);
/* facts: one for each partition of the map. Returns `prefix_size` bytes, then the message, as in rpc_answer.h. */
uint8_t *rpc_get_partitions_encode(const struct response_header *header, const struct partition_map *map,
                                   const struct partition_facts *facts, size_t prefix_size, size_t *size);
/* The map in an answer, without founders and transfer. A cluster without partitions has PARTITION_FIRST_NAME. The
 * caller frees *out. ERR_MALFORMED. ERR_PERMISSION_DENIED: a bound is hidden. */
MUST_USE enum err rpc_partitions_map(const Holdfast__V1__GetPartitionsResponse *response, struct partition_map *out);

void rpc_change_partitions_request(const struct partition_request *r, struct buffer *out);
/* ERR_MALFORMED. ERR_INVALID: *problem, a static text, says what is wrong. */
MUST_USE enum err rpc_change_partitions_decode(struct view in, struct partition_request *out, const char **problem);
uint8_t *rpc_change_partitions_encode(const struct response_header *header, uint64_t version, size_t *size);

/* Appends the request to `out` as an encoded step of a load. ERR_MALFORMED. ERR_NOT_FOUND: the map has no such group
 * that awaits this revision. */
MUST_USE enum err rpc_load_partition_decode(struct view in, const struct partition_map *map, uint32_t *group,
                                            struct buffer *out);
uint8_t *rpc_load_partition_encode(const struct response_header *header, const struct transfer_state *state,
                                   char *waits_for, size_t *size);

#endif
