/* SPDX-License-Identifier: Apache-2.0 */
/* raft_state.c: small functions that the raft actor's files share: give the core an event, send a message to a member,
 * refuse a request. */
#include "raft_state.h"
#include "node/request/answers.h"

#include <stdio.h>

const struct raft *raft_actor_core(const struct raft_actor *self)
{
    return self->core;
}

void raft_actor_step(struct raft_actor *a, struct raft_event *event)
{
    raft_step(a->core, event, &a->effects);
}

void raft_actor_refuse(struct raft_actor *a, uint64_t request_id, enum err error)
{
    answer_error(&a->to, request_id, error);
}

void raft_actor_send(struct raft_actor *a, struct raft_message *message)
{
    if (a->renewing || a->placement.left) {
        raft_message_free(message);
        return;
    }
    raft_peers_send(&a->peers, message);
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

const struct peer_hello *raft_actor_hello(const struct raft_actor *a, uint64_t id)
{
    return id == a->own.member_id ? &a->own : raft_peers_hello(&a->peers, id);
}

void raft_actor_renew(struct raft_actor *a, const char *told_by, uint64_t given_id, bool leaves)
{
    if (a->renewing) {
        return;
    }
    a->renewing = true;
    struct log_renew *renew = MSG_NEW(struct log_renew, LOG_RENEW, NULL);
    renew->given_id = given_id;
    renew->leaves = leaves;
    renew->seed = random_next(&a->random_state);
    (void)snprintf(renew->told_by, sizeof(renew->told_by), "%s", told_by);
    ACTOR_SEND(a->to.log, renew);
}
