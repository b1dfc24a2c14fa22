/* SPDX-License-Identifier: Apache-2.0 */
/* pilot.c: see pilot.h. The checks run in this order, and the first that applies is the decision: whether a change is
 * possible at all, whether there are too many voters, whether a voter must be replaced, whether there are too few,
 * whether a zone has too many. */
#include "pilot.h"

#include "margin.h"

#include <stdio.h>
#include <string.h>

/* A silent voter keeps its vote for heal_after_s, because it may only be restarting. A voter that has stepped aside is
 * running, so it waits no longer than this. */
#define ASIDE_KEEPS_VOTE_US UINT64_C(10000000)

#define AUTO_SHRINKS_TO 3 /* rule 9 */

/* A member: what the configuration says, and what the leader sees. */
struct candidate {
    const struct member *member;
    const struct pilot_member *seen;
};

struct table {
    struct candidate items[MEMBERS_MAX]; /* in order of names */
    size_t count;
};

const struct pilot_member *pilot_seen(const struct pilot_view *view, uint64_t id)
{
    for (size_t i = 0; i < view->member_count; i++) {
        if (view->members[i].id == id) {
            return &view->members[i];
        }
    }
    return NULL;
}

struct pilot_policy pilot_policy_of(const struct configuration *configuration)
{
    const struct membership_policy *p = &configuration->policy;
    return (struct pilot_policy){
        .voters = p->voters,
        .heal_after_us = p->heal_after_s == POLICY_HEAL_NEVER ? UINT64_MAX : (uint64_t)p->heal_after_s * 1000000,
        .paused = p->paused,
    };
}

/* Pairs each member with the leader's view of it. The table is sorted by name, so that names break ties (rule 8). */
static void table_fill(struct table *t, const struct pilot_view *view)
{
    t->count = 0;
    for (size_t i = 0; i < view->configuration->count; i++) {
        struct candidate added = {.member = &view->configuration->members[i]};
        added.seen = pilot_seen(view, added.member->id);
        ASSERT(added.seen != NULL);
        size_t at = t->count++;
        while (at > 0 && strcmp(t->items[at - 1].member->name, added.member->name) > 0) {
            t->items[at] = t->items[at - 1];
            at--;
        }
        t->items[at] = added;
    }
}

static bool is_voter(const struct candidate *c)
{
    return c->member->voter_incoming;
}

bool pilot_is_sound(const struct pilot_member *seen)
{
    return seen != NULL && seen->alive && seen->caught_up && !seen->unfit;
}

static bool is_sound(const struct candidate *c)
{
    return pilot_is_sound(c->seen);
}

bool pilot_is_long_aside(const struct pilot_member *seen, uint64_t heal_after_us)
{
    return heal_after_us != UINT64_MAX && seen->aside_us >= MIN(heal_after_us, ASIDE_KEEPS_VOTE_US);
}

/* Whether the member is a standby that may become a voter (rule 4). */
static bool is_ready(const struct candidate *c, const struct pilot_view *view)
{
    return !is_voter(c) && is_sound(c) && !c->seen->draining && c->seen->steady_us >= view->stable_us;
}

static size_t voters_of(const struct table *t)
{
    size_t count = 0;
    for (size_t i = 0; i < t->count; i++) {
        count += is_voter(&t->items[i]);
    }
    return count;
}

/* ---- rule 2 and 3 ----------------------------------------------------------------------------------- */

/* Whether a majority of the present voters is alive (rule 2). */
static bool majority_alive(const struct table *t)
{
    struct margin alive = {0};
    for (size_t i = 0; i < t->count; i++) {
        if (is_voter(&t->items[i])) {
            margin_add_voter(&alive, t->items[i].seen->alive);
        }
    }
    return margin_has_majority(alive);
}

/* Whether a majority of the target's voters is alive and caught up (rule 3). */
static bool target_is_sound(const struct table *t, const struct configuration *target)
{
    struct margin sound = {0};
    for (size_t i = 0; i < t->count; i++) {
        int at = configuration_find(target, t->items[i].member->id);
        ASSERT(at >= 0);
        if (target->members[at].voter_incoming) {
            margin_add_voter(&sound, is_sound(&t->items[i]));
        }
    }
    return margin_has_majority(sound);
}

/* ---- choosing ---------------------------------------------------------------------------------------- */

/* Rules 6 and 7. */
static bool is_better_standby(const struct configuration *target, const struct candidate *c,
                              const struct candidate *best)
{
    bool is_aside = standing_is_aside(c->seen->standing);
    if (is_aside != standing_is_aside(best->seen->standing)) {
        return !is_aside;
    }
    size_t in_zone = configuration_zone_voters(target, c->member);
    size_t in_best_zone = configuration_zone_voters(target, best->member);
    if (in_zone != in_best_zone) {
        return in_zone < in_best_zone;
    }
    return c->seen->standing < best->seen->standing;
}

/* The standby that should be the next voter of the target; NULL: none is ready. */
static const struct candidate *ready_standby(const struct table *t, const struct pilot_view *view,
                                             const struct configuration *target)
{
    const struct candidate *best = NULL;
    for (const struct candidate *c = t->items; c < t->items + t->count; c++) {
        bool chosen = target->members[configuration_find(target, c->member->id)].voter_incoming;
        if (is_ready(c, view) && !chosen && (best == NULL || is_better_standby(target, c, best))) {
            best = c;
        }
    }
    return best;
}

static bool is_long_silent(const struct candidate *c, const struct pilot_policy *policy)
{
    return !c->seen->alive && c->seen->silent_us >= policy->heal_after_us;
}

/* The voter that most needs to be replaced; NULL: none does. */
static const struct candidate *failed_voter(const struct table *t, const struct pilot_policy *policy)
{
    const struct candidate *worst = NULL;
    for (size_t i = 0; i < t->count; i++) {
        const struct candidate *c = &t->items[i];
        if (is_voter(c) && (is_long_silent(c, policy) || c->seen->draining) &&
            (worst == NULL || c->seen->silent_us > worst->seen->silent_us)) {
            worst = c;
        }
    }
    return worst;
}

/* A voter that has stepped aside and should give its vote to a sound standby; NULL: there is none. A leader hands over
 * first. */
static const struct candidate *sick_voter(const struct table *t, const struct pilot_view *view,
                                          const struct pilot_policy *policy)
{
    for (const struct candidate *c = t->items; c < t->items + t->count; c++) {
        if (is_voter(c) && c->member->id != view->leader_id && pilot_is_long_aside(c->seen, policy->heal_after_us)) {
            return c;
        }
    }
    return NULL;
}

/* Chooses the voter of the target that should lose its vote first. That is one that is silent, unfit, sick or draining,
 * or else one in the zone with the most voters. Among equals it is the last by name, and the leader only if no other is
 * left.
 *
 * Only voters that share their zone with at least `crowded` other voters are considered. NULL: there is none. */
static const struct candidate *spare_voter(const struct table *t, const struct pilot_view *view,
                                           const struct configuration *target, size_t crowded)
{
    const struct candidate *best = NULL;
    size_t best_rank = 0;
    for (const struct candidate *c = t->items; c < t->items + t->count; c++) {
        size_t others = configuration_zone_voters(target, c->member);
        if (!target->members[configuration_find(target, c->member->id)].voter_incoming || others < crowded) {
            continue;
        }
        size_t rank = 2 * others + (c->member->id != view->leader_id);
        if (!is_sound(c) || c->seen->draining || standing_is_aside(c->seen->standing)) {
            rank = SIZE_MAX;
        }
        if (best == NULL || rank >= best_rank) {
            best = c;
            best_rank = rank;
        }
    }
    return best;
}

static void set_voter(struct configuration *target, const struct candidate *c, bool votes)
{
    int at = configuration_find(target, c->member->id);
    ASSERT(at >= 0);
    target->members[at].voter_incoming = votes;
}

uint32_t pilot_voters_wanted(const struct pilot_policy *policy, size_t long_lived_count)
{
    uint32_t wanted = policy->voters;
    if (wanted == PILOT_VOTERS_AUTO) {
        wanted = long_lived_count >= 5 ? 5 : 3;
    }
    if (wanted > long_lived_count) {
        wanted = long_lived_count == 0 ? 1 : (uint32_t)((long_lived_count - 1) / 2 * 2 + 1);
    }
    return wanted;
}

/* The number of members that are voters or could become voters. A silent voter counts, so that silence does not shrink
 * the quorum. */
static size_t long_lived_of(const struct table *t, const struct pilot_view *view)
{
    size_t count = 0;
    for (size_t i = 0; i < t->count; i++) {
        count += (is_voter(&t->items[i]) && !t->items[i].seen->draining) || is_ready(&t->items[i], view);
    }
    return count;
}

/* The number of voters that may stay. It is smaller than the present one only if the operator set that, or by rule 9.
 * Otherwise "auto" never shrinks it, because it would follow every silence of a standby. */
static size_t voters_allowed(const struct table *t, const struct pilot_view *view, const struct pilot_policy *policy)
{
    if (policy->voters != PILOT_VOTERS_AUTO) {
        return policy->voters;
    }
    size_t departed = 0;
    for (const struct candidate *c = t->items; c < t->items + t->count; c++) {
        departed += is_voter(c) && !c->seen->draining && c->seen->not_in_dns && is_long_silent(c, policy);
    }
    if (departed == 0) {
        return SIZE_MAX;
    }
    ASSERT(departed <= long_lived_of(t, view));
    uint32_t wanted = pilot_voters_wanted(policy, long_lived_of(t, view) - departed);
    return MAX(wanted, AUTO_SHRINKS_TO);
}

/* ---- decisions --------------------------------------------------------------------------------------- */

static void wait_for(struct pilot_decision *out, const char *reason)
{
    out->action = PILOT_WAIT;
    (void)snprintf(out->reason, sizeof(out->reason), "%s", reason);
}

/* Decide on the change if rule 3 allows it, else wait. */
static void change_to(const struct table *t, struct pilot_decision *out)
{
    ASSERT(out->target.count == t->count); /* the autopilot changes votes, never members */
    if (target_is_sound(t, &out->target)) {
        out->action = PILOT_CHANGE;
        return;
    }
    wait_for(out, "the new voters would not have a healthy, caught-up quorum");
}

static void say_replace(struct pilot_decision *out, const struct candidate *failed, const struct candidate *standby)
{
    if (failed->seen->alive) {
        (void)snprintf(out->reason, sizeof(out->reason), "replace %s (%s) with %s", failed->member->name,
                       failed->seen->draining ? "draining" : "degraded", standby->member->name);
    } else {
        (void)snprintf(out->reason, sizeof(out->reason), "replace %s (unreachable for %" PRIu64 " s) with %s",
                       failed->member->name, failed->seen->silent_us / 1000000, standby->member->name);
    }
}

/* Gives the vote of a silent, sick or draining voter to a standby. Without a ready standby, the voter keeps it (rule
 * 3). */
static void heal(const struct table *t, const struct pilot_view *view, const struct candidate *failed,
                 struct pilot_decision *out)
{
    ASSERT(is_voter(failed));
    set_voter(&out->target, failed, false);
    const struct candidate *standby = ready_standby(t, view, &out->target);
    if (standby == NULL) {
        set_voter(&out->target, failed, true);
        out->action = PILOT_WAIT;
        (void)snprintf(
            out->reason, sizeof(out->reason),
            "%s (%s) remains a voter, because no healthy, caught-up standby can replace it; start or add a node",
            failed->member->name, failed->seen->alive ? "draining" : "unreachable");
        return;
    }
    set_voter(&out->target, standby, true);
    say_replace(out, failed, standby);
    change_to(t, out);
}

/* Gives votes to ready standbys until there are `wanted` voters, all in one change (rule 5). */
static void grow(const struct table *t, const struct pilot_view *view, size_t voters, uint32_t wanted,
                 struct pilot_decision *out)
{
    ASSERT(voters < wanted);
    for (size_t i = 0; i < wanted - voters; i++) {
        const struct candidate *standby = ready_standby(t, view, &out->target);
        ASSERT(standby != NULL); /* wanted <= voters + ready standbys */
        set_voter(&out->target, standby, true);
    }
    (void)snprintf(out->reason, sizeof(out->reason), "grow from %zu voters to %" PRIu32, voters, wanted);
    change_to(t, out);
}

/* Takes votes away until there are `wanted` voters, all in one change (rule 5). */
static void shrink(const struct table *t, const struct pilot_view *view, size_t voters, uint32_t wanted,
                   struct pilot_decision *out)
{
    ASSERT(0 < wanted && wanted < voters);
    for (size_t i = 0; i < voters - wanted; i++) {
        set_voter(&out->target, spare_voter(t, view, &out->target, 0), false);
    }
    (void)snprintf(out->reason, sizeof(out->reason), "shrink from %zu voters to %" PRIu32, voters, wanted);
    change_to(t, out);
}

/* Moves a vote from a zone with many voters to a standby in a zone with fewer (rule 6). */
static void spread(const struct table *t, const struct candidate *crowded, const struct candidate *standby,
                   struct pilot_decision *out)
{
    ASSERT(is_voter(crowded) && !is_voter(standby));
    set_voter(&out->target, crowded, false);
    set_voter(&out->target, standby, true);
    (void)snprintf(out->reason, sizeof(out->reason), "replace %s with %s, to spread the voters across zones",
                   crowded->member->name, standby->member->name);
    change_to(t, out);
}

void pilot_decide(const struct pilot_view *view, const struct pilot_policy *policy, struct pilot_decision *out)
{
    struct table t;
    *out = (struct pilot_decision){.action = PILOT_REST, .target = *view->configuration};
    table_fill(&t, view);
    size_t voters = voters_of(&t);
    uint32_t wanted = pilot_voters_wanted(policy, long_lived_of(&t, view));
    const struct candidate *failed = failed_voter(&t, policy);
    size_t allowed = voters_allowed(&t, view, policy);
    bool too_many = voters > allowed;
    bool too_few = voters < wanted;
    const struct candidate *standby = ready_standby(&t, view, view->configuration), *crowded = NULL;
    if (standby != NULL && !standing_is_aside(standby->seen->standing)) {
        failed = failed != NULL ? failed : sick_voter(&t, view, policy);
        size_t there = configuration_zone_voters(view->configuration, standby->member);
        crowded = spare_voter(&t, view, view->configuration, there + 1);
    }
    if (failed == NULL && !too_many && !too_few && crowded == NULL) {
        return;
    }
    if (policy->paused) {
        wait_for(out, "the voters need to change; run 'holdfastctl cluster resume'");
    } else if (!view->settled) {
        wait_for(out, "a membership change is in progress");
    } else if (view->since_change_us < view->settle_us) {
        wait_for(out, "the last election or membership change is still settling");
    } else if (!majority_alive(&t)) {
        wait_for(out, "a quorum of the voters is not reachable");
    } else if (too_many) {
        shrink(&t, view, voters, (uint32_t)allowed, out); /* removes silent voters first */
    } else if (failed != NULL) {
        heal(&t, view, failed, out);
    } else if (too_few) {
        grow(&t, view, voters, wanted, out);
    } else {
        spread(&t, crowded, standby, out);
    }
}

/* ---- leadership -------------------------------------------------------------------------------------- */

bool pilot_prefers(const struct pilot_view *view, const struct member *voter, int own)
{
    const struct pilot_member *seen = pilot_seen(view, voter->id);
    return voter->preference > own && pilot_is_sound(seen) && seen->standing == STANDING_SOUND &&
           seen->steady_us >= view->settle_us;
}

bool pilot_is_better_successor(const struct pilot_view *view, const struct member *voter, const struct member *best)
{
    if (best == NULL) {
        return true;
    }
    const struct pilot_member *seen = pilot_seen(view, voter->id), *to_beat = pilot_seen(view, best->id);
    if (seen->standing != to_beat->standing) {
        return seen->standing < to_beat->standing;
    }
    if (voter->preference != best->preference) {
        return voter->preference > best->preference;
    }
    return seen->is_nearest;
}

/* Whether the leader should hand over to this voter. */
static bool may_succeed(const struct pilot_view *view, const struct member *leader, const struct member *voter)
{
    const struct pilot_member *seen = pilot_seen(view, voter->id);
    if (!voter->voter_incoming || voter->draining || !pilot_is_sound(seen)) {
        return false;
    }
    bool is_sick = standing_is_aside(pilot_seen(view, leader->id)->standing);
    return leader->draining || (is_sick && !standing_is_aside(seen->standing)) ||
           pilot_prefers(view, voter, leader->preference);
}

uint64_t pilot_successor(const struct pilot_view *view)
{
    const struct configuration *c = view->configuration;
    const struct member *best = NULL;
    int at = configuration_find(c, view->leader_id);
    if (at < 0 || !view->settled) {
        return 0;
    }
    const struct member *own = &c->members[at];
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        if (may_succeed(view, own, m) && pilot_is_better_successor(view, m, best)) {
            best = m;
        }
    }
    return best != NULL ? best->id : 0;
}
