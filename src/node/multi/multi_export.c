/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_export.c: Snapshot, ExportKeys, which full backups use, and Hash and HashKV in a partitioned cluster.
 *
 *  1. Find the least watermark of all groups (request/gather.h). If the client has named a revision, it must not be
 *     later.
 *  2. The snapshot actors of all groups hash their keys at the revision.
 *  3. The sum is the hash of all keys. So members can be compared as in a cluster with one group.
 *  4. Ask all groups again. If keys have gone to another group meanwhile, they may be in two hashes or in none.
 *
 * For an export, the groups only freeze their tables in step 2, so that no later compaction affects it. Instead of
 * step 3, they stream their keys after step 4, one group at a time. A table without checksums cannot be exported, and a
 * new group has none until its first leader has raised the feature level. The export waits for that.
 *
 * A snapshot is an export of the history, from the highest compact revision of the frozen tables. Its chunks go to the
 * snapshot actor of group 0, which merges them into one file (kv_merged) and sends that to the client:
 *
 *  5. That actor copies its table, for the members, leases, users and time marks. It does so after step 1, so it knows
 *     each lease that was granted up to the revision (trap P40).
 *  6. The groups stream their rows. Below FEATURE_LEVEL_0_6 they stream only their keys.
 *
 * The client sees nothing until the file is complete, so a snapshot can begin again at any step. A node builds one at a
 * time: each may need two slots of group 0, and several could wait for each other's.
 */
#include "multi_state.h"

#include "feature.h"
#include "node/request/gather.h"

/* The group may be on another node, which does not report when it has checksums. Each try freezes all tables. */
#define RETRY_US UINT64_C(250000)
/* How often a snapshot begins again because it has lost a replica in step 5 or 6. */
#define SNAPSHOT_RESTARTS_MAX 8

/* One group's share of step 2. CLIENT_SNAPSHOT answers its request. */
struct hash_part {
    struct request request;
    struct multi_export *hash;
    struct actor *apply, *snapshot;
};

struct multi_export {
    struct snapshot_request *request;
    struct gather watermarks;  /* of steps 1 and 4 */
    struct deadline deadline;  /* for the answers of `watermarks` */
    struct deadline retry;     /* set during a pause before step 1 */
    uint64_t retries_until_us; /* when it gives up; 0: it has not paused */
    unsigned tries;
    uint64_t map_version; /* of the map at step 1; 0: keys were switching to another group */
    int64_t revision;     /* of step 1 */
    size_t part_count;    /* 0 until step 2 */
    size_t waiting;       /* parts without an answer */
    struct hash_part parts[PARTITIONS_MAX];
    struct kv_hash hashes[PARTITIONS_MAX];

    /* An export after step 4. */
    struct hash_part *streaming;
    uint64_t owed_bytes; /* of its chunks, which the client has not acknowledged */
    uint64_t old_bytes;  /* likewise, of earlier groups */

    /* A snapshot. */
    struct request fill; /* open from step 5 on */
    int64_t compact_revision;
    bool has_history;
    unsigned restarts;
};

static bool is_snapshot(const struct multi_export *h)
{
    return h->request->snapshot && !snapshot_request_is_export(h->request);
}

static void cancel(struct actor *apply, uint64_t number)
{
    struct snapshot_ack *m = MSG_NEW(struct snapshot_ack, APPLY_SNAPSHOT_CANCEL, NULL);
    m->number = number;
    ACTOR_SEND(apply, m);
}

/* Cancels the file that group 0 builds or sends for this call, if there is one. */
static void cancel_file(const struct multi_actor *a, uint64_t number)
{
    const struct group_actors *first = routes_find(&a->routes, GROUP_DEFAULT);
    if (first != NULL) {
        cancel(first->apply, number);
    }
}

/* Forget step 2 and the later ones. The snapshot actors need not answer. */
static void parts_drop(struct multi_actor *a, struct multi_export *h)
{
    if (h->fill.id != 0) {
        cancel_file(a, h->request->number);
        request_forget(&a->requester, &h->fill);
    }
    for (size_t i = 0; i < h->part_count; i++) {
        if (h->parts[i].request.id != 0) {
            cancel(h->parts[i].apply, h->parts[i].request.id);
            request_forget(&a->requester, &h->parts[i].request);
        }
    }
    h->part_count = 0;
    h->streaming = NULL;
    h->owed_bytes = h->old_bytes = 0;
}

/* Frees the hash. It sends no message, so it also works when the groups' actors are gone. */
static void release(struct multi_actor *a, struct multi_export *h)
{
    for (size_t i = 0; i < h->part_count; i++) {
        request_forget(&a->requester, &h->parts[i].request);
    }
    request_forget(&a->requester, &h->fill);
    if (a->snapshot == h) {
        a->snapshot = NULL;
    }
    gather_free(&h->watermarks);
    deadlines_clear(&a->deadlines, &h->deadline);
    deadlines_clear(&a->deadlines, &h->retry);
    (void)id_map_take(&a->exports, h->request->number);
    MSG_FREE(h->request);
    mem_free(h);
}

static void conclude(struct multi_actor *a, struct multi_export *h, enum err error)
{
    struct client_snapshot *m = answer_snapshot_new(h->request->number, error);
    m->last = snapshot_request_is_export(h->request);
    if (error == OK && !m->last) {
        m->revision = h->revision;
        kv_hash_join(h->hashes, h->part_count, &m->hash);
    }
    answer_send(a->links, m->number, &m->base);
    parts_drop(a, h);
    release(a, h);
}

/* Begins again at step 1 after a pause, or fails with the error if the retries have lasted for a request timeout.
 * Adding checksums to a large table from holdfast 0.2 takes longer than that. */
static void retry_later(struct multi_actor *a, struct multi_export *h, enum err error)
{
    if (h->retries_until_us == 0) {
        h->retries_until_us = multi_timeout_us(a);
    }
    if (a->now_us >= h->retries_until_us) {
        conclude(a, h, error);
        return;
    }
    gather_cancel(&h->watermarks);
    deadlines_clear(&a->deadlines, &h->deadline);
    parts_drop(a, h);
    deadlines_set(&a->deadlines, &h->retry, a->now_us + RETRY_US);
}

/* A snapshot outlasts a compaction, and a change of the groups or their replicas. */
static void fail(struct multi_actor *a, struct multi_export *h, enum err error)
{
    bool is_transient = error == ERR_LEADER_CHANGED || error == ERR_NO_LEADER || error == ERR_MOVED ||
                        error == ERR_STOPPED || error == ERR_COMPACTED;
    if (h->fill.id != 0) {
        h->restarts++;
        h->retries_until_us = 0;
    }
    if (is_snapshot(h) && is_transient && h->restarts <= SNAPSHOT_RESTARTS_MAX) {
        retry_later(a, h, error);
    } else {
        conclude(a, h, error);
    }
}

static void take_watermarks(void *self, struct gather *gather, const struct client_reply *failed);

static void ask_watermarks(struct multi_actor *a, struct multi_export *h)
{
    static const struct gather_ops ops = {.done = take_watermarks};
    const struct partition_map *map = a->routes.map;
    bool all = map->count > 0;
    gather_free(&h->watermarks);
    gather_init(&h->watermarks, &a->requester, &ops, map->count);
    for (size_t i = 0; all && i < map->count; i++) {
        all = gather_add(&h->watermarks, routes_find(&a->routes, map->items[i].group));
    }
    if (!all) { /* the map, or the actors of one of its groups, have not arrived yet */
        fail(a, h, ERR_LEADER_CHANGED);
        return;
    }
    if (h->part_count == 0) {
        h->map_version = a->routes.map->transfer.phase == TRANSFER_SWITCHING ? 0 : a->routes.map->version;
    }
    gather_ask_watermarks(&h->watermarks, 0, multi_timeout_us(a));
    deadlines_set(&a->deadlines, &h->deadline, multi_timeout_us(a));
}

/* Begin again at step 1, or fail with the error if that has happened too often. */
static void repeat(struct multi_actor *a, struct multi_export *h, enum err error)
{
    if (!is_snapshot(h) && h->tries++ < GATHER_TRIES_MAX) {
        parts_drop(a, h);
        ask_watermarks(a, h);
    } else {
        fail(a, h, error);
    }
}

static void ask_hashes(struct multi_actor *a, struct multi_export *h, int64_t revision)
{
    const struct partition_map *map = a->routes.map;
    for (size_t i = 0; i < map->count; i++) {
        const struct group_actors *group = routes_find(&a->routes, map->items[i].group);
        if (group == NULL) {
            fail(a, h, ERR_LEADER_CHANGED);
            return;
        }
        struct hash_part *p = &h->parts[h->part_count++];
        *p = (struct hash_part){.hash = h, .apply = group->apply, .snapshot = group->snapshot};
        struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
        m->group = group->group;
        m->number = request_open(&a->requester, &p->request);
        m->snapshot = h->request->snapshot;
        m->bytes_per_second = h->request->bytes_per_second;
        m->hash_revision = revision;
        m->at_watermark = true;
        m->hash_form = h->request->hash_form == KV_HASH_REVISIONS ? KV_HASH_REVISIONS : KV_HASH_STATE;
        ACTOR_SEND(p->apply, m);
    }
    h->waiting = h->part_count;
}

/* ---- the stream of an export or snapshot ------------------------------------------------------------- */

static void acknowledge(const struct hash_part *p, uint64_t bytes)
{
    struct snapshot_ack *m = MSG_NEW(struct snapshot_ack, SNAPSHOT_ACK, NULL);
    ASSERT(p->request.id != 0);
    m->number = p->request.id;
    m->bytes = bytes;
    ACTOR_SEND(p->snapshot, m);
}

/* Step 5. */
static void ask_for_file(struct multi_actor *a, struct multi_export *h)
{
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    ASSERT(a->snapshot == h && h->compact_revision <= h->revision);
    h->has_history = a->state != NULL && a->state->feature_level >= FEATURE_LEVEL_0_6;
    m->number = h->request->number;
    m->snapshot = true;
    m->fill_id = request_open(&a->requester, &h->fill);
    ACTOR_SEND(routes_find(&a->routes, GROUP_DEFAULT)->apply, m);
}

/* Takes the content, which is empty after the last group. */
static void fill_file(const struct multi_actor *a, const struct multi_export *h, struct bytes content)
{
    struct snapshot_fill *m = MSG_NEW(struct snapshot_fill, SNAPSHOT_FILL, release_snapshot_fill);
    m->number = h->request->number;
    m->revision = h->revision;
    m->compact_revision = h->compact_revision;
    m->has_history = h->has_history;
    m->last = content.size == 0;
    m->content = content;
    ACTOR_SEND(routes_find(&a->routes, GROUP_DEFAULT)->snapshot, m);
}

static void stream_part(struct multi_actor *a, struct multi_export *h, struct hash_part *p)
{
    if (p < h->parts + h->part_count) {
        h->streaming = p;
        h->old_bytes += h->owed_bytes;
        h->owed_bytes = 0;
        acknowledge(p, h->has_history ? (uint64_t)MAX(h->compact_revision, INT64_C(1)) : 0); /* history_from */
    } else if (is_snapshot(h)) {
        fill_file(a, h, (struct bytes){0});
        release(a, h);
    } else {
        conclude(a, h, OK);
    }
}

static void begin(struct multi_actor *a, struct multi_export *h)
{
    if (is_snapshot(h) && a->snapshot == NULL) {
        a->snapshot = h;
    }
    if (is_snapshot(h) && a->snapshot != h) {
        deadlines_set(&a->deadlines, &h->retry, a->now_us + RETRY_US);
    } else {
        ask_watermarks(a, h);
    }
}

static void on_retry(void *self, struct deadline *d)
{
    begin(self, CONTAINER_OF(d, struct multi_export, retry));
}

static void on_chunk(struct multi_actor *a, struct hash_part *p, struct client_snapshot *m)
{
    struct multi_export *h = p->hash;
    if (m->error == ERR_NOT_AGREED && h->waiting > 0) {
        retry_later(a, h, m->error);
    } else if (m->error != OK) {
        fail(a, h, m->error);
    } else if (h->streaming == NULL) {
        ASSERT(h->waiting > 0);
        h->compact_revision = MAX(m->hash.compact_revision, h->compact_revision);
        if (--h->waiting == 0) {
            ask_watermarks(a, h);
        }
    } else if (m->last) {
        ASSERT(p == h->streaming && m->content.size == 0);
        request_forget(&a->requester, &p->request);
        stream_part(a, h, p + 1);
    } else {
        ASSERT(p == h->streaming && m->content.size > 0);
        h->owed_bytes += m->content.size;
        if (is_snapshot(h)) {
            fill_file(a, h, m->content);
        } else {
            struct client_snapshot *chunk = answer_snapshot_new(h->request->number, OK);
            chunk->content = m->content;
            answer_send(a->links, chunk->number, &chunk->base);
        }
        m->content = (struct bytes){0};
    }
}

void multi_export_ack(struct multi_actor *a, const struct snapshot_ack *m)
{
    bool is_of_file = a->snapshot != NULL && a->snapshot->fill.id == m->number;
    struct multi_export *h = is_of_file ? a->snapshot : id_map_find(&a->exports, m->number);
    if (h == NULL) {
        return;
    }
    if (is_of_file && h->streaming == NULL) {
        stream_part(a, h, h->parts);
        return;
    }
    ASSERT(h->streaming != NULL && m->bytes <= h->old_bytes + h->owed_bytes);
    uint64_t old = MIN(m->bytes, h->old_bytes);
    h->old_bytes -= old;
    h->owed_bytes -= m->bytes - old;
    acknowledge(h->streaming, m->bytes - old);
}

/* ---- answers ----------------------------------------------------------------------------------------- */

static void take_watermarks(void *self, struct gather *gather, const struct client_reply *failed)
{
    struct multi_actor *a = self;
    struct multi_export *h = CONTAINER_OF(gather, struct multi_export, watermarks);
    int64_t wanted = h->request->hash_revision;
    deadlines_clear(&a->deadlines, &h->deadline);
    if (failed != NULL) {
        fail(a, h, request_error(failed));
    } else if (wanted > gather_least_revision(gather)) {
        conclude(a, h, ERR_FUTURE_REVISION);
    } else if (h->part_count == 0) {
        h->revision = gather_least_revision(gather);
        h->compact_revision = MIN(a->compacted, h->revision); /* a group defers it during a split or merge */
        ask_hashes(a, h, wanted > 0 ? wanted : h->revision);
    } else if (gather_map_version(gather) > h->map_version) {
        repeat(a, h, ERR_LEADER_CHANGED);
    } else if (is_snapshot(h)) {
        ask_for_file(a, h);
    } else if (snapshot_request_is_export(h->request)) {
        stream_part(a, h, h->parts);
    } else {
        conclude(a, h, OK);
    }
}

static void expired(void *self, struct deadline *d)
{
    conclude(self, CONTAINER_OF(d, struct multi_export, deadline), ERR_TIMEOUT);
}

void multi_export_take(struct multi_actor *a, struct snapshot_request *request)
{
    struct multi_export *h = mem_zalloc(sizeof(*h));
    h->request = request;
    h->deadline.expired = expired;
    h->retry.expired = on_retry;
    id_map_add(&a->exports, request->number, h);
    begin(a, h);
}

void multi_export_answer(struct multi_actor *a, struct client_snapshot *m)
{
    struct request *request = requester_find(&a->requester, m->number);
    if (request == NULL) {
        return;
    }
    struct hash_part *p = CONTAINER_OF(request, struct hash_part, request);
    struct multi_export *h = p->hash;
    if (h->request->snapshot) {
        on_chunk(a, p, m);
        return;
    }
    request_forget(&a->requester, request);
    h->hashes[p - h->parts] = m->hash;
    if (m->error == ERR_COMPACTED && h->request->hash_revision == 0) {
        repeat(a, h, m->error);
    } else if (m->error != OK) {
        conclude(a, h, m->error);
    } else if (--h->waiting == 0) {
        ask_watermarks(a, h);
    }
}

void multi_export_cancel(struct multi_actor *a, uint64_t number)
{
    struct multi_export *h = id_map_find(&a->exports, number);
    if (h != NULL) {
        parts_drop(a, h);
        release(a, h);
    } else {
        cancel_file(a, number);
    }
}

void multi_exports_free(struct multi_actor *a)
{
    void **exports = id_map_list(&a->exports);
    for (size_t i = 0; exports[i] != NULL; i++) {
        release(a, exports[i]);
    }
    mem_free(exports);
    id_map_free(&a->exports);
}
