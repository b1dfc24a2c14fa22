/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_state.h: the state of the raft actor, which is one replica of a group. Only the files of this folder include
 * it. replica.h declares the functions that the duties of group 0 may call too.
 *
 * The replica's files, in a useful order to read them:
 *
 *   raft_actor.c      what each message does; start and stop
 *   raft_output.c     carries out what the core asks for
 *   raft_proposals.c  clients' commands: queued, appended, forwarded to the leader, or refused
 *   raft_reads.c      linearizable reads, and reads of bounded staleness
 *   raft_renewals.c   keepalives that are answered before the log has them
 *   raft_revisions.c  partitioned cluster: revisions for the writes and reads of this group
 *   raft_confirm.c    ... and the proof that the sequencer may give them out
 *   raft_snapshots.c  sends and receives snapshots
 *   raft_catch_up.c   keeps the log for members that are far behind; raft_throttle.c slows writes down for them
 *   raft_apply_lag.c  finds members that apply too slowly, for the same throttle
 *   raft_checks.c     compares the state with that of the other members; raft_repair.c replaces a damaged table
 *   raft_peers.c      which nodes are connected; sends messages to them
 *   raft_members.c    requests about members wait here; hands over the leadership
 *   raft_pilot.c      the members as the leader sees them
 *   raft_placement.c  chooses the members of a data group
 *   raft_recovery.c   reports the replica to a recovery, and goes on alone after a quorum loss
 *   raft_features.c   raises the feature level after an upgrade
 *   raft_status.c     the status of the group, and log lines about its leader
 *   raft_state.c      small functions that the other files share
 *
 * Libraries, which send no messages: comparison.c, feature_gate.c, proposal_queue.c, request_outcome.c, stage_times.c.
 */
#ifndef HOLDFAST_RAFT_STATE_H
#define HOLDFAST_RAFT_STATE_H

#include "node/groups/group_links.h"
#include "proposal_queue.h"
#include "raft_actor.h"
#include "raft_apply_lag.h"
#include "raft_catch_up.h"
#include "raft_checks.h"
#include "raft_members.h"
#include "raft_peers.h"
#include "raft_renewals.h"
#include "raft_revisions.h"
#include "raft_snapshots.h"
#include "raft_throttle.h"
#include "replica.h"
#include "request_outcome.h"
#include "recent_count.h"
#include "stage_times.h"

/* Reads that wait for one batch of the core. */
struct read_batch {
    uint64_t number;
    bool sequenced; /* it waits for a revision instead, and has its number from read_points_join */
    struct read_request **requests;
    size_t count, capacity;
};

/* The actor needs these only for its start. */
struct raft_actor_boot {
    struct raft_boot core;
    struct configuration configuration;
    struct raft_term_run *term_runs;
    struct member_starts starts;
    struct checks_boot checks;
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): one per group, so fields are ordered by topic */
struct raft_actor {
    struct raft *core;
    struct raft_effects effects;
    struct config config;
    struct peer_hello own;
    struct raft_actor_boot *boot;  /* NULL once the actor has started */
    struct cluster_duties *duties; /* NULL in a data group */
    const struct node_actors *links;
    struct node_actors to; /* copied at start */

    char label[24]; /* for log lines: "group=3 "; empty in group 0 */

    uint64_t now_us; /* time of the handler that is running */
    struct raft_peers peers;
    struct raft_members members;
    struct raft_pilot pilot;
    bool renewing; /* this process is about to restart as another member */
    bool stopping;
    bool ends;           /* RAFT_ENDS has come */
    uint64_t stop_at_us; /* the latest time to stop at */
    struct raft_snapshots snapshots;
    struct raft_catch_up catch_up;
    struct raft_apply_lag apply_lag;
    struct raft_throttle throttle;
    struct raft_checks checks;
    uint64_t random_state;
    /* On the leader: since when every member has understood a higher feature level than the one in use. 0: some member
     * does not. */
    uint64_t upgraded_since_us;

    struct proposal_queue proposals; /* to be proposed, in order; they wait while no leader is known */
    /* from apply, such as expired leases: appended at the next flush if this node leads, otherwise dropped */
    struct proposal_queue leader_only;
    struct request_barrier barrier;
    struct request_filter filter;
    uint64_t refused_term; /* the leader of this term refused a forward: wait for another leader */
    /* The leader of this term refused a forward because it is handing over. Wait for another leader, or ask it again at
     * that time. */
    uint64_t moving_term, moving_until_us;

    struct read_batch *batches; /* each of the two kinds in ascending order of their numbers */
    size_t batch_count, batch_capacity;
    uint64_t read_bytes;         /* size of the reads in all batches */
    struct read_request **stale; /* reads of bounded staleness that came since the last flush */
    size_t stale_count, stale_capacity;
    /* Everything that any node had committed at known_as_of_us of our clock is at or below known_index. 0: nothing is
     * known. */
    uint64_t known_as_of_us, known_index;
    int64_t known_revision; /* in a partitioned cluster, the revision that belongs to known_index */

    struct raft_revisions revisions;
    struct {
        struct partition partition; /* its first and last keys are left out */
        bool known;
        bool left;                 /* the group goes on without this replica */
        uint64_t leaderless_at_us; /* the next report without a leader is due */
        bool prepared;             /* the group is prepared for a two-phase commit */
        uint32_t decider;          /* the group that decides that commit */
        uint64_t size_bytes;       /* used in kv.db */
        /* Until then a report goes with each heartbeat, because a node that has just connected needs one to relay
         * calls. */
        uint64_t eager_until_us;
    } placement;
    struct {
        uint64_t since_us, index; /* where the present measurement began */
        uint64_t per_second;
    } rate; /* of committed entries */
    struct {
        uint64_t index, since_us; /* this entry was known to be committed at that time */
    } lag;

    struct raft_renewals renewals;
    uint64_t lease_count; /* as apply last reported */
    /* The cluster time that apply was last told, and when. */
    struct {
        uint64_t term, cluster_time_us, told_us;
        uint64_t alert_until_us; /* see apply_clock.patience_us */
        bool leads;
    } clock;
    uint64_t armed_at_us, timer_generation;
    struct raft_status seen; /* as last logged and told to clients */
    uint64_t leader_changes; /* changes to a known leader, counted as etcd does */
    struct recent_count recent_leader_changes;
    uint64_t proposals_failed;                          /* commands of this node's clients that were refused */
    uint64_t late_heartbeats, reads_slow, reads_failed; /* counters, explained in node_metrics.h */
    struct stage_times stage_times;
};

/* ---- raft_actor.c -------------------------------------------------------------------------------------- */

/* A PREPARE may have been abandoned, so the group recovers early for a while (apply/silent_coordinator.h). */
void raft_actor_suspect_coordinator(struct raft_actor *a, uint64_t now_us);

/* ---- raft_state.c -------------------------------------------------------------------------------------- */

/* For log lines: "none" for id 0, "unknown" for a node that is no member. */
const char *raft_actor_member_name(const struct raft_actor *a, uint64_t id);

/* ---- raft_output.c ------------------------------------------------------------------------------------- */

/* Carry out the effects of the core, except state_changed. */
void raft_output_send(struct raft_actor *a, const struct raft_status *status);
/* End the round: clear the effects, and arm the timer for what is due next, at the latest for deadline_us. */
void raft_output_finish(struct raft_actor *a, const struct raft_status *status, uint64_t deadline_us, uint64_t now_us);

/* ---- raft_status.c ------------------------------------------------------------------------------------- */

void raft_actor_status(struct raft_actor *a, struct node_status *status);
/* Measure how many entries are committed in a second. */
void raft_status_note_rate(struct raft_actor *a, const struct raft_status *status, uint64_t now_us);
/* Sends RAFT_BEHIND while this replica applies entries long after they were committed. */
void raft_status_note_lag(struct raft_actor *a, const struct raft_status *status, uint64_t now_us);

/* ---- raft_placement.c ---------------------------------------------------------------------------------- */

void raft_placement_take(struct raft_actor *a, const struct raft_placement *m);
/* Stores the members of the cluster, from which the leader of a data group chooses its own. */
void raft_placement_follow(struct raft_actor *a, const struct peer_identity *m);
/* The leader of a data group changes its members and reports them, once a->members.look_at_us has come. */
void raft_placement_flush(struct raft_actor *a, const struct raft_status *status, uint64_t now_us);
/* The leader has reported members without this node. */
void raft_placement_reported(struct raft_actor *a, const struct group_reported *m);

/* ---- raft_recovery.c ----------------------------------------------------------------------------------- */

/* Handles RAFT_RECOVERY_ORDER. The message moves. */
void raft_recovery_obey(struct raft_actor *a, struct recovery_call *m);

/* ---- raft_members.c ------------------------------------------------------------------------------------ */

#define PILOT_LOOK_US UINT64_C(1000000) /* or an election timeout, if that is shorter */

/* Advances the requests that wait, and drops the expired ones. Call it before the core's FLUSH. It fills *status with
 * the core's status after that work. */
void raft_members_flush(struct raft_actor *a, struct raft_status *status, uint64_t now_us);
void raft_members_stop(struct raft_actor *a);

/* ---- raft_pilot.c -------------------------------------------------------------------------------------- */

/* Note whether this node leads and when the members changed. */
void raft_pilot_flush(struct raft_actor *a, const struct raft_status *status, uint64_t now_us);

/* ---- raft_features.c ----------------------------------------------------------------------------------- */

/* On the leader: whether every member understands this feature level. */
bool raft_features_possible(const struct raft_actor *a, unsigned level);
/* Leader: raise the level so that commands that need it can be appended. ERR_NOT_AGREED: some member does not
 * understand it. ERR_CHANGE_PENDING: ask again. */
MUST_USE enum err raft_features_raise(struct raft_actor *a, unsigned level, uint64_t now_us);
/* Whether the leader is connected and understands this level. An older leader would drop a message that it cannot
 * read. */
bool raft_features_leader_reads(const struct raft_actor *a, const struct raft_status *status, unsigned level);
void raft_features_report(const struct raft_actor *a, struct upgrade_report *out);

/* ---- raft_proposals.c ---------------------------------------------------------------------------------- */

/* Append the queued commands, or forward them to the leader. They stay queued while no leader is known. */
void raft_proposals_flush(struct raft_actor *a, uint64_t now_us);
/* Append what apply proposed for the leader, or drop it if this node does not lead. */
void raft_proposals_flush_leader_only(struct raft_actor *a, uint64_t now_us);
/* A forward from another node, and an answer to one of ours. */
void raft_proposals_forward(struct raft_actor *a, struct raft_message *message, uint64_t now_us);
void raft_proposals_refused(struct raft_actor *a, const struct raft_message *message, uint64_t now_us);
/* Append the block to this leader's log, stamped with cluster time. ERR_OVERLOAD, ERR_NOT_LEADER, ERR_NO_LEADER,
 * ERR_LEADER_CHANGED: nothing was appended. Otherwise the block may have moved, and then *block is NULL. */
enum err raft_proposals_append(struct raft_actor *a, struct entries **block, uint64_t now_us);
/* Copy a command to the end of a block that is not in the log yet. */
void raft_proposals_add(struct entries *block, const struct entry *e);
/* Send commands that `to` forwarded in this term back to it. Takes the block. */
void raft_proposals_give_back(struct raft_actor *a, uint64_t to, uint64_t term, struct entries **block,
                              enum err refusal);
/* In this term nothing is forwarded before the returned time; 0: no need to wait. */
uint64_t raft_proposals_wait_us(const struct raft_actor *a, uint64_t term);

/* ---- raft_reads.c -------------------------------------------------------------------------------------- */

/* Takes the message. The read waits for the index of its batch, or for the next flush. */
void raft_reads_take(struct raft_actor *a, struct read_request *request, uint64_t now_us);
/* Call it before the core's flush, with the same time. Answers reads of bounded staleness for which known_index is
 * fresh enough, and adds the others to the batch. */
void raft_reads_flush(struct raft_actor *a, uint64_t now_us);
/* Answers the reads of one batch. For a sequenced batch, `revision` is the one to read at. It is 0 if the answer comes
 * from the core. */
void raft_reads_answer(struct raft_actor *a, const struct raft_read_answer *answer, int64_t revision);
/* Drop reads whose deadline has passed; their clients have been told. Their batches stay, maybe empty, until the core
 * answers. */
void raft_reads_expire(struct raft_actor *a, uint64_t now_us);
void raft_reads_free(struct raft_actor *a);
/* The cluster has got partitions: the reads that wait need a revision from the sequencer. */
void raft_reads_begin_again(struct raft_actor *a, uint64_t now_us);

/* ---- raft_confirm.c ------------------------------------------------------------------------------------ */

void raft_confirm_init(struct raft_actor *a);
/* The sequencer_term for a message that passes requests on to the leader. */
uint64_t raft_confirm_vouch(const struct raft_actor *a);
/* Whether the requests of this message are confirmed without a round. NULL: those of this node. */
bool raft_confirm_is_vouched(const struct raft_actor *a, const struct raft_message *m);
/* Only on the sequencer's node. Returns the number of the round that will confirm a request that begins to wait now. */
uint64_t raft_confirm_join(struct raft_actor *a, bool is_read);
/* When the next round is due; UINT64_MAX: none is wanted, or too many are under way. raft_confirm_flush begins it. */
uint64_t raft_confirm_due_us(const struct raft_actor *a);
void raft_confirm_flush(struct raft_actor *a, uint64_t now_us);

/* ---- raft_revisions.c ---------------------------------------------------------------------------------- */

void raft_revisions_init(struct raft_actor *a);
void raft_revisions_free(struct raft_actor *a);
/* Clients wrap their commands, so that the leader can write a revision into them (COMMAND_AT). The state machine does
 * not, for example when a lease ends. Wrap such a command if the cluster is partitioned. */
void raft_revisions_wrap(const struct raft_actor *a, struct raft_propose *propose);
/* Whether users or roles may have changed since a request was checked. checked_index: as in struct query. */
bool raft_revisions_outdate(const struct raft_actor *a, uint64_t checked_index);
/* Whether the block has commands that need revisions. */
bool raft_revisions_wanted(const struct entries *block);
/* Hold a block until it has revisions. forward: the message that brought it; NULL: it is of this node. Takes the block,
 * and gives it back if it must be refused later. After an error, ERR_NOT_LEADER or ERR_OVERLOAD, it is still the
 * caller's. */
MUST_USE enum err raft_revisions_hold(struct raft_actor *a, struct entries **block, const struct raft_message *forward);
/* Handles RAFT_APPLIED. The message is borrowed. */
void raft_revisions_applied(struct raft_actor *a, const struct raft_applied *m);
/* The sequencer is no longer the one that requests wait to confirm. They get their tickets without proof. */
void raft_revisions_admit_unconfirmed(struct raft_actor *a);
/* A message of another node, or of another group on this node. */
void raft_revisions_received(struct raft_actor *a, const struct raft_message *m, uint64_t now_us);
/* Call it before the core's FLUSH, after proposals and reads. */
void raft_revisions_flush(struct raft_actor *a, uint64_t now_us);
/* Call it after the core's FLUSH: answer the reads whose index is committed. */
void raft_revisions_committed(struct raft_actor *a, const struct raft_status *status);
/* A round of ReadIndex in a data group has ended. The reads that waited for it, or for an earlier one, may go on. */
void raft_revisions_lead_confirmed(struct raft_actor *a, const struct raft_read_answer *answer);
/* When a question is due again; UINT64_MAX: none is under way. */
uint64_t raft_revisions_deadline_us(const struct raft_actor *a, uint64_t now_us);

#endif
