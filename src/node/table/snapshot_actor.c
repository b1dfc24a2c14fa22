/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_actor.c: the handlers of the snapshot actor, and hashes of kv.db. snapshot_actor.h has the messages.
 *
 * The actor has its own database connections, and works in slices, so neither the writer nor the state machine waits
 * for it. An error ends only the hash that it concerns. If it was corruption, a scan of kv.db follows at once.
 */
#include "snapshot_actor.h"
#include "node/request/answers.h"

#include "config.h"
#include "snapshot_incoming.h"
#include "snapshot_outgoing.h"
#include "table_scan.h"

#include <string.h>

#define HASHES_MAX          64 /* that wait; further requests are refused */
#define HASH_ROWS_PER_SLICE 1000

struct snapshot_actor {
    char data_dir[PATH_TEXT_MAX + 1];
    uint64_t generation;
    bool lacks_table; /* that generation is damaged */
    const struct node_actors *links;

    struct kv_hasher *hasher; /* open during a hash */
    bool hashing;             /* the first request in `hashes` is being worked on */
    struct snapshot_request *hashes[HASHES_MAX];
    size_t hash_count;

    struct table_scan scan;
    struct snapshot_incoming incoming;
    struct snapshot_outgoing *outgoing;
};

/* ---- hashes --------------------------------------------------------------------------------------- */

static void hash_answer(struct snapshot_actor *a, const struct snapshot_request *request, struct client_snapshot *m)
{
    if (request->member != 0) {
        m->base.kind = RAFT_HASHED;
        ACTOR_SEND(a->links->raft, m);
    } else {
        answer_send(a->links, m->number, &m->base);
    }
}

static void hash_done(struct snapshot_actor *a, enum err error)
{
    struct snapshot_request *request = a->hashes[0];
    a->hash_count--;
    memmove(&a->hashes[0], &a->hashes[1], a->hash_count * sizeof(a->hashes[0]));
    a->hashing = false;
    struct client_snapshot *m = answer_snapshot_new(request->number, error);
    m->revision = request->revision;
    if (error == OK) {
        kv_hasher_result(a->hasher, &m->hash);
    }
    kv_hasher_close(&a->hasher);
    if (error == ERR_CORRUPT) {
        table_scan_hurry(&a->scan);
    }
    hash_answer(a, request, m);
    MSG_FREE(request);
}

static enum err hash_begin(struct snapshot_actor *a)
{
    struct problem problem = {""};
    enum err error = kv_hasher_open(a->data_dir, a->links->group, a->generation, &a->hasher, &problem);
    if (error != OK) {
        log_event(LOG_WARNING, "kv.db cannot be hashed", "reason=\"%s\"", problem.text);
        return error;
    }
    error =
        kv_hasher_begin(a->hasher, a->hashes[0]->hash_revision, a->hashes[0]->at_watermark, a->hashes[0]->hash_form);
    a->hashing = error == OK;
    return error;
}

static void hash_work(struct snapshot_actor *a)
{
    bool done = false;
    enum err error = a->hashing ? OK : hash_begin(a);
    if (error == OK) {
        error = kv_hasher_step(a->hasher, HASH_ROWS_PER_SLICE, &done);
    }
    if (error != OK || done) {
        hash_done(a, error);
    }
}

/* The hash that is being computed is finished anyway. The client actor drops its answer. */
static void hash_cancel(struct snapshot_actor *a, uint64_t number)
{
    for (size_t i = a->hashing ? 1 : 0; i < a->hash_count; i++) {
        if (a->hashes[i]->number == number) {
            MSG_FREE(a->hashes[i]);
            a->hash_count--;
            memmove(&a->hashes[i], &a->hashes[i + 1], (a->hash_count - i) * sizeof(a->hashes[0]));
            return;
        }
    }
}

/* ---- handlers ------------------------------------------------------------------------------------- */

static void started(void *self, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    a->incoming.group = a->links->group;
    snapshot_outgoing_remove_unused(a->outgoing);
    actor_set_deadline(actor_self(), now_us); /* for the first scan */
}

static void take_request(struct snapshot_actor *a, struct snapshot_request *request)
{
    if (!request->snapshot && a->hash_count < HASHES_MAX) {
        a->hashes[a->hash_count++] = request;
        return;
    }
    if (request->snapshot) {
        snapshot_outgoing_on_request(a->outgoing, request);
    } else {
        hash_answer(a, request, answer_snapshot_new(request->number, ERR_OVERLOAD));
    }
    MSG_FREE(request);
}

static void take_rates(struct snapshot_actor *a, const struct config *config, uint64_t now_us)
{
    snapshot_outgoing_set_rate(a->outgoing, config->raft.snapshot_bytes_per_second);
    table_scan_set_pace(&a->scan, config, now_us);
}

/* A received snapshot is the table now. Copies that were begun continue to read the old one. */
static void change_table(struct snapshot_actor *a, uint64_t generation)
{
    a->generation = generation;
    snapshot_incoming_installed(&a->incoming);
    table_scan_drop(&a->scan);
    a->lacks_table = false;
    if (a->hashing) {
        hash_done(a, ERR_LEADER_CHANGED);
    }
    enum err error = kv_generations_clean(a->data_dir, a->links->group, generation);
    if (error != OK) { /* the next start removes them */
        log_event(LOG_WARNING, "old kv.db file not removed", "generation=%" PRIu64 " error=\"%s\"", generation,
                  err_text(error));
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    switch ((enum snapshot_kind)m->kind) {
    case SNAPSHOT_BEGIN:
        take_request(a, (struct snapshot_request *)m);
        return;
    case SNAPSHOT_FROZEN:
        snapshot_outgoing_on_frozen(a->outgoing, (const struct snapshot_frozen *)m);
        break;
    case SNAPSHOT_ACK:
        snapshot_outgoing_on_ack(a->outgoing, (const struct snapshot_ack *)m, now_us);
        break;
    case SNAPSHOT_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        metrics->open_reads += a->hashing ? 1 : 0;
        node_metrics_pass_on(&metrics);
        return;
    }
    case SNAPSHOT_FILL:
        snapshot_outgoing_on_fill(a->outgoing, (const struct snapshot_fill *)m);
        break;
    case SNAPSHOT_RELOAD:
        take_rates(a, &((const struct reloaded *)m)->config, now_us);
        break;
    case SNAPSHOT_SCAN:
        table_scan_hurry(&a->scan);
        break;
    case SNAPSHOT_GO:
        snapshot_outgoing_on_go(a->outgoing, (const struct snapshot_go *)m);
        break;
    case SNAPSHOT_STOP:
        snapshot_outgoing_cancel(a->outgoing, 0, ((const struct snapshot_go *)m)->member);
        break;
    case SNAPSHOT_CHUNK: {
        struct snapshot_chunk *chunk = (struct snapshot_chunk *)m;
        snapshot_incoming_chunk(&a->incoming, a->data_dir, a->generation, a->links->raft, &chunk);
        return;
    }
    case SNAPSHOT_DISCARD:
        snapshot_incoming_discard(&a->incoming, a->data_dir);
        break;
    case SNAPSHOT_ABANDON:
        if (!a->incoming.complete) { /* otherwise raft decides when it hears of the file */
            snapshot_incoming_discard(&a->incoming, a->data_dir);
        }
        break;
    case SNAPSHOT_INSTALL:
        change_table(a, ((const struct raft_index *)m)->index);
        m->kind = RAFT_INSTALLED; /* this node can receive another snapshot now */
        actor_send_base(a->links->raft, &m);
        return;
    case SNAPSHOT_CANCEL: {
        uint64_t number = ((const struct snapshot_ack *)m)->number;
        snapshot_outgoing_cancel(a->outgoing, number, 0);
        hash_cancel(a, number);
        break;
    }
    }
    msg_free_base(&m);
}

static void flush(void *self, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    if (a->hash_count > 0) {
        hash_work(a);
    }
    uint64_t at_us = snapshot_outgoing_work(a->outgoing, now_us);
    if (!a->lacks_table) {
        at_us = MIN(table_scan_work(&a->scan, a->data_dir, a->generation, now_us), at_us);
    }
    actor_set_deadline(actor_self(), a->hash_count > 0 ? now_us : at_us);
}

/* The runner calls flush next, which does the next slice. */
static void expired(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
}

static void stop(void *self, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    UNUSED(now_us);
    snapshot_outgoing_remove_unused(a->outgoing);
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct snapshot_actor *a = self;
    for (size_t i = 0; i < a->hash_count; i++) {
        MSG_FREE(a->hashes[i]);
    }
    snapshot_outgoing_destroy(a->outgoing);
    kv_hasher_close(&a->hasher);
    kv_incoming_close(&a->incoming.file);
    table_scan_drop(&a->scan);
    mem_free(a);
}

static const struct actor_ops snapshot_actor_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .stop = stop,
    .destroy = destroy,
};

struct actor *snapshot_actor_create(const struct config *config, const struct kv_meta *meta,
                                    const struct node_actors *actors)
{
    struct snapshot_actor *a = mem_zalloc(sizeof(*a));
    memcpy(a->data_dir, config->data_dir, sizeof(a->data_dir));
    a->links = actors;
    a->generation = meta->generation;
    a->lacks_table = meta->damaged;
    a->scan.links = actors;
    a->outgoing = snapshot_outgoing_create(actors, a->data_dir, &a->scan);
    take_rates(a, config, 0);
    /* The name "copy" is a label in /metrics, so it must not change. */
    return group_actor_create(actors, GROUP_SNAPSHOT, &snapshot_actor_ops, a, "copy");
}
