/* SPDX-License-Identifier: Apache-2.0 */
/* client_sizes.c: GetSizes of holdfast.v1.Cluster. It is one read in one group (sizes.h). */
#include "client_methods.h"

#include "api/rpc/rpc_sizes.h"
#include "node/client/access/access.h"

#include <stdio.h>

#define OUTAGE_CHECK_US 500000 /* a call whose read waits looks for an outage this often */

static const struct rpc_error bad_resume = {GRPC_INVALID_ARGUMENT,
                                            "holdfast: resume must be empty, or the value from the previous "
                                            "response"};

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
        call_set_timer(a, call, a->now_us);
        call_query(a, call, query);
        mem_free(query);
    }
}

/* The outage of the partition that the call reads, or of group 0, which each read needs. NULL: this node knows none. */
static const struct outage *awaited_outage(const struct client_actor *a, const struct client_call *call)
{
    const struct partition_map *map = a->routes.map;
    if (call->step.kind != STEP_READ || !routes_have_map(&a->routes)) {
        return NULL;
    }
    uint32_t group = map->items[partition_map_find(map, call->step.query->key)].group;
    const struct outage *outage = outages_find(&a->state.outages, group);
    if (a->state.leader_id == 0) {
        return outage != NULL ? outage : outages_find(&a->state.outages, GROUP_DEFAULT);
    }
    return outage != NULL && outage->cause != GROUP_DEFAULT ? outage : NULL; /* leader_id is newer than the list */
}

/* The client cannot tell which partition it waits for, so the error names it. */
static void sizes_timer(struct client_actor *a, struct client_call *call)
{
    const struct outage *outage = awaited_outage(a, call);
    char reason[PARTITION_OUTAGE_TEXT_MAX], text[sizeof("holdfast: ") + sizeof(reason)];
    if (outage == NULL) {
        call_set_timer(a, call, a->now_us + OUTAGE_CHECK_US);
        return;
    }
    (void)snprintf(
        text, sizeof(text), "holdfast: %s",
        partition_outage_text(a->routes.map, outage->group, outage->cause, access_may_see_all(a, call), reason));
    call_fail(a, call, (struct rpc_error){.code = GRPC_UNAVAILABLE, .text = text});
}

static void sizes_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    size_t size = 0;
    uint8_t *message = rpc_get_sizes_encode(&header, result, &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_get_sizes_ops = {.message = sizes_message, .reply = sizes_reply, .timer = sizes_timer};
