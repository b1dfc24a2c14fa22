/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_lock.h: the Lock service (v3lockpb): decodes requests and encodes responses. Pure functions.
 * src/node/client/rpc/client_lock.c implements locks.
 *
 * In etcd the services Lock and Election are clients of its KV service. Errors of that inner client reach the outer one
 * as UNKNOWN, and their own code is lost. rpc_lock_error decides which errors become UNKNOWN here.
 */
#ifndef HOLDFAST_API_RPC_LOCK_H
#define HOLDFAST_API_RPC_LOCK_H

#include "base.h"
#include "rpc_error.h"
#include "rpc_kv.h"

struct lock_request {
    struct view name;
    int64_t lease; /* 0: the node creates one */
};

/* Views in *out point into `in`. ERR_MALFORMED: *out is unchanged. */
MUST_USE enum err rpc_lock_decode(struct view in, struct lock_request *out);
MUST_USE enum err rpc_unlock_decode(struct view in, struct view *key);

size_t rpc_lock_size(const struct response_header *header, struct view key);
void rpc_lock_write(const struct response_header *header, struct view key, uint8_t *out);

/* An error in the request itself becomes UNKNOWN, as in etcd. A temporary error keeps its code, so that clients try
 * again. */
struct rpc_error rpc_lock_error(enum err error);
/* The lease of a waiting call has ended, which deleted the call's key. */
extern const struct rpc_error rpc_error_lock_expired, rpc_error_campaign_expired;

#endif
