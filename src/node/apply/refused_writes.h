/* SPDX-License-Identifier: Apache-2.0 */
/*
 * refused_writes.h: keeps the answers to writes that a prepared group has refused with ERR_PREPARED. The writes had no
 * effect, and their senders propose them again when they are answered. So they are answered when the group is free.
 */
#ifndef HOLDFAST_NODE_REFUSED_WRITES_H
#define HOLDFAST_NODE_REFUSED_WRITES_H

#include "node/node_actors.h"

struct refused_write;

/* Zero-initialised: empty. */
struct refused_writes {
    struct refused_write *items;
    size_t count, capacity;
};

/* Keeps the result if it is a refusal with ERR_PREPARED; then *result moves. Returns false for any other result. */
bool refused_writes_add(struct refused_writes *t, const struct entry *e, struct result **result);
/* The group is free, so answer the writes of clients. Of the waiting two-phase commits only the first is answered,
 * because it may prepare the group again, and the others would have to wait again. */
void refused_writes_next(struct refused_writes *t, const struct node_actors *links);
/* Sends all answers that are kept, whether or not the group is free. */
void refused_writes_end(struct refused_writes *t, const struct node_actors *links);
void refused_writes_free(struct refused_writes *t);

#endif
