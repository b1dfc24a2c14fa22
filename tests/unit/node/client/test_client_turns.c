/* SPDX-License-Identifier: Apache-2.0 */
/* test_client_turns.c: reads and writes wait for their turn (src/node/client/load/turns.h). The test plays the group. */
#include "client_harness.h"

#include "node/client/call/call_ops.h"

#include <arpa/inet.h>
#include <poll.h>

#define PUT               "/etcdserverpb.KV/Put"
#define RANGE             "/etcdserverpb.KV/Range"
#define KEY               VIEW("\x0a\x01k")
#define LIST              VIEW("\x0a\x01k\x12\x01z")
#define SERIALIZABLE_LIST VIEW("\x0a\x01k\x12\x01z\x38\x01")
#define LIST_AND_PUT      VIEW("\x12\x08\x0a\x06\x0a\x01k\x12\x01z\x12\x05\x12\x03\x0a\x01k")
#define FIRST_LISTS       32 /* that fill the lane while their size is not known */
#define FEW_WRITES        16 /* that exceed the budget may wait for longer than the request timeout */
#define SENT_MAX          256

static struct port p;
static struct caller greedy;
static uint64_t sent[SENT_MAX];

static void begin(void)
{
    port_prepare(&p);
    p.settings->config.raft.uncommitted_bytes_max = 0; /* one write at a time */
    port_start(&p);
    greedy = caller_open(&p);
}

static void end(void)
{
    caller_close(&greedy);
    port_end(&p);
}

/* All callers of the harness have one address. This one has another. */
static struct caller caller_over_tcp(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    int listener = socket(AF_INET, SOCK_STREAM, 0), fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    CU_ASSERT_FATAL(bind(listener, (struct sockaddr *)&address, size) == 0 && listen(listener, 1) == 0);
    CU_ASSERT_FATAL(getsockname(listener, (struct sockaddr *)&address, &size) == 0);
    CU_ASSERT_FATAL(connect(fd, (struct sockaddr *)&address, size) == 0 || errno == EINPROGRESS);
    socket_tune_client(fd);
    CU_ASSERT_TRUE_FATAL(credits_take(p.connections, 1));
    struct client_socket *m = MSG_NEW(struct client_socket, CLIENT_SOCKET, release_client_socket);
    m->fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
    ACTOR_SEND(p.client, m);
    (void)close(listener);
    return (struct caller){.port = &p, .fd = fd, .client = http2_client_create()};
}

/* Returns the stream of the last one. */
static int32_t ask(struct caller *c, size_t count, const char *path, struct view message)
{
    int32_t id = 0;
    for (size_t i = 0; i < count; i++) {
        id = caller_unary(c, path, message, NULL);
    }
    return id;
}

/* The number of new requests of this kind. Their ids are in `sent`. */
static size_t take(uint32_t kind)
{
    size_t count = 0;
    for (struct msg *m; (m = harness_find(kind == APPLY_READ ? p.actors.apply : p.actors.raft, kind)) != NULL;
         count++) {
        ASSERT(count < SENT_MAX);
        sent[count] =
            kind == RAFT_PROPOSE ? ((struct raft_propose *)m)->request_id : ((struct read_request *)m)->request_id;
        msg_free_base(&m);
    }
    return count;
}

static void the_party_with_the_most_waits_first(void)
{
    begin();
    (void)ask(&greedy, 100, RANGE, LIST);
    CU_ASSERT_EQUAL(take(RAFT_READ), FIRST_LISTS);
    uint64_t of_greedy = sent[0];
    struct caller polite = caller_over_tcp();
    (void)ask(&polite, 100, RANGE, LIST);
    CU_ASSERT_EQUAL(take(RAFT_READ), FIRST_LISTS / 2);
    port_refuse(&p, of_greedy, ERR_COMPACTED);
    CU_ASSERT_EQUAL(take(RAFT_READ), 0);
    port_refuse(&p, sent[0], ERR_COMPACTED);
    CU_ASSERT_EQUAL(take(RAFT_READ), 1);
    caller_close(&polite);
    end();
}

static void gets_and_puts_do_not_wait_behind_lists(void)
{
    begin();
    (void)ask(&greedy, 100, RANGE, LIST);
    (void)ask(&greedy, 100, RANGE, KEY);
    CU_ASSERT_EQUAL(take(RAFT_READ), FIRST_LISTS + 100);
    (void)ask(&greedy, 1, PUT, KEY);
    CU_ASSERT_EQUAL(take(RAFT_PROPOSE), 1);
    end();
}

static void many_lists_are_under_way_if_they_are_small(void)
{
    begin();
    (void)ask(&greedy, 200, RANGE, LIST);
    CU_ASSERT_EQUAL(take(RAFT_READ), FIRST_LISTS);
    for (size_t i = 0; i < FIRST_LISTS; i++) {
        port_reply(&p, sent[i], result_create());
    }
    CU_ASSERT_EQUAL(take(RAFT_READ), 200 - FIRST_LISTS);
    end();
}

static void a_list_waits_longer_than_the_request_timeout(void)
{
    begin();
    int32_t last = ask(&greedy, FIRST_LISTS + 1, RANGE, LIST);
    CU_ASSERT_EQUAL(take(RAFT_READ), FIRST_LISTS);
    harness_running = p.actors.apply;
    for (size_t i = 0; i < FIRST_LISTS; i++) {
        answer_is_long(&p.actors, sent[i]);
    }
    port_run(&p);
    port_wait(&p, p.now_us + 10 * SECOND);
    port_reply(&p, sent[0], result_create());
    CU_ASSERT_EQUAL_FATAL(take(RAFT_READ), 1);
    port_reply(&p, sent[0], result_create());
    caller_expect(&greedy, last, "0", "");
    end();
}

/* It would time out at once and free its turn for the next one, so that all writes of a long queue would reach the log. */
static void a_write_whose_turn_comes_too_late_is_refused(void)
{
    begin();
    int32_t last_of_few = ask(&greedy, FEW_WRITES, PUT, KEY);
    int32_t late = ask(&greedy, 1, PUT, KEY);
    CU_ASSERT_EQUAL(take(RAFT_PROPOSE), 1);
    port_wait(&p, p.now_us + 6 * SECOND);
    int32_t fresh = ask(&greedy, 1, PUT, KEY);
    for (size_t i = 0; i < FEW_WRITES; i++) {
        port_reply(&p, sent[0], result_create());
        CU_ASSERT_EQUAL(take(RAFT_PROPOSE), 1);
    }
    caller_expect(&greedy, last_of_few, "0", "");
    caller_expect(&greedy, late, "8", "etcdserver: too many requests");
    port_reply(&p, sent[0], result_create());
    caller_expect(&greedy, fresh, "0", "");
    end();
}

static void steps_without_a_leader_hold_up_no_others(void)
{
    begin();
    (void)ask(&greedy, 100, RANGE, LIST);
    port_set_leader(&p, 0);
    (void)ask(&greedy, 100, RANGE, LIST);
    (void)ask(&greedy, 1, RANGE, SERIALIZABLE_LIST);
    CU_ASSERT_EQUAL(take(APPLY_READ), 1);
    end();
}

static void a_client_that_leaves_keeps_its_turns(void)
{
    begin();
    (void)ask(&greedy, FIRST_LISTS, RANGE, LIST);
    caller_close(&greedy);
    greedy = caller_open(&p);
    port_wait(&p, p.now_us + SECOND);
    (void)ask(&greedy, 10, RANGE, LIST);
    CU_ASSERT_EQUAL(take(RAFT_READ), FIRST_LISTS);
    port_reply(&p, sent[0], result_create());
    CU_ASSERT_EQUAL(take(RAFT_READ), 1);
    port_wait(&p, p.now_us + 6 * SECOND); /* the group has dropped the others by now */
    CU_ASSERT_EQUAL(take(RAFT_READ), 9);
    end();
}

static void a_write_with_a_range_costs_as_much_as_a_list(void)
{
    port_prepare(&p);
    port_start(&p);
    greedy = caller_open(&p);
    (void)ask(&greedy, 100, "/etcdserverpb.KV/Txn", LIST_AND_PUT);
    CU_ASSERT_EQUAL(take(RAFT_PROPOSE), 0);
    for (size_t dry_runs; (dry_runs = take(APPLY_READ)) > 0;) {
        for (size_t i = 0; i < dry_runs; i++) {
            port_reply(&p, sent[i], result_create());
        }
    }
    CU_ASSERT_EQUAL(take(RAFT_PROPOSE), FIRST_LISTS / 2);
    (void)ask(&greedy, 100, PUT, KEY);
    CU_ASSERT_EQUAL(take(RAFT_PROPOSE), 100);
    end();
}

/* The store completes ten puts per second. Returns the stream of the last put. */
static int32_t offer(size_t puts_per_tick, size_t ticks)
{
    int32_t last = 0;
    for (size_t i = 0; i < ticks; i++) {
        port_wait(&p, p.now_us + SECOND / 10);
        for (size_t left = take(RAFT_PROPOSE); left > 0; left--) {
            port_reply(&p, sent[left - 1], result_create());
        }
        last = ask(&greedy, puts_per_tick, PUT, KEY);
    }
    return last;
}

static void a_burst_is_queued(void)
{
    begin();
    int32_t last = offer(40, 1);
    (void)offer(0, 40);
    caller_expect(&greedy, last, "0", "");
    end();
}

static void overload_is_rejected_at_once_until_it_ends(void)
{
    static const char request[] = "PUT /kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv";
    char response[2048] = "";
    begin();
    caller_expect(&greedy, offer(5, 100), "8", "etcdserver: too many requests");
    int http = port_connect(&p);
    CU_ASSERT_EQUAL(write(http, request, strlen(request)), (ssize_t)strlen(request));
    port_run(&p);
    CU_ASSERT_TRUE(read(http, response, sizeof(response) - 1) > 0);
    CU_ASSERT_PTR_NOT_NULL(strstr(response, "HTTP/1.1 429 "));
    CU_ASSERT_PTR_NOT_NULL(strcasestr(response, "\r\nRetry-After: 1\r\n"));
    (void)close(http);

    struct caller polite = caller_over_tcp();
    int32_t served = ask(&polite, 20, PUT, KEY); /* it has missed no deadline, so they are queued */
    (void)offer(0, 50);
    while (!caller_answer(&polite, served)->closed) { /* TCP may hold back small segments */
        CU_ASSERT_EQUAL_FATAL(poll(&(struct pollfd){.fd = polite.fd, .events = POLLIN}, 1, 60000), 1);
    }
    caller_expect(&polite, served, "0", "");
    int32_t last = offer(40, 1);
    (void)offer(0, 40);
    caller_expect(&greedy, last, "0", "");
    caller_close(&polite);
    end();
}

SUITE("node client turns", TEST(a_client_that_leaves_keeps_its_turns),
      TEST(a_write_with_a_range_costs_as_much_as_a_list), TEST(the_party_with_the_most_waits_first),
      TEST(gets_and_puts_do_not_wait_behind_lists), TEST(many_lists_are_under_way_if_they_are_small),
      TEST(a_list_waits_longer_than_the_request_timeout), TEST(a_write_whose_turn_comes_too_late_is_refused),
      TEST(steps_without_a_leader_hold_up_no_others), TEST(a_burst_is_queued),
      TEST(overload_is_rejected_at_once_until_it_ends))
