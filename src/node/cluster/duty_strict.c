/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_strict.c: etcd's --strict-reconfig-check, for a node in etcd's place. The node that is asked refuses to add or
 * remove a member if the voters that it has been connected to for a while would be no majority afterwards.
 *
 * holdfast itself does not need this rule: an added member votes only when it has the log, and the leader checks each
 * change of the voters (member_change.h). But scripts for etcd take the refusal as the sign to wait.
 */
#include "duties_state.h"

#include "margin.h"
#include "member_change.h"

/* etcd demands five seconds, and scripts sleep that long after a start. Here a node may be ready a moment before it is
 * connected to all others. */
#define CONNECTED_US UINT64_C(4000000)

static bool is_steady(const struct cluster_duties *d, uint64_t id, uint64_t now_us)
{
    uint64_t since_us = raft_peers_connected_since_us(d->replica.peers, id);
    return id == d->replica.own->member_id || (since_us != UINT64_MAX && since_us + CONNECTED_US <= now_us);
}

bool duty_strict_allows(const struct cluster_duties *d, const struct member_request *request, uint64_t now_us)
{
    const struct configuration *c = raft_configuration(d->replica.core);
    if (!d->replica.config->strict_reconfig || configuration_voter_count(c) <= 1) {
        return true;
    }
    struct margin margin = {0};
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        if (m->voter_incoming) {
            margin_add_voter(&margin, is_steady(d, m->id, now_us));
        }
    }
    if (request->action == MEMBER_ADD) {
        margin_add_voter(&margin, false); /* the new member counts as a voter that is down */
        return margin_has_majority(margin);
    }
    int at = request->action == MEMBER_REMOVE ? member_change_find(c, request->id) : -1;
    /* The majority does not depend on a member that has no vote, or that is down already. */
    if (at < 0 || !c->members[at].voter_incoming || raft_actor_hello(d->replica.actor, c->members[at].id) == NULL) {
        return true;
    }
    /* As in etcd, the member that goes counts as one of the steady ones. */
    return margin.working > 0 &&
           margin_has_majority((struct margin){.voters = margin.voters - 1, .working = margin.working - 1});
}
