/* SPDX-License-Identifier: Apache-2.0 */
/* table_hash.c: see table_hash.h. */
#include "table_hash.h"

#include "base/pacer.h"
#include "kv_check.h"
#include "node/request/answers.h"

#include <string.h>

#define HASH_PACED_PERCENT 20 /* a paced hash takes this share of the time */

static void respond(const struct table_hash *h, const struct snapshot_request *request, struct client_snapshot *m)
{
    if (request->member != 0) {
        m->base.kind = RAFT_HASHED;
        ACTOR_SEND(h->slot.links->raft, m);
    } else {
        answer_send(h->slot.links, m->number, &m->base);
    }
}

static void remove_request(struct table_hash *h, size_t at)
{
    ASSERT(at < h->count);
    MSG_FREE(h->requests[at]);
    h->count--;
    memmove(&h->requests[at], &h->requests[at + 1], (h->count - at) * sizeof(h->requests[0]));
}

static void finish(struct table_hash *h, enum err error)
{
    struct client_snapshot *m = answer_snapshot_new(h->requests[0]->number, error);
    m->revision = h->requests[0]->revision;
    if (error == OK) {
        kv_hasher_result(h->hasher, &m->hash);
    }
    kv_hasher_close(&h->hasher);
    snapshot_slot_end(&h->slot);
    if (error == ERR_CORRUPT) {
        table_scan_hurry(h->scan);
    }
    respond(h, h->requests[0], m);
    remove_request(h, 0);
}

void table_hash_on_request(struct table_hash *h, struct snapshot_request *request)
{
    if (h->count == HASHES_MAX) {
        respond(h, request, answer_snapshot_new(request->number, ERR_OVERLOAD));
        MSG_FREE(request);
        return;
    }
    h->requests[h->count++] = request;
}

static enum err open_hasher(struct table_hash *h, const struct snapshot_frozen *m)
{
    if (snapshot_slot_frozen(&h->slot, m) == OK) {
        h->hasher = kv_hasher_of_snapshot(h->slot.snapshot);
        return OK;
    }
    struct problem problem = {""};
    enum err error = kv_hasher_open(h->slot.data_dir, m->frozen.group, m->frozen.generation, &h->hasher, &problem);
    if (error != OK) {
        log_event(LOG_WARNING, "kv.db cannot be hashed", "reason=\"%s\"", problem.text);
    }
    return error;
}

void table_hash_on_frozen(struct table_hash *h, const struct snapshot_frozen *m)
{
    ASSERT(h->count > 0 && h->hasher == NULL);
    const struct snapshot_request *request = h->requests[0];
    enum err error = open_hasher(h, m);
    if (error == OK && m->frozen.generation == KV_GENERATION_EMPTY) { /* it stands in for a corrupt table */
        error = ERR_CORRUPT;
    }
    if (error == OK) {
        error = kv_hasher_begin(h->hasher, request->hash_revision, request->at_watermark, request->hash_form);
    }
    h->is_paced = request->member != 0 && h->slot.snapshot != NULL;
    h->next_us = 0;
    if (error != OK) {
        finish(h, error);
    }
}

void table_hash_cancel(struct table_hash *h, uint64_t number)
{
    bool has_begun = h->hasher != NULL || h->slot.state == SLOT_FREEZING;
    for (size_t i = has_begun ? 1 : 0; i < h->count; i++) {
        if (h->requests[i]->number == number) {
            remove_request(h, i);
            return;
        }
    }
}

void table_hash_on_install(struct table_hash *h)
{
    if (h->hasher != NULL) {
        finish(h, ERR_LEADER_CHANGED);
    }
}

/* A fast scan means that an operator runs `check`, which also waits for the members' hashes. */
static uint64_t hash_slice(struct table_hash *h, uint64_t now_us)
{
    h->is_paced = h->is_paced && h->count == 1 && !h->scan->fast;
    if (h->is_paced && now_us < h->next_us) {
        return h->next_us;
    }
    bool done = false;
    uint64_t begun_us = actor_stopwatch_us();
    enum err error = kv_hasher_step(h->hasher, &done);
    h->next_us = now_us + pacer_cycle_us(actor_stopwatch_us() - begun_us, HASH_PACED_PERCENT);
    if (error != OK || done) {
        finish(h, error);
    }
    return now_us;
}

uint64_t table_hash_work(struct table_hash *h, uint64_t now_us)
{
    if (h->hasher != NULL) {
        return hash_slice(h, now_us);
    }
    if (h->slot.state == SLOT_REMOVING) {
        snapshot_slot_shrink(&h->slot);
        return now_us;
    }
    if (h->slot.state == SLOT_FREE && h->count > 0) {
        snapshot_slot_begin(&h->slot, 0, now_us);
    }
    return UINT64_MAX;
}

void table_hash_free(struct table_hash *h)
{
    while (h->count > 0) {
        remove_request(h, h->count - 1);
    }
    kv_hasher_close(&h->hasher);
    snapshot_slot_close(&h->slot);
}
