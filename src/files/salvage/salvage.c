/* SPDX-License-Identifier: Apache-2.0 */
/* salvage.c: see salvage.h. The system rows of each table say which keys it has (system_rows.h). */
#include "salvage.h"

#include "command.h"
#include "files/key_claims.h"
#include "kv_check.h"
#include "store/kv/kv_schema.h"
#include "salvage_rows.h"
#include "store/sqlite/vfs_file.h"

#include <stdio.h>
#include <string.h>

#define PART_BYTES ((size_t)1 << 20)
#define TABLES_MAX (PARTITIONS_MAX + 2)

struct table {
    struct salvage_range range; /* missing: the group has no table here, or one that never had a state */
    bool serves;                /* the table serves the keys of `range` */
    uint64_t map_version;       /* the version of the partition map that last changed this table's range */
    uint64_t cluster_id;        /* 0: not known */
    bool has_state;
};

struct tables {
    struct partition_map map;
    size_t count;
    struct table items[TABLES_MAX];
    size_t claim_count;
    struct key_claim claims[2 * TABLES_MAX]; /* a table may serve keys, and have others that move */
};

/* ---- reading the tables ------------------------------------------------------------------------------ */

static enum err take_row(struct tables *all, struct table *t, struct view name, struct view value)
{
    const size_t prefix = strlen(KV_RANGE_ROW_PREFIX);
    if (view_equal(name, view_of_text(KV_MAP_ROW)) && t->range.group == 0) {
        return partition_map_decode(value, &all->map);
    }
    if (view_equal(name, view_of_text(KV_RANGES_ROW))) {
        t->range.missing = false;
        for (size_t i = 0; i < value.size; i++) {
            t->map_version = 10 * t->map_version + (uint64_t)(value.data[i] - '0');
        }
    } else if (!t->serves && name.size >= prefix && memcmp(name.data, KV_RANGE_ROW_PREFIX, prefix) == 0) {
        t->serves = true;
        t->range.from = bytes_copy(view_of(name.data + prefix, name.size - prefix));
        t->range.to = bytes_copy(value);
    }
    return OK;
}

/* ERR_NOT_FOUND: the file has no such table. */
static enum err seek_system(struct sound_rows *rows)
{
    bool there = rows->db.format >= DB_FORMAT_0_1 + FEATURE_LEVEL_PARTITIONS;
    return there ? sound_rows_seek(rows, TABLE_SYSTEM, view_of(NULL, 0)) : ERR_NOT_FOUND;
}

static enum err read_table(const char *data_dir, struct tables *all, struct table *t, struct problem *problem)
{
    struct sound_rows rows;
    struct kv_meta meta = {0};
    struct kv_state state;
    enum err error = sound_rows_open(&rows, data_dir, t->range.group, t->range.generation, problem);
    if (error != OK) {
        goto out;
    }
    error = sound_rows_meta(&rows, &meta, &state);
    if (error != OK) {
        goto out;
    }
    error = seek_system(&rows);
    while (error == OK && (error = sound_rows_next(&rows)) == OK) {
        error = take_row(all, t, rows.cursor.cells[0].bytes, rows.cursor.cells[1].bytes);
    }
out:
    t->range.revision = meta.revision;
    t->cluster_id = meta.configuration.cluster_id;
    t->has_state = meta.applied_index > 0;
    t->range.missing = t->range.missing || (rows.skipped && !t->serves); /* its range may be among the damaged rows */
    sound_rows_close(&rows);
    return error == ERR_NOT_FOUND ? OK : error;
}

static enum err add_table(const char *data_dir, uint32_t group, struct tables *all, struct problem *problem)
{
    struct table *t = &all->items[all->count++];
    char *path = NULL;
    bool there = false;
    t->range = (struct salvage_range){.group = group, .missing = true};
    problem->text[0] = '\0';
    enum err error = kv_generation_find(data_dir, group, 0, &t->range.generation);
    if (error != OK) {
        goto out;
    }
    error = kv_path(data_dir, group, t->range.generation, &path);
    if (error != OK) {
        goto out;
    }
    error = vfs_file_exists(path, &there);
    if (error != OK) {
        goto out;
    }
    if (there) {
        error = read_table(data_dir, all, t, problem);
    }
    bool ids_known = t->cluster_id != 0 && all->items[0].cluster_id != 0;
    if (error == OK && !t->range.missing && ids_known && t->cluster_id != all->items[0].cluster_id) {
        problem_set(problem, "%s is from another cluster than group-0", path);
        error = ERR_CLUSTER_MISMATCH;
    }
out:
    if (error != OK && problem->text[0] == '\0') {
        problem_set(problem, "%s/group-%" PRIu32 " cannot be read: %s", data_dir, group, err_text(error));
    }
    mem_free(path);
    return error;
}

/* ---- choosing ---------------------------------------------------------------------------------------- */

static void collect_claims(struct tables *all)
{
    const struct partition_transfer *transfer = &all->map.transfer;
    for (size_t i = 0; i < all->count; i++) {
        const struct table *t = &all->items[i];
        if (t->serves) {
            all->claims[all->claim_count++] = (struct key_claim){.kind = KEY_CLAIM_SERVED,
                                                                 .from = bytes_view(&t->range.from),
                                                                 .to = bytes_view(&t->range.to),
                                                                 .map_version = t->map_version,
                                                                 .table = i};
        }
        /* A source that has given its keys away keeps their rows until the map leaves the phase "switching". */
        bool is_source = t->range.group == transfer->source && !t->range.missing;
        if (is_source && transfer->phase == TRANSFER_SWITCHING && t->map_version > transfer->id) {
            all->claims[all->claim_count++] = (struct key_claim){.kind = KEY_CLAIM_MOVING,
                                                                 .from = bytes_view(&transfer->from),
                                                                 .to = bytes_view(&transfer->to),
                                                                 .table = i};
        }
    }
}

/* Adds the range that begins with this key, and returns its end. */
static struct view add_range(struct salvage *s, const struct tables *all, struct view from)
{
    const struct partition *p = &all->map.items[partition_map_find(&all->map, from)];
    struct view to = bytes_view(&p->to);
    const struct key_claim *winner = key_claims_decide(all->claims, all->claim_count, from, &to);
    const struct table *chosen = winner != NULL ? &all->items[winner->table] : NULL;
    ARRAY_RESERVE(s->ranges, s->capacity, s->count + 1);
    struct salvage_range *range = &s->ranges[s->count++];
    *range = chosen != NULL ? chosen->range : (struct salvage_range){.group = p->group, .missing = true};
    range->from = bytes_copy(from);
    range->to = bytes_copy(to);
    return to;
}

/* Without a map, group 0 has all keys. */
static enum err look_without_map(struct salvage *s, const struct table *t, struct problem *problem)
{
    if (!t->has_state) {
        problem_set(problem, "%s has no keys of a cluster", s->data_dir);
        return ERR_NOT_FOUND;
    }
    if (t->serves || t->map_version != 0) {
        problem_set(problem,
                    "the map of partitions in %s/group-0 is damaged; copy that directory from another stopped node",
                    s->data_dir);
        return ERR_CORRUPT;
    }
    ARRAY_RESERVE(s->ranges, s->capacity, 1);
    s->ranges[s->count++] = (struct salvage_range){.generation = t->range.generation, .revision = t->range.revision};
    return OK;
}

static enum err look_by_map(struct salvage *s, struct tables *all, struct problem *problem)
{
    enum err error = OK;
    for (size_t i = 0; error == OK && i < partition_map_group_count(&all->map); i++) {
        uint32_t group = partition_map_group_at(&all->map, i)->group;
        error = group != 0 ? add_table(s->data_dir, group, all, problem) : OK;
    }
    if (error == OK && all->count < ARRAY_COUNT(all->items)) { /* group 0 may not have written the last split yet */
        error = add_table(s->data_dir, all->map.next_group, all, problem);
    }
    if (error != OK) {
        return error;
    }
    collect_claims(all);
    struct view from = {0};
    do {
        from = add_range(s, all, from);
    } while (from.size > 0);
    return OK;
}

enum err salvage_look(const char *data_dir, struct salvage *out, struct problem *problem)
{
    struct tables *all = mem_zalloc(sizeof(*all));
    enum err error = add_table(data_dir, 0, all, problem);
    *out = (struct salvage){.data_dir = data_dir, .generation = all->items[0].range.generation};
    if (error == OK) {
        error = all->map.count == 0 ? look_without_map(out, &all->items[0], problem) : look_by_map(out, all, problem);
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

static void ranges_free(struct salvage_range *ranges, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bytes_free(&ranges[i].from);
        bytes_free(&ranges[i].to);
    }
    mem_free(ranges);
}

void salvage_free(struct salvage *s)
{
    ranges_free(s->ranges, s->count);
    ranges_free(s->gaps, s->gap_count);
    *s = (struct salvage){0};
}

/* ---- copying ----------------------------------------------------------------------------------------- */

/* The walk over one range. */
struct walk {
    struct salvage *s;
    const struct salvage_range *range;
    struct sound_rows rows;
    struct buffer saved; /* the last key that was saved */
};

/* Call it with each key that is saved. If damage was passed since the last one, it records the gap between the two. */
static void note_gap(struct walk *w, struct view next)
{
    struct salvage *s = w->s;
    if (w->rows.skipped) {
        ARRAY_RESERVE(s->gaps, s->gap_capacity, s->gap_count + 1);
        s->gaps[s->gap_count++] = (struct salvage_range){.from = bytes_copy(view_of(w->saved.data, w->saved.size)),
                                                         .to = bytes_copy(next),
                                                         .group = w->range->group,
                                                         .missing = true};
    }
    w->rows.skipped = false;
    w->saved.size = 0;
    buffer_append(&w->saved, next.data, next.size);
}

/* Reads the next keys. *done: the range has no more. */
static enum err read_part(struct walk *w, struct result *part, bool *done)
{
    while (part->bytes < PART_BYTES) {
        struct kv_history row;
        enum err error = sound_rows_next(&w->rows);
        const struct kv_current current = kv_cursor_current(&w->rows.cursor);
        if (error != OK || !key_is_before_end(current.key, bytes_view(&w->range->to))) {
            note_gap(w, bytes_view(&w->range->to));
            *done = true;
            return error == ERR_NOT_FOUND ? OK : error;
        }
        error = current.deleted ? OK : sound_rows_history(&w->rows, &current, &row);
        w->rows.skipped = w->rows.skipped || error == ERR_NOT_FOUND;
        if (error != OK && error != ERR_NOT_FOUND) {
            return error;
        }
        if (error == OK && !current.deleted) {
            const struct key_value pair = {.key = row.key,
                                           .value = row.value,
                                           .create_revision = row.create_revision,
                                           .mod_revision = change_revision(row.change),
                                           .version = row.version,
                                           .lease = row.lease};
            result_add(part, &pair, false);
            w->s->key_count++;
            note_gap(w, row.key);
        }
    }
    return OK;
}

static enum err copy_range(struct salvage *s, const struct salvage_range *range, struct kv_merged *copy,
                           struct problem *problem)
{
    struct walk w = {.s = s, .range = range};
    enum err error = sound_rows_open(&w.rows, s->data_dir, range->group, range->generation, problem);
    note_gap(&w, bytes_view(&range->from));
    if (error == OK) {
        error = sound_rows_seek(&w.rows, TABLE_CURRENT, bytes_view(&range->from));
    }
    for (bool done = false; error == OK && !done;) {
        struct result *part = result_create();
        part->revision = s->revision;
        part->partial = true;
        error = read_part(&w, part, &done);
        if (error == OK) {
            error = kv_merged_fill(copy, part);
        }
        result_free(&part);
    }
    if (error != OK) {
        problem_set(problem, "the keys of %s/group-%" PRIu32 " cannot be copied: %s", s->data_dir, range->group,
                    err_text(error));
    }
    sound_rows_close(&w.rows);
    buffer_free(&w.saved);
    return error;
}

/* Reads the sound leases. A damaged one is left out, and later counts among the unknown_leases of kv_snapshot_facts. */
static enum err read_leases(struct sound_rows *rows, struct kv_batch *batch)
{
    const union kv_cell *cells = rows->cursor.cells;
    enum err error = sound_rows_seek(rows, TABLE_LEASES, view_of(NULL, 0));
    while (error == OK && (error = sound_rows_next(rows)) == OK) {
        const struct kv_lease lease = {(int64_t)cells[0].number, (int64_t)cells[1].number, cells[2].number,
                                       cells[3].number};
        kv_batch_add_lease(batch, &lease, false);
    }
    return error == ERR_NOT_FOUND ? OK : error;
}

/* *whole: no row is damaged or missing. */
static enum err read_system(struct sound_rows *rows, const struct kv_state *state, struct kv_batch *batch, bool *whole)
{
    rows->skipped = false;
    enum err error = seek_system(rows);
    while (error == OK && (error = sound_rows_next(rows)) == OK) {
        kv_batch_add_system(batch, rows->cursor.cells[0].bytes, rows->cursor.cells[1].bytes, false);
    }
    *whole = !rows->skipped && (!state->has_checksums || batch->system_count == state->system_count);
    return error == ERR_NOT_FOUND ? OK : error;
}

/*
 * Writes the members, leases and system rows of group 0 into a new table with the generation KV_GENERATION_EMPTY. The
 * backup starts as a copy of that table, so it contains no page of a damaged file.
 */
static enum err make_base(struct salvage *s, struct kv_frozen *frozen, struct problem *problem)
{
    struct kv_writer *writer = NULL;
    struct sound_rows rows;
    struct kv_meta meta = {0};
    struct kv_state state = {0};
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    bool whole = true;
    enum err error = sound_rows_open(&rows, s->data_dir, 0, s->generation, problem);
    if (error != OK) {
        goto out;
    }
    error = sound_rows_meta(&rows, &meta, &state);
    if (error != OK) {
        goto out;
    }
    error = read_leases(&rows, batch);
    if (error != OK) {
        goto out;
    }
    s->lacks_leases = rows.skipped || (state.has_checksums && batch->lease_count != state.lease_count);
    error = read_system(&rows, &state, batch, &whole);
    if (error != OK) {
        goto out;
    }
    if (!whole) { /* drop all system rows: with only some of them, users could get too many rights */
        s->lacks_users = true;
        batch->system.size = batch->system_count = 0;
    }
    meta.configuration.feature_level = MAX(meta.configuration.feature_level, (unsigned)FEATURE_LEVEL_PARTITIONS);
    batch->members = mem_dup(&meta.configuration, sizeof(meta.configuration));
    batch->applied_index = meta.applied_index;
    batch->applied_term = meta.applied_term;
    batch->cluster_time_us = meta.cluster_time_us;
    batch->revision = s->revision;
    batch->number = 1;
    error = kv_writer_open(s->data_dir, 0, KV_GENERATION_EMPTY, &writer, &meta, problem);
    if (error != OK) {
        goto out;
    }
    error = kv_writer_write(writer, batch);
    if (error == OK) {
        error = kv_writer_freeze(writer, s->data_dir, 0, frozen);
    }
out:
    kv_writer_close(&writer);
    kv_batch_free(&batch);
    sound_rows_close(&rows);
    return error;
}

static enum err copy_base(struct salvage *s, struct kv_merged **out, struct problem *problem)
{
    struct kv_frozen frozen;
    struct kv_snapshot *base = NULL;
    enum err error = make_base(s, &frozen, problem);
    if (error != OK) {
        return error;
    }
    error = kv_snapshot_open(s->data_dir, &frozen, &base);
    if (error != OK) {
        return error;
    }
    error = kv_merged_begin(s->data_dir, 0, base, out);
    for (bool done = false; error == OK && !done;) {
        error = kv_merged_copy(*out, base, &done);
    }
    kv_snapshot_close(&base);
    return error;
}

static enum err copy_all(struct salvage *s, struct kv_merged **out, struct problem *problem)
{
    enum err error = copy_base(s, out, problem);
    if (error != OK) {
        return error;
    }
    error = kv_generation_remove(s->data_dir, 0, KV_GENERATION_EMPTY);
    if (error != OK) {
        return error;
    }
    for (size_t i = 0; i < s->count; i++) {
        if (!s->ranges[i].missing) {
            error = copy_range(s, &s->ranges[i], *out, problem);
            if (error != OK) {
                return error;
            }
        }
    }
    return kv_merged_fill(*out, &(struct result){.revision = s->revision});
}

enum err salvage_copy(struct salvage *s, struct kv_merged **out, struct problem *problem)
{
    enum err error = copy_all(s, out, problem);
    if (error != OK && problem->text[0] == '\0') {
        problem_set(problem, "the backup cannot be made in %s: %s", s->data_dir, err_text(error));
    }
    return error;
}
