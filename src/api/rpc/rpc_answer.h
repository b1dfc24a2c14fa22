/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_answer.h: encodes answers with protobuf-c, with space for a frame's prefix before the message; and the headers of
 * responses. It also decodes requests with protobuf-c. The frequent messages use proto.h instead.
 */
#ifndef HOLDFAST_API_RPC_ANSWER_H
#define HOLDFAST_API_RPC_ANSWER_H

#include "rpc_kv.h"

#include "holdfast.pb-c.h"
#include "rpc.pb-c.h"

/* Memory that a decoded request may take beyond its own size. Two bytes can unpack to a struct of two hundred. */
#define RPC_UNPACK_EXTRA_BYTES ((size_t)64 << 10)

/*
 * Decode a request with protobuf-c, in at most its size plus extra_bytes_max of memory. Free it with rpc_unpacked_free.
 *
 * NULL: *error is ERR_MALFORMED or ERR_TOO_LARGE.
 */
void *rpc_unpack(const ProtobufCMessageDescriptor *type, struct view in, size_t extra_bytes_max, enum err *error);
void rpc_unpacked_free(void *message);

/* Returns `prefix_size` bytes for the caller to fill, then the message. *size: of the message alone. Free with
 * mem_free. */
uint8_t *rpc_pack(const ProtobufCMessage *message, size_t prefix_size, size_t *size);
Etcdserverpb__ResponseHeader rpc_header(const struct response_header *header);
/* The header of answers in holdfast.proto. */
Holdfast__V1__Header rpc_holdfast_header(const struct response_header *header);

#endif
