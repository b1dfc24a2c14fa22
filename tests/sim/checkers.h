/* SPDX-License-Identifier: Apache-2.0 */
/*
 * checkers.h: rules that hold for all nodes at all times. They are checked from outside: by the messages between a
 * node's actors, by the state of its Raft core between two handlers, and by its files when it starts.
 *
 * enum checks_rule lists the rules. A failure names the rule and the node that broke it. checks_members.h has the
 * rules about members and majorities.
 */
#ifndef HOLDFAST_SIM_CHECKERS_H
#define HOLDFAST_SIM_CHECKERS_H

#include "checks_members.h"
#include "node/message.h"
#include "model.h"
#include "node/node.h"

#define CHECKS_TEXT_MAX     2000
#define CHECKS_NODES_MAX    8
#define CHECKS_PERSISTS_MAX 65536 /* on their way to one disk; more means that the run is out of control */

/* The numbers are those that a failure prints. "Raft": the extended paper; traps: tests/traps.md. */
enum checks_rule {
    /* At most one leader in a term. Raft Figure 3 */
    RULE_ELECTION_SAFETY = 1,
    /* Entries on disks with the same index and term have the same content and the same predecessor. Raft Figure 3 */
    RULE_LOG_MATCHING = 2,
    /* A leader has every entry that was committed in an earlier term. Raft Figure 3 */
    RULE_LEADER_COMPLETENESS = 3,
    /* All nodes apply the same entry at an index, and have the same state after it (model.h). Raft Figure 3 */
    RULE_STATE_MACHINE_SAFETY = 4,
    /* One vote in a term, also across crashes. No vote, campaign or acknowledgement is sent before the disk has it
     * and its term. Traps 1, 2, 12, 13 */
    RULE_PROMISE_ON_DISK = 5,
    /* An entry that is handed out for apply was committed by a leader. Traps 11, 12, 13 */
    RULE_APPLY_COMMITTED = 6,
    /* No committed entry is truncated. Trap 15 */
    RULE_COMMITTED_STAYS = 7,
    /* Everything that was reported durable is on the disk at the next start. A log is called damaged only if the
     * simulator damaged it. Traps 20, 21, 22 */
    RULE_DURABLE_STAYS = 8,
    /* A node with a damaged log neither votes nor campaigns. Trap 22 */
    RULE_DAMAGED_IS_SILENT = 9,
    /* Entries are applied in order, beginning after the last one in kv.db, whose state follows from the log. Trap 18 */
    RULE_APPLY_IN_ORDER = 10,
    /* The term and the commit index of a running node never fall. */
    RULE_NEVER_BACK = 11,
    /* A leader moves its commit index only to an entry of its own term. Raft section 5.4.2, trap 11 */
    RULE_COMMIT_OWN_TERM = 12,
    /* A log is replaced by a snapshot only at a committed entry that was not handed out for apply. Traps 46, 47 */
    RULE_SNAPSHOT_COMMITTED = 13,
    /* 14 to 19: see checks_members.h */
    RULE_MAJORITY_HAS_ENTRY = 14,
    RULE_MAJORITY_VOTED = 15,
    RULE_CONFIGURATION_FOLLOWS = 16,
    RULE_CONFIGURATION_NEWEST = 17,
    RULE_ONE_CLUSTER = 18,
    RULE_REMOVED_FOR_GOOD = 19,
    /* No node starts with the id of a member whose disk, and the promises on it, are lost. Traps 1, 42 */
    RULE_LOST_ID_UNUSED = 20,
    /* An entry is written to kv.db only when this node's raft.db has it. Trap 70 */
    RULE_TABLE_BEHIND_LOG = 21,
    /* After a quorum loss, the group goes on from a replica that has every committed entry of the other survivors. */
    RULE_BEST_SURVIVOR = 22,
};

/* A write that was handed to the log actor and that it has not reported durable. */
struct checks_persist {
    uint64_t sequence, term, vote, truncate_from;
    uint64_t reset_index; /* a snapshot up to this index replaces the log; 0: none does */
    uint64_t first_index;
    size_t count;
    uint64_t *terms;
    uint64_t *contents;  /* checksum of each entry, mixed with the term before it */
    uint64_t cluster_id; /* of a configuration among them; 0: there is none */
    bool voting_suspended;
};

/* A log as terms by index; terms[i-1] is index i. */
struct checks_log {
    uint64_t *terms;
    size_t count, capacity;
};

struct checks_node {
    bool running;
    bool is_exiled;     /* a recovery has gone on without it, so no rule holds for it until it is wiped */
    bool start_refused; /* since it ran last */
    bool excused;       /* the simulator damaged its disk, or failed a sync, since the log was last known to be whole */
    bool went_back;     /* its disk was replaced by an older copy, and the node has not started since */
    bool damaged_ever;  /* it once started with a damaged log, so its earlier acknowledgements do not count */
    uint64_t member_id;
    struct checks_log told;    /* the log as the core has handed it to the log actor */
    struct checks_log durable; /* the part of it that the log actor has reported durable */
    uint64_t durable_term, durable_vote, durable_sequence;
    bool durable_voting_suspended;
    struct checks_persist *persists;
    size_t persist_first, persist_count, persist_capacity;
    uint64_t handed_index;   /* last entry handed out for apply */
    bool lacks_table;        /* it waits for a copy, which may end at handed_index */
    bool in_table;           /* at its last start, its kv.db had it among the members */
    uint64_t fresh_last;     /* the last entry of this batch that no node had handed out before */
    uint64_t fresh_count;    /* number of such entries */
    struct raft_status seen; /* after its raft actor's last run */
    bool seen_any;
    bool asked_or_gave_vote;       /* since then */
    struct checks_configs configs; /* configurations in `told` */
    struct checks_voters force;    /* the configuration in force according to `seen` */
    bool changed;                  /* it appended a configuration as leader; cluster.c clears this */
};

/* A member whose disk is lost for good. */
struct checks_grave {
    uint64_t member_id, at_us;
    bool damaged_ever;
    struct checks_log durable;
};

typedef void checks_fail_fn(void *context, const char *text);

struct checks {
    size_t node_count;
    struct checks_node nodes[CHECKS_NODES_MAX];
    struct model model;
    struct map leaders; /* (term, 0) -> member id */
    struct map votes;   /* (voter, term) -> candidate */
    struct map content; /* (index, term) -> checksum mixed with the term before */
    struct map hashes;  /* (applied_index, 0) -> kv_hash */
    uint64_t greatest_term;
    uint64_t voter_changes;                  /* committed and complete */
    uint64_t silent_removals;                /* of members that may return */
    uint64_t snapshots_installed;            /* logs that a snapshot has replaced, durably */
    uint64_t installed_by[CHECKS_NODES_MAX]; /* the same for each node */
    struct checks_grave graves[CHECKS_GRAVES_MAX];
    size_t grave_count;
    uint64_t commit_greatest;     /* of any leader */
    uint64_t cluster_id;          /* of the first configuration on any disk; 0: there is none yet */
    struct configuration settled; /* the newest committed one; count 0: none */
    uint64_t settled_index;
    bool members_return; /* in groups other than 0 */
    struct map removed;  /* (former member, 0) -> index of the configuration without it */
    checks_fail_fn *fail;
    void *context;
    /* Called when an entry is first seen committed. */
    void (*committed)(void *context, const struct entry *e);
};

void checks_start(struct checks *c, size_t node_count, checks_fail_fn *fail, void *context);
void checks_free(struct checks *c);
/* A node broke a rule. The text goes on after "n2 breaks rule 7 (...): ", so it needs no name of the node. */
void checks_fail(struct checks *c, size_t node, enum checks_rule rule, const char *format, ...) PRINTF_LIKE(4, 5);

/* A node opened its files. */
void checks_node_started(struct checks *c, size_t node, const struct node_stores *stores);
/* A new group begins on the node with this entry, before checks_node_started. The entry counts as committed: every node
 * that begins the group must have the same one. */
void checks_node_begins(struct checks *c, size_t node, const struct entry *first);
void checks_node_down(struct checks *c, size_t node);
/* The node's disk was emptied while it was off. It will start as another member. */
void checks_wiped(struct checks *c, size_t node, uint64_t now_us);
/* The node's disk has lost its votes and acknowledgements. It will start as another member, with some of its files. */
void checks_forgets(struct checks *c, size_t node, uint64_t now_us);
/* A recovery makes the node's replica the only voter. The committed entries that it lacks are forgotten. */
void checks_forced(struct checks *c, size_t node);
/* An older copy replaced the node's disk, and the node does not know that. */
void checks_goes_back(struct checks *c, size_t node);
/* The simulator damaged raft.db, or failed a sync of it. From now on the node may call its log damaged. */
void checks_excuse(struct checks *c, size_t node);
/* True if the node may vote, now and after a restart. So a repair of its log counts only when it is durable. */
bool checks_log_is_whole(const struct checks_node *n);
/* A message between two actors of the node. */
void checks_sent(struct checks *c, size_t node, const struct msg *m);
/* The node's raft actor has handled a batch of messages. */
void checks_raft_ran(struct checks *c, size_t node, const struct raft *core);
/* Compare revision, compaction, cluster time and leases of a state machine with the model. */
void checks_state(struct checks *c, size_t node, const struct kv *kv);
/* The node's kv_hash at applied_index, which must be equal on all nodes. */
void checks_hash(struct checks *c, size_t node, uint64_t applied_index, uint64_t hash);

#endif
