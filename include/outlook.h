/* SPDX-License-Identifier: Apache-2.0 */
/*
 * outlook.h: which losses the cluster would survive now, as any node sees it. A pure function. A voter counts if it is
 * connected to this node, and in a data group if its leader also reports that it has caught up.
 */
#ifndef HOLDFAST_OUTLOOK_H
#define HOLDFAST_OUTLOOK_H

#include "balance.h"

struct outlook {
    /* Why the next machine should not be replaced yet. "": every group has all its voters and is not changing them,
     * and this node could take a vote in each group of which it is a host. */
    char unsettled[PILOT_REASON_MAX];
    /* What this node's own replicas lack; "": nothing. The failure of another member is no reason, and neither is a
     * partition without a leader. */
    char lagging[PILOT_REASON_MAX]; /* a replica that votes has not caught up */
    char joining[PILOT_REASON_MAX]; /* any replica has not caught up, or this node cannot give a vote that is needed */
    size_t at_risk_count;           /* groups with a leader that the loss of one more member can stop */
    char first_at_risk[PARTITION_NAME_MAX + 1]; /* a partition or "group 0"; "": none */
    size_t zone_count;
    struct outlook_zone {
        char name[MEMBER_NAME_MAX + 1];
        char needed_by[PARTITION_NAME_MAX + 1]; /* a partition or "group 0" that has no majority without it; "": none */
    } zones[MEMBERS_MAX];                       /* in the order of their names */
};

/* `cluster` is the newest configuration of group 0, and `committed` its newest committed one. `connected` says for each
 * member of the cluster, in their order, whether it is connected to this node. It must be true for this node, whose id
 * is own_id. */
void outlook_make(const struct configuration *cluster, const struct configuration *committed, const bool *connected,
                  uint64_t own_id, const struct groups_view *groups, struct outlook *out);

#endif
