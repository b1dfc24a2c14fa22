/* SPDX-License-Identifier: Apache-2.0 */
/* file_budget.c: see file_budget.h. */
#include "file_budget.h"

static uint64_t lacking(const struct file_budget *b, size_t replicas)
{
    uint64_t needed = replicas * b->per_replica;
    return needed > b->spare ? needed - b->spare : 0;
}

bool file_budget_grow(struct file_budget *b, size_t replicas)
{
    uint64_t wanted = lacking(b, replicas);
    while (b->taken < wanted && b->taken + FILE_BUDGET_CLIENTS_MIN < b->connections_max &&
           credits_take(b->connections, 1)) {
        b->taken++;
    }
    return b->taken >= wanted;
}

void file_budget_shrink(struct file_budget *b, size_t replicas)
{
    uint64_t wanted = lacking(b, replicas);
    if (b->taken > wanted) {
        credits_give(b->connections, b->taken - wanted);
        b->taken = wanted;
    }
}
