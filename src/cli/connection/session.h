/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session.h: the one way in which a command calls a method and waits for its answer.
 *
 *     struct cli_session session = {.arguments = arguments};
 *     enum cli_exit code = cli_call(&session, METHOD_RANGE, &request.base, CLI_READ, &response);
 *     cli_session_close(&session);
 *
 * A session has a connection to one of the endpoints in its arguments, and uses the credentials of these arguments. The
 * policy of each call says when the session moves to the next endpoint, and which failures it prints. Unless the
 * policy is REPEAT_NEVER, it also passes over endpoints that are silent or send clients away (dialler.h).
 *
 * If the arguments have a pin, the session asks each new connection for its cluster ID before the first call. A call
 * that would go to another cluster fails, and is not retried.
 *
 * Commands that stay, such as `watch`, use loop.h instead. Commands that call several servers at once use ask.h.
 */
#ifndef HOLDFAST_CLI_SESSION_H
#define HOLDFAST_CLI_SESSION_H

#include "cli/arguments.h"
#include "cli/connection/grpc_channel.h"
#include "cli/connection/message.h"

/* When a call that has failed is sent to the next endpoint. Each endpoint gets it at most once in a round. */
enum cli_repeat {
    /* The session stays at its endpoint. */
    REPEAT_NEVER,
    /* After a failure of the connection. Any answer is final. */
    REPEAT_IF_UNANSWERED,
    /* After a failure of the connection, and after the status UNAVAILABLE. For calls that are safe to repeat. */
    REPEAT_IF_UNAVAILABLE,
    /*
     * Only if the call certainly had no effect: there was no connection, or the server said "no leader", "leader
     * changed" or "too many requests", or that a partition is unavailable. If it may have had an effect, the
     * result is CLI_UNKNOWN.
     */
    REPEAT_IF_NOT_DONE,
};

struct cli_policy {
    enum cli_repeat repeat;
    /* Make more rounds, for about ten seconds, while no endpoint answers or has a leader. */
    bool waits_for_leader;
    /* With waits_for_leader: make them also while the node is overloaded. */
    bool waits_for_room;

    /* Print no failure. The session's `problem` has it. */
    bool quiet;
    /* Do not print a refusal whose text contains this, because the command explains it. "": any. NULL: print all. */
    const char *expected_refusal;
    /* Print nothing for CLI_UNKNOWN, because the command itself finds out what has happened. */
    bool settles_unknown;
};

/* The usual policies. A write that is safe to repeat may be sent as CLI_READ. */
#define CLI_READ         ((struct cli_policy){.repeat = REPEAT_IF_UNAVAILABLE})
#define CLI_WRITE        ((struct cli_policy){.repeat = REPEAT_IF_NOT_DONE})
#define CLI_ONCE_QUIETLY ((struct cli_policy){.repeat = REPEAT_NEVER, .quiet = true})
/* A read whose refusal the command explains, as `expected_refusal` says. */
#define CLI_READ_EXPECTING(text) ((struct cli_policy){.repeat = REPEAT_IF_UNAVAILABLE, .expected_refusal = (text)})

struct cli_answer {
    int status; /* grpc-status; 0 = OK */
    char message[GRPC_ANSWER_TEXT_MAX + 1];
    struct bytes body;
};

/* The caller sets `arguments`, and may set the next three fields. All others start as zero. */
struct cli_session {
    const struct cli_arguments *arguments;
    size_t at;                 /* the index of the present endpoint */
    uint32_t max_staleness_ms; /* for sessions with only reads; 0: linearizable */
    /*
     * If this is not NULL, a call may take TIMEOUT_MS_MAX instead of --timeout. Lines of progress then say "waiting
     * for" and this text.
     */
    const char *waits_for;

    struct grpc_channel *channel; /* to the present endpoint, or NULL */
    bool is_last_resort;          /* that endpoint was chosen although it sends clients away */
    bool is_checked;              /* the channel leads to the pinned cluster */

    /* Results of the last call. They stay after cli_session_close. */
    enum cli_exit result;
    struct cli_answer answer; /* without its body; all zero if no endpoint answered */
    size_t received_bytes;    /* size of that body */
    char problem[1024];       /* why the call has failed, with the endpoint */
};

/*
 * Call a method, and unpack its answer. Each try may take arguments->timeout_ms.
 *
 * request   borrowed; NULL for an empty one
 * response  the address of a pointer to the response type of the method, or NULL to ignore the answer. After
 *           CLI_OK the caller frees the message with cli_free
 *
 * CLI_FAILED: a server has refused the call, or its answer cannot be read. CLI_UNREACHABLE: no endpoint has answered.
 * CLI_UNKNOWN: see REPEAT_IF_NOT_DONE. Each has been explained on stderr with a next step, unless the policy forbids
 * it.
 */
enum cli_exit cli_call(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request,
                       struct cli_policy policy, void *response);

/* For callers that return errors: copy the reason of the last call, which has failed, and return ERR_CLOSED. */
MUST_USE enum err cli_session_error(const struct cli_session *session, struct problem *problem);
/* Whether the last answer has the text with which a node of holdfast reports this error. */
bool cli_session_refused_with(const struct cli_session *session, enum err error);
/* Whether the last call was rejected because the node was overloaded or full. */
bool cli_session_lacks_room(const struct cli_session *session);
const char *cli_session_endpoint(const struct cli_session *session);
/*
 * Whether an endpoint belongs to the pinned cluster. The first one sets the pin. False has been explained on stderr.
 *
 * members  the endpoint's answer; NULL: it does not tell its cluster, and is accepted
 */
bool cli_pin_accepts(struct cli_pin *pin, const char *endpoint, const Etcdserverpb__MemberListResponse *members);
/* Close the connection. The next call opens a new one. */
void cli_session_close(struct cli_session *session);

#endif
