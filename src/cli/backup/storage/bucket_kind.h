/* SPDX-License-Identifier: Apache-2.0 */
/* bucket_kind.h: what bucket.c and the two kinds of places share. Other files use bucket.h. */
#ifndef HOLDFAST_CLI_BUCKET_KIND_H
#define HOLDFAST_CLI_BUCKET_KIND_H

#include "bucket.h"

/* The functions of bucket.h. They get valid names. A problem has only the reason, and bucket.c adds file and place. */
struct bucket_kind {
    enum err (*put)(struct bucket *b, const char *name, struct view content, struct problem *why);
    enum err (*get)(struct bucket *b, const char *name, struct buffer *out, struct problem *why);
    enum err (*remove)(struct bucket *b, const char *name, struct problem *why);
    enum err (*check)(struct bucket *b, const char *folder, struct problem *why);
    enum err (*list)(struct bucket *b, const char *folder, bucket_file_fn *each, void *context, struct problem *why);
};

struct bucket {
    const struct bucket_kind *kind;
    const struct config_backup *settings;
    void *connection; /* of s3_http.h */
};

extern const struct bucket_kind bucket_directory, bucket_s3;

/* Whether a file can have this name. No part of a name is empty or begins with a dot. */
bool bucket_is_name(const char *name);

#endif
