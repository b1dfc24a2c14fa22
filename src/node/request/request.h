/* SPDX-License-Identifier: Apache-2.0 */
/*
 * request.h: requests of an actor to the Raft groups. This folder is a library that runs in the thread of its owner: a
 * client actor, the multi actor or the relay.
 *
 *   routes.h        to which group and actors a request goes
 *   request.h       one proposal or read: its id, its reply, lost writes, and answers in parts
 *   kept_request.h  a request with a deadline, which keeps its content so that it can be sent again
 *   gather.h        one read for each of several groups, and a revision at which all of them can be read
 *   unavailable.h   which requests fail at once, because a partition is down
 *   read_cursor.h   continues a range in parts after its keys have moved
 *
 * A struct request is part of its owner's struct, so sending it allocates only the message. The actor gives the
 * messages of the groups to its struct requester, which calls the request's function. A write that a change of leaders
 * has lost, and one whose outcome cannot be known any more, reach that function as replies with an error.
 *
 * request_verdict says what a reply means. Each owner then chooses what to do:
 *
 *   verdict        call of a client                     job of the multi actor    step of a two-phase commit
 *   LOST           write: send it again; read: again    again after a pause       the coordinator decides
 *                  if the cluster has partitions
 *   NO_LEADER      fail                                 again after a pause       the coordinator decides
 *   REPLICA_LEFT   again with a newer map               again after a pause       as NO_LEADER
 *   KEYS_MOVED     again with a newer map               the job decides           the coordinator decides
 *   BLOCKED        again at once                        again at once             the coordinator decides
 *   OUTDATED       check again, then send it again      the job decides           the coordinator decides
 *   GROUP_ENDED    -                                    as KEYS_MOVED             the coordinator decides
 *
 * The relay repeats no request of another node: it passes every reply on.
 *
 * Invariants
 *  1. request->id != 0 exactly while the request is in requester->open.
 *  2. An id is used once. Proposals are sent in the order of their ids, which consensus/request_outcome.h needs.
 */
#ifndef HOLDFAST_NODE_REQUEST_H
#define HOLDFAST_NODE_REQUEST_H

#include "routes.h"

#include "base/deadlines.h"
#include "base/id_map.h"

struct request;

struct request_ops {
    /* The request has lost its id, and may be sent again or freed. *reply is borrowed; the function may take its
     * result. */
    void (*reply)(void *self, struct request *request, struct client_reply *reply);
    /* The read takes long, so the group ignores its deadline. May be NULL. */
    void (*is_long)(void *self, struct request *request);
    /* The request keeps its id after a reply, because more may follow. Its owner ends reads in parts by itself. */
    bool stays_open;
};

enum request_sent { REQUEST_SENT_NOTHING, REQUEST_SENT_WRITE, REQUEST_SENT_READ };

/* Zero it, and set `ops`. */
struct request {
    const struct request_ops *ops;
    uint64_t id; /* 0: it is not under way */
    uint32_t group;
    enum request_sent sent;
    bool is_applied;      /* the write was carried out, so it cannot be lost */
    uint64_t read_id;     /* the id under which `reader` keeps a read that is long or has further parts; 0: none */
    struct actor *reader; /* an apply actor, or the actor that stands in for it */
};

/* The requests of one actor. Zero it, and set `self` and `index`. */
struct requester {
    void *self;   /* the actor's struct, for struct request_ops */
    size_t index; /* of the actor in node_actors.clients */
    uint64_t counter;
    struct id_map open;

    /* Set these, too, if the actor uses kept_request.h, and call deadlines_run. */
    const struct routes *routes;
    struct deadlines *deadlines;
    const uint64_t *now_us;
};

/* ---- sending ------------------------------------------------------------------------------------------- */

/* A number that this actor never uses again: a REQUEST_ID. */
static inline uint64_t requester_next_id(struct requester *requester)
{
    return REQUEST_ID(requester->index, ++requester->counter);
}

/* Gives the request a new id, and returns it. A reply to its old id will be ignored. */
uint64_t request_open(struct requester *requester, struct request *request);
/* Takes the id away, if there is one. A write that was sent may still happen. */
void request_forget(struct requester *requester, struct request *request);

/* Sends an open request. The encoded command moves. After deadline_us the group may drop the request without a
 * reply. */
void request_propose(struct request *request, const struct group_actors *to, struct bytes command,
                     uint64_t deadline_us);

struct read_order {
    const struct query *query;    /* copied. NULL: the members, confirmed by a quorum; CLIENT_STATUS answers that */
    const struct kv_parts *parts; /* copied. NULL: the answer comes in one piece */
    uint64_t deadline_us;
    uint64_t max_staleness_us; /* 0: none */
    uint64_t checked_index;    /* not 0: replaces that of the query */
    bool counted;              /* in the metrics, as a client's read */
    bool passes_prepared;      /* makes query_passes_prepared true, if the kind of query allows it */
};

/* Sends an open request: to the apply actor if the query is serializable, else to the raft actor. It ends an earlier
 * read. */
void request_read(struct request *request, const struct group_actors *to, const struct read_order *order);
/* Sends an open request for the next part of its last read. */
void request_read_on(struct request *request, uint64_t deadline_us);
/* Lets the reader free what it keeps for the request's last read, if anything. */
void request_end_read(struct request *request);
/* As request_forget and request_end_read. It also stops a read that has no reply yet. */
void request_cancel(struct requester *requester, struct request *request);
/* Tells the reader to forget a read, for an owner that keeps the ids of reads itself. */
void read_is_over(struct actor *reader, uint32_t group, uint64_t read_id);

/* Calls `visit` for each request that is open now. It may send, forget or free any request. */
typedef void request_visit_fn(struct requester *requester, struct request *request, const void *context);
void requester_each(struct requester *requester, request_visit_fn *visit, const void *context);

/* ---- replies; all messages are borrowed ---------------------------------------------------------------- */

/* For other answers than CLIENT_REPLY. NULL: no request has this id. */
struct request *requester_find(const struct requester *requester, uint64_t id);
void requester_take_reply(struct requester *requester, struct client_reply *reply);
/* Handles CLIENT_READ_IS_LONG: calls ops->is_long of the request that it names. */
void requester_take_long_read(struct requester *requester, const struct client_barrier *told);
/* Handles CLIENT_APPLIED. */
void requester_take_applied(struct requester *requester, const struct client_barrier *told);
/* The writes that the message covers get ERR_LEADER_CHANGED for CLIENT_BARRIER, and ERR_TIMEOUT for CLIENT_UNKNOWN. */
void requester_take_barrier(struct requester *requester, const struct client_barrier *through);
/* Calls the request's function as if the group had refused it with this error. */
void request_fail(struct requester *requester, struct request *request, enum err error);

/* The refusal of the request or, if it was carried out, the error of its result. */
static inline enum err request_error(const struct client_reply *reply)
{
    return reply->error == OK && reply->result != NULL ? reply->result->error : reply->error;
}

/* The group that a reply with ERR_PARTITION_DOWN is about. */
static inline uint32_t request_down_group(const struct request *request, const struct client_reply *reply)
{
    return request->group == ROUTE_MULTI && reply->result != NULL ? (uint32_t)reply->result->down_group
                                                                  : request->group;
}

/* All but the first two mean that the request had no effect. */
enum verdict {
    VERDICT_FINAL,        /* it was carried out, or refused for good */
    VERDICT_UNKNOWN,      /* a write may have happened, or may still happen */
    VERDICT_LOST,         /* the leader or the relay's server has changed */
    VERDICT_NO_LEADER,    /* the group has none */
    VERDICT_REPLICA_LEFT, /* the actors that were asked do not serve the group any more */
    VERDICT_KEYS_MOVED,   /* the group does not have the keys, so the map of this node or the group's state is old */
    VERDICT_BLOCKED,      /* the group was prepared for a two-phase commit, and is free again */
    VERDICT_OUTDATED,     /* the user's rights may have changed, or the group must first hear of a lease */
    VERDICT_GROUP_ENDED,  /* from kept_request.h: the group has been merged into another one */
};

enum verdict request_verdict(const struct request *request, const struct client_reply *reply);

#endif
