/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_schema_doc.c: docs/schema.sql shows the schema of the files that the code creates, with a comment for each table
 * and column. With WRITE_SCHEMA in the environment, the test writes that document.
 */
#include "store_test.h"

#define DOCUMENT       "docs/schema.sql"
#define COMMENTS       "src/store/schema_comments.txt"
#define WRITE_COMMAND  "make schema"
#define COMMENT_COLUMN 52
#define LINE_COLUMNS   120

struct document {
    sqlite3_str *text;
    struct bytes comments; /* the file COMMENTS */
    size_t comments_used;  /* lines of it */
};

/* Returns the line at *at without its end, and moves *at behind it. */
static struct view take_line(const struct bytes *file, size_t *at)
{
    const uint8_t *start = file->data + *at;
    const uint8_t *end = memchr(start, '\n', file->size - *at);
    size_t size = end != NULL ? (size_t)(end - start) : file->size - *at;
    *at += size + 1;
    return view_of(start, size);
}

/* Appends each comment that has this name, as a line. A missing comment fails the test. */
static void add_comment(struct document *d, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *name = sqlite3_vmprintf(format, arguments);
    va_end(arguments);
    size_t size = strlen(name), used_before = d->comments_used;
    for (size_t at = 0; at < d->comments.size;) {
        struct view line = take_line(&d->comments, &at);
        if (line.size > size && memcmp(line.data, name, size) == 0 && line.data[size] == ':') {
            sqlite3_str_appendf(d->text, "--%.*s\n", (int)(line.size - size - 1), line.data + size + 1);
            d->comments_used++;
        }
    }
    if (d->comments_used == used_before) {
        (void)fprintf(stderr, COMMENTS " needs a line for %s\n", name);
        CU_FAIL("a comment is missing");
    }
    sqlite3_free(name);
}

static size_t count_comments(const struct bytes *file)
{
    size_t count = 0;
    for (size_t at = 0; at < file->size;) {
        struct view line = take_line(file, &at);
        count += line.size > 0 && line.data[0] != '#';
    }
    return count;
}

/* The length of the definition of a column. It ends at a comma or parenthesis that lies outside of its own parentheses. */
static int column_size(const char *definition)
{
    int size = 0;
    for (int depth = 0; depth > 0 || strchr(",)", definition[size]) == NULL; size++) {
        depth += (definition[size] == '(') - (definition[size] == ')');
    }
    return size;
}

/* Appends the stored CREATE TABLE with one column on each line. */
static void add_table(struct document *d, const char *file, const char *table, const char *sql)
{
    const char *at = strchr(sql, '(');
    sqlite3_str_appendf(d->text, "CREATE TABLE %s(\n", table);
    while (*at != ')') {
        at += 1 + strspn(at + 1, " ");
        int size = column_size(at);
        char *column = sqlite3_mprintf("    %.*s%s", size, at, at[size] == ',' ? "," : "");
        sqlite3_str_appendf(d->text, "%-*s ", COMMENT_COLUMN, column);
        sqlite3_free(column);
        add_comment(d, "%s/%s.%.*s", file, table, (int)strcspn(at, " "), at);
        at += size;
    }
    sqlite3_str_appendf(d->text, "%s;\n", at);
}

/* Appends only the columns of a view. The SELECT of some views takes pages. */
static void add_view(struct document *d, sqlite3 *db, const char *view)
{
    sqlite3_stmt *columns = NULL;
    CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, "SELECT name FROM pragma_table_info(?)", -1, &columns, NULL),
                          SQLITE_OK);
    CU_ASSERT_EQUAL(sqlite3_bind_text(columns, 1, view, -1, SQLITE_STATIC), SQLITE_OK);
    int line_start = sqlite3_str_length(d->text);
    sqlite3_str_appendf(d->text, "-- VIEW %s:", view);
    for (const char *comma = ""; sqlite3_step(columns) == SQLITE_ROW; comma = ",") {
        sqlite3_str_appendall(d->text, comma);
        if (sqlite3_str_length(d->text) - line_start + sqlite3_column_bytes(columns, 0) + 2 > LINE_COLUMNS) {
            line_start = sqlite3_str_length(d->text) + 1;
            sqlite3_str_appendall(d->text, "\n--    ");
        }
        sqlite3_str_appendf(d->text, " %s", sqlite3_column_text(columns, 0));
    }
    sqlite3_str_appendall(d->text, "\n");
    CU_ASSERT_EQUAL(sqlite3_finalize(columns), SQLITE_OK);
}

/* file: its name in the document. path: in the folder. */
static void add_file(struct document *d, const char *file, const char *folder, const char *path)
{
    static const char objects_sql[] = "SELECT type, name, sql FROM sqlite_master WHERE sql NOT NULL"
                                      " ORDER BY type = 'view', tbl_name, type = 'index', name";
    char full_path[2 * TEST_PATH_MAX], format[32] = "";
    sqlite3 *db = NULL;
    sqlite3_stmt *objects = NULL;
    (void)snprintf(full_path, sizeof(full_path), "%.500s/%s", folder, path);
    CU_ASSERT_TRUE(test_sqlite3("-readonly", full_path, "PRAGMA user_version", format, sizeof(format)));
    CU_ASSERT_EQUAL(strtol(format, NULL, 10), DB_FORMAT_0_1 + FEATURE_LEVEL_NEWEST);
    sqlite3_str_appendf(d->text, "\n\n-- ==== %s, format %s (PRAGMA user_version) ====\n", file, format);
    add_comment(d, "%s", file);
    CU_ASSERT_EQUAL_FATAL(sqlite3_open_v2(full_path, &db, SQLITE_OPEN_READONLY, NULL), SQLITE_OK);
    CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, objects_sql, -1, &objects, NULL), SQLITE_OK);
    while (sqlite3_step(objects) == SQLITE_ROW) {
        const char *type = (const char *)sqlite3_column_text(objects, 0);
        const char *name = (const char *)sqlite3_column_text(objects, 1);
        const char *sql = (const char *)sqlite3_column_text(objects, 2);
        sqlite3_str_appendall(d->text, "\n");
        add_comment(d, "%s/%s", file, name);
        if (strcmp(type, "table") == 0) {
            add_table(d, file, name, sql);
        } else if (strcmp(type, "view") == 0) {
            add_view(d, db, name);
        } else {
            sqlite3_str_appendf(d->text, "%s;\n", sql);
        }
    }
    CU_ASSERT_EQUAL(sqlite3_finalize(objects), SQLITE_OK);
    CU_ASSERT_EQUAL(sqlite3_close(db), SQLITE_OK);
}

/* Creates raft.db and kv.db as a node does whose cluster has the newest feature level. */
static void create_files(const char *folder)
{
    struct problem problem = {""};
    struct log_recovered found;
    struct kv_batch *batch = kv_batch_create_first(1, FEATURE_LEVEL_NEWEST);
    CU_ASSERT_EQUAL_FATAL(kv_writer_write_once(folder, 0, 0, batch, &problem), OK);
    kv_batch_free(&batch);

    const struct kv_meta table = {.revision = 1, .configuration.feature_level = FEATURE_LEVEL_NEWEST};
    struct log_db *log = test_log_open(folder);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(log, 0, &table, &found), OK);
    log_recovered_free(&found);
    log_db_close(&log);
}

static void the_document_is_up_to_date(void)
{
    char folder[TEST_PATH_MAX];
    struct bytes stored = {0};
    struct document d = {.text = sqlite3_str_new(NULL)};
    CU_ASSERT_TRUE_FATAL(test_file_read(".", COMMENTS, &d.comments));
    test_folder_make(folder);
    create_files(folder);
    add_comment(&d, "head");
    add_file(&d, "raft.db", folder, "raft.db");
    add_file(&d, "kv.db", folder, "group-0/kv-0.db");
    test_folder_remove(folder);
    if (d.comments_used != count_comments(&d.comments)) {
        CU_FAIL(COMMENTS " has a comment for something that does not exist");
    }

    char *text = sqlite3_str_finish(d.text);
    if (getenv("WRITE_SCHEMA") != NULL) {
        test_file_write(".", DOCUMENT, view_of_text(text));
    }
    if (!test_file_read(".", DOCUMENT, &stored) || !view_equal(bytes_view(&stored), view_of_text(text))) {
        CU_FAIL(DOCUMENT " is out of date; write it again with: " WRITE_COMMAND);
    }
    sqlite3_free(text);
    bytes_free(&stored);
    bytes_free(&d.comments);
}

SUITE("store: docs/schema.sql", TEST(the_document_is_up_to_date))
