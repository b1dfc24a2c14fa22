/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_manage.c: the `cluster` commands that make one change: scale, remove-after, replace, drain, undrain, pause
 * and resume. They use holdfast's own service (holdfast.proto). Any node answers, and forwards changes to the leader.
 */
#include "cluster_manage.h"

#include "api/plan/cluster_plan.h"
#include "cli/commands.h"
#include "cli/connection/ask.h"
#include "cli/connection/each_member.h"
#include "cli/output/escape.h"

#include "feature.h"

#include <string.h>
#include <time.h>

#define LEADER_TIMEOUT_MS 2000 /* afterwards the endpoint's own answer is used */
#define LOOK_EVERY_MS     300
#define CLONE_RUNS_S      10   /* a running clone is rejected more often than this */
#define DEAD_AFTER_MS     1000 /* a new leader has heard every live member by then */

void cluster_pause_a_little(void)
{
    const struct timespec pause = {.tv_nsec = LOOK_EVERY_MS * 1000000L};
    (void)nanosleep(&pause, NULL);
}

enum cli_exit cluster_no_member(const char *name)
{
    fprintf(stderr, "holdfastctl: \"%s\" is not a member; expected a name from 'holdfastctl cluster status'\n",
            escape_line(name).text);
    return CLI_FAILED;
}

/* ---- calls -------------------------------------------------------------------------------------- */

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
            cli_free(got);
            got = better;
        }
    }
    *out = got;
    return CLI_OK;
}

static bool is_overdue(const struct cli_session *session, uint64_t began_us)
{
    return stopwatch_us() - began_us >= (uint64_t)session->arguments->timeout_ms * 1000;
}

enum cli_exit cluster_fetch_from_leader(struct cli_session *session, Holdfast__V1__GetClusterResponse **out)
{
    uint64_t began_us = stopwatch_us();
    for (;;) { /* until the timeout */
        Holdfast__V1__GetClusterResponse *cluster = NULL;
        enum cli_exit code = cluster_fetch(session, &cluster);
        if (code != CLI_OK || cluster->from_leader) {
            *out = cluster;
            return code;
        }
        cli_free(cluster);
        if (is_overdue(session, began_us)) {
            fprintf(stderr, "holdfastctl: %s cannot reach a leader, so nothing was changed; see 'holdfastctl doctor'\n",
                    cli_session_endpoint(session));
            return CLI_FAILED;
        }
        cluster_pause_a_little();
    }
}

enum cli_exit cluster_check_file(const char *path, const struct config *file,
                                 const Holdfast__V1__GetClusterResponse *cluster)
{
    if (strcmp(cluster->cluster, file->cluster) != 0) {
        fprintf(
            stderr,
            "holdfastctl: %s is for cluster \"%s\", but the endpoint belongs to cluster \"%s\"; nothing was changed\n",
            path, file->cluster, escape_line(cluster->cluster).text);
        return CLI_FAILED;
    }
    /* Two clusters may have the same name and member names. A node publishes the client address in its file, so that
     * one matches even after all peer addresses were edited. */
    const struct config_member *elsewhere = NULL;
    for (size_t i = 0; !file->unlisted && i < file->member_count; i++) {
        const struct config_member *listed = &file->members[i];
        const Holdfast__V1__Member *m = cluster_plan_member(cluster, listed->name);
        if (m != NULL && (strcmp(m->peer, listed->peer) == 0 || strcmp(m->client, listed->client) == 0)) {
            return CLI_OK;
        }
        elsewhere = m != NULL && elsewhere == NULL ? listed : elsewhere;
    }
    if (elsewhere == NULL) {
        return CLI_OK; /* the listed nodes show where they belong by joining */
    }
    fprintf(stderr,
            "holdfastctl: %s seems to be for another cluster of the same name; nothing was changed\n"
            "  it lists no member at its present address: %s is at %s in the file, but at %s in the cluster\n"
            "  if the file is right, restart the nodes with it first, or use 'holdfastctl member update'\n",
            path, elsewhere->name, elsewhere->peer,
            escape_line(cluster_plan_member(cluster, elsewhere->name)->peer).text);
    return CLI_FAILED;
}

/* The clone of the member that a node has just rejected while the member itself answered; NULL: none. */
static const Holdfast__V1__Clone *running_clone(const Holdfast__V1__ExamineResponse *facts, const char *name)
{
    for (size_t i = 0; facts != NULL && i < facts->n_clones; i++) {
        const Holdfast__V1__Clone *clone = facts->clones[i];
        if (strcmp(clone->name, name) == 0 && !clone->may_have_moved && clone->ago_s < CLONE_RUNS_S) {
            return clone;
        }
    }
    return NULL;
}

enum cli_exit cluster_check_no_clone(const struct cli_arguments *arguments, uint64_t id)
{
    struct each_member all;
    enum cli_exit code = each_member_open(arguments, &all);
    if (code != CLI_OK) {
        return code;
    }
    const char *name = "";
    for (struct asked_member *m = all.members; m < all.members + all.count; m++) {
        m->skipped = m->id == id;
        name = m->skipped ? m->name : name;
    }
    (void)each_member_ask(&all, METHOD_EXAMINE, NULL);
    for (size_t i = 0; i < all.count && code == CLI_OK; i++) {
        const Holdfast__V1__Clone *clone = running_clone(all.members[i].response, name);
        if (clone != NULL) {
            fprintf(stderr,
                    "holdfastctl: %s is running, and a clone of it connects from %s; its address was not changed\n"
                    "  the clone lacks the latest writes: stop it and empty its data directory\n"
                    "  to move a member, stop it first and then copy its data directory\n",
                    escape_line(name).text, escape_line(clone->host).text);
            code = CLI_FAILED;
        }
    }
    each_member_close(&all);
    return code;
}

enum cli_exit cluster_set_paused(struct cli_session *session, bool paused)
{
    Holdfast__V1__SetWishRequest policy = HOLDFAST__V1__SET_WISH_REQUEST__INIT;
    policy.set_paused = true;
    policy.paused = paused;
    return cli_call(session, METHOD_SET_WISH, &policy.base, CLI_WRITE, NULL);
}

enum cli_exit cluster_set_remove_after(struct cli_session *session, uint32_t after_s)
{
    Holdfast__V1__SetWishRequest policy = HOLDFAST__V1__SET_WISH_REQUEST__INIT;
    policy.set_remove_after_s = true;
    policy.remove_after_s = after_s;
    return cli_call(session, METHOD_SET_WISH, &policy.base, CLI_WRITE, NULL);
}

/* ---- scale, replace ----------------------------------------------------------------------------- */

/* Make a change, then print the state of the cluster. */
static enum cli_exit change(const struct cli_arguments *arguments, enum method_kind method,
                            const ProtobufCMessage *request)
{
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, method, request, CLI_WRITE, NULL);
    if (code == CLI_OK) {
        code = cluster_print(&session, false);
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
    enum cli_exit code = cluster_set_remove_after(&session, (uint32_t)(time_ms / 1000));
    if (code == CLI_OK) {
        code = cluster_print(&session, false);
    }
    cli_session_close(&session);
    return code;
}

/* Finds the member, and waits up to --timeout until the leader misses it: it may have crashed a moment ago. *id stays 0
 * if there is no such member. */
static enum cli_exit find_dead(struct cli_session *session, const char *name, uint64_t *id)
{
    uint64_t began_us = stopwatch_us();
    for (;;) { /* until the timeout */
        Holdfast__V1__GetClusterResponse *cluster = NULL;
        enum cli_exit code = cluster_fetch_from_leader(session, &cluster);
        if (code != CLI_OK) {
            return code;
        }
        const Holdfast__V1__Member *m = cluster_plan_member(cluster, name);
        bool may_run = m != NULL && (m->alive || m->silent_ms < DEAD_AFTER_MS);
        *id = m != NULL ? m->id : 0;
        cli_free(cluster);
        if (!may_run) {
            return CLI_OK;
        }
        if (is_overdue(session, began_us)) {
            fprintf(stderr,
                    "holdfastctl: %s is still running, so it was not replaced\n"
                    "  check the name with 'holdfastctl cluster status'; to remove a running member, use 'holdfastctl "
                    "cluster leave %s'\n",
                    name, name);
            return CLI_FAILED;
        }
        cluster_pause_a_little();
    }
}

int command_cluster_replace(const struct cli_arguments *arguments)
{
    Holdfast__V1__ReplaceRequest request;
    holdfast__v1__replace_request__init(&request);
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = find_dead(&session, arguments->words[2], &request.id);
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    return request.id != 0 ? change(arguments, METHOD_REPLACE, &request.base) : cluster_no_member(arguments->words[2]);
}

static int drain(const struct cli_arguments *arguments, bool undo)
{
    Holdfast__V1__DrainRequest request;
    char name[MEMBER_NAME_MAX + 1];
    (void)snprintf(name, sizeof(name), "%s", arguments->words[2]);
    holdfast__v1__drain_request__init(&request);
    request.name = name;
    request.undo = undo;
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

/* ---- pause and resume --------------------------------------------------------------------------- */

static int pause_autopilot(const struct cli_arguments *arguments, bool paused)
{
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cluster_set_paused(&session, paused);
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
