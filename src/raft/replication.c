/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replication.c: the leader's side of replication. It appends proposals, sends append_entries to every other member,
 * and computes the commit index from the answers. Raft §5.3 and §5.4.2. The leader writes its own disk at the same time
 * (Thesis §10.2.1).
 *
 * The leader keeps a struct progress for each other member, in one of these states:
 *   PROBE      it is not known where the member's log matches. One append at a time, repeated by the heartbeat
 *   REPLICATE  the match is known. Appends follow each other without waiting, up to a window of bytes
 *   SNAPSHOT   the member needs entries that have been trimmed. It gets heartbeats only
 *
 * A heartbeat is an append_entries without entries at next_index - 1. If a message was lost the follower refuses it,
 * and the leader goes back to where the follower's log ends. Entries that are no longer in memory are read from disk,
 * one read at a time, with the followers taking turns. A read waits for the commit that the disk is busy with, and that
 * commit may add a whole window to the log. So a read fetches a window too, and begins while the last one is in flight.
 * With less, a follower that has fallen behind under full load would never catch up.
 *
 * A former member still gets appends for a while, so that it learns of its removal (trap 7). It does not count for
 * anything.
 *
 * Invariants
 *  1. The commit index moves by counting only to an entry of the current term (§5.4.2, trap 11). The leader counts only
 *     what is on its own disk (trap 12).
 *  2. A leader never changes or removes an entry of its own log.
 *  3. The acknowledgement of a damaged node does not count for a read round (trap 22).
 */
#include "raft_internal.h"

#define LOG_READ_BYTES_MAX \
    (UINT64_C(16) << 20) /* even with a larger window, because the next commit waits for the read */

struct progress *replication_find(const struct raft *r, uint64_t id)
{
    for (size_t i = 0; i < r->progress_count; i++) {
        if (r->progress[i].id == id) {
            return &r->progress[i];
        }
    }
    return NULL;
}

static void progress_release(struct progress *p)
{
    entries_free(&p->disk_entries);
}

static void ring_clear(struct progress *p)
{
    p->ring_start = 0;
    p->ring_count = 0;
    p->inflight_bytes = 0;
}

/* If the ring is full, the newest append in it counts as acknowledged only together with this one. So only bytes limit
 * what a member with a slow disk gets, and it can apply small writes as fast as they are committed. */
static void ring_add(struct progress *p, uint64_t last_index, uint64_t bytes)
{
    if (p->ring_count < INFLIGHT_MAX) {
        p->ring[(p->ring_start + p->ring_count++) % INFLIGHT_MAX] = (struct inflight){0};
    }
    struct inflight *newest = &p->ring[(p->ring_start + p->ring_count - 1) % INFLIGHT_MAX];
    newest->last_index = last_index;
    newest->bytes += bytes;
    p->inflight_bytes += bytes;
}

static void ring_acknowledge(struct progress *p, uint64_t match_index)
{
    while (p->ring_count > 0 && p->ring[p->ring_start].last_index <= match_index) {
        p->inflight_bytes -= p->ring[p->ring_start].bytes;
        p->ring_start = (p->ring_start + 1) % INFLIGHT_MAX;
        p->ring_count--;
    }
}

static void probe(struct progress *p)
{
    p->state = PROGRESS_PROBE;
    p->probe_sent = false;
    p->probe_last = p->next_index - 1;
    p->sent_commit = 0;
    p->sent_offer = 0;
    ring_clear(p);
    entries_free(&p->disk_entries);
    p->wants_disk = false;
}

static struct progress *progress_add(struct raft *r, uint64_t id)
{
    /* One array for the whole leadership, allocated with PROGRESS_MAX places. */
    ASSERT(r->progress_count < PROGRESS_MAX);
    struct progress *p = &r->progress[r->progress_count++];
    memset(p, 0, sizeof(*p));
    p->id = id;
    p->next_index = r->log.last_index + 1;
    p->last_heard_us = r->now_us;
    p->heartbeat_due_us = r->now_us;
    p->round_target = r->log.last_index;
    p->round_began_us = r->now_us;
    probe(p);
    return p;
}

static void progress_remove(struct raft *r, size_t at)
{
    progress_release(&r->progress[at]);
    r->progress_count--;
    memmove(&r->progress[at], &r->progress[at + 1], (r->progress_count - at) * sizeof(r->progress[0]));
}

/* ---- becoming and ceasing to be leader ----------------------------------------------------------------- */

/* Raft §5.3: assume that all members have our log until they answer. §8: append an empty entry of our term, because
 * nothing can be committed without an entry of this term. */
void replication_start(struct raft *r)
{
    ASSERT(r->progress == NULL);
    r->progress = mem_zalloc(PROGRESS_MAX * sizeof(*r->progress));
    const struct configuration *c = membership_current(r);
    for (size_t i = 0; i < c->count; i++) {
        if (c->members[i].id != r->id) {
            progress_add(r, c->members[i].id);
        }
    }
    r->leader_since_us = r->now_us;
    ASSERT(r->offered_index == 0);
    cluster_time_start(r);
    struct entry no_op = {.index = r->log.last_index + 1, .term = r->current_term, .type = ENTRY_NOOP};
    raft_log_append(&r->log, &no_op);
    r->term_first_index = no_op.index;
    r->commit_stale = true;
    leader_lease_start(r);
}

void replication_stop(struct raft *r)
{
    for (size_t i = 0; i < r->progress_count; i++) {
        progress_release(&r->progress[i]);
    }
    mem_free(r->progress);
    r->progress = NULL;
    r->progress_count = 0;
    transfer_stop(r);
}

/* A new member always gets a place: the former members give theirs up. */
static void make_room(struct raft *r)
{
    size_t at = 0;
    while (r->progress_count == PROGRESS_MAX && at < r->progress_count) {
        if (r->progress[at].leaving_index != 0) {
            progress_remove(r, at);
        } else {
            at++;
        }
    }
}

void replication_configuration_changed(struct raft *r)
{
    if (r->role != RAFT_LEADER) {
        return;
    }
    const struct configuration *c = membership_current(r);
    for (size_t i = 0; i < r->progress_count; i++) {
        struct progress *p = &r->progress[i];
        if (configuration_find(c, p->id) < 0 && p->leaving_index == 0) {
            p->leaving_index = membership_current_index(r);
            p->leaving_since_us = r->now_us;
        }
    }
    for (size_t i = 0; i < c->count; i++) {
        uint64_t id = c->members[i].id;
        const struct progress *before = replication_find(r, id);
        if (before != NULL && before->leaving_index != 0) { /* it returns, perhaps without its log */
            progress_remove(r, (size_t)(before - r->progress));
        }
        if (id != r->id && replication_find(r, id) == NULL) {
            make_room(r);
            progress_add(r, id);
        }
    }
    r->commit_stale = true;
}

/* The former member has the entry that removed it and knows that it is committed, or has had enough time. */
static bool is_told(const struct raft *r, const struct progress *p)
{
    bool knows = p->match_index >= p->leaving_index && p->told_us != 0 && p->acked_sent_us >= p->told_us;
    return knows || r->now_us - p->leaving_since_us >= TELL_REMOVED_ELECTION_TIMEOUTS * r->election_timeout_us;
}

static void forget_told(struct raft *r)
{
    for (size_t i = r->progress_count; i-- > 0;) {
        if (r->progress[i].leaving_index != 0 && is_told(r, &r->progress[i])) {
            progress_remove(r, i);
        }
    }
}

/* ---- proposals -------------------------------------------------------------------------------------------- */

void replication_propose(struct raft *r, struct raft_event *event)
{
    const struct entries *commands = event->propose.commands;
    if (r->role != RAFT_LEADER) {
        event->propose.error = r->leader == 0 ? ERR_NO_LEADER : ERR_NOT_LEADER;
        return;
    }
    if (r->transfer_target != 0) {
        event->propose.error = ERR_LEADER_CHANGED;
        return;
    }
    /* Trap 26: followers may be too slow to commit, or this node too slow to apply. If nothing else is uncommitted,
     * accept a batch of any size, so that a large one is not refused forever. */
    uint64_t uncommitted = raft_log_bytes_between(&r->log, r->commit_index, r->log.last_index);
    uint64_t unapplied = raft_log_bytes_between(&r->log, r->last_applied, r->commit_index);
    if ((uncommitted > 0 && uncommitted + commands->bytes > r->uncommitted_bytes_max) ||
        unapplied > r->uncommitted_bytes_max) {
        event->propose.error = ERR_OVERLOAD;
        return;
    }
    if (event->propose.offered != NULL) {
        ASSERT(*event->propose.offered == commands);
        raft_log_adopt(&r->log, event->propose.offered);
    }
    for (size_t i = 0; i < commands->count; i++) {
        struct entry e = commands->items[i];
        ASSERT(e.type == ENTRY_COMMAND);
        e.index = r->log.last_index + 1;
        e.term = r->current_term;
        raft_log_append(&r->log, &e);
    }
    event->propose.error = OK;
}

/* ---- commit -------------------------------------------------------------------------------------------------- */

static uint64_t match_of(void *context, uint64_t id)
{
    const struct raft *r = context;
    if (id == r->id) {
        return r->log.durable_index;
    }
    const struct progress *p = replication_find(r, id);
    return p == NULL ? 0 : p->match_index;
}

void replication_advance_commit(struct raft *r)
{
    if (!r->commit_stale) {
        return;
    }
    r->commit_stale = false;
    uint64_t held = configuration_quorum_value(membership_current(r), match_of, r);
    /* Raft Fig. 8: an entry of an earlier term is committed only together with a later one of this term. */
    if (held > r->commit_index && raft_log_term_at(&r->log, held) == r->current_term) {
        r->commit_index = held;
        pace_committed(r);
        membership_commit(r);
    }
}

/* ---- replies ------------------------------------------------------------------------------------------------- */

static void on_granted(struct raft *r, struct progress *p, const struct raft_message *m)
{
    if (m->match_index > r->log.last_index) {
        return; /* no correct follower answers this */
    }
    if (m->match_index > p->promised_index && !m->voting_suspended) {
        p->promised_index = m->match_index;
        p->promised_us = r->now_us;
    }
    if (m->match_index > p->match_index) {
        p->match_index = m->match_index;
        r->commit_stale = true;
    }
    if (m->match_index >= p->round_target) {
        p->round_count++;
        p->last_round_us = r->now_us - p->round_began_us;
        p->round_began_us = r->now_us;
        p->round_target = r->log.last_index;
    }
    ring_acknowledge(p, p->match_index);
    p->next_index = raft_max(p->next_index, p->match_index + 1);
    /* The member has installed the snapshot, or caught up without it. */
    if (p->state == PROGRESS_SNAPSHOT && p->match_index >= r->log.trimmed_index) {
        p->state = PROGRESS_REPLICATE;
    }
    if (p->state == PROGRESS_PROBE) {
        p->state = PROGRESS_REPLICATE;
        p->next_index = raft_max(p->next_index, p->probe_last + 1);
    }
}

/* The index to try next. The follower names its first entry of the term that conflicts. If our log has that term too,
 * our last entry of it may match (end of Raft §5.3: one refusal per term, not per entry). */
static uint64_t backed_up_index(const struct raft *r, const struct progress *p, const struct raft_message *m)
{
    uint64_t next = m->conflict_index;
    if (m->conflict_term != 0) {
        uint64_t last = raft_log_last_of_term(&r->log, m->conflict_term, p->next_index - 1);
        if (last >= m->conflict_index) {
            next = last + 1;
        }
    }
    next = raft_max(next, raft_max(p->match_index, r->log.trimmed_index) + 1);
    return raft_min(next, p->next_index);
}

void replication_probe_at(struct progress *p, uint64_t next_index)
{
    p->next_index = raft_max(next_index, p->match_index + 1);
    probe(p);
}

/* The member was asked at the start of our log, and still lacks an earlier entry. */
static bool needs_snapshot(const struct raft *r, const struct progress *p, const struct raft_message *m)
{
    return m->conflict_index <= r->log.trimmed_index && p->next_index == r->log.trimmed_index + 1 &&
           r->now_us >= p->snapshot_retry_us;
}

/*
 * Within a term, a member's log never becomes shorter than what it has acknowledged to the leader.
 *
 *  1. The leader receives an acknowledgement up to entry 90.
 *  2. Afterwards it sends an append. The member answers that its log ends at entry 70.
 *  3. So the member's files were replaced by an older copy. It does not know this itself.
 */
static void compare_promise(struct progress *p, const struct raft_message *m)
{
    bool shorter = m->conflict_term == 0 && m->conflict_index <= p->promised_index;
    p->older_files = p->older_files || (shorter && !m->voting_suspended && m->sent_us > p->promised_us);
}

static void on_refused(struct raft *r, struct progress *p, const struct raft_message *m)
{
    if (m->conflict_index == 0) {
        return;
    }
    compare_promise(p, m);
    if (m->conflict_index <= p->match_index && m->conflict_term == 0) {
        return; /* delayed: the member's log has grown since */
    }
    if (p->state == PROGRESS_SNAPSHOT) {
        return; /* expected while it receives a snapshot */
    }
    if (p->state == PROGRESS_PROBE && needs_snapshot(r, p, m)) {
        ring_clear(p);
        snapshot_begin(p);
        return;
    }
    uint64_t next = backed_up_index(r, p, m);
    bool moved = next < p->next_index;
    p->next_index = next;
    if (p->state == PROGRESS_REPLICATE) {
        probe(p);
    } else if (moved) {
        p->probe_sent = false;
        p->probe_last = next - 1;
        ring_clear(p);
    }
    /* If next_index cannot move, the next heartbeat tries again. */
}

/* Note the round and the time that a reply confirms, for reads (Thesis §6.4) and for the leader's lease. A member whose
 * voting is suspended confirms neither, because it may have forgotten that it follows another leader (trap 22). */
static void note_acknowledgement(struct progress *p, const struct raft_message *m)
{
    if (m->read_round <= p->sent_round) {
        p->acked_round = raft_max(p->acked_round, m->read_round);
    }
    if (m->sent_us >= p->acked_sent_us && m->sent_us <= p->sent_us) {
        p->acked_sent_us = m->sent_us;
        p->vote_promise_us = m->vote_promise_us;
    }
}

void replication_on_reply(struct raft *r, const struct raft_message *m)
{
    if (r->role != RAFT_LEADER) {
        return;
    }
    struct progress *p = replication_find(r, m->from);
    if (p == NULL) {
        return;
    }
    p->last_heard_us = r->now_us;
    p->kv_durable_index = m->kv_durable_index;
    p->voting_suspended = m->voting_suspended;
    disk_health_note_member(r, p, m);
    if (m->sent_us != 0 && m->sent_us <= p->sent_us) {
        read_index_round_trip(r, m->sent_us);
    }
    if (m->voting_suspended) {
        p->promised_index = 0; /* the member knows that its log lost entries */
        if (m->match_index < p->match_index) {
            replication_member_damaged(r, p->id);
        }
    } else {
        note_acknowledgement(p, m);
    }
    if (m->granted) {
        on_granted(r, p, m);
    } else {
        on_refused(r, p, m);
    }
}

/*
 * A damaged member (trap 22) has less than it once acknowledged. The lost entries must not count for a commit:
 *
 *  1. B acknowledges entry 50 and then loses it.
 *  2. B asks for a read index to recover with, and gets 49.
 *  3. The leader commits entry 50 by counting B's old acknowledgement.
 *  4. B has recovered up to 49 and votes for a candidate that lacks entry 50. The committed entry is lost.
 *
 * Therefore its answer of today replaces the earlier ones.
 */
void replication_member_damaged(struct raft *r, uint64_t member)
{
    struct progress *p = replication_find(r, member);
    if (p != NULL) {
        p->match_index = 0;
    }
}

/* A new connection may lead to a process that has restarted with a damaged disk. Forget match_index, which is always
 * safe, and ask again. */
void replication_peer_up(struct raft *r, uint64_t peer)
{
    struct progress *p = r->role == RAFT_LEADER ? replication_find(r, peer) : NULL;
    if (p != NULL) {
        p->match_index = 0;
        if (p->state != PROGRESS_SNAPSHOT) {
            probe(p); /* a snapshot continues where it was interrupted */
        }
    }
}

void replication_peer_down(struct raft *r, uint64_t peer)
{
    struct progress *p = r->role == RAFT_LEADER ? replication_find(r, peer) : NULL;
    if (p != NULL) {
        if (p->state == PROGRESS_SNAPSHOT) {
            return;
        }
        if (p->match_index > r->log.trimmed_index) {
            p->next_index = p->match_index + 1;
        }
        probe(p);
        p->probe_sent = true; /* the member is not connected; the next heartbeat tries again */
    }
}

void replication_peer_table(struct raft *r, uint64_t peer, bool lacks)
{
    struct progress *p = replication_find(r, peer);
    if (p != NULL) {
        p->lacks_table = lacks;
    }
}

/* ---- check-quorum ------------------------------------------------------------------------------------------------ */

static uint64_t heard_of(void *context, uint64_t id)
{
    const struct raft *r = context;
    if (id == r->id) {
        return UINT64_MAX;
    }
    const struct progress *p = replication_find(r, id);
    return p == NULL ? 0 : p->last_heard_us;
}

bool replication_has_quorum_contact(struct raft *r)
{
    uint64_t heard = configuration_quorum_value(membership_current(r), heard_of, r);
    heard = raft_max(heard, raft_max(r->leader_since_us, r->stall_end_us));
    return heard >= r->now_us || r->now_us - heard < r->election_timeout_us;
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

/* Send one append_entries at next_index - 1. Takes the entries, which begin at next_index. NULL: none. */
static void send_append(struct raft *r, struct progress *p, struct entries *entries, struct raft_effects *out)
{
    uint64_t prev = p->next_index - 1;
    uint64_t last = entries == NULL ? prev : entries_last_index(entries);
    struct raft_message m = {
        .type = RAFT_APPEND_ENTRIES,
        .to = p->id,
        .term = r->current_term,
        .prev_log_index = prev,
        .prev_log_term = raft_log_term_at(&r->log, prev),
        .leader_commit = r->commit_index,
        .read_round = r->read_round,
        .trim_index = r->leader_trim_index,
        .sent_us = r->now_us,
        .cluster_time_us = r->cluster_time_us,
        .voting_suspended = p->older_files,
        .entries = entries,
    };
    disk_health_fill(r, &m);
    if (p->state == PROGRESS_PROBE) {
        ring_clear(p); /* this probe replaces the one before */
    }
    if (entries != NULL) {
        ASSERT(entries->first_index == p->next_index);
        ring_add(p, last, entries->bytes);
    }
    if (p->state == PROGRESS_PROBE) {
        p->probe_sent = true;
        p->probe_last = last;
    } else {
        p->next_index = last + 1;
    }
    pace_plan_heartbeat(r, p);
    p->sent_commit = raft_min(r->commit_index, last);
    m.offered_index = early_commit_offer_for(r, p);
    p->sent_offer = raft_max(p->sent_offer, m.offered_index);
    p->sent_round = r->read_round;
    p->sent_us = r->now_us;
    if (p->leaving_index != 0 && p->told_us == 0 && p->sent_commit >= p->leaving_index) {
        p->told_us = r->now_us;
    }
    raft_effects_send(r, out, &m);
}

static struct entries *next_block(const struct raft *r, const struct progress *p)
{
    uint64_t last = raft_log_fit(&r->log, p->next_index - 1, r->log.last_index, r->append_bytes_max);
    return raft_log_slice(&r->log, p->next_index, last);
}

/* Whether the entry that the member needs next has been read from disk. */
static bool has_disk_entries(const struct progress *p)
{
    return p->disk_entries != NULL && p->disk_entries->first_index <= p->next_index &&
           p->next_index <= entries_last_index(p->disk_entries);
}

static struct entries *next_disk_block(const struct raft *r, const struct progress *p)
{
    const struct entries *read = p->disk_entries;
    size_t at = (size_t)(p->next_index - read->first_index);
    uint64_t bytes = read->items[at].data.size + ENTRY_OVERHEAD;
    while (at + 1 < read->count && bytes + read->items[at + 1].data.size + ENTRY_OVERHEAD <= r->append_bytes_max) {
        bytes += read->items[++at].data.size + ENTRY_OVERHEAD;
    }
    return entries_slice(read, p->next_index, read->items[at].index);
}

static bool send_entries(struct raft *r, struct progress *p, struct raft_effects *out)
{
    bool sent = false;
    p->wants_disk = false;
    if (p->next_index <= r->log.trimmed_index) {
        /* The entries that it needs next have been trimmed. Probe at the start of the log; if that does not match, it
         * needs a snapshot. */
        p->next_index = r->log.trimmed_index + 1;
        if (p->state == PROGRESS_REPLICATE) {
            probe(p);
        }
    }
    if (p->state == PROGRESS_SNAPSHOT) {
        return false;
    }
    if (p->state == PROGRESS_PROBE) {
        if (p->probe_sent) {
            return false;
        }
        bool in_memory = p->next_index >= r->log.memory_first && p->next_index <= r->log.last_index;
        send_append(r, p, in_memory ? next_block(r, p) : NULL, out);
        return true;
    }
    while (p->next_index <= r->log.last_index && p->inflight_bytes < r->window_bytes) {
        struct entries *block = NULL;
        if (has_disk_entries(p)) {
            block = next_disk_block(r, p);
        } else if (p->next_index >= r->log.memory_first) {
            block = next_block(r, p);
        } else {
            break;
        }
        send_append(r, p, block, out);
        sent = true;
    }
    if (!has_disk_entries(p)) {
        entries_free(&p->disk_entries);
        p->wants_disk = p->next_index < r->log.memory_first && r->now_us >= p->disk_retry_us;
    }
    return sent;
}

bool replication_owes_round(const struct raft *r, const struct progress *p)
{
    return p->sent_round < r->read_round && r->read_round > r->confirmed_round &&
           configuration_is_voter(membership_current(r), p->id);
}

bool replication_owes_commit(const struct raft *r, const struct progress *p)
{
    if (p->state != PROGRESS_REPLICATE) {
        return false;
    }
    /* The member has committed by itself what it has acknowledged of an offer. */
    uint64_t known_index = raft_max(p->sent_commit, raft_min(p->sent_offer, p->match_index));
    return known_index < raft_min(r->commit_index, p->next_index - 1) || p->sent_offer < early_commit_offer_for(r, p);
}

/* A follower answers its own clients, so a commit does not wait for the heartbeat. */
static bool must_speak(const struct raft *r, const struct progress *p)
{
    return r->now_us >= p->heartbeat_due_us || replication_owes_round(r, p) || read_index_round_lost(r, p) ||
           replication_owes_commit(r, p);
}

static void read_from_disk(struct raft *r, struct raft_effects *out)
{
    if (r->log_read_peer != 0 || out->log_read_from != 0) {
        return;
    }
    for (size_t i = 0; i < r->progress_count; i++) {
        size_t at = (r->log_read_turn + 1 + i) % r->progress_count;
        const struct progress *p = &r->progress[at];
        if (p->wants_disk) {
            r->log_read_turn = at;
            r->log_read_peer = p->id;
            r->log_read_from = p->next_index;
            out->log_read_from = p->next_index;
            out->log_read_to = raft_min(r->log.memory_first - 1, r->log.last_index);
            out->log_read_bytes_max = raft_max(raft_min(r->window_bytes, LOG_READ_BYTES_MAX), r->append_bytes_max);
            return;
        }
    }
}

/* How far every member, this one included, has the log on disk and has applied it durably. */
static void update_trim_index(struct raft *r)
{
    uint64_t all = raft_min(r->kv_durable_index, r->log.durable_index);
    for (size_t i = 0; i < r->progress_count; i++) {
        const struct progress *p = &r->progress[i];
        if (p->leaving_index == 0) {
            all = raft_min(all, raft_min(p->kv_durable_index, p->match_index));
        }
    }
    r->leader_trim_index = raft_max(r->leader_trim_index, all);
}

void replication_flush(struct raft *r, struct raft_effects *out)
{
    /* The leader's term was on disk before its election, so its messages need not wait. */
    ASSERT(raft_hard_state_durable(r));
    forget_told(r);
    update_trim_index(r);
    for (size_t i = 0; i < r->progress_count; i++) {
        struct progress *p = &r->progress[i];
        if (!pace_lets_send(r, p)) {
            continue;
        }
        bool sent = send_entries(r, p, out);
        if (!sent && must_speak(r, p)) {
            send_append(r, p, NULL, out);
        }
    }
    read_from_disk(r, out);
    snapshot_wanted_flush(r, out);
}

void replication_on_log_entries(struct raft *r, uint64_t from_index, struct entries **entries)
{
    struct progress *p = r->role == RAFT_LEADER ? replication_find(r, r->log_read_peer) : NULL;
    bool expected = r->log_read_peer != 0 && r->log_read_from == from_index;
    r->log_read_peer = 0;
    if (p != NULL && *entries == NULL) {
        p->disk_retry_us = r->now_us + r->heartbeat_us;
    }
    if (p == NULL || *entries == NULL || !expected || p->state != PROGRESS_REPLICATE || p->next_index != from_index) {
        entries_free(entries);
        return;
    }
    const struct entries *block = *entries;
    uint64_t last = entries_last_index(block);
    /* If the last entry is the same, so are all entries before it (Log Matching, §5.3). */
    if (block->first_index != from_index || last > r->log.last_index || last <= r->log.trimmed_index ||
        raft_log_term_at(&r->log, last) != block->items[block->count - 1].term) {
        p->disk_retry_us = r->now_us + r->heartbeat_us;
        entries_free(entries);
        return;
    }
    entries_free(&p->disk_entries);
    p->disk_entries = *entries;
    *entries = NULL;
}

uint64_t replication_deadline_us(const struct raft *r)
{
    uint64_t at = UINT64_MAX;
    for (size_t i = 0; i < r->progress_count; i++) {
        at = raft_min(at, r->progress[i].heartbeat_due_us);
    }
    return at;
}

bool raft_progress_of(const struct raft *r, uint64_t member, struct raft_progress *out)
{
    const struct progress *p = r->role == RAFT_LEADER ? replication_find(r, member) : NULL;
    if (p == NULL || p->leaving_index != 0) {
        return false;
    }
    uint64_t overdue_us = r->election_timeout_us;
    *out = (struct raft_progress){
        .match_index = p->match_index,
        .next_index = p->next_index,
        .inflight_bytes = p->inflight_bytes,
        .last_heard_us = p->last_heard_us,
        .kv_durable_index = p->kv_durable_index,
        .disk_age_us = p->disk_age_us,
        .low_space = p->low_space,
        .voting_suspended = p->voting_suspended,
        .lacks_table = p->lacks_table,
        .probing = p->state == PROGRESS_PROBE,
        .needs_snapshot = p->state == PROGRESS_SNAPSHOT,
        .snapshot_index = p->state == PROGRESS_SNAPSHOT && p->snapshot_ready ? p->snapshot_index : 0,
        .round_count = p->round_count,
        .last_round_us = p->last_round_us,
        .caught_up = p->state == PROGRESS_REPLICATE && p->round_count > 0 && p->last_round_us < overdue_us &&
                     r->now_us - p->round_began_us < overdue_us && r->now_us - p->last_heard_us < overdue_us,
    };
    return true;
}
