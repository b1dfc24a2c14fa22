/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_web_routes.c: the 51 paths of etcd's JSON gateway and the 7 of holdfast's own service, each with its RPC; and
 * the form of errors.
 */
#include "base.h"
#include "net/http1.h"
#include "suite.h"

#include "api/web/web_routes.h"

#include <stdio.h>

static void every_path_has_its_rpc(void)
{
    size_t count = 0;
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        const struct method *method = method_of_kind((enum method_kind)i);
        CU_ASSERT_PTR_NOT_NULL_FATAL(method);
        if (method->json_path == NULL) {
            continue;
        }
        char older[64];
        (void)snprintf(older, sizeof(older), "kv/%s", method->json_path);
        bool has_older = i == METHOD_LEASE_REVOKE || i == METHOD_LEASE_TIME_TO_LIVE || i == METHOD_LEASE_LEASES;
        count += has_older ? 2 : 1;
        CU_ASSERT_PTR_EQUAL(web_route_find(view_of_text(method->json_path)), method);
        CU_ASSERT_PTR_EQUAL(web_route_find(view_of_text(older)), has_older ? method : NULL);
        CU_ASSERT_TRUE(json_knows(method->request));
        CU_ASSERT_TRUE(json_knows(method->response));
    }
    CU_ASSERT_EQUAL(count, 58 + 19);
    CU_ASSERT_PTR_NULL(web_route_find(view_of_text("kv/ranges")));
    CU_ASSERT_PTR_NULL(web_route_find(view_of_text("")));
}

static void old_names_are_taken(void)
{
    static const char *const paths[] = {"/v3/kv/put", "/v3beta/kv/put", "/v3alpha/kv/put"};
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        struct view path = view_of_text(paths[i]);
        CU_ASSERT_TRUE(web_route_take_version(&path));
        CU_ASSERT_TRUE(view_equal(path, view_of_text("kv/put")));
    }
    struct view path = view_of_text("/v2/keys");
    CU_ASSERT_FALSE(web_route_take_version(&path));
}

static void errors_please_all_generations(void)
{
    struct buffer out = {0};
    web_error_body(14, "etcdserver: \"no\" leader", &out);
    CU_ASSERT_TRUE(
        view_equal(view_of(out.data, out.size), view_of_text("{\"error\":\"etcdserver: \\\"no\\\" leader\",\"message\":"
                                                             "\"etcdserver: \\\"no\\\" leader\",\"code\":14}")));
    out.size = 0;
    web_stream_error(14, "gone", &out);
    CU_ASSERT_TRUE(view_equal(view_of(out.data, out.size),
                              view_of_text("{\"error\":{\"grpc_code\":14,\"http_code\":503,\"message\":\"gone\","
                                           "\"http_status\":\"Service Unavailable\",\"code\":14}}\n")));
    buffer_free(&out);
    static const int statuses[] = {200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401};
    for (uint8_t code = 0; code < ARRAY_COUNT(statuses); code++) {
        CU_ASSERT_EQUAL(web_status_of_code(code), statuses[code]);
        CU_ASSERT_STRING_NOT_EQUAL(http1_reason(statuses[code]), "Unknown");
    }
    CU_ASSERT_EQUAL(web_status_of_code(200), 500);
    CU_ASSERT_EQUAL(web_status_of_gateway_error(rpc_error_of(ERR_OVERLOAD)), 429);
    CU_ASSERT_EQUAL(web_status_of_gateway_error(rpc_error_of(ERR_ANSWER_TOO_LARGE)), 413);
    CU_ASSERT_STRING_EQUAL(http1_reason(504), "Gateway Timeout");
}

SUITE("api web routes", TEST(every_path_has_its_rpc), TEST(old_names_are_taken), TEST(errors_please_all_generations))
