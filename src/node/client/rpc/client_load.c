/* SPDX-License-Identifier: Apache-2.0 */
/* client_load.c: LoadPartition of holdfast.v1.Cluster. Each request is one step of a load (transfer.h), which the multi
 * actor passes to the partition's group. */
#include "client_methods.h"

#include "api/rpc/rpc_partitions.h"
#include "balance.h"

static const struct rpc_error not_awaited = {GRPC_FAILED_PRECONDITION,
                                             "holdfast: the partition does not await a backup of this revision"};

/* A majority with room would not suffice, because the load would then fill the remaining disk completely. */
static bool has_full_host(const struct client_actor *a, uint32_t group)
{
    const struct partition *p = partition_map_of_group(a->routes.map, group);
    return placement_lacks_room(p, &a->state.configuration, NULL, &a->state.rooms, 1) != NULL;
}

static void load_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct buffer step = {0};
    uint32_t group = GROUP_DEFAULT;
    enum err error = rpc_load_partition_decode(message, a->routes.map, &group, &step);
    if (error == ERR_NOT_FOUND) {
        call_fail(a, call, not_awaited);
    } else if (error != OK) {
        call_fail_with(a, call, error);
    } else if (has_full_host(a, group)) {
        call_fail_with(a, call, ERR_NO_SPACE_LEFT);
    } else {
        const struct command command = {
            .op = COMMAND_TRANSFER, .number = TRANSFER_LOAD_ID, .second = view_of(step.data, step.size)};
        call_propose(a, call, &command);
    }
    buffer_free(&step);
}

static void load_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    char reason[PILOT_REASON_MAX] = "";
    struct transfer_state state;
    enum err error = transfer_state_decode(result_message(result), &state);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    if (state.imported == 0) {
        (void)balance_fits_load(a->routes.map, &a->state.configuration, &a->state.rooms, reason);
    }
    struct response_header header = call_header(a, 0);
    size_t size = 0;
    uint8_t *message = rpc_load_partition_encode(&header, &state, reason, &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_load_partition_ops = {.needs_leader = true, .message = load_message, .reply = load_reply};
