/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_partitions.c: see rpc_partitions.h. */
#include "rpc_partitions.h"

#include "rpc_answer.h"

#include <string.h>

enum err rpc_get_partitions_decode(struct view in)
{
    enum err error = OK;
    Holdfast__V1__GetPartitionsRequest *request =
        rpc_unpack(&holdfast__v1__get_partitions_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (request == NULL) {
        return error;
    }
    rpc_unpacked_free(request);
    return OK;
}

/* The message of a partition, with the arrays and texts that it points to. */
struct partition_message {
    Holdfast__V1__Partition message;
    char *nodes[PARTITION_NODES_MAX], *voting[MEMBERS_MAX], *replicas[MEMBERS_MAX];
    struct partition_facts facts;
};

/* The message points into *p and *out. */
static void describe(struct partition *p, const struct partition_facts *facts, struct partition_message *out)
{
    Holdfast__V1__Partition *m = &out->message;
    holdfast__v1__partition__init(m);
    m->name = p->name;
    m->from = (ProtobufCBinaryData){.data = p->from.data, .len = facts->from_hidden ? 0 : p->from.size};
    m->to = (ProtobufCBinaryData){.data = p->to.data, .len = facts->to_hidden ? 0 : p->to.size};
    m->from_hidden = facts->from_hidden;
    m->to_hidden = facts->to_hidden;
    m->group = p->group;
    m->voters = p->voters;
    m->automatic = p->automatic;
    m->awaited_revision = p->awaited_revision;
    for (size_t i = 0; i < p->node_count; i++) {
        out->nodes[i] = p->nodes[i];
    }
    m->n_nodes = p->node_count;
    m->nodes = out->nodes;
    out->facts = *facts;
    m->here = facts->here;
    m->transferring = facts->transferring;
    m->progress = out->facts.progress;
    m->outage = out->facts.outage;
    m->leader_id = facts->leader_id;
    m->leader = out->facts.leader;
    m->raft_term = facts->term;
    m->applied_index = facts->applied_index;
    m->last_log_index = facts->last_log_index;
    m->size_bytes = facts->size_bytes;
    m->writes_per_second = facts->writes_per_second;
    m->voting = out->voting;
    m->replicas = out->replicas;
    for (size_t i = 0; i < facts->replica_count; i++) {
        m->replicas[m->n_replicas++] = out->facts.replicas[i].name;
        if (facts->replicas[i].votes) {
            m->voting[m->n_voting++] = out->facts.replicas[i].name;
        }
    }
}

uint8_t *rpc_get_partitions_encode(const struct response_header *header, const struct partition_map *map,
                                   const struct partition_facts *facts, size_t prefix_size, size_t *size)
{
    struct partition_map copy; /* because protobuf-c's messages point to bytes that are not const */
    partition_map_copy(map, &copy);
    struct partition_message *messages = mem_zalloc(copy.count * sizeof(*messages));
    Holdfast__V1__Partition **list = mem_alloc(copy.count * sizeof(Holdfast__V1__Partition *));
    for (size_t i = 0; i < copy.count; i++) {
        describe(&copy.items[i], &facts[i], &messages[i]);
        list[i] = &messages[i].message;
    }
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__GetPartitionsResponse response = HOLDFAST__V1__GET_PARTITIONS_RESPONSE__INIT;
    response.header = &head;
    response.version = copy.version;
    response.n_partitions = copy.count;
    response.partitions = list;
    uint8_t *out = rpc_pack(&response.base, prefix_size, size);
    mem_free(list);
    mem_free(messages);
    partition_map_free(&copy);
    return out;
}

static bool take_name(char *out, const char *name)
{
    size_t size = strlen(name);
    if (size > MEMBER_NAME_MAX) {
        return false;
    }
    memcpy(out, name, size + 1);
    return true;
}

enum err rpc_partitions_map(const Holdfast__V1__GetPartitionsResponse *response, struct partition_map *out)
{
    for (size_t i = 0; i < response->n_partitions; i++) {
        if (response->partitions[i]->from_hidden) {
            return ERR_PERMISSION_DENIED;
        }
    }
    struct partition_map map = {.version = response->version};
    bool good = response->n_partitions <= PARTITIONS_MAX;
    for (size_t i = 0; good && i < response->n_partitions; i++) {
        const Holdfast__V1__Partition *m = response->partitions[i];
        struct partition p = {
            .group = m->group, .voters = m->voters, .automatic = m->automatic, .node_count = m->n_nodes};
        p.awaited_revision = m->awaited_revision;
        p.from = (struct bytes){.data = m->from.data, .size = m->from.len};
        p.to = (struct bytes){.data = m->to.data, .size = m->to.len};
        good = take_name(p.name, response->version == 0 ? PARTITION_FIRST_NAME : m->name) &&
               m->n_nodes <= PARTITION_NODES_MAX;
        for (size_t k = 0; good && k < m->n_nodes; k++) {
            good = take_name(p.nodes[k], m->nodes[k]);
        }
        if (good) {
            partition_map_add(&map, &p);
            if (m->group >= map.next_group) {
                map.next_group = m->group + 1;
            }
        }
    }
    size_t at = 0;
    char problem[PARTITION_PROBLEM_MAX];
    if (!good || partition_map_check(&map, &at, problem) != OK) {
        partition_map_free(&map);
        return ERR_MALFORMED;
    }
    *out = map;
    return OK;
}

/* ---- ChangePartitions ---------------------------------------------------------------------------- */

void rpc_change_partitions_request(const struct partition_request *r, struct buffer *out)
{
    Holdfast__V1__ChangePartitionsRequest m;
    struct partition_request copy = *r;
    char *nodes[PARTITION_NODES_MAX];
    holdfast__v1__change_partitions_request__init(&m);
    m.action = (Holdfast__V1__ChangePartitionsRequest__Action)r->action;
    m.name = copy.partition.name;
    m.at = (ProtobufCBinaryData){.data = copy.at, .len = copy.at_size};
    m.other = copy.other;
    m.nodes = nodes;
    for (; !r->partition.automatic && m.n_nodes < r->partition.node_count; m.n_nodes++) {
        nodes[m.n_nodes] = copy.partition.nodes[m.n_nodes];
    }
    *(r->partition.automatic ? &m.replicas : &m.voters) = r->partition.voters;
    m.lower = r->lower;
    m.place = r->place;
    (void)protobuf_c_message_pack(&m.base, buffer_extend(out, protobuf_c_message_get_packed_size(&m.base)));
}

static const char *read_request(const Holdfast__V1__ChangePartitionsRequest *m, struct partition_request *out)
{
    *out = (struct partition_request){.action = (enum partition_action)m->action,
                                      .partition = {.voters = m->replicas != 0 ? m->replicas : m->voters,
                                                    .automatic = m->replicas != 0,
                                                    .node_count = m->n_nodes},
                                      .place = m->place || m->voters != 0 || m->n_nodes != 0 || m->replicas != 0,
                                      .lower = m->lower,
                                      .at_size = m->at.len};
    if (out->action < PARTITION_SPLIT || out->action > PARTITION_CANCEL) {
        return "action is missing or unknown; expected SPLIT, MERGE, MOVE, RENAME or CANCEL";
    }
    if (m->at.len > PARTITION_BOUND_MAX || (m->at.len == 0) == (out->action == PARTITION_SPLIT)) {
        return "at: expected a key of 1 to 1024 bytes for a split, and none otherwise";
    }
    if (m->n_nodes > PARTITION_NODES_MAX) {
        return "nodes: expected 16 at most";
    }
    if (m->replicas != 0 && (m->voters != 0 || m->n_nodes != 0)) {
        return "replicas lets the cluster choose the nodes; expected it without nodes and voters";
    }
    if (m->at.len > 0) {
        memcpy(out->at, m->at.data, m->at.len);
    }
    bool good = take_name(out->partition.name, m->name) && take_name(out->other, m->other);
    for (size_t i = 0; i < m->n_nodes; i++) {
        good = good && take_name(out->partition.nodes[i], m->nodes[i]);
    }
    return good ? NULL : "a name is too long; expected 63 characters at most";
}

enum err rpc_change_partitions_decode(struct view in, struct partition_request *out, const char **problem)
{
    enum err error = OK;
    Holdfast__V1__ChangePartitionsRequest *m =
        rpc_unpack(&holdfast__v1__change_partitions_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (m == NULL) {
        return error;
    }
    *problem = read_request(m, out);
    rpc_unpacked_free(m);
    return *problem == NULL ? OK : ERR_INVALID;
}

uint8_t *rpc_change_partitions_encode(const struct response_header *header, uint64_t version, size_t *size)
{
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__ChangePartitionsResponse response = HOLDFAST__V1__CHANGE_PARTITIONS_RESPONSE__INIT;
    response.header = &head;
    response.version = version;
    return rpc_pack(&response.base, 0, size);
}

/* ---- LoadPartition ------------------------------------------------------------------------------- */

/* A load has only the newest row of each key, so no row is a deletion or refers to another one. */
static bool rows_are_live(struct view rows)
{
    struct reader in = {.data = rows.data, .size = rows.size};
    struct kv_history row;
    while (transfer_row_decode(&in, &row)) {
        if (row.deleted || row.previous_change != 0 || row.jump_change != 0 || row.version < 1) {
            return false;
        }
    }
    return !in.failed;
}

enum err rpc_load_partition_decode(struct view in, const struct partition_map *map, uint32_t *group, struct buffer *out)
{
    enum err error = OK;
    Holdfast__V1__LoadPartitionRequest *m =
        rpc_unpack(&holdfast__v1__load_partition_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (m == NULL) {
        return error;
    }
    const struct partition *p = partition_map_of_group(map, m->group);
    struct transfer_step step = {.kind = m->through != 0 || m->last ? TRANSFER_IMPORT : TRANSFER_EXPECT,
                                 .id = TRANSFER_LOAD_ID,
                                 .after = m->after,
                                 .through = m->through,
                                 .last = m->last,
                                 .rows = view_of(m->rows.data, m->rows.len)};
    if (p == NULL || p->awaited_revision == 0 || p->awaited_revision != m->revision || p->replaced_group != 0) {
        error = ERR_NOT_FOUND;
    } else if (change_revision(m->through) > m->revision || !rows_are_live(step.rows)) {
        error = ERR_MALFORMED;
    } else {
        step.from = bytes_view(&p->from);
        step.to = bytes_view(&p->to);
        transfer_step_encode(&step, out);
        *group = p->group;
    }
    rpc_unpacked_free(m);
    return error;
}

uint8_t *rpc_load_partition_encode(const struct response_header *header, const struct transfer_state *state,
                                   char *waits_for, size_t *size)
{
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__LoadPartitionResponse response;
    holdfast__v1__load_partition_response__init(&response);
    response.header = &head;
    response.position = state->imported;
    response.complete = state->role != TRANSFER_EXPECTS;
    response.waits_for = waits_for;
    return rpc_pack(&response.base, 0, size);
}
