/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_kv_fields.h: parts of etcd's KV messages that several files of src/api read or write. Private to src/api.
 */
#ifndef HOLDFAST_API_RPC_KV_FIELDS_H
#define HOLDFAST_API_RPC_KV_FIELDS_H

#include "proto.h"
#include "rpc_kv.h"

enum header_field { HEADER_CLUSTER_ID = 1, HEADER_MEMBER_ID, HEADER_REVISION, HEADER_RAFT_TERM };

enum key_value_field {
    KEY_VALUE_KEY = 1,
    KEY_VALUE_CREATE_REVISION,
    KEY_VALUE_MOD_REVISION,
    KEY_VALUE_VERSION,
    KEY_VALUE_VALUE,
    KEY_VALUE_LEASE,
};

enum { RESPONSE_HEADER = 1 };

/* Read the fields of a request into *out, which may have fields already. Nothing is checked: an enum may have any
 * number. Views point into `in`. False: malformed. */
MUST_USE bool kv_fields_put(struct view in, struct command *out);
MUST_USE bool kv_fields_delete_range(struct view in, struct command *out);
MUST_USE bool kv_fields_range(struct view in, struct query *out);

/* Write a header as field 1, or a pair as the given field. Sizes are those of the content alone. */
size_t rpc_header_size(const struct response_header *header);
uint8_t *rpc_header_put(uint8_t *out, const struct response_header *header);
size_t rpc_key_value_size(const struct key_value *kv);
uint8_t *rpc_key_value_put(uint8_t *out, unsigned field, const struct key_value *kv);

/* Writes a KeyValue without a tag and a length before it. That takes rpc_key_value_size bytes. */
static inline uint8_t *rpc_key_value_fields_put(uint8_t *out, const struct key_value *kv)
{
    out = proto_bytes_put(out, KEY_VALUE_KEY, kv->key);
    out = proto_uint_put(out, KEY_VALUE_CREATE_REVISION, (uint64_t)kv->create_revision);
    out = proto_uint_put(out, KEY_VALUE_MOD_REVISION, (uint64_t)kv->mod_revision);
    out = proto_uint_put(out, KEY_VALUE_VERSION, (uint64_t)kv->version);
    out = proto_bytes_put(out, KEY_VALUE_VALUE, kv->value);
    return proto_uint_put(out, KEY_VALUE_LEASE, (uint64_t)kv->lease);
}

#endif
