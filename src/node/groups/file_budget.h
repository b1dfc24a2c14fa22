/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_budget.h: descriptors for the replicas of data groups. They come from those that the process has to spare, and
 * then from the credits for client connections. So clients cannot use up the descriptors that a database needs.
 */
#ifndef HOLDFAST_FILE_BUDGET_H
#define HOLDFAST_FILE_BUDGET_H

#include "actor.h"

#define FILE_BUDGET_CLIENTS_MIN 64 /* connections that always remain, so that an operator can move partitions away */

/* Zero-initialised, it allows any number of replicas. */
struct file_budget {
    struct credits *connections; /* borrowed */
    uint64_t connections_max;    /* their total */
    uint64_t spare;              /* descriptors that nothing else needs */
    uint64_t per_replica;
    uint64_t taken; /* from `connections` */
};

/* Makes room for so many replicas. False: there is not enough room now. The credits that were free stay taken even
 * then, so a later call needs fewer. */
bool file_budget_grow(struct file_budget *b, size_t replicas);
/* Gives the clients back what so many replicas do not need. */
void file_budget_shrink(struct file_budget *b, size_t replicas);

#endif
