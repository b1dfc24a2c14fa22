/* SPDX-License-Identifier: Apache-2.0 */
/* common_revision.c: see common_revision.h. */
#include "common_revision.h"

#include "command.h"
#include "entry.h"
#include "store/log/log_entries.h"

struct search {
    const struct group_file *group;
    uint64_t index;   /* of the next entry */
    int64_t revision; /* the revision before the first change that the file lacks; INT64_MAX: none is found */
};

static bool look_at(void *context, const struct entry *e, uint64_t position, bool sound)
{
    struct search *s = context;
    struct command at;
    UNUSED(position);
    if (e->index != s->index++ || !sound) { /* the log was trimmed after the file was opened, or is damaged */
        s->revision = s->group->revision;
    } else if (e->type == ENTRY_COMMAND && command_decode(e->data, &at) == OK && command_revision_count(e->data) > 0) {
        s->revision = MAX(s->group->revision, at.revision - command_revision_count(e->data));
    }
    return s->revision == INT64_MAX;
}

enum err common_revision_find(struct node_files *f, int64_t *out, struct problem *problem)
{
    struct db log = {.handle = f->log.handle, .format = (int)f->log.format, .settings.name = "raft.db"};
    struct log_entries entries = {.blocks.db = &log};
    int64_t newest = 0, complete = INT64_MAX, compacted = 0;
    enum err error = log_entries_load(&entries);
    for (size_t i = 0; error == OK && i < f->span_count; i++) {
        const struct group_file *g = f->spans[i].group;
        struct search search = {.group = g, .index = g->applied_index + 1, .revision = INT64_MAX};
        newest = MAX(newest, g->revision);
        compacted = MAX(compacted, g->compact_revision);
        complete = f->spans[i].given_revision != 0 ? MIN(complete, f->spans[i].given_revision) : complete;
        complete = g->prepared != 0 ? MIN(complete, g->prepared) : complete;
        error = log_entries_read(&entries, g->group, search.index, look_at, &search);
        complete = MIN(complete, search.revision);
    }
    log_entries_free(&entries);
    log.handle = NULL; /* borrowed */
    db_close(&log);
    if (error != OK) {
        problem_set(problem, "%s cannot be read: %s", f->log.path, err_text(error));
        return ERR_IO;
    }
    if (complete < compacted) {
        node_files_note(
            f, "one partition is behind the compaction of another, so a transaction over both may be there in part");
    }
    *out = MAX(MIN(newest, complete), compacted);
    return OK;
}
