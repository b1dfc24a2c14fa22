/* SPDX-License-Identifier: Apache-2.0 */
/* send_away.c: see send_away.h. */
#include "send_away.h"

#include "client_connection.h"

#include "net/grpc.h"

#include <string.h>

#define MS UINT64_C(1000)

#define REACTION_US (50 * MS) /* for a client to send a request that it has ready */
#define TRIALS_MAX  4096      /* of one actor; further clients are served */

/* For a client to reconnect. On a bad link, that must allow for several lost SYNs, which cost a second or more each. */
#define TICKET_US          (1500 * MS)
#define BAD_LINK_TICKET_US (10000 * MS)

/* While the node can serve. A cancelled read looks like a probe that went elsewhere, and round robin returns some
 * probes by chance, so a verdict needs several. */
#define PROBES_TO_LEAVE   3
#define PROBES_TO_STAY    8
#define STAY_US           (60000 * MS)
#define SHORT_HOLD_US     (1000 * MS)  /* etcdctl waits 2 s for a connection */
#define LONG_HOLD_US      (18000 * MS) /* gRPC gives up a connection 20 s after it began to dial */
#define PROBE_TIMEOUT_US  (900 * MS)   /* a probed read must have this much time left ... */
#define PROBE_ROUND_TRIPS 5            /* ... plus so many round trips of its connection */
#define ROUND_TRIP_MAX_US (250 * MS)   /* one lost packet of the handshake makes the kernel's estimate far longer */

/* While the node's links lose packets. */
#define NEXT_READ_US      (250 * MS) /* a round that defers requests waits this long for each probe that it lacks */
#define STALL_US          (500 * MS) /* a connection is stalled if a PING is unanswered for this long ... */
#define STALL_ROUND_TRIPS 2          /* ... plus so many round trips */
#define STALL_HOLD_MAX_US (4000 * MS)

/* While the node is cut off. The hold only limits the rate of reconnects. */
#define CUT_OFF_HOLD_US    (200 * MS)
#define CUT_OFF_STAY_US    (10000 * MS)
#define DEADLINE_JITTER_US (CUT_OFF_HOLD_US / 2)
#define REFUSALS_MAX       1024
#define REFUSAL_KEEP_US    (2000 * MS)

_Static_assert(BAD_LINK_TICKET_US + STALL_HOLD_MAX_US <= LONG_HOLD_US, "a late connection is still held");

/*
 * A *round* of probes takes two PINGs. The first one accompanies each refusal, so its answer shows that the client has
 * the refusal. The second follows when the client has had time to retry. TCP keeps the order, so a retry on this
 * connection arrives before the second answer, however many packets are lost.
 */
enum phase {
    PHASE_IDLE,     /* the next read may begin a round */
    PHASE_PROBED,   /* waits for the answer to the first PING */
    PHASE_REACTS,   /* until the deadline. In this phase and the previous one, further reads join the round */
    PHASE_CONFIRMS, /* waits for the answer to the second PING; then the open probes have gone elsewhere */
    PHASE_STAYS,    /* the client is served unconditionally until the deadline */
    PHASE_TICKET,   /* the connection was dismissed, and the next one has not arrived */
    PHASE_HELD,     /* until the deadline */
};

/*
 * A trial is the state of shedding one client. A ticket carries it from one connection to the next.
 *
 * Invariants
 *  1. Exactly the tickets have no connection.
 *  2. Only a round has open probes or defers requests.
 */
struct trial {
    struct deadline deadline;
    LIST_ENTRY(trial) link;
    struct send_away *away;
    struct client_connection *connection;
    enum phase phase;
    uint64_t address;                      /* a hash */
    uint64_t open_probes[PROBES_TO_LEAVE]; /* hashes of the refused reads that have not returned */
    unsigned open_count, probes_gone, probes_returned;
    bool defers;
    bool was_probed; /* on any of its connections, so it is not behind a load balancer */
    uint64_t dismissed_us;
    uint64_t hold_us; /* of its ticket or its last hold; 0: it has had none */
};

/* A request that was refused for lack of a leader. */
struct refusal {
    uint64_t address, request; /* hashes */
    uint64_t opened_us;        /* of its connection */
    uint64_t deadline_us;      /* the client's; UINT64_MAX: none */
    uint64_t keep_until_us;
    bool has_returned;
};

struct send_away {
    struct connection_shared *shared;
    enum sickness_kind kind;
    bool is_lossy;
    LIST_HEAD(trials, trial) trials;
    size_t trial_count;
    struct refusal refusals[REFUSALS_MAX];
};

static uint64_t now_of(const struct send_away *away)
{
    return *away->shared->now_us;
}

/* ---- trials ---------------------------------------------------------------------------------------- */

/* Whether the client has shown that it has other endpoints. */
static bool has_left(const struct trial *t)
{
    return t->probes_gone >= PROBES_TO_LEAVE;
}

/* Whether the node may dismiss the connection if it stalls, and make the client retry what is stuck in transit. */
static bool may_disown(const struct trial *t)
{
    return t->defers || (t->away->is_lossy && has_left(t));
}

static bool is_in_round(const struct trial *t)
{
    return t->phase == PHASE_PROBED || t->phase == PHASE_REACTS || t->phase == PHASE_CONFIRMS;
}

/* 0: not known. The node's links to other members are no guide, because a backlog can inflate their round trips. */
static uint64_t round_trip_of(const struct client_connection *c)
{
    uint64_t round_trip_us = 0;
    if (!socket_round_trip_us(c->fd, &round_trip_us)) {
        return 0;
    }
    return c->shared->away->is_lossy ? MIN(round_trip_us, ROUND_TRIP_MAX_US) : round_trip_us;
}

static void stop_deferring(struct trial *t)
{
    t->away->shared->deferral_has_ended |= t->defers;
    t->defers = false;
}

/* for_us 0: the phase has no deadline. */
static void enter(struct trial *t, enum phase phase, uint64_t for_us)
{
    t->phase = phase;
    if (!is_in_round(t)) {
        t->open_count = 0;
        stop_deferring(t);
    }
    if (for_us == 0) {
        deadlines_clear(t->away->shared->deadlines, &t->deadline);
    } else {
        deadlines_set(t->away->shared->deadlines, &t->deadline, now_of(t->away) + for_us);
    }
}

static void trial_free(struct trial *t)
{
    if (t->connection != NULL) {
        t->connection->trial = NULL;
        connection_touch(t->connection);
    }
    stop_deferring(t);
    deadlines_clear(t->away->shared->deadlines, &t->deadline);
    LIST_REMOVE(t, link);
    t->away->trial_count--;
    mem_free(t);
}

/* Dismisses the connection, and turns its trial into a ticket for one hold. */
static void dismiss(struct trial *t, uint64_t hold_us)
{
    ASSERT(hold_us > 0 && hold_us <= LONG_HOLD_US);
    if (may_disown(t)) {
        http2_go_away(t->connection->http2, HTTP2_NO_ERROR);
    } else {
        http2_give_notice(t->connection->http2);
    }
    connection_touch(t->connection);
    t->connection->trial = NULL;
    t->connection = NULL;
    t->dismissed_us = now_of(t->away);
    t->hold_us = hold_us;
    t->probes_returned = 0;
    enter(t, PHASE_TICKET, t->away->kind >= SICK_LINK ? BAD_LINK_TICKET_US : TICKET_US);
}

/* Dismisses a client that has other endpoints. A long hold must follow an earlier hold, and the probes that have
 * returned since then must be few enough for chance to explain them. */
static void send_elsewhere(struct trial *t, unsigned probes_gone_now)
{
    ASSERT(has_left(t));
    bool is_certain = t->hold_us >= SHORT_HOLD_US && t->probes_returned < PROBES_TO_LEAVE * MAX(probes_gone_now, 1);
    dismiss(t, is_certain ? LONG_HOLD_US : SHORT_HOLD_US);
}

/* Enters a phase that waits for the answer. Its deadline detects a stall. */
static void ping(struct trial *t, enum phase phase)
{
    http2_ping(t->connection->http2);
    connection_touch(t->connection);
    enter(t, phase, STALL_US + STALL_ROUND_TRIPS * round_trip_of(t->connection));
}

/* A stall is no evidence of other endpoints, but a new connection is better for any client. If that stalls too, the
 * holds grow, unless the client seems to need this connection. */
static void handle_stall(struct trial *t)
{
    if (!may_disown(t)) {
        return;
    }
    bool all_probes_returned = t->probes_returned > 0 && t->open_count == 0;
    if (has_left(t)) {
        send_elsewhere(t, 0);
    } else if (t->hold_us == 0 || !t->was_probed || all_probes_returned) {
        dismiss(t, CUT_OFF_HOLD_US);
    } else {
        dismiss(t, MIN(MAX(2 * t->hold_us, SHORT_HOLD_US), STALL_HOLD_MAX_US));
    }
}

static void end_round(struct trial *t)
{
    t->probes_gone += t->open_count;
    if (t->open_count > 0 && has_left(t)) {
        send_elsewhere(t, t->open_count);
    } else if (t->probes_returned >= PROBES_TO_STAY) {
        enter(t, PHASE_STAYS, STAY_US);
    } else if (t->open_count > 0 && t->defers) {
        t->open_count = 0; /* the client seems to leave, so its requests wait for another round */
        ping(t, PHASE_PROBED);
    } else {
        enter(t, PHASE_IDLE, 0);
    }
}

/* A request that a lossy node accepts may take seconds, so it waits until a round shows that the client needs it. */
static void let_in(struct trial *t)
{
    if (t->away->is_lossy) {
        ping(t, PHASE_PROBED);
        t->defers = true;
    } else {
        connection_touch(t->connection);
        enter(t, PHASE_IDLE, 0);
    }
}

static void trial_is_due(void *owner, struct deadline *d)
{
    UNUSED(owner);
    struct trial *t = CONTAINER_OF(d, struct trial, deadline);
    switch (t->phase) {
    case PHASE_PROBED:
    case PHASE_CONFIRMS:
        handle_stall(t);
        return;
    case PHASE_REACTS:
        ping(t, PHASE_CONFIRMS);
        return;
    case PHASE_HELD:
        let_in(t);
        return;
    case PHASE_STAYS:
    case PHASE_TICKET:
        trial_free(t);
        return;
    case PHASE_IDLE:
        break;
    }
    ASSERT(t->phase != PHASE_IDLE);
}

/* Creates the trial if necessary. NULL: the connection is dismissed already, or there are too many trials. */
static struct trial *trial_of(struct client_connection *c)
{
    struct send_away *away = c->shared->away;
    if (c->trial == NULL && !http2_is_going_away(c->http2) && away->trial_count < TRIALS_MAX) {
        c->trial = mem_alloc(sizeof *c->trial);
        *c->trial = (struct trial){
            .deadline.expired = trial_is_due, .away = away, .connection = c, .address = c->address->hash};
        LIST_INSERT_HEAD(&away->trials, c->trial, link);
        away->trial_count++;
    }
    return c->trial;
}

/* ---- requests -------------------------------------------------------------------------------------- */

static uint64_t hash_of(const struct shed_request *request)
{
    return checksum64(view_of_text(request->stream->path)) ^ checksum64(request->message);
}

/* UINT64_MAX: none. */
static uint64_t deadline_of(const struct send_away *away, const struct shed_request *request)
{
    uint64_t timeout_us = 0;
    if (grpc_timeout_parse(request->stream->grpc_timeout, &timeout_us) != OK) {
        return UINT64_MAX;
    }
    return now_of(away) + MIN(timeout_us, UINT64_MAX - now_of(away));
}

/* Whether the client dials members, and not a load balancer. */
static bool is_direct(const struct client_connection *c, const struct shed_request *request)
{
    char local[SOCKET_ADDRESS_TEXT_MAX + 1];
    const char *authority = request->stream->authority;
    for (size_t i = 0; i < request->members->count; i++) {
        if (strcmp(authority, request->members->members[i].client) == 0) {
            return true;
        }
    }
    socket_local_text(c->fd, local, sizeof local);
    return strcmp(authority, local) == 0;
}

/* Whether the request can afford to be probed or deferred. */
static bool has_time(const struct client_connection *c, const struct shed_request *request)
{
    uint64_t needed_us = PROBE_TIMEOUT_US + PROBE_ROUND_TRIPS * round_trip_of(c);
    return deadline_of(c->shared->away, request) >= now_of(c->shared->away) + needed_us;
}

/* True: the read is the retry of an open probe, which is now closed. */
static bool probe_returns(struct trial *t, uint64_t hash)
{
    for (unsigned i = 0; i < t->open_count; i++) {
        if (t->open_probes[i] == hash) {
            t->open_probes[i] = t->open_probes[--t->open_count];
            t->probes_returned++;
            return true;
        }
    }
    return false;
}

/* Each further probe prolongs the round, and so the wait of the deferred requests. */
static bool wants_probe(const struct trial *t)
{
    if (t->open_count == PROBES_TO_LEAVE || t->probes_returned + t->open_count >= PROBES_TO_STAY) {
        return false;
    }
    if (t->phase == PHASE_CONFIRMS) {
        return t->defers && t->open_count == 0; /* or the round would end without evidence */
    }
    bool has_enough = t->open_count > 0 && t->probes_returned > 0 && has_left(t);
    return !has_enough && (t->phase == PHASE_IDLE || is_in_round(t));
}

/* Handles a read that the node can serve. True: it becomes a probe. */
static bool probe_with(struct trial *t, const struct shed_request *request)
{
    uint64_t hash = hash_of(request);
    if (probe_returns(t, hash)) {
        if (t->open_count == 0 && t->probes_returned >= PROBES_TO_LEAVE) {
            stop_deferring(t);
        }
        return false;
    }
    if (!wants_probe(t) || !is_direct(t->connection, request) || !has_time(t->connection, request)) {
        return false;
    }
    t->open_probes[t->open_count++] = hash;
    t->was_probed = true;
    ping(t, PHASE_PROBED);
    return true;
}

/* gRPC does not mark a retry. It has the same content and deadline, and cannot use the dismissed connection. */
static bool is_retry_of(const struct refusal *now, const struct refusal *old)
{
    return now->request == old->request && now->opened_us != old->opened_us &&
           (now->deadline_us <= old->deadline_us || now->deadline_us - old->deadline_us <= DEADLINE_JITTER_US);
}

/* Handles a request that the node cannot serve. True: it is refused. */
static bool refuse_once(struct client_connection *c, const struct shed_request *request)
{
    struct send_away *away = c->shared->away;
    struct trial *t = trial_of(c);
    const struct refusal refusal = {.address = c->address->hash,
                                    .request = hash_of(request),
                                    .opened_us = c->opened_us,
                                    .deadline_us = deadline_of(away, request),
                                    .keep_until_us = now_of(away) + REFUSAL_KEEP_US};
    struct refusal *unused = NULL;
    bool address_needs_node = false;
    for (struct refusal *old = away->refusals; old < away->refusals + REFUSALS_MAX; old++) {
        if (old->keep_until_us <= now_of(away)) {
            unused = old;
        } else if (old->address == refusal.address && is_retry_of(&refusal, old)) {
            if (send_away_is_deferring(c)) {
                return false; /* this connection may not have been held, so round robin can explain the retry */
            }
            old->has_returned = true;
            if (t != NULL) {
                enter(t, PHASE_STAYS, CUT_OFF_STAY_US);
            }
            return false;
        } else if (old->address == refusal.address && old->has_returned) {
            address_needs_node = true;
        }
    }
    if (unused == NULL) {
        return false;
    }
    *unused = refusal;
    if (t == NULL || address_needs_node) {
        http2_give_notice(c->http2);
        send_away_release(c);
    } else if (has_left(t) && away->kind != SICK_ALONE) { /* otherwise its other endpoints may all be down */
        send_elsewhere(t, 0);
    } else {
        dismiss(t, CUT_OFF_HOLD_US);
    }
    return true;
}

bool send_away_refuses(struct client_connection *c, const struct shed_request *request)
{
    ASSERT(c->is_go_client);
    if (request->message.size > SHED_MESSAGE_BYTES_MAX || (c->trial != NULL && c->trial->phase == PHASE_STAYS)) {
        return false;
    }
    if (request->is_deferred && c->trial != NULL && !is_direct(c, request)) {
        stop_deferring(c->trial);
    }
    /* A lossy node is often cut off for a moment, which must not end a round. */
    bool waits = request->is_deferred && !send_away_exempts(c, request);
    if (request->lacks_leader && c->shared->away->kind >= SICK_CUT_OFF && !waits) {
        return refuse_once(c, request);
    }
    struct trial *t = request->is_read ? trial_of(c) : NULL;
    return t != NULL && probe_with(t, request);
}

bool send_away_is_deferring(const struct client_connection *c)
{
    return c->trial != NULL && c->trial->defers;
}

bool send_away_exempts(const struct client_connection *c, const struct shed_request *request)
{
    ASSERT(c->is_go_client && request->is_deferred);
    return request->message.size > SHED_MESSAGE_BYTES_MAX || !is_direct(c, request) || !has_time(c, request);
}

/* ---- connections ----------------------------------------------------------------------------------- */

/* Holds a new connection if its address has a ticket. Otherwise ends all holds of the address. */
static void redeem_ticket(struct client_connection *c)
{
    const struct send_away *away = c->shared->away;
    for (struct trial *t = LIST_FIRST(&away->trials); t != NULL; t = LIST_NEXT(t, link)) {
        if (t->phase == PHASE_TICKET && t->address == c->address->hash) {
            /* The client may have been dialing ever since its dismissal. */
            uint64_t dialing_us = MIN(now_of(away) - t->dismissed_us, BAD_LINK_TICKET_US);
            t->connection = c;
            c->trial = t;
            enter(t, PHASE_HELD, MIN(t->hold_us, LONG_HOLD_US - dialing_us));
            return;
        }
    }
    struct trial *next = NULL;
    for (struct trial *t = LIST_FIRST(&away->trials); t != NULL; t = next) {
        next = LIST_NEXT(t, link);
        if (t->phase == PHASE_HELD && t->address == c->address->hash) {
            trial_free(t);
        }
    }
}

static void greet_go_client(struct client_connection *c)
{
    const struct send_away *away = c->shared->away;
    if (away->kind >= SICK_LINK) {
        socket_tune_lossy(c->fd);
    }
    redeem_ticket(c);
    if (c->trial == NULL && away->is_lossy && trial_of(c) != NULL) {
        let_in(c->trial);
    }
}

void send_away_on_input(struct client_connection *c, bool is_greeting)
{
    struct trial *t = c->trial;
    bool awaits_settings = c->sent_bytes == 0 && http2_stream_count(c->http2) == 0 && !http2_is_over(c->http2);
    if (t == NULL && is_greeting) {
        http2_advise_other_nodes(c->http2);
        if (awaits_settings && http2_greeting(c->http2) == HTTP2_GREETING_EMPTY && !c->draining) {
            greet_go_client(c);
        }
    } else if (t != NULL && t->phase == PHASE_HELD && !awaits_settings) {
        trial_free(t);
    } else if (t != NULL && t->phase == PHASE_PROBED && http2_pings_are_answered(c->http2)) {
        bool lacks_probes = t->open_count == 0 || t->probes_gone + t->open_count < PROBES_TO_LEAVE;
        enter(t, PHASE_REACTS, t->defers && lacks_probes ? NEXT_READ_US : REACTION_US);
    } else if (t != NULL && t->phase == PHASE_CONFIRMS && http2_pings_are_answered(c->http2)) {
        end_round(t);
    }
}

bool send_away_holds(const struct client_connection *c)
{
    if (c->trial != NULL) {
        return c->trial->phase == PHASE_HELD;
    }
    return c->http2 != NULL && http2_greeting(c->http2) == HTTP2_GREETING_NONE && !http2_is_over(c->http2);
}

void send_away_release(struct client_connection *c)
{
    if (c->trial != NULL) {
        trial_free(c->trial);
    }
}

/* ---- start and stop -------------------------------------------------------------------------------- */

void send_away_forget(struct connection_shared *shared)
{
    struct trial *next = NULL;
    for (struct trial *t = LIST_FIRST(&shared->away->trials); t != NULL; t = next) {
        next = LIST_NEXT(t, link);
        trial_free(t);
    }
}

static void stop(struct connection_shared *shared)
{
    send_away_forget(shared);
    mem_free(shared->away);
    shared->away = NULL;
}

/* These dismissals leave no ticket. They let a load balancer choose again, and streams reopen at another node.
 * Holds and rounds go on, or a lossy node would get its clients back whenever it is cut off for a moment. */
static void dismiss_all(struct connection_shared *shared)
{
    for (struct client_connection *c = LIST_FIRST(&shared->all); c != NULL; c = LIST_NEXT(c, link)) {
        if (c->http2 == NULL || (c->trial != NULL && (c->trial->phase == PHASE_HELD || is_in_round(c->trial)))) {
            continue;
        }
        send_away_release(c);
        http2_advise_other_nodes(c->http2);
        if (c->is_go_client) {
            http2_give_notice(c->http2);
        }
        if (c->is_go_client && shared->away->kind >= SICK_LINK) {
            socket_tune_lossy(c->fd);
        }
        connection_touch(c);
    }
}

bool send_away_set(struct connection_shared *shared, const struct sickness *why, bool is_lossy)
{
    if (why == NULL || why->kind == SICK_NOT) {
        if (shared->away != NULL) {
            stop(shared);
        }
        return false;
    }
    /* A node that becomes cut off dismisses again, because the clients that it has kept so far would now fail. */
    bool dismisses = shared->away == NULL || (why->kind >= SICK_CUT_OFF && shared->away->kind < SICK_CUT_OFF);
    if (shared->away == NULL) {
        shared->away = mem_zalloc(sizeof *shared->away);
        shared->away->shared = shared;
    }
    shared->away->kind = why->kind;
    shared->away->is_lossy = is_lossy;
    if (dismisses) {
        dismiss_all(shared);
    }
    return dismisses;
}

void send_away_check(const struct connection_shared *shared)
{
    if (shared->away == NULL) {
        return;
    }
    size_t count = 0;
    for (const struct trial *t = LIST_FIRST(&shared->away->trials); t != NULL; t = LIST_NEXT(t, link)) {
        ASSERT((t->connection == NULL) == (t->phase == PHASE_TICKET));
        ASSERT(t->connection == NULL || t->connection->trial == t);
        bool awaits_answer = t->phase == PHASE_PROBED || t->phase == PHASE_CONFIRMS;
        ASSERT(awaits_answer || deadline_is_set(&t->deadline) == (t->phase != PHASE_IDLE));
        ASSERT(is_in_round(t) || (t->open_count == 0 && !t->defers));
        ASSERT(t->open_count <= PROBES_TO_LEAVE);
        ASSERT(t->phase != PHASE_HELD || t->connection->sent_bytes == 0);
        count++;
    }
    ASSERT(shared->away->kind != SICK_NOT && count == shared->away->trial_count && count <= TRIALS_MAX);
}
