/* SPDX-License-Identifier: Apache-2.0 */
/*
 * membership.h: the members of the cluster, as stored in the log (Raft §6, Thesis §4).
 *
 * A configuration is a list of members. Each has a name, an id and two addresses. It also says whether the member votes
 * in the old (outgoing) and in the new (incoming) majority. Normally the two sets are equal. While voters change, the
 * configuration is joint (C_old,new), and members that will be removed afterwards are marked as leaving. A member that
 * votes in neither set is a learner: it receives the log, but no majority counts it.
 *
 * A member id is a random 64-bit number, drawn when an empty data directory is first used. A node with a wiped disk is
 * a new member, and ids are never reused (trap 42). So a configuration also lists the ids of former members, the latest
 * REMOVED_MAX of them. The cluster refuses a node with such an id, and tells it so when it asks for a vote (trap 7).
 * A member that was removed for its silence is not among them. Its disk has kept all its promises, so it may join
 * again. After a restore or recovery, the list also has the id of the cluster that this one has replaced (rival.h).
 *
 * The configuration also contains the operator's policy (struct membership_policy): how many members should vote, and
 * after how much silence a voter is replaced. The autopilot (pilot.h) changes the configuration to match the policy. It
 * also lists declared members, which an operator has added by their peer address and which have not connected yet.
 * The node that connects from there takes the declared id (docs/decisions/0182-what-installers-expect.md).
 */
#ifndef HOLDFAST_MEMBERSHIP_H
#define HOLDFAST_MEMBERSHIP_H

#include "base.h"

/* the newest known format; a configuration is written in the oldest format that can hold it */
#define CONFIGURATION_FORMAT    4
#define MEMBERS_MAX             64
#define MEMBERS_MAX_0_2         16 /* below FEATURE_LEVEL_0_3 */
#define LEADER_PRIORITY_DEFAULT 1
#define LEADER_PRIORITY_MAX     100
#define REMOVED_MAX             64
#define DECLARED_MAX            8
#define MEMBER_NAME_MAX         63
#define MEMBER_ADDRESS_MAX      271 /* a host name of 253 bytes, ":65535", and a few more */

struct member {
    uint64_t id; /* never 0 */
    char name[MEMBER_NAME_MAX + 1];
    char peer[MEMBER_ADDRESS_MAX + 1];   /* host:port that other members connect to */
    char client[MEMBER_ADDRESS_MAX + 1]; /* host:port that clients connect to */
    bool voter_incoming;
    bool voter_outgoing;
    bool leaving;  /* joint: an outgoing voter that is not in the new configuration */
    bool draining; /* an operator wants it neither to vote nor to lead; from FEATURE_LEVEL_0_2 on */
    /* The id under which it was declared; 0: it was not. It equals `id`, unless the member joined below
     * FEATURE_LEVEL_0_3. */
    uint64_t added_as;
    /* The id with which the node of a declared member called; 0: none. Only that node may take `id`. */
    uint64_t joined_as;
    /* The next two are as its node announces them, from FEATURE_LEVEL_0_3 on. */
    char zone[MEMBER_NAME_MAX + 1]; /* "": it shares a zone with no other member */
    int8_t preference;              /* its leader priority minus LEADER_PRIORITY_DEFAULT */
};

#define POLICY_VOTERS_AUTO    0 /* as many as there are suitable members for: 1, 3 or 5 */
#define POLICY_VOTERS_MAX     7
#define POLICY_HEAL_AFTER_S   60
#define POLICY_HEAL_NEVER     0
#define POLICY_REMOVE_AFTER_S 3600
#define POLICY_REMOVE_IF_FULL 0

struct membership_policy {
    uint32_t voters;       /* or POLICY_VOTERS_AUTO */
    uint32_t heal_after_s; /* silence after which a voter is replaced, or POLICY_HEAL_NEVER */
    bool paused;           /* the autopilot changes nothing */
    /* Silence after which a member without a vote is removed. Below FEATURE_LEVEL_0_3 it is POLICY_REMOVE_IF_FULL. */
    uint32_t remove_after_s;
};

/* A member that was added but has not connected yet. MemberAdd gives only its peer address. */
struct declared_member {
    uint64_t id; /* never 0, and not the id of a member */
    char peer[MEMBER_ADDRESS_MAX + 1];
    bool learner; /* it was added as a learner */
};

/*
 * feature_level: every member understands it, and the cluster uses it (feature.h). Like the members, it is in force
 * from the entry on that contains it. It never falls.
 */
struct configuration {
    uint64_t cluster_id; /* never 0 in a real configuration */
    size_t count;        /* 0: this node does not know a configuration yet */
    struct member members[MEMBERS_MAX];
    size_t removed_count;
    uint64_t removed[REMOVED_MAX]; /* ids of former members, the latest one last */
    struct membership_policy policy;
    size_t declared_count;
    struct declared_member declared[DECLARED_MAX];
    unsigned feature_level;
};

/* The newest start of a member that this node has seen, in this or an earlier process. A member that connects with an
 * older one has lost promises that it made since (docs/decisions/0057). */
struct member_start {
    uint64_t member_id; /* 0: unused */
    uint64_t boot_number, boot_id;
};

/* The entries of this node's `members` setting whose address the cluster has since replaced. The machine there may
 * still have the member's old files. */
struct outdated_addresses {
    uint64_t list_digest; /* of the listed addresses of the other nodes */
    uint64_t entries;     /* bit i: the i-th of them */
};
_Static_assert(MEMBERS_MAX <= 64, "each listed member has a bit");

struct member_starts {
    struct member_start items[MEMBERS_MAX];
    struct outdated_addresses outdated;
};

/* False for members without a zone. */
bool member_shares_zone(const struct member *a, const struct member *b);

/* Index of the id in members, or -1. */
int configuration_find(const struct configuration *c, uint64_t id);
/* If two members have this name, one is leaving and the other replaces it. Then the other one is found. */
int configuration_find_name(const struct configuration *c, const char *name);
/* Index of the member whose joined_as is this id, or -1. */
int configuration_find_joined(const struct configuration *c, uint64_t id);
/* Index of the id in declared, or -1. */
int configuration_find_declared(const struct configuration *c, uint64_t id);
/* Index of the peer address in declared, or -1. */
int configuration_find_declared_peer(const struct configuration *c, const char *peer);
/* How many members the configuration may have at its feature level. */
size_t configuration_members_max(const struct configuration *c);
/* Removes the member at this index. */
void configuration_drop(struct configuration *c, size_t at);
/* How many members of the set are in the zone of m. The set has one bit for each place in the configuration. */
size_t configuration_zone_count(const struct configuration *c, uint64_t set, const struct member *m);
/* The number of other incoming voters in the zone of the member. */
size_t configuration_zone_voters(const struct configuration *c, const struct member *m);
/* The number of incoming voters. */
size_t configuration_voter_count(const struct configuration *c);
/* Whether the member votes, in either set. */
bool configuration_is_voter(const struct configuration *c, uint64_t id);
/* Whether the two sets differ, because a change of voters is in progress. */
bool configuration_is_joint(const struct configuration *c);
/* Whether the id belongs to a former member. */
bool configuration_was_removed(const struct configuration *c, uint64_t id);
/* Add the id of a former member. If there are REMOVED_MAX already, the oldest is forgotten. */
void configuration_add_removed(struct configuration *c, uint64_t id);
/* True if the members for which `yes(context, id)` holds form a majority of the incoming voters AND
 * of the outgoing voters. False for an empty configuration. */
bool configuration_has_quorum(const struct configuration *c, bool (*yes)(void *context, uint64_t id), void *context);
/* Whether these two members are a majority by themselves, in both sets. */
bool configuration_pair_is_quorum(const struct configuration *c, uint64_t first, uint64_t second);
/* The greatest value v such that members with value_of(id) >= v are a quorum (of both majorities). */
uint64_t configuration_quorum_value(const struct configuration *c, uint64_t (*value_of)(void *context, uint64_t id),
                                    void *context);
void configuration_encode(const struct configuration *c, struct buffer *out);
MUST_USE enum err configuration_decode(struct view in, struct configuration *out);

#endif
