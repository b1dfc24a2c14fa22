/* SPDX-License-Identifier: Apache-2.0 */
/*
 * doctor_command.c: asks every member for its facts, and prints the findings of api/doctor/doctor.h. It behaves like a
 * monitoring plugin: the first line is a summary, and the exit code is the state.
 */
#include "api/doctor/doctor.h"
#include "cli/commands.h"
#include "cli/output/listing.h"
#include "cli/output/wall_time.h"
#include "api/rpc/rpc_error.h"
#include "cli/connection/ask.h"
#include "cli/connection/each_member.h"
#include "cli/connection/grpc_channel.h"
#include "net/grpc.h"

#include <string.h>

/*
 * The command has three steps: it fetches the list of members, calls Examine, and calls GetLoad or a health check.
 * They share --timeout, because a monitor ends a slow check. If the time of one step is left, it also tries a read at
 * each member. With what is left after that, it compares the cluster IDs of the endpoints.
 */
#define STEPS          3
#define COMPARE_MS_MAX 1000 /* an endpoint that hangs must not use up the whole timeout */

/* The state is the exit code. The first three have the values of the severities NOTE, WARNING and CRITICAL. */
enum state { STATE_OK, STATE_WARNING, STATE_CRITICAL, STATE_UNKNOWN };

static const char *const states[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
static const char *const severities[] = {"NOTE", "WARNING", "CRITICAL"};

/*
 * A log-in or a check of rights may wait for a leader, but a health check needs neither. Call this if no member could
 * be examined in time. Returns an endpoint that knows no leader. NULL: there is none, or another one knows a leader.
 */
static const char *find_waiting(const struct cli_arguments *a)
{
    struct cli_question questions[ENDPOINTS_MAX] = {0};
    struct cli_asking asking;
    const char *waiting = NULL;
    bool is_led = false;
    for (size_t i = 0; i < a->endpoint_count; i++) {
        questions[i] =
            (struct cli_question){.address = a->endpoints[i], .method = METHOD_HEALTH_CHECK, .has_leader = true};
    }
    cli_ask_start(&asking, questions, a->endpoint_count, a->credentials, a->timeout_ms);
    (void)cli_ask_wait(&asking, UINT32_MAX, ASK_ALL);
    for (const struct cli_question *q = questions; q < questions + a->endpoint_count; q++) {
        is_led = is_led || (q->answered && q->answer.status == GRPC_OK);
        if (q->answered && strcmp(q->answer.message, rpc_error_of(ERR_NO_LEADER).text) == 0) {
            waiting = q->address;
        }
    }
    cli_ask_end(&asking);
    return is_led ? NULL : waiting;
}

static bool is_catching_up(const Holdfast__V1__GetClusterResponse *cluster, uint64_t member_id)
{
    for (size_t i = 0; i < cluster->n_catch_ups; i++) {
        if (cluster->catch_ups[i]->member_id == member_id) {
            return true;
        }
    }
    return false;
}

/* Tries a linearizable read at each member whose facts do not show that it would fail. */
static void try_reads(struct each_member *all, Holdfast__V1__Examination *members, size_t count)
{
    Holdfast__V1__ExamineRequest request = HOLDFAST__V1__EXAMINE_REQUEST__INIT;
    request.linearizable = true;
    for (size_t i = 0; i < count; i++) {
        const Holdfast__V1__ExamineResponse *f = members[i].facts;
        all->members[i].skipped = f == NULL || f->cluster == NULL || f->cluster->leader_id == 0 || f->disk_hangs ||
                                  is_catching_up(f->cluster, members[i].member_id);
    }
    (void)each_member_ask(all, METHOD_EXAMINE, &request.base);
    for (size_t i = 0; i < count; i++) {
        struct asked_member *m = &all->members[i];
        if (!m->skipped && m->response == NULL) {
            members[i].read_error = m->problem;
        }
    }
}

/* True: no member was examined, and at least one has not answered in time. */
static bool examine(struct each_member *all, uint64_t end_ms, struct diagnosis *out)
{
    Holdfast__V1__Examination members[MEMBERS_MAX], *list[MEMBERS_MAX];
    Holdfast__V1__DiagnoseRequest request = HOLDFAST__V1__DIAGNOSE_REQUEST__INIT;
    int64_t asked_ms = wall_time_now_ms();
    size_t answers = each_member_ask(all, METHOD_EXAMINE, NULL);
    bool is_silent = false;
    request.members = list;
    request.n_members = all->count;
    for (size_t i = 0; i < request.n_members; i++) {
        struct asked_member *m = &all->members[i];
        Holdfast__V1__Examination *e = list[i] = &members[i];
        holdfast__v1__examination__init(e);
        e->member_id = m->id;
        e->facts = m->response;
        e->error = e->facts == NULL ? m->problem : e->error;
        e->asked_ms = asked_ms;
        e->answered_ms = asked_ms + (int64_t)m->took_ms;
        is_silent = is_silent || m->status == GRPC_UNAVAILABLE;
        m->response = NULL;
        m->skipped = e->facts == NULL; /* a member that hangs costs only one timeout */
    }
    Holdfast__V1__GetLoadRequest load = HOLDFAST__V1__GET_LOAD_REQUEST__INIT;
    load.seconds = DOCTOR_LOAD_S;
    load.limit = DOCTOR_LOAD_ROWS;
    (void)each_member_ask(all, METHOD_GET_LOAD, &load.base);
    for (size_t i = 0; i < request.n_members; i++) {
        members[i].load = all->members[i].response;
        all->members[i].response = NULL;
    }
    if (grpc_channel_clock_ms() + all->timeout_ms <= end_ms) {
        try_reads(all, members, request.n_members);
    }
    doctor_diagnose(&request, out);
    for (size_t i = 0; i < request.n_members; i++) {
        cli_free(members[i].facts);
        cli_free(members[i].load);
    }
    return answers == 0 && is_silent;
}

/* The members that were examined are those of one endpoint's cluster. Another endpoint may belong to a second one. */
static void compare_endpoints(const struct cli_arguments *a, const struct each_member *all, uint64_t end_ms,
                              struct diagnosis *out)
{
    struct cli_question questions[ENDPOINTS_MAX] = {0};
    struct cli_asking asking;
    uint64_t now_ms = grpc_channel_clock_ms();
    if (a->endpoint_count < 2 || now_ms >= end_ms || all->list->header == NULL) {
        return;
    }
    cli_ask_member_lists(&asking, questions, a, (uint32_t)MIN(end_ms - now_ms, COMPARE_MS_MAX));
    (void)cli_ask_wait(&asking, UINT32_MAX, ASK_ALL);
    for (size_t i = 0; i < a->endpoint_count; i++) {
        Etcdserverpb__MemberListResponse *list = cli_ask_response(&questions[i]);
        if (list != NULL && list->header != NULL && list->header->cluster_id != all->list->header->cluster_id) {
            doctor_add_second_cluster((const char *[]){all->entry, a->endpoints[i]},
                                      (uint64_t[]){all->list->header->cluster_id, list->header->cluster_id}, out);
        }
        cli_free(list);
    }
    cli_ask_end(&asking);
}

static void print_text(enum state state, const struct diagnosis *d, size_t member_count)
{
    printf("%s: ", states[state]);
    for (size_t i = 0; i < d->count && d->findings[i]->severity != HOLDFAST__V1__FINDING__SEVERITY__NOTE; i++) {
        printf("%s, ", d->findings[i]->name);
    }
    if (member_count == 0) {
        printf("no endpoint has named the members\n");
    } else {
        printf("%zu of %zu members examined\n", d->examined, member_count);
    }
    if (d->cluster[0] != '\0') { /* not in the first line, which monitors match */
        printf("cluster: %s\n", d->cluster);
    }
    for (size_t i = 0; i < d->count; i++) {
        const Holdfast__V1__Finding *f = d->findings[i];
        printf("\n%-9s %s\n%-9s %s\n", severities[f->severity], f->text, "", f->advice);
    }
}

static void print_json(enum state state, const struct diagnosis *d, size_t member_count)
{
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_text(&l, "state", NULL, states[state]);
    listing_value(&l, "members", NULL, "%zu", member_count);
    listing_value(&l, "examined", NULL, "%zu", d->examined);
    listing_array(&l, "findings");
    for (size_t i = 0; i < d->count; i++) {
        const Holdfast__V1__Finding *f = d->findings[i];
        listing_row(&l);
        listing_text(&l, "severity", NULL, severities[f->severity]);
        listing_text(&l, "name", NULL, f->name);
        listing_text(&l, "node", NULL, f->node);
        listing_text(&l, "text", NULL, f->text);
        listing_text(&l, "advice", NULL, f->advice);
        listing_close(&l);
    }
    listing_close(&l);
    listing_text(&l, "cluster", NULL, d->cluster);
    listing_end(&l);
}

int command_doctor(const struct cli_arguments *arguments)
{
    struct each_member all;
    struct diagnosis d = {0};
    size_t member_count = 0;
    uint64_t end_ms = grpc_channel_clock_ms() + arguments->timeout_ms;
    struct cli_arguments step = *arguments;
    step.timeout_ms = MAX(arguments->timeout_ms / STEPS, 1U);
    enum cli_exit listed = each_member_open(&step, &all);
    bool is_silent = listed == CLI_UNREACHABLE;
    if (listed == CLI_OK) {
        member_count = all.count;
        is_silent = examine(&all, end_ms, &d);
        compare_endpoints(arguments, &all, end_ms, &d);
        each_member_close(&all);
    }
    const char *waiting = is_silent ? find_waiting(&step) : NULL;
    if (waiting != NULL) {
        doctor_free(&d);
        doctor_diagnose_outage(waiting, &d);
    }
    enum state state = d.count == 0 ? STATE_OK : (enum state)d.findings[0]->severity;
    state = d.examined == 0 && state != STATE_CRITICAL ? STATE_UNKNOWN : state;
    if (arguments->output == OUTPUT_JSON) {
        print_json(state, &d, member_count);
    } else {
        print_text(state, &d, member_count);
    }
    doctor_free(&d);
    return (int)state;
}
