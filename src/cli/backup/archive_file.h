/* SPDX-License-Identifier: Apache-2.0 */
/*
 * archive_file.h: the names and the contents of the files of an archive. Read this file first, then catalog.h.
 *
 * A *point* is a revision with a stamp (stamp.h). A stamp is a time that only grows, even if the clock jumps. A full
 * copy has the keys, leases, users and partition map at one point. It is split into files, its *parts*. A file of
 * changes leads from one point to the next. Its revision stays the same if only leases, users or the map have changed.
 *
 *   CLUSTER-ID/full/REVISION-STAMP-BEGUN/PART-SHA256[.last].zst[.age]
 *   CLUSTER-ID/changes/REVISION-STAMP-REVISION-STAMP-SHA256.zst[.age]
 *   CLUSTER-ID/origin/ID-REVISION-STAMP          an empty file, for a cluster that has replaced another one
 *
 * BEGUN is when the full copy was begun, in milliseconds since 1970. SHA256 is of the stored bytes, so a file can be
 * checked without the private key, and two services never write different bytes under one name. The contents are a
 * header, which repeats the name's facts, and records (format 1).
 */
#ifndef HOLDFAST_CLI_ARCHIVE_FILE_H
#define HOLDFAST_CLI_ARCHIVE_FILE_H

#include "cli/backup/storage/bucket.h"

#include "base/sha256.h"
#include "stamp.h"

/* A file ends when its records have this size. It never splits a revision. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define ARCHIVE_FILE_BYTES ((size_t)4 << 20)
#else
#define ARCHIVE_FILE_BYTES ((size_t)1 << 10)
#endif
#define ARCHIVE_LABEL_MAX 63

struct point {
    int64_t revision, stamp;
};

static inline bool point_equal(struct point a, struct point b)
{
    return a.revision == b.revision && a.stamp == b.stamp;
}

/* The archive of one cluster. */
struct archive_folder {
    char label[ARCHIVE_LABEL_MAX + 1]; /* the cluster's name, with only such characters as a name of a file may have */
    uint64_t cluster_id;
};

struct archive_file {
    struct archive_folder folder;
    struct point from, until; /* equal in a full copy */
    int64_t begun_ms;         /* of a full copy; 0: a file of changes */
    uint32_t part;            /* of a full copy, from 0 on */
    bool last;                /* this is the last part of its full copy */
    bool encrypted;
    uint8_t sha256[SHA256_BYTES];
};

/* The cluster that a restore or a recovery has replaced. */
struct archive_origin {
    uint64_t cluster_id; /* 0: none is known */
    int64_t revision;    /* its later revisions may have other contents in the new cluster */
    int64_t end_stamp;   /* where its archive ended when it was replaced; a later file shows that it still ran */
};

struct archive_name {
    char text[BUCKET_NAME_MAX + 1];
};

struct archive_folder archive_folder_of(const char *cluster, uint64_t cluster_id);
struct archive_name archive_folder_name(const struct archive_folder *folder); /* ends with "/" */
struct archive_name archive_file_name(const struct archive_file *f);
/* A pattern for the name of a file that is missing: the changes after `f->from`, or this part of a full copy. */
struct archive_name archive_file_pattern(const struct archive_file *f);
/* False: archive_file_name makes no such name. */
bool archive_file_parse(const char *name, struct archive_file *out);
struct archive_name archive_origin_name(const struct archive_folder *folder, const struct archive_origin *origin);
/* False: archive_origin_name makes no such name. */
bool archive_origin_parse(const char *name, struct archive_folder *folder, struct archive_origin *out);

/* ---- records ------------------------------------------------------------------------------------- */

/*
 * The values of this enum are stored in files. A *mark* says that the cluster had a revision by the time of a stamp. In
 * a file of changes, the marks stand before all other records.
 */
enum record_kind {
    RECORD_MARK = 1,     /* numbers: revision, stamp (TimeMark of holdfast.proto) */
    RECORD_PUT = 2,      /* numbers: mod revision, create revision, version, lease; name: the key; value */
    RECORD_DELETE = 3,   /* numbers: revision; name: the key */
    RECORD_LEASE = 4,    /* numbers: id, time to live in seconds or 0 if it has ended */
    RECORD_ROW = 5,      /* name and value of a system row */
    RECORD_ROW_GONE = 6, /* name */
    RECORD_FORGET = 7,   /* all leases and rows are replaced by those that follow */
    RECORD_KINDS_END,
};

struct record {
    enum record_kind kind;
    int64_t numbers[4];
    struct view name, value; /* borrowed */
};

void record_append(struct buffer *out, const struct record *r);
/* False at the end, and for bytes that are no record. Then `in->failed` is set. */
bool record_next(struct reader *in, struct record *out);

/* ---- whole files --------------------------------------------------------------------------------- */

/* Compresses, encrypts and stores the records. Sets f->encrypted and f->sha256. Errors are those of age_encrypt and
 * bucket_put. */
MUST_USE enum err archive_file_write(struct bucket *bucket, const struct config_backup *settings,
                                     struct archive_file *f, struct view records, struct problem *problem);
/* Fetches the stored bytes. ERR_CORRUPT: the file is missing, or does not have the SHA-256 of its name. ERR_IO. */
MUST_USE enum err archive_file_fetch(struct bucket *bucket, const struct archive_file *f, struct buffer *bytes,
                                     struct problem *problem);
/* Whether the file has been removed since it was listed. False if the archive cannot tell. */
bool archive_file_is_gone(struct bucket *bucket, const struct archive_file *f);
/*
 * Replaces the stored bytes by the contents. *records points into them.
 * ERR_CORRUPT: damaged, or not the file that its name says. ERR_NEWER_FORMAT. ERR_CONFIG, ERR_PERMISSION_DENIED: no key
 * fits.
 */
MUST_USE enum err archive_file_open(const struct config_backup *settings, const struct archive_file *f,
                                    struct buffer *bytes, struct reader *records, struct problem *problem);

#endif
