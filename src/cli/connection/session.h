/* SPDX-License-Identifier: Apache-2.0 */
/* session.h: calls. */
#ifndef HOLDFAST_CLI_SESSION_H
#define HOLDFAST_CLI_SESSION_H

#include "cli/arguments.h"
#include "cli/cli.h"
#include "cli/connection/grpc_channel.h"
#include "cli/connection/message.h"

struct cli_answer {
    int status; /* grpc-status; 0 = OK */
    char message[GRPC_ANSWER_TEXT_MAX + 1];
    struct bytes body;
};

struct cli_session {
    const struct cli_arguments *arguments;
    struct grpc_channel *channel; /* to endpoint `at`, or NULL */
    size_t at;
    uint32_t max_staleness_ms; /* for sessions with only reads; 0: linearizable */
    /* The command itself checks the outcome of an unanswered write, so no error is printed for CLI_UNKNOWN. */
    bool settles_unknown;
    /* The command itself explains a refusal whose text contains this, so it is not printed. NULL: none. */
    const char *expected_refusal;
    /* Not NULL: a call may take TIMEOUT_MS_MAX while the node answers pings, and lines of progress name this. */
    const char *waits_for;

    /* Results of the last call. They stay after cli_session_close. */
    struct cli_answer answer; /* without its body; all zero if no endpoint answered */
    size_t received_bytes;    /* size of that body */
    char problem[512];        /* why the last endpoint did not answer */
};

void cli_session_close(struct cli_session *session);

/* Which half of the fail-over rule applies. A write that is safe to repeat may be sent as CLI_READ. */
enum cli_effect { CLI_READ, CLI_WRITE };

/*
 * Call a method with fail-over as above, and unpack its answer. Each try may take arguments->timeout_ms. Any result but
 * CLI_OK has been explained on stderr, with a next step.
 *
 * request   borrowed; NULL for an empty one
 * response  the address of a pointer to the response type in the method's row, or NULL to ignore the answer. After
 *           CLI_OK the caller frees the message with cli_free
 */
enum cli_exit cli_call(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request,
                       enum cli_effect effect, void *response);
/* The same for a write whose request is already packed. */
enum cli_exit cli_write_packed(struct cli_session *session, enum method_kind method, struct view request,
                               void *response);
/* The same as cli_call, in a session of its own. */
enum cli_exit cli_call_once(const struct cli_arguments *arguments, enum method_kind method,
                            const ProtobufCMessage *request, enum cli_effect effect, void *response);
/* Call the session's present endpoint once, and print nothing. response: as for cli_call. ERR_CLOSED: `problem` says why it failed. */
MUST_USE enum err cli_call_silently(struct cli_session *session, enum method_kind method,
                                    const ProtobufCMessage *request, void *response, struct problem *problem);
/* Try one address once and print nothing. Without an answer the status is UNAVAILABLE. The caller frees the body. */
struct cli_answer cli_call_quietly(const char *address, enum method_kind method, const ProtobufCMessage *request,
                                   uint32_t timeout_ms);

#endif
