/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_alarms.c: collects which members have a replica that is not sound (damage.h). The data groups of this node tell
 * their conditions. The reports of group 0 carry the worst one to all members, also to those without a replica of that
 * group.
 */
#include "duties_state.h"

#include <string.h>

void duty_alarms_take(struct cluster_duties *d, const struct group_actors *group)
{
    size_t at = group_links_find(&d->groups, group->group);
    if (at != SIZE_MAX && d->groups.items[at].raft == group->raft) {
        d->groups.items[at].condition = group->condition;
        raft_checks_judge_again(d->replica.actor);
    }
}

void duty_alarms_look(struct cluster_duties *d, struct raft_checks *c)
{
    struct alarm own = {.member = d->replica.own->member_id, .condition = c->own.condition};
    struct alarms all = {0};
    for (size_t i = 1; i < d->groups.count; i++) {
        const struct group_actors *group = &d->groups.items[i];
        if (group->condition > own.condition) {
            own.condition = group->condition;
            own.group = group->group;
        }
    }
    if (memcmp(&own, &c->own.alarm, sizeof(own)) != 0) {
        c->own.alarm = own;
        raft_checks_hurry(c);
    }
    for (size_t i = 0; i <= c->count && all.count < MEMBERS_MAX; i++) {
        const struct alarm *alarm = i == 0 ? &own : &c->others[i - 1].alarm;
        if (alarm->condition != CONDITION_SOUND) {
            all.items[all.count++] = *alarm;
        }
    }
    if (memcmp(&all, &d->alarms, sizeof(all)) != 0) {
        d->alarms = all;
        raft_status_touch(d->replica.actor);
    }
}

void duty_alarms_visit(const struct cluster_duties *d, struct node_metrics *metrics)
{
    for (size_t i = d->groups.count; i-- > 0;) {
        if (d->groups.items[i].group != GROUP_BATCHER) {
            node_metrics_visit(metrics, d->groups.items[i].raft, RAFT_CHECK_STATE);
        }
    }
}
