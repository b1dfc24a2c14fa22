/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_recovery.c: carries the orders of a recovery to other members, and their reports back (struct recovery_call). It
 * needs no leader. It also removes the members that a recovery gives up, if group 0 still has a quorum.
 *
 * Each order or report travels as one RAFT_RELAY to group 0. Its offset tells it from those of duty_calls.c.
 */
#include "duties_state.h"

#include "node/request/answers.h"

static void send_to_member(struct cluster_duties *d, const struct recovery_call *m, struct buffer *content)
{
    struct raft_message message = {.type = RAFT_RELAY,
                                   .from = d->replica.own->member_id,
                                   .to = m->member,
                                   .offset = RELAY_OFFSET_RECOVERY,
                                   .session_id = m->request_id,
                                   .total_bytes = m->boot_id,
                                   .from_server = m->is_answer,
                                   .chunk = {.data = content->data, .size = content->size}};
    ASSERT(content->size <= SNAPSHOT_CHUNK_BYTES_MAX);
    *content = (struct buffer){0};
    raft_peers_send(d->replica.peers, &message);
}

static void deliver_report(const struct cluster_duties *d, uint64_t request_id, struct view encoded)
{
    struct result *result = result_create();
    result_set_message(result, encoded);
    answer_result(d->replica.to, request_id, &result, 0);
}

static void send_report(struct cluster_duties *d, struct recovery_call *m)
{
    struct buffer encoded = {0};
    replica_report_encode(&m->report, &encoded);
    if (encoded.size > SNAPSHOT_CHUNK_BYTES_MAX) { /* the receiver then plans with its own map */
        bytes_free(&m->report.map);
        encoded.size = 0;
        replica_report_encode(&m->report, &encoded);
    }
    if (m->member == d->replica.own->member_id) {
        deliver_report(d, m->request_id, view_of(encoded.data, encoded.size));
    } else {
        send_to_member(d, m, &encoded);
    }
    buffer_free(&encoded);
}

static void note_connections(const struct cluster_duties *d, struct replica_report *report)
{
    const struct configuration *c = raft_configuration(d->replica.core);
    for (size_t i = 0; i < c->count; i++) {
        size_t slot = peer_slots_find(&d->peers.slots, c->members[i].name);
        if (raft_actor_hello(d->replica.actor, c->members[i].id) != NULL) {
            report->connected |= UINT64_C(1) << i;
        } else if (slot < d->replica.peers->count && d->replica.peers->heard[slot].heard) {
            report->replaced |= UINT64_C(1) << i;
        }
    }
}

static enum report_finding remove_members(struct cluster_duties *d, const struct recovery_order *order)
{
    struct configuration *target = mem_dup(raft_configuration(d->replica.core), sizeof(*target));
    for (size_t i = 0; i < order->gone_count; i++) {
        int at = configuration_find(target, order->gone[i]);
        if (at >= 0) {
            configuration_drop(target, (size_t)at);
        }
    }
    target->feature_level = MAX(target->feature_level, FEATURE_LEVEL_0_6);
    target->policy.paused = false; /* or the groups would not get their replicas back */
    enum err error =
        configuration_is_joint(target) ? ERR_CHANGE_PENDING : duty_members_propose(d, target, false, d->now_us);
    if (error == OK) {
        log_event(LOG_WARNING, "recovery removes unreachable members", "count=%zu", order->gone_count);
    }
    mem_free(target);
    return error == OK ? REPORT_FOUND : REPORT_UNSURE;
}

static bool is_any_connected(const struct cluster_duties *d, const struct recovery_order *order)
{
    bool is_connected = false;
    for (size_t i = 0; i < order->gone_count; i++) {
        is_connected = is_connected || raft_actor_hello(d->replica.actor, order->gone[i]) != NULL;
    }
    return is_connected;
}

/* The message moves. */
static void carry_out(struct cluster_duties *d, struct recovery_call *m)
{
    m->report.member_id = d->replica.own->member_id;
    if (is_any_connected(d, &m->order)) {
        recovery_call_answer(d->replica.to, m, REPORT_UNSURE);
    } else if (m->order.kind == ORDER_REMOVE) {
        recovery_call_answer(d->replica.to, m, remove_members(d, &m->order));
    } else if (m->order.group == GROUP_DEFAULT) {
        note_connections(d, &m->report);
        m->base.kind = RAFT_RECOVERY_ORDER;
        raft_actor_handle(d->replica.actor, &m->base, d->now_us);
    } else {
        m->base.kind = GROUPS_RECOVERY_ORDER;
        ACTOR_SEND(d->replica.to->groups, m);
    }
}

void duty_recovery_send(struct cluster_duties *d, struct recovery_call *m)
{
    uint64_t own_id = d->replica.own->member_id;
    const struct peer_hello *hello = raft_peers_hello(d->replica.peers, m->member);
    if (m->is_answer) {
        send_report(d, m);
    } else if (m->member == 0 || m->member == own_id) {
        m->member = own_id;
        carry_out(d, m);
        return;
    } else if (hello == NULL || hello->feature_level < FEATURE_LEVEL_0_6) {
        m->report.member_id = m->member;
        m->report.finding = hello == NULL ? REPORT_NOT_CONNECTED : REPORT_TOO_OLD;
        m->member = own_id;
        send_report(d, m);
    } else {
        struct buffer encoded = {0};
        recovery_order_encode(&m->order, &encoded);
        m->boot_id = d->replica.own->boot_id;
        send_to_member(d, m, &encoded);
    }
    MSG_FREE(m);
}

void duty_recovery_received(struct cluster_duties *d, const struct raft_message *message)
{
    if (message->to != d->replica.own->member_id) {
        return;
    }
    if (message->from_server) {
        if (message->total_bytes == d->replica.own->boot_id) {
            deliver_report(d, message->session_id, bytes_view(&message->chunk));
        }
        return;
    }
    /* Nodes that wait to be admitted are connected, too, and must not change anything. But this node may be too far
     * behind to know that the sender is a member, so it answers every survey. */
    bool from_member = configuration_find(raft_configuration(d->replica.core), message->from) >= 0;
    struct recovery_call *m = recovery_call_new(message->from, message->session_id);
    m->boot_id = message->total_bytes;
    if (recovery_order_decode(bytes_view(&message->chunk), &m->order) == OK &&
        (from_member || m->order.kind == ORDER_SURVEY)) {
        carry_out(d, m);
    } else {
        MSG_FREE(m);
    }
}
