/* SPDX-License-Identifier: Apache-2.0 */
/*
 * survey.h: checks that the archive can restore the end of the service's chain (archiver.h), and looks for other
 * clusters with the same name. Listing the archive may take minutes, so this runs in a child process (job.h).
 */
#ifndef HOLDFAST_CLI_SURVEY_H
#define HOLDFAST_CLI_SURVEY_H

#include "family.h"

#define SURVEY_WARNING_MAX 450

struct survey_order {
    struct archive_folder folder;
    struct archive_origin origin; /* as the cluster knows it */
    struct point end;             /* of the service's chain */
    struct point resumed;         /* where it has taken that chain over; all 0: it has begun the chain */
};

struct survey {
    struct point copy; /* the full copy with which a restore of `end` begins. All 0: `end` cannot be restored */
    /*
     * If no key has changed, a service of holdfast 0.3 may report a later revision than its last file has. Then no file
     * ends at `resumed`, and this is the real end of the file with that stamp. All 0: that is not the case.
     */
    struct point true_end;
    /* The chain must go beyond this stamp: a restore would otherwise take another file, or another cluster. */
    int64_t floor_stamp;
    uint64_t took_ms;
    char warning[SURVEY_WARNING_MAX + 1]; /* why a restore would ask which cluster is meant; "": it would not */
};

/* For the active service. It also records the cluster's origin in the archive, if that is missing. ERR_IO,
 * ERR_DISK_FULL. */
MUST_USE enum err survey_archive(struct bucket *bucket, const struct survey_order *order, struct survey *out,
                                 struct problem *problem);

/*
 * For a service that is not active: whether it could take over.
 *
 * has_copy  the active service has reported a full copy. If this machine sees none, it has another archive
 *
 * ERR_IO, ERR_DISK_FULL, ERR_NOT_FOUND.
 */
MUST_USE enum err survey_access(struct bucket *bucket, const struct archive_folder *folder, bool has_copy,
                                struct problem *problem);

#endif
