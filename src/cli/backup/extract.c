/* SPDX-License-Identifier: Apache-2.0 */
/* extract.c: see extract.h. */
#include "extract.h"

#include "auth.h"
#include "backup_writer.h"
#include "cli/output/progress.h"
#include "kv_snapshot.h"
#include "scratch.h"
#include "store/host_files.h"
#include "store/sqlite/io_hooks.h"
#include "transfer.h"

#include <stdio.h>
#include <string.h>

/*
 * Temporary files are cheaper to read than the archive. So their speed limit is this multiple of
 * backup.bytes_per_second.
 */
#define REREAD_SPEEDUP 2
/* The place of a record is the index of its file in the catalog, followed by these bits: the bytes from the record's
 * beginning to the end of the file, inverted so that places ascend. */
#define PLACE_BITS 32
#define PLACE_MASK ((UINT64_C(1) << PLACE_BITS) - 1)

struct extraction {
    const struct extract_order *order;
    struct problem *problem;
    struct backup_writer *writer;
    struct progress progress;
    size_t *route;       /* the *route*: the catalog indexes of the files to read, the last file first */
    size_t left;         /* how many files of the route are not yet fetched */
    struct point target; /* the revision to extract, and when the cluster had it */
    uint64_t put_bytes;  /* as they would be in the file, if no key were replaced */
    bool inside;         /* the target is before the end of the last file */

    /* The file that is being read. */
    struct listed *entry;
    struct buffer bytes;
    struct reader records;
    uint64_t place; /* of the last record */
    bool whole;     /* all of this file applies, because the target is not before its end */

    /* The work on the temporary file. */
    struct progress phase;
    uint64_t cached_bytes; /* since the file was last evicted from the page cache */
    uint64_t evict_bytes;  /* the limit of that in this phase */
    enum err evict_error;
};

/* ---- records ------------------------------------------------------------------------------------- */

static bool is_wanted(const struct extraction *x, const struct record *r)
{
    return r->numbers[0] <= x->target.revision && view_shared(r->name, x->order->prefix) == x->order->prefix.size;
}

static struct key_value pair_of(const struct record *r)
{
    return (struct key_value){.key = r->name,
                              .value = r->value,
                              .mod_revision = r->numbers[0],
                              .create_revision = r->numbers[1],
                              .version = r->numbers[2],
                              .lease = r->numbers[3]};
}

static enum err take_record(struct extraction *x, const struct record *r)
{
    const struct extract_order *order = x->order;
    bool whole = x->whole;
    if (order->divert != NULL && (r->kind == RECORD_PUT || r->kind == RECORD_DELETE)) {
        return is_wanted(x, r) ? order->divert(order->divert_context, r, x->place) : OK;
    }
    switch (r->kind) {
    case RECORD_MARK:
        return OK;
    case RECORD_PUT: {
        const struct key_value pair = pair_of(r);
        if (!is_wanted(x, r)) {
            return OK;
        }
        x->put_bytes += 2 * r->name.size + r->value.size + TRANSFER_ROW_BYTES;
        if (order->bytes_max != 0 && x->put_bytes > order->bytes_max) {
            return ERR_TOO_LARGE;
        }
        return (listed_is_copy(x->entry) ? backup_writer_put_once : backup_writer_put)(x->writer, &pair);
    }
    case RECORD_DELETE:
        return is_wanted(x, r) ? backup_writer_delete(x->writer, r->name) : OK;
    case RECORD_LEASE:
        return whole || r->numbers[1] > 0 ? backup_writer_lease(x->writer, r->numbers[0], r->numbers[1]) : OK;
    case RECORD_ROW:
    case RECORD_ROW_GONE:
        if (x->order->without_log_in && view_equal(r->name, view_of_text(AUTH_ROW_PREFIX))) {
            return OK; /* this row says that authentication is on */
        }
        return whole ? backup_writer_row(x->writer, r->name, r->kind == RECORD_ROW ? &r->value : NULL) : OK;
    case RECORD_FORGET:
        return whole ? backup_writer_forget_state(x->writer) : OK;
    case RECORD_KINDS_END:
        break;
    }
    return ERR_CORRUPT;
}

/* ---- files --------------------------------------------------------------------------------------- */

static struct listed *next_entry(const struct extraction *x)
{
    ASSERT(x->left > 0);
    return &x->order->catalog->entries[x->route[x->left - 1]];
}

static enum err fetch_next(struct extraction *x)
{
    x->entry = next_entry(x);
    x->left--;
    x->progress.files = x->progress.all_files - x->left;
    x->whole = x->left > 0 || !x->inside;
    return archive_file_fetch(x->order->bucket, &x->entry->file, &x->bytes, x->problem);
}

/* Opens the file that was fetched last. Errors are those of archive_file_open. */
static enum err open_entry(struct extraction *x)
{
    enum err error = archive_file_open(x->order->settings, &x->entry->file, &x->bytes, &x->records, x->problem);
    return error == ERR_NOT_FOUND ? ERR_IO : error;
}

/* ERR_NOT_FOUND: the route has no further record. */
static enum err next_record(struct extraction *x, struct record *r)
{
    while (x->records.size == 0) {
        if (x->left == 0) {
            return ERR_NOT_FOUND;
        }
        enum err error = fetch_next(x);
        if (error == OK) {
            error = open_entry(x);
        }
        if (error != OK) {
            return error;
        }
    }
    size_t before = x->records.size;
    x->place = (uint64_t)(x->entry - x->order->catalog->entries) << PLACE_BITS | (PLACE_MASK - before);
    if (before > PLACE_MASK || !record_next(&x->records, r) || (r->kind == RECORD_PUT && r->numbers[0] < 1)) {
        problem_set(x->problem, "%s is damaged: a record cannot be read", archive_file_name(&x->entry->file).text);
        return ERR_CORRUPT;
    }
    progress_add(&x->progress, before - x->records.size);
    return OK;
}

static enum err fetch_all(struct extraction *x)
{
    enum err error = OK;
    while (error == OK && x->left > 0) {
        error = fetch_next(x);
        progress_add(&x->progress, x->bytes.size);
    }
    return error;
}

/* ---- the temporary file -------------------------------------------------------------------------- */

static void begin_phase(struct extraction *x, const char *what, uint64_t evict_bytes)
{
    x->evict_bytes = evict_bytes;
    x->phase = (struct progress){.what = what, .bytes_per_second = x->progress.bytes_per_second * REREAD_SPEEDUP};
}

/* A paced extraction always runs beside a node, which has better use for the page cache. */
static void count_bytes(void *context, uint64_t bytes)
{
    struct extraction *x = context;
    progress_add(&x->phase, bytes);
    x->cached_bytes += bytes;
    bool spares_cache = x->order->paced || x->progress.bytes > RESTORE_CACHED_BYTES_MAX;
    if (spares_cache && x->cached_bytes >= x->evict_bytes && x->evict_error == OK) {
        x->cached_bytes = 0;
        x->evict_error = scratch_evict();
    }
}

/* ERR_CORRUPT: the file of x->entry is damaged, missing or foreign. */
static enum err write_file(struct extraction *x, const struct extracted *out)
{
    struct record r = {0};
    enum err error = backup_writer_open(out->folder, out->cluster_id, &x->writer, x->problem);
    if (error != OK) {
        return error == ERR_DISK_FULL ? error : ERR_IO;
    }
    if (x->order->divert != NULL) {
        error = x->order->divert(x->order->divert_context, NULL, 0);
    }
    while (error == OK && (error = next_record(x, &r)) == OK) {
        error = take_record(x, &r);
    }
    if (error == ERR_NOT_FOUND) {
        error = backup_writer_finish(x->writer, MAX(x->target.revision, x->order->same_revision), count_bytes, x);
    }
    backup_writer_close(&x->writer);
    return error;
}

static enum err hash_file(struct extraction *x, const char *folder, struct kv_hash *out)
{
    struct kv_hasher *hasher = NULL;
    enum err error = kv_hasher_open(folder, 0, 0, &hasher, x->problem);
    if (error != OK) {
        kv_hasher_close(&hasher);
        return error;
    }
    error = kv_hasher_begin(hasher, 0, false, KV_HASH_REVISIONS);
    for (bool done = false; error == OK && !done;) {
        error = kv_hasher_step(hasher, &done);
    }
    if (error == OK) {
        kv_hasher_result(hasher, out);
    }
    kv_hasher_close(&hasher);
    return error;
}

/* Hash and open the temporary file. ERR_IO: it does not hold what was written. */
static enum err check_file(struct extraction *x, struct extracted *out)
{
    struct kv_hash hash = {0};
    if (hash_file(x, out->folder, &hash) != OK || backup_open_own(scratch_file(), &out->backup, x->problem) != OK) {
        return ERR_IO;
    }
    out->hash = hash.hash;
    /* The hash reads only the table of values, so it would not show a missing key. */
    if (backup_facts(out->backup)->key_count != hash.row_count) {
        problem_set(x->problem, "the temporary file in %s has %" PRIu64 " keys, but %" PRIu64 " values", out->folder,
                    backup_facts(out->backup)->key_count, hash.row_count);
        return ERR_IO;
    }
    return OK;
}

static enum err write_and_check(struct extraction *x, struct extracted *out)
{
    enum err error = scratch_make(&out->folder, x->problem);
    if (error != OK) {
        return error;
    }
    read_hook_set(count_bytes, x);
    begin_phase(x, "sorting the keys", HOST_EVICT_WRITTEN_BYTES);
    error = write_file(x, out);
    if (error == OK) {
        begin_phase(x, "checking the restored keys", HOST_EVICT_READ_BYTES);
        error = check_file(x, out);
    }
    read_hook_set(NULL, NULL);
    return x->evict_error != OK ? x->evict_error : error;
}

/* ERR_CORRUPT: the file of x->entry is damaged, missing or foreign. */
static enum err make_file(struct extraction *x, struct extracted *out)
{
    enum err error = write_and_check(x, out);
    if (error != OK && x->problem->text[0] == '\0') {
        problem_set(x->problem, "the temporary file in %s cannot be made: %s; set TMPDIR to another directory",
                    out->folder, err_text(error));
    }
    return error;
}

/* ---- the whole ----------------------------------------------------------------------------------- */

/* A route begins with all parts of one full copy. Each further file begins where the one before it ends. */
static void route_check(const struct extraction *x)
{
    const struct catalog *c = x->order->catalog;
    ASSERT(x->left > 0 && x->left <= c->count);
    const struct listed *before = next_entry(x);
    ASSERT(listed_is_copy(before) && before->file.part == 0 && !before->bad);
    for (size_t i = x->left - 1; i > 0; i--) {
        const struct listed *e = &c->entries[x->route[i - 1]];
        ASSERT(!e->bad);
        if (listed_is_copy(e)) {
            ASSERT(listed_share_copy(before, e) && e->file.part == before->file.part + 1);
        } else {
            ASSERT(before->restorable && point_equal(before->file.until, e->file.from));
        }
        before = e;
    }
    ASSERT(before->restorable);
}

static void find_route(struct extraction *x, const struct listed *end)
{
    const struct catalog *c = x->order->catalog;
    x->route = mem_alloc(c->count * sizeof(*x->route));
    for (; end->before != NULL; end = end->before) {
        x->route[x->left++] = (size_t)(end - c->entries);
    }
    for (size_t i = 0; i <= end->file.part; i++) {
        x->route[x->left++] = (size_t)(end - c->entries) - i;
    }
    route_check(x);
}

/* Inside a file of changes, its marks turn a time into a revision, or a revision into a time. */
static void take_mark(struct extraction *x, struct point mark)
{
    struct target t = x->order->target;
    if (t.revision == 0 && mark.stamp <= t.stamp && mark.revision <= x->entry->file.until.revision) {
        x->target = mark;
    } else if (t.revision != 0 && mark.revision >= t.revision) {
        x->target.stamp = MIN(x->target.stamp, mark.stamp);
    }
}

/* x->entry: the file in which the target lies. ERR_CORRUPT: it is damaged, missing or foreign. */
static enum err find_target(struct extraction *x)
{
    const struct archive_file *f = &x->entry->file;
    struct target t = x->order->target;
    struct record r = {0};
    x->inside = t.revision != 0 ? t.revision < f->until.revision : t.stamp != 0 && t.stamp < f->until.stamp;
    x->target = f->until;
    if (!x->inside) {
        return OK;
    }
    ASSERT(!listed_is_copy(x->entry));
    x->target = t.revision != 0 ? (struct point){t.revision, f->until.stamp} : f->from;
    enum err error = archive_file_fetch(x->order->bucket, f, &x->bytes, x->problem);
    if (error == OK) {
        error = open_entry(x);
    }
    while (error == OK && record_next(&x->records, &r) && r.kind == RECORD_MARK) {
        take_mark(x, (struct point){r.numbers[0], r.numbers[1]});
    }
    x->records = (struct reader){0};
    return error;
}

static enum err read_route(struct extraction *x, struct extracted *out)
{
    const struct extract_order *order = x->order;
    enum err error = find_target(x);
    if (error != OK) {
        return error;
    }
    ASSERT(order->target.revision == 0 || x->target.revision == order->target.revision);
    ASSERT(order->target.revision != 0 || order->target.stamp == 0 || x->target.stamp <= order->target.stamp);
    if (order->announce != NULL &&
        !point_equal(x->target, out->point)) { /* an earlier route may have announced this point */
        order->announce(order->context, x->target);
    }
    out->point = x->target;
    if (!order->paced) { /* the backup service writes a log, even on a terminal */
        (void)progress_live_begin();
    }
    enum err result = order->only_fetch ? fetch_all(x) : make_file(x, out);
    progress_live_end();
    return result;
}

/* Extracts along the route that leads to the entry `end`. ERR_CORRUPT: one of its files is now marked as bad. */
static enum err follow(const struct extract_order *order, const struct listed *end, struct extracted *out,
                       struct problem *problem)
{
    struct extraction x = {.order = order, .problem = problem, .progress.what = "reading the archive"};
    x.progress.bytes_per_second = order->paced ? order->settings->bytes_per_second : 0;
    find_route(&x, end);
    x.entry = &order->catalog->entries[x.route[0]];
    out->files = x.progress.all_files = x.left;
    out->cluster_id = end->file.folder.cluster_id;
    problem->text[0] = '\0';
    enum err error = read_route(&x, out);
    x.entry->bad = error == ERR_CORRUPT;
    buffer_free(&x.bytes);
    mem_free(x.route);
    return error;
}

enum err extract(const struct extract_order *order, struct extracted *out, struct problem *problem)
{
    enum err error = ERR_CORRUPT;
    *out = (struct extracted){0};
    while (error == ERR_CORRUPT) { /* each round marks one more file as bad, so the loop ends */
        const struct listed *end = catalog_find(order->catalog, order->target, problem);
        error = end != NULL ? follow(order, end, out, problem) : ERR_NOT_FOUND;
        if (error == ERR_CORRUPT) {
            fprintf(stderr, "holdfastctl: %s\n", problem->text);
            extracted_free(out);
            catalog_link(order->catalog);
        }
    }
    return error;
}

static enum err choose_in_line(struct bucket *bucket, uint64_t cluster_id, struct restore_request request,
                               struct family *family, struct choice *out, struct problem *problem)
{
    enum err error = family_read(bucket, "", family, problem);
    if (error != OK) {
        return error;
    }
    struct relative *cluster = family_member(family, cluster_id);
    if (cluster == NULL) {
        problem_set(problem, "the archive has no backup of this cluster, which has the id %016" PRIx64, cluster_id);
        return ERR_NOT_FOUND;
    }
    return family_choose(family, cluster, request, out, problem);
}

enum err extract_prefix(const struct config_backup *settings, uint64_t cluster_id, struct restore_request request,
                        struct view prefix, struct extracted *out, struct problem *problem)
{
    struct extract_order order = {.settings = settings, .prefix = prefix};
    struct family family = {0};
    struct choice choice = {0};
    *out = (struct extracted){0};
    enum err error = bucket_open(settings, &order.bucket, problem);
    if (error == OK) {
        error = choose_in_line(order.bucket, cluster_id, request, &family, &choice, problem);
    }
    if (error == OK) {
        order.catalog = &choice.cluster->catalog;
        order.target = choice.target;
        error = extract(&order, out, problem);
    }
    if (error != OK) {
        extracted_free(out);
    }
    family_free(&family);
    bucket_close(&order.bucket);
    return error;
}

enum err extract_read(struct extract_reader *reader, uint64_t place, struct key_value *out, struct problem *problem)
{
    const struct extract_order *order = reader->order;
    ASSERT(place >> PLACE_BITS < order->catalog->count);
    const struct listed *entry = &order->catalog->entries[place >> PLACE_BITS];
    if (entry != reader->entry) {
        reader->entry = NULL;
        enum err error = archive_file_fetch(order->bucket, &entry->file, &reader->bytes, problem);
        if (error == OK) {
            error = archive_file_open(order->settings, &entry->file, &reader->bytes, &reader->records, problem);
        }
        if (error != OK) {
            return error == ERR_NOT_FOUND ? ERR_IO : error;
        }
        reader->entry = entry;
    }
    /* The file has its SHA-256, so it is the one that was read before. */
    size_t left = (size_t)(PLACE_MASK - (place & PLACE_MASK));
    ASSERT(left <= reader->records.size);
    struct reader in = {.data = reader->records.data + reader->records.size - left, .size = left};
    struct record r = {0};
    bool found = record_next(&in, &r);
    ASSERT(found && r.kind == RECORD_PUT);
    *out = pair_of(&r);
    return OK;
}

void extracted_free(struct extracted *x)
{
    backup_close(&x->backup);
    if (x->folder != NULL) {
        scratch_remove();
    }
    x->folder = NULL;
}
