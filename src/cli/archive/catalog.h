/* SPDX-License-Identifier: Apache-2.0 */
/*
 * catalog.h: what the names of an archive's files say: which points can be restored, and from which files. It reads no file.
 *
 * A point can be restored if a complete full copy has it, or if a file of changes leads to it from such a point. Two services may
 * have written changes from the same point, while one took over from the other. Both files are right, and one of them is a dead end.
 */
#ifndef HOLDFAST_CLI_CATALOG_H
#define HOLDFAST_CLI_CATALOG_H

#include "archive_file.h"

struct listed {
    struct archive_file file;
    uint64_t bytes;
    bool bad; /* a reader has refused it. Call catalog_link after setting this */

    /* Set by catalog_link. A full copy counts in its last part. */
    bool restorable;
    const struct listed
        *before; /* of restorable changes: an entry that ends where they begin; a full copy if there is one */
};

/* Zero-initialised is empty. After catalog_link the entries are sorted by the time of their end. Changes stand before the full copies of
 * the same point, and the parts of a copy stand together in their order. */
struct catalog {
    struct listed *entries;
    size_t count, capacity;
    size_t stranger_count;        /* files whose names holdfast does not make */
    struct archive_name stranger; /* one of them, made printable */
};

/* A time or revision to restore. Both 0: the newest point. */
struct target {
    int64_t revision, time_ms;
    bool may_be_earlier; /* a time after the end of the archive means the newest point */
};

/*
 * Lists the files of one cluster (by its id), or else of all clusters with a label, or else of all clusters. Links them.
 * Free the catalog also after an error. ERR_IO.
 */
MUST_USE enum err catalog_read(struct bucket *bucket, const struct archive_folder *only, struct catalog *out,
                               struct problem *problem);
void catalog_add(struct catalog *c, const struct archive_file *file, uint64_t bytes);
void catalog_link(struct catalog *c);
/* Keeps the files of this cluster, and those of others from before its first one. Keeps none if it has none. Links them. */
void catalog_keep_past_of(struct catalog *c, uint64_t cluster_id);
void catalog_free(struct catalog *c);

static inline bool listed_is_copy(const struct listed *e)
{
    return e->file.begun_ms != 0;
}

/* The full copy with which the restore of a restorable entry begins. Its first part is `copy - copy->file.part`. */
const struct listed *listed_base(const struct listed *e);
/* The restorable entry that ends last, but not after this time. NULL: none. */
const struct listed *catalog_newest(const struct catalog *c, int64_t until_ms);
/*
 * The restorable entry in which the target lies.
 * NULL: there is none. Then `problem` names the file that is missing, if any, and the last good point.
 */
const struct listed *catalog_find(const struct catalog *c, struct target target, struct problem *problem);

/* A stretch of time in which every second can be restored. */
struct span {
    struct archive_folder folder;
    struct point from, until;
};
/* All spans, by the time of their beginning. Free the array with mem_free. */
size_t catalog_spans(const struct catalog *c, struct span **out);
/* The first entry of a cluster that ends after this point. NULL: none. */
const struct listed *catalog_first_after(const struct catalog *c, uint64_t cluster_id, struct point end);
/* Says why nothing can be restored just after this point, which ends a span. False: no later file of its cluster exists. */
bool catalog_explain_end(const struct catalog *c, uint64_t cluster_id, struct point end, struct problem *out);

/* "revision 12 of 2026-12-28 14:05:00 UTC" */
struct archive_name point_text(struct point p);

#endif
