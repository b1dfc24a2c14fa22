/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_maintenance.c: Defragment, Downgrade and GetConfig. The answers follow from the request and the node's state.
 */
#include "client_methods.h"

#include "api/rpc/rpc_cluster.h"
#include "api/rpc/rpc_admin.h"
#include "api/rpc/rpc_maintenance.h"

/* ---- Defragment ------------------------------------------------------------------------------------ */

/* kv.db reuses free pages and returns them to the file system in small steps, so there is nothing to do. */
static void defragment_message(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = rpc_empty_decode(message);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call_send(a, call, (struct view){0});
    call_finish(a, call);
}

const struct call_ops client_defragment_ops = {.message = defragment_message};

/* ---- Downgrade ------------------------------------------------------------------------------------- */

static void downgrade_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct rpc_error error;
    bool decoded = rpc_downgrade_decode(message, &error);
    if (decoded) {
        call_status(a, call); /* for the revision in the header */
    } else {
        call_fail(a, call, error);
    }
}

static void downgrade_status(struct client_actor *a, struct client_call *call, const struct node_status *status)
{
    struct response_header header = call_header(a, status->revision);
    rpc_downgrade_write(&header, call_reserve(a, call, rpc_downgrade_size(&header)));
    call_commit(a, call);
    call_finish(a, call);
}

const struct call_ops client_downgrade_ops = {.message = downgrade_message, .status = downgrade_status};

/* ---- GetConfig ------------------------------------------------------------------------------------- */

struct stored_values client_stored_values(const struct client_actor *a)
{
    return (struct stored_values){.members = &a->state.configuration,
                                  .map = routes_await_map(&a->routes) ? NULL : a->routes.map};
}

static void get_config_message(struct client_actor *a, struct client_call *call, struct view message)
{
    UNUSED(message);
    struct response_header header = call_header(a, 0);
    size_t size = 0;
    const struct stored_values stored = client_stored_values(a);
    uint8_t *answer = rpc_get_config_encode(&header, &a->config, &stored, &size);
    call_answer_encoded(a, call, &answer, size);
}

const struct call_ops client_get_config_ops = {.message = get_config_message};
