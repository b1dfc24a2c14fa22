/* SPDX-License-Identifier: Apache-2.0 */
/* group_links.c: see group_links.h. */
#include "group_links.h"

#include <stdio.h>

struct group_actors group_actors_of(const struct node_actors *actors)
{
    return (struct group_actors){
        .group = actors->group,
        .raft = actors->raft,
        .apply = actors->apply,
        .watch = actors->watch,
        .flush = actors->flush,
        .snapshot = actors->snapshot,
    };
}

void group_links_init(struct group_links *links, const struct node_actors *actors)
{
    ASSERT(actors->group == GROUP_DEFAULT);
    const struct group_actors first = group_actors_of(actors);
    *links = (struct group_links){.count = 1, .capacity = 1, .items = mem_dup(&first, sizeof(first))};
}

void group_links_free(struct group_links *links)
{
    mem_free(links->items);
    *links = (struct group_links){0};
}

size_t group_links_add(struct group_links *links, const struct group_actors *actors)
{
    size_t at = group_links_find(links, actors->group);
    if (at == SIZE_MAX) {
        ASSERT(links->count <= GROUPS_MAX);
        ARRAY_RESERVE(links->items, links->capacity, links->count + 1);
        at = links->count++;
    }
    links->items[at] = actors->raft != NULL ? *actors : links->items[--links->count];
    return at;
}

size_t group_links_find(const struct group_links *links, uint32_t group)
{
    for (size_t i = 0; i < links->count; i++) {
        if (links->items[i].group == group) {
            return i;
        }
    }
    return SIZE_MAX;
}

struct actor *group_actor_create(const struct node_actors *actors, enum group_role role, const struct actor_ops *ops,
                                 void *self, const char *name)
{
    char numbered[ACTOR_NAME_MAX + 1];
    if (actors->group != GROUP_DEFAULT) {
        (void)snprintf(numbered, sizeof(numbered), "%s-%" PRIu32, name, actors->group);
        name = numbered;
    }
    /* All groups depend on group 0, so a slow data group must not delay it. It therefore shares only the raft actors'
     * thread, which never waits for a disk. */
    struct actor_thread *thread = actors->group != GROUP_DEFAULT || role == GROUP_RAFT ? actors->threads[role] : NULL;
    return thread == NULL ? actor_create(ops, self, name) : actor_create_on(thread, ops, self, name);
}

const struct group_actors *client_groups_find(const struct client_groups *groups, uint32_t group)
{
    for (size_t i = 0; groups != NULL && i < groups->count; i++) {
        if (groups->items[i].group == group) {
            return &groups->items[i];
        }
    }
    return NULL;
}

struct actor *group_actor_of(const struct group_actors *group, enum group_role role)
{
    struct actor *const all[GROUP_ROLES] = {[GROUP_RAFT] = group->raft,
                                            [GROUP_APPLY] = group->apply,
                                            [GROUP_WATCH] = group->watch,
                                            [GROUP_FLUSH] = group->flush,
                                            [GROUP_SNAPSHOT] = group->snapshot};
    ASSERT(role < GROUP_ROLES);
    return all[role];
}
