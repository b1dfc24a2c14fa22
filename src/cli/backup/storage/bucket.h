/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bucket.h: the place of an archive: a directory, or a path in a bucket of S3. It holds named files that are written
 * once.
 *
 * A name is relative to the place. It has only letters, digits and "-_./", and no part of it begins with a dot. Lists
 * leave out files with other names. All calls block. Calls to S3 are repeated after errors that may pass, for a limited
 * time. On error, `problem` names the file and the place, and contains no secret.
 */
#ifndef HOLDFAST_CLI_BUCKET_H
#define HOLDFAST_CLI_BUCKET_H

#include "base.h"
#include "config.h"

#define BUCKET_NAME_MAX       255
#define BUCKET_FILE_BYTES_MAX ((size_t)256 << 20)

struct bucket;

/*
 * Does not touch the place yet. settings: borrowed until bucket_close. ERR_CONFIG.
 * A child of fork() opens its own. If its parent has opened one before, they share the keys from a credential_process.
 */
MUST_USE enum err bucket_open(const struct config_backup *settings, struct bucket **out, struct problem *problem);
void bucket_close(struct bucket **b); /* NULL is fine */

/* Afterwards the file is durable. A reader sees all of it or nothing. The place itself must exist. ERR_IO,
 * ERR_DISK_FULL. */
MUST_USE enum err bucket_put(struct bucket *b, const char *name, struct view content, struct problem *problem);
/* Replaces the contents of `out`. ERR_NOT_FOUND, ERR_TOO_LARGE, ERR_IO. */
MUST_USE enum err bucket_get(struct bucket *b, const char *name, struct buffer *out, struct problem *problem);
/* A file that is not there is no error. ERR_IO. */
MUST_USE enum err bucket_remove(struct bucket *b, const char *name, struct problem *problem);
/*
 * Tries whether this machine could write below a folder. It leaves no file behind, and costs about as much as a small
 * put.
 *
 * folder  "" or a name that ends with "/". It need not exist
 *
 * ERR_IO, ERR_DISK_FULL.
 */
MUST_USE enum err bucket_check(struct bucket *b, const char *folder, struct problem *problem);

typedef void bucket_file_fn(void *context, const char *name, uint64_t bytes);
/*
 * Calls `each` once for every file below a folder, at any depth and in any order, with its whole name.
 *
 * folder  "" or a name that ends with "/". A folder that does not exist is empty
 *
 * ERR_IO, also if the place itself does not exist.
 */
MUST_USE enum err bucket_list(struct bucket *b, const char *folder, bucket_file_fn *each, void *context,
                              struct problem *problem);

#endif
