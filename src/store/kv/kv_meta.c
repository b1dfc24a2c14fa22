/* SPDX-License-Identifier: Apache-2.0 */
/* kv_meta.c: see kv_meta.h. */
#include "kv_meta.h"

#include "kv_damage.h"
#include "kv_schema.h"
#include "partition.h"

#include <stdio.h>
#include <string.h>

/* ---- members --------------------------------------------------------------------------------------- */

static bool copy_text(sqlite3_stmt *s, int at, char *out, size_t size)
{
    const char *text = (const char *)sqlite3_column_text(s, at);
    if (text == NULL || strlen(text) >= size) {
        return false;
    }
    memcpy(out, text, strlen(text) + 1);
    return true;
}

static enum err read_members(struct db *db, struct configuration *out)
{
    sqlite3_stmt *s = NULL;
    bool row = false;
    enum err error = db_prepare(db,
                                db->format > DB_FORMAT_0_1
                                    ? "SELECT member_id, name, peer, client, voter_incoming, voter_outgoing, leaving, "
                                      "added_as, draining FROM members ORDER BY position"
                                    : "SELECT member_id, name, peer, client, voter_incoming, voter_outgoing, leaving, "
                                      "added_as, 0 FROM members ORDER BY position",
                                &s);
    if (error != OK) {
        return error;
    }
    error = db_step(db, s, &row);
    while (error == OK && row) {
        if (out->count == MEMBERS_MAX) {
            error = ERR_CORRUPT;
            break;
        }
        struct member *m = &out->members[out->count];
        m->id = db_column_u64(s, 0);
        if (!copy_text(s, 1, m->name, sizeof(m->name)) || !copy_text(s, 2, m->peer, sizeof(m->peer)) ||
            !copy_text(s, 3, m->client, sizeof(m->client))) {
            error = ERR_CORRUPT;
            break;
        }
        m->voter_incoming = sqlite3_column_int(s, 4) != 0;
        m->voter_outgoing = sqlite3_column_int(s, 5) != 0;
        m->leaving = sqlite3_column_int(s, 6) != 0;
        m->added_as = db_column_u64(s, 7);
        m->draining = sqlite3_column_int(s, 8) != 0;
        out->count++;
        error = db_step(db, s, &row);
    }
    db_done(s);
    return error;
}

static enum err read_removed(struct db *db, struct configuration *out)
{
    sqlite3_stmt *s = NULL;
    bool row = false;
    enum err error = db_prepare(db, "SELECT member_id FROM removed_members ORDER BY position", &s);
    if (error != OK) {
        return error;
    }
    error = db_step(db, s, &row);
    while (error == OK && row) {
        if (out->removed_count == REMOVED_MAX) {
            error = ERR_CORRUPT;
            break;
        }
        out->removed[out->removed_count++] = db_column_u64(s, 0);
        error = db_step(db, s, &row);
    }
    db_done(s);
    return error;
}

static enum err read_policy(struct db *db, struct configuration *out)
{
    sqlite3_stmt *s = NULL;
    bool row = false;
    enum err error = db_prepare(db, "SELECT voters, heal_after_s, paused FROM wish", &s);
    if (error != OK) {
        return error;
    }
    error = db_step(db, s, &row);
    if (error == OK && !row) {
        error = ERR_CORRUPT;
    }
    if (error == OK) {
        out->policy.voters = (uint32_t)db_column_u64(s, 0);
        out->policy.heal_after_s = (uint32_t)db_column_u64(s, 1);
        out->policy.paused = sqlite3_column_int(s, 2) != 0;
        error = out->policy.voters > MEMBERS_MAX ? ERR_CORRUPT : OK;
    }
    db_done(s);
    return error;
}

static enum err read_declared(struct db *db, struct configuration *out)
{
    sqlite3_stmt *s = NULL;
    bool row = false;
    enum err error = db_prepare(db, "SELECT member_id, peer, learner FROM declared_members ORDER BY position", &s);
    if (error != OK) {
        return error;
    }
    error = db_step(db, s, &row);
    while (error == OK && row) {
        struct declared_member *d = &out->declared[out->declared_count];
        if (out->declared_count == DECLARED_MAX || !copy_text(s, 1, d->peer, sizeof(d->peer))) {
            error = ERR_CORRUPT;
            break;
        }
        d->id = db_column_u64(s, 0);
        d->learner = sqlite3_column_int(s, 2) != 0;
        out->declared_count++;
        error = db_step(db, s, &row);
    }
    db_done(s);
    return error;
}

/* Reads the columns that format 5 has added to `members` and `wish`. */
static enum err read_zones(struct db *db, struct configuration *out)
{
    sqlite3_stmt *s = NULL;
    bool row = false;
    enum err error = db_prepare(
        db, "SELECT zone, leader_priority, remove_after_s, joined_as FROM members, wish ORDER BY position", &s);
    if (error != OK) {
        return error;
    }
    for (struct member *m = out->members; error == OK && m < out->members + out->count; m++) {
        error = db_step(db, s, &row);
        if (error == OK &&
            (!row || !copy_text(s, 0, m->zone, sizeof(m->zone)) || db_column_u64(s, 1) > LEADER_PRIORITY_MAX)) {
            error = ERR_CORRUPT;
        } else if (error == OK) {
            m->preference = (int8_t)(sqlite3_column_int(s, 1) - LEADER_PRIORITY_DEFAULT);
            m->joined_as = db_column_u64(s, 3);
            out->policy.remove_after_s = (uint32_t)db_column_u64(s, 2);
        }
    }
    db_done(s);
    return error;
}

static enum err read_configuration(struct db *db, struct configuration *out)
{
    enum err error = read_members(db, out);
    if (error != OK) {
        return error;
    }
    error = read_removed(db, out);
    if (error != OK) {
        return error;
    }
    error = read_policy(db, out);
    if (error != OK) {
        return error;
    }
    if (db->format >= DB_FORMAT_0_1 + FEATURE_LEVEL_0_3) {
        error = read_zones(db, out);
        if (error != OK) {
            return error;
        }
    }
    return read_declared(db, out);
}

uint32_t kv_members_checksum(const struct configuration *c)
{
    struct buffer all = {0};
    buffer_u64(&all, c->count);
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        buffer_u64(&all, m->id);
        buffer_view(&all, view_of_text(m->name));
        buffer_view(&all, view_of_text(m->peer));
        buffer_view(&all, view_of_text(m->client));
        buffer_u8(&all, (uint8_t)(m->voter_incoming | m->voter_outgoing << 1 | m->leaving << 2 | m->draining << 3));
        buffer_u64(&all, m->added_as);
        buffer_view(&all, view_of_text(m->zone));
        buffer_u8(&all, (uint8_t)m->preference);
        buffer_u64(&all, m->joined_as);
    }
    buffer_u64(&all, c->removed_count);
    for (size_t i = 0; i < c->removed_count; i++) {
        buffer_u64(&all, c->removed[i]);
    }
    buffer_u32(&all, c->policy.voters);
    buffer_u32(&all, c->policy.heal_after_s);
    buffer_u8(&all, c->policy.paused);
    buffer_u32(&all, c->policy.remove_after_s);
    for (const struct declared_member *d = c->declared; d < c->declared + c->declared_count; d++) {
        buffer_u64(&all, d->id);
        buffer_view(&all, view_of_text(d->peer));
        buffer_u8(&all, d->learner);
    }
    uint32_t checksum = checksum32(view_of(all.data, all.size));
    buffer_free(&all);
    return checksum;
}

/* ---- the row of meta ------------------------------------------------------------------------------- */

enum err kv_state_read(struct kv_cursor *c, struct kv_state *out)
{
    enum err error = kv_cursor_find(c, (union kv_cell){1});
    kv_cursor_end(c);
    if (error != OK) {
        return error == ERR_NOT_FOUND ? db_damaged(c->db, "the table meta is empty") : error;
    }
    const union kv_cell *cells = c->cells; /* a file never loses columns, so those that it lacks are still 0 */
    *out = (struct kv_state){.applied_index = cells[1].number,
                             .applied_term = cells[2].number,
                             .revision = (int64_t)cells[3].number,
                             .compact_revision = (int64_t)cells[4].number,
                             .cluster_id = cells[5].number,
                             .cluster_time_us = cells[6].number,
                             .compact_progress = cells[7].number,
                             .has_checksums = c->has_checksum,
                             .digest = cells[8].number,
                             .lease_count = cells[9].number,
                             .system_count = cells[10].number,
                             .lacks_checksums = cells[11].number != 0,
                             .members_checksum = (uint32_t)cells[12].number};
    return OK;
}

enum err kv_meta_write(struct kv_meta_row *row)
{
    const struct kv_state *s = &row->state;
    const union kv_cell cells[KV_CELLS_MAX] = {{1},
                                               {s->applied_index},
                                               {s->applied_term},
                                               {(uint64_t)s->revision},
                                               {(uint64_t)s->compact_revision},
                                               {s->cluster_id},
                                               {s->cluster_time_us},
                                               {s->compact_progress},
                                               {s->digest},
                                               {s->lease_count},
                                               {s->system_count},
                                               {s->lacks_checksums},
                                               {s->members_checksum}};
    return kv_insert(&row->writes, cells, 1);
}

enum err kv_meta_transaction(struct kv_meta_row *row, bool synced, enum err (*work)(void *context), void *context)
{
    struct db *db = row->writes.db;
    const struct kv_state before = row->state;
    enum err error = db_set_sync(db, synced);
    if (error != OK) {
        return error;
    }
    error = db_begin(db);
    if (error == OK) {
        error = db_end(db, work(context));
    }
    if (error != OK) {
        row->state = before;
    }
    enum err restored = db_set_sync(db, true);
    return error != OK ? error : restored;
}

enum err kv_meta_add_checksums(struct db *db)
{
    char sql[DB_FORMATTED_SQL_MAX];
    struct configuration *none = mem_zalloc(sizeof(*none));
    enum err error = read_configuration(db, none);
    (void)snprintf(sql, sizeof(sql), "UPDATE meta SET members_checksum = %" PRIu32 ";" KV_RENEW_CHECKSUMS,
                   kv_members_checksum(none));
    mem_free(none);
    if (error != OK) {
        return error;
    }
    error = db_error(db, kv_rows_add_function(db->handle), "open");
    return error == OK ? db_execute(db, sql) : error;
}

enum err kv_meta_read(struct db *db, struct kv_meta *out, struct kv_state *state)
{
    struct kv_cursor cursor = {.db = db, .table = TABLE_META};
    struct kv_state s = {0};
    enum err error = db_check_header(db);
    if (error != OK) {
        return error;
    }
    error = kv_rows_check_columns(db);
    if (error != OK) {
        return error;
    }
    error = kv_state_read(&cursor, &s);
    if (error != OK) {
        return error;
    }
    error = read_configuration(db, &out->configuration);
    if ((error == ERR_CORRUPT && !db->failed) ||
        (error == OK && s.has_checksums && s.members_checksum != kv_members_checksum(&out->configuration))) {
        return db_damaged(db, "the members are not as they were written");
    }
    out->applied_index = s.applied_index;
    out->applied_term = s.applied_term;
    out->revision = s.revision;
    out->compact_revision = s.compact_revision;
    out->configuration.cluster_id = s.cluster_id;
    out->configuration.feature_level = s.applied_index > 0 ? (unsigned)(db->format - DB_FORMAT_0_1) : 0;
    out->cluster_time_us = s.cluster_time_us;
    out->compact_progress = s.compact_progress;
    out->digest = s.digest;
    out->has_checksums = s.has_checksums && !s.lacks_checksums;
    if (state != NULL) {
        *state = s;
    }
    return error;
}

/* ---- the keys that a table serves ------------------------------------------------------------------ */

enum err kv_has_system(struct db *db, const struct kv_state *state, bool *out)
{
    int64_t count = 1;
    enum err error =
        state->has_checksums ? OK : db_number(db, "SELECT count(*) FROM sqlite_master WHERE name = 'system'", &count);
    *out = count > 0;
    return error;
}

/* The scan stops at KV_RANGES_ROW, because the row with the range sorts before it. */
enum err kv_bounds_read(struct kv_cursor *c, const struct kv_state *state, struct kv_bounds *out)
{
    const struct view prefix = view_of_text(KV_RANGE_ROW_PREFIX), last = view_of_text(KV_RANGES_ROW);
    bool has_system = false, has_range = false;
    kv_bounds_free(out);
    enum err error = kv_has_system(c->db, state, &has_system);
    if (error != OK || !has_system) {
        return error;
    }
    error = kv_cursor_seek(c, (union kv_cell){.bytes = prefix});
    while (error == OK && (error = kv_cursor_next(c)) == OK && view_compare(c->cells[0].bytes, last) <= 0) {
        struct view name = c->cells[0].bytes;
        out->partitioned = view_equal(name, last);
        if (!has_range && view_shared(name, prefix) == prefix.size) {
            has_range = true;
            out->from = bytes_copy(view_of(name.data + prefix.size, name.size - prefix.size));
            out->to = bytes_copy(c->cells[1].bytes);
        }
    }
    kv_cursor_end(c);
    out->none = out->partitioned && !has_range;
    return error == ERR_NOT_FOUND ? OK : error;
}

bool kv_bounds_have(const struct kv_bounds *bounds, struct view key)
{
    return !bounds->none &&
           partition_bounds_cover(bytes_view(&bounds->from), bytes_view(&bounds->to), key, view_of(NULL, 0));
}

void kv_bounds_free(struct kv_bounds *bounds)
{
    bytes_free(&bounds->from);
    bytes_free(&bounds->to);
    *bounds = (struct kv_bounds){0};
}
