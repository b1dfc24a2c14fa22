/* SPDX-License-Identifier: Apache-2.0 */
/*
 * holder.h: gets a lock or a leadership and holds it. It keeps a lease alive, waits in the queue of Lock.Lock or
 * Election.Campaign, and watches its key.
 *
 *   GRANT ──▶ ACQUIRE ──▶ READ ──▶ HELD ──▶ (lost)
 *     ▲──────────┴──────────┘ after a broken connection: again, with a new lease
 *
 * Before the lock is held, each connection starts from the beginning with a new lease. The reason: the server removes
 * the key of a waiting call whose connection broke, perhaps after a repeated call has found that key. (The old lease is
 * revoked on the new connection.) Once the lock is held, only the keep-alive and the watch are repeated.
 *
 * The key's create revision is the fencing token: it grows with every holder, and a transaction that compares
 * it succeeds only while this holder's key exists.
 *
 * Invariants
 *  1. `held` is called once at most, with a key that a linearizable read has found under our lease.
 *  2. `lost` is called once at most, and only after `held`: the lease is gone, or the key is.
 */
#ifndef HOLDFAST_CLI_HOLDER_H
#define HOLDFAST_CLI_HOLDER_H

#include "cli/lease/lease_keeper.h"
#include "cli/keys/watch_loop.h"

enum holder_state { HOLDER_GRANT, HOLDER_ACQUIRE, HOLDER_READ, HOLDER_HELD, HOLDER_OVER };

struct holder_user {
    void (*held)(void *context);
    void (*lost)(void *context, const char *why);
    void (*failed)(void *context, enum cli_exit code); /* it was never held; the error has been printed */
};

struct holder {
    const struct cli_arguments *arguments;
    struct cli_loop *loop;
    const struct holder_user *user;
    void *context;
    bool campaign;     /* false: a lock */
    struct view name;  /* borrowed */
    struct view value; /* of a campaign; borrowed */

    /* the state of the hold */
    enum holder_state state;
    int64_t lease;       /* 0: none */
    struct bytes key;    /* from ACQUIRE's answer on */
    int64_t revision;    /* the key's create revision, from READ's answer on */
    uint64_t give_up_ms; /* UINT64_MAX: no limit */

    /* private to holder.c */
    struct lease_keeper keeper;
    struct watch_client watch;
    uint64_t sent_ms;       /* when the present call was sent */
    struct grpc_call *call; /* of GRANT, ACQUIRE or READ */
};

/* The fields above "the state of the hold" are set by the caller. */
void holder_start(struct holder *h);
void holder_up(struct holder *h);
void holder_down(struct holder *h);
uint64_t holder_due_ms(const struct holder *h);
void holder_tick(struct holder *h, uint64_t now_ms);
/*
 * Release the hold: Unlock or Resign, then revoke the lease, over a new session, because the loop has ended. On error
 * it prints a message; the hold then ends with the lease.
 */
void holder_release(struct holder *h);
void holder_free(struct holder *h);

#endif
