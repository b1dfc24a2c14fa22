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
#define SERIALIZABLE VIEW("\x0a\1a\x38\1")

static const struct http2_client_header go[] = {{"client-api-version", "3.7"}, {"grpc-timeout", "3S"}, {NULL, NULL}};
static const struct http2_client_header go_hurried[] = {
    {"client-api-version", "3.7"}, {"grpc-timeout", "500m"}, {NULL, NULL}};
static const struct http2_client_header python[] = {{"user-agent", "grpc-c/22.0.0"}, {NULL, NULL}};

static struct port port;
static uint64_t peers_lost;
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
    m->peers_lost = peers_lost;
    ACTOR_SEND(port.client, m);
    pass_ms(0);
}

static void begin(enum sickness_kind kind)
{
    advertised = "localhost";
    port_prepare(&port);
    port_start(&port);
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
    CU_ASSERT_TRUE(is_served(c, RANGE, KEY_B, go));
    pass_ms(2000);
    CU_ASSERT_FALSE(is_dismissed(c)); /* only now does the client answer the PING */
    pass_ms(50);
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

static void a_probe_that_returns_keeps_the_hold_short(void)
{
    begin(SICK_LINK);
    prove_other_endpoints();
    struct caller c = dial_and_wait(1000);
    CU_ASSERT_FALSE(is_served(&c, RANGE, KEY_A, go));
    CU_ASSERT_TRUE(is_served(&c, RANGE, KEY_A, go));
    probe_goes_elsewhere(&c);
    caller_close(&c);
    c = dial_and_wait(1000);
    end(&c);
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
        CU_ASSERT_FALSE(is_served(&c, RANGE, KEY_A, go));
        CU_ASSERT_TRUE(is_served(&c, RANGE, KEY_A, go));
    }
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
    begin(SICK_LINK);
    prove_other_endpoints();
    pass_ms(1500);
    struct caller c = dial_and_wait(0);
    end(&c);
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
      TEST(a_hold_goes_on_when_the_node_is_cut_off), TEST(a_probe_that_returns_keeps_the_hold_short),
      TEST(a_hold_ends_with_a_request_a_close_or_recovery), TEST(an_isolated_node_refuses_once_what_needs_a_leader),
      TEST(only_streams_of_the_go_client_are_moved), TEST(holdfastctl_is_advised_at_once))
