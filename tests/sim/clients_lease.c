/* SPDX-License-Identifier: Apache-2.0 */
/* clients_lease.c: requests about leases, and the keeper, which holds a lease and a lock. */
#include "clients_parts.h"

#include <string.h>

#define SECOND_US UINT64_C(1000000)

/* ---- requests -------------------------------------------------------------------------------------- */

static int64_t new_lease(struct drawer *d)
{
    struct history *h = d->history;
    int64_t id = (int64_t)(random_next(d->random) >> 1 | 1);
    h->ids[h->id_count++ % HISTORY_IDS_MAX] = id;
    return id;
}

static void ask_grant(struct asking *a, int64_t id, int64_t ttl_s)
{
    const struct command command = {.op = COMMAND_LEASE_GRANT, .lease_id = id, .ttl_s = ttl_s};
    asking_command(a, &command);
}

static void ask_keepalive(struct asking *a, const int64_t *ids, size_t count)
{
    struct buffer bytes = {0};
    for (size_t i = 0; i < count; i++) {
        buffer_u64(&bytes, (uint64_t)ids[i]);
    }
    const struct command command = {.op = COMMAND_LEASE_KEEPALIVE, .ids = view_of(bytes.data, bytes.size)};
    asking_command(a, &command);
    buffer_free(&bytes);
}

static void ask_renewal(struct asking *a, int64_t id)
{
    buffer_u64(&a->bytes, (uint64_t)id);
    a->op.kind = HISTORY_RENEW;
    a->op.renews = true;
    a->op.lease = id;
    a->query = (struct query){.kind = QUERY_LEASE_RENEW, .body = view_of(a->bytes.data, a->bytes.size)};
}

void draw_lease(struct drawer *d, struct asking *a)
{
    int64_t id = drawn_lease(d);
    uint64_t kind = drawn(d, 0, 19);
    if (id == 0 || kind < 3) {
        bool known = id != 0 && drawn(d, 0, 4) == 0; /* the node refuses it if the lease exists */
        ask_grant(a, known ? id : new_lease(d), (int64_t)drawn(d, 1, d->load->brief_leases ? 1 : 4));
    } else if (kind < 9) {
        ask_renewal(a, id);
    } else if (kind < 12) {
        int64_t ids[4];
        size_t count = (size_t)drawn(d, 1, 4);
        for (size_t i = 0; i < count; i++) {
            ids[i] = drawn_lease(d);
        }
        ask_keepalive(a, ids, count);
    } else if (kind < 13) {
        const struct command command = {.op = COMMAND_LEASE_REVOKE, .lease_id = id};
        asking_command(a, &command);
    } else if (kind < 17) {
        a->op.kind = HISTORY_TTL;
        a->op.lease = a->query.lease = id;
        a->op.want_keys = a->query.want_keys = drawn(d, 0, 1) == 0;
        a->query.kind = QUERY_LEASE_TTL;
    } else {
        a->op.kind = HISTORY_LEASES;
        a->query.kind = QUERY_LEASES;
    }
}

/* ---- who keeps one ----------------------------------------------------------------------------------- */

static struct view lock_name(char out[8])
{
    return view_of(out, model_key_text(HISTORY_LOCK_KEY, out, 8));
}

/* Put this key if the lock's create_revision is `revision` (0: no client holds the lock). */
static void ask_guarded(struct asking *a, int64_t revision, struct view key, struct view value, int64_t lease)
{
    char lock[8];
    struct txn_compare compare = {
        .result = TXN_EQUAL, .target = TXN_CREATE, .key = lock_name(lock), .number = revision};
    struct txn_op put = {.kind = TXN_PUT, .key = key, .value = value, .lease = lease};
    struct txn_op look = {.kind = TXN_RANGE, .range = {.key = compare.key}};
    const struct txn_body body = {.compares = &compare,
                                  .compare_count = 1,
                                  .success = &put,
                                  .success_count = 1,
                                  .failure = &look,
                                  .failure_count = 1};
    struct buffer bytes = {0};
    txn_body_encode(&body, &bytes);
    const struct command command = {.op = COMMAND_TXN, .key = compare.key, .body = view_of(bytes.data, bytes.size)};
    asking_command(a, &command);
    buffer_free(&bytes);
}

void keeper_ask(struct keeper *k, struct drawer *d, struct asking *a)
{
    uint8_t value[1024];
    char key[8];
    k->acquiring = false;
    if (k->state == KEEPER_NONE) {
        k->lease = new_lease(d);
        k->ttl_s = (int64_t)drawn(d, 1, 3);
        ask_grant(a, k->lease, k->ttl_s);
    } else if (k->needs_log) {
        ask_keepalive(a, &k->lease, 1);
    } else if (k->state == KEEPER_KEEPS && drawn(d, 0, 2) == 0) {
        k->acquiring = true;
        a->op.acquires = true;
        ask_guarded(a, 0, lock_name(key), drawn_value(d, value), k->lease);
    } else if (k->state == KEEPER_HOLDS && drawn(d, 0, 1) == 0) {
        uint32_t at = HISTORY_SHARED_FIRST + (uint32_t)drawn(d, 0, HISTORY_SHARED_COUNT - 1);
        a->op.guard = k->lock;
        ask_guarded(a, k->lock, view_of(key, model_key_text(at, key, sizeof(key))), drawn_value(d, value), 0);
    } else {
        ask_renewal(a, k->lease);
    }
}

void keeper_answer(struct keeper *k, const struct history_op *op, const struct result *result)
{
    bool known = result != NULL && result->error == OK;
    k->needs_log = known && op->kind == HISTORY_RENEW && !result->succeeded;
    if (!known) {
        /* The outcome of the request is not known. A keepalive may be sent again. After a grant or an acquisition
         * the keeper starts again with a new lease. */
        k->state = k->acquiring || k->state == KEEPER_NONE ? KEEPER_NONE : k->state;
        return;
    }
    if (k->state == KEEPER_NONE) {
        k->state = KEEPER_KEEPS;
    } else if (op->acquires && result->succeeded) {
        k->state = KEEPER_HOLDS;
        k->lock = result->revision;
    } else if (op->guard != 0 && !result->succeeded) {
        k->state = KEEPER_NONE; /* the lock is lost */
    } else if (result->lease_count == 1 && result->leases[0].ttl_s == 0) {
        /* The lease has ended. A client that holds a lock may not have noticed, and continues to write. */
        k->state = k->state == KEEPER_HOLDS ? KEEPER_HOLDS : KEEPER_NONE;
    }
}

uint64_t keeper_pause_us(const struct keeper *k, struct drawer *d)
{
    uint64_t ttl_us = (uint64_t)(k->ttl_s > 0 ? k->ttl_s : 1) * SECOND_US;
    if (k->state == KEEPER_NONE) {
        return drawn(d, 0, SECOND_US);
    }
    if (k->needs_log) {
        return 0;
    }
    if (drawn(d, 0, 19) == 0) {
        return drawn(d, ttl_us, 3 * ttl_us);
    }
    return drawn(d, ttl_us / 10, ttl_us / 3);
}
