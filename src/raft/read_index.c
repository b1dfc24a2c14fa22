/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_index.c: linearizable reads that write nothing to the log. Each batch of reads gets an index, and may read once
 * this index is applied. Raft §8, Thesis §6.4.
 *
 * Reads join the open batch. A batch closes when its question is sent, and no later read joins it (trap 36).
 *
 * On the leader the question is a round: a number that append_entries carry. When a quorum has acknowledged this number
 * or a higher one in the same term, no other node led when the round began. So the commit index of that moment is safe
 * to read at (traps 28, 30). A new leader waits until the empty entry of its term is committed. Before that its commit
 * index may be lower than what an earlier leader has answered (traps 28, 29).
 *
 * On a follower the question is a READ_INDEX to the leader, and the answer says how far to apply before reading (trap
 * 33). Ids consist of a random part, drawn at start, and a counter, so none is used twice (trap 31). A new leader gets
 * a question with a new id (trap 32).
 *
 * A follower's question also confirms the leader: the follower sent it after it closed the batch, and was in no later
 * term then. If the leader and this follower are a quorum, as among three voters, the leader answers at once. Otherwise
 * all waiting questions share a round, for example with five voters or when a learner asks. With a lease
 * (leader_lease.c) the leader asks no other member.
 *
 * A follower may commit before the leader does (early_commit.c). So an index includes what the leader has offered. The
 * node that reads keeps the batch until that index is committed. A new leader may lack the entry, and is asked again.
 *
 * A lost question is repeated after READ_RETRY_US, or after two round trips if that is longer. A follower asks again. A
 * leader repeats the round to members that have not acknowledged it and have got no append since. If the leader is
 * lost, the next one is asked. The caller limits how long its readers wait. At most READ_ROUNDS_MAX questions are
 * outstanding; further reads join the open batch.
 *
 * Each answer says when its batch was closed, by this node's clock. Reads that accept data of that age need no new
 * question (raft_read_answer.as_of_us).
 *
 * Invariants
 *  1. confirmed_round <= read_round <= confirmed_round + READ_ROUNDS_MAX.
 *  2. A request has a round only while this node leads.
 *  3. Neither acknowledgements nor questions of a damaged node count as confirmation (trap 22).
 */
#include "raft_internal.h"

#define READ_ID_COUNTER_BITS 32

void read_index_init(struct raft *r)
{
    uint64_t high = random_next(&r->random) | 1;
    r->read_id_next = (high << READ_ID_COUNTER_BITS) | 1;
    r->open_batch = 1;
}

void read_index_round_trip(struct raft *r, uint64_t asked_us)
{
    uint64_t took_us = r->now_us > asked_us ? r->now_us - asked_us : 0;
    r->round_trip_us = raft_max(took_us, r->round_trip_us - r->round_trip_us / 8);
}

static uint64_t retry_us(const struct raft *r)
{
    return raft_min(raft_max(READ_RETRY_US, 2 * r->round_trip_us), r->heartbeat_us);
}

uint64_t read_index_join(struct raft *r)
{
    r->open_read_count++;
    return r->open_batch;
}

static void remove_at(struct raft *r, size_t at)
{
    r->read_count--;
    memmove(&r->reads[at], &r->reads[at + 1], (r->read_count - at) * sizeof(r->reads[0]));
}

static size_t own_count(const struct raft *r)
{
    size_t count = 0;
    for (size_t i = 0; i < r->read_count; i++) {
        count += r->reads[i].batch != 0 ? 1 : 0;
    }
    return count;
}

void read_index_leader_changed(struct raft *r)
{
    size_t kept = 0;
    for (size_t i = 0; i < r->read_count; i++) {
        if (r->reads[i].batch != 0) {
            /* Followers repeat their questions. Own batches stay, and the new leader is asked about them. */
            r->reads[kept++] =
                (struct read_index_request){.batch = r->reads[i].batch, .closed_us = r->reads[i].closed_us};
        }
    }
    r->read_count = kept;
    r->confirmed_round = r->read_round;
    r->heal_read_id = 0;
    if (r->heal_index > raft_known_commit_index(r)) {
        r->heal_index = UINT64_MAX; /* it may have been only offered */
    }
}

static void close_batch(struct raft *r)
{
    ASSERT(r->read_count < READ_REQUESTS_MAX);
    r->reads[r->read_count++] = (struct read_index_request){.batch = r->open_batch, .closed_us = r->now_us};
    r->open_batch++;
    r->open_read_count = 0;
}

static void answer(struct raft *r, const struct read_index_request *q, struct raft_effects *out)
{
    if (q->batch != 0) {
        ARRAY_RESERVE(out->reads, out->read_capacity, out->read_count + 1);
        out->reads[out->read_count++] =
            (struct raft_read_answer){.batch = q->batch, .index = q->read_index, .as_of_us = q->closed_us, .error = OK};
        return;
    }
    struct raft_message m = {
        .type = RAFT_READ_INDEX_REPLY,
        .to = q->from,
        .term = r->current_term,
        .read_id = q->read_id,
        .read_index = q->read_index,
        .offered_index = q->read_index > r->commit_index ? q->read_index : 0,
        .granted = true,
    };
    raft_outbox_push(r, &m);
}

void read_index_answer_committed(struct raft *r, struct raft_effects *out)
{
    size_t kept = 0;
    for (size_t i = 0; i < r->read_count; i++) {
        if (r->reads[i].waits_for_commit && r->reads[i].read_index <= raft_known_commit_index(r)) {
            answer(r, &r->reads[i], out);
        } else {
            r->reads[kept++] = r->reads[i];
        }
    }
    r->read_count = kept;
}

static bool needs_round(const struct read_index_request *q)
{
    return q->round == 0 && !q->waits_for_commit;
}

/* Whether the open batch has reads, and there is room to close it. */
static bool can_close_batch(const struct raft *r)
{
    return r->open_read_count > 0 && own_count(r) < READ_BATCHES_MAX;
}

/* ---- as leader ------------------------------------------------------------------------------------- */

static uint64_t round_of(void *context, uint64_t id)
{
    const struct raft *r = context;
    if (id == r->id) {
        return r->voting_suspended ? 0 : UINT64_MAX;
    }
    const struct progress *p = replication_find(r, id);
    return p == NULL ? 0 : p->acked_round;
}

static void begin_round(struct raft *r)
{
    bool waiting = can_close_batch(r);
    for (size_t i = 0; i < r->read_count; i++) {
        waiting = waiting || needs_round(&r->reads[i]);
    }
    bool too_many = r->read_round - r->confirmed_round >= READ_ROUNDS_MAX;
    if (!waiting || too_many || r->commit_index < r->term_first_index) {
        return;
    }
    if (can_close_batch(r)) {
        close_batch(r);
    }
    r->read_round++;
    for (size_t i = 0; i < r->read_count; i++) {
        if (needs_round(&r->reads[i])) {
            r->reads[i].round = r->read_round;
            r->reads[i].read_index = early_commit_read_index(r);
        }
    }
}

/* The leader and the follower that asks are a quorum by themselves. */
static bool is_vouched(const struct raft *r, const struct read_index_request *q)
{
    if (q->batch != 0 || !q->vouched || r->voting_suspended) {
        return false;
    }
    return configuration_pair_is_quorum(membership_current(r), r->id, q->from);
}

/* Answer requests that are confirmed by their round, by the follower that asked, or by the lease. */
static void answer_confirmed(struct raft *r, struct raft_effects *out)
{
    uint64_t confirmed = configuration_quorum_value(membership_current(r), round_of, r);
    confirmed = raft_min(confirmed, r->read_round);
    if (confirmed > r->confirmed_round) {
        r->confirmed_round = confirmed;
        pace_confirmed(r);
    }
    if (r->commit_index < r->term_first_index) {
        return; /* no round can have begun */
    }
    bool leased = leader_lease_holds(r);
    if (leased && can_close_batch(r)) {
        close_batch(r);
    }
    size_t kept = 0;
    for (size_t i = 0; i < r->read_count; i++) {
        struct read_index_request q = r->reads[i];
        bool by_round = q.round != 0 && q.round <= r->confirmed_round;
        if (q.waits_for_commit || (!by_round && !leased && !is_vouched(r, &q))) {
            r->reads[kept++] = q;
            continue;
        }
        q.read_index = by_round ? q.read_index : early_commit_read_index(r);
        if (q.batch != 0 && q.read_index > r->commit_index) {
            q.round = 0;
            q.waits_for_commit = true;
            r->reads[kept++] = q;
        } else {
            answer(r, &q, out);
        }
    }
    r->read_count = kept;
}

void read_index_on_request(struct raft *r, const struct raft_message *m)
{
    if (r->role != RAFT_LEADER || m->term < r->current_term) {
        struct raft_message refusal = {
            .type = RAFT_READ_INDEX_REPLY,
            .to = m->from,
            .term = r->current_term,
            .read_id = m->read_id,
            .granted = false,
        };
        raft_outbox_push(r, &refusal);
        return;
    }
    pace_member_serves(r, m->from);
    if (m->voting_suspended) {
        replication_member_damaged(r, m->from);
    }
    for (size_t i = 0; i < r->read_count; i++) {
        if (r->reads[i].batch == 0 && r->reads[i].from == m->from && r->reads[i].read_id == m->read_id) {
            return; /* repeated while the round is under way */
        }
    }
    /* Keep room for own batches. A follower that gets no answer asks again. */
    if (r->read_count < READ_REQUESTS_MAX - READ_BATCHES_MAX) {
        r->reads[r->read_count++] =
            (struct read_index_request){.from = m->from, .read_id = m->read_id, .vouched = !m->voting_suspended};
    }
}

/* ---- as follower ------------------------------------------------------------------------------------ */

/* The question does not wait for the disk. It says only that this node is in no later term, and that needs no write. */
static void ask(struct raft *r, uint64_t *read_id, uint64_t *asked_us, struct raft_effects *out)
{
    if (*read_id == 0) {
        *read_id = r->read_id_next++;
    }
    *asked_us = r->now_us;
    struct raft_message m = {
        .type = RAFT_READ_INDEX,
        .to = r->leader,
        .term = r->current_term,
        .read_id = *read_id,
        .voting_suspended = r->voting_suspended,
    };
    raft_effects_send(r, out, &m);
}

static bool is_due(const struct raft *r, uint64_t read_id, uint64_t asked_us)
{
    return read_id == 0 || r->now_us >= asked_us + retry_us(r);
}

static bool wants_heal_index(const struct raft *r)
{
    return r->voting_suspended && r->heal_index == UINT64_MAX;
}

static void ask_leader(struct raft *r, struct raft_effects *out)
{
    if (r->leader == 0) {
        return;
    }
    if (r->open_read_count > 0 && own_count(r) < READ_ROUNDS_MAX) {
        close_batch(r);
    }
    for (size_t i = 0; i < r->read_count; i++) {
        struct read_index_request *q = &r->reads[i];
        if (!q->waits_for_commit && is_due(r, q->read_id, q->asked_us)) {
            q->first_asked_us = q->read_id == 0 ? r->now_us : q->first_asked_us;
            ask(r, &q->read_id, &q->asked_us, out);
        }
    }
    if (wants_heal_index(r) && is_due(r, r->heal_read_id, r->heal_asked_us)) {
        ask(r, &r->heal_read_id, &r->heal_asked_us, out);
    }
}

void read_index_on_reply(struct raft *r, const struct raft_message *m, struct raft_effects *out)
{
    /* Not granted: the other node does not lead. The question is repeated, or the next leader is asked. */
    if (!m->granted || m->read_id == 0 || m->from != r->leader) {
        return;
    }
    if (wants_heal_index(r) && m->read_id == r->heal_read_id) {
        r->heal_index = m->read_index;
        return;
    }
    for (size_t i = 0; i < r->read_count; i++) {
        struct read_index_request *q = &r->reads[i];
        if (q->batch == 0 || q->read_id != m->read_id || q->waits_for_commit) {
            continue;
        }
        read_index_round_trip(r, q->first_asked_us);
        q->read_index = m->read_index;
        q->waits_for_commit = m->offered_index != 0;
        if (!q->waits_for_commit) {
            answer(r, q, out);
            remove_at(r, i);
        }
        return;
    }
}

void read_index_peer_up(struct raft *r, uint64_t peer)
{
    if (r->role == RAFT_LEADER || peer != r->leader) {
        return;
    }
    /* Questions sent over the old connection may be lost. */
    for (size_t i = 0; i < r->read_count; i++) {
        r->reads[i].read_id = 0;
    }
    r->heal_read_id = 0;
}

/* ---- flush ---------------------------------------------------------------------------------------------- */

void read_index_flush(struct raft *r, struct raft_effects *out)
{
    read_index_answer_committed(r, out); /* makes room for the next batch */
    if (r->role == RAFT_LEADER) {
        answer_confirmed(r, out); /* makes room for the next round */
        begin_round(r);
        answer_confirmed(r, out); /* for a leader that is the only voter */
    } else {
        ask_leader(r, out);
    }
}

bool read_index_round_lost(const struct raft *r, const struct progress *p)
{
    return r->read_round > r->confirmed_round && p->acked_round < p->sent_round &&
           r->now_us >= p->sent_us + retry_us(r) && configuration_is_voter(membership_current(r), p->id);
}

static uint64_t round_deadline_us(const struct raft *r)
{
    uint64_t at = UINT64_MAX;
    for (size_t i = 0; i < r->progress_count && r->read_round > r->confirmed_round; i++) {
        const struct progress *p = &r->progress[i];
        if (p->acked_round < p->sent_round && configuration_is_voter(membership_current(r), p->id)) {
            at = raft_min(at, p->sent_us + retry_us(r));
        }
    }
    return at;
}

uint64_t read_index_deadline_us(const struct raft *r)
{
    uint64_t at = UINT64_MAX;
    if (r->role == RAFT_LEADER) {
        return round_deadline_us(r);
    }
    if (r->leader == 0) {
        return at;
    }
    for (size_t i = 0; i < r->read_count; i++) {
        if (!r->reads[i].waits_for_commit) {
            at = raft_min(at, r->reads[i].asked_us + retry_us(r));
        }
    }
    if (wants_heal_index(r)) {
        at = raft_min(at, r->heal_asked_us + retry_us(r));
    }
    return at;
}
