/* SPDX-License-Identifier: Apache-2.0 */
/* client_doctor.c: Examine and Diagnose of holdfast.v1.Cluster. Examine asks for the status, and then for the
 * metrics. A linearizable one starts with a read, which proves that the node serves. */
#include "client_methods.h"

#include "api/rpc/rpc_cluster.h"
#include "api/rpc/rpc_doctor.h"
#include "node/client/access/access.h"
#include "node/client/metrics/process_metrics.h"

#include <string.h>

/* An encoded GetClusterResponse. */
struct examined {
    size_t size;
    uint8_t cluster[];
};

static void examine_message(struct client_actor *a, struct client_call *call, struct view message)
{
    bool linearizable = false;
    enum err error = rpc_get_cluster_decode(message, &linearizable); /* the two requests have the same field */
    if (error != OK) {
        call_fail_with(a, call, error);
    } else if (linearizable) {
        call->uncounted = true;
        call_query(a, call, &(struct query){.kind = QUERY_REVISION, .ignores_prepared = true});
    } else {
        call_status(a, call);
    }
}

static void examine_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    UNUSED(result);
    call_status(a, call);
}

static void examine_status(struct client_actor *a, struct client_call *call, const struct node_status *status)
{
    size_t size = 0;
    uint8_t *cluster = client_cluster_encode(a, call, status, &size);
    struct examined *kept = call->state = mem_alloc(sizeof(*kept) + size);
    kept->size = size;
    memcpy(kept->cluster, cluster, size);
    mem_free(cluster);
    call_metrics(a, call);
}

static void examine_metrics(struct client_actor *a, struct client_call *call, const struct node_metrics *metrics)
{
    const struct examined *kept = call->state;
    struct process_metrics process;
    size_t size = 0;
    process_metrics_read(&process);
    const struct stored_values stored = client_stored_values(a);
    uint8_t *message = rpc_examine_encode(view_of(kept->cluster, kept->size), metrics, &process, &a->config, &stored,
                                          a->auth, access_may_see_all(a, call), &size);
    call_answer_encoded(a, call, &message, size);
}

const struct call_ops client_examine_ops = {.message = examine_message,
                                            .reply = examine_reply,
                                            .status = examine_status,
                                            .metrics = examine_metrics,
                                            .closed = call_free_state};

static void diagnose_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct response_header header = call_header(a, 0);
    uint8_t *answer = NULL;
    size_t size = 0;
    enum err error = rpc_diagnose(message, &header, &answer, &size);
    if (error != OK) {
        call_fail_with(a, call, error);
    } else {
        call_answer_encoded(a, call, &answer, size);
    }
}

const struct call_ops client_diagnose_ops = {.message = diagnose_message};
