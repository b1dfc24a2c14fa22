/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_repair.c: replaces a damaged kv.db by a copy of another member's (raft_checks.h).
 *
 * The replica starts without its table, and its actors have an empty one instead. Its log is sound. So it votes, and it
 * acknowledges entries until raft.uncommitted_bytes_max of them wait. But it applies nothing, does not stand for
 * election, and serves no client.
 *
 *  1. It chooses a sound member whose table reaches the beginning of its own log. That need not be the leader, so the
 *     only voter of a group can be repaired from a standby.
 *  2. Its reports to that member ask for a copy. The member sends a snapshot (raft_snapshots.h). If that fails, the
 *     next one is asked, and after some failures only now and then.
 *  3. It installs the snapshot, and applies its log from there. Only now is the damaged file put aside.
 */
#include "raft_state.h"

#define STUCK_TIMEOUTS 5 /* election timeouts without a source */
#define QUICK_TRIES    3 /* after so many failed copies the replica pauses, each time twice as long */
#ifndef HOLDFAST_SMALL_BOUNDS
#define PAUSE_DOUBLINGS_MAX 10 /* so the longest pause is 1024 election timeouts */
#else                          /* the simulator */
#define PAUSE_DOUBLINGS_MAX 3
#endif

static void log_stuck(const struct raft_actor *a, uint64_t now_us)
{
    const struct raft_checks *c = &a->checks;
    const char *reason = "no member has an intact copy";
    const char *next = "start another member of the group; if none has an intact copy, restore a backup with "
                       "'holdfastctl snapshot restore', or save the intact keys with 'holdfastctl snapshot salvage'";
    if (c->repair.allowed_at_us == UINT64_MAX) {
        reason = "store.repairs_per_day is 0";
        next = "check the disk and the memory; then raise that limit, and restart the node";
    } else if (now_us < c->repair.allowed_at_us && c->repair.failures > 0) {
        reason = "copies from other members have failed";
        next = "check the preceding log lines and free enough disk space for a second kv.db; the node retries "
               "automatically";
    } else if (now_us < c->repair.allowed_at_us) {
        reason = "store.repairs_per_day is reached";
        next =
            "check the disk and the memory; then remove the file 'repairs' in the group's directory, and restart the "
            "node";
    }
    log_event(
        LOG_ERROR, "replica cannot be repaired", "group=%" PRIu32 " reason=\"%s\"%s next=\"%s\"", a->to.group, reason,
        a->to.group == GROUP_DEFAULT ? " consequence=\"this node serves no client, and runs no other group\"" : "",
        next);
}

void raft_repair_start(struct raft_actor *a, const struct kv_damage *damage, uint64_t now_us)
{
    struct raft_checks *c = &a->checks;
    c->repair.since_us = c->repair.hopeful_us = now_us;
    c->repair.allowed_at_us = damage->wait_s == UINT64_MAX ? UINT64_MAX : now_us + damage->wait_s * 1000000;
    c->repair.number = a->own.boot_id >> 1; /* differs from the numbers that were used before this start */
    log_event(LOG_WARNING, "replica waits for a copy", "group=%" PRIu32 " damage=\"%s\"", a->to.group, damage->reason);
    raft_checks_set_condition(a, CONDITION_REPAIRING);
}

static bool can_supply(const struct raft_actor *a, const struct check_report *r, const struct raft_status *status)
{
    const struct raft_checks *c = &a->checks;
    return r != NULL && r->condition == CONDITION_SOUND && raft_actor_hello(a, r->member) != NULL &&
           r->digests.index > 0 && r->digests.index >= status->first_log_index - 1 &&
           !comparison_judge(r, c->others, c->count, raft_configuration(a->core)).disputed;
}

/* Chooses the member to ask for a copy. The leader comes first, because it may be sending a snapshot anyway. After a
 * failure, the search begins after the member that was asked last. 0: no member can supply a copy. */
static uint64_t choose_source(const struct raft_actor *a, const struct raft_status *status)
{
    const struct raft_checks *c = &a->checks;
    const struct check_report *last = raft_checks_report_of(c, c->repair.last_source);
    const struct check_report *leader = raft_checks_report_of(c, status->leader);
    size_t first = 0;
    if (last != NULL) {
        first = (size_t)(last - c->others) + 1;
    } else if (leader != NULL) {
        first = (size_t)(leader - c->others);
    }
    for (size_t i = 0; i < c->count; i++) {
        const struct check_report *r = &c->others[(first + i) % c->count];
        if (can_supply(a, r, status)) {
            return r->member;
        }
    }
    return 0;
}

void raft_repair_look(struct raft_actor *a, uint64_t now_us)
{
    struct raft_checks *c = &a->checks;
    struct raft_status status;
    raft_status(a->core, &status);
    if (!status.lacks_table) {
        return; /* the copy is being installed */
    }
    const struct check_report *source = raft_checks_report_of(c, c->repair.source);
    uint64_t timeout_us = UINT64_C(1000) * a->config.raft.election_timeout_ms;
    if (source != NULL && source->copy_ended == c->repair.number) {
        source = NULL;
        c->repair.source = 0;
        if (++c->repair.failures >= QUICK_TRIES) {
            c->repair.allowed_at_us = now_us + (timeout_us << MIN(c->repair.failures, (unsigned)PAUSE_DOUBLINGS_MAX));
        }
    }
    bool allowed = now_us >= c->repair.allowed_at_us;
    if (allowed && !can_supply(a, source, &status)) {
        c->repair.source = choose_source(a, &status);
        if (c->repair.source != 0) {
            c->repair.last_source = c->repair.source;
            c->repair.number++;
            raft_checks_hurry(c);
        }
    }
    if (c->repair.source != 0) {
        c->repair.hopeful_us = now_us;
    }
    bool stuck = !allowed || now_us - c->repair.hopeful_us >= STUCK_TIMEOUTS * timeout_us;
    if (stuck != (c->own.condition == CONDITION_STUCK)) {
        if (stuck) {
            log_stuck(a, now_us);
        }
        raft_checks_set_condition(a, stuck ? CONDITION_STUCK : CONDITION_REPAIRING);
    }
}

bool raft_repair_takes_from(const struct raft_actor *a, uint64_t member)
{
    const struct raft_checks *c = &a->checks;
    if (!condition_lacks_table(c->own.condition)) {
        return true;
    }
    return a->now_us >= c->repair.allowed_at_us && (c->repair.source == 0 || c->repair.source == member);
}

/* The sender's table is not verified yet. If it is corrupt, this one could be the best that is left for a salvage. So
 * a second member must have a table, too. */
bool raft_repair_may_empty(const struct raft_actor *a, uint64_t sender)
{
    struct raft_status status;
    raft_status(a->core, &status);
    for (size_t i = 0; i < a->checks.count; i++) {
        if (a->checks.others[i].member != sender && can_supply(a, &a->checks.others[i], &status)) {
            return true;
        }
    }
    return false;
}

void raft_repair_installed(struct raft_actor *a)
{
    struct raft_checks *c = &a->checks;
    c->own.hashed = false; /* the hash and the difference were those of the replaced table */
    c->differs_index = 0;
    if (!condition_lacks_table(c->own.condition)) {
        return;
    }
    log_event(LOG_NOTICE, "replica repaired",
              "group=%" PRIu32 " took_ms=%" PRIu64 " kept=\"%s/group-%" PRIu32 "/damaged.db\"", a->to.group,
              (a->now_us - c->repair.since_us) / 1000, a->config.data_dir, a->to.group);
    c->state.repairs++;
    c->state.repaired_us = a->now_us;
    c->repair.source = 0;
    raft_checks_set_condition(a, CONDITION_SOUND);
    if (a->to.first_raft != NULL) {
        struct group_told *m = MSG_NEW(struct group_told, GROUPS_REPAIRED, NULL);
        m->actors = group_actors_of(&a->to);
        ACTOR_SEND(a->to.groups, m);
    }
}

void raft_repair_serve(struct raft_actor *a, const struct check_report *report, uint64_t *begun)
{
    if (report->copy_wanted == *begun) {
        return;
    }
    *begun = report->copy_wanted;
    raft_snapshots_end_repair(&a->snapshots, report->member);
    if (report->copy_wanted != 0 && !condition_lacks_table(a->checks.own.condition)) {
        raft_snapshots_begin_repair(&a->snapshots, report->member);
    }
}
