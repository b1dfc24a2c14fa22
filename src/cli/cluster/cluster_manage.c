/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_manage.c: the `cluster` commands: status, scale, remove-after, pause, resume, replace, drain, plan and apply. They use holdfast's own
 * service (holdfast.proto) and etcd's Cluster service. Any node answers, and forwards changes to the leader.
 *
 * apply pauses the autopilot. It then makes a plan and takes its first step, until a new plan is empty. At the end it resumes
 * the autopilot, which promotes as many members to voters as the cluster should have. A signal also resumes the autopilot
 * and ends the command. The same command then continues with the remaining steps.
 */
#include "cluster_manage.h"

#include "backup_status.h"
#include "cli/cluster/upgrade_warning.h"
#include "cli/commands.h"
#include "cli/connection/ask.h"
#include "api/plan/cluster_plan.h"
#include "cli/output/listing.h"
#include "cli/partition/partition_commands.h"

#include "feature.h"

#include <signal.h>
#include <string.h>
#include <time.h>

#define LEADER_TIMEOUT_MS 2000 /* afterwards the endpoint's own answer is used */
#define LOOK_EVERY_MS     300
#define APPLY_STEPS_MAX   1000 /* the plan may never become empty if another operator changes members at the same time */
#define ROLE_TEXT_MAX     64

static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    UNUSED(number);
    stopping = 1;
}

void cluster_pause_a_little(void)
{
    const struct timespec pause = {.tv_nsec = LOOK_EVERY_MS * 1000000L};
    (void)nanosleep(&pause, NULL);
}

/* ---- calls -------------------------------------------------------------------------------------- */

/* A leader of holdfast 0.1 does not report versions, but the first node may. */
static void take_versions(Holdfast__V1__GetClusterResponse *to, Holdfast__V1__GetClusterResponse *from)
{
    if (to->upgrade != NULL || from->upgrade == NULL) {
        return;
    }
    to->upgrade = from->upgrade;
    from->upgrade = NULL;
    for (size_t i = 0; i < to->n_members; i++) {
        for (size_t k = 0; k < from->n_members; k++) {
            if (to->members[i]->id == from->members[k]->id) {
                char *version = to->members[i]->version;
                to->members[i]->version = from->members[k]->version;
                from->members[k]->version = version;
            }
        }
    }
}

/* The answer of the leader itself, or NULL if it does not come in time. */
static Holdfast__V1__GetClusterResponse *ask_leader(const struct cli_session *session,
                                                    const Holdfast__V1__GetClusterResponse *known)
{
    struct cli_question question = {.address = known->leader_client,
                                    .entry = cli_session_endpoint(session),
                                    .member_id = known->leader_id,
                                    .method = METHOD_GET_CLUSTER};
    struct cli_asking asking;
    cli_ask_start(&asking, &question, 1, session->arguments->credentials,
                  MIN(session->arguments->timeout_ms, LEADER_TIMEOUT_MS));
    (void)cli_ask_wait(&asking, UINT32_MAX, ASK_ALL);
    Holdfast__V1__GetClusterResponse *response = cli_ask_response(&question);
    cli_ask_end(&asking);
    if (response != NULL && !response->from_leader) {
        cli_free(response);
        return NULL;
    }
    return response;
}

enum cli_exit cluster_fetch(struct cli_session *session, Holdfast__V1__GetClusterResponse **out)
{
    Holdfast__V1__GetClusterResponse *got = NULL;
    enum cli_exit code = cli_call(session, METHOD_GET_CLUSTER, NULL, CLI_READ, &got);
    if (code != CLI_OK) {
        return code;
    }
    if (!got->from_leader && got->leader_client[0] != '\0') {
        Holdfast__V1__GetClusterResponse *better = ask_leader(session, got);
        if (better != NULL) {
            take_versions(better, got);
            cli_free(got);
            got = better;
        }
    }
    *out = got;
    return CLI_OK;
}

static enum cli_exit set_paused(struct cli_session *session, bool paused)
{
    Holdfast__V1__SetWishRequest policy = HOLDFAST__V1__SET_WISH_REQUEST__INIT;
    policy.set_paused = true;
    policy.paused = paused;
    return cli_call(session, METHOD_SET_WISH, &policy.base, CLI_WRITE, NULL);
}

static enum cli_exit set_remove_after(struct cli_session *session, uint32_t after_s)
{
    Holdfast__V1__SetWishRequest policy = HOLDFAST__V1__SET_WISH_REQUEST__INIT;
    Holdfast__V1__SetWishResponse *response = NULL;
    policy.set_remove_after_s = true;
    policy.remove_after_s = after_s;
    cli_warn_of_upgrade(session->arguments, FEATURE_LEVEL_0_3);
    enum cli_exit code = cli_call(session, METHOD_SET_WISH, &policy.base, CLI_WRITE, &response);
    if (code == CLI_OK && (response->wish == NULL || response->wish->remove_after_s != after_s)) {
        fprintf(stderr, "holdfastctl: the node has ignored the time; it needs holdfast 0.3 or later on all members\n");
        code = CLI_FAILED;
    }
    cli_free(response);
    return code;
}

/* ---- status ------------------------------------------------------------------------------------- */

static void print_policy(const Holdfast__V1__GetClusterResponse *c)
{
    const Holdfast__V1__Wish *policy = c->wish;
    if (policy == NULL) {
        return;
    }
    if (policy->voters == 0) {
        printf("voters: auto, now %u", c->voters_wanted);
    } else {
        printf("voters: %u", policy->voters);
    }
    printf("; %zu vote%s; ", cluster_plan_voters(c), c->change_pending ? ", a change is under way" : "");
    if (policy->heal_after_s == 0) {
        printf("a silent voter is never replaced");
    } else {
        printf("a voter is replaced after %u s of silence", policy->heal_after_s);
    }
    printf("\n");
    if (policy->remove_after_s != 0) {
        printf("a member without a vote is removed after %u s of silence\n", policy->remove_after_s);
    } else if (c->upgrade != NULL && c->upgrade->feature_level >= FEATURE_LEVEL_0_3) {
        printf("a silent member is removed only when a new node finds no free place\n");
    }
    if (c->autopilot != NULL && c->from_leader) {
        static const char *const actions[] = {"has nothing to change", "waits", "changes voters"};
        unsigned action = (unsigned)c->autopilot->action;
        const char *doing = action < ARRAY_COUNT(actions) ? actions[action] : "is busy";
        printf("autopilot %s%s%s%s\n",
               action == 0 && c->autopilot->n_moves > 0 ? "has replicas to move; see cluster plan" : doing,
               policy->paused ? " (paused)" : "", c->autopilot->reason[0] != '\0' ? ": " : "", c->autopilot->reason);
        if (c->autopilot->last_change[0] != '\0') {
            printf("last change %" PRIu64 " s ago: %s\n", c->autopilot->last_change_ago_ms / 1000,
                   c->autopilot->last_change);
        }
    } else {
        printf("autopilot %s; the leader does not answer, so nothing is known of progress\n",
               policy->paused ? "is paused" : "may act");
    }
}

/* Print the cluster's version. Nodes of holdfast 0.1 do not report it. */
static void print_upgrade(const Holdfast__V1__GetClusterResponse *c)
{
    const Holdfast__V1__Upgrade *upgrade = c->upgrade;
    if (upgrade == NULL) {
        return;
    }
    printf("cluster version %s", upgrade->release);
    if (strcmp(upgrade->release, upgrade->possible_release) != 0) {
        printf("; %s in %" PRIu64 " s, or when something new is asked for: until then members can go back",
               upgrade->possible_release, upgrade->raises_in_s);
    }
    if (upgrade->waits_for[0] != '\0') {
        printf("; %s", upgrade->waits_for);
    }
    printf("\n");
}

static void print_zones(const Holdfast__V1__GetClusterResponse *c)
{
    for (size_t i = 0; i < c->n_zones; i++) {
        const Holdfast__V1__Zone *zone = c->zones[i];
        if (zone->needed_by[0] == '\0') {
            printf("the loss of zone %s is survived\n", zone->name);
        } else {
            printf("the loss of zone %s is NOT survived: %s would have no majority\n", zone->name, zone->needed_by);
        }
    }
    if (c->n_zones > 0 && c->n_zones < 3) {
        printf("to survive the loss of any zone, a cluster needs members in three\n");
    }
}

static void list_zones(struct listing *l, const Holdfast__V1__GetClusterResponse *c)
{
    listing_array(l, "zones");
    for (size_t i = 0; i < c->n_zones; i++) {
        listing_row(l);
        listing_text(l, "name", NULL, c->zones[i]->name);
        listing_flag(l, "loss_survived", NULL, c->zones[i]->needed_by[0] == '\0');
        listing_text(l, "needed_by", NULL, c->zones[i]->needed_by);
        listing_close(l);
    }
    listing_close(l);
}

/* The members, as a table or as a JSON array. */
static void list_members(struct listing *l, const Holdfast__V1__GetClusterResponse *c)
{
    listing_array(l, "members");
    for (size_t i = 0; i < c->n_members; i++) {
        const Holdfast__V1__Member *m = c->members[i];
        bool has_connected = m->role != HOLDFAST__V1__ROLE__ROLE_DECLARED;
        bool has_priority = has_connected && c->upgrade != NULL && c->upgrade->feature_level >= FEATURE_LEVEL_0_3;
        uint32_t priority = has_priority ? m->leader_priority : LEADER_PRIORITY_DEFAULT;
        char role[ROLE_TEXT_MAX];
        int size = snprintf(role, sizeof(role), "%s%s%s", cluster_role_text(m->role), m->leader ? ", leader" : "",
                            m->draining ? ", draining" : "");
        if (priority != LEADER_PRIORITY_DEFAULT) {
            (void)snprintf(role + size, sizeof(role) - (size_t)size, ", priority %" PRIu32, priority);
        }
        listing_row(l);
        listing_text(l, "name", "MEMBER", m->name);
        listing_id(l, "id", "ID", m->id);
        listing_text(l, NULL, "ROLE", role);
        listing_text(l, "role", NULL, cluster_role_text(m->role));
        listing_flag(l, "leader", NULL, m->leader);
        listing_flag(l, "draining", NULL, m->draining);
        listing_text(l, "zone", c->n_zones > 0 ? "ZONE" : NULL, m->zone);
        listing_value(l, "leader_priority", NULL, "%" PRIu32, priority);
        /* only the leader knows the progress of members */
        listing_known(l, c->from_leader, c->from_leader && has_connected);
        listing_flag(l, "alive", "ALIVE", m->alive);
        listing_value(l, "silent_ms", NULL, "%" PRIu64, m->silent_ms);
        listing_value(l, "lag", "LAG", "%" PRIu64, m->lag_entries);
        listing_flag(l, "caught_up", NULL, m->caught_up);
        listing_known(l, true, true);
        listing_text(l, "peer", "PEER ADDRESS", m->peer);
        listing_text(l, "client", NULL, m->client);
        listing_known(l, m->version[0] != '\0', true);
        listing_text(l, "version", "VERSION", m->version);
        listing_close(l);
    }
    listing_close(l);
}

/* Whether the cluster's version allows partitions. Nodes of an older version do not know GetPartitions. */
static bool has_partitions(const Holdfast__V1__GetClusterResponse *c)
{
    return c->upgrade != NULL && c->upgrade->feature_level >= FEATURE_LEVEL_PARTITIONS;
}

static enum cli_exit print_json(struct cli_session *session, const Holdfast__V1__GetClusterResponse *c)
{
    enum cli_exit code = CLI_OK;
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    list_members(&l, c);
    list_zones(&l, c);
    listing_flag(&l, "from_leader", NULL, c->from_leader);
    listing_flag(&l, "change_pending", NULL, c->change_pending);
    listing_value(&l, "voters_wanted", NULL, "%" PRIu32, c->voters_wanted);
    if (c->wish != NULL) {
        listing_object(&l, "wish");
        listing_value(&l, "voters", NULL, "%" PRIu32, c->wish->voters);
        listing_value(&l, "heal_after_s", NULL, "%" PRIu32, c->wish->heal_after_s);
        listing_value(&l, "remove_after_s", NULL, "%" PRIu32, c->wish->remove_after_s);
        listing_flag(&l, "paused", NULL, c->wish->paused);
        listing_close(&l);
    }
    if (c->upgrade != NULL) {
        listing_object(&l, "upgrade");
        listing_value(&l, "feature_level", NULL, "%" PRIu32, c->upgrade->feature_level);
        listing_text(&l, "release", NULL, c->upgrade->release);
        listing_text(&l, "possible_release", NULL, c->upgrade->possible_release);
        listing_value(&l, "raises_in_s", NULL, "%" PRIu64, c->upgrade->raises_in_s);
        listing_text(&l, "waits_for", NULL, c->upgrade->waits_for);
        listing_close(&l);
    }
    if (c->autopilot != NULL && c->from_leader) {
        listing_object(&l, "autopilot");
        listing_text(&l, "reason", NULL, c->autopilot->reason);
        listing_text(&l, "last_change", NULL, c->autopilot->last_change);
        listing_close(&l);
    }
    backup_status_list(&l, c->backup);
    listing_text(&l, "damage", NULL, c->damage);
    if (has_partitions(c)) {
        listing_text(&l, "outage", NULL, c->outage);
        code = partitions_list_groups(session, &l);
    }
    listing_end(&l);
    return code;
}

/* fails_on_outage: return CLI_FAILED if a partition is down or a replica damaged. It is false after a change, because the change has worked. */
static enum cli_exit print_cluster(struct cli_session *session, bool fails_on_outage)
{
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    enum cli_exit code = cluster_fetch(session, &cluster);
    if (code != CLI_OK) {
        return code;
    }
    if (session->arguments->output == OUTPUT_JSON) {
        code = print_json(session, cluster);
    } else {
        struct listing members = {.json = false}, groups = {.json = false};
        list_members(&members, cluster);
        listing_end(&members);
        print_policy(cluster);
        print_zones(cluster);
        print_upgrade(cluster);
        backup_status_print(cluster->backup);
        code = has_partitions(cluster) ? partitions_list_groups(session, &groups) : CLI_OK;
        listing_end(&groups);
        printf("%s%s", cluster->outage, cluster->outage[0] != '\0' ? "\n" : "");
        printf("%s%s", cluster->damage, cluster->damage[0] != '\0' ? "\n" : "");
    }
    bool troubled = cluster->outage[0] != '\0' || cluster->damage[0] != '\0';
    code = cluster->leader_id != 0 && (!fails_on_outage || !troubled) ? code : CLI_FAILED;
    cli_free(cluster);
    return code;
}

int command_cluster_status(const struct cli_arguments *arguments)
{
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = print_cluster(&session, true);
    cli_session_close(&session);
    return code;
}

/* ---- scale, replace ----------------------------------------------------------------------------- */

/* Make a change, then print the state of the cluster. */
static enum cli_exit change(const struct cli_arguments *arguments, enum method_kind method,
                            const ProtobufCMessage *request)
{
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, method, request, CLI_WRITE, NULL);
    if (code == CLI_OK) {
        code = print_cluster(&session, false);
    }
    cli_session_close(&session);
    return code;
}

int command_cluster_scale(const struct cli_arguments *arguments)
{
    Holdfast__V1__SetWishRequest policy = HOLDFAST__V1__SET_WISH_REQUEST__INIT;
    int64_t voters = 0;
    if (!usage_number(arguments->words[2], 1, POLICY_VOTERS_MAX, &voters)) {
        voters = POLICY_VOTERS_AUTO; /* the word is "auto": the parser has refused others */
    }
    policy.set_voters = true;
    policy.voters = (uint32_t)voters;
    return change(arguments, METHOD_SET_WISH, &policy.base);
}

int command_cluster_remove_after(const struct cli_arguments *arguments)
{
    uint64_t time_ms = 0;
    if (strcmp(arguments->words[2], "never") != 0 &&
        (!usage_time(arguments->words[2], &time_ms) || time_ms < 1000 || time_ms / 1000 > UINT32_MAX)) {
        return cli_misuse(arguments, "TIME: expected a second or more in s, m or h, such as 30m or 48h, or never");
    }
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = set_remove_after(&session, (uint32_t)(time_ms / 1000));
    code = code == CLI_OK ? print_cluster(&session, false) : code;
    cli_session_close(&session);
    return code;
}

int command_cluster_replace(const struct cli_arguments *arguments)
{
    Holdfast__V1__ReplaceRequest request;
    char name[MEMBER_NAME_MAX + 1];
    (void)snprintf(name, sizeof(name), "%s", arguments->words[2]);
    holdfast__v1__replace_request__init(&request);
    request.name = name;
    return change(arguments, METHOD_REPLACE, &request.base);
}

static int drain(const struct cli_arguments *arguments, bool undo)
{
    Holdfast__V1__DrainRequest request;
    char name[MEMBER_NAME_MAX + 1];
    (void)snprintf(name, sizeof(name), "%s", arguments->words[2]);
    holdfast__v1__drain_request__init(&request);
    request.name = name;
    request.undo = undo;
    cli_warn_of_upgrade(arguments, FEATURE_LEVEL_0_2);
    return change(arguments, METHOD_DRAIN, &request.base);
}

int command_cluster_drain(const struct cli_arguments *arguments)
{
    return drain(arguments, false);
}

int command_cluster_undrain(const struct cli_arguments *arguments)
{
    return drain(arguments, true);
}

/* ---- plan and apply ----------------------------------------------------------------------------- */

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
    if (strcmp(cluster->cluster, declared->cluster) != 0) {
        fprintf(stderr, "holdfastctl: the file declares cluster \"%s\", this is \"%s\"\n", declared->cluster,
                cluster->cluster);
        code = CLI_FAILED;
    } else {
        cluster_plan_make(declared, cluster, out);
    }
    cli_free(cluster);
    return code;
}

/* Makes the plan for the whole file, and prints it. *partitions: it has steps for them. */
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
        return set_remove_after(session, declared->remove_after_s); /* it notices a node that is too old for the step */
    }
    struct cluster_step_call call;
    cluster_plan_call(declared, step, &call);
    return cli_call(session, call.method, &call.request.base, CLI_WRITE, NULL);
}

/* Before a member with automatic replicas is removed, the autopilot runs until others have them. */
static enum cli_exit move_replicas_away(struct cli_session *session, const struct cluster_step *step)
{
    if ((step->kind != STEP_REPLACE && step->kind != STEP_REMOVE) || !cluster_has_automatic(session, step->name)) {
        return CLI_OK;
    }
    enum cli_exit code = set_paused(session, false);
    code = code == CLI_OK ? cluster_hand_over(session, step->name, &stopping) : code;
    return code == CLI_OK ? set_paused(session, true) : code;
}

/* The autopilot chooses the nodes of automatic partitions, so it runs while they change. */
static enum cli_exit change_partitions(struct cli_session *session, const struct config *declared)
{
    bool automatic = partition_map_has_automatic(declared->partitions);
    enum cli_exit code = automatic ? set_paused(session, false) : CLI_OK;
    code = code == CLI_OK ? partitions_apply(session->arguments, declared, &stopping) : code;
    return code == CLI_OK && automatic ? set_paused(session, true) : code;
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
            printf("now %zu of %u vote; waiting for the autopilot\n", voters, cluster->voters_wanted);
            (void)fflush(stdout);
        } else if (done) {
            printf("done: %zu vote\n", voters);
        }
        cli_free(cluster);
        if (done) {
            return CLI_OK;
        }
        if (stopping) {
            fprintf(stderr, "holdfastctl: stopped; the autopilot continues\n");
            return CLI_FAILED;
        }
        cluster_pause_a_little();
    }
}

/* Resume the autopilot after a signal or a failed step. */
static enum cli_exit stop_apply(struct cli_session *session, enum cli_exit code)
{
    if (set_paused(session, false) != CLI_OK) {
        fprintf(stderr, "holdfastctl: the autopilot is still paused: holdfastctl cluster resume\n");
    }
    fprintf(stderr, "holdfastctl: %s; the same command continues with the remaining steps\n",
            stopping ? "stopped" : "a step failed");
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
    enum cli_exit code = set_paused(session, true);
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
        code = code == CLI_OK ? take_step(session, declared, &plan->steps[0]) : code;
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
           c->wish->paused ? "the autopilot is paused: holdfastctl cluster resume\n" : "");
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
        fprintf(stderr, "holdfastctl: only the leader knows the moves, and it does not answer\n");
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

static int pause_autopilot(const struct cli_arguments *arguments, bool paused)
{
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = set_paused(&session, paused);
    cli_session_close(&session);
    return code;
}

int command_cluster_pause(const struct cli_arguments *arguments)
{
    return pause_autopilot(arguments, true);
}

int command_cluster_resume(const struct cli_arguments *arguments)
{
    return pause_autopilot(arguments, false);
}
