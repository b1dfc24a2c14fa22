/* SPDX-License-Identifier: Apache-2.0 */
/*
 * coordinator.h: carries out one two-phase commit (two_phase.h). It says which command to propose in which group, and
 * takes the answers.
 *
 * A coordinator may stop at any moment, with its node. The leader of a prepared group notices that, and a coordinator
 * without a client ends the commit (coordinator_recover).
 *
 *   PREPARE, highest group first ──▶ DECIDE in the lowest ──▶ FINISH in all prepared groups ──▶ DONE
 *      │ refused, or no answer          │ no answer: RESOLVE      ▲
 *      └────────────────────────────────┴── aborted ──────────────┘
 */
#ifndef HOLDFAST_PARTITION_COORDINATOR_H
#define HOLDFAST_PARTITION_COORDINATOR_H

#include "two_phase.h"
#include "command.h"

struct coordinator;

/* The work of one group. Copied. */
struct coordinator_part {
    uint32_t group;
    struct two_phase_part part;
};

/* A command for the leader of a group. */
struct coordinator_command {
    uint32_t group;
    uint32_t place; /* for coordinator_answer */
    enum command_op op;
    uint16_t flags;
    int64_t number;       /* RESOLVE, DONE: the commit id */
    struct buffer second; /* owned by the receiver */
    bool again;           /* it repeats a failed attempt; the group may be busy, or without a leader */
};

/*
 * parts     in the order of the groups' numbers; the first one decides
 * want_all  the answer needs the results of all groups, not only that of the decider
 * grows     the commit may make the store larger
 */
struct coordinator *coordinator_create(const struct coordinator_part *parts, size_t count, bool want_all, bool grows);
/* Ends a commit whose coordinator is silent. group and number: of the PREPARE that waits. number 0: none waits, but the
 * decider has a record without DONE. */
struct coordinator *coordinator_recover(uint32_t decider, uint64_t commit_id, uint32_t group, uint64_t number);
void coordinator_free(struct coordinator **c);

/* The next command to propose. False: wait for an answer, or it is over. */
bool coordinator_next(struct coordinator *c, struct coordinator_command *out);
/*
 * The answer to a command.
 *
 * place   of the command
 * error   ERR_TIMEOUT: it is not known whether the command has an effect. ERR_NOT_FOUND: the group has ended
 * result  taken over; NULL if there is an error
 */
void coordinator_answer(struct coordinator *c, uint32_t place, enum err error, struct result **result);
/* The client does not wait any longer. An undecided commit is aborted. */
void coordinator_stop(struct coordinator *c);

/* Whether the client can have its answer. The coordinator may still have commands to propose. */
bool coordinator_has_answer(const struct coordinator *c);
/*
 * The answer for the client. OK: it is committed. ERR_ABORTED: it is aborted, and may be tried again from the
 * beginning.
 * ERR_TIMEOUT: not known, or the results are lost. Others: the refusal of a group, with no effect.
 */
enum err coordinator_error(const struct coordinator *c);
/* Only after the answer OK. */
int64_t coordinator_revision(const struct coordinator *c);
/* The answer of one part. Without want_all, only the decider's is there for certain; else NULL. Borrowed. */
struct result *coordinator_result(const struct coordinator *c, size_t part);
/* Whether the next command is the first DECIDE. Until that is proposed, coordinator_stop aborts without the decider. */
bool coordinator_decides_next(const struct coordinator *c);
/* The groups in ascending order; part 0 decides. */
size_t coordinator_group_count(const struct coordinator *c);
uint32_t coordinator_group(const struct coordinator *c, size_t part);
/* Whether the group of this part has confirmed the commit, by its DECIDE or its FINISH. */
bool coordinator_is_confirmed(const struct coordinator *c, size_t part);
bool coordinator_is_committed(const struct coordinator *c);
bool coordinator_is_over(const struct coordinator *c);

#endif
