/* SPDX-License-Identifier: Apache-2.0 */
/*
 * id_map.h: finds an object by its number. A hash table with open addressing and linear probing. The
 * numbers come from a counter. The hash spreads them, because removing an id visits all slots up to the next empty one.
 *
 * Invariants
 *  1. At most half of the slots are used.
 *  2. No slot between the home slot of an id and its actual slot is empty.
 *  3. An id is never 0 and never used twice.
 */
#ifndef HOLDFAST_ID_MAP_H
#define HOLDFAST_ID_MAP_H

#include "base.h"

struct id_map_slot {
    uint64_t id; /* 0: empty */
    void *value;
};

struct id_map {
    struct id_map_slot *slots;
    size_t count, capacity; /* capacity is a power of two, or 0 */
};

void id_map_add(struct id_map *p, uint64_t id, void *value);
/* The value; NULL if the map lacks this id. */
void *id_map_find(const struct id_map *p, uint64_t id);
/* As id_map_find, and removes the id from the map. */
void *id_map_take(struct id_map *p, uint64_t id);
/* A copy of all values, so that the map may change while they are visited. It ends with NULL; free it with mem_free. */
void **id_map_list(const struct id_map *p);
void id_map_free(struct id_map *p);
void id_map_check(const struct id_map *p);

#endif
