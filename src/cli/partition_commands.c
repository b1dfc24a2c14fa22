/* SPDX-License-Identifier: Apache-2.0 */
/*
 * partition_commands.c: the `partition` commands: list, leaders and plan. They read the map of partitions from any node.
 * partition_plan.h compares it with a file.
 */
#include "cli.h"
#include "listing.h"
#include "partition_plan.h"

#include "api/rpc_partitions.h"
#include "config.h"

#include <string.h>

#define PROBLEM_TEXT_MAX 1024

static void release(Holdfast__V1__GetPartitionsResponse *response)
{
    holdfast__v1__get_partitions_response__free_unpacked(response, NULL);
}

/* The answer of the first endpoint that answers. Free it with release. */
static enum cli_exit ask(struct cli_session *session, Holdfast__V1__GetPartitionsResponse **out)
{
    Holdfast__V1__GetPartitionsRequest request = HOLDFAST__V1__GET_PARTITIONS_REQUEST__INIT;
    struct cli_answer answer = {0};
    enum cli_exit code = cli_call_message(session, method_path(METHOD_GET_PARTITIONS), &request.base, false, &answer);
    if (code != CLI_OK) {
        return code;
    }
    *out = holdfast__v1__get_partitions_response__unpack(NULL, answer.body.size, answer.body.data);
    if (*out == NULL) {
        return cli_unreadable(&answer);
    }
    bytes_free(&answer.body);
    return CLI_OK;
}

static enum cli_exit fetch(const struct cli_arguments *arguments, Holdfast__V1__GetPartitionsResponse **out)
{
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = ask(&session, out);
    cli_session_close(&session);
    return code;
}

/* ---- list ---------------------------------------------------------------------------------------- */

static const char *leader_text(const Holdfast__V1__Partition *p)
{
    return !p->here ? "?" : p->leader[0] != '\0' ? p->leader : "-";
}

static void bound_cell(struct table *t, const ProtobufCBinaryData *bound)
{
    char text[PARTITION_BOUND_TEXT_MAX];
    table_cell(t, "%s", bound->len > 0 ? partition_bound_text(cli_view(bound), text) : "-");
}

static void print_list(const Holdfast__V1__GetPartitionsResponse *response)
{
    static const char *const titles[] = {"PARTITION", "FROM", "TO", "GROUP", "LEADER", "VOTERS", "NODES"};
    struct table t;
    table_start(&t, ARRAY_COUNT(titles), titles);
    for (size_t i = 0; i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        char nodes[PARTITION_STEP_TEXT_MAX] = "";
        size_t used = 0;
        for (size_t k = 0; k < p->n_nodes && used < sizeof(nodes); k++) {
            used += (size_t)snprintf(nodes + used, sizeof(nodes) - used, "%s%s", k > 0 ? ", " : "", p->nodes[k]);
        }
        table_cell(&t, "%s", p->name[0] != '\0' ? p->name : "-");
        bound_cell(&t, &p->from);
        bound_cell(&t, &p->to);
        table_cell(&t, "%u", p->group);
        table_cell(&t, "%s", leader_text(p));
        if (p->voters != 0) {
            table_cell(&t, "%u", p->voters);
        } else {
            table_cell(&t, "as the cluster");
        }
        table_cell(&t, "%s", nodes[0] != '\0' ? nodes : "any");
    }
    table_print(&t, stdout);
    if (response->version == 0) {
        printf("the cluster is not partitioned: one group serves all keys\n");
    }
}

static void print_json_list(const Holdfast__V1__GetPartitionsResponse *response)
{
    printf("{\"version\":%" PRIu64 ",\"partitions\":[", response->version);
    for (size_t i = 0; i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        printf("%s{", i > 0 ? "," : "");
        print_json_text(stdout, "name", view_of_text(p->name));
        putchar(',');
        print_json_text(stdout, "from", cli_view(&p->from));
        putchar(',');
        print_json_text(stdout, "to", cli_view(&p->to));
        printf(",\"group\":%u,\"voters\":%u,\"nodes\":[", p->group, p->voters);
        for (size_t k = 0; k < p->n_nodes; k++) {
            printf("%s\"%s\"", k > 0 ? "," : "", p->nodes[k]); /* names need no escapes */
        }
        printf("]");
        if (p->here) {
            printf(",");
            print_json_text(stdout, "leader", view_of_text(p->leader));
            printf(",\"term\":%" PRIu64 ",\"applied_index\":%" PRIu64 ",\"last_log_index\":%" PRIu64, p->raft_term,
                   p->applied_index, p->last_log_index);
        }
        printf("}");
    }
    printf("]}\n");
}

int command_partition_list(const struct cli_arguments *arguments)
{
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    enum cli_exit code = fetch(arguments, &response);
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        print_json_list(response);
    } else {
        print_list(response);
    }
    release(response);
    return CLI_OK;
}

/* ---- groups -------------------------------------------------------------------------------------- */

enum cli_exit cli_print_groups(struct cli_session *session, bool json)
{
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    enum cli_exit code = ask(session, &response);
    if (code != CLI_OK) {
        return code;
    }
    if (!json && response->n_partitions < 2) { /* the members have said it all */
        release(response);
        return CLI_OK;
    }
    struct listing l;
    listing_start(&l, json);
    for (size_t i = 0; i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        listing_row(&l);
        listing_value(&l, "group", "GROUP", "%" PRIu32, p->group);
        listing_text(&l, "partition", "PARTITION", p->name);
        listing_known(&l, p->here, p->here);
        listing_text(&l, "leader", "LEADER", p->leader);
        listing_value(&l, "term", "TERM", "%" PRIu64, p->raft_term);
        listing_value(&l, "applied_index", "APPLIED", "%" PRIu64, p->applied_index);
        listing_value(&l, "last_log_index", "LAST ENTRY", "%" PRIu64, p->last_log_index);
    }
    listing_end(&l);
    release(response);
    return CLI_OK;
}

/* ---- leaders ------------------------------------------------------------------------------------- */

/* Whether an earlier partition has the same leader. */
static bool is_repeated(const Holdfast__V1__GetPartitionsResponse *response, size_t at)
{
    for (size_t i = 0; i < at; i++) {
        if (strcmp(leader_text(response->partitions[i]), leader_text(response->partitions[at])) == 0) {
            return true;
        }
    }
    return false;
}

static void print_led(const Holdfast__V1__GetPartitionsResponse *response, size_t first)
{
    const char *leader = leader_text(response->partitions[first]);
    printf("%s leads", strcmp(leader, "-") == 0   ? "no member"
                       : strcmp(leader, "?") == 0 ? "an unknown member"
                                                  : leader);
    for (size_t i = first; i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        if (strcmp(leader_text(p), leader) == 0) {
            printf("%s %s", i > first ? "," : "", p->name[0] != '\0' ? p->name : "the only group");
        }
    }
    printf("\n");
}

int command_partition_leaders(const struct cli_arguments *arguments)
{
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    enum cli_exit code = fetch(arguments, &response);
    if (code != CLI_OK) {
        return code;
    }
    bool all_led = true;
    for (size_t i = 0; i < response->n_partitions; i++) {
        all_led = all_led && strcmp(leader_text(response->partitions[i]), "-") != 0;
        if (arguments->output != OUTPUT_JSON && !is_repeated(response, i)) {
            print_led(response, i);
        }
    }
    if (arguments->output == OUTPUT_JSON) {
        print_json_list(response);
    }
    release(response);
    return all_led ? CLI_OK : CLI_FAILED;
}

/* ---- plan ---------------------------------------------------------------------------------------- */

static void print_plan(const struct partition_map *declared, const struct partition_map *actual)
{
    struct partition_plan plan = {0};
    partition_plan_make(declared, actual, &plan);
    if (plan.count == 0) {
        printf("nothing to do: the partitions are as declared\n");
    }
    for (size_t i = 0; i < plan.count; i++) {
        printf("%zu. %s\n", i + 1, plan.steps[i].text);
    }
    partition_plan_free(&plan);
}

static enum cli_exit plan_against_cluster(const struct cli_arguments *arguments, const struct partition_map *declared)
{
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    struct partition_map actual;
    enum cli_exit code = fetch(arguments, &response);
    if (code != CLI_OK) {
        return code;
    }
    if (rpc_partitions_map(response, &actual) != OK || actual.count == 0) {
        fprintf(stderr, "holdfastctl: the answer has no map of partitions that this version can read\n");
        code = CLI_FAILED;
    } else {
        print_plan(declared, &actual);
        partition_map_free(&actual);
    }
    release(response);
    return code;
}

static void print_declared(const struct partition_map *declared)
{
    for (size_t i = 0; i < declared->count; i++) {
        const struct partition *p = &declared->items[i];
        char range[PARTITION_RANGE_TEXT_MAX];
        printf("%s: %s\n", p->name, partition_range_text(bytes_view(&p->from), bytes_view(&p->to), range));
    }
}

int command_partition_plan(const struct cli_arguments *arguments)
{
    char problem[PROBLEM_TEXT_MAX] = "";
    if (arguments->file == NULL) {
        return cli_misuse(arguments, "--file is missing");
    }
    struct config *config = mem_zalloc(sizeof(*config));
    int code = CLI_FAILED;
    if (config_load(arguments->file, config, problem, sizeof(problem)) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem);
    } else if (config->partitions == NULL) {
        fprintf(stderr,
                "holdfastctl: %s has no partitions; expected partitions = ( { name = ...; to = ...; }, ... );\n",
                arguments->file);
    } else if (arguments->offline) {
        print_declared(config->partitions);
        code = CLI_OK;
    } else {
        code = plan_against_cluster(arguments, config->partitions);
    }
    config_free(config);
    mem_free(config);
    return code;
}
