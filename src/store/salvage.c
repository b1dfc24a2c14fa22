/* SPDX-License-Identifier: Apache-2.0 */
/* salvage.c: see salvage.h. src/kv/group/ranges.h describes the system rows that say which keys a table has. */
#include "salvage.h"

#include "command.h"
#include "db.h"
#include "kv_schema.h"
#include "kv_table.h"
#include "vfs_file.h"

#include <stdio.h>
#include <string.h>

#define PART_BYTES   ((size_t)1 << 20)
#define COPY_PAGES   256
#define RANGE_PREFIX "range/"

struct table {
    struct salvage_range range; /* missing: the group has no table here, or one that never had a state */
    bool serves;                /* the keys of `range` */
    uint64_t map_version;       /* with which they have changed last */
    uint64_t cluster_id;
};

struct tables {
    struct partition_map map;
    size_t count;
    struct table items[PARTITIONS_MAX + 2];
};

/* ---- reading the tables ------------------------------------------------------------------------------ */

static enum err take_row(struct tables *all, struct table *t, struct view name, struct view value)
{
    const size_t prefix = strlen(RANGE_PREFIX);
    if (view_equal(name, view_of_text("map")) && t->range.group == 0) {
        return partition_map_decode(value, &all->map);
    }
    if (view_equal(name, view_of_text("ranges"))) {
        t->range.missing = false;
        for (size_t i = 0; i < value.size; i++) {
            t->map_version = 10 * t->map_version + (uint64_t)(value.data[i] - '0');
        }
    } else if (!t->serves && name.size >= prefix && memcmp(name.data, RANGE_PREFIX, prefix) == 0) {
        t->serves = true;
        t->range.from = bytes_copy(view_of(name.data + prefix, name.size - prefix));
        t->range.to = bytes_copy(value);
    }
    return OK;
}

static enum err read_table(const char *data_dir, struct tables *all, struct table *t, struct problem *problem)
{
    struct kv_writer *writer = NULL;
    struct kv_reader *reader = NULL;
    struct kv_meta meta = {0};
    struct buffer rows = {0};
    enum err error = kv_writer_open(data_dir, t->range.group, t->range.generation, &writer, &meta, problem);
    if (error == OK) {
        error = kv_reader_open(data_dir, t->range.group, t->range.generation, &reader, problem);
    }
    error = error == OK ? kv_reader_system(reader, &rows) : error;
    for (struct reader in = {.data = rows.data, .size = rows.size}; error == OK && in.size > 0 && !in.failed;) {
        struct view name = reader_view(&in);
        error = take_row(all, t, name, reader_view(&in));
    }
    t->range.revision = meta.revision;
    t->cluster_id = meta.configuration.cluster_id;
    buffer_free(&rows);
    kv_reader_close(&reader);
    kv_writer_close(&writer);
    return error;
}

static enum err add_table(const char *data_dir, uint32_t group, struct tables *all, struct problem *problem)
{
    struct table *t = &all->items[all->count++];
    char *path = NULL;
    bool there = false;
    t->range = (struct salvage_range){.group = group, .missing = true};
    problem->text[0] = '\0';
    enum err error = kv_generation_find(data_dir, group, 0, &t->range.generation);
    error = error == OK ? kv_path(data_dir, group, t->range.generation, &path) : error;
    error = error == OK ? vfs_file_exists(path, &there) : error;
    error = error == OK && there ? read_table(data_dir, all, t, problem) : error;
    if (error == OK && !t->range.missing && t->cluster_id != all->items[0].cluster_id) {
        problem_set(problem, "%s is from another cluster than group-0", path);
        error = ERR_CLUSTER_MISMATCH;
    } else if (error != OK && problem->text[0] == '\0') {
        problem_set(problem, "%s/group-%" PRIu32 " cannot be read: %s", data_dir, group, err_text(error));
    }
    mem_free(path);
    return error;
}

/* ---- choosing ---------------------------------------------------------------------------------------- */

static bool is_before(struct view key, struct view end)
{
    return end.size == 0 || view_compare(key, end) < 0;
}

static bool has_key(const struct bytes *from, const struct bytes *to, struct view key)
{
    return view_compare(bytes_view(from), key) <= 0 && is_before(key, bytes_view(to));
}

/* The table that has the key, and *to, where its keys end. NULL: there is none, and *to stays. */
static const struct table *table_of(const struct tables *all, struct view key, struct view *to)
{
    const struct partition_transfer *transfer = &all->map.transfer;
    const struct table *newest = NULL, *source = NULL;
    for (const struct table *t = all->items; t < all->items + all->count; t++) {
        if (t->serves && has_key(&t->range.from, &t->range.to, key) &&
            (newest == NULL || t->map_version > newest->map_version)) {
            newest = t;
            *to = bytes_view(&t->range.to);
        }
        source = t->range.group == transfer->source && !t->range.missing ? t : source;
    }
    /* The source has given the keys away, and the target has not adopted them. The source still has their rows. */
    if (newest == NULL && source != NULL && source->map_version > transfer->id &&
        transfer->phase == TRANSFER_SWITCHING && has_key(&transfer->from, &transfer->to, key)) {
        *to = bytes_view(&transfer->to);
        return source;
    }
    return newest;
}

/* Adds the range that begins with this key, and returns its end. */
static struct view add_range(struct salvage *s, const struct tables *all, struct view from)
{
    const struct partition *p = &all->map.items[partition_map_find(&all->map, from)];
    struct view to = bytes_view(&p->to);
    const struct table *chosen = table_of(all, from, &to);
    for (const struct table *t = all->items; t < all->items + all->count; t++) {
        struct view first = bytes_view(&t->range.from);
        if (t->serves && view_compare(from, first) < 0 && is_before(first, to)) {
            to = first; /* that table may be newer */
        }
    }
    ARRAY_RESERVE(s->ranges, s->capacity, s->count + 1);
    struct salvage_range *range = &s->ranges[s->count++];
    *range = chosen != NULL ? chosen->range : (struct salvage_range){.group = p->group, .missing = true};
    range->from = bytes_copy(from);
    range->to = bytes_copy(to);
    return to;
}

enum err salvage_look(const char *data_dir, struct salvage *out, struct problem *problem)
{
    struct tables *all = mem_zalloc(sizeof(*all));
    enum err error = add_table(data_dir, 0, all, problem);
    *out = (struct salvage){.data_dir = data_dir, .generation = all->items[0].range.generation};
    if (error == OK && all->map.count == 0) {
        problem_set(problem, "%s has no map of partitions; use recover --plan for a cluster without partitions",
                    data_dir);
        error = ERR_NOT_FOUND;
    }
    for (size_t i = 0; error == OK && i < partition_map_group_count(&all->map); i++) {
        uint32_t group = partition_map_group_at(&all->map, i)->group;
        error = group != 0 ? add_table(data_dir, group, all, problem) : OK;
    }
    if (error == OK && all->count < ARRAY_COUNT(all->items)) { /* group 0 may not have written the last split yet */
        error = add_table(data_dir, all->map.next_group, all, problem);
    }
    for (struct view from = {0}; error == OK && (out->count == 0 || from.size > 0);) {
        from = add_range(out, all, from);
    }
    for (struct table *t = all->items; t < all->items + all->count; t++) {
        out->revision = MAX(t->range.revision, out->revision);
        bytes_free(&t->range.from);
        bytes_free(&t->range.to);
    }
    partition_map_free(&all->map);
    mem_free(all);
    return error;
}

void salvage_free(struct salvage *s)
{
    for (size_t i = 0; i < s->count; i++) {
        bytes_free(&s->ranges[i].from);
        bytes_free(&s->ranges[i].to);
    }
    mem_free(s->ranges);
    *s = (struct salvage){0};
}

/* ---- copying ----------------------------------------------------------------------------------------- */

/* Reads the next keys of the scan. *done: the range has no more. */
static enum err read_part(struct kv_reader *reader, struct view to, struct result *part, bool *done)
{
    while (part->bytes < PART_BYTES) {
        struct kv_current current;
        struct kv_history row;
        enum err error = kv_reader_scan_next(reader, &current);
        if (error != OK || !is_before(current.key, to)) {
            *done = true;
            return error == ERR_NOT_FOUND ? OK : error;
        }
        if (current.deleted) {
            continue;
        }
        error = kv_reader_history(reader, current.change, &row);
        if (error != OK) {
            return error == ERR_NOT_FOUND ? ERR_CORRUPT : error;
        }
        const struct key_value pair = {.key = row.key,
                                       .value = row.value,
                                       .create_revision = row.create_revision,
                                       .mod_revision = change_revision(row.change),
                                       .version = row.version,
                                       .lease = row.lease};
        result_add(part, &pair, false);
    }
    return OK;
}

static enum err copy_range(const struct salvage *s, const struct salvage_range *range, struct kv_snapshot *copy,
                           struct problem *problem)
{
    struct kv_reader *reader = NULL;
    enum err error = kv_reader_open(s->data_dir, range->group, range->generation, &reader, problem);
    if (error != OK) {
        return error;
    }
    error = kv_reader_scan_start(reader, bytes_view(&range->from));
    for (bool done = false; error == OK && !done;) {
        struct result *part = result_create();
        part->revision = s->revision;
        part->partial = true;
        error = read_part(reader, bytes_view(&range->to), part, &done);
        error = error == OK ? kv_snapshot_fill(copy, part) : error;
        result_free(&part);
    }
    if (error != OK) {
        problem_set(problem, "the keys of %s/group-%" PRIu32 " cannot be copied: %s", s->data_dir, range->group,
                    err_text(error));
    }
    kv_reader_scan_end(reader);
    kv_reader_close(&reader);
    return error;
}

enum err salvage_copy(const struct salvage *s, struct kv_snapshot **out, struct problem *problem)
{
    enum err error = kv_snapshot_begin(s->data_dir, 0, s->generation, 0, out, problem);
    for (bool done = false; error == OK && !done;) {
        error = kv_snapshot_step(*out, COPY_PAGES, &done);
    }
    for (size_t i = 0; error == OK && i < s->count; i++) {
        error = s->ranges[i].missing ? OK : copy_range(s, &s->ranges[i], *out, problem);
    }
    error = error == OK ? kv_snapshot_fill(*out, &(struct result){.revision = s->revision}) : error;
    if (error != OK && problem->text[0] == '\0') {
        problem_set(problem, "the backup cannot be made in %s: %s", s->data_dir, err_text(error));
    }
    return error;
}
