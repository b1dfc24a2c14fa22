/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_client_lease.c: the Lease service at the client port: the ids that the node chooses, and keepalives. Those of
 * all streams are gathered into one proposal at a time and answered in order.
 */
#include "client_fixture.h"

#include "rpc.pb-c.h"

#define PATH_GRANT     "/etcdserverpb.Lease/LeaseGrant"
#define PATH_REVOKE    "/etcdserverpb.Lease/LeaseRevoke"
#define PATH_KEEPALIVE "/etcdserverpb.Lease/LeaseKeepAlive"
#define PATH_TTL       "/etcdserverpb.Lease/LeaseTimeToLive"
#define PATH_LEASES    "/etcdserverpb.Lease/LeaseLeases"

/* ---- helpers -------------------------------------------------------------------------------------- */

static int32_t stream_open(struct link *l)
{
    int32_t id = http2_client_request(l->client, PATH_KEEPALIVE, NULL, false, false);
    link_send(l);
    return id;
}

/* Send a keepalive for a lease with an id below 128. */
static void ask(struct link *l, int32_t stream, uint8_t lease)
{
    const uint8_t bytes[] = {0, 0, 0, 0, 2, 0x08, lease};
    http2_client_data(l->client, stream, view_of(bytes, sizeof bytes), false);
    link_send(l);
}

static void half_close(struct link *l, int32_t stream)
{
    http2_client_data(l->client, stream, VIEW(""), true);
    link_send(l);
}

struct batch {
    uint64_t request;
    size_t count;
    int64_t ids[16];
};

/* The next proposal. A read for a batch before it does not succeed, so that the batch is proposed. */
static struct batch take_batch(struct fixture *f)
{
    struct command c;
    struct msg *m = witness_take(&f->raft);
    while (m->kind == RAFT_READ) {
        reply_result(f, ((struct read_request *)m)->request_id, result_create());
        msg_free_base(&m);
        m = witness_take(&f->raft);
    }
    CU_ASSERT_EQUAL_FATAL(m->kind, RAFT_PROPOSE);
    struct batch b = {.request = ((struct raft_propose *)m)->request_id};
    CU_ASSERT_EQUAL(command_decode(bytes_view(&((struct raft_propose *)m)->command), &c), OK);
    CU_ASSERT_EQUAL_FATAL(c.op, COMMAND_LEASE_KEEPALIVE);
    b.count = command_id_count(&c);
    CU_ASSERT_TRUE_FATAL(b.count <= ARRAY_COUNT(b.ids));
    for (size_t i = 0; i < b.count; i++) {
        b.ids[i] = command_id_at(&c, i);
    }
    msg_free_base(&m);
    return b;
}

/* The batch was applied: a lease with an odd id exists and has its id as TTL, and one with an even id does not
 * exist. */
static void answer_batch(struct fixture *f, const struct batch *b)
{
    struct result *r = result_create();
    r->revision = 9;
    for (size_t i = 0; i < b->count; i++) {
        result_add_lease(r, &(struct lease_info){.id = b->ids[i], .ttl_s = b->ids[i] % 2 != 0 ? b->ids[i] : 0});
    }
    reply_result(f, b->request, r);
}

/* Wait for `count` answers on a stream, and compare all ids with these. */
static void expect_answers(struct link *l, int32_t stream, const int64_t *ids, size_t count)
{
    const struct http2_client_answer *a = http2_client_answer(l->client, stream);
    size_t found = 0;
    for (;;) {
        size_t at = 0;
        found = 0;
        while (at + 5 <= a->body.size) {
            const uint8_t *p = a->body.data + at;
            size_t size = (size_t)p[1] << 24 | (size_t)p[2] << 16 | (size_t)p[3] << 8 | p[4];
            if (at + 5 + size > a->body.size) {
                break;
            }
            Etcdserverpb__LeaseKeepAliveResponse *m =
                etcdserverpb__lease_keep_alive_response__unpack(NULL, size, p + 5);
            CU_ASSERT_PTR_NOT_NULL_FATAL(m);
            CU_ASSERT_TRUE_FATAL(found < count);
            CU_ASSERT_EQUAL(m->id, ids[found]);
            CU_ASSERT_EQUAL(m->ttl, ids[found] % 2 != 0 ? ids[found] : 0);
            CU_ASSERT_EQUAL(m->header->revision, 9);
            CU_ASSERT_EQUAL(m->header->member_id, 20);
            etcdserverpb__lease_keep_alive_response__free_unpacked(m, NULL);
            found++;
            at += 5 + size;
        }
        if (found >= count || !link_round(l, WITNESS_PATIENCE_MS)) {
            break;
        }
    }
    CU_ASSERT_EQUAL(found, count);
}

/* ---- grant, revoke, look-ups ----------------------------------------------------------------------- */

/* If the client gives no id, the node chooses one, and another one if that exists. An existing id that the client gave
 * is refused. */
static void ids_are_drawn(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){0});
    struct link l = link_open(&f);
    int64_t drawn[3] = {0};
    int32_t stream = link_unary(&l, PATH_GRANT, VIEW("\x08\x0a"));
    for (size_t i = 0; i < 3; i++) {
        struct command c;
        struct bytes bytes;
        uint64_t request = take_propose(&f, &c, &bytes);
        CU_ASSERT_EQUAL(c.op, COMMAND_LEASE_GRANT);
        CU_ASSERT_EQUAL(c.ttl_s, 10);
        CU_ASSERT_TRUE(c.lease_id > 0);
        drawn[i] = c.lease_id;
        bytes_free(&bytes);
        struct result *r = result_create();
        if (i < 2) {
            r->error = ERR_LEASE_EXISTS;
        } else {
            result_add_lease(r, &(struct lease_info){.id = drawn[i], .ttl_s = 10});
        }
        reply_result(&f, request, r);
    }
    CU_ASSERT_NOT_EQUAL(drawn[0], drawn[1]);
    CU_ASSERT_NOT_EQUAL(drawn[1], drawn[2]);
    const struct http2_client_answer *a = link_await(&l, stream);
    CU_ASSERT_STRING_EQUAL(a->grpc_status, "0");
    Etcdserverpb__LeaseGrantResponse *m =
        etcdserverpb__lease_grant_response__unpack(NULL, a->body.size - 5, a->body.data + 5);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->id, drawn[2]);
    CU_ASSERT_EQUAL(m->ttl, 10);
    etcdserverpb__lease_grant_response__free_unpacked(m, NULL);

    stream = link_unary(&l, PATH_GRANT, VIEW("\x08\x0a\x10\x07"));
    uint64_t request = take_propose(&f, NULL, NULL);
    struct result *r = result_create();
    r->error = ERR_LEASE_EXISTS;
    reply_result(&f, request, r);
    expect_error(&l, stream, "9", "etcdserver: lease already exists");
    expect_error(&l, link_unary(&l, PATH_GRANT, VIEW("\x08\x81\xb4\xc4\xc3\x21")), "11",
                 "etcdserver: too large lease TTL");
    link_close(&l);
    fixture_end(&f);
}

static void revokes_and_look_ups(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){0});
    struct link l = link_open(&f);
    int32_t stream = link_unary(&l, PATH_REVOKE, VIEW("\x08\x07"));
    struct result *r = result_create();
    r->error = ERR_LEASE_NOT_FOUND;
    reply_result(&f, take_propose(&f, NULL, NULL), r);
    expect_error(&l, stream, "5", "etcdserver: requested lease not found");
    stream = link_unary(&l, PATH_REVOKE, VIEW("\x08\x07"));
    reply_ok(&f, take_propose(&f, NULL, NULL), 3);
    CU_ASSERT_STRING_EQUAL(link_await(&l, stream)->grpc_status, "0");

    stream = link_unary(&l, PATH_TTL, VIEW("\x08\x07\x10\x01"));
    struct read_request *m = take_read(&f.raft, RAFT_READ); /* linearizable: through raft */
    CU_ASSERT_EQUAL(m->query->kind, QUERY_LEASE_TTL);
    CU_ASSERT_EQUAL(m->query->lease, 7);
    r = result_create();
    result_add_lease(r, &(struct lease_info){.id = 7, .ttl_s = -1});
    reply_result(&f, m->request_id, r);
    MSG_FREE(m);
    CU_ASSERT_STRING_EQUAL(link_await(&l, stream)->grpc_status, "0");

    stream = link_unary(&l, PATH_LEASES, VIEW(""));
    m = take_read(&f.raft, RAFT_READ);
    CU_ASSERT_EQUAL(m->query->kind, QUERY_LEASES);
    reply_ok(&f, m->request_id, 3);
    MSG_FREE(m);
    CU_ASSERT_STRING_EQUAL(link_await(&l, stream)->grpc_status, "0");
    link_close(&l);
    fixture_end(&f);
}

/* ---- keepalive ------------------------------------------------------------------------------------- */

/* One proposal is in progress. Requests that arrive meanwhile, on any stream, go into the next one. Answers keep the
 * order of the requests. */
static void keepalives_are_gathered_over_streams(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){0});
    struct link l = link_open(&f);
    struct link other = link_open(&f);
    int32_t first = stream_open(&l);
    int32_t second = stream_open(&l);
    int32_t third = stream_open(&other);
    ask(&l, first, 1);
    struct batch b = take_batch(&f);
    CU_ASSERT_EQUAL_FATAL(b.count, 1);
    ask(&l, first, 2);
    ask(&l, second, 3);
    ask(&l, first, 5);
    ask(&l, first, 5);
    /* A put follows. When raft has it, the keepalives of this connection were processed. */
    int32_t put = link_unary(&l, PATH_PUT, PUT_K_V);
    uint64_t put_request = take_propose(&f, NULL, NULL);
    ask(&other, third, 7);
    int32_t other_put = link_unary(&other, PATH_PUT, PUT_K_V);
    uint64_t other_request = take_propose(&f, NULL, NULL);
    answer_batch(&f, &b);
    expect_answers(&l, first, (const int64_t[]){1}, 1);
    b = take_batch(&f);
    const int64_t gathered[] = {2, 3, 5, 5, 7};
    CU_ASSERT_EQUAL_FATAL(b.count, ARRAY_COUNT(gathered));
    for (size_t i = 0; i < b.count; i++) {
        CU_ASSERT_EQUAL(b.ids[i], gathered[i]);
    }
    answer_batch(&f, &b);
    expect_answers(&l, first, (const int64_t[]){1, 2, 5, 5}, 4);
    expect_answers(&l, second, (const int64_t[]){3}, 1);
    expect_answers(&other, third, (const int64_t[]){7}, 1);
    reply_ok(&f, put_request, 2);
    reply_ok(&f, other_request, 2);
    (void)link_await(&l, put);
    (void)link_await(&other, other_put);
    /* The streams are still open. If a client half-closes one without a waiting request, it ends with OK. */
    half_close(&l, second);
    CU_ASSERT_STRING_EQUAL(link_await(&l, second)->grpc_status, "0");
    link_close(&l);
    link_close(&other);
    fixture_end(&f);
}

/* A stream that is half-closed with waiting requests is answered first, and then ends with OK. */
static void a_half_closed_stream_ends_after_its_answers(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){0});
    struct link l = link_open(&f);
    int32_t stream = stream_open(&l);
    ask(&l, stream, 1);
    struct batch b = take_batch(&f);
    ask(&l, stream, 3);
    half_close(&l, stream);
    answer_batch(&f, &b);
    b = take_batch(&f);
    CU_ASSERT_FALSE(http2_client_answer(l.client, stream)->closed);
    answer_batch(&f, &b);
    expect_answers(&l, stream, (const int64_t[]){1, 3}, 2);
    CU_ASSERT_STRING_EQUAL(link_await(&l, stream)->grpc_status, "0");
    int32_t silent = stream_open(&l);
    half_close(&l, silent);
    CU_ASSERT_STRING_EQUAL(link_await(&l, silent)->grpc_status, "0");
    link_close(&l);
    fixture_end(&f);
}

/* A stream that was closed is not part of later batches, and its answers are dropped. */
static void a_closed_stream_leaves_the_others_alone(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){0});
    struct link l = link_open(&f);
    struct link gone = link_open(&f);
    int32_t stream = stream_open(&l);
    int32_t lost = stream_open(&gone);
    ask(&gone, lost, 1);
    struct batch b = take_batch(&f);
    ask(&gone, lost, 3);
    ask(&gone, lost, 5);
    http2_client_reset(gone.client, lost, 8);
    int32_t put = link_unary(&gone, PATH_PUT, PUT_K_V); /* the reset was processed before it */
    uint64_t put_request = take_propose(&f, NULL, NULL);
    ask(&l, stream, 7);
    int32_t behind = link_unary(&l, PATH_PUT, PUT_K_V);
    uint64_t behind_request = take_propose(&f, NULL, NULL);
    answer_batch(&f, &b);
    b = take_batch(&f);
    CU_ASSERT_EQUAL(b.count, 1);
    CU_ASSERT_EQUAL(b.ids[0], 7);
    answer_batch(&f, &b);
    expect_answers(&l, stream, (const int64_t[]){7}, 1);
    reply_ok(&f, put_request, 2);
    reply_ok(&f, behind_request, 2);
    (void)link_await(&gone, put);
    (void)link_await(&l, behind);
    link_close(&l);
    link_close(&gone);
    fixture_end(&f);
}

/* A batch that was certainly lost is proposed again, and clients notice nothing (trap 51). If a batch is refused, its
 * streams end, and the requests of other streams continue. */
static void a_lost_batch_is_proposed_again_and_a_refused_one_ends_its_streams(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){0});
    struct link l = link_open(&f);
    int32_t first = stream_open(&l);
    int32_t second = stream_open(&l);
    ask(&l, first, 1);
    struct batch b = take_batch(&f);
    reply_error(&f, b.request, ERR_LEADER_CHANGED);
    struct batch again = take_batch(&f);
    CU_ASSERT_TRUE(again.request > b.request);
    CU_ASSERT_EQUAL(again.ids[0], 1);
    ask(&l, second, 3);
    int32_t put = link_unary(&l, PATH_PUT, PUT_K_V);
    uint64_t put_request = take_propose(&f, NULL, NULL);
    reply_error(&f, again.request, ERR_OVERLOAD);
    const struct http2_client_answer *a = link_await(&l, first);
    CU_ASSERT_STRING_EQUAL(a->grpc_status, "14");
    b = take_batch(&f);
    CU_ASSERT_EQUAL(b.count, 1);
    CU_ASSERT_EQUAL(b.ids[0], 3);
    answer_batch(&f, &b);
    expect_answers(&l, second, (const int64_t[]){3}, 1);
    reply_ok(&f, put_request, 2);
    (void)link_await(&l, put);
    link_close(&l);
    fixture_end(&f);
}

/* A batch may be proposed again until the actor stops. The number of these retries depends on the machine. */
static bool is_proposal(const struct msg *m)
{
    return m->kind == RAFT_PROPOSE;
}

/* Skips retries of earlier batches, whose number depends on the machine. */
static struct batch take_batch_of(struct fixture *f, int64_t lease)
{
    struct batch b = take_batch(f);
    while (b.ids[0] != lease) {
        b = take_batch(f);
    }
    CU_ASSERT_EQUAL(b.count, 1);
    return b;
}

/* A batch without a reply is proposed again, because all others wait for it. Either attempt completes the batch, and
 * the other one's late reply is not taken for that of the next batch. */
static void an_overdue_batch_is_proposed_again(void)
{
    for (size_t winner = 0; winner < 2; winner++) {
        struct fixture f;
        fixture_start(&f, (struct fixture_options){.request_timeout_ms = 8000});
        struct link l = link_open(&f);
        int32_t stream = stream_open(&l);
        struct batch attempts[2];
        ask(&l, stream, 1);
        attempts[0] = take_batch_of(&f, 1);
        ask(&l, stream, 3);
        attempts[1] = take_batch(&f);
        CU_ASSERT_TRUE(attempts[1].request > attempts[0].request);
        CU_ASSERT_EQUAL(attempts[1].count, 1);
        CU_ASSERT_EQUAL(attempts[1].ids[0], 1);
        answer_batch(&f, &attempts[winner]);
        expect_answers(&l, stream, (const int64_t[]){1}, 1);
        struct batch next = take_batch_of(&f, 3);
        answer_batch(&f, &attempts[1 - winner]);
        answer_batch(&f, &next);
        expect_answers(&l, stream, (const int64_t[]){1, 3}, 2);
        f.raft.may_remain = is_proposal;
        link_close(&l);
        fixture_end(&f);
    }
}

/* An overloaded leader rejects the retry, and the first attempt succeeds. Then the node stops with two attempts of the
 * next batch open. */
static void a_rejected_retry_waits_for_the_overdue_attempt(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){.request_timeout_ms = 8000});
    struct link l = link_open(&f);
    int32_t stream = stream_open(&l);
    ask(&l, stream, 1);
    const struct batch first = take_batch_of(&f, 1);
    reply_error(&f, take_batch_of(&f, 1).request, ERR_OVERLOAD);
    answer_batch(&f, &first);
    expect_answers(&l, stream, (const int64_t[]){1}, 1);
    ask(&l, stream, 3);
    (void)take_batch_of(&f, 3);
    (void)take_batch_of(&f, 3);
    f.raft.may_remain = is_proposal;
    link_close(&l);
    fixture_end(&f);
}

/* No reply within the request timeout, and no leader: the client gets etcd's error for that. */
static void without_a_leader_a_keepalive_ends(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){.no_leader = true, .request_timeout_ms = 50});
    struct link l = link_open(&f);
    int32_t stream = stream_open(&l);
    ask(&l, stream, 1);
    struct batch b = take_batch(&f);
    CU_ASSERT_EQUAL(b.count, 1);
    expect_error(&l, stream, "14", "etcdserver: no leader");
    f.raft.may_remain = is_proposal;
    link_close(&l);
    fixture_end(&f);
}

/* Waiting requests are charged to the bytes in flight. The charge is returned when the client has read the answers. */
static void questions_are_charged_until_their_answers_are_taken(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){.bytes = 512 + 64 * 10});
    struct link l = link_open(&f);
    int32_t stream = stream_open(&l);
    for (int round = 0; round < 5; round++) {
        for (uint8_t i = 0; i < 3; i++) {
            ask(&l, stream, 1);
        }
        for (size_t answered = 0; answered < 3;) {
            struct batch b = take_batch(&f);
            answered += b.count;
            answer_batch(&f, &b);
        }
        expect_answers(&l, stream, (const int64_t[]){1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1},
                       3 * (size_t)(round + 1));
    }
    /* None is answered: the requests run out of credits. */
    ask(&l, stream, 1);
    (void)take_batch(&f);
    for (int i = 0; i < 40; i++) {
        ask(&l, stream, 1);
    }
    const struct http2_client_answer *a = link_await(&l, stream);
    CU_ASSERT_STRING_EQUAL(a->grpc_status, "14");
    CU_ASSERT_STRING_EQUAL(a->grpc_message, "holdfast: too many requests at this node: try another one");
    link_close(&l);
    fixture_end(&f);
}

static void malformed_questions_end_the_stream(void)
{
    struct fixture f;
    fixture_start(&f, (struct fixture_options){0});
    struct link l = link_open(&f);
    int32_t stream = stream_open(&l);
    http2_client_data(l.client, stream, VIEW("\0\0\0\0\1\x08"), false);
    link_send(&l);
    const struct http2_client_answer *a = link_await(&l, stream);
    CU_ASSERT_STRING_EQUAL(a->grpc_status, "13");
    link_close(&l);
    fixture_end(&f);
}

/* Trap 53. The read succeeds, does not succeed, and is refused. */
static void only_a_read_that_succeeds_spares_the_log(void)
{
    static const int64_t ids[] = {3, 5, 7};
    struct fixture f;
    fixture_start(&f, (struct fixture_options){0});
    struct link l = link_open(&f);
    int32_t stream = stream_open(&l);
    for (size_t i = 0; i < ARRAY_COUNT(ids); i++) {
        ask(&l, stream, (uint8_t)ids[i]);
        struct result *r = result_create();
        r->revision = 9;
        r->succeeded = i == 0;
        r->error = i == 2 ? ERR_TOO_FAR_BEHIND : OK;
        result_add_lease(r, &(struct lease_info){.id = ids[i], .ttl_s = ids[i]});
        reply_result(&f, take_read_id(&f.raft, RAFT_READ), r);
        if (i > 0) {
            const struct batch b = take_batch(&f);
            answer_batch(&f, &b);
        }
        expect_answers(&l, stream, ids, i + 1);
    }
    link_close(&l);
    fixture_end(&f);
}

/* Trap 53. An overdue read does not succeed, or is rejected. The client gets the result of the retry. */
static void a_failed_overdue_read_waits_for_its_retry(void)
{
    static const enum err errors[] = {OK, ERR_TIMEOUT, ERR_OVERLOAD};
    for (size_t i = 0; i < ARRAY_COUNT(errors); i++) {
        struct fixture f;
        fixture_start(&f, (struct fixture_options){.request_timeout_ms = 8000});
        struct link l = link_open(&f);
        int32_t stream = stream_open(&l);
        ask(&l, stream, 1);
        uint64_t read_id = take_read_id(&f.raft, RAFT_READ);
        const struct batch retry = take_batch_of(&f, 1);
        struct result *r = result_create();
        r->error = errors[i];
        result_add_lease(r, &(struct lease_info){.id = 1, .ttl_s = 99});
        reply_result(&f, read_id, r);
        answer_batch(&f, &retry);
        expect_answers(&l, stream, (const int64_t[]){1}, 1);
        f.raft.may_remain = is_proposal;
        link_close(&l);
        fixture_end(&f);
    }
}

SUITE("node: Lease at the client port", TEST(ids_are_drawn), TEST(revokes_and_look_ups),
      TEST(only_a_read_that_succeeds_spares_the_log), TEST(keepalives_are_gathered_over_streams),
      TEST(a_half_closed_stream_ends_after_its_answers), TEST(a_closed_stream_leaves_the_others_alone),
      TEST(a_lost_batch_is_proposed_again_and_a_refused_one_ends_its_streams), TEST(an_overdue_batch_is_proposed_again),
      TEST(without_a_leader_a_keepalive_ends), TEST(questions_are_charged_until_their_answers_are_taken),
      TEST(malformed_questions_end_the_stream), TEST(a_failed_overdue_read_waits_for_its_retry),
      TEST(a_rejected_retry_waits_for_the_overdue_attempt))
