/* SPDX-License-Identifier: Apache-2.0 */
/*
 * election.c: election timeouts, pre-votes, votes, and changes of role. Raft §5.2 and §5.4.1; pre-votes Thesis §9.6;
 * ignoring vote requests while a leader is alive, and a leader that loses its quorum, Thesis §4.2.3 and §6.2.
 *
 * These rules need each other (traps 4, 5). A pre-vote keeps a disconnected node from raising terms. Voters that hear a
 * leader do not help such a node. A leader that does not hear a majority steps down. A node with an old term gets an
 * explicit answer with the current term. Without it, a pre-candidate that lags or a leader that has been replaced could
 * not continue.
 *
 * Difference from the paper: every attempt begins with a pre-vote, also after a lost election. So a node takes a new
 * term only after a majority has said that it would vote, and a process that was stopped for long asks one harmless
 * question when it continues (trap 9). There are two exceptions: a candidate that the leader has asked to take over
 * (transfer.c), and a node that is the only voter.
 *
 * The kernel closes the connections of a process that dies. So a broken connection to the leader starts an *early
 * election*. It still needs the pre-votes of a majority, which has then lost the leader too. A node that takes part
 * promises nothing for a leader's lease (leader_lease.c).
 *
 * Votes wait for disks. So an attempt does not end while this node writes its vote, and afterwards it lasts longer if
 * that write was slow, or if a vote came too late for the attempt before (trap 49).
 *
 * Invariants
 *  1. Roles change only as `legal_moves` allows.
 *  2. A pre-vote request changes nothing on the node that answers it (trap 3).
 *  3. A candidate counts its own vote, and asks for others, only once that vote is on disk (trap 2).
 */
#include "raft_internal.h"

/* The vote of another node may wait for this many writes of its disk, because a checkpoint takes several syncs. */
#define VOTE_WRITES     6
#define PATIENCE_MAX_US UINT64_C(30000000)

/* [from][to]. A leader becomes a follower before it can stand for election again. A follower becomes a candidate
 * without a pre-vote only if the leader asks it to. */
static const bool legal_moves[4][4] = {
    [RAFT_FOLLOWER] = {[RAFT_FOLLOWER] = true, [RAFT_PRE_CANDIDATE] = true, [RAFT_CANDIDATE] = true},
    [RAFT_PRE_CANDIDATE] = {[RAFT_FOLLOWER] = true, [RAFT_PRE_CANDIDATE] = true, [RAFT_CANDIDATE] = true},
    [RAFT_CANDIDATE] = {[RAFT_FOLLOWER] = true, [RAFT_PRE_CANDIDATE] = true, [RAFT_LEADER] = true},
    [RAFT_LEADER] = {[RAFT_FOLLOWER] = true},
};

static void change_role(struct raft *r, enum raft_role to)
{
    ASSERT(legal_moves[r->role][to]);
    r->role = to;
}

/* ---- timeouts ------------------------------------------------------------------------------------------ */

static bool elects_early(const struct raft *r)
{
    return !r->leader_lease;
}

/* Early attempts end after an election timeout, because the disks or the network may be too slow for them. */
static bool is_hurried(const struct raft *r)
{
    return elects_early(r) && r->lost_peer != 0 && r->now_us < r->lost_at_us + r->election_timeout_us &&
           (r->leader == 0 || r->leader == r->lost_peer);
}

/* All voters lose the leader at the same moment. They stand one after the other, so that they do not split the
 * votes. */
static uint64_t turn_us(const struct raft *r)
{
    const struct configuration *c = membership_current(r);
    uint64_t before = 0;
    for (size_t i = 0; i < c->count; i++) {
        uint64_t id = c->members[i].id;
        before += id < r->id && id != r->lost_peer && configuration_is_voter(c, id) ? 1 : 0;
    }
    return r->heartbeat_us / 5 + before * r->heartbeat_us / 2;
}

/* The last messages of a dead leader may arrive after the news of its connection. One that lives sends another
 * heartbeat. */
static uint64_t next_deadline_us(const struct raft *r)
{
    uint64_t wait_us = r->election_timeout_us + r->election_spread_us;
    return r->now_us + (is_hurried(r) ? raft_min(wait_us, r->heartbeat_us * 3 / 2 + turn_us(r)) : wait_us);
}

void election_peer_down(struct raft *r, uint64_t peer)
{
    if (is_hurried(r) && r->leader != 0 && peer != r->leader) {
        return;
    }
    r->lost_peer = peer;
    r->lost_at_us = r->now_us;
    r->lost_peer_is_back = false;
    if (is_hurried(r)) {
        uint64_t at_us = r->leader == peer ? r->now_us + turn_us(r) : next_deadline_us(r);
        r->election_deadline_us = raft_min(r->election_deadline_us, at_us);
    }
}

uint64_t election_promise_us(const struct raft *r)
{
    return r->vote_guard && !elects_early(r) ? r->election_timeout_us : 0;
}

/* Between one and two election timeouts, drawn again for each attempt, so that split votes do not repeat (Raft §5.2,
 * trap 9). */
static void draw_timeout(struct raft *r)
{
    r->election_spread_us = random_below(&r->random, r->election_timeout_us);
    r->election_deadline_us = next_deadline_us(r);
}

/* This node's vote is on disk. The other nodes get as much time for theirs as the slowest known disk needs. */
static void wait_for_slow_votes(struct raft *r)
{
    uint64_t patience_us = raft_max(VOTE_WRITES * r->disk.write_us, 2 * r->late_vote_us);
    if (r->leader == 0 && patience_us != 0) {
        r->election_deadline_us = next_deadline_us(r) + raft_min(patience_us, PATIENCE_MAX_US);
    }
}

void election_init(struct raft *r, bool restarted)
{
    draw_timeout(r);
    /* Trap 10. A node on its first start has acknowledged no leader, so it may vote at once. */
    r->vote_from_us = restarted ? r->now_us + r->election_timeout_us : 0;
    /* A replica that a move has just added votes only when a leader has filled it. That leader has its new answers
     * then, which promise nothing. */
    if (r->data_group && !r->leader_lease && r->voting_suspended && r->log.last_index == 0) {
        r->vote_from_us = 0;
    }
}

bool election_may_campaign(const struct raft *r)
{
    if (r->dormant) {
        return false;
    }
    return !r->voting_suspended && !r->lacks_table && !membership_is_removed(r) && membership_ever_votes(r) &&
           !disk_health_hangs(r); /* its clients would never hear of a write (trap 49) */
}

void election_leader_heard(struct raft *r, uint64_t leader)
{
    ASSERT(leader != 0);
    ASSERT(r->leader == 0 || r->leader == leader);
    if (r->role != RAFT_FOLLOWER) {
        change_role(r, RAFT_FOLLOWER);
    }
    if (r->leader != leader) {
        r->leader = leader;
        read_index_leader_changed(r);
    }
    if (leader == r->lost_peer && r->lost_peer_is_back) {
        r->lost_peer = 0; /* a new connection alone may come from a restarted node, which does not lead */
    }
    r->last_leader_contact_us = r->now_us;
    r->leader_heard = true;
    r->late_vote_us = 0;
    r->election_deadline_us = next_deadline_us(r);
}

/* A leader's lease begins when it sent the append, which may be later than the time at which this step began. The
 * acknowledgement leaves after this moment, so the promise in it must count from now. */
void election_promise_flush(struct raft *r)
{
    if (r->leader_heard && r->role == RAFT_FOLLOWER) {
        r->last_leader_contact_us = r->now_us;
        r->vote_from_us = raft_max(r->vote_from_us, r->now_us + election_promise_us(r));
        r->election_deadline_us = raft_max(r->election_deadline_us, next_deadline_us(r));
    }
    r->leader_heard = false;
}

bool election_is_sticky(struct raft *r, const struct raft_message *m)
{
    if (m->flag_transfer) {
        return false; /* the leader gave up its lease before it asked for the transfer (trap 34) */
    }
    if (r->vote_guard && r->role != RAFT_LEADER && r->now_us < r->vote_from_us) {
        return true; /* also if a higher term has made this node forget the leader */
    }
    if (r->leader == 0 || is_hurried(r)) {
        return false;
    }
    if (r->role == RAFT_LEADER) {
        return replication_has_quorum_contact(r);
    }
    return r->now_us - r->last_leader_contact_us < r->election_timeout_us;
}

/* ---- roles ----------------------------------------------------------------------------------------------- */

void election_become_follower(struct raft *r, uint64_t term, uint64_t leader)
{
    ASSERT(term >= r->current_term);
    bool was_leader = r->role == RAFT_LEADER;
    if (r->role != RAFT_FOLLOWER) {
        change_role(r, RAFT_FOLLOWER);
    }
    if (term > r->current_term) {
        r->current_term = term;
        r->voted_for = 0;
        r->hard_state_dirty = true;
        follower_forget_leader(r);
    }
    r->leader = leader;
    if (was_leader) {
        replication_stop(r);
        follower_forget_leader(r);
        draw_timeout(r);
    }
    read_index_leader_changed(r);
}

static bool has_voted(void *context, uint64_t id)
{
    const struct raft *r = context;
    for (size_t i = 0; i < r->vote_count; i++) {
        if (r->votes[i] == id) {
            return true;
        }
    }
    return false;
}

static void count_vote(struct raft *r, uint64_t id)
{
    /* Votes of other nodes would not count in the quorum. So the array needs one place for each member. */
    if (!has_voted(r, id) && configuration_find(membership_current(r), id) >= 0) {
        ASSERT(r->vote_count < MEMBERS_MAX);
        r->votes[r->vote_count++] = id;
    }
}

static bool is_elected(struct raft *r)
{
    return configuration_has_quorum(membership_current(r), has_voted, r);
}

static void become_leader(struct raft *r)
{
    change_role(r, RAFT_LEADER);
    r->leader = r->id;
    r->late_vote_us = 0;
    follower_forget_leader(r);
    replication_start(r);
    read_index_leader_changed(r);
}

static void ask(struct raft *r, uint64_t to)
{
    bool pre_vote = r->role == RAFT_PRE_CANDIDATE;
    struct raft_message m = {
        .type = pre_vote ? RAFT_REQUEST_PRE_VOTE : RAFT_REQUEST_VOTE,
        .to = to,
        .term = pre_vote ? r->current_term + 1 : r->current_term,
        .last_log_index = r->log.last_index,
        .last_log_term = raft_log_last_term(&r->log),
        .flag_transfer = r->wanted_by_leader,
    };
    raft_outbox_push(r, &m);
}

static void ask_all(struct raft *r)
{
    const struct configuration *c = membership_current(r);
    for (size_t i = 0; i < c->count; i++) {
        const struct member *m = &c->members[i];
        if (m->id != r->id && (m->voter_incoming || m->voter_outgoing)) {
            ask(r, m->id);
        }
    }
}

/* Raft §5.2: take a new term, vote for itself in it, and ask all other voters. The requests leave, and its own vote
 * counts, once this is on disk. */
static void become_candidate(struct raft *r, bool wanted)
{
    change_role(r, RAFT_CANDIDATE);
    r->wanted_by_leader = wanted;
    r->current_term++;
    r->voted_for = r->id;
    r->hard_state_dirty = true;
    r->vote_is_unwritten = true;
    r->candidate_since_us = r->now_us;
    r->vote_count = 0;
    r->own_vote_counted = false;
    follower_forget_leader(r);
    draw_timeout(r);
    ask_all(r);
}

/* Thesis §9.6. Nothing changes on disk or for other nodes. */
static void become_pre_candidate(struct raft *r)
{
    change_role(r, RAFT_PRE_CANDIDATE);
    r->wanted_by_leader = false;
    r->leader = 0;
    read_index_leader_changed(r);
    r->vote_count = 0;
    draw_timeout(r);
    count_vote(r, r->id);
    if (is_elected(r)) {
        become_candidate(r, false);
    } else {
        ask_all(r);
    }
}

void election_campaign_for_transfer(struct raft *r)
{
    r->leader = 0;
    read_index_leader_changed(r);
    become_candidate(r, true);
}

void election_tick(struct raft *r)
{
    if (r->role == RAFT_LEADER) {
        /* Thesis §6.2: a leader without a quorum steps down, so that its clients do not wait forever. */
        if (!replication_has_quorum_contact(r)) {
            election_become_follower(r, r->current_term, 0);
        }
        return;
    }
    if (r->now_us < r->election_deadline_us) {
        return;
    }
    if (r->vote_guard && r->now_us < r->vote_from_us) { /* an early candidate must not vote for itself either */
        r->election_deadline_us = r->vote_from_us + turn_us(r);
        return;
    }
    if (election_may_campaign(r) && !r->vote_is_unwritten) {
        become_pre_candidate(r);
        return;
    }
    /* A standby, or a voter that may not stand, forgets the silent leader too. Its node then does what it can without
     * one. */
    if (r->leader != 0) {
        r->leader = 0;
        read_index_leader_changed(r);
    }
    draw_timeout(r);
}

static bool is_self(void *context, uint64_t id)
{
    const struct raft *r = context;
    return id == r->id;
}

void election_flush(struct raft *r)
{
    /* If a leader is known the node waits, because that leader may just be removing itself. */
    if (r->role == RAFT_FOLLOWER && r->leader == 0 && election_may_campaign(r) &&
        configuration_has_quorum(membership_current(r), is_self, r)) {
        become_pre_candidate(r);
    }
    if (r->vote_is_unwritten && raft_hard_state_durable(r)) {
        r->vote_is_unwritten = false;
        wait_for_slow_votes(r);
    }
    if (r->role == RAFT_CANDIDATE && !r->own_vote_counted && raft_hard_state_durable(r)) {
        r->own_vote_counted = true;
        count_vote(r, r->id);
        if (is_elected(r)) {
            become_leader(r);
        }
    }
}

/* A request that was sent before there was a connection is lost. Ask again instead of waiting for the timeout. */
void election_peer_up(struct raft *r, uint64_t peer)
{
    bool asking = r->role == RAFT_PRE_CANDIDATE || r->role == RAFT_CANDIDATE;
    r->lost_peer_is_back = r->lost_peer_is_back || peer == r->lost_peer;
    if (asking && !has_voted(r, peer) && configuration_is_voter(membership_current(r), peer)) {
        ask(r, peer);
    }
}

/* ---- the voter's side --------------------------------------------------------------------------------------- */

/* Raft §5.4.1: the log whose last term is later wins; if the terms are equal, the longer log. */
static bool is_up_to_date(const struct raft *r, const struct raft_message *m)
{
    uint64_t last_term = raft_log_last_term(&r->log);
    if (m->last_log_term != last_term) {
        return m->last_log_term > last_term;
    }
    return m->last_log_index >= r->log.last_index;
}

static void reply(struct raft *r, const struct raft_message *m, bool granted)
{
    bool pre_vote = m->type == RAFT_REQUEST_PRE_VOTE;
    struct raft_message answer = {
        .type = pre_vote ? RAFT_PRE_VOTE_REPLY : RAFT_VOTE_REPLY,
        .to = m->from,
        /* A granted pre-vote carries the term that was asked for. A refusal carries the current term, so that a sender
         * that lags can catch up (trap 4). */
        .term = pre_vote && granted ? m->term : r->current_term,
        .granted = granted,
    };
    raft_outbox_push(r, &answer);
}

/* Any node that asks can get a vote, member or not: this node may not know yet that the candidate or itself has become
 * a voter (trap 8). The candidate's configuration decides whether the vote counts. */
void election_on_request(struct raft *r, const struct raft_message *m)
{
    if (m->term < r->current_term) {
        reply(r, m, false);
        return;
    }
    if (election_is_sticky(r, m)) {
        return;
    }
    bool granted = !r->voting_suspended && is_up_to_date(r, m);
    if (m->type == RAFT_REQUEST_PRE_VOTE) {
        reply(r, m, granted && m->term > r->current_term);
        return;
    }
    ASSERT(m->term == r->current_term);
    granted = granted && (r->voted_for == 0 || r->voted_for == m->from);
    if (granted) {
        /* A candidate or leader of this term has voted for itself. */
        ASSERT(r->role == RAFT_FOLLOWER || r->role == RAFT_PRE_CANDIDATE);
        if (r->voted_for == 0) {
            r->voted_for = m->from;
            r->hard_state_dirty = true;
            r->vote_is_unwritten = true;
        }
        if (r->role == RAFT_PRE_CANDIDATE) {
            change_role(r, RAFT_FOLLOWER); /* do not compete with the candidate that has this node's vote */
        }
        r->election_deadline_us = next_deadline_us(r);
    }
    reply(r, m, granted);
}

/* Trap 7: a removed node that never learned of its removal. It is told even while a leader is alive, and nothing
 * changes on this node. */
void election_refuse_removed(struct raft *r, const struct raft_message *m)
{
    struct raft_message answer = {
        .type = m->type == RAFT_REQUEST_PRE_VOTE ? RAFT_PRE_VOTE_REPLY : RAFT_VOTE_REPLY,
        .to = m->from,
        .term = r->current_term,
        .flag_removed = true,
    };
    raft_outbox_push(r, &answer);
}

/* No member talks to this node any more. A leader that its own entry removes first commits that entry. Any other
 * one gives up even if it has a quorum, because a recovery has gone on without all of these voters. */
void election_turned_away(struct raft *r)
{
    int own = configuration_find(membership_current(r), r->id);
    if (r->role == RAFT_LEADER && own >= 0 && !membership_current(r)->members[own].leaving) {
        election_become_follower(r, r->current_term, 0);
    }
    if (r->role != RAFT_LEADER) {
        r->told_removed = true;
        if (r->role != RAFT_FOLLOWER) {
            change_role(r, RAFT_FOLLOWER);
        }
    }
}

void election_told_removed(struct raft *r)
{
    if (r->role == RAFT_PRE_CANDIDATE || r->role == RAFT_CANDIDATE) {
        election_turned_away(r);
    }
}

/* ---- the candidate's side -------------------------------------------------------------------------------------- */

void election_on_reply(struct raft *r, const struct raft_message *m)
{
    if (!m->granted) {
        return; /* a higher term has been taken over already; otherwise the timeout decides */
    }
    if (m->type == RAFT_PRE_VOTE_REPLY) {
        if (r->role == RAFT_PRE_CANDIDATE && m->term == r->current_term + 1) {
            count_vote(r, m->from);
            if (is_elected(r)) {
                become_candidate(r, false);
            }
        }
        return;
    }
    if (r->role == RAFT_PRE_CANDIDATE && m->term == r->current_term && r->candidate_since_us != 0) {
        r->late_vote_us = r->now_us - r->candidate_since_us;
    }
    if (r->role == RAFT_CANDIDATE && m->term == r->current_term) {
        count_vote(r, m->from);
        if (is_elected(r)) {
            become_leader(r);
        }
    }
}
