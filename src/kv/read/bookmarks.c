/* SPDX-License-Identifier: Apache-2.0 */
/* bookmarks.c: see bookmarks.h. */
#include "bookmarks.h"

#include <string.h>

struct bookmarks {
    struct bookmark items[BOOKMARKS_MAX];
    size_t count;
};

static struct view end_of(struct key_range range)
{
    return range.unbounded ? view_of(NULL, 0) : range.end;
}

const struct bookmark *bookmarks_find(const struct kv *kv, struct key_range range, int64_t revision)
{
    const struct bookmark *first = NULL;
    for (size_t i = 0; kv->bookmarks != NULL && i < kv->bookmarks->count; i++) {
        const struct bookmark *b = &kv->bookmarks->items[i];
        struct view from = bytes_view(&b->from);
        if (b->revision != revision || !view_equal(bytes_view(&b->end), end_of(range)) ||
            view_compare(from, range.start) < 0) {
            continue;
        }
        if (first == NULL || view_compare(from, bytes_view(&first->from)) < 0) {
            first = b;
        }
    }
    return first;
}

static void remove_at(struct bookmarks *all, size_t at)
{
    ASSERT(at < all->count);
    bytes_free(&all->items[at].from);
    bytes_free(&all->items[at].end);
    all->count--;
    memmove(&all->items[at], &all->items[at + 1], (all->count - at) * sizeof(all->items[0]));
}

void bookmarks_leave(struct kv *kv, struct key_range range, int64_t revision, struct view from, uint64_t live)
{
    ASSERT(!range.single);
    if (revision >= kv->revision || from.size + end_of(range).size > BOOKMARK_BYTES_MAX) {
        return;
    }
    if (kv->bookmarks == NULL) {
        kv->bookmarks = mem_zalloc(sizeof(*kv->bookmarks));
    }
    struct bookmarks *all = kv->bookmarks;
    const struct bookmark *passed = bookmarks_find(kv, range, revision);
    if (passed != NULL && view_compare(bytes_view(&passed->from), from) <= 0) {
        remove_at(all, (size_t)(passed - all->items));
    } else if (all->count == BOOKMARKS_MAX) {
        remove_at(all, all->count - 1);
    }
    memmove(&all->items[1], &all->items[0], all->count * sizeof(all->items[0]));
    all->items[0] = (struct bookmark){
        .revision = revision, .from = bytes_copy(from), .end = bytes_copy(end_of(range)), .live = live};
    all->count++;
}

void bookmarks_forget(struct kv *kv)
{
    while (kv->bookmarks != NULL && kv->bookmarks->count > 0) {
        remove_at(kv->bookmarks, kv->bookmarks->count - 1);
    }
    mem_free(kv->bookmarks);
    kv->bookmarks = NULL;
}
