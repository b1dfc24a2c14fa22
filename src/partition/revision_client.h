/* SPDX-License-Identifier: Apache-2.0 */
/*
 * revision_client.h: how the leader of a group gets revisions from the sequencer (sequencer.h) for the writes and reads
 * that wait with it. It uses no I/O, clock or thread. The caller keeps the writes and reads, and gives each the ticket
 * that it gets here.
 *
 * Rules
 *  1. One question is under way. Its answer is for what waited when it was asked, never for what came later: another
 *     group may have acknowledged a write with a greater revision before a later operation began.
 *  2. The question is repeated until an answer comes, also to another sequencer. Only the first answer counts, and only
 *     in the term of the question. So answers that an old sequencer sends too late, and answers to an earlier
 *     leadership of this node, are dropped.
 *  3. Revisions rise in the log, and a write that comes after a read has a greater revision than the read.
 *
 * A read may be answered with the present revision C and the index of the last entry that is in this leader's log when
 * the answer comes. No other write of the group at or below C comes after that index. pending_writes.h may find an
 * earlier point.
 */
#ifndef HOLDFAST_REVISION_CLIENT_H
#define HOLDFAST_REVISION_CLIENT_H

#include "sequencer.h"

/* Zero-initialise it, and keep it as long as the process runs, so that the numbers of questions are never used
 * again. */
struct revision_client {
    uint64_t term;                      /* in which this node leads the group; 0: it does not */
    uint64_t ticket;                    /* the last that was given out */
    uint32_t writes, reads;             /* revisions and reads that wait for an answer */
    bool open;                          /* a question is under way: */
    uint64_t number;                    /* its number, or that of the last one */
    uint64_t asked;                     /* it is for the tickets up to this one */
    uint32_t asked_writes, asked_reads; /* ... which are this many revisions and reads */
    int64_t revision;                   /* the greatest that this leader has used for a write or told a read */
};

/* The writes and reads that an answer is for. First answer the reads.
 * Then append the writes in the order of their tickets, with the revisions that follow `revision`. A write that was
 * given up in the meantime uses none. */
struct revision_grant {
    uint64_t through; /* writes and reads with tickets up to this one */
    int64_t revision;
    int64_t others_revision; /* no request of another group has had a greater revision */
};

/* This node leads the group. revision: the greatest that is known to be in its log, or 0. Nothing waits at first. */
void revision_client_lead(struct revision_client *client, uint64_t term, int64_t revision);
/* This node does not lead any more. The caller refuses the writes that wait. */
void revision_client_stop(struct revision_client *client);

/* Writes that need `revisions` revisions, or a read, begin to wait. Returns the ticket. */
uint64_t revision_client_write(struct revision_client *client, uint32_t revisions);
uint64_t revision_client_read(struct revision_client *client);

/* Begin a question for all that waits, and fill it in without member_id and group. False: nothing waits, or a question
 * is under way. Call it only when an entry of this leader's term is committed. Before that the next leader may come
 * with an older log, which has writes that a read would lack. */
bool revision_client_ask(struct revision_client *client, struct sequence_question *out);
/* The question that is under way, to send it again; false: none. */
bool revision_client_repeat(const struct revision_client *client, struct sequence_question *out);
/* An answer came. False: drop it. */
bool revision_client_answer(struct revision_client *client, const struct sequence_answer *answer,
                            struct revision_grant *out);

#endif
