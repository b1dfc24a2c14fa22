/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verify.c: see verify.h.
 *
 *  1. The service's last report names a point. A file is written before it is reported, so the archive must have that point. This is the
 *     only way to notice that the newest files are missing.
 *  2. The cluster hashes its keys at that revision. This comes early, because compaction may remove the revision.
 *  3. The point is restored into a temporary file, and hashed.
 *  4. The cluster learns the result. After a failure, the service verifies too, and then makes a new full copy.
 */
#include "verify.h"

#include "cli/connection/session.h"
#include "cli/output/wall_time.h"
#include "holdfast.pb-c.h"

struct verifying {
    struct cli_session session;
    struct extract_order order;
    struct catalog catalog;
    struct archive_folder folder;
    struct point reported; /* stamp 0: no service has reported */
    struct extracted file;
};

/* Tries each endpoint until one answers. s->problem is empty afterwards, unless none has. */
static enum err call_any(struct cli_session *s, enum method_kind method, const ProtobufCMessage *request,
                         void *response, struct problem *problem)
{
    for (size_t tries = 1;; tries++) {
        s->problem[0] = '\0';
        enum err error = cli_call_silently(s, method, request, response, problem);
        if (s->problem[0] == '\0' || tries >= s->arguments->endpoint_count) {
            return error;
        }
        s->at = (s->at + 1) % s->arguments->endpoint_count;
    }
}

static enum err ask_report(struct verifying *v, struct problem *problem)
{
    Holdfast__V1__GetClusterRequest request = HOLDFAST__V1__GET_CLUSTER_REQUEST__INIT;
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    request.linearizable = true;
    enum err error = call_any(&v->session, METHOD_GET_CLUSTER, &request.base, &cluster, problem);
    if (error == OK && cluster->header != NULL) {
        v->folder = archive_folder_of(cluster->cluster, cluster->header->cluster_id);
    }
    if (error == OK && cluster->backup != NULL && cluster->backup->report != NULL) {
        const Holdfast__V1__BackupReport *report = cluster->backup->report;
        v->reported = (struct point){report->archived_revision, stamp_join(report->archived_era, report->archived_ms)};
    }
    cli_free(cluster);
    return error;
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
    struct problem why;
    request.revision = v->order.same_revision;
    v->session.waits_for = "the cluster's hash";
    enum err error = call_any(&v->session, METHOD_HASH_KV, &request.base, &response, &why);
    v->session.waits_for = NULL;
    if (error == OK) {
        *out = response->hash;
    } else {
        problem_set(problem, "the cluster gives no hash of revision %" PRId64 ", where the archive ends: %s",
                    request.revision, why.text);
    }
    cli_free(response);
    return error;
}

static enum err tell_cluster(struct verifying *v, bool sound, struct problem *problem)
{
    Holdfast__V1__ReportBackupRequest request = HOLDFAST__V1__REPORT_BACKUP_REQUEST__INIT;
    Holdfast__V1__ReportBackupResponse *response = NULL;
    Holdfast__V1__BackupReport report;
    struct problem why;
    holdfast__v1__backup_report__init(&report);
    report.verified_ms = sound ? wall_time_now_ms() : 0;
    request.verification = true;
    request.cluster_id = v->folder.cluster_id;
    request.report = &report;
    enum err error = call_any(&v->session, METHOD_REPORT_BACKUP, &request.base, &response, &why);
    if (error != OK && sound) {
        problem_set(problem, "the restore has the cluster's hash, but the cluster has not recorded that: %s", why.text);
    }
    cli_free(response);
    return sound ? error : ERR_CORRUPT;
}

/* Steps 1 and 2. *wanted stays as it is if the files cannot be decrypted. */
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
    error = choose_point(v, problem);
    if (error != OK || v->order.only_fetch) {
        return error;
    }
    return hash_cluster(v, wanted, problem);
}

/* Step 3. */
static enum err compare(struct verifying *v, uint32_t wanted, struct problem *problem)
{
    enum err error = extract(&v->order, &v->file, problem);
    if (error != OK) {
        return error == ERR_NOT_FOUND ? ERR_CORRUPT : error;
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
            return ERR_CORRUPT;
        }
    }
    return OK;
}

enum err verify_archive(const struct cli_arguments *arguments, const struct config *config, struct bucket *bucket,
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
    /* Not before the first service: a report ends the way back to holdfast 0.2. An empty place may be the wrong one. */
    if (v.reported.stamp != 0 && v.catalog.count > 0 && (error == ERR_CORRUPT || (error == OK && out->restored))) {
        error = tell_cluster(&v, error == OK, problem);
    }
    cli_session_close(&v.session);
    out->unreachable = error == ERR_CLOSED && v.session.problem[0] != '\0';
    catalog_free(&v.catalog);
    return error;
}
