/* SPDX-License-Identifier: Apache-2.0 */
/* map_equal.h: whether two maps have the same version and the same partitions. */
#ifndef HOLDFAST_TESTS_MAP_EQUAL_H
#define HOLDFAST_TESTS_MAP_EQUAL_H

#include "partition.h"

#include <string.h>

static inline bool partition_equal(const struct partition *a, const struct partition *b)
{
    bool equal = strcmp(a->name, b->name) == 0 && view_equal(bytes_view(&a->from), bytes_view(&b->from)) &&
                 view_equal(bytes_view(&a->to), bytes_view(&b->to)) && a->group == b->group && a->voters == b->voters &&
                 a->node_count == b->node_count && a->founder_count == b->founder_count;
    for (size_t i = 0; equal && i < a->node_count; i++) {
        equal = strcmp(a->nodes[i], b->nodes[i]) == 0;
    }
    return equal && memcmp(a->founders, b->founders, a->founder_count * sizeof(a->founders[0])) == 0;
}

static inline bool partition_map_equal(const struct partition_map *a, const struct partition_map *b)
{
    bool equal = a->version == b->version && a->next_group == b->next_group && a->count == b->count &&
                 a->transfer.phase == b->transfer.phase && a->transfer.id == b->transfer.id;
    for (size_t i = 0; equal && i < a->count; i++) {
        equal = partition_equal(&a->items[i], &b->items[i]);
    }
    return equal;
}

#endif
