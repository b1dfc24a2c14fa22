/* SPDX-License-Identifier: Apache-2.0 */
/* intent.c: see intent.h. */
#include "intent.h"

#include "cli/backup/archive_config.h"
#include "cli/commands.h"
#include "cli/connection/ask.h"
#include "cli/connection/credentials.h"
#include "cli/connection/members.h"
#include "cli/options.h"
#include "holdfast.pb-c.h"

#include <stdlib.h>
#include <string.h>

/* How long to wait for all endpoints. One that is slower is checked when a session connects to it. */
#define CHANGE_PATIENCE_MS  200
#define DESTROY_PATIENCE_MS 1000

/* The row of a command has its worst effect. Some uses are more harmless. */
static enum usage_effect effect_of(const struct cli_arguments *a)
{
    const struct usage_command *row = a->usage;
    bool restores_node = row->run == command_snapshot_restore && !a->prefix;
    bool only_listens = row->run == command_elect && a->word_count == 2;
    if (row->offline || restores_node || only_listens) {
        return USAGE_READS;
    }
    if (row->run == command_del && a->word_count == 2 && !a->prefix && !a->from_key) {
        return USAGE_CHANGES;
    }
    return row->effect;
}

/* ---- 1. the sources of the endpoints ------------------------------------------------------------------------- */

static bool lists(const struct cli_arguments *a, const char *address)
{
    for (size_t i = 0; i < a->endpoint_count; i++) {
        if (strcmp(a->endpoints[i], address) == 0) {
            return true;
        }
    }
    return false;
}

static bool lists_all(const struct cli_arguments *a, const struct cli_arguments *of)
{
    for (size_t i = 0; i < of->endpoint_count; i++) {
        if (!lists(a, of->endpoints[i])) {
            return false;
        }
    }
    return true;
}

/* The variable with which etcdctl would choose other endpoints, or NULL. */
static const char *contrary_variable(const struct cli_arguments *a)
{
    const char *domain = getenv("ETCDCTL_DISCOVERY_SRV");
    const char *endpoints = getenv("ETCDCTL_ENDPOINTS");
    if (domain != NULL && domain[0] != '\0') {
        return "ETCDCTL_DISCOVERY_SRV";
    }
    if (endpoints == NULL || endpoints[0] == '\0') {
        return NULL;
    }
    char ignored[USAGE_PROBLEM_MAX];
    struct cli_arguments theirs = {0};
    bool agrees = cli_take_endpoints(endpoints, &theirs, ignored) && (lists_all(a, &theirs) || lists_all(&theirs, a));
    return agrees ? NULL : "ETCDCTL_ENDPOINTS";
}

static enum cli_exit check_sources(const struct cli_arguments *a, bool destroys)
{
    const char *own = getenv("HOLDFASTCTL_ENDPOINTS");
    if (destroys && !a->cluster_typed && own != NULL && own[0] == '\0') {
        fprintf(stderr,
                "holdfastctl: HOLDFASTCTL_ENDPOINTS is set but empty, so it is unclear whether you mean %s\n"
                "  nothing was done. Unset it, or choose with --endpoints or --config\n",
                a->endpoints[0]);
        return CLI_USAGE;
    }
    const char *file = credentials_overruled_file(a->credentials);
    const char *variable = a->cluster_typed ? NULL : contrary_variable(a);
    if (file != NULL) {
        fprintf(stderr,
                "holdfastctl: the environment selects the endpoint %s, but %s does not list it, so it is unclear which "
                "cluster you mean\n"
                "  nothing was done. Unset HOLDFASTCTL_ENDPOINTS or HOLDFASTCTL_CONFIG, or choose with --endpoints\n",
                a->endpoints[0], file);
        return CLI_USAGE;
    }
    if (variable != NULL) {
        fprintf(stderr,
                "holdfastctl: this command would go to %s, but %s selects other endpoints, so it is unclear which "
                "cluster you mean\n"
                "  nothing was done. Unset %s, or choose with --endpoints or --config\n",
                a->endpoints[0], variable, variable);
        return CLI_USAGE;
    }
    return CLI_OK;
}

/* ---- 2. and 3. the endpoints --------------------------------------------------------------------------------- */

static bool has_member_at(const Etcdserverpb__MemberListResponse *list, const char *address)
{
    for (size_t i = 0; i < list->n_members; i++) {
        char advertised[MEMBER_ADDRESS_MAX + 1];
        cli_member_address(list->members[i], advertised, sizeof(advertised));
        if (strcmp(advertised, address) == 0) {
            return true;
        }
    }
    return false;
}

/*
 * An endpoint that the command would try first, but that is silent and not a member of the cluster that answers. NULL:
 * there is none, or the endpoints are aliases or proxies, about which the member list says nothing.
 */
static const struct cli_question *find_outsider(const struct cli_asking *asking)
{
    const struct cli_question *found = cli_ask_found(asking), *outsider = NULL;
    Etcdserverpb__MemberListResponse *list = cli_ask_response(found);
    if (list != NULL && has_member_at(list, found->address)) {
        for (const struct cli_question *q = asking->questions; outsider == NULL && q < found; q++) {
            outsider = has_member_at(list, q->address) ? NULL : q;
        }
    }
    cli_free(list);
    return outsider;
}

static enum cli_exit check_failover(const struct cli_arguments *a, struct cli_asking *asking)
{
    (void)cli_ask_wait(asking, UINT32_MAX, ASK_ANY);
    if (find_outsider(asking) != NULL) {
        (void)cli_ask_wait(asking, UINT32_MAX, ASK_FIRST); /* it may only be slow */
    }
    const struct cli_question *outsider = find_outsider(asking);
    if (outsider == NULL) {
        return CLI_OK;
    }
    fprintf(stderr,
            "holdfastctl: %s\n"
            "  %s is not a member of the cluster at %s, so %s does not fail over to that one\n"
            "  nothing was done. If you mean that cluster, remove %s from the endpoints\n",
            outsider->problem, outsider->address, cli_ask_found(asking)->address, a->usage->name, outsider->address);
    return CLI_FAILED;
}

static enum cli_exit check_endpoints(const struct cli_arguments *a, bool destroys)
{
    struct cli_question questions[ENDPOINTS_MAX] = {0};
    struct cli_asking asking;
    cli_ask_member_lists(&asking, questions, a, a->timeout_ms);
    (void)cli_ask_wait(&asking, destroys ? DESTROY_PATIENCE_MS : CHANGE_PATIENCE_MS, ASK_ALL);
    enum cli_exit code = destroys ? check_failover(a, &asking) : CLI_OK;
    for (size_t i = 0; code == CLI_OK && i < a->endpoint_count; i++) {
        Etcdserverpb__MemberListResponse *list = cli_ask_response(&questions[i]);
        code = cli_pin_accepts(a->pin, a->endpoints[i], list) ? CLI_OK : CLI_FAILED;
        cli_free(list);
    }
    cli_ask_end(&asking);
    return code;
}

/* ---- 4. the configuration ------------------------------------------------------------------------------------ */

/* With --cluster-id, `undo` copies from the archive of another cluster on purpose, if the command line names both. */
static bool file_must_match(const struct cli_arguments *a)
{
    bool copies = CLI_OPTIONS(a, archive_options)->cluster_id != NULL && a->cluster_typed;
    bool reads_config = a->usage->run != command_bench && a->usage->run != command_snapshot_restore;
    return a->file != NULL && reads_config && !copies;
}

static enum cli_exit check_name(const struct cli_arguments *a, const char *declared)
{
    struct cli_session session = {.arguments = a};
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    enum cli_exit code = cli_call(&session, METHOD_GET_CLUSTER, NULL, CLI_READ, &cluster);
    if (code == CLI_OK && strcmp(cluster->cluster, declared) != 0) {
        fprintf(stderr,
                "holdfastctl: the file declares cluster \"%s\", this is \"%s\" at %s\n"
                "  nothing was done. --file does not select the cluster; --endpoints and --config do\n",
                declared, cluster->cluster, cli_session_endpoint(&session));
        code = CLI_FAILED;
    }
    cli_free(cluster);
    cli_session_close(&session);
    return code;
}

static enum cli_exit check_file(const struct cli_arguments *a)
{
    struct problem problem = {""};
    struct config *config = mem_zalloc(sizeof(*config));
    enum cli_exit code = CLI_OK;
    if (config_load(a->file, config, &problem) != OK && config_load_declared(a->file, config, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
        code = CLI_FAILED;
    } else if (config->cluster[0] != '\0') { /* a file may declare only partitions */
        code = check_name(a, config->cluster);
    }
    config_free(config);
    mem_free(config);
    return code;
}

enum cli_exit intent_check(struct cli_arguments *arguments, struct cli_pin *pin)
{
    ASSERT(arguments->pin == NULL && pin->cluster_id == 0);
    enum usage_effect effect = effect_of(arguments);
    if (effect == USAGE_READS) {
        return CLI_OK;
    }
    arguments->pin = pin;
    enum cli_exit code = check_sources(arguments, effect == USAGE_DESTROYS);
    if (code == CLI_OK && arguments->endpoint_count > 1) {
        code = check_endpoints(arguments, effect == USAGE_DESTROYS);
    }
    if (code == CLI_OK && file_must_match(arguments)) {
        code = check_file(arguments);
    }
    return code;
}
