/* SPDX-License-Identifier: Apache-2.0 */
/* partition_commands.c: the commands `partition list` and `leaders`. They read the map of partitions from any node. */
#include "partition_commands.h"

#include "cli/commands.h"

#include <string.h>

/* ---- list ---------------------------------------------------------------------------------------- */

/* "?": the asked node reaches no replica. "-": the partition has no leader. */
static const char *leader_text(const Holdfast__V1__Partition *p)
{
    if (p->leader[0] != '\0') {
        return p->leader;
    }
    return p->raft_term == 0 && p->outage[0] == '\0' ? "?" : "-";
}

static void bound_cell(struct table *t, const ProtobufCBinaryData *bound, bool hidden)
{
    char text[PARTITION_BOUND_TEXT_MAX];
    const char *none = hidden ? "(hidden)" : "-";
    table_cell(t, "%s", bound->len > 0 ? partition_bound_text(cli_view(bound), text) : none);
}

static void names_cell(struct table *t, char *const *names, size_t count, const char *none)
{
    char text[MEMBERS_MAX * (MEMBER_NAME_MAX + 1) + 1] = "";
    for (size_t i = 0, used = 0; i < count && used < sizeof(text); i++) {
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%s", i > 0 ? "," : "", names[i]);
    }
    table_cell(t, "%s", count > 0 ? text : none);
}

static void list_names(struct listing *l, const char *field, char *const *names, size_t count)
{
    listing_array(l, field);
    for (size_t i = 0; i < count; i++) {
        listing_element(l, names[i]);
    }
    listing_close(l);
}

/* A hidden bound is null, because an empty one would mean the beginning or the end of all keys. */
static void list_bound(struct listing *l, const char *field, const ProtobufCBinaryData *bound, bool hidden)
{
    if (hidden) {
        listing_value(l, field, NULL, "null");
    } else {
        listing_bytes(l, field, cli_view(bound));
    }
}

static void print_list(const Holdfast__V1__GetPartitionsResponse *response)
{
    static const char *const titles[] = {"PARTITION", "FROM",  "TO",  "GROUP",   "LEADER",
                                         "VOTERS",    "NODES", "MiB", "WRITES/S"};
    struct table t;
    table_start(&t, ARRAY_COUNT(titles), titles);
    for (size_t i = 0; i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        table_cell(&t, "%s", p->name[0] != '\0' ? p->name : "-");
        bound_cell(&t, &p->from, p->from_hidden);
        bound_cell(&t, &p->to, p->to_hidden);
        table_cell(&t, "%u", p->group);
        table_cell(&t, "%s", leader_text(p));
        names_cell(&t, p->voting, p->n_voting, "?");
        if (p->automatic) {
            table_cell(&t, "%" PRIu32 " automatic", p->voters);
        } else {
            names_cell(&t, p->nodes, p->n_nodes, "any");
        }
        table_cell(&t, "%.1f", (double)p->size_bytes / (1 << 20));
        table_cell(&t, "%" PRIu64, p->writes_per_second);
    }
    table_print(&t, stdout);
    bool can_start = false;
    for (size_t i = 0; i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        const char *name = p->name[0] != '\0' ? p->name : "the only group";
        if (p->outage[0] != '\0') {
            printf("%s: %s\n", name, p->outage);
            can_start = can_start || strstr(p->outage, ": start ") != NULL;
        }
        if (p->progress[0] != '\0' && (p->outage[0] == '\0' || p->transferring)) {
            printf("%s: %s\n", name, p->progress);
        }
    }
    if (can_start) {
        printf("if those members are lost, " OUTAGE_RECOVER_STEPS "\n");
    }
    if (response->version == 0) {
        printf("the cluster is not partitioned: one group serves all keys\n");
    }
}

static void print_json_list(const Holdfast__V1__GetPartitionsResponse *response)
{
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_value(&l, "version", NULL, "%" PRIu64, response->version);
    listing_array(&l, "partitions");
    for (size_t i = 0; i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        listing_object(&l, NULL);
        listing_text(&l, "name", NULL, p->name);
        list_bound(&l, "from", &p->from, p->from_hidden);
        list_bound(&l, "to", &p->to, p->to_hidden);
        listing_value(&l, "group", NULL, "%" PRIu32, p->group);
        listing_value(&l, "voters", NULL, "%" PRIu32, p->voters);
        listing_flag(&l, "automatic", NULL, p->automatic);
        listing_text(&l, "progress", NULL, p->progress);
        listing_text(&l, "outage", NULL, p->outage);
        list_names(&l, "nodes", p->nodes, p->n_nodes);
        if (p->raft_term != 0) {
            list_names(&l, "voting", p->voting, p->n_voting);
            list_names(&l, "replicas", p->replicas, p->n_replicas);
            listing_value(&l, "size_bytes", NULL, "%" PRIu64, p->size_bytes);
            listing_value(&l, "writes_per_second", NULL, "%" PRIu64, p->writes_per_second);
            listing_text(&l, "leader", NULL, p->leader);
            listing_value(&l, "term", NULL, "%" PRIu64, p->raft_term);
            listing_value(&l, "applied_index", NULL, "%" PRIu64, p->applied_index);
            listing_value(&l, "last_log_index", NULL, "%" PRIu64, p->last_log_index);
        }
        listing_close(&l);
    }
    listing_end(&l);
}

int command_partition_list(const struct cli_arguments *arguments)
{
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, METHOD_GET_PARTITIONS, NULL, CLI_READ, &response);
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        print_json_list(response);
    } else {
        print_list(response);
    }
    for (size_t i = 0; i < response->n_partitions; i++) {
        code = response->partitions[i]->outage[0] != '\0' ? CLI_FAILED : code;
    }
    cli_free(response);
    return code;
}

/* ---- groups -------------------------------------------------------------------------------------- */

enum cli_exit partitions_list_groups(struct cli_session *session, struct listing *l)
{
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    enum cli_exit code = cli_call(session, METHOD_GET_PARTITIONS, NULL, CLI_READ, &response);
    if (code != CLI_OK) {
        listing_value(l, "groups", NULL, "null");
        return code;
    }
    /* The table of members already shows group 0. */
    if (!l->json && response->n_partitions == 1 && response->partitions[0]->group == GROUP_DEFAULT) {
        cli_free(response);
        return CLI_OK;
    }
    listing_array(l, "groups");
    for (size_t i = 0; i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        listing_row(l);
        listing_value(l, "group", "GROUP", "%" PRIu32, p->group);
        listing_text(l, "partition", "PARTITION", p->name);
        listing_known(l, p->raft_term != 0, p->raft_term != 0);
        listing_text(l, "leader", "LEADER", p->leader);
        listing_value(l, "term", "TERM", "%" PRIu64, p->raft_term);
        listing_value(l, "applied_index", "APPLIED", "%" PRIu64, p->applied_index);
        listing_value(l, "last_log_index", "LAST ENTRY", "%" PRIu64, p->last_log_index);
        listing_close(l);
    }
    listing_close(l);
    cli_free(response);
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
    if (strcmp(leader, "-") == 0) {
        printf("no member leads");
    } else {
        printf("%s leads", strcmp(leader, "?") == 0 ? "an unknown member" : leader);
    }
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
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, METHOD_GET_PARTITIONS, NULL, CLI_READ, &response);
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    bool all_led = true;
    for (size_t i = 0; i < response->n_partitions; i++) {
        all_led = all_led && response->partitions[i]->leader_id != 0;
        if (arguments->output != OUTPUT_JSON && !is_repeated(response, i)) {
            print_led(response, i);
        }
    }
    if (arguments->output == OUTPUT_JSON) {
        print_json_list(response);
    }
    cli_free(response);
    return all_led ? CLI_OK : CLI_FAILED;
}
