/* SPDX-License-Identifier: Apache-2.0 */
/*
 * follower.c: receives append_entries. It makes this node's log agree with the leader's, moves the commit index, and
 * acknowledges. Raft §5.3 and "Receiver implementation" in Fig. 2.
 *
 * A follower sends at most one acknowledgement per flush, not one per message. It says how far the log equals the
 * leader's in this term (matched_index) and is on disk: the smaller of the two (traps 13, 16). So one answer covers the
 * whole batch, the next answer replaces a lost one, and entries after those that the leader sent are never
 * acknowledged. A heartbeat or a new read round is answered at once. Entries are answered when they are on disk. If
 * there was no answer for half a heartbeat interval, one is sent anyway, so that a slow disk does not look like a dead
 * node.
 *
 * An answer waits until the disk has the leader's term. If that takes long, the follower sends an answer that *promises
 * nothing*: no entry, no round and no time. It only tells the leader where to go on sending. So the node can apply
 * entries, and serve its clients, although its disk is slow or hangs.
 *
 * Committed entries that are not applied yet stay in memory. When they exceed uncommitted_bytes_max, nothing more is
 * acknowledged, and the leader's window closes (trap 26).
 *
 * Invariants
 *  1. The log is truncated only at a real conflict, never because of a shorter or older message (trap 15), and never at
 *     or below commit_index.
 *  2. commit_index never exceeds the last entry that this leader's messages have shown to be equal (trap 17).
 */
#include "raft_internal.h"

void follower_forget_leader(struct raft *r)
{
    r->matched_index = 0;
    r->offered_index = 0;
    r->reply_due = false;
    r->reply_round = 0;
    r->reply_sent_us = 0;
    r->acked_match_index = 0;
    r->acked_round = 0;
    r->last_reply_us = 0;
    r->conflict_index = r->conflict_term = 0;
    r->early_reply_due = false;
}

/* A leader of an old term must learn the current one, even if this node cannot win an election (trap 4). */
void follower_refuse_old_term(struct raft *r, const struct raft_message *m)
{
    struct raft_message answer = {
        .type = RAFT_APPEND_REPLY,
        .to = m->from,
        .term = r->current_term,
        .granted = false,
        .kv_durable_index = r->kv_durable_index,
        .voting_suspended = r->voting_suspended,
    };
    disk_health_fill(r, &answer);
    raft_outbox_push(r, &answer);
}

static void refuse(struct raft *r, const struct raft_message *m, uint64_t conflict_index, uint64_t conflict_term)
{
    struct raft_message answer = {
        .type = RAFT_APPEND_REPLY,
        .to = m->from,
        .term = r->current_term,
        .granted = false,
        .conflict_index = conflict_index,
        .conflict_term = conflict_term,
        .read_round = m->read_round,
        .sent_us = m->sent_us,
        .kv_durable_index = r->kv_durable_index,
        .voting_suspended = r->voting_suspended,
    };
    disk_health_fill(r, &answer);
    raft_outbox_push(r, &answer);
    r->last_reply_us = r->now_us;
    r->conflict_index = conflict_index;
    r->conflict_term = conflict_term;
}

/* False for messages that no correct leader sends. Configurations are decoded here, before anything changes. */
static bool is_well_formed(const struct raft_message *m)
{
    if (m->prev_log_term > m->term || m->leader_commit > UINT64_MAX - 1 || m->cluster_time_us > CLUSTER_TIME_MAX_US) {
        return false;
    }
    if (m->entries == NULL) {
        return true;
    }
    const struct entries *block = m->entries;
    if (block->count == 0 || block->first_index != m->prev_log_index + 1) {
        return false;
    }
    if (block->items[0].term < m->prev_log_term || block->items[block->count - 1].term > m->term) {
        return false;
    }
    bool good = true;
    struct configuration *c = NULL;
    for (size_t i = 0; i < block->count && good; i++) {
        if (block->items[i].type == ENTRY_CONFIG) {
            c = c == NULL ? mem_alloc(sizeof(*c)) : c;
            good = configuration_decode(block->items[i].data, c) == OK;
        }
    }
    mem_free(c);
    return good;
}

static void append(struct raft *r, const struct entry *e)
{
    raft_log_append(&r->log, e);
    if (e->type == ENTRY_CONFIG) {
        struct configuration *c = mem_alloc(sizeof(*c));
        enum err error = configuration_decode(e->data, c);
        ASSERT(error == OK); /* is_well_formed has decoded it */
        membership_append(r, e->index, c);
        mem_free(c);
    }
}

/* Fig. 2, receiver 3 and 4: delete entries that conflict, append new ones. */
static void take_entries(struct raft *r, struct entries **entries)
{
    const struct entries *block = *entries;
    if (block->first_index == r->log.last_index + 1) {
        raft_log_adopt(&r->log, entries);
    }
    for (size_t i = 0; i < block->count; i++) {
        const struct entry *e = &block->items[i];
        if (e->index <= r->log.trimmed_index) {
            continue;
        }
        if (e->index <= r->log.last_index) {
            if (raft_log_term_at(&r->log, e->index) == e->term) {
                continue; /* present; a shorter old message must not remove what follows (trap 15) */
            }
            ASSERT(e->index > r->commit_index);
            membership_truncate(r, e->index);
            raft_log_truncate(&r->log, e->index);
        }
        append(r, e);
    }
}

/* Tell the leader where to look next: the first entry of the conflicting term (end of Raft §5.3). */
static void refuse_conflict(struct raft *r, const struct raft_message *m)
{
    if (m->prev_log_index > r->log.last_index) {
        refuse(r, m, r->log.last_index + 1, 0);
        return;
    }
    /* Not below what is known to be equal: the leader would take that for a delayed answer. */
    uint64_t equal = raft_max(r->commit_index, r->matched_index);
    uint64_t first = raft_log_run_first(&r->log, m->prev_log_index);
    refuse(r, m, raft_max(first, equal + 1), raft_log_term_at(&r->log, m->prev_log_index));
}

/* Fig. 2, receiver 2. Every leader's log has what is committed or trimmed here (§5.4.3). */
static bool prev_matches(const struct raft *r, const struct raft_message *m)
{
    if (m->prev_log_index <= r->log.trimmed_index) {
        return true;
    }
    if (m->prev_log_index > r->log.last_index) {
        return false;
    }
    bool matches = raft_log_term_at(&r->log, m->prev_log_index) == m->prev_log_term;
    ASSERT(matches || m->prev_log_index > r->commit_index);
    return matches;
}

static bool differs_where_committed(const struct raft *r, uint64_t index, uint64_t term)
{
    return index > r->log.trimmed_index && index <= r->commit_index && raft_log_term_at(&r->log, index) != term;
}

/* Raft rules this out (§5.4.3), unless a voter has forgotten what it acknowledged. An operator can cause that by
 * starting an older copy of a data directory at a member's address. */
static bool contradicts_committed(const struct raft *r, const struct raft_message *m)
{
    bool contradicts = differs_where_committed(r, m->prev_log_index, m->prev_log_term);
    for (size_t i = 0; m->entries != NULL && i < m->entries->count && !contradicts; i++) {
        contradicts = differs_where_committed(r, m->entries->items[i].index, m->entries->items[i].term);
    }
    return contradicts;
}

void follower_on_append(struct raft *r, struct raft_message *m)
{
    if (!is_well_formed(m)) {
        return;
    }
    election_leader_heard(r, m->from);
    if (contradicts_committed(r, m)) {
        r->diverged = true;
        return;
    }
    disk_health_note_leader(r, m);
    r->leader_commit_index = raft_max(r->leader_commit_index, m->leader_commit);
    r->older_files = r->older_files || (m->voting_suspended && !r->voting_suspended);
    r->early_reply_due = true;
    r->conflict_index = r->conflict_term = 0;
    if (!prev_matches(r, m)) {
        refuse_conflict(r, m);
        return;
    }
    bool has_entries = m->entries != NULL;
    uint64_t last_new = has_entries ? entries_last_index(m->entries) : m->prev_log_index;
    if (has_entries) {
        take_entries(r, &m->entries);
    }
    r->matched_index = raft_max(r->matched_index, last_new);
    cluster_time_heard(r, m->cluster_time_us);

    uint64_t commit = raft_min(m->leader_commit, last_new);
    bool commit_news = commit > r->commit_index;
    if (commit_news) {
        ASSERT(commit <= r->log.last_index);
        r->commit_index = commit;
        membership_commit(r);
    }
    bool offer_news = m->offered_index > r->offered_index;
    r->offered_index = raft_max(r->offered_index, m->offered_index);
    r->leader_trim_index = raft_max(r->leader_trim_index, m->trim_index);

    /* Entries that are new are answered once they are on disk. A message that only moves the commit index or the offer
     * needs no answer. Everything else is answered at the next flush, and so are these if there was no answer for a
     * while. */
    bool silent = r->now_us >= r->last_reply_us + r->heartbeat_us / 2;
    bool repeated = last_new <= r->acked_match_index;
    bool needs_no_answer = !has_entries ? offer_news || (commit_news && repeated) : !repeated;
    if (!needs_no_answer || silent || m->read_round > r->reply_round) {
        r->reply_due = true;
    }
    r->reply_round = raft_max(r->reply_round, m->read_round);
    r->reply_sent_us = raft_max(r->reply_sent_us, m->sent_us);
}

/* The greatest index that is durable and equal to the leader's. While too many committed entries wait to be applied, it
 * does not rise. Uncommitted entries do not count for this: a new leader commits nothing until the entry of its own
 * term is acknowledged, so waiting for them would never end. */
static uint64_t acknowledgeable_index(const struct raft *r)
{
    uint64_t match = raft_min(r->log.durable_index, r->matched_index);
    uint64_t waiting = raft_log_bytes_between(&r->log, r->last_applied, r->commit_index);
    /* Nor does it rise for an installed snapshot until the disk has switched to it (trap 46). */
    bool wait = waiting > r->uncommitted_bytes_max || raft_log_reset_pending(&r->log);
    return wait ? raft_min(match, r->acked_match_index) : match;
}

/* Answers the last append without a promise. A disk that works has written the term before that is needed. */
static void reply_early(struct raft *r, struct raft_effects *out)
{
    if (!r->early_reply_due || disk_health_age_us(r) < r->heartbeat_us / 2) {
        return;
    }
    struct raft_message answer = {
        .type = RAFT_APPEND_REPLY,
        .to = r->leader,
        .term = r->current_term,
        .granted = r->conflict_index == 0,
        .conflict_index = r->conflict_index,
        .conflict_term = r->conflict_term,
        .kv_durable_index = r->kv_durable_index,
        .voting_suspended = r->voting_suspended,
    };
    disk_health_fill(r, &answer);
    raft_effects_send(r, out, &answer);
    r->early_reply_due = false;
}

void follower_flush(struct raft *r, struct raft_effects *out)
{
    if (r->role != RAFT_FOLLOWER || r->leader == 0) {
        return;
    }
    if (!raft_hard_state_durable(r)) {
        reply_early(r, out);
        return;
    }
    uint64_t match = acknowledgeable_index(r);
    early_commit_follow(r, match);
    if (!r->reply_due && match <= r->acked_match_index) {
        return;
    }
    struct raft_message answer = {
        .type = RAFT_APPEND_REPLY,
        .to = r->leader,
        .term = r->current_term,
        .granted = true,
        .match_index = match,
        .read_round = r->reply_round,
        .sent_us = r->reply_sent_us,
        .vote_promise_us = election_promise_us(r),
        .kv_durable_index = r->kv_durable_index,
        .voting_suspended = r->voting_suspended,
    };
    disk_health_fill(r, &answer);
    raft_effects_send(r, out, &answer);
    r->reply_due = false;
    r->acked_match_index = raft_max(r->acked_match_index, match);
    r->acked_round = r->reply_round;
    r->last_reply_us = r->now_us;
}
