/* SPDX-License-Identifier: Apache-2.0 */
/*
 * clients_parts.h: the requests of simulated clients, a file for each family. A part draws a request into a struct
 * asking. clients.c sends it, waits for the answer, and records both in the history. Watches work differently: see
 * clients_watch.c.
 */
#ifndef HOLDFAST_SIM_CLIENTS_PARTS_H
#define HOLDFAST_SIM_CLIENTS_PARTS_H

#include "clients.h"

/* One request. A zeroed struct is empty. Release it with asking_free. */
struct asking {
    struct history_op op;
    struct buffer command; /* writes: encoded */
    struct query query;    /* reads: its views point into `bytes` */
    struct buffer bytes;
};

/* The random state and the knowledge that a request is drawn from. Borrowed for the call. */
struct drawer {
    uint64_t *random;
    const struct client_load *load;
    struct history *history;
    int64_t session_revision; /* the newest revision that the client has seen at its node */
};

static inline uint64_t drawn(struct drawer *d, uint64_t least, uint64_t most)
{
    return least + random_below(d->random, most - least + 1);
}

static inline bool drawn_of_100(struct drawer *d, uint32_t share)
{
    return random_below(d->random, 100) < share;
}

void asking_free(struct asking *a);
/* Make the request this write. */
void asking_command(struct asking *a, const struct command *command);
/* A value that no client has written yet, followed by some zeroes; in place, out[1024]. */
struct view drawn_value(struct drawer *d, uint8_t *out);
/* A lease that some client requested; 0: none yet. It may have ended. */
int64_t drawn_lease(struct drawer *d);

/* ---- clients_txn.c ------------------------------------------------------------------------------- */

/* A transaction that writes, or only reads. */
void draw_txn(struct drawer *d, struct asking *a);
/* A put or delete with options, of keys that all families of requests use. */
void draw_shared_write(struct drawer *d, struct asking *a);
void draw_compact(struct drawer *d, struct asking *a);

/* ---- clients_lease.c ----------------------------------------------------------------------------- */

/* A random request about a lease. */
void draw_lease(struct drawer *d, struct asking *a);

/*
 * The keeper is the part of a client that has a lease. It keeps the lease alive, acquires the lock with it, and writes
 * under the lock's revision. Sometimes it sleeps for longer than the lease lasts, and does not know that.
 */
enum keeper_state { KEEPER_NONE, KEEPER_KEEPS, KEEPER_HOLDS };

struct keeper {
    enum keeper_state state;
    int64_t lease, ttl_s;
    int64_t lock; /* HOLDS: the revision of the lock */
    bool acquiring;
    bool needs_log; /* its keepalive has not succeeded as a read */
};

/* The next request of the keeper. */
void keeper_ask(struct keeper *k, struct drawer *d, struct asking *a);
/* The request has ended. result NULL: its outcome is not known. */
void keeper_answer(struct keeper *k, const struct history_op *op, const struct result *result);
/* Time until its next request. */
uint64_t keeper_pause_us(const struct keeper *k, struct drawer *d);

/* ---- clients_watch.c ----------------------------------------------------------------------------- */

#define WATCHES_STREAMS 2
#define WATCHES_PLACES  4 /* of a stream */

enum watch_place_state { WATCH_FREE, WATCH_ASKED, WATCH_OPEN, WATCH_CANCELLING };

struct watch_place {
    enum watch_place_state state;
    struct watch_sub *sub;
    int64_t watch_id; /* the number that was requested (0: any), then the one that the node gave */
    bool may_clash;   /* another watch of its stream may have the same number */
};

struct watches_stream {
    uint64_t number; /* 0: not open */
    struct watch_place places[WATCHES_PLACES];
    size_t asked[WATCHES_PLACES]; /* places in the order of their create requests */
    size_t asked_count;
    uint64_t unacked;
};

struct watches {
    struct watches_stream streams[WATCHES_STREAMS];
    uint64_t at_us;       /* next turn, on the node's clock */
    uint32_t lazy_of_100; /* how often it delays the acknowledgement of what it has read */
};

void watches_begin(struct watches *w, struct drawer *d, uint64_t now_us);
/* At w->at_us: open a stream, cancel a watch, close a stream, or acknowledge. number: the source of stream numbers. */
void watches_act(struct watches *w, struct drawer *d, const struct client_settings *s, uint64_t *counter,
                 uint64_t now_us);
void watches_receive(struct watches *w, const struct client_settings *s, const struct client_watch *m);
/* The client ends, and releases its watches. */
void watches_give_up(struct watches *w);
/* The same, and tell the watch actor. */
void watches_close(struct watches *w, const struct client_settings *s);

#endif
