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
#include "db.h"
#include "host_files.h"
#include "kv_schema.h"
#include "kv_table.h"
#include "vfs_file.h"

#include <stdio.h>

#define KV_NAME_MAX        64
#define KV_CONNECT_BUSY_MS 250
#ifndef HOLDFAST_SMALL_BOUNDS
#define KV_GENERATIONS_SEARCHED 16384 /* a node gets a new number only when it was away for long, so this takes years */
#else
#define KV_GENERATIONS_SEARCHED 256 /* the simulator starts many empty nodes, and lets them live for minutes */
#endif

static enum err file_path(const char *data_dir, uint32_t group, uint64_t generation, const char *suffix, char **out)
{
    char name[KV_NAME_MAX];
    (void)snprintf(name, sizeof(name), "group-%" PRIu32 "/kv-%" PRIu64 ".db%s", group, generation, suffix);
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

enum err kv_connect(struct db *db, const char *path, const char *name, int cache_kib, char *problem,
                    size_t problem_size)
{
    bool created = false;
    const struct db_settings settings = {
        .path = path,
        .name = name,
        .application_id = DB_APPLICATION_KV,
        .format = KV_DB_FORMAT,
        .cache_kib = cache_kib,
        .busy_timeout_ms = KV_CONNECT_BUSY_MS,
    };
    return db_open(db, &settings, &created, problem, problem_size);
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

/* raft.db was lost, so it records no generation: use the newest complete table. */
static enum err search_newest(const char *data_dir, uint32_t group, uint64_t *out)
{
    for (uint64_t i = 0; i < KV_GENERATIONS_SEARCHED; i++) {
        bool whole = false;
        enum err error = is_whole(data_dir, group, i, &whole);
        if (error != OK) {
            return error;
        }
        *out = whole ? i : *out;
    }
    return OK;
}

static bool lacks_folder(const char *data_dir, uint32_t group)
{
    char name[KV_NAME_MAX];
    char *path = NULL;
    uint64_t inode = 0;
    (void)snprintf(name, sizeof(name), "group-%" PRIu32, group);
    bool lacks = vfs_path(data_dir, name, &path) == OK && host_inode(path, &inode) == ERR_NOT_FOUND;
    mem_free(path);
    return lacks;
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
    if (error == OK && next) {
        *out = named + 1;
    } else if (error == OK && named == 0 && !lacks_folder(data_dir, group)) {
        error = search_newest(data_dir, group, out);
    }
    return error;
}

enum err kv_generation_remove(const char *data_dir, uint32_t group, uint64_t generation)
{
    char *path = NULL;
    char *part_path = NULL;
    enum err error = kv_path(data_dir, group, generation, &path);
    if (error == OK) {
        error = kv_part_path(data_dir, group, generation, &part_path);
    }
    if (error == OK) {
        error = db_files_remove(path);
    }
    if (error == OK) {
        error = vfs_file_remove(part_path);
    }
    mem_free(part_path);
    mem_free(path);
    return error;
}

enum err kv_generations_clean(const char *data_dir, uint32_t group, uint64_t current)
{
    bool part = false;
    enum err error = is_part(data_dir, group, current + 1, &part);
    if (error == OK && !part) { /* a partly received table is continued or overwritten */
        error = kv_generation_remove(data_dir, group, current + 1);
    }
    if (error == OK && current > 0) {
        error = kv_generation_remove(data_dir, group, current - 1);
    }
    return error;
}
