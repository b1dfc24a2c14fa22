/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_hand.h: a span actor over three groups with real apply and watch actors and real files, moved by hand. The test
 * plays raft actors, flush actors and clients. A further store, the reference, has the keys of all groups, so that its
 * answers are what the span actor must answer.
 *
 * Keys are two letters, from "aa" to "hd". Group 0 has those before "c", group 1 those before "f".
 */
#ifndef HOLDFAST_TESTS_SPAN_HAND_H
#define HOLDFAST_TESTS_SPAN_HAND_H

#include "../hand_runner.h"

#include "node/apply/apply_actor.h"
#include "node/span/span_actor.h"
#include "node/table/snapshot_actor.h"
#include "node/watch/watch_actor.h"

#include "../../store/store_test.h"

#define SECOND_US   UINT64_C(1000000)
#define SPAN_GROUPS 3
#define SPAN_KEYS   32 /* 8 first letters, 4 second ones */
#define SPAN_CLIENT 1  /* the place of the span actor among the clients */

struct hand_group {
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

struct span_hand {
    uint64_t seed, now_us;
    struct config config;
    struct actor *client, *span;
    struct node_actors actors; /* of the span actor */
    struct hand_group groups[SPAN_GROUPS];
    struct hand_group reference; /* only folder, writer and kv */
    int64_t revision;            /* the last one given out */
    int64_t compact_revision;
    uint64_t request;
    uint64_t map_version;
    size_t absent; /* so many of the groups do not run on the node yet */
};

static const struct kv_limits hand_limits = {.batch_changes_max = 100000,
                                             .batch_bytes_max = 64 << 20,
                                             .batch_age_us = 3600 * SECOND_US,
                                             .overlay_bytes_max = 256 << 20,
                                             .cache_bytes_max = 1 << 20};

static const char *const hand_bounds[SPAN_GROUPS + 1] = {"", "c", "f", ""};

static inline struct view hand_key(size_t key, char out[2])
{
    out[0] = (char)('a' + key / 4);
    out[1] = (char)('a' + key % 4);
    return view_of(out, 2);
}

static inline size_t hand_group_of(size_t key)
{
    return key < 8 ? 0 : key < 20 ? 1 : 2;
}

/* ---- life ------------------------------------------------------------------------------------------------- */

static inline void hand_store_open(struct hand_group *g, struct kv_reader **watch_reader)
{
    char problem[512] = "";
    struct kv_meta meta;
    struct kv_reader *reader = NULL;
    test_folder_make(g->folder);
    CU_ASSERT_EQUAL_FATAL(kv_writer_open(g->folder, 0, 0, &g->writer, &meta, problem, sizeof(problem)), OK);
    CU_ASSERT_EQUAL_FATAL(kv_reader_open(g->folder, 0, 0, &reader, problem, sizeof(problem)), OK);
    if (watch_reader != NULL) {
        CU_ASSERT_EQUAL_FATAL(kv_reader_open(g->folder, 0, 0, watch_reader, problem, sizeof(problem)), OK);
    }
    g->kv = kv_create(&reader, &meta, &hand_limits);
}

static inline void hand_send_map(struct span_hand *h)
{
    struct client_groups *m = client_groups_new(SPAN_GROUPS);
    m->map.version = ++h->map_version;
    m->map.next_group = SPAN_GROUPS;
    for (size_t i = 0; i < SPAN_GROUPS; i++) {
        struct partition p = {.group = (uint32_t)i};
        (void)snprintf(p.name, sizeof(p.name), "p%zu", i);
        p.from = bytes_copy(view_of_text(hand_bounds[i]));
        p.to = bytes_copy(view_of_text(hand_bounds[i + 1]));
        partition_map_add(&m->map, &p);
        bytes_free(&p.from);
        bytes_free(&p.to);
        const struct node_actors *of = &h->groups[i].actors;
        if (i + h->absent < SPAN_GROUPS) {
            m->items[m->count++] =
                (struct group_actors){.group = (uint32_t)i, .raft = of->raft, .apply = of->apply, .watch = of->watch};
        }
    }
    ACTOR_SEND(h->span, m);
}

static inline void hand_open(struct span_hand *h, uint64_t seed)
{
    memset(h, 0, sizeof(*h));
    h->seed = seed;
    h->now_us = SECOND_US;
    h->revision = 1;
    h->config.request_timeout_ms = 7000;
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
    h->client = hand_receiver();
    h->actors.client_count = SPAN_CLIENT + 1;
    h->actors.clients[0] = h->client;
    h->span = h->actors.clients[SPAN_CLIENT] = h->actors.span = span_actor_create(SPAN_CLIENT, &h->config, &h->actors);
    hand_store_open(&h->reference, NULL);
    for (size_t i = 0; i < SPAN_GROUPS; i++) {
        struct hand_group *g = &h->groups[i];
        struct kv_reader *watch_reader = NULL;
        hand_store_open(g, &watch_reader);
        g->actors = h->actors;
        g->actors.raft = hand_receiver();
        g->actors.flush = hand_receiver();
        g->actors.snapshot = snapshot_actor_create(g->folder, 0, 0, &g->actors);
        g->actors.apply = apply_actor_create(g->kv, 7, NULL, &g->actors);
        g->actors.watch = watch_actor_create(&watch_reader, &h->config, seed, &g->actors);
        hand_started(g->actors.snapshot, h->now_us);
        hand_started(g->actors.apply, h->now_us);
        hand_started(g->actors.watch, h->now_us);
    }
    hand_started(h->span, h->now_us);
    hand_send_map(h);
}

static inline void hand_close(struct span_hand *h)
{
    actor_destroy(h->span);
    for (size_t i = 0; i < SPAN_GROUPS; i++) {
        struct hand_group *g = &h->groups[i];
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

static inline void hand_append(struct span_hand *h, struct hand_group *g, const struct command *c, int64_t revision)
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
static inline int64_t hand_revision(struct span_hand *h)
{
    h->revision += 1 + (random_below(&h->seed, 4) == 0 ? (int64_t)random_below(&h->seed, 5) : 0);
    return h->revision;
}

static inline void hand_write(struct span_hand *h, size_t group, const struct command *c)
{
    int64_t revision = hand_revision(h);
    hand_append(h, &h->groups[group], c, revision);
    hand_append(h, &h->reference, c, revision);
}

static inline void hand_put(struct span_hand *h, size_t key, struct view value)
{
    char name[2];
    const struct command put = {.op = COMMAND_PUT, .key = hand_key(key, name), .value = value};
    hand_write(h, hand_group_of(key), &put);
}

static inline void hand_compact(struct span_hand *h, int64_t revision)
{
    const struct command compact = {.op = COMMAND_COMPACT, .revision = revision};
    int64_t at = hand_revision(h);
    h->compact_revision = revision;
    for (size_t i = 0; i < SPAN_GROUPS; i++) {
        hand_append(h, &h->groups[i], &compact, at + (int64_t)i);
    }
    hand_append(h, &h->reference, &compact, at);
    h->revision += SPAN_GROUPS;
}

/* A step of the flush actor: take a batch, or write the one taken and say so. */
static inline void hand_write_out(struct hand_group *g)
{
    if (g->sealed == NULL) {
        struct msg *m = NULL;
        while (g->sealed == NULL && (m = hand_take(g->actors.flush)) != NULL) {
            if (m->kind == FLUSH_BATCH) {
                g->sealed = (struct flush_batch *)m;
                continue;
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
static inline void hand_flush(struct hand_group *g)
{
    struct kv_batch *batch = g->sealed == NULL ? kv_seal(g->kv) : NULL;
    if (batch != NULL) {
        struct flush_batch *m = MSG_NEW(struct flush_batch, FLUSH_BATCH, release_flush_batch);
        m->batch = batch;
        ACTOR_SEND(g->actors.flush, m);
    }
    hand_write_out(g);
}

/* ---- raft actors -------------------------------------------------------------------------------------------- */

/* Act as a leader for a read: draw the present revision, and let the read wait for all entries up to now. */
static inline void hand_confirm(struct span_hand *h, struct hand_group *g, struct msg *m)
{
    struct read_request *read = (struct read_request *)m;
    read->base.kind = APPLY_READ;
    read->read_index = g->index;
    read->query->at_revision = h->revision;
    ACTOR_SEND(g->actors.apply, read);
}

static inline void hand_raft(struct span_hand *h, struct hand_group *g)
{
    struct msg *m = NULL;
    for (size_t i = 0; !g->silent && i < g->waiting_count; i++) {
        hand_confirm(h, g, g->waiting[i]);
    }
    g->waiting_count = g->silent ? g->waiting_count : 0;
    while ((m = hand_take(g->actors.raft)) != NULL) {
        if (m->kind == RAFT_READ && g->leaderless) {
            client_refuse(h->span, ((struct read_request *)m)->request_id, ERR_NO_LEADER);
            msg_free_base(&m);
        } else if (m->kind == RAFT_READ && g->silent) {
            ARRAY_RESERVE(g->waiting, g->waiting_capacity, g->waiting_count + 1);
            g->waiting[g->waiting_count++] = m;
        } else if (m->kind == RAFT_READ) {
            hand_confirm(h, g, m);
        } else {
            msg_free_base(&m);
        }
    }
}

/* ---- time --------------------------------------------------------------------------------------------------- */

/* One actor runs. */
static inline void hand_step(struct span_hand *h)
{
    struct hand_group *g = &h->groups[random_below(&h->seed, SPAN_GROUPS)];
    h->now_us += 10;
    switch (random_below(&h->seed, 4)) {
    case 0:
        hand_round(g->actors.apply, h->now_us);
        break;
    case 1:
        hand_round(g->actors.watch, h->now_us);
        break;
    case 2:
        hand_raft(h, g);
        break;
    default:
        hand_round(h->span, h->now_us);
        break;
    }
}

#endif
