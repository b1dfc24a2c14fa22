/* SPDX-License-Identifier: Apache-2.0 */
/* extract.c: see extract.h. */
#include "extract.h"

#include "backup_writer.h"
#include "progress.h"
#include "scratch.h"

#include <stdio.h>
#include <string.h>

struct extraction {
    const struct extract_order *order;
    struct backup_writer *writer;
    struct progress progress;
    struct buffer bytes;  /* of the present file */
    struct point reached; /* the target, as far as the files so far tell */
};

static bool is_wanted(const struct extraction *x, const struct record *r)
{
    return r->numbers[0] <= x->reached.revision && view_shared(r->name, x->order->prefix) == x->order->prefix.size;
}

/* Inside a file of changes, the marks turn a time into a revision, or a revision into a time. */
static void take_mark(struct extraction *x, const struct archive_file *f, struct point mark)
{
    struct target t = x->order->target;
    if (t.revision == 0 && mark.time_ms <= t.time_ms && mark.revision <= f->until.revision) {
        x->reached = mark;
    } else if (t.revision != 0 && mark.revision >= t.revision) {
        x->reached.time_ms = MIN(x->reached.time_ms, mark.time_ms);
    }
}

/* whole: the target is not before the end of the file. */
static enum err take_record(struct extraction *x, const struct archive_file *f, const struct record *r, bool whole)
{
    switch (r->kind) {
    case RECORD_MARK:
        if (!whole) {
            take_mark(x, f, (struct point){r->numbers[0], r->numbers[1]});
        }
        return OK;
    case RECORD_PUT: {
        const struct key_value pair = {.key = r->name,
                                       .value = r->value,
                                       .mod_revision = r->numbers[0],
                                       .create_revision = r->numbers[1],
                                       .version = r->numbers[2],
                                       .lease = r->numbers[3]};
        return pair.mod_revision < 1 ? ERR_CORRUPT : is_wanted(x, r) ? backup_writer_put(x->writer, &pair) : OK;
    }
    case RECORD_DELETE:
        return is_wanted(x, r) ? backup_writer_delete(x->writer, r->name) : OK;
    case RECORD_LEASE:
        return whole || r->numbers[1] > 0 ? backup_writer_lease(x->writer, r->numbers[0], r->numbers[1]) : OK;
    case RECORD_ROW:
    case RECORD_ROW_GONE:
        return whole ? backup_writer_row(x->writer, r->name, r->kind == RECORD_ROW ? &r->value : NULL) : OK;
    case RECORD_FORGET:
        return whole ? backup_writer_forget_state(x->writer) : OK;
    case RECORD_KINDS_END:
        break;
    }
    return ERR_CORRUPT;
}

static enum err take_file(struct extraction *x, const struct listed *e, bool is_final, struct problem *problem)
{
    const struct archive_file *f = &e->file;
    struct target t = x->order->target;
    struct reader records = {0};
    struct record r;
    bool inside = t.revision != 0 ? t.revision < f->until.revision : t.time_ms != 0 && t.time_ms < f->until.time_ms;
    bool whole = !is_final || listed_is_copy(e) || !inside;
    x->reached = whole ? f->until : t.revision != 0 ? (struct point){t.revision, f->until.time_ms} : f->from;
    enum err error = archive_file_fetch(x->order->bucket, f, &x->bytes, problem);
    if (error == OK && x->order->only_fetch) {
        progress_add(&x->progress, x->bytes.size);
    } else if (error == OK) {
        error = archive_file_open(x->order->settings, f, &x->bytes, &records, problem);
    }
    if (error != OK) {
        return error;
    }
    for (size_t left = records.size; error == OK && record_next(&records, &r); left = records.size) {
        error = take_record(x, f, &r, whole);
        progress_add(&x->progress, left - records.size);
    }
    x->progress.files++;
    if (records.failed || error == ERR_CORRUPT) {
        problem_set(problem, "%s is damaged: a record cannot be read", archive_file_name(f).text);
        return ERR_CORRUPT;
    }
    return error;
}

/* The places in the catalog of the files that lead to `end`, from the last to the first. */
static size_t route_to(const struct catalog *c, const struct listed *end, size_t *route)
{
    size_t count = 0;
    for (; end->before != NULL; end = end->before) {
        route[count++] = (size_t)(end - c->entries);
    }
    for (size_t i = 0; i <= end->file.part; i++) {
        route[count++] = (size_t)(end - c->entries) - i;
    }
    return count;
}

/* ERR_CORRUPT: a file was refused and marked. */
static enum err follow(struct extraction *x, const struct listed *end, struct extracted *out, struct problem *problem)
{
    const struct extract_order *order = x->order;
    size_t *route = mem_alloc(order->catalog->count * sizeof(*route));
    out->files = x->progress.all_files = route_to(order->catalog, end, route);
    out->cluster_id = end->file.folder.cluster_id;
    x->progress.files = 0;
    problem->text[0] = '\0';
    enum err error = order->only_fetch ? OK : scratch_make(&out->folder, problem);
    if (error == OK && !order->only_fetch) {
        log_set_level(LOG_WARNING); /* a new table reports the upgrade of its format */
        error = backup_writer_open(out->folder, out->cluster_id, &x->writer, problem);
        log_set_level(LOG_INFO);
        error = error == ERR_CORRUPT ? ERR_IO : error;
    }
    for (size_t i = out->files; error == OK && i > 0; i--) {
        struct listed *e = &order->catalog->entries[route[i - 1]];
        error = take_file(x, e, i == 1, problem);
        e->bad = error == ERR_CORRUPT;
    }
    if (error == OK && x->writer != NULL) {
        error = backup_writer_finish(x->writer, MAX(x->reached.revision, order->same_revision));
    }
    if (error != OK && problem->text[0] == '\0') {
        problem_set(problem, "the temporary file in %s cannot be written: %s; name another folder in TMPDIR",
                    out->folder, err_text(error));
    }
    backup_writer_close(&x->writer);
    mem_free(route);
    return error;
}

enum err extract(const struct extract_order *order, struct extracted *out, struct problem *problem)
{
    struct extraction x = {.order = order, .progress.what = "reading the archive"};
    enum err error = ERR_CORRUPT;
    x.progress.bytes_per_second = order->paced ? order->settings->bytes_per_second : 0;
    *out = (struct extracted){0};
    while (error == ERR_CORRUPT) { /* each turn marks one more file */
        const struct listed *end = catalog_find(order->catalog, order->target, problem);
        error = end != NULL ? follow(&x, end, out, problem) : ERR_NOT_FOUND;
        if (error == ERR_CORRUPT) {
            fprintf(stderr, "holdfastctl: %s\n", problem->text);
            out->bad_files++;
            extracted_free(out);
            catalog_link(order->catalog);
        }
    }
    if (error == OK && out->folder != NULL) {
        size_t size = strlen(out->folder) + sizeof("/" BACKUP_WRITER_FILE);
        out->path = mem_alloc(size);
        (void)snprintf(out->path, size, "%s/" BACKUP_WRITER_FILE, out->folder);
    }
    out->revision = x.reached.revision;
    out->time_ms = x.reached.time_ms;
    buffer_free(&x.bytes);
    return error;
}

enum err extract_prefix(const struct config_backup *settings, uint64_t cluster_id, int64_t revision, int64_t time_ms,
                        struct view prefix, struct extracted *out, struct problem *problem)
{
    struct catalog catalog = {0};
    struct extract_order order = {
        .settings = settings, .catalog = &catalog, .target = {revision, time_ms}, .prefix = prefix};
    *out = (struct extracted){0};
    enum err error = bucket_open(settings, &order.bucket, problem);
    if (error == OK) {
        error = catalog_read(order.bucket, &(struct archive_folder){.cluster_id = cluster_id}, &catalog, problem);
    }
    error = error == OK ? extract(&order, out, problem) : error;
    if (error != OK) {
        extracted_free(out);
    }
    catalog_free(&catalog);
    bucket_close(&order.bucket);
    return error;
}

void extracted_free(struct extracted *x)
{
    if (x->folder != NULL) {
        scratch_remove();
    }
    mem_free(x->path);
    x->folder = x->path = NULL;
}
