/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ask.h: calls several servers at the same time, one question for each. A server that hangs, or a slow name server, delays
 * only its own question.
 */
#ifndef HOLDFAST_CLI_ASK_H
#define HOLDFAST_CLI_ASK_H

#include "cli/cli.h"

struct cli_question {
    const char *address;             /* borrowed; "": the member has none */
    const ProtobufCMessage *request; /* borrowed; NULL for an empty one */
    enum method_kind method;

    bool done;
    bool answered;            /* `answer` has arrived, with any status */
    uint64_t answered_ms;     /* when, by grpc_channel_clock_ms */
    struct cli_answer answer; /* freed by cli_ask_end */
    char problem[512];        /* why there is no answer, with the address; or the message of the answer's status */

    /* private to ask.c */
    struct lookup *lookup; /* of the address, or NULL */
    struct grpc_channel *channel;
};

struct cli_asking {
    struct cli_question *questions; /* borrowed */
    size_t count;
    uint64_t end_ms; /* deadline for all questions */
    uint32_t timeout_ms;
    /* The caller sets it after cli_ask_start for long work: the deadline does not hold for a server that answers pings. */
    bool patient;
};

enum cli_ask_goal {
    ASK_ALL,   /* all questions are done */
    ASK_FIRST, /* the first one that has not failed has an answer */
    ASK_ANY,   /* any has an answer */
};

/* Start all questions. They share the time limit timeout_ms. */
void cli_ask_start(struct cli_asking *asking, struct cli_question *questions, size_t count, uint32_t timeout_ms);
/*
 * Wait for the goal, or until all are done, or until wait_ms have passed (UINT32_MAX: no such limit). An answer counts
 * for ASK_FIRST and ASK_ANY if its status is OK. Return whether all questions are done.
 */
bool cli_ask_wait(struct cli_asking *asking, uint32_t wait_ms, enum cli_ask_goal goal);
/* The first question with an answer whose status is OK, or NULL. */
const struct cli_question *cli_ask_found(const struct cli_asking *asking);
/* The unpacked answer, for cli_free. NULL: `q` is NULL, has no answer with the status OK, or its answer cannot be read. */
void *cli_ask_response(const struct cli_question *q);
/* Cancel unfinished questions and free the answers. */
void cli_ask_end(struct cli_asking *asking);

#endif
