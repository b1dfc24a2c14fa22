/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_recovery.c: see rpc_recovery.h. */
#include "rpc_recovery.h"

#include <string.h>

enum err rpc_recover_decode(struct view in, struct recovery_request *out)
{
    enum err error = OK;
    Holdfast__V1__RecoverRequest *m =
        rpc_unpack(&holdfast__v1__recover_request__descriptor, in, RPC_UNPACK_EXTRA_BYTES, &error);
    if (m == NULL) {
        return error;
    }
    if (m->n_remove > MEMBERS_MAX || m->backup_revision < 0) {
        error = ERR_MALFORMED;
    } else {
        *out = (struct recovery_request){
            .starts = m->force, .backup_revision = m->backup_revision, .removable_count = m->n_remove};
        for (size_t i = 0; i < m->n_remove; i++) {
            out->removable[i] = m->remove[i];
        }
    }
    rpc_unpacked_free(m);
    return error;
}

/* The parts of a response, which point into the plan. */
struct parts {
    Holdfast__V1__UnreachableMember members[MEMBERS_MAX], *member_list[MEMBERS_MAX];
    Holdfast__V1__RecoveredGroup groups[PARTITIONS_MAX + 1], *group_list[PARTITIONS_MAX + 1];
    char *pinned[PARTITIONS_MAX + 1][PARTITION_NODES_MAX];
};

static void describe_member(struct recovery_plan *plan, size_t at, Holdfast__V1__UnreachableMember *out)
{
    holdfast__v1__unreachable_member__init(out);
    out->id = plan->members.members[at].id;
    out->name = plan->members.members[at].name;
    out->peer = plan->members.members[at].peer;
    out->replaced = (plan->replaced >> at & 1) != 0;
}

static void describe_group(struct recovery_plan *plan, size_t at, struct partition *partition,
                           Holdfast__V1__RecoveredGroup *out)
{
    const struct planned_group *g = &plan->groups[at];
    const struct group_state *state = &plan->states[at];
    int survivor = configuration_find(&plan->members, g->survivor_id);
    holdfast__v1__recovered_group__init(out);
    out->group = g->group;
    out->goes_back = state->goes_back;
    out->last_cut = state->closure.last_cut;
    if (partition != NULL) {
        out->partition = partition->name;
        out->from = (ProtobufCBinaryData){.data = partition->from.data, .len = partition->from.size};
        out->to = (ProtobufCBinaryData){.data = partition->to.data, .len = partition->to.size};
    }
    if (g->fate == FATE_BACKUP || g->fate == FATE_IGNORED) {
        out->source = HOLDFAST__V1__RECOVERED_GROUP__SOURCE__BACKUP;
        out->revision = state->revision;
    } else if (state->closure.is_forced) {
        out->source = HOLDFAST__V1__RECOVERED_GROUP__SOURCE__SURVIVOR;
        out->revision = state->closure.horizon;
        out->survivor = survivor >= 0 ? plan->members.members[survivor].name : out->survivor;
    }
}

static void list_pinned(const struct recovery_plan *plan, struct partition *partition, char **names,
                        Holdfast__V1__RecoveredGroup *out)
{
    out->pinned = names;
    for (size_t i = 0; !partition->automatic && i < partition->node_count; i++) {
        int at = configuration_find_name(&plan->members, partition->nodes[i]);
        if (at < 0 || (plan->gone >> at & 1) != 0) {
            names[out->n_pinned++] = partition->nodes[i];
        }
    }
}

uint8_t *rpc_recover_encode(struct recovery_plan *plan, size_t *size)
{
    struct parts *parts = mem_alloc(sizeof(*parts));
    Holdfast__V1__RecoverResponse m;
    holdfast__v1__recover_response__init(&m);
    m.needed = plan->is_needed;
    m.running = plan->map.recovery_id != 0;
    m.refusal = plan->refusal.text;
    m.removes = plan->has_lost;
    m.cut = plan->cut;
    m.cancels_transfer = plan->map.transfer.phase == TRANSFER_CANCELLING;
    m.marked_revision = plan->past.marked_revision;
    m.marked_ms = plan->past.marked_ms;
    m.unreachable = parts->member_list;
    m.groups = parts->group_list;
    for (size_t i = 0; i < plan->members.count; i++) {
        if ((plan->gone >> i & 1) != 0) {
            m.unreachable[m.n_unreachable] = &parts->members[m.n_unreachable];
            describe_member(plan, i, m.unreachable[m.n_unreachable++]);
        }
    }
    for (size_t i = 0; i < plan->count; i++) {
        const struct partition *found = recovery_plan_partition(plan, i);
        struct partition *partition = found != NULL ? &plan->map.items[found - plan->map.items] : NULL;
        if (i > 0 && partition == NULL) {
            continue;
        }
        m.groups[m.n_groups] = &parts->groups[m.n_groups];
        describe_group(plan, i, partition, m.groups[m.n_groups]);
        if (partition != NULL) {
            list_pinned(plan, partition, parts->pinned[m.n_groups], m.groups[m.n_groups]);
        }
        m.n_groups++;
    }
    uint8_t *out = rpc_pack(&m.base, 0, size);
    mem_free(parts);
    return out;
}

/* Two encoded protobuf messages in a row are one message with the fields of both. */
uint8_t *rpc_recover_add_header(const struct response_header *header, struct view rest, size_t *size)
{
    Holdfast__V1__Header head = rpc_holdfast_header(header);
    Holdfast__V1__RecoverResponse m;
    holdfast__v1__recover_response__init(&m);
    m.header = &head;
    uint8_t *out = rpc_pack(&m.base, rest.size, size);
    if (rest.size > 0) {
        memcpy(out, rest.data, rest.size);
    }
    *size += rest.size;
    return out;
}
