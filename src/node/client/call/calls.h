/* SPDX-License-Identifier: Apache-2.0 */
/* calls.h: what the handlers of the actor and access/ ask of calls, beyond call_ops.h and call_transport.h. */
#ifndef HOLDFAST_CLIENT_CALLS_H
#define HOLDFAST_CLIENT_CALLS_H

#include "call_ops.h"

/* ---- messages of the actor ------------------------------------------------------------------- */

/* The message CLIENT_STATUS; it moves. */
void calls_take_status(struct client_actor *a, struct node_status *status);
/* A message CLIENT_METRICS that will visit all actors of the node, and end at this one. The caller sends it. */
struct node_metrics *calls_create_metrics(const struct client_actor *a, uint64_t request_id);
void calls_add_metrics(const struct client_actor *a, struct metrics_clients *sum);
/* The message CLIENT_METRICS of a call, at its last stop; borrowed. */
void calls_take_metrics(struct client_actor *a, const struct node_metrics *metrics);
/* The message CLIENT_GROUPS; it moves. */
void calls_take_groups(struct client_actor *a, struct client_groups *groups);
/* The cluster does not have the partitions of the configuration, so calls stop waiting for a map. */
void calls_ignore_list(struct client_actor *a);
/* The message CLIENT_STATE; it is copied. */
void calls_take_state(struct client_actor *a, const struct client_state *state);
/* At the end of each round: sends the steps whose turn has come. */
void calls_send_waiting(struct client_actor *a);
/* Handles the deadline a->leaderless: ends the calls that require a leader and have been without one for too long. */
void calls_leaderless(void *self, struct deadline *d);
/* Handles the deadline a->stall_check. */
void calls_check_stalls(void *self, struct deadline *d);
/* Whether this node knows no leader of group 0, or of a partition with some of these keys. The key may be empty. */
bool calls_keys_lack_leader(struct client_actor *a, struct view key, struct view range_end);

/* ---- stopping -------------------------------------------------------------------------------- */

/* The node is about to stop: end long-lived calls. */
void calls_stop(struct client_actor *a);
/* The time to stop is over: fail all calls that wait for a step. */
void calls_end_now(struct client_actor *a);
void calls_free(struct client_actor *a);
/* Frees the calls that are kept for reuse. */
void calls_release_idle(struct client_actor *a);

/* ---- for access/ ----------------------------------------------------------------------------- */

/* Call `what` once for every call that is long-lived or waits for a leader now. It may end any of them or create new
 * ones. */
void calls_each_long_lived(struct client_actor *a, void (*what)(struct client_actor *a, struct client_call *call));
/* Ends the waits of call_catch_up whose leader is optional. only: of the calls with these ops; NULL: of all. */
void calls_go_without_leader(struct client_actor *a, const struct call_ops *only);
/* Sends the current step again under a new id. Only for one that certainly had no effect. */
void call_send_again(struct client_actor *a, struct client_call *call);
/* The call was admitted as a stranger, and has passed its first check. user: NULL if authentication is off by now. A
 * call that already has a turn or watchers stays with the party of its address. */
void call_set_user(struct client_actor *a, struct client_call *call, const char *user);

/* Counts work for the party and the address of a client's call. It is inline because callers pass a constant 0 for most
 * figures, and the compiler then leaves those additions out. */
static inline void call_tally(struct client_actor *a, const struct client_call *call, const struct load *load)
{
    struct parties *all = &a->shared.parties;
    if (a->now_us >= all->tally.until_us) {
        tally_next_window(all, a->now_us);
    }
    struct party *address = call->connection->address;
    load_add(&address->load, load);
    load_add(call->party != address ? &call->party->load : &all->tally.without_user, load);
}

#endif
