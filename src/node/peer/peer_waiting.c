/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_waiting.c: holds the connections that arrive under the peer's name until net/peer_callers.h has decided whether
 * they come from the peer or from a clone. Nothing is read from them meanwhile, so a clone changes no state. peer.h has
 * the state and the invariants.
 */
#include "peer.h"

#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#define REVIEW_EVERY_US (50 * PEER_US_PER_MS)

_Static_assert(PEER_HOST_MAX >= SOCKET_ADDRESS_TEXT_MAX, "every host fits");

/* Ends the wait. The result moves to the calling function. */
static struct peer_socket *release(struct peer *p, size_t at)
{
    struct peer_socket *m = p->waiting[at];
    p->waiting[at] = NULL;
    peer_callers_remove(&p->callers, at);
    actor_unwatch(actor_self(), m->fd);
    return m;
}

static void drop(struct peer *p, size_t at)
{
    if (p->waiting[at] != NULL) {
        struct peer_socket *m = release(p, at);
        MSG_FREE(m);
    }
}

static void vouch_on(const struct peer *p, struct tls *tls, int fd)
{
    if (p->out.call_id == 0) {
        return;
    }
    struct buffer frame = {0};
    size_t done = 0;
    peer_vouch_encode(p->out.call_id, &frame);
    if (tls_write(tls, fd, frame.data, frame.size, &done) != OK || done < frame.size) {
        (void)shutdown(fd, SHUT_RDWR); /* the stream is broken; the socket's next event closes it */
    }
    buffer_free(&frame);
}

/* Callers get it too. Otherwise two nodes would each wait for the other to accept first. */
void peer_waiting_vouch(const struct peer *p)
{
    if (p->in.fd >= 0) {
        vouch_on(p, p->in.tls, p->in.fd);
    }
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        if (p->waiting[i] != NULL) {
            vouch_on(p, p->waiting[i]->tls, p->waiting[i]->fd);
        }
    }
}

static void reject_clone(struct peer *p, size_t at, uint64_t now_us)
{
    const struct peer_socket *m = p->waiting[at];
    const char *host = p->callers.waiting[at].host;
    struct peer_refusal why;
    struct buffer nothing = {0};
    peer_handshake_clone(p->settings.name, &why);
    if (peer_callers_note_clone(&p->callers, at, now_us)) {
        log_event(LOG_WARNING, "clone rejected",
                  "peer=%s remote=%s member_id=%016" PRIx64 " boot=%" PRIu64 " reason=\"%s\"", p->settings.name, host,
                  m->hello.member_id, m->hello.boot_number, why.sentence);
    }
    peer_say_refused(m->tls, m->fd, &nothing, 0, &why);
    drop(p, at);
    peer_outbound_check_name(p, now_us); /* DNS may have given it the member's name, and others may have dialled it */
}

/* Nothing answers at the peer's address. The caller dials again, and is accepted once that has changed. */
static void reject_unconfirmed(struct peer *p, size_t at, uint64_t now_us)
{
    struct peer_refusal why;
    peer_handshake_unconfirmed(p->own.name, p->settings.name, p->callers.waiting[at].host, p->settings.address, &why);
    if (p->out.state != OUT_UP) {
        (void)peer_callers_note_clone(&p->callers, at, now_us);
    }
    peer_inbound_refuse_socket(p, p->waiting[at], &why);
    drop(p, at);
}

/* Whether each of the peer's addresses has been dialled in vain since the caller arrived. */
static bool is_unreachable(const struct peer *p, size_t at)
{
    const char *addresses[PEER_ADDRESSES_MAX];
    size_t count = peer_lookup_addresses(p, addresses);
    return p->out.state == OUT_WAITING && p->out.failed_count >= p->waiting_since[at] + count;
}

/* A caller that would be refused anyway learns why at once, for example that its files are older. */
static bool is_unfit(const struct peer *p, const struct peer_socket *m, struct peer_refusal *why)
{
    const struct peer_greeting greeting = peer_inbound_greeting(p, m);
    struct peer_hello known = p->known;
    bool changed = false;
    return !peer_judge(p, &greeting, why) || peer_handshake_note(&known, &m->hello, &changed, why) != OK;
}

/* Whether the peer's own address must be dialled again before the caller counts as a clone. The connected process was
 * found elsewhere while the member was down, and must give way if the member has returned. Or it is at the address
 * that the member had before `member update`, and nodes that dial now may reach the caller instead. */
static bool needs_recheck(const struct peer *p, const struct peer_caller *caller)
{
    if (!peer_lookup_allows(p, &p->out.hello)) {
        return true;
    }
    bool is_known = peer_callers_is_clone(&p->callers, caller->boot_id, caller->at_us);
    return !peer_lookup_is_at_address(p) && p->out.address_tried_us < caller->at_us && !is_known;
}

static void review(struct peer *p, size_t at, uint64_t now_us)
{
    struct peer_socket *m = p->waiting[at];
    struct peer_refusal why;
    switch (peer_callers_verdict(&p->callers, at, now_us)) {
    case CALLER_WAITS:
        /* Beside a connected process, the next dial decides which of the two is the clone. */
        if (p->out.state != OUT_UP && is_unfit(p, m, &why) && (p->in.fd < 0 || why.error == ERR_OLDER_FILES)) {
            peer_inbound_refuse_socket(p, m, &why);
            drop(p, at);
        } else if (is_unreachable(p, at)) {
            reject_unconfirmed(p, at, now_us);
        }
        return;
    case CALLER_IS_MEMBER:
        m = release(p, at);
        peer_inbound_take(p, m, now_us);
        MSG_FREE(m);
        return;
    case CALLER_IS_CLONE:
        if (needs_recheck(p, &p->callers.waiting[at])) {
            peer_outbound_redial(p, "another process with the peer's name has dialled", now_us);
            return;
        }
        reject_clone(p, at, now_us);
        return;
    case CALLER_IS_STALE:
        drop(p, at);
        return;
    case CALLER_NEEDS_REDIAL:
        peer_outbound_redial(p, "the peer is silent, and another start of it has dialled", now_us);
        return;
    case CALLER_TIMED_OUT:
        reject_unconfirmed(p, at, now_us);
        return;
    }
}

uint64_t peer_waiting_review(struct peer *p, uint64_t now_us)
{
    uint64_t next_us = UINT64_MAX;
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        ASSERT((p->waiting[i] != NULL) == p->callers.waiting[i].used);
        if (p->waiting[i] != NULL) {
            review(p, i, now_us);
            next_us = now_us + REVIEW_EVERY_US;
        }
    }
    return next_us;
}

void peer_waiting_add(struct peer *p, struct peer_socket *m, uint64_t now_us)
{
    socket_tune_peer(m->fd, (uint32_t)(p->stall_us / PEER_US_PER_MS));
    vouch_on(p, m->tls, m->fd);
    if (!m->hello.rejected_as_clone) {
        peer_outbound_hurry(p, m->hello.boot_id, now_us);
    }
    if (!peer_callers_apply(&p->own, &m->hello)) {
        peer_inbound_take(p, m, now_us);
        MSG_FREE(m);
        return;
    }
    char remote[SOCKET_ADDRESS_TEXT_MAX + 1], host[PEER_HOST_MAX + 1];
    socket_remote_text(m->fd, remote, sizeof(remote));
    struct view part = socket_remote_host(remote);
    (void)snprintf(host, sizeof(host), "%.*s", (int)part.size, (const char *)part.data);
    size_t at = peer_callers_place(&p->callers);
    drop(p, at);
    peer_callers_add(&p->callers, at, &m->hello, host, now_us);
    p->waiting[at] = m;
    p->waiting_since[at] = p->out.failed_count + (p->out.state != OUT_WAITING && p->out.state != OUT_UP);
    actor_watch(actor_self(), m->fd, EPOLLRDHUP, &p->callers);
    review(p, at, now_us);
    if (p->waiting[at] != NULL) {
        peer_outbound_probe(p);
    }
}

void peer_waiting_reached(struct peer *p)
{
    ASSERT(p->out.state == OUT_WAITING);
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        p->waiting_since[i] = p->out.failed_count;
    }
}

void peer_waiting_closed(struct peer *p, int fd)
{
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        if (p->waiting[i] != NULL && p->waiting[i]->fd == fd) {
            drop(p, i);
        }
    }
}

void peer_waiting_certificates(struct peer *p)
{
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        if (p->waiting[i] != NULL && tls_must_end(p->waiting[i]->tls, &p->tls)) {
            drop(p, i);
        }
    }
}

void peer_waiting_drop_all(struct peer *p)
{
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        drop(p, i);
    }
}
