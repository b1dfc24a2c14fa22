/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft.c: raft_step, which dispatches an event to the file that handles it, and flush, which turns the state into
 * effects after a batch of events. Also the outbox of messages that wait for the disk. Raft Fig. 2. The rules of the
 * paper are in the files named after its sections.
 *
 * Invariants
 *  1. Only FLUSH adds effects, except for answers to reads. Every step sets the deadline and state_changed.
 *  2. A message leaves the outbox only when the hard state that it was written under is on disk. It is dropped if its
 *     term is over.
 */
#include "raft_internal.h"

uint64_t raft_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

uint64_t raft_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

const char *raft_role_text(enum raft_role role)
{
    switch (role) {
    case RAFT_FOLLOWER:
        return "follower";
    case RAFT_PRE_CANDIDATE:
        return "pre_candidate";
    case RAFT_CANDIDATE:
        return "candidate";
    case RAFT_LEADER:
        return "leader";
    }
    return "unknown";
}

/* ---- effects ---------------------------------------------------------------------------------------- */

void raft_effects_clear(struct raft_effects *out)
{
    entries_free(&out->persist.entries);
    for (size_t i = 0; i < out->send_count; i++) {
        raft_message_free(&out->sends[i]);
    }
    entries_free(&out->apply);
    /* The arrays are kept for the next step; everything else is 0. */
    *out = (struct raft_effects){
        .sends = out->sends,
        .send_capacity = out->send_capacity,
        .reads = out->reads,
        .read_capacity = out->read_capacity,
        .snapshots_wanted = out->snapshots_wanted,
        .snapshot_wanted_capacity = out->snapshot_wanted_capacity,
    };
}

void raft_effects_release(struct raft_effects *out)
{
    raft_effects_clear(out);
    mem_free(out->sends);
    mem_free(out->reads);
    mem_free(out->snapshots_wanted);
    memset(out, 0, sizeof(*out));
}

void raft_effects_send(struct raft *r, struct raft_effects *out, const struct raft_message *m)
{
    ARRAY_RESERVE(out->sends, out->send_capacity, out->send_count + 1);
    struct raft_message *sent = &out->sends[out->send_count++];
    *sent = *m;
    sent->from = r->id;
}

/* ---- outbox ------------------------------------------------------------------------------------------ */

bool raft_hard_state_durable(const struct raft *r)
{
    return !r->hard_state_dirty && r->log.durable_sequence >= r->hard_state_sequence;
}

void raft_outbox_push(struct raft *r, const struct raft_message *m)
{
    ASSERT(m->entries == NULL);
    if (r->outbox_count == OUTBOX_MAX) {
        /* The disk hangs. Drop the oldest message: the network may lose messages too. */
        r->outbox_start = (r->outbox_start + 1) % OUTBOX_MAX;
        r->outbox_count--;
    }
    struct held_message *held = &r->outbox[(r->outbox_start + r->outbox_count++) % OUTBOX_MAX];
    held->message = *m;
    held->message.from = r->id;
    held->gate = r->hard_state_dirty ? r->log.persist_sequence + 1 : r->hard_state_sequence;
}

/* A pre-vote carries the term that its sender would take, so that term does not end in the same way. */
static bool is_over(const struct raft *r, const struct raft_message *m)
{
    bool pre_vote = m->type == RAFT_REQUEST_PRE_VOTE || m->type == RAFT_PRE_VOTE_REPLY;
    return !pre_vote && m->term < r->current_term;
}

static void outbox_flush(struct raft *r, struct raft_effects *out)
{
    /* Gates rise in the order in which messages were pushed. If the first message must wait, so must all others. */
    while (r->outbox_count > 0) {
        const struct held_message *held = &r->outbox[r->outbox_start];
        if (held->gate > r->log.durable_sequence) {
            break;
        }
        if (!is_over(r, &held->message)) {
            raft_effects_send(r, out, &held->message);
        }
        r->outbox_start = (r->outbox_start + 1) % OUTBOX_MAX;
        r->outbox_count--;
    }
}

/* ---- flush -------------------------------------------------------------------------------------------- */

static void persist_flush(struct raft *r, struct raft_effects *out)
{
    bool is_needed = r->hard_state_dirty || r->log.truncate_from != 0 || r->log.reset_waiting ||
                     r->log.handed_index < r->log.last_index || r->disk.probe_wanted;
    /* Entries gather while the disk is far behind, unless they are committed: then apply waits for them. */
    bool gathers = r->log.pending_count == PERSISTS_OUTSTANDING_MAX && r->commit_index <= r->log.handed_index;
    if (!is_needed || out->has_persist || gathers) {
        return;
    }
    struct raft_persist *p = &out->persist;
    raft_log_hand_out(&r->log, p);
    p->current_term = r->current_term;
    p->voted_for = r->voted_for;
    p->voting_suspended = r->voting_suspended;
    out->has_persist = true;
    disk_health_handed(r, p->sequence);
    if (r->hard_state_dirty) {
        r->hard_state_dirty = false;
        r->hard_state_sequence = p->sequence;
    }
}

/* The last entry that may be applied. Entries that are not durable here stay in memory, so their size is limited. */
static uint64_t appliable_index(const struct raft *r)
{
    uint64_t committed = raft_min(r->commit_index, r->log.handed_index);
    if (committed <= r->log.durable_index) {
        return committed;
    }
    return raft_log_fit(&r->log, r->log.durable_index, committed, r->apply_bytes_max);
}

/* Hand out committed entries, up to apply_bytes_max more than what is applied. */
static void apply_flush(struct raft *r, struct raft_effects *out)
{
    uint64_t through = appliable_index(r);
    if (out->apply != NULL || through <= r->apply_handed_index || raft_log_reset_pending(&r->log) || r->lacks_table) {
        return;
    }
    uint64_t outstanding = raft_log_bytes_between(&r->log, r->last_applied, r->apply_handed_index);
    if (outstanding >= r->apply_bytes_max) {
        return;
    }
    uint64_t last = raft_log_fit(&r->log, r->apply_handed_index, through, r->apply_bytes_max - outstanding);
    out->apply = raft_log_slice(&r->log, r->apply_handed_index + 1, last);
    out->apply_sequence = last > r->log.durable_index ? r->log.persist_sequence : 0;
    r->apply_handed_index = last;
}

/* Trap 22: a damaged node asked for a read index after its start. Its durable log now reaches this index, so it has
 * everything again that it may have acknowledged before. */
static void heal_flush(struct raft *r)
{
    if (r->voting_suspended && !raft_log_reset_pending(&r->log) &&
        raft_min(r->log.durable_index, r->commit_index) >= r->heal_index) {
        r->voting_suspended = false;
        r->hard_state_dirty = true;
    }
}

static void flush(struct raft *r, struct raft_effects *out)
{
    r->pace_deadline_us = UINT64_MAX;
    election_promise_flush(r);
    election_flush(r);
    if (r->role == RAFT_LEADER) {
        replication_advance_commit(r);
        early_commit_offer(r);
        change_flush(r);
        cluster_time_flush(r);
    }
    heal_flush(r);
    read_index_flush(r, out);
    persist_flush(r, out);
    outbox_flush(r, out);
    if (r->role == RAFT_LEADER) {
        replication_flush(r, out);
        bool gives_way = disk_health_flush(r);
        transfer_flush(r, out);
        if (gives_way || change_leader_is_out(r)) {
            /* Not earlier: the commit of the entry that ends its leadership has been sent now (Raft §6, trap 41). */
            transfer_leave(r, out);
            election_become_follower(r, r->current_term, 0);
        }
    } else {
        follower_flush(r, out);
    }
    read_index_answer_committed(r, out);
    apply_flush(r, out);
    snapshot_trim_flush(r, out);
    raft_log_evict(&r->log, raft_min(r->last_applied, r->log.durable_index), r->cache_bytes_max);
}

/* ---- received ------------------------------------------------------------------------------------------ */

/* A message from an earlier term. Answer it if the sender could not continue without the current term (trap 4). */
static void received_old(struct raft *r, const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_REQUEST_PRE_VOTE:
    case RAFT_REQUEST_VOTE:
        election_on_request(r, m);
        break;
    case RAFT_APPEND_ENTRIES:
        follower_refuse_old_term(r, m);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        snapshot_refuse_old_term(r, m);
        break;
    case RAFT_READ_INDEX:
        read_index_on_request(r, m);
        break;
    case RAFT_PRE_VOTE_REPLY:
    case RAFT_VOTE_REPLY:
    case RAFT_APPEND_REPLY:
    case RAFT_READ_INDEX_REPLY:
    case RAFT_INSTALL_SNAPSHOT_REPLY:
    case RAFT_TIMEOUT_NOW: /* delayed: the leader that sent it no longer leads (trap 50) */
    case RAFT_FORWARD:
    case RAFT_FORWARD_REFUSED:
    case RAFT_MEMBERS:
    case RAFT_MEMBERS_REPLY:
    case RAFT_SEQUENCE:
    case RAFT_SEQUENCE_REPLY:
    case RAFT_READ_REVISION:
    case RAFT_READ_REVISION_REPLY:
    case RAFT_BATCH:
    case RAFT_RELAY:
    case RAFT_CHECK:
    case RAFT_LEASES:
    case RAFT_LEASES_REPLY:
    case RAFT_CLOCK:
    case RAFT_PING:
        break;
    }
}

static void received(struct raft *r, struct raft_message *m, struct raft_effects *out)
{
    if (m->to != r->id || m->from == r->id || m->from == 0) {
        return; /* meant for a former member id, or invalid */
    }
    bool asks = m->type == RAFT_REQUEST_PRE_VOTE || m->type == RAFT_REQUEST_VOTE;
    if (asks && configuration_was_removed(membership_settled(r), m->from)) {
        election_refuse_removed(r, m);
        return;
    }
    if (m->flag_removed) {
        election_told_removed(r);
        return;
    }
    /* The term of a pre-vote is one that no node has taken yet. Neither the request nor a granted answer changes
     * ours. */
    bool hypothetical = m->type == RAFT_REQUEST_PRE_VOTE || (m->type == RAFT_PRE_VOTE_REPLY && m->granted);
    if (m->term < r->current_term) {
        received_old(r, m);
        return;
    }
    if (!hypothetical && m->term > r->current_term) {
        if (m->type == RAFT_REQUEST_VOTE && election_is_sticky(r, m)) {
            return;
        }
        election_become_follower(r, m->term, 0);
    }
    switch (m->type) {
    case RAFT_REQUEST_PRE_VOTE:
    case RAFT_REQUEST_VOTE:
        election_on_request(r, m);
        break;
    case RAFT_PRE_VOTE_REPLY:
    case RAFT_VOTE_REPLY:
        election_on_reply(r, m);
        break;
    case RAFT_APPEND_ENTRIES:
        follower_on_append(r, m);
        break;
    case RAFT_APPEND_REPLY:
        replication_on_reply(r, m);
        break;
    case RAFT_READ_INDEX:
        read_index_on_request(r, m);
        break;
    case RAFT_READ_INDEX_REPLY:
        read_index_on_reply(r, m, out);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        snapshot_on_install(r, m);
        break;
    case RAFT_INSTALL_SNAPSHOT_REPLY:
        snapshot_on_install_reply(r, m);
        break;
    case RAFT_TIMEOUT_NOW:
        transfer_on_timeout_now(r, m);
        break;
    case RAFT_FORWARD:
    case RAFT_FORWARD_REFUSED:
    case RAFT_MEMBERS:
    case RAFT_MEMBERS_REPLY:
    case RAFT_SEQUENCE:
    case RAFT_SEQUENCE_REPLY:
    case RAFT_READ_REVISION:
    case RAFT_READ_REVISION_REPLY:
    case RAFT_BATCH:
    case RAFT_RELAY:
    case RAFT_CHECK:
    case RAFT_LEASES:
    case RAFT_LEASES_REPLY:
    case RAFT_CLOCK:
    case RAFT_PING:
        break; /* handled by the raft actors, not by the core */
    }
}

/* ---- step ----------------------------------------------------------------------------------------------- */

static void applied(struct raft *r, uint64_t index)
{
    ASSERT(index <= r->apply_handed_index);
    r->last_applied = raft_max(r->last_applied, index);
}

/* These three return true if the value is new. */
static bool set_u64(uint64_t *field, uint64_t value)
{
    bool changed = *field != value;
    *field = value;
    return changed;
}

static bool set_role(enum raft_role *field, enum raft_role value)
{
    bool changed = *field != value;
    *field = value;
    return changed;
}

static bool set_flag(bool *field, bool value)
{
    bool changed = *field != value;
    *field = value;
    return changed;
}

/* Bring the part of the status up to date that the caller must hear of at once. True if any of it has changed. A field
 * set here is reported by effects.state_changed; raft_status fills in the others. */
static bool refresh_status(struct raft *r)
{
    struct raft_status *s = &r->status;
    bool changed = set_role(&s->role, r->role);
    changed |= set_u64(&s->current_term, r->current_term);
    changed |= set_u64(&s->leader, r->leader);
    changed |= set_u64(&s->configuration_index, membership_current_index(r));
    changed |= set_u64(&s->configuration_settled_index, r->configurations[0].index);
    changed |= set_u64(&s->transfer_target, r->transfer_target);
    changed |= set_flag(&s->voting_suspended, r->voting_suspended);
    changed |= set_flag(&s->removed, membership_is_removed(r));
    changed |= set_flag(&s->older_files, r->older_files);
    changed |= set_flag(&s->diverged, r->diverged);
    changed |= set_flag(&s->disk_hangs, disk_health_hangs(r));
    changed |= set_flag(&s->low_space, r->disk.low_space);
    changed |= set_flag(&s->cluster_low_space, disk_health_cluster_is_low(r));
    return changed;
}

static uint64_t next_deadline(const struct raft *r)
{
    uint64_t at = read_index_deadline_us(r);
    if (r->role == RAFT_LEADER) {
        at = raft_min(at, replication_deadline_us(r));
        at = raft_min(at, cluster_time_deadline_us(r));
        at = raft_min(at, r->pace_deadline_us);
        at = raft_min(at, transfer_deadline_us(r));
    } else if (election_may_campaign(r) || r->leader != 0) {
        at = raft_min(at, r->election_deadline_us);
    }
    return at;
}

void raft_step(struct raft *r, struct raft_event *event, struct raft_effects *out)
{
    /* A pause of this node (SIGSTOP, a moved VM) says nothing about the other nodes (trap 9). */
    if (event->now_us >= r->now_us + r->election_timeout_us) {
        r->stall_end_us = event->now_us;
    }
    disk_health_step(r, event->now_us);
    r->now_us = raft_max(r->now_us, event->now_us);

    switch (event->type) {
    case RAFT_EVENT_TICK:
        election_tick(r);
        break;
    case RAFT_EVENT_RECEIVED:
        received(r, event->received, out);
        raft_message_free(event->received);
        break;
    case RAFT_EVENT_PROPOSE:
        replication_propose(r, event);
        break;
    case RAFT_EVENT_READ:
        event->read.batch = read_index_join(r);
        break;
    case RAFT_EVENT_DURABLE:
        raft_log_durable(&r->log, event->sequence);
        disk_health_durable(r, event->sequence, event->write_us);
        r->commit_stale = true;
        break;
    case RAFT_EVENT_APPLIED:
        applied(r, event->index);
        cluster_time_applied(r, event->cluster_time_us);
        r->has_leases = event->has_leases;
        break;
    case RAFT_EVENT_KV_DURABLE:
        r->kv_durable_index = raft_max(r->kv_durable_index, event->index);
        break;
    case RAFT_EVENT_LOG_ENTRIES:
        replication_on_log_entries(r, event->log_entries.from_index, &event->log_entries.entries);
        break;
    case RAFT_EVENT_PEER_UP:
        election_peer_up(r, event->peer);
        replication_peer_up(r, event->peer);
        read_index_peer_up(r, event->peer);
        break;
    case RAFT_EVENT_PEER_DOWN:
        election_peer_down(r, event->peer);
        replication_peer_down(r, event->peer);
        break;
    case RAFT_EVENT_PEER_SERVES:
        pace_member_serves(r, event->peer);
        early_commit_member_writes(r, event->peer, event->writer_round_trip_us);
        break;
    case RAFT_EVENT_PEER_TABLE:
        replication_peer_table(r, event->peer_table.member, event->peer_table.lacks);
        break;
    case RAFT_EVENT_PARTITIONED:
        r->partitioned = true;
        break;
    case RAFT_EVENT_REMOVED:
        election_turned_away(r);
        break;
    case RAFT_EVENT_WAKE:
        r->dormant = false;
        break;
    case RAFT_EVENT_BOOTSTRAP:
        membership_bootstrap(r, event->configuration);
        election_tick(r);
        break;
    case RAFT_EVENT_CHANGE_CONFIGURATION:
        change_request(r, event);
        break;
    case RAFT_EVENT_FORCE:
        change_force(r, event);
        break;
    case RAFT_EVENT_HURRY:
        r->hurried_index = r->log.last_index;
        break;
    case RAFT_EVENT_SNAPSHOT_READY:
        snapshot_on_ready(r, event);
        break;
    case RAFT_EVENT_SNAPSHOT_SENT:
        snapshot_on_sent(r, event->snapshot_sent.member, event->snapshot_sent.installed);
        break;
    case RAFT_EVENT_SNAPSHOT_INSTALLED:
        snapshot_on_installed(r, event);
        break;
    case RAFT_EVENT_TRANSFER:
        transfer_request(r, event);
        break;
    case RAFT_EVENT_HOLD_LOG:
        r->hold_index = event->index;
        break;
    case RAFT_EVENT_SPACE:
        r->disk.low_space = event->low_space;
        break;
    case RAFT_EVENT_PROBE_DISK:
        r->disk.probe_wanted = r->log.pending_count == 0;
        break;
    case RAFT_EVENT_FLUSH:
        flush(r, out);
        break;
    }
    if (refresh_status(r)) {
        out->state_changed = true;
    }
    out->deadline_us = next_deadline(r);
    disk_health_stepped(r, out->deadline_us);
#ifdef HOLDFAST_CHECK_SLOW
    raft_check(r);
#endif
}

/* ---- life --------------------------------------------------------------------------------------------------- */

struct raft *raft_create(const struct raft_boot *boot)
{
    ASSERT(boot->id != 0);
    ASSERT(boot->election_timeout_ms > 0);
    ASSERT(boot->heartbeat_ms > 0);
    ASSERT(boot->heartbeat_ms < boot->election_timeout_ms);
    ASSERT(boot->append_bytes_max > 0);
    ASSERT(boot->window_bytes > 0);
    ASSERT(boot->apply_bytes_max > 0);
    ASSERT(boot->uncommitted_bytes_max > 0);
    /* Only a damaged node can have applied more than its log still has. */
    ASSERT(boot->applied_index <= boot->last_log_index || boot->voting_suspended);
    ASSERT(boot->applied_index >= boot->trimmed_index);

    struct raft *r = mem_zalloc(sizeof(*r));
    r->id = boot->id;
    r->election_timeout_us = (uint64_t)boot->election_timeout_ms * 1000;
    r->heartbeat_us = (uint64_t)boot->heartbeat_ms * 1000;
    r->idle_heartbeat_us = raft_max(r->heartbeat_us, (uint64_t)boot->idle_heartbeat_ms * 1000);
    r->pace_us = boot->pace_us;
    r->pace_deadline_us = UINT64_MAX;
    r->data_group = boot->data_group;
    r->disk.stall_us = (uint64_t)boot->disk_stall_ms * 1000;
    r->disk.expected_us = boot->now_us;
    r->leader_lease = boot->leader_lease;
    r->vote_guard = boot->vote_guard;
    r->window_bytes = boot->window_bytes;
    r->append_bytes_max = boot->append_bytes_max;
    r->cache_bytes_max = boot->cache_bytes_max;
    r->uncommitted_bytes_max = boot->uncommitted_bytes_max;
    r->apply_bytes_max = boot->apply_bytes_max;
    r->hold_index = UINT64_MAX;
    r->trim_slack_entries = LOG_TRIM_SLACK_ENTRIES;
    r->trim_step_entries = LOG_TRIM_STEP_ENTRIES;
    r->random = boot->seed;
    r->now_us = boot->now_us;
    r->current_term = boot->current_term;
    r->voted_for = boot->voted_for;
    r->voting_suspended = boot->voting_suspended;
    r->lacks_table = boot->lacks_table;
    r->dormant = boot->dormant;
    r->hard_state_sequence = boot->last_persist_sequence;
    raft_log_init(&r->log, boot);
    ASSERT(raft_log_last_term(&r->log) <= r->current_term);

    /* Entries that kv.db has durably were committed. But a damaged log may hold other entries at those places than the
     * ones that were applied, so there only the trimmed part counts as committed. */
    r->commit_index = boot->voting_suspended ? boot->trimmed_index : boot->applied_index;
    r->last_applied = boot->applied_index;
    r->apply_handed_index = boot->applied_index;
    r->boot_applied_index = boot->applied_index;
    r->kv_durable_index = boot->applied_index;
    r->heal_index = UINT64_MAX;
    cluster_time_applied(r, boot->cluster_time_us);

    membership_init(r, boot);
    membership_commit(r);
    election_init(r, boot->last_persist_sequence > 0);
    read_index_init(r);
    refresh_status(r);
    struct entries *tail = boot->tail;
    entries_free(&tail);
    return r;
}

void raft_release_idle(struct raft *r)
{
    raft_log_evict(&r->log, raft_min(r->last_applied, r->log.durable_index), 0);
}

void raft_destroy(struct raft **r)
{
    if (*r == NULL) {
        return;
    }
    replication_stop(*r);
    membership_release(*r);
    raft_log_release(&(*r)->log);
    mem_free(*r);
    *r = NULL;
}

uint64_t raft_known_commit_index(const struct raft *r)
{
    return raft_max(r->commit_index, r->leader_commit_index);
}

uint64_t raft_bytes_after(const struct raft *r, uint64_t index)
{
    return raft_log_bytes_after(&r->log, index);
}

struct entries *raft_unapplied(const struct raft *r)
{
    bool has_some = r->apply_handed_index < r->log.last_index && !r->lacks_table;
    return has_some ? raft_log_slice(&r->log, r->apply_handed_index + 1, r->log.last_index) : NULL;
}

void raft_status(const struct raft *r, struct raft_status *out)
{
    *out = r->status;
    out->id = r->id;
    out->voted_for = r->voted_for;
    out->lacks_table = r->lacks_table;
    out->commit_index = r->commit_index;
    out->read_index = early_commit_read_index(r);
    out->known_commit_index = raft_known_commit_index(r);
    out->last_applied = r->last_applied;
    out->last_log_index = r->log.last_index;
    out->durable_index = r->log.durable_index;
    out->first_log_index = r->log.trimmed_index + 1;
    out->feature_level = membership_settled(r)->feature_level;
    out->cluster_time_us = r->cluster_time_us;
    out->term_committed = r->role == RAFT_LEADER && r->commit_index >= r->term_first_index;
    out->disk_age_us = disk_health_age_us(r);
    out->leader_disk_age_us = r->role == RAFT_LEADER ? out->disk_age_us : r->disk.leader_age_us;
    out->read_batches_waiting = r->read_count + (r->open_read_count > 0 ? 1 : 0);
    out->uncommitted_bytes = raft_log_bytes_between(&r->log, r->commit_index, r->log.last_index);
    out->cache_bytes = raft_log_bytes_between(&r->log, r->log.memory_first - 1, r->log.last_index);
}
