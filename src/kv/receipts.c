/* SPDX-License-Identifier: Apache-2.0 */
/*
 * receipts.c: see receipts.h. kv.db and the log have these encodings, so they must not change:
 *
 *   receipt  its name, u8 outcome, u8 txn_op_kind, i64 revision, i64 count, and perhaps a pair
 *   pair     i64 create_revision, mod_revision, version and lease, then the value of a counter
 *   cutoffs  u64 number and u64 cluster time of each, oldest first
 */
#include "receipts.h"

#include "digest.h"
#include "kv/write/counter.h"
#include "kv/write/txn.h"

#include <string.h>

#define KEEP_US         (RECEIPT_KEEP_S * UINT64_C(1000000))
#define CUTOFF_EVERY_US UINT64_C(4000000)
#define CUTOFF_BYTES    16
#define EXPIRED_MAX     65536 /* by one entry. That is more than a group at RECEIPTS_MAX makes between two cutoffs */
#define RECEIPT_BYTES   (RECEIPT_NAME_BYTES + 18) /* without a pair */
#define PREFIX_BYTES    (sizeof(KV_RECEIPT_ROW_PREFIX) - 1)
#define ROW_NAME_BYTES  (PREFIX_BYTES + SYSTEM_NUMBER_MAX)
#ifndef HOLDFAST_SMALL_BOUNDS
#define EXPORTED_MAX 4096 /* in one step of a transfer */
#else
#define EXPORTED_MAX 128
#endif

enum outcome { OUTCOME_SUCCESS, OUTCOME_FAILURE, OUTCOME_NOT_A_NUMBER, OUTCOME_OVERFLOW };

struct receipt {
    struct hash_link link;
    uint64_t number;
    size_t size;
    uint8_t bytes[]; /* encoded */
};

/* ---- the table ---------------------------------------------------------------------------------------- */

static struct view bytes_of(const struct receipt *r)
{
    return view_of(r->bytes, r->size);
}

static struct receipt_name name_in(struct view encoded)
{
    struct reader in = {.data = encoded.data, .size = encoded.size};
    return receipt_name_decode(&in);
}

static uint64_t hash_of_name(const struct receipt_name *name)
{
    return name->request[0] ^ name->user;
}

static uint64_t hash_of(const struct hash_link *link)
{
    const struct receipt_name name = name_in(bytes_of((const struct receipt *)link));
    return hash_of_name(&name);
}

static const struct receipt *find(const struct receipts *t, const struct receipt_name *wanted)
{
    for (const struct hash_link *link = hash_table_chain(&t->by_name, hash_of_name(wanted)); link != NULL;
         link = link->next) {
        const struct receipt *r = (const struct receipt *)link;
        const struct receipt_name name = name_in(bytes_of(r));
        if (name.request[0] == wanted->request[0] && name.request[1] == wanted->request[1] &&
            name.user == wanted->user) {
            return r;
        }
    }
    return NULL;
}

static void append(struct receipts *t, uint64_t number, struct view encoded)
{
    ASSERT(number > t->last_number);
    ASSERT(encoded.size >= RECEIPT_BYTES);
    struct receipt *r = mem_alloc(sizeof(*r) + encoded.size);
    r->number = t->last_number = number;
    r->size = encoded.size;
    memcpy(r->bytes, encoded.data, encoded.size);
    QUEUE_RESERVE(t->items, t->first, t->count, t->capacity); /* NOLINT(bugprone-sizeof-expression): of pointers */
    t->items[t->first + t->count++] = r;
    hash_table_add(&t->by_name, &r->link, hash_of);
    ASSERT(t->by_name.count == t->count);
}

/* The number has all its digits, so that the order of the rows is that of the numbers. */
static struct view row_name_of(uint64_t number, uint8_t room[ROW_NAME_BYTES])
{
    memcpy(room, KV_RECEIPT_ROW_PREFIX, PREFIX_BYTES);
    for (size_t at = ROW_NAME_BYTES; at > PREFIX_BYTES; at--) {
        room[at - 1] = (uint8_t)('0' + number % 10);
        number /= 10;
    }
    return view_of(room, ROW_NAME_BYTES);
}

static void add(struct kv *kv, struct view encoded)
{
    uint8_t room[ROW_NAME_BYTES];
    append(&kv->receipts, kv->receipts.last_number + 1, encoded);
    system_write_row(kv, row_name_of(kv->receipts.last_number, room), encoded, false);
}

static void remove_oldest(struct kv *kv)
{
    struct receipts *t = &kv->receipts;
    uint8_t room[ROW_NAME_BYTES];
    ASSERT(t->count > 0);
    struct receipt *r = t->items[t->first++];
    t->count--;
    system_write_row(kv, row_name_of(r->number, room), view_of(NULL, 0), true);
    hash_table_remove(&t->by_name, &r->link, hash_of);
    mem_free(r);
}

/* ---- answers ------------------------------------------------------------------------------------------ */

static void record(struct kv *kv, const struct receipt_name *name, enum outcome outcome, enum txn_op_kind kind,
                   const struct result *answer)
{
    struct buffer out = {0};
    ASSERT(find(&kv->receipts, name) == NULL);
    receipt_name_encode(name, &out);
    buffer_u8(&out, (uint8_t)outcome);
    buffer_u8(&out, (uint8_t)kind);
    buffer_u64(&out, (uint64_t)answer->revision);
    buffer_u64(&out, (uint64_t)answer->count);
    if (answer->kv_count > 0) {
        const struct key_value *pair = &answer->kvs[0];
        buffer_u64(&out, (uint64_t)pair->create_revision);
        buffer_u64(&out, (uint64_t)pair->mod_revision);
        buffer_u64(&out, (uint64_t)pair->version);
        buffer_u64(&out, (uint64_t)pair->lease);
        buffer_append(&out, pair->value.data, MIN(pair->value.size, COUNTER_TEXT_MAX));
    }
    add(kv, view_of(out.data, out.size));
    buffer_free(&out);
}

/* Returns the refusal, or OK and the answer. result may be NULL. */
static enum err repeat(const struct receipt *r, const struct receipt_name *name, struct result *result)
{
    struct reader in = {.data = r->bytes, .size = r->size};
    if (receipt_name_decode(&in).fingerprint != name->fingerprint) {
        return ERR_RECEIPT_DIFFERS;
    }
    uint8_t outcome = reader_u8(&in);
    if (outcome == OUTCOME_NOT_A_NUMBER || outcome == OUTCOME_OVERFLOW) {
        return outcome == OUTCOME_NOT_A_NUMBER ? ERR_NOT_A_NUMBER : ERR_NUMBER_OVERFLOW;
    }
    if (result == NULL) {
        return OK;
    }
    struct result *answer = result_create();
    result->succeeded = outcome == OUTCOME_SUCCESS;
    result->responses = mem_alloc(sizeof(result->responses[0]));
    result->responses[result->response_count++] =
        (struct result_response){.kind = (enum txn_op_kind)reader_u8(&in), .result = answer};
    answer->revision = (int64_t)reader_u64(&in);
    answer->count = (int64_t)reader_u64(&in);
    if (in.size > 0) {
        struct key_value pair = {0};
        pair.create_revision = (int64_t)reader_u64(&in);
        pair.mod_revision = (int64_t)reader_u64(&in);
        pair.version = (int64_t)reader_u64(&in);
        pair.lease = (int64_t)reader_u64(&in);
        pair.value = view_of(in.data, in.size);
        result_add(answer, &pair, false);
    }
    return OK;
}

enum err receipts_refusal(const struct kv *kv, const struct receipt_name *name)
{
    if (find(&kv->receipts, name) != NULL) {
        return ERR_REPEATED;
    }
    return kv->receipts.count >= RECEIPTS_MAX ? ERR_RECEIPTS_FULL : OK;
}

enum err receipts_apply(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    ASSERT(receipt_is_wanted(&c->receipt));
    *refusal = receipts_refusal(kv, &c->receipt);
    if (*refusal == ERR_REPEATED) {
        *refusal = repeat(find(&kv->receipts, &c->receipt), &c->receipt, result);
        return OK;
    }
    if (*refusal != OK) {
        return OK;
    }
    struct result *unwanted = result == NULL ? result_create() : NULL; /* every replica needs the answer */
    struct result *answer = result != NULL ? result : unwanted;
    answer->room = 0; /* the receipt must not depend on the memory of this node */
    enum err error = txn_apply(kv, c->body, answer, refusal);
    if (error == OK && (*refusal == ERR_NOT_A_NUMBER || *refusal == ERR_NUMBER_OVERFLOW)) {
        enum outcome outcome = *refusal == ERR_NOT_A_NUMBER ? OUTCOME_NOT_A_NUMBER : OUTCOME_OVERFLOW;
        record(kv, &c->receipt, outcome, TXN_NONE, &(struct result){.revision = kv->present});
    } else if (error == OK && *refusal == OK && answer->response_count > 0) {
        record(kv, &c->receipt, answer->succeeded ? OUTCOME_SUCCESS : OUTCOME_FAILURE, answer->responses[0].kind,
               answer->responses[0].result);
    }
    result_free(&unwanted);
    return error;
}

void receipts_add_delete(struct kv *kv, const struct receipt_name *name, int64_t revision, int64_t count)
{
    if (find(&kv->receipts, name) == NULL) { /* a transfer may have brought it while the group was prepared */
        record(kv, name, OUTCOME_SUCCESS, TXN_DELETE_RANGE, &(struct result){.revision = revision, .count = count});
    }
}

uint64_t kv_receipt_count(const struct kv *kv)
{
    return kv->receipts.count;
}

/* ---- time --------------------------------------------------------------------------------------------- */

struct cutoff {
    uint64_t number, time_us;
};

static struct view cutoffs_of(const struct kv *kv)
{
    struct view cutoffs = {0};
    (void)kv_system_get(kv, view_of_text(KV_RECEIPT_CUTOFFS_ROW), &cutoffs);
    return cutoffs;
}

static struct cutoff cutoff_at(struct view cutoffs, size_t at)
{
    ASSERT(at < cutoffs.size / CUTOFF_BYTES);
    struct reader in = {.data = cutoffs.data + at * CUTOFF_BYTES, .size = CUTOFF_BYTES};
    struct cutoff cutoff;
    cutoff.number = reader_u64(&in);
    cutoff.time_us = reader_u64(&in);
    return cutoff;
}

void receipts_age(struct kv *kv)
{
    struct receipts *t = &kv->receipts;
    uint64_t now_us = kv->cluster_time_us;
    if (t->count == 0 || now_us < t->cutoff_us + CUTOFF_EVERY_US) {
        return;
    }
    struct view cutoffs = cutoffs_of(kv);
    size_t count = cutoffs.size / CUTOFF_BYTES;
    size_t old = 0;
    while (old < count && cutoff_at(cutoffs, old).time_us + KEEP_US <= now_us) {
        old++;
    }
    uint64_t last_old = old > 0 ? cutoff_at(cutoffs, old - 1).number : 0;
    for (size_t i = 0; i < EXPIRED_MAX && t->count > 0 && t->items[t->first]->number <= last_old; i++) {
        remove_oldest(kv);
    }
    /* The newest of the old cutoffs stays, because some of its receipts may be left. */
    struct buffer next = {0};
    size_t dropped = old > 0 ? (old - 1) * CUTOFF_BYTES : 0;
    if (count > 0) {
        buffer_append(&next, cutoffs.data + dropped, cutoffs.size - dropped);
    }
    buffer_u64(&next, t->last_number);
    buffer_u64(&next, now_us);
    system_put(kv, view_of_text(KV_RECEIPT_CUTOFFS_ROW), view_of(next.data, next.size));
    buffer_free(&next);
    t->cutoff_us = now_us;
}

/* ---- transfers ---------------------------------------------------------------------------------------- */

uint64_t receipts_newest(const struct kv *kv)
{
    return kv->receipts.count > 0 ? kv->receipts.last_number : 0;
}

/* How many receipts have a number up to this one. */
static size_t count_through(const struct receipts *t, uint64_t number)
{
    size_t low = 0;
    size_t high = t->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (t->items[t->first + middle]->number <= number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void receipts_export(const struct kv *kv, struct transfer_step *s, struct buffer *rows)
{
    const struct receipts *t = &kv->receipts;
    size_t at = count_through(t, s->after);
    size_t end = MIN(at + EXPORTED_MAX, t->count);
    s->through = s->after;
    for (; at < end; at++) {
        const struct receipt *r = t->items[t->first + at];
        ASSERT(r->number > s->through);
        buffer_view(rows, bytes_of(r));
        s->through = r->number;
    }
    if (end == t->count) {
        s->through = MAX(t->last_number, s->through); /* also if the last ones have been removed meanwhile */
    }
}

enum err receipts_import(struct kv *kv, struct view rows)
{
    for (struct reader in = {.data = rows.data, .size = rows.size}; in.size > 0;) {
        if (reader_view(&in).size < RECEIPT_BYTES || in.failed) {
            return ERR_MALFORMED;
        }
    }
    for (struct reader in = {.data = rows.data, .size = rows.size}; in.size > 0;) {
        struct view encoded = reader_view(&in);
        const struct receipt_name name = name_in(encoded);
        if (find(&kv->receipts, &name) == NULL) {
            add(kv, encoded);
        }
    }
    return OK;
}

/* ---- the whole ---------------------------------------------------------------------------------------- */

enum err receipts_load_row(struct kv *kv, struct view row_name, struct view value)
{
    struct receipts *t = &kv->receipts;
    uint64_t number = 0;
    ASSERT(row_name.size >= PREFIX_BYTES);
    bool named = system_number(view_of(row_name.data + PREFIX_BYTES, row_name.size - PREFIX_BYTES), &number);
    if (!named || number <= t->last_number || value.size < RECEIPT_BYTES) {
        return ERR_CORRUPT;
    }
    append(t, number, value);
    return OK;
}

enum err receipts_load(struct kv *kv)
{
    struct view cutoffs = cutoffs_of(kv);
    if (cutoffs.size % CUTOFF_BYTES != 0) {
        return ERR_CORRUPT;
    }
    if (cutoffs.size > 0) {
        struct cutoff newest = cutoff_at(cutoffs, cutoffs.size / CUTOFF_BYTES - 1);
        kv->receipts.last_number = MAX(newest.number, kv->receipts.last_number);
        kv->receipts.cutoff_us = newest.time_us;
    }
    return OK;
}

void receipts_free(struct kv *kv)
{
    hash_table_free(&kv->receipts.by_name, mem_free);
    mem_free(kv->receipts.items);
    kv->receipts = (struct receipts){0};
}

void receipts_hash(const struct kv *kv, struct buffer *out)
{
    const struct receipts *t = &kv->receipts;
    for (size_t i = t->first; i < t->first + t->count; i++) {
        buffer_u64(out, t->items[i]->number);
        buffer_view(out, bytes_of(t->items[i]));
    }
}
