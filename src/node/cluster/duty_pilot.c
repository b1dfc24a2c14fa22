/* SPDX-License-Identifier: Apache-2.0 */
/* duty_pilot.c: runs the autopilot (pilot.h) on the leader. About once a second it gives the autopilot the leader's
 * view of the members (raft_pilot.c), logs each new decision with its reason, and gives a change to the core. */
#include "duties_state.h"

#include "text.h"

#include <string.h>

static void log_decision(const struct raft_pilot *before, const struct pilot_decision *now)
{
    if (before->action == now->action && strcmp(before->reason, now->reason) == 0) {
        return;
    }
    switch (now->action) {
    case PILOT_REST:
        log_event(LOG_INFO, "autopilot has nothing to change", "reason=\"the voters are as they should be\"");
        break;
    case PILOT_WAIT:
        log_event(LOG_INFO, "autopilot waits", "reason=\"%s\"", now->reason);
        break;
    case PILOT_CHANGE:
        log_event(LOG_NOTICE, "autopilot changes the voters", "reason=\"%s\"", now->reason);
        break;
    }
}

static void change(struct cluster_duties *d, struct pilot_decision *decision, uint64_t now_us)
{
    enum err error = duty_members_propose(d, &decision->target, false, now_us);
    if (error != OK) {
        log_event(LOG_WARNING, "autopilot cannot change the voters", "reason=\"%s\"", err_text(error));
        return;
    }
    duty_pilot_changed(d, decision->reason, now_us);
}

void duty_pilot_changed(struct cluster_duties *d, const char *reason, uint64_t now_us)
{
    text_copy(d->replica.pilot->last_change, sizeof(d->replica.pilot->last_change), reason);
    d->replica.pilot->last_change_us = now_us;
}

static void leave_the_lead(struct cluster_duties *d, const struct pilot_view *view, uint64_t now_us)
{
    struct raft_event event = {.type = RAFT_EVENT_TRANSFER, .now_us = now_us};
    event.transfer.target = pilot_successor(view);
    if (event.transfer.target != 0) {
        raft_actor_step(d->replica.actor, &event);
    }
}

void duty_pilot_look(struct cluster_duties *d, uint64_t now_us)
{
    duty_removal_observe(d, now_us);
    if (!d->replica.pilot->leads) {
        return;
    }
    struct pilot_view *view = mem_alloc(sizeof(*view));
    struct pilot_decision *decision = mem_zalloc(sizeof(*decision));
    raft_pilot_observe(d->replica.actor, now_us, view);
    const struct pilot_policy policy = pilot_policy_of(view->configuration);
    for (size_t i = 0; i < view->member_count; i++) {
        const struct member *m = &view->configuration->members[i];
        ASSERT(m->id == view->members[i].id);
        view->members[i].not_in_dns = duty_peers_dns_omits(&d->peers, m);
    }
    if (view->configuration->count > 0) {
        pilot_decide(view, &policy, decision);
        log_decision(d->replica.pilot, decision);
        if (decision->action == PILOT_CHANGE) {
            change(d, decision, now_us);
        } else {
            leave_the_lead(d, view, now_us);
        }
        duty_balance_look(d, now_us);
        duty_removal_look(d, now_us);
        d->replica.pilot->action = decision->action;
        memcpy(d->replica.pilot->reason, decision->reason, sizeof(d->replica.pilot->reason));
    }
    mem_free(decision);
    mem_free(view);
}
