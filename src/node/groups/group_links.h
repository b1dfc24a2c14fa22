/* SPDX-License-Identifier: Apache-2.0 */
/*
 * group_links.h: a table in which an actor that all groups share finds the actors of a group by its number. Each shared
 * actor has its own copy. Group 0 is in it from the start; messages (struct group_told) add the others.
 */
#ifndef HOLDFAST_GROUP_LINKS_H
#define HOLDFAST_GROUP_LINKS_H

#include "node/node_actors.h"

struct group_links {
    size_t count, capacity;
    struct group_actors *items; /* group 0 is the first; one may be GROUP_BATCHER */
};

/* The actors of the group that `actors` belongs to. */
struct group_actors group_actors_of(const struct node_actors *actors);
/* Begin the table with this group, which is group 0. */
void group_links_init(struct group_links *links, const struct node_actors *actors);
/* Leaves an empty table. */
void group_links_free(struct group_links *links);
/* Adds a group, or replaces its actors. If actors->raft is NULL, it removes the group instead, and the last group takes
 * its place. Returns the place. */
size_t group_links_add(struct group_links *links, const struct group_actors *actors);
/* SIZE_MAX: this node does not run the group, or the shared actor has not heard of it yet. */
size_t group_links_find(const struct group_links *links, uint32_t group);

/* Finds the group's actors in a CLIENT_GROUPS message. NULL: it lacks the group, or `groups` is NULL. */
const struct group_actors *client_groups_find(const struct client_groups *groups, uint32_t group);
struct actor *group_actor_of(const struct group_actors *group, enum group_role role);

#endif
