/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_recovery.c: the leader of group 0 carries out the recovery that the map names. recovery.h has the steps, and
 * enum phase their order. Each phase visits all groups before the next one begins.
 *
 * The job keeps no state that a new leader would need. After a failure it begins a new *attempt*, with a survey and a
 * higher recovery_id, so the groups refuse the late steps of an earlier one.
 *
 * Invariants
 *  1. No group undoes a change before every group that goes back is closed and has stored the cut. So a later attempt
 *     finds the same groups, although undoing clears the evidence that they disagreed.
 *  2. No group opens before all have gone back, so no client sees one half of a transaction.
 */
#include "multi_survey.h"

#include <inttypes.h>

#define STEP_WAIT_US    UINT64_C(2000000) /* a step without an answer is repeated */
#define STALL_US        UINT64_C(6000000) /* without progress, a new attempt begins */
#define BLOCKED_WAIT_US UINT64_C(1000000) /* between surveys while only an operator can help */
#define LEASES_PER_STEP 4096

enum phase {
    PHASE_FORCE, /* the lost groups get a leader */
    /* Each group finishes its transaction, serves its planned keys, and tells its state. */
    PHASE_FIT,
    /* The groups that go back are closed. Until then they may have shared further revisions, so both phases are
     * repeated until this one has nothing to do. Then the map is settled. */
    PHASE_CLOSE,
    PHASE_UNDO,
    PHASE_LEASES, /* a closed group and group 0 agree again on the leases that have keys there */
    PHASE_OPEN,
};

struct recovery {
    struct surveyor surveyor;
    uint64_t id; /* of this job's attempt; 0: it has none */
    uint64_t proposed_version;
    enum phase phase;
    size_t at; /* the place in the plan of the group that the phase works on */
    uint64_t progress_us;
    int64_t cut;
    bool closes_all; /* group 0 was forced, so any group may know leases that it lacks */
    bool has_closed; /* in this round of PHASE_CLOSE */
    size_t leases_done;
    bool is_block_logged;
};

static multi_job_fn begin_attempt, work;

static uint32_t group_of(const struct recovery *r)
{
    return r->surveyor.plan.groups[r->at].group;
}

static struct group_state *state_of(struct recovery *r)
{
    return &r->surveyor.plan.states[r->at];
}

static void failed(struct multi_actor *a, struct recovery *r, enum err error)
{
    bool may_pass = error == ERR_TIMEOUT || error == ERR_OVERLOAD || error == ERR_PARTITION_DOWN ||
                    error == ERR_NOT_AGREED || error == ERR_CHANGE_PENDING;
    if (may_pass && a->now_us < r->progress_us + STALL_US) {
        multi_job_wait(a, &r->surveyor.job, error == ERR_OVERLOAD ? MULTI_JOB_POLL_US : MULTI_JOB_PAUSE_US, work);
        return;
    }
    log_event(LOG_NOTICE, "recovery begins again", "group=%" PRIu32 " reason=\"%s\"",
              r->surveyor.job.kept.request.group, err_text(error));
    r->id = 0;
    multi_job_wait(a, &r->surveyor.job, MULTI_JOB_PAUSE_US, begin_attempt);
}

/* Continues after a step. is_done: the phase needs nothing more of this group. */
static void advance(struct multi_actor *a, struct recovery *r, bool is_done)
{
    r->progress_us = a->now_us;
    r->at += is_done ? 1 : 0;
    work(a, r, OK);
}

static void propose(struct multi_actor *a, struct recovery *r, uint32_t group, struct recovery_step step,
                    multi_job_fn *then)
{
    struct buffer encoded = {0};
    step.group = group_of(r);
    recovery_step_encode(&step, &encoded);
    const struct command command = {
        .op = COMMAND_RECOVERY, .number = (int64_t)r->id, .second = view_of(encoded.data, encoded.size)};
    multi_job_propose(&r->surveyor.job, group, &command, a->now_us + STEP_WAIT_US, then);
    buffer_free(&encoded);
}

/* Stores the state with which the group has answered. False: the step has failed, and the job has dealt with that. */
static bool has_state(struct multi_actor *a, struct recovery *r, enum err error)
{
    struct group_state state = {0};
    if (error == OK) {
        error = group_state_decode(result_message(r->surveyor.job.result), &state);
    }
    if (error != OK) {
        group_state_free(&state);
        failed(a, r, error);
        return false;
    }
    state.goes_back = state_of(r)->goes_back;
    group_state_free(state_of(r));
    *state_of(r) = state;
    return true;
}

static void on_state(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    if (has_state(a, r, error)) {
        advance(a, r, !r->surveyor.job.result->more);
    }
}

static void on_done(struct multi_actor *a, void *job, enum err error)
{
    if (error != OK) {
        failed(a, job, error);
    } else {
        advance(a, job, true);
    }
}

/* ---- fitting the keys -------------------------------------------------------------------------------- */

static void read_window(struct multi_actor *a, struct recovery *r, uint64_t after);

static void on_dropped(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    struct transfer_state state;
    if (error == OK) {
        error = transfer_state_decode(result_message(r->surveyor.job.result), &state);
    }
    if (error != OK) {
        failed(a, r, error);
    } else if (state.role == TRANSFER_DROPS && state.id == state_of(r)->transfer_id) {
        r->progress_us = a->now_us;
        read_window(a, r, state.dropped);
    } else {
        advance(a, r, false);
    }
}

static void on_window(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    if (error != OK) {
        failed(a, r, error);
        return;
    }
    const struct command drop = {.op = COMMAND_TRANSFER,
                                 .number = (int64_t)state_of(r)->transfer_id,
                                 .second = result_message(r->surveyor.job.result)};
    multi_job_propose(&r->surveyor.job, group_of(r), &drop, a->now_us + STEP_WAIT_US, on_dropped);
}

static void read_window(struct multi_actor *a, struct recovery *r, uint64_t after)
{
    struct buffer body = {0};
    const struct transfer_step step = {.kind = TRANSFER_READ_WINDOW, .id = state_of(r)->transfer_id, .after = after};
    transfer_step_encode(&step, &body);
    const struct query q = {.kind = QUERY_TRANSFER, .body = view_of(body.data, body.size)};
    multi_job_read(&r->surveyor.job, group_of(r), &q, a->now_us + STEP_WAIT_US, on_window);
    buffer_free(&body);
}

static void on_fitted(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    if (!has_state(a, r, error)) {
        return;
    }
    if (state_of(r)->transfer_role == TRANSFER_DROPS) {
        read_window(a, r, state_of(r)->transfer_dropped);
    } else {
        advance(a, r, state_of(r)->transfer_role == TRANSFER_OVER);
    }
}

static void fit(struct multi_actor *a, struct recovery *r)
{
    const struct partition *p = recovery_plan_partition(&r->surveyor.plan, r->at);
    struct recovery_step step = {.kind = RECOVERY_FIT, .flag = p == NULL, .revision = state_of(r)->compact_revision};
    if (p != NULL) {
        step.from = bytes_view(&p->from);
        step.to = bytes_view(&p->to);
    }
    propose(a, r, group_of(r), step, on_fitted);
}

/* ---- leases ------------------------------------------------------------------------------------------ */

static size_t lease_slice_end(const struct recovery *r)
{
    return MIN(r->leases_done + LEASES_PER_STEP, r->surveyor.job.held->lease_count);
}

static void on_leases_ended(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    if (has_state(a, r, error)) {
        r->leases_done = r->surveyor.job.result->more ? r->leases_done : lease_slice_end(r);
        advance(a, r, false);
    }
}

static void on_leases_joined(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    if (error != OK) {
        failed(a, r, error);
        return;
    }
    const struct recovery_step step = {.kind = RECOVERY_END_LEASES, .data = result_message(r->surveyor.job.result)};
    propose(a, r, group_of(r), step, on_leases_ended);
}

static void on_leases_listed(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    if (error != OK) {
        failed(a, r, error);
        return;
    }
    r->surveyor.job.held = r->surveyor.job.result;
    r->surveyor.job.result = NULL;
    r->leases_done = 0;
    advance(a, r, false);
}

static void reconcile_leases(struct multi_actor *a, struct recovery *r)
{
    struct multi_job *job = &r->surveyor.job;
    struct buffer ids = {0};
    if (job->held == NULL) {
        multi_job_read(job, group_of(r), &(struct query){.kind = QUERY_LEASES}, a->now_us + STEP_WAIT_US,
                       on_leases_listed);
        return;
    }
    if (r->leases_done == job->held->lease_count) {
        result_free(&job->held);
        r->at++;
        multi_job_wait(a, job, 0, work);
        return;
    }
    for (size_t i = r->leases_done; i < lease_slice_end(r); i++) {
        buffer_u64(&ids, (uint64_t)job->held->leases[i].id);
    }
    const struct recovery_step step = {.kind = RECOVERY_JOIN_LEASES, .data = view_of(ids.data, ids.size)};
    propose(a, r, GROUP_DEFAULT, step, on_leases_joined);
    buffer_free(&ids);
}

/* ---- phases ------------------------------------------------------------------------------------------ */

static bool must_close(const struct recovery *r, const struct group_state *s)
{
    bool lacks_cut = s->goes_back && (s->closure.cut == 0 || s->closure.cut > r->cut);
    return lacks_cut || (r->closes_all && !s->closure.is_closed);
}

static bool phase_concerns(const struct recovery *r, size_t at)
{
    const struct recovery_plan *p = &r->surveyor.plan;
    const struct planned_group *g = &p->groups[at];
    /* The spare group of a transfer ends with it. It only has to answer for the commits that it has decided. */
    bool stays = g->fate != FATE_IGNORED && (at == 0 || recovery_plan_partition(p, at) != NULL);
    switch (r->phase) {
    case PHASE_FORCE:
        return g->fate == FATE_SURVIVOR;
    case PHASE_FIT:
        return stays;
    case PHASE_CLOSE:
        return stays && must_close(r, &p->states[at]);
    case PHASE_LEASES:
        return stays && p->states[at].closure.is_closed && at != 0;
    case PHASE_UNDO:
    case PHASE_OPEN:
        break;
    }
    return stays && p->states[at].closure.is_closed;
}

static void take_step(struct multi_actor *a, struct recovery *r)
{
    const struct recovery_plan *p = &r->surveyor.plan;
    switch (r->phase) {
    case PHASE_FORCE: {
        struct recovery_order order = recovery_plan_order(p, ORDER_FORCE, r->at);
        order.map_version = r->id;
        multi_survey_order(a, &r->surveyor, p->groups[r->at].survivor_id, &order, on_done);
        break;
    }
    case PHASE_FIT:
        fit(a, r);
        break;
    case PHASE_CLOSE: {
        const struct recovery_step step = {.kind = RECOVERY_CLOSE, .revision = state_of(r)->goes_back ? r->cut : 0};
        if (step.revision != 0) {
            log_event(LOG_WARNING, "partition goes back to keep transactions whole", "partition=%s revision=%" PRId64,
                      recovery_plan_partition(p, r->at)->name, r->cut);
        }
        r->has_closed = true;
        propose(a, r, group_of(r), step, on_state);
        break;
    }
    case PHASE_UNDO:
        propose(a, r, group_of(r), (struct recovery_step){.kind = RECOVERY_UNDO}, on_state);
        break;
    case PHASE_LEASES:
        reconcile_leases(a, r);
        break;
    case PHASE_OPEN:
        propose(a, r, group_of(r), (struct recovery_step){.kind = RECOVERY_OPEN}, on_state);
        break;
    }
}

static void on_map_changed(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    if (error != OK) {
        r->proposed_version = 0;
        failed(a, r, ERR_CHANGED_SINCE);
    } else if (r->phase == PHASE_OPEN) {
        log_event(LOG_NOTICE, "recovery is complete", "cut=%" PRId64, r->cut);
        begin_attempt(a, r, OK); /* which ends the job */
    } else {
        r->phase = PHASE_UNDO;
        r->at = 0;
        advance(a, r, false);
    }
}

static void change_map(struct multi_actor *a, struct recovery *r)
{
    struct partition_map next;
    partition_map_copy(a->routes.map, &next);
    if (r->phase == PHASE_CLOSE) {
        recovery_plan_settle(&r->surveyor.plan, r->cut, &next);
    } else {
        next.version++;
        next.recovery_id = 0;
    }
    r->proposed_version = next.version;
    multi_job_propose_map(a, &r->surveyor.job, &next, on_map_changed);
}

/* False: the job has sent a request or waits. */
static bool enter_next_phase(struct multi_actor *a, struct recovery *r)
{
    struct recovery_plan *p = &r->surveyor.plan;
    if (r->phase == PHASE_OPEN || (r->phase == PHASE_CLOSE && !r->has_closed)) {
        change_map(a, r);
        return false;
    }
    if (r->phase == PHASE_FIT) {
        const struct recovery_cut cut = recovery_find_cut(p->states, p->count);
        if (cut.compacted != NULL) { /* the next survey explains it */
            failed(a, r, ERR_COMPACTED);
            return false;
        }
        r->cut = cut.revision;
        r->closes_all = r->closes_all || p->states[0].closure.is_forced;
        r->has_closed = false;
    }
    r->phase = r->phase == PHASE_CLOSE ? PHASE_FIT : (enum phase)(r->phase + 1);
    r->at = 0;
    return true;
}

static void work(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    UNUSED(error);
    if (!multi_leads(a) || a->routes.map->recovery_id != r->id) {
        begin_attempt(a, r, OK);
        return;
    }
    if (a->routes.map->version < r->proposed_version) {
        multi_job_wait(a, &r->surveyor.job, MULTI_JOB_PAUSE_US, work);
        return;
    }
    do {
        while (r->at < r->surveyor.plan.count && !phase_concerns(r, r->at)) {
            r->at++;
        }
        if (r->at < r->surveyor.plan.count) {
            take_step(a, r);
            return;
        }
    } while (enter_next_phase(a, r));
}

/* ---- attempts ---------------------------------------------------------------------------------------- */

static void on_attempt_numbered(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    if (error != OK) {
        r->id = r->proposed_version = 0;
    }
    multi_job_wait(a, &r->surveyor.job, error != OK ? MULTI_JOB_PAUSE_US : 0, begin_attempt);
}

static void on_survey(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    struct surveyor *s = &r->surveyor;
    const struct recovery_plan *p = &s->plan;
    if (error != OK || p->refusal.text[0] != '\0' || (p->has_lost && p->gone != 0)) {
        if (!r->is_block_logged) {
            log_event(LOG_ERROR, "recovery cannot continue", "reason=\"%s\" next=\"run holdfastctl recover --plan\"",
                      p->has_lost && p->gone != 0 ? "further members are unreachable" : p->refusal.text);
        }
        r->is_block_logged = true;
        multi_job_wait(a, &s->job, BLOCKED_WAIT_US, begin_attempt);
    } else if (s->map.recovery_id == 0 || p->groups[0].fate != FATE_SOUND) { /* this node's knowledge is old */
        multi_job_wait(a, &s->job, MULTI_JOB_PAUSE_US, begin_attempt);
    } else if (s->map.recovery_id != r->id || recovery_plan_has(p, FATE_BACKUP)) {
        struct partition_map next;
        partition_map_copy(&s->map, &next);
        recovery_plan_begin(p, &next);
        r->id = r->proposed_version = next.version;
        multi_job_propose_map(a, &s->job, &next, on_attempt_numbered);
    } else {
        r->phase = PHASE_FORCE;
        r->at = 0;
        r->closes_all = r->is_block_logged = false;
        advance(a, r, false);
    }
}

static void begin_attempt(struct multi_actor *a, void *job, enum err error)
{
    struct recovery *r = job;
    UNUSED(error);
    result_free(&r->surveyor.job.held);
    if (multi_leads(a) && a->routes.map->version < r->proposed_version) {
        multi_job_wait(a, &r->surveyor.job, MULTI_JOB_PAUSE_US, begin_attempt);
    } else if (multi_leads(a) && a->routes.map->recovery_id != 0) {
        multi_survey(a, &r->surveyor, 0, on_survey);
    } else {
        a->recovery = NULL;
        multi_job_end(a, &r->surveyor.job);
    }
}

void multi_recovery_start(struct multi_actor *a)
{
    if (a->recovery == NULL && a->routes.map->recovery_id != 0 && multi_leads(a)) {
        a->recovery = multi_surveyor_create(a, sizeof(struct recovery), NULL);
        begin_attempt(a, a->recovery, OK);
    }
}
