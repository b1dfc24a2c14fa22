/* SPDX-License-Identifier: Apache-2.0 */
/*
 * supervisor_actor.c: reports to the program that has started the node. It talks to systemd through notify.c, which
 * does nothing without a service manager. Other programs wait for a line in the log.
 *
 * The watchdog is reset only when a probe has gone through raft and log. So systemd restarts a node whose consensus or
 * disk thread hangs for the whole watchdog time.
 */
#include "supervisor_actor.h"

#include "notify.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SUPERVISOR_TIMER 1

struct supervisor_actor {
    uint64_t watchdog_us;
    bool as_etcd;
    bool has_served, was_removed;
    const struct node_actors *links;
    struct actor *raft, *timer;
    uint64_t probe_number, generation;
    char role[MEMBER_NAME_MAX + 128]; /* the status for systemd consists of this and restart_keys */
    char restart_keys[sizeof(((struct config *)0)->restart_keys)];
};

static void arm(struct supervisor_actor *a, uint64_t now_us)
{
    a->generation++;
    timer_arm(a->timer, actor_self(), SUPERVISOR_TIMER, SUPERVISOR_TICK, a->generation, now_us + a->watchdog_us / 3);
}

static void started(void *self, uint64_t now_us)
{
    struct supervisor_actor *a = self;
    a->raft = a->links->raft;
    a->timer = a->links->timer;
    if (a->watchdog_us > 0) {
        arm(a, now_us);
    }
}

static void report_status(const struct supervisor_actor *a)
{
    notify_offer("STATUS=%s%s%s", a->role, a->restart_keys[0] != '\0' ? "; needs a restart for " : "", a->restart_keys);
}

static void take_state(struct supervisor_actor *a, const struct client_state *state)
{
    const struct configuration *configuration = &state->configuration;
    int leader = configuration_find(configuration, state->leader_id);
    if (state->port == PORT_CLOSED) {
        (void)snprintf(a->role, sizeof(a->role), "Removed from the cluster, serves no clients");
    } else if (state->yields[0] != '\0') {
        (void)snprintf(a->role, sizeof(a->role),
                       "Not serving, because a member belongs to a second cluster; see the log");
    } else if (state->cluster_id == 0) {
        (void)snprintf(a->role, sizeof(a->role), "Waiting for the other members to create or join a cluster");
    } else if (state->leader_id == 0 || leader < 0) {
        (void)snprintf(a->role, sizeof(a->role), "Term %" PRIu64 ", no leader known", state->term);
    } else if (state->leader_id == state->member_id) {
        (void)snprintf(a->role, sizeof(a->role), "Leader of term %" PRIu64, state->term);
    } else {
        (void)snprintf(a->role, sizeof(a->role), "Follower in term %" PRIu64 ", leader %s%s", state->term,
                       configuration->members[leader].name,
                       state->voting_suspended ? "; repairing its log, does not vote" : "");
    }
}

/* The client actors got this state first, so a client that reads the line finds the node ready. */
static void report_serving(struct supervisor_actor *a, const struct client_state *state)
{
    if (a->has_served || state->port != PORT_SERVES || state->leader_id == 0 || !state->groups_known) {
        return;
    }
    a->has_served = true;
    /* Launchers of etcd wait for these words. */
    log_event(LOG_NOTICE, "ready to serve client requests", "cluster_id=%016" PRIx64 " member_id=%016" PRIx64,
              state->cluster_id, state->member_id);
    /* Bitnami's scripts take the next line as the proof that this node is still a member. */
    if (a->as_etcd && state->configuration.count > 1) {
        log_event(LOG_NOTICE, "established TCP streaming connection with remote peer", "members=%zu",
                  state->configuration.count);
    }
}

/* A removed member of etcd ends with 0. The main thread takes the signal, and stops the node in order. */
static void end_if_removed(struct supervisor_actor *a, const struct client_state *state)
{
    if (!a->as_etcd || a->was_removed || state->port != PORT_CLOSED) {
        return;
    }
    a->was_removed = true;
    /* Scripts empty the data directory when they read these words. */
    log_event(LOG_WARNING, "the member has been permanently removed from the cluster", "next=\"this node stops\"");
    (void)kill(getpid(), SIGTERM);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct supervisor_actor *a = self;
    switch ((enum supervisor_kind)m->kind) {
    case SUPERVISOR_STATE:
        take_state(a, (const struct client_state *)m);
        report_status(a);
        report_serving(a, (const struct client_state *)m);
        end_if_removed(a, (const struct client_state *)m);
        break;
    case SUPERVISOR_RELOAD:
        memcpy(a->restart_keys, ((const struct reloaded *)m)->config.restart_keys, sizeof(a->restart_keys));
        report_status(a);
        break;
    case SUPERVISOR_TICK:
        if (((const struct tick *)m)->generation == a->generation) {
            struct probe *probe = MSG_NEW(struct probe, RAFT_PROBE, NULL);
            probe->number = ++a->probe_number;
            ACTOR_SEND(a->raft, probe);
            arm(a, now_us);
        }
        break;
    case SUPERVISOR_PROBED:
        notify_offer("WATCHDOG=1");
        break;
    }
    msg_free_base(&m);
}

static const struct actor_ops supervisor_actor_ops = {
    .started = started,
    .handle = handle,
    .stop = actor_stop_at_once,
    .destroy = mem_free,
};

struct actor *supervisor_actor_create(uint64_t watchdog_us, bool as_etcd, const struct node_actors *actors)
{
    struct supervisor_actor *a = mem_zalloc(sizeof(*a));
    a->watchdog_us = watchdog_us;
    a->as_etcd = as_etcd;
    a->links = actors;
    return actor_create(&supervisor_actor_ops, a, "supervisor");
}
