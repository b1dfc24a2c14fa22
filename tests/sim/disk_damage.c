/* SPDX-License-Identifier: Apache-2.0 */
/* disk_damage.c: see disk_damage.h. The offsets are those of SQLite's file format. */
#include "disk_damage.h"

#include "disk_model.h"

#include <stdio.h>
#include <string.h>

#define PAGE           4096
#define FILE_HEADER    100
#define WAL_HEADER     32
#define FRAME_HEADER   24
#define FRAME          (FRAME_HEADER + PAGE)
#define SALTS          8
#define CHECKSUM_BYTES 4 /* at most, at the end of a row */

static size_t big_endian(const uint8_t *at, size_t size)
{
    size_t number = 0;
    for (size_t i = 0; i < size; i++) {
        number = number << 8 | at[i];
    }
    return number;
}

/* The offset after the last committed frame. *pages: the size of the database then; unchanged without such a frame. */
static size_t wal_end(const struct disk_inode *wal, size_t *pages)
{
    size_t end = WAL_HEADER;
    for (size_t at = WAL_HEADER; wal != NULL && at + FRAME <= wal->seen.size &&
                                 memcmp(wal->seen.data + at + 8, wal->seen.data + 16, SALTS) == 0;
         at += FRAME) {
        size_t commits = big_endian(wal->seen.data + at + 4, 4);
        *pages = commits != 0 ? commits : *pages;
        end = commits != 0 ? at + FRAME : end;
    }
    return end;
}

/* Opens a copy in memory of what a reader of the file sees. */
static sqlite3 *open_copy(const struct disk_inode *file, const struct disk_inode *wal)
{
    sqlite3 *copy = NULL;
    size_t pages = file->seen.size / PAGE, end = wal_end(wal, &pages);
    uint8_t *image = pages > 0 ? sqlite3_malloc64(pages * PAGE) : NULL;
    if (image == NULL) {
        return NULL;
    }
    memset(image, 0, pages * PAGE);
    if (file->seen.size > 0) {
        memcpy(image, file->seen.data, MIN(file->seen.size, pages * PAGE));
    }
    for (size_t at = WAL_HEADER; at < end; at += FRAME) {
        size_t page = big_endian(wal->seen.data + at, 4);
        if (page >= 1 && page <= pages) {
            memcpy(image + (page - 1) * PAGE, wal->seen.data + at + FRAME_HEADER, PAGE);
        }
    }
    image[18] = image[19] = 1; /* it has no WAL */
    int rc = sqlite3_open(":memory:", &copy);
    ASSERT(rc == SQLITE_OK);
    rc = sqlite3_deserialize(copy, "main", image, (sqlite3_int64)(pages * PAGE), (sqlite3_int64)(pages * PAGE),
                             SQLITE_DESERIALIZE_FREEONCLOSE | SQLITE_DESERIALIZE_READONLY);
    ASSERT(rc == SQLITE_OK);
    return copy;
}

/* A small tree is as likely as a large one. */
static bool choose_page(sqlite3 *copy, uint64_t *random, struct disk_damage *damage)
{
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(
        copy,
        "WITH RECURSIVE every(page) AS (SELECT 1 UNION ALL SELECT page + 1 FROM every, pragma_page_count WHERE page < page_count),"
        " pages AS MATERIALIZED (SELECT page, coalesce(replace(name, '_rows', ''), 'other') AS tree, ncell, path FROM every LEFT JOIN dbstat ON pageno = page),"
        " trees AS (SELECT DISTINCT tree FROM pages WHERE ?1 IN ('', tree) ORDER BY 1),"
        " chosen AS (SELECT * FROM pages WHERE (ncell > 0 OR NOT ?4)"
        "   AND tree = (SELECT tree FROM trees LIMIT 1 OFFSET ?2 % max((SELECT count(*) FROM trees), 1)) ORDER BY path DESC, page)"
        " SELECT page, tree FROM chosen, meta WHERE NOT lacks_checksums LIMIT 1 OFFSET ?3 % max((SELECT count(*) FROM chosen), 1)",
        -1, &s, NULL);
    (void)sqlite3_bind_text(s, 1, damage->tree, -1, SQLITE_TRANSIENT);
    (void)sqlite3_bind_int(s, 2, (int)random_below(random, INT32_MAX));
    (void)sqlite3_bind_int(s, 3, damage->harm == HARM_VALUES ? 0 : (int)random_below(random, INT32_MAX));
    (void)sqlite3_bind_int(s, 4, damage->harm == HARM_HIDE);
    bool found = rc == SQLITE_OK && sqlite3_step(s) == SQLITE_ROW;
    if (found) {
        damage->page = (uint32_t)sqlite3_column_int(s, 0);
        (void)snprintf(damage->tree, sizeof(damage->tree), "%s", (const char *)sqlite3_column_text(s, 1));
    }
    (void)sqlite3_finalize(s);
    return found;
}

/* Where the next cell begins. */
static size_t cell_end(const uint8_t *page, size_t pointers, size_t cells, size_t chosen)
{
    size_t cell = big_endian(page + pointers + 2 * chosen, 2), end = PAGE;
    for (size_t i = 0; i < cells; i++) {
        size_t other = big_endian(page + pointers + 2 * i, 2);
        end = other > cell ? MIN(other, end) : end;
    }
    return end;
}

/* Reads a varint of SQLite with at most eight bytes, and moves *at past it. */
static size_t take_varint(const uint8_t *page, size_t *at)
{
    size_t number = 0;
    do {
        number = number << 7 | (page[*at] & 0x7fU);
    } while ((page[(*at)++] & 0x80) != 0);
    return number;
}

/* The end of a small row in the leaf of a table. Unlike cell_end, it leaves out the room of deleted rows that follows. */
static size_t row_end(const uint8_t *page, size_t pointers, size_t chosen)
{
    size_t at = big_endian(page + pointers + 2 * chosen, 2);
    size_t size = take_varint(page, &at);
    (void)take_varint(page, &at); /* the rowid */
    ASSERT(at + size <= PAGE);
    return at + size;
}

/* A byte of the page's rows, or of its unused room. */
static size_t choose_byte(const uint8_t *page, size_t header, uint64_t *random)
{
    bool interior = page[header] == 2 || page[header] == 5, leaf = page[header] == 10 || page[header] == 13;
    size_t cells = big_endian(page + header + 3, 2);
    size_t pointers = header + (interior ? 12 : 8), first = pointers + 2 * cells;
    if ((!interior && !leaf) || first >= PAGE) {
        return (size_t)random_below(random, PAGE);
    }
    if (cells == 0 || (leaf && random_below(random, 4) == 0)) {
        return first + (size_t)random_below(random, PAGE - first);
    }
    size_t chosen = (size_t)random_below(random, cells), end = cell_end(page, pointers, cells, chosen);
    size_t cell = big_endian(page + pointers + 2 * chosen, 2) + (interior ? 4 : 0); /* after the number of the child */
    return cell < end ? cell + (size_t)random_below(random, end - cell) : PAGE - 1;
}

static void harm_page(uint8_t *page, const struct disk_damage *damage, uint64_t *random)
{
    size_t header = damage->page == 1 ? FILE_HEADER : 0;
    size_t size = damage->harm == HARM_PAGE ? PAGE : DISK_SECTOR;
    size_t at = choose_byte(page, header, random);
    /* Zeroed rows of `current` sort before all others, so a later write to their page hides them (docs/decisions/0140-damage.md). */
    bool zeros_hide = at >= size && strcmp(damage->tree, "current") == 0;
    bool zeros = random_below(random, 2) == 0 && !zeros_hide;
    if (damage->harm == HARM_BIT) {
        page[at] ^= (uint8_t)(1U << random_below(random, 8));
    } else if (damage->harm == HARM_VALUES) {
        for (size_t i = 0; i < big_endian(page + header + 3, 2); i++) {
            page[row_end(page, header + 8, i) - CHECKSUM_BYTES - 1] ^= 1;
        }
    } else if (damage->harm == HARM_HIDE) {
        size_t cells = big_endian(page + header + 3, 2) - 1;
        page[header + 3] = (uint8_t)(cells >> 8);
        page[header + 4] = (uint8_t)cells;
    } else {
        for (size_t i = 0; i < size; i++) {
            page[at - at % size + i] = zeros ? 0 : (uint8_t)random_next(random);
        }
    }
}

bool disk_damage(struct disk *d, size_t node, const char *path, uint64_t *random, struct disk_damage *damage)
{
    char wal_path[DISK_NAME_MAX + 1];
    (void)snprintf(wal_path, sizeof(wal_path), "%s-wal", path);
    struct disk_inode *file = disk_folder_find(&d->units[node].seen, path);
    struct disk_inode *wal = disk_folder_find(&d->units[node].seen, wal_path);
    sqlite3 *copy = file != NULL ? open_copy(file, wal) : NULL;
    bool found = copy != NULL && choose_page(copy, random, damage);
    (void)sqlite3_close(copy);
    if (!found) {
        return false;
    }
    size_t pages = 0, end = wal_end(wal, &pages), offset = (size_t)(damage->page - 1) * PAGE;
    bool in_file = offset + PAGE <= file->seen.size;
    struct disk_inode *inode = file;
    for (size_t at = WAL_HEADER; at < end; at += FRAME) {
        if (big_endian(wal->seen.data + at, 4) == damage->page) {
            inode = wal;
            offset = at + FRAME_HEADER;
        }
    }
    /* After a checkpoint both have the page. */
    size_t file_offset = (size_t)(damage->page - 1) * PAGE;
    if (inode == wal && in_file && memcmp(wal->seen.data + offset, file->seen.data + file_offset, PAGE) == 0 &&
        (damage->harm >= HARM_HIDE || random_below(random, 4) != 0)) {
        inode = file;
        offset = file_offset;
    }
    if (offset + PAGE > inode->seen.size) {
        return false;
    }
    damage->in_wal = inode == wal;
    harm_page(inode->seen.data + offset, damage, random);
    if (offset + PAGE <= inode->platter.size) {
        memcpy(inode->platter.data + offset, inode->seen.data + offset, PAGE);
    }
    return true;
}
