/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disk_health.c: whether the members' disks work and have space, and what a leader does when its own disk hangs. It
 * measures the time between handing out a persist and DURABLE, and reads what other members report in append_entries
 * and replies.
 *
 * Why this is needed (trap 49):
 *  1. A's disk hangs while A leads. Heartbeats need no disk, so A stays leader.
 *  2. The cluster goes on committing, because a leader sends entries while it writes them itself (Thesis §10.2.1).
 *  3. A applies these entries until apply_bytes_max of them wait for its disk. Then it stops, and soon refuses writes.
 * If heartbeats waited for the disk instead, every slow sync would cause an election. So "alive" and "has a working
 * disk" are separate: every append and every reply carries the age of the sender's oldest write that is not durable.
 *
 * When this age reaches disk_stall_us, a leader hands over, provided that a majority without it is heard and has
 * much faster disks. If the transfer fails, the leader steps down. Without such a majority no other member would do
 * better, and it stays. A slow disk has no old write just after it has finished one. So a member reports the duration
 * of that write for a while. This rule is quick and needs nothing from the node. The node has a wider and slower one
 * (sickness.h).
 *
 * When the load saturates all disks, each has long writes at different moments, and the others look fast meanwhile. So
 * the leader forgets a member's long write only gradually. If its own disk hangs just then, it gives way
 * a few seconds later.
 *
 * Time in which this node did not run is not the disk's fault (trap 9). After an event that comes an election timeout
 * later than requested, the age of outstanding writes starts again.
 *
 * Space: a voter whose disk is nearly full counts like a dead one. The node that a client asks refuses a write that
 * needs space when the other voters that are heard are no majority. Followers tell the leader, and the leader tells
 * all. The core only passes this flag on. The node decides how much space is enough.
 *
 * Invariants
 *  1. The ring is empty exactly if all persists are durable. Its persists ascend.
 *  2. This file changes the log, the term and votes only through transfer.c and election.c.
 */
#include "raft_internal.h"

/* One write may wait for a checkpoint and for the write before it, which together take several syncs. So a disk counts
 * as much faster only by this factor. */
#define FASTER_FACTOR 8
/* The duration of a write is reported for this many times that duration. */
#define WRITE_REMEMBERED_FACTOR 2

void disk_health_step(struct raft *r, uint64_t now_us)
{
    struct disk_health *d = &r->disk;
    if (now_us > d->expected_us && now_us - d->expected_us >= r->election_timeout_us) {
        d->slept_until_us = now_us;
    }
}

void disk_health_stepped(struct raft *r, uint64_t deadline_us)
{
    r->disk.expected_us = deadline_us;
}

void disk_health_handed(struct raft *r, uint64_t sequence)
{
    struct disk_health *d = &r->disk;
    d->probe_wanted = false;
    if (d->count < PERSISTS_OUTSTANDING_MAX) {
        d->handed[(d->start + d->count++) % PERSISTS_OUTSTANDING_MAX].handed_us = r->now_us;
    }
    d->handed[(d->start + d->count - 1) % PERSISTS_OUTSTANDING_MAX].sequence = sequence;
}

void disk_health_durable(struct raft *r, uint64_t sequence, uint64_t write_us)
{
    struct disk_health *d = &r->disk;
    d->write_us = write_us;
    d->written_us = r->now_us;
    while (d->count > 0 && d->handed[d->start].sequence <= sequence) {
        d->start = (d->start + 1) % PERSISTS_OUTSTANDING_MAX;
        d->count--;
    }
}

uint64_t disk_health_age_us(const struct raft *r)
{
    const struct disk_health *d = &r->disk;
    if (d->count == 0) {
        return 0;
    }
    uint64_t since = raft_max(d->handed[d->start].handed_us, d->slept_until_us);
    return r->now_us > since ? r->now_us - since : 0;
}

bool disk_health_hangs(const struct raft *r)
{
    return r->disk.stall_us != 0 && disk_health_age_us(r) >= r->disk.stall_us;
}

/* ---- what others say --------------------------------------------------------------------------------- */

static uint64_t reported_age_us(const struct raft *r)
{
    const struct disk_health *d = &r->disk;
    bool is_recent = r->now_us - d->written_us < WRITE_REMEMBERED_FACTOR * d->write_us;
    return raft_max(disk_health_age_us(r), is_recent ? d->write_us : 0);
}

void disk_health_fill(struct raft *r, struct raft_message *m)
{
    m->disk_age_us = reported_age_us(r);
    m->flag_low_space = m->type == RAFT_APPEND_ENTRIES ? disk_health_cluster_is_low(r) : r->disk.low_space;
}

void disk_health_note_leader(struct raft *r, const struct raft_message *m)
{
    r->disk.leader_age_us = m->disk_age_us;
    r->disk.leader_low_space = m->flag_low_space;
}

void disk_health_note_member(const struct raft *r, struct progress *p, const struct raft_message *m)
{
    uint64_t busy_us = FASTER_FACTOR * raft_min(m->disk_age_us, r->disk.stall_us / 2);
    p->disk_busy_until_us = raft_max(p->disk_busy_until_us, r->now_us + busy_us);
    p->disk_age_us = m->disk_age_us;
    p->low_space = m->flag_low_space;
}

bool disk_health_works(const struct raft *r, const struct progress *p)
{
    return r->disk.stall_us == 0 || p->disk_age_us < raft_max(r->disk.stall_us / 2, 2 * r->disk.write_us);
}

static bool is_heard(const struct raft *r, const struct progress *p)
{
    return r->now_us - p->last_heard_us < r->election_timeout_us;
}

static bool has_room(void *context, uint64_t id)
{
    const struct raft *r = context;
    if (id == r->id) {
        return !r->disk.low_space;
    }
    const struct progress *p = replication_find(r, id);
    return p != NULL && !p->low_space && is_heard(r, p);
}

bool disk_health_cluster_is_low(struct raft *r)
{
    const struct configuration *c = membership_current(r);
    bool some_low = r->disk.low_space && configuration_is_voter(c, r->id);
    if (r->role != RAFT_LEADER) {
        /* Every majority needs one of at most two voters. On a full disk that one may be unable to elect a leader. */
        return r->disk.leader_low_space || (some_low && configuration_voter_count(c) <= 2);
    }
    for (size_t i = 0; i < r->progress_count; i++) {
        const struct progress *p = &r->progress[i];
        some_low = some_low || (p->low_space && is_heard(r, p) && configuration_is_voter(c, p->id));
    }
    return some_low && !configuration_has_quorum(c, has_room, r);
}

/* ---- giving way ----------------------------------------------------------------------------------------- */

static bool is_much_faster(void *context, uint64_t id)
{
    const struct raft *r = context;
    const struct progress *p = id == r->id ? NULL : replication_find(r, id);
    uint64_t age_us = disk_health_age_us(r);
    return p != NULL && !p->voting_suspended && is_heard(r, p) && p->disk_age_us < age_us / FASTER_FACTOR &&
           p->disk_busy_until_us < r->now_us + age_us;
}

bool disk_health_flush(struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    if (!disk_health_hangs(r)) {
        r->disk.transfer_tried = false;
        return false;
    }
    if (r->transfer_target != 0 || !configuration_has_quorum(membership_current(r), is_much_faster, r)) {
        return false;
    }
    if (r->disk.transfer_tried) {
        return true; /* the transfer has failed */
    }
    struct raft_event event = {.type = RAFT_EVENT_TRANSFER, .now_us = r->now_us};
    transfer_request(r, &event);
    r->disk.transfer_tried = true;
    return event.transfer.error != OK; /* none is known to be ready, so let them elect a leader */
}
