/* SPDX-License-Identifier: Apache-2.0 */
/* message.c: see message.h. */
#include "message.h"

ProtobufCBinaryData cli_binary(struct view v)
{
    union {
        const uint8_t *borrowed;
        uint8_t *bytes; /* protobuf-c only reads it, but its type lacks const */
    } data = {.borrowed = v.data};
    return (ProtobufCBinaryData){.len = v.size, .data = data.bytes};
}

struct view cli_view(const ProtobufCBinaryData *b)
{
    return view_of(b->data, b->len);
}

int64_t cli_revision_of(const Etcdserverpb__ResponseHeader *header)
{
    return header == NULL ? 0 : header->revision;
}

void cli_pack(const ProtobufCMessage *message, struct buffer *out)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    /* Reserve room even for an empty message, so that `data` is not NULL: NULL would mean that there is no message. */
    (void)protobuf_c_message_pack(message, buffer_extend(out, size + 1));
    out->size--;
}

void *cli_unpack(enum method_kind method, struct view body)
{
    return protobuf_c_message_unpack(method_of_kind(method)->response, NULL, body.size, body.data);
}

ProtobufCMessage *cli_unpack_request(enum method_kind method, struct view packed)
{
    ProtobufCMessage *request =
        protobuf_c_message_unpack(method_of_kind(method)->request, NULL, packed.size, packed.data);
    ASSERT(request != NULL);
    return request;
}

void cli_free(void *message)
{
    if (message != NULL) {
        protobuf_c_message_free_unpacked(message, NULL);
    }
}
