/* SPDX-License-Identifier: Apache-2.0 */
/*
 * early_commit.c: a follower learns that its clients' writes are committed one round trip before the leader can tell
 * it.
 *
 * An entry of the leader's term is committed once the disks of a quorum have it (Raft §5.4.2). Among three voters, the
 * leader and any follower are a quorum. So the follower can count these two disks itself:
 *  1. B forwards a write to the leader A. A sends the entry to B, and both write it.
 *  2. When A's write is durable, A *offers* its index to B.
 *  3. When B's write is durable too, B commits the entry and answers its client.
 *  4. A commits the entry when B's acknowledgement arrives.
 *
 * Between 3 and 4, A's commit index lacks a write that has been answered. So the index of a read includes everything
 * that was offered (read_index.c). Such a read waits for a follower's disk if that is much slower than the link.
 * Therefore a leader makes offers only while syncs take at most OFFER_ROUND_TRIPS round trips.
 *
 * Invariants
 *  1. A leader offers only what is on its disk, and only after it has committed an entry of its term. So what is
 *     offered and not committed is of this term (trap 11).
 *  2. It offers no entry from an uncommitted configuration on. So one configuration decides who is a quorum.
 *  3. It tells an offer only to a member that is a quorum with it.
 */
#include "raft_internal.h"

#include "feature.h"

/* A sync as long as a round trip must pass, also when it has waited for the sync before it. */
#define OFFER_ROUND_TRIPS 2

static bool is_partner(const struct raft *r, const struct progress *p)
{
    return r->configuration_count == 1 && configuration_pair_is_quorum(membership_current(r), r->id, p->id);
}

/* ---- as leader ------------------------------------------------------------------------------------- */

void early_commit_member_writes(struct raft *r, uint64_t member, uint64_t round_trip_us)
{
    struct progress *p = replication_find(r, member);
    if (p != NULL && round_trip_us != 0) {
        p->writes_until_us = r->now_us + r->heartbeat_us + round_trip_us;
        p->link_round_trip_us = round_trip_us;
    }
}

static bool gains_by_offer(const struct raft *r, const struct progress *p)
{
    uint64_t sync_us = raft_max(r->disk.write_us, p->disk_age_us);
    return r->now_us < p->writes_until_us && sync_us <= OFFER_ROUND_TRIPS * p->link_round_trip_us && is_partner(r, p);
}

void early_commit_offer(struct raft *r)
{
    if (r->log.durable_index <= early_commit_read_index(r) || r->commit_index < r->term_first_index) {
        return;
    }
    for (size_t i = 0; i < r->progress_count; i++) {
        if (gains_by_offer(r, &r->progress[i])) {
            r->offered_index = r->log.durable_index;
            return;
        }
    }
}

uint64_t early_commit_read_index(const struct raft *r)
{
    return raft_max(r->commit_index, r->offered_index);
}

uint64_t early_commit_offer_for(const struct raft *r, const struct progress *p)
{
    uint64_t index = raft_min(r->offered_index, p->next_index - 1);
    bool serves = r->now_us < raft_max(p->serves_until_us, p->writes_until_us);
    return index > r->commit_index && serves && is_partner(r, p) ? index : 0;
}

/* ---- as follower ----------------------------------------------------------------------------------- */

void early_commit_follow(struct raft *r, uint64_t durable_match_index)
{
    uint64_t index = raft_min(r->offered_index, durable_match_index);
    if (index > r->commit_index) {
        r->commit_index = index;
        membership_commit(r);
    }
}
