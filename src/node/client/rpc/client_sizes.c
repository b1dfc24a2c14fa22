/* SPDX-License-Identifier: Apache-2.0 */
/* client_sizes.c: GetSizes of holdfast.v1.Cluster. It is one read in one group (sizes.h). */
#include "node/client/client_methods.h"

#include "api/rpc/rpc_sizes.h"

static const struct rpc_error bad_resume = {GRPC_INVALID_ARGUMENT,
                                            "holdfast: resume must be empty, or that of the answer before"};
static const struct rpc_error old_replica = {
    GRPC_FAILED_PRECONDITION,
    "holdfast: some of these keys are on a member that runs holdfast 0.2, which cannot count sizes"};

static void sizes_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct query *query = NULL;
    enum err error = rpc_get_sizes_decode(message, &query);
    if (error == ERR_INVALID) {
        call_fail(a, call, bad_resume);
    } else if (error != OK) {
        call_fail_with(a, call, error);
    } else {
        call->uncounted = true;
        call_query(a, call, query);
        mem_free(query);
    }
}

static void sizes_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    size_t size = 0;
    uint8_t *message = rpc_get_sizes_encode(&header, result, &size);
    call_answer_encoded(a, call, &message, size);
}

static void sizes_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    if (error == ERR_UNIMPLEMENTED) {
        call_fail(a, call, old_replica);
    } else {
        call_fail_with(a, call, error);
    }
}

const struct call_ops client_get_sizes_ops = {.message = sizes_message, .reply = sizes_reply, .refused = sizes_refused};
