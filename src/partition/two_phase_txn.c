/* SPDX-License-Identifier: Apache-2.0 */
/*
 * two_phase_txn.c: which branches of a transaction run when several groups have its keys, and whether it is refused.
 * Every group reports its checks (struct two_phase_checks), and the decider chooses from all of them.
 *
 * The rules are those of a transaction in one group (src/kv/write/txn.c). All branches are chosen on the store as it
 * was before, then the puts are checked in order, then the ranges. A missing key counts only if no group has a key of
 * the compare's range.
 *
 * The compares of a decoded tree lie behind each other in memory, in the order of the encoding, and so do its
 * operations (txn_body_decode). So the number of a compare is its distance from the first one.
 */
#include "two_phase.h"

#include "command.h"

struct walk {
    struct {
        const struct txn_op *ops;
        size_t at, count;
    } branches[TXN_DEPTH_MAX];
    size_t depth;
};

struct choice {
    const struct txn_body *root;
    const struct two_phase_checks *checks;
    int64_t newest;
    struct view erased_from; /* an earlier delete covers all keys from here on; size 0: none */
    enum err write_refusal;  /* the first one */
    enum err range_refusal;  /* the first one; it counts only if no write is refused */
};

/* Whether all compares of one transaction hold. */
static bool compares_hold(struct choice *c, const struct txn_body *body, bool *malformed)
{
    bool holds = true;
    for (size_t i = 0; i < body->compare_count; i++) {
        size_t number = (size_t)(&body->compares[i] - c->root->compares);
        uint8_t check = TWO_PHASE_NOT_HERE;
        if (number < c->checks->compares.size) {
            check = c->checks->compares.data[number];
        }
        *malformed = *malformed || check == TWO_PHASE_NOT_HERE;
        holds = holds && (check == TWO_PHASE_HOLDS || check == TWO_PHASE_ABSENT_HOLDS);
    }
    return holds;
}

/* A delete up to the last key leaves no key for a later put that keeps the old value or lease. */
static bool is_erased(const struct choice *c, const struct txn_op *op)
{
    return (op->flags & (COMMAND_IGNORE_VALUE | COMMAND_IGNORE_LEASE)) != 0 && c->erased_from.size > 0 &&
           view_compare(op->key, c->erased_from) >= 0;
}

static void look_at_delete(struct choice *c, const struct txn_op *op)
{
    bool to_the_end = op->range_end.size == 1 && op->range_end.data[0] == 0;
    if (to_the_end && (c->erased_from.size == 0 || view_compare(op->key, c->erased_from) < 0)) {
        c->erased_from = op->key;
    }
}

static void check_op(struct choice *c, const struct txn_op *op, bool *malformed)
{
    size_t number = (size_t)(op - c->root->success);
    if (number >= c->checks->ops.size) {
        *malformed = true;
        return;
    }
    enum err refusal = two_phase_refusal_error(c->checks->ops.data[number]);
    switch (op->kind) {
    case TXN_RANGE:
        if (refusal == OK && op->range.revision > c->newest) {
            refusal = ERR_FUTURE_REVISION;
        }
        if (c->range_refusal == OK) {
            c->range_refusal = refusal;
        }
        return;
    case TXN_DELETE_RANGE:
        look_at_delete(c, op);
        break;
    case TXN_PUT:
        if (refusal == OK && is_erased(c, op)) {
            refusal = ERR_KEY_NOT_FOUND;
        }
        break;
    case TXN_TXN:
    case TXN_NONE:
        break;
    }
    if (c->write_refusal == OK) {
        c->write_refusal = refusal;
    }
}

static void enter(struct walk *w, const struct txn_body *body, bool succeeded)
{
    ASSERT(w->depth < TXN_DEPTH_MAX); /* the decoder checks it */
    w->branches[w->depth].ops = succeeded ? body->success : body->failure;
    w->branches[w->depth].count = succeeded ? body->success_count : body->failure_count;
    w->branches[w->depth].at = 0;
    w->depth++;
}

enum err two_phase_txn_choose(const struct txn_body *body, const struct two_phase_checks *checks, int64_t newest,
                              struct buffer *path)
{
    struct choice c = {.root = body, .checks = checks, .newest = newest};
    struct walk w = {.depth = 0};
    const struct txn_body *next = body; /* to enter */
    bool malformed = false;
    while ((next != NULL || w.depth > 0) && !malformed) {
        if (next != NULL) {
            bool succeeded = compares_hold(&c, next, &malformed);
            buffer_u8(path, succeeded ? 1 : 0);
            enter(&w, next, succeeded);
            next = NULL;
        } else if (w.branches[w.depth - 1].at == w.branches[w.depth - 1].count) {
            w.depth--;
        } else {
            const struct txn_op *op = &w.branches[w.depth - 1].ops[w.branches[w.depth - 1].at++];
            check_op(&c, op, &malformed);
            next = op->kind == TXN_TXN ? op->txn : NULL;
        }
    }
    if (malformed) {
        return ERR_MALFORMED;
    }
    return c.write_refusal != OK ? c.write_refusal : c.range_refusal;
}
