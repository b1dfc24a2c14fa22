/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_apply.c: `cluster plan` and `cluster apply`.
 *
 * apply pauses the autopilot. It then makes a plan and takes its first step, until a new plan is empty. At the end it
 * resumes the autopilot, which promotes as many members to voters as the cluster should have. A signal also resumes the
 * autopilot and ends the command. The same command then continues with the remaining steps.
 */
#include "cluster_manage.h"

#include "api/plan/cluster_plan.h"
#include "cli/commands.h"
#include "cli/partition/partition_commands.h"

#include <signal.h>
#include <string.h>

/* The plan may never become empty if another operator changes members at the same time. */
#define APPLY_STEPS_MAX 1000

static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    UNUSED(number);
    stopping = 1;
}

static enum cli_exit make_plan(struct cli_session *session, const struct config *declared, struct cluster_plan *out)
{
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    if (declared->cluster[0] == '\0') { /* the file has only partitions */
        return CLI_OK;
    }
    enum cli_exit code = cluster_fetch(session, &cluster);
    if (code != CLI_OK) {
        return code;
    }
    code = cluster_check_file(session->arguments->file, declared, cluster);
    if (code == CLI_OK) {
        cluster_plan_make(declared, cluster, out);
    }
    cli_free(cluster);
    return code;
}

/* Makes the plan for the whole file, and prints it. *partitions: the partitions must change, too. */
static enum cli_exit print_plan(struct cli_session *session, const struct config *declared, struct cluster_plan *plan,
                                bool *partitions)
{
    struct buffer lines = {0};
    size_t number = 0, at = 0;
    enum cli_exit code = make_plan(session, declared, plan);
    if (code == CLI_OK && declared->partitions != NULL) {
        code = partitions_plan(session->arguments, declared, &lines);
    }
    *partitions = lines.size > 0;
    buffer_u8(&lines, 0);
    for (; code == CLI_OK && at < plan->count && !cluster_plan_follows_partitions(&plan->steps[at]); at++) {
        printf("%zu. %s\n", ++number, plan->steps[at].text);
    }
    for (const char *line = (const char *)lines.data; code == CLI_OK && *line != '\0';
         line += strcspn(line, "\n") + 1) {
        line += strspn(line, "0123456789");
        printf("%zu%.*s\n", ++number, (int)strcspn(line, "\n"), line);
    }
    for (; code == CLI_OK && at < plan->count; at++) {
        printf("%zu. %s\n", ++number, plan->steps[at].text);
    }
    if (code == CLI_OK && number == 0) {
        printf("nothing to do: the cluster is as declared\n");
    }
    buffer_free(&lines);
    return code;
}

/* Wait until the node has joined and has the log, or until a signal. */
static enum cli_exit wait_joined(struct cli_session *session, const struct cluster_step *step)
{
    for (;;) { /* until it is done or the user stops the command */
        Holdfast__V1__GetClusterResponse *cluster = NULL;
        enum cli_exit code = cluster_fetch(session, &cluster);
        if (code != CLI_OK) {
            return code;
        }
        const Holdfast__V1__Member *m = cluster_plan_member(cluster, step->name);
        bool done = m != NULL && cluster->from_leader && m->caught_up;
        cli_free(cluster);
        if (done || stopping) {
            return CLI_OK;
        }
        cluster_pause_a_little();
    }
}

static enum cli_exit take_step(struct cli_session *session, const struct config *declared,
                               const struct cluster_step *step)
{
    if (step->kind == STEP_JOIN) {
        return wait_joined(session, step);
    }
    if (step->kind == STEP_REMOVAL) {
        return cluster_set_remove_after(session, declared->remove_after_s);
    }
    enum cli_exit code = step->kind == STEP_UPDATE ? cluster_check_no_clone(session->arguments, step->id) : CLI_OK;
    if (code != CLI_OK) {
        return code;
    }
    struct cluster_step_call call;
    cluster_plan_call(declared, step, &call);
    return cli_call(session, call.method, &call.request.base, CLI_WRITE, NULL);
}

/*
 * An *automatic* partition is one whose nodes the autopilot chooses. Before a member with such a replica is removed,
 * the autopilot runs until other members have taken over.
 */
static enum cli_exit move_replicas_away(struct cli_session *session, const struct cluster_step *step)
{
    if ((step->kind != STEP_REPLACE && step->kind != STEP_REMOVE) || !cluster_has_automatic(session, step->name)) {
        return CLI_OK;
    }
    enum cli_exit code = cluster_set_paused(session, false);
    if (code != CLI_OK) {
        return code;
    }
    code = cluster_hand_over(session, step->name, &stopping);
    if (code != CLI_OK) {
        return code;
    }
    return cluster_set_paused(session, true);
}

/* The autopilot chooses the nodes of automatic partitions, so it runs while they change. */
static enum cli_exit change_partitions(struct cli_session *session, const struct config *declared)
{
    bool automatic = partition_map_has_automatic(declared->partitions);
    enum cli_exit code = automatic ? cluster_set_paused(session, false) : CLI_OK;
    if (code != CLI_OK) {
        return code;
    }
    code = partitions_apply(session->arguments, declared, &stopping);
    if (code != CLI_OK || !automatic) {
        return code;
    }
    return cluster_set_paused(session, true);
}

/* Wait until the autopilot has made the wanted number of voters. */
static enum cli_exit wait_voters(struct cli_session *session)
{
    bool told = false;
    for (;;) { /* until it is done or the user stops the command */
        Holdfast__V1__GetClusterResponse *cluster = NULL;
        enum cli_exit code = cluster_fetch(session, &cluster);
        if (code != CLI_OK) {
            return code;
        }
        size_t voters = cluster_plan_voters(cluster);
        bool done = !cluster->change_pending && voters == cluster->voters_wanted;
        if (!done && !told) {
            told = true;
            printf("waiting for the autopilot to change the number of voters from %zu to %u\n", voters,
                   cluster->voters_wanted);
            (void)fflush(stdout);
        } else if (done) {
            printf("done: %zu voter%s\n", voters, voters == 1 ? "" : "s");
        }
        cli_free(cluster);
        if (done) {
            return CLI_OK;
        }
        if (stopping) {
            fprintf(stderr, "holdfastctl: interrupted; all steps are done, and the autopilot will adjust the voters\n");
            return CLI_FAILED;
        }
        cluster_pause_a_little();
    }
}

/* Resume the autopilot after a signal or a failed step. */
static enum cli_exit stop_apply(struct cli_session *session, enum cli_exit code)
{
    if (cluster_set_paused(session, false) != CLI_OK) {
        fprintf(stderr, "holdfastctl: the autopilot is still paused; run 'holdfastctl cluster resume'\n");
    }
    fprintf(stderr, "holdfastctl: %s; completed steps remain in effect; run the same command again to resume\n",
            stopping ? "interrupted" : "a step failed");
    return code == CLI_OK ? CLI_FAILED : code;
}

/* plan, partitions: from print_plan. */
static enum cli_exit apply(struct cli_session *session, const struct config *declared, struct cluster_plan *plan,
                           bool partitions)
{
    if (plan->count == 0) {
        return partitions ? partitions_apply(session->arguments, declared, NULL) : CLI_OK;
    }
    const struct sigaction action = {.sa_handler = on_signal};
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    enum cli_exit code = cluster_set_paused(session, true);
    for (int i = 0; code == CLI_OK && i < APPLY_STEPS_MAX; i++) {
        code = make_plan(session, declared, plan);
        if (code != CLI_OK || plan->count == 0) {
            break;
        }
        if (partitions && cluster_plan_follows_partitions(&plan->steps[0])) {
            partitions = false;
            code = change_partitions(session, declared);
            continue;
        }
        printf("-> %s\n", plan->steps[0].text);
        (void)fflush(stdout);
        code = move_replicas_away(session, &plan->steps[0]);
        if (code == CLI_OK) {
            code = take_step(session, declared, &plan->steps[0]);
        }
        if (stopping && plan->steps[0].kind != STEP_RESUME) {
            break;
        }
    }
    return code != CLI_OK || stopping || plan->count > 0 ? stop_apply(session, code) : wait_voters(session);
}

/* Print the plan for the configuration that --file names, and carry it out if `applies`. */
static int run_declared(const struct cli_arguments *arguments, bool applies)
{
    struct problem problem = {""};
    if (arguments->file == NULL) {
        return cli_misuse(arguments, "--file is missing");
    }
    struct config *declared = mem_zalloc(sizeof(*declared));
    if (config_load_declared(arguments->file, declared, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
        mem_free(declared);
        return CLI_FAILED;
    }
    struct cli_session session = {.arguments = arguments};
    struct cluster_plan *plan = mem_zalloc(sizeof(*plan));
    bool partitions = false;
    enum cli_exit code = print_plan(&session, declared, plan, &partitions);
    if (code == CLI_OK && declared->member_count == 1) {
        fprintf(stderr, "holdfastctl: the file lists only one node, so it removes no member; 'cluster leave' does\n");
    }
    if (code == CLI_OK && applies) {
        code = apply(&session, declared, plan, partitions);
    }
    mem_free(plan);
    config_free(declared);
    mem_free(declared);
    cli_session_close(&session);
    return code;
}

static void print_moves(const Holdfast__V1__GetClusterResponse *c, bool json)
{
    const Holdfast__V1__Autopilot *pilot = c->autopilot;
    struct listing l = {.json = true};
    if (json) {
        listing_object(&l, NULL);
        listing_array(&l, "moves");
        for (size_t i = 0; i < pilot->n_moves; i++) {
            listing_element(&l, pilot->moves[i]);
        }
        listing_close(&l);
        listing_flag(&l, "more", NULL, pilot->more_moves);
        listing_flag(&l, "paused", NULL, c->wish->paused);
        listing_end(&l);
        return;
    }
    for (size_t i = 0; i < pilot->n_moves; i++) {
        printf("%zu. %s\n", i + 1, pilot->moves[i]);
    }
    printf("%s%s%s", pilot->more_moves ? "more moves follow\n" : "",
           pilot->n_moves == 0 ? "no replica has to move\n" : "",
           c->wish->paused ? "the autopilot is paused, so nothing moves until you run 'holdfastctl cluster resume'\n"
                           : "");
}

int command_cluster_plan(const struct cli_arguments *arguments)
{
    if (arguments->file != NULL) {
        return run_declared(arguments, false);
    }
    struct cli_session session = {.arguments = arguments};
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    enum cli_exit code = cluster_fetch(&session, &cluster);
    if (code == CLI_OK && (cluster->autopilot == NULL || cluster->wish == NULL)) {
        fprintf(stderr, "holdfastctl: the leader does not respond, and only it knows which replicas will move\n");
        code = CLI_FAILED;
    } else if (code == CLI_OK) {
        print_moves(cluster, arguments->output == OUTPUT_JSON);
    }
    cli_free(cluster);
    cli_session_close(&session);
    return code;
}

int command_cluster_apply(const struct cli_arguments *arguments)
{
    return run_declared(arguments, true);
}
