/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_harness.h: a multi actor over three groups with real apply and watch actors and real files, moved by hand. The test
 * plays raft actors, flush actors and clients. A further store, the reference, has the keys of all groups, so that its
 * answers are what the multi actor must answer.
 *
 * Keys are two letters, from "aa" to "hd". Group 0 has those before "c", group 1 those before "f".
 */
#ifndef HOLDFAST_TESTS_MULTI_HARNESS_H
#define HOLDFAST_TESTS_MULTI_HARNESS_H

#include "../harness_runner.h"

#include "node/request/answers.h"
#include "node/apply/apply_actor.h"
#include "node/multi/multi_actor.h"
#include "../harness_snapshot.h"
#include "node/watch/watch_actor.h"

#include "../../store/store_test.h"

#define SECOND_US    UINT64_C(1000000)
#define MULTI_GROUPS 3
#define MULTI_KEYS   32 /* 8 first letters, 4 second ones */
#define MULTI_CLIENT 1  /* the place of the multi actor among the clients */

struct harness_group {
    char folder[TEST_PATH_MAX];
    struct node_actors actors;
    struct kv_writer *writer;
    struct kv *kv;
    struct flush_batch *sealed; /* taken from the queue, not written yet */
    uint64_t index;
    bool leaderless;      /* refuses to confirm reads */
    bool silent;          /* confirms reads later */
    struct msg **waiting; /* reads that came while it was silent */
    size_t waiting_count, waiting_capacity;
};

struct multi_harness {
    uint64_t seed, now_us;
    struct config config;
    struct actor *client, *multi;
    struct node_actors actors; /* of the multi actor */
    struct harness_group groups[MULTI_GROUPS];
    struct harness_group reference; /* only folder, writer and kv */
    int64_t revision;               /* the last one given out */
    int64_t compact_revision;
    uint64_t request;
    uint64_t map_version;
    size_t absent; /* so many of the groups do not run on the node yet */
};

static const struct kv_limits harness_limits = {.batch_changes_max = 100000,
                                                .batch_bytes_max = 64 << 20,
                                                .batch_age_us = 3600 * SECOND_US,
                                                .overlay_bytes_max = 256 << 20,
                                                .cache_bytes_max = 1 << 20};

static const char *const harness_bounds[MULTI_GROUPS + 1] = {"", "c", "f", ""};

static inline struct view harness_key(size_t key, char out[2])
{
    out[0] = (char)('a' + key / 4);
    out[1] = (char)('a' + key % 4);
    return view_of(out, 2);
}

static inline size_t harness_group_of(size_t key)
{
    return key < 8 ? 0 : key < 20 ? 1 : 2;
}

/* ---- life ------------------------------------------------------------------------------------------------- */

static inline void harness_store_open(struct harness_group *g, struct kv_reader **watch_reader)
{
    struct problem problem = {""};
    struct kv_meta meta;
    struct kv_reader *reader = NULL;
    test_folder_make(g->folder);
    CU_ASSERT_EQUAL_FATAL(kv_writer_open(g->folder, 0, 0, &g->writer, &meta, &problem), OK);
    CU_ASSERT_EQUAL_FATAL(kv_reader_open(g->folder, 0, 0, &reader, &problem), OK);
    if (watch_reader != NULL) {
        CU_ASSERT_EQUAL_FATAL(kv_reader_open(g->folder, 0, 0, watch_reader, &problem), OK);
    }
    g->kv = kv_create(&reader, &meta, &harness_limits);
}

static inline void harness_send_map(struct multi_harness *h)
{
    struct client_groups *m = client_groups_new(MULTI_GROUPS);
    m->map.version = ++h->map_version;
    m->map.next_group = MULTI_GROUPS;
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        struct partition p = {.group = (uint32_t)i};
        (void)snprintf(p.name, sizeof(p.name), "p%zu", i);
        p.from = bytes_copy(view_of_text(harness_bounds[i]));
        p.to = bytes_copy(view_of_text(harness_bounds[i + 1]));
        partition_map_add(&m->map, &p);
        bytes_free(&p.from);
        bytes_free(&p.to);
        const struct node_actors *of = &h->groups[i].actors;
        if (i + h->absent < MULTI_GROUPS) {
            m->items[m->count++] = (struct group_actors){.group = (uint32_t)i,
                                                         .raft = of->raft,
                                                         .apply = of->apply,
                                                         .watch = of->watch,
                                                         .snapshot = of->snapshot};
        }
    }
    ACTOR_SEND(h->multi, m);
}

static inline void harness_open(struct multi_harness *h, uint64_t seed)
{
    memset(h, 0, sizeof(*h));
    h->seed = seed;
    h->now_us = SECOND_US;
    h->revision = 1;
    h->config.request_timeout_ms = 7000;
    h->config.request_bytes_max = 1 << 20;
    h->config.client_bytes_in_flight_max = 64 << 20;
    h->config.raft.election_timeout_ms = 1000;
    h->config.raft.heartbeat_ms = 100;
    static const struct partition_map listed;
    h->config.partitions = &listed;
    h->config.watchers_max = 1000;
    h->config.watch.progress_interval_ms = 100000;
    h->config.watch.ring_bytes_max = 1 << 20;
    h->config.watch.stream_bytes_max = 20000;
    h->config.watch.bytes_max = 1 << 20;
    h->config.watch.response_bytes_max = 1 << 20;
    h->client = harness_receiver();
    h->actors.client_count = MULTI_CLIENT + 1;
    h->actors.clients[0] = h->client;
    h->multi = h->actors.clients[MULTI_CLIENT] = h->actors.multi =
        multi_actor_create(MULTI_CLIENT, &h->config, 0, &h->actors);
    harness_store_open(&h->reference, NULL);
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        struct harness_group *g = &h->groups[i];
        struct kv_reader *watch_reader = NULL;
        harness_store_open(g, &watch_reader);
        g->actors = h->actors;
        g->actors.raft = harness_receiver();
        g->actors.flush = harness_receiver();
        g->actors.snapshot = harness_snapshot_actor(g->folder, &g->actors);
        g->actors.apply = apply_actor_create(g->kv, 7, NULL, &g->actors);
        g->actors.watch = watch_actor_create(&watch_reader, &h->config, seed, &g->actors);
        harness_started(g->actors.snapshot, h->now_us);
        harness_started(g->actors.apply, h->now_us);
        harness_started(g->actors.watch, h->now_us);
    }
    harness_started(h->multi, h->now_us);
    harness_send_map(h);
}

static inline void harness_close(struct multi_harness *h)
{
    actor_destroy(h->multi);
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        struct harness_group *g = &h->groups[i];
        MSG_FREE(g->sealed);
        for (size_t k = 0; k < g->waiting_count; k++) {
            msg_free_base(&g->waiting[k]);
        }
        mem_free(g->waiting);
        actor_destroy(g->actors.snapshot);
        actor_destroy(g->actors.apply);
        actor_destroy(g->actors.watch);
        actor_destroy(g->actors.raft);
        actor_destroy(g->actors.flush);
        kv_writer_close(&g->writer);
        test_folder_remove(g->folder);
    }
    actor_destroy(h->client);
    kv_destroy(&h->reference.kv);
    kv_writer_close(&h->reference.writer);
    test_folder_remove(h->reference.folder);
}

/* ---- writes ----------------------------------------------------------------------------------------------- */

static inline void harness_append(struct multi_harness *h, struct harness_group *g, const struct command *c,
                                  int64_t revision)
{
    uint8_t inner[8192];
    uint8_t outer[8192 + COMMAND_HEADER_BYTES];
    struct result *result = NULL;
    ASSERT(command_size(c) <= sizeof(inner));
    command_encode(c, inner);
    const struct command at = {.op = COMMAND_AT, .revision = revision, .inner = view_of(inner, command_size(c))};
    command_encode(&at, outer);
    struct entry e = {.index = ++g->index, .term = 1, .type = ENTRY_COMMAND, .data = view_of(outer, command_size(&at))};
    if (g == &h->reference) {
        CU_ASSERT_EQUAL_FATAL(kv_apply(g->kv, &e, h->now_us, false, &result), OK);
        return;
    }
    struct apply_entries *m = MSG_NEW(struct apply_entries, APPLY_ENTRIES, release_apply_entries);
    m->entries = entries_create(1, e.data.size);
    entries_add(m->entries, &e);
    ACTOR_SEND(g->actors.apply, m);
}

/* The next revision; some are never used. */
static inline int64_t harness_revision(struct multi_harness *h)
{
    h->revision += 1 + (random_below(&h->seed, 4) == 0 ? (int64_t)random_below(&h->seed, 5) : 0);
    return h->revision;
}

static inline void harness_write(struct multi_harness *h, size_t group, const struct command *c)
{
    int64_t revision = harness_revision(h);
    harness_append(h, &h->groups[group], c, revision);
    harness_append(h, &h->reference, c, revision);
}

static inline void harness_put(struct multi_harness *h, size_t key, struct view value)
{
    char name[2];
    const struct command put = {.op = COMMAND_PUT, .key = harness_key(key, name), .value = value};
    harness_write(h, harness_group_of(key), &put);
}

static inline void harness_compact(struct multi_harness *h, int64_t revision)
{
    const struct command compact = {.op = COMMAND_COMPACT, .revision = revision};
    int64_t at = harness_revision(h);
    h->compact_revision = revision;
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        harness_append(h, &h->groups[i], &compact, at + (int64_t)i);
    }
    harness_append(h, &h->reference, &compact, at);
    h->revision += MULTI_GROUPS;
}

/* A step of the flush actor: take a batch, or write the one taken and say so. */
static inline void harness_write_out(struct harness_group *g)
{
    if (g->sealed == NULL) {
        struct msg *m = NULL;
        while (g->sealed == NULL && (m = harness_take(g->actors.flush)) != NULL) {
            if (m->kind == FLUSH_BATCH) {
                g->sealed = (struct flush_batch *)m;
                continue;
            }
            struct snapshot_frozen *image = (struct snapshot_frozen *)m;
            if (m->kind == FLUSH_FREEZE) {
                image->error = kv_writer_freeze(g->writer, g->folder, image->frozen.slot, &image->frozen);
                m->kind = SNAPSHOT_FROZEN;
                ACTOR_SEND(g->actors.snapshot, image);
                continue;
            }
            if (m->kind == FLUSH_THAW) {
                kv_writer_thaw(g->writer, image->frozen.slot);
            }
            if (m->kind == FLUSH_HOLD) {
                kv_writer_hold(g->writer, ((struct flush_hold *)m)->revision);
            }
            msg_free_base(&m);
        }
        return;
    }
    CU_ASSERT_EQUAL_FATAL(kv_writer_write(g->writer, g->sealed->batch), OK);
    struct apply_flushed *m = MSG_NEW(struct apply_flushed, APPLY_FLUSHED, NULL);
    m->batch_number = g->sealed->batch->number;
    ACTOR_SEND(g->actors.apply, m);
    MSG_FREE(g->sealed);
    for (int i = 0; i < 3 && kv_writer_compacting(g->writer); i++) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(g->writer), OK);
    }
}

/* The same, with a batch of all that was applied. */
static inline void harness_flush(struct harness_group *g)
{
    struct kv_batch *batch = g->sealed == NULL ? kv_seal(g->kv) : NULL;
    if (batch != NULL) {
        struct flush_batch *m = MSG_NEW(struct flush_batch, FLUSH_BATCH, release_flush_batch);
        m->batch = batch;
        ACTOR_SEND(g->actors.flush, m);
    }
    harness_write_out(g);
}

/* ---- raft actors -------------------------------------------------------------------------------------------- */

/* Act as a leader for a read: draw the present revision, and let the read wait for all entries up to now. */
static inline void harness_confirm(struct multi_harness *h, struct harness_group *g, struct msg *m)
{
    struct read_request *read = (struct read_request *)m;
    read->base.kind = APPLY_READ;
    read->read_index = g->index;
    read->query->at_revision = h->revision;
    ACTOR_SEND(g->actors.apply, read);
}

static inline void harness_raft(struct multi_harness *h, struct harness_group *g)
{
    struct msg *m = NULL;
    for (size_t i = 0; !g->silent && i < g->waiting_count; i++) {
        harness_confirm(h, g, g->waiting[i]);
    }
    g->waiting_count = g->silent ? g->waiting_count : 0;
    while ((m = harness_take(g->actors.raft)) != NULL) {
        if (m->kind == RAFT_READ && g->leaderless) {
            answer_error(&h->actors, ((struct read_request *)m)->request_id, ERR_NO_LEADER);
            msg_free_base(&m);
        } else if (m->kind == RAFT_READ && g->silent) {
            ARRAY_RESERVE(g->waiting, g->waiting_capacity, g->waiting_count + 1);
            g->waiting[g->waiting_count++] = m;
        } else if (m->kind == RAFT_READ) {
            harness_confirm(h, g, m);
        } else {
            msg_free_base(&m);
        }
    }
}

/* ---- time --------------------------------------------------------------------------------------------------- */

/* One actor runs. */
static inline void harness_step(struct multi_harness *h)
{
    struct harness_group *g = &h->groups[random_below(&h->seed, MULTI_GROUPS)];
    h->now_us += 10;
    switch (random_below(&h->seed, 4)) {
    case 0:
        harness_round(g->actors.apply, h->now_us);
        break;
    case 1:
        harness_round(g->actors.watch, h->now_us);
        break;
    case 2:
        harness_raft(h, g);
        break;
    default:
        harness_round(h->multi, h->now_us);
        break;
    }
}

#endif
