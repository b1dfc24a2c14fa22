/* SPDX-License-Identifier: Apache-2.0 */
/*
 * two_phase.h: two-phase commit. It changes keys of several groups at one revision, or changes none. It carries a
 * transaction, a range delete, or the end of leases.
 *
 * The *coordinator* is the multi actor of any node, and keeps nothing on disk. The group with the lowest number is the
 * *decider*: its log has the decision. The other groups are *participants*. The coordinator proposes these commands:
 *
 *   1. PREPARE in each participant, the highest group first. The group logs the request, and votes with its *checks*:
 *      which compares hold, and which operations it would refuse. From then on it is *prepared*, and refuses other
 *      writes.
 *   2. DECIDE in the decider, with the checks of the participants. This entry commits or aborts. A commit changes the
 *      decider's keys, and leaves a record of the decision. The revision of this entry is the revision of the commit.
 *   3. FINISH in each participant. It commits or aborts the PREPARE that it names, and has no effect on another one.
 *   4. DONE in the decider, when all participants have finished. The decider drops its record.
 *
 * The order of step 1 prevents deadlocks, because a commit waits only for groups below those that it has prepared.
 * Group 0 is never prepared, so its other duties always go on.
 *
 * Recovery: if a participant waits too long, any node may propose RESOLVE in the decider. That returns the decision, or
 * aborts an undecided commit for good. RESOLVE must be a log entry, because a replica that only reads its state may
 * lack the decision.
 *
 * Every command travels in a COMMAND_AT, so it has a number that the cluster uses only once. The number of the first
 * PREPARE is the *commit id*.
 */
#ifndef HOLDFAST_TWO_PHASE_H
#define HOLDFAST_TWO_PHASE_H

#include "base.h"
#include "receipt.h"
#include "txn_body.h"

#define TWO_PHASE_GROUPS_MAX  512                       /* equals PARTITIONS_MAX */
#define TWO_PHASE_CHANGES_MAX ((UINT64_C(1) << 20) - 1) /* keys that one revision can change, in all groups together */

/* ---- commands -------------------------------------------------------------------------------------- */

enum two_phase_kind {
    TWO_PHASE_TXN = 0,    /* body: txn_body.h */
    TWO_PHASE_LEASES = 1, /* body: u64 id and u64 deadline of each struct two_phase_lease; the decider is group 0 */
    TWO_PHASE_WIDE_LEASE =
        2, /* the same for one lease, with COMMAND_WIDE. Sub numbers count on through its revisions */
};

/* The work of one group: the request, and the keys [from, to) that this group handles. All groups get the same request,
 * so that their answers have the same form. Values that only other groups need are left out. */
struct two_phase_part {
    enum two_phase_kind kind;
    struct view from, to; /* as in partition.h: `to` empty: to the end of the keys */
    struct view body;
    /* Only a transaction that is one range delete may want a receipt. Every group then counts its changes exactly, and
     * refuses with ERR_REPEATED if it has the receipt. In the path of the decision, the sum follows as a u64. */
    struct receipt_name receipt;
};

/* The checks of a group. Compare i is the i-th compare of the whole encoded transaction, and operation i the i-th
 * operation. The checks of several groups are joined item by item, and the greater value counts. */
enum two_phase_compare {
    TWO_PHASE_NOT_HERE = 0, /* other groups have the keys of this compare */
    TWO_PHASE_ABSENT_FAILS = 1,
    TWO_PHASE_ABSENT_HOLDS = 2, /* no such key here; this counts only if no group has one */
    TWO_PHASE_HOLDS = 3,
    TWO_PHASE_FAILS = 4,
};
struct two_phase_checks {
    uint64_t changes;     /* at most so many keys change, whichever branches run */
    struct view compares; /* a byte each: enum two_phase_compare */
    struct view ops;      /* a byte each: two_phase_refusal_code */
};

/* A refusal of an operation, as a byte that all versions understand; 0 for OK. The error must be one that an operation
 * of a transaction can have. */
uint8_t two_phase_refusal_code(enum err error);
enum err two_phase_refusal_error(uint8_t code);

struct two_phase_prepare {
    uint64_t commit_id; /* 0: this is the first PREPARE, so its own number is the id */
    uint32_t decider;   /* lower than the group that is prepared */
    struct two_phase_part part;
};

/* A prepared group, as the coordinator knows it. */
struct two_phase_participant {
    uint32_t group;
    uint32_t first_sub; /* the sub number of its first change, so that no two groups use the same one */
    uint64_t number;    /* of the PREPARE */
};

struct two_phase_decide {
    size_t participant_count;                                        /* at least 1 */
    struct two_phase_participant participants[TWO_PHASE_GROUPS_MAX]; /* in the order in which they were prepared */
    uint32_t first_sub;                                              /* of the decider's own changes */
    struct two_phase_part part;
    struct two_phase_checks checks; /* of all participants, joined */
};

enum two_phase_outcome {
    TWO_PHASE_ABORTED = 0,
    TWO_PHASE_COMMITTED = 1, /* some participants may still wait for FINISH */
    TWO_PHASE_OVER = 2,      /* all participants have finished, or the decider has forgotten this old commit */
};

/* The answer to DECIDE and RESOLVE, and the decider's record. Unless it is committed, it has only the id and the
 * state. */
struct two_phase_decision {
    uint64_t commit_id;
    enum two_phase_outcome state;
    int64_t revision; /* of the changes of all groups */
    struct view path; /* a byte for each transaction that runs, or for each lease; 1: success, or the lease ends */
    size_t participant_count;
    struct two_phase_participant participants[TWO_PHASE_GROUPS_MAX];
};

struct two_phase_finish {
    uint64_t number; /* of the PREPARE that it ends */
    bool committed;
    int64_t revision; /* this and the following: only if committed */
    uint32_t first_sub;
    struct view path;
};

/* A lease that ends. */
struct two_phase_lease {
    int64_t id;
    uint64_t deadline_us; /* the deadline that has come; 0: a client revokes the lease */
    struct view within;   /* the keys that this client may delete (key_spans.h); empty: all */
};

/* From feature level 3 on: in a body, this stands for the deadline 0, and `within` follows as a u32 size and its
 * bytes. */
#define TWO_PHASE_LEASE_WITHIN UINT64_MAX
#define TWO_PHASE_LEASE_DENIED 2 /* in the path of a decision: the lease has other keys, and stays */

static inline uint64_t two_phase_id(const struct two_phase_decide *d)
{
    return d->participants[0].number;
}

/* Makes the FINISH for the PREPARE with this number. It aborts unless the decision commits exactly this PREPARE,
 * because a request that arrived twice can prepare a group a second time. Views are borrowed from the decision. */
void two_phase_finish_of(const struct two_phase_decision *d, uint32_t group, uint64_t number,
                         struct two_phase_finish *out);

/* The second fields of the commands. Encoding appends. Decoding borrows views from the input, and accepts exactly what
 * the encoding writes: ERR_TRUNCATED, ERR_MALFORMED. The body is not decoded. */
void two_phase_prepare_encode(const struct two_phase_prepare *t, struct buffer *out);
MUST_USE enum err two_phase_prepare_decode(struct view in, struct two_phase_prepare *out);
void two_phase_decide_encode(const struct two_phase_decide *d, struct buffer *out);
MUST_USE enum err two_phase_decide_decode(struct view in, struct two_phase_decide *out);
void two_phase_decision_encode(const struct two_phase_decision *d, struct buffer *out);
MUST_USE enum err two_phase_decision_decode(struct view in, struct two_phase_decision *out);
void two_phase_finish_encode(const struct two_phase_finish *o, struct buffer *out);
MUST_USE enum err two_phase_finish_decode(struct view in, struct two_phase_finish *out);

/* The answer to PREPARE: its number and the group's checks. */
void two_phase_prepared_encode(uint64_t number, const struct two_phase_checks *checks, struct buffer *out);
MUST_USE enum err two_phase_prepared_decode(struct view in, uint64_t *number, struct two_phase_checks *out);

/* Joins the checks of another group to those in the buffers. */
void two_phase_checks_join(struct buffer *compares, struct buffer *ops, const struct two_phase_checks *checks);

/* ---- the state of a group ---------------------------------------------------------------------------- */

/* A decider keeps so many records that wait for DONE; further commits wait. It remembers the ids of so many ended
 * commits. A commit has to begin again if that many newer ones have ended while it was under way. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define TWO_PHASE_RECORDS_MAX 1024
#define TWO_PHASE_ENDED_MAX   4096
#else /* the simulator */
#define TWO_PHASE_RECORDS_MAX 8
#define TWO_PHASE_ENDED_MAX   16
#endif

/*
 * The state of a group in both roles, participant and decider. The same entries give the same state on all replicas.
 *
 * Invariants
 *  1. A commit id is in at most one of `records` and `ended`. An id in neither is over if it is at most `forgotten`.
 *  2. No DECIDE commits an id that is over.
 */
struct two_phase;

/* Where the state is kept: rows with a name and a value. Each function of this header that changes the state writes the
 * rows that differ. */
struct two_phase_rows {
    void (*put)(void *context, struct view name, struct view value);
    void (*remove)(void *context, struct view name);
    void *context;
};

/* rows: copied. */
struct two_phase *two_phase_create(const struct two_phase_rows *rows);
/* Takes over a row that was written before, in any order. ERR_CORRUPT. */
MUST_USE enum err two_phase_load(struct two_phase *c, struct view name, struct view value);
void two_phase_free(struct two_phase **c);
/* Other bounds than TWO_PHASE_RECORDS_MAX and TWO_PHASE_ENDED_MAX, for tests. */
void two_phase_set_bounds(struct two_phase *c, size_t records_max, size_t ended_max);

/* The number of the PREPARE that holds this group; 0: it is free. A prepared group accepts no write. A read at a later
 * revision than this number waits, because the commit may get that revision or an earlier one. */
uint64_t two_phase_prepared(const struct two_phase *c);
/* The PREPARE that holds this group, with its commit id. The group must be prepared. Borrowed until
 * two_phase_release. */
const struct two_phase_prepare *two_phase_prepare_of(const struct two_phase *c);

/* Prepares the group, and copies the PREPARE. ERR_PREPARED: it is prepared already. ERR_INVALID: the commit id is not
 * below `number`. */
MUST_USE enum err two_phase_prepare_group(struct two_phase *c, uint64_t number,
                                          const struct two_phase_prepare *prepare);
/* Whether the FINISH names the PREPARE that holds this group. The caller carries out its part, and then releases the
 * group. */
bool two_phase_is_finished_by(const struct two_phase *c, const struct two_phase_finish *o);
void two_phase_release(struct two_phase *c);

/* Whether this group may decide now. OK: the caller calls two_phase_commit or two_phase_abort. ERR_PREPARED,
 * ERR_OVERLOAD: later.
 * ERR_ABORTED: never. ERR_DECIDED: the DECIDE arrived twice, and the first one has committed. */
MUST_USE enum err two_phase_may_decide(const struct two_phase *c, uint64_t commit_id);
/* Copies the decision. */
void two_phase_commit(struct two_phase *c, const struct two_phase_decision *decision);
void two_phase_abort(struct two_phase *c, uint64_t commit_id);
/* Answers RESOLVE, and aborts the commit if it is undecided. The answer is borrowed until the state changes. */
void two_phase_resolve(struct two_phase *c, uint64_t commit_id, struct two_phase_decision *out);
/* Applies DONE. */
void two_phase_done(struct two_phase *c, uint64_t commit_id);
/* How many records wait for DONE, and the commit id of the one at `at`, oldest first. */
size_t two_phase_open_count(const struct two_phase *c);
uint64_t two_phase_open_at(const struct two_phase *c, size_t at);

/* ---- transactions ------------------------------------------------------------------------------------ */

/*
 * Chooses the branches of a transaction from the checks of all groups, and checks the operations that run.
 *
 * body    from txn_body_decode
 * newest  the newest revision that a range may name
 * path    gets a byte for each transaction that runs, in the order in which they begin: whether its compares hold
 *
 * Returns OK or the refusal of the whole transaction. ERR_MALFORMED: the checks are of another transaction.
 */
MUST_USE enum err two_phase_txn_choose(const struct txn_body *body, const struct two_phase_checks *checks,
                                       int64_t newest, struct buffer *path);

#endif
