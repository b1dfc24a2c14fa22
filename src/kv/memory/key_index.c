/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_index.c: the insert-only B+-tree of key_index.h. An insertion remembers its path down and splits full pages on
 * the way back up. When keys arrive in order, the rightmost page stays full instead of being halved, so that ascending
 * insertion wastes nothing. Any other page is halved, so that no order of keys leaves many pages with one entry.
 *
 * The keys lie far apart in memory, so a comparison with one misses the processor's caches. So a page keeps a prefix
 * that all its keys have, and the next eight bytes of each key as a number, its head. These decide most comparisons.
 */
#include "key_index.h"

#include <endian.h>
#include <string.h>

#define KEY_INDEX_FANOUT     64
#define KEY_INDEX_PREFIX_MAX 112
#define KEY_INDEX_HEIGHT_MAX 16 /* at least 2^16 pages of leaves even if every split is the worst */

struct key_index_entry {
    struct view key;
    void *item; /* in a leaf: the item; in an inner page: the child page */
};

struct key_index_page {
    uint32_t count;
    uint32_t prefix_size;
    uint8_t prefix[KEY_INDEX_PREFIX_MAX];
    struct key_index_page *next; /* the page to the right on the same level */
    uint64_t heads[KEY_INDEX_FANOUT];
    struct key_index_entry entries[KEY_INDEX_FANOUT];
};

static struct key_index_page *page_create(struct key_index *x)
{
    struct key_index_page *page = arena_alloc(&x->pages, sizeof(*page));
    page->count = 0;
    page->prefix_size = 0;
    page->next = NULL;
    return page;
}

static struct view prefix_of(const struct key_index_page *page)
{
    return view_of(page->prefix, page->prefix_size);
}

static bool has_prefix(const struct key_index_page *page, struct view key)
{
    return key.size >= page->prefix_size && view_equal(view_of(key.data, page->prefix_size), prefix_of(page));
}

/* Bytes behind the end of the key count as 0. */
static uint64_t head_of(const struct key_index_page *page, struct view key)
{
    uint64_t head = 0;
    if (key.size <= page->prefix_size) {
        return 0;
    }
    if (key.size < sizeof(head)) {
        memcpy(&head, key.data + page->prefix_size, key.size - page->prefix_size);
        return be64toh(head);
    }
    size_t at = MIN(page->prefix_size, key.size - sizeof(head));
    memcpy(&head, key.data + at, sizeof(head));
    return be64toh(head) << 8 * (page->prefix_size - at);
}

/* Takes the longest prefix, and computes all heads for it. */
static void page_choose_prefix(struct key_index_page *page)
{
    struct view prefix = page->entries[0].key;
    uint8_t *room = page->prefix;
    prefix.size = MIN(prefix.size, KEY_INDEX_PREFIX_MAX);
    for (uint32_t i = 1; i < page->count; i++) {
        prefix.size = view_shared(prefix, page->entries[i].key);
    }
    page->prefix_size = (uint32_t)view_put(&room, prefix).size;
    for (uint32_t i = 0; i < page->count; i++) {
        page->heads[i] = head_of(page, page->entries[i].key);
    }
}

/* After a split. To choose a prefix reads all keys, so it is done only if two heads are equal. */
static void page_sharpen(struct key_index_page *page)
{
    for (uint32_t i = 1; i < page->count; i++) {
        if (page->heads[i - 1] == page->heads[i]) {
            page_choose_prefix(page);
            return;
        }
    }
}

/* The first entry from `low` on that is not less than the key. *equal: it has this key. */
static uint32_t page_search(const struct key_index_page *page, uint32_t low, struct view key, bool *equal)
{
    uint32_t high = page->count;
    *equal = false;
    if (!has_prefix(page, key)) {
        return view_compare(key, prefix_of(page)) < 0 ? low : high;
    }
    uint64_t head = head_of(page, key);
    for (uint32_t left = high - low; left > 0; left /= 2) { /* no branch depends on a head, so none is mispredicted */
        low += (left - left / 2) * (page->heads[low + left / 2] < head ? 1U : 0U);
    }
    for (high = low; high < page->count && page->heads[high] == head;) {
        high++;
    }
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = view_compare(page->entries[middle].key, key);
        *equal = *equal || order == 0;
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* The child that covers the key: the last one whose least key is at or before it. */
static uint32_t inner_child(const struct key_index_page *page, struct view key)
{
    bool equal = false;
    uint32_t at = page_search(page, 1, key, &equal);
    return equal ? at : at - 1;
}

static void page_put(struct key_index_page *page, uint32_t at, struct key_index_entry entry)
{
    memmove(&page->entries[at + 1], &page->entries[at], (page->count - at) * sizeof(page->entries[0]));
    memmove(&page->heads[at + 1], &page->heads[at], (page->count - at) * sizeof(page->heads[0]));
    page->heads[at] = head_of(page, entry.key);
    page->entries[at] = entry;
    page->count++;
    if (page->count == 1 || !has_prefix(page, entry.key)) {
        page_choose_prefix(page);
    }
}

/* Adds the entry to a full page by splitting it. Returns the new page to its right. */
static struct key_index_page *page_split(struct key_index *x, struct key_index_page *page, uint32_t at,
                                         struct key_index_entry entry)
{
    struct key_index_page *right = page_create(x);
    bool rightmost = at == KEY_INDEX_FANOUT && page->next == NULL;
    uint32_t keep = rightmost ? KEY_INDEX_FANOUT : KEY_INDEX_FANOUT / 2;
    right->count = KEY_INDEX_FANOUT - keep;
    memcpy(right->entries, &page->entries[keep], right->count * sizeof(page->entries[0]));
    memcpy(right->heads, &page->heads[keep], right->count * sizeof(page->heads[0]));
    memcpy(right->prefix, page->prefix, page->prefix_size);
    right->prefix_size = page->prefix_size;
    page->count = keep;
    right->next = page->next;
    page->next = right;
    if (at < keep) {
        page_put(page, at, entry);
    } else {
        page_put(right, at - keep, entry);
    }
    page_sharpen(page);
    page_sharpen(right);
    return right;
}

void key_index_insert(struct key_index *x, struct view key, void *item)
{
    struct key_index_page *path[KEY_INDEX_HEIGHT_MAX];
    uint32_t places[KEY_INDEX_HEIGHT_MAX];

    if (x->root == NULL) {
        x->root = page_create(x);
        x->height = 1;
    }
    ASSERT(x->height < KEY_INDEX_HEIGHT_MAX);
    struct key_index_page *page = x->root;
    for (uint32_t level = 0; level + 1 < x->height; level++) {
        path[level] = page;
        places[level] = inner_child(page, key);
        page = page->entries[places[level]].item;
    }
    uint32_t level = x->height - 1;
    path[level] = page;
    bool equal = false;
    places[level] = page_search(page, 0, key, &equal);
    ASSERT(!equal);
    x->count++;

    struct key_index_entry entry = {.key = key, .item = item};
    for (;;) {
        if (path[level]->count < KEY_INDEX_FANOUT) {
            page_put(path[level], places[level], entry);
            return;
        }
        struct key_index_page *right = page_split(x, path[level], places[level], entry);
        entry = (struct key_index_entry){.key = right->entries[0].key, .item = right};
        if (level == 0) {
            break;
        }
        level--;
        places[level]++; /* the new child is to the right of the one that was split */
    }
    struct key_index_page *root = page_create(x);
    page_put(root, 0, (struct key_index_entry){.key = x->root->entries[0].key, .item = x->root});
    page_put(root, 1, entry);
    x->root = root;
    x->height++;
}

struct key_index_cursor key_index_seek(const struct key_index *x, struct view key)
{
    struct key_index_cursor c = {.leaf = x->root};
    if (x->root == NULL) {
        return c;
    }
    for (uint32_t level = 0; level + 1 < x->height; level++) {
        c.leaf = c.leaf->entries[inner_child(c.leaf, key)].item;
    }
    bool equal = false;
    c.at = page_search(c.leaf, 0, key, &equal);
    if (c.at == c.leaf->count) {
        c.leaf = c.leaf->next;
        c.at = 0;
    }
    return c;
}

void *key_index_get(const struct key_index_cursor *c, struct view *key)
{
    if (c->leaf == NULL) {
        return NULL;
    }
    *key = c->leaf->entries[c->at].key;
    return c->leaf->entries[c->at].item;
}

void key_index_next(struct key_index_cursor *c)
{
    ASSERT(c->leaf != NULL);
    c->at++;
    if (c->at == c->leaf->count) {
        c->leaf = c->leaf->next;
        c->at = 0;
    }
}

size_t key_index_take(struct key_index_cursor *c, size_t most, void *items[KV_PREFETCH_MAX], size_t item_size)
{
    size_t count = 0;
    struct view key;
    while (count < most && count < KV_PREFETCH_MAX && (items[count] = key_index_get(c, &key)) != NULL) {
        mem_prefetch(items[count++], item_size);
        mem_prefetch(key.data, 1);
        key_index_next(c);
    }
    return count;
}

void key_index_prefetch(const struct key_index *x, const struct key_set *set, void *items[KV_PREFETCH_MAX])
{
    const struct key_index_entry *found[KV_PREFETCH_MAX];
    for (size_t i = 0; i < set->count; i++) {
        items[i] = x->root;
    }
    for (uint32_t level = 0; level < x->height; level++) {
        bool leaf = level + 1 == x->height;
        for (size_t i = 0; i < set->count; i++) {
            const struct key_index_page *page = items[i];
            ASSERT(page != NULL);
            bool equal = false;
            uint32_t at = leaf ? page_search(page, 0, set->keys[i], &equal) : inner_child(page, set->keys[i]);
            found[i] = at < page->count ? &page->entries[at] : NULL;
            mem_prefetch(&page->entries[at], 1);
        }
        for (size_t i = 0; i < set->count; i++) {
            items[i] = found[i] != NULL ? found[i]->item : NULL;
            mem_prefetch(items[i], leaf ? 0 : offsetof(struct key_index_page, entries));
        }
    }
}

void key_index_free(struct key_index *x)
{
    arena_free(&x->pages);
    *x = (struct key_index){0};
}

void key_index_check(const struct key_index *x)
{
    struct key_index_cursor c = key_index_seek(x, view_of(NULL, 0));
    struct view last = {0};
    struct view key = {0};
    size_t count = 0;
    while (key_index_get(&c, &key) != NULL) {
        ASSERT(count == 0 || view_compare(last, key) < 0);
        struct key_index_cursor found = key_index_seek(x, key);
        ASSERT(found.leaf == c.leaf);
        ASSERT(found.at == c.at);
        last = key;
        count++;
        key_index_next(&c);
    }
    ASSERT(count == x->count);
}
