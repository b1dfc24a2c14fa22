/* SPDX-License-Identifier: Apache-2.0 */
/*
 * s3_process.h: gets the keys for S3 from a command, as `credential_process` of AWS does. The role of a cloud machine
 * arrives this way, so holdfast asks no metadata service. The command prints:
 *
 *   {"Version": 1, "AccessKeyId": "...", "SecretAccessKey": "...", "SessionToken": "...", "Expiration":
 *   "2026-12-28T14:05:00Z"}
 *
 * The last two are optional. A command may take seconds, so its answer is kept until shortly before it expires, or
 * until the server refuses it. The backup service does its work in children of fork(), which share the kept answer.
 */
#ifndef HOLDFAST_CLI_S3_PROCESS_H
#define HOLDFAST_CLI_S3_PROCESS_H

#include "s3_credentials.h"

/* Call it before the other functions, and before fork(). Further calls do nothing. */
void s3_process_prepare(void);
/*
 * command  for /bin/sh, or only a program and its arguments where there is no shell. Its errors are shown only on a
 *          terminal, because they may contain secrets
 *
 * ERR_CONFIG. The problem continues a sentence about the command, and contains neither the command nor its output.
 */
MUST_USE enum err s3_process_ask(struct view command, struct s3_credentials *out, struct problem *why);
/* The server has refused the keys, so the next request runs the command again. False: no answer was kept. */
bool s3_process_forget(void);

#endif
