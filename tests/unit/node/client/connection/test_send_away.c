/* SPDX-License-Identifier: Apache-2.0 */
/* test_send_away.c: a client actor that sheds clients, in virtual time. All clients have the same address. */
#include "../client_harness.h"

#include "net/grpc.h"
#include "node/client/call/actor_state.h"
#include "node/client/connection/send_away.h"
#include "text.h"

#define PUT          "/etcdserverpb.KV/Put"
#define RANGE        "/etcdserverpb.KV/Range"
#define KEEPALIVE    "/etcdserverpb.Lease/LeaseKeepAlive"
#define KEY_A        VIEW("\x0a\1a")
#define KEY_B        VIEW("\x0a\1b")
#define KEY_C        VIEW("\x0a\1c")
#define SERIALIZABLE VIEW("\x0a\1a\x38\1")

static const struct http2_client_header go[] = {{"client-api-version", "3.7"}, {"grpc-timeout", "3S"}, {NULL, NULL}};
static const struct http2_client_header go_hurried[] = {
    {"client-api-version", "3.7"}, {"grpc-timeout", "500m"}, {NULL, NULL}};
static const struct http2_client_header python[] = {{"user-agent", "grpc-c/22.0.0"}, {NULL, NULL}};

static struct port port;
static uint64_t peers_lost, peer_round_trip_us;
static bool is_lossy;
static const char *advertised; /* the test's clients dial "localhost" */

static void pass_ms(uint64_t ms)
{
    port_wait(&port, port.now_us + ms * 1000);
    send_away_check(&((struct client_actor *)port.client->self)->shared);
}

static void set_sickness(enum sickness_kind kind)
{
    struct client_state *m = MSG_NEW(struct client_state, CLIENT_STATE, NULL);
    struct member *own = &m->configuration.members[m->configuration.count++];
    own->id = m->member_id = 20;
    text_copy(own->client, sizeof own->client, advertised);
    m->leader_id = kind == SICK_ALONE ? 0 : 21;
    m->sends_away.kind = kind;
    m->sends_away.own = peer_round_trip_us;
    m->is_lossy = is_lossy;
    m->peers_lost = peers_lost;
    ACTOR_SEND(port.client, m);
    pass_ms(0);
}

static void begin(enum sickness_kind kind)
{
    advertised = "localhost";
    peer_round_trip_us = 0;
    is_lossy = false;
    port_prepare(&port);
    port_start(&port);
    set_sickness(kind);
}

static void begin_lossy(enum sickness_kind kind)
{
    begin(SICK_NOT);
    is_lossy = true;
    set_sickness(kind);
}

static void end(struct caller *last)
{
    caller_close(last);
    port_end(&port);
}

static struct caller dial(void)
{
    struct caller c = caller_open(&port);
    caller_send(&c);
    return c;
}

/* Lets time pass until the node sends its SETTINGS, and returns how long that took. The client has not read them. */
static uint64_t held_ms(const struct caller *c)
{
    uint64_t ms = 0;
    for (uint8_t byte; recv(c->fd, &byte, 1, MSG_PEEK) < 0; ms += 10) {
        CU_ASSERT_TRUE_FATAL(ms < 20000);
        pass_ms(10);
    }
    return ms;
}

static struct caller dial_and_wait(uint64_t expected_ms)
{
    struct caller c = dial();
    CU_ASSERT_EQUAL(held_ms(&c), expected_ms);
    caller_run(&c);
    return c;
}

/* Whether the bytes that wait for the client have the setting by which the node advises other nodes. */
static bool is_advised(int fd)
{
    static const uint8_t advice[] = {GRPC_SETTING_SENDS_AWAY >> 8, GRPC_SETTING_SENDS_AWAY & 0xff, 0, 0, 0, 1};
    uint8_t bytes[1024];
    pass_ms(0);
    ssize_t size = recv(fd, bytes, sizeof bytes, MSG_PEEK);
    return size > 0 && memmem(bytes, (size_t)size, advice, sizeof advice) != NULL;
}

/* A connection that begins as that of holdfastctl does. */
static int dial_as_holdfastctl(void)
{
    static const char greeting[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\6\4\0\0\0\0\0\xf0\xfa\0\0\0\0";
    int fd = port_connect(&port);
    CU_ASSERT_EQUAL(write(fd, greeting, sizeof greeting - 1), (ssize_t)sizeof greeting - 1);
    return fd;
}

/* Sends a request. It must either reach the store, or be refused without any effect. */
static bool is_served(struct caller *c, const char *path, struct view message,
                      const struct http2_client_header *headers)
{
    int32_t id = caller_unary(c, path, message, headers);
    struct msg *m = harness_take(port.actors.raft->count > 0 ? port.actors.raft : port.actors.apply);
    bool served = m != NULL;
    CU_ASSERT_EQUAL(caller_answer(c, id)->code, served ? 0 : HTTP2_REFUSED_STREAM);
    if (served) {
        bool writes = strcmp(path, PUT) == 0;
        port_reply(&port, writes ? ((struct raft_propose *)m)->request_id : ((struct read_request *)m)->request_id,
                   result_create());
        caller_expect(c, id, "0", "");
        msg_free_base(&m);
    }
    return served;
}

static bool is_dismissed(struct caller *c)
{
    caller_run(c);
    return http2_client_go_away(c->client) == 0;
}

static void probe_goes_elsewhere(struct caller *c)
{
    CU_ASSERT_FALSE(is_served(c, RANGE, KEY_A, go));
    CU_ASSERT_FALSE(is_dismissed(c));
    pass_ms(50);
    caller_run(c); /* answers the second PING */
}

static void probe_returns(struct caller *c)
{
    CU_ASSERT_FALSE(is_served(c, RANGE, KEY_A, go));
    CU_ASSERT_TRUE(is_served(c, RANGE, KEY_A, go));
}

static void three_probes_go_elsewhere(struct caller *c)
{
    CU_ASSERT_FALSE(is_served(c, RANGE, KEY_A, go));
    CU_ASSERT_FALSE(is_served(c, RANGE, KEY_B, go));
    CU_ASSERT_FALSE(is_served(c, RANGE, KEY_C, go));
    pass_ms(50);
    CU_ASSERT_TRUE(is_dismissed(c));
}

static bool store_is_untouched(void)
{
    return port.actors.raft->count == 0 && port.actors.apply->count == 0;
}

/* Sends a request that must neither reach the store nor be answered yet. */
static int32_t send_deferred(struct caller *c, const char *path, struct view message)
{
    int32_t id = caller_unary(c, path, message, go);
    CU_ASSERT_TRUE(store_is_untouched());
    CU_ASSERT_FALSE(caller_answer(c, id)->closed);
    return id;
}

static void expect_refused(struct caller *c, int32_t id)
{
    CU_ASSERT_EQUAL(caller_answer(c, id)->code, HTTP2_REFUSED_STREAM);
    CU_ASSERT_TRUE(store_is_untouched());
}

/* The put must be the next message to the raft actor. */
static void expect_put_served(struct caller *c, int32_t id)
{
    caller_run(c);
    struct msg *m = harness_take(port.actors.raft);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    port_reply(&port, ((struct raft_propose *)m)->request_id, result_create());
    caller_expect(c, id, "0", "");
    msg_free_base(&m);
}

/* Leaves a ticket. */
static void prove_other_endpoints(void)
{
    struct caller c = dial_and_wait(0);
    for (int i = 0; i < 3; i++) {
        probe_goes_elsewhere(&c);
    }
    CU_ASSERT_TRUE(is_dismissed(&c));
    caller_close(&c);
}

/* Each held connection still serves what has waited for it. */
static void a_client_with_other_endpoints_is_held(void)
{
    begin(SICK_LINK);
    prove_other_endpoints();
    for (int i = 0; i < 3; i++) {
        struct caller c = dial_and_wait(i == 0 ? 1000 : 18000);
        CU_ASSERT_TRUE(is_served(&c, PUT, KEY_A, go));
        probe_goes_elsewhere(&c);
        CU_ASSERT_TRUE(is_dismissed(&c));
        caller_close(&c);
    }
    struct caller c = dial();
    peers_lost++; /* that may have been its other endpoint */
    set_sickness(SICK_LINK);
    CU_ASSERT_EQUAL(held_ms(&c), 0);
    end(&c);
}

/* Round robin returns some probes by chance. */
static void only_many_returned_probes_keep_the_hold_short(void)
{
    for (int returns = 2; returns <= 3; returns++) {
        begin(SICK_LINK);
        prove_other_endpoints();
        struct caller c = dial_and_wait(1000);
        for (int i = 0; i < returns; i++) {
            probe_returns(&c);
        }
        probe_goes_elsewhere(&c);
        caller_close(&c);
        c = dial_and_wait(returns == 3 ? 1000 : 18000);
        end(&c);
    }
}

static void probes_share_a_round(void)
{
    begin(SICK_LINK);
    struct caller c = dial_and_wait(0);
    three_probes_go_elsewhere(&c);
    caller_close(&c);
    c = dial_and_wait(1000);
    end(&c);
}

/* The packet with the retry is lost, after the client has answered the first PING. */
static void a_late_retry_is_no_evidence(void)
{
    begin(SICK_LINK);
    struct caller c = dial_and_wait(0);
    for (int i = 0; i < 3; i++) {
        int32_t probe = http2_client_unary(c.client, RANGE, KEY_A, go);
        caller_send(&c);
        pass_ms(200); /* the refusal is delayed too */
        expect_refused(&c, probe);
        pass_ms(2000);
        CU_ASSERT_TRUE(is_served(&c, RANGE, KEY_A, go));
    }
    CU_ASSERT_FALSE(is_dismissed(&c));
    end(&c);
}

/* The node learns this figure once, when it steps aside. At that time a backlog may have inflated it. */
static void long_round_trips_to_members_prevent_no_probe(void)
{
    begin(SICK_NOT);
    peer_round_trip_us = 900000;
    set_sickness(SICK_LINK);
    struct caller c = dial_and_wait(0);
    probe_goes_elsewhere(&c);
    end(&c);
}

/* The client needs three seconds to reconnect, and would give up 20 s after it began. */
static void a_ticket_outlasts_lost_packets(void)
{
    begin(SICK_LINK);
    prove_other_endpoints();
    pass_ms(3000);
    struct caller c = dial_and_wait(1000);
    probe_goes_elsewhere(&c);
    caller_close(&c);
    pass_ms(3000);
    c = dial_and_wait(15000);
    end(&c);
}

/* That includes a put whose message is stuck in transit. Being cut off for a moment does not end the round. */
static void a_lossy_node_serves_no_client_that_leaves(void)
{
    static const uint64_t holds_ms[] = {0, 1000, 18000, 18000};
    begin_lossy(SICK_LINK);
    for (size_t i = 0; i < ARRAY_COUNT(holds_ms); i++) {
        set_sickness(SICK_LINK);
        struct caller c = dial_and_wait(holds_ms[i]);
        int32_t stuck = http2_client_request(c.client, PUT, go, false, false);
        set_sickness(i % 2 == 0 ? SICK_ALONE : SICK_LINK);
        int32_t put = send_deferred(&c, PUT, KEY_A);
        three_probes_go_elsewhere(&c);
        expect_refused(&c, put);
        expect_refused(&c, stuck);
        caller_close(&c);
    }
    port_end(&port);
}

/* The only read of the first round arrives just before it ends. */
static void a_lossy_node_defers_while_probes_go_elsewhere(void)
{
    begin_lossy(SICK_LINK);
    struct caller c = dial_and_wait(0);
    int32_t put = send_deferred(&c, PUT, KEY_A);
    pass_ms(250);
    CU_ASSERT_FALSE(is_served(&c, RANGE, KEY_A, go));
    pass_ms(250);
    caller_run(&c);
    CU_ASSERT_TRUE(store_is_untouched());
    three_probes_go_elsewhere(&c);
    expect_refused(&c, put);
    end(&c);
}

/* The hurried read is refused on the old connection, and round robin sends its retry to the new one. */
static void a_retry_does_not_end_the_round_of_a_lossy_node(void)
{
    begin_lossy(SICK_ALONE);
    struct caller old = dial_and_wait(0);
    CU_ASSERT_FALSE(is_served(&old, RANGE, KEY_A, go_hurried));
    caller_close(&old);
    pass_ms(10);
    struct caller c = dial_and_wait(200);
    CU_ASSERT_FALSE(is_served(&c, RANGE, KEY_B, go));
    static const struct http2_client_header retry[] = {
        {"client-api-version", "3.7"}, {"grpc-timeout", "290m"}, {NULL, NULL}};
    CU_ASSERT_TRUE(is_served(&c, RANGE, KEY_A, retry));
    (void)send_deferred(&c, PUT, KEY_A);
    end(&c);
}

static void a_lossy_node_serves_a_client_that_only_writes(void)
{
    begin_lossy(SICK_LINK);
    struct caller c = dial_and_wait(0);
    int32_t put = send_deferred(&c, PUT, KEY_A);
    CU_ASSERT_TRUE(is_served(&c, PUT, KEY_B, go_hurried));
    pass_ms(250);
    expect_put_served(&c, put);
    CU_ASSERT_TRUE(is_served(&c, PUT, KEY_A, go));
    CU_ASSERT_FALSE(is_dismissed(&c));
    end(&c);
}

/* From then on, a stall does not dismiss it. */
static void a_lossy_node_serves_a_client_whose_probes_return(void)
{
    begin_lossy(SICK_LINK);
    struct caller c = dial_and_wait(0);
    int32_t put = send_deferred(&c, PUT, KEY_A);
    for (int i = 0; i < 3; i++) {
        CU_ASSERT_FALSE(is_served(&c, RANGE, KEY_A, go));
        int32_t retry = i < 2 ? send_deferred(&c, RANGE, KEY_A) : caller_unary(&c, RANGE, KEY_A, go);
        http2_client_reset(c.client, retry, HTTP2_CANCEL);
    }
    expect_put_served(&c, put);
    pass_ms(2000);
    CU_ASSERT_FALSE(is_dismissed(&c));
    end(&c);
}

static void a_lossy_node_serves_a_load_balancer_at_once(void)
{
    begin_lossy(SICK_LINK);
    advertised = "node:2379";
    set_sickness(SICK_LINK);
    for (int stalls = 0; stalls < 3; stalls++) {
        struct caller stalled = dial();
        CU_ASSERT_EQUAL(held_ms(&stalled), stalls == 0 ? 0 : 200);
        pass_ms(500);
        CU_ASSERT_TRUE(is_dismissed(&stalled));
        caller_close(&stalled);
    }
    struct caller c = dial_and_wait(200);
    CU_ASSERT_TRUE(is_served(&c, PUT, KEY_A, go) && is_served(&c, RANGE, KEY_A, go));
    pass_ms(250);
    pass_ms(500);
    CU_ASSERT_FALSE(is_dismissed(&c));
    end(&c);
}

static void recovery_serves_deferred_requests(void)
{
    begin_lossy(SICK_LINK);
    struct caller c = dial_and_wait(0);
    int32_t put = send_deferred(&c, PUT, KEY_A);
    set_sickness(SICK_NOT);
    expect_put_served(&c, put);
    end(&c);
}

/* The put arrives only after the node has given up the connection. Stalls alone lead to no long hold. */
static void a_stalled_connection_is_disowned(void)
{
    static const uint64_t holds_ms[] = {0, 200, 1000, 2000, 4000, 4000};
    begin_lossy(SICK_LINK);
    for (size_t i = 0; i < ARRAY_COUNT(holds_ms); i++) {
        struct caller c = dial_and_wait(holds_ms[i]);
        CU_ASSERT_FALSE(is_served(&c, RANGE, KEY_A, go));
        pass_ms(250);
        pass_ms(500);
        expect_refused(&c, http2_client_unary(c.client, PUT, KEY_A, go));
        CU_ASSERT_TRUE(is_dismissed(&c));
        caller_close(&c);
    }
    port_end(&port);
}

static void a_hold_goes_on_when_the_node_is_cut_off(void)
{
    begin(SICK_LINK);
    prove_other_endpoints();
    struct caller c = dial();
    set_sickness(SICK_ALONE);
    CU_ASSERT_EQUAL(held_ms(&c), 1000);
    end(&c);
}

static void a_client_with_one_endpoint_stays(void)
{
    begin(SICK_LINK);
    struct caller c = dial_and_wait(0);
    for (int i = 0; i < 8; i++) {
        probe_returns(&c);
    }
    pass_ms(50);
    caller_run(&c);
    pass_ms(59000);
    CU_ASSERT_TRUE(is_served(&c, RANGE, KEY_A, go));
    CU_ASSERT_FALSE(is_dismissed(&c));
    end(&c);
}

static void writes_and_hurried_reads_are_no_probes(void)
{
    begin(SICK_DISK_FULL);
    struct caller c = dial_and_wait(0);
    CU_ASSERT_TRUE(is_served(&c, PUT, KEY_A, go) && is_served(&c, RANGE, KEY_A, go_hurried));
    end(&c);
}

static void a_client_of_a_load_balancer_is_not_probed(void)
{
    begin(SICK_NOT);
    advertised = "node:2379";
    set_sickness(SICK_LINK);
    struct caller c = dial_and_wait(0);
    CU_ASSERT_TRUE(is_served(&c, RANGE, KEY_A, go));
    end(&c);
}

static void other_libraries_are_always_served(void)
{
    begin(SICK_NOT);
    struct caller c = dial_and_wait(0);
    for (int kind = SICK_NOT; kind < SICKNESS_KINDS; kind++) {
        set_sickness((enum sickness_kind)kind);
        CU_ASSERT_TRUE(is_served(&c, PUT, KEY_A, python) && is_served(&c, RANGE, KEY_A, python));
    }
    CU_ASSERT_FALSE(is_dismissed(&c));
    end(&c);
}

/* Another client takes the ticket, and is released when the dismissed client arrives too. */
static void a_shared_address_ends_its_holds(void)
{
    begin(SICK_LINK);
    prove_other_endpoints();
    struct caller other = dial(), dismissed = dial_and_wait(0);
    CU_ASSERT_EQUAL(held_ms(&other), 0);
    caller_close(&other);
    end(&dismissed);
}

static void a_ticket_expires(void)
{
    for (int links_are_bad = 0; links_are_bad <= 1; links_are_bad++) {
        begin(links_are_bad ? SICK_LINK : SICK_DISK_FULL);
        prove_other_endpoints();
        pass_ms(links_are_bad ? 10000 : 1500);
        struct caller c = dial_and_wait(0);
        end(&c);
    }
}

static void a_hold_ends_with_a_request_a_close_or_recovery(void)
{
    begin(SICK_LINK);
    prove_other_endpoints();
    struct caller c = dial();
    CU_ASSERT_TRUE(is_served(&c, PUT, KEY_A, python));
    caller_close(&c);
    prove_other_endpoints();
    c = dial();
    caller_close(&c);
    prove_other_endpoints();
    c = dial();
    set_sickness(SICK_NOT);
    CU_ASSERT_EQUAL(held_ms(&c), 0);
    end(&c);
}

/* An equal request with a later deadline is no retry. */
static void an_isolated_node_refuses_once_what_needs_a_leader(void)
{
    begin(SICK_ALONE);
    for (uint64_t hold_ms = 0; hold_ms <= 200; hold_ms += 200) {
        struct caller c = dial_and_wait(hold_ms);
        CU_ASSERT_TRUE(is_served(&c, RANGE, SERIALIZABLE, go_hurried));
        CU_ASSERT_FALSE(is_served(&c, PUT, KEY_A, go));
        CU_ASSERT_TRUE(is_dismissed(&c));
        caller_close(&c);
    }
    struct caller c = dial_and_wait(200);
    CU_ASSERT_TRUE(is_served(&c, PUT, KEY_A, go_hurried) && is_served(&c, PUT, KEY_B, go));
    CU_ASSERT_FALSE(is_dismissed(&c));
    end(&c);
}

static void only_streams_of_the_go_client_are_moved(void)
{
    begin(SICK_NOT);
    struct caller first = dial_and_wait(0), second = dial_and_wait(0);
    int32_t moved = http2_client_request(first.client, KEEPALIVE, go, false, false);
    int32_t stays = http2_client_request(second.client, KEEPALIVE, python, false, false);
    caller_run(&first);
    caller_run(&second);
    set_sickness(SICK_LINK);
    caller_expect(&first, moved, "14", "holdfast: this node sends its clients to other nodes");
    CU_ASSERT_TRUE(is_dismissed(&first));
    CU_ASSERT_FALSE(caller_answer(&second, stays)->closed);
    caller_close(&first);
    end(&second);
}

/* Its SETTINGS are not empty, so it takes no ticket. */
static void holdfastctl_is_advised_at_once(void)
{
    begin(SICK_NOT);
    int early = dial_as_holdfastctl();
    CU_ASSERT_FALSE(is_advised(early));
    set_sickness(SICK_LINK);
    CU_ASSERT_TRUE(is_advised(early));
    prove_other_endpoints();
    int late = dial_as_holdfastctl();
    CU_ASSERT_TRUE(is_advised(late));
    close(early);
    close(late);
    port_end(&port);
}

SUITE("node client send away", TEST(a_client_with_other_endpoints_is_held), TEST(a_client_with_one_endpoint_stays),
      TEST(writes_and_hurried_reads_are_no_probes), TEST(a_client_of_a_load_balancer_is_not_probed),
      TEST(other_libraries_are_always_served), TEST(a_shared_address_ends_its_holds), TEST(a_ticket_expires),
      TEST(a_hold_goes_on_when_the_node_is_cut_off), TEST(only_many_returned_probes_keep_the_hold_short),
      TEST(probes_share_a_round), TEST(a_late_retry_is_no_evidence), TEST(long_round_trips_to_members_prevent_no_probe),
      TEST(a_ticket_outlasts_lost_packets), TEST(a_lossy_node_serves_no_client_that_leaves),
      TEST(a_lossy_node_defers_while_probes_go_elsewhere), TEST(a_retry_does_not_end_the_round_of_a_lossy_node),
      TEST(a_lossy_node_serves_a_client_that_only_writes), TEST(a_lossy_node_serves_a_client_whose_probes_return),
      TEST(a_lossy_node_serves_a_load_balancer_at_once), TEST(recovery_serves_deferred_requests),
      TEST(a_stalled_connection_is_disowned), TEST(a_hold_ends_with_a_request_a_close_or_recovery),
      TEST(an_isolated_node_refuses_once_what_needs_a_leader), TEST(only_streams_of_the_go_client_are_moved),
      TEST(holdfastctl_is_advised_at_once))
