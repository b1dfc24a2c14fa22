/* SPDX-License-Identifier: Apache-2.0 */
/* duty_balance.c: the leader of group 0 moves the replicas of automatic partitions (balance.h). A move is one new
 * version of the map. If the map has changed meanwhile, group 0 refuses that version, and the next call of
 * duty_balance_look decides again. */
#include "duties_state.h"

/* After so many election timeouts, an unfinished move no longer delays other moves. Its target may lack disk space or
 * open files. */
#define MOVE_PATIENCE_TIMEOUTS 600

static void begin_move(struct cluster_duties *d, const struct balance_decision *decision, uint64_t now_us)
{
    struct partition_map next;
    partition_map_copy(&d->map, &next);
    partition_place_as(&next.items[decision->at], &decision->place);
    next.version++;
    duty_map_propose(d, &next);
    d->moved_us = now_us;
    log_event(LOG_NOTICE, "autopilot moves a partition", "reason=\"%s\"", decision->plan.moves[0]);
    duty_pilot_changed(d, decision->plan.moves[0], now_us);
}

void duty_balance_look(struct cluster_duties *d, uint64_t now_us)
{
    d->plan.count = 0;
    d->plan.more = false;
    if (!partition_map_has_automatic(&d->map)) {
        return;
    }
    const struct groups_view groups = duty_reports_view(d);
    struct pilot_view *view = mem_alloc(sizeof(*view));
    struct balance_decision *decision = mem_alloc(sizeof(*decision));
    uint64_t patience_us = MOVE_PATIENCE_TIMEOUTS * 1000 * (uint64_t)d->replica.config->raft.election_timeout_ms;
    raft_pilot_view(d->replica.actor, now_us, view);
    balance_decide(view, &groups, now_us - MAX(d->moved_us, d->replica.pilot->led_since_us) < patience_us, decision);
    d->plan = decision->plan;
    if (decision->due) {
        begin_move(d, decision, now_us);
    }
    mem_free(decision);
    mem_free(view);
}
