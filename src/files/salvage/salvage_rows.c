/* SPDX-License-Identifier: Apache-2.0 */
/* salvage_rows.c: see salvage_rows.h. */
#include "salvage_rows.h"

#include "store/kv/kv_schema.h"

#define SALVAGE_CACHE_KIB 8192
#define SEARCH_BYTES      64 /* pass_page searches with at most this many bytes of a key */

enum err sound_rows_open(struct sound_rows *r, const char *data_dir, uint32_t group, uint64_t generation,
                         struct problem *problem)
{
    char *path = NULL;
    *r = (struct sound_rows){.history = {.db = &r->db, .table = TABLE_HISTORY}};
    enum err error = kv_path(data_dir, group, generation, &path);
    if (error == OK) {
        error = kv_connect(&r->db, path, "kv.db", SALVAGE_CACHE_KIB, problem);
    }
    mem_free(path);
    return error;
}

void sound_rows_close(struct sound_rows *r)
{
    db_close(&r->db);
    kv_cursor_free(&r->cursor);
    buffer_free(&r->last);
}

enum err sound_rows_meta(struct sound_rows *r, struct kv_meta *out, struct kv_state *state)
{
    int64_t last_change = 0;
    enum err error = kv_meta_read(&r->db, out, state);
    if (error != ERR_CORRUPT) {
        return error;
    }
    r->db.failed = false;
    error = db_number(&r->db, "SELECT coalesce(max(change), 0) FROM history", &last_change);
    *state = (struct kv_state){0};
    *out = (struct kv_meta){.applied_index = 1,
                            .applied_term = 1,
                            .revision = MAX(change_revision((uint64_t)last_change), 1),
                            .configuration.feature_level = (unsigned)(r->db.format - DB_FORMAT_0_1)};
    return error;
}

enum err sound_rows_seek(struct sound_rows *r, enum kv_table table, struct view start)
{
    kv_cursor_end(&r->cursor);
    kv_cursor_free(&r->cursor);
    r->cursor = (struct kv_cursor){.db = &r->db, .table = table, .ignores_row_before = true};
    r->last.size = 0;
    buffer_append(&r->last, start.data, start.size);
    const union kv_cell first_lease = {(uint64_t)INT64_MIN}, key = {.bytes = start};
    return kv_cursor_seek(&r->cursor, table == TABLE_LEASES ? first_lease : key);
}

/* Passes damaged rows. ERR_CORRUPT: SQLite has met a damaged page. */
static enum err step(struct sound_rows *r)
{
    enum err error = OK;
    r->db.failed = false;
    while ((error = kv_cursor_next(&r->cursor)) == ERR_CORRUPT && !r->db.failed) {
        r->skipped = true;
    }
    return error;
}

/* Replaces the last byte of r->last by `byte`, and reads the first sound row from that key on. */
static enum err step_from(struct sound_rows *r, unsigned byte)
{
    r->last.data[r->last.size - 1] = (uint8_t)byte;
    kv_cursor_end(&r->cursor);
    enum err error = kv_cursor_seek(&r->cursor, (union kv_cell){.bytes = view_of(r->last.data, r->last.size)});
    return error == OK ? step(r) : error;
}

/* The least byte from `first` on for which step_from meets no damaged page. UINT8_MAX + 1: there is none. */
static unsigned first_working(struct sound_rows *r, unsigned first)
{
    while (first <= UINT8_MAX && step_from(r, first) == ERR_CORRUPT) {
        first++;
    }
    return first;
}

/*
 * Goes on behind a damaged page. A search fails for all keys that belong into that page. So this looks for the least
 * key after r->last for which a search works. It shortens r->last until a greater last byte works. Then it refines that
 * key byte by byte, to come as close to the damaged page as it can.
 */
static enum err pass_page(struct sound_rows *r)
{
    struct buffer found = {0};
    unsigned byte = UINT8_MAX + 1;
    for (r->last.size = MIN(r->last.size, (size_t)SEARCH_BYTES); r->last.size > 0; r->last.size--) {
        byte = first_working(r, r->last.data[r->last.size - 1] + 1U);
        if (byte <= UINT8_MAX) {
            break;
        }
    }
    if (r->last.size == 0) {
        return ERR_NOT_FOUND;
    }
    do {
        if (byte <= UINT8_MAX) {
            found.size = 0;
            buffer_append(&found, r->last.data, r->last.size);
        }
        r->last.data[r->last.size - 1] = (uint8_t)(byte - 1);
        buffer_u8(&r->last, 0);
        byte = first_working(r, 0);
    } while (byte > 0 && r->last.size <= SEARCH_BYTES);
    buffer_free(&r->last);
    r->last = found;
    ASSERT(found.data != NULL);
    return step_from(r, found.data[found.size - 1]);
}

enum err sound_rows_next(struct sound_rows *r)
{
    bool has_keys = r->cursor.table != TABLE_LEASES;
    enum err error = step(r);
    if (error == ERR_CORRUPT) {
        r->skipped = true;
        buffer_u8(&r->last, 0);
        error = has_keys ? pass_page(r) : ERR_NOT_FOUND;
    }
    if (error == OK && has_keys) {
        r->last.size = 0;
        buffer_append(&r->last, r->cursor.cells[0].bytes.data, r->cursor.cells[0].bytes.size);
    }
    return error;
}

static enum err find_row(struct sound_rows *r, struct view key, uint64_t change, struct kv_history *out)
{
    kv_cursor_end(&r->history);
    enum err error = kv_cursor_find(&r->history, (union kv_cell){change});
    *out = kv_cursor_history(&r->history);
    bool is_wrong = error == OK && (!view_equal(out->key, key) || out->previous_change >= change);
    return error == ERR_CORRUPT || is_wrong ? ERR_NOT_FOUND : error;
}

/* A deletion follows a value, and version 1 follows none. So the walk needs no row that compaction has removed. */
enum err sound_rows_value(struct sound_rows *r, const struct kv_current *of, int64_t revision, struct kv_history *out)
{
    uint64_t change = of->change;
    bool is_value = !of->deleted;
    while (change_revision(change) > revision) {
        enum err error = find_row(r, of->key, change, out);
        if (error != OK) {
            return error;
        }
        change = out->previous_change;
        is_value = out->deleted || out->version > 1;
    }
    *out = (struct kv_history){0};
    return is_value ? find_row(r, of->key, change, out) : OK;
}

/* At the revision in a row ended/ (src/kv/group/group_lease.h), each change deletes a key of a lease that ends. */
#define ENDED_LEASES                                                                               \
    "SELECT DISTINCT p.lease FROM (SELECT DISTINCT CAST(value AS INTEGER) AS revision FROM system" \
    " WHERE CAST(name AS TEXT) GLOB '" KV_ENDED_ROW_PREFIX "*') e"                                 \
    " CROSS JOIN history h ON h.change >= e.revision << 20 AND h.change < (e.revision + 1) << 20"  \
    " CROSS JOIN history p ON p.change = h.previous_change WHERE e.revision > ?1 AND p.lease <> 0"

void sound_rows_ended_leases(struct sound_rows *r, int64_t after, struct kv_batch *batch)
{
    sqlite3_stmt *s = NULL;
    if (sqlite3_prepare_v2(r->db.handle, ENDED_LEASES, -1, &s, NULL) == SQLITE_OK) {
        db_bind_i64(s, 1, after);
        while (sqlite3_step(s) == SQLITE_ROW) {
            kv_batch_add_lease(batch, &(struct kv_lease){.id = sqlite3_column_int64(s, 0)}, true);
        }
    }
    (void)sqlite3_finalize(s);
}
