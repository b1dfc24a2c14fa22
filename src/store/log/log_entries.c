/* SPDX-License-Identifier: Apache-2.0 */
/* log_entries.c: see log_entries.h. */
#include "log_entries.h"

#include <string.h>

/* The oldest entries become rows in three cases:
 *  - Less than one part in SPARSE_PARTS of the oldest SPARSE_BYTES is needed.
 *  - The bytes in the queue that are not needed exceed the others by UNNEEDED_BYTES_MAX. That limits the file.
 *  - There are more than RUNS_MAX runs. That limits the memory. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define SPARSE_PARTS       16
#define SPARSE_BYTES       (256 << 10)
#define UNNEEDED_BYTES_MAX (16 << 20)
#define RUNS_MAX           (120 << 10)
#define MOVED_BYTES_MAX    (256 << 10) /* one commit makes rows of so much, plus twice what it appends */
#else                                  /* the simulator: short logs */
#define SPARSE_PARTS       4
#define SPARSE_BYTES       (8 << 10)
#define UNNEEDED_BYTES_MAX (32 << 10)
#define RUNS_MAX           200
#define MOVED_BYTES_MAX    (2 << 10)
#endif

#define ROW_COLUMNS "id, term, type, origin, request_id, op, key_size, crc, data"

static bool has_blocks(const struct log_entries *l)
{
    return l->blocks.db->format >= LOG_FORMAT_BLOCKS;
}

void log_entries_check(const struct log_entries *l)
{
    const struct log_blocks *b = &l->blocks;
    uint64_t needed_bytes = 0, least_position = b->start;
    log_blocks_check(b);
    ASSERT(has_blocks(l) || l->run_count == 0);
    for (size_t i = 0; i < l->run_count; i++) {
        const struct log_run *run = &l->runs[i];
        ASSERT(run->size > 0);
        ASSERT(run->position >= least_position && run->position < b->end);
        ASSERT(log_blocks_has(b, run->position, run->position + 1));
        least_position = run->position + 1; /* after log_entries_undo, a run may reach into the next one */
        needed_bytes += run->needed ? run->size : 0;
    }
    ASSERT(needed_bytes == l->needed_bytes);
}

static void check_slow(const struct log_entries *l)
{
#ifdef HOLDFAST_CHECK_SLOW
    log_entries_check(l);
#else
    UNUSED(l);
#endif
}

/* ---- rows ------------------------------------------------------------------------------------------ */

/* Prepares a statement at its first use. The name of the table comes between `before` and `after`. */
static enum err prepare(struct log_entries *l, sqlite3_stmt **s, const char *before, const char *after)
{
    return db_prepare_formatted(l->blocks.db, s, "%s %s %s", before, has_blocks(l) ? "log_rows" : "log", after);
}

static enum err insert_row(struct log_entries *l, const struct log_record *r)
{
    sqlite3_stmt **s = &l->rows[has_blocks(l)].insert;
    /* A damaged file may have an entry twice until its group is recovered. As in log_recover.c, the first one
     * counts. */
    enum err error =
        prepare(l, s, has_blocks(l) ? "INSERT OR IGNORE INTO" : "INSERT INTO", "VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?)");
    if (error != OK) {
        return error;
    }
    for (int i = 0; i < LOG_FIELD_SIZE; i++) {
        db_bind_u64(*s, i + 1, r->fields[i]);
    }
    db_bind_blob(*s, LOG_FIELD_SIZE + 1, r->data);
    return db_run(l->blocks.db, *s);
}

static enum err delete_rows(struct log_entries *l, uint32_t group, uint64_t first, uint64_t last)
{
    sqlite3_stmt **s = &l->rows[has_blocks(l)].remove;
    enum err error = prepare(l, s, "DELETE FROM", "WHERE id BETWEEN ? AND ?");
    if (error != OK) {
        return error;
    }
    db_bind_u64(*s, 1, log_row_id(group, first));
    db_bind_u64(*s, 2, log_row_id(group, last));
    return db_run(l->blocks.db, *s);
}

/* ---- records --------------------------------------------------------------------------------------- */

/* A walk over records. Set `blocks`, zero the rest, and free `data` afterwards. */
struct walk {
    struct log_blocks *blocks;
    struct log_block block;
    bool has_block;
    uint64_t run_end;
    struct log_record record;
    uint64_t header_at, data_at, end; /* positions of `record` */
    struct buffer data;
};

static enum err walk_to_block(struct walk *w, uint64_t position)
{
    uint64_t number = position / LOG_BLOCK_BYTES;
    enum err error = w->has_block && w->block.number == number ? OK : log_blocks_read(w->blocks, number, &w->block);
    w->has_block = error == OK;
    return error;
}

static enum err walk_to_run(struct walk *w, const struct log_run *run)
{
    w->end = run->position;
    w->run_end = run->position + run->size;
    return walk_to_block(w, run->position);
}

/* Reads the header of the next record of the run that is not erased. False: there is none. */
static bool walk_on(struct walk *w)
{
    while (w->end < w->run_end) {
        size_t at = w->end % LOG_BLOCK_BYTES;
        size_t size = log_record_read_header(view_of(w->block.data + at, LOG_BLOCK_BYTES - at), &w->record);
        if (size == 0) {
            break;
        }
        w->header_at = w->end;
        w->data_at = w->header_at + size;
        w->end = w->data_at + w->record.fields[LOG_FIELD_SIZE];
        if (!w->record.erased) {
            return true;
        }
    }
    return false;
}

/* Reads the data of the record. Only the last record of a run can lead to another block. */
static enum err walk_over_data(struct walk *w)
{
    w->data.size = 0;
    for (uint64_t position = w->data_at; position < w->end; position = w->data_at + w->data.size) {
        size_t at = position % LOG_BLOCK_BYTES;
        enum err error = walk_to_block(w, position);
        if (error != OK) {
            return error;
        }
        buffer_append(&w->data, w->block.data + at, MIN(LOG_BLOCK_BYTES - at, w->end - position));
    }
    w->record.data = view_of(w->data.data, w->data.size);
    return OK;
}

/* ---- runs ------------------------------------------------------------------------------------------ */

static void set_needed(struct log_entries *l, struct log_run *run, bool needed)
{
    l->needed_bytes += (uint64_t)run->size * needed - (uint64_t)run->size * run->needed;
    run->needed = needed;
}

static bool goes_on_with(const struct log_run *run, uint64_t id, uint64_t position)
{
    return log_row_group(run->greatest_id) == log_row_group(id) && run->position + run->size == position &&
           run->position / LOG_BLOCK_BYTES == position / LOG_BLOCK_BYTES;
}

static void add_to_runs(struct log_entries *l, uint64_t id, uint64_t position, uint64_t end)
{
    ASSERT(position >= l->blocks.start && position < end);
    ASSERT(l->run_count == 0 || l->runs[l->run_count - 1].position < position);
    if (l->run_count == 0 || !goes_on_with(&l->runs[l->run_count - 1], id, position)) {
        ARRAY_RESERVE(l->runs, l->run_capacity, l->run_count + 1);
        l->runs[l->run_count++] = (struct log_run){.position = position};
    }
    struct log_run *run = &l->runs[l->run_count - 1];
    set_needed(l, run, false);
    run->greatest_id = MAX(run->greatest_id, id);
    run->size = (uint32_t)(end - run->position);
    set_needed(l, run, true);
}

/* Sets *id to the id of the newest trimmed entry of the run's group. *id also serves as a cache: if it belongs to this
 * group already, nothing is read. Set it to UINT64_MAX before the first call. */
static enum err find_trimmed(struct log_entries *l, const struct log_run *run, uint64_t *id)
{
    uint32_t group = log_row_group(run->greatest_id);
    bool row = false;
    if (*id != UINT64_MAX && log_row_group(*id) == group) {
        return OK;
    }
    enum err error =
        db_prepare_once(l->blocks.db, "SELECT trimmed_index FROM hard_state WHERE group_id = ?", &l->trimmed_read);
    if (error == OK) {
        db_bind_u64(l->trimmed_read, 1, group);
        error = db_step(l->blocks.db, l->trimmed_read, &row);
        *id = log_row_id(group, row ? log_row_index(db_column_u64(l->trimmed_read, 0)) : 0);
        db_done(l->trimmed_read);
    }
    return error;
}

/* ---- reading --------------------------------------------------------------------------------------- */

static enum err load_block(struct log_entries *l, struct walk *w, uint64_t position)
{
    enum err error = walk_to_block(w, position);
    w->end = position + w->block.first_at;
    w->run_end = position + LOG_BLOCK_BYTES;
    while (error == OK && walk_on(w)) {
        if (w->header_at < l->blocks.start) {
            continue;
        }
        if (log_blocks_has(&l->blocks, w->header_at, w->end)) {
            add_to_runs(l, w->record.fields[LOG_FIELD_ID], w->header_at, w->end);
        } else if (l->blocks.db->in_transaction) {
            /* Erase a record whose rest is lost. Otherwise new blocks would later be read as that rest. */
            w->block.data[w->header_at % LOG_BLOCK_BYTES] = LOG_RECORD_ERASED;
            error = log_blocks_rewrite(&l->blocks, &w->block);
        }
    }
    return error;
}

enum err log_entries_load(struct log_entries *l)
{
    struct log_blocks *b = &l->blocks;
    struct walk w = {.blocks = b};
    uint64_t trimmed_id = UINT64_MAX;
    enum err error = has_blocks(l) ? log_blocks_load(b) : OK;
    for (uint64_t at = b->start - b->start % LOG_BLOCK_BYTES; error == OK && at < b->end; at += LOG_BLOCK_BYTES) {
        error = log_blocks_has(b, at, at + 1) ? load_block(l, &w, at) : OK;
    }
    for (size_t i = 0; error == OK && i < l->run_count; i++) {
        error = find_trimmed(l, &l->runs[i], &trimmed_id);
        set_needed(l, &l->runs[i], l->runs[i].greatest_id > trimmed_id);
    }
    if (error == OK) {
        check_slow(l);
    }
    return error;
}

void log_entries_free(struct log_entries *l)
{
    log_blocks_free(&l->blocks);
    mem_free(l->runs);
}

struct reading {
    uint64_t first_id, last_id;
    log_entry_visit *visit;
    void *context;
    bool stopped;
};

static void visit_record(struct reading *r, const struct log_record *record, uint64_t position)
{
    struct entry e;
    bool sound = log_record_entry(record, &e);
    r->stopped = !r->visit(r->context, &e, position, sound);
}

static enum err read_rows(struct log_entries *l, struct reading *r)
{
    sqlite3_stmt **s = &l->rows[has_blocks(l)].read;
    bool row = false;
    enum err error = prepare(l, s, "SELECT " ROW_COLUMNS " FROM", "WHERE id BETWEEN ? AND ? ORDER BY id");
    if (error != OK) {
        return error;
    }
    db_bind_u64(*s, 1, r->first_id);
    db_bind_u64(*s, 2, r->last_id);
    while (!r->stopped && (error = db_step(l->blocks.db, *s, &row)) == OK && row) {
        struct log_record record = {.data = db_column_view(*s, LOG_FIELD_SIZE)};
        for (int i = 0; i < LOG_FIELD_SIZE; i++) {
            record.fields[i] = db_column_u64(*s, i);
        }
        visit_record(r, &record, 0);
    }
    db_done(*s);
    return error;
}

static enum err read_run(struct walk *w, const struct log_run *run, struct reading *r)
{
    enum err error = walk_to_run(w, run);
    while (error == OK && !r->stopped && walk_on(w)) {
        if (w->record.fields[LOG_FIELD_ID] >= r->first_id && (error = walk_over_data(w)) == OK) {
            visit_record(r, &w->record, w->end);
        }
    }
    return error;
}

enum err log_entries_read(struct log_entries *l, uint32_t group, uint64_t from, log_entry_visit *visit, void *context)
{
    struct reading r = {log_row_id(group, from), log_row_id(group, LOG_INDEX_MAX), visit, context, false};
    struct walk w = {.blocks = &l->blocks};
    enum err error = read_rows(l, &r);
    for (size_t i = 0; error == OK && !r.stopped && i < l->run_count; i++) {
        if (l->runs[i].greatest_id >= r.first_id && l->runs[i].greatest_id <= r.last_id) {
            error = read_run(&w, &l->runs[i], &r);
        }
    }
    buffer_free(&w.data);
    return error;
}

/* ---- writing --------------------------------------------------------------------------------------- */

enum err log_entries_append(struct log_entries *l, uint32_t group, const struct entry *e)
{
    ASSERT(l->blocks.db->in_transaction);
    ASSERT(e->index > 0 && e->index <= LOG_INDEX_MAX);
    const struct log_record r = log_record_of(group, e);
    uint8_t room[LOG_HEADER_BYTES_MAX];
    uint64_t position = 0;
    if (!has_blocks(l)) {
        return insert_row(l, &r);
    }
    enum err error = log_blocks_append(&l->blocks, log_record_write_header(&r, room), r.data, &position);
    add_to_runs(l, r.fields[LOG_FIELD_ID], position, l->blocks.end);
    return error;
}

enum err log_entries_trim(struct log_entries *l, uint32_t group, uint64_t through, uint64_t *rows)
{
    for (size_t i = 0; i < l->run_count; i++) {
        if (l->runs[i].greatest_id >= log_row_id(group, 0) && l->runs[i].greatest_id <= log_row_id(group, through)) {
            set_needed(l, &l->runs[i], false);
        }
    }
    enum err error = delete_rows(l, group, 0, through);
    *rows = (uint64_t)sqlite3_changes(l->blocks.db->handle);
    return error;
}

static enum err cut_run(struct log_entries *l, struct walk *w, struct log_run *run, uint64_t first_id,
                        uint64_t position)
{
    bool some_stay = false, changed = false;
    enum err error = walk_to_run(w, run);
    while (error == OK && walk_on(w)) {
        if (w->record.fields[LOG_FIELD_ID] >= first_id || w->header_at >= position) {
            w->block.data[w->header_at % LOG_BLOCK_BYTES] = LOG_RECORD_ERASED;
            changed = true;
        } else {
            some_stay = true;
        }
    }
    set_needed(l, run, run->needed && some_stay);
    return changed ? log_blocks_rewrite(&l->blocks, &w->block) : error;
}

enum err log_entries_cut(struct log_entries *l, uint32_t group, uint64_t from, uint64_t position)
{
    struct walk w = {.blocks = &l->blocks};
    ASSERT(l->blocks.db->in_transaction);
    ASSERT(from <= LOG_INDEX_MAX);
    uint64_t first_id = log_row_id(group, from);
    enum err error = delete_rows(l, group, from, LOG_INDEX_MAX);
    for (size_t i = 0; error == OK && i < l->run_count; i++) {
        struct log_run *run = &l->runs[i];
        if (log_row_group(run->greatest_id) == group &&
            (run->greatest_id >= first_id || run->position + run->size > position)) {
            error = cut_run(l, &w, run, first_id, position);
        }
    }
    return error;
}

/* ---- the oldest records leave the queue ---------------------------------------------------------------- */

/* Whether this run should leave the queue, when all before it have left. */
static bool should_leave(const struct log_entries *l, size_t first)
{
    if (first == l->run_count) {
        return false;
    }
    uint64_t start = l->runs[first].position, queued = l->blocks.end - start, needed = 0;
    if (!l->runs[first].needed || queued > 2 * l->needed_bytes + UNNEEDED_BYTES_MAX ||
        l->run_count - first > RUNS_MAX) {
        return true;
    }
    for (size_t i = first; i < l->run_count && l->runs[i].position < start + SPARSE_BYTES; i++) {
        needed += l->runs[i].needed ? l->runs[i].size : 0;
        if (needed >= SPARSE_BYTES / SPARSE_PARTS) {
            return false;
        }
    }
    return queued >= SPARSE_BYTES;
}

bool log_entries_can_shrink(const struct log_entries *l)
{
    return should_leave(l, 0);
}

static enum err move_to_rows(struct log_entries *l, struct walk *w, const struct log_run *run, uint64_t trimmed_id)
{
    enum err error = walk_to_run(w, run);
    while (error == OK && walk_on(w)) {
        if (w->record.fields[LOG_FIELD_ID] > trimmed_id && (error = walk_over_data(w)) == OK) {
            error = insert_row(l, &w->record);
        }
    }
    return error;
}

/* Moves the start of the queue behind the runs that should leave it. *count becomes their number. */
static enum err shrink(struct log_entries *l, size_t *count)
{
    struct log_blocks *b = &l->blocks;
    struct walk w = {.blocks = b};
    uint64_t trimmed_id = UINT64_MAX, moved = 0, moved_max = MOVED_BYTES_MAX + 2 * (b->end - b->committed_end);
    enum err error = OK;
    for (*count = 0; error == OK && moved < moved_max && should_leave(l, *count); ++*count) {
        struct log_run *run = &l->runs[*count];
        error = find_trimmed(l, run, &trimmed_id);
        if (error == OK && run->greatest_id > trimmed_id) {
            error = move_to_rows(l, &w, run, trimmed_id);
            moved += run->size;
        }
        set_needed(l, run, false);
    }
    buffer_free(&w.data);
    if (error != OK || *count == 0) {
        return error;
    }
    return log_blocks_set_start(b, *count < l->run_count ? l->runs[*count].position : b->end);
}

enum err log_entries_commit(struct log_entries *l)
{
    size_t left = 0;
    enum err error = log_blocks_flush(&l->blocks);
    if (error != OK) {
        return error;
    }
    error = shrink(l, &left);
    if (error != OK) {
        return error;
    }
    error = db_commit(l->blocks.db);
    if (error != OK) {
        return error;
    }
    log_blocks_committed(&l->blocks);
    if (left > 0) {
        l->run_count -= left;
        memmove(l->runs, l->runs + left, l->run_count * sizeof(*l->runs));
    }
    check_slow(l);
    return OK;
}

/* The last run may still cover records of the undone transaction. That is harmless: a walk over it ends at the zeros
 * behind its last committed record. */
void log_entries_undo(struct log_entries *l)
{
    uint64_t end = l->blocks.committed_end;
    while (l->run_count > 0 && l->runs[l->run_count - 1].position >= end) {
        set_needed(l, &l->runs[--l->run_count], false);
    }
    log_blocks_undo(&l->blocks);
    check_slow(l);
}
