/* SPDX-License-Identifier: Apache-2.0 */
/*
 * undo_nearby.h: what happened to a prefix around the time of `undo --at`. A time gives only an approximate revision
 * (past.h), and the operator's memory of it is approximate too. These events help to choose an exact revision.
 */
#ifndef HOLDFAST_CLI_UNDO_NEARBY_H
#define HOLDFAST_CLI_UNDO_NEARBY_H

#include "cli/keys/past.h"

/*
 * Read the history, and print the writes that may have come before the time although they are undone. For a plan, also
 * print the largest deletes within a few minutes of it. If the history cannot be read, a warning says so.
 *
 * past     of --at, and kept in the history
 * present  the cluster's present revision
 * l        if it is JSON, the arrays "uncertain" and "large_deletes" go into its open object
 */
void undo_nearby_print(const struct cli_arguments *arguments, struct view prefix, const struct past *past,
                       int64_t present, struct listing *l);

#endif
