/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_inbound.c: the connection that the peer dials, once peer_waiting.c has accepted it. It brings Raft messages,
 * which go to raft as RAFT_RECEIVED. This node writes nothing to it but VOUCH and a final REFUSED. peer.h has the state
 * and the invariants.
 */
#include "peer.h"

#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define PEER_READS_PER_READY 4

static void inbound_release(struct peer *p)
{
    if (p->in.fd >= 0) {
        actor_unwatch(actor_self(), p->in.fd);
        (void)close(p->in.fd);
        p->in.fd = -1;
    }
    peer_decoder_free(&p->in.decoder);
    tls_free(&p->in.tls);
    memset(&p->in.hello, 0, sizeof(p->in.hello));
    p->in.proven = false;
}

void peer_inbound_close(struct peer *p, const char *reason)
{
    if (p->in.fd >= 0 && peer_is_news(&p->in.logged, reason)) {
        log_event(LOG_NOTICE, "connection from peer closed", "peer=%s reason=\"%s\"", p->settings.name, reason);
    }
    inbound_release(p);
}

void peer_inbound_heard(struct peer *p, const struct peer_hello *hello)
{
    if (p->in.fd >= 0 && p->in.hello.boot_id != hello->boot_id) {
        peer_inbound_close(p, "the peer has restarted");
    }
}

/* Check a greeting that the peer has sent and tell the rest of the actor. False: the peer must be refused. */
static bool inbound_accept(struct peer *p, const struct peer_greeting *greeting, uint64_t now_us,
                           struct peer_refusal *why)
{
    if (!peer_judge(p, greeting, why)) {
        return false;
    }
    enum peer_finding finding = peer_note(p, &greeting->hello, why);
    if (finding == PEER_OLDER) {
        return false;
    }
    peer_inbound_heard(p, &greeting->hello);
    peer_outbound_heard(p, &greeting->hello, finding, now_us);
    return true;
}

static void log_refusal(struct peer *p, const char *event, const struct peer_refusal *why)
{
    if (peer_refusal_is_news(p, &p->in.logged, why)) {
        log_event(peer_refusal_level(why), event, "peer=%s error=\"%s\" reason=\"%s\"", p->settings.name,
                  err_text(why->error), why->sentence);
    }
}

/* Refuse the peer. */
static void inbound_refuse(struct peer *p, const struct peer_refusal *why)
{
    struct buffer nothing = {0};
    peer_say_refused(p->in.tls, p->in.fd, &nothing, 0, why);
    log_refusal(p, "peer refused", why);
    inbound_release(p);
}

static bool identity_kept(const struct peer *p, const struct peer_hello *hello)
{
    return hello->member_id == p->in.hello.member_id && hello->boot_id == p->in.hello.boot_id &&
           hello->boot_number == p->in.hello.boot_number && strcmp(hello->name, p->in.hello.name) == 0;
}

static enum err inbound_update(struct peer *p, struct view body, uint64_t now_us)
{
    struct peer_greeting greeting;
    struct peer_refusal why;
    enum err error = peer_greeting_decode(body, &greeting);
    if (error != OK) {
        return error;
    }
    if (!identity_kept(p, &greeting.hello)) {
        return ERR_PROTOCOL; /* a connection belongs to one start of one member */
    }
    if (!inbound_accept(p, &greeting, now_us, &why)) {
        inbound_refuse(p, &why);
        return OK;
    }
    p->in.hello = greeting.hello;
    peer_waiting_vouch(p); /* the update may be a probe */
    return OK;
}

static enum err inbound_message(struct peer *p, const struct peer_frame *frame)
{
    struct raft_received *m = MSG_NEW(struct raft_received, RAFT_RECEIVED, release_received);
    m->group = frame->group;
    enum err error = raft_message_decode(frame->body, &m->message);
    if (error == OK && m->message.from != p->in.hello.member_id) {
        error = ERR_PROTOCOL;
    }
    if (error != OK) {
        MSG_FREE(m);
        return error;
    }
    if (!p->in.proven) {
        /* The connection counts as working only after its first message. A peer that is refused after the handshake
         * dials again and again, and would otherwise fill the log. */
        p->in.proven = true;
        p->in.logged = 0;
        log_event(LOG_INFO, "receiving from peer", "peer=%s boot=%" PRIu64, p->settings.name, p->in.hello.boot_number);
    }
    peer_outbound_confirmed(p);
    size_t group = group_links_find(&p->groups, frame->group);
    if (group == SIZE_MAX) {
        MSG_FREE(m); /* this node does not run the group, or not yet; its messages are repeated */
        return OK;
    }
    ACTOR_SEND(p->groups.items[group].raft, m);
    return OK;
}

static enum err inbound_frame(struct peer *p, const struct peer_frame *frame, uint64_t now_us)
{
    switch (frame->type) {
    case PEER_FRAME_MESSAGE:
        return inbound_message(p, frame);
    case PEER_FRAME_HELLO_UPDATE:
        return inbound_update(p, frame->body, now_us);
    case PEER_FRAME_REFUSED: {
        struct peer_refusal why;
        enum err error = peer_refusal_decode(frame->body, &why);
        if (error == OK) {
            log_refusal(p, "refused by peer", &why);
            peer_report_refused(p, &why);
            inbound_release(p);
        }
        return error;
    }
    case PEER_FRAME_HELLO:
    case PEER_FRAME_WELCOME:
    case PEER_FRAME_VOUCH:
        break;
    }
    return ERR_PROTOCOL;
}

static void inbound_frames(struct peer *p, uint64_t now_us)
{
    /* The loop ends, because each pass takes a frame from the bytes of one read, or closes the connection. */
    while (p->in.fd >= 0) {
        struct peer_frame frame;
        bool have = false;
        enum err error = peer_decoder_next(&p->in.decoder, &frame, &have);
        if (error == OK && !have) {
            return;
        }
        if (error == OK) {
            error = inbound_frame(p, &frame, now_us);
        }
        if (error != OK) {
            peer_inbound_close(p, err_text(error));
        }
    }
}

void peer_inbound_ready(struct peer *p, uint64_t now_us)
{
    for (int i = 0; i < PEER_READS_PER_READY && p->in.fd >= 0; i++) {
        size_t came = 0;
        uint8_t *room = peer_decoder_room(&p->in.decoder, PEER_READ_BYTES);
        enum err error = tls_read(p->in.tls, p->in.fd, room, PEER_READ_BYTES, &came);
        const char *reason = error == OK ? NULL : peer_closed_reason(p->in.tls);
        peer_decoder_fed(&p->in.decoder, PEER_READ_BYTES, came);
        p->received_bytes += came;
        if (error != OK) {
            peer_inbound_close(p, reason);
            return;
        }
        peer_callers_heard(&p->callers, now_us);
        inbound_frames(p, now_us);
        if (came < PEER_READ_BYTES) {
            return;
        }
    }
}

struct peer_greeting peer_inbound_greeting(const struct peer *p, const struct peer_socket *m)
{
    struct peer_greeting greeting = {
        .version_min = (uint16_t)m->version, .version_max = (uint16_t)m->version, .hello = m->hello};
    memcpy(greeting.target, p->own.name, sizeof(greeting.target));
    return greeting;
}

void peer_inbound_refuse_socket(struct peer *p, const struct peer_socket *m, const struct peer_refusal *why)
{
    struct buffer nothing = {0};
    peer_say_refused(m->tls, m->fd, &nothing, 0, why);
    log_refusal(p, "peer refused", why);
}

void peer_inbound_take(struct peer *p, struct peer_socket *m, uint64_t now_us)
{
    const struct peer_greeting greeting = peer_inbound_greeting(p, m);
    struct peer_refusal why;
    /* The listener has checked the greeting, but this actor may know more. */
    if (!inbound_accept(p, &greeting, now_us, &why)) {
        peer_inbound_refuse_socket(p, m, &why);
        return; /* the message's release closes the socket */
    }
    inbound_release(p);
    p->in.fd = m->fd;
    m->fd = -1;
    p->in.tls = m->tls;
    m->tls = NULL;
    p->in.hello = m->hello;
    peer_callers_accepted(&p->callers, &m->hello, now_us);
    peer_outbound_confirmed(p);
    peer_decoder_init(&p->in.decoder, PEER_FRAME_BYTES_MAX);
    peer_decoder_feed(&p->in.decoder, view_of(m->early.data, m->early.size));
    actor_watch(actor_self(), p->in.fd, EPOLLIN, &p->in);
    inbound_frames(p, now_us);
}

void peer_inbound_identity(struct peer *p)
{
    struct peer_refusal why;
    struct peer_greeting greeting = {
        .version_min = PEER_VERSION_MIN, .version_max = PEER_VERSION_MAX, .hello = p->in.hello};
    memcpy(greeting.target, p->own.name, sizeof(greeting.target));
    if (p->in.fd >= 0 && !peer_judge(p, &greeting, &why)) {
        inbound_refuse(p, &why);
    }
}

void peer_inbound_stop(struct peer *p)
{
    peer_waiting_drop_all(p);
    inbound_release(p);
}
