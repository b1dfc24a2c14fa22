/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_hash.c: Hash and HashKV in a partitioned cluster.
 *
 *   1. Find a revision as of which all groups can be read (multi_point.c). If the client has named a revision, it must not
 *      be later.
 *   2. The snapshot actors of all groups hash their keys at the revision.
 *   3. The sum is the hash of all keys. So members can be compared as in a cluster with one group.
 *  4. Ask all groups again. If keys have gone to another group meanwhile, they may be in two hashes or in none.
 */
#include "multi_state.h"

#define HASH_TRIES_MAX 20 /* compactions that a hash of the present may meet */

struct hash_part {
    struct group_actors group;
    uint64_t number; /* of the question under way; 0: none */
    struct kv_hash hash;
};

struct multi_hash {
    struct multi_point point; /* first, see point_done */
    struct snapshot_request *request;
    unsigned tries;
    uint64_t map_version; /* by which the groups were asked; 0: keys were switching */
    int64_t revision;     /* of the first point */
    size_t waiting;       /* parts without a hash */
    size_t part_count;
    struct hash_part parts[PARTITIONS_MAX];
};

/* Forget the questions under way. The snapshot actors need not answer them. */
static void parts_drop(struct multi_actor *a, struct multi_hash *h)
{
    for (size_t i = 0; i < h->part_count; i++) {
        struct hash_part *p = &h->parts[i];
        if (p->number != 0) {
            (void)id_map_take(&a->hash_parts, p->number);
            struct snapshot_ack *cancel = MSG_NEW(struct snapshot_ack, APPLY_SNAPSHOT_CANCEL, NULL);
            cancel->number = p->number;
            ACTOR_SEND(p->group.apply, cancel);
        }
    }
    h->part_count = 0;
}

static void hash_end(struct multi_actor *a, struct multi_hash *h)
{
    parts_drop(a, h);
    multi_point_drop(a, &h->point);
    (void)id_map_take(&a->hashes, h->request->number);
    MSG_FREE(h->request);
    mem_free(h);
}

static void hash_fail(struct multi_actor *a, struct multi_hash *h, enum err error)
{
    multi_refuse_snapshot(a, h->request->number, error);
    hash_end(a, h);
}

static void ask_parts(struct multi_actor *a, struct multi_hash *h, int64_t revision)
{
    const struct partition_map *map = &a->groups->map;
    for (size_t i = 0; i < map->count; i++) {
        const struct group_actors *group = multi_group(a, map->items[i].group);
        if (group == NULL) {
            hash_fail(a, h, ERR_LEADER_CHANGED);
            return;
        }
        struct hash_part *p = &h->parts[h->part_count++];
        *p = (struct hash_part){.group = *group, .number = REQUEST_ID(a->index, ++a->counter)};
        id_map_add(&a->hash_parts, p->number, h);
        struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
        m->group = group->group;
        m->number = p->number;
        m->hash_revision = revision;
        m->closed = true;
        m->hash_form = KV_HASH_STATE;
        ACTOR_SEND(group->apply, m);
    }
    h->waiting = h->part_count;
}

static void answer(struct multi_actor *a, struct multi_hash *h);

static void ask_point(struct multi_actor *a, struct multi_hash *h)
{
    if (!multi_point_ask(a, &h->point)) {
        hash_fail(a, h, ERR_LEADER_CHANGED); /* a group is about to begin on this node */
    } else if (h->part_count == 0) {
        h->map_version = a->groups->map.transfer.phase == TRANSFER_SWITCHING ? 0 : a->groups->map.version;
    }
}

static void point_done(struct multi_actor *a, struct multi_point *point, enum err error)
{
    _Static_assert(offsetof(struct multi_hash, point) == 0, "a point begins where its hash does");
    struct multi_hash *h = (struct multi_hash *)(void *)point;
    int64_t wanted = h->request->hash_revision;
    if (error == OK && wanted > point->revision) {
        error = ERR_FUTURE_REVISION;
    }
    if (error != OK) {
        hash_fail(a, h, error);
    } else if (h->part_count == 0) {
        h->revision = point->revision;
        ask_parts(a, h, wanted > 0 ? wanted : point->revision);
    } else if (point->map_version <= h->map_version) {
        answer(a, h);
    } else if (h->tries++ < HASH_TRIES_MAX) {
        parts_drop(a, h);
        ask_point(a, h);
    } else {
        hash_fail(a, h, ERR_LEADER_CHANGED);
    }
}

void multi_hash_take(struct multi_actor *a, struct snapshot_request *request)
{
    struct multi_hash *h = mem_zalloc(sizeof(*h));
    h->request = request;
    h->point.done = point_done;
    id_map_add(&a->hashes, request->number, h);
    ask_point(a, h);
}

/* All groups have hashed their keys. */
static void answer(struct multi_actor *a, struct multi_hash *h)
{
    struct kv_hash parts[PARTITIONS_MAX];
    struct actor *client = multi_client_of(a, h->request->number);
    for (size_t i = 0; i < h->part_count; i++) {
        parts[i] = h->parts[i].hash;
    }
    if (client != NULL) {
        struct client_snapshot *m = MSG_NEW(struct client_snapshot, CLIENT_SNAPSHOT, release_client_snapshot);
        m->number = h->request->number;
        m->revision = h->revision;
        kv_hash_join(parts, h->part_count, &m->hash);
        ACTOR_SEND(client, m);
    }
    hash_end(a, h);
}

void multi_hash_answer(struct multi_actor *a, const struct client_snapshot *m)
{
    struct multi_hash *h = id_map_take(&a->hash_parts, m->number);
    if (h == NULL) {
        return;
    }
    size_t at = 0;
    while (h->parts[at].number != m->number) {
        at++;
        ASSERT(at < h->part_count);
    }
    h->parts[at].number = 0;
    h->parts[at].hash = m->hash;
    if (m->error == ERR_COMPACTED && h->request->hash_revision == 0 && h->tries++ < HASH_TRIES_MAX) {
        parts_drop(a, h); /* a compaction has passed the revision: take a new one */
        ask_point(a, h);
        return;
    }
    if (m->error != OK) {
        hash_fail(a, h, m->error);
        return;
    }
    h->waiting--;
    if (h->waiting == 0) {
        ask_point(a, h);
    }
}

void multi_hash_cancel(struct multi_actor *a, uint64_t number)
{
    struct multi_hash *h = id_map_find(&a->hashes, number);
    if (h != NULL) {
        hash_end(a, h);
    }
}

void multi_hashes_free(struct multi_actor *a)
{
    for (size_t i = 0; i < a->hashes.capacity; i++) {
        if (a->hashes.slots[i].id != 0) {
            struct multi_hash *h = a->hashes.slots[i].value;
            deadlines_clear(&a->deadlines, &h->point.deadline);
            MSG_FREE(h->request);
            mem_free(h);
        }
    }
    id_map_free(&a->hashes);
    id_map_free(&a->hash_parts);
}
