/* SPDX-License-Identifier: Apache-2.0 */
/* group_lease.c: see group_lease.h. */
#include "group_lease.h"

#include "kv/write/large_delete.h"
#include "kv/lease/lease.h"
#include "kv/write/write.h"

/* Leases share the rows `ended/`, which limits their number. At worst, the end of one lease makes another one repeat
 * its JOIN. */
#define ENDED_SLOTS 251

bool group_lease_has_records(const struct kv *kv)
{
    return kv->ranges.map_version != 0 && kv->cluster.map.version == 0;
}

enum err group_lease_missing(const struct kv *kv)
{
    return group_lease_has_records(kv) ? ERR_LEASE_UNKNOWN_HERE : ERR_LEASE_NOT_FOUND;
}

/* The name of the lease's row in this group. */
static struct view name_of(const struct kv *kv, int64_t id, struct buffer *room)
{
    bool record = group_lease_has_records(kv);
    struct view prefix = view_of_text(record ? KV_ENDED_ROW_PREFIX : KV_LEASE_ROW_PREFIX);
    buffer_append(room, prefix.data, prefix.size);
    system_number_text(room, record ? (uint64_t)id % ENDED_SLOTS : (uint64_t)id);
    return view_of(room->data, room->size);
}

/* The value of the lease's row; empty: there is none. */
static struct view row_of(const struct kv *kv, int64_t id)
{
    struct buffer room = {0};
    struct view value = {0};
    (void)kv_system_get(kv, name_of(kv, id, &room), &value);
    buffer_free(&room);
    return value;
}

/* ---- lists ------------------------------------------------------------------------------------------- */

struct list {
    size_t count;
    uint32_t groups[PARTITIONS_MAX];
};

/* The groups that may have keys of the lease. Groups that a merge has emptied are left out. */
static struct list list_of(const struct kv *kv, int64_t id)
{
    struct list list = {.count = 0};
    struct view row = kv->cluster.map.version != 0 ? row_of(kv, id) : view_of(NULL, 0);
    struct reader in = {.data = row.data, .size = row.size};
    while (in.size >= sizeof(uint32_t) && list.count < PARTITIONS_MAX) {
        uint32_t group = reader_u32(&in);
        if (partition_map_of_group(&kv->cluster.map, group) != NULL) {
            list.groups[list.count++] = group;
        }
    }
    return list;
}

static bool list_has(const struct list *list, uint32_t group)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->groups[i] == group) {
            return true;
        }
    }
    return group == 0;
}

static void list_add(struct kv *kv, int64_t id, const struct list *list, uint32_t group)
{
    struct buffer room = {0};
    struct buffer value = {0};
    if (list_has(list, group)) {
        return;
    }
    for (size_t i = 0; i < list->count; i++) {
        buffer_u32(&value, list->groups[i]);
    }
    buffer_u32(&value, group);
    system_put(kv, name_of(kv, id, &room), view_of(value.data, value.size));
    buffer_free(&room);
    buffer_free(&value);
}

static bool is_switching(const struct kv *kv, const struct list *list)
{
    const struct partition_transfer *t = &kv->cluster.map.transfer;
    return t->phase == TRANSFER_SWITCHING && list_has(list, t->source);
}

void group_lease_name_groups(const struct kv *kv, int64_t id, struct result *result)
{
    struct list list = list_of(kv, id);
    for (size_t i = 0; id == 0 && i < kv->cluster.map.count; i++) {
        if (kv->cluster.map.items[i].group != 0) {
            list.groups[list.count++] = kv->cluster.map.items[i].group;
        }
    }
    for (size_t i = 0; i < list.count; i++) {
        result_add_lease(result, &(struct lease_info){.group = list.groups[i]});
    }
}

/* ---- the first key in a group -------------------------------------------------------------------------- */

static struct lease *record_of(struct kv *kv, int64_t id)
{
    struct lease *lease = lease_table_find(&kv->leases, id);
    if (lease == NULL) {
        lease = lease_table_add(&kv->leases, id, 1, LEASE_TIME_MAX, 0);
        lease_table_mark(&kv->leases, lease);
    }
    return lease;
}

bool group_lease_keep(struct kv *kv, int64_t id)
{
    return group_lease_has_records(kv) ? record_of(kv, id) != NULL : lease_exists(kv, id);
}

bool group_lease_join(struct kv *kv, int64_t id, uint32_t group)
{
    if (!lease_exists(kv, id)) {
        return false;
    }
    const struct list list = list_of(kv, id);
    list_add(kv, id, &list, group);
    return true;
}

enum err group_lease_apply(struct kv *kv, const struct command *c)
{
    struct reader in = {.data = c->second.data, .size = c->second.size};
    bool joins = c->op == COMMAND_LEASE_JOIN;
    uint64_t number = joins ? reader_u32(&in) : reader_u64(&in);
    uint64_t ended = 0;
    if (in.failed || in.size > 0 || !kv->at || joins == group_lease_has_records(kv)) {
        return ERR_MALFORMED;
    }
    if (joins) {
        if (!lease_exists(kv, c->lease_id)) {
            return ERR_LEASE_NOT_FOUND;
        }
        if (partition_map_of_group(&kv->cluster.map, (uint32_t)number) == NULL) {
            return ERR_MOVED;
        }
        (void)group_lease_join(kv, c->lease_id, (uint32_t)number);
        return OK;
    }
    /*
     * Refuse if the lease may have ended here since the JOIN. An end that still waits for its FINISH needs no check,
     * because that FINISH removes the record.
     */
    if (system_number(row_of(kv, c->lease_id), &ended) && ended > number) {
        return ERR_ABORTED;
    }
    (void)record_of(kv, c->lease_id);
    return OK;
}

/* ---- the end ----------------------------------------------------------------------------------------- */

enum err group_lease_end_refusal(const struct kv *kv, int64_t id, struct result *result)
{
    const struct list list = list_of(kv, id);
    if (is_switching(kv, &list)) {
        return ERR_MOVED;
    }
    if (result != NULL) {
        group_lease_name_groups(kv, id, result);
    }
    return list.count > 0 ? ERR_LEASE_ELSEWHERE : OK;
}

void group_lease_remove(struct kv *kv, struct lease **lease)
{
    if (kv->cluster.map.version != 0) {
        struct buffer room = {0};
        system_remove(kv, name_of(kv, (*lease)->id, &room));
        buffer_free(&room);
    }
    lease_table_remove(&kv->leases, lease);
}

static bool next_lease(struct reader *in, struct two_phase_lease *out)
{
    out->id = (int64_t)reader_u64(in);
    out->deadline_us = reader_u64(in);
    out->within = view_of(NULL, 0);
    if (out->deadline_us == TWO_PHASE_LEASE_WITHIN) {
        out->deadline_us = 0;
        out->within = reader_view(in);
    }
    return !in->failed;
}

enum err group_lease_count_keys(struct kv *kv, struct view body, uint64_t *out)
{
    struct reader in = {.data = body.data, .size = body.size};
    struct two_phase_lease named;
    enum err error = OK;
    *out = 0;
    while (error == OK && next_lease(&in, &named)) {
        const struct lease *lease = lease_table_find(&kv->leases, named.id);
        if (lease != NULL) {
            error = large_deletes_detach(kv, lease);
            *out += lease->key_count;
        }
    }
    return error;
}

void group_lease_examine(const struct kv *kv, struct view body, struct buffer *ops)
{
    struct reader in = {.data = body.data, .size = body.size};
    struct two_phase_lease named;
    for (size_t i = 0; next_lease(&in, &named); i++) {
        if (lease_has_key_outside(kv, named.id, named.within)) {
            while (ops->size <= i) {
                buffer_u8(ops, 0);
            }
            ops->data[i] = 1;
        }
    }
}

static bool may_end(const struct kv *kv, const struct two_phase_decide *d, const struct two_phase_lease *named)
{
    const struct lease *lease = lease_table_find(&kv->leases, named->id);
    const struct list list = list_of(kv, named->id);
    size_t prepared = 0;
    if (lease == NULL || is_switching(kv, &list)) {
        return false;
    }
    if (named->deadline_us != 0 && !lease_has_run_out(kv, lease, named->deadline_us)) {
        return false; /* renewed while the groups were being prepared (trap P36) */
    }
    for (size_t i = 0; i < d->participant_count; i++) {
        prepared += list_has(&list, d->participants[i].group) ? 1 : 0;
    }
    return prepared == list.count; /* otherwise another group has joined meanwhile */
}

void group_lease_choose(const struct kv *kv, const struct two_phase_decide *d, struct buffer *path)
{
    struct reader in = {.data = d->part.body.data, .size = d->part.body.size};
    struct two_phase_lease named;
    for (size_t i = 0; next_lease(&in, &named); i++) {
        if ((i < d->checks.ops.size && d->checks.ops.data[i] != 0) ||
            lease_has_key_outside(kv, named.id, named.within)) {
            buffer_u8(path, TWO_PHASE_LEASE_DENIED);
        } else {
            buffer_u8(path, may_end(kv, d, &named) ? 1 : 0);
        }
    }
}

/* Notes that the lease ends. Returns the lease or its record; NULL: this group has none. */
static struct lease *note_end(struct kv *kv, const struct two_phase_lease *named)
{
    if (group_lease_has_records(kv)) {
        struct buffer room = {0};
        system_put_number(kv, name_of(kv, named->id, &room), (uint64_t)kv->present + 1);
        buffer_free(&room);
    } else if (named->deadline_us != 0) {
        kv->leases_expired_together++;
    }
    return lease_table_find(&kv->leases, named->id);
}

static enum err end_one(struct write *w, struct lease *lease)
{
    struct kv *kv = w->kv;
    struct view *keys = lease_table_keys(lease);
    enum err error = write_delete_lease(w, lease, keys, lease->key_count);
    mem_free(keys);
    if (error == OK) {
        group_lease_remove(kv, &lease);
    }
    return error;
}

enum err group_lease_end(struct kv *kv, const struct two_phase_part *part, struct view path, uint64_t first_sub)
{
    struct reader in = {.data = part->body.data, .size = part->body.size};
    struct two_phase_lease named;
    struct write w = write_begin(kv);
    enum err error = OK;
    w.count = first_sub;
    for (size_t i = 0; error == OK && i < path.size && next_lease(&in, &named); i++) {
        struct lease *lease = path.data[i] == 1 ? note_end(kv, &named) : NULL;
        if (lease != NULL && part->kind == TWO_PHASE_WIDE_LEASE) {
            return lease_end_wide(kv, lease, first_sub);
        }
        error = lease != NULL ? end_one(&w, lease) : OK;
    }
    write_end(&w);
    return error;
}

/* ---- transfers --------------------------------------------------------------------------------------- */

void group_lease_give(struct kv *kv)
{
    struct lease_line *lines = lease_table_lines(&kv->leases);
    for (size_t i = 0; i < kv->leases.leases.count; i++) {
        const struct lease *lease = lease_table_find(&kv->leases, lines[i].id);
        struct view *keys = lease_table_keys(lease);
        for (size_t k = lease->key_count; k > 0; k--) {
            if (!ranges_have(kv, keys[k - 1], view_of(NULL, 0))) {
                lease_detach(kv, lines[i].id, keys[k - 1]);
            }
        }
        mem_free(keys);
    }
    mem_free(lines);
}

enum err group_lease_adopt(struct kv *kv, struct view from, struct view to)
{
    struct kv_lease_key *keys = NULL;
    size_t count = 0;
    enum err error = kv_reader_lease_keys(kv->reader, &keys, &count);
    for (size_t i = 0; error == OK && i < count; i++) {
        if (!partition_bounds_cover(from, to, keys[i].key, view_of(NULL, 0))) {
            continue;
        }
        ASSERT(group_lease_has_records(kv) || lease_exists(kv, keys[i].lease)); /* no lease ends during the switch */
        lease_table_attach(&kv->leases, record_of(kv, keys[i].lease), keys[i].key);
    }
    mem_free(keys);
    return error;
}

void group_lease_inherit(struct kv *kv, uint32_t source, uint32_t target)
{
    struct lease_line *lines = lease_table_lines(&kv->leases);
    for (size_t i = 0; i < kv->leases.leases.count; i++) {
        const struct list list = list_of(kv, lines[i].id);
        if (list_has(&list, source)) {
            list_add(kv, lines[i].id, &list, target);
        }
    }
    mem_free(lines);
}
