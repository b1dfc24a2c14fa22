/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_client_repeats.c: the errors that etcd's Go client repeats (trap 51), and the one after which it gives its watchers up.
 * In virtual time, with an election timeout of a second.
 */
#include "client_harness.h"

#define PATH_PUT     "/etcdserverpb.KV/Put"
#define PATH_RANGE   "/etcdserverpb.KV/Range"
#define HEALTH_WATCH "/grpc.health.v1.Health/Watch"
#define KEY_K        VIEW("\x0a\1k")
#define LEADER       20

static const struct http2_client_header insist[] = {{"hasleader", "true"}, {NULL, NULL}};
static const struct http2_client_header two_seconds[] = {{"grpc-timeout", "2S"}, {NULL, NULL}};

static struct caller begin(struct port *p)
{
    port_prepare(p);
    port_start(p);
    return caller_open(p);
}

static void end(struct port *p, struct caller *c)
{
    caller_close(c);
    port_end(p);
}

static uint64_t take_write(struct port *p)
{
    struct command command;
    struct bytes encoded = {0};
    uint64_t id = port_take_propose(p, &command, &encoded);
    CU_ASSERT_NOT_EQUAL_FATAL(id, 0);
    bytes_free(&encoded);
    return id;
}

static void pass_ms(struct port *p, uint64_t ms)
{
    port_wait(p, p->now_us + ms * 1000);
}

/* The client's deadline may still be ahead when it has passed by the node's clock. A read can be repeated, but a write cannot. */
static void a_write_never_gets_deadline_exceeded(void)
{
    struct port p;
    struct caller c = begin(&p);
    int32_t write = caller_unary(&c, PATH_PUT, KEY_K, two_seconds);
    (void)take_write(&p);
    int32_t read = caller_unary(&c, PATH_RANGE, KEY_K, two_seconds);
    pass_ms(&p, 2001);
    caller_expect(&c, read, "4", "context deadline exceeded");
    CU_ASSERT_FALSE(caller_answer(&c, write)->ended);
    pass_ms(&p, 1000);
    caller_expect(&c, write, "14", "etcdserver: request timed out");
    end(&p, &c);
}

static void calls_wait_for_the_next_leader(void)
{
    struct port p;
    struct caller c = begin(&p);
    port_set_leader(&p, 0);
    pass_ms(&p, 500);
    int32_t write = caller_unary(&c, PATH_PUT, KEY_K, insist);
    int32_t stream = caller_unary(&c, HEALTH_WATCH, VIEW(""), insist);
    pass_ms(&p, 499);
    CU_ASSERT_EQUAL(p.actors.raft->count, 0);
    CU_ASSERT_EQUAL(caller_answer(&c, stream)->body.size, 0);
    port_set_leader(&p, LEADER);
    port_reply(&p, take_write(&p), result_create());
    CU_ASSERT_STRING_EQUAL(caller_answer(&c, write)->grpc_status, "0");
    pass_ms(&p, 10000);
    CU_ASSERT_TRUE(caller_answer(&c, stream)->body.size > 0);
    CU_ASSERT_FALSE(caller_answer(&c, stream)->ended);
    end(&p, &c);
}

/* The refused write has not reached raft. A stream waits for as long as open ones go on. */
static void calls_are_refused_after_an_election_timeout(void)
{
    struct port p;
    struct caller c = begin(&p);
    port_set_leader(&p, 0);
    int32_t write = caller_unary(&c, PATH_PUT, KEY_K, insist);
    pass_ms(&p, 999);
    CU_ASSERT_FALSE(caller_answer(&c, write)->ended);
    pass_ms(&p, 2);
    caller_expect(&c, write, "14", "etcdserver: no leader");
    caller_expect(&c, caller_unary(&c, PATH_PUT, KEY_K, insist), "14", "etcdserver: no leader");
    int32_t stream = caller_unary(&c, HEALTH_WATCH, VIEW(""), insist);
    pass_ms(&p, 1990);
    CU_ASSERT_FALSE(caller_answer(&c, stream)->ended);
    pass_ms(&p, 10);
    caller_expect(&c, stream, "14", "etcdserver: no leader");
    port_set_leader(&p, LEADER);
    CU_ASSERT_EQUAL(p.actors.raft->count, 0);
    end(&p, &c);
}

/* A write that has reached raft may still happen, so "no leader" would be wrong. */
static void a_write_under_way_outlasts_the_leader(void)
{
    struct port p;
    struct caller c = begin(&p);
    int32_t write = caller_unary(&c, PATH_PUT, KEY_K, insist);
    (void)take_write(&p);
    port_set_leader(&p, 0);
    pass_ms(&p, 7001);
    caller_expect(&c, write, "14", "etcdserver: request timed out");
    end(&p, &c);
}

/* A node that has just started has known no leader so far. The time counts from the moment at which it serves clients. */
static void the_time_begins_when_the_port_serves(void)
{
    struct port p;
    port_prepare(&p);
    p.settings->state.leader_id = 0;
    p.settings->state.port = PORT_PROBES;
    port_start(&p);
    pass_ms(&p, 10000);
    port_set_leader(&p, 0);
    struct caller c = caller_open(&p);
    int32_t stream = caller_unary(&c, HEALTH_WATCH, VIEW(""), insist);
    pass_ms(&p, 2999);
    CU_ASSERT_FALSE(caller_answer(&c, stream)->ended);
    pass_ms(&p, 2);
    caller_expect(&c, stream, "14", "etcdserver: no leader");
    end(&p, &c);
}

static void calls_that_wait_end_with_their_clients(void)
{
    struct port p;
    struct caller c = begin(&p);
    port_set_leader(&p, 0);
    (void)caller_unary(&c, PATH_PUT, KEY_K, insist);
    caller_close(&c);
    port_set_leader(&p, LEADER);
    CU_ASSERT_EQUAL(p.actors.raft->count, 0);
    port_end(&p);
}

/* A stream that requires a leader ends after three election timeouts without one, not earlier. Other streams
 * continue. */
static void leaderless_streams_end(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    int32_t insisting = caller_unary(&c, HEALTH_WATCH, VIEW(""), insist);
    int32_t patient = caller_unary(&c, HEALTH_WATCH, VIEW(""), NULL);
    port_set_leader(&p, 0);
    port_wait(&p, p.now_us + 2 * SECOND);
    port_set_leader(&p, 20); /* in time: the three timeouts start again */
    port_wait(&p, p.now_us + 10 * SECOND);
    port_set_leader(&p, 0);
    port_wait(&p, p.now_us + 29 * SECOND / 10);
    CU_ASSERT_FALSE(caller_answer(&c, insisting)->ended);
    port_wait(&p, p.now_us + SECOND);
    caller_expect(&c, insisting, "14", "etcdserver: no leader");
    CU_ASSERT_FALSE(caller_answer(&c, patient)->ended);
    int32_t late = caller_unary(&c, HEALTH_WATCH, VIEW(""), insist);
    caller_expect(&c, late, "14", "etcdserver: no leader");
    caller_close(&c);
    port_set_leader(&p, 20);
    port_set_leader(&p, 0); /* the leader stopped just before this node does */
    port_end(&p);
}

SUITE("node client repeats", TEST(a_write_never_gets_deadline_exceeded), TEST(calls_wait_for_the_next_leader),
      TEST(calls_are_refused_after_an_election_timeout), TEST(a_write_under_way_outlasts_the_leader),
      TEST(the_time_begins_when_the_port_serves), TEST(calls_that_wait_end_with_their_clients),
      TEST(leaderless_streams_end))
