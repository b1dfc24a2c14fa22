/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write.c: see write.h. Turns puts and range deletes into history rows and new newest states in the open batch, by
 * etcd's rules for versions.
 *
 * A deleted key keeps its row with deleted = 1 until compaction. When it is put again, its chain of revisions
 * continues, and with it the depth from which the jump pointers are computed.
 */
#include "write.h"

#include "feature.h"
#include "kv/digest.h"
#include "kv/history.h"
#include "large_delete.h"
#include "kv/lease/lease.h"
#include "kv/memory/merge.h"
#include "kv/read/look_ahead.h"
#include "kv/read/range.h"

#define COUNT_ALL_BYTES_MAX (UINT64_C(256) << 20)
/* A write deletes keys of this size one by one, and the others as a large deletion. */
#define DELETED_BYTES_MAX (UINT64_C(2) << 20)

bool is_alive(const struct kv_current *c)
{
    return c->change != 0 && !c->deleted;
}

struct write write_begin(struct kv *kv)
{
    ASSERT(kv->present < REVISION_MAX);
    return (struct write){.kv = kv, .revision = kv->present + 1};
}

void write_end(struct write *w)
{
    ASSERT(w->kv->present + 1 == w->revision);
    if (w->count > 0) {
        w->kv->revision = w->kv->present = w->revision;
    }
}

/* The row as watchers get it. If it is written over a state that an earlier revision has ended, they must not follow
 * its link (large_delete.h). */
static void record(const struct write *w, const struct newest *newest, const struct kv_history *row)
{
    if (newest->ended_by == NULL || change_revision(newest->ended_by->first_change) == w->revision) {
        events_record(w->kv, row);
        return;
    }
    struct kv_history unlinked = *row;
    unlinked.previous_change = 0;
    events_record(w->kv, &unlinked);
}

/* Writes `row` (key, value, life and lease are set) as the next change, after `newest`. */
static void change_write(struct write *w, struct newest *newest, const struct history_link *link,
                         struct kv_history *row)
{
    struct kv *kv = w->kv;
    bool was_alive = is_alive(&newest->current);
    ASSERT(w->count < WRITE_CHANGES_MAX);
    row->change = change_id(w->revision, (uint32_t)w->count++);
    row->previous_change = link->previous_change;
    row->jump_change = link->jumps.changes[0];
    kv_batch_add_history(kv->open, row);
    digest_row(kv, row);
    record(w, newest, row);
    if (newest->node == NULL) {
        bool known = newest->current.change != 0;
        newest->node = overlay_hold(&kv->overlay, row->key, known ? &newest->current : NULL);
    }
    overlay_write(&kv->overlay, newest->node, row, &link->jumps);
    if (was_alive != row->deleted) {
        return;
    }
    struct view key = overlay_key(newest->node);
    key_counts_change(&kv->counts, key, w->revision, !row->deleted);
    if (row->deleted) {
        wait_queues_on_delete(&kv->wait_queues, key, newest->current.create_revision, w->revision);
    } else {
        wait_queues_on_create(&kv->wait_queues, key, w->revision);
    }
}

static struct key_value pair_of(struct view key, const struct kv_current *c, struct view value)
{
    return (struct key_value){
        .key = key,
        .value = value,
        .create_revision = c->create_revision,
        .mod_revision = change_revision(c->change),
        .version = c->version,
        .lease = c->lease,
    };
}

/* ---- put ------------------------------------------------------------------------------------------ */

enum err put_refusal(const struct put *p)
{
    if (p->key.size == 0) {
        return ERR_KEY_EMPTY;
    }
    if ((p->flags & COMMAND_IGNORE_VALUE) != 0 && p->value.size > 0) {
        return ERR_VALUE_PROVIDED;
    }
    if ((p->flags & COMMAND_IGNORE_LEASE) != 0 && p->lease != 0) {
        return ERR_LEASE_PROVIDED;
    }
    return OK;
}

/* Prepares a put of a key that a large deletion has ended. If the key has no tombstone yet, ended_by stays set, and the
 * put starts a new chain of jump pointers, so that only its previous_change has to be corrected later. */
static void prepare_rewrite(struct kv *kv, struct view key, struct newest *newest)
{
    newest->current.key = key;
    if (large_delete_has_collected(newest->ended_by, key)) {
        large_delete_settle(newest);
        return;
    }
    if (newest->current.lease != 0) {
        lease_detach(kv, newest->current.lease, key);
    }
    newest->current.depth = 0;
    if (newest->node != NULL) {
        overlay_end(newest->node, newest->current.change, 0);
    }
}

enum err write_put(struct write *w, const struct put *p, struct newest *newest, struct result *answer)
{
    struct kv *kv = w->kv;
    bool alive = is_alive(&newest->current);
    bool ignore_value = (p->flags & COMMAND_IGNORE_VALUE) != 0;
    bool ignore_lease = (p->flags & COMMAND_IGNORE_LEASE) != 0;
    bool want_previous = alive && answer != NULL && (p->flags & COMMAND_PREV_KV) != 0;
    int64_t old_lease = alive ? newest->current.lease : 0;
    struct history_link link = {0};
    struct view old_value = {0};

    if (newest->ended_by != NULL) {
        prepare_rewrite(kv, p->key, newest);
    }
    enum err error = history_link_next(kv, p->key, newest, &link);
    if (error == OK && (want_previous || (ignore_value && alive))) {
        error = newest_value(kv, newest, p->key, &old_value);
    }
    if (error != OK) {
        return error;
    }
    if (want_previous) {
        struct key_value previous = pair_of(p->key, &newest->current, old_value);
        range_answer_add(answer, &previous, false);
    }
    struct kv_history row = {
        .key = p->key,
        .value = ignore_value ? old_value : p->value,
        .create_revision = alive ? newest->current.create_revision : w->revision,
        .version = alive ? newest->current.version + 1 : 1,
        .lease = ignore_lease ? old_lease : p->lease,
    };
    change_write(w, newest, &link, &row);
    if (newest->ended_by != NULL) {
        large_delete_note_rewrite(kv, newest->ended_by, newest->node, row.previous_change);
    }
    if (w->plan != NULL) {
        delete_plan_put(w->plan, p->key);
    }
    if (row.lease != old_lease) {
        if (old_lease != 0) {
            lease_detach(kv, old_lease, p->key);
        }
        if (row.lease != 0) {
            lease_attach(kv, row.lease, p->key);
        }
    }
    return OK;
}

/* ---- delete range --------------------------------------------------------------------------------- */

/* The live keys of a range, collected before the first of them is deleted. */
struct victims {
    struct kv_current *items; /* their keys are in `keys`. Incomplete if key_bytes is above DELETED_BYTES_MAX. */
    size_t count, capacity;
    struct arena keys;
    uint64_t key_bytes;
};

static void victims_add(struct victims *v, const struct kv_current *c)
{
    if (v->key_bytes <= DELETED_BYTES_MAX) {
        ARRAY_RESERVE(v->items, v->capacity, v->count + 1);
        v->items[v->count] = *c;
        v->items[v->count].key = arena_copy(&v->keys, c->key);
    }
    v->key_bytes += c->key.size;
    v->count++;
}

/* Stops when there are more than `most`. */
static enum err victims_find(struct kv *kv, struct key_range range, uint64_t most, struct victims *v)
{
    struct newest newest = {0};
    if (range.single) {
        enum err error = newest_of(kv, range.start, &newest);
        if (error == OK && is_alive(&newest.current)) {
            newest.current.key = range.start;
            victims_add(v, &newest.current);
        }
        return error;
    }
    struct merge m;
    enum err error = merge_begin_live(&m, kv, range);
    while (error == OK && v->count <= most) {
        error = merge_next(&m, &newest);
        if (error == OK && is_alive(&newest.current)) {
            victims_add(v, &newest.current);
        }
    }
    merge_end(&m);
    return error == ERR_NOT_FOUND ? OK : error;
}

static enum err victim_delete(struct write *w, const struct kv_current *victim, struct result *previous_to)
{
    struct kv *kv = w->kv;
    struct newest newest = {.node = overlay_find(&kv->overlay, victim->key), .current = *victim};
    struct history_link link = {0};
    enum err error = history_link_next(kv, victim->key, &newest, &link);
    if (error != OK) {
        return error;
    }
    if (previous_to != NULL) {
        struct view value = {0};
        error = newest_value(kv, &newest, victim->key, &value);
        if (error != OK) {
            return error;
        }
        struct key_value pair = pair_of(victim->key, victim, value);
        range_answer_add(previous_to, &pair, false);
    }
    struct kv_history tombstone = {.key = victim->key, .deleted = true};
    change_write(w, &newest, &link, &tombstone);
    w->deleted_bytes += victim->key.size;
    if (victim->lease != 0) {
        lease_detach(kv, victim->lease, victim->key);
    }
    return OK;
}

/* Keys in memory that kv.db may not have yet. */
static uint64_t memory_count(const struct kv *kv)
{
    return kv->overlay.open.index.count + kv->overlay.sealed.index.count;
}

/* NULL data: the range has no end. */
static struct view end_of(struct key_range range)
{
    return range.unbounded ? view_of(NULL, 0) : range.end;
}

enum err write_count_bound(struct kv *kv, struct key_range range, uint64_t most, uint64_t *out)
{
    ASSERT(!range.single);
    enum err error = kv_reader_count(kv->reader, range.start, end_of(range), most + 1, out);
    *out += memory_count(kv);
    return error;
}

/* Corrects a count of kv.db's live keys by the keys of the range that a batch in memory has changed. */
static enum err count_changed(struct kv *kv, const struct overlay_batch *batch, struct key_range range, int64_t *count)
{
    struct view key;
    const struct overlay_node *node = NULL;
    struct key_index_cursor at = key_index_seek(&batch->index, range.start);
    for (; (node = key_index_get(&at, &key)) != NULL; key_index_next(&at)) {
        if (!range.unbounded && view_compare(key, range.end) >= 0) {
            break;
        }
        if (node->dirty_open && batch != &kv->overlay.open) {
            continue; /* it is in both batches */
        }
        struct kv_current stored = {0};
        enum err error = kv_reader_current(kv->reader, key, &stored);
        if (error != OK && error != ERR_NOT_FOUND) {
            return error;
        }
        *count += (node->deleted ? 0 : 1) - (error == OK && is_alive(&stored) ? 1 : 0);
    }
    return OK;
}

static enum err count_by_merge(struct kv *kv, struct key_range range, uint64_t most, uint64_t *out)
{
    struct newest newest = {0};
    struct merge m;
    enum err error = merge_begin_live(&m, kv, range);
    *out = 0;
    while (error == OK && *out <= most) {
        error = merge_next(&m, &newest);
        *out += error == OK && is_alive(&newest.current);
    }
    merge_end(&m);
    return error == ERR_NOT_FOUND ? OK : error;
}

enum err write_count_keys(struct kv *kv, struct key_range range, uint64_t most, uint64_t *out)
{
    if (large_deletes_overlap(kv, range)) {
        return count_by_merge(kv, range, most, out);
    }
    uint64_t stored = 0;
    enum err error = kv_reader_count_live(kv->reader, range.start, end_of(range), most + 1 + memory_count(kv), &stored);
    int64_t count = (int64_t)stored;
    if (error == OK) {
        error = count_changed(kv, &kv->overlay.open, range, &count);
    }
    if (error == OK) {
        error = count_changed(kv, &kv->overlay.sealed, range, &count);
    }
    *out = (uint64_t)count;
    return error;
}

/* Whether a range with many live keys has at most `most`. Entries wait for this, and an exact count is expensive, so
 * the cheaper checks come first. A table of this size has some million keys at most, which takes some ten milliseconds
 * to count. */
static enum err range_fits(struct kv *kv, struct key_range range, uint64_t most, bool *out)
{
    uint64_t file_bytes = 0;
    uint64_t used_bytes = 0;
    uint64_t count = UINT64_MAX;
    enum err error = OK;
    kv_reader_sizes(kv->reader, &file_bytes, &used_bytes);
    if (used_bytes <= COUNT_ALL_BYTES_MAX) {
        error = kv_reader_count_all(kv->reader, &count);
        count += memory_count(kv);
    }
    if (error == OK && count > most) {
        error = write_count_bound(kv, range, most, &count);
    }
    if (error == OK && count > most) {
        error = write_count_keys(kv, range, most, &count);
    }
    *out = count <= most;
    return error;
}

/* The deletion is the entry's only change, so its keys need not be counted before they are collected. */
static enum err delete_alone(struct write *w, struct key_range range, bool prev_kv, struct result *answer,
                             enum err *refusal)
{
    bool fits = true;
    enum err error = range_fits(w->kv, range, WRITE_CHANGES_MAX - w->count, &fits);
    if (error != OK || !fits) {
        *refusal = error == OK ? ERR_TOO_MANY_OPS : *refusal;
        return error;
    }
    uint64_t first_change = change_id(w->revision, (uint32_t)w->count);
    digest_change(w->kv, first_change, range.start, end_of(range));
    struct large_delete *d = large_delete_begin(w->kv, range, first_change, 0);
    d->answer = answer;
    d->prev_kv = prev_kv && answer != NULL;
    w->count++; /* at least 1: the revision moves */
    return OK;
}

/* Makes a large deletion of each part that has keys. If their pairs are wanted, it collects them at once. */
static enum err delete_counted(struct write *w, const struct delete_part *parts, size_t count,
                               struct result *previous_to)
{
    enum err error = OK;
    for (size_t i = 0; error == OK && i < count; i++) {
        if (parts[i].count == 0) {
            continue;
        }
        uint64_t first_change = change_id(w->revision, (uint32_t)w->count);
        struct large_delete *d = large_delete_begin(w->kv, parts[i].range, first_change, parts[i].count);
        w->count += parts[i].count;
        ASSERT(w->count <= WRITE_CHANGES_MAX);
        if (previous_to != NULL) {
            d->answer = previous_to;
            d->prev_kv = true;
            error = large_delete_step(w->kv, d, UINT64_MAX);
            d->answer = NULL;
        }
    }
    return error;
}

/* Deletes very many keys as one of several operations. */
static enum err delete_very_many(struct write *w, struct key_range range, struct delete_part *parts, size_t count,
                                 struct result *previous_to)
{
    enum err error = OK;
    for (size_t i = 0; error == OK && i < count; i++) {
        error = write_count_keys(w->kv, parts[i].range, WRITE_CHANGES_MAX, &parts[i].count);
    }
    digest_change(w->kv, change_id(w->revision, (uint32_t)w->count), range.start, end_of(range));
    return error != OK ? error : delete_counted(w, parts, count, previous_to);
}

/* Adds the tombstone of a large deletion to the digest as if it were written alone. at: its place after w->count. */
static void digest_tombstone(const struct write *w, size_t at, struct view key)
{
    const struct kv_history row = {.change = change_id(w->revision, (uint32_t)(w->count + at)), .key = key};
    digest_row(w->kv, &row);
}

/* As digest_tombstone for each live key of the parts. */
static enum err digest_parts(const struct write *w, const struct delete_part *parts, size_t count)
{
    enum err error = ERR_NOT_FOUND;
    size_t at = 0;
    for (size_t i = 0; error == ERR_NOT_FOUND && i < count; i++) {
        struct merge m;
        struct newest newest = {0};
        error = merge_begin_live(&m, w->kv, parts[i].range);
        while (error == OK) {
            error = merge_next(&m, &newest);
            if (error == OK && is_alive(&newest.current)) {
                digest_tombstone(w, at++, newest.current.key);
            }
        }
        merge_end(&m);
    }
    return error == ERR_NOT_FOUND ? OK : error;
}

/* Whether the write may give these keys a tombstone in memory. Each takes several hundred bytes and several copies of
 * the key. */
static bool has_room(const struct write *w, size_t count, uint64_t key_bytes)
{
    return w->deleted + count <= large_delete_keys(w->kv) && w->deleted_bytes + key_bytes <= DELETED_BYTES_MAX;
}

static enum err delete_victims(struct write *w, const struct victims *victims, const struct delete_part *parts,
                               size_t count, struct result *previous_to)
{
    enum err error = OK;
    if (victims->count == 0 || parts[0].range.single || has_room(w, victims->count, victims->key_bytes)) {
        for (size_t i = 0; error == OK && i < victims->count; i++) {
            error = victim_delete(w, &victims->items[i], previous_to);
        }
        return error;
    }
    if (victims->key_bytes > DELETED_BYTES_MAX) {
        error = digest_parts(w, parts, count);
    } else {
        for (size_t i = 0; i < victims->count; i++) {
            digest_tombstone(w, i, victims->items[i].key);
        }
    }
    return error != OK ? error : delete_counted(w, parts, count, previous_to);
}

enum err write_delete_range(struct write *w, struct key_range range, bool prev_kv, struct result *answer,
                            enum err *refusal)
{
    struct victims victims = {0};
    struct delete_part whole = {.range = range};
    size_t count = 1;
    struct delete_part *parts = w->plan == NULL || range.single ? &whole : delete_plan_take(w->plan, range, &count);
    struct result *previous_to = prev_kv ? answer : NULL;
    uint64_t first_sub = w->count;
    uint64_t few = large_delete_keys(w->kv);
    /* Before this level, the digest needs each key of a small range, even if the write has deleted very many. */
    bool is_large = !range.single && w->deleted > few && w->kv->feature_level >= FEATURE_LEVEL_0_6;
    enum err error = OK;
    for (size_t i = 0; error == OK && i < count && !is_large; i++) {
        size_t before = victims.count;
        error = victims_find(w->kv, parts[i].range, few, &victims);
        parts[i].count = victims.count - before;
        is_large = victims.count > few;
    }
    if (error != OK) {
        goto out;
    }
    if (is_large && refusal != NULL) {
        error = delete_alone(w, range, prev_kv, answer, refusal);
        goto out;
    }
    error = is_large ? delete_very_many(w, range, parts, count, previous_to)
                     : delete_victims(w, &victims, parts, count, previous_to);
    w->deleted += w->count - first_sub;
    if (answer != NULL) {
        answer->count = (int64_t)(w->count - first_sub);
    }
out:
    arena_free(&victims.keys);
    mem_free(victims.items);
    return error;
}

enum err write_delete_lease(struct write *w, struct lease *lease, const struct view *keys, size_t count)
{
    uint64_t end_sub = w->count + count;
    enum err error = OK;
    if (count > 1 && !has_room(w, count, lease->key_bytes)) {
        for (size_t i = 0; i < count; i++) {
            digest_tombstone(w, i, keys[i]);
        }
        large_delete_begin_lease(w->kv, lease, keys, count, change_id(w->revision, (uint32_t)w->count));
        w->count += count;
        w->deleted += count;
        return OK;
    }
    for (size_t i = 0; error == OK && i < count; i++) {
        look_ahead_keys(w->kv, keys, count, i);
        error = write_delete_range(w, key_range_of(keys[i], view_of(NULL, 0)), false, NULL, NULL);
    }
    ASSERT(error != OK || w->count == end_sub);
    return error;
}
