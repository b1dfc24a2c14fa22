/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ports.h: the client port of a whole node: its real client actors and its password actor. A *port* is one client actor.
 *
 * Calls are etcd's messages. They enter the actor through a transport without sockets. Only /health and port_call_by_grpc take
 * the way of real bytes, over a pair of sockets.
 *
 * Simulated clients act inside the actor, as bytes from a socket do. So port_open, port_send, port_flood, port_call_by_grpc and
 * port_ask_health may be called only from a function that port_later has started.
 */
#ifndef HOLDFAST_SIM_PORTS_H
#define HOLDFAST_SIM_PORTS_H

#include "api/method.h"
#include "base.h"

#include <protobuf-c/protobuf-c.h>

struct cluster;
struct port;
struct port_call;

/* For `ended`: the node has disowned the call, or ended it in another way that gRPC or etcd's Go client answer by sending it again. */
#define PORT_SEND_AGAIN ERR_PROTOCOL

struct port_handlers {
    /* One message of the answer; borrowed. May be NULL for port_flood. */
    void (*message)(struct port_call *call, struct view message);
    /* The call is over. ERR_TIMEOUT: its outcome is unknown. ERR_CLOSED: the same, because the node has ended. */
    void (*ended)(struct port_call *call, enum err error);
    /* The actor has another revision of the users and roles now. May be NULL. */
    void (*rights)(struct port_call *call);
};

/* First member of a client's struct. */
struct port_call {
    const struct port_handlers *handlers;
    bool requires_leader;    /* the metadata hasleader; set it before port_open */
    struct port *port;       /* NULL: the call is not open */
    bool stalls;             /* the client does not read */
    bool relayed;            /* another node has answered a step of it */
    uint64_t login_revision; /* of the token that a log-in gets */
    bool token_is_local;     /* the cluster did not have the key of that token */
};

/* The facts that a client knows about its port. */
struct port_facts {
    struct cluster *cluster;
    size_t node, index;
    bool serves;              /* it accepts calls */
    bool sends_away;          /* a client that knows other nodes uses those */
    bool partitioned;         /* it has a map */
    uint64_t leaderless_us;   /* by its own clock, it has known no leader for so long */
    uint64_t rights_revision; /* of its copy of the users and roles */
    uint64_t
        logged_revision; /* of the newest users and roles that the node's log had when the running function was due */
};

typedef void port_fn(struct port *port);

/* Call it before a node runs. */
void ports_begin(struct cluster *c);
void ports_free(struct cluster *c);
/* Adds the actors to a node that starts, before its other clients. */
void ports_create(struct cluster *c, size_t node);
struct port *port_of(const struct cluster *c, size_t node, size_t index);
struct port_facts port_facts(const struct port *port);

/* Runs the function inside the actor after this time, unless the node ends before. */
void port_later(struct port *port, uint64_t delay_us, port_fn *function);
/* Begins a call. token: "" for none. False: the port has refused it, and handlers->ended was called. */
bool port_open(struct port *port, struct port_call *call, enum method_kind method, const char *token,
               uint64_t timeout_us);
/* Does nothing if the call is over. The call may end before this returns. */
void port_send(struct port_call *call, const ProtobufCMessage *message);
/* A unary call over HTTP/2; one at a time at a port. The request arrives after delay_us, or just when the node has decided to end
 * the connection. */
void port_call_by_grpc(struct port *port, struct port_call *call, enum method_kind method, const char *token,
                       uint64_t timeout_us, const ProtobufCMessage *request, uint64_t delay_us);
/* A unary call of a client with another address, which may have thousands of them. It may end before this returns. */
void port_flood(struct port *port, struct port_call *call, enum method_kind method, uint64_t timeout_us,
                const ProtobufCMessage *message);
/* The client leaves. No handler is called any more. */
void port_leave(struct port_call *call);
/* GET /health. `answered` is not called if the connection ends without an answer. One question is under way at most. */
void port_ask_health(struct port *port, void (*answered)(struct port *port, bool healthy));
bool port_asks_health(const struct port *port);

#endif
