/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recovery_plan.h: decides what an online recovery does, from the reports of all reachable replicas. These are pure
 * functions. The same ones make the plan that the operator sees, and guide the recovery itself.
 *
 * A recovery gives up every member that no node can reach. A group is *lost* if the remaining replicas cannot elect a
 * leader. It then goes on from its best survivor, or is replaced by a new group that is loaded from a backup.
 */
#ifndef HOLDFAST_RECOVERY_PLAN_H
#define HOLDFAST_RECOVERY_PLAN_H

#include "membership.h"
#include "partition.h"
#include "recovery.h"
#include "revision_jump.h"

/* ---- between nodes ----------------------------------------------------------------------------------- */

enum order_kind {
    ORDER_SURVEY, /* report the replica */
    ORDER_FORCE,  /* go on as the only voter (RAFT_EVENT_FORCE) */
    /* To the leader of group 0: remove the members `gone`, although groups lose their quorum, and use
     * FEATURE_LEVEL_0_6. */
    ORDER_REMOVE,
};

/* What a recovery asks of one node's replica of a group. */
struct recovery_order {
    enum order_kind kind;
    uint32_t group;
    /* A node with an older map is REPORT_UNSURE about a data group. One with a newer map reports it with group 0. */
    uint64_t map_version;
    size_t gone_count;
    uint64_t gone[MEMBERS_MAX];
    /* The remaining fields are for a force. */
    uint64_t term, last_index, last_term;
    int64_t certain; /* this and the next one are as in struct closure */
    bool lacks_ledger;
    int64_t jump_revision; /* in group 0: the cluster goes on above this one (revision_jump.h) */
    int64_t now_ms;        /* in group 0: since 1970 */
};

enum report_finding {
    REPORT_UNSURE, /* ask again. After a force: the log has changed since the survey */
    REPORT_FOUND,  /* or the order was carried out */
    REPORT_NO_REPLICA,
    REPORT_NOT_CONNECTED, /* this and the next one are from the asking node itself */
    REPORT_TOO_OLD,
};

/* The answer to an order. Only a survey that has found a replica sets more than the first two fields. */
struct replica_report {
    uint64_t member_id;
    enum report_finding finding;
    bool is_leader, may_vote, has_table;
    uint64_t term, last_index, last_term, commit_index, commit_term;
    struct configuration configuration; /* in force */
    /* In group 0, a bit for each of those members: the node is connected to it; or to a new node with its name. */
    uint64_t connected, replaced;
    /* The apply actor adds the rest, if has_table. */
    uint64_t applied_index;
    struct revision_past past;
    int64_t applied_revision;
    struct group_state state; /* Without a leader: as it would be after the whole log */
    struct bytes map;         /* encoded, as of `state`; may be empty unless it is newer than that of the order */
};

void replica_report_free(struct replica_report *r);

/* Encoding appends. ERR_MALFORMED. */
void recovery_order_encode(const struct recovery_order *o, struct buffer *out);
MUST_USE enum err recovery_order_decode(struct view in, struct recovery_order *out);
void replica_report_encode(const struct replica_report *r, struct buffer *out);
/* Free *out afterwards, also after an error. */
MUST_USE enum err replica_report_decode(struct view in, struct replica_report *out);

/* What an operator asks for. */
struct recovery_request {
    bool starts; /* false: only make the plan */
    /* The newest revision of the operator's archive up to which the survivors lack none of its changes; 0: no archive
     * was named. */
    int64_t backup_revision;
    size_t removable_count;
    uint64_t removable[MEMBERS_MAX]; /* the members that the operator gives up */
    int64_t now_ms;                  /* this and the next one are as for revision_jump */
    uint64_t seed;
};

/* ---- the plan ---------------------------------------------------------------------------------------- */

enum group_fate {
    FATE_SOUND,    /* it has a quorum */
    FATE_SURVIVOR, /* it is forced */
    FATE_BACKUP,   /* no replica has its keys */
    FATE_IGNORED,  /* it has no keys, and no group can depend on it */
};

struct planned_group {
    uint32_t group;
    enum group_fate fate;
    uint64_t survivor_id;                 /* of the best replica; 0: there is none */
    uint64_t term, last_index, last_term; /* the highest term of any replica, and the end of the best log */
    int64_t certain;                      /* as in struct closure */
};

/* Begins as zeros. groups[i] and states[i] belong together, and group 0 is the first. */
struct recovery_plan {
    struct configuration members; /* as the best replica of group 0 has them */
    uint64_t gone, replaced;      /* a bit for each of them, as in struct replica_report */
    uint64_t leader_id;           /* of group 0; 0: it has none */
    struct revision_past past;    /* at least every revision of the cluster */
    struct problem obstacle;      /* why members cannot be given up, or groups be forced; "": nothing prevents it */
    bool is_half_connected;       /* the obstacle is a member that only some nodes are connected to */
    size_t count;
    struct planned_group groups[PARTITIONS_MAX + 2];
    struct group_state states[PARTITIONS_MAX + 2];

    /* Set by recovery_plan_finish. */
    struct partition_map map; /* with its transfer completed or cancelled */
    bool has_lost;            /* a group is lost. Only then does the recovery give up members */
    bool is_needed;           /* ... or an earlier recovery is unfinished */
    int64_t cut;              /* as in struct recovery_cut */
    struct problem refusal;   /* why the recovery is impossible, and what to do; "": it is possible */
};

void recovery_plan_free(struct recovery_plan *p);

/* The replica to go on from, among these reports; NULL: none has a table. */
const struct replica_report *recovery_best_replica(const struct replica_report *reports, size_t count);

/* Adds a group, first group 0. There is a final report of each member, and their states may move. */
void recovery_plan_add(struct recovery_plan *p, uint32_t group, struct replica_report *reports, size_t count);

/* Decides, after all groups of the map were added. The map may have no partitions. backup_revision is as in struct
 * recovery_request. */
void recovery_plan_finish(struct recovery_plan *p, const struct partition_map *map, int64_t backup_revision);

/* The partition whose keys the group has after the recovery; NULL: it has none. */
const struct partition *recovery_plan_partition(const struct recovery_plan *p, size_t at);

/* Whether any group has this fate. */
bool recovery_plan_has(const struct recovery_plan *p, enum group_fate fate);

/* The order that removes the members which are gone, or forces the group at this place. */
struct recovery_order recovery_plan_order(const struct recovery_plan *p, enum order_kind kind, size_t at);

/* Turns a copy of the surveyed map into its next version, with which an attempt of the recovery begins. The plan has no
 * members left to remove. */
void recovery_plan_begin(const struct recovery_plan *p, struct partition_map *map);

/* Turns a copy of a later map into its next version, after all groups serve their planned keys and know the cut. It
 * ends the split or merge, and fixes the revision of the backups that partitions await. */
void recovery_plan_settle(const struct recovery_plan *p, int64_t cut, struct partition_map *map);

#endif
