/* SPDX-License-Identifier: Apache-2.0 */
/* actor_replace.h: the message behind actor_replace (actor.h), for both runners. */
#ifndef HOLDFAST_ACTOR_REPLACE_H
#define HOLDFAST_ACTOR_REPLACE_H

#include "actor.h"

#define KIND_REPLACE (UINT32_MAX - 1) /* no handler gets it */

struct replacement {
    struct msg base;
    const struct actor_ops *ops;
    void *self; /* owned */
};

static inline void replacement_release(struct msg *m)
{
    const struct replacement *r = (const struct replacement *)m;
    if (r->ops->destroy != NULL) {
        r->ops->destroy(r->self);
    }
}

static inline void replacement_send(struct actor *to, const struct actor_ops *ops, void *self)
{
    struct replacement *m = MSG_NEW(struct replacement, KIND_REPLACE, replacement_release);
    m->ops = ops;
    m->self = self;
    ACTOR_SEND(to, m);
}

/* Exchanges an actor's handlers and private struct for those of the message, which it takes. */
static inline void replacement_carry_out(struct msg *m, const struct actor_ops **ops, void **self, uint64_t now_us)
{
    struct replacement *r = (struct replacement *)m;
    const struct actor_ops *next_ops = r->ops;
    void *next_self = r->self;
    r->ops = *ops;
    r->self = *self;
    *ops = next_ops;
    *self = next_self;
    msg_free_base(&m);
    if (next_ops->started != NULL) {
        next_ops->started(next_self, now_us);
    }
}

#endif
