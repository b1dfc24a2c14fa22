/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_write.h: the steps of a write that may have a TTL, an addition or an Idempotency-Key. The REST interface and the
 * method Add use them from their ops.
 *
 *  1. With a TTL, a read asks group 0 for the shared lease (shared_lease.h).
 *  2. If there is none yet, a grant makes it.
 *  3. The write itself. If the lease has ended meanwhile, the steps begin again.
 *  4. For a counter that expires, a read asks for the time that is left.
 *
 * A plain write takes only step 3. If a write with an Idempotency-Key is rejected without a receipt, a further entry
 * leaves one before the client hears of it (rest_write_reject).
 */
#ifndef HOLDFAST_CLIENT_KEY_WRITE_H
#define HOLDFAST_CLIENT_KEY_WRITE_H

#include "node/client/call/call_ops.h"

#include "api/web/web_write.h"

enum key_write_step {
    WRITE_FINDS_LEASE,
    WRITE_GRANTS_LEASE,
    WRITE_WRITES,
    WRITE_RECALLS,
    WRITE_REJECTS,
    WRITE_ASKS_TIME
};

struct key_write {
    struct rest_request *request; /* borrowed until the call ends. It gets the shared lease */
    struct view value;            /* likewise */
    enum key_write_step step;

    struct rest_outcome outcome; /* when it is complete */
    int64_t left_s;              /* likewise: of a counter that expires; otherwise -1 */
};

/* Begins the first step. The caller has set `request` and `value`. */
void key_write_begin(struct client_actor *a, struct client_call *call, struct key_write *w);
/* For ops->reply. True: the write is complete. False: another step has begun, or ops->refused was called. */
MUST_USE bool key_write_reply(struct client_actor *a, struct client_call *call, struct key_write *w,
                              const struct result *result);
/* For ops->refused. Returns the error for the client; OK: another step has begun. If the error is that of step 4, the
 * write is complete all the same, and *complete says so. */
MUST_USE enum err key_write_refused(struct client_actor *a, struct client_call *call, struct key_write *w,
                                    enum err error, bool *complete);

/* The grant of a shared lease for this key. */
struct command key_write_grant(const struct client_actor *a, struct view key, int64_t ttl_s);
/* Begins a step that asks when the keys of this shared lease will be gone. */
void key_write_ask_time(struct client_actor *a, struct client_call *call, int64_t lease, bool serializable);
/* The seconds until then, from the reply to that step. A lease that has just ended has 0. */
int64_t key_write_left_s(const struct result *result);

#endif
