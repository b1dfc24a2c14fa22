/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pace.c: a busy leader sends fewer and larger messages. Each message wakes several threads on two nodes, and each one
 * with entries costs a sync. docs/decisions/0005-pace.md has the numbers.
 *
 * A message leaves at once if a client waits for it:
 *  - entries and read rounds for the members that formed the last quorum;
 *  - entries and commits for a member whose own clients write or read.
 *
 * So do the entries that other groups will depend on (RAFT_EVENT_HURRY). Any member may be the only survivor a moment
 * later, and if it lacked them, a recovery would have to take those groups back, too.
 *
 * Every other message needs a token. A member gets one token in each interval of pace_us, and saves up to
 * PACE_TOKENS_MAX. So nothing waits under a light load. If a member of the last quorum falls silent, the others get the
 * entries with their next token, and form the next quorum.
 *
 * With partitions, writes may need a round of group 0. The members outside the last quorum get such a round only if it
 * is still open at the end of the interval.
 *
 * An idle leader sends fewer heartbeats. A member counts as idle when it has needed nothing else for an election
 * timeout, and has answered each heartbeat before the next. Leases, reads by the leader's lease and partitions keep the
 * short interval, because their timing follows the heartbeats.
 *
 * Invariants
 *  1. This file only delays, as a network may. No guarantee of Raft depends on it.
 *  2. Nothing is delayed beyond the end of the current interval.
 */
#include "raft_internal.h"

#define PACE_TOKENS_MAX  4
#define PACE_BATCH_BYTES (256 * 1024) /* so many bytes of entries are worth a message of their own */

/* False: none is left, and a tick will bring the next one. */
static bool take_token(struct raft *r, struct progress *p)
{
    uint64_t interval = r->now_us / r->pace_us;
    if (p->tokens_full_at >= interval + PACE_TOKENS_MAX) {
        r->pace_deadline_us = (interval + 1) * r->pace_us;
        return false;
    }
    p->tokens_full_at = raft_max(p->tokens_full_at, interval) + 1;
    return true;
}

/* A leader that hands over or leaves may have no later flush. */
static bool is_paced(const struct raft *r)
{
    return r->pace_us != 0 && r->transfer_target == 0 && !change_leader_is_out(r);
}

static bool has_full_batch(const struct raft *r, uint64_t from)
{
    return from < r->log.memory_first ||
           raft_log_bytes_between(&r->log, from - 1, r->log.last_index) >= PACE_BATCH_BYTES;
}

/* False: the round waits for the end of the interval. Most rounds are confirmed before. */
static bool is_round_due(struct raft *r, struct progress *p)
{
    if (p->round_due_us == 0) {
        p->round_due_us = (r->now_us / r->pace_us + 1) * r->pace_us;
    }
    if (r->now_us < p->round_due_us) {
        r->pace_deadline_us = p->round_due_us;
        return false;
    }
    return true;
}

bool pace_lets_send(struct raft *r, struct progress *p)
{
    /* These have deadlines of their own, which only a message moves. */
    bool overdue = r->now_us >= p->heartbeat_due_us || read_index_round_lost(r, p);
    if (!is_paced(r) || p->state != PROGRESS_REPLICATE || overdue || p->next_index <= r->hurried_index) {
        return true;
    }
    bool entries = p->next_index <= r->log.last_index;
    bool round = replication_owes_round(r, p);
    bool commit = replication_owes_commit(r, p);
    bool serves = r->now_us < p->serves_until_us;
    bool awaited =
        (entries && (serves || !p->spare_for_entries)) || (round && !p->spare_for_rounds) || (commit && serves);
    if (awaited || !(entries || round || commit)) {
        return true;
    }
    if (r->partitioned && !entries && !commit) {
        return is_round_due(r, p);
    }
    return (entries && has_full_batch(r, p->next_index)) || take_token(r, p);
}

void pace_committed(struct raft *r)
{
    for (size_t i = 0; i < r->progress_count; i++) {
        r->progress[i].spare_for_entries = r->progress[i].match_index < r->commit_index;
    }
}

void pace_confirmed(struct raft *r)
{
    for (size_t i = 0; i < r->progress_count; i++) {
        r->progress[i].spare_for_rounds = r->progress[i].acked_round < r->confirmed_round;
        r->progress[i].round_due_us = 0;
    }
}

void pace_member_serves(struct raft *r, uint64_t member)
{
    struct progress *p = replication_find(r, member);
    if (p != NULL) {
        p->serves_until_us = r->now_us + r->heartbeat_us;
    }
}

void pace_plan_heartbeat(const struct raft *r, struct progress *p)
{
    bool needed = r->has_leases || r->leader_lease || r->partitioned || r->data_group;
    if (needed || p->match_index < r->log.last_index || p->sent_round < r->read_round ||
        p->acked_sent_us < p->sent_us) {
        p->idle_from_us = r->now_us + r->election_timeout_us;
    }
    if (r->now_us < p->idle_from_us) {
        p->heartbeat_due_us = r->now_us + r->heartbeat_us - (r->data_group ? r->now_us % r->heartbeat_us : 0);
        return;
    }
    /* All idle members are due at the same multiple of the interval, so the leader wakes once. The last heartbeat keeps
     * the usual time for its answer. */
    uint64_t together_us = r->now_us + r->idle_heartbeat_us - r->now_us % r->idle_heartbeat_us;
    p->heartbeat_due_us = raft_max(together_us, r->now_us + r->heartbeat_us);
}
