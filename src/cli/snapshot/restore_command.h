/* SPDX-License-Identifier: Apache-2.0 */
/* restore_command.h: the two ways in which snapshot restore uses a backup. */
#ifndef HOLDFAST_CLI_RESTORE_COMMAND_H
#define HOLDFAST_CLI_RESTORE_COMMAND_H

#include "cli/arguments.h"

#include "source.h"

/* Write the keys of a backup that begin with a prefix into the running cluster. exact: delete all others there. */
enum cli_exit restore_keys(const struct cli_arguments *arguments, const char *path, struct view prefix, bool exact);

/* All pointers are borrowed. */
struct restore_source {
    struct backup *backup;
    const struct source *file; /* that it is from; NULL: an archive */
    const char *name;          /* for messages */
    bool is_drill;             /* the caller prints how to start the node */
    int64_t bump;              /* see restore.h */

    /* If it was made from an archive. */
    uint32_t hash;   /* of its keys */
    int64_t time_ms; /* when the cluster had them */
    const struct backup_origin *origin;
};
/* Make the node's data directory from a backup, or with --plan only say what that would do. */
enum cli_exit restore_node(const struct cli_arguments *arguments, const struct config *config,
                           const struct restore_source *source);

/* Print the contents of the backup and the checks that it passed. file: as above. */
void restore_print_backup(const char *path, const struct backup_facts *f, const struct source *file);

#endif
