/* SPDX-License-Identifier: Apache-2.0 */
/*
 * placement.h: which members have a replica of a partition's Raft group, which of them vote, and which one leads. Pure
 * functions, as those of pilot.h, which decides the same for group 0.
 *
 * The *hosts* of a partition are the members in its list `nodes`, or all members if it has no list. Each host has a
 * replica. Without `nodes` and `voters`, the voters of the cluster vote. The list of an automatic partition comes from
 * balance.h.
 *
 * Rules
 *  1. A member joins a group as a learner, and votes only when it has caught up.
 *  2. A voter that is silent, draining or no host keeps its vote until a host can take it. So the quorum never shrinks
 *     for these reasons. The exception is a draining one among an even number, because the others tolerate as many
 *     failures.
 *  3. After a change a strict majority of the voters is alive and caught up.
 *  4. A member that is no host first loses its vote, and its replica in a later change.
 *  5. The leader hands over before it loses its vote, so that clients do not wait for an election. It also hands over
 *     to a voter with a higher leader priority.
 *  6. Votes go to the zones that have the fewest, also if that takes the vote from a sound member. Among three or
 *     more voters, the leader is the last of its zone to lose it.
 *  7. A leader that has stepped aside (sickness.h) hands over. Such a member gives its vote only to one that has not
 *     stepped aside, or has returned.
 */
#ifndef HOLDFAST_PLACEMENT_H
#define HOLDFAST_PLACEMENT_H

#include "partition.h"
#include "pilot.h"

bool placement_is_host(const struct partition *p, const char *name);
/* Whether the member is drained, or is no host any more. Relay clients then avoid its replica, because the outcome of a
 * write that is in flight when a replica goes is unknown. */
bool placement_is_leaving(const struct partition *p, const struct configuration *cluster, uint64_t id);
/* How many members should vote in the partition's group. 0: no member of the cluster is a host. */
size_t placement_voters(const struct partition *p, const struct configuration *cluster);
/* Sets the first level and the founders of a new partition, who vote when its group begins. If no member is a host,
 * the cluster's voters are the founders. An automatic partition without nodes also gets the founders as its nodes.
 *
 * first_map is NULL unless the cluster is being created. Then all members are alive, so an automatic partition gets
 * those that have the fewest replicas in that map. */
void placement_found(struct partition *p, const struct configuration *cluster, const struct partition_map *first_map);
/* Whether the group has the replicas and the number of voters that the partition asks for. If not, `reason` says what
 * is missing, in at most PILOT_REASON_MAX bytes. */
bool placement_is_reached(const struct partition *p, const struct configuration *cluster,
                          const struct configuration *group, char *reason);

struct placement_decision {
    uint64_t successor;          /* not 0: hand over to this member, and change nothing */
    struct configuration target; /* the next members of the group; they may be the present ones */
};

/* Decides the next step of one group. `view` is that of the group's leader, whose configuration must be settled.
 * `cluster` has the committed members of group 0. */
void placement_decide(const struct pilot_view *view, const struct partition *p, const struct configuration *cluster,
                      struct placement_decision *out);
/* Whether the leadership of the group should stay with this voter, once it is there. */
bool placement_may_lead(const struct partition *p, const struct configuration *cluster, uint64_t id);

/* ---- all groups together ---------------------------------------------------------------------------- */

enum replica_flag {
    REPLICA_VOTES = 1, /* it votes in the incoming majority */
    REPLICA_VOTED = 2, /* it votes in the outgoing majority; differs from REPLICA_VOTES until a change is committed */
    REPLICA_READY = 4, /* alive and caught up */
    REPLICA_MAY_LEAD = 8,
    REPLICA_SENDS_AWAY = 16, /* its node is degraded (sickness.h), or it is leaving */
};

/* The leader of a group sends this report to all nodes. The struct has no padding, so that memcmp can compare two
 * reports. */
struct group_report {
    uint32_t group;
    uint32_t count;
    uint64_t term; /* 0: there is no report yet */
    uint64_t leader;
    uint64_t size_bytes, writes_per_second;
    uint64_t ids[MEMBERS_MAX];
    uint8_t flags[MEMBERS_MAX];
};

/* REPLICA_VOTES and REPLICA_VOTED for a member of a group's newest configuration. `committed` is its newest committed
 * one; count 0: none is known. Until the end of a change is committed, the other replicas may know only the joint
 * configuration, and then they cannot elect a leader without the outgoing majority. */
unsigned group_report_vote_flags(const struct member *m, const struct configuration *committed);
/* NULL: the group is not among them, or has not reported yet. */
const struct group_report *group_reports_find(const struct group_report *reports, size_t count, uint32_t group);
/* The member's flags; -1: it has no replica. */
int group_report_flags(const struct group_report *report, uint64_t id);
/* Whether the group keeps a majority of ready voters if the cluster has only these members. */
bool group_report_survives(const struct group_report *report, const struct configuration *cluster);
/* Whether the group may be about to make the member one of only one or two voters. The group's leader reports a change
 * only after it has begun it, so this function makes the leader's choice in advance.
 *
 * cluster_view is the view of the leader of group 0. A member that is sound there may catch up in the group at any
 * moment. */
bool placement_may_need(const struct pilot_view *cluster_view, const struct partition *p,
                        const struct group_report *report, uint64_t id);
/* Sets leaders[i] to the member that should lead the group of reports[i]. Group 0 keeps its leader. A
 * group in which all members of the cluster vote gets the leader of group 0, so that the groups share messages and
 * syncs. Any other group moves to a member that leads at least two groups fewer than its present leader. */
void placement_spread(const struct group_report *reports, size_t count, uint64_t *leaders);

/* ---- groups that cannot write ----------------------------------------------------------------------- */

/* A group whose leader has not reported for some election timeouts, or one that waits for the decision of such a
 * group. */
struct outage {
    uint32_t group;
    /* The group without a leader. If it is another one, this group is prepared and waits for that decider
     * (two_phase.h). */
    uint32_t cause;
    /* What outages_judge has found out about the group `cause`. */
    uint64_t missing; /* a bit for each voter that can be started, by its place among the members of the cluster */
    bool is_lost;     /* too few of its voters still have their data for a quorum, so only a recovery helps */
    bool is_doubtful; /* it may have a leader that only this node does not hear */
    uint8_t unused[6];
};
_Static_assert(MEMBERS_MAX <= 64 && sizeof(struct outage) == 24, "a bit for each member, and no padding");

/* How a node sees a member of the cluster. */
enum presence {
    PRESENCE_HEARD,
    PRESENCE_HEARD_BY_OTHERS,
    PRESENCE_MISSING,
    PRESENCE_REPLACED, /* a node with its name and another ID is connected, so its data is gone */
};

/* Unused items are zero, so that memcmp compares two lists. */
struct outages {
    size_t count;
    struct outage items[PARTITIONS_MAX];
};

/* NULL: the group is not in the list. */
const struct outage *outages_find(const struct outages *outages, uint32_t group);
/* Sets the verdicts of each outage from the last known voters. `presence` has an item for each cluster member. */
void outages_judge(struct outages *outages, const struct group_report *reports, size_t count,
                   const struct configuration *cluster, const enum presence *presence);
/* Marks the group's outage as lost, and adds it if it is missing. */
void outages_set_lost(struct outages *outages, uint32_t group);
/* Adds the groups in which a node is connected to no majority of the voters. `connected` says for each member of the
 * cluster, in their order, whether the node is connected to it. */
void outages_add_unreached(struct outages *outages, const struct group_report *reports, size_t count,
                           const struct configuration *cluster, const bool *connected);

/* ---- disk space ------------------------------------------------------------------------------------- */

/* The *room* of a node: how many bytes it can still write before it is short of space. */
struct rooms {
    size_t count;
    struct room {
        uint64_t id, bytes;
    } items[MEMBERS_MAX];
};

/* NULL: it is not known. */
const struct room *rooms_find(const struct rooms *rooms, uint64_t id);
/* Notes the room of a node, unless it is nearly as before. True: the list has changed. */
bool rooms_note(struct rooms *rooms, uint64_t id, uint64_t bytes);
/* The room that a split or merge needs on each host of its target. The rows also pass through the log. */
uint64_t placement_transfer_bytes(uint64_t row_bytes, uint64_t log_keep_bytes);
/* A host of the partition that is known to have less room than `bytes`; NULL: none. Members of `except` do not count;
 * it may be NULL. */
const struct member *placement_lacks_room(const struct partition *p, const struct configuration *cluster,
                                          const struct configuration *except, const struct rooms *rooms,
                                          uint64_t bytes);

#endif
