/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_kv.h: etcd's KV service: requests become commands and queries, results become responses. Pure functions. The
 * views of a command or query point into the request.
 *
 * These are the checks that etcd makes before it proposes a request, in etcd's order. Checks that need the store (does
 * the lease exist?) happen when the entry is applied.
 */
#ifndef HOLDFAST_API_RPC_KV_H
#define HOLDFAST_API_RPC_KV_H

#include "base.h"
#include "command.h"

/* The header of every response: facts about the node that answers. */
struct response_header {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t raft_term;
    int64_t revision; /* 0: unset, as in answers of the Cluster service */
};

/*
 * Each decodes and checks a request. Views in *out point into `in`.
 *
 *   request_bytes_max  limit for the encoded command; etcd's max-request-bytes
 *
 * ERR_MALFORMED, ERR_KEY_EMPTY; put: ERR_VALUE_PROVIDED, ERR_LEASE_PROVIDED; put and delete: ERR_TOO_LARGE; range:
 * ERR_INVALID_SORT. On error *out is unchanged.
 */
MUST_USE enum err rpc_put_decode(struct view in, size_t request_bytes_max, struct command *out);
MUST_USE enum err rpc_delete_range_decode(struct view in, size_t request_bytes_max, struct command *out);
MUST_USE enum err rpc_range_decode(struct view in, struct query *out);

/* Encode a response: first get its size, then write exactly that many bytes. */
size_t rpc_put_size(const struct response_header *header, const struct result *result);
void rpc_put_write(const struct response_header *header, const struct result *result, uint8_t *out);
size_t rpc_delete_range_size(const struct response_header *header, const struct result *result);
void rpc_delete_range_write(const struct response_header *header, const struct result *result, uint8_t *out);
size_t rpc_range_size(const struct response_header *header, const struct result *result);
void rpc_range_write(const struct response_header *header, const struct result *result, uint8_t *out);

/*
 * Some of the fields of a RangeResponse. A large answer is written in pieces which together are one message: the first
 * has the header, each has pairs, and the last has the totals.
 */
struct range_piece {
    const struct response_header *header; /* NULL: not in this piece */
    const struct result *pairs;           /* NULL: none */
    bool more;
    int64_t count;
};
size_t rpc_range_piece_size(const struct range_piece *piece);
void rpc_range_piece_write(const struct range_piece *piece, uint8_t *out);
/* The size that a pair adds to the message (kv_parts.pair_bytes). */
size_t rpc_range_pair_size(const struct key_value *pair);
/* The response of RangeStream: a piece as an embedded message. */
size_t rpc_range_stream_size(const struct range_piece *piece);
void rpc_range_stream_write(const struct range_piece *piece, uint8_t *out);

/* A response that has only a header, such as those of Compact and Unlock. */
size_t rpc_bare_size(const struct response_header *header);
void rpc_bare_write(const struct response_header *header, uint8_t *out);

#endif
