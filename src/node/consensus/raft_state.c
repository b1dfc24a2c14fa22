/* SPDX-License-Identifier: Apache-2.0 */
/* raft_state.c: small functions that the raft actor's files share: give the core an event, send a message to a member,
 * refuse a request. */
#include "raft_state.h"

const struct raft *raft_actor_core(const struct raft_actor *self)
{
    return self->core;
}

void raft_actor_step(struct raft_actor *a, struct raft_event *event)
{
    raft_step(a->core, event, &a->effects);
}

struct actor *raft_actor_client_of(const struct raft_actor *a, uint64_t request_id)
{
    size_t client = REQUEST_CLIENT_OF(request_id);
    return request_id != 0 && client < a->to.client_count ? a->to.clients[client] : NULL;
}

void raft_actor_refuse(struct raft_actor *a, uint64_t request_id, enum err error)
{
    struct actor *client = raft_actor_client_of(a, request_id);
    if (client != NULL) {
        client_refuse(client, request_id, error);
    }
}

void raft_actor_send(struct raft_actor *a, struct raft_message *message)
{
    if (a->renewing || a->placement.left) {
        raft_message_free(message);
        return;
    }
    raft_peers_send(&a->peers, message);
}

/* The peer actors and the listener announce the committed members, so that a member that is being removed hears of it
 * first. The feature level is that of the configuration in force: as soon as our log needs it, a node that does not
 * understand it must get nothing from us. */
void duty_identity_announce(struct raft_actor *a)
{
    if (is_data_group(a)) {
        return;
    }
    const struct configuration *current = raft_configuration(a->core);
    const struct configuration *settled = raft_settled_configuration(a->core);
    struct configuration *announced = mem_dup(settled->count > 0 ? settled : current, sizeof(*announced));
    announced->feature_level = current->feature_level;
    a->announced_feature_level = announced->feature_level;
    raft_peers_identity(&a->peers, &a->own, announced);
    duty_groups_identity(a);
    mem_free(announced);
}

bool raft_actor_is_blank(const struct raft_actor *a)
{
    return a->own.cluster_id == 0;
}

const char *raft_actor_member_name(const struct raft_actor *a, uint64_t id)
{
    int found = configuration_find(raft_configuration(a->core), id);
    if (id == 0) {
        return "none";
    }
    return found < 0 ? "unknown" : raft_configuration(a->core)->members[found].name;
}
