/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_port.c: decides whether clients may use this node. Clients know several nodes. They try the next one if a
 * connection is refused or ends, but not if a node accepts their call and cannot carry it out. So the state of the
 * client port (enum client_port) depends on whether this node is a member of its cluster:
 *
 *   serves   while a configuration that the node knows includes it
 *   probes   before that. A node that joins waits until it has applied its own admission, and so the users of that
 *            time. In a cluster with partitions the node also waits until it knows their map (duty_map.c). After a
 *            start it also waits until it has heard from the cluster, because it may have been removed while it was
 *            off. The first member that it calls tells it so. If no member answers within an election timeout, the node
 *            answers what it can without the others. A node whose kv.db of group 0 is damaged waits for the copy.
 *            The port also returns to this state while the node yields to another cluster (duty_rivals.c).
 *   closed   when the node knows that it was removed, from the log or because a member refuses to connect
 */
#include "duties_state.h"

static bool is_member(const struct cluster_duties *d)
{
    return configuration_find(raft_configuration(d->replica.core), d->replica.own->member_id) >= 0 ||
           configuration_find(raft_settled_configuration(d->replica.core), d->replica.own->member_id) >= 0;
}

/* Whether another member treats this node as a member. The only voter could commit writes before its dials have shown
 * a rival, or that it is a clone. So it needs to hear all the nodes that it lists, and a call from a member. */
static bool hears_cluster(const struct cluster_duties *d, const struct raft_status *status)
{
    const struct configuration *c = raft_configuration(d->replica.core);
    if (configuration_pair_is_quorum(c, d->replica.own->member_id, d->replica.own->member_id)) {
        return duty_rivals_are_excluded(d) && (c->count == 1 || d->rivals.was_called);
    }
    return status->leader != 0 || raft_peers_any(d->replica.peers);
}

bool duty_port_flush(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us)
{
    enum client_port before = d->port;
    d->port_confirmed = d->port_confirmed || now_us >= d->port_confirm_by_us || hears_cluster(d, status);
    d->joins = !is_member(d) || (d->joins && d->rights.applied_index < status->configuration_index);
    bool waits = d->joins || d->map_waits || condition_lacks_table(d->replica.report->condition);
    if (status->removed) {
        d->port = PORT_CLOSED;
    } else {
        d->port = !waits && duty_rivals_allow_clients(d, now_us) && d->port_confirmed ? PORT_SERVES : PORT_PROBES;
    }
    return d->port != before;
}
