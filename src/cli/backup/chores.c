/* SPDX-License-Identifier: Apache-2.0 */
/* chores.c: see chores.h. */
#include "chores.h"

#include "retention.h"
#include "verify.h"

#include <string.h>

#define LONG_MS             UINT64_C(60000)
#define RETRY_MS_MIN        UINT64_C(2000)
#define RETRY_MS_MAX        UINT64_C(3600000)
#define RETRY_URGENT_MS_MAX UINT64_C(60000) /* while the archive cannot be restored */
/* The pause after a survey is so many times its duration, within these limits. So a large archive is listed less
 * often. */
#define SURVEY_PAUSE_TIMES  200
#define SURVEY_PAUSE_MS_MIN UINT64_C(20000)
#define SURVEY_PAUSE_MS_MAX UINT64_C(3600000)
/* An export breaks off when a node's disk fills up, or an upload takes a minute. A range read can be resumed. */
#define BROKEN_EXPORTS_MAX 3
_Static_assert(sizeof(struct survey) <= JOB_RESULT_MAX, "a job returns it");

static const enum trouble trouble_of[CHORE_KINDS] = {[CHORE_SURVEY] = TROUBLE_SURVEY,
                                                     [CHORE_COPY] = TROUBLE_COPY,
                                                     [CHORE_PRUNE] = TROUBLE_PRUNE,
                                                     [CHORE_VERIFY] = TROUBLE_VERIFY};

/* When work with this period is due again, if it was done so long ago. */
static uint64_t due_after(uint32_t period_s, uint64_t age_ms)
{
    uint64_t period_ms = (uint64_t)period_s * 1000;
    return grpc_channel_clock_ms() + period_ms - MIN(age_ms, period_ms);
}

void chores_begin(struct chores *c, int64_t copy_ms, uint64_t verified_ago_ms)
{
    ASSERT(!chores_are_busy(c));
    *c = (struct chores){.arguments = c->arguments,
                         .config = c->config,
                         .archiver = c->archiver,
                         .troubles = c->troubles,
                         .copy_ms = copy_ms,
                         .job.gives_way = true,
                         .kind = CHORE_VERIFY};
    if (c->archiver->has_chain) {
        c->resumed = c->archiver->end;
    }
    if (verified_ago_ms != 0) {
        c->due_ms[CHORE_VERIFY] = due_after(c->config->backup.verify_every_s, verified_ago_ms);
    }
}

void chores_note_verification(struct chores *c, bool sound)
{
    c->is_suspect = c->is_suspect && !sound;
    c->due_ms[CHORE_VERIFY] = sound ? due_after(c->config->backup.verify_every_s, 0) : 0;
    if (sound) { /* an operator's verification also ends the trouble, or it would stay until the next one is due */
        troubles_note(c->troubles, TROUBLE_VERIFY, OK, NULL);
    }
}

bool chores_are_busy(const struct chores *c)
{
    return c->job.pid != 0;
}

bool chores_are_pending(const struct chores *c)
{
    bool is_long = chores_are_busy(c) && grpc_channel_clock_ms() - c->started_ms >= LONG_MS;
    return is_long || c->pause_ms[CHORE_SURVEY] != 0 || c->pause_ms[CHORE_COPY] != 0;
}

int64_t chores_needed_revision(const struct chores *c)
{
    ASSERT(c->archiver->has_chain);
    return chores_are_busy(c) && c->kind == CHORE_COPY ? c->copy_order.point.revision : c->archiver->end.revision;
}

void chores_end(struct chores *c)
{
    job_cancel(&c->job);
    buffer_free(&c->copy_order.state);
}

/* ---- in the child -------------------------------------------------------------------------------- */

static enum err verify(const struct chores *c, struct bucket *bucket, struct problem *problem)
{
    struct verified verified;
    enum err error = verify_archive(c->arguments, c->config, bucket, &verified, problem);
    if (error == OK) {
        log_event(LOG_NOTICE, verified.restored ? "restore verified" : "files checked, but not restored without a key",
                  "revision=%" PRId64 " files=%zu", verified.point.revision, verified.files);
    }
    return error;
}

static enum err survey(struct chores *c, struct bucket *bucket, struct problem *problem)
{
    enum err error = survey_archive(bucket, &c->survey_order, &c->survey, problem);
    c->survey.took_ms = grpc_channel_clock_ms() - c->started_ms;
    return error;
}

static enum err do_chore(void *context, struct bucket *bucket, struct problem *problem)
{
    struct chores *c = context;
    const struct config_backup *settings = &c->config->backup;
    switch (c->kind) {
    case CHORE_SURVEY:
        return survey(c, bucket, problem);
    case CHORE_COPY:
        return full_copy_write(c->arguments, settings, bucket, &c->copy_order, problem);
    case CHORE_PRUNE:
        return retention_prune(bucket, settings, &c->archiver->folder, problem);
    case CHORE_VERIFY:
        return verify(c, bucket, problem);
    case CHORE_KINDS:
        break;
    }
    ASSERT(false);
    return ERR_INVALID;
}

/* ---- results ------------------------------------------------------------------------------------- */

static void repair_chain(struct chores *c)
{
    struct archiver *a = c->archiver;
    if (c->survey.true_end.stamp != 0) {
        archiver_resume(a, c->survey.true_end, c->resumed.revision, 0);
        c->resumed = (struct point){0};
        return;
    }
    log_event(LOG_WARNING, "the archive lacks files that a service has written",
              "to=\"%s\" next=\"unless you have moved the archive, check that all nodes see the same one\"",
              c->config->backup.to);
    a->anchored = false;
    problem_set(&c->troubles->of[TROUBLE_COPY],
                "files are missing from the archive, so recent changes cannot be restored until the next full backup");
}

static void end_survey(struct chores *c, bool same_chain)
{
    struct archiver *a = c->archiver;
    struct problem warning;
    uint64_t pause_ms = MIN(MAX(c->survey.took_ms * SURVEY_PAUSE_TIMES, SURVEY_PAUSE_MS_MIN), SURVEY_PAUSE_MS_MAX);
    c->due_ms[CHORE_SURVEY] = grpc_channel_clock_ms() + pause_ms;
    problem_set(&warning, "%s", c->survey.warning);
    troubles_note(c->troubles, TROUBLE_RIVAL, warning.text[0] != '\0' ? ERR_CLUSTER_MISMATCH : OK, &warning);
    a->floor_stamp = c->survey.floor_stamp;
    c->has_surveyed = true;
    if (!same_chain || !a->anchored) {
        return;
    }
    c->copy = c->survey.copy;
    if (c->copy.stamp == 0) {
        repair_chain(c);
    }
}

static void end_copy(struct chores *c, bool same_chain)
{
    c->wants_prune = true;
    c->copies_hurry = false;
    if (!same_chain) {
        return;
    }
    if (!c->archiver->anchored) {
        /* The archive has changed much: this is the first full copy of a chain. So survey it again at once. */
        c->due_ms[CHORE_SURVEY] = 0;
    }
    c->archiver->anchored = true;
    c->copy = c->copy_order.point;
    c->copy_ms = c->copy_order.begun_ms;
    c->due_ms[CHORE_COPY] = due_after(c->config->backup.full_every_s, grpc_channel_clock_ms() - c->started_ms);
    c->wants_copy = false;
}

static void take_success(struct chores *c)
{
    bool same_chain = c->archiver->has_chain && c->archiver->chain_number == c->chain_number;
    if (c->kind == CHORE_SURVEY) {
        end_survey(c, same_chain);
    } else if (c->kind == CHORE_COPY) {
        c->broken_exports = 0;
        end_copy(c, same_chain);
    } else if (c->kind == CHORE_PRUNE) {
        c->wants_prune = false;
    } else if (c->kind == CHORE_VERIFY) { /* a verification without the private key counts, too */
        chores_note_verification(c, true);
    }
    c->pause_ms[c->kind] = 0;
}

static void take_failure(struct chores *c, enum err error)
{
    if (c->kind == CHORE_VERIFY && error == ERR_CORRUPT) {
        c->wants_copy = c->is_suspect = true;
    }
    c->copies_hurry = c->copies_hurry || (c->kind == CHORE_COPY && error == ERR_COMPACTED);
    c->broken_exports += c->kind == CHORE_COPY && error == ERR_STOPPED;
    c->pause_ms[c->kind] = MIN(MAX(2 * c->pause_ms[c->kind], RETRY_MS_MIN), RETRY_MS_MAX);
}

static void end_job(struct chores *c, enum err error, const struct problem *problem)
{
    troubles_note(c->troubles, trouble_of[c->kind], error, problem);
    if (error == OK) {
        take_success(c);
    } else {
        take_failure(c, error);
    }
    c->ended_ms[c->kind] = grpc_channel_clock_ms();
    buffer_free(&c->copy_order.state);
}

bool chores_collect(struct chores *c)
{
    struct problem problem = {""};
    enum err error = OK;
    if (!job_ended(&c->job, 0, &error, &problem)) {
        return false;
    }
    end_job(c, error, &problem);
    return true;
}

/* ---- starting ------------------------------------------------------------------------------------ */

static bool is_wanted(const struct chores *c, enum chore kind)
{
    const struct archiver *a = c->archiver;
    uint64_t now_ms = grpc_channel_clock_ms();
    bool due = now_ms >= c->due_ms[kind];
    if (now_ms < c->ended_ms[kind] + MIN(c->pause_ms[kind], a->anchored ? RETRY_MS_MAX : RETRY_URGENT_MS_MAX)) {
        return false;
    }
    switch (kind) {
    case CHORE_SURVEY:
        return due;
    case CHORE_COPY:
        if (!a->anchored && a->origin.cluster_id != 0 && !c->has_surveyed) {
            return false; /* a survey records the origin. Without that, a restore could not choose this cluster */
        }
        return a->state_known && (!a->anchored || c->wants_copy || (due && !point_equal(c->copy, a->end)));
    case CHORE_PRUNE:
        return a->anchored && c->wants_prune && !c->is_suspect;
    case CHORE_VERIFY:
        return due && a->anchored && !c->wants_copy && c->config->backup.verify_every_s > 0;
    case CHORE_KINDS:
        break;
    }
    return false;
}

static void make_order(struct chores *c)
{
    const struct archiver *a = c->archiver;
    ASSERT(a->has_chain && (a->anchored || c->kind == CHORE_SURVEY || c->kind == CHORE_COPY));
    ASSERT(c->kind != CHORE_COPY || (a->state_known && c->copy_order.state.size == 0));
    c->job.result = &c->survey;
    c->job.result_size = c->kind == CHORE_SURVEY ? sizeof(c->survey) : 0;
    c->survey_order = (struct survey_order){a->folder, a->origin, a->end, c->resumed};
    if (c->kind == CHORE_COPY) {
        /* Two copies of one point must differ in their names. */
        int64_t begun_ms = a->cluster_ms + (a->cluster_ms == c->copy_order.begun_ms);
        c->copy_order = (struct copy_order){.folder = a->folder,
                                            .point = a->end,
                                            .begun_ms = begun_ms,
                                            .hurries = c->copies_hurry,
                                            .by_range = c->broken_exports >= BROKEN_EXPORTS_MAX,
                                            .anchors = !a->anchored};
        buffer_append(&c->copy_order.state, a->state.records.data, a->state.records.size);
    }
}

/*
 * Sets when the first full copy of this service is due. The previous active service has made the newest copy. So its
 * age is known only by the cluster's clock, which may have gone back.
 */
static void plan_copy(struct chores *c)
{
    int64_t age_ms = c->archiver->cluster_ms - c->copy_ms;
    c->due_ms[CHORE_COPY] = due_after(c->config->backup.full_every_s, (uint64_t)MAX(age_ms, -age_ms));
    c->copy_is_planned = true;
}

void chores_start(struct chores *c)
{
    const struct archiver *a = c->archiver;
    if (!a->has_chain || a->cluster_ms == 0) {
        return;
    }
    if (!c->copy_is_planned) {
        plan_copy(c);
    }
    if (chores_are_busy(c) && c->kind == CHORE_VERIFY && !a->anchored) { /* it may take hours, and the copy is urgent */
        job_cancel(&c->job);
    }
    for (int step = 1; step <= CHORE_KINDS && !chores_are_busy(c); step++) {
        enum chore kind = (enum chore)(((int)c->kind + step) % CHORE_KINDS);
        if (!is_wanted(c, kind)) {
            continue;
        }
        struct problem problem = {""};
        c->kind = kind;
        c->chain_number = a->chain_number;
        c->started_ms = grpc_channel_clock_ms();
        make_order(c);
        enum err error = job_start(&c->job, &c->config->backup, do_chore, c, &problem);
        if (error != OK) {
            end_job(c, error, &problem);
            return;
        }
    }
}
