/* SPDX-License-Identifier: Apache-2.0 */
/* test_duty_pilot.c: how the leader sees the members, and what its autopilot does over time, with a real core. Standbys
 * become voters after they were heard for a while. A silent voter is replaced in one joint step and never just removed
 * (traps 40, 43). There is one change at a time (trap 39). A new leader starts from its own observations.
 * tests/unit/pilot tests the rules one by one. */
#include "../consensus/raft_harness.h"

#define SETTLE (2 * HARNESS_ELECTION)
#define STABLE (5 * HARNESS_ELECTION)

static struct pilot_view seen;
static struct cluster_report report;

static const struct pilot_member *shown(const struct raft_harness *h, uint64_t node)
{
    raft_pilot_view(h->raft, h->now_us, &seen);
    for (size_t i = 0; i < seen.member_count; i++) {
        if (seen.members[i].id == HARNESS_ID(node)) {
            return &seen.members[i];
        }
    }
    CU_FAIL_FATAL("no such member");
    return NULL;
}

static const struct cluster_report *report_of(const struct raft_harness *h)
{
    raft_pilot_report(h->raft, h->now_us, &report);
    return &report;
}

static bool votes(const struct raft_harness *h, uint64_t node)
{
    return configuration_is_voter(raft_harness_members(h), HARNESS_ID(node));
}

static void set_policy(struct raft_harness *h, uint64_t number, uint32_t voters, uint32_t heal_after_s)
{
    const struct member_request request = {.action = MEMBER_POLICY,
                                           .set_voters = true,
                                           .set_heal_after_s = true,
                                           .policy = {.voters = voters, .heal_after_s = heal_after_s}};
    raft_harness_ask(h, number, 60 * HARNESS_SECOND, &request);
    raft_harness_run(h, HARNESS_SECOND / 2);
    CU_ASSERT_EQUAL_FATAL(raft_harness_told(h, number), OK);
}

static void pause_pilot(struct raft_harness *h, uint64_t number, bool paused)
{
    const struct member_request request = {.action = MEMBER_POLICY, .set_paused = true, .policy = {.paused = paused}};
    raft_harness_ask(h, number, 60 * HARNESS_SECOND, &request);
    raft_harness_run(h, HARNESS_SECOND / 2);
    CU_ASSERT_EQUAL_FATAL(raft_harness_told(h, number), OK);
}

/* Run until these members vote, for at most this long. Returns how long it took; UINT64_MAX: it did not happen. */
static uint64_t run_until_voters(struct raft_harness *h, size_t count, uint64_t limit_us)
{
    uint64_t start_us = h->now_us;
    while (h->now_us - start_us < limit_us) {
        const struct configuration *c = raft_settled_configuration(h->raft->core);
        if (configuration_voter_count(c) == count && !configuration_is_joint(c)) {
            return h->now_us - start_us;
        }
        raft_harness_run(h, HARNESS_STEP);
    }
    return UINT64_MAX;
}

/* A higher term arrives: this node no longer leads, and is elected again. */
static void lead_again(struct raft_harness *h)
{
    struct raft_status status;
    raft_status(h->raft->core, &status);
    uint64_t term = status.current_term;
    raft_harness_receive(h, (struct raft_message){.type = RAFT_APPEND_REPLY, .from = HARNESS_ID(2), .term = term + 1});
    raft_harness_round(h);
    raft_status(h->raft->core, &status);
    CU_ASSERT_EQUAL(status.role, RAFT_FOLLOWER);
    CU_ASSERT_FALSE(report_of(h)->leads);
    for (size_t i = 0; i < 500 && !raft_harness_leads(h); i++) {
        raft_harness_run(h, HARNESS_STEP);
    }
    CU_ASSERT_TRUE_FATAL(raft_harness_leads(h));
}

/* ---- what is seen -------------------------------------------------------------------------------------------- */

static void what_a_leader_sees(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 4, 3);
    raft_harness_run(&h, 2 * HARNESS_SECOND);
    for (uint64_t node = 1; node <= 4; node++) {
        const struct pilot_member *m = shown(&h, node);
        CU_ASSERT_TRUE(m->alive);
        CU_ASSERT_TRUE(m->caught_up);
        CU_ASSERT_FALSE(m->unfit);
        CU_ASSERT_EQUAL(m->silent_us, 0);
        CU_ASSERT_TRUE(m->steady_us >= HARNESS_SECOND / 2);
        CU_ASSERT_TRUE(m->steady_us <= 3 * HARNESS_SECOND);
    }
    CU_ASSERT_EQUAL(seen.leader_id, HARNESS_ID(1));
    CU_ASSERT_TRUE(seen.settled);
    CU_ASSERT_EQUAL(seen.settle_us, SETTLE);
    CU_ASSERT_EQUAL(seen.stable_us, STABLE);

    harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, HARNESS_ELECTION / 2);
    CU_ASSERT_TRUE(shown(&h, 3)->alive); /* not yet */
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_FALSE(shown(&h, 3)->alive);
    CU_ASSERT_EQUAL(shown(&h, 3)->steady_us, 0);
    CU_ASSERT_TRUE(shown(&h, 3)->silent_us >= 3 * HARNESS_SECOND);
    CU_ASSERT_TRUE(shown(&h, 3)->silent_us <= 4 * HARNESS_SECOND);
    harness_other(&h, 3)->silent = false;
    raft_harness_run(&h, 2 * HARNESS_SECOND);
    CU_ASSERT_TRUE(shown(&h, 3)->alive);
    CU_ASSERT_TRUE(shown(&h, 3)->steady_us <= 2 * HARNESS_SECOND); /* counted again from here */

    harness_other(&h, 2)->damaged = true;
    harness_other(&h, 3)->disk_age_us = HARNESS_ELECTION;
    raft_harness_run(&h, HARNESS_SECOND / 2);
    CU_ASSERT_TRUE(shown(&h, 2)->unfit);
    CU_ASSERT_TRUE(shown(&h, 3)->unfit);
    CU_ASSERT_FALSE(shown(&h, 4)->unfit);
    raft_harness_destroy(&h);
}

/* A member that this leader has never heard counts as silent since it leads, not longer. */
static void silence_is_counted_from_this_lead(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 3, 3);
    harness_started(h.actor, h.now_us);
    harness_other(&h, 3)->silent = true;
    raft_harness_up(&h, 2);
    raft_harness_run(&h, 60 * HARNESS_SECOND);
    CU_ASSERT_TRUE_FATAL(raft_harness_leads(&h));
    uint64_t led_us = h.now_us - h.raft->pilot.led_since_us;
    CU_ASSERT_EQUAL(shown(&h, 3)->silent_us, led_us);
    lead_again(&h);
    CU_ASSERT_TRUE(shown(&h, 3)->silent_us < 2 * HARNESS_SECOND);
    raft_harness_destroy(&h);
}

/* The leader's own last index is that of this moment, as for the other members, not that of its last change of state.
 */
static void a_leader_does_not_lag_behind_itself(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->request_id = REQUEST_ID(0, 1);
    m->deadline_us = h.now_us + HARNESS_SECOND;
    m->command = bytes_copy(view_of_text("command"));
    ACTOR_SEND(h.actor, m);
    raft_harness_run(&h, 10 * HARNESS_STEP);
    struct raft_status status;
    raft_status(h.raft->core, &status);
    const struct cluster_report *r = report_of(&h);
    CU_ASSERT_EQUAL_FATAL(r->member_count, 3);
    for (size_t i = 0; i < r->member_count; i++) {
        CU_ASSERT_EQUAL(r->members[i].match_index, status.last_log_index);
    }
    raft_harness_destroy(&h);
}

static void who_does_not_lead_says_nothing_of_the_members(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    CU_ASSERT_FALSE(report_of(&h)->leads);
    CU_ASSERT_EQUAL(report.member_count, 0);
    raft_harness_run(&h, 10 * HARNESS_MS);
    raft_harness_destroy(&h);
}

static void what_it_reports(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    struct raft_status status;
    raft_status(h.raft->core, &status);
    CU_ASSERT_TRUE(report_of(&h)->leads);
    CU_ASSERT_EQUAL(report.action, PILOT_REST);
    CU_ASSERT_EQUAL(report.voters_wanted, 3);
    CU_ASSERT_EQUAL(report.member_count, 3);
    CU_ASSERT_STRING_EQUAL(report.last_change, "");
    CU_ASSERT_EQUAL(report.last_change_ago_us, 0);
    for (size_t i = 0; i < report.member_count; i++) {
        CU_ASSERT_EQUAL(report.members[i].match_index, status.last_log_index);
    }
    raft_harness_destroy(&h);
}

/* ---- what is done -------------------------------------------------------------------------------------------- */

/* One node creates a cluster, and two others call it. They vote when they have been heard without a break for a while,
 * both in one joint step (trap 40). */
static void standbys_get_a_vote(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 1, 1);
    raft_harness_up(&h, 2);
    raft_harness_up(&h, 3);
    uint64_t took_us = run_until_voters(&h, 3, 30 * HARNESS_SECOND);
    CU_ASSERT_TRUE(took_us >= STABLE);
    CU_ASSERT_TRUE(took_us <= STABLE + 5 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.config_entries, 4); /* two new members, C_old,new and C_new */
    CU_ASSERT_STRING_EQUAL(report_of(&h)->last_change, "grow from 1 voters to 3");
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    CU_ASSERT_TRUE(report_of(&h)->last_change_ago_us >= 3 * HARNESS_SECOND);
    CU_ASSERT_TRUE(report.last_change_ago_us <= 4 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(report.action, PILOT_REST);
    raft_harness_destroy(&h);
}

/* After a break the wait starts again. A standby that is damaged, or whose disk hangs, waits until it has recovered. */
static void a_standby_has_to_be_sound_for_a_while(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 1, 1);
    raft_harness_up(&h, 2);
    raft_harness_up(&h, 3);
    raft_harness_run(&h, STABLE - HARNESS_SECOND);
    harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, 2 * HARNESS_SECOND);
    harness_other(&h, 3)->silent = false;
    CU_ASSERT_EQUAL(run_until_voters(&h, 3, STABLE - HARNESS_SECOND), UINT64_MAX);
    harness_other(&h, 2)->damaged = true;
    CU_ASSERT_EQUAL(run_until_voters(&h, 3, 2 * STABLE), UINT64_MAX);
    harness_other(&h, 2)->damaged = false;
    harness_other(&h, 3)->disk_age_us = 2 * HARNESS_ELECTION;
    CU_ASSERT_EQUAL(run_until_voters(&h, 3, 2 * STABLE), UINT64_MAX);
    CU_ASSERT_EQUAL(configuration_voter_count(raft_harness_members(&h)), 1);
    harness_other(&h, 3)->disk_age_us = 0;
    CU_ASSERT_NOT_EQUAL(run_until_voters(&h, 3, STABLE), UINT64_MAX);
    raft_harness_destroy(&h);
}

/* Trap 43: with healing on, a standby that has the log replaces a silent voter in one step. */
static void a_silent_voter_is_replaced(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 4, 3);
    set_policy(&h, 1, 3, 20);
    raft_harness_run(&h, STABLE + SETTLE);
    size_t entries = h.config_entries;
    harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, 19 * HARNESS_SECOND);
    CU_ASSERT_TRUE(votes(&h, 3));
    CU_ASSERT_FALSE(votes(&h, 4));
    raft_harness_run(&h, 4 * HARNESS_SECOND);
    CU_ASSERT_FALSE(votes(&h, 3));
    CU_ASSERT_TRUE(votes(&h, 4));
    CU_ASSERT_EQUAL(configuration_voter_count(raft_harness_members(&h)), 3);
    CU_ASSERT_EQUAL(h.config_entries, entries + 2);
    CU_ASSERT_STRING_EQUAL(report_of(&h)->last_change, "replace n3 (unreachable for 20 s) with n4");
    raft_harness_destroy(&h);
}

/* Not without a standby, not with healing off, not while another program changes members, and not without a majority of
 * the voters alive. */
static void silence_alone_takes_no_vote(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    set_policy(&h, 1, 3, 5);
    harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, 60 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(configuration_voter_count(raft_harness_members(&h)), 3);
    CU_ASSERT_EQUAL(report_of(&h)->action, PILOT_WAIT);
    raft_harness_destroy(&h);

    raft_harness_lead(&h, 4, 3);
    set_policy(&h, 1, 3, POLICY_HEAL_NEVER);
    harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, 600 * HARNESS_SECOND);
    CU_ASSERT_TRUE(votes(&h, 3));
    CU_ASSERT_FALSE(votes(&h, 4));
    raft_harness_destroy(&h);

    raft_harness_lead(&h, 4, 3);
    set_policy(&h, 1, 3, 5);
    pause_pilot(&h, 2, true);
    harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, 60 * HARNESS_SECOND);
    CU_ASSERT_TRUE(votes(&h, 3));
    CU_ASSERT_STRING_EQUAL(report_of(&h)->reason, "the voters need to change; run 'holdfastctl cluster resume'");
    pause_pilot(&h, 3, false);
    raft_harness_run(&h, 5 * HARNESS_SECOND);
    CU_ASSERT_FALSE(votes(&h, 3));
    CU_ASSERT_TRUE(votes(&h, 4));
    raft_harness_destroy(&h);
}

/* Two of three voters fall silent. The leader cannot repair that, and soon steps down. */
static void without_a_majority_nothing_is_changed(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 5, 3);
    set_policy(&h, 1, 3, 1);
    raft_harness_run(&h, STABLE + SETTLE);
    size_t entries = h.config_entries;
    harness_other(&h, 2)->silent = harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, 30 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(h.config_entries, entries);
    CU_ASSERT_TRUE(votes(&h, 2) && votes(&h, 3));
    CU_ASSERT_FALSE(raft_harness_leads(&h));
    raft_harness_destroy(&h);
}

/* Trap 39: two voters are lost one after the other. The second is replaced some time after the first replacement was
 * committed, not together with it. */
static void one_change_and_then_a_pause(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 5, 3);
    set_policy(&h, 1, 3, 10);
    raft_harness_run(&h, STABLE + SETTLE);
    harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, 9 * HARNESS_SECOND);
    CU_ASSERT_TRUE(votes(&h, 3));
    h.disk_waits = true; /* the change begins, and the others commit it: it is not settled before C_new is */
    raft_harness_run(&h, 3 * HARNESS_SECOND);
    h.disk_waits = false;
    raft_harness_round(&h);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_FALSE(votes(&h, 3));
    uint64_t first_us = h.raft->pilot.last_change_us;
    harness_other(&h, 2)->silent = true;
    raft_harness_run(&h, 30 * HARNESS_SECOND);
    CU_ASSERT_FALSE(votes(&h, 2));
    CU_ASSERT_TRUE(h.raft->pilot.last_change_us - first_us >= SETTLE);
    CU_ASSERT_EQUAL(configuration_voter_count(raft_harness_members(&h)), 3);
    raft_harness_destroy(&h);
}

/* The operator sets fewer voters. The leader is the last to lose its vote. */
static void fewer_voters_by_a_new_policy_only(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, SETTLE + HARNESS_SECOND);
    set_policy(&h, 1, 1, 60);
    /* the setting is a change, too, and half a second old, so the autopilot still waits */
    uint64_t took_us = run_until_voters(&h, 1, 10 * HARNESS_SECOND);
    CU_ASSERT_TRUE(took_us >= SETTLE - HARNESS_SECOND / 2 - HARNESS_STEP);
    CU_ASSERT_TRUE(took_us <= SETTLE + HARNESS_SECOND);
    CU_ASSERT_TRUE(votes(&h, 1));
    CU_ASSERT_EQUAL(raft_harness_members(&h)->count, 3); /* the others stay as standbys */
    raft_harness_destroy(&h);
}

/* ---- from lead to lead ----------------------------------------------------------------------------------------- */

/* A new leader does not have the observations of the one before, so standbys wait again. */
static void nothing_is_remembered_from_one_lead_to_the_next(void)
{
    struct raft_harness h;
    raft_harness_lead(&h, 3, 3);
    set_policy(&h, 1, 3, 5);
    raft_harness_up(&h, 4);
    raft_harness_run(&h, STABLE + SETTLE);
    CU_ASSERT_TRUE(shown(&h, 4)->steady_us >= STABLE);
    lead_again(&h);
    CU_ASSERT_TRUE(shown(&h, 4)->steady_us < HARNESS_ELECTION);
    CU_ASSERT_STRING_EQUAL(report_of(&h)->last_change, "");
    harness_other(&h, 3)->silent = true;
    raft_harness_run(&h, 4 * HARNESS_SECOND);
    CU_ASSERT_TRUE(votes(&h, 3));
    raft_harness_run(&h, 6 * HARNESS_SECOND);
    CU_ASSERT_FALSE(votes(&h, 3));
    CU_ASSERT_TRUE(votes(&h, 4));
    raft_harness_destroy(&h);
}

/* Settled means: an entry of this term is committed, the configuration is committed and not joint, and there is no
 * transfer. */
static void when_a_change_may_begin(void)
{
    struct raft_harness h;
    struct raft_status status;
    raft_harness_lead(&h, 3, 3);
    raft_harness_run(&h, HARNESS_SECOND);
    raft_status(h.raft->core, &status);
    CU_ASSERT_TRUE(raft_pilot_settled(h.raft, &status));
    struct raft_status other = status;
    other.term_committed = false; /* trap 37 */
    CU_ASSERT_FALSE(raft_pilot_settled(h.raft, &other));
    other = status;
    other.transfer_target = HARNESS_ID(2);
    CU_ASSERT_FALSE(raft_pilot_settled(h.raft, &other));
    other = status;
    other.configuration_settled_index--;
    CU_ASSERT_FALSE(raft_pilot_settled(h.raft, &other));
    /* joint in the core from the moment it is appended */
    h.disk_waits = true;
    harness_other(&h, 2)->silent = harness_other(&h, 3)->silent = true;
    const struct member_request removal = {.action = MEMBER_REMOVE, .id = HARNESS_ID(3)};
    raft_harness_ask(&h, 1, 60 * HARNESS_SECOND, &removal);
    raft_harness_round(&h);
    CU_ASSERT_TRUE_FATAL(configuration_is_joint(raft_harness_members(&h)));
    raft_status(h.raft->core, &status);
    status.configuration_settled_index = status.configuration_index;
    CU_ASSERT_FALSE(raft_pilot_settled(h.raft, &status));
    raft_harness_destroy(&h);
}

SUITE("node: autopilot", TEST(what_a_leader_sees), TEST(silence_is_counted_from_this_lead),
      TEST(a_leader_does_not_lag_behind_itself), TEST(who_does_not_lead_says_nothing_of_the_members),
      TEST(what_it_reports), TEST(standbys_get_a_vote), TEST(a_standby_has_to_be_sound_for_a_while),
      TEST(a_silent_voter_is_replaced), TEST(silence_alone_takes_no_vote), TEST(without_a_majority_nothing_is_changed),
      TEST(one_change_and_then_a_pause), TEST(fewer_voters_by_a_new_policy_only),
      TEST(nothing_is_remembered_from_one_lead_to_the_next), TEST(when_a_change_may_begin))
