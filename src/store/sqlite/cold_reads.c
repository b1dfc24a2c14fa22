/* SPDX-License-Identifier: Apache-2.0 */
/* cold_reads.c: see cold_reads.h. sqlite.org/fileformat2.html describes the pages, which count from 1. */
#include "cold_reads.h"

#include "btree_page.h"
#include "vfs_shim.h"

#define CAREFUL_READS       1024                          /* after a miss */
#define GAP_BYTES_MAX       (UINT64_C(4) * DB_PAGE_BYTES) /* reading such a gap is cheaper than a second read */
#define OVERFLOW_NEAR       8 /* a leaf brings along its overflow pages within this distance */
#define OVERFLOW_AHEAD      64
#define LEAVES_AHEAD_MAX    32
#define GUESSED_EXTENTS_MAX (LEAVES_AHEAD_MAX + 4)

/* What to fetch for one miss. The first extent has the page that was missed. */
struct guess {
    struct extent items[GUESSED_EXTENTS_MAX];
    size_t count, count_max;
    struct page_cache *database;
};

/* On some kernels a failed attempt starts a read of just that page, outside of any limit. Asking first avoids that,
 * but costs system calls, so it is done only while misses are frequent. */
static int try_read(const struct cold_reads *c, struct page_cache *cache, void *out, int size, uint64_t offset)
{
    bool is_careful = c->hits_until_warm > COLD_HITS_UNTIL_WARM - CAREFUL_READS;
    if (is_careful && page_cache_lacks(cache, offset, (uint64_t)size)) {
        sqlite3_int64 file_bytes = 0;
        int rc = cache->file->pMethods->xFileSize(cache->file, &file_bytes);
        if (rc == SQLITE_OK && offset + (uint64_t)size <= (uint64_t)file_bytes) {
            return PAGE_CACHE_MISS;
        }
    }
    return page_cache_try_read(cache, out, size, offset);
}

/* Extends one of the extents so that it covers `added`. False: none is near enough. */
static bool join(struct extent *items, size_t count, struct extent added)
{
    for (size_t i = 0; i < count; i++) {
        struct extent *e = &items[i];
        uint64_t offset = MIN(e->offset, added.offset);
        uint64_t size = MAX(e->offset + e->size, added.offset + added.size) - offset;
        if (e->in_wal == added.in_wal && size <= EXTENT_BYTES_MAX && size <= GAP_BYTES_MAX + e->size + added.size) {
            e->offset = offset;
            e->size = (uint32_t)size;
            return true;
        }
    }
    return false;
}

/* ---- guessing -------------------------------------------------------------------------------------- */

static void add_page(struct guess *g, uint64_t page)
{
    const struct extent added = {.offset = (page - 1) * DB_PAGE_BYTES, .size = DB_PAGE_BYTES};
    if (page != 0 && !join(g->items, g->count, added) && g->count < g->count_max) {
        g->items[g->count++] = added;
    }
}

/* Reads a page that a guess needs. If it is not cached, it is fetched for the next time. */
static bool peek(struct cold_reads *c, struct guess *g, uint64_t page, uint8_t *out)
{
    if (page == 0) {
        return false;
    }
    int rc = try_read(c, g->database, out, DB_PAGE_BYTES, (page - 1) * DB_PAGE_BYTES);
    if (rc == PAGE_CACHE_MISS) {
        add_page(g, page);
    }
    return rc == SQLITE_OK;
}

static void add_overflow(struct guess *g, const uint8_t *map, uint64_t map_page, uint64_t page)
{
    bool is_in_tree = btree_map_read(map, page).role == BTREE_CHILD;
    uint64_t first = is_in_tree ? page - MIN(page - map_page - 1, (uint64_t)OVERFLOW_NEAR) : page;
    uint64_t last = MIN(page + (is_in_tree ? OVERFLOW_NEAR : OVERFLOW_AHEAD), map_page + BTREE_MAP_ENTRIES);
    uint64_t chain_end = page;
    for (uint64_t other = first; other <= last; other++) {
        const struct btree_map_entry entry = btree_map_read(map, other);
        if ((entry.role == BTREE_FIRST_OVERFLOW && entry.parent == page) ||
            (entry.role == BTREE_LATER_OVERFLOW && entry.parent == chain_end)) {
            add_page(g, other);
            chain_end = other;
        }
    }
}

static void add_siblings(struct guess *g, const uint8_t *data, uint32_t number, uint64_t page, uint32_t wanted)
{
    struct btree_page parent;
    if (btree_page_read(data, number, &parent) != OK || parent.is_leaf) {
        return;
    }
    bool is_behind = false;
    for (size_t i = 0; i <= parent.cell_count && wanted > 0; i++) {
        struct btree_cell cell = {.child = parent.right_child};
        if (i < parent.cell_count && btree_cell_read(&parent, i, &cell) != OK) {
            return;
        }
        if (is_behind) {
            add_page(g, cell.child);
            wanted--;
        }
        is_behind = is_behind || cell.child == page;
    }
}

static void add_related(struct cold_reads *c, struct guess *g, uint64_t page)
{
    uint8_t map[DB_PAGE_BYTES], parent[BTREE_BUFFER_BYTES] = {0};
    uint64_t map_page = btree_map_page(page);
    if (map_page == page || !peek(c, g, map_page, map)) {
        return;
    }
    add_overflow(g, map, map_page, page);

    const struct btree_map_entry entry = btree_map_read(map, page);
    uint32_t leaves = c->on_miss == MISS_IS_NOTED ? MIN(c->scan_misses, (uint32_t)LEAVES_AHEAD_MAX) : LEAVES_AHEAD_MAX;
    if (c->is_scanning && entry.role == BTREE_CHILD && peek(c, g, entry.parent, parent)) {
        add_siblings(g, parent, entry.parent, page, leaves);
    }
}

/* ---- misses ---------------------------------------------------------------------------------------- */

static void note(struct cold_reads *c, struct extent added)
{
    struct extents *noted = &c->noted;
    if (cold_reads_are_full(c)) {
        return;
    }
    noted->bytes += added.size;
    if (!join(noted->items, noted->count, added)) {
        ARRAY_RESERVE(noted->items, noted->capacity, noted->count + 1);
        noted->items[noted->count++] = added;
    }
}

static void handle_miss(struct cold_reads *c, struct page_cache *cache, struct extent missed)
{
    bool is_noted = c->on_miss == MISS_IS_NOTED;
    struct guess g = {.items = {missed}, .count = 1, .count_max = is_noted ? GUESSED_EXTENTS_MAX : EXTENTS_IN_FLIGHT};
    if (!missed.in_wal) {
        g.database = cache;
        add_related(c, &g, missed.offset / DB_PAGE_BYTES + 1);
    }
    c->misses += g.count;
    for (size_t i = 0; i < g.count; i++) {
        if (is_noted) {
            note(c, g.items[i]);
        } else {
            page_cache_fetch(cache, g.items[i].offset, g.items[i].size);
        }
    }
}

int cold_reads_read(struct vfs_shim *s, sqlite3_file *file, void *out, int size, uint64_t offset)
{
    struct cold_reads *c = s->cold;
    bool is_wal = file == s->wal;
    struct page_cache *cache = is_wal ? &s->wal_cache : &s->database_cache;
    if (cache->file == NULL) {
        *cache = page_cache_of(file);
    }
    int rc = try_read(c, cache, out, size, offset);
    if (rc != PAGE_CACHE_MISS) {
        cold_reads_count_hit(c);
        return rc;
    }
    c->hits_until_warm = COLD_HITS_UNTIL_WARM;
    if (c->on_miss != MISS_IS_IGNORED) {
        handle_miss(c, cache, (struct extent){.offset = offset, .size = (uint32_t)size, .in_wal = is_wal});
    }
    return c->on_miss == MISS_WAITS ? file->pMethods->xRead(file, out, size, (sqlite3_int64)offset) : PAGE_CACHE_MISS;
}

void cold_reads_on_close(struct vfs_shim *s)
{
    s->database_cache.file = s->wal_cache.file = NULL;
    mem_free(s->cold->noted.items);
    s->cold->noted = (struct extents){0};
}
