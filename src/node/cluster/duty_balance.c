/* SPDX-License-Identifier: Apache-2.0 */
/* duty_balance.c: the leader of group 0 moves the replicas of automatic partitions (balance.h). A move is one new
 * version of the map. If the map has changed meanwhile, group 0 refuses that version, and the next call of
 * duty_balance_look decides again. It also lets restored partitions accept writes once they are replicated. */
#include "duties_state.h"

/* After so many election timeouts, an unfinished move no longer delays other moves. Its target may lack disk space or
 * open files. */
#define MOVE_PATIENCE_TIMEOUTS 600
#define FREE_MOVES_MAX         16 /* in one version of the map */

/* Puts the moves that are due into `next`, and returns whether there are any. Only free moves come several at once. */
static bool add_moves(struct cluster_duties *d, struct partition_map *next, uint64_t now_us)
{
    struct groups_view groups = duty_reports_view(d);
    struct pilot_view *view = mem_alloc(sizeof(*view));
    struct balance_decision *decision = mem_alloc(sizeof(*decision));
    uint64_t patience_us = MOVE_PATIENCE_TIMEOUTS * 1000 * (uint64_t)d->replica.config->raft.election_timeout_ms;
    bool patient = now_us - MAX(d->moved_us, d->replica.pilot->led_since_us) < patience_us;
    size_t count = 0;
    groups.map = next;
    raft_pilot_view(d->replica.actor, now_us, view);
    balance_decide(view, &groups, patient, decision);
    d->plan = decision->plan;
    while (decision->due) {
        partition_place_as(&next->items[decision->at], &decision->place);
        d->moved_us = now_us;
        log_event(LOG_NOTICE, "autopilot moves a partition", "reason=\"%s\"", decision->plan.moves[0]);
        duty_pilot_changed(d, decision->plan.moves[0], now_us);
        if (++count == FREE_MOVES_MAX || !decision->is_free) {
            break;
        }
        balance_decide(view, &groups, patient, decision);
    }
    mem_free(decision);
    mem_free(view);
    return count > 0;
}

void duty_balance_look(struct cluster_duties *d, uint64_t now_us)
{
    const struct groups_view groups = duty_reports_view(d);
    bool has_automatic = partition_map_has_automatic(&d->map);
    struct partition_map next;
    d->plan.count = 0;
    d->plan.more = false;
    if (!has_automatic && !d->map.may_await_replica) {
        return;
    }
    partition_map_copy(&d->map, &next);
    bool is_restored = balance_restored(raft_settled_configuration(d->replica.core), &groups, &next);
    if (is_restored) {
        log_event(LOG_NOTICE, "restored partitions accept writes", "map_version=%" PRIu64, next.version + 1);
    }
    bool moves = has_automatic && add_moves(d, &next, now_us);
    if (is_restored || moves) {
        next.version++;
        duty_map_propose(d, &next);
    }
    partition_map_free(&next);
}
