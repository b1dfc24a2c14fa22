/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_maintenance.c: Defragment, Downgrade and GetConfig. They concern only this node.
 */
#include "client_methods.h"

#include "api/rpc/rpc_cluster.h"
#include "api/rpc/rpc_admin.h"
#include "api/rpc/rpc_maintenance.h"

/* ---- Defragment ------------------------------------------------------------------------------------ */

/*
 * Defragment purges the kv.db of each replica on this node, in the order of the groups. It first catches up with the
 * leader of group 0, if there is one, so that a compaction at another node counts. The other groups follow that
 * compaction, so each replica waits for it. Only the client's deadline ends the call, and a purge that has begun runs
 * to its end even then.
 */
struct defragment {
    uint32_t group;           /* that is being purged; at first 0 */
    int64_t compact_revision; /* of group 0 */
};

static const struct rpc_error defragment_needs_auto_vacuum = {
    GRPC_FAILED_PRECONDITION, "holdfast: kv.db cannot be defragmented because its auto_vacuum setting was turned off"};

/* The local replica with the lowest number from `group` on. NULL: there is none. */
static const struct group_actors *next_replica(const struct client_actor *a, uint32_t group)
{
    const struct group_actors *next = group == GROUP_DEFAULT ? &a->routes.first : NULL;
    for (size_t i = 0; a->routes.groups != NULL && i < a->routes.groups->count; i++) {
        const struct group_actors *g = &a->routes.groups->items[i];
        if (g->link == 0 && g->group >= group && (next == NULL || g->group < next->group)) {
            next = g;
        }
    }
    return next;
}

static void defragment_next(struct client_actor *a, struct client_call *call)
{
    struct defragment *d = call->state;
    if (routes_await_map(&a->routes)) {
        call_wait_for_map(a, call);
        return;
    }
    const struct group_actors *replica = next_replica(a, d->group);
    if (replica == NULL) {
        call_send(a, call, (struct view){0});
        call_finish(a, call);
        return;
    }
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    m->group = d->group = replica->group;
    m->number = call_stream_number(a, call);
    m->purges = true;
    m->compact_revision = d->compact_revision;
    ACTOR_SEND(replica->apply, m);
}

static void defragment_message(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = rpc_empty_decode(message);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call->state = mem_zalloc(sizeof(struct defragment));
    call_catch_up(a, call, true);
}

static void defragment_caught_up(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct defragment *d = call->state;
    d->compact_revision = result->compact_revision;
    defragment_next(a, call);
}

static void defragment_purged(struct client_actor *a, struct client_call *call, const struct client_snapshot *m)
{
    struct defragment *d = call->state;
    if (m->error == ERR_INVALID) {
        call_fail(a, call, defragment_needs_auto_vacuum);
    } else if (m->error != OK) {
        call_fail_with(a, call, m->error);
    } else {
        d->group++;
        defragment_next(a, call);
    }
}

static void defragment_closed(struct client_actor *a, struct client_call *call)
{
    const struct defragment *d = call->state;
    const struct group_actors *replica = d != NULL && call->stream_number != 0 ? next_replica(a, d->group) : NULL;
    if (replica != NULL && replica->group == d->group) {
        struct snapshot_ack *m = MSG_NEW(struct snapshot_ack, APPLY_SNAPSHOT_CANCEL, NULL);
        m->number = call->stream_number;
        ACTOR_SEND(replica->apply, m);
    }
    call_free_state(a, call);
}

const struct call_ops client_defragment_ops = {.long_lived = true,
                                               .message = defragment_message,
                                               .reply = defragment_caught_up,
                                               .new_map = defragment_next,
                                               .snapshot = defragment_purged,
                                               .closed = defragment_closed};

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
