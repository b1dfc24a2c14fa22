/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_index.c: see watch_index.h. The tree is an AVL tree. Its recursions are as deep as the tree is high, less than
 * 1.45 log2(n).
 */
#include "watch_index.h"

#include <string.h>

/* ---- ranges ---------------------------------------------------------------------------------------- */

static bool is_unbounded(struct view range_end)
{
    return range_end.size == 1 && range_end.data[0] == 0;
}

bool watch_range_is_empty(struct view key, struct view range_end)
{
    return range_end.size > 0 && !is_unbounded(range_end) && view_compare(key, range_end) >= 0;
}

static struct view place_start(const struct watch_place *p)
{
    return view_of(p->bytes, p->start_size);
}

static struct view place_end(const struct watch_place *p)
{
    return view_of(p->bytes + p->start_size, p->end_size);
}

/* Compares the ends of two places. An unbounded end is the greatest. */
static int ends_compare(const struct watch_place *a, const struct watch_place *b)
{
    if (a->unbounded || b->unbounded) {
        return (int)a->unbounded - (int)b->unbounded;
    }
    return view_compare(place_end(a), place_end(b));
}

static int ranges_compare(const struct watch_place *a, const struct watch_place *b)
{
    int order = view_compare(place_start(a), place_start(b));
    return order != 0 ? order : ends_compare(a, b);
}

static bool ends_behind(const struct watch_place *p, struct view key)
{
    return p->unbounded || view_compare(key, place_end(p)) < 0;
}

static struct watch_place *place_create(struct view key, struct view range_end)
{
    struct watch_place *p = mem_zalloc(sizeof(*p) + key.size + range_end.size);
    p->start_size = (uint32_t)key.size;
    p->end_size = (uint32_t)range_end.size;
    p->single = range_end.size == 0;
    p->unbounded = is_unbounded(range_end);
    p->height = 1;
    p->greatest_end = p;
    if (key.size > 0) {
        memcpy(p->bytes, key.data, key.size);
    }
    if (range_end.size > 0) {
        memcpy(p->bytes + key.size, range_end.data, range_end.size);
    }
    return p;
}

/* ---- the tree -------------------------------------------------------------------------------------- */

static int height_of(const struct watch_place *p)
{
    return p != NULL ? p->height : 0;
}

static void take_greater_end(struct watch_place *p, const struct watch_place *child)
{
    if (child != NULL && ends_compare(child->greatest_end, p->greatest_end) > 0) {
        p->greatest_end = child->greatest_end;
    }
}

static void update(struct watch_place *p)
{
    int left = height_of(p->left);
    int right = height_of(p->right);
    p->height = 1 + MAX(left, right);
    p->greatest_end = p;
    take_greater_end(p, p->left);
    take_greater_end(p, p->right);
}

static struct watch_place *rotate_right(struct watch_place *p)
{
    struct watch_place *top = p->left;
    p->left = top->right;
    top->right = p;
    update(p);
    update(top);
    return top;
}

static struct watch_place *rotate_left(struct watch_place *p)
{
    struct watch_place *top = p->right;
    p->right = top->left;
    top->left = p;
    update(p);
    update(top);
    return top;
}

/* Returns the subtree's new root after a child has grown or shrunk by one level. */
static struct watch_place *balance(struct watch_place *p)
{
    int lean = height_of(p->left) - height_of(p->right);
    if (lean > 1) {
        if (height_of(p->left->left) < height_of(p->left->right)) {
            p->left = rotate_left(p->left);
        }
        return rotate_right(p);
    }
    if (lean < -1) {
        if (height_of(p->right->right) < height_of(p->right->left)) {
            p->right = rotate_right(p->right);
        }
        return rotate_left(p);
    }
    update(p);
    return p;
}

/* Adds `added` to the subtree. If a place with the same range exists, *found is that place. */
static struct watch_place *tree_add(struct watch_place *p, struct watch_place *added, struct watch_place **found)
{
    if (p == NULL) {
        *found = added;
        return added;
    }
    int order = ranges_compare(added, p);
    if (order == 0) {
        *found = p;
        return p;
    }
    if (order < 0) {
        p->left = tree_add(p->left, added, found);
    } else {
        p->right = tree_add(p->right, added, found);
    }
    return balance(p);
}

/* Removes the least place from a subtree that is not empty. */
static struct watch_place *tree_take_least(struct watch_place *p, struct watch_place **least)
{
    if (p->left == NULL) {
        *least = p;
        return p->right;
    }
    p->left = tree_take_least(p->left, least);
    return balance(p);
}

static struct watch_place *tree_remove(struct watch_place *p, const struct watch_place *removed)
{
    ASSERT(p != NULL);
    int order = ranges_compare(removed, p);
    if (order < 0) {
        p->left = tree_remove(p->left, removed);
        return balance(p);
    }
    if (order > 0) {
        p->right = tree_remove(p->right, removed);
        return balance(p);
    }
    ASSERT(p == removed);
    if (p->right == NULL) {
        return p->left;
    }
    struct watch_place *heir = NULL;
    struct watch_place *right = tree_take_least(p->right, &heir);
    heir->left = p->left;
    heir->right = right;
    return balance(heir);
}

static void matches_add(struct watch_matches *out, struct watch_place *p)
{
    ARRAY_RESERVE(out->items, out->capacity, out->count + 1);
    out->items[out->count++] = p;
}

static void tree_match(struct watch_place *p, struct view key, struct watch_matches *out)
{
    while (p != NULL && ends_behind(p->greatest_end, key)) {
        tree_match(p->left, key, out);
        if (view_compare(place_start(p), key) > 0) {
            return; /* all places to the right also start after the key */
        }
        if (ends_behind(p, key)) {
            matches_add(out, p);
        }
        p = p->right;
    }
}

/* ---- the hash -------------------------------------------------------------------------------------- */

static uint64_t hash_of_place(const struct hash_link *link)
{
    return ((const struct watch_place *)link)->hash;
}

static struct watch_place *single_find(const struct watch_index *x, struct view key, uint64_t hash)
{
    struct watch_place *p = (struct watch_place *)hash_table_chain(&x->singles, hash);
    while (p != NULL && (p->hash != hash || !view_equal(place_start(p), key))) {
        p = (struct watch_place *)p->link.next;
    }
    return p;
}

static struct watch_place *single_add(struct watch_index *x, struct view key)
{
    uint64_t hash = checksum64(key);
    struct watch_place *p = single_find(x, key, hash);
    if (p == NULL) {
        p = place_create(key, (struct view){0});
        p->hash = hash;
        hash_table_add(&x->singles, &p->link, hash_of_place);
        x->empty_buckets = 0;
    }
    return p;
}

/* ---- entries --------------------------------------------------------------------------------------- */

static struct watch_place *range_add(struct watch_index *x, struct view key, struct view range_end)
{
    struct watch_place *added = place_create(key, range_end);
    struct watch_place *found = NULL;
    x->root = tree_add(x->root, added, &found);
    if (found != added) {
        mem_free(added);
    } else {
        x->range_count++;
    }
    return found;
}

void watch_index_add(struct watch_index *x, struct watch_entry *e, struct view key, struct view range_end)
{
    ASSERT(e->place == NULL);
    ASSERT(!watch_range_is_empty(key, range_end));
    struct watch_place *p = range_end.size == 0 ? single_add(x, key) : range_add(x, key, range_end);
    e->place = p;
    LIST_INSERT_HEAD(&p->entries, e, of_place);
    x->entry_count++;
}

void watch_index_remove(struct watch_index *x, struct watch_entry *e)
{
    struct watch_place *p = e->place;
    ASSERT(p != NULL);
    LIST_REMOVE(e, of_place);
    *e = (struct watch_entry){0};
    x->entry_count--;
    if (!LIST_EMPTY(&p->entries)) {
        return;
    }
    if (p->single) {
        hash_table_remove(&x->singles, &p->link, hash_of_place);
    } else {
        x->root = tree_remove(x->root, p);
        x->range_count--;
    }
    mem_free(p);
}

/* Callers empty an index with this function, so it does not look at the same empty buckets again. */
struct watch_entry *watch_index_any(struct watch_index *x)
{
    const struct watch_place *p = x->root;
    if (p == NULL && x->singles.count > 0) {
        struct hash_cursor cursor = {.bucket = x->empty_buckets};
        p = hash_table_next(&x->singles, &cursor);
        x->empty_buckets = cursor.bucket - 1;
    }
    return p != NULL ? LIST_FIRST(&p->entries) : NULL;
}

void watch_index_match(const struct watch_index *x, struct view key, struct watch_matches *out)
{
    out->count = 0;
    if (x->singles.count > 0) {
        struct watch_place *p = single_find(x, key, checksum64(key));
        if (p != NULL) {
            matches_add(out, p);
        }
    }
    tree_match(x->root, key, out);
}

static void tree_free(struct watch_place *p)
{
    if (p != NULL) {
        tree_free(p->left);
        tree_free(p->right);
        mem_free(p);
    }
}

void watch_index_free(struct watch_index *x)
{
    tree_free(x->root);
    hash_table_free(&x->singles, mem_free);
    *x = (struct watch_index){0};
}

/* ---- invariants ------------------------------------------------------------------------------------ */

static size_t place_check(const struct watch_place *p)
{
    size_t count = 0;
    const struct watch_entry *e = NULL;
    ASSERT(!LIST_EMPTY(&p->entries));
    LIST_FOREACH (e, &p->entries, of_place) {
        ASSERT(e->place == p);
        ASSERT(*e->of_place.le_prev == e);
        count++;
    }
    return count;
}

/* *previous: the place before this subtree in order. */
static size_t tree_check(const struct watch_place *p, const struct watch_place **previous, size_t *place_count)
{
    if (p == NULL) {
        return 0;
    }
    int lean = height_of(p->left) - height_of(p->right);
    ASSERT(lean >= -1);
    ASSERT(lean <= 1);
    ASSERT(!p->single);
    size_t entries = tree_check(p->left, previous, place_count);
    ASSERT(*previous == NULL || ranges_compare(*previous, p) < 0);
    *previous = p;
    (*place_count)++;
    entries += place_check(p);
    entries += tree_check(p->right, previous, place_count);
    ASSERT(ends_compare(p->greatest_end, p) >= 0);
    ASSERT(p->left == NULL || ends_compare(p->greatest_end, p->left->greatest_end) >= 0);
    ASSERT(p->right == NULL || ends_compare(p->greatest_end, p->right->greatest_end) >= 0);
    ASSERT(p->greatest_end == p || (p->left != NULL && p->greatest_end == p->left->greatest_end) ||
           (p->right != NULL && p->greatest_end == p->right->greatest_end));
    return entries;
}

void watch_index_check(const struct watch_index *x)
{
    const struct watch_place *previous = NULL;
    size_t places = 0;
    size_t entries = tree_check(x->root, &previous, &places);
    ASSERT(places == x->range_count);
    hash_table_check(&x->singles, hash_of_place);
    struct hash_cursor cursor = {0};
    for (const struct watch_place *p; (p = hash_table_next(&x->singles, &cursor)) != NULL;) {
        ASSERT(p->single);
        ASSERT(cursor.bucket > x->empty_buckets);
        entries += place_check(p);
    }
    ASSERT(entries == x->entry_count);
}
