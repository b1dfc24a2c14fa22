/* SPDX-License-Identifier: Apache-2.0 */
/* node_files.c: see node_files.h. */
#include "node_files.h"

#include "kv_check.h"
#include "store/kv/kv_schema.h"
#include "text.h"
#include "transfer.h"

#include <dirent.h>
#include <fnmatch.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FOLDER_PREFIX      "group-"
#define NAMES_NOTED_MAX    10
#define CACHE_KIB          ((size_t)32 << 10) /* of all groups together */
#define SYSTEM_VALUE(name) "(SELECT value FROM system WHERE name = CAST('" name "' AS BLOB))"

void node_files_note(struct node_files *f, const char *line)
{
    f->notes.size--;
    buffer_append(&f->notes, line, strlen(line));
    buffer_append(&f->notes, "\n", sizeof("\n"));
}

static int is_interrupted(void *context)
{
    const struct node_files *f = context;
    return f->interrupted();
}

void node_files_allow_interrupt(struct node_files *f, sqlite3 *handle)
{
    sqlite3_progress_handler(handle, INTERRUPT_STEPS, is_interrupted, f);
}

/* ---- one group ------------------------------------------------------------------------------------- */

static void time_of(sqlite3_context *context, int count, sqlite3_value **values)
{
    const struct node_files *f = sqlite3_user_data(context);
    UNUSED(count);
    if (f->time_of == NULL) {
        return;
    }
    db_bind_i64(f->time_of, 1, sqlite3_value_int64(values[0]));
    int rc = sqlite3_step(f->time_of);
    if (rc == SQLITE_ROW) {
        sqlite3_result_value(context, sqlite3_column_value(f->time_of, 0));
    } else if (rc != SQLITE_DONE) {
        sqlite3_result_error_code(context, rc);
    }
    db_done(f->time_of);
}

static void id_of(sqlite3_context *context, int count, sqlite3_value **values)
{
    const char *hex = (const char *)sqlite3_value_text(values[0]);
    UNUSED(count);
    sqlite3_result_int64(context, hex != NULL ? (int64_t)strtoull(hex, NULL, 16) : 0);
}

/* A key of a permission is a JSON string, or a list of bytes (auth_rows.c). */
static void key_of(sqlite3_context *context, int count, sqlite3_value **values)
{
    json_t *json = json_loads((const char *)sqlite3_value_text(values[0]), JSON_DECODE_ANY, NULL);
    struct buffer key = {0};
    UNUSED(count);
    for (size_t i = 0; i < json_array_size(json); i++) {
        buffer_u8(&key, (uint8_t)json_integer_value(json_array_get(json, i)));
    }
    if (key.size > 0) {
        sqlite3_result_blob(context, key.data, (int)key.size, SQLITE_TRANSIENT);
    } else if (json_is_string(json)) {
        sqlite3_result_text(context, json_string_value(json), -1, SQLITE_TRANSIENT);
    }
    buffer_free(&key);
    json_decref(json);
}

/* Reads the file's claims, and from group 0 the map. Returns SQLITE_ROW or an error. */
static int read_system(struct node_files *f, struct group_file *g, sqlite3_stmt **row)
{
    enum { MAP_VERSION, FROM, TO, TRANSFER, PREPARED, MAP };
    /* clang-format off */
    static const char sql[] =
        "SELECT " SYSTEM_VALUE(KV_RANGES_ROW) ", substr(name, length('" KV_RANGE_ROW_PREFIX "') + 1), value,"
        SYSTEM_VALUE(KV_TRANSFER_ROW) ","
        SYSTEM_VALUE(KV_TWO_PHASE_ROW_PREFIX KV_TWO_PHASE_PREPARED) ","
        SYSTEM_VALUE(KV_MAP_ROW)
        " FROM meta LEFT JOIN system ON " KV_IS_RANGE;
    /* clang-format on */
    int rc = read_only_ask(&g->file, sql, row);
    if (rc != SQLITE_ROW || sqlite3_column_type(*row, MAP_VERSION) == SQLITE_NULL) {
        return rc;
    }
    g->served.kind = sqlite3_column_type(*row, TO) != SQLITE_NULL ? KEY_CLAIM_SERVED : KEY_CLAIM_NONE;
    g->served.map_version = db_column_u64(*row, MAP_VERSION);
    g->served.from = bytes_copy(db_column_view(*row, FROM));
    g->served.to = bytes_copy(db_column_view(*row, TO));
    struct transfer_state t;
    struct view transfer = db_column_view(*row, TRANSFER), prepared = db_column_view(*row, PREPARED);
    if (transfer.size > 0 && transfer_state_decode(transfer, &t) == OK &&
        (t.role == TRANSFER_GAVE || t.role == TRANSFER_HAS_ALL)) {
        g->moving = (struct claim){.kind = KEY_CLAIM_MOVING,
                                   .from = bytes_copy(t.from),
                                   .to = bytes_copy(t.to),
                                   .given_revision = t.given_revision};
    }
    g->prepared = (int64_t)reader_u64(&(struct reader){.data = prepared.data, .size = prepared.size});
    if (g->group == GROUP_DEFAULT && partition_map_decode(db_column_view(*row, MAP), &f->map) != OK) {
        return SQLITE_CORRUPT;
    }
    return SQLITE_ROW;
}

static int add_functions(struct node_files *f, const struct group_file *g)
{
    sqlite3 *handle = g->file.handle;
    int rc = sqlite3_create_function(handle, "time_of", 1, SQLITE_UTF8, f, time_of, NULL, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_create_function(handle, "key_of", 1, SQLITE_UTF8, NULL, key_of, NULL, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    rc = sqlite3_create_function(handle, "id_of", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, NULL, id_of, NULL, NULL);
    if (rc != SQLITE_OK) {
        return rc;
    }
    if (g->group != GROUP_DEFAULT || g->file.format < DB_FORMAT_0_1 + FEATURE_LEVEL_0_3) {
        return SQLITE_OK;
    }
    return sqlite3_prepare_v2(handle, KV_TIME_OF("?1"), -1, &f->time_of, NULL);
}

static enum err read_state(struct node_files *f, struct group_file *g, struct problem *problem)
{
    sqlite3 *handle = g->file.handle;
    sqlite3_stmt *row = NULL;
    int rc = read_only_ask(&g->file, "SELECT applied_index, revision, compact_revision FROM meta", &row);
    if (rc == SQLITE_ROW) {
        g->applied_index = db_column_u64(row, 0);
        g->revision = sqlite3_column_int64(row, 1);
        g->compact_revision = sqlite3_column_int64(row, 2);
        if (g->group == GROUP_DEFAULT && g->applied_index > 0) { /* without partitions it serves all keys */
            g->served.kind = KEY_CLAIM_SERVED;
        }
    }
    if (rc == SQLITE_ROW && g->file.format >= DB_FORMAT_0_1 + FEATURE_LEVEL_PARTITIONS) {
        rc = read_system(f, g, &row);
    }
    (void)sqlite3_finalize(row);
    if (rc == SQLITE_ROW) {
        rc = add_functions(f, g);
    }
    if (rc != SQLITE_OK) {
        problem_set(problem, "%s cannot be read: %s", g->file.path, sqlite3_errstr(rc));
        return ERR_IO;
    }
    const struct partition *p = partition_map_of_group(&f->map, g->group);
    text_copy(g->partition, sizeof(g->partition), p != NULL ? p->name : "");
    node_files_allow_interrupt(f, handle);
    return OK;
}

static enum err add_group(struct node_files *f, const char *data_dir, uint32_t group, struct problem *problem)
{
    struct group_file *g = &f->groups[f->group_count];
    struct kv_damage damage = {0};
    uint64_t generation = 0;
    char *path = NULL;
    if (kv_generation_find(data_dir, group, 0, &generation) != OK ||
        kv_damage_read(data_dir, group, generation, 0, &damage) != OK ||
        kv_path(data_dir, group, generation, &path) != OK) {
        problem_set(problem, "%s/" FOLDER_PREFIX "%" PRIu32 " cannot be read", data_dir, group);
        return ERR_IO;
    }
    if (damage.marked) {
        problem_set(problem, "%s is left out, because it is damaged: %s", path, damage.reason);
        node_files_note(f, problem->text);
    }
    enum err error = damage.marked ? ERR_NOT_FOUND : read_only_open(&g->file, path, DB_APPLICATION_KV, problem);
    mem_free(path);
    if (error != OK) {
        /* The node may be creating or removing the files of a group that has no partition. */
        bool is_needed = group == GROUP_DEFAULT || partition_map_of_group(&f->map, group) != NULL;
        return error != ERR_NOT_FOUND && is_needed ? error : OK;
    }
    g->group = group;
    f->group_count++;
    return read_state(f, g, problem);
}

/* ---- which file has a key --------------------------------------------------------------------------- */

static struct key_claim key_claim_of(const struct claim *c, size_t table)
{
    return (struct key_claim){.kind = c->kind,
                              .from = bytes_view(&c->from),
                              .to = bytes_view(&c->to),
                              .map_version = c->map_version,
                              .table = table};
}

static void find_spans(struct node_files *f)
{
    size_t capacity = 0, count = 0;
    struct key_claim *claims = mem_zalloc(2 * f->group_count * sizeof(*claims));
    for (size_t i = 0; i < f->group_count; i++) {
        claims[count++] = key_claim_of(&f->groups[i].served, i);
        claims[count++] = key_claim_of(&f->groups[i].moving, i);
    }
    struct view from = {0};
    do {
        struct file_span span = {.from = from};
        const struct key_claim *winner = key_claims_decide(claims, count, from, &span.to);
        if (winner != NULL) {
            span.group = &f->groups[winner->table];
            span.given_revision = winner->kind == KEY_CLAIM_MOVING ? span.group->moving.given_revision : 0;
            ARRAY_RESERVE(f->spans, capacity, f->span_count + 1);
            f->spans[f->span_count++] = span;
        }
        from = span.to;
    } while (from.size > 0);
    mem_free(claims);
}

bool node_files_have(const struct node_files *f, struct view from, struct view to)
{
    for (size_t i = 0; i < f->span_count && view_compare(f->spans[i].from, from) <= 0; i++) {
        struct view end = f->spans[i].to;
        if (end.size == 0 || !key_is_before_end(end, to)) {
            return true;
        }
        from = view_compare(end, from) > 0 ? end : from;
    }
    return false;
}

void node_files_note_missing_keys(struct node_files *f)
{
    if (f->missing_keys_noted) {
        return;
    }
    f->missing_keys_noted = true;
    struct buffer names = {0};
    size_t count = 0;
    for (size_t i = 0; i < f->map.count; i++) {
        const struct partition *p = &f->map.items[i];
        if (!node_files_have(f, bytes_view(&p->from), bytes_view(&p->to)) && count++ < NAMES_NOTED_MAX) {
            buffer_append(&names, ", ", count > 1 ? 2 : 0);
            buffer_append(&names, p->name, strlen(p->name));
        }
    }
    if (count > 0) {
        struct problem note;
        problem_set(&note, "this node has no replica of %zu of %zu partitions, so their keys are missing: %.*s%s",
                    count, f->map.count, (int)names.size, (const char *)names.data,
                    count > NAMES_NOTED_MAX ? ", ..." : "");
        node_files_note(f, note.text);
    }
    buffer_free(&names);
}

/* ---- all files -------------------------------------------------------------------------------------- */

static int is_group_folder(const struct dirent *entry)
{
    return fnmatch(FOLDER_PREFIX "@(0|[1-9]*([0-9]))", entry->d_name, FNM_EXTMATCH) == 0;
}

static void share_cache(const struct node_files *f)
{
    for (size_t i = 0; i < f->group_count; i++) {
        char pragma[64];
        (void)snprintf(pragma, sizeof(pragma), "PRAGMA cache_size=-%zu", CACHE_KIB / f->group_count);
        (void)sqlite3_exec(f->groups[i].file.handle, pragma, NULL, NULL, NULL);
    }
}

enum err node_files_open(struct node_files *f, const char *data_dir, struct problem *problem)
{
    struct dirent **folders = NULL;
    enum err error = OK;
    f->notes.size = 0;
    buffer_u8(&f->notes, 0);
    /* a failure is reported below, when raft.db cannot be opened */
    int count = scandir(data_dir, &folders, is_group_folder, versionsort);
    f->groups = mem_zalloc((size_t)MAX(count, 0) * sizeof(*f->groups));
    for (int i = 0; i < count; i++) {
        uint32_t group = (uint32_t)strtoul(folders[i]->d_name + strlen(FOLDER_PREFIX), NULL, 10);
        if (error == OK) {
            error = add_group(f, data_dir, group, problem);
        }
        free(folders[i]);
    }
    free(folders);
    char *path = db_path_with(data_dir, "/raft.db");
    if (error == OK) {
        error = read_only_open(&f->log, path, DB_APPLICATION_RAFT, problem);
    }
    mem_free(path);
    if (error != OK) {
        return ERR_IO;
    }
    node_files_allow_interrupt(f, f->log.handle);
    share_cache(f);
    find_spans(f);
    if (f->group_count == 0 || f->groups[0].group != GROUP_DEFAULT || f->groups[0].applied_index == 0) {
        node_files_note(
            f, "this node has no data of group 0 now, so members, leases, partitions and perhaps keys are missing");
    }
    return OK;
}

enum err node_files_check(const struct node_files *f, struct problem *problem)
{
    bool spoiled = read_only_is_spoiled(&f->log);
    for (size_t i = 0; i < f->group_count; i++) {
        spoiled = spoiled || read_only_is_spoiled(&f->groups[i].file);
    }
    if (spoiled) {
        problem_set(problem, "the node has started while its files were read; try again");
    }
    return spoiled ? ERR_IO : OK;
}

void node_files_close(struct node_files *f)
{
    (void)sqlite3_finalize(f->time_of);
    for (size_t i = 0; i < f->group_count; i++) {
        struct group_file *g = &f->groups[i];
        read_only_close(&g->file);
        bytes_free(&g->served.from);
        bytes_free(&g->served.to);
        bytes_free(&g->moving.from);
        bytes_free(&g->moving.to);
    }
    read_only_close(&f->log);
    partition_map_free(&f->map);
    mem_free(f->groups);
    mem_free(f->spans);
    *f = (struct node_files){.interrupted = f->interrupted, .notes = f->notes};
}
