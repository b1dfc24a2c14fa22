/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_sizes.c: see rpc_sizes.h. */
#include "rpc_sizes.h"

#include "sizes.h"

enum err rpc_get_sizes_decode(struct view in, struct query **out)
{
    enum err error = OK;
    Holdfast__V1__GetSizesRequest *request =
        rpc_unpack(&holdfast__v1__get_sizes_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    struct view prefix = view_of(request->prefix.data, request->prefix.len);
    struct view separator = view_of(request->separator.data, request->separator.len);
    struct reader resume = {.data = request->resume.data, .size = request->resume.len};
    uint64_t next_change = resume.size > 0 ? reader_u64(&resume) : 0;
    if (!resume.failed) {
        struct buffer key = {0}, end = {0};
        buffer_append(&key, prefix.data, prefix.size);
        buffer_append(&key, resume.data, resume.size);
        if (key.size == 0) {
            buffer_u8(&key, 0);
        }
        buffer_prefix_end(&end, prefix);
        *out = query_create(&(struct query){.kind = QUERY_SIZES,
                                            .key = view_of(key.data, key.size),
                                            .next_change = next_change,
                                            .prefix_size = prefix.size,
                                            .range_end = view_of(end.data, end.size),
                                            .body = separator.size > 0 ? separator : view_of_text("/")});
        buffer_free(&key);
        buffer_free(&end);
    }
    rpc_unpacked_free(request);
    return resume.failed ? ERR_INVALID : OK;
}

/* Points at the same bytes as `part`, but through `whole`, because the structs of protobuf-c cannot point to constant
 * bytes. */
static ProtobufCBinaryData part_of(const struct bytes *whole, struct view part)
{
    return (ProtobufCBinaryData){.len = part.size,
                                 .data = part.size > 0 ? whole->data + (part.data - whole->data) : NULL};
}

uint8_t *rpc_get_sizes_encode(const struct response_header *header, const struct result *result, size_t *size)
{
    struct bytes message = bytes_copy(result_message(result));
    struct reader in = {.data = message.data, .size = message.size};
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__Size *sizes = NULL;
    size_t count = 0, capacity = 0;
    Holdfast__V1__GetSizesResponse response;
    holdfast__v1__get_sizes_response__init(&response);
    response.header = &head;
    response.resume = part_of(&message, reader_view(&in));
    for (struct folder_size from; folder_size_decode(&in, &from); count++) {
        ARRAY_RESERVE(sizes, capacity, count + 1);
        Holdfast__V1__Size *to = &sizes[count];
        holdfast__v1__size__init(to);
        to->name = part_of(&message, from.name);
        to->folder = from.folder;
        to->keys = from.keys;
        to->live_bytes = from.live_bytes;
        to->history_rows = from.history_rows;
        to->history_bytes = from.history_bytes;
    }
    response.n_sizes = count;
    response.sizes = mem_alloc(count * sizeof(*response.sizes));
    for (size_t i = 0; i < count; i++) {
        response.sizes[i] = &sizes[i];
    }
    uint8_t *out = rpc_pack(&response.base, 0, size);
    mem_free(response.sizes);
    mem_free(sizes);
    bytes_free(&message);
    return out;
}
