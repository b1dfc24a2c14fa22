/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_points.h: how a node of a partitioned cluster makes its reads of a group linearizable. It asks the leader for an
 * index and a revision, applies the log up to the index, and reads as of the revision (revision_client.h). It uses no
 * I/O, clock or thread. The caller keeps the reads.
 *
 * Rules
 *  1. Reads wait in batches. A batch is closed when its question is sent, and no later read joins it.
 *  2. A question is repeated until its answer comes.
 *  3. The leader may have named an entry that it never committed. If it is replaced before the index is committed, the
 *     batch asks the next leader. Otherwise a read of an idle group would wait for ever.
 */
#ifndef HOLDFAST_READ_POINTS_H
#define HOLDFAST_READ_POINTS_H

#include "base.h"

#define READ_POINTS_MAX 8 /* with a question each; later reads join the open batch */

struct read_point {
    uint64_t number;
    uint64_t closed_us; /* everything that was committed then is at or below the index */
    uint64_t asked_us;  /* when the question was last sent; 0: not to this leader */
    bool answered;
    uint64_t index;
    int64_t revision;
};

struct read_points {
    uint64_t term;  /* of the group */
    uint64_t open;  /* the number of the open batch */
    bool has_reads; /* the open batch has any */
    struct read_point items[READ_POINTS_MAX];
    size_t count;
};

/* seed: random. So the numbers of batches differ from those before a restart, and a late answer cannot be taken for one
 * of the new questions. */
void read_points_init(struct read_points *r, uint64_t seed);
/* A read waits. Returns the number of its batch. The numbers of batches rise. */
uint64_t read_points_join(struct read_points *r);
/* The group has a leader in this term. */
void read_points_leader(struct read_points *r, uint64_t term);
/* The next question to send to the leader; false: none is due. Questions without an answer are due again after
 * retry_us. now_us is not 0. */
bool read_points_ask(struct read_points *r, uint64_t now_us, uint64_t retry_us, uint64_t *number);
/* Whether a question waits for an answer, and so must be repeated. */
bool read_points_waits(const struct read_points *r);
/* An answer of the leader of this term. Answers to other questions and from other terms are dropped; the result
 * is then false. */
bool read_points_answer(struct read_points *r, uint64_t term, uint64_t number, uint64_t index, int64_t revision);
/* Take the next batch whose index is committed; false: none. */
bool read_points_take(struct read_points *r, uint64_t commit_index, struct read_point *out);

#endif
