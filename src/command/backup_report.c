/* SPDX-License-Identifier: Apache-2.0 */
/* backup_report.c: see backup_report.h. */
#include "backup_report.h"

#include "stamp.h"

#include <string.h>

void backup_call_encode(const struct backup_call *call, struct buffer *out)
{
    const struct backup_report *r = &call->report;
    buffer_u64(out, (uint64_t)call->time_ms);
    buffer_u8(out, call->has_report);
    buffer_u64(out, (uint64_t)r->archived_revision);
    buffer_u64(out, (uint64_t)r->archived_ms);
    buffer_u64(out, r->archived_digest);
    buffer_u64(out, (uint64_t)r->hold_revision);
    buffer_u64(out, (uint64_t)r->full_copy_ms);
    buffer_u64(out, (uint64_t)r->verified_ms);
    buffer_view(out, view_of_text(r->node));
    buffer_view(out, view_of_text(r->problem));
}

static int64_t read_number(struct reader *in)
{
    uint64_t number = reader_u64(in);
    in->failed = in->failed || number > INT64_MAX;
    return (int64_t)(number & INT64_MAX);
}

static void read_text(struct reader *in, char *out, size_t size_max)
{
    struct view text = reader_view(in);
    in->failed = in->failed || text.size > size_max;
    if (!in->failed && text.size > 0) {
        memcpy(out, text.data, text.size);
    }
}

enum err backup_call_decode(struct view in, struct backup_call *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    memset(out, 0, sizeof(*out));
    out->time_ms = read_number(&r);
    out->has_report = reader_u8(&r) != 0;
    out->report.archived_revision = read_number(&r);
    out->report.archived_ms = read_number(&r);
    out->report.archived_digest = reader_u64(&r);
    out->report.hold_revision = read_number(&r);
    out->report.full_copy_ms = read_number(&r);
    out->report.verified_ms = read_number(&r);
    read_text(&r, out->report.node, BACKUP_NODE_MAX);
    read_text(&r, out->report.problem, BACKUP_PROBLEM_MAX);
    return r.failed || r.size > 0 ? ERR_MALFORMED : OK;
}

void backup_status_encode(const struct backup_status *status, struct buffer *out)
{
    buffer_u64(out, status->service_id);
    buffer_u64(out, status->called_us);
    buffer_u64(out, (uint64_t)status->unarchived_since_ms);
    backup_call_encode(&status->last, out);
}

enum err backup_status_decode(struct view in, struct backup_status *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    out->service_id = reader_u64(&r);
    out->called_us = reader_u64(&r);
    out->unarchived_since_ms = read_number(&r);
    return r.failed ? ERR_MALFORMED : backup_call_decode(view_of(r.data, r.size), &out->last);
}

void backup_origin_encode(const struct backup_origin *origin, struct buffer *out)
{
    buffer_u64(out, origin->heir_id);
    buffer_u64(out, origin->cluster_id);
    buffer_u64(out, (uint64_t)origin->revision);
    buffer_u64(out, (uint64_t)origin->archive_end);
}

enum err backup_origin_decode(struct view in, struct backup_origin *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    out->heir_id = reader_u64(&r);
    out->cluster_id = reader_u64(&r);
    out->revision = read_number(&r);
    out->archive_end = read_number(&r);
    return r.failed || r.size > 0 ? ERR_MALFORMED : OK;
}

void backup_cluster_encode(const struct backup_cluster *cluster, struct buffer *out)
{
    buffer_u32(out, cluster->feature_level);
    backup_origin_encode(&cluster->origin, out);
}

enum err backup_cluster_decode(struct view in, struct backup_cluster *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    out->feature_level = reader_u32(&r);
    return r.failed ? ERR_MALFORMED : backup_origin_decode(view_of(r.data, r.size), &out->origin);
}

bool backup_is_vacant(const struct backup_status *status, uint64_t cluster_time_us)
{
    return status->service_id == BACKUP_NO_SERVICE || cluster_time_us >= status->called_us + BACKUP_SILENCE_US;
}

/* 0 means "never", so an age is at least 1, also if the clocks of two machines differ. */
static uint64_t age_ms(int64_t then_ms, int64_t now_ms)
{
    return then_ms == 0 ? 0 : now_ms > then_ms ? (uint64_t)(now_ms - then_ms) : 1;
}

struct backup_ages backup_ages_of(const struct backup_status *status, uint64_t cluster_time_us, int64_t now_ms)
{
    struct backup_ages ages = {
        .vacant = backup_is_vacant(status, cluster_time_us),
        .silent_ms = (MAX(cluster_time_us, status->called_us) - status->called_us) / 1000,
        .unarchived_ms = age_ms(stamp_time_ms(status->unarchived_since_ms), now_ms),
        .verified_ago_ms = age_ms(status->last.report.verified_ms, now_ms),
    };
    /* Cluster time stands still without a leader, and goes back when all nodes restart. */
    uint64_t by_clock_ms = age_ms(status->last.time_ms, now_ms);
    if (ages.vacant || by_clock_ms > BACKUP_SILENCE_US / 1000) {
        ages.silent_ms = MAX(by_clock_ms, ages.silent_ms);
    }
    return ages;
}
