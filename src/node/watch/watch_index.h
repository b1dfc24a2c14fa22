/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_index.h: finds the watchers of a key. A put then looks only at the watchers that it concerns.
 *
 * Watchers with equal ranges share one place. A hash finds single keys. Ranges are in a balanced tree, ordered by
 * start; each node knows the greatest end below it (an interval tree).
 *
 * In: entries with their ranges as etcd encodes them. Out: the places whose ranges contain a key; each has a list of
 * entries. The index knows nothing about revisions or filters.
 *
 * Invariants
 *  1. An entry is in exactly one place, and a place has at least one entry.
 *  2. The tree is ordered by (start, end), with an unbounded end as the greatest. Heights of siblings differ by at most
 *     one. `greatest_end` of a node is the greatest end of its subtree.
 *  3. Cost: add and remove O(log n) of places; match O(m log n) for m places found.
 */
#ifndef HOLDFAST_WATCH_INDEX_H
#define HOLDFAST_WATCH_INDEX_H

#include "base/hash_table.h"

#include <sys/queue.h>

struct watch_place;

/* Embedded in the caller's struct for a watcher. */
struct watch_entry {
    LIST_ENTRY(watch_entry) of_place;
    struct watch_place *place; /* NULL: in no index */
};

/* The watchers of one range. */
struct watch_place {
    struct hash_link link; /* of a single key */
    LIST_HEAD(watch_entry_list, watch_entry) entries;
    struct watch_place *left, *right; /* of a range, in the tree */
    uint64_t hash;                    /* of a single key */
    uint32_t start_size, end_size;
    const struct watch_place *greatest_end; /* the place in this subtree that ends last */
    int height;
    uint32_t gathered; /* for the owner; 0 in a new place */
    bool single, unbounded;
    uint8_t bytes[]; /* start, then end */
};

/* Zero-initialised is empty. */
struct watch_index {
    struct watch_place *root;
    struct hash_table singles;
    size_t empty_buckets; /* at the beginning of `singles`, as far as watch_index_any has seen */
    size_t range_count;
    size_t entry_count;
};

/* True if the range contains no key: key is at or after a range_end that is neither empty nor one 0x00. */
bool watch_range_is_empty(struct view key, struct view range_end);

/* Adds an entry that is in no index. key and range_end are copied; the range must not be empty. */
void watch_index_add(struct watch_index *x, struct watch_entry *e, struct view key, struct view range_end);
/* Removes an entry. */
void watch_index_remove(struct watch_index *x, struct watch_entry *e);

/* Returns any entry; NULL: the index is empty. */
struct watch_entry *watch_index_any(struct watch_index *x);

/* Places whose range contains the key, in no particular order. */
struct watch_matches {
    struct watch_place **items; /* free with mem_free; reused from call to call */
    size_t count, capacity;
};
/* Replaces the contents of `out`. The places are valid until the next add or remove. */
void watch_index_match(const struct watch_index *x, struct view key, struct watch_matches *out);

/* Frees the index. Every entry was removed or is abandoned (its memory may be freed already). */
void watch_index_free(struct watch_index *x);
/* Asserts the invariants over everything. */
void watch_index_check(const struct watch_index *x);

#endif
