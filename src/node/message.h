/* SPDX-License-Identifier: Apache-2.0 */
/*
 * message.h: all messages between actors, grouped by receiver. A comment says which actor sends a message to which, and
 * what the fields mean.
 *
 * Requests go client -> raft -> {log, peer} -> raft -> apply -> {client, flush}. Answers, acknowledgements and ticks go
 * the other way.
 *
 * A message owns everything it points to, unless a comment says otherwise. Its release function (node/message.c) frees
 * that. A receiver may change a message's kind and send it on without a copy: a read travels client -> raft -> apply in
 * one allocation.
 *
 * A *group* is one Raft group (partition.h). Group 0 has the members, users and leases. The others are *data groups*.
 * In the comments, `groups`, `multi` and `relay` name the actors in the folders of these names.
 *
 * Requests to a group and their answers may travel to another node. A new field of one needs a line in
 * relay/relay_wire.c.
 */
#ifndef HOLDFAST_MESSAGE_H
#define HOLDFAST_MESSAGE_H

#include "actor.h"
#include "auth/password_file.h"
#include "auth/token.h"
#include "command.h"
#include "config.h"
#include "consensus/stage_times.h"
#include "damage.h"
#include "entry.h"
#include "feature.h"
#include "node_metrics.h"
#include "kv.h"
#include "member_request.h"
#include "membership.h"
#include "peer_hello.h"
#include "pilot.h"
#include "outlook.h"
#include "raft.h"
#include "recovery_plan.h"
#include "rival.h"
#include "kv_snapshot.h"
#include "kv_table.h"
#include "log_db.h"
#include "partition.h"
#include "sickness.h"
#include "space.h"
#include "store.h"
#include "watch.h"

#define GROUPS_MAX PARTITIONS_MAX /* the most groups on one node, including group 0 */

#define GROUP_NUMBERS 65536      /* groups have numbers below it, because each has a place in raft.mark */
#define GROUP_BATCHER UINT32_MAX /* in place of a group: the batcher actor (node/groups/batcher_actor.h) */

/* The actors of one group on this node. */
struct group_actors {
    uint32_t group;
    struct actor *raft, *apply, *watch, *flush, *snapshot;
    bool began_empty;         /* the replica had no state when it was opened */
    enum condition condition; /* whether the replica is damaged (damage.h), as last reported */
    /* Not 0 if this node uses another node's replica, and the relay (relay/relay_actor.h) stands in for the actors.
     * The number changes whenever the relay has lost the group's watchers, which must then be created again. */
    uint64_t link;
};

/* groups -> the actors that all groups share (LOG_GROUP, SPACE_GROUP, RAFT_GROUP and from there PEER_GROUP): this node
 * runs a replica of the group, by these actors. They keep it in a table, node/groups/group_links.h. Without actors: the
 * replica has ended. */
struct group_told {
    struct msg base;
    struct group_actors actors;
};

/* The most peer actors on one node. There is room for the members that the configuration file lists, for as many other
 * members of the cluster, and for the addresses in `join`. Unused actors talk to nodes that want to become members. */
#define PEER_SLOTS_MAX (2 * MEMBERS_MAX + 8)

/*
 * The id of a client's request on its node. The upper 8 bits are the index of the client actor, the others a counter
 * that does not repeat until the process ends. 0: the request did not come from a client.
 */
#define REQUEST_CLIENT_SHIFT              56
#define REQUEST_ID(client_index, counter) (((uint64_t)(client_index) << REQUEST_CLIENT_SHIFT) | (counter))
#define REQUEST_CLIENT_OF(request_id)     ((size_t)((request_id) >> REQUEST_CLIENT_SHIFT))
#define CLIENTS_MAX                       64

/* RAFT_, LOG_, APPLY_, FLUSH_, WATCH_, SNAPSHOT_, PEER_ and CLIENT_METRICS carry struct node_metrics (node_metrics.h).
 * It starts at the client actor that serves /metrics, visits all other actors, and comes back. */

/* RAFT_, APPLY_, WATCH_, SNAPSHOT_, CLIENT_, GROUPS_, DISCOVERY_ and SUPERVISOR_RELOAD: the configuration from now on.
 * reload.h has the senders. Only keys that config_table.h marks with RELOAD differ from those at the start. */
struct reloaded {
    struct msg base;
    struct config config; /* does not own its partitions */
};

/* Sends a copy of the configuration to one actor, or to those actors of a group that need it. */
void reload_tell(struct actor *to, uint32_t kind, const struct config *config);
void reload_tell_group(const struct group_actors *group, const struct config *config);

/* ---- to timer ---------------------------------------------------------------------------------- */

enum timer_kind { TIMER_ARM = 1 };

/* any -> timer: send struct tick of `kind` to `to` when at_us has come. Each (to, timer) has one time, and a new
 * message replaces it. at_us UINT64_MAX: send nothing. */
struct timer_arm {
    struct msg base;
    struct actor *to;
    uint32_t timer;      /* the receiver's own number for this timer */
    uint32_t kind;       /* kind of the tick, of the receiver's enum */
    uint64_t generation; /* returned in the tick, so that the receiver can drop ticks of an earlier time */
    uint64_t at_us;
};

/* timer -> the actor that asked. */
struct tick {
    struct msg base;
    uint32_t timer;
    uint64_t generation;
};

/* Sends struct timer_arm with these fields to the timer actor. `number` becomes its field `timer`. */
void timer_arm(struct actor *timer, struct actor *to, uint32_t number, uint32_t kind, uint64_t generation,
               uint64_t at_us);

/* ---- to raft ------------------------------------------------------------------------------------ */

enum raft_kind {
    RAFT_PROPOSE = 100,
    RAFT_READ,
    RAFT_STATUS,
    RAFT_RECEIVED,
    RAFT_PEER_UP,
    RAFT_PEER_DOWN,
    RAFT_DURABLE,
    RAFT_LOG_ENTRIES,
    RAFT_APPLIED,
    RAFT_KV_DURABLE,
    RAFT_TICK,
    RAFT_PROBE,
    RAFT_METRICS,
    RAFT_STRANGER,
    RAFT_SPACE,
    RAFT_SEEDS,
    RAFT_CHANGE_MEMBERS,
    RAFT_SNAPSHOT_READY,
    RAFT_SNAPSHOT_CHUNK,
    RAFT_CHUNK_TAKEN,
    RAFT_INSTALLED,
    RAFT_REMOVED,
    RAFT_RENEW,
    RAFT_RIVAL,
    RAFT_GROUP,
    RAFT_SEQUENCER_STATE,
    RAFT_IDENTITY,
    RAFT_MAP,
    RAFT_PLACEMENT,
    RAFT_ENDS,
    RAFT_REPORT,
    RAFT_REPORTS,
    RAFT_SCANNED,
    RAFT_HASHED,
    RAFT_CHECKSUMS,
    RAFT_CONDITION,
    RAFT_CHECK_STATE,
    RAFT_RELOAD,
    RAFT_TIMES,
    RAFT_WALL_CLOCK,     /* struct client_wall_clock; the first client actor -> raft of group 0 */
    RAFT_FORWARDED_CALL, /* struct forwarded_call */
    RAFT_BACKUP_WORD,
    RAFT_STANDINGS,
    RAFT_NODE_VIEW,
    RAFT_CONFIRM,
    RAFT_CONFIRMED,
    RAFT_RECOVERY_CALL,
    RAFT_RECOVERY_ORDER,
    RAFT_BEHIND, /* struct msg; raft of any group -> raft of group 0: this replica applies entries much too late */
};

/* client -> raft: append this command to the log. apply answers with CLIENT_REPLY when it is applied, raft when it is
 * refused. apply -> raft: a command that the leader's state machine finds due, such as the end of a lease. It is not
 * answered. */
struct raft_propose {
    struct msg base;
    uint32_t group;
    uint64_t request_id;
    /* After this time the client has been told of a timeout, so raft no longer proposes the command. */
    uint64_t deadline_us;
    bool only_if_leader;  /* from apply, with request_id 0: drop it if this node does not lead */
    struct bytes command; /* encoded, command.h */
};

/* Propose a command of the state machine if this node leads; else drop it. command: copied. */
void propose_as_leader(struct actor *raft, uint32_t group, const struct command *command);
/* Makes the message that propose_as_leader sends. The raft actor uses it for its own proposals. */
struct raft_propose *leader_proposal(uint32_t group, const struct command *command);

/* client -> raft -> apply: a read, answered by CLIENT_REPLY. For a linearizable read raft finds read_index and sends
 * the message on as APPLY_READ. For a serializable read the client actor sends APPLY_READ itself, with read_index 0.
 *
 * A large answer comes in parts (kv.h). After a CLIENT_REPLY whose result is `partial`, apply keeps the read under the
 * id of the request that began it. With APPLY_READ_ON the client actor asks for the next part, or says with `over` that
 * it wants no more. */
struct read_request {
    struct msg base;
    uint32_t group;
    uint64_t request_id;
    uint64_t deadline_us;
    uint64_t read_index;
    uint64_t max_staleness_us; /* the answer may be this old; 0: linearizable */
    bool members;              /* MemberList: raft answers with CLIENT_STATUS once the index is confirmed */
    bool uncounted;            /* made to serve /metrics, which counts only the reads of clients */
    struct query *query;       /* NULL when `members`, and for APPLY_READ_ON */
    struct kv_parts parts;     /* bytes_max 0: the answer comes in one piece */
    uint64_t read_id;          /* APPLY_READ_ON: the request that began it; 0 otherwise */
    bool over;                 /* APPLY_READ_ON: forget the read; there is no answer */
    bool behind; /* apply -> raft: this node does not have the requested revision yet; the cluster may have it */
};

/* client -> raft: change the members, the membership policy or the leader. Answered by CLIENT_STATUS when the change is
 * in effect, or by CLIENT_REPLY with an error. */
struct raft_change_members {
    struct msg base;
    uint32_t group;
    uint64_t request_id;
    uint64_t deadline_us;
    struct member_request request;
};

/*
 * client -> raft -> apply -> client (CLIENT_STATUS). raft and apply fill in their fields.
 *
 * In a partitioned cluster, the client actor sends it on through raft and apply of each other group on this node. These
 * add their catch-ups, files and revisions, so that the answer is about all keys here.
 */
struct node_status {
    struct msg base;
    uint32_t group;
    bool all_groups;     /* the client actor sends the message on to the data groups */
    uint32_t last_group; /* the last group that has added its part */
    uint64_t request_id;
    struct raft_status raft;
    struct configuration configuration;
    struct cluster_report report;
    struct upgrade_report upgrade;
    struct outlook outlook;
    struct sickness_report sickness;
    struct balance_plan plan; /* the moves of replicas that the leader plans (balance.h) */
    struct backup_view backup;
    int64_t revision;
    uint64_t applied_index;
    uint64_t db_file_bytes, db_used_bytes;
    uint64_t entries_per_second; /* the recent rate of commits in this group */
    uint64_t stages_since_us;    /* not 0: fill `stages` for the entries that were under way since then */
    struct stage_durations stages;
    size_t catch_up_count, catch_up_capacity;
    struct catch_up *catch_ups; /* owned */
};
/* Adds a copy of the progress. */
void node_status_add_catch_up(struct node_status *m, const struct catch_up *progress);

/* apply of group 0 -> raft: the newest revision that has a time of day (stamp.h), that time, and the state of backups.
 * It comes before RAFT_APPLIED. */
struct raft_times {
    struct msg base;
    int64_t marked_revision, marked_ms;
    struct backup_status backup;
};

/* client -> raft of group 0: a backup service has called this node. There is at most one message for each call. */
struct raft_backup_word {
    struct msg base;
    bool is_refusal; /* the caller was refused for lack of rights, so it may not be a service */
    /* Why the service could not become the active one; "": it could, or it is active already. */
    char problem[BACKUP_PROBLEM_MAX + 1];
};

/* peer -> raft: a Raft message of another node. */
struct raft_received {
    struct msg base;
    uint32_t group;
    struct raft_message message;
};

/* peer -> raft: messages to this node can be sent now, or a handshake brought news about it. */
struct raft_peer_up {
    struct msg base;
    size_t peer_index; /* of the peer actor, in struct node_actors */
    struct peer_hello hello;
};

/* RAFT_STRANGER carries struct peer_socket, listener -> raft: a node of this cluster's name has connected, and no peer
 * actor talks to it. raft assigns the socket to a free peer actor or closes it. */

/* peer -> raft: messages to this node cannot be sent any more. */
struct raft_peer_down {
    struct msg base;
    size_t peer_index;
    uint64_t member_id;
};

/* peer or listener -> raft: what a handshake has shown about rivals (cluster/rivals.h). A peer actor reports each dial
 * that a rival refuses, or that is rejected as a clone's. While this node is dormant it reports every dial, and
 * the listener reports rivals that call. */
struct raft_rival {
    struct msg base;
    size_t peer_index;                 /* SIZE_MAX: from the listener */
    char node[MEMBER_ADDRESS_MAX + 1]; /* as in struct met_rival */
    struct rival rival;
    bool is_empty;   /* the node has another cluster id, but no data, so it is no rival */
    bool as_clone;   /* the node has rejected this process, which does not answer at its member's address */
    bool unanswered; /* a process has accepted the connection, but has not said who it is ... */
    bool timed_out;  /* ... and this dial is over */
};

/* RAFT_ENDS carries nothing, groups -> raft: this replica is about to end, and applies no more entries. */

/* RAFT_REMOVED carries nothing, peer -> raft: a member refused the connection because this node was removed. */

/* peer -> raft: this node must restart with another member id. Either the other node knows a later start of this data
 * directory, which means that this node's files were put back from an old copy. Or this node was admitted under the id
 * that MemberAdd returned. */
struct raft_renew {
    struct msg base;
    uint64_t given_id; /* the id from MemberAdd; 0: the files are old, so draw a new id */
    char told_by[MEMBER_NAME_MAX + 1];
};

/*
 * The raft actor of group 0 has the connections to other nodes and decides who is a member. It tells the data groups.
 *
 * RAFT_GROUP carries struct group_told, groups -> raft of group 0: a data group runs here. RAFT_IDENTITY carries struct
 * peer_identity, raft of group 0 -> raft of the data groups: the members of the cluster. They also get RAFT_PEER_UP and
 * RAFT_PEER_DOWN from there.
 */

/* raft of group 0 -> raft of the data groups, after each change: the members that have stepped aside (sickness.h). */
struct raft_standings {
    struct msg base;
    struct standings standings;
};

/* This node's place in the cluster, as the raft actor of group 0 knows it. */
struct node_view {
    uint64_t term;  /* of group 0; 0: this node may have forgotten a later one (trap 22) */
    bool sequences; /* this node is the sequencer */
    size_t count;
    struct member_view {
        uint64_t id;
        uint32_t round_trip_us; /* of the link to it, roughly; 0: not known */
        bool is_partner;        /* it and this node are a quorum of group 0 */
    } members[MEMBERS_MAX];     /* this node included */
};

/* raft of group 0 -> raft of the data groups, after each change, and before any other node hears of that change. */
struct raft_node_view {
    struct msg base;
    struct node_view view;
};

/* RAFT_CONFIRM: raft of a data group -> raft of group 0, which begins a round of ReadIndex. After the round the same
 * message returns as RAFT_CONFIRMED (consensus/raft_confirm.c). */
struct raft_confirm {
    struct msg base;
    uint32_t group;
    uint64_t number;
};

/* log -> raft: all log_persist messages up to this sequence number are on disk. */
struct raft_durable {
    struct msg base;
    uint32_t group;
    uint64_t sequence;
    uint64_t write_us; /* how long the commit took, beyond what its size explains */
};

/* log -> raft: the answer to LOG_READ. entries NULL: they were trimmed. */
struct raft_log_entries {
    struct msg base;
    uint32_t group;
    uint64_t from_index;
    struct entries *entries;
};

/* flush -> raft (RAFT_KV_DURABLE): kv.db holds everything up to this index. snapshot -> raft (RAFT_INSTALLED): the
 * received snapshot of this generation is in use, and another can be received. */
struct raft_index {
    struct msg base;
    uint32_t group;
    uint64_t index;
};

/* apply -> raft: applied up to this index. */
struct raft_applied {
    struct msg base;
    uint32_t group;
    /* While this group is prepared for a two-phase commit, the group that decides it (two_phase.h). Otherwise this
     * group's own number. */
    uint32_t decider;
    bool auth_enabled;         /* only in group 0 */
    bool has_rejected_prepare; /* the last PREPARE since the previous report did not prepare the group */
    uint64_t index;
    uint64_t cluster_time_us; /* the greatest time stamp in the applied entries; 0: none */
    uint64_t lease_count;
    uint64_t used_bytes;       /* of kv.db, up to a second old; 0 in group 0 */
    int64_t revision;          /* of the store */
    uint64_t backlog_until_us; /* when the pace will have let all waiting entries through; 0: none waits for it */
    struct digests digests;
};

/* snapshot -> raft: the progress of a scan (snapshot/table_scan.h). */
struct raft_scanned {
    struct msg base;
    uint32_t permille; /* 1000: the scan has ended; only then are the next fields valid */
    enum err error;
    bool fast;
};

/* flush -> raft, when that has changed: whether all rows of kv.db have a checksum. */
struct raft_checksums {
    struct msg base;
    bool complete;
};

/*
 * RAFT_HASHED carries struct client_snapshot, snapshot -> raft: the hash that raft has asked for.
 * RAFT_CONDITION carries struct group_told, raft of a data group -> raft of group 0, while the replica is not sound and
 * once after. RAFT_CHECK_STATE carries struct node_metrics, to each replica of the node: add struct replica_check,
 * and each struct catch_up that the replica knows.
 */

/*
 * apply -> raft, in group 0 of a partitioned cluster: what the sequencer must know (partition/sequencer.h). apply sends
 * it at the start and after each change, before RAFT_APPLIED says that the change is applied.
 */
struct raft_sequencer_state {
    struct msg base;
    int64_t bound;             /* revisions up to this one may be given out */
    struct kv_leader *leaders; /* owned */
    size_t leader_count;
};

/* groups -> raft of a data group: which members its partition asks for. The partition's first and last keys are left
 * out of the message. */
struct raft_placement {
    struct msg base;
    struct partition partition;
};

/* raft of a leader -> batcher (BATCHER_REPORT), about once a second. batcher -> raft on another node (RAFT_REPORT), if
 * the report lacks that node. */
struct group_reported {
    struct msg base;
    struct group_report report;
    /* The report's members are committed, and in force at this log index. 0: a change of the members is under way. */
    uint64_t settled_index;
    uint32_t decider; /* as in struct raft_applied */
};

/* batcher -> raft of group 0 and relay (RAFT_REPORTS): the newest report of each group of the map. */
struct group_reports {
    struct msg base;
    struct outages outages;
    struct rooms rooms; /* how much each other node can still write to its disk (placement.h) */
    size_t count;
    struct group_report reports[];
};

/* space -> raft (RAFT_SPACE): the usage of the disk, after each measurement. log and flush get it as LOG_SPACE and
 * FLUSH_SPACE, but less often (service/space_actor.h). */
struct raft_space {
    struct msg base;
    uint32_t group;
    struct disk_usage usage;
};

/*
 * An order of a recovery for one replica, and then its report (recovery_plan.h). It may get lost. The same message
 * travels all the way, and each actor adds to the report:
 *
 *   multi -> raft of group 0 (RAFT_RECOVERY_CALL) -> raft of group 0 on that member
 *         -> for a data group: groups (GROUPS_RECOVERY_ORDER)
 *         -> raft of the replica (RAFT_RECOVERY_ORDER) -> apply (APPLY_RECOVERY_ORDER)
 *
 * Any of them may end it with recovery_call_answer. The report reaches multi, encoded in the result of a CLIENT_REPLY.
 */
struct recovery_call {
    struct msg base;
    uint64_t member;     /* the receiver, or 0 for this node; at the receiver the sender */
    uint64_t request_id; /* of multi */
    uint64_t boot_id;    /* of the sender, because request ids repeat after a restart */
    bool is_answer;
    struct recovery_order order;
    struct replica_report report;
    bool is_leaderless;   /* raft -> apply: report the state after ... */
    struct entries *tail; /* ... these further entries; NULL: the log has none */
    uint64_t tail_after;  /* the index of the last entry before them */
};

struct recovery_call *recovery_call_new(uint64_t member, uint64_t request_id);
/* Sends the report with this finding on its way back. The message moves. */
struct node_actors;
void recovery_call_answer(const struct node_actors *links, struct recovery_call *m, enum report_finding finding);

/* ---- to log ------------------------------------------------------------------------------------- */

enum log_kind {
    LOG_PERSIST = 200,
    LOG_READ,
    LOG_TRIM,
    LOG_CLUSTER_ID,
    LOG_PROBE,
    LOG_METRICS,
    LOG_SPACE,
    LOG_RENEW,
    LOG_MEMBER_STARTS,
    LOG_GROUP,
    LOG_FIND_GROUP,
    LOG_OPEN_GROUP,
    LOG_DROP_GROUP,
    LOG_AWAIT,
};

/* raft -> log: write this in one transaction with the other messages that wait. Answered by RAFT_DURABLE after the
 * commit. */
struct log_persist {
    struct msg base;
    uint32_t group;
    struct raft_persist persist; /* owns entries */
    uint64_t kv_generation;      /* with persist.reset_index: of the received table, which replaces kv.db; else 0 */
    uint64_t leader_id, commit_index; /* this node's current view; for display only */
};

/* apply -> log (LOG_AWAIT): answer when the group's persists up to this one are on disk. log -> apply (APPLY_LOGGED):
 * they are. The log actor also sends that to each group when it stops. */
struct log_sequence {
    struct msg base;
    uint32_t group;
    uint64_t sequence;
};

/* raft -> log; answered by RAFT_LOG_ENTRIES. */
struct log_read {
    struct msg base;
    uint32_t group;
    uint64_t from, to, bytes_max;
};

/* raft -> log: entries up to `through` may be deleted. log does it in slices between commits. */
struct log_trim {
    struct msg base;
    uint32_t group;
    uint64_t through;
};

/* raft -> log: this node belongs to that cluster now. Written in the same transaction as the next log_persist. */
struct log_cluster_id {
    struct msg base;
    uint64_t cluster_id;
};

/* raft -> log: another member has restarted. Stored for the next start of this node. */
struct log_member_starts {
    struct msg base;
    struct member_starts starts;
};

/* raft -> log: after RAFT_RENEW. Give this node a new member id and restart the process. The old id is not used
 * again. */
struct log_renew {
    struct msg base;
    uint64_t given_id; /* the new member id; 0: draw one from the seed */
    bool leaves;       /* the node is empty, and also forgets the id of its cluster */
    uint64_t seed;
    char told_by[MEMBER_NAME_MAX + 1];
};

/* groups -> log (LOG_FIND_GROUP) -> groups (GROUPS_FOUND): what raft.db knows of a group. LOG_DROP_GROUP deletes the
 * group's log first, and is answered in the same way. */
struct group_find {
    struct msg base;
    uint32_t group;
    enum err error;
    bool known;          /* this disk has had the group */
    bool dropped;        /* this disk has had the group, and has given its replica up */
    uint64_t generation; /* of its table, as named in raft.db */
};

/* groups -> log (LOG_OPEN_GROUP) -> groups (GROUPS_OPENED): read the log of the group, whose table is open. With
 * `begin` the group is new, and its log begins now. */
struct group_open {
    struct msg base;
    uint32_t group;
    bool begin;
    struct kv_meta meta;
    enum err error; /* the next two fields are set only if this is OK */
    struct log_recovered recovered;
    struct entries *tail; /* the log after recovered.applied_index; NULL: none */
};

/* ---- to groups ---------------------------------------------------------------------------------- */

enum groups_kind {
    GROUPS_MAP = 860,
    GROUPS_IDENTITY,
    GROUPS_FOUND,
    GROUPS_OPENED,
    GROUPS_LOG_READY,
    GROUPS_LEFT,
    GROUPS_REPAIRED,
    GROUPS_RELOAD,
    GROUPS_RECOVERY_ORDER, /* struct recovery_call */
    GROUPS_RETIRED
};

/* apply of group 0 -> groups, and as RAFT_MAP to raft of group 0: the partitions of the cluster, at the start and after
 * each change. raft also gets version 0: the configuration lists partitions, but the store was written without a
 * map. */
struct groups_map {
    struct msg base;
    struct partition_map map; /* owned */
};

/* GROUPS_IDENTITY carries struct peer_identity, raft of group 0 -> groups, with this node's identity and the
 * members. */

/* GROUPS_LOG_READY carries struct group_told, the answer to LOG_GROUP: the log actor answers the group's messages
 * now. */

/* GROUPS_LEFT carries struct group_told, raft -> groups: the group goes on without this replica, which is silent from
 * now on. GROUPS_REPAIRED carries struct group_told, raft -> groups: the replica has a table again, so clients may use
 * it. GROUPS_RETIRED carries nothing: an actor of a replica has closed its files (node/groups/retired.h). */

/* ---- to batcher --------------------------------------------------------------------------------- */

/* node/groups/batcher_actor.h lists its other messages. */
enum batcher_kind { BATCHER_REPORT = 880, BATCHER_TURN_WANTED, BATCHER_TURN_DONE };

/* The leaders on one node write in turns (partition/write_turns.h). A leader's raft actor asks the batcher for a turn
 * with BATCHER_TURN_WANTED, and ends it with BATCHER_TURN_DONE. Both carry nothing. The batcher grants the turn with a
 * RAFT_SEQUENCE_REPLY that has this number, which no question to the sequencer has. */
#define QUESTION_TURN 0

/* ---- to peer ------------------------------------------------------------------------------------ */

enum peer_kind {
    PEER_SEND = 300,
    PEER_SOCKET,
    PEER_IDENTITY,
    PEER_METRICS,
    PEER_TARGET,
    PEER_GROUP,
    PEER_CERTIFICATES
};

/* raft -> peer: send this message. Dropped if there is no connection. */
struct peer_send {
    struct msg base;
    uint32_t group;
    struct raft_message message;
};

/* listener -> peer: a connection that this peer opened. The handshake is complete. */
struct peer_socket {
    struct msg base;
    int fd;          /* moved; release closes it */
    struct tls *tls; /* moved; NULL: plain text */
    struct peer_hello hello;
    uint32_t version;    /* of the protocol, as agreed in the handshake */
    struct buffer early; /* bytes that were read after the hello */
};

/* raft -> peer, raft -> listener: this node's hello from now on, and the members, to check the hellos of other
 * nodes. */
struct peer_identity {
    struct msg base;
    struct peer_hello own;
    struct configuration configuration; /* count 0: the members are not known yet */
};

/*
 * raft -> peer: the node to talk to from now on.
 *
 * If this is another node than before, the peer actor closes both connections and forgets what it knew. It does the
 * same if name and address are empty, and then has no target. The connections stay if there was no name before and the
 * node that answered at the address has this name.
 */
struct peer_target {
    struct msg base;
    char name[MEMBER_NAME_MAX + 1]; /* "": any node that answers at the address */
    char address[MEMBER_ADDRESS_MAX + 1];
    /* Dials alternate between `address` and this one. "": there is no other address. */
    char alternate[MEMBER_ADDRESS_MAX + 1];
};

/* discovery -> raft: the peer addresses that DNS names. They replace those of the message before. */
#define SEEDS_MAX MEMBERS_MAX
struct raft_seeds {
    struct msg base;
    size_t count;
    char addresses[SEEDS_MAX][MEMBER_ADDRESS_MAX + 1];
};

/* ---- to discovery ------------------------------------------------------------------------------- */

enum discovery_kind { DISCOVERY_WANTED = 340, DISCOVERY_RELOAD };

/* raft -> discovery: whether to ask DNS. discovery asks from its start until it is told not to. After each message
 * with `wanted` it sends RAFT_SEEDS again, even if the records have not changed. */
struct discovery_wanted {
    struct msg base;
    bool wanted;
};

/* ---- to listener -------------------------------------------------------------------------------- */

enum listener_kind { LISTENER_IDENTITY = 350, LISTENER_PEERS, LISTENER_STATE, LISTENER_CERTIFICATES };
/* LISTENER_IDENTITY carries struct peer_identity; LISTENER_STATE struct client_state, which raft also sends to the
 * client actors. */

/* raft -> listener: which node each peer actor talks to. Connections from that node go to that actor. */
struct listener_peers {
    struct msg base;
    size_t count;
    char names[PEER_SLOTS_MAX][MEMBER_NAME_MAX + 1]; /* by the actor's place; "": it has no target */
};

/* ---- to apply ----------------------------------------------------------------------------------- */

enum apply_kind {
    APPLY_ENTRIES = 400,
    APPLY_READ,
    APPLY_READ_ON,
    APPLY_STATUS,
    APPLY_FLUSHED,
    APPLY_METRICS,
    APPLY_SNAPSHOT,
    APPLY_SNAPSHOT_CANCEL,
    APPLY_CLOCK,
    APPLY_WATCH,
    APPLY_COMPACTED,
    APPLY_INSTALL,
    APPLY_ENDS, /* struct msg; groups -> apply: the replica ends, so its reads must go elsewhere */
    APPLY_INSTALLED,
    APPLY_CONDEMN,
    APPLY_RELOAD,
    APPLY_SCANNED, /* struct raft_scanned; snapshot -> apply: a fast scan is over */
    /* struct msg; flush -> apply: a full disk or a lock holds up the batch. Sent once. APPLY_FLUSHED follows if the
     * stall ends. */
    APPLY_FLUSH_STALLED,
    APPLY_LOGGED,         /* struct log_sequence */
    APPLY_FETCHED,        /* struct fetch_job */
    APPLY_PURGED,         /* struct flush_purge */
    APPLY_RECOVERY_ORDER, /* struct recovery_call */
};

/* raft -> apply: a majority has another state than this replica had at this index. Treat kv.db as damaged. */
struct apply_condemn {
    struct msg base;
    uint64_t index;
    char reason[DAMAGE_TEXT_MAX];
};

/*
 * raft -> apply: committed entries, in order.
 *
 * If barrier_count > 0, the block holds the first entry of a new term. Once it is applied, requests of client actor i
 * with ids up to barriers[i] that are still unanswered were certainly not carried out. apply then sends CLIENT_BARRIER.
 */
struct apply_entries {
    struct msg base;
    uint32_t group;
    struct entries *entries;
    uint64_t sequence; /* raft.db has the entries once this persist is on disk; 0: it has them now */
    size_t barrier_count;
    uint64_t barriers[CLIENTS_MAX];
};

/* APPLY_READ carries struct read_request, APPLY_STATUS struct node_status. */

/* flush -> apply: the rows that compaction up to this revision removes are deleted from kv.db. */
struct apply_compacted {
    struct msg base;
    uint32_t group;
    int64_t revision;
};

/* raft -> apply: the cluster time. raft sends it while this node leads and has committed an entry of its term: at each
 * heartbeat interval while there are leases, else every APPLY_CLOCK_IDLE_US. It sends it once more, with `leads` false,
 * when this node no longer leads. */
struct apply_clock {
    struct msg base;
    uint32_t group;
    uint64_t term;
    uint64_t cluster_time_us;
    /* Not 0 while the coordinator of a two-phase commit may be gone or may have lost its result. A PREPARE that has
     * waited for this long is then recovered, which is earlier than usual (apply/silent_coordinator.h). */
    uint64_t patience_us;
    bool leads;
};

#define APPLY_CLOCK_IDLE_US        UINT64_C(1000000)
#define APPLY_CLOCK_ALERT_TIMEOUTS UINT64_C(3) /* election timeouts for which patience_us is set */

/* flush -> apply: this batch is committed to kv.db. */
struct apply_flushed {
    struct msg base;
    uint32_t group;
    uint64_t batch_number;
    uint64_t changes, pages; /* the changes of keys, and the pages of kv.db, that the batch wrote */
};

/*
 * watch -> apply: subscribes to the changes. An *epoch* is the number of one subscription. With a new epoch, apply
 * sends all changes from now on (WATCH_CHANGES), the first message at once. With the same epoch, the message says that
 * watch has processed taken_bytes of them.
 */
struct apply_watch {
    struct msg base;
    uint32_t group;
    uint64_t epoch; /* 0: there are no watchers, send nothing */
    uint64_t taken_bytes;
};

/* ---- to watch ----------------------------------------------------------------------------------- */

enum watch_kind {
    WATCH_CHANGES = 900,
    WATCH_CREATE,
    WATCH_CANCEL,
    WATCH_PROGRESS,
    WATCH_STREAM_CLOSED,
    WATCH_ACK,
    WATCH_METRICS,
    WATCH_INSTALL,
    WATCH_HAND_OVER,
    WATCH_RELOAD,
};

/* Limit for the changes that apply has sent and watch has not processed. Beyond it apply stops to record changes and
 * begins again later. Watchers then read the changes in between from kv.db. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define WATCH_CHANGES_BYTES_MAX ((uint64_t)32 << 20)
#else /* in the simulator, so that a watch actor falls behind within a minute */
#define WATCH_CHANGES_BYTES_MAX ((uint64_t)1000)
#endif

/*
 * apply -> watch: all changes of the revisions from_revision + 1 to revision, in order.
 *
 * If from_revision is greater than `revision` of the message before, the changes in between were not recorded. kv.db
 * has them once committed_revision has reached from_revision.
 *
 * apply sends this message before it answers the writes in it. So when a client has its answer and creates a watch, the
 * write is already in the past of that watch.
 */
struct watch_changes {
    struct msg base;
    uint32_t group;
    uint64_t epoch;
    int64_t from_revision, revision;
    int64_t compact_revision;
    int64_t kept_revision;      /* not 0: history is still whole from here on (node/apply/compaction_grace.h) */
    int64_t events_from;        /* a watch that begins before this revision would lack events (kv_events_from) */
    int64_t committed_revision; /* kv.db holds everything up to this revision */
    struct event_block events;  /* owned */
    /* Deletions of keys from `key` to `range_end` are missing from the events. All changes since from_revision are
     * those of one entry. */
    bool unrecorded;
    struct bytes key, range_end;
    /* Counts against WATCH_CHANGES_BYTES_MAX until watch returns it in APPLY_WATCH, after it has processed the
     * changes. */
    uint64_t bytes;
    bool paused; /* changes after this message are not recorded until enough bytes were returned */
    /* If map_version is not 0, the group serves the keys [from, to) from now on, or none, as in struct kv_served. There
     * are no events. */
    uint64_t map_version;
    bool serves_none;
    struct bytes from, to;
};

/* client -> watch: create a watcher. Its responses come by CLIENT_WATCH. A stream's number is a REQUEST_ID, so it says
 * which client actor gets the responses, and is not used twice. The first request creates the stream. */
struct watch_create {
    struct msg base;
    uint32_t group;
    uint64_t stream;
    int64_t watch_id; /* 0: the watch actor chooses */
    struct bytes key, range_end;
    int64_t start_revision; /* 0: from now on */
    struct watch_options options;
    uint64_t held;     /* watchers that the client's user or address has already (pool_share.h) */
    bool lacks_memory; /* it must be refused (spare_memory.h) */
    bool resumes; /* multi -> watch: the watcher has begun earlier, so it may use history that is compacted but kept */
    bool handed_over; /* watch -> multi, after WATCH_HAND_OVER: the client has this watcher already, with this id */
};

/* watch -> multi, when a cluster gets partitions: the multi actor continues this stream of a client. A WATCH_CREATE
 * follows for each of its watchers. */
struct watch_hand_over {
    struct msg base;
    uint64_t stream;
    int64_t next_id;    /* the search for a free watch id begins here */
    uint64_t in_flight; /* cost of the responses that the client actor has not acknowledged */
};

/* client -> watch: WATCH_CANCEL (with watch_id), WATCH_PROGRESS and WATCH_STREAM_CLOSED, the last message for a
 * stream. */
struct watch_request {
    struct msg base;
    uint32_t group;
    uint64_t stream;
    int64_t watch_id;
};

/* client -> watch: responses to these streams were written to their sockets. `cost` is the sum of their costs. */
struct watch_acked {
    uint64_t stream, cost;
};
struct watch_ack {
    struct msg base;
    uint32_t group;
    size_t count;
    struct watch_acked items[];
};

/* ---- to flush ----------------------------------------------------------------------------------- */

enum flush_kind {
    FLUSH_BATCH = 500,
    FLUSH_METRICS,
    FLUSH_INSTALL,
    FLUSH_SPACE,
    FLUSH_HOLD,
    FLUSH_FREEZE,
    FLUSH_THAW,
    FLUSH_PURGE
};

/* apply -> flush: write this batch in one transaction. Answered by APPLY_FLUSHED, and by RAFT_KV_DURABLE to raft. */
struct flush_batch {
    struct msg base;
    uint32_t group;
    struct kv_batch *batch;
};

/* apply -> flush: keep the rows that a read at this revision needs, although the revision is compacted. INT64_MAX: no
 * read needs any. Sent before the batch that compacts the revision. */
struct flush_hold {
    struct msg base;
    uint32_t group;
    int64_t revision;
    bool is_awaited; /* a client waits until compacted rows are deleted, so that must not be deferred */
};

/* apply -> flush: remove all remains of deleted rows from kv.db. The message comes back as APPLY_PURGED, and only then
 * may another one follow. */
struct flush_purge {
    struct msg base;
    enum err error; /* ERR_INVALID: the file cannot be purged */
};

/* ---- to snapshot ---------------------------------------------------------------------------------- */

enum snapshot_kind {
    SNAPSHOT_BEGIN = 560,
    SNAPSHOT_ACK,
    SNAPSHOT_CANCEL,
    SNAPSHOT_INSTALL,
    SNAPSHOT_GO,
    SNAPSHOT_STOP,
    SNAPSHOT_CHUNK,
    SNAPSHOT_DISCARD,
    SNAPSHOT_METRICS,
    SNAPSHOT_FILL,
    SNAPSHOT_RELOAD,
    SNAPSHOT_SCAN, /* struct msg; raft or apply -> snapshot: scan kv.db now, as fast as possible */
    SNAPSHOT_FROZEN,
    SNAPSHOT_ABANDON,
};

#ifndef HOLDFAST_SMALL_BOUNDS
#define PEER_SNAPSHOT_CHUNK_BYTES (UINT64_C(128) << 10)
#else /* the simulator: small files have several chunks */
#define PEER_SNAPSHOT_CHUNK_BYTES (UINT64_C(4) << 10)
#endif

/* snapshot -> flush (FLUSH_FREEZE): keep kv.db readable as it is now, in frozen.slot. The message comes back as
 * SNAPSHOT_FROZEN with the other fields. snapshot -> flush (FLUSH_THAW): the slot is no longer read. */
struct snapshot_frozen {
    struct msg base;
    enum err error;
    struct kv_frozen frozen;
};

/*
 * client or raft -> apply (APPLY_SNAPSHOT) -> snapshot (SNAPSHOT_BEGIN): make a hash of kv.db, or a copy of it. apply
 * keeps the request until kv.db holds everything that was applied when it came. The answer is CLIENT_SNAPSHOT to a
 * client, and RAFT_SNAPSHOT_READY for a member. With partitions, a request without member, at_watermark or fill_id gets
 * ERR_MOVED.
 *
 * A copy with a hash_revision is an *export* of the keys at that revision (kv_export.h). Its chunks are responses of
 * ExportKeys, and have that revision in hash.revision. With at_watermark, the first chunk only says that the table is
 * frozen, and at which revision it is compacted (hash.compact_revision). The others wait for a SNAPSHOT_ACK, which may
 * ask for the history instead of the keys.
 *
 * A request with `purges` is for a local replica. apply serves it with FLUSH_PURGE, and sends the CLIENT_SNAPSHOT.
 */
struct snapshot_request {
    struct msg base;
    uint32_t group;
    uint64_t number;       /* call_stream_number of the client's call */
    bool snapshot;         /* false: a hash */
    bool purges;           /* neither a copy nor a hash, but a defragmentation */
    uint64_t member;       /* the copy is for this member, or the hash for raft; 0: for a client */
    int64_t hash_revision; /* 0: the newest */
    /* A purge waits for this compaction, even if the replica has not applied it yet. */
    int64_t compact_revision;
    bool at_watermark; /* from multi: hash only this group, at a revision up to its watermark */
    enum kv_hash_form hash_form;
    uint64_t bytes_per_second; /* limits an export's reads of kv.db; 0: no limit */
    int64_t revision;          /* set by apply: the newest revision when the request came */
    /* The multi actor sets this to the id of its request. A SNAPSHOT_ACK with this number then tells it that the copy
     * waits for SNAPSHOT_FILL. 0: the copy needs no keys of other groups. */
    uint64_t fill_id;
};

static inline bool snapshot_request_is_export(const struct snapshot_request *m)
{
    return m->snapshot && m->hash_revision != 0;
}

/* multi -> snapshot of group 0: a chunk of a group's export, for a client's copy. It is acknowledged by SNAPSHOT_ACK
 * with the fill_id of the request. An error goes to the client. */
struct snapshot_fill {
    struct msg base;
    uint64_t number;
    int64_t revision, compact_revision; /* of the copy */
    bool has_history;
    bool last; /* it has no content */
    struct bytes content;
};

/* client -> snapshot (SNAPSHOT_ACK): this many bytes of chunks were written to the socket. client -> apply
 * (APPLY_SNAPSHOT_CANCEL) -> snapshot (SNAPSHOT_CANCEL): the client has gone. The cancellation passes through apply
 * like the request, so that it cannot overtake the request. */
struct snapshot_ack {
    struct msg base;
    uint64_t number;
    union {
        uint64_t bytes;
        /* Only in the first SNAPSHOT_ACK of an export with at_watermark. Unless it is 0, the chunks have the history
         * from this revision on (kv_export_want_history). That needs FEATURE_LEVEL_0_6. */
        int64_t history_from;
    };
};

/*
 * raft -> snapshot. SNAPSHOT_GO: continue to send to the member, which has everything up to `offset`. `again`: chunks
 * after that were lost. SNAPSHOT_STOP: the member needs no snapshot any more. SNAPSHOT_DISCARD (no member): this node
 * does not need the snapshot that it has received. SNAPSHOT_ABANDON: likewise, unless the file is complete by now.
 */
struct snapshot_go {
    struct msg base;
    uint64_t member;
    uint64_t offset;
    uint64_t window_bytes; /* may be sent beyond the offset */
    bool again;
};

/* snapshot -> raft (RAFT_SNAPSHOT_READY): the copy for a member can be sent, or it failed. */
struct snapshot_ready {
    struct msg base;
    uint64_t member;
    enum err error;
    uint64_t index, term, total_bytes;
};

/* snapshot -> raft (RAFT_SNAPSHOT_CHUNK), sent to the member; on that node raft -> snapshot (SNAPSHOT_CHUNK). A part of
 * kv.db as of this index. */
struct snapshot_chunk {
    struct msg base;
    uint64_t member; /* the receiver; on the receiving node the sender */
    uint64_t index, term;
    uint64_t offset, total_bytes;
    /* On the receiving node: the transfer pauses unless this much disk space would remain after the whole snapshot. 0:
     * it never pauses. */
    uint64_t keep_free_bytes;
    /* On the receiving node: store.repairs_per_day if the table in use may be emptied to make space, otherwise 0. */
    uint32_t repairs_per_day;
    uint64_t verified_bytes; /* on the sending node, while it waits for the verification; otherwise 0 */
    uint64_t saved_bytes;    /* on the sending node: the saved pages of the snapshot */
    /* If `done`: the digest of the whole file, and no part of it. Empty: the sender waits, but is alive. */
    struct bytes content;
    bool done;
};

/* snapshot -> raft (RAFT_CHUNK_TAKEN): how much of the snapshot this node has received. */
struct snapshot_taken {
    struct msg base;
    uint64_t member, index, term;
    uint64_t offset; /* the transfer continues here */
    enum err error;  /* not OK: the transfer was given up */
    bool complete;   /* the file is complete, checked and on disk; meta.generation is its generation */
    struct kv_meta meta;
};

/* ---- to client ---------------------------------------------------------------------------------- */

enum client_kind {
    CLIENT_SOCKET = 600,
    CLIENT_CERTIFICATES,
    CLIENT_REPLY,
    CLIENT_STATUS,
    CLIENT_BARRIER,
    CLIENT_APPLIED,
    CLIENT_READ_IS_LONG,
    CLIENT_STATE,
    CLIENT_SNAPSHOT,
    CLIENT_UNKNOWN,
    CLIENT_WATCH,
    CLIENT_METRICS,
    CLIENT_AUTH,
    CLIENT_SESSION,
    CLIENT_PASSWORD,
    CLIENT_WALL_CLOCK,
    CLIENT_GROUPS,
    CLIENT_RECOVER,
    CLIENT_RECOVERY_REQUEST,
    CLIENT_COMPACTED,
    CLIENT_RELOAD,
    CLIENT_SURVEY,
    CLIENT_FORWARDED_CALL,
    CLIENT_CLUSTER_CLOCK, /* struct client_wall_clock with the cluster's clock; raft of group 0 -> client */
    CLIENT_ROOT_PASSWORD,
    CLIENT_TOKEN_KEYS, /* struct token_keys_changed */
};

/* listener -> client: an accepted connection. */
struct client_socket {
    struct msg base;
    int fd;
    bool metrics_port; /* it came to listen_metrics */
    bool plain;        /* it came to an address of listen_client that never uses TLS */
};

/* apply -> client, raft -> client: the answer to a request. The client actor drops answers to requests that have timed
 * out or were cancelled. */
struct client_reply {
    struct msg base;
    uint64_t request_id;
    enum err error;          /* the request was not carried out; else see result->error */
    struct result *result;   /* NULL when error != OK */
    struct credits *credits; /* the result's memory is charged here and returned on release; NULL: it is not charged */
    uint64_t charged;
};

/* CLIENT_STATUS carries struct node_status. */

/* client -> each client actor, or as LOGGER_SURVEY -> logger; then back to `reply_to`. Each receiver adds its
 * answers. */
struct client_survey {
    struct msg base;
    struct actor *reply_to;
    uint64_t number;       /* of the call */
    size_t actors_left;    /* client actors that have not added their part */
    struct survey *survey; /* owned; api/rpc/rpc_survey.h */
};

/* client -> raft of group 0 (RAFT_FORWARDED_CALL) -> a client actor of another member, or of this one
 * (CLIENT_FORWARDED_CALL): a call for that member, or its answer (client/forward/forward.h). It may get lost. */
struct forwarded_call {
    struct msg base;
    uint64_t member; /* the receiver; at the receiver the sender */
    uint64_t number; /* call_stream_number of the client's call */
    uint64_t tag;    /* random, because numbers repeat after a restart */
    bool is_answer;
    /* A static string. If it is not NULL, raft could not send the call, and answers with this reason. */
    const char *obstacle;
    struct bytes content; /* up to SNAPSHOT_CHUNK_BYTES_MAX; empty only with an obstacle */
};

/* apply -> client: writes to this group with ids up to this one that are still unanswered were not carried out. */
struct client_barrier {
    struct msg base;
    uint32_t group;
    uint64_t request_id;
};

/* CLIENT_APPLIED carries struct client_barrier, apply -> client: this write was carried out, but its reply comes later.
 * No CLIENT_BARRIER covers it. */

/* CLIENT_READ_IS_LONG carries struct client_barrier, apply -> client: this read takes long. It has no timeout any more
 * and ends when it is complete or when its client leaves (APPLY_READ_ON with `over`). */

/* CLIENT_UNKNOWN carries struct client_barrier: this replica will not see some entries, because a snapshot has replaced
 * them (from apply) or because it ends (from raft). So the outcome of writes to this group with ids up to this one that
 * are still unanswered is unknown. */

/* groups -> relay -> every client actor and the multi actor, at the start and after each change: which group serves
 * which keys, and the actors of the groups. The relay names itself for groups without a replica here. Each message
 * replaces the one before. Without partitions there is none. */
struct client_groups {
    struct msg base;
    struct partition_map map; /* owned */
    size_t count;
    struct group_actors items[];
};
/* A message without a map and without groups, with room for `capacity` groups. */
struct client_groups *client_groups_new(size_t capacity);

/* apply of a leader -> multi: the coordinator of this two-phase commit is silent, so recover it
 * (partition/coordinator.h). */
struct client_recover {
    struct msg base;
    uint32_t decider;
    uint64_t commit_id;
    /* The group that waits for a FINISH, and the number of its PREPARE. If the number is 0, no group waits. */
    uint32_t group;
    uint64_t number;
};

/* client -> multi: plan a recovery from a quorum loss, or start it. CLIENT_REPLY has a RecoverResponse without its
 * header. */
struct client_recovery_request {
    struct msg base;
    uint64_t request_id;
    struct recovery_request request;
};

/* apply of group 0 -> multi: group 0 compacts to this revision, and the other groups must do so too. */
struct client_compacted {
    struct msg base;
    int64_t revision;
};

/* Which requests the client port accepts. raft decides it (cluster/duty_port.c). A client actor also uses PORT_PROBES
 * while the node needs authentication, and that is off. */
enum client_port {
    PORT_SERVES, /* all: this node is a member */
    PORT_PROBES, /* only questions about the node itself over plain HTTP: it is not a member yet, or yields */
    PORT_CLOSED, /* none: this node was removed, and the port stays closed */
};

/* Which writes the disks keep from being committed (cluster/duty_writes.c). */
struct stuck_writes {
    bool disks_hang; /* in some group, no majority of the voters has a disk that works */
    size_t full_count;
    uint32_t full_groups[GROUPS_MAX]; /* the data groups in which no majority of the voters has room */
};

bool stuck_writes_is_full(const struct stuck_writes *stuck, uint32_t group);

/* raft -> every client actor, when one of these fields has changed. Used for response headers and /health. */
struct client_state {
    struct msg base;
    uint64_t cluster_id, member_id, leader_id, term;
    bool voting_suspended;
    bool disk_hangs;       /* this node's log is not written, so the node cannot catch up */
    bool low_space;        /* no majority of the cluster's voters has room: writes that need it are refused */
    bool rights_in_doubt;  /* the cluster may well have newer users and roles than this node (cluster/duty_rights.c) */
    bool groups_known;     /* only for the supervisor: each data group has a leader, or is among the outages */
    bool list_ignored;     /* the configuration lists partitions, but the cluster began without them */
    bool archive_has_eras; /* the archive's newest time is from after a jump of the clock (stamp.h) */
    enum client_port port;
    char yields[RIVAL_TEXT_MAX + 1]; /* why the node yields to another cluster (cluster/rivals.h); "": it does not */
    struct sickness sends_away; /* why this node sends clients to other nodes (sickness.h); SICK_NOT: it does not */
    bool is_lossy;              /* meanwhile its links have lost packets */
    uint64_t peers_lost;        /* how often another member has gone down while it did */
    unsigned feature_level;     /* in use (feature.h); features of higher levels must not be used yet */
    struct configuration configuration;
    struct outages outages;
    /* The outages, and the groups of which this node reaches no majority. Those are known seconds earlier, but may
     * still work, so their requests only use another lane (load/turns.h). */
    struct outages blocked;
    struct stuck_writes stuck;
    struct rooms rooms;
    struct alarms alarms;
};

/* snapshot -> client: a hash, or the next chunk of a copy of kv.db. */
struct client_snapshot {
    struct msg base;
    uint64_t number;
    enum err error; /* not OK: this is the last message */
    struct kv_hash hash;
    int64_t revision;     /* the newest one in the store (hash) or in the copy (chunk) */
    struct bytes content; /* a part of the copy; in the last message the SHA-256 of the whole copy */
    uint64_t remaining;   /* bytes of the copy that follow */
    bool last;
};

/* watch -> client: all responses for the streams of one client actor. Responses to streams that have been closed are
 * dropped. */
struct client_watch {
    struct msg base;
    uint32_t group;
    struct watch_batch *batch;
};

/* apply of group 0 -> every client actor: the users and roles. It comes before any answer or event from a later
 * state. */
struct client_auth {
    struct msg base;
    struct auth *all;    /* replaces the copy; NULL: apply `change` to the copy */
    struct bytes change; /* encoded, auth.h */
};

/* Applies the message to an actor's own copy of the users and roles. *copy is NULL before the first message. */
void client_auth_take(struct client_auth *m, struct auth **copy);

/* client -> the other client actors: the credentials with this digest are right, and valid until login.expires_s. */
struct client_session {
    struct msg base;
    uint8_t digest[SESSION_DIGEST_BYTES];
    struct auth_login login;
};

/* certificates -> client actors (CLIENT_TOKEN_KEYS), password (PASSWORD_TOKEN_KEYS): auth.jwt_key has changed. */
struct token_keys_changed {
    struct msg base;
    struct token_keys keys;
};

/* certificates -> client actor 0: the contents of auth.root_password_file, at startup and after each change. */
struct client_root_password {
    struct msg base;
    struct password_file file;
};

/* main -> every client actor, now and then: the time since 1970 is now_us + offset_us. Tokens and the audit log need
 * it. The times of revisions and backups come from the cluster's clock instead (cluster/cluster_clock.h). */
struct client_wall_clock {
    struct msg base;
    uint64_t offset_us;
};

/* ---- to fetch ----------------------------------------------------------------------------------- */

enum fetch_kind { FETCH_PAGES = 790 };

/* The most urgent comes first. All later entries wait for an entry, and a get should not wait for whole lists. */
enum fetch_urgency { FETCH_FOR_ENTRIES, FETCH_FOR_SHORT_READ, FETCH_FOR_LONG_READ, FETCH_URGENCIES };

/* apply -> fetch -> apply (APPLY_FETCHED): load these parts of a kv.db into the kernel's page cache. */
struct fetch_job {
    struct msg base;
    enum fetch_urgency urgency;
    uint64_t number;      /* identifies the read that waits; 0: none */
    uint64_t deadline_us; /* do not begin after this time */
    char *path;
    struct extents extents;
    bool has_failed; /* in the response: a read has failed */
};
void release_fetch_job(struct msg *m);

/* ---- to password -------------------------------------------------------------------------------- */

enum password_kind { PASSWORD_HASH = 750, PASSWORD_CHECK, PASSWORD_TOKEN_KEYS };

/* client -> password -> client (CLIENT_PASSWORD): make `hash` from the password, or check that they belong together. */
struct password_job {
    struct msg base;
    uint64_t number;      /* call_stream_number of the call */
    uint64_t deadline_us; /* do not begin after this time */
    uint64_t origin;      /* a checksum of the client's address */
    char password[PASSWORD_MAX + 1];
    char hash[AUTH_HASH_SIZE + 1]; /* PASSWORD_CHECK: "" matches no password */
    struct auth_login login;       /* PASSWORD_CHECK */
    bool want_token;               /* PASSWORD_CHECK: also make a token for `login` */
    uint64_t cluster_id, version;  /* PASSWORD_HASH: the hash's stamp (auth/password.h); version 0: none */
    enum err error;
    char *token;
};

/* ---- to audit ----------------------------------------------------------------------------------- */

enum audit_kind { AUDIT_LINE = 760, AUDIT_FILE };
/* AUDIT_LINE carries struct logger_line, client -> audit. Its level is not used. */
/* AUDIT_FILE, main -> audit, carries the open file for all further lines. Its struct is private to audit_actor.c. */

/* ---- to supervisor ------------------------------------------------------------------------------ */

enum supervisor_kind { SUPERVISOR_STATE = 800, SUPERVISOR_TICK, SUPERVISOR_PROBED, SUPERVISOR_RELOAD };

/* SUPERVISOR_STATE carries struct client_state, raft -> supervisor. The client actors get the same state. */

/* supervisor -> raft (RAFT_PROBE) -> log (LOG_PROBE) -> supervisor (SUPERVISOR_PROBED). When it comes back, the threads
 * of raft and log still process messages. */
struct probe {
    struct msg base;
    uint64_t number;
};

/* ---- to space ----------------------------------------------------------------------------------- */

enum space_kind { SPACE_GROUP = 850 };

/* ---- to certificates ---------------------------------------------------------------------------- */

enum certificates_kind { CERTIFICATES_SUBSCRIBE = 890 };

/* client, peer, listener -> certificates: send struct certificates_changed (certificates_actor.h), now and after each
 * change. */
struct certificates_subscribe {
    struct msg base;
    uint32_t kind; /* the message kind that the subscriber wants the answers to have */
};

/* ---- to logger ---------------------------------------------------------------------------------- */

enum logger_kind { LOGGER_LINE = 700, LOGGER_SINK, LOGGER_SURVEY };
/* LOGGER_SINK gives the logger the counters of waiting and dropped lines. Only logger_actor.c sends and receives it. */

/* any -> logger: one finished log line. */
struct logger_line {
    struct msg base;
    enum log_level level;
    size_t size;
    char text[]; /* `size` bytes, without a 0 at the end */
};

/* ---- release functions of the messages that own something --------------------------------------- */

void release_propose(struct msg *m);
void release_read_request(struct msg *m);
void release_received(struct msg *m);
void release_sequencer_state(struct msg *m);
void release_log_entries(struct msg *m);
void release_persist(struct msg *m);
void release_peer_send(struct msg *m);
void release_peer_socket(struct msg *m);
void release_apply_entries(struct msg *m);
void release_flush_batch(struct msg *m);
void release_watch_changes(struct msg *m);
void release_watch_create(struct msg *m);
void release_client_watch(struct msg *m);
void release_client_socket(struct msg *m);
void release_client_auth(struct msg *m);
void release_password_job(struct msg *m);
void release_client_reply(struct msg *m);
void release_client_snapshot(struct msg *m);
void release_client_groups(struct msg *m);
void release_snapshot_chunk(struct msg *m);
void release_snapshot_fill(struct msg *m);
void release_group_open(struct msg *m);
void release_groups_map(struct msg *m);
void release_forwarded_call(struct msg *m);

#endif
