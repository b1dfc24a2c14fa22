/* SPDX-License-Identifier: Apache-2.0 */
/* backups.c: see backups.h. */
#include "backups.h"

#include "digest.h"
#include "feature.h"
#include "kv/lease/lease.h"
#include "state.h"

/* ---- the report ----------------------------------------------------------------------------------- */

static void write_row(struct kv *kv)
{
    struct buffer row = {0};
    backup_status_encode(&kv->backups.status, &row);
    system_put(kv, view_of_text(KV_BACKUP_ROW), view_of(row.data, row.size));
    buffer_free(&row);
}

/* The row keeps the time, because a compaction may remove its mark while the service is away. */
static void take_report(struct kv *kv, const struct backup_report *report)
{
    struct backup_status *s = &kv->backups.status;
    if (s->unarchived_since_ms == 0 || !times_may_lack(kv, report->archived_revision)) {
        s->unarchived_since_ms = times_after(kv, report->archived_revision);
    }
    int64_t verified_ms = MAX(s->last.report.verified_ms, report->verified_ms);
    s->last.has_report = true;
    s->last.report = *report;
    s->last.report.verified_ms = verified_ms;
}

void backups_note_mark(struct kv *kv)
{
    struct backup_status *s = &kv->backups.status;
    if (s->last.has_report && s->unarchived_since_ms == 0 &&
        kv_marked_revision(kv) > s->last.report.archived_revision) {
        s->unarchived_since_ms = times_after(kv, s->last.report.archived_revision);
        write_row(kv);
    }
}

/* Only here is the revision known: `holdfastctl recover` keeps entries that the table has not applied yet. */
static void write_origin(struct kv *kv, uint64_t heir_id)
{
    const struct backup_origin origin = {
        .heir_id = heir_id, .cluster_id = kv->backups.cluster_id, .revision = kv->revision};
    struct buffer row = {0};
    backup_origin_encode(&origin, &row);
    system_put(kv, view_of_text(KV_ORIGIN_ROW), view_of(row.data, row.size));
    buffer_free(&row);
}

void backups_note_cluster(struct kv *kv, uint64_t cluster_id)
{
    bool recovered = cluster_id != kv->backups.cluster_id && cluster_id != 0 && kv->backups.cluster_id != 0;
    /* Below that level, a member with holdfast 0.3 may apply the same entry, and must get the same rows. */
    if (recovered && kv->feature_level >= FEATURE_LEVEL_0_4) {
        write_origin(kv, cluster_id);
    }
    if (cluster_id != kv->backups.cluster_id && kv->backups.status.last.has_report) {
        kv->backups.status = (struct backup_status){0};
        system_remove(kv, view_of_text(KV_BACKUP_ROW));
    }
    kv->backups.cluster_id = cluster_id;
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
        s->last.report.verified_ms = call.report.verified_ms;
        write_row(kv);
    } else if (active) {
        s->service_id = (c->flags & COMMAND_RESIGN) != 0 ? BACKUP_NO_SERVICE : c->service_id;
        s->called_us = kv->cluster_time_us;
        s->last.time_ms = call.time_ms;
        if (call.has_report) {
            take_report(kv, &call.report);
        }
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

/* The rows that kv_snapshot_fill leaves in a snapshot. */
static void add_rows(const struct kv *kv, struct result *result)
{
    struct key_value row = {0};
    while (kv_system_next(kv, view_of_text(AUTH_ROW_PREFIX), &row.key, &row.value)) {
        result_add(result, &row, false);
    }
    if (kv_map_version(kv) != 0) {
        result_add(result, &(struct key_value){.key = view_of_text(KV_SAVED_MAP_ROW), .value = kv_map(kv)}, false);
    }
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
