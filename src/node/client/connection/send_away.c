/* SPDX-License-Identifier: Apache-2.0 */
/* send_away.c: see send_away.h. */
#include "send_away.h"

#include "client_connection.h"

#include "net/grpc.h"

#include <string.h>

#define MS UINT64_C(1000)

#define REACTION_US (50 * MS)   /* for a client to send a request that it has ready */
#define TICKET_US   (1500 * MS) /* for a client to reconnect, even if its first packet is lost */
#define TRIALS_MAX  4096        /* of one actor; further clients are served */

/* While the node can serve. A cancelled read looks like a probe that went elsewhere, and round robin returns some
 * probes by chance, so a verdict needs several. */
#define PROBES_TO_LEAVE   3
#define PROBES_TO_STAY    8
#define STAY_US           (60000 * MS)
#define SHORT_HOLD_US     (1000 * MS)  /* etcdctl waits 2 s for a connection */
#define LONG_HOLD_US      (18000 * MS) /* gRPC gives up a connection after 20 s */
#define PROBE_TIMEOUT_US  (900 * MS)   /* a probed read must have this much time left ... */
#define PROBE_ROUND_TRIPS 5            /* ... plus so many round trips of a slow link */

/* While the node is cut off. The hold only limits the rate of reconnects. */
#define CUT_OFF_HOLD_US    (200 * MS)
#define CUT_OFF_STAY_US    (10000 * MS)
#define DEADLINE_JITTER_US (CUT_OFF_HOLD_US / 2)
#define REFUSALS_MAX       1024
#define REFUSAL_KEEP_US    (2000 * MS)

#define MESSAGE_BYTES_MAX (192 * 1024) /* gRPC does not retry a request that has sent more than 256 KiB */

enum phase {
    PHASE_IDLE,   /* the next read may become a probe */
    PHASE_PROBED, /* a read was refused; a PING follows at the deadline */
    PHASE_PINGED, /* the deadline is set when the PING is answered; then the probe has gone elsewhere */
    PHASE_STAYS,  /* the client is served unconditionally until the deadline */
    PHASE_TICKET, /* the connection was dismissed, and the next one has not arrived */
    PHASE_HELD,   /* until the deadline */
};

/* A trial is the state of shedding one client. A ticket carries it from one connection to the next.
 * Invariant: exactly the tickets have no connection. */
struct trial {
    struct deadline deadline;
    LIST_ENTRY(trial) link;
    struct send_away *away;
    struct client_connection *connection;
    enum phase phase;
    uint64_t address, probe; /* hashes */
    unsigned probes_gone, probes_returned;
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
    struct sickness why;
    LIST_HEAD(trials, trial) trials;
    size_t trial_count;
    struct refusal refusals[REFUSALS_MAX];
};

static uint64_t now_of(const struct send_away *away)
{
    return *away->shared->now_us;
}

/* ---- trials ---------------------------------------------------------------------------------------- */

/* for_us 0: the phase has no deadline. */
static void enter(struct trial *t, enum phase phase, uint64_t for_us)
{
    t->phase = phase;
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
    deadlines_clear(t->away->shared->deadlines, &t->deadline);
    LIST_REMOVE(t, link);
    t->away->trial_count--;
    mem_free(t);
}

/* Dismisses the connection, and turns its trial into a ticket for one hold. */
static void dismiss(struct trial *t, uint64_t hold_us)
{
    ASSERT(hold_us > 0 && hold_us <= LONG_HOLD_US);
    http2_give_notice(t->connection->http2);
    connection_touch(t->connection);
    t->connection->trial = NULL;
    t->connection = NULL;
    t->hold_us = hold_us;
    t->probes_returned = 0;
    enter(t, PHASE_TICKET, TICKET_US);
}

static void trial_is_due(void *owner, struct deadline *d)
{
    UNUSED(owner);
    struct trial *t = CONTAINER_OF(d, struct trial, deadline);
    switch (t->phase) {
    case PHASE_PROBED:
        http2_ping(t->connection->http2);
        connection_touch(t->connection);
        enter(t, PHASE_PINGED, 0);
        return;
    case PHASE_PINGED:
        t->probes_gone++;
        if (t->probes_gone >= PROBES_TO_LEAVE) {
            bool is_certain = t->hold_us >= SHORT_HOLD_US && t->probes_returned == 0;
            dismiss(t, is_certain ? LONG_HOLD_US : SHORT_HOLD_US);
        } else {
            enter(t, PHASE_IDLE, 0);
        }
        return;
    case PHASE_HELD:
        connection_touch(t->connection);
        enter(t, PHASE_IDLE, 0);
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

/* Whether the client dials members, and not a load balancer. Older versions always name their first endpoint. */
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

/* Handles a read that the node can serve. True: it becomes a probe. */
static bool probe_with(struct trial *t, const struct shed_request *request)
{
    const struct send_away *away = t->away;
    if ((t->phase == PHASE_PROBED || t->phase == PHASE_PINGED) && t->probe == hash_of(request)) {
        t->probes_returned++;
        if (t->probes_returned >= PROBES_TO_STAY) {
            enter(t, PHASE_STAYS, STAY_US);
        } else {
            enter(t, PHASE_IDLE, 0);
        }
        return false;
    }
    uint64_t round_trip_us = away->why.kind == SICK_LINK ? away->why.own : 0;
    bool has_time = deadline_of(away, request) >= now_of(away) + PROBE_TIMEOUT_US + PROBE_ROUND_TRIPS * round_trip_us;
    if (t->phase != PHASE_IDLE || !has_time || !is_direct(t->connection, request)) {
        return false;
    }
    t->probe = hash_of(request);
    enter(t, PHASE_PROBED, REACTION_US);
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
    if (t != NULL && !address_needs_node) {
        dismiss(t, CUT_OFF_HOLD_US);
    } else {
        http2_give_notice(c->http2);
        send_away_release(c);
    }
    return true;
}

bool send_away_refuses(struct client_connection *c, const struct shed_request *request)
{
    ASSERT(c->is_go_client);
    if (request->message.size > MESSAGE_BYTES_MAX || (c->trial != NULL && c->trial->phase == PHASE_STAYS)) {
        return false;
    }
    if (request->lacks_leader && c->shared->away->why.kind >= SICK_CUT_OFF) {
        return refuse_once(c, request);
    }
    struct trial *t = request->is_read ? trial_of(c) : NULL;
    return t != NULL && probe_with(t, request);
}

/* ---- connections ----------------------------------------------------------------------------------- */

/* Holds a new connection if its address has a ticket. Otherwise ends all holds of the address. */
static void redeem_ticket(struct client_connection *c)
{
    const struct send_away *away = c->shared->away;
    for (struct trial *t = LIST_FIRST(&away->trials); t != NULL; t = LIST_NEXT(t, link)) {
        if (t->phase == PHASE_TICKET && t->address == c->address->hash) {
            t->connection = c;
            c->trial = t;
            enter(t, PHASE_HELD, t->hold_us);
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

void send_away_on_input(struct client_connection *c, bool is_greeting)
{
    struct trial *t = c->trial;
    bool awaits_settings = c->sent_bytes == 0 && http2_stream_count(c->http2) == 0 && !http2_is_over(c->http2);
    if (t == NULL && is_greeting) {
        http2_advise_other_nodes(c->http2);
        if (awaits_settings && http2_greeting(c->http2) == HTTP2_GREETING_EMPTY && !c->draining) {
            redeem_ticket(c);
        }
    } else if (t != NULL && t->phase == PHASE_HELD && !awaits_settings) {
        trial_free(t);
    } else if (t != NULL && t->phase == PHASE_PINGED && !deadline_is_set(&t->deadline) &&
               http2_pings_are_answered(c->http2)) {
        enter(t, PHASE_PINGED, REACTION_US); /* the refusal and the PING may have arrived together */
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
 * Holds go on, or a lossy node would get its clients back whenever it is cut off for a moment. */
static void dismiss_all(struct connection_shared *shared)
{
    for (struct client_connection *c = LIST_FIRST(&shared->all); c != NULL; c = LIST_NEXT(c, link)) {
        if (c->http2 == NULL || (c->trial != NULL && c->trial->phase == PHASE_HELD)) {
            continue;
        }
        send_away_release(c);
        http2_advise_other_nodes(c->http2);
        if (c->is_go_client) {
            http2_give_notice(c->http2);
        }
        connection_touch(c);
    }
}

bool send_away_set(struct connection_shared *shared, const struct sickness *why)
{
    if (why == NULL || why->kind == SICK_NOT) {
        if (shared->away != NULL) {
            stop(shared);
        }
        return false;
    }
    /* A node that becomes cut off dismisses again, because the clients that it has kept so far would now fail. */
    bool dismisses = shared->away == NULL || (why->kind >= SICK_CUT_OFF && shared->away->why.kind < SICK_CUT_OFF);
    if (shared->away == NULL) {
        shared->away = mem_zalloc(sizeof *shared->away);
        shared->away->shared = shared;
    }
    shared->away->why = *why;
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
        ASSERT(t->phase == PHASE_PINGED || deadline_is_set(&t->deadline) == (t->phase != PHASE_IDLE));
        ASSERT(t->phase != PHASE_HELD || t->connection->sent_bytes == 0);
        count++;
    }
    ASSERT(shared->away->why.kind != SICK_NOT && count == shared->away->trial_count && count <= TRIALS_MAX);
}
