/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_error.h: converts holdfast's errors into what an etcd client receives: a gRPC code and etcd's exact text. Clients
 * compare the texts, so these are part of the interface.
 */
#ifndef HOLDFAST_API_RPC_ERROR_H
#define HOLDFAST_API_RPC_ERROR_H

#include "base.h"
#include "api/method.h"

struct rpc_error {
    uint8_t code; /* gRPC's; net/grpc.h names them */
    const char *text;
};

/* The answer for an error; {0, ""} for OK. An error that etcd has no text for becomes UNKNOWN with holdfast's text. */
struct rpc_error rpc_error_of(enum err error);

/*
 * If the error says that this node is full, and another node could serve the method, the result is UNAVAILABLE. That is
 * the only code after which etcd's Go client retries a read or resumes its watches.
 * Other errors are returned unchanged.
 *
 *   method  NULL: the request is no RPC
 */
struct rpc_error rpc_error_for_method(const struct method *method, struct rpc_error error);

/* Should the answer say which node to ask instead? Its metadata RPC_LEADER_FIELD then has the leader's client
 * address. */
bool rpc_error_names_leader(struct rpc_error error);
#define RPC_LEADER_FIELD "holdfast-leader"

/* The text of ERR_PARTITION_DOWN varies, because it names the partition. It always ends like this. */
#define RPC_NOT_EXECUTED   "; the request was not executed and is safe to retry"
#define RPC_ERROR_TEXT_MAX 256
bool rpc_error_is_partition_down(const char *text);

/* The client's own deadline has passed. */
extern const struct rpc_error rpc_error_deadline;
/* The request is not valid protobuf. */
extern const struct rpc_error rpc_error_unmarshal;
/* A unary call ended without a message. */
extern const struct rpc_error rpc_error_no_message;
/* A unary call ended in the middle of its message. */
extern const struct rpc_error rpc_error_cut_message;
/* The limit client.streams_max is reached. */
extern const struct rpc_error rpc_error_too_many_streams;
/* ERR_OVERLOAD for a request that another node could serve. It needs its own text, because the Go client derives the
 * code from any text that it knows. */
extern const struct rpc_error rpc_error_busy;
/* The answer is larger than a gRPC message can be. */
extern const struct rpc_error rpc_error_large_answer;
/* RangeStream does not support a sort order or limits for revisions. */
extern const struct rpc_error rpc_error_stream_order;
extern const struct rpc_error rpc_error_stream_filter;
/* The header exceeds client.header_bytes_max. */
extern const struct rpc_error rpc_error_large_header;
/* grpc.health.v1 was asked for an unknown service. */
extern const struct rpc_error rpc_error_unknown_health_service;

#endif
