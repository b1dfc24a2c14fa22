/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ports.c: see ports.h. A client actor keeps its own handlers, but three of them are wrapped. So a client can act inside the
 * actor, its answers are read in each round, and a crash closes the calls first.
 */
#include "ports.h"

#include "grpc_link.h"
#include "whole.h"

#include "node/client/access/access.h"
#include "node/client/rpc/client_methods.h"
#include "node/service/password_actor.h"

#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define PORT_ACT        9999 /* the kind of a message; no actor uses it */
#define PORT_CALLS_MAX  16
#define FLOOD_CALLS_MAX 32768
#define FUNCTIONS_MAX   10
#define CREDITS         (UINT64_C(1) << 30)

struct port_act {
    struct msg base;
    port_fn *function;
    uint64_t logged_revision;
};

struct port_slot {
    struct client_call *call; /* NULL: free */
    struct port_call *client; /* NULL: it has left, so the call is closed at the end of the round */
};

struct port {
    struct port_facts facts;
    struct client_actor *actor; /* NULL: the node does not run */
    struct client_connection connection;
    struct port_slot slots[PORT_CALLS_MAX];
    struct client_connection flood_connection;
    struct port_slot *flood_slots; /* NULL until the first port_flood */
    size_t flood_next;
    struct grpc_link link;
    struct port_call *link_call;  /* NULL: none */
    uint64_t link_until_us;       /* the deadline of that call at its client, in true time */
    uint64_t leaderless_since_us; /* by the node's clock, while it knows no leader */
    int health_fd;                /* -1: no question is under way */
    void (*health_answered)(struct port *port, bool healthy);
};

struct sim_ports {
    struct credits *credits; /* for everything that client actors limit */
    const struct actor_ops *real_ops;
    struct actor_ops ops;
    struct port items[CLUSTER_NODES_MAX][CLUSTER_CLIENTS];
    port_fn *functions[FUNCTIONS_MAX]; /* a timer names its function by the place here */
    struct buffer answer;
};

static struct sim_ports *ports; /* the wrapped handlers get only the client actor */

/* ---- the transport -------------------------------------------------------------------------------- */

static uint8_t *answer_reserve(struct client_actor *a, struct client_call *call, size_t size)
{
    UNUSED(a);
    UNUSED(call);
    ports->answer.size = 0;
    return buffer_extend(&ports->answer, size);
}

static void answer_commit(struct client_actor *a, struct client_call *call)
{
    const struct port_slot *slot = call->carrier;
    UNUSED(a);
    if (slot->client != NULL && slot->client->handlers->message != NULL) {
        slot->client->handlers->message(slot->client, view_of(ports->answer.data, ports->answer.size));
    }
}

static void end_call(struct client_actor *a, struct client_call *call, enum err error)
{
    struct port_call *client = ((const struct port_slot *)call->carrier)->client;
    call_close(a, call);
    if (client != NULL) {
        client->port = NULL;
        client->handlers->ended(client, error);
    }
}

static void answer_finish(struct client_actor *a, struct client_call *call)
{
    end_call(a, call, OK);
}

/* A client has only the text. Three texts leave the outcome open. */
static enum err error_of(struct rpc_error error)
{
    enum err found = strcmp(error.text, rpc_error_busy.text) == 0 ? ERR_OVERLOAD : ERR_INVALID;
    found = rpc_error_is_partition_down(error.text) ? ERR_PARTITION_DOWN : found;
    for (int code = ERR_COUNT - 1; code > OK; code--) {
        found = strcmp(rpc_error_of((enum err)code).text, error.text) == 0 ? (enum err)code : found;
    }
    return found == ERR_STOPPED || strcmp(error.text, rpc_error_deadline.text) == 0 ? ERR_TIMEOUT : found;
}

static void answer_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    end_call(a, call, error_of(error));
}

/* The end of the round finds call->drain_wanted. */
static void want_drained(struct client_actor *a, struct client_call *call, uint64_t mark)
{
    UNUSED(a);
    UNUSED(call);
    UNUSED(mark);
}

static void release(struct client_call *call)
{
    *(struct port_slot *)call->carrier = (struct port_slot){0};
}

static const struct call_transport transport = {.begin = call_goes_on,
                                                .reserve = answer_reserve,
                                                .commit = answer_commit,
                                                .finish = answer_finish,
                                                .fail = answer_fail,
                                                .want_drained = want_drained,
                                                .release = release};

/* ---- calls ---------------------------------------------------------------------------------------- */

/* client NULL: a free one. */
static struct port_slot *slot_of(struct port *port, const struct port_call *client)
{
    struct port_slot *slot = port->slots;
    while (slot->client != client || (client == NULL && slot->call != NULL)) {
        slot++;
        ASSERT(slot < port->slots + PORT_CALLS_MAX);
    }
    return slot;
}

bool port_open(struct port *port, struct port_call *call, enum method_kind method, const char *token,
               uint64_t timeout_us)
{
    struct port_slot *slot = slot_of(port, NULL);
    struct http_fields fields = {0};
    struct rpc_error error;
    bool added = token[0] == '\0' || http_fields_add(&fields, view_of_text("token"), view_of_text(token));
    ASSERT(added && actor_self() == port->actor->actor);
    const struct call_request request = {.transport = &transport,
                                         .ops = ops_of_method(method),
                                         .method = method_of_kind(method),
                                         .timeout_us = timeout_us,
                                         .has_leader = call->requires_leader,
                                         .fields = &fields};
    slot->call = call_admit(port->actor, &port->connection, &request, &error);
    http_fields_free(&fields);
    *call = (struct port_call){.handlers = call->handlers, .requires_leader = call->requires_leader};
    if (slot->call == NULL) {
        call->handlers->ended(call, error_of(error));
        return false;
    }
    slot->call->carrier = slot;
    slot->client = call;
    call->port = port;
    return true;
}

static struct bytes packed(const ProtobufCMessage *message)
{
    struct bytes out = {.size = protobuf_c_message_get_packed_size(message)};
    out.data = mem_alloc(out.size + 1);
    (void)protobuf_c_message_pack(message, out.data);
    return out;
}

void port_send(struct port_call *call, const ProtobufCMessage *message)
{
    if (call->port != NULL) {
        struct bytes bytes = packed(message);
        call_dispatch(call->port->actor, slot_of(call->port, call)->call, bytes_view(&bytes));
        bytes_free(&bytes);
    }
}

void port_leave(struct port_call *call)
{
    if (call->port != NULL) {
        slot_of(call->port, call)->client = NULL;
        call->port = NULL;
    }
}

/* ---- a flood -------------------------------------------------------------------------------------- */

void port_flood(struct port *port, struct port_call *call, enum method_kind method, uint64_t timeout_us,
                const ProtobufCMessage *message)
{
    struct client_actor *a = port->actor;
    ASSERT(actor_self() == a->actor);
    if (port->flood_slots == NULL) {
        struct party *address = party_take(&a->shared.parties, LOAD_ADDRESSES, view_of_text("flood"));
        port->flood_connection = (struct client_connection){
            .fd = -1, .shared = &a->shared, .address = address, .party = party_keep(address)};
        port->flood_slots = mem_zalloc(FLOOD_CALLS_MAX * sizeof(*port->flood_slots));
    }
    struct http_fields fields = {0};
    struct rpc_error error;
    const struct call_request request = {.transport = &transport,
                                         .ops = ops_of_method(method),
                                         .method = method_of_kind(method),
                                         .timeout_us = timeout_us,
                                         .fields = &fields};
    struct client_call *admitted = call_admit(a, &port->flood_connection, &request, &error);
    if (admitted == NULL) {
        call->handlers->ended(call, error_of(error));
        return;
    }
    struct port_slot *slot = &port->flood_slots[port->flood_next++ % FLOOD_CALLS_MAX];
    ASSERT(slot->call == NULL);
    *slot = (struct port_slot){.call = admitted, .client = call};
    admitted->carrier = slot;
    struct bytes bytes = packed(message);
    call_dispatch(a, admitted, bytes_view(&bytes));
    bytes_free(&bytes);
}

static void end_flood(struct port *port)
{
    for (size_t i = 0; port->flood_slots != NULL && i < FLOOD_CALLS_MAX; i++) {
        if (port->flood_slots[i].call != NULL) {
            end_call(port->actor, port->flood_slots[i].call, ERR_CLOSED);
        }
    }
    mem_free(port->flood_slots);
}

/* ---- calls over HTTP/2 ---------------------------------------------------------------------------- */

static void deliver(struct port *port)
{
    grpc_link_deliver(&port->link);
}

void port_call_by_grpc(struct port *port, struct port_call *call, enum method_kind method, const char *token,
                       uint64_t timeout_us, const ProtobufCMessage *request, uint64_t delay_us)
{
    struct bytes bytes = packed(request);
    ASSERT(port->link_call == NULL && actor_self() == port->actor->actor);
    *call = (struct port_call){.handlers = call->handlers, .port = port};
    port->link_call = call;
    port->link_until_us = runner_exact_us(port->facts.cluster->runner) + timeout_us;
    grpc_link_call(&port->link, method_of_kind(method)->path, token, timeout_us, bytes_view(&bytes));
    bytes_free(&bytes);
    port_later(port, delay_us, deliver);
}

static void end_link_call(struct port *port, enum err error)
{
    struct port_call *call = port->link_call;
    port->link_call = NULL;
    call->port = NULL;
    call->handlers->ended(call, error);
}

/* etcd's Go client takes these two codes for its own deadline. If that has not passed, it repeats any call. */
static enum err error_of_answer(const struct port *port, const struct http2_client_answer *answer)
{
    bool of_a_deadline = strcmp(answer->grpc_status, grpc_code_text(GRPC_DEADLINE_EXCEEDED)) == 0 ||
                         strcmp(answer->grpc_status, grpc_code_text(GRPC_CANCELED)) == 0;
    if (of_a_deadline && runner_exact_us(port->facts.cluster->runner) < port->link_until_us) {
        return PORT_SEND_AGAIN;
    }
    return error_of((struct rpc_error){.text = answer->grpc_message});
}

static void read_link(struct port *port)
{
    const struct http2_client_answer *answer = NULL;
    enum grpc_link_outcome outcome = grpc_link_read(&port->link, &answer);
    if (outcome == GRPC_LINK_WAITS) {
        return;
    }
    if (outcome != GRPC_LINK_ANSWERED) {
        end_link_call(port, outcome == GRPC_LINK_DISOWNED ? PORT_SEND_AGAIN : ERR_TIMEOUT);
    } else if (strcmp(answer->grpc_status, grpc_code_text(GRPC_OK)) != 0) {
        end_link_call(port, error_of_answer(port, answer));
    } else {
        ASSERT(answer->body.size >= GRPC_PREFIX_BYTES);
        port->link_call->handlers->message(
            port->link_call, view_of(answer->body.data + GRPC_PREFIX_BYTES, answer->body.size - GRPC_PREFIX_BYTES));
        end_link_call(port, OK);
    }
}

/* ---- /health -------------------------------------------------------------------------------------- */

void port_ask_health(struct port *port, void (*answered)(struct port *port, bool healthy))
{
    static const char request[] = "GET /health HTTP/1.1\r\nHost: node\r\n\r\n";
    struct client_actor *a = port->actor;
    int ends[2];
    bool made = socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0 && credits_take(a->connections, 1) &&
                write(ends[0], request, sizeof(request) - 1) == sizeof(request) - 1;
    ASSERT(made && port->health_fd < 0);
    port->health_fd = ends[0];
    port->health_answered = answered;
    ports->real_ops->ready(a, ends[1], connection_open(&a->shared, ends[1], a->now_us), EPOLLIN, a->now_us);
}

bool port_asks_health(const struct port *port)
{
    return port->health_fd >= 0;
}

static void hang_up(struct port *port)
{
    struct connection_shared *shared = &port->actor->shared;
    struct client_connection *c = LIST_FIRST(&shared->all);
    while (c != NULL && c->http1 == NULL) {
        c = LIST_NEXT(c, link);
    }
    if (c != NULL) {
        connection_close(c);
    }
    connections_flush(shared, port->actor->now_us);
    (void)close(port->health_fd);
    port->health_fd = -1;
}

static void read_health(struct port *port)
{
    static const char healthy[] = "HTTP/1.1 200";
    char answer[sizeof(healthy)] = "";
    ssize_t size = read(port->health_fd, answer, sizeof(answer) - 1);
    if (size >= 0) {
        hang_up(port);
    }
    if (size > 0) {
        port->health_answered(port, strcmp(answer, healthy) == 0);
    }
}

/* ---- the wrapped handlers ------------------------------------------------------------------------- */

static struct port *port_with(const struct client_actor *a)
{
    struct port *port = &ports->items[0][0];
    for (size_t i = 1; port->actor != a; i++) {
        port = &ports->items[i / CLUSTER_CLIENTS][i % CLUSTER_CLIENTS];
    }
    return port;
}

/* Notes facts that the checks need, and that a client cannot see in its answer. */
static void look_at(struct port *port, const struct msg *m)
{
    const struct client_actor *a = port->actor;
    for (struct port_slot *slot = port->slots; slot < port->slots + PORT_CALLS_MAX; slot++) {
        if (slot->client != NULL && m->kind == CLIENT_REPLY && m->from == a->links->relay) {
            slot->client->relayed |= slot->call->step.request.id == ((const struct client_reply *)m)->request_id;
        } else if (slot->client != NULL && m->kind == CLIENT_PASSWORD &&
                   slot->call->stream_number == ((const struct password_job *)m)->number) {
            slot->client->login_revision = ((const struct password_job *)m)->login.revision;
            slot->client->token_is_local = access_signer_is_missing(a);
        }
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct client_actor *a = self;
    struct port *port = port_with(a);
    bool of_rights = m->kind == CLIENT_AUTH;
    if (m->kind == PORT_ACT) {
        a->now_us = now_us;
        port->facts.logged_revision = ((const struct port_act *)m)->logged_revision;
        ((const struct port_act *)m)->function(port);
        msg_free_base(&m);
        return;
    }
    if (m->kind == CLIENT_REPLY || m->kind == CLIENT_PASSWORD) {
        look_at(port, m);
    }
    if (a->state.leader_id != 0 || a->state.port != PORT_SERVES) {
        port->leaderless_since_us = now_us;
    }
    ports->real_ops->handle(a, m, now_us);
    for (struct port_slot *slot = port->slots; of_rights && slot < port->slots + PORT_CALLS_MAX; slot++) {
        if (slot->client != NULL && slot->client->handlers->rights != NULL) {
            slot->client->handlers->rights(slot->client);
        }
    }
}

static void flush(void *self, uint64_t now_us)
{
    struct client_actor *a = self;
    struct port *port = port_with(a);
    a->now_us = now_us;
    for (struct port_slot *slot = port->slots; slot < port->slots + PORT_CALLS_MAX; slot++) {
        if (slot->call != NULL && slot->client == NULL) {
            call_close(a, slot->call);
        }
        while (slot->client != NULL && slot->call->drain_wanted && !slot->client->stalls) {
            call_drained(a, slot->call);
        }
    }
    if (grpc_link_is_ending(&port->link)) {
        grpc_link_deliver(&port->link);
    }
    ports->real_ops->flush(a, now_us);
    read_link(port);
    if (port->health_fd >= 0) {
        read_health(port);
    }
}

static void destroy(void *self)
{
    struct client_actor *a = self;
    struct port *port = port_with(a);
    for (struct port_slot *slot = port->slots; slot < port->slots + PORT_CALLS_MAX; slot++) {
        if (slot->call != NULL) {
            end_call(a, slot->call, ERR_CLOSED);
        }
    }
    if (port->link_call != NULL) {
        end_link_call(port, ERR_CLOSED);
    }
    end_flood(port);
    grpc_link_close(&port->link);
    connections_flush(&a->shared, a->now_us);
    if (port->health_fd >= 0) {
        hang_up(port);
    }
    port->actor = NULL;
    ports->real_ops->destroy(a);
}

/* ---- the run -------------------------------------------------------------------------------------- */

/* argument: the boot, the node, the port and the function, with 8 bits for each of the last three. */
static void call_act(void *context, uint64_t argument)
{
    struct cluster *c = context;
    size_t node = (argument >> 16) & 0xff;
    const struct machine *m = &c->machines[node];
    if (m->state == MACHINE_RUNNING && m->boot == argument >> 24) {
        struct port_act *act = MSG_NEW(struct port_act, PORT_ACT, NULL);
        struct msg *sent = &act->base;
        act->function = ports->functions[argument & 0xff];
        act->logged_revision = rights_in_log(&c->whole->rights, &c->checks.nodes[node].told);
        runner_send_as(c->runner, NULL, m->actors->clients[(argument >> 8) & 0xff], &sent, 0);
    }
}

void port_later(struct port *port, uint64_t delay_us, port_fn *function)
{
    struct cluster *c = port->facts.cluster;
    uint64_t place = 0;
    while (ports->functions[place] != NULL && ports->functions[place] != function) {
        place++;
        ASSERT(place < FUNCTIONS_MAX);
    }
    ports->functions[place] = function;
    runner_at(c->runner, runner_exact_us(c->runner) + delay_us, call_act, c,
              c->machines[port->facts.node].boot << 24 | port->facts.node << 16 | port->facts.index << 8 | place);
}

struct port *port_of(const struct cluster *c, size_t node, size_t index)
{
    return &c->ports->items[node][index];
}

struct port_facts port_facts(const struct port *port)
{
    const struct client_actor *a = port->actor;
    struct port_facts facts = port->facts;
    facts.serves = a != NULL && a->auth != NULL && a->state.port == PORT_SERVES && !a->stopping;
    facts.sends_away = a != NULL && a->state.sends_away.kind != SICK_NOT;
    facts.partitioned = a != NULL && a->routes.partitioned;
    facts.leaderless_us = a != NULL && a->state.leader_id == 0 ? a->now_us - port->leaderless_since_us : 0;
    facts.rights_revision = a != NULL && a->auth != NULL ? a->auth->revision : 0;
    if (facts.cluster->whole->recovery != NULL) { /* it makes the revision jump, but those runs have no users */
        facts.rights_revision = MIN(facts.rights_revision, 1);
    }
    return facts;
}

void ports_begin(struct cluster *c)
{
    ports = c->ports = mem_zalloc(sizeof(*ports));
    ports->credits = credits_create(CREDITS);
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        config->client_requests_in_flight_max = config->client_streams_max = 10000;
        config->client_bytes_in_flight_max = CREDITS;
        config->client_txn_ops_max = config->client_streams_per_connection_max = 128;
        config->client_header_bytes_max = 8192;
        config->auth.token_ttl_s = INT32_MAX; /* the simulated clocks do not agree */
    }
}

void ports_free(struct cluster *c)
{
    ASSERT(credits_left(ports->credits) == CREDITS);
    credits_destroy(ports->credits);
    buffer_free(&ports->answer);
    mem_free(ports);
    ports = c->ports = NULL;
}

void ports_create(struct cluster *c, size_t node)
{
    struct node_actors *actors = c->machines[node].actors;
    struct client_actor_settings settings = {
        .config = c->machines[node].config, .state.port = PORT_PROBES, .actors = actors};
    settings.connections = settings.requests = settings.streams = settings.bytes = ports->credits;
    for (size_t i = 0; i < AUTH_SIGNER_BYTES; i++) {
        settings.token_keys.signing[i] = (uint8_t)random_next(&c->random);
    }
    for (size_t i = 0; i < CLUSTER_CLIENTS; i++) {
        settings.client_index = i;
        settings.seed = random_next(&c->random);
        struct actor *client = actors->clients[i] = client_actor_create(&settings);
        runner_keep_order(client);
        ports->real_ops = runner_replace_ops(client, &ports->ops);
        struct client_actor *a = runner_private_of(client);
        struct party *address = party_take(&a->shared.parties, LOAD_ADDRESSES, view_of_text("simulator"));
        ports->items[node][i] = (struct port){
            .facts = {.cluster = c, .node = node, .index = i},
            .actor = a,
            .connection = {.fd = -1, .shared = &a->shared, .address = address, .party = party_keep(address)},
            .link = {.actor = a, .ops = ports->real_ops},
            .health_fd = -1};
    }
    ports->ops = *ports->real_ops;
    ports->ops.handle = handle;
    ports->ops.flush = flush;
    ports->ops.destroy = destroy;
    actors->client_count = actors->checking_count = CLUSTER_CLIENTS;
    actors->password = password_actor_create(&settings.token_keys, CONFIG_BCRYPT_COST_MIN);
    actor_start(actors->password);
}
