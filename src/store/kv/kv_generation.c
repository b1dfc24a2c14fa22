/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_generation.c: finds which of the files kv-<n>.db is a group's table. A received snapshot gets a new file name. It
 * is never renamed over a live file, because SQLite pairs a database with its -wal by name (trap 58). The number rises
 * by one with each snapshot, and raft.db records the current one in the transaction that restarts the log after the
 * snapshot.
 *
 * So after a crash there are at most two files: the current one and one other. The other is either the next one or the
 * one before it, which was not removed yet. The next one is unfinished (then kv-<n>.db-part exists too), or complete
 * but not recorded yet.
 */
#include "kv_damage.h"
#include "kv_schema.h"
#include "kv_table.h"
#include "store/sqlite/vfs_file.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KV_NAME_MAX          64
#define KV_CONNECT_BUSY_MS   250
#define KV_GENERATIONS_TRIED 256 /* in the simulator, whose VFS cannot list a folder */

static enum err file_path(const char *data_dir, uint32_t group, uint64_t generation, const char *suffix, char **out)
{
    char name[KV_NAME_MAX];
    if (generation == KV_GENERATION_EMPTY) {
        (void)snprintf(name, sizeof(name), "group-%" PRIu32 "/kv-empty.db%s", group, suffix);
    } else {
        (void)snprintf(name, sizeof(name), "group-%" PRIu32 "/kv-%" PRIu64 ".db%s", group, generation, suffix);
    }
    return vfs_path(data_dir, name, out);
}

enum err kv_path(const char *data_dir, uint32_t group, uint64_t generation, char **out)
{
    return file_path(data_dir, group, generation, "", out);
}

enum err kv_part_path(const char *data_dir, uint32_t group, uint64_t generation, char **out)
{
    return file_path(data_dir, group, generation, "-part", out);
}

static enum err is_part(const char *data_dir, uint32_t group, uint64_t generation, bool *out)
{
    char *path = NULL;
    enum err error = kv_part_path(data_dir, group, generation, &path);
    if (error == OK) {
        error = vfs_file_exists(path, out);
        mem_free(path);
    }
    return error;
}

enum err kv_connect(struct db *db, const char *path, const char *name, int cache_kib, struct problem *problem)
{
    bool created = false;
    const struct db_settings settings = {
        .path = path,
        .name = name,
        .application_id = DB_APPLICATION_KV,
        .format = KV_DB_FORMAT,
        .first_format = DB_FORMAT_0_1,
        .cache_kib = cache_kib,
        .busy_timeout_ms = KV_CONNECT_BUSY_MS,
    };
    return db_open(db, &settings, &created, problem);
}

static enum err is_there(const char *data_dir, uint32_t group, uint64_t generation, bool *out)
{
    char *path = NULL;
    enum err error = kv_path(data_dir, group, generation, &path);
    if (error == OK) {
        error = vfs_file_exists(path, out);
        mem_free(path);
    }
    return error;
}

static enum err is_whole(const char *data_dir, uint32_t group, uint64_t generation, bool *out)
{
    bool part = false;
    enum err error = is_there(data_dir, group, generation, out);
    if (error == OK && *out) {
        error = is_part(data_dir, group, generation, &part);
        *out = !part;
    }
    return error;
}

static enum err take_if_newer(const char *data_dir, uint32_t group, uint64_t generation, uint64_t *newest)
{
    bool whole = false;
    enum err error = generation > *newest ? is_whole(data_dir, group, generation, &whole) : OK;
    *newest = whole ? generation : *newest;
    return error;
}

static enum err search_folder(const char *data_dir, uint32_t group, uint64_t *out)
{
    char name[KV_NAME_MAX];
    char *folder = NULL;
    (void)snprintf(name, sizeof(name), "group-%" PRIu32, group);
    enum err error = vfs_path(data_dir, name, &folder);
    if (error != OK) {
        return error;
    }
    DIR *listing = opendir(folder);
    error = listing != NULL || errno == ENOENT ? OK : ERR_IO;
    mem_free(folder);
    if (listing == NULL) {
        return error;
    }
    while (error == OK) {
        errno = 0;
        const struct dirent *file = readdir(listing);
        if (file == NULL) {
            error = errno == 0 ? OK : ERR_IO;
            break;
        }
        if (fnmatch("kv-+([0-9]).db", file->d_name, FNM_EXTMATCH) == 0) {
            error = take_if_newer(data_dir, group, strtoull(file->d_name + strlen("kv-"), NULL, 10), out);
        }
    }
    (void)closedir(listing);
    return error;
}

/* Finds the newest complete table. This is needed if raft.db was lost, or has a damaged generation number. */
static enum err search_newest(const char *data_dir, uint32_t group, uint64_t *out)
{
    enum err error = OK;
    if (vfs_is_host()) {
        return search_folder(data_dir, group, out);
    }
    for (uint64_t i = 0; error == OK && i < KV_GENERATIONS_TRIED; i++) {
        error = take_if_newer(data_dir, group, i, out);
    }
    return error;
}

enum err kv_generation_find(const char *data_dir, uint32_t group, uint64_t named, uint64_t *out)
{
    bool there = false;
    bool next = false;
    *out = named;
    enum err error = is_there(data_dir, group, named, &there);
    if (error != OK || there) {
        return error;
    }
    error = is_whole(data_dir, group, named + 1, &next);
    if (error != OK) {
        return error;
    }
    if (next) {
        *out = named + 1;
        return OK;
    }
    uint64_t newest = 0;
    error = search_newest(data_dir, group, &newest);
    if (error != OK) {
        return error;
    }
    error = is_whole(data_dir, group, newest, &there);
    *out = there ? newest : named;
    return error;
}

enum err kv_generation_remove(const char *data_dir, uint32_t group, uint64_t generation)
{
    static const char *const suffixes[] = {"", "-part", KV_MARK_SUFFIX};
    enum err error = OK;
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(suffixes); i++) {
        char *path = NULL;
        error = file_path(data_dir, group, generation, suffixes[i], &path);
        if (error == OK) {
            error = i == 0 ? db_files_remove(path) : vfs_file_remove(path);
        }
        mem_free(path);
    }
    return error;
}

enum err kv_generations_clean(const char *data_dir, uint32_t group, uint64_t current)
{
    bool part = false;
    enum err error = is_part(data_dir, group, current + 1, &part);
    if (error != OK) {
        return error;
    }
    if (!part) { /* a partly received table is continued or overwritten */
        error = kv_generation_remove(data_dir, group, current + 1);
        if (error != OK) {
            return error;
        }
    }
    if (current == 0) {
        return OK;
    }
    error = kv_damage_keep(data_dir, group, current - 1);
    if (error != OK) {
        return error;
    }
    return kv_generation_remove(data_dir, group, current - 1);
}
