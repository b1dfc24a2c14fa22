/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verify.c: see verify.h.
 *
 *  1. The service's last report names a point. A file is written before it is reported, so the archive must have that
 *     point. This is the only way to notice that the newest files are missing.
 *  2. The cluster hashes its keys at that revision. This comes early, because compaction may remove the revision.
 *  3. The point is restored into a temporary file, and hashed.
 *  4. The cluster learns the result. After a failure, the service verifies too, and then makes a new full copy.
 *
 * Meanwhile the service may complete a newer full copy, and retention may remove files that step 3 needs. Such a
 * verification is *overtaken*. That says nothing against the archive, so it starts over with the newer copy.
 */
#include "verify.h"

#include "cli/connection/session.h"
#include "cli/output/wall_time.h"
#include "holdfast.pb-c.h"

#include <stdio.h>

#define ATTEMPTS_MAX 5

struct verifying {
    struct cli_session session;
    struct extract_order order;
    struct catalog catalog;
    struct archive_folder folder;
    struct point reported; /* stamp 0: no service has reported */
    int64_t copy_ms;       /* the report's newest full copy */
    struct extracted file;
};

/* Any node may answer. The caller of verify_archive prints or logs a failure. */
static const struct cli_policy any_node = {.repeat = REPEAT_IF_UNANSWERED, .quiet = true};

static enum err ask_report(struct verifying *v, struct problem *problem)
{
    Holdfast__V1__GetClusterRequest request = HOLDFAST__V1__GET_CLUSTER_REQUEST__INIT;
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    request.linearizable = true;
    if (cli_call(&v->session, METHOD_GET_CLUSTER, &request.base, any_node, &cluster) != CLI_OK) {
        return cli_session_error(&v->session, problem);
    }
    if (cluster->header != NULL) {
        v->folder = archive_folder_of(cluster->cluster, cluster->header->cluster_id);
    }
    if (cluster->backup != NULL && cluster->backup->report != NULL) {
        const Holdfast__V1__BackupReport *report = cluster->backup->report;
        v->reported = (struct point){report->archived_revision, stamp_join(report->archived_era, report->archived_ms)};
        v->copy_ms = report->full_copy_ms;
    }
    cli_free(cluster);
    return OK;
}

/* The service reports a full copy before it removes the files that this copy replaces. */
static bool is_overtaken(struct verifying *v)
{
    struct verifying now = {.session.arguments = v->session.arguments};
    struct problem problem;
    bool has_newer_copy = ask_report(&now, &problem) == OK && now.copy_ms != v->copy_ms;
    cli_session_close(&now.session);
    if (!has_newer_copy) {
        return false;
    }
    for (const struct listed *e = v->catalog.entries; e < v->catalog.entries + v->catalog.count; e++) {
        if (e->bad && !archive_file_is_gone(v->order.bucket, &e->file)) {
            return false;
        }
    }
    fprintf(stderr, "holdfastctl: retention has removed files that a newer full backup replaces; this is no error\n");
    return true;
}

static enum err choose_point(struct verifying *v, struct problem *problem)
{
    const struct listed *newest = catalog_newest(&v->catalog);
    if (newest != NULL && newest->file.until.stamp < v->reported.stamp) {
        struct problem why = {""};
        if (!catalog_explain_end(&v->catalog, newest->file.until, &why)) {
            const struct archive_file lacking = {.folder = v->folder, .from = newest->file.until};
            problem_set(&why, "%s is missing", archive_file_pattern(&lacking).text);
        }
        problem_set(problem, "%s: the service has archived %s. The last good point is %s", why.text,
                    point_text(v->reported).text, point_text(newest->file.until).text);
        return ERR_CORRUPT;
    }
    if (v->catalog.count == 0) {
        problem_set(problem, "%s has no backup of this cluster", v->order.settings->to);
        return ERR_CORRUPT;
    }
    v->order.target.stamp = v->reported.stamp;
    const struct listed *e = catalog_find(&v->catalog, v->order.target, problem);
    if (e == NULL) {
        return ERR_CORRUPT;
    }
    v->order.target.stamp = e->file.until.stamp;
    v->order.same_revision = e->file.until.stamp == v->reported.stamp ? v->reported.revision : e->file.until.revision;
    bool encrypted = false;
    for (; e != NULL; e = e->before) {
        encrypted = encrypted || e->file.encrypted;
    }
    v->order.only_fetch = encrypted && v->order.settings->identity_file[0] == '\0';
    return OK;
}

static enum err hash_cluster(struct verifying *v, uint32_t *out, struct problem *problem)
{
    Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    Etcdserverpb__HashKVResponse *response = NULL;
    request.revision = v->order.same_revision;
    v->session.waits_for = "the cluster's hash";
    enum cli_exit code = cli_call(&v->session, METHOD_HASH_KV, &request.base, any_node, &response);
    v->session.waits_for = NULL;
    if (code != CLI_OK) {
        problem_set(problem, "the cluster gives no hash of revision %" PRId64 ", where the archive ends: %s",
                    request.revision, v->session.problem);
        return ERR_CLOSED;
    }
    *out = response->hash;
    cli_free(response);
    return OK;
}

/*
 * Whether to report this result to the cluster. Only "sound" and "damaged" are reported, and even these not in two
 * cases:
 *  - No service has reported yet. A command that only checks must not make the cluster expect backups.
 *  - The archive has no file of this cluster. The operator may have named the wrong place, which says nothing about the
 *    archive that the service writes.
 */
static bool is_worth_telling(const struct verifying *v, enum err result)
{
    if (v->reported.stamp == 0 || v->catalog.count == 0) {
        return false;
    }
    return result == ERR_CORRUPT || (result == OK && !v->order.only_fetch);
}

/* Step 4. If the archive is not sound, `problem` already says why, and stays as it is. */
static enum err tell_cluster(struct verifying *v, bool sound, struct problem *problem)
{
    Holdfast__V1__ReportBackupRequest request = HOLDFAST__V1__REPORT_BACKUP_REQUEST__INIT;
    Holdfast__V1__BackupReport report;
    holdfast__v1__backup_report__init(&report);
    report.verified_ms = sound ? wall_time_now_ms() : 0;
    request.verification = true;
    request.cluster_id = v->folder.cluster_id;
    request.report = &report;
    enum cli_exit code = cli_call(&v->session, METHOD_REPORT_BACKUP, &request.base, any_node, NULL);
    if (!sound) {
        return ERR_CORRUPT;
    }
    if (code != CLI_OK) {
        problem_set(problem, "the restore has the cluster's hash, but the cluster has not recorded that: %s",
                    v->session.problem);
        return ERR_CLOSED;
    }
    return OK;
}

/* Steps 1 and 2. *wanted stays as it is if the files cannot be decrypted. ERR_STOPPED: overtaken. */
static enum err find_wanted(struct verifying *v, uint32_t *wanted, struct problem *problem)
{
    enum err error = ask_report(v, problem);
    if (error != OK) {
        return error;
    }
    error = catalog_read(v->order.bucket, &v->folder, &v->catalog, problem);
    if (error != OK) {
        return error;
    }
    if (choose_point(v, problem) != OK) {
        return is_overtaken(v) ? ERR_STOPPED : ERR_CORRUPT;
    }
    return v->order.only_fetch ? OK : hash_cluster(v, wanted, problem);
}

/* Step 3. ERR_STOPPED: overtaken. */
static enum err compare(struct verifying *v, uint32_t wanted, struct problem *problem)
{
    enum err error = extract(&v->order, &v->file, problem);
    if (error == ERR_NOT_FOUND) {
        return is_overtaken(v) ? ERR_STOPPED : ERR_CORRUPT;
    }
    if (error != OK) {
        return error;
    }
    ASSERT(v->file.point.stamp <= v->order.target.stamp);
    if (v->file.hash != wanted) {
        problem_set(problem, "the restored %s has the hash %" PRIu32 ", and the cluster has %" PRIu32,
                    point_text(v->file.point).text, v->file.hash, wanted);
        return ERR_CORRUPT;
    }
    for (const struct listed *e = v->catalog.entries; e < v->catalog.entries + v->catalog.count; e++) {
        if (e->bad) {
            problem_set(problem, "%s cannot be used; the restore needed an older full copy",
                        archive_file_name(&e->file).text);
            return is_overtaken(v) ? OK : ERR_CORRUPT; /* the older copy and its changes have passed the test */
        }
    }
    return OK;
}

/* ERR_STOPPED: overtaken. */
static enum err attempt(const struct cli_arguments *arguments, const struct config *config, struct bucket *bucket,
                        struct verified *out, struct problem *problem)
{
    struct verifying v = {.session.arguments = arguments,
                          .order = {.settings = &config->backup, .bucket = bucket, .paced = true}};
    uint32_t wanted = 0;
    v.order.catalog = &v.catalog;
    enum err error = find_wanted(&v, &wanted, problem);
    cli_session_close(&v.session);
    if (error == OK) {
        error = compare(&v, wanted, problem);
    }
    *out = (struct verified){
        .point = v.file.point, .files = v.file.files, .restored = !v.order.only_fetch, .hash = v.file.hash};
    extracted_free(&v.file);
    if (is_worth_telling(&v, error)) {
        error = tell_cluster(&v, error == OK, problem);
    }
    cli_session_close(&v.session);
    out->unreachable = error == ERR_CLOSED && v.session.result == CLI_UNREACHABLE;
    catalog_free(&v.catalog);
    return error;
}

enum err verify_archive(const struct cli_arguments *arguments, const struct config *config, struct bucket *bucket,
                        struct verified *out, struct problem *problem)
{
    for (int i = 0; i < ATTEMPTS_MAX; i++) {
        enum err error = attempt(arguments, config, bucket, out, problem);
        if (error != ERR_STOPPED) {
            return error;
        }
    }
    problem_set(problem, "retention removes each full backup before it is verified; raise backup.keep_hourly");
    return ERR_STOPPED;
}
