/* SPDX-License-Identifier: Apache-2.0 */
/* message.h: packs and unpacks the protobuf messages of calls, and converts their fields. */
#ifndef HOLDFAST_CLI_MESSAGE_H
#define HOLDFAST_CLI_MESSAGE_H

#include "api/method.h"
#include "base.h"
#include "rpc.pb-c.h"

/* Both results point to the bytes of the argument. */
ProtobufCBinaryData cli_binary(struct view v);
struct view cli_view(const ProtobufCBinaryData *b);
/* 0 if the answer has no header. */
int64_t cli_revision_of(const Etcdserverpb__ResponseHeader *header);
/* Append the message's bytes. `data` is not NULL afterwards, even if the message is empty. */
void cli_pack(const ProtobufCMessage *message, struct buffer *out);
/* Unpack an answer as the response type of the method (see method_of_kind). NULL: it cannot be read. */
void *cli_unpack(enum method_kind method, struct view body);
/* Unpack a request that this program has encoded itself, for cli_call. */
ProtobufCMessage *cli_unpack_request(enum method_kind method, struct view packed);
/* Free an unpacked message. NULL is allowed. */
void cli_free(void *message);

#endif
