/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_leave.c: `cluster leave`, for a machine that is shut down for good. It drains the member, waits for the
 * autopilot, and removes the member. It does not wait for a vote that no other member can take. The leader still
 * refuses a removal that would cost a group its majority.
 */
#include "cluster_manage.h"

#include "cli/commands.h"
#include "cli/connection/credentials.h"
#include "api/plan/cluster_plan.h"
#include "cli/output/listing.h"
#include "feature.h"
#include "text.h"

#include <string.h>

#define WAIT_TEXT_MAX 256
#define REMOVAL_TRIES 2

static bool lists(char *const *names, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* NULL: the node does not answer. */
static Holdfast__V1__GetPartitionsResponse *fetch_partitions(const struct cli_session *session)
{
    struct cli_session own = {.arguments = session->arguments, .at = session->at};
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    (void)cli_call(&own, METHOD_GET_PARTITIONS, NULL, CLI_ONCE_QUIETLY, &response);
    cli_session_close(&own);
    return response;
}

bool cluster_has_automatic(const struct cli_session *session, const char *name)
{
    Holdfast__V1__GetPartitionsResponse *map = fetch_partitions(session);
    bool has = false;
    for (size_t i = 0; map != NULL && i < map->n_partitions; i++) {
        const Holdfast__V1__Partition *p = map->partitions[i];
        has = has || (p->automatic && lists(p->nodes, p->n_nodes, name));
    }
    cli_free(map);
    return has;
}

/*
 * Whether a live member that is not draining could take over a vote in the partition `p`, or in group 0 if that is
 * NULL.
 */
static bool has_heir(const Holdfast__V1__GetClusterResponse *c, const Holdfast__V1__Partition *p)
{
    bool found = false;
    for (size_t i = 0; i < c->n_members; i++) {
        const Holdfast__V1__Member *m = c->members[i];
        bool standby = m->role == HOLDFAST__V1__ROLE__ROLE_STANDBY, may = standby;
        if (p != NULL && p->n_nodes > 0 && !p->automatic) {
            may = lists(p->nodes, p->n_nodes, m->name);
        } else if (p != NULL) {
            may = p->voters != 0 || !standby;
        }
        bool there = m->role != HOLDFAST__V1__ROLE__ROLE_DECLARED && m->alive && !m->draining;
        found = found || (there && may && (p == NULL || !lists(p->voting, p->n_voting, m->name)));
    }
    return found;
}

/* Fills `text` with what the member still has to hand over; "": nothing. */
static void find_wait(struct cli_session *session, const Holdfast__V1__GetClusterResponse *c,
                      const Holdfast__V1__Member *m, char text[WAIT_TEXT_MAX])
{
    text[0] = '\0';
    if (!c->from_leader || c->change_pending) {
        text_copy(text, WAIT_TEXT_MAX,
                  c->from_leader ? "a change of voters is in progress" : "the leader does not respond");
        return;
    }
    if (m->role != HOLDFAST__V1__ROLE__ROLE_STANDBY && has_heir(c, NULL)) {
        (void)snprintf(text, WAIT_TEXT_MAX, "%s is still a voter", m->name);
        return;
    }
    Holdfast__V1__GetPartitionsResponse *map = fetch_partitions(session);
    if (map == NULL) {
        text_copy(text, WAIT_TEXT_MAX, "the list of partitions is unavailable");
    }
    for (size_t i = 0; map != NULL && i < map->n_partitions && text[0] == '\0'; i++) {
        const Holdfast__V1__Partition *p = map->partitions[i];
        bool votes = p->n_voting == 0 || lists(p->voting, p->n_voting, m->name);
        bool joint = p->automatic && p->n_voting > p->voters;
        if (p->group != 0 && votes && (joint || has_heir(c, p))) {
            (void)snprintf(text, WAIT_TEXT_MAX,
                           p->n_voting > 0 ? "%s is still a voter in partition %s"
                                           : "%s may be a voter in partition %s, which has not reported its voters",
                           m->name, p->name);
        }
    }
    cli_free(map);
}

/* Fills `text` as find_wait does. It fails if the autopilot is paused, because the caller would then wait for ever. */
static enum cli_exit look(struct cli_session *session, const char *name, char text[WAIT_TEXT_MAX])
{
    Holdfast__V1__GetClusterResponse *c = NULL;
    enum cli_exit code = cluster_fetch(session, &c);
    const Holdfast__V1__Member *m = code == CLI_OK ? cluster_plan_member(c, name) : NULL;
    text[0] = '\0';
    if (m != NULL) {
        find_wait(session, c, m, text);
    }
    if (m != NULL && text[0] != '\0' && c->wish != NULL && c->wish->paused) {
        fprintf(stderr, "holdfastctl: %s, and the autopilot is paused; run 'holdfastctl cluster resume', then retry\n",
                text);
        code = CLI_FAILED;
    }
    cli_free(c);
    return code;
}

static void say_still_member(const char *name)
{
    fprintf(stderr,
            "holdfastctl: %s stays a member, but is drained\n"
            "  rerun the command to remove it, or run 'holdfastctl cluster undrain %s' to keep it\n",
            name, name);
}

enum cli_exit cluster_hand_over(struct cli_session *session, const char *name, const volatile sig_atomic_t *stop)
{
    char text[WAIT_TEXT_MAX] = "", said[WAIT_TEXT_MAX] = "", copy[MEMBER_NAME_MAX + 1];
    uint64_t began_us = stopwatch_us(), limit_us = (uint64_t)session->arguments->wait_ms * 1000;
    Holdfast__V1__DrainRequest request;
    holdfast__v1__drain_request__init(&request);
    text_copy(copy, sizeof(copy), name);
    request.name = copy;
    /* CLI_READ, because a drain is safe to repeat */
    enum cli_exit code = cli_call(session, METHOD_DRAIN, &request.base, CLI_READ, NULL);
    if (code != CLI_OK) {
        return code;
    }
    code = look(session, name, text);
    while (code == CLI_OK && text[0] != '\0') {
        if ((stop != NULL && *stop) || (limit_us != 0 && stopwatch_us() - began_us >= limit_us)) {
            fprintf(stderr, "holdfastctl: stopped waiting: %s\n", text);
            say_still_member(name);
            return CLI_UNKNOWN;
        }
        if (strcmp(text, said) != 0 && session->arguments->output != OUTPUT_JSON) {
            memcpy(said, text, sizeof(said));
            printf("  waiting: %s\n", text);
            (void)fflush(stdout);
        }
        cluster_pause_a_little();
        code = look(session, name, text);
    }
    return code;
}

/* Make the address the first endpoint, if a node answers there. */
static void prefer_if_it_answers(const char *address, struct cli_arguments *a)
{
    struct cli_arguments tried = *a;
    tried.endpoint_count = MIN(a->endpoint_count + 1, ENDPOINTS_MAX);
    memcpy(&tried.endpoints[1], a->endpoints, (tried.endpoint_count - 1) * sizeof(a->endpoints[0]));
    memcpy(&tried.schemes[1], a->schemes, (tried.endpoint_count - 1) * sizeof(a->schemes[0]));
    text_copy(tried.endpoints[0], sizeof(tried.endpoints[0]), address);
    struct cli_session session = {.arguments = &tried};
    if (cli_call(&session, METHOD_GET_CLUSTER, NULL, CLI_ONCE_QUIETLY, NULL) == CLI_OK) {
        *a = tried;
    }
    cli_session_close(&session);
}

/* A removed node closes its client port, perhaps before it has answered. So other members are asked first. */
static void ask_others(const Holdfast__V1__GetClusterResponse *c, const char *name, struct cli_arguments *a)
{
    for (size_t i = 0; i < c->n_members; i++) {
        const Holdfast__V1__Member *m = c->members[i];
        if (m->client[0] == '\0' || strcmp(m->name, name) == 0 || (c->from_leader && !m->alive)) {
            continue;
        }
        prefer_if_it_answers(m->client, a);
        return;
    }
}

/* A call may fail through a change of the leader and still take effect. So after a failure this looks whether the
 * member is gone. */
static enum cli_exit remove_member(struct cli_session *session, const Holdfast__V1__Member *m)
{
    Holdfast__V1__ReplaceRequest request;
    holdfast__v1__replace_request__init(&request);
    request.id = m->id;
    for (size_t tries = 0; tries < REMOVAL_TRIES; tries++) {
        Holdfast__V1__GetClusterResponse *c = NULL;
        bool gone = cli_call(session, METHOD_REPLACE, &request.base, CLI_WRITE, NULL) == CLI_OK;
        if (!gone) {
            cluster_pause_a_little();
            gone = cluster_fetch(session, &c) == CLI_OK && cluster_plan_member(c, m->name) == NULL;
        }
        cli_free(c);
        if (gone) {
            return CLI_OK;
        }
    }
    say_still_member(m->name);
    return CLI_FAILED;
}

static enum cli_exit leave(const struct cli_arguments *arguments, const Holdfast__V1__GetClusterResponse *c,
                           const Holdfast__V1__Member *m)
{
    struct cli_arguments others = *arguments;
    struct cli_session session = {.arguments = &others};
    ask_others(c, m->name, &others);
    enum cli_exit code = cluster_hand_over(&session, m->name, NULL);
    if (code == CLI_OK) {
        code = remove_member(&session, m);
    }
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_text(&l, "removed", NULL, m->name);
        listing_end(&l);
    } else {
        printf("%s has left the cluster\n", m->name);
    }
    return CLI_OK;
}

/*
 * Without a name the command means this machine's node, so the member of that name must be that node. The endpoint may
 * belong to another cluster. And a clone, which has no leader, must not remove its original when it shuts down.
 */
static enum cli_exit fetch_own_cluster(struct cli_session *session, Holdfast__V1__GetClusterResponse **out)
{
    const char *path = session->arguments->node_config != NULL ? session->arguments->node_config : CLI_CONFIG_DEFAULT;
    struct problem problem = {""};
    struct config *file = mem_zalloc(sizeof(*file));
    enum cli_exit code = CLI_FAILED;
    if (config_load(path, file, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    } else {
        code = cluster_fetch_from_leader(session, out);
    }
    if (code == CLI_OK) {
        code = cluster_check_file(path, file, *out);
    }
    config_free(file);
    mem_free(file);
    return code;
}

int command_cluster_leave(const struct cli_arguments *arguments)
{
    /* An endpoint may be a load balancer, so it does not say which member is meant. */
    const char *name = arguments->word_count > 2 ? arguments->words[2] : credentials_node_name(arguments->credentials);
    if (name == NULL) {
        return cli_misuse(arguments,
                          "expected the NAME of a member, or --node-config with the file of this machine's node");
    }
    struct cli_session session = {.arguments = arguments};
    Holdfast__V1__GetClusterResponse *c = NULL;
    enum cli_exit code = arguments->word_count > 2 ? cluster_fetch(&session, &c) : fetch_own_cluster(&session, &c);
    cli_session_close(&session);
    const Holdfast__V1__Member *m = code == CLI_OK ? cluster_plan_member(c, name) : NULL;
    if (code == CLI_OK && m == NULL) {
        code = cluster_no_member(name);
    } else if (code == CLI_OK && c->n_members == 1) {
        fprintf(stderr, "holdfastctl: %s cannot leave: it is the only member, so it has the only copy of the data\n",
                name);
        code = CLI_FAILED;
    } else if (code == CLI_OK) {
        code = leave(arguments, c, m);
    }
    cli_free(c);
    return code;
}
