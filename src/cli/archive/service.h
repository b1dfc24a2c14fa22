/* SPDX-License-Identifier: Apache-2.0 */
/* service.h: `holdfastctl backup run`. */
#ifndef HOLDFAST_CLI_SERVICE_H
#define HOLDFAST_CLI_SERVICE_H

#include "bucket.h"

#include "cli/cli.h"

/* Runs until SIGTERM or SIGINT. No failure of the cluster or of the archive ends it. */
void service_run(const struct cli_arguments *arguments, const struct config *config, struct bucket *bucket);

#endif
