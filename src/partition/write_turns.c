/* SPDX-License-Identifier: Apache-2.0 */
/* write_turns.c: see write_turns.h. */
#include "write_turns.h"

void write_turns_free(struct write_turns *t)
{
    mem_free(t->waiting.items);
    mem_free(t->writing.items);
    *t = (struct write_turns){0};
}

void write_turns_want(struct write_turns *t, void *leader)
{
    ARRAY_RESERVE(t->waiting.items, t->waiting.capacity, t->waiting.count + 1);
    t->waiting.items[t->waiting.count++] = leader;
}

void write_turns_done(struct write_turns *t, const void *leader)
{
    for (size_t i = 0; i < t->writing.count; i++) {
        if (t->writing.items[i] == leader) {
            t->writing.items[i] = t->writing.items[--t->writing.count];
            return;
        }
    }
}

uint64_t write_turns_next_us(const struct write_turns *t)
{
    if (t->waiting.count == 0) {
        return UINT64_MAX;
    }
    return t->writing.count > 0 ? t->until_us : 0;
}

bool write_turns_begin(struct write_turns *t, uint64_t now_us, uint64_t length_us)
{
    if (now_us < write_turns_next_us(t)) {
        return false;
    }
    const struct turn_leaders ended = t->writing;
    t->writing = t->waiting;
    t->waiting = ended;
    t->waiting.count = 0;
    t->until_us = now_us + length_us;
    return true;
}
