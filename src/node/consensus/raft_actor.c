/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_actor.c: drives the consensus core (include/raft.h). It turns messages into events for the core. After each
 * batch of messages it gives a FLUSH and sends what the core asks for.
 *
 * In    from clients: commands, reads, requests about members
 *       from peers: messages of other members; connections that were made or broke
 *       from log and apply: what is durable, what is applied; entries that were read from disk
 *       from the timer: ticks; a leader keeps its own deadline (raft_output.c)
 * Out   to log: entries and votes to write, entries to read or delete
 *       to apply: committed entries, and reads with the index that they need
 *       to peers: messages for other members
 *       to clients: the state of the cluster, and refusals
 *
 * Read round_once first: it is one round of the actor. raft_state.h lists the other files.
 * The actor of group 0 also has the duties of the node (cluster/duties.h). The actor never blocks.
 *
 * Invariants
 *  1. Requests of one client actor are proposed or forwarded in the order of their numbers. While no leader is known
 *     they wait in that order.
 *  2. A forwarded request names the term in which it was sent. Only the leader of that term appends it.
 *  3. The actor never proposes a request a second time. If a request was lost, its client learns from a barrier that it
 *     was not carried out (request_outcome.h), or the request times out with an unknown outcome (traps 51, 52).
 *  4. A node without a cluster ignores messages of the consensus protocol.
 */
#include "node/cluster/duties.h"
#include "raft_state.h"

#include <stdio.h>
#include <string.h>

/* ---- handlers ------------------------------------------------------------------------------------- */

/* Creates the core from a->boot, and frees that. */
static void start_replica(struct raft_actor *a, uint64_t now_us)
{
    struct raft_actor_boot *boot = a->boot;
    boot->core.now_us = now_us;
    boot->core.configuration = &boot->configuration;
    boot->core.term_runs = boot->term_runs;
    a->core = raft_create(&boot->core);
    raft_checks_start(a, &boot->checks, boot->core.applied_index, now_us);
    mem_free(boot->term_runs);
    mem_free(boot);
    a->boot = NULL;
    raft_peers_init(&a->peers, &a->to);
    raft_snapshots_init(&a->snapshots, a);
    raft_revisions_init(a);
    a->effects.state_changed = true;          /* announce the state at the start */
    a->seen.configuration_index = UINT64_MAX; /* so that the first configuration counts as a change */
    a->armed_at_us = UINT64_MAX;
}

static void start_with_duties(struct raft_actor *a, uint64_t now_us)
{
    a->duties = duties_create(&a->config, &a->boot->core, &a->boot->starts, now_us);
    start_replica(a, now_us);
    const struct replica replica = {
        .actor = a,
        .config = &a->config,
        .to = &a->to,
        .core = a->core,
        .effects = &a->effects,
        .seen = &a->seen,
        .revisions = &a->revisions,
        .report = &a->checks.own,
        .own = &a->own,
        .peers = &a->peers,
        .members = &a->members,
        .pilot = &a->pilot,
        .random_state = &a->random_state,
    };
    duties_start(a->duties, &replica, now_us);
}

static void started(void *self, uint64_t now_us)
{
    struct raft_actor *a = self;
    a->to = *a->links;
    a->now_us = now_us;
    if (a->to.group == GROUP_DEFAULT) {
        start_with_duties(a, now_us);
        return;
    }
    a->revisions.on = true;
    start_replica(a, now_us);
    a->peers.batcher = a->to.batcher;
    a->snapshots.low_space_bytes = a->config.store.low_space_bytes;
    (void)snprintf(a->label, sizeof(a->label), "group=%" PRIu32 " ", a->to.group);
}

/* The core gets the message without the chunk, for its term and sender. The snapshot actor gets the chunk. */
static void take_snapshot_message(struct raft_actor *a, struct raft_message *message, uint64_t now_us)
{
    struct bytes chunk = message->chunk;
    message->chunk = (struct bytes){0};
    const struct raft_message head = *message;
    /* The sender need not lead. But a node that installs its snapshot must not follow a leader of an
     * earlier term. */
    message->type = head.type == RAFT_INSTALL_SNAPSHOT && head.any_sender ? RAFT_CHECK : head.type;
    struct raft_event event = {.type = RAFT_EVENT_RECEIVED, .now_us = now_us, .received = message};
    raft_actor_step(a, &event);
    if (head.type == RAFT_INSTALL_SNAPSHOT_REPLY) {
        raft_snapshots_take_reply(&a->snapshots, &head, now_us);
    } else if (raft_repair_takes_from(a, head.from)) {
        raft_snapshots_take_chunk(&a->snapshots, &head, &chunk);
    }
    bytes_free(&chunk);
}

static void take_received(struct raft_actor *a, struct raft_received *received, uint64_t now_us)
{
    struct raft_message *message = &received->message;
    if (raft_actor_is_blank(a)) {
        return;
    }
    if (message->type == RAFT_FORWARD || message->type == RAFT_READ_REVISION) {
        struct raft_event serves = {.type = RAFT_EVENT_PEER_SERVES, .now_us = now_us, .peer = message->from};
        if (message->type == RAFT_FORWARD) {
            serves.writer_round_trip_us = raft_peers_view_of(&a->peers, message->from).round_trip_us;
        }
        raft_actor_step(a, &serves);
    }
    switch (message->type) {
    case RAFT_FORWARD:
        raft_throttle_forward(a, message, now_us);
        return;
    case RAFT_FORWARD_REFUSED:
        raft_proposals_refused(a, message, now_us);
        return;
    case RAFT_SEQUENCE_REPLY:
    case RAFT_READ_REVISION:
    case RAFT_READ_REVISION_REPLY:
        raft_revisions_received(a, message, now_us);
        return;
    case RAFT_LEASES:
    case RAFT_LEASES_REPLY:
        raft_renewals_received(a, message);
        return;
    case RAFT_CHECK:
        if (message->chunk.size == 0) {
            raft_apply_lag_on_backlog(a, message->from, message->backlog_us);
        } else {
            raft_checks_received(a, message);
        }
        return;
    case RAFT_MEMBERS:
    case RAFT_MEMBERS_REPLY:
    case RAFT_SEQUENCE:
    case RAFT_BATCH:
    case RAFT_RELAY:
    case RAFT_CLOCK:
    case RAFT_PING:
        return; /* meant for the duties or the batcher */
    case RAFT_REQUEST_PRE_VOTE:
    case RAFT_PRE_VOTE_REPLY:
    case RAFT_REQUEST_VOTE:
    case RAFT_VOTE_REPLY:
    case RAFT_APPEND_ENTRIES:
    case RAFT_APPEND_REPLY:
    case RAFT_READ_INDEX:
    case RAFT_READ_INDEX_REPLY:
    case RAFT_TIMEOUT_NOW:
        break;
    case RAFT_INSTALL_SNAPSHOT:
    case RAFT_INSTALL_SNAPSHOT_REPLY:
        take_snapshot_message(a, message, now_us);
        return;
    }
    struct raft_event event = {.type = RAFT_EVENT_RECEIVED, .now_us = now_us, .received = message};
    raft_actor_step(a, &event);
}

void raft_actor_peer_up(struct raft_actor *a, uint64_t member_id, uint64_t now_us)
{
    struct raft_event event = {.type = RAFT_EVENT_PEER_UP, .now_us = now_us, .peer = member_id};
    raft_actor_step(a, &event);
    raft_snapshots_peer_up(&a->snapshots, member_id);
    raft_checks_hurry(&a->checks);
}

/* A data group hears of connections from group 0, which has chosen the slots. */
static void take_peer_up(struct raft_actor *a, const struct raft_peer_up *up, uint64_t now_us)
{
    *raft_peers_at(&a->peers, up->peer_index) = (struct heard_peer){.heard = true, .hello = up->hello};
    a->placement.eager_until_us = now_us + raft_members_look_us(a);
    a->members.look_at_us = 0; /* look at the members in this round */
    raft_actor_peer_up(a, up->hello.member_id, now_us);
}

void raft_actor_suspect_coordinator(struct raft_actor *a, uint64_t now_us)
{
    a->clock.alert_until_us = now_us + APPLY_CLOCK_ALERT_TIMEOUTS * a->config.raft.election_timeout_ms * 1000;
}

/* The node may have been the coordinator of a transaction for which this data group is prepared. */
static void take_peer_down(struct raft_actor *a, const struct raft_peer_down *down, uint64_t now_us)
{
    if (raft_peers_down(&a->peers, down)) {
        raft_actor_suspect_coordinator(a, now_us);
        raft_actor_step(a,
                        &(struct raft_event){.type = RAFT_EVENT_PEER_DOWN, .now_us = now_us, .peer = down->member_id});
    }
}

static void take_change_members(struct raft_actor *a, const struct raft_change_members *m)
{
    if (m->request.action == MEMBER_TRANSFER) {
        raft_members_take(a, m);
    } else {
        raft_actor_refuse(a, m->request_id, ERR_INVALID); /* only group 0 changes members */
    }
}

/* A replica that ends will not see the entries of the requests that it has proposed. */
static void tell_unknown(struct raft_actor *a)
{
    for (size_t i = 0; i < a->to.client_count; i++) {
        if (a->barrier.current[i] != 0) {
            struct client_barrier *unknown = MSG_NEW(struct client_barrier, CLIENT_UNKNOWN, NULL);
            unknown->group = a->to.group;
            unknown->request_id = a->barrier.current[i];
            ACTOR_SEND(a->to.clients[i], unknown);
        }
    }
}

static void refuse_waiting(struct raft_actor *a, enum err error)
{
    for (size_t i = 0; i < a->proposals.count; i++) {
        raft_actor_refuse(a, proposal_queue_at(&a->proposals, i)->request_id, error);
    }
    proposal_queue_remove(&a->proposals, a->proposals.count);
}

/* If a leader's tick is late by more than a heartbeat interval, heartbeats were
 * delayed: the machine or a thread of the node is too slow. */
static void note_late_heartbeat(struct raft_actor *a, uint64_t now_us)
{
    if (a->seen.role == RAFT_LEADER && now_us > a->armed_at_us &&
        now_us - a->armed_at_us > (uint64_t)a->config.raft.heartbeat_ms * 1000) {
        a->late_heartbeats++;
    }
}

/* The log has written everything up to this persist. */
static void take_durable(struct raft_actor *a, const struct raft_durable *m, uint64_t now_us)
{
    struct raft_event event = {
        .type = RAFT_EVENT_DURABLE, .now_us = now_us, .sequence = m->sequence, .write_us = m->write_us};
    raft_actor_step(a, &event);
    raft_snapshots_durable(&a->snapshots, m->sequence, a->barrier.current);
}

static void take_applied(struct raft_actor *a, const struct raft_applied *m, uint64_t now_us)
{
    struct raft_event event = {.type = RAFT_EVENT_APPLIED, .now_us = now_us};
    event.index = m->index;
    event.cluster_time_us = m->cluster_time_us;
    event.has_leases = m->lease_count > 0;
    a->lease_count = m->lease_count;
    raft_revisions_applied(a, m);
    a->placement.size_bytes = m->used_bytes;
    a->placement.decider = m->decider;
    a->placement.prepared = m->decider != a->to.group;
    raft_checks_applied(&a->checks, m);
    raft_apply_lag_on_own_backlog(a, m->backlog_until_us);
    raft_actor_step(a, &event);
}

/* A tick is ignored if the timer has been set again since. */
static void take_tick(struct raft_actor *a, uint64_t generation, uint64_t now_us)
{
    if (generation != a->timer_generation) {
        return;
    }
    note_late_heartbeat(a, now_us);
    a->armed_at_us = UINT64_MAX;
    struct raft_event event = {.type = RAFT_EVENT_TICK, .now_us = now_us};
    raft_actor_step(a, &event);
    proposal_queue_expire(&a->proposals, now_us);
    raft_reads_expire(a, now_us);
    raft_snapshots_tick(&a->snapshots, now_us);
}

/* Fill in the metrics of this actor, and pass the message on to the next one. */
static void add_metrics(struct raft_actor *a, struct node_metrics *metrics)
{
    struct raft_status status;
    raft_status(a->core, &status);
    struct metrics_group *group = node_metrics_group(metrics, a->to.group);
    group->has_leader = status.leader != 0;
    group->leads = status.leader == status.id;
    group->term = status.current_term;
    group->commit_index = status.commit_index;
    group->leader_changes = a->leader_changes;
    if (status.disk_hangs) {
        metrics->disk_hangs = true;
        node_metrics_avoid_disk(metrics);
    }
    metrics->proposals_failed += a->proposals_failed;
    metrics->reads_slow += a->reads_slow;
    metrics->reads_failed += a->reads_failed;
    histogram_merge(&metrics->write_disk_us, &a->stage_times.disk_us);
    histogram_merge(&metrics->write_commit_us, &a->stage_times.commit_us);
    histogram_merge(&metrics->write_apply_us, &a->stage_times.apply_us);
    node_metrics_pass_on(&metrics);
}

static void take_config(struct raft_actor *a, const struct config *config)
{
    bool scans_differ = config->store.scan_interval_s != a->config.store.scan_interval_s ||
                        config->store.scan_bytes_per_second != a->config.store.scan_bytes_per_second;
    a->config = *config;
    if (scans_differ) {
        raft_checks_plan_round(a);
    }
}

/* A case that gives the message away sets m to NULL. Otherwise the message is freed at the end. */
void raft_actor_handle(struct raft_actor *a, struct msg *m, uint64_t now_us)
{
    struct raft_event event = {.now_us = now_us};
    switch ((enum raft_kind)m->kind) {
    case RAFT_PROPOSE:
        if (a->ends) {
            raft_actor_refuse(a, ((const struct raft_propose *)m)->request_id, ERR_LEADER_CHANGED);
            break;
        }
        raft_proposals_hold(a, (struct raft_propose *)m);
        m = NULL;
        break;
    case RAFT_READ:
        raft_reads_take(a, (struct read_request *)m, now_us);
        m = NULL;
        break;
    case RAFT_STATUS:
        raft_actor_status(a, (struct node_status *)m);
        m->kind = APPLY_STATUS;
        actor_send_base(a->to.apply, &m);
        break;
    case RAFT_CHANGE_MEMBERS:
        take_change_members(a, (const struct raft_change_members *)m);
        break;
    case RAFT_RECEIVED:
        take_received(a, (struct raft_received *)m, now_us);
        break;
    case RAFT_PEER_UP:
        take_peer_up(a, (const struct raft_peer_up *)m, now_us);
        break;
    case RAFT_SNAPSHOT_READY:
        raft_snapshots_ready(&a->snapshots, (const struct snapshot_ready *)m, now_us);
        break;
    case RAFT_SNAPSHOT_CHUNK:
        raft_snapshots_send_chunk(&a->snapshots, (struct snapshot_chunk *)m);
        break;
    case RAFT_CHUNK_TAKEN:
        raft_snapshots_taken(&a->snapshots, (const struct snapshot_taken *)m, now_us);
        break;
    case RAFT_INSTALLED:
        raft_snapshots_installed(&a->snapshots, ((const struct raft_index *)m)->index);
        raft_repair_installed(a);
        break;
    case RAFT_IDENTITY:
        raft_placement_follow(a, (const struct peer_identity *)m);
        break;
    /* Clients are told now that the outcomes are unknown. Otherwise the barrier of a later replica could make them
     * propose a committed write again. */
    case RAFT_ENDS:
        tell_unknown(a);
        refuse_waiting(a, ERR_LEADER_CHANGED);
        a->ends = true;
        raft_reads_flush(a, now_us);
        raft_reads_begin_again(a, now_us); /* this refuses them, so that their clients use the relay */
        break;
    case RAFT_PLACEMENT:
        raft_placement_take(a, (const struct raft_placement *)m);
        break;
    case RAFT_REPORT:
        raft_placement_reported(a, (const struct group_reported *)m);
        break;
    case RAFT_REMOVED:
        event.type = RAFT_EVENT_REMOVED;
        raft_actor_step(a, &event);
        break;
    case RAFT_PEER_DOWN:
        take_peer_down(a, (const struct raft_peer_down *)m, now_us);
        break;
    case RAFT_DURABLE:
        take_durable(a, (const struct raft_durable *)m, now_us);
        break;
    case RAFT_LOG_ENTRIES: {
        struct raft_log_entries *answer = (struct raft_log_entries *)m;
        event.type = RAFT_EVENT_LOG_ENTRIES;
        event.log_entries.from_index = answer->from_index;
        event.log_entries.entries = answer->entries;
        answer->entries = NULL;
        raft_actor_step(a, &event);
        break;
    }
    case RAFT_APPLIED:
        take_applied(a, (const struct raft_applied *)m, now_us);
        break;
    case RAFT_KV_DURABLE:
        event.type = RAFT_EVENT_KV_DURABLE;
        event.index = ((const struct raft_index *)m)->index;
        raft_actor_step(a, &event);
        break;
    case RAFT_METRICS:
        add_metrics(a, (struct node_metrics *)m);
        m = NULL;
        break;
    case RAFT_CHECK_STATE:
        raft_checks_add_state(a, (struct node_metrics *)m);
        m = NULL;
        break;
    case RAFT_SCANNED:
        raft_checks_scanned(a, (const struct raft_scanned *)m);
        break;
    case RAFT_CHECKSUMS:
        a->checks.state.has_checksums = ((const struct raft_checksums *)m)->complete;
        break;
    case RAFT_HASHED:
        raft_checks_hashed(&a->checks, (const struct client_snapshot *)m);
        break;
    case RAFT_SPACE:
        a->catch_up.knows_room = true;
        a->catch_up.room_bytes = ((const struct raft_space *)m)->usage.room_bytes;
        event.type = RAFT_EVENT_SPACE;
        event.low_space = ((const struct raft_space *)m)->usage.low;
        raft_actor_step(a, &event);
        break;
    case RAFT_RENEW:
        raft_actor_renew(a, ((const struct raft_renew *)m)->told_by, ((const struct raft_renew *)m)->given_id, false);
        break;
    case RAFT_PROBE:
        m->kind = LOG_PROBE;
        actor_send_base(a->to.log, &m);
        break;
    case RAFT_RELOAD:
        take_config(a, &((const struct reloaded *)m)->config);
        break;
    case RAFT_TICK:
        take_tick(a, ((const struct tick *)m)->generation, now_us);
        break;
    case RAFT_STANDINGS:
        raft_pilot_take_standings(a, &((const struct raft_standings *)m)->standings);
        break;
    case RAFT_NODE_VIEW:
        raft_confirm_take_view(a, &((const struct raft_node_view *)m)->view);
        break;
    case RAFT_CONFIRMED:
        raft_confirm_done(a, ((const struct raft_confirm *)m)->number);
        break;
    case RAFT_RECOVERY_ORDER:
        raft_recovery_obey(a, (struct recovery_call *)m);
        m = NULL;
        break;
    case RAFT_RECOVERY_CALL:
    case RAFT_CONFIRM:
    case RAFT_BEHIND:
    case RAFT_STRANGER:
    case RAFT_RIVAL:
    case RAFT_SEEDS:
    case RAFT_GROUP:
    case RAFT_REPORTS:
    case RAFT_SEQUENCER_STATE:
    case RAFT_MAP:
    case RAFT_CONDITION:
    case RAFT_TIMES:
    case RAFT_WALL_CLOCK:
    case RAFT_FORWARDED_CALL:
    case RAFT_BACKUP_WORD:
        break; /* meant for the duties */
    }
    msg_free_base(&m);
}

/* The time that a handler gets may be a little before that of the last flush. The actor's own time never goes back. */
static uint64_t advance_time(struct raft_actor *a, uint64_t now_us)
{
    a->now_us = MAX(a->now_us, now_us);
    return a->now_us;
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct raft_actor *a = self;
    now_us = advance_time(a, now_us);
    if (a->duties != NULL) {
        duties_handle(a->duties, m, now_us);
    } else {
        raft_actor_handle(a, m, now_us);
    }
}

static void expired(void *self, uint64_t now_us)
{
    struct raft_actor *a = self;
    take_tick(a, a->timer_generation, advance_time(a, now_us));
}

static void duties_step(struct raft_actor *a, enum round_point point, const struct raft_status *status, uint64_t now_us)
{
    if (a->duties != NULL) {
        duties_at(a->duties, point, status, now_us);
    }
}

static void round_once(struct raft_actor *a, uint64_t now_us)
{
    struct raft_status status;
    duties_step(a, ROUND_BEGINS, NULL, now_us);
    raft_catch_up_flush(a, now_us);
    raft_throttle_flush(a, now_us);
    duties_step(a, ROUND_AFTER_PROPOSALS, NULL, now_us);
    raft_proposals_flush_leader_only(a, now_us);
    raft_renewals_flush(a, now_us);
    raft_members_flush(a, &status, now_us);
    if (a->duties != NULL) {
        duties_at(a->duties, ROUND_AFTER_MEMBERS, &status, now_us);
    } else {
        raft_placement_flush(a, &status, now_us);
    }
    raft_reads_flush(a, now_us);
    raft_revisions_flush(a, now_us);
    raft_checks_flush(a, now_us);
    duties_step(a, ROUND_BEFORE_CORE, NULL, now_us);
    raft_actor_step(a, &(struct raft_event){.type = RAFT_EVENT_FLUSH, .now_us = now_us});
    raft_status(a->core, &status);
    stage_times_note(&a->stage_times, &status, now_us);
    raft_status_note_rate(a, &status, now_us);
    raft_status_note_lag(a, &status, now_us);
    duties_step(a, ROUND_BEFORE_SENDING, &status, now_us);
    raft_output_send(a, &status);
    if (a->effects.state_changed && a->duties != NULL) {
        duty_status_changed(a->duties, &status);
    } else if (a->effects.state_changed) {
        raft_status_changed(a, &status);
    }
    raft_output_finish(a, &status, duties_deadline_us(a->duties), now_us);
}

static void step_and_carry_out(struct raft_actor *a, uint64_t now_us)
{
    now_us = advance_time(a, now_us);
    do {
        round_once(a, now_us);
    } while (duties_need_round(a->duties));
}

static void finish(struct raft_actor *a)
{
    a->stopping = false;
    raft_members_stop(a);
    refuse_waiting(a, ERR_STOPPED);
    actor_stopped(actor_self());
}

static void flush(void *self, uint64_t now_us)
{
    struct raft_actor *a = self;
    step_and_carry_out(a, now_us);
    if (!a->stopping) {
        return;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    bool over = status.role == RAFT_LEADER ? status.transfer_target == 0 : status.leader != 0;
    if (over || now_us >= a->stop_at_us) {
        if (status.role == RAFT_LEADER || status.leader == 0) {
            log_event(LOG_NOTICE, "stopping without a new leader",
                      "%sterm=%" PRIu64 " reason=\"none took over in time\"", a->label, status.current_term);
        } else {
            log_event(LOG_NOTICE, "leadership handed over", "%sto=%s term=%" PRIu64, a->label,
                      raft_actor_member_name(a, status.leader), status.current_term);
        }
        finish(a);
    }
}

/* A leader first hands over, so that the cluster does not have to wait for an election timeout (Thesis §3.10). After
 * one election timeout it stops in any case. */
static void stop(void *self, uint64_t now_us)
{
    struct raft_actor *a = self;
    struct raft_event event = {.type = RAFT_EVENT_TRANSFER, .now_us = now_us};
    raft_actor_step(a, &event);
    struct raft_status status;
    raft_status(a->core, &status);
    bool hands_over = event.transfer.error == OK && status.transfer_target != 0;
    if (hands_over) {
        a->stop_at_us = now_us + (uint64_t)a->config.raft.election_timeout_ms * 1000;
    }
    a->stopping = hands_over;
    step_and_carry_out(a, now_us);
    if (!hands_over) {
        finish(a);
    }
}

static void release_idle(void *self)
{
    struct raft_actor *a = self;
    raft_release_idle(a->core);
}

static void destroy(void *self)
{
    struct raft_actor *a = self;
    proposal_queue_free(&a->proposals);
    proposal_queue_free(&a->leader_only);
    raft_reads_free(a);
    raft_renewals_free(&a->renewals);
    raft_revisions_free(a);
    raft_catch_up_free(&a->catch_up);
    raft_apply_lag_free(&a->apply_lag);
    raft_throttle_free(&a->throttle);
    raft_checks_free(&a->checks);
    duties_free(&a->duties);
    raft_peers_free(&a->peers);
    mem_free(a->members.waiting);
    raft_effects_release(&a->effects);
    if (a->core != NULL) {
        raft_destroy(&a->core);
    }
    if (a->boot != NULL) {
        entries_free(&a->boot->core.tail);
        mem_free(a->boot->term_runs);
        mem_free(a->boot);
    }
    mem_free(a);
}

static const struct actor_ops raft_actor_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .release_idle = release_idle,
    .stop = stop,
    .destroy = destroy,
    .wakes_late = true,
};

struct actor *raft_actor_create(struct raft_actor_settings *settings)
{
    struct raft_actor *a = mem_zalloc(sizeof(*a));
    a->config = settings->config;
    a->own = settings->hello;
    a->boot = mem_zalloc(sizeof(*a->boot));
    a->boot->core = settings->boot;
    settings->boot.tail = NULL;
    a->boot->configuration = settings->configuration;
    a->boot->starts = settings->starts;
    a->boot->checks = settings->checks;
    a->boot->term_runs = settings->term_runs;
    settings->term_runs = NULL;
    a->links = settings->actors;
    a->random_state = settings->boot.seed ^ settings->hello.boot_id;
    return group_actor_create(a->links, GROUP_RAFT, &raft_actor_ops, a, "raft");
}
