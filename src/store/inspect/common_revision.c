/* SPDX-License-Identifier: Apache-2.0 */
/* common_revision.c: see common_revision.h. */
#include "common_revision.h"

#include "command.h"
#include "entry.h"
#include "store/log_schema.h"

/* Lowers *revision to the one before the first change that the group's file lacks. Returns SQLITE_DONE or an error. */
static int lower_to_group(const struct group_file *g, sqlite3_stmt *entries, int64_t *revision)
{
    int rc = SQLITE_DONE;
    if (g->prepared != 0) {
        *revision = MIN(*revision, g->prepared);
    }
    db_bind_u64(entries, 1, log_row_id(g->group, g->applied_index));
    db_bind_u64(entries, 2, log_row_id(g->group, LOG_INDEX_MAX));
    for (uint64_t index = g->applied_index + 1; (rc = sqlite3_step(entries)) == SQLITE_ROW; index++) {
        struct view data = db_column_view(entries, 2);
        struct command at;
        if (db_column_u64(entries, 0) != index) { /* the log was trimmed after the file was opened */
            *revision = MIN(*revision, g->revision);
            break;
        }
        if (sqlite3_column_int(entries, 1) == ENTRY_COMMAND && command_decode(data, &at) == OK &&
            command_revision_count(data) > 0) {
            *revision = MIN(*revision, MAX(g->revision, at.revision - command_revision_count(data)));
            break;
        }
    }
    db_done(entries);
    return rc == SQLITE_ROW ? SQLITE_DONE : rc;
}

enum err common_revision_find(struct node_files *f, int64_t *out, struct problem *problem)
{
    sqlite3_stmt *entries = NULL;
    int64_t newest = 0, complete = INT64_MAX, compacted = 0;
    int rc = sqlite3_prepare_v2(f->log.handle, "SELECT idx, type, data FROM log WHERE id > ?1 AND id <= ?2 ORDER BY id",
                                -1, &entries, NULL);
    rc = rc == SQLITE_OK ? SQLITE_DONE : rc;
    for (size_t i = 0; rc == SQLITE_DONE && i < f->span_count; i++) {
        const struct group_file *g = f->spans[i].group;
        newest = MAX(newest, g->revision);
        compacted = MAX(compacted, g->compact_revision);
        complete = f->spans[i].given_revision != 0 ? MIN(complete, f->spans[i].given_revision) : complete;
        rc = lower_to_group(g, entries, &complete);
    }
    (void)sqlite3_finalize(entries);
    if (rc != SQLITE_DONE) {
        problem_set(problem, "%s cannot be read: %s", f->log.path, sqlite3_errstr(rc));
        return ERR_IO;
    }
    if (complete < compacted) {
        node_files_note(
            f, "one partition is behind the compaction of another, so a transaction over both may be there in part");
    }
    *out = MAX(MIN(newest, complete), compacted);
    return OK;
}
