/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_checks.h: the raft actor's part in finding and repairing damage (docs/decisions/0140-damage.md).
 *
 *   raft_checks.c   exchanges reports with the other members, and acts on the verdict (comparison.h)
 *   raft_repair.c   a replica without a table fetches a copy from another member; that member sends it
 *
 * A report goes to each member once in an election timeout if something has changed, and otherwise every tenth time. A
 * sound replica sets no timer for that, because heartbeats wake the actor often enough.
 */
#ifndef HOLDFAST_RAFT_CHECKS_H
#define HOLDFAST_RAFT_CHECKS_H

#include "comparison.h"
#include "kv_check.h"
#include "node/message.h"

struct raft_actor;

struct raft_checks {
    struct check_report own;
    struct replica_check state;
    int64_t revision; /* applied, as of own.digests */

    struct check_report *others; /* the last report of each member; copy_ended is as that member has sent it */
    /* For each of `others`: the number of its last request for a copy that this node has begun. */
    uint64_t *copies_begun;
    size_t count;

    uint64_t tick_at_us;
    uint32_t quiet_ticks; /* since the last reports were sent */
    bool changed;         /* `own` has changed since then */
    bool judges;          /* a report has come, or `own` has changed, since the last verdict */
    uint64_t confirmed_index;
    uint64_t differs_index; /* a member has another digest there, and no majority has confirmed a later one; 0: none */
    uint64_t disputed_since_us; /* since when the replica is disputed; 0: it is not */

    struct hash_round hashing; /* the round that the snapshot actor is hashing; number 0: none */
    uint64_t confirmed_round;  /* the number of the last round in which a majority had the same keys */
    uint64_t round_at_us;      /* when this replica begins a round, if it leads */

    struct {
        uint64_t since_us;
        uint64_t allowed_at_us; /* no copy is requested earlier, because of store.repairs_per_day or of failures */
        unsigned failures;      /* how many copies have failed since the start */
        uint64_t source;        /* the member that is asked; 0: none */
        uint64_t last_source;
        uint64_t number; /* of that request */
        /* When the repair began, or last had a member to copy from. After too long without one it counts as stuck. */
        uint64_t hopeful_us;
    } repair;

    enum condition condition_told; /* the condition that group 0 was last told */
};

/* The replica's state on the disk, for its start. */
struct checks_boot {
    struct kv_damage damage;
    uint64_t digest;
    int64_t revision;
    bool has_checksums;
};

/* ---- raft_checks.c ------------------------------------------------------------------------------------- */

void raft_checks_start(struct raft_actor *a, const struct checks_boot *boot, uint64_t applied_index, uint64_t now_us);
void raft_checks_free(struct raft_checks *c);
/* The next comparison of all rows begins one store.scan_interval_s from now. */
void raft_checks_plan_round(struct raft_actor *a);
/* Call it before the core's FLUSH. */
void raft_checks_flush(struct raft_actor *a, uint64_t now_us);
/* When raft_checks_flush must be called. UINT64_MAX: the actor's next round is early enough. */
uint64_t raft_checks_deadline_us(const struct raft_actor *a);
/* Makes the next raft_checks_flush send the reports, without waiting for their time. */
void raft_checks_hurry(struct raft_checks *c);
void raft_checks_set_condition(struct raft_actor *a, enum condition condition);
/* NULL: the member has sent none. */
struct check_report *raft_checks_report_of(const struct raft_checks *c, uint64_t member);

/* Messages: RAFT_CHECK of a member, RAFT_APPLIED, RAFT_SCANNED, RAFT_HASHED, and RAFT_CHECK_STATE, which is passed
 * on. */
void raft_checks_received(struct raft_actor *a, const struct raft_message *m);
void raft_checks_applied(struct raft_checks *c, const struct raft_applied *m);
void raft_checks_scanned(struct raft_actor *a, const struct raft_scanned *m);
void raft_checks_hashed(struct raft_checks *c, const struct client_snapshot *m);
void raft_checks_add_state(struct raft_actor *a, struct node_metrics *metrics);

/* ---- raft_repair.c ------------------------------------------------------------------------------------- */

void raft_repair_start(struct raft_actor *a, const struct kv_damage *damage, uint64_t now_us);
/* Chooses the member to fetch a copy from, if the replica lacks its table. */
void raft_repair_look(struct raft_actor *a, uint64_t now_us);
/* Whether a chunk of this member's snapshot may be written now. */
bool raft_repair_takes_from(const struct raft_actor *a, uint64_t member);
/* Whether the table may be emptied, if the snapshot of this sender does not fit beside it. */
bool raft_repair_may_empty(const struct raft_actor *a, uint64_t sender);
/* All actors use a received snapshot now. */
void raft_repair_installed(struct raft_actor *a);
/* Begins or ends sending a copy of this table, as the member's report asks. `begun` is that member's entry in
 * copies_begun. */
void raft_repair_serve(struct raft_actor *a, const struct check_report *report, uint64_t *begun);

#endif
