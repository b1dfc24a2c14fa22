/* SPDX-License-Identifier: Apache-2.0 */
/* backups.c: see backups.h. */
#include "backups.h"

#include "digest.h"
#include "feature.h"
#include "kv/lease/lease.h"
#include "stamp.h"
#include "state.h"

/* ---- the report ----------------------------------------------------------------------------------- */

/* Stores the status in its system row. Below FEATURE_LEVEL_0_4 the row has only the fields of holdfast 0.3. The status
 * is decoded from the row again, so that it is the same as on a node that has just loaded the row. */
static void write_row(struct kv *kv)
{
    struct backup_status *s = &kv->backups.status;
    struct buffer row = {0};
    ASSERT(s->form_0_4 == (kv->feature_level >= FEATURE_LEVEL_0_4));
    backup_status_encode(s, &row);
    system_put(kv, view_of_text(KV_BACKUP_ROW), view_of(row.data, row.size));
    enum err error = backup_status_decode(view_of(row.data, row.size), s);
    ASSERT(error == OK);
    buffer_free(&row);
}

/* The present cluster time. It is at least 1, because 0 in the status means that a time is not known. */
static uint64_t present_us(const struct kv *kv)
{
    return MAX(kv->cluster_time_us, UINT64_C(1));
}

/* Converts a time of day into cluster time. The service's last call is the reference, because both of its times are
 * known. The result is at least least_us. A time after that call may come from a clock that was ahead. It gets
 * least_us, so that no age is too small. */
static uint64_t cluster_time_of(const struct backup_status *s, int64_t time_ms, uint64_t least_us)
{
    int64_t age_ms = s->last.time_ms - time_ms;
    least_us = MAX(least_us, UINT64_C(1));
    if (age_ms < -STAMP_TOLERANCE_MS || age_ms > (int64_t)(s->called_us / 1000)) {
        return least_us;
    }
    return MAX(s->called_us - (uint64_t)MAX(age_ms, INT64_C(0)) * 1000, least_us);
}

/* Gives a status from below FEATURE_LEVEL_0_4 the cluster times that it lacks, once the cluster has that level. Call it
 * before the status changes. */
static void upgrade_status(struct kv *kv)
{
    struct backup_status *s = &kv->backups.status;
    if (s->form_0_4 || kv->feature_level < FEATURE_LEVEL_0_4) {
        return;
    }
    int64_t since_ms = stamp_time_ms(s->unarchived_since_ms), verified_ms = s->last.report.verified_ms;
    s->form_0_4 = true;
    s->unarchived_since_us = cluster_time_of(s, since_ms, since_ms > s->last.time_ms ? s->called_us : 0);
    s->verified_us = cluster_time_of(s, verified_ms, 0);
}

/* Notes the time of the first revision that is not archived. The row keeps that time, because a compaction may remove
 * its mark (times.h) while the service is away. */
static void take_unarchived(struct kv *kv, int64_t archived_revision, uint64_t last_called_us)
{
    struct backup_status *s = &kv->backups.status;
    int64_t stamp = times_after(kv, archived_revision);
    if (stamp == s->unarchived_since_ms || (s->unarchived_since_ms != 0 && times_may_lack(kv, archived_revision))) {
        return;
    }
    uint64_t least_us = s->unarchived_since_ms != 0 ? s->unarchived_since_us : last_called_us;
    s->unarchived_since_ms = stamp;
    s->unarchived_since_us = cluster_time_of(s, stamp_time_ms(stamp), least_us);
}

/*
 * Notes the time of a verification that a service reports. A service repeats the last time that it knows, so a later
 * time in the status is kept. From FEATURE_LEVEL_0_4 on, a reported time in the future is ignored, and a stored time in
 * the future is replaced.
 */
static void take_verified(struct backup_status *s, int64_t verified_ms)
{
    int64_t kept_ms = s->last.report.verified_ms;
    bool comes_early = s->form_0_4 && verified_ms - s->last.time_ms > STAMP_TOLERANCE_MS;
    bool kept_is_early = s->form_0_4 && kept_ms - s->last.time_ms > STAMP_TOLERANCE_MS;
    if (verified_ms != 0 && !comes_early && (verified_ms > kept_ms || kept_is_early)) {
        s->last.report.verified_ms = verified_ms;
        s->verified_us = cluster_time_of(s, verified_ms, 0);
        s->verification_failed = false;
    }
}

/* Notes since when the archive has had changes that no full copy contains. A new full copy is taken to contain all that
 * is archived when it is reported. */
static void take_copy(struct backup_status *s, const struct backup_report *report, struct backup_moment now)
{
    const struct backup_report *last = &s->last.report;
    bool grew = report->archived_revision != last->archived_revision && report->archived_ms != last->archived_ms;
    if (report->full_copy_ms != 0 && report->full_copy_ms != last->full_copy_ms) {
        s->uncopied = (struct backup_moment){0};
    } else if (s->uncopied.ms == 0 && (grew || report->full_copy_ms == 0)) {
        s->uncopied = now;
    }
}

static void take_call(struct kv *kv, const struct backup_call *call)
{
    struct backup_status *s = &kv->backups.status;
    const struct backup_moment now = {.ms = call->time_ms, .us = present_us(kv)};
    uint64_t last_called_us = s->called_us;
    s->called_us = kv->cluster_time_us;
    s->last.time_ms = call->time_ms;
    if (!call->has_report) {
        return;
    }
    if (!s->last.has_report) {
        s->began = now;
    }
    take_unarchived(kv, call->report.archived_revision, last_called_us);
    take_verified(s, call->report.verified_ms);
    take_copy(s, &call->report, now);
    int64_t verified_ms = s->last.report.verified_ms;
    s->last.has_report = true;
    s->last.report = call->report;
    s->last.report.verified_ms = verified_ms;
}

void backups_note_clock(struct kv *kv, uint64_t cluster_time_us, bool jumped)
{
    struct backup_status *s = &kv->backups.status;
    if (!s->last.has_report || cluster_time_us > LEASE_TIME_MAX) {
        return;
    }
    kv->cluster_time_us = MAX(cluster_time_us, kv->cluster_time_us);
    if (jumped) {
        upgrade_status(kv);
        s->jumped_us = present_us(kv);
        write_row(kv);
    }
}

void backups_note_mark(struct kv *kv)
{
    struct backup_status *s = &kv->backups.status;
    if (s->last.has_report && s->unarchived_since_ms == 0 &&
        kv_marked_revision(kv) > s->last.report.archived_revision) {
        upgrade_status(kv);
        s->unarchived_since_ms = times_after(kv, s->last.report.archived_revision);
        /* The mark was made after the last jump of the clock. */
        s->unarchived_since_us = MAX(present_us(kv), s->jumped_us + 1);
        write_row(kv);
    }
}

/* Records the cluster from which a recovery has taken the data, and the last revision of that cluster. `holdfastctl
 * recover` cannot do that itself: it keeps entries that are not applied yet, so it does not know the revision. */
static void write_origin(struct kv *kv, uint64_t heir_id)
{
    const struct backup_origin origin = {
        .heir_id = heir_id, .cluster_id = kv->backups.cluster_id, .revision = kv->revision};
    struct buffer row = {0};
    backup_origin_encode(&origin, &row);
    system_put(kv, view_of_text(KV_ORIGIN_ROW), view_of(row.data, row.size));
    buffer_free(&row);
}

void backups_note_cluster(struct kv *kv, const struct configuration *configuration)
{
    uint64_t cluster_id = configuration->cluster_id;
    bool recovered = cluster_id != kv->backups.cluster_id && cluster_id != 0 && kv->backups.cluster_id != 0;
    /* An entry from below FEATURE_LEVEL_0_4 must give the same rows on replay as it did in holdfast 0.3. */
    if (recovered && kv->feature_level >= FEATURE_LEVEL_0_4) {
        write_origin(kv, cluster_id);
    }
    if (cluster_id != kv->backups.cluster_id && kv->backups.status.last.has_report) {
        kv->backups.status = (struct backup_status){0};
        system_remove(kv, view_of_text(KV_BACKUP_ROW));
    }
    kv->backups.cluster_id = cluster_id;
    kv->backups.policy = configuration->policy;
    kv->backups.rows_digest = 0;
}

enum err backups_apply(struct kv *kv, const struct command *c, struct result *result)
{
    struct backup_status *s = &kv->backups.status;
    struct backup_call call;
    struct view row = {0};
    enum err refusal = c->cluster_time_us > LEASE_TIME_MAX ? ERR_INVALID : backup_call_decode(c->call, &call);
    if (refusal != OK) {
        return refusal;
    }
    kv->cluster_time_us = MAX(c->cluster_time_us, kv->cluster_time_us);
    bool verifier = c->service_id == BACKUP_NO_SERVICE;
    bool active = !verifier && (c->service_id == s->service_id || backup_is_vacant(s, kv->cluster_time_us));
    if (verifier && call.has_report && s->last.has_report) {
        upgrade_status(kv);
        s->last.report.verified_ms = call.report.verified_ms;
        s->verified_us = present_us(kv);
        s->verification_failed = call.report.verified_ms == 0;
        write_row(kv);
    } else if (active) {
        upgrade_status(kv);
        s->service_id = (c->flags & COMMAND_RESIGN) != 0 ? BACKUP_NO_SERVICE : c->service_id;
        take_call(kv, &call);
        write_row(kv);
    }
    if (result != NULL && kv_system_get(kv, view_of_text(KV_BACKUP_ROW), &row)) {
        result->succeeded = active;
        result_set_message(result, row);
    }
    return OK;
}

const struct backup_status *kv_backup_status(const struct kv *kv)
{
    return &kv->backups.status;
}

enum err backups_load(struct kv *kv)
{
    struct view row;
    bool there = kv_system_get(kv, view_of_text(KV_BACKUP_ROW), &row);
    return there && backup_status_decode(row, &kv->backups.status) != OK ? ERR_CORRUPT : OK;
}

/* ---- the state beside the keys -------------------------------------------------------------------- */

/*
 * Adds the system rows that belong in a backup: users, roles and the partition map. kv_snapshot_fill keeps the same
 * ones. A snapshot has the membership policy in a table, but an archive needs it as a row.
 */
static void add_rows(const struct kv *kv, struct result *result)
{
    struct key_value row = {0};
    while (kv_system_next(kv, view_of_text(AUTH_ROW_PREFIX), &row.key, &row.value)) {
        result_add(result, &row, false);
    }
    if (kv_map_version(kv) != 0) {
        result_add(result, &(struct key_value){.key = view_of_text(KV_SAVED_MAP_ROW), .value = kv_map(kv)}, false);
    }
    struct buffer policy = {0};
    backup_policy_encode(&kv->backups.policy, &policy);
    row = (struct key_value){.key = view_of_text(KV_SAVED_POLICY_ROW), .value = view_of(policy.data, policy.size)};
    result_add(result, &row, false);
    buffer_free(&policy);
}

static uint64_t rows_digest(struct kv *kv)
{
    struct backups *b = &kv->backups;
    if (b->rows_digest == 0 || b->auth_changes != kv->auth->changes || b->map_version != kv_map_version(kv)) {
        struct result *rows = result_create();
        add_rows(kv, rows);
        b->rows_digest = 1;
        for (size_t i = 0; i < rows->kv_count; i++) {
            b->rows_digest =
                digest_mix(digest_mix(b->rows_digest, checksum64(rows->kvs[i].key)), checksum64(rows->kvs[i].value));
        }
        result_free(&rows);
        b->auth_changes = kv->auth->changes;
        b->map_version = kv_map_version(kv);
    }
    return b->rows_digest;
}

static void add_cluster(const struct kv *kv, struct result *result)
{
    struct backup_cluster cluster = {.feature_level = kv->feature_level};
    struct backup_origin origin;
    struct buffer message = {0};
    struct view row;
    if (kv_system_get(kv, view_of_text(KV_ORIGIN_ROW), &row) && backup_origin_decode(row, &origin) == OK &&
        origin.heir_id == kv->backups.cluster_id) {
        cluster.origin = origin;
    }
    backup_cluster_encode(&cluster, &message);
    result_set_message(result, view_of(message.data, message.size));
    buffer_free(&message);
}

void backups_read(struct kv *kv, const struct query *q, struct result *result)
{
    struct hash_cursor cursor = {0};
    const struct lease *lease = NULL;
    add_cluster(kv, result);
    result->digest = digest_mix(rows_digest(kv), kv->leases.grants_digest) | 1;
    if (result->digest == q->known_digest) {
        return;
    }
    add_rows(kv, result);
    while ((lease = hash_table_next(&kv->leases.leases, &cursor)) != NULL) {
        result_add_lease(result, &(struct lease_info){.id = lease->id, .granted_ttl_s = lease->ttl_s});
        result->bytes += sizeof(struct lease_info);
    }
}
