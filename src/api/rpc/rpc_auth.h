/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_auth.h: etcd's Auth service: decodes requests and encodes responses. Pure functions. */
#ifndef HOLDFAST_API_RPC_AUTH_H
#define HOLDFAST_API_RPC_AUTH_H

#include "auth.h"
#include "api/method.h"
#include "rpc_kv.h"

/* A request of any method of the service. Views point into the message. */
struct auth_request {
    struct auth_change change; /* kind 0: the method changes nothing, and only the names count */
    struct view password;
    bool needs_hash; /* change.hash must be made from the password */
};

/* ERR_MALFORMED, ERR_AUTH_NAME, ERR_HASH_FORM, ERR_PERMISSION_MISSING. */
MUST_USE enum err rpc_auth_decode(enum method_kind method, struct view in, struct auth_request *out);

/* Each appends a response. */
void rpc_auth_status_encode(const struct response_header *header, const struct auth *auth, struct buffer *out);
void rpc_auth_token_encode(const struct response_header *header, const char *token, struct buffer *out);
/* For UserGet, UserList and RoleList. */
void rpc_auth_names_encode(const struct response_header *header, const struct auth_list *names, struct buffer *out);
void rpc_auth_role_encode(const struct response_header *header, const struct auth_role *role, struct buffer *out);

/* The cancel_reason of a watcher that is refused with this error. etcd's clients compare the text. */
const char *rpc_auth_watch_reason(enum err refusal);

#endif
