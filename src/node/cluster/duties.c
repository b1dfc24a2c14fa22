/* SPDX-License-Identifier: Apache-2.0 */
/* duties.c: see duties.h. */
#include "duties_state.h"

#include <string.h>

struct cluster_duties *duties_create(const struct config *config, const struct raft_boot *boot,
                                     const struct member_starts *starts, uint64_t now_us)
{
    struct cluster_duties *d = mem_zalloc(sizeof(*d));
    d->starts = *starts;
    duty_rights_init(&d->rights, config, boot, now_us);
    return d;
}

void duties_start(struct cluster_duties *d, const struct replica *replica, uint64_t now_us)
{
    d->replica = *replica;
    d->now_us = now_us;
    duty_rivals_init(d, now_us);
    d->backups.heard_us = now_us;
    d->bootstrap_dirty = true;
    d->bootstrap_logged_peer = BOOTSTRAP_NOT_LOGGED;
    d->quiet_at_us = now_us + duty_bootstrap_quiet_us(d);
    d->map_waits = d->replica.config->partitions != NULL;
    d->port = PORT_PROBES;
    d->port_confirm_by_us = now_us + (uint64_t)d->replica.config->raft.election_timeout_ms * 1000;
    duty_peers_init(&d->peers, d->replica.peers, &d->groups, d->replica.config, d->replica.own,
                    raft_configuration(d->replica.core));
    peer_slots_recall(&d->peers.slots, &d->starts.outdated);
    duty_identity_hide_uncommitted(d, &d->replica.peers->configuration);
    group_links_init(&d->groups, d->replica.to);
}

void duties_free(struct cluster_duties **duties)
{
    struct cluster_duties *d = *duties;
    if (d != NULL) {
        MSG_FREE(d->reports);
        partition_map_free(&d->map);
        group_links_free(&d->groups);
        mem_free(d->sickness.members);
        sequencer_free(&d->sequencer);
        mem_free(d->confirmations.items);
        mem_free(d);
        *duties = NULL;
    }
}

/* ---- messages ------------------------------------------------------------------------------------- */

static void take_received(struct cluster_duties *d, const struct raft_message *message, uint64_t now_us)
{
    d->rivals.was_called = true;
    if (message->type == RAFT_CLOCK) { /* a node that joins needs the clock as soon as it serves clients */
        duty_clocks_received(d, message);
    }
    if (message->type == RAFT_RELAY && message->offset == RELAY_OFFSET_RECOVERY) {
        duty_recovery_received(d, message);
        return;
    }
    if (raft_actor_is_blank(d->replica.actor)) {
        return;
    }
    if (message->type == RAFT_MEMBERS) {
        duty_members_forwarded(d, message, now_us);
    } else if (message->type == RAFT_MEMBERS_REPLY) {
        duty_members_replied(d, message);
    } else if (message->type == RAFT_SEQUENCE && d->replica.revisions->on) {
        duty_sequencer_received(d, message);
    } else if (message->type == RAFT_RELAY) {
        duty_calls_received(d, message);
    } else if (message->type == RAFT_PING) {
        duty_sickness_received(d, message);
    }
}

static void take_peer_up(struct cluster_duties *d, const struct raft_peer_up *up, uint64_t now_us)
{
    uint64_t since_us =
        raft_peers_connected_since_us(d->replica.peers, up->hello.member_id); /* a hello may be repeated */
    duty_rivals_peer_up(d, up);
    size_t slot = duty_peers_up(&d->peers, up);
    if (slot != SIZE_MAX) {
        raft_peers_at(d->replica.peers, slot)->since_us = MIN(since_us, now_us);
        d->bootstrap_dirty = true;
        duty_identity_remember(d, &up->hello);
        duty_groups_up(d, up);
        duty_clocks_hurry(d);
        duty_sickness_peer_up(d, up->hello.member_id);
        duty_reports_find_blocked(d);
        raft_actor_peer_up(d->replica.actor, up->hello.member_id, now_us);
    }
}

static void take_peer_down(struct cluster_duties *d, const struct raft_peer_down *down, uint64_t now_us)
{
    duty_groups_down(d, down); /* the data groups are told even if group 0 knew it already */
    if (raft_peers_down(d->replica.peers, down)) {
        duty_peers_lost(&d->peers);
        duty_reports_find_blocked(d);
        /* Bad links break connections to healthy members too. Then duty_sickness.c waits for a witness. */
        const struct sickness_state *own = &d->sickness.state;
        if (own->standing == STANDING_SENDS_AWAY && own->sickness.kind < SICK_LINK) {
            d->peers_lost++;
            duty_status_tell(d);
        }
        cluster_clock_forget(&d->clocks.clock, down->member_id); /* it may return with another clock */
        duty_clocks_hurry(d);
        d->bootstrap_dirty = true; /* a cluster is created only while all members are connected */
        raft_actor_step(d->replica.actor,
                        &(struct raft_event){.type = RAFT_EVENT_PEER_DOWN, .now_us = now_us, .peer = down->member_id});
    }
}

static void take_change(struct cluster_duties *d, const struct raft_change_members *m, uint64_t now_us)
{
    if (duty_strict_allows(d, &m->request, now_us)) {
        raft_members_take(d->replica.actor, m);
    } else {
        raft_actor_refuse(d->replica.actor, m->request_id, ERR_UNHEALTHY);
    }
}

/* Other nodes may hear of a new cluster once its first configuration is on disk. */
static void take_durable(struct cluster_duties *d, uint64_t sequence)
{
    if (d->bootstrap_pending && d->bootstrap_sequence != 0 && sequence >= d->bootstrap_sequence) {
        d->bootstrap_pending = false;
        duty_identity_announce(d);
    }
}

static void add_metrics(struct cluster_duties *d, struct node_metrics *metrics)
{
    raft_status(d->replica.core, &metrics->raft);
    metrics->configuration = *raft_settled_configuration(d->replica.core);
    metrics->space = d->space;
    duty_backups_view(d, &metrics->backup);
    duty_backups_service(d, &metrics->backup_service);
    memcpy(metrics->cluster, d->replica.config->cluster, sizeof(metrics->cluster));
    memcpy(metrics->node, d->replica.config->node, sizeof(metrics->node));
    metrics->low_space_bytes = d->replica.config->store.low_space_bytes;
    raft_status_add_counters(d->replica.actor, metrics);
    raft_pilot_report(d->replica.actor, d->now_us, &metrics->report);
    metrics->raft.cluster_low_space = metrics->raft.cluster_low_space || d->stuck.full_count > 0;
    duty_sickness_report(d, &metrics->sickness);
    duty_reports_outlook(d, &metrics->outlook);
    duty_rivals_metrics(d, metrics);
    duty_peers_metrics(&d->peers, metrics);
    duty_alarms_visit(d, metrics);
}

void duties_add_status(const struct cluster_duties *d, struct node_status *status)
{
    status->raft.cluster_low_space = status->raft.cluster_low_space || d->stuck.full_count > 0;
    duty_reports_outlook(d, &status->outlook);
    duty_sickness_report(d, &status->sickness);
    duty_backups_view(d, &status->backup);
    if (d->replica.pilot->leads) {
        status->plan = d->plan;
    }
}

/* A `break` passes the message on to the replica, which also frees those that it does not use. */
void duties_handle(struct cluster_duties *d, struct msg *m, uint64_t now_us)
{
    d->now_us = now_us;
    switch ((enum raft_kind)m->kind) {
    case RAFT_PEER_UP:
        take_peer_up(d, (const struct raft_peer_up *)m, now_us);
        msg_free_base(&m);
        return;
    case RAFT_PEER_DOWN:
        take_peer_down(d, (const struct raft_peer_down *)m, now_us);
        msg_free_base(&m);
        return;
    case RAFT_CHANGE_MEMBERS:
        take_change(d, (const struct raft_change_members *)m, now_us);
        msg_free_base(&m);
        return;
    case RAFT_RIVAL:
        duty_rivals_take(d, (const struct raft_rival *)m, now_us);
        msg_free_base(&m);
        return;
    case RAFT_STRANGER:
        duty_peers_stranger(&d->peers, (struct peer_socket *)m);
        d->bootstrap_dirty = true;
        return;
    case RAFT_REPORTS:
        duty_reports_take(d, (struct group_reports *)m);
        return;
    case RAFT_FORWARDED_CALL:
        duty_calls_send(d, (struct forwarded_call *)m);
        return;
    case RAFT_RECOVERY_CALL:
        duty_recovery_send(d, (struct recovery_call *)m);
        return;
    case RAFT_DURABLE: {
        uint64_t sequence = ((const struct raft_durable *)m)->sequence;
        duty_sickness_written(d, ((const struct raft_durable *)m)->write_us);
        raft_actor_handle(d->replica.actor, m, now_us);
        take_durable(d, sequence);
        return;
    }
    case RAFT_RECEIVED:
        take_received(d, &((const struct raft_received *)m)->message, now_us);
        break;
    case RAFT_RELOAD:
        duty_peers_reload(&d->peers, d->replica.config, &((const struct reloaded *)m)->config);
        d->bootstrap_dirty = true;
        break;
    case RAFT_SEEDS:
        if (!raft_actor_is_blank(d->replica.actor) ||
            !bootstrap_awaits_own_name(d->replica.config, (const struct raft_seeds *)m)) {
            duty_peers_seeds(&d->peers, (const struct raft_seeds *)m);
        }
        duty_bootstrap_seeds(d, (const struct raft_seeds *)m, now_us);
        break;
    case RAFT_GROUP:
        duty_groups_add(d, &((const struct group_told *)m)->actors);
        break;
    case RAFT_APPLIED:
        d->rights.applied_index = ((const struct raft_applied *)m)->index;
        d->rights.auth = ((const struct raft_applied *)m)->auth_enabled ? AUTH_SWITCH_ON : AUTH_SWITCH_OFF;
        break;
    case RAFT_SEQUENCER_STATE:
        duty_sequencer_take_state(d, (const struct raft_sequencer_state *)m);
        break;
    case RAFT_TIMES:
        duty_times_take(d, (const struct raft_times *)m);
        duty_backups_take(d, &((const struct raft_times *)m)->backup);
        break;
    case RAFT_BACKUP_WORD:
        duty_backups_take_word(d, (const struct raft_backup_word *)m);
        break;
    case RAFT_WALL_CLOCK:
        duty_clocks_take_own(d, ((const struct client_wall_clock *)m)->offset_us);
        break;
    case RAFT_METRICS:
        add_metrics(d, (struct node_metrics *)m);
        break;
    case RAFT_SPACE:
        d->space = ((const struct raft_space *)m)->usage;
        duty_reports_take_space(d);
        break;
    case RAFT_MAP:
        duty_map_take(d, &((struct groups_map *)m)->map);
        break;
    case RAFT_CONDITION:
        duty_alarms_take(d, &((const struct group_told *)m)->actors);
        break;
    case RAFT_BEHIND:
        duty_sickness_behind(d);
        break;
    case RAFT_CONFIRM:
        duty_sequencer_confirm(d, ((const struct raft_confirm *)m)->group, ((const struct raft_confirm *)m)->number);
        break;
    case RAFT_RECOVERY_ORDER:
    case RAFT_CONFIRMED:
    case RAFT_NODE_VIEW:
    case RAFT_STANDINGS:
    case RAFT_SCANNED:
    case RAFT_HASHED:
    case RAFT_CHECKSUMS:
    case RAFT_CHECK_STATE:
    case RAFT_PROPOSE:
    case RAFT_READ:
    case RAFT_STATUS:
    case RAFT_LOG_ENTRIES:
    case RAFT_KV_DURABLE:
    case RAFT_TICK:
    case RAFT_PROBE:
    case RAFT_SNAPSHOT_READY:
    case RAFT_SNAPSHOT_CHUNK:
    case RAFT_CHUNK_TAKEN:
    case RAFT_INSTALLED:
    case RAFT_REMOVED:
    case RAFT_RENEW:
    case RAFT_IDENTITY:
    case RAFT_PLACEMENT:
    case RAFT_ENDS:
    case RAFT_REPORT:
        break;
    }
    raft_actor_handle(d->replica.actor, m, now_us);
}

/* ---- a round -------------------------------------------------------------------------------------- */

/* Runs after the core's FLUSH, before any of its effects is carried out. */
static void before_sending(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us)
{
    bool doubt_changed = duty_rights_flush(d, status, now_us);
    if (duty_port_flush(d, status, now_us) || doubt_changed) {
        raft_status_touch(d->replica.actor);
    }
    duty_groups_view(d, status); /* before a vote leaves, or the groups could vouch for a replaced sequencer */
    duty_majority_flush(d, status, now_us);
    if (raft_configuration(d->replica.core)->feature_level != d->announced_feature_level && !d->bootstrap_pending) {
        duty_identity_announce(d); /* a node of an older version may just have taken a member's place */
    }
    if (d->bootstrap_pending && d->bootstrap_sequence == 0 && d->replica.effects->has_persist) {
        d->bootstrap_sequence = d->replica.effects->persist.sequence;
    }
}

uint64_t duties_deadline_us(const struct cluster_duties *d)
{
    if (d == NULL) {
        return UINT64_MAX;
    }
    uint64_t at_us = MIN(d->majority.look_at_us, d->look_for_peers_us);
    at_us = MIN(at_us, d->rivals.look_at_us);
    if (raft_actor_is_blank(d->replica.actor) && !d->quiet_seen) {
        at_us = MIN(at_us, d->quiet_at_us);
    }
    if (d->rights.in_doubt) {
        at_us = MIN(at_us, d->rights.leader_due_us);
    }
    at_us = MIN(at_us, duty_clocks_deadline_us(&d->clocks));
    if (!raft_actor_is_blank(d->replica.actor)) {
        at_us = MIN(at_us, d->sickness.tick_us);
    }
    if (d->times.waits) {
        at_us = MIN(at_us, d->times.next_us);
    }
    return d->port_confirmed ? at_us : MIN(at_us, d->port_confirm_by_us);
}

void duties_at(struct cluster_duties *d, enum round_point point, const struct raft_status *status, uint64_t now_us)
{
    switch (point) {
    case ROUND_BEGINS:
        d->now_us = now_us;
        duty_bootstrap_consider(d, now_us);
        duty_rivals_flush(d, now_us);
        d->look_for_peers_us = duty_peers_look(&d->peers, now_us);
        duty_clocks_flush(d, now_us);
        if (!raft_actor_is_blank(d->replica.actor)) {
            duty_sickness_flush(d, now_us);
        }
        break;
    case ROUND_AFTER_PROPOSALS:
        duty_map_flush(d, now_us);
        break;
    case ROUND_AFTER_MEMBERS:
        if (!raft_actor_is_blank(d->replica.actor)) {
            duty_members_look(d, status, now_us);
        }
        break;
    case ROUND_BEFORE_CORE:
        if (d->replica.revisions->on) {
            duty_sequencer_flush(d, now_us);
        }
        duty_times_flush(d, now_us);
        break;
    case ROUND_BEFORE_SENDING:
        before_sending(d, status, now_us);
        break;
    }
}

bool duties_need_round(const struct cluster_duties *d)
{
    return d != NULL && (sequencer_can_answer(&d->sequencer) || d->replica.revisions->confirm.has_news);
}
