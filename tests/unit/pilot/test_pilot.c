/* SPDX-License-Identifier: Apache-2.0 */
/* test_pilot.c: the autopilot's rules one by one, and all of them on random views. Trap 43: silence never shrinks the
 * quorum, a voter is removed only together with its replacement, and nothing changes without a majority of the present
 * voters. Trap 40: the number of voters is odd, and changes from 3 to 5 and back in one step. */
#include "suite.h"

#include "pilot.h"

#define SECOND UINT64_C(1000000)

struct world {
    struct configuration configuration;
    struct pilot_view view;
    struct pilot_policy policy;
};

/* `voters` voters from n1 on, then `standbys` standbys. All are alive, caught up and steady, and n1 leads. */
static void world_make(struct world *w, size_t voters, size_t standbys)
{
    memset(w, 0, sizeof(*w));
    w->configuration.cluster_id = 1;
    w->configuration.count = voters + standbys;
    for (size_t i = 0; i < voters + standbys; i++) {
        struct member *m = &w->configuration.members[i];
        m->id = 100 + i;
        (void)snprintf(m->name, sizeof(m->name), "n%zu", i + 1);
        m->voter_incoming = m->voter_outgoing = i < voters;
        w->view.members[i] =
            (struct pilot_member){.id = m->id, .alive = true, .steady_us = 3600 * SECOND, .caught_up = true};
    }
    w->view.configuration = &w->configuration;
    w->view.member_count = w->configuration.count;
    w->view.settled = true;
    w->view.leader_id = 100;
    w->view.settle_us = 10 * SECOND;
    w->view.stable_us = 10 * SECOND;
    w->view.since_change_us = 3600 * SECOND;
    w->policy = (struct pilot_policy){.voters = 3, .heal_after_us = 30 * SECOND};
}

static void silence(struct world *w, size_t node, uint64_t seconds)
{
    w->view.members[node - 1].alive = false;
    w->view.members[node - 1].silent_us = seconds * SECOND;
    w->view.members[node - 1].steady_us = 0;
}

static enum pilot_action decide(const struct world *w, struct pilot_decision *out)
{
    pilot_decide(&w->view, &w->policy, out);
    return out->action;
}

/* The voters of the target as digits: "1 3 4". */
static const char *voters(const struct pilot_decision *d, char out[64])
{
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < d->target.count; i++) {
        if (d->target.members[i].voter_incoming) {
            used += (size_t)snprintf(out + used, 64 - used, "%s%s", used > 0 ? " " : "", d->target.members[i].name + 1);
        }
    }
    return out;
}

static void rests(void)
{
    struct world w;
    struct pilot_decision d;
    for (size_t standbys = 0; standbys <= 3; standbys++) {
        world_make(&w, 3, standbys);
        CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
    }
    world_make(&w, 3, 1);
    silence(&w, 2, 29); /* not long enough */
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
    world_make(&w, 3, 1);
    silence(&w, 4, 9999); /* a standby may be silent for ever */
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
}

static void replaces_a_silent_voter(void)
{
    struct world w;
    struct pilot_decision d;
    char text[64];
    world_make(&w, 3, 2);
    silence(&w, 2, 40);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 3 4");
    CU_ASSERT_STRING_EQUAL(d.reason, "replace n2 (unreachable for 40 s) with n4");
    /* the member stays, as a standby */
    CU_ASSERT_EQUAL(d.target.count, 5);
    /* the voter that has been silent longest, one at a time */
    world_make(&w, 5, 2);
    w.policy.voters = 5;
    silence(&w, 2, 40);
    silence(&w, 5, 50);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 2 3 4 6");
}

static void waits(void)
{
    struct world w;
    struct pilot_decision d;
    world_make(&w, 3, 0);
    silence(&w, 2, 40); /* no standby can replace it */
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, "no healthy, caught-up standby"));

    world_make(&w, 3, 1);
    silence(&w, 2, 40);
    w.view.members[3].caught_up = false;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    w.view.members[3].caught_up = true;
    w.view.members[3].unfit = true;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    w.view.members[3].unfit = false;
    w.view.members[3].steady_us = 9 * SECOND;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    w.view.members[3].steady_us = 10 * SECOND;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);

    w.view.since_change_us = 9 * SECOND;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    w.view.since_change_us = 10 * SECOND;
    w.view.settled = false;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    w.view.settled = true;
    w.policy.paused = true;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    w.policy.paused = false;
    w.policy.heal_after_us = UINT64_MAX;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
}

/* Trap 43: without a majority of the present voters nothing changes, and silence shrinks nothing. */
static void never_without_a_majority(void)
{
    struct world w;
    struct pilot_decision d;
    world_make(&w, 3, 2);
    silence(&w, 2, 40);
    silence(&w, 3, 40);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    CU_ASSERT_PTR_NOT_NULL(strstr(d.reason, "quorum"));
    world_make(&w, 5, 0);
    w.policy.voters = PILOT_VOTERS_AUTO;
    silence(&w, 4, 4000);
    silence(&w, 5, 4000);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    w.policy.voters = 5;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
}

static void scales_in_one_step(void)
{
    struct world w;
    struct pilot_decision d;
    char text[64];
    world_make(&w, 3, 2);
    w.policy.voters = 5;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 2 3 4 5");
    w.view.members[4].caught_up = false; /* four voters would be no better than three */
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
    world_make(&w, 3, 2);
    w.policy.voters = PILOT_VOTERS_AUTO;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 2 3 4 5");
    /* the node that created the cluster, and the first to join it */
    world_make(&w, 1, 1);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
    world_make(&w, 1, 2);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 2 3");

    world_make(&w, 5, 0);
    w.view.leader_id = 104;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 2 5"); /* not the leader */
    silence(&w, 1, 1);                                 /* but a silent voter */
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "2 3 5");
    world_make(&w, 5, 1);
    w.policy.voters = PILOT_VOTERS_AUTO;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
}

static void depart(struct world *w, size_t node, uint64_t seconds)
{
    silence(w, node, seconds);
    w->view.members[node - 1].not_in_dns = true;
}

/* Rule 9. */
static void auto_shrinks_when_voters_leave_dns(void)
{
    struct world w;
    struct pilot_decision d;
    char text[64];
    world_make(&w, 5, 0);
    w.policy.voters = PILOT_VOTERS_AUTO;
    depart(&w, 2, 29);
    depart(&w, 4, 29);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST); /* they may only be restarting */
    depart(&w, 2, 30);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 3 5");
    w.policy.voters = 5;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
    w.policy.voters = PILOT_VOTERS_AUTO;
    depart(&w, 5, 30);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT); /* rule 2 */

    world_make(&w, 5, 1);
    w.policy.voters = PILOT_VOTERS_AUTO;
    depart(&w, 2, 30);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 3 4 5 6");

    world_make(&w, 3, 0);
    w.policy.voters = PILOT_VOTERS_AUTO;
    depart(&w, 3, 4000);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_WAIT);
}

static void retires_on_request(void)
{
    struct world w;
    struct pilot_decision d;
    char text[64];
    world_make(&w, 3, 1);
    w.view.members[0].draining = true; /* the leader itself */
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "2 3 4");
    CU_ASSERT_STRING_EQUAL(d.reason, "replace n1 (draining) with n4");
}

static size_t alive_of(const struct world *w, const struct configuration *c, bool sound, size_t *total)
{
    size_t alive = 0;
    *total = 0;
    for (size_t i = 0; i < c->count; i++) {
        if (c->members[i].voter_incoming) {
            const struct pilot_member *seen = &w->view.members[i];
            ++*total;
            alive += seen->alive && (!sound || (seen->caught_up && !seen->unfit));
        }
    }
    return alive;
}

/* On any view: a change keeps the rules, the same view gives the same change, and in the end there is nothing to
 * change. */
static void random_views(void)
{
    uint64_t seed = 20261125;
    size_t changes = 0;
    for (int round = 0; round < 20000; round++) {
        struct world w;
        struct pilot_decision d;
        struct pilot_decision again;
        world_make(&w, 1 + random_below(&seed, 5), random_below(&seed, 5));
        static const uint32_t settings[] = {PILOT_VOTERS_AUTO, 1, 3, 5};
        w.policy.voters = settings[random_below(&seed, 4)];
        for (size_t i = 1; i < w.configuration.count; i++) {
            struct pilot_member *m = &w.view.members[i];
            if (random_below(&seed, 3) == 0) {
                silence(&w, i + 1, random_below(&seed, 60));
            }
            m->caught_up = random_below(&seed, 4) != 0;
            m->unfit = random_below(&seed, 8) == 0;
            m->draining = random_below(&seed, 16) == 0;
            m->steady_us = m->alive ? random_below(&seed, 40) * SECOND : 0;
        }
        w.view.settled = random_below(&seed, 8) != 0;
        for (int step = 0; step < 12; step++) {
            enum pilot_action action = decide(&w, &d);
            (void)decide(&w, &again);
            CU_ASSERT_EQUAL(memcmp(&d, &again, sizeof(d)), 0);
            CU_ASSERT_EQUAL(action == PILOT_REST, d.reason[0] == '\0');
            if (action != PILOT_CHANGE) {
                break;
            }
            changes++;
            size_t before = 0;
            size_t after = 0;
            CU_ASSERT_FATAL(w.view.settled);
            CU_ASSERT(2 * alive_of(&w, &w.configuration, false, &before) > before);
            CU_ASSERT(2 * alive_of(&w, &d.target, true, &after) > after);
            CU_ASSERT_EQUAL(d.target.count, w.configuration.count);
            CU_ASSERT(after % 2 == 1 || after == before); /* a replacement keeps the number of voters */
            CU_ASSERT(after >= before || (w.policy.voters != 0 && after == w.policy.voters));
            for (size_t i = 0; i < d.target.count; i++) {
                d.target.members[i].voter_outgoing = d.target.members[i].voter_incoming;
            }
            w.configuration = d.target;
            CU_ASSERT_NOT_EQUAL_FATAL(step, 11); /* it ends */
        }
    }
    CU_ASSERT(changes > 2000);
}

/* One letter for each member. */
static void in_zones(struct world *w, const char *zones)
{
    for (size_t i = 0; zones[i] != '\0'; i++) {
        w->configuration.members[i].zone[0] = zones[i];
    }
}

static void voters_spread_over_the_zones(void)
{
    struct world w;
    struct pilot_decision d;
    char text[64];
    world_make(&w, 3, 3);
    in_zones(&w, "aababc");
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 3 6"); /* the leader keeps its vote */
    silence(&w, 6, 1);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST); /* two zones cannot do better */

    world_make(&w, 3, 3);
    in_zones(&w, "abcabc");
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
    silence(&w, 3, 40);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 2 6");

    world_make(&w, 1, 5);
    in_zones(&w, "aaabbc");
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 4 6");

    world_make(&w, 5, 0);
    in_zones(&w, "aabbc");
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 3 5");
}

static void a_leader_hands_over_to_a_higher_priority(void)
{
    struct world w;
    world_make(&w, 3, 1);
    w.configuration.members[3].preference = 5; /* a standby cannot lead */
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 0);
    w.configuration.members[0].preference = -1;
    w.configuration.members[2].preference = 1;
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 102);
    w.view.members[2].steady_us = SECOND;
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 101);
    w.configuration.members[1].draining = true;
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 0); /* no other can lead yet */
}

static void step_aside(struct world *w, size_t node, uint64_t seconds)
{
    w->view.members[node - 1].standing = STANDING_ASIDE;
    w->view.members[node - 1].aside_us = seconds * SECOND;
}

static void a_sick_voter_gives_its_vote_only_to_a_sound_standby(void)
{
    struct world w;
    struct pilot_decision d;
    char text[64];
    world_make(&w, 3, 2);
    step_aside(&w, 2, 9);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
    step_aside(&w, 2, 10);
    w.view.members[3].standing = STANDING_RETURNED;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 3 5");
    CU_ASSERT_STRING_EQUAL(d.reason, "replace n2 (degraded) with n5");
    w.policy.heal_after_us = UINT64_MAX;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
    w.policy.heal_after_us = 30 * SECOND;
    step_aside(&w, 5, 1);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 3 4");
    step_aside(&w, 4, 1);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
}

static void a_returned_standby_gets_the_vote_that_its_zone_lacks(void)
{
    struct world w;
    struct pilot_decision d;
    char text[64];
    world_make(&w, 3, 3);
    in_zones(&w, "aababc");
    step_aside(&w, 6, 99);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_REST);
    w.view.members[5].standing = STANDING_RETURNED;
    w.view.members[5].aside_us = 0;
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 3 6");
}

/* A cluster with one far member must still grow, and a sick voter is better than a dead one. */
static void a_sick_standby_votes_if_no_other_can(void)
{
    struct world w;
    struct pilot_decision d;
    char text[64];
    world_make(&w, 1, 2);
    step_aside(&w, 3, 99);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 2 3");
    world_make(&w, 3, 1);
    step_aside(&w, 4, 99);
    silence(&w, 2, 40);
    CU_ASSERT_EQUAL(decide(&w, &d), PILOT_CHANGE);
    CU_ASSERT_STRING_EQUAL(voters(&d, text), "1 3 4");
}

static void a_sick_leader_hands_over_to_the_soundest(void)
{
    struct world w;
    world_make(&w, 3, 0);
    w.configuration.members[1].preference = 5;
    w.view.members[1].standing = STANDING_RETURNED;
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 0); /* the priority counts again when n2 has been sound for a while */
    step_aside(&w, 1, 0);
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 102);
    step_aside(&w, 3, 0);
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 101);
    step_aside(&w, 2, 0);
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 0);
}

/* Behind a slow link, TCP may starve one connection. A transfer to that member times out again and again. */
static void a_sick_leader_avoids_a_member_with_a_backlog(void)
{
    struct world w;
    const struct standings standings = {0};
    struct vitals own = {.link_count = 2,
                         .links = {{.id = 101, .round_trip_us = 230000}, {.id = 102, .round_trip_us = 200000}}};
    CU_ASSERT_EQUAL(standings_nearest(&standings, &own), 101);
    own.links[0].round_trip_us = 600000;
    CU_ASSERT_EQUAL(standings_nearest(&standings, &own), 102);
    own.links[1].silent = true;
    CU_ASSERT_EQUAL(standings_nearest(&standings, &own), 101);

    world_make(&w, 3, 0);
    step_aside(&w, 1, 0);
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 101);
    w.view.members[2].is_nearest = true;
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 102);
    w.configuration.members[1].preference = 5;
    CU_ASSERT_EQUAL(pilot_successor(&w.view), 101);
}

SUITE("pilot: decisions", TEST(voters_spread_over_the_zones), TEST(a_leader_hands_over_to_a_higher_priority),
      TEST(a_sick_voter_gives_its_vote_only_to_a_sound_standby), TEST(a_sick_standby_votes_if_no_other_can),
      TEST(a_returned_standby_gets_the_vote_that_its_zone_lacks), TEST(a_sick_leader_hands_over_to_the_soundest),
      TEST(a_sick_leader_avoids_a_member_with_a_backlog), TEST(rests), TEST(replaces_a_silent_voter), TEST(waits),
      TEST(never_without_a_majority), TEST(scales_in_one_step), TEST(auto_shrinks_when_voters_leave_dns),
      TEST(retires_on_request), TEST(random_views))
