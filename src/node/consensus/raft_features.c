/* SPDX-License-Identifier: Apache-2.0 */
/* raft_features.c: the leader raises the feature level (feature.h) when every member has announced that it understands
 * a higher one. It does so at once if a request needs the level. Otherwise it waits for a while, in which members can
 * still go back to the earlier version. A level below FEATURE_LEVEL_OLDEST is raised at once. */
#include "raft_state.h"

#include "feature_gate.h"

#include <stdio.h>
#include <string.h>

static struct feature_decision decide(const struct raft_actor *a)
{
    const struct configuration *c = raft_configuration(a->core);
    struct feature_view view = {.in_use = MAX(c->feature_level, (unsigned)FEATURE_LEVEL_OLDEST), .count = c->count};
    for (size_t i = 0; i < c->count; i++) {
        const struct peer_hello *hello = raft_actor_hello(a, c->members[i].id);
        view.members[i] = (struct feature_member){
            .id = c->members[i].id, .heard = hello != NULL, .level = hello != NULL ? hello->feature_level : 0};
    }
    return feature_decide(&view);
}

bool raft_features_possible(const struct raft_actor *a, unsigned level)
{
    /* A data group may follow group 0 at once, also while one of its members is down. */
    bool cluster_uses = a->to.group != GROUP_DEFAULT && level <= a->peers.configuration.feature_level;
    return level <= FEATURE_LEVEL_OLDEST || cluster_uses || level <= decide(a).level;
}

enum err raft_features_raise(struct raft_actor *a, unsigned level, uint64_t now_us)
{
    const struct configuration *current = raft_configuration(a->core);
    if (level <= current->feature_level) {
        return OK;
    }
    if (!raft_features_possible(a, level)) {
        return ERR_NOT_AGREED;
    }
    struct configuration *target = mem_dup(current, sizeof(*target));
    target->feature_level = level;
    struct raft_event event = {.type = RAFT_EVENT_CHANGE_CONFIGURATION, .now_us = now_us};
    event.change.target = target;
    raft_actor_step(a, &event);
    mem_free(target);
    return event.change.error;
}

static uint64_t wait_us(const struct raft_actor *a)
{
    return (uint64_t)a->config.finish_upgrade_after_s * 1000000;
}

void raft_features_look(struct raft_actor *a, uint64_t now_us)
{
    struct raft_status status;
    raft_status(a->core, &status);
    const struct configuration *c = raft_configuration(a->core);
    unsigned level = status.role == RAFT_LEADER && c->count > 0 ? decide(a).level : 0;
    if (level <= c->feature_level) {
        a->upgraded_since_us = 0;
        return;
    }
    if (a->upgraded_since_us == 0) {
        a->upgraded_since_us = now_us;
    }
    bool is_due = now_us - a->upgraded_since_us >= wait_us(a) && !c->policy.paused;
    if (raft_pilot_settled(a, &status)) {
        enum err error = raft_features_raise(a, is_due ? level : FEATURE_LEVEL_OLDEST, now_us);
        UNUSED(error); /* not possible now; the next look tries again */
    }
}

bool raft_features_leader_reads(const struct raft_actor *a, const struct raft_status *status, unsigned level)
{
    const struct peer_hello *hello = raft_actor_hello(a, status->leader);
    return level <= FEATURE_LEVEL_OLDEST || (hello != NULL && level <= hello->feature_level);
}

/* ---- for the operator ------------------------------------------------------------------------------------------- */

static void add_release(struct upgrade_report *out, uint64_t id, const struct peer_hello *hello)
{
    out->members[out->member_count].id = id;
    (void)snprintf(out->members[out->member_count].release, sizeof(out->members[0].release), "%s", hello->release);
    out->member_count++;
}

static void say_wait(const struct raft_actor *a, const struct feature_decision *decision, char *out, size_t size)
{
    const struct configuration *c = raft_configuration(a->core);
    int at = configuration_find(c, decision->member);
    const char *name = at < 0 ? "" : c->members[at].name;
    switch (decision->wait) {
    case FEATURE_WAITS_FOR_NOTHING:
        break;
    case FEATURE_WAITS_FOR_UPGRADE:
        (void)snprintf(out, size, "%s runs an older version: upgrade it", name);
        break;
    case FEATURE_WAITS_FOR_SILENT:
        (void)snprintf(out, size, "%s is not connected: start it with the new version, or remove it", name);
        break;
    }
}

void raft_features_report(const struct raft_actor *a, struct upgrade_report *out)
{
    struct raft_status status;
    raft_status(a->core, &status);
    const struct configuration *c = raft_configuration(a->core);
    memset(out, 0, sizeof(*out));
    out->feature_level = out->possible_level = status.feature_level;
    for (size_t i = 0; i < c->count; i++) {
        const struct peer_hello *hello = raft_actor_hello(a, c->members[i].id);
        if (hello != NULL) {
            add_release(out, c->members[i].id, hello);
        }
    }
    if (status.role == RAFT_LEADER && c->count > 0) {
        struct feature_decision decision = decide(a);
        out->possible_level = decision.level;
        say_wait(a, &decision, out->waits_for, sizeof(out->waits_for));
        if (decision.level > c->feature_level && c->policy.paused) {
            (void)snprintf(out->waits_for, sizeof(out->waits_for),
                           "the autopilot is paused: run 'holdfastctl cluster resume'");
        }
        uint64_t waited_us = a->upgraded_since_us != 0 ? a->now_us - a->upgraded_since_us : 0;
        out->raises_in_us = waited_us < wait_us(a) ? wait_us(a) - waited_us : 0;
    }
}
