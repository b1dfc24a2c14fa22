/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ask.c: see ask.h. A question has two routes: through its entry, and directly to its address. Each is one call on a
 * channel of its own.
 *
 *  1. If the entry can forward the question, that route starts first. Otherwise only the direct one is used.
 *  2. The direct route starts when the other has failed, or at dial_ms. A question that changes the member does not
 *     start it while the entry may still carry the change out.
 *  3. The first answer of the member ends the question, and closes the other route.
 *  4. If both routes have failed, the question has the problem of the direct one.
 */
#include "ask.h"

#include "api/rpc/rpc_error.h"
#include "api/rpc/rpc_forward.h"
#include "net/grpc.h"

#include <poll.h>
#include <string.h>

#define ENTRY_PATIENCE_MS 1000u
#define ROUTES            2 /* of a question */

/* ---- a route ----------------------------------------------------------------------------------------------- */

static void route_fail(struct ask_route *r, const char *why)
{
    (void)snprintf(r->problem, sizeof(r->problem), "%.300s: %.200s", r->address, why);
    r->state = ROUTE_FAILED;
}

static void on_answer(void *context, const struct grpc_answer *answer)
{
    struct ask_route *r = context;
    if (answer->transport) {
        route_fail(r, "the call was refused");
        return;
    }
    r->state = ROUTE_ANSWERED;
    r->answer.status = answer->status;
    memcpy(r->answer.message, answer->message, sizeof(r->answer.message));
    r->answer.body = bytes_copy(answer->body);
}

/* call: has the method and the request. */
static void route_start(const struct cli_asking *asking, struct ask_route *r, const char *address,
                        struct grpc_stream_settings call)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    ASSERT(r->state == ROUTE_UNUSED);
    *r = (struct ask_route){.state = ROUTE_UNDER_WAY, .address = address};
    if (address[0] == '\0') {
        (void)snprintf(r->problem, sizeof(r->problem), "tells no client address");
        r->state = ROUTE_FAILED;
        return;
    }
    if (address_socket_path(address) == NULL && address_split(address, host, sizeof(host), &port) != OK) {
        route_fail(r, "is no host:port");
        return;
    }
    /* After an error, route_work finds the channel broken. */
    if (grpc_channel_start(address, asking->credentials, asking->timeout_ms, &r->channel) == OK) {
        call.done = on_answer;
        call.context = r;
        (void)grpc_channel_stream(r->channel, &call);
    }
}

/* Read, write, and check the time limit. Lowers *due_ms to the time when the route needs work again. */
static void route_work(const struct cli_asking *asking, struct ask_route *r, uint64_t now_ms, uint64_t *due_ms)
{
    uint64_t tick_ms = UINT64_MAX;
    if (r->state != ROUTE_UNDER_WAY) {
        return;
    }
    bool broken = grpc_channel_work(r->channel) != OK || grpc_channel_tick(r->channel, now_ms, &tick_ms) != OK;
    if (broken && r->state != ROUTE_ANSWERED) {
        (void)snprintf(r->problem, sizeof(r->problem), "%s", grpc_channel_problem(r->channel));
        r->state = ROUTE_FAILED;
    }
    if (r->state != ROUTE_UNDER_WAY) {
        grpc_channel_close(&r->channel);
        return;
    }
    uint64_t end_ms = asking->patient && grpc_channel_is_connected(r->channel) ? UINT64_MAX : asking->end_ms;
    if (now_ms >= end_ms) {
        grpc_channel_close(&r->channel);
        route_fail(r, "no answer in time");
        return;
    }
    *due_ms = MIN(*due_ms, MIN(tick_ms, end_ms));
}

static void route_end(struct ask_route *r)
{
    grpc_channel_close(&r->channel);
    bytes_free(&r->answer.body);
    r->state = ROUTE_FAILED;
}

/* ---- a question -------------------------------------------------------------------------------------------- */

static void start_direct(const struct cli_asking *asking, struct cli_question *q)
{
    route_start(asking, &q->direct, q->address,
                (struct grpc_stream_settings){.method = q->method, .request = q->request, .has_leader = q->has_leader});
}

static void start_through_entry(const struct cli_asking *asking, struct cli_question *q)
{
    struct buffer request = {0}, wrapped = {0};
    if (q->request != NULL) {
        cli_pack(q->request, &request);
    }
    const struct member_question question = {
        .member_id = q->member_id, .method = q->method, .request = view_of(request.data, request.size)};
    rpc_forward_request_encode(&question, &wrapped);
    const struct grpc_stream_settings call = {.method = rpc_forward_carrier(q->method),
                                              .packed = view_of(wrapped.data, wrapped.size)};
    route_start(asking, &q->through_entry, q->entry, call);
    buffer_free(&request);
    buffer_free(&wrapped);
}

static void end_question(struct cli_question *q)
{
    route_end(&q->through_entry);
    route_end(&q->direct);
    q->done = true;
}

/* answer: has the status and its text. body: that of the member's response. Both may belong to a route. */
static void end_with_answer(struct cli_question *q, const struct cli_answer *answer, struct view body)
{
    q->answered = true;
    q->answered_ms = grpc_channel_clock_ms();
    q->answer = *answer;
    q->answer.body = bytes_copy(body);
    (void)snprintf(q->problem, sizeof(q->problem), "%s", answer->message);
    end_question(q);
}

/*
 * Whether an error that came through the entry ends the question, because the member would give the same one at its own
 * address. That is not so for Status: AskMember needs a user, but Status may need none.
 */
static bool is_final_error(const struct cli_question *q, int status)
{
    return q->method != METHOD_STATUS && status != GRPC_UNAVAILABLE && status != GRPC_UNIMPLEMENTED &&
           status != GRPC_RESOURCE_EXHAUSTED && status != GRPC_DEADLINE_EXCEEDED;
}

static bool changes_member(const struct cli_question *q)
{
    return rpc_forward_carrier(q->method) == METHOD_TELL_MEMBER;
}

/* Whether the entry has brought the answer of the member. Then *body is that of the member's response. */
static bool entry_has_answer(const struct cli_question *q, struct view *body)
{
    const struct cli_answer *answer = &q->through_entry.answer;
    if (q->through_entry.state != ROUTE_ANSWERED) {
        return false;
    }
    if (answer->status != GRPC_OK) {
        return is_final_error(q, answer->status);
    }
    return rpc_forward_response_decode(q->method, bytes_view(&answer->body), body) == OK;
}

/* Whether the route through the entry has ended, and has left open whether the member got the request. */
static bool entry_leaves_doubt(const struct cli_question *q)
{
    const struct ask_route *r = &q->through_entry;
    return r->state == ROUTE_FAILED ||
           (r->state == ROUTE_ANSWERED && strcmp(r->answer.message, rpc_error_of(ERR_TIMEOUT).text) == 0);
}

static void work_through_entry(const struct cli_asking *asking, struct cli_question *q, uint64_t now_ms,
                               uint64_t *due_ms)
{
    struct view body = {0};
    route_work(asking, &q->through_entry, now_ms, due_ms);
    if (entry_has_answer(q, &body)) {
        end_with_answer(q, &q->through_entry.answer, body);
    } else if (changes_member(q) && entry_leaves_doubt(q)) {
        /* do not try the direct route: the change could be carried out twice */
        (void)snprintf(q->problem, sizeof(q->problem), "%.300s: no answer; the request may have been carried out",
                       q->address);
        end_question(q);
    }
}

static void work_direct(const struct cli_asking *asking, struct cli_question *q, uint64_t now_ms, uint64_t *due_ms)
{
    bool entry_may_answer = q->through_entry.state == ROUTE_UNDER_WAY;
    if (entry_may_answer && changes_member(q)) {
        return;
    }
    if (entry_may_answer && now_ms < asking->dial_ms) {
        *due_ms = MIN(asking->dial_ms, *due_ms);
        return;
    }
    if (q->direct.state == ROUTE_UNUSED) {
        start_direct(asking, q);
    }
    route_work(asking, &q->direct, now_ms, due_ms);
    if (q->direct.state == ROUTE_ANSWERED) {
        end_with_answer(q, &q->direct.answer, bytes_view(&q->direct.answer.body));
    } else if (q->direct.state == ROUTE_FAILED) {
        memcpy(q->problem, q->direct.problem, sizeof(q->problem));
        if (!entry_may_answer) {
            end_question(q);
        }
    }
}

/* ---- all questions ----------------------------------------------------------------------------------------- */

void cli_ask_start(struct cli_asking *asking, struct cli_question *questions, size_t count,
                   struct credentials *credentials, uint32_t timeout_ms)
{
    uint64_t now_ms = grpc_channel_clock_ms();
    *asking = (struct cli_asking){.questions = questions,
                                  .count = count,
                                  .end_ms = now_ms + timeout_ms,
                                  .dial_ms = now_ms + MIN(timeout_ms / 2, ENTRY_PATIENCE_MS),
                                  .credentials = credentials,
                                  .timeout_ms = timeout_ms};
    for (struct cli_question *q = questions; q < questions + count; q++) {
        if (q->entry != NULL && q->member_id != 0 && rpc_forward_carrier(q->method) != METHOD_COUNT) {
            start_through_entry(asking, q);
        } else {
            start_direct(asking, q);
        }
    }
}

void cli_ask_member_lists(struct cli_asking *asking, struct cli_question questions[ENDPOINTS_MAX],
                          const struct cli_arguments *arguments, uint32_t timeout_ms)
{
    ASSERT(arguments->endpoint_count <= ENDPOINTS_MAX);
    for (size_t i = 0; i < arguments->endpoint_count; i++) {
        questions[i] = (struct cli_question){.address = arguments->endpoints[i], .method = METHOD_MEMBER_LIST};
    }
    cli_ask_start(asking, questions, arguments->endpoint_count, arguments->credentials, timeout_ms);
}

const struct cli_question *cli_ask_found(const struct cli_asking *asking)
{
    for (size_t i = 0; i < asking->count; i++) {
        if (asking->questions[i].answered && asking->questions[i].answer.status == 0) {
            return &asking->questions[i];
        }
    }
    return NULL;
}

void *cli_ask_response(const struct cli_question *q)
{
    return q != NULL && q->answered && q->answer.status == 0 ? cli_unpack(q->method, bytes_view(&q->answer.body))
                                                             : NULL;
}

static bool is_reached(const struct cli_asking *asking, enum cli_ask_goal goal)
{
    const struct cli_question *found = cli_ask_found(asking);
    if (goal == ASK_ALL || found == NULL) {
        return false;
    }
    for (const struct cli_question *q = asking->questions; goal == ASK_FIRST && q < found; q++) {
        if (!q->done) {
            return false;
        }
    }
    return true;
}

/* Work on each question, and fill `ready` for the next poll. Return the number of questions that are not done. */
static size_t work_all(struct cli_asking *asking, struct pollfd *ready, uint64_t *due_ms)
{
    uint64_t now_ms = grpc_channel_clock_ms();
    size_t open = 0;
    for (size_t i = 0; i < asking->count; i++) {
        struct cli_question *q = &asking->questions[i];
        if (!q->done) {
            work_through_entry(asking, q, now_ms, due_ms);
        }
        if (!q->done) {
            work_direct(asking, q, now_ms, due_ms);
        }
        open += !q->done;
        ready[ROUTES * i] = grpc_channel_to_poll(q->through_entry.channel);
        ready[ROUTES * i + 1] = grpc_channel_to_poll(q->direct.channel);
    }
    return open;
}

bool cli_ask_wait(struct cli_asking *asking, uint32_t wait_ms, enum cli_ask_goal goal)
{
    uint64_t until_ms = wait_ms == UINT32_MAX ? UINT64_MAX : grpc_channel_clock_ms() + wait_ms;
    struct pollfd *ready = mem_zalloc(ROUTES * asking->count * sizeof(*ready));
    size_t open = 0;
    for (;;) {
        uint64_t due_ms = until_ms;
        open = work_all(asking, ready, &due_ms);
        uint64_t now_ms = grpc_channel_clock_ms();
        if (open == 0 || now_ms >= until_ms || is_reached(asking, goal)) {
            break;
        }
        (void)poll(ready, ROUTES * asking->count, grpc_channel_poll_ms(due_ms, now_ms));
    }
    mem_free(ready);
    return open == 0;
}

void cli_ask_end(struct cli_asking *asking)
{
    for (struct cli_question *q = asking->questions; q < asking->questions + asking->count; q++) {
        route_end(&q->through_entry);
        route_end(&q->direct);
        bytes_free(&q->answer.body);
    }
}
