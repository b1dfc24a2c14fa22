/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_partitions.c: GetPartitions of holdfast.v1.Cluster. The node asks a replica of each group in turn for its
 * state, and answers with the map of partitions. ChangePartitions proposes the next version of the map.
 */
#include "node/client/client_methods.h"

#include "api/rpc_partitions.h"
#include "node/group_links.h"

#include <stdio.h>
#include <string.h>

struct look {
    struct partition_map map; /* as it was when the call came */
    size_t at;                /* the partition whose group is asked */
    struct partition_facts facts[];
};

static void describe_transfer(const struct partition_map *map, char out[PARTITION_PROBLEM_MAX])
{
    const struct partition_transfer *t = &map->transfer;
    const struct partition *target = partition_map_running(map, t->target);
    char range[PARTITION_RANGE_TEXT_MAX];
    (void)snprintf(out, PARTITION_PROBLEM_MAX, "%s go to %s: %s, %" PRIu64 " rows and %.1f MiB so far",
                   partition_range_text(bytes_view(&t->from), bytes_view(&t->to), range),
                   target != NULL ? target->name : "?", transfer_phase_text(t->phase), t->copied_rows,
                   (double)t->copied_bytes / (1 << 20));
}

static void answer(struct client_actor *a, struct client_call *call)
{
    struct look *look = call->state;
    const struct partition_transfer *t = &look->map.transfer;
    for (size_t i = 0; i < look->map.count; i++) {
        struct partition_facts *facts = &look->facts[i];
        uint32_t group = look->map.items[i].group;
        facts->transferring = t->phase != TRANSFER_NONE && (group == t->source || group == t->target);
        if (facts->transferring) {
            describe_transfer(&look->map, facts->progress);
        } else if (facts->leader_id == 0) {
            (void)snprintf(facts->progress, sizeof(facts->progress), "the asked node knows no leader");
        }
    }
    struct response_header header = call_header(a, 0);
    size_t size = 0;
    uint8_t *message = rpc_get_partitions_encode(&header, &look->map, look->facts, 0, &size);
    call_answer_encoded(a, call, &message, size);
}

/* Ask the next group. After the last one, answer. */
static void go_on(struct client_actor *a, struct client_call *call)
{
    struct look *look = call->state;
    while (look->at < look->map.count) {
        if (call_group_status(a, call, look->map.items[look->at].group)) {
            return;
        }
        look->at++;
    }
    answer(a, call);
}

static void begin_look(struct client_actor *a, struct client_call *call)
{
    if (route_expects_map(a)) {
        call_wait_for_map(a, call);
        return;
    }
    size_t count = a->groups != NULL && a->groups->map.count > 0 ? a->groups->map.count : 1;
    struct look *look = mem_zalloc(sizeof(*look) + count * sizeof(look->facts[0]));
    if (a->groups != NULL) {
        partition_map_copy(&a->groups->map, &look->map);
    }
    if (look->map.count == 0) {
        const struct partition all_keys = {.group = GROUP_DEFAULT};
        partition_map_add(&look->map, &all_keys);
    }
    call->state = look;
    go_on(a, call);
}

static void get_partitions_message(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = rpc_get_partitions_decode(message);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    begin_look(a, call);
}

static void get_partitions_status(struct client_actor *a, struct client_call *call, const struct node_status *status)
{
    struct look *look = call->state;
    const struct partition *p = &look->map.items[look->at];
    const struct group_actors *used = client_groups_find(a->groups, p->group);
    struct partition_facts *facts = &look->facts[look->at++];
    facts->here = p->group == GROUP_DEFAULT || (used != NULL && used->link == 0);
    facts->size_bytes = status->db_used_bytes;
    facts->writes_per_second = status->entries_per_second;
    facts->leader_id = status->raft.leader;
    facts->term = status->raft.current_term;
    facts->applied_index = status->applied_index;
    facts->last_log_index = status->raft.last_log_index;
    const struct configuration *members = &a->state.configuration; /* of group 0: a new group has no names yet */
    int leader = configuration_find(members, status->raft.leader);
    if (leader >= 0) {
        memcpy(facts->leader, members->members[leader].name, sizeof(facts->leader));
    }
    for (size_t i = 0; i < members->count; i++) {
        const struct member *m = &members->members[i];
        if (configuration_find(&status->configuration, m->id) >= 0) {
            memcpy(facts->replicas[facts->replica_count].name, m->name, sizeof(m->name));
            facts->replicas[facts->replica_count++].votes = configuration_is_voter(&status->configuration, m->id);
        }
    }
    if (p->group != GROUP_DEFAULT) {
        (void)placement_is_reached(p, members, &status->configuration, facts->progress);
    }
    go_on(a, call);
}

static void get_partitions_closed(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    struct look *look = call->state;
    if (look != NULL) {
        partition_map_free(&look->map);
        mem_free(look);
        call->state = NULL;
    }
}

const struct call_ops client_get_partitions_ops = {.message = get_partitions_message,
                                                   .status = get_partitions_status,
                                                   .new_map = begin_look,
                                                   .closed = get_partitions_closed};

/* ---- ChangePartitions ---------------------------------------------------------------------------- */

struct change {
    struct partition_request request;
    uint64_t version; /* of the map that was proposed last */
};

static void refuse(struct client_actor *a, struct client_call *call, const char *problem)
{
    char text[PARTITION_PROBLEM_MAX + 16];
    (void)snprintf(text, sizeof(text), "holdfast: %s", problem);
    call_fail(a, call, (struct rpc_error){.code = GRPC_INVALID_ARGUMENT, .text = text});
}

static enum err next_map(const struct configuration *cluster, const struct partition_request *r,
                         struct partition_map *map, char *problem)
{
    for (size_t i = 0; i < r->partition.node_count; i++) {
        if (configuration_find_name(cluster, r->partition.nodes[i]) < 0) {
            (void)snprintf(problem, PARTITION_PROBLEM_MAX, "node \"%s\" is unknown; expected the name of a member",
                           r->partition.nodes[i]);
            return ERR_INVALID;
        }
    }
    if (r->action == PARTITION_SPLIT && map->next_group >= GROUP_NUMBERS) {
        (void)snprintf(
            problem, PARTITION_PROBLEM_MAX,
            "the cluster has used all %d group numbers; a cluster that is restored from a backup has them again",
            GROUP_NUMBERS);
        return ERR_INVALID;
    }
    enum err error = partition_request_apply(r, map, problem);
    if (error == OK && r->action == PARTITION_SPLIT) {
        placement_found(&map->transfer.spare, cluster);
    }
    return error;
}

/* A cluster without partitions gets a first map before, but only for a request that is sound. */
static void propose_change(struct client_actor *a, struct client_call *call)
{
    struct change *change = call->state;
    struct partition_map present = {0}, next;
    struct buffer encoded = {0};
    char problem[PARTITION_PROBLEM_MAX];
    uint64_t version = a->groups != NULL ? a->groups->map.version : 0;
    if (version < change->version || route_expects_map(a)) {
        call_wait_for_map(a, call);
        return;
    }
    if (version == 0) {
        partition_map_begin(&present, PARTITION_FIRST_NAME);
    }
    partition_map_copy(version == 0 ? &present : &a->groups->map, &next);
    if (next_map(&a->state.configuration, &change->request, &next, problem) != OK) {
        refuse(a, call, problem);
    } else {
        partition_map_encode(version == 0 ? &present : &next, &encoded);
        const struct command command = {
            .op = COMMAND_MAP, .version = (int64_t)version, .map = view_of(encoded.data, encoded.size)};
        change->version = version + 1;
        call_propose(a, call, &command);
    }
    buffer_free(&encoded);
    partition_map_free(&present);
    partition_map_free(&next);
}

static void change_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct change *change = call->state = mem_zalloc(sizeof(*change));
    const char *problem = NULL;
    enum err error = rpc_change_partitions_decode(message, &change->request, &problem);
    if (error == OK) {
        propose_change(a, call);
    } else if (error == ERR_INVALID) {
        refuse(a, call, problem);
    } else {
        call_fail_with(a, call, error);
    }
}

static void change_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    const struct change *change = call->state;
    struct response_header header = call_header(a, 0);
    size_t size = 0;
    UNUSED(result);
    if (change->version == 1) {
        propose_change(a, call);
        return;
    }
    uint8_t *message = rpc_change_partitions_encode(&header, change->version, &size);
    call_answer_encoded(a, call, &message, size);
}

static void change_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    if (error == ERR_NOT_FOUND) { /* another change was faster */
        propose_change(a, call);
    } else {
        call_fail_with(a, call, error);
    }
}

static void change_closed(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    mem_free(call->state);
    call->state = NULL;
}

const struct call_ops client_change_partitions_ops = {.message = change_message,
                                                      .reply = change_reply,
                                                      .refused = change_refused,
                                                      .new_map = propose_change,
                                                      .closed = change_closed};
