/* SPDX-License-Identifier: Apache-2.0 */
/* listener_actor.c: accepts connections. listener_actor.h has the messages.
 *
 * Each connection at the client port or the metrics port goes to the client actors, one after another. While the
 * node sends clients away, those of one address go to one actor (client/connection/send_away.h). On a peer
 * connection the listener reads the HELLO, checks it (net/peer_handshake.h) and answers WELCOME or REFUSED. Then the
 * socket goes to the actor of that peer, with all bytes that were read after the HELLO. If no actor talks to a node of
 * that name, the socket goes to raft.
 *
 * The first bytes of a peer connection show whether it uses TLS. Then the TLS handshake comes before the HELLO.
 *
 * The peer actor, not the listener, knows the newest start of a peer and refuses older ones.
 *
 * Invariants
 *  1. At most GREETINGS_MAX peer connections are in a handshake. Each has a deadline and limited input, so a half-open
 *     connection cannot stay. When another one comes, the one nearest its deadline is closed.
 *  2. An open descriptor belongs to one greeting or one message.
 *  3. Each client connection holds one credit of `connections`. The client actor returns it.
 *  4. Unknown nodes and clients cause a limited number of log lines in each LOG_PERIOD_US.
 *  5. A connection that cannot be served is refused and not left waiting. Without a free place or descriptor the port
 *     pauses. Only at a Unix socket do connections wait meanwhile. */
#include "listener_actor.h"

#include "name_follower.h"
#include "net/peer_handshake.h"
#include "net/peer_wire.h"
#include "net/socket.h"
#include "node/service/certificates_actor.h"
#include "peer_actor.h"

#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define US_PER_S UINT64_C(1000000)

#define ACCEPT_BATCH_MAX 64 /* connections accepted from one port before the listener looks at other events */
#define GREETINGS_MAX    64
#define HELLO_TIMEOUT_US (2 * PEER_HANDSHAKE_STEP_MAX_US)

/* After REFUSED the socket is read to its end for a moment. Closing it with unread bytes would reset the connection,
 * and the other node would not get the reason. */
#define LINGER_TIMEOUT_US (1 * US_PER_S)
#define LINGER_BYTES_MAX  ((size_t)64 << 10)

/* How often a paused port is tried again, and how long it must be open before another pause is logged. */
#define PAUSE_LOOK_US (US_PER_S / 10)
#define PAUSE_OVER_US (10 * US_PER_S)

#define LOG_PERIOD_US       (10 * US_PER_S)
#define LOGS_PER_PERIOD     16
#define REFUSALS_REMEMBERED 32

struct port {
    int fd; /* -1: closed */
    enum listener_use use;
    bool plain;
    bool watched;
    bool paused;       /* it refuses connections, because there is no place or no descriptor */
    uint64_t again_us; /* if paused: when to try again; else, if `logged`: when a new pause is logged again */
    bool logged;       /* the last pause was logged */
    struct name_follower *follower; /* NULL: it is closed, or its address has no name */
};

/* A connection at the peer port whose handshake is not complete. */
struct greeting {
    int fd;          /* -1: free */
    bool sniffed;    /* the first bytes have decided about TLS */
    struct tls *tls; /* NULL: plain text */
    struct peer_decoder decoder;
    uint64_t deadline_us;
    bool lingering; /* refused; reading to the end */
    size_t lingered_bytes;
};

/* The last logged refusal of a name, so that its next attempts are not logged again. */
struct logged_refusal {
    uint64_t name_hash, sentence_hash; /* 0: free */
};

struct listener {
    struct listener_actor_settings settings;
    struct node_actors actors; /* a copy, made in `started` */
    struct peer_hello own;
    struct configuration configuration;
    size_t port_count;
    struct port ports[LISTENER_SOCKETS_MAX];
    struct tls_context tls;
    size_t peer_count;
    char peer_names[PEER_SLOTS_MAX][MEMBER_NAME_MAX + 1]; /* by the actor's place; "": no target */
    size_t client_count, client_next;                     /* without multi and relay */
    bool sends_away;
    struct greeting greetings[GREETINGS_MAX];
    struct logged_refusal refusals[REFUSALS_REMEMBERED];
    size_t refusal_next;
    uint64_t log_period_ends_us;
    uint32_t logs_left;
};

/* ---- bounded log lines -------------------------------------------------------------------------- */

/* May a line about an unknown node or client be logged now? */
static bool may_log(struct listener *l, uint64_t now_us)
{
    if (now_us >= l->log_period_ends_us) {
        l->log_period_ends_us = now_us + LOG_PERIOD_US;
        l->logs_left = LOGS_PER_PERIOD;
    }
    if (l->logs_left == 0) {
        return false;
    }
    l->logs_left--;
    if (l->logs_left == 0) {
        log_event(LOG_WARNING, "many connections are refused; further ones are not logged for now", "seconds=%" PRIu64,
                  LOG_PERIOD_US / US_PER_S);
    }
    return true;
}

static uint64_t text_hash(const char *text)
{
    return checksum64(view_of_text(text)) | 1; /* never the free slot's 0 */
}

static struct logged_refusal *refusal_of(struct listener *l, uint64_t name_hash)
{
    for (size_t i = 0; i < REFUSALS_REMEMBERED; i++) {
        if (l->refusals[i].name_hash == name_hash) {
            return &l->refusals[i];
        }
    }
    return NULL;
}

static void log_refusal(struct listener *l, const struct greeting *g, const struct peer_greeting *greeting,
                        const struct peer_refusal *why, uint64_t now_us)
{
    uint64_t name_hash = text_hash(greeting->hello.name);
    uint64_t sentence_hash = text_hash(why->sentence);
    struct logged_refusal *logged = refusal_of(l, name_hash);
    if (logged != NULL && logged->sentence_hash == sentence_hash) {
        return;
    }
    if (!may_log(l, now_us)) {
        return;
    }
    if (logged == NULL) {
        logged = &l->refusals[l->refusal_next];
        l->refusal_next = (l->refusal_next + 1) % REFUSALS_REMEMBERED;
    }
    *logged = (struct logged_refusal){.name_hash = name_hash, .sentence_hash = sentence_hash};
    char remote[SOCKET_ADDRESS_TEXT_MAX + 1];
    socket_remote_text(g->fd, remote, sizeof(remote));
    log_event(peer_refusal_level(why), "peer refused", "peer=%s remote=%s error=\"%s\" reason=\"%s\"",
              greeting->hello.name, remote, err_text(why->error), why->sentence);
}

/* For a node whose name is not known yet. Each reason is logged once, until any node is welcomed. */
static void log_tls_failure(struct listener *l, const struct greeting *g, const char *reason, uint64_t now_us)
{
    uint64_t hash = text_hash(reason);
    if (refusal_of(l, hash) != NULL || !may_log(l, now_us)) {
        return;
    }
    l->refusals[l->refusal_next] = (struct logged_refusal){.name_hash = hash};
    l->refusal_next = (l->refusal_next + 1) % REFUSALS_REMEMBERED;
    char remote[SOCKET_ADDRESS_TEXT_MAX + 1];
    socket_remote_text(g->fd, remote, sizeof(remote));
    log_event(LOG_WARNING, "TLS handshake with a peer failed", "remote=%s reason=\"%s\"", remote, reason);
}

static void forget_tls_failures(struct listener *l)
{
    for (size_t i = 0; i < REFUSALS_REMEMBERED; i++) {
        if (l->refusals[i].sentence_hash == 0) {
            l->refusals[i].name_hash = 0;
        }
    }
}

/* ---- ports -------------------------------------------------------------------------------------- */

static const char *port_name(const struct port *d)
{
    static const char *const names[] = {
        [LISTEN_CLIENTS] = "client", [LISTEN_METRICS] = "metrics", [LISTEN_PEERS] = "peer"};
    return names[d->use];
}

static void port_open(struct port *d)
{
    actor_watch(actor_self(), d->fd, EPOLLIN, d);
    d->watched = true;
}

/* Refuse connections until there is room for another. */
static void port_pause(struct port *d, const char *reason, uint64_t now_us)
{
    actor_unwatch(actor_self(), d->fd);
    socket_pause(d->fd);
    d->watched = false;
    d->paused = true;
    d->again_us = now_us + PAUSE_LOOK_US;
    if (!d->logged) {
        d->logged = true;
        log_event(LOG_ERROR, "connections are refused", "port=%s reason=\"%s\"", port_name(d), reason);
    }
}

/* Try to open a port that has paused. */
static void port_look(struct listener *l, struct port *d, uint64_t now_us)
{
    if (d->fd < 0 || !d->logged || now_us < d->again_us) {
        return;
    }
    if (!d->paused) {
        d->logged = false;
        log_event(LOG_NOTICE, "connections are accepted again", "port=%s", port_name(d));
        return;
    }
    bool place = d->use == LISTEN_PEERS || credits_left(l->settings.connections) > 0;
    if (place && socket_descriptor_is_free(d->fd) && socket_resume(d->fd)) {
        d->paused = false;
        d->again_us = now_us + PAUSE_OVER_US;
        port_open(d);
    } else {
        d->again_us = now_us + PAUSE_LOOK_US;
    }
}

static void port_close(struct port *d)
{
    if (d->fd < 0) {
        return;
    }
    if (d->watched) {
        actor_unwatch(actor_self(), d->fd);
        d->watched = false;
    }
    socket_unlisten(d->fd);
    d->fd = -1;
    name_follower_destroy(&d->follower);
}

/* Take the socket at the new address of the port's name, if there is one. Open connections go on. */
static void port_follow(struct port *d, uint64_t now_us)
{
    int fd = name_follower_step(d->follower, d->fd, now_us);
    if (fd < 0) {
        return;
    }
    if (d->watched) {
        actor_unwatch(actor_self(), d->fd);
    }
    socket_unlisten(d->fd);
    d->fd = fd;
    if (d->paused) {
        socket_pause(fd);
    } else {
        port_open(d);
    }
}

/* Accept one connection. False: there is none, or it cannot be accepted and the port pauses. */
static bool port_accept(struct port *d, uint64_t now_us, int *fd)
{
    switch (socket_accept(d->fd, fd)) {
    case SOCKET_ACCEPTED:
        return true;
    case SOCKET_NONE:
        return false;
    case SOCKET_EXHAUSTED:
        break;
    }
    port_pause(d, "out of file descriptors or memory; raise LimitNOFILE or lower client.connections_max", now_us);
    return false;
}

static struct actor *choose_client_actor(struct listener *l, int fd)
{
    if (!l->sends_away) {
        return l->actors.clients[l->client_next++ % l->client_count];
    }
    char remote[SOCKET_ADDRESS_TEXT_MAX + 1];
    socket_remote_text(fd, remote, sizeof(remote));
    return l->actors.clients[checksum64(socket_remote_host(remote)) % l->client_count];
}

static void accept_clients(struct listener *l, struct port *d, uint64_t now_us)
{
    int fd = -1;
    for (int i = 0; i < ACCEPT_BATCH_MAX; i++) {
        if (!credits_take(l->settings.connections, 1)) { /* pause before another connection comes */
            port_pause(d, "client.connections_max is reached", now_us);
            return;
        }
        if (!port_accept(d, now_us, &fd)) {
            credits_give(l->settings.connections, 1);
            return;
        }
        socket_tune_client(fd);
        struct client_socket *m = MSG_NEW(struct client_socket, CLIENT_SOCKET, release_client_socket);
        m->fd = fd;
        m->metrics_port = d->use == LISTEN_METRICS;
        m->plain = d->plain;
        struct actor *client = choose_client_actor(l, fd);
        ACTOR_SEND(client, m);
    }
}

/* ---- greetings ---------------------------------------------------------------------------------- */

/* Stop watching and forget the descriptor without closing it. */
static int greeting_take_fd(struct greeting *g)
{
    int fd = g->fd;
    actor_unwatch(actor_self(), fd);
    peer_decoder_free(&g->decoder);
    tls_free(&g->tls);
    *g = (struct greeting){.fd = -1};
    return fd;
}

static void greeting_close(struct greeting *g)
{
    (void)close(greeting_take_fd(g));
}

/* A free place. If there is none, close the connection nearest its deadline: it has had the most time. */
static struct greeting *greeting_place(struct listener *l, uint64_t now_us)
{
    struct greeting *oldest = &l->greetings[0];
    for (size_t i = 0; i < GREETINGS_MAX; i++) {
        struct greeting *g = &l->greetings[i];
        if (g->fd < 0) {
            return g;
        }
        if (g->deadline_us < oldest->deadline_us) {
            oldest = g;
        }
    }
    if (may_log(l, now_us)) {
        log_event(LOG_WARNING, "too many peer connections wait for their hello; the oldest is closed", "count=%d",
                  GREETINGS_MAX);
    }
    greeting_close(oldest);
    return oldest;
}

static void accept_peers(struct listener *l, struct port *d, uint64_t now_us)
{
    int fd = -1;
    for (int i = 0; i < ACCEPT_BATCH_MAX && port_accept(d, now_us, &fd); i++) {
        struct greeting *g = greeting_place(l, now_us);
        g->fd = fd;
        g->deadline_us = now_us + (l->settings.hello_timeout_us != 0 ? l->settings.hello_timeout_us : HELLO_TIMEOUT_US);
        peer_decoder_init(&g->decoder, PEER_HELLO_FRAME_BYTES_MAX);
        actor_watch(actor_self(), fd, EPOLLIN, g);
    }
}

/* Send the whole frame. A new socket has room for it; otherwise the connection is broken. */
static bool send_frame(struct greeting *g, const struct buffer *frame)
{
    size_t done = 0;
    return tls_write(g->tls, g->fd, frame->data, frame->size, &done) == OK && done == frame->size;
}

/* The reason has been sent: give the other node time to read it. */
static void greeting_end(struct greeting *g, uint64_t now_us)
{
    if (shutdown(g->fd, SHUT_WR) != 0) {
        greeting_close(g);
        return;
    }
    actor_rewatch(actor_self(), g->fd, EPOLLIN, g);
    g->lingering = true;
    g->deadline_us = now_us + LINGER_TIMEOUT_US;
}

static void greeting_refuse(struct greeting *g, const struct peer_refusal *why, uint64_t now_us)
{
    struct buffer frame = {0};
    peer_refusal_encode(why, &frame);
    bool sent = send_frame(g, &frame);
    buffer_free(&frame);
    if (sent) {
        greeting_end(g, now_us);
    } else {
        greeting_close(g);
    }
}

static void release_socket(struct msg *m)
{
    tls_free(&((struct peer_socket *)m)->tls);
    release_peer_socket(m);
}

static void greeting_welcome(struct listener *l, struct greeting *g, const struct peer_greeting *greeting,
                             uint16_t version)
{
    struct peer_greeting answer = {.version_min = version, .version_max = version, .hello = l->own};
    memcpy(answer.target, greeting->hello.name, sizeof(answer.target));
    struct buffer frame = {0};
    peer_greeting_encode(PEER_FRAME_WELCOME, &answer, &frame);
    bool sent = send_frame(g, &frame);
    buffer_free(&frame);
    if (!sent) {
        greeting_close(g);
        return;
    }
    size_t peer = 0;
    while (peer < l->peer_count && strcmp(l->peer_names[peer], greeting->hello.name) != 0) {
        peer++;
    }
    struct logged_refusal *logged = refusal_of(l, text_hash(greeting->hello.name));
    if (logged != NULL) {
        *logged = (struct logged_refusal){0}; /* log its next refusal */
    }
    forget_tls_failures(l);
    struct peer_socket *m = MSG_NEW(struct peer_socket, PEER_SOCKET, release_socket);
    struct view early = peer_decoder_remainder(&g->decoder);
    buffer_append(&m->early, early.data, early.size);
    m->hello = greeting->hello;
    m->version = version;
    m->tls = g->tls;
    g->tls = NULL;
    m->fd = greeting_take_fd(g);
    if (peer == l->peer_count) { /* raft decides which actor talks to this node */
        m->base.kind = RAFT_STRANGER;
        ACTOR_SEND(l->actors.raft, m);
        return;
    }
    ACTOR_SEND(l->actors.peers[peer], m);
}

/* Any machine can call, so a caller counts as a rival only while this node is dormant and has no clients to lose. */
static void report_rival(struct listener *l, const struct peer_hello *caller)
{
    struct raft_rival *m = MSG_NEW(struct raft_rival, RAFT_RIVAL, NULL);
    m->peer_index = SIZE_MAX;
    memcpy(m->node, caller->name, sizeof(caller->name));
    m->rival = peer_handshake_as_rival(caller);
    ACTOR_SEND(l->actors.raft, m);
}

static void greeting_judge(struct listener *l, struct greeting *g, const struct peer_greeting *greeting,
                           uint64_t now_us)
{
    struct handshake_facts facts = {
        .own = &l->own,
        .configuration = &l->configuration,
        .version_min = PEER_VERSION_MIN,
        .version_max = PEER_VERSION_MAX,
        .accepts_joining = true,
        .name_count = l->peer_count,
        .names = (const char(*)[MEMBER_NAME_MAX + 1]) l->peer_names,
    };
    uint16_t version = 0;
    struct peer_refusal why;
    if (peer_handshake_check_mode(l->settings.tls_mode, g->tls != NULL, l->own.name, &why) != OK ||
        !peer_certificate_names(g->tls, &l->settings.rules, &l->configuration, l->own.name, greeting->hello.name,
                                greeting->hello.peer, &why) ||
        peer_handshake_check(&facts, greeting, &version, &why) != OK) {
        log_refusal(l, g, greeting, &why, now_us);
        if (why.error == ERR_CLUSTER_MISMATCH && strcmp(l->own.cluster, greeting->hello.cluster) != 0) {
            /* Without TLS, the cluster's name is all that a node needs to join. So this node logs its cluster's name,
             * but does not send it to the caller. */
            (void)snprintf(why.sentence, sizeof(why.sentence),
                           "node '%s' is configured for cluster '%s', node '%s' for another one; "
                           "correct 'cluster' or the addresses in 'members' of one of them",
                           greeting->hello.name, greeting->hello.cluster, l->own.name);
        }
        if (l->own.dormant && why.rival.cluster_id != 0) {
            report_rival(l, &greeting->hello);
        }
        greeting_refuse(g, &why, now_us);
        return;
    }
    greeting_welcome(l, g, greeting, version);
}

/* The connection has not sent a valid hello. */
static void greeting_drop(struct listener *l, struct greeting *g, const char *reason, uint64_t now_us)
{
    if (may_log(l, now_us)) {
        char remote[SOCKET_ADDRESS_TEXT_MAX + 1];
        socket_remote_text(g->fd, remote, sizeof(remote));
        log_event(LOG_NOTICE, "peer connection without a valid hello closed", "remote=%s reason=\"%s\"", remote,
                  reason);
    }
    greeting_close(g);
}

static void greeting_linger(struct greeting *g)
{
    uint8_t discarded[4096];
    size_t came = 0;
    enum err error = socket_read(g->fd, discarded, sizeof(discarded), &came);
    g->lingered_bytes += came;
    if (error != OK || g->lingered_bytes > LINGER_BYTES_MAX) {
        greeting_close(g);
    }
}

/* Read into the decoder. False: the connection has ended. */
static bool greeting_fill(struct listener *l, struct greeting *g, uint64_t now_us)
{
    size_t came = 0;
    size_t size = g->tls != NULL ? TLS_READ_BYTES : PEER_HELLO_FRAME_BYTES_MAX;
    enum err error = tls_read(g->tls, g->fd, peer_decoder_room(&g->decoder, size), size, &came);
    peer_decoder_fed(&g->decoder, size, came);
    if (error == ERR_PROTOCOL) {
        log_tls_failure(l, g, tls_reason(g->tls), now_us);
        greeting_end(g, now_us);
    } else if (error != OK) {
        greeting_close(g); /* closed before it sent anything: probably a health check or a port scan */
    } else if (g->tls != NULL) {
        actor_rewatch(actor_self(), g->fd, tls_is_blocked(g->tls) ? EPOLLOUT : EPOLLIN, g);
    }
    return error == OK;
}

/* Begin TLS if the first bytes ask for it. False: there are too few, or the connection has ended. */
static bool greeting_sniff(struct listener *l, struct greeting *g, uint64_t now_us)
{
    struct peer_refusal why;
    struct view first = peer_decoder_remainder(&g->decoder);
    g->sniffed = first.size >= TLS_SNIFF_BYTES;
    if (!g->sniffed || !tls_sniff(first)) {
        return g->sniffed;
    }
    if (peer_handshake_check_mode(l->settings.tls_mode, true, l->own.name, &why) != OK) {
        log_tls_failure(l, g, why.sentence, now_us);
        greeting_end(g, now_us);
        return false;
    }
    g->tls = tls_accept(&l->tls, first, false);
    peer_decoder_free(&g->decoder);
    peer_decoder_init(&g->decoder, PEER_HELLO_FRAME_BYTES_MAX);
    return greeting_fill(l, g, now_us);
}

static void greeting_read(struct listener *l, struct greeting *g, uint64_t now_us)
{
    if (!greeting_fill(l, g, now_us) || (!g->sniffed && !greeting_sniff(l, g, now_us))) {
        return;
    }
    struct peer_frame frame;
    bool have = false;
    enum err error = peer_decoder_next(&g->decoder, &frame, &have);
    if (error != OK) {
        greeting_drop(l, g, err_text(error), now_us);
        return;
    }
    if (!have) {
        return;
    }
    struct peer_refusal why;
    if (g->tls != NULL && frame.type == PEER_FRAME_REFUSED && peer_refusal_decode(frame.body, &why) == OK) {
        log_tls_failure(l, g, why.sentence, now_us); /* the other node expected another name in our certificate */
        greeting_close(g);
        return;
    }
    struct peer_greeting greeting;
    error = frame.type == PEER_FRAME_HELLO ? peer_greeting_decode(frame.body, &greeting) : ERR_PROTOCOL;
    if (error != OK) {
        greeting_drop(l, g, err_text(error), now_us);
        return;
    }
    greeting_judge(l, g, &greeting, now_us);
}

/* ---- handlers ----------------------------------------------------------------------------------- */

static void listener_started(void *self, uint64_t now_us)
{
    struct listener *l = self;
    UNUSED(now_us);
    l->actors = *l->settings.actors;
    l->settings.actors = NULL;
    l->peer_count = l->actors.peer_count;
    memcpy(l->peer_names, l->actors.peer_names, sizeof(l->actors.peer_names));
    l->client_count = l->actors.client_count - (l->actors.multi != NULL ? 1 : 0) - (l->actors.relay != NULL ? 1 : 0);
    certificates_subscribe(&l->actors, LISTENER_CERTIFICATES);
    for (struct port *d = l->ports; d < l->ports + l->port_count; d++) {
        ASSERT(l->client_count > 0 || d->use == LISTEN_PEERS);
        port_open(d);
    }
}

static void listener_handle(void *self, struct msg *m, uint64_t now_us)
{
    struct listener *l = self;
    UNUSED(now_us);
    switch ((enum listener_kind)m->kind) {
    case LISTENER_IDENTITY: {
        const struct peer_identity *identity = (const struct peer_identity *)m;
        l->own = identity->own;
        l->configuration = identity->configuration;
        msg_free_base(&m);
        return;
    }
    case LISTENER_PEERS: {
        const struct listener_peers *peers = (const struct listener_peers *)m;
        l->peer_count = peers->count;
        memcpy(l->peer_names, peers->names, sizeof(l->peer_names));
        msg_free_base(&m);
        return;
    }
    case LISTENER_CERTIFICATES:
        tls_context_copy(&l->tls, &((struct certificates_changed *)m)->certificates.ports[TLS_PEER_PORT]);
        for (size_t i = 0; i < GREETINGS_MAX; i++) {
            if (tls_must_end(l->greetings[i].tls, &l->tls)) {
                greeting_close(&l->greetings[i]);
            }
        }
        msg_free_base(&m);
        return;
    case LISTENER_STATE:
        l->sends_away = ((const struct client_state *)m)->sends_away.kind != SICK_NOT;
        for (struct port *d = l->ports; d < l->ports + l->port_count; d++) {
            if (d->use != LISTEN_PEERS && ((const struct client_state *)m)->port == PORT_CLOSED) {
                port_close(d);
            }
        }
        msg_free_base(&m);
        return;
    }
    assert_failed("ASSERT", "a kind of message the listener knows", __FILE__, __LINE__);
}

static void listener_ready(void *self, int fd, void *tag, uint32_t events, uint64_t now_us)
{
    struct listener *l = self;
    for (struct port *d = l->ports; d < l->ports + l->port_count; d++) {
        if (tag == d->follower) {
            name_follower_ready(d->follower, fd, events);
            return;
        }
        if (tag == d) {
            (d->use == LISTEN_PEERS ? accept_peers : accept_clients)(l, d, now_us);
            return;
        }
    }
    struct greeting *g = tag;
    ASSERT(g->fd == fd);
    if (g->lingering) {
        greeting_linger(g);
    } else {
        greeting_read(l, g, now_us);
    }
}

static void listener_expired(void *self, uint64_t now_us)
{
    struct listener *l = self;
    for (size_t i = 0; i < GREETINGS_MAX; i++) {
        struct greeting *g = &l->greetings[i];
        if (g->fd >= 0 && g->deadline_us <= now_us) {
            if (g->lingering) {
                greeting_close(g);
            } else {
                greeting_drop(l, g,
                              tls_in_handshake(g->tls) ? "the TLS handshake was not finished in time"
                                                       : "no hello came in time",
                              now_us);
            }
        }
    }
    for (struct port *d = l->ports; d < l->ports + l->port_count; d++) {
        port_look(l, d, now_us);
    }
}

static void listener_flush(void *self, uint64_t now_us)
{
    struct listener *l = self;
    uint64_t at_us = UINT64_MAX;
    for (struct port *d = l->ports; d < l->ports + l->port_count; d++) {
        if (d->follower != NULL) {
            port_follow(d, now_us);
            at_us = MIN(name_follower_deadline_us(d->follower), at_us);
        }
        if (d->fd >= 0 && d->logged) {
            at_us = MIN(d->again_us, at_us);
        }
    }
    for (size_t i = 0; i < GREETINGS_MAX; i++) {
        if (l->greetings[i].fd >= 0 && l->greetings[i].deadline_us < at_us) {
            at_us = l->greetings[i].deadline_us;
        }
    }
    actor_set_deadline(actor_self(), at_us);
}

static void listener_stop(void *self, uint64_t now_us)
{
    struct listener *l = self;
    UNUSED(now_us);
    for (struct port *d = l->ports; d < l->ports + l->port_count; d++) {
        port_close(d);
    }
    for (size_t i = 0; i < GREETINGS_MAX; i++) {
        if (l->greetings[i].fd >= 0) {
            greeting_close(&l->greetings[i]);
        }
    }
    actor_stopped(actor_self());
}

/* If the listener never ran, its ports are still open. */
static void listener_destroy(void *self)
{
    struct listener *l = self;
    for (struct port *d = l->ports; d < l->ports + l->port_count; d++) {
        name_follower_destroy(&d->follower);
        if (d->fd >= 0) {
            socket_unlisten(d->fd);
        }
    }
    for (size_t i = 0; i < GREETINGS_MAX; i++) {
        if (l->greetings[i].fd >= 0) {
            (void)close(l->greetings[i].fd);
            peer_decoder_free(&l->greetings[i].decoder);
            tls_free(&l->greetings[i].tls);
        }
    }
    tls_context_free(&l->tls);
    mem_free(l);
}

struct actor *listener_actor_create(const struct listener_actor_settings *settings)
{
    static const struct actor_ops ops = {
        .started = listener_started,
        .handle = listener_handle,
        .flush = listener_flush,
        .ready = listener_ready,
        .expired = listener_expired,
        .stop = listener_stop,
        .destroy = listener_destroy,
    };
    struct listener *l = mem_zalloc(sizeof(*l));
    l->settings = *settings;
    l->own = settings->hello;
    tls_context_copy(&l->tls, &settings->tls);
    l->configuration = settings->configuration;
    l->port_count = settings->sockets.count;
    for (size_t i = 0; i < l->port_count; i++) {
        const struct listener_socket *s = &settings->sockets.items[i];
        l->ports[i] = (struct port){.fd = s->fd,
                                    .use = s->use,
                                    .plain = s->plain,
                                    .follower = s->stays ? NULL : name_follower_create(s->address)};
    }
    for (size_t i = 0; i < GREETINGS_MAX; i++) {
        l->greetings[i].fd = -1;
    }
    return actor_create(&ops, l, "listener");
}
