/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unavailable.h: decides which requests are rejected with ERR_PARTITION_DOWN before they are sent, instead of waiting
 * for their timeout. Such a rejection is always safe, so a wrong local view costs only availability. It rests on the
 * outages (placement.h), which begin later than an ordinary failover ends, and end with the group's first report.
 */
#ifndef HOLDFAST_NODE_UNAVAILABLE_H
#define HOLDFAST_NODE_UNAVAILABLE_H

#include "routes.h"

/* What a request needs from its group. Each includes the ones before it. */
enum group_need {
    GROUP_NEED_REPLICA, /* a serializable read */
    GROUP_NEED_LEADER,  /* a linearizable read of keys, which a held group may still serve */
    GROUP_NEED_WRITES,  /* a write, or a read that needs the group's watermark */
};

/* The outage that keeps the group from writing; NULL: there is none. */
const struct outage *unavailable_outage(const struct client_state *state, uint32_t group);
/* Whether any request might be rejected. It is cheap enough to ask for each one. */
bool unavailable_may_apply(const struct routes *routes, const struct client_state *state);
/* Whether the group is known to be unable to meet the need. `state` may be NULL in this and the next function. */
bool unavailable_for(const struct routes *routes, const struct client_state *state, uint32_t group,
                     enum group_need need);
/* Whether the group has a leader, but waits for a decider that has none. */
bool unavailable_is_held(const struct client_state *state, uint32_t group);
/* Whether some partition cannot write. If so, *group is the first one that is a cause, or else ROUTE_MULTI. */
bool unavailable_any(const struct routes *routes, const struct client_state *state, uint32_t *group);
/* Whether the disk of some member is low on space. `state` may be NULL. */
bool unavailable_lacks_space(const struct client_state *state);
/* Whether compaction must wait, because the backup service and a recovery need the history of the healthy partitions.
 * It does not wait if a disk is low on space. *group is as above. */
bool unavailable_pauses_compaction(const struct routes *routes, const struct client_state *state, uint32_t *group);

#endif
