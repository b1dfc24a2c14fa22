/* SPDX-License-Identifier: Apache-2.0 */
/* disk_damage.h: damages a page of a kv.db on a simulated disk, wherever its newest version is: in the file or in the WAL. */
#ifndef HOLDFAST_SIM_DISK_DAMAGE_H
#define HOLDFAST_SIM_DISK_DAMAGE_H

#include "disk.h"

enum harm {
    HARM_BIT,    /* one bit flips, but none of those that lead a search to a row */
    HARM_SECTOR, /* zeros or random bytes, but no zeros that can hide a row */
    HARM_PAGE,   /* zeros or random bytes */
    HARM_HIDE,   /* a page counts one row less. No row can show that */
    HARM_VALUES, /* in the last page of the tree, one bit of the value of each row flips */
};

struct disk_damage {
    enum harm harm;
    char tree[32]; /* a table or index. Empty: any of them, or "other" for a free page or SQLite's map of pages */
    uint32_t page; /* a result, like the next */
    bool in_wal;
};

/* The node may run. False: there is no such file or tree, or the file does not have all checksums yet. */
bool disk_damage(struct disk *d, size_t node, const char *path, uint64_t *random, struct disk_damage *damage);

#endif
