/* SPDX-License-Identifier: Apache-2.0 */
/* archiver.c: see archiver.h. */
#include "archiver.h"

#include "catalog.h"

#include <string.h>

#define CATCH_UP_MS 3000 /* to wait for the watch; shorter than the time after which another service takes over */

void archiver_stop(struct archiver *a)
{
    change_feed_reset(&a->feed, 0);
    side_state_free(&a->state);
    a->resumed = a->has_chain = a->anchored = a->state_known = false;
}

enum err archiver_resume(struct archiver *a, const Holdfast__V1__BackupReport *last, struct problem *problem)
{
    struct catalog c;
    archiver_stop(a);
    a->feed.cluster_id = a->folder.cluster_id;
    enum err error = catalog_read(a->bucket, &a->folder, &c, problem);
    const struct listed *newest = error == OK ? catalog_newest(&c, INT64_MAX) : NULL;
    a->resumed = error == OK;
    a->copy_ms = 0;
    /* Later files without their beginning would hide the continued chain from a restore. So a new chain begins after them. */
    a->end = c.count > 0 ? c.entries[c.count - 1].file.until : (struct point){0};
    if (error == OK && a->end.time_ms < last->archived_ms) {
        log_event(LOG_WARNING, "the archive lacks files that a service has written",
                  "to=\"%s\" next=\"unless you have moved the archive, check that all nodes see the same one\"",
                  a->settings->to);
    }
    if (newest != NULL && point_equal(newest->file.until, a->end)) {
        bool reported = last->archived_ms == a->end.time_ms;
        a->has_chain = a->anchored = true;
        a->copy = listed_base(newest)->file.until;
        a->copy_ms = listed_base(newest)->file.begun_ms;
        a->through = reported ? MAX(last->archived_revision, a->end.revision) : a->end.revision;
        a->state.digest = reported ? last->archived_digest : 0;
        change_feed_reset(&a->feed, a->through);
    }
    catalog_free(&c);
    return error;
}

static void break_chain(struct archiver *a, const char *reason)
{
    log_event(LOG_WARNING, "the archive gets a hole", "after_revision=%" PRId64 " reason=\"%s\"", a->through, reason);
    archiver_stop(a);
    a->resumed = true;
}

static enum err run_feed(struct archiver *a, int64_t revision, uint64_t due_ms, struct problem *problem)
{
    enum err error = change_feed_run(&a->feed, revision, due_ms, problem);
    if (error == ERR_COMPACTED && a->feed.whole_bytes == 0) { /* else they are written first */
        break_chain(a, "the changes after it were compacted");
    }
    return error;
}

enum err archiver_collect(struct archiver *a, uint64_t due_ms, struct problem *problem)
{
    enum err error = a->has_chain ? run_feed(a, INT64_MAX, due_ms, problem) : OK;
    return error == ERR_COMPACTED ? OK : error;
}

bool archiver_is_due(const struct archiver *a, uint64_t now_ms)
{
    return !a->has_chain || a->behind || now_ms - a->written_ms >= ARCHIVER_FILE_EVERY_MS ||
           change_feed_is_full(&a->feed);
}

/* Appends the marks of the revisions after the chain's end, up to the first one that has `until`. That one's time is returned. */
static enum err append_marks(struct archiver *a, int64_t until, struct buffer *out, int64_t *time_ms,
                             struct problem *problem)
{
    Holdfast__V1__GetTimesRequest request = HOLDFAST__V1__GET_TIMES_REQUEST__INIT;
    enum err error = OK;
    request.after_revision = a->end.revision;
    for (bool more = true; error == OK && more && request.after_revision < until;) {
        Holdfast__V1__GetTimesResponse *response = NULL;
        error = cli_call_silently(a->session, METHOD_GET_TIMES, &request.base, &response, problem);
        more = error == OK && response->more && response->n_marks > 0;
        for (size_t i = 0; error == OK && i < response->n_marks && request.after_revision < until; i++) {
            const Holdfast__V1__TimeMark *mark = response->marks[i];
            record_append(out, &(struct record){.kind = RECORD_MARK, .numbers = {mark->revision, mark->time_ms}});
            request.after_revision = mark->revision;
            *time_ms = mark->revision >= until ? mark->time_ms : *time_ms;
        }
        cli_free(response);
    }
    return error;
}

/* now: the side state, if the file has it. A file that ends in the past has the time of its last revision. */
static enum err write_file(struct archiver *a, const struct side_state *now, bool caught_up, int64_t now_ms,
                           struct problem *problem)
{
    struct archive_file f = {.folder = a->folder, .from = a->end, .until.revision = a->feed.through};
    struct buffer records = {0};
    int64_t marked_ms = now_ms;
    enum err error = append_marks(a, f.until.revision, &records, &marked_ms, problem);
    f.until.time_ms = MAX(caught_up ? now_ms : marked_ms, a->end.time_ms + 1);
    buffer_append(&records, a->feed.records.data, a->feed.whole_bytes);
    if (now != NULL) {
        side_state_difference(a->state_known ? &a->state : &(struct side_state){0}, now, &records);
    }
    if (error == OK) {
        error = archive_file_write(a->bucket, a->settings, &f, view_of(records.data, records.size), problem);
    }
    if (error == OK) {
        a->behind = !caught_up || change_feed_is_full(&a->feed);
        a->end = f.until;
        a->written_ms = grpc_channel_clock_ms();
        change_feed_take(&a->feed);
    }
    buffer_free(&records);
    return error;
}

static void take_state(struct archiver *a, struct side_state *now)
{
    side_state_free(&a->state);
    a->state = *now;
    a->state_known = true;
    *now = (struct side_state){0};
}

static void begin_chain(struct archiver *a, const Holdfast__V1__GetBackupStateResponse *cluster, struct side_state *now)
{
    a->has_chain = true;
    a->chain_number++;
    a->end = (struct point){cluster->revision, MAX(cluster->now_ms, a->end.time_ms + 1)};
    a->through = cluster->revision;
    change_feed_reset(&a->feed, a->through);
    take_state(a, now);
}

/* now: has a digest of 0 if the node has not sent the state, because it is unchanged. */
static enum err extend_chain(struct archiver *a, const Holdfast__V1__GetBackupStateResponse *cluster,
                             struct side_state *now, struct problem *problem)
{
    if (now->digest != 0 && now->digest == a->state.digest) {
        take_state(a, now);
    }
    enum err lag = run_feed(a, cluster->revision, grpc_channel_clock_ms() + CATCH_UP_MS, problem);
    if (!a->has_chain) {
        return OK;
    }
    bool caught_up = a->feed.through >= cluster->revision;
    bool with_state = caught_up && now->digest != 0;
    if (a->feed.whole_bytes > 0 || with_state) {
        enum err error = write_file(a, with_state ? now : NULL, caught_up, cluster->now_ms, problem);
        if (error != OK) {
            return error;
        }
    } else if (!caught_up && lag == OK) {
        problem_set(problem, "the watch does not get beyond revision %" PRId64, a->feed.through);
        lag = ERR_TIMEOUT;
    }
    a->through = a->feed.through;
    if (with_state) {
        take_state(a, now);
    }
    return lag == ERR_COMPACTED ? OK : lag;
}

enum err archiver_write(struct archiver *a, struct problem *problem)
{
    Holdfast__V1__GetBackupStateRequest request = HOLDFAST__V1__GET_BACKUP_STATE_REQUEST__INIT;
    Holdfast__V1__GetBackupStateResponse *cluster = NULL;
    struct side_state now = {0};
    a->behind = false;
    request.known_digest = a->state_known ? a->state.digest : 0;
    enum err error = cli_call_silently(a->session, METHOD_GET_BACKUP_STATE, &request.base, &cluster, problem);
    if (error != OK) {
        return error;
    }
    if (cluster->digest != request.known_digest) {
        side_state_set(&now, cluster);
    }
    if (cluster->header == NULL || cluster->header->cluster_id != a->folder.cluster_id) {
        problem_set(problem, "the node now belongs to another cluster");
        error = ERR_CLUSTER_MISMATCH;
    } else if (!a->has_chain) {
        begin_chain(a, cluster, &now);
    } else if (cluster->revision < a->end.revision) {
        break_chain(a, "the cluster's revision has gone back");
    } else {
        error = extend_chain(a, cluster, &now, problem);
    }
    side_state_free(&now);
    cli_free(cluster);
    return error;
}
