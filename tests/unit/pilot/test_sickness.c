/* SPDX-License-Identifier: Apache-2.0 */
/* test_sickness.c: the rules of sickness.h, in a cluster whose members n1, n2, ... have their numbers as ids. n1 leads.
 * Trap 71: only a node that is worse off than the others steps aside, never a majority, and nothing flaps. */
#include "suite.h"

#include "sickness.h"

#define NODES_MAX 7
#define MS        UINT64_C(1000)
#define SECOND    UINT64_C(1000000)
#define CUT       UINT32_MAX

static struct configuration cluster;
static struct vitals all[NODES_MAX];
static struct sickness_state states[NODES_MAX];
static bool partitioned, behind;
static uint64_t now_us, late_us;

static struct link_figures *link_of(size_t from, size_t to)
{
    return &all[from - 1].links[to < from ? to - 1 : to - 2];
}

static void set_link(size_t a, size_t b, uint32_t round_trip_ms, uint32_t delayed_permille)
{
    struct link_figures link = {.silent = true};
    if (round_trip_ms != CUT) {
        link = (struct link_figures){.round_trip_us = round_trip_ms * 1000, .delayed_permille = delayed_permille};
    }
    *link_of(a, b) = *link_of(b, a) = link;
    link_of(a, b)->id = b;
    link_of(b, a)->id = a;
}

static void set_links(size_t node, uint32_t round_trip_ms, uint32_t delayed_permille)
{
    for (size_t other = 1; other <= cluster.count; other++) {
        if (other != node) {
            set_link(node, other, round_trip_ms, delayed_permille);
        }
    }
}

static void begin(size_t count)
{
    cluster = (struct configuration){.count = count};
    partitioned = behind = false;
    now_us = 1000 * SECOND;
    late_us = 0;
    for (size_t i = 0; i < count; i++) {
        cluster.members[i] = (struct member){.id = i + 1, .name = {'n', (char)('1' + i)}, .voter_incoming = true};
        all[i] = (struct vitals){.id = i + 1,
                                 .leader = 1,
                                 .led_for_us = 3600 * SECOND,
                                 .disk_write_us = MS,
                                 .free_bytes = 5 << 20,
                                 .link_count = count - 1};
        states[i] = (struct sickness_state){0};
    }
    for (size_t node = 1; node <= count; node++) {
        set_links(node, 1, 0);
    }
}

/* No vitals come through a link that is cut. */
static struct sickness_view view_at(size_t node)
{
    struct sickness_view view = {.configuration = &cluster,
                                 .own = node - 1,
                                 .partitioned = partitioned,
                                 .is_behind = behind,
                                 .late_us = late_us};
    view.is_leaderless = all[node - 1].leader == 0;
    for (size_t other = 1; other <= cluster.count; other++) {
        view.vitals[other - 1] = other == node || !link_of(node, other)->silent ? &all[other - 1] : NULL;
    }
    return view;
}

static const char *text_at(size_t node)
{
    static char text[SICKNESS_TEXT_MAX];
    const struct sickness_view view = view_at(node);
    const struct sickness found = sickness_find(&view);
    sickness_text(&found, &cluster, text);
    return text;
}

/* Lets time pass, and returns a letter for each node: - sound, r returned, a aside, A sends clients away. */
static const char *after(uint64_t ms)
{
    static char text[NODES_MAX + 1];
    memset(text, 0, sizeof(text));
    for (uint64_t end_us = now_us + ms * MS; now_us < end_us; now_us += 100 * MS) {
        for (size_t i = 0; i < cluster.count; i++) {
            const struct sickness_view view = view_at(i + 1);
            sickness_step(&states[i], &view, now_us);
            all[i].standing = states[i].standing;
            all[i].is_sick = states[i].is_sick;
            all[i].sickness = states[i].sickness;
            text[i] = "-raA"[states[i].standing];
        }
    }
    return text;
}

static void the_node_with_the_bad_links_steps_aside(void)
{
    begin(3);
    set_links(1, 200, 0);
    CU_ASSERT_STRING_EQUAL(after(1000), "---");
    CU_ASSERT_STRING_EQUAL(after(1000), "A--");
    CU_ASSERT_STRING_EQUAL(text_at(1),
                           "its round trips to a majority take 200 ms, compared with 1.0 ms for the other members");
    begin(5);
    set_links(4, 1, 190);
    CU_ASSERT_STRING_EQUAL(after(2000), "---A-");
    CU_ASSERT_STRING_EQUAL(
        text_at(4),
        "its round trips to a majority take 1.0 ms with 19 % delayed, compared with 1.0 ms for the other members");
}

static void begin_with_loss(uint32_t delayed_permille_of_n2)
{
    begin(3);
    set_link(1, 3, 1, 15);
    set_links(2, 1, delayed_permille_of_n2);
}

static void a_burst_among_lossy_links_is_waited_out(void)
{
    begin_with_loss(220);
    CU_ASSERT_STRING_EQUAL(after(5000), "---");
    set_links(2, 1, 70);
    CU_ASSERT_STRING_EQUAL(after(20000), "---");
    begin_with_loss(220);
    CU_ASSERT_STRING_EQUAL(after(8500), "-A-");
    begin_with_loss(500);
    CU_ASSERT_STRING_EQUAL(after(2000), "-A-");
}

static void of_one_bad_link_the_follower_steps_aside(void)
{
    begin(3);
    set_link(1, 3, CUT, 0);
    CU_ASSERT_STRING_EQUAL(after(2000), "--A");
    CU_ASSERT_STRING_EQUAL(text_at(3), "it cannot reach n1, although other members can");
    begin(3);
    set_link(1, 2, 80, 0);
    CU_ASSERT_STRING_EQUAL(after(2000), "-A-");
    begin(3);
    set_link(2, 3, CUT, 0);
    CU_ASSERT_STRING_EQUAL(after(2000), "---");
    partitioned = true;
    CU_ASSERT_STRING_EQUAL(after(2000), "--A");
}

/* TCP stalls for seconds on a lossy link, so one of the leader's links may look cut. */
static void a_follower_does_not_yield_to_a_lossy_leader(void)
{
    begin(3);
    set_link(1, 2, CUT, 0);
    set_link(1, 3, 1, 150);
    CU_ASSERT_STRING_EQUAL(after(2000), "A--");
    CU_ASSERT_STRING_EQUAL(text_at(2), "it is healthy");
}

/* The links of the lossy n2 stall one at a time. The tie between two followers would go against n3. */
static void a_lossy_follower_does_not_yield_its_place_to_a_healthy_one(void)
{
    begin(3);
    partitioned = true;
    set_links(2, 1, 300);
    CU_ASSERT_STRING_EQUAL(after(2000), "-A-");
    set_link(1, 2, 1, 0);
    CU_ASSERT_STRING_EQUAL(after(5000), "-A-");
}

static void nothing_changes_if_all_are_slow(void)
{
    begin(3);
    for (size_t node = 1; node <= 3; node++) {
        set_links(node, (uint32_t)(100 * node), 50);
        all[node - 1].disk_write_us = 300 * MS * node;
    }
    CU_ASSERT_STRING_EQUAL(after(5000), "---");
    begin(3);
    all[0].disk_write_us = all[1].disk_write_us = 300 * MS;
    CU_ASSERT_STRING_EQUAL(after(5000), "---");
    all[0].disk_full = all[2].disk_full = true;
    CU_ASSERT_STRING_EQUAL(after(5000), "---");
    begin(3); /* all disks have just become slow, and one is in a checkpoint */
    all[0].disk_wait_us = all[1].disk_wait_us = 500 * MS;
    all[2].disk_wait_us = 4 * SECOND;
    all[2].disk_hangs = true;
    CU_ASSERT_STRING_EQUAL(after(5000), "---");
}

static void small_differences_and_load_do_not_count(void)
{
    begin(3);
    set_links(2, 30, 0);
    all[2].disk_write_us = 50 * MS;
    CU_ASSERT_STRING_EQUAL(after(5000), "---");
    set_links(2, 200, 0);
    link_of(1, 2)->excused_us = link_of(2, 3)->excused_us = 180 * MS;
    CU_ASSERT_STRING_EQUAL(after(5000), "---");
    set_links(2, 200, 0);
    CU_ASSERT_STRING_EQUAL(after(2000), "-A-");
    link_of(1, 2)->excused_us = link_of(2, 3)->excused_us = 180 * MS;
    CU_ASSERT_STRING_EQUAL(after(20000), "-A-");
}

static void a_busy_node_does_not_blame_its_disk(void)
{
    begin(3);
    late_us = 120 * MS;
    all[1].disk_write_us = 180 * MS;
    all[1].disk_wait_us = 6 * SECOND;
    all[1].disk_hangs = true;
    CU_ASSERT_STRING_EQUAL(after(5000), "---");
    all[1].disk_wait_us = 7 * SECOND; /* the wait for a disk that hangs outgrows every excuse */
    CU_ASSERT_STRING_EQUAL(after(2000), "-a-");
    begin(3);
    late_us = 20 * MS;
    all[1].disk_write_us = 180 * MS;
    CU_ASSERT_STRING_EQUAL(after(2000), "-a-");
}

/* A node that lacks processor time writes slowly and answers late. Only the writes may keep it aside. */
static void load_does_not_turn_a_slow_disk_into_a_slow_link(void)
{
    begin(3);
    set_links(2, 60, 0);
    link_of(1, 2)->excused_us = link_of(2, 3)->excused_us = 60 * MS;
    all[1].disk_wait_us = 3 * SECOND;
    all[1].disk_hangs = true;
    CU_ASSERT_STRING_EQUAL(after(3000), "-a-");
    all[1].disk_wait_us = 0;
    all[1].disk_hangs = false;
    CU_ASSERT_STRING_EQUAL(after(11000), "-r-");
}

static void a_dead_member_makes_no_other_look_sick(void)
{
    begin(3);
    partitioned = true;
    set_links(2, CUT, 0);
    all[1].leader = 0;
    CU_ASSERT_STRING_EQUAL(after(5000), "-A-"); /* n2 is alone, or dead */
    set_link(1, 3, 200, 0);
    all[2].disk_full = true;
    CU_ASSERT_STRING_EQUAL(after(5000), "-A-");
}

static void a_slow_disk_keeps_its_clients_until_the_node_is_behind(void)
{
    begin(3);
    all[1].disk_write_us = 301 * MS;
    CU_ASSERT_STRING_EQUAL(after(2000), "-a-");
    CU_ASSERT_STRING_EQUAL(text_at(2), "its disk takes 301 ms per write, compared with 1.0 ms on the other members");
    struct sickness_view view = view_at(2);
    view.bears_slow_disk = true;
    CU_ASSERT_EQUAL(sickness_find(&view).kind, SICK_NOT);
    behind = true;
    CU_ASSERT_STRING_EQUAL(after(100), "-A-");
    behind = false;
    CU_ASSERT_STRING_EQUAL(after(9000), "-A-");
    CU_ASSERT_STRING_EQUAL(after(2000), "-a-");
}

static void of_too_many_the_sickest_steps_aside(void)
{
    begin(3);
    all[0].disk_write_us = 300 * MS;
    CU_ASSERT_STRING_EQUAL(after(2000), "a--");
    all[1].disk_full = true;
    all[1].free_bytes = 1 << 20;
    CU_ASSERT_STRING_EQUAL(after(500), "r--");
    CU_ASSERT_STRING_EQUAL(after(1500), "rA-");
    CU_ASSERT_STRING_EQUAL(text_at(2), "its disk is full: 1 MiB are free, compared with 5 MiB on the other members");
    begin(5);
    cluster.members[3].voter_incoming = cluster.members[4].voter_incoming = false;
    all[1].disk_full = all[3].disk_full = true;
    set_links(5, 200, 0);
    CU_ASSERT_STRING_EQUAL(after(2000), "---AA");
}

static void each_relapse_doubles_the_wait(void)
{
    begin(3);
    for (uint64_t wait_ms = 10000; wait_ms <= 40000; wait_ms *= 2) {
        set_links(3, 200, 0);
        CU_ASSERT_STRING_EQUAL(after(2000), "--A");
        set_links(3, 1, 0);
        CU_ASSERT_STRING_EQUAL(after(wait_ms - 100), "--A");
        CU_ASSERT_STRING_EQUAL(after(100), "--r");
    }
    CU_ASSERT_STRING_EQUAL(after(59000), "--r");
    CU_ASSERT_STRING_EQUAL(after(1000), "---");
}

static void after_an_outage_of_all_no_node_waits(void)
{
    begin(3);
    for (size_t node = 1; node <= 3; node++) {
        set_links(node, CUT, 0);
        all[node - 1].leader = all[node - 1].led_for_us = 0;
    }
    CU_ASSERT_STRING_EQUAL(after(2000), "AAA");
    set_links(1, 1, 0);
    CU_ASSERT_STRING_EQUAL(after(600), "---");
}

static void a_node_that_was_alone_while_the_others_went_on_waits(void)
{
    begin(3);
    CU_ASSERT_STRING_EQUAL(after(100), "---");
    set_links(3, CUT, 0);
    all[2].leader = 0;
    CU_ASSERT_STRING_EQUAL(after(2000), "--A");
    set_links(3, 1, 0);
    all[2].leader = 1;
    CU_ASSERT_STRING_EQUAL(after(9000), "--A");
    CU_ASSERT_STRING_EQUAL(after(2000), "--r");
}

/* Its links answer too slowly to bring recent vitals, so it cannot tell whether the others went on. */
static void a_node_that_was_alone_waits_for_news(void)
{
    begin(3);
    CU_ASSERT_STRING_EQUAL(after(100), "---");
    set_links(3, CUT, 0);
    all[2].leader = 0;
    CU_ASSERT_STRING_EQUAL(after(2000), "--A");
    set_links(3, 1, 0);
    all[2].leader = 1;
    struct sickness_view view = view_at(3);
    view.vitals[0] = view.vitals[1] = NULL;
    sickness_step(&states[2], &view, now_us + SECOND);
    CU_ASSERT_EQUAL(states[2].standing, STANDING_SENDS_AWAY);
}

static void priority_0_may_be_far_but_not_cut_off(void)
{
    begin(3);
    cluster.members[2].preference = -LEADER_PRIORITY_DEFAULT;
    set_links(3, 200, 0);
    CU_ASSERT_STRING_EQUAL(after(5000), "---");
    set_link(1, 3, CUT, 0);
    CU_ASSERT_STRING_EQUAL(after(2000), "--A");
}

static void a_node_that_connects_late_after_its_start_does_not_wait(void)
{
    begin(3);
    set_links(3, CUT, 0);
    all[2].leader = 0;
    CU_ASSERT_STRING_EQUAL(after(2000), "--A");
    set_links(3, 1, 0);
    all[2].leader = 1;
    CU_ASSERT_STRING_EQUAL(after(600), "---");
}

/* Members up to `near` are in one site, and the others 80 ms away in another, with the leader priority 0. */
static void two_sites(size_t count, size_t near, bool far_ones_vote)
{
    begin(count);
    partitioned = true;
    for (size_t far = near + 1; far <= count; far++) {
        cluster.members[far - 1].preference = -LEADER_PRIORITY_DEFAULT;
        cluster.members[far - 1].voter_incoming = far_ones_vote;
        for (size_t node = 1; node <= near; node++) {
            set_link(node, far, 80, 0);
        }
    }
}

static void many_far_members_do_not_make_the_near_ones_look_sick(void)
{
    two_sites(5, 2, true);
    CU_ASSERT_STRING_EQUAL(after(5000), "-----");
    two_sites(7, 3, false);
    CU_ASSERT_STRING_EQUAL(after(5000), "-------");
    for (size_t i = 3; i < 7; i++) {
        cluster.members[i].preference = 0;
    }
    CU_ASSERT_STRING_EQUAL(after(5000), "----AAA");
}

static void a_flapping_link_and_a_full_disk_do_not_alternate(void)
{
    begin(3);
    all[1].disk_full = true;
    CU_ASSERT_STRING_EQUAL(after(2000), "-A-");
    set_link(1, 3, CUT, 0);
    CU_ASSERT_STRING_EQUAL(after(500), "-r-");
    set_link(1, 3, 1, 0);
    CU_ASSERT_STRING_EQUAL(after(2000), "-r-");
    for (size_t round = 0; round < 5; round++) {
        set_link(1, 3, CUT, 0);
        CU_ASSERT_STRING_EQUAL(after(3000), "-rA");
        set_link(1, 3, 1, 0);
        CU_ASSERT_STRING_EQUAL(after(3000), "-rA");
    }
    CU_ASSERT_STRING_EQUAL(after(12000), "-Ar");
}

SUITE("pilot: sickness", TEST(the_node_with_the_bad_links_steps_aside), TEST(a_burst_among_lossy_links_is_waited_out),
      TEST(of_one_bad_link_the_follower_steps_aside), TEST(a_follower_does_not_yield_to_a_lossy_leader),
      TEST(a_lossy_follower_does_not_yield_its_place_to_a_healthy_one), TEST(a_node_that_was_alone_waits_for_news),
      TEST(nothing_changes_if_all_are_slow), TEST(small_differences_and_load_do_not_count),
      TEST(a_busy_node_does_not_blame_its_disk), TEST(load_does_not_turn_a_slow_disk_into_a_slow_link),
      TEST(a_dead_member_makes_no_other_look_sick), TEST(a_slow_disk_keeps_its_clients_until_the_node_is_behind),
      TEST(of_too_many_the_sickest_steps_aside), TEST(each_relapse_doubles_the_wait),
      TEST(after_an_outage_of_all_no_node_waits), TEST(a_node_that_was_alone_while_the_others_went_on_waits),
      TEST(a_node_that_connects_late_after_its_start_does_not_wait),
      TEST(many_far_members_do_not_make_the_near_ones_look_sick),
      TEST(a_flapping_link_and_a_full_disk_do_not_alternate), TEST(priority_0_may_be_far_but_not_cut_off))
