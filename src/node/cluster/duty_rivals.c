/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_rivals.c: carries out what rivals.h decides. It wakes a dormant cluster, and tells duty_port.c and the operator
 * when this node must yield to a rival.
 *
 * A dormant cluster needs evidence that it has no rival. Either all listed members have connected, or it has waited
 * long enough for a running node to answer or call. A node that accepts the connection and then stays silent may be a
 * frozen rival, so it keeps the cluster dormant, too.
 */
#include "duties_state.h"

#include <stdio.h>
#include <string.h>

/* A running node is met within this many election timeouts: one each for the pause, the dial and the handshake. */
#define MEET_TIMEOUTS 3

static uint64_t meet_us(const struct cluster_duties *d)
{
    return MEET_TIMEOUTS * 1000 * (uint64_t)d->replica.config->raft.election_timeout_ms;
}

void duty_rivals_init(struct cluster_duties *d, uint64_t now_us)
{
    struct duty_rivals *r = &d->rivals;
    r->met_us = now_us + meet_us(d);
    r->look_at_us = UINT64_MAX;
    if (d->replica.own->dormant) {
        struct raft_status status;
        raft_status(d->replica.core, &status);
        r->founding_index = status.last_log_index;
        log_event(LOG_NOTICE, "checking for another cluster",
                  "reason=\"this node was restored or recovered, and serves only if no other member has data\"");
    }
}

/* An empty node has nothing to lose. It took the id of the old cluster from a member that was not wiped yet. */
static void leave_old_cluster(struct cluster_duties *d, const char *told_by)
{
    struct raft_status status;
    raft_status(d->replica.core, &status);
    if (d->replica.own->empty && status.last_log_index == 0) {
        raft_actor_renew(d->replica.actor, told_by, 0, true);
    }
}

void duty_rivals_take(struct cluster_duties *d, const struct raft_rival *m, uint64_t now_us)
{
    struct duty_rivals *r = &d->rivals;
    if (m->rival.cluster_id != 0) {
        rivals_note(&r->met, m->node, m->rival, d->replica.own->dormant, now_us + meet_us(d));
    } else if (m->is_empty) {
        rivals_forget(&r->met, m->node);
    }
    if (m->rival.is_successor && !m->rival.dormant) {
        leave_old_cluster(d, m->node);
    }
    r->is_doubted = r->is_doubted || m->as_clone;
    if (m->peer_index == SIZE_MAX) {
        return;
    }
    ASSERT(m->peer_index < PEER_SLOTS_MAX);
    r->unanswered[m->peer_index] = m->unanswered;
    if (m->timed_out && !r->silence_logged) {
        r->silence_logged = true;
        log_event(LOG_WARNING, "waiting for a member that does not respond",
                  "peer=%s reason=\"it accepts connections, so it may still run the old cluster\" next=\"stop it\"",
                  m->node);
    }
}

void duty_rivals_peer_up(struct cluster_duties *d, const struct raft_peer_up *up)
{
    struct duty_rivals *r = &d->rivals;
    ASSERT(up->peer_index < PEER_SLOTS_MAX);
    r->unanswered[up->peer_index] = false;
    rivals_forget(&r->met, up->hello.name);
    rivals_forget(&r->met, duty_peers_name(&d->peers, up->peer_index));
}

bool duty_rivals_are_excluded(const struct cluster_duties *d)
{
    /* The first slots are those of the listed members. */
    for (size_t i = 0; i + 1 < d->replica.config->member_count; i++) {
        if (i >= d->replica.peers->count || !d->replica.peers->heard[i].heard) {
            return false;
        }
    }
    return !config_finds_others(d->replica.config);
}

bool duty_rivals_allow_clients(const struct cluster_duties *d, uint64_t now_us)
{
    const struct duty_rivals *r = &d->rivals;
    /* A recovered node applies its old log before the entry that raises the revision. */
    if (d->replica.own->dormant || r->yield != YIELD_NOT || d->rights.applied_index < r->founding_index) {
        return false;
    }
    /* A rival that has served while this node was down needs time to meet it, and to yield. */
    for (size_t i = 0; i < r->met.count && now_us < r->met_us; i++) {
        if (!r->met.items[i].rival.dormant) {
            return false;
        }
    }
    return true;
}

static bool may_wake(const struct cluster_duties *d, uint64_t now_us)
{
    const struct duty_rivals *r = &d->rivals;
    for (size_t i = 0; i < PEER_SLOTS_MAX; i++) {
        if (r->unanswered[i] && d->peers.slots.items[i].used) {
            return false;
        }
    }
    /* A node that is listed alone learns of other members only when they call. */
    bool all_have_answered = d->replica.config->member_count > 1 && duty_rivals_are_excluded(d);
    return r->met.count == 0 && (all_have_answered || now_us >= r->met_us);
}

static bool may_be_clone(const struct cluster_duties *d)
{
    const struct duty_rivals *r = &d->rivals;
    uint64_t id = d->replica.own->member_id;
    return r->is_doubted && !r->was_called && configuration_pair_is_quorum(raft_configuration(d->replica.core), id, id);
}

static struct rivals_verdict judge(const struct cluster_duties *d)
{
    struct rivals_own own = {.dormant = d->replica.own->dormant,
                             .may_be_clone = may_be_clone(d),
                             .configuration = raft_configuration(d->replica.core),
                             .listed_count = d->replica.config->member_count,
                             .connected_count = 1};
    for (size_t i = 0; i < d->replica.peers->count; i++) {
        const struct heard_peer *p = &d->replica.peers->heard[i];
        own.connected_count += p->heard && p->hello.cluster_id == d->replica.own->cluster_id;
    }
    return rivals_judge(&d->rivals.met, &own);
}

static void take_verdict(struct cluster_duties *d, struct rivals_verdict verdict)
{
    struct duty_rivals *r = &d->rivals;
    char reason[RIVAL_TEXT_MAX + 1];
    if (verdict.yield == r->yield) {
        return;
    }
    r->yield = verdict.yield;
    raft_status_touch(d->replica.actor);
    if (verdict.yield == YIELD_NOT) {
        r->why[0] = '\0';
        log_event(LOG_NOTICE, "no second cluster any more", "cluster_id=%016" PRIx64, d->replica.own->cluster_id);
        return;
    }
    r->has_yielded = true;
    rivals_reason(verdict, reason);
    const char *advice = rivals_advice(verdict.yield);
    (void)snprintf(r->why, sizeof(r->why), "%.400s. %s", reason, advice);
    log_event(LOG_ERROR, "not serving beside a second cluster", "cluster_id=%016" PRIx64 " reason=\"%s\" next=\"%s\"",
              d->replica.own->cluster_id, reason, advice);
}

void duty_rivals_flush(struct cluster_duties *d, uint64_t now_us)
{
    struct duty_rivals *r = &d->rivals;
    if (r->met.count == 0 && r->yield == YIELD_NOT && !d->replica.own->dormant && !may_be_clone(d)) {
        r->look_at_us = UINT64_MAX;
        return; /* this is called after each batch of messages, so it must be cheap */
    }
    r->look_at_us = rivals_expire(&r->met, now_us);
    take_verdict(d, judge(d));
    if (d->replica.own->dormant && may_wake(d, now_us)) {
        ASSERT(r->yield == YIELD_NOT);
        if (r->has_yielded) { /* the start repeats the jump of the revision (recover.h) */
            actor_start_again(LOG_NOTICE, "restarting to serve", "the other cluster may have used later revisions");
        }
        d->replica.own->dormant = false;
        raft_actor_step(d->replica.actor, &(struct raft_event){.type = RAFT_EVENT_WAKE, .now_us = now_us});
    }
    bool unjoinable = d->replica.own->dormant || r->yield == YIELD_TO_SUCCESSOR;
    if (unjoinable != d->replica.own->unjoinable) {
        d->replica.own->unjoinable = unjoinable;
        duty_identity_announce(d);
    }
    if (now_us < r->met_us) {
        r->look_at_us = MIN(r->met_us, r->look_at_us);
    }
}

void duty_rivals_metrics(const struct cluster_duties *d, struct node_metrics *metrics)
{
    const struct rivals *met = &d->rivals.met;
    if (met->count > 0) {
        metrics->rival_cluster_id = met->items[0].rival.cluster_id;
        memcpy(metrics->rival_node, met->items[0].node, sizeof(metrics->rival_node));
    }
}
