/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_lease.h: what other files need of client_lease.c: new lease ids, and the actor's queue of keepalives.
 */
#ifndef HOLDFAST_CLIENT_LEASE_H
#define HOLDFAST_CLIENT_LEASE_H

#include "node/client/call/call_ops.h"

struct keepalives;

#define KEEPALIVES_WAITING_MAX  ((size_t)1 << 20) /* waiting requests of all streams of one client actor */
#define KEEPALIVE_WAITING_BYTES 16                /* memory for each of them that no client's credits cover */

/* A new lease id: random and positive (63 bits). It is very unlikely to exist already. */
int64_t client_lease_id(struct client_actor *a);

/* At the end of the actor's round: send the keepalives that were gathered, unless a batch is in progress. */
void keepalives_flush(struct client_actor *a);
/* `k` may be NULL. */
void keepalives_free(struct keepalives *k);

#endif
