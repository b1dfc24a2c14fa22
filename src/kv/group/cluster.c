/* SPDX-License-Identifier: Apache-2.0 */
/* cluster.c: see cluster.h. */
#include "cluster.h"

#include "partition.h"
#include "kv/state.h"
#include "kv/system.h"
#include "group_lease.h"

#include <string.h>

#define ENDED_GROUPS_KEPT 256

/* ---- the map -------------------------------------------------------------------------------------- */

static enum err map_refusal(const struct kv *kv, const struct command *c, const struct partition_map *map)
{
    if ((uint64_t)c->version != kv->cluster.map.version) {
        return ERR_NOT_FOUND; /* another change of the map came first */
    }
    if (map->count == 0 || map->version != kv->cluster.map.version + 1) {
        return ERR_INVALID;
    }
    /* New groups have no keys. So the first map of a store with keys leaves them all in group 0. */
    bool stays = map->count == 1 && map->items[0].group == 0;
    return c->version == 0 && kv->revision > 1 && !stays ? ERR_INVALID : OK;
}

static void leader_name(struct buffer *out, uint32_t group)
{
    out->size = 0;
    buffer_append(out, KV_LEADER_ROW_PREFIX, strlen(KV_LEADER_ROW_PREFIX));
    system_number_text(out, group);
}

/*
 * Removes the leaders' terms of groups that a merge has ended. Such a group runs for a few more seconds, and needs
 * revisions to refuse requests that were routed by an old map. So the terms are removed only when many have piled up,
 * and never with the map that ends the group.
 */
static void forget_ended_groups(struct kv *kv)
{
    struct cluster *c = &kv->cluster;
    struct buffer name = {0};
    size_t kept = 0;
    if (c->leader_count <= c->map.count + ENDED_GROUPS_KEPT) {
        return;
    }
    for (size_t i = 0; i < c->leader_count; i++) {
        if (partition_map_has_ended(&c->map, c->leaders[i].group)) {
            leader_name(&name, c->leaders[i].group);
            system_remove(kv, view_of(name.data, name.size));
        } else {
            c->leaders[kept++] = c->leaders[i];
        }
    }
    c->leader_count = kept;
    buffer_free(&name);
}

static void map_apply(struct kv *kv, const struct command *c, enum err *refusal)
{
    struct partition_map map = {0};
    *refusal = partition_map_decode(c->map, &map);
    if (*refusal == OK) {
        *refusal = map_refusal(kv, c, &map);
    }
    if (*refusal == OK) {
        if (kv->cluster.map.transfer.phase == TRANSFER_SWITCHING && map.transfer.phase == TRANSFER_CLEANING) {
            group_lease_inherit(kv, map.transfer.source, map.transfer.target);
        }
        forget_ended_groups(kv);
        partition_map_free(&kv->cluster.map);
        partition_map_copy(&map, &kv->cluster.map);
        system_put(kv, view_of_text(KV_MAP_ROW), c->map);
        if (c->version == 0) {
            ranges_begin(kv, partition_map_of_group(&map, 0), map.version);
        }
    }
    partition_map_free(&map);
}

struct view kv_map(const struct kv *kv)
{
    struct view map = {0};
    return kv_system_get(kv, view_of_text(KV_MAP_ROW), &map) ? map : view_of(NULL, 0);
}

uint64_t kv_map_version(const struct kv *kv)
{
    return kv->cluster.map.version;
}

/* ---- the sequencer's state ------------------------------------------------------------------------ */

static void bound_apply(struct kv *kv, int64_t revision, enum err *refusal)
{
    if (revision < 0 || revision > REVISION_MAX) {
        *refusal = ERR_INVALID;
    } else if (revision > kv->cluster.bound) {
        kv->cluster.bound = revision;
        system_put_number(kv, view_of_text(KV_BOUND_ROW), (uint64_t)revision);
    }
}

/* The group's place in the list. It is added in term 0 if it is new. */
static struct kv_leader *leader_of(struct cluster *c, uint32_t group)
{
    size_t at = 0;
    while (at < c->leader_count && c->leaders[at].group < group) {
        at++;
    }
    if (at == c->leader_count || c->leaders[at].group != group) {
        ARRAY_RESERVE(c->leaders, c->leader_capacity, c->leader_count + 1);
        memmove(&c->leaders[at + 1], &c->leaders[at], (c->leader_count - at) * sizeof(c->leaders[0]));
        c->leaders[at] = (struct kv_leader){.group = group};
        c->leader_count++;
    }
    return &c->leaders[at];
}

static bool is_forgotten(const struct cluster *c, uint32_t group)
{
    for (size_t i = 0; i < c->leader_count; i++) {
        if (c->leaders[i].group == group) {
            return false;
        }
    }
    return partition_map_has_ended(&c->map, group);
}

static void leader_apply(struct kv *kv, int64_t group, uint64_t term, enum err *refusal)
{
    struct buffer name = {0};
    if (group < 0 || group > UINT32_MAX || term == 0) {
        *refusal = ERR_INVALID;
        return;
    }
    if (is_forgotten(&kv->cluster, (uint32_t)group)) {
        return; /* an ended group gets no term again: the sender may be a deposed leader with old keys */
    }
    struct kv_leader *leader = leader_of(&kv->cluster, (uint32_t)group);
    if (term > leader->term) {
        leader->term = term;
        leader_name(&name, (uint32_t)group);
        system_put_number(kv, view_of(name.data, name.size), term);
        buffer_free(&name);
    }
}

int64_t kv_bound(const struct kv *kv)
{
    return kv->cluster.bound;
}

const struct kv_leader *kv_leaders(const struct kv *kv, size_t *count)
{
    *count = kv->cluster.leader_count;
    return kv->cluster.leaders;
}

/* ---- the whole ------------------------------------------------------------------------------------ */

void cluster_apply(struct kv *kv, const struct command *c, enum err *refusal)
{
    if (c->op == COMMAND_MAP) {
        map_apply(kv, c, refusal);
    } else if (c->op == COMMAND_BOUND) {
        bound_apply(kv, c->revision, refusal);
    } else {
        ASSERT(c->op == COMMAND_LEADER);
        leader_apply(kv, c->group, c->term, refusal);
    }
}

static enum err load_map(struct kv *kv)
{
    struct view encoded = kv_map(kv);
    return encoded.size == 0 || partition_map_decode(encoded, &kv->cluster.map) == OK ? OK : ERR_CORRUPT;
}

static enum err load_leaders(struct kv *kv)
{
    struct view prefix = view_of_text(KV_LEADER_ROW_PREFIX);
    struct view name = {0};
    struct view value;
    while (kv_system_next(kv, prefix, &name, &value)) {
        uint64_t group = 0;
        uint64_t term = 0;
        if (!system_number(view_of(name.data + prefix.size, name.size - prefix.size), &group) || group > UINT32_MAX ||
            !system_number(value, &term)) {
            return ERR_CORRUPT;
        }
        leader_of(&kv->cluster, (uint32_t)group)->term = term;
    }
    return OK;
}

enum err cluster_load(struct kv *kv)
{
    struct view value;
    uint64_t bound = 0;
    if (kv_system_get(kv, view_of_text(KV_BOUND_ROW), &value) &&
        (!system_number(value, &bound) || bound > (uint64_t)REVISION_MAX)) {
        return ERR_CORRUPT;
    }
    kv->cluster.bound = (int64_t)bound;
    enum err error = load_map(kv);
    if (error != OK) {
        return error;
    }
    return load_leaders(kv);
}

void cluster_free(struct kv *kv)
{
    mem_free(kv->cluster.leaders);
    partition_map_free(&kv->cluster.map);
    kv->cluster = (struct cluster){0};
}
