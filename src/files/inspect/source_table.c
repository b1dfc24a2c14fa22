/* SPDX-License-Identifier: Apache-2.0 */
/*
 * source_table.c: see source_table.h.
 *
 * Conditions of the query are passed on to the files where these have an index. SQLite checks each row again, so a
 * condition may always be left out. The *plan* has two letters for each condition: the column, counted from 'a', and
 * the comparison.
 */
#include "source_table.h"

#include "text.h"
#include "views.h"

#include <string.h>

#define CONDITIONS_MAX 8
#define ROWS_MANY      1e6 /* estimates for the query planner */
#define ROWS_FEW       10.0

enum comparison { OTHER = 0, EQUAL = '=', LEAST = '>', MOST = '<' };

struct source_table {
    sqlite3_vtab base;
    const struct source *source;
    struct source_context *context;
};

struct cursor {
    sqlite3_vtab_cursor base;
    struct source_table *table;
    char *select;                            /* without the bounds of the keys */
    sqlite3_value *operands[CONDITIONS_MAX]; /* NULL: not used */
    struct buffer from, to;                  /* the keys that the query wants, as in partition.h */
    /*
     * One statement for each *part* of the scan, which is a span of keys (node_files.h) or a whole file. They are kept,
     * because a join scans many times.
     */
    sqlite3_stmt **statements;
    size_t part, part_count;
    int64_t row_number; /* in this scan */
};

/* ---- tables ---------------------------------------------------------------------------------------- */

static int table_connect(sqlite3 *handle, void *context, int count, const char *const *words, sqlite3_vtab **out,
                         char **error)
{
    UNUSED(count);
    UNUSED(error);
    const struct source *source = views_sources;
    while (source->name != NULL && strcmp(source->name, words[2]) != 0) {
        source++;
    }
    if (source->name == NULL) {
        return SQLITE_ERROR;
    }
    sqlite3_str *text = sqlite3_str_new(handle);
    for (const struct source_column *column = source->columns; column->name != NULL; column++) {
        sqlite3_str_appendf(text, "%s \"%w\" %s", column == source->columns ? "CREATE TABLE x(" : ",", column->name,
                            column->type);
    }
    sqlite3_str_appendall(text, ")");
    char *sql = sqlite3_str_finish(text);
    int rc = sqlite3_declare_vtab(handle, sql);
    sqlite3_free(sql);
    if (rc == SQLITE_OK) {
        struct source_table *table = mem_alloc(sizeof(*table));
        *table = (struct source_table){.source = source, .context = context};
        *out = &table->base;
    }
    return rc;
}

static int table_disconnect(sqlite3_vtab *base)
{
    mem_free(CONTAINER_OF(base, struct source_table, base));
    return SQLITE_OK;
}

static enum comparison comparison_of(unsigned char op)
{
    switch (op) {
    case SQLITE_INDEX_CONSTRAINT_EQ:
        return EQUAL;
    case SQLITE_INDEX_CONSTRAINT_GE:
    case SQLITE_INDEX_CONSTRAINT_GT:
        return LEAST;
    case SQLITE_INDEX_CONSTRAINT_LE:
    case SQLITE_INDEX_CONSTRAINT_LT:
        return MOST;
    default:
        return OTHER;
    }
}

static bool is_key(const struct source *source, int column)
{
    return source->scope == SCOPE_SPANS && column == 0;
}

static const char *condition_of(const struct source_column *column, enum comparison comparison)
{
    if (comparison == EQUAL) {
        return column->equal;
    }
    return comparison == LEAST ? column->least : column->most;
}

static int table_plan(sqlite3_vtab *base, sqlite3_index_info *info)
{
    const struct source *source = CONTAINER_OF(base, struct source_table, base)->source;
    char plan[2 * CONDITIONS_MAX + 1] = "";
    size_t count = 0;
    double rows = source->scope == SCOPE_SPANS || source->scope == SCOPE_LOG ? ROWS_MANY : ROWS_FEW;
    for (int i = 0; i < info->nConstraint && count < CONDITIONS_MAX; i++) {
        int column = info->aConstraint[i].iColumn;
        enum comparison comparison = comparison_of(info->aConstraint[i].op);
        if (!info->aConstraint[i].usable || column < 0 || comparison == OTHER ||
            sqlite3_stricmp(sqlite3_vtab_collation(info, i), "BINARY") != 0 ||
            (!is_key(source, column) && condition_of(&source->columns[column], comparison) == NULL)) {
            continue;
        }
        plan[2 * count] = (char)('a' + column);
        plan[2 * count + 1] = (char)comparison;
        info->aConstraintUsage[i].argvIndex = (int)++count;
        rows = comparison == EQUAL ? MIN(rows / 2, ROWS_FEW) : rows / 4;
    }
    info->idxNum = (int)(info->colUsed & ((1U << SOURCE_COLUMNS_MAX) - 1));
    info->idxStr = sqlite3_mprintf("%s", plan);
    info->needToFreeIdxStr = 1;
    info->estimatedCost = rows + 1;
    info->estimatedRows = (sqlite3_int64)rows + 1;
    return SQLITE_OK;
}

/* ---- scans ----------------------------------------------------------------------------------------- */

static struct cursor *cursor_of(sqlite3_vtab_cursor *base)
{
    return CONTAINER_OF(base, struct cursor, base);
}

static size_t part_count(const struct node_files *f, enum source_scope scope)
{
    switch (scope) {
    case SCOPE_SPANS:
        return f->span_count;
    case SCOPE_GROUPS:
        return f->group_count;
    case SCOPE_GROUP_0:
        return f->group_count > 0 && f->groups[0].group == GROUP_DEFAULT;
    case SCOPE_LOG:
        break;
    }
    return 1;
}

static int cursor_open(sqlite3_vtab *base, sqlite3_vtab_cursor **out)
{
    struct cursor *c = mem_zalloc(sizeof(*c));
    c->table = CONTAINER_OF(base, struct source_table, base);
    if (c->table->source->scope == SCOPE_SPANS) {
        node_files_note_missing_keys(&c->table->context->files);
    }
    c->part_count = part_count(&c->table->context->files, c->table->source->scope);
    c->statements = mem_zalloc(c->part_count * sizeof(*c->statements));
    *out = &c->base;
    return SQLITE_OK;
}

static void end_scan(struct cursor *c)
{
    if (c->part < c->part_count) {
        db_done(c->statements[c->part]);
    }
    for (size_t i = 0; i < CONDITIONS_MAX; i++) {
        sqlite3_value_free(c->operands[i]);
        c->operands[i] = NULL;
    }
    sqlite3_free(c->select);
    c->select = NULL;
    c->row_number = 0;
    c->part = c->from.size = c->to.size = 0;
}

static int cursor_close(sqlite3_vtab_cursor *base)
{
    struct cursor *c = cursor_of(base);
    end_scan(c);
    for (size_t i = 0; i < c->part_count; i++) {
        (void)sqlite3_finalize(c->statements[i]);
    }
    buffer_free(&c->from);
    buffer_free(&c->to);
    mem_free(c->statements);
    mem_free(c);
    return SQLITE_OK;
}

/* The file of the present part, and the keys that are wanted of it. raft.db has no group. */
static struct file_span present_span(const struct cursor *c)
{
    const struct node_files *f = &c->table->context->files;
    enum source_scope scope = c->table->source->scope;
    if (scope != SCOPE_SPANS) {
        return (struct file_span){.group = scope != SCOPE_LOG ? &f->groups[c->part] : NULL};
    }
    struct file_span span = f->spans[c->part];
    struct view from = view_of(c->from.data, c->from.size), to = view_of(c->to.data, c->to.size);
    span.from = view_compare(from, span.from) > 0 ? from : span.from;
    span.to = to.size > 0 && (span.to.size == 0 || view_compare(to, span.to) < 0) ? to : span.to;
    return span;
}

static const struct read_only *file_of(const struct cursor *c, struct file_span span)
{
    return span.group != NULL ? &span.group->file : &c->table->context->files.log;
}

static void bind_all(const struct cursor *c, sqlite3_stmt *statement, struct file_span span)
{
    for (int at = 1; at <= sqlite3_bind_parameter_count(statement); at++) {
        const char *name = sqlite3_bind_parameter_name(statement, at);
        if (name[0] == '@') {
            (void)sqlite3_bind_value(statement, at, c->operands[name[1] - 'a']);
        } else if (strcmp(name, ":from") == 0) {
            db_bind_blob(statement, at, span.from);
        } else if (strcmp(name, ":to") == 0) {
            db_bind_blob(statement, at, span.to);
        } else if (strcmp(name, ":last_change") == 0) {
            db_bind_i64(statement, at, c->table->context->last_change);
        } else if (strcmp(name, ":group") == 0 && span.group != NULL) {
            db_bind_u64(statement, at, span.group->group);
        } else if (strcmp(name, ":partition") == 0 && span.group != NULL && span.group->partition[0] != '\0') {
            db_bind_text(statement, at, span.group->partition);
        }
    }
}

/* Steps to the first row of the present part. Returns SQLITE_ROW, SQLITE_DONE or an error. */
static int begin_part(struct cursor *c)
{
    const struct source *source = c->table->source;
    struct file_span span = present_span(c);
    const struct read_only *file = file_of(c, span);
    if (file->format < DB_FORMAT_0_1 + source->feature_level ||
        (span.to.size > 0 && view_compare(span.from, span.to) >= 0)) {
        return SQLITE_DONE;
    }
    sqlite3_stmt **statement = &c->statements[c->part];
    sqlite3_str *text = sqlite3_str_new(NULL);
    sqlite3_str_appendall(text, c->select);
    if (span.from.size > 0) {
        sqlite3_str_appendf(text, " AND %s >= :from", source->columns[0].value);
    }
    if (span.to.size > 0) {
        sqlite3_str_appendf(text, " AND %s < :to", source->columns[0].value);
    }
    char *sql = sqlite3_str_finish(text);
    int rc = SQLITE_OK;
    if (*statement == NULL || strcmp(sqlite3_sql(*statement), sql) != 0) {
        (void)sqlite3_finalize(*statement);
        rc = sqlite3_prepare_v2(file->handle, sql, -1, statement, NULL);
    }
    sqlite3_free(sql);
    if (rc != SQLITE_OK) {
        return rc;
    }
    bind_all(c, *statement, span);
    return sqlite3_step(*statement);
}

/* Goes on to the next part that has a row, if the present part is done. rc is the result of its last step. */
static int settle(struct cursor *c, int rc)
{
    while (rc == SQLITE_DONE) {
        db_done(c->statements[c->part]);
        if (++c->part == c->part_count) {
            return SQLITE_OK;
        }
        rc = begin_part(c);
    }
    if (rc != SQLITE_ROW && rc != SQLITE_INTERRUPT) {
        const struct read_only *file = file_of(c, present_span(c));
        sqlite3_free(c->table->base.zErrMsg);
        c->table->base.zErrMsg = sqlite3_mprintf("%s cannot be read: %s", file->path, sqlite3_errmsg(file->handle));
    }
    return rc == SQLITE_ROW ? SQLITE_OK : rc;
}

static void narrow_keys(struct cursor *c, enum comparison comparison, sqlite3_value *operand)
{
    const unsigned char *text = sqlite3_value_text(operand);
    struct view key = view_of(text, (size_t)sqlite3_value_bytes(operand));
    if (comparison != MOST) {
        c->from.size = 0;
        buffer_append(&c->from, key.data, key.size);
    }
    if (comparison != LEAST) {
        buffer_key_after(&c->to, key);
    }
}

/* The parameter gets the name @a for the first operand, and so on. */
static void append_condition(sqlite3_str *text, const char *condition, int operand)
{
    sqlite3_str_appendall(text, " AND ");
    for (; *condition != '\0'; condition++) {
        if (*condition == '?') {
            sqlite3_str_appendf(text, "@%c", 'a' + operand);
        } else {
            sqlite3_str_appendchar(text, 1, *condition);
        }
    }
}

static int cursor_begin(sqlite3_vtab_cursor *base, int used_columns, const char *plan, int count,
                        sqlite3_value **operands)
{
    struct cursor *c = cursor_of(base);
    const struct source *source = c->table->source;
    sqlite3_str *text = sqlite3_str_new(NULL);
    end_scan(c);
    for (int i = 0; source->columns[i].name != NULL; i++) {
        sqlite3_str_appendf(text, "%s %s", i == 0 ? "SELECT" : ",",
                            (used_columns >> i & 1) != 0 ? source->columns[i].value : "NULL");
    }
    sqlite3_str_appendf(text, ", %s FROM %s", source->row_id != NULL ? source->row_id : "NULL", source->rows);
    for (int i = 0; i < count; i++, plan += 2) {
        const struct source_column *column = &source->columns[plan[0] - 'a'];
        enum comparison comparison = (enum comparison)plan[1];
        const char *condition = condition_of(column, comparison);
        int type = sqlite3_value_type(operands[i]);
        if (type == SQLITE_NULL) {
            c->part = c->part_count; /* no comparison with NULL is true */
        }
        if (type != (strcmp(column->type, "TEXT") == 0 ? SQLITE_TEXT : SQLITE_INTEGER)) {
            continue;
        }
        if (is_key(source, plan[0] - 'a')) {
            narrow_keys(c, comparison, operands[i]);
        }
        if (condition != NULL) {
            c->operands[i] = sqlite3_value_dup(operands[i]);
            append_condition(text, condition, i);
        }
    }
    c->select = sqlite3_str_finish(text);
    return c->part < c->part_count ? settle(c, begin_part(c)) : SQLITE_OK;
}

static int cursor_next(sqlite3_vtab_cursor *base)
{
    struct cursor *c = cursor_of(base);
    c->row_number++;
    return settle(c, sqlite3_step(c->statements[c->part]));
}

static int cursor_is_at_end(sqlite3_vtab_cursor *base)
{
    const struct cursor *c = cursor_of(base);
    return c->part == c->part_count;
}

static int cursor_column(sqlite3_vtab_cursor *base, sqlite3_context *result, int column)
{
    const struct cursor *c = cursor_of(base);
    sqlite3_stmt *row = c->statements[c->part];
    if (sqlite3_column_type(row, column) == SQLITE_BLOB) {
        struct view bytes = db_column_view(row, column);
        const struct source *source = c->table->source;
        bool always_text =
            (is_key(source, column) || source->columns[column].is_bound) && !c->table->context->for_other_programs;
        if (always_text || bytes.size == 0 || (memchr(bytes.data, 0, bytes.size) == NULL && utf8_valid(bytes))) {
            sqlite3_result_text(result, bytes.size > 0 ? (const char *)bytes.data : "", (int)bytes.size,
                                SQLITE_TRANSIENT);
            return SQLITE_OK;
        }
    }
    sqlite3_result_value(result, sqlite3_column_value(row, column));
    return SQLITE_OK;
}

static int cursor_row_id(sqlite3_vtab_cursor *base, sqlite3_int64 *out)
{
    const struct cursor *c = cursor_of(base);
    sqlite3_stmt *row = c->statements[c->part];
    *out = c->table->source->row_id != NULL ? sqlite3_column_int64(row, sqlite3_column_count(row) - 1) : c->row_number;
    return SQLITE_OK;
}

int source_tables_create(sqlite3 *handle, struct source_context *context)
{
    static const sqlite3_module module = {
        .xCreate = table_connect,
        .xConnect = table_connect,
        .xBestIndex = table_plan,
        .xDisconnect = table_disconnect,
        .xDestroy = table_disconnect,
        .xOpen = cursor_open,
        .xClose = cursor_close,
        .xFilter = cursor_begin,
        .xNext = cursor_next,
        .xEof = cursor_is_at_end,
        .xColumn = cursor_column,
        .xRowid = cursor_row_id,
    };
    int rc = sqlite3_create_module(handle, "source", &module, context);
    for (const struct source *source = views_sources; rc == SQLITE_OK && source->name != NULL; source++) {
        char *sql = sqlite3_mprintf("CREATE VIRTUAL TABLE %s USING source", source->name);
        rc = sqlite3_exec(handle, sql, NULL, NULL, NULL);
        sqlite3_free(sql);
    }
    return rc;
}
