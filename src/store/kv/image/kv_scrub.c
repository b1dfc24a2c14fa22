/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_scrub.c: see kv_check.h. A scan has these phases:
 *
 *   1. The file is read from the disk. Afterwards the kernel's cache has what the disk has.
 *   2. SQLite checks the small tables. The members and the numbers of leases and system rows are compared with `meta`.
 *   3. Each row of each table is read with its checksum.
 *   4. SQLite checks the structure of the whole file, unless it is large. If a large file does not change, phase 1
 *      checks that instead (store/sqlite/page_audit.h), and SQLite only confirms a finding.
 *
 * A damaged page can hide a row that is sound itself. So phase 3 checks that the rows exist to which each visible row
 * refers:
 *
 *   - for a row of `current`: its row in `history`, and its entry in the index of leases
 *   - for a row of `history`: its key in `current`, and the key's revision before, unless compaction may have removed
 *     that
 *   - for an entry in the index of leases: its row in `current`
 *
 * This holds only for the keys that the table serves. A split or merge adds or removes the rows of other keys in steps.
 *
 * These lookups are random reads. A table that does not change needs none, because sums show the same
 * (kv_references.h). The leaves of `history`, `current` and the index are then read together, in one pass in the order
 * of the file. If anything does not add up, phase 3 runs again with lookups, which name what is wrong.
 *
 * Lookups can miss a leaf whose cell count is too high. Its extra cells may be stale copies of the next leaf's rows,
 * and a slice that ends among them resumes in that next leaf. No row is lost then, but a read may fail. So if the pass
 * has met a malformed leaf, phase 4 checks a file of any size.
 */
#include "kv_scrub.h"

#include "store/kv/kv_damage.h"
#include "kv_lookups.h"
#include "store/kv/kv_meta.h"
#include "store/kv/kv_references.h"
#include "store/kv/kv_schema.h"
#include "store/sqlite/page_audit.h"
#include "store/sqlite/table_leaves.h"

#include <string.h>

#ifndef HOLDFAST_SMALL_BOUNDS
#define SCAN_DISK_BYTES (256 << 10) /* in one slice */
#define SCAN_ROWS_BYTES (64 << 10)  /* in one slice, unless one row is larger: less than a millisecond */
#else                               /* the simulator: many slices */
#define SCAN_DISK_BYTES (64 << 10)
#define SCAN_ROWS_BYTES (16 << 10)
#endif
#define SCAN_ROW_BYTES    24  /* a row takes about so many bytes in the file, besides its key and value */
#define SCAN_SEARCH_BYTES 232 /* the searches for one row take as long as reading so many bytes */
#define SCAN_CACHE_KIB    1024
#define SCAN_ROWS_WEIGHT  4 /* for the progress: phase 3 takes so many times as long as phase 1 */

enum phase { DISK, STRUCTURE, SYSTEM, LEASES, LEAVES, HISTORY, CURRENT, LEASE_INDEX, WHOLE_FILE, DONE };
enum tree { TREE_HISTORY, TREE_CURRENT, TREE_LEASE_INDEX, TREE_COUNT };

struct kv_scrub {
    struct db *db, own; /* db is &own, unless the caller has the connection */
    char *data_dir;
    uint32_t group;
    uint64_t generation, structure_bytes_max;
    struct problem refusal; /* why the file cannot be opened, although it is intact */

    enum phase phase;
    uint64_t from_number;   /* where the next slice begins: an offset, a change or a lease ... */
    struct buffer from_key; /* ... and a key */
    uint64_t last_change;   /* later rows were written during the scan */
    uint64_t file_bytes, disk_bytes, row_bytes;
    struct page_audit *audit; /* NULL: phase 1 only reads */
    bool had_checksums;
    bool by_sums; /* the phase LEAVES replaces the three after it */
    bool has_malformed_leaf;
    struct kv_references references;
    struct table_leaves *leaves[TREE_COUNT]; /* NULL: not begun, or done */
    struct kv_lookups uncertain;             /* rows that compaction may have deleted */

    struct kv_state state; /* read again for each slice, as are the bounds */
    struct kv_bounds bounds;
    struct kv_cursor meta, system, rows[TABLE_META];
    sqlite3_stmt *history_key, *current_of, *indexed, *index_from;
};

/* ---- 1. the disk ----------------------------------------------------------------------------------- */

static enum err read_disk(struct kv_scrub *s, uint64_t *bytes)
{
    uint64_t size = 0;
    enum err error = db_file_size(s->db, DB_FILE_MAIN, &size);
    if (s->disk_bytes == 0) { /* the scan covers the size that the file has at its first slice */
        s->file_bytes = size;
    }
    *bytes = MIN(s->file_bytes - s->disk_bytes, (uint64_t)SCAN_DISK_BYTES);
    if (error == OK && *bytes > 0) {
        uint8_t *room = mem_alloc(*bytes);
        if (s->db == &s->own) {
            db_file_reload(s->db, s->disk_bytes, *bytes);
        }
        error = db_file_read(s->db, DB_FILE_MAIN, s->disk_bytes, room, *bytes);
        if (error == OK && s->audit != NULL) {
            page_audit_add(s->audit, view_of(room, *bytes));
        }
        mem_free(room);
    }
    if (error == ERR_CORRUPT) {
        return db_damaged(s->db, "the disk cannot read the file after byte %" PRIu64, s->disk_bytes);
    }
    s->disk_bytes += *bytes;
    s->phase = s->disk_bytes < s->file_bytes ? DISK : STRUCTURE;
    return error == OK || error == ERR_TRUNCATED ? OK : ERR_IO; /* the file may have shrunk */
}

/* ---- 2. the structure ------------------------------------------------------------------------------ */

static enum err check_count(struct kv_scrub *s, const char *sql, uint64_t wanted, const char *what)
{
    int64_t count = 0;
    enum err error = s->state.has_checksums ? db_number(s->db, sql, &count) : OK;
    if (error == OK && (uint64_t)count != wanted) {
        return db_damaged(s->db, "it has %" PRId64 " of %" PRIu64 " %s", count, wanted, what);
    }
    return error;
}

/* Checks the tables that phase 3 does not read. With sqlite_schema SQLite also checks the list of free pages. */
static enum err check_small_tables(struct kv_scrub *s)
{
    static const char *const small[] = {"sqlite_schema",    "meta", "members", "removed_members",
                                        "declared_members", "wish"};
    bool has_system = false;
    enum err error = kv_has_system(s->db, &s->state, &has_system);
    for (size_t i = 0; error == OK && i < ARRAY_COUNT(small); i++) {
        error = db_check_structure(s->db, small[i]);
    }
    if (error == OK && s->state.has_checksums) { /* phase 3 reads this table only if it has rows */
        int64_t any = 0;
        error = db_number(s->db, "SELECT EXISTS(SELECT 1 FROM history_tails)", &any);
    }
    return error == OK && has_system ? db_check_structure(s->db, "partitions") : error;
}

/* Whether the database file alone has all rows, and keeps them during the scan. */
static bool is_unchanging(const struct kv_scrub *s)
{
    return s->db != &s->own || (s->structure_bytes_max == KV_STRUCTURE_STOPPED && db_wal_is_empty(s->db));
}

static enum err check_structure(struct kv_scrub *s)
{
    int64_t format = 0, pages = 0;
    s->had_checksums = s->state.has_checksums && !s->state.lacks_checksums;
    s->by_sums = is_unchanging(s) && s->had_checksums; /* without checksums, only lookups find a wrong key */
    s->last_change = change_id(s->state.revision, CHANGE_SUB_MAX);
    enum err error = db_number(s->db, "PRAGMA user_version", &format);
    if (error != OK) {
        return error;
    }
    s->db->format = (int)format; /* it may have risen since the file was opened */
    struct kv_meta *meta = mem_zalloc(sizeof(*meta));
    error = kv_meta_read(s->db, meta, NULL);
    mem_free(meta);
    if (error != OK) {
        return error;
    }
    if (s->structure_bytes_max == KV_STRUCTURE_STOPPED && s->db == &s->own) {
        error = kv_damage_check_wal(s->db, s->state.applied_index);
        if (error != OK) {
            return error;
        }
    }
    error = check_count(s, "SELECT count(*) FROM leases", s->state.lease_count, "leases");
    if (error != OK) {
        return error;
    }
    error = check_count(s, "SELECT count(*) FROM system", s->state.system_count, "system rows");
    if (error != OK) {
        return error;
    }
    error = db_number(s->db, "PRAGMA page_count", &pages);
    if (error != OK) {
        return error;
    }
    s->file_bytes = (uint64_t)pages * DB_PAGE_BYTES;
    error = check_small_tables(s);
    if (error != OK) {
        return error;
    }
    return ERR_NOT_FOUND; /* the phase is done */
}

/* ---- 3. the rows ----------------------------------------------------------------------------------- */

/* Reports `missing` as damage unless the statement finds a row for this key and number. The checksum of that row is
 * checked when the scan reaches it. */
static enum err exists(struct kv_scrub *s, sqlite3_stmt **statement, const char *sql, struct view key, uint64_t number,
                       const char *missing)
{
    bool row = false;
    enum err error = db_prepare_once(s->db, sql, statement);
    if (error == OK) {
        db_bind_blob(*statement, 1, key);
        db_bind_u64(*statement, 2, number);
        error = db_step(s->db, *statement, &row);
        db_done(*statement);
    }
    return error != OK || row ? error : db_damaged(s->db, "%s", missing);
}

static enum err has_history(struct kv_scrub *s, struct view key, uint64_t change)
{
    return exists(s, &s->history_key, "SELECT 1 FROM history WHERE change = ?2 AND key = ?1", key, change,
                  "a revision of a key is missing in history");
}

static enum err check_current(struct kv_scrub *s, const struct kv_current *row)
{
    enum err error = kv_bounds_have(&s->bounds, row->key) ? has_history(s, row->key, row->change) : OK;
    if (error != OK || row->lease == 0) {
        return error;
    }
    return exists(s, &s->indexed,
                  "SELECT 1 FROM current INDEXED BY current_lease WHERE lease <> 0 AND lease = ?2 AND key = ?1",
                  row->key, (uint64_t)row->lease, "a key is missing in the index of leases");
}

static enum err check_history(struct kv_scrub *s, const struct kv_history *row)
{
    if (!kv_bounds_have(&s->bounds, row->key)) {
        return OK;
    }
    enum err error = exists(s, &s->current_of, "SELECT 1 FROM current WHERE key = ?1 AND change >= ?2", row->key,
                            row->change, "the newest state of a key is missing in current");
    if (error != OK || !kv_references_need_previous(row, s->state.compact_revision)) {
        return error;
    }
    return has_history(s, row->key, row->previous_change);
}

/* Adds a row whose key and value have this size to the progress, and to the cost of the slice. */
static void count_row(struct kv_scrub *s, uint64_t size, uint64_t *bytes)
{
    s->row_bytes += size + SCAN_ROW_BYTES;
    *bytes += size + SCAN_ROW_BYTES + (s->by_sums ? 0 : SCAN_SEARCH_BYTES);
}

/* Checks the cursor's row, and moves the start of the next slice behind it. *size: of the row's key and value. */
static enum err take_row(struct kv_scrub *s, const struct kv_cursor *c, uint64_t *size)
{
    if (c->table == TABLE_HISTORY) {
        const struct kv_history row = kv_cursor_history(c);
        s->from_number = row.change + 1;
        *size = row.key.size + row.value.size;
        return row.change > s->last_change && s->db == &s->own ? ERR_NOT_FOUND : check_history(s, &row);
    }
    if (c->table == TABLE_LEASES) {
        s->from_number = c->cells[0].number + 1;
        return c->cells[0].number == INT64_MAX ? ERR_NOT_FOUND : OK;
    }
    buffer_key_after(&s->from_key, c->cells[0].bytes);
    *size = c->cells[0].bytes.size + (c->table == TABLE_SYSTEM ? c->cells[1].bytes.size : 0);
    if (c->table == TABLE_SYSTEM) {
        return OK;
    }
    const struct kv_current row = kv_cursor_current(c);
    return check_current(s, &row);
}

/* ERR_NOT_FOUND: the table is done. */
static enum err check_rows(struct kv_scrub *s, enum kv_table table, uint64_t *bytes)
{
    struct kv_cursor *c = &s->rows[table];
    const union kv_cell key = {.bytes = view_of(s->from_key.data, s->from_key.size)};
    enum err error =
        kv_cursor_seek(c, table == TABLE_SYSTEM || table == TABLE_CURRENT ? key : (union kv_cell){s->from_number});
    while (error == OK && *bytes < SCAN_ROWS_BYTES && (error = kv_cursor_next(c)) == OK) {
        uint64_t size = 0;
        error = take_row(s, c, &size);
        count_row(s, size, bytes);
    }
    kv_cursor_end(c);
    return error;
}

/* The two searches do not filter what they find, so they return damaged entries, too. from_key: borrowed until
 * db_done. */
static enum err seek_index(struct kv_scrub *s, struct view from_key)
{
    enum err error = db_prepare_once(
        s->db,
        "SELECT lease, key FROM current INDEXED BY current_lease WHERE lease <> 0 AND lease = ?1 AND key >= ?2 "
        "UNION ALL "
        "SELECT lease, key FROM current INDEXED BY current_lease WHERE lease <> 0 AND lease > ?1",
        &s->index_from);
    if (error == OK) {
        db_bind_u64(s->index_from, 1, s->from_number);
        db_bind_blob(s->index_from, 2, from_key);
    }
    return error;
}

/* Reads the next entry, and moves the start of the next slice behind it. ERR_NOT_FOUND at the end. */
static enum err next_indexed(struct kv_scrub *s, struct view *key, int64_t *lease, uint64_t *bytes)
{
    bool row = false;
    enum err error = db_step(s->db, s->index_from, &row);
    if (error != OK || !row) {
        return error != OK ? error : ERR_NOT_FOUND;
    }
    int64_t before = (int64_t)s->from_number;
    *key = db_column_view(s->index_from, 1);
    *lease = sqlite3_column_int64(s->index_from, 0);
    bool in_order =
        *lease != before ? *lease > before : view_compare(*key, view_of(s->from_key.data, s->from_key.size)) >= 0;
    s->from_number = (uint64_t)*lease;
    buffer_key_after(&s->from_key, *key);
    count_row(s, key->size, bytes);
    return in_order ? OK : db_damaged(s->db, "the index of leases is out of order");
}

/* Checks the index of leases; errors are those of check_rows. */
static enum err check_index(struct kv_scrub *s, uint64_t *bytes)
{
    struct bytes from_key = bytes_copy(view_of(s->from_key.data, s->from_key.size));
    struct view key = {0};
    int64_t lease = 0;
    enum err error = seek_index(s, bytes_view(&from_key));
    while (error == OK && *bytes < SCAN_ROWS_BYTES && (error = next_indexed(s, &key, &lease, bytes)) == OK) {
        error = kv_rows_check_indexed(&s->rows[TABLE_CURRENT], key, lease);
    }
    db_done(s->index_from);
    bytes_free(&from_key);
    return error;
}

/* ---- 3. the rows, by sums -------------------------------------------------------------------------- */

/* Each leaf is read by a search for its first row, because a corrupt key in an inner page hides rows only from a
 * search. ERR_MALFORMED: SQLite does not see the leaf's rows. */

/* Row ids in inner pages have no checksum, so the last row is searched, too. That reads no other pages. */
static enum err sum_history(struct kv_scrub *s, const struct table_leaf *leaf, uint64_t *bytes)
{
    struct kv_cursor *c = &s->rows[TABLE_HISTORY];
    enum err error = kv_cursor_seek(c, (union kv_cell){leaf->first_row_id});
    for (uint32_t i = 0; error == OK && i < leaf->row_count && (error = kv_cursor_next(c)) == OK; i++) {
        const struct kv_history row = kv_cursor_history(c);
        if (i == 0 && row.change != leaf->first_row_id) {
            error = ERR_MALFORMED;
        } else if (i == 0 || i == leaf->row_count - 1) {
            error = has_history(s, row.key, row.change);
        }
        if (kv_bounds_have(&s->bounds, row.key) && kv_references_add_history(&s->references, &row, &s->state)) {
            kv_lookups_add(&s->uncertain, row.previous_change);
        }
        count_row(s, row.key.size + row.value.size, bytes);
    }
    kv_cursor_end(c);
    return error == ERR_NOT_FOUND ? ERR_MALFORMED : error;
}

/* Also reads the row after the leaf, which is in an inner page. */
static enum err sum_current(struct kv_scrub *s, const struct table_leaf *leaf, uint64_t *bytes)
{
    struct kv_cursor *c = &s->rows[TABLE_CURRENT];
    uint32_t i = 0;
    enum err error = kv_cursor_seek(c, (union kv_cell){.bytes = leaf->first_key});
    for (; error == OK && i <= leaf->row_count && (error = kv_cursor_next(c)) == OK; i++) {
        const struct kv_current row = kv_cursor_current(c);
        error = i > 0 || view_compare(row.key, leaf->first_key) == 0 ? OK : ERR_MALFORMED;
        kv_references_add_current(&s->references, &row, kv_bounds_have(&s->bounds, row.key));
        count_row(s, row.key.size, bytes);
    }
    kv_cursor_end(c);
    if (error == ERR_NOT_FOUND) {
        return i == leaf->row_count ? OK : ERR_MALFORMED;
    }
    return error;
}

/* Like sum_current. */
static enum err sum_index(struct kv_scrub *s, const struct table_leaf *leaf, uint64_t *bytes)
{
    struct view key = {0};
    int64_t lease = 0;
    uint32_t i = 0;
    s->from_number = (uint64_t)leaf->first_number;
    s->from_key.size = 0;
    enum err error = seek_index(s, leaf->first_key);
    for (; error == OK && i <= leaf->row_count && (error = next_indexed(s, &key, &lease, bytes)) == OK; i++) {
        bool is_first = lease == leaf->first_number && view_compare(key, leaf->first_key) == 0;
        error = i > 0 || is_first ? OK : ERR_MALFORMED;
        kv_references_add_indexed(&s->references, key, lease);
    }
    db_done(s->index_from);
    if (error == ERR_NOT_FOUND) {
        return i == leaf->row_count ? OK : ERR_MALFORMED;
    }
    return error;
}

static enum err open_trees(struct kv_scrub *s)
{
    const char *const names[TREE_COUNT] = {kv_history_table(true), "current", "current_lease"};
    s->uncertain = (struct kv_lookups){.db = s->db, .table = names[TREE_HISTORY]};
    for (size_t i = 0; i < TREE_COUNT; i++) {
        enum err error = table_leaves_open(s->db, names[i], &s->leaves[i]);
        if (error != OK) {
            return error;
        }
    }
    return OK;
}

/* The tree whose next leaf comes first in the file. TREE_COUNT: all are done. */
static enum tree next_tree(const struct kv_scrub *s)
{
    enum tree next = TREE_COUNT;
    for (enum tree i = 0; i < TREE_COUNT; i++) {
        if (s->leaves[i] != NULL &&
            (next == TREE_COUNT || table_leaves_offset(s->leaves[i]) < table_leaves_offset(s->leaves[next]))) {
            next = i;
        }
    }
    return next;
}

static enum err sum_next_leaf(struct kv_scrub *s, enum tree tree, uint64_t *bytes)
{
    struct table_leaf leaf = {0};
    enum err error = table_leaves_next(s->leaves[tree], &leaf);
    if (error == ERR_NOT_FOUND) {
        table_leaves_close(&s->leaves[tree]);
        return OK;
    }
    if (error != OK || leaf.row_count == 0) {
        *bytes += DB_PAGE_BYTES;
        return error;
    }
    if (tree == TREE_HISTORY) {
        return sum_history(s, &leaf, bytes);
    }
    return tree == TREE_CURRENT ? sum_current(s, &leaf, bytes) : sum_index(s, &leaf, bytes);
}

static enum err sum_next_uncertain(struct kv_scrub *s, uint64_t *bytes)
{
    uint64_t change = 0;
    struct view key = {0};
    enum err error = kv_lookups_next(&s->uncertain, &change, &key);
    if (change != 0) {
        kv_references_add_found(&s->references, key, change);
    }
    *bytes += change != 0 ? SCAN_SEARCH_BYTES : DB_PAGE_BYTES;
    return error == ERR_NOT_FOUND ? OK : error;
}

/* ERR_NOT_FOUND: the phase is done. If by_sums is still set then, no row is missing. */
static enum err check_leaves(struct kv_scrub *s, uint64_t *bytes)
{
    enum tree tree = next_tree(s);
    enum err error = OK;
    if (s->uncertain.db == NULL) {
        error = open_trees(s);
    } else if (tree != TREE_COUNT && !kv_lookups_are_due(&s->uncertain)) {
        error = sum_next_leaf(s, tree, bytes);
        s->has_malformed_leaf = error == ERR_MALFORMED;
    } else if (s->uncertain.count > 0) {
        error = sum_next_uncertain(s, bytes);
    } else {
        error = kv_references_balance(&s->references) ? ERR_NOT_FOUND : ERR_MALFORMED;
    }
    if (error != ERR_MALFORMED) {
        return error;
    }
    log_event(LOG_DEBUG, "sums of rows differ", "file=\"%s\"", s->db->settings.name);
    s->by_sums = false;
    return ERR_NOT_FOUND;
}

/* ---- the whole ------------------------------------------------------------------------------------- */

/* Whether the audit and phase 3 have together shown all that SQLite's check would. Phase 3 does not search the rows of
 * `leases`, so it would miss a wrong row id in an inner page there. */
static enum err check_audit(struct kv_scrub *s, bool *is_intact)
{
    *is_intact = false;
    if (s->audit == NULL || !s->by_sums || s->file_bytes <= KV_STRUCTURE_SLOW_BYTES) {
        return OK;
    }
    enum err error = page_audit_finish(s->audit, s->db, is_intact);
    return error == OK ? db_check_structure(s->db, "leases") : error;
}

/* This comes last, because it reads in no useful order, and the kernel has cached a small file by now. */
static enum err check_whole_file(struct kv_scrub *s, uint64_t *bytes)
{
    bool is_intact = false;
    enum err error = check_audit(s, &is_intact);
    bool is_wanted = s->file_bytes <= s->structure_bytes_max || s->has_malformed_leaf;
    if (error != OK || is_intact || !is_wanted) {
        return error != OK ? error : ERR_NOT_FOUND;
    }
    *bytes += s->file_bytes;
    error = db_check_structure(s->db, NULL);
    return error == OK ? ERR_NOT_FOUND : error;
}

/* ERR_NOT_FOUND: the phase is done. */
static enum err work(struct kv_scrub *s, uint64_t *bytes)
{
    bool has_system = false;
    enum err error = OK;
    switch (s->phase) {
    case STRUCTURE:
        return check_structure(s);
    case SYSTEM:
        error = kv_has_system(s->db, &s->state, &has_system);
        if (error != OK) {
            return error;
        }
        return has_system ? check_rows(s, TABLE_SYSTEM, bytes) : ERR_NOT_FOUND;
    case LEASES:
        return check_rows(s, TABLE_LEASES, bytes);
    case LEAVES:
        return s->by_sums ? check_leaves(s, bytes) : ERR_NOT_FOUND;
    case CURRENT:
        return check_rows(s, TABLE_CURRENT, bytes);
    case HISTORY:
        return check_rows(s, TABLE_HISTORY, bytes);
    case LEASE_INDEX:
        return check_index(s, bytes);
    case WHOLE_FILE:
        return check_whole_file(s, bytes);
    case DISK:
    case DONE:
        break;
    }
    return ERR_INVALID;
}

static void next_phase(struct kv_scrub *s)
{
    s->phase = s->phase == LEAVES && s->by_sums ? WHOLE_FILE : s->phase + 1;
    s->from_number = (uint64_t)INT64_MIN;
    s->from_key.size = 0;
}

static enum err read_slice(struct kv_scrub *s, uint64_t *bytes)
{
    enum err error = db_execute(s->db, "BEGIN");
    if (error != OK) {
        return error;
    }
    error = kv_state_read(&s->meta, &s->state);
    if (error == OK) {
        error = kv_bounds_read(&s->system, &s->state, &s->bounds);
    }
    while (error == OK && s->phase != DONE && *bytes < SCAN_ROWS_BYTES) {
        error = work(s, bytes);
        if (error == ERR_NOT_FOUND) {
            error = OK;
            next_phase(s);
        }
    }
    (void)sqlite3_exec(s->db->handle, "COMMIT", NULL, NULL, NULL); /* a read transaction has nothing to lose */
    return error;
}

static enum err connect_own(struct kv_scrub *s)
{
    struct problem problem = {""};
    char *path = NULL;
    enum err error = kv_path(s->data_dir, s->group, s->generation, &path);
    if (error == OK) {
        error = kv_connect(s->db, path, "kv.db", SCAN_CACHE_KIB, &problem);
    }
    if (error == ERR_INVALID) {
        s->refusal = problem;
    }
    mem_free(path);
    return error;
}

enum err kv_scrub_step(struct kv_scrub *s, uint64_t *bytes, bool *done)
{
    *bytes = 0;
    enum err error = s->db->handle == NULL ? connect_own(s) : OK;
    if (error == OK) {
        error = s->phase == DISK ? read_disk(s, bytes) : read_slice(s, bytes);
    }
    *done = error == OK && s->phase == DONE;
    return error;
}

struct kv_scrub *kv_scrub_on(struct db *db, uint64_t structure_bytes_max)
{
    struct kv_scrub *s = mem_zalloc(sizeof(*s));
    s->db = db != NULL ? db : &s->own;
    s->audit = structure_bytes_max == KV_STRUCTURE_STOPPED ? mem_zalloc(sizeof(*s->audit)) : NULL;
    s->phase = db != NULL && s->audit == NULL ? STRUCTURE : DISK;
    s->structure_bytes_max = structure_bytes_max;
    s->meta = (struct kv_cursor){.db = s->db, .table = TABLE_META};
    s->system = (struct kv_cursor){.db = s->db, .table = TABLE_SYSTEM};
    for (enum kv_table table = 0; table < ARRAY_COUNT(s->rows); table++) {
        s->rows[table] = (struct kv_cursor){.db = s->db, .table = table};
    }
    return s;
}

struct kv_scrub *kv_scrub_create(const char *data_dir, uint32_t group, uint64_t generation,
                                 uint64_t structure_bytes_max)
{
    struct kv_scrub *s = kv_scrub_on(NULL, structure_bytes_max);
    s->data_dir = mem_strdup(data_dir);
    s->group = group;
    s->generation = generation;
    return s;
}

enum err kv_scrub_file_bytes(struct kv_scrub *s, uint64_t *out)
{
    int64_t pages = 0;
    enum err error = s->db->handle == NULL ? connect_own(s) : OK;
    if (error == OK) {
        error = db_number(s->db, "PRAGMA page_count", &pages);
    }
    *out = (uint64_t)pages * DB_PAGE_BYTES;
    return error;
}

bool kv_scrub_needs_lookups(const struct kv_scrub *s)
{
    return s->phase > STRUCTURE && !s->by_sums;
}

uint64_t kv_scrub_offset(const struct kv_scrub *s)
{
    if (s->phase < LEAVES || (s->phase == LEAVES && s->uncertain.db == NULL)) {
        return 0;
    }
    enum tree tree = next_tree(s);
    return s->phase == LEAVES && tree != TREE_COUNT ? table_leaves_offset(s->leaves[tree]) : s->file_bytes;
}

uint32_t kv_scrub_permille(const struct kv_scrub *s)
{
    uint64_t done = s->disk_bytes + SCAN_ROWS_WEIGHT * s->row_bytes;
    return (uint32_t)MIN(1000 * done / ((1 + SCAN_ROWS_WEIGHT) * s->file_bytes + 1), UINT64_C(999));
}

uint64_t kv_scrub_laps(const struct kv_scrub *s)
{
    return s->row_bytes / (s->file_bytes + 1);
}

bool kv_scrub_had_checksums(const struct kv_scrub *s)
{
    return s->had_checksums;
}

const char *kv_scrub_damage(const struct kv_scrub *s)
{
    return s->refusal.text[0] != '\0' ? s->refusal.text : s->db->damage;
}

void kv_scrub_close(struct kv_scrub **s)
{
    struct kv_scrub *freed = *s;
    *s = NULL;
    if (freed == NULL) {
        return;
    }
    db_close(&freed->own);
    for (size_t i = 0; i < ARRAY_COUNT(freed->rows); i++) {
        kv_cursor_free(&freed->rows[i]);
    }
    kv_cursor_free(&freed->system);
    kv_bounds_free(&freed->bounds);
    for (size_t i = 0; i < TREE_COUNT; i++) {
        table_leaves_close(&freed->leaves[i]);
    }
    kv_lookups_clear(&freed->uncertain);
    buffer_free(&freed->from_key);
    mem_free(freed->audit);
    mem_free(freed->data_dir);
    mem_free(freed);
}
