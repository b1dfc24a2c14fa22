/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gather.h: reads from several groups. It keeps their replies, and tells its owner when all have come or one has
 * failed.
 *
 * It also finds a revision at which all of the groups can be read. The *watermark* of a group is a revision up to which
 * this node has applied all changes of the group, and at or below which no further change will come. It covers every
 * write that was answered before the group was asked. So all groups can be read at the least of their watermarks.
 */
#ifndef HOLDFAST_NODE_GATHER_H
#define HOLDFAST_NODE_GATHER_H

#include "request.h"

#define GATHER_TRIES_MAX 20 /* times that a read begins again, because a compaction has passed its revision */

struct gather;

struct gather_ops {
    /*
     * failed NULL: all reads that were sent have succeeded. Otherwise the reply with the first error, valid until the
     * owner sends or cancels reads; other reads may still be under way. The function may free the gather.
     */
    void (*done)(void *self, struct gather *gather, const struct client_reply *failed);
    void (*is_long)(void *self, struct gather *gather); /* as in struct request_ops */
};

struct gather_part {
    struct request request;
    struct gather *gather;
    struct group_actors group; /* as they were when the part was added */
    bool is_held;              /* by a decider that is down, so reads must not wait for it. The owner sets it */
    struct client_reply reply; /* the last one, with its result and credits; no result: none is kept */
};

struct gather {
    struct requester *requester;
    const struct gather_ops *ops;
    struct gather_part *parts;
    size_t count, capacity;
    size_t waiting; /* parts whose read is under way */
};

/* Begins an empty gather with room for `capacity` parts. A *part* is the read of one group. */
void gather_init(struct gather *g, struct requester *requester, const struct gather_ops *ops, size_t capacity);
/* Adds a part for the group, which comes from routes_find. False: `group` is NULL, and nothing was added. */
bool gather_add(struct gather *g, const struct group_actors *group);
/* Frees the replies and forgets the reads. It sends no message, so it also works when the groups' actors are gone. */
void gather_free(struct gather *g);

/* Cancels all reads, and asks each group for its watermark. checked_index: as in struct query. */
void gather_ask_watermarks(struct gather *g, uint64_t checked_index, uint64_t deadline_us);
/* These free the part's last reply, and send a read to its group. */
void gather_read(struct gather *g, size_t part, const struct read_order *order);
void gather_read_on(struct gather *g, size_t part, uint64_t deadline_us);
/* Stops the reads in all groups, and frees all replies. */
void gather_cancel(struct gather *g);

/* Takes the result of a part, which the caller frees. Its bytes stay charged, and are added to *charged. */
struct result *gather_take(struct gather *g, size_t part, uint64_t *charged);
/* Frees the reply of a part. */
void gather_drop(struct gather *g, size_t part);

/* Of the results of all parts: the least revision, and the newest map with which the keys of a group have changed. */
int64_t gather_least_revision(const struct gather *g);
uint64_t gather_map_version(const struct gather *g);

#endif
