/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_actor.c: the messages of a peer actor, and what it knows of the other node. There are two TCP connections
 * between two nodes: each node sends on the one that it has dialled (net/peer_wire.h says why). peer.h has the state
 * and the invariants.
 */
#include "peer.h"

#include "node/service/certificates_actor.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

struct peer_greeting peer_own_greeting(const struct peer *p)
{
    struct peer_greeting greeting = {.version_min = PEER_VERSION_MIN, .version_max = PEER_VERSION_MAX, .hello = p->own};
    memcpy(greeting.target, p->settings.name, sizeof(greeting.target));
    return greeting;
}

/* The id of another member that is connected under this name; 0: none. */
static uint64_t connected_besides(const struct peer *p, uint64_t member_id)
{
    if (p->in.fd >= 0 && p->in.hello.member_id != member_id) {
        return p->in.hello.member_id;
    }
    return p->out.state == OUT_UP && p->out.hello.member_id != member_id ? p->out.hello.member_id : 0;
}

bool peer_judge(const struct peer *p, const struct peer_greeting *greeting, struct peer_refusal *why)
{
    struct handshake_facts facts = {.own = &p->own,
                                    .configuration = p->configuration,
                                    .version_min = PEER_VERSION_MIN,
                                    .version_max = PEER_VERSION_MAX,
                                    .expected = p->settings.name,
                                    .starts = &p->settings.starts,
                                    .connected_id = connected_besides(p, greeting->hello.member_id)};
    uint16_t version = 0;
    return peer_handshake_check(&facts, greeting, &version, why) == OK;
}

bool peer_is_news(uint64_t *logged, const char *reason)
{
    uint64_t hash = checksum64(view_of_text(reason)) | 1;
    if (*logged == hash) {
        return false;
    }
    *logged = hash;
    return true;
}

bool peer_refusal_is_news(struct peer *p, uint64_t *logged, const struct peer_refusal *why)
{
    uint64_t before_out = p->out.logged, before_in = p->in.logged;
    bool news = peer_is_news(logged, why->sentence);
    return news && before_out != *logged && before_in != *logged;
}

void peer_report_up(struct peer *p)
{
    if (p->rejected_as_clone) {
        return; /* the peer reads nothing from this process */
    }
    struct raft_peer_up *m = MSG_NEW(struct raft_peer_up, RAFT_PEER_UP, NULL);
    m->peer_index = p->settings.peer_index;
    m->hello = p->known;
    ACTOR_SEND(p->raft, m);
}

void peer_report_refused(struct peer *p, const struct peer_refusal *why)
{
    if (why->error == ERR_REMOVED) {
        struct msg *m = MSG_NEW(struct msg, RAFT_REMOVED, NULL);
        actor_send_base(p->raft, &m);
    } else if (why->error == ERR_OLDER_FILES || why->given_id != 0) {
        struct raft_renew *m = MSG_NEW(struct raft_renew, RAFT_RENEW, NULL);
        m->given_id = why->given_id;
        memcpy(m->told_by, p->settings.name, sizeof(m->told_by));
        ACTOR_SEND(p->raft, m);
    }
}

void peer_report_dial(struct peer *p, struct raft_rival dial)
{
    if (!p->own.dormant && dial.rival.cluster_id == 0 && !dial.as_clone) {
        return;
    }
    struct raft_rival *m = MSG_NEW(struct raft_rival, RAFT_RIVAL, NULL);
    dial.base = m->base;
    *m = dial;
    m->peer_index = p->settings.peer_index;
    (void)snprintf(m->node, sizeof(m->node), "%s",
                   p->settings.name[0] != '\0' ? p->settings.name : p->settings.address);
    ACTOR_SEND(p->raft, m);
}

void peer_say_refused(struct tls *tls, int fd, struct buffer *unsent, size_t unsent_start,
                      const struct peer_refusal *why)
{
    size_t done = 0;
    peer_refusal_encode(why, unsent);
    if (tls_write(tls, fd, unsent->data + unsent_start, unsent->size - unsent_start, &done) == OK) {
        (void)shutdown(fd, SHUT_WR);
    }
    buffer_free(unsent);
}

const char *peer_closed_reason(const struct tls *tls)
{
    if (tls_reason(tls)[0] != '\0') {
        return tls_reason(tls);
    }
    return errno == 0 ? "closed by the peer" : errno_text(errno);
}

/* ---- what is known of the peer ------------------------------------------------------------------ */

enum peer_finding peer_note(struct peer *p, const struct peer_hello *hello, struct peer_refusal *why)
{
    bool news = false;
    if (peer_handshake_note(&p->known, hello, &news, why) != OK) {
        return PEER_OLDER;
    }
    return news ? PEER_NEWS : PEER_KNOWN;
}

/* ---- handlers ----------------------------------------------------------------------------------- */

static void peer_started(void *self, uint64_t now_us)
{
    struct peer *p = self;
    p->raft = p->settings.actors->raft;
    if (p->configuration == NULL) {
        p->configuration = mem_zalloc(sizeof(*p->configuration));
    }
    group_links_init(&p->groups, p->settings.actors);
    certificates_subscribe(p->settings.actors, PEER_CERTIFICATES);
    p->settings.actors = NULL;
    p->out.deadline_us = p->settings.address[0] != '\0' ? now_us : UINT64_MAX; /* dial at once */
}

static void take_target(struct peer *p, const struct peer_target *target, uint64_t now_us)
{
    /* Without a name the address identifies the target. If the node that answered there gets its name now, it stays the
     * same target. */
    bool same = strcmp(p->settings.name, target->name) == 0 &&
                (target->name[0] != '\0' || strcmp(p->settings.address, target->address) == 0);
    same = same || (p->settings.name[0] == '\0' && p->known.member_id != 0 && strcmp(p->known.name, target->name) == 0);
    memcpy(p->settings.name, target->name, sizeof(p->settings.name));
    memcpy(p->settings.address, target->address, sizeof(p->settings.address));
    memcpy(p->settings.alternate, target->alternate, sizeof(p->settings.alternate));
    if (same && target->address[0] != '\0') {
        return; /* the next dial uses the new address */
    }
    peer_inbound_stop(p);
    peer_outbound_retarget(p, now_us);
    memset(&p->known, 0, sizeof(p->known));
    peer_callers_init(&p->callers, p->dial_timeout_us);
    p->rejected_as_clone = false;
}

static void add_metrics(const struct peer *p, struct node_metrics *metrics, uint64_t now_us)
{
    const struct peer_caller *clone = peer_callers_last_clone(&p->callers, now_us);
    uint64_t member_id = p->known.member_id;
    int at = configuration_find_name(p->configuration, p->settings.name);
    if (member_id == 0 && clone != NULL && at >= 0) {
        member_id = p->configuration->members[at].id; /* this process has never reached the member */
    }
    if (member_id != 0 && metrics->peer_count < MEMBERS_MAX) {
        struct metrics_peer *own = &metrics->peers[metrics->peer_count++];
        memcpy(own->name, p->settings.name, sizeof(own->name));
        own->member_id = member_id;
        own->connected = p->out.state == OUT_UP;
        own->sent_bytes = p->sent_bytes;
        own->received_bytes = p->received_bytes;
        own->dropped_messages = p->dropped_count;
        own->lost_connections = p->lost_count;
        own->round_trip_us = p->round_trip_us;
        if (clone != NULL) {
            memcpy(own->clone_host, clone->host, sizeof(own->clone_host));
            own->clone_may_have_moved = clone->may_have_moved;
            own->clone_ago_s = (now_us - clone->at_us) / (1000 * PEER_US_PER_MS);
        }
    }
    node_metrics_pass_on(&metrics);
}

static void peer_handle(void *self, struct msg *m, uint64_t now_us)
{
    struct peer *p = self;
    switch ((enum peer_kind)m->kind) {
    case PEER_SEND:
        peer_outbound_send(p, (const struct peer_send *)m, now_us);
        msg_free_base(&m);
        return;
    case PEER_SOCKET:
        peer_waiting_add(p, (struct peer_socket *)m, now_us);
        return;
    case PEER_METRICS:
        add_metrics(p, (struct node_metrics *)m, now_us);
        return;
    case PEER_IDENTITY:
        p->own = ((const struct peer_identity *)m)->own;
        *p->configuration = ((const struct peer_identity *)m)->configuration;
        msg_free_base(&m);
        peer_outbound_identity(p, now_us);
        peer_inbound_identity(p);
        return;
    case PEER_GROUP:
        (void)group_links_add(&p->groups, &((const struct group_told *)m)->actors);
        msg_free_base(&m);
        return;
    case PEER_CERTIFICATES:
        tls_context_copy(&p->tls, &((struct certificates_changed *)m)->certificates.ports[TLS_PEER_PORT]);
        peer_outbound_certificates(p, now_us);
        peer_waiting_certificates(p);
        if (tls_must_end(p->in.tls, &p->tls)) {
            peer_inbound_close(p, "its certificate is revoked");
        }
        msg_free_base(&m);
        return;
    case PEER_TARGET:
        take_target(p, (const struct peer_target *)m, now_us);
        msg_free_base(&m);
        return;
    }
    assert_failed("ASSERT", "a kind of message the peer knows", __FILE__, __LINE__);
}

static void peer_ready(void *self, int fd, void *tag, uint32_t events, uint64_t now_us)
{
    struct peer *p = self;
    if (tag == &p->in) {
        peer_inbound_ready(p, now_us);
    } else if (tag == &p->callers) {
        peer_waiting_closed(p, fd);
    } else {
        peer_outbound_ready(p, fd, tag, events, now_us);
    }
}

static void peer_expired(void *self, uint64_t now_us)
{
    peer_outbound_expired(self, now_us);
}

static void peer_flush(void *self, uint64_t now_us)
{
    struct peer *p = self;
    peer_outbound_check_address(p, now_us);
    uint64_t review_us = peer_waiting_review(p, now_us);
    peer_outbound_flush(p, now_us);
    uint64_t outbound_us = peer_outbound_deadline_us(p, now_us);
    actor_set_deadline(actor_self(), MIN(review_us, outbound_us));
}

/* Write what the socket takes at once, and do not wait for more. */
static void peer_stop(void *self, uint64_t now_us)
{
    struct peer *p = self;
    peer_outbound_stop(p, now_us);
    peer_inbound_stop(p);
    if (p->dropped_count > 0) {
        log_event(LOG_INFO, "messages dropped without a connection", "peer=%s count=%" PRIu64, p->settings.name,
                  p->dropped_count);
    }
    actor_stopped(actor_self());
}

static void peer_release_idle(void *self)
{
    struct peer *p = self;
    if (p->out.unsent.size == 0) {
        buffer_free(&p->out.unsent);
    }
    peer_decoder_shrink(&p->in.decoder);
}

static void peer_destroy(void *self)
{
    struct peer *p = self;
    resolve_destroy(&p->out.resolver);
    tls_context_free(&p->tls);
    group_links_free(&p->groups);
    mem_free(p->configuration);
    mem_free(p);
}

struct actor *peer_actor_create(const struct peer_actor_settings *settings)
{
    static const struct actor_ops ops = {
        .started = peer_started,
        .handle = peer_handle,
        .flush = peer_flush,
        .ready = peer_ready,
        .expired = peer_expired,
        .release_idle = peer_release_idle,
        .stop = peer_stop,
        .destroy = peer_destroy,
        .wakes_late = true,
    };
    struct peer *p = mem_zalloc(sizeof(*p));
    p->settings = *settings;
    p->own = settings->hello;
    if (settings->configuration != NULL) {
        p->configuration = mem_dup(settings->configuration, sizeof(*p->configuration));
    }
    p->settings.configuration = NULL;
    p->random = settings->seed;
    uint64_t election_ms = settings->election_timeout_ms;
    p->backoff_max_us = MAX(election_ms * PEER_US_PER_MS, PEER_BACKOFF_MIN_US);
    p->dial_timeout_us = MAX(election_ms, PEER_DIAL_TIMEOUT_MIN_MS) * PEER_US_PER_MS;
    p->stall_us = peer_stall_us(election_ms);
    p->in.fd = -1;
    peer_callers_init(&p->callers, p->dial_timeout_us);
    peer_outbound_init(p);
    char name[ACTOR_NAME_MAX + 1];
    _Static_assert(sizeof("peer-") + MEMBER_NAME_MAX <= sizeof(name), "every member's name fits");
    if (settings->name[0] != '\0') {
        (void)snprintf(name, sizeof(name), "peer-%s", settings->name);
    } else { /* no member can have this name; two threads with one name would be one series in /metrics */
        (void)snprintf(name, sizeof(name), "peer#%zu", settings->peer_index);
    }
    return actor_create(&ops, p, name);
}
