/* SPDX-License-Identifier: Apache-2.0 */
/*
 * service.c: the loop of the backup service. Each node runs one, which talks only to that node.
 *
 * The cluster says which service is active (ReportBackup). The others ask every second whether that place is vacant. Safety does not
 * rest on this election: files of two active services do not harm each other (catalog.h).
 *
 * The active service archives changes in this loop (archiver.h). It runs at most one job beside it: a full copy, the removal of old
 * files after that, or a verification. Each kind of work keeps its last problem, until it succeeds. The cluster shows that problem.
 */
#include "service.h"

#include "cli/output/wall_time.h"
#include "full_copy.h"
#include "job.h"
#include "retention.h"
#include "verify.h"

#include <poll.h>
#include <signal.h>
#include <string.h>

#define TURN_MS            1000
#define REPORT_EVERY_MS    2500 /* the place is vacant after 10 seconds without a report */
#define HAND_OVER_MS       15000 /* it resigns if it archives nothing for so long: the fault may be that of its machine */
#define STAND_BACK_MS      3000 /* then the others have this time to take its place */
#define RETRY_MS_MIN       2000
#define RETRY_MS_MAX       3600000
#define RETRY_COPY_MS_MAX  60000 /* while the archive cannot be restored */
#define REPORT_PROBLEM_MAX 500

/* In the order in which their problems matter. */
enum work { WORK_CHANGES, WORK_COPY, WORK_VERIFY, WORK_PRUNE, WORK_CLUSTER, WORK_KINDS };

static const char *const work_names[WORK_KINDS] = {
    [WORK_CHANGES] = "changes are not archived",        [WORK_COPY] = "the full copy has failed",
    [WORK_VERIFY] = "the verification has failed",      [WORK_PRUNE] = "old backups are not removed",
    [WORK_CLUSTER] = "the service cannot use its node",
};

struct attempt {
    struct problem problem; /* "": the last one has worked */
    uint64_t pause_ms, not_before_ms;
};

struct service {
    const struct cli_arguments *arguments;
    const struct config *config;
    struct cli_session session;
    uint64_t id;
    bool active;
    uint64_t reported_ms;
    uint64_t worked_ms;                /* when archiving changes last had no problem */
    Holdfast__V1__BackupReport report; /* without its texts */
    struct archiver archiver;
    struct attempt attempts[WORK_KINDS];

    struct job job;
    enum work job_kind;
    struct point job_point; /* the end of the chain when the job began, ... */
    uint64_t job_chain;
    int64_t job_revision, job_ms; /* ... the revision that a full copy reads, and the time */
    bool wants_copy, wants_prune;
    bool copies_hurry;  /* compaction has overtaken a copy. Kubernetes compacts every five minutes, and does not wait */
    int64_t checked_ms; /* when a verification last succeeded, also one that could only check SHA-256 */
};

static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    UNUSED(number);
    stopping = 1;
}

/* Logs a problem when it begins, changes or ends. */
static void note(struct service *s, enum work kind, enum err error, const struct problem *problem)
{
    struct problem *last = &s->attempts[kind].problem;
    if (error == OK && last->text[0] != '\0') {
        log_event(LOG_NOTICE, "a problem is over", "was=\"%s\"", work_names[kind]);
        last->text[0] = '\0';
    } else if (error != OK && strcmp(last->text, problem->text) != 0) {
        log_event(LOG_WARNING, work_names[kind], "reason=\"%s\"", problem->text);
        *last = *problem;
    }
}

/* ---- the election -------------------------------------------------------------------------------- */

static void step_down(struct service *s)
{
    log_event(LOG_NOTICE, "backup service is not active", "node=%s", s->config->node);
    job_cancel(&s->job);
    archiver_stop(&s->archiver);
    s->active = s->wants_copy = false;
    memset(s->attempts, 0, WORK_CLUSTER * sizeof(s->attempts[0]));
    s->attempts[WORK_CLUSTER].not_before_ms = grpc_channel_clock_ms() + STAND_BACK_MS;
}

static void explain_refusal(struct problem *problem)
{
    if (strstr(problem->text, "permission denied") != NULL || strstr(problem->text, "user name is empty") != NULL) {
        struct problem said = *problem;
        problem_set(problem,
                    "%s; it needs a user with the role holdfast-backup: set backup.cert_file and backup.key_file, or "
                    "backup.user and backup.password_file",
                    said.text);
    }
}

static enum err claim(struct service *s, struct problem *problem)
{
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    Holdfast__V1__ReportBackupResponse *answer = NULL;
    Holdfast__V1__ReportBackupRequest request = HOLDFAST__V1__REPORT_BACKUP_REQUEST__INIT;
    request.service_id = s->id;
    enum err error = cli_call_silently(&s->session, METHOD_GET_CLUSTER, NULL, &cluster, problem);
    if (error == OK && (cluster->backup == NULL || cluster->backup->vacant)) {
        error = cli_call_silently(&s->session, METHOD_REPORT_BACKUP, &request.base, &answer, problem);
    }
    if (answer != NULL && answer->active && answer->header != NULL) {
        log_event(LOG_NOTICE, "backup service is active", "node=%s to=\"%s\"", s->config->node, s->config->backup.to);
        s->active = true;
        s->worked_ms = grpc_channel_clock_ms();
        s->reported_ms = 0;
        holdfast__v1__backup_report__init(&s->report);
        if (answer->report != NULL) {
            ProtobufCMessage base = s->report.base;
            s->report = *answer->report;
            s->report.base = base;
        }
        s->checked_ms = s->report.verified_ms;
        s->archiver.folder = archive_folder_of(cluster->cluster, answer->header->cluster_id);
    }
    cli_free(cluster);
    cli_free(answer);
    return error;
}

/* The report names a new chain only when it is anchored. Until then the archive cannot restore it. */
static void update_report(struct service *s)
{
    const struct archiver *a = &s->archiver;
    if (a->anchored) {
        s->report.archived_revision = a->through;
        s->report.archived_ms = a->end.time_ms;
        s->report.archived_digest = a->state.digest;
        s->report.full_copy_ms = a->copy_ms;
    }
    if (a->has_chain) {
        s->report.hold_revision = s->job.pid != 0 && s->job_kind == WORK_COPY ? s->job_revision : a->through;
    }
}

static enum err report(struct service *s, bool resign, struct problem *problem)
{
    char node[sizeof(s->config->node)], text[REPORT_PROBLEM_MAX + 1] = "";
    Holdfast__V1__ReportBackupRequest request = HOLDFAST__V1__REPORT_BACKUP_REQUEST__INIT;
    Holdfast__V1__ReportBackupResponse *answer = NULL;
    for (size_t kind = 0; kind < WORK_CLUSTER && text[0] == '\0'; kind++) {
        if (s->attempts[kind].problem.text[0] != '\0') {
            (void)snprintf(text, sizeof(text), "%s: %.450s", work_names[kind], s->attempts[kind].problem.text);
        }
    }
    for (char *at = text; *at != '\0'; at++) { /* the cut may have split a character */
        *at = *at >= ' ' && *at <= '~' ? *at : '?';
    }
    memcpy(node, s->config->node, sizeof(node));
    update_report(s);
    Holdfast__V1__BackupReport sent = s->report;
    sent.verified_ms = 0; /* each verification reports its own result */
    sent.node = node;
    sent.problem = text;
    request.service_id = s->id;
    request.cluster_id = s->archiver.folder.cluster_id;
    request.report = &sent;
    request.resign = resign;
    enum err error = cli_call_silently(&s->session, METHOD_REPORT_BACKUP, &request.base, &answer, problem);
    s->reported_ms = grpc_channel_clock_ms();
    if (error == OK && (!answer->active || resign)) {
        step_down(s);
    } else if (error == OK && answer->report != NULL && answer->report->verified_ms != s->report.verified_ms) {
        s->checked_ms = s->report.verified_ms = answer->report->verified_ms;
    }
    cli_free(answer);
    return error;
}

/* ---- jobs ---------------------------------------------------------------------------------------- */

/* Runs in the child. */
static enum err do_job(void *context, struct problem *problem)
{
    const struct service *s = context;
    struct bucket *bucket = NULL;
    struct verified verified;
    enum err error = bucket_open(&s->config->backup, &bucket, problem);
    if (error == OK && s->job_kind == WORK_COPY) {
        error = full_copy_write(&s->archiver, bucket, s->job_ms, s->copies_hurry, problem);
    } else if (error == OK && s->job_kind == WORK_PRUNE) {
        error = retention_prune(bucket, &s->config->backup, &s->archiver.folder, problem);
    } else if (error == OK && (error = verify_archive(s->arguments, s->config, bucket, &verified, problem)) == OK) {
        log_event(LOG_NOTICE, verified.restored ? "restore verified" : "files checked, but not restored without a key",
                  "revision=%" PRId64 " files=%zu", verified.point.revision, verified.files);
    }
    bucket_close(&bucket);
    return error;
}

static void end_job(struct service *s, enum err error, const struct problem *problem)
{
    struct archiver *a = &s->archiver;
    struct attempt *attempt = &s->attempts[s->job_kind];
    if (s->job_kind == WORK_COPY && error == OK && s->job_chain == a->chain_number && a->has_chain) {
        a->anchored = true;
        a->copy = s->job_point;
        a->copy_ms = s->job_ms;
        s->wants_copy = s->copies_hurry = false;
        s->wants_prune = true;
    } else if (s->job_kind == WORK_VERIFY && error == OK) {
        s->checked_ms = wall_time_now_ms();
    }
    s->wants_copy = s->wants_copy || (s->job_kind == WORK_VERIFY && error == ERR_CORRUPT);
    s->copies_hurry = s->copies_hurry || (s->job_kind == WORK_COPY && error == ERR_COMPACTED);
    s->wants_prune = s->wants_prune && s->job_kind != WORK_PRUNE; /* after a failure, the next full copy tries again */
    uint64_t most_ms = a->anchored ? RETRY_MS_MAX : RETRY_COPY_MS_MAX;
    attempt->pause_ms = error == OK ? 0 : MIN(MAX(2 * attempt->pause_ms, (uint64_t)RETRY_MS_MIN), most_ms);
    attempt->not_before_ms = grpc_channel_clock_ms() + attempt->pause_ms;
    note(s, s->job_kind, error, problem);
    s->reported_ms = 0;
}

/* Also true if the clock has gone back by more than the period. */
static bool is_older(int64_t time_ms, uint32_t period_s)
{
    int64_t age_ms = wall_time_now_ms() - time_ms;
    return MAX(age_ms, -age_ms) >= (int64_t)period_s * 1000;
}

static bool is_wanted(const struct service *s, enum work kind)
{
    const struct archiver *a = &s->archiver;
    const struct config_backup *settings = &s->config->backup;
    if (grpc_channel_clock_ms() < s->attempts[kind].not_before_ms || !a->has_chain) {
        return false;
    }
    if (kind == WORK_COPY) {
        bool scheduled = is_older(a->copy_ms, settings->full_every_s) && !point_equal(a->copy, a->end);
        return a->state_known && (!a->anchored || s->wants_copy || scheduled);
    }
    if (kind == WORK_VERIFY) {
        return a->anchored && !s->wants_copy && settings->verify_every_s > 0 &&
               is_older(s->checked_ms, settings->verify_every_s);
    }
    return s->wants_prune;
}

/* The kinds take turns, so that a short period of one does not keep the others from running. */
static void start_job(struct service *s)
{
    static const enum work next[WORK_KINDS] = {
        [WORK_COPY] = WORK_PRUNE, [WORK_PRUNE] = WORK_VERIFY, [WORK_VERIFY] = WORK_COPY};
    struct problem problem = {""};
    enum work kind = next[s->job_kind];
    while (kind != s->job_kind && !is_wanted(s, kind)) {
        kind = next[kind];
    }
    if (!is_wanted(s, kind)) {
        return;
    }
    s->job_kind = kind;
    s->job_point = s->archiver.end;
    s->job_chain = s->archiver.chain_number;
    s->job_revision = s->archiver.through;
    s->job_ms = wall_time_now_ms();
    enum err error = job_start(&s->job, do_job, s, &problem);
    if (error != OK) {
        end_job(s, error, &problem);
    }
}

/* ---- the loop ------------------------------------------------------------------------------------ */

static enum err archive_changes(struct service *s, uint64_t due_ms, struct problem *problem)
{
    struct archiver *a = &s->archiver;
    struct point before = a->end;
    enum err error = a->resumed ? OK : archiver_resume(a, &s->report, problem);
    /* A failure of the watch shows again in archiver_write, after the changes so far are written. */
    enum err watch_error = error == OK ? archiver_collect(a, due_ms, problem) : OK;
    UNUSED(watch_error);
    if (error == OK && (stopping || archiver_is_due(a, grpc_channel_clock_ms()))) {
        error = archiver_write(a, problem);
    }
    s->reported_ms = point_equal(before, a->end) ? s->reported_ms : 0;
    return error;
}

/* Returns the result of talking to the cluster. */
static enum err active_turn(struct service *s, uint64_t due_ms, struct problem *problem)
{
    enum err error = archive_changes(s, due_ms, problem);
    note(s, WORK_CHANGES, error, problem);
    if (error == ERR_CLUSTER_MISMATCH) {
        step_down(s);
        return OK;
    }
    s->worked_ms = error == OK ? grpc_channel_clock_ms() : s->worked_ms;
    if (job_ended(&s->job, &error, problem)) {
        end_job(s, error, problem);
    }
    error = OK;
    if (stopping || s->reported_ms == 0 || grpc_channel_clock_ms() - s->reported_ms >= REPORT_EVERY_MS) {
        bool hands_over = s->job.pid == 0 && grpc_channel_clock_ms() - s->worked_ms >= HAND_OVER_MS;
        error = report(s, stopping || hands_over, problem);
        s->reported_ms = error == OK ? s->reported_ms : 0;
    }
    if (error == OK && s->active && s->job.pid == 0) { /* only for a point that the next active service will know */
        start_job(s);
    }
    return error;
}

void service_run(const struct cli_arguments *arguments, const struct config *config, struct bucket *bucket)
{
    struct service *s = mem_zalloc(sizeof(*s));
    s->arguments = s->session.arguments = s->archiver.feed.arguments = arguments;
    s->config = config;
    s->id = random_id();
    s->job_kind = WORK_VERIFY;
    s->archiver.settings = &config->backup;
    s->archiver.bucket = bucket;
    s->archiver.session = &s->session;
    (void)sigaction(SIGTERM, &(struct sigaction){.sa_handler = on_signal}, NULL);
    (void)sigaction(SIGINT, &(struct sigaction){.sa_handler = on_signal}, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    log_event(LOG_NOTICE, "backup service started", "node=%s endpoint=%s", config->node, arguments->endpoints[0]);
    for (bool last = false; !last;) {
        struct problem problem = {""};
        last = stopping;
        uint64_t due_ms = last ? 0 : grpc_channel_clock_ms() + TURN_MS;
        if (s->active || (!last && grpc_channel_clock_ms() >= s->attempts[WORK_CLUSTER].not_before_ms)) {
            enum err error = s->active ? active_turn(s, due_ms, &problem) : claim(s, &problem);
            explain_refusal(&problem);
            note(s, WORK_CLUSTER, error, &problem);
        }
        uint64_t now_ms = grpc_channel_clock_ms();
        bool behind = s->active && s->archiver.behind && s->attempts[WORK_CHANGES].problem.text[0] == '\0';
        if (now_ms < due_ms && !stopping && !behind) {
            (void)poll(NULL, 0, (int)(due_ms - now_ms));
        }
    }
    job_cancel(&s->job);
    archiver_stop(&s->archiver);
    cli_session_close(&s->session);
    mem_free(s);
}
