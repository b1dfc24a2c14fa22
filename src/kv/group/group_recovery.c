/* SPDX-License-Identifier: Apache-2.0 */
/* group_recovery.c: see group_recovery.h. */
#include "group_recovery.h"

#include "group_lease.h"
#include "group_transfer.h"
#include "group_ledger.h"
#include "kv/history.h"
#include "kv/lease/lease.h"
#include "kv/users.h"
#include "kv/write/large_delete.h"
#include "kv/write/write.h"

/* The work of one entry: rows of history or keys of leases, and the bytes of the values that it writes. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define SLICE_ROWS_MAX  4096
#define SLICE_BYTES_MAX ((size_t)4 << 20)
#else /* the simulator */
#define SLICE_ROWS_MAX  4
#define SLICE_BYTES_MAX ((size_t)2048)
#endif

enum err group_recovery_load(struct kv *kv)
{
    struct view row;
    if (!kv_system_get(kv, view_of_text(KV_CLOSURE_ROW), &row)) {
        return OK;
    }
    struct reader in = {.data = row.data, .size = row.size};
    closure_decode(&in, &kv->closure);
    return in.failed || in.size > 0 ? ERR_CORRUPT : OK;
}

static void save(struct kv *kv)
{
    struct buffer row = {0};
    closure_encode(&kv->closure, &row);
    system_put(kv, view_of_text(KV_CLOSURE_ROW), view_of(row.data, row.size));
    buffer_free(&row);
}

/* ---- refusals ---------------------------------------------------------------------------------------- */

bool group_recovery_is_closed(const struct kv *kv)
{
    return kv->closure.is_closed && !kv->ranges.none;
}

bool group_recovery_blocks(const struct kv *kv, enum command_op op)
{
    return group_recovery_is_closed(kv) && (command_has_rule(op, OP_RULE_REFUSED) || op == COMMAND_PREPARE);
}

enum err group_recovery_may_decide(const struct kv *kv, uint64_t commit_id)
{
    if (group_recovery_is_closed(kv)) {
        return ERR_PARTITION_DOWN;
    }
    /* A coordinator may still have the vote of a replica that was lost since. */
    return (int64_t)commit_id < kv->closure.fence ? ERR_ABORTED : OK;
}

/* ---- going back -------------------------------------------------------------------------------------- */

/* The watch actor cancels the watchers that are before this revision. */
static void hide_events_before(struct kv *kv, int64_t revision)
{
    system_put_number(kv, view_of_text(KV_EVENTS_FROM_ROW), (uint64_t)revision);
}

static enum err close_group(struct kv *kv, int64_t cut, enum err *refusal)
{
    struct closure *c = &kv->closure;
    bool is_earlier = cut != 0 && (c->cut == 0 || cut < c->cut);
    if (is_earlier && cut < kv->compact_revision) {
        *refusal = ERR_COMPACTED;
        return OK;
    }
    c->is_closed = true;
    if (!is_earlier) {
        return OK;
    }
    c->lost_writes = true;
    c->cut = cut;
    c->undone = change_id(cut, (uint32_t)CHANGE_SUB_MAX);
    c->undo_to = change_id(kv->revision, (uint32_t)CHANGE_SUB_MAX);
    kv->awaited_number = kv->next_number; /* all replicas must find the same rows in kv.db */
    return large_deletes_finish(kv);
}

/* Appends the keys of the next rows to undo, each as by buffer_view followed by the change. */
static enum err find_changes(struct kv *kv, struct buffer *out)
{
    const struct closure *c = &kv->closure;
    struct kv_history row = {0};
    enum err error = kv_reader_history_start(kv->reader, c->undone + 1);
    if (error != OK) {
        return error;
    }
    for (size_t i = 0; i < SLICE_ROWS_MAX && out->size < SLICE_BYTES_MAX; i++) {
        error = kv_reader_history_next(kv->reader, &row);
        if (error != OK || row.change > c->undo_to) {
            break;
        }
        buffer_view(out, row.key);
        buffer_u64(out, row.change);
    }
    kv_reader_history_end(kv->reader);
    return error == ERR_NOT_FOUND ? OK : error;
}

/* Gives the key its state as of the cut, if this change is its newest. *bytes grows by what is written. */
static enum err undo_change(struct write *w, struct view key, uint64_t change, size_t *bytes)
{
    struct kv *kv = w->kv;
    struct newest newest = {0};
    struct kv_history old = {0};
    uint64_t rows = 0;
    enum err error = newest_of(kv, key, &newest);
    if (error != OK || newest.current.change != change || !ranges_have(kv, key, view_of(NULL, 0))) {
        return error;
    }
    error = history_find(kv, key, change, change_id(kv->closure.cut, (uint32_t)CHANGE_SUB_MAX), &old, &rows);
    if (error != OK) {
        return error;
    }
    if (old.change == 0 || old.deleted || (old.lease != 0 && !group_lease_keep(kv, old.lease))) {
        return write_delete_range(w, key_range_of(key, view_of(NULL, 0)), false, NULL, NULL);
    }
    struct bytes value = bytes_copy(old.value); /* the write reads other rows */
    error = write_put(w, &(struct put){.key = key, .value = bytes_view(&value), .lease = old.lease}, &newest, NULL);
    *bytes += value.size;
    bytes_free(&value);
    return error;
}

static enum err undo(struct kv *kv, struct result *result)
{
    struct closure *c = &kv->closure;
    struct buffer changes = {0};
    struct write w = write_begin(kv);
    size_t bytes = 0;
    enum err error = c->undone < c->undo_to ? find_changes(kv, &changes) : OK;
    struct reader in = {.data = changes.data, .size = changes.size};
    c->is_forced = false; /* every group that goes back has its cut by now */
    if (changes.size == 0) {
        c->undone = c->undo_to;
    }
    while (error == OK && in.size > 0 && bytes < SLICE_BYTES_MAX) {
        struct view key = reader_view(&in);
        c->undone = reader_u64(&in);
        error = undo_change(&w, key, c->undone, &bytes);
    }
    if (w.count > 0) {
        hide_events_before(kv, w.revision + 1);
    }
    write_end(&w);
    if (result != NULL) {
        result->more = c->undone < c->undo_to;
    }
    buffer_free(&changes);
    return error;
}

/* ---- leases ------------------------------------------------------------------------------------------ */

static void join_leases(struct kv *kv, const struct recovery_step *s, struct result *result)
{
    struct reader in = {.data = s->data.data, .size = s->data.size};
    struct buffer ended = {0};
    while (in.size >= sizeof(uint64_t)) {
        int64_t id = (int64_t)reader_u64(&in);
        if (!group_lease_join(kv, id, s->group)) {
            buffer_u64(&ended, (uint64_t)id);
        }
    }
    if (result != NULL) {
        result_set_message(result, view_of(ended.data, ended.size));
    }
    buffer_free(&ended);
}

/* Deletes keys of the lease until the slice is full, and the lease once it has none. */
static enum err end_lease(struct write *w, struct lease *lease)
{
    enum err error = large_deletes_detach(w->kv, lease);
    while (error == OK && lease->key_count > 0 && w->count < SLICE_ROWS_MAX) {
        size_t before = lease->key_count;
        struct bytes key = bytes_copy(lease_table_key_from(lease, view_of(NULL, 0)));
        error = write_delete_range(w, key_range_of(bytes_view(&key), view_of(NULL, 0)), false, NULL, NULL);
        ASSERT(error != OK || lease->key_count < before);
        bytes_free(&key);
    }
    if (error == OK && lease->key_count == 0) {
        group_lease_remove(w->kv, &lease);
    }
    return error;
}

static enum err end_leases(struct kv *kv, const struct recovery_step *s, struct result *result)
{
    struct reader in = {.data = s->data.data, .size = s->data.size};
    struct write w = write_begin(kv);
    enum err error = OK;
    while (error == OK && in.size >= sizeof(uint64_t) && w.count < SLICE_ROWS_MAX) {
        struct lease *lease = lease_table_find(&kv->leases, (int64_t)reader_u64(&in));
        error = lease != NULL ? end_lease(&w, lease) : OK;
    }
    if (result != NULL) {
        result->more = w.count >= SLICE_ROWS_MAX;
    }
    write_end(&w);
    return error;
}

/* ---- steps ------------------------------------------------------------------------------------------- */

static enum err force(struct kv *kv, const struct recovery_step *s)
{
    struct group_state state = {.revision = group_transfer_horizon(kv), .has_ledger = !s->flag, .closure = kv->closure};
    group_state_force(&state, s->revision);
    kv->closure = state.closure;
    struct reader clock = {.data = s->data.data, .size = s->data.size};
    return clock.size > 0 ? users_jump(kv, reader_u64(&clock)) : OK;
}

static enum err fit(struct kv *kv, const struct recovery_step *s, uint64_t map_version, enum err *refusal)
{
    uint64_t version_before = kv->ranges.map_version;
    kv->closure.fence = kv->present + 1;
    enum err error = group_transfer_fit(kv, s, map_version, refusal);
    /* A survivor that has missed a split or merge gives its keys away late. Their watchers would continue in the other
     * group at the present revision, and skip what that group has written meanwhile. */
    if (kv->closure.is_forced && kv->ranges.map_version != version_before) {
        hide_events_before(kv, kv->revision + 1);
    }
    return error;
}

static void open_group(struct kv *kv)
{
    const struct closure before = kv->closure;
    ASSERT(before.undone >= before.undo_to);
    if (before.lost_writes && !kv->ranges.none) {
        kv->revision = kv->compact_revision = ++kv->present;
        /* A read as of the revision before may already give a watcher that watermark, which must not spare it. */
        hide_events_before(kv, kv->revision + 1);
        times_trim(kv);
    }
    kv->closure = (struct closure){.recovery_id = before.recovery_id + 1,
                                   .fence = before.fence,
                                   .last_cut = before.cut != 0 ? before.cut : before.last_cut,
                                   .last_opened = before.cut != 0 ? kv->revision : before.last_opened};
}

static enum err inherit(struct kv *kv, struct view encoded)
{
    struct group_state source;
    enum err error = group_state_decode(encoded, &source);
    if (error == OK) {
        group_ledger_inherit(kv, &source);
    }
    group_state_free(&source);
    return error;
}

static enum err step_refusal(const struct kv *kv, uint64_t recovery_id, const struct recovery_step *s)
{
    const struct closure *c = &kv->closure;
    if (s->kind == RECOVERY_FORCED) {
        return OK;
    }
    if (!kv->at) {
        return ERR_MALFORMED;
    }
    if (s->kind == RECOVERY_LOOK || s->kind == RECOVERY_INHERIT) {
        return OK;
    }
    /* An unpartitioned cluster opens in the same write as the force, so it numbers no attempts. */
    if (recovery_id < c->recovery_id && kv->ranges.map_version != 0) {
        return ERR_ABORTED;
    }
    if (kv_prepared(kv) != 0) {
        return ERR_PREPARED;
    }
    bool changes_keys = s->kind == RECOVERY_UNDO || s->kind == RECOVERY_END_LEASES;
    bool is_unfinished = c->undone < c->undo_to || (c->is_forced && kv->ranges.map_version != 0);
    return (changes_keys && !c->is_closed) || (s->kind == RECOVERY_OPEN && is_unfinished) ? ERR_ABORTED : OK;
}

static void answer_state(const struct kv *kv, uint32_t group, struct result *result)
{
    struct group_state state;
    struct buffer encoded = {0};
    kv_group_state(kv, group, &state);
    group_state_encode(&state, &encoded);
    result_set_message(result, view_of(encoded.data, encoded.size));
    buffer_free(&encoded);
    group_state_free(&state);
}

enum err group_recovery_apply(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    struct recovery_step s;
    enum err error = OK;
    *refusal = recovery_step_decode(c->second, &s);
    if (*refusal == OK) {
        *refusal = step_refusal(kv, (uint64_t)c->number, &s);
    }
    if (*refusal != OK) {
        return OK;
    }
    kv->closure.recovery_id = MAX((uint64_t)c->number, kv->closure.recovery_id);
    switch (s.kind) {
    case RECOVERY_FORCED:
        error = force(kv, &s);
        break;
    case RECOVERY_FIT:
        error = fit(kv, &s, (uint64_t)c->number, refusal);
        break;
    case RECOVERY_CLOSE:
        error = close_group(kv, s.revision, refusal);
        break;
    case RECOVERY_UNDO:
        error = undo(kv, result);
        break;
    case RECOVERY_JOIN_LEASES:
        join_leases(kv, &s, result);
        break;
    case RECOVERY_END_LEASES:
        error = end_leases(kv, &s, result);
        break;
    case RECOVERY_OPEN:
        open_group(kv);
        break;
    case RECOVERY_LOOK:
        break;
    case RECOVERY_INHERIT:
        *refusal = inherit(kv, s.data);
        break;
    }
    if (s.kind < RECOVERY_LOOK) {
        save(kv);
    }
    if (result != NULL && s.kind != RECOVERY_JOIN_LEASES) {
        answer_state(kv, s.group, result);
    }
    return error;
}
