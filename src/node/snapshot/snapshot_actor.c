/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_actor.c: the handlers of the snapshot actor. snapshot_actor.h has the messages.
 *
 * The actor has its own database connections, and works in slices, so neither the writer nor the state machine waits
 * for it.
 */
#include "snapshot_actor.h"

#include "config.h"
#include "snapshot_incoming.h"
#include "snapshot_outgoing.h"
#include "table_hash.h"
#include "table_scan.h"

#include <string.h>

struct snapshot_actor {
    char data_dir[PATH_TEXT_MAX + 1];
    uint64_t generation;
    bool lacks_table; /* that generation is damaged */
    const struct node_actors *links;

    struct table_hash hash;
    struct table_scan scan;
    struct snapshot_incoming incoming;
    struct snapshot_outgoing *outgoing;
};

static void started(void *self, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    a->incoming.group = a->links->group;
    snapshot_outgoing_remove_unused(a->outgoing);
    snapshot_slot_remove_unused(&a->hash.slot);
    snapshot_slot_remove_unused(&a->scan.slot);
    actor_set_deadline(actor_self(), now_us); /* for the first scan */
}

static void take_request(struct snapshot_actor *a, struct snapshot_request *request)
{
    if (!request->snapshot) {
        table_hash_on_request(&a->hash, request);
        return;
    }
    snapshot_outgoing_on_request(a->outgoing, request);
    MSG_FREE(request);
}

static void on_frozen(struct snapshot_actor *a, const struct snapshot_frozen *m)
{
    if (m->frozen.slot == KV_HASH_SLOT) {
        table_hash_on_frozen(&a->hash, m);
    } else if (m->frozen.slot == KV_SCRUB_SLOT) {
        table_scan_on_frozen(&a->scan, m, a->generation);
    } else {
        snapshot_outgoing_on_frozen(a->outgoing, m);
    }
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
    table_hash_on_install(&a->hash);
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
        on_frozen(a, (const struct snapshot_frozen *)m);
        break;
    case SNAPSHOT_ACK:
        snapshot_outgoing_on_ack(a->outgoing, (const struct snapshot_ack *)m, now_us);
        break;
    case SNAPSHOT_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        metrics->open_reads += a->hash.hasher != NULL ? 1 : 0;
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
        table_hash_cancel(&a->hash, number);
        break;
    }
    }
    msg_free_base(&m);
}

static void flush(void *self, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    uint64_t hash_at_us = table_hash_work(&a->hash, now_us);
    uint64_t at_us = snapshot_outgoing_work(a->outgoing, now_us);
    if (!a->lacks_table) {
        at_us = MIN(table_scan_work(&a->scan, a->generation, now_us), at_us);
    }
    actor_set_deadline(actor_self(), MIN(hash_at_us, at_us));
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
    snapshot_outgoing_stop(a->outgoing);
    snapshot_outgoing_remove_unused(a->outgoing);
    snapshot_slot_remove_unused(&a->hash.slot);
    table_scan_stop(&a->scan);
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct snapshot_actor *a = self;
    table_hash_free(&a->hash);
    snapshot_outgoing_destroy(a->outgoing);
    kv_incoming_close(&a->incoming.file);
    table_scan_free(&a->scan);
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
    a->hash.slot = (struct snapshot_slot){.links = actors, .data_dir = a->data_dir, .number = KV_HASH_SLOT};
    a->scan.slot = (struct snapshot_slot){.links = actors, .data_dir = a->data_dir, .number = KV_SCRUB_SLOT};
    a->hash.scan = &a->scan;
    a->outgoing = snapshot_outgoing_create(actors, a->data_dir, &a->scan);
    take_rates(a, config, 0);
    /* The name "copy" is a label in /metrics, so it must not change. */
    return group_actor_create(actors, GROUP_SNAPSHOT, &snapshot_actor_ops, a, "copy");
}
