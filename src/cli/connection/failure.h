/* SPDX-License-Identifier: Apache-2.0 */
/* failure.h: tells the operator on stderr why a call has failed, and what to do next. */
#ifndef HOLDFAST_CLI_FAILURE_H
#define HOLDFAST_CLI_FAILURE_H

#include "cli/cli.h"

/* Print an endpoint's error (its GRPC_... status and text), with an explanation if there is one. Return CLI_FAILED. */
enum cli_exit cli_refused(const char *endpoint, int status, const char *text);
/* Print that no endpoint answered, and the last endpoint's error. Return CLI_UNREACHABLE. */
enum cli_exit cli_unreachable(const char *problem);
/* Print that the answer cannot be read. Return CLI_FAILED. */
enum cli_exit cli_unreadable(void);

#endif
