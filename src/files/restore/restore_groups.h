/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_groups.h: the backup of a cluster with partitions has all keys in one table. A restore moves them to a table
 * for each group. The restored node is the only founder of each group, so it begins their logs at its start
 * (node/groups/groups_actor.c). The groups then add members as their partitions ask for.
 */
#ifndef HOLDFAST_FILES_RESTORE_GROUPS_H
#define HOLDFAST_FILES_RESTORE_GROUPS_H

#include "kv_table.h"
#include "restore.h"

/*
 * saved    the partitions of the backup
 * cluster  the restored cluster, with one member
 * first    gets the system rows that the table of group 0 needs. The caller writes it; its revisions are set already
 *
 * The table of group 0 is a copy of the backup, and is closed. ERR_IO, ERR_DISK_FULL, ERR_CORRUPT
 */
MUST_USE enum err restore_groups(const char *data_dir, const struct partition_map *saved,
                                 const struct configuration *cluster, struct kv_batch *first, struct problem *problem);

#endif
