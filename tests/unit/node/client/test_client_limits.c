/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_client_limits.c: limits for clients of the client port: silence, incomplete requests, answers that are not read,
 * and more streams than there are credits. In virtual time.
 */
#include "client_harness.h"

#include "api/method.h"
#include "node/client/call/call_ops.h"
#include "net/grpc.h"

#define PATH_PUT     "/etcdserverpb.KV/Put"
#define PATH_RANGE   "/etcdserverpb.KV/Range"
#define HEALTH_WATCH "/grpc.health.v1.Health/Watch"
#define HEALTH_CHECK "/grpc.health.v1.Health/Check"

static void take_all(struct caller *c)
{
    uint8_t in[65536];
    while (recv(c->fd, in, sizeof in, 0) > 0) {}
}

static bool is_closed(struct caller *c)
{
    uint8_t byte;
    take_all(c);
    return recv(c->fd, &byte, 1, 0) == 0;
}

/* A connection without requests and input is closed after the timeout, with a GOAWAY. An open stream keeps its
 * connection, and so does input. */
static void idle_connections_are_closed(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller silent = caller_open(&p);
    struct caller watching = caller_open(&p);
    struct caller talking = caller_open(&p);
    struct caller web = caller_open(&p);
    (void)caller_unary(&silent, HEALTH_CHECK, VIEW(""), NULL);
    (void)caller_unary(&watching, HEALTH_WATCH, VIEW(""), NULL);
    (void)caller_unary(&talking, HEALTH_CHECK, VIEW(""), NULL);
    CU_ASSERT_TRUE(send(web.fd, "GET /version HTTP/1.1\r\nHost: x\r\n\r\n", 34, 0) > 0);
    port_run(&p);
    uint64_t begin_us = p.now_us;
    port_wait(&p, begin_us + 1800 * SECOND);
    http2_client_ping(talking.client);
    caller_run(&talking);
    port_wait(&p, begin_us + 3599 * SECOND);
    CU_ASSERT_FALSE(is_closed(&web));
    caller_run(&silent);
    CU_ASSERT_FALSE(silent.ended);
    port_wait(&p, begin_us + 3601 * SECOND);
    caller_run(&silent);
    CU_ASSERT_TRUE(silent.ended);
    CU_ASSERT_EQUAL(http2_client_go_away(silent.client), 0); /* NO_ERROR: try another node */
    CU_ASSERT_TRUE(is_closed(&web));
    caller_run(&watching);
    CU_ASSERT_FALSE(watching.ended);
    caller_run(&talking);
    CU_ASSERT_FALSE(talking.ended);
    port_wait(&p, begin_us + 1800 * SECOND + 3601 * SECOND);
    caller_run(&talking);
    CU_ASSERT_TRUE(talking.ended);
    CU_ASSERT_EQUAL(credits_left(p.connections), PORT_CREDITS - 1);
    caller_close(&silent);
    caller_close(&watching);
    caller_close(&talking);
    caller_close(&web);
    port_end(&p);
}

/* An idle timeout below half a minute does not change the time that a client has to start its first request. */
static void short_idle_timeouts_hold(void)
{
    struct port p;
    port_prepare(&p);
    p.settings->config.client_idle_timeout_s = 2;
    port_start(&p);
    struct caller web = caller_open(&p);
    struct caller silent = caller_open(&p);
    (void)caller_unary(&silent, HEALTH_CHECK, VIEW(""), NULL);
    CU_ASSERT_TRUE(send(web.fd, "GET /version HTTP/1.1\r\nHost: x\r\n\r\n", 34, 0) > 0);
    port_run(&p);
    uint64_t begin_us = p.now_us;
    port_wait(&p, begin_us + 1 * SECOND);
    CU_ASSERT_FALSE(is_closed(&web));
    port_wait(&p, begin_us + 3 * SECOND);
    CU_ASSERT_TRUE(is_closed(&web));
    caller_run(&silent);
    CU_ASSERT_TRUE(silent.ended);
    caller_close(&silent);
    caller_close(&web);
    port_end(&p);
}

/* A client must complete within half a minute what it has begun, however slowly the bytes arrive: the first bytes,
 * SETTINGS, a header over HTTP/2, a request over HTTP/1.1. */
static void drips_are_closed(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    static const char *const beginnings[] = {"", "P", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
                                             "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\1", "GET /version HTTP/1.1\r\n"};
    struct caller drips[ARRAY_COUNT(beginnings) + 1];
    for (size_t i = 0; i < ARRAY_COUNT(beginnings); i++) {
        drips[i] = caller_open(&p);
        size_t size = strlen(beginnings[i]);
        CU_ASSERT_EQUAL(send(drips[i].fd, beginnings[i], size, 0), (ssize_t)size);
    }
    /* SETTINGS, and HEADERS of 1000 bytes without their end */
    struct caller *header = &drips[ARRAY_COUNT(beginnings)];
    *header = caller_open(&p);
    CU_ASSERT_TRUE(send(header->fd,
                        "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
                        "\0\3\xe8\1\5\0\0\0\1\x40\x7f",
                        24 + 9 + 9 + 2, 0) > 0);
    port_run(&p);
    for (size_t second = 0; second < 29; second++) {
        port_wait(&p, p.now_us + SECOND);
        CU_ASSERT_EQUAL(send(drips[4].fd, "a", 1, 0), 1);
        CU_ASSERT_EQUAL(send(header->fd, "a", 1, 0), 1);
        port_run(&p);
    }
    CU_ASSERT_EQUAL(credits_left(p.connections), PORT_CREDITS - ARRAY_COUNT(drips));
    port_wait(&p, p.now_us + 2 * SECOND);
    CU_ASSERT_EQUAL(credits_left(p.connections), PORT_CREDITS);
    for (size_t i = 0; i < ARRAY_COUNT(drips); i++) {
        CU_ASSERT_TRUE(is_closed(&drips[i]));
        caller_close(&drips[i]);
    }
    port_end(&p);
}

/* A message that arrives byte by byte holds its credits at most for the request timeout. */
static void dripping_message_times_out(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    int32_t id = http2_client_request(c.client, PATH_PUT, NULL, false, false);
    http2_client_data(c.client, id, view_of("\0\0\1\x80\0\x0a", 6), false); /* of 98304 bytes */
    caller_run(&c);
    CU_ASSERT_TRUE(credits_left(p.bytes) < PORT_BYTES - 98304);
    for (size_t second = 0; second < 6; second++) {
        port_wait(&p, p.now_us + SECOND);
        http2_client_data(c.client, id, view_of("k", 1), false);
        caller_run(&c);
    }
    CU_ASSERT_FALSE(http2_client_answer(c.client, id)->ended);
    port_wait(&p, p.now_us + 2 * SECOND);
    caller_expect(&c, id, "14", "etcdserver: request timed out");
    CU_ASSERT_EQUAL(credits_left(p.bytes), PORT_BYTES);

    /* a long-lived call has no deadline, but a message that was begun has one */
    id = http2_client_request(c.client, HEALTH_WATCH, NULL, false, false);
    caller_run(&c);
    port_wait(&p, p.now_us + 100 * SECOND);
    CU_ASSERT_FALSE(caller_answer(&c, id)->ended);
    http2_client_data(c.client, id, view_of("\0\0\1\x80\0\x0a", 6), false);
    caller_run(&c);
    CU_ASSERT_TRUE(credits_left(p.bytes) < PORT_BYTES - 98304);
    port_wait(&p, p.now_us + 31 * SECOND);
    caller_expect(&c, id, "14", "etcdserver: request timed out");
    CU_ASSERT_EQUAL(credits_left(p.bytes), PORT_BYTES);
    caller_close(&c);
    port_end(&p);
}

/* Answers that are not read hold credits that other clients need. After a minute with too little progress the
 * connection is closed. Here the socket accepts everything, and the HTTP/2 windows are closed. */
static void unread_answers_end_the_connection(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    struct caller other = caller_open(&p);
    int32_t check = caller_unary(&other, HEALTH_CHECK, VIEW(""), NULL);
    int32_t id = caller_unary(&c, PATH_RANGE, VIEW("\x0a\x01k"), NULL);
    CU_ASSERT_FALSE(http2_client_answer(c.client, id)->ended);
    struct read_request *m = (struct read_request *)harness_find(p.actors.raft, RAFT_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    uint8_t *value = mem_zalloc(200000);
    struct result *r = result_create();
    struct key_value kv = {.key = VIEW("k"), .value = view_of(value, 200000), .mod_revision = 2};
    result_add(r, &kv, false);
    port_reply(&p, m->request_id, r);
    MSG_FREE(m);
    mem_free(value);
    CU_ASSERT_TRUE(credits_left(p.bytes) < PORT_BYTES - 200000);
    uint64_t begin_us = p.now_us;
    port_wait(&p, begin_us + 59 * SECOND);
    CU_ASSERT_TRUE(credits_left(p.bytes) < PORT_BYTES - 200000);
    port_wait(&p, begin_us + 61 * SECOND);
    CU_ASSERT_EQUAL(credits_left(p.bytes), PORT_BYTES);
    CU_ASSERT_EQUAL(credits_left(p.requests), PORT_CREDITS);
    CU_ASSERT_TRUE(is_closed(&c));
    check = caller_unary(&other, HEALTH_CHECK, VIEW(""), NULL);
    CU_ASSERT_STRING_EQUAL(caller_answer(&other, check)->grpc_status, "0");
    caller_close(&c);
    caller_close(&other);
    port_end(&p);
}

/* Reply to the last read with a value of this size. */
static void answer_read(struct port *p, size_t size)
{
    struct read_request *m = (struct read_request *)harness_find(p->actors.raft, RAFT_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    uint8_t *value = mem_zalloc(size);
    struct result *r = result_create();
    struct key_value kv = {.key = VIEW("k"), .value = view_of(value, size), .mod_revision = 2};
    result_add(r, &kv, false);
    port_reply(p, m->request_id, r);
    MSG_FREE(m);
    mem_free(value);
}

/* Request this much and read nothing. True: the request was not refused. */
static bool ask_unread(struct caller *c, size_t size)
{
    uint64_t left = credits_left(c->port->bytes);
    (void)http2_client_unary(c->client, PATH_RANGE, VIEW("\x0a\x01k"), NULL);
    caller_send(c);
    answer_read(c->port, size);
    return credits_left(c->port->bytes) + size <= left;
}

/* A client that never reads its answers does not affect others. However much it requests on a connection, it gets at
 * most as much memory as it leaves for all others together. Its own further reads are refused, those of others are
 * not. */
static void who_does_not_read_leaves_others_as_much(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller deaf = caller_open(&p);
    struct caller other = caller_open(&p);
    size_t got = 0;
    for (int i = 0; i < 10; i++) {
        got += ask_unread(&deaf, 400000);
    }
    CU_ASSERT_EQUAL(got, 5); /* 2.0 of 4.2 million bytes */
    CU_ASSERT_TRUE(credits_left(p.bytes) >= PORT_BYTES / 2);
    for (int i = 0; i < 10; i++) { /* this client reads, so it may request large values again and again */
        int32_t id = http2_client_unary(other.client, PATH_RANGE, VIEW("\x0a\x01k"), NULL);
        caller_send(&other);
        answer_read(&p, 900000);
        CU_ASSERT_STRING_EQUAL(caller_answer(&other, id)->grpc_status, "0");
    }
    caller_close(&deaf);
    caller_close(&other);
    port_end(&p);
}

/* While much output waits for clients that do not read, less is prepared for each of them. So thousands of them need no
 * more memory. */
static void output_for_deaf_clients_is_bounded_in_sum(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller deaf = caller_open(&p);
    port_run(&p);
    struct connection_shared *shared = &((struct client_actor *)p.client->self)->shared;
    struct client_connection *c = LIST_FIRST(&shared->all);
    int least = 1; /* the kernel raises it to a few KiB */
    CU_ASSERT_EQUAL_FATAL(setsockopt(c->fd, SOL_SOCKET, SO_SNDBUF, &least, sizeof least), 0);
    shared->waiting_bytes = CONNECTIONS_WAITING_BYTES; /* of other connections */
    (void)ask_unread(&deaf, 60000);
    CU_ASSERT_TRUE(c->blocked);
    CU_ASSERT_TRUE(c->out.size > 0);
    CU_ASSERT_TRUE(c->out.size <= CONNECTION_OUTPUT_LEAST_BYTES + 17000); /* and a frame */
    CU_ASSERT_EQUAL(shared->waiting_bytes, CONNECTIONS_WAITING_BYTES + c->out.size);
    caller_close(&deaf);
    CU_ASSERT_EQUAL(shared->waiting_bytes, CONNECTIONS_WAITING_BYTES);
    port_end(&p);
}

/* Many clients do not read: as soon as credits are scarce, those that hold more than the basic share have seconds
 * instead of a minute. Those that hold less stay connected. */
static void many_who_do_not_read_are_closed_soon(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller deaf[6];
    size_t asked = 0;
    struct caller small = caller_open(&p);
    int32_t id = http2_client_unary(small.client, PATH_RANGE, VIEW("\x0a\x01k"), NULL);
    caller_send(&small);
    for (size_t i = 0; i < ARRAY_COUNT(deaf); i++) {
        deaf[i] = caller_open(&p);
        struct read_request *first = i == 0 ? (struct read_request *)harness_find(p.actors.raft, RAFT_READ) : NULL;
        MSG_FREE(first);
        while (ask_unread(&deaf[i], 100000)) {
            asked++;
        }
    }
    CU_ASSERT_TRUE(asked > 30);
    CU_ASSERT_TRUE(credits_left(p.bytes) < PORT_BYTES / 4);
    uint64_t begin_us = p.now_us;
    port_wait(&p, begin_us + 4 * SECOND);
    CU_ASSERT_TRUE(credits_left(p.bytes) < PORT_BYTES / 4);
    port_wait(&p, begin_us + 6 * SECOND);
    CU_ASSERT_TRUE(credits_left(p.bytes) > PORT_BYTES / 4); /* the remaining ones no longer use up the credits */
    CU_ASSERT_FALSE(is_closed(&small));
    CU_ASSERT_FALSE(http2_client_answer(small.client, id)->closed);
    for (size_t i = 0; i < ARRAY_COUNT(deaf); i++) {
        caller_close(&deaf[i]);
    }
    caller_close(&small);
    port_end(&p);
}

/* A read whose answer fits as a message but not as text is refused, and is counted as refused. */
static void json_refused_for_room_counts_as_refused(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct actor *end = harness_receiver();
    struct caller c = caller_open(&p);
    const char *text = "POST /v3/kv/range HTTP/1.1\r\nContent-Length: 14\r\n\r\n{\"key\":\"aw==\"}";
    CU_ASSERT_EQUAL(send(c.fd, text, strlen(text), 0), (ssize_t)strlen(text));
    port_run(&p);
    answer_read(&p, 1300000);
    char answer[200] = "";
    CU_ASSERT_TRUE_FATAL(recv(c.fd, answer, sizeof(answer) - 1, 0) > 0);
    CU_ASSERT_PTR_NOT_NULL(strstr(answer, "HTTP/1.1 413"));
    struct node_metrics *m = MSG_NEW(struct node_metrics, CLIENT_METRICS, NULL);
    m->stop_count = 1;
    m->stops[0] = (struct metrics_stop){.actor = end, .kind = CLIENT_METRICS};
    ACTOR_SEND(p.client, m);
    port_run(&p);
    m = (struct node_metrics *)harness_find(end, CLIENT_METRICS);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->clients.handled[METHOD_RANGE][GRPC_OK], 0);
    CU_ASSERT_EQUAL(m->clients.handled[METHOD_RANGE][GRPC_INVALID_ARGUMENT], 1);
    MSG_FREE(m);
    caller_close(&c);
    port_end(&p);
    actor_destroy(end);
}

/* An answer over HTTP/1.1 outlives its request. The part that the socket has not taken stays charged, so that many
 * clients that read nothing cannot fill the memory. The charge is returned as the client reads, or with the
 * connection. */
static void unread_answers_over_http1_stay_charged(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    for (int closes = 0; closes < 2; closes++) {
        struct caller c = caller_open(&p);
        const char *text = "GET /kv/k HTTP/1.1\r\n\r\n";
        CU_ASSERT_EQUAL(send(c.fd, text, strlen(text), 0), (ssize_t)strlen(text));
        port_run(&p);
        struct read_request *m = (struct read_request *)harness_find(p.actors.raft, RAFT_READ);
        CU_ASSERT_PTR_NOT_NULL_FATAL(m);
        size_t size = 900000;
        uint8_t *value = mem_zalloc(size);
        struct result *r = result_create();
        struct key_value kv = {.key = VIEW("k"), .value = view_of(value, size), .mod_revision = 2};
        result_add(r, &kv, false);
        port_reply(&p, m->request_id, r);
        MSG_FREE(m);
        mem_free(value);
        CU_ASSERT_EQUAL(credits_left(p.requests), PORT_CREDITS);
        CU_ASSERT_TRUE(credits_left(p.bytes) < PORT_BYTES - 400000);
        if (closes == 0) {
            for (int i = 0; i < 1000 && credits_left(p.bytes) < PORT_BYTES; i++) {
                take_all(&c);
                port_run(&p);
            }
        }
        caller_close(&c);
        port_run(&p);
        CU_ASSERT_EQUAL(credits_left(p.bytes), PORT_BYTES);
    }
    port_end(&p);
}

/* Requests that arrive together are answered one after the other, each when most of the previous answer has been sent.
 * So a connection has at most one large answer in memory. */
static void the_next_request_over_http1_waits_for_the_answer_to_go(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    const char *text = "GET /kv/k HTTP/1.1\r\n\r\nGET /kv/l HTTP/1.1\r\n\r\n";
    CU_ASSERT_EQUAL(send(c.fd, text, strlen(text), 0), (ssize_t)strlen(text));
    port_run(&p);
    for (int i = 0; i < 2; i++) {
        struct read_request *m = (struct read_request *)harness_find(p.actors.raft, RAFT_READ);
        CU_ASSERT_PTR_NOT_NULL_FATAL(m);
        CU_ASSERT_TRUE(view_equal(m->query->key, i == 0 ? VIEW("k") : VIEW("l")));
        uint8_t *value = mem_zalloc(900000);
        struct result *r = result_create();
        struct key_value kv = {.key = VIEW("k"), .value = view_of(value, 900000), .mod_revision = 2};
        result_add(r, &kv, false);
        port_reply(&p, m->request_id, r);
        MSG_FREE(m);
        mem_free(value);
        CU_ASSERT_EQUAL(p.actors.raft->count, 0);
        for (int k = 0; k < 1000 && credits_left(p.bytes) < PORT_BYTES - 512; k++) {
            take_all(&c);
            port_run(&p);
        }
    }
    caller_close(&c);
    port_run(&p);
    port_end(&p);
}

/* Long-lived calls have their own credits and do not use those of requests, and the reverse. */
static void streams_have_their_own_credits(void)
{
    struct port p;
    port_prepare(&p);
    CU_ASSERT_TRUE(credits_take(p.streams, PORT_CREDITS - 2));
    port_start(&p);
    struct caller c = caller_open(&p);
    int32_t first = caller_unary(&c, HEALTH_WATCH, VIEW(""), NULL);
    int32_t second = caller_unary(&c, HEALTH_WATCH, VIEW(""), NULL);
    int32_t third = caller_unary(&c, HEALTH_WATCH, VIEW(""), NULL);
    caller_expect(&c, third, "8", "holdfast: too many streams");
    CU_ASSERT_EQUAL(credits_left(p.requests), PORT_CREDITS);
    CU_ASSERT_FALSE(caller_answer(&c, second)->ended);
    http2_client_reset(c.client, first, 8);
    caller_run(&c);
    int32_t fourth = caller_unary(&c, HEALTH_WATCH, VIEW(""), NULL);
    CU_ASSERT_FALSE(caller_answer(&c, fourth)->ended);
    CU_ASSERT_EQUAL(caller_answer(&c, fourth)->body.size, 7);
    caller_close(&c);
    credits_give(p.streams, PORT_CREDITS - 2);
    port_end(&p);
}

/* A client's own deadline ends a long-lived call like any other call. */
static void long_lived_calls_keep_their_clients_deadline(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    const struct http2_client_header timeout[] = {{"grpc-timeout", "100S"}, {NULL, NULL}};
    int32_t id = caller_unary(&c, HEALTH_WATCH, VIEW(""), timeout);
    port_wait(&p, p.now_us + 99 * SECOND);
    CU_ASSERT_FALSE(caller_answer(&c, id)->ended);
    port_wait(&p, p.now_us + 2 * SECOND);
    caller_expect(&c, id, "4", "context deadline exceeded");
    caller_close(&c);
    port_end(&p);
}

/* However fast a client sends keepalives and gets answers, batches start some time apart. Otherwise each keepalive would
 * be a commit of its own. */
static void batches_of_keepalives_keep_a_pace(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    int32_t id = http2_client_request(c.client, "/etcdserverpb.Lease/LeaseKeepAlive", NULL, false, false);
    for (size_t i = 0; i < 3; i++) {
        struct command command;
        struct bytes keep;
        http2_client_data(c.client, id, view_of("\0\0\0\0\2\x08\1", 7), false);
        caller_run(&c);
        if (i > 0) {
            port_wait(&p, p.now_us + 1999);
            CU_ASSERT_EQUAL(p.actors.raft->count, 0);
            port_wait(&p, p.now_us + 1);
        }
        struct read_request *read = (struct read_request *)harness_find(p.actors.raft, RAFT_READ);
        CU_ASSERT_PTR_NOT_NULL_FATAL(read);
        port_reply(&p, read->request_id, result_create()); /* it does not succeed */
        MSG_FREE(read);
        uint64_t request = port_take_propose(&p, &command, &keep);
        CU_ASSERT_NOT_EQUAL_FATAL(request, 0);
        CU_ASSERT_EQUAL(command.op, COMMAND_LEASE_KEEPALIVE);
        bytes_free(&keep);
        struct result *r = result_create();
        result_add_lease(r, &(struct lease_info){.id = 1, .ttl_s = 1});
        port_reply(&p, request, r);
    }
    caller_close(&c);
    port_end(&p);
}

/* A header that is too large is refused with an explanation, and only its stream ends. */
static void large_header_is_refused(void)
{
    struct port p;
    port_prepare(&p);
    p.settings->config.client_header_bytes_max = 2000;
    port_start(&p);
    struct caller c = caller_open(&p);
    char value[1500];
    memset(value, 'v', sizeof value);
    value[sizeof value - 1] = 0;
    const struct http2_client_header big[] = {{"a", value}, {"b", value}, {NULL, NULL}};
    int32_t refused = caller_unary(&c, HEALTH_CHECK, VIEW(""), big);
    caller_expect(&c, refused, "8", "holdfast: the request's header is larger than client.header_bytes_max");
    int32_t fine = caller_unary(&c, HEALTH_CHECK, VIEW(""), NULL);
    CU_ASSERT_STRING_EQUAL(caller_answer(&c, fine)->grpc_status, "0");
    caller_close(&c);
    port_end(&p);
}

/* Apply keeps the rest of a range until the client actor has said that it is not wanted. Its caller may have gone before the first
 * part came, when the call did not know yet that there is a rest. */
static void a_range_whose_caller_left_is_not_kept(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    (void)caller_unary(&c, "/etcdserverpb.KV/Range",
                       VIEW("\x0a\x01"
                            "a"
                            "\x12\x01"
                            "b"),
                       NULL);
    struct read_request *asked = (struct read_request *)harness_find(p.actors.raft, RAFT_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(asked);
    uint64_t id = asked->request_id;
    MSG_FREE(asked);
    caller_close(&c);

    struct result *part = result_create();
    part->partial = true;
    port_reply(&p, id, part);
    struct read_request *told = (struct read_request *)harness_find(p.actors.apply, APPLY_READ_ON);
    CU_ASSERT_PTR_NOT_NULL_FATAL(told);
    CU_ASSERT_TRUE(told->over);
    CU_ASSERT_EQUAL(told->read_id, id);
    MSG_FREE(told);
    port_end(&p);
}

/* An answer in parts reserves room for pairs of the size that it has, not for the largest that the node takes. */
static void a_range_of_small_pairs_takes_little_room(void)
{
    struct port p;
    port_prepare(&p);
    p.settings->config.request_bytes_max = PORT_BYTES;
    port_start(&p);
    struct caller c = caller_open(&p);
    for (uint64_t size = 1000; size <= PORT_BYTES; size *= PORT_BYTES / 1000) {
        int32_t id = caller_unary(&c, PATH_RANGE,
                                  VIEW("\x0a\x01"
                                       "a"
                                       "\x12\x01"
                                       "b"),
                                  NULL);
        struct read_request *asked = (struct read_request *)harness_find(p.actors.raft, RAFT_READ);
        CU_ASSERT_PTR_NOT_NULL_FATAL(asked);
        struct result *part = result_create();
        part->partial = true;
        part->pair_bytes = size;
        part->whole_bytes = PORT_BYTES;
        port_reply(&p, asked->request_id, part);
        MSG_FREE(asked);
        CU_ASSERT_EQUAL(caller_answer(&c, id)->closed, size != 1000);
    }
    caller_close(&c);
    port_end(&p);
}

SUITE("node client limits", TEST(idle_connections_are_closed), TEST(short_idle_timeouts_hold), TEST(drips_are_closed),
      TEST(dripping_message_times_out), TEST(unread_answers_end_the_connection),
      TEST(who_does_not_read_leaves_others_as_much), TEST(output_for_deaf_clients_is_bounded_in_sum),
      TEST(many_who_do_not_read_are_closed_soon), TEST(json_refused_for_room_counts_as_refused),
      TEST(unread_answers_over_http1_stay_charged), TEST(the_next_request_over_http1_waits_for_the_answer_to_go),
      TEST(streams_have_their_own_credits), TEST(batches_of_keepalives_keep_a_pace),
      TEST(long_lived_calls_keep_their_clients_deadline), TEST(large_header_is_refused),
      TEST(a_range_whose_caller_left_is_not_kept), TEST(a_range_of_small_pairs_takes_little_room))
