/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_routes.c: which replica of each group serves the clients of this node. The node's own replica does, once it has
 * caught up and until it is about to be removed. Otherwise a voter on another node does, at first the leader. A route
 * keeps its server while that works, because the watchers must begin again after each change. relay_state.h defines
 * route, busy, server and session, and has the invariants.
 *
 * Many writes keep the leader's processors busier than those of the followers. So a busy route moves to a follower.
 * It returns afterwards, because a linearizable read at a follower can take one more round trip.
 */
#include "relay_state.h"

struct relay_route *relay_routes_find(const struct relay_actor *a, uint32_t group)
{
    struct relay_route *route = a->routes;
    while (route != NULL && route->group != group) {
        route = route->next;
    }
    return route;
}

bool route_is_local(const struct relay_actor *a, const struct relay_route *route)
{
    return route->used.raft != a->links->relay;
}

/* Lets the clients use these actors for the group. replica NULL: the relay stands in. */
static void use(struct relay_actor *a, struct relay_route *route, const struct group_actors *replica)
{
    struct actor *relay = a->links->relay;
    const struct group_actors stand_in = {
        .group = route->group, .raft = relay, .apply = relay, .watch = relay, .flush = relay, .snapshot = relay};
    route->used = replica != NULL ? *replica : stand_in;
    route->used.link = replica != NULL ? 0 : ++a->requester.counter;
    route->served = route->served || replica != NULL;
    a->publish = true;
}

/* Sends the routes to all clients. The multi actor, which is the last one, gets them first: the others send it requests
 * by the new map. */
static void publish(struct relay_actor *a)
{
    const struct partition_map *map = &a->replicas->map;
    a->publish = false;
    for (size_t i = a->links->client_count; i-- > 0;) {
        if (i == a->requester.index) {
            continue;
        }
        struct client_groups *m = client_groups_new(partition_map_group_count(map));
        partition_map_copy(map, &m->map);
        for (const struct relay_route *route = a->routes; route != NULL; route = route->next) {
            if (partition_map_running(map, route->group) != NULL) {
                m->items[m->count++] = route->used;
            }
        }
        ACTOR_SEND(a->links->clients[i], m);
    }
}

/* ---- sessions ---------------------------------------------------------------------------------------- */

static void session_begin(struct relay_actor *a, struct relay_route *route, uint64_t server)
{
    struct relay_session *s = mem_zalloc(sizeof(*s));
    s->stream =
        (struct relay_stream){.id = ++a->session_counter, .member = server, .group = route->group, .speak = true};
    s->route = route;
    s->next = a->sessions;
    a->sessions = route->session = s;
    route->sessions++;
}

static void session_leave(struct relay_actor *a, struct relay_route *route)
{
    struct relay_session *s = route->session;
    route->session = NULL;
    if (s != NULL) {
        relay_calls_withdraw(a, s, false);
    }
}

void relay_routes_take_part(struct relay_actor *a, const struct raft_message *part)
{
    struct relay_session *s = a->sessions;
    while (s != NULL && (s->stream.id != part->session_id || s->stream.member != part->from)) {
        s = s->next;
    }
    if (s == NULL) {
        return;
    }
    relay_stream_take_part(&s->stream, part);
    if (!s->open && !s->stream.over && s->route->session == s) {
        s->open = s->route->served = true;
        use(a, s->route, NULL);
        log_event(LOG_INFO, "requests go to another node", "group=%" PRIu32 " member=%016" PRIx64, s->route->group,
                  part->from);
    }
    for (struct msg *m; (m = relay_read(a, &s->stream)) != NULL;) {
        relay_calls_answer(a, s, m);
    }
}

void relay_routes_peer_down(struct relay_actor *a, uint64_t member)
{
    for (struct relay_session *s = a->sessions; s != NULL; s = s->next) {
        if (s->stream.member == member) {
            relay_stream_end(&s->stream);
        }
    }
}

void relay_routes_tick(struct relay_actor *a)
{
    for (struct relay_session *s = a->sessions; s != NULL; s = s->next) {
        s->stream.speak = true;
        if (relay_count_silence_us(a, &s->stream) >= RELAY_SILENT_TIMEOUTS * a->timeout_us) {
            relay_stream_end(&s->stream);
        }
    }
}

/* Frees the sessions that have ended or are not needed any more. */
static void sessions_tidy(struct relay_actor *a)
{
    for (struct relay_session **at = &a->sessions, *s; (s = *at) != NULL;) {
        struct relay_route *route = s->route;
        if (route->session == s && (s->stream.over || s->stream.leaving)) {
            route->failed_server = s->stream.member;
            route->retry_at_us = s->open ? 0 : a->now_us + a->beat_us;
            session_leave(a, route);
            a->reconsider = true;
        }
        if (route->session == s || (s->calls > 0 && !s->stream.over)) {
            at = &s->next;
            continue;
        }
        relay_calls_withdraw(a, s, true);
        relay_stream_end(&s->stream);
        relay_send(a, &s->stream);
        route->sessions--;
        *at = s->next;
        mem_free(s);
    }
}

/* ---- choosing ---------------------------------------------------------------------------------------- */

static const struct group_report *report_of(const struct relay_actor *a, uint32_t group)
{
    static const struct group_report none = {0};
    for (size_t i = 0; a->reports != NULL && i < a->reports->count; i++) {
        if (a->reports->reports[i].group == group) {
            return &a->reports->reports[i];
        }
    }
    return &none;
}

static bool has_flags(const struct group_report *report, uint64_t id, int wanted)
{
    int flags = group_report_flags(report, id);
    return flags >= 0 && (flags & wanted) == wanted;
}

static bool is_connected(const struct relay_actor *a, uint64_t id)
{
    for (size_t i = 0; i < PEER_SLOTS_MAX; i++) {
        if (a->connected[i] == id) {
            return true;
        }
    }
    return false;
}

/* Whether the member can be a server: it votes and has caught up. It must also be connected, because the report may
 * still list a member that has died. */
static bool can_serve(const struct relay_actor *a, const struct group_report *report, uint64_t id)
{
    return is_connected(a, id) && has_flags(report, id, REPLICA_VOTES | REPLICA_READY);
}

static bool serves_well(const struct relay_actor *a, const struct group_report *report, uint64_t id)
{
    return can_serve(a, report, id) && !has_flags(report, id, REPLICA_SENDS_AWAY);
}

/* The place in the report at which the search for a server begins. After a failure that is the next member, which may
 * be the leader. For a busy route, this node's id selects a follower, so that relay clients spread over all of them. */
static size_t first_to_try(const struct relay_actor *a, const struct relay_route *route,
                           const struct group_report *report)
{
    size_t leader_at = 0;
    for (size_t i = 0; i < report->count; i++) {
        if (report->ids[i] == route->failed_server) {
            return i + 1;
        }
        if (report->ids[i] == report->leader) {
            leader_at = i;
        }
    }
    if (route->busy_until_us == 0 || report->count < 2) {
        return leader_at;
    }
    return leader_at + 1 + (size_t)(a->own.member_id % (report->count - 1));
}

/* Chooses a server. One that is degraded or leaving is the last choice. 0: none is known. */
static uint64_t next_server(const struct relay_actor *a, const struct relay_route *route,
                            const struct group_report *report)
{
    size_t first = first_to_try(a, route, report);
    uint64_t last_choice = 0;
    for (size_t i = 0; i < report->count; i++) {
        uint64_t id = report->ids[(first + i) % report->count];
        if (serves_well(a, report, id)) {
            return id;
        }
        if (last_choice == 0 && can_serve(a, report, id)) {
            last_choice = id;
        }
    }
    return last_choice;
}

void relay_routes_count_write(struct relay_actor *a, struct relay_route *route)
{
    if (++route->writes < RELAY_BUSY_WRITES) {
        return;
    }
    if (route->busy_until_us == 0) {
        route->failed_server = 0;
        a->reconsider = true;
    }
    route->busy_until_us = a->now_us + RELAY_BUSY_US;
}

/* True once, when the route is no longer busy. */
static bool calms_down(const struct relay_actor *a, struct relay_route *route)
{
    if (route->busy_until_us == 0 || a->now_us < route->busy_until_us) {
        return false;
    }
    route->busy_until_us = route->failed_server = 0;
    return true;
}

/* Whether the route should leave its present server, if it has one, for `next`. calmed: the result of calms_down. */
static bool is_better(const struct relay_actor *a, const struct relay_route *route, const struct group_report *report,
                      uint64_t next, bool calmed)
{
    if (route->session == NULL || !can_serve(a, report, route->session->stream.member)) {
        return true;
    }
    uint64_t present = route->session->stream.member;
    bool for_load = calmed || (route->busy_until_us != 0 && present == report->leader);
    return next != present && serves_well(a, report, next) && (for_load || !serves_well(a, report, present));
}

/* Whether the clients should use this node's replica: it is going to stay, and it has the group's data. */
static bool own_replica_serves(const struct relay_actor *a, const struct relay_route *route, const struct partition *p,
                               const struct group_actors *own)
{
    const struct group_report *report = report_of(a, route->group);
    uint64_t id = a->own.member_id;
    if (own == NULL || route->group == GROUP_DEFAULT) {
        return own != NULL;
    }
    bool stays = placement_is_host(p, a->own.name) || report->term == 0 || has_flags(report, id, REPLICA_VOTES);
    bool filled =
        route->used.raft == own->raft || has_flags(report, id, REPLICA_READY) || (!own->began_empty && !route->served);
    return stays && filled;
}

static void take_proof(void *self, struct request *request, struct client_reply *reply)
{
    struct relay_actor *a = self;
    struct relay_route *route = CONTAINER_OF(request, struct relay_route, proof);
    const struct group_actors *own = client_groups_find(a->replicas, route->group);
    route->proof_until_us = route->retry_at_us = a->now_us + a->beat_us;
    if (own != NULL && own->raft == route->proving && request_error(reply) == OK) {
        use(a, route, own);
    }
}

static void on_probe_reply(void *self, struct request *request, struct client_reply *reply)
{
    struct relay_actor *a = self;
    struct relay_probe *probe = CONTAINER_OF(request, struct relay_probe, read);
    a->reconsider = true;
    probe->has_passed = request_error(reply) == OK;
    probe->retry_at_us = a->now_us + a->beat_us;
}

static const struct request_ops proof_ops = {.reply = take_proof};
static const struct request_ops probe_ops = {.reply = on_probe_reply};

/* Moves the route to this node's replica. New calls wait, so that the writes at the server can end. But such a write
 * may wait for the FINISH of a two-phase commit, which is a new call. So calls wait only for a moment at a time. Each
 * pause is twice as long as the last, or a route with slow writes would never move. */
static void switch_to_own(struct relay_actor *a, struct relay_route *route, const struct group_actors *own)
{
    if (route->writes > 0 && route->session != NULL) {
        if (a->now_us >= route->drains_until_us + a->beat_us) {
            route->drain_us = MAX(2 * route->drain_us, a->beat_us);
            route->drain_us = MIN(route->drain_us, RELAY_DRAIN_TIMEOUTS * a->timeout_us);
            route->drains_until_us = route->retry_at_us = a->now_us + route->drain_us;
        }
        return;
    }
    route->drain_us = 0;
    session_leave(a, route);
    if (!route->served) {
        use(a, route, own);
    } else if (route->writes == 0 && a->now_us >= route->proof_until_us) { /* invariants 2 and 3 */
        route->proof_until_us = a->now_us + RELAY_SILENT_TIMEOUTS * a->timeout_us;
        /* The read asks for no watermark. A prepared group would give none until its FINISH, which may be waiting for
         * this route. */
        route->proof.ops = &proof_ops;
        relay_ask_revision(a, &route->proof, own, false, route->proof_until_us);
        route->proving = own->raft;
    }
}

/* Whether the probe has passed. If not, it sends the read, unless one is in flight or `replica` is NULL. */
static bool probe_passes(struct relay_actor *a, struct relay_probe *probe, const struct group_actors *replica)
{
    if (!probe->has_passed && replica != NULL && a->now_us >= probe->retry_at_us) {
        probe->retry_at_us = a->now_us + RELAY_SILENT_TIMEOUTS * a->timeout_us;
        probe->read.ops = &probe_ops;
        relay_ask_revision(a, &probe->read, replica, false, probe->retry_at_us);
    }
    return probe->has_passed;
}

/* Whether this node has caught up with group 0 (invariant 4). */
static bool has_caught_up(struct relay_actor *a)
{
    return probe_passes(a, &a->catch_up, client_groups_find(a->replicas, GROUP_DEFAULT));
}

/* Decides whether the route leads to this node's replica or to a server, and begins the change. */
static void reconsider(struct relay_actor *a, struct relay_route *route)
{
    const struct partition *p = partition_map_running(&a->replicas->map, route->group);
    const struct group_actors *own = client_groups_find(a->replicas, route->group);
    const struct group_report *report = report_of(a, route->group);
    if (p == NULL) {
        session_leave(a, route);
        return;
    }
    if (!own_replica_serves(a, route, p, own)) {
        own = NULL;
        request_forget(&a->requester, &route->trial.read);
        route->trial.has_passed = false;
    }
    if (own != NULL && route->used.raft == own->raft) {
        return;
    }
    if (route_is_local(a, route)) {
        use(a, route, NULL);
    }
    if (own != NULL && (!route->served || probe_passes(a, &route->trial, own) || next_server(a, route, report) == 0)) {
        switch_to_own(a, route, own);
        if (route->session == NULL || serves_well(a, report, route->session->stream.member)) {
            return; /* otherwise the calls between the pauses need another server */
        }
    }
    request_forget(&a->requester, &route->proof);
    route->proof_until_us = 0;
    if (!has_caught_up(a) || a->now_us < route->retry_at_us) {
        return;
    }
    bool calmed = serves_well(a, report, report->leader) && calms_down(a, route);
    uint64_t server = next_server(a, route, report);
    if (server != 0 && is_better(a, route, report, server, calmed)) {
        session_leave(a, route);
        session_begin(a, route, server);
    }
}

static void route_free(struct relay_actor *a, struct relay_route **at)
{
    struct relay_route *route = *at;
    request_forget(&a->requester, &route->proof);
    request_forget(&a->requester, &route->trial.read);
    *at = route->next;
    mem_free(route->waiting);
    mem_free(route);
}

static void follow_map(struct relay_actor *a)
{
    const struct partition_map *map = &a->replicas->map;
    struct relay_route **at = &a->routes;
    while (*at != NULL) {
        if (partition_map_running(map, (*at)->group) == NULL && (*at)->sessions == 0 && (*at)->waiting_count == 0) {
            route_free(a, at);
        } else {
            at = &(*at)->next;
        }
    }
    for (size_t i = 0, count = partition_map_group_count(map); i < count; i++) {
        uint32_t group = partition_map_group_at(map, i)->group;
        if (relay_routes_find(a, group) == NULL) {
            *at = mem_zalloc(sizeof(**at));
            (*at)->group = group;
            use(a, *at, NULL);
            at = &(*at)->next;
        }
    }
}

void relay_routes_flush(struct relay_actor *a)
{
    sessions_tidy(a);
    if (a->reconsider && a->replicas != NULL) {
        a->reconsider = false;
        follow_map(a);
        for (struct relay_route *route = a->routes; route != NULL; route = route->next) {
            reconsider(a, route);
        }
    }
    if (a->publish) {
        publish(a);
    }
    for (struct relay_route *route = a->routes; route != NULL; route = route->next) {
        relay_calls_resume(a, route);
    }
    for (struct relay_session *s = a->sessions; s != NULL; s = s->next) {
        relay_send(a, &s->stream);
    }
}

void relay_routes_free(struct relay_actor *a)
{
    while (a->sessions != NULL) {
        struct relay_session *s = a->sessions;
        a->sessions = s->next;
        relay_stream_end(&s->stream);
        mem_free(s);
    }
    while (a->routes != NULL) {
        route_free(a, &a->routes);
    }
}
