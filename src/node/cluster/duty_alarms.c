/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_alarms.c: collects which members have a replica that is not sound (damage.h). The data groups of this node tell
 * their conditions. The reports of group 0 carry the worst one to all members, also to those without a replica of that
 * group.
 */
#include "duties_state.h"

#include <string.h>

void duty_alarms_take(struct raft_actor *a, const struct group_actors *group)
{
    size_t at = group_links_find(&a->duties->groups, group->group);
    if (at != SIZE_MAX && a->duties->groups.items[at].raft == group->raft) {
        a->duties->groups.items[at].condition = group->condition;
        a->checks.judges = true;
    }
}

void duty_alarms_look(struct raft_actor *a)
{
    struct raft_checks *c = &a->checks;
    struct alarm own = {.member = a->own.member_id, .condition = c->own.condition};
    struct alarms all = {0};
    for (size_t i = 1; i < a->duties->groups.count; i++) {
        const struct group_actors *group = &a->duties->groups.items[i];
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
    if (memcmp(&all, &a->duties->alarms, sizeof(all)) != 0) {
        a->duties->alarms = all;
        a->effects.state_changed = true;
    }
}

void duty_alarms_visit(const struct raft_actor *a, struct node_metrics *metrics)
{
    for (size_t i = a->duties->groups.count; i-- > 0;) {
        if (a->duties->groups.items[i].group != GROUP_BATCHER) {
            node_metrics_visit(metrics, a->duties->groups.items[i].raft, RAFT_CHECK_STATE);
        }
    }
}
