/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_txn.h: etcd's Txn and Compact: requests become the checked body of a command or query (txn_body.h), results
 * become responses. Pure functions. They do not recurse, however deep a client nests transactions.
 */
#ifndef HOLDFAST_API_RPC_TXN_H
#define HOLDFAST_API_RPC_TXN_H

#include "base.h"
#include "command.h"
#include "rpc_kv.h"

/* Limit for the comparisons and operations of a whole tree, as a multiple of ops_max. etcd limits only each list, and
 * the whole tree by the size of the message. */
#define RPC_TXN_TOTAL_FACTOR 128
/* The same limit if ops_max is large. Each decoded operation takes a few hundred bytes, however small it was. */
#define RPC_TXN_TOTAL_MAX ((size_t)65536)

struct txn_request {
    struct bytes body;     /* owned; as in COMMAND_TXN and QUERY_TXN */
    struct view first_key; /* points into the request */
    size_t pairs_max;      /* txn_pairs_max */
    bool read_only;        /* send it as a query, not as a log entry */
    bool has_ranges;       /* a compare or operation has a range_end */
    bool serializable;     /* read-only and answered without the leader */
};

/*
 * Decode and check a TxnRequest, in etcd's order.
 *
 *   ops_max            etcd's max-txn-ops
 *   request_bytes_max  limit for the encoded command; not for a query
 *
 * ERR_MALFORMED, ERR_TOO_LARGE, and the errors of txn_body_check. On error *out is unchanged; otherwise the caller
 * frees its body.
 */
MUST_USE enum err rpc_txn_decode(struct view in, size_t ops_max, size_t request_bytes_max, struct txn_request *out);

/*
 * Encode a response: first get its size, then write exactly that many bytes. `sizes` carries the sizes of nested
 * answers from the first call to the second. It is zero before the first, and the second frees it.
 */
struct txn_sizes {
    struct txn_node *nodes;
    size_t count, capacity;
};
size_t rpc_txn_size(const struct response_header *header, const struct result *result, struct txn_sizes *sizes);
void rpc_txn_write(const struct response_header *header, const struct result *result, struct txn_sizes *sizes,
                   uint8_t *out);
void rpc_txn_sizes_free(struct txn_sizes *sizes);

/* Compact. ERR_MALFORMED. */
MUST_USE enum err rpc_compact_decode(struct view in, struct command *out);

#endif
