/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hash_table.h: a chained hash table whose links are embedded in its items. It grows by one bucket per item (linear
 * hashing, Litwin 1980), so no insertion waits for a rehash of all items. It never shrinks. A zeroed table is empty.
 *
 * The table knows no keys. To find an item, the owner walks hash_table_chain and compares its own fields.
 *
 * Invariants
 *  1. The buckets 0 .. round + split - 1 are in use. `round` is a power of two, or 0 while there are no buckets.
 *  2. The bucket of an item is its hash modulo `round`. If that bucket is below `split`, it is the hash modulo 2 *
 *     round.
 */
#ifndef HOLDFAST_HASH_TABLE_H
#define HOLDFAST_HASH_TABLE_H

#include "base.h"

/* The first member of each item, so that a pointer to the link is a pointer to the item. */
struct hash_link {
    struct hash_link *next;
};

struct hash_table {
    struct hash_link **buckets;
    size_t capacity, round, split;
    size_t count; /* of items */
};

/* A position in a walk over all items. A zeroed cursor is before the first one. */
struct hash_cursor {
    size_t bucket; /* the next one to look at */
    struct hash_link *next;
};

/* Returns the hash of an item. It must not change while the item is in the table. */
typedef uint64_t hash_fn(const struct hash_link *item);

/* Gives a zeroed table its first buckets. hash_table_add does that if the owner has not. */
void hash_table_make_buckets(struct hash_table *t);

/* The bucket for this hash. The table must have buckets. */
static inline struct hash_link **hash_table_bucket(const struct hash_table *t, uint64_t hash)
{
    size_t at = (size_t)hash & (t->round - 1);
    return &t->buckets[at < t->split ? (size_t)hash & (2 * t->round - 1) : at];
}

/* The first link of the chain that has all items with this hash, among others. NULL: the chain is empty. */
static inline struct hash_link *hash_table_chain(const struct hash_table *t, uint64_t hash)
{
    return t->round != 0 ? *hash_table_bucket(t, hash) : NULL;
}

/* For hash_table_add: adds a bucket by splitting one. It is inline so that the calls of hash_of are, too. */
static inline void hash_table_split(struct hash_table *t, hash_fn *hash_of)
{
    size_t added = t->round + t->split;
    ARRAY_RESERVE(t->buckets, t->capacity, added + 1);
    struct hash_link *link = t->buckets[t->split];
    t->buckets[t->split] = NULL;
    t->buckets[added] = NULL;
    t->split++;
    while (link != NULL) {
        struct hash_link *next = link->next;
        struct hash_link **bucket = hash_table_bucket(t, hash_of(link));
        link->next = *bucket;
        *bucket = link;
        link = next;
    }
    if (t->split == t->round) {
        t->round *= 2;
        t->split = 0;
    }
}

/* Adds an item that is in no table. The table borrows it until it is removed. */
static inline void hash_table_add(struct hash_table *t, struct hash_link *item, hash_fn *hash_of)
{
    if (t->count >= t->round + t->split) {
        if (t->round == 0) {
            hash_table_make_buckets(t);
        } else {
            hash_table_split(t, hash_of);
        }
    }
    struct hash_link **bucket = hash_table_bucket(t, hash_of(item));
    item->next = *bucket;
    *bucket = item;
    t->count++;
}

/* Removes an item that is in the table. */
static inline void hash_table_remove(struct hash_table *t, const struct hash_link *item, hash_fn *hash_of)
{
    struct hash_link **at = hash_table_bucket(t, hash_of(item));
    while (*at != item) {
        ASSERT(*at != NULL);
        at = &(*at)->next;
    }
    *at = item->next;
    t->count--;
}

/* Returns the next item, or NULL at the end. The caller may remove and free that item, but may not change the table
 * otherwise. */
void *hash_table_next(const struct hash_table *t, struct hash_cursor *cursor);
/* Frees the buckets, and calls free_item for each item unless it is NULL. The table is empty afterwards. */
void hash_table_free(struct hash_table *t, void (*free_item)(void *item));
/* Asserts the invariants; walks everything. */
void hash_table_check(const struct hash_table *t, hash_fn *hash_of);

#endif
