/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_answer.h: encodes answers with protobuf-c, with space for a frame's prefix before the message; and the headers of
 * responses. The frequent answers are encoded with proto.h instead.
 */
#ifndef HOLDFAST_API_RPC_ANSWER_H
#define HOLDFAST_API_RPC_ANSWER_H

#include "rpc_kv.h"

#include "holdfast.pb-c.h"
#include "rpc.pb-c.h"

/* Returns `prefix_size` bytes for the caller to fill, then the message. *size: of the message alone. Free with
 * mem_free. */
uint8_t *rpc_pack(const ProtobufCMessage *message, size_t prefix_size, size_t *size);
Etcdserverpb__ResponseHeader rpc_header(const struct response_header *header);
/* The header of answers in holdfast.proto. */
Holdfast__V1__Header rpc_holdfast_header(const struct response_header *header);

#endif
