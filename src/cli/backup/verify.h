/* SPDX-License-Identifier: Apache-2.0 */
/* verify.h: restores the newest point of the running cluster's archive into a temporary file, and compares its hash
 * with the cluster's. */
#ifndef HOLDFAST_CLI_VERIFY_H
#define HOLDFAST_CLI_VERIFY_H

#include "extract.h"

#include "cli/arguments.h"

struct verified {
    struct point point;
    size_t files;
    bool restored; /* false: the files are encrypted and there is no private key, so only their SHA-256 was checked */
    uint32_t hash;
    bool unreachable; /* with ERR_CLOSED: no endpoint has answered */
};

/*
 * ERR_CORRUPT: the archive is corrupt, and a new full backup would help. ERR_CLOSED: the cluster gives no hash.
 * ERR_STOPPED: retention removed the files during every attempt. Other errors are those of extract().
 */
MUST_USE enum err verify_archive(const struct cli_arguments *arguments, const struct config *config,
                                 struct bucket *bucket, struct verified *out, struct problem *problem);

#endif
