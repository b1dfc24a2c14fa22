/* SPDX-License-Identifier: Apache-2.0 */
/* expiry.c: see expiry.h. */
#include "expiry.h"

#include "holdfast.pb-c.h"
#include "shared_lease.h"

enum cli_exit expiry_lease(struct cli_session *session, struct view key, int64_t *lease)
{
    Holdfast__V1__ShareLeaseRequest request;
    Holdfast__V1__ShareLeaseResponse *response = NULL;
    holdfast__v1__share_lease_request__init(&request);
    request.key = cli_binary(key);
    request.ttl_s = session->arguments->ttl_s;
    enum cli_exit code = cli_call(session, METHOD_SHARE_LEASE, &request.base, CLI_READ, &response);
    if (code == CLI_OK) {
        *lease = response->lease;
        cli_free(response);
    }
    return code;
}

static int64_t ask(struct cli_session *session, int64_t lease)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse *response = NULL;
    request.id = lease;
    if (cli_call(session, METHOD_LEASE_TIME_TO_LIVE, &request.base, CLI_ONCE_QUIETLY, &response) != CLI_OK) {
        return -1;
    }
    int64_t left_s = MAX(response->ttl, 0); /* the lease may have ended since the key was read */
    cli_free(response);
    return left_s;
}

int64_t expiry_left_s(struct expiry_times *times, struct cli_session *session, int64_t lease)
{
    if (!shared_lease_has_id(lease)) {
        return -1;
    }
    int64_t *left_s = id_map_find(&times->left_s, (uint64_t)lease);
    if (left_s == NULL) {
        if (session->result != CLI_OK) {
            return -1; /* each further lease could take another timeout */
        }
        left_s = mem_alloc(sizeof(*left_s));
        *left_s = ask(session, lease);
        id_map_add(&times->left_s, (uint64_t)lease, left_s);
    }
    return *left_s;
}

void expiry_times_free(struct expiry_times *times)
{
    void **all = id_map_list(&times->left_s);
    for (size_t i = 0; all[i] != NULL; i++) {
        mem_free(all[i]);
    }
    mem_free(all);
    id_map_free(&times->left_s);
}
