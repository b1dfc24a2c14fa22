/* SPDX-License-Identifier: Apache-2.0 */
/* strangers.c: see strangers.h. */
#include "strangers.h"

void strangers_add(struct strangers *all, struct stranger *s, bool long_lived, uint64_t origin)
{
    ASSERT(s->queue == NULL);
    struct stranger_queue *queue = &all->queues[long_lived][origin % STRANGERS_ORIGINS];
    if (queue->count == 0) {
        TAILQ_INIT(&queue->calls);
    }
    *s = (struct stranger){.queue = queue};
    TAILQ_INSERT_TAIL(&queue->calls, s, link);
    queue->count++;
    all->counts[long_lived]++;
}

void strangers_remove(struct strangers *all, struct stranger *s, bool long_lived)
{
    ASSERT(s->queue != NULL);
    ASSERT(s->bytes <= all->bytes);
    TAILQ_REMOVE(&s->queue->calls, s, link);
    s->queue->count--;
    all->counts[long_lived]--;
    all->bytes -= s->bytes;
    *s = (struct stranger){0};
}

struct stranger *strangers_oldest_of_most(struct strangers *all, bool long_lived, uint64_t origin, bool *is_own)
{
    struct stranger_queue *queues = all->queues[long_lived];
    struct stranger_queue *own = &queues[origin % STRANGERS_ORIGINS];
    struct stranger_queue *longest = own;
    for (size_t i = 0; i < STRANGERS_ORIGINS; i++) {
        if (queues[i].count > longest->count) {
            longest = &queues[i];
        }
    }
    ASSERT(longest->count > 0);
    *is_own = longest == own;
    return TAILQ_FIRST(&longest->calls);
}

bool strangers_allow(const struct strangers *all, const struct stranger *s, uint64_t bytes, uint64_t share)
{
    uint64_t others = all->bytes - s->bytes;
    /* One call alone may exceed the share, so that the largest request works with the smallest limit. */
    return bytes <= STRANGER_SMALL_BYTES || others == 0 || others + bytes <= share;
}

void strangers_set_bytes(struct strangers *all, struct stranger *s, uint64_t bytes)
{
    ASSERT(s->queue != NULL);
    all->bytes -= s->bytes;
    s->bytes = bytes > STRANGER_SMALL_BYTES ? bytes : 0;
    all->bytes += s->bytes;
}
