/* SPDX-License-Identifier: Apache-2.0 */
/*
 * overlay.c: nodes, their hash, the two batches and the cache of clean nodes.
 *
 * After a flush, a node keeps its value if a read has lately hit it, even before its last write. Otherwise a hot key
 * would lose its value at every flush that directly follows a write. A put needs the node's numbers but not its old
 * value. So other values, and those that a scan reads from kv.db, only use spare room (overlay_has_room).
 * A node that loses its value is freed if the key cache has its numbers, unless its jump pointers are of use.
 */
#include "overlay.h"

#include <string.h>

#define OVERLAY_ROWS_KEPT_MAX  ((size_t)1 << 16) /* a larger array of rows is freed with its batch */
#define OVERLAY_KEY_BYTES_MAX  UINT32_MAX
#define OVERLAY_PREFETCH_BYTES (sizeof(struct overlay_node) + 64) /* a node, and a key of usual length */
/* The jump pointers of a shorter chain save no read (history.c). */
#define OVERLAY_JUMPS_DEPTH_MIN 4

#define OVERLAY_FULL_MARGIN_SHARE    64 /* a cache with only this part of its limit left is full */
#define OVERLAY_MISSES_PER_ADMISSION 8

void overlay_init(struct overlay *o, size_t cache_bytes_max)
{
    *o = (struct overlay){.cache_bytes_max = cache_bytes_max};
    hash_table_make_buckets(&o->nodes);
}

static void batch_reset(struct overlay_batch *b)
{
    key_index_free(&b->index);
    arena_free(&b->values);
    b->row_count = 0;
    if (b->row_capacity > OVERLAY_ROWS_KEPT_MAX) {
        mem_free(b->rows);
        b->rows = NULL;
        b->row_capacity = 0;
    }
}

/* ---- nodes --------------------------------------------------------------------------------------- */

static uint8_t *value_copy(struct view from)
{
    uint8_t *copy = mem_alloc(from.size);
    if (from.size > 0) {
        memcpy(copy, from.data, from.size);
    }
    return copy;
}

static void node_free(void *item)
{
    struct overlay_node *node = item;
    mem_free(node->owned);
    mem_free(node);
}

/* Gives a node without a value a copy of it (invariant 4). */
static void node_own_value(struct overlay_node *node, struct view value)
{
    node->owned = value_copy(value);
    node->value = node->owned;
    node->value_size = value.size;
    node->value_known = true;
}

/* Including its bucket and its place among the clean nodes. */
static size_t node_bytes_of(size_t key_size)
{
    return sizeof(struct overlay_node) + key_size + 2 * sizeof(void *);
}

static size_t node_bytes(const struct overlay_node *node)
{
    return node_bytes_of(node->key_size);
}

static size_t clean_bytes(const struct overlay_node *node)
{
    return node_bytes(node) + (node->value_known ? node->value_size : 0);
}

struct view overlay_key(const struct overlay_node *node)
{
    return view_of(node->key, node->key_size);
}

struct view overlay_value(struct overlay_node *node)
{
    ASSERT(node->value_known);
    node->keeps_left = OVERLAY_KEEPS_PER_READ;
    return view_of(node->value, node->value_size);
}

struct kv_current overlay_current(const struct overlay_node *node)
{
    return (struct kv_current){
        .key = overlay_key(node),
        .change = node->change,
        .create_revision = node->create_revision,
        .version = node->version,
        .lease = node->lease,
        .depth = node->depth,
        .deleted = node->deleted,
    };
}

void overlay_free(struct overlay *o)
{
    hash_table_free(&o->nodes, node_free);
    batch_reset(&o->open);
    batch_reset(&o->sealed);
    batch_reset(&o->flushed);
    mem_free(o->open.rows);
    mem_free(o->sealed.rows);
    mem_free(o->clean);
    *o = (struct overlay){0};
}

/* ---- finding nodes ----------------------------------------------------------------------------------- */

static uint64_t hash_of_node(const struct hash_link *link)
{
    return ((const struct overlay_node *)link)->hash;
}

struct overlay_node *overlay_find(struct overlay *o, struct view key)
{
    uint64_t hash = checksum64(key);
    struct overlay_node *node = (struct overlay_node *)*hash_table_bucket(&o->nodes, hash);
    while (node != NULL && (node->hash != hash || !view_equal(overlay_key(node), key))) {
        node = (struct overlay_node *)node->link.next;
    }
    if (node != NULL) {
        node->referenced = true;
    }
    return node;
}

void overlay_prefetch(const struct overlay *o, const struct key_set *set)
{
    uint64_t hashes[KV_PREFETCH_MAX];
    const struct overlay_node *nodes[KV_PREFETCH_MAX];
    for (size_t i = 0; i < set->count; i++) {
        hashes[i] = checksum64(set->keys[i]);
        mem_prefetch(hash_table_bucket(&o->nodes, hashes[i]), 1);
    }
    for (size_t i = 0; i < set->count; i++) {
        nodes[i] = (const struct overlay_node *)*hash_table_bucket(&o->nodes, hashes[i]);
        mem_prefetch(nodes[i], nodes[i] != NULL ? OVERLAY_PREFETCH_BYTES : 0);
    }
    for (size_t i = 0; i < set->count; i++) {
        /* cppcheck-suppress uninitvar ; the first loop has set as many */
        if (nodes[i] != NULL && nodes[i]->hash != hashes[i] && nodes[i]->link.next != NULL) {
            mem_prefetch(nodes[i]->link.next, OVERLAY_PREFETCH_BYTES);
        }
    }
}

static struct overlay_node *node_add(struct overlay *o, struct view key, const struct kv_current *row)
{
    ASSERT(key.size > 0);
    ASSERT(key.size <= OVERLAY_KEY_BYTES_MAX);
    struct overlay_node *node = mem_zalloc(sizeof(*node) + key.size);
    node->key_size = (uint32_t)key.size;
    memcpy(node->key, key.data, key.size);
    node->hash = checksum64(key);
    node->jumps = overlay_jumps_from(OVERLAY_JUMP_UNKNOWN);
    if (row != NULL) {
        node->change = row->change;
        node->create_revision = row->create_revision;
        node->version = row->version;
        node->lease = row->lease;
        node->depth = row->depth;
        node->deleted = row->deleted;
    }
    hash_table_add(&o->nodes, &node->link, hash_of_node);
    return node;
}

static void node_remove(struct overlay *o, struct overlay_node *node)
{
    hash_table_remove(&o->nodes, &node->link, hash_of_node);
    node_free(node);
}

/* ---- cache: second chance (CLOCK) over the clean nodes ----------------------------------------------- */

static void clean_add(struct overlay *o, struct overlay_node *node)
{
    ASSERT(!node->clean);
    ARRAY_RESERVE(o->clean, o->clean_capacity, o->clean_count + 1);
    node->clean = true;
    node->clean_at = o->clean_count;
    o->clean[o->clean_count++] = node;
    o->cache_bytes += clean_bytes(node);
}

static void clean_take_out(struct overlay *o, struct overlay_node *node)
{
    ASSERT(node->clean);
    ASSERT(o->clean[node->clean_at] == node);
    o->cache_bytes -= clean_bytes(node);
    struct overlay_node *last = o->clean[--o->clean_count];
    o->clean[node->clean_at] = last;
    last->clean_at = node->clean_at;
}

/* Evicts nodes until the cache is within its limit, but never `keep`. Terminates: the hand clears each reference that
 * it passes, so it finds a victim in two rounds, and each victim makes the cache smaller. */
static void clean_evict(struct overlay *o, const struct overlay_node *keep)
{
    while (o->cache_bytes > o->cache_bytes_max && o->clean_count > (keep != NULL ? 1U : 0U)) {
        if (o->clean_hand >= o->clean_count) {
            o->clean_hand = 0;
        }
        struct overlay_node *node = o->clean[o->clean_hand];
        ASSERT(node != NULL);
        bool spared = keep != NULL && node == keep;
        if (node->referenced || spared) {
            node->referenced = false;
            o->clean_hand++;
            continue;
        }
        clean_take_out(o, node);
        node_remove(o, node);
        o->clean_hand++; /* the newest node has taken this place, and would be the next victim */
    }
}

void overlay_set_cache(struct overlay *o, size_t cache_bytes_max)
{
    o->cache_bytes_max = cache_bytes_max;
    clean_evict(o, NULL);
}

bool overlay_is_full(const struct overlay *o)
{
    return o->cache_bytes >= o->cache_bytes_max - o->cache_bytes_max / OVERLAY_FULL_MARGIN_SHARE;
}

/* Steps of the golden ratio have no short period, so a client's regular pattern keeps no key out for ever. */
bool overlay_admits(struct overlay *o)
{
    o->admission += UINT64_C(0x9e3779b97f4a7c15);
    return !overlay_is_full(o) || o->admission <= UINT64_MAX / OVERLAY_MISSES_PER_ADMISSION;
}

bool overlay_has_room(const struct overlay *o, size_t key_size, size_t value_size)
{
    return value_size <= OVERLAY_SPARE_VALUE_BYTES_MAX &&
           o->cache_bytes + node_bytes_of(key_size) + value_size <= o->cache_bytes_max / 2;
}

void overlay_cache(struct overlay *o, const struct kv_current *row, const struct view *value)
{
    bool keep_value = value != NULL && value->size <= OVERLAY_CACHED_VALUE_BYTES_MAX;
    size_t needed = node_bytes_of(row->key.size) + (keep_value ? value->size : 0);
    if (needed > o->cache_bytes_max) {
        return;
    }
    struct overlay_node *node = node_add(o, row->key, row);
    if (keep_value) {
        node_own_value(node, *value);
    }
    clean_add(o, node);
    clean_evict(o, node);
}

void overlay_cache_value(struct overlay *o, struct overlay_node *node, struct view value)
{
    ASSERT(node->clean);
    ASSERT(!node->value_known);
    if (value.size > OVERLAY_CACHED_VALUE_BYTES_MAX || clean_bytes(node) + value.size > o->cache_bytes_max) {
        return;
    }
    node_own_value(node, value);
    o->cache_bytes += value.size;
    clean_evict(o, node);
}

void overlay_forget(struct overlay *o, struct view key)
{
    struct overlay_node *node = overlay_find(o, key);
    if (node != NULL && node->clean) {
        clean_take_out(o, node);
        node_remove(o, node);
    }
}

void overlay_forget_clean(struct overlay *o, overlay_gone_fn *gone, void *context)
{
    for (size_t i = o->clean_count; i > 0; i--) { /* the last one takes the place of the removed one */
        struct overlay_node *node = o->clean[i - 1];
        if (gone(context, node)) {
            clean_take_out(o, node);
            node_remove(o, node);
        }
    }
}

void overlay_release_idle(struct overlay *o)
{
    size_t cache_bytes_max = o->cache_bytes_max;
    if (cache_bytes_max > OVERLAY_IDLE_BYTES_MAX) {
        return;
    }
    if (!o->has_sealed && o->nodes.count == o->clean_count) { /* the hash table and the batches shrink, too */
        overlay_free(o);
        overlay_init(o, cache_bytes_max);
        return;
    }
    while (o->clean_count > 0) {
        struct overlay_node *node = o->clean[o->clean_count - 1];
        clean_take_out(o, node);
        node_remove(o, node);
    }
    mem_free(o->clean);
    o->clean = NULL;
    o->clean_capacity = 0;
}

/* ---- batches ------------------------------------------------------------------------------------- */

struct overlay_node *overlay_hold(struct overlay *o, struct view key, const struct kv_current *row)
{
    return node_add(o, key, row);
}

void overlay_end(struct overlay_node *node, uint64_t change, uint64_t depth)
{
    ASSERT(change >= node->change);
    node->change = change;
    node->deleted = true;
    node->depth = depth;
    node->jumps = overlay_jumps_from(0);
}

void overlay_write(struct overlay *o, struct overlay_node *node, const struct kv_history *row,
                   const struct overlay_jumps *jumps)
{
    struct overlay_batch *b = &o->open;
    ASSERT(jumps->changes[0] == row->jump_change);
    ASSERT(row->change > node->change);
    ASSERT(b->row_count == 0 || row->change > b->rows[b->row_count - 1].change);
    struct view value = arena_copy(&b->values, row->value);

    /* The new value was copied above, in case it was part of the old one. Now the old value may be freed. */
    if (node->clean) {
        clean_take_out(o, node);
        node->clean = false;
        mem_free(node->owned);
        node->owned = NULL;
    }
    if (!node->dirty_open) {
        if (!node->dirty_sealed) {
            o->dirty_node_bytes += node_bytes(node);
        }
        node->dirty_open = true;
        key_index_insert(&b->index, overlay_key(node), node);
    }
    node->change = row->change;
    node->create_revision = row->create_revision;
    node->version = row->version;
    node->lease = row->lease;
    node->deleted = row->deleted;
    node->depth++;
    node->jumps = *jumps;
    node->seldom_written = overlay_is_far(row->previous_change, change_revision(row->change));
    node->value = value.data;
    node->value_size = value.size;
    node->value_known = true;
    node->referenced = true;

    ARRAY_RESERVE(b->rows, b->row_capacity, b->row_count + 1);
    b->rows[b->row_count++] = (struct overlay_row){
        .change = row->change,
        .previous_change = row->previous_change,
        .jump_change = row->jump_change,
        .node = node,
        .value = value.data,
        .value_size = value.size,
        .create_revision = row->create_revision,
        .version = row->version,
        .lease = row->lease,
        .deleted = row->deleted,
    };
}

static const struct overlay_row *batch_row_find(const struct overlay_batch *b, uint64_t change)
{
    size_t low = 0;
    size_t high = b->row_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (b->rows[middle].change < change) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < b->row_count && b->rows[low].change == change ? &b->rows[low] : NULL;
}

void overlay_relink(struct overlay *o, uint64_t change, uint64_t previous_change)
{
    const struct overlay_row *row = overlay_row_find(o, change);
    ASSERT(row != NULL);
    ASSERT(change >= o->open.rows[0].change);
    o->open.rows[row - o->open.rows].previous_change = previous_change;
}

const struct overlay_row *overlay_row_find(const struct overlay *o, uint64_t change)
{
    if (o->open.row_count > 0 && change >= o->open.rows[0].change) {
        return batch_row_find(&o->open, change);
    }
    if (o->sealed.row_count > 0 && change >= o->sealed.rows[0].change) {
        return batch_row_find(&o->sealed, change);
    }
    return NULL;
}

void overlay_seal(struct overlay *o)
{
    ASSERT(!o->has_sealed);
    ASSERT(overlay_is_tidy(o));
    struct key_index_cursor c = key_index_seek(&o->open.index, view_of(NULL, 0));
    struct view key;
    struct overlay_node *node = NULL;
    while ((node = key_index_get(&c, &key)) != NULL) {
        node->dirty_open = false;
        node->dirty_sealed = true;
        key_index_next(&c);
    }
    struct overlay_batch spare = o->sealed; /* empty; its array of rows is reused */
    o->sealed = o->open;
    o->open = spare;
    o->has_sealed = true;
}

/* The next put needs no jumps if the chain is short, or if this row will probably be far by then (history.c). */
static bool has_useful_jumps(const struct overlay_node *node)
{
    return node->depth >= OVERLAY_JUMPS_DEPTH_MIN && !node->seldom_written;
}

static void node_turn_clean(struct overlay *o, struct overlay_node *node, struct key_cache *keys)
{
    o->dirty_node_bytes -= node_bytes(node);
    struct view value = view_of(node->value, node->value_size);
    bool keep = overlay_has_room(o, node->key_size, value.size);
    if (node->keeps_left > 0) {
        node->keeps_left--;
        keep = value.size <= OVERLAY_CACHED_VALUE_BYTES_MAX;
    }
    const struct kv_current row = overlay_current(node);
    if (key_cache_update(keys, &row) && !keep && !has_useful_jumps(node)) {
        node_remove(o, node);
        return;
    }
    node->value = NULL;
    node->value_size = 0;
    node->value_known = false;
    if (keep) {
        node_own_value(node, value);
    }
    clean_add(o, node);
}

void overlay_flushed(struct overlay *o)
{
    ASSERT(o->has_sealed);
    o->flushed = (struct overlay_batch){.values = o->sealed.values, .index = o->sealed.index};
    o->tidy_at = key_index_seek(&o->flushed.index, view_of(NULL, 0));
    o->sealed.values = (struct arena){0};
    o->sealed.index = (struct key_index){0};
    batch_reset(&o->sealed);
    o->has_sealed = false;
}

bool overlay_is_tidy(const struct overlay *o)
{
    return o->tidy_at.leaf == NULL;
}

void overlay_tidy(struct overlay *o, struct key_cache *keys, size_t count)
{
    void *nodes[KV_PREFETCH_MAX];
    struct key_set set;
    for (size_t done = 0; done < count && !overlay_is_tidy(o); done += set.count) {
        set.count = key_index_take(&o->tidy_at, count - done, nodes, sizeof(struct overlay_node));
        for (size_t i = 0; i < set.count; i++) {
            set.keys[i] = overlay_key(nodes[i]);
        }
        overlay_prefetch(o, &set);
        key_cache_prefetch(keys, &set);
        for (size_t i = 0; i < set.count; i++) {
            struct overlay_node *node = nodes[i];
            ASSERT(node->dirty_sealed);
            node->dirty_sealed = false;
            if (!node->dirty_open) {
                node_turn_clean(o, node, keys);
                clean_evict(o, NULL);
            }
        }
        if (overlay_is_tidy(o)) {
            batch_reset(&o->flushed);
        }
    }
}

/* ---- figures and checks ---------------------------------------------------------------------------- */

static size_t batch_bytes(const struct overlay_batch *b)
{
    return b->values.bytes + b->index.pages.bytes + b->row_count * sizeof(b->rows[0]);
}

size_t overlay_dirty_bytes(const struct overlay *o)
{
    return o->dirty_node_bytes + batch_bytes(&o->open) + batch_bytes(&o->sealed) + batch_bytes(&o->flushed);
}

static size_t batch_check(const struct overlay *o, const struct overlay_batch *b, bool open)
{
    size_t bytes = 0;
    key_index_check(&b->index);
    struct key_index_cursor c = key_index_seek(&b->index, view_of(NULL, 0));
    struct view key;
    const struct overlay_node *node = NULL;
    while ((node = key_index_get(&c, &key)) != NULL) {
        ASSERT(open ? node->dirty_open : node->dirty_sealed);
        ASSERT(!node->clean);
        ASSERT(view_equal(key, overlay_key(node)));
        if (open || !node->dirty_open) {
            const struct overlay_row *newest = overlay_row_find(o, node->change);
            ASSERT(newest != NULL);
            ASSERT(newest->node == node);
            ASSERT(newest->value == node->value);
            bytes += node_bytes(node);
        }
        key_index_next(&c);
    }
    for (size_t i = 1; i < b->row_count; i++) {
        ASSERT(b->rows[i - 1].change < b->rows[i].change);
    }
    return bytes;
}

void overlay_check(const struct overlay *o)
{
    ASSERT(o->has_sealed || o->sealed.row_count == 0);
    size_t dirty = batch_check(o, &o->open, true) + batch_check(o, &o->sealed, false);
    for (struct key_index_cursor c = o->tidy_at; c.leaf != NULL; key_index_next(&c)) {
        struct view key;
        const struct overlay_node *node = key_index_get(&c, &key);
        ASSERT(node->dirty_sealed);
        dirty += node->dirty_open ? 0 : node_bytes(node);
    }
    ASSERT(dirty == o->dirty_node_bytes);
    size_t cache = 0;
    for (size_t i = 0; i < o->clean_count; i++) {
        ASSERT(o->clean[i]->clean);
        ASSERT(o->clean[i]->clean_at == i);
        ASSERT(!o->clean[i]->dirty_open);
        ASSERT(!o->clean[i]->dirty_sealed);
        cache += clean_bytes(o->clean[i]);
    }
    ASSERT(cache == o->cache_bytes);
    ASSERT(o->cache_bytes <= o->cache_bytes_max);
    hash_table_check(&o->nodes, hash_of_node);
    struct hash_cursor cursor = {0};
    for (const struct overlay_node *node; (node = hash_table_next(&o->nodes, &cursor)) != NULL;) {
        ASSERT(node->clean || node->dirty_open || node->dirty_sealed);
    }
}
