/* SPDX-License-Identifier: Apache-2.0 */
/*
 * discovery_actor.c: looks up other nodes in DNS. discovery_actor.h has the messages. Each peer actor resolves the
 * names in SRV records itself, and raft decides which of them are dialled (peer_slots.h).
 *
 * Invariants
 *  1. It looks up only while raft wants it, one lookup at a time, with a pause between two of them.
 *  2. When name servers fail, the last seeds stay valid. Failure and recovery are logged once each.
 */
#include "discovery_actor.h"

#include "config.h"

#include "resolver_events.h"

#include <stdio.h>
#include <string.h>

#define DISCOVERY_EVERY_US  UINT64_C(5000000) /* after an answer, while it is still wanted */
#define DISCOVERY_RETRY_US  UINT64_C(1000000) /* after a failure */
#define DISCOVERY_TRY_MS    1000
#define DISCOVERY_TRIES     2
#define DISCOVERY_NAME_SIZE (CONFIG_WORDS_MAX + 1)

struct discovery_actor {
    char name[DISCOVERY_NAME_SIZE];
    bool services; /* the name has SRV records; otherwise it has addresses */
    int family;    /* without SRV records: the other nodes use this node's kind of address */
    uint16_t port; /* and this node's port */
    const struct node_actors *links;
    struct actor *raft;
    struct resolver *resolver;
    bool wanted, asking;
    uint64_t ask_at_us;
    uint64_t logged;    /* hash of the last logged failure; 0: none since the lookup last worked */
    uint64_t seeds_sum; /* checksum of the last RAFT_SEEDS; 0: none since raft wanted them */
    uint64_t logged_sum;
};

static const char *key_of(const struct discovery_actor *a)
{
    return a->services ? "discovery_srv" : "discovery_dns";
}

static void failed(struct discovery_actor *a, const char *reason)
{
    uint64_t hash = checksum64(view_of_text(reason)) | 1;
    if (a->logged != hash) {
        a->logged = hash;
        log_event(LOG_WARNING, "discovery failed", "%s=%s reason=\"%s\" next=\"retrying\"", key_of(a), a->name, reason);
    }
}

static void found(struct discovery_actor *a, const struct resolve_services *services)
{
    struct raft_seeds *seeds = MSG_NEW(struct raft_seeds, RAFT_SEEDS, NULL);
    struct buffer text = {0};
    for (size_t i = 0; i < services->count && seeds->count < SEEDS_MAX; i++) {
        char *address = seeds->addresses[seeds->count++];
        (void)address_join(address, services->items[i].host, services->items[i].port);
        buffer_view(&text, view_of_text(address));
    }
    uint64_t sum = checksum64(view_of(text.data, text.size)) | 1;
    buffer_free(&text);
    if (sum != a->logged_sum || a->logged != 0) {
        a->logged_sum = sum;
        a->logged = 0;
        log_event(LOG_NOTICE, "discovered", "%s=%s count=%zu first=%s", key_of(a), a->name, seeds->count,
                  seeds->addresses[0]);
    }
    if (sum == a->seeds_sum) {
        MSG_FREE(seeds);
        return;
    }
    a->seeds_sum = sum;
    ACTOR_SEND(a->raft, seeds);
}

static void take_answer(struct discovery_actor *a, uint64_t now_us)
{
    struct resolve_services services;
    if (!a->asking || !resolve_take_services(a->resolver, &services)) {
        return;
    }
    a->asking = false;
    if (services.error != OK) {
        a->ask_at_us = now_us + DISCOVERY_RETRY_US;
        failed(a, services.reason);
        return;
    }
    a->ask_at_us = now_us + DISCOVERY_EVERY_US;
    found(a, &services);
}

static void ask(struct discovery_actor *a, uint64_t now_us)
{
    a->asking = true;
    if (a->services) {
        resolve_start_services(a->resolver, a->name);
    } else {
        resolve_start_hosts(a->resolver, a->name, a->family, a->port);
    }
    take_answer(a, now_us); /* an invalid name fails at once */
}

static void started(void *self, uint64_t now_us)
{
    struct discovery_actor *a = self;
    a->raft = a->links->raft;
    a->links = NULL;
    a->ask_at_us = now_us;
}

static void take_name(struct discovery_actor *a, const struct config *config)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    a->services = config->discovery_dns[0] == '\0';
    (void)snprintf(a->name, sizeof(a->name), "%s", a->services ? config->discovery_srv : config->discovery_dns);
    bool known = address_split(config->members[config->node_index].peer, host, sizeof(host), &a->port) == OK;
    a->family = known && strchr(host, ':') != NULL ? AF_INET6 : AF_INET;
}

static void reload(struct discovery_actor *a, const struct config *config, uint64_t now_us)
{
    take_name(a, config);
    resolve_cancel(a->resolver);
    a->asking = false;
    a->ask_at_us = now_us;
    a->seeds_sum = a->logged = a->logged_sum = 0;
    if (a->name[0] == '\0') { /* raft may have got an answer for the old name after the reload */
        struct raft_seeds *none = MSG_NEW(struct raft_seeds, RAFT_SEEDS, NULL);
        ACTOR_SEND(a->raft, none);
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct discovery_actor *a = self;
    switch ((enum discovery_kind)m->kind) {
    case DISCOVERY_RELOAD:
        reload(a, &((const struct reloaded *)m)->config, now_us);
        msg_free_base(&m);
        return;
    case DISCOVERY_WANTED:
        a->wanted = ((const struct discovery_wanted *)m)->wanted;
        a->seeds_sum = 0;
        if (a->wanted && !a->asking && a->ask_at_us > now_us + DISCOVERY_RETRY_US) {
            a->ask_at_us = now_us + DISCOVERY_RETRY_US;
        }
        msg_free_base(&m);
        return;
    }
    assert_failed("ASSERT", "a kind of message discovery knows", __FILE__, __LINE__);
}

static void ready(void *self, int fd, void *tag, uint32_t events, uint64_t now_us)
{
    struct discovery_actor *a = self;
    UNUSED(tag);
    resolver_events_ready(a->resolver, fd, events);
    take_answer(a, now_us);
}

static bool has_work(const struct discovery_actor *a)
{
    return a->wanted && a->name[0] != '\0';
}

static void expired(void *self, uint64_t now_us)
{
    struct discovery_actor *a = self;
    if (a->asking) {
        resolve_tick(a->resolver);
        take_answer(a, now_us);
    } else if (has_work(a) && a->ask_at_us <= now_us) {
        ask(a, now_us);
    }
}

static void flush(void *self, uint64_t now_us)
{
    struct discovery_actor *a = self;
    uint64_t at_us = has_work(a) ? a->ask_at_us : UINT64_MAX;
    if (a->asking) {
        uint64_t wait_us = resolve_wait_us(a->resolver);
        at_us = wait_us == UINT64_MAX ? UINT64_MAX : now_us + wait_us;
    }
    actor_set_deadline(actor_self(), at_us);
}

static void stop(void *self, uint64_t now_us)
{
    struct discovery_actor *a = self;
    UNUSED(now_us);
    resolve_cancel(a->resolver);
    a->asking = a->wanted = false;
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct discovery_actor *a = self;
    resolve_destroy(&a->resolver);
    mem_free(a);
}

struct actor *discovery_actor_create(const struct discovery_actor_settings *settings)
{
    static const struct actor_ops ops = {
        .started = started,
        .handle = handle,
        .flush = flush,
        .ready = ready,
        .expired = expired,
        .stop = stop,
        .destroy = destroy,
    };
    struct discovery_actor *a = mem_zalloc(sizeof(*a));
    take_name(a, settings->config);
    a->links = settings->actors;
    a->wanted = true;
    const struct resolve_settings resolve = {.watch = resolver_events_watch,
                                             .context = a,
                                             .timeout_ms = DISCOVERY_TRY_MS,
                                             .tries = DISCOVERY_TRIES,
                                             .servers = settings->name_servers};
    a->resolver = resolve_create(&resolve);
    return actor_create(&ops, a, "discovery");
}
