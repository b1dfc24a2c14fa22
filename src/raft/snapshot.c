/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot.c: what the core knows about snapshots: which member needs one, how much of the log stays while it is sent,
 * and how a log starts again after one. Raft §7.
 *
 * The contents are not here. The core names the member in snapshots_wanted and sends it heartbeats meanwhile. The node
 * makes the file and sends it in chunks (install_snapshot).
 *
 * On the receiver (trap 46):
 *  1. The whole file is durable under a name of its own. The node reports SNAPSHOT_INSTALLED.
 *  2. The next persist names this file and the new start of the log, in one transaction.
 *  3. Until that persist is durable, the node acknowledges nothing new and applies nothing.
 *
 * The log keeps up to log_keep_bytes for members that lag. A member that needs older entries gets a snapshot, so that
 * it does not fill the disks of all others. With HOLD_LOG the node keeps more for a member that is catching up, so that
 * it can continue after its snapshot (trap 48).
 *
 * Invariants
 *  1. A log never starts again at or below commit_index. An old snapshot changes nothing (trap 47). The exception
 *     is a node that lacks its table: it has applied nothing, and its log has all committed entries after the snapshot.
 *  2. Entries after the snapshot's last entry stay if the log has that entry (trap 47).
 *  3. No trim passes hold_index.
 */
#include "raft_internal.h"

/* ---- the leader's side ----------------------------------------------------------------------------- */

void snapshot_begin(struct progress *p)
{
    p->state = PROGRESS_SNAPSHOT;
    p->snapshot_requested = false;
    p->snapshot_ready = false;
}

void snapshot_wanted_flush(struct raft *r, struct raft_effects *out)
{
    for (size_t i = 0; i < r->progress_count; i++) {
        struct progress *p = &r->progress[i];
        if (p->state == PROGRESS_SNAPSHOT && !p->snapshot_requested) {
            p->snapshot_requested = true;
            ARRAY_RESERVE(out->snapshots_wanted, out->snapshot_wanted_capacity, out->snapshot_wanted_count + 1);
            out->snapshots_wanted[out->snapshot_wanted_count++] = p->id;
        }
    }
}

static struct progress *receiver(const struct raft *r, uint64_t member)
{
    struct progress *p = r->role == RAFT_LEADER ? replication_find(r, member) : NULL;
    return p != NULL && p->state == PROGRESS_SNAPSHOT ? p : NULL;
}

void snapshot_on_ready(struct raft *r, struct raft_event *event)
{
    struct progress *p = receiver(r, event->snapshot_ready.member);
    uint64_t index = event->snapshot_ready.index;
    bool fits = p != NULL && index >= r->log.trimmed_index && index <= r->commit_index;
    event->snapshot_ready.error = p == NULL ? ERR_NOT_FOUND : fits ? OK : ERR_INVALID;
    if (fits) {
        p->snapshot_ready = true;
        p->snapshot_index = index;
    }
}

void snapshot_on_sent(struct raft *r, uint64_t member, bool installed)
{
    struct progress *p = receiver(r, member);
    if (p == NULL) {
        return;
    }
    uint64_t next = r->log.trimmed_index + 1;
    if (installed && p->snapshot_ready) {
        next = raft_max(next, p->snapshot_index + 1);
    }
    p->snapshot_retry_us = r->now_us + r->election_timeout_us;
    replication_probe_at(p, next);
}

/* ---- how much of the log stays ------------------------------------------------------------------------ */

/* The entries that this node itself no longer needs. */
static uint64_t own_safe_index(const struct raft *r)
{
    uint64_t safe = raft_min(r->kv_durable_index, r->last_applied);
    safe = raft_min(safe, r->commit_index);
    return raft_min(safe, r->log.durable_index);
}

/* So many entries, or fewer if the entries are large. */
static uint64_t few_of(const struct raft *r, uint64_t entries)
{
    return raft_min(entries, 1 + LOG_TRIM_SLACK_BYTES / (1 + r->log.mean_bytes));
}

/* Some entries that no member needs stay for a while, if there is space on the disk and within log_keep_bytes. */
static uint64_t slack_of(const struct raft *r)
{
    return r->disk.low_space ? 0 : few_of(r, r->trim_slack_entries);
}

void snapshot_trim_flush(struct raft *r, struct raft_effects *out)
{
    if (raft_log_reset_pending(&r->log)) {
        return;
    }
    uint64_t go = raft_max(r->leader_trim_index, raft_log_keep_after(&r->log));
    go = raft_min(go, r->hold_index);
    go = raft_min(go, own_safe_index(r));
    uint64_t too_much = raft_min(go, raft_log_keep_after(&r->log));
    go = raft_max(go - raft_min(go, slack_of(r)), too_much);
    bool few_will_do = r->disk.low_space || too_much > r->log.trimmed_index;
    if (go < r->log.trimmed_index + (few_will_do ? 1 : few_of(r, r->trim_step_entries))) {
        return;
    }
    out->trim_index = go;
    raft_log_trim(&r->log, go);
}

/* ---- the receiver's side --------------------------------------------------------------------------------- */

/* A chunk arrived. For the core it only shows that the leader is alive. */
void snapshot_on_install(struct raft *r, const struct raft_message *m)
{
    election_leader_heard(r, m->from);
}

void snapshot_refuse_old_term(struct raft *r, const struct raft_message *m)
{
    struct raft_message answer = {
        .type = RAFT_INSTALL_SNAPSHOT_REPLY,
        .to = m->from,
        .term = r->current_term,
        .last_included_index = m->last_included_index,
        .last_included_term = m->last_included_term,
        .granted = false,
    };
    raft_outbox_push(r, &answer);
}

void snapshot_on_install_reply(struct raft *r, const struct raft_message *m)
{
    struct progress *p = r->role == RAFT_LEADER ? replication_find(r, m->from) : NULL;
    if (p != NULL) {
        p->last_heard_us = r->now_us;
    }
}

void snapshot_on_installed(struct raft *r, struct raft_event *event)
{
    uint64_t index = event->snapshot_installed.index;
    uint64_t term = event->snapshot_installed.term;
    bool follows = r->role == RAFT_FOLLOWER || r->role == RAFT_PRE_CANDIDATE;
    bool needed = r->lacks_table ? index >= r->log.trimmed_index : index > raft_max(r->commit_index, r->last_applied);
    event->snapshot_installed.accepted = follows && needed && term <= r->current_term && term > 0;
    if (!event->snapshot_installed.accepted) {
        r->reply_due = r->leader != 0 && r->role == RAFT_FOLLOWER; /* tell the leader how far this node is */
        return;
    }
    raft_log_reset(&r->log, index, term);
    r->lacks_table = false;
    r->commit_index = raft_max(r->commit_index, index);
    r->last_applied = index;
    r->apply_handed_index = index;
    r->kv_durable_index = index;
    membership_reset(r, index, event->snapshot_installed.configuration);
    cluster_time_applied(r, event->snapshot_installed.cluster_time_us);
    if (r->leader != 0) {
        /* Every later leader's log has what is committed (§5.4.3). */
        r->matched_index = raft_max(r->matched_index, index);
        r->reply_due = true;
    }
}
