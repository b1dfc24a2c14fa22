/* SPDX-License-Identifier: Apache-2.0 */
/* archiver.c: see archiver.h. */
#include "archiver.h"

#include "feature.h"

#define CATCH_UP_MS 3000 /* to wait for the watch; shorter than the time after which another service takes over */
/*
 * A cluster makes its first mark at most this long after its first chain begins. A later oldest mark means that the
 * cluster has dropped marks.
 */
#define FIRST_MARK_MS 10000

static void archiver_check(const struct archiver *a)
{
    ASSERT(a->has_chain || (!a->anchored && !a->state_known && !a->next.ready));
    ASSERT(!a->state_known || a->state.digest != 0);
    if (a->has_chain) {
        ASSERT(a->end.stamp > 0 && a->end.revision <= a->feed.through);
    }
    if (a->next.ready) {
        const struct archive_file *f = &a->next.file;
        ASSERT(point_equal(f->from, a->end) && f->until.stamp > f->from.stamp);
        ASSERT(f->from.revision <= f->until.revision && f->until.revision <= a->feed.through);
    }
}

/* ---- chains -------------------------------------------------------------------------------------- */

static void drop_next(struct archiver *a)
{
    buffer_free(&a->next.records);
    side_state_free(&a->next.state);
    a->next = (struct next_file){0};
}

void archiver_stop(struct archiver *a)
{
    change_feed_reset(&a->feed, 0);
    side_state_free(&a->state);
    drop_next(a);
    a->has_chain = a->anchored = a->state_known = a->behind = false;
}

static void set_end(struct archiver *a, struct point end, int64_t through)
{
    ASSERT(through >= end.revision);
    archiver_stop(a);
    a->has_chain = true;
    a->chain_number++;
    a->end = end;
    a->followed = (struct followed){.marked_revision = end.revision};
    change_feed_reset(&a->feed, through);
}

void archiver_resume(struct archiver *a, struct point end, int64_t through, uint64_t digest)
{
    set_end(a, end, through);
    a->anchored = a->followed.resumed = true;
    a->state.digest = digest;
    archiver_check(a);
}

/*
 * Returns the stamp that follows `previous`. After a jump of the clock, a stamp gets a new era (stamp.h).
 */
static int64_t next_stamp(int64_t previous, int64_t time_ms, enum clock_jump jump)
{
    return stamp_next(previous, MAX(time_ms, INT64_C(1)), jump);
}

static void take_state(struct archiver *a, struct side_state *now)
{
    side_state_free(&a->state);
    a->state = *now;
    a->state_known = true;
    *now = (struct side_state){0};
}

static void begin_chain(struct archiver *a, int64_t revision, struct side_state *now)
{
    int64_t stamp =
        next_stamp(MAX(a->end.stamp, a->floor_stamp), a->cluster_ms, stamp_jump_of_step(a->followed.jumped_ms));
    set_end(a, (struct point){revision, stamp}, revision);
    take_state(a, now);
}

static void break_chain(struct archiver *a, const char *reason)
{
    log_event(LOG_WARNING, "the archive gets a hole", "after_revision=%" PRId64 " reason=\"%s\"", a->end.revision,
              reason);
    archiver_stop(a);
}

/* ---- the end of a file --------------------------------------------------------------------------- */

/*
 * The marks decide where a file ends. A file does not reach across a jump of the clock: it ends with the last mark
 * before the jump, and the next one ends with the first mark after it. So the names of the files show which times are
 * doubtful.
 */
struct ending {
    int64_t revision; /* the file ends here at the latest */
    bool present;     /* `revision` was the cluster's newest one when its clock showed a->cluster_ms */

    /* Where the file ends so far: first where it begins, then at its last mark, or at the present time. */
    struct point reached;
    enum clock_jump jump; /* a jump of the clock after `reached` */
    bool closed;          /* the file ends at `reached`, in the past */
    bool done;            /* no further mark belongs to the file */
};

static void take_mark(struct archiver *a, struct ending *e, const Holdfast__V1__TimeMark *mark)
{
    struct followed *followed = &a->next.followed;
    if ((mark->jump == JUMP_FORWARD || mark->jump == JUMP_BACK) && mark->jump != followed->own_jump) {
        e->jump = (enum clock_jump)mark->jump;
    }
    if (mark->revision <= a->end.revision) { /* this mark was made after the file with its revision was written */
        followed->marked_revision = mark->revision;
        return;
    }
    /* If the clock has jumped and returned between two marks, no mark has a flag. The archiver may still have seen the
     * first jump. */
    if (e->jump == JUMP_NONE && mark->time_ms > followed->jump_after_ms) {
        e->jump = stamp_jump_of_step(followed->jumped_ms);
    }
    int64_t stamp = next_stamp(e->reached.stamp, mark->time_ms, e->jump);
    bool jumps = stamp_era(stamp) != stamp_era(e->reached.stamp);
    bool is_last = mark->revision >= e->revision;
    if (jumps && !point_equal(e->reached, a->end)) {
        e->closed = e->done = true;
        return;
    }
    if (!jumps && e->present && is_last && (mark->revision > e->revision || mark->time_ms > a->cluster_ms)) {
        e->done = true;
        return;
    }
    record_append(&a->next.records, &(struct record){.kind = RECORD_MARK, .numbers = {mark->revision, stamp}});
    followed->marked_revision = MIN(mark->revision, e->revision);
    e->reached = (struct point){followed->marked_revision, stamp};
    e->jump = followed->own_jump = JUMP_NONE;
    followed->jumped_ms = jumps ? 0 : followed->jumped_ms;
    e->closed = jumps || (is_last && !e->present);
    e->done = e->closed || is_last;
}

/*
 * Ends a file that no mark has closed. It ends at the present time. If the clock may have jumped since the file's last
 * mark, it ends at that mark instead.
 */
static void take_present(struct archiver *a, struct ending *e)
{
    struct followed *followed = &a->next.followed;
    enum clock_jump jump = e->jump != JUMP_NONE ? e->jump : stamp_jump_of_step(followed->jumped_ms);
    int64_t previous = MAX(e->reached.stamp, a->floor_stamp);
    int64_t stamp = next_stamp(previous, a->cluster_ms, jump);
    bool may_have_jumped = a->followed.resumed || stamp_era(stamp) != stamp_era(e->reached.stamp);
    e->closed = may_have_jumped && !point_equal(e->reached, a->end);
    if (e->closed) {
        followed->jump_after_ms = 0; /* all further marks are later than the present */
        return;
    }
    e->reached = (struct point){e->revision, stamp};
    if (stamp_jump(previous, stamp) != JUMP_NONE) {
        followed->own_jump = stamp_jump(previous, stamp);
        followed->jumped_ms = 0;
    }
}

/* The cluster keeps a limited number of marks. The time of the revisions that have lost theirs is as doubtful as after
 * a jump. */
static bool marks_are_lost(const struct archiver *a, const Holdfast__V1__TimeMark *oldest)
{
    return oldest != NULL && oldest->revision > a->end.revision &&
           oldest->time_ms > stamp_time_ms(a->end.stamp) + FIRST_MARK_MS;
}

/* Appends the marks to the next file, and sets its end. */
static enum err find_end(struct archiver *a, struct ending *e, struct problem *problem)
{
    Holdfast__V1__GetTimesRequest request = HOLDFAST__V1__GET_TIMES_REQUEST__INIT;
    a->next.followed = a->followed;
    a->next.followed.resumed = false;
    e->reached = a->end;
    e->done = e->revision == a->end.revision;
    while (!e->done) {
        Holdfast__V1__GetTimesResponse *response = NULL;
        request.after_revision = a->next.followed.marked_revision;
        if (cli_call(a->session, METHOD_GET_TIMES, &request.base, CLI_ONCE_QUIETLY, &response) != CLI_OK) {
            return cli_session_error(a->session, problem);
        }
        if (point_equal(e->reached, a->end) && marks_are_lost(a, response->oldest)) {
            e->jump = JUMP_FORWARD;
        }
        for (size_t i = 0; i < response->n_marks && !e->done; i++) {
            take_mark(a, e, response->marks[i]);
        }
        e->done = e->done || !response->more || a->next.followed.marked_revision == request.after_revision;
        cli_free(response);
    }
    if (!e->closed) {
        take_present(a, e);
    }
    return OK;
}

/* ---- files --------------------------------------------------------------------------------------- */

/*
 * Makes a->next ready. `revision` and `now` are the cluster's present revision and side state. `now` has a digest of 0
 * if it equals a->state. Otherwise its contents may be moved into a->next.
 */
static enum err make_file(struct archiver *a, int64_t revision, struct side_state *now, struct problem *problem)
{
    struct next_file *next = &a->next;
    /* The watch may be ahead. Its later revisions were made after the clock was read, so they wait for the next
     * file. */
    struct ending ending = {.revision = MIN(a->feed.through, revision), .present = a->feed.through >= revision};
    enum err error = find_end(a, &ending, problem);
    if (error != OK) {
        drop_next(a);
        return error;
    }
    next->ready = true;
    next->file = (struct archive_file){.folder = a->folder, .from = a->end, .until = ending.reached};
    next->behind = ending.closed || !ending.present || change_feed_is_full(&a->feed);
    const struct view changes = change_feed_records(&a->feed, ending.reached.revision);
    buffer_append(&next->records, changes.data, changes.size);
    if (ending.present && !ending.closed && now->digest != 0) {
        side_state_difference(a->state_known ? &a->state : &(struct side_state){0}, now, &next->records);
        next->state = *now;
        *now = (struct side_state){0};
    } else {
        /* The side state is newer than the end of this file. But a restore would end the keys of a lease that it lacks
         * at once, and most keys with a TTL have a lease that is as new as they are. */
        side_state_shared_leases(now, &next->records);
    }
    a->prepared_ms = grpc_channel_clock_ms();
    return OK;
}

static enum err extend_chain(struct archiver *a, int64_t revision, struct side_state *now, struct problem *problem)
{
    if (now->digest != 0 && now->digest == a->state.digest) {
        take_state(a, now);
    }
    enum err lag = change_feed_run(&a->feed, revision, grpc_channel_clock_ms() + CATCH_UP_MS, problem);
    bool present = a->feed.through >= revision;
    bool lost = lag == ERR_COMPACTED || lag == ERR_TOO_LARGE;
    bool has_keys = MIN(a->feed.through, revision) > a->end.revision;
    if (lag != ERR_CLUSTER_MISMATCH && (has_keys || (present && (now->digest != 0 || a->floor_stamp > a->end.stamp)))) {
        enum err error = make_file(a, revision, now, problem);
        return error != OK || lost ? error : lag;
    }
    if (lost && !present) {
        break_chain(a, lag == ERR_COMPACTED ? "the changes after it were compacted" : problem->text);
    }
    if (lag == OK && !present) {
        problem_set(problem, "the node has not delivered the changes after revision %" PRId64, a->feed.through);
        return ERR_TIMEOUT;
    }
    return lost ? OK : lag;
}

/*
 * Detects a jump of the cluster's clock by comparing two answers with the local steady clock. The cluster has read its
 * clock at an unknown moment of each call. So a difference counts only if the durations of both calls cannot explain
 * it.
 */
static void take_clock(struct archiver *a, int64_t cluster_ms, uint64_t asked_ms)
{
    uint64_t answered_ms = grpc_channel_clock_ms();
    int64_t passed_ms = cluster_ms - a->cluster_ms;
    int64_t least_ms = (int64_t)(asked_ms - a->answered_ms), most_ms = (int64_t)(answered_ms - a->asked_ms);
    if (a->cluster_ms != 0 && passed_ms > most_ms + STAMP_TOLERANCE_MS) {
        a->followed.jumped_ms += passed_ms - most_ms;
        a->followed.jump_after_ms = a->cluster_ms + most_ms;
    } else if (a->cluster_ms != 0 && passed_ms < least_ms - STAMP_TOLERANCE_MS) {
        a->followed.jumped_ms += passed_ms - least_ms;
        a->followed.jump_after_ms = INT64_MAX; /* a mark from before may have any time */
    }
    a->cluster_ms = cluster_ms;
    a->asked_ms = asked_ms;
    a->answered_ms = answered_ms;
}

static void take_facts(struct archiver *a, const Holdfast__V1__GetBackupStateResponse *cluster)
{
    const Holdfast__V1__Origin *origin = cluster->origin;
    a->origin = (struct archive_origin){0};
    if (origin != NULL) {
        a->origin = (struct archive_origin){origin->cluster_id, origin->revision, origin->archive_end};
    }
}

static enum err take_answer(struct archiver *a, Holdfast__V1__GetBackupStateResponse *cluster, struct problem *problem)
{
    struct side_state now = {0};
    if (cluster->header == NULL || cluster->header->cluster_id != a->folder.cluster_id) {
        problem_set(problem, "the node now belongs to another cluster");
        return ERR_CLUSTER_MISMATCH;
    }
    take_facts(a, cluster);
    if (!a->state_known || cluster->digest != a->state.digest) {
        side_state_set(&now, cluster);
    }
    enum err error = OK;
    if (!a->has_chain) {
        begin_chain(a, cluster->revision, &now);
    } else if (cluster->revision < a->end.revision) {
        break_chain(a, "the cluster's revision has gone back");
    } else {
        error = extend_chain(a, cluster->revision, &now, problem);
    }
    side_state_free(&now);
    return error;
}

enum err archiver_prepare(struct archiver *a, struct problem *problem)
{
    Holdfast__V1__GetBackupStateRequest request = HOLDFAST__V1__GET_BACKUP_STATE_REQUEST__INIT;
    Holdfast__V1__GetBackupStateResponse *cluster = NULL;
    ASSERT(!a->next.ready);
    a->behind = false;
    request.known_digest = a->state_known ? a->state.digest : 0;
    uint64_t asked_ms = grpc_channel_clock_ms();
    if (cli_call(a->session, METHOD_GET_BACKUP_STATE, &request.base, CLI_ONCE_QUIETLY, &cluster) != CLI_OK) {
        return cli_session_error(a->session, problem);
    }
    take_clock(a, cluster->now_ms, asked_ms);
    enum err error = take_answer(a, cluster, problem);
    cli_free(cluster);
    archiver_check(a);
    return error;
}

void archiver_uploaded(struct archiver *a, bool stored)
{
    struct next_file *next = &a->next;
    ASSERT(next->ready);
    if (stored) {
        a->end = next->file.until;
        a->followed = next->followed;
        a->behind = next->behind;
        change_feed_take(&a->feed, a->end.revision);
        if (next->state.digest != 0) {
            take_state(a, &next->state);
        }
    }
    drop_next(a);
    archiver_check(a);
}

void archiver_collect(struct archiver *a, uint64_t due_ms)
{
    struct problem problem;
    enum err error = a->has_chain ? change_feed_run(&a->feed, INT64_MAX, due_ms, &problem) : OK;
    UNUSED(error);
}

bool archiver_is_due(const struct archiver *a, uint64_t now_ms)
{
    return !a->has_chain || a->behind || now_ms - a->prepared_ms >= ARCHIVER_FILE_EVERY_MS ||
           change_feed_is_full(&a->feed);
}
