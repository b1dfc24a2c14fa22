/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call.h: the state of a call. A *call* is one request, from its header to its end. Its *transport* (call_transport.h)
 * knows how the answer reaches the client. Its *ops* (call_ops.h) know what the method means. An *internal* call has no
 * client.
 *
 * The ops get their work done in *steps*, one at a time: a write, a read, or a question to the node.
 *
 *   call_admission.c  admits a call, and charges it for credits and bytes
 *   call_life.c       its messages, its deadlines and its end
 *   call_answer.c     passes the answer to the transport
 *   call_leader.c     calls that require a leader
 *   call_step.c       reads and writes, and when they are sent again
 *   call_questions.c  questions to the node: status, metrics, members
 *   call_outage.c     steps that need an unavailable partition
 *   call_turns.c      a read or write waits for its turn
 *   call_tally.c      counts the work of a call for its party
 *   slow_log.c        the log line of a slow call
 *   call_guard.h      the points at which access/ checks a call
 *   calls.h           what the actor's handlers ask of all calls
 */
#ifndef HOLDFAST_CLIENT_CALL_H
#define HOLDFAST_CLIENT_CALL_H

#include "slow_log.h"

#include "api/method.h"
#include "net/grpc.h"
#include "node/client/connection/client_connection.h"
#include "node/client/load/strangers.h"
#include "node/request/request.h"

/*
 *   admitted ──────────────────────────────────▶ OPEN ──────────────────────────▶ ENDED ──────────▶ freed
 *      │                                          ▲     call_finish, call_fail,     ▲    call_close
 *      │ the client requires a leader,            │     call_end, or the client     │
 *      │ and this node knows none                 │     is gone                     │
 *      └────────▶ WAITS_FOR_LEADER ── a leader ───┘                                 │
 *                        └────────────────── no leader in time, or a stop ──────────┘
 *
 * A degraded node may set an open call aside as DEFERRED when its header arrives (connection/send_away.h). Later the
 * call is OPEN again, or ends.
 */
enum call_life { CALL_OPEN, CALL_WAITS_FOR_LEADER, CALL_DEFERRED, CALL_ENDED };

/* How much the client has sent. A call never returns to INPUT_EXPECTED. */
enum call_input {
    INPUT_EXPECTED,
    INPUT_DISPATCHED,  /* the one message has arrived; never for a client-streaming method */
    INPUT_HALF_CLOSED, /* the client has ended its stream of messages */
};

/* How much of the answer the transport has sent. A call never returns to OUTPUT_NOTHING. The state is kept when the
 * call ends, because transport->fail must know whether the header has been sent. */
enum call_output {
    OUTPUT_NOTHING,
    OUTPUT_BEGUN,      /* the header, and perhaps whole messages */
    OUTPUT_IN_MESSAGE, /* the header, and the beginning of one message that comes in pieces (call_begin_message) */
};

/* How long a call may take. The pace only moves down this list. */
enum call_pace {
    PACE_ORDINARY,  /* unless the call is long-lived, it ends after the request timeout */
    PACE_UNHURRIED, /* large steps: the call has only the client's deadline, and each step has the request timeout */
    PACE_IN_PARTS,  /* as PACE_UNHURRIED, and the answer comes in parts while the client reads it */
};

/* Whether call_catch_up must wait for a leader. */
enum call_catch_up {
    CATCH_UP_NEEDS_LEADER,
    CATCH_UP_LEADER_OPTIONAL,
    CATCH_UP_SKIPPED, /* the leader was optional and there was none, so this node has not caught up */
};

enum step_kind {
    STEP_NONE,
    STEP_WRITE,     /* call_propose */
    STEP_READ,      /* call_query */
    STEP_NEXT_PART, /* call_next_part */
    STEP_QUESTION,  /* call_questions.c */
    STEP_NEW_MAP,   /* call_wait_for_map */
};

/*
 * A write or a read passes three gates. It may wait at each of them, and then starts again at the first, under a new
 * id. So the rights of its user are checked again after every wait.
 *
 *               ┌───────────────────┬─────────────────┬─────────────────┐  call_send_again
 *               │            WAITS_FOR_ACCESS   WAITS_FOR_MAP    WAITS_FOR_TURN
 *               ▼                   ▲                 ▲                 ▲
 *   IDLE ──▶ STARTS ───────────▶ rights? ─────────▶ group? ─────────▶ turn? ──────▶ SENT ──── reply ────▶ IDLE
 *               ▲                   │ no                                             │                     ▲
 *               │                   └──▶ REFUSED ── the error comes as a reply ──────┼─────────────────────┘
 *               └──────────────────────── a reply says that it had no effect ────────┘
 *
 * A step is also REFUSED if its partition is down, the disk is full, or its turn comes too late. If its keys have
 * moved and no newer map has come yet, it goes from SENT to WAITS_FOR_MAP. STEP_NEXT_PART and STEP_QUESTION are SENT at
 * once. STEP_NEW_MAP stays in WAITS_FOR_MAP until the next map comes. call_forget_step makes any step IDLE.
 */
enum step_state {
    STEP_IDLE,
    STEP_STARTS, /* only inside call_step.c */
    STEP_WAITS_FOR_ACCESS,
    STEP_WAITS_FOR_MAP,
    STEP_WAITS_FOR_TURN,
    STEP_SENT,
    STEP_REFUSED,
};

/* The current step. It keeps its write or read until it has an answer, because it may have to be sent again. */
struct call_step {
    enum step_kind kind;
    enum step_state state;
    struct request request;
    uint64_t until_us;     /* its deadline, if call_has_step_deadlines; UINT64_MAX: none */
    uint64_t map_version;  /* of the map by which it was sent */
    struct bytes command;  /* STEP_WRITE */
    struct query *query;   /* STEP_READ */
    struct kv_parts parts; /* STEP_READ; bytes_max 0: the answer comes in one piece */
    bool needs_space;      /* the disk was nearly full when the write began, and the write may add data */
    bool needs_lease;      /* the group does not know a lease of the write, so the multi actor gets it */
    bool rights_outdated;  /* a group has refused the step with ERR_RIGHTS_CHANGED */
};

/*
 * One call. It holds its credits until it is freed: when its stream is closed (HTTP/2), when it is answered or the
 * connection is closed (HTTP/1.1), or when it is answered (internal).
 *
 * Invariants, which call_check asserts
 *  1. A step has a kind, a state and an id together, or none of them. Only a write has a command, and only a read a
 *     query.
 *  2. Only a write or a read passes the gates. A step waits in load/turns.h exactly while it is STEP_WAITS_FOR_TURN.
 *  3. A call without a step has no turn.
 *  4. A call that waits for a leader or is deferred is paused, and has done nothing yet.
 *  5. A call that has ended has no step, no timer, no stream number and no watchers.
 *  6. A call has a party exactly if it has a connection. An internal call is long-lived, and holds no credits.
 *  7. Only an answer in parts sends a message in pieces.
 */
struct client_call {
    enum call_life life;
    enum call_input input;
    enum call_output output;
    enum call_pace pace;
    enum call_catch_up catch_up;
    struct call_step step;

    /* Admission or the ops set these once. */
    struct client_connection *connection; /* NULL: internal */
    const struct call_transport *transport;
    const struct call_ops *ops;
    const struct method *method;     /* NULL: not an RPC */
    const struct method *counted_as; /* the method under which the metrics count it; NULL: they do not */
    void *state;                     /* belongs to the ops */
    bool long_lived;
    /* A keepalive, a probe or a call of an operator. It may use the reserve of credits (node/pool_share.h). */
    bool vital;
    bool has_leader;           /* the client requires a leader (metadata hasleader) */
    bool background;           /* a RangeStream gives way to other calls (metadata background-read) */
    bool uncounted;            /* its reads are not counted as those of a client */
    bool has_ranges;           /* its transaction or deletion may visit many keys */
    uint64_t max_staleness_us; /* 0: none */
    uint64_t stream_number;    /* 0: none */

    /* A plain HTTP call that ends if its keys have no leader for long (call_leader.c). */
    bool ends_if_stalled;
    unsigned stalled_checks;                 /* in a row */
    struct bytes followed_key, followed_end; /* one range that covers all keys of call_follow_keys; may be empty */

    /* Flow control */
    bool paused;       /* further messages wait until call_resume; the ops of a stream may set it */
    bool drain_wanted; /* ops->drained is due when at most drain_mark bytes are queued */
    uint64_t drain_mark;

    /* The answer */
    bool may_have_effect;       /* a write or a change of members has left this actor */
    bool may_withhold;          /* it answers a read, so an error may replace it if there is no memory for it */
    uint32_t down_group;        /* the group that the last ERR_PARTITION_DOWN was about */
    struct read_cursor *cursor; /* of an answer in parts; NULL: none */
    uint64_t events_unsent;     /* events of watches that were sent since the output queue was empty */

    /* Time */
    struct deadline deadline;
    struct deadline timer;
    struct deadline keepalive; /* the transport's timer */
    uint64_t client_until_us;  /* the client's deadline; UINT64_MAX: none */
    uint64_t message_until_us; /* for the rest of a message, if the call is long-lived; UINT64_MAX: none */
    uint64_t started_us;
    uint64_t proposed_us;

    LIST_ENTRY(client_call) of_list; /* in client_actor.long_lived while call_is_listed, or in its `deferred` */
    struct client_call *next_free;   /* in the pool */

    /* Its share of the node */
    enum { CREDIT_NONE, CREDIT_TAKEN, CREDIT_FREE } credit; /* of `requests` or `streams` (call_admission.c) */
    bool overloaded;                                        /* it was refused because the node is too busy */
    uint64_t bytes_held;
    uint64_t bytes_paid; /* of them, in advance for the answer */
    uint64_t watchers;
    struct party *party; /* NULL: internal */
    uint64_t origin;     /* the checksum of its client's address */
    struct stranger stranger;
    struct turn turn;
    struct call_costs costs;
    /* The beginning of the key of an earlier step. It is kept only for a slow call or an answer in parts. */
    struct bytes key;

    /* For access/ */
    bool trusted;               /* its steps are not checked */
    uint64_t rights_revision;   /* of the users and roles, at the last check */
    struct call_access *access; /* may be NULL */

    /* For gRPC */
    struct http2_stream *stream; /* also used by plain HTTP over HTTP/2 */
    struct view content_type;    /* of the answer */
    struct grpc_reader reader;
    struct buffer unchecked;   /* bytes that may be compressed, and wait for the check of the user */
    struct http2_chunk *chunk; /* memory that call_reserve returned */
    size_t unread;             /* bytes processed, for which the client's window is not open yet */
    /* The state of any other transport. Its `release` frees it. */
    void *carrier;
};

/* Asserts the invariants. Builds for tests call it whenever a step has begun, and before a call is freed. */
void call_check(const struct client_call *call);

static inline bool call_has_ended(const struct client_call *call)
{
    return call->life == CALL_ENDED;
}

static inline bool call_is_in_parts(const struct client_call *call)
{
    return call->pace == PACE_IN_PARTS;
}

/* True: each step has its own deadline. False: the steps share the deadline of the call. */
static inline bool call_has_step_deadlines(const struct client_call *call)
{
    return call->long_lived || call->pace != PACE_ORDINARY;
}

/* Whether calls_each_long_lived visits it. */
static inline bool call_is_listed(const struct client_call *call)
{
    return call->life == CALL_WAITS_FOR_LEADER || (call->life == CALL_OPEN && call->long_lived);
}

/* Whether authentication is on, and the call's user is not proven yet (load/strangers.h). */
static inline bool call_is_stranger(const struct client_call *call)
{
    return call->stranger.queue != NULL;
}

static inline bool step_is_read_or_write(const struct call_step *step)
{
    return step->kind == STEP_WRITE || step->kind == STEP_READ;
}

/* The size of the current read or write; 0: there is none. */
static inline uint64_t call_step_bytes(const struct client_call *call)
{
    const struct query *q = call->step.query;
    return q != NULL ? q->key.size + q->range_end.size + q->body.size : call->step.command.size;
}

/* The first key of the current read or write, or else call->key. It is borrowed until the step ends. */
struct view call_step_key(const struct client_call *call);

#endif
