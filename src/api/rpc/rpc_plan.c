/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_plan.c: see rpc_plan.h. The response is written step by step, because the request of each step is encoded
 * already. */
#include "rpc_plan.h"

#include "api/plan/cluster_plan.h"
#include "api/plan/partition_plan.h"
#include "proto.h"
#include "rpc_partitions.h"

#define REQUEST_BYTES_MAX  ((size_t)256 << 10)
#define UNPACK_EXTRA_BYTES ((size_t)1 << 20) /* a request lists all members */
#define TEXT_BYTES_MAX     ((size_t)128 << 10)
/* The time that libconfig needs grows with the square of the number of settings, and the node's clients wait
 * meanwhile. */
#define SETTINGS_MAX 4096

enum response_field { RESPONSE_HEADER = 1, RESPONSE_STEPS = 2 };
enum step_field {
    FIELD_TEXT = 1,
    FIELD_WAIT_FOR,
    FIELD_ADD,
    FIELD_UPDATE,
    FIELD_REMOVE,
    FIELD_REPLACE,
    FIELD_WISH,
    FIELD_PARTITIONS
};

static void append_step(const char *text, enum step_field field, struct view action, struct buffer *out)
{
    struct buffer step = {0};
    proto_append(&step, FIELD_TEXT, view_of_text(text));
    proto_append(&step, field, action);
    proto_append(out, RESPONSE_STEPS, view_of(step.data, step.size));
    buffer_free(&step);
}

static void append_member_step(const struct config *declared, const struct cluster_step *step, struct buffer *out)
{
    static const enum step_field fields[] = {
        [STEP_DECLARE] = FIELD_ADD,   [STEP_UPDATE] = FIELD_UPDATE, [STEP_REPLACE] = FIELD_REPLACE,
        [STEP_REMOVE] = FIELD_REMOVE, [STEP_POLICY] = FIELD_WISH,   [STEP_REMOVAL] = FIELD_WISH,
        [STEP_RESUME] = FIELD_WISH,
    };
    if (step->kind == STEP_JOIN) {
        append_step(step->text, FIELD_WAIT_FOR, view_of_text(step->name), out);
        return;
    }
    struct cluster_step_call call;
    size_t size = 0;
    cluster_plan_call(declared, step, &call);
    uint8_t *request = rpc_pack(&call.request.base, 0, &size);
    append_step(step->text, fields[step->kind], view_of(request, size), out);
    mem_free(request);
}

/* A file that lists the members has been checked against that list. */
static enum err check_nodes(const struct config *declared, const Holdfast__V1__GetClusterResponse *cluster,
                            struct problem *problem)
{
    for (size_t i = 0; declared->member_count == 0 && i < declared->partitions->count; i++) {
        const struct partition *p = &declared->partitions->items[i];
        for (size_t k = 0; k < p->node_count; k++) {
            if (cluster_plan_member(cluster, p->nodes[k]) == NULL) {
                problem_set(problem, "node \"%s\" of partition \"%s\" is unknown; expected the name of a member",
                            p->nodes[k], p->name);
                return ERR_INVALID;
            }
        }
    }
    return OK;
}

static enum err append_partition_steps(const struct config *declared, const struct partition_map *map,
                                       struct buffer *out, struct problem *problem)
{
    struct partition_map actual = {0}, wanted;
    struct partition_request step;
    char why[PARTITION_PROBLEM_MAX];
    enum err error = OK;
    if (map->version == 0) {
        partition_map_begin(&actual, PARTITION_FIRST_NAME);
    } else {
        partition_map_copy(map, &actual);
    }
    while (actual.transfer.phase != TRANSFER_NONE) { /* the plan begins after a split or merge that is under way */
        partition_map_advance(&actual);
    }
    partition_plan_wanted(declared, &actual, &wanted);
    while (error == OK && partition_plan_next(&wanted, &actual, &step)) {
        char text[PARTITION_STEP_TEXT_MAX];
        struct buffer request = {0};
        rpc_change_partitions_request(&step, &request);
        append_step(partition_plan_step_text(&step, &actual, text), FIELD_PARTITIONS,
                    view_of(request.data, request.size), out);
        buffer_free(&request);
        error = partition_plan_take(&step, &actual, why);
    }
    if (error != OK) {
        problem_set(problem, "a step of the plan is not possible: %s", why);
    }
    partition_map_free(&actual);
    partition_map_free(&wanted);
    return error;
}

static enum err append_steps(const struct config *declared, const Holdfast__V1__GetClusterResponse *cluster,
                             const struct partition_map *map, struct buffer *out, struct problem *problem)
{
    bool has_only_partitions = declared->cluster[0] == '\0';
    if (!has_only_partitions && strcmp(declared->cluster, cluster->cluster) != 0) {
        problem_set(problem, "the file declares cluster \"%s\", this is \"%.*s\"", declared->cluster, MEMBER_NAME_MAX,
                    cluster->cluster);
        return ERR_INVALID;
    }
    enum err error = declared->partitions != NULL ? check_nodes(declared, cluster, problem) : OK;
    if (error != OK) {
        return error;
    }
    struct cluster_plan *plan = mem_zalloc(sizeof(*plan));
    size_t at = 0;
    if (!has_only_partitions) {
        cluster_plan_make(declared, cluster, plan);
    }
    for (; at < plan->count && !cluster_plan_follows_partitions(&plan->steps[at]); at++) {
        append_member_step(declared, &plan->steps[at], out);
    }
    if (declared->partitions != NULL) {
        error = append_partition_steps(declared, map, out, problem);
    }
    for (; at < plan->count; at++) {
        append_member_step(declared, &plan->steps[at], out);
    }
    mem_free(plan);
    return error;
}

/* Estimates the number of settings from the characters that belong to one, without parsing. Such characters in comments
 * and texts count, too. */
static bool is_too_large(struct view text)
{
    size_t settings = 0;
    for (size_t i = 0; i < text.size; i++) {
        settings += text.data[i] == '=' || text.data[i] == ':';
    }
    return text.size > TEXT_BYTES_MAX || settings > SETTINGS_MAX;
}

static enum err plan(const Holdfast__V1__PlanRequest *request, const struct partition_map *map, struct buffer *out,
                     struct problem *problem)
{
    struct view text = view_of(request->text.data, request->text.len);
    if (request->cluster == NULL || request->cluster->n_members > MEMBERS_MAX + DECLARED_MAX) {
        problem_set(problem, "cluster: expected a GetCluster response");
        return ERR_INVALID;
    }
    if (is_too_large(text)) {
        problem_set(problem, "the file is too large for a node to plan; use holdfastctl cluster plan");
        return ERR_INVALID;
    }
    struct config *declared = mem_zalloc(sizeof(*declared));
    enum err error = ERR_INVALID;
    if (config_parse_declared("configuration", text, declared, problem) == OK) {
        error = append_steps(declared, request->cluster, map, out, problem);
    }
    config_free(declared);
    mem_free(declared);
    return error;
}

enum err rpc_plan(struct view in, const struct response_header *header, const struct partition_map *map, uint8_t **out,
                  size_t *size, struct problem *problem)
{
    if (in.size > REQUEST_BYTES_MAX) {
        return ERR_TOO_LARGE;
    }
    enum err error = OK;
    Holdfast__V1__PlanRequest *request =
        rpc_unpack(&holdfast__v1__plan_request__descriptor, in, UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    struct buffer response = {0};
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    uint8_t *packed = rpc_pack(&head.base, 0, size);
    proto_append(&response, RESPONSE_HEADER, view_of(packed, *size));
    mem_free(packed);
    error = plan(request, map, &response, problem);
    rpc_unpacked_free(request);
    if (error != OK) {
        buffer_free(&response);
    }
    *out = response.data;
    *size = response.size;
    return error;
}
