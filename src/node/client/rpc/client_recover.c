/* SPDX-License-Identifier: Apache-2.0 */
/* client_recover.c: Recover of holdfast.v1.Cluster, which the multi actor serves (multi/multi_force.c). */
#include "client_methods.h"

#include "api/rpc/rpc_recovery.h"

static void recover_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct recovery_request request;
    enum err error = rpc_recover_decode(message, &request);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    request.now_ms = client_wall_ms(a);
    request.seed = random_next(&a->random);
    call_recover(a, call, &request);
}

static void recover_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, 0);
    size_t size = 0;
    uint8_t *message = rpc_recover_add_header(&header, result_message(result), &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_recover_ops = {.message = recover_message, .reply = recover_reply};
