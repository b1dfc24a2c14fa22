/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_routes.c: see web_routes.h.
 */
#include "web_routes.h"

#include "web_target.h"

#include "election.pb-c.h"
#include "holdfast.pb-c.h"
#include "lock.pb-c.h"
#include "rpc.pb-c.h"

#include <string.h>

const struct web_route web_routes[] = {
    {"kv/range", METHOD_RANGE, &etcdserverpb__range_request__descriptor, &etcdserverpb__range_response__descriptor},
    {"kv/put", METHOD_PUT, &etcdserverpb__put_request__descriptor, &etcdserverpb__put_response__descriptor},
    {"kv/deleterange", METHOD_DELETE_RANGE, &etcdserverpb__delete_range_request__descriptor,
     &etcdserverpb__delete_range_response__descriptor},
    {"kv/txn", METHOD_TXN, &etcdserverpb__txn_request__descriptor, &etcdserverpb__txn_response__descriptor},
    {"kv/compaction", METHOD_COMPACT, &etcdserverpb__compaction_request__descriptor,
     &etcdserverpb__compaction_response__descriptor},
    {"watch", METHOD_WATCH, &etcdserverpb__watch_request__descriptor, &etcdserverpb__watch_response__descriptor},
    {"lease/grant", METHOD_LEASE_GRANT, &etcdserverpb__lease_grant_request__descriptor,
     &etcdserverpb__lease_grant_response__descriptor},
    {"lease/revoke", METHOD_LEASE_REVOKE, &etcdserverpb__lease_revoke_request__descriptor,
     &etcdserverpb__lease_revoke_response__descriptor},
    {"lease/keepalive", METHOD_LEASE_KEEPALIVE, &etcdserverpb__lease_keep_alive_request__descriptor,
     &etcdserverpb__lease_keep_alive_response__descriptor},
    {"lease/timetolive", METHOD_LEASE_TIME_TO_LIVE, &etcdserverpb__lease_time_to_live_request__descriptor,
     &etcdserverpb__lease_time_to_live_response__descriptor},
    {"lease/leases", METHOD_LEASE_LEASES, &etcdserverpb__lease_leases_request__descriptor,
     &etcdserverpb__lease_leases_response__descriptor},
    {"kv/lease/revoke", METHOD_LEASE_REVOKE, &etcdserverpb__lease_revoke_request__descriptor,
     &etcdserverpb__lease_revoke_response__descriptor},
    {"kv/lease/timetolive", METHOD_LEASE_TIME_TO_LIVE, &etcdserverpb__lease_time_to_live_request__descriptor,
     &etcdserverpb__lease_time_to_live_response__descriptor},
    {"kv/lease/leases", METHOD_LEASE_LEASES, &etcdserverpb__lease_leases_request__descriptor,
     &etcdserverpb__lease_leases_response__descriptor},
    {"cluster/member/add", METHOD_MEMBER_ADD, &etcdserverpb__member_add_request__descriptor,
     &etcdserverpb__member_add_response__descriptor},
    {"cluster/member/remove", METHOD_MEMBER_REMOVE, &etcdserverpb__member_remove_request__descriptor,
     &etcdserverpb__member_remove_response__descriptor},
    {"cluster/member/update", METHOD_MEMBER_UPDATE, &etcdserverpb__member_update_request__descriptor,
     &etcdserverpb__member_update_response__descriptor},
    {"cluster/member/list", METHOD_MEMBER_LIST, &etcdserverpb__member_list_request__descriptor,
     &etcdserverpb__member_list_response__descriptor},
    {"cluster/member/promote", METHOD_MEMBER_PROMOTE, &etcdserverpb__member_promote_request__descriptor,
     &etcdserverpb__member_promote_response__descriptor},
    {"maintenance/alarm", METHOD_ALARM, &etcdserverpb__alarm_request__descriptor,
     &etcdserverpb__alarm_response__descriptor},
    {"maintenance/status", METHOD_STATUS, &etcdserverpb__status_request__descriptor,
     &etcdserverpb__status_response__descriptor},
    {"maintenance/defragment", METHOD_DEFRAGMENT, &etcdserverpb__defragment_request__descriptor,
     &etcdserverpb__defragment_response__descriptor},
    {"maintenance/hash", METHOD_HASH, &etcdserverpb__hash_request__descriptor,
     &etcdserverpb__hash_response__descriptor},
    {"maintenance/hashkv", METHOD_HASH_KV, &etcdserverpb__hash_kvrequest__descriptor,
     &etcdserverpb__hash_kvresponse__descriptor},
    {"maintenance/snapshot", METHOD_SNAPSHOT, &etcdserverpb__snapshot_request__descriptor,
     &etcdserverpb__snapshot_response__descriptor},
    {"maintenance/transfer-leadership", METHOD_MOVE_LEADER, &etcdserverpb__move_leader_request__descriptor,
     &etcdserverpb__move_leader_response__descriptor},
    {"maintenance/downgrade", METHOD_DOWNGRADE, &etcdserverpb__downgrade_request__descriptor,
     &etcdserverpb__downgrade_response__descriptor},
    {"election/campaign", METHOD_CAMPAIGN, &v3electionpb__campaign_request__descriptor,
     &v3electionpb__campaign_response__descriptor},
    {"election/proclaim", METHOD_PROCLAIM, &v3electionpb__proclaim_request__descriptor,
     &v3electionpb__proclaim_response__descriptor},
    {"election/leader", METHOD_LEADER, &v3electionpb__leader_request__descriptor,
     &v3electionpb__leader_response__descriptor},
    {"election/observe", METHOD_OBSERVE, &v3electionpb__leader_request__descriptor,
     &v3electionpb__leader_response__descriptor},
    {"election/resign", METHOD_RESIGN, &v3electionpb__resign_request__descriptor,
     &v3electionpb__resign_response__descriptor},
    {"lock/lock", METHOD_LOCK, &v3lockpb__lock_request__descriptor, &v3lockpb__lock_response__descriptor},
    {"lock/unlock", METHOD_UNLOCK, &v3lockpb__unlock_request__descriptor, &v3lockpb__unlock_response__descriptor},
    {"cluster", METHOD_GET_CLUSTER, &holdfast__v1__get_cluster_request__descriptor,
     &holdfast__v1__get_cluster_response__descriptor},
    {"cluster/status", METHOD_WATCH_STATUS, &holdfast__v1__watch_status_request__descriptor,
     &holdfast__v1__watch_status_response__descriptor},
    {"cluster/wish", METHOD_SET_WISH, &holdfast__v1__set_wish_request__descriptor,
     &holdfast__v1__set_wish_response__descriptor},
    {"cluster/replace", METHOD_REPLACE, &holdfast__v1__replace_request__descriptor,
     &holdfast__v1__replace_response__descriptor},
    {"cluster/drain", METHOD_DRAIN, &holdfast__v1__drain_request__descriptor,
     &holdfast__v1__drain_response__descriptor},
    {"cluster/partitions", METHOD_GET_PARTITIONS, &holdfast__v1__get_partitions_request__descriptor,
     &holdfast__v1__get_partitions_response__descriptor},
    {"cluster/partitions/change", METHOD_CHANGE_PARTITIONS, &holdfast__v1__change_partitions_request__descriptor,
     &holdfast__v1__change_partitions_response__descriptor},
    {"auth/enable", METHOD_AUTH_ENABLE, &etcdserverpb__auth_enable_request__descriptor,
     &etcdserverpb__auth_enable_response__descriptor},
    {"auth/disable", METHOD_AUTH_DISABLE, &etcdserverpb__auth_disable_request__descriptor,
     &etcdserverpb__auth_disable_response__descriptor},
    {"auth/status", METHOD_AUTH_STATUS, &etcdserverpb__auth_status_request__descriptor,
     &etcdserverpb__auth_status_response__descriptor},
    {"auth/authenticate", METHOD_AUTHENTICATE, &etcdserverpb__authenticate_request__descriptor,
     &etcdserverpb__authenticate_response__descriptor},
    {"auth/user/add", METHOD_AUTH_USER_ADD, &etcdserverpb__auth_user_add_request__descriptor,
     &etcdserverpb__auth_user_add_response__descriptor},
    {"auth/user/get", METHOD_AUTH_USER_GET, &etcdserverpb__auth_user_get_request__descriptor,
     &etcdserverpb__auth_user_get_response__descriptor},
    {"auth/user/list", METHOD_AUTH_USER_LIST, &etcdserverpb__auth_user_list_request__descriptor,
     &etcdserverpb__auth_user_list_response__descriptor},
    {"auth/user/delete", METHOD_AUTH_USER_DELETE, &etcdserverpb__auth_user_delete_request__descriptor,
     &etcdserverpb__auth_user_delete_response__descriptor},
    {"auth/user/changepw", METHOD_AUTH_USER_CHANGE_PASSWORD,
     &etcdserverpb__auth_user_change_password_request__descriptor,
     &etcdserverpb__auth_user_change_password_response__descriptor},
    {"auth/user/grant", METHOD_AUTH_USER_GRANT_ROLE, &etcdserverpb__auth_user_grant_role_request__descriptor,
     &etcdserverpb__auth_user_grant_role_response__descriptor},
    {"auth/user/revoke", METHOD_AUTH_USER_REVOKE_ROLE, &etcdserverpb__auth_user_revoke_role_request__descriptor,
     &etcdserverpb__auth_user_revoke_role_response__descriptor},
    {"auth/role/add", METHOD_AUTH_ROLE_ADD, &etcdserverpb__auth_role_add_request__descriptor,
     &etcdserverpb__auth_role_add_response__descriptor},
    {"auth/role/get", METHOD_AUTH_ROLE_GET, &etcdserverpb__auth_role_get_request__descriptor,
     &etcdserverpb__auth_role_get_response__descriptor},
    {"auth/role/list", METHOD_AUTH_ROLE_LIST, &etcdserverpb__auth_role_list_request__descriptor,
     &etcdserverpb__auth_role_list_response__descriptor},
    {"auth/role/delete", METHOD_AUTH_ROLE_DELETE, &etcdserverpb__auth_role_delete_request__descriptor,
     &etcdserverpb__auth_role_delete_response__descriptor},
    {"auth/role/grant", METHOD_AUTH_ROLE_GRANT_PERMISSION,
     &etcdserverpb__auth_role_grant_permission_request__descriptor,
     &etcdserverpb__auth_role_grant_permission_response__descriptor},
    {"auth/role/revoke", METHOD_AUTH_ROLE_REVOKE_PERMISSION,
     &etcdserverpb__auth_role_revoke_permission_request__descriptor,
     &etcdserverpb__auth_role_revoke_permission_response__descriptor},
};

const size_t web_route_count = ARRAY_COUNT(web_routes);

bool web_route_take_version(struct view *path)
{
    return web_path_take(path, "/v3/") || web_path_take(path, "/v3beta/") || web_path_take(path, "/v3alpha/") ||
           web_path_take(path, "/holdfast/v1/");
}

const struct web_route *web_route_find(struct view path)
{
    for (size_t i = 0; i < web_route_count; i++) {
        if (view_equal(path, view_of_text(web_routes[i].path))) {
            return &web_routes[i];
        }
    }
    return NULL;
}

int web_status_of_error(struct rpc_error error)
{
    static const enum err unknown_user[] = {ERR_USER_EMPTY, ERR_LOGIN_FAILED, ERR_TOKEN_OLD};
    for (size_t i = 0; i < ARRAY_COUNT(unknown_user); i++) {
        if (strcmp(error.text, rpc_error_of(unknown_user[i]).text) == 0) {
            return 401;
        }
    }
    return web_status_of_code(error.code);
}

int web_status_of_code(uint8_t code)
{
    static const int statuses[] = {200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401};
    return code < ARRAY_COUNT(statuses) ? statuses[code] : 500;
}

const char *web_status_text(int status)
{
    switch (status) {
    case 200:
        return "OK";
    case 400:
        return "Bad Request";
    case 401:
        return "Unauthorized";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 409:
        return "Conflict";
    case 429:
        return "Too Many Requests";
    case 499:
        return "Client Closed Request";
    case 501:
        return "Not Implemented";
    case 503:
        return "Service Unavailable";
    case 504:
        return "Gateway Timeout";
    default: /* a number, not an enum */
        return "Internal Server Error";
    }
}

static void write_message(const char *message, struct buffer *out)
{
    json_write_raw(out, "\"message\":");
    json_write_string(out, view_of_text(message));
}

void web_error_body(uint8_t code, const char *message, struct buffer *out)
{
    json_write_raw(out, "{\"error\":");
    json_write_string(out, view_of_text(message));
    json_write_raw(out, ",");
    write_message(message, out);
    json_write_raw(out, ",\"code\":");
    json_write_u64(out, code);
    json_write_raw(out, "}");
}

void web_stream_error(uint8_t code, const char *message, struct buffer *out)
{
    int status = web_status_of_code(code);
    json_write_raw(out, "{\"error\":{\"grpc_code\":");
    json_write_u64(out, code);
    json_write_raw(out, ",\"http_code\":");
    json_write_i64(out, status);
    json_write_raw(out, ",");
    write_message(message, out);
    json_write_raw(out, ",\"http_status\":\"");
    json_write_raw(out, web_status_text(status));
    json_write_raw(out, "\",\"code\":");
    json_write_u64(out, code);
    json_write_raw(out, "}}\n");
}
