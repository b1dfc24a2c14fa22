/* SPDX-License-Identifier: Apache-2.0 */
/*
 * service.c: the loop of the backup service. Each node runs one, which talks only to that node.
 *
 * The cluster says which service is active (ReportBackup). The others ask every second whether the *place* of the
 * active service is vacant. Once a minute they check that they can use the archive. Safety does not rest on this
 * election: files of two active services do not harm each other (catalog.h).
 *
 * The active service makes files of changes in this loop (archiver.h), and has chores beside it (chores.h). Only child
 * processes (job.h) touch the storage, so the service goes on reporting while that is slow.
 *
 * A service that archives nothing, or cannot reach the archive, resigns, because the fault may be that of its machine.
 * After errors it does so soon. While an upload or the watch is only slow, it waits longer each time: the next service
 * would probably be as slow.
 */
#include "service.h"

#include "chores.h"

#include <poll.h>
#include <string.h>

#define PASS_MS         1000            /* one pass of the loop */
#define REPORT_EVERY_MS 2500            /* the place is vacant after 10 seconds without a report */
#define STAND_BACK_MS   3000            /* the others have this time to take the place of a service that has resigned */
#define CHECK_EVERY_MS  UINT64_C(60000) /* between two checks of the archive; a check also gets at least this long */
#define STOP_WAIT_MS    20000           /* for each of the last uploads */
#define STOP_FILES_MAX  3
#define PATIENCE_MS_MIN UINT64_C(15000)
#define PATIENCE_MS_MAX UINT64_C(900000)
#define PATIENCE_TIMES  3   /* the patience (see patience_ms) is this multiple of the slowest recent wait */
#define PATIENCE_FADES  256 /* each call of learn_patience first lowers the patience by 1/256 */

/*
 * The *patience* is how long an active service waits for slow work before it resigns. Invariants: the archiver's next
 * file is ready exactly while its upload runs. Only an active service has a chain or a chore.
 */
struct service {
    const struct config *config;
    const volatile sig_atomic_t *stopping;
    struct cli_session session;
    uint64_t id;
    struct troubles troubles;
    struct archiver archiver;
    uint64_t patience_ms;
    bool active;

    /* The check whether this machine can use the archive. */
    struct job check;
    uint64_t check_ms; /* when the last check began, or an upload succeeded; 0: a check is due */

    /* While it is active. */
    Holdfast__V1__BackupReport report; /* without its texts */
    uint64_t reported_ms;              /* when the cluster last took a report; 0: a report is due at once */
    uint64_t worked_ms;                /* when it last stored a file, or had nothing to store */
    bool fails;                        /* its last attempt has failed, and was not only slow */
    struct job upload;
    struct chores chores;

    /* While it is not active. */
    uint64_t claim_ms; /* it claims the place from this time on */
    uint64_t told_ms;  /* when it last told its node whether it could take over; 0: that is due at once */
    bool has_copy;     /* the active service has reported that the archive has a full copy */
};

static void service_check(const struct service *s)
{
    ASSERT(s->session.at == s->archiver.feed.endpoint);
    ASSERT(s->patience_ms >= PATIENCE_MS_MIN && s->patience_ms <= PATIENCE_MS_MAX);
    ASSERT((s->upload.pid != 0) == s->archiver.next.ready);
    ASSERT(s->active || (!s->archiver.has_chain && !chores_are_busy(&s->chores)));
}

static void learn_patience(struct service *s, uint64_t waited_ms)
{
    uint64_t faded_ms = s->patience_ms - s->patience_ms / PATIENCE_FADES;
    s->patience_ms = MIN(MAX(MAX(faded_ms, PATIENCE_TIMES * waited_ms), PATIENCE_MS_MIN), PATIENCE_MS_MAX);
}

/*
 * Calls the service's own node, where its watch runs, and tries no other. If the node refuses the user, `problem` names
 * the settings that give the service a user.
 */
static enum err call(struct service *s, enum method_kind method, const ProtobufCMessage *request, void *response,
                     struct problem *problem)
{
    if (cli_call(&s->session, method, request, CLI_ONCE_QUIETLY, response) == CLI_OK) {
        return OK;
    }
    const char *said = s->session.problem;
    if (strstr(said, "permission denied") == NULL && strstr(said, "user name is empty") == NULL) {
        return cli_session_error(&s->session, problem);
    }
    problem_set(problem,
                "%s; it needs a user with the role holdfast-backup: set backup.cert_file and backup.key_file, or "
                "backup.user and backup.password_file",
                said);
    return ERR_CLOSED;
}

/* ---- the election -------------------------------------------------------------------------------- */

static void step_up(struct service *s, const Holdfast__V1__BackupReport *last, uint64_t verified_ago_ms)
{
    struct archiver *a = &s->archiver;
    log_event(LOG_NOTICE, "backup service is active", "node=%s to=\"%s\"", s->config->node, s->config->backup.to);
    job_cancel(&s->check);
    troubles_forget(&s->troubles, TROUBLE_ACCESS, TROUBLE_KINDS);
    s->active = true;
    s->has_copy = false; /* a survey looks for the copies */
    s->check_ms = grpc_channel_clock_ms();
    s->worked_ms = grpc_channel_clock_ms();
    s->fails = false;
    s->reported_ms = 0;
    holdfast__v1__backup_report__init(&s->report);
    if (last != NULL) {
        ProtobufCMessage base = s->report.base;
        s->report = *last;
        s->report.base = base;
    }
    a->feed.cluster_id = a->folder.cluster_id;
    a->end = (struct point){0};
    a->floor_stamp = a->cluster_ms = 0;
    if (s->report.archived_ms != 0) {
        const struct point end = {s->report.archived_revision,
                                  stamp_join(s->report.archived_era, s->report.archived_ms)};
        archiver_resume(a, end, end.revision, s->report.archived_digest);
    }
    chores_begin(&s->chores, s->report.full_copy_ms, verified_ago_ms);
}

static void step_down(struct service *s)
{
    log_event(LOG_NOTICE, "backup service is not active", "node=%s", s->config->node);
    job_cancel(&s->upload);
    job_cancel(&s->check);
    chores_end(&s->chores);
    archiver_stop(&s->archiver);
    troubles_forget(&s->troubles, TROUBLE_CHANGES, TROUBLE_CLUSTER);
    s->active = false;
    s->claim_ms = grpc_channel_clock_ms() + STAND_BACK_MS;
    s->check_ms = 0;
}

static enum err claim(struct service *s, uint64_t verified_ago_ms, struct problem *problem)
{
    Holdfast__V1__ReportBackupRequest request = HOLDFAST__V1__REPORT_BACKUP_REQUEST__INIT;
    Holdfast__V1__ReportBackupResponse *answer = NULL;
    request.service_id = s->id;
    request.cluster_id = s->archiver.folder.cluster_id;
    enum err error = call(s, METHOD_REPORT_BACKUP, &request.base, &answer, problem);
    if (error == OK && answer->active) {
        step_up(s, answer->report, verified_ago_ms);
    }
    cli_free(answer);
    return error;
}

/* ---- access to the archive ----------------------------------------------------------------------- */

/* Runs in the child. */
static enum err check_access(void *context, struct bucket *bucket, struct problem *problem)
{
    const struct service *s = context;
    return survey_access(bucket, &s->archiver.folder, s->has_copy, problem);
}

static void note_check(struct service *s, enum err error, const struct problem *problem)
{
    troubles_note(&s->troubles, TROUBLE_ACCESS, error, problem);
    s->told_ms = 0;
}

static void start_check_if_due(struct service *s)
{
    struct problem problem = {""};
    uint64_t now_ms = grpc_channel_clock_ms();
    if (s->check.pid != 0 || (s->check_ms != 0 && now_ms - s->check_ms < CHECK_EVERY_MS)) {
        return;
    }
    s->check_ms = now_ms;
    enum err error = job_start(&s->check, &s->config->backup, check_access, s, &problem);
    if (error != OK) {
        note_check(s, error, &problem);
    }
}

static void collect_check(struct service *s)
{
    struct problem problem = {""};
    enum err error = OK;
    uint64_t waited_ms = grpc_channel_clock_ms() - s->check_ms;
    if (job_ended(&s->check, 0, &error, &problem)) {
        learn_patience(s, error == OK ? waited_ms : 0);
        note_check(s, error, &problem);
    } else if (s->check.pid != 0 && waited_ms >= MAX(CHECK_EVERY_MS, s->active ? s->patience_ms : 0)) {
        job_cancel(&s->check);
        learn_patience(s, s->active ? waited_ms : 0);
        problem_set(&problem, "%s does not answer", s->config->backup.to);
        note_check(s, ERR_TIMEOUT, &problem);
    }
}

/* ---- while it is not active ---------------------------------------------------------------------- */

/*
 * Tell the own node whether this service could take over. A failure is ignored, because a node that refuses the user
 * remembers the refusal itself.
 */
static void tell_node(struct service *s)
{
    Holdfast__V1__ReportBackupRequest request = HOLDFAST__V1__REPORT_BACKUP_REQUEST__INIT;
    Holdfast__V1__ReportBackupResponse *answer = NULL;
    Holdfast__V1__BackupReport report;
    struct problem problem;
    struct trouble_text trouble = troubles_text(&s->troubles, TROUBLE_CLUSTER, TROUBLE_KINDS);
    holdfast__v1__backup_report__init(&report);
    report.problem = trouble.text;
    request.idle = true;
    request.report = &report;
    enum err error = call(s, METHOD_REPORT_BACKUP, &request.base, &answer, &problem);
    UNUSED(error);
    cli_free(answer);
    s->told_ms = grpc_channel_clock_ms();
}

static enum err watch_place(struct service *s, struct problem *problem)
{
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    enum err error = call(s, METHOD_GET_CLUSTER, NULL, &cluster, problem);
    if (error != OK || cluster->header == NULL) {
        cli_free(cluster);
        return error;
    }
    const Holdfast__V1__Backup *backup = cluster->backup;
    s->archiver.folder = archive_folder_of(cluster->cluster, cluster->header->cluster_id);
    s->has_copy = backup != NULL && backup->report != NULL && backup->report->archived_ms != 0;
    if (backup != NULL && !backup->vacant) {
        collect_check(s);
        start_check_if_due(s);
        if (troubles_have(&s->troubles, TROUBLE_ACCESS)) { /* a service that can use the archive claims first */
            s->claim_ms = grpc_channel_clock_ms() + STAND_BACK_MS;
        }
    } else if (grpc_channel_clock_ms() >= s->claim_ms) {
        error = claim(s, backup != NULL ? backup->verified_ago_ms : 0, problem);
    }
    cli_free(cluster);
    return error;
}

static void idle_pass(struct service *s)
{
    struct problem problem = {""};
    enum err error = watch_place(s, &problem);
    if ((error != OK) != troubles_have(&s->troubles, TROUBLE_CLUSTER)) {
        s->told_ms = 0;
    }
    troubles_note(&s->troubles, TROUBLE_CLUSTER, error, &problem);
    if (!s->active && (s->told_ms == 0 || grpc_channel_clock_ms() - s->told_ms >= CHECK_EVERY_MS)) {
        tell_node(s);
    }
}

/* ---- while it is active -------------------------------------------------------------------------- */

/* The report names a chain only when it is anchored. Until then the archive cannot restore it. */
static void update_report(struct service *s)
{
    const struct archiver *a = &s->archiver;
    if (a->anchored) {
        s->report.archived_revision = a->end.revision;
        s->report.archived_ms = stamp_time_ms(a->end.stamp);
        s->report.archived_era = stamp_era(a->end.stamp);
        s->report.archived_digest = a->state.digest;
        s->report.full_copy_ms = s->chores.copy_ms;
    }
    if (a->has_chain) {
        s->report.hold_revision = chores_needed_revision(&s->chores);
    }
}

static enum err report(struct service *s, bool resign, struct problem *problem)
{
    Holdfast__V1__ReportBackupRequest request = HOLDFAST__V1__REPORT_BACKUP_REQUEST__INIT;
    Holdfast__V1__ReportBackupResponse *answer = NULL;
    struct trouble_text trouble = troubles_text(&s->troubles, TROUBLE_CHANGES, TROUBLE_CLUSTER);
    char node[sizeof(s->config->node)];
    memcpy(node, s->config->node, sizeof(node));
    update_report(s);
    Holdfast__V1__BackupReport sent = s->report;
    sent.verified_ms = 0; /* each verification reports its own result */
    sent.node = node;
    sent.problem = trouble.text;
    request.service_id = s->id;
    request.cluster_id = s->archiver.folder.cluster_id;
    request.report = &sent;
    request.resign = resign;
    enum err error = call(s, METHOD_REPORT_BACKUP, &request.base, &answer, problem);
    s->reported_ms = error == OK ? grpc_channel_clock_ms() : 0;
    if (error == OK && (!answer->active || resign)) {
        step_down(s);
    } else if (error == OK && answer->report != NULL && answer->report->verified_ms != s->report.verified_ms) {
        s->report.verified_ms = answer->report->verified_ms;
        chores_note_verification(&s->chores, s->report.verified_ms != 0);
    }
    cli_free(answer);
    return error;
}

/* Runs in the child. */
static enum err upload(void *context, struct bucket *bucket, struct problem *problem)
{
    const struct service *s = context;
    const struct next_file *next = &s->archiver.next;
    struct archive_file file = next->file;
    ASSERT(next->ready);
    return archive_file_write(bucket, &s->config->backup, &file, view_of(next->records.data, next->records.size),
                              problem);
}

static void note_changes(struct service *s, enum err error, const struct problem *problem)
{
    troubles_note(&s->troubles, TROUBLE_CHANGES, error, problem);
    s->fails = error != OK && error != ERR_TIMEOUT;
    if (error == OK) {
        s->worked_ms = grpc_channel_clock_ms();
    }
}

/* The archive has one sequence of revisions for all partitions. If one of them is down, `problem` says so instead. */
static void blame_outage(struct service *s, struct problem *problem)
{
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    struct problem ignored;
    if (call(s, METHOD_GET_CLUSTER, NULL, &cluster, &ignored) == OK && cluster->outage[0] != '\0') {
        problem_set(problem, "no partition can be backed up while %s", cluster->outage);
    }
    cli_free(cluster);
}

/* Makes the next file when it is due, and starts its upload. Returns the result of the archiver. */
static enum err start_upload(struct service *s, uint64_t due_ms)
{
    struct archiver *a = &s->archiver;
    struct problem problem = {""};
    archiver_collect(a, due_ms);
    if (!*s->stopping && !archiver_is_due(a, grpc_channel_clock_ms())) {
        return OK;
    }
    enum err error = archiver_prepare(a, &problem);
    if (a->next.ready) { /* a failure of the watch shows again when the changes so far are stored */
        error = job_start(&s->upload, &s->config->backup, upload, s, &problem);
        if (error == OK) {
            return OK;
        }
        archiver_uploaded(a, false);
    } else if (error == ERR_TIMEOUT || error == ERR_CLOSED) {
        blame_outage(s, &problem);
    }
    note_changes(s, error, &problem);
    return error;
}

static void note_stored(struct service *s)
{
    uint64_t now_ms = grpc_channel_clock_ms();
    if (!s->fails) { /* the usual pause between two files does not count as a delay */
        learn_patience(s, MAX(now_ms - s->worked_ms, (uint64_t)ARCHIVER_FILE_EVERY_MS) - ARCHIVER_FILE_EVERY_MS);
    }
    job_cancel(&s->check);
    s->check_ms = now_ms;
}

static void wait_for_upload(struct service *s)
{
    struct problem problem = {""};
    enum err error = OK;
    if (!job_ended(&s->upload, *s->stopping ? STOP_WAIT_MS : PASS_MS, &error, &problem)) {
        if (grpc_channel_clock_ms() - s->worked_ms >= PATIENCE_MS_MIN && !s->fails) {
            problem_set(&problem, "an upload to %s is slow, or hangs", s->config->backup.to);
            note_changes(s, ERR_TIMEOUT, &problem);
        }
        return;
    }
    if (error == OK) {
        note_stored(s);
    }
    archiver_uploaded(&s->archiver, error == OK);
    note_changes(s, error, &problem);
    s->reported_ms = 0;
}

static bool gives_up(const struct service *s)
{
    uint64_t waited_ms = grpc_channel_clock_ms() - s->worked_ms;
    if (troubles_have(&s->troubles, TROUBLE_ACCESS)) {
        return true;
    }
    if (s->fails && s->upload.pid == 0) { /* a full copy may still succeed */
        return waited_ms >= (chores_are_busy(&s->chores) ? PATIENCE_MS_MAX : PATIENCE_MS_MIN);
    }
    return waited_ms >= s->patience_ms;
}

static void active_pass(struct service *s, uint64_t due_ms)
{
    struct problem problem = {""};
    if (s->upload.pid == 0 && start_upload(s, due_ms) == ERR_CLUSTER_MISMATCH) {
        step_down(s);
        return;
    }
    if (s->upload.pid != 0) {
        wait_for_upload(s);
    }
    if (s->upload.pid == 0 && chores_collect(&s->chores)) { /* a result may change the chain, so not during an upload */
        s->reported_ms = 0;
    }
    /*
     * While clients write nothing, no upload tests the archive. So a check finds out whether this machine is the reason
     * why a chore hangs or fails.
     */
    collect_check(s);
    if (s->upload.pid == 0 && chores_are_pending(&s->chores)) {
        start_check_if_due(s);
    }
    bool resigns = gives_up(s);
    if (resigns && !s->fails) {
        learn_patience(s, grpc_channel_clock_ms() - s->worked_ms);
    }
    if (resigns || s->reported_ms == 0 || grpc_channel_clock_ms() - s->reported_ms >= REPORT_EVERY_MS) {
        enum err error = report(s, resigns, &problem);
        troubles_note(&s->troubles, TROUBLE_CLUSTER, error, &problem);
    }
    if (s->active &&
        s->reported_ms != 0) { /* the cluster must know the chain's end, so that a successor continues there */
        chores_start(&s->chores);
    }
}

/* ---- the loop ------------------------------------------------------------------------------------ */

static void store_rest_and_resign(struct service *s)
{
    struct problem problem = {""};
    if (s->upload.pid != 0) {
        wait_for_upload(s);
    }
    for (int files = 0; files < STOP_FILES_MAX && s->upload.pid == 0; files++) {
        if (start_upload(s, 0) != OK || s->upload.pid == 0) {
            break;
        }
        wait_for_upload(s);
        if (!s->archiver.behind) {
            break;
        }
    }
    if (s->upload.pid == 0) {
        (void)chores_collect(&s->chores);
    }
    troubles_note(&s->troubles, TROUBLE_CLUSTER, report(s, true, &problem), &problem);
}

static bool has_more_to_do(const struct service *s)
{
    return s->upload.pid != 0 || (s->active && s->archiver.behind && !s->fails);
}

void service_run(const struct cli_arguments *arguments, const struct config *config,
                 const volatile sig_atomic_t *stopping)
{
    struct service *s = mem_zalloc(sizeof(*s));
    s->config = config;
    s->stopping = stopping;
    s->session.arguments = s->archiver.feed.arguments = arguments;
    s->id = random_id();
    s->patience_ms = PATIENCE_MS_MIN;
    s->archiver.session = &s->session;
    s->chores =
        (struct chores){.arguments = arguments, .config = config, .archiver = &s->archiver, .troubles = &s->troubles};
    log_event(LOG_NOTICE, "backup service started", "node=%s endpoint=%s", config->node, arguments->endpoints[0]);
    while (!*stopping) {
        uint64_t due_ms = grpc_channel_clock_ms() + PASS_MS;
        if (s->active) {
            active_pass(s, due_ms);
        } else {
            idle_pass(s);
        }
        service_check(s);
        uint64_t now_ms = grpc_channel_clock_ms();
        if (now_ms < due_ms && !*stopping && !has_more_to_do(s)) {
            (void)poll(NULL, 0, (int)(due_ms - now_ms));
        }
    }
    if (s->active) {
        store_rest_and_resign(s);
    }
    job_cancel(&s->check);
    job_cancel(&s->upload);
    chores_end(&s->chores);
    archiver_stop(&s->archiver);
    cli_session_close(&s->session);
    mem_free(s);
}
