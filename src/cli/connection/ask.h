/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ask.h: calls several servers at the same time, one question for each. A server that hangs, or a slow name server,
 * delays only its own question.
 *
 * A question for a member goes through its *entry*, the endpoint that the operator has named (AskMember in
 * holdfast.proto). So it works behind a load balancer and through a tunnel. The member's own address is tried, too, if
 * the entry cannot forward the question, or has not answered within a second: the entry or the member may run an old
 * version, or they may be cut off from each other.
 */
#ifndef HOLDFAST_CLI_ASK_H
#define HOLDFAST_CLI_ASK_H

#include "cli/connection/session.h"

/* One of the two routes of a question. Private to ask.c. */
struct ask_route {
    enum { ROUTE_UNUSED, ROUTE_UNDER_WAY, ROUTE_ANSWERED, ROUTE_FAILED } state;
    const char *address;
    struct grpc_channel *channel; /* while it is under way */
    struct cli_answer answer;     /* with any status */
    char problem[512];            /* why it has failed */
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): there are few, and the fields are grouped by their use */
struct cli_question {
    const char *address;             /* borrowed; "": the member has none */
    const ProtobufCMessage *request; /* borrowed; NULL for an empty one */
    const char *entry; /* borrowed; NULL: ask only at `address`. It is not used for methods that nodes do not forward */
    uint64_t member_id; /* for the entry */
    enum method_kind method;
    bool has_leader; /* a node that knows no leader rejects it; only for `address` */

    bool done;
    bool answered;            /* `answer` has arrived, with any status */
    uint64_t answered_ms;     /* when, by grpc_channel_clock_ms */
    struct cli_answer answer; /* freed by cli_ask_end */
    char problem[512];        /* why there is no answer, with the address; or the message of the answer's status */

    /* private to ask.c */
    struct ask_route through_entry, direct;
};

struct cli_asking {
    struct cli_question *questions; /* borrowed */
    size_t count;
    uint64_t end_ms;  /* deadline for all questions */
    uint64_t dial_ms; /* from then on a question is also sent directly to its member */
    struct credentials *credentials;
    uint32_t timeout_ms;
    /* The caller sets it after cli_ask_start for long work: the deadline does not hold for a server that answers
     * pings. */
    bool patient;
};

enum cli_ask_goal {
    ASK_ALL,   /* all questions are done */
    ASK_FIRST, /* the first one that has not failed has an answer */
    ASK_ANY,   /* any has an answer */
};

/* Start all questions. They share the time limit timeout_ms. */
void cli_ask_start(struct cli_asking *asking, struct cli_question *questions, size_t count,
                   struct credentials *credentials, uint32_t timeout_ms);
/* Start asking each endpoint for its member list. The request is not linearizable, so it works without a leader. */
void cli_ask_member_lists(struct cli_asking *asking, struct cli_question questions[ENDPOINTS_MAX],
                          const struct cli_arguments *arguments, uint32_t timeout_ms);
/*
 * Wait for the goal, or until all are done, or until wait_ms have passed (UINT32_MAX: no such limit). An answer counts
 * for ASK_FIRST and ASK_ANY if its status is OK. Return whether all questions are done.
 */
bool cli_ask_wait(struct cli_asking *asking, uint32_t wait_ms, enum cli_ask_goal goal);
/* The first question with an answer whose status is OK, or NULL. */
const struct cli_question *cli_ask_found(const struct cli_asking *asking);
/* The unpacked answer, for cli_free. NULL: `q` is NULL, has no answer with the status OK, or its answer cannot be
 * read. */
void *cli_ask_response(const struct cli_question *q);
/* Cancel unfinished questions and free the answers. */
void cli_ask_end(struct cli_asking *asking);

#endif
