/* SPDX-License-Identifier: Apache-2.0 */
/* Which server the relay chooses. Group 1 has the voters 1, 2 and 3, and this node has no replica of it. */
#include "../harness_runner.h"

#include "node/groups/group_links.h"
#include "node/groups/retired.h"
#include "node/relay/relay_state.h"

#define ROUND_US UINT64_C(200000) /* longer than the pause after a failure */
#define VOTERS   3

static struct node_actors links;
static struct actor *relay;
static uint64_t now_us;
static struct raft_message newest; /* the first part of the newest session */
static enum err export_error;

/* Replaces retired.c, which needs the real runner. Only exports are rejected here. */
void retired_refuse(const struct node_actors *actors, struct msg *m, enum err error)
{
    UNUSED(actors);
    CU_ASSERT_EQUAL(m->kind, APPLY_SNAPSHOT);
    export_error = error;
    msg_free_base(&m);
}

/* Returns the server of the newest session. */
static uint64_t server_after_round(void)
{
    harness_round(relay, now_us += ROUND_US);
    for (struct msg *m; (m = harness_find(links.batcher, PEER_SEND)) != NULL; msg_free_base(&m)) {
        const struct raft_message *part = &((const struct peer_send *)m)->message;
        if (part->session_id > newest.session_id) {
            newest = *part;
        }
    }
    return newest.to;
}

static uint64_t server_with_leader(uint64_t leader)
{
    const uint8_t fit = REPLICA_VOTES | REPLICA_READY;
    struct group_reports *m = msg_new(sizeof(*m) + sizeof(m->reports[0]), RAFT_REPORTS, NULL);
    m->count = 1;
    m->reports[0] = (struct group_report){
        .group = 1, .term = 1, .leader = leader, .count = VOTERS, .ids = {1, 2, 3}, .flags = {fit, fit, fit}};
    ACTOR_SEND(relay, m);
    return server_after_round();
}

/* The server of the newest session opens it, or ends it. */
static uint64_t server_after_answer(bool ends)
{
    struct raft_received *m = MSG_NEW(struct raft_received, RAFT_RECEIVED, release_received);
    m->message = (struct raft_message){
        .type = RAFT_RELAY, .from = newest.to, .session_id = newest.session_id, .from_server = true, .done = ends};
    ACTOR_SEND(relay, m);
    (void)server_after_round();
    return server_after_round();
}

static uint64_t server_after_writes(size_t count)
{
    static uint64_t id;
    for (size_t i = 0; i < count; i++) {
        struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
        m->group = 1;
        m->request_id = ++id;
        m->deadline_us = now_us + 10 * ROUND_US;
        ACTOR_SEND(relay, m);
    }
    return server_after_answer(false);
}

static void tell_map(bool has_replica)
{
    uint8_t bound = 'g';
    const struct bytes between = {.data = &bound, .size = 1};
    struct client_groups *groups = client_groups_new(2);
    partition_map_add(&groups->map, &(struct partition){.name = "a", .group = 0, .to = between});
    partition_map_add(&groups->map, &(struct partition){.name = "b", .group = 1, .from = between});
    groups->items[groups->count++] = group_actors_of(&links);
    if (has_replica) {
        groups->items[groups->count++] = (struct group_actors){.group = 1, .raft = links.raft};
    }
    ACTOR_SEND(relay, groups);
}

static void answer_read(void)
{
    struct msg *read = harness_find(links.raft, RAFT_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(read);
    struct client_reply *reply = MSG_NEW(struct client_reply, CLIENT_REPLY, release_client_reply);
    reply->request_id = ((const struct read_request *)read)->request_id;
    reply->result = result_create();
    ACTOR_SEND(relay, reply);
    msg_free_base(&read);
}

static void begin(uint64_t own_id)
{
    static const struct config config = {.raft = {.election_timeout_ms = 1000, .heartbeat_ms = 100}};
    links = (struct node_actors){.raft = harness_receiver(), .batcher = harness_receiver()};
    newest = (struct raft_message){0};
    relay = links.relay = relay_actor_create(
        &(struct relay_actor_settings){.config = &config, .hello = {.member_id = own_id}, .actors = &links});
    tell_map(false);
    for (uint32_t i = 0; i < VOTERS; i++) {
        struct raft_peer_up *up = MSG_NEW(struct raft_peer_up, RAFT_PEER_UP, NULL);
        up->peer_index = i;
        up->hello.member_id = i + 1;
        ACTOR_SEND(relay, up);
    }
    CU_ASSERT_EQUAL(server_after_round(), 0);
    answer_read();
}

static void end(void)
{
    actor_destroy(relay);
    actor_destroy(links.raft);
    actor_destroy(links.batcher);
}

static void busy_routes_spread_over_the_followers(void)
{
    for (uint64_t own_id = 4; own_id <= 5; own_id++) {
        begin(own_id);
        CU_ASSERT_EQUAL(server_with_leader(1), 1);
        CU_ASSERT_EQUAL(server_after_writes(RELAY_BUSY_WRITES - 1), 1);
        CU_ASSERT_EQUAL(server_after_writes(1), own_id - 2);
        end();
    }
}

static void a_busy_route_keeps_its_server_until_that_leads(void)
{
    begin(4);
    CU_ASSERT_EQUAL(server_with_leader(1), 1);
    CU_ASSERT_EQUAL(server_after_writes(RELAY_BUSY_WRITES), 2);
    CU_ASSERT_EQUAL(server_with_leader(3), 2);
    CU_ASSERT_EQUAL(server_with_leader(2), 3);
    end();
}

static void the_leader_serves_a_busy_route_if_the_followers_fail(void)
{
    begin(4);
    CU_ASSERT_EQUAL(server_with_leader(1), 1);
    CU_ASSERT_EQUAL(server_after_writes(RELAY_BUSY_WRITES), 2);
    CU_ASSERT_EQUAL(server_after_answer(true), 3);
    CU_ASSERT_EQUAL(server_after_answer(true), 1);
    CU_ASSERT_EQUAL(server_with_leader(1), 1);
    end();
}

static void a_route_returns_to_the_leader_once(void)
{
    begin(4);
    CU_ASSERT_EQUAL(server_with_leader(1), 1);
    CU_ASSERT_EQUAL(server_after_writes(RELAY_BUSY_WRITES), 2);
    uint64_t calm_at_us = now_us + RELAY_BUSY_US;
    while (now_us < calm_at_us - 5 * ROUND_US) {
        CU_ASSERT_EQUAL(server_after_answer(false), 2);
    }
    while (now_us < calm_at_us + 5 * ROUND_US) {
        (void)server_after_answer(false);
    }
    CU_ASSERT_EQUAL(server_with_leader(1), 1);
    CU_ASSERT_EQUAL(server_with_leader(3), 1);
    end();
}

static void a_route_waits_for_a_leader_to_return_to(void)
{
    begin(4);
    CU_ASSERT_EQUAL(server_with_leader(1), 1);
    CU_ASSERT_EQUAL(server_after_writes(RELAY_BUSY_WRITES), 2);
    (void)server_with_leader(0);
    for (uint64_t calm_at_us = now_us + RELAY_BUSY_US; now_us < calm_at_us + 5 * ROUND_US;) {
        (void)server_after_answer(false);
    }
    CU_ASSERT_EQUAL(server_with_leader(3), 3);
    end();
}

/* This node, member 4, gets a replica while a write is in flight at member 1. */
static uint64_t server_with_own_replica(uint8_t flags_of_1)
{
    const uint8_t fit = REPLICA_VOTES | REPLICA_READY;
    struct group_reports *m = msg_new(sizeof(*m) + sizeof(m->reports[0]), RAFT_REPORTS, NULL);
    m->count = 1;
    m->reports[0] = (struct group_report){.group = 1,
                                          .term = 1,
                                          .leader = 2,
                                          .count = VOTERS + 1,
                                          .ids = {1, 2, 3, 4},
                                          .flags = {flags_of_1, fit, fit, fit}};
    tell_map(true);
    ACTOR_SEND(relay, m);
    return server_after_round();
}

static void a_route_that_waits_for_its_writes_avoids_a_leaving_server(void)
{
    begin(4);
    CU_ASSERT_EQUAL(server_with_leader(1), 1);
    CU_ASSERT_EQUAL(server_after_writes(1), 1);
    CU_ASSERT_EQUAL(server_with_own_replica(REPLICA_VOTES | REPLICA_READY), 1);
    answer_read(); /* the trial */
    CU_ASSERT_EQUAL(server_after_round(), 1);
    (void)server_with_own_replica(REPLICA_VOTES | REPLICA_READY | REPLICA_SENDS_AWAY);
    CU_ASSERT_EQUAL(server_after_round(), 2); /* the second pause has ended */
    end();
}

static void ask_for_export(uint32_t group)
{
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    m->group = group;
    m->number = 7;
    m->snapshot = true;
    m->hash_revision = 5;
    export_error = OK;
    ACTOR_SEND(relay, m);
    (void)server_after_round();
}

/* holdfast 0.5 would take ERR_MOVED to mean that no node can export, and fall back to a range read. */
static void an_export_of_a_merged_group_can_be_retried(void)
{
    begin(4);
    ask_for_export(2);
    CU_ASSERT_EQUAL(export_error, ERR_LEADER_CHANGED);
    end();
}

/* Its acknowledgements would go to the relay, so the replica would keep the image frozen forever. */
static void a_waiting_export_is_not_passed_to_a_new_replica(void)
{
    begin(4);
    ask_for_export(1);
    CU_ASSERT_EQUAL(export_error, OK);
    tell_map(true);
    (void)server_with_leader(1);
    CU_ASSERT_EQUAL(export_error, ERR_LEADER_CHANGED);
    end();
}

SUITE("relay routes", TEST(a_route_that_waits_for_its_writes_avoids_a_leaving_server),
      TEST(a_route_waits_for_a_leader_to_return_to), TEST(busy_routes_spread_over_the_followers),
      TEST(a_busy_route_keeps_its_server_until_that_leads), TEST(the_leader_serves_a_busy_route_if_the_followers_fail),
      TEST(a_route_returns_to_the_leader_once), TEST(an_export_of_a_merged_group_can_be_retried),
      TEST(a_waiting_export_is_not_passed_to_a_new_replica))
