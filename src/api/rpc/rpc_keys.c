/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_keys.c: see rpc_keys.h. */
#include "rpc_keys.h"

#include "api/web/web_target.h"
#include "proto.h"
#include "shared_lease.h"

static enum err check_key(struct view key, int64_t ttl_s)
{
    if (key.size == 0) {
        return ERR_KEY_EMPTY;
    }
    return ttl_s >= 0 && ttl_s <= SHARED_LEASE_TTL_MAX_S ? OK : ERR_INVALID;
}

enum err rpc_share_lease_decode(struct view in, struct view *key, int64_t *ttl_s)
{
    enum { SHARE_KEY = 1, SHARE_TTL_S = 2 };
    struct proto_reader r = proto_reader_of(in);
    *key = (struct view){0};
    *ttl_s = 0;
    while (proto_next(&r)) {
        if (r.field == SHARE_KEY) {
            *key = proto_bytes(&r);
        } else if (r.field == SHARE_TTL_S) {
            *ttl_s = (int64_t)proto_number(&r);
        }
    }
    enum err error = r.failed ? ERR_MALFORMED : check_key(*key, *ttl_s);
    return error == OK && *ttl_s == 0 ? ERR_INVALID : error;
}

enum err rpc_add_decode(struct view in, struct rest_request *out)
{
    enum err error = OK;
    Holdfast__V1__AddRequest *request =
        rpc_unpack(&holdfast__v1__add_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    error = check_key(view_of(request->key.data, request->key.len), request->ttl_s);
    buffer_append(&out->key, request->key.data, request->key.len);
    out->ttl_s = request->ttl_s;
    out->verb = REST_ADD;
    out->addend = request->number;
    buffer_append(&out->idempotency_key, request->idempotency_key.data, request->idempotency_key.len);
    rpc_unpacked_free(request);
    return error;
}

uint8_t *rpc_share_lease_encode(const struct response_header *header, int64_t lease, size_t *size)
{
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__ShareLeaseResponse response;
    holdfast__v1__share_lease_response__init(&response);
    response.header = &head;
    response.lease = lease;
    return rpc_pack(&response.base, 0, size);
}

uint8_t *rpc_add_encode(const struct response_header *header, const char *counter, int64_t left_s, size_t *size)
{
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__AddResponse response;
    holdfast__v1__add_response__init(&response);
    bool is_number = web_number(view_of_text(counter), &response.number);
    ASSERT(is_number); /* the state machine has written it */
    response.header = &head;
    response.ttl_s = left_s;
    response.revision = header->revision;
    return rpc_pack(&response.base, 0, size);
}
