/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_time.c: the clock by which leases expire. Cluster time counts how long the cluster had a leader that a quorum
 * followed. It is not the time of day, nor any node's clock. append_entries carry it, and proposals are stamped with
 * it.
 *
 * A leader puts its own clock into each append (sent_us), and followers send this value back. The greatest value that a
 * quorum has sent back is a moment at which no other node led. Cluster time advances by the distance between two such
 * moments. A follower keeps the greatest cluster time that it has heard, and continues from there when it becomes
 * leader. So a period without a leader lengthens every lease by this period, and by no more.
 *
 * A follower uses the cluster time of a leader only if its own last log entry is from that leader's term. Otherwise a
 * lease could end early:
 *  1. A leads in term 4. C hears the cluster time 100 from it.
 *  2. B restarts and knows only the stamps that it has applied, up to 60. It leads in term 5 and grants a lease of 20,
 *     stamped 60. That is always safe: leases only last longer.
 *  3. C leads in term 6. If it continued from 100, it would end the lease of step 2 at once.
 * By the rule, C drops the 100 when its log gets an entry of term 5. If its log has no such entry, it does not have the
 * lease either. Conversely, all entries of a log that ends in term 4 were in A's log too (Raft §5.3), and A's cluster
 * time was never further from their stamps than the time that had passed since.
 *
 * Each difference uses the clock of one node only. A value of sent_us returns to the node that sent it, in the same
 * term, and a leader that restarts leads in another term (trap 53).
 *
 * A leader that did not run for a while (SIGSTOP, a moved VM) may still have its followers afterwards. Such a pause
 * counts as at most one election timeout, so that no lease ends before its client could have renewed it.
 *
 * The confirmed time lags behind the leader's clock by one round trip. If a lease were stamped with it, the lease would
 * end early by this lag. Therefore raft_stamp_us returns the greatest value that cluster time can have at this moment:
 * as if a quorum had confirmed just now, but at most one election timeout after the last confirmation. Time that is
 * confirmed later than that does not count. Otherwise answers that take longer and longer would add time that was in no
 * stamp, and a lease granted meanwhile would end early. The stamps never advance faster than the leader's clock. So
 * nothing that carries one expires early, even if more is confirmed afterwards or another node leads then.
 *
 * Invariants
 *  1. cluster_time_us never falls while a node leads, and is never below the stamps that the node has applied.
 *  2. It advances by a node's own clock only while this node leads, and only as far as a quorum has confirmed.
 *  3. Between two moments of one leadership, neither cluster time nor a later value of it differs from an earlier stamp
 *     by more than the time that has passed.
 */
#include "raft_internal.h"

static void learn(struct raft *r, uint64_t cluster_time_us)
{
    r->cluster_time_us = raft_max(r->cluster_time_us, cluster_time_us);
}

void cluster_time_applied(struct raft *r, uint64_t stamp_us)
{
    /*
     * A new leader may apply stamps of earlier terms that are ahead of its own count: after a restart it knows only the
     * time in kv.db, which lags behind the log. It counts on from such a stamp, or time would stand still until its
     * count had caught up. It does not add the time since its election, because the leases that it has granted
     * meanwhile follow the stamp in the log, and so run from there.
     */
    if (r->role == RAFT_LEADER && stamp_us > raft_stamp_us(r, r->now_us)) {
        r->time_own_us = stamp_us;
        r->time_confirmed_us = r->now_us;
    }
    r->time_applied_us = raft_max(r->time_applied_us, stamp_us);
    learn(r, stamp_us);
}

/* From now on cluster time belongs to the current term. Time heard in a term other than known_term is dropped, and only
 * the applied stamps remain. */
static void begin_term(struct raft *r, uint64_t known_term)
{
    if (r->time_term != known_term) {
        r->cluster_time_us = r->time_applied_us;
    }
    r->time_term = r->current_term;
}

void cluster_time_heard(struct raft *r, uint64_t cluster_time_us)
{
    if (raft_log_last_term(&r->log) == r->current_term) {
        begin_term(r, r->current_term);
        learn(r, cluster_time_us);
    }
}

void cluster_time_start(struct raft *r)
{
    ASSERT(raft_log_last_term(&r->log) < r->current_term);
    begin_term(r, raft_log_last_term(&r->log));
    r->time_confirmed_us = 0;
    r->time_since_us = r->now_us;
    r->time_own_us = r->cluster_time_us;
}

static uint64_t confirmed_of(void *context, uint64_t id)
{
    const struct raft *r = context;
    if (id == r->id) {
        return r->now_us;
    }
    const struct progress *p = replication_find(r, id);
    return p == NULL ? 0 : p->acked_sent_us;
}

void cluster_time_flush(struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    /* Time confirmed more than an election timeout late does not count, because the stamps did not include it. */
    if (r->time_confirmed_us != 0 && r->now_us > r->election_timeout_us) {
        r->time_confirmed_us = raft_max(r->time_confirmed_us, r->now_us - r->election_timeout_us);
    }
    uint64_t confirmed = configuration_quorum_value(membership_current(r), confirmed_of, r);
    if (confirmed <= r->time_confirmed_us) {
        return;
    }
    /* The first confirmed moment of a leadership is only the start of the count. */
    if (r->time_confirmed_us != 0) {
        uint64_t passed = confirmed - r->time_confirmed_us;
        r->time_own_us += raft_min(passed, r->election_timeout_us);
        /* The sum is not added to time learned from stamps, because these already include this leader's own time. */
        learn(r, r->time_own_us);
    }
    r->time_confirmed_us = confirmed;
}

uint64_t raft_stamp_us(const struct raft *r, uint64_t now_us)
{
    ASSERT(r->role == RAFT_LEADER);
    uint64_t from = r->time_confirmed_us != 0 ? r->time_confirmed_us : r->time_since_us;
    uint64_t ahead = now_us > from ? raft_min(now_us - from, r->election_timeout_us) : 0;
    return raft_max(r->cluster_time_us, r->time_own_us + ahead);
}

/* A leader without other members sends no heartbeats, so cluster time needs a deadline of its own. */
uint64_t cluster_time_deadline_us(const struct raft *r)
{
    return r->progress_count > 0 ? UINT64_MAX : r->time_confirmed_us + r->heartbeat_us;
}
