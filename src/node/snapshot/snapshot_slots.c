/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_slots.c: see snapshot_slots.h. */
#include "snapshot_slots.h"

#include "api/rpc/rpc_backup.h"
#include "kv_check.h"
#include "node/request/answers.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define VERIFY_SLICES_MAX 32 /* in one round: twice what a receiver gets, so that the verification keeps up */
#else                        /* the simulator: many rounds */
#define VERIFY_SLICES_MAX 1
#endif

static void tell_flush(const struct snapshot_slot *s, enum flush_kind kind)
{
    struct snapshot_frozen *m = MSG_NEW(struct snapshot_frozen, kind, NULL);
    m->frozen.slot = s->number;
    ACTOR_SEND(s->links->flush, m);
}

void snapshot_slot_begin(struct snapshot_slot *s, uint64_t fill_id, uint64_t now_us)
{
    ASSERT(s->state == SLOT_FREE);
    s->state = SLOT_FREEZING;
    s->fill_id = fill_id;
    s->begun_us = now_us;
    tell_flush(s, FLUSH_FREEZE);
}

enum err snapshot_slot_frozen(struct snapshot_slot *s, const struct snapshot_frozen *m)
{
    ASSERT(s->state == SLOT_FREEZING);
    s->state = s->fill_id != 0 ? SLOT_COPYING : SLOT_READY;
    if (m->error != OK) {
        return m->error;
    }
    if (m->frozen.generation == KV_GENERATION_EMPTY) { /* it stands in for a corrupt table */
        return ERR_CORRUPT;
    }
    struct kv_frozen frozen = m->frozen;
    frozen.is_wiped = s->is_wiped;
    enum err error = kv_snapshot_open(s->data_dir, &frozen, &s->snapshot);
    if (error != OK || s->fill_id == 0) {
        return error;
    }
    return kv_merged_begin(s->data_dir, s->number, s->snapshot, &s->merged);
}

/* taken_bytes: of the last SNAPSHOT_FILL. */
static void ask_for_fill(const struct snapshot_slot *s, uint64_t taken_bytes)
{
    struct snapshot_ack *m = MSG_NEW(struct snapshot_ack, SNAPSHOT_ACK, NULL);
    m->number = s->fill_id;
    m->bytes = taken_bytes;
    answer_send(s->links, m->number, &m->base);
}

static enum err copy_slice(struct snapshot_slot *s)
{
    bool done = false;
    enum err error = kv_merged_copy(s->merged, s->snapshot, &done);
    if (error == OK && done) {
        kv_snapshot_close(&s->snapshot);
        tell_flush(s, FLUSH_THAW);
        s->state = SLOT_FILLING;
        ask_for_fill(s, 0);
    }
    return error;
}

static enum err verify_slices(struct snapshot_slot *s, bool hurry, uint64_t now_us, bool *worked)
{
    const struct kv_snapshot_facts *facts = snapshot_slot_facts(s);
    for (int i = 0; i < VERIFY_SLICES_MAX && !facts->verified; i++) {
        if (!hurry && !kv_snapshot_verify_is_due(s->snapshot)) {
            break;
        }
        enum err error = kv_snapshot_verify(s->snapshot);
        if (error != OK) {
            return error;
        }
        *worked = true;
    }
    if (*worked && facts->verified) {
        log_event(LOG_INFO, "snapshot made",
                  "bytes=%" PRIu64 " revision=%" PRId64 " applied=%" PRIu64 " took_ms=%" PRIu64, facts->bytes,
                  facts->revision, facts->applied_index, (now_us - s->begun_us) / 1000);
    }
    return OK;
}

enum err snapshot_slot_work(struct snapshot_slot *s, bool hurry, uint64_t now_us, bool *more)
{
    *more = s->state == SLOT_COPYING || s->state == SLOT_REMOVING;
    switch (s->state) {
    case SLOT_COPYING:
        return copy_slice(s);
    case SLOT_READY:
        return verify_slices(s, hurry, now_us, more);
    case SLOT_REMOVING:
        snapshot_slot_shrink(s);
        break;
    case SLOT_FREE:
    case SLOT_FREEZING:
    case SLOT_FILLING:
        break;
    }
    return OK;
}

static enum err fill_keys(struct snapshot_slot *s, const struct snapshot_fill *m)
{
    struct result *part = result_create();
    part->revision = m->revision;
    part->partial = !m->last;
    enum err error = rpc_exported_keys_decode(bytes_view(&m->content), part);
    if (error == OK) {
        error = kv_merged_fill(s->merged, part);
    }
    result_free(&part);
    return error;
}

enum err snapshot_slot_fill(struct snapshot_slot *s, const struct snapshot_fill *m)
{
    const struct kv_merged_history history = {.revision = m->revision,
                                              .compact_revision = m->compact_revision,
                                              .rows = bytes_view(&m->content),
                                              .last = m->last};
    ASSERT(s->state == SLOT_FILLING);
    enum err error = m->has_history ? kv_merged_fill_history(s->merged, &history) : fill_keys(s, m);
    if (error == OK && m->last) {
        s->state = SLOT_READY;
    } else if (error == OK) {
        ask_for_fill(s, m->content.size);
    }
    return error;
}

const struct kv_snapshot_facts *snapshot_slot_facts(const struct snapshot_slot *s)
{
    ASSERT(s->state == SLOT_READY);
    return s->merged != NULL ? kv_merged_facts(s->merged) : kv_snapshot_facts(s->snapshot);
}

enum err snapshot_slot_read(struct snapshot_slot *s, uint64_t offset, struct bytes *out)
{
    ASSERT(s->state == SLOT_READY);
    return s->merged != NULL ? kv_merged_read(s->merged, offset, out->data, out->size)
                             : kv_snapshot_read(s->snapshot, offset, out->data, out->size);
}

void snapshot_slot_end(struct snapshot_slot *s)
{
    ASSERT(s->state != SLOT_FREEZING); /* otherwise the answer could be taken for that of the next freeze */
    snapshot_slot_close(s);
    tell_flush(s, FLUSH_THAW);
    s->state = SLOT_REMOVING;
}

void snapshot_slot_shrink(struct snapshot_slot *s)
{
    ASSERT(s->state == SLOT_REMOVING);
    if (!kv_snapshot_shrink(s->data_dir, s->links->group, s->number)) {
        snapshot_slot_remove_unused(s);
    }
}

void snapshot_slot_remove_unused(struct snapshot_slot *s)
{
    if (s->state != SLOT_FREE && s->state != SLOT_REMOVING) {
        return;
    }
    s->state = SLOT_FREE;
    enum err error = kv_snapshot_remove(s->data_dir, s->links->group, s->number);
    if (error != OK) {
        log_event(LOG_WARNING, "copy of kv.db not removed", "slot=%" PRIu32 " error=\"%s\"", s->number,
                  err_text(error));
    }
}

void snapshot_slot_close(struct snapshot_slot *s)
{
    kv_merged_close(&s->merged);
    kv_snapshot_close(&s->snapshot);
}
