/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_groups.h: the backup of a cluster with partitions has all keys in one table. A restore copies them to a table
 * for each group. The restored node is the only founder of each group, so it begins their logs at its start
 * (node/groups/groups_actor.c). The groups then add members as their partitions ask for.
 */
#ifndef HOLDFAST_FILES_RESTORE_GROUPS_H
#define HOLDFAST_FILES_RESTORE_GROUPS_H

#include "kv_table.h"
#include "restore.h"

/* Creates the table of group 0 with everything in the backup except the keys. ERR_IO, ERR_DISK_FULL, ERR_CORRUPT */
MUST_USE enum err restore_groups_begin(const struct backup *b, const char *data_dir, struct problem *problem);
/*
 * Creates the other tables, and gives each group its keys in one pass over the backup. The table of group 0 must be
 * closed. With s->awaited_bytes it only makes the map. Errors as above.
 *
 * cluster  the restored cluster, with one member
 * first    gets the system rows that the table of group 0 needs. The caller writes it; its revisions are set already
 */
MUST_USE enum err restore_groups(const struct backup *b, const struct restore_settings *s,
                                 const struct configuration *cluster, struct kv_batch *first, struct problem *problem);

#endif
