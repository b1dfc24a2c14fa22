/* SPDX-License-Identifier: Apache-2.0 */
/* client_backup.c: GetTimes, GetBackupState and ReportBackup of holdfast.v1.Cluster. Each is one step in group 0. Only
 * the report of an idle backup service needs no step. */
#include "client_methods.h"

#include "api/rpc/rpc_backup.h"
#include "stamp.h"

#include <stdio.h>
#include <string.h>

static const struct rpc_error clock_unknown = {GRPC_UNAVAILABLE,
                                               "holdfast: this node has not compared its clock with the others yet"};
static const struct rpc_error service_too_old = {
    GRPC_FAILED_PRECONDITION,
    "holdfast: a clock has jumped, so a backup service of holdfast 0.3 cannot continue the archive; "
    "upgrade it"};
static const struct rpc_error other_cluster = {GRPC_FAILED_PRECONDITION,
                                               "holdfast: the report is about another cluster"};
static const struct rpc_error bad_report = {
    GRPC_INVALID_ARGUMENT,
    "holdfast: a report needs either a service_id or idle, no negative numbers, a real time and era, "
    "and UTF-8 of at most 255 bytes in node and 2047 in problem"};
_Static_assert(BACKUP_NODE_MAX == 255 && BACKUP_PROBLEM_MAX == 2047, "bad_report has these numbers");

static void ask(struct client_actor *a, struct client_call *call, struct view message,
                enum err (*decode)(struct view in, struct query *out))
{
    struct query query;
    enum err error = decode(message, &query);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call->uncounted = true;
    call_query(a, call, &query);
}

/* ---- GetTimes ------------------------------------------------------------------------------------- */

static void times_message(struct client_actor *a, struct client_call *call, struct view message)
{
    ask(a, call, message, rpc_get_times_decode);
}

static void times_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    if (a->cluster_offset_us == 0) {
        call_fail(a, call, clock_unknown);
        return;
    }
    struct response_header header = call_header(a, result->revision);
    size_t size = 0;
    uint8_t *message = rpc_get_times_encode(&header, result, client_clock_ms(a), &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_get_times_ops = {.message = times_message, .reply = times_reply};

/* ---- GetBackupState ------------------------------------------------------------------------------- */

static void state_message(struct client_actor *a, struct client_call *call, struct view message)
{
    ask(a, call, message, rpc_get_backup_state_decode);
}

static void state_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    if (a->cluster_offset_us == 0) {
        call_fail(a, call, clock_unknown);
        return;
    }
    struct response_header header = call_header(a, result->revision);
    size_t size = 0;
    uint8_t *message = rpc_get_backup_state_encode(&header, result, client_clock_ms(a), &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_get_backup_state_ops = {.message = state_message, .reply = state_reply};

/* ---- ReportBackup --------------------------------------------------------------------------------- */

/* Tells the raft actor of group 0 that this node's backup service has called, and with which problem ("": none). That
 * actor remembers the latest call (cluster/duty_backups.c). */
static void tell_word(const struct client_actor *a, const char *problem, bool is_refusal)
{
    struct raft_backup_word *m = MSG_NEW(struct raft_backup_word, RAFT_BACKUP_WORD, NULL);
    m->is_refusal = is_refusal;
    (void)snprintf(m->problem, sizeof(m->problem), "%s", problem);
    ACTOR_SEND(a->routes.first.raft, m);
}

static void report_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, 0);
    size_t size = 0;
    uint8_t *message = rpc_report_backup_encode(&header, result, &size);
    if (result->succeeded) {
        tell_word(a, "", false);
    }
    call_answer_encoded(a, call, &message, size);
}

/* A service that is refused cannot report that itself, so the node notes the problem for it. */
static void report_denied(struct client_actor *a, struct client_call *call, enum err refusal)
{
    tell_word(a, "the node refuses it, because it does not log in as a user with the role holdfast-backup", true);
    call_fail_with(a, call, refusal);
}

void client_backup_note_failed_login(const struct client_actor *a, const char *user)
{
    if (user[0] != '\0' && strcmp(user, a->config.backup.user) == 0) {
        tell_word(a, "the node refuses the log-in of backup.user; check that user and backup.password_file", true);
    }
}

static void report_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct report_request request;
    struct buffer encoded = {0};
    enum err error = rpc_report_backup_decode(message, &request);
    if (error == ERR_INVALID) {
        call_fail(a, call, bad_report);
        return;
    }
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    if (request.cluster_id != 0 && request.cluster_id != a->state.cluster_id) {
        call_fail(a, call, other_cluster);
        return;
    }
    if (request.idle) {
        tell_word(a, request.call.report.problem, false);
        report_reply(a, call, &(struct result){.succeeded = false});
        return;
    }
    /* Only a service of holdfast 0.3 asks to become the active one without naming the cluster. After a clock has
     * jumped, the archive has stamps with an era (stamp.h), which that version would misread as times. */
    if (request.cluster_id == 0 && !request.call.has_report && a->state.archive_has_eras) {
        tell_word(a, "it is of holdfast 0.3, and a clock has jumped; upgrade it", true);
        call_fail(a, call, service_too_old);
        return;
    }
    request.call.time_ms = client_clock_ms(a);
    if (request.service_id == BACKUP_NO_SERVICE && request.call.report.verified_ms != 0) {
        request.call.report.verified_ms = request.call.time_ms; /* the verifier's clock may be wrong */
    }
    backup_call_encode(&request.call, &encoded);
    const struct command command = {.op = COMMAND_BACKUP,
                                    .flags = request.resign ? COMMAND_RESIGN : 0,
                                    .service_id = request.service_id,
                                    .call = view_of(encoded.data, encoded.size)};
    call_propose(a, call, &command);
    buffer_free(&encoded);
}

const struct call_ops client_report_backup_ops = {
    .needs_leader = true, .message = report_message, .reply = report_reply, .denied = report_denied};
