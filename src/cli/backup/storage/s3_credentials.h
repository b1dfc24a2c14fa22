/* SPDX-License-Identifier: Apache-2.0 */
/*
 * s3_credentials.h: finds the keys that sign a request to S3.
 *
 * They are in the section [default] of a file in the format of AWS, or else in the environment. The file is read for
 * each request. In place of keys it may have `credential_process`, a command that prints them (s3_process.h).
 */
#ifndef HOLDFAST_CLI_S3_CREDENTIALS_H
#define HOLDFAST_CLI_S3_CREDENTIALS_H

#include "base.h"

#define S3_CREDENTIAL_SIZE 8192

enum s3_credential { S3_KEY_ID, S3_SECRET, S3_TOKEN, S3_CREDENTIAL_COUNT };

/* The values have only printable ASCII characters and no blanks, so they cannot end a header. Only the token may be
 * "". */
struct s3_credentials {
    char values[S3_CREDENTIAL_COUNT][S3_CREDENTIAL_SIZE];
};

/* path: "" for the environment. ERR_CONFIG: there are none. The problem contains no secret. */
MUST_USE enum err s3_credentials_find(const char *path, struct s3_credentials *out, struct problem *why);
/* Appends a file that has only what s3_credentials_find would use of this one, and no other profiles. It does not run
 * the command. ERR_CONFIG, as there. */
MUST_USE enum err s3_credentials_extract(const char *path, struct buffer *out, struct problem *why);
/* False: the text is too long, or has a character that no credential has. */
MUST_USE bool s3_credentials_set(struct s3_credentials *c, enum s3_credential which, struct view text);

#endif
