/* SPDX-License-Identifier: Apache-2.0 */
/* send_away.c: see send_away.h. */
#include "send_away.h"

#include "client_connection.h"
#include "disowned_calls.h"

#include "net/grpc.h"

#define MS UINT64_C(1000)

#define GATHER_US     (50 * MS)    /* for a client to send the calls that have waited for the connection */
#define PAUSE_US      (300 * MS)   /* a client that uses one address at a time tries the next one after 250 ms */
#define HOLD_SHORT_US (1000 * MS)  /* etcdctl waits 2 s for a connection */
#define HOLD_ALONE_US (3000 * MS)  /* all nodes may be sending clients away, and one of them has to let a client in */
#define HOLD_LONG_US  (15000 * MS) /* gRPC waits 20 s for a connection */
#define ANSWER_US     (3000 * MS)  /* for a client to answer the PING, or to close the connection */
#define SUCCESSOR_US  (1500 * MS)  /* for the successor to arrive, even if its first packet is lost */

/* A call with a shorter timeout could not come back in time. The way back takes TRIPS_BACK round trips, too. */
#define TIMEOUT_MIN_US    (450 * MS)
#define TRIPS_BACK        5
#define ROUND_TRIP_MAX_US (250 * MS) /* a longer time is taken to be due to a lost packet */

#define TRIALS_MAX      4096         /* of one actor */
#define CALLS_MAX       1024         /* gathered on one connection */
#define CALL_BYTES_MAX  (192 * 1024) /* gRPC does not repeat a call that has sent more than 256 KiB */
#define ADDRESS_BUCKETS 256

enum step { STEP_FIRST, STEP_ASK, STEP_SECOND, STEP_ASK_AGAIN, STEP_HOLD_1, STEP_HOLD_2, STEP_HOLD_3, STEP_HOLD_LAST };

/* When a connection that has got its SETTINGS gets the notice. */
enum notice_time {
    AFTER_A_CALL,   /* GATHER_US after its first call */
    AFTER_SETTINGS, /* GATHER_US after the client has them: only to see whether the disowned calls come back */
    AT_ONCE,        /* only to hold the successor, before the client gives this connection up */
};

static const struct {
    uint64_t hold_us;
    enum notice_time notice;
    enum step next;
} steps[] = {
    [STEP_FIRST] = {GATHER_US, AFTER_A_CALL, STEP_ASK},
    [STEP_ASK] = {PAUSE_US, AFTER_SETTINGS, STEP_SECOND},
    [STEP_SECOND] = {HOLD_SHORT_US, AFTER_A_CALL, STEP_ASK_AGAIN},
    [STEP_ASK_AGAIN] = {PAUSE_US, AFTER_SETTINGS, STEP_HOLD_1},
    [STEP_HOLD_1] = {HOLD_LONG_US, AT_ONCE, STEP_HOLD_2},
    [STEP_HOLD_2] = {HOLD_LONG_US, AT_ONCE, STEP_HOLD_3},
    [STEP_HOLD_3] = {HOLD_LONG_US, AT_ONCE, STEP_HOLD_LAST},
    [STEP_HOLD_LAST] = {HOLD_LONG_US, AFTER_A_CALL, STEP_ASK_AGAIN},
};

enum phase {
    PHASE_WAITS,    /* held until the trial before it is over, so that the client has repeated its calls by then */
    PHASE_HELD,     /* held until the deadline */
    PHASE_GATHERS,  /* it has had SETTINGS */
    PHASE_NOTICED,  /* it has had the notice and the PING */
    PHASE_DISOWNED, /* the client is about to close it */
    PHASE_OVER,     /* the connection is gone, and the successor has not come yet */
};

/* A call that is not carried out yet. It is the owner of its stream. */
struct gathered {
    TAILQ_ENTRY(gathered) link;
    struct http2_stream *stream;
    struct buffer body;
    uint64_t arrived_us, charged_bytes;
    bool compared; /* with the disowned calls, when its fingerprint was complete */
};

/* `before` and `after` point to each other. Only a trial in PHASE_WAITS has `before`, and only one that has had its
 * notice has `after`. Calls are gathered only until they are disowned. */
struct trial {
    struct deadline deadline;
    LIST_ENTRY(trial) link;
    struct send_away *away;
    struct client_connection *connection; /* NULL in PHASE_OVER */
    struct trial *before, *after;
    enum phase phase;
    enum step step, next;
    uint64_t address;                                 /* a hash */
    uint64_t greeted_us, acknowledged_us, noticed_us; /* SETTINGS, their acknowledgement, the notice; 0: not yet */
    TAILQ_HEAD(gathered_calls, gathered) calls;
    size_t call_count;
    bool over_limit;
    bool is_undecided; /* its calls are carried out, but its successor goes on with the next step */
};

struct send_away {
    struct connection_shared *shared;
    enum sickness_kind kind;
    LIST_HEAD(trials, trial) trials;
    size_t trial_count;
    struct disowned_calls disowned;
    /* When a call last came back, by the hash of its address. A collision only makes holds shorter. */
    uint64_t came_back_us[ADDRESS_BUCKETS];
};

static uint64_t now_of(const struct send_away *away)
{
    return *away->shared->now_us;
}

static void enter(struct trial *t, enum phase phase, uint64_t until_us)
{
    t->phase = phase;
    if (until_us == UINT64_MAX) {
        deadlines_clear(t->away->shared->deadlines, &t->deadline);
    } else {
        deadlines_set(t->away->shared->deadlines, &t->deadline, until_us);
    }
}

/* ---- gathering calls ------------------------------------------------------------------------------- */

static void charge(struct client_connection *c, struct gathered *call, size_t bytes)
{
    if (connection_charge(c, bytes, false)) {
        call->charged_bytes += bytes;
    } else {
        c->trial->over_limit = true;
    }
}

static void gather_request(void *context, struct http2_stream *s)
{
    struct client_connection *c = context;
    struct trial *t = c->trial;
    struct gathered *call = mem_zalloc(sizeof *call);
    call->stream = s;
    call->arrived_us = now_of(t->away);
    s->owner = call;
    TAILQ_INSERT_TAIL(&t->calls, call, link);
    t->call_count++;
    t->over_limit = t->over_limit || t->call_count > CALLS_MAX;
    charge(c, call, sizeof *call + sizeof *s);
}

static void gather_data(void *context, struct http2_stream *s, struct view data)
{
    struct client_connection *c = context;
    struct gathered *call = s->owner;
    buffer_append(&call->body, data.data, data.size);
    c->trial->over_limit = c->trial->over_limit || call->body.size > CALL_BYTES_MAX;
    charge(c, call, data.size);
}

/* The stream itself records that it has ended. */
static void gather_end(void *context, struct http2_stream *s)
{
    UNUSED(context);
    UNUSED(s);
}

static void forget_call(void *context, struct http2_stream *s)
{
    struct client_connection *c = context;
    struct gathered *call = s->owner;
    s->owner = NULL;
    TAILQ_REMOVE(&c->trial->calls, call, link);
    c->trial->call_count--;
    connection_discharge(c, call->charged_bytes);
    buffer_free(&call->body);
    mem_free(call);
}

static const struct http2_callbacks gathering = {
    .request = gather_request, .data = gather_data, .ended = gather_end, .closed = forget_call};

static struct fingerprint fingerprint_of_call(const struct gathered *call)
{
    return fingerprint_of(call->stream, view_of(call->body.data, call->body.size), call->arrived_us);
}

/* ---- from one trial to the next -------------------------------------------------------------------- */

static bool came_back_within(const struct trial *t, uint64_t span_us)
{
    uint64_t at_us = t->away->came_back_us[t->address % ADDRESS_BUCKETS];
    return at_us != 0 && now_of(t->away) - at_us < span_us;
}

static void hold(struct trial *t, enum step step)
{
    if (step == STEP_SECOND && came_back_within(t, HOLD_SHORT_US)) {
        step = STEP_FIRST; /* the calls that were asked for may have come back on another connection */
    }
    uint64_t hold_us = steps[step].hold_us;
    if (came_back_within(t, HOLD_LONG_US)) {
        hold_us = MIN(hold_us, HOLD_SHORT_US);
    } else if (t->away->kind == SICK_ALONE) {
        hold_us = MIN(hold_us, HOLD_ALONE_US);
    }
    t->step = hold_us < steps[step].hold_us ? STEP_HOLD_LAST : step;
    enter(t, PHASE_HELD, MAX(t->connection->opened_us + hold_us, now_of(t->away) + GATHER_US));
}

/* Frees the trial. Its successor, if that has come, goes on with the step `next`. */
static void trial_free(struct trial *t, enum step next)
{
    ASSERT(t->call_count == 0);
    if (t->before != NULL) {
        t->before->after = NULL;
    }
    if (t->after != NULL) {
        t->after->before = NULL;
        hold(t->after, next);
    }
    if (t->connection != NULL) {
        t->connection->trial = NULL;
    }
    deadlines_clear(t->away->shared->deadlines, &t->deadline);
    LIST_REMOVE(t, link);
    t->away->trial_count--;
    mem_free(t);
}

/* The trial leaves its connection. Its successor, when that has come, goes on with the next step. */
static void trial_go_on(struct trial *t)
{
    if (t->after != NULL) {
        trial_free(t, t->next);
        return;
    }
    t->connection->trial = NULL;
    t->connection = NULL;
    enter(t, PHASE_OVER, now_of(t->away) + SUCCESSOR_US);
}

void trial_closed(struct client_connection *c)
{
    struct trial *t = c->trial;
    /* A client that has no call on a connection may close it at the notice. */
    bool as_told = t->phase == PHASE_DISOWNED || (t->phase == PHASE_NOTICED && steps[t->step].notice != AFTER_A_CALL);
    if (as_told) {
        trial_go_on(t);
    } else {
        trial_free(t, STEP_FIRST);
    }
}

/* The trial whose successor the connection may be; of several, the one that leads to the shortest hold. */
static struct trial *trial_before(const struct send_away *away, const struct client_connection *c)
{
    struct trial *best = NULL;
    for (struct trial *t = LIST_FIRST(&away->trials); t != NULL; t = LIST_NEXT(t, link)) {
        bool fits = t->address == c->address->hash && t->phase >= PHASE_NOTICED && t->after == NULL &&
                    t->noticed_us <= c->opened_us;
        if (fits && (best == NULL || steps[t->next].hold_us <= steps[best->next].hold_us)) {
            best = t;
        }
    }
    return best;
}

/* ---- the verdict ----------------------------------------------------------------------------------- */

void trial_serve(struct client_connection *c)
{
    struct trial *t = c->trial;
    http2_set_callbacks(c->http2, NULL);
    for (struct gathered *call; (call = TAILQ_FIRST(&t->calls)) != NULL;) {
        struct http2_stream *s = call->stream;
        struct buffer body = call->body;
        call->body = (struct buffer){0};
        forget_call(c, s);
        http2_report_again(s, view_of(body.data, body.size));
        buffer_free(&body);
    }
    if (t->is_undecided) {
        ASSERT(t->phase == PHASE_NOTICED);
        trial_go_on(t);
    } else {
        trial_free(t, STEP_FIRST);
    }
    connection_touch(c);
}

static void give_notice(struct trial *t)
{
    t->noticed_us = now_of(t->away);
    t->next = steps[t->step].next;
    http2_give_notice(t->connection->http2);
    connection_touch(t->connection);
    enter(t, PHASE_NOTICED, t->noticed_us + ANSWER_US);
}

static void disown(struct trial *t)
{
    struct client_connection *c = t->connection;
    uint64_t now_us = now_of(t->away);
    if (!disowned_calls_have_room(&t->away->disowned, t->call_count, now_us)) {
        trial_serve(c);
        return;
    }
    if (t->call_count == 0 && steps[t->step].notice == AFTER_A_CALL) {
        t->next = STEP_FIRST; /* the client has cancelled its calls, so none can come back */
    }
    for (struct gathered *call; (call = TAILQ_FIRST(&t->calls)) != NULL;) {
        const struct disowned_call disowned = {.fingerprint = fingerprint_of_call(call),
                                               .address = t->address,
                                               .noticed_us = t->noticed_us,
                                               .disowned_us = now_us};
        disowned_calls_add(&t->away->disowned, &disowned);
        forget_call(c, call->stream);
    }
    http2_disown_all(c->http2);
    connection_touch(c);
    enter(t, PHASE_DISOWNED, now_us + ANSWER_US);
}

/* Whether the client would repeat the call in time. */
static bool would_be_repeated(const struct trial *t, const struct gathered *call, const struct fingerprint *print)
{
    struct view content_type;
    uint64_t round_trip_us = t->acknowledged_us != 0 ? t->acknowledged_us - t->greeted_us : 0;
    return grpc_content_type(call->stream->content_type, &content_type) &&
           grpc_library_of(http2_user_agent(t->connection->http2)) != GRPC_LIBRARY_OTHER &&
           print->timeout_us >= TIMEOUT_MIN_US + TRIPS_BACK * MIN(round_trip_us, ROUND_TRIP_MAX_US);
}

/* Whether one of the calls must not be disowned. last_look: the rest of a body cannot be waited for. */
static bool must_serve(struct trial *t, bool last_look)
{
    const struct call_arrival arrival = {.address = t->address,
                                         .opened_us = t->connection->opened_us,
                                         .greeted_us = t->greeted_us,
                                         .acknowledged_us = t->acknowledged_us};
    for (struct gathered *call = TAILQ_FIRST(&t->calls); call != NULL; call = TAILQ_NEXT(call, link)) {
        if (call->compared) {
            continue;
        }
        struct fingerprint print = fingerprint_of_call(call);
        if (!would_be_repeated(t, call, &print)) {
            return true;
        }
        call->compared = print.body != 0 || last_look;
        if (call->compared && disowned_calls_match(&t->away->disowned, &print, &arrival)) {
            /* A stream without a message looks like any other, and etcd's Go client opens one twice a second while
             * its keepalives move. So the first such match decides nothing: the client is asked again. */
            t->is_undecided = print.body == 0 && t->step == STEP_ASK && t->phase == PHASE_NOTICED;
            if (!t->is_undecided) {
                t->away->came_back_us[t->address % ADDRESS_BUCKETS] = now_of(t->away);
            }
            return true;
        }
    }
    return false;
}

void trial_take_input(struct client_connection *c)
{
    struct trial *t = c->trial;
    uint64_t now_us = now_of(t->away);
    if (t->phase == PHASE_DISOWNED) {
        return;
    }
    if (http2_advise_other_nodes(c->http2)) {
        trial_serve(c);
        return;
    }
    if (trial_holds(c)) {
        if (t->call_count > 0 || t->over_limit || http2_is_over(c->http2)) {
            trial_serve(c); /* this client does not wait for SETTINGS, so a hold would only delay it */
        }
        return;
    }
    if (t->acknowledged_us == 0 && http2_settings_are_acknowledged(c->http2)) {
        t->acknowledged_us = now_us;
    }
    bool has_all_calls = http2_notice_is_acknowledged(c->http2);
    if (must_serve(t, has_all_calls)) {
        trial_serve(c);
    } else if (t->over_limit) {
        http2_give_notice(c->http2); /* the next calls may be within the limits */
        trial_serve(c);
    } else if (has_all_calls) {
        disown(t);
    } else if (t->phase == PHASE_GATHERS && !deadline_is_set(&t->deadline) &&
               (t->call_count > 0 || (steps[t->step].notice == AFTER_SETTINGS && t->acknowledged_us != 0))) {
        enter(t, PHASE_GATHERS, now_us + GATHER_US);
    }
}

static void greet(struct trial *t)
{
    t->greeted_us = now_of(t->away);
    enter(t, PHASE_GATHERS, UINT64_MAX);
    connection_touch(t->connection);
    if (steps[t->step].notice == AT_ONCE) {
        give_notice(t);
    }
}

static void trial_is_due(void *owner, struct deadline *d)
{
    UNUSED(owner);
    struct trial *t = CONTAINER_OF(d, struct trial, deadline);
    switch (t->phase) {
    case PHASE_HELD:
        greet(t);
        return;
    case PHASE_GATHERS:
        give_notice(t);
        return;
    case PHASE_NOTICED:
        trial_serve(t->connection);
        return;
    case PHASE_DISOWNED:
    case PHASE_OVER:
        trial_free(t, t->next);
        return;
    case PHASE_WAITS:
        break;
    }
    assert_failed("ASSERT", "a trial that waits has no deadline", __FILE__, __LINE__);
}

bool trial_holds(const struct client_connection *c)
{
    return c->trial->phase <= PHASE_HELD;
}

void trial_begin(struct client_connection *c)
{
    struct send_away *away = c->shared->away;
    if (!c->placed_by_address) {
        http2_give_notice(c->http2); /* its successor may go to another actor, which would not know its calls */
        return;
    }
    if (away->trial_count == TRIALS_MAX) {
        return;
    }
    struct trial *before = trial_before(away, c);
    struct trial *t = mem_zalloc(sizeof *t);
    t->deadline.expired = trial_is_due;
    t->away = away;
    t->connection = c;
    t->address = c->address->hash;
    TAILQ_INIT(&t->calls);
    LIST_INSERT_HEAD(&away->trials, t, link);
    away->trial_count++;
    c->trial = t;
    http2_set_callbacks(c->http2, &gathering);
    if (before == NULL) {
        hold(t, STEP_FIRST);
        return;
    }
    t->before = before;
    before->after = t;
    if (before->phase == PHASE_OVER) {
        trial_free(before, before->next);
    }
}

/* ---- beginning and end ----------------------------------------------------------------------------- */

static void begin(struct connection_shared *shared)
{
    shared->away = mem_zalloc(sizeof *shared->away);
    shared->away->shared = shared;
    for (struct client_connection *c = LIST_FIRST(&shared->all); c != NULL; c = LIST_NEXT(c, link)) {
        if (c->http2 != NULL && http2_advise_other_nodes(c->http2)) {
            connection_touch(c);
        } else if (c->http2 != NULL &&
                   (c->calls == 0 || grpc_library_of(http2_user_agent(c->http2)) != GRPC_LIBRARY_OTHER)) {
            http2_give_notice(c->http2);
            connection_touch(c);
        }
    }
}

static void end(struct connection_shared *shared)
{
    struct send_away *away = shared->away;
    for (struct trial *t; (t = LIST_FIRST(&away->trials)) != NULL;) {
        if (t->connection != NULL) {
            trial_serve(t->connection);
        } else {
            trial_free(t, STEP_FIRST);
        }
    }
    mem_free(away);
    shared->away = NULL;
}

void send_away_set(struct connection_shared *shared, enum sickness_kind kind)
{
    if (kind == SICK_NOT) {
        if (shared->away != NULL) {
            end(shared);
        }
        return;
    }
    if (shared->away == NULL) {
        begin(shared);
    }
    struct send_away *away = shared->away;
    bool holds_shrink = kind == SICK_ALONE && away->kind != SICK_ALONE;
    away->kind = kind;
    for (struct trial *t = LIST_FIRST(&away->trials); holds_shrink && t != NULL; t = LIST_NEXT(t, link)) {
        if (t->phase == PHASE_HELD) {
            hold(t, t->step);
        }
    }
}

bool send_away_moves_streams(const struct client_connection *c)
{
    return c->http2 != NULL && grpc_library_of(http2_user_agent(c->http2)) == GRPC_LIBRARY_GO;
}

static void trial_check(const struct trial *t)
{
    ASSERT((t->connection == NULL) == (t->phase == PHASE_OVER));
    ASSERT(t->connection == NULL || t->connection->trial == t);
    ASSERT((t->before != NULL) == (t->phase == PHASE_WAITS));
    ASSERT(t->before == NULL || t->before->after == t);
    ASSERT(t->after == NULL || (t->after->before == t && t->phase >= PHASE_NOTICED && t->phase != PHASE_OVER));
    ASSERT(t->phase == PHASE_GATHERS || deadline_is_set(&t->deadline) == (t->phase != PHASE_WAITS));
    ASSERT(t->call_count == 0 || t->phase == PHASE_GATHERS || t->phase == PHASE_NOTICED);
    ASSERT(t->call_count <= CALLS_MAX && TAILQ_EMPTY(&t->calls) == (t->call_count == 0));
    ASSERT(t->phase > PHASE_HELD || t->connection->sent_bytes == 0);
}

void send_away_check(const struct connection_shared *shared)
{
    if (shared->away == NULL) {
        return;
    }
    size_t count = 0;
    for (const struct trial *t = LIST_FIRST(&shared->away->trials); t != NULL; t = LIST_NEXT(t, link)) {
        trial_check(t);
        count++;
    }
    ASSERT(shared->away->kind != SICK_NOT && count == shared->away->trial_count && count <= TRIALS_MAX);
}
