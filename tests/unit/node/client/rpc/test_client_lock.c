/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_client_lock.c: Lock and Campaign step by step: what is proposed and watched, and what happens to the key if the
 * client disconnects during each step (trap 54). The test calls the actor's handlers itself, so it chooses the order of
 * events.
 */
#include "../client_harness.h"

#include "feature.h"
#include "node/client/rpc/client_watch.h"

#define LOCK     "/v3lockpb.Lock/Lock"
#define CAMPAIGN "/v3electionpb.Election/Campaign"
#define L_BY_7   VIEW("\x0a\x01L\x10\x07") /* name L, lease 7 */

static struct port port;
static struct caller caller;

static void begin(void)
{
    port_prepare(&port);
    port.settings->state.feature_level = FEATURE_LEVEL_0_4;
    port_start(&port);
    caller = caller_open(&port);
}

static void end(void)
{
    caller_close(&caller);
    CU_ASSERT_EQUAL(port.actors.raft->count, 0);
    port_end(&port);
}

/* ---- what is asked for ---------------------------------------------------------------------------- */

/* The next proposal, which is a transaction. *body is valid until step_free. */
struct step {
    uint64_t id;
    struct command command;
    struct bytes bytes;
    struct txn_body *body;
};

static void step_take(struct step *s)
{
    *s = (struct step){0};
    s->id = port_take_propose(&port, &s->command, &s->bytes);
    CU_ASSERT_NOT_EQUAL_FATAL(s->id, 0);
    if (s->command.op == COMMAND_TXN) {
        CU_ASSERT_EQUAL_FATAL(txn_body_decode(s->command.body, &s->body), OK);
    }
}

static void step_free(struct step *s)
{
    mem_free(s->body);
    bytes_free(&s->bytes);
}

/* Set the answer of one operation in a reply. */
static void add_answer(struct result *r, size_t at, enum txn_op_kind kind, const char *key, int64_t create_revision)
{
    r->responses[at].kind = kind;
    r->responses[at].result = result_create();
    if (key != NULL) {
        struct key_value kv = {
            .key = view_of_text(key), .create_revision = create_revision, .mod_revision = create_revision};
        result_add(r->responses[at].result, &kv, false);
    }
}

static struct result *two_answers(int64_t revision, bool succeeded)
{
    struct result *r = result_create();
    r->revision = revision;
    r->succeeded = succeeded;
    r->response_count = 2;
    r->responses = mem_zalloc(2 * sizeof(struct result_response));
    return r;
}

/* The reply to a put or a recall. `kind` is the operation that ran; a range finds the key as created at `revision`. */
static struct result *one_answer(enum txn_op_kind kind, int64_t revision)
{
    struct result *r = two_answers(revision, kind != TXN_RANGE);
    r->response_count = 1;
    add_answer(r, 0, kind, kind == TXN_RANGE ? "L/7" : NULL, revision);
    r->responses[0].result->revision = revision;
    return r;
}

static struct result *looked_result(int64_t revision, int64_t own, const char *before)
{
    struct result *r = two_answers(revision, true);
    add_answer(r, 0, TXN_RANGE, own != 0 ? "L/7" : NULL, own);
    add_answer(r, 1, TXN_RANGE, before, own - 1);
    return r;
}

static uint64_t take_look(void)
{
    struct read_request *m = (struct read_request *)harness_find(port.actors.raft, RAFT_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->query->kind, QUERY_TXN);
    uint64_t id = m->request_id;
    MSG_FREE(m);
    return id;
}

/* Take the next request for a watch: for this key, from this revision on, only deletions. */
static int64_t expect_watch(const char *key, int64_t start_revision, uint64_t *stream)
{
    struct watch_create *m = (struct watch_create *)harness_find(port.actors.watch, WATCH_CREATE);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_TRUE(view_equal(bytes_view(&m->key), view_of_text(key)));
    CU_ASSERT_EQUAL(m->start_revision, start_revision);
    CU_ASSERT_TRUE(m->options.no_put);
    CU_ASSERT_FALSE(m->options.no_delete);
    int64_t id = m->watch_id;
    *stream = m->stream;
    MSG_FREE(m);
    return id;
}

static void tell(uint64_t stream, int64_t watch_id, enum watch_response_kind kind, int64_t compact_revision)
{
    struct client_watch *m = MSG_NEW(struct client_watch, CLIENT_WATCH, release_client_watch);
    m->batch = mem_zalloc(sizeof *m->batch);
    m->batch->responses = mem_zalloc(sizeof *m->batch->responses);
    m->batch->response_count = m->batch->response_capacity = 1;
    m->batch->responses[0] = (struct watch_response){
        .stream = stream, .watch_id = watch_id, .kind = kind, .compact_revision = compact_revision};
    ACTOR_SEND(port.client, m);
    port_run(&port);
}

/* Expect the deletion of L/7 if it still is as it was put at `revision`. */
static void expect_removal(int64_t revision)
{
    struct step s;
    step_take(&s);
    CU_ASSERT_EQUAL_FATAL(s.command.op, COMMAND_TXN);
    CU_ASSERT_EQUAL(s.body->compare_count, 1);
    CU_ASSERT_EQUAL(s.body->compares[0].target, TXN_MOD);
    CU_ASSERT_EQUAL(s.body->compares[0].result, TXN_EQUAL);
    CU_ASSERT_EQUAL(s.body->compares[0].number, revision);
    CU_ASSERT_TRUE(view_equal(s.body->compares[0].key, VIEW("L/7")));
    CU_ASSERT_EQUAL(s.body->success_count, 1);
    CU_ASSERT_EQUAL(s.body->success[0].kind, TXN_DELETE_RANGE);
    CU_ASSERT_TRUE(view_equal(s.body->success[0].key, VIEW("L/7")));
    CU_ASSERT_EQUAL(s.body->failure_count, 0);
    port_reply(&port, s.id, result_create());
    step_free(&s);
    CU_ASSERT_EQUAL(credits_left(port.streams), PORT_CREDITS);
}

static void expect_nothing(void)
{
    struct command c;
    struct bytes bytes;
    CU_ASSERT_EQUAL(port_take_propose(&port, &c, &bytes), 0);
}

/* Let a client with lease 7 wait for the lock L behind L/5. Its key has revision 20. Returns the ids of both
 * watches. */
static int32_t wait_in_line(uint64_t *stream, int64_t *own, int64_t *before)
{
    int32_t call = caller_unary(&caller, LOCK, L_BY_7, NULL);
    struct step s;
    step_take(&s);
    port_reply(&port, s.id, one_answer(TXN_PUT, 20));
    step_free(&s);
    port_reply(&port, take_look(), looked_result(21, 20, "L/5"));
    *own = expect_watch("L/7", 22, stream);
    *before = expect_watch("L/5", 22, stream);
    CU_ASSERT_NOT_EQUAL(*own, *before);
    tell(*stream, *own, WATCH_RESPONSE_CREATED, 0);
    tell(*stream, *before, WATCH_RESPONSE_CREATED, 0);
    CU_ASSERT_FALSE(caller_answer(&caller, call)->ended);
    return call;
}

/* ---- tests ---------------------------------------------------------------------------------------- */

/* The queue is empty: a put and a read, and the client has the lock. */
static void first_in_line(void)
{
    begin();
    int32_t call = caller_unary(&caller, LOCK, L_BY_7, NULL);
    struct step s;
    step_take(&s);
    CU_ASSERT_EQUAL_FATAL(s.command.op, COMMAND_TXN);
    CU_ASSERT_EQUAL(s.body->compares[0].target, TXN_MOD);
    CU_ASSERT_EQUAL(s.body->compares[0].number, 0);
    CU_ASSERT_TRUE(view_equal(s.body->compares[0].key, VIEW("L/7")));
    CU_ASSERT_EQUAL_FATAL(s.body->success_count, 1);
    CU_ASSERT_EQUAL(s.body->success[0].kind, TXN_PUT);
    CU_ASSERT_EQUAL(s.body->success[0].lease, 7);
    port_reply(&port, s.id, one_answer(TXN_PUT, 20));
    port_reply(&port, take_look(), looked_result(20, 20, NULL));
    step_free(&s);
    const struct http2_client_answer *a = caller_answer(&caller, call);
    CU_ASSERT_STRING_EQUAL(a->grpc_status, "0");
    CU_ASSERT_TRUE(view_equal(view_of(a->body.data, a->body.size),
                              VIEW("\0\0\0\0\x0f\x0a\x08\x08\x0a\x10\x14\x18\x14\x20\x1e\x12\x03L/7")));
    expect_nothing(); /* the holder keeps its key */
    end();
}

/* The client gives no lease: the node creates one of a minute. Leaving the queue then revokes the lease, which deletes
 * the key. */
static void lease_of_its_own(void)
{
    begin();
    int32_t call = caller_unary(&caller, LOCK, VIEW("\x0a\x01L"), NULL);
    struct step s;
    step_take(&s);
    CU_ASSERT_EQUAL(s.command.op, COMMAND_LEASE_GRANT);
    CU_ASSERT_EQUAL(s.command.ttl_s, 60);
    int64_t lease = s.command.lease_id;
    CU_ASSERT_TRUE(lease > 0);
    port_reply(&port, s.id, result_create());
    step_free(&s);
    step_take(&s);
    CU_ASSERT_EQUAL(s.command.op, COMMAND_TXN);
    CU_ASSERT_EQUAL(s.body->success[0].lease, lease);
    http2_client_reset(caller.client, call, 8);
    caller_run(&caller);
    expect_nothing(); /* the reply to entering comes first */
    port_reply(&port, s.id, one_answer(TXN_PUT, 20));
    step_free(&s);
    step_take(&s);
    CU_ASSERT_EQUAL(s.command.op, COMMAND_LEASE_REVOKE);
    CU_ASSERT_EQUAL(s.command.lease_id, lease);
    port_reply(&port, s.id, result_create());
    step_free(&s);
    CU_ASSERT_EQUAL(credits_left(port.streams), PORT_CREDITS);
    end();
}

/* The key before ours is deleted: look again, and wait again if another one is before ours. Temporary errors are waited
 * out, because the call may have waited for hours already. */
static void moves_up(void)
{
    begin();
    uint64_t stream = 0;
    int64_t own = 0;
    int64_t before = 0;
    int32_t call = wait_in_line(&stream, &own, &before);
    port_wait(&port, port.now_us + 10000 * SECOND); /* the call has no deadline */
    tell(stream, before, WATCH_RESPONSE_EVENTS, 0);
    port_reply(&port, take_look(), looked_result(30, 20, "L/6"));
    int64_t second = expect_watch("L/6", 31, &stream);
    tell(stream, before, WATCH_RESPONSE_EVENTS, 0); /* the event of an earlier watch is ignored */
    CU_ASSERT_EQUAL(port.actors.raft->count, 0);
    tell(stream, second, WATCH_RESPONSE_EVENTS, 0);
    port_refuse(&port, take_look(), ERR_LEADER_CHANGED);
    CU_ASSERT_FALSE(caller_answer(&caller, call)->ended);
    port_wait(&port, port.now_us + SECOND);
    uint64_t unanswered = take_look();
    UNUSED(unanswered);
    port_wait(&port, port.now_us + 8 * SECOND); /* the request timeout, and another look */
    CU_ASSERT_FALSE(caller_answer(&caller, call)->ended);
    port_reply(&port, take_look(), looked_result(40, 20, NULL));
    CU_ASSERT_STRING_EQUAL(caller_answer(&caller, call)->grpc_status, "0");
    expect_nothing();
    end();
}

/* A lease that ends deletes the key. The call fails at once, also if the loss is found only by looking. */
static void lost_lease_ends_the_wait(void)
{
    begin();
    uint64_t stream = 0;
    int64_t own = 0;
    int64_t before = 0;
    int32_t call = wait_in_line(&stream, &own, &before);
    tell(stream, own, WATCH_RESPONSE_EVENTS, 0);
    caller_expect(&caller, call, "2", "mutex: session is expired");
    expect_nothing(); /* there is nothing to remove */
    CU_ASSERT_EQUAL(credits_left(port.streams), PORT_CREDITS);

    call = wait_in_line(&stream, &own, &before);
    tell(stream, before, WATCH_RESPONSE_EVENTS, 0);
    port_reply(&port, take_look(), looked_result(30, 0, NULL));
    caller_expect(&caller, call, "2", "mutex: session is expired");
    expect_nothing();
    end();
}

/* The key is removed however the waiting call ends: by its stream, its deadline, its connection, or a stop of the
 * node. */
static void cancelled_wait_removes_its_key(void)
{
    begin();
    uint64_t stream = 0;
    int64_t own = 0;
    int64_t before = 0;
    int32_t call = wait_in_line(&stream, &own, &before);
    http2_client_reset(caller.client, call, 8);
    caller_run(&caller);
    struct msg *closed = harness_find(port.actors.watch, WATCH_STREAM_CLOSED);
    CU_ASSERT_PTR_NULL(closed); /* not before the key is removed: the worker still needs its watches */
    expect_removal(20);
    closed = harness_find(port.actors.watch, WATCH_STREAM_CLOSED);
    CU_ASSERT_PTR_NOT_NULL_FATAL(closed);
    msg_free_base(&closed);

    const struct http2_client_header timeout[] = {{"grpc-timeout", "5S"}, {NULL, NULL}};
    call = caller_unary(&caller, LOCK, L_BY_7, timeout);
    struct step s;
    step_take(&s);
    port_reply(&port, s.id, one_answer(TXN_PUT, 20));
    step_free(&s);
    port_wait(&port, port.now_us + 6 * SECOND); /* during a look */
    caller_expect(&caller, call, "4", "context deadline exceeded");
    expect_removal(20);

    (void)wait_in_line(&stream, &own, &before);
    caller_close(&caller);
    expect_removal(20);

    caller = caller_open(&port);
    call = wait_in_line(&stream, &own, &before);
    port.client->ops->stop(port.client->self, port.now_us);
    caller_expect(&caller, call, "14", "etcdserver: server stopped");
    CU_ASSERT_FALSE(port.client->stopped); /* there is time for what was started */
    expect_removal(20);
    end();
}

/* The removal is tried again while the leader changes. In the end the worker gives up, and the lease deletes the
 * key. */
static void removal_is_tried_again(void)
{
    begin();
    uint64_t stream = 0;
    int64_t own = 0;
    int64_t before = 0;
    int32_t call = wait_in_line(&stream, &own, &before);
    http2_client_reset(caller.client, call, 8);
    caller_run(&caller);
    size_t tries = 0;
    struct command c;
    struct bytes bytes;
    for (uint64_t id = 0; (id = port_take_propose(&port, &c, &bytes)) != 0; tries++) {
        bytes_free(&bytes);
        port_refuse(&port, id, ERR_NO_LEADER);
        port_wait(&port, port.now_us + SECOND);
    }
    CU_ASSERT_EQUAL(tries, 3601); /* at once, and in each second of an hour */
    CU_ASSERT_EQUAL(credits_left(port.streams), PORT_CREDITS);
    end();
}

/* A stop of the node waits only for a limited time for the removal and its retries. */
static void stop_is_bounded(void)
{
    uint64_t stream = 0;
    int64_t own = 0;
    int64_t before = 0;
    for (size_t refused = 0; refused < 2; refused++) {
        begin();
        (void)wait_in_line(&stream, &own, &before);
        port.client->ops->stop(port.client->self, port.now_us);
        port_run(&port);
        struct command c;
        struct bytes bytes;
        uint64_t id = port_take_propose(&port, &c, &bytes);
        CU_ASSERT_NOT_EQUAL(id, 0);
        bytes_free(&bytes);
        if (refused == 1) {
            port_wait(&port, port.now_us + 29 * SECOND / 10);
            port_refuse(&port, id, ERR_NO_LEADER); /* it would try again, but the time is over */
        }
        port_wait(&port, port.now_us + 4 * SECOND);
        CU_ASSERT_TRUE(port.client->stopped);
        struct msg *m = NULL;
        while ((m = harness_take(port.actors.raft)) != NULL) {
            msg_free_base(&m);
        }
        end();
    }
}

/* A second call with the same lease takes over the key, which keeps its create revision. A late removal by the first
 * call names that call's own put, and does nothing. */
static void takes_its_own_key_over(void)
{
    begin();
    int32_t call = caller_unary(&caller, LOCK, L_BY_7, NULL);
    struct step s;
    step_take(&s);
    port_reply(&port, s.id, one_answer(TXN_RANGE, 20));
    step_free(&s);
    step_take(&s);
    CU_ASSERT_EQUAL(s.body->compares[0].number, 20);
    port_reply(&port, s.id, one_answer(TXN_PUT, 30));
    step_free(&s);
    port_reply(&port, take_look(), looked_result(31, 20, "L/5"));
    http2_client_reset(caller.client, call, 8);
    caller_run(&caller);
    step_take(&s);
    CU_ASSERT_EQUAL(s.body->compares[0].number, 30); /* not 20 */
    /* If no key of the queue is older, the other call may hold the lock, so the key stays. */
    CU_ASSERT_EQUAL_FATAL(s.body->success[0].kind, TXN_TXN);
    const struct txn_body *inner = s.body->success[0].txn;
    const struct txn_compare *is_first = &inner->compares[0];
    CU_ASSERT_TRUE(is_first->target == TXN_CREATE && is_first->result == TXN_GREATER && is_first->number == 19);
    CU_ASSERT_TRUE(view_equal(is_first->key, VIEW("L/")) && view_equal(is_first->range_end, VIEW("L0")));
    CU_ASSERT_EQUAL(inner->success_count, 0);
    CU_ASSERT_TRUE(inner->failure_count == 1 && inner->failure[0].kind == TXN_DELETE_RANGE);
    port_reply(&port, s.id, result_create());
    step_free(&s);
    end();
}

/* A watch that lagged behind a compaction is created again. If there is no memory for one, the call fails. */
static void watches_may_end(void)
{
    begin();
    uint64_t stream = 0;
    int64_t own = 0;
    int64_t before = 0;
    int32_t call = wait_in_line(&stream, &own, &before);
    tell(stream, own, WATCH_RESPONSE_CANCELED, 25);
    port_reply(&port, take_look(), looked_result(30, 20, "L/5"));
    int64_t own_again = expect_watch("L/7", 31, &stream);
    int64_t before_again = expect_watch("L/5", 31, &stream);
    CU_ASSERT_TRUE(own_again > before);
    tell(stream, own_again, WATCH_RESPONSE_CREATED, 0);
    tell(stream, -1, WATCH_RESPONSE_REFUSED, 0);
    UNUSED(before_again);
    caller_expect(&caller, call, "8", "etcdserver: too many requests");
    expect_removal(20);
    end();
}

/* If the state machine refuses the key, nothing is left. */
static void refused_entry(void)
{
    begin();
    int32_t call = caller_unary(&caller, CAMPAIGN, VIEW("\x0a\x01L\x10\x07\x1a\x01v"), NULL);
    struct step s;
    step_take(&s);
    CU_ASSERT_TRUE(view_equal(s.body->success[0].value, VIEW("v")));
    struct result *r = result_create();
    r->error = ERR_LEASE_NOT_FOUND;
    port_reply(&port, s.id, r);
    step_free(&s);
    caller_expect(&caller, call, "2", "etcdserver: requested lease not found");
    expect_nothing();
    CU_ASSERT_EQUAL(credits_left(port.streams), PORT_CREDITS);
    end();
}

/* The key is removed only if the receipt shows that this call put it. Otherwise it may belong to a retry. */
static void timed_out_put_is_recalled(void)
{
    const enum txn_op_kind outcomes[] = {TXN_PUT, TXN_RANGE, TXN_DELETE_RANGE};
    begin();
    for (size_t i = 0; i < 2 * ARRAY_COUNT(outcomes); i++) {
        int32_t call = caller_unary(&caller, i % 2 == 0 ? LOCK : CAMPAIGN, L_BY_7, NULL);
        struct step put, recall;
        step_take(&put);
        port_wait(&port, port.now_us + 7 * SECOND);
        CU_ASSERT_STRING_EQUAL(caller_answer(&caller, call)->grpc_message, "etcdserver: request timed out");
        step_take(&recall);
        step_free(&recall);
        port_wait(&port, port.now_us + 8 * SECOND); /* the first recall times out too */
        step_take(&recall);
        CU_ASSERT_TRUE(receipt_is_wanted(&put.command.receipt));
        CU_ASSERT_EQUAL(memcmp(&put.command.receipt, &recall.command.receipt, sizeof put.command.receipt), 0);
        port_reply(&port, recall.id, one_answer(outcomes[i / 2], 20));
        if (outcomes[i / 2] == TXN_PUT) {
            expect_removal(20);
        }
        expect_nothing();
        step_free(&put);
        step_free(&recall);
    }
    end();
}

/* The client has retried at another node, and that call has overtaken this one. */
static void abandoned_call_takes_no_key_over(void)
{
    begin();
    http2_client_reset(caller.client, caller_unary(&caller, LOCK, L_BY_7, NULL), 8);
    caller_run(&caller);
    struct step s;
    step_take(&s);
    CU_ASSERT_TRUE(s.body->failure_count == 1 && s.body->failure[0].kind == TXN_RANGE);
    port_reply(&port, s.id, one_answer(TXN_RANGE, 20));
    step_free(&s);
    end();
}

static void works_without_receipts(void)
{
    begin();
    int32_t call = caller_unary(&caller, LOCK, L_BY_7, NULL);
    struct step s;
    step_take(&s);
    port_refuse(&port, s.id, ERR_RECEIPTS_FULL);
    step_free(&s);
    step_take(&s);
    CU_ASSERT_FALSE(receipt_is_wanted(&s.command.receipt));
    port_reply(&port, s.id, one_answer(TXN_PUT, 20));
    step_free(&s);
    port_reply(&port, take_look(), looked_result(20, 20, NULL));
    caller_expect(&caller, call, "0", "");
    end();
}

/* The times of several elections do not add up. */
static void http_call_outlasts_an_election_but_not_isolation(void)
{
    static const char request[] =
        "POST /v3/lock/lock HTTP/1.1\r\nContent-Length: 25\r\n\r\n{\"name\":\"TA==\",\"lease\":7}";
    char answer[512] = "";
    begin();
    int fd = port_connect(&port);
    CU_ASSERT_EQUAL(write(fd, request, sizeof request - 1), (ssize_t)sizeof request - 1);
    port_run(&port);
    struct step s;
    step_take(&s);
    port_reply(&port, s.id, one_answer(TXN_PUT, 20));
    step_free(&s);
    port_reply(&port, take_look(), looked_result(21, 20, "L/5"));
    for (int i = 0; i < 3; i++) {
        port_set_leader(&port, 0);
        port_wait(&port, port.now_us + 4 * SECOND);
        port_set_leader(&port, 21);
        port_wait(&port, port.now_us + SECOND);
    }
    CU_ASSERT_TRUE(read(fd, answer, sizeof answer - 1) < 0);
    port_set_leader(&port, 0);
    port_wait(&port, port.now_us + 5 * SECOND);
    CU_ASSERT_TRUE(read(fd, answer, sizeof answer - 1) > 0 && strstr(answer, "no leader") != NULL);
    expect_removal(20);
    close(fd);
    end();
}

/* Each waiting call takes two credits of streams, and is refused without them. */
static void credits_bound_them(void)
{
    port_prepare(&port);
    CU_ASSERT_TRUE(credits_take(port.streams, PORT_CREDITS - 3));
    port_start(&port);
    caller = caller_open(&port);
    int32_t first = caller_unary(&caller, LOCK, L_BY_7, NULL);
    int32_t second = caller_unary(&caller, LOCK, L_BY_7, NULL);
    caller_expect(&caller, second, "8", "holdfast: too many streams");
    struct step s;
    step_take(&s);
    port_reply(&port, s.id, one_answer(TXN_PUT, 20));
    port_reply(&port, take_look(), looked_result(20, 20, NULL));
    step_free(&s);
    CU_ASSERT_STRING_EQUAL(caller_answer(&caller, first)->grpc_status, "0");
    credits_give(port.streams, PORT_CREDITS - 3);
    end();
}

SUITE("node client recipes", TEST(first_in_line), TEST(lease_of_its_own), TEST(moves_up),
      TEST(lost_lease_ends_the_wait), TEST(cancelled_wait_removes_its_key), TEST(removal_is_tried_again),
      TEST(stop_is_bounded), TEST(takes_its_own_key_over), TEST(watches_may_end), TEST(refused_entry),
      TEST(timed_out_put_is_recalled), TEST(abandoned_call_takes_no_key_over), TEST(works_without_receipts),
      TEST(http_call_outlasts_an_election_but_not_isolation), TEST(credits_bound_them))
