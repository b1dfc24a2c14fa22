/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_reader.c: the apply actor's own read-only connection to a group's KV table. It sees what the writer has committed.
 *
 * Reads come in bursts. The first read begins a read transaction, the following ones share its snapshot, and
 * kv_reader_release ends it. To begin and end a transaction costs as much as a point read (locks, a look at the WAL's
 * index), so a burst halves the cost of each read. While a reader holds its snapshot, the WAL cannot restart (trap 25).
 * So the owner releases it as soon as it has nothing more to read.
 */
#include "kv_damage.h"
#include "kv_meta.h"
#include "kv_schema.h"

#include <string.h>

#define KV_READER_CACHE_KIB 4096

struct kv_reader {
    struct db db;
    uint32_t cut_permille;
    struct kv_cursor current, history, changes, leases, system, meta;
    sqlite3_stmt *begin, *end;
    /* prepared at their first use */
    sqlite3_stmt *lease_keys, *value_size, *row_size, *count_from, *count_between, *count_all;
    sqlite3_stmt *count_live_from, *count_live_between;
    bool scanning;
    bool scanning_changes;
    bool held;                 /* a read transaction is open */
    struct buffer history_row; /* a copy of the row that was returned last */
};

enum err kv_reader_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_reader **out,
                        struct problem *problem)
{
    struct kv_reader *r = mem_zalloc(sizeof(*r));
    char *path = NULL;
    problem->text[0] = '\0';
    enum err error = kv_path(data_dir, group, generation, &path);
    if (error != OK) {
        goto out;
    }
    error = kv_connect(&r->db, path, "kv.db", KV_READER_CACHE_KIB, problem);
    r->current = (struct kv_cursor){.db = &r->db, .table = TABLE_CURRENT};
    r->history = r->changes = (struct kv_cursor){.db = &r->db, .table = TABLE_HISTORY};
    r->leases = (struct kv_cursor){.db = &r->db, .table = TABLE_LEASES};
    r->system = (struct kv_cursor){.db = &r->db, .table = TABLE_SYSTEM};
    r->meta = (struct kv_cursor){.db = &r->db, .table = TABLE_META};
    if (error != OK) {
        goto out;
    }
    r->db.cold.is_enabled = true;
    error = db_prepare(&r->db, "BEGIN", &r->begin);
    if (error != OK) {
        goto out;
    }
    error = db_prepare(&r->db, "COMMIT", &r->end);
out:
    if (error != OK) {
        if (problem->text[0] == '\0') {
            problem_set(problem, "%s/group-%" PRIu32 "/kv.db cannot be read: %s", data_dir, group, err_text(error));
        }
        kv_reader_close(&r);
    } else {
        *out = r;
    }
    mem_free(path);
    return error;
}

void kv_reader_close(struct kv_reader **r)
{
    struct kv_reader *reader = *r;
    *r = NULL;
    if (reader == NULL) {
        return;
    }
    db_close(&reader->db);
    kv_cursor_free(&reader->current);
    kv_cursor_free(&reader->system);
    buffer_free(&reader->history_row);
    mem_free(reader);
}

/* Call before every read: begins the read transaction unless one is open. */
static enum err hold(struct kv_reader *r)
{
    if (r->db.failed) {
        return db_failure(&r->db);
    }
    if (r->held) {
        return OK;
    }
    bool row = false;
    enum err error = db_step(&r->db, r->begin, &row);
    db_done(r->begin);
    r->held = error == OK;
    return error;
}

void kv_reader_release_idle(struct kv_reader *r)
{
    db_release_idle(&r->db);
    buffer_free(&r->history_row);
}

void kv_reader_cut_cache(struct kv_reader *r, uint32_t cut_permille)
{
    if (cut_permille != r->cut_permille && db_set_cache(&r->db, mem_cut(KV_READER_CACHE_KIB, cut_permille)) == OK) {
        r->cut_permille = cut_permille;
    }
}

bool kv_reader_is_open(const struct kv_reader *r)
{
    return r->held;
}

void kv_reader_release(struct kv_reader *r)
{
    ASSERT(!r->scanning);
    ASSERT(!r->scanning_changes);
    if (!r->held) {
        return;
    }
    r->held = false;
    bool row = false;
    /* A read transaction has nothing to lose, and the next read reports any error. */
    enum err ignored = db_step(&r->db, r->end, &row);
    UNUSED(ignored);
    db_done(r->end);
}

enum err kv_reader_mark_damaged(const struct kv_reader *r, const char **reason)
{
    return kv_damage_mark_db(&r->db, reason);
}

enum on_miss kv_reader_on_miss(struct kv_reader *r, enum on_miss on_miss)
{
    enum on_miss before = r->db.cold.on_miss;
    r->db.cold.on_miss = on_miss;
    return before;
}

void kv_reader_begin_attempt(struct kv_reader *r, uint32_t waits, size_t misses_wanted)
{
    struct cold_reads *cold = &r->db.cold;
    ASSERT(cold->on_miss == MISS_WAITS && cold->noted.count == 0);
    ASSERT(misses_wanted > 0);
    cold->on_miss = MISS_IS_NOTED;
    cold->misses_wanted = misses_wanted;
    cold->scan_misses = waits;
    cold_reads_count_hit(cold); /* otherwise a reader that no longer reads would stay cold */
}

struct extents kv_reader_end_attempt(struct kv_reader *r)
{
    struct cold_reads *cold = &r->db.cold;
    const struct extents noted = cold->noted;
    cold->on_miss = MISS_WAITS;
    cold->noted = (struct extents){0};
    return noted;
}

bool kv_reader_has_missed(const struct kv_reader *r)
{
    return r->db.cold.noted.count > 0;
}

bool kv_reader_has_enough_misses(const struct kv_reader *r)
{
    const struct cold_reads *cold = &r->db.cold;
    return cold->on_miss == MISS_IS_NOTED && (cold->noted.count >= cold->misses_wanted || cold_reads_are_full(cold));
}

bool kv_reader_is_cold(const struct kv_reader *r)
{
    return cold_reads_are_likely(&r->db.cold);
}

uint64_t kv_reader_misses(const struct kv_reader *r)
{
    return r->db.cold.misses;
}

const char *kv_reader_path(const struct kv_reader *r)
{
    return r->db.path;
}

void kv_reader_prefetch(struct kv_reader *r, uint64_t change)
{
    if (hold(r) == OK) {
        enum err ignored = kv_cursor_prefetch(&r->history, (union kv_cell){change});
        UNUSED(ignored);
    }
}

enum err kv_reader_current(struct kv_reader *r, struct view key, struct kv_current *out)
{
    ASSERT(!r->scanning);
    enum err error = hold(r);
    if (error != OK) {
        return error;
    }
    error = kv_cursor_find(&r->current, (union kv_cell){.bytes = key});
    if (error == OK) {
        *out = kv_cursor_current(&r->current);
        out->key = view_of(r->current.start.data, key.size);
    }
    kv_cursor_end(&r->current);
    return error;
}

enum err kv_reader_history(struct kv_reader *r, uint64_t change, struct kv_history *out)
{
    enum err error = hold(r);
    if (error != OK) {
        return error;
    }
    error = kv_cursor_find(&r->history, (union kv_cell){change});
    if (error == OK) {
        *out = kv_cursor_history(&r->history);
        r->history_row.size = 0;
        buffer_append(&r->history_row, out->key.data, out->key.size);
        buffer_append(&r->history_row, out->value.data, out->value.size);
        out->key.data = r->history_row.data;
        out->value.data = r->history_row.data + out->key.size;
    }
    kv_cursor_end(&r->history);
    return error;
}

/* Prepares a statement for the size of a value. It avoids the view `history`, which would read the whole value. */
static enum err prepare_size(struct kv_reader *r, const char *condition, sqlite3_stmt **s)
{
    int64_t format = 0;
    enum err error = *s == NULL ? db_number(&r->db, "PRAGMA user_version", &format) : OK;
    if (error != OK || *s != NULL) {
        return error;
    }
    bool has_tails = format >= KV_FORMAT_CHECKSUMS;
    return db_prepare_formatted(
        &r->db, s, "SELECT length(value)%s, previous_change FROM %s WHERE change = ?1%s",
        has_tails ? " + iif(has_tail, (SELECT length(tail) FROM history_tails WHERE change = ?1), 0)" : "",
        kv_history_table(has_tails), condition);
}

enum err kv_reader_value_size(struct kv_reader *r, uint64_t change, size_t *out)
{
    enum err error = hold(r);
    bool row = false;
    if (error != OK) {
        return error;
    }
    error = prepare_size(r, "", &r->value_size);
    if (error != OK) {
        return error;
    }
    db_bind_u64(r->value_size, 1, change);
    error = db_step(&r->db, r->value_size, &row);
    if (error == OK && !row) {
        error = ERR_NOT_FOUND;
    }
    if (error == OK) {
        *out = (size_t)db_column_u64(r->value_size, 0);
    }
    db_done(r->value_size);
    return error;
}

enum err kv_reader_row_size(struct kv_reader *r, struct view key, uint64_t change, struct kv_row_size *out)
{
    bool row = false;
    enum err error = hold(r);
    if (error != OK) {
        return error;
    }
    error = prepare_size(r, " AND key = ?2 AND previous_change < change", &r->row_size);
    if (error != OK) {
        return error;
    }
    db_bind_u64(r->row_size, 1, change);
    db_bind_blob(r->row_size, 2, key);
    error = db_step(&r->db, r->row_size, &row);
    if (error == OK && row) {
        out->value_size = db_column_u64(r->row_size, 0);
        out->previous_change = db_column_u64(r->row_size, 1);
    }
    db_done(r->row_size);
    return error == OK && !row ? ERR_NOT_FOUND : error;
}

enum err kv_reader_scan_start(struct kv_reader *r, struct view start)
{
    ASSERT(!r->scanning);
    enum err error = hold(r);
    if (error != OK) {
        return error;
    }
    error = kv_cursor_seek(&r->current, (union kv_cell){.bytes = start});
    r->scanning = error == OK;
    return error;
}

enum err kv_reader_scan_next(struct kv_reader *r, struct kv_current *out)
{
    ASSERT(r->scanning);
    enum err error = kv_cursor_next(&r->current);
    if (error == OK) {
        *out = kv_cursor_current(&r->current);
    }
    return error;
}

void kv_reader_scan_end(struct kv_reader *r)
{
    kv_cursor_end(&r->current);
    r->scanning = false;
}

enum err kv_reader_history_start(struct kv_reader *r, uint64_t from_change)
{
    ASSERT(!r->scanning_changes);
    enum err error = hold(r);
    if (error != OK) {
        return error;
    }
    error = kv_cursor_seek(&r->changes, (union kv_cell){from_change});
    r->scanning_changes = error == OK;
    return error;
}

enum err kv_reader_history_next(struct kv_reader *r, struct kv_history *out)
{
    ASSERT(r->scanning_changes);
    enum err error = kv_cursor_next(&r->changes);
    if (error == OK) {
        *out = kv_cursor_history(&r->changes);
    }
    return error;
}

void kv_reader_history_end(struct kv_reader *r)
{
    kv_cursor_end(&r->changes);
    r->scanning_changes = false;
}

static enum err read_state(struct kv_reader *r, struct kv_state *out)
{
    enum err error = hold(r);
    return error == OK ? kv_state_read(&r->meta, out) : error;
}

enum err kv_reader_compact_revision(struct kv_reader *r, int64_t *out)
{
    struct kv_state state = {0};
    enum err error = read_state(r, &state);
    if (error == OK) {
        *out = state.compact_revision;
    }
    return error;
}

/* ---- leases, at the start ------------------------------------------------------------------------ */

/*
 * Ends a walk over all leases or system rows, which has stopped with `error`. It reports damage if `found` is not the
 * number of rows that `meta` records.
 */
static enum err end_table(struct kv_cursor *c, enum err error, const struct kv_state *state, uint64_t found)
{
    bool leases = c->table == TABLE_LEASES;
    uint64_t wanted = leases ? state->lease_count : state->system_count;
    kv_cursor_end(c);
    if (error == ERR_NOT_FOUND && state->has_checksums && found != wanted) {
        return db_damaged(c->db, "it has %" PRIu64 " of %" PRIu64 " %s", found, wanted,
                          leases ? "leases" : "system rows");
    }
    return error == ERR_NOT_FOUND ? OK : error;
}

enum err kv_reader_leases(struct kv_reader *r, struct kv_lease **out, size_t *count)
{
    struct kv_lease *leases = NULL;
    struct kv_state state = {0};
    size_t capacity = 0;
    size_t found = 0;
    enum err error = read_state(r, &state);
    if (error == OK) {
        error = kv_cursor_seek(&r->leases, (union kv_cell){(uint64_t)INT64_MIN});
    }
    while (error == OK && (error = kv_cursor_next(&r->leases)) == OK) {
        const union kv_cell *cells = r->leases.cells;
        ARRAY_RESERVE(leases, capacity, found + 1);
        leases[found++] = (struct kv_lease){.id = (int64_t)cells[0].number,
                                            .ttl_s = (int64_t)cells[1].number,
                                            .deadline_us = cells[2].number,
                                            .granted_us = cells[3].number};
    }
    error = end_table(&r->leases, error, &state, found);
    if (error != OK) {
        mem_free(leases);
        return error;
    }
    *out = leases;
    *count = found;
    return OK;
}

enum err kv_reader_lease_keys(struct kv_reader *r, struct kv_lease_key **out, size_t *count)
{
    struct kv_lease_key *keys = NULL;
    struct buffer key_bytes = {0};
    size_t capacity = 0;
    size_t found = 0;
    bool row = false;
    enum err error = hold(r);
    if (error != OK) {
        return error;
    }
    /* The condition must match the partial index. */
    error = db_prepare_once(&r->db, "SELECT lease, key FROM current WHERE lease <> 0", &r->lease_keys);
    while (error == OK) {
        error = db_step(&r->db, r->lease_keys, &row);
        if (error != OK || !row) {
            break;
        }
        struct view key = db_column_view(r->lease_keys, 1);
        ARRAY_RESERVE(keys, capacity, found + 1);
        keys[found++] = (struct kv_lease_key){
            .lease = sqlite3_column_int64(r->lease_keys, 0),
            .key = view_of(NULL, key.size),
        };
        buffer_append(&key_bytes, key.data, key.size);
        error = kv_rows_check_indexed(&r->current, key, keys[found - 1].lease);
    }
    db_done(r->lease_keys);
    if (error == OK && found > 0) {
        keys = mem_realloc(keys, found * sizeof(*keys) + key_bytes.size);
        uint8_t *room = (uint8_t *)(keys + found);
        if (key_bytes.size > 0) {
            memcpy(room, key_bytes.data, key_bytes.size);
        }
        for (size_t i = 0; i < found; i++) {
            keys[i].key.data = room;
            room += keys[i].key.size;
        }
    }
    buffer_free(&key_bytes);
    if (error != OK) {
        mem_free(keys);
        return error;
    }
    *out = keys;
    *count = found;
    return OK;
}

/* Prepares *s at its first use, and binds those of the values that the statement names. */
static enum err count(struct kv_reader *r, sqlite3_stmt **s, const char *sql, struct view start, uint64_t most,
                      struct view end, uint64_t *out)
{
    bool row = false;
    enum err error = hold(r);
    if (error != OK) {
        return error;
    }
    error = db_prepare_once(&r->db, sql, s);
    if (error != OK) {
        return error;
    }
    int values = sqlite3_bind_parameter_count(*s);
    if (values > 0) {
        db_bind_blob(*s, 1, start);
        db_bind_u64(*s, 2, most);
    }
    if (values > 2) {
        db_bind_blob(*s, 3, end);
    }
    r->db.cold.is_scanning = true;
    error = db_step(&r->db, *s, &row);
    r->db.cold.is_scanning = false;
    *out = error == OK && row ? db_column_u64(*s, 0) : 0;
    db_done(*s);
    return error;
}

enum err kv_reader_count(struct kv_reader *r, struct view start, struct view end, uint64_t most, uint64_t *out)
{
    if (end.data == NULL) {
        return count(r, &r->count_from, "SELECT count(*) FROM (SELECT 1 FROM current WHERE key >= ?1 LIMIT ?2)", start,
                     most, end, out);
    }
    return count(r, &r->count_between,
                 "SELECT count(*) FROM (SELECT 1 FROM current WHERE key >= ?1 AND key < ?3 LIMIT ?2)", start, most, end,
                 out);
}

enum err kv_reader_count_live(struct kv_reader *r, struct view start, struct view end, uint64_t most, uint64_t *out)
{
    if (end.data == NULL) {
        return count(r, &r->count_live_from,
                     "SELECT count(*) FROM (SELECT 1 FROM current WHERE key >= ?1 AND NOT deleted LIMIT ?2)", start,
                     most, end, out);
    }
    return count(r, &r->count_live_between,
                 "SELECT count(*) FROM (SELECT 1 FROM current WHERE key >= ?1 AND key < ?3 AND NOT deleted LIMIT ?2)",
                 start, most, end, out);
}

enum err kv_reader_count_all(struct kv_reader *r, uint64_t *out)
{
    const struct view none = {0};
    return count(r, &r->count_all, "SELECT count(*) FROM current", none, 0, none, out);
}

/* ERR_NOT_FOUND: the file has no such table. */
static enum err begin_system(struct kv_reader *r, struct kv_state *state)
{
    bool there = r->system.from != NULL;
    enum err error = read_state(r, state);
    if (error != OK || there) {
        return error;
    }
    error = kv_has_system(&r->db, state, &there);
    if (error != OK) {
        return error;
    }
    return there ? OK : ERR_NOT_FOUND;
}

enum err kv_reader_system(struct kv_reader *r, struct buffer *out)
{
    struct kv_state state = {0};
    uint64_t found = 0;
    enum err error = begin_system(r, &state);
    if (error == OK) {
        error = kv_cursor_seek(&r->system, (union kv_cell){.bytes = {0}});
    }
    for (; error == OK && (error = kv_cursor_next(&r->system)) == OK; found++) {
        buffer_view(out, r->system.cells[0].bytes);
        buffer_view(out, r->system.cells[1].bytes);
    }
    return end_table(&r->system, error, &state, found);
}

enum err kv_reader_map_version(struct kv_reader *r, uint64_t *out)
{
    struct kv_state state = {0};
    enum err error = begin_system(r, &state);
    if (error == OK) {
        error = kv_cursor_find(&r->system, (union kv_cell){.bytes = view_of_text(KV_RANGES_ROW)});
    }
    const struct view *digits = &r->system.cells[1].bytes;
    *out = 0;
    for (size_t i = 0; error == OK && i < digits->size; i++) {
        *out = 10 * *out + (uint64_t)(digits->data[i] - '0');
    }
    kv_cursor_end(&r->system);
    return error == ERR_NOT_FOUND ? OK : error;
}

void kv_reader_sizes(struct kv_reader *r, uint64_t *file_bytes, uint64_t *used_bytes)
{
    struct db_figures figures;
    db_figures(&r->db, &figures);
    *file_bytes = figures.file_bytes;
    *used_bytes = figures.used_bytes;
}
