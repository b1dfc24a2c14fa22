/* SPDX-License-Identifier: Apache-2.0 */
/*
 * commands.h: the function of each command of holdfastctl, for the table in commands.c. Each returns an enum cli_exit,
 * with three exceptions. `lock` returns the exit code of the user's command, and `compare` and `doctor` have codes of
 * their own.
 */
#ifndef HOLDFAST_CLI_COMMANDS_H
#define HOLDFAST_CLI_COMMANDS_H

#include "cli/arguments.h"

#define CLI_PERMISSIONS "read|write|readwrite" /* in the order of authpb.Permission.Type */

extern const struct usage_program cli_program;

int command_put(const struct cli_arguments *arguments);
int command_get(const struct cli_arguments *arguments);
int command_add(const struct cli_arguments *arguments);
int command_del(const struct cli_arguments *arguments);
int command_du(const struct cli_arguments *arguments);
int command_export(const struct cli_arguments *arguments);
int command_import(const struct cli_arguments *arguments);
int command_sql(const struct cli_arguments *arguments);
int command_txn(const struct cli_arguments *arguments);
int command_watch(const struct cli_arguments *arguments);
int command_lease_grant(const struct cli_arguments *arguments);
int command_lease_keep_alive(const struct cli_arguments *arguments);
int command_lease_time_to_live(const struct cli_arguments *arguments);
int command_lease_revoke(const struct cli_arguments *arguments);
int command_lease_list(const struct cli_arguments *arguments);
int command_lock(const struct cli_arguments *arguments);
int command_elect(const struct cli_arguments *arguments);
int command_elect_listen(const struct cli_arguments *arguments); /* elect --listen */
int command_status(const struct cli_arguments *arguments);
int command_top(const struct cli_arguments *arguments);
int command_clients(const struct cli_arguments *arguments);
int command_member_list(const struct cli_arguments *arguments);
int command_member_add(const struct cli_arguments *arguments);
int command_member_update(const struct cli_arguments *arguments);
int command_member_promote(const struct cli_arguments *arguments);
int command_member_remove(const struct cli_arguments *arguments);
int command_cluster_move_leader(const struct cli_arguments *arguments);
int command_cluster_status(const struct cli_arguments *arguments);
int command_cluster_scale(const struct cli_arguments *arguments);
int command_cluster_replace(const struct cli_arguments *arguments);
int command_cluster_drain(const struct cli_arguments *arguments);
int command_cluster_undrain(const struct cli_arguments *arguments);
int command_cluster_leave(const struct cli_arguments *arguments);
int command_cluster_remove_after(const struct cli_arguments *arguments);
int command_cluster_plan(const struct cli_arguments *arguments);
int command_cluster_apply(const struct cli_arguments *arguments);
int command_cluster_pause(const struct cli_arguments *arguments);
int command_cluster_resume(const struct cli_arguments *arguments);
int command_partition_list(const struct cli_arguments *arguments);
int command_partition_leaders(const struct cli_arguments *arguments);
int command_partition_plan(const struct cli_arguments *arguments);
int command_partition_apply(const struct cli_arguments *arguments);
int command_partition_split(const struct cli_arguments *arguments);
int command_partition_merge(const struct cli_arguments *arguments);
int command_partition_move(const struct cli_arguments *arguments);
int command_partition_cancel(const struct cli_arguments *arguments);
int command_recover(const struct cli_arguments *arguments);
int command_snapshot_salvage(const struct cli_arguments *arguments);
int command_snapshot_save(const struct cli_arguments *arguments);
int command_snapshot_export(const struct cli_arguments *arguments);
int command_snapshot_status(const struct cli_arguments *arguments);
int command_snapshot_restore(const struct cli_arguments *arguments);
int command_undo(const struct cli_arguments *arguments);
int command_backup_run(const struct cli_arguments *arguments);
int command_backup_list(const struct cli_arguments *arguments);
int command_backup_verify(const struct cli_arguments *arguments);
int command_backup_restore(const struct cli_arguments *arguments);
int command_compact(const struct cli_arguments *arguments);
int command_defrag(const struct cli_arguments *arguments);
int command_hash(const struct cli_arguments *arguments);
int command_compare(const struct cli_arguments *arguments);
int command_doctor(const struct cli_arguments *arguments);
int command_check(const struct cli_arguments *arguments);
int command_config_new(const struct cli_arguments *arguments);
int command_config_bundle(const struct cli_arguments *arguments);
int command_config_from_etcd(const struct cli_arguments *arguments);
int command_config_show(const struct cli_arguments *arguments);
int command_certs_create(const struct cli_arguments *arguments);
int command_certs_client(const struct cli_arguments *arguments);
int command_certs_renew(const struct cli_arguments *arguments);
int command_certs_revoke(const struct cli_arguments *arguments);
int command_certs_list(const struct cli_arguments *arguments);
int command_auth_enable(const struct cli_arguments *arguments);
int command_auth_disable(const struct cli_arguments *arguments);
int command_auth_status(const struct cli_arguments *arguments);
int command_user_add(const struct cli_arguments *arguments);
int command_user_delete(const struct cli_arguments *arguments);
int command_user_get(const struct cli_arguments *arguments);
int command_user_list(const struct cli_arguments *arguments);
int command_user_passwd(const struct cli_arguments *arguments);
int command_user_grant_role(const struct cli_arguments *arguments);
int command_user_revoke_role(const struct cli_arguments *arguments);
int command_role_add(const struct cli_arguments *arguments);
int command_role_delete(const struct cli_arguments *arguments);
int command_role_get(const struct cli_arguments *arguments);
int command_role_list(const struct cli_arguments *arguments);
int command_role_grant_permission(const struct cli_arguments *arguments);
int command_role_revoke_permission(const struct cli_arguments *arguments);
int command_bench(const struct cli_arguments *arguments);

/* The options of single commands or groups (options.h). */
extern const struct usage_set get_options, put_options, compact_options, du_options, top_options, txn_options,
    watch_command_options, lease_options, elect_options, partition_options, archive_options, backup_restore_options,
    check_options, snapshot_restore_options, export_options, files_options, sql_options, config_options, certs_options,
    user_get_options, bench_options, member_options;

#endif
