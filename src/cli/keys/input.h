/* SPDX-License-Identifier: Apache-2.0 */
/* input.h: reads a value or a transaction from standard input. */
#ifndef HOLDFAST_CLI_INPUT_H
#define HOLDFAST_CLI_INPUT_H

#include "base.h"

/* Append all of standard input. False if it cannot be read or is too large for any request. */
bool cli_read_input(struct buffer *out);

#endif
