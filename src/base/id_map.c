/* SPDX-License-Identifier: Apache-2.0 */
/*
 * id_map.c: see id_map.h.
 */
#include "id_map.h"

#define ID_MAP_SLOTS_MIN 256
#define ID_MAP_SPREAD    UINT64_C(0x9e3779b97f4a7c15) /* 2^64 divided by the golden ratio */

static size_t home(const struct id_map *p, uint64_t id)
{
    return (size_t)((id * ID_MAP_SPREAD) >> 32) & (p->capacity - 1);
}

static void insert(struct id_map *p, uint64_t id, void *value)
{
    size_t at = home(p, id);
    while (p->slots[at].id != 0) {
        ASSERT(p->slots[at].id != id);
        at = (at + 1) & (p->capacity - 1);
    }
    p->slots[at] = (struct id_map_slot){.id = id, .value = value};
}

void id_map_add(struct id_map *p, uint64_t id, void *value)
{
    ASSERT(id != 0);
    if ((p->count + 1) * 2 > p->capacity) {
        struct id_map old = *p;
        p->capacity = old.capacity == 0 ? ID_MAP_SLOTS_MIN : old.capacity * 2;
        p->slots = mem_zalloc(p->capacity * sizeof(struct id_map_slot));
        for (size_t i = 0; i < old.capacity; i++) {
            if (old.slots[i].id != 0) {
                insert(p, old.slots[i].id, old.slots[i].value);
            }
        }
        mem_free(old.slots);
    }
    insert(p, id, value);
    p->count++;
}

/* The slot of an id; SIZE_MAX if there is none. */
static size_t slot_of(const struct id_map *p, uint64_t id)
{
    if (id == 0 || p->capacity == 0) {
        return SIZE_MAX;
    }
    size_t at = home(p, id);
    while (p->slots[at].id != id) {
        if (p->slots[at].id == 0) {
            return SIZE_MAX;
        }
        at = (at + 1) & (p->capacity - 1);
    }
    return at;
}

void *id_map_find(const struct id_map *p, uint64_t id)
{
    size_t at = slot_of(p, id);
    return at == SIZE_MAX ? NULL : p->slots[at].value;
}

void *id_map_take(struct id_map *p, uint64_t id)
{
    size_t at = slot_of(p, id);
    if (at == SIZE_MAX) {
        return NULL;
    }
    size_t mask = p->capacity - 1;
    void *value = p->slots[at].value;
    /* Close the gap: move back every entry whose search would now end at the empty slot. */
    size_t gap = at;
    for (size_t next = (gap + 1) & mask; p->slots[next].id != 0; next = (next + 1) & mask) {
        size_t from_home = (next - home(p, p->slots[next].id)) & mask;
        size_t from_gap = (next - gap) & mask;
        if (from_home >= from_gap) {
            p->slots[gap] = p->slots[next];
            gap = next;
        }
    }
    p->slots[gap] = (struct id_map_slot){0};
    p->count--;
    return value;
}

void **id_map_list(const struct id_map *p)
{
    void **list = mem_zalloc((p->count + 1) * sizeof(void *));
    for (size_t i = 0, count = 0; i < p->capacity; i++) {
        if (p->slots[i].id != 0) {
            list[count++] = p->slots[i].value;
        }
    }
    return list;
}

void id_map_free(struct id_map *p)
{
    mem_free(p->slots);
    *p = (struct id_map){0};
}

void id_map_check(const struct id_map *p)
{
    size_t seen = 0;
    for (size_t i = 0; i < p->capacity; i++) {
        if (p->slots[i].id == 0) {
            continue;
        }
        seen++;
        for (size_t at = home(p, p->slots[i].id); at != i; at = (at + 1) & (p->capacity - 1)) {
            ASSERT(p->slots[at].id != 0);
        }
    }
    ASSERT(seen == p->count);
    ASSERT(p->count * 2 <= p->capacity);
}
