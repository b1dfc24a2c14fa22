/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ask.c: see ask.h. The steps of each question: look up the address (glibc does this in its own thread and reports the
 * end), open a channel, start the call, receive the answer.
 */
#include "ask.h"

#include "api/rpc/rpc_error.h"
#include "api/rpc/rpc_forward.h"
#include "net/grpc.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define ENTRY_PATIENCE_MS 1000u

/* Memory that glibc uses while it looks up a name. */
struct lookup {
    char host[MEMBER_ADDRESS_MAX + 1];
    char port[8];
    struct addrinfo hints;
    struct gaicb request;
    struct lookup *next_dropped;
};

static void fail(struct cli_question *q, const char *why)
{
    (void)snprintf(q->problem, sizeof(q->problem), "%.300s: %.200s", q->address, why);
    q->done = true;
}

/* ---- names ------------------------------------------------------------------------------------------------- */

/* An eventfd, readable when a look-up has ended. It is never closed: a late report from glibc must not reach another file. */
static int looked_up_fd = -1;

/* glibc calls this in its own thread. */
static void on_looked_up(union sigval value)
{
    UNUSED(value);
    const uint64_t one = 1;
    ssize_t written = write(looked_up_fd, &one, sizeof(one));
    UNUSED(written); /* the counter cannot be full */
}

static void start_lookup(struct cli_question *q)
{
    uint16_t port = 0;
    struct lookup *l = mem_zalloc(sizeof(*l));
    if (q->address[0] == '\0') {
        (void)snprintf(q->problem, sizeof(q->problem), "tells no client address");
        q->done = true;
    } else if (address_split(q->address, l->host, sizeof(l->host), &port) != OK) {
        fail(q, "is no host:port");
    }
    (void)snprintf(l->port, sizeof(l->port), "%u", port);
    l->hints.ai_socktype = SOCK_STREAM;
    l->request = (struct gaicb){.ar_name = l->host, .ar_service = l->port, .ar_request = &l->hints};
    struct gaicb *list[] = {&l->request};
    struct sigevent event = {.sigev_notify = SIGEV_THREAD};
    event.sigev_notify_function = on_looked_up;
    int code = q->done ? 0 : getaddrinfo_a(GAI_NOWAIT, list, 1, &event);
    if (code != 0) {
        fail(q, gai_strerror(code));
    }
    if (q->done) {
        mem_free(l);
    } else {
        q->lookup = l;
    }
}

/* Free a look-up. glibc may still work on it, even just after it has set the result. Then a later call frees it. */
static void drop_lookup(struct cli_question *q)
{
    static struct lookup *dropped;
    if (q->lookup != NULL) {
        q->lookup->next_dropped = dropped;
        dropped = q->lookup;
        q->lookup = NULL;
    }
    for (struct lookup **at = &dropped; *at != NULL;) {
        struct lookup *l = *at;
        if (gai_cancel(&l->request) == EAI_NOTCANCELED) {
            at = &l->next_dropped;
            continue;
        }
        *at = l->next_dropped;
        if (l->request.ar_result != NULL) {
            freeaddrinfo(l->request.ar_result);
        }
        mem_free(l);
    }
}

/* ---- calls ------------------------------------------------------------------------------------------------- */

static void take_answer(void *context, const struct grpc_answer *answer)
{
    struct cli_question *q = context;
    q->done = true;
    if (answer->transport) {
        (void)snprintf(q->problem, sizeof(q->problem), "%s: the call was refused", q->address);
        return;
    }
    q->answered = true;
    q->answered_ms = grpc_channel_clock_ms();
    q->answer.status = answer->status;
    memcpy(q->answer.message, answer->message, sizeof(q->answer.message));
    q->answer.body = bytes_copy(answer->body);
    (void)snprintf(q->problem, sizeof(q->problem), "%s", answer->message);
}

static void start_call(struct cli_question *q)
{
    const struct grpc_stream_settings settings = {.method = q->method,
                                                  .request = q->request,
                                                  .packed = view_of(q->packed.data, q->packed.size),
                                                  .done = take_answer,
                                                  .context = q};
    (void)grpc_channel_stream(q->channel, &settings);
}

/* The look-up has ended: open a channel to the address. If that fails, `work` finds the channel broken. */
static void finish_lookup(struct cli_question *q, uint32_t timeout_ms)
{
    int code = gai_error(&q->lookup->request);
    if (code == EAI_INPROGRESS) {
        return;
    }
    struct addrinfo *found = q->lookup->request.ar_result;
    q->lookup->request.ar_result = NULL;
    drop_lookup(q);
    if (code != 0) {
        fail(q, gai_strerror(code));
    } else if (grpc_channel_start_found(q->address, found, timeout_ms, &q->channel) == OK) {
        start_call(q);
    }
}

static void work(struct cli_question *q, uint64_t now_ms, uint64_t *due_ms)
{
    uint64_t own_due_ms = UINT64_MAX;
    if (grpc_channel_work(q->channel) != OK || grpc_channel_tick(q->channel, now_ms, &own_due_ms) != OK) {
        q->done = true;
        if (!q->answered) {
            (void)snprintf(q->problem, sizeof(q->problem), "%s", grpc_channel_problem(q->channel));
        }
    }
    *due_ms = MIN(own_due_ms, *due_ms);
    if (q->done) {
        grpc_channel_close(&q->channel);
    }
}

static void dial(struct cli_question *q, uint32_t timeout_ms)
{
    q->dialled = true;
    if (address_socket_path(q->address) == NULL) {
        start_lookup(q);
    } else if (grpc_channel_start(q->address, timeout_ms, &q->channel) == OK) {
        start_call(q);
    }
}

static void hang_up(struct cli_question *q)
{
    grpc_channel_close(&q->channel);
    drop_lookup(q);
}

/* ---- through the entry ------------------------------------------------------------------------------------- */

static void start_forwarded(struct cli_question *q, uint32_t timeout_ms)
{
    struct buffer request = {0};
    if (q->request != NULL) {
        cli_pack(q->request, &request);
    }
    const struct member_question question = {
        .member_id = q->member_id, .method = q->method, .request = view_of(request.data, request.size)};
    q->forwarded = mem_zalloc(sizeof(*q->forwarded));
    q->forwarded->address = q->entry;
    q->forwarded->method = rpc_forward_carrier(q->method);
    rpc_forward_request_encode(&question, &q->forwarded->packed);
    buffer_free(&request);
    dial(q->forwarded, timeout_ms);
}

static void end_forwarded(struct cli_question *q)
{
    if (q->forwarded != NULL) {
        hang_up(q->forwarded);
        buffer_free(&q->forwarded->packed);
        bytes_free(&q->forwarded->answer.body);
        mem_free(q->forwarded);
        q->forwarded = NULL;
    }
}

/* Whether the member would give the same error at its own address. AskMember needs a user, but Status may need none. */
static bool is_final_error(const struct cli_question *q, int status)
{
    return q->method != METHOD_STATUS && status != GRPC_UNAVAILABLE && status != GRPC_UNIMPLEMENTED &&
           status != GRPC_RESOURCE_EXHAUSTED && status != GRPC_DEADLINE_EXCEEDED;
}

static bool changes_member(const struct cli_question *q)
{
    return rpc_forward_carrier(q->method) == METHOD_TELL_MEMBER;
}

/* The question to the entry is done. If it has the member's answer, that becomes the answer of `q`. */
static void take_forwarded(struct cli_question *q)
{
    const struct cli_question *f = q->forwarded;
    struct grpc_answer answer = {.status = f->answer.status};
    memcpy(answer.message, f->answer.message, sizeof(answer.message));
    bool counts = answer.status == GRPC_OK
                      ? rpc_forward_response_decode(q->method, bytes_view(&f->answer.body), &answer.body) == OK
                      : is_final_error(q, answer.status);
    if (f->answered && counts) {
        hang_up(q);
        take_answer(q, &answer);
    } else if (changes_member(q) && (!f->answered || strcmp(answer.message, rpc_error_of(ERR_TIMEOUT).text) == 0)) {
        q->dialled = true; /* a second request could be carried out, too */
        fail(q, "no answer; the request may have been carried out");
    }
    end_forwarded(q);
}

/* ---- all of them ------------------------------------------------------------------------------------------- */

void cli_ask_start(struct cli_asking *asking, struct cli_question *questions, size_t count, uint32_t timeout_ms)
{
    asking->questions = questions;
    asking->count = count;
    asking->timeout_ms = timeout_ms;
    asking->patient = false;
    asking->end_ms = grpc_channel_clock_ms() + timeout_ms;
    asking->dial_ms = grpc_channel_clock_ms() + MIN(timeout_ms / 2, ENTRY_PATIENCE_MS);
    if (looked_up_fd < 0) {
        looked_up_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        ASSERT(looked_up_fd >= 0);
    }
    for (size_t i = 0; i < count; i++) {
        struct cli_question *q = &questions[i];
        if (q->entry != NULL && q->member_id != 0 && rpc_forward_carrier(q->method) != METHOD_COUNT) {
            start_forwarded(q, timeout_ms);
        } else {
            dial(q, timeout_ms);
        }
    }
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

static void work_at_address(const struct cli_asking *asking, struct cli_question *q, uint64_t now_ms, uint64_t *due_ms)
{
    if (q->lookup != NULL) {
        finish_lookup(q, asking->timeout_ms);
    }
    if (q->channel != NULL) {
        work(q, now_ms, due_ms);
    }
    if (q->done || (asking->patient && q->channel != NULL && grpc_channel_is_connected(q->channel))) {
        return;
    }
    if (now_ms >= asking->end_ms) {
        grpc_channel_close(&q->channel);
        fail(q, "no answer in time");
    } else if (asking->end_ms < *due_ms) {
        *due_ms = asking->end_ms;
    }
}

static void work_question(const struct cli_asking *asking, struct cli_question *q, uint64_t now_ms, uint64_t *due_ms)
{
    if (q->forwarded != NULL) {
        work_at_address(asking, q->forwarded, now_ms, due_ms);
        if (q->forwarded->done) {
            take_forwarded(q);
        }
    }
    if (q->answered) {
        return;
    }
    if (q->forwarded != NULL && changes_member(q)) {
        return;
    }
    if (!q->dialled && q->forwarded != NULL && now_ms < asking->dial_ms) {
        *due_ms = MIN(asking->dial_ms, *due_ms);
        return;
    }
    if (!q->dialled) {
        dial(q, asking->timeout_ms);
    }
    q->done = q->done || q->failed_at_address;
    work_at_address(asking, q, now_ms, due_ms);
    if (q->answered) {
        end_forwarded(q);
    }
    q->failed_at_address = q->done && !q->answered;
    q->done = q->done && q->forwarded == NULL; /* the entry may still answer */
}

/* q may be NULL. */
static struct pollfd to_poll(const struct cli_question *q)
{
    if (q == NULL || q->channel == NULL) {
        return (struct pollfd){.fd = -1};
    }
    return (struct pollfd){.fd = grpc_channel_fd(q->channel), .events = grpc_channel_events(q->channel)};
}

/* Do one round of work and fill `ready`, which has two descriptors for each question and one more, for the next poll.
 * Return the number of questions that are not done. */
static size_t work_all(struct cli_asking *asking, struct pollfd *ready, uint64_t *due_ms)
{
    uint64_t now_ms = grpc_channel_clock_ms();
    uint64_t drained = 0;
    size_t open = 0;
    ssize_t got = read(looked_up_fd, &drained, sizeof(drained));
    UNUSED(got); /* nothing to read is fine */
    ready[0] = (struct pollfd){.fd = looked_up_fd, .events = POLLIN};
    for (size_t i = 0; i < asking->count; i++) {
        struct cli_question *q = &asking->questions[i];
        work_question(asking, q, now_ms, due_ms);
        open += !q->done;
        ready[2 * i + 1] = to_poll(q);
        ready[2 * i + 2] = to_poll(q->forwarded);
    }
    return open;
}

bool cli_ask_wait(struct cli_asking *asking, uint32_t wait_ms, enum cli_ask_goal goal)
{
    uint64_t until_ms = wait_ms == UINT32_MAX ? UINT64_MAX : grpc_channel_clock_ms() + wait_ms;
    struct pollfd *ready = mem_zalloc((2 * asking->count + 1) * sizeof(*ready));
    size_t open = 0;
    for (;;) {
        uint64_t due_ms = until_ms;
        open = work_all(asking, ready, &due_ms);
        uint64_t now_ms = grpc_channel_clock_ms();
        if (open == 0 || now_ms >= until_ms || is_reached(asking, goal)) {
            break;
        }
        (void)poll(ready, 2 * asking->count + 1, due_ms > now_ms ? (int)(due_ms - now_ms) : 0);
    }
    mem_free(ready);
    return open == 0;
}

void cli_ask_end(struct cli_asking *asking)
{
    for (size_t i = 0; i < asking->count; i++) {
        struct cli_question *q = &asking->questions[i];
        end_forwarded(q);
        hang_up(q);
        bytes_free(&q->answer.body);
    }
}
