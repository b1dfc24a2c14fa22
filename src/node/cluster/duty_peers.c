/* SPDX-License-Identifier: Apache-2.0 */
/* duty_peers.c: see duty_peers.h. */
#include "duty_peers.h"

#include <string.h>

#define APPLICANT_US UINT64_C(30000000) /* how long DNS is asked after a node's last request to join */

static const struct raft_seeds no_seeds;

static void tell_target(struct duty_peers *p, size_t at)
{
    const struct peer_slot *slot = &p->slots.items[at];
    struct peer_target *target = MSG_NEW(struct peer_target, PEER_TARGET, NULL);
    if (!slot->resting) {
        memcpy(target->name, slot->name, sizeof(target->name));
        memcpy(target->address, slot->address, sizeof(target->address));
        memcpy(target->alternate, slot->second, sizeof(target->alternate));
    }
    ACTOR_SEND(p->to->peers[at], target);
}

static void tell_identity(struct duty_peers *p, struct actor *to, uint32_t kind)
{
    struct peer_identity *identity = MSG_NEW(struct peer_identity, kind, NULL);
    identity->own = p->own;
    identity->configuration = p->peers->configuration;
    ACTOR_SEND(to, identity);
}

static void tell_group(struct actor *to, const struct group_actors *group)
{
    struct group_told *m = MSG_NEW(struct group_told, PEER_GROUP, NULL);
    m->actors = *group;
    ACTOR_SEND(to, m);
}

void duty_peers_group(const struct duty_peers *p, const struct group_actors *group)
{
    for (size_t i = 0; i < p->slots.count; i++) {
        if (p->running[i]) {
            tell_group(p->to->peers[i], group);
        }
    }
}

static void tell_listener(struct duty_peers *p)
{
    if (p->to->listener == NULL) {
        return;
    }
    struct listener_peers *names = MSG_NEW(struct listener_peers, LISTENER_PEERS, NULL);
    names->count = p->slots.count;
    for (size_t i = 0; i < p->slots.count; i++) {
        memcpy(names->names[i], p->slots.items[i].name, sizeof(names->names[i]));
    }
    ACTOR_SEND(p->to->listener, names);
}

/* The discovery actor asks DNS while this node belongs to no cluster, while a member is not connected and may have
 * moved, and while a node needs DNS to vouch for it. */
static void want_discovery(struct duty_peers *p)
{
    const struct configuration *c = &p->peers->configuration;
    bool wanted = p->own.cluster_id == 0 || !raft_peers_any(p->peers) || p->applicant_until_us != 0;
    for (size_t i = 0; p->discovers && !wanted && i < c->count; i++) {
        wanted = c->members[i].id != p->own.member_id && raft_peers_hello(p->peers, c->members[i].id) == NULL;
    }
    if (!p->discovers || wanted == p->discovery_wanted) {
        return;
    }
    p->discovery_wanted = wanted;
    p->dns.count = 0;
    struct discovery_wanted *m = MSG_NEW(struct discovery_wanted, DISCOVERY_WANTED, NULL);
    m->wanted = wanted;
    ACTOR_SEND(p->to->discovery, m);
}

static bool is_connected(void *context, uint64_t id)
{
    const struct duty_peers *p = context;
    return id == p->own.member_id || raft_peers_hello(p->peers, id) != NULL;
}

static const char *moved_to(const struct duty_peers *p, const struct member *m)
{
    size_t at = peer_slots_find(&p->slots, m->name);
    return at != SIZE_MAX ? peer_slots_moved_to(&p->slots, at, &p->dns) : NULL;
}

/*
 * Whether DNS discovery may move members now. Its answers change as machines boot and stop, so a copy must not make up
 * a quorum that would leave a voter behind:
 *  1. A, B and C are off. A and a clone of C boot, and DNS names these two. They commit a write, and stop.
 *  2. B and the real C boot. B has never heard of the clone, so the two elect a leader that lacks the write.
 */
static bool may_follow_dns(struct duty_peers *p)
{
    const struct configuration *c = &p->peers->configuration;
    if (!peer_slots_seeds_name_node(&p->dns, p->own.name, p->own.peer)) {
        return false; /* the answer is about other machines, or spells their addresses in another way */
    }
    bool has_all = true;
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        bool votes = m->voter_incoming || m->voter_outgoing;
        has_all = has_all && (!votes || is_connected(p, m->id) || moved_to(p, m) != NULL);
    }
    return has_all || configuration_has_quorum(c, is_connected, p);
}

/* Gives disconnected members the addresses to which DNS has moved them. The leader then stores those
 * (duty_members.c). */
static void follow_dns(struct duty_peers *p)
{
    const struct configuration *c = &p->peers->configuration;
    bool follows = may_follow_dns(p);
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        size_t at = peer_slots_find(&p->slots, m->name);
        if (at == SIZE_MAX || p->slots.items[at].listed || is_connected(p, m->id)) {
            continue;
        }
        const char *address = follows ? moved_to(p, m) : NULL;
        if (!peer_slots_set_second(&p->slots, at, address != NULL ? address : "")) {
            continue;
        }
        tell_target(p, at);
        if (address != NULL) {
            log_event(LOG_NOTICE, "member has moved in DNS", "peer=%s from=%s to=%s", m->name, m->peer, address);
        }
    }
}

/* Tells the slot's peer actor of its new node or address. Starts the actor if this is its first target. */
static void slot_changed(struct duty_peers *p, size_t at)
{
    const struct peer_slot *slot = &p->slots.items[at];
    struct heard_peer *known = raft_peers_at(p->peers, at);
    if (strcmp(known->hello.name, slot->name) != 0) {
        *known = (struct heard_peer){.heard = false};
    }
    if (!p->running[at]) {
        if (!slot->used || slot->resting) {
            return;
        }
        p->running[at] = true;
        tell_identity(p, p->to->peers[at], PEER_IDENTITY);
        for (size_t i = 1; i < p->groups->count; i++) {
            tell_group(p->to->peers[at], &p->groups->items[i]);
        }
        actor_start(p->to->peers[at]);
    }
    tell_target(p, at);
}

void duty_peers_init(struct duty_peers *p, struct raft_peers *peers, const struct group_links *groups,
                     const struct config *config, const struct peer_hello *own,
                     const struct configuration *configuration)
{
    const struct node_actors *to = peers->to;
    memset(p, 0, sizeof(*p));
    p->peers = peers;
    p->to = to;
    p->groups = groups;
    p->own = *own;
    p->peers->configuration = *configuration;
    peer_slots_init(&p->slots, config, MAX(to->peer_slot_count, to->peer_count));
    p->discovers = to->discovery != NULL && config_discovers(config);
    p->discovery_wanted = true;
    p->patience_us = SEEDS_ELECTION_TIMEOUTS * 1000 * (uint64_t)config->raft.election_timeout_ms;
    p->lost_at_us = UINT64_MAX;
    p->has_seeds = config->join_count > 0;
    p->dirty = true;
    for (size_t i = 0; i < p->slots.count; i++) {
        p->running[i] = i < to->peer_count;
        p->slots.items[i].resting = p->slots.items[i].seed; /* until duty_peers_look is called */
    }
}

uint64_t duty_peers_look(struct duty_peers *p, uint64_t now_us)
{
    bool changed[PEER_SLOTS_MAX] = {false};
    if (p->applicant_until_us != 0 && now_us >= p->applicant_until_us) {
        p->applicant_until_us = 0;
        want_discovery(p);
    }
    if (!p->has_seeds || (!p->dirty && now_us < p->lost_at_us)) {
        return p->lost_at_us; /* this is called after each batch of messages, so it must be cheap */
    }
    p->dirty = false;
    bool blank = p->own.cluster_id == 0 || p->peers->configuration.count == 0;
    bool alone = !raft_peers_any(p->peers);
    bool afresh = alone && now_us >= p->lost_at_us;
    p->lost = alone && (p->lost || afresh);
    if (!alone) {
        p->lost_at_us = UINT64_MAX;
    } else if (afresh || p->lost_at_us == UINT64_MAX) {
        p->lost_at_us = now_us + p->patience_us;
    }
    peer_slots_rest(&p->slots, blank || p->lost || p->peers->configuration.count == 1, afresh, changed);
    for (size_t i = 0; i < p->slots.count; i++) {
        if (changed[i]) {
            slot_changed(p, i);
        }
    }
    return p->lost_at_us;
}

void duty_peers_identity(struct duty_peers *p, const struct peer_hello *own, const struct configuration *configuration)
{
    p->dirty = true;
    bool changed[PEER_SLOTS_MAX] = {false};
    p->own = *own;
    p->peers->configuration = *configuration;
    want_discovery(p);
    /* Raft's last messages to a former member were sent before this point. The peer actor has one queue, so it sends
     * them before it closes the connection. */
    for (size_t i = 0; i < p->slots.count; i++) {
        if (p->running[i]) {
            tell_identity(p, p->to->peers[i], PEER_IDENTITY);
        }
    }
    if (p->to->listener != NULL) {
        tell_identity(p, p->to->listener, LISTENER_IDENTITY);
    }
    if (configuration->count == 0 || p->slots.count == p->to->peer_count) {
        return; /* no members are known, or there are no spare actors */
    }
    bool any = false;
    if (!p->discovery_wanted && configuration_find(configuration, own->member_id) >= 0) {
        /* This node has joined, so it forgets the addresses from DNS. Otherwise it would keep calling machines that are
         * gone. */
        peer_slots_seeds(&p->slots, &no_seeds, changed);
    }
    peer_slots_update(&p->slots, configuration, changed);
    for (size_t i = 0; i < p->slots.count; i++) {
        if (changed[i]) {
            slot_changed(p, i);
            any = true;
        }
    }
    if (any) {
        tell_listener(p);
    }
}

size_t duty_peers_up(struct duty_peers *p, const struct raft_peer_up *up)
{
    p->dirty = true;
    size_t at = up->peer_index;
    if (at >= p->slots.count || !p->slots.items[at].used) {
        return SIZE_MAX;
    }
    struct peer_slot *slot = &p->slots.items[at];
    if (slot->name[0] != '\0' && strcmp(slot->name, up->hello.name) != 0) {
        return SIZE_MAX; /* from the node that had the slot before */
    }
    if (slot->name[0] == '\0') {
        if (peer_slots_name_seed(&p->slots, at, up->hello.name)) {
            slot_changed(p, at);
            tell_listener(p);
        } else {
            if (slot->found) {
                peer_slots_drop_found(&p->slots, at, up->hello.name);
            } else {
                peer_slots_rest_twin(&p->slots, at);
            }
            slot_changed(p, at);
            follow_dns(p);
            return SIZE_MAX;
        }
    }
    *raft_peers_at(p->peers, at) = (struct heard_peer){.heard = true, .hello = up->hello};
    want_discovery(p);
    follow_dns(p);
    return at;
}

void duty_peers_lost(struct duty_peers *p)
{
    p->dirty = true;
    want_discovery(p);
    follow_dns(p);
}

void duty_peers_seeds(struct duty_peers *p, const struct raft_seeds *seeds)
{
    bool changed[PEER_SLOTS_MAX] = {false};
    p->dns.count = p->discovery_wanted ? seeds->count : 0;
    memcpy(p->dns.addresses, seeds->addresses, sizeof(p->dns.addresses));
    if (p->slots.count == p->to->peer_count) {
        return; /* there are no spare actors */
    }
    peer_slots_seeds(&p->slots, seeds, changed);
    for (size_t i = 0; i < p->slots.count; i++) {
        if (changed[i]) {
            slot_changed(p, i);
        }
    }
    tell_listener(p);
    follow_dns(p);
}

bool duty_peers_dns_omits(const struct duty_peers *p, const struct member *m)
{
    /* An answer without this node is about other machines, or spells their addresses in another way. */
    return peer_slots_seeds_name_node(&p->dns, p->own.name, p->own.peer) &&
           !peer_slots_seeds_name_node(&p->dns, m->name, m->peer) && raft_peers_hello(p->peers, m->id) == NULL;
}

bool duty_peers_dns_names(struct duty_peers *p, const char *peer, uint64_t now_us)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    p->applicant_until_us = now_us + APPLICANT_US;
    want_discovery(p);
    /* The node chooses its name freely, so only its host counts. That may be a short form of an SRV target. */
    return address_split(peer, host, sizeof(host), &port) == OK && peer_slots_seeds_name_node(&p->dns, host, peer);
}

void duty_peers_reload(struct duty_peers *p, const struct config *before, const struct config *config)
{
    if (strcmp(before->join_words, config->join_words) == 0 &&
        strcmp(before->discovery_srv, config->discovery_srv) == 0 &&
        strcmp(before->discovery_dns, config->discovery_dns) == 0) {
        return;
    }
    bool changed[PEER_SLOTS_MAX] = {false};
    peer_slots_seeds(&p->slots, &no_seeds, changed); /* the discovery actor sends them again */
    p->dns.count = 0;
    peer_slots_join(&p->slots, config, changed);
    for (size_t i = 0; i < p->slots.count; i++) {
        if (changed[i]) {
            slot_changed(p, i);
        }
    }
    tell_listener(p);
    p->has_seeds = config->join_count > 0;
    p->lost_at_us = UINT64_MAX;
    p->dirty = true;
    bool discovered = p->discovers;
    p->discovers = p->to->discovery != NULL && config_discovers(config);
    if (discovered || p->discovers) {
        reload_tell(p->to->discovery, DISCOVERY_RELOAD, config);
    }
    want_discovery(p);
}

void duty_peers_stranger(struct duty_peers *p, struct peer_socket *m)
{
    p->dirty = true;
    size_t at = peer_slots_find(&p->slots, m->hello.name);
    if (at == SIZE_MAX && p->slots.count > p->to->peer_count) {
        at = peer_slots_add_stranger(&p->slots, m->hello.name, m->hello.peer);
        if (at != SIZE_MAX) {
            slot_changed(p, at);
            tell_listener(p);
        }
    }
    if (at == SIZE_MAX) {
        log_event(LOG_WARNING, "unknown node refused",
                  "peer=%s reason=\"it announces no address, or there are too many nodes\"", m->hello.name);
        MSG_FREE(m);
        return;
    }
    /* Note the caller's hello now, before the handshake is complete. A member of a cluster may refuse this node, which
     * must then not create another cluster. But keep a hello of the same start that a peer actor has reported: it may
     * be newer, and that actor would not report it again. A caller with a member's name may be a clone, so only its
     * peer actor may report it. */
    struct heard_peer *known = raft_peers_at(p->peers, at);
    bool names_member = configuration_find_name(&p->peers->configuration, m->hello.name) >= 0;
    if (!names_member && (!known->heard || known->hello.boot_id != m->hello.boot_id || known->hello.cluster_id == 0)) {
        *known = (struct heard_peer){.heard = true, .hello = m->hello};
    }
    m->base.kind = PEER_SOCKET;
    ACTOR_SEND(p->to->peers[at], m);
}

void duty_peers_metrics(const struct duty_peers *p, struct node_metrics *metrics)
{
    for (size_t i = p->slots.count; i > 0; i--) {
        if (p->running[i - 1] && p->slots.items[i - 1].used) {
            node_metrics_visit(metrics, p->to->peers[i - 1], PEER_METRICS);
        }
    }
}

const char *duty_peers_name(const struct duty_peers *p, size_t at)
{
    if (at >= p->slots.count) {
        return "none";
    }
    const struct peer_slot *slot = &p->slots.items[at];
    return slot->name[0] != '\0' ? slot->name : slot->address;
}
