/* SPDX-License-Identifier: Apache-2.0 */
/* session.c: calls with fail-over between endpoints. cli.h has the rule. */
#include "session.h"

#include "cli/connection/failure.h"
#include "net/grpc.h"
#include "cli/output/progress.h"

#include <string.h>

struct waiting_call {
    bool done, transport, refused;
    struct cli_answer answer;
};

static void take_answer(void *context, const struct grpc_answer *answer)
{
    struct waiting_call *waiting = context;
    waiting->done = true;
    waiting->transport = answer->transport;
    waiting->refused = answer->refused;
    waiting->answer.status = answer->status;
    memcpy(waiting->answer.message, answer->message, sizeof(waiting->answer.message));
    waiting->answer.body = bytes_copy(answer->body);
}

/* Work until the call is done. False if the time ran out first. */
static bool work_until_done(const struct cli_session *session, struct waiting_call *waiting)
{
    struct grpc_channel *channel = session->channel;
    uint64_t begun_ms = grpc_channel_clock_ms(), told_ms = begun_ms;
    uint64_t end_ms = begun_ms + (session->waits_for != NULL ? TIMEOUT_MS_MAX : session->arguments->timeout_ms);
    enum err error = grpc_channel_work(channel);
    while (error == OK && !waiting->done) {
        if (grpc_channel_clock_ms() >= end_ms) {
            return false;
        }
        if (progress_is_due(&told_ms) && session->waits_for != NULL) {
            fprintf(stderr, "holdfastctl: waiting for %s, %" PRIu64 " s so far\n", session->waits_for,
                    (told_ms - begun_ms) / 1000);
        }
        error = grpc_channel_wait(channel, MIN(end_ms, told_ms + CLI_PROGRESS_MS));
    }
    return true;
}

void cli_session_close(struct cli_session *session)
{
    grpc_channel_close(&session->channel);
}

enum try_result {
    TRY_ANSWERED,
    TRY_NO_EFFECT, /* the server has not executed the call, for example because there was no connection */
    TRY_UNKNOWN,   /* the connection broke or the time ran out */
};

/* Call the present endpoint. Sets session->answer if it answers, and session->problem if not. */
static enum try_result try_once(struct cli_session *session, struct grpc_stream_settings call)
{
    const struct cli_arguments *arguments = session->arguments;
    const char *address = arguments->endpoints[session->at];
    struct waiting_call waiting = {.transport = true, .refused = true};
    bool in_time = true;
    if (session->channel != NULL || grpc_channel_open(address, arguments->timeout_ms, &session->channel) == OK) {
        waiting = (struct waiting_call){0};
        call.max_staleness_ms = session->max_staleness_ms;
        call.done = take_answer;
        call.context = &waiting;
        (void)grpc_channel_stream(session->channel, &call);
        in_time = work_until_done(session, &waiting);
    }
    if (in_time && !waiting.transport) {
        session->answer = waiting.answer;
        return TRY_ANSWERED;
    }
    (void)snprintf(session->problem, sizeof(session->problem), "%s: %s", address,
                   in_time ? "connection broke before the answer" : "no answer in time");
    if (waiting.refused && grpc_channel_problem(session->channel)[0] != '\0') {
        (void)snprintf(session->problem, sizeof(session->problem), "%.511s", grpc_channel_problem(session->channel));
    }
    grpc_channel_close(&session->channel); /* ends the call, so take_answer may still change `waiting` */
    bytes_free(&waiting.answer.body);
    return waiting.refused ? TRY_NO_EFFECT : TRY_UNKNOWN;
}

struct cli_answer cli_call_quietly(const char *address, enum method_kind method, const ProtobufCMessage *request,
                                   uint32_t timeout_ms)
{
    struct cli_arguments arguments = {.endpoint_count = 1, .timeout_ms = timeout_ms};
    (void)snprintf(arguments.endpoints[0], sizeof(arguments.endpoints[0]), "%s", address);
    struct cli_session session = {.arguments = &arguments, .answer.status = GRPC_UNAVAILABLE};
    (void)try_once(&session, (struct grpc_stream_settings){.method = method, .request = request});
    cli_session_close(&session);
    return session.answer;
}

enum err cli_call_silently(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request,
                           void *response, struct problem *problem)
{
    struct cli_answer *answer = &session->answer;
    if (try_once(session, (struct grpc_stream_settings){.method = method, .request = request}) != TRY_ANSWERED) {
        problem_set(problem, "%s", session->problem);
        return ERR_CLOSED;
    }
    void *unpacked = answer->status == GRPC_OK ? cli_unpack(method, bytes_view(&answer->body)) : NULL;
    memcpy(response, &unpacked, sizeof(unpacked));
    bytes_free(&answer->body);
    if (unpacked == NULL) {
        problem_set(problem, "%s: %s", session->arguments->endpoints[session->at],
                    answer->status == GRPC_OK ? "its answer cannot be read" : answer->message);
    }
    return unpacked != NULL ? OK : ERR_CLOSED;
}

/* Whether the server refused the call before it could have an effect, so that another endpoint may be asked. */
static bool certainly_not_done(const struct cli_answer *answer)
{
    static const char *const texts[] = {"etcdserver: leader changed", "etcdserver: no leader",
                                        "etcdserver: too many requests"};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        if (strcmp(answer->message, texts[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Statuses that a gRPC library or a proxy may also return for an interrupted call, so the call may have had an effect. All
 * other statuses come from the server, before it starts the call or after it has decided. */
static bool may_be_done(const struct cli_answer *answer)
{
    switch (answer->status) {
    case GRPC_CANCELED:
    case GRPC_UNKNOWN:
    case GRPC_DEADLINE_EXCEEDED:
    case GRPC_ABORTED:
    case GRPC_INTERNAL:
    case GRPC_UNAVAILABLE:
        return !certainly_not_done(answer);
    default:
        return false;
    }
}

static enum cli_exit say_refused(const struct cli_session *session, size_t at, bool write)
{
    const struct cli_answer *answer = &session->answer;
    if (write && may_be_done(answer) && session->settles_unknown) {
        return CLI_UNKNOWN;
    }
    if (session->expected_refusal != NULL && strstr(answer->message, session->expected_refusal) != NULL) {
        return CLI_FAILED;
    }
    enum cli_exit code = cli_refused(session->arguments->endpoints[at], answer->status, answer->message);
    if (write && may_be_done(answer)) {
        fprintf(stderr, "  the write may have happened; read the key before writing again\n");
        code = CLI_UNKNOWN;
    } else if (answer->status == GRPC_UNAVAILABLE) {
        fprintf(stderr, "  look at the cluster with: holdfastctl status\n");
    }
    return code;
}

/* After CLI_OK the caller frees the body of session->answer. */
static enum cli_exit try_endpoints(struct cli_session *session, struct grpc_stream_settings call, bool write)
{
    const struct cli_arguments *arguments = session->arguments;
    struct cli_answer *answer = &session->answer;
    size_t refused_at = SIZE_MAX;
    *answer = (struct cli_answer){0};
    for (size_t tries = 0; tries < arguments->endpoint_count; tries++) {
        enum try_result tried = try_once(session, call);
        if (tried == TRY_ANSWERED && answer->status == GRPC_OK) {
            return CLI_OK;
        }
        if (tried == TRY_ANSWERED) {
            bytes_free(&answer->body);
            refused_at = session->at;
            if (write ? !certainly_not_done(answer) : answer->status != GRPC_UNAVAILABLE) {
                break;
            }
        } else if (tried == TRY_UNKNOWN && write) {
            if (!session->settles_unknown) {
                fprintf(stderr, "holdfastctl: %s\n  the write may have happened; read the key before writing again\n",
                        session->problem);
            }
            return CLI_UNKNOWN;
        } else if (arguments->endpoint_count > 1) {
            fprintf(stderr, "holdfastctl: %s; trying the next endpoint\n", session->problem);
        }
        cli_session_close(session);
        session->at = (session->at + 1) % arguments->endpoint_count;
    }
    return refused_at != SIZE_MAX ? say_refused(session, refused_at, write) : cli_unreachable(session->problem);
}

static enum cli_exit call_and_unpack(struct cli_session *session, struct grpc_stream_settings call,
                                     enum cli_effect effect, void *response)
{
    enum cli_exit code = try_endpoints(session, call, effect == CLI_WRITE);
    session->received_bytes = session->answer.body.size;
    if (code == CLI_OK && response != NULL) {
        void *unpacked = cli_unpack(call.method, bytes_view(&session->answer.body));
        memcpy(response, &unpacked, sizeof(unpacked));
        code = unpacked != NULL ? CLI_OK : cli_unreadable();
    }
    bytes_free(&session->answer.body);
    return code;
}

enum cli_exit cli_call(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request,
                       enum cli_effect effect, void *response)
{
    return call_and_unpack(session, (struct grpc_stream_settings){.method = method, .request = request}, effect,
                           response);
}

enum cli_exit cli_write_packed(struct cli_session *session, enum method_kind method, struct view request,
                               void *response)
{
    return call_and_unpack(session, (struct grpc_stream_settings){.method = method, .packed = request}, CLI_WRITE,
                           response);
}

enum cli_exit cli_call_once(const struct cli_arguments *arguments, enum method_kind method,
                            const ProtobufCMessage *request, enum cli_effect effect, void *response)
{
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, method, request, effect, response);
    cli_session_close(&session);
    return code;
}
