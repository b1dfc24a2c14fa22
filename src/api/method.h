/* SPDX-License-Identifier: Apache-2.0 */
/*
 * method.h: the table of RPC paths: which method a path names, and whether that streams. The table has every path that
 * etcd 3.7 knows. Which methods the node implements is in client_methods.c, so an unimplemented method can be told
 * apart from a wrong path.
 */
#ifndef HOLDFAST_API_METHOD_H
#define HOLDFAST_API_METHOD_H

#include "base.h"

enum method_kind {
    METHOD_RANGE,
    METHOD_RANGE_STREAM,
    METHOD_PUT,
    METHOD_DELETE_RANGE,
    METHOD_TXN,
    METHOD_COMPACT,
    METHOD_WATCH,
    METHOD_LEASE_GRANT,
    METHOD_LEASE_REVOKE,
    METHOD_LEASE_KEEPALIVE,
    METHOD_LEASE_TIME_TO_LIVE,
    METHOD_LEASE_LEASES,
    METHOD_MEMBER_LIST,
    METHOD_MEMBER_ADD,
    METHOD_MEMBER_REMOVE,
    METHOD_MEMBER_UPDATE,
    METHOD_MEMBER_PROMOTE,
    METHOD_STATUS,
    METHOD_ALARM,
    METHOD_DEFRAGMENT,
    METHOD_HASH,
    METHOD_HASH_KV,
    METHOD_SNAPSHOT,
    METHOD_MOVE_LEADER,
    METHOD_DOWNGRADE,
    METHOD_AUTH_STATUS,
    METHOD_AUTHENTICATE,
    METHOD_AUTH_ENABLE,
    METHOD_AUTH_DISABLE,
    METHOD_AUTH_USER_ADD,
    METHOD_AUTH_USER_GET,
    METHOD_AUTH_USER_LIST,
    METHOD_AUTH_USER_DELETE,
    METHOD_AUTH_USER_CHANGE_PASSWORD,
    METHOD_AUTH_USER_GRANT_ROLE,
    METHOD_AUTH_USER_REVOKE_ROLE,
    METHOD_AUTH_ROLE_ADD,
    METHOD_AUTH_ROLE_GET,
    METHOD_AUTH_ROLE_LIST,
    METHOD_AUTH_ROLE_DELETE,
    METHOD_AUTH_ROLE_GRANT_PERMISSION,
    METHOD_AUTH_ROLE_REVOKE_PERMISSION,
    METHOD_CAMPAIGN,
    METHOD_PROCLAIM,
    METHOD_LEADER,
    METHOD_OBSERVE,
    METHOD_RESIGN,
    METHOD_LOCK,
    METHOD_UNLOCK,
    METHOD_GET_CLUSTER,
    METHOD_WATCH_STATUS,
    METHOD_SET_WISH,
    METHOD_REPLACE,
    METHOD_DRAIN,
    METHOD_GET_PARTITIONS,
    METHOD_CHANGE_PARTITIONS,
    METHOD_HEALTH_CHECK,
    METHOD_HEALTH_WATCH,
    METHOD_COUNT
};

struct method {
    enum method_kind kind;
    bool client_streams;
    bool server_streams;
    size_t path_size;
    const char *path; /* "/package.Service/Method" */
};

/* The method of this kind. */
const struct method *method_of_kind(enum method_kind kind);

/* Its path. */
static inline const char *method_path(enum method_kind kind)
{
    return method_of_kind(kind)->path;
}

/* NULL: unknown path. *known_service: the table has other methods of the path's service. */
const struct method *method_find(struct view path, bool *known_service);

#endif
