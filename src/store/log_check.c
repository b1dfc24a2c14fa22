/* SPDX-License-Identifier: Apache-2.0 */
/* log_check.c: log_db_check of log_db.h. */
#include "log_schema.h"
#include "log_state.h"
#include "vfs_file.h"

#define LOG_CHECK_CACHE_KIB 1024

static enum err check_entries(struct log_db *log)
{
    bool row = true;
    enum err error =
        db_prepare(&log->db, "SELECT id, term, type, origin, request_id, crc, data FROM log", &log->entry_read);
    while (error == OK && (error = db_step(&log->db, log->entry_read, &row)) == OK && row) {
        uint32_t group = (uint32_t)(db_column_u64(log->entry_read, LOG_COLUMN_ID) >> LOG_INDEX_BITS);
        struct entry e = {0};
        bool matches = false;
        log_row_entry(log, group, &e, &matches);
        if (!matches) {
            error = db_damaged(&log->db, "entry %" PRIu64 " of group %" PRIu32 " fails its checksum", e.index, group);
        }
    }
    return error;
}

enum err log_db_check(const char *data_dir, struct problem *problem)
{
    struct log_db *log = mem_zalloc(sizeof(*log));
    char *path = NULL;
    bool created = false;
    enum err error = vfs_path(data_dir, "raft.db", &path);
    const struct db_settings settings = {.path = path,
                                         .name = "raft.db",
                                         .application_id = DB_APPLICATION_RAFT,
                                         .format = LOG_DB_FORMAT,
                                         .cache_kib = LOG_CHECK_CACHE_KIB};
    error = error == OK ? db_open(&log->db, &settings, &created, problem) : error;
    error = error == OK ? db_check_structure(&log->db, NULL) : error;
    error = error == OK ? check_entries(log) : error;
    if (error != OK && (log->db.damage[0] != '\0' || problem->text[0] == '\0')) {
        problem_set(problem, "%s", log->db.damage[0] != '\0' ? log->db.damage : err_text(error));
    }
    db_close(&log->db);
    mem_free(path);
    mem_free(log);
    return error;
}
