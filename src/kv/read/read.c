/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read.c: answers queries at one revision, in slices. Ranges are in range.c, transactions in txn.c, leases in lease.c.
 *
 * A compaction that is applied between two slices may pass the revision that is being read. Rows that the read still
 * needs may then be removed. There are three cases:
 *  - The client asked for that revision: the read fails with ERR_COMPACTED.
 *  - The client asked for the newest state: the read starts again at the newest revision. The answer may be newer than
 *    the question, never older.
 *  - A part of the answer was returned already: the rows stay until the read is over (kv_held_revision).
 *
 * In a cluster with partitions, the query may name the revision that counts as the newest (at_revision). Other groups
 * read at the same revision, so the read starts again only if the query allows it.
 */
#include "bookmarks.h"
#include "kv/history.h"
#include "kv/lease/lease.h"
#include "look_ahead.h"
#include "range.h"
#include "size_count.h"
#include "kv/write/txn.h"
#include "kv/group/group_recovery.h"
#include "kv/group/group_transfer.h"

/* Under memory pressure, pages may be evicted as fast as they are fetched. A value of the largest size needs fewer
 * attempts than this, even if none of its pages are adjacent. */
#define FUTILE_ATTEMPTS_MAX 512
#define TXN_LOOKS_MAX       8 /* enough for the levels of both trees */

#define UNANNOUNCED_BYTES_MAX 65536 /* of an answer about leases */

struct kv_read {
    uint32_t cold_attempts, futile_attempts; /* in all, and since the last row */
    struct query *query;
    struct result *result;
    int64_t revision; /* the revision that is read; INT64_MAX before the first step, when there is nothing to lose */
    bool begun;
    uint64_t drops; /* kv->drops at the last step */
    bool running;   /* range, txn, lines or sizes must be freed */
    struct range_run range;
    struct txn_read *txn;     /* allocated, because it is large and few queries are transactions */
    struct lease_line *lines; /* leases that are not in the answer yet */
    size_t line_count;
    uint64_t announced_bytes; /* that a read which is answered in one step will take */
    struct size_count *sizes;
    struct kv_parts parts; /* bytes_max 0: the answer is one result */
    bool held;             /* a part was returned, so the read is in kv->held_reads */
    bool lost; /* rows were removed between two parts. If the keys have returned since, old rows may be missing */
    struct kv_read *next_held;
    struct kv *kv; /* the owner of held_reads */
};

void kv_read_in_parts(struct kv_read *read, const struct kv_parts *parts)
{
    ASSERT(!read->begun);
    ASSERT(parts->bytes_max > 0);
    read->parts = *parts;
}

int64_t kv_read_revision(const struct kv_read *read)
{
    return read->revision;
}

int64_t kv_held_revision(const struct kv *kv)
{
    int64_t oldest = INT64_MAX;
    for (const struct kv_read *read = kv->held_reads; read != NULL; read = read->next_held) {
        oldest = MIN(read->revision, oldest);
    }
    return oldest;
}

void kv_reads_note_drop(struct kv *kv)
{
    kv->drops++;
    history_forget_steps(kv);
    bookmarks_forget(kv);
    for (struct kv_read *read = kv->held_reads; read != NULL; read = read->next_held) {
        read->lost = read->lost || !ranges_have(kv, read->query->key, read->query->range_end);
    }
}

static void let_go(struct kv_read *read)
{
    struct kv_read **at = &read->kv->held_reads;
    while (*at != read) {
        ASSERT(*at != NULL);
        at = &(*at)->next_held;
    }
    *at = read->next_held;
    read->held = false;
}

bool kv_read_is_partial(const struct kv_read *read)
{
    return read->running && read->query->kind == QUERY_RANGE && read->range.phase == RANGE_PART;
}

struct result *kv_read_part(struct kv_read *read)
{
    ASSERT(kv_read_is_partial(read));
    struct result *part = read->result;
    read->result = result_create();
    read->result->revision = part->revision;
    range_next_part(&read->range, read->result);
    if (!read->held) {
        read->held = true;
        read->next_held = read->kv->held_reads;
        read->kv->held_reads = read;
    }
    return part;
}

struct kv_read *kv_read_start(struct kv *kv, struct query **query)
{
    struct kv_read *read = mem_zalloc(sizeof(*read));
    read->query = *query;
    read->kv = kv;
    *query = NULL;
    read->result = result_create();
    read->result->revision = read->query->at_revision != 0 ? read->query->at_revision : kv->revision;
    return read;
}

uint64_t kv_read_bytes(const struct kv_read *read)
{
    bool is_range = read->running && read->query->kind == QUERY_RANGE;
    return MAX((uint64_t)result_memory(read->result), read->announced_bytes) +
           (is_range ? range_memory(&read->range) : 0) + (read->txn != NULL ? txn_read_bytes(read->txn) : 0);
}

bool kv_read_is_too_large(const struct kv_read *read, uint64_t whole_bytes_max)
{
    const struct query *q = read->query;
    bool is_whole = q->kind == QUERY_TXN || (q->kind == QUERY_RANGE && read->range.parts == NULL);
    if (q->kind == QUERY_TXN && q->answer_bytes_max != 0) {
        whole_bytes_max = MIN(q->answer_bytes_max, whole_bytes_max);
    }
    return is_whole && kv_read_bytes(read) > whole_bytes_max;
}

static void run_free(struct kv_read *read)
{
    if (!read->running) {
        return;
    }
    read->running = false;
    switch (read->query->kind) {
    case QUERY_RANGE:
        range_free(&read->range);
        break;
    case QUERY_TXN:
        txn_read_free(&read->txn);
        break;
    case QUERY_LEASE_TTL:
    case QUERY_LEASE_RENEW:
    case QUERY_LEASE_SHARED:
        break;
    case QUERY_LEASES:
        mem_free(read->lines);
        break;
    case QUERY_SIZES:
        size_count_free(&read->sizes);
        break;
    case QUERY_REVISION:
    case QUERY_TRANSFER:
    case QUERY_TIMES:
    case QUERY_BACKUP_STATE:
        break;
    }
}

enum err kv_read_error(const struct kv_read *read)
{
    return read->result->error;
}

struct query *kv_read_take_query(struct kv_read *read)
{
    run_free(read);
    struct query *query = read->query;
    read->query = NULL;
    return query;
}

struct result *kv_read_finish(struct kv_read **read)
{
    struct kv_read *finished = *read;
    *read = NULL;
    struct result *result = finished->result;
    if (finished->held) {
        let_go(finished);
    }
    run_free(finished);
    mem_free(finished->query);
    mem_free(finished);
    return result;
}

/* Whether the answer would show keys, or promise that they do not change up to some revision. */
static bool needs_keys(const struct query *q)
{
    bool is_watermark = q->kind == QUERY_REVISION && !q->serializable && !q->ignores_prepared;
    return q->kind == QUERY_RANGE || q->kind == QUERY_TXN || is_watermark;
}

/* False: refused, or answered at once. */
static bool run_begin(struct kv *kv, struct kv_read *read)
{
    const struct query *q = read->query;
    struct result *result = read->result;
    if (needs_keys(q) && group_recovery_is_closed(kv)) {
        result->error = ERR_PARTITION_DOWN;
        return false;
    }
    switch (q->kind) {
    case QUERY_RANGE:
        result->error =
            ranges_have(kv, q->key, q->range_end) ? range_refusal(kv, q, result->revision, false) : ERR_MOVED;
        if (result->error != OK) {
            return false;
        }
        range_begin(&read->range, q, result->revision, result, read->parts.bytes_max > 0 ? &read->parts : NULL);
        read->revision = read->range.revision;
        read->running = true;
        return true;
    case QUERY_TXN:
        result->error = txn_read_begin(q, result, &read->txn);
        read->running = result->error == OK;
        if (read->running && !ranges_have_txn(kv, read->txn->body)) {
            run_free(read);
            result->error = ERR_MOVED;
        }
        return read->running;
    case QUERY_LEASE_TTL:
        /* Leases have no history, so the keys are those of now. The store may have passed at_revision by then. */
        result->revision = MAX(q->at_revision, kv->revision);
        lease_time_to_live(kv, q, result);
        return false;
    case QUERY_LEASE_RENEW:
        lease_answer_renewals(kv, q, result);
        return false;
    case QUERY_LEASE_SHARED:
        lease_answer_shared(kv, q, result);
        return false;
    case QUERY_LEASES:
        read->lines = lease_table_lines(&kv->leases);
        read->line_count = kv->leases.leases.count;
        read->revision = INT64_MAX; /* it reads no particular revision */
        read->running = true;
        return true;
    case QUERY_SIZES:
        read->sizes = size_count_create(q);
        read->revision = INT64_MAX;
        read->running = true;
        return true;
    case QUERY_REVISION:
        result->own_revision = kv->revision;
        result->applied_index = kv->applied_index;
        result->compact_revision = group_transfer_compacted(kv);
        result->hold_revision = kv->backups.status.last.report.hold_revision;
        result->earlier_revision = kv_revision_ago(kv, q->lookback_ms);
        return false;
    case QUERY_TIMES:
    case QUERY_BACKUP_STATE:
        if (kv->feature_level < FEATURE_LEVEL_0_3) {
            result->error = ERR_NOT_AGREED;
        } else if (q->kind == QUERY_TIMES) {
            times_read(kv, q, result);
        } else {
            backups_read(kv, q, result);
        }
        return false;
    case QUERY_TRANSFER: /* kv_read_step answers it */
        break;
    }
    result->error = ERR_UNIMPLEMENTED;
    return false;
}

/* The oldest revision that the read still needs. */
static int64_t revision_needed(const struct kv_read *read)
{
    bool txn = read->running && read->query->kind == QUERY_TXN;
    return txn ? read->txn->oldest_revision : read->revision;
}

/* Handles a compaction beyond the read's revision. False: the read is over. */
static bool run_passed(struct kv *kv, struct kv_read *read)
{
    int64_t before = read->result->revision;
    const struct query *q = read->query;
    bool newest = (q->kind == QUERY_TXN || q->revision <= 0) && (q->at_revision == 0 || q->may_be_later);
    run_free(read);
    result_free(&read->result);
    read->result = result_create();
    read->result->revision = MAX(kv->revision, before);
    if (!newest) {
        read->result->error = ERR_COMPACTED;
        return false;
    }
    return run_begin(kv, read);
}

/* Whether a compaction has passed the revision that counts as the newest, before the first step. */
static bool is_passed(const struct kv *kv, const struct kv_read *read)
{
    bool keys = read->query->kind == QUERY_RANGE || read->query->kind == QUERY_TXN;
    return keys && read->result->revision < kv->compact_revision;
}

static enum err run_step(struct kv *kv, struct kv_read *read, uint64_t *budget, bool *going)
{
    enum err error = OK;
    switch (read->query->kind) {
    case QUERY_RANGE:
        error = range_step(kv, &read->range, budget);
        *going = read->range.phase != RANGE_DONE && read->range.phase != RANGE_PART;
        return error;
    case QUERY_TXN: {
        bool done = false;
        error = txn_read_step(kv, read->txn, budget, &done);
        *going = !done;
        return error;
    }
    case QUERY_SIZES: {
        bool done = false;
        error = size_count_step(read->sizes, kv, *budget, read->result, &done);
        *going = !done;
        return error;
    }
    case QUERY_LEASE_TTL:
    case QUERY_LEASE_RENEW:
    case QUERY_LEASE_SHARED:
        break;
    case QUERY_LEASES:
        for (; *budget > 0 && read->line_count > 0; --*budget) {
            struct lease_line line = lease_lines_pop(read->lines, &read->line_count);
            result_add_lease(read->result, &(struct lease_info){.id = line.id});
            read->result->bytes += sizeof(struct lease_info);
        }
        *going = read->line_count > 0;
        return OK;
    case QUERY_REVISION:
    case QUERY_TRANSFER:
    case QUERY_TIMES:
    case QUERY_BACKUP_STATE:
        break;
    }
    *going = false;
    return OK;
}

/* The group has given keys of the read away, and has begun to remove their rows. */
static bool has_lost_rows(const struct kv *kv, const struct kv_read *read)
{
    const struct query *q = read->query;
    if (read->drops == kv->drops || q->kind == QUERY_SIZES) { /* size_count_step checks each slice */
        return false;
    }
    return q->kind == QUERY_TXN ? !ranges_have_txn(kv, read->txn->body) : !ranges_have(kv, q->key, q->range_end);
}

enum err kv_read_step(struct kv *kv, struct kv_read *read, uint64_t rows_max, bool *done)
{
    ASSERT(rows_max > 0);
    uint64_t budget = rows_max;
    enum err error = kv->load_error;
    bool going = read->running;
    if (error != OK) {
        return error;
    }
    step_begin(kv);
    /* The check of a renewal must not wait. If it finds a key, it asks again linearizably. */
    bool for_renewal = read->query->serializable && read->query->body.size > 0;
    if (!read->begun && read->query->kind == QUERY_LEASE_TTL && read->query->want_keys && !for_renewal &&
        kv_has_work(kv)) {
        *done = false; /* keys that a large deletion has ended are still attached to the lease */
        return OK;
    }
    /* Leases have no history, so their answers are taken in one step. A step before it lets the caller charge them. */
    uint64_t needed = read->begun ? 0 : lease_answer_bytes(kv, read->query);
    if (needed > read->announced_bytes + UNANNOUNCED_BYTES_MAX) {
        read->announced_bytes = needed + needed / 16; /* the lease may grow meanwhile */
        *done = false;
        return OK;
    }
    if (read->query->kind == QUERY_TRANSFER) {
        error = group_transfer_read(kv, read->query->body, read->result);
    } else if (!read->begun) {
        read->begun = true;
        going = is_passed(kv, read) ? run_passed(kv, read) : run_begin(kv, read);
    } else if (going && (read->lost || has_lost_rows(kv, read))) {
        run_free(read);
        read->result->error = ERR_MOVED;
        going = false;
    } else if (going && !read->held && revision_needed(read) < kv->compact_revision) {
        going = run_passed(kv, read);
    }
    read->drops = kv->drops;
    if (going) {
        error = run_step(kv, read, &budget, &going);
        read->futile_attempts = budget < rows_max ? 0 : read->futile_attempts;
    }
    if (error == OK && !going && read->result->error == ERR_COMPACTED) {
        read->result->compact_revision = kv->compact_revision;
    }
    if (error == OK) {
        read->result->map_version = kv->ranges.map_version;
        *done = !going;
    }
    return error;
}

enum err kv_read_try(struct kv *kv, struct kv_read *read, uint64_t rows_max, size_t misses_wanted, bool *done,
                     struct extents *missing)
{
    if (read->query->kind == QUERY_TRANSFER || read->futile_attempts == FUTILE_ATTEMPTS_MAX) {
        read->futile_attempts = 0;
        return kv_read_step(kv, read, rows_max, done);
    }
    /* A transaction looks at all its operations only a few times, so it cannot leave misses for later. */
    bool looks_at_txn = read->query->kind == QUERY_TXN && read->cold_attempts < TXN_LOOKS_MAX;
    kv_reader_begin_attempt(kv->reader, read->cold_attempts, looks_at_txn ? SIZE_MAX : misses_wanted);
    enum err error = kv_read_step(kv, read, rows_max, done);
    if (error == ERR_COLD) {
        if (looks_at_txn && read->txn != NULL && ranges_have_txn(kv, read->txn->body)) {
            look_ahead_txn(kv, read->txn->body, true);
        }
        read->cold_attempts++;
        read->futile_attempts++;
    }
    *missing = kv_reader_end_attempt(kv->reader);
    if (error == ERR_COLD) {
        ASSERT(missing->count > 0);
    } else if (missing->count > 0) { /* SQLite did without the page */
        mem_free(missing->items);
        *missing = (struct extents){0};
    }
    return error;
}
