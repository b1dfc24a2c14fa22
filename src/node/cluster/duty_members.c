/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_members.c: carries out requests that change the members. They come from this node's clients, from other nodes,
 * and from this node itself when a node connects that is no member yet. The leader carries them out, one at a time. A
 * request is done when the change is committed and not joint any more.
 *
 * A forwarded request without an answer is sent again, and marked as repeated. If the leader has carried it out
 * already, it answers that it is done. When the index of a change is committed and holds another entry, the change was
 * not carried out. If a snapshot has replaced the entry, the outcome is unknown.
 *
 * The leader also updates the client addresses, zones and leader priorities in the list of members, from what each
 * member announces.
 *
 * member_change.c decides which members a request leads to, and duty_pilot.c decides which of them vote.
 *
 * The requests wait in the queue of raft_members.c. Requests of other nodes wait only on the leader, which answers them
 * once the change has begun.
 */
#include "duties_state.h"

#include "member_change.h"

#include <string.h>

/* ---- answers ---------------------------------------------------------------------------------------------- */

/* Send a message about members: one entry with this data. Frees the data. */
static void post(struct cluster_duties *d, enum raft_message_type type, uint64_t to, uint64_t origin,
                 uint64_t request_id, struct buffer *data)
{
    struct entry e = {.index = 1,
                      .type = ENTRY_COMMAND,
                      .origin = origin,
                      .request_id = request_id,
                      .data = view_of(data->data, data->size)};
    struct raft_message message = {
        .type = type, .from = d->replica.own->member_id, .to = to, .entries = entries_create(1, data->size)};
    entries_add(message.entries, &e);
    buffer_free(data);
    raft_actor_send(d->replica.actor, &message);
}

static void reply_to(struct cluster_duties *d, const struct member_waiting *w, const struct member_reply *reply)
{
    struct buffer data = {0};
    member_reply_encode(reply, &data);
    post(d, RAFT_MEMBERS_REPLY, w->from, w->origin, w->request_id, &data);
}

void duty_members_refuse(struct cluster_duties *d, const struct member_waiting *w, enum err error)
{
    if (w->request_id != 0) {
        reply_to(d, w, &(struct member_reply){.error = error});
    }
}

/* ---- carrying out, on the leader ---------------------------------------------------------------------------- */

/* Whether the operator has declared the node, in the config file or with MemberAdd. */
static bool is_declared(const struct cluster_duties *d, const struct member_request *request)
{
    for (size_t i = 0; i < d->replica.config->member_count; i++) {
        if (strcmp(d->replica.config->members[i].name, request->name) == 0) {
            return true;
        }
    }
    const struct configuration *c = raft_configuration(d->replica.core);
    return configuration_find_declared_peer(c, request->peer) >= 0 || configuration_find_name(c, request->name) >= 0;
}

/* Whether the operator has named the node's peer address, which is where its copy of the data would go. */
static bool is_announced(struct cluster_duties *d, const struct member_request *request, uint64_t now_us)
{
    const struct config *file = config_declared(d->replica.config);
    const struct configuration *c = raft_configuration(d->replica.core);
    bool found = configuration_find_declared_peer(c, request->peer) >= 0;
    for (size_t i = 0; i < file->member_count; i++) {
        found = found || strcmp(file->members[i].peer, request->peer) == 0;
    }
    for (size_t i = 0; i < c->count; i++) {
        found = found || strcmp(c->members[i].peer, request->peer) == 0;
    }
    return found || duty_peers_dns_names(&d->peers, request->peer, now_us);
}

/* A member reads all keys without a login. So while authentication is on, a new one needs a verified certificate or an
 * announced address. ERR_CHANGE_PENDING: this node does not know yet whether authentication is on. */
static enum err check_applicant(struct cluster_duties *d, const struct member_request *request, uint64_t now_us)
{
    const struct duty_rights *rights = &d->rights;
    bool is_known = rights->auth != AUTH_SWITCH_UNKNOWN && rights->applied_index >= rights->index;
    if (config_verifies_peers(d->replica.config) ||
        (is_known && rights->auth == AUTH_SWITCH_OFF && !config_enables_auth(d->replica.config))) {
        return OK;
    }
    if (is_announced(d, request, now_us)) {
        return OK;
    }
    return is_known ? ERR_PERMISSION_DENIED : ERR_CHANGE_PENDING;
}

static void log_not_admitted(struct cluster_duties *d, const struct member_request *request, enum err error)
{
    if (d->refused_id == request->id && d->refused_error == error) {
        return;
    }
    d->refused_id = request->id;
    d->refused_error = error;
    const char *next = "";
    if (error == ERR_UNKNOWN_MEMBER) {
        next = " next=\"declare it in this node's members setting, or with 'member add'\"";
    } else if (error == ERR_PERMISSION_DENIED) {
        next = " next=\"authentication is on, and peers are not verified; announce its peer address with 'member add', "
               "in the members setting or in DNS\"";
    } else if (error == ERR_IDENTITY) {
        next = " next=\"a voter has this name; if it is gone for good, run 'holdfastctl cluster replace' or wait for "
               "heal_after_s\"";
    } else if (error == ERR_MEMBER_NEEDED) {
        next = " next=\"a partition needs the member of this name; start that member with its data\"";
    } else if (error == ERR_TOO_MANY_MEMBERS || error == ERR_TOO_LARGE) {
        next = " next=\"remove a member; no non-voter is unreachable, or the autopilot is paused\"";
    } else if (error == ERR_UNHEALTHY || error == ERR_NOT_ENOUGH_STARTED) {
        next = " next=\"start the other voters; if quorum is permanently lost, run 'holdfastctl recover'\"";
    }
    log_event(LOG_WARNING, "node not admitted", "peer=%s member_id=%016" PRIx64 " reason=\"%s\"%s", request->name,
              request->id, err_text(error), next);
}

enum err duty_members_propose(struct cluster_duties *d, const struct configuration *target, bool may_return,
                              uint64_t now_us)
{
    struct raft_event event = {.type = RAFT_EVENT_CHANGE_CONFIGURATION, .now_us = now_us};
    event.change.target = target;
    event.change.may_return = may_return;
    raft_actor_step(d->replica.actor, &event);
    return event.change.error;
}

/* Whether the change gives up a member whose disk may still exist. A node that replaces its namesake at the same
 * address has that disk, or what is left of it. From another address it proves nothing. */
static bool gives_up_member(const struct configuration *present, const struct member_request *request,
                            const struct configuration *target)
{
    int namesake = request->action == MEMBER_ADMIT ? configuration_find_name(present, request->name) : -1;
    if (namesake < 0) {
        return target->count < present->count;
    }
    const struct member *old = &present->members[namesake];
    return configuration_find(target, old->id) < 0 && strcmp(old->peer, request->peer) != 0;
}

/* Computes the members that the request leads to, and gives them to the core. *index is the entry of the change. */
static enum err begin_change(struct cluster_duties *d, const struct raft_status *status, const struct pilot_view *view,
                             const struct member_request *request, struct configuration *target, uint64_t *index,
                             uint64_t now_us)
{
    enum err error = member_change(view, request, target);
    if (error != OK) {
        return error;
    }
    if (gives_up_member(view->configuration, request, target)) {
        error = duty_reports_allow(d, view, target);
        if (error != OK) {
            return error;
        }
    }
    struct raft_event event = {.type = RAFT_EVENT_CHANGE_CONFIGURATION, .now_us = now_us};
    event.change.target = target;
    event.change.expected_index = status->configuration_index;
    raft_actor_step(d->replica.actor, &event);
    *index = event.change.index;
    return event.change.error;
}

struct update {
    const struct cluster_duties *duties;
    uint64_t id; /* of the member that gets a new address */
};

static bool is_at_old_address_or_away(void *context, uint64_t id)
{
    const struct update *update = context;
    return id == update->id || raft_actor_hello(update->duties->replica.actor, id) == NULL;
}

/* Whether the voters that would miss this update have a quorum together with the machine at the member's old address.
 * They would still take that machine for the member, and elect a leader that lacks all later writes. */
static bool leaves_quorum_behind(const struct cluster_duties *d, const struct member_request *request)
{
    const struct configuration *c = raft_configuration(d->replica.core);
    int at = member_change_find(c, request->id);
    if (at < 0 || !c->members[at].voter_incoming || configuration_voter_count(c) == 1) {
        return false;
    }
    const struct member *m = &c->members[at];
    const struct peer_hello *hello = raft_actor_hello(d->replica.actor, m->id);
    if (strcmp(m->peer, request->peer) == 0 || (hello != NULL && strcmp(hello->peer, request->peer) == 0)) {
        return false; /* it is there already */
    }
    return configuration_has_quorum(c, is_at_old_address_or_away, &(struct update){.duties = d, .id = m->id});
}

/* Begins the change that the request asks for. ERR_CHANGE_PENDING: that is not possible yet. */
static enum err carry_out(struct cluster_duties *d, const struct raft_status *status,
                          const struct member_request *request, uint64_t *index, uint64_t now_us)
{
    if (!raft_pilot_settled(d->replica.actor, status)) {
        return ERR_CHANGE_PENDING;
    }
    if (request->action == MEMBER_ADMIT && d->replica.config->admit_declared && !is_declared(d, request)) {
        return ERR_UNKNOWN_MEMBER;
    }
    enum err error = request->action == MEMBER_ADMIT ? check_applicant(d, request, now_us) : OK;
    if (error != OK) {
        return error;
    }
    if (request->action == MEMBER_UPDATE && leaves_quorum_behind(d, request)) {
        return ERR_NOT_ENOUGH_STARTED;
    }
    const struct configuration *present = raft_configuration(d->replica.core);
    bool is_new = request->action == MEMBER_ADMIT && configuration_find(present, request->id) < 0 &&
                  configuration_find_joined(present, request->id) < 0;
    if (is_new && configuration_find_name(present, request->name) < 0 &&
        duty_removal_free_address(d, request->peer, now_us)) {
        return ERR_CHANGE_PENDING;
    }
    struct pilot_view *view = mem_alloc(sizeof(*view));
    struct configuration *target = mem_alloc(sizeof(*target));
    raft_pilot_view(d->replica.actor, now_us, view);
    error = begin_change(d, status, view, request, target, index, now_us);
    if (is_new && error == OK) {
        log_event(LOG_NOTICE, "node admitted", "peer=%s member_id=%016" PRIx64 " address=%s as=standby", request->name,
                  target->members[target->count - 1].id, request->peer);
    }
    mem_free(view);
    mem_free(target);
    if (is_new && (error == ERR_TOO_MANY_MEMBERS || error == ERR_TOO_LARGE) && duty_removal_free_place(d, now_us)) {
        return ERR_CHANGE_PENDING;
    }
    bool later =
        error == ERR_LEADER_CHANGED || error == ERR_CHANGED_SINCE || error == ERR_NOT_LEADER || error == ERR_NO_LEADER;
    return later ? ERR_CHANGE_PENDING : error;
}

/* ---- on the way ------------------------------------------------------------------------------------------------ */

static void send(struct cluster_duties *d, const struct member_request *request, uint64_t request_id, uint64_t leader)
{
    struct buffer data = {0};
    member_request_encode(request, &data);
    post(d, RAFT_MEMBERS, leader, d->replica.own->boot_id, request_id, &data);
}

/* Installers promote a learner as soon as it has logged that it is ready. The leader may see only a moment later that
 * it has caught up. So the promotion of a connected learner waits for an election timeout, or for half of the request's
 * time. */
static bool waits_for_learner(const struct cluster_duties *d, const struct member_waiting *w, uint64_t now_us)
{
    uint64_t patience_us = (uint64_t)d->replica.config->raft.election_timeout_ms * 1000;
    uint64_t half_us = w->deadline_us > w->added_us ? (w->deadline_us - w->added_us) / 2 : 0;
    return raft_actor_hello(d->replica.actor, w->request.id) != NULL &&
           now_us < w->added_us + MIN(patience_us, half_us);
}

/* Begin a held request if this node leads, or forward it. True: it no longer waits here. */
static bool try_held(struct cluster_duties *d, const struct raft_status *status, struct member_waiting *w,
                     uint64_t now_us)
{
    if (status->role == RAFT_LEADER) {
        enum err error = carry_out(d, status, &w->request, &w->index, now_us);
        if (error == ERR_CHANGE_PENDING || (error == ERR_LEARNER_NOT_READY && waits_for_learner(d, w, now_us))) {
            return false;
        }
        w->term = status->current_term;
        w->state = MEMBER_BEGUN;
        if (error != OK) {
            if (w->request.action == MEMBER_ADMIT) {
                log_not_admitted(d, &w->request, error);
            }
            raft_members_fail(d->replica.actor, w, error);
            return true;
        }
        if (w->origin != 0) {
            const struct member_reply reply = {.index = w->index, .term = w->term};
            if (w->request_id != 0) {
                reply_to(d, w, &reply);
            }
            return true;
        }
        return false;
    }
    if (w->origin != 0) {
        raft_members_fail(d->replica.actor, w, ERR_NOT_LEADER);
        return true;
    }
    if (raft_peers_hello(d->replica.peers, status->leader) != NULL) {
        w->state = MEMBER_SENT;
        w->term = status->current_term;
        w->sent_us = now_us;
        send(d, &w->request, w->request_id, status->leader);
        w->request.again = true;
    }
    return false;
}

bool duty_members_advance(struct cluster_duties *d, const struct raft_status *status, struct member_waiting *w,
                          uint64_t now_us)
{
    if (w->state == MEMBER_SENT && (w->term != status->current_term || now_us >= w->sent_us + MEMBER_RESEND_US)) {
        w->state = MEMBER_HELD;
        w->was_unanswered = true;
    }
    if (w->state == MEMBER_HELD) {
        if (try_held(d, status, w, now_us)) {
            return true;
        }
    }
    if (w->state == MEMBER_BEGUN && status->configuration_settled_index >= w->index &&
        !configuration_is_joint(raft_settled_configuration(d->replica.core))) {
        uint64_t term = raft_term_at(d->replica.core, w->index);
        if (term == 0) {
            raft_members_fail(d->replica.actor, w,
                              ERR_TIMEOUT); /* a snapshot has replaced the entry, so the outcome is unknown */
        } else if (term != w->term) {
            raft_members_fail(d->replica.actor, w, ERR_LEADER_CHANGED);
        } else {
            raft_actor_answer_status(d->replica.actor, w->request_id);
        }
        return true;
    }
    return false;
}

/* ---- admission ------------------------------------------------------------------------------------------------- */

static bool wants_in(const struct cluster_duties *d, const struct heard_peer *peer)
{
    const struct peer_hello *hello = &peer->hello;
    return peer->heard && hello->cluster_id == d->replica.own->cluster_id && hello->cluster_id != 0 &&
           configuration_find(raft_configuration(d->replica.core), hello->member_id) < 0 &&
           configuration_find(raft_settled_configuration(d->replica.core), hello->member_id) < 0 &&
           !configuration_was_removed(raft_configuration(d->replica.core), hello->member_id) &&
           /* a node of an older level is about to lose its connection */
           hello->feature_level >= raft_configuration(d->replica.core)->feature_level;
}

static void admit(struct cluster_duties *d, const struct raft_status *status, const struct peer_hello *hello,
                  uint64_t now_us)
{
    struct member_request request = {.action = MEMBER_ADMIT, .id = hello->member_id};
    memcpy(request.name, hello->name, sizeof(request.name));
    memcpy(request.peer, hello->peer, sizeof(request.peer));
    memcpy(request.client, hello->client, sizeof(request.client));
    uint64_t index = 0;
    /* A follower checks too, because the leader may verify its own peers while this node does not. If it cannot
     * tell, as after a restart in an idle cluster, the leader decides. */
    enum err error = status->role == RAFT_LEADER ? carry_out(d, status, &request, &index, now_us)
                                                 : check_applicant(d, &request, now_us);
    if (status->role != RAFT_LEADER && (error == OK || error == ERR_CHANGE_PENDING)) {
        send(d, &request, 0, status->leader);
    }
    if (error != OK && error != ERR_CHANGE_PENDING) {
        log_not_admitted(d, &request, error);
    }
}

static void look_for_nodes(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us)
{
    bool can_ask = status->role == RAFT_LEADER || raft_peers_hello(d->replica.peers, status->leader) != NULL;
    for (size_t i = 0; i < d->replica.peers->count && can_ask; i++) {
        if (wants_in(d, &d->replica.peers->heard[i])) {
            admit(d, status, &d->replica.peers->heard[i].hello, now_us);
        }
    }
}

/* ---- what members announce --------------------------------------------------------------------------------------- */

static bool has_other_address(const struct member *m, const struct peer_hello *hello)
{
    return hello->client[0] != '\0' && strcmp(hello->client, m->client) != 0;
}

/* Whether the member announces another peer address. If its configuration file lists the members, only an operator
 * changes that address in the cluster, unless it is the only member. A clone announces nothing, because it is not
 * connected. */
static bool has_moved(const struct configuration *c, const struct member *m, const struct peer_hello *hello)
{
    return (hello->unlisted || c->count == 1) && hello->peer[0] != '\0' && strcmp(hello->peer, m->peer) != 0;
}

static bool has_other_zone(const struct member *m, const struct peer_hello *hello)
{
    return strcmp(hello->zone, m->zone) != 0 || hello->preference != m->preference;
}

/* Each node's config file names its address for clients, its zone and its leader priority, and may name others after a
 * restart. So may its peer address change, if the file has no `members`. The leader puts what a node announces into the
 * list of members. */
static void publish_announced(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us)
{
    if (status->role != RAFT_LEADER || !raft_pilot_settled(d->replica.actor, status)) {
        return;
    }
    const struct configuration *c = raft_configuration(d->replica.core);
    struct configuration *target = NULL;
    const struct member *moved = NULL;
    for (size_t i = 0; i < c->count; i++) {
        const struct peer_hello *hello = raft_actor_hello(d->replica.actor, c->members[i].id);
        bool address = hello != NULL && has_other_address(&c->members[i], hello);
        bool zone = hello != NULL && has_other_zone(&c->members[i], hello);
        bool peer = hello != NULL && has_moved(c, &c->members[i], hello);
        if (target == NULL && (address || zone || peer)) {
            target = mem_dup(c, sizeof(*c));
        }
        if (address) {
            memcpy(target->members[i].client, hello->client, sizeof(hello->client));
            moved = &target->members[i];
        }
        if (peer) {
            memcpy(target->members[i].peer, hello->peer, sizeof(hello->peer));
        }
        if (zone) {
            memcpy(target->members[i].zone, hello->zone, sizeof(hello->zone));
            target->members[i].preference = hello->preference;
        }
    }
    if (target != NULL && duty_members_propose(d, target, false, now_us) == OK && moved != NULL) {
        log_event(LOG_NOTICE, "client address of a member changed", "peer=%s client=%s", moved->name, moved->client);
    }
    mem_free(target);
}

/* ---- for duties.c ----------------------------------------------------------------------------------------------- */

void duty_members_forwarded(struct cluster_duties *d, const struct raft_message *message, uint64_t now_us)
{
    for (size_t i = 0; message->entries != NULL && i < message->entries->count; i++) {
        const struct entry *e = &message->entries->items[i];
        struct member_waiting w = {
            .state = MEMBER_HELD,
            .request_id = e->request_id,
            .deadline_us = now_us + (uint64_t)d->replica.config->request_timeout_ms * 1000,
            .from = message->from,
            .origin = e->origin,
        };
        if (w.origin == 0 || member_request_decode(e->data, &w.request) != OK) {
            continue;
        }
        /* Drop a request that is queued already. Other nodes repeat their requests to admit a node. */
        bool twice = false;
        for (size_t k = 0; k < d->replica.members->count; k++) {
            const struct member_waiting *other = &d->replica.members->waiting[k];
            twice = twice || (other->origin == w.origin && other->request_id == w.request_id &&
                              other->request.action == w.request.action && other->request.id == w.request.id);
        }
        if (!twice) {
            raft_members_add(d->replica.actor, &w);
        }
    }
}

void duty_members_replied(struct cluster_duties *d, const struct raft_message *message)
{
    for (size_t i = 0; message->entries != NULL && i < message->entries->count; i++) {
        const struct entry *e = &message->entries->items[i];
        struct member_reply reply;
        if (e->origin != d->replica.own->boot_id || member_reply_decode(e->data, &reply) != OK) {
            continue;
        }
        for (size_t k = 0; k < d->replica.members->count; k++) {
            struct member_waiting *w = &d->replica.members->waiting[k];
            if (w->request_id != e->request_id || w->origin != 0 || w->state != MEMBER_SENT) {
                continue;
            }
            if (reply.error == OK) {
                w->state = MEMBER_BEGUN;
                w->index = reply.index;
                w->term = reply.term;
            } else if (reply.error != ERR_NOT_LEADER) { /* otherwise it is forwarded again */
                raft_members_fail(d->replica.actor, w, reply.error);
                raft_members_remove(d->replica.members, k);
            }
            break;
        }
    }
}

void duty_members_look(struct cluster_duties *d, const struct raft_status *before, uint64_t now_us)
{
    if (before->removed && !d->removed_logged) {
        log_event(LOG_ERROR, "removed from the cluster",
                  "member_id=%016" PRIx64 " next=\"stop this node; to let it join as a new member, "
                  "empty its data directory\"",
                  d->replica.own->member_id);
    }
    d->removed_logged = before->removed;
    if (now_us < d->replica.members->look_at_us) {
        return;
    }
    struct raft_status status;
    d->replica.members->look_at_us = now_us + raft_members_look_us(d->replica.actor);
    duty_pilot_look(d, now_us);
    if (d->reports != NULL && d->reports->count > 1) {
        raft_placement_report(d->replica.actor);
    }
    raft_status(d->replica.core, &status);
    look_for_nodes(d, &status, now_us);
    raft_features_look(d->replica.actor, now_us);
    raft_status(d->replica.core, &status);
    publish_announced(d, &status, now_us);
}
