/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_read.h: a client's read whose keys are in several groups. multi_range.c and multi_txn.c say how a request is
 * cut into reads of the groups, and how the answers are joined. This file has what they share:
 *
 *  1. It asks the groups for their watermarks (request/gather.h). A *watermark* is a revision at or below which a group
 *     changes nothing any more. The least one is the revision of the answer.
 *  2. ops->begin reads the groups at that revision. This node has applied what is needed, so the apply actors answer at
 *     once.
 *  3. If a compaction passes the revision meanwhile, the read begins again at step 1 (trap P37).
 *
 * If a group has no leader and the read is serializable, step 1 is left out, and each group answers from its own state.
 * A group that is held by a dead decider ignores that commit in step 1, and refuses step 2 if it affects the keys.
 */
#ifndef HOLDFAST_MULTI_READ_H
#define HOLDFAST_MULTI_READ_H

#include "multi_state.h"

#include "node/request/gather.h"

struct multi_read;

struct multi_read_ops {
    /* Send the first reads, with gather_read. It is called again after step 3. */
    void (*begin)(struct multi_actor *a, struct multi_read *r);
    /* The reads that were sent have succeeded. */
    void (*replied)(struct multi_actor *a, struct multi_read *r);
    /* A group has answered with ERR_COMPACTED. True: a later revision would help. */
    bool (*may_repeat)(const struct multi_read *r, const struct result *refusal);
    /* Frees what the surrounding struct owns. */
    void (*release)(struct multi_read *r);
    bool may_be_long; /* the read loses its deadline when a group says that it takes long */
};

/* The first member of the struct of a range or transaction. */
struct multi_read {
    struct gather gather;
    const struct multi_read_ops *ops;
    struct read_request *request; /* the client's. Its request_id changes with each part */
    uint64_t read_id;             /* the id of the first request */
    struct deadline deadline;
    int64_t revision; /* of the answer */
    unsigned tries;
    bool asks_watermarks;
    bool unconfirmed; /* step 1 was left out */
    bool is_long;
    bool one_by_one; /* each group may use all the memory for an answer, so only one is read at a time */
};

/* A zeroed struct of `size` bytes, whose gather has room for part_count reads of groups. The request moves. */
void *multi_read_create(struct multi_actor *a, size_t size, const struct multi_read_ops *ops,
                        struct read_request *request, size_t part_count);
/* Begins with step 1. If the caller could not add the read of a group to the gather, it refuses with ERR_MOVED, and the
 * client actor waits for a newer map. */
void multi_read_start(struct multi_actor *a, struct multi_read *r);
/* Sets the read's deadline to that of its request. The read then ends without an answer, because the client has already
 * been told of a timeout. */
void multi_read_arm(struct multi_actor *a, struct multi_read *r);
/* Whether the results of the first `count` groups are too large for one answer. */
bool multi_read_is_too_large(const struct multi_actor *a, const struct multi_read *r, size_t count);
/* Answers with a refusal of the state machine, and ends the read. */
void multi_read_refuse(struct multi_actor *a, struct multi_read *r, enum err error, int64_t compact_revision);
/* Stops the reads in the groups, and frees the struct. */
void multi_read_end(struct multi_actor *a, struct multi_read *r);
void multi_reads_free(struct multi_actor *a);

/* These take RAFT_READ, APPLY_READ and APPLY_READ_ON: ranges (multi_range.c) and transactions (multi_txn.c). The actor
 * must have a map. The message moves. */
void multi_range_take(struct multi_actor *a, struct read_request *request);
void multi_range_on(struct multi_actor *a, struct read_request *request);
void multi_txn_take(struct multi_actor *a, struct read_request *request);

#endif
