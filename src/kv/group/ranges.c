/* SPDX-License-Identifier: Apache-2.0 */
/* ranges.c: see ranges.h. */
#include "ranges.h"

#include "command/txn_walk.h"
#include "partition.h"
#include "kv/state.h"
#include "kv/system.h"

#include <string.h>

/* ---- questions ------------------------------------------------------------------------------------ */

struct kv_served kv_served(const struct kv *kv)
{
    const struct ranges *r = &kv->ranges;
    return (struct kv_served){
        .map_version = r->map_version, .none = r->none, .from = bytes_view(&r->from), .to = bytes_view(&r->to)};
}

bool ranges_have(const struct kv *kv, struct view key, struct view range_end)
{
    const struct ranges *r = &kv->ranges;
    if (r->map_version == 0 || key.size == 0) {
        return true;
    }
    return !r->none && partition_bounds_cover(bytes_view(&r->from), bytes_view(&r->to), key, range_end);
}

static bool have_compares(const struct kv *kv, const struct txn_body *body)
{
    bool have = true;
    for (size_t i = 0; have && i < body->compare_count; i++) {
        have = ranges_have(kv, body->compares[i].key, body->compares[i].range_end);
    }
    return have;
}

static bool have_op(const struct kv *kv, const struct txn_op *op)
{
    switch (op->kind) {
    case TXN_RANGE:
        return ranges_have(kv, op->range.key, op->range.range_end);
    case TXN_PUT:
        return ranges_have(kv, op->key, view_of(NULL, 0));
    case TXN_DELETE_RANGE:
        return ranges_have(kv, op->key, op->range_end);
    case TXN_TXN:
        return have_compares(kv, op->txn);
    case TXN_NONE:
        break;
    }
    return true;
}

bool ranges_have_txn(const struct kv *kv, const struct txn_body *body)
{
    struct txn_walk walk;
    const struct txn_op *op = NULL;
    if (kv->ranges.map_version == 0) {
        return true;
    }
    bool have = have_compares(kv, body);
    txn_walk_begin(&walk, body);
    while (have && (op = txn_walk_next(&walk)) != NULL) {
        have = have_op(kv, op);
    }
    return have;
}

enum err ranges_refusal(const struct kv *kv, const struct command *c)
{
    bool serves = true;
    if (kv->ranges.map_version == 0) {
        return OK;
    }
    if (command_has_rule(c->op, OP_RULE_KEY)) {
        serves = ranges_have(kv, c->key, view_of(NULL, 0));
    } else if (command_has_rule(c->op, OP_RULE_RANGE)) {
        serves = ranges_have(kv, c->key, c->range_end);
    }
    return serves && (kv->at || !command_has_rule(c->op, OP_RULE_REVISION)) ? OK : ERR_MOVED;
}

/* ---- changes -------------------------------------------------------------------------------------- */

static void name_range(struct buffer *name, struct view from)
{
    buffer_append(name, KV_RANGE_ROW_PREFIX, strlen(KV_RANGE_ROW_PREFIX));
    buffer_append(name, from.data, from.size);
}

void ranges_set(struct kv *kv, const struct kv_served *served)
{
    const struct ranges next = {.map_version = served->map_version,
                                .none = served->none,
                                .from = bytes_copy(served->from),
                                .to = bytes_copy(served->to)};
    struct buffer name = {0};
    name_range(&name, bytes_view(&kv->ranges.from));
    system_remove(kv, view_of(name.data, name.size));
    ranges_free(kv);
    kv->ranges = next;
    system_put_number(kv, view_of_text(KV_RANGES_ROW), next.map_version);
    if (!next.none) {
        name.size = 0;
        name_range(&name, bytes_view(&next.from));
        system_put(kv, view_of(name.data, name.size), bytes_view(&next.to));
    }
    buffer_free(&name);
}

void ranges_begin(struct kv *kv, const struct partition *p, uint64_t map_version)
{
    struct kv_served served = {.map_version = map_version, .none = p == NULL};
    ASSERT(kv->ranges.map_version == 0);
    if (p != NULL) {
        served.from = bytes_view(&p->from);
        served.to = bytes_view(&p->to);
    }
    ranges_set(kv, &served);
}

void kv_batch_add_partition(struct kv_batch *b, const struct partition *p)
{
    struct buffer name = {0};
    bool same = p->origin == PARTITION_BEGAN_SO;
    kv_batch_add_system(b, view_of_text(KV_RANGES_ROW), view_of_text("1"), false);
    if (p->origin != PARTITION_BEGAN_EMPTY) {
        name_range(&name, bytes_view(same ? &p->from : &p->first_from));
        kv_batch_add_system(b, view_of(name.data, name.size), bytes_view(same ? &p->to : &p->first_to), false);
    }
    buffer_free(&name);
}

/* ---- the whole ------------------------------------------------------------------------------------ */

enum err ranges_load(struct kv *kv)
{
    struct view prefix = view_of_text(KV_RANGE_ROW_PREFIX);
    struct view name = {0};
    struct view value;
    struct ranges *r = &kv->ranges;
    if (kv_system_get(kv, view_of_text(KV_RANGES_ROW), &value) &&
        (!system_number(value, &r->map_version) || r->map_version == 0)) {
        return ERR_CORRUPT;
    }
    if (!kv_system_next(kv, prefix, &name, &value)) {
        r->none = r->map_version != 0;
        return OK;
    }
    r->from = bytes_copy(view_of(name.data + prefix.size, name.size - prefix.size));
    r->to = bytes_copy(value);
    return r->map_version == 0 || kv_system_next(kv, prefix, &name, &value) ? ERR_CORRUPT : OK;
}

void ranges_free(struct kv *kv)
{
    bytes_free(&kv->ranges.from);
    bytes_free(&kv->ranges.to);
    kv->ranges = (struct ranges){0};
}
