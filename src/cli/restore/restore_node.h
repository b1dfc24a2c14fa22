/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_node.h: makes the data directory of a node from a backup, and prints what it has done. `snapshot restore` and
 * `backup restore` use it. restore.h has the rules.
 */
#ifndef HOLDFAST_CLI_RESTORE_NODE_H
#define HOLDFAST_CLI_RESTORE_NODE_H

#include "cli/arguments.h"
#include "cli/snapshot/source.h"

/* All pointers are borrowed. */
struct restore_source {
    struct backup *backup;
    const struct source *file; /* the file that `backup` was opened from; NULL: it comes from an archive */
    const char *name;          /* for messages */
    bool is_drill;             /* the caller prints how to start the node */
    bool keeps_revision;       /* the revision rises by exactly `bump`, instead of jumping (revision_jump.h) */
    int64_t bump;              /* how many revisions the new cluster skips at least */
    struct revision_past past; /* the newest revision that the old cluster is known to have had */

    /* The remaining fields are set only for a backup that was made from an archive. */
    uint32_t hash;   /* of its keys */
    int64_t time_ms; /* when the cluster had them */
    const struct backup_origin *origin;
    /* Not NULL: the store does not fit on this node, so `backup` has none of its key_count keys. These are the bytes of
     * its partitions. */
    const uint64_t *sizes;
    uint64_t key_count;
};
/* How many bytes of a partitioned store a restore may put on this node. A larger store is spread: its partitions begin
 * empty, and are loaded once the other nodes have joined (load.h). */
uint64_t restore_room_bytes(const struct config *config);
/* Whether other nodes are to join the restored one. If not, a restore neither spreads nor withholds writes. Without
 * facts (NULL), whether that is possible. */
bool restore_expects_others(const struct config *config, const struct backup_facts *f);
/* Make the node's data directory from a backup, or with --plan only say what that would do. */
enum cli_exit restore_node(const struct cli_arguments *arguments, const struct config *config,
                           const struct restore_source *source);

/* The membership policy of the restored cluster: that of the backup, or else that of the configuration. */
struct membership_policy restore_policy_of(const struct config *config, const struct backup_facts *f);

/* Prints how to start the restored or recovered node and the others. migrates: the data comes from etcd or kine. */
void restore_print_next(const struct config *config, bool migrates);

/* Print the contents of the backup and the checks that it passed. file: as in struct restore_source. */
void restore_print_backup(const char *path, const struct backup_facts *f, const struct source *file);

#endif
