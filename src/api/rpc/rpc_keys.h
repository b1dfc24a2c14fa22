/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_keys.h: the messages of holdfast.v1.Keys. A request is read as its equal in the REST interface. */
#ifndef HOLDFAST_API_RPC_KEYS_H
#define HOLDFAST_API_RPC_KEYS_H

#include "api/web/web_rest.h"
#include "rpc_answer.h"

/* *key is borrowed from `in`. ERR_MALFORMED, ERR_KEY_EMPTY; ERR_INVALID: the TTL. */
MUST_USE enum err rpc_share_lease_decode(struct view in, struct view *key, int64_t *ttl_s);
/* out: zeroed; free it with rest_request_free after any result. Errors as above. */
MUST_USE enum err rpc_add_decode(struct view in, struct rest_request *out);

/* The caller frees the message. left_s: -1 if the key does not expire. */
uint8_t *rpc_share_lease_encode(const struct response_header *header, int64_t lease, size_t *size);
uint8_t *rpc_add_encode(const struct response_header *header, const char *counter, int64_t left_s, size_t *size);

#endif
