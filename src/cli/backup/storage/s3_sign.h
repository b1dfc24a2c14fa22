/* SPDX-License-Identifier: Apache-2.0 */
/* s3_sign.h: signs requests to S3 with AWS Signature Version 4. */
#ifndef HOLDFAST_CLI_S3_SIGN_H
#define HOLDFAST_CLI_S3_SIGN_H

#include "s3_http.h"

#define S3_DEFAULT_REGION "us-east-1"

/*
 * Appends the headers of a request, with its signature, as lines. It finds the credentials again each time.
 * ERR_CONFIG: there are none.
 */
MUST_USE enum err s3_sign(const struct config_backup *settings, const struct s3_request *request,
                          struct buffer *headers, struct problem *why);

#endif
