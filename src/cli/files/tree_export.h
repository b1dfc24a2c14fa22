/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tree_export.h: makes a directory have one file for each pair of a list, as tree_layout.h says.
 *
 * It promises:
 *  - It changes nothing outside the directory. It follows no symbolic link, and writes through no hard link.
 *  - It changes nothing in a directory with other files, unless an export has left its mark there (tree_mark.h).
 *  - It changes nothing in the export of another prefix.
 *  - It names each file that it replaces or deletes. It leaves alone what has a name that begins with a dot.
 *  - A file is old or new, and never a part. An export that was interrupted can be started again.
 *  - The tree has the file TREE_INCOMPLETE from before its first change until all changes are durable.
 */
#ifndef HOLDFAST_CLI_TREE_EXPORT_H
#define HOLDFAST_CLI_TREE_EXPORT_H

#include "cli/output/listing.h"
#include "cli/restore/pair_list.h"

/* All pointers are borrowed. */
struct tree_export {
    const char *directory;        /* it is made if it does not exist */
    const struct pair_list *list; /* sorted */
    bool prunes;                  /* delete the files that are no keys of the list; else they are an error */
    struct listing *files;        /* for restore_list_key: the files that are replaced, deleted or in the way */

    /* Results, in files; also after a failure. */
    uint64_t created, changed, deleted, same;
};

/* ERR_INVALID: the directory has other files or another prefix, and is unchanged. ERR_IO: some files may be written. */
MUST_USE enum err tree_export_run(struct tree_export *job, struct problem *problem);

#endif
