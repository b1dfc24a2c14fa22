/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_client_port.c: how the client port treats connections before its node is a member, and after it was removed:
 * they end in a way that sends clients to another node. (enum client_port, message.h)
 */
#include "client_harness.h"

#define HEALTH_WATCH "/grpc.health.v1.Health/Watch"
#define PATH_PUT     "/etcdserverpb.KV/Put"

static void set_port(struct port *p, enum client_port now)
{
    struct client_state *m = MSG_NEW(struct client_state, CLIENT_STATE, NULL);
    m->cluster_id = 10;
    m->member_id = 20;
    m->term = 30;
    m->leader_id = 20;
    m->port = now;
    ACTOR_SEND(p->client, m);
    port_run(p);
}

/* Send this on a new connection. Returns what comes back, and whether the node closed the connection. */
static bool ends_after(struct port *p, const char *text, size_t size, char *out, size_t out_size)
{
    int fd = port_connect(p);
    CU_ASSERT_EQUAL(send(fd, text, size, 0), (ssize_t)size);
    port_run(p);
    ssize_t came = recv(fd, out, out_size - 1, 0);
    out[came > 0 ? came : 0] = 0;
    bool ended = came == 0 || (came > 0 && recv(fd, out + came, 1, 0) == 0);
    (void)close(fd);
    port_run(p);
    return ended;
}

/* An HTTP/2 connection ends before the node has sent a byte. A call over HTTP/1.1 gets no answer. Questions about the
 * node itself are answered. */
static void probes_are_answered_and_nothing_else(void)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
    static const char version[] = "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n";
    static const char *const calls[] = {
        "POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}",
        "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n",
        "GET /watch/a HTTP/1.1\r\nHost: localhost\r\n\r\n",
    };
    char got[1000];
    struct port p;
    port_prepare(&p);
    p.settings->state.port = PORT_PROBES;
    port_start(&p);
    CU_ASSERT_TRUE(ends_after(&p, preface, sizeof preface - 1, got, sizeof got));
    CU_ASSERT_STRING_EQUAL(got, "");
    for (size_t i = 0; i < ARRAY_COUNT(calls); i++) {
        CU_ASSERT_TRUE(ends_after(&p, calls[i], strlen(calls[i]), got, sizeof got));
        CU_ASSERT_STRING_EQUAL(got, "");
    }
    CU_ASSERT_FALSE(ends_after(&p, version, sizeof version - 1, got, sizeof got));
    CU_ASSERT_EQUAL(strncmp(got, "HTTP/1.1 200 OK\r\n", 17), 0);
    set_port(&p, PORT_SERVES); /* now the node is a member */
    CU_ASSERT_FALSE(ends_after(&p, preface, sizeof preface - 1, got, sizeof got));
    port_end(&p);
}

/* The node has a leader and could read, but still ends the connections of clients. A load balancer must not send any. */
static void is_not_ready_before_it_serves(void)
{
    static const char *const asks[] = {
        "GET /health HTTP/1.1\r\n\r\n",
        "GET /health?exclude=partitions HTTP/1.1\r\n\r\n",
        "GET /readyz?exclude=serializable_read HTTP/1.1\r\n\r\n",
    };
    char got[1000];
    struct port p;
    port_prepare(&p);
    p.settings->state.port = PORT_PROBES;
    port_start(&p);
    for (size_t i = 0; i < ARRAY_COUNT(asks); i++) {
        CU_ASSERT_FALSE(ends_after(&p, asks[i], strlen(asks[i]), got, sizeof got));
        CU_ASSERT_EQUAL(strncmp(got, "HTTP/1.1 503 ", 13), 0);
        CU_ASSERT_PTR_NOT_NULL(strstr(got, "this node does not accept clients yet"));
    }
    port_end(&p);
}

/* A client sends its next request before it has read the GOAWAY. If that write failed, the client could not tell that
 * the request was not carried out, and would not send it to another node. */
static void client_can_write_until_it_has_read_the_go_away(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    caller_run(&c);
    p.client->ops->stop(p.client->self, p.now_us);
    port_run(&p);
    int32_t put = http2_client_unary(c.client, PATH_PUT, VIEW("\x0a\x01k"), NULL);
    struct buffer out = {0};
    http2_client_take(c.client, &out);
    CU_ASSERT_EQUAL(send(c.fd, out.data, out.size, MSG_NOSIGNAL), (ssize_t)out.size);
    buffer_free(&out);
    port_run(&p);
    CU_ASSERT_EQUAL(p.actors.raft->count, 0);
    caller_run(&c);
    CU_ASSERT_EQUAL(http2_client_go_away(c.client), 0);
    CU_ASSERT_TRUE(c.ended && caller_answer(&c, put)->closed);
    CU_ASSERT_FALSE(p.client->stopped);
    port_wait(&p, p.now_us + SECOND); /* a client that never closes holds the node for less than this */
    CU_ASSERT_TRUE(p.client->stopped);
    (void)close(c.fd);
    http2_client_destroy(&c.client);
    port_end(&p);
}

/* The node was removed: GOAWAY is sent, long-lived calls end, and other calls in progress still get their answers. */
static void connections_of_a_removed_node_end_in_order(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    int32_t watch = caller_unary(&c, HEALTH_WATCH, VIEW(""), NULL);
    int32_t put = caller_unary(&c, PATH_PUT, VIEW("\x0a\x01k"), NULL);
    CU_ASSERT_FALSE(caller_answer(&c, watch)->closed);
    set_port(&p, PORT_CLOSED);
    CU_ASSERT_TRUE(caller_answer(&c, watch)->closed);
    CU_ASSERT_EQUAL(http2_client_go_away(c.client), 0);
    CU_ASSERT_FALSE(c.ended);
    struct command command;
    struct bytes keep;
    uint64_t id = port_take_propose(&p, &command, &keep);
    bytes_free(&keep);
    port_reply(&p, id, result_create());
    CU_ASSERT_STRING_EQUAL(caller_answer(&c, put)->grpc_status, "0");
    CU_ASSERT_TRUE(c.ended);
    caller_close(&c);
    struct caller late = caller_open(&p); /* the listener accepted it before it heard of the removal */
    caller_run(&late);
    CU_ASSERT_TRUE(late.ended);
    caller_close(&late);
    port_end(&p);
}

static void count_tls(void *context, enum log_level level, const char *line, size_t size)
{
    UNUSED(level);
    *(size_t *)context += memmem(line, size, "a client uses TLS", 17) != NULL ? 1 : 0;
}

/* A TLS ClientHello is answered with 400, which its client cannot read. The log names the problem, but not for every
 * attempt. */
static void tls_is_named_in_the_log(void)
{
    static const char hello[] = "\x16\x03\x01\x00\x05\x01\x00\x00\x01\x03";
    char got[1000];
    size_t said = 0;
    struct port p;
    port_prepare(&p);
    port_start(&p);
    log_set_sink(count_tls, &said);
    for (int i = 0; i < 5; i++) {
        CU_ASSERT_TRUE(ends_after(&p, hello, sizeof hello - 1, got, sizeof got));
        CU_ASSERT_EQUAL(strncmp(got, "HTTP/1.1 400 ", 13), 0);
    }
    CU_ASSERT_EQUAL(said, 1);
    port_wait(&p, p.now_us + 61 * SECOND);
    CU_ASSERT_TRUE(ends_after(&p, hello, sizeof hello - 1, got, sizeof got));
    CU_ASSERT_EQUAL(said, 2);
    log_set_sink(NULL, NULL);
    port_end(&p);
}

/* Sends a request on an open connection. Returns the response, which is empty if none comes. */
static const char *ask_version(struct port *p, int fd, char got[1000])
{
    static const char version[] = "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n";
    CU_ASSERT_EQUAL(send(fd, version, sizeof version - 1, MSG_NOSIGNAL), (ssize_t)sizeof version - 1);
    port_run(p);
    ssize_t came = recv(fd, got, 999, 0);
    got[came > 0 ? came : 0] = '\0';
    return got;
}

/* A busy HTTP/1.1 client is between two requests when the node is told to stop. Its next request is served, and the
 * response tells it to reconnect. A client that sends nothing more delays the stop by a second at most. */
static void a_stop_fails_no_request_on_a_keep_alive_connection(void)
{
    char got[1000];
    struct port p;
    port_prepare(&p);
    port_start(&p);
    int busy = port_connect(&p), quiet = port_connect(&p);
    CU_ASSERT_PTR_NULL(strstr(ask_version(&p, busy, got), "Connection: close"));
    CU_ASSERT_PTR_NOT_NULL(strstr(ask_version(&p, quiet, got), "200 OK"));
    uint64_t stop_us = p.now_us;
    p.client->ops->stop(p.client->self, stop_us);
    port_wait(&p, stop_us + SECOND - 1);
    CU_ASSERT_PTR_NOT_NULL(strstr(ask_version(&p, busy, got), "200 OK"));
    CU_ASSERT_PTR_NOT_NULL(strstr(got, "Connection: close"));
    CU_ASSERT_EQUAL(recv(busy, got, 1, 0), 0);
    CU_ASSERT_EQUAL(recv(quiet, got, 1, 0), -1);
    port_wait(&p, stop_us + SECOND);
    CU_ASSERT_EQUAL(recv(quiet, got, 1, 0), 0);
    (void)close(busy);
    (void)close(quiet);
    port_run(&p);
    CU_ASSERT_TRUE(p.client->stopped);
    port_end(&p);
}

SUITE("node client port", TEST(a_stop_fails_no_request_on_a_keep_alive_connection), TEST(tls_is_named_in_the_log),
      TEST(probes_are_answered_and_nothing_else), TEST(is_not_ready_before_it_serves),
      TEST(client_can_write_until_it_has_read_the_go_away), TEST(connections_of_a_removed_node_end_in_order))
