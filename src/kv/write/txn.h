/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn.h: transactions. They are applied from an entry, with one revision for all their changes, or read as a query, in
 * slices. txn_body.h has the tree of operations.
 *
 * A compare selects one of two branches. All branches, nested ones too, are selected before any operation runs, so
 * every compare sees the store as it was before the transaction. A cursor then walks through the selected operations.
 */
#ifndef HOLDFAST_KV_TXN_H
#define HOLDFAST_KV_TXN_H

#include "kv/read/range.h"
#include "kv/state.h"

/* Applies the body of a COMMAND_TXN. result NULL: no client of this node wants the answer, so ranges are not read. */
MUST_USE enum err txn_apply(struct kv *kv, struct view body, struct result *result, enum err *refusal);

/* Evaluates the outermost compares on the newest state, as far as rows_max rows allow. An error is the disk's. */
MUST_USE enum err txn_would_succeed(struct kv *kv, const struct txn_body *body, uint64_t rows_max, bool *out);

/*
 * A group's part of a transaction over several groups (two_phase.h). An operation or compare with an empty key belongs
 * to another group.
 */

/* Says what two_phase_checks have: appends a byte for each compare and each operation of the tree. The tree comes from
 * txn_body_decode. changes: an upper bound; exact if it is above changes_max, up to the changes of one revision.
 * refusal: ERR_TOO_COSTLY, counted over all branches; the other results are then undefined. */
MUST_USE enum err txn_examine(struct kv *kv, const struct txn_body *body, uint64_t changes_max, struct buffer *compares,
                              struct buffer *ops, uint64_t *changes, enum err *refusal);
/* Runs the branches that a path names, with a byte for each transaction that runs. The first change has the sub number
 * first_sub. The part is committed, so its result never has an error. If its responses were dropped, it has none, and
 * `more` is set. */
MUST_USE enum err txn_run_part(struct kv *kv, struct txn_body *body, struct view path, uint64_t first_sub,
                               struct result *result);

/* Which branch runs, for each transaction in the order in which the cursor enters them. */
struct txn_path {
    bool *succeeded;
    size_t count, capacity;
};

/* Walks through the operations that a path selects. */
struct txn_cursor {
    struct {
        const struct txn_op *ops; /* of the branch that runs */
        size_t at, count;
        struct result *result; /* of this transaction; NULL: not wanted */
    } branches[TXN_DEPTH_MAX];
    size_t depth;
    size_t path_at;
};

/* Evaluates the compares and builds the path, in slices. */
struct txn_evaluation {
    struct txn_cursor cursor;
    const struct txn_body *body; /* whose compares are being evaluated; NULL: none */
    size_t compare_at;
    bool scanning; /* `scan` is in use for compares[compare_at] */
    bool found;    /* the scan found a key */
    bool holds;
    struct scan scan;
    uint64_t at_most;
    uint64_t keys_read;                     /* by the compares before compare_at, as in struct scan */
    uint64_t live_keys_read, live_keys_max; /* the evaluation stops for good above the maximum */
};

/* A read-only transaction that is being answered as a query. */
struct txn_read {
    struct txn_body *body; /* owned */
    struct result *result; /* borrowed; its revision is the one that is read */
    struct txn_path path;
    struct txn_evaluation evaluation;
    struct txn_cursor cursor;
    bool evaluated;
    bool running; /* `range` must be freed */
    struct range_run range;
    uint64_t keys_read, keys_max; /* by the ranges before this one; keys_max of the query */
    int64_t oldest_revision;      /* the oldest revision that the selected ranges read, as far as they are known */
};

/* ERR_MALFORMED, ERR_TRUNCATED, ERR_TOO_MANY_OPS: not a body of ranges; *out stays NULL. The query and the result are
 * borrowed; the result's revision is the one that is read. */
MUST_USE enum err txn_read_begin(const struct query *q, struct result *result, struct txn_read **out);
/* Reads about *budget rows. *done: the result is complete; its error may be set. */
MUST_USE enum err txn_read_step(struct kv *kv, struct txn_read *r, uint64_t *budget, bool *done);
/* Bytes held in addition to those that the result counts. */
uint64_t txn_read_bytes(const struct txn_read *r);
void txn_read_free(struct txn_read **r);

#endif
