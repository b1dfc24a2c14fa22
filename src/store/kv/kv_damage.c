/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_damage.c: the files that remember a damaged table and count the repairs (kv_check.h). Operators read and write
 * them, so they are text. The file `repairs` has one line: the number of all repairs, the time at which the day began,
 * the repairs in that day, and the last reason.
 */
#include "kv_damage.h"

#include "store/host_files.h"
#include "kv_meta.h"
#include "kv_schema.h"
#include "store/sqlite/vfs_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DAY_S             UINT64_C(86400)
#define LINE_BYTES        (DAMAGE_TEXT_MAX + 64)
#define PATH_BYTES        4200
#define MEMBERS_CACHE_KIB 64
#define KEPT_NAME         "damaged.db"
#define REPAIRS_NAME      "repairs"
/* The first words of a mark. They are part of the file's format. */
#define TO_EMPTY "it is to be emptied to make space for a snapshot: "
#define EMPTIED  "it was emptied to make space for a snapshot: "

struct repairs {
    uint64_t count, day_began_s, day_count;
    char reason[DAMAGE_TEXT_MAX];
};

/* ---- files of one line ----------------------------------------------------------------------------- */

/* The line is empty if there is no file. */
static enum err line_read(const char *path, char line[LINE_BYTES], bool *found)
{
    struct vfs_file *file = NULL;
    uint64_t size = 0;
    memset(line, 0, LINE_BYTES);
    enum err error = vfs_file_open_read(path, &file);
    *found = error == OK;
    if (error != OK) {
        return error == ERR_NOT_FOUND ? OK : error;
    }
    error = vfs_file_size(file, &size);
    if (error == OK) {
        error = vfs_file_read(file, 0, line, MIN(size, (uint64_t)LINE_BYTES - 1));
    }
    vfs_file_close(&file);
    line[strcspn(line, "\r\n")] = '\0';
    db_make_printable(line);
    return error;
}

static enum err line_write(const char *path, const char *line)
{
    char text[LINE_BYTES + 1];
    (void)snprintf(text, sizeof(text), "%.*s\n", LINE_BYTES - 1, line);
    return vfs_file_store(path, view_of_text(text));
}

/* The paths of one table's files. */
struct paths {
    char table[PATH_BYTES], mark[PATH_BYTES], kept[PATH_BYTES], repairs[PATH_BYTES];
};

static enum err paths_of(const char *data_dir, uint32_t group, uint64_t generation, struct paths *out)
{
    char *table = NULL;
    enum err error = kv_path(data_dir, group, generation, &table);
    if (error != OK) {
        return error;
    }
    const char *slash = strrchr(table, '/');
    int folder = slash != NULL ? (int)(slash - table) : 0;
    (void)snprintf(out->table, PATH_BYTES, "%s", table);
    (void)snprintf(out->mark, PATH_BYTES, "%s" KV_MARK_SUFFIX, table);
    (void)snprintf(out->kept, PATH_BYTES, "%.*s/" KEPT_NAME, folder, table);
    (void)snprintf(out->repairs, PATH_BYTES, "%.*s/" REPAIRS_NAME, folder, table);
    mem_free(table);
    return OK;
}

/* A number that cannot be read counts as 0. */
static enum err repairs_read(const struct paths *paths, struct repairs *out)
{
    char line[LINE_BYTES];
    char *at = line;
    bool found = false;
    enum err error = line_read(paths->repairs, line, &found);
    out->count = strtoull(at, &at, 10);
    out->day_began_s = strtoull(at, &at, 10);
    out->day_count = strtoull(at, &at, 10);
    (void)snprintf(out->reason, sizeof(out->reason), "%.*s", DAMAGE_TEXT_MAX - 1, at + strspn(at, " "));
    return error;
}

/*
 * Repairs are limited per day, and a day is the 24 hours from its first repair. Returns the seconds left of that day; 0
 * if it is over, or if the clock was set back before its start.
 */
static uint64_t day_left_s(const struct repairs *r)
{
    uint64_t passed_s = vfs_time_s() - r->day_began_s;
    return r->day_count > 0 && passed_s < DAY_S ? DAY_S - passed_s : 0;
}

/* ---- marks ----------------------------------------------------------------------------------------- */

const char *kv_damage_reason(const struct problem *problem)
{
    const char *words = strstr(problem->text, KV_IS_DAMAGED);
    return words != NULL ? words + strlen(KV_IS_DAMAGED) : "it cannot be opened";
}

enum err kv_damage_mark(const char *data_dir, uint32_t group, uint64_t generation, const char *reason)
{
    struct paths paths;
    enum err error = paths_of(data_dir, group, generation, &paths);
    return error == OK ? line_write(paths.mark, reason) : error;
}

enum err kv_damage_mark_db(const struct db *db, const char **reason)
{
    char path[PATH_BYTES];
    *reason = db->damage[0] != '\0' ? db->damage : *reason;
    (void)snprintf(path, sizeof(path), "%s" KV_MARK_SUFFIX, db->path);
    return line_write(path, *reason);
}

enum err kv_damage_read(const char *data_dir, uint32_t group, uint64_t generation, uint32_t repairs_per_day,
                        struct kv_damage *out)
{
    struct paths paths;
    struct repairs repairs;
    char line[LINE_BYTES];
    enum err error = paths_of(data_dir, group, generation, &paths);
    if (error != OK) {
        return error;
    }
    error = line_read(paths.mark, line, &out->marked);
    if (error != OK) {
        return error;
    }
    error = repairs_read(&paths, &repairs);
    if (error != OK) {
        return error;
    }
    (void)snprintf(out->reason, sizeof(out->reason), "%.*s", DAMAGE_TEXT_MAX - 1, out->marked ? line : repairs.reason);
    out->repairs = repairs.count;
    out->wait_s = repairs.day_count >= repairs_per_day ? day_left_s(&repairs) : 0;
    if (repairs_per_day == 0) {
        out->wait_s = UINT64_MAX;
    }
    return OK;
}

void kv_damage_members(const char *data_dir, uint32_t group, uint64_t generation, struct configuration *out)
{
    struct db db = {0};
    struct paths paths;
    struct problem problem;
    struct kv_meta *meta = mem_zalloc(sizeof(*meta));
    *out = (struct configuration){0};
    if (paths_of(data_dir, group, generation, &paths) == OK &&
        kv_connect(&db, paths.table, "damaged kv.db", MEMBERS_CACHE_KIB, &problem) == OK &&
        kv_meta_read(&db, meta, NULL) == OK) {
        *out = meta->configuration;
    }
    db_close(&db);
    mem_free(meta);
}

enum err kv_damage_check_wal(struct db *db, uint64_t applied_index)
{
    struct db alone = {.settings = db->settings};
    struct kv_cursor meta = {.db = &alone, .table = TABLE_META};
    struct kv_state state = {0};
    /* After a crash within a checkpoint, the file alone may be unreadable. */
    bool known = db_open_immutable(db->path, &alone.handle) == SQLITE_OK && kv_state_read(&meta, &state) == OK;
    db_close(&alone);
    if (!known || state.applied_index <= applied_index) {
        return OK;
    }
    db->failed = true; /* so that no checkpoint removes the proof */
    return db_damaged(db, "its write-ahead log has lost entries %" PRIu64 " to %" PRIu64, applied_index + 1,
                      state.applied_index);
}

/* ---- making space ---------------------------------------------------------------------------------- */

static bool is_marked(const struct kv_damage *damage, const char *words)
{
    return damage->marked && strncmp(damage->reason, words, strlen(words)) == 0;
}

bool kv_damage_mark_for_space(const char *data_dir, uint32_t group, uint64_t generation, uint32_t repairs_per_day,
                              uint64_t needed_bytes)
{
    struct paths paths;
    struct kv_damage damage;
    uint64_t free_bytes = 0, table_bytes = 0;
    char reason[LINE_BYTES];
    if (paths_of(data_dir, group, generation, &paths) != OK || host_free_bytes(data_dir, &free_bytes) != OK ||
        host_allocated_bytes(paths.table, &table_bytes) != OK ||
        kv_damage_read(data_dir, group, generation, repairs_per_day, &damage) != OK) {
        return false;
    }
    bool helps = free_bytes < needed_bytes && table_bytes >= needed_bytes - free_bytes;
    if (!helps || is_marked(&damage, EMPTIED) || damage.wait_s > 0) {
        return false;
    }
    (void)snprintf(reason, sizeof(reason), TO_EMPTY "%s", damage.marked ? damage.reason : "it was out of date");
    return line_write(paths.mark, reason) == OK;
}

enum err kv_damage_free_space(const char *data_dir, uint32_t group, uint64_t generation, const struct kv_damage *damage,
                              struct problem *problem)
{
    struct paths paths;
    if (!is_marked(damage, TO_EMPTY)) {
        return OK;
    }
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    batch->revision = 1;
    batch->members = mem_alloc(sizeof(*batch->members));
    kv_damage_members(data_dir, group, generation, batch->members);
    enum err error = paths_of(data_dir, group, generation, &paths);
    if (error == OK) {
        error = db_files_remove(paths.table);
    }
    if (error == OK) {
        error = kv_writer_write_once(data_dir, group, generation, batch, problem);
    } else {
        problem_set(problem, "%s/group-%" PRIu32 "/kv.db cannot be removed: %s", data_dir, group, err_text(error));
    }
    kv_batch_free(&batch);
    if (error != OK) {
        return error;
    }
    /* Only once, because an operator may put another file in its place. */
    char reason[LINE_BYTES];
    (void)snprintf(reason, sizeof(reason), EMPTIED "%s", damage->reason + strlen(TO_EMPTY));
    error = line_write(paths.mark, reason);
    if (error != OK) {
        problem_set(problem, "%s cannot be written: %s", paths.mark, err_text(error));
    }
    return error;
}

/* ---- after the repair ------------------------------------------------------------------------------ */

static enum err count_repair(const struct paths *paths, const char *reason)
{
    struct repairs r;
    char line[LINE_BYTES];
    enum err error = repairs_read(paths, &r);
    if (day_left_s(&r) == 0) {
        r.day_began_s = vfs_time_s();
        r.day_count = 0;
    }
    (void)snprintf(line, sizeof(line), "%" PRIu64 " %" PRIu64 " %" PRIu64 " %.*s", r.count + 1, r.day_began_s,
                   r.day_count + 1, DAMAGE_TEXT_MAX - 1, reason);
    return error == OK ? line_write(paths->repairs, line) : error;
}

enum err kv_damage_keep(const char *data_dir, uint32_t group, uint64_t generation)
{
    struct paths paths;
    char reason[LINE_BYTES];
    bool marked = false, there = false;
    enum err error = paths_of(data_dir, group, generation, &paths);
    if (error != OK) {
        return error;
    }
    error = line_read(paths.mark, reason, &marked);
    if (error != OK || !marked) {
        return error;
    }
    error = vfs_file_exists(paths.table, &there);
    if (error != OK || !there) {
        return error;
    }
    error = count_repair(&paths, reason);
    if (error != OK && error != ERR_DISK_FULL) { /* a node with a full disk must be able to start */
        return error;
    }
    error = db_files_remove(paths.kept);
    if (error != OK) {
        return error;
    }
    return host_database_rename(paths.table, paths.kept);
}

enum err kv_damage_forget(const char *data_dir, uint32_t group)
{
    struct paths paths;
    enum err error = paths_of(data_dir, group, 0, &paths);
    if (error != OK) {
        return error;
    }
    error = db_files_remove(paths.kept);
    if (error != OK) {
        return error;
    }
    return vfs_file_remove(paths.repairs);
}
