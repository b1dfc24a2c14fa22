/* SPDX-License-Identifier: Apache-2.0 */
/* refused_writes.c: see refused_writes.h. */
#include "refused_writes.h"

#include "apply_reads.h"

struct refused_write {
    uint64_t request_id;
    struct result *result;
    bool two_phase; /* it is a PREPARE or DECIDE */
};

bool refused_writes_add(struct refused_writes *t, const struct entry *e, struct result **result)
{
    uint8_t op = 0;
    uint32_t key_size = 0;
    if ((*result)->error != ERR_PREPARED) {
        return false;
    }
    command_peek(e->data, &op, &key_size);
    ARRAY_RESERVE(t->items, t->capacity, t->count + 1);
    t->items[t->count++] = (struct refused_write){
        .request_id = e->request_id, .result = *result, .two_phase = op == COMMAND_PREPARE || op == COMMAND_DECIDE};
    *result = NULL;
    return true;
}

static void answer(struct refused_writes *t, const struct node_actors *links, bool all)
{
    size_t left = 0;
    bool two_phase = false;
    for (size_t i = 0; i < t->count; i++) {
        struct refused_write *w = &t->items[i];
        if (w->two_phase && two_phase && !all) {
            t->items[left++] = *w;
        } else {
            two_phase = two_phase || w->two_phase;
            answer_result(links, w->request_id, &w->result, 0);
        }
    }
    t->count = left;
}

void refused_writes_next(struct refused_writes *t, const struct node_actors *links)
{
    answer(t, links, false);
}

void refused_writes_end(struct refused_writes *t, const struct node_actors *links)
{
    answer(t, links, true);
}

void refused_writes_free(struct refused_writes *t)
{
    for (size_t i = 0; i < t->count; i++) {
        result_free(&t->items[i].result);
    }
    mem_free(t->items);
    *t = (struct refused_writes){0};
}
