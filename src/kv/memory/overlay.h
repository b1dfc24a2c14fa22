/* SPDX-License-Identifier: Apache-2.0 */
/*
 * overlay.h: what the state machine keeps in memory in front of kv.db. That is every key that the open or the sealed
 * batch changed, with its newest state, the history rows of both batches, and a cache of unchanged ("clean") keys.
 *
 * Each key has one node, which a hash finds. Each batch has an ordered index of the keys that it changed (key_index.h).
 * Clean keys are in no index, because a scan finds them in kv.db. Sealing turns the open batch into the sealed one;
 * flushing drops its rows at once. Its nodes are then tidied in slices. Until then only the hash finds them, like clean
 * ones.
 *
 * Invariants
 *  1. A node's fields are the key's newest state. A clean node equals its row in kv.db.
 *  2. A node is dirty_open exactly if its key is in open.index, and dirty_sealed exactly if its key is in sealed.index
 *     or waits at tidy_at. Otherwise it is clean. Only clean nodes are in `clean`, and only they are evicted.
 *  3. Rows of a batch ascend by change; each row of `sealed` is before each row of `open`.
 *  4. The value of a dirty node is in the arena of the batch of its newest change. A clean node owns its value, if it
 *     has one.
 *  5. cache_bytes is the sum over clean nodes. After each call it is at most cache_bytes_max.
 */
#ifndef HOLDFAST_KV_OVERLAY_H
#define HOLDFAST_KV_OVERLAY_H

#include "base.h"
#include "base/hash_table.h"
#include "arena.h"
#include "key_cache.h"
#include "key_index.h"
#include "kv_table.h"

/* After a cache hit, a key keeps its value through this many flushes that write it. */
#define OVERLAY_KEEPS_PER_READ 4

#define OVERLAY_CACHED_VALUE_BYTES_MAX ((size_t)64 * 1024) /* larger values are read from disk */
#define OVERLAY_SPARE_VALUE_BYTES_MAX  ((size_t)4096) /* up to a page, finding a value costs more than copying it */
#define OVERLAY_IDLE_BYTES_MAX \
    ((size_t)32 << 20) /* the default of both caches; a larger one takes long to free and fill */

#ifndef HOLDFAST_SMALL_BOUNDS
#define OVERLAY_FAR_REVISIONS 65536
#else /* the simulator: few revisions */
#define OVERLAY_FAR_REVISIONS 16
#endif

/* Whether the row of this change is so much older than the revision that it is probably no longer in any cache. */
static inline bool overlay_is_far(uint64_t change, int64_t revision)
{
    return revision - change_revision(change) >= OVERLAY_FAR_REVISIONS;
}

/*
 * The first steps of the way along the jump pointers from a key's newest row: that row's jump_change, then the
 * jump_change of the row that it refers to, and so on. The next put may need the first two (history.c). Each further
 * step halves the number of puts that must read a row for them.
 */
#define OVERLAY_JUMPS        4
#define OVERLAY_JUMP_UNKNOWN UINT64_MAX
struct overlay_jumps {
    uint64_t changes[OVERLAY_JUMPS];
};

/* Jumps of which only the first is known, or none. */
static inline struct overlay_jumps overlay_jumps_from(uint64_t first)
{
    struct overlay_jumps jumps = {{first}};
    for (size_t i = 1; i < OVERLAY_JUMPS; i++) {
        jumps.changes[i] = OVERLAY_JUMP_UNKNOWN;
    }
    return jumps;
}

/* One key. Other files only read it and change it through the functions below. */
struct overlay_node {
    struct hash_link link;
    uint64_t hash;
    uint64_t change; /* newest change id; 0: the key never existed (only until overlay_write) */
    int64_t create_revision, version, lease;
    uint64_t depth;
    struct overlay_jumps jumps;
    const uint8_t *value; /* in a batch's arena, or `owned` */
    size_t value_size;
    uint8_t *owned;  /* the value of a clean node; NULL otherwise */
    size_t clean_at; /* place in overlay.clean */
    uint32_t key_size;
    bool deleted;
    bool dirty_open, dirty_sealed;
    bool clean;          /* in overlay.clean; false between overlay_hold and overlay_write */
    bool value_known;    /* value is the newest row's value */
    uint8_t keeps_left;  /* counts down from OVERLAY_KEEPS_PER_READ each time the node becomes clean */
    bool seldom_written; /* the row before the newest one was far (overlay_is_far) */
    bool referenced;     /* second chance of the CLOCK algorithm */
    uint8_t key[];
};

/* A history row of the open or sealed batch. */
struct overlay_row {
    uint64_t change, previous_change, jump_change;
    const struct overlay_node *node;
    const uint8_t *value; /* in the batch's arena */
    size_t value_size;
    int64_t create_revision, version, lease;
    bool deleted;
};

struct overlay_batch {
    struct arena values;
    struct key_index index; /* items are struct overlay_node * */
    struct overlay_row *rows;
    size_t row_count, row_capacity;
};

struct overlay {
    struct hash_table nodes;

    struct overlay_batch open, sealed;
    bool has_sealed;
    struct overlay_batch flushed;    /* index and values of the last batch, until it is tidied */
    struct key_index_cursor tidy_at; /* in flushed.index; the nodes before it may be freed */

    struct overlay_node **clean;
    size_t clean_count, clean_capacity, clean_hand;
    size_t cache_bytes, cache_bytes_max;
    uint64_t admission;      /* the last draw of overlay_admits */
    size_t dirty_node_bytes; /* of dirty nodes, without their values */
};

void overlay_init(struct overlay *o, size_t cache_bytes_max);
/* Changes the limit of the cache, and evicts what exceeds it. */
void overlay_set_cache(struct overlay *o, size_t cache_bytes_max);
void overlay_free(struct overlay *o);
/* Frees the cache, unless its limit is above OVERLAY_IDLE_BYTES_MAX. */
void overlay_release_idle(struct overlay *o);

/* The key's node, or NULL. Borrowed until the next call that may evict it: overlay_cache, overlay_forget,
 * overlay_tidy. */
struct overlay_node *overlay_find(struct overlay *o, struct view key);
void overlay_prefetch(const struct overlay *o, const struct key_set *set);
struct view overlay_key(const struct overlay_node *node);
/* The node's value for an answer; value_known must be true. Records that the value was read. */
struct view overlay_value(struct overlay_node *node);
/* The node's state as a row of `current`; views are borrowed like the node. */
struct kv_current overlay_current(const struct overlay_node *node);

/* Whether to cache a value that no client has asked for by its key. Such values fill at most half of the cache, and
 * evict nothing. */
bool overlay_has_room(const struct overlay *o, size_t key_size, size_t value_size);
/* Whether the cache has nearly reached its limit. */
bool overlay_is_full(const struct overlay *o);
/* Whether to cache a key that a client has just read from kv.db. A full cache admits only some reads
 * (docs/decisions/0008). */
bool overlay_admits(struct overlay *o);
/* Caches a row that was just read from kv.db and has no node yet. value NULL: not known. Copies. */
void overlay_cache(struct overlay *o, const struct kv_current *row, const struct view *value);
/* Gives a clean node its value, read from kv.db. Copies. May evict other nodes, but not this one. */
void overlay_cache_value(struct overlay *o, struct overlay_node *node, struct view value);

/* Makes a node for a key that has none and is about to be written. `row` is its state in kv.db, or NULL for a key that
 * never existed. overlay_write must follow. */
struct overlay_node *overlay_hold(struct overlay *o, struct view key, const struct kv_current *row);
/*
 * Appends the row to the open batch and makes it the node's newest state; depth grows by one. row->key is ignored,
 * because the node has it. The value is copied and may point into this node's value. `jumps` are those of the row.
 */
void overlay_write(struct overlay *o, struct overlay_node *node, const struct kv_history *row,
                   const struct overlay_jumps *jumps);

/* The key was deleted by a row that is kept elsewhere (large_delete.h). Its chain of jump pointers starts again, with
 * this change and depth. overlay_write must follow. */
void overlay_end(struct overlay_node *node, uint64_t change, uint64_t depth);
/* Replaces the previous_change of a row of the open batch. */
void overlay_relink(struct overlay *o, uint64_t change, uint64_t previous_change);
/* Drops the key's node if it is clean. */
void overlay_forget(struct overlay *o, struct view key);
/* Drops the clean nodes for which `gone` returns true. */
typedef bool overlay_gone_fn(void *context, const struct overlay_node *node);
void overlay_forget_clean(struct overlay *o, overlay_gone_fn *gone, void *context);

/* The history row with this change id in the open or sealed batch, or NULL. The row is borrowed until the next
 * overlay_write, overlay_seal or overlay_flushed; the bytes of key and value until the batch is flushed. */
const struct overlay_row *overlay_row_find(const struct overlay *o, uint64_t change);

/* Turns the open batch into the sealed one. There must be no sealed batch, and nothing to tidy. */
void overlay_seal(struct overlay *o);
/* The sealed batch is on the disk: drops its rows. overlay_tidy must follow. */
void overlay_flushed(struct overlay *o);
/* Takes up to `count` keys of the flushed batch. Those that did not change since go to `keys`, and become clean or are
 * freed. */
void overlay_tidy(struct overlay *o, struct key_cache *keys, size_t count);
bool overlay_is_tidy(const struct overlay *o);

/* Bytes used by the batches, without the cache. */
size_t overlay_dirty_bytes(const struct overlay *o);
/* Asserts the invariants; walks everything. */
void overlay_check(const struct overlay *o);

#endif
