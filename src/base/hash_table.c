/* SPDX-License-Identifier: Apache-2.0 */
/* hash_table.c: see hash_table.h. */
#include "hash_table.h"

#define BUCKETS_FIRST 16 /* a power of two */

void hash_table_make_buckets(struct hash_table *t)
{
    ASSERT(t->round == 0);
    t->capacity = t->round = BUCKETS_FIRST;
    t->buckets = mem_zalloc(t->capacity * sizeof(struct hash_link *));
}

void *hash_table_next(const struct hash_table *t, struct hash_cursor *cursor)
{
    struct hash_link *item = cursor->next;
    while (item == NULL && cursor->bucket < t->round + t->split) {
        item = t->buckets[cursor->bucket++];
    }
    cursor->next = item != NULL ? item->next : NULL;
    return item;
}

void hash_table_free(struct hash_table *t, void (*free_item)(void *item))
{
    struct hash_cursor cursor = {0};
    for (void *item; free_item != NULL && (item = hash_table_next(t, &cursor)) != NULL;) {
        free_item(item);
    }
    mem_free(t->buckets);
    *t = (struct hash_table){0};
}

void hash_table_check(const struct hash_table *t, hash_fn *hash_of)
{
    struct hash_cursor cursor = {0};
    size_t count = 0;
    for (const struct hash_link *item; (item = hash_table_next(t, &cursor)) != NULL; count++) {
        ASSERT(hash_table_bucket(t, hash_of(item)) == &t->buckets[cursor.bucket - 1]);
    }
    ASSERT(count == t->count);
}
