/* SPDX-License-Identifier: Apache-2.0 */
/*
 * two_phase.h: one change over several groups: a transaction, a range delete, or the end of leases whose keys are in
 * several groups. It happens in all of its groups at one revision, or in none.
 *
 * The lowest group of a change is its *decider*. The coordinator, any node, proposes these commands:
 *
 *   1. PREPARE in each other group, the highest group first. The group keeps the request, and answers with *facts*: which
 *      compares hold, which operations it would refuse. From then on it is *taken*: it refuses other writes.
 *   2. DECIDE in the lowest group, with the facts of the others. The entry decides, changes the keys of this group, and
 *      keeps a record of the decision. The revision of this entry is that of the whole change.
 *   3. FINISH in each taken group. It names the PREPARE that it ends, and has no effect on another one.
 *   4. DONE in the lowest group, when all have the outcome: the record may go.
 *
 * The order of the groups prevents that two changes wait for each other: a change waits only for groups that are lower
 * than those it has taken. The lowest one is never taken, so group 0 always goes on with its other duties.
 *
 * If a group waits too long, any node may propose RESOLVE in the decider. What is not decided is then given up for good, and
 * a DECIDE that comes later has no effect. Only an entry of the decider's log can answer the question. A node that looks
 * at its own state may not have heard of the decision yet.
 *
 * Every command travels in a COMMAND_AT, so it has a number of its own that the whole cluster uses only once. The number
 * of a PREPARE names that PREPARE, and the number of a change's first PREPARE names the change.
 */
#ifndef HOLDFAST_TWO_PHASE_H
#define HOLDFAST_TWO_PHASE_H

#include "base.h"
#include "txn_body.h"

#define TWO_PHASE_GROUPS_MAX  512                       /* PARTITIONS_MAX */
#define TWO_PHASE_CHANGES_MAX ((UINT64_C(1) << 20) - 1) /* keys that one revision can change, in all groups together */

/* ---- commands -------------------------------------------------------------------------------------- */

enum two_phase_kind {
    TWO_PHASE_TXN = 0,    /* body: txn_body.h */
    TWO_PHASE_LEASES = 1, /* body: u64 id and u64 deadline of each struct two_phase_lease; the decider is group 0 */
    TWO_PHASE_WIDE_LEASE =
        2, /* the same for one lease, with COMMAND_WIDE. Sub numbers count on through its revisions */
};

/* The work of one group: the request, and the keys [from, to) for which this group answers. The groups have the same
 * request, so that their answers have the same form. Values that only other groups need are left out. */
struct two_phase_part {
    enum two_phase_kind kind;
    struct view from, to; /* as in partition.h: `to` empty: to the end of the keys */
    struct view body;
};

/*
 * The answer of a group about its part. The numbers follow the encoding of the transaction: compare i is the i-th compare
 * of the whole tree, operation i the i-th operation. Facts of several groups are joined item by item, the greater one
 * counts.
 */
enum two_phase_compare {
    TWO_PHASE_NOT_HERE = 0, /* other groups have the keys of this compare */
    TWO_PHASE_ABSENT_FAILS = 1,
    TWO_PHASE_ABSENT_HOLDS = 2, /* no such key here; this counts only if no group has one */
    TWO_PHASE_HOLDS = 3,
    TWO_PHASE_FAILS = 4,
};
struct two_phase_checks {
    uint64_t changes;     /* at most this many changes, whichever branches run */
    struct view compares; /* a byte each: enum two_phase_compare */
    struct view ops;      /* a byte each: two_phase_refusal_code */
};

/* A refusal of an operation, as a byte that all versions understand; 0 for OK. The error must be one that an operation of
 * a transaction can have. */
uint8_t two_phase_refusal_code(enum err error);
enum err two_phase_refusal_error(uint8_t code);

struct two_phase_prepare {
    uint64_t change;  /* the number of the change's first PREPARE; 0: this is the first */
    uint32_t decider; /* lower than the group that is taken */
    struct two_phase_part part;
};

/* A group that was taken, as the coordinator knows it. */
struct two_phase_participant {
    uint32_t group;
    uint32_t first_sub; /* the sub number of its first change, so that no two groups use the same one */
    uint64_t number;    /* of the PREPARE */
};

struct two_phase_decide {
    size_t taken_count;                                       /* at least 1 */
    struct two_phase_participant taken[TWO_PHASE_GROUPS_MAX]; /* in the order in which they were taken */
    uint32_t first_sub;                                       /* of the decider's own changes */
    struct two_phase_part part;
    struct two_phase_checks facts; /* of all taken groups, joined */
};

enum two_phase_outcome {
    TWO_PHASE_ABORTED = 0,
    TWO_PHASE_COMMITTED = 1, /* some groups may lack the outcome */
    TWO_PHASE_OVER = 2,      /* all groups have the outcome, or it is so old that the decider has forgotten it */
};

/* The answer to DECIDE and RESOLVE, and the record of the decider. Only a committed one has more than name and state. */
struct two_phase_decision {
    uint64_t change;
    enum two_phase_outcome state;
    int64_t revision; /* of the changes of all groups */
    struct view path; /* a byte for each transaction that runs, or for each lease; 1: success, or the lease ends */
    size_t taken_count;
    struct two_phase_participant taken[TWO_PHASE_GROUPS_MAX];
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

/* From feature level 3 on: in a body, this stands for the deadline 0, and `within` follows as a u32 size and its bytes. */
#define TWO_PHASE_LEASE_WITHIN UINT64_MAX
#define TWO_PHASE_LEASE_DENIED 2 /* in the path of a decision: the lease has other keys, and stays */

/* The number that names the change. */
static inline uint64_t two_phase_id(const struct two_phase_decide *d)
{
    return d->taken[0].number;
}

/* The outcome for a group that was taken by this PREPARE. If the decision names another PREPARE of the group, the outcome gives
 * up: the request arrived twice, and the other PREPARE has the change. Views are borrowed from the decision. */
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

/* The answer to PREPARE: its number and the facts. */
void two_phase_prepared_encode(uint64_t number, const struct two_phase_checks *facts, struct buffer *out);
MUST_USE enum err two_phase_prepared_decode(struct view in, uint64_t *number, struct two_phase_checks *out);

/* Joins the facts of another group to those in the buffers. */
void two_phase_checks_join(struct buffer *compares, struct buffer *ops, const struct two_phase_checks *facts);

/* ---- the state of a group ---------------------------------------------------------------------------- */

/* Decisions whose groups do not all have the outcome yet. With more, further changes wait. Changes that are over and whose
 * numbers are remembered: if that many newer ones have ended while a change was under way, it has to begin again. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define TWO_PHASE_RECORDS_MAX 1024
#define TWO_PHASE_ENDED_MAX   4096
#else /* the simulator */
#define TWO_PHASE_RECORDS_MAX 8
#define TWO_PHASE_ENDED_MAX   16
#endif

/*
 * Both roles of a group: it may be taken, and it may decide. The same entries give the same state on all replicas.
 *
 * Invariants
 *  1. A change is in at most one of `records` and `ended`. A change in neither, with a name up to `forgotten`, is over.
 *  2. Once a change is over, no DECIDE commits it.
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

/* The number of the PREPARE that holds this group; 0: it is free. A taken group accepts no write. Its readers wait if they
 * read as of a later revision than this number, because the outcome may come at or below it. */
uint64_t two_phase_prepared(const struct two_phase *c);
/* The PREPARE that holds this group, with the name of its change; the group is taken. Borrowed until the outcome. */
const struct two_phase_prepare *two_phase_prepare_of(const struct two_phase *c);

/* Takes the group for the PREPARE with this number; copies it. ERR_PREPARED: another one holds it. ERR_INVALID: the change was
 * named by a later number. */
MUST_USE enum err two_phase_prepare_group(struct two_phase *c, uint64_t number, const struct two_phase_prepare *take);
/* Whether the outcome names the PREPARE that holds this group. The caller carries out its part, and then releases it. */
bool two_phase_is_finished_by(const struct two_phase *c, const struct two_phase_finish *o);
void two_phase_release(struct two_phase *c);

/*
 * Whether a change may be decided now. OK: the caller decides, and then commits it or gives it up. ERR_PREPARED, ERR_OVERLOAD:
 * later. ERR_ABORTED: never. ERR_DECIDED: the command arrived twice, and the change was committed before.
 */
MUST_USE enum err two_phase_may_decide(const struct two_phase *c, uint64_t change);
/* Copies the decision. */
void two_phase_commit(struct two_phase *c, const struct two_phase_decision *decision);
void two_phase_abort(struct two_phase *c, uint64_t change);
/* Answers RESOLVE: what is not decided is given up. The answer is borrowed until the next change of the state. */
void two_phase_resolve(struct two_phase *c, uint64_t change, struct two_phase_decision *out);
/* All groups have the outcome. */
void two_phase_done(struct two_phase *c, uint64_t change);
/* How many decisions are committed and not done, and the name of the one at `at`, oldest first. */
size_t two_phase_open_count(const struct two_phase *c);
uint64_t two_phase_open_at(const struct two_phase *c, size_t at);

/* ---- transactions ------------------------------------------------------------------------------------ */

/*
 * Chooses the branches of a transaction from the facts of all groups, and checks the operations that run.
 *
 * body    from txn_body_decode
 * newest  the newest revision that a range may name
 * path    gets a byte for each transaction that runs, in the order in which they begin: whether its compares hold
 *
 * Returns OK or the refusal of the whole transaction. ERR_MALFORMED: the facts are of another transaction.
 */
MUST_USE enum err two_phase_txn_choose(const struct txn_body *body, const struct two_phase_checks *facts,
                                       int64_t newest, struct buffer *path);

#endif
