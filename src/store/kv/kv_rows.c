/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_rows.c: see kv_rows.h. The queries use SELECT *, so they also return the checksum once an upgrade has added that
 * column.
 */
#include "kv_rows.h"

#include "kv_schema.h"
#include "kv_tails.h"

#include <endian.h>
#include <stdio.h>

#define KV_SQL_MAX 96

static const struct layout {
    const char *name, *order;
    int count;       /* of the columns before the checksum */
    int plain_count; /* of the columns before KV_FORMAT_CHECKSUMS */
    unsigned bytes;  /* a bit for each column that has bytes */
} layouts[] = {
    [TABLE_HISTORY] = {"history", "change", 9, 9, 1U << 1 | 1U << 8},
    [TABLE_CURRENT] = {"current", "key", 7, 7, 1U << 0},
    [TABLE_LEASES] = {"leases", "lease_id", 4, 4, 0},
    [TABLE_SYSTEM] = {"system", "name", 2, 2, 1U << 0 | 1U << 1},
    [TABLE_META] = {"meta", "one", KV_CELLS_MAX, 8, 0},
};

static bool has_bytes(const struct layout *l, int column)
{
    return (l->bytes >> column & 1) != 0;
}

/* ---- checksums ------------------------------------------------------------------------------------- */

static uint64_t word_of(bool bytes, union kv_cell cell)
{
    return htole64(bytes ? checksum64(cell.bytes) : cell.number);
}

/* The checksum is a signed number, because SQLite then stores it in four bytes. */
static int32_t checksum_of(const uint64_t *words, int count)
{
    return (int32_t)checksum32(view_of(words, (size_t)count * sizeof(*words)));
}

static union kv_cell cell_of(sqlite3_value *value, bool bytes)
{
    if (!bytes) {
        return (union kv_cell){.number = (uint64_t)sqlite3_value_int64(value)};
    }
    const void *data = sqlite3_value_blob(value);
    return (union kv_cell){.bytes = view_of(data, (size_t)sqlite3_value_bytes(value))};
}

static void checksum_in_sql(sqlite3_context *context, int count, sqlite3_value **values)
{
    uint64_t words[KV_CELLS_MAX];
    count = MIN(count, KV_CELLS_MAX);
    for (int i = 0; i < count; i++) {
        bool bytes = sqlite3_value_type(values[i]) == SQLITE_BLOB;
        words[i] = word_of(bytes, cell_of(values[i], bytes));
    }
    sqlite3_result_int(context, checksum_of(words, count));
}

int kv_rows_add_function(sqlite3 *handle)
{
    return sqlite3_create_function(handle, "checksum", -1, SQLITE_UTF8 | SQLITE_DIRECTONLY, NULL, checksum_in_sql, NULL,
                                   NULL);
}

enum err kv_rows_check_columns(struct db *db)
{
    enum err error = OK;
    for (const struct layout *l = layouts; error == OK && l < layouts + ARRAY_COUNT(layouts); l++) {
        char sql[KV_SQL_MAX];
        int64_t count = 0;
        bool absent = l == &layouts[TABLE_SYSTEM] && db->format < DB_FORMAT_0_1 + FEATURE_LEVEL_PARTITIONS;
        int columns = db->format >= KV_FORMAT_CHECKSUMS ? l->count + 1 : l->plain_count;
        int wanted = absent ? 0 : columns;
        (void)snprintf(sql, sizeof(sql), "SELECT count(*) FROM pragma_table_info('%s')", l->name);
        error = db_number(db, sql, &count);
        if (error == OK && count != wanted) {
            error = db_damaged(db, "the table %s does not have the columns of format %d", l->name, db->format);
        }
    }
    return error;
}

/* ---- reading --------------------------------------------------------------------------------------- */

/* For a row without a checksum. That is damage, unless `meta` says that old rows still lack theirs. */
static enum err check_may_lack(struct kv_cursor *c)
{
    bool row = false;
    bool large = c->table == TABLE_HISTORY || c->table == TABLE_CURRENT;
    enum err error = db_prepare_once(c->db, "SELECT 1 FROM meta WHERE lacks_checksums", &c->lacks);
    if (error == OK && large) {
        error = db_step(c->db, c->lacks, &row);
        db_done(c->lacks);
    }
    return error != OK || row ? error : db_damaged(c->db, "a row of %s has no checksum", layouts[c->table].name);
}

static enum err take_row(struct kv_cursor *c, sqlite3_stmt *s, union kv_cell *cells)
{
    const struct layout *l = &layouts[c->table];
    uint64_t words[KV_CELLS_MAX];
    bool checked = sqlite3_column_count(s) > l->plain_count;
    int count = checked ? l->count : l->plain_count;
    for (int i = 0; i < count; i++) {
        sqlite3_value *value = sqlite3_column_value(s, i);
        bool bytes = has_bytes(l, i);
        if (sqlite3_value_type(value) != (bytes ? SQLITE_BLOB : SQLITE_INTEGER)) { /* the type decides the order */
            return db_damaged(c->db, "a row of %s has the wrong type in column %d", l->name, i + 1);
        }
        cells[i] = cell_of(value, bytes);
        words[i] = checked ? word_of(bytes, cells[i]) : 0;
    }
    sqlite3_value *checksum = checked ? sqlite3_column_value(s, count) : NULL;
    c->has_checksum = checked && sqlite3_value_type(checksum) != SQLITE_NULL;
    if (!c->has_checksum) {
        return checked ? check_may_lack(c) : OK;
    }
    if (sqlite3_value_int64(checksum) == checksum_of(words, count)) {
        return OK;
    }
    if (c->table == TABLE_HISTORY) {
        return db_damaged(c->db, "a row of history fails its checksum, at revision %" PRId64,
                          change_revision(cells[0].number));
    }
    return db_damaged(c->db, "a row of %s fails its checksum", l->name);
}

/* Prepares a search at its first use, and binds its start. */
static enum err begin_search(struct kv_cursor *c, sqlite3_stmt **s, const char *comparison, const char *direction)
{
    const struct layout *l = &layouts[c->table];
    enum err error = db_prepare_formatted(c->db, s, "SELECT * FROM %s WHERE %s %s ?1 ORDER BY %s %s", l->name, l->order,
                                          comparison, l->order, direction);
    if (error != OK) {
        return error;
    }
    if (has_bytes(l, 0)) {
        db_bind_blob(*s, 1, view_of(c->start.data, c->start.size));
    } else {
        db_bind_u64(*s, 1, c->last_number);
    }
    return OK;
}

/* Compares the first column of a row with the start of the search, or with that of the row before. */
static int order_of(const struct kv_cursor *c, union kv_cell first)
{
    if (has_bytes(&layouts[c->table], 0)) {
        const struct buffer *key = c->at_start ? &c->start : &c->last_key;
        return view_compare(first.bytes, view_of(key->data, key->size));
    }
    return ((int64_t)first.number > (int64_t)c->last_number) - ((int64_t)first.number < (int64_t)c->last_number);
}

static enum err out_of_order(struct kv_cursor *c)
{
    return db_damaged(c->db, "the rows of %s are out of order", layouts[c->table].name);
}

static enum err check_row_before(struct kv_cursor *c)
{
    union kv_cell cells[KV_CELLS_MAX] = {{0}};
    bool row = false;
    bool has_checksum = c->has_checksum;
    enum err error = begin_search(c, &c->before, "<", "DESC");
    if (error != OK) {
        return error;
    }
    error = db_step(c->db, c->before, &row);
    if (error != OK || !row) {
        goto out;
    }
    error = take_row(c, c->before, cells);
    if (error == OK && order_of(c, cells[0]) >= 0) {
        error = out_of_order(c);
    }
out:
    db_done(c->before);
    c->has_checksum = has_checksum;
    return error;
}

enum err kv_cursor_seek(struct kv_cursor *c, union kv_cell start)
{
    if (has_bytes(&layouts[c->table], 0)) {
        c->start.size = 0;
        buffer_append(&c->start, start.bytes.data, start.bytes.size);
    } else {
        c->last_number = start.number;
    }
    c->at_start = true;
    return begin_search(c, &c->from, ">=", "ASC");
}

static enum err step(struct kv_cursor *c, bool *row)
{
    if (c->at_start) {
        return db_step(c->db, c->from, row);
    }
    c->db->cold.is_scanning = true;
    enum err error = db_step(c->db, c->from, row);
    c->db->cold.is_scanning = false;
    return error;
}

/* Steps to the next row. *order is the result of order_of for that row. */
static enum err advance(struct kv_cursor *c, int *order)
{
    bool row = false;
    enum err error = step(c, &row);
    if (error == OK && row) {
        error = take_row(c, c->from, c->cells);
    }
    *order = error == OK && row ? order_of(c, c->cells[0]) : 1;
    if (*order < (c->at_start ? 0 : 1)) {
        return out_of_order(c);
    }
    if (error == OK && c->at_start && *order > 0 && !c->ignores_row_before) {
        error = check_row_before(c);
    }
    return error == OK && !row ? ERR_NOT_FOUND : error;
}

enum err kv_cursor_next(struct kv_cursor *c)
{
    int order = 0;
    enum err error = advance(c, &order);
    if (error != OK) {
        return error;
    }
    c->at_start = false;
    if (has_bytes(&layouts[c->table], 0)) {
        c->last_key.size = 0;
        buffer_append(&c->last_key, c->cells[0].bytes.data, c->cells[0].bytes.size);
    } else {
        c->last_number = c->cells[0].number;
    }
    return OK;
}

enum err kv_cursor_find(struct kv_cursor *c, union kv_cell key)
{
    int order = 0;
    enum err error = kv_cursor_seek(c, key);
    if (error == OK) {
        error = advance(c, &order);
    }
    return error == OK && order != 0 ? ERR_NOT_FOUND : error;
}

enum err kv_cursor_prefetch(struct kv_cursor *c, union kv_cell key)
{
    enum err error = kv_cursor_seek(c, key);
    return error == OK ? db_prefetch(c->db, c->from) : error;
}

void kv_cursor_end(struct kv_cursor *c)
{
    db_done(c->from);
}

void kv_cursor_free(struct kv_cursor *c)
{
    buffer_free(&c->start);
    buffer_free(&c->last_key);
}

enum err kv_rows_check_indexed(struct kv_cursor *c, struct view key, int64_t lease)
{
    enum err error = kv_cursor_find(c, (union kv_cell){.bytes = key});
    kv_cursor_end(c);
    if (error == ERR_NOT_FOUND || (error == OK && kv_cursor_current(c).lease != lease)) {
        return db_damaged(c->db, "the index of leases has a key that does not belong there");
    }
    return error;
}

struct kv_history kv_cursor_history(const struct kv_cursor *c)
{
    return (struct kv_history){.change = c->cells[0].number,
                               .key = c->cells[1].bytes,
                               .create_revision = (int64_t)c->cells[2].number,
                               .version = (int64_t)c->cells[3].number,
                               .lease = (int64_t)c->cells[4].number,
                               .deleted = c->cells[5].number != 0,
                               .previous_change = c->cells[6].number,
                               .jump_change = c->cells[7].number,
                               .value = c->cells[8].bytes};
}

struct kv_current kv_cursor_current(const struct kv_cursor *c)
{
    return (struct kv_current){.key = c->cells[0].bytes,
                               .change = c->cells[1].number,
                               .create_revision = (int64_t)c->cells[2].number,
                               .version = (int64_t)c->cells[3].number,
                               .lease = (int64_t)c->cells[4].number,
                               .depth = c->cells[5].number,
                               .deleted = c->cells[6].number != 0};
}

/* ---- writing --------------------------------------------------------------------------------------- */

/* tail_bytes: so many bytes of the last cell are in history_tails. */
static enum err insert_row(struct kv_inserter *in, const union kv_cell *cells, size_t tail_bytes, size_t rows_left)
{
    const struct layout *l = &layouts[in->table];
    bool checked = in->db->format >= KV_FORMAT_CHECKSUMS;
    struct db_insert *insert = checked ? &in->checked : &in->plain;
    int count = checked ? l->count : l->plain_count;
    bool may_have_tail = checked && in->table == TABLE_HISTORY;
    if (insert->columns == 0) {
        enum err error = db_insert_prepare(in->db, may_have_tail ? kv_history_table(true) : l->name,
                                           count + checked + may_have_tail, in->table != TABLE_HISTORY, insert);
        if (error != OK) {
            return error;
        }
    }
    uint64_t words[KV_CELLS_MAX];
    int at = 0;
    sqlite3_stmt *s = db_insert_next(insert, rows_left, &at);
    for (int i = 0; i < count; i++) {
        if (has_bytes(l, i)) {
            db_bind_blob(s, ++at,
                         view_of(cells[i].bytes.data, cells[i].bytes.size - (i == count - 1 ? tail_bytes : 0)));
        } else {
            db_bind_u64(s, ++at, cells[i].number);
        }
        words[i] = checked ? word_of(has_bytes(l, i), cells[i]) : 0;
    }
    if (checked) {
        db_bind_i64(s, at + 1, checksum_of(words, count));
    }
    if (may_have_tail) {
        db_bind_u64(s, at + 2, tail_bytes > 0);
    }
    return db_insert_bound(in->db, insert);
}

enum err kv_insert(struct kv_inserter *in, const union kv_cell *cells, size_t rows_left)
{
    return insert_row(in, cells, 0, rows_left);
}

static enum err insert_tail(struct kv_inserter *in, const struct kv_history *row, size_t bytes)
{
    enum err error = db_prepare_once(in->db, "REPLACE INTO history_tails VALUES(?, ?)", &in->tail_insert);
    if (error != OK) {
        return error;
    }
    db_bind_u64(in->tail_insert, 1, row->change);
    db_bind_blob(in->tail_insert, 2, view_of(row->value.data + row->value.size - bytes, bytes));
    return db_run(in->db, in->tail_insert);
}

enum err kv_insert_history(struct kv_inserter *in, const struct kv_history *row, size_t rows_left)
{
    const union kv_cell cells[] = {
        {row->change},          {.bytes = row->key}, {(uint64_t)row->create_revision}, {(uint64_t)row->version},
        {(uint64_t)row->lease}, {row->deleted},      {row->previous_change},           {row->jump_change},
        {.bytes = row->value}};
    size_t tail_bytes = in->db->format >= KV_FORMAT_CHECKSUMS ? kv_tails_cut(&in->room, row) : 0;
    enum err error = tail_bytes > 0 ? insert_tail(in, row, tail_bytes) : OK;
    if (error != OK) {
        db_insert_abandon(&in->checked);
        return error;
    }
    return insert_row(in, cells, tail_bytes, rows_left);
}

enum err kv_insert_current(struct kv_inserter *in, const struct kv_current *row)
{
    const union kv_cell cells[] = {{.bytes = row->key},
                                   {row->change},
                                   {(uint64_t)row->create_revision},
                                   {(uint64_t)row->version},
                                   {(uint64_t)row->lease},
                                   {row->depth},
                                   {row->deleted}};
    return kv_insert(in, cells, 1);
}

static enum err delete_from(struct kv_deleter *d, const char *table, sqlite3_stmt **s,
                            void (*bind)(sqlite3_stmt *s, const void *context), const void *context)
{
    enum err error = db_prepare_formatted(d->db, s, "DELETE FROM %s WHERE %s", table, d->condition);
    if (error != OK) {
        return error;
    }
    bind(*s, context);
    return db_run(d->db, *s);
}

enum err kv_delete_history(struct kv_deleter *d, void (*bind)(sqlite3_stmt *s, const void *context),
                           const void *context)
{
    bool has_tails = d->db->format >= KV_FORMAT_CHECKSUMS;
    enum err error = has_tails ? delete_from(d, "history_tails", &d->tails, bind, context) : OK;
    return error == OK ? delete_from(d, kv_history_table(has_tails), has_tails ? &d->rows : &d->plain, bind, context)
                       : error;
}
