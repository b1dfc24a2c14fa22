/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_connection.c: see client_connection.h.
 */
#include "client_connection.h"

#include "send_away.h"

#include "node/pool_share.h"

#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define SNIFF_BYTES 4 /* "PRI " starts only HTTP/2; no HTTP/1.1 method begins like that */

#define ONE_CALL_BYTES  2048 /* enough for a small call */
#define REASON_EVERY_US UINT64_C(60000000)

_Static_assert(CONNECTION_INPUT_BYTES == TLS_READ_BYTES, "tls_read fills the input, and tls_accept takes all of it");

/* Log why a client is refused, because many client libraries do not show the reason to their users. */
static void log_refusal(struct client_connection *c, const char *event, const char *reason, uint64_t now_us)
{
    struct connection_shared *shared = c->shared;
    uint64_t checksum = checksum64(view_of_text(reason));
    if (now_us >= shared->reasons_until_us) {
        shared->reasons_until_us = now_us + REASON_EVERY_US;
        shared->reason_count = 0;
    }
    for (size_t i = 0; i < shared->reason_count; i++) {
        if (shared->reasons[i] == checksum) {
            return;
        }
    }
    if (shared->reason_count < CONNECTION_REASONS_MAX) {
        shared->reasons[shared->reason_count++] = checksum;
        log_event(LOG_WARNING, event, "remote=%s reason=\"%s\"", c->remote, reason);
    }
}

static void note_failed_handshake(struct client_connection *c, const char *reason, uint64_t now_us)
{
    c->shared->tls_counts.failed_handshakes++;
    log_refusal(c, "TLS handshake with a client failed", reason, now_us);
}

static void watch(struct client_connection *c)
{
    bool http1_waits = c->http1 != NULL && http1_is_busy(c->http1) &&
                       !(c->web_long_lived && c->in.size < CONNECTION_WAITING_BYTES_MAX);
    uint32_t events = 0;
    if (!c->blocked && !c->input_ended && !http1_waits) {
        events |= EPOLLIN;
    }
    if (c->blocked || c->dirty) {
        events |= EPOLLOUT; /* a connection that is still dirty has more output than one flush writes */
    }
    if (events != c->watched) {
        c->watched = events;
        actor_rewatch(c->shared->actor, c->fd, events, c);
    }
}

/* ---- time ----------------------------------------------------------------------------------------- */

/* Check the connection at this time at the latest. */
static void look_at(struct client_connection *c, uint64_t at_us)
{
    if (at_us != UINT64_MAX && (!deadline_is_set(&c->deadline) || at_us < c->deadline.at_us)) {
        deadlines_set(c->shared->deadlines, &c->deadline, at_us);
    }
}

/* Has the client sent part of something, so that the rest must follow soon? */
static bool is_partial(const struct client_connection *c)
{
    switch (c->protocol) {
    case PROTOCOL_HTTP2:
        return http2_is_partial(c->http2);
    case PROTOCOL_HTTP1:
        return http1_is_partial(c->http1);
    case PROTOCOL_UNKNOWN:
        break;
    }
    return true;
}

static void update_partial(struct client_connection *c, uint64_t now_us)
{
    if (!is_partial(c)) {
        c->partial_until_us = UINT64_MAX;
    } else if (c->partial_until_us == UINT64_MAX) {
        c->partial_until_us = now_us + CONNECTION_REQUEST_US;
        look_at(c, c->partial_until_us);
    }
}

/* Does output wait for the client to read? Messages of long-lived streams do not count as long as the socket accepts
 * bytes, because their senders limit themselves. */
static void update_stall(struct client_connection *c, uint64_t now_us)
{
    if (!c->blocked && (c->http2 == NULL || http2_unread_answers(c->http2) == 0)) {
        c->stall_until_us = c->scarce_until_us = UINT64_MAX;
    } else if (c->stall_until_us == UINT64_MAX) {
        c->stall_until_us = now_us + CONNECTION_STALL_US;
        c->scarce_until_us = now_us + CONNECTION_STALL_SCARCE_US;
        c->stall_sent_bytes = c->scarce_sent_bytes = c->sent_bytes;
        look_at(c, c->scarce_until_us);
    }
}

/* Credits or memory are scarce, and this connection holds much but reads too little. */
static bool stands_in_the_way(const struct client_connection *c)
{
    if (c->sent_bytes - c->scarce_sent_bytes >= CONNECTION_STALL_BYTES) {
        return false;
    }
    if (spare_memory_is_low(&c->shared->spare)) {
        return c->out.size + (c->http2 != NULL ? http2_queued_bytes(c->http2) : 0) > CONNECTION_SHARE_BYTES;
    }
    return c->charged_bytes > CONNECTION_SHARE_BYTES && credits_left(c->shared->bytes) < c->shared->bytes_max / 4;
}

/* True: the client has read too little for too long. */
static bool stall_is_over(struct client_connection *c, uint64_t now_us)
{
    bool over = false;
    if (c->stall_until_us <= now_us) {
        over = c->sent_bytes - c->stall_sent_bytes < CONNECTION_STALL_BYTES;
        c->stall_until_us = now_us + CONNECTION_STALL_US;
        c->stall_sent_bytes = c->sent_bytes;
    }
    if (c->scarce_until_us <= now_us) {
        over = over || stands_in_the_way(c);
        c->scarce_until_us = now_us + CONNECTION_STALL_SCARCE_US;
        c->scarce_sent_bytes = c->sent_bytes;
    }
    return over;
}

static bool is_idle(const struct client_connection *c)
{
    return c->http2 != NULL ? http2_stream_count(c->http2) == 0 : c->http1 != NULL && !http1_is_busy(c->http1);
}

static uint64_t idle_until_us(const struct client_connection *c)
{
    uint64_t timeout_us = c->shared->idle_timeout_us;
    return timeout_us < UINT64_MAX - c->heard_us ? c->heard_us + timeout_us : UINT64_MAX;
}

void connections_set_idle_timeout(struct connection_shared *shared, uint32_t timeout_s)
{
    shared->idle_timeout_us = timeout_s != 0 ? timeout_s * UINT64_C(1000000) : UINT64_MAX;
    for (struct client_connection *c = LIST_FIRST(&shared->all); c != NULL; c = LIST_NEXT(c, link)) {
        look_at(c, idle_until_us(c));
    }
}

void connection_expired(struct client_connection *c, uint64_t now_us)
{
    if (c->linger_until_us <= now_us || c->partial_until_us <= now_us) {
        if (tls_in_handshake(c->tls)) {
            note_failed_handshake(c, "the client did not finish the handshake in time", now_us);
        }
        connection_close(c);
        return;
    }
    if (stall_is_over(c, now_us)) {
        log_event(LOG_INFO, "client closed: it does not read its answers", "fd=%d held_bytes=%" PRIu64, c->fd,
                  c->charged_bytes);
        connection_close(c);
        return;
    }
    uint64_t idle_us = idle_until_us(c);
    if (idle_us <= now_us) {
        if (is_idle(c)) {
            connection_drain(c);
            return;
        }
        idle_us = now_us + c->shared->idle_timeout_us; /* a long-lived call is open: check again later */
    }
    look_at(c, c->linger_until_us);
    look_at(c, c->partial_until_us);
    look_at(c, c->stall_until_us);
    look_at(c, c->scarce_until_us);
    look_at(c, idle_us);
}

/* ---- life ----------------------------------------------------------------------------------------- */

struct client_connection *connection_open(struct connection_shared *shared, int fd, uint64_t now_us)
{
    struct client_connection *c = mem_zalloc(sizeof *c);
    c->deadline.expired = shared->expired;
    c->fd = fd;
    c->shared = shared;
    socket_remote_text(fd, c->remote, sizeof c->remote);
    c->address = party_take(&shared->parties, LOAD_ADDRESSES, socket_remote_host(c->remote));
    c->address->connections++;
    c->party = party_keep(c->address);
    LIST_INSERT_HEAD(&shared->all, c, link);
    shared->count++;
    c->watched = EPOLLIN;
    actor_watch(shared->actor, fd, EPOLLIN, c);
    c->heard_us = c->opened_us = now_us;
    c->stall_until_us = c->scarce_until_us = c->linger_until_us = c->partial_until_us = UINT64_MAX;
    update_partial(c, now_us);
    return c;
}

void connection_touch(struct client_connection *c)
{
    if (!c->dirty && c->fd >= 0) {
        c->dirty = true;
        c->next_dirty = c->shared->dirty;
        c->shared->dirty = c;
    }
}

void connection_set_user(struct client_connection *c, const char *user)
{
    struct party *old = c->party;
    if (user == NULL ? old == c->address : old != c->address && strcmp(old->name, user) == 0) {
        return;
    }
    c->party = user == NULL ? party_keep(c->address) : party_take(&c->shared->parties, LOAD_USERS, view_of_text(user));
    c->party->bytes += c->charged_bytes;
    old->bytes -= c->charged_bytes;
    party_drop(&c->shared->parties, old);
}

static bool may_charge(const struct client_connection *c, uint64_t bytes, bool vital)
{
    uint64_t left = credits_left(c->shared->bytes), all = c->shared->bytes_max;
    uint64_t charged = c->charged_bytes + bytes;
    if (charged <= CONNECTION_SHARE_BYTES && left >= bytes + all / POOL_RESERVE_SMALL) {
        return true;
    }
    if (charged <= ONE_CALL_BYTES || (vital && bytes <= ONE_CALL_BYTES && charged <= CONNECTION_SHARE_BYTES)) {
        return vital || left >= bytes + all / POOL_RESERVE_VITAL;
    }
    return left >= bytes + all / POOL_RESERVE_VITAL && pool_allows(left, all, c->charged_bytes, bytes) &&
           (vital || pool_allows(left, all / POOL_RESERVE, c->party->bytes, bytes));
}

static bool has_memory(const struct client_connection *c, uint64_t bytes, bool vital)
{
    const struct connection_shared *shared = c->shared;
    return (vital && bytes <= ONE_CALL_BYTES) ||
           spare_memory_take_message(&shared->spare, shared->bytes, c->party->bytes, bytes);
}

bool connection_charge_beyond_share(struct client_connection *c, uint64_t bytes)
{
    if (!credits_take(c->shared->bytes, bytes)) {
        return false;
    }
    c->charged_bytes += bytes;
    c->party->bytes += bytes;
    return true;
}

bool connection_charge(struct client_connection *c, uint64_t bytes, bool vital)
{
    return may_charge(c, bytes, vital) && has_memory(c, bytes, vital) && connection_charge_beyond_share(c, bytes);
}

void connection_discharge(struct client_connection *c, uint64_t bytes)
{
    ASSERT(bytes <= c->charged_bytes);
    c->charged_bytes -= bytes;
    c->party->bytes -= bytes;
    credits_give(c->shared->bytes, bytes);
}

void connection_hold(struct client_connection *c, uint64_t bytes)
{
    c->held_bytes += bytes;
}

/* Reduce the charge for waiting output to `waiting` bytes. */
static void let_go(struct client_connection *c, uint64_t waiting)
{
    if (c->held_bytes > waiting) {
        connection_discharge(c, c->held_bytes - waiting);
        c->held_bytes = waiting;
    }
}

/* Only for HTTP/2. On HTTP/1.1 the answers themselves are in `out` and are charged. */
static void count_waiting(struct client_connection *c)
{
    uint64_t waiting = c->http2 != NULL ? c->out.size : 0;
    c->shared->waiting_bytes += waiting - c->waiting_bytes;
    c->waiting_bytes = waiting;
}

void connection_close(struct client_connection *c)
{
    struct connection_shared *shared = c->shared;
    if (c->fd < 0) {
        return;
    }
    actor_unwatch(shared->actor, c->fd);
    (void)close(c->fd);
    c->fd = -1;
    deadlines_clear(shared->deadlines, &c->deadline);
    shared->closed(shared->owner, c);
    http2_destroy(&c->http2);
    http1_destroy(&c->http1);
    send_away_release(c);
    shared->tls_counts.plain_connections -= c->plain;
    buffer_free(&c->in);
    buffer_free(&c->out);
    count_waiting(c);
    let_go(c, 0);
    c->address->connections--;
    LIST_REMOVE(c, link);
    ASSERT(shared->count > 0);
    shared->count--;
    ASSERT(shared->parting_count >= c->parting);
    shared->parting_count -= c->parting;
    LIST_INSERT_HEAD(&shared->dead, c, link);
}

/* Closing a socket with unread input would reset the connection, and the client might lose the end of the output. So
 * end only the output, and discard input for a while. */
static void linger(struct client_connection *c, uint64_t until_us)
{
    (void)shutdown(c->fd, SHUT_WR);
    c->lingering = true;
    c->linger_until_us = until_us;
    look_at(c, c->linger_until_us);
}

/* ---- input --------------------------------------------------------------------------------------- */

/* Pass bytes to the engine. */
static void feed(struct client_connection *c, struct view in, uint64_t now_us)
{
    if (c->protocol == PROTOCOL_HTTP2) {
        enum http2_greeting before = http2_greeting(c->http2);
        enum err error = http2_feed(c->http2, in, now_us);
        connection_touch(c); /* there may be an acknowledgement, an answer or a GOAWAY to send */
        if (error != OK) {
            log_event(LOG_DEBUG, "client violated HTTP/2", "fd=%d", c->fd);
        }
        if (c->shared->away != NULL) {
            send_away_on_input(c, http2_greeting(c->http2) != before);
        }
        update_partial(c, now_us);
        return;
    }
    http1_feed(c->http1, &in);
    if (in.size > 0 && !http1_is_over(c->http1)) {
        buffer_append(&c->in, in.data, in.size);
    }
    update_partial(c, now_us);
    connection_touch(c);
}

/* Choose the protocol from the first bytes. False: there are too few yet. */
static bool sniff(struct client_connection *c, struct view in)
{
    size_t size = MIN(in.size, SNIFF_BYTES);
    if (c->metrics_port || memcmp(in.data, HTTP2_PREFACE, size) != 0) {
        c->protocol = PROTOCOL_HTTP1;
        c->http1 = http1_create(c->shared->http1_callbacks, c, &c->out);
    } else if (size == SNIFF_BYTES && c->shared->probes_only) {
        /* nothing has been sent yet, so the client treats the connection as failed and tries another node */
        connection_drain(c);
        return false;
    } else if (size == SNIFF_BYTES) {
        c->protocol = PROTOCOL_HTTP2;
        c->http2 = http2_create(c->shared->http2, c);
    } else {
        return false;
    }
    look_at(c, idle_until_us(c));
    return true;
}

static void take_input(struct client_connection *c, struct view in, uint64_t now_us)
{
    if (c->protocol != PROTOCOL_UNKNOWN) {
        feed(c, in, now_us);
        return;
    }
    if (c->in.size == 0 && sniff(c, in)) {
        feed(c, in, now_us);
        return;
    }
    buffer_append(&c->in, in.data, in.size);
    if (sniff(c, view_of(c->in.data, c->in.size))) {
        struct buffer early = c->in;
        c->in = (struct buffer){0};
        feed(c, view_of(early.data, early.size), now_us);
        buffer_free(&early);
    }
}

void connection_go_on(struct client_connection *c, uint64_t now_us)
{
    if (c->fd >= 0 && c->in.size > 0 && c->out.size <= CONNECTION_OUTPUT_BYTES && !http1_is_busy(c->http1) &&
        !http1_is_feeding(c->http1)) {
        struct buffer waiting = c->in;
        c->in = (struct buffer){0};
        feed(c, view_of(waiting.data, waiting.size), now_us);
        buffer_free(&waiting);
    }
}

/* The answer is HTTP/1.1 for gRPC too: an HTTP/2 greeting would make the client dial again without a pause. */
static enum err refuse_plain(struct client_connection *c, uint64_t now_us)
{
    static const char answer[] =
        "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n" TLS_REQUIRED_TEXT "\n";
    size_t done = 0;
    log_refusal(c, "a client uses plain text, but this port requires TLS", "its endpoints must begin with https://",
                now_us);
    enum err error = socket_write(c->fd, answer, sizeof answer - 1, &done);
    linger(c, now_us + CONNECTION_LINGER_US);
    return error;
}

static enum err read_handshake(struct client_connection *c, size_t *done, uint64_t now_us)
{
    struct connection_shared *shared = c->shared;
    enum err error = tls_read(c->tls, c->fd, shared->input, CONNECTION_INPUT_BYTES, done);
    if (!tls_in_handshake(c->tls)) {
        bool resumed = tls_was_resumed(c->tls);
        shared->tls_counts.resumed_handshakes += resumed;
        shared->tls_counts.full_handshakes += !resumed;
        c->common_name = shared->name_is_user ? tls_common_name(c->tls) : NULL;
        c->partial_until_us = now_us + CONNECTION_REQUEST_US;
    } else if (error == ERR_PROTOCOL) {
        note_failed_handshake(c, tls_reason(c->tls), now_us);
        tls_free(&c->tls);
        linger(c, now_us + CONNECTION_LINGER_US); /* so that the client gets the alert */
        return OK;
    } else if (error != OK) {
        note_failed_handshake(c, "the client closed the connection; it may not trust this node's certificate", now_us);
    }
    return error;
}

/* Read into shared->input, decrypted if the client uses TLS. */
static enum err read_input(struct client_connection *c, size_t *done, uint64_t now_us)
{
    struct connection_shared *shared = c->shared;
    if (tls_in_handshake(c->tls)) {
        return read_handshake(c, done, now_us);
    }
    enum err error = tls_read(c->lingering ? NULL : c->tls, c->fd, shared->input, CONNECTION_INPUT_BYTES, done);
    bool plain_metrics = c->metrics_port && c->tls_mode == TLS_OFF; /* probes do not count as clients without TLS */
    if (c->plain || plain_metrics || c->tls != NULL || c->lingering || *done == 0) {
        return error;
    }
    bool wants_tls = tls_sniff(view_of(shared->input, 1)); /* no HTTP method begins with that byte */
    if (wants_tls && c->tls_mode != TLS_OFF) {
        c->tls = tls_accept(&shared->certificates.ports[TLS_CLIENT_PORT], view_of(shared->input, *done),
                            shared->probes_only || c->metrics_port);
        c->partial_until_us = now_us + CONNECTION_HANDSHAKE_US;
        look_at(c, c->partial_until_us);
        return read_handshake(c, done, now_us);
    }
    if (c->tls_mode == TLS_REQUIRE) {
        return refuse_plain(c, now_us);
    }
    if (wants_tls) {
        log_refusal(c, "a client uses TLS, which this port does not support",
                    "client_tls is off at this address; enable it, or use http:// in the client's endpoints", now_us);
    }
    c->plain = true;
    shared->tls_counts.plain_connections++;
    return OK;
}

/* A node that is short of CPU time has a queue in each socket. A large read shows that more may be waiting, and the
 * time to work off those bytes is the delay of that queue. */
static void measure_input_delay(struct client_connection *c, size_t read_bytes, uint64_t now_us)
{
    int waiting = 0;
    if (read_bytes < CONNECTION_INPUT_BYTES / 2) {
        c->input_delay_us = 0;
        c->backlog_bytes = 0;
    } else if (c->backlog_bytes > read_bytes) {
        c->input_delay_us = MAX(c->input_delay_us, now_us - c->backlog_us);
        c->backlog_bytes -= read_bytes;
    } else {
        c->input_delay_us = c->backlog_bytes > 0 ? now_us - c->backlog_us : 0;
        c->backlog_bytes = ioctl(c->fd, FIONREAD, &waiting) == 0 ? (uint64_t)waiting : 0;
        c->backlog_us = now_us;
    }
}

void connection_ready(struct client_connection *c, uint32_t events, uint64_t now_us)
{
    if (c->fd < 0) {
        return;
    }
    if ((events & EPOLLOUT) != 0) {
        connection_touch(c);
    }
    if ((c->watched & EPOLLIN) != 0 && (events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0) {
        size_t done = 0;
        enum err error = read_input(c, &done, now_us);
        if (error == OK && c->lingering) {
            return;
        }
        if (tls_is_blocked(c->tls)) {
            connection_touch(c);
        }
        if (error == OK && done > 0) {
            c->heard_us = now_us;
            c->received_bytes += done;
            measure_input_delay(c, done, now_us);
            take_input(c, view_of(c->shared->input, done), now_us);
        } else if (error != OK) {
            if (error == ERR_CLOSED && c->protocol == PROTOCOL_HTTP1 && !c->lingering && !c->web_long_lived) {
                /* A client may half-close the connection and still wait for its answer, unless the answer is
                 * endless. */
                c->input_ended = true;
                http1_feed_end(c->http1);
                connection_touch(c);
            } else {
                connection_close(c);
            }
        }
    } else if ((events & (EPOLLHUP | EPOLLERR)) != 0) {
        connection_close(c); /* closed in both directions, so no answer can be delivered */
    }
}

/* ---- output -------------------------------------------------------------------------------------- */

/* Write from `from`, and append what the socket does not accept to c->out. False: the connection is broken. */
static bool write_some(struct client_connection *c, struct buffer *from)
{
    size_t done = 0;
    if (tls_write(c->tls, c->fd, from->data, from->size, &done) != OK) {
        return false;
    }
    c->sent_bytes += done;
    c->blocked = done < from->size || tls_is_blocked(c->tls);
    if (from == &c->out) {
        buffer_consume(&c->out, done);
    } else if (c->blocked) {
        buffer_append(&c->out, from->data + done, from->size - done);
    }
    return true;
}

static bool is_finished(const struct client_connection *c)
{
    if (c->blocked || c->out.size > 0) {
        return false;
    }
    switch (c->protocol) {
    case PROTOCOL_HTTP2:
        return http2_is_over(c->http2) || (c->draining && http2_stream_count(c->http2) == 0);
    case PROTOCOL_HTTP1:
        return http1_is_over(c->http1) || (c->draining && !http1_is_busy(c->http1) && !http1_is_partial(c->http1));
    case PROTOCOL_UNKNOWN:
        break;
    }
    return c->draining;
}

static void flush_one(struct client_connection *c, uint64_t now_us)
{
    struct buffer *scratch = &c->shared->scratch;
    size_t room = c->shared->waiting_bytes < c->shared->waiting_bytes_max ? CONNECTION_OUTPUT_BYTES
                                                                          : CONNECTION_OUTPUT_LEAST_BYTES;
    bool more = c->shared->away == NULL || !send_away_holds(c);
    if ((c->out.size > 0 || tls_is_blocked(c->tls)) && !write_some(c, &c->out)) {
        connection_close(c);
        return;
    }
    for (size_t round = 0; more && !c->blocked && c->http2 != NULL; round++) {
        if (round == CONNECTION_ROUNDS_MAX) {
            /* Serve the other connections first. The socket is writable, so this one is called again. */
            connection_touch(c);
            break;
        }
        scratch->size = 0;
        more = http2_take(c->http2, scratch, room);
        if (scratch->size > 0 && !write_some(c, scratch)) {
            connection_close(c);
            return;
        }
    }
    let_go(c, c->out.size);
    count_waiting(c);
    if (c->drain_wanted && c->out.size <= c->drain_mark) {
        c->drain_wanted = false;
        c->shared->drained(c->shared->owner, c);
    }
    if (c->http1 != NULL && !c->lingering) {
        connection_go_on(c, now_us); /* requests that waited for this answer to be sent */
    }
    if (c->out.size == 0 && c->out.capacity > CONNECTION_KEEP_BYTES) {
        buffer_free(&c->out);
    }
    if (!c->dirty && !c->lingering && is_finished(c)) {
        tls_end(c->tls, c->fd);
        if (c->input_ended || (c->draining && c->protocol == PROTOCOL_UNKNOWN)) {
            connection_close(c);
            return;
        }
        bool is_shed = c->shared->away != NULL && c->http2 != NULL;
        uint64_t linger_us = is_shed ? CONNECTION_LINGER_DEGRADED_US : CONNECTION_LINGER_US;
        linger(c, now_us + (c->draining ? CONNECTION_DRAINED_US : linger_us));
    }
    update_stall(c, now_us);
    watch(c);
}

void connections_part(struct connection_shared *shared, uint64_t now_us)
{
    ASSERT(shared->parting_count == 0);
    for (struct client_connection *c = LIST_FIRST(&shared->all); c != NULL; c = LIST_NEXT(c, link)) {
        bool in_use = now_us - c->heard_us < CONNECTION_PARTING_US && !c->web_long_lived && !c->lingering;
        c->parting = in_use && c->protocol != PROTOCOL_HTTP2 && !c->metrics_port;
        shared->parting_count += c->parting;
    }
}

void connections_close_revoked(struct connection_shared *shared, uint64_t now_us)
{
    struct client_connection *next = NULL;
    for (struct client_connection *c = LIST_FIRST(&shared->all); c != NULL; c = next) {
        next = LIST_NEXT(c, link);
        if (tls_must_end(c->tls, &shared->certificates.ports[TLS_CLIENT_PORT])) {
            if (!tls_in_handshake(c->tls)) {
                log_refusal(c, "client closed", "its certificate is revoked", now_us);
            }
            connection_close(c);
        }
    }
}

void connections_add_metrics(const struct connection_shared *shared, struct metrics_tls *sum, uint64_t now_us)
{
    certificates_describe(&shared->certificates, now_us, &sum->certificates);
    sum->full_handshakes += shared->tls_counts.full_handshakes;
    sum->resumed_handshakes += shared->tls_counts.resumed_handshakes;
    sum->failed_handshakes += shared->tls_counts.failed_handshakes;
    sum->plain_connections += shared->tls_counts.plain_connections;
}

void connections_flush(struct connection_shared *shared, uint64_t now_us)
{
    struct client_connection *dirty = shared->dirty;
    shared->dirty = NULL; /* connections that are touched from here on wait for the next round */
    while (dirty != NULL) {
        struct client_connection *c = dirty;
        dirty = c->next_dirty;
        c->next_dirty = NULL;
        c->dirty = false;
        if (c->fd >= 0) {
            flush_one(c, now_us);
        }
    }
    if (shared->dirty != NULL) {
        return; /* a closed connection may still be in that list */
    }
    for (struct client_connection *c; (c = LIST_FIRST(&shared->dead)) != NULL;) {
        LIST_REMOVE(c, link);
        ASSERT(c->charged_bytes == 0);
        party_drop(&shared->parties, c->party);
        party_drop(&shared->parties, c->address);
        tls_free(&c->tls);
        mem_free(c);
    }
}

bool connection_fits_memory(const struct client_connection *c)
{
    struct connection_shared *shared = c->shared;
    if (spare_memory_take_connection(&shared->spare, c->address->connections)) {
        shared->count_with_memory = shared->count;
        return true;
    }
    bool may_be_probe = c->address->connections <= SPARE_PROBE_CONNECTIONS;
    return shared->count <= (may_be_probe ? shared->count_with_memory : 0) + SPARE_CONNECTIONS_ALWAYS_ALLOWED;
}

void connection_turn_away(struct client_connection *c, const char *reason, uint64_t now_us)
{
    log_refusal(c, "connections are refused", reason, now_us);
    connection_close(c);
}

bool connection_has_hung_up(const struct client_connection *c)
{
    struct pollfd socket = {.fd = c->fd, .events = POLLRDHUP};
    return c->http1 != NULL && poll(&socket, 1, 0) > 0;
}

void connection_drain(struct client_connection *c)
{
    if (c->draining || c->fd < 0) {
        return;
    }
    send_away_release(c);
    c->draining = true;
    if (c->http2 != NULL) {
        http2_go_away(c->http2, HTTP2_NO_ERROR);
    }
    connection_touch(c);
}
