/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sorter.h: sorts more items than fit in memory, with sequential I/O that bypasses the page cache.
 *
 * An item has a key and a value. Add all items, then read them in the order of their keys. Of the items with one key,
 * only the last one that was added remains.
 *
 * Errors: ERR_DISK_FULL; ERR_IO, also if the temporary file does not return what was written. That shows at the latest
 * in place of the end, so do not rely on the items before then. After an error, only free the sorter.
 */
#ifndef HOLDFAST_FILES_SORTER_H
#define HOLDFAST_FILES_SORTER_H

#include "base.h"

struct sorter_settings {
    const char *folder;  /* for a temporary file without a name; borrowed */
    size_t memory_bytes; /* suffices for a file 512 times as large; beyond that the sorter needs 0.2% of the file */
    bool has_repeats;    /* keys may repeat often, so drop replaced items whenever the file has doubled */
};

struct sorter;

struct sorter *sorter_create(const struct sorter_settings *settings);
/* Copies the item. Not allowed after sorter_next. */
MUST_USE enum err sorter_add(struct sorter *s, struct view key, struct view value);
/* The item is borrowed until the next call. ERR_NOT_FOUND at the end. */
MUST_USE enum err sorter_next(struct sorter *s, struct view *key, struct view *value);
/* NULL is fine. */
void sorter_free(struct sorter **s);

#endif
