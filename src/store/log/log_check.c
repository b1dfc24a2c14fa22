/* SPDX-License-Identifier: Apache-2.0 */
/* log_check.c: checks a raft.db and all its entries without writing to it (log_db_check in log_db.h). */
#include "log_schema.h"
#include "log_state.h"
#include "log_verify.h"
#include "store/sqlite/vfs_file.h"

#define LOG_CHECK_CACHE_KIB 1024

#define COUNT_GROUPS_WITHOUT_STATE "SELECT count(*) FROM groups WHERE group_id NOT IN (SELECT group_id FROM hard_state)"

struct checked {
    uint64_t next_index;
    bool fails; /* that entry is there, but its checksum is wrong */
};

static bool check_entry(void *context, const struct entry *e, uint64_t position, bool sound)
{
    struct checked *c = context;
    UNUSED(position);
    bool good = sound && e->index == c->next_index;
    c->fails = !sound;
    c->next_index += good;
    return good;
}

static enum err check_group(struct log_db *log, uint32_t group, uint64_t trimmed_index, uint64_t last_index)
{
    struct checked c = {.next_index = trimmed_index + 1};
    enum err error = log_entries_read(&log->entries, group, c.next_index, check_entry, &c);
    if (error != OK || (!c.fails && c.next_index > last_index)) {
        return error;
    }
    return db_damaged(&log->db, "entry %" PRIu64 " of group %" PRIu32 " %s", c.next_index, group,
                      c.fails ? "fails its checksum" : "is missing, or its block fails its checksum");
}

/* Checks the entries of all groups. It reads in one transaction, because the node may be running. */
static enum err check_entries(struct log_db *log)
{
    sqlite3_stmt *s = NULL;
    bool row = true;
    log->entries.blocks.db = &log->db;
    enum err error = db_execute(&log->db, "BEGIN");
    if (error != OK) {
        goto out;
    }
    error = log_entries_load(&log->entries);
    if (error != OK) {
        goto out;
    }
    error = db_prepare(&log->db, "SELECT group_id, trimmed_index, last_log_index FROM hard_state", &s);
    while (error == OK && (error = db_step(&log->db, s, &row)) == OK && row) {
        error = check_group(log, (uint32_t)db_column_u64(s, 0), db_column_u64(s, 1), db_column_u64(s, 2));
    }
out:
    log_entries_free(&log->entries);
    return error;
}

enum err log_open_read_only(struct db *db, const char *path, struct problem *problem)
{
    bool created = false;
    const struct db_settings settings = {.path = path,
                                         .name = "raft.db",
                                         .application_id = DB_APPLICATION_RAFT,
                                         .format = LOG_DB_FORMAT,
                                         .first_format = DB_FORMAT_0_1,
                                         .cache_kib = LOG_CHECK_CACHE_KIB};
    return db_open(db, &settings, &created, problem);
}

static enum err check_open_file(struct log_db *log, const char *data_dir)
{
    struct raft_mark_seal seal = {0};
    enum err error = raft_mark_read_seal(data_dir, &seal);
    if (error != OK) {
        return error;
    }
    error = log_verify(&log->db, &seal);
    if (error != OK) {
        return error;
    }
    int64_t lacking = 0;
    error = db_number(&log->db, COUNT_GROUPS_WITHOUT_STATE, &lacking);
    if (error != OK) {
        return error;
    }
    if (lacking > 0) {
        return db_damaged(&log->db, "hard_state lacks the row of a group");
    }
    return check_entries(log);
}

enum err log_check_file(const char *data_dir, const char *name, struct problem *problem)
{
    struct log_db *log = mem_zalloc(sizeof(*log));
    char *path = NULL;
    enum err error = vfs_path(data_dir, name, &path);
    if (error == OK) {
        error = log_open_read_only(&log->db, path, problem);
    }
    if (error == OK) {
        error = check_open_file(log, data_dir);
    }
    if (error != OK && (log->db.damage[0] != '\0' || problem->text[0] == '\0')) {
        problem_set(problem, "%s", log->db.damage[0] != '\0' ? log->db.damage : err_text(error));
    }
    db_close(&log->db);
    mem_free(path);
    mem_free(log);
    return error;
}

enum err log_db_check(const char *data_dir, struct problem *problem)
{
    return log_check_file(data_dir, "raft.db", problem);
}
