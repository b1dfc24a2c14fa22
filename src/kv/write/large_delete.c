/* SPDX-License-Identifier: Apache-2.0 */
/* large_delete.c: see large_delete.h. */
#include "large_delete.h"

#include "kv/digest.h"
#include "kv/history.h"
#include "kv/lease/lease.h"
#include "kv/memory/merge.h"
#include "kv/read/range.h"
#include "write.h"

uint64_t large_delete_keys(const struct kv *kv)
{
    return kv->limits.large_delete_keys != 0 ? kv->limits.large_delete_keys : LARGE_DELETE_KEYS;
}

/* ---- which states it ended ------------------------------------------------------------------- */

static bool covers(const struct large_delete *d, const struct kv_current *state)
{
    return state->change < d->first_change && (d->lease == 0 || state->lease == d->lease) &&
           view_compare(state->key, d->range.start) >= 0 &&
           (d->range.unbounded || view_compare(state->key, d->range.end) < 0);
}

void large_delete_resolve(const struct kv *kv, struct newest *newest)
{
    newest->ended_by = NULL;
    if (kv->large_deletes == NULL || !is_alive(&newest->current)) {
        return;
    }
    for (struct large_delete *d = kv->large_deletes; d != NULL; d = d->next) {
        if (covers(d, &newest->current)) {
            newest->current.deleted = true;
            newest->ended_by = d;
            return;
        }
    }
}

bool large_delete_is_later(const struct newest *newest, uint64_t at_most)
{
    return newest->ended_by != NULL && newest->ended_by->first_change > at_most;
}

uint64_t large_delete_change(const struct large_delete *d, struct view key)
{
    size_t low = 0;
    size_t high = d->count;
    ASSERT(d->complete);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct deleted_key *at = &d->items[middle];
        if (view_compare(view_of(at->key, at->key_size), key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    ASSERT(low < d->count);
    ASSERT(view_equal(view_of(d->items[low].key, d->items[low].key_size), key));
    return d->first_change + low;
}

/* The tombstone starts a new chain of jump pointers (depth 1), so that no row of history has to be read for it. Reads
 * of older revisions continue with its previous change. */
enum err large_delete_settle(struct kv *kv, struct view key, struct newest *newest)
{
    struct large_delete *d = newest->ended_by;
    if (d == NULL) {
        return OK;
    }
    enum err error = d->complete ? OK : large_deletes_finish(kv);
    if (error != OK) {
        return error;
    }
    newest->ended_by = NULL;
    newest->current =
        (struct kv_current){.key = key, .change = large_delete_change(d, key), .depth = 1, .deleted = true};
    if (newest->node != NULL) {
        overlay_end(newest->node, newest->current.change);
    }
    return OK;
}

static struct kv_history row_of(const struct large_delete *d, uint64_t at)
{
    const struct deleted_key *item = &d->items[at];
    return (struct kv_history){.change = d->first_change + at,
                               .key = view_of(item->key, item->key_size),
                               .deleted = true,
                               .previous_change = item->previous_change};
}

bool large_delete_row(const struct kv *kv, uint64_t change, struct kv_history *out)
{
    const struct large_delete *d = kv->large_deletes;
    while (d != NULL && (change < d->first_change || change - d->first_change >= d->count)) {
        d = d->next;
    }
    if (d == NULL) {
        return false;
    }
    *out = row_of(d, change - d->first_change);
    return true;
}

/* ---- collecting its keys --------------------------------------------------------------------- */

static struct large_delete *deletion_add(struct kv *kv, uint64_t first_change)
{
    struct large_delete *d = mem_zalloc(sizeof(*d));
    struct large_delete **link = &kv->large_deletes;
    while (*link != NULL) {
        ASSERT((*link)->first_change + (*link)->count <= first_change);
        link = &(*link)->next;
    }
    *link = d;
    d->first_change = first_change;
    d->rows = mem_zalloc(sizeof(*d->rows));
    d->rows->first_change = first_change;
    return d;
}

struct large_delete *large_delete_begin(struct kv *kv, struct key_range range, uint64_t first_change,
                                        struct result *answer, bool prev_kv)
{
    struct large_delete *d = deletion_add(kv, first_change);
    ASSERT(!range.single);
    digest_change(kv, first_change, range.start, range.unbounded ? view_of(NULL, 0) : range.end);
    d->range = range;
    d->range.start = arena_copy(&d->keys, range.start);
    d->range.end = arena_copy(&d->keys, range.end);
    d->answer = answer;
    d->prev_kv = prev_kv && answer != NULL;
    key_counts_forget(&kv->counts, d->range.start, d->range.unbounded ? view_of(NULL, 0) : d->range.end);
    wait_queues_clear(&kv->wait_queues);
    return d;
}

struct large_delete *large_delete_begin_lease(struct kv *kv, int64_t lease, const struct view *keys, size_t count,
                                              uint64_t first_change)
{
    struct buffer end = {0};
    struct large_delete *d = deletion_add(kv, first_change);
    ASSERT(count > 0);
    digest_change(kv, first_change + count, keys[0], keys[count - 1]);
    d->lease = lease;
    d->items = mem_alloc(count * sizeof(d->items[0]));
    d->capacity = d->named_count = count;
    for (size_t i = 0; i < count; i++) {
        struct view key = arena_copy(&d->keys, keys[i]);
        d->items[i] = (struct deleted_key){.key = key.data, .key_size = key.size};
    }
    buffer_key_after(&end, keys[count - 1]);
    d->range = (struct key_range){.start = view_of(d->items[0].key, d->items[0].key_size),
                                  .end = arena_copy(&d->keys, view_of(end.data, end.size))};
    buffer_free(&end);
    key_counts_forget(&kv->counts, d->range.start, d->range.end);
    wait_queues_clear(&kv->wait_queues);
    return d;
}

void large_delete_leave(struct kv *kv, const struct large_delete *d)
{
    struct unrecorded *u = &kv->unrecorded;
    if (!kv->events_wanted) {
        return;
    }
    if (!u->any) {
        u->start.size = 0;
        buffer_append(&u->start, d->range.start.data, d->range.start.size);
    }
    u->any = true; /* further deletions of the same entry follow in key order */
    u->end.size = 0;
    buffer_append(&u->end, d->range.end.data, d->range.end.size);
}

/* Adds the next key in order. `newest` is the state that the deletion ended. */
static enum err collect(struct kv *kv, struct large_delete *d, const struct newest *newest)
{
    const struct kv_current *state = &newest->current;
    ASSERT(d->count <= WRITE_CHANGES_MAX);
    if (d->prev_kv) {
        struct view value = {0};
        enum err error = newest_value(kv, newest, state->key, &value);
        if (error != OK) {
            return error;
        }
        range_answer_add(d->answer,
                         &(struct key_value){.key = state->key,
                                             .value = value,
                                             .create_revision = state->create_revision,
                                             .mod_revision = change_revision(state->change),
                                             .version = state->version,
                                             .lease = state->lease},
                         false);
    }
    if (state->lease != 0 && d->lease == 0) {
        lease_detach(kv, state->lease, state->key);
    }
    if (d->named_count == 0) {
        ARRAY_RESERVE(d->items, d->capacity, d->count + 1);
        struct view key = arena_copy(&d->keys, state->key);
        d->items[d->count] = (struct deleted_key){.key = key.data, .key_size = key.size};
    }
    struct deleted_key *item = &d->items[d->count];
    item->previous_change = state->change;
    d->count++;
    kv_deleted_keys_add(d->rows, view_of(item->key, item->key_size), item->previous_change);
    if (d->recorded) {
        struct kv_history row = row_of(d, d->count - 1);
        events_record(kv, &row);
    }
    return OK;
}

static void complete(struct large_delete *d)
{
    d->complete = true;
    buffer_free(&d->resume);
    if (d->answer != NULL) {
        d->answer->count = (int64_t)d->count;
    }
}

/* For the keys of a lease, which are known from the beginning. */
static enum err step_named(struct kv *kv, struct large_delete *d, uint64_t keys_max)
{
    for (; keys_max > 0 && d->count < d->named_count; keys_max--) {
        struct newest newest = {0};
        struct view key = view_of(d->items[d->count].key, d->items[d->count].key_size);
        enum err error = newest_of(kv, key, &newest);
        if (error != OK) {
            return error;
        }
        ASSERT(newest.ended_by == d);
        newest.current.key = key;
        error = collect(kv, d, &newest);
        if (error != OK) {
            return error;
        }
    }
    if (d->count == d->named_count) {
        complete(d);
    }
    return OK;
}

enum err large_delete_step(struct kv *kv, struct large_delete *d, uint64_t keys_max)
{
    struct merge m;
    struct newest newest = {0};
    ASSERT(!d->complete);
    ASSERT(keys_max > 0);
    if (d->named_count > 0) {
        return step_named(kv, d, keys_max);
    }
    struct view from = d->resume.size > 0 ? view_of(d->resume.data, d->resume.size) : d->range.start;
    enum err error = merge_begin(&m, kv, d->range, from);
    for (; error == OK && keys_max > 0; keys_max--) {
        error = merge_next(&m, &newest);
        if (error == OK && newest.ended_by == d) {
            error = collect(kv, d, &newest);
        }
    }
    if (error == OK) {
        buffer_key_after(&d->resume, newest.current.key);
    }
    merge_end(&m);
    if (error == ERR_NOT_FOUND) {
        complete(d);
        error = OK;
    }
    return error;
}

static struct large_delete *first_incomplete(const struct kv *kv)
{
    struct large_delete *d = kv->large_deletes;
    while (d != NULL && d->complete) {
        d = d->next;
    }
    return d;
}

enum err large_deletes_finish(struct kv *kv)
{
    struct large_delete *d = NULL;
    enum err error = OK;
    while (error == OK && (d = first_incomplete(kv)) != NULL) {
        error = large_delete_step(kv, d, UINT64_MAX);
    }
    return error;
}

/* ---- answers --------------------------------------------------------------------------------- */

void large_delete_promise(struct kv *kv, struct result **result, uint64_t request_id)
{
    struct large_delete *d = kv->large_deletes;
    while (d != NULL && (d->complete || d->answer != *result)) {
        d = d->next;
    }
    if (d != NULL) {
        d->answer_owned = true;
        d->request_id = request_id;
        *result = NULL;
    }
}

struct result *kv_take_answer(struct kv *kv, uint64_t *request_id)
{
    struct large_delete *d = kv->large_deletes;
    while (d != NULL && (!d->complete || !d->answer_owned)) {
        d = d->next;
    }
    if (d == NULL) {
        return NULL;
    }
    struct result *answer = d->answer;
    *request_id = d->request_id;
    d->answer = NULL;
    d->answer_owned = false;
    return answer;
}

bool kv_has_work(const struct kv *kv)
{
    return first_incomplete(kv) != NULL;
}

enum err kv_work(struct kv *kv, uint64_t keys_max)
{
    struct large_delete *d = first_incomplete(kv);
    if (d == NULL) {
        return OK;
    }
    size_t first = d->count;
    enum err error = large_delete_step(kv, d, keys_max);
    /* Otherwise large_deletes_flushed would free all their nodes in one long step. */
    for (size_t i = first; i < d->count; i++) {
        overlay_forget(&kv->overlay, view_of(d->items[i].key, d->items[i].key_size));
    }
    return error;
}

enum err kv_work_all(struct kv *kv)
{
    return large_deletes_finish(kv);
}

/* ---- on the way to kv.db --------------------------------------------------------------------- */

void large_deletes_seal(struct kv *kv, struct kv_batch *batch)
{
    struct kv_deleted_keys **link = &batch->deleted;
    for (struct large_delete *d = kv->large_deletes; d != NULL; d = d->next) {
        ASSERT(d->complete);
        if (!d->sealed) {
            d->sealed = true;
            *link = d->rows;
            link = &d->rows->next;
            d->rows = NULL;
        }
    }
}

static void deletion_free(struct large_delete *d)
{
    if (d->answer_owned) {
        result_free(&d->answer);
    }
    kv_deleted_keys_free(&d->rows);
    arena_free(&d->keys);
    mem_free(d->items);
    buffer_free(&d->resume);
    mem_free(d);
}

/* Memory still has the state before the deletion, and kv.db has the tombstone. */
static bool is_ended(void *context, const struct overlay_node *node)
{
    struct newest newest = {.current = overlay_current(node)};
    large_delete_resolve(context, &newest);
    return newest.ended_by != NULL && newest.ended_by->sealed;
}

void large_deletes_flushed(struct kv *kv)
{
    if (kv->large_deletes == NULL || !kv->large_deletes->sealed) {
        return;
    }
    overlay_forget_clean(&kv->overlay, is_ended, kv);
    while (kv->large_deletes != NULL && kv->large_deletes->sealed) {
        struct large_delete *d = kv->large_deletes;
        kv->large_deletes = d->next;
        deletion_free(d);
    }
}

uint64_t large_deletes_open_count(const struct kv *kv)
{
    uint64_t count = 0;
    for (const struct large_delete *d = kv->large_deletes; d != NULL; d = d->next) {
        count += d->sealed ? 0 : d->count;
    }
    return count;
}

size_t large_deletes_bytes(const struct kv *kv)
{
    size_t bytes = 0;
    for (const struct large_delete *d = kv->large_deletes; d != NULL; d = d->next) {
        /* the rows for kv.db have the same size */
        bytes += 2 * d->keys.bytes + 2 * d->capacity * sizeof(d->items[0]);
    }
    return bytes;
}

void large_deletes_free(struct kv *kv)
{
    while (kv->large_deletes != NULL) {
        struct large_delete *d = kv->large_deletes;
        kv->large_deletes = d->next;
        deletion_free(d);
    }
}
