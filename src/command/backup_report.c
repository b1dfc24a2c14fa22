/* SPDX-License-Identifier: Apache-2.0 */
/* backup_report.c: see backup_report.h. */
#include "backup_report.h"

#include "stamp.h"
#include "text.h"

#include <string.h>

#define OVERDUE_PERIODS      2
#define OVERDUE_MARGIN_S     600    /* time for the work itself, which matters if the period is short */
#define UNVERIFIED_OUTSIDE_S 172800 /* if the service does not verify, an operator's job should do it daily */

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

static void read_call(struct reader *in, struct backup_call *out)
{
    out->time_ms = read_number(in);
    out->has_report = reader_u8(in) != 0;
    out->report.archived_revision = read_number(in);
    out->report.archived_ms = read_number(in);
    out->report.archived_digest = reader_u64(in);
    out->report.hold_revision = read_number(in);
    out->report.full_copy_ms = read_number(in);
    out->report.verified_ms = read_number(in);
    read_text(in, out->report.node, BACKUP_NODE_MAX);
    read_text(in, out->report.problem, BACKUP_PROBLEM_MAX);
}

enum err backup_call_decode(struct view in, struct backup_call *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    memset(out, 0, sizeof(*out));
    read_call(&r, out);
    return r.failed || r.size > 0 ? ERR_MALFORMED : OK;
}

void backup_status_encode(const struct backup_status *status, struct buffer *out)
{
    buffer_u64(out, status->service_id);
    buffer_u64(out, status->called_us);
    buffer_u64(out, (uint64_t)status->unarchived_since_ms);
    backup_call_encode(&status->last, out);
    if (!status->form_0_4) {
        return;
    }
    buffer_u8(out, status->verification_failed);
    buffer_u64(out, status->unarchived_since_us);
    buffer_u64(out, status->verified_us);
    buffer_u64(out, (uint64_t)status->began.ms);
    buffer_u64(out, status->began.us);
    buffer_u64(out, (uint64_t)status->uncopied.ms);
    buffer_u64(out, status->uncopied.us);
    buffer_u64(out, status->jumped_us);
}

enum err backup_status_decode(struct view in, struct backup_status *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    memset(out, 0, sizeof(*out));
    out->service_id = reader_u64(&r);
    out->called_us = reader_u64(&r);
    out->unarchived_since_ms = read_number(&r);
    read_call(&r, &out->last);
    out->form_0_4 = r.size > 0;
    if (out->form_0_4) {
        out->verification_failed = reader_u8(&r) != 0;
        out->unarchived_since_us = reader_u64(&r);
        out->verified_us = reader_u64(&r);
        out->began.ms = read_number(&r);
        out->began.us = reader_u64(&r);
        out->uncopied.ms = read_number(&r);
        out->uncopied.us = reader_u64(&r);
        out->jumped_us = reader_u64(&r);
    }
    return r.failed || r.size > 0 ? ERR_MALFORMED : OK;
}

void backup_policy_encode(const struct membership_policy *policy, struct buffer *out)
{
    buffer_u32(out, policy->voters);
    buffer_u32(out, policy->heal_after_s);
    buffer_u32(out, policy->remove_after_s);
}

enum err backup_policy_decode(struct view in, struct membership_policy *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    *out = (struct membership_policy){.voters = reader_u32(&r)};
    out->heal_after_s = reader_u32(&r);
    out->remove_after_s = reader_u32(&r);
    return r.failed ? ERR_MALFORMED : OK;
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

/* ---- ages ------------------------------------------------------------------------------------------ */

static uint64_t cluster_age_ms(uint64_t then_us, uint64_t now_us)
{
    return (MAX(now_us, then_us) - then_us) / 1000;
}

/* The age of an event, by two clocks (struct backup_moment). Cluster time stands still without a leader, so it gives
 * only the least possible age. The cluster's clock gives the true age, unless it has jumped since the event. The result
 * 0 means that there is no such event, so an age is at least 1. */
static uint64_t age_ms(const struct backup_status *status, struct backup_moment then, struct backup_moment now)
{
    if (then.ms == 0) {
        return 0;
    }
    uint64_t by_clock_ms = (uint64_t)MAX(now.ms - then.ms, INT64_C(1));
    if (then.us == 0) {
        /* The event was stored below FEATURE_LEVEL_0_4, so it has no cluster time. If its time is in the future, the
         * age of the last call is used, so that a dead service is still noticed. */
        bool is_in_future = then.ms - now.ms > STAMP_TOLERANCE_MS;
        return is_in_future ? MAX(cluster_age_ms(status->called_us, now.us), by_clock_ms) : by_clock_ms;
    }
    return MAX(cluster_age_ms(then.us, now.us), then.us <= status->jumped_us ? 1 : by_clock_ms);
}

struct backup_ages backup_ages_of(const struct backup_status *status, uint64_t cluster_time_us, int64_t now_ms)
{
    const struct backup_moment now = {now_ms, cluster_time_us};
    const struct backup_moment called = {status->last.time_ms, status->called_us};
    const struct backup_moment unarchived = {stamp_time_ms(status->unarchived_since_ms), status->unarchived_since_us};
    const struct backup_moment verified = {status->last.report.verified_ms, status->verified_us};
    struct backup_ages ages = {
        .vacant = backup_is_vacant(status, cluster_time_us),
        .verification_failed = status->verification_failed,
        .silent_ms = cluster_age_ms(status->called_us, cluster_time_us),
        .unarchived_ms = age_ms(status, unarchived, now),
        .verified_ago_ms = age_ms(status, verified, now),
        .uncopied_ms = age_ms(status, status->uncopied, now),
    };
    uint64_t silent_ms = age_ms(status, called, now);
    if (ages.vacant || silent_ms > BACKUP_SILENCE_US / 1000) {
        ages.silent_ms = MAX(silent_ms, ages.silent_ms);
    }
    /* If the first report is from below FEATURE_LEVEL_0_4, it may be as old as the cluster. */
    uint64_t began_ms =
        status->began.ms != 0 ? age_ms(status, status->began, now) : MAX(cluster_time_us / 1000, UINT64_C(1));
    ages.unverified_ms = ages.verified_ago_ms != 0 ? ages.verified_ago_ms : began_ms;
    return ages;
}

uint64_t backup_uncopied_limit_s(uint32_t full_every_s)
{
    return OVERDUE_PERIODS * (uint64_t)full_every_s + OVERDUE_MARGIN_S;
}

uint64_t backup_unverified_limit_s(uint32_t verify_every_s, bool lacks_key)
{
    uint64_t limit_s = OVERDUE_PERIODS * (uint64_t)verify_every_s + OVERDUE_MARGIN_S;
    return verify_every_s == 0 || lacks_key ? MAX(limit_s, (uint64_t)UNVERIFIED_OUTSIDE_S) : limit_s;
}

void backup_problem_hide(char problem[BACKUP_PROBLEM_MAX + 1])
{
    bool shares = strncmp(problem, BACKUP_PROBLEM_SHARED, strlen(BACKUP_PROBLEM_SHARED)) == 0;
    if (problem[0] != '\0') {
        text_copy(problem, BACKUP_PROBLEM_MAX + 1,
                  shares ? BACKUP_PROBLEM_SHARED : "details are hidden from this user");
    }
}
