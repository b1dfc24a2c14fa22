/* SPDX-License-Identifier: Apache-2.0 */
/*
 * method_table.h: every remote procedure call, once. method.[ch] make the enum and the descriptions from this table,
 * and src/node/client/rpc/client_methods.[ch] take the ops from it.
 *
 * X(name, path, streaming, rule, json_path, ops, request, response)
 *
 *   name       the constant of enum method_kind, without METHOD_
 *   path       of gRPC
 *   streaming  UNARY, SERVER_STREAM or BOTH_STREAM
 *   rule       the rights that the method requires: an enum method_rule of method.h
 *   json_path  of the JSON gateway, after "/v3/"; NULL if the gateway does not have the method
 *   ops        the struct call_ops that implements the method in src/node/client
 *   request, response   the message types, as protobuf-c names them in its functions
 *
 * Paths are searched from the top, so frequent methods come first. The metrics list the methods in this order.
 */
#ifndef HOLDFAST_API_METHOD_TABLE_H
#define HOLDFAST_API_METHOD_TABLE_H

#define METHOD_TABLE(X)                                                                                                \
    X(RANGE, "/etcdserverpb.KV/Range", UNARY, RULE_STEPS, "kv/range", client_range_ops, etcdserverpb__range_request,   \
      etcdserverpb__range_response)                                                                                    \
    X(RANGE_STREAM, "/etcdserverpb.KV/RangeStream", SERVER_STREAM, RULE_STEPS, NULL, client_range_stream_ops,          \
      etcdserverpb__range_request, etcdserverpb__range_stream_response)                                                \
    X(PUT, "/etcdserverpb.KV/Put", UNARY, RULE_STEPS, "kv/put", client_put_ops, etcdserverpb__put_request,             \
      etcdserverpb__put_response)                                                                                      \
    X(DELETE_RANGE, "/etcdserverpb.KV/DeleteRange", UNARY, RULE_STEPS, "kv/deleterange", client_delete_range_ops,      \
      etcdserverpb__delete_range_request, etcdserverpb__delete_range_response)                                         \
    X(TXN, "/etcdserverpb.KV/Txn", UNARY, RULE_STEPS, "kv/txn", client_txn_ops, etcdserverpb__txn_request,             \
      etcdserverpb__txn_response)                                                                                      \
    X(COMPACT, "/etcdserverpb.KV/Compact", UNARY, RULE_CLUSTER, "kv/compaction", client_compact_ops,                   \
      etcdserverpb__compaction_request, etcdserverpb__compaction_response)                                             \
    X(WATCH, "/etcdserverpb.Watch/Watch", BOTH_STREAM, RULE_WATCH, "watch", client_watch_ops,                          \
      etcdserverpb__watch_request, etcdserverpb__watch_response)                                                       \
    X(LEASE_GRANT, "/etcdserverpb.Lease/LeaseGrant", UNARY, RULE_STEPS, "lease/grant", client_lease_grant_ops,         \
      etcdserverpb__lease_grant_request, etcdserverpb__lease_grant_response)                                           \
    X(LEASE_REVOKE, "/etcdserverpb.Lease/LeaseRevoke", UNARY, RULE_STEPS, "lease/revoke", client_lease_revoke_ops,     \
      etcdserverpb__lease_revoke_request, etcdserverpb__lease_revoke_response)                                         \
    X(LEASE_KEEPALIVE, "/etcdserverpb.Lease/LeaseKeepAlive", BOTH_STREAM, RULE_RENEW, "lease/keepalive",               \
      client_lease_keepalive_ops, etcdserverpb__lease_keep_alive_request, etcdserverpb__lease_keep_alive_response)     \
    X(LEASE_TIME_TO_LIVE, "/etcdserverpb.Lease/LeaseTimeToLive", UNARY, RULE_STEPS, "lease/timetolive",                \
      client_lease_time_to_live_ops, etcdserverpb__lease_time_to_live_request,                                         \
      etcdserverpb__lease_time_to_live_response)                                                                       \
    X(LEASE_LEASES, "/etcdserverpb.Lease/LeaseLeases", UNARY, RULE_STEPS, "lease/leases", client_lease_leases_ops,     \
      etcdserverpb__lease_leases_request, etcdserverpb__lease_leases_response)                                         \
    X(MEMBER_LIST, "/etcdserverpb.Cluster/MemberList", UNARY, RULE_STATUS, "cluster/member/list",                      \
      client_member_list_ops, etcdserverpb__member_list_request, etcdserverpb__member_list_response)                   \
    X(MEMBER_ADD, "/etcdserverpb.Cluster/MemberAdd", UNARY, RULE_CLUSTER, "cluster/member/add", client_member_add_ops, \
      etcdserverpb__member_add_request, etcdserverpb__member_add_response)                                             \
    X(MEMBER_REMOVE, "/etcdserverpb.Cluster/MemberRemove", UNARY, RULE_CLUSTER, "cluster/member/remove",               \
      client_member_remove_ops, etcdserverpb__member_remove_request, etcdserverpb__member_remove_response)             \
    X(MEMBER_UPDATE, "/etcdserverpb.Cluster/MemberUpdate", UNARY, RULE_CLUSTER, "cluster/member/update",               \
      client_member_update_ops, etcdserverpb__member_update_request, etcdserverpb__member_update_response)             \
    X(MEMBER_PROMOTE, "/etcdserverpb.Cluster/MemberPromote", UNARY, RULE_CLUSTER, "cluster/member/promote",            \
      client_member_promote_ops, etcdserverpb__member_promote_request, etcdserverpb__member_promote_response)          \
    X(STATUS, "/etcdserverpb.Maintenance/Status", UNARY, RULE_STATUS, "maintenance/status", client_status_ops,         \
      etcdserverpb__status_request, etcdserverpb__status_response)                                                     \
    X(ALARM, "/etcdserverpb.Maintenance/Alarm", UNARY, RULE_ALARM, "maintenance/alarm", client_alarm_ops,              \
      etcdserverpb__alarm_request, etcdserverpb__alarm_response)                                                       \
    X(DEFRAGMENT, "/etcdserverpb.Maintenance/Defragment", UNARY, RULE_ROOT, "maintenance/defragment",                  \
      client_defragment_ops, etcdserverpb__defragment_request, etcdserverpb__defragment_response)                      \
    X(HASH, "/etcdserverpb.Maintenance/Hash", UNARY, RULE_BACKUP, "maintenance/hash", client_hash_ops,                 \
      etcdserverpb__hash_request, etcdserverpb__hash_response)                                                         \
    X(HASH_KV, "/etcdserverpb.Maintenance/HashKV", UNARY, RULE_BACKUP, "maintenance/hashkv", client_hash_kv_ops,       \
      etcdserverpb__hash_kvrequest, etcdserverpb__hash_kvresponse)                                                     \
    X(SNAPSHOT, "/etcdserverpb.Maintenance/Snapshot", SERVER_STREAM, RULE_BACKUP, "maintenance/snapshot",              \
      client_snapshot_ops, etcdserverpb__snapshot_request, etcdserverpb__snapshot_response)                            \
    X(MOVE_LEADER, "/etcdserverpb.Maintenance/MoveLeader", UNARY, RULE_LEADER, "maintenance/transfer-leadership",      \
      client_move_leader_ops, etcdserverpb__move_leader_request, etcdserverpb__move_leader_response)                   \
    X(DOWNGRADE, "/etcdserverpb.Maintenance/Downgrade", UNARY, RULE_ROOT, "maintenance/downgrade",                     \
      client_downgrade_ops, etcdserverpb__downgrade_request, etcdserverpb__downgrade_response)                         \
    X(AUTH_STATUS, "/etcdserverpb.Auth/AuthStatus", UNARY, RULE_OPEN, "auth/status", client_auth_question_ops,         \
      etcdserverpb__auth_status_request, etcdserverpb__auth_status_response)                                           \
    X(AUTHENTICATE, "/etcdserverpb.Auth/Authenticate", UNARY, RULE_OPEN, "auth/authenticate", client_authenticate_ops, \
      etcdserverpb__authenticate_request, etcdserverpb__authenticate_response)                                         \
    X(AUTH_ENABLE, "/etcdserverpb.Auth/AuthEnable", UNARY, RULE_ROOT, "auth/enable", client_auth_change_ops,           \
      etcdserverpb__auth_enable_request, etcdserverpb__auth_enable_response)                                           \
    X(AUTH_DISABLE, "/etcdserverpb.Auth/AuthDisable", UNARY, RULE_ROOT, "auth/disable", client_auth_change_ops,        \
      etcdserverpb__auth_disable_request, etcdserverpb__auth_disable_response)                                         \
    X(AUTH_USER_ADD, "/etcdserverpb.Auth/UserAdd", UNARY, RULE_ROOT, "auth/user/add", client_auth_change_ops,          \
      etcdserverpb__auth_user_add_request, etcdserverpb__auth_user_add_response)                                       \
    X(AUTH_USER_GET, "/etcdserverpb.Auth/UserGet", UNARY, RULE_USER, "auth/user/get", client_auth_question_ops,        \
      etcdserverpb__auth_user_get_request, etcdserverpb__auth_user_get_response)                                       \
    X(AUTH_USER_LIST, "/etcdserverpb.Auth/UserList", UNARY, RULE_ROOT, "auth/user/list", client_auth_question_ops,     \
      etcdserverpb__auth_user_list_request, etcdserverpb__auth_user_list_response)                                     \
    X(AUTH_USER_DELETE, "/etcdserverpb.Auth/UserDelete", UNARY, RULE_ROOT, "auth/user/delete", client_auth_change_ops, \
      etcdserverpb__auth_user_delete_request, etcdserverpb__auth_user_delete_response)                                 \
    X(AUTH_USER_CHANGE_PASSWORD, "/etcdserverpb.Auth/UserChangePassword", UNARY, RULE_ROOT, "auth/user/changepw",      \
      client_auth_change_ops, etcdserverpb__auth_user_change_password_request,                                         \
      etcdserverpb__auth_user_change_password_response)                                                                \
    X(AUTH_USER_GRANT_ROLE, "/etcdserverpb.Auth/UserGrantRole", UNARY, RULE_ROOT, "auth/user/grant",                   \
      client_auth_change_ops, etcdserverpb__auth_user_grant_role_request, etcdserverpb__auth_user_grant_role_response) \
    X(AUTH_USER_REVOKE_ROLE, "/etcdserverpb.Auth/UserRevokeRole", UNARY, RULE_ROOT, "auth/user/revoke",                \
      client_auth_change_ops, etcdserverpb__auth_user_revoke_role_request,                                             \
      etcdserverpb__auth_user_revoke_role_response)                                                                    \
    X(AUTH_ROLE_ADD, "/etcdserverpb.Auth/RoleAdd", UNARY, RULE_ROOT, "auth/role/add", client_auth_change_ops,          \
      etcdserverpb__auth_role_add_request, etcdserverpb__auth_role_add_response)                                       \
    X(AUTH_ROLE_GET, "/etcdserverpb.Auth/RoleGet", UNARY, RULE_USER, "auth/role/get", client_auth_question_ops,        \
      etcdserverpb__auth_role_get_request, etcdserverpb__auth_role_get_response)                                       \
    X(AUTH_ROLE_LIST, "/etcdserverpb.Auth/RoleList", UNARY, RULE_ROOT, "auth/role/list", client_auth_question_ops,     \
      etcdserverpb__auth_role_list_request, etcdserverpb__auth_role_list_response)                                     \
    X(AUTH_ROLE_DELETE, "/etcdserverpb.Auth/RoleDelete", UNARY, RULE_ROOT, "auth/role/delete", client_auth_change_ops, \
      etcdserverpb__auth_role_delete_request, etcdserverpb__auth_role_delete_response)                                 \
    X(AUTH_ROLE_GRANT_PERMISSION, "/etcdserverpb.Auth/RoleGrantPermission", UNARY, RULE_ROOT, "auth/role/grant",       \
      client_auth_change_ops, etcdserverpb__auth_role_grant_permission_request,                                        \
      etcdserverpb__auth_role_grant_permission_response)                                                               \
    X(AUTH_ROLE_REVOKE_PERMISSION, "/etcdserverpb.Auth/RoleRevokePermission", UNARY, RULE_ROOT, "auth/role/revoke",    \
      client_auth_change_ops, etcdserverpb__auth_role_revoke_permission_request,                                       \
      etcdserverpb__auth_role_revoke_permission_response)                                                              \
    X(CAMPAIGN, "/v3electionpb.Election/Campaign", UNARY, RULE_STEPS, "election/campaign", client_campaign_ops,        \
      v3electionpb__campaign_request, v3electionpb__campaign_response)                                                 \
    X(PROCLAIM, "/v3electionpb.Election/Proclaim", UNARY, RULE_STEPS, "election/proclaim", client_proclaim_ops,        \
      v3electionpb__proclaim_request, v3electionpb__proclaim_response)                                                 \
    X(LEADER, "/v3electionpb.Election/Leader", UNARY, RULE_STEPS, "election/leader", client_leader_ops,                \
      v3electionpb__leader_request, v3electionpb__leader_response)                                                     \
    X(OBSERVE, "/v3electionpb.Election/Observe", SERVER_STREAM, RULE_STEPS, "election/observe", client_observe_ops,    \
      v3electionpb__leader_request, v3electionpb__leader_response)                                                     \
    X(RESIGN, "/v3electionpb.Election/Resign", UNARY, RULE_STEPS, "election/resign", client_resign_ops,                \
      v3electionpb__resign_request, v3electionpb__resign_response)                                                     \
    X(LOCK, "/v3lockpb.Lock/Lock", UNARY, RULE_STEPS, "lock/lock", client_lock_ops, v3lockpb__lock_request,            \
      v3lockpb__lock_response)                                                                                         \
    X(UNLOCK, "/v3lockpb.Lock/Unlock", UNARY, RULE_STEPS, "lock/unlock", client_unlock_ops, v3lockpb__unlock_request,  \
      v3lockpb__unlock_response)                                                                                       \
    X(GET_CLUSTER, "/holdfast.v1.Cluster/GetCluster", UNARY, RULE_USER, "cluster", client_get_cluster_ops,             \
      holdfast__v1__get_cluster_request, holdfast__v1__get_cluster_response)                                           \
    X(WATCH_STATUS, "/holdfast.v1.Cluster/WatchStatus", SERVER_STREAM, RULE_USER, "cluster/status",                    \
      client_watch_status_ops, holdfast__v1__watch_status_request, holdfast__v1__watch_status_response)                \
    X(GET_HISTORY, "/holdfast.v1.Cluster/GetHistory", UNARY, RULE_USER, "cluster/history", client_survey_ops,          \
      holdfast__v1__get_history_request, holdfast__v1__get_history_response)                                           \
    X(COUNT_KEYS, "/holdfast.v1.Cluster/CountKeys", UNARY, RULE_USER, "cluster/keys", client_count_keys_ops,           \
      holdfast__v1__count_keys_request, holdfast__v1__count_keys_response)                                             \
    X(GET_LOAD, "/holdfast.v1.Cluster/GetLoad", UNARY, RULE_ROOT, "cluster/load", client_survey_ops,                   \
      holdfast__v1__get_load_request, holdfast__v1__get_load_response)                                                 \
    X(GET_CLIENTS, "/holdfast.v1.Cluster/GetClients", UNARY, RULE_ROOT, "cluster/clients", client_survey_ops,          \
      holdfast__v1__get_clients_request, holdfast__v1__get_clients_response)                                           \
    X(CLOSE_CLIENT, "/holdfast.v1.Cluster/CloseClient", UNARY, RULE_ROOT, "cluster/clients/close", client_survey_ops,  \
      holdfast__v1__close_client_request, holdfast__v1__close_client_response)                                         \
    X(GET_EVENTS, "/holdfast.v1.Cluster/GetEvents", UNARY, RULE_ROOT, "cluster/events", client_survey_ops,             \
      holdfast__v1__get_events_request, holdfast__v1__get_events_response)                                             \
    X(SET_WISH, "/holdfast.v1.Cluster/SetWish", UNARY, RULE_CLUSTER, "cluster/wish", client_set_wish_ops,              \
      holdfast__v1__set_wish_request, holdfast__v1__set_wish_response)                                                 \
    X(REPLACE, "/holdfast.v1.Cluster/Replace", UNARY, RULE_CLUSTER, "cluster/replace", client_replace_ops,             \
      holdfast__v1__replace_request, holdfast__v1__replace_response)                                                   \
    X(DRAIN, "/holdfast.v1.Cluster/Drain", UNARY, RULE_CLUSTER, "cluster/drain", client_drain_ops,                     \
      holdfast__v1__drain_request, holdfast__v1__drain_response)                                                       \
    X(GET_PARTITIONS, "/holdfast.v1.Cluster/GetPartitions", UNARY, RULE_USER, "cluster/partitions",                    \
      client_get_partitions_ops, holdfast__v1__get_partitions_request, holdfast__v1__get_partitions_response)          \
    X(CHANGE_PARTITIONS, "/holdfast.v1.Cluster/ChangePartitions", UNARY, RULE_CLUSTER, "cluster/partitions/change",    \
      client_change_partitions_ops, holdfast__v1__change_partitions_request, holdfast__v1__change_partitions_response) \
    X(LOAD_PARTITION, "/holdfast.v1.Cluster/LoadPartition", UNARY, RULE_ROOT, NULL, client_load_partition_ops,         \
      holdfast__v1__load_partition_request, holdfast__v1__load_partition_response)                                     \
    X(RECOVER, "/holdfast.v1.Cluster/Recover", UNARY, RULE_ROOT, NULL, client_recover_ops,                             \
      holdfast__v1__recover_request, holdfast__v1__recover_response)                                                   \
    X(CHECK, "/holdfast.v1.Cluster/Check", UNARY, RULE_ROOT, "cluster/check", client_check_ops,                        \
      holdfast__v1__check_request, holdfast__v1__check_response)                                                       \
    X(EXAMINE, "/holdfast.v1.Cluster/Examine", UNARY, RULE_USER, "cluster/examine", client_examine_ops,                \
      holdfast__v1__examine_request, holdfast__v1__examine_response)                                                   \
    X(DIAGNOSE, "/holdfast.v1.Cluster/Diagnose", UNARY, RULE_USER, "cluster/diagnose", client_diagnose_ops,            \
      holdfast__v1__diagnose_request, holdfast__v1__diagnose_response)                                                 \
    X(PLAN, "/holdfast.v1.Cluster/Plan", UNARY, RULE_USER, "cluster/plan", client_plan_ops,                            \
      holdfast__v1__plan_request, holdfast__v1__plan_response)                                                         \
    X(ASK_MEMBER, "/holdfast.v1.Cluster/AskMember", UNARY, RULE_USER, "cluster/member/ask", client_ask_member_ops,     \
      holdfast__v1__member_request, holdfast__v1__member_response)                                                     \
    X(TELL_MEMBER, "/holdfast.v1.Cluster/TellMember", UNARY, RULE_LEADER, "cluster/member/tell",                       \
      client_ask_member_ops, holdfast__v1__member_request, holdfast__v1__member_response)                              \
    X(WATCH_MEMBERS, "/holdfast.v1.Cluster/WatchMembers", SERVER_STREAM, RULE_USER, "cluster/member/watch",            \
      client_watch_members_ops, holdfast__v1__watch_members_request, holdfast__v1__watch_members_response)             \
    X(GET_CONFIG, "/holdfast.v1.Cluster/GetConfig", UNARY, RULE_ROOT, "cluster/config", client_get_config_ops,         \
      holdfast__v1__get_config_request, holdfast__v1__get_config_response)                                             \
    X(GET_SIZES, "/holdfast.v1.Cluster/GetSizes", UNARY, RULE_STEPS, "cluster/sizes", client_get_sizes_ops,            \
      holdfast__v1__get_sizes_request, holdfast__v1__get_sizes_response)                                               \
    X(LOG_OUT, "/holdfast.v1.Cluster/LogOut", UNARY, RULE_USER, "auth/logout", client_log_out_ops,                     \
      holdfast__v1__log_out_request, holdfast__v1__log_out_response)                                                   \
    X(SHARE_LEASE, "/holdfast.v1.Keys/ShareLease", UNARY, RULE_KEY, NULL, client_share_lease_ops,                      \
      holdfast__v1__share_lease_request, holdfast__v1__share_lease_response)                                           \
    X(ADD, "/holdfast.v1.Keys/Add", UNARY, RULE_STEPS, NULL, client_add_ops, holdfast__v1__add_request,                \
      holdfast__v1__add_response)                                                                                      \
    X(GET_TIMES, "/holdfast.v1.Cluster/GetTimes", UNARY, RULE_USER, "cluster/times", client_get_times_ops,             \
      holdfast__v1__get_times_request, holdfast__v1__get_times_response)                                               \
    X(GET_BACKUP_STATE, "/holdfast.v1.Cluster/GetBackupState", UNARY, RULE_BACKUP, "backup/state",                     \
      client_get_backup_state_ops, holdfast__v1__get_backup_state_request, holdfast__v1__get_backup_state_response)    \
    X(EXPORT_KEYS, "/holdfast.v1.Cluster/ExportKeys", SERVER_STREAM, RULE_BACKUP, NULL, client_export_keys_ops,        \
      holdfast__v1__export_keys_request, etcdserverpb__range_stream_response)                                          \
    X(REPORT_BACKUP, "/holdfast.v1.Cluster/ReportBackup", UNARY, RULE_BACKUP, "backup/report",                         \
      client_report_backup_ops, holdfast__v1__report_backup_request, holdfast__v1__report_backup_response)             \
    X(HEALTH_CHECK, "/grpc.health.v1.Health/Check", UNARY, RULE_OPEN, NULL, client_health_check_ops,                   \
      grpc__health__v1__health_check_request, grpc__health__v1__health_check_response)                                 \
    X(HEALTH_WATCH, "/grpc.health.v1.Health/Watch", SERVER_STREAM, RULE_OPEN, NULL, client_health_watch_ops,           \
      grpc__health__v1__health_check_request, grpc__health__v1__health_check_response)

#endif
