/* SPDX-License-Identifier: Apache-2.0 */
/*
 * runner.h: the runner of actors (actor.h) in the simulator: all actors of all nodes in one thread, from one seed, on a
 * virtual clock.
 *
 * The seed decides how long a message takes from one actor to another, how long an actor takes to wake up, and how many
 * messages it then finds in its inbox. As in src/actor, messages from one sender to one receiver keep their order, a
 * flush follows every batch, and actors that share a thread run one after the other.
 *
 * A handler runs at one instant of virtual time. It may spend time (runner_spend_us: syncs, busy waits, and a little
 * for each message). That time keeps its actor busy, and delays the messages that it sends afterwards. Each node has
 * its own clock, with an origin and a drift.
 *
 * A crash ends all actors of a node between two handlers: runner_crash_node, or actor_fatal in a handler, which returns
 * to the scheduler. Messages to these actors are freed when they would arrive.
 *
 * The functions of actor.h have no argument for the runner, so it is a static pointer: a process has one runner at a
 * time.
 */
#ifndef HOLDFAST_SIM_RUNNER_H
#define HOLDFAST_SIM_RUNNER_H

#include "actor.h"

#define RUNNER_NODES_MAX       16
#define RUNNER_ACTORS_PER_NODE (48 + 64 * 5) /* for 64 Raft groups with a few actors each */
#define RUNNER_EVENTS_MAX      (1u << 20)    /* more in flight means that the run is out of control */

struct runner;

struct runner_hooks {
    /* A message is about to be queued for `to`; borrowed, unchanged. Called with `from` filled in. */
    void (*sent)(void *context, struct actor *to, const struct msg *m);
    /* This actor has handled a batch. */
    void (*ran)(void *context, struct actor *a);
    /* The node called actor_fatal, or actor_start_again (EXIT_CODE_OK). Its actors have been freed. */
    void (*fatal)(void *context, size_t node, enum exit_code code, const char *event, const char *detail);
    void *context;
};

/* Latencies within a node, in virtual microseconds. */
struct runner_pace {
    uint64_t hop_us_min, hop_us_max; /* message: from send to inbox */
    uint32_t slow_parts;             /* of a million: the hop or the wake-up takes up to slow_us */
    uint64_t slow_us;
    uint64_t handle_us; /* processor time charged for each message */
};

struct runner *runner_create(uint64_t seed, const struct runner_hooks *hooks);
void runner_destroy(struct runner **runner);

void runner_set_pace(struct runner *r, const struct runner_pace *pace);
/* By default even a busy actor is told to free its caches now and then, whereas holdfastd waits until it is idle. This
 * ends that, for scenarios that measure what the caches achieve. */
void runner_keep_caches(struct runner *r);
/* The node's clock: origin_us at virtual time 0, gaining drift_parts of a million. */
void runner_set_clock(struct runner *r, size_t node, uint64_t origin_us, int64_t drift_parts);

/* Run until virtual time `until_us`, or until runner_halt. */
void runner_run(struct runner *r, uint64_t until_us);
void runner_halt(struct runner *r);
uint64_t runner_now_us(const struct runner *r);
/* As above plus what the running handler has spent. */
uint64_t runner_exact_us(const struct runner *r);
void runner_spend_us(struct runner *r, uint64_t us);
uint64_t runner_node_clock_us(const struct runner *r, size_t node);

/* Call function(context, argument) at that time, between handlers. */
typedef void runner_call_fn(void *context, uint64_t argument);
void runner_at(struct runner *r, uint64_t at_us, runner_call_fn *function, void *context, uint64_t argument);

/* Actors created from now on belong to this node. */
void runner_enter_node(struct runner *r, size_t node);
size_t runner_node_of(const struct actor *a);
const char *runner_name_of(const struct actor *a);
void *runner_private_of(const struct actor *a);
/* Returns the handlers that the actor had. */
const struct actor_ops *runner_replace_ops(struct actor *a, const struct actor_ops *ops);
/* Messages of all senders reach this actor in the order of sending, as in a real inbox. The client actor relies on
 * that. */
void runner_keep_order(struct actor *a);
/* For the hook `sent`: no later message reaches the actor before this one. */
void runner_forbid_overtaking(struct actor *a);
bool runner_is_alive(const struct actor *a);
bool runner_has_stopped(const struct actor *a);
bool runner_was_started(const struct actor *a);
/* Send a message as if `from` had sent it, from outside any handler. It arrives after `delay_us`, and after all
 * earlier messages between these two actors. */
void runner_send_as(struct runner *r, struct actor *from, struct actor *to, struct msg **m, uint64_t delay_us);

/* No actor of the node runs before that time, as in a stopped process or a stalled machine. */
void runner_pause_node(struct runner *r, size_t node, uint64_t until_us);
/* The same for one actor, which must not be running. No effect while it is busy or paused. The other actors of its
 * thread go on. */
void runner_pause_actor(struct actor *a, uint64_t until_us);
/* End all actors of the node, and destroy their private structs. Must not be called from one of its handlers. */
void runner_crash_node(struct runner *r, size_t node);

/* A checksum over everything that ran, in order: equal for equal runs. */
uint64_t runner_digest(const struct runner *r);
uint64_t runner_event_count(const struct runner *r);

#endif
