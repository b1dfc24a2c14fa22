/* SPDX-License-Identifier: Apache-2.0 */
/* auth_switch.c: reads from the files of a node whether authentication is on. See inspect.h. */
#include "inspect.h"

#include "node_files.h"
#include "store/sqlite/db.h"
#include "system_rows.h"

#include <stdio.h>
#include <unistd.h>

static bool has_row(const struct read_only *file, const char *sql)
{
    sqlite3_stmt *row = NULL;
    bool found = read_only_ask(file, sql, &row) == SQLITE_ROW;
    (void)sqlite3_finalize(row);
    return found;
}

static bool never(void)
{
    return false;
}

bool inspect_auth_may_be_on(const char *data_dir)
{
    static const char enabled[] = "SELECT 1 FROM system WHERE name = CAST('" AUTH_ROW_PREFIX "' AS BLOB)"
                                  " AND json_extract(CAST(value AS TEXT), '$.enabled')";
    struct problem problem = {""};
    struct node_files files = {.interrupted = never};
    char *log_path = db_path_with(data_dir, "/raft.db");
    bool on = access(log_path, F_OK) == 0; /* a node that must repair its kv.db cannot tell */
    mem_free(log_path);
    if (node_files_open(&files, data_dir, &problem) == OK && files.group_count > 0 &&
        files.groups[0].group == GROUP_DEFAULT) {
        char later_change[128];
        (void)snprintf(later_change, sizeof(later_change),
                       "SELECT 1 FROM log_readable WHERE group_id = 0 AND idx > %" PRIu64 " AND op = 'auth'",
                       files.groups[0].applied_index);
        on = has_row(&files.groups[0].file, enabled) || has_row(&files.log, later_change);
    }
    node_files_close(&files);
    buffer_free(&files.notes);
    return on;
}
