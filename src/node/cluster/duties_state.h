/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duties_state.h: the state of the duties (duties.h). Only the files of this folder include it.
 *
 *   duties.c          what each message does, and one round of group 0
 *   duty_bootstrap.c  first start: whether this node creates a cluster or joins one
 *   duty_peers.c      starts the peer actors and tells them whom to call
 *   duty_identity.c   announces this node and the members; remembers the starts of other members
 *   duty_members.c    requests that change the members, and nodes that ask to become members
 *   duty_strict.c     etcd's stricter rule for these requests
 *   duty_pilot.c      runs the autopilot, which decides which members vote
 *   duty_removal.c    removes silent members
 *   duty_port.c       whether clients may use this node
 *   duty_rivals.c     whether another cluster has this one's members
 *   duty_rights.c     whether the log has users and roles that the client actors do not know
 *   duty_majority.c   logs when the cluster has no leader for long
 *   duty_alarms.c     which members have a damaged replica
 *   duty_sickness.c   measures the links and the disk, and lets a sick node step aside
 *   duty_writes.c     which groups cannot write because of their disks
 *   duty_clocks.c     compares the clocks of the members
 *   duty_times.c      gives revisions a time of day
 *   duty_backups.c    the ages of backups, and the service beside this node
 *   duty_calls.c      carries the calls of operators to other members
 *   duty_recovery.c   carries the orders of a recovery from a quorum loss
 *   duty_status.c     tells the rest of the node, and the log, what has changed
 *
 * With partitions:
 *
 *   duty_map.c        proposes the first map
 *   duty_balance.c    moves the replicas of automatic partitions
 *   duty_groups.c     tells the data groups of this node the members and the connections
 *   duty_reports.c    keeps the reports of all groups
 *   duty_sequencer.c  gives out the revisions
 *
 * Libraries, which send no messages: bootstrap.c, cluster_clock.c, member_change.c, meters.c, peer_slots.c, ping.c,
 * rivals.c.
 */
#ifndef HOLDFAST_DUTIES_STATE_H
#define HOLDFAST_DUTIES_STATE_H

#include "bootstrap.h"
#include "cluster_clock.h"
#include "duties.h"
#include "duty_peers.h"
#include "meters.h"
#include "rivals.h"

#define BOOTSTRAP_NOT_LOGGED (SIZE_MAX - 1)

/* duty_majority.c */
struct duty_majority {
    bool is_lost;                   /* too many voters run without their data for a quorum, so only a recovery helps */
    uint64_t since_us;              /* since when no leader is known; 0: there is one */
    uint64_t stuck_since_us;        /* since when none is known although a majority is connected; 0: not so */
    bool lost_logged, stuck_logged; /* the missing majority, or the missing leader, has been logged */
    uint64_t look_at_us;            /* when the next line is due */
};

/* duty_rights.c */
struct duty_rights {
    uint64_t index;         /* of the last entry that may change users or roles */
    uint64_t applied_index; /* as apply has reported it. The core counts a snapshot as applied earlier */
    uint64_t leader_due_us; /* until then this node expects its first leader; UINT64_MAX: it has stopped waiting */
    bool in_doubt;
    enum { AUTH_SWITCH_UNKNOWN, AUTH_SWITCH_OFF, AUTH_SWITCH_ON } auth; /* as of applied_index */
};

/* duty_rivals.c */
struct duty_rivals {
    struct rivals met;
    enum yield yield;
    char why[RIVAL_TEXT_MAX + 1];    /* as client_state.yields */
    bool unanswered[PEER_SLOTS_MAX]; /* as in the slot's last RAFT_RIVAL */
    bool silence_logged, has_yielded;
    bool was_called; /* a member has sent this process a message, so it answers at its member's address */
    bool is_doubted; /* a member has rejected it as a clone */
    uint64_t met_us; /* by then this process and all running nodes have met */
    uint64_t look_at_us;
    uint64_t founding_index; /* the end of the log if this process has started dormant; else 0 */
};

/* duty_removal.c: the members that are not connected to this node */
struct duty_removal {
    size_t count;
    struct {
        uint64_t id, since_us;
    } absent[MEMBERS_MAX];
};

/* duty_sickness.c */
struct duty_sickness {
    struct pinged_member {
        uint64_t id;
        uint64_t heard_us; /* when `vitals` came; 0: none have */
        bool is_gone;      /* it has seemed dead since then */
        struct vitals vitals;
        struct link_meter meter;
    } * members; /* all but this node */
    size_t count, capacity;
    struct vitals own;
    struct sickness_state state;
    bool is_lossy; /* its links have lost packets during the present sickness */
    struct disk_meter disk;
    struct recent_peak late_us; /* of the ticks */
    uint64_t tick_us;           /* when the next tick is due */
    uint64_t judged_us;
    uint64_t write_us, written_us;       /* how long the last write of the log took, and when it ended */
    uint64_t leader_since_us;            /* since when this node has known a leader, or has known none */
    uint64_t behind_since_us, behind_us; /* when the first and the last RAFT_BEHIND of a series came; 0: none has */
    bool has_news;                       /* the standing of another member has changed */
};

/* duty_clocks.c */
struct duty_clocks {
    struct cluster_clock clock;
    int64_t told_offset_us;   /* the offset of the cluster's clock that the client actors were last told */
    uint64_t next_us, all_us; /* when this node next asks the members whose clocks it lacks, and when it asks all */
};

/* duty_times.c. A *mark* is a log entry that gives the revisions up to a certain one their time of day. */
struct duty_times {
    int64_t applied_ms;         /* the time of day of applied_mark */
    int64_t jumped_ms;          /* the sum of the jumps of the cluster's clock since applied_mark */
    int64_t appended_jump_ms;   /* the part of that sum from before appended_mark */
    bool saw_jump;              /* applied_mark may be from before a jump that this node has seen */
    int64_t applied_mark;       /* the revision of the newest mark that is applied */
    int64_t appended_mark;      /* the revision of the newest mark that this node has appended in `term` */
    uint64_t term, start_index; /* the last term in which this node has led, and the end of its log when that began */
    uint64_t next_us;           /* no mark is appended before this time */
    bool waits;                 /* a revision has no mark, and next_us has not come */
};

/* duty_backups.c */
struct duty_backups {
    struct backup_status status; /* as applied */
    /* Like status.jumped_us, but for the last jump of the cluster's clock that this node has seen itself. */
    uint64_t jumped_us;
    uint64_t heard_us;                    /* the last call of this node's service, or the start of the node */
    char problem[BACKUP_PROBLEM_MAX + 1]; /* the problem that the service reported in that call */
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): one per node, so fields are ordered by topic */
struct cluster_duties {
    struct replica replica;
    uint64_t now_us; /* of the message or round that is being handled */

    struct duty_peers peers;
    uint64_t look_for_peers_us; /* when duty_peers_look is due */
    struct duty_majority majority;
    struct duty_rights rights;
    struct duty_rivals rivals;
    struct duty_removal removal;
    struct duty_sickness sickness;
    struct stuck_writes stuck; /* duty_writes.c */
    struct duty_clocks clocks;
    struct duty_times times;
    struct duty_backups backups;
    struct member_starts starts; /* the newest starts of other members that this node knows of */

    /* duty_bootstrap.c */
    bool bootstrap_dirty, quiet_seen;
    uint64_t quiet_at_us; /* by this time a member of an existing cluster of this name would have called */
    enum bootstrap_action bootstrap_logged;
    size_t bootstrap_logged_peer;
    /* The answer from DNS, if `expect` is set. This node may announce it from quiet_at_us on. */
    struct bootstrap_answer answer;
    bool bootstrap_pending;      /* the first configuration is not durable yet: no other node may hear of it */
    uint64_t bootstrap_sequence; /* the persist that holds the first configuration; 0: not handed out yet */

    unsigned announced_feature_level; /* the level in force, as the peer actors last heard */
    struct group_links groups;        /* of this node */
    struct group_reports *reports;    /* the reports of all groups; NULL: none yet */
    struct outages outages, blocked;  /* as in struct client_state */
    struct rooms rooms;               /* how much each node can still write to its disk (placement.h) */
    struct alarms alarms;

    /* duty_map.c */
    struct partition_map map; /* as last applied */
    bool map_waits;           /* the cluster shall have partitions, and this node does not know a map yet */
    bool list_ignored;        /* the cluster began without the partitions of the configuration */
    uint64_t peers_lost;      /* as in struct client_state */
    uint64_t map_missed_us;   /* since then this follower has had a leader and no map */
    uint64_t map_proposed_us; /* when this node last tried to propose the first map; 0: it has not */

    /* duty_balance.c, on the leader */
    struct balance_plan plan;
    uint64_t moved_us; /* when this node last began a move */

    struct disk_usage space; /* of this node, as last reported */

    /* duty_port.c */
    enum client_port port;
    bool joins;                  /* this node has not applied the entry that makes it a member */
    bool port_confirmed;         /* this node has heard from its cluster since its start, or has waited long enough */
    uint64_t port_confirm_by_us; /* until when it waits for that */

    /* duty_members.c: the node that was last refused as a member, and why, so that each reason is logged once */
    uint64_t refused_id;
    enum err refused_error;
    bool removed_logged;

    struct sequencer sequencer;
    struct {
        struct confirmation {
            uint32_t group;
            uint64_t number, batch;
        } * items; /* in the order of their batches; at most CONFIRM_ROUNDS_MAX of each group */
        size_t first, count, capacity;
    } confirmations;
    bool links_measured;            /* since duty_groups_view has last looked */
    uint64_t sequencer_start_index; /* the sequencer's state is up to date once this entry is applied */
};

/* ---- duty_identity.c ----------------------------------------------------------------------------------- */

/* Give the peer actors and the listener the identity of this node and the members, which they announce to other
 * nodes. */
void duty_identity_announce(struct cluster_duties *d);
/* Prepares a list of members for handshakes: clears joined_as of each member whose admission is not committed. If the
 * admission is lost, another node may still get that id. */
void duty_identity_hide_uncommitted(const struct cluster_duties *d, struct configuration *c);
/* Log it if this node is not among the members. */
void duty_identity_log(const struct cluster_duties *d, const struct configuration *members);
/* Keep the start of another member, so that this node recognises older files of that member, even after its own
 * restart. */
void duty_identity_remember(struct cluster_duties *d, const struct peer_hello *hello);

/* ---- duty_alarms.c ------------------------------------------------------------------------------------- */

void duty_alarms_take(struct cluster_duties *d, const struct group_actors *group);
/* Adds each replica of this node to the actors that RAFT_CHECK_STATE visits. */
void duty_alarms_visit(const struct cluster_duties *d, struct node_metrics *metrics);

/* ---- duty_groups.c ------------------------------------------------------------------------------------- */

/* A data group runs on this node now. Tell it the members and the connected nodes. */
void duty_groups_add(struct cluster_duties *d, const struct group_actors *actors);
/* These tell the data groups that the members or their standings have changed, or that a connection was made or
 * broke. */
void duty_groups_identity(const struct cluster_duties *d);
void duty_groups_standings(const struct cluster_duties *d);
/* Renews the node_view of all groups. Call it before the effects of a FLUSH are carried out. */
void duty_groups_view(struct cluster_duties *d, const struct raft_status *status);
void duty_groups_up(const struct cluster_duties *d, const struct raft_peer_up *up);
void duty_groups_down(const struct cluster_duties *d, const struct raft_peer_down *down);

/* ---- duty_map.c ---------------------------------------------------------------------------------------- */

/* Propose the first map of partitions if this node leads and there is none. Call it before
 * raft_proposals_flush_leader_only. */
void duty_map_flush(struct cluster_duties *d, uint64_t now_us);
/* Proposes a version of the map, which is freed. It is dropped unless this node leads. */
void duty_map_propose(struct cluster_duties *d, struct partition_map *next);
/* Stores the map that group 0 has applied. The map moves. */
void duty_map_take(struct cluster_duties *d, struct partition_map *map);

/* ---- duty_majority.c ----------------------------------------------------------------------------------- */

/* Call it after the core's FLUSH. */
void duty_majority_flush(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us);
/* Whether the member is connected. It compares names, because a node that lost its files has another id. */
bool duty_majority_hears_name(const struct cluster_duties *d, const struct member *m);

/* ---- duty_rights.c ------------------------------------------------------------------------------------- */

void duty_rights_init(struct duty_rights *r, const struct config *config, const struct raft_boot *boot,
                      uint64_t now_us);
/* Call it after the core's FLUSH, before its effects are carried out. True: rights.in_doubt has changed. */
bool duty_rights_flush(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us);
/* The index of the last entry that may change users or roles, for an answer of the sequencer. 0: a member may be too
 * old to read that field. */
uint64_t duty_rights_told(const struct cluster_duties *d);

/* ---- duty_rivals.c ------------------------------------------------------------------------------------- */

void duty_rivals_init(struct cluster_duties *d, uint64_t now_us);
/* These handle RAFT_RIVAL and RAFT_PEER_UP. The message is borrowed. */
void duty_rivals_take(struct cluster_duties *d, const struct raft_rival *m, uint64_t now_us);
void duty_rivals_peer_up(struct cluster_duties *d, const struct raft_peer_up *up);
/* Whether every node that the configuration file leads to is connected, so that none of them is a rival. */
bool duty_rivals_are_excluded(const struct cluster_duties *d);
bool duty_rivals_allow_clients(const struct cluster_duties *d, uint64_t now_us);
/* Updates duties->rivals.yield, and wakes a dormant cluster when it may serve. */
void duty_rivals_flush(struct cluster_duties *d, uint64_t now_us);
void duty_rivals_metrics(const struct cluster_duties *d, struct node_metrics *metrics);

/* ---- duty_strict.c ------------------------------------------------------------------------------------- */

/* For a request of this node's clients. False: it is refused with ERR_UNHEALTHY. */
bool duty_strict_allows(const struct cluster_duties *d, const struct member_request *request, uint64_t now_us);

/* ---- duty_port.c --------------------------------------------------------------------------------------- */

/* Decide what the client port accepts. True: it has changed. */
bool duty_port_flush(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us);

/* ---- duty_bootstrap.c ----------------------------------------------------------------------------------- */

/* How long a node that starts first waits for a call from an existing cluster. */
uint64_t duty_bootstrap_quiet_us(const struct cluster_duties *d);
/* DNS has named these nodes. */
void duty_bootstrap_seeds(struct cluster_duties *d, const struct raft_seeds *seeds, uint64_t now_us);
/* If this node belongs to no cluster, create one or join one when the answers of the other nodes allow it. */
void duty_bootstrap_consider(struct cluster_duties *d, uint64_t now_us);

/* ---- duty_sequencer.c ---------------------------------------------------------------------------------- */

void duty_sequencer_received(struct cluster_duties *d, const struct raft_message *m);
void duty_sequencer_take_state(struct cluster_duties *d, const struct raft_sequencer_state *state);
void duty_sequencer_flush(struct cluster_duties *d, uint64_t now_us);

/* ---- duty_sickness.c ----------------------------------------------------------------------------------- */

/* Handles RAFT_PING. The message is borrowed. */
void duty_sickness_received(struct cluster_duties *d, const struct raft_message *message);
void duty_sickness_peer_up(struct cluster_duties *d, uint64_t id);
/* A write of the log has ended. write_us is that of struct raft_durable. */
void duty_sickness_written(struct cluster_duties *d, uint64_t write_us);
/* Handles RAFT_BEHIND. */
void duty_sickness_behind(struct cluster_duties *d);
/* Pings and judges, if sickness.tick_us has come. */
void duty_sickness_flush(struct cluster_duties *d, uint64_t now_us);
/* The vitals of a member, which may be this node. NULL: there are no recent ones. Borrowed until the next message. */
const struct vitals *duty_sickness_vitals(const struct cluster_duties *d, uint64_t id);
/* Whether the member has left a ping unanswered for about an election timeout. */
bool duty_sickness_is_silent(const struct cluster_duties *d, uint64_t id);
void duty_sickness_report(const struct cluster_duties *d, struct sickness_report *out);

/* ---- duty_writes.c ------------------------------------------------------------------------------------- */

/* Brings duties->stuck up to date. */
void duty_writes_look(struct cluster_duties *d);

/* ---- duty_clocks.c ------------------------------------------------------------------------------------- */

/* Handles RAFT_WALL_CLOCK, which brings this machine's clock. */
void duty_clocks_take_own(struct cluster_duties *d, uint64_t offset_us);
/* Handles RAFT_CLOCK of another member. The message is borrowed. */
void duty_clocks_received(struct cluster_duties *d, const struct raft_message *message);
/* Compares the clocks again soon. Call it when the members, their connections or the leader may have changed. */
void duty_clocks_hurry(struct cluster_duties *d);
void duty_clocks_flush(struct cluster_duties *d, uint64_t now_us);
uint64_t duty_clocks_deadline_us(const struct duty_clocks *clocks);

/* ---- duty_times.c -------------------------------------------------------------------------------------- */

/* Handles RAFT_TIMES. The message is borrowed. */
void duty_times_take(struct cluster_duties *d, const struct raft_times *applied);
/* Finds out whether the settled clock has jumped since the newest applied mark, which another node or an earlier run of
 * this node has made. */
void duty_times_compare_mark(struct cluster_duties *d);
/* The cluster's clock has just jumped. */
void duty_times_note_jump(struct cluster_duties *d, int64_t jump_ms);
/* On the leader: appends a mark if one is due. */
void duty_times_flush(struct cluster_duties *d, uint64_t now_us);

/* ---- duty_status.c ------------------------------------------------------------------------------------- */

/* Sends struct client_state to all that use it. */
void duty_status_tell(const struct cluster_duties *d);
void duty_status_tell_supervisor(const struct cluster_duties *d);

/* ---- duty_backups.c ------------------------------------------------------------------------------------ */

/* The cluster's clock has just jumped. */
void duty_backups_note_jump(struct cluster_duties *d);
/* Stores a copy of the status of backups that group 0 has applied. */
void duty_backups_take(struct cluster_duties *d, const struct backup_status *status);
/* Handles RAFT_BACKUP_WORD. The message is borrowed. */
void duty_backups_take_word(struct cluster_duties *d, const struct raft_backup_word *word);
void duty_backups_view(const struct cluster_duties *d, struct backup_view *out);
void duty_backups_service(const struct cluster_duties *d, struct backup_service *out);

/* ---- duty_calls.c -------------------------------------------------------------------------------------- */

/* Handles RAFT_FORWARDED_CALL. The message moves. */
void duty_calls_send(struct cluster_duties *d, struct forwarded_call *m);
/* Handles RAFT_RELAY. The message is borrowed. */
void duty_calls_received(struct cluster_duties *d, const struct raft_message *message);

/* ---- duty_recovery.c ----------------------------------------------------------------------------------- */

#define RELAY_OFFSET_RECOVERY 1 /* marks its messages among the RAFT_RELAY to group 0 */

/* Handles RAFT_RECOVERY_CALL. The message moves. */
void duty_recovery_send(struct cluster_duties *d, struct recovery_call *m);
/* Handles its RAFT_RELAY. The message is borrowed. */
void duty_recovery_received(struct cluster_duties *d, const struct raft_message *message);

/* ---- duty_reports.c ------------------------------------------------------------------------------------ */

/* Handles RAFT_REPORTS. The message moves. */
void duty_reports_take(struct cluster_duties *d, struct group_reports *reports);
/* Returns what this node knows of all groups. The view is valid until the next message. */
struct groups_view duty_reports_view(const struct cluster_duties *d);
/* Whether each data group has reported a leader, or is known to lack one. */
bool duty_reports_are_complete(const struct cluster_duties *d);
/* Updates duties->outages and ->blocked. Call it when the connected peers or the members have changed. */
void duty_reports_find_blocked(struct cluster_duties *d);
void duty_reports_outlook(const struct cluster_duties *d, struct outlook *out);
/* Call it when duties->space has a new measurement of this node's disk. */
void duty_reports_take_space(struct cluster_duties *d);
/* Whether the data groups keep their majorities if the cluster has only these members. ERR_MEMBER_NEEDED: one would
 * not. ERR_CHANGE_PENDING: that is not known yet, so ask again. */
MUST_USE enum err duty_reports_allow(const struct cluster_duties *d, const struct pilot_view *view,
                                     const struct configuration *cluster);

/* ---- duty_members.c ------------------------------------------------------------------------------------ */

/* Gives the core of the leader the next members. may_return and the errors are those of raft.h,
 * CHANGE_CONFIGURATION. */
MUST_USE enum err duty_members_propose(struct cluster_duties *d, const struct configuration *target, bool may_return,
                                       uint64_t now_us);
/* RAFT_MEMBERS and its reply; borrowed. */
void duty_members_forwarded(struct cluster_duties *d, const struct raft_message *message, uint64_t now_us);
void duty_members_replied(struct cluster_duties *d, const struct raft_message *message);
/* When it is due: run the autopilot, admit nodes, and raise the feature level. `before` is the status that
 * raft_members_flush has returned. */
void duty_members_look(struct cluster_duties *d, const struct raft_status *before, uint64_t now_us);

/* ---- duty_pilot.c -------------------------------------------------------------------------------------- */

/* Ask the autopilot and carry out its decision. Does nothing unless this node leads. */
void duty_pilot_look(struct cluster_duties *d, uint64_t now_us);
/* Notes the leader's last change, for operators. */
void duty_pilot_changed(struct cluster_duties *d, const char *reason, uint64_t now_us);

/* ---- duty_balance.c ------------------------------------------------------------------------------------ */

/* On the leader: makes the plan, and begins its first move if that is due. */
void duty_balance_look(struct cluster_duties *d, uint64_t now_us);

/* ---- duty_removal.c ------------------------------------------------------------------------------------ */

/* Notes which members are not connected. Every node calls it about once a second. */
void duty_removal_observe(struct cluster_duties *d, uint64_t now_us);
/* Removes a member that has been silent for remove_after_s. Only the leader calls this and the next two functions. */
void duty_removal_look(struct cluster_duties *d, uint64_t now_us);
/* These remove a silent member for a new node that needs its place or its address. True: the removal has begun. */
bool duty_removal_free_place(struct cluster_duties *d, uint64_t now_us);
bool duty_removal_free_address(struct cluster_duties *d, const char *address, uint64_t now_us);

#endif
