/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn_walk.h: iterates over all operations of a transaction's tree in the order of the encoding. A nested txn comes
 * before the operations of its body, and both branches are visited. It does not recurse: struct txn_walk holds the
 * positions.
 */
#ifndef HOLDFAST_BASE_TXN_WALK_H
#define HOLDFAST_BASE_TXN_WALK_H

#include "command.h"

#define TXN_PUT_FLAGS    (COMMAND_PREV_KV | COMMAND_IGNORE_VALUE | COMMAND_IGNORE_LEASE | COMMAND_ADD)
#define TXN_DELETE_FLAGS COMMAND_PREV_KV

struct txn_walk {
    const struct txn_body *bodies[TXN_DEPTH_MAX];
    size_t at[TXN_DEPTH_MAX]; /* the next operation of each body, success before failure */
    size_t depth;
    const struct txn_body *entering; /* the next call starts with its first operation */
    bool too_deep;                   /* a body nests deeper than TXN_DEPTH_MAX, so the walk ended there */
};

void txn_walk_begin(struct txn_walk *w, const struct txn_body *body);
/* The next operation, or NULL at the end. Its body is the last one in `bodies`. */
const struct txn_op *txn_walk_next(struct txn_walk *w);

#endif
