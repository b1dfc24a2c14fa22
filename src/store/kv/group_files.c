/* SPDX-License-Identifier: Apache-2.0 */
/* group_files.c: removes the folder of a Raft group that this node no longer has a replica of (kv_table.h). */
#include "kv_damage.h"
#include "kv_snapshot.h"
#include "kv_table.h"
#include "store/sqlite/vfs_file.h"

#include <dirent.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define OWN_FILES "@(kv|kv-+([0-9])|snapshot-+([0-9])).db?(-wal|-shm|-journal|.next)"

/*
 * The VFS does not see the link kv.db or empty files, so this uses libc. Files that holdfast did not make stay, and so
 * does their folder.
 */
static void remove_folder(const char *data_dir, uint32_t group)
{
    char *folder = NULL;
    char name[32];
    (void)snprintf(name, sizeof(name), "group-%" PRIu32, group);
    if (!vfs_is_host() || vfs_path(data_dir, name, &folder) != OK) {
        return;
    }
    DIR *listing = opendir(folder);
    if (listing != NULL) {
        for (const struct dirent *file; (file = readdir(listing)) != NULL;) {
            if (fnmatch(OWN_FILES, file->d_name, FNM_EXTMATCH) == 0) {
                (void)unlinkat(dirfd(listing), file->d_name, 0);
            }
        }
        (void)closedir(listing);
        (void)rmdir(folder);
    }
    mem_free(folder);
}

enum err kv_group_remove(const char *data_dir, uint32_t group)
{
    ASSERT(group != 0);
    uint64_t generation = 0;
    enum err error = kv_generation_find(data_dir, group, 0, &generation);
    if (error != OK) {
        return error;
    }
    for (uint32_t slot = 0; slot < KV_FROZEN_SLOTS; slot++) {
        error = kv_snapshot_remove(data_dir, group, slot);
        if (error != OK) {
            return error;
        }
    }
    error = kv_damage_forget(data_dir, group);
    if (error != OK) {
        return error;
    }
    /* The table goes last, so that a start after a crash finds the other files by it. */
    const uint64_t order[] = {KV_GENERATION_EMPTY, generation + 1, generation > 0 ? generation - 1 : 0, generation};
    for (size_t i = 0; i < ARRAY_COUNT(order); i++) {
        error = kv_generation_remove(data_dir, group, order[i]);
        if (error != OK) {
            return error;
        }
    }
    remove_folder(data_dir, group);
    return OK;
}
