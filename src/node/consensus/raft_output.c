/* SPDX-License-Identifier: Apache-2.0 */
/* raft_output.c: carries out what the core asks for after a batch of events (struct raft_effects), in the order that
 * include/raft.h requires. */
#include "node/cluster/duties.h"
#include "raft_state.h"

#define RAFT_TIMER     1
#define EXPIRY_LOOK_US UINT64_C(1000000) /* how often the deadlines of waiting requests are checked */

static void send_persist(struct raft_actor *a, const struct raft_status *status)
{
    struct log_persist *persist = MSG_NEW(struct log_persist, LOG_PERSIST, release_persist);
    persist->group = a->to.group;
    persist->persist = a->effects.persist;
    persist->persist.feature_level = status->feature_level;
    persist->leader_id = status->leader;
    persist->commit_index = status->commit_index;
    persist->kv_generation = raft_snapshots_persist(&a->snapshots, &persist->persist);
    a->effects.persist.entries = NULL;
    a->effects.has_persist = false;
    ACTOR_SEND(a->to.log, persist);
}

static void send_apply(struct raft_actor *a)
{
    struct apply_entries *apply = MSG_NEW(struct apply_entries, APPLY_ENTRIES, release_apply_entries);
    apply->group = a->to.group;
    apply->entries = a->effects.apply;
    apply->sequence = a->effects.apply_sequence;
    a->effects.apply = NULL;
    uint64_t greatest_term = apply->entries->items[apply->entries->count - 1].term;
    if (request_barrier_applying(&a->barrier, greatest_term, a->to.client_count, apply->barriers)) {
        apply->barrier_count = a->to.client_count;
    }
    ACTOR_SEND(a->to.apply, apply);
}

/* Apply needs cluster time to expire leases. It hears it regularly while this node leads, and once when that ends. */
static void send_clock(struct raft_actor *a, const struct raft_status *status, uint64_t now_us)
{
    bool leads = status->role == RAFT_LEADER && status->term_committed;
    bool changed = leads != a->clock.leads || (leads && status->current_term != a->clock.term);
    uint64_t every_us = a->lease_count > 0 ? a->config.raft.heartbeat_ms * UINT64_C(1000) : APPLY_CLOCK_IDLE_US;
    uint64_t patience_us = now_us < a->clock.alert_until_us ? a->config.raft.heartbeat_ms * UINT64_C(1000) : 0;
    if (patience_us != 0) {
        every_us = patience_us / 4;
    }
    bool due = leads && now_us >= a->clock.told_us + every_us && status->cluster_time_us > a->clock.cluster_time_us;
    if (!changed && !due) {
        return;
    }
    struct apply_clock *clock = MSG_NEW(struct apply_clock, APPLY_CLOCK, NULL);
    clock->group = a->to.group;
    clock->term = status->current_term;
    clock->cluster_time_us = status->cluster_time_us;
    clock->patience_us = patience_us;
    clock->leads = leads;
    a->clock.term = clock->term;
    a->clock.cluster_time_us = clock->cluster_time_us;
    a->clock.told_us = now_us;
    a->clock.leads = leads;
    ACTOR_SEND(a->to.apply, clock);
}

/* When the actor has to act next if no message comes before. */
static uint64_t next_deadline(const struct raft_actor *a, const struct raft_status *status, uint64_t now_us)
{
    uint64_t at_us = a->effects.deadline_us;
    if (a->proposals.count > 0 || a->batch_count > 0 || a->members.count > 0) {
        at_us = MIN(at_us, now_us + EXPIRY_LOOK_US);
    }
    uint64_t wait_us = raft_proposals_wait_us(a, status->current_term);
    if (a->proposals.count > 0 && wait_us > now_us) {
        at_us = MIN(at_us, wait_us);
    }
    if (status->role == RAFT_LEADER) {
        at_us = MIN(at_us, a->members.look_at_us);
    }
    at_us = MIN(at_us, raft_revisions_deadline_us(a, now_us));
    at_us = MIN(at_us, raft_throttle_deadline_us(a, now_us));
    at_us = MIN(at_us, raft_checks_deadline_us(a));
    at_us = MIN(at_us, raft_renewals_deadline_us(&a->renewals));
    if (a->stopping) {
        at_us = MIN(at_us, a->stop_at_us);
    }
    return at_us;
}

static void arm(struct raft_actor *a, const struct raft_status *status, uint64_t at_us)
{
    /* A later deadline needs no message: the tick that is due earlier will set the timer again. A deadline that has
     * passed needs none either, because its tick is on its way. Setting the timer again would make that tick stale, and
     * a node that flushes faster than ticks arrive would never take one. */
    if (at_us < a->armed_at_us) {
        a->timer_generation++;
        a->armed_at_us = at_us;
        /* A leader uses the actor's own deadline. It has no election timeout, and through the timer it would wake the
         * timer's thread twice for each heartbeat. Data groups do so too, so that their thread wakes them all at
         * once. */
        bool own = status->role == RAFT_LEADER || a->peers.batcher != NULL;
        actor_set_deadline(actor_self(), own ? at_us : UINT64_MAX);
        if (!own) {
            timer_arm(a->to.timer, actor_self(), RAFT_TIMER, RAFT_TICK, a->timer_generation, at_us);
        }
    }
}

void raft_output_send(struct raft_actor *a, const struct raft_status *status)
{
    struct raft_effects *out = &a->effects;
    if (out->has_persist) {
        send_persist(a, status);
    }
    for (size_t i = 0; i < out->send_count; i++) {
        raft_actor_send(a, &out->sends[i]);
    }
    if (out->apply != NULL) {
        send_apply(a);
    }
    for (size_t i = 0; i < out->read_count; i++) {
        if (a->to.group != GROUP_DEFAULT) {
            raft_revisions_lead_confirmed(a, &out->reads[i]);
            continue;
        }
        if (a->revisions.on) { /* then only the sequencer and keepalives begin rounds of ReadIndex */
            duty_sequencer_round(a->duties, &out->reads[i]);
        }
        raft_reads_answer(a, &out->reads[i], 0);
    }
    raft_revisions_committed(a, status);
    raft_snapshots_wanted(&a->snapshots);
    if (out->log_read_from != 0) {
        struct log_read *read = MSG_NEW(struct log_read, LOG_READ, NULL);
        read->group = a->to.group;
        read->from = out->log_read_from;
        read->to = out->log_read_to;
        read->bytes_max = out->log_read_bytes_max;
        ACTOR_SEND(a->to.log, read);
    }
    if (out->trim_index != 0) {
        struct log_trim *trim = MSG_NEW(struct log_trim, LOG_TRIM, NULL);
        trim->group = a->to.group;
        trim->through = out->trim_index;
        ACTOR_SEND(a->to.log, trim);
    }
}

void raft_output_finish(struct raft_actor *a, const struct raft_status *status, uint64_t deadline_us, uint64_t now_us)
{
    arm(a, status, MIN(deadline_us, next_deadline(a, status, now_us)));
    raft_effects_clear(&a->effects);
    send_clock(a, status, now_us);
}
