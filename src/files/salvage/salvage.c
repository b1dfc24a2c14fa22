/* SPDX-License-Identifier: Apache-2.0 */
/* salvage.c: see salvage.h. The system rows of each table say which keys it has (system_rows.h). */
#include "salvage.h"

#include "command.h"
#include "files/key_claims.h"
#include "kv_check.h"
#include "store/kv/kv_batch.h"
#include "store/kv/kv_schema.h"
#include "salvage_rows.h"
#include "salvage_tail.h"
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
    struct salvage_tail tail;
};

struct salvage_tables {
    struct salvage_log *log; /* open during salvage_look */
    struct partition_map map;
    size_t count;
    struct table items[TABLES_MAX];
    size_t claim_count;
    struct key_claim claims[2 * TABLES_MAX]; /* a table may serve keys, and have others that move */
};

/* ---- reading the tables ------------------------------------------------------------------------------ */

static enum err take_row(struct salvage_tables *all, struct table *t, struct view name, struct view value)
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

/* Replaces what the table's own rows have said. */
static enum err take_tail(struct salvage_tables *all, struct table *t)
{
    const struct group_state *state = &t->tail.state;
    bytes_free(&t->range.from);
    bytes_free(&t->range.to);
    t->map_version = t->tail.map_version;
    t->serves = t->map_version != 0 && !state->serves_none;
    t->has_state = t->has_state || t->tail.batch != NULL;
    t->range.missing = t->map_version == 0;
    t->range.revision = state->revision;
    t->range.from = bytes_copy(bytes_view(&state->from));
    t->range.to = bytes_copy(bytes_view(&state->to));
    if (t->range.group != 0 || t->tail.map.size == 0) {
        return OK;
    }
    partition_map_free(&all->map);
    return partition_map_decode(bytes_view(&t->tail.map), &all->map);
}

static enum err read_table(const char *data_dir, struct salvage_tables *all, struct table *t, struct problem *problem)
{
    struct sound_rows rows;
    struct kv_meta meta = {0};
    struct kv_state state = {0};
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
    if (error != ERR_NOT_FOUND) {
        return error;
    }
    bool is_meta_sound = state.applied_index == meta.applied_index;
    meta.generation = t->range.generation;
    if (is_meta_sound) {
        salvage_tail_apply(all->log, t->range.group, &meta, &t->tail);
    }
    t->range.lacks_tail = !is_meta_sound || t->tail.is_incomplete;
    return t->tail.is_applied ? take_tail(all, t) : OK;
}

static enum err add_table(const char *data_dir, uint32_t group, struct salvage_tables *all, struct problem *problem)
{
    struct table *t = &all->items[all->count++];
    char *path = NULL;
    bool there = false;
    t->range = (struct salvage_range){.group = group, .missing = true};
    problem->text[0] = '\0';
    enum err error = kv_generation_find(data_dir, group, salvage_log_generation(all->log, group), &t->range.generation);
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

static void collect_claims(struct salvage_tables *all)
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
        const struct group_state *state = &t->tail.state;
        if (state->holds_moved) {
            all->claims[all->claim_count++] = (struct key_claim){.kind = KEY_CLAIM_MOVING,
                                                                 .from = bytes_view(&state->moved_from),
                                                                 .to = bytes_view(&state->moved_to),
                                                                 .table = i};
        } else if (is_source && transfer->phase == TRANSFER_SWITCHING && t->map_version > transfer->id &&
                   state->transfer_dropped == 0) {
            all->claims[all->claim_count++] = (struct key_claim){.kind = KEY_CLAIM_MOVING,
                                                                 .from = bytes_view(&transfer->from),
                                                                 .to = bytes_view(&transfer->to),
                                                                 .table = i};
        }
    }
}

/* Adds the range that begins with this key, and returns its end. */
static struct view add_range(struct salvage *s, const struct salvage_tables *all, struct view from)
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
    s->ranges[s->count++] = (struct salvage_range){
        .generation = t->range.generation, .revision = t->range.revision, .lacks_tail = t->range.lacks_tail};
    return OK;
}

/* ---- the cut ----------------------------------------------------------------------------------------- */

static struct table *table_of(struct salvage_tables *all, uint32_t group)
{
    for (struct table *t = all->items; t < all->items + all->count; t++) {
        if (t->range.group == group) {
            return t;
        }
    }
    return NULL;
}

static bool has_range(const struct salvage *s, uint32_t group, bool missing)
{
    bool has = false;
    for (const struct salvage_range *r = s->ranges; r < s->ranges + s->count; r++) {
        has = has || (r->group == group && r->missing == missing);
    }
    return has;
}

/* Whether a table has adopted keys of the group. */
static bool has_heir(const struct salvage_tables *all, uint32_t group)
{
    bool has = false;
    for (const struct table *t = all->items; t < all->items + all->count; t++) {
        const struct ledger_partner *partner = ledger_find(&t->tail.state.ledger, group);
        has = has || (partner != NULL && partner->moved_revision != 0);
    }
    return has;
}

/*
 * The table's state for recovery_find_cut; it borrows from the table. False: there is nothing to compare.
 *
 * If the target of a split or merge has not adopted its keys here, they are read as of that transfer. The target may
 * have shared later revisions all the same, so it counts as a group that lacks them, even if it has no table.
 */
static bool state_of(struct salvage *s, const struct table *t, struct group_state *out)
{
    const uint32_t group = t->range.group;
    bool is_read = has_range(s, group, false);
    if (t->range.missing && !has_range(s, group, true)) {
        *out = (struct group_state){.group = group, .revision = 1, .has_ledger = true};
        group_state_force(out, out->revision);
        return !has_heir(s->tables, group); /* otherwise it has been merged, which group 0 does not know yet */
    }
    *out = t->tail.state;
    bool is_target = out->transfer_role == TRANSFER_EXPECTS || out->transfer_role == TRANSFER_HAS_ALL;
    bool is_new = group != 0 && out->serves_none && out->transfer_id == 0;
    out->serves_none = !is_read && !is_target && !is_new;
    s->may_be_torn = s->may_be_torn || (is_read && !out->has_ledger);
    return out->has_ledger && (is_read || !has_range(s, group, true));
}

static enum err find_cut(struct salvage *s, struct salvage_tables *all, struct problem *problem)
{
    struct group_state *states = mem_zalloc(all->count * sizeof(*states));
    size_t count = 0;
    for (const struct table *t = all->items; t < all->items + all->count; t++) {
        count += state_of(s, t, &states[count]) ? 1 : 0;
    }
    const struct recovery_cut cut = recovery_find_cut(states, count);
    for (const struct group_state *state = states; state < states + count; state++) {
        for (struct salvage_range *r = s->ranges; state->goes_back && r < s->ranges + s->count; r++) {
            if (r->group == state->group && !r->missing) {
                r->goes_back = true;
                r->revision = s->cut = cut.revision;
            }
        }
    }
    if (cut.compacted != NULL) {
        problem_set(problem,
                    "nothing saved: the groups agree only up to revision %" PRId64 ", but group %" PRIu32
                    " has compacted its history up to %" PRId64 ". Copy newer group-N directories from another "
                    "stopped node, or restore a backup",
                    cut.revision, cut.compacted->group, cut.compacted->compact_revision);
    }
    mem_free(states);
    return cut.compacted != NULL ? ERR_COMPACTED : OK;
}

/* ---- the plan ---------------------------------------------------------------------------------------- */

/* Group 0 may not have the last splits yet. */
static uint32_t last_group(const struct salvage_tables *all)
{
    uint32_t last = all->map.next_group;
    for (const struct table *t = all->items; t < all->items + all->count; t++) {
        const struct ledger *ledger = &t->tail.state.ledger;
        for (size_t i = 0; i < ledger->count; i++) {
            last = MAX(ledger->partners[i].group, last);
        }
    }
    return last;
}

static enum err look_by_map(struct salvage *s, struct salvage_tables *all, struct problem *problem)
{
    enum err error = OK;
    uint32_t last = last_group(all);
    for (uint32_t group = 1; error == OK && group <= last && all->count < TABLES_MAX; group++) {
        if (!partition_map_has_ended(&all->map, group)) {
            error = add_table(s->data_dir, group, all, problem);
            last = last_group(all);
        }
    }
    if (error != OK) {
        return error;
    }
    collect_claims(all);
    struct view from = {0};
    do {
        from = add_range(s, all, from);
    } while (from.size > 0);
    return find_cut(s, all, problem);
}

enum err salvage_look(const char *data_dir, struct salvage *out, struct problem *problem)
{
    struct salvage_tables *all = mem_zalloc(sizeof(*all));
    all->log = salvage_log_open(data_dir);
    enum err error = add_table(data_dir, 0, all, problem);
    *out = (struct salvage){.data_dir = data_dir, .generation = all->items[0].range.generation, .tables = all};
    if (error == OK) {
        error = all->map.count == 0 ? look_without_map(out, &all->items[0], problem) : look_by_map(out, all, problem);
    }
    salvage_log_close(&all->log);
    for (struct table *t = all->items; t < all->items + all->count; t++) {
        out->revision = MAX(t->range.revision, out->revision);
    }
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
    struct salvage_tables *all = s->tables;
    for (size_t i = 0; all != NULL && i < all->count; i++) {
        bytes_free(&all->items[i].range.from);
        bytes_free(&all->items[i].range.to);
        salvage_tail_free(&all->items[i].tail);
    }
    if (all != NULL) {
        partition_map_free(&all->map);
    }
    mem_free(all);
    ranges_free(s->ranges, s->count);
    ranges_free(s->gaps, s->gap_count);
    *s = (struct salvage){0};
}

/* ---- copying ----------------------------------------------------------------------------------------- */

/* The walk over one range. */
struct walk {
    struct salvage *s;
    const struct salvage_range *range;
    const struct salvage_tail *tail;
    size_t tail_at; /* the next of its rows */
    struct sound_rows rows;
    struct buffer saved; /* the last key that was saved from the table */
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

static void add_value(struct walk *w, const struct kv_history *row, struct result *part)
{
    const struct key_value pair = {.key = row->key,
                                   .value = row->value,
                                   .create_revision = row->create_revision,
                                   .mod_revision = change_revision(row->change),
                                   .version = row->version,
                                   .lease = row->lease};
    if (!row->deleted && !salvage_tail_ends(w->tail, row->change)) {
        result_add(part, &pair, false);
        w->s->key_count++;
    }
}

/* Reads the next keys that the tail has not changed. *done: the range has no more. */
static enum err read_table_part(struct walk *w, struct result *part, bool *done)
{
    while (part->bytes < PART_BYTES) {
        struct kv_history row = {0};
        enum err error = sound_rows_next(&w->rows);
        const struct kv_current current = kv_cursor_current(&w->rows.cursor);
        if (error != OK || !key_is_before_end(current.key, bytes_view(&w->range->to))) {
            note_gap(w, bytes_view(&w->range->to));
            *done = true;
            return error == ERR_NOT_FOUND ? OK : error;
        }
        if (!salvage_tail_has(w->tail, current.key)) {
            error = sound_rows_value(&w->rows, &current, w->range->goes_back ? w->s->cut : REVISION_MAX, &row);
        }
        w->rows.skipped = w->rows.skipped || error == ERR_NOT_FOUND;
        if (error != OK && error != ERR_NOT_FOUND) {
            return error;
        }
        if (error == OK && row.change != 0) {
            add_value(w, &row, part);
            note_gap(w, row.key);
        }
    }
    return OK;
}

/* Likewise for the keys that it has changed. */
static enum err read_tail_part(struct walk *w, struct result *part, bool *done)
{
    for (; w->tail_at < w->tail->row_count && part->bytes < PART_BYTES; w->tail_at++) {
        const struct kv_history *row = &w->tail->rows[w->tail_at];
        if (view_compare(bytes_view(&w->range->from), row->key) <= 0 &&
            key_is_before_end(row->key, bytes_view(&w->range->to))) {
            add_value(w, row, part);
        }
    }
    *done = w->tail_at == w->tail->row_count;
    return OK;
}

static enum err copy_parts(struct walk *w, enum err (*read_part)(struct walk *, struct result *, bool *),
                           struct kv_merged *copy)
{
    enum err error = OK;
    for (bool done = false; error == OK && !done;) {
        struct result *part = result_create();
        part->revision = w->s->revision;
        part->partial = true;
        error = read_part(w, part, &done);
        if (error == OK) {
            error = kv_merged_fill(copy, part);
        }
        result_free(&part);
    }
    return error;
}

static enum err copy_range(struct salvage *s, const struct salvage_range *range, struct kv_merged *copy,
                           struct problem *problem)
{
    struct table *table = table_of(s->tables, range->group);
    ASSERT(table != NULL);
    struct walk w = {.s = s, .range = range, .tail = &table->tail};
    salvage_tail_select(&table->tail, range->goes_back ? s->cut : REVISION_MAX);
    enum err error = sound_rows_open(&w.rows, s->data_dir, range->group, range->generation, problem);
    note_gap(&w, bytes_view(&range->from));
    if (error == OK) {
        error = sound_rows_seek(&w.rows, TABLE_CURRENT, bytes_view(&range->from));
    }
    if (error == OK) {
        error = copy_parts(&w, read_table_part, copy);
    }
    if (error == OK) {
        error = copy_parts(&w, read_tail_part, copy);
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

/* Adds what the tail of group 0 has changed beside keys. The later row of a batch counts. */
static void add_tail(const struct kv_batch *tail, struct kv_batch *batch, struct kv_meta *meta)
{
    struct kv_batch_cursor at;
    struct kv_lease lease;
    struct view name, value;
    bool is_gone = false;
    for (kv_batch_lease_start(tail, &at); kv_batch_lease_next(&at, &lease, &is_gone);) {
        kv_batch_add_lease(batch, &lease, is_gone);
    }
    for (kv_batch_system_start(tail, &at); kv_batch_system_next(&at, &name, &value, &is_gone);) {
        kv_batch_add_system(batch, name, value, is_gone);
    }
    if (tail->members != NULL) {
        meta->configuration = *tail->members;
    }
    meta->applied_index = tail->applied_index;
    meta->applied_term = tail->applied_term;
    meta->cluster_time_us = tail->cluster_time_us;
}

/*
 * Group 0 may lack the end of a lease that this data group has finished. The backup then leaves the lease out, so that
 * its keys in the other groups expire after the restore.
 */
static enum err repeat_lease_ends(const struct salvage *s, const struct table *t, struct kv_batch *batch,
                                  struct problem *problem)
{
    const int64_t known = s->tables->items[0].range.revision;
    struct sound_rows rows;
    if (t->tail.lease_revision <= known) {
        return OK;
    }
    if (t->tail.batch != NULL) {
        struct kv_batch_cursor at;
        struct kv_lease lease;
        bool has_ended = false;
        for (kv_batch_lease_start(t->tail.batch, &at); kv_batch_lease_next(&at, &lease, &has_ended);) {
            if (has_ended) {
                kv_batch_add_lease(batch, &lease, true);
            }
        }
    }
    enum err error = sound_rows_open(&rows, s->data_dir, t->range.group, t->range.generation, problem);
    if (error == OK) {
        sound_rows_ended_leases(&rows, known, batch);
    }
    sound_rows_close(&rows);
    return error;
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
    if (s->tables->items[0].tail.batch != NULL) {
        add_tail(s->tables->items[0].tail.batch, batch, &meta);
    }
    for (size_t i = 1; error == OK && i < s->tables->count; i++) {
        error = repeat_lease_ends(s, &s->tables->items[i], batch, problem);
    }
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
