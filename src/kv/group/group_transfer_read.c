/* SPDX-License-Identifier: Apache-2.0 */
/* group_transfer_read.c: answers QUERY_TRANSFER; see group_transfer.h. Any replica may answer, from its kv.db. */
#include "group_transfer.h"

#include "kv/history.h"

/* The limits of one step of a transfer. They are small, because no entry is applied while the step's rows are read. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define STEP_ROWS_MAX  4096
#define STEP_BYTES_MAX ((size_t)512 << 10) /* a larger row travels alone */
#else                                      /* the simulator */
#define STEP_ROWS_MAX  64
#define STEP_BYTES_MAX ((size_t)2048)
#endif
#define STEP_LOOK_BYTES_MAX ((size_t)4 << 20)
#define SAMPLES             512

/* Replicas differ in how many compacted rows they have removed. So a row is sent only if no compaction so far removes
 * it. */
static enum err survives(struct kv *kv, const struct kv_history *row, bool *out)
{
    uint64_t compacted = change_id(kv->compact_revision, (uint32_t)CHANGE_SUB_MAX);
    struct newest newest = {0};
    uint64_t rows = 0;
    *out = row->change > compacted;
    if (*out || (row->deleted && change_revision(row->change) < kv->compact_revision)) {
        return OK;
    }
    enum err error = newest_of(kv, row->key, &newest);
    struct kv_history visible = {.change = newest.current.change};
    if (error == OK && visible.change > compacted) {
        error = history_find(kv, row->key, visible.change, compacted, &visible, &rows);
    }
    *out = visible.change == row->change;
    return error;
}

/*
 * Advances s->through over the next rows of history, at most to the change `most`. If `rows` is not NULL, it gets those
 * that the target needs.
 */
static enum err look(struct kv *kv, struct transfer_step *s, uint64_t most, struct buffer *rows)
{
    const struct transfer_state *t = &kv->transfer;
    struct kv_history row;
    size_t bytes = 0;
    enum err error = kv_reader_history_start(kv->reader, s->after + 1);
    if (error != OK) {
        return error;
    }
    s->through = s->after;
    for (size_t i = 0; error == OK && i < STEP_ROWS_MAX && bytes < STEP_LOOK_BYTES_MAX; i++) {
        error = kv_reader_history_next(kv->reader, &row);
        if (error == ERR_NOT_FOUND || (error == OK && row.change > most)) {
            s->through = MAX(most, s->after);
            error = OK;
            break;
        }
        if (error != OK) {
            break;
        }
        bool sent = false;
        size_t size = row.key.size + row.value.size;
        if (rows != NULL && partition_bounds_cover(t->from, t->to, row.key, view_of(NULL, 0))) {
            error = survives(kv, &row, &sent);
        }
        if (sent && rows->size > 0 && rows->size + size > STEP_BYTES_MAX) {
            break;
        }
        if (sent) {
            transfer_row_encode(&row, rows);
        }
        s->through = row.change;
        bytes += size;
    }
    kv_reader_history_end(kv->reader);
    return error;
}

static void answer(const struct transfer_step *s, struct result *result)
{
    struct buffer encoded = {0};
    transfer_step_encode(s, &encoded);
    result_set_message(result, view_of(encoded.data, encoded.size));
    buffer_free(&encoded);
}

static enum err read_rows(struct kv *kv, struct transfer_step *s, struct result *result)
{
    const struct transfer_state *t = &kv->transfer;
    struct buffer rows = {0};
    bool gave = t->role == TRANSFER_GAVE;
    if (kv->committed_revision < (gave ? t->given_revision : kv->compact_revision)) {
        result->error = ERR_OVERLOAD;
        return OK;
    }
    uint64_t most = change_id(gave ? t->given_revision : kv->committed_revision, (uint32_t)CHANGE_SUB_MAX);
    enum err error = look(kv, s, most, &rows);
    result->more = s->through < most;
    result->newest_receipt = receipts_newest(kv);
    s->kind = TRANSFER_IMPORT;
    s->last = gave && !result->more;
    s->rows = view_of(rows.data, rows.size);
    answer(s, result);
    buffer_free(&rows);
    return error;
}

static void read_receipts(const struct kv *kv, struct transfer_step *s, struct result *result)
{
    struct buffer rows = {0};
    receipts_export(kv, s, &rows);
    s->kind = TRANSFER_IMPORT_RECEIPTS;
    s->rows = view_of(rows.data, rows.size);
    answer(s, result);
    buffer_free(&rows);
}

static enum err read_window(struct kv *kv, struct transfer_step *s, struct result *result)
{
    const struct transfer_state *t = &kv->transfer;
    if (kv->hurried_number != 0) {
        /* wait until kv.db has the last DROP, so that a transaction drops one window of rows */
        result->error = ERR_OVERLOAD;
        return OK;
    }
    uint64_t most = t->given_revision != 0 ? change_id(t->given_revision, 0) : t->imported + 1;
    enum err error = look(kv, s, most, NULL);
    s->kind = TRANSFER_DROP;
    s->last = s->through >= most;
    answer(s, result);
    return error;
}

/* Samples the key at each of SAMPLES equal steps through the bytes. A key with a long history is sampled many times. */
static enum err read_sizes(struct kv *kv, struct transfer_step *s, struct result *result)
{
    uint64_t file_bytes = 0;
    uint64_t used_bytes = 0;
    kv_reader_sizes(kv->reader, &file_bytes, &used_bytes);
    if (used_bytes <= s->id || kv->transfer.role != TRANSFER_OVER || kv->hurried_number != 0) {
        return OK; /* during a transfer kv.db has rows of other groups */
    }
    uint64_t share = used_bytes / SAMPLES + 1, until = s->through + STEP_LOOK_BYTES_MAX;
    enum err error = kv_reader_history_start(kv->reader, s->after + 1);
    if (error != OK) {
        return error;
    }
    for (size_t i = 0; i < STEP_ROWS_MAX && s->through < until; i++) {
        struct kv_history row;
        error = kv_reader_history_next(kv->reader, &row);
        if (error != OK) {
            break;
        }
        uint64_t shares_before = s->through / share;
        s->through += row.key.size + row.value.size + TRANSFER_ROW_BYTES;
        s->after = row.change;
        const struct key_value sample = {.key = view_of(row.key.data, MIN(row.key.size, PARTITION_BOUND_MAX)),
                                         .version = (int64_t)((s->through / share - shares_before) * share)};
        if (sample.version > 0) {
            result_add(result, &sample, true);
        }
    }
    kv_reader_history_end(kv->reader);
    s->last = error == ERR_NOT_FOUND;
    answer(s, result);
    return s->last ? OK : error;
}

enum err group_transfer_read(struct kv *kv, struct view encoded, struct result *result)
{
    const struct transfer_state *t = &kv->transfer;
    struct transfer_step s;
    result->error = transfer_step_decode(encoded, &s);
    if (result->error != OK) {
        return OK;
    }
    if (s.kind == TRANSFER_READ_SCANNED) {
        return OK; /* the answer is empty: apply_reads.c has already waited for the scan and checked its result */
    }
    if (s.kind == TRANSFER_READ_SIZES) {
        return read_sizes(kv, &s, result);
    }
    if (s.id == t->id && s.kind == TRANSFER_READ_ROWS && (t->role == TRANSFER_OFFERS || t->role == TRANSFER_GAVE)) {
        return read_rows(kv, &s, result);
    }
    if (s.id == t->id && s.kind == TRANSFER_READ_RECEIPTS) {
        read_receipts(kv, &s, result);
        return OK;
    }
    if (s.id == t->id && s.kind == TRANSFER_READ_WINDOW) {
        return read_window(kv, &s, result);
    }
    result->error = ERR_ABORTED;
    return OK;
}
