/* SPDX-License-Identifier: Apache-2.0 */
/*
 * extract.h: makes a temporary backup file (restore.h) from an archive, as of one revision or time. Restore,
 * verification and undo then use that file. No server takes part, so no lease ends meanwhile and every key keeps its
 * revisions.
 *
 * A file that is damaged, missing or foreign is named on stderr. If other files lead to the same target, they are used
 * instead.
 *
 * The service records leases, users and the partition map at the end of each file of changes. A target inside a file
 * gets the users and the map of the point before, and the leases of both points.
 */
#ifndef HOLDFAST_CLI_EXTRACT_H
#define HOLDFAST_CLI_EXTRACT_H

#include "family.h"

#include "restore.h"

/* Is called with the point that will be extracted, before the long work begins. */
typedef void extract_announce_fn(void *context, struct point point);

/* Gets the puts and deletions up to the target, so that the last one of a key is its state. `place` is for
 * extract_read. A call without a record says that the extraction begins again with other files. */
typedef enum err extract_change_fn(void *context, const struct record *record, uint64_t place);

struct extract_order {
    const struct config_backup *settings;
    struct bucket *bucket;
    struct catalog *catalog; /* files that are refused get marked in it */
    struct target target;
    struct view prefix;        /* only the keys that begin with it */
    int64_t same_revision;     /* the file gets this later revision, up to which no key has changed; 0: the target's */
    bool paced;                /* limit the speed to backup.bytes_per_second */
    bool only_fetch;           /* check the SHA-256 of each file, and make nothing */
    bool without_log_in;       /* authentication is off in the file. Its users and roles stay */
    uint64_t bytes_max;        /* give up with ERR_TOO_LARGE when the puts have more bytes; 0: no limit */
    extract_change_fn *divert; /* not NULL: it gets the keys, and the file has none */
    void *divert_context;
    extract_announce_fn *announce; /* may be NULL */
    void *context;
};

struct extracted {
    const char *folder;
    struct backup *backup; /* the file, open; NULL with only_fetch */
    uint32_t hash;         /* what HashKV would answer for its keys */
    uint64_t cluster_id;
    struct point point; /* the revision, and when the cluster had it */
    size_t files;       /* how many files of the archive were used */
};

/*
 * Call extracted_free also after an error.
 * ERR_NOT_FOUND: the target cannot be restored, and `problem` names the last good point. ERR_IO, ERR_DISK_FULL, and the
 * errors of archive_file_open about keys and formats.
 */
MUST_USE enum err extract(const struct extract_order *order, struct extracted *out, struct problem *problem);
/*
 * As extract(), for the keys below a prefix, from the archive of one cluster and of those that it has replaced.
 * The errors are also those of family_choose.
 */
MUST_USE enum err extract_prefix(const struct config_backup *settings, uint64_t cluster_id,
                                 struct restore_request request, struct view prefix, struct extracted *out,
                                 struct problem *problem);
/* Reads puts again that `divert` has got. It keeps one file in memory, so ascending places are fast. */
struct extract_reader {
    const struct extract_order *order; /* that has succeeded */
    const struct listed *entry;        /* whose records are in `bytes`; NULL: none */
    struct buffer bytes;               /* the caller frees it */
    struct reader records;
};
/* *out is borrowed until the next call. Errors are those of archive_file_fetch and archive_file_open. */
MUST_USE enum err extract_read(struct extract_reader *reader, uint64_t place, struct key_value *out,
                               struct problem *problem);
/* Removes the file. Harmless on a zeroed struct. */
void extracted_free(struct extracted *x);

#endif
