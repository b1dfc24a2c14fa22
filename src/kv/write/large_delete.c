/* SPDX-License-Identifier: Apache-2.0 */
/* large_delete.c: see large_delete.h. */
#include "large_delete.h"

#include "kv/history.h"
#include "kv/lease/lease.h"
#include "kv/memory/merge.h"
#include "kv/read/range.h"
#include "write.h"

#include <string.h>

/* A key that was put again before its tombstone had a number. */
struct rewritten_key {
    uint64_t ended;  /* the change of the state before the deletion */
    uint64_t change; /* of the put */
    struct kv_batch_place place;
};

struct sorted_delete {
    struct large_delete *deletion;
    const struct large_delete *reach; /* of this deletion and those before it, the one whose range ends last */
};

/* One transaction may make thousands of deletions, so nothing that runs for each key or entry walks all of them. */
struct large_deletes {
    struct large_delete **items;  /* in the order of their changes */
    struct sorted_delete *sorted; /* the same, by the start of their ranges */
    size_t count, capacity, sorted_capacity;
    size_t complete_count; /* at least so many at the front are complete */
    size_t answer_count;   /* of deletions that own their answer */
    uint64_t open_keys, sealed_keys;
};

uint64_t large_delete_keys(const struct kv *kv)
{
    return kv->limits.large_delete_keys != 0 ? kv->limits.large_delete_keys : LARGE_DELETE_KEYS;
}

/* ---- deletions by their ranges ----------------------------------------------------------------- */

static bool ends_after(const struct large_delete *d, struct view key)
{
    return d->range.unbounded || view_compare(key, d->range.end) < 0;
}

/* The number of deletions whose range starts at or before the key. */
static size_t count_started(const struct large_deletes *all, struct view key)
{
    size_t low = 0;
    size_t high = all->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (view_compare(all->sorted[middle].deletion->range.start, key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static const struct large_delete *reach_at(const struct large_deletes *all, size_t at)
{
    const struct large_delete *d = all->sorted[at].deletion;
    const struct large_delete *before = at > 0 ? all->sorted[at - 1].reach : d;
    return d->range.unbounded || !ends_after(before, d->range.end) ? d : before;
}

static void deletions_add(struct large_deletes *all, struct large_delete *d)
{
    size_t at = count_started(all, d->range.start);
    ARRAY_RESERVE(all->items, all->capacity, all->count + 1);
    ARRAY_RESERVE(all->sorted, all->sorted_capacity, all->count + 1);
    memmove(all->sorted + at + 1, all->sorted + at, (all->count - at) * sizeof(all->sorted[0]));
    all->sorted[at] = (struct sorted_delete){.deletion = d};
    all->items[all->count++] = d;
    for (; at < all->count && all->sorted[at].reach != reach_at(all, at); at++) {
        all->sorted[at].reach = reach_at(all, at);
    }
}

bool large_deletes_overlap(const struct kv *kv, struct key_range range)
{
    const struct large_deletes *all = kv->large_deletes;
    ASSERT(!range.single);
    if (all == NULL) {
        return false;
    }
    size_t count = range.unbounded ? all->count : count_started(all, range.end);
    while (count > 0 && !range.unbounded && view_equal(all->sorted[count - 1].deletion->range.start, range.end)) {
        count--;
    }
    return count > 0 && ends_after(all->sorted[count - 1].reach, range.start);
}

bool large_deletes_skip(const struct kv *kv, struct view *key)
{
    const struct large_deletes *all = kv->large_deletes;
    for (size_t count = 0; all != NULL && (count = count_started(all, *key)) > 0;) {
        const struct large_delete *d = all->sorted[count - 1].reach;
        if (d->lease != 0 || !ends_after(d, *key)) {
            break;
        }
        if (d->range.unbounded) {
            return false;
        }
        *key = d->range.end;
    }
    return true;
}

/* ---- which states it ended ------------------------------------------------------------------------- */

/* The first deletion that covers a live state and is newer. NULL: there is none. */
static struct large_delete *ender_of(const struct large_deletes *all, struct view key, uint64_t change, int64_t lease)
{
    struct large_delete *first = NULL;
    for (size_t at = count_started(all, key); at > 0 && ends_after(all->sorted[at - 1].reach, key); at--) {
        struct large_delete *d = all->sorted[at - 1].deletion;
        if (change < d->first_change && (d->lease == 0 || lease == d->lease) &&
            (first == NULL || d->first_change < first->first_change) && ends_after(d, key)) {
            first = d;
        }
    }
    return first;
}

void large_delete_resolve(const struct kv *kv, struct newest *newest)
{
    struct kv_current *state = &newest->current;
    newest->ended_by = NULL;
    if (kv->large_deletes != NULL && is_alive(state)) {
        newest->ended_by = ender_of(kv->large_deletes, state->key, state->change, state->lease);
        state->deleted = newest->ended_by != NULL;
    }
}

bool large_delete_is_later(const struct newest *newest, uint64_t at_most)
{
    return newest->ended_by != NULL && newest->ended_by->first_change > at_most;
}

bool large_delete_hides(const struct kv *kv, const struct kv_history *row, uint64_t at_most)
{
    if (kv->large_deletes == NULL || row->change == 0 || row->deleted) {
        return false;
    }
    const struct large_delete *d = ender_of(kv->large_deletes, row->key, row->change, row->lease);
    return d != NULL && d->first_change <= at_most;
}

bool large_delete_has_collected(const struct large_delete *d, struct view key)
{
    return d->complete || view_compare(key, view_of(d->resume.data, d->resume.size)) < 0;
}

uint64_t large_delete_change(const struct large_delete *d, const struct kv_current *ended)
{
    size_t low = 0; /* the number of samples at or before the key */
    size_t high = d->sample_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (view_compare(bytes_view(&d->samples[middle]), ended->key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    ASSERT(low > 0);
    size_t at = (low - 1) * LARGE_DELETE_SAMPLE;
    while (d->previous_changes[at] != ended->change) {
        at++;
        ASSERT(at < MIN(low * LARGE_DELETE_SAMPLE, d->count));
    }
    return d->first_change + at;
}

/* The tombstone starts a new chain of jump pointers (depth 1), so that no row of history has to be read for it. Reads
 * of older revisions continue with its previous change. */
void large_delete_settle(struct newest *newest)
{
    uint64_t change = large_delete_change(newest->ended_by, &newest->current);
    newest->ended_by = NULL;
    newest->current = (struct kv_current){.key = newest->current.key, .change = change, .depth = 1, .deleted = true};
    if (newest->node != NULL) {
        overlay_end(newest->node, change, 1);
    }
}

void large_delete_note_rewrite(struct kv *kv, struct large_delete *d, const struct overlay_node *node, uint64_t ended)
{
    ASSERT(node->dirty_open); /* so its key stays in memory until the deletion is complete */
    struct rewritten_key *item = arena_alloc(&d->rewritten_items, sizeof(*item));
    *item = (struct rewritten_key){.ended = ended, .change = node->change, .place = kv->open->last_history};
    key_index_insert(&d->rewritten, overlay_key(node), item);
}

bool large_delete_row(const struct kv *kv, struct view key, uint64_t change, struct kv_history *out)
{
    const struct large_deletes *all = kv->large_deletes;
    size_t low = 0; /* the number of deletions that begin at or before the change */
    size_t high = all != NULL ? all->count : 0;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (all->items[middle]->first_change <= change) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    const struct large_delete *d = low > 0 ? all->items[low - 1] : NULL;
    if (d == NULL || change - d->first_change >= d->count) {
        return false;
    }
    *out = (struct kv_history){.change = change,
                               .key = key,
                               .deleted = true,
                               .previous_change = d->previous_changes[change - d->first_change]};
    return true;
}

/* ---- beginning ------------------------------------------------------------------------------------- */

static void buffer_set(struct buffer *b, struct view to)
{
    b->size = 0;
    buffer_append(b, to.data, to.size);
}

/* Widens the range whose watchers must read this entry's changes from kv.db. */
static void leave_unrecorded(struct unrecorded *u, const struct large_delete *d)
{
    struct key_range before = key_range_of(view_of(u->start.data, u->start.size), view_of(u->end.data, u->end.size));
    if (!u->any || view_compare(d->range.start, before.start) < 0) {
        buffer_set(&u->start, d->range.start);
    }
    if (!u->any || (!before.unbounded && ends_after(d, before.end))) {
        buffer_set(&u->end, d->range.end);
    }
    u->any = true;
}

struct large_delete *large_delete_begin(struct kv *kv, struct key_range range, uint64_t first_change, uint64_t expected)
{
    ASSERT(!range.single);
    if (kv->large_deletes == NULL) {
        kv->large_deletes = mem_zalloc(sizeof(*kv->large_deletes));
    } else {
        const struct large_delete *last = kv->large_deletes->items[kv->large_deletes->count - 1];
        ASSERT(last->first_change + MAX(last->expected, (uint64_t)last->count) <= first_change);
    }
    struct large_delete *d = mem_zalloc(sizeof(*d));
    d->start = bytes_copy(range.start);
    d->end = bytes_copy(range.unbounded ? view_of("", 1) : range.end);
    d->range = key_range_of(bytes_view(&d->start), bytes_view(&d->end));
    d->first_change = first_change;
    d->expected = expected;
    buffer_set(&d->resume, range.start);
    deletions_add(kv->large_deletes, d);
    key_counts_forget(&kv->counts, d->range.start, d->range.unbounded ? view_of(NULL, 0) : d->range.end);
    wait_queues_clear(&kv->wait_queues);
    if (kv->events_wanted) {
        leave_unrecorded(&kv->unrecorded, d);
    }
    return d;
}

void large_delete_begin_lease(struct kv *kv, struct lease *lease, const struct view *keys, size_t count,
                              uint64_t first_change)
{
    struct buffer end = {0};
    ASSERT(count > 0);
    buffer_key_after(&end, keys[count - 1]);
    const struct key_range range = {.start = keys[0], .end = view_of(end.data, end.size)};
    struct large_delete *d = large_delete_begin(kv, range, first_change, count);
    d->lease = lease->id;
    d->holder = lease_table_hold(lease);
    buffer_free(&end);
}

/* ---- collecting its keys --------------------------------------------------------------------------- */

static enum err count_differs(const struct large_delete *d)
{
    log_event(LOG_ERROR, "deleted keys differ from their count", "revision=%" PRId64 " expected=%" PRIu64,
              change_revision(d->first_change), d->expected);
    return ERR_CORRUPT;
}

/* Gives the next key in order its tombstone. ended: the change of the state that the deletion ended. */
static enum err collect(struct kv *kv, struct large_delete *d, struct view key, uint64_t ended)
{
    ASSERT(d->count <= WRITE_CHANGES_MAX);
    if (d->expected != 0 && d->count == d->expected) {
        return count_differs(d);
    }
    if (d->prev_kv && d->answer->error == OK) {
        struct kv_history row = {0};
        enum err error = history_row(kv, key, ended, &row);
        if (error != OK) {
            return error;
        }
        range_answer_add(d->answer,
                         &(struct key_value){.key = key,
                                             .value = row.value,
                                             .create_revision = row.create_revision,
                                             .mod_revision = change_revision(ended),
                                             .version = row.version,
                                             .lease = row.lease},
                         false);
    }
    if (d->count % LARGE_DELETE_SAMPLE == 0) {
        ARRAY_RESERVE(d->samples, d->sample_capacity, d->sample_count + 1);
        d->samples[d->sample_count++] = bytes_copy(key);
    }
    ARRAY_RESERVE(d->previous_changes, d->capacity, d->count + 1);
    d->previous_changes[d->count++] = ended;
    kv->large_deletes->open_keys++;
    return OK;
}

/* Collects the rewritten keys before `until`, and links their puts to the tombstones. until NULL: all of them. */
static enum err collect_rewritten(struct kv *kv, struct large_delete *d, struct key_index_cursor *at,
                                  const struct view *until)
{
    struct view key;
    const struct rewritten_key *item = NULL;
    while ((item = key_index_get(at, &key)) != NULL && (until == NULL || view_compare(key, *until) < 0)) {
        uint64_t tombstone = d->first_change + d->count;
        enum err error = collect(kv, d, key, item->ended);
        if (error != OK) {
            return error;
        }
        overlay_relink(&kv->overlay, item->change, tombstone);
        kv_batch_relink(kv->open, item->place, tombstone);
        history_forget_step(kv, item->change);
        key_index_next(at);
    }
    return OK;
}

/* Takes the next key of the range, whether the deletion has ended it or not. */
static enum err visit(struct kv *kv, struct large_delete *d, struct key_index_cursor *rewritten,
                      const struct newest *newest)
{
    const struct kv_current *state = &newest->current;
    buffer_key_after(&d->resume, state->key);
    struct view after = view_of(d->resume.data, d->resume.size);
    struct view key = view_of(after.data, after.size - 1); /* the state's key may be freed below */
    enum err error = collect_rewritten(kv, d, rewritten, &after);
    if (error != OK || newest->ended_by != d) {
        return error;
    }
    if (state->lease != 0) {
        lease_detach(kv, state->lease, key);
    }
    /* Otherwise large_deletes_flushed would free all cached keys in one long step. */
    overlay_forget(&kv->overlay, key);
    return collect(kv, d, key, state->change);
}

/* ERR_NOT_FOUND: there are no more keys. */
static enum err visit_lease(struct kv *kv, struct large_delete *d, struct key_index_cursor *rewritten,
                            uint64_t keys_max)
{
    enum err error = OK;
    for (; error == OK && keys_max > 0; keys_max--) {
        struct newest newest = {0};
        struct view key = lease_table_key_from(d->holder, view_of(d->resume.data, d->resume.size));
        if (key.size == 0 || !ends_after(d, key)) {
            return ERR_NOT_FOUND;
        }
        error = newest_of(kv, key, &newest);
        if (error == OK) {
            ASSERT(newest.ended_by == d);
            newest.current.key = key;
            error = visit(kv, d, rewritten, &newest);
        }
    }
    return error;
}

/* ERR_NOT_FOUND: there are no more keys. */
static enum err visit_range(struct kv *kv, struct large_delete *d, struct key_index_cursor *rewritten,
                            uint64_t keys_max)
{
    struct merge m;
    struct newest newest = {0};
    enum err error = merge_begin(&m, kv, d->range, view_of(d->resume.data, d->resume.size));
    for (; error == OK && keys_max > 0; keys_max--) {
        error = merge_next(&m, &newest);
        if (error == OK) {
            error = visit(kv, d, rewritten, &newest);
        }
    }
    merge_end(&m);
    return error;
}

/* Frees what only the collection needs. */
static void collection_end(struct kv *kv, struct large_delete *d)
{
    buffer_free(&d->resume);
    key_index_free(&d->rewritten);
    arena_free(&d->rewritten_items);
    if (d->holder != NULL) {
        lease_table_let_go(&kv->leases, &d->holder);
    }
}

enum err large_delete_step(struct kv *kv, struct large_delete *d, uint64_t keys_max)
{
    struct large_deletes *all = kv->large_deletes;
    ASSERT(!d->complete);
    ASSERT(keys_max > 0);
    struct key_index_cursor rewritten = key_index_seek(&d->rewritten, view_of(d->resume.data, d->resume.size));
    enum err error =
        d->lease != 0 ? visit_lease(kv, d, &rewritten, keys_max) : visit_range(kv, d, &rewritten, keys_max);
    if (error != ERR_NOT_FOUND) {
        return error;
    }
    error = collect_rewritten(kv, d, &rewritten, NULL);
    if (error != OK) {
        return error;
    }
    if (d->count < d->expected) {
        return count_differs(d);
    }
    d->complete = true;
    collection_end(kv, d);
    if (d->answer != NULL) {
        d->answer->count = (int64_t)d->count;
    }
    while (all->complete_count < all->count && all->items[all->complete_count]->complete) {
        all->complete_count++;
    }
    return OK;
}

bool kv_has_work(const struct kv *kv)
{
    return kv->large_deletes != NULL && kv->large_deletes->complete_count < kv->large_deletes->count;
}

static enum err work_on_first(struct kv *kv, uint64_t keys_max)
{
    return large_delete_step(kv, kv->large_deletes->items[kv->large_deletes->complete_count], keys_max);
}

enum err kv_work(struct kv *kv, uint64_t keys_max)
{
    step_begin(kv);
    return kv_has_work(kv) ? work_on_first(kv, keys_max) : OK;
}

enum err large_deletes_finish(struct kv *kv)
{
    enum err error = OK;
    while (error == OK && kv_has_work(kv)) {
        error = work_on_first(kv, UINT64_MAX);
    }
    return error;
}

enum err kv_work_all(struct kv *kv)
{
    return large_deletes_finish(kv);
}

/* Whether an incomplete deletion of a range covers a key of the lease. Those of other leases cannot. */
static bool covers_lease(const struct large_deletes *all, const struct lease *lease)
{
    for (size_t i = all->complete_count; i < all->count; i++) {
        const struct large_delete *d = all->items[i];
        if (d->complete || d->lease != 0) {
            continue;
        }
        struct view key = lease_table_key_from(lease, view_of(d->resume.data, d->resume.size));
        if (key.size > 0 && ends_after(d, key)) {
            return true;
        }
    }
    return false;
}

enum err large_deletes_detach(struct kv *kv, const struct lease *lease)
{
    if (kv->large_deletes == NULL || !covers_lease(kv->large_deletes, lease)) {
        return OK;
    }
    if (lease->key_count > LARGE_DELETE_LOOKUPS_MAX) {
        return large_deletes_finish(kv);
    }
    size_t count = lease->key_count;
    struct view *keys = lease_table_keys(lease);
    enum err error = OK;
    for (size_t i = 0; error == OK && i < count; i++) {
        struct newest newest = {0};
        error = newest_of(kv, keys[i], &newest);
        if (error == OK && newest.ended_by != NULL) {
            lease_detach(kv, lease->id, keys[i]);
        }
    }
    mem_free(keys);
    return error;
}

/* ---- answers --------------------------------------------------------------------------------------- */

void large_delete_promise(struct kv *kv, struct result **result, uint64_t request_id)
{
    struct large_deletes *all = kv->large_deletes;
    struct large_delete *d = all != NULL ? all->items[all->count - 1] : NULL;
    if (d != NULL && !d->complete && d->answer == *result) {
        d->answer_owned = true;
        d->request_id = request_id;
        all->answer_count++;
        *result = NULL;
    }
}

struct result *kv_take_answer(struct kv *kv, uint64_t *request_id)
{
    struct large_deletes *all = kv->large_deletes;
    for (size_t i = 0; all != NULL && all->answer_count > 0 && i < all->complete_count; i++) {
        struct large_delete *d = all->items[i];
        if (d->answer_owned) {
            struct result *answer = d->answer;
            *request_id = d->request_id;
            d->answer = NULL;
            d->answer_owned = false;
            all->answer_count--;
            return answer;
        }
    }
    return NULL;
}

/* ---- on the way to kv.db --------------------------------------------------------------------------- */

void large_deletes_seal(struct kv *kv, struct kv_batch *batch)
{
    struct large_deletes *all = kv->large_deletes;
    struct kv_deleted_keys **link = &batch->deleted;
    if (all == NULL) {
        return;
    }
    for (size_t i = 0; i < all->count; i++) {
        struct large_delete *d = all->items[i];
        ASSERT(d->complete);
        ASSERT(!d->sealed);
        d->sealed = true;
        *link = mem_alloc(sizeof(**link));
        **link = (struct kv_deleted_keys){
            .first_change = d->first_change,
            .first_key = bytes_copy(bytes_view(&d->samples[0])),
            .previous_changes = mem_dup(d->previous_changes, d->count * sizeof(d->previous_changes[0])),
            .count = d->count,
        };
        link = &(*link)->next;
    }
    all->sealed_keys = all->open_keys;
    all->open_keys = 0;
}

static void deletion_free(struct kv *kv, struct large_delete *d)
{
    if (d->answer_owned) {
        result_free(&d->answer);
        kv->large_deletes->answer_count--;
    }
    collection_end(kv, d);
    for (size_t i = 0; i < d->sample_count; i++) {
        bytes_free(&d->samples[i]);
    }
    mem_free(d->samples);
    mem_free(d->previous_changes);
    bytes_free(&d->start);
    bytes_free(&d->end);
    mem_free(d);
}

/* Frees the first `count` deletions. */
static void deletions_drop(struct kv *kv, size_t count)
{
    struct large_deletes *all = kv->large_deletes;
    size_t total = all->count;
    all->count = 0;
    for (size_t i = 0; i < total; i++) {
        if (i < count) {
            deletion_free(kv, all->items[i]);
        } else {
            deletions_add(all, all->items[i]);
        }
    }
    all->complete_count -= MIN(count, all->complete_count);
    all->sealed_keys = 0;
    if (all->count == 0) {
        mem_free(all->items);
        mem_free(all->sorted);
        mem_free(all);
        kv->large_deletes = NULL;
    }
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
    const struct large_deletes *all = kv->large_deletes;
    size_t sealed = 0;
    while (all != NULL && sealed < all->count && all->items[sealed]->sealed) {
        sealed++;
    }
    if (sealed > 0) {
        overlay_forget_clean(&kv->overlay, is_ended, kv);
        deletions_drop(kv, sealed);
    }
}

uint64_t large_deletes_open_count(const struct kv *kv)
{
    return kv->large_deletes != NULL ? kv->large_deletes->open_keys : 0;
}

uint64_t kv_unwritten_deletions(const struct kv *kv)
{
    return kv->large_deletes != NULL ? kv->large_deletes->open_keys + kv->large_deletes->sealed_keys : 0;
}

size_t large_deletes_bytes(const struct kv *kv)
{
    const struct large_deletes *all = kv->large_deletes;
    if (all == NULL) {
        return 0;
    }
    /* The batch has a copy of each change. */
    return 2 * ((size_t)(all->open_keys + all->sealed_keys) * sizeof(uint64_t) + all->count * sizeof(*all->items[0]));
}

void large_deletes_free(struct kv *kv)
{
    if (kv->large_deletes != NULL) {
        deletions_drop(kv, kv->large_deletes->count);
    }
}
