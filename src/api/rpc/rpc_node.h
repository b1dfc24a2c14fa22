/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_node.h: the answers of Maintenance.Status and grpc.health.v1.Health. Pure functions.
 */
#ifndef HOLDFAST_API_RPC_NODE_H
#define HOLDFAST_API_RPC_NODE_H

#include "base.h"
#include "damage.h"
#include "membership.h"
#include "rpc_kv.h"

/* The facts in an answer to Status, as raft and apply report them. */
struct status_facts {
    uint64_t leader; /* 0: unknown */
    uint64_t commit_index, applied_index, term;
    uint64_t db_file_bytes, db_used_bytes;
    bool is_learner;
    bool low_space;  /* writes that need disk space are refused */
    bool disk_hangs; /* of this member */
    const struct alarms *alarms;
};

enum health { HEALTH_UNKNOWN = 0, HEALTH_SERVING = 1, HEALTH_NOT_SERVING = 2, HEALTH_SERVICE_UNKNOWN = 3 };

/* Decode requests. ERR_MALFORMED. */
MUST_USE enum err rpc_status_decode(struct view in);
/* *known: the request names the service "", which is the whole server. */
MUST_USE enum err rpc_health_decode(struct view in, bool *known);

/* Encode responses, with `prefix_size` bytes before the message for gRPC's prefix. *size: of the message alone. Free
 * with mem_free. */
uint8_t *rpc_status_encode(const struct response_header *header, const struct status_facts *facts, size_t prefix_size,
                           size_t *size);

#define RPC_HEALTH_BYTES 2
void rpc_health_write(enum health health, uint8_t out[RPC_HEALTH_BYTES]);

#endif
