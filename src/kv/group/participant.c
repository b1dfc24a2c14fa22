/* SPDX-License-Identifier: Apache-2.0 */
/*
 * participant.c: applies the commands of two-phase commit (include/two_phase.h), as a participant or as the decider.
 *
 * A prepared group refuses every write, so its keys stay as they were at PREPARE. Therefore its checks still hold when
 * FINISH comes. Its keys then change at the revision of the decision, although its log may have entries with greater
 * numbers by then.
 */
#include "participant.h"

#include "kv/lease/lease.h"
#include "ranges.h"
#include "kv/write/txn.h"
#include "group_lease.h"
#include "group_ledger.h"
#include "group_recovery.h"

_Static_assert(TWO_PHASE_CHANGES_MAX == CHANGE_SUB_MAX,
               "the changes of all groups share the sub numbers of one revision");

/* ---- rows -------------------------------------------------------------------------------------------- */

static struct view full_name(struct view name, struct buffer *room)
{
    buffer_append(room, KV_TWO_PHASE_ROW_PREFIX, sizeof(KV_TWO_PHASE_ROW_PREFIX) - 1);
    buffer_append(room, name.data, name.size);
    return view_of(room->data, room->size);
}

static void row_put(void *context, struct view name, struct view value)
{
    struct buffer room = {0};
    system_put(context, full_name(name, &room), value);
    buffer_free(&room);
}

static void row_remove(void *context, struct view name)
{
    struct buffer room = {0};
    system_remove(context, full_name(name, &room));
    buffer_free(&room);
}

enum err participant_load(struct kv *kv)
{
    const struct view prefix = view_of(KV_TWO_PHASE_ROW_PREFIX, sizeof(KV_TWO_PHASE_ROW_PREFIX) - 1);
    const struct two_phase_rows rows = {.put = row_put, .remove = row_remove, .context = kv};
    struct view name = {0};
    struct view value;
    enum err error = OK;
    kv->two_phase = two_phase_create(&rows);
    while (error == OK && kv_system_next(kv, prefix, &name, &value)) {
        error = two_phase_load(kv->two_phase, view_of(name.data + prefix.size, name.size - prefix.size), value);
    }
    return error;
}

/* ---- parts ------------------------------------------------------------------------------------------- */

static const uint8_t to_the_end[] = {0};

/*
 * Cuts a range to the keys of the part, which is this group's share of the transaction. If none are left, *key becomes
 * empty.
 */
static void clip(const struct two_phase_part *part, struct view *key, struct view *range_end)
{
    struct key_range range = key_range_of(*key, *range_end);
    bool empty = !range.single && !range.unbounded && view_compare(range.end, range.start) <= 0;
    bool before = view_compare(*key, part->from) < 0;
    bool after = part->to.size > 0 && view_compare(*key, part->to) >= 0;
    if (after ||
        (before && (range.single || empty || (!range.unbounded && view_compare(range.end, part->from) <= 0)))) {
        *key = view_of(NULL, 0);
        return;
    }
    if (range.single || empty) {
        return;
    }
    if (before) {
        *key = part->from;
    }
    if (part->to.size > 0 && (range.unbounded || view_compare(range.end, part->to) > 0)) {
        *range_end = part->to;
    } else if (range.unbounded) {
        *range_end = view_of(to_the_end, sizeof(to_the_end));
    }
}

/* Decodes the transaction, and cuts it to the keys of this group. Free it with mem_free. For leases *out stays NULL.
 * ERR_MOVED: this group does not serve the keys. */
static enum err part_decode(const struct kv *kv, const struct two_phase_part *part, struct txn_body **out)
{
    size_t compares = 0;
    size_t ops = 0;
    if (part->kind != TWO_PHASE_TXN) {
        return OK;
    }
    enum err error = txn_body_decode(part->body, out);
    if (error != OK) {
        return error;
    }
    txn_body_totals(*out, &compares, &ops);
    for (size_t i = 0; i < compares; i++) {
        clip(part, &(*out)->compares[i].key, &(*out)->compares[i].range_end);
    }
    for (size_t i = 0; i < ops; i++) {
        struct txn_op *op = &(*out)->success[i];
        if (op->kind == TXN_RANGE) {
            clip(part, &op->range.key, &op->range.range_end);
        } else if (op->kind != TXN_TXN) {
            clip(part, &op->key, &op->range_end);
        }
    }
    if (!ranges_have_txn(kv, *out)) {
        mem_free(*out);
        *out = NULL;
        return ERR_MOVED;
    }
    return OK;
}

/* ---- receipts ---------------------------------------------------------------------------------------- */

static enum err receipt_refusal(const struct kv *kv, const struct two_phase_part *part)
{
    return receipt_is_wanted(&part->receipt) ? receipts_refusal(kv, &part->receipt) : OK;
}

/* The number of changes above which txn_examine counts exactly. A receipt needs the exact number. */
static uint64_t exact_above(const struct two_phase_part *part, uint64_t changes_max)
{
    return receipt_is_wanted(&part->receipt) ? 0 : changes_max;
}

static void leave_receipt(struct kv *kv, const struct two_phase_part *part, struct view path)
{
    if (receipt_is_wanted(&part->receipt) && path.size > sizeof(uint64_t)) {
        struct reader sum = {.data = path.data + path.size - sizeof(uint64_t), .size = sizeof(uint64_t)};
        receipts_add_delete(kv, &part->receipt, kv->present + 1, (int64_t)reader_u64(&sum));
    }
}

/* ---- commands ---------------------------------------------------------------------------------------- */

/* The revision that the sequencer has given to the entry that is being applied. */
static int64_t number_of(const struct kv *kv)
{
    return kv->present + 1;
}

static void answer(struct result *result, struct buffer *message)
{
    if (result != NULL) {
        result_set_message(result, view_of(message->data, message->size));
    }
    buffer_free(message);
}

static enum err prepare(struct kv *kv, struct view second, struct result *result, enum err *refusal)
{
    struct two_phase_prepare prepare;
    struct txn_body *body = NULL;
    struct buffer compares = {0};
    struct buffer ops = {0};
    struct buffer message = {0};
    struct two_phase_checks checks = {0};
    *refusal = two_phase_prepared(kv->two_phase) != 0 ? ERR_PREPARED : two_phase_prepare_decode(second, &prepare);
    if (*refusal == OK) {
        *refusal = receipt_refusal(kv, &prepare.part);
    }
    if (*refusal == OK) {
        *refusal = part_decode(kv, &prepare.part, &body);
    }
    if (*refusal != OK) {
        return OK;
    }
    enum err error = body == NULL ? group_lease_count_keys(kv, prepare.part.body, &checks.changes)
                                  : txn_examine(kv, body, exact_above(&prepare.part, TWO_PHASE_CHANGES_MAX), &compares,
                                                &ops, &checks.changes, refusal);
    if (error == OK && body == NULL) {
        group_lease_examine(kv, prepare.part.body, &ops);
    }
    if (error == OK && *refusal == OK) {
        *refusal = two_phase_prepare_group(kv->two_phase, (uint64_t)number_of(kv), &prepare);
    }
    if (error == OK && *refusal == OK) {
        checks.compares = view_of(compares.data, compares.size);
        checks.ops = view_of(ops.data, ops.size);
        two_phase_prepared_encode((uint64_t)number_of(kv), &checks, &message);
        answer(result, &message);
    }
    buffer_free(&compares);
    buffer_free(&ops);
    mem_free(body);
    return error;
}

/* Chooses the branches from the checks of all groups. */
static enum err choose(struct kv *kv, const struct two_phase_decide *d, const struct txn_body *here,
                       struct buffer *path, enum err *refusal)
{
    struct txn_body *whole = NULL;
    struct buffer compares = {0};
    struct buffer ops = {0};
    uint64_t changes = 0;
    uint64_t changes_max = TWO_PHASE_CHANGES_MAX - d->first_sub;
    enum err error = txn_examine(kv, here, exact_above(&d->part, changes_max), &compares, &ops, &changes, refusal);
    if (error == OK && *refusal == OK) {
        two_phase_checks_join(&compares, &ops, &d->checks);
        *refusal = txn_body_decode(d->part.body, &whole);
    }
    if (error == OK && *refusal == OK) {
        const struct two_phase_checks checks = {.compares = view_of(compares.data, compares.size),
                                                .ops = view_of(ops.data, ops.size)};
        *refusal = two_phase_txn_choose(whole, &checks, kv->present, path);
    }
    if (*refusal == OK && changes > changes_max) {
        *refusal = ERR_TOO_MANY_OPS;
    }
    if (*refusal == OK) {
        *refusal = receipt_refusal(kv, &d->part);
    }
    if (receipt_is_wanted(&d->part.receipt)) {
        buffer_u64(path, d->first_sub + changes);
    }
    mem_free(whole);
    buffer_free(&compares);
    buffer_free(&ops);
    return error;
}

static enum err choose_leases(struct kv *kv, const struct two_phase_decide *d, struct buffer *path, enum err *refusal)
{
    uint64_t changes = 0;
    enum err error = group_lease_count_keys(kv, d->part.body, &changes);
    group_lease_choose(kv, d, path);
    *refusal =
        d->first_sub + changes > lease_keys_max(kv, d->part.kind == TWO_PHASE_WIDE_LEASE) ? ERR_TOO_MANY_OPS : OK;
    return error;
}

/* here: from part_decode; NULL: the part ends leases. */
static enum err run_part(struct kv *kv, const struct two_phase_part *part, struct txn_body *here, struct view path,
                         uint64_t first_sub, struct result *result)
{
    leave_receipt(kv, part, path);
    return here == NULL ? group_lease_end(kv, part, path, first_sub) : txn_run_part(kv, here, path, first_sub, result);
}

static void commit(struct kv *kv, const struct two_phase_decide *d, int64_t revision, struct view path,
                   struct result *result)
{
    struct buffer message = {0};
    struct two_phase_decision decision = {.commit_id = two_phase_id(d),
                                          .state = TWO_PHASE_COMMITTED,
                                          .revision = revision,
                                          .path = path,
                                          .participant_count = d->participant_count};
    for (size_t i = 0; i < d->participant_count; i++) {
        decision.participants[i] = d->participants[i];
        if (d->part.kind == TWO_PHASE_TXN) {
            group_ledger_commit(kv, d->participants[i].group, revision);
        }
    }
    two_phase_commit(kv->two_phase, &decision);
    two_phase_decision_encode(&decision, &message);
    answer(result, &message);
}

static enum err decide(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    struct two_phase_decide d;
    struct txn_body *here = NULL;
    struct buffer path = {0};
    int64_t revision = number_of(kv);
    *refusal = two_phase_decide_decode(c->second, &d);
    if (*refusal == OK) {
        *refusal = two_phase_may_decide(kv->two_phase, two_phase_id(&d));
    }
    if (*refusal == OK) {
        bool wide = d.part.kind == TWO_PHASE_WIDE_LEASE;
        bool sound = wide ? (c->flags & COMMAND_WIDE) != 0 : d.first_sub <= TWO_PHASE_CHANGES_MAX;
        *refusal = sound ? part_decode(kv, &d.part, &here) : ERR_MALFORMED;
    }
    if (*refusal != OK) {
        return OK;
    }
    enum err error = OK;
    *refusal = group_recovery_may_decide(kv, two_phase_id(&d));
    if (*refusal == OK) {
        error = here == NULL ? choose_leases(kv, &d, &path, refusal) : choose(kv, &d, here, &path, refusal);
    }
    if (error == OK && *refusal == OK) {
        error = run_part(kv, &d.part, here, view_of(path.data, path.size), d.first_sub, result);
    }
    if (error == OK && *refusal == OK) {
        commit(kv, &d, revision, view_of(path.data, path.size), result);
        kv->revision = kv->present = revision; /* also if only other groups have changes */
    } else if (error == OK) {
        two_phase_abort(kv->two_phase, two_phase_id(&d));
    }
    mem_free(here);
    buffer_free(&path);
    return error;
}

/* Carries out the part that PREPARE has left here, at the revision of the decision. */
static enum err finish(struct kv *kv, struct view second, struct result *result, enum err *refusal)
{
    struct two_phase_finish o;
    struct txn_body *here = NULL;
    enum err error = OK;
    *refusal = two_phase_finish_decode(second, &o);
    if (*refusal == OK && !two_phase_is_finished_by(kv->two_phase, &o)) {
        *refusal = ERR_DECIDED;
    }
    if (*refusal != OK) {
        return OK;
    }
    if (o.committed) {
        *refusal = part_decode(kv, &two_phase_prepare_of(kv->two_phase)->part, &here);
        ASSERT(*refusal == OK); /* PREPARE has checked it */
        ASSERT(o.revision > (int64_t)two_phase_prepared(kv->two_phase));
        ASSERT(o.revision < number_of(kv));
        kv->present = o.revision - 1;
        error = run_part(kv, &two_phase_prepare_of(kv->two_phase)->part, here, o.path, o.first_sub, result);
        kv->revision = kv->present = o.revision;
        if (here != NULL) {
            group_ledger_commit(kv, two_phase_prepare_of(kv->two_phase)->decider, o.revision);
        }
        mem_free(here);
    }
    if (error == OK) {
        two_phase_release(kv->two_phase);
    }
    return error;
}

static void resolve(struct kv *kv, uint64_t commit_id, struct result *result)
{
    struct two_phase_decision decision;
    struct buffer message = {0};
    two_phase_resolve(kv->two_phase, commit_id, &decision);
    two_phase_decision_encode(&decision, &message);
    answer(result, &message);
}

enum err participant_apply(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    if (!kv->at) {
        *refusal = ERR_MALFORMED; /* these commands need a revision from the sequencer */
        return OK;
    }
    switch (c->op) {
    case COMMAND_PREPARE:
        return prepare(kv, c->second, result, refusal);
    case COMMAND_DECIDE:
        return decide(kv, c, result, refusal);
    case COMMAND_FINISH:
        return finish(kv, c->second, result, refusal);
    case COMMAND_RESOLVE:
        resolve(kv, (uint64_t)c->number, result);
        return OK;
    case COMMAND_DONE:
        two_phase_done(kv->two_phase, (uint64_t)c->number);
        return OK;
    default:
        *refusal = ERR_UNIMPLEMENTED;
        return OK;
    }
}

bool participant_blocks(const struct kv *kv, enum command_op op)
{
    return command_has_rule(op, OP_RULE_REFUSED) && two_phase_prepared(kv->two_phase) != 0;
}

int64_t kv_prepared(const struct kv *kv)
{
    return (int64_t)two_phase_prepared(kv->two_phase);
}

static bool begins_before_end(const struct key_range *a, const struct key_range *b)
{
    return b->single ? view_compare(a->start, b->start) <= 0 : b->unbounded || view_compare(a->start, b->end) < 0;
}

/* Whether an operation of the transaction `context`, in any branch, changes one of these keys. */
static bool changes_keys(void *context, struct view key, struct view range_end)
{
    const struct txn_body *body = context;
    const struct key_range read = key_range_of(key, range_end);
    size_t compares = 0;
    size_t ops = 0;
    txn_body_totals(body, &compares, &ops);
    for (const struct txn_op *op = body->success; op < body->success + ops; op++) {
        const struct key_range written = key_range_of(op->key, op->range_end);
        bool writes = op->kind != TXN_RANGE && op->kind != TXN_TXN && op->key.size > 0;
        if (writes && begins_before_end(&read, &written) && begins_before_end(&written, &read)) {
            return true;
        }
    }
    return false;
}

bool kv_prepared_affects(const struct kv *kv, const struct query *query)
{
    struct txn_body *here = NULL;
    struct txn_body *read = NULL;
    ASSERT(query_reads_keys(query));
    if (part_decode(kv, &two_phase_prepare_of(kv->two_phase)->part, &here) != OK || here == NULL) {
        return true; /* it ends leases, which may have any key */
    }
    bool affects = query->kind == QUERY_RANGE
                       ? changes_keys(here, query->key, query->range_end)
                       : txn_body_decode(query->body, &read) == OK && txn_body_any_keys(read, changes_keys, here);
    mem_free(read);
    mem_free(here);
    return affects;
}

bool kv_unfinished_commit(const struct kv *kv, struct kv_commit *out)
{
    const struct two_phase *c = kv->two_phase;
    if (two_phase_prepared(c) != 0) {
        const struct two_phase_prepare *prepare = two_phase_prepare_of(c);
        *out = (struct kv_commit){.holds = true,
                                  .decider = prepare->decider,
                                  .commit_id = prepare->commit_id,
                                  .number = two_phase_prepared(c)};
        return true;
    }
    if (two_phase_open_count(c) == 0) {
        return false;
    }
    *out = (struct kv_commit){.commit_id = two_phase_open_at(c, 0)};
    return true;
}
