/* SPDX-License-Identifier: Apache-2.0 */
/* net_callers.c: inbound connections that wait for a verdict of src/net/peer_callers.c, in place of
 * src/node/peer/peer_waiting.c. They come from members and from clones (clones.h). A wrong verdict fails the run. */
#include "net_parts.h"

#include <stdio.h>

#define REVIEW_EVERY_US 10000

static void fail(const struct sim_peer *p, const char *what)
{
    char text[256];
    (void)snprintf(text, sizeof(text), "%s %s %s", p->own.name, what, p->settings.name);
    p->net->wrong_verdict(p->net->verdict_context, text);
}

void net_judge_callers(struct net *n, void (*wrong_verdict)(void *context, const char *text), void *context)
{
    n->wrong_verdict = wrong_verdict;
    n->verdict_context = context;
}

void net_callers_init(struct sim_peer *p)
{
    peer_callers_init(&p->callers, 1000 * (uint64_t)MAX(p->settings.election_timeout_ms, 1000));
}

bool net_callers_apply(const struct sim_peer *p, const struct peer_hello *hello)
{
    return p->net->wrong_verdict != NULL && peer_callers_apply(&p->own, hello);
}

bool net_callers_hold(const struct sim_peer *p, uint64_t connection)
{
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        if (p->callers.waiting[i].used && p->calls[i].hello.call_id == connection) {
            return true;
        }
    }
    return false;
}

static bool is_open(const struct net *n, const struct sim_call *call)
{
    if (call->clone != NULL) {
        return call->clone->runs && call->clone->hello.boot_id == call->hello.boot_id &&
               call->clone->number == call->clone_number;
    }
    const struct sim_peer *from = n->slots[call->node][call->slot];
    return from != NULL && from->connection == call->hello.call_id;
}

void net_clone_reboot(struct net *n, struct net_clone *clone)
{
    clone->hello.boot_number++;
    clone->hello.boot_id = random_next(&n->random) | 1;
    clone->rejected_by = 0;
}

/* Like any node, a clone that is told that its files are older draws a new id. */
static void refuse_clone(struct net *n, struct net_clone *clone, const struct peer_refusal *why)
{
    if (why->error == ERR_OLDER_FILES) {
        clone->hello.member_id = random_next(&n->random) | 1;
        clone->hello.boot_number = 0;
        net_clone_reboot(n, clone);
    }
}

/* why: NULL if the connection is just closed. */
static void end_call(struct sim_peer *p, size_t at, const struct peer_refusal *why)
{
    const struct sim_call *call = &p->calls[at];
    peer_callers_remove(&p->callers, at);
    if (!is_open(p->net, call)) {
        return;
    }
    if (call->clone == NULL) {
        net_peer_hung_up(p->net->slots[call->node][call->slot], why);
    } else if (why != NULL) {
        refuse_clone(p->net, call->clone, why);
    }
}

void net_callers_drop_all(struct sim_peer *p)
{
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        if (p->callers.waiting[i].used) {
            end_call(p, i, NULL);
        }
    }
}

/* A live member answers a probe with VOUCH, and a rebooted machine with a reset. */
static void probe(struct sim_peer *p)
{
    const struct net *n = p->net;
    if (!p->up || n->links[p->node][p->peer].cut || n->links[p->peer][p->node].cut) {
        return;
    }
    const struct sim_peer *other = net_peer_named(n, p->peer, p->own.name);
    if (other != NULL && other->own.boot_id != p->out_hello.boot_id) {
        net_peer_hung_up(p, NULL);
    } else if (other != NULL && other->connection != 0) {
        peer_callers_vouched(&p->callers, other->connection, runner_now_us(n->runner));
    }
}

static void take(struct sim_peer *p, size_t at)
{
    struct peer_refusal why;
    if (p->calls[at].clone != NULL) {
        fail(p, "accepts a clone of");
    }
    if (net_peer_accept(p, &p->calls[at].hello, &why) == OK) {
        peer_callers_remove(&p->callers, at);
    } else {
        end_call(p, at, &why);
    }
}

static void reject(struct sim_peer *p, size_t at)
{
    struct net_clone *clone = p->calls[at].clone;
    if (clone == NULL) {
        fail(p, "reports a clone, but it is the real");
    } else {
        clone->rejected_by |= 1U << p->node;
    }
    if (peer_callers_note_clone(&p->callers, at, runner_now_us(p->net->runner))) {
        log_event(LOG_INFO, "clone rejected", "by=%s peer=%s", p->own.name, p->settings.name);
    }
    end_call(p, at, NULL);
}

static void review(struct sim_peer *p, size_t at)
{
    struct peer_refusal why;
    if (!is_open(p->net, &p->calls[at])) {
        end_call(p, at, NULL);
        return;
    }
    switch (peer_callers_verdict(&p->callers, at, runner_now_us(p->net->runner))) {
    case CALLER_WAITS:
        if (!p->up && net_peer_check(p, &p->calls[at].hello, &why) != OK) {
            end_call(p, at, &why);
        }
        return;
    case CALLER_IS_MEMBER:
        take(p, at);
        return;
    case CALLER_IS_CLONE:
        reject(p, at);
        return;
    case CALLER_NEEDS_REDIAL:
        net_peer_hung_up(p, NULL);
        return;
    case CALLER_TIMED_OUT:
        if (p->calls[at].clone != NULL) {
            p->calls[at].clone->timed_out_at |= 1U << p->node;
        }
        end_call(p, at, NULL);
        return;
    case CALLER_IS_STALE:
        end_call(p, at, NULL);
        return;
    }
}

static void call_review(void *context, uint64_t argument)
{
    struct net *n = context;
    struct sim_peer *p = n->slots[argument & 0xff][argument >> 8 & 0xff];
    if (p == NULL || p->boot != argument >> 16) {
        return;
    }
    probe(p);
    p->reviews = false;
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        if (p->callers.waiting[i].used) {
            review(p, i);
        }
        p->reviews = p->reviews || p->callers.waiting[i].used;
    }
    if (p->reviews) {
        runner_at(n->runner, runner_now_us(n->runner) + REVIEW_EVERY_US, call_review, n, argument);
    }
}

void net_callers_add(struct sim_peer *p, const struct sim_call *call)
{
    struct net *n = p->net;
    uint64_t now_us = runner_now_us(n->runner);
    char host[PEER_HOST_MAX + 1];
    (void)snprintf(host, sizeof(host), "n%zu-%" PRIu64, call->node + 1, call->clone_number);
    size_t at = peer_callers_place(&p->callers);
    if (p->callers.waiting[at].used) {
        end_call(p, at, NULL);
    }
    p->calls[at] = *call;
    peer_callers_add(&p->callers, at, &call->hello, host, now_us);
    if (!p->reviews) {
        p->reviews = true;
        runner_at(n->runner, now_us, call_review, n, p->node | p->slot << 8 | p->boot << 16);
    }
}

bool net_hello_of(const struct net *n, size_t node, struct peer_hello *out)
{
    for (size_t i = 0; i < PEER_SLOTS_MAX; i++) {
        if (n->slots[node][i] != NULL) {
            *out = n->slots[node][i]->own;
            return true;
        }
    }
    return false;
}

void net_clone_dial(struct net *n, struct net_clone *clone, size_t to)
{
    ASSERT(n->wrong_verdict != NULL);
    struct sim_peer *p = net_peer_named(n, to, clone->hello.name);
    if (p == NULL || net_callers_hold(p, clone->connections[to])) {
        return;
    }
    struct sim_call call = {.hello = clone->hello, .clone = clone, .clone_number = clone->number};
    call.hello.call_id = clone->connections[to] = ++n->connection_last;
    call.hello.rejected_as_clone = (clone->rejected_by >> to & 1) != 0;
    const struct peer_greeting greeting = {
        .version_min = PEER_VERSION_MIN, .version_max = PEER_VERSION_MAX, .hello = call.hello};
    struct peer_refusal why;
    if (n->listeners[to] != NULL && net_listener_check(n->listeners[to], &greeting, &why) != OK) {
        refuse_clone(n, clone, &why);
    } else if (!net_callers_apply(p, &call.hello)) {
        fail(p, "accepts a clone of");
    } else {
        net_callers_add(p, &call);
    }
}
