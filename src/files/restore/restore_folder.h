/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_folder.h: the data directory while a backup is restored into it. Between restore_folder_begin and
 * restore_folder_end a marker file says that the directory is incomplete.
 */
#ifndef HOLDFAST_FILES_RESTORE_FOLDER_H
#define HOLDFAST_FILES_RESTORE_FOLDER_H

#include "restore.h"

/* ERR_INVALID: the directory has data that no interrupted restore left; problem names a file. ERR_IO. */
MUST_USE enum err restore_folder_check_empty(const char *data_dir, struct problem *problem);
/* Whether the node of this directory belongs to a cluster, so that it needs no restore. The node may run. False if
 * unknown. */
bool restore_folder_has_cluster(const char *data_dir);
/* Removes all files that a restore makes, the marker last. ERR_IO: some are left. */
MUST_USE enum err restore_folder_abandon(const char *data_dir);
bool restore_folder_is_marked(const char *data_dir);
/* Only makes the marker, durably. ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err restore_folder_mark(const char *data_dir);
/* Makes the marker, and then removes what an interrupted restore or a node without a cluster has left. Both steps are
 * durable. ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err restore_folder_begin(const char *data_dir);
/*
 * When root restores, gives the files to the owner of the directory, because the daemon runs as another user. ERR_IO.
 */
MUST_USE enum err restore_folder_give_to_owner(const char *data_dir);
/* Removes the marker, durably, after everything else is durable. ERR_IO. */
MUST_USE enum err restore_folder_end(const char *data_dir);

#endif
