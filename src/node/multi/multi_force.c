/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_force.c: serves an operator's request to plan or start a recovery, on the node that got it. Starting means
 * these steps, with a new survey after each:
 *
 *  1. The unreachable members are removed. If group 0 is lost, its best survivor does that by going on alone.
 *  2. The map gets a recovery_id, and a new group for each partition that has no replica left.
 *
 * The leader of group 0 then does the rest (multi_recovery.c), which a cluster without partitions does not need. Each
 * step follows from the survey alone, so a repeated request continues where another one has stopped.
 */
#include "multi_survey.h"

#include "api/rpc/rpc_recovery.h"

#define FORCE_TIME_MAX_US UINT64_C(60000000) /* then no further step begins */
#define NOTICE_TIME_US    UINT64_C(10000000) /* by then every node has noticed a dead connection */

struct force {
    struct surveyor surveyor;
    uint64_t began_us;
};

static const struct client_recovery_request *request_of(const struct force *f)
{
    return (const struct client_recovery_request *)f->surveyor.job.request;
}

static void answer(struct multi_actor *a, struct force *f)
{
    struct multi_job *job = &f->surveyor.job;
    size_t size = 0;
    uint8_t *encoded = rpc_recover_encode(&f->surveyor.plan, &size);
    result_free(&job->result);
    job->result = result_create();
    result_set_message(job->result, view_of(encoded, size));
    mem_free(encoded);
    a->force_count--;
    multi_job_answer(a, job, request_of(f)->request_id, OK);
}

static multi_job_fn decide;

static void survey(struct multi_actor *a, void *job, enum err error)
{
    struct force *f = job;
    UNUSED(error);
    multi_survey(a, &f->surveyor, request_of(f)->request.backup_revision, decide);
}

static void survey_later(struct multi_actor *a, void *job, enum err error)
{
    UNUSED(error);
    multi_job_wait(a, job, MULTI_JOB_PAUSE_US, survey);
}

/* A member that the operator has not seen in the plan may only be restarting. */
static void refuse_surprises(struct recovery_plan *p, const struct recovery_request *request)
{
    for (size_t i = 0; i < p->members.count; i++) {
        bool may_go = (p->gone >> i & 1) == 0;
        for (size_t k = 0; k < request->removable_count; k++) {
            may_go = may_go || request->removable[k] == p->members.members[i].id;
        }
        if (!may_go) {
            problem_set(&p->refusal, "%s has become unreachable since the plan was made; check it, and plan again",
                        p->members.members[i].name);
        }
    }
}

static void force_group_0(struct multi_actor *a, struct force *f)
{
    struct recovery_plan *p = &f->surveyor.plan;
    const struct recovery_request *request = &request_of(f)->request;
    struct recovery_order order = recovery_plan_order(p, ORDER_FORCE, 0);
    order.now_ms = MAX(request->now_ms, 0);
    if (revision_jump(p->past, 0, request->now_ms, request->seed, &order.jump_revision, &p->refusal) != OK) {
        answer(a, f);
        return;
    }
    multi_survey_order(a, &f->surveyor, p->groups[0].survivor_id, &order, survey_later);
}

static void take_step(struct multi_actor *a, struct force *f)
{
    struct surveyor *s = &f->surveyor;
    const struct recovery_plan *p = &s->plan;
    bool removes = p->has_lost && (p->gone != 0 || p->members.feature_level < FEATURE_LEVEL_0_6);
    if (p->groups[0].fate == FATE_SURVIVOR) {
        force_group_0(a, f);
    } else if (p->leader_id == 0 || configuration_is_joint(&p->members) || s->map.count == 0) {
        survey_later(a, f, OK); /* the last step has not taken effect yet */
    } else if (removes) {
        const struct recovery_order order = recovery_plan_order(p, ORDER_REMOVE, 0);
        multi_survey_order(a, s, p->leader_id, &order, survey_later);
    } else {
        struct partition_map next;
        partition_map_copy(&s->map, &next);
        recovery_plan_begin(p, &next);
        multi_job_propose_map(a, &s->job, &next, survey_later);
    }
}

/* Whether the leader of group 0 needs nothing more from the operator. */
static bool runs_by_itself(const struct surveyor *s)
{
    const struct recovery_plan *p = &s->plan;
    return s->map.recovery_id != 0 && p->groups[0].fate == FATE_SOUND && !(p->has_lost && p->gone != 0) &&
           !recovery_plan_has(p, FATE_BACKUP);
}

static void decide(struct multi_actor *a, void *job, enum err error)
{
    struct force *f = job;
    struct recovery_plan *p = &f->surveyor.plan;
    const struct recovery_request *request = &request_of(f)->request;
    if (p->is_half_connected && a->now_us < f->began_us + NOTICE_TIME_US) {
        survey_later(a, f, OK);
        return;
    }
    if (error == OK && request->starts && p->has_lost && p->refusal.text[0] == '\0') {
        refuse_surprises(p, request);
    }
    if (!request->starts || !p->is_needed || p->refusal.text[0] != '\0' || runs_by_itself(&f->surveyor) ||
        a->now_us >= f->began_us + FORCE_TIME_MAX_US) {
        answer(a, f);
    } else {
        take_step(a, f);
    }
}

void multi_force_take(struct multi_actor *a, struct client_recovery_request *request)
{
    if (a->force_count == MULTI_FORCES_MAX) {
        answer_error(a->links, request->request_id, ERR_OVERLOAD);
        MSG_FREE(request);
        return;
    }
    answer_is_long(a->links, request->request_id);
    struct force *f = multi_surveyor_create(a, sizeof(*f), request);
    f->began_us = a->now_us;
    a->force_count++;
    survey(a, f, OK);
}
