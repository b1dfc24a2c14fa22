/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_keeper.h: keeps one lease alive over a cli_loop, on any endpoint that answers, and reports when it
 * is lost. Its user calls the keeper's functions from the loop's functions of the same names.
 *
 * Invariants
 *  1. The keeper reports the lease as lost when its TTL has passed since it *sent* the last renewal that was
 *     answered. The server counts from a later moment. So `lost` is called before the server ends the lease, however
 *     slow the network is, if both clocks run equally fast.
 *  2. There is at most one unanswered renewal. After a third of the TTL without an answer the keeper drops the
 *     connection (cli_loop_break), so that there is time to try two more endpoints.
 */
#ifndef HOLDFAST_CLI_LEASE_KEEPER_H
#define HOLDFAST_CLI_LEASE_KEEPER_H

#include "cli/connection/loop.h"

struct lease_keeper_user {
    void (*renewed)(void *context, int64_t ttl_s); /* may be NULL */
    /* The lease is lost. known: the server has confirmed it; otherwise its time has run out. */
    void (*lost)(void *context, bool known);
};

struct lease_keeper {
    struct cli_loop *loop;
    const struct lease_keeper_user *user;
    void *context;
    int64_t lease;
    uint64_t ttl_ms;       /* as granted; 0: not known yet, so the lease cannot time out */
    uint64_t confirmed_ms; /* when the last answered renewal, or the grant, was sent */
    /* private to lease_keeper.c */
    bool active;
    uint64_t sent_ms; /* of the unanswered renewal; 0: none */
    struct grpc_call *call;
};

/* Start to keep `lease` alive. sent_ms: when the grant was sent (0 with ttl_s 0: renew at once). */
void lease_keeper_start(struct lease_keeper *k, int64_t lease, int64_t ttl_s, uint64_t sent_ms);
void lease_keeper_stop(struct lease_keeper *k);
void lease_keeper_up(struct lease_keeper *k);
void lease_keeper_down(struct lease_keeper *k);
uint64_t lease_keeper_due_ms(const struct lease_keeper *k);
void lease_keeper_tick(struct lease_keeper *k, uint64_t now_ms);

#endif
