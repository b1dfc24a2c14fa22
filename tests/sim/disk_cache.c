/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disk_cache.c: the time that reads take. See struct disk_cache in disk.h.
 *
 * Eviction approximates LRU without a list: a page is gone once the disk has brought in `pages` others since its last
 * use. Only time is modeled, so a read returns the same bytes whether or not they are cached.
 */
#include "disk_model.h"

#include <string.h>

#define PAGE_BYTES 4096

static struct disk_page *page_at(struct disk_inode *inode, uint64_t number)
{
    size_t before = inode->page_capacity;
    ARRAY_RESERVE(inode->pages, inode->page_capacity, (size_t)number + 1);
    memset(inode->pages + before, 0, (inode->page_capacity - before) * sizeof(*inode->pages));
    return &inode->pages[number];
}

/* It may still be being read. */
static bool is_present(const struct disk_unit *unit, const struct disk_page *page)
{
    return page->used_at != 0 && unit->pages_loaded - page->used_at < unit->cache.pages;
}

/* The pages of the range that are within the file. None if the cache does not apply. */
static void pages_of(const struct disk_handle *h, uint64_t offset, uint64_t size, uint64_t *first, uint64_t *end)
{
    bool applies = h->unit->cache.pages > 0 && h->disk->hooks.is_in_handler();
    uint64_t until = applies ? MIN(offset + size, (uint64_t)h->inode->seen.size) : 0;
    *first = offset / PAGE_BYTES;
    *end = until > offset ? (until + PAGE_BYTES - 1) / PAGE_BYTES : 0;
}

static uint64_t now_of(const struct disk_handle *h)
{
    return h->disk->hooks.now_us(h->disk->hooks.context);
}

/* Returns when the read finishes. It takes the first free time slot. A handler that waits for several reads runs ahead
 * of the others in virtual time, and must leave them the slots between its own. */
static uint64_t queue_read(const struct disk_handle *h)
{
    struct disk_unit *unit = h->unit;
    uint64_t slot_us = MAX(unit->cache.between_reads_us, UINT64_C(1));
    uint64_t slot = now_of(h) / slot_us;
    while (unit->read_slots[slot % DISK_READ_SLOTS] == slot) {
        slot++;
    }
    unit->read_slots[slot % DISK_READ_SLOTS] = slot;
    h->disk->figures.reads++;
    return MAX(now_of(h), slot * slot_us) + unit->cache.read_us;
}

uint64_t disk_cache_fetch(struct disk_handle *h, uint64_t offset, uint64_t size)
{
    uint64_t first = 0, end = 0, read_ends_us = 0, ready_us = 0;
    pages_of(h, offset, size, &first, &end);
    for (uint64_t number = first; number < end; number++) {
        struct disk_page *page = page_at(h->inode, number);
        if (!is_present(h->unit, page)) {
            read_ends_us = read_ends_us != 0 ? read_ends_us : queue_read(h);
            page->ready_us = read_ends_us;
            h->unit->pages_loaded++;
        }
        page->used_at = h->unit->pages_loaded;
        ready_us = MAX(ready_us, page->ready_us);
    }
    return ready_us > now_of(h) ? ready_us - now_of(h) : 0;
}

bool disk_cache_lacks(struct disk_handle *h, uint64_t offset, uint64_t size)
{
    uint64_t first = 0, end = 0;
    pages_of(h, offset, size, &first, &end);
    for (uint64_t number = first; number < end; number++) {
        const struct disk_page *page = page_at(h->inode, number);
        if (!is_present(h->unit, page) || page->ready_us > now_of(h)) {
            return true;
        }
    }
    return false;
}

void disk_cache_write(struct disk_handle *h, uint64_t offset, uint64_t size)
{
    uint64_t first = 0, end = 0;
    pages_of(h, offset, size, &first, &end);
    for (uint64_t number = first; number < end; number++) {
        struct disk_page *page = page_at(h->inode, number);
        h->unit->pages_loaded += is_present(h->unit, page) ? 0 : 1;
        *page = (struct disk_page){.used_at = h->unit->pages_loaded};
    }
}

void disk_cache_drop(struct disk_handle *h, uint64_t offset, uint64_t size)
{
    uint64_t first = 0, end = 0;
    pages_of(h, offset, size, &first, &end);
    for (uint64_t number = first; number < end; number++) {
        *page_at(h->inode, number) = (struct disk_page){0};
    }
}

void disk_set_cache(struct disk *d, size_t node, const struct disk_cache *cache)
{
    ASSERT(node < DISK_NODES_MAX);
    d->units[node].cache = *cache;
    d->units[node].pages_loaded += cache->pages;
}
