/* SPDX-License-Identifier: Apache-2.0 */
/*
 * family.h: the clusters in an archive, and which of them a restore takes. It reads no file.
 *
 * A restore or a recovery makes a new cluster with a new folder. The service of that cluster records its *origin*: the
 * cluster that it has replaced, and where the archive of that one ended. So clusters are ordered by descent, and no
 * clock takes part.
 *
 * A cluster is a *head* if no other one has replaced it, or if its archive has gone on after that. A restore takes the
 * only head. There are several if unrelated clusters share a name and an archive, or if a restored copy runs beside its
 * origin. Then the operator chooses.
 */
#ifndef HOLDFAST_CLI_FAMILY_H
#define HOLDFAST_CLI_FAMILY_H

#include "catalog.h"

/* Holdfast 0.3 recorded no origin, but its restores can be recognized by the revisions that they skipped. */
#define FAMILY_SKIP_MIN INT64_C(1000000000)
#define FAMILY_SKIP_MAX INT64_C(100000000000)
/* How many it skipped if the archive had ended silent_ms before. */
int64_t family_skip(int64_t silent_ms);

struct relative {
    struct archive_folder folder;
    struct archive_origin origin;
    bool origin_is_recorded; /* else it is unknown, or guessed for a cluster that holdfast 0.3 has restored */
    struct catalog catalog;  /* may be empty */
};

/* Zero-initialised is empty. An origin stands before its successors. */
struct family {
    struct relative *clusters;
    size_t count, capacity;
    size_t stranger_count;        /* files whose names holdfast does not make */
    struct archive_name stranger; /* one of them, made printable */
};

/* Lists and links the clusters with a label, or all if it is "". Free the family also after an error. ERR_IO. */
MUST_USE enum err family_read(struct bucket *bucket, const char *label, struct family *out, struct problem *problem);
void family_free(struct family *f);

/* NULL: the archive has no such cluster. */
struct relative *family_member(const struct family *f, uint64_t cluster_id);
/* Whether `r` has replaced a holdfast cluster, not one of another product. The folder of that cluster may be gone. */
bool family_has_origin(const struct relative *r);
bool family_descends(const struct family *f, const struct relative *r, const struct relative *ancestor);
bool family_is_head(const struct family *f, const struct relative *r);
/* ERR_NOT_FOUND: the family is empty. ERR_CLUSTER_MISMATCH: there are several heads, and `problem` has a line for
 * each. */
MUST_USE enum err family_head(const struct family *f, struct relative **out, struct problem *problem);

/* An operator asks for a revision, or else a time of day. Both 0: the newest point. */
struct restore_request {
    int64_t revision, time_ms;
    int64_t now_ms;
    bool may_be_earlier; /* a time after the end of the archive means the newest point */
};

struct choice {
    struct relative *cluster;
    struct target target; /* for its catalog */
    bool ends_earlier;    /* the archive ends before the requested time, so the target is its newest point */
};

/*
 * Finds the cluster that had the data at that revision or time: `head`, or one that it has replaced. catalog_find may
 * still refuse the target. ERR_NOT_FOUND: the time is doubtful, or neither `head` nor one of its ancestors has a file.
 */
MUST_USE enum err family_choose(const struct family *f, struct relative *head, struct restore_request request,
                                struct choice *out, struct problem *problem);

#endif
