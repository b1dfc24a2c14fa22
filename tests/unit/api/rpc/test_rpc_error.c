/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_rpc_error.c: each error that a client can get has etcd's code and exact text, and no error is sent without a
 * text.
 */
#include "base.h"
#include "suite.h"

#include "api/rpc/rpc_error.h"

static void texts_are_etcds(void)
{
    static const struct {
        enum err error;
        uint8_t code;
        const char *text;
    } expected[] = {
        {OK, 0, ""},
        {ERR_KEY_EMPTY, 3, "etcdserver: key is not provided"},
        {ERR_KEY_NOT_FOUND, 3, "etcdserver: key not found"},
        {ERR_VALUE_PROVIDED, 3, "etcdserver: value is provided"},
        {ERR_LEASE_PROVIDED, 3, "etcdserver: lease is provided"},
        {ERR_TOO_MANY_OPS, 3, "etcdserver: too many operations in txn request"},
        {ERR_INVALID_SORT, 3, "etcdserver: invalid sort option"},
        {ERR_COMPACTED, 11, "etcdserver: mvcc: required revision has been compacted"},
        {ERR_FUTURE_REVISION, 11, "etcdserver: mvcc: required revision is a future revision"},
        {ERR_NO_SPACE_LEFT, 8, "etcdserver: mvcc: database space exceeded"},
        {ERR_LEASE_NOT_FOUND, 5, "etcdserver: requested lease not found"},
        {ERR_TOO_LARGE, 3, "etcdserver: request is too large"},
        {ERR_OVERLOAD, 8, "etcdserver: too many requests"},
        {ERR_NO_LEADER, 14, "etcdserver: no leader"},
        {ERR_NOT_LEADER, 14, "etcdserver: leader changed"},
        {ERR_LEADER_CHANGED, 14, "etcdserver: leader changed"},
        {ERR_TOO_FAR_BEHIND, 14, "etcdserver: too far behind the leader"},
        {ERR_STOPPED, 14, "etcdserver: server stopped"},
        {ERR_TIMEOUT, 14, "etcdserver: request timed out"},
        {ERR_CORRUPT, 15, "etcdserver: corrupt cluster"},
        {ERR_UNIMPLEMENTED, 12, "holdfast: not implemented"},
        {ERR_MALFORMED, 13, "grpc: error unmarshalling request: malformed protobuf"},
        {ERR_IO, 2, "input/output error"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++) {
        struct rpc_error got = rpc_error_of(expected[i].error);
        CU_ASSERT_EQUAL(got.code, expected[i].code);
        CU_ASSERT_STRING_EQUAL(got.text, expected[i].text);
    }
}

static void every_error_has_an_answer(void)
{
    for (int error = OK + 1; error < ERR_COUNT; error++) {
        struct rpc_error got = rpc_error_of((enum err)error);
        CU_ASSERT_TRUE(got.code >= 1);
        CU_ASSERT_TRUE(got.code <= 16);
        CU_ASSERT_PTR_NOT_NULL_FATAL(got.text);
        CU_ASSERT_TRUE(got.text[0] != 0);
    }
}

static uint8_t code_for(enum method_kind kind, struct rpc_error error)
{
    return rpc_error_for_method(method_of_kind(kind), error).code;
}

static void only_what_another_node_could_serve_invites_a_retry(void)
{
    CU_ASSERT_EQUAL(code_for(METHOD_RANGE, rpc_error_of(ERR_OVERLOAD)), 14);
    CU_ASSERT_EQUAL(code_for(METHOD_WATCH, rpc_error_too_many_streams), 14);
    CU_ASSERT_EQUAL(code_for(METHOD_LEASE_KEEPALIVE, rpc_error_too_many_streams), 14);
    CU_ASSERT_EQUAL(code_for(METHOD_PUT, rpc_error_of(ERR_OVERLOAD)), 8);
    CU_ASSERT_EQUAL(code_for(METHOD_LOCK, rpc_error_too_many_streams), 8);
    CU_ASSERT_EQUAL(code_for(METHOD_STATUS, rpc_error_of(ERR_OVERLOAD)), 8);
    CU_ASSERT_EQUAL(code_for(METHOD_RANGE, rpc_error_large_answer), 8);
    /* With etcd's text, the Go client would ignore the code. */
    CU_ASSERT_STRING_NOT_EQUAL(rpc_error_busy.text, rpc_error_of(ERR_OVERLOAD).text);
}

SUITE("api rpc_error", TEST(only_what_another_node_could_serve_invites_a_retry), TEST(texts_are_etcds),
      TEST(every_error_has_an_answer))
