/* SPDX-License-Identifier: Apache-2.0 */
/* test_send_away.c: a client actor that sends clients away, in virtual time. All clients have the same address. */
#include "../client_harness.h"

#include "net/grpc.h"
#include "node/client/call/actor_state.h"
#include "node/client/connection/send_away.h"

#include <stdio.h>

#define PATH_PUT       "/etcdserverpb.KV/Put"
#define PATH_KEEPALIVE "/etcdserverpb.Lease/LeaseKeepAlive"
#define HEALTH_WATCH   "/grpc.health.v1.Health/Watch"
#define KEY_A          VIEW("\x0a\1a")
#define KEY_B          VIEW("\x0a\1b")
#define REFUSED_STREAM 7
#define GO             "my-program grpc-go/1.83.2"
#define NO_TIMEOUT     0

static struct port port;

static void pass_ms(uint64_t ms)
{
    port_wait(&port, port.now_us + ms * 1000);
    send_away_check(&((struct client_actor *)port.client->self)->shared);
}

static void set_sickness(enum sickness_kind kind)
{
    struct client_state *m = MSG_NEW(struct client_state, CLIENT_STATE, NULL);
    m->leader_id = 20;
    m->sends_away.kind = kind;
    ACTOR_SEND(port.client, m);
    pass_ms(0);
}

static void begin(enum sickness_kind kind)
{
    port_prepare(&port);
    port_start(&port);
    set_sickness(kind);
}

/* A connection as the listener passes it on while the node sends clients away. */
static struct caller dial(void)
{
    struct caller c = {.port = &port, .fd = port_connect_as(&port, true), .client = http2_client_create()};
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

/* The node gets the call, but the client reads nothing. */
static int32_t send_put(struct caller *c, const char *agent, struct view message, uint64_t timeout_ms)
{
    char timeout[32];
    (void)snprintf(timeout, sizeof timeout, "%" PRIu64 "u", timeout_ms * 1000 - 1);
    const struct http2_client_header headers[] = {
        {"user-agent", agent}, {timeout_ms != NO_TIMEOUT ? "grpc-timeout" : NULL, timeout}, {NULL, NULL}};
    int32_t id = http2_client_unary(c->client, PATH_PUT, message, headers);
    caller_send(c);
    return id;
}

/* Answers the writes that have reached raft, and returns their number. */
static size_t carried_out(void)
{
    size_t count = 0;
    struct command command;
    struct bytes encoded = {0};
    for (uint64_t id; (id = port_take_propose(&port, &command, &encoded)) != 0; count++) {
        bytes_free(&encoded);
        port_reply(&port, id, result_create());
    }
    return count;
}

static void expect_served(struct caller *c, int32_t id)
{
    CU_ASSERT_EQUAL(carried_out(), 1);
    caller_expect(c, id, "0", "");
}

static void expect_disowned(struct caller *c, int32_t id)
{
    CU_ASSERT_EQUAL(caller_answer(c, id)->code, REFUSED_STREAM);
    CU_ASSERT_EQUAL(carried_out(), 0);
}

/* A new connection sends one put, which is disowned 50 ms later. */
static void put_is_disowned(uint64_t hold_ms, struct view message, uint64_t timeout_ms)
{
    struct caller c = dial_and_wait(hold_ms);
    int32_t id = send_put(&c, GO, message, timeout_ms);
    pass_ms(50);
    expect_disowned(&c, id);
    caller_close(&c);
}

/* A new connection sends no call, and gets a notice. */
static void nothing_comes_back(uint64_t hold_ms)
{
    struct caller c = dial_and_wait(hold_ms);
    pass_ms(50);
    caller_run(&c);
    CU_ASSERT_EQUAL(http2_client_go_away(c.client), 0);
    caller_close(&c);
}

static void put_is_served(uint64_t hold_ms, const char *agent, struct view message, uint64_t timeout_ms)
{
    struct caller c = dial_and_wait(hold_ms);
    expect_served(&c, send_put(&c, agent, message, timeout_ms));
    pass_ms(100);
    expect_served(&c, send_put(&c, agent, KEY_B, 3000));
    CU_ASSERT_EQUAL(http2_client_go_away(c.client), -1);
    caller_close(&c);
}

static void prove_other_nodes(void)
{
    put_is_disowned(50, KEY_A, 3000);
    nothing_comes_back(300);
    put_is_disowned(1000, KEY_A, 3000);
    nothing_comes_back(300);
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
    int fd = port_connect_as(&port, true);
    CU_ASSERT_EQUAL(write(fd, greeting, sizeof greeting - 1), (ssize_t)sizeof greeting - 1);
    return fd;
}

/* It is not held, even where the node would take it for the successor of a client with other nodes. */
static void holdfastctl_is_advised_at_once(void)
{
    begin(SICK_NOT);
    int early = dial_as_holdfastctl();
    CU_ASSERT_FALSE(is_advised(early));
    set_sickness(SICK_LINK);
    CU_ASSERT_TRUE(is_advised(early));
    prove_other_nodes();
    int late = dial_as_holdfastctl();
    CU_ASSERT_TRUE(is_advised(late));
    close(early);
    close(late);
    port_end(&port);
}

static void a_call_that_comes_back_is_served(void)
{
    begin(SICK_LINK);
    put_is_disowned(50, KEY_A, 3000);
    put_is_served(300, GO, KEY_A, 2650);
    put_is_disowned(50, KEY_A, NO_TIMEOUT);
    put_is_served(300, GO, KEY_A, NO_TIMEOUT);
    port_end(&port);
}

/* It has another key, or the same key and a later deadline. */
static void another_call_has_not_come_back(void)
{
    begin(SICK_LINK);
    put_is_disowned(50, KEY_A, 3000);
    put_is_disowned(300, KEY_B, 2650);
    put_is_disowned(1000, KEY_A, 3000);
    port_end(&port);
}

/* A repeated call would have waited for the connection. */
static void an_equal_call_without_deadline_is_new_if_it_comes_late(void)
{
    begin(SICK_LINK);
    put_is_disowned(50, KEY_A, NO_TIMEOUT);
    nothing_comes_back(300);
    struct caller c = dial_and_wait(1000);
    pass_ms(600);
    int32_t id = send_put(&c, GO, KEY_A, NO_TIMEOUT);
    pass_ms(50);
    expect_disowned(&c, id);
    caller_close(&c);
    port_end(&port);
}

/* A new connection opens a stream of keepalives and sends nothing on it. Returns whether the stream is disowned. */
static bool empty_stream_is_disowned(uint64_t hold_ms)
{
    const struct http2_client_header headers[] = {{"user-agent", GO}, {NULL, NULL}};
    struct caller c = dial_and_wait(hold_ms);
    int32_t id = http2_client_request(c.client, PATH_KEEPALIVE, headers, false, false);
    caller_send(&c);
    pass_ms(50);
    bool is_disowned = caller_answer(&c, id)->code == REFUSED_STREAM;
    caller_close(&c);
    return is_disowned;
}

/* One match may be chance, and does not shorten the holds. After the second the trials begin again. */
static void an_empty_stream_has_to_come_back_twice(void)
{
    begin(SICK_LINK);
    CU_ASSERT_TRUE(empty_stream_is_disowned(50));
    CU_ASSERT_FALSE(empty_stream_is_disowned(300));
    put_is_disowned(1000, KEY_A, 3000);
    nothing_comes_back(300);
    struct caller c = dial_and_wait(15000);
    caller_close(&c);
    port_end(&port);

    begin(SICK_LINK);
    CU_ASSERT_TRUE(empty_stream_is_disowned(50));
    CU_ASSERT_FALSE(empty_stream_is_disowned(300));
    put_is_disowned(1000, KEY_A, 3000);
    CU_ASSERT_FALSE(empty_stream_is_disowned(300));
    put_is_disowned(50, KEY_B, 3000);
    port_end(&port);
}

static void a_client_with_other_nodes_is_held_for_a_minute(void)
{
    begin(SICK_DISK_FULL);
    prove_other_nodes();
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 3; i++) {
            struct caller c = dial_and_wait(15000);
            CU_ASSERT_EQUAL(http2_client_go_away(c.client), 0);
            caller_close(&c);
        }
        put_is_disowned(15000, KEY_A, 3000);
        nothing_comes_back(300);
    }
    port_end(&port);
}

/* The hold that has begun shrinks, too. A client that has lost its other nodes then gets in. */
static void a_node_that_is_alone_holds_for_three_seconds(void)
{
    begin(SICK_CUT_OFF);
    prove_other_nodes();
    struct caller c = dial();
    set_sickness(SICK_ALONE);
    CU_ASSERT_EQUAL(held_ms(&c), 3000);
    caller_close(&c);
    prove_other_nodes();
    put_is_disowned(3000, KEY_A, 3000);
    put_is_served(300, GO, KEY_A, 2650);
    port_end(&port);
}

/* A call that crosses the notice is remembered, too. The successor waits until the old connection is closed. */
static void a_slow_link_loses_no_call(void)
{
    begin(SICK_LINK);
    struct caller first = dial_and_wait(50);
    (void)send_put(&first, GO, KEY_A, 3000);
    pass_ms(250);
    int32_t crossing = send_put(&first, GO, KEY_B, 3000);
    struct caller second = dial();
    pass_ms(500);
    expect_disowned(&first, crossing);
    caller_close(&first);
    CU_ASSERT_EQUAL(held_ms(&second), 50);
    caller_run(&second);
    pass_ms(400); /* the packet with the repeated call was lost, so the notice is on its way */
    expect_served(&second, send_put(&second, GO, KEY_B, 2440));
    caller_close(&second);
    port_end(&port);
}

/* The successors of two clients arrive in the other order. Afterwards holds at this address are short. */
static void two_sorts_of_clients_share_an_address(void)
{
    begin(SICK_LINK);
    prove_other_nodes();
    struct caller many = dial();
    put_is_disowned(50, KEY_B, 3000);
    caller_close(&many);
    many = dial();
    put_is_served(50, GO, KEY_B, 2900);
    caller_close(&many);
    pass_ms(1000);
    prove_other_nodes();
    put_is_disowned(1000, KEY_A, 3000);
    port_end(&port);
}

static void a_late_connection_is_no_successor(void)
{
    begin(SICK_LINK);
    prove_other_nodes();
    pass_ms(1500);
    put_is_disowned(50, KEY_A, 3000);
    port_end(&port);
}

static void a_cancelled_call_proves_nothing(void)
{
    begin(SICK_LINK);
    struct caller c = dial_and_wait(50);
    http2_client_reset(c.client, send_put(&c, GO, KEY_A, 3000), HTTP2_CANCEL);
    caller_send(&c);
    pass_ms(50);
    caller_run(&c);
    caller_close(&c);
    put_is_disowned(50, KEY_A, 3000);
    port_end(&port);
}

static void clients_that_would_not_repeat_are_served(void)
{
    begin(SICK_LINK);
    put_is_served(50, "curl/8.0", KEY_A, 3000);
    put_is_served(50, GO, KEY_A, 400);
    struct caller eager = dial();
    expect_served(&eager, send_put(&eager, GO, KEY_A, 3000));
    caller_close(&eager);
    struct caller far = dial();
    pass_ms(50 + 200);
    caller_run(&far);
    expect_served(&far, send_put(&far, GO, KEY_A, 1000));
    caller_close(&far);
    port_end(&port);
}

/* gRPC may not have kept it for a repetition. It is no valid put, so its answer is an error. */
static void a_large_call_is_served(void)
{
    static const uint8_t large[200 * 1024];
    begin(SICK_LINK);
    struct caller c = dial_and_wait(50);
    int32_t small = send_put(&c, GO, KEY_A, 3000);
    int32_t id = send_put(&c, GO, view_of(large, sizeof large), 3000);
    expect_served(&c, small);
    CU_ASSERT_STRING_NOT_EQUAL(caller_answer(&c, id)->grpc_status, "");
    CU_ASSERT_EQUAL(http2_client_go_away(c.client), 0);
    caller_close(&c);
    port_end(&port);
}

static void calls_are_served_if_the_ping_is_not_answered(void)
{
    begin(SICK_LINK);
    struct caller c = dial_and_wait(50);
    int32_t id = send_put(&c, GO, KEY_A, 10000);
    pass_ms(3049);
    CU_ASSERT_EQUAL(carried_out(), 0);
    pass_ms(1);
    expect_served(&c, id);
    caller_close(&c);
    port_end(&port);
}

static void calls_are_served_if_no_more_can_be_remembered(void)
{
    enum { CALLS = 900, CONNECTIONS = 5 };
    begin(SICK_LINK);
    for (int i = 0; i < CONNECTIONS; i++) {
        struct caller c = dial();
        (void)held_ms(&c);
        caller_run(&c);
        for (int call = 0; call < CALLS; call++) {
            (void)send_put(&c, GO, KEY_A, 3000);
        }
        pass_ms(50);
        caller_run(&c);
        CU_ASSERT_EQUAL(carried_out(), i == CONNECTIONS - 1 ? CALLS : 0);
        caller_close(&c);
        pass_ms(i == 1 ? 1500 : 0); /* the steps begin again, so that no hold is long */
    }
    port_end(&port);
}

static int32_t open_stream(struct caller *c, const char *path, const char *agent)
{
    const struct http2_client_header headers[] = {{"user-agent", agent}, {NULL, NULL}};
    int32_t id = http2_client_request(c->client, path, headers, false, false);
    caller_run(c);
    return id;
}

/* Calls in progress go on. Only Go's client opens its streams again without an error. */
static void open_connections_get_a_notice(void)
{
    begin(SICK_NOT);
    struct caller go = caller_open(&port), java = caller_open(&port), other = caller_open(&port);
    int32_t moved = open_stream(&go, PATH_KEEPALIVE, GO);
    int32_t stays = open_stream(&go, HEALTH_WATCH, GO);
    int32_t java_stays = open_stream(&java, PATH_KEEPALIVE, "grpc-java-netty/1.70.0");
    (void)open_stream(&other, PATH_KEEPALIVE, "grpc-rust");
    int32_t put = send_put(&go, GO, KEY_A, 3000);
    set_sickness(SICK_LINK);
    caller_expect(&go, moved, "14", "holdfast: this node sends its clients to other nodes");
    expect_served(&go, put);
    CU_ASSERT_FALSE(caller_answer(&go, stays)->closed);
    CU_ASSERT_FALSE(caller_answer(&java, java_stays)->closed);
    caller_run(&other);
    CU_ASSERT_EQUAL(http2_client_go_away(go.client), 0);
    CU_ASSERT_EQUAL(http2_client_go_away(java.client), 0);
    CU_ASSERT_EQUAL(http2_client_go_away(other.client), -1);
    caller_close(&go);
    caller_close(&java);
    caller_close(&other);
    port_end(&port);
}

/* The listener had not heard of the sickness yet, so the successor may go to another actor. */
static void a_connection_that_is_not_placed_by_address_gets_a_notice(void)
{
    begin(SICK_LINK);
    struct caller c = caller_open(&port);
    expect_served(&c, send_put(&c, GO, KEY_A, 3000));
    CU_ASSERT_EQUAL(http2_client_go_away(c.client), 0);
    caller_close(&c);
    port_end(&port);
}

static void recover(void)
{
    set_sickness(SICK_NOT);
}

static void stop(void)
{
    harness_running = port.client;
    port.client->ops->stop(port.client->self, port.now_us);
    harness_running = NULL;
    pass_ms(0);
}

/* A disowned call stays disowned, although the client has not read the GOAWAY yet. */
static void all_are_served_after(void (*event)(void))
{
    begin(SICK_LINK);
    struct caller disowned = dial_and_wait(50), gathers = dial_and_wait(50);
    int32_t lost = send_put(&disowned, GO, KEY_B, 3000);
    pass_ms(50);
    uint8_t notice[256];
    ssize_t size = recv(disowned.fd, notice, sizeof notice, 0);
    CU_ASSERT_TRUE_FATAL(size > 0 && http2_client_feed(disowned.client, view_of(notice, (size_t)size)));
    caller_send(&disowned);
    struct caller waits = dial(), held = dial();
    int32_t id = send_put(&gathers, GO, KEY_A, 3000);
    event();
    expect_served(&gathers, id);
    expect_disowned(&disowned, lost);
    CU_ASSERT_EQUAL(held_ms(&waits) + held_ms(&held), 0);
    caller_close(&disowned);
    caller_close(&gathers);
    caller_close(&waits);
    caller_close(&held);
    port_end(&port);
}

static void all_are_served_when_the_node_is_sound(void)
{
    all_are_served_after(recover);
}

static void all_are_served_when_the_node_stops(void)
{
    all_are_served_after(stop);
}

static void a_client_may_leave_at_any_time(void)
{
    begin(SICK_LINK);
    for (uint64_t ms = 0; ms <= 60; ms += 60) {
        struct caller c = dial_and_wait(50);
        (void)send_put(&c, GO, KEY_A, 3000);
        pass_ms(ms);
        struct caller next = dial();
        caller_close(&c);
        CU_ASSERT_EQUAL(held_ms(&next), 50);
        caller_close(&next);
    }
    CU_ASSERT_EQUAL(carried_out(), 0);
    port_end(&port);
}

SUITE("node client send away", TEST(a_call_that_comes_back_is_served), TEST(another_call_has_not_come_back),
      TEST(an_equal_call_without_deadline_is_new_if_it_comes_late), TEST(an_empty_stream_has_to_come_back_twice),
      TEST(a_client_with_other_nodes_is_held_for_a_minute), TEST(a_node_that_is_alone_holds_for_three_seconds),
      TEST(a_slow_link_loses_no_call), TEST(two_sorts_of_clients_share_an_address),
      TEST(a_late_connection_is_no_successor), TEST(a_cancelled_call_proves_nothing),
      TEST(clients_that_would_not_repeat_are_served), TEST(a_large_call_is_served),
      TEST(calls_are_served_if_the_ping_is_not_answered), TEST(calls_are_served_if_no_more_can_be_remembered),
      TEST(open_connections_get_a_notice), TEST(a_connection_that_is_not_placed_by_address_gets_a_notice),
      TEST(all_are_served_when_the_node_is_sound), TEST(all_are_served_when_the_node_stops),
      TEST(a_client_may_leave_at_any_time), TEST(holdfastctl_is_advised_at_once))
