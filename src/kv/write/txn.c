/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn.c: see txn.h.
 *
 * Rules (etcd v3 API)
 *  1. All comparisons must hold; an empty list holds. A compare over a range must hold for every key in it. A missing
 *     key counts as 0 everywhere, except that a compare of its value never holds.
 *  2. All branches, nested ones too, are chosen on the store as it was before the transaction. Then the operations run
 *     in order, and each sees the changes of the earlier ones.
 *  3. One refused operation refuses the whole transaction, before anything is changed. First the puts are checked in
 *     order (existence for the ignore flags, then the lease; a single put checks them in the reverse order), then all
 *     ranges. All checks use the store as it was before the transaction.
 *  4. All changes are one revision. Their sub numbers continue over all operations.
 *  5. An inner header has the revision as of its operation: the new one once anything was changed.
 *  6. The limits of txn_cost.h refuse a transaction with ERR_TOO_COSTLY. etcd has none.
 *
 * Every node decides refusals alike, even if no client waits for the answer and ranges are not read.
 */
#include "txn.h"

#include "counter.h"
#include "two_phase.h"
#include "txn_cost.h"
#include "kv/lease/lease.h"
#include "write.h"
#include "kv/group/group_lease.h"

/* After the first range of a write, all others together may read this many keys. Then the response is dropped. The dry
 * run has allowed far fewer, so the keys must have changed since. */
#define APPLIED_RANGE_KEYS_MAX (UINT64_C(4) * TXN_READ_KEYS_MAX)
#define APPLIED_RANGE_ROWS     4096 /* between two checks of that limit */

/* ---- the cursor ----------------------------------------------------------------------------------- */

static void path_push(struct txn_path *p, bool succeeded)
{
    ARRAY_RESERVE(p->succeeded, p->capacity, p->count + 1);
    p->succeeded[p->count++] = succeeded;
}

/* Enters a transaction: cursor_next returns its operations from now on. */
static void cursor_enter(struct txn_cursor *c, const struct txn_body *body, bool succeeded, struct result *result)
{
    ASSERT(c->depth < TXN_DEPTH_MAX); /* the decoder checks it */
    c->branches[c->depth].ops = succeeded ? body->success : body->failure;
    c->branches[c->depth].count = succeeded ? body->success_count : body->failure_count;
    c->branches[c->depth].at = 0;
    c->branches[c->depth].result = result;
    c->depth++;
    c->path_at++;
}

static void cursor_begin(struct txn_cursor *c, const struct txn_body *body, const struct txn_path *path,
                         struct result *result)
{
    c->depth = 0;
    c->path_at = 0;
    cursor_enter(c, body, path->succeeded[0], result);
}

/* The next operation, or NULL. It returns a nested transaction without entering it. */
static const struct txn_op *cursor_next(struct txn_cursor *c)
{
    while (c->depth > 0) {
        if (c->branches[c->depth - 1].at < c->branches[c->depth - 1].count) {
            return &c->branches[c->depth - 1].ops[c->branches[c->depth - 1].at++];
        }
        c->depth--;
    }
    return NULL;
}

/* As cursor_next, but it enters nested transactions and returns only other operations. */
static const struct txn_op *cursor_next_leaf(struct txn_cursor *c, const struct txn_path *path)
{
    const struct txn_op *op = cursor_next(c);
    while (op != NULL && op->kind == TXN_TXN) {
        cursor_enter(c, op->txn, path->succeeded[c->path_at], NULL);
        op = cursor_next(c);
    }
    return op;
}

/* ---- compares --------------------------------------------------------------------------------------- */

static bool compare_holds(const struct txn_compare *c, const struct key_value *pair)
{
    int64_t stored = 0;
    int order = 0;
    switch (c->target) {
    case TXN_VERSION:
        stored = pair->version;
        break;
    case TXN_CREATE:
        stored = pair->create_revision;
        break;
    case TXN_MOD:
        stored = pair->mod_revision;
        break;
    case TXN_LEASE:
        stored = pair->lease;
        break;
    case TXN_VALUE:
        break;
    }
    if (c->target == TXN_VALUE) {
        order = view_compare(pair->value, c->value);
    } else {
        order = (stored > c->number) - (stored < c->number);
    }
    switch (c->result) {
    case TXN_EQUAL:
        return order == 0;
    case TXN_GREATER:
        return order > 0;
    case TXN_LESS:
        return order < 0;
    case TXN_NOT_EQUAL:
        return order != 0;
    }
    return false;
}

static bool is_too_costly(const struct txn_evaluation *d)
{
    return d->live_keys_read > d->live_keys_max;
}

static enum err compare_visit(void *context, struct kv *kv, struct scan_row *row, bool *go_on)
{
    struct txn_evaluation *d = context;
    const struct txn_compare *c = &d->body->compares[d->compare_at];
    bool value = c->target == TXN_VALUE;
    d->found = true;
    if (value) {
        enum err error = scan_value(kv, row);
        if (error != OK) {
            return error;
        }
    }
    d->holds = compare_holds(c, &row->pair);
    d->live_keys_read += 1 + (row->pair.key.size + (value ? row->pair.value.size : 0)) / SCAN_ROW_BYTES;
    *go_on = d->holds && !is_too_costly(d);
    scan_keep(kv, row, value);
    return OK;
}

/* Evaluates the compares of the current transaction until all are done, the budget is used up, or is_too_costly. */
static enum err evaluate_one(struct txn_evaluation *d, struct kv *kv, uint64_t *budget, bool *through)
{
    const struct txn_body *body = d->body;
    while (d->holds && d->compare_at < body->compare_count) {
        const struct txn_compare *c = &body->compares[d->compare_at];
        if (*budget == 0) {
            return OK;
        }
        if (!d->scanning) {
            scan_begin(&d->scan, key_range_of(c->key, c->range_end), d->at_most);
            d->scanning = true;
            d->found = false;
            --*budget; /* looking at a missing key costs one row too */
        }
        if (!d->scan.done && *budget == 0) {
            return OK;
        }
        enum err error = scan_slice(&d->scan, kv, budget, compare_visit, d);
        if (error != OK || is_too_costly(d)) {
            return error;
        }
        if (!d->scan.done) {
            continue;
        }
        if (!d->found) {
            const struct key_value absent = {.version = 0};
            d->holds = c->target != TXN_VALUE && compare_holds(c, &absent);
        }
        d->keys_read += d->scan.keys_read;
        scan_free(&d->scan);
        d->scanning = false;
        d->compare_at++;
    }
    *through = true;
    return OK;
}

static void evaluation_take(struct txn_evaluation *d, const struct txn_body *body)
{
    d->body = body;
    d->compare_at = 0;
    d->holds = true;
}

static void evaluation_begin(struct txn_evaluation *d, const struct txn_body *root, int64_t revision)
{
    d->cursor.depth = 0;
    d->scanning = false;
    d->live_keys_max = UINT64_MAX;
    d->at_most = change_id(revision, (uint32_t)CHANGE_SUB_MAX);
    evaluation_take(d, root);
}

/* For the compares of an entry. They see the newest state, so each replica counts the same keys. */
static void evaluation_begin_write(struct txn_evaluation *d, const struct kv *kv, const struct txn_body *root)
{
    evaluation_begin(d, root, kv->present);
    if (kv->feature_level >= FEATURE_LEVEL_0_6) {
        d->live_keys_max = TXN_READ_KEYS_MAX;
    }
}

static void evaluation_free(struct txn_evaluation *d)
{
    if (d->scanning) {
        scan_free(&d->scan);
        d->scanning = false;
    }
}

/* Continues the evaluation; the path grows. */
static enum err evaluation_step(struct txn_evaluation *d, struct kv *kv, uint64_t *budget, struct txn_path *path,
                                bool *done)
{
    *done = false;
    for (;;) {
        if (d->body != NULL) {
            bool through = false;
            enum err error = evaluate_one(d, kv, budget, &through);
            if (error != OK || !through) {
                return error;
            }
            path_push(path, d->holds);
            cursor_enter(&d->cursor, d->body, d->holds, NULL);
            d->body = NULL;
        }
        const struct txn_op *op = cursor_next(&d->cursor);
        if (op == NULL) {
            *done = true;
            return OK;
        }
        if (op->kind == TXN_TXN) {
            evaluation_take(d, op->txn);
        }
    }
}

enum err txn_would_succeed(struct kv *kv, const struct txn_body *body, uint64_t rows_max, bool *out)
{
    struct txn_evaluation evaluation = {0};
    bool through = false;
    evaluation_begin(&evaluation, body, kv->revision);
    enum err error = evaluate_one(&evaluation, kv, &rows_max, &through);
    *out = evaluation.holds;
    evaluation_free(&evaluation);
    return error;
}

/* ---- refusals ----------------------------------------------------------------------------------------- */

struct txn {
    struct kv *kv;
    struct txn_body *body;
    struct txn_path path;
    struct txn_cursor cursor;
    bool has_read_range; /* with a range_end */
    uint64_t keys_read;  /* by the other ranges */
};

static struct put put_of(const struct txn_op *op)
{
    return (struct put){.key = op->key, .value = op->value, .lease = op->lease, .flags = op->flags};
}

/* erased_from: an earlier delete to the end of the key space covers all keys from here on; size 0: none. (A put after
 * any other delete of the same key is a duplicate, which the leader does not propose.) */
static enum err refuse_put(struct kv *kv, const struct txn_op *op, struct view erased_from, enum err *refusal)
{
    const struct put p = put_of(op);
    struct newest newest = {0};
    *refusal = put_refusal(&p);
    if (*refusal != OK) {
        return OK;
    }
    if ((p.flags & (COMMAND_IGNORE_VALUE | COMMAND_IGNORE_LEASE)) != 0) {
        enum err error = newest_of(kv, p.key, &newest);
        if (error != OK) {
            return error;
        }
        bool erased = erased_from.size > 0 && view_compare(p.key, erased_from) >= 0;
        if (erased || !is_alive(&newest.current)) {
            *refusal = ERR_KEY_NOT_FOUND;
            return OK;
        }
    }
    if (p.lease != 0 && !lease_exists(kv, p.lease)) {
        *refusal = group_lease_missing(kv);
        return OK;
    }
    return (p.flags & COMMAND_ADD) != 0 ? counter_check(kv, &p, refusal) : OK;
}

/* Adds the size of the value that a put with ignore_value writes again to *copied_bytes, and checks their limit. */
static enum err refuse_copy(struct kv *kv, const struct txn_op *op, uint64_t *copied_bytes, enum err *refusal)
{
    struct newest newest = {0};
    struct view value = {0};
    if (op->kind != TXN_PUT || (op->flags & COMMAND_IGNORE_VALUE) == 0 || op->key.size == 0 ||
        kv->feature_level < FEATURE_LEVEL_0_6) {
        return OK;
    }
    enum err error = newest_of(kv, op->key, &newest);
    if (error == OK && is_alive(&newest.current)) {
        error = newest_value(kv, &newest, op->key, &value);
    }
    *copied_bytes += value.size;
    if (*copied_bytes > TXN_COPIED_BYTES_MAX) {
        *refusal = ERR_TOO_COSTLY;
    }
    return error;
}

/* Adds the changes of a put or delete to *changes, except for the keys in a range, which the plan counts later.
 * puts: earlier ones, which a range may match. */
static void count_op(struct delete_plan *plan, const struct txn_op *op, uint64_t *puts, uint64_t *changes)
{
    if (op->kind == TXN_PUT) {
        ++*changes;
        ++*puts;
    } else if (op->kind == TXN_DELETE_RANGE && op->range_end.size == 0) {
        ++*changes;
    } else if (op->kind == TXN_DELETE_RANGE) {
        delete_plan_weigh(plan, key_range_of(op->key, op->range_end));
        *changes += *puts;
    }
}

/* Adds the keys in the plan's ranges to *changes. Keys matched by two deletes are counted twice. Up to changes_max the
 * result is a cheap upper bound, which differs between nodes. */
static enum err count_ranges(struct kv *kv, const struct delete_plan *plan, uint64_t changes_max, uint64_t *changes)
{
    uint64_t bound = *changes;
    enum err error = changes_max == 0 ? OK : delete_plan_count(plan, kv, false, &bound);
    if (error == OK && (changes_max == 0 || bound > changes_max)) {
        return delete_plan_count(plan, kv, true, changes);
    }
    *changes = bound;
    return error;
}

/* Refuses the transaction if its changes do not fit into one revision. */
static enum err refuse_too_many(struct txn *t, enum err *refusal)
{
    const struct txn_op *op = NULL;
    struct delete_plan plan;
    uint64_t changes = 0;
    uint64_t puts = 0;
    delete_plan_init(&plan, t->body);
    cursor_begin(&t->cursor, t->body, &t->path, NULL);
    while ((op = cursor_next_leaf(&t->cursor, &t->path)) != NULL) {
        count_op(&plan, op, &puts, &changes);
    }
    enum err error = count_ranges(t->kv, &plan, WRITE_CHANGES_MAX, &changes);
    delete_plan_free(&plan);
    if (error == OK && changes > WRITE_CHANGES_MAX) {
        *refusal = ERR_TOO_MANY_OPS;
    }
    return error;
}

/* Checks the chosen puts and deletes. */
static enum err refuse_writes(struct txn *t, enum err *refusal)
{
    const struct txn_op *op = NULL;
    struct view erased_from = {0};
    uint64_t copied_bytes = 0;
    cursor_begin(&t->cursor, t->body, &t->path, NULL);
    while (*refusal == OK && (op = cursor_next_leaf(&t->cursor, &t->path)) != NULL) {
        enum err error = OK;
        if (op->kind == TXN_PUT) {
            error = refuse_put(t->kv, op, erased_from, refusal);
        } else if (op->kind == TXN_DELETE_RANGE && op->key.size == 0) {
            *refusal = ERR_KEY_EMPTY;
        } else if (op->kind == TXN_DELETE_RANGE) {
            struct key_range range = key_range_of(op->key, op->range_end);
            if (range.unbounded && (erased_from.size == 0 || view_compare(op->key, erased_from) < 0)) {
                erased_from = op->key;
            }
        }
        if (error == OK && *refusal == OK) {
            error = refuse_copy(t->kv, op, &copied_bytes, refusal);
        }
        if (error != OK) {
            return error;
        }
    }
    return *refusal == OK ? refuse_too_many(t, refusal) : OK;
}

static enum err refuse_ranges(const struct kv *kv, struct txn_cursor *cursor, const struct txn_body *body,
                              const struct txn_path *path, int64_t revision)
{
    const struct txn_op *op = NULL;
    cursor_begin(cursor, body, path, NULL);
    while ((op = cursor_next_leaf(cursor, path)) != NULL) {
        enum err refusal = op->kind == TXN_RANGE ? range_refusal(kv, &op->range, revision, true) : OK;
        if (refusal != OK) {
            return refusal;
        }
    }
    return OK;
}

/* ---- a part of a transaction over several groups --------------------------------------------------------- */

static bool is_elsewhere(const struct txn_op *op)
{
    return op->kind != TXN_TXN && (op->kind == TXN_RANGE ? op->range.key : op->key).size == 0;
}

/* live_keys_read: by the compares so far. */
static enum err examine_compare(struct kv *kv, const struct txn_compare *compare, uint64_t *live_keys_read,
                                uint8_t *check, enum err *refusal)
{
    struct txn_compare copy = *compare;
    const struct txn_body alone = {.compares = &copy, .compare_count = 1};
    struct txn_evaluation evaluation = {.live_keys_read = *live_keys_read};
    uint64_t budget = UINT64_MAX;
    bool through = false;
    if (compare->key.size == 0) {
        *check = TWO_PHASE_NOT_HERE;
        return OK;
    }
    evaluation_begin_write(&evaluation, kv, &alone);
    enum err error = evaluate_one(&evaluation, kv, &budget, &through);
    *live_keys_read = evaluation.live_keys_read;
    *refusal = is_too_costly(&evaluation) ? ERR_TOO_COSTLY : OK;
    if (evaluation.found) {
        *check = evaluation.holds ? TWO_PHASE_HOLDS : TWO_PHASE_FAILS;
    } else {
        *check = evaluation.holds ? TWO_PHASE_ABSENT_HOLDS : TWO_PHASE_ABSENT_FAILS;
    }
    evaluation_free(&evaluation);
    return error;
}

static enum err examine_op(struct kv *kv, const struct txn_op *op, enum err *refusal)
{
    if (op->kind == TXN_RANGE) {
        *refusal = range_refusal(kv, &op->range, INT64_MAX, true);
    }
    return op->kind == TXN_PUT ? refuse_put(kv, op, view_of(NULL, 0), refusal) : OK;
}

static enum err examine_ops(struct kv *kv, const struct txn_body *body, size_t count, uint64_t changes_max,
                            uint8_t *checks, uint64_t *changes)
{
    struct delete_plan plan;
    enum err error = OK;
    uint64_t puts = 0;
    *changes = 0;
    delete_plan_init(&plan, body);
    for (size_t i = 0; error == OK && i < count; i++) {
        const struct txn_op *op = &body->success[i];
        enum err refusal = OK;
        if (!is_elsewhere(op)) {
            count_op(&plan, op, &puts, changes);
            error = examine_op(kv, op, &refusal);
        }
        checks[i] = two_phase_refusal_code(refusal);
    }
    if (error == OK) {
        error = count_ranges(kv, &plan, changes_max, changes);
    }
    delete_plan_free(&plan);
    return error;
}

enum err txn_examine(struct kv *kv, const struct txn_body *body, uint64_t changes_max, struct buffer *compares,
                     struct buffer *ops, uint64_t *changes, enum err *refusal)
{
    size_t compare_count = 0;
    size_t op_count = 0;
    enum err error = OK;
    txn_body_totals(body, &compare_count, &op_count);
    uint8_t *compare_checks = buffer_extend(compares, compare_count);
    uint8_t *op_checks = buffer_extend(ops, op_count);
    uint64_t live_keys_read = 0;
    uint64_t copied_bytes = 0;
    *refusal = OK;
    for (size_t i = 0; error == OK && *refusal == OK && i < compare_count; i++) {
        error = examine_compare(kv, &body->compares[i], &live_keys_read, &compare_checks[i], refusal);
    }
    for (size_t i = 0; error == OK && *refusal == OK && i < op_count; i++) {
        error = refuse_copy(kv, &body->success[i], &copied_bytes, refusal);
    }
    if (error != OK || *refusal != OK) {
        return error;
    }
    return examine_ops(kv, body, op_count, changes_max, op_checks, changes);
}

/* ---- answers ------------------------------------------------------------------------------------------ */

/* Makes room for the answers of a branch that is entered. */
static void answer_begin(struct txn_cursor *c, bool succeeded)
{
    struct result *result = c->branches[c->depth - 1].result;
    if (result == NULL) {
        return;
    }
    size_t count = c->branches[c->depth - 1].count;
    result->succeeded = succeeded;
    result->responses = mem_zalloc(count * sizeof(result->responses[0]));
}

/* The answer of the operation that cursor_next returned; NULL: not wanted. */
static struct result *answer_add(struct txn_cursor *c, const struct txn_op *op)
{
    struct result *result = c->branches[c->depth - 1].result;
    if (result == NULL) {
        return NULL;
    }
    struct result_response *response = &result->responses[result->response_count++];
    response->kind = op->kind;
    response->result = result_create();
    const struct result *root = c->branches[0].result;
    if (root->room != 0) {
        ASSERT(result_memory(root) <= root->room);
        response->result->room = MAX(root->room - result_memory(root), (size_t)1);
    }
    return response->result;
}

/* Adds the size of an operation's answer to that of the whole, and passes its error on. */
static void answer_end(struct result *root, struct result *answer)
{
    if (answer == NULL) {
        return;
    }
    root->bytes += answer->bytes;
    root->inner_kv_count += answer->kv_count;
    root->error = answer->error;
    if (root->error == OK && result_memory(root) > (root->room != 0 ? root->room : RESULT_BYTES_MAX)) {
        root->error = root->room != 0 ? ERR_ANSWER_DROPPED : ERR_ANSWER_TOO_LARGE;
    }
}

/* ---- applied ------------------------------------------------------------------------------------------- */

static enum err run_range(struct txn *t, const struct txn_op *op, int64_t revision, struct result *answer)
{
    struct range_run run;
    enum err error = OK;
    /* The only range of a light transaction has had no dry run. A lock must work behind any number of deleted keys. */
    bool is_free = !t->has_read_range && op->range.range_end.size > 0;
    t->has_read_range |= is_free;
    answer->revision = revision;
    range_begin(&run, &op->range, revision, answer, NULL);
    while (error == OK && run.phase != RANGE_DONE && answer->error == OK) {
        uint64_t budget = APPLIED_RANGE_ROWS;
        error = range_step(t->kv, &run, &budget);
        if (!is_free && answer->room != 0 && t->keys_read + range_keys_read(&run) > APPLIED_RANGE_KEYS_MAX) {
            answer->error = ERR_ANSWER_DROPPED;
        }
    }
    t->keys_read += is_free ? 0 : range_keys_read(&run);
    range_free(&run);
    return error;
}

static enum err run_op(struct txn *t, struct write *w, const struct txn_op *op, struct result *answer)
{
    enum err error = OK;
    if (is_elsewhere(op)) {
        return OK;
    }
    switch (op->kind) {
    case TXN_RANGE:
        return answer == NULL ? OK : run_range(t, op, w->count > 0 ? w->revision : t->kv->present, answer);
    case TXN_PUT: {
        const struct put p = put_of(op);
        if ((p.flags & COMMAND_ADD) != 0) {
            error = counter_add(w, &p, answer);
            break;
        }
        struct newest newest = {0};
        error = newest_of(t->kv, p.key, &newest);
        if (error == OK) {
            error = write_put(w, &p, &newest, answer);
        }
        break;
    }
    case TXN_DELETE_RANGE:
        error = write_delete_range(w, key_range_of(op->key, op->range_end), (op->flags & COMMAND_PREV_KV) != 0, answer,
                                   NULL);
        break;
    case TXN_TXN:
    case TXN_NONE:
        break;
    }
    if (answer != NULL) {
        answer->revision = w->count > 0 ? w->revision : t->kv->present;
    }
    return error;
}

/* first_sub: of the first change; 0 unless other groups have a part in the revision. */
static enum err run(struct txn *t, uint64_t first_sub, struct result *result)
{
    struct write w = write_begin(t->kv);
    struct delete_plan plan;
    delete_plan_init(&plan, t->body);
    w.plan = &plan;
    w.count = first_sub;
    struct txn_cursor *c = &t->cursor;
    const struct txn_op *op = NULL;
    cursor_begin(c, t->body, &t->path, result);
    answer_begin(c, t->path.succeeded[0]);
    while ((op = cursor_next(c)) != NULL) {
        bool wanted = result != NULL && result->error == OK;
        struct result *answer = wanted ? answer_add(c, op) : NULL;
        if (op->kind == TXN_TXN) {
            bool succeeded = t->path.succeeded[c->path_at];
            cursor_enter(c, op->txn, succeeded, answer);
            answer_begin(c, succeeded);
            continue;
        }
        enum err error = run_op(t, &w, op, answer);
        if (error != OK) {
            delete_plan_free(&plan);
            return error;
        }
        answer_end(result, answer);
    }
    delete_plan_free(&plan);
    write_end(&w);
    return OK;
}

enum err txn_run_part(struct kv *kv, struct txn_body *body, struct view path, uint64_t first_sub, struct result *result)
{
    struct txn t = {.kv = kv, .body = body};
    size_t compares = 0;
    size_t ops = 0;
    txn_body_totals(body, &compares, &ops);
    for (size_t i = 0; i <= ops; i++) { /* there are no more transactions than that */
        path_push(&t.path, i < path.size && path.data[i] == 1);
    }
    enum err error = run(&t, first_sub, result);
    if (result != NULL && result->error != OK) {
        struct result *dropped = mem_dup(result, sizeof(*result));
        result_free(&dropped);
        *result = (struct result){.more = true};
    }
    mem_free(t.path.succeeded);
    return error;
}

enum err txn_apply(struct kv *kv, struct view body, struct result *result, enum err *refusal)
{
    struct txn t = {.kv = kv};
    struct txn_evaluation evaluation = {0};
    bool evaluated = false;
    uint64_t budget = UINT64_MAX;
    int64_t revision_before = kv->present;

    *refusal = txn_body_decode(body, &t.body);
    if (*refusal == OK && !ranges_have_txn(kv, t.body)) {
        mem_free(t.body);
        *refusal = ERR_MOVED;
    }
    if (*refusal != OK) {
        return OK;
    }
    evaluation_begin_write(&evaluation, kv, t.body);
    enum err error = evaluation_step(&evaluation, kv, &budget, &t.path, &evaluated);
    *refusal = is_too_costly(&evaluation) ? ERR_TOO_COSTLY : OK;
    ASSERT(evaluated || error != OK || *refusal != OK);
    if (error == OK && *refusal == OK) {
        error = refuse_writes(&t, refusal);
    }
    if (error == OK && *refusal == OK) {
        *refusal = refuse_ranges(kv, &t.cursor, t.body, &t.path, kv->present);
    }
    if (error == OK && *refusal == OK) {
        error = run(&t, 0, result);
    }
    /* Nothing has changed, so the client may retry. This is no refusal, because it depends on the node's memory. */
    if (result != NULL && result->error == ERR_ANSWER_DROPPED && kv->present == revision_before) {
        result->error = ERR_OVERLOAD;
    }
    evaluation_free(&evaluation);
    mem_free(t.path.succeeded);
    mem_free(t.body);
    return error;
}

/* ---- read ------------------------------------------------------------------------------------------------ */

enum err txn_read_begin(const struct query *q, struct result *result, struct txn_read **out)
{
    struct txn_body *body = NULL;
    enum err error = txn_body_decode(q->body, &body);
    if (error != OK) {
        return error;
    }
    if (!txn_body_is_read_only(body)) {
        mem_free(body);
        return ERR_MALFORMED;
    }
    struct txn_read *r = mem_zalloc(sizeof(*r));
    r->body = body;
    r->result = result;
    r->oldest_revision = result->revision;
    r->keys_max = q->keys_max != 0 ? q->keys_max : UINT64_MAX;
    evaluation_begin(&r->evaluation, body, result->revision);
    *out = r;
    return OK;
}

uint64_t txn_read_bytes(const struct txn_read *r)
{
    return r->running ? result_memory(r->range.result) + range_memory(&r->range) : 0;
}

void txn_read_free(struct txn_read **r)
{
    struct txn_read *freed = *r;
    *r = NULL;
    if (freed->running) {
        range_free(&freed->range);
    }
    evaluation_free(&freed->evaluation);
    mem_free(freed->path.succeeded);
    mem_free(freed->body);
    mem_free(freed);
}

/* A range of the transaction may ask for an older revision than the others. */
static int64_t oldest_of(struct txn_read *r)
{
    const struct txn_op *op = NULL;
    int64_t oldest = r->oldest_revision;
    cursor_begin(&r->cursor, r->body, &r->path, NULL);
    while ((op = cursor_next_leaf(&r->cursor, &r->path)) != NULL) {
        if (op->kind == TXN_RANGE && op->range.revision > 0 && op->range.revision < oldest) {
            oldest = op->range.revision;
        }
    }
    return oldest;
}

static enum err read_evaluate(struct kv *kv, struct txn_read *r, uint64_t *budget)
{
    bool evaluated = false;
    enum err error = evaluation_step(&r->evaluation, kv, budget, &r->path, &evaluated);
    if (error != OK || !evaluated) {
        return error;
    }
    r->evaluated = true;
    r->result->error = refuse_ranges(kv, &r->cursor, r->body, &r->path, r->result->revision);
    r->oldest_revision = oldest_of(r);
    cursor_begin(&r->cursor, r->body, &r->path, r->result);
    answer_begin(&r->cursor, r->path.succeeded[0]);
    return OK;
}

/* Prepares the next operation. False: there is none. */
static bool read_next(struct txn_read *r)
{
    const struct txn_op *op = cursor_next(&r->cursor);
    if (op == NULL) {
        return false;
    }
    struct result *answer = answer_add(&r->cursor, op);
    if (op->kind == TXN_TXN) {
        bool succeeded = r->path.succeeded[r->cursor.path_at];
        cursor_enter(&r->cursor, op->txn, succeeded, answer);
        answer_begin(&r->cursor, succeeded);
        return true;
    }
    answer->revision = r->result->revision;
    range_begin(&r->range, &op->range, r->result->revision, answer, NULL);
    r->running = true;
    return true;
}

static uint64_t keys_read_so_far(const struct txn_read *r)
{
    const struct txn_evaluation *d = &r->evaluation;
    return d->keys_read + (d->scanning ? d->scan.keys_read : 0) + r->keys_read +
           (r->running ? range_keys_read(&r->range) : 0);
}

enum err txn_read_step(struct kv *kv, struct txn_read *r, uint64_t *budget, bool *done)
{
    *done = false;
    if (!r->evaluated) {
        enum err error = read_evaluate(kv, r, budget);
        if (error != OK) {
            return error;
        }
    }
    while (r->evaluated && *budget > 0 && r->result->error == OK) {
        if (!r->running) {
            --*budget;
            if (!read_next(r)) {
                *done = true;
                break;
            }
            continue;
        }
        enum err error = range_step(kv, &r->range, budget);
        if (error != OK) {
            return error;
        }
        if (r->range.phase == RANGE_DONE) {
            answer_end(r->result, r->range.result);
            r->keys_read += range_keys_read(&r->range);
            range_free(&r->range);
            r->running = false;
        }
    }
    if (r->result->error == OK && keys_read_so_far(r) > r->keys_max) {
        r->result->error = ERR_TOO_COSTLY;
    }
    *done = *done || r->result->error != OK;
    return OK;
}
