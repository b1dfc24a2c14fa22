/* SPDX-License-Identifier: Apache-2.0 */
/* The batcher gives turns, and finds the groups that cannot write. The map has the groups 0, 1 and 2, with the names a,
 * b and c. */
#include "../harness_runner.h"

#include "node/groups/batcher_actor.h"

#include <string.h>

#define SECOND_US UINT64_C(1000000)

static struct node_actors links;
static struct actor *batcher;
static struct partition_map map;
static struct outages outages; /* as last told */
static uint64_t now_us;

static void round_after(uint64_t passed_us)
{
    harness_round(batcher, now_us += passed_us);
    for (struct msg *m; (m = harness_find(links.raft, RAFT_REPORTS)) != NULL; msg_free_base(&m)) {
        outages = ((const struct group_reports *)m)->outages;
    }
    (void)harness_find(links.relay, 0);
}

static void begin(void)
{
    static struct config config = {.raft = {.election_timeout_ms = 1000, .pace_ms = 4}};
    links = (struct node_actors){.raft = harness_receiver(), .relay = harness_receiver()};
    batcher = batcher_actor_create(&config, 1, &links);
    uint8_t bounds[] = "gt";
    for (uint32_t group = 0; group < 3; group++) {
        struct partition p = {.name = {(char)('a' + group)}, .group = group};
        p.from = group > 0 ? (struct bytes){.data = &bounds[group - 1], .size = 1} : p.from;
        p.to = group < 2 ? (struct bytes){.data = &bounds[group], .size = 1} : p.to;
        partition_map_add(&map, &p);
    }
    struct client_groups *groups = client_groups_new(0);
    partition_map_copy(&map, &groups->map);
    ACTOR_SEND(batcher, groups);
    round_after(SECOND_US);
}

static void end(void)
{
    actor_destroy(batcher);
    actor_destroy(links.raft);
    actor_destroy(links.relay);
    partition_map_free(&map);
}

static void report(uint32_t group, uint64_t term, uint32_t decider)
{
    struct group_reported *m = MSG_NEW(struct group_reported, BATCHER_REPORT, NULL);
    m->report = (struct group_report){.group = group, .term = term, .leader = 1};
    m->decider = decider;
    ACTOR_SEND(batcher, m);
}

/* Group 1 decides the change that holds group 2. Its deposed leader still reports. */
static void a_group_waits_for_a_silent_decider(void)
{
    char text[PARTITION_OUTAGE_TEXT_MAX];
    begin();
    for (int second = 0; second < 10; second++) {
        CU_ASSERT(second > 5 || outages.count == 0);
        report(0, 1, 0);
        report(1, second < 5 ? 2 : 1, 1);
        report(2, 1, 1);
        round_after(SECOND_US);
    }
    CU_ASSERT_EQUAL_FATAL(outages.count, 2);
    CU_ASSERT_STRING_EQUAL(partition_outage_text(&map, 1, outages_find(&outages, 1)->cause, true, text),
                           "partition b (the keys from \"g\" to \"t\") has no leader");
    CU_ASSERT_STRING_EQUAL(partition_outage_text(&map, 2, outages_find(&outages, 2)->cause, true, text),
                           "partition c (the keys from \"t\" on) is held, waits for b");
    report(1, 3, 1);
    round_after(1);
    CU_ASSERT_EQUAL(outages.count, 0);
    end();
}

static void a_pause_of_this_node_is_no_outage(void)
{
    begin();
    round_after(60 * SECOND_US);
    CU_ASSERT_EQUAL(outages.count, 0);
    end();
}

static void say(struct actor *leader, enum batcher_kind kind)
{
    struct msg *m = MSG_NEW(struct msg, kind, NULL);
    harness_running = leader;
    actor_send_base(batcher, &m);
    harness_running = NULL;
    round_after(1);
}

static bool has_turn(struct actor *leader)
{
    struct msg *m = harness_find(leader, RAFT_RECEIVED);
    bool found = m != NULL;
    msg_free_base(&m);
    return found;
}

static void leaders_that_wait_share_the_next_turn(void)
{
    struct actor *a = harness_receiver(), *b = harness_receiver();
    begin();
    say(a, BATCHER_TURN_WANTED);
    CU_ASSERT_TRUE(has_turn(a));
    say(b, BATCHER_TURN_WANTED);
    say(a, BATCHER_TURN_WANTED);
    CU_ASSERT(!has_turn(a) && !has_turn(b));
    say(a, BATCHER_TURN_DONE);
    CU_ASSERT(has_turn(a) && has_turn(b));
    actor_destroy(a);
    actor_destroy(b);
    end();
}

/* The deadlines of turns are no ticks, which would make the groups look silent. */
static void a_turn_ends_without_a_leader_that_hangs(void)
{
    struct actor *hangs = harness_receiver(), *other = harness_receiver();
    begin();
    for (int i = 0; i < 10; i++) {
        say(hangs, BATCHER_TURN_WANTED);
        CU_ASSERT_TRUE(has_turn(hangs));
        say(other, BATCHER_TURN_WANTED);
        CU_ASSERT_FALSE(has_turn(other));
        round_after(16000);
        CU_ASSERT_TRUE(has_turn(other));
        say(other, BATCHER_TURN_DONE);
    }
    CU_ASSERT_EQUAL(outages.count, 0);
    actor_destroy(hangs);
    actor_destroy(other);
    end();
}

/* Node 2 leads group 0, and this node leads group 1. */
static void leaders_gather(void)
{
    const uint8_t fit = REPLICA_VOTES | REPLICA_MAY_LEAD;
    struct actor *leader = harness_receiver();
    begin();
    links.peers[0] = links.relay;
    struct client_groups *groups = client_groups_new(1);
    partition_map_copy(&map, &groups->map);
    groups->items[groups->count++] = (struct group_actors){.group = 1, .raft = leader};
    ACTOR_SEND(batcher, groups);
    struct raft_peer_up *up = MSG_NEW(struct raft_peer_up, RAFT_PEER_UP, NULL);
    up->hello = (struct peer_hello){.member_id = 2};
    ACTOR_SEND(batcher, up);
    for (uint32_t group = 0; group < 2; group++) {
        struct group_reported *m = MSG_NEW(struct group_reported, BATCHER_REPORT, NULL);
        m->report = (struct group_report){
            .group = group, .term = 1, .leader = 2 - group, .count = 2, .ids = {1, 2}, .flags = {fit, fit}};
        ACTOR_SEND(batcher, m);
    }
    round_after(1);
    round_after(3 * SECOND_US);
    CU_ASSERT_TRUE(leader->count > 0);
    actor_destroy(leader);
    end();
}

SUITE("batcher", TEST(leaders_gather), TEST(leaders_that_wait_share_the_next_turn),
      TEST(a_turn_ends_without_a_leader_that_hangs), TEST(a_group_waits_for_a_silent_decider),
      TEST(a_pause_of_this_node_is_no_outage))
