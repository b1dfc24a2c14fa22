/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_actor.h: the client actor, and what its files share. Read this header first.
 *
 * A client actor is one thread of the client port. In: sockets from the listener, and requests that clients send on
 * them. Out: answers to clients, and messages to raft, apply, watch and snapshot, whose replies come back.
 *
 *   client_actor.c       messages, time, start and stop
 *   client_connection.c  a socket and its protocol engine
 *   client_grpc.c        gRPC over HTTP/2: turns callbacks of the engine into calls, and answers into frames
 *   http/                the same for plain HTTP: files, JSON, events, health (start with client_web.h)
 *   client_calls.c       the life of a call: admission, deadlines, its answer
 *   client_steps.c       what a call asks of other actors, and their replies (with node/request/)
 *   access/              which user makes a call, and whether the user may (start with access.h)
 *   load/                counts the work of users and addresses, and gives each a fair share (start with party.h)
 *   forward/             calls a method at another member for a client (start with forward.h)
 *   client_methods.c     which call_ops implement which method
 *   rpc/                 what the methods do; also client_lease.c and client_watch.c
 *
 * A *call* is one request, from its header to its end. Its *transport* (call_transport.h) knows how the answer reaches
 * the client. Its *ops* (struct call_ops) know what the method means. An internal call has no client.
 *
 * Ops get protobuf messages, and the replies to their *steps*: a proposal (call_propose), a read (call_query) or a
 * question to the node (such as call_status). A call has at most one step at a time. So a method is a small state
 * machine, and call->state belongs to it.
 *
 * Rules for ops
 *  1. A call is answered at most once, with call_finish or call_fail. Either may free the call: return at once. The
 *     same holds after call_dispatch, and after call_reserve_or_fail returned NULL.
 *  2. `closed` is called exactly once: when the call has been answered, or when its client is gone. Free call->state
 *     there. `closed` must not send an answer, but may create an internal call.
 *  3. If a call ends during a step, the step is forgotten, and its reply is ignored. The write that it asked for may
 *     still happen.
 *  4. Ops never block and never read the clock: the time is a->now_us.
 */
#ifndef HOLDFAST_CLIENT_ACTOR_H
#define HOLDFAST_CLIENT_ACTOR_H

#include "auth/sessions.h"
#include "node/client/load/strangers.h"
#include "call_transport.h"
#include "node/client/connection/client_connection.h"
#include "node/client/client_actor.h"
#include "slow_log.h"
#include "node/message.h"

#include "api/method.h"
#include "api/rpc/rpc_error.h"
#include "api/rpc/rpc_kv.h"
#include "net/grpc.h"
#include "node/request/request.h"

#define CALL_POOL_MAX         4096   /* free calls kept for reuse */
#define CALL_BYTES            512    /* charged for every call, in addition to its message */
#define GRPC_RECEIVE_OVERHEAD 524288 /* by which etcd's limit for messages exceeds max-request-bytes */
/* Up to this size an answer is covered by what its request was charged. */
#define ANSWER_BYTES_UNCHARGED 4096
#define CALL_PART_BYTES        524288             /* size of a part, when a large answer comes in parts (kv.h) */
#define CALL_MESSAGE_US        UINT64_C(30000000) /* time for a message to a long-lived call to arrive completely */

struct client_call;
struct client_watch;   /* CLIENT_WATCH, message.h */
struct watch_response; /* one response in it */

struct kept_read {
    struct query *query;
    struct kv_parts parts; /* bytes_max 0: the answer comes in one piece */
};

/*
 * The behaviour of a method. Every member except `message` may be NULL.
 */
struct call_ops {
    /* The method's calls may stay open for long. They use a credit of client.streams_max instead of one of
     * requests_in_flight_max, and have no deadline unless the client sets one. */
    bool long_lived;
    /* For calls that are no RPC: they need no user, and their steps are not checked. */
    bool open;

    /* A request message, borrowed for this function. Unary and server-streaming methods get exactly one,
     * client-streaming methods any number. */
    void (*message)(struct client_actor *a, struct client_call *call, struct view message);
    /* The client sends no more messages (client-streaming methods only). NULL: ignored. */
    void (*half_closed)(struct client_actor *a, struct client_call *call);
    /* The call has ended: see rule 2. */
    void (*closed)(struct client_actor *a, struct client_call *call);

    /* The step succeeded. *result is borrowed, and its `error` is OK. */
    void (*reply)(struct client_actor *a, struct client_call *call, const struct result *result);
    /* The step failed in raft or in the state machine. NULL: the call fails with the same error. If a step of a
     * long-lived call gets no reply within the request timeout, the error is ERR_TIMEOUT. */
    void (*refused)(struct client_actor *a, struct client_call *call, enum err error);
    /* The reply to call_status, call_members or call_change_members; borrowed. */
    void (*status)(struct client_actor *a, struct client_call *call, const struct node_status *status);
    /* A response from the watch actor for this call's stream number (call_stream_number); both borrowed. */
    void (*watch)(struct client_actor *a, struct client_call *call, const struct client_watch *m,
                  const struct watch_response *response);
    /* The reply of the snapshot actor to a request with this call's stream number; borrowed. */
    void (*snapshot)(struct client_actor *a, struct client_call *call, const struct client_snapshot *m);
    /* The reply to call_metrics; borrowed. */
    void (*metrics)(struct client_actor *a, struct client_call *call, const struct node_metrics *metrics);
    /* The output has drained as far as call_want_drained asked for. */
    void (*drained)(struct client_actor *a, struct client_call *call);
    /* The reply to call_wait_for_map. */
    void (*new_map)(struct client_actor *a, struct client_call *call);
    /* The time of call_set_timer has come. */
    void (*timer)(struct client_actor *a, struct client_call *call);
    /* The reply of the password actor (access_send_job); borrowed. */
    void (*password)(struct client_actor *a, struct client_call *call, const struct password_job *job);
    /* Instead of `message`: the user may not send it. NULL: the call fails. */
    void (*denied)(struct client_actor *a, struct client_call *call, enum err refusal);
    /* The user of this long-lived call may have lost a right. Also called before the first message. */
    void (*rights_changed)(struct client_actor *a, struct client_call *call);
    /* The node is about to stop: end the long-lived call. NULL: it fails with ERR_STOPPED. */
    void (*stopping)(struct client_actor *a, struct client_call *call);
};

/*
 * One call. It holds its credits until it is freed: when its stream is closed (HTTP/2), when it is answered or the
 * connection is closed (HTTP/1.1), or when it is answered (internal).
 */
struct client_call {
    struct deadline deadline;
    struct deadline timer;
    struct request step;                  /* the current one; its id is 0 if there is none */
    struct client_connection *connection; /* NULL: internal */
    const struct call_transport *transport;
    const struct call_ops *ops;
    const struct method *method; /* NULL: not an RPC */
    void *state;                 /* belongs to the ops */

    enum { CREDIT_NONE, CREDIT_TAKEN, CREDIT_FREE } credit; /* of `requests` or `streams` (client_calls.c) */
    bool long_lived;
    bool listed;
    bool vital;            /* a keepalive, a probe or a call of an operator */
    bool refused;          /* because the node is too busy */
    bool has_leader;       /* the client requires a leader (metadata hasleader) */
    bool waits_for_leader; /* ... and has come while this node knew none, so the call is paused */
    bool background;       /* a RangeStream gives way to other calls (metadata background-read) */
    bool dispatched;       /* its one message has arrived (not client-streaming) */
    bool half_closed;
    bool paused; /* further messages wait until call_resume; the ops of a stream may set it */
    bool begun;
    bool answered;        /* finished or failed */
    bool closed_told;     /* ops->closed was called */
    bool step_is_write;   /* the current step is a write, and `command` has it */
    bool step_grows;      /* ... that may need disk space */
    bool may_have_effect; /* a write or a change of members has left this actor */
    bool uncounted;       /* its reads are not counted as those of a client */
    bool may_withhold;    /* the answer may be replaced by an error if there is no memory for it: it changes nothing */
    bool drain_wanted;
    bool unhurried;       /* a long read: only the client's own deadline applies */
    bool in_parts;        /* the answer comes in parts, as its client reads; implies `unhurried` */
    bool in_message;      /* call_begin_message was called */
    bool needs_lease;     /* the group does not know a lease of the write, so the multi actor gets it */
    bool waits_for_map;   /* the current step was not sent: this node does not know yet which group has its keys */
    uint64_t map_version; /* the map by which the step was sent */
    struct read_cursor *cursor; /* of an answer in parts; NULL: none */
    struct kept_read *kept;     /* the current read, because it may have to be sent again */
    uint64_t drain_mark;
    uint64_t client_until_us;  /* the client's deadline; UINT64_MAX in this and the next two: none */
    uint64_t step_until_us;    /* deadline of the step, if the call is long-lived or unhurried */
    uint64_t message_until_us; /* deadline for the rest of a message, if the call is long-lived */
    uint64_t stream_number;    /* 0: none */
    uint64_t bytes_held;
    uint64_t proposed_us;
    uint64_t started_us;
    uint64_t events_unsent;          /* events of watches that were sent since the output queue was empty */
    uint64_t max_staleness_us;       /* 0: none */
    struct bytes command;            /* of a write until it is answered, because it may have to be proposed again */
    LIST_ENTRY(client_call) of_list; /* of client_actor.long_lived, if `listed` */
    struct client_call *next_free;   /* in the pool */

    /* for load/ */
    struct party *party; /* NULL: internal */
    struct turn turn;
    bool has_ranges; /* its transaction or deletion may visit many keys */
    struct call_costs costs;
    struct bytes key; /* of an earlier step, cut short; only for a slow call or an answer in parts */
    uint64_t watchers;

    /* for access/ */
    bool trusted;               /* its steps are not checked */
    bool waits_for_access;      /* the current step was not sent, because its check waits */
    bool rights_outdated;       /* a group has refused the current step with ERR_RIGHTS_CHANGED */
    bool leader_optional;       /* as given to call_catch_up */
    bool went_without_leader;   /* ... and this node has not caught up */
    uint64_t rights_revision;   /* of the users and roles, at the last check */
    struct call_access *access; /* may be NULL */
    uint64_t origin;            /* of its connection */
    struct stranger stranger;

    /* for gRPC */
    struct http2_stream *stream; /* also used by plain HTTP over HTTP/2 */
    struct view content_type;    /* of the answer */
    struct grpc_reader reader;
    struct buffer unchecked;   /* bytes that may be compressed, and wait for the check of the user */
    struct http2_chunk *chunk; /* memory that call_reserve returned */
    size_t unread;             /* bytes processed, for which the client's window is not open yet */
    /* for other transports */
    void *carrier;
};

struct client_actor {
    struct actor *actor;
    size_t index;
    struct config config;
    struct client_state state;
    struct credits *connections, *requests, *streams, *bytes;
    const struct node_actors *links;
    struct routes routes;
    struct actor *watch; /* of group 0, or the multi actor if the node has started with partitions */
    uint64_t request_timeout_us;
    size_t message_max;

    uint64_t now_us; /* the time of the current handler */
    uint64_t armed_us;
    struct requester requester; /* the steps of all calls */
    struct id_map numbers;      /* calls by their stream number */
    struct deadlines deadlines;
    struct connection_shared shared;
    struct client_call *pool;
    size_t pool_count;
    size_t call_count;
    size_t internal_count;
    struct metrics_clients metrics;
    LIST_HEAD(client_calls, client_call) long_lived[2]; /* two lists, so that all calls can be visited while some end */
    size_t long_lived_current;                          /* the list for new calls */
    struct client_watches *watches;                     /* of client_watch.c; NULL: not used yet */
    struct deadline leaderless;                         /* when the next calls with has_leader end */
    uint64_t leaderless_since_us;  /* since then the node has served clients without a leader, if it knows none */
    struct keepalives *keepalives; /* of client_lease.c; NULL: not used yet */
    uint64_t random;
    bool stopping;
    uint64_t stop_at_us;
    uint64_t connections_opened;
    size_t surveys, forwarded_calls; /* under way */

    /* for load/ */
    struct lane lanes[LANES];
    struct id_map left_turns; /* by the id of the step */
    struct slow_log slow_log;

    /* for access/ */
    struct auth *auth;      /* NULL until the first CLIENT_AUTH; until then sockets wait in `early` */
    uint64_t checked_index; /* `auth` has the log of group 0 up to here, at least; 0: this actor has never caught up */
    struct client_socket **early;
    size_t early_count, early_capacity;
    struct sessions sessions;
    struct strangers strangers;
    struct token_keys token_keys;
    uint8_t signer[AUTH_SIGNER_BYTES]; /* their public key, if tokens are simple */
    bool signer_used;                  /* for a token, before the cluster had it */
    bool signer_under_way;
    uint64_t wall_offset_us;    /* as in CLIENT_WALL_CLOCK */
    uint64_t cluster_offset_us; /* as in CLIENT_CLUSTER_CLOCK; 0: not known yet */
};

/* The time since 1970. */
static inline int64_t client_wall_ms(const struct client_actor *a)
{
    return (int64_t)((a->now_us + a->wall_offset_us) / 1000);
}

/* The same by the cluster's clock. Until that is known, by this machine's. */
static inline int64_t client_clock_ms(const struct client_actor *a)
{
    return a->cluster_offset_us != 0 ? (int64_t)((a->now_us + a->cluster_offset_us) / 1000) : client_wall_ms(a);
}

/* ---- for ops: answers ------------------------------------------------------------------------------ */

/* The header of every response. revision 0: unset. */
struct response_header call_header(const struct client_actor *a, int64_t revision);

/* Send the answer's header now, for example because the client of a stream waits for it. Does nothing if that was
 * done. */
void call_begin(struct client_actor *a, struct client_call *call);
/* Send one protobuf message, which is copied. Begins the answer if necessary. */
void call_send(struct client_actor *a, struct client_call *call, struct view message);
/* The same without a copy: write exactly `size` bytes to the memory returned, then call call_commit. No other call_*
 * function of this call may come between. A long answer is charged to the bytes in flight if there are credits left,
 * unless the call is long-lived. */
uint8_t *call_reserve(struct client_actor *a, struct client_call *call, size_t size);
/* The same for the answer to a read, which may be refused. NULL: there were no credits, and the call has failed. */
uint8_t *call_reserve_or_fail(struct client_actor *a, struct client_call *call, size_t size);
void call_commit(struct client_actor *a, struct client_call *call);
/* Start one message of `size` bytes that is sent in pieces: from now on each call_reserve and call_commit sends some of
 * its fields. For an answer in parts; call_finish completes it. */
void call_begin_message(struct client_actor *a, struct client_call *call, uint64_t size);
/* Complete the answer. */
void call_finish(struct client_actor *a, struct client_call *call);
/* Answer with an error. error.text is borrowed for this function. */
void call_fail(struct client_actor *a, struct client_call *call, struct rpc_error error);
void call_fail_with(struct client_actor *a, struct client_call *call, enum err error);
/* The leader's client address, if an answer with this error should name it. False: it should not, or the address is
 * unknown. */
bool call_leader_hint(const struct client_actor *a, struct rpc_error error, struct view *out);

/* Answer with one message and finish: with `*message`, which is freed, or with only a header. If the call changes nothing,
 * a long answer for which there are no credits is replaced by an error. */
void call_answer_encoded(struct client_actor *a, struct client_call *call, uint8_t **message, size_t size);
void call_answer_bare(struct client_actor *a, struct client_call *call, int64_t revision);
/* For ops->reply: answer with only a header, which has the result's revision. */
void call_reply_bare(struct client_actor *a, struct client_call *call, const struct result *result);

/* Ends call->paused, and passes the waiting messages to the ops. May free the call. */
void call_resume(struct client_actor *a, struct client_call *call);

/* Call ops->drained once when at most `mark` bytes of output are queued, never from inside this function. Messages of
 * long-lived calls are not charged, so a call that sends without being asked must limit its queue by this. */
void call_want_drained(struct client_actor *a, struct client_call *call, uint64_t mark);

/* ---- for ops: steps ---------------------------------------------------------------------------------- */

/* Append a command to the log; ops->reply or ops->refused follows. *command is encoded at once, so its views may end
 * with this function. If a change of leaders certainly lost the write, it is proposed again. */
void call_propose(struct client_actor *a, struct client_call *call, const struct command *command);
/* Read from the store: linearizably, or from this node's own state if query->serializable. *query is copied. */
void call_query(struct client_actor *a, struct client_call *call, const struct query *query);
/* Read nothing, linearizably. leader_optional: ops->reply also follows if calls_do_without_leader, now or while the step
 * waits. */
void call_catch_up(struct client_actor *a, struct client_call *call, bool leader_optional);
/*
 * As call_query, for a range whose answer may be large. While the result that ops->reply gets is `partial`, there is more.
 * After it was written, call_want_next_part waits until most of it has been sent, and ops->drained, which must be
 * call_next_part, asks for the next part. Memory for two parts is charged with the first.
 */
void call_query_in_parts(struct client_actor *a, struct client_call *call, const struct query *query,
                         const struct kv_parts *parts);
void call_want_next_part(struct client_actor *a, struct client_call *call);
void call_next_part(struct client_actor *a, struct client_call *call);
/* The call has ended: let apply free what it keeps for the call's read. */
void call_drop_read(struct client_call *call);
/* Ask raft and apply for their state; ops->status follows. */
void call_status(struct client_actor *a, struct client_call *call);
/* The same for another group. False: this node has no replica of it, and nothing follows. */
bool call_group_status(struct client_actor *a, struct client_call *call, uint32_t group);
/* Ask every actor of the node for its metrics; ops->metrics follows. */
void call_metrics(struct client_actor *a, struct client_call *call);
/* The same. start: each replica also begins a scan and a comparison. */
void call_checks(struct client_actor *a, struct client_call *call, bool start);
/* Read the members, confirmed by a quorum; ops->status or ops->refused follows. */
void call_members(struct client_actor *a, struct client_call *call);
/* Change the members, the membership policy or the leader. ops->status follows when the change is complete, or
 * ops->refused. *request is copied. */
void call_change_members(struct client_actor *a, struct client_call *call, const struct member_request *request);
/* Wait for news about the partitions; ops->new_map follows. */
void call_wait_for_map(struct client_actor *a, struct client_call *call);
/* Forget the current step, if there is one. */
void call_forget_step(struct client_actor *a, struct client_call *call);
/* Charge the call for more bytes in flight. They are returned when it ends, or by call_refund. False: there are not
 * enough credits. */
bool call_charge(struct client_actor *a, struct client_call *call, uint64_t bytes);
/* The same for an answer. Small answers are covered by what the request was charged. */
bool call_charge_answer(struct client_actor *a, struct client_call *call, uint64_t bytes);
/* The error for an answer of this size for which there were no credits: a very large one will not get them later
 * either. */
enum err call_no_room(const struct client_actor *a, uint64_t bytes);
void call_refund(struct client_actor *a, struct client_call *call, uint64_t bytes);
/* Bytes of the answer that wait for the client to read. On HTTP/1.1: all bytes that wait on the connection. */
uint64_t call_queued_bytes(const struct client_call *call);
/* The call is about to end while `waiting` bytes, among them its answer, wait for the socket. Its connection takes over
 * the charge for them. */
void call_transfer_charge(struct client_call *call, uint64_t waiting);

/* Call ops->timer at at_us. This replaces an earlier time; UINT64_MAX: never. */
void call_set_timer(struct client_actor *a, struct client_call *call, uint64_t at_us);
/* The call's number for requests to the watch and snapshot actors. It is assigned at the first use and never repeated
 * in this run of the node. REQUEST_CLIENT_OF gives the actor's index. */
uint64_t call_stream_number(struct client_actor *a, struct client_call *call);
/* NULL: the call has ended. */
struct client_call *call_of_stream_number(struct client_actor *a, uint64_t number);

/*
 * Create an internal call: one without a client, for work of the actor itself or work that continues when a client is
 * gone. ops->message is never called, call_send is not allowed, and call_finish and call_fail only end the call. It
 * holds no credits, so the caller must limit how many there are.
 */
struct client_call *call_create_internal(struct client_actor *a, const struct call_ops *ops);
/* For ops->stopping of an internal call that goes on for as long as the stop allows. */
void call_goes_on(struct client_actor *a, struct client_call *call);
/* For ops->closed, if call->state is one block of memory. */
void call_free_state(struct client_actor *a, struct client_call *call);

/* ---- for transports ------------------------------------------------------------------------------------ */

/* The ops of a method; NULL: not implemented. */
const struct call_ops *ops_of_method(enum method_kind kind);

struct call_request {
    const struct call_transport *transport;
    const struct call_ops *ops;
    const struct method *method; /* NULL: not an RPC */
    uint64_t timeout_us;         /* the client's own timeout; UINT64_MAX: none */
    bool has_leader, background;
    uint64_t max_staleness_us;        /* for its reads; 0: they are linearizable */
    const struct http_fields *fields; /* with its credentials; may be NULL */
    const char *http_method;          /* if it is no RPC */
};

/*
 * Admit a request. NULL: it is refused, *error says why, and nothing was sent. Reasons are that the node stops, that
 * it has long known no leader but the client requires one, or that there are no credits. On success the transport sets its own
 * fields of the call.
 */
struct client_call *call_admit(struct client_actor *a, struct client_connection *c, const struct call_request *request,
                               struct rpc_error *error);
/* Pass a protobuf message to the ops; borrowed. Not allowed after the call was answered. */
void call_dispatch(struct client_actor *a, struct client_call *call, struct view message);
/* Start or end the deadline for the rest of a message. partial: a part of the message has arrived. Only for long-lived
 * calls. */
void call_partial(struct client_actor *a, struct client_call *call, bool partial);
/* The client sends no more. */
void call_half_close(struct client_actor *a, struct client_call *call);
/* The output has drained to the mark of `want_drained`. */
void call_drained(struct client_actor *a, struct client_call *call);
/* Free the call: its client is gone, or its answer has been sent. */
void call_close(struct client_actor *a, struct client_call *call);
/* Mark the call as answered. The transport sends the answer itself, so transport->finish is not called. */
void call_end(struct client_actor *a, struct client_call *call);

static inline struct client_actor *client_actor_of(const struct client_connection *c)
{
    return c->shared->owner;
}

/* ---- between client_calls.c, client_steps.c, access/ and load/ ----------------------------------------- */

extern const struct request_ops call_step_ops;

static inline struct client_call *call_of_step(struct request *step)
{
    return CONTAINER_OF(step, struct client_call, step);
}

/* Counts work for the party and the address of a client's call. It is inline because most figures are a constant 0. */
static inline void tally_call(struct client_actor *a, const struct client_call *call, const struct load *load)
{
    struct parties *all = &a->shared.parties;
    if (a->now_us >= all->tally.until_us) {
        tally_next_window(all, a->now_us);
    }
    struct party *address = call->connection->address;
    load_add(&address->load, load);
    load_add(call->party != address ? &call->party->load : &all->tally.without_user, load);
}

/* The size of the current read or write. */
static inline uint64_t call_step_bytes(const struct client_call *call)
{
    const struct query *q = call->kept != NULL ? call->kept->query : NULL;
    return q != NULL ? q->key.size + q->range_end.size + q->body.size : call->command.size;
}
/* Its first key, or else call->key; borrowed until the step ends. */
struct view call_step_key(const struct client_call *call);
/* Send the current step again under a new id. Only for one that certainly had no effect. */
void call_send_again(struct client_actor *a, struct client_call *call);
/* The call was admitted without a proven user, and this user has passed its first check. A call that has a turn or
 * watchers by then stays with its address. */
void call_set_user(struct client_actor *a, struct client_call *call, const char *user);
/* The call has so many watchers now. */
void call_set_watchers(struct client_call *call, uint64_t count);

/* Set the deadline to the earliest of those of the client, the step and the message. */
void call_arm_deadline(struct client_actor *a, struct client_call *call);
/* This node knows no leader, and has no reason to doubt its users and roles. */
static inline bool calls_do_without_leader(const struct client_actor *a)
{
    return a->state.leader_id == 0 && !a->state.rights_in_doubt;
}
/* Ends the waits of call_catch_up whose leader is optional. only: of the calls with these ops; NULL: of all. */
void calls_go_without_leader(struct client_actor *a, const struct call_ops *only);
/* The current step got no reply in time. */
void call_step_timed_out(struct client_actor *a, struct client_call *call);

/* ---- for client_actor.c ---------------------------------------------------------------------------------- */

/* The message CLIENT_STATUS; it moves. */
void calls_take_status(struct client_actor *a, struct node_status *status);
/* Adds this actor's metrics. *metrics is sent on, or answered if this was the last actor. */
void calls_take_metrics(struct client_actor *a, struct node_metrics **metrics);
/* The message CLIENT_SURVEY; it moves. */
void calls_take_survey(struct client_actor *a, struct client_survey *m);
/* The message CLIENT_GROUPS; it moves. */
void calls_take_groups(struct client_actor *a, struct client_groups *groups);
/* The cluster does not have the partitions of the configuration, so calls stop waiting for a map. */
void calls_ignore_list(struct client_actor *a);
void calls_take_state(struct client_actor *a, const struct client_state *state);
void call_expired(void *self, struct deadline *d);
void call_timer_expired(void *self, struct deadline *d);
/* Call `what` once for every call that is long-lived or waits for a leader now. It may end any of them or create new ones. */
void calls_each_long_lived(struct client_actor *a, void (*what)(struct client_actor *a, struct client_call *call));
void calls_leaderless(void *self, struct deadline *d);
/* The node is about to stop: end long-lived calls. */
void calls_stop(struct client_actor *a);
/* The time to stop is over: fail all calls that wait for a step. */
void calls_end_now(struct client_actor *a);
void calls_free(struct client_actor *a);
/* Frees the calls that are kept for reuse. */
void calls_release_idle(struct client_actor *a);

#endif
