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

static uint64_t meet_us(const struct raft_actor *a)
{
    return MEET_TIMEOUTS * 1000 * (uint64_t)a->config.raft.election_timeout_ms;
}

void duty_rivals_init(struct raft_actor *a, uint64_t now_us)
{
    struct duty_rivals *d = &a->duties->rivals;
    d->met_us = now_us + meet_us(a);
    d->look_at_us = UINT64_MAX;
    if (a->own.dormant) {
        struct raft_status status;
        raft_status(a->core, &status);
        d->founding_index = status.last_log_index;
        log_event(LOG_NOTICE, "checking for another cluster",
                  "reason=\"this node was restored or recovered, and serves only if no other member has data\"");
    }
}

/* An empty node has nothing to lose. It took the id of the old cluster from a member that was not wiped yet. */
static void leave_old_cluster(struct raft_actor *a, const char *told_by)
{
    struct raft_status status;
    raft_status(a->core, &status);
    if (a->own.empty && status.last_log_index == 0) {
        raft_actor_renew(a, told_by, 0, true);
    }
}

void duty_rivals_take(struct raft_actor *a, const struct raft_rival *m, uint64_t now_us)
{
    struct duty_rivals *d = &a->duties->rivals;
    if (m->rival.cluster_id != 0) {
        rivals_note(&d->met, m->node, m->rival, a->own.dormant, now_us + meet_us(a));
    } else if (m->is_empty) {
        rivals_forget(&d->met, m->node);
    }
    if (m->rival.is_successor && !m->rival.dormant) {
        leave_old_cluster(a, m->node);
    }
    d->is_doubted = d->is_doubted || m->as_clone;
    if (m->peer_index == SIZE_MAX) {
        return;
    }
    ASSERT(m->peer_index < PEER_SLOTS_MAX);
    d->unanswered[m->peer_index] = m->unanswered;
    if (m->timed_out && !d->silence_logged) {
        d->silence_logged = true;
        log_event(LOG_WARNING, "waiting for a member that does not respond",
                  "peer=%s reason=\"it accepts connections, so it may still run the old cluster\" next=\"stop it\"",
                  m->node);
    }
}

void duty_rivals_peer_up(struct raft_actor *a, const struct raft_peer_up *up)
{
    struct duty_rivals *d = &a->duties->rivals;
    ASSERT(up->peer_index < PEER_SLOTS_MAX);
    d->unanswered[up->peer_index] = false;
    rivals_forget(&d->met, up->hello.name);
    rivals_forget(&d->met, duty_peers_name(&a->duties->peers, up->peer_index));
}

bool duty_rivals_are_excluded(const struct raft_actor *a)
{
    for (size_t i = 0; i + 1 < a->config.member_count; i++) { /* the first slots are those of the listed members */
        if (i >= a->peers.count || !a->peers.heard[i].heard) {
            return false;
        }
    }
    return !config_finds_others(&a->config);
}

bool duty_rivals_allow_clients(const struct raft_actor *a, uint64_t now_us)
{
    const struct duty_rivals *d = &a->duties->rivals;
    /* A recovered node applies its old log before the entry that raises the revision. */
    if (a->own.dormant || d->yield != YIELD_NOT || a->duties->rights.applied_index < d->founding_index) {
        return false;
    }
    /* A rival that has served while this node was down needs time to meet it, and to yield. */
    for (size_t i = 0; i < d->met.count && now_us < d->met_us; i++) {
        if (!d->met.items[i].rival.dormant) {
            return false;
        }
    }
    return true;
}

static bool may_wake(const struct raft_actor *a, uint64_t now_us)
{
    const struct duty_rivals *d = &a->duties->rivals;
    for (size_t i = 0; i < PEER_SLOTS_MAX; i++) {
        if (d->unanswered[i] && a->duties->peers.slots.items[i].used) {
            return false;
        }
    }
    /* A node that is listed alone learns of other members only when they call. */
    bool all_have_answered = a->config.member_count > 1 && duty_rivals_are_excluded(a);
    return d->met.count == 0 && (all_have_answered || now_us >= d->met_us);
}

static bool may_be_clone(const struct raft_actor *a)
{
    const struct duty_rivals *d = &a->duties->rivals;
    uint64_t id = a->own.member_id;
    return d->is_doubted && !d->was_called && configuration_pair_is_quorum(raft_configuration(a->core), id, id);
}

static struct rivals_verdict judge(const struct raft_actor *a)
{
    struct rivals_own own = {.dormant = a->own.dormant,
                             .may_be_clone = may_be_clone(a),
                             .configuration = raft_configuration(a->core),
                             .listed_count = a->config.member_count,
                             .connected_count = 1};
    for (const struct heard_peer *p = a->peers.heard; p < a->peers.heard + a->peers.count; p++) {
        own.connected_count += p->heard && p->hello.cluster_id == a->own.cluster_id;
    }
    return rivals_judge(&a->duties->rivals.met, &own);
}

static void take_verdict(struct raft_actor *a, struct rivals_verdict verdict)
{
    struct duty_rivals *d = &a->duties->rivals;
    char reason[RIVAL_TEXT_MAX + 1];
    if (verdict.yield == d->yield) {
        return;
    }
    d->yield = verdict.yield;
    a->effects.state_changed = true;
    if (verdict.yield == YIELD_NOT) {
        d->why[0] = '\0';
        log_event(LOG_NOTICE, "no second cluster any more", "cluster_id=%016" PRIx64, a->own.cluster_id);
        return;
    }
    d->has_yielded = true;
    rivals_reason(verdict, reason);
    const char *advice = rivals_advice(verdict.yield);
    (void)snprintf(d->why, sizeof(d->why), "%.400s. %s", reason, advice);
    log_event(LOG_ERROR, "not serving beside a second cluster", "cluster_id=%016" PRIx64 " reason=\"%s\" next=\"%s\"",
              a->own.cluster_id, reason, advice);
}

void duty_rivals_flush(struct raft_actor *a, uint64_t now_us)
{
    struct duty_rivals *d = &a->duties->rivals;
    if (d->met.count == 0 && d->yield == YIELD_NOT && !a->own.dormant && !may_be_clone(a)) {
        d->look_at_us = UINT64_MAX;
        return; /* this is called after each batch of messages, so it must be cheap */
    }
    d->look_at_us = rivals_expire(&d->met, now_us);
    take_verdict(a, judge(a));
    if (a->own.dormant && may_wake(a, now_us)) {
        ASSERT(d->yield == YIELD_NOT);
        if (d->has_yielded) { /* the start repeats the jump of the revision (recover.h) */
            actor_start_again(LOG_NOTICE, "restarting to serve", "the other cluster may have used later revisions");
        }
        a->own.dormant = false;
        raft_actor_step(a, &(struct raft_event){.type = RAFT_EVENT_WAKE, .now_us = now_us});
    }
    bool unjoinable = a->own.dormant || d->yield == YIELD_TO_SUCCESSOR;
    if (unjoinable != a->own.unjoinable) {
        a->own.unjoinable = unjoinable;
        duty_identity_announce(a);
    }
    if (now_us < d->met_us) {
        d->look_at_us = MIN(d->met_us, d->look_at_us);
    }
}

void duty_rivals_metrics(const struct raft_actor *a, struct node_metrics *metrics)
{
    const struct rivals *met = &a->duties->rivals.met;
    if (met->count > 0) {
        metrics->rival_cluster_id = met->items[0].rival.cluster_id;
        memcpy(metrics->rival_node, met->items[0].node, sizeof(metrics->rival_node));
    }
}
