/* SPDX-License-Identifier: Apache-2.0 */
/* client_plan.c: Plan of holdfast.v1.Cluster. */
#include "client_methods.h"

#include "api/rpc/rpc_plan.h"
#include "node/client/access/access.h"

static void plan_message(struct client_actor *a, struct client_call *call, struct view message)
{
    static const struct rpc_error no_map = {GRPC_UNAVAILABLE, "holdfast: this node does not know the partitions yet"};
    if (routes_await_map(&a->routes)) {
        call_fail(a, call, no_map);
        return;
    }
    if (routes_have_map(&a->routes) && !access_may_see_all(a, call)) { /* the steps name bounds */
        call_fail_with(a, call, ERR_PERMISSION_DENIED);
        return;
    }
    struct response_header header = call_header(a, 0);
    struct problem problem = {""};
    uint8_t *answer = NULL;
    size_t size = 0;
    enum err error = rpc_plan(message, &header, a->routes.map, &answer, &size, &problem);
    if (error == ERR_INVALID) {
        call_fail(a, call, (struct rpc_error){GRPC_INVALID_ARGUMENT, problem.text});
    } else if (error != OK) {
        call_fail_with(a, call, error);
    } else {
        call_answer_encoded(a, call, &answer, size);
    }
}

const struct call_ops client_plan_ops = {.message = plan_message};
