/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_survey.c: see multi_survey.h. It surveys one group after the other, and asks all members at the same time.
 * Group 0 comes first, because its best replica names the members and has the newest map.
 */
#include "multi_survey.h"

#define ANSWER_WAIT_US UINT64_C(2000000)  /* then the question is sent again */
#define MEMBER_WAIT_US UINT64_C(15000000) /* for one report. A dead connection is noticed well before that */
#define REPORTS_MAX    (2 * MEMBERS_MAX)  /* the members that this node knows, and those of the best replica */

/* The question to one member, which is repeated until the member is sure. */
struct question {
    struct multi_job job;
    struct surveyor *surveyor;
    struct replica_report *report;
    uint64_t member_id, until_us;
    struct recovery_order order;
};

static void send_order(struct multi_actor *a, struct multi_job *job, uint64_t member_id,
                       const struct recovery_order *order, multi_job_fn *then)
{
    struct recovery_call *m = recovery_call_new(member_id, multi_job_expect(job, a->now_us + ANSWER_WAIT_US, then));
    m->order = *order;
    ACTOR_SEND(a->links->raft, m);
}

/* A malformed report counts like a lost one. */
static void read_report(const struct multi_job *job, enum err error, struct replica_report *out)
{
    replica_report_free(out);
    if (error != OK || replica_report_decode(result_message(job->result), out) != OK) {
        out->finding = REPORT_UNSURE;
    }
}

static void free_reports(struct surveyor *s)
{
    for (size_t i = 0; i < s->report_count; i++) {
        replica_report_free(&s->reports[i]);
    }
    s->report_count = 0;
}

/* ---- one member -------------------------------------------------------------------------------------- */

static void on_all_reports(struct multi_actor *a, struct surveyor *s);
static multi_job_fn ask;

static void on_report(struct multi_actor *a, void *job, enum err error)
{
    struct question *q = job;
    struct surveyor *s = q->surveyor;
    read_report(&q->job, error, q->report);
    if (q->report->finding == REPORT_UNSURE && a->now_us < q->until_us) {
        multi_job_wait(a, &q->job, MULTI_JOB_POLL_US, ask);
        return;
    }
    q->report->member_id = q->member_id != 0 ? q->member_id : q->report->member_id;
    multi_job_end(a, &q->job);
    if (--s->missing_count == 0) {
        on_all_reports(a, s);
    }
}

static void ask(struct multi_actor *a, void *job, enum err error)
{
    struct question *q = job;
    UNUSED(error);
    send_order(a, &q->job, q->member_id, &q->order, on_report);
}

static void begin_question(struct multi_actor *a, struct surveyor *s, uint64_t member_id, uint32_t group)
{
    struct question *q = multi_job_create(a, sizeof(*q), NULL);
    /* Without a leader of group 0, a node with an older map would never get the newer one. */
    bool can_catch_up = group == GROUP_DEFAULT || s->plan.groups[0].fate == FATE_SOUND;
    ASSERT(s->report_count < REPORTS_MAX);
    q->surveyor = s;
    q->report = &s->reports[s->report_count++];
    *q->report = (struct replica_report){.member_id = member_id};
    q->member_id = member_id;
    q->until_us = a->now_us + MEMBER_WAIT_US;
    q->order =
        (struct recovery_order){.kind = ORDER_SURVEY, .group = group, .map_version = can_catch_up ? s->map.version : 0};
    s->missing_count++;
    ask(a, q, OK);
}

/* ---- one group --------------------------------------------------------------------------------------- */

static const struct replica_report *report_of(const struct surveyor *s, uint64_t member_id)
{
    for (size_t i = 0; i < s->report_count; i++) {
        if (s->reports[i].member_id == member_id) {
            return &s->reports[i];
        }
    }
    return NULL;
}

/* Asks the members that have no report yet. False: there are none. */
static bool ask_members(struct multi_actor *a, struct surveyor *s, const struct configuration *members, uint32_t group)
{
    for (size_t i = 0; i < members->count && s->report_count < REPORTS_MAX; i++) {
        if (report_of(s, members->members[i].id) == NULL) {
            begin_question(a, s, members->members[i].id, group);
        }
    }
    return s->missing_count > 0;
}

static void finish(struct multi_actor *a, struct surveyor *s, enum err error)
{
    free_reports(s);
    s->then(a, s, error);
}

/* True: the survey has failed, because a member has not reported. */
static bool fails_for_silence(struct multi_actor *a, struct surveyor *s, const struct configuration *members)
{
    for (size_t i = 0; i < members->count; i++) {
        const struct replica_report *r = report_of(s, members->members[i].id);
        if (r == NULL || r->finding == REPORT_UNSURE) {
            struct problem refusal = {""};
            problem_set(&refusal, "%s is connected, but does not report its replicas; check its log, or stop it",
                        members->members[i].name);
            recovery_plan_free(&s->plan);
            s->plan.refusal = refusal;
            finish(a, s, ERR_TIMEOUT);
            return true;
        }
    }
    return false;
}

/* Only the best replica counts. A force commits its whole log, and discards the uncommitted maps of the others. */
static void adopt_map(struct surveyor *s)
{
    const struct replica_report *best = recovery_best_replica(s->reports, s->report_count);
    struct partition_map map = {0};
    if (best->map.size > 0 && partition_map_decode(bytes_view(&best->map), &map) == OK &&
        map.version > s->map.version) {
        partition_map_move(&map, &s->map);
    }
    partition_map_free(&map);
}

/* GROUP_DEFAULT: all are done. */
static uint32_t next_group(struct surveyor *s)
{
    size_t count = s->map.count > 0 ? partition_map_group_count(&s->map) : 0;
    uint32_t group = GROUP_DEFAULT;
    while (group == GROUP_DEFAULT && s->group_at < count) {
        group = partition_map_group_at(&s->map, s->group_at++)->group;
    }
    return group;
}

static void on_all_reports(struct multi_actor *a, struct surveyor *s)
{
    const struct configuration *members = &s->plan.members;
    uint32_t group = s->plan.count > 0 ? partition_map_group_at(&s->map, s->group_at - 1)->group : GROUP_DEFAULT;
    if (group == GROUP_DEFAULT) {
        const struct replica_report *best = recovery_best_replica(s->reports, s->report_count);
        if (best == NULL) {
            problem_set(&s->plan.refusal, "this node cannot read its own replica; use another endpoint");
            finish(a, s, ERR_TIMEOUT);
            return;
        }
        members = &best->configuration;
    }
    if (ask_members(a, s, members, group) || fails_for_silence(a, s, members)) {
        return;
    }
    if (group == GROUP_DEFAULT) {
        adopt_map(s);
    }
    recovery_plan_add(&s->plan, group, s->reports, s->report_count);
    free_reports(s);
    group = next_group(s);
    if (group != GROUP_DEFAULT) {
        (void)ask_members(a, s, &s->plan.members, group);
        return;
    }
    recovery_plan_finish(&s->plan, &s->map, s->backup_revision);
    finish(a, s, OK);
}

/* ---- for the owner ----------------------------------------------------------------------------------- */

void multi_survey(struct multi_actor *a, struct surveyor *s, int64_t backup_revision, multi_job_fn *then)
{
    ASSERT(s->report_count == 0 && s->missing_count == 0);
    recovery_plan_free(&s->plan);
    partition_map_free(&s->map);
    partition_map_copy(a->routes.map, &s->map);
    s->backup_revision = backup_revision;
    s->then = then;
    s->group_at = 0;
    begin_question(a, s, 0, GROUP_DEFAULT);
}

static void on_obeyed(struct multi_actor *a, void *job, enum err error)
{
    struct surveyor *s = job;
    s->reports[0] = (struct replica_report){0};
    s->report_count = 1;
    read_report(&s->job, error, &s->reports[0]);
    finish(a, s, s->reports[0].finding == REPORT_FOUND ? OK : ERR_CHANGED_SINCE);
}

void multi_survey_order(struct multi_actor *a, struct surveyor *s, uint64_t member_id,
                        const struct recovery_order *order, multi_job_fn *then)
{
    ASSERT(member_id != 0 && order->kind != ORDER_SURVEY);
    s->then = then;
    send_order(a, &s->job, member_id, order, on_obeyed);
}

static void release(struct multi_job *job)
{
    struct surveyor *s = CONTAINER_OF(job, struct surveyor, job);
    free_reports(s);
    mem_free(s->reports);
    recovery_plan_free(&s->plan);
    partition_map_free(&s->map);
}

void *multi_surveyor_create(struct multi_actor *a, size_t size, void *request)
{
    struct surveyor *s = multi_job_create(a, size, request);
    s->job.release = release;
    s->reports = mem_alloc(REPORTS_MAX * sizeof(s->reports[0]));
    return s;
}
