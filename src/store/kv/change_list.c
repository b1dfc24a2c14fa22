/* SPDX-License-Identifier: Apache-2.0 */
/* change_list.c: see change_list.h. */
#include "change_list.h"

#include "store/sqlite/db.h"

#include <stdlib.h>

void change_list_clear(struct change_list *l)
{
    mem_free(l->items);
    mem_free(l->runs);
    *l = (struct change_list){0};
}

void change_list_add(struct change_list *l, uint64_t change)
{
    ASSERT(change >= l->passed);
    ARRAY_RESERVE(l->items, l->capacity, l->count + 1);
    l->items[l->count++] = change;
}

static bool run_before(const struct change_list *l, size_t a, size_t b)
{
    return l->items[l->runs[a].at] < l->items[l->runs[b].at];
}

static void run_swap(struct change_list *l, size_t a, size_t b)
{
    struct change_run run = l->runs[a];
    l->runs[a] = l->runs[b];
    l->runs[b] = run;
}

static void run_sink(struct change_list *l, size_t at)
{
    for (;;) {
        size_t least = at;
        for (size_t child = 2 * at + 1; child <= 2 * at + 2 && child < l->run_count; child++) {
            least = run_before(l, child, least) ? child : least;
        }
        if (least == at) {
            return;
        }
        run_swap(l, at, least);
        at = least;
    }
}

void change_list_sort(struct change_list *l)
{
    if (l->sorted == l->count) {
        return;
    }
    qsort(l->items + l->sorted, l->count - l->sorted, sizeof(l->items[0]), db_compare_u64);
    ARRAY_RESERVE(l->runs, l->run_capacity, l->run_count + 1);
    l->runs[l->run_count] = (struct change_run){.at = l->sorted, .end = l->count};
    l->sorted = l->count;
    size_t at = l->run_count++;
    while (at > 0 && run_before(l, at, (at - 1) / 2)) {
        run_swap(l, at, (at - 1) / 2);
        at = (at - 1) / 2;
    }
}

static uint64_t take_from_runs(struct change_list *l)
{
    struct change_run *first = &l->runs[0];
    uint64_t change = l->items[first->at++];
    if (first->at == first->end) {
        *first = l->runs[--l->run_count];
    }
    run_sink(l, 0);
    ASSERT(change >= l->passed);
    l->passed = change;
    return change;
}

bool change_list_has_next(struct change_list *l)
{
    ASSERT(l->sorted == l->count);
    if (l->next_at == l->next_count) {
        l->next_at = l->next_count = 0;
        while (l->next_count < ARRAY_COUNT(l->next) && l->run_count > 0) {
            l->next[l->next_count++] = take_from_runs(l);
        }
    }
    return l->next_at < l->next_count;
}

uint64_t change_list_remove(struct change_list *l)
{
    ASSERT(l->next_at < l->next_count);
    l->removed_count++;
    return l->next[l->next_at++];
}
