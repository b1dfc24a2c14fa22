/* SPDX-License-Identifier: Apache-2.0 */
/*
 * partition_change.c: the commands `partition split`, `merge`, `move`, `cancel`, `plan` and `apply`. The cluster
 * carries out a request by itself, so a command only waits and prints the progress. `apply` sends one request after the
 * other.
 */
#include "partition_commands.h"
#include "api/plan/partition_plan.h"
#include "cli/cluster/cluster_manage.h"
#include "cli/commands.h"
#include "cli/connection/members.h"
#include "cli/options.h"
#include "cli/output/kv_output.h"

#include "feature.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PROBLEM_TEXT_MAX 1024
#define LOOK_EVERY_MS    100
#define APPLY_STEPS_MAX  (8 * (size_t)PARTITIONS_MAX) /* more than any plan has */

struct partition_options {
    const char *name, *nodes, *voters; /* NULL: not given */
    uint32_t replicas;                 /* 0: not given */
    bool hex, lower, offline;
};

static const struct usage_option option_rows[] = {
    {.name = "name",
     .kind = USAGE_TEXT,
     .offset = OPTION_FIELD(partition_options, name, const char *),
     .value = "NAME",
     .text = "Name of the new partition"},
    {.name = "to",
     .kind = USAGE_TEXT,
     .offset = OPTION_FIELD(partition_options, nodes, const char *),
     .value = "NAME,...",
     .text = "Members to place the partition on, or any"},
    {.name = "voters",
     .kind = USAGE_TEXT,
     .offset = OPTION_FIELD(partition_options, voters, const char *),
     .value = "N",
     .text = "Number of voters: 1, 3, 5, 7, or cluster to follow the cluster's voter count"},
    OPTION_COUNT(partition_options, replicas, "replicas", "N", 1, POLICY_VOTERS_MAX, NULL,
                 "Number of automatically placed replicas: 1, 3, 5 or 7"),
    OPTION_FLAG(partition_options, hex, "hex", "Interpret AT as hexadecimal"),
    OPTION_FLAG(partition_options, lower, "lower", "Move the keys before AT to the new partition instead"),
    OPTION_FLAG(partition_options, offline, "offline", "Show the layout of a new cluster without contacting a node"),
};
const struct usage_set partition_options = OPTION_SET(partition_options, option_rows);

struct change {
    struct cli_session session;
    struct partition_map map; /* as last seen */
    uint64_t version;         /* of the newest map that this command knows of */
    uint64_t began_us;
    const volatile sig_atomic_t *stop; /* true: wait no longer; may be NULL */
    bool says;                         /* print the steps and their progress */
    char said[PROBLEM_TEXT_MAX];
};

static struct change change_begin(const struct cli_arguments *arguments)
{
    return (struct change){
        .session = {.arguments = arguments}, .began_us = stopwatch_us(), .says = arguments->output != OUTPUT_JSON};
}

static void change_free(struct change *c)
{
    cli_session_close(&c->session);
    partition_map_free(&c->map);
}

static int change_end(struct change *c, enum cli_exit code)
{
    if (code == CLI_OK && c->says) {
        printf("done\n");
    } else if (code == CLI_OK) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_value(&l, "version", NULL, "%" PRIu64, c->version);
        listing_end(&l);
    }
    change_free(c);
    return code;
}

/* ---- waiting ------------------------------------------------------------------------------------- */

/* Print the progress of a partition. A split or merge depends on two groups, and either of them may delay it. */
static void say_progress(struct change *c, const Holdfast__V1__GetPartitionsResponse *response,
                         const Holdfast__V1__Partition *p)
{
    const char *text = p->progress;
    for (size_t i = 0; p->transferring && i < response->n_partitions; i++) {
        if (response->partitions[i]->transferring && response->partitions[i]->outage[0] != '\0') {
            p = response->partitions[i];
            text = p->outage;
        }
    }
    if (c->says && strcmp(c->said, text) != 0) {
        (void)snprintf(c->said, sizeof(c->said), "%s", text);
        printf("  %s: %s%s\n", p->name, text,
               text == p->outage ? "; the cluster resumes this step after the outage, even if you press Ctrl-C" : "");
        (void)fflush(stdout);
    }
}

/*
 * Reads the map of partitions into c->map. *busy becomes true if that map is older than the last request, if keys are
 * being moved, or if the partition named `placed` ("": none, NULL: any) is not on its members yet.
 */
static enum cli_exit look(struct change *c, const char *placed, bool *busy)
{
    Holdfast__V1__GetPartitionsResponse *response = NULL;
    enum cli_exit code = cli_call(&c->session, METHOD_GET_PARTITIONS, NULL, CLI_READ, &response);
    if (code != CLI_OK) {
        return code;
    }
    partition_map_free(&c->map);
    enum err error = rpc_partitions_map(response, &c->map);
    if (error == ERR_PERMISSION_DENIED) {
        fprintf(stderr, "holdfastctl: permission denied: this user may not read the bounds of all partitions\n");
        code = CLI_FAILED;
    } else if (error != OK) {
        fprintf(stderr, "holdfastctl: this version cannot read the node's partition map; upgrade holdfastctl\n");
        code = CLI_FAILED;
    }
    *busy = response->version < c->version;
    c->version = *busy ? c->version : response->version;
    for (size_t i = 0; i < response->n_partitions && !*busy; i++) {
        const Holdfast__V1__Partition *p = response->partitions[i];
        *busy = p->progress[0] != '\0' && (p->transferring || placed == NULL || strcmp(p->name, placed) == 0);
        if (*busy) {
            say_progress(c, response, p);
        }
    }
    cli_free(response);
    return code;
}

static enum cli_exit wait_for_rest(struct change *c, const char *placed)
{
    const struct timespec pause = {.tv_nsec = LOOK_EVERY_MS * 1000000L};
    uint64_t limit_us = (uint64_t)c->session.arguments->wait_ms * 1000;
    bool busy = false;
    enum cli_exit code = look(c, placed, &busy);
    while (code == CLI_OK && busy) {
        if (limit_us != 0 && stopwatch_us() - c->began_us >= limit_us) {
            fprintf(stderr, "holdfastctl: --wait timed out; the cluster continues with this step\n"
                            "  'holdfastctl partition list' shows its progress\n");
            return CLI_UNKNOWN;
        }
        if (c->stop != NULL && *c->stop) {
            return CLI_FAILED;
        }
        (void)nanosleep(&pause, NULL);
        code = look(c, placed, &busy);
    }
    return code;
}

/* ---- one request --------------------------------------------------------------------------------- */

static enum cli_exit send_request(struct change *c, const struct partition_request *r)
{
    struct buffer packed = {0};
    Holdfast__V1__ChangePartitionsResponse *response = NULL;
    rpc_change_partitions_request(r, &packed);
    ProtobufCMessage *request = cli_unpack_request(METHOD_CHANGE_PARTITIONS, view_of(packed.data, packed.size));
    enum cli_exit code = cli_call(&c->session, METHOD_CHANGE_PARTITIONS, request, CLI_WRITE, &response);
    cli_free(request);
    buffer_free(&packed);
    if (code == CLI_OK) {
        c->version = response->version;
        cli_free(response);
    }
    return code;
}

static bool leaves_group_0(const struct partition_request *r, const struct partition_map *map)
{
    const struct partition *p = partition_map_named(map, r->partition.name);
    return r->action == PARTITION_MOVE && p != NULL && p->group == GROUP_DEFAULT &&
           !partition_fits_group_0(&r->partition);
}

static bool was_cancelled(const struct partition_request *r, const struct partition_map *map)
{
    struct view at = view_of(r->at, r->at_size);
    return leaves_group_0(r, map) ||
           (r->action == PARTITION_SPLIT &&
            !view_equal(at, bytes_view(&map->items[partition_map_find(map, at)].from))) ||
           (r->action == PARTITION_MERGE && partition_map_named(map, r->partition.name) != NULL);
}

static enum cli_exit carry_out(struct change *c, const struct partition_request *r)
{
    char text[PARTITION_STEP_TEXT_MAX];
    enum cli_exit code = send_request(c, r);
    if (code != CLI_OK) {
        return code;
    }
    if (c->says) {
        printf("%s\n", partition_plan_step_text(r, &c->map, text));
        c->said[0] = '\0';
        (void)fflush(stdout);
    }
    code = wait_for_rest(c, r->action == PARTITION_MOVE ? r->partition.name : "");
    if (code == CLI_OK && was_cancelled(r, &c->map)) {
        fprintf(stderr, "holdfastctl: the step was cancelled, and no keys have moved\n"
                        "  the cluster cancels it when a disk is about to run low on space; check the leader's log\n");
        return CLI_FAILED;
    }
    return code;
}

/* Fill in the partition's present nodes and voters where the command line gives none. */
static void complete_move(const struct cli_arguments *arguments, const struct partition_map *map, struct partition *p)
{
    const struct partition_options *options = CLI_OPTIONS(arguments, partition_options);
    const struct partition *old = partition_map_named(map, p->name);
    if (old == NULL || p->automatic) {
        return;
    }
    if (old->automatic) { /* --voters alone changes the number of replicas */
        p->automatic = options->nodes == NULL && p->voters != 0;
        return;
    }
    if (options->nodes == NULL) {
        p->node_count = old->node_count;
        memcpy(p->nodes, old->nodes, sizeof(p->nodes));
    }
    if (options->voters == NULL) {
        p->voters = old->voters;
    }
}

static int run(const struct cli_arguments *arguments, struct partition_request *r)
{
    struct change c = change_begin(arguments);
    bool busy = false;
    enum cli_exit code = look(&c, "", &busy);
    if (r->action == PARTITION_MOVE) {
        complete_move(arguments, &c.map, &r->partition);
    }
    if (code == CLI_OK) {
        code = carry_out(&c, r);
    }
    return change_end(&c, code);
}

/* ---- command lines: each function returns what is wrong, or NULL ---------------------------------- */

static const char *read_name(const char *text, size_t size, char out[PARTITION_NAME_MAX + 1])
{
    if (size == 0 || size > PARTITION_NAME_MAX) {
        return "expected names of 1 to 63 characters";
    }
    memcpy(out, text, size);
    return NULL;
}

static const char *read_place(const struct cli_arguments *arguments, struct partition_request *r)
{
    const struct partition_options *options = CLI_OPTIONS(arguments, partition_options);
    const char *nodes = options->nodes, *voters = options->voters;
    struct partition *p = &r->partition;
    r->place = nodes != NULL || voters != NULL;
    if (options->replicas != 0) {
        bool alone = !r->place;
        r->place = p->automatic = true;
        p->voters = options->replicas;
        return alone && p->voters % 2 == 1 ? NULL : "--replicas: expected 1, 3, 5 or 7, without --to and --voters";
    }
    if (voters != NULL && strcmp(voters, "cluster") != 0) {
        if (strlen(voters) != 1 || strchr("1357", voters[0]) == NULL) {
            return "--voters: expected 1, 3, 5, 7 or cluster";
        }
        p->voters = (uint32_t)(voters[0] - '0');
    }
    for (const char *at = nodes; at != NULL && strcmp(nodes, "any") != 0;) {
        size_t size = strcspn(at, ",");
        if (p->node_count == PARTITION_NODES_MAX || read_name(at, size, p->nodes[p->node_count++]) != NULL) {
            return "--to: expected up to 16 comma-separated member names, or any";
        }
        at = at[size] == ',' ? at + size + 1 : NULL;
    }
    return NULL;
}

static const char *read_key(const char *text, bool hex, struct partition_request *r)
{
    size_t size = strlen(text);
    r->at_size = hex ? size / 2 : size;
    if (hex && (size % 2 != 0 || strspn(text, "0123456789abcdefABCDEF") != size)) {
        return "AT: expected pairs of hexadecimal digits";
    }
    if (r->at_size == 0 || r->at_size > PARTITION_BOUND_MAX) {
        return "AT: expected a key of 1 to 1024 bytes";
    }
    for (size_t i = 0; i < r->at_size; i++) {
        r->at[i] =
            hex ? (uint8_t)strtoul((const char[]){text[2 * i], text[2 * i + 1], '\0'}, NULL, 16) : (uint8_t)text[i];
    }
    return NULL;
}

static const char *read_word(const char *word, char out[PARTITION_NAME_MAX + 1])
{
    return word != NULL ? read_name(word, strlen(word), out) : NULL;
}

static const char *read_split(const struct cli_arguments *arguments, struct partition_request *r)
{
    const struct partition_options *options = CLI_OPTIONS(arguments, partition_options);
    r->lower = options->lower;
    const char *problem = read_key(arguments->words[2], options->hex, r);
    if (problem != NULL) {
        return problem;
    }
    problem = read_word(options->name, r->partition.name);
    if (problem != NULL) {
        return problem;
    }
    return read_place(arguments, r);
}

int command_partition_split(const struct cli_arguments *arguments)
{
    struct partition_request r = {.action = PARTITION_SPLIT};
    const char *problem = read_split(arguments, &r);
    return problem != NULL ? cli_misuse(arguments, problem) : run(arguments, &r);
}

static const char *read_merge(const struct cli_arguments *arguments, struct partition_request *r)
{
    const char *problem = read_word(arguments->words[2], r->partition.name);
    if (problem != NULL) {
        return problem;
    }
    return read_word(arguments->words[3], r->other);
}

int command_partition_merge(const struct cli_arguments *arguments)
{
    struct partition_request r = {.action = PARTITION_MERGE};
    const char *problem = read_merge(arguments, &r);
    return problem != NULL ? cli_misuse(arguments, problem) : run(arguments, &r);
}

static const char *read_move(const struct cli_arguments *arguments, struct partition_request *r)
{
    const char *problem = read_word(arguments->words[2], r->partition.name);
    if (problem != NULL) {
        return problem;
    }
    problem = read_place(arguments, r);
    if (problem != NULL) {
        return problem;
    }
    return r->place ? NULL : "expected --replicas, --to or --voters";
}

int command_partition_move(const struct cli_arguments *arguments)
{
    struct partition_request r = {.action = PARTITION_MOVE};
    const char *problem = read_move(arguments, &r);
    return problem != NULL ? cli_misuse(arguments, problem) : run(arguments, &r);
}

int command_partition_cancel(const struct cli_arguments *arguments)
{
    struct partition_request r = {.action = PARTITION_CANCEL};
    return run(arguments, &r);
}

/* ---- a file -------------------------------------------------------------------------------------- */

/* Check that the nodes of the declared partitions are members of the cluster. The file need not list the members. */
static enum cli_exit check_nodes(const struct cli_arguments *arguments, const struct partition_map *declared)
{
    Etcdserverpb__MemberListResponse *members = NULL;
    enum cli_exit code = cli_fetch_members(arguments, &members, NULL);
    if (code != CLI_OK) {
        return code;
    }
    for (const struct partition *p = declared->items; p < declared->items + declared->count; p++) {
        for (size_t k = 0; code == CLI_OK && k < p->node_count; k++) {
            bool known = false;
            for (size_t i = 0; i < members->n_members; i++) {
                known = known || strcmp(members->members[i]->name, p->nodes[k]) == 0;
            }
            if (!known) {
                fprintf(stderr,
                        "holdfastctl: %s: node \"%s\" of partition \"%s\" is unknown; expected the name of a member\n",
                        arguments->file, p->nodes[k], p->name);
                code = CLI_FAILED;
            }
        }
    }
    cli_free(members);
    return code;
}

static bool next_step(const struct change *c, const struct config *declared, struct partition_request *step)
{
    struct partition_map wanted;
    partition_plan_wanted(declared, &c->map, &wanted);
    bool found = partition_plan_next(&wanted, &c->map, step);
    partition_map_free(&wanted);
    return found;
}

/* Finds out whether the cluster would accept every step of the plan, and appends the steps to `lines`. */
static enum cli_exit check_plan(const struct change *c, const struct config *declared, struct buffer *lines)
{
    struct partition_map copy, wanted;
    char problem[PARTITION_PROBLEM_MAX];
    enum cli_exit code = declared->member_count == 0 ? check_nodes(c->session.arguments, declared->partitions) : CLI_OK;
    partition_map_copy(&c->map, &copy);
    partition_plan_wanted(declared, &c->map, &wanted);
    if (code == CLI_OK && partition_plan_make(&wanted, &copy, lines, problem) != OK) {
        fprintf(stderr, "holdfastctl: the plan cannot be carried out, so nothing was changed: %s\n", problem);
        code = CLI_FAILED;
    }
    partition_map_free(&copy);
    partition_map_free(&wanted);
    return code;
}

enum cli_exit partitions_plan(const struct cli_arguments *arguments, const struct config *declared,
                              struct buffer *lines)
{
    struct change c = change_begin(arguments);
    bool busy = false;
    enum cli_exit code = look(&c, "", &busy);
    if (code == CLI_OK) {
        code = check_plan(&c, declared, lines);
    }
    change_free(&c);
    return code;
}

static int plan(const struct cli_arguments *arguments, const struct config *declared)
{
    if (CLI_OPTIONS(arguments, partition_options)->offline) {
        for (size_t i = 0; i < declared->partitions->count; i++) {
            const struct partition *p = &declared->partitions->items[i];
            char range[PARTITION_RANGE_TEXT_MAX];
            printf("%s: %s\n", p->name, partition_range_text(bytes_view(&p->from), bytes_view(&p->to), range));
        }
        return CLI_OK;
    }
    struct buffer lines = {0};
    enum cli_exit code = partitions_plan(arguments, declared, &lines);
    if (lines.size > 0) {
        print_bytes(view_of(lines.data, lines.size));
    } else if (code == CLI_OK) {
        printf("nothing to do: the partitions are as declared\n");
    }
    buffer_free(&lines);
    return code;
}

static enum cli_exit take_steps(struct change *c, const struct config *declared)
{
    struct partition_request step;
    struct buffer lines = {0};
    enum cli_exit code = wait_for_rest(c, "");
    if (code != CLI_OK) {
        return code;
    }
    code = check_plan(c, declared, &lines);
    buffer_free(&lines);
    for (size_t steps = 0; code == CLI_OK && next_step(c, declared, &step); steps++) {
        if (steps == APPLY_STEPS_MAX) {
            fprintf(stderr, "holdfastctl: the partitions keep changing; stop automatic splits or the other "
                            "operator, then apply again\n");
            return CLI_FAILED;
        }
        code = carry_out(c, &step);
    }
    return code;
}

/* This function waits only for partitions that a step changes. Others may be blocked by a dead member, which the
 * caller removes next. */
enum cli_exit partitions_apply(const struct cli_arguments *arguments, const struct config *declared,
                               const volatile sig_atomic_t *stop)
{
    struct change c = change_begin(arguments);
    c.stop = stop;
    enum cli_exit code = take_steps(&c, declared);
    change_free(&c);
    return code;
}

static int apply(const struct cli_arguments *arguments, const struct config *declared)
{
    struct change c = change_begin(arguments);
    enum cli_exit code = take_steps(&c, declared);
    if (code == CLI_OK) {
        code = wait_for_rest(&c, NULL);
    }
    return change_end(&c, code);
}

static enum cli_exit check_cluster(const struct cli_arguments *arguments, const struct config *declared)
{
    if (declared->cluster[0] == '\0' || CLI_OPTIONS(arguments, partition_options)->offline) {
        return CLI_OK; /* the file has only partitions, or no cluster is involved */
    }
    struct cli_session session = {.arguments = arguments};
    Holdfast__V1__GetClusterResponse *cluster = NULL;
    enum cli_exit code = cluster_fetch(&session, &cluster);
    if (code == CLI_OK) {
        code = cluster_check_file(arguments->file, declared, cluster);
    }
    cli_free(cluster);
    cli_session_close(&session);
    return code;
}

static int with_file(const struct cli_arguments *arguments,
                     int (*work)(const struct cli_arguments *, const struct config *))
{
    struct problem problem = {""};
    if (arguments->file == NULL) {
        return cli_misuse(arguments, "--file is missing");
    }
    struct config *config = mem_zalloc(sizeof(*config));
    int code = CLI_FAILED;
    if (config_load_declared(arguments->file, config, &problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    } else if (config->partitions == NULL) {
        fprintf(stderr,
                "holdfastctl: %s has no partitions; expected partitions = ( { name = ...; to = ...; }, ... );\n",
                arguments->file);
    } else {
        code = check_cluster(arguments, config);
    }
    if (code == CLI_OK) {
        code = work(arguments, config);
    }
    config_free(config);
    mem_free(config);
    return code;
}

int command_partition_plan(const struct cli_arguments *arguments)
{
    return with_file(arguments, plan);
}

int command_partition_apply(const struct cli_arguments *arguments)
{
    return with_file(arguments, apply);
}
