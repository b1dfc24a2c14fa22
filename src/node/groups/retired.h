/* SPDX-License-Identifier: Apache-2.0 */
/*
 * retired.h: the actors of a replica that has ended while the node runs. Other actors and messages under way may still
 * have their addresses. So each keeps its inbox, about a kilobyte, and refuses the requests that arrive.
 */
#ifndef HOLDFAST_RETIRED_H
#define HOLDFAST_RETIRED_H

#include "node/node_actors.h"

/* Zero-initialised is empty. */
struct retired {
    struct actor **actors;
    size_t count, capacity;
};

/* Ends the actors of a replica. Each closes its files without writing what it has in memory, and sends GROUPS_RETIRED.
 * `links` are the actors of group 0. */
void retired_add(struct retired *all, const struct group_actors *group, const struct node_actors *links);
/* Stops and destroys them. Call it when all other actors have stopped, and before those are destroyed. */
void retired_destroy(struct retired *all);
/* Answers a client's message to a group that cannot serve it, if the client waits for an answer. Takes the message. */
void retired_refuse(const struct node_actors *links, struct msg *m, enum err error);

#endif
