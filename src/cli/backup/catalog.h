/* SPDX-License-Identifier: Apache-2.0 */
/*
 * catalog.h: what the names of one cluster's files say: which points can be restored, and from which files. It reads no
 * file. archive_file.h defines points, full copies and files of changes.
 *
 * A point can be restored if a complete full copy has it, or if a file of changes leads to it from such a point. Two
 * services may have written changes from the same point, while one took over from the other. Both files are right, and
 * one of them is a dead end.
 */
#ifndef HOLDFAST_CLI_CATALOG_H
#define HOLDFAST_CLI_CATALOG_H

#include "archive_file.h"

struct listed {
    struct archive_file file;
    uint64_t bytes;
    bool bad; /* the file is damaged, missing or foreign. Call catalog_link after setting this */

    /* Set by catalog_link. Of the parts of a full copy, only the last one can be restorable. */
    bool restorable;
    /*
     * For a restorable file of changes: a restorable entry that ends where the file begins, by preference a full copy.
     * NULL for all other entries.
     */
    const struct listed *before;
};

/*
 * Zero-initialised is empty.
 *
 * Invariants, after catalog_link
 *  1. All entries are of one cluster, and are sorted by the stamp of their end. Changes stand before the full copies of
 *     the same point, and the parts of a copy stand together in their order.
 *  2. A restorable entry is not bad. It is the last part of a complete copy, or its `before` is restorable and ends
 *     where it begins.
 */
struct catalog {
    struct listed *entries;
    size_t count, capacity;
};

/* A revision to restore, or else a stamp. Both 0: the newest point. */
struct target {
    int64_t revision, stamp;
};

/* Lists the files of one cluster, and links them. Free the catalog also after an error. ERR_IO. */
MUST_USE enum err catalog_read(struct bucket *bucket, const struct archive_folder *folder, struct catalog *out,
                               struct problem *problem);
void catalog_add(struct catalog *c, const struct archive_file *file, uint64_t bytes);
void catalog_link(struct catalog *c);
void catalog_free(struct catalog *c);

static inline bool listed_is_copy(const struct listed *e)
{
    return e->file.begun_ms != 0;
}

/* The full copy with which the restore of a restorable entry begins. Its first part is `copy - copy->file.part`. */
const struct listed *listed_base(const struct listed *e);
/* The two are parts of one full copy. */
bool listed_share_copy(const struct listed *a, const struct listed *b);
/* The end of the last entry, even if that cannot be restored. All 0: there is no entry. */
struct point catalog_end(const struct catalog *c);
/* The restorable entry that ends last. NULL: none. */
const struct listed *catalog_newest(const struct catalog *c);
/* A restorable entry that ends at this point; a full copy if there is one. NULL: none. */
const struct listed *catalog_ending_at(const struct catalog *c, struct point end);
/*
 * The target for a time of day. Its stamp may be before or after all entries.
 * False: the cluster's clock has jumped, so the time is doubtful (stamp_find). Then `problem` names the nearest
 * revisions.
 */
bool catalog_target_at(const struct catalog *c, int64_t time_ms, int64_t now_ms, struct target *out,
                       struct problem *problem);
/*
 * The restorable entry in which the target lies.
 * NULL: there is none. Then `problem` names the file that is missing, if any, and the last good point.
 */
const struct listed *catalog_find(const struct catalog *c, struct target target, struct problem *problem);

/* A stretch of time in which every second can be restored. */
struct span {
    struct point from, until;
};
/* All spans, in the order of their beginnings. Free the array with mem_free. */
size_t catalog_spans(const struct catalog *c, struct span **out);
/* The first entry that ends after this point. NULL: none. */
const struct listed *catalog_first_after(const struct catalog *c, struct point end);
/* Says why nothing can be restored just after this point, which ends a span. False: no later file exists. */
bool catalog_explain_end(const struct catalog *c, struct point end, struct problem *out);

/* "revision 12 of 2026-12-28 14:05:00 UTC" */
struct archive_name point_text(struct point p);

#endif
