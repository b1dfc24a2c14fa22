/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_figures.c: WatchStatus and CountKeys of holdfast.v1.Cluster. A round of WatchStatus has four parts: ask for
 * the status, ask for the metrics, send both, wait. The wait begins when the message has left, so a client that does
 * not read holds one message.
 */
#include "client_methods.h"

#include "api/rpc/rpc_figures.h"
#include "node/client/access/access.h"
#include "node/client/metrics/process_metrics.h"

#define FIGURES_INTERVAL_US UINT64_C(1000000)

struct round {
    uint8_t *cluster; /* the encoded GetClusterResponse of the latest status */
    size_t cluster_size;
};

static void figures_message(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = rpc_figures_decode(message);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call->state = mem_zalloc(sizeof(struct round));
    call_status(a, call);
}

static void figures_status(struct client_actor *a, struct client_call *call, const struct node_status *status)
{
    struct round *round = call->state;
    mem_free(round->cluster);
    round->cluster = client_cluster_encode(a, call, status, &round->cluster_size);
    call_metrics(a, call);
}

static void figures_metrics(struct client_actor *a, struct client_call *call, const struct node_metrics *metrics)
{
    const struct round *round = call->state;
    const struct auth_user *user = a->auth->enabled ? access_user(a, call) : NULL;
    struct process_metrics process;
    process_metrics_read_usage(&process);
    const struct status_figures figures = {
        .cluster = view_of(round->cluster, round->cluster_size),
        .metrics = metrics,
        .process = &process,
        .user = user != NULL ? user->name : "",
        .now_us = a->now_us,
        .started_us = a->started_us,
    };
    size_t size = 0;
    uint8_t *message = rpc_figures_encode(&figures, &size);
    call_send(a, call, view_of(message, size));
    mem_free(message);
    /* A forwarded call ends after one round; WatchMembers asks again (forward/forward.h). */
    if (call->connection == NULL) {
        call_finish(a, call);
    } else {
        call_want_drained(a, call, 0);
    }
}

static void figures_drained(struct client_actor *a, struct client_call *call)
{
    call_set_timer(a, call, a->now_us + FIGURES_INTERVAL_US);
}

static void figures_rights_changed(struct client_actor *a, struct client_call *call)
{
    if (call->state != NULL) {
        access_require_still(a, call, &(struct need){.kind = NEED_USER});
    }
}

static void figures_closed(struct client_actor *a, struct client_call *call)
{
    UNUSED(a);
    struct round *round = call->state;
    if (round != NULL) {
        mem_free(round->cluster);
        mem_free(round);
        call->state = NULL;
    }
}

const struct call_ops client_watch_status_ops = {
    .long_lived = true,
    .message = figures_message,
    .status = figures_status,
    .metrics = figures_metrics,
    .drained = figures_drained,
    .timer = call_status,
    .rights_changed = figures_rights_changed,
    .closed = figures_closed,
};

/* ---- CountKeys -------------------------------------------------------------------------------------- */

void client_count_keys(struct client_actor *a, struct client_call *call)
{
    const struct view all = view_of("", 1); /* from the first key to the last */
    call->trusted = true;
    call->uncounted = true;
    call_query(a, call, &(struct query){.key = all, .range_end = all, .count_only = true, .serializable = true});
}

static void count_keys_message(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = rpc_figures_decode(message);
    if (error != OK) {
        call_fail_with(a, call, error);
    } else {
        client_count_keys(a, call);
    }
}

static void count_keys_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    size_t size = 0;
    uint8_t *message = rpc_figures_encode_keys(&header, (uint64_t)result->count, &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_count_keys_ops = {.message = count_keys_message, .reply = count_keys_reply};
