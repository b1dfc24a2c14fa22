/* SPDX-License-Identifier: Apache-2.0 */
/* session.c: see session.h. */
#include "session.h"

#include "api/rpc/rpc_error.h"
#include "cli/connection/dialler.h"
#include "cli/connection/failure.h"
#include "net/grpc.h"
#include "cli/output/progress.h"
#include "text.h"

#include <poll.h>
#include <string.h>

#define ROUNDS_MAX     10 /* for waits_for_leader: with their pauses, they outlast an election */
#define ROUND_PAUSE_MS 1000

/* ---- connecting -------------------------------------------------------------------------------------------- */

static void tell_of_next_endpoint(const char *problem, struct cli_policy policy, uint32_t untried)
{
    if (untried != 0 && !policy.quiet) {
        fprintf(stderr, "holdfastctl: %s; trying the next endpoint\n", problem);
    }
}

/* Connect to one of the set `untried`, and remove those that fail from it. False: all have failed. */
static bool connect_to_any(struct cli_session *session, struct cli_policy policy, uint32_t *untried)
{
    struct dialler dialler = {0};
    dialler_start(&dialler, session->arguments, *untried, session->at);
    while (dialler_is_active(&dialler)) {
        struct dial_news news;
        struct pollfd ready[ENDPOINTS_MAX];
        uint64_t now_ms = grpc_channel_clock_ms();
        dialler_work(&dialler, now_ms, &news);
        switch (news.kind) {
        case DIAL_WAITS:
            dialler_to_poll(&dialler, ready);
            (void)poll(ready, session->arguments->endpoint_count, grpc_channel_poll_ms(news.due_ms, now_ms));
            break;
        case DIAL_FAILED:
            *untried &= ~endpoints_one(news.at);
            (void)snprintf(session->problem, sizeof(session->problem), "%s", news.problem);
            tell_of_next_endpoint(news.problem, policy, *untried);
            break;
        case DIAL_PASSES_OVER:
            tell_of_next_endpoint(news.problem, policy, *untried);
            break;
        case DIAL_CONNECTED:
            session->at = news.at;
            session->channel = news.channel;
            session->is_checked = false;
            session->is_last_resort = grpc_channel_is_sent_away(news.channel);
            break;
        }
    }
    return session->channel != NULL;
}

/* ---- one try ----------------------------------------------------------------------------------------------- */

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

enum try_result {
    TRY_ANSWERED,
    TRY_NO_EFFECT,     /* the server has not executed the call, for example because it has refused the stream */
    TRY_UNKNOWN,       /* the connection broke or the time ran out */
    TRY_OTHER_CLUSTER, /* the call was not sent; this has been explained on stderr */
};

/* Make the call on the open connection. Sets session->answer if it answers, and session->problem if not. */
static enum try_result try_once(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request)
{
    struct waiting_call waiting = {0};
    const struct grpc_stream_settings call = {.method = method,
                                              .request = request,
                                              .max_staleness_ms = session->max_staleness_ms,
                                              .done = take_answer,
                                              .context = &waiting};
    (void)grpc_channel_stream(session->channel, &call);
    bool in_time = work_until_done(session, &waiting);
    if (in_time && !waiting.transport) {
        session->answer = waiting.answer;
        return TRY_ANSWERED;
    }
    (void)snprintf(session->problem, sizeof(session->problem), "%s: %s", cli_session_endpoint(session),
                   in_time ? "connection broke before the answer" : "no answer in time");
    if (waiting.refused && grpc_channel_problem(session->channel)[0] != '\0') {
        (void)snprintf(session->problem, sizeof(session->problem), "%.511s", grpc_channel_problem(session->channel));
    }
    grpc_channel_close(&session->channel); /* ends the call, so take_answer may still change `waiting` */
    bytes_free(&waiting.answer.body);
    return waiting.refused ? TRY_NO_EFFECT : TRY_UNKNOWN;
}

/* ---- the pin ----------------------------------------------------------------------------------------------- */

bool cli_pin_accepts(struct cli_pin *pin, const char *endpoint, const Etcdserverpb__MemberListResponse *members)
{
    uint64_t cluster_id = members != NULL && members->header != NULL ? members->header->cluster_id : 0;
    if (pin->cluster_id == 0) {
        pin->cluster_id = cluster_id;
        text_copy(pin->endpoint, sizeof(pin->endpoint), endpoint);
    }
    if (cluster_id == 0 || cluster_id == pin->cluster_id) {
        return true;
    }
    fprintf(stderr,
            "holdfastctl: the endpoints belong to different clusters: %s has answered with the cluster id %016" PRIx64
            ", and %s with %016" PRIx64 "\n"
            "  nothing was changed in the second one. List only the endpoints of the cluster that you mean\n",
            pin->endpoint, pin->cluster_id, endpoint, cluster_id);
    return false;
}

/*
 * Ask a new connection for its cluster, and then make the call. A server that rejects the question still gets the call,
 * because it may be a proxy for only some methods, or reject the user.
 */
static enum try_result try_in_pinned_cluster(struct cli_session *session, enum method_kind method,
                                             const ProtobufCMessage *request)
{
    if (session->arguments->pin == NULL || session->is_checked) {
        return try_once(session, method, request);
    }
    const char *waits_for = session->waits_for;
    session->waits_for = NULL;
    enum try_result asked = try_once(session, METHOD_MEMBER_LIST, NULL);
    session->waits_for = waits_for;
    if (asked != TRY_ANSWERED) {
        return TRY_NO_EFFECT;
    }
    Etcdserverpb__MemberListResponse *members =
        session->answer.status == GRPC_OK ? cli_unpack(METHOD_MEMBER_LIST, bytes_view(&session->answer.body)) : NULL;
    session->is_checked = cli_pin_accepts(session->arguments->pin, cli_session_endpoint(session), members);
    cli_free(members);
    bytes_free(&session->answer.body);
    session->answer = (struct cli_answer){0};
    return session->is_checked ? try_once(session, method, request) : TRY_OTHER_CLUSTER;
}

/* ---- the policy -------------------------------------------------------------------------------------------- */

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
    return strcmp(answer->message, rpc_error_busy.text) == 0 || rpc_error_is_partition_down(answer->message);
}

/* Statuses that a gRPC library or a proxy may also return for an interrupted call, so the call may have had an effect.
 * All other statuses come from the server, before it starts the call or after it has decided. */
static bool may_be_done(const struct cli_answer *answer)
{
    switch (answer->status) {
    case GRPC_UNKNOWN: /* also the status with which etcd rejects a change of members that would cost the quorum */
        return strcmp(answer->message, rpc_error_of(ERR_NOT_ENOUGH_STARTED).text) != 0 && !certainly_not_done(answer);
    case GRPC_CANCELED:
    case GRPC_DEADLINE_EXCEEDED:
    case GRPC_ABORTED:
    case GRPC_INTERNAL:
    case GRPC_UNAVAILABLE:
        return !certainly_not_done(answer);
    default:
        return false;
    }
}

static bool goes_to_next_endpoint(enum cli_repeat repeat, enum try_result tried, const struct cli_answer *answer)
{
    switch (repeat) {
    case REPEAT_NEVER:
        break;
    case REPEAT_IF_UNANSWERED:
        return tried != TRY_ANSWERED;
    case REPEAT_IF_UNAVAILABLE:
        return tried != TRY_ANSWERED || answer->status == GRPC_UNAVAILABLE;
    case REPEAT_IF_NOT_DONE:
        return tried == TRY_NO_EFFECT || (tried == TRY_ANSWERED && certainly_not_done(answer));
    }
    return false;
}

static bool makes_another_round(const struct cli_session *session, struct cli_policy policy, enum cli_exit code)
{
    if (!policy.waits_for_leader) {
        return false;
    }
    bool may_pass =
        cli_session_lacks_room(session) ? policy.waits_for_room : session->answer.status == GRPC_UNAVAILABLE;
    return code == CLI_UNREACHABLE || (code == CLI_FAILED && may_pass);
}

/* A write has got no answer, or one that leaves its outcome open. */
static enum cli_exit report_unknown(const struct cli_session *session, struct cli_policy policy)
{
    if (!policy.quiet && !policy.settles_unknown) {
        fprintf(stderr,
                "holdfastctl: %s\n"
                "  the write may have happened; check its effect before retrying\n",
                session->problem);
    }
    return CLI_UNKNOWN;
}

static enum cli_exit report_refusal(struct cli_session *session, struct cli_policy policy, const char *endpoint)
{
    const struct cli_answer *answer = &session->answer;
    (void)snprintf(session->problem, sizeof(session->problem), "%s: %s", endpoint, answer->message);
    if (policy.repeat == REPEAT_IF_NOT_DONE && may_be_done(answer)) {
        return report_unknown(session, policy);
    }
    if (policy.quiet || (policy.expected_refusal != NULL && strstr(answer->message, policy.expected_refusal) != NULL)) {
        return CLI_FAILED;
    }
    (void)cli_refused(endpoint, answer->status, answer->message);
    if (answer->status == GRPC_UNAVAILABLE) {
        fprintf(stderr, "  check the cluster with: holdfastctl %s\n",
                rpc_error_is_partition_down(answer->message) ? "doctor" : "status");
    }
    return CLI_FAILED;
}

/* ---- a call ------------------------------------------------------------------------------------------------ */

/* One round over the endpoints, from the present one on. After CLI_OK the caller frees the body of session->answer. */
static enum cli_exit try_endpoints(struct cli_session *session, enum method_kind method,
                                   const ProtobufCMessage *request, struct cli_policy policy)
{
    uint32_t untried = policy.repeat == REPEAT_NEVER ? endpoints_one(session->at) : endpoints_all(session->arguments);
    const char *refused_by = NULL;
    session->answer = (struct cli_answer){0};
    if (session->channel != NULL && grpc_channel_is_sent_away(session->channel) && !session->is_last_resort) {
        cli_session_close(session); /* the node has stepped aside since the session chose it */
    }
    while (untried != 0 && (session->channel != NULL || connect_to_any(session, policy, &untried))) {
        untried &= ~endpoints_one(session->at);
        enum try_result tried = try_in_pinned_cluster(session, method, request);
        if (tried == TRY_OTHER_CLUSTER) {
            (void)snprintf(session->problem, sizeof(session->problem), "%s: belongs to another cluster",
                           cli_session_endpoint(session));
            cli_session_close(session);
            return CLI_FAILED;
        }
        if (tried == TRY_ANSWERED && session->answer.status == GRPC_OK) {
            return CLI_OK;
        }
        if (tried == TRY_UNKNOWN && policy.repeat == REPEAT_IF_NOT_DONE) {
            return report_unknown(session, policy);
        }
        if (tried == TRY_ANSWERED) {
            bytes_free(&session->answer.body);
            refused_by = cli_session_endpoint(session);
        }
        if (!goes_to_next_endpoint(policy.repeat, tried, &session->answer)) {
            break;
        }
        if (tried != TRY_ANSWERED) {
            tell_of_next_endpoint(session->problem, policy, untried);
        }
        cli_session_close(session);
        session->at = (session->at + 1) % session->arguments->endpoint_count;
    }
    if (refused_by != NULL) {
        return report_refusal(session, policy, refused_by);
    }
    return policy.quiet ? CLI_UNREACHABLE : cli_unreachable(session->problem);
}

static enum cli_exit unpack(struct cli_session *session, enum method_kind method, struct cli_policy policy,
                            void *response)
{
    void *unpacked = cli_unpack(method, bytes_view(&session->answer.body));
    memcpy(response, &unpacked, sizeof(unpacked));
    if (unpacked != NULL) {
        return CLI_OK;
    }
    (void)snprintf(session->problem, sizeof(session->problem), "%s: its answer cannot be read",
                   cli_session_endpoint(session));
    return policy.quiet ? CLI_FAILED : cli_unreadable();
}

enum cli_exit cli_call(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request,
                       struct cli_policy policy, void *response)
{
    ASSERT(session->at < session->arguments->endpoint_count);
    ASSERT(!policy.waits_for_leader || policy.repeat == REPEAT_IF_UNAVAILABLE);
    ASSERT(!policy.waits_for_room || policy.waits_for_leader);
    enum cli_exit code = try_endpoints(session, method, request, policy);
    for (size_t rounds = 1; rounds < ROUNDS_MAX && makes_another_round(session, policy, code); rounds++) {
        (void)poll(NULL, 0, ROUND_PAUSE_MS);
        code = try_endpoints(session, method, request, policy);
    }
    session->received_bytes = session->answer.body.size;
    if (code == CLI_OK && response != NULL) {
        code = unpack(session, method, policy, response);
    }
    bytes_free(&session->answer.body);
    session->result = code;
    return code;
}

enum err cli_session_error(const struct cli_session *session, struct problem *problem)
{
    ASSERT(session->result != CLI_OK);
    problem_set(problem, "%s", session->problem);
    return ERR_CLOSED;
}

bool cli_session_lacks_room(const struct cli_session *session)
{
    return cli_session_refused_with(session, ERR_OVERLOAD) || strcmp(session->answer.message, rpc_error_busy.text) == 0;
}

bool cli_session_refused_with(const struct cli_session *session, enum err error)
{
    return strcmp(session->answer.message, rpc_error_of(error).text) == 0;
}

const char *cli_session_endpoint(const struct cli_session *session)
{
    return session->arguments->endpoints[session->at];
}

void cli_session_close(struct cli_session *session)
{
    grpc_channel_close(&session->channel);
}
