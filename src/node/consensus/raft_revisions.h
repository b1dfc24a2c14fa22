/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_revisions.h: one order of revisions in a partitioned cluster (partition/sequencer.h). Without partitions nothing
 * here is used.
 *
 *   raft_revisions.c   each group: its leader asks for revisions before it appends writes; a node asks the leader for
 *                      the index and the revision of its reads
 *   raft_confirm.c     a leader on the sequencer's node proves first that the sequencer has not been replaced
 *   duty_sequencer.c   group 0: its leader gives out the revisions; the other nodes pass questions on to it
 *
 * A question travels from the raft actor of the group's leader to the raft actor of group 0 on the same node, which
 * knows the leader of group 0. The answer goes straight back.
 */
#ifndef HOLDFAST_RAFT_REVISIONS_H
#define HOLDFAST_RAFT_REVISIONS_H

#include "node/message.h"
#include "partition/pending_writes.h"
#include "partition/revision_client.h"
#include "partition/read_points.h"
#include "partition/sequencer.h"

#define CONFIRM_ROUNDS_MAX 8
#define TICKET_NONE        UINT64_MAX /* the request waits for its round of raft_confirm.c */

/* The rounds that a leader has asked group 0 for. Invariant: done <= asked <= done + CONFIRM_ROUNDS_MAX. */
struct confirm_rounds {
    uint64_t asked, done; /* their numbers */
    uint64_t asked_us;
    bool reads_wait, writes_wait; /* for the round after `asked` */
    bool has_news;                /* `done` has risen since the last flush */
};

/* Commands that wait for revisions. */
struct held_write {
    uint64_t since_us; /* only for a write in `blocked` below: since when it has waited */
    uint64_t ticket;
    uint64_t round;  /* with TICKET_NONE */
    bool is_vouched; /* it needs no round of its own */
    bool is_ordered; /* it belongs to a two-phase commit or follows one, so it keeps its place among all writes */
    struct entries *block;
    uint64_t from; /* the member that forwarded them, to which a refusal goes; 0: they are of this node */
};

/* Reads of a member that wait for a revision, and then perhaps for proof that this node still leads. */
struct held_read {
    uint64_t ticket;
    uint64_t round; /* with TICKET_NONE */
    uint64_t from;
    uint64_t number;        /* of the member's question */
    uint64_t least_index;   /* raft_status.read_index when it came */
    uint64_t last_index;    /* of the log when it came */
    uint64_t lead_batch;    /* of ReadIndex in this group, which will be that proof; 0: none is needed any more */
    struct log_point point; /* the answer; its index is 0 until the sequencer has answered */
};

/* Where a leader is in the turns of its node (partition/write_turns.h). */
struct leader_turn {
    enum { TURN_NONE, TURN_GIVEN, TURN_ASKED, TURN_APPENDED } phase;
    bool wants_next; /* the batcher has been asked for the next turn */
    uint64_t index;  /* TURN_APPENDED: the last entry of this turn */
};

struct raft_revisions {
    bool wanted; /* the cluster has got its first map: `on` follows at the next flush */
    bool on;     /* the cluster is partitioned */
    struct revision_client client;
    struct confirm_rounds confirm;
    uint64_t unconfirmed_ticket; /* the last that a request got without proof, until it is answered; 0: none */
    struct pending_writes pending;
    struct leader_turn turn;
    uint64_t asked_us;         /* when the question under way was last sent */
    struct held_write *writes; /* in the order in which they came */
    size_t write_count, write_capacity;
    size_t writes_without_ticket;
    uint64_t write_bytes;
    struct {
        struct held_write *items; /* one command each, without a ticket */
        size_t first, count, capacity;
        uint64_t bytes;
        uint64_t until_us; /* 0: writes are not blocked */
    } blocked;             /* commands that wait for the FINISH of a PREPARE */
    struct held_read *reads;
    size_t read_count, read_capacity;
    struct read_points points;
    /* The last entry of group 0 that may change users or roles, as far as the sequencer has told (duty_rights.c). 0:
     * none. */
    uint64_t rights_index;
    uint64_t rights_batch;    /* the latest batch of reads for which another node has told it */
    int64_t applied_revision; /* of this group's store */
};

#endif
