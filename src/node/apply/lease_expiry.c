/* SPDX-License-Identifier: Apache-2.0 */
/* lease_expiry.c: see lease_expiry.h. */
#include "lease_expiry.h"

static void propose_due(struct lease_expiry *k, struct kv *kv, struct actor *raft)
{
    struct lease_due due[LEASE_EXPIRIES_MAX];
    size_t proposed = kv_leases_taken(kv);
    if (proposed < k->proposed) {
        k->progress_us = k->cluster_time_us;
    } else if (proposed > 0 && k->cluster_time_us - k->progress_us > LEASE_PROPOSE_AGAIN_US) {
        kv_leases_untake(kv); /* raft has refused them, because too much was uncommitted */
        if (k->multi != NULL) {
            k->stuck = MIN(proposed, LEASE_STUCK_MAX);
        }
        proposed = 0;
    }
    size_t count = 0;
    size_t moving = proposed > k->stuck ? proposed - k->stuck : 0;
    if (moving < LEASE_EXPIRIES_MAX) {
        count = kv_leases_take_due(kv, k->cluster_time_us, due, LEASE_EXPIRIES_MAX - moving);
    }
    for (size_t i = 0; i < count; i++) {
        const struct command expire = {
            .op = COMMAND_LEASE_EXPIRE, .lease_id = due[i].id, .deadline_us = due[i].deadline_us};
        propose_as_leader(k->multi != NULL ? k->multi : raft, k->group, &expire);
        k->progress_us = k->cluster_time_us;
    }
    k->proposed = proposed + count;
    if (k->proposed == 0) {
        k->stuck = 0;
    }
}

/* After a restart of all nodes, cluster time continues from the greatest stamp that was applied. */
static void propose_clock(struct lease_expiry *k, const struct kv *kv, struct actor *raft)
{
    uint64_t stamped_us = kv_cluster_time_us(kv);
    if (stamped_us < k->clock_proposed_us) {
        stamped_us = k->clock_proposed_us;
    }
    bool first = kv_leases_await_stamp(kv); /* The first stamp of a term is proposed again until one is applied. */
    bool needs_time = kv_lease_count(kv) > 0 || kv_receipt_count(kv) > 0;
    if (!needs_time || (!first && k->cluster_time_us < stamped_us + LEASE_CLOCK_US)) {
        return;
    }
    const struct command clock = {.op = COMMAND_CLOCK};
    propose_as_leader(raft, k->group, &clock);
    k->clock_proposed_us = k->cluster_time_us;
}

void lease_expiry_clock(struct lease_expiry *k, const struct apply_clock *clock, struct kv *kv, struct actor *raft)
{
    if (!clock->leads || !k->leads || clock->term != k->term) {
        /* Proposals of an earlier term may be lost. */
        kv_leases_untake(kv);
        *k =
            (struct lease_expiry){.leads = clock->leads, .group = clock->group, .term = clock->term, .multi = k->multi};
        k->progress_us = clock->cluster_time_us;
    }
    k->cluster_time_us = clock->cluster_time_us;
    if (k->leads) {
        propose_due(k, kv, raft);
        propose_clock(k, kv, raft);
    }
}

void lease_expiry_applied(struct lease_expiry *k, struct kv *kv, struct actor *raft)
{
    if (k->leads) {
        propose_due(k, kv, raft);
    }
}
