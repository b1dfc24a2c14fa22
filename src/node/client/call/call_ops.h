/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call_ops.h: how a method is written. Its ops get protobuf messages, and the replies to their steps: a proposal
 * (call_propose), a read (call_query) or a question to the node (such as call_status). A call has at most one step at a
 * time. So a method is a small state machine, and call->state belongs to it.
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
#ifndef HOLDFAST_CLIENT_CALL_OPS_H
#define HOLDFAST_CLIENT_CALL_OPS_H

#include "actor_state.h"

#include "api/rpc/rpc_error.h"
#include "api/rpc/rpc_kv.h"
#include "watch.h"

#define CALL_BYTES 512 /* charged for every call, in addition to its message */
/* Up to this size an answer is covered by what its request was charged. */
#define ANSWER_BYTES_UNCHARGED 4096
#define CALL_PART_BYTES        524288 /* size of a part, when a large answer comes in parts (kv.h) */

/*
 * The behaviour of a method. Every member except `message` may be NULL.
 */
struct call_ops {
    /* The method's calls may stay open for long. They use a credit of client.streams_max instead of one of
     * requests_in_flight_max, and have no deadline unless the client sets one. */
    bool long_lived;
    /* A long-lived call that gets no news at a node without a leader. Over plain HTTP it then ends. */
    bool follows_cluster;
    /* For calls that are no RPC: they need no user, and their steps are not checked. */
    bool open;
    /* The method cannot succeed without a leader. So a check of rights waits for one before it refuses the call. */
    bool needs_leader;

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

/* ---- answers --------------------------------------------------------------------------------- */

/* The header of every response. revision 0: unset. */
struct response_header call_header(const struct client_actor *a, int64_t revision);

/* Send the answer's header now, for example because the client of a stream waits for it. Does nothing if that was
 * done. */
void call_begin(struct client_actor *a, struct client_call *call);
/* Send one protobuf message, which is copied. Begins the answer if necessary. */
void call_send(struct client_actor *a, struct client_call *call, struct view message);
/* Send one message without a copy: write exactly `size` bytes to the memory returned, then call call_commit. No other
 * call_* function of this call may come between. A long answer is charged to the bytes in flight if there are credits
 * left, unless the call is long-lived. */
uint8_t *call_reserve(struct client_actor *a, struct client_call *call, size_t size);
/* As call_reserve, for the answer to a read, which may be refused. NULL: there were no credits, and the call has
 * failed. */
uint8_t *call_reserve_or_fail(struct client_actor *a, struct client_call *call, size_t size);
/* As call_reserve, for the answer to a write that returns pairs. NULL: the node has no credits at all, and the call has
 * failed with ERR_ANSWER_DROPPED. */
uint8_t *call_reserve_or_drop(struct client_actor *a, struct client_call *call, size_t size);
void call_commit(struct client_actor *a, struct client_call *call);
/* Start one message of `size` bytes that is sent in pieces: from now on each call_reserve and call_commit sends some of
 * its fields. For an answer in parts; call_finish completes it. */
void call_begin_message(struct client_actor *a, struct client_call *call, uint64_t size);
/* Complete the answer. */
void call_finish(struct client_actor *a, struct client_call *call);
/* Answer with an error. error.text is borrowed for this function. */
void call_fail(struct client_actor *a, struct client_call *call, struct rpc_error error);
void call_fail_with(struct client_actor *a, struct client_call *call, enum err error);
/* As rpc_error_of, but it names the partition of ERR_PARTITION_DOWN. The text is valid until the next call_error. */
struct rpc_error call_error(struct client_actor *a, const struct client_call *call, enum err error);
/* For a call that needs all partitions. True: one is unavailable, and the call has failed. */
bool call_fail_if_any_down(struct client_actor *a, struct client_call *call);
/* The leader's client address, if an answer with this error should name it. False: it should not, or the address is
 * unknown. */
bool call_leader_hint(const struct client_actor *a, struct rpc_error error, struct view *out);

/* Answer with one message and finish: with `*message`, which is freed, or with only a header. If the call changes
 * nothing, a long answer for which there are no credits is replaced by an error. */
void call_answer_encoded(struct client_actor *a, struct client_call *call, uint8_t **message, size_t size);
void call_answer_bare(struct client_actor *a, struct client_call *call, int64_t revision);
/* For ops->reply: answer with only a header, which has the result's revision. */
void call_reply_bare(struct client_actor *a, struct client_call *call, const struct result *result);

/* Ends call->paused, and passes the waiting messages to the ops. May free the call. */
void call_resume(struct client_actor *a, struct client_call *call);

/* Call ops->drained once when at most `mark` bytes of output are queued, never from inside this function. Messages of
 * long-lived calls are not charged, so a call that sends without being asked must limit its queue by this. */
void call_want_drained(struct client_actor *a, struct client_call *call, uint64_t mark);

/* ---- steps ----------------------------------------------------------------------------------- */

/* Append a command to the log; ops->reply or ops->refused follows. *command is encoded at once, so its views may end
 * with this function. If a change of leaders certainly lost the write, it is proposed again. */
void call_propose(struct client_actor *a, struct client_call *call, const struct command *command);
/* Read from the store: linearizably, or from this node's own state if query->serializable. *query is copied. */
void call_query(struct client_actor *a, struct client_call *call, const struct query *query);
/* Wait until this node has applied all committed entries, by a linearizable read of nothing. With leader_optional,
 * ops->reply also follows if calls_do_without_leader, now or while the step waits. call->catch_up then says so. */
void call_catch_up(struct client_actor *a, struct client_call *call, bool leader_optional);
/*
 * As call_query, for a range whose answer may be large. While the result that ops->reply gets is `partial`, there is
 * more. After it was written, call_want_next_part waits until most of it has been sent, and ops->drained, which must be
 * call_next_part, asks for the next part. Memory for two parts is charged with the first.
 */
void call_query_in_parts(struct client_actor *a, struct client_call *call, const struct query *query,
                         const struct kv_parts *parts);
void call_want_next_part(struct client_actor *a, struct client_call *call);
void call_next_part(struct client_actor *a, struct client_call *call);
/* The call wants no further part: lets the apply actor free what it keeps for the read. Another read may follow. */
void call_drop_read(struct client_call *call);
/* Ask raft and apply for their state; ops->status follows. */
void call_status(struct client_actor *a, struct client_call *call);
/* As call_status, for one group. False: this node has no replica of it, and nothing follows. */
bool call_group_status(struct client_actor *a, struct client_call *call, uint32_t group);
/* Ask every actor of the node for its metrics; ops->metrics follows. */
void call_metrics(struct client_actor *a, struct client_call *call);
/* As call_metrics. If `start`, each replica also begins a scan and a comparison. */
void call_checks(struct client_actor *a, struct client_call *call, bool start);
/* Read the members, confirmed by a quorum; ops->status or ops->refused follows. */
void call_members(struct client_actor *a, struct client_call *call);
/* Change the members, the membership policy or the leader. ops->status follows when the change is complete, or
 * ops->refused. *request is copied. */
void call_change_members(struct client_actor *a, struct client_call *call, const struct member_request *request);
/* A step: plan or start a recovery from a quorum loss. `reply` gets the plan, as for CLIENT_RECOVERY_REQUEST. */
void call_recover(struct client_actor *a, struct client_call *call, const struct recovery_request *request);
/* Wait for news about the partitions; ops->new_map follows. */
void call_wait_for_map(struct client_actor *a, struct client_call *call);
/* The call waits for changes of these keys, so ops->follows_cluster also applies to their partitions. Both are
 * copied. */
void call_follow_keys(struct client_call *call, struct view key, struct view range_end);
/* Forget the current step, if there is one. */
void call_forget_step(struct client_actor *a, struct client_call *call);

/* ---- memory and shares ----------------------------------------------------------------------- */

/* Charge the call for more bytes in flight. They are returned when it ends, or by call_refund. False: there are not
 * enough credits. */
bool call_charge(struct client_actor *a, struct client_call *call, uint64_t bytes);
/* As call_charge, for an answer. Small answers are covered by what the request was charged. */
bool call_charge_answer(struct client_actor *a, struct client_call *call, uint64_t bytes);
/* As call_charge, for an answer that has not been made yet. call_charge_answer uses these credits first. */
bool call_charge_in_advance(struct client_actor *a, struct client_call *call, uint64_t bytes);
/* As call_charge_answer, but it ignores the shares of others. False: the answer is large, and the pool is empty. */
bool call_charge_answer_of_write(struct client_actor *a, struct client_call *call, uint64_t bytes);
/* The error for an answer of this size for which there were no credits: a very large one will not get them later
 * either. */
enum err call_no_room(const struct client_actor *a, uint64_t bytes);
void call_refund(struct client_actor *a, struct client_call *call, uint64_t bytes);
/* Bytes of the answer that wait for the client to read. On HTTP/1.1: all bytes that wait on the connection. */
uint64_t call_queued_bytes(const struct client_call *call);
/* The call is about to end while `waiting` bytes, among them its answer, wait for the socket. Its connection takes over
 * the charge for them. */
void call_transfer_charge(struct client_call *call, uint64_t waiting);
/* The call has this many watchers now. */
void call_set_watchers(struct client_call *call, uint64_t count);
/* A response with events goes to a client's call. This counts it for `holdfastctl top`. */
void call_tally_events(struct client_actor *a, const struct client_call *call, const struct watch_batch *batch,
                       const struct watch_response *response);

/* ---- timers, stream numbers and internal calls ----------------------------------------------- */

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

#endif
