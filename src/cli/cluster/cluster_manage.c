/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_manage.c: the `cluster` commands that make one change: scale, remove-after, replace, drain, undrain, pause
 * and resume. They use holdfast's own service (holdfast.proto). Any node answers, and forwards changes to the leader.
 */
#include "cluster_manage.h"

#include "cli/cluster/upgrade_warning.h"
#include "cli/commands.h"
#include "cli/connection/ask.h"

#include "feature.h"

#include <string.h>
#include <time.h>

#define LEADER_TIMEOUT_MS 2000 /* afterwards the endpoint's own answer is used */
#define LOOK_EVERY_MS     300

void cluster_pause_a_little(void)
{
    const struct timespec pause = {.tv_nsec = LOOK_EVERY_MS * 1000000L};
    (void)nanosleep(&pause, NULL);
}

/* ---- calls -------------------------------------------------------------------------------------- */

/*
 * A leader of holdfast 0.1 does not report versions. Then they are moved into its answer `to` from `from`, the answer
 * of the node that was asked first.
 */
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
