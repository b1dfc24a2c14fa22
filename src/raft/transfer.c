/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transfer.c: a leader hands leadership to another member, so that a planned restart costs a round trip instead of an
 * election timeout. Thesis §3.10.
 *
 *  1. The leader stops accepting proposals and sends the target everything that it has.
 *  2. It sends timeout_now to the target, once.
 *  3. The target stands for election at once, without a pre-vote. Its requests say that the leader asked for it, so
 *     that voters that hear the leader do not ignore them (trap 6).
 *  4. If the target has not taken over within an election timeout, the leader accepts proposals again (trap 50).
 *
 * timeout_now names the leader's last entry. A target that has received more entries since then knows that the leader
 * has continued, and ignores the message. So does a node in another term or with another leader. A late message can
 * cause an election, but no other harm.
 *
 * A leader gives up its lease for the rest of the term before it sends timeout_now, because the message may arrive at
 * any time (trap 34). Read rounds need no such care: a round is acknowledged in its term or not at all.
 *
 * Invariants
 *  1. transfer_target is set only while this node leads, and is never this node.
 *  2. While it is set, the leader's log does not grow.
 */
#include "raft_internal.h"

static bool can_lead(const struct raft *r, uint64_t id)
{
    const struct configuration *c = membership_current(r);
    int at = configuration_find(c, id);
    const struct progress *p = replication_find(r, id);
    if (id == r->lost_peer && !r->lost_peer_is_back) {
        return false; /* its last answers may have come after the news of its connection */
    }
    return at >= 0 && c->members[at].voter_incoming && p != NULL && p->state == PROGRESS_REPLICATE &&
           !p->voting_suspended && !p->lacks_table && disk_health_works(r, p) &&
           r->now_us - p->last_heard_us < r->election_timeout_us;
}

/* The member whose log is closest to ours. 0: none can lead. */
static uint64_t best_target(const struct raft *r)
{
    const struct progress *best = NULL;
    for (size_t i = 0; i < r->progress_count; i++) {
        const struct progress *p = &r->progress[i];
        if (can_lead(r, p->id) && (best == NULL || p->match_index > best->match_index)) {
            best = p;
        }
    }
    return best == NULL ? 0 : best->id;
}

void transfer_request(struct raft *r, struct raft_event *event)
{
    uint64_t target = event->transfer.target;
    event->transfer.error = OK;
    if (r->role != RAFT_LEADER) {
        event->transfer.error = r->leader == 0 ? ERR_NO_LEADER : ERR_NOT_LEADER;
        return;
    }
    if (target == r->id) {
        return;
    }
    if (r->transfer_target != 0) {
        /* A transfer is under way, and timeout_now cannot be taken back. */
        bool same = target == 0 || target == r->transfer_target;
        event->transfer.error = same ? OK : ERR_LEADER_CHANGED;
        return;
    }
    target = target == 0 ? best_target(r) : target;
    if (target == 0 || !can_lead(r, target)) {
        event->transfer.error = ERR_BAD_TRANSFEREE;
        return;
    }
    r->transfer_target = target;
    r->timeout_now_sent = false;
    r->transfer_deadline_us = r->now_us + r->election_timeout_us;
}

void transfer_stop(struct raft *r)
{
    r->transfer_target = 0;
    r->timeout_now_sent = false;
    r->transfer_deadline_us = 0;
}

static void send_timeout_now(struct raft *r, uint64_t target, struct raft_effects *out)
{
    leader_lease_give_up(r);
    struct raft_message m = {
        .type = RAFT_TIMEOUT_NOW,
        .to = target,
        .term = r->current_term,
        .last_log_index = r->log.last_index,
    };
    raft_effects_send(r, out, &m);
}

void transfer_flush(struct raft *r, struct raft_effects *out)
{
    ASSERT(r->role == RAFT_LEADER);
    if (r->transfer_target == 0) {
        return;
    }
    if (r->now_us >= r->transfer_deadline_us || !can_lead(r, r->transfer_target)) {
        transfer_stop(r);
        return;
    }
    const struct progress *p = replication_find(r, r->transfer_target);
    if (!r->timeout_now_sent && p->match_index == r->log.last_index) {
        r->timeout_now_sent = true;
        send_timeout_now(r, r->transfer_target, out);
    }
}

/* If a member is ready, the cluster need not wait for an election timeout. This leader cannot wait for the
 * acknowledgement of its last entries, so it is enough that they were sent. A target that lacks them ignores the
 * message. */
void transfer_leave(struct raft *r, struct raft_effects *out)
{
    ASSERT(r->role == RAFT_LEADER);
    uint64_t target = best_target(r);
    if (target != 0 && replication_find(r, target)->next_index > r->log.last_index) {
        send_timeout_now(r, target, out);
    }
}

void transfer_on_timeout_now(struct raft *r, const struct raft_message *m)
{
    ASSERT(m->term == r->current_term);
    if (r->role != RAFT_FOLLOWER || m->from != r->leader || !election_may_campaign(r) ||
        m->last_log_index != r->log.last_index) {
        return;
    }
    election_campaign_for_transfer(r);
}

uint64_t transfer_deadline_us(const struct raft *r)
{
    return r->transfer_target == 0 ? UINT64_MAX : r->transfer_deadline_us;
}
