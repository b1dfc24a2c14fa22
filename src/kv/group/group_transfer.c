/* SPDX-License-Identifier: Apache-2.0 */
/* group_transfer.c: see group_transfer.h. */
#include "group_transfer.h"

#include "group_lease.h"
#include "group_ledger.h"
#include "kv/digest.h"
#include "kv/write/large_delete.h"

/* After so many bytes of a load, the next entry waits until kv.db has them. Nothing else slows a load down, and rows
 * that wait for a flush need disk space in raft.db and in a larger write-ahead log. */
#define LOAD_FLUSH_BYTES (UINT64_C(2) << 20)

enum err group_transfer_load(struct kv *kv)
{
    struct view row;
    bool found = kv_system_get(kv, view_of_text(KV_TRANSFER_ROW), &row);
    return !found || transfer_state_decode(row, &kv->transfer) == OK ? OK : ERR_CORRUPT;
}

static void save(struct kv *kv, struct result *result)
{
    struct buffer row = {0};
    transfer_state_encode(&kv->transfer, &row);
    system_put(kv, view_of_text(KV_TRANSFER_ROW), view_of(row.data, row.size));
    if (result != NULL) {
        result_set_message(result, view_of(row.data, row.size));
        result->newest_receipt = receipts_newest(kv);
    }
    buffer_free(&row);
    enum err error = group_transfer_load(kv);
    ASSERT(error == OK); /* it was just encoded */
}

/* ---- compaction -------------------------------------------------------------------------------------- */

bool group_transfer_defers(struct kv *kv, int64_t compact_revision)
{
    if (kv->transfer.role == TRANSFER_OVER) {
        return false;
    }
    kv->transfer.wanted_compaction = compact_revision;
    save(kv, NULL);
    return true;
}

int64_t group_transfer_compacted(const struct kv *kv)
{
    return MAX(kv->transfer.wanted_compaction, kv->compact_revision);
}

static void compact(struct kv *kv, int64_t revision)
{
    kv->compact_revision = MAX(revision, kv->compact_revision);
    kv->revision = MAX(revision, kv->revision);
}

/* ---- steps ------------------------------------------------------------------------------------------- */

static bool is_same_bound(struct view end, struct view beginning)
{
    return end.size > 0 && view_equal(end, beginning);
}

/* Whether the keys of the group are still one range after the transfer. */
static bool fits(const struct kv *kv, const struct transfer_step *s)
{
    const struct kv_served have = kv_served(kv);
    if (s->kind == TRANSFER_EXPECT) {
        return have.none || is_same_bound(have.to, s->from) || is_same_bound(s->to, have.from);
    }
    return have.map_version != 0 && !have.none && (view_equal(have.from, s->from) || view_equal(have.to, s->to)) &&
           partition_bounds_cover(have.from, have.to, s->from, s->to.size > 0 ? s->to : view_of("", 1));
}

/* Applies the first step of a transfer that the group sees. That can be END, which may overtake OFFER after a
 * cancellation. */
static enum err begin(struct kv *kv, const struct transfer_step *s)
{
    struct transfer_state *t = &kv->transfer;
    bool opens = s->kind == TRANSFER_EXPECT || s->kind == TRANSFER_OFFER;
    if (t->role != TRANSFER_OVER || (opens ? !fits(kv, s) : s->kind != TRANSFER_END)) {
        return ERR_INVALID;
    }
    *t = (struct transfer_state){.id = s->id, .from = s->from, .to = s->to};
    if (s->kind == TRANSFER_EXPECT) {
        t->role = TRANSFER_EXPECTS;
    } else if (s->kind == TRANSFER_OFFER) {
        t->role = TRANSFER_OFFERS;
        /*
         * The source compacts as far as the target has, because the target would never remove older rows that it
         * imports.
         */
        compact(kv, s->compact_revision);
        kv->hurried_number = kv->next_number;
    }
    t->compact_revision = kv->compact_revision;
    return OK;
}

static bool rows_are_sound(const struct transfer_state *t, const struct transfer_step *s)
{
    struct reader in = {.data = s->rows.data, .size = s->rows.size};
    struct kv_history row;
    uint64_t before = s->after;
    while (transfer_row_decode(&in, &row)) {
        if (row.change <= before || row.key.size == 0 ||
            !partition_bounds_cover(t->from, t->to, row.key, view_of(NULL, 0))) {
            return false;
        }
        before = row.change;
    }
    return !in.failed && before <= s->through;
}

static enum err import_rows(struct kv *kv, const struct transfer_step *s)
{
    struct transfer_state *t = &kv->transfer;
    struct reader in = {.data = s->rows.data, .size = s->rows.size};
    struct kv_history row;
    if (t->role != TRANSFER_EXPECTS || s->after != t->imported) {
        return OK;
    }
    if (!rows_are_sound(t, s)) {
        return ERR_MALFORMED;
    }
    const uint64_t bytes_before = t->bytes;
    while (transfer_row_decode(&in, &row)) {
        /* The depth only decides how far later rows jump back, so it may begin again. */
        const struct kv_current newest = {.key = row.key,
                                          .change = row.change,
                                          .create_revision = row.create_revision,
                                          .version = row.version,
                                          .lease = row.lease,
                                          .depth = 1,
                                          .deleted = row.deleted};
        kv_batch_add_history(kv->open, &row);
        digest_row(kv, &row);
        kv_batch_add_current(kv->open, &newest);
        t->rows++;
        t->bytes += row.key.size + row.value.size;
    }
    t->imported = s->through;
    kv->hurried_number = kv->next_number; /* so that the switch waits for a small batch */
    if (t->id == TRANSFER_LOAD_ID && t->bytes / LOAD_FLUSH_BYTES != bytes_before / LOAD_FLUSH_BYTES) {
        kv->awaited_number = kv->next_number;
    }
    if (s->last) {
        t->role = TRANSFER_HAS_ALL;
        kv->awaited_number = kv->next_number;
        group_ledger_move(kv, change_revision(t->imported));
    }
    return OK;
}

static enum err give(struct kv *kv, const struct transfer_step *s)
{
    struct transfer_state *t = &kv->transfer;
    struct kv_served next = kv_served(kv);
    enum err error = large_deletes_finish(kv);
    next.map_version = s->map_version;
    next.none = view_equal(next.from, t->from) && view_equal(next.to, t->to);
    if (view_equal(next.from, t->from)) {
        next.from = t->to;
    } else {
        next.to = t->from;
    }
    ranges_set(kv, &next);
    group_lease_give(kv);
    group_ledger_move(kv, kv->revision);
    t->role = TRANSFER_GAVE;
    t->given_revision = kv->revision = ++kv->present;
    kv->hurried_number = kv->next_number;
    return error;
}

static bool is_adopted(void *context, const struct overlay_node *node)
{
    const struct transfer_state *t = context;
    return partition_bounds_cover(t->from, t->to, overlay_key(node), view_of(NULL, 0));
}

static enum err adopt(struct kv *kv, const struct transfer_step *s)
{
    struct transfer_state *t = &kv->transfer;
    struct kv_served next = kv_served(kv);
    const struct view zero = view_of("", 1);
    struct view first = t->from.size > 0 ? t->from : zero;
    struct view end = t->to.size > 0 ? t->to : zero;
    bool above = is_same_bound(next.to, t->from);
    next.from = next.none || !above ? t->from : next.from;
    next.to = next.none || above ? t->to : next.to;
    next.none = false;
    next.map_version = s->map_version;
    ranges_set(kv, &next);
    compact(kv, s->compact_revision);
    kv->revision = ++kv->present;
    t->role = TRANSFER_ADOPTED;

    /* The caches may have old states of these keys, from an earlier time in this group. */
    overlay_forget_clean(&kv->overlay, is_adopted, t);
    key_counts_forget(&kv->counts, first, t->to.size > 0 ? t->to : view_of(NULL, 0));
    if (kv->events_wanted) { /* watchers find their history only in kv.db */
        struct unrecorded *u = &kv->unrecorded;
        u->any = true;
        u->start.size = u->end.size = 0;
        buffer_append(&u->start, first.data, first.size);
        buffer_append(&u->end, end.data, end.size);
    }
    return group_lease_adopt(kv, t->from, t->to);
}

static void finish(struct kv *kv)
{
    kv->transfer.role = TRANSFER_OVER;
    compact(kv, kv->transfer.wanted_compaction);
}

static void drop(struct kv *kv, const struct transfer_step *s)
{
    struct transfer_state *t = &kv->transfer;
    struct kv_dropped *d = &kv->open->dropped;
    bool foreign = t->role == TRANSFER_GAVE || t->role == TRANSFER_EXPECTS || t->role == TRANSFER_DROPS;
    if (!foreign || s->after != t->dropped || s->through <= s->after) {
        return;
    }
    if (d->through == 0) {
        *d = (struct kv_dropped){.from = bytes_copy(t->from), .to = bytes_copy(t->to), .after = s->after};
    }
    d->through = t->dropped = s->through;
    t->role = TRANSFER_DROPS;
    kv_reads_note_drop(kv);
    kv->hurried_number = kv->next_number;
    if (s->last && s->through >= t->imported) { /* a late IMPORT may have come since the window was read */
        finish(kv);
        kv->awaited_number = kv->next_number; /* the next transfer may bring the same keys back */
    }
}

static enum err end(struct kv *kv)
{
    if (kv->ranges.none && two_phase_open_count(kv->two_phase) > 0) {
        return ERR_OVERLOAD; /* the group is about to end, but still holds decisions that others need (trap P32) */
    }
    finish(kv);
    return OK;
}

static bool is_import(const struct transfer_step *s)
{
    return s->kind == TRANSFER_IMPORT || s->kind == TRANSFER_IMPORT_RECEIPTS;
}

enum err group_transfer_apply(struct kv *kv, struct view encoded, struct result *result, enum err *refusal)
{
    const struct transfer_state *t = &kv->transfer;
    struct transfer_step s;
    enum err error = OK;
    if (transfer_step_decode(encoded, &s) != OK || !kv->at || (s.kind > TRANSFER_END && !is_import(&s)) ||
        s.compact_revision > kv->present) {
        *refusal = ERR_MALFORMED;
    } else if (s.id < t->id || (kv->closure.is_forced && s.kind != TRANSFER_DROP)) {
        /* A survivor may lack earlier steps. A late END would make it give up rows that RECOVERY_FIT must adopt. */
        *refusal = ERR_ABORTED;
    } else if (!is_import(&s) && kv_prepared(kv) != 0) {
        *refusal = ERR_PREPARED;
    } else if (s.id > t->id) {
        *refusal = begin(kv, &s);
    } else if (s.kind == TRANSFER_IMPORT) {
        *refusal = import_rows(kv, &s);
    } else if (s.kind == TRANSFER_IMPORT_RECEIPTS && (t->role == TRANSFER_EXPECTS || t->role == TRANSFER_HAS_ALL)) {
        *refusal = receipts_import(kv, s.rows);
    } else if (s.kind == TRANSFER_GIVE && t->role == TRANSFER_OFFERS) {
        error = give(kv, &s);
    } else if (s.kind == TRANSFER_ADOPT && t->role == TRANSFER_HAS_ALL) {
        error = adopt(kv, &s);
    } else if (s.kind == TRANSFER_DROP) {
        drop(kv, &s);
    } else if (s.kind == TRANSFER_END) {
        *refusal = end(kv);
    }
    if (*refusal == OK) {
        wait_queues_clear(&kv->wait_queues);
        save(kv, result);
    }
    return error;
}

/* ---- recovery ---------------------------------------------------------------------------------------- */

bool group_transfer_holds_rows(const struct kv *kv)
{
    return kv->transfer.role == TRANSFER_HAS_ALL || kv->transfer.role == TRANSFER_GAVE;
}

int64_t group_transfer_horizon(const struct kv *kv)
{
    bool has_imported = kv->transfer.role == TRANSFER_HAS_ALL;
    return has_imported ? MAX(change_revision(kv->transfer.imported), kv->revision) : kv->revision;
}

static bool covers(struct view from, struct view to, struct view inner_from, struct view inner_to)
{
    return partition_bounds_cover(from, to, inner_from, inner_to.size > 0 ? inner_to : view_of("", 1));
}

/* Gives up the served keys on one side of the wanted ones, as if it had taken part in their transfer. */
static enum err give_surplus(struct kv *kv, const struct recovery_step *wanted, const struct transfer_step *step)
{
    const struct kv_served have = kv_served(kv);
    struct transfer_state surplus = {.id = kv->transfer.id, .role = TRANSFER_OFFERS, .from = have.from, .to = have.to};
    if (!wanted->flag && view_equal(have.from, wanted->from)) {
        surplus.from = wanted->to;
    } else if (!wanted->flag) {
        surplus.to = wanted->from;
    }
    kv->transfer = surplus;
    save(kv, NULL); /* copies the bounds */
    return give(kv, step);
}

enum err group_transfer_fit(struct kv *kv, const struct recovery_step *wanted, uint64_t map_version, enum err *refusal)
{
    struct transfer_state *t = &kv->transfer;
    const struct kv_served have = kv_served(kv);
    const struct transfer_step step = {.map_version = map_version, .compact_revision = wanted->revision};
    bool lacks_keys = !wanted->flag && (have.none || !covers(have.from, have.to, wanted->from, wanted->to));
    bool has_surplus = !have.none && (wanted->flag || !covers(wanted->from, wanted->to, have.from, have.to));
    bool may_change = have.map_version < map_version;
    enum err error = OK;
    if (t->id > map_version) { /* group 0 has lost versions of its map, and the next transfer needs a higher id */
        *refusal = ERR_ABORTED;
        return OK;
    }
    t->id = map_version; /* late steps of the interrupted transfer are refused */
    if (t->role == TRANSFER_OFFERS || t->role == TRANSFER_ADOPTED) {
        finish(kv);
    }
    if (lacks_keys && !group_transfer_holds_rows(kv)) {
        *refusal = ERR_INVALID;
    } else if (lacks_keys && t->role == TRANSFER_GAVE) {
        t->role = TRANSFER_HAS_ALL;
        kv->awaited_number = kv->next_number; /* ADOPT reads the leases of the keys from kv.db */
    } else if (!lacks_keys && t->role != TRANSFER_OVER) {
        t->role = TRANSFER_DROPS;
    } else if ((lacks_keys || has_surplus) && !may_change) {
        *refusal = ERR_ABORTED;
    } else if (lacks_keys) {
        error = adopt(kv, &step);
    } else if (has_surplus) {
        error = give_surplus(kv, wanted, &step);
    }
    wait_queues_clear(&kv->wait_queues);
    save(kv, NULL);
    return error;
}
