/* SPDX-License-Identifier: Apache-2.0 */
/* whole_judge.c: the rules of whole.h, at the end of a run. */
#include "whole.h"

#include <inttypes.h>
#include <stdlib.h>

#define RENEWED_US (WHOLE_TTL_S * UINT64_C(800000)) /* clocks may run fast */

static int by_change(const void *left, const void *right)
{
    const struct whole_row *a = left;
    const struct whole_row *b = right;
    return (a->change > b->change) - (a->change < b->change);
}

static bool is_visible(const struct whole_row *row, int64_t revision)
{
    return revision > row->found_after && (row->lost_after == 0 || revision <= row->lost_after);
}

/* The key as of the revision, in the history that the cluster had at seen_at. All 0: it does not exist. */
static struct whole_row row_seen_at(const struct whole *w, uint32_t key, int64_t revision, int64_t seen_at)
{
    size_t low = 0;
    size_t high = w->row_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (change_revision(w->rows[middle].change) <= revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    while (low > 0 && (w->rows[low - 1].key != key || !is_visible(&w->rows[low - 1], seen_at))) {
        low--;
    }
    return low > 0 && w->rows[low - 1].value != 0 ? w->rows[low - 1] : (struct whole_row){0};
}

static struct whole_row row_at(const struct whole *w, uint32_t key, int64_t revision)
{
    return row_seen_at(w, key, revision, revision);
}

static uint64_t previous_value(const struct whole *w, const struct whole_row *row)
{
    int64_t before = change_revision(row->change) - 1;
    return row_seen_at(w, row->key, before, MAX(before, row->found_after + 1)).value;
}

/* No client deletes the key, so its lease has ended. */
static bool ended_in_time(const struct whole *w, int64_t lease, uint64_t at_us)
{
    bool early = false;
    for (size_t i = 0; i < w->op_count; i++) {
        const struct whole_op *op = &w->ops[i];
        if (op->lease == lease && op->kind == WHOLE_REVOKE) {
            return true;
        }
        early = early ||
                (op->lease == lease && op->kind == WHOLE_RENEW && op->succeeded && at_us < op->asked_us + RENEWED_US);
    }
    return lease != 0 && !early;
}

static void judge_rows(struct cluster *c)
{
    const struct whole *w = c->whole;
    struct whole_row newest[WHOLE_KEYS] = {{0}};
    for (size_t i = 0; i < w->row_count; i++) {
        const struct whole_row *row = &w->rows[i];
        struct whole_row *before = &newest[row->key];
        if (row->lost_after != 0) {
            continue;
        }
        if ((before->value != 0 && row->previous_change != before->change) ||
            (row->value != 0 ? row->version != before->version + 1 : before->value == 0)) {
            cluster_fail(c, "rule 1 of whole.h: revision %" PRId64 " of key %" PRIu32 " does not follow %" PRId64,
                         change_revision(row->change), row->key, change_revision(before->change));
        }
        /* A recovery may lose the grant or the renewals of a lease. */
        if (row->value == 0 && row->key >= WHOLE_KEYS / 2 && w->recovery == NULL &&
            !ended_in_time(w, before->lease, row->seen_us)) {
            cluster_fail(c, "rule 6 of whole.h: lease %" PRId64 " loses key %" PRIu32 " too early", before->lease,
                         row->key);
        }
        *before = *row;
    }
    for (size_t key = 0; key < WHOLE_KEYS; key++) {
        if (newest[key].lease != 0) {
            cluster_fail(c, "rule 6 of whole.h: key %zu outlives lease %" PRId64, key, newest[key].lease);
        }
    }
}

static uint32_t keys_written(const struct whole_op *op)
{
    return 1U << op->first | 1U << op->last | 1U << (op->first + op->last) / 2;
}

static bool is_row_of(const struct whole *w, const struct whole_op *op, const struct whole_row *row)
{
    if (op->kind == WHOLE_DELETE) {
        return op->error == OK && op->count > 0 && change_revision(row->change) == op->revision;
    }
    return row->value == (uint64_t)(op - w->ops) + 1 && !row->is_undoing;
}

/* Whether a recovery has lost, undone or found a row of the write. *is_whole then says whether rule 16 holds. */
static bool is_recovered(const struct whole *w, const struct whole_op *op, bool *is_whole)
{
    bool is_touched = false;
    uint32_t kept = 0;
    for (const struct whole_row *row = w->rows; w->recovery != NULL && row < w->rows + w->row_count; row++) {
        if (is_row_of(w, op, row)) {
            is_touched = is_touched || !whole_row_is_kept(row) || row->found_after != 0;
            kept |= whole_row_is_kept(row) ? 1U << row->key : 0;
        }
    }
    *is_whole =
        kept == 0 || (op->kind == WHOLE_DELETE ? __builtin_popcount(kept) == op->count : kept == keys_written(op));
    return is_touched;
}

static bool write_is_right(const struct whole *w, const struct whole_op *op)
{
    uint32_t wanted = keys_written(op);
    uint32_t found = 0;
    int64_t revision = 0;
    for (size_t i = 0; i < w->row_count; i++) {
        if (is_row_of(w, op, &w->rows[i])) {
            if (found != 0 && revision != change_revision(w->rows[i].change)) {
                return false;
            }
            revision = change_revision(w->rows[i].change);
            found |= 1U << w->rows[i].key;
        }
    }
    bool holds = op->kind == WHOLE_PUT ||
                 change_revision(row_at(w, op->last, found != 0 ? revision - 1 : op->revision).change) == op->named;
    if (found == 0) {
        return op->error != OK || (!op->succeeded && !holds);
    }
    return found == wanted && holds && revision > op->floor &&
           (op->error == ERR_TIMEOUT || (op->succeeded && op->revision == revision));
}

static bool keys_are_right(const struct whole *w, const struct whole_op *op)
{
    int64_t count = 0;
    for (uint32_t key = op->first; key <= op->last; key++) {
        uint64_t value = row_at(w, key, op->kind == WHOLE_PAST ? op->named : op->revision).value;
        if (value != op->values[key]) {
            return false;
        }
        count +=
            (op->kind == WHOLE_DELETE && op->count > 0 ? row_at(w, key, op->revision - 1).value : value) != 0 ? 1 : 0;
    }
    return count == op->count;
}

static bool lease_is_gone(const struct whole *w, const struct whole_op *op)
{
    for (size_t i = 0; i < w->row_count; i++) {
        if (w->rows[i].lease == op->lease && change_revision(w->rows[i].change) > op->revision) {
            return false;
        }
    }
    for (uint32_t key = 0; key < WHOLE_KEYS; key++) {
        if (row_at(w, key, op->revision).lease == op->lease) {
            return false;
        }
    }
    return true;
}

/* The rule that the answer breaks; 0: none. */
static int broken_rule(const struct whole *w, const struct whole_op *op)
{
    if (op->error == OK && op->kind != WHOLE_RENEW && op->kind < WHOLE_RESHAPE && op->revision < op->floor) {
        return 2;
    }
    bool is_whole = false;
    if (op->kind <= WHOLE_DELETE && is_recovered(w, op, &is_whole)) {
        return is_whole ? 0 : 16;
    }
    if (op->kind == WHOLE_PUT || op->kind == WHOLE_TXN) {
        return write_is_right(w, op) ? 0 : 3;
    }
    if (op->error == OK && (op->kind == WHOLE_DELETE || op->kind == WHOLE_READ || op->kind == WHOLE_PAST)) {
        return keys_are_right(w, op) ? 0 : 4;
    }
    return op->error == OK && op->kind == WHOLE_REVOKE && w->recovery == NULL && !lease_is_gone(w, op) ? 6 : 0;
}

static void judge_watch(struct cluster *c, const struct whole_watch *watch)
{
    const struct whole *w = c->whole;
    size_t first = 0;
    size_t count = 0;
    bool missed = false;
    for (size_t i = 0; watch->from != 0 && i < w->row_count; i++) {
        const struct whole_row *row = &w->rows[i];
        int64_t revision = change_revision(row->change);
        bool watched = revision >= watch->from && row->key >= watch->first && row->key <= watch->last;
        missed = missed || (watched && revision > watch->through && revision < watch->compacted);
        if (!watched || revision > watch->through) {
            continue;
        }
        while (first < watch->count && watch->events[first].revision < revision) {
            first++;
        }
        size_t at = first;
        while (at < watch->count && watch->events[at].key != row->key) {
            at++;
        }
        const struct whole_event *e = at < watch->count ? &watch->events[at] : NULL;
        if ((e == NULL || e->revision != revision) && (watch->through <= row->found_after || row->lost_after != 0)) {
            continue; /* only the lost replicas had the row, or only the survivor; rule 17 says when the watcher ends */
        }
        if (e == NULL || e->revision != revision || e->value != row->value ||
            (e->previous != UINT64_MAX && e->previous != previous_value(w, row))) {
            cluster_fail(
                c, "rule 5 of whole.h: watch %td lacks revision %" PRId64 " of key %" PRIu32 ", or its previous value",
                watch - w->watches, revision, row->key);
        }
        count++;
    }
    if (count != watch->count) {
        cluster_fail(c, "rule 5 of whole.h: watch %td from %" PRId64 " to %" PRId64 " has %zu events instead of %zu",
                     watch - w->watches, watch->from, watch->through, watch->count, count);
    }
    if (watch->compacted != 0 && !missed) {
        cluster_fail(c, "rule 10 of whole.h: watch %td has missed nothing, but ends at the compaction %" PRId64,
                     watch - w->watches, watch->compacted);
    }
}

void whole_judge(struct cluster *c)
{
    struct whole *w = c->whole;
    if (w->row_count > 1) {
        qsort(w->rows, w->row_count, sizeof(w->rows[0]), by_change);
    }
    if (w->recovery != NULL) {
        whole_judge_recoveries(c);
    }
    judge_rows(c);
    if (w->weights[WHOLE_ADD] > 0) {
        whole_judge_counters(c);
    }
    for (size_t i = 0; i < w->op_count; i++) {
        const struct whole_op *op = &w->ops[i];
        int rule = broken_rule(w, op);
        if (rule != 0) {
            cluster_fail(c,
                         "rule %d of whole.h: request %zu of kind %d for keys %" PRIu32 " to %" PRIu32
                         ", asked at %" PRIu64 " us after revision %" PRId64 ", got revision %" PRId64 ": %s",
                         rule, i + 1, (int)op->kind, op->first, op->last, op->asked_us, op->floor, op->revision,
                         err_text(op->error));
        }
    }
    for (size_t i = 0; i < w->watch_count; i++) {
        judge_watch(c, &w->watches[i]);
    }
}
