/* SPDX-License-Identifier: Apache-2.0 */
/* partition_plan.c: see partition_plan.h. Merges come before splits, so that a cluster has as few groups as possible in
 * between. */
#include "partition_plan.h"

#include <stdio.h>
#include <string.h>

/* All keys of `a` are before those of `b`. */
static bool is_before(const struct partition *a, const struct partition *b)
{
    return a->to.size > 0 && view_compare(bytes_view(&a->to), bytes_view(&b->from)) <= 0;
}

static bool overlap(const struct partition *a, const struct partition *b)
{
    return !is_before(a, b) && !is_before(b, a);
}

/* The declared partitions with the first and with the last key of p. */
static const struct partition *first_of(const struct partition_map *declared, const struct partition *p)
{
    return &declared->items[partition_map_find(declared, bytes_view(&p->from))];
}

static const struct partition *last_of(const struct partition_map *declared, const struct partition *p)
{
    const struct partition *last = &declared->items[declared->count - 1];
    while (!overlap(last, p)) {
        last--;
    }
    return last;
}

/* The heir of p is the declared partition that will keep the Raft group of p. NULL: p is in group 0, and the declared
 * partition that belongs in group 0 has no keys of p. If no declared partition belongs in group 0, the heir leaves that
 * group by a move. */
static const struct partition *heir_of(const struct partition_map *declared, const struct partition *p)
{
    const struct partition *heir = NULL;
    bool stays_in_0 = p->group == GROUP_DEFAULT && partition_map_of_group(declared, GROUP_DEFAULT) != NULL;
    for (size_t i = 0; i < declared->count; i++) {
        const struct partition *d = &declared->items[i];
        bool fits = overlap(d, p) && (!stays_in_0 || partition_fits_group_0(d));
        if (fits && (heir == NULL || strcmp(d->name, p->name) == 0)) {
            heir = d;
        }
    }
    return heir;
}

/* Fill *out. model: the partition whose voters and nodes the request takes; NULL: the request names none. */
static bool request(struct partition_request *out, enum partition_action action, const char *name, const char *other,
                    const struct partition *model)
{
    *out = (struct partition_request){.action = action, .place = model != NULL};
    (void)snprintf(out->partition.name, sizeof(out->partition.name), "%s", name);
    (void)snprintf(out->other, sizeof(out->other), "%s", other);
    if (model != NULL) {
        partition_place_as(&out->partition, model);
    }
    return true;
}

static void free_name(const struct partition_map *declared, const struct partition_map *actual,
                      char out[PARTITION_NAME_MAX + 1])
{
    unsigned number = 0;
    do {
        (void)snprintf(out, PARTITION_NAME_MAX + 1, "interim-%u", ++number);
    } while (partition_map_named(declared, out) != NULL || partition_map_named(actual, out) != NULL);
}

static bool next_merge(const struct partition_map *declared, const struct partition_map *actual,
                       struct partition_request *out)
{
    const struct partition *zero = partition_map_of_group(actual, 0);
    /* Merge neighbours into group 0 until it has keys of its declared partition. */
    if (zero != NULL && heir_of(declared, zero) == NULL) {
        const struct partition *neighbour = is_before(zero, partition_map_of_group(declared, 0)) ? zero + 1 : zero - 1;
        return request(out, PARTITION_MERGE, neighbour->name, zero->name, NULL);
    }
    for (size_t i = 1; i < actual->count; i++) {
        const struct partition *low = &actual->items[i - 1], *high = &actual->items[i], *d = first_of(declared, low);
        if (d == last_of(declared, high)) {
            bool up = high->group == 0 || (low->group != 0 && strcmp(high->name, d->name) == 0);
            return request(out, PARTITION_MERGE, up ? low->name : high->name, up ? high->name : low->name, NULL);
        }
    }
    return false;
}

/* Find the next split. It cuts a partition from its ends, so that no key is copied to a new group twice. */
static bool next_split(const struct partition_map *declared, const struct partition_map *actual,
                       struct partition_request *out)
{
    for (size_t i = 0; i < actual->count; i++) {
        const struct partition *p = &actual->items[i], *first = first_of(declared, p), *last = last_of(declared, p);
        if (first == last) {
            continue;
        }
        char interim[PARTITION_NAME_MAX + 1];
        bool lower = heir_of(declared, p) != first;
        const struct partition *d = lower ? first : last;
        const struct bytes *at = lower ? &d->to : &d->from;
        free_name(declared, actual, interim);
        (void)request(out, PARTITION_SPLIT, partition_map_named(actual, d->name) == NULL ? d->name : interim, "", d);
        out->lower = lower;
        out->at_size = at->size;
        memcpy(out->at, at->data, at->size);
        return true;
    }
    return false;
}

/* Whether the cluster has split the partition into its partitions `first` to `last`. One of them has kept the name. */
static bool find_parts(const struct partition_map *declared, const struct partition *p,
                       const struct partition_map *actual, size_t *first, size_t *last)
{
    *first = 0;
    while (*first < actual->count && !view_equal(bytes_view(&actual->items[*first].from), bytes_view(&p->from))) {
        ++*first;
    }
    bool named = false;
    for (*last = *first; p->automatic && *last < actual->count; ++*last) {
        const struct partition *part = &actual->items[*last], *namesake = partition_map_named(declared, part->name);
        if (namesake != NULL && namesake != p) {
            return false;
        }
        named = named || namesake == p;
        if (view_equal(bytes_view(&part->to), bytes_view(&p->to))) {
            return named;
        }
    }
    return false;
}

void partition_plan_keep_splits(const struct partition_map *declared, const struct partition_map *actual,
                                struct partition_map *out)
{
    *out = (struct partition_map){.next_group = declared->next_group};
    for (const struct partition *p = declared->items; p < declared->items + declared->count; p++) {
        size_t first = 0, last = 0;
        if (!find_parts(declared, p, actual, &first, &last)) {
            partition_map_add(out, p);
            continue;
        }
        for (size_t i = first; i <= last; i++) {
            struct partition part = actual->items[i];
            part.group = p->group;
            partition_place_as(&part, p);
            partition_map_add(out, &part);
        }
    }
}

void partition_plan_wanted(const struct config *declared, const struct partition_map *actual, struct partition_map *out)
{
    if (declared->kv.split_bytes != 0) {
        partition_plan_keep_splits(declared->partitions, actual, out);
    } else {
        partition_map_copy(declared->partitions, out);
    }
}

bool partition_plan_next(const struct partition_map *declared, const struct partition_map *actual,
                         struct partition_request *out)
{
    if (next_merge(declared, actual, out) || next_split(declared, actual, out)) {
        return true;
    }
    ASSERT(declared->count == actual->count);
    for (size_t i = 0; i < actual->count; i++) {
        const struct partition *p = &actual->items[i], *d = &declared->items[i],
                               *holder = partition_map_named(actual, d->name);
        char interim[PARTITION_NAME_MAX + 1];
        if (holder == NULL) {
            return request(out, PARTITION_RENAME, p->name, d->name, NULL);
        }
        if (holder != p) {
            free_name(declared, actual, interim);
            return request(out, PARTITION_RENAME, holder->name, interim, NULL);
        }
        if (!partition_placed_alike(p, d)) {
            return request(out, PARTITION_MOVE, p->name, "", d);
        }
    }
    return false;
}

/* " with 3 voters on n1, n2, n4"; nothing for the cluster's own voters */
static void append_place(const struct partition *p, char *out)
{
    size_t used = strlen(out);
    if (p->voters != 0) {
        used += (size_t)snprintf(out + used, PARTITION_STEP_TEXT_MAX - used, " with %" PRIu32 " %s%s", p->voters,
                                 p->automatic ? "replica" : "voter", p->voters == 1 ? "" : "s");
    }
    for (size_t i = 0; !p->automatic && i < p->node_count && used < PARTITION_STEP_TEXT_MAX; i++) {
        used +=
            (size_t)snprintf(out + used, PARTITION_STEP_TEXT_MAX - used, "%s%s", i == 0 ? " on " : ", ", p->nodes[i]);
    }
}

const char *partition_plan_step_text(const struct partition_request *r, const struct partition_map *actual, char *out)
{
    const struct partition *p = &r->partition;
    struct view at = view_of(r->at, r->at_size);
    const struct partition *old = &actual->items[partition_map_find(actual, at)];
    char range[PARTITION_RANGE_TEXT_MAX];
    switch (r->action) {
    case PARTITION_SPLIT:
        partition_range_text(r->lower ? bytes_view(&old->from) : at, r->lower ? at : bytes_view(&old->to), range);
        (void)snprintf(out, PARTITION_STEP_TEXT_MAX, "split %s: %s become %s", old->name, range,
                       p->name[0] != '\0' ? p->name : "a new partition");
        break;
    case PARTITION_MERGE:
        (void)snprintf(out, PARTITION_STEP_TEXT_MAX, "merge %s into %s", p->name, r->other);
        break;
    case PARTITION_MOVE:
        (void)snprintf(out, PARTITION_STEP_TEXT_MAX, "place %s%s", p->name,
                       partition_fits_group_0(p) ? " on the cluster's voters" : "");
        break;
    case PARTITION_RENAME:
        (void)snprintf(out, PARTITION_STEP_TEXT_MAX, "rename %s to %s", p->name, r->other);
        break;
    case PARTITION_CANCEL:
        (void)snprintf(out, PARTITION_STEP_TEXT_MAX, "cancel the split or merge");
        break;
    }
    append_place(p, out);
    return out;
}

enum err partition_plan_take(const struct partition_request *step, struct partition_map *actual, char *problem)
{
    enum err error = partition_request_apply(step, actual, problem);
    while (actual->transfer.phase != TRANSFER_NONE) {
        partition_map_advance(actual);
    }
    return error;
}

enum err partition_plan_make(const struct partition_map *declared, struct partition_map *actual, struct buffer *lines,
                             char *problem)
{
    struct partition_request step;
    enum err error = OK;
    for (unsigned number = 1; error == OK && partition_plan_next(declared, actual, &step); number++) {
        char text[PARTITION_STEP_TEXT_MAX], line[PARTITION_STEP_TEXT_MAX + 16];
        (void)snprintf(line, sizeof(line), "%u. %s\n", number, partition_plan_step_text(&step, actual, text));
        buffer_append(lines, line, strlen(line));
        error = partition_plan_take(&step, actual, problem);
    }
    return error;
}
