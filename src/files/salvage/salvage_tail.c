/* SPDX-License-Identifier: Apache-2.0 */
/* salvage_tail.c: see salvage_tail.h. */
#include "salvage_tail.h"

#include "files/inspect/read_only.h"
#include "kv.h"
#include "kv/system.h"
#include "store/kv/kv_batch.h"
#include "store/log/log_entries.h"
#include "store/sqlite/vfs_file.h"
#include "two_phase.h"

#include <stdlib.h>

/* No batch is ever due, and little is cached. The node itself holds the whole tail in memory when it starts. */
static const struct kv_limits replay_limits = {.batch_changes_max = UINT32_MAX,
                                               .batch_bytes_max = INT64_MAX,
                                               .batch_age_us = INT64_MAX,
                                               .overlay_bytes_max = INT64_MAX,
                                               .cache_bytes_max = 1 << 20};

struct salvage_log {
    const char *data_dir;
    struct read_only file; /* closed if it cannot be read */
    struct db db;          /* borrows the handle of `file` */
    struct log_entries entries;
    struct bytes *decisions; /* each an encoded struct two_phase_decision that a participant may still need */
    size_t decision_count, decision_capacity;
};

/* ---- raft.db ----------------------------------------------------------------------------------------- */

static void close_file(struct salvage_log *log)
{
    log_entries_free(&log->entries);
    log->db.handle = NULL;
    db_close(&log->db);
    read_only_close(&log->file);
}

struct salvage_log *salvage_log_open(const char *data_dir)
{
    struct salvage_log *log = mem_zalloc(sizeof(*log));
    struct problem ignored;
    char *path = NULL;
    log->data_dir = data_dir;
    if (vfs_path(data_dir, "raft.db", &path) == OK &&
        read_only_open(&log->file, path, DB_APPLICATION_RAFT, &ignored) == OK) {
        log->db = (struct db){.handle = log->file.handle, .format = (int)log->file.format, .settings.name = "raft.db"};
        log->entries.blocks.db = &log->db;
        if (log_entries_load(&log->entries) != OK) {
            close_file(log);
        }
    }
    mem_free(path);
    return log;
}

void salvage_log_close(struct salvage_log **log)
{
    struct salvage_log *freed = *log;
    *log = NULL;
    if (freed->file.handle != NULL) {
        close_file(freed);
    }
    for (size_t i = 0; i < freed->decision_count; i++) {
        bytes_free(&freed->decisions[i]);
    }
    mem_free(freed->decisions);
    mem_free(freed);
}

/* Reads the columns of the first row, or leaves `out` as it is. The query has the group as its parameter. */
static void read_numbers(const struct salvage_log *log, const char *sql, uint32_t group, uint64_t *out)
{
    sqlite3_stmt *s = NULL;
    if (log->file.handle != NULL && sqlite3_prepare_v2(log->file.handle, sql, -1, &s, NULL) == SQLITE_OK) {
        db_bind_u64(s, 1, group);
        int count = sqlite3_step(s) == SQLITE_ROW ? sqlite3_column_count(s) : 0;
        for (int i = 0; i < count; i++) {
            out[i] = db_column_u64(s, i);
        }
    }
    (void)sqlite3_finalize(s);
}

uint64_t salvage_log_generation(const struct salvage_log *log, uint32_t group)
{
    uint64_t generation = 0;
    read_numbers(log, "SELECT kv_generation FROM groups WHERE group_id = ?1", group, &generation);
    return generation;
}

/* ---- the entries ------------------------------------------------------------------------------------- */

enum hard_state_column { TRIMMED_INDEX, TRIMMED_TERM, LAST_INDEX, COMMIT_INDEX, CLUSTER_ID, COLUMN_COUNT };
#define READ_HARD_STATE                                                                                  \
    "SELECT trimmed_index, trimmed_term, last_log_index, commit_index, cluster_id FROM hard_state, node" \
    " WHERE group_id = ?1"

struct replay {
    uint32_t group;
    const struct kv_meta *meta;
    uint64_t hard_state[COLUMN_COUNT];
    uint64_t last_index; /* to apply */

    struct kv *kv;
    enum err error;           /* of the state machine, which is then unusable */
    bool fits;                /* the log continues the table, which may come from another node */
    bool moves_rows;          /* a split or merge has added or removed rows, which the state machine does not see */
    int64_t certain_revision; /* of the last entry that is known to be committed */
};

/* A group reads the keys that it adopts from its table, so a node writes imported rows before it goes on. */
static bool needs_written_rows(struct replay *r, const struct entry *e)
{
    struct command c;
    struct transfer_step step;
    if (e->type != ENTRY_COMMAND || command_decode(command_innermost(e->data), &c) != OK || c.op != COMMAND_TRANSFER ||
        transfer_step_decode(c.second, &step) != OK) {
        return false;
    }
    r->moves_rows = r->moves_rows || step.kind == TRANSFER_DROP || (step.kind == TRANSFER_IMPORT && step.rows.size > 0);
    return r->moves_rows && step.kind == TRANSFER_ADOPT;
}

static bool apply_entry(void *context, const struct entry *e, uint64_t position, bool sound)
{
    struct replay *r = context;
    struct result *none = NULL;
    UNUSED(position);
    if (!r->fits) { /* Raft §5.3: logs with an entry of the same index and term are equal up to it */
        r->fits = sound && e->index == r->meta->applied_index && e->term == r->meta->applied_term;
        return r->fits;
    }
    bool follows = sound && e->index == kv_applied_index(r->kv) + 1 && e->term >= kv_applied_term(r->kv);
    if (!follows || e->index > r->last_index || needs_written_rows(r, e)) {
        return false;
    }
    r->error = kv_apply(r->kv, e, 0, false, &none);
    if (r->error == OK) {
        r->error = kv_work_all(r->kv);
    }
    if (r->error != OK) {
        r->last_index = e->index - 1;
    } else if (e->index <= r->hard_state[COMMIT_INDEX]) {
        r->certain_revision = kv_revision(r->kv);
    }
    return r->error == OK;
}

/* Creates r->kv and applies the entries. False: the table cannot be loaded. */
static bool replay(struct salvage_log *log, struct replay *r)
{
    const struct kv_meta *meta = r->meta;
    const uint64_t trimmed = r->hard_state[TRIMMED_INDEX], cluster_id = meta->configuration.cluster_id;
    struct problem ignored;
    struct kv_reader *reader = NULL;
    kv_destroy(&r->kv);
    if (kv_reader_open(log->data_dir, r->group, meta->generation, &reader, &ignored) != OK) {
        return false;
    }
    r->kv = kv_create(&reader, meta, &replay_limits);
    if (kv_load_error(r->kv) != OK) {
        return false;
    }
    r->error = OK;
    r->moves_rows = false;
    r->certain_revision = meta->revision;
    r->fits = trimmed == meta->applied_index && r->hard_state[TRIMMED_TERM] == meta->applied_term;
    bool is_of_cluster = cluster_id == 0 || cluster_id == r->hard_state[CLUSTER_ID];
    if (r->last_index > meta->applied_index && is_of_cluster && (r->fits || trimmed < meta->applied_index)) {
        uint64_t first = r->fits ? meta->applied_index + 1 : meta->applied_index;
        enum err error = log_entries_read(&log->entries, r->group, first, apply_entry, r);
        UNUSED(error); /* the tail ends at the corruption, and is reported as incomplete */
    }
    return true;
}

/* ---- two-phase commits ------------------------------------------------------------------------------- */

/* Applies a command as the next entry. The caller frees *out, which may be NULL. */
static void apply_command(struct replay *r, const struct command *c, struct result **out)
{
    struct bytes inner = command_bytes(c);
    struct bytes data =
        command_bytes(&(struct command){.op = COMMAND_AT, .revision = REVISION_MAX, .inner = bytes_view(&inner)});
    const struct entry e = {.index = kv_applied_index(r->kv) + 1,
                            .term = kv_applied_term(r->kv),
                            .type = ENTRY_COMMAND,
                            .data = bytes_view(&data)};
    r->error = kv_apply(r->kv, &e, 0, out != NULL, out);
    if (r->error == OK) {
        r->error = kv_work_all(r->kv);
    }
    bytes_free(&inner);
    bytes_free(&data);
}

/* Aborts the PREPARE unless a decision commits it. */
static void finish(const struct salvage_log *log, struct replay *r)
{
    struct two_phase_finish finish = {.number = (uint64_t)kv_prepared(r->kv)};
    struct two_phase_decision *decision = mem_alloc(sizeof(*decision));
    struct buffer encoded = {0};
    for (size_t i = 0; i < log->decision_count && !finish.committed; i++) {
        if (two_phase_decision_decode(bytes_view(&log->decisions[i]), decision) == OK) {
            two_phase_finish_of(decision, r->group, finish.number, &finish);
        }
    }
    two_phase_finish_encode(&finish, &encoded);
    apply_command(r, &(struct command){.op = COMMAND_FINISH, .second = view_of(encoded.data, encoded.size)}, NULL);
    buffer_free(&encoded);
    mem_free(decision);
}

static void collect_decisions(struct salvage_log *log, struct replay *r)
{
    struct kv_commit commit;
    for (size_t i = 0; i < TWO_PHASE_RECORDS_MAX && r->error == OK && kv_unfinished_commit(r->kv, &commit); i++) {
        struct result *result = NULL;
        apply_command(r, &(struct command){.op = COMMAND_RESOLVE, .number = (int64_t)commit.commit_id}, &result);
        ARRAY_RESERVE(log->decisions, log->decision_capacity, log->decision_count + 1);
        log->decisions[log->decision_count++] = bytes_copy(result_message(result));
        result_free(&result);
        if (r->error == OK) {
            apply_command(r, &(struct command){.op = COMMAND_DONE, .number = (int64_t)commit.commit_id}, NULL);
        }
    }
}

/* ---- the whole tail ---------------------------------------------------------------------------------- */

static int64_t last_lease_end(const struct kv *kv)
{
    struct view name = {0}, value;
    int64_t last = 0;
    while (kv_system_next(kv, view_of_text(KV_ENDED_ROW_PREFIX), &name, &value)) {
        uint64_t revision = 0;
        last = system_number(value, &revision) ? MAX((int64_t)revision, last) : last;
    }
    return last;
}

void salvage_tail_apply(struct salvage_log *log, uint32_t group, const struct kv_meta *meta, struct salvage_tail *out)
{
    struct replay r = {.group = group, .meta = meta};
    read_numbers(log, READ_HARD_STATE, group, r.hard_state);
    r.last_index = r.hard_state[LAST_INDEX];
    bool is_loaded = replay(log, &r);
    if (is_loaded && r.error != OK) { /* an entry has met corruption, so stop before it */
        is_loaded = replay(log, &r);
    }
    is_loaded = is_loaded && r.error == OK;
    uint64_t applied_index = is_loaded ? kv_applied_index(r.kv) : meta->applied_index;
    out->is_incomplete = log->file.handle == NULL || applied_index < r.hard_state[LAST_INDEX];
    if (is_loaded && kv_prepared(r.kv) != 0) {
        finish(log, &r);
    }
    if (is_loaded) {
        collect_decisions(log, &r);
    }
    if (is_loaded && r.error == OK) {
        out->is_applied = true;
        kv_group_state(r.kv, group, &out->state);
        group_state_force(&out->state, r.certain_revision);
        out->map_version = kv_served(r.kv).map_version;
        out->map = bytes_copy(kv_map(r.kv));
        out->lease_revision = last_lease_end(r.kv);
        out->batch = kv_seal(r.kv);
    } else {
        out->is_incomplete = out->is_incomplete || applied_index > meta->applied_index;
    }
    kv_destroy(&r.kv);
}

void salvage_tail_free(struct salvage_tail *t)
{
    group_state_free(&t->state);
    bytes_free(&t->map);
    kv_batch_free(&t->batch);
    mem_free(t->rows);
    mem_free(t->ended);
    *t = (struct salvage_tail){0};
}

/* ---- its keys ---------------------------------------------------------------------------------------- */

static int compare_keys(const void *a, const void *b)
{
    return view_compare(((const struct kv_history *)a)->key, ((const struct kv_history *)b)->key);
}

/* By key, and then the newest first. */
static int compare_rows(const void *a, const void *b)
{
    int order = compare_keys(a, b);
    return order != 0
               ? order
               : db_compare_u64(&((const struct kv_history *)b)->change, &((const struct kv_history *)a)->change);
}

static void select_rows(struct salvage_tail *t, int64_t revision)
{
    struct kv_batch_cursor at;
    struct kv_history row;
    size_t count = 0;
    kv_batch_history_start(t->batch, &at);
    while (kv_batch_history_next(&at, &row)) {
        if (change_revision(row.change) <= revision) {
            ARRAY_RESERVE(t->rows, t->row_capacity, count + 1);
            t->rows[count++] = row;
        }
    }
    if (count > 0) {
        qsort(t->rows, count, sizeof(t->rows[0]), compare_rows);
    }
    for (size_t i = 0; i < count; i++) {
        if (t->row_count == 0 || !view_equal(t->rows[i].key, t->rows[t->row_count - 1].key)) {
            t->rows[t->row_count++] = t->rows[i];
        }
    }
}

void salvage_tail_select(struct salvage_tail *t, int64_t revision)
{
    t->row_count = t->ended_count = 0;
    if (t->batch == NULL) {
        return;
    }
    select_rows(t, revision);
    for (const struct kv_deleted_keys *d = t->batch->deleted; d != NULL; d = d->next) {
        for (size_t i = 0; i < d->count && change_revision(d->first_change) <= revision; i++) {
            ARRAY_RESERVE(t->ended, t->ended_capacity, t->ended_count + 1);
            t->ended[t->ended_count++] = d->previous_changes[i];
        }
    }
    if (t->ended_count > 0) {
        qsort(t->ended, t->ended_count, sizeof(t->ended[0]), db_compare_u64);
    }
}

bool salvage_tail_has(const struct salvage_tail *t, struct view key)
{
    const struct kv_history wanted = {.key = key};
    return t->row_count > 0 && bsearch(&wanted, t->rows, t->row_count, sizeof(wanted), compare_keys) != NULL;
}

bool salvage_tail_ends(const struct salvage_tail *t, uint64_t change)
{
    return t->ended_count > 0 && bsearch(&change, t->ended, t->ended_count, sizeof(change), db_compare_u64) != NULL;
}
