/* SPDX-License-Identifier: Apache-2.0 */
/* import_source.h: reads the pairs of a file of JSON (pair_json.h), or of a directory tree (tree_layout.h). */
#ifndef HOLDFAST_CLI_IMPORT_SOURCE_H
#define HOLDFAST_CLI_IMPORT_SOURCE_H

#include "cli/restore/pair_list.h"

/*
 * Add all pairs to the list, and sort it. In a tree, names that begin with a dot are left out. They are named on
 * stderr, unless they belong to git or to an export. A tree also gets a warning if the prefix has no separator.
 *
 * path  a file, a directory, or "-" for standard input
 *
 * ERR_INVALID: a mistake in a file, an incomplete tree, or a symbolic link in it. ERR_IO: a file cannot be read.
 */
MUST_USE enum err import_source_read(struct pair_list *list, const char *path, struct problem *problem);

#endif
