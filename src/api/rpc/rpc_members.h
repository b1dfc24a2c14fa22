/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_members.h: etcd's Cluster service: MemberAdd, MemberRemove, MemberUpdate, MemberPromote, MemberList. Requests
 * become member requests (member_request.h). Answers are made from a configuration. Pure functions.
 *
 * etcd writes peer addresses as URLs. A holdfast node has one TCP address, so exactly one "http://host:port" or
 * "https://host:port" is accepted. The scheme is not stored: the configuration of a node decides about TLS.
 */
#ifndef HOLDFAST_API_RPC_MEMBERS_H
#define HOLDFAST_API_RPC_MEMBERS_H

#include "member_request.h"
#include "rpc_kv.h"

/* Decode requests. ERR_MALFORMED. ERR_MEMBER_URLS: there is not exactly one URL, or it cannot be dialled. For an
 * addition the caller sets out->id. */
MUST_USE enum err rpc_member_list_decode(struct view in, bool *linearizable);
MUST_USE enum err rpc_member_add_decode(struct view in, struct member_request *out);
MUST_USE enum err rpc_member_remove_decode(struct view in, struct member_request *out);
MUST_USE enum err rpc_member_update_decode(struct view in, struct member_request *out);
MUST_USE enum err rpc_member_promote_decode(struct view in, struct member_request *out);

/* Which URLs of an answer begin with https. */
enum { URLS_PLAIN = 0, URLS_PEER_TLS = 1, URLS_CLIENT_TLS = 2 };

/* Encode responses, with `prefix_size` bytes before the message for gRPC's prefix. *size: of the message alone. Free
 * with mem_free. Members are sorted by id, and addresses are written as URLs. Declared members are included, but have
 * no name yet. */
/* Also the answer to MemberRemove, MemberUpdate and MemberPromote, which has the same fields. */
uint8_t *rpc_member_list_encode(const struct response_header *header, const struct configuration *configuration,
                                unsigned schemes, size_t prefix_size, size_t *size);
uint8_t *rpc_member_add_encode(const struct response_header *header, const struct configuration *configuration,
                               const struct member_request *added, unsigned schemes, size_t prefix_size, size_t *size);

#endif
