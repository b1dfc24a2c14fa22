/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_outbound.c: the connection that this node dials: resolve the name, connect, greet, send. After a failure it
 * starts again, after a pause that grows and is partly random. Raft messages are written once for each batch. peer.h
 * has the state and the invariants.
 */
#include "peer.h"

#include "resolver_events.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define RESOLVE_TIMEOUT_US    (5000 * PEER_US_PER_MS)
#define RESOLVE_KNOWN_US      (1000 * PEER_US_PER_MS) /* if an address is known from an earlier connection */
#define NO_ANSWER             "name servers do not answer"
#define RESOLVE_TRY_MS        1000
#define RESOLVE_TRIES         2
#define PEER_WRITE_BYTES      ((size_t)1 << 20) /* in one write */
#define PEER_WRITES_PER_FLUSH 8
#define OUT_KEEP_BYTES        ((size_t)4 << 20) /* capacity kept by an empty output buffer */
#define REASON_MAX            (PEER_SENTENCE_MAX + 64)
/* After so many unanswered TLS handshakes in a row, the peer probably has no TLS. */
#define UNANSWERED_WITHOUT_TLS 3U

static const bool legal_moves[OUT_STATES][OUT_STATES] = {
    [OUT_WAITING] = {[OUT_RESOLVING] = true, [OUT_STOPPED] = true},
    [OUT_RESOLVING] = {[OUT_CONNECTING] = true, [OUT_WAITING] = true, [OUT_STOPPED] = true},
    [OUT_CONNECTING] = {[OUT_CONNECTING] = true, [OUT_GREETING] = true, [OUT_WAITING] = true, [OUT_STOPPED] = true},
    [OUT_GREETING] = {[OUT_UP] = true, [OUT_WAITING] = true, [OUT_STOPPED] = true},
    [OUT_UP] = {[OUT_WAITING] = true, [OUT_STOPPED] = true},
};

static void outbound_fail(struct peer *p, uint64_t now_us, const char *format, ...) PRINTF_LIKE(3, 4);

static void outbound_move(struct peer *p, enum outbound_state to)
{
    ASSERT(legal_moves[p->out.state][to]);
    p->out.state = to;
}

/* ---- closing ------------------------------------------------------------------------------------ */

static size_t unsent_bytes(const struct outbound *out)
{
    return out->unsent.size - out->unsent_start;
}

static void outbound_release(struct peer *p)
{
    struct outbound *out = &p->out;
    resolve_cancel(out->resolver);
    if (out->fd >= 0) {
        actor_unwatch(actor_self(), out->fd);
        (void)close(out->fd);
        out->fd = -1;
    }
    peer_decoder_free(&out->decoder);
    tls_free(&out->tls);
    buffer_free(&out->unsent);
    out->unsent_start = 0;
    out->blocked = false;
    peer_callers_disconnected(&p->callers);
    memset(&out->hello, 0, sizeof(out->hello));
}

static void report_down(struct peer *p)
{
    struct raft_peer_down *m = MSG_NEW(struct raft_peer_down, RAFT_PEER_DOWN, NULL);
    m->peer_index = p->settings.peer_index;
    m->member_id = p->out.hello.member_id;
    ACTOR_SEND(p->raft, m);
}

/* Has the connection been up for long enough to call it stable? */
static bool is_stable(const struct peer *p, uint64_t now_us)
{
    return p->out.state == OUT_UP && now_us - p->out.up_since_us >= p->backoff_max_us;
}

/* Half of the pause is random, so that nodes that lost their connections together do not dial together. */
static void outbound_retry_later(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    if (is_stable(p, now_us)) {
        out->backoff_us = PEER_BACKOFF_MIN_US;
    }
    if (out->state == OUT_UP) {
        out->flapping = !is_stable(p, now_us);
        report_down(p);
    } else {
        out->failed_count++;
    }
    bool timed_out = out->state == OUT_GREETING && now_us >= out->deadline_us;
    peer_report_dial(p, (struct raft_rival){.unanswered = timed_out, .timed_out = timed_out});
    outbound_release(p);
    outbound_move(p, OUT_WAITING);
    uint64_t half = out->backoff_us / 2;
    out->deadline_us = now_us + half + random_below(&p->random, half + 1);
    uint64_t doubled = out->backoff_us * 2;
    out->backoff_us = MIN(doubled, p->backoff_max_us);
}

static void outbound_fail(struct peer *p, uint64_t now_us, const char *format, ...)
{
    char reason[REASON_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason, sizeof(reason), format, arguments); /* may be cut */
    va_end(arguments);
    p->lost_count += p->out.state == OUT_UP;
    if (peer_is_news(&p->out.logged, reason)) {
        bool was_up = p->out.state == OUT_UP;
        log_event(LOG_WARNING, was_up ? "peer connection lost" : "peer unreachable", "peer=%s address=%s reason=\"%s\"",
                  p->settings.name, p->settings.address, reason);
    }
    outbound_retry_later(p, now_us);
}

/* The peer has refused this node. */
static void outbound_refused(struct peer *p, uint64_t now_us, const struct peer_refusal *why)
{
    if (peer_refusal_is_news(p, &p->out.logged, why)) {
        log_event(peer_refusal_level(why), "refused by peer", "peer=%s address=%s error=\"%s\" reason=\"%s\"",
                  p->settings.name, p->settings.address, err_text(why->error), why->sentence);
    }
    p->rejected_as_clone = p->rejected_as_clone || why->is_clone;
    peer_report_refused(p, why);
    peer_report_dial(p, (struct raft_rival){.rival = why->rival, .is_empty = why->is_empty, .as_clone = why->is_clone});
    outbound_retry_later(p, now_us);
    bool is_from_other_node = why->error == ERR_ADDRESS || why->error == ERR_CLUSTER_MISMATCH;
    if (!is_from_other_node) {
        peer_waiting_reached(p);
    }
}

/* Refuse the peer. */
static void outbound_refuse(struct peer *p, uint64_t now_us, const struct peer_refusal *why)
{
    peer_say_refused(p->out.tls, p->out.fd, &p->out.unsent, p->out.unsent_start, why);
    p->out.unsent_start = 0;
    if (peer_refusal_is_news(p, &p->out.logged, why)) {
        log_event(peer_refusal_level(why), "peer refused", "peer=%s address=%s error=\"%s\" reason=\"%s\"",
                  p->settings.name, p->settings.address, err_text(why->error), why->sentence);
    }
    outbound_retry_later(p, now_us);
}

/* ---- writing ------------------------------------------------------------------------------------ */

static void outbound_watch(struct peer *p, bool writing)
{
    actor_rewatch(actor_self(), p->out.fd, writing ? EPOLLIN | EPOLLOUT : EPOLLIN, &p->out);
    p->out.blocked = writing;
}

/* Write what the socket takes. An error closes the connection. */
static void outbound_write(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    bool progress = false;
    for (int i = 0; i < PEER_WRITES_PER_FLUSH && (unsent_bytes(out) > 0 || tls_is_blocked(out->tls)); i++) {
        size_t offered = unsent_bytes(out);
        if (offered > PEER_WRITE_BYTES) {
            offered = PEER_WRITE_BYTES;
        }
        size_t done = 0;
        const uint8_t *data = offered > 0 ? out->unsent.data + out->unsent_start : NULL;
        if (tls_write(out->tls, out->fd, data, offered, &done) != OK) {
            outbound_fail(p, now_us, "%s", errno_text(errno));
            return;
        }
        out->unsent_start += done;
        p->sent_bytes += done;
        progress = progress || done > 0;
        if (done < offered || tls_is_blocked(out->tls)) {
            break; /* the socket is full */
        }
    }
    if (unsent_bytes(out) == 0 && !tls_is_blocked(out->tls)) {
        out->unsent.size = 0;
        out->unsent_start = 0;
        if (out->unsent.capacity > OUT_KEEP_BYTES) {
            buffer_free(&out->unsent);
        }
        if (out->blocked) {
            outbound_watch(p, false);
        }
        return;
    }
    if (out->unsent_start > out->unsent.size / 2) { /* moves fewer bytes than were sent */
        buffer_consume(&out->unsent, out->unsent_start);
        out->unsent_start = 0;
    }
    if (progress || !out->blocked) {
        out->stall_deadline_us = now_us + p->stall_us;
    }
    if (!out->blocked) {
        outbound_watch(p, true);
    }
}

static void outbound_announce(struct peer *p, enum peer_frame_type type)
{
    if (type == PEER_FRAME_HELLO) {
        p->out.call_id = random_id(); /* lint-allow: a memory snapshot shares p->random with its original */
        peer_waiting_vouch(p);
    }
    struct peer_greeting greeting = peer_own_greeting(p);
    greeting.hello.to_seed = p->settings.name[0] == '\0';
    greeting.hello.call_id = p->out.call_id;
    greeting.hello.rejected_as_clone = p->rejected_as_clone;
    peer_greeting_encode(type, &greeting, &p->out.unsent);
    p->out.announced = p->own;
}

static bool hello_equal(const struct peer_hello *a, const struct peer_hello *b)
{
    return a->member_id == b->member_id && a->cluster_id == b->cluster_id && a->boot_id == b->boot_id &&
           a->boot_number == b->boot_number && a->list_digest == b->list_digest && a->empty == b->empty &&
           a->unjoinable == b->unjoinable && a->bootstrap == b->bootstrap && a->answer_number == b->answer_number &&
           strcmp(a->peer, b->peer) == 0 && strcmp(a->client, b->client) == 0 && strcmp(a->cluster, b->cluster) == 0 &&
           strcmp(a->name, b->name) == 0;
}

static void outbound_announce_news(struct peer *p)
{
    if (p->out.state == OUT_UP && !hello_equal(&p->own, &p->out.announced)) {
        outbound_announce(p, PEER_FRAME_HELLO_UPDATE);
    }
}

void peer_outbound_send(struct peer *p, const struct peer_send *m, uint64_t now_us)
{
    struct outbound *out = &p->out;
    if (out->state != OUT_UP) {
        p->dropped_count++;
        return;
    }
    size_t begin = peer_frame_begin(&out->unsent, PEER_FRAME_MESSAGE, m->group);
    if (m->message.type == RAFT_PING) {
        struct raft_message ping = m->message;
        ping.total_bytes = p->sent_bytes;
        raft_message_encode(&ping, &out->unsent);
    } else {
        raft_message_encode(&m->message, &out->unsent);
    }
    if (peer_frame_end(&out->unsent, begin) != OK) {
        p->dropped_count++;
        if (peer_is_news(&out->logged, "message too large")) { /* the core sends it again */
            log_event(LOG_ERROR, "message too large for a peer frame; dropped", "peer=%s limit_bytes=%zu",
                      p->settings.name, PEER_FRAME_BYTES_MAX);
        }
        return;
    }
    if (unsent_bytes(out) > p->settings.window_bytes + PEER_UNSENT_BYTES_MAX) {
        outbound_fail(p, now_us, "the peer takes messages too slowly");
    }
}

static void measure(struct peer *p)
{
    uint64_t round_trip_us = 0;
    if (socket_round_trip_us(p->out.fd, &round_trip_us)) {
        histogram_add(&p->round_trip_us, round_trip_us, HISTOGRAM_TIMES);
    }
}

/* ---- dialling ----------------------------------------------------------------------------------- */

/* Connect to the next address. `reason`: why the last one did not work. */
static void dial_next(struct peer *p, uint64_t now_us, const char *reason)
{
    struct outbound *out = &p->out;
    while (out->found_next < out->found.count) {
        const struct socket_address *address = &out->found.addresses[out->found_next++];
        int fd = -1;
        if (socket_connect_start(address, &fd) == OK) {
            out->fd = fd;
            actor_watch(actor_self(), fd, EPOLLOUT, out);
            outbound_move(p, OUT_CONNECTING);
            out->deadline_us = now_us + p->dial_timeout_us;
            return;
        }
        reason = errno_text(errno);
    }
    out->tls_unanswered = false; /* the peer is down, and may return with TLS */
    out->unanswered_count = 0;
    outbound_fail(p, now_us, "%s", reason);
}

/* ---- names -------------------------------------------------------------------------------------- */

static void dial_found(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    peer_lookup_done(p);
    out->found_next = 0;
    if (strcmp(out->dialled, p->settings.address) == 0) {
        out->address_tried_us = now_us;
    }
    dial_next(p, now_us, out->found.error != OK ? out->found.reason : "no address");
}

static void dial_resolved(struct peer *p, uint64_t now_us)
{
    if (p->out.state == OUT_RESOLVING && resolve_take(p->out.resolver, &p->out.found)) {
        dial_found(p, now_us);
    }
}

/* The name servers take too long. */
static void dial_unresolved(struct peer *p, uint64_t now_us)
{
    resolve_cancel(p->out.resolver);
    p->out.found = (struct resolve_answer){.error = ERR_ADDRESS, .reason = NO_ANSWER};
    dial_found(p, now_us);
}

static void name_checked(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    if (out->state == OUT_UP && resolve_take(out->resolver, &out->found) && !peer_lookup_confirms(p)) {
        outbound_fail(p, now_us, "its name has another address now");
    }
}

void peer_outbound_check_name(struct peer *p, uint64_t now_us)
{
    ASSERT(p->out.state == OUT_UP);
    resolve_cancel(p->out.resolver);
    bool started = peer_lookup_start(p, p->out.dialled);
    ASSERT(started); /* it has been dialled */
    name_checked(p, now_us);
}

/* If the peer has been silent on its connection, resolve its name again: it may have moved. */
static void check_silence(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    bool silent = p->received_bytes == out->look_received_bytes;
    out->look_at_us = now_us + PEER_LOOK_US;
    out->look_received_bytes = p->received_bytes;
    if (silent) {
        peer_outbound_check_name(p, now_us);
    }
}

static void dial(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    outbound_move(p, OUT_RESOLVING);
    const char *addresses[PEER_ADDRESSES_MAX];
    size_t count = peer_lookup_addresses(p, addresses);
    if (!peer_lookup_start(p, addresses[out->turn++ % count])) {
        outbound_fail(p, now_us, "not a host:port address");
        return;
    }
    bool known = strcmp(out->last_good_target, out->dialled) == 0;
    out->deadline_us = now_us + (known ? RESOLVE_KNOWN_US : RESOLVE_TIMEOUT_US);
    dial_resolved(p, now_us); /* addresses and names in /etc/hosts are resolved at once */
}

/* This address does not answer: try the next one. */
static void dial_address_failed(struct peer *p, uint64_t now_us, const char *reason)
{
    actor_unwatch(actor_self(), p->out.fd);
    (void)close(p->out.fd);
    p->out.fd = -1;
    dial_next(p, now_us, reason);
}

static void dial_connected(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    int error_number = 0;
    switch (socket_connect_finish(out->fd, &error_number)) {
    case SOCKET_CONNECTING:
        return;
    case SOCKET_REFUSED:
        dial_address_failed(p, now_us, errno_text(error_number));
        return;
    case SOCKET_CONNECTED:
        break;
    }
    socket_tune_peer(out->fd, (uint32_t)(p->stall_us / PEER_US_PER_MS));
    peer_decoder_init(&out->decoder, PEER_HELLO_FRAME_BYTES_MAX);
    outbound_move(p, OUT_GREETING);
    peer_report_dial(p, (struct raft_rival){.unanswered = true});
    out->deadline_us = now_us + out->handshake_us;
    outbound_watch(p, false);
    if (peer_handshake_dials_tls(p->settings.tls_mode, out->tls_unanswered)) {
        out->tls = tls_connect(&p->tls, NULL);
    } else {
        outbound_announce(p, PEER_FRAME_HELLO);
    }
    out->tls_unanswered = false;
    outbound_write(p, now_us);
}

/* ---- reading ------------------------------------------------------------------------------------ */

static void log_connected(struct peer *p)
{
    char remote[SOCKET_ADDRESS_TEXT_MAX + 1];
    socket_remote_text(p->out.fd, remote, sizeof(remote));
    log_event(LOG_NOTICE, "connected to peer", "peer=%s remote=%s member_id=%016" PRIx64 " tls=%s", p->settings.name,
              remote, p->out.hello.member_id, p->out.tls != NULL ? "yes" : "no");
    p->out.flapping = false;
    p->out.logged = 0;
}

/* The process at the peer's address outranks one with another id that is still connected from elsewhere. */
static bool displaces_inbound(const struct peer *p, const struct peer_hello *hello)
{
    return p->in.fd >= 0 && peer_lookup_is_at_address(p) && hello->cluster_id == p->own.cluster_id &&
           strcmp(hello->name, p->in.hello.name) == 0 && hello->member_id != p->in.hello.member_id;
}

static void outbound_welcome(struct peer *p, const struct peer_greeting *greeting, uint64_t now_us)
{
    struct outbound *out = &p->out;
    struct peer_refusal why;
    if (!peer_lookup_allows(p, &greeting->hello)) {
        outbound_fail(p, now_us, "it answers at %s, which is not its peer address", out->dialled);
        return;
    }
    if (!peer_certificate_names(out->tls, &p->settings.rules, p->configuration, p->own.name, greeting->hello.name,
                                greeting->hello.peer, &why)) {
        outbound_refuse(p, now_us, &why);
        return;
    }
    if (displaces_inbound(p, &greeting->hello)) {
        peer_inbound_close(p, "another process answers at the peer's address");
    }
    if (!peer_judge(p, greeting, &why) || peer_note(p, &greeting->hello, &why) == PEER_OLDER) {
        outbound_refuse(p, now_us, &why);
        return;
    }
    peer_inbound_heard(p, &greeting->hello);
    out->hello = greeting->hello;
    out->up_since_us = now_us;
    out->was_at_address = peer_lookup_is_members_address(p, out->hello.member_id);
    out->handshake_us = p->dial_timeout_us;
    outbound_move(p, OUT_UP);
    measure(p);
    out->look_at_us = now_us + PEER_LOOK_US;
    out->look_received_bytes = p->received_bytes;
    out->turn = 0;
    peer_callers_answered(&p->callers, &out->hello, now_us);
    if (socket_remote_address(out->fd, &out->last_good)) {
        memcpy(out->last_good_target, out->dialled, sizeof(out->last_good_target));
    }
    if (!out->flapping && !p->rejected_as_clone) {
        log_connected(p);
    }
    peer_report_up(p);
    outbound_announce_news(p); /* changes since HELLO was sent */
}

static void outbound_frame(struct peer *p, const struct peer_frame *frame, uint64_t now_us)
{
    enum err error = ERR_PROTOCOL;
    if (frame->type == PEER_FRAME_REFUSED) {
        struct peer_refusal why;
        error = peer_refusal_decode(frame->body, &why);
        if (error == OK) {
            outbound_refused(p, now_us, &why);
            return;
        }
    } else if (frame->type == PEER_FRAME_WELCOME && p->out.state == OUT_GREETING) {
        struct peer_greeting greeting;
        error = peer_greeting_decode(frame->body, &greeting);
        if (error == OK) {
            outbound_welcome(p, &greeting, now_us);
            return;
        }
    } else if (frame->type == PEER_FRAME_VOUCH && p->out.state == OUT_UP) {
        uint64_t call_id = 0;
        error = peer_vouch_decode(frame->body, &call_id);
        if (error == OK) {
            peer_callers_vouched(&p->callers, call_id, now_us);
            return;
        }
    }
    outbound_fail(p, now_us, "%s", err_text(error));
}

/* The TLS handshake is complete. The name of a node that is known only by its address is checked with its WELCOME. */
static void outbound_secured(struct peer *p, uint64_t now_us)
{
    struct peer_refusal why;
    if (p->settings.name[0] != '\0' &&
        !peer_certificate_names(p->out.tls, &p->settings.rules, p->configuration, p->own.name, p->settings.name,
                                p->settings.address, &why)) {
        outbound_refuse(p, now_us, &why);
        return;
    }
    p->out.deadline_us = now_us + p->out.handshake_us;
    outbound_announce(p, PEER_FRAME_HELLO);
    outbound_write(p, now_us);
}

/* The peer has closed the connection without a byte of TLS. A node that is killed or starts again does that once. A
 * node without TLS does it each time. */
static void outbound_unanswered(struct peer *p, uint64_t now_us)
{
    p->out.tls_unanswered = true;
    p->out.unanswered_count = MIN(p->out.unanswered_count + 1, UNANSWERED_WITHOUT_TLS);
    if (peer_handshake_dials_tls(p->settings.tls_mode, true)) {
        outbound_fail(p, now_us, "%s",
                      p->out.unanswered_count < UNANSWERED_WITHOUT_TLS
                          ? "the peer has closed the connection during the TLS handshake"
                          : "this node requires TLS, but the peer does not answer with TLS; if it runs, "
                            "set up peer_tls there");
        return;
    }
    outbound_release(p);
    outbound_move(p, OUT_WAITING);
    p->out.deadline_us = now_us + PEER_BACKOFF_MIN_US / 2;
    p->out.turn--; /* the same address again */
}

/* The peer sends only answers to handshakes here, so one read is enough. */
static void outbound_read(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    size_t came = 0;
    size_t size = out->tls != NULL ? TLS_READ_BYTES : PEER_HELLO_FRAME_BYTES_MAX;
    bool in_handshake = tls_in_handshake(out->tls);
    enum err error = tls_read(out->tls, out->fd, peer_decoder_room(&out->decoder, size), size, &came);
    const char *reason = error == OK ? NULL : peer_closed_reason(out->tls);
    peer_decoder_fed(&out->decoder, size, came);
    if (error != OK && in_handshake && !tls_was_answered(out->tls)) {
        outbound_unanswered(p, now_us);
        return;
    }
    if (in_handshake && tls_was_answered(out->tls)) {
        out->unanswered_count = 0;
    }
    if (error != OK) {
        outbound_fail(p, now_us, "%s", reason);
        return;
    }
    if (in_handshake && !tls_in_handshake(out->tls)) {
        outbound_secured(p, now_us);
    } else if (tls_is_blocked(out->tls)) {
        outbound_write(p, now_us);
    }
    /* The loop ends, because each pass takes a frame from a limited input, or closes the connection. */
    while (out->fd >= 0) {
        struct peer_frame frame;
        bool have = false;
        error = peer_decoder_next(&out->decoder, &frame, &have);
        if (error != OK) {
            outbound_fail(p, now_us, "%s", err_text(error));
            return;
        }
        if (!have) {
            return;
        }
        outbound_frame(p, &frame, now_us);
    }
}

/* ---- what the actor calls ----------------------------------------------------------------------- */

void peer_outbound_init(struct peer *p)
{
    struct resolve_settings resolve = {.watch = resolver_events_watch,
                                       .context = &p->out.resolver,
                                       .timeout_ms = RESOLVE_TRY_MS,
                                       .tries = RESOLVE_TRIES,
                                       .servers = p->settings.name_servers};
    p->out.state = OUT_WAITING;
    p->out.fd = -1;
    p->out.backoff_us = PEER_BACKOFF_MIN_US;
    p->out.handshake_us = p->dial_timeout_us;
    p->out.resolver = resolve_create(&resolve);
}

void peer_outbound_ready(struct peer *p, int fd, const void *tag, uint32_t events, uint64_t now_us)
{
    struct outbound *out = &p->out;
    bool readable = (events & ~(uint32_t)EPOLLOUT) != 0; /* reading reports an error, too */
    bool writable = (events & EPOLLOUT) != 0;
    if (tag == &out->resolver) {
        resolver_events_ready(out->resolver, fd, events);
        dial_resolved(p, now_us);
        name_checked(p, now_us);
        return;
    }
    ASSERT(tag == out);
    if (out->state == OUT_CONNECTING) {
        dial_connected(p, now_us);
        return;
    }
    if (readable) {
        outbound_read(p, now_us);
    }
    if (writable && out->fd == fd) {
        outbound_write(p, now_us);
    }
}

void peer_outbound_expired(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    bool due = out->deadline_us <= now_us;
    switch (out->state) {
    case OUT_WAITING:
        if (due) {
            dial(p, now_us);
        }
        return;
    case OUT_RESOLVING:
        resolve_tick(out->resolver);
        dial_resolved(p, now_us);
        if (due && out->state == OUT_RESOLVING) {
            dial_unresolved(p, now_us);
        }
        return;
    case OUT_CONNECTING:
        if (due) {
            dial_address_failed(p, now_us, "connecting timed out");
        }
        return;
    case OUT_GREETING:
        if (due) {
            uint64_t longer_us = MIN(2 * out->handshake_us, PEER_HANDSHAKE_STEP_MAX_US);
            out->handshake_us = MAX(longer_us, p->dial_timeout_us);
            outbound_fail(p, now_us, "the peer does not answer the handshake");
        }
        return;
    case OUT_UP:
        if (out->blocked && out->stall_deadline_us <= now_us) {
            outbound_fail(p, now_us, "the peer takes no data");
            return;
        }
        if (out->flapping && is_stable(p, now_us)) {
            out->flapping = false;
            if (!p->rejected_as_clone) {
                log_connected(p);
            }
        }
        if (out->look_at_us <= now_us) {
            measure(p);
            check_silence(p, now_us);
        }
        resolve_tick(out->resolver);
        name_checked(p, now_us);
        return;
    case OUT_STOPPED:
        return;
    }
}

uint64_t peer_outbound_deadline_us(struct peer *p, uint64_t now_us)
{
    const struct outbound *out = &p->out;
    uint64_t at_us = UINT64_MAX;
    if (p->settings.tls_mode != TLS_OFF && p->tls.ssl == NULL) {
        return UINT64_MAX; /* the first dial waits for PEER_CERTIFICATES */
    }
    switch (out->state) {
    case OUT_RESOLVING: {
        uint64_t wait_us = resolve_wait_us(out->resolver);
        at_us = wait_us == UINT64_MAX ? UINT64_MAX : now_us + wait_us;
        return MIN(at_us, out->deadline_us);
    }
    case OUT_WAITING:
    case OUT_CONNECTING:
    case OUT_GREETING:
        return out->deadline_us;
    case OUT_UP: {
        uint64_t wait_us = resolve_wait_us(out->resolver);
        at_us = wait_us == UINT64_MAX ? out->look_at_us : MIN(out->look_at_us, now_us + wait_us);
        if (out->blocked) {
            at_us = MIN(at_us, out->stall_deadline_us);
        }
        if (out->flapping) {
            at_us = MIN(at_us, out->up_since_us + p->backoff_max_us);
        }
        return at_us;
    }
    case OUT_STOPPED:
        break;
    }
    return UINT64_MAX;
}

void peer_outbound_flush(struct peer *p, uint64_t now_us)
{
    if (p->out.state == OUT_UP && !p->out.blocked && unsent_bytes(&p->out) > 0) {
        outbound_write(p, now_us);
    }
}

void peer_outbound_identity(struct peer *p, uint64_t now_us)
{
    struct peer_refusal why;
    struct peer_greeting greeting = {
        .version_min = PEER_VERSION_MIN, .version_max = PEER_VERSION_MAX, .hello = p->out.hello};
    memcpy(greeting.target, p->own.name, sizeof(greeting.target));
    outbound_announce_news(p);
    /* The peer may have been removed from the members. */
    if (p->out.state == OUT_UP && !peer_judge(p, &greeting, &why)) {
        outbound_refuse(p, now_us, &why);
    }
}

void peer_outbound_retarget(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    peer_outbound_flush(p, now_us); /* send the last target what still waits */
    if (out->state == OUT_UP) {
        report_down(p);
    }
    peer_report_dial(p, (struct raft_rival){.unanswered = false});
    if (out->state != OUT_WAITING) {
        outbound_release(p);
        outbound_move(p, OUT_WAITING);
    }
    out->logged = p->in.logged = 0;
    out->flapping = false;
    out->turn = 0;
    out->last_good_target[0] = '\0';
    out->names_logged = 0;
    out->called_boot_id = 0;
    out->handshake_us = p->dial_timeout_us;
    out->backoff_us = PEER_BACKOFF_MIN_US;
    out->deadline_us = p->settings.address[0] != '\0' ? now_us : UINT64_MAX;
}

/*
 * A new start of the peer has dialled. A long handshake may be waiting for the last start, which has hung. This happens
 * only once for each start: otherwise two slow nodes would end each other's handshakes for ever.
 */
static void forget_slowness(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    if (out->state == OUT_GREETING && out->handshake_us > p->dial_timeout_us) {
        outbound_fail(p, now_us, "a new start of the peer has dialled");
    }
    out->handshake_us = p->dial_timeout_us;
}

void peer_outbound_hurry(struct peer *p, uint64_t boot_id, uint64_t now_us)
{
    if (p->out.called_boot_id != boot_id) {
        p->out.called_boot_id = boot_id;
        forget_slowness(p, now_us);
    }
    uint64_t soon_us = now_us + PEER_BACKOFF_MIN_US / 2;
    if (p->out.state == OUT_WAITING && p->settings.address[0] != '\0' && p->out.deadline_us > soon_us) {
        p->out.deadline_us = soon_us;
    }
}

void peer_outbound_probe(struct peer *p)
{
    if (p->out.state == OUT_UP) {
        outbound_announce(p, PEER_FRAME_HELLO_UPDATE);
    }
}

void peer_outbound_redial(struct peer *p, const char *reason, uint64_t now_us)
{
    ASSERT(p->out.state == OUT_UP);
    p->out.backoff_us = PEER_BACKOFF_MIN_US;
    outbound_fail(p, now_us, "%s", reason);
}

void peer_outbound_check_address(struct peer *p, uint64_t now_us)
{
    struct outbound *out = &p->out;
    if (out->state != OUT_UP || out->was_at_address) {
        return;
    }
    out->was_at_address = peer_lookup_is_members_address(p, out->hello.member_id);
    if (!out->was_at_address && !peer_lookup_allows(p, &out->hello)) {
        peer_inbound_close(p, "the member has another peer address");
        peer_outbound_redial(p, "the member has another peer address", now_us);
    }
}

void peer_outbound_confirmed(struct peer *p)
{
    bool was_rejected = p->rejected_as_clone;
    p->rejected_as_clone = false;
    if (was_rejected && p->out.state == OUT_UP) {
        log_connected(p);
        peer_report_up(p);
    }
}

void peer_outbound_heard(struct peer *p, const struct peer_hello *hello, enum peer_finding finding, uint64_t now_us)
{
    if (p->out.state != OUT_UP) {
        return;
    }
    if (p->out.hello.boot_id != hello->boot_id) {
        peer_outbound_redial(p, "the peer has restarted", now_us);
    } else if (finding == PEER_NEWS) {
        peer_report_up(p);
    }
}

void peer_outbound_certificates(struct peer *p, uint64_t now_us)
{
    if (tls_must_end(p->out.tls, &p->tls)) {
        outbound_fail(p, now_us,
                      tls_in_handshake(p->out.tls) ? "the certificate files have changed"
                                                   : "its certificate is revoked");
    }
}

void peer_outbound_stop(struct peer *p, uint64_t now_us)
{
    peer_outbound_flush(p, now_us);
    outbound_release(p);
    outbound_move(p, OUT_STOPPED);
}
