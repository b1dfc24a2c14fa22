/* SPDX-License-Identifier: Apache-2.0 */
/* service.h: the backup service. service.c explains it. */
#ifndef HOLDFAST_CLI_SERVICE_H
#define HOLDFAST_CLI_SERVICE_H

#include "cli/arguments.h"
#include "config.h"

#include <signal.h>

/* Runs until a signal handler sets *stopping. It logs its problems and tries again. All arguments are borrowed. */
void service_run(const struct cli_arguments *arguments, const struct config *config,
                 const volatile sig_atomic_t *stopping);

#endif
