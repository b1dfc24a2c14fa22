/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write.c: see write.h. Turns puts and range deletes into history rows and new newest states in the open batch, by
 * etcd's rules for versions.
 *
 * A deleted key keeps its row with deleted = 1 until compaction. When it is put again, its chain of revisions
 * continues, and with it the depth from which the jump pointers are computed.
 */
#include "write.h"

#include "kv/digest.h"
#include "kv/history.h"
#include "large_delete.h"
#include "kv/lease/lease.h"
#include "kv/memory/merge.h"
#include "kv/read/range.h"

#define COUNT_ALL_BYTES_MAX (UINT64_C(256) << 20)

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
    events_record(kv, row);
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

    enum err error = large_delete_settle(kv, p->key, newest);
    if (error == OK) {
        error = history_link_next(kv, p->key, newest, &link);
    }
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
    struct kv_current *items; /* their keys are in `keys` */
    size_t count, capacity;
    struct arena keys;
};

static void victims_add(struct victims *v, const struct kv_current *c)
{
    ARRAY_RESERVE(v->items, v->capacity, v->count + 1);
    v->items[v->count] = *c;
    v->items[v->count].key = arena_copy(&v->keys, c->key);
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
    enum err error = merge_begin(&m, kv, range, range.start);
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

enum err write_count_bound(struct kv *kv, struct key_range range, uint64_t most, uint64_t *out)
{
    uint64_t count = 1;
    enum err error = OK;
    if (!range.single) {
        struct view end = range.unbounded ? view_of(NULL, 0) : range.end;
        error = kv_reader_count(kv->reader, range.start, end, most + 1, &count);
        count += memory_count(kv);
    }
    *out = count;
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

static enum err delete_very_many(struct write *w, struct key_range range, bool prev_kv, struct result *answer,
                                 enum err *refusal)
{
    struct kv *kv = w->kv;
    bool fits = true;
    enum err error = refusal == NULL ? OK : range_fits(kv, range, WRITE_CHANGES_MAX - w->count, &fits);
    if (error != OK || !fits) {
        *refusal = error == OK ? ERR_TOO_MANY_OPS : *refusal;
        return error;
    }
    struct large_delete *d = large_delete_begin(kv, range, change_id(w->revision, (uint32_t)w->count), answer, prev_kv);
    if (refusal != NULL) {
        large_delete_leave(kv, d);
        w->count++; /* at least 1: the revision moves */
        return OK;
    }
    d->recorded = kv->events_wanted;
    error = large_delete_step(kv, d, UINT64_MAX);
    w->count += d->count;
    return error;
}

enum err write_delete_range(struct write *w, struct key_range range, bool prev_kv, struct result *answer,
                            enum err *refusal)
{
    struct victims victims = {0};
    uint64_t room = WRITE_CHANGES_MAX - w->count;
    uint64_t few = large_delete_keys(w->kv);
    enum err error = victims_find(w->kv, range, MIN(room, few), &victims);
    if (error == OK && victims.count > few) {
        error = delete_very_many(w, range, prev_kv, answer, refusal);
        goto out;
    }
    if (error == OK && victims.count > room) {
        ASSERT(refusal != NULL);
        *refusal = ERR_TOO_MANY_OPS;
        goto out;
    }
    for (size_t i = 0; error == OK && i < victims.count; i++) {
        error = victim_delete(w, &victims.items[i], prev_kv ? answer : NULL);
    }
    if (error == OK && answer != NULL) {
        answer->count = (int64_t)victims.count;
    }
out:
    arena_free(&victims.keys);
    mem_free(victims.items);
    return error;
}

enum err write_count_keys(struct kv *kv, struct key_range range, uint64_t most, uint64_t *out)
{
    struct newest newest = {0};
    uint64_t count = 0;
    if (range.single) {
        *out = 1;
        return OK;
    }
    struct merge m;
    enum err error = merge_begin(&m, kv, range, range.start);
    while (error == OK && count <= most) {
        error = merge_next(&m, &newest);
        if (error == OK && is_alive(&newest.current)) {
            count++;
        }
    }
    merge_end(&m);
    if (error == ERR_NOT_FOUND) {
        error = OK;
    }
    if (error == OK) {
        *out = count;
    }
    return error;
}
