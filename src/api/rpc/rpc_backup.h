/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_backup.h: the messages of GetTimes, GetBackupState, ExportKeys and ReportBackup (holdfast.proto). Pure
 * functions. */
#ifndef HOLDFAST_API_RPC_BACKUP_H
#define HOLDFAST_API_RPC_BACKUP_H

#include "backup_report.h"
#include "rpc_answer.h"

#define RPC_TIME_MARKS_MAX 10000 /* in one answer */

struct report_request {
    uint64_t service_id; /* BACKUP_NO_SERVICE: a verification, or an idle service */
    uint64_t cluster_id;
    bool resign, idle;
    struct backup_call call; /* without its time */
};

/* ERR_MALFORMED */
MUST_USE enum err rpc_get_times_decode(struct view in, struct query *out);
MUST_USE enum err rpc_get_backup_state_decode(struct view in, struct query *out);
/* Also ERR_INVALID: the revision is not positive. */
MUST_USE enum err rpc_export_keys_decode(struct view in, int64_t *revision, uint64_t *bytes_per_second);
/* Adds the keys of a response of ExportKeys to `pairs`. */
MUST_USE enum err rpc_exported_keys_decode(struct view in, struct result *pairs);
/* Also ERR_INVALID: there is no service_id, or one with `idle`, a number is out of range, or a text is too long or no
 * UTF-8. */
MUST_USE enum err rpc_report_backup_decode(struct view in, struct report_request *out);

/* These encode the result of the query or command. Free the messages with mem_free. */
uint8_t *rpc_get_times_encode(const struct response_header *header, const struct result *result, int64_t now_ms,
                              size_t *size);
uint8_t *rpc_get_backup_state_encode(const struct response_header *header, const struct result *result, int64_t now_ms,
                                     size_t *size);
uint8_t *rpc_report_backup_encode(const struct response_header *header, const struct result *result, size_t *size);

/* Room for a field of the type Backup. */
struct rpc_backup {
    struct backup_report texts;
    Holdfast__V1__BackupReport report;
    Holdfast__V1__Backup backup;
};
/* NULL: no service has reported. */
Holdfast__V1__Backup *rpc_backup_of(const struct backup_call *last, const struct backup_ages *ages,
                                    struct rpc_backup *room);

#endif
