/* SPDX-License-Identifier: Apache-2.0 */
/* log_level.c: a log level that one thread may change while the others log. */
#include "actor.h"

#include <stdatomic.h>

/* Relaxed: the level publishes no other data, and a thread may use the old one for a few more lines. */
static _Atomic(enum log_level) shared_level;

static enum log_level read_level(void)
{
    return atomic_load_explicit(&shared_level, memory_order_relaxed);
}

void actor_set_log_level(enum log_level level)
{
    atomic_store_explicit(&shared_level, level, memory_order_relaxed);
}

void actor_share_log_level(enum log_level level)
{
    actor_set_log_level(level);
    log_set_level_source(read_level);
}
