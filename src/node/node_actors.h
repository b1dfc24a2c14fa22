/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_actors.h: the addresses of all actors of a node. Each actor gets this struct when it is created, and copies from
 * it in its `started` handler the addresses that it sends to.
 */
#ifndef HOLDFAST_NODE_ACTORS_H
#define HOLDFAST_NODE_ACTORS_H

#include "message.h"
#include "spare_memory.h"

/* The actors that each group has for itself, in the order in which they close kv.db. The flush actor, which writes, is
 * last, because only then does SQLite remove the WAL. */
enum group_role { GROUP_RAFT, GROUP_APPLY, GROUP_WATCH, GROUP_SNAPSHOT, GROUP_FLUSH, GROUP_ROLES };

/* Complete before the first actor starts, and unchanged while any actor runs. */
struct node_actors {
    /* Each group has a copy of this struct, in which the group's number, its five actors and their threads differ. All
     * other actors are shared. */
    uint32_t group;
    struct actor *raft, *apply, *watch, *flush, *snapshot;
    /* The threads that run these actors, by role. NULL: the actor has a thread of its own. Group 0 uses only
     * threads[GROUP_RAFT]. */
    struct actor_thread *threads[GROUP_ROLES];

    struct actor *first_raft; /* the raft actor of group 0; NULL: this is group 0 */
    struct actor *timer, *log;
    struct actor *fetch; /* NULL in some tests: apply then waits for the disk itself */
    /* Starts and ends the replicas of data groups. It is NULL only in tests and simulations that have none. */
    struct actor *groups;
    /* Serves requests that concern several groups. For the groups it is one more client, so it is
     * also the last one in `clients`. Its thread does not start until the cluster has partitions. NULL in some
     * tests. */
    struct actor *multi;
    bool starts_with_map; /* kv.db of group 0 had a map of partitions when the node started */
    /* Reaches the groups of which this node has no replica. It is also in `clients`, just before multi. NULL without
     * `groups`. */
    struct actor *relay;
    struct actor *batcher;        /* NULL without `groups` */
    struct actor *listener;       /* NULL in the simulator */
    struct actor *logger;         /* NULL in the simulator */
    struct actor *supervisor;     /* NULL in the simulator */
    struct actor *space;          /* NULL in the simulator */
    struct actor *discovery;      /* NULL in the simulator */
    struct actor *certificates;   /* NULL if there is no file to watch, and in the simulator */
    struct credits *answer_bytes; /* limits the bytes of answers to reads; NULL in the simulator: no limit */
    struct spare_memory spare;
    /* A replica needs the one credit of [0] for a slow scan of its kv.db, and that of [1] for a fast scan. So the
     * replicas take turns. NULL: they scan at the same time. */
    struct credits *scan_turns[2];
    size_t client_count;
    struct actor *clients[CLIENTS_MAX];
    /* The first checking_count entries of `clients` are client actors, which check rights and get CLIENT_AUTH. relay
     * and multi follow them. */
    size_t checking_count;
    struct actor *password;    /* NULL in the simulator */
    const struct audit *audit; /* used while auth.audit_log is set; NULL in the simulator */
    size_t peer_count;         /* members that the configuration file lists, without this node, in the file's order */
    /* The number of actors in `peers`: first those of the listed members, then spare ones, which the raft actor starts
     * when it needs them (cluster/peer_slots.h). 0: as many as peer_count. */
    size_t peer_slot_count;
    struct actor *peers[PEER_SLOTS_MAX];
    char peer_names[MEMBERS_MAX][MEMBER_NAME_MAX + 1]; /* of the listed members */
};

/* Whether the client at this place is relay or multi. Their threads start with their first message, so send them none
 * unless the cluster has partitions. */
static inline bool node_client_is_for_partitions(const struct node_actors *actors, size_t at)
{
    return actors->clients[at] == actors->relay || actors->clients[at] == actors->multi;
}

/* Create an actor of this group, on the thread of its role. actors->group and actors->threads must be set. Pass `name`
 * without the group's number. */
struct actor *group_actor_create(const struct node_actors *actors, enum group_role role, const struct actor_ops *ops,
                                 void *self, const char *name);

#endif
