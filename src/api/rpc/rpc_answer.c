/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_answer.c: see rpc_answer.h. */
#include "rpc_answer.h"

#define ALLOCATION_OVERHEAD_BYTES 32

struct unpack_budget {
    size_t bytes_left;
    bool exceeded;
};

/* Freed memory is not credited, so the budget also bounds the copying when a repeated message is merged. */
static void *budget_alloc(void *context, size_t size)
{
    struct unpack_budget *budget = context;
    if (size + ALLOCATION_OVERHEAD_BYTES > budget->bytes_left) {
        budget->exceeded = true;
        return NULL;
    }
    budget->bytes_left -= size + ALLOCATION_OVERHEAD_BYTES;
    return mem_alloc(size);
}

static void budget_free(void *context, void *pointer)
{
    UNUSED(context);
    mem_free(pointer);
}

void *rpc_unpack(const ProtobufCMessageDescriptor *type, struct view in, size_t extra_bytes_max, enum err *error)
{
    struct unpack_budget budget = {.bytes_left = in.size + extra_bytes_max};
    ProtobufCAllocator allocator = {.alloc = budget_alloc, .free = budget_free, .allocator_data = &budget};
    ProtobufCMessage *message = protobuf_c_message_unpack(type, &allocator, in.size, in.data);
    if (message == NULL) {
        *error = budget.exceeded ? ERR_TOO_LARGE : ERR_MALFORMED;
    }
    return message;
}

void rpc_unpacked_free(void *message)
{
    ProtobufCAllocator allocator = {.free = budget_free};
    protobuf_c_message_free_unpacked(message, &allocator);
}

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
