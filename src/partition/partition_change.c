/* SPDX-License-Identifier: Apache-2.0 */
/* partition_change.c: the versions of a map during a split or a merge; see partition.h. */
#include "partition.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

const char *transfer_phase_text(enum transfer_phase phase)
{
    static const char *const texts[] = {"", "copying", "switching", "cleaning", "cancelling"};
    return texts[phase];
}

void partition_map_begin(struct partition_map *m, const char *name)
{
    struct partition all = {.group = 0};
    ASSERT(m->count == 0);
    (void)snprintf(all.name, sizeof(all.name), "%s", name);
    partition_map_add(m, &all);
    m->version = 1;
    m->next_group = 1;
}

/* The index of the group's partition; m->count: it has none. */
static size_t place_of(const struct partition_map *m, uint32_t group)
{
    const struct partition *p = partition_map_of_group(m, group);
    return p == NULL ? m->count : (size_t)(p - m->items);
}

/* ---- the switch ---------------------------------------------------------------------------------- */

static void set_bound(struct partition *p, struct bytes *bound, const struct bytes *key)
{
    if (p->origin == PARTITION_BEGAN_SO) {
        p->origin = PARTITION_BEGAN_OTHERWISE;
        bytes_free(&p->first_from);
        bytes_free(&p->first_to);
        p->first_from = bytes_copy(bytes_view(&p->from));
        p->first_to = bytes_copy(bytes_view(&p->to));
    }
    bytes_free(bound);
    *bound = bytes_copy(bytes_view(key));
}

bool partition_map_leaves_group_0(const struct partition_map *m)
{
    const struct partition_transfer *t = &m->transfer;
    const struct partition *p =
        t->has_spare && t->source == GROUP_DEFAULT ? partition_map_of_group(m, t->source) : NULL;
    return p != NULL && view_equal(bytes_view(&p->from), bytes_view(&t->from)) &&
           view_equal(bytes_view(&p->to), bytes_view(&t->to));
}

static void switch_split(struct partition_map *m)
{
    struct partition_transfer *t = &m->transfer;
    size_t at = place_of(m, t->source);
    struct partition *source = &m->items[at];
    if (partition_map_leaves_group_0(m)) {
        partition_free(source);
        memmove(source, source + 1, (--m->count - at) * sizeof(m->items[0]));
    } else if (view_equal(bytes_view(&source->from), bytes_view(&t->from))) {
        set_bound(source, &source->from, &t->to);
    } else {
        set_bound(source, &source->to, &t->from);
        at++;
    }
    set_bound(&t->spare, &t->spare.from, &t->from);
    set_bound(&t->spare, &t->spare.to, &t->to);
    ARRAY_RESERVE(m->items, m->capacity, m->count + 1);
    memmove(&m->items[at + 1], &m->items[at], (m->count - at) * sizeof(m->items[0]));
    m->items[at] = t->spare;
    m->count++;
    t->spare = (struct partition){.group = 0};
    t->has_spare = false;
}

static void switch_merge(struct partition_map *m)
{
    struct partition_transfer *t = &m->transfer;
    size_t at = place_of(m, t->source);
    struct partition *source = &m->items[at];
    struct partition *target = &m->items[place_of(m, t->target)];
    if (target < source) {
        set_bound(target, &target->to, &t->to);
    } else {
        set_bound(target, &target->from, &t->from);
    }
    set_bound(source, &source->from, &(struct bytes){0});
    partition_free(&t->spare);
    t->spare = *source;
    t->has_spare = true;
    m->count--;
    memmove(source, source + 1, (m->count - at) * sizeof(m->items[0]));
}

void partition_map_advance(struct partition_map *m)
{
    struct partition_transfer *t = &m->transfer;
    ASSERT(t->phase != TRANSFER_NONE);
    m->version++;
    if (t->phase == TRANSFER_COPYING) {
        t->phase = TRANSFER_SWITCHING;
    } else if (t->phase == TRANSFER_SWITCHING) {
        if (t->has_spare) {
            switch_split(m);
        } else {
            switch_merge(m);
        }
        t->phase = TRANSFER_CLEANING;
    } else {
        bytes_free(&t->from);
        bytes_free(&t->to);
        partition_free(&t->spare);
        *t = (struct partition_transfer){.phase = TRANSFER_NONE};
    }
}

/* ---- requests ------------------------------------------------------------------------------------ */

static bool is_busy(const struct partition_map *m, char *problem)
{
    const struct partition_transfer *t = &m->transfer;
    char range[PARTITION_RANGE_TEXT_MAX];
    if (m->recovery_id != 0) {
        (void)snprintf(problem, PARTITION_PROBLEM_MAX, "a recovery is in progress; retry when it has finished");
        return true;
    }
    if (t->phase == TRANSFER_NONE) {
        return false;
    }
    (void)snprintf(problem, PARTITION_PROBLEM_MAX, "a split or merge of %s is %s; expected one at a time",
                   partition_range_text(bytes_view(&t->from), bytes_view(&t->to), range),
                   transfer_phase_text(t->phase));
    return true;
}

/* Whether the group's partition is still being restored. Its keys then stay in that group. */
static bool is_restoring(const struct partition_map *m, uint32_t group, char *problem)
{
    const struct partition *p = partition_map_of_group(m, group);
    if (p == NULL || (p->awaited_revision == 0 && !p->awaits_replica)) {
        return false;
    }
    (void)snprintf(problem, PARTITION_PROBLEM_MAX, "partition \"%s\" %s; expected that to finish first", p->name,
                   p->awaited_revision != 0 ? "awaits its keys from a backup" : "awaits a replica after a restore");
    return true;
}

/* Adds a copy of the transfer, unless the map would be invalid after the switch. */
static enum err begin(struct partition_map *m, const struct partition_transfer *transfer, char *problem)
{
    if (is_restoring(m, transfer->source, problem) || is_restoring(m, transfer->target, problem)) {
        return ERR_INVALID;
    }
    struct partition_map borrowed = *m;
    struct partition_map next;
    size_t at = 0;
    borrowed.transfer = *transfer;
    borrowed.transfer.phase = TRANSFER_COPYING;
    borrowed.transfer.id = ++borrowed.version;
    borrowed.next_group += transfer->has_spare ? 1 : 0;
    partition_map_copy(&borrowed, &next);
    partition_map_advance(&next);
    partition_map_advance(&next);
    enum err error = partition_map_check(&next, &at, problem);
    partition_map_free(&next);
    if (error == OK) {
        partition_map_copy(&borrowed, &next);
        partition_map_free(m);
        *m = next;
    }
    return error;
}

static bool has_name(const struct partition_map *m, const char *name)
{
    for (size_t i = 0; i < m->count; i++) {
        if (strcmp(m->items[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* The keys [from, to) of the group `source` go to a new group. */
static enum err begin_with_new_group(struct partition_map *m, uint32_t source, struct bytes from, struct bytes to,
                                     const struct partition *fresh, char *problem)
{
    struct partition_transfer t = {
        .source = source, .target = m->next_group, .from = from, .to = to, .has_spare = true, .spare = *fresh};
    t.spare.group = t.target;
    t.spare.origin = PARTITION_BEGAN_EMPTY;
    t.spare.from = t.spare.to = t.spare.first_from = t.spare.first_to = (struct bytes){0};
    for (uint32_t number = t.target; fresh->name[0] == '\0' && (number == t.target || has_name(m, t.spare.name));
         number++) {
        (void)snprintf(t.spare.name, sizeof(t.spare.name), "p%" PRIu32, number);
    }
    return begin(m, &t, problem);
}

/* A node runs at most PARTITIONS_MAX groups beside that of a transfer, and group 0 is one of them. */
static bool is_full(const struct partition_map *m, char *problem)
{
    if (partition_map_group_count(m) < PARTITIONS_MAX) {
        return false;
    }
    (void)snprintf(problem, PARTITION_PROBLEM_MAX,
                   "the cluster has %zu partitions, which is the limit; merge two of them first", m->count);
    return true;
}

enum err partition_map_leave_group_0(struct partition_map *m, const struct partition *fresh, char *problem)
{
    const struct partition *p = partition_map_of_group(m, GROUP_DEFAULT);
    if (is_busy(m, problem) || is_full(m, problem)) {
        return ERR_INVALID;
    }
    return begin_with_new_group(m, GROUP_DEFAULT, p->from, p->to, fresh, problem);
}

enum err partition_map_split(struct partition_map *m, struct view at, bool lower, const struct partition *fresh,
                             char *problem)
{
    const struct partition *p = &m->items[partition_map_find(m, at)];
    char text[PARTITION_BOUND_TEXT_MAX];
    if (is_busy(m, problem)) {
        return ERR_INVALID;
    }
    if (view_equal(at, bytes_view(&p->from))) {
        (void)snprintf(problem, PARTITION_PROBLEM_MAX,
                       "partition \"%s\" begins at %s already; expected a key inside a partition", p->name,
                       partition_bound_text(at, text));
        return ERR_INVALID;
    }
    if (at.size == 1 && at.data[0] == 0) {
        (void)snprintf(problem, PARTITION_PROBLEM_MAX, "no key comes before 0x00; expected a key inside a partition");
        return ERR_INVALID;
    }
    if (is_full(m, problem)) {
        return ERR_INVALID;
    }
    struct bytes bound = bytes_copy(at);
    enum err error = begin_with_new_group(m, p->group, lower ? p->from : bound, lower ? bound : p->to, fresh, problem);
    bytes_free(&bound);
    return error;
}

enum err partition_map_merge(struct partition_map *m, uint32_t source, uint32_t target, char *problem)
{
    size_t from = place_of(m, source);
    size_t to = place_of(m, target);
    if (is_busy(m, problem)) {
        return ERR_INVALID;
    }
    if (from == m->count || to == m->count) {
        (void)snprintf(problem, PARTITION_PROBLEM_MAX, "group %" PRIu32 " has no partition; expected two partitions",
                       from == m->count ? source : target);
        return ERR_INVALID;
    }
    const struct partition *p = &m->items[from];
    if (from + 1 != to && to + 1 != from) {
        (void)snprintf(problem, PARTITION_PROBLEM_MAX,
                       "partitions \"%s\" and \"%s\" have no common bound; expected adjacent partitions", p->name,
                       m->items[to].name);
        return ERR_INVALID;
    }
    if (source == 0) {
        (void)snprintf(problem, PARTITION_PROBLEM_MAX,
                       "partition \"%s\" is in group 0, which cannot end; expected a merge into it", p->name);
        return ERR_INVALID;
    }
    return begin(m, &(struct partition_transfer){.source = source, .target = target, .from = p->from, .to = p->to},
                 problem);
}

enum err partition_map_cancel(struct partition_map *m, char *problem)
{
    if (m->transfer.phase == TRANSFER_CANCELLING) {
        (void)snprintf(problem, PARTITION_PROBLEM_MAX,
                       "the split or merge is cancelled already; it ends when its groups have done their part");
        return ERR_INVALID;
    }
    if (m->transfer.phase != TRANSFER_COPYING) {
        (void)snprintf(problem, PARTITION_PROBLEM_MAX,
                       "no split or merge is copying keys; expected one that has not begun to switch");
        return ERR_INVALID;
    }
    m->transfer.phase = TRANSFER_CANCELLING;
    m->version++;
    return OK;
}
