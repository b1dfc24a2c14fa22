/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_answer.c: see rpc_answer.h. */
#include "rpc_answer.h"

uint8_t *rpc_pack(const ProtobufCMessage *message, size_t prefix_size, size_t *size)
{
    *size = protobuf_c_message_get_packed_size(message);
    uint8_t *out = mem_alloc(prefix_size + *size);
    (void)protobuf_c_message_pack(message, out + prefix_size);
    return out;
}

Etcdserverpb__ResponseHeader rpc_header(const struct response_header *header)
{
    Etcdserverpb__ResponseHeader out = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    out.cluster_id = header->cluster_id;
    out.member_id = header->member_id;
    out.revision = header->revision;
    out.raft_term = header->raft_term;
    return out;
}

Holdfast__V1__Header rpc_holdfast_header(const struct response_header *header)
{
    Holdfast__V1__Header out = HOLDFAST__V1__HEADER__INIT;
    out.cluster_id = header->cluster_id;
    out.member_id = header->member_id;
    out.raft_term = header->raft_term;
    return out;
}
