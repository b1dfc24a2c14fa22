/* SPDX-License-Identifier: Apache-2.0 */
/* history_leases.c: see history.h. Rules for leases, and for a lock whose key has a lease. */
#include "history.h"

#include "command.h"

#define SECOND_US UINT64_C(1000000)

/* ---- ends ------------------------------------------------------------------------------------------ */

/*
 * Trap 53. The client sends the renewal before the leader stamps it, and the leader stamps the expiry before it is
 * committed. So true time between request and commit is at least the TTL on the fastest clock. The simulator sees the
 * expiry only when a node first applies it, which makes the check more lenient but never wrong.
 */
static void check_not_early(struct history *h, const struct model_lease *l)
{
    uint64_t *at = map_get(&h->by_request, l->renewed_origin, l->renewed_request);
    if (at == NULL) {
        return; /* already reported */
    }
    const struct history_op *renewal = &h->ops[*at];
    uint64_t ttl_us = (uint64_t)l->ttl_s * SECOND_US;
    uint64_t least_us = ttl_us - ttl_us * HISTORY_DRIFT_PARTS / (1000000 + HISTORY_DRIFT_PARTS) - 1000;
    uint64_t renewed_us = MAX(l->promised_us, renewal->invoke_us);
    if (l->expired_us < renewed_us + least_us) {
        history_fail(h, renewal,
                     "lease %" PRIx64 " of %" PRId64 " s has expired %" PRId64
                     " us after its last renewal was asked for",
                     (uint64_t)l->id, l->ttl_s, (int64_t)l->expired_us - (int64_t)renewed_us);
    }
    uint64_t due_us = MAX(l->asked_us, renewed_us) + ttl_us;
    h->late_us_max = MAX(l->expired_us - MIN(due_us, l->expired_us), h->late_us_max);
}

void history_lease_ended(struct history *h, const struct entry *e, uint64_t now_us)
{
    const struct model *m = &h->checks->model;
    uint8_t op = 0;
    uint32_t key_size = 0;
    command_peek(e->data, &op, &key_size);
    h->txns += op == COMMAND_TXN;
    h->leases_granted += op == COMMAND_LEASE_GRANT;
    if (op != COMMAND_LEASE_EXPIRE && op != COMMAND_LEASE_GRANT && op != COMMAND_LEASE_KEEPALIVE) {
        return;
    }
    for (size_t i = 0; i < m->lease_count; i++) {
        if (m->leases[i].renewed_index == e->index) {
            m->leases[i].logged_us = now_us;
        }
        if (m->leases[i].ended_index == e->index) {
            h->leases_expired++;
            m->leases[i].expired_us = now_us;
            check_not_early(h, &m->leases[i]);
        }
    }
}

/* ---- questions ------------------------------------------------------------------------------------- */

/* Did the lease live all the time, from the newest answer before the request until now? */
static bool lived_throughout(const struct history_op *op, const struct model_lease *l)
{
    return l->granted_index <= op->floor_index && l->ended_index == 0;
}

/* Did it live at some moment of that time? */
static bool lived_at_all(const struct history_op *op, const struct model_lease *l)
{
    return l->ended_index == 0 || l->ended_index > op->floor_index;
}

void history_ask_leases(struct history *h, struct history_op *op)
{
    struct model_lease *l = op->lease != 0 ? model_lease_alive(&h->checks->model, op->lease) : NULL;
    if (l != NULL) {
        op->promised_us = l->promised_us;
        l->asked_us = op->kind == HISTORY_RENEW ? op->invoke_us : l->asked_us;
    }
}

/* If the id was granted again meanwhile, the promise is taken to be about the newest lease that fits. */
static void judge_renewal(struct history *h, const struct history_op *op, const struct result *result)
{
    const struct model *m = &h->checks->model;
    struct model_lease *renewed = NULL;
    bool must_live = false;
    for (size_t i = 0; i < m->lease_count; i++) {
        struct model_lease *l = &m->leases[i];
        if (l->id == op->lease) {
            renewed = lived_at_all(op, l) && l->ttl_s == result->leases[0].ttl_s ? l : renewed;
            must_live = must_live || lived_throughout(op, l);
        }
    }
    if (result->leases[0].ttl_s == 0 ? must_live : renewed == NULL) {
        history_fail(h, op, "is wrong about whether lease %" PRIx64 " has ended", (uint64_t)op->lease);
    } else if (renewed != NULL && result->succeeded) {
        h->promises += op->invoke_us > renewed->logged_us + HISTORY_PROMISE_US;
        renewed->promised_us = MAX(op->invoke_us, renewed->promised_us);
        if (renewed->expired) {
            check_not_early(h, renewed);
        }
    }
}

/* The answer is rounded down, and the fastest clock may have counted. */
static bool forgets_promise(const struct history_op *op, const struct lease_info *info)
{
    uint64_t passed_us = (op->return_us - op->promised_us) * (1000000 + HISTORY_DRIFT_PARTS) / 1000000 + 1000;
    return op->promised_us != 0 && info->ttl_s >= 0 &&
           (uint64_t)(info->ttl_s + 1) * SECOND_US + passed_us < (uint64_t)info->granted_ttl_s * SECOND_US;
}

static void judge_ttl(struct history *h, const struct history_op *op, const struct result *result)
{
    const struct model *m = &h->checks->model;
    bool may_live = false, must_live = false;
    if (result->lease_count != 1 || result->leases[0].id != op->lease) {
        history_fail(h, op, "answers for another lease");
        return;
    }
    const struct lease_info *info = &result->leases[0];
    for (size_t i = 0; i < m->lease_count; i++) {
        const struct model_lease *l = &m->leases[i];
        if (l->id == op->lease) {
            may_live = may_live || (lived_at_all(op, l) && info->granted_ttl_s == l->ttl_s);
            must_live = must_live || lived_throughout(op, l);
        }
    }
    if (info->ttl_s < 0 ? must_live : !may_live || info->ttl_s >= info->granted_ttl_s) {
        history_fail(h, op, "says of lease %" PRIx64 ": %" PRId64 " of %" PRId64 " s left, but it %s",
                     (uint64_t)op->lease, info->ttl_s, info->granted_ttl_s,
                     must_live ? "has not ended" : "has no such TTL, or has ended");
    }
    if (forgets_promise(op, info)) {
        history_fail(h, op, "gives lease %" PRIx64 " less time than an answered keepalive", (uint64_t)op->lease);
    }
    if (info->ttl_s < 0 || !op->want_keys) {
        return;
    }
    size_t count = 0;
    for (uint32_t key = 0; key < MODEL_KEYS_MAX; key++) {
        const struct model_version *v = model_at(m, key, result->revision);
        char text[8];
        struct view name = view_of(text, model_key_text(key, text, sizeof(text)));
        if (v == NULL || v->lease != op->lease) {
            continue;
        }
        if (count >= result->kv_count || !view_equal(result->kvs[count].key, name)) {
            history_fail(h, op, "leaves k%02u out of the keys of lease %" PRIx64, (unsigned)key, (uint64_t)op->lease);
            return;
        }
        count++;
    }
    if (count != result->kv_count) {
        history_fail(h, op, "lists keys that do not belong to lease %" PRIx64, (uint64_t)op->lease);
    }
}

static bool listed(const struct result *result, int64_t id)
{
    for (size_t i = 0; i < result->lease_count; i++) {
        if (result->leases[i].id == id) {
            return true;
        }
    }
    return false;
}

static void judge_list(struct history *h, const struct history_op *op, const struct result *result)
{
    const struct model *m = &h->checks->model;
    size_t explained = 0;
    for (size_t i = 0; i < m->lease_count; i++) {
        const struct model_lease *l = &m->leases[i];
        if (lived_throughout(op, l) && !listed(result, l->id)) {
            history_fail(h, op, "does not list lease %" PRIx64 ", which has not ended", (uint64_t)l->id);
        }
    }
    for (size_t i = 0; i < result->lease_count; i++) {
        bool may_live = false;
        for (size_t k = 0; k < m->lease_count; k++) {
            may_live = may_live || (m->leases[k].id == result->leases[i].id && lived_at_all(op, &m->leases[k]));
        }
        explained += may_live;
    }
    if (explained != result->lease_count) {
        history_fail(h, op, "lists leases that have ended");
    }
}

void history_judge_leases(struct history *h, const struct history_op *op, const struct result *result)
{
    if (op->kind == HISTORY_TTL) {
        judge_ttl(h, op, result);
    } else if (op->kind == HISTORY_RENEW) {
        judge_renewal(h, op, result);
    } else {
        judge_list(h, op, result);
    }
}

/* ---- the lock -------------------------------------------------------------------------------------- */

/* Trap 54: a client that was stopped for longer than its lease lasts may believe that it still holds the lock. Its
 * write with the lock's revision must fail once another client was told that it holds the lock. This check does not
 * use the model. */
void history_judge_lock(struct history *h, const struct history_op *op, const struct result *result)
{
    if (op->acquires && result->succeeded && result->revision > h->floor_lock) {
        h->floor_lock = result->revision;
    }
    if (op->guard == 0) {
        return;
    }
    h->guarded++;
    h->guarded_refused += !result->succeeded;
    if (result->succeeded && op->guard < op->floor_lock) {
        history_fail(h, op,
                     "a write with the lock of revision %" PRId64
                     " succeeded, although another client held the lock of revision %" PRId64,
                     op->guard, op->floor_lock);
    }
}
