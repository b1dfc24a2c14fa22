/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_lease.h: etcd's Lease service: requests become commands and queries, results become responses. Pure functions.
 * client_lease.c chooses the ids of leases.
 *
 * TTLs are raised to the minimum here, before they enter the log. The minimum depends on the election timeout, which
 * may differ between nodes while an operator changes it.
 */
#ifndef HOLDFAST_API_RPC_LEASE_H
#define HOLDFAST_API_RPC_LEASE_H

#include "base.h"
#include "command.h"
#include "rpc_kv.h"

#define RPC_LEASE_TTL_MAX_S INT64_C(9000000000) /* etcd's limit */

/* The shortest TTL that is granted: one and a half election timeouts, rounded up to whole seconds, as in etcd. A
 * shorter lease could expire before a new leader has been able to renew it. */
int64_t rpc_lease_ttl_min_s(uint32_t election_timeout_ms);

/*
 * Each decodes a request. ERR_MALFORMED; grant also ERR_LEASE_TTL_TOO_LARGE. On error *out is unchanged.
 *
 * grant: a TTL below ttl_min_s, also zero or a negative one, becomes ttl_min_s. out->lease_id is 0 if the client lets
 * the node choose the id.
 */
MUST_USE enum err rpc_lease_grant_decode(struct view in, int64_t ttl_min_s, struct command *out);
MUST_USE enum err rpc_lease_revoke_decode(struct view in, struct command *out);
MUST_USE enum err rpc_lease_keepalive_decode(struct view in, int64_t *lease_id);
MUST_USE enum err rpc_lease_time_to_live_decode(struct view in, struct query *out);
MUST_USE enum err rpc_lease_leases_decode(struct view in, struct query *out);

/* Encode a response: first get its size, then write exactly that many bytes. */
size_t rpc_lease_grant_size(const struct response_header *header, const struct result *result);
void rpc_lease_grant_write(const struct response_header *header, const struct result *result, uint8_t *out);
size_t rpc_lease_keepalive_size(const struct response_header *header, const struct lease_info *lease);
void rpc_lease_keepalive_write(const struct response_header *header, const struct lease_info *lease, uint8_t *out);
size_t rpc_lease_time_to_live_size(const struct response_header *header, const struct result *result);
void rpc_lease_time_to_live_write(const struct response_header *header, const struct result *result, uint8_t *out);
size_t rpc_lease_leases_size(const struct response_header *header, const struct result *result);
void rpc_lease_leases_write(const struct response_header *header, const struct result *result, uint8_t *out);

#endif
